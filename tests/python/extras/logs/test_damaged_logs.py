"""Outages, missing values, stray quotes and late fields are read rightly, counted in a warning, or refused."""

import io
import json
import pickle

import numpy as np
import pytest

import distlab as dl
from support.drawn_logs import POSTGRES
from support.tables import pd

NGINX = '192.0.2.1 - - [01/May/2024:12:{:02}:{:02} +0000] "GET /a HTTP/1.1" {} 5 "-" "curl/8.5.0"{}'


def read(lines, **options):
    return dl.RequestTrace.read(io.StringIO("".join(f"{line}\n" for line in lines)), **options)


def nginx(ends, status=200):
    return [NGINX.format(*divmod(second, 60), status, end) for second, end in enumerate(ends)]


def objects(fields):
    return [json.dumps({"time_s": second, "url": "/a", **own}) for second, own in enumerate(fields)]


def table(names, cells):
    return read([f"time,duration_ms,{names}", *(f"{second},5,{cell}" for second, cell in enumerate(cells))])


def counts(trace):
    return [trace.summary()[name] for name in ("ok", "failed", "unknown")]


# -- statuses ---------------------------------------------------------------------------------------------


@pytest.mark.parametrize("timeouts", [0, 3, 6, 10])
def test_any_share_of_timeouts_lowers_the_availability(timeouts):
    timeout = "2000,home,Non HTTP response code: java.net.SocketTimeoutException,false"
    lines = [f"{1_700_000_000_001 + 50 * at},{timeout if at < timeouts else '40,home,200,true'}" for at in range(10)]
    trace = read(["timeStamp,elapsed,label,responseCode,success", *lines], key="label", cost="elapsed", cost_unit="ms")
    assert counts(trace) == [10 - timeouts, 0, timeouts]


@pytest.mark.parametrize("status", ["0", "000", "-1", "-", "499"])
def test_a_log_without_any_response_has_no_success(status):
    assert counts(read(nginx([" 0.100"] * 3, status))) == [0, 0, 3]
    assert counts(read(objects([{"status": status, "duration_ms": 5}] * 3))) == [0, 0, 3]


def test_traefiks_failures_count_and_are_no_own_work():
    def line(second, status, ms):
        times = {"StartUTC": f"2024-05-01T12:00:0{second}.5Z", "Duration": ms * 10**6, "OriginDuration": 0}
        return json.dumps({"DownstreamStatus": status, "OriginStatus": 0, "RequestPath": "/a", **times})

    trace = read([line(0, 200, 50), line(1, 502, 1), line(2, 200, 50)])
    assert counts(trace) == [2, 1, 0] and trace.own_work().samples == (0.05, 0.05)
    assert trace.assumptions["status"] == "column 'DownstreamStatus'"


@pytest.mark.parametrize(
    ("names", "cells", "expected"),
    [
        ("status", ["200 OK", "503 Service Unavailable", "200.0"], [2, 1, 0]),
        ("status", ["ok", "KO", "timeout"], [1, 1, 1]),
        ("status", ["error"] * 3, [0, 3, 0]),
        ("responseCode,success", ["200,true", "200,false", ",true"], [2, 1, 0]),
        ("response_code,grpc_status", ["200,OK", "200,Unavailable", "200,-"], [2, 1, 0]),
        ("status,http.status_code", ["info,200", "error,500", "info,0"], [1, 1, 1]),
        ("upstream.status,status", ["502,200", "200,200", "200,499"], [2, 0, 1]),
        ("upstream_status", ['"502, 200"', "502", "504"], [1, 1, 1]),
        ("exception", ["", "ConnectionError('refused')", ""], [2, 1, 0]),
        ("code,error", ["0,refused"] * 3, [0, 3, 0]),
        ("cache_status,code,result", ["0,749,true", "1,533,false", "1,44,true"], [3, 0, 0]),
    ],
)
def test_outcomes_are_read_in_their_usual_forms(names, cells, expected):
    assert counts(table(names, cells)) == expected


@pytest.mark.parametrize(
    ("cells", "message", "expected"),
    [
        (["200", "2OO", "2OO"], r"2 of 3 values of 'status' are no statuses \('2OO'\)", [1, 0, 2]),
        (["200", "", "500"], "1 of 3 requests have no value in 'status'", [1, 1, 1]),
    ],
)
def test_values_that_tell_no_outcome_are_counted(cells, message, expected):
    with pytest.warns(RuntimeWarning, match=message):
        assert counts(table("status", cells)) == expected


