"""Random request logs in every format, each with what it says and with edits of one field or line."""

import csv
import io
import json
import random
import statistics
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import NamedTuple
from unittest import mock

import numpy as np

import distlab as dl
from distlab._support import _text_files
from distlab.extras.logs import text as text_module
from support.edited_inputs import Drawn

NOON = datetime(2024, 5, 1, 12, tzinfo=UTC)
OK, FAILED, UNKNOWN = range(3)
MAX_EDITS = 12
REMOVED = "\0"
"""Marks a field that is left out together with its separator, or with its name in JSON."""


class Log(NamedTuple):
    """How a server writes its log. ``line`` has the fields time, method, url, status, took and agent."""

    line: str
    time: str = "{:%FT%T.%fZ}"
    took: str = "{s:.3f}"
    header: str = ""
    options: dict = {}  # noqa: RUF012
    is_end: bool = False
    statuses: tuple = (("200", "304", "404"), ("500", "503", "429"), ("504", "499", "0", "-"))  # by outcome
    missing: tuple = ("-",)  # the spellings of a missing duration
    agents: tuple = ("curl/8",)
    reader: Callable | None = None


class Reading(NamedTuple):
    """All that a trace holds. Times and durations are in microseconds."""

    times: list
    kinds: list | None
    keys: list | None
    costs: list | None
    latencies: list | None
    outcomes: list | None


def read_file(text, **options):
    return dl.RequestTrace.read(io.StringIO(text), **options)


def read_in_pieces(text, **options):
    """Read a file as if it were far longer than the lines from which its fields are found."""
    with mock.patch.object(text_module, "SAMPLE_LINES", 2), mock.patch.object(_text_files, "_CHUNK", 300):
        return read_file(text, **options)


def read_dicts(text, **options):
    try:
        rows = [json.loads(line) for line in text.splitlines()]
    except ValueError:
        raise dl.ParameterError("text", text, "JSON") from None
    return dl.RequestTrace.from_columns(rows, **options)


def read_columns(text, as_array, **options):
    names, *rows = csv.reader(io.StringIO(text))
    columns = {name: [row[at] if at < len(row) else None for row in rows] for at, name in enumerate(names)}
    return dl.RequestTrace.from_columns({name: as_array(cells) for name, cells in columns.items()}, **options)


def as_floats(cells):
    """Return numbers as a data frame holds them: as floats, with nan for missing ones."""
    try:
        return np.array([float(cell or "nan") for cell in cells])
    except ValueError:
        return np.array(cells, object)


def as_json(**fields):
    return "{{" + ",".join(f'"{name}":"{{{field}}}"' for field, name in fields.items()) + "}}"


def statuses(ok, failed, unknown):
    return tuple(tuple(words.split("|")) for words in (ok, failed, unknown))


LOCAL, UNIX_MS = "{:%d/%b/%Y:%T %z}", "{ms}"
COMBINED = '192.0.2.1 - - [{time}] "{method} {url} HTTP/1.1" {status} 5 "-" "curl/8"'
NGINX = '$remote_addr - - [$time_local] "$request" $status $body_bytes_sent "$http_referer" "$http_user_agent"'
HAPROXY = '::1:9 [{time}] web app/s1 0/0/0/{took}/{took} {status} 5 - - ---- 1/1/0/0/0 0/0 "{method} {url} HTTP/1.1"'
HTTPLOG = "%ci:%cp [%tr] %ft %b/%s %TR/%Tw/%Tc/%Tr/%Ta %ST %B %CC %CS %tsc %ac/%fc/%bc/%sc/%rc %sq/%bq %{+Q}r"
AWS = '{time} web 192.0.2.1:9 10.0.0.1:80 0.000 {took} 0.000 {status} - 0 5 "{method} {url} HTTP/1.1" "curl/8" - -'
TABLE, NAMES = "{time},{method},{url},{agent},{status},{took}", "time,method,url,agent,status,duration_ms\n"
W3C = "#Fields: date time cs-method cs-uri-stem cs(User-Agent) sc-status time-taken\n"
QUOTES = ("curl/8", '"Mozilla/5.0', 'Mozilla/5.0"', '"curl"', '"a"b', '"')
JSON = as_json(time="time", method="method", url="url", status="status", took="duration_ms")
ABSENT = ("", "-", REMOVED)
OF_NGINX = {"time": LOCAL, "is_end": True, "statuses": statuses("200|404", "502|429", "499|000|444|504")}
OF_HAPROXY = {"time": "{:%d/%b/%Y:%T}.000", "took": "{ms}", "statuses": statuses("200", "503", "-1|504"), "missing": ()}
IN_MS = {"took": "{ms}", "missing": ("", "-")}

