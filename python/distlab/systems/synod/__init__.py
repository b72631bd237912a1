"""Single-decree Paxos."""

from .cluster import Synod

__all__ = ["Synod"]
