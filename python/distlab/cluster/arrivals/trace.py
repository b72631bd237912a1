"""Recorded requests that a workload replays."""

from __future__ import annotations

import os
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from numbers import Integral, Real
from typing import Any, Self

import numpy as np
from numpy.typing import NDArray

from ... import units
from ..._room import collected
from ..._saved import Savable
from ...errors import ParameterError, ParameterTypeError
from .table import AUTO, MAX_ROWS, CsvFile, find_columns, unit_in
from .times import MAX_TIME, UNITS, BadCell, Nanoseconds, offsets

__all__ = ["KINDS", "RequestTrace", "TraceSource", "trace_of"]

KINDS: Mapping[str, str] = {
    kind: kind
    for kind in (
        *("read", "update", "insert", "scan", "read_modify_write", "transfer", "append", "add", "count"),
        *("acquire", "release", "holder", "enqueue", "dequeue", "peek", "command"),
    )
}
"""All kinds of operations, by their names in the simulator."""

SYNONYMS = dict.fromkeys(("get", "gets", "head", "r"), "read")
SYNONYMS |= dict.fromkeys(("write", "put", "set", "post", "patch", "replace", "w"), "update")
SYNONYMS |= dict.fromkeys(("rmw", "readmodifywrite", "swap"), "read_modify_write")

_COLUMNS = ("keys", "kinds", "clients")
_ACCESSES = tuple(KINDS)[:6]  # the simulator calls the others "only"
_EXACT_SECONDS = 2**50  # up to this many nanoseconds, seconds in a float are exact

TraceSource = Any
"""A :class:`RequestTrace`, the path of a CSV file, a data frame or mapping of columns, or a sequence of times."""

_Labels = tuple[tuple[str, ...], bytes]
"""A column of text: its distinct values in the order of their first use, and a 32-bit index for each row."""

_Column = Sequence[Any] | NDArray[Any]