LOGS = {
    "nginx": Log(COMBINED + " {took}", **OF_NGINX, missing=("-", REMOVED)),
    "nginx key=value": Log(COMBINED + " rt={took}", **OF_NGINX, missing=("-", REMOVED)),
    "nginx log_format": Log(COMBINED + " {took}", **OF_NGINX, options={"log_format": NGINX + " $request_time"}),
    "nginx without costs": Log(COMBINED + " {took}", **OF_NGINX, options={"cost": None}),
    "ingress-nginx": Log(COMBINED + " 9 {took} [web] [] 10.0.0.1:80 5 {took} 200 5f2c", **OF_NGINX, missing=()),
    "apache": Log(COMBINED + " {took}", LOCAL, "{us}", options={"cost_unit": "us"}, missing=("-", REMOVED)),
    "apache log_format": Log(
        "[{time}] {method} {url} {status} {took}", LOCAL, "{us}", options={"log_format": "%t %m %U %>s %D"}
    ),
    "traefik": Log(COMBINED + ' 4 "web@file" "http://10.0.0.5" {took}', LOCAL, "{ms}ms"),
    "envoy": Log(
        '[{time}] "{method} {url} HTTP/2" {status} - 0 5 {took} {took} "-" "curl" "id" "shop" "-"',
        took="{ms}",
        statuses=statuses("200", "503", "0|504"),
        missing=(),
    ),
    "envoy log_format": Log(
        "{time} {method} {url} {status} {took}",
        took="{ms}",
        options={"log_format": "%START_TIME% %REQ(:METHOD)% %REQ(:PATH)% %RESPONSE_CODE% %DURATION%"},
    ),
    "haproxy": Log(HAPROXY, **OF_HAPROXY),
    "haproxy log_format": Log(HAPROXY, **OF_HAPROXY, options={"log_format": HTTPLOG}),
    "aws classic": Log(AWS, missing=("-1",)),
    "aws application": Log("h2 " + AWS, is_end=True, statuses=statuses("200", "502", "460|504|-"), missing=("-1",)),
    "iis": Log(
        TABLE.replace(",", " "), "{:%F %T}", "{ms}", "#Software: Microsoft IIS\n" + W3C, is_end=True, agents=QUOTES
    ),
    "cloudfront": Log(
        TABLE.replace(",", "\t"),
        "{:%F\t%T}",
        header=W3C,
        is_end=True,
        statuses=statuses("200", "502", "000"),
        agents=QUOTES,
    ),
    "csv": Log(TABLE, header=NAMES, **IN_MS, agents=("curl/8", '"a, ""b"""', '"a\nb"')),
    "csv of end times": Log(TABLE, header=NAMES, **IN_MS, options={"logged_at": "end"}, is_end=True),
    "csv by position": Log(
        TABLE,
        header="a,b,c,d,status,f\n",
        **IN_MS,
        options={"time": 0, "kind": 1, "key": 2, "cost": 5, "cost_unit": "ms", "delimiter": ","},
    ),
    "semicolons": Log(TABLE.replace(",", ";"), took="{ms},0", header=NAMES.replace(",", ";")),
    "tabs": Log(TABLE.replace(",", "\t"), header=NAMES.replace(",", "\t"), **IN_MS, agents=QUOTES),
    "spaces": Log(TABLE.replace(",", " "), took="{ms}", header=NAMES.replace(",", " "), agents=QUOTES),
    "jmeter": Log(
        "{time},{took},{method},{url},{status}",
        UNIX_MS,
        "{ms}",
        "timeStamp,elapsed,method,URL,responseCode,success\n",
        {"cost_unit": "ms"},
        statuses=statuses("200,true", "500,false|200,false", "Non HTTP response code: java.net.SocketException,false"),
        missing=(),
    ),
    "flags": Log(
        TABLE, header=NAMES.replace("status", "success"), **IN_MS, statuses=statuses("True|1", "False|0", "timeout")
    ),
    "json": Log(JSON, took="{ms}", missing=ABSENT),
    "json in pieces": Log(
        JSON, took="{ms}", statuses=statuses("200", "500", REMOVED), missing=("",), reader=read_in_pieces
    ),
    "grpc": Log(
        JSON.replace('"status"', '"grpc.code"'),
        **IN_MS,
        statuses=statuses("OK|NotFound|0", "Unavailable|RESOURCE_EXHAUSTED|13", "DeadlineExceeded|Canceled|4"),
    ),
    "caddy": Log(
        '{{"ts":"{time}","request":{{"remote_ip":"::1","method":"{method}","uri":"{url}"}},"duration":"{took}",'
        '"status":"{status}"}}',
        is_end=True,
        missing=ABSENT,
    ),
    "traefik json": Log(
        as_json(time="StartUTC", method="RequestMethod", url="RequestPath", status="DownstreamStatus", took="Duration")
        .removesuffix("}}")
        + ',"OriginStatus":0}}',
        took="{us}000",
        missing=ABSENT,
    ),
    "list of dicts": Log(JSON, took="{ms}", missing=ABSENT, reader=read_dicts),
    "dict of lists": Log(TABLE, header=NAMES, **IN_MS, reader=partial(read_columns, as_array=list)),
    "dict of arrays": Log(TABLE, header=NAMES, **IN_MS, reader=partial(read_columns, as_array=as_floats)),
}  # fmt: skip


