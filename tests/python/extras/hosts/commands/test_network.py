"""Commands see the same network as Python hosts, and their sockets behave as on Linux."""

import ast
import asyncio
import errno
import random
import socket
import time
from pathlib import Path

import pytest

import distlab as dl
from support import socket_steps
from support.host_commands import printed, python
from support.processes import needs_virtual_clock
from support.tiers import slow

pytestmark = needs_virtual_clock


async def server():
    async def echo(reader, writer):
        while data := await reader.read(65536):
            writer.write(data)
            await writer.drain()
        writer.close()

    async def deaf(reader, writer):
        await asyncio.sleep(1e6)

    async def rude(reader, writer):
        await reader.read(1)
        writer.transport.abort()

    for handler, port in (echo, 7), (deaf, 9), (rude, 11):
        await asyncio.start_server(handler, "0.0.0.0", port)


CLIENT = """
    import errno, os, select, socket, struct, sys, threading, time
    def connect(port, host="server"):
        return socket.create_connection((host, port))
    def nonblocking():
        link = socket.socket()
        link.setblocking(False)
        return link.connect_ex(("server", 7)), select.select([], [link], [], 0)[1], len(select.select([], [link], [])[1])
    def large(send):
        link, data = connect(7), os.urandom(3_000_000)
        threading.Thread(target=lambda: (send(link, data), link.shutdown(socket.SHUT_WR))).start()
        return link.makefile("rb").read() == data
    def from_file(link, data):
        open("file", "wb").write(data)
        link.sendfile(open("file", "rb"))
    def inherited():
        link = connect(7)
        if not (child := os.fork()):
            link.sendall(b"%d" % os.getpid()), os._exit(0)
        return os.waitpid(child, 0)[0] == child == int(link.recv(99))
    def unread():
        link, total = connect(9), 0
        link.settimeout(5)
        try:
            while total < 50e6:
                total += link.send(bytes(50_000))
        except TimeoutError:
            return total < 2e6
    def reset():
        link = connect(11)
        link.sendall(bytes(1_000_000))
        link.recv(1)
    def receive_timeout():
        link = connect(9)
        link.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, struct.pack("ll", 2, 0))
        link.recv(1)
    def wait_for_all():
        link = connect(7)
        link.send(b"a"), threading.Timer(1, link.send, [b"b"]).start()
        return link.recv(2, socket.MSG_WAITALL)
    def edges():
        link, poller = connect(7), select.epoll()
        poller.register(link, select.EPOLLIN | select.EPOLLET)
        return [(link.send(data), len(poller.poll(1)))[1] for data in (b"a", b"", b"b")]
    def own_localhost():
        listener = socket.create_server(("127.0.0.1", 7))
        link = connect(7, "localhost")
        return listener.accept()[1] == link.getsockname()
    def unix(path):
        listener, link = socket.create_server(path, family=socket.AF_UNIX), socket.socket(socket.AF_UNIX)
        link.connect(path), link.send(b"x")
        return listener.accept()[0].recv(1), listener.getsockname()
    socket.getaddrinfo("server", 7)
    began = time.monotonic()
    try:
        result = eval(sys.argv[1])
    except OSError as error:
        result = errno.errorcode.get(error.errno, "lookup").replace("EPIPE", "ECONNRESET")
    print((result, time.monotonic() - began))
"""


@pytest.mark.parametrize(
    ("call", "expected", "seconds"),
    [
        ("connect(7).getpeername()", ("127.77.0.1", 7), 0.02),
        ("connect(8)", "ECONNREFUSED", 0.02),
        ("connect(7, 'down')", "ETIMEDOUT", 127),
        ("socket.gethostbyname('no-such-host')", "lookup", 0),
        ("nonblocking()", (errno.EINPROGRESS, [], 1), 0.02),
        ("large(socket.socket.sendall)", True, None),
        ("large(socket.socket.send)", True, None),
        ("large(from_file)", True, None),
        ("inherited()", True, 0.04),
        ("unread()", True, None),
        ("reset()", "ECONNRESET", None),
        ("receive_timeout()", "EAGAIN", 2.02),
        ("wait_for_all()", b"ab", 1.04),
        ("edges()", [1, 0, 1], 1.06),
        ("own_localhost()", True, 0),
        ("unix('/host/socket')", (b"x", "/host/socket"), 0),
    ],
)
def test_a_command_is_the_client_of_a_python_host(call, expected, seconds):
    with dl.Hosts({"server": server, "down": None, "a": None}, network=dl.Network(latency="10ms")) as hosts:
        result, taken = ast.literal_eval(printed(hosts.crash("down"), [*python(CLIENT), call], timeout="300s"))
    assert result == expected
    assert seconds is None or taken == pytest.approx(seconds, abs=0.005)


