"""What primary-backup, chain and active replication have in common: servers, clients, configurations, outages."""

from ... import _moved
from .cluster import ReplicaClient, ReplicatedCluster

__all__ = ["ReplicaClient", "ReplicatedCluster"]

_moved.keep_names(__name__)
