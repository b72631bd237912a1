"""Retry policies as gRPC's proposal A6 has them: hedging, retryable errors and budgets; and random execution times."""

import pytest

import distlab as dl
from support.tiers import scaled

ADD = ("Counter.Add", 1)
RETRYING = ["at-least-once", "at-most-once", "exactly-once"]


def sent(rpc):
    """Return the times at which requests were sent, in milliseconds."""
    return [round(row["time"] * 1000) for row in rpc.trace.rows("remark", "request leaves")]


def called(rpc, method, *args, **options):
    call = rpc.client("ann").call(method, *args, **options)
    assert rpc.run_until(call)
    return call


class Store(dl.Service):
    """Unavailable until it is opened."""

    is_open = False
    total = 0

    def add(self, n):
        if not self.is_open:
            raise RuntimeError("UNAVAILABLE: closed")
        self.total += n
        return self.total

    def toggle(self):
        self.is_open = not self.is_open

    def wrong(self):
        raise ValueError("NOT_UNAVAILABLE")


class Front(dl.Service):
    def add(self, n):
        return (yield self.call("Store.add", n))


# -- hedging --------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("transport", ["datagrams", "tcp"])
@pytest.mark.parametrize(
    ("semantics", "retry", "times"),
    [
        ("at-most-once", dl.Retry(hedge="500ms", tries=4), [0, 500, 1000, 1500]),
        ("at-most-once", dl.Retry("10s", hedge="500ms", tries=4, hedges=2), [0, 500, 1000]),
        ("at-most-once", dl.Retry("10s", hedge=0, tries=3), [0, 0, 0]),
        ("at-most-once", dl.Retry("10s", hedge="100ms", hedges=6), [0, 100, 200, 300, 400, 500, 600]),
        ("at-least-once", dl.Retry("10s", hedge="500ms", hedges=3), [0, 500, 1000, 1500]),
        ("exactly-once", dl.Retry("10s", hedge="500ms"), [0, 500]),
    ],
)
def test_hedged_requests_follow_each_other_by_the_delay(semantics, retry, times, transport):
    rpc = dl.Rpc("counter", semantics=semantics, retry=retry, transport=transport, compute="3s", latency="1ms")
    call = called(rpc, *ADD)
    assert (call.status, call.attempts, sent(rpc)) == ("ok", len(times), times)


def test_hedging_stops_when_a_reply_arrives():
    rpc = dl.Rpc("counter", semantics="at-most-once", retry=dl.Retry(hedge="500ms", tries=4), compute="0.7s")
    called(rpc, *ADD)
    assert sent(rpc.run()) == [0, 500]


# -- retryable errors -----------------------------------------------------------------------------------------


@pytest.mark.parametrize("codec", ["json", "compact"])
@pytest.mark.parametrize("transport", ["datagrams", "tcp"])
@pytest.mark.parametrize("semantics", RETRYING)
def test_retryable_error_is_retried_with_backoff_until_the_method_succeeds(semantics, transport, codec):
    retry = dl.Retry("100ms", factor=2, on=["ABORTED", "UNAVAILABLE"])
    rpc = dl.Rpc(Store(), semantics=semantics, retry=retry, transport=transport, codec=codec, latency=0)
    call = rpc.watch().client("ann").call("Store.add", 5)
    rpc = rpc.run_for("200ms")
    rpc.client("bob").call("Store.toggle")
    assert sent(rpc.run()) == [0, 100, 200, 300] and (call.result, call.attempts) == (5, 3)
    assert call.stack.layer("server", "application").start == pytest.approx(0.3)


@pytest.mark.parametrize(("semantics", "tries"), [("at-most-once", 3), ("at-most-once", 7), ("exactly-once", None)])
def test_error_that_persists_fails_the_call_after_its_tries(semantics, tries):
    rpc = dl.Rpc(Store(), semantics=semantics, retry=dl.Retry("100ms", tries=tries, on="UNAVAILABLE"))
    call = called(rpc.watch(), "Store.add", 1)
    assert (call.status, call.error, call.attempts) == ("fail", "UNAVAILABLE: closed", tries or 5)
    assert called(rpc, "Store.wrong").attempts == 1


