"""Primary-backup, chain and active replication, and the cluster and client that they share."""

from ..._compat import _moved
from .cluster import ReplicaClient, ReplicatedCluster

__all__ = ["ReplicaClient", "ReplicatedCluster"]

_moved.keep_names(__name__)
