"""Dynamo's three partitioning strategies: how balanced the load is, and how much metadata it takes."""

from __future__ import annotations

import html
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np
import numpy.typing as npt

from .. import _core, units
from .._compat._saved import Savable, savable
from .._support._room import collected, fits
from .._support._tables import table
from ..errors import ParameterError, ParameterTypeError
from ..errors._overrides import bypasses
from ..units import Size, text
from ._keys import Key, Keys, column
from ._servers import Nodes, Racks, Weights, equal_servers_of, hash_name, names_of, whole
from .measure import Load, load_of
from .placement import OVERRIDE_LOOKUP, Placement, replicas_of

if TYPE_CHECKING:
    from matplotlib.axes import Axes

__all__ = [
    "DYNAMO_FIGURE_8",
    "DynamoFigure",
    "EqualPartitions",
    "Transfer",
    "dynamo_efficiency",
    "dynamo_figure",
    "dynamo_loads",
    "dynamo_metadata",
]

_Floats = npt.NDArray[np.float64]

_SIZES = (60, 120, 240, 480, 960, 1920, 3840, 7680, 15360, 30720)
_STRATEGY_1 = (0.521, 0.609, 0.690, 0.759, 0.821, 0.869, 0.909, 0.930, 0.950, 0.960)
_STRATEGY_3 = (0.861, 0.869, 0.901, 0.920, 0.941, 0.960, 0.971, 0.981, 0.981, 0.990)

#: Figure 8 of the Dynamo paper: for strategies 1 and 3, the size of the metadata (S*T tokens, or Q partitions) and
#: the load-balancing efficiency published for it. Read off the vector graphic: 30 nodes, 3 copies.
DYNAMO_FIGURE_8: Mapping[int, Mapping[int, float]] = {
    1: dict(zip(_SIZES, _STRATEGY_1, strict=True)),
    3: dict(zip(_SIZES, _STRATEGY_3, strict=True)),
}


def dynamo_loads(
    strategy: int,
    nodes: int = 30,
    copies: int = 3,
    *,
    tokens: int | None = None,
    partitions: int | None = None,
    rings: int = 1,
    seed: int = 0,
) -> _Floats:
    """Return the share of the key space that each node stores, on random rings.

    Parameters
    ----------
    strategy : {1, 2, 3}
        The strategy, as numbered in the paper. 1: ``tokens`` random tokens for each node, with partitions between them.
        2: the same tokens, but ``partitions`` equal partitions, each stored by the first nodes after its end. 3:
        ``partitions`` equal partitions, the same number for each node, assigned at random; copies are on the owners of
        the next partitions.
    nodes, copies : int
        The number of nodes, and of copies of each key: S and N in the paper.
    tokens : int
        The number of tokens of each node, T in the paper; for strategies 1 and 2.
    partitions : int
        The total number of partitions, Q in the paper; for strategies 2 and 3.
    rings : int
        How many random rings to generate.
    seed : int
        The seed of the rings.

    Returns
    -------
    numpy.ndarray of float64, shape (rings, nodes)
        One row for each ring. Every row adds up to ``copies``.

    Raises
    ------
    ParameterError, ParameterTypeError
        If there are more copies than nodes, fewer partitions than nodes (strategy 3), or a parameter is missing or not
        needed.

    Notes
    -----
    O(P log P) for each ring of P tokens or partitions. Source: DeCandia et al., Dynamo, SOSP 2007, section 6.2.

    Examples
    --------
    >>> import distlab as dl
    >>> loads = dl.hashing.dynamo_loads(3, nodes=4, copies=2, partitions=64)
    >>> loads.shape, float(loads.sum().round(9))
    ((1, 4), 2.0)
    """
    strategy = whole(strategy, "strategy", 1, 3)
    for name, value, needed in (("tokens", tokens, strategy != 3), ("partitions", partitions, strategy != 1)):
        if needed == (value is None):
            raise ParameterError(name, value, f"{'a number' if needed else 'None'} with strategy {strategy}")
    nodes, copies = whole(nodes, "nodes", 1, 2**20), whole(copies, "copies", 1, 2**20)
    tokens = 0 if tokens is None else whole(tokens, "tokens", 1, 2**26)
    partitions = 0 if partitions is None else whole(partitions, "partitions", 1, 2**26)
    rings = whole(rings, "rings", 1, 2**26)
    if nodes * tokens <= 2**26 and nodes * rings <= 2**28:  # the native module refuses more
        size = nodes * (40 * tokens + 8 * rings) + 4 * partitions * (strategy == 3)
        fits(size, "(nodes, tokens, partitions, rings)", (nodes, tokens, partitions, rings))
    return _core.dynamo_loads(strategy, nodes, copies, tokens, partitions, rings, whole(seed, "seed", 0, 2**64 - 1))


