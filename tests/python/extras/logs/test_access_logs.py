"""The logs of web servers and proxies are read as they are, and their coarse timestamps are spread out."""

import bz2
import gzip
import io
import json
import lzma
import pickle
import random
import tracemalloc
import warnings
from datetime import UTC, datetime, timedelta

import numpy as np
import pytest

import distlab as dl
from distlab._support import _text_files
from distlab.extras.logs import text
from support.tables import pd, pl
from support.tiers import scaled

NOON = datetime(2024, 5, 1, 12, tzinfo=UTC)
ROWS = [(0, "GET", "/a?x=1", 12), (2, "DELETE", "/cart/7", 250), (5, "OPTIONS", "*", 0)]
"""The second, method, URL and milliseconds of work of each request."""

START = '192.0.2.1 - ann [{local}] "{method} {url} HTTP/1.1" 200 512'
COMBINED = START + r' "-" "Mozilla/5.0 (X11; \"Linux\") rt=9.000 7"'
ENVOY = '[{iso}] "{method} {url} HTTP/2" 200 - %s15 0 9999 {ms} "192.0.2.1" "nsq" "cc21-9b" "shop" "10.0.2.1:80"'
WITHOUT_COSTS = {
    "common": START,
    "combined": COMBINED,
    "vhost_combined": "shop.example:443 " + COMBINED,
    "combinedio": COMBINED + " 431 1209",
    "forwarded": "2001:db8::1, 10.0.0.1, " + COMBINED + ' "10.0.0.9"',
    "ssl_request": '[{local}] 192.0.2.1 TLSv1.3 TLS_AES_128_GCM_SHA256 "{method} {url} HTTP/1.1" -',
    "syslog": "May  1 12:00:09 web nginx[7]: " + COMBINED,
    "json request": '{{"time": "{local}", "request": "{method} {url} HTTP/1.1", "agent": "curl"}}',
}
WITH_COSTS = {
    "request time": COMBINED + " {s}",
    "timed common": START + " {s} .",
    "key=value": COMBINED + ' "-" rt=9.999 uct="0.001" urt="{s}" host=shop',
    "several tries": COMBINED + " request_time=9.999 upstream_response_time=5.000, - : {s} status=502, 200",
    "unit in the name": COMBINED + " duration_us={ms}000",
    "ingress-nginx": COMBINED + " 89 9.999 [web-80] [] 10.0.0.5:80, 10.0.0.6:80 0, 59 0.000, {s} 502, 200 52a9",
    "traefik": COMBINED + ' 41 "web@docker" "http://10.0.0.5:80" {ms}ms',
    "envoy": ENVOY % "",
    "istio": "pod | " + ENVOY % 'via_upstream - "-" ' + " inbound|80|| 127.0.0.1:337 - default",
    "envoy json": '{{"start_time":"{iso}","method":"{method}","path":"{url}","response_flags":"-","duration":{ms}}}',
    "envoy gateway": '{{"start_time":"{iso}","method":"{method}","x-envoy-origin-path":"{url}","duration":"{ms}",'
    '"upstream_cluster":"web"}}',
    "traefik json": '{{"Duration":{ms}e6,"RequestMethod":"{method}","RequestPath":"{url}","StartUTC":"{iso}",'
    '"time":"2025-01-01T00:00:00Z"}}',
    "istio json": '2025-01-01T00:00:00Z stdout F {{"timestamp":"2025-01-01T00:00:00Z","start_time":"{iso}",'
    '"method":"{method}","path":"{url}","duration":9999,"upstream_service_time":"{ms}"}}',
    "nginx json": r'{{"msec":"{unix}.000","request_method":"{method}","request_uri":"{url}","request_time":"{s}",'
    r'"upstream_response_time":"","agent":"a\x22b"}}',
    "caddy": '{{"ts":{unix}.0,"request":{{"remote_ip":"::1","method":"{method}","uri":"{url}","headers":{{"Key":["k"]}}}}'
    ',"user_id":"","duration":{s}}}',
    "pino": '{{"time":{unix}000,"log":{{"file":{{"path":"x"}}}},"req":{{"method":"{method}","url":"{url}"}},'
    '"responseTimeMs":{ms}}}',
    "cloud logging": '{{"httpRequest":{{"requestMethod":"{method}","requestUrl":"{url}","latency":"{s}s"}},'
    '"timestamp":"{iso}"}}',
}
FORMATS = WITHOUT_COSTS | WITH_COSTS
W3C = "#Fields: date time cs-method cs-uri-stem time-taken\n"
TABLES = {
    "Timestamp,HTTP Method,URL,Duration (ms)\n": "{iso},{method},{url},{ms}",
    "date;time;request;request_time\n": "{day};{clock};{method} {url} HTTP/1.1;{comma}",
    "#Date: 2024-05-01 12:00:00\n" + W3C: "{day} {clock} {method} {url} {s}",
    "#Version: 1.0\n" + W3C: "{day}\t{clock}\t{method}\t{url}\t{s}",
    "time_local\tverb\turi\tduration\n": "[{local}]\t{method}\t{url}\t{ms}ms",
}


