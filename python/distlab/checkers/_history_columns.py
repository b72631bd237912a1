"""Validate and normalize the columns of a history, without silently rounding or dropping values."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from itertools import chain
from typing import Any

import numpy as np
from numpy.typing import NDArray

from .. import _core
from .._support._cell_values import MAX_EXACT_FLOAT, is_missing, year_first_advice
from .._support._exports import decoded
from ..errors import HistoryError, ParameterTypeError
from ..measure.statuses import INFO, OK, STATUS

__all__: list[str] = []


COLUMNS = ("process", "kind", "key", "argument", "result", "status", "invoked", "completed")
"""The columns that every history has."""

REQUIRED = ("process", "kind", "invoked", "completed")
"""The columns that a table must have."""

ORDER = ("invoked_index", "completed_index")
"""The columns with the position of each event in the total order, for when times alone do not determine it."""

EXACT = ("invoked_ns", "completed_ns")
"""The columns with exact times in nanoseconds, for when floating point would round them."""

OPTIONAL = (*ORDER, *EXACT, "initial", "question", "past", "stamp", "word", "doubt")
"""The optional columns, which a history has only if it needs them."""

OF_TRANSACTIONS = (
    *("process", "status", "invoked", "completed"),
    *("starts", "function", "key", "value", "list_starts", "elements"),
)
"""The columns of transactions in flat arrays."""

NO_STAMP = -(1 << 63)
"""The placeholder for an operation without a timestamp."""

_SERIAL_DAYS, _MAX_SERIAL_LATENCY = (36_526, 73_051), 60 / 86_400
"""The years 2000 to 2099 as a spreadsheet counts their days, and a minute."""

_MAX_INT64 = (1 << 63) - 1
_INTEGER = re.compile(r"\s*[-+]?[0-9]{1,30}\s*")
_DATE = re.compile(r"\s*+\[?(?:[0-9]{4}[-/.][0-9]{1,2}[-/.]|(?:[A-Za-z]{3}, )?[0-9]{1,2}[-/ ][A-Za-z]{3})")
_BELOW_MICROSECONDS = re.compile(r":[0-9]{2}[.,][0-9]{6}([0-9]{1,3})")

NO_PROCESS = "the process is missing, so such operations are of one process or of several. Give each its process"


def doubt_of_rows(rows: Sequence[int], problem: str) -> Iterator[str]:
    """Yield a doubt if some rows have a problem, with the first of them and their number."""
    if rows:
        yield f"row {rows[0]} ({len(rows)} in all): {problem}"


def first_text(*columns: Iterable[Any]) -> str | None:
    """Return the first cell that is a text and not empty."""
    return next((cell for cell in chain(*columns) if isinstance(cell, str) and cell), None)


def heading(name: object) -> str:
    """Return a heading in the form in which headings are compared."""
    return str(name).strip().lower()


def distinct(column: Iterable[Any]) -> set[Any]:
    """Return the distinct kinds or keys of a column; only those that are text, if others are not hashable."""
    try:
        return set(column)
    except TypeError:
        return {cell for cell in column if isinstance(cell, str)}


def known_spelling(kind: str) -> str:
    """Return a kind in the case in which it is built in, or unchanged if it is the user's own."""
    return next((form for form in (kind, kind.lower(), kind.upper()) if _core.History.kind_name(form)), kind)


def array(column: Any) -> Any:
    """Convert any column to an array, or to a list with None for missing values."""
    if isinstance(column, np.ma.MaskedArray):
        return column.tolist()
    if isinstance(column, np.ndarray):
        return column if column.dtype == object else np.ascontiguousarray(column)
    if hasattr(column, "null_count") and hasattr(column, "to_list"):  # polars
        plain = column.dtype.is_temporal() or (column.dtype.is_numeric() and not column.null_count())
        return np.ascontiguousarray(column.to_numpy()) if plain else column.to_list()
    if hasattr(column, "to_pylist"):  # Arrow
        return column.to_pylist()
    if not hasattr(column, "to_numpy"):
        return list(column)
    if isinstance(column.dtype, np.dtype):
        return array(column.to_numpy())
    if column.dtype.kind == "M":  # pandas datetimes with a time zone
        return column.to_numpy(dtype="datetime64[ns]")
    return column.to_numpy(dtype=object, na_value=None).tolist()


