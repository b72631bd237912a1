"""Tests from end to end what a crash does to tasks, threads, files, connections and the globals of modules."""

import asyncio
import gc
import os
import socket
import sys
import time
from pathlib import Path

import pytest

import distlab as dl
from support.tripwire import tripwire  # noqa: F401


def say(word):
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
        sock.sendto(word.encode(), ("ear", 5))


def test_a_crash_runs_no_code_and_close_unwinds_the_remains_silently():
    heard, cleaned = [], []

    class Ear(asyncio.DatagramProtocol):
        def datagram_received(self, data, sender):
            heard.append(data)

    async def ear():
        await asyncio.get_running_loop().create_datagram_endpoint(Ear, local_addr=("0.0.0.0", 5))

    def worker():
        try:
            time.sleep(1e6)
        finally:
            cleaned.append("thread")
            say("last words of a thread")

    async def victim():
        say(f"{dl.here().name} {dl.here().incarnation}")
        try:
            await asyncio.to_thread(worker)
        finally:
            cleaned.append("task")
            say("last words of a task")
            await asyncio.sleep(1)

    with dl.Hosts({"ear": ear, "victim": victim}, seed=1) as hosts:
        hosts.run_for("1s").crash("victim").run_for("1s")
        gc.collect()
        hosts.recover("victim").run_for("1s")
        gc.collect()
        assert heard == [b"victim 1", b"victim 2"] and cleaned == []
    assert heard == [b"victim 1", b"victim 2"] and sorted(cleaned) == ["task", "task", "thread", "thread"]


async def write_files():
    home = Path(dl.here().directory)
    with open(home / "log", "wb") as file:
        file.write(b"synced ")
        file.flush()
        os.fsync(file.fileno())
        file.write(b"flushed ")
    (home / "careless.new").write_bytes(b"new")
    os.replace(home / "careless.new", home / "careless")
    with open(home / "careful.new", "wb") as file:
        file.write(b"new")
        file.flush()
        os.fsync(file)
    os.replace(home / "careful.new", home / "careful")
    left_open = open(home / "log", "ab")  # noqa: SIM115
    left_open.write(b"only in a buffer")
    dl.here().status = lambda: {"open": not left_open.closed}


async def read_files():
    return {it.name: it.read_bytes() for it in Path(dl.here().directory).iterdir()}


@pytest.mark.parametrize(
    ("fault", "kept"),
    [
        (lambda it: it.crash("a"), {"log": b"synced ", "careless": b"", "careful": b"new"}),
        (
            lambda it: it.crash("a", lose_unsynced=False),
            {"log": b"synced flushed ", "careless": b"new", "careful": b"new"},
        ),
        (lambda it: it.wipe("a"), {}),
    ],
    ids=["power failure", "process crash", "wipe"],
)
def test_files_keep_what_was_durable(fault, kept):
    with dl.Hosts({"a": None, "b": None}, seed=1) as hosts:
        hosts.execute("a", write_files)
        assert hosts.execute("b", read_files) == {} and hosts.status("a")["open"] is True
        fault(hosts).recover("a")
        gc.collect()
        assert hosts.execute("a", read_files) == kept


@pytest.mark.parametrize(("lose_unsynced", "error"), [(False, ConnectionResetError), (True, TimeoutError)])
def test_a_peer_notices_the_crash_of_a_process_but_not_that_of_a_machine(lose_unsynced, error):
    async def silent():
        async def hold(reader, writer):  # from Python 3.13 on, dropping the writer closes the connection
            await reader.read()

        await asyncio.start_server(hold, "0.0.0.0", 80)

    async def listen():
        reader, _writer = await asyncio.open_connection("server", 80)
        with pytest.raises(OSError) as raised:  # noqa: PT011
            await asyncio.wait_for(reader.read(), 3600)
        return raised.type

    with dl.Hosts({"server": silent, "ann": None}, seed=1) as hosts:
        hosts.at("1s").do(lambda it: it.crash("server", lose_unsynced=lose_unsynced))
        assert hosts.execute("ann", listen, timeout="2h") is error


def test_hosts_share_a_module_unless_it_is_private(tmp_path, monkeypatch):
    async def count():
        import tally

        tally.calls += 1
        return tally.calls

    (tmp_path / "tally.py").write_text("calls = 0\n")
    monkeypatch.syspath_prepend(tmp_path)
    with dl.Hosts({"a": None, "b": None}, private=["tally"]) as own:
        assert [own.execute(name, count) for name in "aabab"] == [1, 2, 1, 3, 2]
        assert own.crash("a").recover("a").execute("a", count) == 1 and "tally" not in sys.modules
    with dl.Hosts({"a": None, "b": None}) as shared:
        assert [shared.execute(name, count) for name in "ab"] == [1, 2]
    del sys.modules["tally"]


def test_the_error_of_a_task_is_listed_and_that_of_the_program_is_raised():
    async def lost():
        raise KeyError("no code awaits this task")

    async def faulty():
        asyncio.create_task(lost())  # noqa: RUF006
        await asyncio.sleep(5)
        raise ZeroDivisionError

    with dl.Hosts({"a": faulty}) as hosts:
        assert [(name, type(error)) for name, error in hosts.run_for("1s").errors] == [("a", KeyError)]
        with pytest.raises(ZeroDivisionError):
            hosts.run_for("10s")
        assert hosts.now == pytest.approx(5, abs=1e-6)
