"""Comparison of placement schemes."""

from __future__ import annotations

import inspect
import sys
import time
from collections.abc import Callable, Iterable, Mapping
from copy import deepcopy
from dataclasses import dataclass, fields
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np
import numpy.typing as npt

from .._compat._saved import Savable
from .._support._room import fits
from .._support._tables import table
from ..errors import ParameterError, ParameterTypeError
from ..errors._overrides import overrides
from ..errors.guesses import suggests_options
from ..units import choice, exact_choice, text
from . import _custom
from ._keys import Keys, reiterable
from ._servers import Nodes, names_of, whole
from .alternatives import BY_NAME, AlphabeticalRanges
from .measure import load_of, movement
from .placement import Placement, assignment_of

if TYPE_CHECKING:
    from matplotlib.axes import Axes

__all__ = ["Comparison", "compare"]

_Floats = npt.NDArray[np.float64]


@dataclass(frozen=True, eq=False, repr=False)
class Comparison(Savable):
    """The result of :func:`compare`: a row for each placement scheme.

    Attributes
    ----------
    scheme : list of str
        The placement schemes.
    nodes, keys : int
        The numbers of servers and keys.
    max_over_mean, std_over_mean, p99_over_mean : numpy.ndarray of float64
        The balance of the load: see :class:`Load`.
    join_moved, leave_moved : numpy.ndarray of float64
        The share of the keys that moves when one server joins, or when the one in the middle of the list leaves.
    join_ideal, leave_ideal : numpy.ndarray of float64
        The minimum share that must move: 1/(n+1) for a join, and the leaving server's share for a leave.
    join_unnecessary, leave_unnecessary : numpy.ndarray of float64
        The share that moves unnecessarily, between servers that exist both before and after the change.
    lookup_ns : numpy.ndarray of float64
        The processor time of a lookup (in a batch of many), in nanoseconds.
    size_bytes : numpy.ndarray of int64
        The memory that each scheme needs in bytes, names included.
    """

    scheme: list[str]
    nodes: int
    keys: int
    max_over_mean: _Floats
    std_over_mean: _Floats
    p99_over_mean: _Floats
    join_moved: _Floats
    join_ideal: _Floats
    join_unnecessary: _Floats
    leave_moved: _Floats
    leave_ideal: _Floats
    leave_unnecessary: _Floats
    lookup_ns: _Floats
    size_bytes: npt.NDArray[np.int64]

    def columns(self) -> dict[str, Any]:
        """Return the columns by name, for ``pandas.DataFrame`` or ``polars.DataFrame``."""
        names = [it.name for it in fields(self) if it.name not in ("nodes", "keys")]
        return {name: getattr(self, name) for name in names}

    def plot(self, ax: Axes | None = None, **options: Any) -> Axes:
        """Plot balance, keys moved, lookup time and memory: see :func:`distlab.plot.comparison`."""
        from .. import plot

        return plot.comparison(self, ax, **options)

    def row(self, scheme: str) -> dict[str, float]:
        """Return the row of one placement scheme."""
        exact_choice(scheme, "scheme", self.scheme)
        at = self.scheme.index(scheme)
        return {name: column[at].item() for name, column in self.columns().items() if name != "scheme"}

    def _cells(self) -> list[list[str]]:
        head = ["scheme", "max/mean", "std/mean", "p99/mean", "join moved", "excess", "leave moved", "excess"]
        rows = [[*head, "ns", "bytes"]]
        for i, scheme in enumerate(self.scheme):
            balance = [f"{it[i]:.3f}" for it in (self.max_over_mean, self.std_over_mean, self.p99_over_mean)]
            parts = (self.join_moved, self.join_unnecessary, self.leave_moved, self.leave_unnecessary)
            moves = [f"{it[i]:.2%}" for it in parts]
            rows.append([scheme, *balance, *moves, f"{self.lookup_ns[i]:.1f}", f"{self.size_bytes[i]}"])
        return rows

    def __repr__(self) -> str:
        return f"<Comparison of {len(self.scheme)} placements: {self.nodes} nodes, {self.keys} keys>"

    def __str__(self) -> str:
        rows = self._cells()
        widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
        lines = ["  ".join(cell.rjust(width) for cell, width in zip(row, widths, strict=True)) for row in rows]
        return "\n".join(lines)

    def _repr_html_(self) -> str:
        head, *rows = self._cells()
        return table(head, rows)