def values(name: str, column: Any) -> Any:
    """Replace nan by None in a column of keys, arguments or results. Reject integers that floats may have rounded."""
    if isinstance(column, np.ndarray) and column.dtype.kind == "f" and np.isnan(column).any():
        large = np.flatnonzero(np.abs(column) >= MAX_EXACT_FLOAT)
        if len(large):
            allowed = "large integers as objects or Int64, because missing values turn them into rounded floats"
            raise HistoryError(f"row {large[0]}: {name}", float(column[large[0]]), allowed)
        return [None if it != it else int(it) if it.is_integer() else it for it in column.tolist()]
    return column


def statuses(column: Any, length: int) -> NDArray[np.uint8]:
    """Convert a column of status codes or names to codes."""
    if column is None:
        return np.zeros(length, dtype=np.uint8)
    given = np.asarray(column)
    has_no_bools = isinstance(column, np.ndarray) or {bool, np.bool_}.isdisjoint(map(type, column))
    if (
        has_no_bools
        and given.dtype.kind in "iu"
        and (not len(given) or (given.min() >= 0 and given.max() < len(STATUS)))
    ):
        return given.astype(np.uint8)
    words = _listed(column)
    with suppress(KeyError, TypeError):
        return np.array(list(map({name: code for code, name in enumerate(STATUS)}.__getitem__, words)), dtype=np.uint8)
    return np.array([status(word, f"row {i}") for i, word in enumerate(words)], dtype=np.uint8)


def pending_as_info(status: NDArray[np.uint8], completed: Any) -> NDArray[np.uint8]:
    """Return the status codes, with ``ok`` changed to ``info`` for operations that never completed."""
    return np.where((status == OK) & np.isnan(np.asarray(completed, dtype=np.float64)), np.uint8(INFO), status)


def doubts_of_pending(status: NDArray[np.uint8], completed: Any, results: Any) -> Iterator[str]:
    """Yield a doubt if operations that count as never completed have a result."""
    if isinstance(results, list | tuple) or getattr(results, "dtype", None) == np.object_:  # others have no None
        pending = np.flatnonzero(pending_as_info(status, completed) != status).tolist()
        yield from doubt_of_rows(
            [row for row in pending if not is_missing(results[row])],
            "there is a result, but no time of the response. If it returned, give completed, and otherwise the "
            "status info",
        )


_RESULT_KINDS = frozenset(("read", "r", "R", "get", "scan", "dequeue", "deq", "pop", "peek", "holder"))
"""The kinds whose ``value`` is their result."""

_TWO_VALUE_KINDS = frozenset(("swap", "rmw", "read_modify_write", "contains"))
"""The kinds that need both an argument and a result, so that a single ``value`` is ambiguous."""

PLAIN = frozenset(("read", "r", "R", "get", "write", "w", "W", "put", "set"))
"""The spellings of read and write."""


def is_value_field(name: str, kind: Any) -> bool:
    """Return whether the ``value`` of an operation of this kind can be its ``"argument"`` or its ``"result"``."""
    return str(kind) in _TWO_VALUE_KINDS or (str(kind) in _RESULT_KINDS) == (name == "result")


def value_field(kind: str, location: object) -> str:
    """Return whether the ``value`` of an operation of this kind is its ``"argument"`` or its ``"result"``."""
    if kind in _TWO_VALUE_KINDS:
        raise HistoryError(f"{location}: value", kind, "argument and result for an operation that has both")
    return "result" if kind in _RESULT_KINDS else "argument"


def doubts_of_values(columns: Mapping[str, Any]) -> Iterator[str]:
    """Yield a doubt if reads and writes lack their values, or have them only where checkers ignore them."""
    kinds = distinct(columns["kind"])
    reads, writes = kinds & PLAIN & _RESULT_KINDS, kinds & (PLAIN - _RESULT_KINDS)

    def has_value(name: str, among: set[str]) -> bool:
        cells = () if columns[name] is None else columns[name]
        pairs = zip(columns["kind"], cells, strict=False)
        return any(isinstance(kind, str) and kind in among and not is_missing(cell) for kind, cell in pairs)

    for kind, among, used, other in ("read", reads, "result", "argument"), ("write", writes, "argument", "result"):
        if not among or has_value(used, among):
            continue
        if has_value(other, among) and has_value("key", among):
            yield f"no {kind} has its value as {used}, and its {other} is not used. Move the values, or delete them"
        elif reads and writes and (columns[used] is None or (kind == "write" and not has_value("result", reads))):
            yield f"no {kind} has a value. Give it as {used}, or as value"


