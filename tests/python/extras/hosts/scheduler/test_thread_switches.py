"""The variation ``thread_switches`` finds races, and leaves correct programs and other tools alone."""

import asyncio
import contextlib
import functools
import logging
import os
import queue
import socket
import sqlite3
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from types import FunctionType

import pytest

import distlab as dl


def results(function, *arguments, variations=("thread_switches",), seeds=6):
    found = []
    for seed in range(seeds):
        with dl.Hosts({"a": None}, seed=seed, variations=variations) as hosts:
            found.append(hosts.execute("a", function, *arguments))
            assert hosts.errors == []
    return found


def in_threads(function, count=2):
    threads = [threading.Thread(target=function, args=(number,)) for number in range(count)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()


def as_library(function):
    """Return a copy of a function that counts as the code of an installed package."""
    code = function.__code__.replace(co_filename="/site-packages/library.py")
    return FunctionType(code, function.__globals__, closure=function.__closure__)


def frames_mix(wrap=lambda function: function):
    (sender, receiver), start = socket.socketpair(), threading.Barrier(2)

    def send(number):
        start.wait()
        for _ in range(50):
            sender.sendall(b"AB"[number : number + 1])
            sender.sendall(b"ab"[number : number + 1])

    with sender, receiver:
        in_threads(wrap(send))
        stream = receiver.recv(999)
    return any(stream[at : at + 2] not in (b"Aa", b"Bb") for at in range(0, len(stream), 2))


@pytest.mark.thorough
def test_the_frames_of_two_threads_mix_only_with_switches():
    assert any(results(frames_mix, variations=True)) and any(results(frames_mix, as_library))
    assert not any(results(frames_mix, variations=False))


@pytest.mark.thorough
def test_a_default_swarm_finds_frames_that_mix():
    def program():
        time.sleep(0.1)
        assert not frames_mix()

    found = dl.swarm(lambda seed: dl.Hosts({"a": program}, seed=seed), runs=10, max_failures=1)
    assert list(found.failures[0].shrink().plan.variations) == ["thread_switches"]


def across_a_builtin(state):
    state["count"] = state.get("count") + 1


def across_a_function(state):
    state["count"] = (lambda count: count + 1)(state["count"])


def across_a_loop(state):
    count = state["count"]
    for _ in 1, 2:
        pass
    state["count"] = count + 1


@as_library
def across_a_lock(state):
    with state["lock"]:
        count = state["count"]
    with state["lock"]:
        state["count"] = count + 1


@as_library
def across_a_file(state):
    count = state["count"]
    with open(os.devnull, "rb"):
        state["count"] = count + 1


@as_library
def across_a_start(state):
    count = state["count"]
    threading.Thread().start()
    state["count"] = count + 1


def in_place(state):
    state["count"] += 1


def after_a_return(state):
    state["count"] = (lambda: state["count"])() + 1


def lost_updates(increment, is_locked=False):
    state, lock = {"count": 0, "lock": threading.Lock()}, threading.Lock() if is_locked else contextlib.nullcontext()

    def work(_):
        for _ in range(20):
            with lock:
                increment(state)

    in_threads(work, 3)
    return 60 - state["count"]


@pytest.mark.thorough
@pytest.mark.parametrize(
    "increment", [across_a_builtin, across_a_function, across_a_loop, across_a_lock, across_a_file, across_a_start]
)
def test_an_update_is_lost_only_without_a_lock_and_the_run_repeats(increment):
    lost = results(lost_updates, increment, seeds=4)
    assert any(lost) and lost == results(lost_updates, increment, seeds=4)
    assert not any(results(lost_updates, increment, True, seeds=4))


@pytest.mark.parametrize("increment", [in_place, after_a_return])
def test_threads_do_not_switch_where_cpython_cannot(increment):
    assert not any(results(lost_updates, increment))


def test_a_plan_reaches_functions_that_are_already_running():
    state = {"count": 0}

    def work(_):
        for _ in range(100):
            time.sleep(1 - time.monotonic() % 1)
            state["count"] = state.get("count") + 1

    for seed in range(3):
        with dl.Hosts({"a": lambda: in_threads(work)}, seed=seed) as hosts:
            dl.Plan(variations=["thread_switches"]).apply(hosts.run_for("1s")).run_for("200s")
    assert 300 <= state["count"] < 600


@pytest.mark.thorough
def test_queues_pools_and_a_lock_that_the_loop_shares_stay_correct():
    async def program():
        lock, items, taken = threading.RLock(), queue.Queue(2), []

        def take():
            item = items.get()
            with lock:
                taken[:] = sorted([*taken, item])

        with ThreadPoolExecutor(3) as pool:
            for number in range(20):
                pool.submit(take)
                await asyncio.to_thread(items.put, number)
                with lock:
                    taken[:] = sorted(taken)
        return taken

    assert results(program, variations=True) == [list(range(20))] * 6


def test_no_thread_stops_with_the_lock_of_a_buffered_file():
    def program():
        sender, receiver = socket.socketpair()
        with sender, receiver, sender.makefile("wb") as file:
            in_threads(lambda _: [(file.write(b"x"), file.flush()) for _ in range(30)])
            return len(receiver.recv(99))

    assert set(results(program)) == {60}


def test_no_thread_stops_in_a_transaction_of_sqlite():
    def work(_):
        with contextlib.closing(sqlite3.connect(os.path.join(dl.here().directory, "db"), timeout=0)) as database:
            database.executescript("pragma synchronous = off; create table if not exists rows (number)")
            for number in range(20):
                database.execute("insert into rows values (?)", (number,))
                database.commit()

    results(in_threads, work)


@pytest.mark.thorough
def test_a_status_function_sees_no_half_of_a_critical_section():
    def program():
        accounts, lock = [0, 0], threading.Lock()

        def status():
            with lock:
                return {"total": sum(accounts)}

        def transfer(_):
            for _ in range(100):
                time.sleep(0.01)
                with lock:
                    accounts[0] -= abs(1)
                    accounts[1] += abs(1)

        dl.here().status = status
        in_threads(transfer)

    with dl.Hosts({"a": program}, seed=1, variations=True) as hosts:
        assert not any(hosts.run_for("1ms").status("a").get("total") for _ in range(1000))


@functools.cache
def cached(number):
    return sum(abs(other) for other in range(number))


@pytest.mark.thorough
def test_the_caches_of_the_process_do_not_change_a_run():
    def program():
        in_threads(lambda _: [(cached(level), logging.getLogger("cold").isEnabledFor(level)) for level in range(30)])
        return time.monotonic()

    for seeds in range(1, 4):
        warm = results(program, seeds=seeds)
        cached.cache_clear()
        logging.getLogger("cold").setLevel(logging.ERROR)  # clears its cache
        assert results(program, seeds=seeds) == warm == results(program, seeds=seeds)


@pytest.mark.thorough
def test_a_busy_lock_takes_little_simulated_time():
    def program():
        lock = threading.Lock()

        def work(_):
            for number in range(3000):
                with lock:
                    abs(number)

        in_threads(work)
        return time.monotonic() - 1000

    assert max(results(program, seeds=2)) < 0.2


@pytest.mark.thorough
def test_a_thread_is_preempted_again_after_a_long_computation():
    def program():
        state = {"count": 0}

        def work(_):
            for _ in range(1_000_000):
                pass
            for _ in range(50):
                time.sleep(1 - time.monotonic() % 1)
                state["count"] = state.get("count") + 1

        in_threads(work)
        return state["count"]

    assert min(counts := results(program, seeds=3)) < 100 and counts == results(program, seeds=3)


def test_a_trace_function_gets_its_events_and_does_not_change_the_run():
    def traced(variations):
        events, outer = [], threading.gettrace()

        def trace(frame, event, argument):
            if frame.f_code is across_a_loop.__code__:
                events.append((event, frame.f_lineno))
                return trace
            return None

        threading.settrace(trace)
        try:
            return results(lost_updates, across_a_loop, variations=variations, seeds=2), sorted(events)
        finally:
            threading.settrace(outer)

    lost, events = traced(["thread_switches"])
    assert lost == results(lost_updates, across_a_loop, seeds=2) and events == traced(False)[1] != []


def test_reading_the_locals_of_a_frame_undoes_no_assignment():
    def program():
        count, peek = 0, as_library(lambda: len(sys._getframe(1).f_locals))

        def work(_):
            nonlocal count
            for _ in range(50):
                peek()
                count += 1

        in_threads(work)
        return count

    assert set(results(program)) == {100}


@pytest.mark.skipif(sys.version_info < (3, 12), reason="needs sys.monitoring")
def test_closing_the_cluster_frees_the_monitoring_tool():
    with dl.Hosts({"a": None}, variations=True) as hosts:
        hosts.execute("a", frames_mix)
        assert sys.monitoring.get_tool(4) == "distlab"
    assert sys.monitoring.get_tool(4) is None


SCRIPT = """
from concurrent.futures import ThreadPoolExecutor
count = 0
def work():
    global count
    for _ in range(30):
        count = int(count) + 1
with ThreadPoolExecutor() as pool:
    pool.submit(work), pool.submit(work)
print(count)
"""


def test_a_script_is_the_users_code(tmp_path):
    (tmp_path / "race.py").write_text(SCRIPT)
    first, second = ([int(done.stdout) for done in results(str(tmp_path / "race.py"))] for _ in range(2))
    assert min(first) < 60 and first == second


def test_a_script_exits_while_its_daemon_threads_are_runnable(tmp_path):
    (tmp_path / "exits.py").write_text(
        "import threading, time\n"
        "for _ in range(3):\n"
        "    threading.Thread(target=time.sleep, args=(1,), daemon=True).start()\n"
        "time.sleep(1)\n"
    )
    for variations in False, True:
        assert {done.returncode for done in results(str(tmp_path / "exits.py"), variations=variations)} == {0}


@pytest.mark.thorough
def test_a_preemption_gives_the_busy_loop_of_a_script_no_free_iterations(tmp_path):
    (tmp_path / "spins.py").write_text(
        "import itertools, threading\n"
        "done, count = [], itertools.count(1)\n"
        "threading.Timer(1, done.append, [1]).start()\n"
        "qsize = count.__next__\n"  # under this name, the loop counts as idle
        "while qsize() and not done:\n"
        "    pass\n"
        "print(next(count))\n"
    )
    assert max(int(done.stdout) for done in results(str(tmp_path / "spins.py"), seeds=3)) < 30_000