@suggests_options
def compare(
    nodes: Nodes | None = None,
    keys: int | Keys = 100_000,
    schemes: Iterable[Any] | Mapping[str, Any] | None = None,
    seed: int | None = None,
    repeats: int = 3,
) -> Comparison:
    """Compare placement schemes on the same servers and keys.

    Parameters
    ----------
    nodes : int, iterable of str
        The number of servers, or their names; by default those of the first placement in ``schemes``, or ten servers.
        Not allowed if all schemes are placements, which have their own.
    keys : int, or array or iterable of keys
        The keys, or how many random integers to use as keys.
    schemes : iterable, or mapping with labels as keys, optional
        The schemes to compare: ``"ring"`` (with a hundred virtual nodes for each server), ``"bounded"``,
        ``"multi-probe"``, ``"rendezvous"``, ``"maglev"``, ``"jump"``, ``"random-table"``, ``"ranges"`` (divided by a
        sample of every tenth key), ``"modulo"``; all by default. A scheme may also be a placement, built-in or your
        own, which is not changed; or a class or function that makes one from the names of the servers. The keys that
        move are nan for a placement that is given as an object without ``add`` and ``remove``.
    seed : int, optional
        The seed of random keys, 0 by default. Not allowed with your own keys.
    repeats : int
        The number of times that the lookups are timed. The shortest time is reported.

    Returns
    -------
    Comparison
        One row for each scheme. All columns but ``lookup_ns`` are the same in every run.

    Examples
    --------
    >>> import distlab as dl
    >>> found = dl.hashing.compare(10, 20_000, ["ring", "jump", "modulo"])
    >>> found.join_unnecessary[:2].tolist(), bool(found.join_moved[2] > 0.85)
    ([0.0, 0.0], True)
    """
    repeats = whole(repeats, "repeats", 1, 1000)
    test_keys = _test_keys(keys, seed)
    if isinstance(nodes, Mapping):
        raise ParameterTypeError("nodes", nodes, "names or a number of nodes; for weights, pass placements as schemes")
    placements = _schemes(nodes, test_keys, schemes)
    rows = [_measure(it, test_keys, repeats) for it in placements.values()]
    columns: dict[str, Any] = {name: np.array([row[name] for row in rows]) for name in rows[0]}
    columns["size_bytes"] = columns["size_bytes"].astype(np.int64)
    servers = {len(_custom.nodes_of(scheme.placement)) for scheme in placements.values()}
    return Comparison(list(placements), max(servers), len(test_keys), **columns)


def _test_keys(keys: Any, seed: int | None) -> Any:
    """Return the keys to measure with: the given keys, or that many random integers."""
    if isinstance(keys, int | np.integer) and not isinstance(keys, bool):
        count = whole(keys, "keys", 1, 2**31 - 1)
        fits(48 * count, "keys", count)
        drawn = np.random.default_rng(whole(0 if seed is None else seed, "seed", 0, 2**64 - 1))
        return drawn.integers(0, 2**64, count, np.uint64)
    if seed is not None:
        raise ParameterError("seed", seed, "None when the keys are given explicitly")
    given = reiterable(keys)
    if not len(given):
        raise ParameterError("keys", keys, "at least one key")
    return given


class _Scheme(NamedTuple):
    """A placement, and the function that has made it from the names of the servers, if any."""

    placement: Any
    make: Callable[[list[str]], Any] | None = None

    def after(self, change: str, node: str) -> Any:
        """Return the placement after a server's ``"add"`` or ``"remove"``; None if it cannot change."""
        placement, kind = self.placement, type(self.placement)
        is_native = isinstance(placement, Placement) and placement._is_native
        nodes = _custom.nodes_of(placement)
        wanted = [*nodes, node] if change == "add" else [name for name in nodes if name != node]
        if not is_native and not overrides(kind, change):
            return self.make and self.make(wanted)
        changed = deepcopy(placement)
        if not is_native and changed.nodes is placement.nodes and isinstance(changed.nodes, list):
            changed.nodes = list(nodes)  # a class attribute, which the change must not reach
        getattr(changed, change)(node)
        if set(_custom.nodes_of(changed)) != set(wanted):
            problem = f"must change nodes in place, but they are {changed.nodes!r} after {change}({node!r})"
            raise ParameterError(f"{kind.__name__}.{change}", node, problem=problem)
        return changed


def _labelled(schemes: Any) -> dict[str, Any]:
    """Return the schemes by their labels."""
    if isinstance(schemes, Mapping):
        return {text(label, "schemes", "labels as strings"): scheme for label, scheme in schemes.items()}
    listed = BY_NAME if schemes is None else [schemes] if isinstance(schemes, str) else schemes
    if not isinstance(listed, Iterable) or isinstance(listed, bytes | np.ndarray) or _custom.is_placement(listed):
        raise ParameterTypeError("schemes", schemes, "a list of placements or of their names, or a mapping of labels")
    found: dict[str, Any] = {}
    for scheme in listed:
        if not callable(scheme) and not _custom.is_placement(scheme):
            name = choice(scheme, "schemes", tuple(BY_NAME))
            found[name] = name
        elif found.setdefault(getattr(scheme, "__name__", type(scheme).__name__), scheme) is not scheme:
            raise ParameterError("schemes", schemes, "different names; give them labels, as in {'label': placement}")
    return found


