"""The base class of all placements."""

from __future__ import annotations

import copyreg
from collections.abc import Iterator
from copy import deepcopy
from typing import TYPE_CHECKING, Any, TypeVar

import numpy as np
import numpy.typing as npt

from .. import _core
from .._keys import PickledByKey, is_own
from .._support._room import fits
from ..errors import ParameterError, ParameterTypeError
from ..errors._overrides import overrides, refuse_overrides
from ..units import text
from . import _custom
from ._keys import Key, Keys, column, reiterable
from ._servers import Nodes, Racks, Servers, Weights, equal_servers_of, names_of, number
from .measure import Load, Movement, load_of, movement

__all__ = ["Placement"]

_P = TypeVar("_P", bound="Placement")

OVERRIDE_LOOKUP = "Override lookup(key) instead, or subclass dl.hashing.Placement with nodes and lookup(key)"
"""The advice for a subclass of a built-in placement that overrides a part of its algorithm."""


class _Assignable(property):
    """A property that a placement without a built-in algorithm may replace by an attribute of its own."""

    def __set_name__(self, owner: type, name: str) -> None:
        self._name = name

    def __get__(self, placement: Any, owner: type | None = None) -> Any:
        if placement is not None and self._name in vars(placement):
            return vars(placement)[self._name]
        return super().__get__(placement, owner)

    def __set__(self, placement: Any, value: Any) -> None:
        if _extends_built_in(type(placement)):
            problem = "belongs to the built-in algorithm; use add(), remove() and reweight(), or another name"
            raise ParameterTypeError(f"{type(placement).__name__}.{self._name}", value, problem=problem)
        vars(placement)[self._name] = value


if TYPE_CHECKING:
    _assignable = property
else:
    _assignable = _Assignable


