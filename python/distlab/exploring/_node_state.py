"""The result of :meth:`View.state` for a node written in Python."""

from __future__ import annotations

from typing import Any


class NodeState(dict[str, Any]):
    """The keys ``state`` and ``disk``, as for every node. Any other key is looked up among the node's attributes."""

    def __init__(self, node: str) -> None:
        super().__init__()
        self._node = node

    def __missing__(self, key: str) -> Any:
        attributes = self["state"]
        if key == "up" and key not in (attributes or ()):  # states are printed with this key
            return attributes is not None
        if attributes is None:
            raise KeyError(f"{key!r}: node {self._node!r} is down and has only a 'disk'; check view.up(node) first")
        if key not in attributes:
            raise KeyError(f"{key!r}: node {self._node!r} has {', '.join(map(repr, [*self, *attributes]))}")
        return attributes[key]

    def get(self, key: str, default: Any = None) -> Any:
        """Return ``self[key]``, or ``default`` if there is no such key or attribute."""
        try:
            return self[key]
        except KeyError:
            return default
