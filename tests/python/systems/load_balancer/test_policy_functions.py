"""Tests policies that are written in Python."""

import io
import itertools
import logging
import pickle
import queue
import random
import re
import statistics
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from functools import cache, partial
from types import SimpleNamespace

import numpy as np
import pandas as pd
import pytest

import distlab as dl
from support.pools import finish, instant_pool
from support.tiers import slow


def two_random(request, servers):
    return min(request.rng.sample(list(servers), min(2, len(servers))), key=lambda name: servers[name].outstanding)


def nth(index, request, servers):
    return list(servers)[index]


class Rotation:
    def __init__(self):
        self.count = 0

    def __call__(self, request, servers):
        return self.pick(request, servers)

    def pick(self, request, servers):
        self.count += 1
        return list(servers)[self.count % len(servers)]


def test_a_policy_sees_the_request_and_the_servers_that_it_may_pick():
    seen = []

    def spy(request, servers):
        seen.append((request, servers))
        return next(iter(servers))

    pool = instant_pool(3, policy=spy, work="1s", weights=[2.5, 1, 0], errors={"s0": 1}, retry=dl.Retry("2s"))
    pool.run_for("1s").request("k")
    pool.run()
    assert [(it.key, it.attempt, it.time) for it, _ in seen] == [("k", 1, 1.0), ("k", 2, 3.0)]
    assert seen[0][1] == {"s0": dl.ServerView(0, 2.5, 0.0, None), "s1": dl.ServerView(0, 1.0, 0.0, None)}
    assert list(seen[1][1]) == ["s1"] and pool.policy == "spy" and ", spy, " in repr(pool)


def test_a_policy_sees_reports_and_latencies():
    seen = []
    pool = instant_pool(1, policy=lambda _, servers: seen.append(servers["s0"]) or "s0", work="1s", report_every="0.4s")
    pool.request(), pool.request(), pool.run_for("1.1s").request(), pool.run_for("1ms")
    assert (seen[-1].outstanding, seen[-1].reported, seen[-1].latency) == (1, 2, pytest.approx(1, rel=0.05))


@pytest.mark.thorough
def test_two_choices_in_python_are_as_good_as_the_built_in_ones():
    latency = finish(instant_pool(policy=two_random), rate=800, limit=4_000).columns["latency"].mean()
    assert latency == pytest.approx(0.0208, rel=0.25)


@pytest.mark.parametrize(
    "policy",
    [two_random, lambda *_: "s1", partial(nth, 2), Rotation(), Rotation().pick],
    ids=lambda it: type(it).__name__,
)
def test_forks_saves_pickles_and_repetitions_continue_alike(policy):
    pool = dl.LoadBalancer(3, policy=policy, balancers=2, seed=4)
    pool.workload(rate=100, limit=60)
    pool.run(until="0.3s")
    copies = [pool.fork(), dl.load(pool.save()), pickle.loads(pickle.dumps(pool)), pool.again(), pool]
    assert len({(it.run().fingerprint, *it.assigned()) for it in copies}) == 1 and len(pool.assigned()) == 60


def test_each_balancer_has_its_own_copy_of_an_object():
    rotation = Rotation()
    for _ in range(2):
        pool = instant_pool(3, policy=rotation)
        finish(pool, limit=4)
        assert pool.assigned().tolist() == ["s1", "s2", "s0", "s1"] and rotation.count == 0


def test_closures_with_equal_code_and_data_stay_apart():
    def spying_on(seen):
        return instant_pool(1, policy=lambda request, _: seen.append(request.key) or "s0")

    first, second = [], []
    pools = [spying_on(first), spying_on(second)]
    pools[0].run_until(pools[0].request("k"))
    assert (first, second) == (["k"], [])


SCRIPT = """
import sys, distlab as dl
def last(request, servers):
    return list(servers)[-1]
class Counting:
    count = 0
    def __call__(self, request, servers):
        self.count += 1
        return list(servers)[self.count % 3]
for name, policy, code in (("function", last, [last]), ("object", Counting(), [Counting]), ("built-in", "random", [])):
    if sys.argv[1] == "save":
        pool = dl.LoadBalancer(3, policy=policy, timeout="1s", retry=dl.Retry("1ms"), health_check="1s")
        pool.workload(rate=100, limit=40)
        pool.at("0.3s").add_server(work=dl.Pareto("1ms", 2)).run(until="0.2s").save(name)
    else:
        try:
            code and dl.load(name)
        except dl.DistlabError as error:
            print(name, "nodes=" in str(error), file=sys.stderr)
        pool = dl.load(name, nodes=code)
    print(pool.run(until="2s").fingerprint, pool.settings)
"""


