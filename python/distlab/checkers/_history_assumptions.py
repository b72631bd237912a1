"""Finds the assumptions that decide a verdict: times or a model that were not given, and the meaning of its name.

An assumption decides if a check under another plausible one has the opposite result.
"""

from __future__ import annotations

import math
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np

from .. import _core
from .._support import _history_notation as notation
from ..errors import HistoryError, ParameterError, ParameterTypeError
from ..errors.vacuous import QUIET, quietly
from . import _schedule_history as schedules
from ._history_columns import COLUMNS
from ._history_layout import Layout, by_process, has_process_columns, heading_doubts, headings

if TYPE_CHECKING:
    from .history import History
    from .verdict import Verdict

__all__: list[str] = []

MAX_OPERATIONS = 300
"""The size of the largest history that is checked under other assumptions too."""

_MAX_STATES = 200_000
_MAX_TEXT = 50_000
_MAX_SHOWN = 60

Untimed = tuple[str, tuple[Any, ...]]
"""The form of a history that lacks times, and an entry for each row.

For ``"lines"`` and ``"one line"`` of text, it is the row's process (or None) and interval by the layout, and whether
it has times of its own. For a ``"list"`` of operations, it is whether the row lacks times.
"""

_WITHOUT_REAL_TIME = {
    "linearizable": "sequential",
    "strict-serializable": "strong-session-serializable",
    "strong-snapshot-isolation": "strong-session-snapshot-isolation",
    "strong-read-committed": "strong-session-read-committed",
    "strong-read-uncommitted": "strong-session-read-uncommitted",
}
_USING_TIMES = (*_WITHOUT_REAL_TIME, "eventual", "release", "lazy-release", "set-full")
_STATE_TIMES = (
    "Give times, as in W(x,1)@[0,3], or parse with times='columns' if time runs to the right, or with times='lockstep' "
    "to confirm"
)
_OMITTED_WRITES = (
    "the selection lacks writes that its operations may have seen, and violates the model without them. Check the "
    "whole history, or select whole keys"
)


class _Meaning(NamedTuple):
    """Another meaning of a name: a model with its verdict, and a description. Only a common one leaves no verdict."""

    model: str
    description: str
    is_common: bool = True


def _with_sessions(model: str, *, is_common: bool = False) -> _Meaning:
    return _Meaning(f"strong-session-{model}", "with the order of each process's transactions", is_common)


_RR = (
    "Adya's PL-2.99 ('pl-2.99')",
    _Meaning("snapshot-isolation", "PostgreSQL's repeatable read"),
    _Meaning("read-atomic", "which excludes the dirty and non-repeatable reads of ANSI SQL"),
)
_SERIALIZABLE = ("Adya's PL-3 ('pl-3'), in any order", _with_sessions("serializable", is_common=True))
_SI = (
    "Adya's PL-SI ('pl-si'), whose snapshots may be old",
    _with_sessions("snapshot-isolation", is_common=True),
    _Meaning("strong-snapshot-isolation", "with the latest snapshot", is_common=False),
)
_MEANINGS: Mapping[str, tuple[Any, ...]] = {
    "causal": (
        "weak causal consistency ('cc')",
        _Meaning("causal-memory", "the causal consistency of most textbooks"),
        _Meaning("causal-convergence", "with one order of conflicting writes", is_common=False),
    ),
    "serializable": _SERIALIZABLE,
    "ser": _SERIALIZABLE,
    "repeatableread": _RR,
    "rr": _RR,
    "snapshotisolation": _SI,
    "si": _SI,
    "readcommitted": (
        "Adya's PL-2 ('pl-2')",
        _Meaning("strong-session-monotonic-atomic-view", "the read committed of Biswas and Enea", is_common=False),
    ),
    "readatomic": ("without session order", _with_sessions("read-atomic")),
    "prefix": ("without session order", _with_sessions("prefix")),
    "rc": ("'read-committed'", _Meaning("release", "release consistency")),
    "pc": ("'prefix'", _Meaning("pram", "which processor consistency implies")),
}
"""For each ambiguous name in its plain form, the meaning that it has here, and then the others."""

_EXACT_NAMES = {
    "causal": "cc",
    "read-uncommitted": "pl-1",
    "read-committed": "pl-2",
    "repeatable-read": "pl-2.99",
    "snapshot-isolation": "pl-si",
    "serializable": "pl-3",
}


def _exactly(model: str) -> str:
    """Return the call that checks a model in the meaning that it has here."""
    return f"check({_EXACT_NAMES[model]!r})" if model in _EXACT_NAMES else f"classify()[{model!r}]"


