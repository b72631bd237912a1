"""The load of each node over time: requests, messages, queue length and utilization."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, Self

import numpy as np
from numpy.typing import NDArray

from .. import units
from .._compat._saved import Savable
from .._core import World, nanoseconds
from .._support._tables import table
from ..errors import ParameterError, UnknownNode
from ..frames import Columns, data_frame
from ..units import Duration

if TYPE_CHECKING:
    from .._core import NodeLoadColumns

__all__ = ["NodeLoad"]

SIZES = ("bytes_received", "bytes_sent")
COUNTS = ("requests", "messages", "received", "sent", *SIZES)
AVERAGES = ("queue_length", "utilization")
QUANTITIES = (*COUNTS, *AVERAGES)

DEFAULT_INTERVALS = 100
"""The maximum number of intervals if the caller does not choose their length."""

MAX_TABLE_ROWS = 20
"""The maximum number of nodes in the HTML table."""

NO_SERVICE = "utilization is 0 because the cluster has no service time"
NO_SIZES = "bytes were not counted: create the cluster with network=Network(count_bytes=True)"


class NodeLoad(Savable):
    """The load of each node in consecutive intervals of time, as returned by :meth:`Cluster.node_load`.

    ``polars.DataFrame(load)``, ``pyarrow.table(load)`` and :meth:`to_pandas` convert it to a table
    with a row for each node and interval. An interval includes its start; one that ends now also includes its end.

    Attributes
    ----------
    nodes : list of str
        The names of the nodes.
    edges : ndarray of float64
        The start of each interval and the end of the last one, in seconds. The first and last may be shorter.
    resolution : float
        The length of the shortest intervals that the cluster has kept, in seconds.
    has_service : bool
        Whether nodes take time to serve their inputs. If not, the utilization is 0, and so is the queue length of a
        node that is not paused.
    notes : list of str
        Explanations of the values that are missing or always 0.

    Notes
    -----
    These quantities are counted in each interval:

    - ``requests``: the calls made at the node, and the clients' requests that reach it as messages. Each counts when
      the node handles it, including retries and those that it redirects. Replication and heartbeats do not count. A
      node written in Python at which no call has been made counts every message from a node at which one has.
      In a :class:`LoadBalancer`, a server counts a request when it has served it, and a balancer counts none.
    - ``received``: messages that reached the node while it was up. ``sent``: messages that it sent to other nodes,
      including those that were lost. ``messages``: their sum.
    - ``bytes_received``, ``bytes_sent``: their sizes, if the network has a bandwidth or ``count_bytes=True``; otherwise
      nan. A message that its sender omits has no size.

    These are averaged over the time of each interval:

    - ``queue_length``: the messages and calls that have reached the node and are waiting, in service, or held because
      it is paused; plus the length of a queue that the node reports with ``cx.report_queue``. A pool's health checks
      and audits do not count during a pause.
    - ``utilization``: the fraction of time in which the node was serving a message or call (see ``service=`` of
      :class:`Cluster`). If the node reports workers with ``cx.report_queue``, the fraction of them that were busy.

    Time spent on the disk, on the network or in a method of :class:`Rpc` is not service time.

    The messages that count as requests are a client's commands and reads in replicated stores (in Dynamo also forwarded
    ones); its reads, locks, operations and commits in transactional systems; lookups and namespace operations at a GFS
    master, and reads and commits at a chunkserver; RPC requests; and requests for the time. In other built-in systems
    only calls count.

    Examples
    --------
    >>> import distlab as dl
    >>> raft = dl.Raft(3, seed=1, service="1ms")
    >>> raft.workload(clients=2, rate=100, until="2s")
    >>> load = raft.run(until="2s").node_load(every="500ms")
    >>> load.busiest() == raft.leader, load.matrix("utilization").shape
    (True, (3, 4))
    """

    nodes: list[str]
    edges: NDArray[np.float64]
    resolution: float
    has_service: bool
    notes: list[str]
    _has_sizes: bool
    _seed: int
    _relays: Sequence[str] = ()  # nodes that forward requests and serve none
    _durations: NDArray[np.float64]
    _sums: dict[str, NDArray[Any]]  # by quantity: counts, or integrals over time in seconds

    @classmethod
    def _of(
        cls, world: World, nodes: Sequence[str], every: Duration | None, start: Duration | None, until: Duration | None
    ) -> Self:
        """Read the load of these nodes from a world, and merge its bins into intervals."""
        rows = _rows_of(nodes, world.names)
        raw = world.node_load()
        width = raw["width_ns"]
        now = min(world.now, raw["bins"] * width)  # a real clock may have passed the last bin
        begin, end = _window(raw, now, start, until)
        first = min(begin // width, raw["bins"] - 1)
        last = max(-(-end // width), first + 1)
        step = _default_step(last - first, width) if every is None else _step(every, width)
        starts = np.arange(0, last - first, min(step, last - first))

        def merged(column: NDArray[Any]) -> NDArray[Any]:
            return np.add.reduceat(column.reshape(-1, raw["bins"])[rows, first:last], starts, axis=1)

        load = object.__new__(cls)
        load._sums = {
            **{name: merged(raw[name]) for name in ("requests", "received", "sent", "bytes_received", "bytes_sent")},
            "queue_length": merged(raw["queued_ns"]) / units.SECOND,
            "utilization": merged(raw["busy_ns"]) / units.SECOND,
        }
        edges_ns = np.array([begin, *((first + int(it)) * width for it in starts[1:]), end], np.uint64)
        load.edges, load._durations = edges_ns / units.SECOND, np.diff(edges_ns) / units.SECOND
        load.nodes, load.resolution, load._seed = [str(it) for it in nodes], units.seconds(width), world.seed
        load.has_service, load._has_sizes = raw["has_service"], raw["has_sizes"]
        load.notes = [_not_recorded(raw["since_ns"])] if raw["since_ns"] else []
        load.notes += [
            note for note, known in ((NO_SERVICE, load.has_service), (NO_SIZES, load._has_sizes)) if not known
        ]
        return load

    def _summed(self, quantity: str) -> NDArray[Any]:
        """Return the count, or the integral over time, of a quantity by node and interval."""
        if quantity in SIZES and not self._has_sizes:
            raise ParameterError("quantity", quantity, "a quantity that was recorded", NO_SIZES)
        return self._sums["received"] + self._sums["sent"] if quantity == "messages" else self._sums[quantity].copy()

    def matrix(self, quantity: str = "requests") -> NDArray[Any]:
        """Return a quantity as an array with a row for each node and a column for each interval.

        Raises
        ------
        ParameterError
            If there is no such quantity, or if it is a number of bytes and bytes were not counted.

        Examples
        --------
        >>> import distlab as dl
        >>> load = dl.Raft(3, seed=1).run(until="2s").node_load(every="1s")
        >>> load.matrix("sent").shape
        (3, 2)
        """
        quantity = units.choice(quantity, "quantity", QUANTITIES)
        summed = self._summed(quantity)
        return summed if quantity in COUNTS else _average(quantity, summed, self._durations)

    def rate(self, quantity: str = "requests") -> NDArray[np.float64]:
        """Return a counted quantity per second, by node and interval; nan if no time has passed.

        Examples
        --------
        >>> import distlab as dl
        >>> load = dl.Raft(3, seed=1).run(until="2s").node_load(every="500ms")
        >>> bool((load.rate("sent") == 2 * load.matrix("sent")).all())
        True
        """
        counts = self._summed(units.choice(quantity, "quantity", COUNTS))
        return np.asarray(counts / np.where(self._durations > 0, self._durations, np.nan))

    def totals(self, quantity: str = "requests") -> dict[str, Any]:
        """Return a quantity by node over all intervals: the sum of a count, or the average over time.

        Examples
        --------
        >>> import distlab as dl
        >>> chain = dl.Chain(3)
        >>> chain.run_until(chain.client("ann").put("x", 1))
        >>> chain.node_load().totals("requests")
        {'n0': 1, 'n1': 0, 'n2': 0}
        """
        quantity = units.choice(quantity, "quantity", QUANTITIES)
        summed = self._summed(quantity).sum(axis=1)
        values = summed if quantity in COUNTS else _average(quantity, summed, self._durations.sum())
        return dict(zip(self.nodes, values.tolist(), strict=True))

    def busiest(self, quantity: str = "requests") -> str | None:
        """Return the node with the highest total of a quantity: the first of several, or None if all totals are 0.

        Examples
        --------
        >>> import distlab as dl
        >>> raft = dl.Raft(3, seed=1).run(until="2s")
        >>> load = raft.node_load()
        >>> load.busiest("messages") == raft.leader, load.busiest("requests")
        (True, None)
        """
        totals = self.totals(quantity)
        node = max(totals, key=totals.__getitem__)
        return node if totals[node] else None

    @property
    def columns(self) -> dict[str, Any]:
        """Rows by node and interval: ``time`` (the start) and ``duration`` in seconds, ``node``, and quantities."""
        count = len(self.nodes)
        columns = Columns(
            time=np.tile(self.edges[:-1], count),
            duration=np.tile(self._durations, count),
            node=[node for node in self.nodes for _ in range(len(self._durations))],
        )
        for quantity in QUANTITIES:
            is_known = self._has_sizes or quantity not in SIZES
            columns[quantity] = self.matrix(quantity).ravel() if is_known else np.full(len(self), np.nan)
        return columns

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot the load of each node over time: :func:`distlab.plot.node_load`."""
        from .. import plot

        return plot.node_load(self, ax, **options)

    def __len__(self) -> int:
        return len(self.nodes) * len(self._durations)

    def to_pandas(self) -> Any:
        """Return :attr:`columns` as a pandas data frame."""
        return data_frame(self.columns, len(self), "converting the load of nodes")

    def __arrow_c_stream__(self, requested_schema: object = None) -> object:
        """Export :attr:`columns` as an Arrow table, with null for unknown sizes: :func:`distlab.arrow.stream`."""
        from ..arrow import stream

        return stream(self.columns, len(self), requested_schema)

    def __repr__(self) -> str:
        quantity = "requests" if self.busiest() is not None else "messages"
        totals, busiest = self.totals(quantity), self.busiest(quantity)
        facts = ["no requests or messages"]
        if busiest is not None:
            facts = [f"{busiest} has {totals[busiest]:,} of {sum(totals.values()):,} {quantity}"]
        if self.has_service:
            facts.append(f"utilization up to {max(self.totals('utilization').values()):.1%}")
        else:
            facts.append("no service time, so utilization is 0")
        facts += [it for it in self.notes if it not in (NO_SERVICE, NO_SIZES)]
        nodes = f"{len(self.nodes):,} node{'s' if len(self.nodes) != 1 else ''}"
        begin, end = units.number_text(self.edges[0]), units.number_text(self.edges[-1])
        return f"<NodeLoad of {nodes} from {begin} s to {end} s: {'; '.join(facts)}>"

    def _repr_html_(self) -> str:
        """Return the totals as an HTML table: of all nodes, or of the busiest if there are many."""
        totals = {it: self.totals(it) for it in QUANTITIES if self._has_sizes or it not in SIZES}
        nodes, caption = self.nodes, repr(self)
        if len(nodes) > MAX_TABLE_ROWS:
            nodes = sorted(nodes, key=lambda it: (-totals["requests"][it], -totals["messages"][it]))[:MAX_TABLE_ROWS]
            caption += f", the {MAX_TABLE_ROWS} busiest"
        rows = [
            [node, *(f"{of[node]:{',' if it in COUNTS else '.3g'}}" for it, of in totals.items())] for node in nodes
        ]
        return table(["node", *totals], rows, caption)