TRANSACTION_KINDS = frozenset(("txn", "T", "transaction"))
"""The kind of a transaction, and its synonyms."""


def accesses(requested: Any, executed: Any) -> Any:
    """Return the accesses of a transaction: its result if that lists them, and otherwise its argument."""
    return executed if isinstance(executed, list | tuple) else requested or ()


def split_values(kinds: Sequence[str], value: Any) -> dict[str, Any]:
    """Split a ``value`` column into the columns ``argument`` and ``result``."""
    if set(kinds) <= PLAIN:  # the core ignores the argument of a read and the result of a write
        return {"argument": value, "result": value}
    both = [
        (value_field(kind, f"row {row}"), it) for row, (kind, it) in enumerate(zip(kinds, _listed(value), strict=False))
    ]
    return {name: [it if target == name else None for target, it in both] for name in ("argument", "result")}


def selected_rows(rows: Any, length: int, parameter: str = "rows") -> list[int]:
    """Convert row numbers or a boolean mask to a validated list of rows."""
    if not isinstance(rows, Iterable) or isinstance(rows, str | bytes):
        raise ParameterTypeError(parameter, rows, "row numbers, or a boolean for each operation")
    given, allowed = _listed(rows), f"rows from 0 to {length - 1}, each once"
    if given and all(isinstance(it, bool | np.bool_) for it in given):
        if len(given) != length:
            raise HistoryError(parameter, f"a mask of {len(given)}", f"a boolean for each of the {length} operations")
        return np.flatnonzero(given).tolist()
    found = []
    for it in given:
        is_row = isinstance(it, int | float | np.number) and not isinstance(it, bool) and 0 <= it < length
        if not is_row or it != int(it):
            raise HistoryError(parameter, it, allowed if length else "none: the history is empty")
        found.append(int(it))
    if len(set(found)) < len(found):
        raise HistoryError(parameter, Counter(found).most_common(1)[0][0], allowed)
    return found


def take_rows(column: Any, rows: list[int]) -> Any:
    """Return the given rows of a column."""
    if column is None or isinstance(column, np.ndarray):
        return column if column is None else column[rows]
    return [column[row] for row in rows]


def status(word: Any, location: object) -> int:
    """Convert a status name or code to a code."""
    if isinstance(word, str) and word.lower() in STATUS:
        return STATUS.index(word.lower())
    if isinstance(word, int | np.integer) and not isinstance(word, bool) and 0 <= word < len(STATUS):
        return int(word)
    raise HistoryError(f"{location}: status", word, " or ".join(STATUS))


# --- times ------------------------------------------------------------------------------------------------


def times(invoked: Any, completed: Any) -> dict[str, Any]:
    """Convert the time columns to numbers, and add exact ``_ns`` columns if floating point would round them."""
    given = {"invoked": np.asarray(invoked), "completed": np.asarray(completed)}
    if given["invoked"].dtype.kind in "OU" and len(invoked) and _is_date(next(iter(invoked))):
        return _exact(_dates({"invoked": _listed(invoked), "completed": _listed(completed)}), 1e9)
    if any(it.dtype.kind in "OU" for it in given.values()):
        if advice := year_first_advice(first := next(iter(invoked), None)):
            raise HistoryError("row 0: invoked", first, advice)
        invoked, completed = _parse_integers(invoked), _parse_integers(completed)
        given = {"invoked": np.asarray(invoked), "completed": np.asarray(completed)}
    if any(it.dtype.kind in "mM" for it in given.values()):
        return _exact({name: _to_nanoseconds(name, it) for name, it in given.items()}, 1e9)
    if any(_is_large(given[name], column) for name, column in (("invoked", invoked), ("completed", completed))):
        return _exact({"invoked": _listed(invoked), "completed": _listed(completed)}, 1)
    if all(it.dtype.kind in "iu" for it in given.values()):
        return {name: it.astype(np.int64) for name, it in given.items()}
    try:
        return {name: it.astype(np.float64) for name, it in given.items()}
    except (TypeError, ValueError):
        for name, column in given.items():
            _converted(
                name, column, float, "times that are all numbers, or all dates such as 2025-05-01T12:00:00.250"
            )  # names the row
        raise HistoryError("invoked, completed", problem="expected times as numbers") from None


