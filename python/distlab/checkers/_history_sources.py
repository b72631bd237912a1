"""Convert a cluster's records, a table or a list of events to the columns or rows of a history, and it to a table."""

from __future__ import annotations

import json
import pickle
import unicodedata
from collections.abc import Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import compress
from typing import Any

import numpy as np
from numpy.typing import NDArray

from .. import units
from .._support import _cell_values as cells
from ..errors import HistoryError, ParameterTypeError
from ..frames import Columns, alike
from ..measure.statuses import INFO
from . import _history_columns as tables
from . import _history_text as texts
from ._history_columns import COLUMNS, EXACT, OPTIONAL, ORDER, REQUIRED

READS = ("read", "r", "scan", "count", "holder", "peek", "snapshot")

_VALUES = ("argument", "result", "value", "initial")
"""The columns whose cells checkers compare with each other."""

_NUMBERS = ("status", *ORDER, *EXACT, "question", "past", "stamp")
_WRITES = frozenset(("write", "w", "W", "put", "set"))
_SUCCESSES = ("ok", "true", "success", "done")


def of_cluster(
    raw: Mapping[str, Any], chosen: NDArray[np.bool_] | None, *, is_machine: bool
) -> tuple[dict[str, Any], NDArray[np.bool_] | None]:
    """Return the columns of a cluster's selected operations, and a mask of the read-only queries or None."""
    keep = np.arange(len(raw["called_ns"])) if chosen is None else np.flatnonzero(chosen)
    nodes, lanes = raw["node"][keep], raw["process"][keep]
    status = raw["outcome"][keep].astype(np.uint8)
    has_response = raw["replied_ns"][keep] >= 0
    origin = raw.get("origin_ns", 0)  # a reopened live cluster has operations before its time 0
    invoked = (raw["called_ns"][keep] - origin) / units.SECOND
    completed = np.where(has_response, (raw["replied_ns"][keep] - origin) / units.SECOND, np.nan)
    numbered = _lane_numbers(nodes, lanes)
    names = [
        raw["nodes"][node] if lane == 0 else f"{raw['nodes'][node]}/{lane}"
        for node, lane in zip(nodes.tolist(), numbered, strict=True)
    ]
    pick = {name: [raw[name][i] for i in keep.tolist()] for name in ("key", "argument", "result")}
    kinds = [raw["kinds"][code] for code in raw["kind"][keep].tolist()]
    for row, kind in enumerate(kinds):
        # The accesses that a transaction executed replace those that it requested, once they are known.
        if kind == "txn" and not is_machine:
            if pick["argument"][row] is None:  # the call ("txn", accesses) has them in the place of a key
                pick["key"][row], pick["argument"][row] = None, pick["key"][row]
            done = pick["result"][row]
            pick["argument"][row] = [tuple(it) for it in (pick["argument"][row] if done is None else done)]
            pick["result"][row] = None
    columns = {
        "process": names,
        "kind": kinds,
        **pick,
        "status": status,
        "invoked": invoked,
        "completed": completed,
        "invoked_index": raw["called_index"][keep],
        "completed_index": raw["replied_index"][keep],
    }
    return tables.drop_redundant_order(columns), raw["reads"][keep] if raw["reads"].any() else None


def accessed_keys(
    raw: Mapping[str, Any], rows: Iterable[int], administration: Collection[str], *, only_writes: bool
) -> set[str]:
    """Return the keys that some operations of a cluster may use or change, as text, since not all are hashable."""
    keys: set[str] = set()
    for row in rows:
        kind, argument = raw["kinds"][raw["kind"][row]], raw["argument"][row]
        if kind == "txn" and isinstance(argument, list):
            accesses = (access for access in argument if isinstance(access, list | tuple) and len(access) == 3)
            keys.update(repr(key) for verb, key, _ in accesses if not (only_writes and verb in READS))
        elif kind not in administration and not (only_writes and (kind in READS or raw["reads"][row])):
            keys.add(repr(raw["key"][row]))
    return keys


