"""Tests pools under random faults, their mutants, model checking, copies of a run, and how they are displayed."""

import pickle
from dataclasses import replace

import pytest

import distlab as dl
from distlab.errors.vacuous import quietly
from distlab.systems.load_balancer.settings import POLICIES
from support.drawn_options import survives
from support.drawn_systems import drawn_pool, shortest
from support.tiers import scaled


@pytest.mark.thorough
@pytest.mark.filterwarnings("ignore:early retries:RuntimeWarning")
def test_a_pool_survives_with_drawn_options():
    survives(drawn_pool, scaled(100, 1_000), until="2s")


@pytest.mark.parametrize("options", [{"work": "2s"}, {"work": "1min", "timeout": "1h", "retry": dl.Retry("1min")}])
def test_the_fault_model_fits_slow_servers(options):
    survives(lambda seed: dl.LoadBalancer(2, seed=seed, **options), 5, until="20s")


def test_the_fault_model_allows_for_workers_that_lost_messages_block():
    pool = dl.LoadBalancer(1, policy="queue", timeout="1s", network=dl.Network(loss=0.2), seed=1)
    assert dl.endure(pool, until="2s", strategies=["random"]).now > 64 and pool.metrics["notes"]["request lost"] > 20


@pytest.mark.parametrize("retry", [None, dl.Retry("50ms", tries=2)])
def test_the_fault_model_fits_a_lossy_network(retry):
    def make(seed):
        return dl.LoadBalancer(3, retry=retry, network=dl.Network(loss=0.05), seed=seed)

    survives(make, 10, until="2s")
    assert dl.load(make(1).save()).tolerance.always_responds == (retry is not None)


def test_only_a_fault_model_that_requires_responses_fails_on_lost_requests():
    pool = dl.LoadBalancer(3, network=dl.Network(loss=0.2), seed=1)
    pool.tolerance = replace(pool.tolerance, always_responds=True)
    with pytest.raises(dl.InvariantViolation, match="never answered"):
        dl.endure(pool, until="1s")
    with pytest.raises(dl.InvariantViolation, match="none of .* requests after the last repair succeeded"):
        dl.endure(dl.LoadBalancer(3, network=dl.Network(loss=1), seed=1), until="1s", strategies=["random"])


def test_every_mutant_is_found():
    card = dl.scorecard(dl.LoadBalancer, runs=10, until="2s")
    assert {it.mutant: it.found for it in card.scores} == {
        "serve_duplicates": "ServedOnce",
        "forward_duplicates": "ServedOnce",
        "evict_silently": "NoneLost",
        "count_only_waiting": "WithinCapacity",
        "extra_worker": "WithinWorkers",
        "assume_done": "DoneWasServed",
    }


@pytest.mark.thorough
@pytest.mark.parametrize("policy", POLICIES)
def test_model_checking_finds_no_violation_and_leaves_the_pool_alone(policy):
    pool = dl.LoadBalancer(2, policy=policy)
    found = pool.explore(faults=dl.Budget(duplicates=1, drops=1))
    assert found.ok and found.complete and found.distinct > 10 and pool.clients == []


def test_model_checking_refuses_a_policy_function():
    with pytest.raises(dl.UnexplorableError, match="policy in Python"):
        dl.LoadBalancer(2, policy=shortest).explore()


def test_model_checking_takes_the_pending_requests():
    def explored(requests, mutant):
        pool = dl.LoadBalancer(1, mutant=mutant)
        for _ in range(requests):
            pool.request()
        return pool.explore(timing="synchronous")

    assert explored(1, "extra_worker").ok and explored(2, None).ok
    assert explored(2, "extra_worker").violation.property == "WithinWorkers"


@quietly()  # under the policy "queue", the capacity acts only in faults
def stormy(policy="two-choices", seed=3):
    """Return a pool with most features, a workload, scheduled changes and random faults."""
    pool = dl.LoadBalancer(
        4,
        policy=policy,
        balancers=2,
        capacity=8,
        cache=10,
        hit_work=0,
        timeout="100ms",
        retry=dl.Retry("5ms", jitter=0.5, tries=3),
        health_check="200ms",
        ejection=dl.OutlierEjection(3, "300ms"),
        breaker=dl.CircuitBreaker(10, "100ms"),
        check_invariants=True,
        seed=seed,
    )
    pool.workload(clients=3, rate=200, keys=dl.Zipf(50), until="2s")
    pool.nemesis("crash", "pause", "lossy", until="2s")
    pool.at("0.5s").add_server().fail_fast("s1", 0.5).at("1.5s").drain("s0").add_server("big", work="1ms")
    return pool


