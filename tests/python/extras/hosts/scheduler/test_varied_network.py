"""The variations of streams, event loops and name lookups: what each does, and what it never does."""

import asyncio
import os
import select
import socket
import threading
import time
from functools import partial

import pytest

import distlab as dl

DATA = bytes(range(250)) * 16


def sender(parts=(DATA,), gap=0.0):
    listener = socket.create_server(("", 80))
    while True:
        with listener.accept()[0] as connection:
            for part in parts:
                time.sleep(gap)
                connection.sendall(part)


def results(server, client, variations, seeds=4, times=8):
    found = []
    for seed in range(seeds):
        with dl.Hosts({"server": server, "ann": None}, seed=seed, variations=variations) as hosts:
            hosts.run_for("1s")
            found += [hosts.execute("ann", client) for _ in range(times)]
            assert hosts.errors == []
    return found


def by_recv(flags=0, host="server"):
    with socket.create_connection((host, 80)) as connection:
        connection.shutdown(socket.SHUT_WR)
        return list(iter(partial(connection.recv, len(DATA), flags), b""))


def by_select():
    with socket.create_connection(("server", 80)) as connection:
        connection.setblocking(False)
        return list(iter(lambda: select.select([connection], [], []) and os.read(connection.fileno(), 9999), b""))


async def by_transport():
    reader, writer = await asyncio.open_connection("server", 80)
    pieces = []
    while piece := await reader.read(9999):
        pieces.append(piece)
    writer.close()
    return pieces


@pytest.mark.parametrize("client", [by_recv, by_select, by_transport, lambda: asyncio.run(by_transport())])
def test_streams_are_split_and_keep_their_bytes(client):
    found = results(sender, client, ["split_streams"])
    assert {b"".join(pieces) for pieces in found} == {DATA} and max(map(len, found)) > 1
    assert results(sender, client, False, seeds=1) == [[DATA]] * 8


@pytest.mark.thorough
def test_streams_are_split_and_joined_at_every_byte():
    found = results(partial(sender, (b"abc", b"def"), 0.002), by_transport, ["split_streams"], seeds=10, times=30)
    assert {len(pieces[0]) for pieces in found} == {1, 2, 3, 4, 5, 6}


@pytest.mark.thorough
def test_waitall_and_connections_within_a_host_are_whole():
    def local():
        threading.Thread(target=sender).start()
        time.sleep(1)
        return [piece for _ in range(10) for host in ("localhost", "ann") for piece in by_recv(host=host)]

    assert results(sender, partial(by_recv, socket.MSG_WAITALL), True) == [[DATA]] * 32
    assert results(None, local, True, times=1) == [[DATA] * 20] * 4


def test_pipes_and_datagrams_are_whole():
    def echo():
        with socket.socket(type=socket.SOCK_DGRAM) as udp:
            udp.bind(("", 7))
            while True:
                udp.sendto(*udp.recvfrom(9999))

    def client():
        reader, writer = os.pipe()
        os.set_blocking(writer, False)
        os.write(writer, DATA)
        with socket.socket(type=socket.SOCK_DGRAM) as udp:
            udp.settimeout(1)
            udp.connect(("server", 7))
            udp.send(os.read(reader, 9999))
            return udp.recv(9999)

    assert set(results(echo, client, True)) == {DATA}


def test_a_coroutine_may_block_for_bytes_that_only_a_variation_delays():
    async def client():
        with await asyncio.to_thread(socket.create_connection, ("server", 80)) as connection:
            await asyncio.sleep(1)
            return connection.recv(len(DATA), socket.MSG_WAITALL)

    assert set(results(sender, client, True)) == {DATA}


@pytest.mark.thorough
def test_a_plan_reaches_open_connections_and_forks_repeat_it():
    async def client():
        sizes = []
        dl.here().status = lambda: {"sizes": sizes}
        sizes += map(len, await by_transport())

    with dl.Hosts({"server": partial(sender, [DATA] * 60, 0.1), "ann": client}, seed=1) as hosts:
        dl.Plan(variations=True).apply(hosts.run_for("1s")).run_for("2s")
        with hosts.fork() as twin:
            sizes = hosts.run_for("9s").status("ann")["sizes"]
            assert sizes[:9] == [len(DATA)] * 9 and len(sizes) > 60 and sum(sizes) == 60 * len(DATA)
            assert twin.run_for("9s").status("ann")["sizes"] == sizes
        with hosts.again() as twin:
            assert twin.status("ann")["sizes"] == sizes