def _lane_numbers(nodes: NDArray[Any], lanes: NDArray[Any]) -> list[int]:
    """Return each operation's process number, with the processes (``lanes``) of each node renumbered from 0."""
    first: dict[int, int] = {}
    pairs = list(zip(nodes.tolist(), lanes.tolist(), strict=True))
    numbers: dict[tuple[int, int], int] = {}
    for node, lane in sorted(set(pairs)):
        numbers[node, lane] = first.get(node, 0)
        first[node] = numbers[node, lane] + 1
    return [numbers[key] for key in pairs]


def of_frame(frame: Any) -> dict[str, Any]:
    """Return the columns of a mapping or data frame, as :func:`of_table` does."""
    names = list(frame.keys() if isinstance(frame, Mapping) else _names(frame))
    _check_names(names)  # a frame has no single column for a repeated name
    return of_table([(name, _column(frame, name)) for name in names], is_typed=isinstance(frame, Columns))


def _check_names(names: Sequence[Any]) -> None:
    headings = list(map(tables.heading, names))
    if repeated := [name for name in headings if name and headings.count(name) > 1]:
        raise HistoryError("columns", names, "each column once", f"the column {repeated[0]} is repeated")
    for name in REQUIRED:
        if name not in headings:
            raise HistoryError("columns", names, f"the columns {', '.join(REQUIRED)}", f"no column {name}")


def of_table(table: Sequence[tuple[Any, Any]], *, is_typed: bool = False) -> dict[str, Any]:
    """Return the validated columns of a table, and under ``doubts`` the reasons why it allows no verdict.

    ``table`` has each heading with its column. With ``is_typed``, it is known to have a history's own values.
    """
    _check_names([name for name, _ in table])
    known = {*COLUMNS, *OPTIONAL, "value", "latency"}
    given = {tables.heading(name): column for name, column in table if tables.heading(name) in known}
    length = len(given["process"])
    for name, column in given.items():
        if len(column) != length:
            raise HistoryError(name, len(column), f"{length} rows, as in the column process")
    given["kind"] = given["kind"].tolist() if isinstance(given["kind"], np.ndarray) else given["kind"]
    original = dict(given)
    if not is_typed:
        given |= _known_kinds(given)
        given |= _from_text(given)
    doubts = [
        *_doubts_of_written_words(original, given),
        *_doubts_of_unknown_columns(table, given),
        *tables.doubt_of_rows(_missing(given["process"]), tables.NO_PROCESS),
        *_doubts_of_value(given),
        *_doubts_of_status(given),
    ]
    if "value" in given and not {"argument", "result"} <= given.keys():
        given = {**tables.split_values(given["kind"], given["value"]), **given}
    full: dict[str, Any] = {
        "process": given["process"],
        "kind": given["kind"],
        "key": given.get("key"),
        "argument": given.get("argument"),
        "result": given.get("result"),
        "status": tables.statuses(given.get("status"), length),
        "invoked": given["invoked"],
        "completed": given["completed"],
        **{name: given[name] for name in OPTIONAL if name in given},
    }
    for name in ("key", "argument", "result"):
        full[name] = tables.values(name, full[name])
    return full | {"doubts": doubts}


def _known_kinds(given: Mapping[str, Any]) -> dict[str, Any]:
    """Return the columns that change if built-in kinds are in another case. State machines get the original words."""
    kinds = given["kind"]
    spellings = {kind: tables.known_spelling(kind) for kind in tables.distinct(kinds) if isinstance(kind, str)}
    if all(kind == spelling for kind, spelling in spellings.items()):
        return {}
    return {
        "kind": [spellings[kind] if isinstance(kind, str) else kind for kind in kinds],
        "word": given.get("word", kinds),
    }


