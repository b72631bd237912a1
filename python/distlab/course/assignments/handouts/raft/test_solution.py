"""Tests of Raft: simple runs, scripted message orders, random faults and model checking."""

from copy import deepcopy
from itertools import combinations, permutations

import solution

import distlab as dl
from distlab.assignments.testing import model_check, points, require

TIMEOUT = 3.0  # seconds
MAX_EVENTS = 2_000  # in one step of a script
CLOCKS = ("clock_jump", "clock_drift", "clock_freeze")  # with these, timers may fire in any order


def statuses(view):
    return {name: view.node(name).status() for name in view.nodes if view.up(name)}


def committed(status):
    return status["log"][: status["commit_index"]]


def safety(view):
    """Check the invariants of Figure 3."""
    servers = statuses(view)
    for name, it in servers.items():
        assert {"role", "term", "log", "commit_index"} <= set(it), f"status() of {name} lacks a key: {it}"
        assert 0 <= it["commit_index"] <= len(it["log"]), f"the commit index of {name} is outside its log: {it}"
    for (a, one), (b, other) in combinations(servers.items(), 2):
        if one["role"] == other["role"] == "leader":
            assert one["term"] != other["term"], f"election safety: {a} and {b} both lead term {one['term']}"
        if one["log"] != other["log"]:
            compare_logs(a, one, b, other)
    return True


def compare_logs(a, one, b, other):
    pairs = list(zip(one["log"], other["log"], strict=False))
    common = next((i for i, (x, y) in enumerate(pairs) if x != y), len(pairs))
    for index, (x, y) in enumerate(pairs[common:], common + 1):
        assert x[0] != y[0], (
            f"log matching: {a} and {b} both have term {x[0]} at index {index}, "
            f"but at index {common + 1} they have {pairs[common][0]} and {pairs[common][1]}"
        )
    assert min(one["commit_index"], other["commit_index"]) <= common, (
        f"state machine safety: at index {common + 1}, {a} committed {pairs[common][0]} and {b} {pairs[common][1]}"
    )
    for (name, it), (peer, known) in permutations([(a, one), (b, other)]):
        if it["role"] == "leader" and it["term"] >= known["term"]:
            assert known["commit_index"] <= common, (
                f"leader completeness: {name} leads term {it['term']} without the entry {known['log'][common]}, "
                f"which {peer} committed at index {common + 1}"
            )


def with_voters(server):
    return {**server.status(), "voters": "all"}


SAFETY = {"safety": safety}

# The same invariants, but they remember the leaders and the committed entries that a crash has erased.
SAFETY_OVER_TIME = dl.RaftSafety(
    status=with_voters, checks=["ElectionSafety", "LogMatching", "LeaderCompleteness", "StateMachineSafety"]
)


def make(seed, size=3, **options):
    options.setdefault("network", dl.Network(latency=("1ms", "5ms")))
    servers = [solution.Server() for _ in range(size)]
    return dl.Cluster.of(servers, seed=seed, check_invariants=SAFETY, **options)


def leaders(cluster, group):
    return [name for name in group if cluster.status(name)["role"] == "leader"]


def one_leader(cluster, group):
    found = {name: (cluster.status(name)["role"], cluster.status(name)["term"]) for name in group}
    expected = ["follower"] * (len(group) - 1) + ["leader"]
    roles, terms = zip(*found.values(), strict=True)
    assert sorted(roles) == expected, f"expected one leader and its followers, found (role, term): {found}"
    assert len(set(terms)) == 1, f"expected the same term on all servers, found (role, term): {found}"
    return True


def has_status(cluster, name, key, expected, reason):
    found = cluster.status(name)[key]
    assert found == expected, f"the {key} of {name} is {found!r} and should be {expected!r}: {reason}"
    return True


def has_outcome(cluster, number, allowed, reason):
    op = dl.Op(cluster, number)
    assert op.status in allowed, f"{op} should be {' or '.join(allowed)}: {reason}"
    return True


def all_committed(cluster, writes):
    for name, status in statuses(cluster).items():
        found = [call for _, call in committed(status) if call and call[0] == "write"]
        assert found == writes, f"{name} should have committed the writes {writes}, but has committed {found}"
    return True


def await_leader(cluster, group):
    require(cluster.run_for(TIMEOUT), one_leader, group)
    return leaders(cluster, group)[0]


