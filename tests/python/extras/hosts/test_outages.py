"""Swarms of hosts have outages that outlast the timeouts of servers, and report how long they were."""

import asyncio
import pickle
from functools import partial

import pytest

import distlab as dl
from distlab.experiments.swarms.strategies import attempt

NAMES = ("a", "b", "c")


async def member(timeout):
    """Let ``b`` send heartbeats, and the others print when they miss them."""
    heard, loop = asyncio.Event(), asyncio.get_running_loop()

    class Listener(asyncio.DatagramProtocol):
        def datagram_received(self, data, sender):
            heard.set()

    transport, _ = await loop.create_datagram_endpoint(Listener, ("0.0.0.0", 7))
    while dl.here().name == "b":
        for peer in "127.77.0.1", "127.77.0.3":
            transport.sendto(b"alive", (peer, 7))
        await asyncio.sleep(1)
    while True:
        heard.clear()
        try:
            await asyncio.wait_for(heard.wait(), timeout)
        except TimeoutError:
            print("failover")


def make(seed, timeout=10, hazards=("crash", "partition"), client=None, **tolerance):
    hosts = dl.Hosts(dict.fromkeys(NAMES, partial(member, timeout)), client=client, seed=seed)
    hosts.tolerance = dl.Tolerance(hazards, **tolerance)
    return hosts.run(until="2s")


def keeps_its_leader(hosts):
    return not (hosts.log("a") and hosts.log("c"))


@pytest.mark.parametrize(("timeout", "until"), [(10, None), (15, None), (30, None), (30, "100s"), (120, "400s")])
def test_a_default_swarm_reaches_a_failover(timeout, until):
    assert dl.swarm(partial(make, timeout=timeout), 30, until=until, check=keeps_its_leader, max_failures=1).failures


def test_a_pass_shows_that_its_outages_were_too_short():
    found = dl.swarm(make, runs=9, until="8s", check=keeps_its_leader)
    assert found.ok and 4 < max(outage.seconds for outage in found.untried.outages) < 6
    assert "beyond which no timeout was tested: a " in str(found) and "no update" not in str(found)
    assert pickle.loads(pickle.dumps(found)).untried == found.untried


def test_a_pass_shows_the_outages_in_which_no_update_succeeded():
    def needing_b(seed):
        async def serve():
            await asyncio.start_server(lambda _, writer: writer.close(), port=80)

        class Client:
            async def write(self, key, value):
                (await asyncio.open_connection("b", 80))[1].close()

        hosts = dl.Hosts(dict.fromkeys("ba", serve), client=Client, timeout="1s", seed=seed)
        hosts.tolerance = dl.Tolerance(("crash",), most_down=1, load={"reads": 0.0, "think": "500ms"})
        return hosts

    b, a = dl.swarm(needing_b, runs=12, until="8s", strategies=["late"]).untried.outages
    assert b.stalled == b.seconds > 5 and a.seconds > 5 and a.stalled == 0


@pytest.mark.parametrize("until", [3, 40, 300])
def test_outages_keep_to_the_fault_model_and_leave_time_for_backoff(until):
    for seed in range(6):
        with make(seed, hazards={"b": (), "*": ("crash", "isolate")}) as hosts:
            plan = attempt(hosts, until * 10**9, None, (), ["late"]).plan
        assert plan and "b" not in plan.nodes
        assert [at for at, _ in plan] == [at for episode in plan.episodes for at in episode[:2]]
        assert all(end <= until and end + (end - begin) <= until + 10 for begin, end, _ in plan.episodes)