def doubt_of_unit(invoked: NDArray[Any], latency: NDArray[Any]) -> str | None:
    """Return both readings of times that may be the numbers of days in which spreadsheets store dates."""
    if not len(invoked) or not _SERIAL_DAYS[0] <= invoked.min() <= invoked.max() < _SERIAL_DAYS[1]:
        return None
    if not len(known := latency[latency > 0]) or (median := float(np.median(known))) > _MAX_SERIAL_LATENCY:
        return None
    # Their dates have whole milliseconds, which only many decimals can show.
    milliseconds = invoked * 86_400_000.0
    if np.any(np.round(invoked, 8) != invoked) and np.any(np.abs(milliseconds - np.rint(milliseconds)) > 0.05):
        return None
    return (
        f"the median latency is {median:.3g} s if {invoked[0]} is in seconds, and {median * 86_400:.3g} s if it is a "
        "spreadsheet's date. Subtract the first time from all, or save them as dates such as 2025-05-01T12:00:00.250"
    )


def _is_date(cell: Any) -> bool:
    return isinstance(cell, datetime) or (isinstance(cell, str) and bool(_DATE.match(cell)))


def _dates(given: Mapping[str, list[Any]]) -> dict[str, list[int | None]]:
    """Convert dates to nanoseconds since 1970. Either all have a time zone, or none has."""
    found: dict[str, list[int | None]] = {}
    first = str(given["invoked"][0])
    for name, column in given.items():
        rows = [row for row, cell in enumerate(column) if cell is not None and cell == cell]
        texts = [str(column[row]) for row in rows]
        parsed = _core.Cells([first, *texts]).dates(None)[0].tolist()[1:]
        if len(parsed) < len(rows):
            allowed = "a date such as 2025-05-01T12:00:00.250, with a time zone in all rows or in none"
            raise HistoryError(f"row {rows[len(parsed)]}: {name}", texts[len(parsed)], allowed)
        found[name] = [None] * len(column)
        for row, text, time in zip(rows, texts, parsed, strict=True):
            rest = _BELOW_MICROSECONDS.search(text)  # which the native module drops
            found[name][row] = time + (int(rest[1].ljust(3, "0")) if rest else 0)
    return found


def _converted(name: str, column: Any, convert: Callable[[Any], Any], allowed: str, missing: Any = None) -> list[Any]:
    """Convert each cell of a column, with ``missing`` for None and nan. Refuse the first that cannot be converted."""
    found = []
    for row, cell in enumerate(() if column is None else _listed(column)):
        try:
            found.append(missing if cell is None or cell != cell else convert(cell))
        except (KeyError, OverflowError, TypeError, ValueError):
            raise HistoryError(f"row {row}: {name}", cell, allowed) from None
    return found


def exact_times(columns: Mapping[str, Any]) -> dict[str, Any]:
    """Convert the time columns of a history that has exact ones too."""
    found = {name: np.asarray(columns[name], dtype=float) for name in ("invoked", "completed")}
    for name in EXACT:
        cells = _converted(name, columns[name], int, "nanoseconds as an integer")
        if name == EXACT[0] and None in cells:
            raise HistoryError(f"row {cells.index(None)}: {name}", None, "nanoseconds as an integer")
        found[name] = np.array([-1 if cell is None else cell for cell in cells], dtype=np.int64)
    return found


def _parse_integers(column: Any) -> Any:
    """Convert text that is an integer to that integer, because a conversion to floating point could round it."""
    if isinstance(column, np.ndarray) and column.dtype.kind not in "OU":
        return column
    return [int(it) if isinstance(it, str) and _INTEGER.fullmatch(it) else it for it in _listed(column)]


