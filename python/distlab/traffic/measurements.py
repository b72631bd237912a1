"""Finds the requests in a table of measurements, which has several rows for each, as load generators write it."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from typing import Any

import numpy as np
from numpy.typing import NDArray

from .._core import Cells
from ..errors import ParameterError
from .columns import AUTO, is_missing, plain_name
from .records import Batch, Column, Records, as_cells

__all__ = ["YCSB", "YCSB_TITLE", "request_filter"]

YCSB = "raw output of YCSB"
YCSB_TITLE = re.compile(r"\S+ latency raw data: (?=op$)")
"""Matches the text before the name of the first column, which differs in the header of each operation."""

_K6_COLUMNS = {"metric": "datavalue", "metricname": "metricvalue"}
"""The plain names of the metric and of its value, in JSON and in CSV."""

_K6_REQUESTS = ("http_req_duration", "grpc_req_duration")
_YCSB_OTHERS = re.compile(r"\[.*|CLEANUP|VERIFY|READ-MODIFY-WRITE|Intended-.*")
"""Matches the summary, the work of a client, and the measurements of requests that have rows of their own."""

_JMETER_COLUMNS = ("label", "responseMessage", "threadName")
_TRANSACTION = "Number of samples in transaction"


def request_filter(records: Records, wanted: Mapping[str, Any], status: Any) -> Callable[[Batch], Batch] | None:
    """Prepare a table of measurements for reading, and return a function that keeps one row for each request.

    Return None for a table of requests. Each row is one if the user has given the column of metrics a role.
    """
    header = records.header
    if records.format == YCSB:
        records.logged_at, records.positions["metric"] = "end", 0
        return lambda batch: _operations_of_ycsb(records, batch, has_statuses=status != AUTO)
    if all(name in header for name in _JMETER_COLUMNS):
        return _jmeter_filter(records)
    named = {position for role, position in records.positions.items() if wanted.get(role, AUTO) != AUTO}
    names = [plain_name(name, "key") for name in header]
    metric = next((position for position, name in enumerate(names) if name in _K6_COLUMNS), None)
    if metric is None or metric in named:
        return None
    advice = f"pass key={records.label(metric)} if each row is a request"
    if _K6_COLUMNS[names[metric]] in names:
        value = names.index(_K6_COLUMNS[names[metric]])
        records.format, records.logged_at = f"{records.format} of k6", "end"
        records.durations, records.units = [value], {header[value]: "ms"}
        records.positions["metric"] = metric
        if wanted["cost"] == AUTO:
            records.positions["cost"] = value
        records.no_requests = f"no row has the metric {_K6_REQUESTS[0]!a}; {advice}"
        return _requests_of_k6
    metrics = list(dict.fromkeys(str(cell) for cell in records.sample(metric) if not is_missing(cell)))
    if "value" in names and len(metrics) > 1:
        problem = (
            f"{records.name} looks like a table of measurements, such as {metrics[0][:40]!a} and {metrics[1][:40]!a}, "
            f"with several rows for each request. Keep only the rows of one metric, or {advice}"
        )
        raise ParameterError("key", None, "a table of requests", problem)
    return None


def _rows_where(column: Column, is_wanted: Callable[[str], bool]) -> NDArray[np.bool_]:
    texts, rows = as_cells(column).distinct()
    return np.array([is_wanted(text.strip()) for text in texts], np.bool_)[rows]


def _requests_of_k6(batch: Batch) -> Batch:
    batch = batch.filtered(_rows_where(batch.cells["metric"], _K6_REQUESTS.__contains__))
    times = batch.cells["time"]  # the declaration of a metric has none
    has_time = times.are_present() if isinstance(times, Cells) else ~np.fromiter(map(is_missing, times), np.bool_)
    return batch.filtered(has_time)


def _jmeter_filter(records: Records) -> Callable[[Batch], Batch] | None:
    """Leave out the sums of transactions, and the parts of a sample, which follow it as "label-0", "label-1", ..."""
    labels, messages = (records.header.index(name) for name in _JMETER_COLUMNS[:2])
    known = set(as_cells(records.sample(labels)).distinct()[0])
    are_sums = [text.startswith(_TRANSACTION) for text in as_cells(records.sample(messages)).distinct()[0]]
    if all(are_sums) or not (any(are_sums) or any(f"{label}-0" in known for label in known)):
        return None
    records.positions |= {"label": labels, "message": messages}

    def is_part(label: str) -> bool:
        whole, _, number = label.rpartition("-")
        return number.isdigit() and whole in known and f"{whole}-0" in known

    def requests(batch: Batch) -> Batch:
        known.update(as_cells(batch.cells["label"]).distinct()[0])
        is_other = _rows_where(batch.cells["message"], lambda text: text.startswith(_TRANSACTION))
        is_other |= _rows_where(batch.cells["label"], is_part)
        if is_other.any():
            first = int(is_other.argmax())
            records.skip(batch.places[first], str(batch.cells["label"][first]), int(is_other.sum()))
        return batch.filtered(~is_other)

    return requests


def _operations_of_ycsb(records: Records, batch: Batch, *, has_statuses: bool) -> Batch:
    names = batch.cells["metric"]
    if not has_statuses and _rows_where(names, lambda name: name.endswith("-FAILED")).any():
        advice = "pass status='op' with success=[...], or status=None to count them as successes"
        records.doubt("outcomes", f"the names of some operations end with '-FAILED'; {advice}")
    return batch.filtered(_rows_where(names, lambda name: not _YCSB_OTHERS.fullmatch(name)))
