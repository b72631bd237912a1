"""Finds what a fault run cannot test, whatever its seed, although its fault model claims it."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from ..._usercode.shared_lists import shared_attributes
from ...cluster import Cluster

__all__ = ["of_run", "unaffected_by_power_loss", "unwatched_invariants"]

MAX_SHOWN = 5
"""The number of files that a doubt names."""


def unaffected_by_power_loss(files: Collection[str]) -> str:
    """Return the doubt about files that C code has written."""
    return (
        "power losses could not affect files that C code writes (to test them, run the program as a command; to test "
        "without power losses, use the hazard 'process_crash'; to accept "
        f"that, set Tolerance(spared_files={sorted(files)[:MAX_SHOWN]}))"
    )


def of_run(cluster: Cluster) -> Iterator[str]:
    """Yield the doubts about a single run."""
    yield from unwatched_invariants(cluster)
    for owner in dict.fromkeys(map(type, cluster._view.python_nodes().values())):
        yield from (text for text, _ in shared_attributes(owner))
    yield from cluster._harness.blind_spots()


def unwatched_invariants(cluster: Cluster) -> Iterator[str]:
    """Yield the doubt about a loaded cluster that has lost invariants with its file."""
    if missing := cluster._unsaved_invariants:
        yield f"{', '.join(missing)} was not checked, since a file holds no functions (pass it to watch() again)"