def written(form, rows=ROWS):
    def line(second, method, url, ms):
        at, seconds = NOON + timedelta(seconds=second), f"{ms / 1000:.3f}"
        times = {"local": f"{at:%d/%b/%Y:%T %z}", "iso": f"{at:%FT%T}.000Z", "unix": int(at.timestamp())}
        costs = {"ms": ms, "s": seconds, "comma": seconds.replace(".", ",")}
        return form.format(method=method, url=url, day=f"{at:%F}", clock=f"{at:%T}", **times, **costs) + "\n"

    return "".join(line(*it) for it in rows)


def read(content, **options):
    return dl.RequestTrace.read(io.BytesIO(content.encode() if isinstance(content, str) else content), **options)


def rows_of(trace):
    methods, indices = trace._recorded("kinds")
    costs = [None] * len(trace) if trace.costs is None else np.rint(trace.costs * 1000).tolist()
    return list(zip(trace.times.tolist(), [methods[it] for it in indices], trace.keys, costs, strict=True))


# -- formats ----------------------------------------------------------------------------------------------


@pytest.mark.parametrize("name", FORMATS)
def test_every_log_gives_its_requests_in_order(name):
    trace = read(written(FORMATS[name], ROWS[::-1]), logged_at="start")
    assert rows_of(trace) == [it if name in WITH_COSTS else (*it[:3], None) for it in ROWS]
    assert trace.kinds == ["read", "update", "read"] and trace.clients is None


@pytest.mark.parametrize("header", TABLES)
def test_a_log_that_was_exported_as_a_table_gives_the_same_requests(header):
    assert rows_of(read(header + written(TABLES[header]), logged_at="start")) == ROWS


@pytest.mark.parametrize("compress", [bytes, gzip.compress, bz2.compress, lzma.compress])
def test_a_pool_replays_a_log_whatever_its_name_and_compression(compress, tmp_path):
    first, *rest = written(COMBINED).encode().splitlines(keepends=True)
    (path := tmp_path / "access.log.1").write_bytes(compress(first) + compress(b"".join(rest)))
    assert dl.RequestTrace.read(path) == read(written(COMBINED))
    load = (pool := dl.LoadBalancer(2)).workload(trace=dl.RequestTrace.read(path, kind=None))
    assert pool.run() and load.columns["invoked"].tolist() == [0, 2, 5]
    load = (store := dl.Dynamo(3)).workload(trace=str(path))
    assert store.run(until=6) and [it.kind for it in load.history] == ["read", "write", "read"]


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (b"\x28\xb5\x2f\xfd\0\0", "truncated or damaged"),
        (gzip.compress(bytes(257) + b"ustar\x0000"), "a tar archive"),
        (gzip.compress(written(START).encode())[:-9], "truncated or damaged"),
        (lzma.compress(written(START).encode())[:-30], "truncated or damaged"),
        ('[\n {"time": 1},\n {"time": 2}\n]', "one JSON document"),
        ('{\n "time": 1\n}', "one JSON document"),
        (written('::1 - - [{local}] "-" 408 -'), "no line of the file is a request; the first is line 1"),
        (written(START).replace("01/May/2024:12:00:02", "31/Feb/2024:12:00:02"), "line 2, field time: expected a date"),
        ('{"time": 1}\n\n{"time": "soon"}', "line 3, field time: .* got 'soon'"),
        ('{"a": {"b": 1}}', "time: there is no column of arrival times; .* are 'a.b'"),
        ("date,time\n01/02/2024,12:00:00", r"line 2, column 1 \(date\): expected a date such as .* got '01/02/2024'"),
        ("Nothing to see\n" * 3, "several columns and no header|no column of arrival times"),
    ],
    ids=range(12),
)
def test_an_unreadable_file_is_refused_with_the_reason(content, message):
    with pytest.raises(dl.ParameterError, match=message):
        read(content)


