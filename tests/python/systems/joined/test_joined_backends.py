"""Backends of pools: stores, shards, caches and users' logic."""

import itertools

import pytest

import distlab as dl
from distlab.errors.vacuous import quietly

Pool = dl.LoadBalancer

STORES = {
    **{kind.__name__: kind for kind in (dl.Raft, dl.Paxos, dl.Pbft, dl.PrimaryBackup, dl.Chain, dl.ActiveReplication)},
    **{kind.__name__: kind for kind in (dl.Spanner, dl.Transactions, dl.TwoPhaseCommit, dl.ThreePhaseCommit)},
    "Dsm": lambda: dl.Dsm(protocol="ivy", variables={f"k{index}": (f"p{index}", 0) for index in range(20)}),
    "Dynamo": dl.Dynamo,
    "Crdt": lambda: dl.Crdt(kind="lww-register"),
}


def before(db, servers=1, backend="db", **options):
    web = Pool(servers, **{"work": "1ms", "workers": 8, "backend": backend, **options})
    return dl.System({"web": web, "db": db}, seed=3, check_invariants=True)


def result(site, op):
    assert site.run_until(op)
    return op.status, op.result


@pytest.mark.thorough
@pytest.mark.parametrize("name", STORES)
def test_every_store_is_a_backend_under_faults(name):
    site = before(STORES[name](), 3, timeout="2s")
    load = site.workload(rate=20, keys=1 if name == "Crdt" else 20, until="40s")
    first, *_, last = (f"db.{node}" for node in site["db"].nodes)
    site.at("2s").crash("web.s0", duration="1s").at("4s").pause("web.s1", duration="1s")
    with quietly():  # a pool warns
        site.at("6s").slow(first, extra="5ms", duration="1s")
    if name != "Dsm":  # it keeps its only copy of a page in memory
        site.at("8s").crash(last, duration="1s").at("11s").isolate("web.s2", duration="1s")
    site.run(until="10s")
    copies = [site.fork(), dl.load(site.save())]
    site.run(until="50s")
    assert {copy.run(until="50s").fingerprint for copy in copies} == {site.fingerprint}
    assert load.summary("35s", "40s").availability > 0.9
    read = [op.result for op in site.history if op.kind == "read" and op.result]
    assert len(read) > 100 and set(read) <= {op.argument for op in site.history}
    assert len(site["db"].history) > 400
    if name not in ("Dynamo", "Crdt"):
        assert site.history.check("linearizable", **({"initial": 0} if name == "Dsm" else {})).ok


@pytest.mark.parametrize("machine", ["counter", "lock", "queue", "list"])
def test_a_pool_sends_the_requests_of_its_backends_state_machine(machine):
    site = before(dl.Raft(3, machine=machine), 2)
    site.workload(3, limit=60)
    site.run(until="3s")
    assert {op.kind for op in site.history} == {op.kind for op in site["db"].history}
    assert len(site.history) == 60 and site.history.check("linearizable").ok


def test_any_data_passes_through_the_tiers():
    site, cart = before(dl.Raft(3), cache=5, hit_work=0), {"milk": 1.5, "tags": ("a", b"b")}
    ann = site.client("ann")
    assert result(site, ann.put("cart", cart)) == ("ok", None)
    assert [result(site, ann.get("cart")) for _ in range(2)] == [("ok", cart)] * 2
    assert site["web"].hit_rate() == 0.5


def test_a_rejected_compare_and_set_is_an_answer_and_is_not_retried():
    site = before(dl.Raft(3), timeout="5s", retry=dl.Retry("1ms", tries=3), breaker=dl.CircuitBreaker(1, "1s"))
    op = site.client("ann").execute(("cas", "x", 1, 2))
    assert result(site, op) == ("fail", False) and op.tries == 1
    site.workload(3, keys=2, mix={"read": 1, "update": 1, "cas": 2, "delete": 0.2}, limit=300)
    assert site.run_for("5s").history.check("linearizable").ok and len(site["db"].history) == 301