def _from_text(given: Mapping[str, Any]) -> dict[str, Any]:
    """Return the columns in which text stands for other values, with those values."""
    is_text = cells.texts_of(given["invoked"][:1]) is not None and all(
        isinstance(cell, str) for name in given.keys() & _VALUES for cell in given[name] if not cells.is_missing(cell)
    )
    found = _values_from_text(given, is_text=is_text)
    for name in given.keys() & _NUMBERS:
        if texts := cells.texts_of(given[name]):
            found[name] = cells.decoded(given[name], cells.meanings(texts))
    if texts := cells.texts_of(given.get("key")):
        # Keys are compared only with each other, so plain words in a frame need no conversion.
        keys = cells.meanings(texts if is_text or not cells.is_plain_text(texts) else ())
        if is_text or any(cells.is_structured(text, key) for text, key in keys.items()):
            keys = {text: text if key is None and text else key for text, key in keys.items()}
            found["key"] = cells.decoded(given["key"], keys)
    if is_text:
        found["process"] = [None if name == "" else name for name in given["process"]]
        found["completed"] = [None if _is_blank(time) else time for time in given["completed"]]
    return found


def _is_blank(cell: Any) -> bool:
    return cells.is_missing(cell) or (isinstance(cell, str) and cell.lower() in cells.NULLS)


def _values_from_text(given: Mapping[str, Any], *, is_text: bool) -> dict[str, Any]:
    """Convert the columns of values that are text. In a frame, text stays text unless a column has lost its types."""
    names = [name for name in _VALUES if name in given]
    # Reads and writes only compare their values, so texts that meet no other type need no conversion.
    only_compares = not is_text and tables.distinct(given["kind"]) <= tables.PLAIN
    if only_compares and all(cells.is_plain_text(given[name]) for name in names):
        return {}
    columns = {name: cells.meanings(texts) for name in names if (texts := cells.texts_of(given[name]))}
    if not columns or not (is_text or any(map(cells.lost_types, columns.values()))):
        return {}
    others = [cell for name in names if name not in columns for cell in tables._listed(given[name])]
    others = [cell for cell in others if not cells.is_missing(cell)]
    if not all(isinstance(cell, int | float) for cell in others):  # a column of objects, which no file has flattened
        return {}
    values = {text: value for column in columns.values() for text, value in column.items()}
    if only_compares and not (others or any(cells.is_structured(*pair) for pair in values.items())):
        return {}
    found = {name: cells.decoded(given[name], values) for name in columns}
    if not _keep_appended_text(given, found, values):
        cells.refuse_unclear_numerals(values, set(others))
    return found


def _keep_appended_text(given: Mapping[str, Any], found: Mapping[str, list[Any]], values: Mapping[str, Any]) -> bool:
    """Restore the text of keys on which appends extend a string, so that 1 and 2 give 12. Return whether any do."""
    kinds = given["kind"]
    results = [*found.get("result", ()), *found.get("value", ())] if "append" in kinds else ()
    if not results or any(isinstance(result, list | tuple) for result in results):
        return False
    keys = list(map(repr, given.get("key", [None] * len(kinds))))
    extended = {key for key, kind in zip(keys, kinds, strict=True) if kind == "append"}
    for row in (row for row, key in enumerate(keys) if key in extended):
        for name in found.keys() - {"initial"}:
            if type(values.get(given[name][row])) in (int, float):
                found[name][row] = given[name][row]
    return True


def _doubts_of_written_words(texts: Mapping[str, Any], given: Mapping[str, Any]) -> Iterator[str]:
    """Yield a doubt if a word such as ``NA`` was written, and was converted to no value."""
    for name in ("argument", "value"):
        if given.get(name) is texts.get(name):
            continue
        words = {text for text in cells.texts_of(texts[name]) or () if cells.may_be_a_word(text)}
        pairs = enumerate(zip(given["kind"], texts[name], strict=True) if words else ())
        rows = [row for row, (kind, text) in pairs if text in words and kind in _WRITES | {"enqueue", "push", "add"}]
        for word in [texts[name][row] for row in rows[:1]]:
            problem = f"{word!a} may be that text (put quotes inside the cell: '\"{word}\"'), or no value (write null)"
            yield from tables.doubt_of_rows(rows, problem)


