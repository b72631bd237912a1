"""Merkle trees for anti-entropy: two replicas find the keys on which they differ without sending all keys."""

from __future__ import annotations

import html
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Literal, NamedTuple, TypeVar

import numpy as np
import numpy.typing as npt

from .. import _core
from .._compat._saved import Savable, savable
from .._keys import PickledByKey
from .._support._process import cores
from .._support._room import fits
from .._support._rules import Rules, needs, not_with, refused
from .._support._tables import table, table_row
from ..errors import ParameterError, ParameterTypeError
from ..errors._overrides import bypasses
from ..errors.guesses import suggests_options
from ..units import called, canonical, choice, text
from ._keys import Column, Key, key_count
from ._servers import HASHES, whole
from ._values import Pairs, Value, Values, pair_columns
from .ring import HashRing, Range

if TYPE_CHECKING:
    from matplotlib.axes import Axes

__all__ = ["MerkleProof", "MerkleTree", "Message", "TreeDiff"]

_HASHES = (*HASHES, "concatenation")
_LEAF_BYTES, _PAIR_BYTES = 130, 250
"""The peak memory for each leaf with its share of the inner nodes, and for each pair."""

_DEFAULT_LEAVES = 2**15
_T = TypeVar("_T", bound="MerkleTree")


@savable
class Message(NamedTuple):
    """A message between two replicas that compare their trees.

    Attributes
    ----------
    content : str
        ``"hashes"`` (of nodes on one level), ``"keys"`` (of the leaves that differ, with the hashes of their
        pairs) or ``"verdict"`` (which of them differ, or that nothing does).
    level : int or None
        The level of the nodes, counted from the root as 0; None if the message contains none.
    sender : str
        Which side sent the message: ``"here"`` (the tree that was asked to compare) or ``"there"`` (the other tree).
    hashes : int
        How many hashes of nodes it contains.
    keys : int
        How many keys it contains.
    bytes : int
        Its size in bytes.
    """

    content: str
    level: int | None
    sender: str
    hashes: int
    keys: int
    bytes: int


@dataclass(frozen=True, eq=False, repr=False)
class TreeDiff(Savable):
    """The differences between two trees, and the cost of finding them.

    As a boolean it is True if the trees differ.

    Attributes
    ----------
    missing_here, missing_there, different : list
        Keys that only the other tree has; keys that only this one has; keys that have different values.
    leaves : numpy.ndarray of uint32
        The leaves that contain these keys.
    depth : int
        The number of levels below the root: log2 of the number of leaves.
    messages : list of Message
        All messages, in order. The replicas alternate. The response to a list of hashes has one bit per hash, set if it
        differs, and the hashes of both children of each differing node. For differing leaves it has their keys and pair
        hashes instead. The response to those keys is the final ``"verdict"`` message. Length fields take 4 bytes.
    hashes, bytes : int
        The number of node hashes, and the number of bytes, in all messages.
    scan_hashes, scan_bytes : int
        The same if all keys were sent instead, each with the hash of its pair.
    copy_bytes : int
        The number of bytes if all keys and values were sent.
    level, index : numpy.ndarray of uint32
        The nodes that were compared: the level of each, and its index on that level.
    differs : numpy.ndarray of bool
        Whether the hashes of each of these nodes differ.

    Notes
    -----
    In a tree with L leaves, one difference takes 1 + 2 log2 L hashes, d differences at most 1 + 2 d log2 L. Equal trees
    take 1.
    """

    missing_here: list[Any]
    missing_there: list[Any]
    different: list[Any]
    leaves: npt.NDArray[np.uint32]
    depth: int
    messages: list[Message]
    scan_hashes: int
    scan_bytes: int
    copy_bytes: int
    level: npt.NDArray[np.uint32]
    index: npt.NDArray[np.uint32]
    differs: npt.NDArray[np.bool_]

    @property
    def keys(self) -> list[Any]:
        """All keys that differ: missing on either side, or with different values."""
        return [*self.missing_here, *self.missing_there, *self.different]

    @property
    def hashes(self) -> int:
        return sum(it.hashes for it in self.messages)

    @property
    def bytes(self) -> int:
        return sum(it.bytes for it in self.messages)

    def columns(self) -> dict[str, list[Any]]:
        """Return the messages as columns, for a data frame."""
        return {name: [getattr(it, name) for it in self.messages] for name in Message._fields}

    def plot(self, ax: Axes | None = None, **options: Any) -> Axes:
        """Plot the nodes that were compared: see :func:`distlab.plot.merkle_descent`."""
        from .. import plot

        return plot.merkle_descent(self, ax, **options)

    def __len__(self) -> int:
        return len(self.missing_here) + len(self.missing_there) + len(self.different)

    def __repr__(self) -> str:
        return (
            f"<TreeDiff of {len(self)} keys: {len(self.missing_here)} missing here, {len(self.missing_there)} missing "
            f"there, {len(self.different)} different; {self.hashes} hashes, {self.bytes} bytes in "
            f"{len(self.messages)} messages (full scan: {self.scan_hashes} hashes, {self.scan_bytes} bytes)>"
        )

    def _repr_html_(self) -> str:
        rows = (["" if cell is None else cell for cell in message] for message in self.messages)
        total = table_row(["total", "", "", self.hashes, sum(it.keys for it in self.messages), self.bytes], headers=6)
        return f"<p>{html.escape(repr(self)[1:-1])}</p>" + table(Message._fields, rows, footer=total)