class Note(NamedTuple):
    """The text about an assumption, and whether the other reading is so common that there is no verdict."""

    text: str
    is_common: bool = True


def parse_columns(text: str, initial: Any) -> _core.History:
    """Parse a history in standard spelling whose times are the columns of its text."""
    if len(text) > _MAX_TEXT:
        raise HistoryError("text", f"{len(text):,} characters", f"at most {_MAX_TEXT:,} with times='columns'")
    if has_process_columns(text):
        try:
            return _parse_drawn(by_process(text), initial)
        except HistoryError as error:  # the converted text has the same lines, but other columns
            problem = error.problem and re.sub(", column [0-9]+", "", error.problem)
            raise HistoryError(error.parameter, error.value, error.allowed, problem) from None
    layout = Layout(text)
    if timed := next((place for place in layout.places if place.has_times), None):
        raise HistoryError(f"line {timed.line + 1}", problem="with times='columns', no operation may have times")
    try:
        native = _parse_drawn(layout.notation(with_times=True), initial)
    except HistoryError:
        _parse_drawn(layout.notation(with_times=False), initial)  # its errors have the columns of the text
        raise
    if len(native) != len(layout.places):
        raise HistoryError("text", problem="the columns of the operations are not clear; put spaces between them")
    doubts = list(layout.doubts())
    if "\t" in text and _order(layout) != _order(Layout(text, tab_size=4)):
        doubts.append("the order of the operations depends on the width of a tab, 4 or 8. Use spaces")
    if layout.may_have_cells and _order(layout) != _order(Layout(text, has_cells=True)):
        doubts.append(
            "each '|' may end a bar or a cell. For the cells of a table, begin each row with a name, and for bars, "
            "draw dashes, as in |-W(x,1)-|"
        )
    notation.refuse(doubts)
    return native


def _parse_drawn(text: str, initial: Any) -> _core.History:
    return notation.parse(text, initial, was_drawn=True)[0]


def _order(layout: Layout) -> list[int]:
    """Return for each operation how many end before it begins, and then for each how many begin before it ends."""
    begins, ends = [place.first for place in layout.places], [place.last for place in layout.places]
    return [*np.searchsorted(sorted(ends), begins), *np.searchsorted(sorted(begins), ends, side="right")]


def parse_lockstep(typed: str, text: str, initial: Any) -> tuple[_core.History, list[int]]:
    """Parse a ``typed`` history whose layout has no meaning, and return the lines that the next line continues.

    ``text`` is its standard spelling. Bars are refused, since their dashes could pass for values.
    """
    may_be_drawn = len(text) <= _MAX_TEXT and ("--" in text or "-|" in text or "\u2500" in text)
    if may_be_drawn and (position := Layout(text).first_dashes()):
        problem = "this operation is drawn with a bar or on a line, which needs times='columns' (--times columns)"
        raise HistoryError(f"line {position[0] + 1}, column {position[1] + 1}", problem=problem)
    try:
        return notation.parse(typed, initial)
    except HistoryError as error:
        if len(text) <= _MAX_TEXT and has_process_columns(text):
            advice = "a table with a column for each process needs times='columns' (--times columns)"
        elif re.search(r"(?<!\S)[-\u2013\u2014\u2500]++[>\u25b6\u25ba]?(?![^\s|])", text):
            advice = "dashes between operations need times='columns' (--times columns)"
        elif "still open" in str(error) and "@" not in text:
            advice = "without times, put all operations of a process on one line"
        else:
            raise
        raise HistoryError(error.parameter, error.value, error.allowed, f"{error.problem}; {advice}") from None


def checked_headings(text: str, history: History, times: str | None) -> tuple[str, ...] | None:
    """Return the lines without operations, or None for a long text. Refuse those that suggest another reading."""
    found = None if len(text) > _MAX_TEXT else headings(text)
    if found and not (times == "columns" and has_process_columns(text)):
        notation.refuse(heading_doubts(text, dict.fromkeys(op.process for op in history)))
    return found


def reading(history: History) -> list[str]:
    """Return the lines that show how a typed history was read; none for any other history, or a long one."""
    if history._headings is None or len(history) > _MAX_SHOWN:
        return []
    lines: dict[str, str] = {}
    for row, op in enumerate(history):
        times = f"@[{op.invoked:.15g},{op.completed:.15g}]".replace("nan", "")
        lines[op.process] = f"{lines.get(op.process, f'  {op.process}:')} {history.describe(row)}{times}"
    return ["read as:", *lines.values(), *(f"  heading: {line!a}" for line in history._headings)]


