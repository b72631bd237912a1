"""Blocking calls, options, polling, descriptors and name lookups on hosts."""

import asyncio
import errno
import gc
import http.client
import http.server
import inspect
import io
import os
import select
import selectors
import socket
import struct
import time
from selectors import DefaultSelector
from threading import Thread, Timer

import pytest

import distlab as dl
from support.platforms import WINDOWS, about

epoll = getattr(select, "epoll", None)  # bound before any patch


def cluster(server=None):
    return dl.Hosts({"server": server, "client": None}, seed=1, network=dl.Network(latency="10ms"))


def on_host(test):
    """Run a test's body in a thread of the host ``client``, next to an echo server."""

    def run(**arguments):
        with cluster(echo) as hosts:
            hosts.execute("client", lambda: test(**arguments), timeout="1h")
            assert hosts.errors == []

    run.__signature__ = inspect.signature(test)
    return run


def echo():
    def serve(connection):
        with connection:
            while data := connection.recv(65536):
                connection.sendall(data)

    with socket.create_server(("", 7)) as listener, socket.create_server(("", 9)):  # port 9 never reads
        while True:
            Thread(target=serve, args=(listener.accept()[0],)).start()


def elapsed():
    return round(time.monotonic() - 1000, 4)


def error_of(function, *arguments):
    try:
        function(*arguments)
    except OSError as error:
        return error.errno
    return None


@on_host
def test_blocking_connect_takes_a_round_trip_and_reports_its_result():
    with socket.create_connection(("server", 7)) as sock:
        assert elapsed() == 0.02
        assert error_of(sock.connect, ("server", 7)) == errno.EISCONN
    assert socket.socket().connect_ex(("server", 8)) == errno.ECONNREFUSED
    assert elapsed() == 0.04
    assert socket.socket().connect_ex(("127.77.9.9", 7)) == errno.ENETUNREACH
    assert error_of(socket.socket, socket.AF_INET6) == errno.EAFNOSUPPORT


@on_host
def test_timeout_bounds_a_whole_sendall_and_each_receive():
    sock = socket.create_connection(("server", 9), timeout=3)
    for call, argument, end in (sock.sendall, bytes(10**6), 3.02), (sock.recv, 1, 6.02):
        with pytest.raises(TimeoutError, match="timed out"):
            call(argument)
        assert elapsed() == end
    sock.settimeout(None)
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, 1000 if WINDOWS else struct.pack("ll", 1, 0))
    assert (error_of(sock.recv, 1), elapsed()) == (errno.ETIMEDOUT if WINDOWS else errno.EAGAIN, 7.02)


@about("socket.MSG_DONTWAIT")
@on_host
def test_a_flag_makes_one_call_non_blocking():
    sock = socket.create_connection(("server", 9))
    assert (error_of(sock.recv, 1, socket.MSG_DONTWAIT), elapsed()) == (errno.EAGAIN, 0.02)


@on_host
def test_blocking_send_and_waitall_move_more_than_a_window():
    sock, data, sent = socket.create_connection(("server", 7)), os.urandom(10**6), []
    Thread(target=lambda: sent.append(sock.send(memoryview(data).cast("I")))).start()
    assert sock.recv(200_000, socket.MSG_WAITALL | socket.MSG_PEEK) == data[:200_000]
    assert sock.recv(len(data), socket.MSG_WAITALL) == data
    assert sent == [len(data)]


@on_host
def test_files_and_copies_keep_a_connection_open():
    sock = socket.create_connection(("server", 7))
    copy, file = socket.fromfd(sock.fileno(), sock.family, sock.type), sock.makefile("rb")
    assert sock.dup().sendfile(io.BytesIO(b"one\ntwo\n"), 4) == 4
    sock.close()
    assert file.readline() == b"two\n"
    file.close()
    moved = socket.socket(fileno=copy.detach())
    assert (sock.fileno(), copy.fileno(), moved.proto, moved.getpeername()[1]) == (-1, -1, socket.IPPROTO_TCP, 7)
    assert os.write(moved.fileno(), b"x") == 1
    assert os.read(moved.fileno(), 5) == b"x"


@on_host
def test_subclass_keeps_its_methods():
    class Loud(socket.socket):
        def __init__(self):
            socket.socket.__init__(self)

        def sendall(self, data):
            socket.socket.sendall(self, data.upper())

    sock = Loud()
    sock.connect(("server", 7))
    sock.sendall(b"hi")
    assert isinstance(sock, Loud)
    assert sock.recv(2) == b"HI"


