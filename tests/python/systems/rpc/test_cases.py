"""RPC and TCP against known answers. The ``about`` entry of tests/cases/rpc.json explains the cases."""

import json
import math

import pytest

import distlab as dl
from support.paths import CASE_FILES

CASES = json.loads((CASE_FILES / "rpc.json").read_text(encoding="utf-8"))


def cases(kind):
    return pytest.mark.parametrize("case", CASES[kind], ids=lambda case: case["name"])


def ms(time):
    """Convert milliseconds to seconds."""
    return time / 1000


def fate(it):
    return it if isinstance(it, str) else ms(it)


def retry_of(given):
    options = {name: ms(given[name]) for name in ("first", "most") if name in given}
    return dl.Retry(**options, **{name: given[name] for name in ("factor", "tries") if name in given})


def delivered(case):
    """Make the calls of a case one after another. Return the idle cluster and the calls."""
    rpc = dl.Rpc(
        "counter",
        nodes=["ann"],
        semantics=case["semantics"],
        retry=retry_of(case["retry"]),
        compute=ms(case.get("compute", 0)),
        latency=ms(case["latency"]),
        check_invariants=True,
    )
    rpc.script_messages("ann", "server", map(fate, case.get("to_server", [])))
    rpc.script_messages("server", "ann", map(fate, case.get("to_client", [])))
    if "crash" in case:
        down, up = map(ms, case["crash"])
        rpc.at(down).crash("server").at(up).recover("server")
    calls = []
    for _ in range(case.get("calls", 1)):
        deadline = ms(case["deadline"]) if "deadline" in case else None
        calls.append(rpc.client("ann").call("Counter.Add", 1, deadline=deadline))
        rpc.run_until(calls[-1])
    return rpc.run(), calls


@cases("delivery")
def test_delivery_cases(case):
    rpc, calls = delivered(case)
    expect, sent = case["expect"], rpc.message_counts()
    assert (sent["request"], rpc.executions, sent.get("reply", 0)) == tuple(
        expect[it] for it in ("sent", "executed", "replies")
    )
    answers = [[it.status, it.error if it.result is None else it.result, round(it.latency * 1000, 6)] for it in calls]
    assert answers == expect["answers"]
    network = calls[0].stack.layer("server", "network")
    for name, time in (("request_arrives", network.start), ("reply_leaves", network.end)):
        assert name not in expect or time == pytest.approx(ms(expect[name]))


def connected(case):
    """Run the TCP connection of a case to its end, and return the cluster."""
    if "a" not in case:
        return dl.Tcp(counts=case["counts"]).run()
    options = {name: case[name] for name in ("mss", "window", "isn", "counts") if name in case}
    if "tries" in case:
        options["syn_retries"] = case["tries"]
    if "most" in case:
        options["max_rto"] = ms(case["most"])
    programs = {
        name: [(step[0], ms(step[1])) if step[0] == "wait" else tuple(step) for step in case[name]] for name in "ab"
    }
    tcp = dl.Tcp(**programs, latency=ms(case.get("latency", 50)), check_invariants=True, **options)
    for name, fates in case.get("fates", {}).items():
        tcp.script_messages(name, "b" if name == "a" else "a", map(fate, fates))
    forgets = case.get("forgets", {})
    for name, time in forgets.items() if isinstance(forgets, dict) else [forgets]:
        tcp.at(ms(time)).crash(name).recover(name)
    return tcp.run()


@cases("segments")
def test_segments_cases(case):
    tcp = connected(case)
    segments = [[round(it.time * 1000, 6), it.src, it.flags, it.seq, it.ack, it.bytes] for it in tcp.segments]
    if case["segments"][0][0] is None:  # the figure has no times
        segments = [[None, *it[1:5]] for it in segments]
    assert segments == case["segments"]
    if "states" in case:
        assert tcp.states == case["states"]
        assert tcp.errors == case.get("errors", {})
    if "gives_up" in case:
        closed = [row["time"] for row in tcp.trace.rows("note", "CLOSED")]
        assert closed == pytest.approx([ms(case["gives_up"])])


@cases("timers")
def test_timers_cases(case):
    trips = dl.clocks.RoundTrips()
    timeouts = [trips.timeout(minimum=case["least"])]
    for sample in case["samples"]:
        trips = trips.measured(sample)
        timeouts.append(trips.timeout(minimum=case["least"]))
    assert timeouts == pytest.approx(case["rto"], abs=2e-9)
    assert (trips.smoothed, trips.variation) == pytest.approx((case["srtt"], case["rttvar"]), abs=2e-9)


@cases("retransmissions")
def test_retransmissions_cases(case):
    """A host writes to a dead peer. The round-trip time is negligible compared with the minimum timeout."""
    tcp = dl.Tcp(
        a=[("connect",), ("wait", 1), ("send", 1), ("recv", 1)],
        b=[("listen",)],
        latency="1us",
        min_rto=case["first"],
        max_rto=case["most"],
        data_retries=case["times"],
    )
    tcp.at(0.5).crash("b")
    first, *again = [it.time for it in tcp.run().segments if it.bytes]
    assert [it - first for it in again] == pytest.approx(case["at"], abs=1e-6)
    assert tcp.steps["a"][-1].completed - first == pytest.approx(case["gives_up"], abs=1e-6)
    assert tcp.errors == {"a": "timed out"}


