"""Failure detectors and Byzantine agreement: their guarantees, and the faults that break them."""

import itertools
import math
import pickle

import numpy as np
import pytest

import distlab as dl
from distlab.experiments.swarms.promises import every_system
from support.tables import pd
from support.tiers import scaled, slow

DELAY = dl.Network(latency="1ms")
SYSTEMS = [dl.Heartbeats, dl.Swim, dl.Generals, dl.Pbft]


# -- all systems ----------------------------------------------------------------------------------------


@pytest.mark.parametrize("system", SYSTEMS)
def test_guarantees_hold_under_random_faults(system):
    dl.swarm(lambda seed: system(seed=seed), runs=scaled(6, 30)).raise_if_bad()


def test_faults_without_effect_are_counted():
    found = dl.swarm(lambda seed: dl.Raft(3, seed=seed).crash("n1"), 10, within=["crash"], until="5s")
    assert found.ok and found.coverage["node crashed that was down"] > 0


BROKEN_BEYOND = {
    "ActiveReplication": "OnePrimary",
    "Bank": "money is kept",
    "Berkeley": None,  # it guarantees no bound, and keeps no state between rounds
    "Broadcast": "NoCreation",
    "Chain": "OnePrimary",
    "Crdt": "DurableUpdates",
    "Cristian": "ErrorBound",
    "Dsm": "the memory is complete",
    "Dynamo": "AnsweredKept",
    "Generals": "LoyalObeyed",
    "Gfs": "LoggedBeforeAnswered",
    "Heartbeats": "accuracy",
    "LoadBalancer": "DoneWasServed",
    "MapReduce": "LoggedBeforeAnswered",
    "MutualExclusion": "serves again",
    "Ntp": "ErrorBound",
    "Paxos": "SlotAgreement",
    "Pbft": "SameRequests",
    "PrimaryBackup": "OnePrimary",
    "Raft": "Monotonic",
    "Rpc": "RunsOnce",
    "Spanner": "strict-serializable",
    "Swim": "NobodyAhead",
    "Synod": "ProposalsKeepChosen",
    "Tcp": "comes to rest",
    "ThreePhaseCommit": "Agreement",
    "Transactions": "VersionsBehind",
    "TrueTime": "ErrorBound",
    "TwoPhaseCommit": "CommitValid",
}
"""The first guarantee that each system violates under one kind of fault beyond its fault model."""


LONG = (dl.Transactions, dl.TwoPhaseCommit, dl.ThreePhaseCommit, dl.Spanner, dl.Dynamo, dl.Pbft, dl.Gfs)
"""Systems that only the full test tier runs here. The default tier has other fault injection tests of them."""


@pytest.mark.parametrize(
    "system", [slow(it) if it in LONG else it for it in every_system()], ids=lambda it: it.__name__
)
@pytest.mark.thorough
def test_a_guarantee_holds_until_the_fault_model_is_exceeded(system):
    assert system._traits.breaking_point is not None, "the system must declare its fault limit"
    (promise,) = dl.promises(system).promises
    assert promise.holds and promise.survives
    assert (promise.failure and promise.failure.broken) == BROKEN_BEYOND[system.__name__]


def test_promises_can_be_displayed_and_looked_up_by_system():
    found = dl.promises(dl.Generals, dl.Berkeley, runs=2)
    head, generals, berkeley = repr(found).splitlines()
    assert head.split("  ")[0] == "system" and "LoyalObeyed" in generals and "nothing" in berkeley
    assert found.broken == [] and "<td>Berkeley</td>" in found._repr_html_()
    for wrong in (5, dl.Cluster, dl.Raft(3), "Raft"):
        with pytest.raises(dl.ParameterTypeError, match="systems"):
            dl.promises(wrong)


def test_too_few_runs_do_not_report_that_nothing_breaks() -> None:
    found = dl.promises(dl.Raft, runs=1, until="0.5s")
    assert found.promises[0].failure is None and "not found" in repr(found)


