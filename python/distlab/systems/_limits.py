"""Setup that several systems share: limits on cluster sizes, and the time allowed for recovery from faults."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from numbers import Integral
from typing import Any

from .. import units
from ..cluster import Cluster
from ..errors import ParameterError

__all__ = ["MAX_NODES", "allow_recovery", "identical", "limited_names", "narrow", "positive_span"]

MAX_NODES = 100_000
"""Maximum number of nodes of one kind. The simulator needs a few kilobytes for each."""

MAX_RECOVERY = 10 * 365 * 86_400 * units.SECOND
"""Upper limit in nanoseconds of a computed ``tolerance.heals``, so that deadlines fit the range of simulated time."""


def limited_names(value: int | Sequence[str], parameter: str, most: int = MAX_NODES, prefix: str = "n") -> list[str]:
    """Return the names of nodes as ``units.names`` does, but at most ``most`` of them."""
    if isinstance(value, Integral) and int(value) > most:
        units.count(value, parameter, most=most)
    names = units.names(value, parameter, prefix)
    if len(names) > most:
        raise ParameterError(parameter, len(names), f"at most {most:,} names")
    return names


def positive_span(value: units.Duration | tuple[units.Duration, units.Duration], parameter: str) -> dict[str, int]:
    """Validate a positive duration or range of durations, and convert it for the simulator."""
    span = units.span(value, parameter)
    if span["min"] == 0:
        raise ParameterError(parameter, value, "durations above 0")
    return span


def identical(names: Sequence[str], node: Any) -> dict[str, Any]:
    """Map each name to the same node object, so that the simulator parses its configuration only once."""
    return dict.fromkeys(names, node)


def narrow(cluster: Cluster, **changes: Any) -> None:
    """Change fields of a cluster's fault model. If none differs, the cluster keeps the ``tolerance`` of its class."""
    if (changed := replace(cluster.tolerance, **changes)) != cluster.tolerance:
        cluster.tolerance = changed


def allow_recovery(cluster: Cluster, needed_ns: int) -> None:
    """Extend the recovery deadline ``tolerance.heals`` if the cluster's timers need longer to recover from faults."""
    if needed_ns > units.positive(cluster.tolerance.heals, "heals"):
        narrow(cluster, heals=units.seconds(min(needed_ns, MAX_RECOVERY)))