def reading(trace):
    def micros(seconds):
        return None if seconds is None else np.rint(np.asarray(seconds) * 1e6).tolist()

    outcomes = None if trace.latency is None else trace._statuses.tolist()
    return Reading(micros(trace.times), trace.kinds, trace.keys, micros(trace.costs), micros(trace.latency), outcomes)


def share(rng):
    return rng.choice([0, 1, rng.random(), rng.random()])


def time_text(log, second):
    moment = NOON + timedelta(seconds=second)
    return log.time.format(moment, ms=round(1_000 * moment.timestamp()))


def took_text(log, ms):
    return log.took.format(s=ms / 1_000, ms=ms, us=1_000 * ms)


def line_of(log, fields):
    line = log.line.format(**fields)
    if log.line.startswith("{{"):
        members = line[1:-1].split(",")
        return "{" + ",".join(it if REMOVED not in it else '"other":null' + "}" * it.count("}") for it in members) + "}"
    for separator in (" rt=", " ", ",", ";", "\t", "/"):
        line = line.replace(separator + REMOVED, "")
    return line.replace(REMOVED, "")


def drawn_log(log, rng):
    """Return a drawn log, and the reading that is true of it."""
    failures, unknown, missing = share(rng), share(rng), share(rng) if log.missing else 0
    seconds = sorted(rng.sample(range(0, 58, 2), rng.randint(3, 9)))
    outcomes = [OK if rng.random() >= failures else UNKNOWN if rng.random() < unknown else FAILED for _ in seconds]
    durations = [None if rng.random() < missing else rng.randrange(1, 900) for _ in seconds]
    if not any(outcomes[at] != UNKNOWN for at in range(len(seconds))) and REMOVED in log.statuses[UNKNOWN]:
        outcomes[-1] = FAILED  # or else the log would have no statuses
    rows = [
        {
            "time": time_text(log, second),
            "method": rng.choice(["GET", "PUT"]),
            "url": f"/{rng.randrange(5)}",
            "agent": rng.choice(log.agents),
            "status": rng.choice(log.statuses[outcome]),
            "took": rng.choice(log.missing) if ms is None else took_text(log, ms),
        }
        for second, outcome, ms in zip(seconds, outcomes, durations, strict=True)
    ]
    if not any(durations) and (log.options.keys() & {"cost_unit", "logged_at"}):  # these options need a duration
        durations[-1], rows[-1]["took"] = 7, took_text(log, 7)
    lines = [line_of(log, fields) + "\n" for fields in rows]
    edits = []
    for at, fields in enumerate(rows):
        others = {"time": time_text(log, seconds[at] + 1), "method": "PUT" if fields["method"] == "GET" else "GET"}
        others |= {"url": "/other"}
        if any(durations):  # without them, a trace has no summary and its statuses mean nothing
            others["status"] = rng.choice(log.statuses[rng.choice([it for it in range(3) if it != outcomes[at]])])
        if durations[at]:
            others["took"] = took_text(log, durations[at] + 1)
        changed = {"remove the line": "", "cut the line": lines[at][:9] + "\n"}
        for name, other in others.items():
            for verb, value in {"change": other, "garble": "?x", "blank": "", "remove": REMOVED}.items():
                if not is_same(name, fields[name], value, outcomes[at]):
                    changed[f"{verb} the {name}"] = line_of(log, fields | {name: value}) + "\n"
        edits += [(f"{what} of row {at}", [*lines[:at], line, *lines[at + 1 :]]) for what, line in changed.items()]
    edits = [(what, log.header + "".join(edited)) for what, edited in rng.sample(edits, MAX_EDITS)]
    drawn = Drawn(
        log.header + "".join(lines), lambda text: reading((log.reader or read_file)(text, **log.options)), edits
    )
    return drawn, truth_of(log, rows, seconds, durations, outcomes)


