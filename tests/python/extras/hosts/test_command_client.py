"""Tests of hosts whose client is a command."""

import sys

import pytest

import distlab as dl
from support import tiny_store
from support.processes import needs_virtual_clock

pytestmark = needs_virtual_clock

PRELUDE = """
read setup
ok() { echo "{\\"id\\": $1, \\"type\\": \\"ok\\", \\"value\\": $2}"; }
"""


def shell_client(script):
    programs = {"n1": lambda: None, "n2": lambda: None, "a": None, "b": None}
    return dl.Hosts(programs, client=["sh", "-c", PRELUDE + script], timeout="1s", seed=1)


def outcome(hosts, call=("read", "x"), host="a"):
    op = hosts.call(host, call)
    assert hosts.run_until(op)
    return op.status, op.result


def test_a_client_reads_its_setup_and_then_requests():
    with shell_client('read request; ok 1 "[$setup, $request]"; read end') as hosts:
        for name, node in [("a", "n1"), ("b", "n2"), ("n2", "n2")]:
            setup = {"name": name, "node": node, "nodes": ["n1", "n2"]}
            request = {"id": 1, "f": "any", "args": ["x", [1, 2]]}
            assert outcome(hosts, ("any", "x", (1, 2)), name) == ("ok", [setup, request])


def test_responses_may_come_in_any_order_and_in_pieces():
    script = """read x; read x; read x; ok 3 30; echo; printf '{"id": 2, "ty'; sleep 0.1
    echo 'pe": "fail", "error": "no leader"}'; echo '{"id": 1, "type": "info"}'; read end"""
    with shell_client(script) as hosts:
        ops = [hosts.call("a", ("read", "x")) for _ in range(3)]
        hosts.run_for("0.5s")
        assert [(op.status, op.result) for op in ops] == [("info", None), ("fail", None), ("ok", 30)]
        assert "read ended with fail: no leader" in hosts.log("a")


def test_a_late_response_is_not_taken_for_that_of_the_next_request():
    with shell_client("read x; read x; ok 2 20; read x; ok 1 10; sleep 0.1; ok 3 30; read end") as hosts:
        late = hosts.call("a", ("read", "x"))
        assert outcome(hosts) == ("ok", 20)
        assert outcome(hosts.run_for("2s")) == ("ok", 30)
        assert (late.status, late.result) == ("info", None)


def test_a_stuck_client_is_replaced_and_its_requests_are_indeterminate():
    script = "read x; if test -e started; then sleep 0.8; ok 1 2; else :>started; sleep 1.2; :>late; ok 1 1; fi; read x"
    with shell_client(script) as hosts:
        first = hosts.call("a", ("read", "x"))
        assert (outcome(hosts.run_for("0.5s")), first.status, hosts.now) == (("info", None), "info", 1)
        assert outcome(hosts) == ("ok", 2)
        assert hosts.execute("a", ["ls"]).stdout.split() == ["started"]


def test_a_crashed_host_starts_a_new_client():
    with shell_client("read x; ok 1 5; read x") as hosts:
        assert outcome(hosts) == outcome(hosts.crash("a").recover("a")) == ("ok", 5)


@pytest.mark.parametrize(("script", "advice"), [("sed s/a/b/", "flush"), ("printf {}; sleep 9", "lacks a newline")])
def test_a_client_that_never_responds_is_named(script, advice):
    with shell_client(script) as hosts:
        assert outcome(hosts) == ("info", None)
        [(host, error)] = hosts.errors
        assert host == "a"
        assert advice in str(error)


@pytest.mark.parametrize(
    ("script", "problem"),
    [
        ("echo connected; sleep 9", "'connected'.*standard error"),
        ("ok 1 1; ok 1 2; sleep 9", "no response yet"),
        ("head -c 1100000 /dev/zero; sleep 9", "longer than"),
        ("echo broken >&2; exit 3", "(?s)status 3.*broken"),
        ("exit 0", "status 0"),
    ],
)
def test_a_broken_client_stops_the_run(script, problem):
    with shell_client(script) as hosts, pytest.raises(dl.LiveError, match=problem):
        outcome(hosts), hosts.run_for("1s")


def test_extreme_values_reach_the_history():
    nested = "[" * 32 + "]" * 32
    with shell_client(f"read x; ok 1 {2**70}; read x; ok 2 '{nested}'; read x") as hosts:
        assert outcome(hosts) == ("ok", 2**70)
        assert str(outcome(hosts)[1]) == nested
        assert len(hosts.history) == 2


def test_an_indeterminate_transaction_may_have_taken_effect():
    script = """read x; echo '{"id": 1, "type": "%s"}'; read x; ok 2 '[["r", "x", 1]]'; read x"""
    for status, is_valid in [("info", True), ("fail", False)]:
        with shell_client(script % status) as hosts:
            outcome(hosts, ("txn", [("w", "x", 1)]))
            outcome(hosts, ("txn", [("r", "x", None)]))
            assert hosts.history.check("serializable").ok is is_valid


@pytest.mark.thorough
@pytest.mark.parametrize("bug", ["none", "no-sync"])
@pytest.mark.parametrize("kind", ["update", "append"])
def test_an_open_loop_shows_lost_writes_and_repeats(bug, kind):
    program = [sys.executable, "-IS", tiny_store.__file__]
    with dl.Hosts({"n1": [*program, "serve", "80", bug]}, client=[*program, "client"], seed=1) as hosts:
        load = hosts.run_for("1s").workload(clients=2, rate=40, keys=4, mix={"read": 2, kind: 1}, until="3s")
        hosts.at("2s").crash("n1", duration="0.1s").run(until="5s")
        assert load.counts()["ok"] > 40
        assert hosts.history.check("linearizable").ok is (bug == "none")
        hosts.again().close()
