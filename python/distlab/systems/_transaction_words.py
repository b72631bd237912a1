"""Words for the operations, outcomes and aborts of transactions, which several protocols share."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from .._support._tables import counted
from ..cluster.value_text import value_text
from ..cluster.words import Label
from ._machine_words import variant

__all__ = ["ABORT_NOTES", "abort_label", "listed", "ops_text", "transaction_texts", "writes_fields"]

_REASONS = {
    "stale": "stale read",
    "cycle": "dependency cycle",
    "timestamp": "timestamp order",
    "wounded": "wounded",
    "died": "wait-die",
    "deadlock": "deadlock",
    "timeout": "lock timeout",
    "lost": "locks lost",
    "silent": "missing vote",
    "rollback": "rollback",
    "wrong_type": "wrong type",
}

ABORT_NOTES = {f"abort: {reason.replace('_', ' ')}": f"aborts: {text}" for reason, text in _REASONS.items()}
"""The notes of a client whose attempt has aborted."""


def abort_label(name: str, reason: str) -> Label:
    """Return the label of a refusal with the reason for an abort."""
    return Label(name, (_REASONS[reason],), is_reply=True, is_refusal=True)


def listed(texts: Sequence[str], noun: str) -> str:
    """Return a few short texts, or else their number."""
    joined = ", ".join(texts)
    return joined if len(texts) == 1 or len(joined) <= 32 else counted(len(texts), noun)


def writes_fields(writes: Sequence[tuple[str, Any]]) -> tuple[str, ...]:
    """Return the field of a label for pairs of a key and its new value; none if there are no writes."""
    return (listed([f"{value_text(key)}={value_text(value)}" for key, value in writes], "write"),) if writes else ()


def ops_text(ops: Sequence[Any]) -> str:
    """Return the operations of a transaction, such as ``get x, y=1``."""
    return listed([_op_text(*variant(op)) for op in ops], "operation") if ops else ""


def _op_text(name: str, fields: Any) -> str:
    if fields is None:
        return name
    key = value_text(fields["key"])
    if name in ("add", "take"):
        return f"{key}{'-' if name == 'take' or fields['by'] < 0 else '+'}={value_text(abs(fields['by']))}"
    if name == "get":
        return f"get {key}"
    return f"{key}={value_text(fields['value'])}" if name == "put" else f"append to {key}"


def transaction_texts(op: Mapping[str, Any]) -> tuple[str, str] | None:
    """Return the request and the outcome of a call that runs a whole transaction, and None for other calls."""
    name, call = variant(variant(op["call"])[1])
    if name not in ("run", "transact"):
        return None
    ops = call["ops"] if name == "run" else [step for part in call["parts"] for step in part["ops"]]
    request = f"txn({ops_text(ops)})"
    if op["reply"] is None:
        return request, "outcome unknown" if op["outcome"] else "no response"
    outcome, reply = variant(variant(op["reply"])[1])
    reason = _REASONS.get(reply.get("reason"))
    return request, f"{outcome} ({reason})" if reason else outcome
