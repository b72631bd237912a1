"""Finds the columns of a trace by their names."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from .. import units
from ..errors import ParameterError
from .times import is_time, is_timestamp

__all__ = [
    *("AUTO", "check_wanted", "find_columns", "is_guess", "is_missing", "is_usual", "matches", "plain_name"),
    *("unit_in", "usual_role", "words_in"),
]

UNNAMED_INTEGER = "last_number"
"""The name of a single integer at the end of each line. It is usually Apache's ``%D``, in microseconds."""

AUTO = "auto"
"""Selects a column by its usual names."""

NAMES = {
    "time": (
        *("timestamp", "timestamps", "time", "times", "t", "ts", "at", "datetime", "date", "seconds", "invoked"),
        *("arrival", "arrivals", "arrivaltime", "arrivaltimes"),
    ),
    "key": ("key", "keys", "object", "objectid", "objid", "item"),
    "kind": ("method", "verb", "op", "ops", "operation", "operations", "kind", "kinds"),
    "client": ("client", "clients", "clientid", "process", "user", "userid"),
    "cost": (),
}
"""The names that identify each column, in lower case and without punctuation. A table may have only one of them."""

LOG_NAMES = {
    "time": (
        *("starttime", "start", "arrivedat", "receivedat", "requesttimestamp", "msec", "timeiso8601", "timelocal"),
        *("eventtime", "createdat", "logtime"),
    ),
    "key": (
        *("url", "requesturi", "uri", "requesturl", "httpurl", "urloriginal", "originalurl", "path", "requestpath"),
        *("httppath", "urlpath", "csuristem", "xenvoyoriginpath", "xenvoyoriginalpath"),
        *("request", "requestline", "endpoint", "route", "resource", "csuri"),
    ),
    "kind": ("requestmethod", "httpmethod", "csmethod"),
    "client": (),
    "cost": (
        *("cost", "costs", "work", "servicetime", "upstreamservicetime", "upstreamresponsetime", "upstreamtime", "urt"),
        *("duration", "requesttime", "rt", "requestduration", "processingtime", "responsetime", "timetaken", "elapsed"),
        *("elapsedtime", "latency"),
    ),
}
"""Further names, of which a table may have several: the first is taken. A server's own time precedes total times."""

_UNIT_WORDS = {"ns": "ns", "us": "us", "μs": "us", "ms": "ms", "s": "s", "min": "min", "h": "h", "sec": "s"}
_UNIT_WORDS |= {"nanos": "ns", "micros": "us", "millis": "ms", "msec": "ms", "usec": "us", "minutes": "min"}
_UNIT_WORDS |= {"nanoseconds": "ns", "microseconds": "us", "milliseconds": "ms", "seconds": "s", "hours": "h"}
_UNIT_WORDS |= {"secs": "s"}
_OTHER_PARENTS = {"headers", "header", "file", "log", "source", "caller", "tls", "referer", "referrer"}
"""The fields inside objects with these names do not describe the request, whatever their own names."""


def words_in(name: Any) -> list[str]:
    """Return the words of a name in lower case. Punctuation and capitals separate them."""
    return re.findall(r"[^\W_]+", re.sub(r"(?<=[a-z])(?=[A-Z])", " ", str(name)).casefold())


def unit_in(name: Any) -> str | None:
    """Return the unit at the end of a column's name, as in ``time_ms`` or ``Time (ms)``."""
    words = words_in(name)
    return _UNIT_WORDS.get(words[-1]) if len(words) > 1 else None


def plain_name(name: Any, role: str) -> str:
    """Return a name in lower case, without punctuation, and for times and costs without a unit."""
    words = words_in(name)
    has_suffix = role in ("time", "cost") and (unit_in(name) is not None or words[1:][-1:] == ["utc"])
    return "".join(words[:-1] if has_suffix else words)


def is_missing(cell: Any) -> bool:
    """Return whether a cell is empty in one of the ways in which logs and tables write that."""
    return cell is None or (cell.strip() in ("", "-") if isinstance(cell, str) else str(cell) in ("nan", "NaT", "<NA>"))


def is_guess(name: Any, role: str) -> bool:
    """Return whether a name only suggests the role of its column, as ``url`` does for keys."""
    return plain_name(name, role) not in NAMES[role]


def _rank(name: Any, role: str) -> tuple[int, int] | None:
    """Return a rank that is lower the better a name fits a role, or None. A nested field may fit by its last part."""
    usual = NAMES[role] + LOG_NAMES[role]
    if role == "time":  # a log that has both writes its other timestamp when the request ends
        usual = ("starttime", "start", *usual)
    if (whole := plain_name(name, role)) in usual:
        return 0, usual.index(whole)
    parents, _, last = str(name).rpartition(".")
    if role != "client" and (last := plain_name(last, role)) in usual and _OTHER_PARENTS.isdisjoint(words_in(parents)):
        return 1, usual.index(last)
    return None


