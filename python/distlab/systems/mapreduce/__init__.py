"""MapReduce on a simulated GFS cluster (Dean and Ghemawat 2004; lecture notes 2.10)."""

from .cluster import MapReduce
from .run import JobOp, Rates, Tasks

__all__ = ["JobOp", "MapReduce", "Rates", "Tasks"]
