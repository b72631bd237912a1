"""A failed assertion fails the run wherever a host has it. Other exceptions only count in ``errors``."""

import _thread
import asyncio
import socket
import socketserver
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest

import distlab as dl


def in_thread(work):
    threading.Thread(target=work).start()


def in_raw_thread(work):
    _thread.start_new_thread(work, ())


def in_pool(work):
    ThreadPoolExecutor().submit(work)


async def as_coroutine(work):
    work()


async def in_task(work):
    asyncio.create_task(as_coroutine(work))  # noqa: RUF006


async def in_gather(work):
    asyncio.gather(as_coroutine(work))


async def in_group(work):
    async def group():
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(as_coroutine(work))

    asyncio.create_task(group())  # noqa: RUF006


async def in_executor(work):
    asyncio.get_running_loop().run_in_executor(None, work)


async def in_callback(work):
    asyncio.get_running_loop().set_exception_handler(lambda *_: None)
    asyncio.get_running_loop().call_later(0.1, work)


def in_nested_loop(work):
    async def main():
        await in_task(work)
        await asyncio.sleep(9)

    asyncio.run(main())


def in_request_handler(work):
    with socketserver.ThreadingTCPServer(("", 80), lambda *_: work()) as server:
        socket.create_connection(("localhost", 80)).close()
        server.serve_forever()


PLACES = [in_thread, in_raw_thread, in_pool, in_task, in_gather, in_group, in_executor, in_callback]
PLACES += [in_nested_loop, in_request_handler]


def program_with(place, error):
    def work():
        raise error("broken")

    def program():
        time.sleep(1)
        return place(work)

    return program


def test_a_failed_assertion_ends_a_plain_run_at_once():
    for place in PLACES:
        with dl.Hosts({"a": program_with(place, AssertionError)}) as hosts:
            with pytest.raises((AssertionError, ExceptionGroup)):
                hosts.run_for("5s")
            assert (hosts.up("a"), hosts.now < 2, "broken" in hosts.log("a")) == (False, True, True), place


def test_other_exceptions_do_not():
    for place in PLACES:
        with dl.Hosts({"a": program_with(place, ConnectionResetError)}) as hosts:
            assert hosts.run_for("5s").up("a"), place


def test_an_assertion_that_the_program_awaits_and_catches_does_not():
    def fail():
        raise AssertionError

    async def program():
        for start in (asyncio.create_task, asyncio.gather, lambda coroutine: asyncio.wait_for(coroutine, 1)):
            with suppress(AssertionError):
                await start(as_coroutine(fail))
        with suppress(AssertionError):
            await asyncio.to_thread(fail)

    def threaded():
        with suppress(AssertionError):
            ThreadPoolExecutor().submit(fail).result()
        with suppress(AssertionError):
            asyncio.run(as_coroutine(fail))

    with dl.Hosts({"a": program, "b": threaded}) as hosts:
        assert hosts.run_for("1s").errors == []


def test_an_assertion_of_a_client_ends_the_run():
    class Client:
        async def read(self, key):
            assert key == "other"

    with dl.Hosts({"a": None}, client=Client) as hosts, pytest.raises(AssertionError):
        hosts.run_until(hosts.call("a", ("read", "key")))


def expects_whole_request(connection):
    with connection:
        assert connection.recv(5) in (b"hello", b""), "a request is cut"


def hangs_up(connection):
    with connection:
        assert b"hello".startswith(connection.recv(5))
        raise ConnectionResetError("the peer has left")


def make(seed, handle=expects_whole_request, place=in_thread):
    def server():
        with socket.create_server(("", 80)) as listener:
            while True:
                place(lambda connection=listener.accept()[0]: handle(connection))  # noqa: B008

    def client():
        for _ in range(20):
            time.sleep(0.1)
            with suppress(OSError), socket.create_connection(("server", 80)) as connection:
                connection.sendall(b"hello")

    hosts = dl.Hosts({"server": server, "client": client}, seed=seed)
    hosts.tolerance = dl.Tolerance(("pause",), most_down=1)
    return hosts


@pytest.mark.parametrize("place", [in_thread, in_pool])
def test_a_swarm_tells_shrinks_and_replays_the_failure(place):
    (failure,) = dl.swarm(lambda seed: make(seed, place=place), runs=12, until="3s", max_failures=1).failures
    shrunk = failure.shrink()
    assert list(shrunk.plan.variations) == ["split_streams"]
    assert "a request is cut" in str(shrunk) and "expects_whole_request" in str(shrunk)
    with make(failure.seed, place=place) as hosts, pytest.raises(AssertionError, match="a request is cut"):
        dl.endure(hosts, plan=shrunk.plan, until="3s")


def test_a_swarm_passes_with_other_exceptions():
    assert dl.swarm(lambda seed: make(seed, hangs_up), runs=12, until="3s").ok is True


def test_a_swarm_finds_an_assertion_in_a_task():
    def make(seed):
        hosts = dl.Hosts({"a": program_with(in_task, AssertionError)}, seed=seed)
        hosts.tolerance = dl.Tolerance(("pause",), most_down=1)
        return hosts

    (failure,) = dl.swarm(make, runs=2, until="3s", max_failures=1).failures
    assert "AssertionError: broken" in str(failure.shrink())
