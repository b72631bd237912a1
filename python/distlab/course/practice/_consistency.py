"""Problems on the consistency of a history: the values that a read may return.

With one register and distinct values, a write and its reads are neighbours in any legal order. So a history is
consistent if the order that its operations force on the values has no cycle (Gibbons and Korach, 1997). A student can
follow that by hand, so the solutions use it. The tests compare it with :meth:`distlab.History.check`.
"""

from __future__ import annotations

from collections.abc import Iterator
from graphlib import CycleError, TopologicalSorter
from itertools import pairwise, permutations
from random import Random
from typing import TYPE_CHECKING, Any, NamedTuple

from ...checkers.history import History
from ..questions.answers import Selection
from ._problem import Problem

if TYPE_CHECKING:
    from matplotlib.axes import Axes


class Row(NamedTuple):
    """An operation of a history."""

    process: str
    kind: str
    value: Any
    """The value that is written or read, or ``"?"``."""
    start: int
    end: int

    def __str__(self) -> str:
        return f"{self.process}'s {self.kind} of {self.value}"


VALUES = (0, 1, 2, 3, 4)
MODELS = {
    "linearizable": (
        "linearizable",
        "One order of all operations must explain every read, and respect real time: an operation that ends before "
        "another starts comes first.",
    ),
    "sequential": (
        "sequentially consistent",
        "One order of all operations must explain every read, and keep the order of each process, but not real time.",
    ),
    "causal-memory": (
        "causally consistent (each process sees all writes in one order of its own, which respects causality)",
        "For each process, an order of all writes and its own reads must explain those reads. It must keep the causal "
        "order: that of each process, a write before the reads of its value, and all that follows by transitivity.",
    ),
}
"""The wording and the rule of each model."""


def _draw_rows(rng: Random) -> list[Row]:
    """Return a linearizable history of four writes and four reads, one of which has no value."""
    remaining, values = {"P1": 3, "P2": 3, "P3": 2}, rng.sample(VALUES[1:], 4)
    kinds = ["asked", *rng.sample(["write", "read"] * 3, 6), "write"]  # the last one takes effect first
    # Each operation takes three steps: it starts, takes effect, and ends.
    steps = rng.sample(list(remaining), 24, counts=[3 * count for count in remaining.values()])
    starts: dict[str, int] = {}
    effects: dict[str, tuple[str, Any]] = {}
    rows: list[Row] = []
    register = 0
    for time, process in enumerate(steps):
        if process not in starts:
            starts[process] = time
        elif process not in effects:
            kind = kinds.pop()
            register = values.pop() if kind == "write" else register
            effects[process] = ("read", "?") if kind == "asked" else (kind, register)
        else:
            rows.append(Row(process, *effects.pop(process), starts.pop(process), time))
    return sorted(rows, key=lambda row: row.process)


def _precedence(rows: list[Row], model: str) -> list[tuple[Row, Row]]:
    """Return the pairs of operations whose order the model keeps."""
    pairs = list(permutations(rows, 2))
    kept = [(a, b) for a, b in pairs if a.end < b.start and (model == "linearizable" or a.process == b.process)]
    if model == "causal-memory":
        kept += [(a, b) for a, b in pairs if a.kind == "write" and a.value == b.value]
        for middle in rows:
            later = [b for a, b in kept if a is middle]
            kept = list(dict.fromkeys(kept + [(a, c) for a, b in kept if b is middle for c in later]))
    return kept


def _order_of_values(precedence: list[tuple[Row, Row]], relation: str) -> tuple[bool, str]:
    """Return whether the values have an order that agrees with these pairs, and that order or the contradiction."""
    reasons = {(0, value): "0 is the initial value" for value in VALUES[1:]}
    for earlier, later in precedence:
        if earlier.value != later.value:
            reasons.setdefault((earlier.value, later.value), f"{earlier} {relation} {later}")
        elif (earlier.kind, later.kind) == ("read", "write"):
            return False, f"{earlier} {relation} {later}"
    sorter = TopologicalSorter({value: [first for first, second in reasons if second == value] for value in VALUES})
    try:
        return True, f"x takes its values in the order {', '.join(map(str, sorter.static_order()))}"
    except CycleError as error:
        cycle = next(((a, b, a) for a, b in reasons if (b, a) in reasons), error.args[1])  # two steps, if possible
        return False, ", and ".join(f"{a} must come before {b} ({reasons[a, b]})" for a, b in pairwise(cycle))


def _verdicts(rows: list[Row], model: str) -> Iterator[tuple[int, bool, str]]:
    """Yield each value, whether the asked read may return it, and the reason."""
    reader = next(row.process for row in rows if row.value == "?")
    for value in VALUES:
        precedence = _precedence([row._replace(value=value) if row.value == "?" else row for row in rows], model)
        if model != "causal-memory":
            yield value, *_order_of_values(precedence, "precedes")
            continue
        # The asked read is the last operation of its process, so it changes the view of no other process.
        seen = [pair for pair in precedence if all(row.kind == "write" or row.process == reader for row in pair)]
        is_possible, reason = _order_of_values(seen, "causally precedes")
        yield value, is_possible, f"for {reader}, {reason}"


def _allowed(rows: list[Row], model: str) -> tuple[int, ...]:
    return tuple(value for value, is_possible, _ in _verdicts(rows, model) if is_possible)


def read_values(model: str, rng: Random, *, is_named: bool = False) -> Problem | None:
    """Ask for all values that one read may return under a model. A named variant has its own mistakes."""
    rows = _draw_rows(rng)
    reader = next(row.process for row in rows if row.value == "?")
    answer = _allowed(rows, model)
    without_other_reads = _allowed([row for row in rows if row.process == reader or row.kind == "write"], model)
    if answer == without_other_reads:
        return None
    mistakes = {"ignoring the reads of the other processes, which put writes into an order too": without_other_reads}
    if model == "linearizable":
        mistakes["ignoring real time, as sequential consistency does"] = _allowed(rows, "sequential")
    elif model == "causal-memory" and is_named:
        mistakes["requiring one order for all processes, as sequential consistency does"] = _allowed(rows, "sequential")
    else:
        mistakes["respecting real time, which only linearizability requires"] = _allowed(rows, "linearizable")
    wording, rule = MODELS[model]
    table = [tuple(row) for row in rows]
    return Problem(
        question=[
            "Three processes share a register x, which is 0 at first. Times are in seconds.",
            [("process", "operation", "value", "start", "end"), *table],
            f"The history is {wording}.",
            'Which values may the read with "?" have returned? List all of them.',
        ],
        form=Selection(VALUES, ignored=["x", "?", "values"]),
        answer=answer,
        mistakes=mistakes,
        steps=[
            rule,
            "Each value is written once, so it cannot return after it has been overwritten.",
            *(f"{value} is {'' if holds else 'not '}possible: {why}." for value, holds, why in _verdicts(rows, model)),
        ],
        data={"operations": table, "model": model},
        siblings=[_allowed(rows, other) for other in MODELS if other != model],
    )


def figure(data: dict[str, Any], answer: Any, ax: Axes | None) -> Axes:
    """Plot the operations as bars, with the possible values of the read if there is an answer."""
    from ... import plot

    asked = "?" if answer is None else "/".join(map(str, answer))
    operations = [
        {"process": process, "kind": kind, "key": "x", "invoked": start, "completed": end}
        | {"value": asked if value == "?" else value}
        for process, kind, value, start, end in data["operations"]
    ]
    return plot.history_intervals(History.from_ops(operations), ax)
