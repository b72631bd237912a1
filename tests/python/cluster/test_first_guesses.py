"""The calls that new users guess either work, or fail with an error that names the right call."""

import math
import pickle

import numpy as np
import pytest

import distlab as dl

TIMED = {
    "crash": (("n0", "n1"), {}, lambda on: on.recover("n0", "n1")),
    "wipe": (("n0", "n1"), {}, lambda on: on.recover("n0").recover("n1")),
    "pause": (("leader",), {}, lambda on: on.resume("leader")),
    "slow": (("n0", "n1"), {"extra": "5ms"}, lambda on: on.slow("n0", "n1")),
    "partition": ((["n0"],), {}, lambda on: on.heal()),
    "cut": (("n0", "n1"), {"oneway": True}, lambda on: on.restore_link("n0", "n1", oneway=True)),
    "isolate": (("n0", "n1"), {}, lambda on: on.heal()),
    "degrade_link": (("n0",), {"loss": 0.5}, lambda on: on.degrade_link("n0", loss=0)),
    "corrupt": ((0.5, "n0"), {}, lambda on: on.degrade_link("n0", corrupt=0)),
    "omit": (("n0",), {"send": 0.5, "peer": "n1"}, lambda on: on.omit("n0", peer="n1")),
    "lie": (("n1",), {"replay": True, "peer": "n0"}, lambda on: on.lie("n1", peer="n0")),
    "freeze": (("n0", "n1"), {}, lambda on: on.thaw("n0", "n1")),
    "disk_lies": (("n0",), {}, lambda on: on.disk_lies("n0", 0)),
    "disk_slow": (("n0", "n1"), {"extra": "5ms"}, lambda on: on.disk_slow("n0", "n1")),
    "disk_full": (("n0",), {}, lambda on: on.disk_full("n0", False)),
}


@pytest.mark.parametrize("verb", TIMED)
def test_a_duration_schedules_the_repair(verb):
    arguments, options, repair = TIMED[verb]
    by_hand, scheduled, at_once = (dl.Raft(3, seed=1) for _ in range(3))
    repair(getattr(by_hand.at("1s"), verb)(*arguments, **options).at("1.5s"))
    getattr(scheduled.at("1s"), verb)(*arguments, **options, duration="0.5s")
    getattr(at_once.run(until="1s"), verb)(*arguments, **options, duration="0.5s")
    plans = [it._run_record().plan for it in (scheduled, at_once)]
    if verb != "partition":
        plans.append(getattr(dl.Plan().at("1s"), verb)(*arguments, **options, duration="0.5s").plan)
    assert plans[1:] == plans[:-1]
    assert {(begin, end) for begin, end, _ in plans[1].episodes} == {(1.0, 1.5)}
    assert scheduled.run(until="2s")._world.fault_log() == by_hand.run(until="2s")._world.fault_log()


def test_a_crashed_leader_is_the_node_that_restarts():
    raft = dl.Raft(3, seed=1).run(until="1s")
    leader = raft.leader
    raft.crash("leader", duration="1s").run(until="1.9s")
    assert raft.leader not in (leader, None) and not raft.up(leader)
    assert raft.run(until="2s").up(leader) and raft.again().fingerprint == raft.fingerprint


def test_no_node_crashes_if_one_name_is_wrong():
    raft = dl.Raft(3)
    for target in (raft, raft.at("1s")):
        with pytest.raises(dl.UnknownNode, match="n7"):
            target.crash("n0", "n7")
    assert raft.run(until="2s").up("n0")


def test_one_group_is_cut_off_from_the_other_servers():
    raft, both = dl.Raft(4), dl.Raft(4)
    raft.client("ann")
    assert raft.partition(["n0", "n1"]).cuts == both.partition(["n0", "n1"], ["n2", "n3"]).cuts != []