@on_host
def test_shutdown_wakes_a_thread_in_accept():
    listener = socket.create_server(("", 80))
    Timer(2, listener.shutdown, [socket.SHUT_RDWR]).start()
    assert (error_of(listener.accept), elapsed()) == (errno.EINVAL, 2)


@about("socket.SO_REUSEPORT")
@on_host
def test_only_sockets_that_agree_share_a_port():
    first, second = (socket.create_server(("", 80), reuse_port=True) for _ in range(2))
    assert error_of(socket.create_server, ("localhost", 80)) == errno.EADDRINUSE
    clients = [socket.create_connection(("localhost", 80)) for _ in range(2)]
    assert {it.accept()[1] for it in (first, second)} == {it.getsockname() for it in clients}


@pytest.mark.parametrize(
    ("options", "end"),
    [
        ({"TCP_KEEPCNT": 3}, 16.02),
        pytest.param({"TCP_USER_TIMEOUT": 12_000}, 12.02, marks=about("socket.TCP_USER_TIMEOUT")),
    ],
)
def test_keep_alive_notices_a_partition(options, end):
    def wait():
        sock = socket.create_connection(("server", 7))
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        idle = "TCP_KEEPIDLE" if hasattr(socket, "TCP_KEEPIDLE") else "TCP_KEEPALIVE"
        for name, value in {idle: 10, "TCP_KEEPINTVL": 2, **options}.items():
            sock.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)
        return error_of(sock.recv, 1), elapsed()

    with cluster(echo) as hosts:
        hosts.at("1s").isolate("server")
        assert hosts.execute("client", wait) == (errno.ETIMEDOUT, end)


@on_host
def test_a_server_listens_again_on_the_port_of_its_old_connections():
    with socket.create_server(("", 80)) as listener:
        _ends = socket.create_connection(("localhost", 80)), listener.accept()
        assert error_of(socket.create_server, ("", 80)) == errno.EADDRINUSE
    socket.create_server(("", 80)).close()


def failures():
    """Return the errors of some calls on loopback sockets of this function."""
    ours, theirs = socket.socketpair()
    with ours, theirs, socket.socket() as bound, socket.socket() as idle, socket.socket() as closed:
        closed.close()
        bound.bind(("127.0.0.1", 0))
        ours.setblocking(False)
        ours.shutdown(socket.SHUT_WR)
        calls = {
            "empty": lambda: ours.recv(1),
            "shut down": lambda: ours.send(b"x"),
            "closed": lambda: closed.recv(1),
            "no peer": idle.getpeername,
            "not connected": lambda: idle.recv(1),
            "not listening": bound.accept,
            "in use": lambda: idle.bind(bound.getsockname()),
            "bound twice": lambda: bound.bind(("127.0.0.1", 0)),
        }
        found = {}
        for name, call in calls.items():
            with pytest.raises(OSError, match=r"\d") as caught:
                call()
            found[name] = caught.type, caught.value.errno, getattr(caught.value, "winerror", None), str(caught.value)
    return found


def test_errors_have_the_class_numbers_and_text_of_real_sockets():
    with cluster() as hosts:
        assert hosts.execute("client", failures) == failures()


