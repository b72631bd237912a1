"""The columns of histories: what people bring, made even, with nothing rounded and nothing passed over."""

from __future__ import annotations

import warnings
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

import numpy as np
from numpy.typing import NDArray

from ..errors import HistoryError, ParameterTypeError

__all__: list[str] = []

STATUS = ("ok", "fail", "info")
"""The words for the codes of a ``status`` column."""

OK, _, INFO = range(len(STATUS))

COLUMNS = ("process", "kind", "key", "argument", "result", "status", "invoked", "completed")
"""The columns of every history."""

ORDER = ("invoked_index", "completed_index")
"""The places of the events in the order of all, where times alone do not tell it."""

EXACT = ("invoked_ns", "completed_ns")
"""The times in nanoseconds, where floating point cannot tell them apart."""

MORE = (*ORDER, *EXACT, "initial", "question", "past", "stamp", "word")
"""The columns that a history has only if it needs them."""

NO_STAMP = -(1 << 63)
"""In place of the timestamp of an operation that has none."""

_LARGEST = 1 << 53  # floating point has every whole number up to here
_MOST = (1 << 63) - 1


def array(column: Any) -> Any:
    """A column of any kind as an array without gaps, or else as a list with None in them."""
    if isinstance(column, np.ma.MaskedArray):
        return column.tolist()
    if isinstance(column, np.ndarray):
        return column if column.dtype == object else np.ascontiguousarray(column)
    if hasattr(column, "null_count") and hasattr(column, "to_list"):  # of polars
        plain = column.dtype.is_temporal() or (column.dtype.is_numeric() and not column.null_count())
        return np.ascontiguousarray(column.to_numpy()) if plain else column.to_list()
    if hasattr(column, "to_pylist"):  # of Arrow
        return column.to_pylist()
    if not hasattr(column, "to_numpy"):
        return list(column)
    if isinstance(column.dtype, np.dtype):
        return array(column.to_numpy())
    if column.dtype.kind == "M":  # of pandas, with a time zone
        return column.to_numpy(dtype="datetime64[ns]")
    return column.to_numpy(dtype=object, na_value=None).tolist()


def values(name: str, column: Any) -> Any:
    """A column of keys, arguments or results; a gap is None, and what floating point has rounded is refused."""
    if isinstance(column, np.ndarray) and column.dtype.kind == "f" and np.isnan(column).any():
        large = np.flatnonzero(np.abs(column) >= _LARGEST)
        if len(large):
            allowed = "whole numbers this large as objects or Int64: missing values make them floats, which are rounded"
            raise HistoryError(f"row {large[0]}: {name}", float(column[large[0]]), allowed)
        return [None if it != it else int(it) if it.is_integer() else it for it in column.tolist()]
    return column


def statuses(column: Any, length: int) -> NDArray[np.uint8]:
    """The codes of a column of codes or words."""
    if column is None:
        return np.zeros(length, dtype=np.uint8)
    given = np.asarray(column)
    is_even = isinstance(column, np.ndarray) or {bool, np.bool_}.isdisjoint(map(type, column))
    if is_even and given.dtype.kind in "iu" and (not len(given) or (given.min() >= 0 and given.max() < len(STATUS))):
        return given.astype(np.uint8)
    return np.array([status(word, f"row {i}") for i, word in enumerate(_listed(column))], dtype=np.uint8)


def ended(status: NDArray[np.uint8], completed: Any) -> NDArray[np.uint8]:
    """The codes, where nothing is ok that never completed."""
    is_open = np.isnan(np.asarray(completed, dtype=np.float64))
    return np.where((status == OK) & is_open, np.uint8(INFO), status)


ASKS = frozenset(("read", "r", "R", "get", "scan", "dequeue", "deq", "pop", "peek", "holder"))
"""Kinds that are given nothing: what is told of them came back."""

_EXCHANGES = frozenset(("swap", "rmw", "read_modify_write", "contains"))
"""Kinds of which both what they were given and what they returned must be told."""

_PLAIN = frozenset(("read", "r", "R", "get", "write", "w", "W", "put", "set"))


def field(kind: str, place: object) -> str:
    """Whether the one value that is told of an operation is its argument or its result."""
    if kind in _EXCHANGES:
        raise HistoryError(f"{place}: value", kind, "argument and result for an operation that has both")
    return "result" if kind in ASKS else "argument"