ECHO = python("""
    import socket
    listener = socket.create_server(("", 7))
    while link := listener.accept()[0]:
        while data := link.recv(99):
            link.sendall(data)
""")


def round_trip(link):
    began = time.monotonic()
    link.sendall(b"x")
    assert link.recv(1) == b"x"
    return time.monotonic() - began


@pytest.mark.parametrize("options", [{}, {"variations": True}, {"addresses": "localhost"}])
def test_faults_reach_the_connections_of_a_command(options):
    with dl.Hosts({"server": ECHO, "a": None}, network=dl.Network(latency="10ms"), **options) as hosts:
        link = hosts.run_for("1s").execute("a", socket.create_connection, (hosts.address("server"), 7))
        assert 0.019 < hosts.execute("a", round_trip, link) < 1
        assert 2 < hosts.pause("server", duration="2s").execute("a", round_trip, link) < 3
        assert 2 < hosts.isolate("server", duration="2s").execute("a", round_trip, link) < 5
        assert 1 < hosts.slow("server", extra="1s", duration="5s").execute("a", round_trip, link) < 6
        with pytest.raises(ConnectionResetError):
            hosts.crash("server", lose_unsynced=False).execute("a", link.recv, 1)
        link = (
            hosts.recover("server")
            .run_for("9s")
            .execute("a", socket.create_connection, (hosts.address("server"), 7), 5)
        )
        with pytest.raises(TimeoutError, match="timed out"):
            hosts.crash("server").execute("a", link.recv, 1)


def test_packets_and_lines_of_commands_run_no_python(monkeypatch):
    client = python("""
        import socket, time
        time.sleep(1)
        link = socket.create_connection(("server", 7))
        while link.send(b"x"):
            print(link.recv(1))
    """)
    with dl.Hosts({"server": ECHO, "a": client}, network=dl.Network(latency="10ms")) as hosts:
        hosts.run_for("0.5s")
        monkeypatch.delattr("distlab.extras.hosts.scheduler.incarnation.Incarnation.turn")
        assert hosts.run_for("2s").log("a").count("x") > 50


def comparable(steps, results):
    """Leave out the known difference: the readiness of a socket that has no connection."""
    is_connected = False
    for step, result in zip(steps, results, strict=True):
        is_connected |= (*step, result) == ("connect", "b", "LISTENER", "EINPROGRESS")
        if (
            step[0] != "call"
            or step[2] not in ("poll", "select")
            or not isinstance(result, list)
            or step[1] != "b"
            or is_connected
        ):
            yield step, result


@pytest.mark.parametrize("seeds", [range(20), slow(range(20, 400))])
def test_random_calls_behave_as_on_linux(seeds):
    main = f"import random\nfor seed in {seeds}: print(on_linux(stream_steps(random.Random(seed)), 0.001))"
    with dl.Hosts({"a": None}) as hosts:
        lines = printed(hosts, python(Path(socket_steps.__file__).read_text(), main)).splitlines()
    for seed, simulated in zip(seeds, map(eval, lines), strict=True):
        steps = list(socket_steps.stream_steps(random.Random(seed)))
        found = list(comparable(steps, simulated))
        if found != list(comparable(steps, socket_steps.on_linux(steps, 0))):  # a busy kernel may deliver packets late
            assert found == list(comparable(steps, socket_steps.on_linux(steps, 0.005))), seed


@pytest.mark.parametrize("lose_unsynced", [True, False])
def test_a_server_without_address_reuse_binds_again_after_a_crash(lose_unsynced):
    closer = "import socket; s = socket.socket(); s.bind(('', 7)); s.listen()\nwhile True: s.accept()[0].close()"

    def visit():
        with socket.create_connection(("server", 7)) as link:
            return link.recv(1)

    with dl.Hosts({"server": python(closer), "a": None}) as hosts:
        for _ in range(2):
            assert hosts.run_for("1s").execute("a", visit) == b""
            hosts.run_for("1s").crash("server", lose_unsynced=lose_unsynced).recover("server")


def test_a_deferred_accept_and_time_wait_expire():
    script = """
        import socket, time
        listener, other = socket.create_server(("", 7)), socket.socket()
        listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_DEFER_ACCEPT, 5)
        link, start = socket.create_connection(("localhost", 7)), time.time()
        listener.accept()[0].close(), link.close(), listener.close()
        print(round(time.time() - start))
        while not other.getsockname()[1]:
            try:
                other.bind(("", 7))
            except OSError:
                time.sleep(7)
        print(round(time.time() - start))
    """
    with dl.Hosts({"a": None}) as hosts:
        assert printed(hosts, python(script), timeout="99s").split() == ["7", "70"]
