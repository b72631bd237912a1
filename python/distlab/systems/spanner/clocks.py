"""The configuration of Spanner's time masters, and of the TrueTime daemons on its other nodes."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from ... import units
from ..._core import nanoseconds
from ...errors import ParameterError, ParameterTypeError
from .._limits import positive_span
from ..sizes import MAX_PEERS
from ..timekeeping.cluster import tolerance

__all__ = ["masters"]

DEFAULTS: Mapping[str, Any] = {
    "gps": 2,
    "atomic": 1,
    "poll": "30s",
    "timeout": "1s",
    "tolerance_ppm": 200.0,
    "atomic_tolerance_ppm": 1.0,
    "epsilon": 0.0,
}


def masters(options: Mapping[str, Any], zones: Sequence[str]) -> tuple[dict[str, Any], list[dict[str, Any]]]:
    """Return the time masters of all zones as nodes, and the daemon configuration for each zone.

    A daemon polls all masters of its own zone, and one master in each of a few other zones. The remote masters are kept
    in the minority, because their responses are less precise and should not widen the majority's interval.
    """
    if not isinstance(options, Mapping):
        raise ParameterTypeError("truetime", options, "a mapping of options of distlab.TrueTime")
    for name, value in options.items():
        if name not in DEFAULTS:
            raise ParameterError(f"truetime[{name!r}]", value, "only " + ", ".join(DEFAULTS))
    given = {**DEFAULTS, **options}
    gps = units.count(given["gps"], "truetime['gps']", least=0, most=1_000)
    atomic = units.count(given["atomic"], "truetime['atomic']", least=0, most=1_000)
    if gps + atomic == 0:
        raise ParameterError("truetime['gps']", gps, "at least one master, gps or atomic")
    if (gps + atomic) * len(zones) > MAX_PEERS:
        raise ParameterError("truetime", dict(options), f"at most {MAX_PEERS:,} masters in total")
    common = {
        "poll": positive_span(given["poll"], "truetime['poll']"),
        "patience": positive_span(given["timeout"], "truetime['timeout']"),
        "epsilon": nanoseconds(given["epsilon"], "truetime['epsilon']"),
    }
    slow = tolerance(given["atomic_tolerance_ppm"], "truetime['atomic_tolerance_ppm']")
    nodes: dict[str, Any] = {}
    for zone in zones:
        own = [f"{zone}.gps{i}" for i in range(gps)]
        for name in own:
            nodes[name] = {"spanner": {"master": {"config": {**common, "kind": "gps", "drift_ppb": 0}}}}
        for i in range(atomic):
            config = {**common, "kind": "atomic", "drift_ppb": slow, "sources": own}
            nodes[f"{zone}.atomic{i}"] = {"spanner": {"master": {"config": config}}}
    drift = tolerance(given["tolerance_ppm"], "truetime['tolerance_ppm']")
    by_zone = [[name for name in nodes if name.rpartition(".")[0] == zone] for zone in zones]
    daemons = []
    for at, own in enumerate(by_zone):
        others = [names[0] for names in (*by_zone[at + 1 :], *by_zone[:at])][: max(1, len(own) - 1)]
        config = {**common, "kind": "daemon", "drift_ppb": drift, "sources": [*own, *others]}
        daemons.append({"daemon": {"config": config}})
    return nodes, daemons
