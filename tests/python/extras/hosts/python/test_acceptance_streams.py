"""Tests asyncio's streams and datagrams from end to end: times, errors, back pressure, and a bad network."""

import asyncio
import errno
import random
import socket
import time
from contextlib import ExitStack

import pytest

import distlab as dl
from support.tiers import scaled
from support.tripwire import tripwire  # noqa: F401

TEN_MS = dl.Network(latency="10ms")


class Reflector(asyncio.DatagramProtocol):
    def connection_made(self, transport):
        self.transport = transport

    def datagram_received(self, data, sender):
        self.transport.sendto(data, sender)


async def servers():
    """Start the servers and return. They go on."""

    async def echo(reader, writer):
        while data := await reader.read(65536):
            writer.write(data)
            await writer.drain()
        writer.close()

    async def deaf(reader, writer):
        await asyncio.sleep(1e6)

    await asyncio.start_server(echo, "0.0.0.0", 7)
    await asyncio.start_server(deaf, None, 9)
    await asyncio.start_server(echo, "127.0.0.1", 8)
    await asyncio.get_running_loop().create_datagram_endpoint(Reflector, local_addr=("0.0.0.0", 7))


@pytest.fixture
def cluster():
    with ExitStack() as stack:
        yield lambda network=TEN_MS, seed=1: stack.enter_context(
            dl.Hosts({"server": servers, "ann": None}, seed=seed, network=network)
        )


async def ask(host="server", port=7, think=0):
    """Return the response or the error, the seconds until it came and until the connection was made, and the peer."""
    began = time.monotonic()
    try:
        reader, writer = await asyncio.open_connection(host, port)
        connected = time.monotonic() - began
        await asyncio.sleep(think)
        writer.write(b"hello\n")
        line = await reader.readline()
    except OSError as error:
        return error, time.monotonic() - began
    writer.close()
    return line, time.monotonic() - began, connected, writer.get_extra_info("peername")


def test_connecting_and_a_request_take_one_round_trip_each(cluster):
    hosts = cluster()
    assert isinstance(hosts, dl.Cluster) and hosts.nodes == ["server", "ann"]
    line, answered, connected, peer = hosts.execute("ann", ask)
    assert line == b"hello\n" and peer == (hosts.address("server"), 7) and peer[0].startswith("127.77.")
    assert (connected, answered) == pytest.approx((0.02, 0.04), abs=1e-6)


def test_a_closed_port_refuses_after_one_round_trip(cluster):
    error, after = cluster().execute("ann", ask, "server", 1234)
    assert isinstance(error, ConnectionRefusedError) and after == pytest.approx(0.02, abs=1e-6)


def test_each_host_has_its_own_localhost_and_only_hosts_have_names(cluster):
    hosts = cluster()
    assert isinstance(hosts.execute("ann", ask, "server", 8)[0], ConnectionRefusedError)
    assert isinstance(hosts.execute("ann", ask, "localhost", 7)[0], ConnectionRefusedError)
    assert hosts.execute("server", ask, "localhost", 8)[0] == b"hello\n"
    assert isinstance(hosts.execute("ann", ask, "nobody")[0], socket.gaierror)


def test_connecting_to_an_isolated_host_times_out_after_127_seconds(cluster):
    error, after = cluster().isolate("server").execute("ann", ask, timeout="1h")
    assert error.errno == errno.ETIMEDOUT and after == pytest.approx(127, abs=1e-6)


def test_a_short_partition_delays_bytes_and_loses_none(cluster):
    hosts = cluster()
    hosts.at("0.5s").isolate("server").at("5s").heal()
    line, answered, *_ = hosts.execute("ann", ask, "server", 7, 1)
    assert line == b"hello\n" and 5 < answered < 10


def test_a_lasting_partition_breaks_the_connection(cluster):
    hosts = cluster()
    hosts.at("0.5s").isolate("server")
    error, after = hosts.execute("ann", ask, "server", 7, 1, timeout="1h")
    assert error.errno == errno.ETIMEDOUT and 900 < after < 960


def test_a_restarted_host_resets_its_old_connections(cluster):
    hosts = cluster()
    hosts.at("0.3s").crash("server").at("0.6s").recover("server")
    assert isinstance(hosts.execute("ann", ask, "server", 7, 1)[0], ConnectionResetError)


def test_a_writer_waits_for_a_peer_that_does_not_read(cluster):
    async def flood():
        _, writer = await asyncio.open_connection("server", 9)
        for count in range(1000):
            writer.write(bytes(65536))
            try:
                await asyncio.wait_for(writer.drain(), 30)
            except TimeoutError:
                writer.transport.abort()
                return count
        return None

    assert 2 <= cluster().execute("ann", flood) <= 32


@pytest.mark.parametrize("seed", range(scaled(1, 5)))
def test_bytes_arrive_once_and_in_order_on_a_bad_network(seed, cluster):
    async def bulk():
        data = random.randbytes(1_000_000)
        reader, writer = await asyncio.open_connection("server", 7)

        async def write():
            for at in range(0, len(data), 10_000):
                writer.write(data[at : at + 10_000])
                await writer.drain()
            writer.write_eof()

        back, _ = await asyncio.gather(reader.read(), write())
        writer.close()
        return back == data

    bad = dl.Network(latency=("1ms", "30ms"), loss=0.1, duplicate=0.1)
    assert cluster(bad, seed).execute("ann", bulk, timeout="1h")


def test_datagrams_are_lost_delayed_and_duplicated_like_messages(cluster):
    async def datagrams():
        loop = asyncio.get_running_loop()
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
            sock.setblocking(False)
            for word in (b"a", b"b", b"c", b"d"):
                await loop.sock_sendto(sock, word, ("server", 7))
                await asyncio.sleep(0.002)
            return [(await loop.sock_recvfrom(sock, 100))[0] for _ in range(4)]

    hosts = cluster().script_messages("ann", "server", ["lost", "50ms", "twice", "ok"])
    assert hosts.execute("ann", datagrams) == [b"c", b"c", b"d", b"b"]
