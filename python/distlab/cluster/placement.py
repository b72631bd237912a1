"""Regions by name: translates the places of named nodes into the simulator's list of places by node index."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from itertools import combinations, cycle
from numbers import Integral
from string import digits
from typing import TYPE_CHECKING, Any

from .. import units
from .._core import World, nanoseconds
from ..distributions import plain_numbers
from ..errors import NoEffectWarning, ParameterError, ParameterTypeError, warn

if TYPE_CHECKING:
    from .base import Cluster

__all__ = ["NodeRegions", "places_data", "region_names", "sites_by_name"]

OTHERS = "*"
"""The key in ``places`` for all nodes that it does not name."""

MAX_OTHERS = 10_000
"""The maximum number of unnamed nodes that can join a cluster. The simulator's list has an entry for each."""

_PLACES = "a region for each node, such as {'n0': 'eu', 'n1': 'us', 'ann': 'us', '*': 'eu'}"
_BETWEEN = "one delay such as '40ms', or a delay for each pair of regions, such as {('eu', 'us'): '40ms'}"


def places_data(places: Any, between: Any) -> dict[str, Any]:
    """Validate ``places`` and ``between`` of a network, and return them as data for the simulator."""
    if isinstance(places, Mapping):
        sites, regions = list(sites_by_name(places).values()), region_names(places)
    else:
        sites, regions = units.listed(places, "network.places", _PLACES), []
        if any(isinstance(it, str) for it in sites):
            raise ParameterTypeError("network.places", places, _PLACES)
    if regions:
        return {"of": sites, "between": _delays(regions, between)}
    allowed = "a square matrix of durations, since places has numbers and not names of regions"
    rows = [units.listed(it, "network.between", allowed) for it in units.listed(between, "network.between", allowed)]
    delays = [[nanoseconds(it, "network.between") for it in plain_numbers(row)] for row in rows]
    return {"of": sites, "between": delays}


def sites_by_name(places: Mapping[Any, Any]) -> dict[str, int]:
    """Return the index of each named node's region."""
    kinds = [str if isinstance(it, str) else int if isinstance(it, Integral) else None for it in places.values()]
    if not places or {*kinds} not in ({str}, {int}) or not all(isinstance(it, str) for it in places):
        raise ParameterTypeError("network.places", places, _PLACES)
    index = {region: number for number, region in enumerate(region_names(places))}
    return {name: index[it] if index else int(it) for name, it in places.items()}


def region_names(places: Mapping[str, Any]) -> list[str]:
    """Return the names of the regions, in the order of their first use; none if they are numbers."""
    return list(dict.fromkeys(it for it in places.values() if isinstance(it, str)))


def _delays(regions: Sequence[str], between: Any) -> list[list[int]]:
    """Return the matrix of one-way delays in nanoseconds. A pair counts for both directions, unless both are given."""
    if isinstance(between, Iterable) and not isinstance(between, str | Mapping):
        raise ParameterTypeError("network.between", between, _BETWEEN)
    if not isinstance(between, Mapping):
        delay = nanoseconds(between, "network.between")
        return [[0 if a == b else delay for b in regions] for a in regions]
    for pair in between:
        if not isinstance(pair, tuple) or len(pair) != 2:
            raise ParameterTypeError("network.between", between, _BETWEEN)
        for region in pair:
            units.exact_choice(region, "network.between", regions)
    given = {pair: nanoseconds(it, f"network.between[{pair!r}]") for pair, it in between.items()}
    delays = {(b, a): it for (a, b), it in given.items()} | given
    for pair in combinations(regions, 2):
        if pair not in delays:
            raise ParameterError("network.between", between, f"a delay for each pair of regions, also for {pair!r}")
    return [[delays.get((a, b), 0) for b in regions] for a in regions]