def is_same(name, old, new, outcome):
    """Return whether an edit may leave the meaning of a field as it is."""
    if name == "method":  # a method that is not known to be safe is an update
        return old == "PUT" and new == ""
    return name == "status" and outcome == UNKNOWN and new in ("", REMOVED)


def truth_of(log, rows, seconds, durations, outcomes):
    known = [1_000 * ms for ms in durations if ms]
    micros = [1_000 * ms if ms else statistics.median(known) for ms in durations] if known else None
    times = [10**6 * second - (micros[at] if micros and log.is_end else 0) for at, second in enumerate(seconds)]
    return Reading(
        [time - times[0] for time in times],
        ["read" if fields["method"] == "GET" else "update" for fields in rows],
        [fields["url"] for fields in rows],
        micros if log.options.get("cost", "auto") is not None else None,
        micros,
        outcomes if known else None,
    )


POSTGRES = "%{%F %T}t.%{msec_frac}t UTC [%P] LOG:  duration: %{ms}T ms %{sql}n"
QUERIES = [
    ["statement"],
    ["parse <unnamed>", "bind <unnamed>", "execute <unnamed>"],
    ["parse S_1", "bind S_1", "execute S_1"],
    ["bind S_1", "execute S_1"],
    ["execute <unnamed>"],
    ["parse S_2", "bind S_2/C_3", "execute S_2/C_3", "execute fetch from S_2/C_3", "execute fetch from S_2/C_3"],
]


def drawn_postgres(rng):
    """Return the interleaved lines of some backends, and the reading that is true of them."""
    waiting = {
        pid: [(phase, at == len(query) - 1) for query in rng.choices(QUERIES, k=3) for at, phase in enumerate(query)]
        for pid in rng.sample(range(100, 999), rng.randint(1, 3))
    }
    lines, edits, sums, queries = [], [], dict.fromkeys(waiting, 0), []
    while busy := [pid for pid, phases in waiting.items() if phases]:
        (phase, is_last), micros = waiting[pid := rng.choice(busy)].pop(0), rng.randrange(1, 9_000)
        line = f"2024-05-01 12:00:{len(lines):02}.250 UTC [{pid}] LOG:  duration: {{}} ms  {phase}: select $1::int\n"
        changed = {"change": line.format(9.5), "garble": line.format("1.2.3"), "blank": line.format(""), "remove": ""}
        edits += [(f"{verb} line {len(lines)}", len(lines), other) for verb, other in changed.items()]
        lines.append(line.format(f"{micros / 1_000:.3f}"))
        sums[pid] += micros
        if is_last:
            queries.append((len(lines), sums[pid]))
            sums[pid] = 0
    edits = [(what, "".join([*lines[:at], line, *lines[at + 1 :]])) for what, at, line in rng.sample(edits, MAX_EDITS)]
    drawn = Drawn("".join(lines), lambda text: reading(read_in_pieces(text, log_format=POSTGRES, key=None)), edits)
    times, costs = [10**6 * (second - queries[0][0]) for second, _ in queries], [micros for _, micros in queries]
    return drawn, Reading(times, None, None, costs, costs, [OK] * len(costs))


WITH_TRUTH = {name: partial(drawn_log, log) for name, log in LOGS.items()} | {"postgresql": drawn_postgres}
"""For each format, a function that draws a log and the true reading of it."""

FORMATS: dict[str, Callable[[random.Random], Drawn]] = {
    name: lambda rng, draw=draw: draw(rng)[0] for name, draw in WITH_TRUTH.items()
}