@pytest.mark.thorough
def test_a_byzantine_member_may_invent_a_member():
    """With seed 249, a forged update adds an eleventh member to the ten, and that member never responds."""
    found = dl.swarm(lambda seed: dl.Swim(seed=seed), 1, seed=249, within=[], beyond=["lie"], until="5s")
    assert [it.broken for it in found.failures] == ["comes to rest"]


FOUND_BY = {
    dl.Heartbeats: {"ignore_lives": "StrongAccuracy", "count_pauses": "PausesDoNotCount"},
    dl.Swim: {
        "forget_lives": "NobodyAhead",
        "believe_the_last": "KnowledgeGrows",
        "never_refute": "comes to rest",
        "leave_the_dead": "comes to rest",
    },
    dl.Generals: {"trust_commander": "SameOrder", "count_all": "SameOrder"},
    dl.Pbft: {
        "forget_prepared": "SameRequests",
        "trust_primary": "OnlyAsked",
        "first_answer": "linearizable",
        "no_dedup": "linearizable",
        "forget_votes": "SameRequests",
        "read_from_few": "linearizable",
    },
}


@pytest.mark.parametrize("system", SYSTEMS)
def test_every_mutant_violates_its_invariant(system):
    assert {it.mutant: it.found for it in dl.scorecard(system, runs=100).scores} == FOUND_BY[system]


@pytest.mark.parametrize("system", SYSTEMS)
def test_a_run_is_the_same_forked_and_saved(system):
    cluster = system(seed=3).run(until="1.5s")
    saved, fork = dl.load(cluster.save()), cluster.fork()
    assert type(saved) is system
    assert len({it.run(until="9s").fingerprint for it in (cluster, saved, fork)}) == 1


@pytest.mark.parametrize(
    ("make", "parameter"),
    [
        (lambda: dl.Heartbeats(heartbeat=0), "heartbeat"),
        (lambda: dl.Heartbeats(heartbeat="2s", detector=dl.Timeout("1s")), "detector.timeout"),
        (lambda: dl.Heartbeats(heartbeat="2s", detector=dl.Phi(heartbeat="1s")), "heartbeat"),
        (lambda: dl.Heartbeats(detector="phi"), "detector"),
        (lambda: dl.Timeout(0), "detector.timeout"),
        (lambda: dl.Timeout("1s", heartbeat="2s"), "detector.timeout"),
        (lambda: dl.Phi(0), "detector.threshold"),
        (lambda: dl.Phi(301), "detector.threshold"),
        (lambda: dl.Phi(heartbeat=0), "detector.heartbeat"),
        (lambda: dl.Phi(window=0), "detector.window"),
        (lambda: dl.Phi(model="cauchy"), "detector.model"),
        (lambda: dl.Swim(5, helpers=4), "helpers"),
        (lambda: dl.Swim(heartbeat=0), "heartbeat"),
        (lambda: dl.Swim(heartbeat="1s", timeout="1s"), "timeout"),
        (lambda: dl.Swim(3).join("n0"), "name"),
        (lambda: dl.Generals(4, rounds=3), "rounds"),
        (lambda: dl.Generals(30, rounds=9), "rounds"),
        (lambda: dl.Generals(1), "nodes"),
        (lambda: dl.Generals(4, traitors=["g4"]), "traitors"),
        (lambda: dl.Generals(7, rounds=2).every_lie(), "rounds"),
        (lambda: dl.Pbft(4, quorum=5), "quorum"),
        (lambda: dl.Pbft(4, timeout=0), "timeout"),
        (lambda: dl.Pbft(4, equivocate=["n0"]), "equivocate"),
        (lambda: dl.Heartbeats(3, trace="off").quality(), "trace"),
    ],
)
def test_invalid_options_are_rejected_with_the_parameter_name(make, parameter):
    with pytest.raises((dl.ParameterError, dl.ParameterTypeError)) as found:
        make()
    assert found.value.parameter == parameter


# -- detectors ------------------------------------------------------------------------------------------