@dataclass
class NodeRegions:
    """Gives each node the index at which the simulator has its region.

    The simulator's list is fixed when the world is created. So the named nodes that do not exist yet get the next
    indexes, and must be created in that order, before any other node.
    """

    node_regions: Mapping[str, int] | None = None  # of each initial or named node in index order, then of OTHERS; saved
    region_names: tuple[str, ...] = ()  # by their indexes; saved
    placed_count: int = 0  # the number of nodes whose indexes have been verified
    unasked_clients: tuple[str, ...] = ()  # the clients that exist only because places names them

    def assign(self, sites: Mapping[str, int], initial: Iterable[str]) -> list[int]:
        """Assign indexes to the initial and the named nodes, and return the simulator's list of regions."""
        ordered = {name: _site(sites, name) for name in initial}
        ordered |= {name: site for name, site in sites.items() if name != OTHERS}
        if OTHERS not in sites:
            self.node_regions = ordered
            return list(ordered.values())
        self.node_regions = ordered | {OTHERS: sites[OTHERS]}
        return [*ordered.values(), *[sites[OTHERS]] * MAX_OTHERS]

    def warn_of_missing_servers(self, cluster: Cluster) -> None:
        """Warn about the names in ``places`` that look like those of servers, but belong to no node."""
        missing = [it for it in self.node_regions or () if it != OTHERS and not cluster._world.has_node(it)]
        clients = set(cluster.clients)
        stems = {it.rstrip(digits) for it in cluster.nodes if it not in clients}
        if typos := [it for it in missing if it.rstrip(digits) in stems]:
            warn_of_place(typos[0])

    def warn_of_idle_clients(self, world: World) -> None:
        """Warn once if the names in ``places`` may be typos: a workload has used none of them."""
        if not self.unasked_clients or not world.workload_count():
            return
        if not ((ops := world.outcomes())["load"] >= 0).any():
            return
        senders = [world.names[index] for index in sorted(set(ops["node"].tolist()))]
        unasked, self.unasked_clients = self.unasked_clients, ()
        if not any(name in (self.node_regions or ()) for name in senders):
            warn(
                NoEffectWarning,
                "unused place",
                f"places: {unasked[0]!r} has had no effect: no client of that name has sent a request, and "
                f"{senders[0]!r} is in the region of '*'. Name each client in full, as in workload([{unasked[0]!r}])",
            )

    def spawn(self, cluster: Cluster, nodes: Mapping[str, Any]) -> None:
        """Add nodes to the world. Named clients with lower indexes are created first."""
        world, rest = cluster._world, dict(nodes)
        if self.node_regions is not None and world.node_count:
            for name in rest:
                _site(self.node_regions, name)
            for name in [it for it in self.node_regions if it != OTHERS][world.node_count :]:
                if name in rest:
                    world.spawn({name: rest.pop(name)})
                elif rest and hasattr(cluster, "client"):
                    cluster.client(name)
                    self.unasked_clients += (name,)
                elif rest:
                    raise _out_of_order(self.node_regions, next(iter(rest)))
        if rest or not nodes:
            world.spawn(rest)

    def place_clients(self, world: World, clients: Sequence[str], servers: Sequence[str]) -> list[tuple[str, int]]:
        """Return the regions of new clients of users' nodes. Those that ``places`` lacks join the servers in turn."""
        if self.node_regions is None:
            return []
        sites = dict(self.node_regions)
        unplaced = [] if OTHERS in sites else [name for name in clients if name not in sites]
        self.node_regions = sites | {name: sites[server] for name, server in zip(unplaced, cycle(servers))}
        self.unasked_clients = tuple(name for name in sites if name != OTHERS and not world.has_node(name))
        return [(name, _site(self.node_regions, name)) for name in clients]

    def verify(self, world: World) -> None:
        """Raise an error if a node is not in its region, as can happen in a system that adds nodes in its own way."""
        if self.node_regions is None or self.placed_count == world.node_count:
            return
        listed = [site for name, site in self.node_regions.items() if name != OTHERS]
        listed += [self.node_regions[OTHERS]] * MAX_OTHERS if OTHERS in self.node_regions else []
        for index, name in enumerate(world.names):
            if _site(self.node_regions, name) != listed[index % len(listed)]:
                raise _out_of_order(self.node_regions, name)
        self.placed_count = world.node_count


def _site(sites: Mapping[str, int], node: str) -> int:
    if (site := sites.get(node, sites.get(OTHERS))) is None:
        problem = f"{node!r} has no region: add it to places, or add '*' for all nodes that are not named"
        raise ParameterError("network.places", list(sites), _PLACES, problem)
    return site


def _out_of_order(sites: Mapping[str, int], node: str) -> ParameterError:
    problem = (
        f"{node!r} cannot be put into its region. Name only nodes that will exist, and create them in that order, "
        f"before at most {MAX_OTHERS:,} others"
    )
    return ParameterError("network.places", list(sites), _PLACES, problem)


def warn_of_place(name: str) -> None:
    """Warn of a name in ``places`` that belongs to no node."""
    warn(NoEffectWarning, "unused place", f"places: {name!r} has no effect unless you add a server with that name")