def dynamo_efficiency(
    strategy: int,
    nodes: int = 30,
    copies: int = 3,
    *,
    tokens: int | None = None,
    partitions: int | None = None,
    rings: int = 1,
    seed: int = 0,
) -> _Floats:
    """Return the load-balancing efficiency of random rings: the mean load divided by the highest.

    Parameters
    ----------
    strategy, nodes, copies, tokens, partitions, rings, seed
        As for :func:`dynamo_loads`.

    Returns
    -------
    numpy.ndarray of float64, shape (rings,)

    Examples
    --------
    >>> import distlab as dl
    >>> found = dl.hashing.dynamo_efficiency(1, tokens=128, rings=60)
    >>> bool(abs(found.mean() - dl.hashing.DYNAMO_FIGURE_8[1][30 * 128]) < 0.02)
    True
    """
    loads = dynamo_loads(strategy, nodes, copies, tokens=tokens, partitions=partitions, rings=rings, seed=seed)
    found: _Floats = loads.mean(axis=1) / loads.max(axis=1)
    return found


def dynamo_metadata(
    strategy: int,
    nodes: int = 30,
    *,
    tokens: int | None = None,
    partitions: int | None = None,
    token_bytes: Size | None = None,
    node_bytes: Size = 2,
) -> tuple[int, int]:
    """Return the size of the metadata that every node stores: entries and bytes.

    With strategies 1 and 2, a node stores the position and the node of each of the S*T tokens. With strategy 3, it
    stores the node of each of the Q partitions, whose positions follow from their numbers.

    Parameters
    ----------
    strategy : {1, 2, 3}
        The strategy, as numbered in the paper.
    nodes : int
        The number of nodes, S in the paper.
    tokens : int
        The number of tokens of each node, T in the paper; for strategies 1 and 2.
    partitions : int
        The total number of partitions, Q in the paper, at least one for each node; for strategy 3. (Strategy 2 does not
        store it.)
    token_bytes : int or str, optional
        The size of a position in bytes, for strategies 1 and 2; by default 16, that of an MD5 hash.
    node_bytes : int or str
        The size of the number of a node in bytes.

    Raises
    ------
    ParameterError, ParameterTypeError
        If a parameter is missing, or not needed with that strategy.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.hashing.dynamo_metadata(1, tokens=100), dl.hashing.dynamo_metadata(3, partitions=3000)
    ((3000, 54000), (3000, 6000))
    """
    nodes, strategy = whole(nodes, "nodes", 1, 2**20), whole(strategy, "strategy", 1, 3)
    unused = {"tokens": tokens, "token_bytes": token_bytes} if strategy == 3 else {"partitions": partitions}
    for name, value in unused.items():
        if value is not None:
            raise ParameterError(name, value, f"None with strategy {strategy}")
    each = units.size(node_bytes, "node_bytes", least=0, most=2**20)
    if strategy == 3:
        if partitions is None:
            raise ParameterError("partitions", None, "a number with strategy 3")
        total = whole(partitions, "partitions", nodes, 2**26)
        return total, total * each
    if tokens is None:
        raise ParameterError("tokens", None, f"a number with strategy {strategy}")
    total = nodes * whole(tokens, "tokens", 1, 2**26)
    return total, total * (
        each + (16 if token_bytes is None else units.size(token_bytes, "token_bytes", least=0, most=2**20))
    )


