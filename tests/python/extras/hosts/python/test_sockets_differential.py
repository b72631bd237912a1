"""Seeded random sequences of socket calls give the same results and errors on hosts as on Linux.

The real sockets are on loopback, and send only to sockets that this test holds open.
"""

import random

import pytest

import distlab as dl
from support.platforms import about
from support.socket_steps import Sockets, datagram_steps, on_linux, pair_steps, stream_steps

pytestmark = about("select.POLLRDHUP")


def on_one_host(hosts, steps):
    sockets = Sockets(["127.0.0.1"] * 2)
    return hosts.execute("client", lambda: [sockets.apply(step) for step in steps])


def on_two_hosts(hosts, steps):
    sockets, results = Sockets([hosts.address("client"), hosts.address("server")]), []
    for step in steps:
        results.append(hosts.execute("server" if step[1].isupper() else "client", sockets.apply, step))
        hosts.run_for("50ms")
    return results


def compare(generate, simulate, seeds):
    with dl.Hosts({"client": None, "server": None}, network=dl.Network(latency="1ms")) as hosts:
        for seed in seeds:
            steps = list(generate(random.Random(seed)))
            simulated = simulate(hosts, steps)
            if simulated != on_linux(steps, 0):  # a busy kernel may deliver a packet after the call has returned
                expected = on_linux(steps, 0.005)
                assert list(zip(steps, simulated, strict=True)) == list(zip(steps, expected, strict=True)), seed


CASES = [
    (stream_steps, on_one_host),
    (stream_steps, on_two_hosts),
    (datagram_steps, on_one_host),
    (datagram_steps, on_two_hosts),
    (pair_steps, on_one_host),
]


@pytest.mark.parametrize(("generate", "simulate"), CASES)
def test_calls_behave_as_on_linux(generate, simulate):
    compare(generate, simulate, range(40 if simulate is on_one_host else 4))


@pytest.mark.slow
@pytest.mark.parametrize(("generate", "simulate"), CASES)
def test_many_more_calls_behave_as_on_linux(generate, simulate):
    compare(generate, simulate, range(40, 600))
