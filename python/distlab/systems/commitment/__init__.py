"""What two-phase and three-phase commit have in common: participants, clients, decisions, blocking."""

from ... import _moved
from .cluster import AtomicCommit, CommitClient, CommitOp

__all__ = ["AtomicCommit", "CommitClient", "CommitOp"]

_moved.keep_names(__name__)
