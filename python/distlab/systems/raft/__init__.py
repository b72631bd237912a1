"""Raft: consensus by an elected leader that replicates its log (lecture notes 2.3; Ongaro and Ousterhout 2014)."""

from .client import Client
from .cluster import Raft
from .compaction import Compaction, LogSnapshot
from .membership import Membership, committed_index, vote_result
from .prefabricated import Entry
from .session import Session

__all__ = [
    "Client",
    "Compaction",
    "Entry",
    "LogSnapshot",
    "Membership",
    "Raft",
    "Session",
    "committed_index",
    "vote_result",
]
