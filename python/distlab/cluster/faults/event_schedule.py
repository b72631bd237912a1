"""Schedules of events: the requests, deliveries and timeouts that a search has chosen for a run."""

from __future__ import annotations

import ast
import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from contextvars import ContextVar
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING, Any

from ... import units
from ..._compat._saved import Savable
from ..._core import nanoseconds
from ...errors import ParameterError, ParameterTypeError
from ..workloads.requests import request_data

if TYPE_CHECKING:
    from ..base import Cluster

__all__ = ["EventSchedule"]

CONTROLS = ("requests", "messages", "timers")

IS_SHRINKING = ContextVar("is_shrinking", default=False)
"""Whether parts of a schedule are being tried, in which many steps are impossible."""

_DEFAULT_FIELDS = {"index": 0, "duplicate": False, "load": None}

_STEPS = "pairs of a time and a step, such as (1.5, {'fire': {'node': 'n0'}})"

Step = tuple[float, Mapping[str, Mapping[str, Any]]]


@dataclass(frozen=True, repr=False)
class EventSchedule(Savable):
    """The events that a search has chosen besides the faults: the :attr:`Plan.schedule` of a failure.

    Until its end, the events that it controls occur only through its steps. A step that is not possible has no effect.

    Parameters
    ----------
    steps : sequence of (duration, mapping)
        The steps, with their times. ``{"call": {"node": n, "call": request}}`` sends a request, which belongs to the
        workload with the number ``"load"`` if there is one. ``{"fire": {"node": n}}`` advances a node's clock to its
        next timer. ``{"deliver": {"from": a, "to": b, "kind": k, "sent": nanoseconds}}`` delivers the message of that
        link and kind that was sent closest to that time; ``"index"`` chooses among those of one instant, and
        ``"duplicate"`` allows one that was delivered before.
    until : duration
        The end of the schedule.
    controls : sequence of str
        Some of ``"requests"`` (workloads send nothing), ``"messages"`` (the network delivers nothing) and ``"timers"``
        (all clocks stand still).
    lossy : bool
        Whether a message that no step delivers is lost. Otherwise it arrives at the end.
    delays : pair of durations, optional
        The least and the greatest age at which a message can be delivered.
    drawn : sequence of int
        For each workload, the number of requests that it skips at the end, so that it writes no value twice.

    Examples
    --------
    >>> import distlab as dl
    >>> timeout = dl.EventSchedule([("1s", {"fire": {"node": "n1"}})], until="2s", controls=["timers"])
    >>> dl.Plan(schedule=timeout).apply(dl.Raft(3)).run(until="1.5s").leader
    'n1'
    """

    steps: Sequence[Step]
    until: Any
    controls: Sequence[str] = ()
    lossy: bool = True
    delays: tuple[Any, Any] | None = None
    drawn: Sequence[int] = ()

    def __post_init__(self) -> None:
        steps = sorted(map(_step, units.listed(self.steps, "steps", _STEPS)), key=lambda step: step[0])
        until = _seconds(self.until, "until")
        if steps and steps[-1][0] > until:
            raise ParameterError("until", self.until, f"a time at or after the last step ({steps[-1][0]:g} s)")
        controls = [units.choice(it, "controls", CONTROLS) for it in units.members(self.controls, "controls", "names")]
        delays = self.delays and tuple(_seconds(it, "delays") for it in units.listed(self.delays, "delays", "a pair"))
        if delays is not None and (len(delays) != 2 or delays[0] > delays[1]):
            raise ParameterError("delays", self.delays, "the least and the greatest delay, or None")
        drawn = tuple(units.count(it, "drawn", least=0) for it in units.listed(self.drawn, "drawn", "a list of counts"))
        if max(drawn, default=0) > 10_000_000:
            raise ParameterError("drawn", self.drawn, "counts of at most 10,000,000")
        vars(self).update(steps=tuple(steps), until=until, lossy=units.flag(self.lossy, "lossy"), delays=delays)
        vars(self).update(controls=tuple(it for it in CONTROLS if it in controls), drawn=drawn)

    def __len__(self) -> int:
        return len(self.steps)

    def __repr__(self) -> str:
        controls = f" of {', '.join(self.controls)}" if self.controls else ""
        return f"<EventSchedule{controls}: {len(self.steps):,} steps until {self.until:g} s>"

    @property
    def nodes(self) -> set[str]:
        """The nodes that the steps name."""
        return {name for step in self.steps for name in nodes_of(step)}

    def _with(self, **changes: Any) -> EventSchedule:
        """Return a copy with other fields, which are already valid."""
        return self._made_of(self._parts() | changes)

    def _later(self, offset_ns: int) -> EventSchedule:
        """Return a copy in which all times are later by ``offset_ns``."""
        return replace(self, steps=[moved(it, offset_ns) for it in self.steps], until=_shift(self.until, offset_ns))

    def _control(self) -> dict[str, Any]:
        delays = self.delays and tuple(map(_ns, self.delays))
        return dict.fromkeys(self.controls, True) | {"lossy": self.lossy, "delays": delays}

    def _begin(self, cluster: Cluster) -> None:
        end: Step = (self.until, {"end": {"drawn": list(self.drawn)}})
        steps = []
        for at, step in (*self.steps, end):
            node = step["call"]["node"] if "call" in step else ""
            steps.append((_ns(at), _with_call(step, partial(request_data, cluster, node, parameter="call"))))
        cluster._world.begin_schedule(self._control(), steps)

    def _options(self) -> dict[str, Any]:
        """Return the arguments other than the steps that differ from their defaults."""
        defaults = {"steps": self.steps, "controls": (), "lossy": True, "delays": None, "drawn": ()}
        return {name: it for name, it in vars(self).items() if name not in defaults or it != defaults[name]}

    def _as_code(self, arguments: Callable[..., str]) -> str:
        def code(step: Step) -> str:
            is_literal = "call" not in step[1] and all(type(node) is str for node in nodes_of(step))
            return repr(step) if is_literal else f"({_with_floats(arguments(step, {}))})"

        lines = "".join(f"    {code(step)},\n" for step in self.steps)
        steps = f"[\n{lines}]" if lines else "[]"
        return f"dl.EventSchedule({steps}, {arguments((), self._options())})"

    def _json_steps(self) -> list[Any]:
        """Return the steps for a JSON file. JSON has no tuples, so each request is a Python literal in a string."""
        return [[at, _with_call(step, _literal)] for at, step in self.steps]

    @classmethod
    def _from_json(cls, saved: Any) -> EventSchedule:
        schedule = cls(**saved)
        try:
            return schedule._with(steps=tuple((at, _with_call(it, ast.literal_eval)) for at, it in schedule.steps))
        except (SyntaxError, MemoryError) as error:
            raise ValueError(f"a request is not a Python literal: {error}") from None


