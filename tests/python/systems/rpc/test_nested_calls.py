"""Nested calls: methods are isolated from each other, and make each nested call once despite faults."""

import pytest

import distlab as dl
from support.tiers import scaled


class Ledger(dl.Service):
    entries: list = []  # noqa: RUF012 - as people write it

    def note(self, what):
        self.entries.append(what)
        return len(self.entries)

    def count(self):
        return len(self.entries)

    def refuse(self):
        raise ValueError("closed")


class Shop(dl.Service):
    orders: int = 0
    stock: int = 1
    price: int = 7

    def order(self):
        self.orders += 1
        number = self.orders
        yield self.call("Ledger.note", f"order {number}")
        return number

    def sell(self):
        if not self.stock:
            raise ValueError("sold out")
        yield self.call("Ledger.note", "sold")
        self.stock -= 1

    def buy(self):
        return (yield self.call("Ledger.note", self.price))

    def rise(self):
        self.price += 1
        return self.price

    def open(self):
        return True


class Front(dl.Service):
    def __init__(self):
        self.behind = "Ledger.note"

    def note(self, what):
        return (yield self.call(self.behind, what))


def shop(**options):
    return dl.Rpc(
        [Shop(), Ledger()], **{"nodes": ["ann", "bob"], "latency": "10ms", "check_invariants": True} | options
    )


def outcomes(calls):
    return [(it.status, it.error if it.result is None else it.result) for it in calls]


# -- isolation ------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("semantics", ["maybe", "at-least-once", "at-most-once", "exactly-once"])
def test_concurrent_methods_make_each_nested_call_once(semantics):
    rpc = shop(semantics=semantics)
    calls = [rpc.client(name).call("Shop.order") for name in ("ann", "bob")]
    rpc.run()
    assert outcomes(calls) == [("ok", 1), ("ok", 2)] and rpc.executions == 4
    assert rpc.service_state("ledger") == {"entries": ["order 1", "order 2"]}


def test_condition_checked_before_a_nested_call_still_holds_after_it():
    rpc = shop()
    calls = [rpc.client(name).call("Shop.sell") for name in ("ann", "bob")]
    rpc.run()
    assert outcomes(calls) == [("ok", None), ("fail", "sold out")]
    assert rpc.service_state("ledger") == {"entries": ["sold"]} and rpc.service_state("shop")["stock"] == 0


def test_only_methods_that_would_change_a_nested_call_wait():
    rpc = shop()
    buys = rpc.client("ann").call("Shop.buy")
    rpc.run_for("15ms")
    rises, looks = rpc.client("bob").call("Shop.rise"), rpc.client("bob").call("Shop.open")
    rpc.run()
    assert outcomes([buys, rises, looks]) == [("ok", 1), ("ok", 8), ("ok", True)]
    assert rpc.service_state("ledger") == {"entries": [7]}
    assert [round(it.completed * 1000) for it in (buys, rises, looks)] == [40, 40, 35]


def test_functions_outside_of_the_class_may_change_the_state_too():
    def bump(service):
        service.orders += 1

    class Shop(dl.Service):
        orders: int = 0

        def order(self):
            number = self.orders + 1
            yield self.call("Ledger.note", f"order {number}")
            bump(self)
            return number

        def order_later(self):
            number = self.orders + 1
            yield self.call("Ledger.note", f"order {number}")
            [bump(it) for it in [self]]
            return number

    for method in ("order", "order_later"):
        rpc = dl.Rpc([Shop(), Ledger()], nodes=2, latency="10ms", check_invariants=True)
        calls = [rpc.client(name).call(f"Shop.{method}") for name in rpc.clients]
        rpc.run()
        assert outcomes(calls) == [("ok", 1), ("ok", 2)] and rpc.service_state("shop") == {"orders": 2}
        assert rpc.service_state("ledger") == {"entries": ["order 1", "order 2"]}


def test_forwarding_methods_run_concurrently():
    rpc = dl.Rpc([Front(), Ledger()], nodes=5, latency="10ms")
    calls = [rpc.client(name).call("Front.note", name) for name in rpc.clients]
    rpc.run()
    assert {round(it.latency * 1000) for it in calls} == {40}


def test_services_that_call_each_other_do_not_deadlock():
    class Bank(dl.Service):
        money: int = 10

        def send(self, amount):
            if amount > self.money:
                raise ValueError("not enough")
            self.money -= amount
            yield self.call(f"{self.other}.take", amount)

        def take(self, amount):
            self.money += amount

    class North(Bank):
        other = "South"

    class South(Bank):
        other = "North"

    rpc = dl.Rpc([North(), South()], nodes=4, latency="10ms", check_invariants=True)
    calls = [rpc.client(f"c{it}").call(f"{('North', 'South')[it % 2]}.send", 4 + it) for it in range(4)]
    rpc.run()
    assert [it.status for it in calls] == ["ok"] * 4 and rpc.now < 1
    assert [rpc.service_state(it)["money"] for it in ("north", "south")] == [12, 8]


