"""Speed of unchanged asyncio programs on hosts, compared with the same programs on real loopback sockets.

Both ends of a connection run in one process and are counted. A round includes starting the server and connecting.
"""

import asyncio
import statistics
import time
from contextlib import asynccontextmanager

import pytest

import distlab as dl

LINE = b"x" * 63 + b"\n"
ROUNDS = 7
CLUSTERS = 100


@asynccontextmanager
async def echo_server(address):
    async def serve(reader, writer):
        while line := await reader.readline():
            writer.write(line)
            await writer.drain()
        writer.close()

    async with await asyncio.start_server(serve, *address) as server:
        yield server.sockets[0].getsockname()


async def echo_client(address, count):
    reader, writer = await asyncio.open_connection(*address)
    for _ in range(count):
        writer.write(LINE)
        await writer.drain()
        assert await reader.readline() == LINE
    writer.write_eof()
    await reader.read()
    writer.close()


@asynccontextmanager
async def http_server(address):
    from aiohttp import web

    async def hello(request):
        return web.Response(text="hello")

    app = web.Application()
    app.router.add_get("/", hello)
    runner = web.AppRunner(app, access_log=None)
    await runner.setup()
    await web.TCPSite(runner, *address).start()
    yield runner.addresses[0]
    await runner.cleanup()


async def http_client(address, count):
    import aiohttp

    url = "http://{}:{}/".format(*address)
    async with aiohttp.ClientSession() as session:
        for _ in range(count):
            async with session.get(url) as response:
                assert await response.text() == "hello"


def on_hosts(server, client, count):
    async def program():
        async with server(("0.0.0.0", 80)):
            await asyncio.Event().wait()

    with dl.Hosts({"server": program, "client": None}, seed=1) as hosts:
        hosts.execute("client", client, ("server", 80), count, timeout="1h")


def on_loopback(server, client, count):
    async def main():
        async with server(("127.0.0.1", 0)) as address:
            await client(address, count)

    asyncio.run(main())


@pytest.mark.parametrize(
    "program", [(echo_server, echo_client, 10_000), (http_server, http_client, 2_000)], ids=["echo", "aiohttp"]
)
def test_round_trips(benchmark, rate, program):
    """Alternate the rounds on hosts with rounds on loopback, so that a change in the machine's speed affects both."""
    if program[0] is http_server:
        pytest.importorskip("aiohttp")
    loopback_seconds = []

    def time_loopback():
        began = time.process_time()
        on_loopback(*program)
        loopback_seconds.append(time.process_time() - began)

    benchmark.pedantic(lambda: on_hosts(*program), setup=time_loopback, rounds=ROUNDS)
    rate(program[-1])
    benchmark.extra_info["per second on loopback"] = round(program[-1] / statistics.median(loopback_seconds))
    if benchmark.stats is not None:
        benchmark.extra_info["speedup"] = round(statistics.median(loopback_seconds) / benchmark.stats["median"], 2)


def test_two_hosts_created_connected_and_closed(benchmark, rate):
    benchmark.pedantic(lambda: [on_hosts(echo_server, echo_client, 0) for _ in range(CLUSTERS)], rounds=ROUNDS)
    rate(CLUSTERS)
