"""Spanner's rules as pure functions: commit timestamps, safe time, wound-wait, outcomes and external consistency."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from numbers import Real
from typing import Any, NamedTuple

from ... import _core, units
from ..._compat._saved import savable
from ...cluster import Cluster
from ...errors import ParameterError, ParameterTypeError

__all__ = ["SafeTime", "WoundWait", "commit_stamp", "misordered", "outcome", "safe_time", "wound_wait"]

MODES = {"S": "shared", "X": "exclusive"}

_NODE = "server"


@savable
class SafeTime(NamedTuple):
    """The result of :func:`safe_time`.

    Attributes
    ----------
    safe : int
        The safe time: no further write can get a timestamp at or below it.
    answers : bool
        Whether the replica can serve the read.
    by_key : bool
        Whether it could serve the read with a separate safe time for each key.
    """

    safe: int
    answers: bool
    by_key: bool


@savable
class WoundWait(NamedTuple):
    """The result of :func:`wound_wait`.

    Attributes
    ----------
    held : list of (int, str, str)
        The locks held: transaction, key, and ``"S"`` (shared) or ``"X"`` (exclusive).
    waiting : list of int
        The transactions that wait for a lock.
    wounded : list of int
        The transactions that were aborted because an older one needed their locks.
    """

    held: list[tuple[int, str, str]]
    waiting: list[int]
    wounded: list[int]


def _evaluate(question: Any) -> Any:
    """Evaluate one of the protocol's rules on a temporary server, and return the result."""
    config = {"groups": [[_NODE]]}
    node = {"spanner": {"server": {"config": config, "clock": {"bounded": 0}}}}
    cluster = Cluster({_NODE: node}, trace="off")
    op = cluster.call(_NODE, {"spanner": {"consider": {"question": question}}})
    cluster.run_until(op)
    ((_, result),) = op.reply["spanner"]["considered"]["said"].items()
    return result


def commit_stamp(now: Sequence[int], prepared: Iterable[int] = (), last: int = 0) -> int:
    """Return the commit timestamp of a transaction.

    Parameters
    ----------
    now : (int, int)
        ``TT.now()`` at the coordinator when the commit message arrives: earliest and latest.
    prepared : iterable of int
        The prepare timestamps of the participants.
    last : int
        The last timestamp that the coordinator has assigned.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.spanner.commit_stamp((100, 105)), dl.spanner.commit_stamp((100, 105), [103, 111], last=108)
    (105, 111)
    """
    allowed = "two integers: the earliest and the latest possible time"
    given = units.listed(now, "now", allowed)
    if len(given) != 2:
        raise ParameterError("now", now, allowed)
    earliest, latest = (_time(it, "now") for it in given)
    if earliest > latest:
        raise ParameterError("now", now, "an interval that ends after it begins")
    stamps = [_time(it, "prepared") for it in units.listed(prepared, "prepared", "a list of integers")]
    found: int = _evaluate({"stamp": {"latest": latest, "prepared": stamps, "last": _time(last, "last")}})
    return found


def safe_time(applied: Iterable[Sequence[Any]], read_at: int, key: str) -> SafeTime:
    """Return the safe time of a replica, and whether it can serve a read.

    Parameters
    ----------
    applied : iterable of tuple
        The records that the replica has applied: ``("commit", transaction, stamp, keys)``, ``("prepare", transaction,
        stamp, keys)``, ``("abort", transaction)`` or ``("promise", stamp)``.
    read_at : int
        The timestamp of the read.
    key : str
        The key that is read.

    Examples
    --------
    >>> import distlab as dl
    >>> log = [("commit", "T1", 10, ["x", "y"]), ("prepare", "T2", 18, ["y"]), ("promise", 30)]
    >>> dl.spanner.safe_time(log, 25, "x")
    SafeTime(safe=17, answers=False, by_key=True)
    """
    records = _records(applied, "applied")
    units.text(key, "key", "the name of a key")
    return SafeTime(**_evaluate({"safe": {"applied": records, "at": _time(read_at, "read_at"), "key": key}}))


def wound_wait(steps: Iterable[Sequence[Any]]) -> WoundWait:
    """Return the locks after some steps at a lock table with wound-wait.

    Parameters
    ----------
    steps : iterable of tuple
        ``("lock", transaction, key, "S" or "X")``, ``("prepared", transaction)``, ``("outcome", transaction)``, where
        transactions are numbers, and a lower number means an older transaction.

    Examples
    --------
    The older transaction wounds the younger one, unless that one is prepared:

    >>> import distlab as dl
    >>> dl.spanner.wound_wait([("lock", 2, "x", "X"), ("lock", 1, "x", "X")])
    WoundWait(held=[(1, 'x', 'X')], waiting=[], wounded=[2])
    >>> dl.spanner.wound_wait([("lock", 2, "x", "X"), ("prepared", 2), ("lock", 1, "x", "X")]).waiting
    [1]
    """
    result = _evaluate({"locks": {"steps": [_step(it) for it in units.listed(steps, "steps", "a list of steps")]}})
    letters = {word: letter for letter, word in MODES.items()}
    held = [(owner, key, letters[mode]) for owner, key, mode in result["held"]]
    return WoundWait(held, list(result["waiting"]), list(result["wounded"]))


