"""The Google File System (lecture notes 2.11; Ghemawat, Gobioff and Leung 2003)."""

from .chunks import Chunk, Region
from .client import GfsClient, GfsOp
from .cluster import Gfs

__all__ = ["Chunk", "Gfs", "GfsClient", "GfsOp", "Region"]
