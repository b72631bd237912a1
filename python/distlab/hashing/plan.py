"""Rebalancing plans: the data that servers must transfer when a ring changes, and how long that takes."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Literal

import numpy as np
import numpy.typing as npt

from .. import _core, units
from .._compat._saved import Savable
from .._support._room import fits
from .._support._rules import Rules, needs, not_with, refused
from .._support._tables import table
from ..errors import ParameterError, ParameterTypeError
from ..frames import Columns
from ..units import Bandwidth, Size, choice, flag, real
from ._keys import Keys, column, key_count, reiterable
from ._servers import names_of, require_every_node, whole
from .ring import HashRing

if TYPE_CHECKING:
    from matplotlib.axes import Axes

__all__ = ["MovementPlan", "movement_plan"]

_Limit = Bandwidth | Mapping[str, Bandwidth]


@dataclass(frozen=True, eq=False, repr=False)
class MovementPlan(Savable):
    """A plan of copies between servers: a row for each copy, in the order in which they start.

    Attributes
    ----------
    nodes : list of str
        The servers before the change, followed by the new ones.
    first, last : list of int
        The first and the last position whose keys are copied; ``last < first`` if the range wraps around past 0.
    source, target : numpy.ndarray of int32
        The sending and the receiving server, as indices into ``nodes``.
    bytes : numpy.ndarray of uint64
        The size of each copy in bytes.
    survivors : numpy.ndarray of int32
        The number of surviving replicas of each transfer's keys.
    start, stop : numpy.ndarray of float64
        When each copy starts and ends, in seconds.
    lost_bytes : int
        The number of bytes that are lost because no remaining server has a replica of them.
    send, receive : numpy.ndarray of float64
        The rate at which each server sends and receives, in bytes per second.
    """

    nodes: list[str]
    first: list[int]
    last: list[int]
    source: npt.NDArray[np.int32]
    target: npt.NDArray[np.int32]
    bytes: npt.NDArray[np.uint64]
    survivors: npt.NDArray[np.int32]
    start: npt.NDArray[np.float64]
    stop: npt.NDArray[np.float64]
    lost_bytes: int
    send: npt.NDArray[np.float64]
    receive: npt.NDArray[np.float64]

    def __len__(self) -> int:
        return len(self.first)

    @property
    def total_bytes(self) -> int:
        """The total size of all copies in bytes."""
        return int(self.bytes.sum())

    @property
    def duration(self) -> float:
        """The time until the last copy is complete, in seconds."""
        return float(self.stop.max(initial=0.0))

    @property
    def shortest(self) -> float:
        """A lower bound on the duration in seconds: the longest time that any server needs to send or to receive."""
        sent, received = self._sums()
        return float(max((sent / self.send).max(), (received / self.receive).max()))

    def _sums(self) -> tuple[npt.NDArray[np.float64], npt.NDArray[np.float64]]:
        count = len(self.nodes)
        size = self.bytes.astype(np.float64)
        sent = np.bincount(self.source, size, count).astype(np.float64)
        return sent, np.bincount(self.target, size, count).astype(np.float64)

    @property
    def sent(self) -> dict[str, int]:
        """The bytes that each server sends."""
        return {name: int(it) for name, it in zip(self.nodes, self._sums()[0], strict=True)}

    @property
    def received(self) -> dict[str, int]:
        """The bytes that each server receives."""
        return {name: int(it) for name, it in zip(self.nodes, self._sums()[1], strict=True)}

    def by_pair(self) -> dict[tuple[str, str], int]:
        """Return the bytes that are copied between each pair of servers."""
        found: dict[tuple[str, str], int] = {}
        for source, target, size in zip(self.source, self.target, self.bytes, strict=True):
            pair = self.nodes[source], self.nodes[target]
            found[pair] = found.get(pair, 0) + int(size)
        return found

    def in_progress(self, at: float) -> npt.NDArray[np.intp]:
        """Return the rows of the copies that are in progress at a time in seconds."""
        when = real(at, "at", "a time in seconds", least=-np.inf)
        return np.flatnonzero((self.start <= when) & (when < self.stop))

    def columns(self) -> dict[str, Any]:
        """Return the columns by name, with the names of the servers, for a data frame."""
        names = np.array(self.nodes)
        columns = {name: getattr(self, name) for name in ("first", "last", "bytes", "survivors", "start", "stop")}
        return Columns({"source": names[self.source], "target": names[self.target], **columns})

    def plot(self, ax: Axes | None = None, **options: Any) -> Axes:
        """Plot when each server sends and receives: see :func:`distlab.plot.transfers`.

        Examples
        --------
        >>> import distlab as dl
        >>> plan = dl.hashing.movement_plan(dl.hashing.HashRing(3), dl.hashing.HashRing(4), bytes="1GB")
        >>> plan.plot().get_xlabel()
        'time (s)'
        """
        from .. import plot

        return plot.transfers(self, ax, **options)

    def __repr__(self) -> str:
        lost = f", {self.lost_bytes} bytes lost" if self.lost_bytes else ""
        seconds = units.number_text(self.duration)
        return f"<MovementPlan of {len(self)} copies, {self.total_bytes} bytes in {seconds} s{lost}>"

    def _repr_html_(self) -> str:
        rows = []
        for i in range(min(len(self), 50)):
            times = f"{self.start[i]:.3f}", f"{self.stop[i]:.3f}"
            nodes = self.nodes[self.source[i]], self.nodes[self.target[i]]
            rows.append((*times, *nodes, self.bytes[i], f"{self.first[i]} to {self.last[i]}"))
        more = f"<tr><td colspan=6>and {len(self) - 50} more</td></tr>" if len(self) > 50 else ""
        return table(("start (s)", "stop (s)", "from", "to", "bytes", "positions"), rows, footer=more)


@Rules(bytes=refused(not_with("keys")), sizes=refused(needs("keys")))
def movement_plan(
    before: HashRing,
    after: HashRing,
    bytes: Size | None = None,  # noqa: A002
    keys: Keys | None = None,
    sizes: Any = None,
    copies: int = 1,
    racks: bool = True,
    lost: str | Iterable[str] = (),
    send: _Limit = 100e6,
    receive: _Limit | None = None,
    order: Literal["endangered", "largest", "ring"] = "endangered",
) -> MovementPlan:
    """Plan which data to copy between servers when a ring changes.

    Every new replica of a key receives a copy. The source is a server that gives up the key, if there is one, and
    otherwise the replica that has sent the least so far. Adjacent ranges between the same two servers are merged into
    one copy. A server sends one copy at a time and receives one at a time, and each copy starts as soon as both servers
    are free.

    Parameters
    ----------
    before, after : HashRing
        The rings before and after the change, with the same bits and hash. Servers are the same if their names are.
    bytes : int or str, optional
        The total size of the data in bytes, spread evenly over the ring; 2^30 by default.
    keys, sizes : array or iterable, optional
        Instead of ``bytes``: the keys, and the size of each in bytes; 1 by default, so that sizes count keys.
    copies : int
        The replication factor. Each key is stored on the first ``copies`` servers of its preference list.
    racks : bool
        Whether to place the copies in different racks where possible (on rings with racks).
    lost : str or iterable of str
        Servers that have crashed, and so cannot send.
    send, receive : float, str, or mapping of str to these
        The bandwidth of each server, in bytes per second or as text such as ``"1Gbps"``. ``receive`` defaults to
        ``send``.
    order : {"endangered", "largest", "ring"}
        The priority of the copies: data with the fewest surviving replicas first (then the largest), the largest first,
        or ring order.

    Returns
    -------
    MovementPlan
        The copies, and when each starts and ends.

    Raises
    ------
    ParameterError
        If the rings have different bits or hashes, there are more copies than servers, or not one size for each key.

    Examples
    --------
    >>> import distlab as dl
    >>> before = dl.hashing.HashRing(list("ABCD"), vnodes=1, bits=9, placement="even")
    >>> after = before.copy()
    >>> after.remove("B")
    >>> plan = dl.hashing.movement_plan(before, after, bytes=512, send=64)
    >>> plan, plan.by_pair()
    (<MovementPlan of 1 copies, 128 bytes in 2 s>, {('B', 'C'): 128})
    """
    for parameter, ring in (("before", before), ("after", after)):
        if not isinstance(ring, HashRing):
            raise ParameterTypeError(parameter, ring, "a HashRing")
        ring._refuse_custom(parameter, "a movement plan")
    order = choice(order, "order", ("endangered", "largest", "ring"))
    failed = names_of(lost, "lost") if not isinstance(lost, tuple) or lost else []
    ring_bytes = before._native.size_bytes() + after._native.size_bytes()
    fits(2 * ring_bytes, "the size of the rings in bytes", ring_bytes)
    found = _core.transfers(
        before._native,
        after._native,
        copies=whole(copies, "copies", 1, min(len(before), len(after))),
        racks_apart=flag(racks, "racks"),
        lost=failed,
        bytes=units.size(2**30 if bytes is None else bytes, "bytes", least=0, most=2**63),
        **_content(keys, sizes),
    )
    nodes = found["nodes"]
    sending = _rates(nodes, send, "send")
    receiving = sending if receive is None else _rates(nodes, receive, "receive")
    source, target, size, survivors = (found[name] for name in ("source", "target", "bytes", "survivors"))
    start, stop = _core.transfer_times(source, target, size, survivors, order, sending, receiving)
    rows = np.lexsort((stop, start))
    return MovementPlan(
        nodes=nodes,
        first=[found["first"][i] for i in rows],
        last=[found["last"][i] for i in rows],
        source=source[rows],
        target=target[rows],
        bytes=size[rows],
        survivors=survivors[rows],
        start=start[rows],
        stop=stop[rows],
        lost_bytes=found["lost_bytes"],
        send=np.array(sending),
        receive=np.array(receiving),
    )


def _content(keys: Keys | None, sizes: Any) -> dict[str, Any]:
    if keys is None:
        return {}
    taken = column(reiterable(keys))
    count = key_count(taken)
    fits(100 * count, "the number of keys", count)
    if sizes is None:
        return {"keys": taken, "sizes": np.ones(count, np.uint64)}
    try:
        given: npt.NDArray[Any] = np.asarray(sizes)
    except ValueError:
        raise ParameterTypeError("sizes", sizes, "integers, one for each key") from None
    if given.dtype.kind not in "iu" and given.size:
        raise ParameterTypeError("sizes", sizes, "integers, one for each key")
    if given.shape != (count,):
        raise ParameterError("sizes", given.shape, f"one for each of {count} keys")
    if given.dtype.kind == "i" and (given < 0).any():
        raise ParameterError("sizes", given.min(), "sizes of at least 0")
    return {"keys": taken, "sizes": np.ascontiguousarray(given, np.uint64)}


def _speed(given: Bandwidth, parameter: str) -> float:
    return units.bandwidth(given, parameter, least=0, most=float("inf"))


def _rates(nodes: list[str], given: _Limit, parameter: str) -> list[float]:
    if not isinstance(given, Mapping):
        return [_speed(given, parameter)] * len(nodes)
    require_every_node(given, nodes, parameter, "a rate")
    return [_speed(given[name], f"{parameter}[{name!r}]") for name in nodes]
