"""The names of the variations: behaviour of real machines that is no fault, and that plain runs leave out."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any

import numpy as np

from ... import units
from ...errors import ParameterError

if TYPE_CHECKING:
    from ..base import Cluster
    from ..interface import ClusterInterface

__all__ = [
    "OF_DISKS",
    "VARIATIONS",
    "allowed_variations",
    "checked_variations",
    "fewest_variations",
    "reseeded",
    "variation_names",
    "variations_of",
]

VARIATIONS = ("split_streams", "short_writes", "loop_lag", "thread_switches", "failed_lookups")
"""The variations of hosts."""

SLOW_SYNCS, PARTIAL_WRITES = OF_DISKS = "slow_syncs", "partial_writes"
"""The variations of the disks of nodes in Python."""

PARTIAL_SENDS = "partial_sends"
"""With this, a crash may fall between the outputs of any handler in Python."""

ORDERED_OUTPUTS = "ordered_outputs"
"""With this in a plan, a crash keeps no write without the outputs before it. Swarms add it where syncs take time."""

WRITE_BACK = "write_back"
"""Slow syncs only for disks whose sync time is not stated. Swarms use it beside a part that is stated as instant."""

OF_PLANS = (WRITE_BACK, ORDERED_OUTPUTS)
"""The variations of nodes in Python that a fault model does not name."""

SYNC_TIMES = (1_000_000, 5_000_000, 50_000)
"""The durations of a sync in nanoseconds. The seed of ``SLOW_SYNCS`` selects one."""

RESEEDS = 6
"""Number of other seeds that shrinking tries, because any change to a run moves the choices of its variations."""


def variation_names(variations: Any, *more: str) -> tuple[str, ...]:
    """Validate True, False or a list of names, and return the names in their order. True means those of hosts."""
    if isinstance(variations, bool | np.bool_):
        return VARIATIONS if variations else ()
    known = (*VARIATIONS, *OF_DISKS, PARTIAL_SENDS, *more)
    given = units.members(variations, "variations", f"True, False, or a list of some of {', '.join(known)}")
    names = {units.choice(name, "variations", known) for name in given}
    return tuple(name for name in known if name in names)


def allowed_variations(tolerance: object, among: Sequence[str]) -> list[str]:
    """Return those of some variations that a fault model allows."""
    return [name for name in among if name in vars(tolerance).get("variations", among)]


def variations_of(cluster: Cluster) -> tuple[str, ...]:
    """Return the variations that the nodes of a cluster have."""
    if hasattr(cluster._world, "vary"):
        return VARIATIONS
    return OF_DISKS if cluster._whole._world.python_nodes() else ()


def named_variations(cluster: ClusterInterface) -> set[str]:
    """Return the variations that the fault models of a cluster and of its parts ask for by name."""
    owners = (cluster, *cluster._named_parts().values())
    return {name for owner in owners for name in vars(owner.tolerance).get("variations", ())}


def has_sync_time(cluster: Cluster) -> bool:
    """Return whether a cluster or one of its parts was given a disk whose syncs take time."""
    return any("sync" in (owner._effects.disk_options or ()) for owner in (cluster, *cluster._named_parts().values()))


def sync_time(variations: Mapping[str, int], name: str) -> int | None:
    """Return the duration of a sync under ``SLOW_SYNCS`` or ``WRITE_BACK``, or None without that variation."""
    return SYNC_TIMES[variations[name] % len(SYNC_TIMES)] if name in variations else None


def write_back_parts(cluster: Cluster) -> list[int | None]:
    """Return the indices of the parts on which ``WRITE_BACK`` acts. None stands for a cluster without parts."""
    owners: list[tuple[int | None, Cluster]] = [*enumerate(cluster._named_parts().values())] or [(None, cluster)]
    return [
        index
        for index, owner in owners
        if owner._view.python_nodes()
        and not owner._effects.has_instant_disk
        and (owner._effects.disk_options or not cluster._effects.has_instant_disk)
    ]


def require_own_variations(cluster: Cluster) -> None:
    """Refuse a search whose fault model names a variation that its nodes lack, and so excludes those that they have."""
    own = (*OF_DISKS, PARTIAL_SENDS) if variations_of(cluster) == OF_DISKS else variations_of(cluster)
    if others := sorted(named_variations(cluster).difference(own)):
        allowed = f"some of {', '.join(own)}" if own else "True, since only Hosts and nodes in Python have variations"
        raise ParameterError("tolerance.variations", others, allowed)


def checked_variations(variations: Any) -> dict[str, int]:
    """Validate the variations of a plan, and return the seed of each. It is 0 unless a mapping gives it."""
    if not isinstance(variations, Mapping):
        return dict.fromkeys(variation_names(variations, *OF_PLANS), 0)
    known = (*VARIATIONS, *OF_DISKS, PARTIAL_SENDS, *OF_PLANS)
    variations = {units.canonical(name, known): seed for name, seed in variations.items()}
    return {
        name: units.seed(variations[name], f"variations[{name!r}]")
        for name in variation_names(list(variations), *OF_PLANS)
    }


def reseeded(variations: Mapping[str, int], count: int = RESEEDS) -> Iterator[dict[str, int]]:
    """Yield the variations as they are, and then with ``count`` other seeds."""
    for offset in range(1 + count if variations else 1):
        yield {name: (seed + offset) % 2**64 for name, seed in variations.items()}


def fewest_variations(variations: dict[str, int], fails: Callable[[dict[str, int]], object]) -> dict[str, int]:
    """Remove variations for as long as ``fails`` is true of the rest."""
    if ORDERED_OUTPUTS in variations:  # without it, another failure could take the place of this one

        def ordered(some: dict[str, int]) -> dict[str, int]:
            return some | {ORDERED_OUTPUTS: 0}

        others = {name: seed for name, seed in variations.items() if name != ORDERED_OUTPUTS}
        return ordered(fewest_variations(others, lambda some: fails(ordered(some))))
    if not variations or fails({}):
        return {}
    for count in 0, RESEEDS:
        for removed in list(variations):
            if rest := {name: seed for name, seed in variations.items() if name != removed}:
                variations = next(filter(fails, reseeded(rest, count)), variations)
    return variations