def test_a_path_in_place_of_times_points_to_read():
    with pytest.raises(dl.ParameterTypeError, match=r"^times: .* RequestTrace.read\(path\)"):
        dl.RequestTrace("access.log")


def test_the_other_fields_of_a_log_are_chosen_by_name():
    trace = read(written(FORMATS["vhost_combined"]), key="path", client="address", cost="bytes", cost_unit="1us")
    assert (trace.keys[0], trace.clients[0], trace.costs[0]) == ("/a", "192.0.2.1", 0.000512)
    assert read(written(FORMATS["vhost_combined"]), key="host").keys[0] == "shop.example:443"
    assert read(written(FORMATS["key=value"]), cost="rt").costs[0] == 9.999
    trace = read(written(FORMATS["istio"]), key="host", client="address", cost="duration")
    assert (trace.keys[0], trace.clients[0], trace.costs[0]) == ("shop", "192.0.2.1", 9.999)
    assert read(written(FORMATS["caddy"]), key="request.remote_ip").keys[0] == "::1"
    with pytest.raises(dl.ParameterError, match="^cost: there is no column 'rt'; .* 'status', 'bytes'"):
        read(written(START), cost="rt")


@pytest.mark.parametrize(
    ("form", "others"),
    [
        (COMBINED, [written(f'::1 - - [{{local}}] "{it}" 400 0', ROWS[:1]) for it in ("-", r"\x16\x03\x01", "")]),
        (COMBINED, ["nginx: ready\n", "2024/05/01 12:00:00 [error] 7#7: open() failed\n", "192.0.2.1 - - [01/May"]),
        (FORMATS["envoy"], [written('[{iso}] "- - -" 0 UF 0 0 1 - "-"', ROWS[:1])] * 3),
        (FORMATS["caddy"], ['{"ts":1714564700.0,"msg":"serving"}\n', '{"request":{"uri":"/"}}\n', '{"ts":17145']),
        (FORMATS["json request"], [written('{{"time":"{local}","request":"-"}}', ROWS[:1]), "[1]\n", "null"]),
    ],
    ids=range(5),
)
def test_lines_that_are_no_requests_are_counted_in_one_warning(form, others):
    with pytest.warns(RuntimeWarning, match="skipped 3 of 6 lines that are no requests; the first is line 1") as caught:
        trace = read(others[0] + others[1] + "\n" + written(form) + others[2])
    assert trace == read(written(form)) and [it.filename for it in caught] == [__file__]


def test_a_log_in_another_encoding_needs_its_name():
    content = written(COMBINED).encode().replace(b"/cart", b"/caf\xe9")
    with pytest.raises(dl.TraceError, match=r"line 2; .*encoding="):
        read(content)
    assert read(content, encoding="latin-1").keys[1] == "/café/7"


def test_cells_that_look_like_a_log_do_not_make_a_csv_file_one():
    assert read("time\tkey\tline\n1\ta\t" + written(START, ROWS[:1])) == dl.RequestTrace([1], ["a"])
    assert read('time key payload\n1 a {"time":2}\n') == dl.RequestTrace([1], ["a"])


@pytest.mark.parametrize(
    "times",
    [
        ["17/May/2015:10:05:03 +0000", "17/may/2015:12:05:04.5 +0200"],
        ["Sun, 17 May 2015 10:05:03 GMT", "17-May-2015 10:05:04.500 -0000"],
        ["2015/05/17 9:05:03", "2015/5/17 09:05:04.5"],
        [1_431_857_103_000, 1_431_857_104_500],
        [1_431_857_103_000_000, 1_431_857_104_500_000],
    ],
)
def test_the_dates_of_logs_are_read(times):
    assert dl.RequestTrace(times).times.tolist() == [0, 1.5]


