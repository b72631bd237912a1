"""Recorded requests that a workload replays."""

from __future__ import annotations

import os
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from textwrap import shorten
from typing import Any, ClassVar, Literal, Self

import numpy as np
from numpy.typing import NDArray

from .. import units
from .._compat._saved import Savable
from .._support._rules import Rules, needs, not_with, refused
from ..distributions import Empirical
from ..errors import NoEffectWarning, ParameterError, ParameterTypeError, warn
from ..measure.latency import Latency
from ..units import Duration
from .columns import AUTO, check_wanted
from .labels import KINDS, Labels, folded, indices, kind_names, values
from .own_work import own_work
from .tables import Arrays, Table, cells_of, is_table
from .times import Nanoseconds

__all__ = ["KINDS", "RequestTrace", "TraceSource", "trace_of"]

_COLUMNS = ("keys", "kinds", "clients")
_ACCESSES = tuple(KINDS)[:6]  # the simulator calls the others "only"
_EXACT_SECONDS = 2**50  # up to this many nanoseconds, seconds in a float are exact
_NEEDS_STATUS = [refused(needs("status")), refused(not_with(status=None))]

TraceSource = Any
"""A :class:`RequestTrace`, the path of a log or CSV file, a data frame or dict of columns, or a sequence of times."""


