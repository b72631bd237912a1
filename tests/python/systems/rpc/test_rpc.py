"""The ``Rpc`` and ``Tcp`` APIs: custom services, saving, and errors for invalid input."""

import subprocess
import sys

import numpy as np
import pytest

import distlab as dl


class Counter(dl.Service):
    total: int = 0

    def add(self, n):
        self.total += n
        return self.total

    def fail(self, n):
        self.total += n
        raise ValueError("no")

    def _hidden(self):
        return 1


class Front(dl.Service):
    def both(self, n):
        first = yield self.call("Counter.add", n)
        second = yield self.call("Counter.add", n)
        return [first, second]


def called(rpc, method, *args, **options):
    call = rpc.client("ann").call(method, *args, **options)
    assert rpc.run_until(call)
    return call.status, call.error if call.result is None else call.result


def test_methods_change_the_state_or_nothing():
    rpc = dl.Rpc(Counter(), check_invariants=True)
    assert called(rpc, "Counter.add", 3) == ("ok", 3)
    assert called(rpc, "Counter.fail", 4) == ("fail", "no")
    assert rpc.service_state() == {"total": 3}
    for method in ("Counter._hidden", "Counter.total", "Counter.call", "Counter.apply"):
        assert called(rpc, method) == ("fail", f"rpc: can't find method {method}")
    assert called(rpc, "add", 1) == ("fail", "rpc: service/method request ill-formed: add")
    rpc.crash("server").recover("server")
    assert called(rpc, "Counter.add", 1) == ("ok", 4)


def test_mutable_class_attribute_is_copied_for_each_service():
    class Log(dl.Service):
        items: list = []  # noqa: RUF012 - as people write it
        limit = None

        def add(self, item):
            self.items.append(item)
            return list(self.items)

        def fail(self, item):
            self.items.append(item)
            raise ValueError("no")

    for _ in range(2):
        rpc = dl.Rpc(Log(), check_invariants=True)
        assert [called(rpc, f"Log.{it}", it) for it in ("add", "fail")] == [("ok", ["add"]), ("fail", "no")]
        assert called(rpc.crash("server").recover("server"), "Log.add", 2) == ("ok", ["add", 2])
        assert rpc.service_state() == {"items": ["add", 2]}
    assert Log.items == []


def test_a_service_may_use_any_name_for_its_methods():
    class Loan(dl.Service):
        total: int = 0

        def apply(self, amount):
            self.total += amount
            return self.total

        def call(self, who):
            return f"hello {who}"

        def snapshot(self):
            return self.total

        def restore(self, total):
            self.total = total

        def query(self):
            return yes()

        @staticmethod
        def double(amount):
            return 2 * amount

    def yes():
        return "yes"

    rpc = dl.Rpc(Loan(), check_invariants=True)
    calls = {"apply": [5], "call": ["ann"], "snapshot": [], "restore": [7], "query": [], "double": [4]}
    answers = [called(rpc, f"Loan.{name}", *arguments) for name, arguments in calls.items()]
    assert answers == [("ok", it) for it in (5, "hello ann", 5, None, "yes", 8)]
    assert called(rpc.crash("server").recover("server"), "Loan.apply", 1) == ("ok", 8)


def test_service_state_is_complete_before_the_first_call():
    class Till(dl.Service):
        cash: int = 10
        currency = "EUR"

        def pay(self, amount):
            self.cash -= amount

    rpc = dl.Rpc(Till())
    assert rpc.service_state() == {"cash": 10}
    assert called(rpc, "Till.pay", 3) == ("ok", None) and rpc.service_state() == {"cash": 7}


def test_exception_without_a_clear_message_is_reported_by_type():
    class Shop(dl.Service):
        def price(self, what):
            return {"tea": 3}[what]

        def close(self):
            raise NotImplementedError

    rpc = dl.Rpc(Shop())
    assert called(rpc, "Shop.price", "tea") == ("ok", 3)
    assert called(rpc, "Shop.price", "nuts") == ("fail", "KeyError: 'nuts'")
    assert called(rpc, "Shop.close") == ("fail", "NotImplementedError")


FORGETFUL = """
import distlab as dl
class Shop(dl.Service):
    def forgets(self): return self.call("Shop.price", 3)
    def thing(self): return object()
    def says(self): raise ValueError(object())
    def empty(self):
        yield self.call("Shop.none")
        return ()
    def none(self): pass
rpc = dl.Rpc(Shop())
for method in ("forgets", "thing", "says", "empty"):
    call = rpc.client("ann").call(f"Shop.{method}")
    rpc.run_until(call)
    print(call.error or call.result)
print(rpc.fingerprint)
"""


