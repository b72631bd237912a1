"""Tests that a host reaches no real socket. Each real socket here is a loopback socket that the test has opened."""

import _socket
import asyncio
import gc
import http.client
import os
import select
import socket
import ssl
import weakref
from concurrent.futures import ThreadPoolExecutor
from multiprocessing.pool import ThreadPool
from types import SimpleNamespace

import pytest

import distlab as dl
from support.platforms import about
from support.refusals import refusal
from support.scripts import run_script
from support.tripwire import tripwire  # noqa: F401


@pytest.fixture
def real(request):
    """A listener, both ends of a connection to it, an unconnected socket, and two datagram sockets."""
    with (
        socket.socket() as listener,
        socket.socket() as near,
        socket.socket() as fresh,
        socket.socket(type=socket.SOCK_DGRAM) as ear,
        socket.socket(type=socket.SOCK_DGRAM) as mouth,
    ):
        for it in listener, ear:
            it.bind(("127.0.0.1", 0))
            request.getfixturevalue("tripwire").add(it.getsockname())
        listener.listen()
        near.connect(address := listener.getsockname())
        with listener.accept()[0] as far:
            far.sendall(b"unread")
            select.select([near], [], [], 10)
            yield SimpleNamespace(
                listener=listener, near=near, far=far, fresh=fresh, ear=ear, mouth=mouth, address=address
            )


def assert_untouched(real):
    """Assert that nothing has arrived, and that the connection is open and has lost no data."""
    assert select.select([real.listener, real.far, real.ear], [], [], 0)[0] == []
    assert real.near.recv(100) == b"unread" and real.near.getblocking() and "closed" not in repr(real.near)


def send_file(real):
    with open(__file__, "rb") as file:
        os.sendfile(real.near.fileno(), file.fileno(), 0, 10)


ROUTES = {
    "send": lambda it: it.near.send(b"x"),
    "sendall": lambda it: it.near.sendall(b"x"),
    "sendmsg": lambda it: it.near.sendmsg([b"x"]),
    "sendto": lambda it: it.mouth.sendto(b"x", it.ear.getsockname()),
    "recv": lambda it: it.near.recv(1),
    "recv_into": lambda it: it.near.recv_into(bytearray(1)),
    "recvfrom": lambda it: it.near.recvfrom(1),
    "connect": lambda it: it.fresh.connect(it.address),
    "connect_ex": lambda it: it.fresh.connect_ex(it.address),
    "bind": lambda it: it.fresh.bind(("127.0.0.1", 0)),
    "accept": lambda it: it.listener.accept(),
    "setblocking": lambda it: it.near.setblocking(False),
    "shutdown": lambda it: it.near.shutdown(socket.SHUT_WR),
    "close": lambda it: it.near.close(),
    "detach": lambda it: it.near.detach(),
    "dup": lambda it: it.near.dup(),
    "the base class's method": lambda it: _socket.socket.send(it.near, b"x"),
    "the base class": lambda it: _socket.socket().connect(it.address),
    "a socket from a descriptor": lambda it: socket.socket(fileno=it.near.fileno()),
    "os.write": lambda it: os.write(it.near.fileno(), b"x"),
    "os.writev": lambda it: os.writev(it.near.fileno(), [b"x"]),
    "os.read": lambda it: os.read(it.near.fileno(), 1),
    "os.close": lambda it: os.close(it.near.fileno()),
    "os.sendfile": send_file,
    "open": lambda it: open(it.near.fileno(), "wb", 0, closefd=False).write(b"x"),  # noqa: SIM115
    "os.fdopen": lambda it: os.fdopen(it.near.fileno(), "wb", 0, closefd=False).write(b"x"),
    "syslog": lambda it: __import__("syslog").syslog(),  # without a message, the real one would send nothing
    "select": lambda it: select.select([it.near], [], [], 0),
    "ioctl": lambda it: it.near.ioctl(socket.SIO_KEEPALIVE_VALS, (1, 1000, 1000)),
    "socket.close": lambda it: socket.close(it.near.fileno()),
}
MARKS = {name: about(name) for name in ("os.writev", "os.sendfile", "syslog")}
MARKS |= {name: about(f"socket.socket.{name}") for name in ("ioctl", "sendmsg")}
# Only POSIX lets the functions of files take a socket.
MARKS |= dict.fromkeys(("os.write", "os.read", "os.close", "open", "os.fdopen"), about("posix"))


@pytest.mark.parametrize("route", [pytest.param(name, marks=MARKS.get(name, ())) for name in ROUTES])
def test_a_real_socket_is_refused(route, real):
    assert "real" in refusal(lambda: ROUTES[route](real)).what
    assert_untouched(real)


def test_a_real_socket_is_refused_in_a_thread_of_the_host(real):
    assert refusal(lambda: real.near.send(b"x"), in_thread=True).what == "send on a real socket"
    assert_untouched(real)


