"""One Merkle tree for each key range of a hash ring, as in Dynamo."""

from __future__ import annotations

import bisect
import uuid
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Literal

import numpy as np
import numpy.typing as npt

from .. import _core
from .._compat._saved import Savable
from .._support._room import fits
from ..errors import ParameterError, ParameterTypeError, TreeMismatch, UnknownNode
from ..errors._overrides import bypasses
from ..frames import Columns
from ..units import called, text
from ._keys import Key, column
from ._servers import whole
from ._values import Pairs, Value, Values, pair_columns
from .merkle import MerkleTree, TreeDiff, _errors_name_pairs, _range
from .ring import HashRing, Range

if TYPE_CHECKING:
    from matplotlib.axes import Axes

__all__ = ["ForestDiff", "MerkleForest"]


@dataclass(frozen=True, eq=False, repr=False)
class ForestDiff(Savable):
    """The differences between two nodes in the ranges that both store, and the cost of finding them.

    Attributes
    ----------
    ranges : dict of Range to TreeDiff
        The comparison of each range that both nodes store.
    missing_here, missing_there, different, keys : list
        As in :class:`TreeDiff`, over all ranges.
    hashes, bytes, scan_hashes, scan_bytes : int
        As in :class:`TreeDiff`, summed over all ranges.
    """

    ranges: dict[Range, TreeDiff]

    def _all(self, name: str) -> list[Any]:
        return [key for diff in self.ranges.values() for key in getattr(diff, name)]

    def _sum(self, name: str) -> int:
        return sum(getattr(diff, name) for diff in self.ranges.values())

    @property
    def missing_here(self) -> list[Any]:
        return self._all("missing_here")

    @property
    def missing_there(self) -> list[Any]:
        return self._all("missing_there")

    @property
    def different(self) -> list[Any]:
        return self._all("different")

    @property
    def keys(self) -> list[Any]:
        return self._all("keys")

    @property
    def hashes(self) -> int:
        return self._sum("hashes")

    @property
    def bytes(self) -> int:
        return self._sum("bytes")

    @property
    def scan_hashes(self) -> int:
        return self._sum("scan_hashes")

    @property
    def scan_bytes(self) -> int:
        return self._sum("scan_bytes")

    def columns(self) -> dict[str, Any]:
        """Return columns for pandas or polars, one row for each range that both nodes store."""
        names = ("hashes", "bytes", "scan_hashes", "scan_bytes")
        numbers = {name: [getattr(diff, name) for diff in self.ranges.values()] for name in names}
        bounds = {"first": [it.first for it in self.ranges], "last": [it.last for it in self.ranges]}
        return Columns(bounds | {"keys": [len(diff) for diff in self.ranges.values()]} | numbers)

    def __len__(self) -> int:
        return sum(map(len, self.ranges.values()))

    def plot(self, ax: Axes | None = None, **options: Any) -> Axes:
        """Plot the differing keys of each range, by its last position: see :func:`distlab.plot.bars`.

        Examples
        --------
        >>> import distlab as dl
        >>> ring = dl.hashing.HashRing(["A", "B"], vnodes=2)
        >>> here, there = (dl.hashing.MerkleForest(ring, node, {"x": node}, copies=2) for node in "AB")
        >>> sorted(int(bar.get_width()) for bar in here.diff(there).plot().patches)
        [0, 0, 0, 1]
        """
        from .. import plot

        counts = {f"range up to {span.last:#x}": len(diff.keys) for span, diff in self.ranges.items()}
        defaults: dict[str, Any] = {"xlabel": "differing keys"}
        return plot.bars(counts or {"no common range": 0}, ax, **(defaults | options))

    def __repr__(self) -> str:
        differing = sum(1 for diff in self.ranges.values() if diff)
        return (
            f"<ForestDiff of {len(self)} keys in {differing} of {len(self.ranges)} common ranges: "
            f"{self.hashes} hashes, {self.bytes} bytes (full scan: {self.scan_hashes} hashes, {self.scan_bytes} bytes)>"
        )


