"""Histories of client operations: construction, import, export and consistency checking."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import chain, repeat
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal, NamedTuple, Self

import numpy as np
from numpy.typing import NDArray

from .. import _core, units
from .._compat._saved import Savable, savable
from .._support import _history_notation as notation
from .._support._expect import FLAG, LIST, NONE, PATH, expect
from .._support._exports import batches, exported, reserving
from .._support._room import fits, require_after_stop
from .._support._tables import table
from ..course.questions.accepted_forms import HISTORY, showing_form
from ..errors import HistoryError, ParameterError, ParameterTypeError, WarningScope
from ..errors._tla import advises_on_tla
from ..frames import Coded, Columns, data_frame
from ..measure.latency import Latency
from ..measure.statuses import STATUS
from . import _history_assumptions as assumptions
from . import _history_columns as tables
from . import _history_csv as csv
from . import _history_jsonl as jsonl
from . import _history_sources as sources
from . import _history_text as texts
from . import _schedule_history as schedules
from ._history_columns import COLUMNS, EXACT, ORDER
from ._history_layout import Layout
from ._run_facts import RunFacts, lacks_writes
from ._schedule_text import looks_like_a_schedule, read_schedule

if TYPE_CHECKING:
    from .staleness import StaleRead
    from .verdict import Classification, Verdict

__all__ = ["History", "Operation"]

Nil = Literal["nothing", "unknown"]

_FIELD_BYTES, _EDN_BYTES = 160, 1_000
"""The memory for each operation: of the objects of its fields, and at the peak of writing its two lines of EDN."""


class _Fields(NamedTuple):
    process: str
    kind: str
    key: Any = None
    argument: Any = None
    result: Any = None
    status: str = "ok"
    invoked: float = 0.0
    completed: float = float("nan")


@savable
class Operation(_Fields):
    """One operation of a history.

    ``invoked`` and ``completed`` are times in seconds; ``completed`` is nan if there was no response. Times that were
    given as integers too large for a float stay integers. For a transaction, ``argument`` is the list of its accesses:
    ``("r", key, value)``, ``("w", key, value)``, ``("append", key, value)``. In a transaction of status ``"info"``,
    ``("r", key, None)`` directly followed by ``("w", key, None)`` is a read-modify-write of unknown values, which may
    explain any read of that key.
    """

    _events: tuple[object, int, int] | None = None
    """A token for the source history, and the positions of the invocation and the response among its events."""

    _past: bool = False
    """Whether the operation reads a past snapshot, and so is exempt from real-time order."""

    def _replace(self, **changes: Any) -> Operation:
        """Return a copy with other fields. Changing a time discards the operation's position among the events."""
        changed = Operation(*super()._replace(**changes))
        changed._past = self._past
        if not {"invoked", "completed"} & changes.keys():
            changed._events = self._events
        return changed