def outcome(log: Iterable[Sequence[Any]], deciding: bool = False) -> tuple[Any, bool]:
    """Return the coordinator's response to a query for a transaction's outcome, and whether it logs an abort first.

    Parameters
    ----------
    log : iterable of tuple
        The outcomes of the transaction in the group's log: ``("commit", stamp)`` or ``("abort",)``.
    deciding : bool
        Whether the leader of the group is still deciding the transaction.

    Returns
    -------
    (str or (str, int), bool)
        ``"abort"``, ``"wait"``, or ``("commit", stamp)``; and whether an abort is written to the log first.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.spanner.outcome([]), dl.spanner.outcome([("commit", 109)])
    (('abort', True), (('commit', 109), False))
    """
    full: list[tuple[Any, ...]] = []
    for record in units.listed(log, "log", "a list of outcomes"):
        kind, *rest = units.listed(record, "log", "('commit', stamp) or ('abort',)") or [None]
        if kind not in ("commit", "abort") or len(rest) != (kind == "commit"):
            raise ParameterError("log", record, "('commit', stamp) or ('abort',)")
        full.append((kind, "T", *rest, *([[]] if kind == "commit" else [])))
    question = {"log": _records(full, "log"), "txn": _txn(1), "deciding": units.flag(deciding, "deciding")}
    result = _evaluate({"outcome": question})
    if isinstance(result, str):
        return ("wait", False) if result == "wait" else ("abort", True)
    end = result["ended"]
    return ("abort", False) if isinstance(end, str) else (("commit", end["committed"]), False)


def misordered(commits: Mapping[str, Sequence[float]]) -> list[tuple[str, str]]:
    """Find violations of external consistency: a commit ended before another began, but its timestamp is not smaller.

    Parameters
    ----------
    commits : mapping of str to (float, float, float)
        When each commit began and ended, and its timestamp.

    Returns
    -------
    list of (str, str)
        The pairs, in the order of the mapping. Takes O((n + pairs) log n).

    Examples
    --------
    >>> import distlab as dl
    >>> dl.spanner.misordered({"T1": (0, 9, 5), "T2": (10, 19, 4)})
    [('T1', 'T2')]
    """
    rows = _commits(commits)
    # Ranks preserve the order of any real numbers exactly, including fractions and integers that a float would round.
    ranks = {number: rank for rank, number in enumerate(sorted({it for row in rows for it in row[1:]}))}
    pairs = _core.misordered_commits([(ranks[begin], ranks[end], ranks[stamp]) for _, begin, end, stamp in rows])
    return [(rows[earlier][0], rows[later][0]) for earlier, later in pairs]


def _commits(commits: Any) -> list[tuple[str, float, float, float]]:
    """Validate ``commits``, and return the name, start time, end time and timestamp of each."""
    if not isinstance(commits, Mapping):
        raise ParameterTypeError("commits", commits, "a mapping of names to (begin, end, stamp)")
    rows: list[tuple[str, float, float, float]] = []
    for name, times in commits.items():
        parameter, allowed = f"commits[{name!r}]", "(begin, end, stamp): numbers, the end not before the begin"
        given = units.listed(times, parameter, allowed)
        if not all(isinstance(it, Real) and not isinstance(it, bool) for it in given):
            raise ParameterTypeError(parameter, times, allowed)
        if len(given) != 3 or not given[0] <= given[1] or given[2] != given[2]:
            raise ParameterError(parameter, times, allowed)
        begin, end, stamp = given
        rows.append((name, begin, end, stamp))
    return rows


def _time(value: Any, parameter: str) -> int:
    return units.whole(value, parameter, "an integer", least=-(2**63), most=2**63 - 1)


def _txn(number: int) -> dict[str, Any]:
    """Return a transaction ID in the simulator's format."""
    return {"client": _NODE, "seq": number}


def _records(given: Iterable[Sequence[Any]], parameter: str) -> list[Any]:
    allowed = "('commit', name, stamp, keys), ('prepare', name, stamp, keys), ('abort', name) or ('promise', stamp)"
    lengths = {"commit": 4, "prepare": 4, "abort": 2, "promise": 2}
    records: list[Any] = []
    numbers: dict[str, int] = {}

    def numbered(name: Any) -> dict[str, Any]:
        return _txn(numbers.setdefault(units.text(name, parameter, "names of transactions"), len(numbers) + 1))

    for record in units.listed(given, parameter, "a list of records"):
        kind, *rest = units.listed(record, parameter, allowed) or [None]
        if not isinstance(kind, str) or lengths.get(kind) != len(rest) + 1:
            raise ParameterError(parameter, record, allowed)
        if kind == "promise":
            records.append({"promise": {"stamp": _time(rest[0], parameter)}})
        elif kind == "abort":
            records.append({"abort": {"txn": numbered(rest[0])}})
        else:
            txn, stamp = numbered(rest[0]), _time(rest[1], parameter)
            keys = [units.text(it, parameter, "names of keys") for it in units.listed(rest[2], parameter, allowed)]
            writes = [(key, 0) for key in keys]
            records.append(
                {"commit": {"txn": txn, "stamp": stamp, "writes": writes}}
                if kind == "commit"
                else {"prepare": {"owner": {"age": 0, "txn": txn}, "stamp": stamp, "coordinator": 0, "writes": writes}}
            )
    return records


def _step(given: Sequence[Any]) -> Any:
    allowed = "('lock', number, key, 'S' or 'X'), ('prepared', number) or ('outcome', number)"
    kind, *rest = units.listed(given, "steps", allowed) or [None]
    if kind == "lock" and len(rest) == 3 and isinstance(rest[2], str) and rest[2] in MODES:
        key = units.text(rest[1], "steps", "the name of a key")
        return {"lock": {"owner": _time(rest[0], "steps"), "key": key, "mode": MODES[rest[2]]}}
    if kind in ("prepared", "outcome") and len(rest) == 1:
        return {kind: {"owner": _time(rest[0], "steps")}}
    raise ParameterError("steps", given, allowed)
