"""The interface that the clusters of all protocols share: time, network, disks, faults and workloads."""

from .. import _moved
from .base import Cluster, load
from .workloads.operation import Op

__all__ = ["Cluster", "Op", "load"]

_moved.keep_names(__name__)
