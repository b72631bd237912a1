"""Tests that hosts are refused the real packages with sockets in C, and that these still work outside of hosts.

Each script aims only at loopback sockets that it has opened. ``native-packages.txt`` lists the packages.
"""

import sys
from pathlib import Path

import pytest

from support.scripts import run_script

pytestmark = pytest.mark.slow

PACKAGES = Path(sys.prefix, "native-packages")

START = f"""
    import asyncio, importlib, select, socket, sys
    import distlab as dl
    from support.refusals import refusal

    sys.path.insert(0, {str(PACKAGES)!r})  # `make test-all` fills this folder
    listener, ear = socket.create_server(("127.0.0.1", 0)), socket.socket(type=socket.SOCK_DGRAM)
    ear.bind(("127.0.0.1", 0))
    PORT, UDP_PORT = listener.getsockname()[1], ear.getsockname()[1]

    def reached(seconds):
        return bool(select.select([listener, ear], [], [], seconds)[0])

    def refused(name, *uses):
        for use in uses:
            error = refusal(use, in_thread=True)
            assert name in error.what and error.advice, error
            assert ("as a list" in error.advice) == (name != "pycares")
        assert not reached(0.1)
"""

USES = {
    "uvloop": """
        loop = uvloop.new_event_loop()
        connect = lambda: asyncio.open_connection("127.0.0.1", PORT)
        refused("uvloop", uvloop.new_event_loop, loop.run_forever, lambda: loop.call_soon_threadsafe(print))
        loop.run_until_complete(connect())[1].close()
    """,
    "pycares": """
        create = lambda: pycares.Channel(servers=[f"127.0.0.1:{UDP_PORT}"], udp_port=UDP_PORT, tries=1)
        channel = create()
        query = lambda: channel.query("a.invalid", pycares.QUERY_TYPE_A, callback=lambda *_: None)
        refused("pycares", create, query)
        query()
    """,
    "grpc": """
        target, options = f"ipv4:127.0.0.1:{PORT}", [("grpc.enable_http_proxy", 0)]
        method = grpc.insecure_channel(target, options).unary_unary("/service/method")
        channels = [lambda it=it: it.insecure_channel(target, options) for it in (grpc, grpc.aio)]
        calls = [lambda it=it: it(b"", timeout=1) for it in (method, method.future)]
        refused("grpcio", *channels, *calls, lambda: grpc.server(None), grpc.aio.server)
        call = method.future(b"", timeout=20)
    """,
    "zmq": """
        context = zmq.Context()
        sock = context.socket(zmq.PUSH)
        connect = lambda: sock.connect(f"tcp://127.0.0.1:{PORT}")
        refused("pyzmq", lambda: context.socket(zmq.PUSH), connect, lambda: sock.send_json(1, zmq.NOBLOCK))
        connect()
    """,
    "psycopg": """
        settings = {"host": "127.0.0.1", "port": PORT, "connect_timeout": 2}
        connect = lambda: psycopg.connect(**settings)
        refused("psycopg", connect, lambda: psycopg.AsyncConnection.connect(**settings))
        try:
            connect()
        except psycopg.OperationalError:
            pass
    """,
    "psycopg2": """
        connect = lambda: psycopg2.connect(host="127.0.0.1", port=PORT, async_=True)
        refused("psycopg", connect)
        connection = connect()
    """,
}

IMPORTS = {
    "before the first cluster": "import {0}\ndl.Hosts({{'a': None}}).close()",
    "on a host": "{0} = dl.Hosts({{'a': None}}).execute('a', importlib.import_module, '{0}')",
}


@pytest.mark.parametrize("imported", IMPORTS)
@pytest.mark.parametrize("package", USES)
def test_a_package_is_refused_on_a_host_and_works_outside(package, imported, tmp_path):
    run_script(tmp_path, START, IMPORTS[imported].format(package), USES[package], "assert reached(20)", seconds=100)


def test_uvicorn_and_aiohttp_work_when_the_advice_of_their_refusals_is_followed(tmp_path):
    script = """
        import aiohttp, uvicorn

        async def app(scope, receive, send):
            await send({"type": "http.response.start", "status": 200})
            await send({"type": "http.response.body", "body": b"hello"})

        def serve(**options):
            uvicorn.run(app, host="127.0.0.1", port=0 if not options else PORT, lifespan="off", **options)

        async def get(resolver):
            async with aiohttp.ClientSession(connector=aiohttp.TCPConnector(resolver=resolver())) as session:
                async with session.get(f"http://127.0.0.1:{PORT}") as response:
                    return await response.text()

        async def open_session():
            await aiohttp.ClientSession().close()

        assert "loop='asyncio'" in refusal(serve, in_thread=True).advice
        assert "ThreadedResolver" in refusal(open_session).advice
        with dl.Hosts({"a": lambda: serve(loop="asyncio")}) as hosts:
            assert hosts.run_for("1s").execute("a", get, aiohttp.ThreadedResolver) == "hello"
        assert not reached(0)
    """
    run_script(tmp_path, START, script, seconds=100)
