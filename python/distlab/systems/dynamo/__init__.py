"""Dynamo: a leaderless, eventually consistent key-value store with tunable quorums (lecture notes, 2.12)."""

from .client import DynamoClient, DynamoOp
from .cluster import Dynamo
from .versions import Version, VersionContext

__all__ = ["Dynamo", "DynamoClient", "DynamoOp", "Version", "VersionContext"]
