"""The tests of the ABD register, from a single write to random faults and model checking."""

import itertools
import random

import solution

import distlab as dl
from distlab.assignments.testing import model_check, points, require

TIMEOUT = "5s"

REORDERING = dl.Network(latency=dl.Exponential("5ms"))


def replicas(count, seed, **options):
    return dl.Cluster.of([solution.Register() for _ in range(count)], seed=seed, **options)


def succeeded(cluster, index):
    op = cluster.history[index]
    request = f"the {op.kind} of {op.key!r} that {op.process} began at {op.invoked:.4f} s"
    if op.status != "ok":
        raise AssertionError(f"{request} did not succeed within {TIMEOUT}, although a majority was reachable")
    return True


def none_has_a_response(cluster):
    assert not cluster.metrics["replies"], "a node responded although it could not reach a majority"
    return True


def linearizable(cluster):
    cluster.history.check("linearizable").raise_if_bad()
    return True


def wait(cluster, *ops):
    """Run until these requests have succeeded."""
    for op in ops:
        cluster.run_until(op, timeout=TIMEOUT)
        require(cluster, succeeded, op.number)
    cluster.run_for("1us")  # so that the next request is not concurrent with these


def write(cluster, node, key, value):
    wait(cluster, cluster.call(node, ("write", key, value)))


def read(cluster, node, key):
    wait(cluster, cluster.call(node, ("read", key)))


def split(cluster, side):
    """Replace the current partition by one between ``side`` and the other nodes."""
    cluster.heal()
    cluster.partition(list(side), [node for node in cluster.nodes if node not in side])


@points(10, runs=20)
def test_reads_return_the_written_value(dl_seed):
    """Every node reads None before a key's first write, and its value afterwards, in clusters of 1 to 5 nodes."""
    cluster = replicas(1 + dl_seed % 5, dl_seed)
    values = {"drink": "tea", "count": 0, 7: {"sugar": True}}
    for key, value in values.items():
        read(cluster, "n0", key)
        write(cluster, "n0", key, value)
    for node, key in itertools.product(cluster.nodes, values):
        read(cluster, node, key)
    require(cluster, linearizable)


@points(5, runs=2)
def test_later_write_wins(dl_seed):
    """A write replaces all completed writes, even if its coordinator has missed them."""
    cluster = replicas(3, dl_seed)
    split(cluster, ["n1", "n2"])
    for value in (9, 8, 7):
        write(cluster, "n2", "x", value)
    split(cluster, ["n0", "n1"])
    write(cluster, "n0", "x", 1)
    read(cluster, "n1", "x")
    require(cluster, linearizable)


@points(10, runs=2)
def test_every_majority_serves_requests(dl_seed):
    """Any three of five nodes can read and write without the other two."""
    cluster = replicas(5, dl_seed)
    for value, majority in enumerate(itertools.combinations(cluster.nodes, 3)):
        split(cluster, majority)
        read(cluster, majority[-1], "x")
        write(cluster, majority[0], "x", value)
    require(cluster, linearizable)


@points(10, runs=2)
def test_requests_wait_for_a_majority(dl_seed):
    """Two of four nodes are no majority, even if messages arrive twice. Their requests complete after the repair."""
    cluster = replicas(4, dl_seed, network=dl.Network(duplicate=0.9))
    split(cluster, ["n0", "n1"])
    ops = [cluster.call("n0", ("write", "x", 1)), cluster.call("n2", ("read", "x"))]
    cluster.run_for(TIMEOUT)
    require(cluster, none_has_a_response)
    cluster.heal()
    wait(cluster, *ops)
    require(cluster, linearizable)


@points(10, runs=5)
def test_unreliable_network(dl_seed):
    """Requests complete although messages are lost, duplicated and reordered."""
    cluster = replicas(3, dl_seed, network=dl.Network(latency=dl.Exponential("5ms"), loss=0.25, duplicate=0.25))
    rng = random.Random(dl_seed)
    for value in range(20):
        writer, reader = rng.sample(cluster.nodes, 2)
        write(cluster, writer, "x", value)
        read(cluster, reader, "x")
    require(cluster, linearizable)


@points(10, runs=10)
def test_concurrent_writes(dl_seed):
    """All nodes agree on the last of several concurrent writes, which may have the same coordinator."""
    cluster, rng = replicas(3, dl_seed, network=REORDERING), random.Random(dl_seed)
    values = itertools.count(1)
    for _ in range(8):
        writers = rng.choices(cluster.nodes, k=3)
        wait(cluster, *[cluster.call(node, ("write", "x", next(values))) for node in writers])
        for node in cluster.nodes:
            read(cluster, node, "x")
    require(cluster, linearizable)


@points(10, runs=3)
def test_reads_do_not_go_back_in_time(dl_seed):
    """Once a read has returned the value of an unfinished write, no later read returns the old value."""
    cluster = replicas(5, dl_seed, hardware="ideal")  # the times below count only the delays of messages
    for attempt in range(12):
        key = f"x{attempt}"
        write(cluster, "n0", key, "old")
        cluster.call("n0", ("write", key, "new"))
        cluster.run_for(f"{1000 + 300 * attempt}us")  # each attempt interrupts the write a little later
        split(cluster, ["n0", "n1"])
        cluster.run_for("5ms")
        cluster.crash("n0")
        split(cluster, ["n1", "n2", "n3"])
        read(cluster, "n1", key)
        split(cluster, ["n2", "n3", "n4"])
        read(cluster, "n4", key)
        require(cluster, linearizable)
        cluster.heal()
        cluster.recover("n0")


@points(10, runs=3)
def test_writes_survive_a_power_failure(dl_seed):
    """A completed write survives if all nodes crash right after it, and only a majority restarts."""
    cluster = replicas(3, dl_seed, disk=dl.Disk(sync=("5ms", "20ms")))
    for value, (writer, reader, third) in enumerate(itertools.permutations(cluster.nodes)):
        write(cluster, writer, "x", value)
        for node in cluster.nodes:
            cluster.crash(node)
        cluster.recover(reader)
        cluster.recover(third)
        read(cluster, reader, "x")
        require(cluster, linearizable)
        cluster.recover(writer)


@points(15, runs=20)
def test_random_faults(dl_seed):
    """Histories are linearizable under random faults, and requests succeed after the last repair."""
    cluster = replicas(3 + dl_seed % 3, dl_seed, network=REORDERING, disk=dl.Disk(sync="1ms"))
    cluster.tolerance = dl.Tolerance(
        hazards=("crash", "pause", "partition", "oneway_cut", "lossy", "duplicates", "delay", "clock_jump"),
        load={"rate": 40, "keys": 2},
        consistent="linearizable",
        heals=TIMEOUT,
        serves_again="*",
        serves_despite={},  # test_every_majority_serves_requests covers nodes that stay away
    )
    dl.endure(cluster, until="2s")


def all_requests_succeed(view):
    return all(op["status"] == "ok" for op in view.ops)


def complete_history_is_linearizable(view):
    return not all_requests_succeed(view) or view.history.check("linearizable").ok


@points(10, runs=1)
def test_model_checking(dl_seed):
    """Two writers and a reader see a linearizable register in the message orders that the model checker tries."""
    reading = ("read", "x")
    model_check(
        replicas(3, dl_seed),
        calls={"n0": [("write", "x", 1), reading], "n1": [("write", "x", 2), reading], "n2": [reading, reading]},
        faults=dl.Budget(timeouts=0),
        history=True,
        always=complete_history_is_linearizable,
        sometimes=all_requests_succeed,
        strategy="walks",
        walks=100,
        max_depth=300,
        seed=dl_seed,
    )