@dataclass(frozen=True, eq=False, repr=False)
class DynamoFigure(Savable):
    """Figure 8 of the Dynamo paper, reproduced: one row for each point.

    Attributes
    ----------
    strategy : numpy.ndarray of int64
        The strategy of each point: 1, 2 or 3.
    metadata : numpy.ndarray of int64
        The size of the metadata: the total number of tokens (S*T), or of partitions (Q).
    efficiency, deviation : numpy.ndarray of float64
        The load-balancing efficiency (mean load divided by the highest): its mean and standard deviation over the
        rings.
    published : numpy.ndarray of float64
        The efficiency in the paper; nan if it is not known.
    nodes, copies, rings, seed : int
        The parameters of :func:`dynamo_figure`.
    partitions : int or None
        The Q of strategy 2; None without that strategy.
    """

    strategy: npt.NDArray[np.int64]
    metadata: npt.NDArray[np.int64]
    efficiency: _Floats
    deviation: _Floats
    published: _Floats
    nodes: int
    copies: int
    partitions: int | None
    rings: int
    seed: int

    def columns(self) -> dict[str, Any]:
        """Return the columns by name, for a data frame."""
        return {name: getattr(self, name) for name in ("strategy", "metadata", "efficiency", "deviation", "published")}

    def plot(self, ax: Axes | None = None, **options: Any) -> Axes:
        """Plot the figure: see :func:`distlab.plot.dynamo_efficiency`."""
        from .. import plot

        return plot.dynamo_efficiency(self, ax, **options)

    def __repr__(self) -> str:
        known = np.isfinite(self.published)
        off = np.abs(self.efficiency - self.published)[known].max() if known.any() else float("nan")
        return (
            f"<DynamoFigure of {len(self.strategy)} points, {self.nodes} nodes, {self.copies} copies, {self.rings} "
            f"rings each: at most {off:.3f} from the published values>"
        )

    def _repr_html_(self) -> str:
        head = ("strategy", "metadata", "efficiency", "deviation", "published")
        rows = zip(*self.columns().values(), strict=True)
        cells = ((a, b, f"{c:.3f}", f"{d:.3f}", "" if np.isnan(e) else f"{e:.3f}") for a, b, c, d, e in rows)
        return f"<p>{html.escape(repr(self)[1:-1])}</p>" + table(head, cells)


def dynamo_figure(
    sizes: Iterable[int] | None = None,
    strategies: Iterable[int] = (1, 2, 3),
    *,
    nodes: int = 30,
    copies: int = 3,
    partitions: int | None = None,
    rings: int = 60,
    seed: int = 0,
) -> DynamoFigure:
    """Compute load-balancing efficiency against the size of the metadata: figure 8 of the Dynamo paper.

    Parameters
    ----------
    sizes : iterable of int, optional
        The sizes of the metadata: S*T tokens for strategies 1 and 2 (so multiples of ``nodes``), Q partitions for
        strategy 3; by default 2, 4, 8, ... 1024 for each node, as in the paper.
    strategies : iterable of {1, 2, 3}
        The strategies to compare.
    nodes, copies, rings, seed
        As for :func:`dynamo_loads`.
    partitions : int, optional
        The Q of strategy 2, by default 1000; the paper does not give its value. With 1000, strategy 2 is worse than
        strategy 1 when there are more tokens than partitions, as in the paper, which recommends Q >> S*T.

    Raises
    ------
    ParameterError, ParameterTypeError
        If a size does not give each node a whole number of tokens, ``partitions`` is given without strategy 2, ...

    Examples
    --------
    >>> import distlab as dl
    >>> found = dl.hashing.dynamo_figure([60, 960], [1, 3], rings=20)
    >>> found.strategy.tolist(), found.published.tolist()
    ([1, 1, 3, 3], [0.521, 0.821, 0.861, 0.941])
    """
    nodes = whole(nodes, "nodes", 1, 2**20)
    chosen = [whole(it, f"strategies[{at}]", 1, 3) for at, it in enumerate(_nonempty_list(strategies, "strategies"))]
    given = [2 * nodes << doubled for doubled in range(10)] if sizes is None else _nonempty_list(sizes, "sizes")
    metadata_sizes = [whole(it, f"sizes[{at}]", nodes, 2**26) for at, it in enumerate(given)]
    for at, size in enumerate(metadata_sizes):
        if size % nodes and chosen != [3]:
            raise ParameterError(f"sizes[{at}]", size, f"a multiple of the {nodes} nodes for strategies 1 and 2")
    if 2 in chosen:
        partitions = 1000 if partitions is None else whole(partitions, "partitions", 1, 2**26)
    elif partitions is not None:
        raise ParameterError("partitions", partitions, "None unless strategy 2 is included")
    rows = []
    for strategy in chosen:
        for size in metadata_sizes:
            options: dict[str, Any] = {"rings": rings, "seed": seed}
            if strategy != 3:
                options["tokens"] = size // nodes
            if strategy != 1:
                options["partitions"] = size if strategy == 3 else partitions
            found = dynamo_efficiency(strategy, nodes, copies, **options)
            known = DYNAMO_FIGURE_8.get(strategy, {}) if (nodes, copies) == (30, 3) else {}
            rows.append((strategy, size, found.mean(), found.std(ddof=rings > 1), known.get(size, np.nan)))
    columns = [np.array(it) for it in zip(*rows, strict=True)]
    return DynamoFigure(
        strategy=columns[0].astype(np.int64),
        metadata=columns[1].astype(np.int64),
        efficiency=columns[2],
        deviation=columns[3],
        published=columns[4],
        nodes=nodes,
        copies=copies,
        partitions=partitions,
        rings=rings,
        seed=seed,
    )