@dataclass(frozen=True, init=False, repr=False)
class RequestTrace(Savable):
    """Recorded requests for ``workload(trace=...)``: arrival times, and optionally keys, kinds and clients.

    The rows are sorted by time; those with equal times keep their order. The workload generates what is not recorded.

    Parameters
    ----------
    times : array_like
        The arrival times: numbers, durations such as ``"150ms"``, timedeltas, dates (objects, or text in ISO 8601), or
        times of day such as ``"12:00:00.250"``. Dates in text and Unix timestamps in floats are exact to 1 µs.
    keys : array_like, optional
        The key of each request. Integers become text.
    kinds : array_like, optional
        The kind of each request, as in the ``mix`` of :class:`distlab.Workload`, in upper or lower case. ``get``,
        ``head`` and ``r`` mean ``read``; ``write``, ``put``, ``set``, ``post``, ``patch`` and ``w`` mean ``update``.
    clients : array_like, optional
        The client of each request. One that has the name of a client of the workload is that client; the others are
        assigned to the workload's clients in turn. Without this column, the requests are assigned in turn.
    unit : {"s", "ms", "us", "ns", "min", "h"}, optional
        The unit of times that are plain numbers; seconds by default.
    origin : "first" or time, optional
        The recorded time at which the workload starts. By default this is 0 for numbers and durations, and the first
        request for dates, times of day, and Unix timestamps (numbers that are all above 10**8 seconds).
    speed : float
        The factor by which the replay is faster than the recording.
    rename : mapping of str to str, optional
        The kinds that other recorded names stand for, such as ``{"DELETE": "update"}``.

    Attributes
    ----------
    times : ndarray of float64
        The arrival times in seconds after the start of the workload.
    keys, kinds, clients : list of str, or None
        The other columns, if they were recorded.

    Examples
    --------
    >>> import distlab as dl
    >>> trace = dl.RequestTrace([1.0, 1.5, 1.2], keys=["cart", "cart", "stock"], kinds=["PUT", "GET", "GET"])
    >>> trace
    <RequestTrace of 3 requests until 1.5 s: 2 keys, 2 kinds>
    >>> raft = dl.Raft(3, seed=1)
    >>> load = raft.workload(trace=trace)
    >>> _ = raft.run(until="2s")
    >>> [(it.invoked, it.kind, it.key) for it in load.history]
    [(1.0, 'write', 'cart'), (1.2, 'read', 'stock'), (1.5, 'read', 'cart')]
    """

    # The fields are immutable plain data, so that a trace can be compared, hashed, and saved with a cluster.
    _times: bytes
    _keys: _Labels | None
    _kinds: _Labels | None
    _clients: _Labels | None

    def __init__(
        self,
        times: Any,
        keys: Any = None,
        kinds: Any = None,
        clients: Any = None,
        *,
        unit: str | None = None,
        origin: Any = None,
        speed: float = 1.0,
        rename: Mapping[str, str] | None = None,
    ) -> None:
        given = {"time": times, "key": keys, "kind": kinds, "client": clients}
        named = {role: (f"{role}s", it) for role, it in given.items() if it is not None or role == "time"}
        self._fill_from_arrays(named, unit, origin, speed, rename)

    @classmethod
    def from_columns(
        cls,
        columns: Any,
        *,
        time: str | int = AUTO,
        key: str | int | None = AUTO,
        kind: str | int | None = AUTO,
        client: str | int | None = AUTO,
        unit: str | None = None,
        origin: Any = None,
        speed: float = 1.0,
        rename: Mapping[str, str] | None = None,
    ) -> Self:
        """Read a trace from a table in memory. Columns that are not chosen are ignored.

        Parameters
        ----------
        columns : mapping or data frame
            A dict of columns, a table of pandas, polars or pyarrow, a structured array, or a list of dicts.
        time, key, kind, client : str or int, optional
            The name of each column, or its position from 0. None leaves it out. ``"auto"`` finds it by its usual names,
            such as ``timestamp``, ``object``, ``op`` and ``user``, in any case.
        unit, origin, speed, rename
            As for :class:`RequestTrace`. By default the unit is that in the column's name, as in ``time_ms``.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.RequestTrace.from_columns({"time_ms": [250, 500], "url": ["/a", "/b"]}, key="url").times.tolist()
        [0.25, 0.5]
        """
        header, column = _table(columns)
        positions = find_columns(header, {"time": time, "key": key, "kind": kind, "client": client})
        named = {role: (f"columns[{header[it]!r}]", column(header[it])) for role, it in positions.items()}
        trace = object.__new__(cls)
        trace._fill_from_arrays(
            named, unit_in(header[positions["time"]]) if unit is None else unit, origin, speed, rename
        )
        return trace

    @classmethod
    def from_csv(
        cls,
        path: Any,
        *,
        time: str | int = AUTO,
        key: str | int | None = AUTO,
        kind: str | int | None = AUTO,
        client: str | int | None = AUTO,
        unit: str | None = None,
        origin: Any = None,
        speed: float = 1.0,
        rename: Mapping[str, str] | None = None,
        delimiter: str | None = None,
        encoding: str | None = None,
    ) -> Self:
        r"""Read a trace from a CSV file of at most 1 GiB and 20,000,000 requests.

        Titles above the header, empty rows, comments that start with ``#``, and columns that are not chosen are
        ignored. A file with one column needs no header.

        Parameters
        ----------
        path : str, path or file
            The path of the file, or an open file such as ``gzip.open(path)``.
        time, key, kind, client : str or int, optional
            As for :meth:`from_columns`.
        unit, origin, speed, rename
            As for :class:`RequestTrace`. By default the unit is that in the column's name, as in ``time_ms``.
        delimiter : str, optional
            By default the comma, semicolon, tab, bar or space of the header. With semicolons, times may have a decimal
            comma.
        encoding : str, optional
            By default UTF-8, or UTF-16 after a byte order mark.

        Raises
        ------
        TraceError
            If a row cannot be read. It names the file, the line and the column.

        Examples
        --------
        >>> import io
        >>> import distlab as dl
        >>> text = "Timestamp,Op,Key\n2024-05-01T12:00:00Z,SET,cart\n2024-05-01T12:00:00.25Z,GET,cart\n"
        >>> trace = dl.RequestTrace.from_csv(io.StringIO(text))
        >>> trace.times.tolist(), trace.kinds
        ([0.0, 0.25], ['update', 'read'])
        """
        _options(unit, speed, rename)  # before a long file is read
        file = CsvFile(path, {"time": time, "key": key, "kind": kind, "client": client}, delimiter, encoding)
        unit = unit_in(file.header[file.positions["time"]]) if unit is None else unit
        trace = object.__new__(cls)
        trace._fill(file.columns, file.bad_cell, unit, origin, speed, rename, strip=True)
        return trace

    def _fill_from_arrays(self, named: Mapping[str, tuple[str, Any]], *options: Any) -> None:
        """Set the fields from columns in memory, each with its name for errors."""
        columns = {role: _cells(it, name) for role, (name, it) in named.items()}
        if not 1 <= (count := len(columns["time"])) <= MAX_ROWS:
            raise ParameterError(*named["time"], f"from 1 to {MAX_ROWS:,} times")
        for role, cells in columns.items():
            if len(cells) != count:
                raise ParameterError(named[role][0], len(cells), f"{count:,} values, one for each time")

        def bad_cell(role: str, row: int, allowed: str) -> ParameterError:
            return ParameterError(f"{named[role][0]}[{row}]", columns[role][row], allowed)

        self._fill(columns, bad_cell, *options)

    def _fill(
        self,
        columns: Mapping[str, _Column],
        bad_cell: Callable[[str, int, str], Exception],
        unit: str | None,
        origin: Any,
        speed: float,
        rename: Mapping[str, str] | None,
        strip: bool = False,
    ) -> None:
        """Validate the columns, sort them by time, and set the fields."""
        unit, factor, kinds = _options(unit, speed, rename)
        role = "time"
        try:
            times = offsets(columns[role], unit, origin)
            if int(times.max()) / factor > MAX_TIME:
                raise ParameterError("speed", speed, "a factor with which the trace lasts at most 100 years")
            order = np.argsort(times, kind="stable")
            times = times[order] if factor == 1 else np.rint(times[order] / factor)
            object.__setattr__(self, "_times", times.astype("<i8").tobytes())
            for role in ("key", "kind", "client"):
                found = (
                    _labels(columns[role], order, kinds if role == "kind" else None, strip) if role in columns else None
                )
                object.__setattr__(self, f"_{role}s", found)
        except BadCell as error:
            raise bad_cell(role, error.row, error.allowed) from None

    @property
    def times(self) -> NDArray[np.float64]:
        return self._nanoseconds / units.SECOND

    @property
    def keys(self) -> list[str] | None:
        return _values(self._keys)

    @property
    def kinds(self) -> list[str] | None:
        return _values(self._kinds)

    @property
    def clients(self) -> list[str] | None:
        return _values(self._clients)

    def without(self, *columns: str) -> Self:
        """Return the trace without some of its columns: ``"keys"``, ``"kinds"`` or ``"clients"``.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.RequestTrace([0.1, 0.2], keys=["a", "b"]).without("keys")
        <RequestTrace of 2 requests until 0.2 s>
        """
        return self._made_of(self._parts() | {f"_{units.choice(it, 'columns', _COLUMNS)}": None for it in columns})

    def __len__(self) -> int:
        return len(self._nanoseconds)

    def __repr__(self) -> str:
        counts = [(len(found), it) for it in _COLUMNS if (found := self._distinct(it))]
        details = ", ".join(f"{count:,} {name if count > 1 else name[:-1]}" for count, name in counts)
        requests = f"{len(self):,} request{'s' if len(self) > 1 else ''} until {self.times[-1]:g} s"
        return f"<RequestTrace of {requests}{': ' if details else ''}{details}>"

    # -- for workloads ------------------------------------------------------------------------------------

    @property
    def _nanoseconds(self) -> Nanoseconds:
        return np.frombuffer(self._times, "<i8")

    def _distinct(self, column: str) -> tuple[str, ...]:
        """Return the distinct values of a column; none if it was not recorded."""
        labels = getattr(self, f"_{column}")
        return () if labels is None else tuple(labels[0])

    def _refuse(self, columns: Collection[str], reason: str) -> None:
        """Raise an error if one of these columns was recorded."""
        if found := [it for it in columns if self._distinct(it)]:
            options, names = ", ".join(f"{it[:-1]}=None" for it in found), ", ".join(map(repr, found))
            fix = f"leave them out with distlab.RequestTrace.from_csv(path, {options}), or trace.without({names})"
            problem = f"it has {' and '.join(found)}, but {reason}; {fix}"
            raise ParameterError("trace", self, f"a trace without {' and '.join(found)}", problem)

    def _with_kinds(self, names: Mapping[str, str], owner: str) -> Self:
        """Return the trace with its kinds translated. It may have only those in ``names``."""
        if self._kinds is None:
            return self
        if unknown := [it for it in self._kinds[0] if it not in names]:
            raise ParameterError("trace.kinds", unknown[0], f"operations of {owner}: {', '.join(names)}")
        return self._made_of(self._parts() | {"_kinds": (tuple(names[it] for it in self._kinds[0]), self._kinds[1])})

    def _mix(self) -> dict[str, float]:
        """Return the number of requests of each kind."""
        mix = dict.fromkeys(self._distinct("kinds"), 0.0)
        for kind, count in zip(self._distinct("kinds"), np.bincount(_indices(self._kinds)).tolist(), strict=True):
            mix[kind] += count
        return mix

    def _to_data(self, clients: Sequence[str]) -> dict[str, Any]:
        """Return the trace as data for the simulator, for a workload with these clients."""
        known, recorded = {name: index for index, name in enumerate(clients)}, self._distinct("clients")
        free = sorted(set(known.values()) - {known.get(it) for it in recorded}) or list(known.values())
        others = {name: free[turn % len(free)] for turn, name in enumerate(it for it in recorded if it not in known)}
        places = np.array([known.get(it, others.get(it)) for it in recorded], dtype=np.int64)
        return {
            "times": self._nanoseconds.tolist(),
            "clients": places[_indices(self._clients)].tolist(),
            "keys": _indices(self._keys).tolist(),
            "distinct_keys": list(self._distinct("keys")),
            "kinds": _indices(self._kinds).tolist(),
            "distinct_kinds": [it if it in _ACCESSES else {"only": it} for it in self._distinct("kinds")],
        }

    def _as_code(self, _listed: Any) -> str:
        """Return code that creates the trace. It contains all rows, since a file may change or be missing."""
        times = self._nanoseconds
        if times[-1] < _EXACT_SECONDS:
            arguments = [repr(self.times.tolist())]
        else:
            arguments = [repr(times.tolist()), "unit='ns'", "origin=0"]
        arguments += [f"{it}={getattr(self, it)!r}" for it in _COLUMNS if self._distinct(it)]
        return f"dl.RequestTrace({', '.join(arguments)})"