def test_a_date_and_a_time_in_separate_columns_pass_midnight():
    table = {"Date": ["2024-05-01", "2024-05-02"], "Time": ["23:59:59", "0:00:01.5"]}
    frame = pd.DataFrame(table).assign(Date=pd.to_datetime(table["Date"]))
    traces = [dl.RequestTrace.from_columns(it) for it in (table, frame, {**table, "Time": [1.7e9, 1.7e9 + 2.5]})]
    traces += [read("d,c\n01/May/2024,23:59:59\n02/May/2024,00:00:01.5", time=it) for it in (("d", "c"), (0, 1))]
    traces += [read("".join(json.dumps(it) + "\n" for it in pd.DataFrame(table).to_dict("records")))]
    assert [it.times.tolist() for it in traces] == [[0, 2.5]] * 6


# -- keys and kinds ---------------------------------------------------------------------------------------


@pytest.mark.parametrize("name", ["url", "URI", "path", "request", "request_uri", "endpoint"])
def test_one_url_is_hashed_to_one_server(name):
    pool = dl.LoadBalancer(4, policy="hash", seed=1)
    pool.workload(trace=io.StringIO(f"time,{name}\n" + "".join(f"{it / 10},/index.html\n" for it in range(20))))
    assert sorted(pool.run().served().values()) == [0, 0, 0, 20]


def test_a_column_called_key_is_preferred_and_a_url_may_be_missing():
    assert read("time,url,key\n1,/a,k\n").keys == ["k"]
    assert read("time,path,url\n1,/a,/a?b\n2,,\n").keys == ["/a?b", "-"]


def test_a_trace_prints_its_ignored_columns():
    table = {"time": [1.0], "size": ["12"], "page": ["/a"], "pause": ["5ms"]}
    sources = [table, pd.DataFrame(table), pl.DataFrame(table)]
    traces = [*map(dl.RequestTrace.from_columns, sources), read(sources[1].to_csv(index=False))]
    for trace in [*traces, read('{"time":1,"page":"/a"}')]:
        assert trace.keys is None and "page" in repr(trace).partition("ignored: ")[2]


def test_any_kind_is_read_and_refused_only_by_a_system_that_must_execute_it():
    trace = read("time,op\n3,embed\n1,GET\n2,HEAD\n")
    names, indices = trace._recorded("kinds")
    assert (names, indices.tolist(), trace.kinds) == (("GET", "HEAD", "embed"), [0, 1, 2], ["read", "read", "embed"])
    assert trace._recorded("keys") is None and trace.without("kinds")._recorded("kinds") is None
    with pytest.raises(dl.ParameterError, match="^trace.kinds: 'embed' is neither .* rename={'embed': "):
        dl.Raft(3).workload(trace=trace)
    assert read(written(START, [(0, "MKCALENDAR", "/", 0)])).kinds == ["update"]


def test_guessed_columns_yield_to_options_and_to_systems_without_them():
    load = (bank := dl.Bank(3, every=0)).workload(trace=read(written(FORMATS["envoy"])))
    assert bank.run(until=6) and len(load) == 3
    load = (store := dl.Dynamo(3)).workload(trace=io.StringIO("time,url\n1,/a\n"), keys=1)
    assert store.run(until=2) and [it.key for it in load.history] == ["k0"]


def test_only_columns_that_were_not_named_count_as_guessed():
    every = ("keys", "kinds", "costs")
    assert read(written(FORMATS["envoy"]))._without_guessed(every) == dl.RequestTrace([0, 2, 5])
    for asked in (read(written(FORMATS["envoy"]), key="url", kind=1, cost="duration"), read("t,key,op\n1,a,GET")):
        assert asked._without_guessed(every) == asked


# -- costs ------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("costs", "unit"),
    [
        ([0.25, 0.012], None),
        (["250ms", "0.012"], None),
        (np.array([250, 12], np.uint8), "ms"),
        ([125, "12ms"], "2ms"),
        (pd.to_timedelta([250, 12], unit="ms"), None),
        ([timedelta(milliseconds=250), "00:00:00.012"], None),
    ],
)
def test_costs_are_seconds_in_the_order_of_the_times_at_any_speed(costs, unit):
    trace = dl.RequestTrace([2, 1], costs=costs, cost_unit=unit, speed=10)
    assert trace.costs.tolist() == [0.012, 0.25] and trace.costs.dtype == np.float64
    assert trace != trace.without("costs") == dl.RequestTrace([0.1, 0.2]) and trace.without("costs").costs is None


