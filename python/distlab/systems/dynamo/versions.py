"""The versions of a key, and the causal context that a client passes with a write."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from ..._compat._saved import Savable, savable

__all__ = ["Version", "VersionContext", "actor_name", "clock_of", "has_write", "name_of", "short_version", "version_of"]


@savable
class Version(NamedTuple):
    """A version of a key on a node.

    Attributes
    ----------
    value : object
        The value; None if the key is deleted.
    clock : dict of str to int
        The version vector: for each node, the number of its writes in the version's causal history. Writes that follow
        a gap in a node's sequence are listed under ``"+"``, as pairs of a node and the number of the write.
    deleted : bool
        Whether it is a tombstone.
    """

    value: Any
    clock: dict[str, Any]
    deleted: bool


class VersionContext(Savable):
    """The causal context of a read. A write with this context replaces exactly the versions that were read.

    Attributes
    ----------
    key : str
        The key.
    clock : dict of str to int
        As for :class:`Version`.
    """

    __slots__ = ("data", "key")

    def __init__(self, key: str, data: Mapping[str, Any]) -> None:
        self.key, self.data = key, dict(data)

    @property
    def clock(self) -> dict[str, Any]:
        return clock_of(self.data)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, VersionContext) and (self.key, self.data) == (other.key, other.data)

    def __hash__(self) -> int:
        return hash((self.key, repr(self.data)))

    def __repr__(self) -> str:
        return f"<VersionContext of {self.key!r}: {self.clock}>"


def actor_name(actor: Mapping[str, Any]) -> str:
    """Return the display name of an actor: ``B``, or ``B#2`` after node B has started a new epoch or lost its disk."""
    disk, turn = actor["disk"], actor["turn"]
    number = turn if disk == 1 else disk if turn == 1 else f"{disk}.{turn}"
    return str(actor["node"]) if number == 1 else f"{actor['node']}#{number}"


def _is_client(actor: Mapping[str, Any]) -> bool:
    """Return whether an actor is a client. Clocks show only the dots of servers, not request IDs."""
    return bool(actor["turn"] == 0)


def clock_of(data: Mapping[str, Any], dots: Iterable[Mapping[str, Any]] = ()) -> dict[str, Any]:
    """Return the causal history of a context or version as a version vector, or its vector clock if it has one."""
    if entries := data.get("clock"):
        return {actor_name(it["actor"]): it["count"] for it in entries}
    runs = [(it["actor"], it["first"], it["last"]) for it in data["seen"]]
    runs += [(it["actor"], it["count"], it["count"]) for it in dots]
    clock: dict[str, Any] = {}
    beyond: list[tuple[str, int]] = []
    taken = [(actor_name(actor), first, last) for actor, first, last in runs if not _is_client(actor)]
    for name, first, last in sorted(taken):
        if first <= clock.get(name, 0) + 1:
            clock[name] = max(last, clock.get(name, 0))
        else:
            beyond += [(name, count) for count in range(first, last + 1)]
    return {**clock, "+": beyond} if beyond else clock


def version_of(data: Mapping[str, Any]) -> Version:
    """Convert a version from the simulator's format into a :class:`Version`."""
    stamp = data["stamp"]
    if isinstance(stamp, Mapping) and "clock" in stamp:
        clock = clock_of({"clock": stamp["clock"]})
    else:
        clock = clock_of({"seen": data["seen"]}, [data["dot"]])
    return Version(data["value"], clock, data["value"] is None)


def name_of(write: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return the ID of a write: its request ID if it has one, otherwise its dot (an actor and a counter)."""
    name: Mapping[str, Any] = write["request"] or write["dot"]
    return name


def has_write(versions: Sequence[Mapping[str, Any]], name: Mapping[str, Any]) -> bool:
    """Return whether the write with the ID ``name`` is one of these versions or in the causal history of one."""
    return any(
        name_of(it) == name
        or any(run["actor"] == name["actor"] and run["first"] <= name["count"] <= run["last"] for run in it["seen"])
        for it in versions
    )


def short_version(data: Mapping[str, Any]) -> str:
    """Format a version with its clock, such as ``milk [A1 B2]`` or ``milk [n0:1 n1:2]``."""
    version = version_of(data)
    beyond = version.clock.get("+", ())
    counts = [
        f"{name}{':' * name[-1].isdigit()}{count}" for name, count in (*version.clock.items(), *beyond) if name != "+"
    ]
    return f"{'deleted' if version.deleted else version.value} [{' '.join(counts)}]"
