"""The story of a failure: the steps that lead to a violation, as data and as text."""

from __future__ import annotations

import os
from collections.abc import Iterable
from dataclasses import dataclass, field
from pathlib import Path

from .._compat._saved import Savable, write_whole
from .._support._expect import PATH, expect
from ..errors.base import with_none
from ..units import number_text
from .verdict import Verdict

__all__ = ["Story", "StoryStep", "with_none"]

MAX_DETAILS = 6
"""The number of a step's writes, notes, lost messages and lost timers that are printed, of each."""

_FATES = {
    "lost": "lost",
    "cut": "lost, since the link is cut",
    "down": "lost, since the receiver is down",
    "crash": "lost in a crash of the receiver",
    "unsynced": "lost in a crash, while it waits for the disk",
    "unsent": "lost in a crash, before it leaves",
    "undelivered": "not delivered",
}

_ROLLBACK = (
    "invariants go on with two memories, of which either may hold: one is rolled back to before what the crash undid"
)


def fate_text(fate: str) -> str:
    """Return the words for the fate of a lost message."""
    return _FATES.get(fate, f"lost ({fate})")


def written_text(parts: Iterable[tuple[str, str]], changes: Iterable[tuple[str, str, str]]) -> str:
    """Return the written parts of a disk. A value that the changes of attributes show is left out."""
    changed = {(name, new) for name, _, new in changes}
    texts = [name if (name, new) in changed else f"{name} = {new}" if name else new for name, new in parts]
    return ", ".join(first_texts(texts))


def first_texts(texts: list[str]) -> list[str]:
    """Return the first few texts, and the number of the others."""
    return texts if len(texts) <= MAX_DETAILS else [*texts[:MAX_DETAILS], f"... {len(texts) - MAX_DETAILS:,} more"]


@dataclass(frozen=True)
class StoryStep(Savable):
    """One step of a :class:`Story`: an input that a node handled, or a fault.

    Attributes
    ----------
    number : int
        The position in the story, from 1.
    time : float
        The simulated time, in seconds.
    node : str
        The node that took the step or was hit. Empty for a fault of the whole network.
    kind : {"message", "timer", "request", "notice", "start", "fault", "event", "exception", "response"}
        The kind of input. Only hosts have the last two: an unhandled exception, and a response without a known input.
        An ``"event"`` is a call, a result or a cache access in a :class:`System`.
    label : str
        The kind of message, timer, request or fault, such as ``"vote"``.
    content : str
        The whole input, as text.
    sender : str or None
        The sender of a message.
    sent_in : int or None
        The number of the step that sent the message; None if that step is not in the story. For a packet of a
        host, it is the sender's last step before the packet left. For an event, it is the previous step of the same
        request.
    changes : tuple of (str, str, str)
        The name, the old value and the new value of each part of the node's state that has changed. For a
        crash, these are the parts of its disk that it loses.
    replies : tuple of str
        The responses that clients got from this step.
    skipped : int
        The number of steps since the previous one that were left out to keep the story short.
    repeats : int
        The number of later steps that are left out because they have the same kinds of input and effects as this one.
    clock_jump : float
        The seconds by which a schedule has advanced the node's clock since its previous step in the story.
    writes : tuple of (str, str)
        The name and the new value of each part of the node's disk that has changed, in the order of the writes. The
        whole disk has no name.
    notes : tuple of (str, int)
        The text and the number of each note that the node has logged.
    lost_messages : tuple of (str, str, str)
        The receiver, the content and the fate of each message of this step that no handler got. The fate is the label
        of its drop in the trace, ``"crash"`` if it waited at a receiver that crashed, ``"unsynced"`` if it waited for
        the disk of a sender that crashed, ``"unsent"`` if the crash fell within this step, or ``"undelivered"`` if a
        schedule still held it back at the end.
    lost_timers : tuple of str
        The timers that were set when the node crashed.
    is_duplicate : bool
        Whether the network has duplicated the message, and the node has already handled a copy. Not set for hosts.
    effects : tuple of str
        The writes and outputs as text, in the order of the handler. It is empty unless the step writes more than once
        or after an output, an effect waits for the disk, or a crash destroys one.
    is_missed : bool
        Whether the step is a request that no handler got, since its node was down.
    rolls_back : bool
        Whether the step is a crash after which an invariant's memory may be that from before the node's last handler.
    """

    number: int
    time: float
    node: str
    kind: str
    label: str
    content: str
    sender: str | None = None
    sent_in: int | None = None
    changes: tuple[tuple[str, str, str], ...] = ()
    replies: tuple[str, ...] = ()
    skipped: int = field(default=0, repr=False)
    repeats: int = field(default=0, repr=False)
    clock_jump: float = field(default=0.0, repr=False)
    writes: tuple[tuple[str, str], ...] = field(default=(), repr=False)
    notes: tuple[tuple[str, int], ...] = field(default=(), repr=False)
    lost_messages: tuple[tuple[str, str, str], ...] = field(default=(), repr=False)
    lost_timers: tuple[str, ...] = field(default=(), repr=False)
    is_duplicate: bool = field(default=False, repr=False)
    effects: tuple[str, ...] = field(default=(), repr=False)
    is_missed: bool = field(default=False, repr=False)
    rolls_back: bool = field(default=False, repr=False)

    def _other_effects(self) -> list[str]:
        """Return a line for each effect other than changes. Replies are among them only if there are ``effects``."""
        notes = first_texts([f"notes {text!r}" + (f": {number}" if number else "") for text, number in self.notes])
        if self.effects:
            return [*notes, *self.effects]
        receivers: dict[tuple[str, str], list[str]] = {}
        for receiver, content, fate in self.lost_messages:
            receivers.setdefault((content, fate_text(fate)), []).append(receiver)
        lost = [f"sends {text} to {', '.join(first_texts(to))}: {fate}" for (text, fate), to in receivers.items()]
        return [
            *([f"writes to disk: {written_text(self.writes, self.changes)}"] if self.writes else []),
            *notes,
            *first_texts(lost),
            *first_texts([f"loses its timer {timer}" for timer in self.lost_timers]),
            *[_ROLLBACK] * self.rolls_back,
        ]

    @property
    def action(self) -> str:
        """The input as a phrase, such as ``n1 receives ('vote', 3) from n0, sent in step 2``."""
        jump = f", after its clock has jumped ahead by {number_text(self.clock_jump, 4)} s" if self.clock_jump else ""
        return self._input() + jump + (f" (and {self.repeats:,} more like this)" if self.repeats else "")

    def _input(self) -> str:
        if self.kind == "message":
            sent = "" if self.sent_in is None else f", sent in step {self.sent_in}"
            return f"{self.node} receives {self.content} from {self.sender}{sent}{' (a duplicate)' * self.is_duplicate}"
        if self.is_missed:
            return f"{self.node} is down, and misses the request {self.content}"
        if self.kind == "timer" and not self.content:
            return f"{self.node} wakes up"
        verb = {"timer": "times out: ", "request": "gets the request ", "notice": "learns that ", "start": "starts"}
        verb |= {"exception": "raises ", "response": "ends a request", "event": ""}
        return self.content if self.kind == "fault" else f"{self.node} {verb[self.kind]}{self.content}"


