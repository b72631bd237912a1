"""Finds the time until which the caches of a system were filling, as far as they affect given parts."""

from __future__ import annotations

import math
from collections.abc import Iterable
from typing import TYPE_CHECKING

from ..load_balancer import LoadBalancer
from ..load_balancer._filling import warm_time

if TYPE_CHECKING:
    from .cluster import System


def warm_time_around(system: System, parts: Iterable[str]) -> float:
    """Return the latest warm time of the parts, of those that they call, and of all that send load to any of these."""
    affecting = list(parts)
    for name in affecting:
        affecting += [callee for callee in system._callees[name] if callee not in affecting]
    for name in affecting:
        affecting += [
            caller for caller, called in system._callees.items() if name in called and caller not in affecting
        ]
    pools = (system[name] for name in affecting)
    return max((warm_time(pool) for pool in pools if isinstance(pool, LoadBalancer)), default=-math.inf)