def trace_of(source: TraceSource) -> RequestTrace | None:
    """Return the trace for the ``trace`` option of a workload."""
    if source is None or isinstance(source, RequestTrace):
        return source
    if isinstance(source, str) and source in ("off", "summary", "full") and not os.path.exists(source):
        problem = f"there is no file {source!r} of recorded requests; the level of tracing is an option of the cluster"
        raise ParameterError("trace", source, "recorded requests", problem)
    if isinstance(source, str | os.PathLike) or hasattr(source, "read"):
        return RequestTrace.from_csv(source)
    if _is_table(source):
        return RequestTrace.from_columns(source)
    if isinstance(source, bytes) or not isinstance(source, Iterable):
        allowed = "the path of a CSV file, a list of times, a data frame, a dict of columns, or a distlab.RequestTrace"
        raise ParameterTypeError("trace", source, allowed)
    rows = source.tolist() if isinstance(source, np.ndarray) and source.ndim == 2 else _cells(source, "trace")
    columns: Sequence[Any] = [rows]
    if len(rows) and isinstance(rows[0], tuple | list):
        for index, row in enumerate(rows):
            if not isinstance(row, tuple | list) or not 1 <= len(row) == len(rows[0]) <= 4:
                raise ParameterError(
                    f"trace[{index}]", row, "rows (time, key, kind, client) of one length, from 1 to 4"
                )
        columns = list(zip(*rows, strict=True))
    trace, roles = object.__new__(RequestTrace), ("time", "key", "kind", "client")
    trace._fill_from_arrays(
        {role: ("trace", it) for role, it in zip(roles, columns, strict=False)}, None, None, 1, None
    )
    return trace