def test_service_may_call_itself_through_another():
    class Ping(dl.Service):
        count: int = 0

        def hit(self, left):
            self.count += 1
            return (yield self.call("Pong.hit", left - 1)) if left else "missed"

    class Pong(dl.Service):
        def hit(self, left):
            return (yield self.call("Ping.hit", left - 1)) if left else "missed"

    rpc = dl.Rpc([Ping(), Pong()], latency="10ms", check_invariants=True)
    call = rpc.client("ann").call("Ping.hit", 4)
    assert rpc.run_until(call) and call.result == "missed" and rpc.service_state("ping") == {"count": 3}


# -- crashes --------------------------------------------------------------------------------------------------


def test_method_resumes_after_a_restart_even_if_its_client_is_gone():
    rpc = shop()
    rpc.client("ann").call("Shop.order")
    rpc.at("25ms").crash("shop").at("26ms").crash("ann").at("40ms").recover("shop")
    rpc.run_for("41ms")
    later = rpc.client("bob").call("Shop.order")
    rpc.run()
    assert outcomes([later]) == [("ok", 2)]
    assert rpc.service_state("ledger") == {"entries": ["order 1", "order 2"]}


def test_at_most_once_rejects_a_nested_call_retried_after_a_restart():
    rpc = shop(semantics="at-most-once").script_messages("ledger", "shop", ["lost"])
    call = rpc.client("ann").call("Shop.order")
    rpc.at("25ms").crash("ledger").at("26ms").recover("ledger")
    rpc.run()
    assert (call.status, call.error) == ("info", "Ledger.note: restarted")
    assert rpc.service_state("ledger") == {"entries": ["order 1"]} and rpc.service_state("shop")["orders"] == 0


@pytest.mark.parametrize("transport", ["datagrams", "tcp"])
def test_every_order_is_noted_once_under_random_faults(transport):
    def orders(seed):
        rpc = dl.Rpc([Shop(), Ledger()], nodes=3, seed=seed, transport=transport, compute=("0ms", "20ms"))
        rpc.workload("Shop.order", rate=10, until="2s")
        return rpc

    def noted(rpc):
        count = rpc.service_state("shop")["orders"]
        assert rpc.service_state("ledger") == {"entries": [f"order {it + 1}" for it in range(count)]}
        assert {it.status for it in rpc.history} <= {"ok", "info", "pending"}

    dl.swarm(orders, runs=scaled(6, 25), check=noted).raise_if_bad()


# -- deadlines ------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("semantics", ["at-least-once", "exactly-once"])
@pytest.mark.parametrize("transport", ["datagrams", "tcp"])
def test_expired_nested_deadline_ends_the_outer_call(semantics, transport):
    class Front(dl.Service):
        def ask(self):
            return (yield self.call("Ledger.count", deadline="15ms"))

    rpc = dl.Rpc([Front(), Ledger()], semantics=semantics, transport=transport, latency="10ms", check_invariants=True)
    call = rpc.client("ann").call("Front.ask")
    assert rpc.run_until(call) and (call.status, call.error) == ("info", "Ledger.count: deadline")


def test_a_method_that_raises_while_another_request_of_its_call_runs_ends_the_call():
    class Front(dl.Service):
        def ask(self):
            return (yield self.call("Ledger.refuse"))

    for compute in ("70ms", "100ms", "250ms"):
        rpc = dl.Rpc([Front(), Ledger()], semantics="at-least-once", latency="10ms", compute=compute)
        call = rpc.client("ann").call("Front.ask")
        assert rpc.run_until(call) and call.status in ("fail", "info") and call.error == "Ledger.refuse: closed"


# -- outcomes -------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("method", "status"),
    [("note", "info"), ("count", "fail"), ("refuse", "fail")],
)
def test_raising_method_fails_definitely_only_if_no_service_changed(method, status):
    class Shop(dl.Service):
        orders: int = 0

        def ask(self, *args):
            self.orders += 1
            yield self.call(f"Ledger.{method}", *args)
            raise ValueError("no")

    rpc = dl.Rpc([Shop(), Ledger()], check_invariants=True)
    call = rpc.client("ann").call("Shop.ask", *(["x"] if method == "note" else []))
    assert rpc.run_until(call) and call.status == status
    assert rpc.service_state("shop") == {"orders": 0}


@pytest.mark.parametrize("semantics", ["at-most-once", "exactly-once"])
@pytest.mark.parametrize("how", ["cancel", "deadline"])
def test_replies_are_evicted_after_cancellation_or_deadline(semantics, how):
    rpc = dl.Rpc(
        [Front(), Ledger()], nodes=["ann"], semantics=semantics, latency="10ms", compute={"Ledger.note": "50ms"}
    )
    call = rpc.client("ann").call("Front.note", "x", deadline="40ms" if how == "deadline" else None)
    rpc.run_for("30ms")
    if how == "cancel":
        call.cancel()
    assert rpc.run().status("front")["running"] == 0 and call.status == "info"
    for _ in range(5):
        assert rpc.run_until(rpc.client("ann").call("Front.note", "y"))
    state, disk = rpc._world.state("ledger", {"disk": True, "state": True})
    memory = disk["rpc"]["replies"] if semantics == "exactly-once" else state["rpc"]["desk"]["replies"]
    assert [len(it["replies"]) for it in memory.values()] == [1]
