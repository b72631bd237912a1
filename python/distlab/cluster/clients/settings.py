"""Gives a workload on users' nodes its client nodes: their names, regions, servers and timeouts.

The client itself is native: ``src/py/cluster/client.rs``.
"""

from __future__ import annotations

import itertools
import math
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from difflib import get_close_matches
from numbers import Integral
from string import digits
from typing import TYPE_CHECKING, Any, NamedTuple

from ... import units
from ..._support._room import fits
from ...errors import ParameterError, UnknownNode
from ...measure.availability import deadline_of_costs_ns
from ..nodes.inspection import role_of
from ..workloads.workload import Load

if TYPE_CHECKING:
    from ..base import Cluster

__all__ = [
    *("CLIENT_OPTIONS", "ClientSettings", "client_names", "default_timeout_ns", "names_nodes"),
    *("refuse_client_options", "set_up"),
]

CLIENT_OPTIONS = {"servers": None, "timeout": None, "tries": 1}
"""The options of a workload that only its client nodes use, with their defaults."""

LEADING_ROLES = ("leader", "primary")
FOLLOWING_ROLES = ("follower", "backup", "candidate")
"""The roles by which clients find a leader. The native client has the second list too."""

MAX_CLIENTS = 100_000
MAX_TRIES = 1_000_000

CLIENT_BYTES, SERVER_BYTES = 12_000, 24
"""Upper bounds on the memory of a client, and of each server in its list."""


class ClientSettings(NamedTuple):
    """The settings that the clients of one workload share. A cluster saves them as a plain tuple."""

    servers: tuple[str, ...]
    seeks_leader: bool
    timeout_ns: int | None
    tries: int

    @classmethod
    def of(cls, cluster: Cluster, servers: Any = None, timeout: Any = None, tries: Any = 1) -> ClientSettings:
        """Validate the options of a workload."""
        nodes = cluster._callable_nodes()
        if servers is not None:
            allowed = f"one or more of the nodes with on_call ({', '.join(nodes[:12])})"
            chosen = [servers] if isinstance(servers, str) else units.members(servers, "servers", allowed)
            if not chosen or not all(node in nodes for node in map(cluster._known, chosen)):
                raise ParameterError("servers", servers, allowed)
            nodes = list(dict.fromkeys(chosen))
        count = units.count(tries, "tries", most=MAX_TRIES)
        if not (isinstance(timeout, float) and timeout == math.inf):
            timeout_ns = default_timeout_ns(cluster) if timeout is None else units.positive(timeout, "timeout")
            return cls(tuple(nodes), servers is None, timeout_ns, count)
        if count > 1:
            raise ParameterError("tries", tries, "1 without a timeout")
        return cls(tuple(nodes), servers is None, None, count)


def default_timeout_ns(cluster: Cluster) -> int:
    """Return the time for which a client waits, unless its workload states one."""
    return int(deadline_of_costs_ns([cluster]))


def refuse_client_options(given: Mapping[str, Any]) -> None:
    """Reject the options of client nodes in a workload that calls its nodes directly."""
    for name, value in given.items():
        if type(value) is not type(CLIENT_OPTIONS[name]) or value != CLIENT_OPTIONS[name]:
            problem = (
                "only client nodes use it, and this workload calls its nodes directly. Leave it out or, in a simulated "
                "cluster that is no part of a system, name the nodes in servers= instead of clients="
            )
            raise ParameterError(name, value, repr(CLIENT_OPTIONS[name]), problem)


def names_nodes(cluster: Cluster, clients: Any) -> bool:
    """Return whether ``clients`` lists nodes to call directly, and not client nodes. Reject a misspelled node."""
    if clients is None or isinstance(clients, Integral):
        return False
    names, nodes = units.members(clients, "clients", "a number, or a list of names"), cluster.nodes
    others = [name for name in names if name not in nodes]
    stems = {node.rstrip(digits) for node in nodes if node[-1] in digits} - {"c"}
    for name in others:
        is_new = isinstance(name, str) and len(others) == len(names)
        if not is_new or name.rstrip(digits) in stems or get_close_matches(name, nodes, cutoff=0.8):
            raise UnknownNode(name, tuple(nodes))
    return not others


