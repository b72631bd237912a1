"""Client operations and their outcomes."""

from __future__ import annotations

import math
import reprlib
from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, Any

from ... import units
from ..._keys import PickledByKey
from ...measure.path import RequestPath, path_of

if TYPE_CHECKING:
    from ..base import Cluster

__all__ = ["Op"]


class Op(PickledByKey):
    """A client operation: a request to a node, and its outcome. It may still be pending.

    Attributes
    ----------
    status : str
        ``"pending"``, ``"ok"``, ``"fail"`` (it never took effect) or ``"info"`` (it may or may not have taken effect).
    result : object
        The result; None while there is none.
    latency : float
        Seconds from the request to the response; nan while there is no response.
    invoked, completed : float
        The times of the request and the response, in seconds; ``completed`` is nan while there is no response.

    Notes
    -----
    An operation stays pending if the node that was called crashes. Only callers outside of the cluster reconnect after
    the restart: those of a MapReduce job, of ``join`` and ``leave`` in Dynamo, and of a change to a load balancer's
    pool.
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

    def _waiting_periods(self, cluster: Cluster, usual: units.Duration) -> Iterator[units.Duration]:
        """Yield the durations for which ``run_until`` without a timeout runs a cluster, until this completes."""
        yield usual

    def path(self) -> RequestPath:
        """Return where its time went: consecutive parts such as network, queue, disk and lock, each with its node.

        The cluster needs ``trace="full"``. :class:`RequestPath` has an example.
        """
        return path_of(self._cluster, self.number, repr(self).removeprefix("<").removesuffix(">"))

    def __repr__(self) -> str:
        row, status = self._row, self.status
        result = row["result"]
        if row["kind"] == "txn" and result is not None:  # a transaction's result includes its steps
            row, result = {**row, "argument": result}, None
        given = ", ".join(_SHORT.repr(it) for it in (row["key"], row["argument"]) if it is not None)
        answer = "" if result is None else f" -> {_SHORT.repr(result)}"
        reason = _reason(row["reply"]) if status in ("fail", "info") and result is None else ""
        return f"<Op {self.number} of {row['node']}: {row['kind']}({given}){answer}, {status}{reason}>"


_SHORT = reprlib.Repr()
_SHORT.maxstring = _SHORT.maxother = 40


def _reason(reply: Any) -> str:
    """Format the reason in a failure reply such as ``{"bank": {"insufficient": {"balance": 5}}}``, if it has one."""
    reason = next(iter(reply.values()), None) if isinstance(reply, Mapping) and len(reply) == 1 else None
    if isinstance(reason, Mapping) and len(reason) == 1:
        ((kind, details),) = reason.items()
        if isinstance(details, Mapping):
            plain = {name: it for name, it in details.items() if isinstance(it, str | int)}
            details = plain.get("reason") or ", ".join(f"{name} {it}" for name, it in plain.items())
        reason = details if kind in ("refused", "aborted") and details else f"{kind}, {details}" if details else kind
    return f": {reason.replace('_', ' ')}" if isinstance(reason, str) else ""