@dataclass(frozen=True)
class MerkleProof(Savable):
    """A proof that a tree contains a pair, which can be checked with the root hash alone.

    Attributes
    ----------
    hash, encoding : str
        As for the :class:`MerkleTree`.
    width : int
        The size of the hash of a pair in bytes.
    leaf : int
        The index of the leaf that contains the pair.
    before, after : list of bytes
        The hashes of the other pairs in the leaf: those before this pair, and those after it.
    siblings : list of bytes
        The hash of the sibling of every node on the path from the leaf to the root.

    Examples
    --------
    >>> import distlab as dl
    >>> tree = dl.hashing.MerkleTree({"a": 1, "b": 2, "c": 3}, leaves=4)
    >>> proof = tree.proof("b")
    >>> proof.verify(tree.root, "b", 2), proof.verify(tree.root, "b", 3)
    (True, False)
    """

    hash: str
    encoding: str
    width: int
    leaf: int
    before: list[bytes] = field(repr=False)
    after: list[bytes] = field(repr=False)
    siblings: list[bytes] = field(repr=False)

    def verify(self, root: bytes, key: Key, value: Value) -> bool:
        """Return whether the tree with this root contains the pair. O(log n)."""
        if value is None:
            raise ParameterTypeError("value", value, "an int, float, str, bytes or uuid.UUID")
        return self._verify(root, key, value=value)

    def verify_hash(self, root: bytes, hash: bytes) -> bool:  # noqa: A002
        """Return whether the tree with this root contains a pair with this hash."""
        return self._verify(root, "", hash=_hash_bytes(hash))

    def _verify(self, root: bytes, key: Key, **given: Any) -> bool:
        if not isinstance(root, bytes):
            raise ParameterTypeError("root", root, "bytes")
        kind = (self.hash, self.encoding, whole(self.width, "width", 1, 32))
        leaf = whole(self.leaf, "leaf", 0, 2**32 - 1)
        return _core.merkle_verify(kind, leaf, self.before, self.after, self.siblings, root, key, **given)

    @property
    def size_bytes(self) -> int:
        """The size of all its hashes in bytes."""
        return sum(map(len, [*self.before, *self.after, *self.siblings]))


