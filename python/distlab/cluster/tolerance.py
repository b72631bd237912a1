"""The faults that a protocol tolerates, and what must hold after them, as data."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from .._saved import Savable
from ..units import Duration

__all__ = ["Amid", "Tolerance", "under_leases"]

CRASHES = ("crash", "torn_crash", "process_crash")
"""Nodes go down, and come up with what is on their disks."""

DELAYS = ("pause", "slow", "disk_slow", "disk_full")
"""Everything happens, but late."""

LOSSES = ("omit", "isolate", "partition", "ring", "bridge", "cut", "oneway_cut", "lossy", "corrupt")
"""Messages do not arrive."""

CLOCKS = ("clock_jump", "clock_drift", "clock_freeze")
"""Clocks are wrong, and timers with them."""

ALL = 2**31
"""As ``most_down``: all nodes at once."""


@dataclass(frozen=True)
class Amid(Savable):
    """A situation of a node, if in ``role``: one entry of its :meth:`Cluster.status` is above another, or above 0.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.Raft.tolerance.amid["between append and commit"]
    Amid(fact='last_index', above='commit', role='leader')
    """

    fact: str
    above: str = ""
    role: str = ""


@dataclass(frozen=True)
class Tolerance(Savable):
    """The faults that a protocol tolerates, and what must hold after they are repaired.

    For a cluster of your own nodes, set it yourself: ``cluster.tolerance = dl.Tolerance(...)``. By default it is empty.

    Parameters
    ----------
    hazards : tuple of str
        The faults that may happen, also together, by their names in ``distlab.faults.STRIKES``.
    most_down : int, optional
        How many nodes may be crashed, wiped or paused at the same time; None means a minority.
    heals : duration
        The most time from the last repair until the cluster answers clients again and its nodes agree.
    alike : tuple of str
        Entries of :meth:`Cluster.status` that are then equal on all nodes that have every one of them. For nodes in
        Python without a method ``status``, names of attributes. A name that no node reports is an error.
    idle : tuple of str
        Entries that are then 0 on all nodes that have them, such as a number of pending requests.
    consistent : str, optional
        The consistency model that its history satisfies.
    load : mapping, optional
        The workload during the faults, as arguments of the cluster's ``workload``, such as ``{"rate": 50}``. None means
        no clients other than those of workloads that you start.
    liars : bool
        Whether nodes may also send false messages, fewer than a third of them, and always the same ones.
    amid : mapping of str to Amid
        Situations in which a fault is of interest, by name: :func:`distlab.swarm` counts how often one hits them.

    Examples
    --------
    >>> import distlab as dl
    >>> "partition" in dl.Raft.tolerance.hazards, "disk_lies" in dl.Raft.tolerance.hazards
    (True, False)
    """

    hazards: tuple[str, ...] = ()
    most_down: int | None = None
    heals: Duration = "20s"
    alike: tuple[str, ...] = ()
    idle: tuple[str, ...] = ()
    consistent: str | None = None
    load: Mapping[str, Any] | None = None
    amid: Mapping[str, Amid] = field(default_factory=dict)
    liars: bool = False


def under_leases(tolerance: Tolerance) -> Tolerance:
    """Return what is left with leases, which rely on a limit on the drift of clocks."""
    hazards = tuple(it for it in tolerance.hazards if it not in ("clock_jump", "clock_freeze"))
    return replace(tolerance, hazards=hazards)
