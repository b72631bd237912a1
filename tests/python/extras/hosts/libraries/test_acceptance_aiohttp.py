"""Tests a store on aiohttp: a swarm passes the version with ``fsync``, and finds and shrinks the other one's bug."""

import asyncio
import json
import os
from functools import partial

import aiohttp
import pytest
from aiohttp import web

import distlab as dl
from support.tripwire import tripwire  # noqa: F401


async def store(sync):
    with open(os.path.join(dl.here().directory, "log"), "a+") as log:
        log.seek(0)
        data = dict(map(json.loads, log))

        async def get(request):
            return web.json_response(data.get(request.match_info["key"]))

        async def put(request):
            key, value = request.match_info["key"], await request.json()
            print(json.dumps([key, value]), file=log, flush=True)
            if sync:
                os.fsync(log.fileno())
            data[key] = value
            return web.json_response(None)

        app = web.Application()
        app.add_routes([web.get("/{key}", get), web.post("/{key}", put)])
        runner = web.AppRunner(app)
        await runner.setup()
        await web.TCPSite(runner, port=80).start()
        await asyncio.Event().wait()


class Client:
    def __init__(self):
        self.session = aiohttp.ClientSession("http://store")

    async def read(self, key):
        async with self.session.get(f"/{key}") as response:
            return await response.json()

    async def write(self, key, value):
        try:
            async with self.session.post(f"/{key}", json=value) as response:
                response.raise_for_status()
        except aiohttp.ClientConnectorError as error:
            raise dl.CallFailed("write", "fail", str(error)) from error  # it was never sent


def make(seed, sync):
    hosts = dl.Hosts({"store": partial(store, sync)}, client=Client, timeout="1s", seed=seed)
    load = {"clients": 2, "keys": 2, "think": "100ms"}
    hosts.tolerance = dl.Tolerance(("crash", "pause", "isolate"), most_down=1, consistent="linearizable", load=load)
    return hosts


@pytest.mark.thorough
def test_a_workload_is_linearizable_across_a_crash_and_a_fork_continues_it():
    with make(1, sync=True) as hosts:
        load = hosts.workload(clients=2, keys=2, think="20ms", until="4s")
        hosts.at("1s").crash("store").at("3s").recover("store").run(until="6s")
        assert hosts.nodes == ["store"] and load.counts()["ok"] > 100 and load.counts()["info"] > 0
        assert hosts.history.check("linearizable").ok
        with hosts.fork() as twin:
            assert twin.fingerprint == hosts.fingerprint and twin.history == hosts.history
            assert twin.run_until(op := twin.call("c0", ("write", "x", 5))) and op.status == "ok"
            assert len(twin.history) == len(hosts.history) + 1


@pytest.mark.slow
def test_a_swarm_passes_the_store_that_syncs():
    dl.swarm(partial(make, sync=True), runs=20, until="4s").raise_if_bad()


@pytest.mark.slow
def test_a_swarm_shrinks_a_missing_fsync_to_one_crash():
    least = dl.swarm(partial(make, sync=False), runs=20, until="4s", max_failures=1).failures[0].shrink()
    assert least.broken == "linearizable" and len(least.plan.episodes) == 1 and "crash" in least.plan.episodes[0][2]
    with least.cluster(trace="full") as hosts:
        assert not hosts.history.check("linearizable").ok


def test_a_connection_serves_many_requests_and_many_clusters_are_made_and_closed():
    """The programs whose speed the benchmarks measure."""

    async def read_often():
        client = Client()
        async with client.session:
            await client.write("key", 5)
            return [await client.read("key") for _ in range(20)]

    for seed in range(3):
        with dl.Hosts({"store": partial(store, True), "ann": None}, seed=seed) as hosts:
            assert hosts.run_for("1s").execute("ann", read_often) == [5] * 20 and hosts.errors == []