def _listed(column: Any) -> list[Any]:
    return column.tolist() if isinstance(column, np.ndarray) else list(column)


def _is_large(given: NDArray[Any], column: Any) -> bool:
    """Return whether a column has integers that floating point would round."""
    if given.dtype.kind in "iu":
        return bool(len(given)) and (int(given.max()) > MAX_EXACT_FLOAT or int(given.min()) < -MAX_EXACT_FLOAT)
    if isinstance(column, np.ndarray) and column.dtype != object:
        return given.dtype.kind == "f" and bool((np.abs(given[np.isfinite(given)]) > MAX_EXACT_FLOAT).any())
    return any(isinstance(it, int | np.integer) and abs(int(it)) > MAX_EXACT_FLOAT for it in column)


def _to_nanoseconds(name: str, column: NDArray[Any]) -> list[int | None]:
    """Convert datetimes or timedeltas to nanoseconds, with None for missing values."""
    if column.dtype.kind not in "mM":
        column = np.array(_converted(name, column, np.datetime64, "a date and time"), dtype="datetime64[ns]")
    whole = column.astype(f"{'datetime64' if column.dtype.kind == 'M' else 'timedelta64'}[ns]").astype(np.int64)
    return [None if missing else time for time, missing in zip(whole.tolist(), np.isnat(column), strict=True)]


def _is_int64(time: Any) -> bool:
    """Return whether a time is an integer that fits into 64 bits."""
    if not isinstance(time, int | float | np.number):
        return False
    number: Any = time
    return bool(abs(number) <= _MAX_INT64 and number == int(number))


def _exact(given: Mapping[str, Sequence[Any]], unit: float) -> dict[str, Any]:
    """Return exact integer columns, and float columns divided by ``unit`` for display."""
    columns: dict[str, Any] = {}
    rounded = False
    for name, column in given.items():
        whole = np.full(len(column), -1, dtype=np.int64)
        shown = np.full(len(column), np.nan)
        for row, time in enumerate(column):
            if time is None or time != time:
                continue
            if not _is_int64(time):
                allowed = "a 64-bit integer, because other times in this history are too large for floating point"
                raise HistoryError(f"row {row}: {name}", time, allowed)
            rounded |= isinstance(time, float | np.floating) and abs(float(time)) > MAX_EXACT_FLOAT
            whole[row], shown[row] = int(time), int(time) / unit
        columns[name], columns[f"{name}_ns"] = shown, whole
    if rounded:
        _refuse_close_times(*(columns[name] for name in given))
    return columns


def _refuse_close_times(invoked: NDArray[np.float64], completed: NDArray[np.float64]) -> None:
    """Refuse rounded times if a response is so close to an invocation that their order may have changed."""
    begins, margin = np.sort(invoked), np.spacing(np.abs(completed))
    close = np.searchsorted(begins, completed + margin, "right") - np.searchsorted(begins, completed - margin)
    close -= np.abs(completed - invoked) <= margin  # its own invocation
    if len(rows := np.flatnonzero((close > 0) & ~np.isnan(completed))):
        problem = (
            "floats have rounded this time, so another operation may begin before or after it. Pass the times as "
            "Int64 or as objects, or read the file with History.from_csv"
        )
        raise HistoryError(f"row {rows[0]}: completed", float(completed[rows[0]]), problem=problem)


# --- the order of events ----------------------------------------------------------------------------------


def order(columns: Mapping[str, Any], completed: Any) -> dict[str, NDArray[np.int64]]:
    """Return the columns of event positions, or no columns if they are absent or do not form a total order."""
    given = [columns.get(name) for name in ORDER]
    if all(it is None for it in given):
        return {}
    if any(it is None for it in given):
        raise HistoryError("columns", sorted(columns), "both of " + " and ".join(ORDER), "one is missing")
    try:
        positions = [
            np.asarray([-1 if it is None else it for it in _listed(column)], dtype=np.float64) for column in given
        ]
    except (TypeError, ValueError):
        raise HistoryError(ORDER[0], None, "integers") from None
    has_response = np.isfinite(np.asarray(completed, dtype=np.float64)) & (positions[1] >= 0)
    known = np.concatenate([positions[0], positions[1][has_response]])
    if np.isnan(known).any() or (known < 0).any() or len(np.unique(known)) < len(known):
        return {}  # as after concatenating two histories; the times then give the order
    return {name: it.astype(np.int64) for name, it in zip(ORDER, positions, strict=True)}


