"""The options of Maelstrom's workloads, and their validation."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from numbers import Real
from typing import Any, Literal, TypedDict

from ... import units
from ..._core import Router, nanoseconds
from ...distributions import Distribution, Exponential, Uniform
from ...errors import ParameterError
from ...errors.guesses import reject_unknown
from ...units import Duration, Rate

__all__ = ["TOPOLOGIES", "WORKLOADS", "Flags", "Settings", "latency_distribution"]

_WITH_FINAL_READS = ("broadcast", "g-set", "g-counter", "pn-counter", "kafka")
WORKLOADS = ("echo", "unique-ids", *_WITH_FINAL_READS, "lin-kv", "txn-list-append", "txn-rw-register")
TOPOLOGIES = ("grid", "line", "total", "tree", "tree2", "tree3", "tree4")

DEFAULT_TIME_LIMIT_NS = 60 * units.SECOND
_MAX_COUNT = 2**32 - 1


class Flags(TypedDict, total=False):
    """The options of :meth:`distlab.Processes.workload`, where they are described."""

    rate: Rate
    concurrency: int | str | None
    start: Duration | None
    until: Duration | None
    time_limit: Duration | None
    timeout: Duration | None
    nemesis: str | Sequence[str]
    nemesis_interval: Duration
    recovery: Duration
    latency: Duration
    latency_dist: Literal["constant", "uniform", "exponential"]
    topology: str
    availability: float | Literal["total"] | None
    consistency_models: str | Sequence[str]
    key_count: int
    max_txn_length: int
    max_writes_per_key: int
    allow_idle_nodes: bool
    lenient: bool
    strict: bool


@dataclass(frozen=True)
class Settings:
    """The validated options of a workload. ``options`` has those for the clients and the checker."""

    options: Mapping[str, Any]
    start_ns: int
    until_ns: int | None
    time_limit_ns: int | None
    nemesis: Sequence[str]
    nemesis_interval_ns: int
    recovery_ns: int
    latency: Distribution | float | None  # replaces the network's latency

    @classmethod
    def of(cls, name: str, flags: Mapping[str, Any], node_count: int, mean_latency_ns: int = 0) -> Settings:
        """Validate the options of a workload, and fill in the defaults."""
        name = units.choice(name, "workload", WORKLOADS)
        reject_unknown("workload", flags, Flags.__annotations__, {})
        start, until, limit = map(flags.get, ("start", "until", "time_limit"))
        if until is not None and limit is not None:
            raise ParameterError("time_limit", limit, "None, since until is given")
        kinds = _names(flags.get("nemesis", ()), "nemesis")
        latency = None
        if "latency" in flags or "latency_dist" in flags:
            mean_latency_ns = _latency_ns(flags["latency"]) if "latency" in flags else mean_latency_ns
            latency = latency_distribution(units.seconds(mean_latency_ns), flags.get("latency_dist", "constant"))
        settings = cls(
            latency=latency,
            options=_options(name, flags, node_count, mean_latency_ns),
            start_ns=0 if start is None else nanoseconds(start, "start"),
            until_ns=None if until is None else units.positive(until, "until"),
            time_limit_ns=None if limit is None else units.positive(limit, "time_limit"),
            nemesis=list(dict.fromkeys(units.choice(it, "nemesis", Router.fault_kinds()) for it in kinds)),
            nemesis_interval_ns=units.positive(flags.get("nemesis_interval", "10s"), "nemesis_interval"),
            recovery_ns=nanoseconds(flags.get("recovery", "10s"), "recovery"),
        )
        start_ns, until_ns = settings.span(0)
        Router.check(settings.to_data(0), node_count)
        Router.check_faults(settings.nemesis, node_count, settings.nemesis_interval_ns, until_ns - start_ns)
        return settings

    @property
    def has_final_reads(self) -> bool:
        """Whether the workload ends with a repair, the recovery time and a read by every client."""
        return self.options["workload"] in _WITH_FINAL_READS

    @property
    def has_end(self) -> bool:
        """Whether the caller has chosen the end of the workload."""
        return self.until_ns is not None or self.time_limit_ns is not None

    def span(self, now_ns: int) -> tuple[int, int]:
        """Return the start and the end of the requests, in nanoseconds, for a start no earlier than ``now_ns``."""
        start_ns = max(self.start_ns, now_ns)
        until_ns = self.until_ns or start_ns + (self.time_limit_ns or DEFAULT_TIME_LIMIT_NS)
        if until_ns <= start_ns:
            allowed = f"a time after the start, {units.seconds(start_ns):g} s (time_limit counts from the start)"
            raise ParameterError("until", units.seconds(until_ns), allowed)
        return start_ns, until_ns

    def missing_faults(self, node_count: int, *, has_faults: bool) -> str | None:
        """Return the reason for no verdict if the nemesis has not injected what it names, with the remedy."""
        if "partition" in self.nemesis and node_count == 1:
            return "No partition was injected, because there is only one node. Add nodes, or remove it from --nemesis."
        if self.nemesis and not has_faults:
            return "--nemesis injected no fault. Raise --time-limit, or lower --nemesis-interval."
        return None

    def to_data(self, now_ns: int) -> dict[str, Any]:
        """Return the options for the router, for a start no earlier than ``now_ns``."""
        start_ns, until_ns = self.span(now_ns)
        return {**self.options, "start": start_ns, "until": until_ns}


def latency_distribution(mean: float, shape: str) -> Distribution | float:
    """Return one of Maelstrom's latency distributions, for a mean in seconds."""
    shape = units.choice(shape, "latency_dist", ("constant", "uniform", "exponential"))
    if shape == "constant" or not mean:
        return mean
    return Uniform(0, 2 * mean) if shape == "uniform" else Exponential(mean)


