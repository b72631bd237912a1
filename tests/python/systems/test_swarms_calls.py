"""Randomized fault injection for RPC, TCP, mutual exclusion and the bank, with options drawn from the seed."""

import pytest

import distlab as dl
from support.drawn_options import survives
from support.drawn_systems import bank, mutual_exclusion, rpc, tcp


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
