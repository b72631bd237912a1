"""Finds the operations that ``follow=`` names among those of a run."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from ... import units
from ...checkers.history import History, Operation
from ...checkers.verdict import Verdict
from ...cluster import Op
from ...cluster.workloads.workload import Load
from ...errors import ParameterError, ParameterTypeError
from ._scene import Call, Scene

Followed = Op | Operation

MAX_FOLLOWED = 200
"""The number of operations beyond which no diagram can show them."""

_ALLOWED = "an operation, a list of operations, a history, a workload, or a verdict that has failed"


def operations_of(follow: Any) -> list[Followed]:
    """Return the operations of the argument ``follow``."""
    given = follow
    if isinstance(follow, Verdict):
        if not follow.counterexample:
            problem = f"this verdict has no counterexample to follow, because its ok is {follow.ok}"
            raise ParameterError("follow", follow, _ALLOWED, problem if follow.ok is not False else None)
        follow = follow.counterexample
    follow = follow.history if isinstance(follow, Load) else [follow] if isinstance(follow, Followed) else follow
    if isinstance(follow, str | bytes) or not isinstance(follow, Iterable | History):
        raise ParameterTypeError("follow", given, _ALLOWED)
    operations = []
    for op in follow:
        if not isinstance(op, Followed):
            raise ParameterTypeError("follow", op, _ALLOWED)
        operations.append(op)
        if len(operations) == MAX_FOLLOWED:
            break
    if not operations:
        raise ParameterError("follow", given, "at least one operation")
    return operations


def followed_calls(operations: list[Followed], scene: Scene, *, must_exist: bool) -> list[Call]:
    """Return the calls of a scene that are these operations."""
    by_time: dict[int, list[Call]] = {}
    for call in (call for step in scene.steps for call in step.begins):
        by_time.setdefault(call.op["called_ns"], []).append(call)
    found: list[Call] = []
    for op in operations:
        candidates = [call for call in by_time.get(round(op.invoked * units.SECOND), ()) if call not in found]
        if candidates:
            found.append(max(candidates, key=lambda call: _likeness(op, call)))
        elif must_exist:
            problem = f"the trace has no request at {op.invoked:g} s for {op!r}: it is of another run, or has not begun"
            raise ParameterError("follow", op, "operations of this run", problem)
    return found


def _likeness(op: Followed, call: Call) -> tuple[bool, ...]:
    """Rank the calls that began at the time of an operation. A history's operation has no number."""
    if isinstance(op, Op):
        row = op._row
        is_at_node = call.op["node"].endswith(row["node"])
        return is_at_node and op.number == call.number, is_at_node, call.op.get("call") == row["call"]
    replied = call.op.get("replied_ns")
    has_same_end = replied is not None and units.seconds(replied) == op.completed
    process = str(op.process).partition("#")[0]
    same_fields = (call.op.get(name) == getattr(op, name) for name in ("kind", "key", "argument"))
    return call.op["node"].endswith(process), has_same_end, *same_fields