def execute(cluster, leader, *calls):
    """Submit the calls at once, wait for their responses, and check the results of reads."""
    for op in [cluster.call(leader, call) for call in calls]:
        cluster.run_until(op, timeout=TIMEOUT)
        require(cluster, has_outcome, op.number, ["ok"], "the leader can reach a majority")
    if any(call[0] == "read" for call in calls):
        cluster.history.check("linearizable").raise_if_bad()


def others(cluster, *names):
    return [name for name in cluster.nodes if name not in names]


def time_out(cluster, name):
    """Fire the timers of a server, in order, until it sends a message. Return whether it did."""
    before = len(cluster.messages)
    for _ in range(MAX_EVENTS):
        timers = cluster.pending(kind="timer", dst=name)
        if not timers or len(cluster.messages) > before:
            break
        cluster.deliver(timers[0]["id"])
    return len(cluster.messages) > before


def drive(cluster, name, peers, until):
    """Let a server communicate with these peers, until its status meets a condition or the time is up.

    No timer of another server fires. The messages that are in flight at the end are lost.
    """
    group, deadline = [name, *peers], cluster.now + TIMEOUT
    for _ in range(MAX_EVENTS):
        messages = cluster.pending(kind="message", src=group, dst=group)
        if until(cluster.status(name)) or (cluster.now > deadline and not messages):
            break
        if messages:
            cluster.deliver(messages[0]["id"])
        elif not time_out(cluster, name):
            break
    cluster.drop(kind="message")


def campaign(cluster, name, voters):
    """Let a server start elections. If it wins, its first heartbeats are lost."""
    drive(cluster, name, voters, until=lambda status: status["role"] == "leader")


def elect(cluster, name, voters):
    campaign(cluster, name, voters)
    require(cluster, has_status, name, "role", "leader", f"it had time for elections, and {voters} can vote for it")


def commit(cluster, leader, peers, call):
    op = cluster.call(leader, call)
    drive(cluster, leader, peers, until=lambda status: op.status != "pending")
    require(cluster, has_outcome, op.number, ["ok"], f"the leader can reach {peers}")


def copy_log(cluster, leader, peers):
    drive(cluster, leader, peers, until=lambda own: all(own["log"] == cluster.status(peer)["log"] for peer in peers))


def append_locally(cluster, leader, *calls):
    for call in calls:
        cluster.call(leader, call)
    cluster.drop(kind="message")


@points(10, runs=3)
def test_first_election(dl_seed):
    """The servers elect one leader, and keep it while there are no faults."""
    cluster = make(dl_seed)
    leader = await_leader(cluster, cluster.nodes)
    term = cluster.status(leader)["term"]
    require(cluster.run_for("2s"), has_status, leader, "term", term, "heartbeats must prevent further elections")


@points(5, runs=3)
def test_failover(dl_seed):
    """The majority replaces an isolated leader, which steps down when it returns."""
    cluster = make(dl_seed)
    old = await_leader(cluster, cluster.nodes)
    await_leader(cluster.isolate(old), others(cluster, old))
    await_leader(cluster.heal(), cluster.nodes)


@points(5, runs=1)
def test_counting_votes(dl_seed):
    """A candidate needs votes from a majority of distinct servers, all for its current term."""
    for size in (4, 5):
        cluster = make(dl_seed, size, manual=True)
        time_out(cluster, "n0")
        cluster.deliver(src="n0", dst=["n0", "n1"])
        cluster.duplicate(src="n1")
        cluster.deliver(dst="n0")
        if leaders(cluster, ["n0"]):
            require(cluster, has_status, "n0", "role", "candidate", f"only 2 of {size} servers voted, n1 twice")
        cluster.deliver(src="n0")  # the other votes stay in flight until the next term
        term = cluster.status("n0")["term"]
        time_out(cluster, "n0")
        cluster.deliver(dst="n0")
        if leaders(cluster, ["n0"]):
            require(cluster, has_status, "n0", "term", term, "it became leader with the votes of that term")
        elect(cluster, "n0", ["n1", "n2"])


