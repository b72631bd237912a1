"""Randomized fault injection for RPC, TCP, mutual exclusion and the bank, with options drawn from the seed."""

import pytest

import distlab as dl
from support.drawn_options import Draw, survives


def rpc(seed):
    draw = Draw(seed)
    semantics = draw.of("exactly-once", "at-most-once", "at-least-once", "maybe")
    retries = [dl.Retry("20ms"), dl.Retry("50ms", factor=2, most="1s", jitter=0.2), dl.Retry("100ms", hedge="5ms")]
    retries += [dl.Retry(hedge=0, hedges=2)]
    if semantics == "at-most-once":
        retries += [dl.Retry("50ms", tries=2), dl.Retry("50ms", budget=10)]
    return dl.Rpc(
        draw.of("arith", "counter", ["counter", "arith"]),
        draw.of(1, 2, 5),
        semantics=semantics,
        retry=None if semantics == "maybe" else draw.of(None, *retries),
        transport=draw.of("datagrams", "tcp"),
        codec=draw.of("json", "compact"),
        compute=draw.of(None, "1ms", ("0ms", "30ms"), dl.Exponential("5ms")),
        costs=draw.of(None, {"stub": "10us", "network": "0.1ms"}),
        trace="summary",
        seed=seed,
        **draw.environment(),
    )


def tcp(seed):
    draw = Draw(seed)
    size, rounds = draw.of(1, 999, 5_000), draw.of(1, 10)
    programs = {
        "a": [("connect",), *[("send", size), ("recv", 7), ("wait", "200ms")] * rounds, ("close",)],
        "b": [("listen",), *[("recv", size), ("send", 7)] * rounds, ("eof",), ("close",)],
    }
    counts = draw.of("bytes", "bytes", "segments")
    tries, repeats = draw.of((6, 15), (6, 15), (100, 100), (0, 2))
    mss, congestion = draw.of(1000, 100, 10**6), draw.of("none", "tahoe", "reno", "newreno")
    half_close = {
        "a": [("connect",), ("send", size * rounds), ("shutdown",), ("wait", "1s"), ("recv", size), ("close",)],
        "b": [("listen",), ("wait", "500ms"), ("eof",), ("send", size), ("close",)],
    }
    return dl.Tcp(
        **draw.of({}, programs, programs, half_close),
        isn=draw.of((100, 300), (2**32 - 3, 2**32 - 1), (0, 0)),
        mss=mss,
        window=draw.of(10, 1, 1000),
        congestion=congestion,
        ssthresh=None if congestion == "none" else draw.of(None, mss, 4 * mss),
        receive_window=draw.of(None, mss, 5 * mss // 2),
        srtt=draw.of(None, None, "20ms", "2s"),
        counts=counts,
        min_rto=draw.of("1s", "10ms"),
        max_rto=draw.of("120s", "20s"),
        syn_retries=tries,
        data_retries=repeats,
        keep_alive=draw.of(None, None, "1s"),
        time_wait=draw.of("60s", 0),
        trace="summary",
        seed=seed,
        **draw.environment(disk=False, loss=counts == "bytes" and tries > 0),
    )


def mutual_exclusion(seed):
    draw = Draw(seed)
    algorithm = draw.of("lamport", "ricart_agrawala")
    ordered = {"fifo": True} if algorithm == "lamport" else {}
    return dl.MutualExclusion(
        draw.of(1, 2, 3, 7),
        algorithm=algorithm,
        hold=draw.of("1ms", 0, "20ms"),
        seed=seed,
        **draw.environment(loss=False, duplicate=False, **ordered),
    )


def bank(seed):
    draw = Draw(seed)
    return dl.Bank(
        draw.of(1, 2, 3, 8),
        balance=draw.of(100, 1, 2**50),
        every=draw.of("5ms", "100ms", 0),
        seed=seed,
        **draw.environment(disk=False, loss=False, duplicate=False),
    )


@pytest.mark.parametrize("make", [rpc, tcp, mutual_exclusion, bank])
def test_system_survives_with_drawn_options(make):
    survives(make, 30, until="2s")


def test_endure_keeps_the_default_programs_of_tcp_busy_during_the_faults():
    cluster = dl.endure(dl.Tcp(seed=1), until="5s")
    assert {int(it.time) for it in dl.endure(dl.Tcp(), [], until="5s").segments if it.bytes} >= {0, 1, 2, 3, 4}
    assert not cluster.errors


def test_endure_adds_nothing_to_given_programs_of_tcp():
    assert len(dl.endure(dl.Tcp([("connect",)], [("listen",)]), until="1s").history) == 2


@pytest.mark.parametrize("window", [1, 10])
def test_numbered_pure_acks_do_not_fill_the_window(window):
    a = [("connect",), *[("send", 5_000), ("recv", 7)] * 5, ("close",)]
    b = [("listen",), *[("recv", 5_000), ("send", 7)] * 5, ("eof",), ("close",)]
    network = dl.Network(latency=("1ms", "20ms"))
    cluster = dl.Tcp(a, b, counts="segments", mss=100, window=window, network=network, check_invariants=True).run()
    assert {it.status for steps in cluster.steps.values() for it in steps} == {"ok"}


def test_endure_transfers_money_and_notices_if_some_is_lost():
    assert dl.endure(dl.Bank(3, every=0), until="1s").metrics["sent"] > 20
    with pytest.raises(dl.InvariantViolation, match="money is kept"):
        dl.endure(dl.Bank(3), [(0.1, {"isolate": {"node": "n0"}})], until="1s")