@suggests_options
@Rules(
    splits=refused(not_with(order="hash")),
    leaves=refused(not_with("splits")),
    ring=refused(not_with(order="key")),
    range=refused(not_with(order="key")),
)
@bypasses(
    "pair_hash",
    "leaf_hash",
    "leaf_of",
    "node",
    "root",
    "put",
    "put_hash",
    advice="Choose hash=, order= and encoding=, or give your own hashes to put_hash() or from_leaf_hashes()",
)
class MerkleTree(PickledByKey):
    """A binary tree of hashes over the keys and values of a replica (lecture notes, section 2.12, Definition 12.5).

    The key space is divided into L = 2^depth leaves in advance, so the same pairs always make the same tree, whatever
    their order. The hash of a leaf is that of its only pair, or of the hashes of its pairs in the order of their keys.
    The tree stores keys and hashes, but not values.

    Parameters
    ----------
    pairs : mapping, iterable of pairs, or keys
        The initial pairs. If a key occurs several times, the last pair wins. A key is an int, a str, bytes or a
        ``uuid.UUID``; a value may also be a float. A text and its UTF-8 bytes are the same key, but an integer and its
        bytes are not.
    values : array or iterable, optional
        The values, if ``pairs`` contains only keys. Numpy arrays are fastest.
    hash : {"sha256", "sha1", "blake3", "md5"}
        The cryptographic hash function. SHA-1 and MD5 are not secure against collisions, and are here only because
        papers use them.
    leaves : int, optional
        The number of leaves: a power of two up to 2^24, by default 2^15 as in Cassandra. Two replicas need the same
        number. With ``order="key"``: how many ranges to divide the given keys into, at most and by default one for each
        key.
    order : {"hash", "key"}
        Whether a leaf is an equal part of a hash ring (or of a ``range`` of it), or a range of neighbouring keys.
    splits : iterable of keys, optional
        With ``order="key"``: the first key of each leaf but the first; empty leaves are added up to a power of two. By
        default they divide the given keys evenly. Another replica needs the same ``splits``: pass them, or create its
        tree with :meth:`like`.
    ring : HashRing, optional
        The ring on which keys have their positions; by default one of 64 bits with XXH3.
    range : (int, int) or Range, optional
        The first and the last position that the tree covers, which may wrap around past 0; by default the whole ring.
        Dynamo keeps one tree for the range of each virtual node: see :class:`MerkleForest`.
    encoding : {"framed", "concatenated"}
        How pairs and nodes are encoded for hashing. ``"framed"`` (the default) adds a prefix with the node type and the
        key length; inner nodes follow RFC 6962. ``"concatenated"`` is the textbook ``H(key || value)`` and
        ``H(left || right)``, which is ambiguous: ("ab", "c") and ("a", "bc") have the same hash, and a pair can collide
        with an inner node.

    Raises
    ------
    ParameterError, ParameterTypeError
        If ``leaves`` is not a power of two, ``splits`` are not in ascending order, the hash is unknown, a key is
        outside the range, a value has another type, ...

    Notes
    -----
    ``put`` and ``delete`` rehash one leaf and log2 L inner nodes. Building a tree of n pairs takes O(n log n) time for
    sorting, and hashes each pair and each of its ancestors once. ``diff`` takes O(d log L) time for d differences.

    Sources: R. Merkle, A Digital Signature Based on a Conventional Encryption Function, CRYPTO 1987; DeCandia et
    al., Dynamo, SOSP 2007, section 4.7.

    Examples
    --------
    >>> import distlab as dl
    >>> here = dl.hashing.MerkleTree({f"key{i}": i for i in range(1000)}, leaves=256)
    >>> there = here.copy()
    >>> there.put("key7", 8)
    False
    >>> found = here.diff(there)
    >>> found.different, found.hashes, found.scan_hashes
    (['key7'], 17, 1000)
    """

    def __init__(
        self,
        pairs: Pairs | None = None,
        values: Values | None = None,
        *,
        hash: str = "sha256",  # noqa: A002
        leaves: int | None = None,
        order: Literal["hash", "key"] = "hash",
        splits: Sequence[Key] | npt.NDArray[Any] | None = None,
        ring: HashRing | None = None,
        range: tuple[int, int] | Range | None = None,  # noqa: A002
        encoding: Literal["framed", "concatenated"] = "framed",
    ) -> None:
        for name, word in (("hash", hash), ("order", order), ("encoding", encoding)):
            text(word, name, "a name as a string")
        hash, order = canonical(hash, _HASHES), canonical(order, ("hash", "key"))  # noqa: A001
        encoding = canonical(encoding, ("framed", "concatenated"))
        if pairs is None and values is not None:
            raise ParameterError("pairs", None, "the keys that belong to the values")
        columns = None if pairs is None else pair_columns(pairs, values)
        if columns is not None:
            _require_pairs(columns[0], order)
        if order == "hash":
            count = _DEFAULT_LEAVES if leaves is None else whole(leaves, "leaves", 1, 2**24)
            fits(_LEAF_BYTES * count, "leaves", count)
            self._native = _core.merkle_hashed(hash, encoding, count, *_range(ring, range))
        elif order == "key":
            self._native = _core.merkle_sorted(hash, encoding, _splits(splits, leaves, columns))
        else:
            raise ParameterError("order", order, "'hash' or 'key'")
        if columns is not None:
            with _errors_name_pairs(values):
                self._native.update(*columns)

    @classmethod
    @Rules(encoding=needs("hash"))
    def from_leaf_hashes(
        cls: type[_T],
        hashes: Mapping[Any, bytes | str] | Sequence[bytes | str],
        *,
        hash: str = "concatenation",  # noqa: A002
        encoding: Literal["framed", "concatenated"] | None = None,
    ) -> _T:
        """Create a tree from given hashes, one for each leaf, in the order of their keys.

        Parameters
        ----------
        hashes : mapping of key to bytes or hexadecimal text, or sequence
            The hashes of the leaves, all of the same length. For a sequence, the keys are 0, 1, ...
        hash : str
            The hash function of inner nodes. By default there is none: the hash of a node is the concatenation of its
            children's, as in textbook figures. Otherwise the given hashes must be as long as those of the function.
        encoding : str, optional
            As for :class:`MerkleTree`.

        Examples
        --------
        The lecture notes' figure 2.65:

        >>> import distlab as dl
        >>> a = dl.hashing.MerkleTree.from_leaf_hashes({"A": "1A", "B": "3B", "C": "2C", "D": "0D"})
        >>> b = dl.hashing.MerkleTree.from_leaf_hashes({"A": "1A", "B": "4B", "C": "2C", "D": "0D"})
        >>> a.root.hex(), b.root.hex(), a.diff(b).keys
        ('1a3b2c0d', '1a4b2c0d', ['B'])
        """
        hash = canonical(text(hash, "hash", "a name as a string"), _HASHES)  # noqa: A001
        if encoding is not None:
            encoding = choice(encoding, "encoding", ("framed", "concatenated"))
        if isinstance(hashes, Mapping):
            keys, found = list(hashes.keys()), [_hash_bytes(it, f"hashes[{key!r}]") for key, it in hashes.items()]
        elif isinstance(hashes, Sequence) and not isinstance(hashes, (str, bytes, bytearray)):
            keys, found = [*range(len(hashes))], [_hash_bytes(it, f"hashes[{at}]") for at, it in enumerate(hashes)]
        else:
            raise ParameterTypeError("hashes", hashes, "a mapping or a sequence of hashes")
        if not found or len({len(it) for it in found}) > 1:
            raise ParameterError("hashes", hashes, "at least one hash, all of the same length")
        width = len(found[0]) if hash == "concatenation" else None
        with called("hashes", "keys"):
            splits = _core.merkle_splits(("list", keys, 0))
        if len(splits) != len(keys) - 1:
            raise ParameterError("hashes", hashes, "distinct keys")
        tree = cls._of(_core.merkle_sorted("sha256" if width else hash, encoding or "framed", splits, width))
        for key, it in zip(keys, found, strict=True):
            tree._native.put_hash(key, it)
        return tree

    @classmethod
    def _of(cls: type[_T], native: _core.MerkleTree) -> _T:
        tree = object.__new__(cls)
        tree._native = native
        return tree

    def like(self: _T, pairs: Pairs | None = None, values: Values | None = None) -> _T:
        """Create a tree of the same kind (hash, encoding, leaves) with other pairs, for another replica."""
        tree = type(self)._of(self._native.like())
        if pairs is not None:
            tree.update(pairs, values)
        elif values is not None:
            raise ParameterError("pairs", None, "the keys that belong to the values")
        return tree

    def copy(self: _T) -> _T:
        """Return an independent copy. The data is copied, in O(n), only when one of the two trees first changes."""
        return type(self)._of(self._native.copy())

    @property
    def root(self) -> bytes:
        """The hash of the root. Trees of the same kind with the same pairs have the same one."""
        return self.node(0, 0)

    @property
    def hash(self) -> str:
        """The name of the hash function; ``"concatenation"`` if there is none."""
        return self._native.settings()[0]

    @property
    def encoding(self) -> str:
        """How data is encoded before it is hashed: ``"framed"`` or ``"concatenated"``."""
        return self._native.settings()[1]

    @property
    def order(self) -> str:
        """What determines the leaf of a pair: ``"hash"`` (the hash of its key) or ``"key"`` (the key itself)."""
        return self._native.settings()[3]

    @property
    def depth(self) -> int:
        """The number of levels below the root: log2 of the number of leaves."""
        return self._native.settings()[4]

    @property
    def leaves(self) -> int:
        """The number of leaves."""
        return 1 << self.depth

    @property
    def size_bytes(self) -> int:
        """The approximate memory use in bytes."""
        return self._native.settings()[5]

    @property
    def range(self) -> tuple[int, int] | None:
        """The first and the last position on the ring that the tree covers; None with ``order="key"``."""
        ring = self._native.ring()
        return None if ring is None else ring[2:]

    def node(self, level: int, index: int) -> bytes:
        """Return the hash of a node, given its level (0 is the root) and its index on that level, from the left."""
        level = whole(level, "level", 0, self.depth)
        found = self._native.node(level, whole(index, "index", 0, 2**level - 1))
        return b"" if found is None else found

    def leaf_of(self, key: Key) -> int:
        """Return the index of the leaf that a key belongs to, whether the tree contains the key or not."""
        return self._native.leaf_of(key)

    def leaf_hash(self, leaf: int) -> bytes:
        """Return the hash of a leaf."""
        return self.node(self.depth, whole(leaf, "leaf", 0, self.leaves - 1))

    def leaf_range(self, leaf: int) -> tuple[Any, Any] | None:
        """Return the range that a leaf covers; None if it covers none.

        With ``order="hash"`` that is the first and the last position on the ring. With ``order="key"`` it is the first
        key, and the key before which the range ends (None if there is no limit).
        """
        leaf = whole(leaf, "leaf", 0, self.leaves - 1)
        return self._native.positions(leaf) if self.order == "hash" else self._native.bounds(leaf)

    def keys(self, leaf: int | None = None) -> list[Any]:
        """Return the keys of a leaf, or by default of all leaves, in order."""
        if leaf is None:
            return self._native.keys(0, self.leaves)
        leaf = whole(leaf, "leaf", 0, self.leaves - 1)
        return self._native.keys(leaf, leaf + 1)

    def pair_hash(self, key: Key) -> bytes | None:
        """Return the hash of the pair with this key; None if there is none."""
        return self._native.pair_hash(key)

    def put(self, key: Key, value: Value) -> bool:
        """Add or replace a pair, and rehash the log2 L ancestors of its leaf, where L is the number of leaves.

        Returns
        -------
        bool
            Whether the key is new.
        """
        return self._native.put(key, value)

    def put_hash(self, key: Key, hash: bytes | str) -> bool:  # noqa: A002
        """Add or replace a pair by its hash alone, given as bytes or hexadecimal text."""
        return self._native.put_hash(key, _hash_bytes(hash))

    def update(self, pairs: Pairs, values: Values | None = None) -> None:
        """Add or replace many pairs, rehashing each affected node once. If an error is raised, no pair is added.

        Ctrl-C interrupts the call while pairs are read and hashed, and at any point if the tree was empty.
        """
        columns = pair_columns(pairs, values)
        _require_pairs(columns[0], "hash")  # its leaves exist already
        with _errors_name_pairs(values):
            self._native.update(*columns)

    def delete(self, key: Key) -> None:
        """Remove a pair, and rehash the log2 L ancestors of its leaf, where L is the number of leaves.

        Raises
        ------
        MissingKey
            If there is no such key (a ``KeyError``).
        """
        self._native.delete(key)

    def diff(self, other: MerkleTree) -> TreeDiff:
        """Compare with the tree of another replica, and count the messages that this takes.

        Raises
        ------
        TreeMismatch
            If the trees differ in hash, order, range or number of leaves (a ``ValueError``).

        Examples
        --------
        >>> import distlab as dl
        >>> here = dl.hashing.MerkleTree({"a": 1, "b": 2}, leaves=16)
        >>> there = here.like({"b": 2, "c": 3})
        >>> found = here.diff(there)
        >>> found.missing_here, found.missing_there
        (['c'], ['a'])
        """
        if not isinstance(other, MerkleTree):
            raise ParameterTypeError("other", other, "a MerkleTree")
        found = self._native.diff(other._native)
        level, index, differs = found.pop("compared")
        scan_hashes, scan_bytes, copy_bytes = found.pop("scan")
        messages = [
            Message(content, at, "there" if is_answer else "here", hashes, keys, bytes_)
            for content, at, is_answer, hashes, keys, bytes_ in found.pop("messages")
        ]
        return TreeDiff(
            **found,
            depth=self.depth,
            messages=messages,
            scan_hashes=scan_hashes,
            scan_bytes=scan_bytes,
            copy_bytes=copy_bytes,
            level=level,
            index=index,
            differs=differs,
        )

    def proof(self, key: Key) -> MerkleProof:
        """Return a proof that the tree contains a key and its value: log2 L hashes, and those of the pairs in its leaf.

        Raises
        ------
        MissingKey
            If there is no such key (a ``KeyError``).
        """
        hash_, encoding, width = self._native.settings()[:3]
        return MerkleProof(hash_, encoding, width, *self._native.proof(key))

    def __iter__(self) -> Iterator[Any]:
        return iter(self.keys())

    def __len__(self) -> int:
        return len(self._native)

    def __bool__(self) -> bool:
        return True

    def __contains__(self, key: Any) -> bool:
        return self._native.pair_hash(key) is not None

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, MerkleTree):
            return NotImplemented
        return self._native == other._native

    def __copy__(self: _T) -> _T:
        return self.copy()

    def __deepcopy__(self: _T, memo: dict[int, Any]) -> _T:
        return self.copy()

    def __reduce__(self) -> tuple[Any, ...]:
        return _load, (type(self), self._native.save())

    def __repr__(self) -> str:
        kind = f"{len(self)} keys in {self.leaves} leaves by {self.order}"
        return f"<MerkleTree of {kind}: {self.hash} {self.root.hex()[:16]}>"


