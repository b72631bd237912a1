"""The calls, faults and arguments that live clusters refuse."""

import pickle
import sys

import pytest

import distlab as dl
from distlab.extras.live import hosts
from support.tiers import slow


@pytest.fixture(scope="module")
def raft():
    with dl.Raft(2).live() as raft:
        yield raft


FAULTS = [
    "crash('n0', torn=True)", "crash('n0', corrupt=True)", "slow('n0', factor=2)", "disk_slow('n0', factor=2)",
    "corrupt(0.1)", "omit('n0', send=1)", "lie('n0', slight=True)", "lie('n0', print)", "skew('n0', drift_ppm=1)",
    "wander('n0')", "freeze('n0')", "thaw('n0')", "disk_lies('n0')", "disk_full('n0')", "service('1ms')",
    "script_messages('n0', 'n1', ['lost'])", "slow('leader', factor=2)",
]  # fmt: skip
CALLS = [
    "fork()", "save()", "step()", "explore()", "fingerprint", "fingerprint_of(['n0'])", "watch()", "live()", "run()",
    "again()", "replay([])", "snapshot()", "pending()", "messages", "deliver()", "settle()", "edit('n0')", "tick('n0')",
    "inject('n0', 'n1', 1)", "campaign('n0')", "send_heartbeats('n0')", "set_state('n0', term=9)", "durable_index('n0')",
    "set_timing('n0', heartbeat='1ms')", "client('ann').session().register()", "__setattr__('manual', True)",
    *(f"nemesis({it!r}, until='1h')" for it in ("torn_crash", "omit", "corrupt", "disk_slow", "clock_drift")),
]  # fmt: skip


@pytest.mark.parametrize("code", [*CALLS, *FAULTS, *(f"at('1h').{it}" for it in FAULTS)])
def test_a_feature_of_simulations_is_refused_with_a_reason(raft, code):
    with pytest.raises(dl.LiveError, match="is not available"):
        eval(f"raft.{code}")
    assert raft.up("n0")


def test_only_servers_have_processes(raft):
    for name in ("nobody", raft.client("ann").name, ["n0"]):
        with pytest.raises(dl.UnknownNode):
            raft.process(name)


def test_a_closed_cluster_cannot_run_or_change():
    with dl.Raft(1).live() as raft:
        raft.client("ann")
    raft.close()
    assert raft.process("n0")["pid"] is None
    calls = "run_for(1) crash('n0') client('bob') client('ann').get('x') workload() add_server('x') calibrate()"
    for code in calls.split():
        with pytest.raises(dl.LiveError, match="closed"):
            eval(f"raft.{code}")


@pytest.mark.parametrize(
    ("code", "text"),
    [
        ("run_for('1ms')", "has not run"),
        ("workload()", "a workload"),
        ("client('ann').put('x', 1)", "call"),
        ("set_state('n0', term=3)", "set_state"),
        ("set_timing('n0', heartbeat='1ms')", "edit"),
        ("watch()", "check_invariants"),
        ("disk_full('n0')", "disk_full"),
        ("at(1).freeze('n0')", "clock_freeze"),
        ("at(1).script_messages('n0', 'n1', ['lost'])", "script_messages"),
    ],
)
def test_a_change_of_the_original_is_never_silently_lost(code, text):
    original = dl.Raft(2)
    eval(f"original.{code}")
    with pytest.raises(dl.LiveError, match=text):
        original.live()


@pytest.mark.parametrize(
    ("action", "text"),
    [
        (lambda: dl.Raft(manual=True).live(), "manual"),
        (lambda: dl.Chain(check_invariants=True).live(), "check_invariants"),
        (lambda: pickle.loads(pickle.dumps(dl.Raft())).live(), "loaded"),
        (lambda: dl.Dynamo().join("new").live(), "membership change"),
        (lambda: dl.Raft(101).live(), "at most 100"),
        (lambda: dl.Swim().live(), "Swim has not been tested"),
        slow(lambda: dl.Hosts({"a": None}).live(), "Hosts has not been tested"),
        (lambda: dl.Raft().calibrate(), "live"),
        (lambda: dl.Raft().process("n0"), "live"),
    ],
)
def test_an_unsuitable_simulation_is_refused(action, text):
    with pytest.raises(dl.LiveError, match=text):
        action()


@pytest.mark.parametrize(
    "host",
    [
        *((it, [sys.executable]) for it in ("0.0.0.0", "::", "::ffff:0.0.0.0", "", "0", "localhost", "224.0.0.1", 1)),
        *(("127.0.0.1", it) for it in ("python3", [], [1], ["no-such-program"], [sys.executable, "\0"])),
        "127.0.0.1",
    ],
)
def test_an_invalid_host_is_refused(host):
    with pytest.raises((dl.ParameterError, dl.ParameterTypeError), match=r"hosts\['n0'\]"):
        hosts.checked_hosts({"n0": host}, ["n0"])


def test_hosts_must_be_nodes_that_can_reach_each_other(monkeypatch):
    host = ("127.0.0.1", [sys.executable])
    with pytest.raises(dl.UnknownNode):
        dl.Raft(2).live(hosts={"n2": host})
    monkeypatch.setattr(hosts, "remote_address", lambda addresses: addresses[0])
    with pytest.raises(dl.ParameterError, match="give every node a host"):
        dl.Raft(2).live(hosts={"n0": host})
