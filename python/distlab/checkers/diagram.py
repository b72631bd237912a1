"""Timestamps, concurrent events and cuts of a space-time diagram that is typed as text."""

from __future__ import annotations

import itertools
import math
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from graphlib import TopologicalSorter
from typing import TYPE_CHECKING, Any, TypeAlias, overload

from .. import units
from .._compat._saved import Savable
from .._core import lamport_advance
from .._support._tables import Block, Explained
from ..clocks import Relation, Vector
from ..course.questions.scanner import Scanner, plain
from ..errors import ParameterError, PropertyViolation
from ._diagram_text import NAME, direct_causes, read_diagram

if TYPE_CHECKING:
    from matplotlib.axes import Axes

__all__ = ["Diagram", "DiagramCut"]

MAX_CUTS = 200_000

PerProcess: TypeAlias = int | Sequence[int] | Mapping[str, int] | None
Start: TypeAlias = PerProcess | Sequence[Sequence[int] | Vector] | Mapping[str, Sequence[int] | Vector]


@dataclass(frozen=True)
class DiagramCut(Explained, Savable):
    """The result of :meth:`Diagram.cut`. It counts as true if the cut is consistent.

    Attributes
    ----------
    consistent, ok : bool
        Whether each message that is received inside the cut is also sent inside.
    inside : list of str
        The events inside the cut.
    messages : list of (str, str)
        The messages that make it inconsistent, as events (send, receive).
    in_transit : list of (str, str or None)
        The messages that are sent inside, and received outside or never: the state of the channels.
    """

    consistent: bool
    inside: list[str]
    messages: list[tuple[str, str]]
    in_transit: list[tuple[str, str | None]]

    @property
    def ok(self) -> bool:
        return self.consistent

    def __bool__(self) -> bool:
        return self.ok

    def raise_if_bad(self) -> DiagramCut:
        """Return the cut if it is consistent, and raise :class:`PropertyViolation` otherwise."""
        if not self.ok:
            raise PropertyViolation("consistent cut", str(self))
        return self

    def _blocks(self) -> Iterator[Block]:
        yield f"the cut {{{', '.join(self.inside)}}} is {'consistent' if self else 'inconsistent'}"
        yield from (f"{send} -> {receive} is received inside, but sent outside" for send, receive in self.messages)
        yield from (f"{send} -> {receive or '(never received)'} is in transit" for send, receive in self.in_transit)