@Rules(rename=needs("kinds"))
@dataclass(frozen=True, init=False, repr=False)
class RequestTrace(Savable):
    """Recorded requests for ``workload(trace=...)``: arrival times, and optionally keys, kinds, clients and costs.

    :meth:`read` reads them from a log or a CSV file. The rows are sorted by time; those with equal times keep their
    order. The workload generates what is not recorded.

    Parameters
    ----------
    times : array_like
        The arrival times: numbers, durations such as ``"150ms"``, timedeltas, dates (objects, text in ISO 8601, or
        ``"17/May/2015:10:05:03 +0000"``), or times of day such as ``"12:00:00.250"``. Dates in text and Unix timestamps
        in floats are exact to a microsecond.
    keys : array_like, optional
        The key of each request. Integers become text.
    kinds : array_like, optional
        The kind of each request, as in the ``mix`` of :class:`distlab.Workload`, in upper or lower case. ``r`` and the
        safe HTTP methods, such as ``GET``, mean ``read``; ``write``, ``set``, ``w`` and the other HTTP methods mean
        ``update``. Any other name is kept, and is refused by a system that must execute it.
    clients : array_like, optional
        The client of each request. One that has the name of a client of the workload is that client; the others are
        assigned to the workload's clients in turn. Without this column, the requests are assigned in turn.
    costs : array_like, optional
        The time that a server of a :class:`distlab.LoadBalancer` works on each request: numbers or durations. A missing
        one (None, nan or ``"-"``) becomes the median of the others, with a warning.
    unit : {"s", "ms", "us", "ns", "min", "h"}, optional
        The unit of times that are plain numbers; seconds by default. That of Unix timestamps is detected.
    cost_unit : duration or str, optional
        The duration of one unit of costs that are plain numbers, such as ``"2ms"`` for a token, or ``"us"``; one second
        by default.
    origin : "first" or time, optional
        The recorded time at which the workload starts. By default this is 0 for numbers and durations, and the first
        request for dates, times of day, and Unix timestamps (numbers that are all above 10**8 seconds).
    speed : float
        The factor by which the replay is faster than the recording. It does not change the costs.
    spread : bool or duration, optional
        Whether times that were rounded, for example to whole seconds, are spread out like random arrivals within their
        interval. The result is always the same, and keeps the order. True detects the interval, and a duration gives
        it. By default, timestamps in files and tables are spread; arrays are exact, with a warning if they look
        rounded.
    rename : mapping of str to str, optional
        The kinds that other recorded names stand for, such as ``{"lookup": "read"}``.

    Attributes
    ----------
    times : ndarray of float64
        The arrival times in seconds after the start of the workload.
    keys, kinds, clients : list of str, or None
        The other columns, if they were recorded.
    costs : ndarray of float64, or None
        The cost of each request in seconds, if it was recorded.

    Notes
    -----
    Times *look rounded* if they fill most of at least five evenly spaced instants, a millisecond or more apart, with
    two or more requests for each on average. By default, dates, times of day and Unix timestamps in a file or table are
    spread if they look rounded, or are whole seconds or minutes of which some are equal. Other numbers are spread only
    in a file, if they look rounded; equal bursts that are not one second apart stay.

    The further keys of a transaction are drawn from the trace's keys. On ``Dsm``, keys name variables. A system that
    cannot use the URLs or methods of a log, such as ``Gfs`` or a replicated counter, ignores them. It refuses columns
    that you named, or that are called ``key`` or ``op``: pass ``trace.without("keys", "kinds")``.

    Examples
    --------
    >>> import distlab as dl
    >>> trace = dl.RequestTrace([1.0, 1.5, 1.2], keys=["cart", "cart", "stock"], kinds=["PUT", "GET", "GET"])
    >>> trace
    <RequestTrace of 3 requests until 1.5 s: 2 keys, 2 kinds>
    >>> raft = dl.Raft(3, seed=1)
    >>> load = raft.workload(trace=trace)
    >>> raft.run(until="2s")
    >>> [(it.invoked, it.kind, it.key) for it in load.history]
    [(1.0, 'write', 'cart'), (1.2, 'read', 'stock'), (1.5, 'read', 'cart')]
    """

    # The fields are immutable plain data, so that a trace can be compared, hashed, and saved with a cluster.
    _times: bytes
    _keys: Labels | None
    _kinds: Labels | None
    _clients: Labels | None
    _costs: bytes | None = None
    _recorded_kinds: Labels | None = field(default=None, compare=False)  # such as "GET"; None if they are `_kinds`
    _spread: int = field(default=0, compare=False)  # the nanoseconds within which the recorded times were spread
    _guessed: tuple[str, ...] = field(default=(), compare=False)  # columns that were found, rather than asked for

    # Set by the reader. They are no fields, so that saves and digests depend on the requests alone.
    _assumed: ClassVar[dict[str, str]] = {}
    _doubtful_costs: ClassVar[str | None] = None  # the name of a guessed column that may not hold service times
    _meant: ClassVar[tuple[str, ...]] = ()  # the guessed columns of a log that have names such as "key" or "op"
    _is_log: ClassVar[bool] = False
    _has_logged_costs: ClassVar[bool] = False  # whether the costs are response times, which include any backend

    # The logged durations and outcomes. Copies keep them, but they do not affect a replay or equality.
    _latencies: ClassVar[bytes | None] = None  # None if the costs are the only durations
    _outcomes: ClassVar[bytes | None] = None

    # For each part with two readings, such as "costs", the message that refuses its use. Copies keep them.
    _doubts: ClassVar[Mapping[str, str]] = {}

    # The simulator's columns of costs and priorities, by name. Only the copy that a pool replays has them.
    _demands: ClassVar[Mapping[str, list[Any]]] = {}
    _speed: ClassVar[float] = 1.0  # the factor by which the recorded times were divided
    _has_end_times: ClassVar[bool] = False  # whether the arrivals are really the ends of the requests

    def __init__(
        self,
        times: Any,
        keys: Any = None,
        kinds: Any = None,
        clients: Any = None,
        *,
        costs: Any = None,
        unit: str | None = None,
        cost_unit: Duration | None = None,
        origin: Any = None,
        speed: float = 1.0,
        spread: bool | Duration | None = None,
        rename: Mapping[str, str] | None = None,
    ) -> None:
        if isinstance(times, str | os.PathLike) or hasattr(times, "read"):
            raise ParameterTypeError("times", times, "a list or an array; read a file with RequestTrace.read(path)")
        given = {"time": times, "key": keys, "kind": kinds, "client": clients, "cost": costs}
        arrays = Arrays({role: (f"{role}s", it) for role, it in given.items() if it is not None or role == "time"})
        from . import reading

        fields = reading.fields_of(arrays, None, reading.Options.of(unit, origin, speed, rename, cost_unit, spread))
        vars(self).update(vars(self._made_of(fields)))

    @classmethod
    @Rules(rename=not_with(kind=None), success=_NEEDS_STATUS, delimiter=refused(not_with("log_format")))
    def read(
        cls,
        path: Any,
        *,
        time: str | int | tuple[str | int, str | int] = AUTO,
        key: str | int | None = AUTO,
        kind: str | int | None = AUTO,
        client: str | int | None = AUTO,
        cost: str | int | None = AUTO,
        status: str | int | None = AUTO,
        success: Any = None,
        unit: str | None = None,
        cost_unit: Duration | None = None,
        origin: Any = None,
        speed: float = 1.0,
        spread: bool | Duration | None = None,
        rename: Mapping[str, str] | None = None,
        delimiter: str | None = None,
        encoding: str | None = None,
        log_format: str | None = None,
        logged_at: Literal["start", "end"] | None = None,
        decimal: Literal[".", ","] | None = None,
        malformed: Literal["skip"] | None = None,
    ) -> Self:
        r"""Read a trace of at most 20,000,000 requests from an access log, JSON lines or a CSV file.

        The content tells the format (nginx, ingress-nginx, Apache, Envoy, HAProxy, Caddy, AWS load balancers, k6,
        YCSB, JSON lines, CSV) and the compression (gzip, bzip2, xz, zstd). The trace prints its :attr:`assumptions`. If
        a column has two plausible readings, any use of it raises an error that names the option to choose one. A
        warning counts the lines of a log that are no requests. In a CSV file, titles above the header, empty rows and
        comments that start with ``#`` are ignored, headers may recur, and a single column needs no header.

        Parameters
        ----------
        path : str, path or file
            The path of the file, or an open file.
        time, key, kind, client, cost : str or int, optional
            As for :meth:`from_columns`. Nested JSON fields have names such as ``"request.uri"``. An access log has
            ``time``, ``method``, ``url``, ``path`` (without the query), ``address``, ``status``, ``bytes`` and more.
        status, success : optional
            As for :meth:`from_columns`. HAProxy's termination states count in addition, unless ``status`` is None.
        unit, cost_unit, origin, speed, spread, rename
            As for :class:`RequestTrace`. By default a unit is that in the column's name, as in ``time_ms``, or that of
            the log's format.
        delimiter : str, optional
            The separator of a CSV file. By default the comma, semicolon, tab, bar or space of the header. With
            semicolons, numbers may have a decimal comma.
        encoding : str, optional
            The encoding of a file without a byte order mark, such as ``"cp1252"``. By default UTF-8.
        log_format : str, optional
            The format string of nginx, Apache, Envoy or HAProxy, or its whole directive from the configuration file. It
            has at most 200 variables. Those of nginx keep their names as columns.
        logged_at : {"start", "end"}, optional
            The moment of a request that its time records; by default that of the format, or else the start. An arrival
            is the end minus the duration: a column such as ``request_time`` or ``duration``, or else that of the costs.
            A missing duration is taken as the median of the others, with a warning.
        decimal : {".", ","}, optional
            The character before the fraction of a number. It is only needed if no cell tells what ``1,250`` means.
        malformed : {"skip"}, optional
            Leave out lines that look like requests but cannot be read, even if they are more than 5 % of the requests.

        Raises
        ------
        TraceError
            If a row cannot be read. It names the file, the line and the column.

        Notes
        -----
        Fields are found in the first 1,000 lines. Statuses are also read if they begin later; the use of
        later keys, kinds or costs is refused. Costs are milliseconds for Envoy and HAProxy, seconds for nginx and
        Caddy, and microseconds for Apache's ``%D``. A cost of -1 is missing. If nginx lists the times of several tries,
        the last one counts. PostgreSQL's ``parse``, ``bind`` and ``execute`` lines of one query make one request, with
        the sum of their durations and the time of the last.

        Examples
        --------
        >>> import io
        >>> import distlab as dl
        >>> log = io.StringIO(
        ...     '192.0.2.1 - - [01/May/2024:12:00:00 +0000] "POST /cart HTTP/1.1" 201 17 "-" "curl/8.5.0" 0.120\n'
        ...     '192.0.2.2 - - [01/May/2024:12:00:02 +0000] "GET /cart HTTP/1.1" 200 512 "-" "curl/8.5.0" 0.008\n'
        ... )
        >>> trace = dl.RequestTrace.read(log)
        >>> trace.times.tolist(), trace.kinds, trace.costs.tolist()
        ([0.0, 2.112], ['update', 'read'], [0.12, 0.008])
        >>> trace.assumptions["logged_at"]
        "end of each request, minus 'request_time' (s)"
        """
        from ..extras.logs.formats import file_records
        from . import reading

        options = reading.Options.of(
            unit, origin, speed, rename, cost_unit, spread, logged_at, status, success, decimal, malformed
        )
        wanted = check_wanted({"time": time, "key": key, "kind": kind, "client": client, "cost": cost})
        with file_records(path, wanted, delimiter, encoding, log_format, options.decimal) as records:
            return cls._made_of(reading.fields_of(records, wanted, options))

    @classmethod
    @Rules(rename=not_with(kind=None), success=_NEEDS_STATUS)
    def from_columns(
        cls,
        columns: Any,
        *,
        time: str | int | tuple[str | int, str | int] = AUTO,
        key: str | int | None = AUTO,
        kind: str | int | None = AUTO,
        client: str | int | None = AUTO,
        cost: str | int | None = AUTO,
        status: str | int | None = AUTO,
        success: Any = None,
        unit: str | None = None,
        cost_unit: Duration | None = None,
        origin: Any = None,
        speed: float = 1.0,
        spread: bool | Duration | None = None,
        rename: Mapping[str, str] | None = None,
        logged_at: Literal["start", "end"] | None = None,
        decimal: Literal[".", ","] | None = None,
    ) -> Self:
        """Read a trace from a table in memory.

        Columns that are not chosen are ignored. Printing the trace lists them.

        Parameters
        ----------
        columns : mapping or data frame
            A dict of columns, a table of pandas, polars or pyarrow, a structured array, or a list of dicts.
        time, key, kind, client, cost : str or int, optional
            The name of each column, or its position from 0. None leaves it out. ``"auto"`` finds it by its usual names,
            such as ``timestamp``, ``url``, ``method``, ``user`` and ``duration_ms``, in any case. ``time`` may be a
            pair of columns with the date and the time of day.
        status : str or int, optional
            The column with the outcomes for :meth:`summary` and :meth:`own_work`, or None for no statuses. ``"auto"``
            takes a column with a usual name only if the meaning of its values is certain; otherwise those two refuse.
        success : value or collection of values, optional
            The values of that column that mean success, in any case, such as ``["OK", "cached"]``, ``0`` or
            ``range(200, 400)``; ``""`` is a blank. Others are failures, except that blanks and timeouts keep their
            meaning. A named column needs this unless the meaning of its values is certain.
        unit, cost_unit, origin, speed, spread, rename
            As for :class:`RequestTrace`. By default a unit is that in the column's name, as in ``time_ms``. Without
            one, costs need ``cost_unit`` unless they are fractions of a second.
        logged_at, decimal : optional
            As for :meth:`read`.

        Notes
        -----
        The usual names are:

        - time: ``time, timestamp, ts, start_time, time_local, arrival``, and ``date`` beside ``time``;
        - key: ``key, object, item``, or else ``url, uri, path, request, endpoint``. A request line such as ``GET /cart
          HTTP/1.1`` gives both key and kind;
        - kind: ``kind, op, operation, method``;
        - client: ``client, user, process``;
        - cost, in this order: ``cost, service_time, upstream_service_time, upstream_response_time, duration,
          request_time, latency``;
        - status: ``status, status_code, response_code`` and the like, ``grpc_status`` and
          ``success``; or else ``upstream_status, code, result, error, exception``.

        Examples
        --------
        >>> import distlab as dl
        >>> table = {"time_ms": [250, 500], "url": ["/a", "/b"], "tokens": [100, 40]}
        >>> trace = dl.RequestTrace.from_columns(table, cost="tokens", cost_unit="2ms")
        >>> trace.times.tolist(), trace.keys, trace.costs.tolist()
        ([0.25, 0.5], ['/a', '/b'], [0.2, 0.08])
        """
        from . import reading

        options = reading.Options.of(
            unit, origin, speed, rename, cost_unit, spread, logged_at, status, success, decimal
        )
        wanted = check_wanted({"time": time, "key": key, "kind": kind, "client": client, "cost": cost})
        return cls._made_of(reading.fields_of(Table(columns, wanted), wanted, options))

    @property
    def times(self) -> NDArray[np.float64]:
        return self._nanoseconds / units.SECOND

    @property
    def keys(self) -> list[str] | None:
        self._require("keys")
        return values(self._keys)

    @property
    def kinds(self) -> list[str] | None:
        self._require("kinds")
        return values(self._kinds)

    @property
    def clients(self) -> list[str] | None:
        self._require("clients")
        return values(self._clients)

    @property
    def costs(self) -> NDArray[np.float64] | None:
        self._require("costs")
        return None if self._costs is None else np.frombuffer(self._costs, "<f8").astype(np.float64)

    @property
    def assumptions(self) -> dict[str, str]:
        """The format and the columns that the reader assumed and ignored, by topic; empty for arrays and copies."""
        return dict(self._assumed)

    @property
    def latency(self) -> Latency | None:
        """The logged durations of whole requests in seconds, as in :attr:`Load.latency`; None without durations."""
        return self._logged_latency() if self._latencies is not None or self._has_costs else None

    def _logged_latency(self) -> Latency:
        durations, columns = self._durations_ns(), dict[str, Any](status=self._statuses)
        if "times" not in self._doubts:
            columns |= {"invoked": self.times, "completed": (self._nanoseconds + durations) / units.SECOND}
        return Latency(durations / units.SECOND, columns)

    def summary(
        self,
        start: Duration | None = None,
        end: Duration | None = None,
        *,
        against: Any = None,
        deadline: Duration | None = None,
    ) -> Any:
        """Return the counts, throughput, availability and latency that the log has recorded.

        A status of 429 or from 500 is a failure. With 408, 444, 460, 499, 504 or none (0, -1, ``-``), the outcome is
        unknown. A gRPC code counts like the corresponding HTTP status, and a false ``success`` turns a success into a
        failure. HAProxy's termination state overrules a success: the outcome is unknown if the client left (``C``,
        ``c``) or the response timed out (``sH``, ``sD``), and other aborts fail, except for denied requests (``PR``,
        ``PT``). Other proxies may log a success although the client had left. A request without a duration has the
        median of the others.

        Parameters
        ----------
        start, end : duration, optional
            A time window, as for :meth:`Load.summary`.
        against : Load, LoadSummary or RequestTrace, optional
            A model's workload, or another log. The result is then a table of both, with their difference.
        deadline : duration, optional
            That of the availability, on both sides of a comparison; by default that of the model, or else 1 s.

        Returns
        -------
        LoadSummary
            Or with ``against``, a dict of the columns ``figure``, ``log``, ``model`` and ``difference``.

        Raises
        ------
        ParameterError
            If the trace has no durations, if they, the times or the statuses have two readings, or if the model has not
            run up to the last request.

        Examples
        --------
        >>> import distlab as dl
        >>> log = dl.RequestTrace.from_columns({"time": [0, 1], "latency_ms": [20, 40], "status": [200, 503]})
        >>> log.summary().availability, log.summary().mean
        (0.5, 0.02)
        """
        from ..cluster.workloads.logged_summary import summary_of

        return summary_of(self, start, end, against, deadline)

    @Rules(ttl=refused(needs("cache")), workers=refused(needs("cores")), by=refused(needs("cores")))
    def own_work(
        self,
        *,
        cache: int | None = None,
        ttl: Duration | None = None,
        backend: Any = None,
        cores: int | None = None,
        workers: int | None = None,
        by: Literal["clients", "keys"] | None = None,
    ) -> Empirical:
        """Return the distribution of a tier's own service time, for the ``work`` of a :class:`LoadBalancer`.

        It rests on the costs of the successful requests. They include the time of any backend, which ``cache`` or
        ``backend`` removes, and contention, which ``cores`` removes. A pool that would add it again refuses it.

        Parameters
        ----------
        cache : int, optional
            The number of keys in a shared LRU cache before the backend, whose entries writes invalidate. Only the
            reads that must have hit it count.
        ttl : duration, optional
            The time after which an entry of that cache expires; ``math.inf`` states that none does.
        backend : RequestTrace, Distribution or duration, optional
            The backend's log of the same period, or its time for one call per request. Its mean and its variance are
            subtracted, and the shape of the distribution stays.
        cores : int, optional
            The number of cores of a logged, CPU-bound server. Requests that overlap share them equally, and the result
            is their CPU time. It is too high if the log is a sample, or other programs used the cores.
        workers : int, optional
            The number of that server's threads, if the costs include a wait for them in a FIFO queue.
        by : {"clients", "keys"}, optional
            The column that names each request's server, in a log of several: ``read(path, client="server")``. Replay
            such a trace ``without("clients")``.

        Raises
        ------
        ParameterError
            If the trace has no costs, fewer than 20 requests must have been hits, or the backend takes all the time.
            With ``cores``, if there is a ``backend``, or the timestamps are coarser than the mean work.

        Warns
        -----
        AssumptionWarning
            If the requests are so few that their mean is uncertain by more than 10 %. With ``cores``, if the result
            still depends on the load, or on when misses and failed requests used the cores.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.RequestTrace([0, 1], costs=["30ms", "30ms"]).own_work(backend="20ms")
        Empirical(samples=(0.01, 0.01))
        >>> dl.RequestTrace(["0ms", "10ms"], costs=["30ms", "30ms"]).own_work(cores=1)
        Empirical(samples=(0.02, 0.02))
        """
        return own_work(self, cache, ttl, backend, cores, workers, by)

    def _require(self, part: str) -> None:
        """Refuse the use of a part that has two readings."""
        if problem := self._doubts.get(part):
            raise ParameterError("trace", None, f"a trace whose {part} have one reading", problem)

    @property
    def _has_costs(self) -> bool:
        return self._costs is not None or "costs" in self._doubts

    def _durations_ns(self) -> Nanoseconds:
        """Return the latency of each request in nanoseconds."""
        self._require("latencies")
        if self._latencies is None:
            self._require("costs")
        if (latencies := self._latencies or self._costs) is None:
            raise ParameterError("trace", self, "a trace with durations, such as a log's request_time, or with costs")
        return np.asarray(np.rint(np.frombuffer(latencies, "<f8") * units.SECOND), np.int64)

    def _responses(self) -> dict[str, NDArray[Any]]:
        """Return the times in nanoseconds of each request and of its response, and its outcome."""
        replied = self._durations_ns() + self._nanoseconds
        return {"called_ns": self._nanoseconds, "replied_ns": replied, "outcome": self._statuses}

    @property
    def _statuses(self) -> NDArray[np.uint8]:
        self._require("outcomes")
        return np.frombuffer(self._outcomes or bytes(len(self)), np.uint8)

    def _parts(self) -> dict[str, Any]:
        of_reader = ("_assumed", "_doubtful_costs", "_meant", "_is_log", "_has_logged_costs")
        return {name: part for name, part in super()._parts().items() if name not in of_reader}

    def without(self, *columns: str) -> Self:
        """Return the trace without some of its columns: ``"keys"``, ``"kinds"``, ``"clients"`` or ``"costs"``.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.RequestTrace([0.1, 0.2], keys=["a", "b"]).without("keys")
        <RequestTrace of 2 requests until 0.2 s>
        """
        names = [units.choice(it, "columns", (*_COLUMNS, "costs")) for it in columns]
        changes: dict[str, Any] = dict.fromkeys(
            [*(f"_{it}" for it in names), *(["_recorded_kinds"] if "kinds" in names else [])]
        )
        if "costs" in names and self._has_logged_costs and self._costs is not None:
            changes["_latencies"] = self._latencies or self._costs
        if self._doubts:
            changes["_doubts"] = {part: problem for part, problem in self._doubts.items() if part not in names}
            if changes.get("_latencies") and self._latencies is None and "costs" in self._doubts:
                changes["_doubts"]["latencies"] = self._doubts["costs"]
        if self._assumed:
            changes["_assumed"] = {topic: text for topic, text in self._assumed.items() if f"{topic}s" not in names}
            if "costs" in names and not changes.get("_latencies", self._latencies):
                changes["_assumed"].pop("latency", None)
        return self._made_of(vars(self) | changes | {"_guessed": tuple(it for it in self._guessed if it not in names)})

    def __len__(self) -> int:
        return len(self._times) // 8

    def __repr__(self) -> str:
        counts = [(len(found[0]), it) for it in _COLUMNS if it not in self._doubts and (found := self._recorded(it))]
        details = [f"{count:,} {name if count > 1 else name[:-1]}" for count, name in counts]
        if "costs" not in self._doubts and (costs := self.costs) is not None:
            mean = float(costs.mean())
            details.append(
                f"mean cost {units.number_text(mean * 1e3, 3)} ms" if mean < 0.9995 else f"mean cost {mean:,.2f} s"
            )
        if self._spread:
            details.append(f"times spread within {units.seconds(self._spread):g} s")
        requests = f"{len(self):,} request{'s' if len(self) > 1 else ''}"
        if "times" not in self._doubts:
            requests += f" until {units.number_text(self.times[-1])} s"
        if self._doubts:
            details.append(f"{' and '.join(sorted(self._doubts))} with two readings")
        assumed = "".join(
            f"\n  {topic}: {shorten(text, 160, placeholder=' ...')}" for topic, text in self._assumed.items()
        )
        return f"<RequestTrace of {requests}{': ' if details else ''}{', '.join(details)}{assumed}>"

    # -- for workloads ------------------------------------------------------------------------------------

    @property
    def _nanoseconds(self) -> Nanoseconds:
        self._require("times")
        return np.frombuffer(self._times, "<i8")

    def _distinct(self, column: str) -> tuple[str, ...]:
        """Return the distinct values of a column; none if it was not recorded."""
        self._require(column)
        labels = getattr(self, f"_{column}")
        return () if labels is None else tuple(labels[0])

    def _recorded(self, column: str) -> tuple[tuple[str, ...], NDArray[np.uint32]] | None:
        """Return the distinct values of a column as they were recorded, such as "GET", and the index for each row."""
        self._require(column)
        labels = (self._recorded_kinds if column == "kinds" else None) or getattr(self, f"_{column}")
        return None if labels is None else (tuple(labels[0]), indices(labels))

    def _refuse(self, columns: Collection[str], reason: str) -> None:
        """Raise an error if one of these columns was recorded."""
        if found := [it for it in columns if getattr(self, f"_{it}") is not None]:
            options, names = ", ".join(f"{it[:-1]}=None" for it in found), ", ".join(map(repr, found))
            fix = f"leave them out with distlab.RequestTrace.read(path, {options}), or trace.without({names})"
            problem = f"it has {' and '.join(found)}, but {reason}; {fix}"
            raise ParameterError("trace", self, f"a trace without {' and '.join(found)}", problem)

    def _without_guessed(self, columns: Collection[str]) -> Self:
        """Return the trace without those of these columns that a reader found on its own, such as the URLs of a log."""
        found = [it for it in columns if it in self._guessed]
        return self.without(*found) if found else self

    def _without_unusable(self, usable: Mapping[str, Collection[str]]) -> Self:
        """Return the trace without the guessed columns that have a value which ``usable`` does not list for them.

        URLs and HTTP methods are dropped in silence. A misspelled key or an unknown kind gets a warning.
        """
        dropped = []
        for column, known in usable.items():
            distinct = self._distinct(column) if column in self._guessed and column not in self._meant else ()
            if not (unknown := [it for it in distinct if it not in known]):
                continue
            dropped.append(column)
            if column == "kinds":
                unknown = [it for it in unknown if it not in KINDS]
            if known and 0 < len(unknown) < len(distinct) + (column == "kinds"):
                fix = "translate it with rename=, or " if column == "kinds" else ""
                warn(
                    NoEffectWarning,
                    "unused column",
                    f"the {column} of the trace have no effect, since this system has no {column[:-1]} {unknown[0]!a}; "
                    f"{fix}read the trace with {column[:-1]}=None",
                )
        # One wrong guess shows that a table is about something else, while the fields of a log stand alone.
        return self._without_guessed(_COLUMNS if dropped and not self._is_log else dropped)

    def _yielding_to(self, options: Mapping[str, Any]) -> Self:
        """Return the trace without the guessed columns that these options of a workload replace."""
        columns = {"keys": "keys", "mix": "kinds", "reads": "kinds"}
        return self._without_guessed([column for name, column in columns.items() if options.get(name) is not None])

    def _with_kinds(self, names: Mapping[str, str], owner: str) -> Self:
        """Return the trace with its kinds translated. It may have only those in ``names``."""
        if self._kinds is None:
            return self
        if unknown := [it for it in self._kinds[0] if it not in names]:
            raise ParameterError("trace.kinds", unknown[0], f"operations of {owner}: {', '.join(names)}")
        kinds = (tuple(names[it] for it in self._kinds[0]), self._kinds[1])
        return self._made_of(self._parts() | {"_kinds": kinds, "_recorded_kinds": self._recorded_kinds or self._kinds})

    def _mix(self) -> dict[str, float]:
        """Return the number of requests of each kind. The simulator must know all of them."""
        if unknown := [it for it in self._distinct("kinds") if it not in KINDS]:
            fix = f'translate it with RequestTrace.read(path, rename={{{unknown[0]!r}: "read"}}), or pass kind=None'
            problem = f"{unknown[0]!r} is neither an HTTP method nor one of {', '.join(KINDS)}; {fix}"
            raise ParameterError("trace.kinds", unknown[0], "a kind of operation", problem)
        mix = dict.fromkeys(self._distinct("kinds"), 0.0)
        counts = np.bincount(indices(self._kinds).astype(np.intp))
        for kind, count in zip(self._distinct("kinds"), counts.tolist(), strict=True):
            mix[kind] += count
        return mix

    def _to_data(self, clients: Sequence[str], *, is_sampled: bool = False) -> dict[str, Any]:
        """Return the trace as data for the simulator, for a workload with these clients. Only a pool uses the costs.

        A workload that samples the requests at its own rate ignores their times.
        """
        times = np.frombuffer(self._times, "<i8") if is_sampled else self._nanoseconds
        known, recorded = {name: index for index, name in enumerate(clients)}, self._distinct("clients")
        free = sorted(set(known.values()) - {known.get(it) for it in recorded}) or list(known.values())
        others = {name: free[turn % len(free)] for turn, name in enumerate(it for it in recorded if it not in known)}
        places = np.array([known.get(it, others.get(it)) for it in recorded], dtype=np.int64)
        return {
            "times": times.tolist(),
            "clients": places[indices(self._clients)].tolist(),
            "keys": indices(self._keys).tolist(),
            "distinct_keys": list(self._distinct("keys")),
            "kinds": indices(self._kinds).tolist(),
            "distinct_kinds": [it if it in _ACCESSES else {"only": it} for it in self._distinct("kinds")],
            **self._demands,
        }

    def _as_code(self, _listed: Any) -> str:
        """Return code that creates the trace. It contains all rows, since a file may change or be missing."""
        times = self._nanoseconds
        if times[-1] < _EXACT_SECONDS:
            arguments = [repr(self.times.tolist())]
        else:
            arguments = [repr(times.tolist()), "unit='ns'", "origin=0"]
        columns = {"keys": self._keys, "kinds": self._recorded_kinds or self._kinds, "clients": self._clients}
        recorded = {name: values(labels) for name, labels in columns.items() if labels is not None}
        arguments += [f"{name}={it!r}" for name, it in recorded.items()]
        kinds, usual = dict(zip(recorded.get("kinds") or (), self.kinds or (), strict=True)), kind_names(None)
        if rename := {name: it for name, it in kinds.items() if usual.get(folded(name), name) != it}:
            arguments.append(f"rename={rename!r}")
        if "costs" not in self._doubts and (costs := self.costs) is not None:
            arguments.append(f"costs={costs.tolist()!r}")
        if not np.diff(times).all():  # equal times must not be taken for rounded ones
            arguments.append("spread=False")
        return f"dl.RequestTrace({', '.join(arguments)})"