def is_usual(name: Any, role: str) -> bool:
    """Return whether a name is one of the usual ones for a role."""
    return _rank(name, role) is not None


def usual_role(name: Any) -> str | None:
    """Return "key", "kind" or "cost" if a name is a usual one for that role."""
    return next((role for role in ("key", "kind", "cost") if is_usual(name, role)), None)


def matches(header: Sequence[Any], role: str, wanted: str) -> list[int]:
    """Return the positions of the columns with a name, or for "auto" of those with a usual name, best first."""
    if wanted == AUTO:
        ranks = {index: rank for index, name in enumerate(header) if (rank := _rank(name, role)) is not None}
        return sorted(ranks, key=ranks.__getitem__)
    exact = [index for index, name in enumerate(header) if name == wanted]
    alike = exact or [index for index, name in enumerate(header) if words_in(name) == words_in(wanted) != []]
    return alike or [index for index, name in enumerate(header) if str(name).endswith(f".{wanted}")]


def check_wanted(wanted: Mapping[str, Any]) -> dict[str, Any]:
    """Validate the choice of columns. A pair for ``time`` becomes the roles "date" and "time"."""
    chosen = dict(wanted)
    if isinstance(pair := chosen["time"], tuple | list):
        if len(pair) != 2 or any(it is None or (isinstance(it, str) and it == AUTO) for it in pair):
            raise ParameterError("time", pair, 'one column, or those of the date and the time, as in ("day", "clock")')
        chosen["date"], chosen["time"] = pair
    for role, name in chosen.items():
        if not isinstance(name, str) and (name is not None or role == "time"):
            units.whole(name, _parameter(role), "the name of a column, or its position from 0")
    return chosen


def _parameter(role: str) -> str:
    return "time" if role == "date" else role


def find_columns(
    header: Sequence[Any], wanted: Mapping[str, Any], place: str = "", samples: Sequence[Iterable[Any]] | None = None
) -> dict[str, int]:
    """Return the position of each column that exists. ``wanted`` has a name, a position, "auto" or None for each.

    ``samples`` are the first cells of each field of a log. A log has many fields that were not meant as a trace, so
    several usual names are no error there, and fields without values are passed over.
    """
    found, listed = {}, f"the columns{place} are {', '.join(repr(it)[:40] for it in header[:30]) or 'none'}"
    for role, name in wanted.items():
        if name is None:
            continue
        parameter = _parameter(role)
        if not isinstance(name, str):
            allowed = f"the name of a column, or its position from 0 to {len(header) - 1}"
            found[role] = units.whole(name, parameter, allowed, most=len(header) - 1)
            continue
        fitting = matches(header, role, name) if name != AUTO else _usual_columns(header, role, samples)
        if name == AUTO and role == "time" and len(fitting) == 2 and (date := _date_in(header, fitting)) is not None:
            found["date"] = fitting.pop(date)
        if len(fitting) == 1:
            found[role] = fitting[0]
        elif fitting:
            names = " and ".join(repr(header[it]) for it in sorted(fitting))
            problem = f"both {names} could be this column; choose one with {parameter}=, by name or position: {listed}"
            raise ParameterError(parameter, name, "one column", problem)
        elif name != AUTO or role == "time":
            what = "of arrival times" if name == AUTO else repr(name)
            problem = f"there is no column {what}; name one with {parameter}=: {listed}"
            raise ParameterError(parameter, name, "a column", problem)
    chosen = {index for role, index in found.items() if wanted.get(role, AUTO) != AUTO}
    return {
        role: index
        for role, index in found.items()
        if role == "time" or wanted.get(role, AUTO) != AUTO or index not in chosen
    }


def _date_in(header: Sequence[Any], positions: Sequence[int]) -> int | None:
    """Return the index of the only one of these columns that is called "date", or None."""
    dates = [index for index, it in enumerate(positions) if plain_name(header[it], "time") == "date"]
    return dates[0] if len(dates) == 1 else None


def _usual_columns(header: Sequence[Any], role: str, samples: Sequence[Iterable[Any]] | None) -> list[int]:
    """Return the best column for a role, or several if it is ambiguous or a date and a time."""
    found = matches(header, role, AUTO)
    if role == "cost" and "invoked" in header:  # the latencies of a history are results, not costs
        found = [it for it in found if header[it] != "latency"]
    if samples is None:
        return [it for it in found if not is_guess(header[it], role)] or found[:1]
    filled = {it: (cell for cell in samples[it] if not (is_missing(cell) or isinstance(cell, bool))) for it in found}
    firsts = {it: cell for it in found if (cell := next(filled[it], None)) is not None}
    if role != "time":  # a log that begins in an outage may have its first duration much later
        return list(firsts)[:1] or (found[:1] if role == "cost" else [])
    times = [it for it, cell in firsts.items() if is_time(str(cell))]
    if len(times) == 2 and _date_in(header, times) is not None and any(":" in str(firsts[it])[:3] for it in times):
        return times
    return ([it for it in times if is_timestamp(firsts[it])] or times or list(firsts))[:1]
