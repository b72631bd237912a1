"""Log compaction: the policy, and the snapshots that replace a prefix of the log (lecture notes 3.14 and 3.15)."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, NamedTuple

from ... import units
from ..._compat._saved import savable
from ..._compat._setting import Setting
from ..._core import encode
from ...errors import ParameterError, ParameterTypeError
from ...errors.guesses import suggests_options
from ...units import Duration, Size
from ..store import contents
from .membership import Membership

__all__ = ["Compaction", "LogSnapshot"]

MAX_INDEX = 1_000_000
"""Maximum index of a manually created snapshot, because the invariant checker stores a hash for every index."""


@suggests_options
@dataclass(frozen=True)
class Compaction(Setting):
    """The log compaction policy: thresholds at which a server replaces a prefix of its log with a snapshot.

    A server takes a snapshot as soon as one of the given limits is reached; if none is given, only when
    :meth:`Raft.compact` is called.

    Parameters
    ----------
    entries : int, optional
        The number of entries applied since the last snapshot.
    bytes : int or str, optional
        The size of the entries applied since the last snapshot, in bytes or as text such as ``"64 KiB"``.
    factor : float, optional
        The size of these entries as a multiple of the last snapshot's size (Ongaro's thesis, section 5.1.2). With 4, a
        fifth of all bytes written are for snapshots.
    every : duration, optional
        The time since the last snapshot, if any entry was applied since.
    keep : int
        How many entries that the snapshot covers stay in the log, for followers that lag a little.
    chunk : int or str
        How many bytes of a snapshot one InstallSnapshot message carries.

    Examples
    --------
    >>> import distlab as dl
    >>> raft = dl.Raft(3, seed=1, compaction=dl.Compaction(entries=100, keep=10))
    >>> load = raft.workload(clients=4, limit=1_000)
    >>> raft.run_for("20s")
    >>> state = raft.state(raft.leader)
    >>> state["snapshot"].index >= 900, len(state["log"]) <= 120
    (True, True)
    """

    entries: int | None = None
    bytes: Size | None = None
    factor: float | None = None
    every: Duration | None = None
    keep: int = 0
    chunk: Size = "32 KiB"

    def to_data(self) -> dict[str, Any]:
        """Return the settings as data for the simulator."""
        factor = None
        if self.factor is not None:
            factor = round(100 * units.number(self.factor, "compaction.factor", "a number above 0, or None"))
        return {
            "entries": None if self.entries is None else units.count(self.entries, "compaction.entries"),
            "bytes": None if self.bytes is None else units.size(self.bytes, "compaction.bytes"),
            "factor_percent": factor,
            "every": None if self.every is None else units.positive(self.every, "compaction.every"),
            "keep": units.count(self.keep, "compaction.keep", least=0),
            "chunk": units.size(self.chunk, "compaction.chunk"),
        }

    @classmethod
    def of(cls, value: Any) -> Compaction:
        """Return the policy for a ``Compaction``, a number of entries, or None, which means no automatic snapshots."""
        if isinstance(value, cls):
            return value
        if value is None:
            return cls()
        if isinstance(value, bool) or not hasattr(value, "__index__"):
            raise ParameterTypeError("compaction", value, "a Compaction, a number of entries, or None")
        return cls(entries=units.count(value, "compaction"))


@savable
class LogSnapshot(NamedTuple):
    """A snapshot that replaces the log entries up to ``index``: the state and the membership after these entries.

    Attributes
    ----------
    index, term : int
        The index and term of the last entry that it covers.
    state : object
        The contents of the state machine: a dict of keys and values, the value of a counter, ... Sessions are left out.
    membership : Membership, optional
        The latest configuration in these entries; None if they contain none.
    """

    index: int  # type: ignore[assignment]  # a log's index, rather than tuple.index
    term: int
    state: Any = None
    membership: Membership | None = None

    def to_data(self, machine: Any) -> dict[str, Any]:
        """Return the snapshot as data for the simulator, for servers with this state machine."""
        index = units.count(self.index, "snapshot.index")
        if index > MAX_INDEX:
            raise ParameterError("snapshot.index", index, f"an index up to {MAX_INDEX:,}")
        if self.membership is not None and not isinstance(self.membership, Membership):
            raise ParameterTypeError("snapshot.membership", self.membership, "a Membership or None")
        replica: dict[str, Any] = {"machine": _machine(machine, self.state), "sessions": []}
        members = None
        if self.membership is not None:
            members = {"index": index, "membership": vars(self.membership)}
        return {
            "last_included_index": index,
            "last_included_term": units.count(self.term, "snapshot.term"),
            "members": members,
            "replica": replica,
        }

    @classmethod
    def of(cls, data: Mapping[str, Any] | None) -> LogSnapshot | None:
        """Return the snapshot that the simulator's data describe."""
        if data is None:
            return None
        members = data["members"]
        return cls(
            data["last_included_index"],
            data["last_included_term"],
            contents(data["replica"]["machine"]),
            None if members is None else Membership(**members["membership"]),
        )


def _machine(kind: Any, state: Any) -> dict[str, Any]:
    """Convert a snapshot's state to simulator data. For a built-in machine, None means its initial state."""
    if not isinstance(kind, str):
        if state is None:
            raise ParameterError("snapshot.state", state, "a value as returned by the state machine's snapshot()")
        return {"custom": [kind["custom"], encode(state)]}
    if kind == "lock":
        try:
            held = {key: {"owner": owner, "token": token} for key, (owner, token) in (state or {}).items()}
        except (AttributeError, TypeError, ValueError):
            raise ParameterTypeError("snapshot.state", state, "a dict of (owner, token) by lock") from None
        return {"lock": {"held": held, "token": max((it["token"] for it in held.values()), default=0)}}
    return {kind: (0 if kind == "counter" else {}) if state is None else state}