def _schemes(nodes: Nodes | None, keys: Any, schemes: Any) -> dict[str, _Scheme]:
    """Validate the schemes, and build those that are given by name or class."""
    labelled = _labelled(schemes)
    if not labelled:
        raise ParameterError("schemes", schemes, "at least one placement")
    ready = [scheme for scheme in labelled.values() if _custom.is_placement(scheme)]
    if nodes is not None and len(ready) == len(labelled):
        raise ParameterError("nodes", nodes, "None when schemes holds placements, which have their own nodes")
    names = _custom.nodes_of(ready[0]) if nodes is None and ready else names_of(10 if nodes is None else nodes)
    return {label: _built(scheme, f"schemes[{label!r}]", names, keys) for label, scheme in labelled.items()}


def _built(scheme: Any, parameter: str, nodes: list[str], keys: Any) -> _Scheme:
    if _custom.is_placement(scheme):
        return _Scheme(scheme)
    if isinstance(scheme, str):
        name = choice(scheme, parameter, tuple(BY_NAME))
        options: dict[str, Any] = {"vnodes": 100} if name in ("ring", "bounded") else {}
        if BY_NAME[name] is AlphabeticalRanges:
            options = {"sample": keys[:: 10 if len(keys) > 100 * len(nodes) else 1]}
        make: Any = BY_NAME[name]
        return _Scheme(make(nodes, **options))
    try:
        inspect.signature(scheme).bind(nodes)
    except (TypeError, ValueError):
        raise ParameterTypeError(parameter, scheme, f"{_custom.ALLOWED}, or its class if that takes nodes") from None
    if not _custom.is_placement(placement := scheme(list(nodes))):
        raise ParameterTypeError(parameter, placement, _custom.ALLOWED)
    return _Scheme(placement, scheme)


def _lookup_ns(placement: Any, keys: Any, repeats: int) -> float:
    """Return the shortest mean time of a lookup."""
    # Windows counts processor time in ticks of 16 ms, which is longer than most batches.
    clock_ns = time.perf_counter_ns if sys.platform == "win32" else time.process_time_ns
    shortest = float("inf")
    for _ in range(repeats):
        fresh = deepcopy(placement)
        lookup_many = fresh.lookup_many if isinstance(fresh, Placement) else partial(_custom.owners_of, fresh)
        start = clock_ns()
        lookup_many(keys)
        shortest = min(shortest, clock_ns() - start)
    return shortest / len(keys)


def _measure(scheme: _Scheme, keys: Any, repeats: int) -> dict[str, float]:
    # The user's lookup may remember the keys that it has placed, so each measurement starts from a copy.
    placement = deepcopy(scheme.placement)
    before = nodes, weights, owners = assignment_of(placement, keys)
    load = load_of(nodes, np.bincount(owners, minlength=len(nodes)), np.array(weights))
    row = {name: getattr(load, name) for name in ("max_over_mean", "std_over_mean", "p99_over_mean")}
    row |= {f"{change}_{part}": np.nan for change in ("join", "leave") for part in ("moved", "ideal", "unnecessary")}
    joiner = next(name for i in range(len(nodes) + 1) if (name := f"new{i}") not in nodes)
    if (joined := scheme.after("add", joiner)) is not None:
        after = joined_nodes, joined_weights, _ = assignment_of(joined, keys)
        join = movement(before, after)
        row["join_moved"], row["join_unnecessary"] = join.fraction, join.unnecessary / join.keys
        row["join_ideal"] = dict(zip(joined_nodes, joined_weights, strict=True)).get(joiner, 0) / sum(joined_weights)
    leaver = nodes[len(nodes) // 2]
    if len(nodes) > 1 and (left := scheme.after("remove", leaver)) is not None:
        leave = movement(before, assignment_of(left, keys))
        row["leave_moved"], row["leave_unnecessary"] = leave.fraction, leave.unnecessary / leave.keys
        row["leave_ideal"] = load[leaver] / leave.keys
    size = placement.size_bytes if isinstance(placement, Placement) else _custom.size_of(placement)
    return row | {"lookup_ns": _lookup_ns(scheme.placement, keys, repeats), "size_bytes": size}