def _latency_ns(latency: Any) -> int:
    if isinstance(latency, Real):
        latency = units.real(latency, "latency", "0 to 1e9 milliseconds, or text such as '100ms'", most=1e9) / 1000
    return nanoseconds(latency, "latency")


def _options(name: str, flags: Mapping[str, Any], node_count: int, mean_latency_ns: int) -> dict[str, Any]:
    """Return the options for the clients and the checker. Those that are left out have their defaults in Rust."""
    rate, concurrency = flags.get("rate", 5), flags.get("concurrency")
    if concurrency is None:
        concurrency = "2n" if name == "lin-kv" else "1n"
    is_number = isinstance(rate, Real)
    options: dict[str, Any] = {
        "workload": name,
        "rate": units.number(rate, "rate", "a rate, 0 or more", least=0) if is_number else units.rate(rate, "rate"),
        "concurrency": _client_count(concurrency, node_count),
        "topology": units.choice(flags.get("topology", "grid"), "topology", TOPOLOGIES),
        "strict": _is_strict(flags),
        "allow_idle_nodes": units.flag(flags.get("allow_idle_nodes", False), "allow_idle_nodes"),
    }
    if (timeout := flags.get("timeout")) is not None:
        options["timeout"] = units.positive(timeout, "timeout")
    elif name == "lin-kv":
        options["timeout"] = max(units.SECOND, 10 * mean_latency_ns)
    if (share := flags.get("availability")) is not None:
        share = 1.0 if isinstance(share, str) and share == "total" else share
        options["availability"] = units.real(share, "availability", "a number from 0 to 1, or 'total'", most=1.0)
    if "consistency_models" in flags:
        options["consistency_models"] = _names(flags["consistency_models"], "consistency_models")
    for count in ("key_count", "max_txn_length", "max_writes_per_key"):
        if count in flags:
            options[count] = units.count(flags[count], count, most=_MAX_COUNT)
    return options


def _is_strict(flags: Mapping[str, Any]) -> bool:
    """Return whether the anomalies that Maelstrom accepts are violations. ``strict`` is the opposite of ``lenient``."""
    is_lenient = units.flag(flags.get("lenient", False), "lenient")
    is_strict = units.flag(flags.get("strict", not is_lenient), "strict")
    if "lenient" in flags and is_strict == is_lenient:
        raise ParameterError("lenient", problem="it contradicts strict; give only one of them")
    return is_strict


def _client_count(concurrency: Any, node_count: int) -> int:
    allowed = "a number of clients, or a multiple of the number of nodes such as '2n'"
    if isinstance(concurrency, str):
        if (match := re.fullmatch(r"([0-9]{1,10})(n?)", concurrency)) is None:
            raise ParameterError("concurrency", concurrency, allowed)
        concurrency = int(match[1]) * (node_count if match[2] else 1)
    return units.whole(concurrency, "concurrency", allowed, least=1, most=_MAX_COUNT)


def _names(value: Any, parameter: str) -> list[str]:
    allowed = "a list of names, or names separated by commas"
    if isinstance(value, str):
        value = value.replace(",", " ").split()
    return list(dict.fromkeys(units.name(it, parameter, allowed) for it in units.members(value, parameter, allowed)))
