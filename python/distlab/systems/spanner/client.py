"""Spanner clients: one-shot and interactive transactions, read-only transactions and snapshot reads."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from copy import deepcopy
from typing import TYPE_CHECKING, Any

from ... import units
from ..._core import nanoseconds, stored_value
from ..._keys import PickledByKey
from ..._support._rules import Rules, not_with, refused
from ...cluster import Op
from ...errors import ManualModeError, ParameterError, TransactionAborted, TransactionPending
from ...units import Duration
from .._clients import NodeHandle, awaited
from ..transactions import _operation, _TransactionOp
from ..transactions import name_of as name_of

if TYPE_CHECKING:
    from .cluster import Spanner

__all__ = ["SpannerClient", "SpannerRead", "SpannerSteps", "SpannerTransaction"]


class SpannerTransaction(_TransactionOp):
    """A read-write transaction. It may still be running.

    Attributes
    ----------
    status : str
        ``"pending"``, ``"ok"`` (committed), ``"fail"`` (aborted).
    result : list or None
        If it committed, the values that it read, in order.
    stamp : float or None
        Its commit timestamp, in seconds.
    groups : list of str or None
        The groups that took part, in the order in which the transaction first used them.
    coordinator : str or None
        The group that coordinated the commit, which is the group of the last key.
    waited : float or None
        The commit wait in seconds: the time from logging the commit until its timestamp had certainly passed.
    reason : str or None
        The reason for an abort: ``"wounded"`` (an older transaction needed its locks), ``"lost"`` (its locks were lost
        because their leader or its client crashed), ``"deadlock"``, ``"silent"`` (it timed out), ``"rollback"``
        (``take`` of too much), or ``"wrong_type"``.
    attempts : int
        The number of attempts, or 0 until the transaction has ended.
    accesses : list of (str, key, value)
        The reads and writes, once the transaction has ended:
        ``("r", key, value), ("w", key, value), ("append", key, element)``.
    """

    _cluster: Spanner

    @property
    def stamp(self) -> float | None:
        done = self._reply_fields("committed")
        return units.seconds(done["stamp"]) if done else None

    @property
    def groups(self) -> list[str] | None:
        done = self._reply_fields("committed")
        return [self._cluster.groups[it] for it in done["groups"]] if done else None

    @property
    def coordinator(self) -> str | None:
        done = self._reply_fields("committed")
        return self._cluster.groups[done["coordinator"]] if done else None

    @property
    def waited(self) -> float | None:
        done = self._reply_fields("committed")
        return units.seconds(done["waited"]) if done else None

    @property
    def reason(self) -> str | None:
        if self._reply_fields("refused"):  # the client has no such transaction
            return "lost"
        return super().reason


class SpannerRead(Op):
    """A lock-free read: a read-only transaction or a snapshot read. It may still be running.

    Attributes
    ----------
    result : list or None
        The values, in the order of the keys. A key that was never written, or is deleted, has None.
    stamp : float or None
        The timestamp of the read, in seconds: the values are those of that time.
    reason : str or None
        The reason for a failure: for example, the time masters have found the client's clock to be faulty.
    """

    def _reply_fields(self, kind: str) -> dict[str, Any]:
        reply = self.reply["spanner"] if isinstance(self.reply, dict) else {}
        found: dict[str, Any] = reply.get(kind, {}) if isinstance(reply, dict) else {}
        return found

    @property
    def result(self) -> list[Any] | None:
        found = self._reply_fields("values")
        return list(found["values"]) if found else None

    @property
    def stamp(self) -> float | None:
        found = self._reply_fields("values")
        return units.seconds(found["stamp"]) if found else None

    @property
    def reason(self) -> str | None:
        reason = self._reply_fields("refused").get("reason")
        return None if reason is None else str(reason)


class SpannerSteps(PickledByKey):
    """An interactive read-write transaction, which :meth:`SpannerClient.begin` returns.

    The keys that it reads stay locked until it ends: other transactions can read them, but not write them. Its writes
    are buffered at the client until it commits.

    Examples
    --------
    >>> import distlab as dl
    >>> bank = dl.Spanner(groups=2, placement={"A": "g0", "B": "g1"}, seed=1)
    >>> ann = bank.client("ann")
    >>> bank.run_until(ann.transaction([("put", "A", 2), ("put", "B", 5)]))
    >>> with ann.begin() as txn:
    ...     a, b = txn.get("A"), txn.get("B")
    ...     txn.put("A", a + 1)
    ...     txn.put("B", b * (a + 1))
    >>> bank.run_until(seen := ann.read(["A", "B"])), seen.result
    (True, [3, 15])
    """

    def __init__(self, cluster: Spanner, client: str, txn: int) -> None:
        self._cluster, self._client, self._txn = cluster, client, txn
        self._ops: list[dict[str, Any]] = []
        self._written: dict[str, Any] = {}
        self._ended: str | None = None

    def _check_open(self) -> None:
        if self._ended is not None:
            raise ParameterError("transaction", self, "one that has not ended", f"this transaction has {self._ended}")

    def _submit(self, call: Any) -> Op:
        return self._cluster.call(self._client, {"spanner": call})

    def get(self, key: str) -> Any:
        """Read a key, and lock it. Runs the cluster until the value has arrived, for a minute at most.

        Returns
        -------
        object
            The transaction's own buffered write of the key, or else the last committed value.

        Raises
        ------
        TransactionAborted
            If the transaction was aborted, or the group does not respond.
        ManualModeError
            If the cluster is in manual mode, and the value would have to come from a group.
        """
        self._cluster._check_key(key, "key")
        self._check_open()
        if key in self._written:
            value = deepcopy(self._written[key])
        elif self._cluster.manual:
            raise ManualModeError("get() must wait for a response, but manual mode delivers no messages by itself")
        else:
            op = awaited(self._submit({"get": {"txn": self._txn, "key": key}}))
            reply = op.reply["spanner"] if op.reply else {}
            if "got" not in reply:
                self._ended = "been aborted" if "aborted" in reply else "received no response"
                if op.reply is None and self._cluster.up(self._client):
                    self._submit({"rollback": {"txn": self._txn}})  # otherwise the client would keep its locks
                raise TransactionAborted(reply.get("aborted", {}).get("reason", "silent"))
            value = reply["got"]["value"]
        self._ops.append({"get": {"key": key}})
        return value

    def put(self, key: str, value: Any) -> None:
        """Write a key when the transaction commits. The value is any data, such as a float, a dict or a dataclass."""
        self._cluster._check_key(key, "key")
        self._check_open()
        stored = stored_value(value)
        self._ops.append(_operation(("put", key, stored)))
        self._written[key] = stored

    def delete(self, key: str) -> None:
        """Delete a key when the transaction commits. It then reads as None; snapshot reads still find old versions."""
        self.put(key, None)

    def commit(self) -> SpannerTransaction:
        """Commit. Runs the cluster until the outcome is known, for a minute at most.

        If no response arrives, the result's status is ``"pending"``, and the transaction may still commit.
        """
        self._check_open()
        if not self._ops:
            raise ParameterError("transaction", self, "one that has read or written something")
        op = self._submit({"commit": {"txn": self._txn, "ops": self._ops}})
        self._ended = "ended"
        return SpannerTransaction(self._cluster, awaited(op).number)

    def rollback(self) -> None:
        """Abort the transaction, and release its locks."""
        self._check_open()
        self._ended = "been rolled back"
        awaited(self._submit({"rollback": {"txn": self._txn}}))

    def __enter__(self) -> SpannerSteps:
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        """Commit at the end of a ``with`` block; roll back if it raised an exception.

        Raises
        ------
        TransactionAborted
            If the transaction aborted and had no effect.
        TransactionPending
            If no response arrived. The transaction may still commit.
        """
        if self._ended is None and (kind is not None or not self._ops):
            self.rollback()
        elif self._ended is None:
            done = self.commit()
            if done.status == "fail":
                raise TransactionAborted(done.reason or "lost")
            if done.status != "ok":
                raise TransactionPending(name_of((self._client, self._txn)))

    def __repr__(self) -> str:
        return f"<SpannerSteps of {self._client}: {self._ended or 'open'}>"


class SpannerClient(NodeHandle["Spanner"]):
    """A client node, which runs transactions and retries those that abort. :meth:`Spanner.client` creates it."""

    @property
    def zone(self) -> str:
        """The client's zone, whose replicas serve its snapshot reads. The cluster's ``client_zones`` chooses it."""
        cluster = self._cluster
        return list(cluster.zones)[cluster._zone_of(self.name, cluster._world.names.index(self.name))]

    def transaction(self, ops: Iterable[Sequence[Any]]) -> SpannerTransaction:
        """Run operations in order, as one read-write transaction: all of them take effect, or none.

        Parameters
        ----------
        ops : iterable of tuple
            ``("get", key)``, ``("put", key, value)``, ``("delete", key)``, ``("add", key, amount)``,
            ``("take", key, amount)`` (subtracts, and aborts the transaction if the result is below 0),
            ``("append", key, element)``. Values and elements are any data; ``add`` and ``take`` work on integers.

        Returns
        -------
        SpannerTransaction

        Raises
        ------
        ParameterError
            If there is no operation, an item is not one of these, or a key belongs to no group.

        Examples
        --------
        >>> import distlab as dl
        >>> bank = dl.Spanner(groups=2, placement={"A": "g0", "B": "g1"}, seed=1)
        >>> pay = bank.client("ann").transaction([("put", "A", 2), ("put", "B", 5)])
        >>> bank.run_until(pay), pay.status, pay.groups
        (True, 'ok', ['g0', 'g1'])
        """
        listed = [_operation(op) for op in units.listed(ops, "ops", "a list of operations")]
        if not listed:
            raise ParameterError("ops", ops, "at least one operation")
        for op in listed:
            ((_, fields),) = op.items()
            self._cluster._check_key(fields["key"], "ops")
        with units.called("ops", "call.spanner.run.ops"):
            sent = self._cluster.call(self.name, {"spanner": {"run": {"ops": listed}}})
        return SpannerTransaction(self._cluster, sent.number)

    def begin(self) -> SpannerSteps:
        """Begin an interactive transaction, whose reads and writes you issue one by one."""
        op = awaited(self._cluster.call(self.name, {"spanner": "begin"}))
        if op.reply is None:
            raise ParameterError("client", self.name, "a client that is up")
        return SpannerSteps(self._cluster, self.name, op.reply["spanner"]["begun"]["txn"])

    @Rules(staleness=refused(not_with("at")))
    def read(
        self, keys: Iterable[str] | str, *, at: Duration | None = None, staleness: Duration | None = None
    ) -> SpannerRead:
        """Read a consistent snapshot of some keys, without locks.

        Parameters
        ----------
        keys : iterable of str, or str
            The keys.
        at : duration, optional
            The timestamp to read at, in the past. By default the values are the latest.
        staleness : duration, optional
            An alternative to ``at``: the age of the snapshot. With either, the nearest replica serves the read.

        Returns
        -------
        SpannerRead

        Raises
        ------
        ParameterError
            If the time is in the future, or the versions of that time are no longer kept; if a key belongs to no group.

        Examples
        --------
        >>> import distlab as dl
        >>> bank = dl.Spanner(seed=1)
        >>> ann = bank.client("ann")
        >>> bank.run_until(pay := ann.transaction([("put", "x", 1)]))
        >>> bank.run_until(ann.transaction([("put", "x", 2)]))
        >>> now, then = ann.read("x"), ann.read("x", at=pay.stamp)
        >>> bank.run_for("1s")
        >>> now.result, then.result
        ([2], [1])
        """
        given = [keys] if isinstance(keys, str) else units.listed(keys, "keys", "a list of names of keys")
        if not given:
            raise ParameterError("keys", keys, "at least one key")
        for key in given:
            self._cluster._check_key(key, "keys")
        call: Any = {"read": {"keys": given}}
        if at is not None or staleness is not None:
            now, keep = self._cluster._latest_at(self.name), self._cluster._config["keep"]
            ago = nanoseconds(staleness, "staleness") if staleness is not None else now - units.offset(at or 0, "at")
            parameter, value = ("at", at) if staleness is None else ("staleness", staleness)
            if ago < 0:
                raise ParameterError(
                    parameter, value, f"no time in the future (it is {units.seconds(now):g} s at most)"
                )
            if ago > keep:
                raise ParameterError(parameter, value, f"a time within the last {units.seconds(keep):g} s (keep)")
            when = {"ago": ago} if at is None else {"stamp": units.offset(at, "at")}
            call = {"snapshot": {"keys": given, "at": when}}
        return SpannerRead(self._cluster, self._cluster.call(self.name, {"spanner": call}).number)
