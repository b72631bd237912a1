"""Alternatives to the hash ring, with the same operations."""

from __future__ import annotations

from typing import Any

import numpy as np
import numpy.typing as npt

from .. import _core
from .._support._room import fits
from .._support._rules import Rules, not_with, refused
from ..errors._overrides import bypasses
from ..units import called, choice
from ._keys import Key, Keys, column, key_count
from ._servers import (
    Nodes,
    Servers,
    Weights,
    equal_servers_of,
    hash_name,
    number,
    rackless_servers_of,
    require_tokens,
    whole,
)
from .measure import Load, load_of
from .placement import OVERRIDE_LOOKUP, Placement
from .ring import HashRing

__all__ = [
    "AlphabeticalRanges",
    "BoundedLoadRing",
    "Jump",
    "Maglev",
    "Modulo",
    "MultiProbe",
    "RandomTable",
    "Rendezvous",
]


def _native_placement(kind: str, servers: Servers, hash_: str, seed: int = 0, size: int = 0) -> _core.Placement:
    hash_ = hash_name(hash_)
    names, weights, _ = servers
    fits(4 * size, "the size of the table", size, threads=1)
    return _core.other_placement(kind, names, weights, hash=hash_, seed=whole(seed, "seed", 0, 2**64 - 1), size=size)


class _Weighted(Placement):
    """Base class of the placements that support weights but not racks."""

    _servers = staticmethod(rackless_servers_of)


class Modulo(Placement):
    """Modulo hashing: the server is the hash of the key modulo the number of servers.

    The load is balanced and no table is needed, but nearly all keys move when a server joins or leaves: n/(n+1) of them
    when the (n+1)th server joins, where 1/(n+1) would be enough. When a server leaves, all servers after it in the list
    are renumbered.

    Parameters
    ----------
    nodes : int, iterable of str
        The number of servers, or their names. The server at index ``i`` gets the keys with remainder ``i``.
    hash : str
        As for :class:`HashRing`; ``"identity"`` for integers that are already hashes.

    Examples
    --------
    The lecture notes' example (figure 2.49): one of four servers with 16 shards fails. Only its four shards have to
    move, but ten do.

    >>> import distlab as dl
    >>> before = dl.hashing.Modulo(4, hash="identity")
    >>> after = dl.hashing.Modulo(3, hash="identity")
    >>> before.moved(after, range(16))
    <Movement of 10 of 16 keys (62.50%), 6 unnecessary>
    >>> [shard for shard, moves in enumerate(before.moved(after, range(16)).mask) if not moves]
    [0, 1, 2, 12, 13, 14]
    """

    def __init__(self, nodes: Nodes, hash: str = "xxh3") -> None:  # noqa: A002
        self._native = _native_placement("modulo", equal_servers_of(nodes), hash)


class Jump(Placement):
    """Jump consistent hash (Lamping and Veach 2014): balanced, without a table, and with the fewest keys moved.

    The algorithm only numbers the servers, so only the last one can leave without moving the keys of others. When
    another one leaves, the last server takes its place, and about 2/n of the keys move instead of 1/n.

    Parameters
    ----------
    nodes : int, iterable of str
        The number of servers, or their names. The paper's bucket numbers are indices into this list.
    hash : str
        As for :class:`HashRing`. With ``"identity"``, integer keys are used as they are, and give the same results as
        the paper's C++ code.

    Notes
    -----
    A lookup takes O(ln n) divisions.

    Examples
    --------
    >>> import distlab as dl
    >>> int(dl.hashing.Jump(100_001, hash="identity").lookup_many([2201])[0])
    22152
    """

    def __init__(self, nodes: Nodes, hash: str = "xxh3") -> None:  # noqa: A002
        self._native = _native_placement("jump", equal_servers_of(nodes), hash)