@pytest.mark.slow
def test_another_process_loads_a_pool_if_it_is_given_the_policy(tmp_path):
    (tmp_path / "script.py").write_text(SCRIPT)
    saved, loaded = (
        subprocess.run([sys.executable, "script.py", it], cwd=tmp_path, capture_output=True, text=True, check=False)
        for it in ("save", "load")
    )
    assert loaded.stderr == "function True\nobject True\n"
    assert saved.stdout == loaded.stdout and saved.stdout.count("PoolSettings") == 3


def latency_of(policy, seed):
    return float(finish(instant_pool(4, policy=policy, seed=seed), rate=300, limit=100).columns["latency"].mean())


@pytest.mark.parametrize("in_threads", [True, slow(False)])
def test_a_sweep_compares_functions_with_built_in_policies(in_threads):
    policies = ["random", two_random, Rotation()]
    with ThreadPoolExecutor(2) as threads:
        found = dl.sweep(latency_of, {"policy": policies}, seeds=[5], executor=threads if in_threads else None)
    assert list(found["value"]) == [latency_of(it, 5) for it in policies]


@pytest.mark.parametrize(
    ("result", "error"),
    [("s9", dl.ParameterError), ("s2", dl.ParameterError), (None, dl.ParameterTypeError), (0, dl.ParameterTypeError)],
)
def test_a_result_that_is_no_available_server_is_an_error(result, error):
    pool = instant_pool(3, policy=lambda *_: result, weights={"s2": 0})
    pool.request()
    with pytest.raises(error, match=rf"^policy\(request, servers\): expected .* \(s0, s1\), got {result!r}"):
        pool.run()


def test_an_exception_of_the_policy_stops_the_run_with_its_traceback():
    def broken(request, servers):
        return servers["nowhere"]

    pool = instant_pool(policy=broken)
    pool.request()
    with pytest.raises(KeyError, match="nowhere") as caught:
        pool.run()
    assert caught.traceback[-1].name == "broken"


def test_a_callable_that_cannot_be_a_policy_is_refused_at_once():
    async def waiting(request, servers): ...

    def yielding(request, servers):
        yield "s0"

    for policy in (lambda servers: "s0", waiting, yielding, Rotation):
        with pytest.raises(dl.ParameterTypeError, match=r"^policy: expected a function of \(request, servers\)"):
            dl.LoadBalancer(policy=policy)
    locked = Rotation()
    locked.lock = threading.Lock()
    with pytest.raises(dl.SerializationError, match="^policy"):
        dl.LoadBalancer(policy=locked)


def fingerprints_of_a_fork(policy):
    pool = dl.LoadBalancer(3, policy=policy, seed=1)
    pool.workload(rate=100, limit=200)
    fork = pool.run(until="1s").fork()
    return pool.run().fingerprint, fork.run().fingerprint


