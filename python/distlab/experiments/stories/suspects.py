"""Finds the requests that a story should follow."""

from __future__ import annotations

from ...checkers.verdict import Verdict
from ...cluster.faults.plan import _ns
from ...cluster.run_view import RunView

__all__ = ["suspect_ops"]

MAX_SUSPECTS = 5
"""The number of a verdict's culprits that are followed, and the number of its last operations."""


def suspect_ops(view: RunView, verdict: Verdict | None, end_ns: int) -> list[int]:
    """Return the ids of a verdict's offending operations, or else that of the first request after the last success."""
    ops = [op for op in view.operations() if op["called_ns"] <= end_ns]
    if verdict is None:
        served = max((op["id"] for op in ops if op["outcome"] == "ok"), default=-1)
        return [op["id"] for op in ops if op["id"] > served][:1]
    records = (verdict.history[row] for row in (*verdict.culprits[:MAX_SUSPECTS], *verdict.rows[-MAX_SUSPECTS:]))
    # After an unknown outcome, the history continues with a new process, such as c0/1.
    offending = {(str(record.process).partition("/")[0], _ns(record.invoked)) for record in records}
    return [op["id"] for op in ops if (op["node"], op["called_ns"]) in offending]