@pytest.mark.parametrize("policy", POLICIES)
def test_copies_of_a_run_continue_alike(policy):
    pool = stormy(policy).run(until="1s").drain("s2")
    pool.request("k"), pool.client("ann").request()
    copies = [pool.fork(), dl.load(pool.save()), pickle.loads(pickle.dumps(pool)), pool]
    copies = [it.run(until="3s") for it in copies] + [pool.again()]
    assert len({repr((it.fingerprint, it.served(), it.utilization(), it.settings, it)) for it in copies}) == 1
    replayed = {}
    with quietly():
        exec(pool._run_record().replay, replayed)
    assert replayed["cluster"].fingerprint == pool.fingerprint


def test_a_fork_has_its_own_servers():
    pool = dl.LoadBalancer(2)
    pool.fork().add_server().drain("s0")
    pool.settings.weights.clear()
    assert pool.servers == ["s0", "s1"] and pool.settings.weights == {"s0": 1, "s1": 1}


# The run of a seed must not change by accident: a change here belongs in the release notes.
COMMITTED = {
    "random": 0x9D8D9648835EB748,
    "round-robin": 0xFE79E19B2984DCB2,
    "least-connections": 0x48F9C86BDAC02940,
    "two-choices": 0x362BBA586B752653,
    "peak-ewma": 0x74F38A3C667CC407,
    "hash": 0x5D2ACC8F02B63D8C,
    "queue": 0x32A778C8EE7DDAD9,
}


@pytest.mark.parametrize("policy", COMMITTED)
def test_committed_fingerprints(policy):
    assert hex(stormy(policy).run(until="3s").fingerprint) == hex(COMMITTED[policy])


def test_portraits_and_the_table_show_the_state_of_each_node():
    pool = dl.LoadBalancer(["<b>", "idle", "old", "dead"], work="1s").drain("old").crash("dead").run_for("0.1s")
    pool.request()
    pool.run_for("0.1s")
    faces = [(it.role, it.badge) for it in map(pool.node_summary, [*pool.nodes, "c0"])]
    assert faces == [("busy", "1"), ("idle", "0"), ("drained", "0"), ("down", ""), ("balancer", "1"), ("client", "1")]
    assert "<tr><td>&lt;b&gt;</td><td>busy</td><td>1</td><td>1</td><td>0</td><td>0</td>" in pool._repr_html_()


def test_the_player_records_a_pool():
    pool = stormy()
    assert dl.player(pool, until="0.6s").cluster(0.6).fingerprint == pool.run(until="0.6s").fingerprint


def test_faults_can_be_scheduled_for_a_server_that_is_added_earlier(tmp_path):
    def started():
        pool = dl.LoadBalancer(2, timeout="100ms", seed=1)
        pool.workload(rate=100, until="4s")
        return pool

    pool = started()
    pool.at("1s").add_server("new").slow("new", factor=3).at("2s").crash("new").at("3s").recover("new")
    pool.at("3.5s").partition(["lb0"], ["s0", "new"])
    assert pool.servers == ["s0", "s1"]
    pool.run(until="0.5s").save(tmp_path / "pool")
    by_hand = started().run(until="1s").add_server("new").slow("new", factor=3).run(until="2s").crash("new")
    by_hand.run(until="3s").recover("new").run(until="3.5s").partition(["lb0"], ["s0", "new"]).run(until="5s")
    for it in (pool.fork(), dl.load(tmp_path / "pool"), pool):
        assert not it.run(until="2.5s").up("new")
        assert it.run(until="5s").fingerprint == by_hand.fingerprint


def test_a_fault_of_a_scheduled_server_is_validated_at_once():
    pool = dl.LoadBalancer(2)
    pool.at("2s").add_server("new")
    with pytest.raises(dl.UnknownNode, match="new"):
        pool.at("1s").crash("new")
    with pytest.raises(dl.UnknownNode, match="no node 'other'"):
        pool.at("3s").cut("new", "other")
    with pytest.raises(dl.ParameterError, match="^factor: "):
        pool.at("3s").slow("new", factor=-1)
    assert pool.run(until="4s").up("new") and not pool.cuts


def test_a_new_server_does_not_take_the_name_of_a_scheduled_one():
    pool = dl.LoadBalancer(2)
    pool.at("1s").add_server()
    with pytest.raises(dl.ParameterError, match="^name: .*scheduled"):
        pool.add_server("s2")
    assert pool.add_server().run(until="2s").servers == ["s0", "s1", "s3", "s2"]
