"""Merges the lines that PostgreSQL logs for one query of its extended protocol: parse, bind, execute and fetch."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, cast

import numpy as np
from numpy.typing import NDArray

from ..._core import Cells, LabelEncoder
from ...traffic.labels import indices
from ...traffic.records import Batch, Records
from .format_strings import Variable

__all__ = ["is_postgres_log", "merged_queries", "query_columns"]

_PARSE, _BIND, _EXECUTE, _FETCH, _PLAN = range(5)
_PHASES = {"parse": _PARSE, "bind": _BIND, "execute fetch from": _FETCH, "execute": _EXECUTE, "plan": _PLAN}
_HEADING = re.compile(rf"({'|'.join(_PHASES)})(?: ([^/]*)(?:/.*)?)?")  # the statement's name, and the portal's
_BACKEND = re.compile(r"%P|(.*_)?(pid|process|session|backend)(_?id)?")


def is_postgres_log(head: Sequence[str]) -> bool:
    """Return whether one of a log's first lines has a duration as PostgreSQL writes it."""
    return any(re.search(r"duration: [\d.]+ ms ", line) for line in head)


def query_columns(variables: Sequence[Variable], head: Sequence[str]) -> dict[str, tuple[str, int]]:
    """Return the part and the variable of the columns that :func:`merged_queries` needs; none for another log."""
    index = next((index for index, it in enumerate(variables[:-1]) if it.literal.strip() == "ms"), None)
    if index is None or not is_postgres_log(head):
        return {}
    columns = {"query_duration": ("whole", index), "query_heading": ("heading", index + 1)}
    backends = [at for at in range(index) if _BACKEND.fullmatch(variables[at].name)]
    backends += [
        at for at in range(1, index) if variables[at - 1].literal.endswith("[") and variables[at].shape != "time"
    ]
    return columns | {"query_backend": ("whole", backends[0])} if backends else columns


def merged_queries(records: Records, roles: Mapping[str, int], batches: Iterable[Batch]) -> Iterator[Batch]:
    """Yield the last line of each query, with the sum of its durations. Lines of no executed query are skipped.

    ``roles`` has the position of each column of the batches, including those of :func:`query_columns`.
    """
    held: list[tuple[NDArray[np.int64], dict[str, Cells]]] = []
    headings, backends, durations = LabelEncoder(), LabelEncoder(), []
    has_backends = "query_backend" in roles
    timed = {role for role, it in roles.items() if it == roles["query_duration"]}
    for batch in batches:  # a portal may be fetched from at any later time
        places, cells = np.asarray(batch.places), cast(dict[str, Cells], batch.cells)
        headings.extend(cells.pop("query_heading"), True, "-")
        if has_backends:
            backends.extend(cells.pop("query_backend"), True, "-")
        durations.append(cells["query_duration"].floats())
        held.append((places, {role: it for role, it in cells.items() if role not in timed}))
    labels = headings.reordered(rows := np.arange(sum(map(len, durations)), dtype=np.int64))
    codes = indices(labels).astype(np.intp)
    matches = [_HEADING.fullmatch(heading) for heading in labels[0]]
    phases = np.array([_PHASES[it[1]] if it else _EXECUTE for it in matches], np.int8).take(codes)
    names = [(it[2] or "") if it else ":" for it in matches]  # no name of a statement has a colon
    groups = np.unique(names, return_inverse=True)[1].astype(np.int64).take(codes)
    if has_backends:
        groups += len(names) * indices(backends.reordered(rows)).astype(np.int64)
    sums, unused = _queries(groups, phases, np.concatenate(durations), has_backends=has_backends)
    if len(unused):
        row, lines = int(unused.min()), np.concatenate([places for places, _ in held])
        records.skip(int(lines[row]), labels[0][codes[row]], len(unused))
    records.merged = int(np.count_nonzero(sums < 0)) - len(unused)
    start = 0
    for places, cells in held:
        keep = (own := sums[start : start + len(places)]) != -1
        kept: dict[str, Any] = {role: it.filtered(keep) for role, it in cells.items()} | dict.fromkeys(timed, own[keep])
        yield Batch(places[keep], kept)
        start += len(places)


def _queries(
    groups: NDArray[np.int64], phases: NDArray[Any], durations: NDArray[np.float64], *, has_backends: bool
) -> tuple[NDArray[np.float64], NDArray[np.intp]]:
    """Return each query's duration at its last line and -1 at other lines, and the lines of no executed query.

    A group is the lines of one prepared statement in one backend.
    """
    groups = groups.astype(np.min_scalar_type(groups.max()))  # small integers sort faster
    order = np.argsort(groups, kind="stable")
    groups, phases = groups.take(order), phases.take(order)
    is_end = (groups[:-1] != groups[1:]) | ((phases[:-1] >= _EXECUTE) & (phases[1:] != _FETCH))
    if has_backends:  # a query that fails logs no execution
        is_end |= (phases[:-1] == _BIND) & (phases[1:] <= _BIND)
    ends = np.flatnonzero(np.append(is_end, True))
    lengths, is_executed = np.diff(ends, prepend=-1), (phases[ends] == _EXECUTE) | (phases[ends] == _FETCH)
    durations[durations < 0] = np.nan
    sums = np.full(len(order), -1.0)
    sums[order[ends[is_executed]]] = np.add.reduceat(durations.take(order), ends + 1 - lengths)[is_executed]
    return sums, order[np.repeat(~is_executed, lengths)]
