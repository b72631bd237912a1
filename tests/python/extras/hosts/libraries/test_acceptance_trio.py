"""Runs trio, and anyio and httpx on trio, on hosts."""

import pytest

from support.scripts import run_script

pytestmark = pytest.mark.slow

PROGRAMS = """
    async def respond(stream):
        import trio

        await stream.receive_some()
        await trio.to_thread.run_sync(time.sleep, 1)
        await stream.send_all(b"HTTP/1.0 200 OK\\r\\n\\r\\n%d" % dl.here().incarnation)

    def server():
        import trio

        trio.run(trio.serve_tcp, respond, 80)

    def on_trio(function):
        import trio

        return trio.run(function)

    async def with_anyio():
        import anyio

        async with await anyio.connect_tcp("server", 80) as stream:
            await stream.send(b"GET")
            return (await stream.receive())[-1:]

    async def with_httpx():
        import httpx

        async with httpx.AsyncClient(trust_env=False) as client:
            return (await client.get("http://server/")).content

    async def schedule():
        import trio

        async def task(number):
            await trio.sleep(1)
            order.append(number)
            try:
                await trio.sleep_forever()
            finally:
                order.append(number)

        order = []
        with trio.move_on_after(2):
            async with trio.open_nursery() as nursery:
                for number in range(20):
                    nursery.start_soon(task, number)
        return tuple(order)
"""


@pytest.mark.parametrize("imports", ["gc, time, distlab as dl", "gc, time, distlab as dl, trio, anyio, httpx"])
def test_clients_reach_a_server_across_a_crash_and_closing_is_quiet(imports, tmp_path):
    script = """
        with dl.Hosts({"server": server, "client": None}, seed=1).run_for("1s") as hosts:
            print(hosts.execute("client", on_trio, with_anyio))
            hosts.crash("server").recover("server").run_for("1s")
            print(hosts.execute("client", on_trio, with_httpx), hosts.errors)
            hosts.again().close()
        gc.collect()
        print(on_trio(lambda: __import__("trio").to_thread.run_sync(str, "outside")))
    """
    assert run_script(tmp_path, f"import {imports}", PROGRAMS, script) == "b'1'\nb'2' []\noutside\n"


@pytest.mark.parametrize("private", [[], ["trio"]])
def test_the_order_of_tasks_follows_from_the_seed(private, tmp_path):
    script = f"""
        def order(seed):
            with dl.Hosts(dict(a=None), private={private}, seed=seed) as hosts:
                return hosts.execute("a", on_trio, schedule)

        first, second = ([order(seed) for seed in range(4)] for _ in range(2))
        assert first == second and len(set(first)) > 1
    """
    assert run_script(tmp_path, "import time, distlab as dl", PROGRAMS, script) == ""
