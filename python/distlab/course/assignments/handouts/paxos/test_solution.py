"""Tests of single-decree Paxos: simple runs, scripted message orders, random faults and model checking."""

import random
from itertools import permutations, product

import solution

import distlab as dl
from distlab.assignments.testing import model_check, points, require

ACCEPTORS = ["a0", "a1", "a2"]
VALUES = {"p0": "tea", "p1": "coffee", "p2": "water"}


def make(seed, acceptors=3, proposers=3, **options):
    names = [f"a{i}" for i in range(acceptors)]
    nodes = {name: solution.Acceptor() for name in names}
    nodes |= {f"p{i}": solution.Proposer(list(names)) for i in range(proposers)}
    return dl.Cluster.of(nodes, seed=seed, check_invariants=SAFETY, **options)


def propose(cluster, proposer, value=None):
    return cluster.call(proposer, ("propose", VALUES[proposer] if value is None else value))


def agreement(view):
    responses = [(op["node"], op["result"]) for op in view.ops if op["status"] == "ok"]
    assert all(value == responses[0][1] for _, value in responses), f"different values were chosen: {responses}"
    return True


def validity(view):
    ops = view.ops
    proposed = [op["key"] for op in ops if op["asked"]]
    for op in ops:
        if op["status"] == "ok":
            assert op["result"] in proposed, f"{op['node']} responded {op['result']!r}, which is not among {proposed}"
    return True


SAFETY = {"agreement": agreement, "validity": validity}


def completed(cluster, number):
    op = dl.Op(cluster, number)
    assert op.status == "ok", f"the proposer can reach a majority and must respond with the chosen value: {op}"
    return True


def still_pending(cluster, number):
    op = dl.Op(cluster, number)
    assert op.status == "pending", f"the proposer has reached no majority and must keep waiting: {op}"
    return True


def wait_for(cluster, *ops):
    for op in ops:
        cluster.run_until(op, timeout="30s")
        require(cluster, completed, op.number)


def round_trip(cluster, proposer, acceptors):
    """Run one phase with these acceptors, who respond in this order. Other messages stay in flight."""
    cluster.deliver(src=proposer, dst=proposer)
    for acceptor in acceptors:
        cluster.deliver(src=proposer, dst=acceptor)
    for acceptor in acceptors:
        cluster.deliver(src=acceptor, dst=proposer)


def time_out(cluster, nodes):
    """Fire the earliest timer of these nodes."""
    for timer in cluster.pending(kind="timer", dst=nodes)[:1]:
        cluster.deliver(timer["id"])


def prepare(cluster, proposer, acceptors, value=None):
    """Start a proposal and run its first phase with these acceptors. Its prepare requests to the others are lost."""
    op = propose(cluster, proposer, value)
    if not cluster.pending(kind="message", src=proposer):
        time_out(cluster, [proposer])
    for acceptor in ACCEPTORS:
        if acceptor not in acceptors:
            cluster.drop(src=proposer, dst=acceptor)
    round_trip(cluster, proposer, acceptors)
    return op


def idle(cluster, group):
    return not cluster.pending(kind="message", src=group, dst=group) and not cluster.pending(kind="timer", dst=group)


def finish(cluster, op, proposer, acceptors):
    """Complete a proposal with these acceptors. A timer fires whenever no message is in flight between them."""
    group = [proposer, *acceptors]
    deadline = cluster.now + 30
    for _ in range(3_000):
        if op.status != "pending" or cluster.now > deadline or idle(cluster, group):
            break
        if not cluster.pending(kind="message", src=group, dst=group):
            time_out(cluster, group)
        cluster.deliver(src=acceptors, dst=acceptors)
        round_trip(cluster, proposer, acceptors)
    require(cluster, completed, op.number)


def decide(cluster, proposer, acceptors, value=None):
    """Run a whole proposal with these acceptors."""
    finish(cluster, prepare(cluster, proposer, acceptors, value), proposer, acceptors)


@points(10, runs=3)
def test_one_proposer(dl_seed):
    """The only proposed value is chosen."""
    cluster = make(dl_seed)
    wait_for(cluster, propose(cluster, "p0"))


