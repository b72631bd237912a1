"""MapReduce on a cluster that keeps its files (notes 2.10; Dean and Ghemawat 2004)."""

from ... import _moved
from .cluster import MapReduce
from .run import JobOp, Rates, Tasks

__all__ = ["JobOp", "MapReduce", "Rates", "Tasks"]

_moved.keep_names(__name__)
