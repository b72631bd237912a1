"""The rate control of a pool's player, and the latencies that it shows beside it."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from ... import units
from ...errors import ParameterError
from .. import _encode

if TYPE_CHECKING:
    from ...cluster import Cluster

MAX_RATE = 1e9


class Responses(NamedTuple):
    """The completed requests in the order of their responses, and the send times of the others, in seconds."""

    time: NDArray[np.float64]
    latency: NDArray[np.float64]
    status: NDArray[np.uint8]
    """0 for ok, 1 for a failure, and 2 for an unknown outcome."""
    unanswered: NDArray[np.float64]


def is_pool(cluster: Cluster) -> bool:
    """Return whether a cluster is a pool in which time passes."""
    return cluster._has_rate_control and not cluster.manual


def responses(pool: Any, since_ns: int) -> Responses:
    """Return the responses that the clients of a pool have received since a time."""
    raw = pool._view.outcomes()
    is_client = np.isin(pool._view.names, pool.clients)[raw["node"]]
    rows = np.flatnonzero(is_client & (raw["replied_ns"] >= since_ns))
    rows = rows[np.argsort(raw["replied_ns"][rows], kind="stable")]
    replied = raw["replied_ns"][rows]
    unanswered = np.sort(raw["called_ns"][is_client & (raw["replied_ns"] < 0)]) / 1e9
    return Responses(replied / 1e9, (replied - raw["called_ns"][rows]) / 1e9, raw["outcome"][rows], unanswered)


def encode_responses(found: Responses) -> dict[str, Any]:
    """Encode responses as columns for the browser, with latencies in nanoseconds."""
    return {
        "response_time": _encode.time_column(found.time),
        "response_latency": _encode.column(np.rint(found.latency * 1e9).astype(np.int64)),
        "response_failed": _encode.column(found.status.astype(np.int64)),
        "unanswered_time": _encode.time_column(found.unanswered),
    }


def _rate_of(workload: dict[str, Any]) -> float:
    """Return the mean rate of an open loop, and 0 for a closed one."""
    (fields,) = workload["arrivals"].values()
    return float(fields.get("rate", 0))


def _obstacle(pool: Cluster) -> str:
    """Return the reason why the rate cannot be changed, or an empty string."""
    for number, workload in enumerate(pool._view.workloads()):
        if "trace" in (pool._view.arrival_schedule(number) or ()):
            return "the recorded trace sets the rate"
        if not _rate_of(workload):
            return "a closed loop sets its own rate"
    return ""


def encode_control(pool: Cluster) -> dict[str, Any]:
    """Encode the start, end and rate of each workload, and the reason if the rate cannot be changed."""
    loads = [
        [load["from"] / 1e9, load["until"] and load["until"] / 1e9, _rate_of(load)] for load in pool._view.workloads()
    ]
    return {"loads": loads, "obstacle": _obstacle(pool)}


def rate_change(original: Cluster, rate: Any) -> Callable[[Any], None]:
    """Return an action that replaces a pool's arrivals by endless ones at this total rate.

    They have the clients, keys, costs and proportions of the workloads that ``original`` has at that time.
    """
    total = units.real(rate, "rate", f"requests per second, from 0 to {MAX_RATE:,.0f}", most=MAX_RATE)
    if obstacle := _obstacle(original):
        raise ParameterError("rate", rate, "a pool whose workloads have a rate", obstacle)
    workloads = original._view.workloads()

    def change(pool: Any) -> None:
        driver = pool._driver
        with pool._written("", (), {}, change):
            pool.drop(kind="load")
            known = [load for load in workloads if set(load["clients"]) <= set(driver.names)]
            active = [load for load in known if load["from"] <= driver.now_ns < (load["until"] or np.inf)] or known[-1:]
            if total and not active:
                pool.workload(rate=total)
            for load in active if total else ():
                share = total * _rate_of(load) / sum(map(_rate_of, active))
                arrivals = {kind: {"rate": share} for kind in load["arrivals"]}
                driver.add_workload(load | {"arrivals": arrivals, "from": driver.now_ns, "until": None, "limit": None})

    return change