def trace_of(source: TraceSource) -> RequestTrace | None:
    """Return the trace for the ``trace`` option of a workload."""
    if source is None or isinstance(source, RequestTrace):
        return source
    if isinstance(source, str) and source in ("off", "summary", "full") and not os.path.exists(source):
        problem = f"there is no file {source!r} of recorded requests; the level of tracing is an option of the cluster"
        raise ParameterError("trace", source, "recorded requests", problem)
    if isinstance(source, str | os.PathLike) or hasattr(source, "read"):
        return RequestTrace.read(source)
    if is_table(source):
        return RequestTrace.from_columns(source)
    if isinstance(source, bytes) or not isinstance(source, Iterable):
        allowed = "the path of a log or CSV file, a list of times, a data frame, a dict of columns, or a RequestTrace"
        raise ParameterTypeError("trace", source, allowed)
    rows = source.tolist() if isinstance(source, np.ndarray) and source.ndim == 2 else cells_of(source, "trace")
    columns: Sequence[Any] = [rows]
    if len(rows) and isinstance(rows[0], tuple | list):
        for index, row in enumerate(rows):
            if not isinstance(row, tuple | list) or not 1 <= len(row) == len(rows[0]) <= 4:
                raise ParameterError(
                    f"trace[{index}]", row, "rows (time, key, kind, client) of one length, from 1 to 4"
                )
        columns = list(zip(*rows, strict=True))
    arrays = Arrays({role: ("trace", it) for role, it in zip(("time", "key", "kind", "client"), columns, strict=False)})
    from . import reading

    return RequestTrace._made_of(reading.fields_of(arrays, None, reading.Options.of()))
