"""Hosts that never wait, Ctrl+C, and what the threads of hosts do to the process. Each test has its own process."""

import subprocess
import sys
import textwrap
import threading

import pytest

import distlab as dl
from distlab.extras.hosts.scheduler import stuck
from distlab.extras.hosts.scheduler.current import outside_hosts, running
from support.platforms import about
from support.tiers import slow

PRELUDE = """
import asyncio, os, signal, sys, threading, time
import pytest
import sys
import threading
import distlab as dl
from distlab.extras.hosts.scheduler import stuck
from distlab.extras.hosts.scheduler.current import outside_hosts, running

held = threading.Lock()
held.acquire()
real_acquire = held.acquire  # bound outside of hosts, so it blocks for real
counter = [0]

def endless():
    while True:
        counter[0] += 1

def stubborn():
    while True:
        try:
            endless()
        except Exception:
            pass

def immortal():
    while True:
        try:
            endless()
        except BaseException:
            pass

def blocked():
    real_acquire()

def sleepy():
    while True:
        time.sleep(1)

def placed(place, function):
    async def main():
        if dl.here().incarnation > 1:
            return
        await asyncio.sleep(0.1)
        if place == "thread":
            await asyncio.to_thread(function)
        elif place == "task":
            function()
        else:
            asyncio.get_running_loop().call_soon(function)
    return main

def check_outside():
    before, count = time.monotonic(), counter[0]
    time.sleep(0.05)
    assert time.monotonic() - before >= 0.03 and counter[0] == count, "no code of the host is still running"
    assert asyncio.run(asyncio.sleep(0, "ran")) == "ran" and threading.current_thread().ident == MAIN
    assert signal.getsignal(signal.SIGINT) is signal.default_int_handler and sys.gettrace() is None
    sys.settrace(lambda *_: None)  # hangs in Python 3.11 while an exception is pending for any thread
    placed(None, None)
    sys.settrace(None)
    with pytest.raises(dl.HandlerError):
        dl.here()

def check_crashed(hosts):
    check_outside()
    assert not hosts.up("a") and hosts.recover("a").execute("a", int) == 0

def interrupt():
    if hasattr(signal, "pthread_kill"):
        signal.pthread_kill(MAIN, signal.SIGINT)
    else:
        signal.raise_signal(signal.SIGINT)  # Windows handles Ctrl+C in another thread too

def press_ctrl_c(times, ready):
    def press():
        while not ready():
            time.sleep(0.01)
        for _ in range(times):
            time.sleep(0.15)
            interrupt()
    threading.Thread(target=press, daemon=True).start()

MAIN = threading.get_ident()
signal.signal(signal.SIGINT, signal.default_int_handler)
"""


def run(script, cwd=None):
    command = [sys.executable, "-W", "ignore::DeprecationWarning", "-c", PRELUDE + textwrap.dedent(script)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False, cwd=cwd)
    assert (done.returncode, done.stderr) == (0, ""), done.stderr


@pytest.mark.thorough
@pytest.mark.parametrize(
    ("place", "function", "words"),
    [
        ("thread", "stubborn", "thread 'asyncio_0' ran for more than 0.1 s"),
        slow("task", "stubborn", "its event loop ran for more than 0.1 s"),
        slow("callback", "endless", "its event loop ran for more than 0.1 s"),
        slow("thread", "immortal", "thread 'asyncio_0' ran for more than 0.1 s"),
        slow("task", "immortal", "its event loop ran for more than 0.1 s"),
        slow("task", "sleepy", "its event loop ran for more than 0.1 s"),
        slow("thread", "blocked", "thread 'asyncio_0' was blocked"),
        pytest.param("task", "blocked", "its event loop was blocked", marks=[pytest.mark.slow, about("signal.SIGURG")]),
    ],
)
def test_stuck_host_is_reported_with_its_stack(place, function, words):
    run(f"""
        hosts = dl.Hosts({{"a": placed({place!r}, {function})}}, handler_time_limit="100ms")
        with pytest.raises(dl.LivelockError) as caught:
            hosts.run_for("1s")
        text = str(caught.value)
        assert caught.value.node == "a" and "host 'a' is stuck: " + {words!r} in text and "in {function}" in text, text
        check_crashed(hosts)
    """)


