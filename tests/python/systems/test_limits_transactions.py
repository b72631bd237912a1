"""Sizes that would exhaust memory are rejected immediately by transactions, commit, Byzantine systems and RPC."""

import pytest

import distlab as dl

MILLION = 10**6

TOO_LARGE = [
    ("nodes", lambda: dl.Transactions(10_001)),
    ("nodes", lambda: dl.Transactions([f"s{it}" for it in range(10_001)])),
    ("placement", lambda: dl.Transactions(1_000, placement={str(it): "n0" for it in range(10_000)})),
    ("clients", lambda: dl.Transactions().workload(MILLION)),
    ("width", lambda: dl.Transactions().workload(keys=MILLION, width=(1, MILLION))),
    ("transactions", lambda: dl.validate({f"T{it}": "Rx0 Wx1" for it in range(2_000)})),
    ("nodes", lambda: dl.TwoPhaseCommit(MILLION)),
    ("clients", lambda: dl.ThreePhaseCommit(2_000).workload(60_000)),
    ("groups", lambda: dl.Spanner(MILLION)),
    ("groups", lambda: dl.Spanner(10, replicas=1_000)),
    ("servers", lambda: dl.Spanner(servers=100_000)),
    ("zones", lambda: dl.Spanner(zones=100_000)),
    ("truetime", lambda: dl.Spanner(zones=100, truetime={"gps": 1_000})),
    ("clients", lambda: dl.Spanner().workload(MILLION)),
    ("nodes", lambda: dl.Pbft(100_000)),
    ("nodes", lambda: dl.Generals(100_000, rounds=0)),
    ("rounds", lambda: dl.Generals(10_000, rounds=9_000)),
    ("rounds", lambda: dl.Generals(100, traitors=30).every_lie()),
    ("nodes", lambda: dl.Rpc(nodes=MILLION)),
    ("clients", lambda: dl.Rpc("counter").workload("Counter.Read", clients=MILLION)),
    ("count", lambda: dl.Retry("1s").waits(10**12)),
    ("nodes", lambda: dl.MutualExclusion(100_000)),
    ("nodes", lambda: dl.Bank(MILLION)),
]


@pytest.mark.parametrize(("parameter", "make"), TOO_LARGE)
def test_size_is_refused(parameter, make):
    with pytest.raises(dl.ParameterError) as caught:
        make()
    assert caught.value.parameter == parameter