@bypasses("tree_of", "put", advice="The ring decides which tree holds a key; give it the tokens that you want")
class MerkleForest(Savable):
    """The Merkle trees of a node on a hash ring: one for each key range that it stores.

    Nodes of a cluster store different keys, so trees over everything they store would always differ. Trees over one
    range can be compared: Dynamo keeps "a separate Merkle tree for each key range (the set of keys covered by a virtual
    node)". (The lecture notes, section 2.12, describe one tree over the whole local store.)

    Parameters
    ----------
    ring : HashRing
        The ring. Later changes to it have no effect.
    node : str
        The node whose trees these are.
    pairs, values
        As for :class:`MerkleTree`: the pairs of this node, or of the whole cluster. Pairs in ranges that the node does
        not store are ignored.
    copies : int
        How many nodes store each key: the first nodes on the preference list of its range.
    leaves : int
        The number of leaves of each tree, a power of two.
    hash, encoding
        As for :class:`MerkleTree`.

    Raises
    ------
    ParameterError, ParameterTypeError, UnknownNode
        As for :class:`MerkleTree`; or if there are more copies than nodes, or the node is not on the ring.

    Examples
    --------
    >>> import distlab as dl
    >>> ring = dl.hashing.HashRing(["A", "B", "C", "D"], vnodes=4)
    >>> data = {f"key{i}": i for i in range(500)}
    >>> a, b = (dl.hashing.MerkleForest(ring, node, data, copies=2) for node in "AB")
    >>> shared = next(key for key in data if key in a and key in b)
    >>> b.put(shared, "newer")
    False
    >>> a.diff(b).keys == [shared]
    True

    Forests are compared by value, and copies are independent:

    >>> a.copy() == a, a == b
    (True, False)
    """

    def __init__(
        self,
        ring: HashRing,
        node: str,
        pairs: Pairs | None = None,
        values: Values | None = None,
        *,
        copies: int = 3,
        leaves: int = 256,
        hash: str = "sha256",  # noqa: A002
        encoding: Literal["framed", "concatenated"] = "framed",
    ) -> None:
        if not isinstance(ring, HashRing):
            raise ParameterTypeError("ring", ring, "a HashRing")
        ring._refuse_custom("ring", "the trees of its ranges")
        if text(node, "node", "the name of a node") not in ring:
            raise UnknownNode(node, tuple(ring.nodes))
        self._hash, self._bits = _range(ring, None)[:2]
        self.node = node
        self.copies = whole(copies, "copies", 1, len(ring))
        leaves = whole(leaves, "leaves", 1, 2**24)
        self._ends = np.unique(ring.positions)
        holders = _holders(ring, self._ends, self.copies)
        self._holders = [[ring.nodes[it] for it in row] for row in holders.tolist()]
        fits(
            64 * leaves * sum(node in it for it in self._holders), "leaves", leaves
        )  # The node hashes take about 64 bytes per leaf.
        self.trees: dict[Range, MerkleTree] = {}
        self._by_index: dict[int, MerkleTree] = {}
        ends = [int(it) for it in self._ends]
        for i, last in enumerate(ends):
            if node in self._holders[i]:
                first = (ends[i - 1] + 1) % 2**ring.bits
                covers = Range(first, last, self._holders[i][0], (last - first) % 2**ring.bits + 1)
                tree = MerkleTree(leaves=leaves, ring=ring, range=covers, hash=hash, encoding=encoding)
                self.trees[covers] = self._by_index[i] = tree
        if pairs is not None:
            self.update(pairs, values)
        elif values is not None:
            raise ParameterError("pairs", None, "the keys that belong to the values")

    def update(self, pairs: Pairs, values: Values | None = None) -> None:
        """Add or replace many pairs: all of them, or none if an error is raised.

        Parameters
        ----------
        pairs, values
            As for :class:`MerkleTree`. Pairs in ranges that the node does not store are ignored.
        """
        keys, found = pair_columns(pairs, values)
        with _errors_name_pairs(values):
            indices = self._range_indices(keys)
            # A column is (kind, data, width), where width is nonzero only for fixed-width strings.
            if (count := len(found[1]) // (found[2] or 1)) != len(indices):
                raise ParameterError("values", count, f"one for each of {len(indices)} keys")
            _check_value_types(found, np.flatnonzero(~np.isin(indices, list(self._by_index))))
            order = np.argsort(indices, kind="stable")
            cuts = np.searchsorted(indices[order], np.arange(len(self._ends) + 1))
            changed = {}
            for i, tree in self._by_index.items():
                chosen = order[cuts[i] : cuts[i + 1]]
                if len(chosen):
                    changed[i] = tree._native.copy()
                    changed[i].update(_take(keys, chosen), _take(found, chosen))
        for i, native in changed.items():
            self._by_index[i]._native = native

    def copy(self) -> MerkleForest:
        """Return an independent copy."""
        other = object.__new__(type(self))
        other.__dict__.update(self.__dict__)
        other.trees = {it: tree.copy() for it, tree in self.trees.items()}
        other._by_index = dict(zip(self._by_index, other.trees.values(), strict=True))
        return other

    def _range_indices(self, keys: Any) -> npt.NDArray[np.intp]:
        positions = _core.merkle_positions(self._hash, self._bits, keys)
        if self._bits > 64:
            ends = list(self._ends)
            found = np.array([bisect.bisect_left(ends, it) for it in positions], np.intp)
        else:
            found = np.searchsorted(self._ends, positions)
        return found % len(self._ends)

    def tree_of(self, key: Key) -> MerkleTree:
        """Return the tree of the range that contains a key.

        Raises
        ------
        ParameterError
            If this node does not store the key.
        """
        with called("key", "keys[0]"):
            index = int(self._range_indices(column([key], "key"))[0])
        if index not in self._by_index:
            replicas = ", ".join(self._holders[index])
            raise ParameterError("key", key, f"a key that {self.node!r} stores (this key is stored on {replicas})")
        return self._by_index[index]

    def put(self, key: Key, value: Value) -> bool:
        """Add or replace a pair. Returns whether the key is new."""
        return self.tree_of(key).put(key, value)

    def delete(self, key: Key) -> None:
        """Remove a pair."""
        self.tree_of(key).delete(key)

    def diff(self, other: MerkleForest) -> ForestDiff:
        """Compare with another node, in each range that both store.

        Raises
        ------
        TreeMismatch
            If the forests have different rings, numbers of copies, or kinds of trees.
        """
        common = self.common(other)
        if self._ring() != other._ring():
            raise TreeMismatch("rings", f"{len(self._ends)} ranges", f"{len(other._ends)} others")
        return ForestDiff({span: self.trees[span].diff(other.trees[span]) for span in common})

    def common(self, other: MerkleForest) -> list[Range]:
        """Return the ranges that both nodes store."""
        if not isinstance(other, MerkleForest):
            raise ParameterTypeError("other", other, "a MerkleForest")
        return [it for it in self.trees if it in other.trees]

    def _ring(self) -> tuple[Any, ...]:
        return self._hash, self._bits, self._holders, self._ends.tolist()

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, MerkleForest):
            return NotImplemented
        same = (self.node, self.copies, self._ring()) == (other.node, other.copies, other._ring())
        return same and self.trees == other.trees

    def __copy__(self) -> MerkleForest:
        return self.copy()

    def __deepcopy__(self, memo: dict[int, Any]) -> MerkleForest:
        return self.copy()

    def __contains__(self, key: Any) -> bool:
        index = int(self._range_indices(column([key], "key"))[0])
        return index in self._by_index and key in self._by_index[index]

    def __len__(self) -> int:
        return sum(map(len, self.trees.values()))

    def __bool__(self) -> bool:
        return True

    def __repr__(self) -> str:
        return f"<MerkleForest of {self.node!r}: {len(self)} keys in {len(self.trees)} of {len(self._ends)} ranges>"