@dataclass(frozen=True)
class Story(Savable):
    """The steps that lead to a violation, in causal order. Returned by :meth:`Failure.story`.

    Attributes
    ----------
    title : str
        The violated property, and the description of the violation.
    nodes : tuple of str
        The nodes that take part.
    steps : tuple of StoryStep
        The steps. Those that change no state and lead to no such step are left out, except for the ignored messages
        that the ``remark`` names.
    culprit : int or None
        The number of the step after which the property was first violated; None if no single step did that.
    earlier : int
        The number of earlier steps that were cut off to keep the story short.
    verdict : Verdict or None
        The verdict, if the history violates a consistency model.
    remark : str
        A sentence on how to read the steps, or on why there are none.
    diagnostics : tuple of (str, str)
        For :class:`Hosts`, a heading and a text for each group of unhandled exceptions, for the last output of each
        host up to the violation, and for the variations of the run.
    ending : tuple of str
        For a check at the end of the run, sentences on what did not happen: the requests without a response, and the
        lost messages and timers that nothing replaced.

    Examples
    --------
    >>> import distlab as dl
    >>> step = dl.StoryStep(1, 0.15, "n0", "timer", "election", "'election'", changes=(("term", "0", "1"),))
    >>> dl.Story("An election", ("n0",), (step,))
    An election
       1.    0.1500 s  n0 times out: 'election'
                         term: 0 -> 1
    """

    title: str
    nodes: tuple[str, ...]
    steps: tuple[StoryStep, ...]
    culprit: int | None = None
    earlier: int = 0
    verdict: Verdict | None = None
    remark: str = ""
    diagnostics: tuple[tuple[str, str], ...] = ()
    ending: tuple[str, ...] = ()

    def __len__(self) -> int:
        return len(self.steps)

    def _lines(self, *, steps_first: bool = False) -> list[str]:
        """Return the text below the title. By default the diagnostics come before the steps."""
        lines, sections = [self.remark] if self.remark else [], list[str]()
        for heading, text in self.diagnostics:
            sections += ["", f"{heading}:", *(f"  {line}" for line in text.split("\n"))]
        if sections and self.steps and not steps_first:
            lines, sections = [*lines, *sections, "", "Steps:"], []
        if self.earlier:
            lines.append(f"  ... {self.earlier:,} earlier steps")
        for step in self.steps:
            if step.skipped:
                lines.append(f"  ... {step.skipped:,} step{'' if step.skipped == 1 else 's'}")
            mark = "   <-- the violation" if step.number == self.culprit else ""
            lines.append(f"{step.number:4}. {step.time:9.4f} s  {step.action}{mark}")
            details = [f"{name}: {before} -> {after}" for name, before, after in step.changes]
            details += step._other_effects()
            details += [] if step.effects else [f"replies {reply}" for reply in step.replies]
            lines += [" " * 21 + detail for detail in details]
        return [*lines, *self.ending, *sections]

    def __str__(self) -> str:
        return "\n".join([self.title, *self._lines()])

    __repr__ = __str__

    def to_html(self, path: str | os.PathLike[str]) -> Path:
        """Write a self-contained page with a diagram of the steps in Lamport order, and return its path."""
        from .. import widgets

        expect(PATH, path=path)
        write_whole(Path(path), widgets.story_page(self).encode())
        return Path(path)

    def _repr_html_(self) -> str:
        from .. import widgets

        return widgets.story_html(self)