def test_quality_compares_suspicions_with_actual_crashes():
    beats = dl.Heartbeats(3, detector=dl.Timeout("3.5s", heartbeat="1s"), network=dl.Network(latency="10ms"))
    beats.at("10.25s").crash("n0").at("30s").recover("n0").at("40.5s").isolate("n1").at("50.5s").heal()
    quality = beats.run(until="60s").quality()
    table = pd.DataFrame(quality).set_index(["observer", "subject"])
    assert table.loc[("n1", "n0"), "detection"] == pytest.approx(3.26)
    assert math.isnan(table.loc[("n0", "n1"), "detection"])
    assert table["mistakes"].tolist() == [1, 0, 1, 1, 0, 1]  # n1 and all other nodes suspect each other
    assert table.loc[("n0", "n1"), "mistaken"] == pytest.approx(51.01 - 43.51)
    late = 3.26 + 0.01  # the delays in detecting the crash and then the restart
    wrong = [late + 7.5, late]
    assert [1 - table.loc[("n1", "n0"), "right"], 1 - table.loc[("n2", "n0"), "right"]] == pytest.approx(
        [it / 60 for it in wrong]
    )
    again = pickle.loads(pickle.dumps(quality))
    assert repr(again) == repr(quality) and (again["mistakes"] == quality["mistakes"]).all()


def test_an_undetected_crash_counts_as_missed():
    beats = dl.Heartbeats(3, detector=dl.Timeout("3.5s", heartbeat="1s"), network=DELAY)
    quality = beats.at("5s").crash("n0").at("6s").recover("n0").at("20s").crash("n1").run(until="40s").quality()
    assert (quality.missed, quality["missed"].tolist()) == (2, [0, 0, 1, 0, 1, 0])
    assert "2 missed" in repr(quality) and quality.mistakes == 0


def test_the_perfect_detector_is_accurate_and_punctual():
    beats = dl.Heartbeats(5, detector=dl.PerfectDetector("10ms"), seed=3, check_invariants=True)
    beats.nemesis("crash", "partition", "lossy", until="60s", most_down=1)
    quality = beats.run(until="70s").quality()
    assert quality.mistakes == 0 and quality.detection == pytest.approx(0.01, abs=1e-3)


def after_a_pause(mutant=None):
    beats = dl.Heartbeats(2, heartbeat="1s", detector=dl.Phi(8), network=DELAY, mutant=mutant)
    beats.at("10.5s").pause("n0").at("15.5s").resume("n0").at("20.501s").crash("n0").run(until="60s")
    return beats.quality().detection


def test_phi_detects_a_crash_soon_on_a_network_with_a_long_tail():
    network = dl.Network(latency=dl.LogNormal("100ms", sigma=1.3))
    beats = dl.Heartbeats(3, heartbeat="1s", detector=dl.Phi(8), network=network, seed=12)
    assert beats.at("110.5s").crash("n0").run(until="200s").quality().detection < 5


def test_one_pause_does_not_inflate_the_phi_timeout():
    assert after_a_pause() == pytest.approx(1.56, abs=0.01)
    assert after_a_pause("count_pauses") > 5


@pytest.mark.parametrize("model", ["normal", "exponential"])
def test_a_duplicated_heartbeat_is_ignored(model):
    beats = dl.Heartbeats(2, heartbeat="1s", detector=dl.Phi(8, model=model), network=DELAY, check_invariants=True)
    assert beats.script_messages("n0", "n1", ["twice"]).run(until="300s").quality().mistakes == 0
    doubled = dl.Network(latency="10ms", duplicate=0.2)
    for seed in range(20):
        beats = dl.Heartbeats(3, heartbeat="1s", detector=dl.Phi(8, model=model), network=doubled, seed=seed)
        assert beats.run(until="100s").quality().mistakes == 0, seed


@pytest.mark.slow
@pytest.mark.parametrize("model", ["normal", "exponential"])
def test_phi_suspicions_end_after_random_faults(model):
    dl.swarm(lambda seed: dl.Heartbeats(seed=seed, detector=dl.Phi(8, model=model)), 100).raise_if_bad()


