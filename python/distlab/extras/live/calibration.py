"""Fits a simulation's network, disk and service time to measurements of a live cluster."""

from __future__ import annotations

import os
import time
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from itertools import combinations
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import ArrayLike, NDArray

from ...cluster.hardware import Hardware
from ...cluster.network import Disk, Network
from ...distributions import Empirical
from ...errors import LiveError, warn
from .hosts import LOCAL

if TYPE_CHECKING:
    from .cluster import LiveCluster

RoundTrips = Sequence[tuple[str, str, Sequence[int]]]
"""Pairs of nodes, each with its round-trip times in nanoseconds."""

OWNER = ""
"""The name of the owner in a probe's results."""

PROBE_NS = 1_800_000_000
UTILIZATION_SECONDS = 0.2

BUSY = 0.6
"""The CPU utilization above which processes often wait for a core."""

QUANTILES = (np.arange(200) + 0.5) / 200
"""The quantiles that represent a fitted distribution."""

LATER_CLIENTS = 1024
"""The number of further clients that ``places`` puts on the owner's host. Beyond its end, the list repeats."""


def calibrate(cluster: LiveCluster) -> dict[str, Any]:
    """Measure a live cluster, and return the options of a simulated one: its ``hardware``, and each part of it."""
    utilization = cpu_utilization()  # before the probe, which keeps the machine busy itself
    probe = cluster._live.probe(PROBE_NS)
    hosts = {name: cluster._hosts.get(name, LOCAL.ip) for name in cluster._world.names}
    fitted: dict[str, Any] = {
        "network": fit_network(probe["round_trips"], hosts),
        "disk": fit_disk(probe["syncs"], fsync=cluster._world_settings["disk"]["fsync"]),
        "service": fit_service(probe["cpu"]),
    }
    if utilization > BUSY:
        warn(
            RuntimeWarning,
            "busy machine",
            f"This machine is busy: {utilization:.0%} of its CPU time is in use. Simulated nodes share no cores and no "
            "disk, so the calibrated simulation will be too optimistic. Calibrate and measure on an idle machine.",
        )
    return {"hardware": Hardware(**fitted), **fitted}


def fit_network(round_trips: RoundTrips, hosts: Mapping[str, str]) -> Network:
    """Return a network whose one-way delays are half of the round trips. ``hosts`` has each node's address, in order.

    Each host is a place. ``between`` holds the excess of a pair's median delay over that of the fastest pair of places,
    and ``latency`` the remainder of every sample.
    """
    addresses = list(dict.fromkeys([LOCAL.ip, *hosts.values()]))
    place = {OWNER: 0} | {name: addresses.index(host) for name, host in hosts.items()}
    delays: dict[tuple[int, int], list[NDArray[np.float64]]] = defaultdict(list)
    for source, target, samples in round_trips:
        if len(samples):
            a, b = sorted((place[source], place[target]))
            delays[a, b].append(np.asarray(samples) / 2)
    if not delays:
        raise _unmeasured("round trip")
    if len(addresses) == 1:
        return Network(latency=_empirical(delays[0, 0]), fifo=True)
    for a, b in combinations(range(len(addresses)), 2):
        if (a, b) not in delays:
            raise _unmeasured(f"round trip between the hosts {addresses[a]} and {addresses[b]}")
    medians = {pair: float(np.median(_pooled(links))) for pair, links in delays.items()}
    between = np.zeros((len(addresses), len(addresses)))
    for (a, b), median in medians.items():
        between[a, b] = between[b, a] = round(median - min(medians.values()))
    return Network(
        latency=_empirical(np.maximum(link - between[pair], 0) for pair, links in delays.items() for link in links),
        fifo=True,
        places=[place[name] for name in hosts] + [place[OWNER]] * LATER_CLIENTS,
        between=(between / 1e9).tolist(),
    )


def fit_disk(syncs: Mapping[str, Sequence[int]], *, fsync: bool) -> Disk:
    """Return a disk with the sync times of all nodes, which are given in nanoseconds."""
    measured = [samples for samples in syncs.values() if len(samples)]
    if not measured:
        raise _unmeasured("sync")
    return Disk(sync=_empirical(measured), fsync=fsync)


def fit_service(cpu: Mapping[str, tuple[int, int]]) -> float:
    """Return the mean CPU time of a node's input in seconds, from each process's nanoseconds and number of inputs."""
    nodes = [usage for name, usage in cpu.items() if name != OWNER]
    inputs = sum(count for _, count in nodes)
    return round(sum(spent for spent, _ in nodes) / inputs) / 1e9 if inputs else 0.0


def _pooled(groups: Iterable[ArrayLike]) -> NDArray[np.float64]:
    """Return the quantiles of an equal mixture of the groups.

    A slow disk or link yields fewer samples in the same time, so concatenating the samples would hide it.
    """
    arrays = [np.asarray(it, np.float64) for it in groups]
    samples = np.concatenate(arrays)
    weights = np.concatenate([np.full(len(it), 1 / (len(it) * len(arrays))) for it in arrays])
    order = samples.argsort()
    return np.asarray(samples[order][np.searchsorted(weights[order].cumsum(), QUANTILES)])


def _empirical(groups: Iterable[ArrayLike]) -> Empirical:
    """Return the distribution of groups of nanoseconds."""
    return Empirical((_pooled(groups).round() / 1e9).tolist())


def _unmeasured(what: str) -> LiveError:
    return LiveError(
        f"cannot calibrate: no {what} completed during the measurement. "
        "Recover or resume the nodes, heal the network, and remove long delays first."
    )


def cpu_utilization() -> float:
    """Return the busy fraction of the cores that this process may use. Without ``/proc``, use the load average."""
    try:
        before = _cpu_ticks()
        time.sleep(UTILIZATION_SECONDS)
        busy, total = _cpu_ticks() - before
    except OSError:
        busy = total = 0
    return float(busy / total) if total else min(os.getloadavg()[0] / (os.cpu_count() or 1), 1.0)


def _cpu_ticks() -> NDArray[np.int64]:
    """Return the busy and the total clock ticks of the cores that this process may use."""
    rows = [line.split() for line in Path("/proc/stat").read_text(encoding="ascii").splitlines()]
    cores = {f"cpu{it}" for it in os.sched_getaffinity(0)}
    ticks = np.array([row[1:9] for row in rows if row and row[0] in cores], dtype=np.int64).reshape(-1, 8)
    idle = ticks[:, 3:5].sum()  # the columns idle and iowait
    return np.array([ticks.sum() - idle, ticks.sum()])