def with_outside_state():
    turn, count, picked, generator = itertools.count(), 0, [], random.Random(1)
    served = dict.fromkeys(["s0", "s1", "s2"], 0)

    def rebinding(request, servers):
        nonlocal count
        count += 1
        return list(servers)[count % 3]

    def counting(request, servers):
        name = min(servers, key=served.get)
        served[name] += 1
        return name

    flag, table, box, numbers = {"on": False}, [0] * 600_000, SimpleNamespace(seen=[]), np.zeros(4)[:2]
    lock = threading.Lock()

    def late(request, servers):
        flag["on"] |= request.time > 1.5
        return "s1" if flag["on"] else "s0"

    def late_in_a_table(request, servers):
        with lock:  # its state cannot be read
            table[-1] |= request.time > 1.5
        return f"s{table[-1]}"

    def late_in_an_array(request, servers):
        numbers[0] = max(numbers[0], request.time > 1.5)
        return f"s{numbers[0]:.0f}"

    ring, waiting = dl.hashing.HashRing(["s0", "s1", "s2"]), queue.Queue()

    def late_in_a_ring(request, servers):
        if request.time > 1.5 and "s0" in ring.nodes:
            ring.remove("s0")
        return ring.lookup(str(request.key))

    def late_in_a_queue(request, servers):
        if request.time > 1.5:
            waiting.put(request.time)
        return "s0" if waiting.empty() else "s1"

    return {
        "ring": late_in_a_ring,
        "waiting": late_in_a_queue,
        "flag": late,
        "table": late_in_a_table,
        "numbers": late_in_an_array,
        "seen": lambda request, servers: box.seen.append(1) or list(servers)[len(box.seen) % 3],
        "turn": lambda request, servers: list(servers)[next(turn) % 3],
        "count": rebinding,
        "served": counting,
        "picked": lambda request, servers: picked.append(1) or list(servers)[len(picked) % 3],
        "generator": lambda request, servers: generator.choice(list(servers)),
    }


@pytest.mark.parametrize("variable", list(with_outside_state()))
def test_state_outside_of_a_policy_serves_one_pool_and_no_fork(variable):
    pool = dl.LoadBalancer(3, policy=with_outside_state()[variable], balancers=2)
    pool.workload(limit=30)
    assert sum(pool.run_for("50ms").run().served().values()) == 30
    with pytest.raises(dl.ParameterError, match=f"it keeps state in '{variable}'.* attributes of an object"):
        fingerprints_of_a_fork(with_outside_state()[variable])


def test_the_user_may_set_and_reset_the_variables_of_a_policy_between_runs():
    settings = {"first": 0, "calls": 0}

    def counting(request, servers):
        settings["calls"] += 1
        return f"s{settings['first']}"

    def constant(request, servers):
        return f"s{settings['first']}"

    for first in (1, 2, 0):
        settings["first"] = first
        finish(pool := instant_pool(3, policy=constant), limit=5)
        assert pool.served()[f"s{first}"] == 5
    for _ in range(2):
        settings["calls"] = 0
        finish(instant_pool(3, policy=counting), limit=5)
        assert settings["calls"] == 5


def test_a_policy_may_refer_to_its_pool_and_use_libraries():
    pools, log, output = [], logging.getLogger("policy"), io.StringIO()
    ring, weights = dl.hashing.HashRing(["s0", "s1", "s2"]), pd.Series({"s0": 1, "s1": 2, "s2": 3})

    def reading(request, servers):
        print(weights[ring.lookup(str(request.key))], weights.idxmax(), file=output)
        log.debug("%s", re.sub("[0-9]", "", str(request.key)))
        return min(servers, key=lambda name: (statistics.mean([servers[name].outstanding, len(pools)]), name))

    pools.append(dl.LoadBalancer(3, policy=reading))
    pools[0].workload(rate=100, limit=50)
    fork = pools[0].run_for("0.2s").fork()
    assert pools[0].run().fingerprint == fork.run().fingerprint


def test_a_log_or_a_cache_is_no_state():
    seen, index_of = [], cache(lambda seed: seed % 3)
    pool, fork = fingerprints_of_a_fork(
        lambda request, servers: seen.append(1) or list(servers)[index_of(request.seed)]
    )
    assert pool == fork and len(seen) > 200


@pytest.mark.parametrize(
    "policy",
    [
        lambda request, servers: random.choice(list(servers)),
        partial(lambda choice, request, servers: choice(list(servers)), random.choice),
        lambda request, servers: list(servers)[np.random.randint(3)],  # noqa: NPY002
        partial(lambda draw, request, servers: list(servers)[draw(3)], np.random.randint),
    ],
    ids=["random", "choice", "numpy", "randint"],
)
def test_global_generators_follow_the_seed_of_the_pool_and_are_left_alone(policy):
    state = random.getstate()
    assert len({*fingerprints_of_a_fork(policy), *fingerprints_of_a_fork(policy)}) == 1
    assert random.getstate() == state
    pool = dl.LoadBalancer(3, policy=policy)
    pool.workload(limit=300)
    assert min(pool.run().served().values()) > 70