def _times_determine_order(columns: Mapping[str, Any]) -> bool:
    """Return whether the times alone determine the order of events, so that positions need not be stored."""
    begin, end = (
        np.asarray(columns.get(exact, columns[name])) for exact, name in zip(EXACT, COLUMNS[-2:], strict=True)
    )
    first, last = (columns[name] for name in ORDER)
    has_response = np.flatnonzero(last >= 0)
    index = np.concatenate([first, last[has_response]])
    sequence = np.argsort(index, kind="stable")
    time = np.concatenate([begin, end[has_response]])[sequence]
    if (time[1:] < time[:-1]).any():
        return False
    row = np.concatenate([np.arange(len(first)), has_response])[sequence]
    completes = sequence >= len(first)
    same = np.concatenate([[False], time[1:] == time[:-1], [False]])
    # At equal times, a response sorts before an invocation only if both are of one process and no other event has that
    # time.
    back_to_back = np.flatnonzero(same[1:-1] & completes[:-1] & ~completes[1:]).tolist()
    process = columns["process"]
    return all(not same[i] and not same[i + 2] and process[row[i]] == process[row[i + 1]] for i in back_to_back)


def drop_redundant_order(columns: dict[str, Any]) -> dict[str, Any]:
    """Remove the columns of event positions if the times make them redundant."""
    if ORDER[0] in columns and _times_determine_order(columns):
        for name in ORDER:
            del columns[name]
    return columns


def flags(name: str, column: Any) -> NDArray[np.bool_] | None:
    """Convert a column to a boolean array, or to None if no entry is true."""
    found = np.array(_converted(name, column, {0: False, 1: True}.__getitem__, "True or False", False), dtype=np.bool_)
    return found if found.any() else None


def timestamps(column: Any) -> NDArray[np.int64] | None:
    """Convert a column of timestamps to an array, or to None if no operation has one."""
    found = np.array(_converted("stamp", column, int, "nanoseconds as an integer", NO_STAMP), dtype=np.int64)
    return found if (found != NO_STAMP).any() else None


def single_value(name: str, column: Any) -> Any:
    """Return the single distinct value of a column, ignoring missing entries; None if all are missing."""
    found: list[Any] = []
    for value in _listed(column):
        if value is not None and value == value and value not in found:
            found.append(value.item() if isinstance(value, np.generic) else value)
    if len(found) > 1:
        raise HistoryError(name, found[:2], "one value for the whole history")
    return found[0] if found else None


# --- export -----------------------------------------------------------------------------------------------


def fields(columns: Mapping[str, Any], rows: slice) -> dict[str, list[Any]]:
    """Return the values of each field of an operation in a range of rows."""
    return {
        "process": list(map(str, _cells(columns["process"], rows))),
        "kind": list(columns["kind"][rows]),
        **{name: _cells(columns[name], rows) for name in ("key", "argument", "result")},
        "status": decoded(np.asarray(columns["status"][rows]), STATUS),
        **{name: _shown_times(columns[name], columns.get(f"{name}_ns"), rows) for name in ("invoked", "completed")},
    }


def _cells(column: Any, rows: slice) -> list[Any]:
    """Return some cells of a column, with Python's types for numpy's scalars. A missing column has None."""
    if column is None:
        return [None] * (rows.stop - rows.start)
    if isinstance(column, np.ndarray) and column.ndim == 1 and column.dtype != object:
        return list(column[rows].tolist())
    cells = list(column[rows])
    if any(issubclass(kind, np.generic) for kind in set(map(type, cells))):
        return [cell.item() if isinstance(cell, np.generic) else cell for cell in cells]
    return cells


def _shown_times(times: Any, exact: Any, rows: slice) -> list[Any]:
    """Return some times as floats, or as the integers in ``exact`` where the floats are only their rounded form."""
    shown: list[float] = np.asarray(times[rows], np.float64).tolist()
    if exact is None:
        return shown
    return [int(whole) if float(whole) == time else time for whole, time in zip(exact[rows], shown, strict=True)]