def test_a_reordered_heartbeat_is_ignored():
    """The sixth heartbeat arrives after the seventh and is ignored, so it does not shorten the next interval."""
    beats = dl.Heartbeats(2, heartbeat="1s", detector=dl.Phi(8, pause="1s"), network=DELAY)
    beats.script_messages("n0", "n1", [*["ok"] * 4, "1001ms"]).at("30.5s").crash("n0")
    (found,) = beats.run(until="60s").quality().suspicions["start"]
    intervals = ["0.75s", "1.25s"] + ["1s"] * 4 + ["2s"] + ["1s"] * 24
    assert found == pytest.approx(30.001 + dl.Phi(8, pause="1s").timeout(intervals), abs=1e-3)


def test_heartbeats_of_a_restarted_node_are_accepted():
    beats = dl.Heartbeats(2, heartbeat="1s", detector=dl.Phi(8), network=DELAY, check_invariants=True)
    beats.at("50.5s").crash("n0").at("60.5s").recover("n0").run(until="62s")
    assert beats.suspected("n1") == []
    quality = beats.at("100.9s").crash("n0").run(until="120s").quality()
    assert quality.mistakes == 0
    assert quality.suspicions["start"][-1] == pytest.approx(100.501 + 1.561, abs=1e-3), "its absence is no interval"


@pytest.mark.parametrize(("regular", "mistakes"), [("20s", 2), ("1200s", 7)])
def test_phi_follows_a_node_that_becomes_slower(regular, mistakes):
    beats = dl.Heartbeats(2, heartbeat="1s", detector=dl.Phi(8), network=DELAY, check_invariants=True)
    beats.at(regular).apply_fault({"clock_drift": {"node": "n0", "ppb": -500_000_000}}).run(until=regular)
    found = beats.run_for("200s").quality().suspicions
    late = found["start"][found["observer"] == "n1"]
    assert 0 < len(late) <= mistakes and beats.suspected("n1") == []


def test_two_outages_in_a_row_count_as_the_shorter_one():
    """Two outages that are separated by a single heartbeat look like a sender that has become slow."""
    beats = dl.Heartbeats(2, heartbeat="1s", detector=dl.Phi(8), network=DELAY, check_invariants=True)
    # The first heartbeat has already been sent.
    beats.script_messages(
        "n0", "n1", [*["ok"] * 10, *["lost"] * 2, "ok", *["lost"] * 100, *["ok"] * 20, *["lost"] * 99]
    )
    found = beats.run(until="150s").quality().suspicions
    last = found["start"][found["observer"] == "n1"][-1]
    assert last - 133.001 == pytest.approx(dl.Phi(8).timeout(["1s"] * 6 + ["3s"] + ["1s"] * 19), abs=1e-3)


def test_an_acceptable_pause_causes_no_suspicion():
    for pause, mistakes in ((0, 1), ("1s", 0)):
        beats = dl.Heartbeats(2, heartbeat="1s", detector=dl.Phi(8, pause=pause), network=DELAY)
        beats.at("9.9s").pause("n0").at("10.6s").resume("n0").run(until="20s")
        found = beats.quality().suspicions
        assert (found["observer"] == "n1").sum() == mistakes


def test_phi_is_not_the_usual_approximation():
    """The logistic approximation used by Akka gives 8 where the exact value is 7.06."""

    def approximate(y):
        power = math.exp(-y * (1.5976 + 0.070566 * y * y))
        return -math.log10(power / (1 + power))

    regular = ["1s"] * 9
    at = next(y for y in np.arange(4, 6, 1e-4) if approximate(y) >= 8)
    found = dl.Phi().phi(1 + at * 0.1, regular)
    assert found == pytest.approx(7.06, abs=0.01)
    assert 10 ** (8 - found) == pytest.approx(8.7, abs=0.1), "so many more false alarms"