def test_deadline_covers_the_retries_after_errors():
    rpc = dl.Rpc(Store(), retry=dl.Retry("100ms", on="UNAVAILABLE"), latency="1ms")
    call = called(rpc, "Store.add", 1, deadline="250ms")
    assert (call.error, call.attempts, call.latency) == ("deadline", 3, 0.25)


def test_retryable_error_sends_the_next_hedged_request_at_once():
    retry = dl.Retry(hedge="500ms", tries=3, on="UNAVAILABLE")
    rpc = dl.Rpc(Store(), semantics="at-most-once", retry=retry, latency="10ms")
    assert called(rpc, "Store.add", 1).status == "fail" and sent(rpc) == [0, 20, 40]


def test_call_that_took_effect_before_its_retryable_errors_does_not_fail():
    rpc = dl.Rpc(Store(), semantics="at-least-once", retry=dl.Retry("100ms", on="UNAVAILABLE"), latency="1ms")
    called(rpc, "Store.toggle")
    call = rpc.script_messages("server", "ann", ["lost"]).client("ann").call("Store.add", 1)
    rpc.run_for("50ms").client("bob").call("Store.toggle")
    assert rpc.run().service_state()["total"] == 1
    assert (call.status, call.error, call.attempts) == ("info", "UNAVAILABLE: closed", 6)


def test_nested_call_that_succeeded_on_a_retry_is_not_repeated_after_a_crash():
    rpc = dl.Rpc([Front(), Store()], retry=dl.Retry("100ms", on="UNAVAILABLE"), latency="10ms", check_invariants=True)
    call = rpc.client("ann").call("Front.add", 1)
    rpc.run_for("50ms").client("bob").call("Store.toggle")
    assert rpc.run_until(lambda: rpc.service_state("store")["total"])
    rpc.crash("front").run_for("50ms").recover("front").run()
    assert call.result == rpc.service_state("store")["total"] == 1


@pytest.mark.parametrize("transport", ["datagrams", "tcp"])
@pytest.mark.parametrize("semantics", RETRYING)
def test_retries_after_errors_keep_the_semantics_under_random_faults(semantics, transport):
    def make(seed):
        retry = dl.Retry("30ms", factor=2, most="1s", on="UNAVAILABLE", hedge="5ms" if seed % 2 else None)
        options = {"semantics": semantics, "transport": transport, "compute": dl.Exponential("3ms")}
        rpc = dl.Rpc([Front(), Store()], 2, retry=retry, disk=dl.Disk(sync=("0ms", "5ms")), seed=seed, **options)
        rpc.workload("Front.add", 1, rate=5, until="8s")
        rpc.workload("Store.toggle", rate=1, until="1s")  # the swarm continues the last workload
        return rpc

    def counted(rpc):
        statuses = [it.status for it in rpc.history if it.kind == "Front.add"]
        total = rpc.service_state("store")["total"]
        assert statuses.count("ok") <= total
        assert semantics == "at-least-once" or total <= len(statuses) - statuses.count("fail")

    dl.swarm(make, runs=scaled(2, 40), check=counted).raise_if_bad()


def test_loaded_cluster_keeps_the_policy_for_new_clients():
    rpc = dl.Rpc(Store(), retry=dl.Retry(on="UNAVAILABLE"), compute=dl.Exponential("1ms"))
    loaded = dl.load(rpc.save(), nodes=[Store])
    assert called(loaded, "Store.add", 1).attempts == called(rpc, "Store.add", 1).attempts == 5
    assert loaded.fingerprint == rpc.fingerprint


# -- budgets --------------------------------------------------------------------------------------------------


def budgeted(services, **options):
    retry = dl.Retry("100ms", tries=4, budget=(10, 0.1), **options)
    return dl.Rpc(services, ["ann"], semantics="at-most-once", retry=retry, latency="1ms")


def test_each_server_has_its_own_budget():
    rpc = budgeted({"down": "arith", "well": "counter"}).crash("down")
    assert [called(rpc, "ArithService.Multiply", {}).attempts for _ in range(3)] == [4, 1, 1]
    call = called(rpc.script_messages("ann", "well", ["lost"]), *ADD)
    assert (call.status, call.attempts) == ("ok", 2)