BAD_OR_ODD_CALLS = """
s.bind('x'); s.bind(('127.0.0.1',)); s.bind(('127.0.0.1', 70000)); s.bind((5, 0)); s.bind(('127.0.0.1', '0'))
s.send('text'); s.send(memoryview(b'abcd')[::2]); s.sendto(b''); s.recv(-1); s.recv(1.5); s.recv(0); s.recv(1)
s.recv_into(b'x'); s.recv_into(bytearray(1), 2); s.recvfrom(-1); s.recvmsg(1, -1); s.listen('1'); s.accept()
s.settimeout(-1); s.settimeout('1'); s.settimeout(float('nan')); s.settimeout(1e30); s.shutdown(7); s.shutdown(0)
s.settimeout(2) or (s.timeout, s.getblocking(), os.get_blocking(s.fileno())); s.getsockname(); s.getpeername()
s.close() or s.send(b'x'); s.close() or s.getsockname(); s.close() or s.settimeout(1); (s.family, s.type, s.proto)
s.get_inheritable(); s.set_inheritable(True) or s.get_inheritable(); os.fstat(s.fileno()).st_mode >> 12
s.getsockopt(SOL_SOCKET, SO_TYPE); s.getsockopt(SOL_SOCKET, SO_ACCEPTCONN); s.getsockopt(SOL_SOCKET, 999)
s.setsockopt(SOL_SOCKET, SO_ERROR, 1); s.setsockopt(SOL_SOCKET, SO_LINGER, 1); s.setsockopt(SOL_SOCKET, SO_RCVBUF, '1')
s.setsockopt(SOL_SOCKET, SO_RCVBUF, 9000) or s.getsockopt(SOL_SOCKET, SO_RCVBUF); s.getsockopt(SOL_SOCKET, SO_LINGER, 8)
s.setsockopt(SOL_TCP, TCP_NODELAY, 5) or s.getsockopt(SOL_TCP, TCP_NODELAY, 4); s.setsockopt(SOL_TCP, TCP_KEEPCNT, 0)
s.setsockopt(IPPROTO_IPV6, IPV6_V6ONLY, 1); socket(type=SOCK_DGRAM | SOCK_NONBLOCK).gettimeout(); socket(proto=17)
socket(fileno=-5); socketpair(AF_INET); [(it.family, it.getsockname()) for it in socketpair()]; socket(family=999)
select.select([s], [], [], -1); select.select([None], [], [], 0); select.poll().unregister(s)
select.epoll().unregister(s); select.epoll().poll(0, 0); select.epoll(-5); select.poll().poll('1')
select.poll().modify(s, 1)
"""


@about("select.epoll")
@pytest.mark.filterwarnings("ignore::ResourceWarning")
def test_arguments_and_options_are_treated_as_on_linux():
    def outcomes():
        found = {}
        for call in BAD_OR_ODD_CALLS.strip().replace("\n", "; ").split("; "):
            with socket.socket() as sock:
                try:
                    found[call] = eval(call, vars(socket) | {"os": os, "select": select, "s": sock})
                except Exception as error:
                    found[call] = type(error), getattr(error, "errno", None)
        return found

    with cluster() as hosts:
        assert hosts.execute("client", outcomes) == outcomes()


@pytest.mark.parametrize(
    "selector",
    [
        DefaultSelector,
        selectors.SelectSelector,
        pytest.param(vars(selectors).get("PollSelector"), marks=about("select.poll")),
    ],
)
@on_host
def test_selectors_wait_for_sockets_pairs_pipes_and_counters(selector):
    sock, (reader, writer) = socket.create_connection(("server", 7)), os.pipe()
    ours, theirs = socket.socketpair(type=socket.SOCK_STREAM if WINDOWS else socket.SOCK_DGRAM)
    expected = {sock: (1.04, b"a"), ours: (2.02, b"b"), reader: (3.02, b"")}
    Timer(1, sock.send, [b"a"]).start()
    Timer(2, theirs.send, [b"b"]).start()
    Timer(3, os.close, [writer]).start()
    if hasattr(os, "eventfd"):
        expected[counter := os.eventfd(0)] = 4.02, struct.pack("Q", 3)
        Timer(4, os.eventfd_write, [counter, 3]).start()
    with selector() as waiting:
        for file in expected:
            waiting.register(file, selectors.EVENT_READ)
        assert (waiting.select(0.5), elapsed()) == ([], 0.52)
        for end, data in expected.values():
            [(key, _)] = waiting.select()
            assert (elapsed(), os.read(key.fd, 8)) == (end, data)
            waiting.unregister(key.fileobj)


@about("select.epoll")
@on_host
def test_epoll_reports_edges_and_one_shots_once():
    for mode, after_more_data in (select.EPOLLET, 1), (select.EPOLLONESHOT, 0):
        (ours, theirs), poller = socket.socketpair(), epoll()
        poller.register(ours, select.EPOLLIN | mode)
        theirs.send(b"a")
        assert [poller.poll(1), poller.poll(1)] == [[(ours.fileno(), select.EPOLLIN)], []]
        theirs.send(b"b")
        assert len(poller.poll(1)) == after_more_data


@on_host
def test_time_passes_for_a_program_that_polls_without_waiting():
    sock = socket.create_connection(("server", 7))
    sock.send(b"x")
    while not select.select([sock], [], [], 0)[0]:
        pass
    assert 0.04 <= elapsed() < 0.05