def _nonempty_list(given: Any, parameter: str) -> list[Any]:
    """Return ``given`` as a non-empty list."""
    if isinstance(given, str | bytes | bytearray):
        raise ParameterTypeError(parameter, given, "a sequence of integers")
    try:
        found = collected(given, parameter)
    except TypeError:
        raise ParameterTypeError(parameter, given, "a sequence of integers") from None
    if not found:
        raise ParameterError(parameter, given, "at least one integer")
    return found


@savable
class Transfer(NamedTuple):
    """The transfer of a partition to another node.

    Attributes
    ----------
    partition : int
        The number of the partition.
    source, target : str
        The old and the new owner.
    """

    partition: int
    source: str
    target: str


@bypasses("partition", "partition_many", "owners", "join", "leave", advice=OVERRIDE_LOOKUP)
class EqualPartitions(Placement):
    """Dynamo's third strategy: Q equal partitions of the key space, of which each of S nodes owns Q/S (or one more).

    A new node takes random partitions from the nodes that own the most. The partitions of a leaving node go at random
    to the nodes that own the fewest. The load stays balanced, and no other partitions move. In Dynamo, a partition can
    therefore be transferred as a whole, with its file and its Merkle tree.

    Parameters
    ----------
    nodes : int, iterable of str
        The number of nodes, or their names.
    partitions : int
        The number of partitions, Q in the paper; at least one for each node.
    copies : int
        How many nodes store each partition, N in the paper.
    hash : str
        As for :class:`HashRing`.
    seed : int
        The seed of the random assignment.

    Raises
    ------
    ParameterError, ParameterTypeError
        If there are fewer partitions than nodes, more copies than nodes, a name occurs twice, ...

    Examples
    --------
    >>> import distlab as dl
    >>> table = dl.hashing.EqualPartitions(["A", "B", "C"], partitions=12, copies=2)
    >>> moved = table.join("D")
    >>> len(moved), {it.target for it in moved}, table.counts()
    (3, {'D'}, {'A': 3, 'B': 3, 'C': 3, 'D': 3})
    """

    _native: _core.Partitions  # type: ignore[assignment]

    def __init__(
        self,
        nodes: Nodes,
        partitions: int = 1024,
        copies: int = 3,
        hash: str = "xxh3",  # noqa: A002
        seed: int = 0,
    ) -> None:
        partitions = whole(partitions, "partitions", 1, 2**26)
        fits(12 * partitions, "partitions", partitions)  # a lookup of many keys copies the table
        self._native = _core.Partitions(
            equal_servers_of(nodes)[0],
            partitions,
            whole(copies, "copies", 1, 2**20),
            hash_name(hash),
            whole(seed, "seed", 0, 2**64 - 1),
        )

    @property
    def partitions(self) -> int:
        """The number of partitions."""
        return len(self._native.owners())

    @property
    def copies(self) -> int:
        """How many nodes store each partition."""
        return self._native.settings()[1]

    @property
    def owners(self) -> npt.NDArray[np.uint32]:
        """The owner of each partition, as an index into ``nodes``."""
        return self._native.owners()

    def counts(self) -> dict[str, int]:
        """Return how many partitions each node owns."""
        counts = np.bincount(self.owners.astype(np.intp), minlength=len(self)).tolist()
        return dict(zip(self.nodes, counts, strict=True))

    def shares(self) -> dict[str, float]:
        """Return the fraction of the key space that each node replicates. The fractions add up to ``copies``."""
        self._refuse_custom("placement", "shares()")
        return dict(zip(self.nodes, self._native.loads().tolist(), strict=True))

    @property
    def efficiency(self) -> float:
        """The load-balancing efficiency: the mean of ``shares`` divided by the highest."""
        self._refuse_custom("placement", "efficiency")
        loads = self._native.loads()
        return float(loads.mean() / loads.max())

    def partition(self, key: Key) -> int:
        """Return the number of the partition that contains a key, counted from 0."""
        return self._native.partition(key)

    def partition_many(self, keys: Keys) -> npt.NDArray[np.int32]:
        """Return the numbers of the partitions that contain many keys."""
        return self._native.partitions(column(keys))

    def preference_list(self, key: Key, n: int | None = None) -> list[str]:
        """Return the first ``n`` distinct owners, starting at the key's partition. ``n`` defaults to ``copies``."""
        n = self.copies if n is None else whole(n, "n", 1, len(self))
        return [self.nodes[it] for it in self._native.holders(self.partition(key), n)]

    def load(self, keys: Keys, copies: int = 1) -> Load:
        """Count the keys on each node, and measure how even the load is. With several copies, each is counted."""
        copies = whole(copies, "copies", 1, len(self))
        if copies == 1:
            return super().load(keys)
        if self._is_custom:
            replicas = replicas_of(self, keys, copies).ravel()
            return load_of(self.nodes, np.bincount(replicas, minlength=len(self)).astype(np.int64), np.ones(len(self)))
        each = np.bincount(self.partition_many(keys), minlength=self.partitions)
        counts = np.zeros(len(self), np.int64)
        for partition in np.flatnonzero(each).tolist():
            counts[self._native.holders(partition, copies)] += each[partition]
        return load_of(self.nodes, counts, np.ones(len(self)))

    def join(self, node: str) -> list[Transfer]:
        """Add a node, and return the partitions that move.

        Raises
        ------
        ParameterError
            If the name exists already, or there would be more nodes than partitions. Nothing is changed then.
        """
        return _transfers(self._native.join(text(node, "node", "the name of a node")))

    def leave(self, node: str) -> list[Transfer]:
        """Remove a node, and return the partitions that move.

        Raises
        ------
        UnknownNode
            If there is no such node (a ``KeyError``).
        ParameterError
            If there would be fewer nodes than copies. Nothing is changed then.
        """
        return _transfers(self._native.leave(text(node, "node", "the name of a node")))

    def add(self, nodes: Nodes, weights: Weights = None, racks: Racks = None) -> None:
        changed = self._native.copy()
        for name in equal_servers_of(self._require_names(nodes), weights, racks)[0]:
            changed.join(name)
        self._native = changed

    def remove(self, nodes: Nodes) -> None:
        changed = self._native.copy()
        for name in names_of(self._require_names(nodes)):
            changed.leave(name)
        self._native = changed

    def reweight(self, node: str, weight: float) -> None:
        """Not supported: always raises an error, since all nodes have equal shares."""
        raise ParameterError("weight", weight, "no weights, because all nodes own equal shares")

    def __reduce__(self) -> tuple[Any, ...]:
        return _load, (type(self), self._native.save()), self._own_attributes() or None

    def _summary(self) -> str:
        return f"{self.partitions} partitions, {self.copies} copies"


def _load(cls: type[EqualPartitions], saved: bytes) -> EqualPartitions:
    made = object.__new__(cls)
    made._native = _core.Partitions.load(saved)
    return made


def _transfers(moves: tuple[list[int], list[str], list[str]]) -> list[Transfer]:
    return [Transfer(*it) for it in zip(*moves, strict=True)]