class Rendezvous(_Weighted):
    """Rendezvous hashing (Thaler and Ravishankar 1998): a key belongs to the server with the highest hash for it.

    It needs no table and no virtual nodes, follows weights exactly, and moves no key unnecessarily. But a lookup takes
    O(n), since it computes a hash for each server.

    Parameters
    ----------
    nodes : int, iterable of str, or mapping of str to float
        The number of servers, their names, or their names with their weights.
    weights : mapping or sequence, optional
        The servers' shares of the keys, relative to each other; 1 by default.
    hash : str
        As for :class:`HashRing`.
    seed : int
        The seed of the hashes.

    Examples
    --------
    >>> import distlab as dl
    >>> scheme = dl.hashing.Rendezvous({"small": 1, "large": 3})
    >>> 0.74 < scheme.load(range(100_000))["large"] / 100_000 < 0.76
    True
    """

    def __init__(self, nodes: Nodes, weights: Weights = None, hash: str = "xxh3", seed: int = 0) -> None:  # noqa: A002
        self._native = _native_placement("rendezvous", rackless_servers_of(nodes, weights), hash, seed)


@bypasses("table", advice=OVERRIDE_LOOKUP)
class Maglev(_Weighted):
    """Maglev hashing (Eisenbud et al. 2016): servers take turns to fill a lookup table, each in its own order.

    Without weights, each server has the same number of entries, or one more. When a server joins or leaves, slightly
    more keys move than necessary. The servers take their turns in the order of their names, so the table does not
    depend on the order in which they are listed or added.

    Parameters
    ----------
    nodes : int, iterable of str, or mapping of str to float
        The number of servers, their names, or their names with their weights.
    size : int
        The number of table entries: a prime number, at least a hundred times the number of servers for 1 % of
        imbalance.
    weights : mapping or sequence, optional
        The servers' shares of the keys, relative to each other; 1 by default.
    hash : str
        As for :class:`HashRing`.
    seed : int
        The seed of the servers' orders.

    Examples
    --------
    >>> import distlab as dl, numpy as np
    >>> maglev = dl.hashing.Maglev(3, size=7)
    >>> sorted(np.bincount(maglev.table).tolist())
    [2, 2, 3]
    """

    def __init__(
        self,
        nodes: Nodes,
        size: int = 65_537,
        weights: Weights = None,
        hash: str = "xxh3",  # noqa: A002
        seed: int = 0,
    ) -> None:
        servers = rackless_servers_of(nodes, weights)
        self._native = _native_placement("maglev", servers, hash, seed, whole(size, "size", 2, 2**26))

    @property
    def table(self) -> npt.NDArray[np.int32]:
        """The server of each table entry, as an index into ``nodes``."""
        return self._native.table()


class MultiProbe(Placement):
    """Multi-probe consistent hashing (Appleton and O'Reilly 2015): one point per server, several probes per key.

    Each hash (*probe*) of a key is a position on the ring. The key belongs to the server that is closest after any of
    them. No key moves unnecessarily.

    Parameters
    ----------
    nodes : int, iterable of str
        The number of servers, or their names.
    probes : int
        The number of probes per key, from 1 to 1024. With the default of 21, the most loaded server has about 1.05
        times the mean load.
    hash : str
        As for :class:`HashRing`.
    seed : int
        The seed of the servers' positions.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.hashing.MultiProbe(10).load(range(100_000)).max_over_mean < dl.hashing.HashRing(
    ...     10, vnodes=1).load(range(100_000)).max_over_mean
    True
    """

    def __init__(self, nodes: Nodes, probes: int = 21, hash: str = "xxh3", seed: int = 0) -> None:  # noqa: A002
        servers = equal_servers_of(nodes)
        self._native = _native_placement("multi-probe", servers, hash, seed, whole(probes, "probes", 1, 1024))


