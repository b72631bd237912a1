"""Primary-backup, chain and active replication, and the cluster and client that they share."""

from .cluster import ReplicaClient, ReplicatedCluster

__all__ = ["ReplicaClient", "ReplicatedCluster"]
