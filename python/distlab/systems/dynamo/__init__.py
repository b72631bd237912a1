"""Dynamo: a key-value store that is always writeable, and what that costs (notes 2.12)."""

from ... import _moved
from .client import DynamoClient, DynamoOp
from .cluster import Dynamo
from .versions import Version, VersionContext

__all__ = ["Dynamo", "DynamoClient", "DynamoOp", "Version", "VersionContext"]

_moved.keep_names(__name__)