def test_an_unknown_outcome_stays_unknown():
    site = dl.System({"a": Pool(1, backend="b"), "b": Pool(1, backend="c"), "c": Pool(1, work="1s", timeout="10ms")})
    assert result(site, site.client("ann").put("x", 1)) == ("info", None)


def test_a_request_that_is_lost_without_a_timeout_frees_its_worker():
    site = dl.System({"web": Pool(1, backend="db"), "db": Pool(1, work="10s")}, check_invariants=True)
    site.at("1s").crash("db.lb0", duration="1s")
    lost, slow = site.client("ann").get("x"), site.run_for("1s").client("ann").get("y")
    site.run()
    assert (lost.status, slow.status) == ("info", "ok")


def test_a_request_that_the_backend_lacks_is_an_error():
    site = before(dl.TwoPhaseCommit())
    site.client("ann").execute(("read_modify_write", "x", 1))
    with pytest.raises(dl.ParameterError, match="request to db.*read_modify_write"):
        site.run_for("1s")


def test_a_cached_value_is_stale_until_its_time_to_live_or_a_write():
    site = before(dl.Raft(3), cache=5, hit_work=0, ttl="2s")
    ann, direct = site.client("ann"), site["db"].client("bob")
    result(site, ann.get("x"))
    result(site, direct.put("x", 1))
    assert result(site, ann.get("x")) == ("ok", None) and not site.history.check("linearizable").ok
    assert result(site.run_for("2s"), ann.get("x")) == ("ok", 1)
    result(site, ann.put("x", 2))
    assert result(site, ann.get("x")) == ("ok", 2)


def test_the_cache_of_values_hits_like_the_lru_set_of_a_pool_without_a_backend():
    def hit_rate(**backend):
        stores = {name: Pool(1, work="1ms") for name in backend.values()}
        site = dl.System({"web": Pool(1, work="1ms", cache=7, hit_work=0, **backend), **stores}, seed=2)
        site.workload(keys=dl.Zipf(30), reads=1, limit=2000)
        return site.run()["web"].hit_rate()

    assert 0.3 < hit_rate(backend="db") == hit_rate() < 0.7


@pytest.mark.parametrize(("coalesce", "calls"), [(False, 6), (True, 1)])
def test_concurrent_misses_are_coalesced(coalesce, calls):
    site = before(Pool(1, work="50ms"), cache=5, hit_work=0, coalesce=coalesce)
    ops = [site.client("ann").get("x") for _ in range(6)]
    assert len(site.run()["db"].history) == calls and {op.status for op in ops} == {"ok"}


@pytest.mark.parametrize("kind", [list, dl.hashing.Modulo, dl.hashing.Rendezvous, dl.hashing.Maglev])
def test_a_key_goes_to_its_shard(kind):
    shards = kind(["b", "c", "a"])
    site = dl.System({"web": Pool(2, backend=shards), **{name: Pool(1) for name in "abc"}})
    site.workload(limit=200)
    owners = dl.hashing.HashRing(shards) if kind is list else shards
    assert [{owners.lookup(op.key) for op in site.run()[name].history} for name in "abc"] == [{"a"}, {"b"}, {"c"}]
    with pytest.raises(dl.ParameterError, match="mix.*shards"):
        site.workload(mix="E")


@pytest.mark.parametrize("name", ["Modulo", "Jump", "Rendezvous", "Maglev", "MultiProbe", "RandomTable", "HashRing"])
def test_the_policy_hash_follows_a_placement_through_changes_of_the_pool(name):
    pool = Pool(4, policy="hash", placement=getattr(dl.hashing, name))
    placement = getattr(dl.hashing, name)(pool.servers)
    for change, same in (
        (lambda: pool.add_server("new"), lambda: placement.add("new")),
        (lambda: pool.drain("s1"), lambda: placement.remove("s1")),
    ):
        change().run(), same()
        copy = dl.load(pool.save())
        for cluster in (pool, copy):
            ops = {key: cluster.request(key) for key in map(str, range(40))}
            cluster.run()
            assert [op.server for op in ops.values()] == [placement.lookup(key) for key in ops]