def test_a_missing_cost_is_the_median():
    with pytest.warns(RuntimeWarning, match="3 of 6 requests have no value in 'work_ms'; .* median cost, 2 ms"):
        trace = read("time,work_ms\n1,1\n2,-\n3,2\n4\n5,90\n6,-1\n")
    assert (trace.costs * 1000).tolist() == [1, 2, 2, 2, 90, 2]


@pytest.mark.parametrize(
    ("cells", "message"),
    [
        (("12", "250"), "cost_unit: the unit of 'duration' is not known"),
        (("12.5", "250.1"), "cost_unit: the unit of 'duration' is not known"),
        (("0.1", "long"), r"line 3, column 2 \(duration\): expected a number that is 0 or more"),
        (("0.1", "-0.5"), "line 3, column 2"),
        (("0.1", '"1.250,75"'), "line 3, column 2"),
    ],
)
def test_doubtful_costs_are_refused_when_they_are_asked_for_or_used(cells, message):
    content = "time,duration\n1,{}\n2,{}\n".format(*cells)
    assert read(content).times.tolist() == [1, 2]
    with pytest.raises(dl.ParameterError, match=f"'duration' is not used as costs.*{message}"):
        dl.LoadBalancer(2).workload(trace=read(content))
    with pytest.raises(dl.ParameterError, match=message):
        read(content, cost="duration")
    assert read(content, cost=None) == dl.RequestTrace([1, 2])


def test_mixed_decimal_separators_spoil_only_the_costs():
    trace = read("time;work_ms\n1;0,5\n2;1.250\n")
    assert trace.times.tolist() == [1, 2]
    with pytest.raises(dl.ParameterError, match="not used as costs.* line 3, .* decimal comma"):
        _ = trace.costs


@pytest.mark.parametrize("cells", [("-", ""), ("home", "office")])
def test_a_column_without_numbers_has_no_costs(cells):
    with pytest.warns(RuntimeWarning, match="'work' is not used as costs"):
        assert read("time,work\n1,{}\n2,{}\n".format(*cells)).costs is None


def test_a_system_without_costs_ignores_them():
    traces = dl.RequestTrace([1], costs=[1]), dl.RequestTrace([1])
    clusters = dl.Raft(3), dl.Raft(3)
    for raft, trace in zip(clusters, traces, strict=True):
        raft.workload(trace=trace)
        raft.run(until="2s")
    assert clusters[0].fingerprint == clusters[1].fingerprint


def test_a_last_integer_needs_its_unit():
    content = written(COMBINED + " {ms}000")
    with pytest.raises(dl.ParameterError, match="may be a duration in microseconds"):
        _ = read(content).costs
    assert read(content, cost_unit="us") == read(written(FORMATS["envoy"]))


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"cost_unit": "2ms"}, "cost_unit: there are no costs"),
        ({"costs": [1], "cost_unit": "tokens"}, "cost_unit: expected"),
        ({"costs": [1], "cost_unit": 0}, "cost_unit: expected a duration above 0"),
        ({"costs": [1, 2]}, "costs: expected 1 values"),
        ({"costs": [True]}, r"costs\[0\]: expected a number"),
        ({"costs": np.array([np.inf])}, r"costs\[0\]: expected a number"),
        ({"costs": [1e300], "cost_unit": "1h"}, "costs: a cost is above 100 years"),
        ({"spread": "evenly"}, "spread: expected"),
        ({"spread": "25h"}, "spread: expected"),
    ],
)
def test_invalid_options_are_refused(options, message):
    with pytest.raises(dl.ParameterError, match=f"^{message}"):
        dl.RequestTrace([1], **options)


def test_pickles_saves_and_code_keep_costs_and_recorded_names():
    trace = read(written(FORMATS["envoy"], [*ROWS, (5, "MKCALENDAR", "/", 1)]), rename={"OPTIONS": "put"}, spread=False)
    (store := dl.Dynamo(3)).workload(trace=trace)
    assert dl.load(store.save()).run(until=6).fingerprint == store.run(until=6).fingerprint
    for copy in (pickle.loads(pickle.dumps(trace)), eval(trace._as_code(None))):
        assert copy == trace and rows_of(copy) == rows_of(trace)


# -- coarse timestamps ------------------------------------------------------------------------------------

EXACT = np.cumsum(np.random.default_rng(1).exponential(1 / 200, 3_000))


def column(cells):
    return "timestamp\n" + "\n".join(map(str, cells))


