"""Validates the backend of a pool, and the placements of its keys on shards and servers."""

from __future__ import annotations

import inspect
from collections.abc import Sequence
from typing import Any

from ... import units
from ..._core import Placement as NativePlacement
from ...errors import ParameterError, ParameterTypeError
from ...hashing import BoundedLoadRing, HashRing, Placement
from ...hashing._custom import is_placement, nodes_of
from .custom_placement import CustomPlacement, is_built_in, stored
from .rules import Argument

_BACKENDS = "the name of a part, a list of names, a placement on names (with nodes and lookup), or a generator function"
_PLACEMENTS = "a placement on the servers (with nodes and lookup), or its class, such as dl.hashing.Modulo"


def read_backend(argument: Argument) -> tuple[tuple[str, ...], bytes | CustomPlacement | None]:
    """Return the parts that ``backend`` names, and the serialized placement of keys on them if there is one."""
    backend = argument.value
    if backend is None or inspect.isgeneratorfunction(backend):
        return (), None
    if isinstance(backend, str):
        return (units.name(backend, "backend", _BACKENDS),), None
    if not is_placement(backend):
        if not isinstance(backend, Sequence) or not all(isinstance(name, str) for name in backend):
            raise ParameterTypeError("backend", backend, _BACKENDS)
        if not backend or not all(backend) or len(set(backend)) < len(backend):
            raise ParameterError("backend", backend, "at least one name of a part, and none twice")
        backend = HashRing(backend)
    return tuple(nodes_of(backend, "backend")), _saved(backend, "backend")


def read_placement(argument: Argument) -> bytes | CustomPlacement | None:
    """Validate ``placement``, and return it serialized."""
    placement, servers = argument.value, argument.servers
    if placement is None:
        return None
    if isinstance(placement, type) and hasattr(placement, "lookup") and placement is not Placement:
        placement = _created(placement, servers)
    if not is_placement(placement):
        raise ParameterTypeError("placement", placement, _PLACEMENTS)
    if set(nodes_of(placement, "placement")) != set(servers):
        raise ParameterError("placement", placement.nodes, f"a placement on the pool's servers, such as {servers[0]!r}")
    return _saved(placement, "placement")


def _created(kind: type, servers: list[str]) -> Any:
    try:
        inspect.signature(kind).bind(servers)
    except (TypeError, ValueError):
        raise ParameterTypeError("placement", kind, "an object, or a class that takes the list of servers") from None
    return kind(list(servers))


def _saved(placement: Any, parameter: str) -> bytes | CustomPlacement:
    if not is_built_in(placement):
        return stored(placement, parameter)
    if isinstance(placement, BoundedLoadRing) or not isinstance(placement._native, NativePlacement):
        allowed = "a placement other than BoundedLoadRing and EqualPartitions; the policy 'hash' has bound= and vnodes="
        raise ParameterError(parameter, placement, allowed)
    with units.called(parameter, "key"):
        placement.lookup("k0")  # some take only integers
    placement._require_room_to_change()  # the pool builds its tables again
    return placement._native.save()