def _holders(ring: HashRing, ends: npt.NDArray[Any], copies: int) -> npt.NDArray[np.int32]:
    """Return the replicas of the range that ends at each position, using the ring's rack-aware preference lists."""
    racks = {node: rack for node, rack in ring.racks.items() if rack is not None}
    tokens = {node: [int(it) for it in ring.tokens(node)] for node in ring.nodes}
    plain = HashRing(tokens=tokens, bits=ring.bits, hash="identity", racks=racks or None)
    return plain.preference_lists(ends if ring.bits <= 64 else ends.tolist(), copies)


def _check_value_types(values: tuple[str, Any, int], left_out: npt.NDArray[np.intp]) -> None:
    """Check the types of the values in the rows ``left_out``, which no tree stores and hence none checks."""
    if values[0] != "list":
        return
    kinds = (int, float, str, bytes, bytearray, uuid.UUID, np.number)
    for at in left_out.tolist():
        if isinstance(values[1][at], bool | np.bool_) or not isinstance(values[1][at], kinds):
            raise ParameterTypeError(f"values[{at}]", values[1][at], "an int, float, str, bytes or uuid.UUID")


def _take(given: tuple[str, Any, int], chosen: npt.NDArray[np.intp]) -> tuple[str, Any, int]:
    """Return the rows ``chosen`` of a column."""
    kind, data, width = given
    if isinstance(data, list):
        return kind, [data[i] for i in chosen.tolist()], width
    rows = data.reshape(-1, width) if width else data
    return kind, np.ascontiguousarray(rows[chosen]).reshape(-1), width
