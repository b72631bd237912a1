"""Converts the operations on a shared memory into a history for consistency checking."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from ...checkers.history import History
from ...measure.statuses import STATUS

__all__ = ["ProgramOps", "build_history"]

PLAIN = ("read", "write")
LOCKS = ("acquire", "release")
BARRIER = "barrier"
BEGINNING = "beginning"
AT_ONCE = ("grow", "stop", "declare")
"""The calls that a machine executes immediately, without queueing them behind its current job."""

READ, WRITE, LOCK, UNLOCK, ARRIVE, DEPART = range(6)


class ProgramOps(NamedTuple):
    """The operations of programs as columns, in program order for each machine, with their global event positions."""

    node: NDArray[np.int64]
    kind: NDArray[np.int64]
    place: NDArray[np.int64]
    value: NDArray[np.int64]
    time: NDArray[np.int64]
    events: NDArray[np.int64]
    step: NDArray[np.int64]

    @classmethod
    def of(cls, done: Mapping[int, Any]) -> ProgramOps:
        """Decode the operation logs of the machines, given by machine index."""
        parts = [np.zeros((0, 7), np.int64)]
        for node, (rows, instants, _, _) in done.items():
            table = np.frombuffer(rows, "<i8").reshape(-1, 2)
            firsts = [first for first, _ in instants]
            when = np.array([[it["time"], it["events"], it["input"]] for _, it in instants], np.int64).reshape(-1, 3)
            when = np.repeat(when, np.diff([*firsts, len(table)]), axis=0)
            what = np.stack([np.full(len(table), node), table[:, 0] & 7, table[:, 0] >> 3, table[:, 1]], axis=1)
            parts.append(np.concatenate([what, when], axis=1))
        return cls(*np.concatenate(parts).T)


def build_history(
    raw: Mapping[str, Any],
    weak: bool,
    initial: Mapping[str, int],
    done: Mapping[int, Any],
    variables: Mapping[int, str],
    locks: Sequence[str],
) -> History:
    """Return the history of reads and writes. With ``weak``, it also has the locks and barriers.

    ``done`` has each machine's record of program operations, and ``variables`` maps addresses to names.
    """
    ops = ProgramOps.of(done)
    raw, moments = _ranked(raw, ops)
    kinds = np.array([raw["kinds"][it] for it in raw["kind"]], dtype=object)
    wanted = np.isin(kinds, [*PLAIN, *(LOCKS if weak else ())])
    requested = raw["called_ns"][wanted] / 1e9
    raw = _serialized(raw, ~np.isin(kinds, AT_ONCE))
    if weak:  # a request that its machine has not begun has had no effect, and its process holds no lock
        is_queued = (raw["process"] > 0) & (raw["replied_index"] < 0)
        raw["outcome"] = np.where(is_queued, STATUS.index("fail"), raw["outcome"])
    history = History._of(_renumbered(raw), wanted)
    history._requested = requested
    same = len({*initial.values()}) <= 1
    history.initial = next(iter(initial.values()), 0) if same else 0
    if same and not len(ops.node) and not (weak and np.any(kinds == BARRIER)):
        return history
    rows = [
        *_direct_rows(raw, np.flatnonzero(wanted), history),
        *_program_rows(raw["nodes"], ops, moments, variables, locks, weak),
    ]
    if not same:
        rows += _initial_rows(raw["nodes"], weak, initial)
    if weak:
        rows += _barriers(raw["nodes"], _arrivals(raw, (kinds == BARRIER) & (raw["outcome"] == 0), ops, moments))
    all_moments = {moment for row in rows for moment in (row["invoked_index"], row["completed_index"])}
    order = {moment: place for place, moment in enumerate(sorted(it for it in all_moments if it is not None))}
    for row in rows:
        row["invoked_index"] = order[row["invoked_index"]]
        row["completed_index"] = order.get(row["completed_index"], -1)
    rows.sort(key=lambda row: row["invoked_index"])
    requested = np.array([row.pop("requested", row["invoked"]) for row in rows], np.float64)
    history = History._from_rows(rows, history.initial)
    history._requested = requested
    return history


def _ranked(raw: Mapping[str, Any], ops: ProgramOps) -> tuple[dict[str, Any], NDArray[np.float64]]:
    """Rank direct operations and program operations in one order of events. Return both with their ranks."""
    if not len(ops.node):
        places = {name: raw[name].astype(float) for name in ("called_index", "replied_index")}
        return {**raw, **places}, np.zeros(0)
    count, answered = len(raw["called_ns"]), np.flatnonzero(raw["replied_index"] >= 0)
    times = np.concatenate([raw["called_ns"], raw["replied_ns"][answered], ops.time])
    events = [raw["called_event"], raw["replied_event"][answered]]
    numbers = np.concatenate([*(it.astype(np.int64) for it in events), ops.events])
    # Program operations between two invocations or responses are ordered by the steps of the run.
    steps = np.concatenate([np.zeros(count + len(answered), np.int64), ops.step])
    ranks = np.empty(len(times))
    ranks[np.lexsort((steps, numbers, times))] = np.arange(len(times))
    replied = np.full(count, -1.0)
    replied[answered] = ranks[count : count + len(answered)]
    return {**raw, "called_index": ranks[:count], "replied_index": replied}, ranks[count + len(answered) :]


def _serialized(raw: Mapping[str, Any], queued: Any) -> dict[str, Any]:
    """Delay each invocation until the machine's previous operation has ended. If it has not, begin a new process."""
    called, called_ns, process = raw["called_index"].copy(), raw["called_ns"].copy(), np.zeros_like(raw["process"])
    ended: dict[int, tuple[float, int, int]] = {}
    rows = np.flatnonzero(queued)
    rows = rows[np.argsort(raw["node"][rows], kind="stable")]
    # A call from another part is invoked only when it is handled, so it can overtake requests that a pause has held.
    is_ok = raw["outcome"][rows] == STATUS.index("ok")
    rows[is_ok] = rows[is_ok][np.lexsort((raw["replied_index"][rows[is_ok]], raw["node"][rows[is_ok]]))]
    for row in rows.tolist():
        node, end = int(raw["node"][row]), float(raw["replied_index"][row])
        moment, time, lane = ended.get(node, (-1.0, 0, 0))
        process[row] = lane
        if moment > called[row]:
            called[row], called_ns[row] = moment + 0.5, time
        has_ended = end >= 0 and raw["outcome"][row] != STATUS.index("info")
        ended[node] = (end, int(raw["replied_ns"][row]), lane) if has_ended else (-1.0, 0, lane + 1)
    return {**raw, "called_index": called, "called_ns": called_ns, "process": process}