def test_phi_has_a_timeout_before_the_first_interval():
    """The mean starts as the heartbeat interval and the deviation as a quarter of it, as two samples in the window."""
    for crash, last, samples in ((0, 0, 2), (0.5, 0.001, 2), (1.5, 1.001, 3), (6.5, 6.001, 8)):
        timeout = 1 + 5.612 * 0.25 * math.sqrt(2 / samples)
        beats = dl.Heartbeats(2, heartbeat="1s", detector=dl.Phi(8), network=DELAY)
        (suspected,) = beats.at(crash).crash("n0").run(until="20s").quality().suspicions["start"]
        assert suspected == pytest.approx(last + timeout, abs=0.0015)


def test_phi_is_not_eager_to_suspect_after_the_first_few_heartbeats():
    network = dl.Network(latency=("0ms", "500ms"))
    runs = (dl.Heartbeats(2, detector=dl.Phi(8), network=network, seed=seed).run(until="10s") for seed in range(200))
    assert sum(it.metrics["notes"].get("suspects", 0) for it in runs) <= 1


def test_phi_is_set_up_as_documented():
    detector = dl.Phi()
    assert (detector.window, detector.to_data()["phi"]["least"], detector.pause) == (1_000, 100_000_000, 0)
    assert dl.Phi(8, heartbeat="1s").timeout([]) == pytest.approx(1 + 5.612 * 0.25, abs=1e-4), (
        "before there is an interval"
    )
    assert detector.timeout(["1s"] * 10) == detector.timeout(["1s"]), "no interval is off by a rounding"


def test_phi_is_unbounded_and_its_timeout_is_its_inverse():
    silences = np.linspace(0, 30, 301)
    values = [dl.Phi().phi(it, ["1s", "1.1s", "0.9s"]) for it in silences]
    assert values == sorted(values) and 0 <= values[0] < 1e-9 and 1e4 < values[-1] < math.inf
    for threshold in (0.1, 1, 8, 100, 300):
        for model in ("normal", "exponential"):
            detector = dl.Phi(threshold, model=model, pause="1s")
            silence = detector.timeout(["1s", "2s"])
            assert detector.phi(silence, ["1s", "2s"]) == pytest.approx(threshold, rel=1e-6)


def test_a_crash_report_after_the_restart_is_not_a_mistake():
    beats = dl.Heartbeats(
        3, detector=dl.PerfectDetector("10ms"), network=dl.Network(latency="50ms"), check_invariants=True
    )
    quality = beats.at("5s").crash("n0").at("5.005s").recover("n0").run(until="20s").quality()
    assert (quality.mistakes, quality.missed, quality.detection) == (0, 0, pytest.approx(0.01))
    assert quality.suspicions["end"].tolist() == pytest.approx([5.055] * 2) and quality.accuracy < 1
    # A node that learns of the restart before the crash never suspects the restarted node.
    beats = dl.Heartbeats(3, detector=dl.PerfectDetector("10ms"), network=DELAY, check_invariants=True)
    quality = beats.at("5s").crash("n0").at("5.005s").recover("n0").run(until="20s").quality()
    assert (quality.mistakes, quality.missed) == (0, 2)


def test_quality_reports_the_message_rate():
    beats = dl.Heartbeats(10, detector=dl.Timeout("4s", heartbeat="1s"), network=DELAY).run(until="9.5s")
    swim = dl.Swim(10, network=DELAY).run(until="100s")
    assert beats.quality().messages == pytest.approx(9 * 10 / 9.5), "to each of the others"
    assert swim.quality().messages == pytest.approx(2, rel=0.02)


def test_other_systems_accept_the_same_detectors():
    pair = dl.PrimaryBackup(3, detector=dl.Phi(8, heartbeat="10ms", min_deviation="5ms"), reads="lease", seed=2)
    op = pair.crash("n0").client("ann").put("x", 1)
    assert pair.run_until(op) and pair.primary == "n1"