@bypasses("table", advice=OVERRIDE_LOOKUP)
class RandomTable(_Weighted):
    """Random assignment of shards to servers: balanced, but the table of shards must be stored.

    A server that joins gets random shards from all others, and one that leaves gives its shards to random others; no
    other shards move. The assignment therefore depends on the order of joins and leaves.

    Parameters
    ----------
    nodes : int, iterable of str, or mapping of str to float
        The number of servers, their names, or their names with their weights.
    shards : int
        How many shards there are. The shard of a key is its hash modulo this number.
    weights : mapping or sequence, optional
        The servers' shares of the keys, relative to each other; 1 by default.
    hash : str
        As for :class:`HashRing`.
    seed : int
        The seed of the random assignment.

    Examples
    --------
    >>> import distlab as dl
    >>> before = dl.hashing.RandomTable(4)
    >>> after = before.copy()
    >>> after.remove("n1")
    >>> before.moved(after, range(1000)).unnecessary
    0
    """

    def __init__(
        self,
        nodes: Nodes,
        shards: int = 65_536,
        weights: Weights = None,
        hash: str = "xxh3",  # noqa: A002
        seed: int = 0,
    ) -> None:
        servers = rackless_servers_of(nodes, weights)
        self._native = _native_placement("random-table", servers, hash, seed, whole(shards, "shards", 1, 2**26))

    @property
    def table(self) -> npt.NDArray[np.int32]:
        """The server of each shard, as an index into ``nodes``."""
        return self._native.table()


@bypasses("boundaries", "range_owners", advice=OVERRIDE_LOOKUP)
@Rules(sample=refused(not_with("boundaries")))
class AlphabeticalRanges(Placement):
    """Range partitioning: each server has a range of keys in alphabetical order, so neighbouring keys stay together.

    Text and bytes are ordered lexicographically, and integers by value. Each of the two key spaces is divided into one
    range per server. A new server takes the upper half of the range with the most keys in the sample. When a server
    leaves, its range is merged into the range below it, or above it for the lowest range.

    Parameters
    ----------
    nodes : int, iterable of str
        The number of servers, or their names, from the lowest range to the highest.
    boundaries : iterable of keys, optional
        The first key of each range but the first; all text or all integers.
    sample : array or iterable of keys, optional
        Keys to divide evenly among the ranges, as an alternative to ``boundaries``. If neither is given, text is
        divided evenly from a to z, and integers up to 2^64.

    Examples
    --------
    >>> import distlab as dl
    >>> ranges = dl.hashing.AlphabeticalRanges(["A-M", "N-Z"])
    >>> ranges.lookup("apple"), ranges.lookup("zebra"), ranges.boundaries()
    ('A-M', 'N-Z', [b'n'])
    """

    def __init__(self, nodes: Nodes, boundaries: Keys | None = None, sample: Keys | None = None) -> None:
        names, weights, _ = equal_servers_of(nodes)
        by, given = ("sample", [] if sample is None else sample) if boundaries is None else ("boundaries", boundaries)
        keys = column(given, by)
        with called(by, "keys"), called(by, "boundaries"):
            self._native = _core.alphabet(names, weights, by, keys)

    def boundaries(self, of: str = "text") -> list[Any]:
        """Return the first key of every range except the first. ``of`` is ``"text"`` (as bytes) or ``"integers"``."""
        of = choice(of, "of", ("text", "integers"))
        found = self._native.boundaries()
        return list(found[0] if of == "text" else found[2])

    def range_owners(self, of: str = "text") -> list[str]:
        """Return the server of each range. ``of`` is ``"text"`` or ``"integers"``."""
        of = choice(of, "of", ("text", "integers"))
        found = self._native.boundaries()
        return [self.nodes[it] for it in (found[1] if of == "text" else found[3])]


