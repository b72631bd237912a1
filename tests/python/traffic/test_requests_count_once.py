"""A log gives each of its requests once: tables of measurements, joined files, and numbers from spreadsheets."""

import csv
import io
import json

import pytest

import distlab as dl
from distlab._support import _text_files
from support.tables import pd


def read(text, **options):
    return dl.RequestTrace.read(io.StringIO(text), **options)


# -- measurements -----------------------------------------------------------------------------------------

METRICS = ("http_reqs", "http_req_duration", "http_req_waiting", "http_req_failed")
POINTS = [
    (metric, 1_700_000_001 + 2 * number, 40.0 + number if metric == "http_req_duration" else 1, status)
    for number, status in enumerate(["200", "503", "0"])
    for metric in METRICS
]


def k6_json():
    rows = [{"type": "Metric", "data": {"name": metric}, "metric": metric} for metric in METRICS]
    for metric, time, value, status in POINTS:
        tags = {"method": "GET", "url": "http://shop.example/", "status": status}
        rows.append({"metric": metric, "type": "Point", "data": {"time": time, "value": value, "tags": tags}})
        rows.append({"metric": "vus", "type": "Point", "data": {"time": time, "value": 1, "tags": None}})
    return "".join(json.dumps(row) + "\n" for row in rows)


def k6_csv():
    rows = [f"{metric},{time},{value},,GET,{status},/\nvus,{time},1,,,,\n" for metric, time, value, status in POINTS]
    return "metric_name,timestamp,metric_value,error,method,status,url\n" + "".join(rows)


K6 = {
    "json": lambda: read(k6_json()),
    "csv": lambda: read(k6_csv()),
    "retitled": lambda: read(k6_csv().replace("metric_name", "Metric Name").replace("metric_value", "METRIC_VALUE")),
    "joined csv": lambda: read(k6_csv().partition("\n")[0] + "\n" + k6_csv()),
    "dicts": lambda: dl.RequestTrace.from_columns(list(csv.DictReader(io.StringIO(k6_csv())))),
    "frame": lambda: dl.RequestTrace.from_columns(pd.read_csv(io.StringIO(k6_csv()))),
}


@pytest.mark.parametrize("form", K6)
def test_k6_has_one_request_for_each_duration(form):
    trace = K6[form]()
    assert trace.latency.values.tolist() == trace.costs.tolist() == [0.040, 0.041, 0.042]
    assert trace.times.tolist() == [0, 1.999, 3.998]  # k6 records the end
    assert [trace.summary()[name] for name in ("ok", "failed", "unknown")] == [1, 1, 1]


def test_k6_without_requests_is_refused():
    with pytest.raises(dl.TraceError, match="no row has the metric 'http_req_duration'"):
        read("metric_name,timestamp,metric_value\nvus,1700000000,1\n")


def test_other_measurements_are_no_requests_unless_the_user_says_so():
    text = "time,metric,value\n1,latency,5\n1,bytes,700\n"
    with pytest.raises(dl.ParameterError, match="table of measurements.*key='metric'"):
        read(text)
    assert read(text, key="metric").keys == ["latency", "bytes"]
    assert len(read("time,metric,value\n1,latency,5\n2,latency,7\n")) == 2


def ycsb(*names):
    header = "{} latency raw data: op, timestamp(ms), latency(us)\n"
    rows = ("{0},170000000{1}250,2000\n[{0}], Total Operations, 1\n".format(*pair[::-1]) for pair in enumerate(names))
    return "".join(header.format(name) + row for name, row in zip(names, rows, strict=True))


def test_ycsb_has_a_header_for_each_operation():
    trace = read(ycsb("READ", "CLEANUP", "Intended-READ", "UPDATE", "READ-MODIFY-WRITE"))
    assert (trace.kinds, trace.times.tolist(), trace.summary().mean) == (["read", "update"], [0, 3], 0.002)


