"""Measure how long volumes with copies on many servers stay available, and what their clients get."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from .. import units
from .._aliases import aliases
from .._core import nanoseconds, volumes_throughput, volumes_unavailable
from .._expect import INTEGER, LIST, NONE, TEXT, expect
from .._room import fits
from .._saved import savable
from ..errors import ParameterError
from ..units import Duration

__all__ = ["Throughput", "chain_throughput", "unavailability_times"]

PLACEMENTS = ("ring", "random", "random_sequential")

MOST_SERVERS, MOST_VOLUMES = 10_000, 10_000_000


@aliases(servers="nodes")
def unavailability_times(
    nodes: int = 24,
    replicas: int = 3,
    count: int = 200,
    *,
    placement: str = "ring",
    volumes: int | None = None,
    mtbf: Duration = "24h",
    copy: Duration = "4h",
    reboot: Duration = "10min",
    deadline: Duration = "10000d",
    seed: int = 0,
) -> NDArray[np.float64]:
    """Measure how long it takes until some volume has no copy left, on servers that fail at random.

    Each volume has copies on several servers. When one of them fails, its data is lost, and other servers copy what
    they have of the same volumes. The mean of these times is the mean time between unavailability, as in figure 7 of
    the paper on chain replication (van Renesse and Schneider 2004).

    Parameters
    ----------
    nodes : int
        The number of servers, up to 10,000.
    replicas : int
        The number of copies of each volume.
    count : int
        The number of trials.
    placement : {"ring", "random", "random_sequential"}
        Which servers have the copies of a volume: neighbours on a ring, as with consistent hashing, or any. With
        ``"random"`` the data of a lost server is copied by many servers at once, with ``"random_sequential"`` only by
        as many as on a ring.
    volumes : int, optional
        The number of volumes; by default 100 for each server.
    mtbf : duration
        The mean time between failures of a server, which are exponentially distributed.
    copy : duration
        How long a server would need to send all its data. It sends one volume at a time, first those with the fewest
        copies, and at most 40 % of the servers send at the same time.
    reboot : duration
        How long a server is down after a failure. Then it is empty.
    deadline : duration
        How much simulated time a trial may take before it is given up.
    seed : int
        The seed of the random numbers. Trial ``i`` has the seed ``seed * count + i``.
    servers
        The old name of ``nodes``.

    Returns
    -------
    numpy array of float64
        The seconds until a volume was unavailable in each trial; nan if the deadline came first.

    Examples
    --------
    What a second and a third copy are worth, in hours:

    >>> import distlab as dl
    >>> [round(dl.unavailability_times(24, replicas, count=20).mean() / 3_600) for replicas in (1, 2, 3)]
    [1, 13, 173]
    """
    expect(INTEGER, nodes=nodes, replicas=replicas, count=count, seed=seed)
    expect(TEXT, placement=placement)
    expect(INTEGER, NONE, volumes=volumes)
    setup = _setup(nodes, replicas, volumes, placement, copy, reboot)
    first = units.seed(seed) * units.count(count, "count")
    fits(100 * count, "count", count)
    seeds = [it % 2**64 for it in range(first, first + count)]
    found = volumes_unavailable(setup, units.positive(mtbf, "mtbf"), units.positive(deadline, "deadline"), seeds)
    return found / units.SECOND


@savable
class Throughput(NamedTuple):
    """What :func:`chain_throughput` measured: an array for each quantity, with an entry for each interval.

    Attributes
    ----------
    time : numpy array
        The end of the interval in seconds.
    queries, updates : numpy array
        How many were answered per second.
    incomplete : numpy array
        How many volumes lacked a copy at the end of the interval.
    """

    time: NDArray[np.float64]
    queries: NDArray[np.float64]
    updates: NDArray[np.float64]
    incomplete: NDArray[np.uint64]


@aliases(servers="nodes", patience="timeout")
def chain_throughput(
    nodes: int = 24,
    updates: Sequence[float] = (0.0,) * 10 + (1.0,),
    *,
    losses: Sequence[tuple[Duration, int]] = (),
    volumes: int = 5_000,
    replicas: int = 3,
    placement: str = "random",
    until: Duration = "2h",
    every: Duration = "1min",
    query_time: Duration = "5ms",
    update_time: Duration = "50ms",
    forward_time: Duration = "20ms",
    latency: Duration = "1ms",
    timeout: Duration = "3s",
    detect: Duration = "10s",
    reboot: Duration = "10min",
    copy: Duration = "24000s",
    seed: int = 0,
) -> Throughput:
    """Measure what clients get from many chains on the same servers, also while servers fail.

    Each volume has a chain of its own, and each server belongs to many chains. Clients choose volumes at random, and
    each has one request under way. The default values are those of figure 6 in the paper on chain replication (van
    Renesse and Schneider 2004). For the protocol itself see :class:`distlab.Chain`.

    Parameters
    ----------
    nodes : int
        The number of servers, up to 10,000.
    updates : sequence of float
        For each client, the share of updates among its requests; the others are queries.
    losses : sequence of (duration, int)
        When servers are lost, and which (from 0 on). They come back empty.
    volumes, replicas : int
        The number of volumes, and of servers in each chain.
    placement : {"ring", "random", "random_sequential"}
        As for :func:`unavailability_times`.
    until, every : duration
        How long the run takes, and the length of an interval of the result.
    query_time, update_time, forward_time : duration
        How long a tail works on a query, a head on an update, and every other server on an update. Servers do one thing
        at a time.
    latency : duration
        How long a message takes. Requests pass through a dispatcher.
    timeout : duration
        How long a client waits for an answer before it asks something else.
    detect : duration
        How long it takes until a lost server is removed from its chains.
    reboot, copy : duration
        As for :func:`unavailability_times`. By default 150 GB are sent with 6.25 MB/s.
    seed : int
        The seed of the random numbers.
    servers
        The old name of ``nodes``.
    patience
        The old name of ``timeout``.

    Returns
    -------
    Throughput
        Arrays with an entry for each interval: ``time``, ``queries``, ``updates``, ``incomplete``.

    Examples
    --------
    >>> import distlab as dl
    >>> found = dl.chain_throughput(losses=[("1min", 0)], until="3min")
    >>> found.incomplete.tolist()  # one server had a copy of 626 volumes
    [0, 626, 616]
    >>> bool(found.updates[1] < found.updates[0] < found.updates[2])  # some chains are shorter until all is copied
    True
    """
    expect(INTEGER, nodes=nodes, volumes=volumes, replicas=replicas, seed=seed)
    expect(LIST, updates=updates, losses=losses)
    expect(TEXT, placement=placement)
    setup = _setup(nodes, replicas, volumes, placement, copy, reboot)
    shares = [
        units.probability(it, "updates") for it in units.listed(updates, "updates", "a list of shares, one a client")
    ]
    if not shares:
        raise ParameterError("updates", updates, "the share of at least one client")
    until_ns, every_ns = units.positive(until, "until"), units.positive(every, "every")
    if until_ns // every_ns > MOST_VOLUMES or until_ns < every_ns:
        raise ParameterError("every", every, f"a duration from a ten-millionth of until to until ({until})")
    load: dict[str, Any] = {
        "updates": shares,
        "query": nanoseconds(query_time, "query_time"),
        "update": nanoseconds(update_time, "update_time"),
        "forward": nanoseconds(forward_time, "forward_time"),
        "latency": units.positive(latency, "latency"),
        "patience": units.positive(timeout, "timeout"),
        "detect": nanoseconds(detect, "detect"),
        "losses": [_loss(it, nodes) for it in units.listed(losses, "losses", "a list of (time, server)")],
        "until": until_ns,
        "every": every_ns,
    }
    queries, updated, incomplete = volumes_throughput(setup, load, units.seed(seed))
    seconds = units.seconds(every_ns)
    time = np.arange(1, len(queries) + 1, dtype=np.float64) * seconds
    return Throughput(time, queries / seconds, updated / seconds, incomplete)


def _loss(loss: Any, servers: int) -> tuple[int, int]:
    if not isinstance(loss, tuple | list) or len(loss) != 2:
        raise ParameterError("losses", loss, "pairs of a time and the number of a server")
    return nanoseconds(loss[0], "losses"), units.count(loss[1], "losses", least=0, most=servers - 1)


def _setup(
    servers: int, replicas: int, volumes: int | None, placement: str, copy: Duration, reboot: Duration
) -> dict[str, Any]:
    """How volumes are kept, as data for the native module."""
    units.count(servers, "nodes", most=MOST_SERVERS)
    units.count(replicas, "replicas", most=servers)
    most = MOST_VOLUMES // replicas
    total = 100 * servers if volumes is None else units.count(volumes, "volumes", most=most)
    if total > most:
        raise ParameterError("replicas", replicas, f"at most {MOST_VOLUMES // total} for {total:,} volumes")
    each = nanoseconds(copy, "copy") * servers // (total * replicas)  # a server has its share of all copies
    return {
        "servers": servers,
        "volumes": total,
        "replicas": replicas,
        "placement": units.choice(placement, "placement", PLACEMENTS),
        "copy": max(each, 1),
        "reboot": nanoseconds(reboot, "reboot"),
    }