def test_the_loop_refuses_a_real_descriptor(real):
    refusal(lambda: asyncio.get_running_loop().add_reader(real.near.fileno(), print))
    refusal(lambda: asyncio.get_running_loop().sock_sendall(real.near, b"x"))
    assert_untouched(real)


def test_the_port_of_a_real_listener_is_closed_on_a_host(real):
    with dl.Hosts({"a": None}) as hosts, pytest.raises(ConnectionRefusedError):
        hosts.execute("a", asyncio.open_connection, *real.address)
    assert_untouched(real)


def test_files_and_connections_that_were_made_from_a_real_socket_are_refused(real):
    connection = http.client.HTTPConnection(*real.address)
    connection.sock = real.near
    refusal(lambda: connection.request("GET", "/"), in_thread=True)
    with real.near.makefile("rwb", 0) as file:
        refusal(lambda: file.write(b"x"))
        refusal(lambda: file.read(1))
    assert_untouched(real)


@pytest.mark.parametrize("use", [lambda it: it.do_handshake(), lambda it: it.sendall(b"x"), lambda it: it.recv(1)])
def test_a_real_tls_socket_is_refused(use, real):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    with context.wrap_socket(real.near.dup(), server_hostname="a", do_handshake_on_connect=False) as secure:
        refusal(lambda: use(secure))
    assert_untouched(real)


@pytest.mark.slow
def test_a_method_that_was_bound_before_the_first_cluster_is_refused(tmp_path):
    script = """
        import select, socket
        import distlab as dl
        from support.refusals import refusal

        near, far = socket.socketpair()
        send = near.send
        assert refusal(lambda: send(b"escaped")).what == "send on a real socket"
        assert select.select([far], [], [], 0)[0] == []
        assert send(b"x") == 1 and far.recv(9) == b"x"
    """
    run_script(tmp_path, script, seconds=60)


class Owner:
    def __init__(self, sock):
        self.sock = sock

    def __del__(self):
        self.sock.close()


def in_a_cycle(sock):
    owner = Owner(sock)
    owner.itself = owner
    return owner


def with_a_callback(sock):
    weakref.finalize(owner := set(), sock.close)
    return owner


@pytest.mark.parametrize("own", [Owner, in_a_cycle, with_a_callback])
def test_a_finalizer_that_runs_on_a_host_closes_a_socket_of_the_outside(own, real):
    owners = [own(real.fresh)]

    async def drop():
        owners.clear()
        gc.collect()

    with dl.Hosts({"a": None}) as hosts:
        hosts.execute("a", drop)
    gc.collect()
    assert real.fresh.fileno() == -1


def test_a_real_event_loop_gets_no_work():
    loop, done = asyncio.new_event_loop(), []
    try:
        for give in loop.call_soon, loop.call_soon_threadsafe, lambda *call: loop.call_later(0, *call):
            assert refusal(lambda: give(done.append, 1)).what == "a real event loop"  # noqa: B023
        refusal(loop.run_forever, in_thread=True)
        loop.run_until_complete(asyncio.sleep(0.001))
    finally:
        loop.close()
    assert done == []


def test_an_event_loop_of_another_kind_is_refused():
    class Foreign(asyncio.AbstractEventLoop):
        pass

    error = refusal(asyncio.Runner(loop_factory=Foreign).get_loop, in_thread=True)
    assert "Foreign" in error.what


def test_work_for_an_executor_of_the_outside_stays_on_the_host(real):
    with ThreadPoolExecutor(1) as pool:
        pool.submit(int).result()
        with dl.Hosts({"a": None}) as hosts, pytest.raises(dl.NotSimulated, match="real socket"):
            hosts.execute("a", lambda: pool.submit(real.near.send, b"x").result())
    assert_untouched(real)


def test_a_thread_pool_of_the_outside_gets_no_work(real):
    with ThreadPool(1) as pool:
        assert "real pool" in refusal(lambda: pool.apply_async(real.near.send, (b"x",))).what
        assert pool.apply(int) == 0
    assert_untouched(real)


def test_a_host_reads_and_writes_descriptors_of_files():
    async def copy():
        descriptor = os.open("file", os.O_RDWR | os.O_CREAT)
        os.write(descriptor, b"data")
        os.lseek(descriptor, 0, os.SEEK_SET)
        with open(descriptor, "rb") as file:
            return os.read(descriptor, 2), file.read()

    with dl.Hosts({"a": None}) as hosts:
        assert hosts.execute("a", copy) == (b"da", b"ta")


def test_a_shared_module_may_create_a_socket_pair(tmp_path, monkeypatch):
    (tmp_path / "makes_a_pair.py").write_text("import socket\nfor end in socket.socketpair(): end.close()")
    monkeypatch.syspath_prepend(tmp_path)
    with dl.Hosts({"a": None}) as hosts:
        assert hosts.execute("a", lambda: type(__import__("makes_a_pair").end)) is socket.socket