class Diagram(Explained, Savable):
    """The happens-before order of a typed diagram; made by :func:`distlab.causality`, which describes the text.

    By default, clocks start at 0, and every event adds 1. A message carries the timestamp of its send event.

    Attributes
    ----------
    processes : dict of str to list of str
        The events of each process. Vector timestamps have their entries in this order.
    messages : list of (str, str)
        The events (send, receive) of each message.
    lamport : dict of str to int
        The Lamport timestamp of each event.

    Examples
    --------
    >>> import distlab as dl
    >>> diagram = dl.causality("P: a send(m); Q: b c=recv(m)")
    >>> diagram.lamport["c"], diagram.vector_clock("c"), diagram.concurrent("b")
    (3, Vector([2, 2]), ['a', 'send(m)'])
    """

    _lost_messages: tuple[str, ...] = ()

    def __init__(self, text: str, *, start: Start = None, step: PerProcess = None, rate: PerProcess = None) -> None:
        self.processes, self.messages, lost = read_diagram(text)
        self._unreceived, self._lost_messages = list(lost), tuple(lost.values())
        self._lanes = {event: lane for lane, events in enumerate(self.processes.values()) for event in events}
        causes = direct_causes(self.processes, self.messages)
        self._depths = dict.fromkeys(causes, 0)
        has_vectors = _has_vectors(start)
        initial = self._initial_vectors(start if has_vectors else None)
        self._vectors = {event: initial[self._lanes[event]] for event in causes}
        for event in TopologicalSorter(causes).static_order():
            self._depths[event] = lamport_advance(0, [self._depths[cause] for cause in causes[event]], 1, is_rate=False)
            for cause in causes[event]:
                self._vectors[event] |= self._vectors[cause]
            self._vectors[event] = self._vectors[event].tick(self._lanes[event])
        self.lamport = dict.fromkeys(causes, 0)
        self._formulas: dict[str, str] = {}
        self._run_lamport_clocks(None if has_vectors else start, step, rate)

    def _initial_vectors(self, start: Start) -> list[Vector]:
        names = list(self.processes)
        allowed = f"a vector of {len(names)} integers from 0 on for each of {', '.join(names)}"
        rows = []
        for row in self._in_process_order(start, "start", allowed, default=[0] * len(names)):
            if not isinstance(row, list | tuple | Vector) or len(row) != len(names):
                raise ParameterError("start", start, allowed)
            rows.append([units.whole(row[lane], "start", allowed, most=2**62) for lane in range(len(names))])
        # Otherwise a process would know of events that are yet to happen, and vectors would not give their order.
        for lane, name in enumerate(names):
            if any(row[lane] > rows[lane][lane] for row in rows):
                raise ParameterError("start", start, f"vectors in which no entry for {name} exceeds {name}'s own")
        return [Vector(row) for row in rows]

    def _run_lamport_clocks(self, start: Start, step: PerProcess, rate: PerProcess) -> None:
        if step is not None and rate is not None:
            raise ParameterError("rate", rate, "either step or rate")
        clocks = self._per_process(start, "start", default=0, least=-1)
        parameter, given = ("step", step) if rate is None else ("rate", rate)
        amounts = self._per_process(given, parameter, default=1, least=1)
        for event in sorted(self._depths, key=self._depths.__getitem__):
            lane = self._lanes[event]
            sent = [self.lamport[send] for send, receive in self.messages if receive == event]
            if rate is None:
                formula = f"max({', '.join(map(str, [clocks[lane], *sent]))}) + {amounts[lane]}"
            else:
                terms = [(clocks[lane], amounts[lane]), *((stamp, 1) for stamp in sent)]
                formula = f"max({', '.join(f'{stamp} + {amount}' for stamp, amount in terms)})"
            clocks[lane] = lamport_advance(clocks[lane], sent, amounts[lane], is_rate=rate is not None)
            self.lamport[event] = clocks[lane]
            self._formulas[event] = f"{clocks[lane]} = {formula}" if sent else str(clocks[lane])

    def _per_process(self, given: Any, parameter: str, *, default: int, least: int) -> list[int]:
        allowed = f"an integer from {least} on, or one for each of {', '.join(self.processes)}"
        values = self._in_process_order(given, parameter, allowed, default=default)
        return [units.whole(value, parameter, allowed, least=least) for value in values]

    def _in_process_order(self, given: Any, parameter: str, allowed: str, *, default: object) -> list[Any]:
        if isinstance(given, Mapping):
            is_known = given.keys() <= self.processes.keys()
            values = [given.get(process, default) for process in self.processes] if is_known else []
        elif isinstance(given, list | tuple):
            values = list(given)
        else:
            values = [default if given is None else given] * len(self.processes)
        if len(values) != len(self.processes):
            raise ParameterError(parameter, given, allowed)
        return values

    @property
    def total_order(self) -> list[str]:
        """The events by Lamport timestamp. In a tie, the process that is listed first comes first."""
        return sorted(self.lamport, key=self.lamport.__getitem__)

    def vector_clock(self, event: str) -> Vector:
        """Return the vector timestamp of an event."""
        return self._vectors[self._event(event, "event")]

    def vector_clocks(self) -> dict[str, Vector]:
        """Return the vector timestamp of each event."""
        return dict(self._vectors)

    def relation(self, a: str, b: str) -> Relation:
        """Return how two events are ordered: ``"before"``, ``"after"``, ``"equal"`` or ``"concurrent"``."""
        return self._vectors[self._event(a, "a")].relation(self._vectors[self._event(b, "b")])

    def happens_before(self, a: str, b: str) -> bool:
        """Return whether ``a`` happened before ``b``."""
        return self.relation(a, b) == "before"

    @overload
    def concurrent(self) -> list[tuple[str, str]]: ...
    @overload
    def concurrent(self, a: str) -> list[str]: ...
    @overload
    def concurrent(self, a: str, b: str) -> bool: ...
    def concurrent(self, a: Any = None, b: Any = None) -> Any:
        """Return whether two events are concurrent; for one event, those concurrent with it; for none, all pairs."""
        if b is not None:
            return self.relation(a, b) == "concurrent"
        if a is not None:
            return self._related(a, "concurrent")
        return [pair for pair in itertools.combinations(self.lamport, 2) if self.concurrent(*pair)]

    def past(self, event: str) -> list[str]:
        """Return the events that happened before an event."""
        return self._related(event, "before")

    def future(self, event: str) -> list[str]:
        """Return the events that happened after an event."""
        return self._related(event, "after")

    def cut(self, cut: str | Iterable[str] | Iterable[int] | Mapping[str, int | str]) -> DiagramCut:
        """Check whether a cut is consistent, and find the messages that cross it.

        Parameters
        ----------
        cut : str, collection or mapping
            The last event inside the cut for each process that has one, as in ``"b, c"``; or all events inside. Or,
            for every process, the number of its events inside: in order, or by name.
        """
        counts = zip(self.processes.values(), self._counts(cut), strict=True)
        inside = [event for events, count in counts for event in events[:count]]
        orphans = [(send, receive) for send, receive in self.messages if receive in inside and send not in inside]
        sent: list[tuple[str, str | None]] = [*self.messages, *((send, None) for send in self._unreceived)]
        in_transit = [(send, receive) for send, receive in sent if send in inside and receive not in inside]
        return DiagramCut(not orphans, inside, orphans, in_transit)

    def cuts(self) -> list[tuple[int, ...]]:
        """Return all consistent cuts, the empty one included, as the number of events inside for each process.

        Raises
        ------
        ParameterError
            If there are more than 200,000 cuts to check.
        """
        choices = [range(len(events) + 1) for events in self.processes.values()]
        if (count := math.prod(map(len, choices))) > MAX_CUTS:
            raise ParameterError("diagram", count, f"at most {MAX_CUTS:,} cuts to check")
        lanes = enumerate(self.processes.values())
        places = {event: (lane, number) for lane, events in lanes for number, event in enumerate(events, 1)}
        links = [(*places[send], *places[receive]) for send, receive in self.messages]
        return [
            counts
            for counts in itertools.product(*choices)
            if all(counts[sender] >= sent or counts[receiver] < received for sender, sent, receiver, received in links)
        ]

    def plot(self, ax: Axes | None = None, *, cut: Any = None, answers: bool = True) -> Axes:
        """Plot the events with their timestamps, the messages, and a cut in any form that :meth:`cut` takes.

        With ``answers=False``, the figure can be a question: it shows no timestamps, and no verdict on the cut.
        """
        from ..plot.diagrams._questions import diagram

        checked = None if cut is None else self.cut(cut)
        return diagram(self, ax, checked, units.flag(answers, "answers"))

    def _related(self, event: str, relation: Relation) -> list[str]:
        stamp = self.vector_clock(event)
        return [other for other, vector in self._vectors.items() if vector.relation(stamp) == relation]

    def _event(self, event: Any, parameter: str) -> str:
        name = plain(str(event))
        name = re.sub(r"^(receive|rcv|r)\(", "recv(", re.sub(r"^(snd|s)\(", "send(", name))
        if name not in self.lamport:
            raise ParameterError(parameter, event, f"one of the events {', '.join(self.lamport)}")
        return name

    def _counts(self, cut: Any) -> list[int]:
        """Return how many events of each process are inside a cut."""
        allowed = f"events, or a number of events for each of {', '.join(self.processes)}"
        if isinstance(cut, DiagramCut):
            cut = cut.inside
        if isinstance(cut, Mapping):
            if cut.keys() != self.processes.keys():
                raise ParameterError("cut", cut, allowed)
            given = [cut[process] for process in self.processes]
        else:
            given = _event_names(cut) if isinstance(cut, str) else units.members(cut, "cut", allowed)
            if all(isinstance(event, str) for event in given):
                return self._counts_up_to({self._event(event, "cut") for event in given})
            if all(str(number) in self.lamport for number in given):
                raise ParameterError(
                    "cut", cut, "events as text, or counts by process, since events have numbers as names"
                )
            if len(given) != len(self.processes) or isinstance(cut, set | frozenset):
                raise ParameterError("cut", cut, allowed)
        return [
            events.index(units.exact_choice(plain(last), f"cut[{process!r}]", events)) + 1
            if isinstance(last, str)
            else units.count(last, f"cut[{process!r}]", least=0, most=len(events))
            for last, (process, events) in zip(given, self.processes.items(), strict=True)
        ]

    def _counts_up_to(self, named: set[str]) -> list[int]:
        places = [[at for at, event in enumerate(events, 1) if event in named] for events in self.processes.values()]
        counts = [max(inside, default=0) for inside in places]
        if any(len(inside) > 1 for inside in places) and sum(counts) != len(named):
            raise ParameterError("cut", sorted(named), "one event for each process, or all events inside without gaps")
        return counts

    def _vector_text(self, event: str) -> str:
        return f"({','.join(str(self._vectors[event][lane]) for lane in range(len(self.processes)))})"

    def _blocks(self) -> Iterator[Block]:
        rows = [("process", "event", "receives from", "Lamport", "vector", "concurrent with")]
        for process, events in self.processes.items():
            for event in events:
                sends = [send for send, receive in self.messages if receive == event]
                step = self._formulas[event]
                senders = ", ".join(f"{send} {self._vector_text(send)}" for send in sends)
                rows.append((process, event, senders, step, self._vector_text(event), " ".join(self.concurrent(event))))
        yield rows
        if self._lost_messages:
            yield f"sent, but never received: {', '.join(self._lost_messages)}"
        if list(self.processes) != sorted(self.processes, key=lambda name: (len(name), name)):
            yield f"vectors are in the order ({','.join(self.processes)})"

    def __repr__(self) -> str:
        return f"<Diagram of {', '.join(self.processes)}: {len(self.lamport)} events, {len(self.messages)} messages>"


def _has_vectors(start: Start) -> bool:
    values = list(start.values()) if isinstance(start, Mapping) else start
    return isinstance(values, list | tuple) and any(isinstance(value, list | tuple | Vector) for value in values)


def _event_names(text: str) -> list[str]:
    scanner, names = Scanner(text, "cut"), []
    while scanner.has_more(r"[\s,;{}()<>\[\]]"):
        names.append(scanner.expect(rf"{NAME}(?:\({NAME}\)(?:@{NAME})?)?", "an event")[0])
    return names
