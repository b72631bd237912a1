"""Tests that a program can inspect its process, its threads and its machine."""

import ctypes.util
import os
import platform
import sys
import threading
import time
import traceback
from pathlib import Path

import psutil
import pytest

import distlab as dl
from support.platforms import WINDOWS, about
from support.refusals import refusal

QUERIES = {
    "arguments": lambda: psutil.Process().cmdline(),
    "pid": lambda: psutil.Process(os.getpid()).pid == os.getpid(),
    "memory": lambda: psutil.Process().memory_info().rss > 0,
    "running": lambda: (psutil.Process().is_running(), psutil.pid_exists(os.getpid())),
    "affinity": lambda: (psutil.Process().cpu_affinity(), os.sched_getaffinity(os.getpid())),
    "group": lambda: (os.getpgid(pid=os.getpid()), os.getpriority(os.PRIO_PROCESS, os.getpid())),
    "proc": lambda: (Path(f"/proc/{os.getpid()}/comm").read_text(), os.readlink(f"/proc/{os.getpid()}/exe")),
    "another process": lambda: os.path.exists(f"/proc/{os.getpid() + 2**23}"),
    "processor": lambda: platform.uname_result(*"abcde").processor,  # platform.processor(), without its cache
    "architecture": platform.architecture,
    "library": lambda: ctypes.util.find_library("c"),
}
MARKS = {"affinity": about("os.sched_getaffinity"), "group": about("os.getpgid"), "proc": about("psutil.PROCFS_PATH")}


@pytest.mark.parametrize("in_thread", [False, True])
@pytest.mark.parametrize("name", [pytest.param(name, marks=MARKS.get(name, ())) for name in QUERIES])
def test_a_query_has_the_same_result_as_outside(name, in_thread):
    async def on_the_loop():
        return QUERIES[name]()

    with dl.Hosts({"a": None}) as hosts:
        assert hosts.execute("a", QUERIES[name] if in_thread else on_the_loop) == QUERIES[name]()


def test_psutil_cannot_signal_the_real_process():
    assert refusal(lambda: psutil.Process().resume()).what == ("a signal through psutil" if WINDOWS else "os.kill")


def test_a_program_finds_the_frames_of_its_own_threads():
    def sleeper():
        time.sleep(10)

    def sample():
        (thread := threading.Thread(target=sleeper)).start()
        time.sleep(1)
        frames = sys._current_frames()
        assert frames.keys() == {thread.ident, threading.get_ident()}
        assert frames[threading.get_ident()].f_code is sample.__code__
        return [frame.name for frame in traceback.extract_stack(frames[thread.ident])]

    with dl.Hosts({"a": None, "b": sleeper}) as hosts:
        assert "sleeper" in hosts.execute("a", sample)