@pytest.mark.parametrize("cells", [["0", "0", "0"], ["info", "error", "info"]])
def test_statuses_without_a_certain_meaning_are_no_successes(cells):
    with pytest.raises(dl.ParameterError, match=rf"the 3 values of 'status' \('{cells[0]}'\) may or may not"):
        counts(table("status", cells))


def test_a_column_with_another_role_still_gives_the_statuses():
    columns = {"time": [0, 1], "latency_ms": [5, 5], "status": iter([200, 500])}
    assert counts(dl.RequestTrace.from_columns(columns, key="status")) == [1, 1, 0]


def test_statuses_of_another_length_are_reported():
    with pytest.warns(RuntimeWarning, match="'status' is not used, since its length differs"):
        dl.RequestTrace.from_columns({"time": [0, 1], "latency_ms": [5, 5], "status": [500]})


def test_an_access_log_without_statuses_has_no_failures():
    assert counts(read(['::1 - - [01/May/2024:12:00:00 +0000] "GET /a HTTP/1.1" rt=0.100'])) == [1, 0, 0]


def test_a_history_keeps_its_outcomes():
    load = (pool := dl.LoadBalancer(1, capacity=2, seed=1)).workload(rate=300, limit=50)
    pool.run()
    for columns in load.columns, pd.DataFrame(load.columns).replace({"status": {0: "ok", 1: "fail"}}):
        trace = dl.RequestTrace.from_columns(columns, key=None)
        assert 0 < trace.summary().availability == load.summary().availability < 1


# -- fields that begin late -------------------------------------------------------------------------------


@pytest.mark.parametrize("late", [{"status": 500}, {"res": {"statusCode": 500}}, {"success": False}], ids=str)
def test_a_status_that_begins_after_the_first_lines_is_read(late):
    fields = [{"duration_ms": 5, "res": {"size": 0}}] * 1_100 + [{"duration_ms": 5, **late}] * 2
    with pytest.warns(RuntimeWarning, match="1,100 of 1,102 requests have no value in"):
        assert counts(read(objects(fields))) == [0, 2, 1_100]


def test_costs_that_begin_after_the_first_lines_are_read_or_refused():
    with pytest.warns(RuntimeWarning, match="1,100 of 1,102 requests have no value in 'duration_ms'"):
        assert read(objects([{"duration_ms": None}] * 1_100 + [{"duration_ms": 5}] * 2)).summary().mean == 0.005
    assert read(objects([{"duration_ms": None}] * 3)).costs is None
    logs = [nginx([early] * 1_100 + [late] * 2) for early, late in (("", " 0.100"), (" -", " 0.100"), ("", " rt=0.1"))]
    for lines in *logs, objects([{}] * 1_100 + [{"duration_ms": 5}] * 2):
        with pytest.raises(dl.ParameterError, match="2 values of '.*' may be costs"):
            _ = read(lines).costs
        assert read(lines, cost=None).costs is None


def test_a_list_of_dicts_may_lack_fields_in_its_first_row():
    rows = [{"time": 0}, {"time": 1, "status": 500, "latency_ms": 5, "user": "ann", "url": "/a"}]
    with pytest.warns(RuntimeWarning, match="1 of 2 requests have no value"):
        trace = dl.RequestTrace.from_columns(rows)
    assert counts(trace) == [0, 1, 1]
    with pytest.raises(dl.ParameterError, match="1 values of 'url' may be keys"):
        _ = trace.keys


# -- missing durations ------------------------------------------------------------------------------------


@pytest.mark.parametrize("missing", [" -", ""])
def test_a_missing_duration_of_a_log_with_end_times_is_the_median(missing):
    with pytest.warns(RuntimeWarning, match="30 of 50 requests have no value in 'request_time'"):
        trace = read(nginx([" 0.200" if second % 5 < 2 else missing for second in range(50)]))
    for copy in trace, pickle.loads(pickle.dumps(trace)), trace.without("costs"):
        assert copy.latency.values.tolist() == [0.2] * 50 and copy.summary().p50 == 0.2
    assert trace.times.tolist() == list(range(50)) and set(trace.own_work().samples) == {0.2}