def client_names(cluster: Cluster, clients: Any, settings: ClientSettings) -> list[str]:
    """Return the names of a workload's clients. A number skips those that are in use with other settings."""
    taken = {*cluster.nodes, *(name for name, own in _in_use(cluster) if own != settings)}
    if clients is None:
        clients = _default_count(cluster, settings)
    if isinstance(clients, Integral):
        free = (name for number in itertools.count() if (name := f"c{number}") not in taken)
        return list(itertools.islice(free, units.count(clients, "clients", most=MAX_CLIENTS)))
    names = units.names(clients, "clients")
    if conflicts := taken.intersection(names):
        allowed = "new clients, or those whose running workload has the same servers=, timeout= and tries="
        raise ParameterError("clients", min(conflicts), allowed)
    return names


def set_up(cluster: Cluster, names: Sequence[str], settings: ClientSettings, *, is_closed_loop: bool) -> None:
    """Add the clients that do not exist yet, and give the settings to those that no running workload uses."""
    world, in_use = cluster._world, dict(_in_use(cluster))
    new = [name for name in names if not world.has_node(name)]
    fits(len(new) * (CLIENT_BYTES + SERVER_BYTES * len(settings.servers)), "clients", len(names))
    for name in new:
        world.add_client(name)
        world.set_free(name, cluster._limits_clients)
    if sites := cluster._regions.place_clients(world, new, settings.servers):
        world.wire({"sites": sites})
    shared = {"seeks_leader": settings.seeks_leader, "timeout": settings.timeout_ns, "tries": settings.tries}
    chosen = _choose_servers(cluster, [name for name in names if name not in in_use], settings, is_closed_loop)
    world.wire({"clients": [(name, shared | own) for name, own in chosen]})
    cluster._start_nodes()


def _in_use(cluster: Cluster) -> Iterator[tuple[str, ClientSettings]]:
    """Yield the clients of the workloads that may still send requests, with their settings."""
    now = cluster._world.now
    for number, settings in cluster._client_settings.items():
        data = cluster._world.workload(number)
        is_over = data["until"] is not None and data["until"] <= now
        if not is_over and Load(cluster, number)._stop_ns(data) >= now:
            yield from ((name, ClientSettings(*settings)) for name in data["clients"])


def _roles(cluster: Cluster, settings: ClientSettings) -> dict[str, str]:
    """Return the role of each server, or else its name, in lower case. Clients with stated servers ignore roles."""
    found = {}
    for name in settings.servers if settings.seeks_leader else ():
        reported = role_of(node) if (node := cluster._world.object(name)) is not None else None
        is_known = reported is not None and reported[0].lower() in (*LEADING_ROLES, *FOLLOWING_ROLES)
        found[name] = (reported[0] if reported and is_known else name).lower()
    return found


def _default_count(cluster: Cluster, settings: ClientSettings) -> int:
    """Return the number of nodes that clients will call."""
    roles = list(_roles(cluster, settings).values())
    leaders = sum(role in LEADING_ROLES for role in roles)
    return leaders or (1 if any(role in FOLLOWING_ROLES for role in roles) else len(settings.servers))


def _choose_servers(
    cluster: Cluster, names: Sequence[str], settings: ClientSettings, is_closed_loop: bool
) -> Iterator[tuple[str, dict[str, Any]]]:
    """Yield the order in which each client tries the servers. Clients divide the equally good ones among them."""
    roles, servers = _roles(cluster, settings), settings.servers
    standing = [(not cluster.up(server), roles.get(server) not in LEADING_ROLES) for server in servers]
    by_best = defaultdict[tuple[str, ...], list[tuple[str, list[str]]]](list)
    for name in names:
        rank = dict(zip(servers, zip(standing, cluster._world.round_trips(name, servers), strict=True), strict=True))
        order = sorted(servers, key=rank.__getitem__)
        best = tuple(server for server in order if rank[server] == rank[order[0]])
        by_best[best].append((name, order[len(best) :]))
    for best, clients in by_best.items():
        # A client that keeps its server has a session there. But the rate of an open loop must be divided evenly.
        in_turn = 1 if is_closed_loop or len(clients) % len(best) == 0 else len(best)
        for number, (name, others) in enumerate(clients):
            first = number % len(best)
            yield name, {"servers": [*best[first:], *best[:first], *others], "in_turn": in_turn}