class Placement(PickledByKey):
    """The base class of placements, which assign keys to servers.

    A key is an int, a str, bytes or a ``uuid.UUID``. Its container does not matter: 7 in a list is the same key as 7 in
    an array of any integer type. Text is hashed as its UTF-8 bytes, so ``"a"`` and ``b"a"`` are the same key. An
    integer is hashed as eight bytes of little-endian two's complement, or sixteen if it is 2^64 or more, and a UUID as
    its sixteen bytes.

    Placements are compared by value, and can be copied and pickled. ``add``, ``remove`` and ``reweight`` change them in
    place, so call ``copy`` first to keep the old one. Copies share their data until one of them changes. A lookup that
    is already running in another thread does not see a change.

    Your own placement is a subclass with ``nodes``, a list of names, and a method ``lookup(key)`` that returns one of
    them. It may have ``weights`` by name, ``add(node)`` and ``remove(node)``. As an argument, such as that of ``moved``
    or :func:`compare`, it needs no base class.

    A subclass of a built-in placement may override ``lookup`` too. Its ``preference_list`` and ``ranges`` stay those of
    the built-in algorithm, so ``lookup`` can build on them; override ``preference_list`` as well to place replicas.

    Examples
    --------
    >>> import distlab as dl
    >>> class ByLength(dl.hashing.Placement):
    ...     nodes = ["short", "long"]
    ...     def lookup(self, key):
    ...         return "short" if len(key) < 4 else "long"
    >>> ByLength().load(["ant", "bee", "wasp"]).as_dict()
    {'short': 2, 'long': 1}
    """

    _native: _core.Placement

    def __init_subclass__(cls, **options: Any) -> None:
        super().__init_subclass__(**options)
        refuse_overrides(cls, ("load", "moved"), "Both follow from lookup(key): override that, or use another name")
        if _extends_built_in(cls):
            refuse_overrides(cls, ("nodes", "weights"), "Use add(), remove() and reweight()")
            if not overrides(cls, "lookup"):
                faster = [name for name in ("lookup_many", "preference_list") if _extends_built_in(cls, name)]
                refuse_overrides(cls, faster, "Override lookup(key) as well, so that both agree")

    @property
    def _is_native(self) -> bool:
        """Whether the native module holds the servers."""
        return "_native" in vars(self)

    @property
    def _is_custom(self) -> bool:
        """Whether the user's ``lookup`` places the keys, and not the native module."""
        return not self._is_native or "lookup" in vars(self) or overrides(type(self), "lookup")

    def _refuse_custom(self, parameter: str, reader: str, advice: str = "Use load(keys) or moved(after, keys)") -> None:
        """Raise an error if a reader of the built-in algorithm's tables would ignore the user's ``lookup``."""
        if self._is_custom:
            problem = f"{type(self).__name__} has its own lookup(), which {reader} would ignore. {advice}"
            raise ParameterError(parameter, self, "a built-in placement", problem)

    def _built_in(self, missing: str) -> _core.Placement:
        """Return the native placement, or raise the error for a member that the user's class lacks."""
        if not self._is_native:
            advice = "call super().__init__(nodes)" if _extends_built_in(type(self)) else f"define {missing}"
            raise ParameterTypeError(type(self).__name__, type(self), problem=f"has no {missing}; {advice}")
        return self._native

    @classmethod
    def _of(cls: type[_P], native: _core.Placement) -> _P:
        made = object.__new__(cls)
        made._native = native
        return made

    @_assignable
    def nodes(self) -> list[str]:
        """The names of the servers. ``lookup_many`` returns indices into this list."""
        return self._built_in("nodes").nodes()

    @_assignable
    def names(self) -> npt.NDArray[np.str_]:
        """The names as an array: ``placement.names[placement.lookup_many(keys)]`` gives the name for each key."""
        return np.array(self._names())

    @_assignable
    def weights(self) -> dict[str, float]:
        """The servers' shares of the keys, relative to each other."""
        if not self._is_native:
            return dict.fromkeys(self._names(), 1.0)
        return dict(zip(self._native.nodes(), self._native.weights(), strict=True))

    @_assignable
    def size_bytes(self) -> int:
        """The memory use in bytes: names, tables and indexes."""
        if not self._is_native:
            return _custom.size_of(self)
        own = self._own_attributes()
        return self._native.size_bytes() + (_custom.size_of(own) if own else 0)

    def _names(self) -> list[str]:
        return self._native.nodes() if self._is_native else _custom.nodes_of(self)

    def lookup(self, key: Key) -> str:
        """Return the server that holds a key.

        Raises
        ------
        ParameterTypeError
            If the key is not an int, str, bytes or UUID.
        """
        try:
            return self._native.lookup(key)
        except AttributeError:  # no test comes first, since it would slow each lookup
            return self._built_in("lookup(key)").lookup(key)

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
        return _custom.lookup_each(self, keys) if self._is_custom else self._native.lookup_many(column(keys))

    def load(self, keys: Keys) -> Load:
        """Count the keys on each server, and measure how even the load is."""
        return load_on(self, keys)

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
        if not _custom.is_placement(after):
            raise ParameterTypeError("after", after, _custom.ALLOWED)
        taken = reiterable(keys)
        return movement(assignment_of(self, taken), assignment_of(after, taken))

    def add(self, nodes: Nodes, weights: Weights = None, racks: Racks = None) -> None:
        """Add one server, or several at once.

        Raises
        ------
        ParameterError
            If a name exists already, a weight is not above zero, or the placement does not support weights or racks.
            Nothing is changed then.
        """
        native, servers = self._built_in("add(node)"), self._servers(self._require_names(nodes), weights, racks)
        self._require_room_to_change(sum(servers[1]))
        native.add(*servers)

    def _require_room_to_change(self, _added_weight: float = 0.0, /) -> None:
        """Raise ``OutOfMemory`` unless its tables can be built again, for servers with so much more weight."""
        fits(2.5 * self._native.size_bytes(), "the size of the placement in bytes", self._native.size_bytes())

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
        native = self._built_in("remove(node)")
        self._require_room_to_change()
        native.remove(names_of(self._require_names(nodes)))

    def reweight(self, node: str, weight: float) -> None:
        """Change the weight of a server."""
        text(node, "node", "the name of a node")
        native, weight = self._built_in("reweight(node, weight)"), number(weight, "weight")
        self._require_room_to_change(weight)
        native.reweight(node, weight)

    def copy(self: _P) -> _P:
        """Return an independent copy."""
        return self._copy({})

    def _copy(self: _P, memo: dict[int, Any]) -> _P:
        made = memo[id(self)] = object.__new__(type(self))
        vars(made).update(deepcopy(self._own_attributes(), memo))
        if self._is_native:
            made._native = self._native.copy()
        return made

    def _own_attributes(self) -> dict[str, Any]:
        """Return the attributes that a subclass has added."""
        return {name: value for name, value in vars(self).items() if name != "_native"}

    @staticmethod
    def _require_names(nodes: Nodes) -> Nodes:
        # A count can name the nodes of a new placement, but cannot say which nodes join or leave.
        if isinstance(nodes, (int, np.integer)):
            raise ParameterTypeError("nodes", nodes, "names as strings")
        return nodes

    def __copy__(self: _P) -> _P:
        return self.copy()

    def __deepcopy__(self: _P, memo: dict[int, Any]) -> _P:
        return self._copy(memo)

    def __eq__(self, other: object) -> bool:
        if type(other) is not type(self) or not isinstance(other, Placement):
            return NotImplemented
        try:
            return vars(self) == vars(other)
        except ValueError:  # an attribute of a subclass is an array
            return self is other

    def __reduce__(self) -> tuple[Any, ...]:
        if not self._is_native:
            return copyreg.__newobj__, (type(self),), vars(self)  # type: ignore[attr-defined]
        return _load, (type(self), self._native.save()), self._own_attributes() or None

    def __len__(self) -> int:
        return len(self._names())

    def __iter__(self) -> Iterator[str]:
        return iter(self._names())

    def __contains__(self, node: object) -> bool:
        return isinstance(node, str) and node in self._names()

    def _summary(self) -> str:
        return ""

    def __repr__(self) -> str:
        if not self._is_native:
            return f"<{type(self).__name__}, a placement>"
        about = self._summary()
        return f"<{type(self).__name__} of {len(self)} nodes{about and ', ' + about}>"