def test_a_total_duration_that_is_missing_or_garbled_is_reported():
    def lines(total):
        return ["time;service_time_ms;latency_ms", "0;1;20,5", f"1;1;{total}"]

    with pytest.warns(RuntimeWarning, match="1 of 2 requests have no value in 'latency_ms'; .* median latency"):
        assert read(lines("-")).summary().mean == 0.0205
    with pytest.warns(RuntimeWarning, match="costs also serve as latencies, since 'latency_ms' .* line 3"):
        read([it.replace("service", "upstream_service") for it in lines("long")])


def test_a_masked_cost_and_a_json_cost_of_minus_one_are_missing():
    with pytest.warns(RuntimeWarning, match="1 of 2 requests have no value"):
        assert dl.RequestTrace([0, 1], costs=np.ma.array([0, 2], mask=[True, False])).costs.tolist() == [2, 2]
    with pytest.warns(RuntimeWarning, match="1 of 2 requests have no value"):
        assert read(objects([{"duration_ms": -1}, {"duration_ms": 2}])).costs.tolist() == [0.002] * 2


# -- quotes -----------------------------------------------------------------------------------------------

AGENTS = ["curl/8", '"Mozilla/5.0', "curl/8", 'Mozilla/5.0"', "curl/8"]
W3C = "#Fields: date time cs-uri-stem cs(Referer) cs(User-Agent) time-taken"


@pytest.mark.parametrize("separator", [" ", "\t"])
def test_no_quote_joins_the_lines_of_a_format_without_quoting(separator):
    rows = [f"2024-05-01 12:00:0{at} /{at} - {agent} {10 + at}" for at, agent in enumerate(AGENTS)]
    for header in W3C, "date time url referer agent duration".replace(" ", separator):
        trace = read([header, *(row.replace(" ", separator) for row in rows)], cost_unit="ms")
        assert trace.keys == [f"/{at}" for at in range(5)] and (trace.costs * 1_000).tolist() == [10, 11, 12, 13, 14]


def test_a_w3c_log_may_quote_its_fields_and_a_short_row_is_counted():
    rows = ['2024-05-01 12:00:01 "/a b" - "my agent" 7', '#Remark: "', '2024-05-01 12:00:02 /c "x y" 7']
    assert read([W3C, *rows], cost_unit="ms").keys == ["/a b", "/c"]
    with pytest.warns(RuntimeWarning, match="skipped 1 of 3 lines.* line 5"):
        assert len(read([W3C, *rows, "2024-05-01 12:00:03 - curl 7"], cost=None, logged_at="start")) == 2


def test_quotes_that_enclose_rows_of_a_csv_file_are_refused():
    lines = ["time,agent,url", *(f"{at},{agent},/a" for at, agent in enumerate(AGENTS))]
    with pytest.raises(dl.TraceError, match="line 3 has a quoted cell with lines .*malformed='skip'"):
        read(lines)
    assert len(read(lines, malformed="skip")) == 3


# -- PostgreSQL -------------------------------------------------------------------------------------------


def postgres(*lines, log_format=POSTGRES):
    start = "2024-05-01 12:00:0{}.250 UTC [{}] LOG:  duration: {} ms  {}: select $1"
    return read([start.format(at, *line) for at, line in enumerate(lines)], log_format=log_format, key=None)


@pytest.mark.parametrize("log_format", [POSTGRES, POSTGRES.replace("%P", "%{id}n").replace(" %{sql}", "  %{a}n: %{b}")])
def test_a_prepared_query_counts_once_with_the_sum_of_its_durations(log_format):
    phases = ("parse <unnamed>", "bind <unnamed>", "execute <unnamed>")
    lines = [(pid, ms, phase) for phase in phases for pid, ms in ((7, 1), (8, 10))]
    trace = postgres(*lines, (7, 2, "statement"), log_format=log_format)
    assert (trace.costs.tolist(), trace.times.tolist()) == ([0.003, 0.03, 0.002], [0, 1, 2])


def test_the_lines_of_a_query_that_was_not_executed_are_counted():
    with pytest.warns(RuntimeWarning, match="skipped 3 of 5 lines .* line 1: 'parse S'"):
        trace = postgres((7, 9, "parse S"), (7, 9, "bind S"), (7, 1, "bind S"), (7, 2, "plan"), (7, 2, "execute S"))
    assert trace.costs.tolist() == [0.003]