def untimed_text(text: str, history: History) -> Untimed | None:
    """Return the layout of a parsed text, unless all its operations have times or it is too long."""
    if len(history) > MAX_OPERATIONS or len(text) > _MAX_TEXT or text.count("@") >= len(history):
        return None
    layout = Layout(text)
    if len(layout.places) != len(history):
        return None
    columns = history.native.columns()
    begins, ends = columns["invoked"].tolist(), columns["completed"].tolist()
    given = [(begin, begin if math.isnan(end) else end) for begin, end in zip(begins, ends, strict=True)]
    rows = zip(layout.places, layout.times(given), strict=True)
    form = "lines" if layout.is_drawn else "one line"
    return form, tuple((place.process, float(begin), float(end), place.has_times) for place, (begin, end) in rows)


def _is_one_column(rows: Sequence[Any]) -> bool:
    """Return whether untimed operations are listed below each other. Two are the usual picture of concurrency."""
    return len(rows) > 2 and len({row[1] for row in rows}) == 1 and not any(row[3] for row in rows)


def _begin_together(history: History, rows: Sequence[Any]) -> bool:
    """Return whether neither times nor the layout order the first operations of the processes."""
    firsts = dict(reversed([(op.process, row) for op, row in zip(history, rows, strict=True)])).values()
    return max(row[1] for row in firsts) <= min(row[2] for row in firsts) and not any(row[3] for row in rows)


def _as_laid_out(history: History, rows: Sequence[Any]) -> History:
    """Return the history with the processes and times of its layout."""
    columns = {name: history.columns[name] for name in (*COLUMNS, "word") if name in history.columns}
    columns["process"] = [row[0] or op.process for row, op in zip(rows, history, strict=True)]
    columns["invoked"] = [row[1] for row in rows]
    columns["completed"] = [math.nan if op.status == "info" else row[2] for row, op in zip(rows, history, strict=True)]
    return type(history)._from_normalized(columns, history.initial)


def _as_transactions(history: History) -> History:
    """Return the history with one transaction for each process."""
    lines: dict[str, list[Any]] = {}
    for op in history:
        lines.setdefault(op.process, []).append(op)
    rows = []
    for name, ops in lines.items():
        accesses = [("r", op.key, op.result) if op.kind == "read" else ("w", op.key, op.argument) for op in ops]
        rows.append((name, "txn", None, accesses, None, "ok", ops[0].invoked, ops[-1].completed))
    return type(history).from_ops(rows, history.initial)


def _isolation_levels() -> Sequence[str]:
    from .verdict import MODELS

    return MODELS[MODELS.index("strict-serializable") :]


