"""A column with two readings is refused where it is used, and the option that the error names settles it."""

import io
import json
import pickle

import pytest

import distlab as dl


def read(lines, **options):
    return dl.RequestTrace.read(io.StringIO("".join(f"{line}\n" for line in lines)), **options)


def nginx(rest):
    return [f'192.0.2.1 - - [01/May/2024:12:00:0{s} +0000] "GET /a HTTP/1.1" 200 5 "-" "curl" {rest}' for s in range(9)]


def caddy(duration):
    request = {"remote_ip": "192.0.2.1", "method": "GET", "uri": "/a"}
    return [json.dumps({"ts": 1714564800.5 + s, "request": request, "duration": duration}) for s in range(9)]


@pytest.mark.parametrize("end", [600_000, 3_600_000])
def test_integer_times_that_span_days_may_have_another_unit(end):
    times = range(0, end + 1, 1_000)
    for lines in ["timestamp", *times], [json.dumps({"timestamp": time}) for time in times]:
        with pytest.raises(dl.ParameterError, match="days if 'timestamp' is in seconds.*unit='ms'"):
            dl.Raft(3).workload(trace=read(lines))
        assert read(lines, unit="s").times[-1] == end
        assert read(lines, unit="ms").times[-1] == end / 1_000


@pytest.mark.parametrize(
    "lines", [["time_s", 0, 864_000], ["time", "0h", "240h"], ["time", 1_700_000_000, 1_700_864_000]]
)
def test_a_long_trace_with_a_known_unit_is_not_doubted(lines):
    assert read(lines).times[-1] == 864_000


def test_equal_bursts_are_spread_with_a_warning():
    times = [second for second in range(10) for _ in range(50)]
    with pytest.warns(RuntimeWarning, match="spread=False"):
        assert read(["time", *times]) == read(["time", *times], spread=True)
    assert read(["time", *times], spread=False).times.tolist() == times


@pytest.mark.parametrize(("duration", "unit"), [(83_000_000, "ns"), (83, "ms")])
def test_whole_durations_of_caddy_may_have_another_unit(duration, unit):
    for figure in "times", "costs":
        with pytest.raises(dl.ParameterError, match="'duration'.*cost_unit="):
            getattr(read(caddy(duration)), figure)
    assert read(caddy(duration), cost_unit=unit).costs == pytest.approx(read(caddy(0.083)).costs)


@pytest.mark.parametrize(
    ("rest", "field"),
    [("0.000 0.079 0.080 0.081", "field7"), ("90 2.500 shop-80 - 192.0.2.9:80 512 0.080 200 5f2c", "field11")],
)
def test_several_unnamed_decimals_are_listed(rest, field):
    with pytest.raises(dl.ParameterError, match=f"cost=.*'{field}'"):
        _ = read(nginx(rest)).costs
    assert read(nginx(rest), cost=field).costs[0] == 0.08


def test_doubtful_costs_stop_only_what_uses_them():
    trace = read(nginx("1500"))
    assert "costs with two readings" in repr(trace) and len(trace.times) == 9
    dl.Raft(3).workload(trace=trace)
    dl.LoadBalancer(2, work="3ms").workload(trace=trace)
    dl.LoadBalancer(2).workload(trace=trace.without("costs"))
    copy = pickle.loads(pickle.dumps(trace))
    for use in (
        copy.summary,
        copy.own_work,
        trace.without("costs").summary,
        lambda: dl.LoadBalancer(2).workload(trace=copy),
    ):
        with pytest.raises(dl.ParameterError, match="microseconds.*cost_unit='us'"):
            use()


def test_doubtful_times_leave_the_latencies_and_the_keys():
    trace = read(["end_time,url,duration_ms", "2,/a,500", "3,/a,700"], time="end_time")
    assert "times with two readings" in repr(trace) and trace.latency.mean() == pytest.approx(0.6)
    dl.Raft(3).workload(rate=5, keys=trace)
    with pytest.raises(dl.ParameterError, match="start or the end.*logged_at="):
        trace.summary()


def test_doubtful_statuses_leave_the_replay():
    trace = read(["time,work_ms,error", "0,5,", "1,5,cached"])
    dl.LoadBalancer(2, cores=1, workers=4).workload(trace=trace)
    for use in trace.summary, trace.own_work, lambda: trace.latency:
        with pytest.raises(dl.ParameterError, match=r"'cached' in 'error' may be a failure or a success.*success="):
            use()


def test_many_lines_that_may_be_requests_are_refused():
    others = [f"2024-05-01 12:01:0{second} GET /a 200" for second in range(3)]
    with pytest.raises(dl.TraceError, match="3 of those may be requests in another format.*malformed='skip'"):
        read(nginx("") + others)
    errors = ['2024/05/01 12:00:00 [error] 7#7: open() failed, request: "GET /a HTTP/1.1"', "starting worker"] * 9
    for lines, options in (others, {"malformed": "skip"}), (others[:1], {}), (errors, {}):
        with pytest.warns(RuntimeWarning, match=f"skipped {len(lines)} of"):
            assert len(read(nginx("") + lines, **options)) == 9


@pytest.mark.parametrize("prefix", ["", "May  1 12:00:00 lb haproxy[7]: "])
def test_the_cost_in_a_log_of_haproxy_is_the_servers_response_time(prefix):
    rest = 'web app/s1 1/2/3/86/+95 200 49 - - ---- 3/3/2/2/0 0/0 "GET /a HTTP/1.1"'
    lines = [f"{prefix}192.0.2.1:39000 [01/May/2024:12:00:0{s}.412] {rest}" for s in range(9)]
    assert read(lines).costs.tolist() == [0.086] * 9
    assert read(lines, cost="duration").costs.tolist() == [0.095] * 9


@pytest.mark.parametrize("name", ["latency", "Duration (s)", "response_time"])
def test_a_pool_takes_a_doubtful_column_for_service_times_only_if_told(name):
    table = {"time": [0, 1], "url": ["/a", "/b"], name: [0.25, 0.25]}
    for trace in table, read([f"time,{name}", "0,0.25"]).without("keys"):
        with pytest.raises(dl.ParameterError, match=f"column '{name[:7]}.* service time.*cost='trace'"):
            dl.LoadBalancer(4).workload(trace=trace)
    with pytest.raises(dl.ParameterError, match="service time"):
        dl.compare_policies(["random"], trace=table)
    dl.LoadBalancer(4).workload(trace=table, cost="trace")
    settled = [dl.RequestTrace.from_columns(table, cost=cost) for cost in (None, name)]
    for trace in *settled, {"time": [0], "service_time": [0.25]}, read(caddy(0.083)):
        dl.LoadBalancer(4).workload(trace=trace)