def _load(cls: type[_T], saved: bytes) -> _T:
    return cls._of(_core.MerkleTree.load(saved))


@contextmanager
def _errors_name_pairs(values: Values | None) -> Iterator[None]:
    """Report errors in the keys as errors in ``pairs``, and also errors in the values if they came from ``pairs``."""
    with called("pairs", "keys"), called("pairs", "values") if values is None else nullcontext():
        yield


def _hash_bytes(hash_: Any, parameter: str = "hash") -> bytes:
    if isinstance(hash_, str):
        try:
            return bytes.fromhex(hash_)
        except ValueError:
            raise ParameterError(parameter, hash_, "hexadecimal text with two digits per byte") from None
    if not isinstance(hash_, (bytes, bytearray)):
        raise ParameterTypeError(parameter, hash_, "bytes or hexadecimal text")
    return bytes(hash_)


def _range(ring: HashRing | None, given: tuple[int, int] | Range | None) -> tuple[str, int, int, int]:
    hash_, bits = "xxh3", 64
    if ring is not None:
        if not isinstance(ring, HashRing):
            raise ParameterTypeError("ring", ring, "a HashRing")
        if ring.placement not in ("hashed", "even", "given"):
            raise ParameterError("ring", ring, "a native ring, not one that emulates another library")
        hash_, bits = ring.hash, ring.bits
    if given is None:
        return hash_, bits, 0, 2**bits - 1
    try:
        first, last = (given.first, given.last) if isinstance(given, Range) else given
    except (TypeError, ValueError):
        raise ParameterTypeError("range", given, "a Range, or the first and the last position") from None
    return hash_, bits, whole(first, "range", 0, 2**bits - 1), whole(last, "range", 0, 2**bits - 1)


def _require_pairs(keys: Column, order: str) -> None:
    """Raise ``OutOfMemory`` unless so many pairs fit. In the order of keys, each may have a leaf with its bounds."""
    count = key_count(keys)
    fits(count * _PAIR_BYTES * (2 if order == "key" else 1), "the number of pairs", count, threads=cores())


def _splits(splits: Any, leaves: int | None, columns: Any) -> list[Any]:
    if splits is None:
        keys: Any = ("list", [], 0) if columns is None else columns[0]
        count = None if leaves is None else whole(leaves, "leaves", 1, 2**24)
        with called("pairs", "keys"):
            found = _core.merkle_splits(keys, count)
        if count is not None and len(found) + 1 < count:
            raise ParameterError("leaves", count, f"at most one leaf per key with order='key', here {len(found) + 1}")
        return found
    if (
        isinstance(splits, str | bytes | bytearray | Mapping)
        or not isinstance(splits, Iterable)
        or getattr(splits, "ndim", 1) != 1
    ):
        raise ParameterTypeError("splits", splits, "keys at which leaves begin")
    return splits.tolist() if isinstance(splits, np.ndarray) else list(splits)
