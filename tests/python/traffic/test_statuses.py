"""A column gives statuses only if their meaning is certain, and a trace names its column of latencies."""

import io
import json
import pickle

import pytest

import distlab as dl
from support.drawn_logs import HTTPLOG
from support.drawn_statuses import HAPROXY_LINE, read, trial
from support.tiers import scaled

FORMS = ("table", "csv", "json")


def outcomes(trace):
    return "".join("+-?"[outcome] for outcome in trace._statuses)


def test_no_change_to_a_log_is_misread_in_silence():
    trials = [(*trial(seed), seed) for seed in range(scaled(300, 10_000))]
    assert [found for found in trials if found[0] == "misread"] == []
    assert 4 * sum(found[0] == "right" for found in trials) > len(trials)


def test_values_with_one_reading_need_no_option():
    for name, cells, expected in [
        ("error", ["OK", "NOERROR", "Success"], "+++"),
        ("error", ["NOERROR", "SERVFAIL"], "+-"),
        ("error", ["", "went boom", "no route to host", "expected 200 OK, got 503", r"\N"], "+---+"),
        ("error", [None, "no healthy upstream", "'NoneType' object is odd", "not ok", "non 200"], "+----"),
        ("error", [0, 110, 204], "+--"),
        ("error", ["", *(f"connection {at} refused" for at in range(300)), "OK"], "+" + "-" * 300 + "+"),
        ("error_code", [0, 110, None], "+-+"),
        ("errno", [0, 104], "+-"),
        ("exit_code", [0, 0], "++"),
        ("is_error", ["f", "t"], "+-"),
        ("failed", ["N", "Y"], "+-"),
        ("success", ["t", "f"], "+-"),
        ("status", ["OK", "ABORTED", "UNAVAILABLE"], "++-"),
    ]:
        assert {outcomes(read({name: cells}, form)) for form in FORMS} == {expected}, cells


def test_doubtful_values_give_no_statuses_until_the_successes_are_named():
    for name, *cells in [
        ("error", "kein Fehler", "Abbruch"),
        ("error", 200, 500),
        ("error", 0.0, 0.25),
        ("failed", "nein", "ja"),
        ("status", "ok", "degraded"),
        ("status", "ok", "aborted"),
        ("status", 0, 137),
        ("response_code", 0, -1),
        *((name, 0, 1) for name in ("exit_code", "exitStatus", "returncode", "rc")),
    ]:
        for form in FORMS:
            trace = read({name: cells}, form)
            with pytest.raises(dl.ParameterError, match=f"status='{name}' with success="):
                pickle.loads(pickle.dumps(trace)).summary()
            assert "status=" in repr(trace) and outcomes(read({name: cells}, form, status=None)) == "++"
            assert outcomes(read({name: cells}, form, status=name, success=cells[0])) == "+-"
            with pytest.raises(dl.ParameterError, match="success="):
                read({name: cells}, form, status=name)


def test_any_column_can_be_named():
    columns = {"rc": [200.0, 404.0, 504.0], "success": [False] * 3, "why": [None, "x", ""]}
    assert outcomes(read(columns, status="rc")) == "++?"
    assert outcomes(read(columns, "csv", status=3, success=range(200, 400))) == "+-?"
    assert outcomes(read(columns, "json", status="why", success="")) == "+-+"
    with pytest.raises(dl.ParameterError, match="no value of 'rc'"):
        read(columns, status="rc", success="fine").summary()


def test_a_named_field_may_begin_late():
    rows = [{"time": at, "latency_ms": 5, **({"why": "boom"} if at > 1_100 else {})} for at in range(1_102)]
    trace = dl.RequestTrace.read(io.StringIO("\n".join(map(json.dumps, rows))), status="why", success="")
    assert outcomes(trace) == "+" * 1_101 + "-"


def test_bad_options_are_refused_by_name():
    bad = [{"status": status} for status in ("nope", 9, 1.5, ["rc"])] + [{"success": 0}, {"status": None, "success": 0}]
    for options in bad + [{"status": "rc", "success": success} for success in ([], [[0]], {0: "ok"}, len)]:
        for form in FORMS:
            with pytest.raises((dl.ParameterError, dl.ParameterTypeError), match=f"^{[*options][-1]}"):
                read({"rc": [0, 1]}, form, **options)


def test_two_columns_agree_or_are_refused():
    assert outcomes(read({"error": ["", "went boom", ""], "timed_out": [0, 0, 1]})) == "+--"
    assert outcomes(read({"status": [200, 404, 500], "error": ["", "not found", ""]})) == "++-"
    with pytest.raises(dl.ParameterError, match="1 of 2 requests are successes by 'status', but not by 'error'"):
        read({"status": ["done", "done"], "error": ["", "boom"]}).summary()


def test_haproxys_termination_states_count_in_every_form_of_its_log():
    ends = {
        "+": "200 ----|200 --NI|302 LR--|403 PR--",
        "-": "500 ----|200 SD--|200 PD--|200 DD--|200 KD--|503 sQ--|502 SH--",
        "?": "400 CH--|200 CDVN|200 cD--|200 sD--|504 sH--|-1 CR--",
    }
    rows = [(*end.split(), outcome) for outcome, listed in ends.items() for end in listed.split("|")]
    codes, states, expected = zip(*rows, strict=True)
    clf = '::1 - - [01/May/2024:12:00:{:02} +0000] "GET /a HTTP/1.1" {} 5 "" "" 9 0 "web" "app" "s1" 0 0 0 5 9 {} 1 1\n'
    for line, options in [
        (HAPROXY_LINE, {}),
        (HAPROXY_LINE, {"status": "status"}),
        ("May  1 12:00:00 lb haproxy[7]: " + HAPROXY_LINE.replace(" - - ", " "), {}),
        (HAPROXY_LINE, {"log_format": HTTPLOG}),
        (HAPROXY_LINE.replace("- {}", '- "{:.2}"'), {"log_format": HTTPLOG.replace("%tsc", "%{+Q}ts")}),
        (clf, {"cost": "field13", "cost_unit": "ms"}),
    ]:
        text = "".join(line.format(at, *row) for at, row in enumerate(rows))
        assert outcomes(dl.RequestTrace.read(io.StringIO(text), **options)) == "".join(expected), (line, options)
    for form, name in zip(FORMS, ("termination_state", "tsc", "haproxy.term_state"), strict=True):
        assert outcomes(read({name: states, "status": codes}, form)) == "".join(expected)
    assert outcomes(read({"state": ["SC", "SD"], "status": [200, 200]})) == "++"


def test_a_latency_beyond_the_cost_is_named_and_explained():
    log = dl.RequestTrace.read(io.StringIO("".join(HAPROXY_LINE.format(at, 200, "----") for at in range(9))))
    assert log.assumptions["latency"] == "column 'duration'" and "duration" not in log.assumptions["ignored"]
    pool = dl.LoadBalancer(1, network=dl.Network(latency=0))
    replay = pool.workload(trace=log)
    pool.run()
    assert "only 56%" in repr(log.summary(against=replay)) and "56%" not in repr(log.summary(against=log))
    assert "latency" not in dl.RequestTrace.from_columns({"time": [0], "work": [0.1]}).without("costs").assumptions
