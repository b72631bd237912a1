"""Tests that the package kademlia works on hosts, and shows three bugs of its version 2.2.3.

The package is in the extra ``test-all``. It is imported in a function, because the default tier collects this file.
"""

import asyncio
from contextlib import contextmanager

import pytest

import distlab as dl
from support.tripwire import tripwire  # noqa: F401

# rpcudp calls a function that is deprecated since Python 3.14.
pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore:.asyncio.iscoroutinefunction:DeprecationWarning")]


@contextmanager
def network(size, seed):
    """Yield a cluster whose hosts have joined one network, and their servers by name."""
    from kademlia.network import Server

    servers = {}

    async def peer():
        name = dl.here().name
        server = servers[name] = Server()
        await server.listen(8468)
        if name != "n0":
            await asyncio.sleep(int(name[1:]) / 10)
            await server.bootstrap([(hosts.address("n0"), 8468)])

    with dl.Hosts({f"n{number}": peer for number in range(size)}, seed=seed) as hosts:
        yield hosts.run_for("10s"), servers


def test_values_survive_six_crashes_and_the_run_repeats():
    def run(seed):
        with network(25, seed) as (hosts, servers):
            assert all(hosts.execute("n1", servers["n1"].set, f"key {n}", n) for n in range(10))
            for name in hosts.nodes[:6]:
                hosts.crash(name)
            found = [hosts.execute("n24", servers["n24"].get, f"key {n}", timeout="10min") for n in range(10)]
            assert found == list(range(10))
            return hosts.run_for("70min").fingerprint  # past the hourly refresh

    assert run(1) == run(1) != run(2)


def test_set_raises_on_an_isolated_node_which_then_stays_alone():
    with network(4, 1) as (hosts, servers):
        with pytest.raises(ValueError, match="empty"):  # it is documented to return False
            hosts.isolate("n1").execute("n1", servers["n1"].set, "key", 1)
        assert hosts.heal().run_for("10min").execute("n1", servers["n1"].set, "key", 1) is False


def test_a_writer_sometimes_reads_the_old_value_without_any_fault():
    def reads_old_value(seed):
        with network(4, seed) as (hosts, servers):
            hosts.execute("n0", servers["n0"].set, "key", "old")
            assert hosts.execute("n1", servers["n1"].set, "key", "new") is True
            return hosts.run_for("1min").execute("n1", servers["n1"].get, "key") == "old"

    assert 1 <= sum(map(reads_old_value, range(30))) <= 20