@points(10, runs=3)
def test_later_proposals(dl_seed):
    """Later proposals get the value that is already chosen, even if it is the empty string."""
    for value in ("milk", ""):
        cluster = make(dl_seed)
        wait_for(cluster, propose(cluster, "p1", value))
        for proposer in VALUES:
            wait_for(cluster, propose(cluster, proposer), propose(cluster, proposer, "juice"))


@points(10, runs=3)
def test_majority(dl_seed):
    """A proposal waits until a majority is up, although messages arrive twice, and then completes."""
    for size in (3, 4, 5):
        cluster = make(dl_seed, size).degrade_link(duplicate=1.0)
        for i in range(size - size // 2):
            cluster.crash(f"a{i}")
        op = propose(cluster, "p0")
        require(cluster.run_for("2s"), still_pending, op.number)
        wait_for(cluster.degrade_link().recover("a0"), op)


@points(10, runs=10)
def test_competing_proposers(dl_seed):
    """Three proposers that start at the same time all finish, and agree."""
    for latency in ("10ms", ("1ms", "10ms")):
        cluster = make(dl_seed, network=dl.Network(latency=latency))
        wait_for(cluster, *[propose(cluster, proposer) for proposer in VALUES])


@points(10, runs=1)
def test_highest_accepted_value(dl_seed):
    """A proposer that hears of two accepted values adopts the one with the higher ballot."""
    for (first, second, third), quorum in product(permutations(VALUES), permutations(["a0", "a1"])):
        cluster = make(dl_seed, manual=True)
        prepare(cluster, first, ACCEPTORS)
        round_trip(cluster, first, ["a0"])  # only a0 accepts the first value
        decide(cluster, second, ["a1", "a2"])  # the second value is chosen
        decide(cluster, third, quorum)


@points(10, runs=1)
def test_late_accept_requests(dl_seed):
    """An acceptor refuses a ballot below one that it has promised or accepted."""
    for (first, second, third), overtaken in product(permutations(VALUES), (False, True)):
        cluster = make(dl_seed, manual=True)
        prepare(cluster, first, ["a0", "a1"])
        op = prepare(cluster, second, ["a1", "a2"])
        if overtaken:
            finish(cluster, op, second, ["a0", "a1"])  # a0 accepts a ballot whose prepare request it never got
        round_trip(cluster, first, ["a0", "a1"])  # the accept requests of the first proposer arrive late
        finish(cluster, op, second, ["a1", "a2"])
        decide(cluster, third, ["a0", "a2"])


@points(5, runs=1)
def test_late_promises(dl_seed):
    """A promise counts only for the ballot that it responds to."""
    for (first, second), retries in product(permutations(VALUES, 2), (1, 3)):
        cluster = make(dl_seed, manual=True)
        op = propose(cluster, first)
        cluster.deliver(src=first, dst=ACCEPTORS)  # the promises stay in flight
        decide(cluster, second, ["a1", "a2"])
        for _ in range(retries):
            time_out(cluster, [first])
        cluster.deliver(src=ACCEPTORS, dst=first)  # the old promises arrive, and report no accepted value
        finish(cluster, op, first, ["a0", "a1"])


@points(10, runs=1)
def test_acceptor_restarts(dl_seed):
    """An acceptor remembers its promise and its accepted value after a crash."""
    for first, second, third in permutations(VALUES):
        cluster = make(dl_seed, manual=True)
        prepare(cluster, first, ["a0", "a1"])
        op = prepare(cluster, second, ["a1", "a2"])
        cluster.crash("a1").recover("a1")  # only the promise of a1 stops the first proposer
        round_trip(cluster, first, ["a0", "a1"])
        finish(cluster, op, second, ["a1", "a2"])
        for acceptor in ACCEPTORS:
            cluster.crash(acceptor).recover(acceptor)
        decide(cluster, third, ["a1", "a2"])


@points(5, runs=1)
def test_proposer_restarts(dl_seed):
    """A proposer that restarts does not use an earlier ballot for another value."""
    for (old, new), quorum in product(permutations(["milk", "juice"]), permutations(["a0", "a1"])):
        cluster = make(dl_seed, manual=True)
        prepare(cluster, "p0", ACCEPTORS, old)
        round_trip(cluster, "p0", ["a0"])  # only a0 accepts the old value
        cluster.drop(src="p0")
        cluster.crash("p0").recover("p0")
        decide(cluster, "p0", ["a1", "a2"], new)
        decide(cluster, "p1", quorum)
    cluster = make(dl_seed, manual=True)
    propose(cluster, "p0")
    cluster.deliver(src="p0", dst=ACCEPTORS)
    for promise in cluster.pending(kind="message", dst="p0"):
        cluster.deliver(cluster.duplicate(promise["id"]))  # a copy of each promise stays in flight
    copies = cluster.pending(kind="message", dst="p0")
    cluster.deliver(src="p0", dst=ACCEPTORS)
    for response in cluster.pending(kind="message", dst="p0"):
        if response not in copies:
            cluster.deliver(response["id"])
    op = propose(cluster.crash("p0").recover("p0"), "p0", "juice")
    cluster.deliver(src=ACCEPTORS, dst="p0")  # the copies reach the restarted proposer
    finish(cluster, op, "p0", ACCEPTORS)


def survive_an_adversary(seed):
    """Let the search of a swarm choose the proposals, the restarts, and the order of all messages and timeouts."""
    cluster = make(seed)
    cluster.tolerance = dl.Tolerance(
        hazards=("crash", "lossy", "duplicates", "delay", "clock_jump", "clock_drift", "clock_freeze"),
        most_down=len(cluster.nodes),
        requests={name: [("propose", f"{value} {turn}") for turn in range(3)] for name, value in VALUES.items()},
        serves_despite={},  # test_majority covers acceptors that stay down
        serves_again=[],  # the last line checks each proposer, and allows it the full 30 s
    )
    dl.endure(cluster, until="0.5s", invariants=SAFETY, strategies=["untimed"])
    wait_for(cluster, *[propose(cluster, proposer) for proposer in VALUES])


@points(10, runs=30)
def test_random_faults(dl_seed):
    """Proposers agree under random crashes, partitions, loss, duplication and delay, and finish after the repair."""
    rng = random.Random(dl_seed)
    cluster = make(dl_seed, rng.choice([3, 4, 5]), disk=dl.Disk(sync=("1ms", "3ms")))
    cluster.degrade_link(loss=rng.choice([0.05, 0.3]), duplicate=0.2, delay=("0ms", rng.choice(["20ms", "150ms"])))
    crashes = dl.Hazard("crash", every=("10ms", "150ms"), lasts=("1ms", "50ms"))
    partitions = dl.Hazard("partition", every=("100ms", "500ms"), lasts=("50ms", "300ms"))
    cluster.nemesis(crashes, partitions, until="1.5s", most_down=len(cluster.nodes))
    for turn in range(3):
        for proposer in filter(cluster.up, VALUES):
            propose(cluster, proposer, f"{VALUES[proposer]} {turn}")
        cluster.run_for("0.6s")
    cluster.degrade_link()
    wait_for(cluster, *[propose(cluster, proposer) for proposer in VALUES])
    survive_an_adversary(dl_seed)


@points(10, runs=1)
def test_model_checking(dl_seed):
    """Two proposers agree in the orders of events that the model checker tries, without and with faults."""
    cluster = make(dl_seed, proposers=2)
    wait_for(cluster, propose(cluster, "p0"))  # nodes that never respond would agree in every order
    cluster = make(dl_seed, proposers=2)
    options = {"calls": {name: [("propose", VALUES[name])] for name in ("p0", "p1")}, "always": SAFETY}
    model_check(cluster, faults=dl.Budget(timeouts=2), strategy="depth-first", max_states=5_000, **options)
    faults = dl.Budget(crashes=1, duplicates=1, timeouts=3)
    model_check(cluster, faults=faults, strategy="walks", walks=300, max_depth=80, seed=dl_seed, **options)
