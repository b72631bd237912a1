"""Histories of shared memory, in the terms of the consistency models."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from ...checkers._history_columns import STATUS
from ...checkers.history import History

__all__ = ["Deeds", "judged"]

PLAIN = ("read", "write")
LOCKS = ("acquire", "release")
BARRIER = "barrier"
BEGINNING = "beginning"
AT_ONCE = ("grow", "stop", "declare")
"""What a machine does at once, whatever else it is doing."""

READ, WRITE, LOCK, UNLOCK, ARRIVE, DEPART = range(6)


class Deeds(NamedTuple):
    """What programs have done, machine by machine, each in order; and when, by what orders all events."""

    node: NDArray[np.int64]
    kind: NDArray[np.int64]
    place: NDArray[np.int64]
    value: NDArray[np.int64]
    time: NDArray[np.int64]
    events: NDArray[np.int64]
    step: NDArray[np.int64]

    @classmethod
    def of(cls, done: Mapping[int, Any]) -> Deeds:
        """From what the machines have written down."""
        parts = [np.zeros((0, 7), np.int64)]
        for node, (rows, instants, _, _) in done.items():
            table = np.frombuffer(rows, "<i8").reshape(-1, 2)
            firsts = [first for first, _ in instants]
            when = np.array([[it["time"], it["events"], it["input"]] for _, it in instants], np.int64).reshape(-1, 3)
            when = np.repeat(when, np.diff([*firsts, len(table)]), axis=0)
            what = np.stack([np.full(len(table), node), table[:, 0] & 7, table[:, 0] >> 3, table[:, 1]], axis=1)
            parts.append(np.concatenate([what, when], axis=1))
        return cls(*np.concatenate(parts).T)


def judged(
    raw: Mapping[str, Any],
    weak: bool,
    initial: Mapping[str, int],
    done: Mapping[int, Any],
    variables: Mapping[int, str],
    locks: Sequence[str],
) -> History:
    """Return the history of reads and writes; of a weak memory also that of its locks and barriers.

    ``done`` is what programs have done on each machine, ``variables`` are their names by address.
    """
    deeds = Deeds.of(done)
    raw, moments = _in_order(raw, deeds)
    kinds = np.array([raw["kinds"][it] for it in raw["kind"]], dtype=object)
    raw, begun = _one_by_one(raw, ~np.isin(kinds, AT_ONCE))
    wanted = np.isin(kinds, [*PLAIN, *(LOCKS if weak else ())]) & begun
    history = History._of(_renumbered(raw), wanted)
    same = len({*initial.values()}) <= 1
    history.initial = next(iter(initial.values()), 0) if same else 0
    if same and not len(deeds.node) and not (weak and np.any(kinds == BARRIER)):
        return history
    rows = [*_plain(raw, np.flatnonzero(wanted), history), *_done(raw["nodes"], deeds, moments, variables, locks, weak)]
    if not same:
        rows += _beginning(raw["nodes"], weak, initial)
    if weak:
        rows += _barriers(raw["nodes"], _met(raw, (kinds == BARRIER) & (raw["outcome"] == 0), deeds, moments))
    all_moments = {moment for row in rows for moment in (row["invoked_index"], row["completed_index"])}
    order = {moment: place for place, moment in enumerate(sorted(it for it in all_moments if it is not None))}
    for row in rows:
        row["invoked_index"] = order[row["invoked_index"]]
        row["completed_index"] = order.get(row["completed_index"], -1)
    return History._from_rows(sorted(rows, key=lambda row: row["invoked_index"]), history.initial)


def _in_order(raw: Mapping[str, Any], deeds: Deeds) -> tuple[dict[str, Any], NDArray[np.float64]]:
    """The operations with their places among all events, and the places of what programs have done."""
    if not len(deeds.node):
        places = {name: raw[name].astype(float) for name in ("called_index", "replied_index")}
        return {**raw, **places}, np.zeros(0)
    count, answered = len(raw["called_ns"]), np.flatnonzero(raw["replied_index"] >= 0)
    times = np.concatenate([raw["called_ns"], raw["replied_ns"][answered], deeds.time])
    events = [raw["called_event"], raw["replied_event"][answered]]
    numbers = np.concatenate([*(it.astype(np.int64) for it in events), deeds.events])
    # What is done after a question or an answer, and before the next one, comes by the steps of the run.
    steps = np.concatenate([np.zeros(count + len(answered), np.int64), deeds.step])
    ranks = np.empty(len(times))
    ranks[np.lexsort((steps, numbers, times))] = np.arange(len(times))
    replied = np.full(count, -1.0)
    replied[answered] = ranks[count : count + len(answered)]
    return {**raw, "called_index": ranks[:count], "replied_index": replied}, ranks[count + len(answered) :]


def _one_by_one(raw: Mapping[str, Any], queued: Any) -> tuple[dict[str, Any], Any]:
    """The operations as machines carry them out: each begins when the one before it has ended, or not at all."""
    begun = queued.copy()
    called, called_ns = raw["called_index"].copy(), raw["called_ns"].copy()
    ended: dict[int, tuple[float, int]] = {}
    rows = np.flatnonzero(queued)
    for row in rows[np.argsort(called[rows], kind="stable")].tolist():
        node, end = int(raw["node"][row]), float(raw["replied_index"][row])
        moment, time = ended.get(node, (-1.0, 0))
        begun[row] = moment < np.inf
        if begun[row] and moment > called[row]:
            called[row], called_ns[row] = moment + 0.5, time
        # An operation that a crash has interrupted never ends: the machine executes nothing after it.
        has_ended = end >= 0 and raw["outcome"][row] != STATUS.index("info")
        ended[node] = (end, int(raw["replied_ns"][row])) if has_ended else (np.inf, 0)
    return {**raw, "called_index": called, "called_ns": called_ns, "process": np.zeros_like(raw["process"])}, begun


def _renumbered(raw: Mapping[str, Any]) -> dict[str, Any]:
    """The operations with whole numbers for the places of their events."""
    called, replied = raw["called_index"], raw["replied_index"]
    moments = np.unique(np.concatenate([called, replied[replied >= 0]]))
    places = {
        "called_index": np.searchsorted(moments, called),
        "replied_index": np.where(replied < 0, -1, np.searchsorted(moments, replied)),
    }
    return {**raw, **places}


def _row(
    process: str, kind: str, key: str, moments: Sequence[float | None], time: float, **more: Any
) -> dict[str, Any]:
    begin, end = moments
    row = {"process": process, "kind": kind, "key": key, "argument": None, "result": None, "status": 0}
    return {**row, "invoked": time, "completed": time, "invoked_index": begin, "completed_index": end, **more}


def _plain(raw: Mapping[str, Any], chosen: Any, history: History) -> Iterator[dict[str, Any]]:
    for row, it in zip(chosen.tolist(), history, strict=True):
        end = float(raw["replied_index"][row])
        moments = (float(raw["called_index"][row]), None if end < 0 else end)
        more = {"argument": it.argument, "result": it.result, "status": STATUS.index(it.status)}
        yield _row(it.process, it.kind, it.key, moments, it.invoked, **more, completed=it.completed)


def _done(
    nodes: Sequence[str],
    deeds: Deeds,
    moments: NDArray[np.float64],
    variables: Mapping[int, str],
    locks: Sequence[str],
    weak: bool,
) -> Iterator[dict[str, Any]]:
    """What programs have done: each at one moment."""
    wanted = np.flatnonzero(deeds.kind <= (UNLOCK if weak else WRITE))
    columns = (deeds.node, deeds.kind, deeds.place, deeds.value, deeds.time, moments)
    for node, kind, place, value, time, moment in zip(*(it[wanted].tolist() for it in columns), strict=True):
        at = (moment, moment + 0.5)
        if kind in (READ, WRITE):
            said = {"result" if kind == READ else "argument": value}
            yield _row(nodes[node], PLAIN[kind], variables[place * 8], at, time / 1e9, **said)
        else:
            yield _row(nodes[node], LOCKS[kind - LOCK], locks[place], at, time / 1e9)


def _sections(steps: Sequence[tuple[str, str, str, Any]], after: float, time: float) -> Iterator[dict[str, Any]]:
    """One step after the other, all of them between one event and the next."""
    for place, (process, kind, key, value) in enumerate(steps):
        moments = [after + (2 * place + it) / (2 * len(steps) + 1) for it in (1, 2)]
        yield _row(process, kind, key, moments, time, argument=value)


def _beginning(nodes: Sequence[str], weak: bool, initial: Mapping[str, int]) -> Iterator[dict[str, Any]]:
    """What is in the memory at first, as if somebody had written it, and all machines had heard of that."""
    steps: list[tuple[str, str, str, Any]] = [(BEGINNING, "write", name, it) for name, it in initial.items()]
    if weak:
        steps = [(BEGINNING, "acquire", BEGINNING, None), *steps, (BEGINNING, "release", BEGINNING, None)]
        steps += [(node, kind, BEGINNING, None) for node in nodes for kind in LOCKS]
    return _sections(steps, -2.0, 0.0)


def _met(raw: Mapping[str, Any], met: Any, deeds: Deeds, moments: NDArray[np.float64]) -> list[list[Any]]:
    """Of each machine the barriers that it has left, by when it had come: the moment, and the time."""
    by_node: list[list[Any]] = [[] for _ in raw["nodes"]]
    for row in np.flatnonzero(met).tolist():
        by_node[int(raw["node"][row])].append((float(raw["called_index"][row]), int(raw["called_ns"][row]) / 1e9))
    for node, own in enumerate(by_node):
        here = deeds.node == node
        come, left = (np.flatnonzero(here & (deeds.kind == kind)) for kind in (ARRIVE, DEPART))
        own += [(float(moments[it]), int(deeds.time[it]) / 1e9) for it in come[: len(left)].tolist()]
        own.sort()
    return by_node


def _barriers(nodes: Sequence[str], by_node: Sequence[Sequence[Any]]) -> Iterator[dict[str, Any]]:
    """What a barrier orders, as locks would: all machines take one when they come, and once more when they go."""
    for together in zip(*by_node, strict=False):
        after, time = max(together)
        by_moment = sorted(range(len(nodes)), key=lambda node: together[node])
        steps = [(nodes[node], kind, BARRIER, None) for _ in ("come", "go") for node in by_moment for kind in LOCKS]
        yield from _sections(steps, after, time)