def _renumbered(raw: Mapping[str, Any]) -> dict[str, Any]:
    """Return the operations with their event positions renumbered as consecutive integers."""
    called, replied = raw["called_index"], raw["replied_index"]
    moments = np.unique(np.concatenate([called, replied[replied >= 0]]))
    places = {
        "called_index": np.searchsorted(moments, called).astype(np.int64, copy=False),
        "replied_index": np.where(replied < 0, -1, np.searchsorted(moments, replied)).astype(np.int64, copy=False),
    }
    return {**raw, **places}


def _row(
    process: str, kind: str, key: str, moments: Sequence[float | None], time: float, **more: Any
) -> dict[str, Any]:
    begin, end = moments
    row = {"process": process, "kind": kind, "key": key, "argument": None, "result": None, "status": 0}
    return {**row, "invoked": time, "completed": time, "invoked_index": begin, "completed_index": end, **more}


def _direct_rows(raw: Mapping[str, Any], chosen: Any, history: History) -> Iterator[dict[str, Any]]:
    for row, it, requested in zip(chosen.tolist(), history, np.asarray(history._requested).tolist(), strict=True):
        end = float(raw["replied_index"][row])
        moments = (float(raw["called_index"][row]), None if end < 0 else end)
        more = {"argument": it.argument, "result": it.result, "status": STATUS.index(it.status)}
        yield _row(
            it.process, it.kind, it.key, moments, it.invoked, **more, completed=it.completed, requested=requested
        )