def _extends_built_in(cls: type, method: str = "__init__") -> bool:
    """Return whether a class is, or inherits from, a built-in placement that has this method."""
    built_in = [base for base in cls.__mro__ if issubclass(base, Placement) and base is not Placement and is_own(base)]
    return any(hasattr(base, method) for base in built_in)


def assignment_of(placement: Any, keys: Keys) -> tuple[list[str], list[float], npt.NDArray[np.int32]]:
    """Return the names and weights of the servers of any placement, and the index of each key's server."""
    if isinstance(placement, Placement) and not placement._is_custom:
        return placement.nodes, placement._native.weights(), placement.lookup_many(keys)
    return _custom.nodes_of(placement), _custom.weights_of(placement), _custom.owners_of(placement, keys)


def load_on(placement: Any, keys: Keys) -> Load:
    """Count the keys on each server of any placement."""
    if isinstance(placement, Placement) and not placement._is_custom:
        return load_of(placement.nodes, placement._native.count(column(keys)), np.array(placement._native.weights()))
    nodes, weights, owners = assignment_of(placement, keys)
    return load_of(nodes, np.bincount(owners, minlength=len(nodes)).astype(np.int64), np.array(weights))


def replicas_of(placement: Any, keys: Keys, copies: int, **options: Any) -> npt.NDArray[np.int32]:
    """Call the user's ``preference_list`` for each key, and return a row of indices into ``nodes`` for each."""
    if not overrides(type(placement), "preference_list"):
        placement._refuse_custom("copies", "the replicas", "Override preference_list(key, n) as well")
    answers = []
    for key in _custom.listed_keys(keys):
        nodes = placement.preference_list(key, copies, **options)
        if not isinstance(nodes, list | tuple) or len(nodes) != copies:
            parameter = f"{type(placement).__name__}.preference_list({key!r}, {copies})"
            raise ParameterError(parameter, nodes, f"a list of {copies} names")
        answers += [(key, node) for node in nodes]
    return _custom.indices_of(placement, "preference_list", answers).reshape(-1, copies)


def _load(cls: type[_P], saved: bytes) -> _P:
    return cls._of(_core.Placement.load(saved))
