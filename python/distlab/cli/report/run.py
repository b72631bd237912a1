"""Assembles the report of ``distlab test``."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from functools import partial
from itertools import islice
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np

from ... import units
from ...checkers._trace_gaps import Gap
from ...plot import fault_intervals
from ...widgets._pages import page
from ...widgets._pages.charts import latency_chart
from ...widgets._pages.counterexample import counterexample
from ...widgets._pages.operations import MAX_BLAMED, MAX_CELL, Entry, Operations, history_table
from ...widgets._pages.page import Html, Outcome, join, note, row, shorten, table
from .context import operation_context
from .logs import log_excerpts
from .messages import excerpt, message_diagram
from .workload_verdict import workload_verdict

if TYPE_CHECKING:
    from ...checkers.verdict import Verdict
    from ...cluster import Cluster
    from ...extras.processes.log_index import LogIndex
    from ..testing.servers.shrinking import Shrunk

MAX_RESULTS = 100
"""The maximum number of rows in the table of the checker's results."""

_COUNTS = ("count", "ok-count", "fail-count", "info-count")
_SHOWN_ELSEWHERE = ("valid", "reason", "warnings", "blamed", "stats", "net")
_ENCODER = json.JSONEncoder(ensure_ascii=False, default=repr, skipkeys=True)


def write_test_report(
    cluster: Cluster,
    results: Mapping[str, Any],
    path: str | Path,
    *,
    command: str,
    logs: Mapping[str, Path],
    log_index: LogIndex | None = None,
    verdict: Verdict | None = None,
    shrunk: Shrunk | None = None,
) -> None:
    """Write the report of a run as one HTML file.

    Of a long run, the history and the messages show the part around a blamed operation. Without one they show
    the beginning, or the end if the run was aborted.

    Parameters
    ----------
    cluster : Cluster
        The cluster, which may be closed.
    results : mapping
        The contents of ``results.json``. Only ``valid`` is required; an aborted run has no ``stats``.
    path : str or Path
        The file to write.
    command : str
        The command line that repeats the run.
    logs : mapping of str to Path
        The log file of each node.
    log_index : LogIndex, optional
        The times at which the logs grew. With it, a blamed operation shows the lines that its node wrote meanwhile.
    verdict : Verdict, optional
        The violation behind the results. Without it, the history is checked again.
    shrunk : Shrunk, optional
        The result of shrinking the failure.
    """
    outcome: Outcome = "valid" if results["valid"] is True else "invalid" if results["valid"] is False else "unknown"
    operations = _operations(cluster)
    trace = cluster._recorded("messages", accept=Gap.ANY)  # message_diagram says which rows are missing
    blamed = sorted(dict.fromkeys(results.get("blamed", ())), key=lambda it: operations.status[it])  # ok ones first
    evidence = operations.entries(blamed[:MAX_BLAMED])
    # A stale read goes wrong when it is answered, but a lost element long before the final read that lacks it.
    choose = min if results.get("workload", {}).get("lost") else max
    focus, time = choose(evidence, default=None), 0.0
    if focus is not None:
        time = float(np.fmax(operations.invoked[focus], operations.completed[focus]))
    elif "stats" not in results:
        focus, time = len(operations) - 1 if len(operations) else None, cluster._now
    listed, part = operations.around(focus), excerpt(trace, time)
    faults = fault_intervals(part, cluster._now, detailed=True)
    total = len(trace) + trace.dropped
    if verdict is None:
        verdict = workload_verdict(results, lambda: cluster.history)
    context = partial(operation_context, operations, trace, log_index)
    sections = {
        "Warnings": page.bullets(results.get("warnings", ())),
        "Counterexample": counterexample(operations, verdict, blamed, context),
        "Shrunk test": _shrunk_test(shrunk),
        "Statistics": _statistics(results),
        "Latency": latency_chart(operations, faults, blamed),
        "History": history_table(operations, listed, blamed, "history.edn"),
        "Messages": message_diagram(part, time, total=total, faults=faults, entries=listed | evidence),
        "Node logs": log_excerpts(logs, Path(path).parent),
    }
    text = page.outcome_text(outcome)
    summary = join(page.banner(outcome, text.capitalize(), results.get("reason", "")), page.repeat_command(command))
    page.write_page(path, f"distlab test: {text}", summary, sections)


def _shrunk_test(shrunk: Shrunk | None) -> Html:
    if shrunk is None:
        return join()
    details = [page.tag("pre", "\n".join(shrunk.steps)), page.repeat_command(shrunk.command)] if shrunk.command else []
    return join(page.tag("p", shrunk.summary), *details)


def _operations(cluster: Cluster) -> Operations:
    """Return the operations of a cluster. Unlike ``cluster.history``, this converts only the values that are shown."""

    def describe(number: int) -> Entry:
        op = cluster._world.op(number)
        given = ", ".join(_ENCODER.encode(it) for it in (op["key"], op["argument"]) if it is not None)
        result = "" if op["result"] is None else f" → {_ENCODER.encode(op['result'])}"
        response = "(no response)" if op["reply"] is None else _body(op["reply"])
        return Entry(
            f"{op['node']}#{number}", op["node"], _body(op["call"]), response, f"{op['kind']}({given}){result}"
        )

    raw = cluster._world.outcomes()
    completed = np.where(raw["replied_ns"] >= 0, raw["replied_ns"] / units.SECOND, np.nan)
    return Operations(raw["called_ns"] / units.SECOND, completed, raw["outcome"], describe)


def _body(body: Any) -> str:
    """Format a message body as its type and its other fields, without the message ids."""
    if not isinstance(body, dict) or not isinstance(body.get("type"), str):
        return _ENCODER.encode(body)
    fields = {name: it for name, it in body.items() if name not in ("type", "msg_id", "in_reply_to")}
    return f"{body['type']} {_ENCODER.encode(fields) if fields else ''}".rstrip()


def _statistics(results: Mapping[str, Any]) -> Html:
    parts = []
    if stats := results.get("stats"):
        kinds = [*stats.get("by-f", {}).items(), ("all", stats)]
        rows = [row((name, *(f"{it.get(count, 0):,}" for count in _COUNTS))) for name, it in kinds]
        parts.append(table(("requests", "count", "ok", "fail", "info"), rows))
    if net := results.get("net"):
        groups = {name: net[name] for name in ("clients", "servers", "all") if name in net}
        rows = [row((name, f"{it['msg-count']:,}", _value(it.get("msgs-per-op", "")))) for name, it in groups.items()]
        parts.append(table(("messages", "count", "per request"), rows))
    others = {name: it for name, it in results.items() if name not in _SHOWN_ELSEWHERE}
    if leaves := list(islice(_leaves(others), MAX_RESULTS + 1)):
        parts.append(table(("result", "value"), map(row, leaves[:MAX_RESULTS])))
    if len(leaves) > MAX_RESULTS:
        parts.append(note(f"Only the first {MAX_RESULTS} results are listed; results.json has all."))
    return join(*parts)


def _leaves(results: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    """Yield the results of the first two levels, as their names and formatted values."""
    for name, value in results.items():
        if isinstance(value, Mapping):
            yield from ((f"{name}: {key}", _value(it)) for key, it in value.items())
        else:
            yield name, _value(value)


def _value(value: Any) -> str:
    if isinstance(value, float):
        return units.number_text(value, 5)
    return shorten(value if isinstance(value, str) else _ENCODER.encode(value), MAX_CELL)