def told(kinds: Sequence[str], value: Any) -> dict[str, Any]:
    """Arguments and results, where one column has what was written or read."""
    if set(kinds) <= _PLAIN:  # the core knows what of a read and of a write does not count
        return {"argument": value, "result": value}
    both = [(field(kind, f"row {row}"), it) for row, (kind, it) in enumerate(zip(kinds, _listed(value), strict=False))]
    return {name: [it if told == name else None for told, it in both] for name in ("argument", "result")}


def chosen(rows: Any, length: int, parameter: str = "rows") -> list[int]:
    """The rows that somebody names, or marks with a yes or no for each."""
    if not isinstance(rows, Iterable) or isinstance(rows, str | bytes):
        raise ParameterTypeError(parameter, rows, "rows as whole numbers, or a yes or no for each operation")
    given, allowed = _listed(rows), f"rows from 0 to {length - 1}, each once"
    if given and all(isinstance(it, bool | np.bool_) for it in given):
        if len(given) != length:
            raise HistoryError(parameter, f"a mask of {len(given)}", f"a yes or no for each of the {length} operations")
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


def picked(column: Any, rows: list[int]) -> Any:
    """Some rows of a column."""
    if column is None or isinstance(column, np.ndarray):
        return column if column is None else column[rows]
    return [column[row] for row in rows]


def status(word: Any, place: object) -> int:
    """The code of a word or code."""
    if isinstance(word, str) and word in STATUS:
        return STATUS.index(word)
    if isinstance(word, int | np.integer) and not isinstance(word, bool) and 0 <= word < len(STATUS):
        return int(word)
    raise HistoryError(f"{place}: status", word, " or ".join(STATUS))


# --- times ------------------------------------------------------------------------------------------------


def times(invoked: Any, completed: Any) -> dict[str, Any]:
    """The columns of times: as numbers, and exactly where these would round."""
    given = {"invoked": np.asarray(invoked), "completed": np.asarray(completed)}
    if any(it.dtype.kind in "mM" for it in given.values()):
        return _exact({name: _since_1970(name, it) for name, it in given.items()}, 1e9)
    if any(_is_large(given[name], column) for name, column in (("invoked", invoked), ("completed", completed))):
        return _exact({"invoked": _listed(invoked), "completed": _listed(completed)}, 1)
    if all(it.dtype.kind in "iu" for it in given.values()):
        return {name: it.astype(np.int64) for name, it in given.items()}
    try:
        return {name: it.astype(np.float64) for name, it in given.items()}
    except (TypeError, ValueError):
        kinds = tuple(str(it.dtype) for it in given.values())
        raise HistoryError("invoked, completed", kinds, "times as numbers") from None


def _listed(column: Any) -> list[Any]:
    return column.tolist() if isinstance(column, np.ndarray) else list(column)


def _is_large(given: NDArray[Any], column: Any) -> bool:
    """Whether there are whole numbers that floating point would round."""
    if given.dtype.kind in "iu":
        return bool(len(given)) and (int(given.max()) > _LARGEST or int(given.min()) < -_LARGEST)
    if isinstance(column, np.ndarray) and column.dtype != object:
        return given.dtype.kind == "f" and bool((np.abs(given[np.isfinite(given)]) > _LARGEST).any())
    return any(isinstance(it, int | np.integer) and abs(int(it)) > _LARGEST for it in column)


def _since_1970(name: str, column: NDArray[Any]) -> list[int | None]:
    """Dates as nanoseconds."""
    if column.dtype.kind not in "mM":
        column = np.array([None if it is None else np.datetime64(it) for it in column.tolist()], dtype="datetime64[ns]")
    whole = column.astype(f"{'datetime64' if column.dtype.kind == 'M' else 'timedelta64'}[ns]").astype(np.int64)
    return [None if missing else time for time, missing in zip(whole.tolist(), np.isnat(column), strict=True)]


def _is_whole(time: Any) -> bool:
    """Whether it is a whole number within 64 bits."""
    if not isinstance(time, int | float | np.number):
        return False
    number: Any = time
    return bool(abs(number) <= _MOST and number == int(number))


