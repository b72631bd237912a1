"""Conversion of servers for the native module: names, weights and racks as three lists of equal length."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from numbers import Integral
from typing import Any, TypeAlias

import numpy as np

from .. import units
from .._support._room import collected, fits
from ..errors import ParameterError, ParameterTypeError, UnknownNode
from ..units import text

Nodes: TypeAlias = int | str | Iterable[str] | Mapping[str, float]
"""The servers of a placement: a count (named ``n0, n1, ...``), their names, or a mapping of names to weights."""

Weights: TypeAlias = float | Mapping[str, float] | Sequence[float] | None
Racks: TypeAlias = str | Mapping[str, str] | Sequence[str] | None
Servers: TypeAlias = tuple[list[str], list[float], list[str | None]]

_ALLOWED = "names as strings, a mapping of names to weights, or a number of nodes"
_COUNT = "from 1 to 2^31 - 1 nodes"
_MAX_TOKENS = 2**24

_TOKEN_BYTES = 130
"""The peak memory for each virtual node while a ring is built or changed."""

_SERVER_BYTES = 400
"""The approximate memory needed per server while a placement is built, in bytes."""

HASHES = ("xxh3", "xxh64", "md5", "sha1", "sha256", "blake3", "ketama", "identity", "one-at-a-time", "identity-or-xxh3")


def hash_name(value: Any) -> str:
    """Return the canonical name of a hash function. The native module refuses an unknown one."""
    return text(units.canonical(value, HASHES), "hash", "the name of a hash function")


def names_of(nodes: Nodes, parameter: str = "nodes") -> list[str]:
    """Return the server names, generating them if ``nodes`` is a count."""
    if isinstance(nodes, Integral) and not isinstance(nodes, bool):
        count = units.whole(nodes, parameter, _COUNT, least=1, most=2**31 - 1)
        fits(_SERVER_BYTES * count, parameter, count)
        return [f"n{i}" for i in range(count)]
    if isinstance(nodes, str):
        return [text(nodes, parameter, _ALLOWED)]
    names = list(nodes) if isinstance(nodes, Mapping) else units.members(nodes, parameter, _ALLOWED)
    return [text(name, f"{parameter}[{at}]", "names as strings") for at, name in enumerate(names)]


def equal_servers_of(nodes: Nodes, weights: Weights = None, racks: Racks = None) -> Servers:
    """Return the servers of a placement that supports neither weights nor racks.

    Raises
    ------
    ParameterError
        If weights or racks are given.
    """
    if isinstance(nodes, Mapping):
        raise ParameterError("nodes", nodes, "names without weights, because this placement does not support weights")
    if weights is not None:
        raise ParameterError("weights", weights, "None, because this placement does not support weights")
    return rackless_servers_of(nodes, None, racks)


def rackless_servers_of(nodes: Nodes, weights: Weights = None, racks: Racks = None) -> Servers:
    """Return the servers of a placement that supports weights but not racks."""
    if racks is not None:
        raise ParameterError("racks", racks, "None, because only a HashRing supports racks")
    return servers_of(nodes, weights)


def servers_of(nodes: Nodes, weights: Weights = None, racks: Racks = None) -> Servers:
    """Validate the servers, and return their names, weights and racks.

    Raises
    ------
    ParameterError, ParameterTypeError
        If a weight is not a positive number, or a list does not have one element per server.
    UnknownNode
        If a weight or rack is given for an unknown server.
    """
    names = names_of(nodes)
    if isinstance(nodes, Mapping):
        if weights is not None:
            raise ParameterError("weights", weights, "None when nodes is a mapping of names to weights")
        return names, [number(it, f"nodes[{name!r}]") for name, it in nodes.items()], _racks(names, racks)
    each_weight = _per_node(names, weights, "weights", 1.0)
    return names, [number(it, "weights") for it in each_weight], _racks(names, racks)


def _racks(names: list[str], racks: Racks) -> list[str | None]:
    each_rack = _per_node(names, racks, "racks", None)
    if isinstance(racks, Mapping):
        require_every_node(racks, names, "racks", "a rack")
    return [None if it is None else text(it, "racks", "names of racks as strings") for it in each_rack]


def require_every_node(given: Mapping[str, Any], names: Sequence[str], parameter: str, what: str) -> None:
    """Raise an error unless the keys of a mapping are exactly these names."""
    for name in given:
        if name not in names:
            raise UnknownNode(name, tuple(names))
    for name in names:
        if name not in given:
            raise ParameterError(parameter, dict(given), f"{what} for every node; {name!r} has none")


def number(value: Any, parameter: str) -> float:
    """Validate and return a finite number above zero."""
    return units.number(value, parameter, "a finite number above 0")


def whole(value: Any, parameter: str, low: int, high: int) -> int:
    """Validate and return an integer from ``low`` to ``high``, inclusive."""
    return units.whole(value, parameter, f"an integer from {low} to {high}", least=low, most=high)


def _per_node(names: list[str], given: Any, parameter: str, default: Any) -> list[Any]:
    if given is None:
        return [default] * len(names)
    if isinstance(given, Mapping):
        for name in given:
            if name not in names:
                raise UnknownNode(name, tuple(names))
        return [given.get(name, default) for name in names]
    if isinstance(given, (str, bytes, bytearray, int, float, np.number)):
        return [given] * len(names)
    try:
        found = collected(given, parameter)
    except TypeError:
        raise ParameterTypeError(parameter, given, "a mapping by name, or one value for every node") from None
    if len(found) != len(names):
        raise ParameterError(parameter, given, f"one value for each of the {len(names)} nodes")
    return found


def require_tokens(count: float) -> None:
    """Raise ``OutOfMemory`` unless a ring with so many virtual nodes fits. The native module refuses even more."""
    if count <= _MAX_TOKENS:
        fits(_TOKEN_BYTES * count, "the number of virtual nodes", f"{count:,.0f}", threads=1)
