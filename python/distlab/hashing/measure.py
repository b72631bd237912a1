"""Measures of placements: how evenly keys are spread, and which keys move."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

import numpy as np
import numpy.typing as npt

from .._compat._saved import Savable
from .._support._room import fits
from ..errors import UnknownNode

if TYPE_CHECKING:
    from matplotlib.axes import Axes

__all__ = ["Load", "Movement"]


@dataclass(frozen=True, eq=False)
class Load(Savable):
    """The number of keys on each server.

    Attributes
    ----------
    nodes : list of str
        The servers.
    counts : numpy.ndarray of int64
        The number of keys on each server.
    fair : numpy.ndarray of float64
        The fair share of each server: its number of keys if the weights were met exactly.
    max_over_mean : float
        The load of the most loaded server, relative to its fair share.
    min_over_mean : float
        The load of the least loaded server, relative to its fair share.
    std_over_mean : float
        The standard deviation of the relative loads (of the whole population, not of a sample).
    p99_over_mean : float
        The 99th percentile of the relative loads, interpolated linearly between servers.
    efficiency : float
        1 / ``max_over_mean``: the load-balancing efficiency of the Dynamo paper.

    Examples
    --------
    >>> import distlab as dl
    >>> ring = dl.hashing.HashRing(["A", "B"], placement="even", vnodes=1, bits=9, hash="identity")
    >>> load = ring.load(range(512))
    >>> load["A"], load["B"], load.max_over_mean
    (256, 256, 1.0)
    """

    nodes: list[str]
    counts: npt.NDArray[np.int64]
    fair: npt.NDArray[np.float64] = field(repr=False)

    @property
    def relative(self) -> npt.NDArray[np.float64]:
        """The number of keys on each server, relative to its fair share; nan if there are no keys."""
        with np.errstate(invalid="ignore"):
            return self.counts / self.fair

    @property
    def max_over_mean(self) -> float:
        return float(self.relative.max())

    @property
    def min_over_mean(self) -> float:
        return float(self.relative.min())

    @property
    def std_over_mean(self) -> float:
        return float(self.relative.std())

    @property
    def p99_over_mean(self) -> float:
        return float(np.percentile(self.relative, 99))

    @property
    def efficiency(self) -> float:
        return 1 / self.max_over_mean if self.counts.any() else float("nan")

    def __getitem__(self, node: str) -> int:
        try:
            return int(self.counts[self.nodes.index(node)])
        except ValueError:
            raise UnknownNode(node, tuple(self.nodes)) from None

    def columns(self) -> dict[str, Any]:
        """Return columns for pandas or polars, one row for each server."""
        return {"node": np.array(self.nodes), "keys": self.counts, "fair": self.fair, "relative": self.relative}

    def as_dict(self) -> dict[str, int]:
        """Return the number of keys on each server, by name."""
        return dict(zip(self.nodes, self.counts.tolist(), strict=True))

    def plot(self, ax: Axes | None = None, **options: Any) -> Axes:
        """Plot the keys on each server: see :func:`distlab.plot.key_load`.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.hashing.HashRing(10, vnodes=8).load(range(1000)).plot().get_ylabel()
        'keys'
        """
        from .. import plot

        return plot.key_load(self, ax, **options)

    def __repr__(self) -> str:
        total = int(self.counts.sum())
        return (
            f"<Load of {total} keys on {len(self.nodes)} nodes: max/mean {self.max_over_mean:.3f}, "
            f"std/mean {self.std_over_mean:.3f}>"
        )


def load_of(nodes: list[str], counts: npt.NDArray[np.int64], weights: npt.NDArray[np.float64]) -> Load:
    """Return a :class:`Load` whose fair shares are proportional to the weights."""
    return Load(nodes, counts, counts.sum() * weights / weights.sum())


@dataclass(frozen=True, eq=False)
class Movement(Savable):
    """The keys that move between servers when one placement replaces another.

    Attributes
    ----------
    keys : int
        How many keys were compared.
    moved : int
        How many of them are on another server afterwards.
    unnecessary : int
        How many of them moved unnecessarily: from a server that stays and whose share does not shrink, to one that was
        there before and whose share does not grow.
    mask : numpy.ndarray of bool
        For each key, whether it moved.
    nodes : list of str
        All servers of both placements.
    matrix : numpy.ndarray of int64
        ``matrix[i, j]`` is the number of keys that went from ``nodes[i]`` to ``nodes[j]``; keys on the diagonal stayed.
    """

    keys: int
    moved: int
    unnecessary: int
    mask: npt.NDArray[np.bool_] = field(repr=False)
    nodes: list[str] = field(repr=False)
    matrix: npt.NDArray[np.int64] = field(repr=False)

    @property
    def fraction(self) -> float:
        """The share of the keys that moved, from 0 to 1; nan if there are no keys."""
        return self.moved / self.keys if self.keys else float("nan")

    def columns(self) -> dict[str, Any]:
        """Return columns for pandas or polars, one row for each pair of servers between which keys moved."""
        pairs = self.by_pair()
        return {
            "source": np.array([source for source, _ in pairs], np.str_),
            "target": np.array([target for _, target in pairs], np.str_),
            "keys": np.array([*pairs.values()], np.int64),
        }

    def by_pair(self) -> dict[tuple[str, str], int]:
        """Return the number of keys that moved, by pair of servers."""
        rows, columns = np.nonzero(self.matrix)
        return {
            (self.nodes[i], self.nodes[j]): int(self.matrix[i, j])
            for i, j in zip(rows.tolist(), columns.tolist(), strict=True)
            if i != j
        }

    def plot(self, ax: Axes | None = None, **options: Any) -> Axes:
        """Plot the keys that each server keeps, receives and loses: see :func:`distlab.plot.key_movement`.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.hashing.Jump(3).moved(dl.hashing.Jump(4), range(1000)).plot().get_xlabel()
        'server'
        """
        from .. import plot

        return plot.key_movement(self, ax, **options)

    def __repr__(self) -> str:
        return f"<Movement of {self.moved} of {self.keys} keys ({self.fraction:.2%}), {self.unnecessary} unnecessary>"


_Side = tuple[list[str], Sequence[float], npt.NDArray[np.int32]]


def movement(before: _Side, after: _Side) -> Movement:
    """Compare two assignments of the same keys, each given as ``(names, weights, server index of each key)``."""
    nodes = list(dict.fromkeys([*before[0], *after[0]]))
    number = {name: i for i, name in enumerate(nodes)}
    sides = [np.array([number[name] for name in side[0]], np.int32)[side[2]] for side in (before, after)]
    count = len(nodes)
    fits(16 * count * count, "the number of nodes", count)  # a matrix of all pairs
    pairs = np.bincount(sides[0].astype(np.intp) * count + sides[1], minlength=count * count)
    matrix = pairs.reshape(count, count)
    share = np.zeros((2, count))
    for row, (names, weights, _) in zip(share, (before, after), strict=True):
        row[[number[name] for name in names]] = np.array(weights) / sum(weights)
    # Among the servers that exist on both sides, find those whose share changes relative to the others.
    both = (share > 0).all(axis=0)
    was, now = (row / row[both].sum() if both.any() else row for row in share)
    gives = ~(share[1] > 0) | (both & (now < was * (1 - 1e-12)))
    takes = ~(share[0] > 0) | (both & (now > was * (1 + 1e-12)))
    stays = np.trace(matrix)
    excess = matrix[np.ix_(~gives, ~takes)].sum() - np.trace(matrix[np.ix_(~gives & ~takes, ~gives & ~takes)])
    total = int(pairs.sum())
    return Movement(
        keys=total,
        moved=total - int(stays),
        unnecessary=int(excess),
        mask=sides[0] != sides[1],
        nodes=nodes,
        matrix=matrix.astype(np.int64),
    )