def test_the_policy_hash_takes_virtual_nodes():
    pool = Pool(4, policy="hash", vnodes=2)
    ops, ring = {key: pool.request(key) for key in map(str, range(40))}, dl.hashing.HashRing(pool.servers, vnodes=2)
    pool.run()
    assert [op.server for op in ops.values()] == [ring.lookup(key) for key in ops]


def mirrored(request):
    if request.kind == "write":
        yield [request.call("a"), request.call("b")]
        return None
    try:
        return (yield request.call("broken"))
    except dl.CallFailed:
        yield request.sleep("1s")
        return (yield request.call(request.rng.choice("ab")))


def test_a_generator_calls_several_parts_and_survives_forks_and_saves():
    site = dl.System({"web": Pool(2, backend=mirrored), "a": dl.Raft(3), "b": dl.Paxos(3), "broken": Pool(1, errors=1)})
    ann = site.client("ann")
    assert result(site, ann.put("x", {"n": 1.5})) == ("ok", None)
    assert site["a"].history[0].invoked == site["b"].history[0].invoked
    read = ann.get("x")
    copies = [site.run_for("0.5s").fork(), dl.load(site.save())]
    assert result(site, read) == ("ok", {"n": 1.5}) and 1 < read.latency < 1.2
    assert len({copy.run(until="9s").fingerprint for copy in (site, *copies)}) == 1


@pytest.mark.parametrize(("first", "status"), [(("read", "x"), "fail"), (("write", "x", 1), "info")])
def test_a_failure_after_a_write_has_an_unknown_outcome(first, status):
    def logic(request):
        yield request.call("db", first)
        yield request.call("broken")

    site = dl.System({"web": Pool(1, backend=logic), "db": dl.Raft(1), "broken": Pool(1, errors=1)})
    assert result(site, site.client("ann").put("x", 1)) == (status, None)


@pytest.mark.parametrize(
    ("step", "message"),
    [
        (lambda request: "db", "yield.*request.call"),
        (lambda request: request.call("dbs"), r"\(db\).*dbs"),
        (lambda request: request.call("db", "read"), "a tuple such as"),
        (lambda request: [request.call("db")] * 1001, "at most 1,000"),
    ],
)
def test_a_wrong_step_of_a_generator_is_named(step, message):
    def logic(request):
        yield step(request)

    site = before(Pool(1), backend=logic)
    site.client("ann").get("x")
    with pytest.raises((dl.ParameterError, dl.ParameterTypeError), match=message):
        site.run()


def test_a_backend_function_with_state_warns_once():
    turns = itertools.cycle("ab")

    def round_robin(request):
        return (yield request.call(next(turns)))

    site = dl.System({"web": Pool(1, backend=round_robin), "a": Pool(1), "b": Pool(1)}, seed=1)
    site.workload(rate=10, until="2s")
    with pytest.warns(dl.AssumptionWarning, match="round_robin yielded something else") as caught:
        site.run(until="3s")
    assert len(caught) == 1


def test_forks_that_get_other_results_are_not_taken_for_state():
    def logic(request):
        try:
            yield request.call("db")
        except dl.CallFailed:
            yield request.sleep(request.rng.uniform(0.01, 0.02))
        yield request.call("db", ("read", request.rng.random()))
        yield request.call("db")

    site = before(Pool(1, work="1ms", workers=8), backend=logic)
    load = site.workload(rate=100, until="0.5s")
    failing = site.fork()
    failing["db"].fail_fast("s0", 0.5)
    for _ in range(200):
        site.run_for("3ms")
        failing.run_for("3ms")
    assert load.summary().availability == 1
