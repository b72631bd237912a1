"""The base class of all placements."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, TypeVar

import numpy as np
import numpy.typing as npt

from .. import _core
from .._keys import PickledByKey
from ..errors import ParameterTypeError
from ..units import text
from ._keys import Key, Keys, column, reiterable
from ._servers import Nodes, Racks, Servers, Weights, equal_servers_of, names_of, number
from .measure import Load, Movement, load_of, movement

__all__ = ["Placement"]

_P = TypeVar("_P", bound="Placement")


class Placement(PickledByKey):
    """The base class of placements, which assign keys to servers.

    A key is an int, a str, bytes or a ``uuid.UUID``. Its container does not matter: 7 in a list is the same key as 7 in
    an array of any integer type. Text is hashed as its UTF-8 bytes, so ``"a"`` and ``b"a"`` are the same key. An
    integer is hashed as eight bytes of little-endian two's complement, or sixteen if it is 2^64 or more, and a UUID as
    its sixteen bytes.

    Placements are compared by value, and can be copied and pickled. ``add``, ``remove`` and ``reweight`` change them in
    place, so call ``copy`` first to keep the old one. Copies share their data until one of them changes. A lookup that
    is already running in another thread does not see a change.
    """

    _native: _core.Placement

    @classmethod
    def _of(cls: type[_P], native: _core.Placement) -> _P:
        made = object.__new__(cls)
        made._native = native
        return made

    @property
    def nodes(self) -> list[str]:
        """The names of the servers. ``lookup_many`` returns indices into this list."""
        return self._native.nodes()

    @property
    def names(self) -> npt.NDArray[np.str_]:
        """The names as an array: ``placement.names[placement.lookup_many(keys)]`` gives the name for each key."""
        return np.array(self._native.nodes())

    @property
    def weights(self) -> dict[str, float]:
        """The servers' shares of the keys, relative to each other."""
        return dict(zip(self._native.nodes(), self._native.weights(), strict=True))

    @property
    def size_bytes(self) -> int:
        """The memory use in bytes: names, tables and indexes."""
        return self._native.size_bytes()

    def lookup(self, key: Key) -> str:
        """Return the server that holds a key.

        Raises
        ------
        ParameterTypeError
            If the key is not an int, str, bytes or UUID.
        """
        return self._native.lookup(key)

    def lookup_many(self, keys: Keys) -> npt.NDArray[np.int32]:
        """Return the servers that hold many keys, as indices into ``nodes``.

        Parameters
        ----------
        keys : array or iterable
            The keys. Contiguous arrays of integers are fastest, then arrays of bytes (``S``) and of text (``U``), then
            lists.

        Returns
        -------
        numpy.ndarray of int32
            The index of the server for each key.

        Raises
        ------
        ParameterError, ParameterTypeError
            If there are values that are not keys (floats, bools, None), or the array has several dimensions.

        Notes
        -----
        Releases the interpreter lock (GIL), except while keys are copied from a list. Can be interrupted.
        """
        return self._native.lookup_many(column(keys))

    def load(self, keys: Keys) -> Load:
        """Count the keys on each server, and measure how even the load is."""
        counts = self._native.count(column(keys))
        return load_of(self.nodes, counts, np.array(self._native.weights()))

    def moved(self, after: Placement, keys: Keys) -> Movement:
        """Find the keys that another placement puts on other servers: ``before.moved(after, keys)``.

        Parameters
        ----------
        after : Placement
            The placement after the change. Servers are the same if their names are.
        keys : array or iterable
            The keys to compare.

        Returns
        -------
        Movement
            The keys that moved, their old and new servers, and the number of unnecessary moves.
        """
        if not isinstance(after, Placement):
            raise ParameterTypeError("after", after, "a placement")
        taken = reiterable(keys)
        return movement(
            (self.nodes, self._native.weights(), self.lookup_many(taken)),
            (after.nodes, after._native.weights(), after.lookup_many(taken)),
        )

    def add(self, nodes: Nodes, weights: Weights = None, racks: Racks = None) -> None:
        """Add one server, or several at once.

        Raises
        ------
        ParameterError
            If a name exists already, a weight is not above zero, or the placement does not support weights or racks.
            Nothing is changed then.
        """
        self._native.add(*self._servers(self._require_names(nodes), weights, racks))

    @staticmethod
    def _servers(nodes: Nodes, weights: Weights, racks: Racks) -> Servers:
        return equal_servers_of(nodes, weights, racks)

    def remove(self, nodes: Nodes) -> None:
        """Remove one server, or several at once.

        Raises
        ------
        UnknownNode
            If there is no such server (a ``KeyError``). Nothing is changed then.
        ParameterError
            If no server would be left.
        """
        self._native.remove(names_of(self._require_names(nodes)))

    def reweight(self, node: str, weight: float) -> None:
        """Change the weight of a server."""
        text(node, "node", "the name of a node")
        self._native.reweight(node, number(weight, "weight"))

    def copy(self: _P) -> _P:
        """Return an independent copy."""
        return type(self)._of(self._native.copy())

    @staticmethod
    def _require_names(nodes: Nodes) -> Nodes:
        # A count can name the nodes of a new placement, but cannot say which nodes join or leave.
        if isinstance(nodes, (int, np.integer)):
            raise ParameterTypeError("nodes", nodes, "names as strings")
        return nodes

    def __copy__(self: _P) -> _P:
        return self.copy()

    def __deepcopy__(self: _P, memo: dict[int, Any]) -> _P:
        return self.copy()

    def __eq__(self, other: object) -> bool:
        if type(other) is not type(self) or not isinstance(other, Placement):
            return NotImplemented
        return self._native == other._native

    def __reduce__(self) -> tuple[Any, ...]:
        return _load, (type(self), self._native.save())

    def __len__(self) -> int:
        return len(self._native.nodes())

    def __iter__(self) -> Iterator[str]:
        return iter(self._native.nodes())

    def __contains__(self, node: object) -> bool:
        return isinstance(node, str) and node in self._native.nodes()

    def _summary(self) -> str:
        return ""

    def __repr__(self) -> str:
        about = self._summary()
        return f"<{type(self).__name__} of {len(self)} nodes{about and ', ' + about}>"


def _load(cls: type[_P], saved: bytes) -> _P:
    return cls._of(_core.Placement.load(saved))
