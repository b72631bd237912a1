"""Logs that are written from known outcomes in many vocabularies, with one drawn change to a value or a column."""

import csv
import io
import json
import random
import warnings
from typing import NamedTuple

import distlab as dl


class Style(NamedTuple):
    """The names of a column, and its values for requests that have and have not succeeded. Bars separate them."""

    names: str
    good: str
    bad: str


ERRORS, FLAGS = "error|err|exception|error_message|Error Type|failure", "is_error|failed|has_error|timed_out|error"
STATUSES = "status|result|outcome|response_code|rpc_status|code|state"
MESSAGES = "connection refused|ValueError('x')|boom|no route to host|expected 200 OK, got 503|Verbindung verloren"
STYLES = [
    Style(ERRORS, r"|-|null|None|\N|(null)|{}|--|undefined|N/A", MESSAGES),
    Style(ERRORS, "OK|NOERROR|Success|no error|ERROR_SUCCESS|ZOK|kein Fehler|aucune|成功|", MESSAGES + "|SERVFAIL"),
    Style(ERRORS, "0|00000|0x0|E0|200", "1|-1|110|40001|503|E17"),
    Style(FLAGS, "false|f|N|no|0|FALSCH|nein|off", "true|t|Y|yes|1|WAHR|ja|on"),
    Style("success|ok|is_ok|succeeded", "true|t|Y|1|-1|oui|OK", "false|f|N|0|non|KO"),
    Style(STATUSES, "ok|SUCCESS|done|cached|S|erfolgreich", "error|FAILED|aborted|timeout|throttled|F|not ok"),
    Style(STATUSES + "|http_status", "200|204|304|200 OK", "500|503|429|504|502 Bad Gateway|200 failed"),
    Style("status|code|return_code|response_code|exit_status", "0", "1|137|255|500|1062"),
    Style("grpc_status|grpc.code", "OK|0|0 OK", "Unavailable|14|DEADLINE_EXCEEDED|INTERNAL"),
]
UNRELATED = [
    Style("order_status|payment.status", "completed", "cancelled|failed"),
    Style("error", "0.0|0.02", "0.31"),
    Style("result|code", "120|200", "555|340"),
]
HAPROXY = Style("", "200 ----|200 --VN|302 LR--|403 PR--", "400 CH--|200 CD--|200 SD--|200 sD--|500 ----|503 SC--")
HAPROXY_LINE = '::1:9 [01/May/2024:12:00:{:02}.000] web app/s1 0/0/0/5/9 {} 5 - - {} 1/1/0/0/0 0/0 "GET /a HTTP/1.1"\n'
ROWS = 40


def changed_columns(rng, truth, styles):
    """Return the columns of a log after one change. They still say ``truth``: whether each request has succeeded."""

    def pick(words):
        return rng.choice(words.split("|"))

    def written(style, outcomes):
        good, bad = pick(style.good), pick(style.bad)
        return [good if is_ok else bad for is_ok in outcomes]

    style, row = rng.choice(styles), rng.randrange(ROWS)
    name, cells = pick(style.names), written(style, truth)
    match rng.choice(["value", "outcome", "word", "case", "name", "second", "unrelated"]):
        case "value":
            cells[row] = pick(style.good if truth[row] else style.bad)
        case "outcome":
            truth[row] = not truth[row]
            cells[row] = pick(style.good if truth[row] else style.bad)
        case "word" if any(map(str.isalnum, cells[row])):
            cells[row] += pick(" again| (retry)|.")
        case "case":
            cells = list(map(rng.choice([str.upper, str.title, " {} ".format]), cells))
        case "name":
            name = pick("request_{}|res.{}|{}_text|{}s|my {}").format(name)
        case "second":
            other = rng.choice(styles)
            return {pick(other.names): written(other, truth), name: cells}
        case "unrelated":
            other = rng.choice(UNRELATED)
            return {pick(other.names): written(other, [at % 3 for at in range(ROWS)]), name: cells}
    return {name: cells}


def read(columns, form="table", **options):
    """Return the trace of some columns with times and durations, after writing them in some form."""
    count = len(next(iter(columns.values())))
    columns = {"time": range(count), "key": ["a"] * count, "latency_ms": [5] * count, **columns}
    if form == "table":
        return dl.RequestTrace.from_columns(columns, **options)
    rows, file = zip(*columns.values(), strict=True), io.StringIO()
    if form == "csv":
        csv.writer(file).writerows([columns, *rows])
    else:
        file.writelines(json.dumps(dict(zip(columns, row, strict=True))) + "\n" for row in rows)
    return dl.RequestTrace.read(io.StringIO(file.getvalue()), **options)


def trial(seed, styles=STYLES):
    """Return how a drawn log is read: "right", "refused", "warned", "no statuses" or "misread"; and its distinct values."""
    rng = random.Random(seed)
    failures = rng.choice([0, 0.1, 0.1, 0.5, 1])
    truth = [rng.random() >= failures for _ in range(ROWS)]
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        if rng.random() < 0.05:
            columns = {"": [rng.choice((HAPROXY.good if is_ok else HAPROXY.bad).split("|")) for is_ok in truth]}
            lines = (HAPROXY_LINE.format(at, *cell.split()) for at, cell in enumerate(columns[""]))
            trace = dl.RequestTrace.read(io.StringIO("".join(lines)))
        else:
            trace = read(columns := changed_columns(rng, truth, styles), rng.choice(["table", "csv", "json"]))
    values = {name: sorted(set(cells)) for name, cells in columns.items()}
    if "outcomes" in trace._doubts:
        return "refused", values
    if any(repr(name) in str(warning.message) for warning in caught for name in columns):
        return "warned", values
    if trace._outcomes is None:  # its summary says so
        return "no statuses", values
    return "right" if (trace._statuses == 0).tolist() == truth else "misread", values