class History(Savable, WarningScope):
    """A history: the operations of all clients with their results and times, as columns.

    Every cluster records one. You can also create one from operations (:meth:`from_ops`), columns or data frames
    (:meth:`from_columns`), transactions in flat arrays (:meth:`from_transactions`), Jepsen's EDN
    (:meth:`from_edn`), JSON lines (:meth:`from_jsonl`), CSV (:meth:`from_csv`), call and return events
    (:meth:`from_events`), or a short text notation (:meth:`parse`).

    The status of an operation is ``ok`` (it took effect), ``fail`` (it did not, and never will) or ``info``
    (indeterminate: it may take effect at any later time, or never). A process runs one operation at a time; after an
    ``info`` its client continues as a new process.

    A history preserves the order of events (invocations and completions), even of those with the same time. For a
    cluster this is the order in which they happened, and for a log the order of its lines. If only times are given, an
    operation that begins exactly when an operation of another process ends is concurrent with it. Columns, JSON lines,
    EDN, pickles and selections preserve this order.

    Attributes
    ----------
    columns : dict of str to numpy array or list
        Every history has these columns:

        - ``process``: names such as ``"alice"``, or ``"alice/1"`` for a second concurrent operation of that client;
        - ``kind, key, argument, result``;
        - ``status``: 0 ok, 1 fail, 2 info;
        - ``invoked, completed, latency``: seconds, or nan without a response.

        These exist only where needed:

        - ``invoked_index, completed_index``: the positions of the events in the order of all events (-1 without a
          response), which take precedence over times;
        - ``invoked_ns, completed_ns``: exact times that a float would round, such as nanoseconds since 1970;
        - ``initial``: the initial value, repeated in every row;
        - ``question``: whether an operation is a read-only query to a state machine;
        - ``past``: whether it reads a past snapshot, which ``strict-serializable`` and ``strong-snapshot-isolation`` do
          not check;
        - ``stamp``: the timestamps of transactions in nanoseconds;
        - ``word``: the original name of each ``kind``, such as ``"get"`` for ``"read"``;
        - ``doubt``: the reason why the source has two readings. No verdict is given while a history has this column.
    initial : object
        The value of registers before the first write; you can set it. A read of None always means the initial value.
    spec : str, class or None
        The specification that :meth:`check` uses by default, if it is known. For the history of a cluster it is that of
        its state machine, or the class of your own state machine.

    Examples
    --------
    >>> import distlab as dl
    >>> raft = dl.Raft(3, seed=1)
    >>> raft.run_until(raft.client("alice").put("x", 1))
    >>> [(op.process, op.kind, op.key, op.argument, op.status) for op in raft.history]
    [('alice', 'write', 'x', 1, 'ok')]
    >>> raft.run_until(raft.client("bob").get("x"))
    >>> raft.history.check("linearizable").ok
    True
    """

    _schedule: str | None = None  # the text of the schedule that this history was read from
    _untimed: assumptions.Untimed | None = None  # the layout of a typed history whose times were assumed
    _headings: tuple[str, ...] | None = None  # the lines without operations, if the history was typed
    _run_record: Any = None  # the RunRecord (call journal) of the cluster that recorded this history, if known
    _past: NDArray[np.bool_] | None = None  # marks the rows that read a past snapshot
    _requested: NDArray[np.float64] | None = None  # the time of each request, if it may wait for its invocation
    _stamps: NDArray[np.int64] | None = None  # the timestamp of each row, if any were recorded
    _scope: WarningScope | None = None  # that of the caveats of its cluster

    def __init__(
        self,
        columns: Mapping[str, Any],
        initial: Any = None,
        spec: str | type | None = None,
        questions: NDArray[np.bool_] | None = None,
    ) -> None:
        try:
            given = dict(columns)
        except (TypeError, ValueError):
            allowed = "a mapping of names to columns; use History.parse for text and from_ops for a list of operations"
            raise ParameterTypeError("columns", columns, allowed) from None
        initial_column, query_column, past = (given.pop(name, None) for name in ("initial", "question", "past"))
        if initial is None and initial_column is not None:
            initial = tables.single_value("initial", initial_column)
        if questions is None and query_column is not None:
            questions = np.asarray(query_column, dtype=np.bool_)
        self._columns: dict[str, Any] | None = given
        self._native: _core.History | None = None
        self._questions = questions  # marks the rows that are read-only queries to a state machine
        self._past, self._stamps = tables.flags("past", past), tables.timestamps(given.pop("stamp", None))
        self._facts = RunFacts(initial, spec, doubt=tables.first_text(given.pop("doubt", ())))
        self._source = object()

    @classmethod
    def _wrap(
        cls, native: _core.History, spec: str | type | None = None, questions: NDArray[np.bool_] | None = None
    ) -> History:
        """Wrap a history of the native module."""
        history = cls.__new__(cls)
        history._columns, history._native = None, native
        history._facts, history._source = RunFacts(native.initial, spec), object()
        history._questions = native.questions if questions is None else questions
        history._past = native.past
        return history

    def _keep_initial_mapping(self, initial: Any) -> History:
        """Keep ``initial`` unconverted if it is a mapping, because its meaning depends on the specification."""
        return self._with_facts(initial=initial) if isinstance(initial, Mapping) else self

    def _with_facts(self, **facts: Any) -> Self:
        """Set some fields of the history's :class:`RunFacts`, and return the history."""
        self._facts = self._facts._replace(**facts)
        return self

    @property
    def spec(self) -> str | type | None:
        """The specification that :meth:`check` uses by default, if it is known."""
        return self._facts.spec

    @spec.setter
    def spec(self, value: str | type | None) -> None:
        self._with_facts(spec=value)

    @property
    def initial(self) -> Any:
        """The value of registers before the first write."""
        return self._facts.initial

    @initial.setter
    def initial(self, value: Any) -> None:
        self._with_facts(initial=value, unknown_start=self._facts.unknown_start if value is None else None)
        if self._native is not None:
            self._native = self._native.with_initial(value)
        if self._columns is not None:
            self._columns.pop("initial", None)

    @classmethod
    def _of(
        cls, raw: Mapping[str, Any], chosen: NDArray[np.bool_] | None = None, spec: str | type | None = None
    ) -> History:
        """Create a history from the raw records of a cluster."""
        columns, questions = sources.of_cluster(raw, chosen, is_machine=isinstance(spec, type))
        return cls(columns, spec=spec, questions=questions)

    # --- import -------------------------------------------------------------------------------------------

    @classmethod
    @advises_on_tla
    def parse(cls, text: str, initial: Any = None, *, times: Literal["columns", "lockstep"] | None = None) -> History:
        """Create a history from text in a short notation, with one line for each client.

        ``W(x,1)``, ``Wx1`` or, as in textbooks, ``W(x)1``, ``W(x)=1`` or ``W(x=1)`` writes 1 to x, and the same forms
        with ``R`` read 1 from x.

        ``nil`` or ``NIL`` is the initial value; ``[R(x,0) W(y,1)]`` is a transaction; ``L(m)`` and ``U(m)`` lock and
        unlock; any other kind is written as ``kind(key, argument)=result``. ``@[0,3]`` after an operation says that it
        lasts from 0 s to 3 s. ``?`` after an operation means that it is unknown whether it took effect, ``!`` that it
        failed. Lines may also be separated by ``|``. Registers, queues and stacks also take method calls:
        ``r.write(1)``, ``q.enq(x)``, and ``q.deq(x)`` or ``q.deq():x``, which return x. A name such as ``P1``
        needs no colon before an operation, and ``P1:`` on a line of its own heads the lines below it.

        A schedule such as ``r1(X); w2(X); c1`` gives the ``history`` of :func:`distlab.validate`. Text that fits both
        notations, such as ``r1(X) w2(X)``, has operations of the kinds ``r1`` and ``w2``, but is checked as a schedule
        unless you give a specification.

        Parameters
        ----------
        text : str
            The history.
        initial : object
            The value of registers before the first write (default: 0).
        times : {"columns", "lockstep"}, optional
            The times of operations without ``@``:

            - ``"columns"``: time runs to the right, as in a textbook. An operation lasts from its first to its last
              character, or as long as its bar, as in ``|--W(x,1)--|``. So operations that share a column are
              concurrent, unless one's bar opens where the other's closes. A bar may be on the line below. Rows of a
              table may have cells between ``|`` or tabs, one for each step. Open and unused bars are refused.
              Below a heading such as ``| Time | Alice | Bob |``, each column is a process and each row a step.
            - ``"lockstep"``: the i-th operation of a line (from 0) lasts from 2i to 2i + 1, or begins 1 s after the end
              of the previous one if that is later.

            The default is lockstep, but a check has no verdict if that assumption would decide it.
            Bars of dashes need ``"columns"``.

        Raises
        ------
        HistoryError
            If the text is not a valid history, or has two plausible readings; the error names line and column.

        Examples
        --------
        >>> import distlab as dl
        >>> h = dl.History.parse('''C1: W(x,1)@[0,3] W(x,2)@[5,8]
        ...                         C2: R(x,2)@[4,7]''')
        >>> len(h), h.check("linearizable").ok
        (3, True)
        >>> dl.History.parse('''P1: W(x)a
        ...                     P2:        R(x)NIL''', times="columns").check("linearizable").anomaly
        'stale read'
        """
        if not isinstance(text, str):
            raise HistoryError("text", text, "a string such as 'C1: W(x,1) | C2: R(x,1)'")
        is_schedule = initial is None and looks_like_a_schedule(text)
        initial = notation.native_initial(text, initial)
        typed = texts.lines(texts.clean(text))
        cleaned = _core.History.standard_spelling(typed)  # for the layout and the doubts
        notation.refuse_long_numbers(cleaned)
        if times is not None:
            times = units.choice(times, "times", ("columns", "lockstep"))
            if is_schedule and not Layout(cleaned[:1000]).is_named:  # the steps of a table may be called t1, t2, ...
                raise ParameterError("times", times, "None for a schedule, whose operations are in the order of time")
            is_schedule = False
        try:
            with showing_form(HISTORY, text, lambda line: notation.parse(line, None)):
                if times == "columns":
                    native = assumptions.parse_columns(cleaned, initial)
                else:
                    native, continued = assumptions.parse_lockstep(typed, cleaned, initial)
                    cleaned = notation.joined(cleaned, continued)
                history = cls._wrap(native)
        except HistoryError:
            if not is_schedule or notation.has_numbered_accesses(cleaned):
                raise
        else:
            if is_schedule:
                history._schedule = text
            else:
                history._headings = assumptions.checked_headings(cleaned, history, times)
                history._untimed = None if times else assumptions.untimed_text(cleaned, history)
                notation.refuse_names_in_two_cases(history.native)
            notation.refuse(notation.doubts(cleaned, initial))
            return history._keep_initial_mapping(initial)
        return cls._of_schedule(text)

    @classmethod
    def _of_schedule(cls, text: str, *, is_accepted: bool = False) -> History:
        try:
            rows = schedules.rows(read_schedule(text, "history", is_accepted=is_accepted))
        except ParameterError as error:
            problem = (
                f"{str(error).removeprefix('history: ')} (read as a schedule; a history is 'P1: W(x)1 | P2: R(x)1')"
            )
            raise HistoryError("history", text, error.allowed, problem) from None
        history = cls.from_ops(rows, initial=0)
        history._schedule, history._headings = text, ()
        return history

    @classmethod
    def from_ops(cls, ops: Iterable[Any], initial: Any = None) -> History:
        """Create a history from operations: :class:`Operation` objects, tuples in its order, or dicts with its fields.

        Fields may be omitted. The default status is ``ok``, and operations without times run sequentially. An operation
        with only ``invoked`` (or with ``completed`` None or nan) never completed: unless it failed, it counts as
        ``info``, whatever its result. The field ``value`` may replace ``argument`` and ``result``; it is the argument,
        or the result for kinds without an argument. Operations that all come from one history keep their order of
        events.

        Parameters
        ----------
        ops : iterable
            The operations.
        initial : object
            The value of registers before the first write.

        Raises
        ------
        HistoryError
            If a row is not an operation, or the history is malformed, for example because two operations of one process
            overlap. The error names the row.

        Examples
        --------
        >>> import distlab as dl
        >>> h = dl.History.from_ops([
        ...     {"process": "a", "kind": "write", "key": "x", "argument": 1, "invoked": 0, "completed": 2},
        ...     ("b", "read", "x", None, 1, "ok", 1, 3)])
        >>> h.check().ok
        True
        """
        given = units.listed(ops, "ops", "operations: a list of Operation, tuples or dicts")
        rows = texts.rows((f"row {number}", op) for number, op in enumerate(given))
        origins = {op._events and op._events[0] for op in given if isinstance(op, Operation)}
        if rows and len(origins) == 1 and None not in origins and all(isinstance(op, Operation) for op in given):
            for op, row in zip(given, rows, strict=True):
                row.update(zip(ORDER, op._events[1:], strict=True))
        for op, row in zip(given, rows, strict=True):
            if isinstance(op, Operation) and op._past:
                row["past"] = True
        return cls._from_rows(rows, initial)

    @classmethod
    def _from_rows(cls, rows: Sequence[Mapping[str, Any]], initial: Any) -> History:
        columns: dict[str, Any] = {name: [row[name] for row in rows] for name in COLUMNS}
        for name in set().union(*(row.keys() for row in rows)) - columns.keys():
            columns[name] = [row.get(name) for row in rows]
        untimed, doubts = columns.pop("is_untimed", None), columns.pop("doubt", [])
        columns["doubts"] = [
            text
            for doubt in filter(None, dict.fromkeys(doubts))
            if doubt != tables.NO_PROCESS or None in doubts
            for text in tables.doubt_of_rows([row for row, other in enumerate(doubts) if other == doubt], doubt)
        ]
        history = cls._from_normalized(columns, initial, np.float64)
        if untimed is not None and len(rows) <= assumptions.MAX_OPERATIONS:
            history._untimed = "list", tuple(map(bool, untimed))
        return history

    @classmethod
    def _from_normalized(cls, columns: dict[str, Any], initial: Any, time: type | None = None) -> History:
        """Create and validate a history from normalized columns. ``time`` is an optional dtype for the times."""
        status, doubts = np.asarray(columns["status"], dtype=np.uint8), columns.pop("doubts", [])
        positions = {name: columns.pop(name) for name in ORDER if name in columns}
        exact = {name: columns.pop(name) for name in EXACT if name in columns}
        if len(exact) == len(EXACT):
            given = tables.exact_times(columns | exact)
        elif exact:
            raise HistoryError("columns", list(exact), f"both or neither of {' and '.join(EXACT)}")
        else:
            given = tables.times(columns["invoked"], columns["completed"])
        if time is not None:
            given.update((name, given[name].astype(time)) for name in ("invoked", "completed"))
        doubts += tables.doubts_of_pending(status, given["completed"], columns.get("result"))
        status = tables.pending_as_info(status, given["completed"])
        given.update(tables.order(positions, given["completed"]))
        if "word" in columns:
            columns["word"] = [
                kind if it is None else it for kind, it in zip(columns["kind"], columns["word"], strict=True)
            ]
        if "question" in columns:
            questions = tables.flags("question", columns["question"])
            columns["question"] = np.zeros(len(status), np.bool_) if questions is None else questions
        history = cls({**columns, "status": status, **given}, initial)
        _ = history.native
        return history._with_facts(
            doubt=history._facts.doubt or tables.first_text(doubts, tables.doubts_of_values(columns))
        )

    @classmethod
    def from_columns(cls, columns: Any, initial: Any = None) -> History:
        """Create a history from columns: a mapping of arrays or lists, or a pandas or polars data frame.

        Parameters
        ----------
        columns
            The columns ``process, kind, invoked, completed`` are required. Optional are ``key, argument, result``,
            ``status`` (codes or names; default: all ok), and the others listed for :attr:`columns`. A column ``value``
            may replace ``argument`` and ``result``; it is the argument, or the result for kinds without an argument,
            such as ``read`` and ``dequeue``. An operation that never completed counts as ``info`` unless it failed.
            Integer arrays are fastest. Since they cannot hold None, the argument of a plain read and the result of a
            plain write are ignored. Headings, kinds, times and other columns are as in :meth:`from_csv`. So are the
            cells of a column that a CSV reader or an export has left as text, such as ``"ok"`` beside ``"1"``.
        initial : object
            The value of registers before the first write.

        Raises
        ------
        HistoryError
            If a column is missing, too short or of the wrong type, or the history is malformed, for example because two
            operations of one process overlap.

        Examples
        --------
        >>> import distlab as dl, numpy as np
        >>> h = dl.History.from_columns({"process": np.array([0, 1]), "kind": ["write", "read"],
        ...     "key": np.array([7, 7]), "value": np.array([1, 1]),
        ...     "invoked": np.array([0, 1]), "completed": np.array([3, 4])})
        >>> h.check().ok
        True
        """
        return cls._from_normalized(sources.of_frame(columns), initial)

    @classmethod
    def from_csv(
        cls, source: str | bytes | Path, initial: Any = None, *, ignore: Sequence[str] = (), encoding: str | None = None
    ) -> History:
        r"""Read a history from CSV with the columns of :meth:`from_columns`: a path, or the text itself.

        Headings, kinds and statuses may be in any case, and times are numbers or dates. Each cell has its own type: a
        number, ``true`` or ``false``, nothing (also ``nil``, ``null`` or ``NA``), a list, a mapping or a quoted string
        in JSON or Python, or else text. ``initial`` and ``encoding`` are as in :meth:`from_edn`.

        Parameters
        ----------
        ignore : list of str
            The headings of columns that mean nothing to a check. Any other unknown column makes a check raise a
            ``HistoryError`` if it may be the key, the values or the status, because the table lacks that column.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.History.from_csv("Process,Kind,Value,Invoked,Completed\nann,PUT,1,0,1\nbob,GET,1,2,3").check().ok
        True
        """
        ignored = [ignore] if isinstance(ignore, str) else units.listed(ignore, "ignore", "a list of headings")
        return cls._from_normalized(sources.of_csv(csv.columns(texts.text(source, "", encoding), ignored)), initial)

    @classmethod
    def from_transactions(cls, *, initial: Any = None, **columns: Any) -> History:
        """Create a history of transactions from flat arrays: the fastest way for millions of them.

        Parameters
        ----------
        process, status, invoked, completed : array, one entry per transaction
            ``status``: 0 ok, 1 fail, 2 info.
        starts : array of int
            The index of each transaction's first access, and at the end the total number of accesses.
        function, key, value : array of int, one entry per access
            ``function``: 0 read, 1 write, 2 append, 3 read of a list (``value`` is the number of the list, from 0),
            4 read of null, 5 read with unknown result.
        list_starts, elements : array of int
            The index in ``elements`` at which each list begins, and at the end the length of ``elements``.

        Examples
        --------
        >>> import distlab as dl, numpy as np
        >>> a = np.array
        >>> h = dl.History.from_transactions(
        ...     process=a([0, 1]), status=a([0, 0]), invoked=a([0, 1]), completed=a([2, 3]), starts=a([0, 1, 2]),
        ...     function=a([2, 3]), key=a([5, 5]), value=a([1, 0]), list_starts=a([0, 1]), elements=a([1]))
        >>> h.check("serializable").ok
        True
        """
        empty = np.zeros(1, dtype=np.int64)
        given = {
            "list_starts": empty,
            "elements": empty[:0],
            **{name: tables.array(it) for name, it in columns.items()},
        }
        if unknown := given.keys() - {*tables.OF_TRANSACTIONS, *ORDER, *EXACT}:
            raise HistoryError("columns", min(unknown), f"the arrays {', '.join(tables.OF_TRANSACTIONS)}")
        length = len(given.get("process", ()))
        given["status"] = tables.statuses(given.get("status"), length)
        if "invoked" not in given or "completed" not in given:
            raise HistoryError("columns", sorted(columns), "process, status, invoked, completed, starts, function, ...")
        given.update(tables.times(given["invoked"], given["completed"]))
        return cls._wrap(_core.History.from_transactions(given, initial))._keep_initial_mapping(initial)

    @classmethod
    @advises_on_tla
    def from_edn(
        cls,
        source: str | bytes | Path,
        initial: Any = None,
        *,
        nil: Nil = "nothing",
        keyed: bool | None = None,
        encoding: str | None = None,
    ) -> History:
        """Read a history from a log of Jepsen, Knossos, Elle or Maelstrom: a path, or the text itself.

        The log is ``history.edn`` (a sequence or a vector of maps) or ``history.txt`` (process, type, function and
        value, separated by tabs). The order of the log is the order of events, regardless of their times. A value that
        is a list of accesses like ``[:r k v]`` makes the operation a transaction, regardless of its function name. A
        ``:drain`` becomes one dequeue for each of its elements, and one that finds the queue empty. Each completion
        must match the pending invocation of its process, unless the log has no invocations. Fields other than
        ``:process, :type, :f, :value, :key, :time, :distlab`` are ignored, and so are the texts of errors, which may
        take several lines. Times are nanoseconds; if any time has a fraction, all are seconds. A time in quotes means
        the same as without them. The time of an ``:info`` gives its latency; the operation may still take effect later.

        Parameters
        ----------
        source : str, bytes or Path
            The path, or the text.
        initial : object
            The value of registers before the first write.
        nil : {"nothing", "unknown"}
            The meaning of a read that returned ``nil``. ``"nothing"``: it read the initial value. ``"unknown"``, as in
            Knossos: its result is not known, and the read is ignored as if it had failed.
        keyed : bool, optional
            Whether values are ``[key value]``, as ``jepsen.independent`` writes them. By default this is inferred from
            the reads, which are invoked with ``[key nil]`` in a keyed log.
        encoding : str, optional
            The encoding of a file without a byte order mark, such as ``"cp1252"``. By default UTF-8.

        Raises
        ------
        HistoryError
            If the text is not such a log, or it is not clear whether its values have keys; the error names line and
            column.

        Notes
        -----
        A completion repeats the function, the key and the written values of its invocation. A process is a number, a
        keyword or a string, and invokes nothing while it waits, or after an ``:info``. Only the events of ``:nemesis``
        are skipped. As in Jepsen, a failed drain is ignored, and one whose outcome is unknown is refused. So is a
        check of a log in which an event lacks its ``:value``, or a skipped line may have been an event. If only some
        events have a ``:time``, it has no latencies. The rules for events and times also apply to a Jepsen log in JSON.

        Examples
        --------
        >>> import distlab as dl
        >>> h = dl.History.from_edn("{:process 0, :type :invoke, :f :write, :value 1} "
        ...                         "{:process 0, :type :ok, :f :write, :value 1}")
        >>> h[0].kind, h[0].argument
        ('write', 1)
        """
        expect(FLAG, NONE, keyed=keyed)
        text = texts.without_colors(texts.text(source, "{[(;#:^", encoding))
        return cls._of_log(*_core.History.from_edn(text, initial, texts.is_nil_unknown(nil), keyed), initial)

    @classmethod
    def _of_log(cls, native: _core.History, gaps: Sequence[str], initial: Any) -> History:
        untimed = [gap for gap in gaps if "has no :time" in gap]  # the lines give the order, so verdicts stay true
        doubt = next((f"{gap}. Correct or delete such lines" for gap in gaps if gap not in untimed), None)
        history = cls._wrap(native)._keep_initial_mapping(initial)
        return history._with_facts(doubt=doubt, latency_doubt=tables.first_text(untimed))

    @classmethod
    def from_events(cls, events: Iterable[Any], initial: Any = None) -> History:
        """Create a history from a list of calls and returns in the order in which they happened, as Porcupine does.

        Parameters
        ----------
        events : iterable of tuple
            ``("call", id, process, kind, key, argument)`` and ``("return", id, result)``; a return may have a
            status as a fourth item. A call without a return never completed.
        initial : object
            The value of registers before the first write.

        Examples
        --------
        >>> import distlab as dl
        >>> h = dl.History.from_events([("call", 1, "a", "write", "x", 5), ("call", 2, "b", "read", "x", None),
        ...                             ("return", 2, 5), ("return", 1, None)])
        >>> h.check().ok
        True
        """
        expect(LIST, events=events)
        return cls._from_rows(sources.of_events(events), initial)

    @classmethod
    @advises_on_tla
    def from_jsonl(
        cls,
        source: str | bytes | Path,
        initial: Any = None,
        *,
        nil: Nil = "nothing",
        keyed: bool | None = None,
        encoding: str | None = None,
    ) -> History:
        """Read a history from JSON objects, one per line or all in one array: a path, or the text itself.

        An object is an operation, as :meth:`to_jsonl` writes it, or an event of a Jepsen log with ``process, type, f,
        value``, which is read as by :meth:`from_edn`. The parameters are described there.

        Raises
        ------
        HistoryError
            If the text is not such JSON; the error names line and column.

        Examples
        --------
        >>> import distlab as dl
        >>> h = dl.History.from_jsonl('[{"process": 0, "type": "invoke", "f": "write", "value": 1},'
        ...                           ' {"process": 0, "type": "ok", "f": "write", "value": 1}]')
        >>> h[0].kind, h[0].argument
        ('write', 1)
        """
        expect(FLAG, NONE, keyed=keyed)
        text = texts.text(source, "{[", encoding)
        found = texts.objects(text)
        first = next(found, None)
        if first is None:
            return cls._from_rows([], initial)
        found, unknown = chain([first], found), texts.is_nil_unknown(nil)
        if "type" in first[1] and "kind" not in first[1]:
            events = ((location.at, event) for location, event in found)
            return cls._of_log(*_core.History.from_log(text, events, initial, unknown, keyed), initial)
        if not unknown and (columns := jsonl.columns(text)) is not None:
            return cls._from_normalized(columns, initial, np.float64)
        return cls._from_rows(jsonl.rows(found, nil_is_unknown=unknown), initial)

    # --- export -------------------------------------------------------------------------------------------

    @property
    def columns(self) -> dict[str, Any]:
        """The columns by name; the documentation of the class lists them."""
        if self._columns is None:
            assert self._native is not None
            self._columns = tables.drop_redundant_order(self._native.columns())
            accesses = self._columns.pop("accesses", None)
            if accesses is not None:
                given = self._columns["argument"]
                self._columns["argument"] = [a if b is None else b for a, b in zip(given, accesses, strict=True)]
        column = self._columns
        if "latency" not in column:
            column["latency"] = column["completed"] - column["invoked"]
            if self._has_integer_times():
                passed = (column["completed_ns"] - column["invoked_ns"]).astype(np.float64)
                column["latency"] = np.where(np.isnan(column["completed"]), np.nan, passed)
        for name, fact in ("initial", self.initial), ("doubt", self._facts.doubt):
            if fact is not None and name not in column:
                column[name] = [fact] * len(column["invoked"])
        if self._questions is not None and "question" not in column:
            column["question"] = self._questions
        if self._past is not None and "past" not in column:
            column["past"] = self._past
        if self._stamps is not None and "stamp" not in column:
            column["stamp"] = [None if it == tables.NO_STAMP else it for it in self._stamps.tolist()]
        if not isinstance(column, Columns):
            self._columns = column = Columns(column)
        return column

    def _has_integer_times(self) -> bool:
        """Return whether the times were given as integers that floating point would round."""
        exact = (self._columns or {}).get("invoked_ns")
        return exact is not None and bool((exact.astype(np.float64) == self.columns["invoked"]).all())

    def __arrow_c_stream__(self, requested_schema: object = None) -> object:
        """Export the operations as an Arrow table, with null for missing responses: :func:`distlab.arrow.stream`."""
        from ..arrow import stream

        table = sources.for_arrow(self.columns)
        return stream(table | {"status": Coded(table["status"], STATUS)}, len(self), requested_schema)

    @property
    def native(self) -> _core.History:
        """The history as an object of the native module."""
        if self._native is None:
            self._require_room()
            columns, exact = dict(self._columns or {}), isinstance(self.spec, type)
            if exact and "word" in columns:
                columns["kind"] = columns["word"]
            if tables.distinct(columns["kind"]) & tables.TRANSACTION_KINDS:
                given = [columns[name] for name in ("argument", "result")]
                argument, result = (repeat(None) if it is None else it for it in given)
                columns["accesses"] = [
                    tables.accesses(requested, executed)
                    for _, requested, executed in zip(columns["kind"], argument, result, strict=False)
                ]
            self._native = _core.History.from_columns(columns, self.initial, exact)
        return self._native

    def _require_room(self) -> None:
        """Raise ``OutOfMemory`` unless the history fits into the native module, and after a stop, a check of it too."""
        fits(300 * len(self), "the length of the history", len(self), threads=1)
        # A check has a thread. Without address space for its heap, glibc maps a page for each of its allocations.
        require_after_stop(1500 * len(self) + min(50_000 * len(self), 140 << 20), "checking the history")

    def _require_one_reading(self) -> None:
        """Raise an error if a verdict could depend on a part of the source that was not understood."""
        if self._facts.doubt:
            raise HistoryError("history", self, problem=self._facts.doubt)

    def _for_spec(self, spec: Any) -> History:
        """Return the history as ``spec`` needs it. For a state machine class, get and read are distinct kinds."""
        if isinstance(spec, type) == isinstance(self.spec, type):
            return self
        return History(self.columns, self.initial, spec if isinstance(spec, type) else None, self._questions)

    def __len__(self) -> int:
        return len(self._native) if self._native is not None else len(self.columns["invoked"])

    def __getitem__(self, index: int) -> Operation:
        if not isinstance(index, int | np.integer):
            raise ParameterTypeError("index", index, "an integer row number; select(rows) returns several")
        row = range(len(self))[index]
        return self._operations(self.columns, slice(row, row + 1))[0]

    def _operations(self, columns: Mapping[str, Any], rows: slice) -> list[Operation]:
        """Return the operations in a range of rows."""
        operations = list(map(Operation._make, zip(*tables.fields(columns, rows).values(), strict=True)))
        if ORDER[0] in columns:
            for op, invoked, completed in zip(operations, *(columns[name][rows] for name in ORDER), strict=True):
                op._events = (self._source, int(invoked), int(completed))
        if self._past is not None:
            for op, is_past in zip(operations, self._past[rows].tolist(), strict=True):
                op._past = is_past
        return operations

    def __iter__(self) -> Iterator[Operation]:
        columns, parts = dict(self.columns), batches(len(self), "listing the operations")
        return chain.from_iterable(self._operations(columns, rows) for rows in parts)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, History) and repr(list(self)) == repr(list(other)) and self.initial == other.initial

    def _parts(self) -> dict[str, Any]:
        named = (*COLUMNS, *ORDER, *EXACT, "past", "stamp", "word")
        columns = {name: self.columns[name] for name in named if name in self.columns}
        facts = self._facts._replace(spec=sources.importable(self.spec))._asdict()
        typed = {"schedule": self._schedule, "untimed": self._untimed, "headings": self._headings}
        return {"columns": columns, "questions": self._questions, "requested": self._requested, **typed, **facts}

    @classmethod
    def _made_of(cls, parts: Mapping[str, Any]) -> Self:
        history = cls(parts["columns"], questions=parts["questions"])
        history._schedule, history._untimed = parts["schedule"], parts["untimed"]
        history._requested, history._headings = parts["requested"], parts["headings"]
        return history._with_facts(**{name: parts[name] for name in RunFacts._fields if name in parts})

    def _without_reads(self, mask: NDArray[np.bool_] | list[bool]) -> History:
        """Return the history in which some reads count as failed, so that all operations keep their rows and names."""
        mask = np.logical_and(mask, self.columns.get(ORDER[1], 0) != -1)  # a failure needs a position among the events
        status = np.where(mask, STATUS.index("fail"), self.columns["status"]).astype(np.uint8)
        history = History(self._parts()["columns"] | {"status": status}, questions=self._questions)
        history._facts = self._facts
        return history

    @property
    def latency(self) -> Latency:
        """The latencies of the operations."""
        if self._schedule or (self._untimed and (self._untimed[0] != "list" or any(self._untimed[1]))):
            raise HistoryError("history", self, problem="operations without times have no latencies. Give their times")
        facts, columns = self._facts, self.columns
        of_unit = tables.doubt_of_unit(columns["invoked"], columns["latency"]) if facts.now is None else None
        if problem := facts.latency_doubt or of_unit:
            raise HistoryError("history", self, problem=problem)
        if self._requested is not None:
            columns = {**columns, "invoked": self._requested, "latency": columns["completed"] - self._requested}
        latency = Latency(columns["latency"], columns)._as_of(facts.now, facts.changes, facts.warm, facts.begin)
        latency._settled, latency._lacks_waits = facts.settled, facts.now is None
        self._scope = self._scope or WarningScope()
        return latency._reporting(self._scope, facts.caveats)

    def counts(self) -> dict[str, int]:
        """Return the number of operations with each status: ``"ok"``, ``"fail"`` and ``"info"``."""
        found = np.bincount(self.columns["status"], minlength=3)
        return dict(zip(STATUS, found.tolist(), strict=True))

    def describe(self, row: int) -> str:
        """Describe an operation in a few words.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.History.parse("C1: W(x,1)").describe(0)
        'write(x, 1)'
        """
        (found,) = tables.selected_rows([row], len(self), "row")
        return str(self.native.describe(found))

    def select(self, rows: Iterable[int]) -> History:
        """Return some of the operations as a new history.

        It keeps the initial value, the specification, the waits of unanswered requests, and the warm-up of the run.
        If it may have seen a write that was left out of a cluster's history, a failed check has no verdict.

        Parameters
        ----------
        rows : iterable of int, or of bool
            The rows in the order of the new history, or a boolean mask with one entry for each operation.

        Examples
        --------
        >>> import distlab as dl
        >>> h = dl.History.parse("C1: W(x,1) W(x,2) | C2: R(x,2)")
        >>> len(h.select([2, 0])), len(h.select([op.kind == "write" for op in h]))
        (2, 2)
        """
        chosen = tables.selected_rows(rows, len(self))
        if self._facts.now is not None:  # a few operations cannot show where the warm-up ends
            latency = self.latency
            self._with_facts(settled=tuple(latency._settling()), begin=latency._beginning())
        part = self._part(chosen)
        if self._facts.now is not None and len(chosen) < len(self) and lacks_writes(part.columns, self.columns):
            part._with_facts(lacks_writes=True)
        return part

    def _part(self, rows: list[int], native: _core.History | None = None) -> History:
        """Return the sub-history of ``rows``. ``native`` is its native form, if that already exists."""
        questions = None if self._questions is None else self._questions[rows]
        core = native or self.native.select(rows)
        part = History._wrap(core, self.spec, questions)
        part._facts = self._facts
        if self._columns is not None and not core.is_transactional:  # shrinking may have dropped accesses
            own = {name: it for name, it in self._columns.items() if name in (*COLUMNS, *ORDER, *EXACT, "word")}
            part._columns = {name: tables.take_rows(column, rows) for name, column in own.items()}
        if self._untimed is not None:
            part._untimed = self._untimed[0], tuple(self._untimed[1][row] for row in rows)
        part._past = None if self._past is None else tables.flags("past", self._past[rows])
        part._requested = None if self._requested is None else self._requested[rows]
        part._stamps = None if self._stamps is None else self._stamps[rows]
        return part

    def to_jsonl(self, path: str | Path | None = None) -> str | None:
        """Write JSON, one operation per line, with the fields of :class:`Operation`.

        ``completed`` is null without a response. Any other data needed to read the same history back, such as the
        initial value, is repeated in every line under its name in :attr:`columns`.

        Parameters
        ----------
        path : str or Path, optional
            The file to write. By default nothing is written, and the text is returned.
        """
        expect(PATH, NONE, path=path)
        columns, skipped = self.columns, EXACT if self._has_integer_times() else ()
        optional = [name for name in tables.OPTIONAL if name in columns and name not in skipped]
        pieces = (
            jsonl.lines(tables.fields(columns, rows) | {name: tables._listed(columns[name][rows]) for name in optional})
            for rows in batches(len(self), "exporting the history")
        )
        return exported(pieces, path, "exporting the history")

    def to_pandas(self) -> Any:
        """Return a data frame of the operations, with those optional :attr:`columns` that the history has.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.History.parse("C1: W(x,1) | C2: R(x,1)").to_pandas()["kind"].tolist()
        ['write', 'read']
        """
        columns, task = self.columns, "converting the history"
        with reserving(_FIELD_BYTES * len(self), task):
            table = sources.for_pandas(columns, len(self)) | {"status": Coded(np.asarray(columns["status"]), STATUS)}
        return data_frame(table, len(self), task)

    def to_edn(self, path: str | Path | None = None) -> str | None:
        """Write the history as a Jepsen log in EDN, for other checkers.

        Keys are part of the value: ``[key value]``. A refused operation, such as a ``cas`` that found another value,
        has the type ``:fail``, as Knossos and Elle expect. Data that Jepsen's format has no field for, but that
        :meth:`from_edn` needs to restore the same history, is in the field ``:distlab``.

        Parameters
        ----------
        path : str or Path, optional
            The file to write. By default nothing is written, and the text is returned.

        Examples
        --------
        >>> import distlab as dl
        >>> h = dl.History.from_ops([(0, "enqueue", None, 1, None, "ok", 0, 1)])
        >>> print(h.to_edn(), end="")
        {:index 0, :type :invoke, :process 0, :f :enqueue, :value 1, :time 0}
        {:index 1, :type :ok, :process 0, :f :enqueue, :value 1, :time 1000000000}
        """
        from .edn import log

        expect(PATH, NONE, path=path)
        self._require_one_reading()  # another checker would give a verdict
        with reserving(_EDN_BYTES * len(self), "exporting the history"):
            return exported([log(self)], path, "exporting the history")

    # --- checking -----------------------------------------------------------------------------------------

    def check(self, model: str = assumptions.DEFAULT_MODEL, spec: Any = None, **options: Any) -> Verdict:
        """Check the history against a consistency model: see :func:`distlab.check`.

        ``serializable`` and the other plain isolation levels do not restrict the order of the transactions of one
        process. ``strong-session-serializable`` does, and ``strict-serializable`` also requires real-time order.
        ``set-full`` and ``bank`` are the checkers of Jepsen's tests of those names.
        """
        from .verdict import check

        return check(self, model, spec, **options)

    def staleness(self) -> list[StaleRead]:
        """Return the stale reads of a multi-value store such as Dynamo, with the missed writes and their age.

        For every write that completed before a read began, the read should return its value or one that replaced it.

        Raises
        ------
        HistoryError
            If a read returned a value that no write explains, so that the writes it saw are not known.
        OutOfMemory
            If a key has too many operations: n of them take about n^2 bits.

        Examples
        --------
        >>> import distlab as dl
        >>> h = dl.History.from_ops([("a", "write", "x", 1, [], "ok", 0, 1), ("b", "read", "x", None, [], "ok", 3, 4)])
        >>> [(stale.read.process, stale.missed[0].argument, stale.since) for stale in h.staleness()]
        [('b', 1, 2.0)]
        """
        from .staleness import stale_reads

        return stale_reads(self)

    def classify(self, spec: Any = None, **options: Any) -> Classification:
        """Check the history against all consistency models: see :func:`distlab.classify`."""
        from .verdict import classify

        return classify(self, spec, **options)

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot latencies over time: :func:`distlab.plot.latency_series`. Without times, it draws :meth:`intervals`."""
        if self._untimed is not None or self._schedule:
            return self.intervals(ax, **options)
        from .. import plot

        return plot.latency_series(self, ax, **options)

    def intervals(self, ax: Any = None, **options: Any) -> Any:
        """Plot the operations as bars, one row for each process: :func:`distlab.plot.history_intervals`."""
        from .. import plot

        return plot.history_intervals(self, ax, **options)

    def __repr__(self) -> str:
        counted = ", ".join(f"{count} {name}" for name, count in self.counts().items())
        return f"<History of {len(self)} operations: {counted}>"

    def __str__(self) -> str:
        return "\n".join([repr(self), *assumptions.reading(self)])

    def _repr_html_(self) -> str:
        rows = [
            [*op[:6], units.number_text(op.invoked), units.number_text(op.completed)]
            for op in self._operations(self.columns, slice(0, min(len(self), 20)))
        ]
        more = f"<p>... and {len(self) - 20} more</p>" if len(self) > 20 else ""
        return table(Operation._fields, rows, repr(self)) + more