def test_heartbeats_can_be_explored():
    beats = dl.Heartbeats(2, detector=dl.PerfectDetector("10ms"))
    found = beats.explore(faults=dl.Budget(crashes=1, recoveries=1, timeouts=1))
    assert found.ok and found.distinct > 50
    wrong = dl.Heartbeats(2, detector=dl.PerfectDetector("10ms"), mutant="ignore_lives")
    assert wrong.explore(faults=dl.Budget(crashes=1, recoveries=1, timeouts=1)).violation.property == "StrongAccuracy"
    found = dl.Heartbeats(2, detector=dl.Phi(8)).explore(faults=dl.Budget(timeouts=2), clock="frozen")
    assert found.ok


# -- SWIM -----------------------------------------------------------------------------------------------


def standings(swim, about):
    return {swim.members(name)[about][0] for name in swim.nodes if name != about and swim.up(name)}


def test_a_restart_overrides_all_earlier_updates():
    swim = dl.Swim(8, seed=1, check_invariants=True).at("5s").crash("n1").run(until="60s")
    assert standings(swim, "n1") == {"dead"}
    swim.recover("n1").run(until="70s")
    assert standings(swim, "n1") == {"alive"} and swim.members("n0")["n1"] == ("alive", (2, 0))


def test_the_sides_of_a_healed_partition_rejoin():
    swim = dl.Swim(6, seed=2, alpha=1, beta=1, check_invariants=True)
    swim.partition(["n0", "n1", "n2"], ["n3", "n4", "n5"]).run(until="30s")
    assert standings(swim, "n0") == {"alive", "dead"}
    swim.heal().run(until="90s")
    assert all(standings(swim, name) == {"alive"} for name in swim.nodes)


@pytest.mark.parametrize(("members", "lasts"), [(2, 5), (3, 5), (4, 5), (5, 5)])
def test_a_suspicion_does_not_wait_for_more_confirmations_than_the_group_can_provide(members, lasts):
    swim = dl.Swim(members, network=DELAY, seed=3, max_health_multiplier=0)
    assert len(swim.suspicion_timeouts) == (4 if members == 5 else 1)
    swim.at("5.5s").crash("n0").run(until="80s")
    times = {label: [row["time"] for row in swim.trace.rows("note", label)] for label in ("suspects", "declares dead")}
    assert min(times["declares dead"]) - min(times["suspects"]) == pytest.approx(lasts, abs=0.003)


def test_confirmations_make_a_suspicion_short():
    def declared(confirmations):
        swim = dl.Swim(10, seed=4, confirmations=confirmations).at("5s").crash("n0").run(until="80s")
        return swim.quality().detection

    assert declared(3) < declared(8) < 35


def test_a_suspect_learns_of_the_suspicion_from_the_next_ping():
    """Lifeguard: the ping carries the suspicion, even after the update has stopped being piggybacked to others."""
    swim = dl.Swim(3, manual=True)
    for _ in range(40):
        swim.fire("n0", {"swim": "period"})  # no ack is delivered, so it suspects both
    latest = {it["dst"]: it for it in swim.pending(src="n0", label="ping")}
    assert sorted(latest) == ["n1", "n2"]
    for name, ping in latest.items():
        news = ping["message"]["swim"]["ping"]["news"]
        assert [(it["about"], it["standing"]) for it in news] == [(name, "suspect")]
        swim.deliver(ping["id"])
    assert [row["node"] for row in swim.trace.rows("note", "refutes")] == list(latest)


def test_local_health_reduces_the_suspicions_of_a_slow_member():
    """All acks to one member arrive after its timeout, so it should conclude that it is slow itself."""

    def accused(patience):
        swim = dl.Swim(10, seed=5, max_health_multiplier=patience, helpers=3).degrade_link("n0", delay="600ms")
        swim.degrade_link(None, "n0", delay="600ms").run(until="120s")
        return sum(row["node"] == "n0" for row in swim.trace.rows("note", "suspects"))

    assert accused(8) < accused(0)


# -- Byzantine agreement ----------------------------------------------------------------------------------


def test_one_traitor_needs_four_generals():
    assert [dl.Generals(n, rounds=1).explore().ok for n in (3, 4)] == [False, True]
    found = dl.Generals(3).explore().violation
    assert found.property in ("SameOrder", "LoyalObeyed")