def test_failures_of_ycsb_are_no_successes():
    with pytest.raises(dl.ParameterError, match="-FAILED.*status='op'"):
        read(ycsb("READ", "READ-FAILED")).summary()
    assert read(ycsb("READ", "READ-FAILED"), status="op", success="READ").summary().availability == 0.5


def test_jmeter_also_lists_transactions_and_redirects():
    messages = {"login": "OK", "login-0": "Found", "login-1": "OK", "step": "OK", "step-2": "OK"}
    messages["visit"] = '"Number of samples in transaction : 3, number of failing samples : 0"'
    rows = [f"170000000{at}123,{label},{message},t1\n" for at, (label, message) in enumerate(messages.items())]
    with pytest.warns(RuntimeWarning, match="skipped 3 of 6 lines"):
        trace = read("timeStamp,label,responseMessage,threadName\n" + "".join(rows), key="label")
    assert trace.keys == ["login", "step", "step-2"]


# -- joined files -----------------------------------------------------------------------------------------

FIRST = "timestamp,url,duration_ms\n1700000000100,/a,5\n1700000000250,/b,7\n"


@pytest.mark.parametrize("chunk", [11, 1 << 18])
@pytest.mark.parametrize(
    "second",
    [
        "timestamp,url,duration_ms\n1700000000400,/c,6\n",
        '\ufeff"timestamp","url","duration_ms"\r\n1700000000400,/c,6\r\n',
        "url,duration_ms,host,timestamp\n/c,6,web,1700000000400\n",
    ],
    ids=["same", "spreadsheet", "reordered"],
)
def test_joined_files_keep_their_headers(second, chunk, monkeypatch):
    monkeypatch.setattr(_text_files, "_CHUNK", chunk)
    trace = read((FIRST + second) * 20, spread=False)
    assert trace.keys == ["/a"] * 20 + ["/b"] * 20 + ["/c"] * 20
    assert trace.costs.tolist() == [0.005] * 20 + [0.007] * 20 + [0.006] * 20


def test_a_column_that_only_one_part_has_is_not_used():
    with pytest.warns(RuntimeWarning, match="1 of 3 requests have no value"):
        trace = read(FIRST + "timestamp,url\n1700000000400,/c\n")
    assert trace.keys == ["/a", "/b", "/c"]
    with pytest.raises(dl.ParameterError, match="line 4 drops 'duration_ms'"):
        trace.summary()
    trace = read(FIRST + "timestamp,duration_ms\n1700000000400,6\n")
    assert trace.summary().mean == pytest.approx(0.006)
    with pytest.raises(dl.ParameterError, match="line 4 drops 'url'.*key=None"):
        dl.Raft(3).workload(trace=trace)


def test_text_among_timestamps_is_blamed_itself():
    with pytest.raises(dl.TraceError, match="line 4, .* got 'total'"):
        read(FIRST + "total,,12\n")


# -- numbers ----------------------------------------------------------------------------------------------


def costs(cells, **options):
    return read("time,cost_s\n" + "".join(f'{at},"{cell}"\n' for at, cell in enumerate(cells)), **options).costs


@pytest.mark.parametrize(
    ("cells", "expected"),
    [
        (["1,250.75", "980.5"], [1250.75, 980.5]),
        (["1,250", "7.5"], [1250, 7.5]),
        (["1,250", "2,000,000"], [1250, 2_000_000]),
        (["1,250", "980", "7"], [1250, 980, 7]),
    ],
)
def test_commas_may_separate_thousands(cells, expected):
    assert costs(cells).tolist() == expected
    assert dl.RequestTrace.from_columns({"time_s": cells}).times.tolist() == sorted(expected)


@pytest.mark.parametrize("cells", [["1,250", "2,500"], ["1,250", "4000"]])
def test_a_comma_with_two_readings_needs_the_option(cells):
    with pytest.raises(dl.ParameterError, match=r"'1,250' may be 1250 or 1\.250; pass decimal="):
        costs(cells)
    assert (costs(cells, decimal=".")[0], costs(cells, decimal=",")[0]) == (1250, 1.25)