@pytest.mark.parametrize(("divisor", "attempts"), [(0, 1), (1, 2)])
def test_only_successes_refill_the_budget(divisor, attempts):
    rpc = budgeted("arith").script_messages("ann", "server", ["lost"] * 5)
    for b in [1] * 2 + [divisor] * 30:
        called(rpc, "ArithService.Divide", {"A": 7, "B": b})
    assert called(rpc.script_messages("ann", "server", ["lost"]), "ArithService.Divide", {"B": 1}).attempts == attempts


def test_only_retryable_errors_spend_the_budget():
    rpc = budgeted(Store(), on="UNAVAILABLE")
    for _ in range(10):
        called(rpc, "Store.wrong")
    assert [called(rpc, "Store.add", 1).attempts for _ in range(3)] == [4, 1, 1]


@pytest.mark.parametrize(
    ("make", "named"),
    [
        (lambda: dl.Retry(hedges=2), "retry.hedges: .*retry.hedge"),
        (lambda: dl.Retry(hedge=0, hedges=0), "retry.hedges"),
        (lambda: dl.Retry(hedge=0, hedges=3, tries=3), "retry.hedges: .*retry.tries"),
        (lambda: dl.Retry(hedge=-1), "retry.hedge"),
        (lambda: dl.Retry(on=ValueError), "retry.on"),
        (lambda: dl.Retry(on=[14]), "retry.on"),
        (lambda: dl.Retry(on=""), "retry.on"),
        (lambda: dl.Rpc(semantics="maybe", retry=dl.Retry(on="UNAVAILABLE")), "retry.on"),
        (lambda: dl.Rpc(compute=dl.Exponential(0)), "^compute: mean"),
        (lambda: dl.Rpc(compute={"*": dl.Mixture((0, "1ms"))}), "^compute: weights"),
        (lambda: dl.Rpc(compute={"*": None}), "compute"),
    ],
)
def test_bad_policy_is_named(make, named):
    with pytest.raises((dl.ParameterError, dl.ParameterTypeError), match=named):
        make()


# -- random execution times -----------------------------------------------------------------------------------


def test_hedging_cuts_the_tail_of_slow_executions():
    def p99(hedge):
        compute, retry = dl.Mixture((0.97, "5ms"), (0.03, "1s")), dl.Retry("10s", hedge=hedge)
        rpc = dl.Rpc(semantics="at-least-once", retry=retry, compute=compute, latency="1ms", trace="off", seed=1)
        load = rpc.workload(limit=2_000)
        rpc.run()
        return load.latency.quantile(0.99)

    assert (p99(None), p99("20ms")) == pytest.approx((1.002, 0.027))


@pytest.mark.parametrize(("named", "other"), [(dl.Empirical(["7ms"]), "3ms"), ("7ms", dl.Empirical(["3ms"]))])
def test_time_of_a_method_overrides_the_default_of_either_kind(named, other):
    rpc = dl.Rpc("counter", compute={"Counter.Add": named, "*": other}, costs={"stub": "1ms"}, latency=0)
    assert [called(rpc, *it).latency for it in (ADD, ["Counter.Read"])] == pytest.approx([0.011, 0.007])


@pytest.mark.parametrize(("plain", "same"), [("5ms", dl.Constant("5ms")), ((0, "9ms"), dl.Uniform(0, "9ms"))])
def test_constant_and_uniform_equal_their_short_forms(plain, same):
    assert dl.Rpc(compute=plain).save() == dl.Rpc(compute=same).save()


def test_model_checking_lets_a_random_execution_take_any_time():
    options = {"compute": dl.LogNormal("1ms", 0.5), "nodes": 2}
    rpc = dl.Rpc("counter", **options)
    for name in rpc.clients:
        rpc.client(name).call(*ADD)
    assert rpc.explore(faults=dl.Budget(timeouts=2)).ok
    found = dl.Rpc("counter", mutant="forget_replies", **options).explore(faults=dl.Budget(crashes=1, timeouts=3))
    assert found.violation.property == "RunsOnce"