def test_signed_messages_let_three_generals_agree():
    assert dl.Generals(3, signed=True).explore().ok
    generals = dl.Generals(4, rounds=2, traitors=["g0", "g3"], signed=True, seed=1).run()
    assert generals.agree and generals.obeyed is None


def test_silence_is_an_order_to_retreat():
    generals = dl.Generals(4, order="attack", traitors=[]).crash("g3").run()
    assert (generals.agree, generals.decisions["g1"]) == (True, "attack")
    generals = dl.Generals(4, order="attack", traitors=[]).cut("g0", "g1").run()
    assert generals.decisions == dict.fromkeys(("g1", "g2", "g3"), "attack")
    for signed in (False, True):
        generals = dl.Generals(4, rounds=0, order="attack", traitors=[], signed=signed).cut("g0", "g1").run()
        assert generals.decisions == {"g1": "retreat", "g2": "attack", "g3": "attack"}
        assert (generals.agree, generals.obeyed) == (False, False), "no lieutenant relays the order"


@pytest.mark.parametrize("rounds", [0, 1, 2])
@pytest.mark.parametrize("signed", [False, True])
def test_without_a_commander_all_retreat(rounds, signed):
    options = {"rounds": rounds, "order": "attack", "traitors": [], "signed": signed, "check_invariants": True}
    generals = dl.Generals(5, **options).crash("g0").run()
    assert generals.decisions == dict.fromkeys(("g1", "g2", "g3", "g4"), "retreat")
    assert (generals.agree, generals.obeyed) == (True, None)
    generals.recover("g0").run()
    assert generals.decisions["g1"] == "retreat" and generals.obeyed is None, "it comes too late to command"


def test_primary_is_none_while_it_is_down():
    pbft = dl.Pbft(4)
    assert pbft.primary == "n0" and pbft.crash("n0").primary is None


def test_an_equivocating_primary_is_replaced():
    pbft = dl.Pbft(4, equivocate=["n1"], network=DELAY, check_invariants=True)
    ops = [pbft.client(name).put("x", name) for name in ("ann", "bob")]
    pbft.run(until="5s")
    assert [op.status for op in ops] == ["ok", "ok"] and (pbft.view, pbft.primary) == (1, "n1")
    assert len({str(pbft.requests(node)) for node in pbft.nodes[1:]}) == 1


@pytest.mark.parametrize(("replicas", "down", "latency"), [(4, 1, 0.756), (7, 2, 1.756), (10, 3, 3.756)])
def test_each_primary_that_fails_doubles_the_wait_for_the_next(replicas, down, latency):
    """The client broadcasts after 250 ms, the view changes take 0.5 s, 1 s, 2 s, ..., and there are six delays."""
    pbft = dl.Pbft(replicas, hardware="ideal", network=DELAY, check_invariants=True)
    for number in range(down):
        pbft.crash(f"n{number}")
    op = pbft.client("ann").put("x", 1)
    assert pbft.run_until(op) and op.latency == pytest.approx(latency)
    assert (pbft.view, pbft.primary) == (down, f"n{down}")


def test_a_small_quorum_lets_an_equivocating_primary_split_the_backups():
    pbft = dl.Pbft(5, quorum=3, equivocate=["n1", "n2"], network=DELAY, check_invariants=True)
    pbft.client("ann").put("x", 1), pbft.client("bob").put("x", 2)
    with pytest.raises(dl.InvariantViolation, match="SameRequests"):
        pbft.run(until="50ms")


def test_no_view_change_happens_without_faults():
    """An unnecessary view change would hide other bugs, because it repairs their effects."""
    pbft = dl.Pbft(4, seed=1, check_invariants=True, checkpoint=20)
    load = pbft.workload(clients=5, rate=200, until="5s")
    pbft.run(until="10s")
    assert load.counts()["ok"] > 900 and pbft.view == 0
    assert pbft.message_counts(all_kinds=True)["checkpoint"] > 100
    assert "view_change" not in pbft.message_counts(all_kinds=True)


