"""The trace of a run, stored as columns."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, Self

import numpy as np
from numpy.typing import NDArray

from .. import units
from .._compat._saved import Savable
from .._compat.migrations import set_plain_state
from .._core import Payloads, nanoseconds
from .._support._expect import LIST, NONE, PATH, expect
from .._support._exports import batches, decoded, exported, json_lines, json_scalars
from .._support._room import require_after_stop
from .._support._tables import table
from ..errors import ParameterError, warn
from ..errors.assumption import AssumptionWarning
from ..errors.vacuous import quietly
from ..frames import Coded, Columns, data_frame
from ._trace_gaps import IN_INVARIANT, SUMMARY_KINDS, Gap, gaps

__all__ = ["Trace"]

AGAIN = 'Create the cluster with trace="full", or call cluster.again() to repeat the run with all messages recorded.'

_FIELDS = ("time", "id", "cause", "kind", "label", "node", "peer")
"""The fields of a row of a trace."""

_WORDS = {"kind": "kinds", "label": "labels", "node": "names", "peer": "names"}
"""The table that the codes of each such field index."""

MAX_TABLE_ROWS = 20
"""The maximum number of rows in the HTML table of a trace."""


class Trace(Savable):
    """A trace: all recorded events, as columns.

    ``polars.DataFrame(trace)``, ``pyarrow.table(trace)``, ``pandas.DataFrame(trace)`` and other tools that use Arrow
    convert it to a table, with names in place of codes. For pandas, :meth:`to_pandas` is much faster.

    The kinds of row are ``start, send, deliver, drop, duplicate, timer, call, reply, write, sync, note, crash, pause,
    resume, fault, remark, notice``. A row's ``peer`` is the other end of a message, and its ``label`` the kind of a
    message or the name of a note.

    :meth:`rows`, iteration and the exports issue an :class:`AssumptionWarning` if rows that they need are missing:
    because the level is or was too low, or because old rows were dropped. ``columns`` is the plain data.

    Attributes
    ----------
    columns : dict
        ``time`` (seconds), ``kind`` (indexes into ``kinds``), ``node`` and ``peer`` (indexes into ``names``;
        0xffffffff: none), ``id`` (the same for a send and its delivery; for a note, its number), ``cause`` (the id of
        the message or timer that has led to the row, in a full trace also behind a queue or a disk; the rows of a
        request share that of its ``"call"`` row; 0: none), ``label`` (indexes into ``labels``), and the lists
        ``kinds, labels, names``. ``pandas.DataFrame(trace.columns)`` and ``polars.DataFrame(trace.columns)`` leave out
        these lists.
    dropped : int
        The number of old rows that were dropped because the buffer was full.
    level : str or None
        The level of detail at the end: ``"full"``, or ``"summary"``, which leaves out messages; None if unknown.
    """

    level: str | None = None
    _timeline: dict[str, Any] | None = None  # the parameters of faults and the roles of nodes, which plots read
    # The contents of messages, as bytes after loading. Empty if they are lost; None if the cluster records none.
    _payloads: Payloads | bytes | None = b""
    _details: Mapping[str, Any] | None = (
        None  # the steps, operations and states of a counterexample, which has no world
    )
    _lapses: Mapping[str, float] = {}  # the last time at each earlier level, and of each kind of clearing, in seconds
    _message_kinds: Sequence[str] = ()  # those that the run has counted, which a summary has no labels for
    _was_just_set = False  # whether nothing has happened at the present level, so that it has left out no row

    def __init__(self, columns: Mapping[str, Any], dropped: int = 0, level: str | None = None) -> None:
        self.columns: dict[str, Any] = Columns(columns)
        self.dropped = dropped
        self.level = level

    def _parts(self) -> dict[str, Any]:
        return super()._parts() | ({"_payloads": bytes(self._payloads)} if self._payloads else {})

    @classmethod
    def _made_of(cls, parts: Mapping[str, Any]) -> Self:
        trace = cls(**{name: part for name, part in parts.items() if not name.startswith("_")})
        vars(trace).update({name: part for name, part in parts.items() if name.startswith("_")})
        return trace

    __setstate__ = set_plain_state

    @classmethod
    def _of(cls, raw: Mapping[str, Any]) -> Trace:
        """Create a trace from the columns of the native module."""
        columns = {
            "time": raw["time_ns"] / units.SECOND,
            "kind": raw["kind"],
            "node": raw["node"].astype(np.uint32),
            "peer": raw["peer"].astype(np.uint32),
            "id": raw["id"],
            "cause": raw["cause"],
            "label": raw["label"],
            "kinds": raw["kinds"],
            "labels": raw["labels"],
            "names": raw["nodes"],
        }
        return cls(columns, raw["dropped"], raw["level"])

    def _hosts_of_guests(self) -> Mapping[str, str] | None:
        """Return the node at which each guest of a joined system is shown; None for another cluster."""
        return (self._timeline or {}).get("hosts")

    def _checked(
        self,
        what: str,
        level: str = "summary",
        *,
        refuse: Gap = Gap.NONE,
        accept: Gap = Gap.CLEARED,
        since: float = -1.0,
    ) -> Self:
        """Return the trace to a reader. Raise an error or warn if it lacks rows that the reader needs.

        Parameters
        ----------
        what : str
            The plural noun for the reader's result, such as ``"entries"``.
        level : {"summary", "full"}
            The level that records the rows.
        refuse, accept : Gap
            The gaps that raise a ``ParameterError``, and those that do no harm. All others cause a warning, or
            in an invariant an error.
        since : float
            The time in seconds after which the rows are needed; by default all are.
        """
        found = list(gaps(self, level, since, needs_level=Gap.LEVEL in refuse))
        if IN_INVARIANT.get():
            refuse |= ~accept
        if text := next((text for gap, text in found if gap in refuse), None):
            allowed = f'trace="{level}" for the whole run, and a trace_rows limit that keeps all rows'
            raise ParameterError("trace", self.level, allowed, f"{what} are read from the trace, which {text}")
        if text := next((text for gap, text in found if gap not in accept), None):
            with quietly(False):  # or a quiet caller would use a partial trace in silence
                warn(
                    AssumptionWarning,
                    "incomplete trace",
                    f"{what} may be incomplete: they are read from the trace, which {text}",
                )
        return self

    def _checked_for(self, kind: str | None, label: str | None = None) -> Self:
        """Check the trace for the rows of a kind. For None, check it for the rows that its level promises."""
        if kind is not None:
            return self._checked(f"the {kind!r} rows", "summary" if kind in SUMMARY_KINDS else "full")
        needs_all = self.level == "full" or label in self._message_kinds
        return self._checked("the rows", "full" if needs_all else "summary")

    def _lacks(self, level: str = "summary", among: Gap = ~Gap.CLEARED) -> str | None:
        """Return a sentence on the first gap in the rows of a level, or None. Views show it instead of a warning."""
        return next((f"The trace {text}." for gap, text in gaps(self, level) if gap in among), None)

    @property
    def gap(self) -> str | None:
        """A message that says why messages were not recorded, and how to record them; None if they were.

        It does not cover the rows that :attr:`dropped` counts.
        """
        kinds = list(self.columns["kinds"])
        if self.level == "full" or "send" not in kinds or (self.columns["kind"] == kinds.index("send")).any():
            problem = self._lacks("full", Gap.LEVEL | Gap.INTERRUPTED)
            return problem and f"Some messages were not recorded. {problem}"
        recorded = "" if self.level is None else f": the trace is at level {self.level!r}"
        return f"Messages were not recorded{recorded}. {AGAIN}"

    def __len__(self) -> int:
        return len(self.columns["time"])

    def __iter__(self) -> Iterator[dict[str, Any]]:
        return self._checked_for(None)._each_dict(np.arange(len(self)))

    def __arrow_c_stream__(self, requested_schema: object = None) -> object:
        """Export the rows as an Arrow table, with names in place of codes: :func:`distlab.arrow.stream`."""
        from ..arrow import stream

        table = self._table("time", "kind", "node", "peer", "label", "id", "cause")
        return stream(table, len(self), requested_schema)

    def _table(self, *names: str) -> dict[str, Any]:
        """Return some columns with the words of their codes, after checking the trace."""
        column = self._checked_for(None).columns
        arrays = {name: np.asarray(column[name]) for name in names}
        return {name: Coded(array, column[_WORDS[name]]) if name in _WORDS else array for name, array in arrays.items()}

    def to_pandas(self) -> Any:
        """Return ``pandas.DataFrame(trace)``, but convert whole columns instead of each row.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.Raft(3, seed=1).run_for("1s").crash("n0").trace.to_pandas().query("kind == 'crash'")["node"].tolist()
        ['n0']
        """
        table = self._table(*_FIELDS)
        for name in "id", "cause":
            if table[name].dtype == np.uint64 and table[name].max(initial=0) < 2**63:
                table[name] = table[name].view(
                    np.int64
                )  # as pandas reads integers, so that differences can be negative
        return data_frame(table, len(self), "converting the trace")

    def rows(self, kind: str | None = None, label: str | None = None) -> list[dict[str, Any]]:
        """Return the rows as dictionaries: all of them, or only those with this ``kind`` and ``label``.

        Raises
        ------
        ParameterError, ParameterTypeError
            If there is no such kind. Labels depend on the run, so an unknown label is no error: it has no rows.

        Examples
        --------
        >>> import distlab as dl
        >>> raft = dl.Raft(3, seed=1).run_for("1s").crash("n0")
        >>> [(row["time"], row["node"]) for row in raft.trace.rows(kind="crash")]
        [(1.0, 'n0')]
        """
        kind = units.canonical(kind, [str(it) for it in self.columns["kinds"]])
        indices = self._matching(kind, label)
        return self._checked_for(kind, label)._as_dicts(indices)

    def _matching(self, kind: str | None, label: str | None) -> NDArray[np.int64]:
        """Return the indices of the rows with this kind and label."""
        column, chosen = self.columns, np.ones(len(self), np.bool_)
        if kind is not None:
            kinds = [str(it) for it in column["kinds"]]
            chosen &= np.asarray(column["kind"]) == kinds.index(units.choice(kind, "kind", kinds))
        if label is not None:
            units.text(label, "label", "the label of rows, or None")
            codes = [code for code, it in enumerate(column["labels"]) if it == label]
            chosen &= np.isin(column["label"], codes)
        return np.flatnonzero(chosen)

    def _rows_of(self, *kinds: str, label: str | None = None) -> list[dict[str, Any]]:
        """Return the rows of several kinds, in trace order. The caller has checked the trace."""
        return self._as_dicts(np.sort(np.concatenate([self._matching(kind, label) for kind in kinds])))

    def _as_dicts(self, indices: Any) -> list[dict[str, Any]]:
        """Return the rows at the given indices as dictionaries."""
        require_after_stop(1500 * len(indices), "listing the rows of the trace")
        return list(self._each_dict(indices))

    def _each_dict(self, indices: NDArray[Any]) -> Iterator[dict[str, Any]]:
        """Yield the rows at the given indices as dictionaries."""
        words = {name: list(map(str, self.columns[table])) for name, table in _WORDS.items()}
        arrays = {name: np.asarray(self.columns[name]) for name in _FIELDS}
        for part in batches(len(indices), "listing the rows of the trace"):
            picked = {name: array[indices[part]] for name, array in arrays.items()}
            cells = (decoded(it, words[name]) if name in words else it.tolist() for name, it in picked.items())
            for time, id, cause, kind, label, node, peer in zip(*cells, strict=True):
                yield {"time": time, "id": id, "cause": cause, "kind": kind, "label": label, "node": node, "peer": peer}

    def _tuples(self, *names: str) -> Iterator[tuple[Any, ...]]:
        """Yield the values of some columns in each row, with codes and not words. Later rows are not converted."""
        for rows in batches(len(self), "reading the trace"):
            yield from zip(*(np.asarray(self.columns[name][rows]).tolist() for name in names), strict=True)

    def to_jsonl(self, path: str | Path | None = None) -> str | None:
        """Write JSON, one event per line. Without a path the text is returned."""
        expect(PATH, NONE, path=path)
        return exported(self._checked_for(None)._json_lines(), path, "exporting the trace")

    def _json_lines(self) -> Iterator[str]:
        """Yield the rows as lines of JSON, many at a time."""
        texts = {name: json_scalars(list(map(str, self.columns[words]))) for name, words in _WORDS.items()}
        for rows in batches(len(self), "exporting the trace"):
            cells = {name: np.asarray(self.columns[name][rows]) for name in _FIELDS}
            yield json_lines(
                {
                    name: decoded(column, texts[name], "null") if name in texts else json_scalars(column.tolist())
                    for name, column in cells.items()
                }
            )

    def to_shiviz(self, path: str | Path | None = None) -> str | None:
        """Write a log for ShiViz, with vector clocks. Without a path the text is returned."""
        from .exports import shiviz

        expect(PATH, NONE, path=path)
        return shiviz(self, path)

    def to_perfetto(self, path: str | Path | None = None) -> str | None:
        """Write a trace for Perfetto. Without a path the text is returned."""
        from .exports import perfetto

        expect(PATH, NONE, path=path)
        return perfetto(self, path)

    def plot(self, window: tuple[units.Duration, units.Duration] | None = None, ax: Any = None, **options: Any) -> Any:
        """Plot the space-time diagram of a time window (default: the whole trace): :func:`distlab.plot.spacetime`."""
        from .. import plot

        expect(LIST, NONE, window=window)
        bounds = None
        if window is not None:
            begin, end = (units.seconds(nanoseconds(it, "window")) for it in window)
            bounds = (begin, end)
        return plot.spacetime(self, bounds, ax, **options)

    def __repr__(self) -> str:
        dropped = f", {self.dropped} older ones dropped" if self.dropped else ""
        return f"<Trace of {len(self)} rows{dropped}>"

    def _repr_html_(self) -> str:
        """Return the last rows as an HTML table."""
        first = max(len(self) - MAX_TABLE_ROWS, 0)
        head = ("time", "node", "kind", "label", "peer", "id", "cause")
        rows = [
            [units.number_text(row["time"]), *("" if row[it] is None else row[it] for it in head[1:])]
            for row in self._as_dicts(np.arange(first, len(self)))
        ]
        return table(head, rows, f"{self!r}, the last {MAX_TABLE_ROWS} of them" if first else repr(self))
