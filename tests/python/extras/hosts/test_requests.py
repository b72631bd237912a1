"""Workloads and calls on hosts: the client object, and the outcome of each request."""

import asyncio
import time

import pytest

import distlab as dl


class Client:
    async def read(self, key):
        await asyncio.sleep(0.1)

    def write(self, key, value):
        time.sleep(0.1)

    async def identify(self):
        return [dl.here().name, dl.here().incarnation, vars(self).setdefault("born", time.time())]

    async def fail(self, kind):
        raise {
            "fail": dl.CallFailed("fail", "fail"),
            "info": dl.CallFailed("fail", "info"),
            "typo": dl.CallFailed("fail", "failed"),
            "os": ConnectionResetError(),
            "bug": KeyError(),
            "cancelled": asyncio.CancelledError(),
        }[kind]

    async def hang(self):
        await asyncio.sleep(9)

    async def resist(self):
        try:
            await asyncio.sleep(9)
        except asyncio.CancelledError:
            dl.here().note("cancelled")
            await asyncio.sleep(1)

    def block(self):
        time.sleep(9)

    async def leak(self):
        return object()


@pytest.fixture
def hosts():
    with dl.Hosts({"a": None}, client=Client, timeout="2s") as made:
        yield made


def served(hosts, *call):
    op = hosts.call("a", call)
    assert hosts.run_until(op)
    return op


@pytest.mark.parametrize(
    ("kind", "status", "errors"),
    [
        ("fail", "fail", []),
        ("info", "info", []),
        ("os", "info", []),
        ("bug", "info", [KeyError]),
        ("cancelled", "info", [asyncio.CancelledError]),
    ],
)
def test_an_exception_decides_the_outcome(hosts, kind, status, errors):
    assert served(hosts, "fail", kind).status == status
    assert [type(it) for _, it in hosts.errors] == errors


@pytest.mark.parametrize("method", ["hang", "resist", "block"])
def test_a_request_ends_at_the_timeout_whatever_its_method_does(hosts, method):
    op = served(hosts, method)
    hosts.run_for("20s")
    assert (op.status, op.latency, hosts.errors, hosts.metrics["replies"]) == ("info", 2.0, [], 1)
    assert hosts.metrics["notes"].get("cancelled", 0) == (method == "resist")


def test_an_unknown_status_or_a_result_that_is_not_data_is_an_error(hosts):
    with pytest.raises(dl.ParameterError, match="CallFailed.status"):
        served(hosts.fork(), "fail", "typo")
    with pytest.raises(dl.SerializationError, match="leak"):
        served(hosts, "leak")


def test_each_incarnation_has_one_client_object(hosts):
    first, second = served(hosts, "identify").result, served(hosts.run_for("1s"), "identify").result
    third = served(hosts.crash("a").recover("a"), "identify").result
    assert first == second and third == ["a", 2, first[2] + 1]


def test_a_client_with_plain_methods_may_block_in_its_constructor_which_is_retried_after_an_error():
    attempts = []

    class Blocking:
        def __init__(self):
            attempts.append(time.monotonic())
            dl.here().note("connecting")
            asyncio.run(asyncio.sleep(1))
            if len(attempts) == 1:
                raise ConnectionRefusedError

        def read(self, key):
            return key

    with dl.Hosts({"a": None}, client=Blocking) as hosts:
        ops = [hosts.run(until=at).call("a", ("read", "k")) for at in (0, 0.5, 2, 2.5)]
        hosts.run_for("5s")
        assert [(it.status, it.completed) for it in ops] == [("info", 1), ("info", 1), ("ok", 3), ("ok", 3)]


def test_workloads_add_client_hosts_that_are_not_nodes():
    with dl.Hosts({"a": None, "c1": None}, client=Client) as hosts:
        first = hosts.workload(clients=2, limit=20)
        second = hosts.workload(clients=["c0", "ann"], rate=100, arrivals="fixed", start="1s", until="2s", reads=0.0)
        hosts.run_for("3s")
        assert (first.counts()["ok"], second.counts()["ok"]) == (20, 100)
        assert hosts.nodes == ["a", "c1"]
        assert [hosts.address(it)[-1] for it in ("c0", "c2", "ann")] == ["3", "4", "5"]
        values = [it["argument"] for it in map(hosts._world.op, range(120)) if it["kind"] == "write"]
        assert len(set(values)) == len(values) > 100


def test_a_trace_names_its_clients(hosts):
    load = hosts.workload(trace=[(0.1, "k", "read", "ann"), (0.2, "k", "update", "bob")])
    hosts.run_for("1s")
    assert [(it.process, it.status) for it in load.history] == [("ann", "ok"), ("bob", "ok")]


def test_a_client_that_never_waits_does_not_stop_time():
    class Instant:
        async def read(self, key):
            pass

    with dl.Hosts({"a": None}, client=Instant) as hosts:
        load = hosts.workload(reads=1.0)
        hosts.run_for("0.1s")
        assert 190 < len(load) < 210


def test_requests_that_no_client_can_serve_are_rejected_before_anything_changes(hosts):
    for wrong in lambda: hosts.workload(mix="E"), lambda: hosts.call("a", ("scan", "k", 1)):
        with pytest.raises(dl.ParameterError, match="Client has no method 'scan'"):
            wrong()
    with pytest.raises(dl.ParameterTypeError, match="call"):
        hosts.call("a", {"read": "k"})
    with pytest.raises(dl.ParameterError, match="clients"):
        hosts.workload(clients=["localhost"])
    with pytest.raises(dl.UnknownNode):
        hosts.address("c0")
    for wrong in dl.Hosts.workload, lambda it: it.call("a", "read"), lambda it: it.load(dl.Workload(["a"])):
        with pytest.raises(dl.ParameterError, match="pass client="):
            wrong(dl.Hosts({"a": None}))


def test_methods_that_only_the_object_shows_are_looked_up_at_the_request():
    class Delegating:
        def __init__(self):
            self.read = Client().read

    assert served(dl.Hosts({"a": None}, client=Delegating), "read", "k").status == "ok"
    with pytest.raises(dl.ParameterError, match="Delegating has no method 'write'"):
        served(dl.Hosts({"a": None}, client=lambda: Delegating()), "write", "k", 1)