def _with_floats(code: str) -> str:
    """Replace ``inf`` and ``nan``, which ``repr`` writes but Python does not define, except inside of strings."""
    if "inf" not in code and "nan" not in code:
        return code
    pattern = r"""'(?:\\.|[^'\\])*'|"(?:\\.|[^"\\])*"|(?<![\w.])(inf|nan)(?![\w=(.])"""
    return re.sub(pattern, lambda found: f"float('{found[1]}')" if found[1] else found[0], code)


def nodes_of(step: Step) -> list[str]:
    """Return the nodes that a step names."""
    (fields,) = step[1].values()
    return [fields[name] for name in ("node", "from", "to") if name in fields]


def moved(step: Step, offset_ns: int) -> Step:
    """Return a step that is later by ``offset_ns``, as is the sending of its message."""
    at, data = step
    if "deliver" in data:
        data = {"deliver": {**data["deliver"], "sent": max(data["deliver"]["sent"] + offset_ns, 0)}}
    return _shift(at, offset_ns), data


def from_adversary(control: Mapping[str, Any], steps: Iterable[tuple[int, Any]]) -> EventSchedule:
    """Return the schedule of an adversary, from its steps in the simulator's form."""
    *others, (until_ns, end) = steps
    controls = [name for name in CONTROLS if control.get(name)]
    timed = tuple((units.seconds(at), {kind: _brief(fields)}) for at, step in others for kind, fields in step.items())
    empty = EventSchedule([], units.seconds(until_ns), controls, control["lossy"], drawn=end["end"]["drawn"])
    return empty._with(steps=timed)


def _brief(fields: Mapping[str, Any]) -> dict[str, Any]:
    return {name: it for name, it in fields.items() if name not in _DEFAULT_FIELDS or it != _DEFAULT_FIELDS[name]}


def _step(entry: Any) -> Step:
    is_pair = isinstance(entry, list | tuple) and len(entry) == 2 and isinstance(entry[1], Mapping)
    if not is_pair or len(entry[1]) != 1 or not isinstance(next(iter(entry[1].values())), Mapping):
        raise ParameterTypeError("steps", entry, _STEPS)
    ((kind, fields),) = entry[1].items()
    needed = {"deliver": ("from", "to", "kind", "sent"), "fire": ("node",), "call": ("node", "call")}
    required = needed[units.exact_choice(kind, "steps", tuple(needed))]
    names = [fields.get(name) for name in required if name in ("node", "from", "to")]
    is_known = set(required) <= fields.keys() <= {*required, *_DEFAULT_FIELDS}
    if not is_known or not all(isinstance(name, str) for name in names):
        raise ParameterError("steps", entry, f"a step {kind!r} with the fields {', '.join(required)}")
    for name in ("sent", "index", "load"):
        number = fields.get(name, 0)
        is_valid = type(number) is int and 0 <= number < 2 ** (63 if name == "sent" else 32)
        if not is_valid and (name, number) != ("load", None):
            raise ParameterError("steps", entry, f"a step whose {name!r} is an integer from 0")
    if not isinstance(fields.get("duplicate", False), bool):
        raise ParameterError("steps", entry, "a step whose 'duplicate' is True or False")
    return _seconds(entry[0], "steps"), {kind: _brief(fields)}


def _with_call(step: Mapping[str, Any], convert: Callable[[Any], Any]) -> Mapping[str, Any]:
    return {"call": {**step["call"], "call": convert(step["call"]["call"])}} if "call" in step else step


def _literal(call: Any) -> str:
    with suppress(ValueError, SyntaxError):
        if ast.literal_eval(text := repr(call)) == call:
            return text
    raise ParameterError("schedule", call, "requests that are Python literals, for a file; use to_code() or pickle")


def _seconds(duration: Any, parameter: str) -> float:
    return units.seconds(nanoseconds(duration, parameter))


def _ns(seconds: float) -> int:
    return round(seconds * units.SECOND)


def _shift(seconds: float, offset_ns: int) -> float:
    return units.seconds(max(_ns(seconds) + offset_ns, 0))
