"""Atomic commit: two-phase and three-phase commit, and the cluster, clients and operations that they share."""

from .cluster import AtomicCommit, CommitClient, CommitOp

__all__ = ["AtomicCommit", "CommitClient", "CommitOp"]