@pytest.mark.parametrize(
    ("guess", "advice"),
    [
        (lambda raft: raft.crash("n0", at="2s"), r"crash\(\) got .* 'at': schedule it with at\('2s'\)\.crash"),
        (lambda raft: raft.at("1s").pause("n0", until="2s"), "use duration="),
        (lambda raft: raft.crash("n0", duraton="2s"), "did you mean duration="),
        (lambda raft: raft.crash("n0", duration=0), "^duration: "),
        (lambda raft: raft.crash(["n0", "n1"]), r"crash\(\*nodes\)"),
        (lambda raft: raft.skew("n0", offset="1s", duration="1s"), r"opposite call with at\(time\)"),
        (lambda raft: raft.slow("n0", duration="1s"), "factor= or extra="),
        (lambda raft: raft.partition(raft.nodes), "leaves out some node"),
        (lambda raft: raft.partition("n0", "n1"), r"such as \['n0', 'n1'\]"),
        (lambda raft: dl.Plan().at(1).partition(["n0"]), "a plan does not know the other nodes"),
        (lambda raft: raft.workload(duration="5s"), r"Raft.workload\(\) .* until='5s'"),
        (lambda raft: raft.workload(rps=100), "rate=100"),
        (lambda raft: raft.nemesis("crash", duration="5s"), "until='5s'"),
        (lambda raft: raft.run(duration="5s"), r"run_for\('5s'\)"),
        (lambda raft: dl.Bank().workload(reads=0.9), "^reads: a workload of Bank does not use it: leave out reads=0.9"),
    ],
)
def test_a_wrong_argument_is_refused_with_the_right_one(guess, advice):
    raft = dl.Raft(3)
    with pytest.raises((dl.ParameterError, dl.ParameterTypeError), match=advice):
        guess(raft)
    assert len(raft._run_record().plan) == 0


@pytest.mark.parametrize(
    ("guess", "advice"),
    [
        (lambda raft, load: raft.restart, r"recover\("),
        (lambda raft, load: raft.at("1s").restart, r"duration="),
        (lambda raft, load: raft.colour, "^'Raft' object has no attribute 'colour'$"),
        (lambda raft, load: load.availability, r"summary\(\).availability"),
        (lambda raft, load: load.to_frame, r"to_pandas\(\)"),
        (lambda raft, load: load.p99, "latency.p99"),
        (lambda raft, load: load.latency.percentile, r"p99 .* quantile\(0.99\)"),
        (lambda raft, load: load.latency.p75, r"quantile\(0.99\)"),
        (lambda raft, load: load.latency.describe, r"summary\(\)"),
        (lambda raft, load: load.latency.colour, "^'Latency' object has no attribute 'colour'$"),
    ],
)
def test_a_wrong_name_is_refused_with_the_right_one(guess, advice):
    raft = dl.Raft(3)
    with pytest.raises(AttributeError, match=advice):
        guess(raft, raft.workload())


def test_a_log_normal_has_its_median_and_p99():
    network = dl.Network(latency=(delay := dl.LogNormal(median="10ms", p99="80ms")))
    assert delay.sigma == pytest.approx(math.log(8) / 2.3263, rel=1e-4) and pickle.loads(pickle.dumps(delay)) == delay
    echoes = dl.Cluster.of([{"echo": {}}] * 2, network=network, trace="full")
    echoes.call("n0", {"echo": {"ping": {"to": "n1", "count": 5_000}}})
    trace = echoes.run().trace
    sent = {row["id"]: row["time"] for row in trace.rows("send")}
    delays = [row["time"] - sent[row["id"]] for row in trace.rows("deliver")]
    assert np.quantile(delays, [0.5, 0.99]) == pytest.approx([0.01, 0.08], rel=0.15)


@pytest.mark.parametrize("options", [{}, {"sigma": 1, "p99": "1s"}, {"p99": "1ms"}, {"p99": "soon"}], ids=str)
def test_a_log_normal_needs_one_valid_spread(options):
    with pytest.raises((dl.ParameterError, dl.ParameterTypeError), match="p99"):
        dl.LogNormal("10ms", **options)


def test_a_misspelled_label_warns_and_one_that_is_not_in_flight_does_not():
    raft = dl.Raft(3, manual=True).campaign("n0")
    assert raft.deliver(label="append_entries") == 0
    with pytest.raises(dl.ParameterError, match=r"'request_votes'.*Did you mean 'request_vote'"):
        assert raft.deliver(label="request_votes") == 0


def test_writing_a_diagram_without_recorded_messages_warns(tmp_path):
    with pytest.warns(dl.VacuousWarning, match="Messages were not recorded"):
        dl.spacetime(dl.Raft(3).run_for("1s")).to_html(tmp_path / "run.html")