def _program_rows(
    nodes: Sequence[str],
    ops: ProgramOps,
    moments: NDArray[np.float64],
    variables: Mapping[int, str],
    locks: Sequence[str],
    weak: bool,
) -> Iterator[dict[str, Any]]:
    """Yield a history row for each program operation. Each takes effect at a single instant."""
    wanted = np.flatnonzero(ops.kind <= (UNLOCK if weak else WRITE))
    columns = (ops.node, ops.kind, ops.place, ops.value, ops.time, moments)
    for node, kind, place, value, time, moment in zip(*(it[wanted].tolist() for it in columns), strict=True):
        at = (moment, moment + 0.5)
        if kind in (READ, WRITE):
            fields = {"result" if kind == READ else "argument": value}
            yield _row(nodes[node], PLAIN[kind], variables[place * 8], at, time / 1e9, **fields)
        else:
            yield _row(nodes[node], LOCKS[kind - LOCK], locks[place], at, time / 1e9)


def _sections(steps: Sequence[tuple[str, str, str, Any]], after: float, time: float) -> Iterator[dict[str, Any]]:
    """Yield history rows for synthetic steps, placed in order between event position ``after`` and the next."""
    for place, (process, kind, key, value) in enumerate(steps):
        moments = [after + (2 * place + it) / (2 * len(steps) + 1) for it in (1, 2)]
        yield _row(process, kind, key, moments, time, argument=value)


def _initial_rows(nodes: Sequence[str], weak: bool, initial: Mapping[str, int]) -> Iterator[dict[str, Any]]:
    """Yield artificial writes of the initial values, and lock operations that make them visible to all machines."""
    steps: list[tuple[str, str, str, Any]] = [(BEGINNING, "write", name, it) for name, it in initial.items()]
    if weak:
        steps = [(BEGINNING, "acquire", BEGINNING, None), *steps, (BEGINNING, "release", BEGINNING, None)]
        steps += [(node, kind, BEGINNING, None) for node in nodes for kind in LOCKS]
    return _sections(steps, -2.0, 0.0)


def _arrivals(raw: Mapping[str, Any], met: Any, ops: ProgramOps, moments: NDArray[np.float64]) -> list[list[Any]]:
    """Return, for each machine, the (position, time) of its arrival at each barrier that it has left."""
    by_node: list[list[Any]] = [[] for _ in raw["nodes"]]
    for row in np.flatnonzero(met).tolist():
        by_node[int(raw["node"][row])].append((float(raw["called_index"][row]), int(raw["called_ns"][row]) / 1e9))
    for node, own in enumerate(by_node):
        here = ops.node == node
        arrivals, departures = (np.flatnonzero(here & (ops.kind == kind)) for kind in (ARRIVE, DEPART))
        own += [(float(moments[it]), int(ops.time[it]) / 1e9) for it in arrivals[: len(departures)].tolist()]
        own.sort()
    return by_node


def _barriers(nodes: Sequence[str], by_node: Sequence[Sequence[Any]]) -> Iterator[dict[str, Any]]:
    """Model each barrier as a lock that all machines acquire and release on arrival, and again on departure."""
    for together in zip(*by_node, strict=False):
        after, time = max(together)
        by_moment = sorted(range(len(nodes)), key=lambda node: together[node])
        steps = [(nodes[node], kind, BARRIER, None) for _ in ("come", "go") for node in by_moment for kind in LOCKS]
        yield from _sections(steps, after, time)