def _exact(given: Mapping[str, Sequence[Any]], unit: float) -> dict[str, Any]:
    """Whole numbers as they are, and in units for people."""
    columns: dict[str, Any] = {}
    rounded = False
    for name, column in given.items():
        whole = np.full(len(column), -1, dtype=np.int64)
        shown = np.full(len(column), np.nan)
        for row, time in enumerate(column):
            if time is None or time != time:
                continue
            if not _is_whole(time):
                allowed = "a whole number of at most 64 bits: beside times as large as others here, fractions are lost"
                raise HistoryError(f"row {row}: {name}", time, allowed)
            rounded |= isinstance(time, float | np.floating) and abs(float(time)) > _LARGEST
            whole[row], shown[row] = int(time), int(time) / unit
        columns[name], columns[f"{name}_ns"] = shown, whole
    if rounded:
        text = "times this large were rounded, since they came as floats: operations within a few hundred "
        warnings.warn(
            text + "units of each other may be in the wrong order; pass them as Int64 or as objects", stacklevel=5
        )
    return columns


# --- the order of events ----------------------------------------------------------------------------------


def order(columns: Mapping[str, Any], completed: Any) -> dict[str, NDArray[np.int64]]:
    """The places of events, if they are given and say something."""
    given = [columns.get(name) for name in ORDER]
    if all(it is None for it in given):
        return {}
    if any(it is None for it in given):
        raise HistoryError("columns", sorted(columns), "both of " + " and ".join(ORDER), "one is missing")
    try:
        places = [
            np.asarray([-1 if it is None else it for it in _listed(column)], dtype=np.float64) for column in given
        ]
    except (TypeError, ValueError):
        raise HistoryError(ORDER[0], None, "whole numbers") from None
    answered = np.isfinite(np.asarray(completed, dtype=np.float64)) & (places[1] >= 0)
    known = np.concatenate([places[0], places[1][answered]])
    if np.isnan(known).any() or (known < 0).any() or len(np.unique(known)) < len(known):
        text = f"{ORDER[0]} and {ORDER[1]} do not give one order of events, as after joining two histories"
        warnings.warn(text + ": the times say the order", stacklevel=4)
        return {}
    return {name: it.astype(np.int64) for name, it in zip(ORDER, places, strict=True)}


def times_tell(columns: Mapping[str, Any]) -> bool:
    """Whether the times of events say which of them came first, so that their places need not be kept."""
    begin, end = (
        np.asarray(columns.get(exact, columns[name])) for exact, name in zip(EXACT, COLUMNS[-2:], strict=True)
    )
    first, last = (columns[name] for name in ORDER)
    answered = np.flatnonzero(last >= 0)
    index = np.concatenate([first, last[answered]])
    sequence = np.argsort(index, kind="stable")
    time = np.concatenate([begin, end[answered]])[sequence]
    if (time[1:] < time[:-1]).any():
        return False
    row = np.concatenate([np.arange(len(first)), answered])[sequence]
    completes = sequence >= len(first)
    same = np.concatenate([[False], time[1:] == time[:-1], [False]])
    # Where one instant has an answer and then a question, times say so only of one process, and only if that is all.
    turns = np.flatnonzero(same[1:-1] & completes[:-1] & ~completes[1:]).tolist()
    process = columns["process"]
    return all(not same[i] and not same[i + 2] and process[row[i]] == process[row[i + 1]] for i in turns)


def settled(columns: dict[str, Any]) -> dict[str, Any]:
    """The columns without the places of events, if nobody needs them."""
    if ORDER[0] in columns and times_tell(columns):
        for name in ORDER:
            del columns[name]
    return columns


def marked(column: Any) -> NDArray[np.bool_] | None:
    """A column that says yes or no; None: it says no everywhere."""
    found = np.array([bool(it) for it in ([] if column is None else _listed(column))], dtype=np.bool_)
    return found if found.any() else None


def stamped(column: Any) -> NDArray[np.int64] | None:
    """A column of timestamps; None: there are none."""
    given = [] if column is None else _listed(column)
    found = np.array([NO_STAMP if it is None or it != it else int(it) for it in given], dtype=np.int64)
    return found if (found != NO_STAMP).any() else None


def only(name: str, column: Any) -> Any:
    """The one value of a column that has the same in every row, or nothing there."""
    found: list[Any] = []
    for value in _listed(column):
        if value is not None and value == value and value not in found:
            found.append(value.item() if isinstance(value, np.generic) else value)
    if len(found) > 1:
        raise HistoryError(name, found[:2], "one value for the whole history")
    return found[0] if found else None