@bypasses(
    "lookup",
    "place",
    "capacity",
    "capacity_for",
    "epsilon",
    advice="Subclass dl.hashing.HashRing, and count the keys in your lookup(key)",
)
class BoundedLoadRing(_Weighted):
    """Consistent hashing with bounded loads (Mirrokni, Thorup, Zadimoghaddam 2018).

    A key goes to the next server clockwise on the ring that is not full. With K keys, a server of weight w never has
    more than ``ceil((1 + epsilon) * K * w / W)``, where W is the sum of all weights.

    ``place`` and ``release`` track the stored keys. Releasing a key can lower the capacities, and servers that exceed
    theirs then move keys to other servers. When servers join or leave, all keys are placed again in their original
    order. ``lookup`` returns the server that holds a key, or would receive it. ``lookup_many``, ``load`` and ``moved``
    ignore the stored keys: they show where the given keys would go if they were placed in order on an empty ring.

    Parameters
    ----------
    nodes : int, iterable of str, or mapping of str to float
        The number of servers, their names, or their names with their weights.
    epsilon : float
        How much more than its fair share a server may hold, as a fraction above 0: 0.25 means 25 %.
    vnodes, bits, hash, weights, seed
        As for :class:`HashRing`.

    Examples
    --------
    >>> import distlab as dl
    >>> ring = dl.hashing.BoundedLoadRing(list("ABCD"), epsilon=0.25)
    >>> servers = ring.place_many(range(100))
    >>> ring.loads.counts.max() <= 32, ring.capacity["A"]
    (np.True_, 32)
    """

    def __init__(
        self,
        nodes: Nodes,
        epsilon: float = 0.25,
        vnodes: int | None = None,
        bits: int = 64,
        hash: str = "xxh3",  # noqa: A002
        weights: Weights = None,
        seed: int = 0,
    ) -> None:
        names, weights_, racks = rackless_servers_of(nodes, weights)
        bits = whole(bits, "bits", 1, 128)
        vnodes = bits if vnodes is None else whole(vnodes, "vnodes", 1, 2**24)
        require_tokens(vnodes * sum(weights_))
        self._native = _core.hash_ring(
            names,
            weights_,
            racks,
            bits=bits,
            hash=hash_name(hash),
            vnodes=vnodes,
            placement="hashed",
            seed=whole(seed, "seed", 0, 2**64 - 1),
            epsilon=number(epsilon, "epsilon"),
        )

    @property
    def epsilon(self) -> float:
        """How much more than its fair share a server may hold, as a fraction."""
        return self._native.bounds(None)[2]

    def place(self, key: Key) -> str:
        """Assign a key to a server, and return the server. A key that is already placed stays where it is."""
        return self._native.place(key)

    def place_many(self, keys: Keys) -> npt.NDArray[np.int32]:
        """Assign many keys to servers, in order. If any key is invalid, none is assigned.

        The capacities grow with the number of keys. Early keys may therefore be placed further along the ring than
        :meth:`lookup_many` shows, which uses the final capacities from the start.
        """
        taken = column(keys)
        fits(250 * key_count(taken), "the number of keys", key_count(taken))  # the ring keeps each key
        return self._native.place_many(taken)

    def release(self, key: Key) -> int:
        """Remove a key, and return the number of other keys that moved because the capacities shrank.

        Raises
        ------
        ParameterError
            If the key was not placed.
        """
        return self._native.release(key)

    @property
    def loads(self) -> Load:
        """The number of keys on each server."""
        return load_of(self.nodes, self._native.bounds(None)[0], np.array(self._native.weights()))

    @property
    def capacity(self) -> dict[str, int]:
        """The maximum number of keys that each server may hold, for the current number of keys."""
        return dict(zip(self.nodes, self._native.bounds(None)[1].tolist(), strict=True))

    def capacity_for(self, keys: int) -> dict[str, int]:
        """Return the capacity of each server when the ring holds ``keys`` keys in total."""
        found = self._native.bounds(whole(keys, "keys", 0, 2**53))[1]
        return dict(zip(self.nodes, found.tolist(), strict=True))

    def _summary(self) -> str:
        loads, _, epsilon = self._native.bounds(None)
        return f"{int(loads.sum())} keys, epsilon {epsilon:g}"


BY_NAME: dict[str, type[Placement]] = {
    "ring": HashRing,
    "bounded": BoundedLoadRing,
    "multi-probe": MultiProbe,
    "rendezvous": Rendezvous,
    "maglev": Maglev,
    "jump": Jump,
    "random-table": RandomTable,
    "ranges": AlphabeticalRanges,
    "modulo": Modulo,
}
