"""Real tools, and the cases that cannot run in all three places."""

import signal
import sys
import time
import uuid

import pytest

import distlab as dl
from support.host_commands import printed, python, sh

SUPERVISOR = """
import psutil, subprocess, time
shell = subprocess.Popen(["sh", "-c", "sleep 9; :"])
time.sleep(1)
children = psutil.Process().children(recursive=True)
assert [child.as_dict()["name"] for child in children] == ["sh", "sleep"] and children[0].pid == shell.pid
children[1].terminate()
assert not psutil.wait_procs(children, 3)[1]
"""


@pytest.mark.thorough
def test_psutil_supervises_children(tmp_path):
    pytest.importorskip("psutil")
    assert dl.run_command([sys.executable, "-c", SUPERVISOR], seeds=1, cwd=tmp_path)
    with dl.Hosts({"a": None}) as hosts:
        printed(hosts, [sys.executable, "-c", SUPERVISOR])


def test_the_process_table_of_a_host_repeats():
    def table():
        with dl.Hosts({"a": None}) as hosts:
            return printed(hosts, "(sleep 9 &); sleep 9 & cd /proc; cat [0-9]*/stat [0-9]*/status $PPID/stat")

    assert table() == table()


def test_a_program_does_not_inherit_ignored_signals(tmp_path):
    script = "sh -c 'kill -HUP $$'; test $? = 129"
    previous = signal.signal(signal.SIGHUP, signal.SIG_IGN)
    try:
        assert dl.run_command(sh(script), seeds=1, cwd=tmp_path)
        with dl.Hosts({"a": None}) as hosts:
            printed(hosts, script)
    finally:
        signal.signal(signal.SIGHUP, previous)


def append_later():
    for line in ("first\n", "second\n"):
        with open("log", "a") as file:
            file.write(line)
        time.sleep(2)
    time.sleep(100)


def test_a_write_of_python_code_wakes_a_command():
    with dl.Hosts({"a": append_later}, files={}) as hosts:
        assert hosts.execute("a", sh("sleep 1; timeout -s KILL 2 tail -f log")).stdout == "first\nsecond\n"


def test_a_message_queue_waits_in_virtual_time(tmp_path):
    program = python(f"""
        import ctypes, os, struct, threading, time
        rt, name, start = ctypes.CDLL("librt.so.1"), b"/{uuid.uuid4()}", time.time()
        queue = rt.mq_open(name, os.O_CREAT | os.O_EXCL | os.O_RDWR, 0o600, struct.pack("4l32x", 0, 1, 8, 0))
        rt.mq_unlink(name)
        threading.Timer(20, rt.mq_send, [queue, b"abc", 3, 0]).start()
        arguments = queue, ctypes.create_string_buffer(8), 8, None, struct.pack("2l", round(start) + 50, 0)
        results = [(rt.mq_timedreceive(*arguments), round(time.time() - start, -1)) for _ in range(2)]
        assert results == [(3, 20), (-1, 50)], results
    """)
    assert dl.run_command(program, seeds=1, cwd=tmp_path)