def _average(quantity: str, integral: NDArray[Any], seconds: Any) -> NDArray[np.float64]:
    """Divide integrals by their durations. The result is 0 where no time has passed."""
    average = np.asarray(integral / np.where(seconds > 0, seconds, np.inf))
    return np.minimum(average, 1.0) if quantity == "utilization" else average  # rounding can exceed 1


def _not_recorded(since_ns: int) -> str:
    return f"the load before {units.seconds(since_ns):g} s was not recorded"


def _rows_of(nodes: Sequence[str], names: Sequence[str]) -> list[int]:
    """Return the index of each node among all names."""
    index = {name: at for at, name in enumerate(names)}
    for node in nodes:
        if units.text(node, "nodes", "a list of names of nodes") not in index:
            raise UnknownNode(node, tuple(names))
    if not nodes or len(set(nodes)) < len(nodes):
        raise ParameterError("nodes", nodes, "at least one node, and none twice")
    return [index[node] for node in nodes]


def _multiple(width_ns: int) -> str:
    return f"a multiple of {units.seconds(width_ns):g} s, the resolution at which the load of this run is kept"


def _window(raw: NodeLoadColumns, now: int, start: Duration | None, until: Duration | None) -> tuple[int, int]:
    """Validate the ends of the time window, and return them in nanoseconds."""
    since, width = raw["since_ns"], raw["width_ns"]
    begin = since if start is None else nanoseconds(start, "start")
    end = now if until is None else nanoseconds(until, "until")
    for name, given, time in (("start", start, begin), ("until", until, end)):
        if not since <= time <= now:
            allowed = f"a time from {units.seconds(since):g} s to now, {units.seconds(now):g} s"
            raise ParameterError(name, given, f"{allowed} ({_not_recorded(since)})" if time < since else allowed)
        if time % width and time not in (since, now):
            raise ParameterError(name, given, _multiple(width))
    if end <= begin and since < now:
        if until is None:
            raise ParameterError("start", start, f"a time before now, {units.seconds(now):g} s")
        raise ParameterError("until", until, f"a time after the start, {units.seconds(begin):g} s")
    return begin, end


def _step(every: Duration, width_ns: int) -> int:
    """Return the number of bins in an interval of length ``every``."""
    step, rest = divmod(units.positive(every, "every"), width_ns)
    if rest:
        raise ParameterError("every", every, _multiple(width_ns))
    return step


def _default_step(bins: int, width_ns: int) -> int:
    """Return the number of bins in the shortest round interval that gives at most ``DEFAULT_INTERVALS``."""
    steps = (1, 2, 5, 10, 20) if str(width_ns).startswith("1") else (1, 2, 4, 10, 20)
    return next(it for it in steps if bins <= it * DEFAULT_INTERVALS)