def test_whole_seconds_give_the_latency_of_the_exact_times():
    def median(content, **options):
        load = (pool := dl.LoadBalancer(4, seed=1, trace="off")).workload(trace=read(content, **options))
        return pool.run() and load.latency.quantile(0.5)

    coarse = column(1_700_000_000 + EXACT.astype(int))
    assert median(coarse) == pytest.approx(median(column(EXACT)), rel=0.2)
    assert median(coarse, spread=False) > 10 * median(coarse)


@pytest.mark.parametrize(
    ("interval", "start"), [(1, 1_700_000_000), (1, 0), (60, 1_700_000_040), (300, 1_700_000_100), (0.001, 1.7e9)]
)
def test_spread_requests_keep_their_interval_and_order_and_arrive_like_a_poisson_process(interval, start):
    ticks = EXACT.astype(int)
    trace = read("time,key\n" + "".join(f"{start + it * interval},{row}\n" for row, it in enumerate(ticks)))
    assert (trace._nanoseconds // round(interval * 1e9) == ticks).all()
    assert trace.keys == list(map(str, range(len(ticks))))
    gaps = np.diff(trace.times)
    assert gaps.min() >= 0 and gaps.std() / gaps.mean() == pytest.approx(1, abs=0.1)  # exponential; 0 if even
    assert f"times spread within {interval:g} s\n" in repr(trace)


def test_spreading_is_the_same_everywhere_and_precedes_the_speed():
    content = written(START, [ROWS[0], ROWS[0], ROWS[2]])
    # SplitMix64 with the seed 0 begins with these numbers.
    delays = [it % 10**9 for it in (0xE220A8397B1DCDAF, 0x6E789E6AA1B965F4, 0x06C45D188009454F)]
    assert read(content)._nanoseconds.tolist() == [*sorted(delays[:2]), 5 * 10**9 + delays[2]]
    assert read(content, speed=10).times == pytest.approx(read(content).times / 10, abs=1e-9)


def test_whole_minutes_are_recognized_except_in_access_logs():
    rows = [(second, "GET", "/", 0) for second in (0, 600) for _ in range(50)]
    assert 50 < read("time\n" + written("{iso}", rows)).times[49] < 60
    assert 0.8 < read(written(START, rows)).times[49] < 1


def test_exact_times_and_intended_bursts_stay():
    bursts = np.repeat(np.arange(10) * 5, 50)
    for times in ([0] * 100, [1, 1, 2, 2], bursts):
        for trace in (dl.RequestTrace(times), dl.RequestTrace.from_columns({"t": times}), read(column(times))):
            assert trace.times.tolist() == list(times)
    assert dl.RequestTrace([NOON, NOON]).times.tolist() == [0, 0]
    assert read(column([1_700_000_000.25] * 2 + [1_700_000_001])).times.tolist() == [0, 0, 0.75]


def test_rounded_arrays_stay_with_a_warning_until_spread_is_given():
    seconds = EXACT.astype(int)
    with pytest.warns(RuntimeWarning, match="look rounded to 1 s.* spread=True"):
        assert dl.RequestTrace(seconds) == dl.RequestTrace(seconds, spread=False)
    assert dl.RequestTrace(seconds, spread=False).times.tolist() == seconds.tolist()
    assert dl.RequestTrace(seconds, spread=True) == dl.RequestTrace(seconds, spread="1s") == read(column(seconds))


# -- streaming --------------------------------------------------------------------------------------------


@pytest.fixture
def tiny_batches(monkeypatch):
    monkeypatch.setattr(_text_files, "_CHUNK", 13)
    monkeypatch.setattr(text, "SAMPLE_LINES", 4)


@pytest.mark.usefixtures("tiny_batches")
def test_forms_and_errors_do_not_depend_on_batches():
    assert read("time_ms\r\n1\r\n2\r\n3.5\r\n4\r\n1s\r\n").times.tolist() == [0.001, 0.002, 0.0035, 0.004, 1]
    assert read(("time,key\n" + "1,é€\n" * 200).encode("utf-16")).keys == ["é€"] * 200
    for content, line in [
        ("time\n23:59:58\n23:59:59\n00:00:01\n", 4),
        ("time\n2024-05-01\n2024-05-02\n7\n", 4),
        ("time;key\n1.5;a\n2;a\n3,5;a\n", 2),
        ("time\n1\n2\n3\n-4\n5\n", 5),
        ("time\n1\n1e30\n3\n4s\n", 3),
        (b"time,key\r\n" + b"1,abc\r\n" * 300 + b"2,\xe9\r\n", 302),
    ]:
        with pytest.raises(dl.TraceError, match=f"line {line}[,:;]"):
            read(content)
        if isinstance(content, str):  # each of these rows gets a batch of its own
            header, _, rows = content.partition("\n")
            with pytest.raises(dl.TraceError, match=f"line {line + 2}[,:]"):
                read(f"{header}\n\n\n" + rows.replace("\n", " " * 600 + "\n"))


def test_a_line_without_an_end_is_refused(monkeypatch):
    monkeypatch.setattr(text, "MAX_LINE_LENGTH", 1_000)
    with pytest.raises(dl.TraceError, match="line 2: this line has more than 1,000 characters"):
        read("time\n" + "1" * 2_000)


@pytest.mark.thorough
@pytest.mark.parametrize(
    "form", [FORMATS["request time"], FORMATS["envoy json"], "{iso},{method},{url},{ms}"], ids=range(3)
)
def test_memory_grows_by_less_than_one_string_per_line(form, monkeypatch):
    monkeypatch.setattr(_text_files, "_CHUNK", 1 << 15)

    def peak(count):
        block = written(form, [(it // 10, "GET", f"/{it}", it) for it in range(500)])
        file = io.BytesIO((("time,op,url,cost_ms\n" if form.startswith("{iso}") else "") + block * count).encode())
        tracemalloc.start()
        try:
            assert len(dl.RequestTrace.read(file)) == 500 * count
            return tracemalloc.get_traced_memory()[1]
        finally:
            tracemalloc.stop()

    assert (peak(24) - peak(8)) / 8_000 < 80  # a list needs 81 bytes for each timestamp alone


JUNK = [b"", b"9" * 25, b"e999", b"\0", b"\xff", b"\\ud800", b"null", b"true", b"[" * 2_000]
JUNK += [bytes([it]) for it in b'"\\[]{}-,:=. \n\r']


@pytest.mark.thorough
@pytest.mark.usefixtures("tiny_batches")
@pytest.mark.parametrize("family", ["common", "envoy", "json", "csv"])
def test_random_logs_are_read_exactly_and_damaged_ones_are_read_or_refused(family):
    def family_of(form):
        return "json" if "{{" in form else "envoy" if "HTTP/2" in form else "common"

    forms = (
        list(TABLES.items()) if family == "csv" else [("", it) for it in FORMATS.values() if family_of(it) == family]
    )
    refused = 0
    for seed in range(scaled(40, 1_000)):
        rng = random.Random(seed)
        urls = ["/" + "".join(rng.choices("ab/?=&%[]é-.:", k=rng.randrange(9))) for _ in range(3)]
        seconds, methods = [0, *rng.sample(range(1, 10**6), 7)], ["GET", "PUT", "PROPFIND"]
        rows = [(it, rng.choice(methods), rng.choice(urls), rng.randrange(1, 900)) for it in seconds]
        header, form = rng.choice(forms)
        content = (header + written(form, rng.sample(rows, 8))).replace("\n", rng.choice(["\n", "\r\n"])).encode()
        compress = rng.choice([bytes, gzip.compress])
        expected = [(*it[:3], None) if form in WITHOUT_COSTS.values() else it for it in sorted(rows)]
        assert rows_of(read(compress(content), logged_at="start")) == expected, seed

        damaged = bytearray(compress(content) if seed % 8 == 0 else content)
        for _ in range(rng.randint(1, 12)):
            at = rng.randrange(len(damaged) + 1)
            damaged[at : at + rng.choice([0, 1, 12])] = rng.choice(JUNK)
        with warnings.catch_warnings():
            warnings.filterwarnings("ignore", "[a-z ]+: the ", RuntimeWarning)
            try:
                trace = read(bytes(damaged))
                times, costs = trace.times, None if "costs" in trace._doubts else trace.costs
            except dl.ParameterError:
                refused += 1
                continue
        assert times[0] >= 0 and (np.diff(times) >= 0).all(), seed
        assert costs is None or (np.isfinite(costs).all() and costs.min() >= 0), seed
        assert pickle.loads(pickle.dumps(trace)) == trace, seed
    assert 0 < refused < seed
