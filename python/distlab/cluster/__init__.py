"""The cluster: what all protocol classes have in common."""

from .. import _moved
from .base import Cluster, load
from .operation import Op

__all__ = ["Cluster", "Op", "load"]

_moved.keep_names(__name__)