def _doubts_of_unknown_columns(table: Sequence[tuple[Any, Any]], given: Mapping[str, Any]) -> Iterator[str]:
    """Yield a doubt if a column that is not used may be one that the table lacks."""
    lacking = [name for name in ("argument", "result") if name not in given and "value" not in given]
    lacking += [name for name in ("key", "status") if name not in given]
    unknown = [
        ascii(str(name))
        for position, (name, column) in enumerate(table if lacking else ())
        if tables.heading(name) not in given
        and not (position == 0 and tables.heading(name) in ("", "unnamed: 0", "index"))  # the index of a frame
        and not all(map(_is_blank, column))
    ]
    if unknown:
        yield (
            f"the column {' or '.join(unknown)} may be the {' or '.join(lacking)}, which the table lacks, or may mean "
            "nothing to the check. Rename it, or else drop it; for a CSV file, pass ignore=[NAME] (--ignore NAME)"
        )


def of_csv(table: Sequence[tuple[str, list[str]]]) -> dict[str, Any]:
    """Return the columns of a CSV file, as :func:`of_table` does. Its names may have been typed."""
    found = of_table(table)
    keys = found["key"] or ()
    written = {key for kind, key in zip(found["kind"], keys, strict=False) if kind in _WRITES and isinstance(key, str)}
    # Programs do use keys that differ in case, so only one that is never written is suspect.
    unwritten = [key for key in tables.distinct(keys) if isinstance(key, str) and key not in written]
    processes = [name for name in dict.fromkeys(found["process"]) if name is not None]
    for noun, names, suspects in ("process", processes, processes), ("key", sorted(written), sorted(unwritten)):
        spellings = {_folded(name): name for name in names}
        found["doubts"] += [
            f"{other!a} and {name!a} may be one {noun} or two. Write them alike, or rename one"
            for name in suspects
            if (other := spellings.get(_folded(name), name)) != name
        ]
    return found


def _folded(name: str) -> str:
    return unicodedata.normalize("NFKC", name).lower()


def _doubts_of_value(given: Mapping[str, Any]) -> Iterator[str]:
    """Yield a doubt if the column ``value`` contradicts the argument or the result."""
    for name in ("argument", "result") if "value" in given else ():
        rows = zip(given["kind"], *(tables._listed(given.get(it, ())) for it in ("value", name)), strict=False)
        differing = [
            row
            for row, (kind, value, cell) in enumerate(rows)
            if not cells.is_missing(value) and value != cell and tables.is_value_field(name, kind)
        ]
        yield from tables.doubt_of_rows(differing, f"value and {name} differ. Keep only one of these columns")


def _doubts_of_status(given: Mapping[str, Any]) -> Iterator[str]:
    """Yield a doubt if a table has no status, and the result of a write, which checkers ignore, may be a failure."""
    results = given.get("result")
    if "status" in given or results is None or (isinstance(results, np.ndarray) and results.dtype.kind not in "OUb"):
        return
    results = tables._listed(results)
    with suppress(TypeError):  # kinds that are not hashable
        if {str, bool}.isdisjoint(map(type, compress(results, map(_WRITES.__contains__, given["kind"])))):
            return
    arguments = given.get("argument", given.get("value", [None] * len(results)))
    rows = [
        row
        for row, (kind, result) in enumerate(zip(given["kind"], results, strict=True))
        if str(kind) in _WRITES
        and isinstance(result, str | bool)
        and str(result).lower() not in _SUCCESSES
        and result != arguments[row]
    ]
    if rows:
        problem = f"the result {results[rows[0]]!a} of a write may mean that it failed. Add a column status"
        yield from tables.doubt_of_rows(rows, f"{problem}, with ok, fail or info")


def for_pandas(columns: Mapping[str, Any], rows: int) -> dict[str, Any]:
    """Return the fields of the operations, and the optional columns on which verdicts depend."""
    table = tables.fields(columns, slice(0, rows)) | {name: columns[name] for name in OPTIONAL if name in columns}
    for name in table.keys() & {"key", "argument", "result", "stamp"}:
        types = set(map(type, column := table[name]))
        if (
            int in types
            and len(types) > 1
            and any(type(it) is int and abs(it) >= cells.MAX_EXACT_FLOAT for it in column)
        ):
            table[name] = np.fromiter(column, dtype=object)  # pandas would round them to floats
    return table


