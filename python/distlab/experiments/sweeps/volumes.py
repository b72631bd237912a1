"""Measure the availability and throughput of volumes that are replicated across many servers."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from ... import units
from ..._compat._saved import savable
from ..._core import nanoseconds, volumes_throughput, volumes_unavailable
from ..._support._expect import INTEGER, LIST, NONE, TEXT, expect
from ..._support._room import fits
from ...errors import ParameterError
from ...units import Duration

if TYPE_CHECKING:
    from matplotlib.axes import Axes

__all__ = ["Throughput", "chain_throughput", "unavailability_times"]

PLACEMENTS = ("ring", "random", "random_sequential")

MAX_SERVERS, MAX_VOLUMES = 10_000, 10_000_000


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
    """Measure the time until some volume loses its last replica, on servers that fail at random.

    Each volume has replicas on several servers. When a server fails, its data is lost, and the surviving replicas are
    copied to other servers. The mean of these times is the mean time between unavailability, as in figure 7 of the
    paper on chain replication (van Renesse and Schneider 2004).

    Parameters
    ----------
    nodes : int
        The number of servers, up to 10,000.
    replicas : int
        The number of replicas of each volume.
    count : int
        The number of trials.
    placement : {"ring", "random", "random_sequential"}
        The placement of a volume's replicas: on neighbours in a ring, as with consistent hashing, or on random servers.
        With ``"random"`` many servers re-replicate the data of a lost server in parallel; with ``"random_sequential"``
        only as many as on a ring.
    volumes : int, optional
        The number of volumes; by default 100 for each server.
    mtbf : duration
        The mean time between failures of a server, which are exponentially distributed.
    copy : duration
        The time that a server would need to send all its data. It sends one volume at a time, starting with those that
        have the fewest replicas, and at most 40 % of the servers send at the same time.
    reboot : duration
        The downtime of a server after a failure. It comes back empty.
    deadline : duration
        The simulated time after which a trial is abandoned.
    seed : int
        The seed of the random numbers. Trial ``i`` has the seed ``seed * count + i``.

    Returns
    -------
    numpy array of float64
        The seconds until a volume was unavailable in each trial; nan if the deadline came first.

    Examples
    --------
    The mean time to unavailability with one, two and three replicas, in hours:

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
    """The result of :func:`chain_throughput`: an array for each quantity, with one entry per interval.

    Attributes
    ----------
    time : numpy array
        The end of the interval in seconds.
    queries, updates : numpy array
        The number of completed requests per second.
    incomplete : numpy array
        The number of under-replicated volumes at the end of the interval.
    """

    time: NDArray[np.float64]
    queries: NDArray[np.float64]
    updates: NDArray[np.float64]
    incomplete: NDArray[np.uint64]

    def plot(self, ax: Axes | None = None, **options: Any) -> Axes:
        """Plot the throughput over time: see :func:`distlab.plot.volume_throughput`.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.chain_throughput(until="2s", every="1s").plot().get_ylabel()
        'requests per second'
        """
        from ... import plot

        return plot.volume_throughput(self, ax, **options)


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
    """Measure the throughput of many replication chains on shared servers, also while servers fail.

    Each volume has its own chain, and each server belongs to many chains. Clients choose volumes at random, and each
    has one request in flight. The default values are those of figure 6 in the paper on chain replication (van Renesse
    and Schneider 2004). For the protocol itself see :class:`distlab.Chain`.

    Parameters
    ----------
    nodes : int
        The number of servers, up to 10,000.
    updates : sequence of float
        For each client, the share of updates among its requests; the others are queries.
    losses : sequence of (duration, int)
        The server failures, as pairs of a time and a server index (from 0). Failed servers come back empty.
    volumes, replicas : int
        The number of volumes, and of servers in each chain.
    placement : {"ring", "random", "random_sequential"}
        As for :func:`unavailability_times`.
    until, every : duration
        The length of the run, and of each interval of the result.
    query_time, update_time, forward_time : duration
        The service time of a query at the tail, of an update at the head, and of an update at every other server.
        Servers process one request at a time.
    latency : duration
        How long a message takes. Requests pass through a dispatcher.
    timeout : duration
        The time that a client waits for a response before it sends its next request.
    detect : duration
        The time until a failed server is removed from its chains.
    reboot, copy : duration
        As for :func:`unavailability_times`. By default 150 GB are sent with 6.25 MB/s.
    seed : int
        The seed of the random numbers.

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
        units.probability(it, "updates")
        for it in units.listed(updates, "updates", "a list of fractions, one per client")
    ]
    if not shares:
        raise ParameterError("updates", updates, "a fraction for at least one client")
    until_ns, every_ns = units.positive(until, "until"), units.positive(every, "every")
    if until_ns // every_ns > MAX_VOLUMES or until_ns < every_ns:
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
    """Return the configuration of servers and volumes as data for the native module."""
    units.count(servers, "nodes", most=MAX_SERVERS)
    units.count(replicas, "replicas", most=servers)
    most = MAX_VOLUMES // replicas
    total = 100 * servers if volumes is None else units.count(volumes, "volumes", most=most)
    if total > most:
        raise ParameterError("replicas", replicas, f"at most {MAX_VOLUMES // total} for {total:,} volumes")
    each = nanoseconds(copy, "copy") * servers // (total * replicas)  # time to copy one volume
    return {
        "servers": servers,
        "volumes": total,
        "replicas": replicas,
        "placement": units.choice(placement, "placement", PLACEMENTS),
        "copy": max(each, 1),
        "reboot": nanoseconds(reboot, "reboot"),
    }
