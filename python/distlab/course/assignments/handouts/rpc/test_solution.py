"""The tests of exactly-once RPC. They observe only calls and their responses."""

import solution

import distlab as dl
from distlab.assignments.testing import model_check, points, require

CLIENTS = ("ann", "bob")


def make(seed, sync="2ms", **network):
    """Return a cluster of a server and two clients."""
    nodes = {"server": solution.Server()} | {name: solution.Client() for name in CLIENTS}
    return dl.Cluster.of(nodes, seed=seed, network=dl.Network(**network), disk=dl.Disk(sync=sync), trace="full")


def results(cluster):
    """Return the result of each call so far; None for a call without a successful response."""
    ops = [dl.Op(cluster, number) for number in range(cluster.metrics["calls"])]
    return [it.result if it.status == "ok" else None for it in ops]


def last_result_is(cluster, allowed):
    """Check the response to the latest call."""
    result = results(cluster)[-1]
    assert result in allowed, f"the last call returned {result!r} (None: no response), expected one of {allowed}"
    return True


def each_counted_once(cluster):
    """Check that n increments of one counter have returned the numbers from 1 to n."""
    totals = results(cluster)
    assert None not in totals, f"{totals.count(None)} of {len(totals)} calls got no response"
    assert sorted(totals) == list(range(1, len(totals) + 1)), f"{len(totals)} increments returned {sorted(totals)}"
    return True


def add(cluster, client, key, amount, *allowed):
    """Make one call, and check that it returns one of the allowed totals."""
    op = cluster.call(client, ("add", key, amount))
    cluster.run_until(op, timeout="10s")
    require(cluster, last_result_is, allowed)


def count(cluster, rounds, pause):
    """Let both clients increment one counter in each round, then repair the network and check all results."""
    ops = []
    for _ in range(rounds):
        ops += [cluster.call(client, ("add", "x", 1)) for client in CLIENTS]
        cluster.run_for(pause)
    cluster.heal().run_for("10s")
    require(cluster, each_counted_once)
    add(cluster, "ann", "x", 0, len(ops))


@points(10)
def test_calls_without_faults(dl_seed):
    """All clients use the same counters, one for each key."""
    cluster, amount = make(dl_seed), 1 + dl_seed % 100
    add(cluster, "ann", "x", amount, amount)
    add(cluster, "ann", "x", amount, 2 * amount)
    add(cluster, "bob", "y", -3, -3)
    add(cluster, "bob", "x", 0, 2 * amount)


@points(10, runs=5)
def test_concurrent_calls(dl_seed):
    """A client has many calls in flight, and messages are reordered."""
    count(make(dl_seed, latency=("1ms", "4ms")), rounds=8, pause="0.1ms")


@points(10)
def test_lost_requests(dl_seed):
    """A call waits for an unreachable server, and then completes."""
    cluster = make(dl_seed).isolate("server")
    cluster.call("ann", ("add", "x", 1))
    require(cluster.run_for("30s"), last_result_is, (None,))
    require(cluster.heal().run_for("10s"), last_result_is, (1,))


@points(10, runs=3)
def test_lost_responses(dl_seed):
    """A retransmitted request gets the result of its first execution."""
    count(make(dl_seed).cut("server", "ann", oneway=True), rounds=2, pause="1s")


@points(10, runs=5)
def test_duplicated_messages(dl_seed):
    """A duplicate has no effect, even if it arrives after later requests."""
    count(make(dl_seed, duplicate=0.7, latency=("1ms", "30ms")), rounds=15, pause="10ms")


@points(10, runs=3)
def test_server_restarts(dl_seed):
    """Counters and results survive a crash of the server."""
    cluster = make(dl_seed, sync="8ms")
    add(cluster, "bob", "x", 1, 1)
    cluster.crash("server").recover("server").cut("server", "ann", oneway=True)
    cluster.call("ann", ("add", "x", 1))
    cluster.run_for("1s").crash("server").recover("server").heal().run_for("10s")
    require(cluster, each_counted_once)
    add(cluster, "bob", "x", 0, 2)


@points(10, runs=3)
def test_client_restarts(dl_seed):
    """The calls of a restarted client are not mistaken for its earlier ones."""
    cluster = make(dl_seed)
    add(cluster, "ann", "x", 1, 1)
    add(cluster.crash("ann").recover("ann"), "ann", "x", 1, 2)
    cluster.cut("server", "ann", oneway=True).call("ann", ("add", "x", 10))
    cluster.run_for("1s").crash("ann").recover("ann").heal()
    add(cluster, "ann", "x", 100, 102, 112)


@points(15, runs=30)
def test_random_faults(dl_seed):
    """Calls take effect once under random crashes, partitions, losses and duplicates."""
    cluster = make(dl_seed, latency=("1ms", "20ms"))
    crashes = dl.Hazard("crash", every=("0.1s", "0.6s"), lasts=("10ms", "200ms"))
    cluster.nemesis(crashes, nodes=["server"], most_down=1, until="3s")
    cluster.nemesis("partition", "lossy", "duplicates", until="3s")
    count(cluster, rounds=20, pause="150ms")


def totals_are_distinct_and_possible(view):
    """Return whether the completed increments have returned different numbers, none above the number of calls."""
    totals = [it["result"] for it in view.ops if it["status"] == "ok"]
    return len(set(totals)) == len(totals) and set(totals) <= set(range(1, 1 + sum(it["asked"] for it in view.ops)))


def all_calls_complete(view):
    """Return whether every call has its response."""
    return all(it["status"] == "ok" for it in view.ops)


@points(15)
def test_model_checking(dl_seed):
    """The model checker finds no order of messages, timeouts and a crash that repeats or loses a call."""
    increment = ("add", "x", 1)
    model = {
        "calls": {"ann": [increment, increment], "bob": [increment]},
        "faults": dl.Budget(duplicates=1, crashes=1, recoveries=1, timeouts=8),
        "crashable": ["server"],
        "clock": "frozen",
        "always": [totals_are_distinct_and_possible],
    }
    cluster = make(dl_seed)
    model_check(cluster, **model, max_states=10_000)
    model_check(cluster, **model, sometimes=[all_calls_complete], strategy="walks", walks=400, depth=100, seed=dl_seed)