def test_a_lagging_replica_gets_a_state_transfer():
    pbft = dl.Pbft(4, seed=1, check_invariants=True, checkpoint=20, machine="counter")
    pbft.workload(clients=3, rate=100, reads=0, until="10s")
    pbft.at("1s").isolate("n2").at("5s").heal().at("6s").wipe("n3").at("8s").recover("n3").run(until="20s")
    assert len({(it["applied"], it["machine"]) for it in map(pbft.state, pbft.nodes)}) == 1


@pytest.mark.parametrize("number", [2**32 - 1, 2**64 - 1])
@pytest.mark.parametrize("liars", [["n3"], ["n2", "n3"]])
def test_extreme_numbers_from_byzantine_replicas_are_harmless(liars, number):
    pbft = dl.Pbft(4, seed=1, timeout="100ms")
    fields = {"fetch": "executed", "checkpoint": "number", "commit": "number", "view_change": "change.view"}
    for liar in liars:
        for kind, field in fields.items():
            pbft.lie(liar, kind=kind, set={field: min(number, 2**32 - 1) if "view" in kind else number})
    pbft.workload(clients=2, rate=50, until="3s")
    pbft.at("1s").crash("n3").at("1.5s").recover("n3").at("2s").crash("n0").at("3s").recover("n0").run(until="5s")


def test_a_partitioned_replica_catches_up_without_new_requests():
    for seed in range(5):
        pbft = dl.Pbft(4, seed=seed)
        pbft.workload(clients=3, rate=100, until="4s")
        pbft.at("2s").isolate("n2").at("3.9s").heal().run(until="20s")
        assert len({pbft.status(node)["applied"] for node in pbft.nodes}) == 1, seed


def test_a_replica_that_missed_only_checkpoints_commits_new_requests():
    pbft = dl.Pbft(4, seed=1, network=DELAY, check_invariants=True)
    for node in ("n0", "n2"):
        pbft.omit(node, receive=1, kind="checkpoint")
    ann = pbft.client("ann")
    assert all(pbft.run_until(ann.put("x", number)) for number in range(40))
    for node in ("n0", "n2"):
        pbft.omit(node)
        pbft.omit(node, kind="checkpoint")
    op = ann.put("x", "after")
    assert pbft.run_until(op, timeout="2s") and pbft.view == 0


@pytest.mark.parametrize("seed", [2037, 2103, 2175, 2286, 2289])
def test_replicas_serve_again_though_some_missed_checkpoints(seed):
    dl.swarm(lambda seed: dl.Pbft(4, seed=seed), 1, seed=seed).raise_if_bad()


def test_four_of_five_replicas_cannot_be_split():
    """With a quorum of three, 6 of the 16 equivocations would split the replicas (see tests/cases/failures.json)."""
    backups = [f"n{number}" for number in range(1, 5)]
    for told in (it for size in range(5) for it in itertools.combinations(backups, size)):
        pbft = dl.Pbft(5, equivocate=told, network=DELAY, check_invariants=True)
        assert pbft.quorum == 4
        pbft.client("ann").put("x", "A"), pbft.client("bob").put("x", "B")
        pbft.run(until="50ms")
        assert len({str(pbft.requests(it)[0]) for it in backups if pbft.requests(it)}) <= 1, told


def test_the_history_is_linearizable_with_a_byzantine_replica():
    for seed in range(5):
        pbft = dl.Pbft(4, seed=seed, check_invariants=True)
        pbft.workload(clients=3, rate=50, until="5s")
        pbft.lie(f"n{seed % 4}", slight=True, rate=0.5).run(until="20s")
        assert pbft.metrics["lied"] > 100 and pbft.history.check("linearizable").ok


def test_pbft_serves_more_clients_than_its_window_holds_in_the_order_of_arrival():
    pbft = dl.Pbft(seed=1)
    pbft.workload(clients=128, reads=0, until="1s")
    served = np.unique(pbft.run(until="2s").history.columns["process"], return_counts=True)[1]
    assert len(served) == 128 and served.max() <= 1.2 * served.min() + 1