@points(10, runs=3)
def test_replication(dl_seed):
    """All servers commit the leader's writes in order, reads return them, and followers refuse calls."""
    cluster = make(dl_seed)
    leader = await_leader(cluster, cluster.nodes)
    writes = [("write", "x", 1), ("write", "y", 2), ("write", "x", 3)]
    for write in writes:
        execute(cluster, leader, write)
        execute(cluster, leader, ("read", "x"), ("read", "y"))
    op = cluster.call(others(cluster, leader)[0], ("write", "x", 4))
    require(cluster.run_for(TIMEOUT), has_outcome, op.number, ["fail"], "the server is a follower")
    require(cluster, all_committed, writes)


@points(10, runs=2)
def test_partitioned_leader(dl_seed):
    """A leader in a minority completes no write and no read, and its uncommitted entries are replaced."""
    cluster = make(dl_seed, 5)
    old = await_leader(cluster, cluster.nodes)
    execute(cluster, old, ("write", "x", 1))
    follower, *majority = others(cluster, old)
    cluster.partition([old, follower], majority)
    ops = [cluster.call(old, ("write", "x", value)) for value in (2, 3, 4)]
    execute(cluster, await_leader(cluster, majority), ("write", "x", 5))
    ops.append(cluster.call(old, ("read", "x")))
    leader = await_leader(cluster.run_for("0.5s").heal(), cluster.nodes)
    execute(cluster, leader, ("read", "x"))
    require(cluster.run_for(TIMEOUT), all_committed, [("write", "x", 1), ("write", "x", 5)])
    for op in ops:
        require(cluster, has_outcome, op.number, ["info", "fail"], f"{old} was in a minority, and then stepped down")


def repair_a_long_log(seed):
    """Let a leader repair a long log that ends with an uncommitted entry. That entry must not become committed."""
    cluster = make(seed, manual=True)
    elect(cluster, "n0", ["n1"])
    for value in range(40):
        commit(cluster, "n0", ["n1", "n2"], ("write", "x", value))
        copy_log(cluster, "n0", ["n1", "n2"])  # a commit needs only one of them
    append_locally(cluster, "n0", ("write", "lost", 0))
    cluster.crash("n0").recover("n0")
    for value in (40, 41):
        elect(cluster.crash("n1").recover("n1"), "n1", ["n2"])
        commit(cluster, "n1", ["n2"], ("write", "x", value))
    copy_log(cluster, "n1", ["n0"])


@points(10, runs=1)
def test_outdated_logs(dl_seed):
    """A server whose log is shorter, or longer but older, wins no election, and the next leader repairs its log."""
    cluster = make(dl_seed, manual=True)
    elect(cluster, "n0", ["n1"])
    commit(cluster, "n0", ["n2"], ("write", "x", 1))
    commit(cluster, "n0", ["n1"], ("write", "x", 2))
    append_locally(cluster, "n0", *[("write", "lost", value) for value in range(4)])
    campaign(cluster, "n2", ["n1"])  # n2 lacks x = 2
    elect(cluster, "n1", ["n2"])
    commit(cluster, "n1", ["n2"], ("write", "x", 3))
    campaign(cluster.crash("n0").recover("n0"), "n0", ["n2"])  # n0 has the longest log, but lacks x = 3
    elect(cluster, "n2", ["n0"])
    commit(cluster, "n2", ["n0"], ("write", "x", 4))
    repair_a_long_log(dl_seed)


@points(5, runs=1)
def test_late_append_entries(dl_seed):
    """An AppendEntries that arrives late, in the same term or a later one, removes no entries."""
    for leader in ("n0", "n2"):
        cluster = make(dl_seed, manual=True)
        elect(cluster, "n0", ["n1"])
        cluster.call("n0", ("write", "x", 1))
        time_out(cluster, "n0")
        late = cluster.pending(kind="message", src="n0", dst="n1")
        cluster.drop(kind="message")
        if leader == "n2":
            elect(cluster, "n2", ["n1"])
        commit(cluster, leader, ["n1"], ("write", "x", 2))
        log = deepcopy(cluster.status("n1")["log"])
        for it in late:
            cluster.inject("n0", "n1", it["message"])
        require(cluster, has_status, "n1", "log", log, "it got only an old message from n0")


@points(5, runs=1)
def test_vote_survives_restart(dl_seed):
    """A server that restarts keeps its term, and does not vote again in it."""
    for voter in ("n1", "n0"):
        cluster = make(dl_seed, manual=True)
        elect(cluster, "n0", ["n1"])
        term = cluster.status("n0")["term"]
        cluster.crash(voter).recover(voter)
        require(cluster, has_status, voter, "term", term, "it had that term before its crash")
        campaign(cluster, "n2", [voter])  # n2 has missed the election, and starts one for the same term
        if cluster.status("n2")["term"] == term:
            require(cluster, has_status, "n2", "role", "candidate", f"{voter} voted for n0 in term {term}")