def _is_table(source: Any) -> bool:
    is_rows = isinstance(source, list | tuple) and len(source) > 0 and isinstance(source[0], Mapping)
    has_fields = isinstance(source, np.ndarray) and source.dtype.names is not None
    return is_rows or has_fields or isinstance(source, Mapping) or hasattr(source, "columns")


def _table(source: Any) -> tuple[list[Any], Callable[[Any], Any]]:
    """Return the names of a table's columns, and a function that returns a column by its name."""
    if not _is_table(source):
        raise ParameterTypeError("columns", source, "a dict of columns, a data frame, or a list of dicts")
    if isinstance(source, list | tuple):
        return list(source[0]), lambda name: [it.get(name) if isinstance(it, Mapping) else None for it in source]
    if isinstance(source, np.ndarray):
        return list(source.dtype.names or ()), source.__getitem__
    if isinstance(getattr(source, "columns", None), Mapping):  # a history or a load
        source = source.columns
    names = source if isinstance(source, Mapping) else getattr(source, "column_names", source.columns)
    index = getattr(source, "index", None)  # pandas often keeps the times there
    has_times = getattr(getattr(index, "dtype", None), "kind", "") in ("m", "M")
    label = getattr(index, "name", None) or ("time" if has_times else None)
    if label is None or label in names:
        return list(names), source.__getitem__
    return [*names, label], lambda name: index if name == label else source[name]