class Checker(NamedTuple):
    """The checks of one history under other assumptions. ``check`` takes a history, a model and options."""

    check: Callable[..., Verdict]
    verdict: Verdict

    def _differs(self, model: str, history: Callable[[], History] | None = None, anomaly: str | None = None) -> bool:
        """Return whether another check applies, and has the opposite result and the ``anomaly``, if one is given."""
        with suppress(ParameterError, ParameterTypeError), quietly():
            checked = self.verdict.history if history is None else history()
            other = self.check(checked, model, **self.verdict._options, states=_MAX_STATES, shrink=False)
            return other.ok is (not self.verdict.ok) and (anomaly is None or other.anomaly == anomaly)
        return False

    def times(self) -> Iterator[Note]:
        """Yield a note if assumed times decide the verdict."""
        verdict, history = self.verdict, self.verdict.history
        form, rows = history._untimed or ("", ())
        timeless = None if verdict.ok else _WITHOUT_REAL_TIME.get(verdict.model)
        if form == "list":  # it is sequential by definition
            return
        rule = "operations without times are assumed to run in lockstep, the i-th of each line from 2i to 2i + 1"
        is_table = any(row[0] not in (None, op.process) for row, op in zip(rows, history, strict=False))
        is_relevant = bool(rows) and (is_table or verdict.model in _USING_TIMES)
        if is_relevant and self._differs(verdict.model, lambda: _as_laid_out(history, rows)):
            rule = "each '|' is assumed to start another client" if is_table else rule
            text = f"{rule}. Read from left to right, the history has the opposite verdict. {_STATE_TIMES}"
            # One line shows no layout, so it counts only where real time is the point of the model.
            yield Note(text, form == "lines" or verdict.model in _WITHOUT_REAL_TIME)
        elif form == "one line" and timeless and not any(row[3] for row in rows) and self._differs(timeless):
            yield Note(f"{rule}, and only these times violate the model. {_STATE_TIMES}")
        elif form == "lines" and verdict.model in _WITHOUT_REAL_TIME and _begin_together(history, rows):
            downwards = [(None, 2 * line, 2 * line + 1) for line in range(len(rows))]
            # Most concurrent histories fail if their lines run one after another, so only a stale read counts there.
            anomaly = None if _is_one_column(rows) else "stale read"
            if self._differs(verdict.model, lambda: _as_laid_out(history, downwards), anomaly):
                yield Note(f"{rule}. Read from top to bottom, the history has the opposite verdict. {_STATE_TIMES}")

    def transactions(self) -> Iterator[Note]:
        """Yield a note if an isolation level is checked on single operations, and their lines may be transactions."""
        history, model = self.verdict.history, self.verdict.model
        if history.native.is_transactional or model not in _isolation_levels():
            return
        is_typed = history._untimed is not None and history._untimed[0] != "list"
        is_likely = is_typed or all(re.fullmatch(r"T_?\d+", op.process) for op in history)
        is_plain = all(op.kind in ("read", "write") and op.status == "ok" for op in history)
        if is_likely and is_plain and self._differs(model, lambda: _as_transactions(history)):
            yield Note(
                "each operation is assumed to be a transaction of its own. With one transaction for each line, the "
                "history has the opposite verdict. Put each transaction in brackets, as in T1: [R(x,0) W(x,1)]"
            )

    def meanings(self, name: str) -> Iterator[Note]:
        """Yield a note for each other meaning of a model's name that has the opposite verdict."""
        plain = re.sub("[-_ :]|consistency$", "", name.strip().lower()).replace("ability", "able")
        taken, *others = _MEANINGS.get(plain.replace("isable", "izable"), ("",))
        outcome = "fails" if self.verdict.ok else "holds"
        for model, description, is_common in others:
            if not (model in _USING_TIMES and self.verdict.history._untimed) and self._differs(model):
                text = f"{name!a} is taken as {taken}, but {model!r}, {description}, {outcome}"
                yield Note(f"{text}. Use {_exactly(self.verdict.model)} or check({model!r})", is_common)
                return

    def textbooks(self, name: str) -> Iterator[Note]:
        """Yield a note if textbooks give a schedule another verdict than Adya, unless ``name`` is one of his."""
        verdict, text = self.verdict, self.verdict.history._schedule
        if not text or "versions" in verdict._options or "spec" in verdict._options or name.lower().startswith("pl"):
            return
        fact = schedules.contrary_fact(text, verdict.model, holds=bool(verdict.ok))
        if fact and not ("view" in fact and "conflict" in name.lower()):
            outcome = "holds" if verdict.ok else "fails"
            advice = f"Use {_exactly(verdict.model)} for his verdict, or see dl.validate"
            yield Note(f"{verdict.model} {outcome} as Adya defines it, but the schedule {fact}. {advice}")


def with_assumption(verdict: Verdict, check: Callable[..., Verdict], name: str | None) -> Verdict:
    """Return a verdict with its ``assumption``, or no verdict if that decides. ``name`` is the model as it was given.

    Other times and meanings are not tried on the histories of runs, since a swarm checks thousands of them.
    """
    history = verdict.history
    if verdict.ok is False and history._facts.lacks_writes:
        return verdict._undecided(assumption=_OMITTED_WRITES)
    if verdict.ok is None or QUIET.get() or history._facts.now is not None or len(history) > MAX_OPERATIONS:
        return verdict
    checker = Checker(check, verdict)
    notes = [*checker.times(), *checker.textbooks(name or verdict.model)]
    if name is not None and not (notes and history._schedule):
        notes += [*checker.transactions(), *checker.meanings(name)]
    assumption = "; ".join(note.text for note in notes) or None
    if any(note.is_common for note in notes):
        return verdict._undecided(assumption=assumption)
    vars(verdict)["assumption"] = assumption
    return verdict


class _Default(str):
    """Tells the default in a signature apart from the same text that a caller has passed."""


DEFAULT_MODEL: str = _Default("linearizable")


def default_model(history: History) -> str:
    """Return linearizability or, since transactions do not have it, the isolation level that their system promises."""
    promise = history._facts.promise
    return promise if promise and "txn" in history.columns["kind"] else "linearizable"
