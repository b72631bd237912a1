"""Consistency checking of a history with the fault model's own requests, some of which are no operations on data."""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import Any

from ... import units
from ...checkers.history import History
from ...checkers.verdict import Verdict
from ...cluster import Cluster
from ...errors import ConsistencyViolation, HistoryError, ParameterError
from .control import before_faults, wait
from .doubts import Doubts
from .own_requests import declared

__all__ = ["check_known_kinds"]

_READS = frozenset({"read", "get", "peek", "holder"})

_REGISTER = frozenset({"read", "write", "cas", "get", "put", "set", "compare_and_set"})

_DATA_TYPES = (
    _REGISTER | {"delete", "swap", "read_modify_write", "append", "increment", "decrement", "scan", "txn"},
    frozenset({"enqueue", "dequeue", "peek"}),
    frozenset({"acquire", "release", "holder"}),
)
"""The kinds of operations that belong to one specification."""


def check_known_kinds(cluster: Cluster, history: History, model: str, check: Callable[[History], None]) -> None:
    """Check a history without the own requests that its specification lacks, such as changes of membership."""
    kinds, is_load = history.columns["kind"], cluster._view.outcomes()["load"] >= 0
    if len(kinds) != len(is_load):  # the cluster has removed its administration itself
        check(history)
        return
    present = set(kinds)
    least = {kind for kind, has in zip(kinds, is_load, strict=True) if has} | (present & {"read", "write", "cas"})
    most = least.union(*(present & family for family in _DATA_TYPES if family & (least or present)))
    knows_all = not (is_load.any() or declared(cluster)) or cluster.tolerance.load is None
    knows_all |= isinstance(cluster._spec, type)
    choices = [present] * knows_all + [most, most & (least | _REGISTER), least] * bool(least or not knows_all)
    for known in choices:
        try:
            check(history if known == present else _only(history, known))
        except HistoryError:  # the model does not have one of these kinds
            if known == choices[-1]:
                raise
            continue
        except ConsistencyViolation as violation:
            _refuse_hidden_writes(cluster, violation.verdict, known, present - known)
            raise
        return


def _only(history: History, kinds: set[str]) -> History:
    rows = (row for row, kind in enumerate(history.columns["kind"]) if kind in kinds)
    return history.select(rows)._with_facts(lacks_writes=False)  # a control run looks for those


def _refuse_hidden_writes(cluster: Cluster, verdict: Verdict, known: set[str], unknown: set[str]) -> None:
    """Raise an error if the requests that were left out violate the model even one at a time, and without faults."""
    if not unknown or not cluster._callable_nodes() or Doubts.current().is_repetition:
        return
    ops = [op for op in cluster._view.operations() if op["outcome"] != "fail"]
    model, culprits = verdict.model, [verdict.history[row] for row in verdict.culprits]
    if culprits:  # later requests have no part in the violation
        end = max(op.invoked if math.isnan(op.completed) else op.completed for op in culprits)
        ops = [op for op in ops if units.seconds(op["called_ns"]) <= end]
    data = [op for op in ops if op["kind"] in known]
    if len(data) < len(ops) and _fails_serially(cluster, model, known, ops):
        if _fails_serially(cluster, model, known, data):
            return
        problem = (
            f"requests of the kind {' or '.join(map(repr, sorted(unknown)))} change what reads return, even without "
            f"faults, and the model {model!r} does not know them. If that is intended, leave out consistent=, and pass "
            "check=lambda cluster: cluster.history.check(spec=...) with a specification of your own"
        )
        allowed = "requests that the specification knows, or that change no data"
        raise ParameterError("tolerance.requests", sorted(unknown), allowed, problem) from None


def _fails_serially(cluster: Cluster, model: str, known: set[str], ops: Sequence[Mapping[str, Any]]) -> bool:
    """Return whether a control run violates the model, if it reads all keys after each unknown request."""
    reads = {repr(op["call"]): op for op in ops if op["kind"] in _READS}
    with suppress(Exception), before_faults(cluster._whole) as whole:
        control = whole._part_named(cluster._part_name)
        for op in ops:
            whole._run(max(op["called_ns"], whole._view.now_ns), False)
            for sent in [op] if op["kind"] in known else [op, *reads.values()]:
                # Another node may be the leader in this run.
                peers = [node for node in control._callable_nodes() if _is_peer(control, node, sent["node"])]
                any(_is_accepted(whole, control, node, sent) for node in dict.fromkeys([sent["node"], *peers]))
        return _only(control.history, known).check(model).ok is False
    return False


def _is_peer(cluster: Cluster, node: str, other: str) -> bool:
    objects = cluster._view.python_nodes()
    return type(objects.get(node)) is type(objects.get(other))


def _is_accepted(whole: Cluster, control: Cluster, node: str, op: Mapping[str, Any]) -> bool:
    """Send a request again, wait for its response, and return False if it was refused."""
    again, timeout = control.call(node, op["call"]), units.SECOND // (1 if op["outcome"] else 20)
    wait(whole, lambda: again.status != "pending", whole._view.now_ns + timeout)
    return again.status != "fail"