@pytest.mark.slow
def test_slow_import_and_debugger_are_not_taken_for_stuck(tmp_path):
    busy = "import time\nend = time.process_time() + 0.7\nwhile time.process_time() < end: pass\n"
    (tmp_path / "heavy.py").write_text(busy)
    script = f"""
        sys.path.insert(0, {str(tmp_path)!r})
        hosts = dl.Hosts({{"a": None}}, handler_time_limit="100ms")
        hosts.execute("a", lambda: __import__("heavy"))
        hosts.execute("a", lambda: exec({busy!r}, {{"__name__": "pdb"}}))
        dl.Hosts({{"a": None}}, handler_time_limit=None).execute("a", lambda: exec({busy!r}, {{}}))
        with pytest.raises(dl.LivelockError):
            hosts.execute("a", lambda: exec({busy!r}, {{}}))
    """
    run(script)


@pytest.mark.slow
def test_first_ctrl_c_stops_between_events_and_the_run_goes_on_unchanged():
    run("""
        def main():
            while True:
                counter[0] += 1
                time.sleep(0.001)

        hosts = dl.Hosts({"a": main}, seed=1)
        press_ctrl_c(1, lambda: counter[0])
        with pytest.raises(KeyboardInterrupt):
            hosts.run_for("1000h")
        check_outside()
        hosts.run_for("10ms")
        assert hosts.fingerprint == dl.Hosts({"a": main}, seed=1).run(until=hosts.now).fingerprint
    """)


@pytest.mark.parametrize(
    ("place", "function"),
    [("thread", "stubborn"), slow("task", "stubborn"), slow("callback", "endless"), slow("thread", "blocked")],
)
@pytest.mark.thorough
def test_second_ctrl_c_stops_a_host_in_the_middle_of_its_code(place, function):
    run(f"""
        def start():
            counter[0] += 1
            {function}()

        hosts = dl.Hosts({{"a": placed({place!r}, start)}}, handler_time_limit=None)
        press_ctrl_c(2, lambda: counter[0])
        with pytest.raises(KeyboardInterrupt):
            hosts.run_for("1s")
        check_crashed(hosts)
        assert [(name, type(it)) for name, it in hosts.errors] == [("a", KeyboardInterrupt)]
    """)


@pytest.mark.slow
def test_two_ctrl_c_at_any_point_leave_the_outside_unchanged():
    run("""
        import random
        lock = threading.Lock()

        def work():
            with lock:
                counter[0] += 1

        async def main():
            while True:
                await asyncio.gather(asyncio.to_thread(work), asyncio.to_thread(work), asyncio.sleep(0.001))
                work()

        def press(count):
            while counter[0] == count:
                time.sleep(0.001)
            time.sleep(random.random() / 200)
            handler = signal.getsignal(signal.SIGINT)
            handler(signal.SIGINT, None)  # the first press, without giving the run time to stop
            interrupt()

        for _ in range(40):
            with dl.Hosts({"a": main}) as hosts:
                presser = threading.Thread(target=press, args=[counter[0]])
                presser.start()
                with pytest.raises(KeyboardInterrupt):
                    hosts.run_for("1000h")
                presser.join()
                check_outside()
                assert not lock.locked()
    """)


@pytest.mark.slow
@about("os.fork")
def test_threads_of_hosts_survive_a_fork_and_do_not_delay_the_exit():
    run("""
        def immortal():
            while True:
                try:
                    time.sleep(1)
                except BaseException:
                    pass

        async def main():
            threading.Thread(target=immortal, daemon=False).start()
            await asyncio.to_thread(sleepy)

        hosts = dl.Hosts({"a": main}).run_for("1.5s")
        if (child := os.fork()) == 0:
            with pytest.raises(dl.NotSimulated, match="thread of the parent process"):
                hosts.run_for("1s")
            hosts.close()
            os._exit(dl.Hosts({"a": None}).execute("a", int, "7"))
        assert os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) == 7
        assert hosts.run_for("5s").errors == []
    """)


def test_the_watchdog_keeps_no_frame_of_a_running_host_alive():
    """Otherwise the variables of a function that returns meanwhile would be finalized later, outside of the host."""
    seen, counts = [], set()

    def count_references(*_):
        counts.add(sys.getrefcount(seen[1]))
        return count_references

    async def program():
        seen.extend([running.incarnation, sys._getframe()])
        with outside_hosts():
            outer = sys.gettrace()
            sys.settrace(count_references)
            stuck.watch(seen[0], threading.get_ident(), stuck._Turn())
            sys.settrace(outer)

    dl.Hosts({"a": program}).close()
    assert len(counts) == 1