@pytest.mark.thorough
def test_errors_are_the_same_in_every_process():
    outputs = {subprocess.check_output([sys.executable, "-c", FORGETFUL], text=True) for _ in range(2)}
    assert len(outputs) == 1
    forgets, _, _, empty, _ = outputs.pop().splitlines()
    assert "yield self.call('Shop.price', 3)" in forgets and empty == "[]"


def test_numpy_values_are_sent_as_plain_values():
    rpc = dl.Rpc("counter")
    assert called(rpc, "Counter.Add", np.array(1)) == called(dl.Rpc("counter"), "Counter.Add", np.int64(1)) == ("ok", 1)
    with pytest.raises(dl.ParameterTypeError, match=r"args\[0\]"):
        rpc.client("ann").call("Counter.Add", np.longdouble(1))


def test_nested_calls_execute_exactly_once_across_a_crash():
    rpc = dl.Rpc([Front(), Counter()], latency="10ms", check_invariants=True)
    call = rpc.client("ann").call("Front.both", 5)
    rpc.at("45ms").crash("front").at("60ms").recover("front")
    assert rpc.run_until(call) and call.result == [5, 10]
    assert rpc.service_state("counter") == {"total": 10}


def test_saved_cluster_continues_identically():
    rpc = dl.Rpc(Counter(), latency="10ms")
    rpc.client("ann").call("Counter.add", 2)
    loaded = dl.load(rpc.run_for("5ms").save(), nodes=[Counter])
    assert type(loaded) is dl.Rpc and loaded.servers == ["server"]
    assert loaded.run().fingerprint == rpc.run().fingerprint
    assert loaded.service_state() == {"total": 2}


@pytest.mark.parametrize(
    ("options", "named"),
    [
        ({"services": "nope"}, "services"),
        ({"services": object()}, "services"),
        ({"services": []}, "services"),
        ({"semantics": "twice"}, "semantics"),
        ({"retry": dl.Retry("1s", tries=3)}, "retry.tries"),
        ({"retry": 3}, "retry"),
        ({"nodes": ["server"]}, "nodes"),
        ({"costs": {"air": 1}}, "costs"),
        ({"compute": {"Multiply": 1}}, r"compute: .*ArithService\.Multiply"),
    ],
)
def test_bad_options_are_named(options, named):
    with pytest.raises((dl.ParameterError, dl.ParameterTypeError), match=named):
        dl.Rpc(**options)


def test_only_servers_have_a_service():
    with pytest.raises(dl.ParameterError, match="server: .* a node with a service: server"):
        dl.Rpc("counter").service_state("c0")


def test_maximum_timeout_must_not_be_below_the_minimum():
    with pytest.raises(dl.ParameterError, match="retry.most"):
        dl.Retry("1s", most="100ms")
    with pytest.raises(dl.ParameterError, match="max_rto: .* min_rto"):
        dl.Tcp(min_rto="10s", max_rto="1s")
    with pytest.raises(dl.ParameterError, match="max_rto: .* min_rto"):
        dl.Tcp(min_rto="10s", max_rto="1s")


def test_the_retransmission_options_change_a_run_with_an_outage():
    def run(**options):
        tcp = dl.Tcp([("connect",), ("wait", 1), ("send", 1)], [("listen",)], **options)
        tcp.at(0.5).crash("b")
        return tcp.run().fingerprint

    assert run(min_rto="2s", max_rto="5s", syn_retries=1, data_retries=3) != run()


@pytest.mark.parametrize(
    ("program", "named"),
    [
        ([("send", 1)], r"a\[0\]"),
        ([("connect",), ("close",), ("recv", 1)], r"a\[2\]"),
        ([("connect",), ("send",)], r"a\[1\]"),
        ([("connect",), ("send", 0)], r"a\[1\]"),
        ("connect", "a"),
    ],
)
def test_invalid_program_is_named_in_the_error(program, named):
    with pytest.raises((dl.ParameterError, dl.ParameterTypeError), match=named):
        dl.Tcp(a=program, b=[("listen",)])


def test_a_workload_adds_all_its_clients_at_once(monkeypatch):
    """Each addition visits all nodes, so one for each client would take quadratic time."""
    rpc, additions, join = dl.Rpc("counter"), [], dl.Rpc._join
    monkeypatch.setattr(dl.Rpc, "_join", lambda self, nodes: additions.append(len(nodes)) or join(self, nodes))
    rpc.workload(clients=50)
    assert additions == [49]
