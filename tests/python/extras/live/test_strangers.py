"""Live nodes listen only on loopback, admit no connection without the key, and do not outlive their owner."""

import base64
import contextlib
import os
import re
import signal
import socket
import subprocess
import sys
from pathlib import Path

import psutil
import pytest

import distlab as dl
from support import mock_ssh
from support.live_probes import result
from support.process_table import eventually, has_ended, listening_addresses, status
from support.tiers import scaled, slow

OWNER = """
import os, sys, distlab as dl
raft = dl.Raft(3).live("data", hosts={hosts!r})
raft.pause("n0")
raft.pause("n1")
if {forks} and os.fork() == 0:
    sys.stdin.read()
    os._exit(0)
print(*(raft.process(name)["pid"] for name in raft.nodes), flush=True)
sys.stdin.read()
"""


def response(stranger):
    """Return the node's first bytes, or none if it closes the connection."""
    try:
        return stranger.recv(100)
    except ConnectionError:
        return b""


def recorded_key(home):
    """Return the key from the input of a keeper, as bytes and in the serialized form in which it was sent."""
    commands = map(str.split, (home / "input").read_text().splitlines())
    lines = b"".join(bytes.fromhex(words[1]) for words in commands if words[0] == "input").decode().splitlines()
    # The only list of 32 integers in a node's settings. In the format of src/data, those from 128 on have a tag.
    (serialized,) = re.findall(rb"\xf8\x20((?:[\x00-\x7f]|\xf3[\x80-\xff]\x01){32})", bytes.fromhex(lines[1]))
    return re.sub(rb"\xf3(.)\x01", rb"\1", serialized), serialized


def test_strangers_get_no_response_and_do_not_disturb_the_nodes():
    before = listening_addresses(os.getpid())
    with dl.Raft(2).live() as raft, contextlib.ExitStack() as stack:
        processes = [raft.process(name) for name in raft.nodes]
        assert listening_addresses(os.getpid()) <= before
        for process in processes:
            assert listening_addresses(process["pid"]) == {("127.0.0.1", process["address"][1])}
            assert Path(process["folder"]).stat().st_mode & 0o777 == 0o700

        def connect(data):
            stranger = stack.enter_context(socket.create_connection(processes[0]["address"], timeout=30))
            stranger.sendall(data)
            return stranger

        assert response(connect(b"\xff" * 4096)) == b""
        strangers = [connect(data) for data in (b"GET / HTTP/1.1\r\n\r\n", bytes(range(48)), b"") * 33]
        result(raft, raft.client("ann").put("x", 1))
        # The oldest 35 are evicted at once, and the others time out.
        assert {response(it) for it in strangers[: scaled(35, None)]} == {b""}
        assert [raft.process(name) for name in raft.nodes] == processes


@pytest.mark.thorough
def test_the_key_is_new_in_each_run_and_in_no_argument_environment_or_file(tmp_path):
    keys = set()
    for home in (tmp_path / "first", tmp_path / "second"):
        with dl.Raft(2).live(tmp_path / "data", hosts={"n0": mock_ssh.host(home)}) as raft:
            result(raft, raft.client(home.name).put("x", "a stored value"))
            key, serialized = recorded_key(home)
            paths = [path for path in (tmp_path / "data").rglob("*") if path.is_file()]
            contents = {path: path.read_bytes() for path in paths}
            for name in raft.nodes:
                pid = raft.process(name)["pid"]
                while pid != os.getpid():
                    process = psutil.Process(pid)
                    contents[Path(str(pid), "cmdline")] = os.fsencode(" ".join(process.cmdline()))
                    contents[Path(str(pid), "environ")] = os.fsencode(
                        " ".join(map("=".join, process.environ().items()))
                    )
                    pid = process.ppid()

        def containing(*needles, contents=contents):
            return [path.name for path, data in contents.items() if any(it in data for it in needles)]

        assert "log" in containing(b"a stored value")
        assert "cmdline" in containing(b"distlab.extras.live.node")
        texts = [key.hex(), key.hex().upper(), serialized.hex(), str(list(key)), ",".join(map(str, key))]
        assert containing(key, serialized, base64.b64encode(key[:30]), *map(str.encode, texts)) == []
        keys.add(key)
    assert len(keys) == 2


@pytest.mark.thorough
@pytest.mark.parametrize("end", ["kill", slow("kill its group"), slow("kill after a fork"), slow("exit")])
def test_no_process_outlives_its_owner_even_if_paused_or_remote(tmp_path, end):
    script = OWNER.format(hosts={"n1": mock_ssh.host(tmp_path)}, forks=end == "kill after a fork")
    streams = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen([sys.executable, "-c", script], cwd=tmp_path, start_new_session=True, **streams) as owner:
        nodes = [int(word) for word in owner.stdout.readline().split()]
        assert [status(pid)[0] == "stopped" for pid in nodes] == [True, True, False]
        pids = nodes + [status(pid)[1] for pid in nodes]
        if end == "exit":
            owner.stdin.close()
        else:
            (os.killpg if end == "kill its group" else os.kill)(owner.pid, signal.SIGKILL)
        try:
            eventually(lambda: all(map(has_ended, pids)))
        finally:
            for pid in nodes:
                if not has_ended(pid):
                    os.kill(pid, signal.SIGKILL)
