"""Consistent hashing."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Literal

import numpy as np
import numpy.typing as npt

from .. import _core
from .._compat._saved import Savable
from .._support._room import fits
from .._support._rules import Rules, not_with, refused
from ..errors import ParameterError, ParameterTypeError, UnknownNode
from ..errors._overrides import bypasses
from ..errors.guesses import suggests_options
from ..units import choice, flag, text
from ._keys import Key, Keys, column, key_count
from ._servers import Nodes, Racks, Weights, hash_name, require_every_node, require_tokens, servers_of, whole
from .assignment import Positions, RingAssignment, assign
from .measure import Load, load_of
from .placement import OVERRIDE_LOOKUP, Placement, replicas_of

if TYPE_CHECKING:
    from matplotlib.axes import Axes

__all__ = ["HashRing", "Range"]

_BITS = {"ketama": 32, "one-at-a-time": 32}

_MAX_BITS_BY_HAND = 16
"""The size of the largest ring on which positions are written by hand, as in a figure or an exercise."""


@dataclass(frozen=True)
class Range(Savable):
    """A range of positions on a ring that belongs to one server, from ``first`` clockwise to ``last``, both included.

    Attributes
    ----------
    first, last : int
        The first and the last position; ``last < first`` if the range wraps around past 0.
    node : str
        The server that owns the range.
    size : int
        The number of positions.
    """

    first: int
    last: int
    node: str
    size: int

    def __contains__(self, position: object) -> bool:
        if not isinstance(position, (int, np.integer)):
            return False
        at = int(position)
        if self.first <= self.last:
            return self.first <= at <= self.last
        return at >= self.first or 0 <= at <= self.last


@suggests_options
@bypasses("position", "positions", "owners", "tokens", "ranges", "racks", "preference_lists", advice=OVERRIDE_LOOKUP)
@Rules(placement=refused(not_with("tokens")), seed=refused(not_with("tokens", placement="even")))
class HashRing(Placement):
    """A consistent-hashing ring with virtual nodes.

    A key belongs to the first virtual node at or after its position, clockwise (towards higher positions, and from the
    last one to 0). Among virtual nodes at the same position, a hash of each decides, so no server is favoured.

    Parameters
    ----------
    nodes : int, iterable of str, or mapping of str to float
        The number of servers, their names, or their names with their weights.
    vnodes : int, optional
        The number of virtual nodes of a server with weight 1, by default ``bits`` as in the lecture notes (Definition
        9.4). A server with weight w has ``round(vnodes * w)``.
    bits : int, optional
        The ring has 2^bits positions. From 1 to 128, by default 64 (32 for hash functions of 32 bits).
    hash : str, optional
        The hash function. ``"xxh3"`` (the default), ``"xxh64"``, ``"md5"``, ``"sha1"``, ``"sha256"`` and ``"blake3"``
        use the first ``bits`` bits of the hash, most significant first. ``"ketama"`` is the first four bytes of MD5 as
        a little-endian number, and ``"one-at-a-time"`` is Jenkins's 32-bit hash. With ``"identity"``, an integer is its
        own position (modulo the size of the ring), which is useful for examples. ``"identity-or-xxh3"`` also takes
        other keys, and hashes those. With MD5, lookups are limited to about 8 million keys per second and core.
    weights : mapping or sequence, optional
        The servers' shares of the keys, relative to each other; 1 by default.
    racks : mapping or sequence, optional
        The rack of each server. Servers in the same rack may fail together.
    placement : {"hashed", "even"}, optional
        "hashed" (the default) puts virtual node ``i`` of a server at the hash of ``f"{name}#{i}"``. "even" spaces all
        virtual nodes as evenly as possible, with the servers in a different order each round; a server that joins later
        goes into the widest gaps.
    seed : int
        The seed of hashed positions; 0 (the default) hashes the names as they are.
    tokens : mapping of str to sequence of int, optional
        The positions of each server's virtual nodes, instead of ``placement`` and ``seed``. Servers that join later get
        ``vnodes`` virtual nodes. On a ring of up to 16 ``bits``, integer keys are positions too: the default ``hash``
        is then ``"identity-or-xxh3"``. For the steps of an exercise, see :meth:`assign`.

    Raises
    ------
    ParameterError, ParameterTypeError
        If there are no servers, a name occurs twice, a weight is not above zero, ``vnodes`` is 0, the hash is unknown,
        ...

    Notes
    -----
    Building a ring with P virtual nodes takes O(P log P), a lookup O(1), with an index of at least 4 P entries.
    Sources: Karger et al. 1997; lecture notes, section 2.9.

    Examples
    --------
    The lecture notes' ring of 9 bits: when B leaves, C takes over its range and owns half of all keys.

    >>> import distlab as dl
    >>> ring = dl.hashing.HashRing(list("ABCD"), vnodes=1, bits=9, placement="even", hash="identity")
    >>> ring.lookup(100)
    'B'
    >>> ring.remove("B")
    >>> ring.lookup(100), ring.shares()
    ('C', {'A': 0.25, 'C': 0.5, 'D': 0.25})

    The positions of servers and keys in Chord's paper:

    >>> chord = dl.hashing.HashRing(tokens={f"N{n}": [n] for n in (1, 8, 14, 21, 32, 38, 42, 48, 51, 56)}, bits=6)
    >>> [chord.lookup(key) for key in (10, 24, 38, 54)]
    ['N14', 'N32', 'N38', 'N56']
    """

    def __init__(
        self,
        nodes: Nodes | None = None,
        vnodes: int | None = None,
        bits: int | None = None,
        hash: str | None = None,  # noqa: A002
        weights: Weights = None,
        racks: Racks = None,
        placement: Literal["hashed", "even"] | None = None,
        seed: int = 0,
        tokens: Mapping[str, Sequence[int]] | None = None,
    ) -> None:
        bits = None if bits is None else whole(bits, "bits", 1, 128)
        is_by_hand = tokens is not None and bits is not None and bits <= _MAX_BITS_BY_HAND
        hash = ("identity-or-xxh3" if is_by_hand else "xxh3") if hash is None else hash_name(hash)  # noqa: A001
        seed = whole(seed, "seed", 0, 2**64 - 1)
        if placement is not None:
            placement = choice(placement, "placement", ("hashed", "even"))
        if nodes is None and tokens is None:
            raise ParameterError("nodes", nodes, "at least one node")
        needs_bits, bits = bits is None and hash != "identity", bits or _BITS.get(hash, 64)
        given = None if tokens is None else _positions(tokens, bits)
        nodes = list(given or ()) if nodes is None else nodes
        names, weights_, racks_ = servers_of(nodes, weights, racks)
        if given is not None:
            require_every_node(given, names, "tokens", "positions")
        if vnodes is None:
            vnodes = max(1, *map(len, given.values())) if given else bits
        vnodes = whole(vnodes, "vnodes", 1, 2**24)
        require_tokens(vnodes * sum(weights_) if given is None else sum(map(len, given.values())))
        self._native = _core.hash_ring(
            names,
            weights_,
            racks_,
            bits=bits,
            hash=hash,
            vnodes=vnodes,
            placement="given" if given is not None else placement or "hashed",
            seed=seed,
            tokens=None if given is None else [given[name] for name in names],
        )
        if given and len(given) > 1 and needs_bits and not (last := int(self.positions[-1])) >> _MAX_BITS_BY_HAND:
            problem = (
                f"is needed, since the tokens end at {last}: on a ring of 2^{bits} positions, one server would get all "
                f"hashed keys. Give bits={last.bit_length() or 1} or more, or use HashRing.assign(nodes, keys, size=)"
            )
            raise ParameterError("bits", None, "the number of bits of a position", problem)

    @staticmethod
    def assign(
        nodes: Positions,
        keys: Positions = (),
        *,
        size: int | None = None,
        copies: int = 1,
        add: Positions = (),
        remove: str | int | Sequence[str | int] = (),
        clockwise: bool = True,
    ) -> RingAssignment:
        """Assign keys to nodes on a ring where all positions are given, as in an exercise. Nothing is hashed.

        Parameters
        ----------
        nodes, keys : str, mapping or sequence
            Positions with names, as in ``"A=10, B=40"`` or ``{"A": 10}``, or without: ``"12, 58.5"``. Chord's ``"N8"``
            and ``"K54"`` are both. A node may have several positions: ``"A: 10, 50; B: 30"``.
        size : int, optional
            The length of the ring, such as 100, 360 or ``2**6``. Positions wrap around. Shares and plots need it.
            Positions in degrees imply 360.
            If a node has a negative position, as in Cassandra, the ring starts at ``-size / 2``.
        copies : int
            The number of distinct nodes that store each key.
        add : str, mapping or sequence
            The nodes that then join, with their positions.
        remove : str, int or sequence
            The names of the nodes that then leave.
        clockwise : bool
            Whether a key belongs to the first node at or above its position, or else at or below it.

        Examples
        --------
        >>> import distlab as dl
        >>> print(dl.hashing.HashRing.assign("A=10, B=60, C=85", "12, 70, 190", size=100, remove="B"))
        key  position          before  node  moved
        12   12                B       C     yes
        70   70                C       C
        190  190 mod 100 = 90  A       A
        node  ranges    share  keys
        A     (85, 10]  0.25   190
        C     (10, 85]  0.75   12, 70
        """
        return assign(nodes, keys, size, copies, add, remove, clockwise=flag(clockwise, "clockwise"))

    @classmethod
    def of_layout(cls, layout: Sequence[str], bits: int = 64, hash: str | None = None) -> HashRing:  # noqa: A002
        """Create a ring with evenly spaced virtual nodes of these servers, in this order, the first at position 0.

        As with ``tokens``, integer keys are positions on a ring of up to 16 ``bits``, unless you give a ``hash``.

        Examples
        --------
        The lecture notes' ring with two virtual nodes for each server: when D leaves, B and C share its load.

        >>> import distlab as dl
        >>> ring = dl.hashing.HashRing.of_layout("BADCABCD", bits=9)
        >>> ring.remove("D")
        >>> ring.shares()
        {'B': 0.375, 'A': 0.25, 'C': 0.375}
        """
        bits = whole(bits, "bits", 1, 128)
        if not isinstance(layout, Sequence) or isinstance(layout, bytes | bytearray):
            raise ParameterTypeError("layout", layout, "a sequence of names")
        if not 0 < len(layout) <= 2**bits:
            raise ParameterError("layout", layout, "from 1 to 2^bits names")
        tokens: dict[str, list[int]] = {}
        for i, name in enumerate(layout):
            text(name, f"layout[{i}]", "names as strings")
            tokens.setdefault(name, []).append((i << bits) // len(layout))
        return cls(tokens=tokens, bits=bits, hash=hash)

    @classmethod
    def ketama(
        cls,
        nodes: Nodes,
        weights: Weights = None,
        weighted: bool = True,
        hash: Literal["md5", "one-at-a-time"] | None = None,  # noqa: A002
    ) -> HashRing:
        """Create the ring of memcached clients that use libmemcached (pylibmc, PHP, Ruby), bit for bit.

        Parameters
        ----------
        nodes, weights
            As for any ring. Names are ``"host:port"``, ``"host"``, or the path of a socket; the standard port, 11211,
            is not hashed. Servers must be in the same order as in the client.
        weighted : bool
            True is ``KETAMA_WEIGHTED`` (pylibmc: ``ketama_weighted``): four 32-bit positions from each MD5 hash of
            ``f"{host}-{i}"``, 160 for each server on average, more or fewer by weight. False is ``KETAMA``
            (``ketama``): 100 positions for each server, one from each hash.
        hash : {"md5", "one-at-a-time"}, optional
            The hash function that the client uses for keys and positions, if ``weighted`` is False; ``"one-at-a-time"``
            by default, as in clients. With ``weighted`` it is always MD5.

        Raises
        ------
        ParameterError
            If there are weights without ``weighted``: libmemcached turns it on with the first weight above 1.

        Notes
        -----
        Integer keys are hashed as their decimal digits. Other libraries with a "ketama" ring differ:

        - for Richard Jones's original C library, see :meth:`libketama`;
        - spymemcached hashes ``host/address:port``, whatever the port, unless its ``KetamaNodeKeyFormatter`` is set to
          ``LIBMEMCACHED``;
        - twemproxy has the same positions, but hashes keys with FNV-1a unless its configuration says ``hash: md5``;
        - uhashring: :meth:`uhashring` with ``ketama=True``.

        Examples
        --------
        >>> import distlab as dl
        >>> ring = dl.hashing.HashRing.ketama(["10.0.1.1:11211", "10.0.1.2:11211", "10.0.1.3:11212"])
        >>> ring.lookup("foo"), ring.position("foo")
        ('10.0.1.1:11211', 3675831724)
        """
        if not flag(weighted, "weighted"):
            if hash is not None:
                hash = choice(hash, "hash", ("md5", "one-at-a-time"))  # noqa: A001
            hashed = "ketama" if hash == "md5" else "one-at-a-time"
            return cls._of_library(nodes, weights, "ketama-unweighted", hashed, 32, 100)
        if hash is not None:
            hash = choice(hash, "hash", ("md5",))  # noqa: A001
        return cls._of_library(nodes, weights, "ketama", "ketama", 32, 40)

    @classmethod
    def libketama(cls, nodes: Nodes, weights: Weights = None) -> HashRing:
        """Create the ring of Richard Jones's libketama, the original ketama library, bit for bit.

        It differs from :meth:`ketama` in two ways: names are always hashed with their port, and the number of positions
        is rounded differently. With 25 equal servers, each has 160 positions here and 156 with :meth:`ketama`. Weights
        correspond to the memory column of libketama's server file.

        Examples
        --------
        >>> import distlab as dl
        >>> ring = dl.hashing.HashRing.libketama([f"10.0.0.{i}:11211" for i in range(1, 26)])
        >>> len(ring.positions), ring.lookup("key:54")
        (4000, '10.0.0.14:11211')
        """
        return cls._of_library(nodes, weights, "libketama", "ketama", 32, 40)

    @classmethod
    def uhashring(
        cls, nodes: Nodes, weights: Weights = None, vnodes: int | None = None, ketama: bool = False
    ) -> HashRing:
        """Create the ring of ``uhashring.HashRing(nodes)`` (version 2.5), bit for bit.

        By default each server has 160 positions, each the whole MD5 hash of ``f"{name}-{i}"``. With ``ketama``, the
        ring is that of ``hash_fn="ketama"``: as :meth:`libketama`, but a key at the position of a virtual node belongs
        to the next one. Integer keys are hashed as their decimal digits.

        Examples
        --------
        >>> import distlab as dl
        >>> ring = dl.hashing.HashRing.uhashring(["node1", "node2", "node3"])
        >>> ring.lookup("coconut")
        'node2'
        """
        if flag(ketama, "ketama"):
            return cls._of_library(nodes, weights, "uhashring-ketama", "ketama", 32, 40 if vnodes is None else vnodes)
        return cls._of_library(nodes, weights, "uhashring", "md5", 128, 160 if vnodes is None else vnodes)

    def _require_room_to_change(self, added_weight: float = 0.0, /) -> None:
        super()._require_room_to_change()
        _, _, vnodes, rule = self._native.ring_settings()
        if rule != "given" and "ketama" not in rule:
            require_tokens(vnodes * (sum(self._native.weights()) + added_weight))

    @classmethod
    def _of_library(cls, nodes: Nodes, weights: Weights, rule: str, hash_: str, bits: int, vnodes: int) -> HashRing:
        servers = servers_of(nodes, weights)
        vnodes = whole(vnodes, "vnodes", 1, 2**24)
        # Ketama divides four points for each of its hashes among the servers, whatever the scale of their weights.
        require_tokens(vnodes * (4 * len(servers[0]) if "ketama" in rule else sum(servers[1])))
        return cls._of(_core.hash_ring(*servers, bits=bits, hash=hash_, vnodes=vnodes, placement=rule, seed=0))

    @property
    def bits(self) -> int:
        """The number of bits of a position: the ring has 2^bits positions."""
        return self._native.ring_settings()[0]

    @property
    def hash(self) -> str:
        """The name of the hash function."""
        return self._native.ring_settings()[1]

    @property
    def vnodes(self) -> int:
        """The number of virtual nodes of a server with weight 1."""
        return self._native.ring_settings()[2]

    @property
    def placement(self) -> str:
        """How virtual nodes are positioned: ``"hashed"``, ``"even"``, ``"given"``, or the name of a library."""
        return self._native.ring_settings()[3]

    @property
    def racks(self) -> dict[str, str | None]:
        """The rack of each server."""
        return dict(zip(self._native.nodes(), self._native.racks(), strict=True))

    @property
    def positions(self) -> npt.NDArray[Any]:
        """The positions of the virtual nodes, in order: uint64, or Python integers on rings of more than 64 bits."""
        return self._position_array(self._native.points()[0])

    @property
    def owners(self) -> npt.NDArray[np.int32]:
        """The server of each virtual node, as an index into ``nodes``, in the order of ``positions``."""
        return np.array(self._native.points()[1], np.int32)

    def tokens(self, node: str) -> npt.NDArray[Any]:
        """Return the positions of a server's virtual nodes, in the order in which they were assigned."""
        return self._position_array(self._native.tokens(text(node, "node", "the name of a node")))

    def position(self, key: Key) -> int:
        """Return the position of a key on the ring, from 0 to 2^bits - 1."""
        return self._native.position(key)

    def _position_array(self, numbers: list[int]) -> npt.NDArray[Any]:
        return np.array(numbers, np.uint64 if self.bits <= 64 else object)

    def ranges(self, node: str | None = None) -> list[Range]:
        """Return the ranges of positions that belong to a server, or those of all servers.

        Adjacent ranges of one server are merged. If virtual nodes share a position, only the one that owns it has a
        range.
        """
        if node is not None and text(node, "node", "the name of a node") not in self:
            raise UnknownNode(node, tuple(self.nodes))
        nodes, whole_ring = self.nodes, 2**self.bits
        found = zip(*self._native.ranges(), strict=True)
        return [
            Range(first, last, nodes[owner], (last - first) % whole_ring + 1)
            for first, last, owner in found
            if node is None or nodes[owner] == node
        ]

    def shares(self) -> dict[str, float]:
        """Return the fraction of the ring that each server owns. The fractions add up to 1."""
        self._refuse_custom("ring", "shares()")
        return dict(zip(self.nodes, self._native.shares().tolist(), strict=True))

    def preference_list(self, key: Key, n: int, racks: bool = True) -> list[str]:
        """Return the servers that store the ``n`` replicas of a key: the first distinct servers clockwise from it.

        Parameters
        ----------
        key : int, str, bytes or UUID
            The key.
        n : int
            The number of copies, at most the number of servers.
        racks : bool
            Whether to use as many racks as possible, in the order of Cassandra's ``NetworkTopologyStrategy``: a server
            whose rack has a copy already is skipped, unless there are fewer racks than copies. Has no effect on a ring
            without racks.

        Examples
        --------
        >>> import distlab as dl
        >>> ring = dl.hashing.HashRing(
        ...     list("ABCD"), vnodes=1, bits=9, placement="even", hash="identity", racks=list("xxyy"))
        >>> ring.preference_list(100, 3), ring.preference_list(300, 3), ring.preference_list(300, 3, racks=False)
        (['B', 'C', 'D'], ['D', 'A', 'B'], ['D', 'A', 'B'])
        >>> ring.preference_list(400, 2), ring.preference_list(400, 2, racks=False)
        (['A', 'C'], ['A', 'B'])
        """
        return self._native.preference_list(key, self._copies(n), flag(racks, "racks"))

    def preference_lists(self, keys: Keys, n: int, racks: bool = True) -> npt.NDArray[np.int32]:
        """Return the preference lists of many keys: indices into ``nodes``, in an array of shape ``(len(keys), n)``."""
        if self._is_custom:
            return replicas_of(self, keys, self._copies(n), **({} if flag(racks, "racks") else {"racks": False}))
        (kind, data, width), copies = column(keys), self._copies(n)
        fits(4 * copies * key_count((kind, data, width)), "n", copies)
        return self._native.preference_lists((kind, data, width), copies, flag(racks, "racks"))

    def __len__(self) -> int:
        # Each preference list asks, so the names are not converted.
        return self._native.node_count() if self._is_native else super().__len__()

    def _copies(self, n: int) -> int:
        return whole(n, "n", 1, len(self))

    def load(self, keys: Keys, copies: int = 1) -> Load:
        """Count the keys on each server, and measure how even the load is. With several copies, each is counted."""
        if whole(copies, "copies", 1, len(self)) == 1:
            return super().load(keys)
        found = self.preference_lists(keys, copies)
        counts = np.bincount(found.ravel(), minlength=len(self)).astype(np.int64)
        return load_of(self.nodes, counts, np.array(self._native.weights()))

    def add(
        self,
        nodes: Nodes,
        weights: Weights = None,
        racks: Racks = None,
        tokens: Mapping[str, Sequence[int]] | None = None,
    ) -> None:
        """Add one server, or several at once. ``tokens`` gives the positions of their virtual nodes.

        Raises
        ------
        ParameterError
            If a name exists already, a weight is not above zero, or there is no free position. Nothing is changed then.
        """
        if tokens is None:
            super().add(nodes, weights, racks)
            return
        names, weights_, racks_ = servers_of(self._require_names(nodes), weights, racks)
        given = _positions(tokens, self.bits)
        require_every_node(given, names, "tokens", "positions")
        self._native.add_given(names, weights_, racks_, [given[name] for name in names])

    def plot(self, ax: Axes | None = None, **options: Any) -> Axes:
        """Plot which server owns which part of the ring: see :func:`distlab.plot.ring`."""
        from .. import plot

        return plot.ring(self, ax, **options)

    _servers = staticmethod(servers_of)

    def _summary(self) -> str:
        bits, hash_, vnodes, placement = self._native.ring_settings()
        return f"{vnodes} vnodes each, {bits} bits, {hash_}, {placement}"


def _positions(tokens: Mapping[str, Sequence[int]], bits: int) -> dict[str, list[int]]:
    if not isinstance(tokens, Mapping):
        raise ParameterTypeError("tokens", tokens, "a mapping of names to positions")
    found = {}
    for name, given in tokens.items():
        text(name, "tokens", "a mapping of names to positions")
        place = f"tokens[{name!r}]"
        if not isinstance(given, Sequence | np.ndarray) or isinstance(given, str | bytes) or np.ndim(given) != 1:
            raise ParameterTypeError(place, given, "a sequence of positions")
        found[name] = [whole(it, place, 0, 2**bits - 1) for it in given]
    return found
