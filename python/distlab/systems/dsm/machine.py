"""Handles for invoking operations directly on the machines of a shared memory."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from ... import units
from ..._core import Content, nanoseconds
from ...cluster import Op
from ...errors import ParameterError, ParameterTypeError
from ...units import Duration
from .._clients import NodeHandle
from .arrays import Array

if TYPE_CHECKING:
    from .cluster import Dsm

__all__ = ["DsmMachine", "DsmOp"]

WORD = "an integer of 64 bits"


class DsmOp(Op):
    """An operation of a machine on the shared memory. It may still be pending.

    Attributes
    ----------
    status : str
        ``"pending"``, ``"ok"`` or ``"fail"``.
    result : object
        The integer or array that a ``read`` returned; None for other operations, and while pending.
    reason : str or None
        The cause of a failure: ``"held"`` (the machine already holds the lock), ``"not-held"`` (it does not hold the
        lock), ``"lost"`` (a machine has crashed) or ``"unknown"``.
    """

    _place: Array | None = None

    @property
    def result(self) -> Any:
        reply = self.reply
        ended = None if reply is None else reply["shared_memory"]
        if not isinstance(ended, dict):
            return None
        if "bytes" in ended and self._place is not None:
            return self._place._of_bytes(bytes(ended["bytes"]))
        return ended.get("value")

    @property
    def reason(self) -> str | None:
        reply = self.reply
        ended = None if reply is None else reply["shared_memory"]
        return ended["refused"]["reason"] if isinstance(ended, dict) and "refused" in ended else None


class DsmMachine(NodeHandle["Dsm"]):
    """A machine of a distributed shared memory: ``dsm.machine("m0")``.

    Every method returns an operation, which is pending until the cluster has run for long enough. A machine executes
    its operations one at a time. In programs, ``m`` has the same methods, and ``yield`` waits for their results.

    Examples
    --------
    >>> import distlab as dl
    >>> dsm = dl.Dsm(2, variables={"x": ("P", 0)}, locks=["A"], seed=1)
    >>> m0, m1 = dsm.machine("m0"), dsm.machine("m1")
    >>> for op in m0.lock("A"), m0.write("x", 7), m0.unlock("A"), m1.lock("A"):
    ...     dsm.run_until(op)
    >>> op = m1.read("x")
    >>> dsm.run_until(op), op.result
    (True, 7)
    """

    def _request(self, call: Any, place: Array | None = None) -> DsmOp:
        self._cluster._finalize_runs()
        with units.called("", "call.shared_memory"):
            op = DsmOp(self._cluster, self._cluster.call(self.name, {"shared_memory": call}).number)
        op._place = place
        return op

    def read(self, place: str | Array) -> DsmOp:
        """Read a variable, an array, or some rows of an array."""
        if isinstance(place, Array):
            place._check_among(self._cluster._arrays)
            place._check_access()
            return self._request({"get": {"at": place.at, "len": place.nbytes, "name": place.name}}, place)
        return self._request({"read": {"key": self._cluster._variable(place)}})

    def write(self, place: str | Array, value: Any) -> DsmOp:
        """Write a variable, an array, or some rows of an array.

        Parameters
        ----------
        place : str or Array
            The variable, or the part of an array.
        value : int or array_like
            A 64-bit integer for a variable, or an array of the same shape for an array.
        """
        if isinstance(place, Array):
            place._check_among(self._cluster._arrays)
            data = Content(place._to_bytes(value).tobytes())
            return self._request({"put": {"at": place.at, "data": data, "name": place.name}}, place)
        return self._request({"write": {"key": self._cluster._variable(place), "value": word(value)}})

    def lock(self, lock: str) -> DsmOp:
        """Acquire a lock. The operation waits while another machine holds it."""
        return self._request({"lock": {"key": self._cluster._lock(lock)}})

    def unlock(self, lock: str) -> DsmOp:
        """Release a lock."""
        return self._request({"unlock": {"key": self._cluster._lock(lock)}})

    def barrier(self) -> DsmOp:
        """Wait until all machines have arrived at the barrier."""
        return self._request("barrier")

    def work(self, time: Duration) -> DsmOp:
        """Compute for some simulated time."""
        return self._request({"work": {"time": nanoseconds(time, "time")}})

    def share(self, count: int) -> slice:
        """Return this machine's slice of ``count`` items that are divided evenly among all machines."""
        return part(count, self._cluster.nodes.index(self.name), len(self._cluster.nodes))

    def __repr__(self) -> str:
        return f"<DsmMachine {self.name}>"


def word(value: Any) -> int:
    """Return ``value`` after checking that it is a 64-bit integer."""
    return units.whole(value, "value", WORD, least=-(2**63), most=2**63 - 1)


def part(count: int, index: int, machines: int) -> slice:
    """Return slice ``index`` of ``count`` items divided among ``machines``. The first slices get the remainder."""
    each, more = divmod(units.count(count, "count", least=0), machines)
    first = index * each + min(index, more)
    return slice(first, first + each + (index < more))


def known(name: Any, parameter: str, all_names: Any, kind: str) -> str:
    """Return ``name`` after checking that it is one of ``all_names``."""
    if isinstance(name, str) and name in all_names:
        return str(name)
    allowed = f"{kind}: {', '.join(list(all_names)[:20]) or 'there are none'}"
    if not isinstance(name, str):
        raise ParameterTypeError(parameter, name, allowed)
    raise ParameterError(parameter, name, allowed)