@cases("transfers")
def test_transfers_cases(case):
    tcp = dl.Tcp(
        a=[("connect",), ("send", case["bytes"])],
        b=[("listen",), ("recv", case["bytes"])],
        latency=ms(case["latency"]),
        **{name: case[name] for name in ("mss", "window", "congestion")},
    ).run()
    completed = tcp.steps["b"][-1].completed
    assert completed == pytest.approx(ms(case["all_there"]))
    assert completed / ms(2 * case["latency"]) == pytest.approx(case["round_trips_with_handshake"])


@pytest.mark.parametrize(("size", "rounds"), [(70_000, 3), (70_001, 4)])
def test_a_window_doubles_with_every_round(size, rounds):
    """Three round trips carry 10, 20 and 40 segments of 1000 bytes; one more byte needs a fourth."""
    options = {"mss": 1_000, "window": 10, "congestion": "reno", "latency": "50ms"}
    tcp = dl.Tcp([("connect",), ("send", size)], [("listen",), ("recv", size)], **options).run()
    assert tcp.steps["b"][-1].completed == pytest.approx(0.05 + 0.1 * rounds)


@cases("calls")
def test_calls_cases(case):
    rpc = dl.Rpc("arith", latency="10ms")
    call = rpc.client("ann").call(case["method"], case["args"])
    (request,) = rpc.run(until="5ms").messages
    (reply,) = rpc.run(until="15ms").messages
    rpc.run()
    assert (call.result, call.error) == (case["result"], case["error"])
    assert call.status == ("ok" if case["error"] is None else "fail")
    texts = [
        message["message"]["rpc"][kind]["bytes"].decode() for message, kind in ((request, "request"), (reply, "reply"))
    ]
    assert texts == [case.get("request", texts[0]), case.get("reply", texts[1])]
    network = [call.stack.layer(side, "network").bytes for side in ("client", "server")]
    assert network == case.get("bytes", network)


def close_to(count, calls, expected, spread):
    """Return whether the mean count per call is within four standard errors of ``expected``."""
    return abs(count / calls - expected) < 4 * spread / math.sqrt(calls)


def lossy(case, semantics, calls, **retry):
    network = dl.Network(latency="1ms", loss=case["loss"])
    options = {"seed": 1, "semantics": semantics, "network": network, "trace": "off"}
    rpc = dl.Rpc("counter", nodes=10, retry=dl.Retry("10ms", **retry), **options)
    load = rpc.workload("Counter.Add", 1, limit=calls)
    rpc.run()
    return rpc, load.counts()


def hops(layers, tries):
    """Return a chain of services, each of which calls the next, and the name of the last one's node."""

    class Hop(dl.Service):
        following = None
        timeout = None

        def get(self):
            return (yield self.call(f"{self.following}.get", timeout=self.timeout))

    row = []
    for layer in range(layers):
        hop = type(f"Hop{layer}", (Hop,), {"__module__": __name__, "__qualname__": f"Hop{layer}"})()
        hop.following, hop.timeout = f"Hop{layer + 1}", 0.01 * (2 * tries) ** (layers - layer)
        row.append(hop)
    return row, f"hop{layers - 1}"


def requests_to(rpc, server):
    return sum(row["peer"] == server for row in rpc.trace.rows("send", "request"))


@cases("laws")
def test_laws_cases(case):
    if "loss" in case:
        p, calls = case["loss"], 40_000
        rpc, counts = lossy(case, "at-least-once", calls)
        sent = sum(rpc.status(name)["sent"] for name in rpc.clients)
        assert counts["ok"] == calls
        assert close_to(sent, calls, case["sent_until_answered"], math.sqrt(2 * p) / (1 - p) ** 2)
        assert close_to(rpc.executions, calls, case["executed_at_least_once"], math.sqrt(p) / (1 - p))
        rpc, counts = lossy(case, "at-most-once", calls, tries=case["tries"])
        unknown, executed = case["at_most_once_unknown"], case["at_most_once_executed"]
        assert close_to(counts["info"], calls, unknown, math.sqrt(unknown))
        assert close_to(rpc.executions, calls, executed, math.sqrt(1 - executed))
    elif "layers" in case:
        row, last = hops(case["layers"], case["tries"])
        rpc = dl.Rpc(row, semantics="at-most-once", retry=dl.Retry("1ms", tries=case["tries"]), latency="0.1ms")
        call = (
            rpc.crash(last).client("ann").call("Hop0.get", timeout=0.01 * (2 * case["tries"]) ** (case["layers"] + 1))
        )
        assert rpc.run_until(call, timeout="1h") and call.status == "info"
        assert requests_to(rpc, last) == case["requests_at_the_last"]
    else:
        for budget, expected in ((tuple(case["budget"]), case["sent"]), (None, case["sent_without_budget"])):
            retry = dl.Retry("10ms", tries=case["tries"], budget=budget)
            rpc = dl.Rpc("arith", semantics="at-most-once", retry=retry).crash("server")
            for _ in range(case["calls"]):
                rpc.run_until(rpc.client("c0").call("ArithService.Multiply", {"A": 1, "B": 1}))
            assert requests_to(rpc, "server") == expected
