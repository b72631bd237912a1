"""Atomic commit: two-phase and three-phase commit, and the cluster, clients and operations that they share."""

from ..._compat import _moved
from .cluster import AtomicCommit, CommitClient, CommitOp

__all__ = ["AtomicCommit", "CommitClient", "CommitOp"]

_moved.keep_names(__name__)