@points(5, runs=1)
def test_log_survives_restart(dl_seed):
    """A committed write survives a crash of all servers, on the leader and on the follower that stored it."""
    for survivor in ("n0", "n1"):
        cluster = make(dl_seed, manual=True)
        elect(cluster, "n0", ["n1"])
        commit(cluster, "n0", ["n1"], ("write", "x", 1))
        log = deepcopy(cluster.status(survivor)["log"])
        for name in cluster.nodes:
            cluster.crash(name).recover(name)
        require(cluster, has_status, survivor, "log", log, "it had that log before its crash")
        elect(cluster, survivor, ["n2"])
        commit(cluster, survivor, ["n2"], ("read", "x"))
        cluster.history.check("linearizable").raise_if_bad()


@points(5, runs=1)
def test_deposed_leader(dl_seed):
    """A leader that steps down does not report failure for a write that its successor commits."""
    cluster = make(dl_seed, manual=True)
    elect(cluster, "n0", ["n1"])
    op = cluster.call("n0", ("write", "x", 1))
    drive(cluster, "n0", ["n1"], until=lambda status: status["log"] == cluster.status("n1")["log"])
    elect(cluster, "n1", ["n0"])  # n1 has the write, but its acknowledgment was lost
    commit(cluster, "n1", ["n0"], ("read", "x"))
    drive(cluster, "n1", ["n0"], until=lambda status: op.status != "pending")
    require(cluster, has_outcome, op.number, ["info", "ok"], "n0 stepped down, and n1 committed the write")


@points(10, runs=1)
def test_figure_8(dl_seed):
    """A leader does not commit an entry of an earlier term by counting its replicas."""
    cluster = make(dl_seed, manual=True)
    elect(cluster, "n0", ["n1"])
    append_locally(cluster, "n0", ("write", "x", 1))
    elect(cluster.crash("n0"), "n2", ["n1"])
    append_locally(cluster, "n2", ("write", "x", 2))  # the same index, with a later term
    elect(cluster.crash("n2").recover("n0"), "n0", ["n1"])
    drive(cluster, "n0", ["n1"], until=committed)  # x = 1 is now on a majority
    campaign(cluster.recover("n2"), "n2", ["n1"])  # n2 can still win, unless n1 has an entry of the term of n0


@points(10, runs=33)
def test_random_faults(dl_seed):
    """The store is linearizable under random faults and late messages and timers, and recovers afterwards."""
    size = 3 + dl_seed % 3
    cluster = make(dl_seed, size, disk=dl.Disk(sync=("0.5ms", "2ms")))
    cluster.tolerance = dl.Tolerance(
        hazards=("crash", "pause", "partition", "isolate", "oneway_cut", "lossy", "duplicates", "delay", *CLOCKS),
        most_down=size,
        heals="9s",
        load={"rate": 40, "keys": 3},
        consistent="linearizable",
        alike=("term", "commit_index"),
        serves_despite={},  # test_failover and test_partitioned_leader cover servers that stay away
        serves_again=[],  # followers refuse calls
    )
    dl.endure(cluster, until="4s", invariants={**SAFETY, "history": SAFETY_OVER_TIME})
    for call in ("write", "last", 1), ("read", "last"):
        execute(cluster, await_leader(cluster, cluster.nodes), call)


@points(10, runs=1)
def test_model_checking(dl_seed):
    """The invariants hold in the orders of events that the model checker tries, in elections and in replication."""
    cluster = make(dl_seed, manual=True)
    elect(cluster, "n0", ["n1"])
    commit(cluster, "n0", ["n1"], ("write", "x", 1))
    model_check(make(dl_seed), always=SAFETY, faults=dl.Budget(timeouts=2), max_states=5_000)
    calls = {name: [("write", "x", name)] for name in ("n0", "n1")}
    faults = dl.Budget(crashes=1, duplicates=1, timeouts=4)
    walks = {"strategy": "walks", "walks": 200, "max_depth": 60, "seed": dl_seed}
    model_check(cluster, always=SAFETY, calls=calls, faults=faults, **walks)
