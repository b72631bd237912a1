"""Operations: calls to nodes, and how they ended."""

from __future__ import annotations

import math
import reprlib
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from .. import units

if TYPE_CHECKING:
    from .base import Cluster

__all__ = ["Op"]


class Op:
    """An operation: a call to a node, and how it ended. It may still be pending.

    Attributes
    ----------
    status : str
        ``"pending"``, or how it ended: ``"ok"``, ``"fail"`` (it never took effect), ``"info"`` (unknown if it did).
    result : object
        The result; None while there is none.
    latency : float
        Seconds from the call to the answer; nan while there is no answer.
    invoked, completed : float
        The times of the call and the answer, in seconds; ``completed`` is nan while there is no answer.
    """

    def __init__(self, cluster: Cluster, number: int) -> None:
        self._cluster = cluster
        self.number = number

    @property
    def _row(self) -> Any:
        return self._cluster._world.op(self.number)

    @property
    def status(self) -> str:
        return self._row["outcome"] or "pending"

    @property
    def result(self) -> Any:
        return self._row["result"]

    @property
    def reply(self) -> Any:
        """The protocol's reply as data; None until it has arrived."""
        return self._row["reply"]

    @property
    def invoked(self) -> float:
        return units.seconds(self._row["called_ns"])

    @property
    def completed(self) -> float:
        replied = self._row["replied_ns"]
        return math.nan if replied is None else units.seconds(replied)

    @property
    def latency(self) -> float:
        return self.completed - self.invoked

    def __repr__(self) -> str:
        row, status = self._row, self.status
        result = row["result"]
        if row["kind"] == "txn" and result is not None:  # which says all that was asked, too
            row, result = {**row, "argument": result}, None
        given = ", ".join(_SHORT.repr(it) for it in (row["key"], row["argument"]) if it is not None)
        answer = "" if result is None else f" -> {_SHORT.repr(result)}"
        reason = _reason(row["reply"]) if status in ("fail", "info") and result is None else ""
        return f"<Op {self.number} of {row['node']}: {row['kind']}({given}){answer}, {status}{reason}>"


_SHORT = reprlib.Repr()
_SHORT.maxstring = _SHORT.maxother = 40


def _reason(reply: Any) -> str:
    """Why something was refused, as far as its protocol says it: ``{"bank": {"insufficient": {"balance": 5}}}``."""
    said = next(iter(reply.values()), None) if isinstance(reply, Mapping) and len(reply) == 1 else None
    if isinstance(said, Mapping) and len(said) == 1:
        ((word, more),) = said.items()
        if isinstance(more, Mapping):
            plain = {name: it for name, it in more.items() if isinstance(it, str | int)}
            more = plain.get("reason") or ", ".join(f"{name} {it}" for name, it in plain.items())
        said = more if word in ("refused", "aborted") and more else f"{word}, {more}" if more else word
    return f": {said.replace('_', ' ')}" if isinstance(said, str) else ""