def _cells(column: Any, parameter: str) -> _Column:
    """Return a column as a list, or as an array with one dimension."""
    if isinstance(column, str | bytes | Mapping | set | frozenset) or not isinstance(column, Iterable):
        raise ParameterTypeError(parameter, column, "a list or an array, with one value for each request")
    if not hasattr(column, "__array__"):
        return collected(column, parameter)
    is_zoned = getattr(getattr(column, "dtype", None), "tz", None) is not None  # pandas would make slow objects
    array = np.asarray(column, "M8[ns]" if is_zoned else None)
    if array.ndim != 1:
        raise ParameterError(parameter, array.shape, "an array with one dimension")
    return array


def _options(unit: Any, speed: Any, rename: Any) -> tuple[str | None, float, dict[str, str]]:
    """Validate and return the unit, the speed, and the kinds by recorded name."""
    unit = None if unit is None else units.choice(unit, "unit", tuple(UNITS))
    return unit, units.number(speed, "speed", "a finite number above 0"), _kind_names(rename)


def _kind_names(rename: Mapping[str, str] | None) -> dict[str, str]:
    """Return the kind that each recorded name stands for, by its name in lower case."""
    names = {**KINDS, **SYNONYMS}
    if not isinstance(rename, Mapping | None):
        raise ParameterTypeError("rename", rename, 'a dict of kinds by recorded name, such as {"DELETE": "update"}')
    for name, kind in (rename or {}).items():
        known = units.choice(
            SYNONYMS.get(kind, kind) if isinstance(kind, str) else kind, f"rename[{name!r}]", (*KINDS,)
        )
        names[_folded(str(name))] = known
    return names


def _folded(name: str) -> str:
    return name.strip().casefold().replace("-", "_").replace(" ", "_")


def _labels(column: _Column, order: NDArray[np.intp], kinds: Mapping[str, str] | None, strip: bool) -> _Labels:
    """Encode a column of text in the given order of rows. ``kinds`` translates a column of kinds."""
    cells = column.tolist() if isinstance(column, np.ndarray) else column
    try:
        codes = {cell: code for code, cell in enumerate(dict.fromkeys(cells))}
    except TypeError:  # not hashable
        row = next(row for row, it in enumerate(cells) if _label(it, strip) is None)
        raise BadCell(row, "text or an integer") from None
    rows = np.fromiter(map(codes.__getitem__, cells), np.intp, len(cells))
    texts = [_label(it, strip) for it in codes]
    if kinds is not None:
        texts = [kinds.get(_folded(it or "")) for it in texts]
    if None in texts:
        known = f'one of {", ".join(KINDS)}; translate other names with rename={{"DELETE": "update"}}'
        raise BadCell(int((rows == texts.index(None)).argmax()), "text or an integer" if kinds is None else known)
    rows, distinct, renumbered = rows[order], dict[str, int](), np.empty(len(texts), "<u4")
    used = np.argsort(np.unique(rows, return_index=True)[1])
    renumbered[used] = [distinct.setdefault(str(texts[it]), len(distinct)) for it in used.tolist()]
    return tuple(distinct), renumbered[rows].tobytes()


def _label(cell: Any, strip: bool) -> str | None:
    """Return a cell as text, or None if it is missing or has another type."""
    if isinstance(cell, str):
        text = cell.strip() if strip else str(cell)
        return (text if text.isascii() or text.encode(errors="replace").decode() == text else None) or None
    if isinstance(cell, bool) or not isinstance(cell, Real):
        return None
    return str(int(cell)) if isinstance(cell, Integral) or float(cell).is_integer() else None  # type: ignore[call-overload]


def _indices(labels: _Labels | None) -> NDArray[np.uint32]:
    return np.frombuffer(b"" if labels is None else labels[1], "<u4")


def _values(labels: _Labels | None) -> list[str] | None:
    return None if labels is None else list(map(labels[0].__getitem__, _indices(labels).tolist()))
