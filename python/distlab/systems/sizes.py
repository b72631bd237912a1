"""Limits on the numbers of nodes, for systems in which every node has its own copy of the configuration."""

from __future__ import annotations

from collections.abc import Sequence, Sized
from numbers import Integral

from .. import units
from .._core import World
from ..errors import ParameterError

__all__ = [
    "KEY_ENTRIES",
    "MAX_CLIENTS",
    "MAX_ENTRIES",
    "MAX_PEERS",
    "check_placement",
    "check_width",
    "client_names",
    "limited_names",
    "new_clients",
]

MAX_ENTRIES = 10**8
"""The maximum total number of entries, such as peer names, in the configurations of all servers or all clients."""

MAX_PEERS = 10_000
"""The maximum number of nodes if each has a list of all the others."""

MAX_CLIENTS = 100_000
"""The maximum number of clients of a workload, and of nodes that have no list of the others."""

MAX_WIDTH = 10_000
"""The maximum number of keys in a transaction of a workload."""

KEY_ENTRIES = 16
"""The memory that a key or service takes in a configuration, counted in entries of the size of one peer name."""


def limited_names(value: int | Sequence[str], parameter: str, prefix: str = "n", most: int = MAX_PEERS) -> list[str]:
    """Return names as ``units.names`` does, but refuse more than ``most``."""
    if isinstance(value, Integral):
        units.count(value, parameter, most=most)
    names = units.names(value, parameter, prefix)
    if len(names) > most:
        raise ParameterError(parameter, len(names), f"at most {most:,} names")
    return names


def client_names(value: int | Sequence[str] | None, entries: int, parameter: str = "clients") -> list[str]:
    """Return the names of clients (one by default), each of which has a configuration with this many entries."""
    return limited_names(1 if value is None else value, parameter, "c", min(MAX_CLIENTS, MAX_ENTRIES // entries))


def new_clients(names: Sequence[str], servers: Sequence[str], world: World) -> list[str]:
    """Return those names that are not nodes of the world yet. Raise an error for the name of a server."""
    if taken := sorted(set(names).intersection(servers)):
        raise ParameterError("name", taken[0], "the name of a client, which no server has")
    return [name for name in names if not world.has_node(name)]


def check_placement(placement: Sized, nodes: int) -> None:
    """Refuse a placement of keys that is too large for each of this many nodes to have a copy."""
    if len(placement) > (most := MAX_ENTRIES // (KEY_ENTRIES * nodes)):
        raise ParameterError("placement", len(placement), f"at most {most:,} keys: each of {nodes:,} nodes has a copy")


def check_width(width: int | tuple[int, int]) -> None:
    """Refuse transactions of more than `MAX_WIDTH` keys."""
    for it in width if isinstance(width, tuple) else (width,):
        units.count(it, "width", most=MAX_WIDTH)