@pytest.mark.parametrize(
    ("timeout", "size", "is_short"), [(0, 4000, True), (5, 4000, True), (None, 4000, False), (0, 1448, False)]
)
def test_only_a_large_write_that_does_not_block_is_short(timeout, size, is_short):
    async def echo(reader, writer):
        writer.write(await reader.read())
        writer.close()

    def client():
        with socket.create_connection(("server", 80)) as connection:
            connection.settimeout(timeout)
            count = connection.send(DATA[:size])
            connection.shutdown(socket.SHUT_WR)
            connection.settimeout(None)
            assert connection.recv(9999, socket.MSG_WAITALL) == DATA[:count]
            return count

    counts = results(lambda: asyncio.start_server(echo, port=80), client, ["short_writes"])
    assert (min(counts) < size) == is_short and min(counts) >= 1448


async def count_leaks(gap=0.0002):
    """Hand a resource to tasks whose timeouts follow after ``gap``, and count those that never got it."""
    loop, leaks = asyncio.get_running_loop(), 0

    async def acquire(slot):
        return await slot

    for _ in range(20):
        slot = loop.create_future()
        task = asyncio.create_task(acquire(slot))
        due = loop.time() + 0.0043
        loop.call_at(due, slot.set_result, "connection")
        loop.call_at(due + gap, task.cancel)
        await asyncio.sleep(0.01 + gap)
        leaks += task.cancelled()
    return leaks


def count_leaks_in_thread(gap=0.0002):
    return asyncio.run(count_leaks(gap))


@pytest.mark.parametrize("count", [count_leaks, count_leaks_in_thread])
def test_close_events_coincide_only_if_the_loop_lags(count):
    assert any(results(None, count, ["loop_lag"], times=1)) and any(results(None, count, True, times=1))
    assert not any(results(None, count, False, times=1))
    assert not any(results(None, partial(count, 0.02), ["loop_lag"], times=1))


@pytest.mark.thorough
def test_a_default_swarm_finds_close_events():
    async def program():
        assert not await count_leaks()

    found = dl.swarm(lambda seed: dl.Hosts({"a": program}, seed=seed), runs=10, max_failures=1)
    assert found.failures[0].shrink().plan == dl.Plan(variations=["loop_lag"])


def test_a_loop_on_select_lags_too():
    def waited():
        began = time.monotonic_ns()
        select.select([], [], [], 0.01)
        return time.monotonic_ns() - began

    found = results(None, waited, ["loop_lag"])
    assert min(found) == 10_000_000 < max(found) <= 15_000_000


async def look_up_on_loop(name):
    return await asyncio.get_running_loop().getaddrinfo(name, 80)


def send_to(name):
    with socket.socket(type=socket.SOCK_DGRAM) as udp:
        return udp.sendto(b"x", (name, 7))


@pytest.mark.parametrize(
    "look_up", [look_up_on_loop, send_to, lambda name: socket.getaddrinfo(name, 80), socket.gethostbyname]
)
def test_lookups_of_other_hosts_fail_while_a_host_is_isolated(look_up):
    with dl.Hosts({"a": None, "b": None}, variations=["failed_lookups"]) as hosts:
        hosts.isolate("a")
        with pytest.raises(socket.gaierror) as caught:
            hosts.execute("a", look_up, "b")
        assert caught.value.errno == socket.EAI_AGAIN and hosts.now > 0
        assert all(hosts.execute("a", look_up, name) for name in ("a", "localhost", hosts.address("b")))
        assert hosts.execute("b", look_up, "a") and hosts.heal().execute("a", look_up, "b")
    with dl.Hosts({"a": None, "b": None}) as hosts:
        assert hosts.isolate("a").execute("a", look_up, "b")


def test_reverse_lookups_fail_too_and_after_a_restart():
    with dl.Hosts({"a": None, "b": None}, variations=True) as hosts:
        hosts.crash("a").recover("a").isolate("a")
        with pytest.raises(socket.herror):
            hosts.execute("a", socket.gethostbyaddr, hosts.address("b"))
        with pytest.raises(socket.gaierror):
            hosts.execute("a", socket.getnameinfo, (hosts.address("b"), 80), 0)
        assert hosts.execute("a", socket.getfqdn) == "a"


@pytest.mark.thorough
def test_streams_between_hosts_that_share_localhost_are_split():
    with dl.Hosts({"server": sender, "ann": None}, addresses="localhost", seed=1, variations=True) as hosts:
        hosts.run_for("1s")
        assert max(len(hosts.execute("ann", by_recv, 0, "localhost")) for _ in range(30)) > 1
        assert max(len(hosts.execute("server", by_recv, 0, "localhost")) for _ in range(30)) == 1