@on_host
def test_name_lookups():
    address = socket.gethostbyname("server")
    assert (socket.gethostname(), socket.getfqdn(), socket.getfqdn(address)) == ("client", "client", "server")
    assert socket.gethostbyname_ex("Server.") == socket.gethostbyaddr(address) == ("server", [], [address])
    assert socket.getaddrinfo(b"server", b"https", type=socket.SOCK_STREAM)[0][4] == (address, 443)
    assert socket.getaddrinfo(None, 80, flags=socket.AI_PASSIVE)[0][4] == ("0.0.0.0", 80)
    assert socket.getaddrinfo("::1", "80")[0][4] == ("::1", 80, 0, 0)
    assert socket.getnameinfo((address, 80), 0) == ("server", "http")
    assert socket.getnameinfo((address, 80), socket.NI_NUMERICHOST | socket.NI_NUMERICSERV) == (address, "80")
    assert error_of(socket.gethostbyname, "nobody") == socket.EAI_NONAME
    assert error_of(socket.getaddrinfo, "server", 80, 0, 0, 0, socket.AI_NUMERICHOST) == socket.EAI_NONAME
    assert error_of(socket.getaddrinfo, "server", "nothing") == socket.EAI_SERVICE
    with pytest.raises(socket.herror):
        socket.gethostbyaddr("127.77.9.9")


def test_threaded_http_server_answers_the_standard_client():
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response_only(200)
            self.end_headers()
            self.wfile.write(self.path.encode() * 100_000)

    def get():
        connection = http.client.HTTPConnection("server", timeout=5)
        connection.request("GET", "/page")
        return connection.getresponse().read()

    with cluster(lambda: http.server.ThreadingHTTPServer(("", 80), Handler).serve_forever()) as hosts:
        assert hosts.execute("client", get) == b"/page" * 100_000


def test_event_loop_uses_sockets_directly():
    async def main():
        loop, buffer = asyncio.get_running_loop(), bytearray(5)
        with socket.socket() as sock:
            sock.setblocking(False)
            await loop.sock_connect(sock, ("server", 7))
            await loop.sock_sendall(sock, b"ab")
            await loop.sock_recv_into(sock, buffer)
            await loop.sock_sendfile(sock, io.BytesIO(b"cd"))
            return buffer, await loop.sock_recv(sock, 5)

    with cluster(echo) as hosts:
        assert hosts.execute("client", main) == (b"ab\0\0\0", b"cd")


@pytest.mark.parametrize(
    ("program", "thing"),
    [
        (lambda: socket.socket(type=socket.SOCK_RAW), "raw socket"),
        pytest.param(lambda: socket.socket(socket.AF_UNIX), "Unix socket", marks=about("socket.AF_UNIX")),
        (lambda: select.select([2], [], [], 0), "real socket or descriptor"),
        pytest.param(lambda: select.poll().register(2), "real socket or descriptor", marks=about("select.poll")),
        (lambda: os.fdopen(os.pipe()[0]), "of a socket or pipe"),
        (lambda: socket.socket(fileno=2), "real socket or descriptor"),
    ],
)
def test_refusals(program, thing):
    with cluster() as hosts, pytest.raises(dl.NotSimulated, match=thing):
        hosts.execute("client", program)


def test_socket_acts_only_in_its_own_incarnation():
    class Connection:
        def __del__(self):
            sock.shutdown(socket.SHUT_RDWR)

    with cluster(echo) as hosts:
        sock = hosts.execute("client", socket.create_connection, ("server", 7))
        hosts.execute("server", lambda: bool(Connection()))
        with pytest.raises(dl.NotSimulated, match="from outside"):
            sock.send(b"outside")
        sock.close()
        hosts.execute("server", sock.close)
        assert hosts.execute("client", lambda: (sock.send(b"own"), sock.recv(99))) == (3, b"own")
        with pytest.raises(dl.NotSimulated, match="incarnation 1 of host 'client'"):
            hosts.execute("server", select.select, [sock], [], [])
        with pytest.raises(dl.NotSimulated, match="incarnation 1 of host 'client'"):
            hosts.crash("client").recover("client").execute("client", sock.send, b"next incarnation")


@on_host
def test_collector_has_no_effect_but_dropping_the_last_reference_closes():
    class Cycle:
        def __del__(self):
            self.sock.sendall(b"bye")
            self.sock.close()

    ours, theirs = socket.socketpair()
    cycle = Cycle()
    cycle.sock, cycle.cycle = theirs, cycle
    del cycle
    gc.collect()
    ours.setblocking(False)
    assert error_of(ours.recv, 9) == errno.EWOULDBLOCK
    del theirs
    assert ours.recv(9) == b""
