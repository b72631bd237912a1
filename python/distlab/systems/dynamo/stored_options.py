"""The options that give meaning to the data in a live Dynamo's folder, and so cannot change when it is reopened."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import suppress
from itertools import islice
from pathlib import Path
from typing import Any

from ... import _core
from ...cluster import Cluster
from ...errors import SerializationError

__all__ = ["contradictions", "stored_options"]

MAX_SAMPLED_KEYS = 200
"""The number of keys of an old Dynamo folder whose placement is checked."""

MIN_KEYS_FOR_N = 8
"""The least number of keys whose equal numbers of copies are taken as the ``n`` of an old Dynamo folder."""

_RULES = {"seen": "dotted", "clock": "vector", "time": "timestamp"}
"""The value of Dynamo's option ``versions`` that writes each kind of stamp."""


def stored_options(dynamo: Any) -> dict[str, Any]:
    """Return the options that decide where keys are stored, and how they are versioned."""
    ring = dynamo._client_config["ring"]
    return {
        **{name: ring[name] for name in ("n", "tokens", "partitions")},
        "placement": "even" if ring["even"] else "hashed",
        "racks": {member["name"]: member["rack"] for member in ring["members"] if member["rack"] is not None} or None,
        "versions": _variant(dynamo._client_config["versions"]),
    }


def contradictions(cluster: Cluster, folders: Mapping[str, Path], *, has_initial_ring: bool) -> Iterator[str]:
    """Yield the options of a cluster that contradict the data of its nodes, for a folder that has not recorded any.

    ``has_initial_ring`` says that no node has joined or left.
    """
    reader: Any = cluster.fork()
    holders: dict[str, set[str]] = {}
    rules: set[str] = set()
    for node, folder in folders.items():
        _core.load_live_disk(reader._world, node, folder)
        with suppress(SerializationError):  # a value's class is not defined in this program
            for key, record in reader._disk(node, {"copies": True})["copies"].items():
                holders.setdefault(key, set()).add(node)
                rules.update(_RULES[_variant(version["stamp"])] for version in record["siblings"])
    own = stored_options(cluster)
    if len(rules) == 1 and own["versions"] not in rules:
        yield f"versions={rules.pop()!r}, not {own['versions']!r}"
    pristine: Any = cluster.fork()
    sample = dict(islice(holders.items(), MAX_SAMPLED_KEYS if has_initial_ring else 0))
    for key, nodes in sample.items():
        owners = set(pristine.preference_list(key))
        if nodes - owners and owners - nodes:
            found = f"the key {key!r} is on {sorted(nodes)}, not {sorted(owners)}"
            yield f"another value of n, partitions, placement, racks or tokens: {found}"
            return
    if (written := _copies(sample, pristine)) not in (None, own["n"]):
        yield f"n={written}, not {own['n']}"


def _copies(holders: Mapping[str, set[str]], dynamo: Any) -> int | None:
    """Return the ``n`` that Dynamo's keys were written with, or None if they do not show it."""
    counts = {len(nodes) for nodes in holders.values()}
    if len(counts) != 1 or len(holders) < MIN_KEYS_FOR_N:
        return None
    count, active = counts.pop(), set[str]().union(*holders.values())
    for key, nodes in holders.items():
        owners = dynamo.preference_list(key)
        # A node without any key may have been down, which also leaves fewer copies.
        if not set(owners[:count]) <= nodes or not set(owners) <= active:
            return None
    return count


def _variant(value: str | Mapping[str, Any]) -> str:
    """Return the name of an enum's variant, from the simulator's format."""
    return value if isinstance(value, str) else next(iter(value))