def for_arrow(columns: Mapping[str, Any]) -> dict[str, Any]:
    """Return the columns of a typed table. If text would be read back as other values, all values are JSON."""
    table = {name: columns[name] for name in (*COLUMNS, "latency", *OPTIONAL) if name in columns}
    typed = {name: alike(table[name]) for name in _VALUES if isinstance(table.get(name), list)}
    texts = [name for name in typed if cells.texts_of(table[name])]
    with suppress(HistoryError):
        restored = _values_from_text(typed | {"kind": table["kind"]}, is_text=False) if texts else {}
        if all(restored.get(name, table[name]) == table[name] for name in texts):
            return table | typed
    quoted = {
        name: [cell if cell is None else json.dumps(cell, ensure_ascii=False) for cell in typed[name]] for name in texts
    }
    return table | typed | quoted


def _missing(column: Any) -> list[int]:
    """Return the rows in which a column has None or nan, unless all have."""
    if isinstance(column, np.ndarray) and column.dtype.kind not in "fO":
        return []
    with suppress(TypeError):  # cells that are not hashable
        if all(cell is not None and cell == cell for cell in set(column)):
            return []
    rows = [row for row, cell in enumerate(column) if cell is None or (isinstance(cell, float) and cell != cell)]
    return rows if len(rows) < len(column) else []


def _names(frame: Any) -> Iterable[Any]:
    """Return the names of the columns of a data frame."""
    names: Iterable[Any] | None = getattr(frame, "column_names", None) or getattr(frame, "columns", None)
    if names is None:
        raise ParameterTypeError("columns", frame, "a mapping of names to columns, or a data frame")
    return names


def _column(columns: Any, name: Any) -> Any:
    """Return a column of a mapping or data frame."""
    try:
        return tables.array(columns[name])
    except TypeError:
        raise ParameterTypeError(f"columns[{name!r}]", columns[name], "an array or a list") from None


def of_events(events: Iterable[Any]) -> list[dict[str, Any]]:
    """Return a row for each call in a list of calls and returns. An event's position is its time."""
    rows: list[dict[str, Any]] = []
    of: dict[Any, dict[str, Any]] = {}
    busy: set[str] = set()  # the processes with a call that is pending, or whose outcome is unknown
    for position, event in enumerate(events):
        shape = "('call', id, process, kind, key, argument) or ('return', id, result)"
        match tuple(event) if isinstance(event, Sequence) else event:
            case ("call" | "return", id_, *_) if not isinstance(id_, Hashable):
                raise HistoryError(f"event {position}", event, "an id such as a number or a string")
            case ("call", id_, process, kind, key, argument) if id_ not in of:
                if str(process) in busy:
                    allowed = "a process whose earlier calls have returned with the status ok or fail"
                    raise HistoryError(f"event {position}", event, allowed)
                busy.add(str(process))
                of[id_] = texts.row((process, kind, key, argument, None, "info", position, None), f"event {position}")
                rows.append(of[id_])
            case ("return", id_, result, *status) if id_ in of and len(status) <= 1:
                row = of.pop(id_)
                code = tables.status((*status, "ok")[0], f"event {position}")
                row.update(result=result, status=code, completed=position)
                if code != INFO:
                    busy.remove(row["process"])
            case ("call", id_, *_) if id_ in of:
                raise HistoryError(f"event {position}", event, "an id that no pending call has")
            case ("return", id_, *_):
                raise HistoryError(f"event {position}", event, "the id of a pending call")
            case _:
                raise HistoryError(f"event {position}", event, shape)
    return rows


def importable(spec: str | type | None) -> str | type | None:
    """Return ``spec``, or None if it is a class that cannot be pickled."""
    try:
        pickle.dumps(spec)
    except (pickle.PicklingError, AttributeError, TypeError):
        return None
    return spec
