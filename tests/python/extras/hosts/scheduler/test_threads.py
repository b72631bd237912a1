"""Threads, locks, queues and executors on hosts."""

import _thread
import asyncio
import concurrent.futures as futures
import contextlib
import contextvars
import inspect
import queue
import threading
import time
from threading import Thread, current_thread, get_ident, main_thread

import pytest

import distlab as dl
from distlab.extras.hosts.scheduler import threads


def on_host(function, *arguments):
    with dl.Hosts({"a": None}, seed=1) as hosts:
        result = hosts.execute("a", function, *arguments)
        assert hosts.errors == []
        return result


def elapsed():
    return round(time.monotonic() - 1000, 4)


def started(function, *arguments, **options):
    thread = Thread(target=function, args=arguments, **options)
    thread.start()
    return thread


def in_threads(count, function):
    for thread in [started(function, number) for number in range(count)]:
        thread.join()


# Created before any cluster, like the globals of a module.
EARLY_LOCKS = {
    "lock": threading.Lock(),
    "rlock": threading.RLock(),
    "condition": threading.Condition(),
    "semaphore": threading.Semaphore(),
}
EARLY_QUEUES = {"queue": queue.Queue(), "simple": queue.SimpleQueue()}


def test_thread_is_alive_from_start_to_end_and_join_times_out():
    def main():
        thread = started(time.sleep, 3, daemon=True)
        thread.join(1)
        halfway = thread.is_alive(), elapsed(), "started daemon" in repr(thread)
        thread.join()
        with pytest.raises(RuntimeError, match="only be started once"):
            thread.start()
        with pytest.raises(RuntimeError, match="cannot join current thread"):
            current_thread().join()
        return halfway, (thread.is_alive(), elapsed(), "stopped" in repr(thread))

    assert on_host(main) == ((True, 1, True), (False, 3, True))


def test_names_and_identifiers_repeat_and_differ_between_threads_and_hosts():
    def main():
        seen = []

        def note(_):
            me = current_thread()
            assert (me.ident, me.native_id) == (get_ident(), threading.get_native_id())
            seen.append((me.name, me.ident, me.native_id, me is main_thread()))

        note(0)
        in_threads(2, note)
        return seen

    def run():
        with dl.Hosts({"a": None, "b": None}) as hosts:
            return hosts.execute("a", main) + hosts.execute("b", main)

    seen = run()
    Thread()  # takes a default name outside
    assert seen == run() and len({it[1] for it in seen}) == 6
    assert [(it[0], it[3]) for it in seen[:3]] == [
        ("MainThread", True),
        *[(f"Thread-{n} (note)", False) for n in (1, 2)],
    ]


def test_host_and_outside_list_only_their_own_threads():
    def main():
        thread = started(time.sleep, 100, name="sleeper")
        return thread, [it.name for it in threading.enumerate()], threading.active_count()

    with dl.Hosts({"a": None}) as hosts:
        thread, names, count = hosts.execute("a", main)
        assert (names, count) == (["MainThread", "sleeper"], 2)
        assert thread.is_alive() and thread not in threading.enumerate()
        with pytest.raises(dl.NotSimulated, match="joining a thread from outside"):
            thread.join()
    thread.join()
    assert not thread.is_alive()


def test_exceptions_of_threads_go_to_errors_and_to_the_hosts_own_hook(capsys):
    hooked, outer_hook = [], threading.excepthook

    def main():
        started(lambda: 1 / 0).join()
        started(exec, "raise SystemExit").join()
        threading.excepthook = lambda it: hooked.append((it.exc_type, it.thread.name))
        started({}.pop, 1, name="second").join()
        _thread.start_new_thread(int, ("x",))
        time.sleep(1)

    with dl.Hosts({"a": main}) as hosts:
        assert [type(it) for _, it in hosts.run_for("2s").errors] == [ZeroDivisionError, KeyError, ValueError]
    assert hooked == [(KeyError, "second")] and threading.excepthook is outer_hook and capsys.readouterr().err == ""


def test_timer_event_and_barrier_use_virtual_time():
    def main():
        event, barrier, passed = threading.Event(), threading.Barrier(3), []
        threading.Timer(20, event.set).start()
        waits = event.wait(5), event.wait(), elapsed()
        in_threads(3, lambda n: (time.sleep(n), barrier.wait(), passed.append(elapsed())))
        return waits, passed

    assert on_host(main) == ((False, True, 20), [22] * 3)


@pytest.mark.parametrize("kind", EARLY_LOCKS)
def test_lock_from_before_the_cluster_excludes_threads_in_order_but_not_other_hosts(kind):
    lock, seen = EARLY_LOCKS[kind], []

    def hold(number):
        with lock:
            seen.append((number, elapsed()))
            time.sleep(1)

    hosts = ["a"] if kind == "semaphore" else ["a", "b"]  # a semaphore's counter is data, which hosts share
    with dl.Hosts(dict.fromkeys(hosts, lambda: in_threads(3, hold))) as cluster:
        cluster.run_for("5s")
    assert sorted(seen) == [(number, number) for number in range(3) for _ in hosts]


@pytest.mark.parametrize("make", [threading.Lock, threading.RLock])
def test_lock_that_a_crashed_thread_held_is_free_outside_and_in_the_next_incarnation(make):
    locks, incarnations = [], []

    def main():
        locks[:] = locks or [make()]
        with locks[0]:
            incarnations.append(dl.here().incarnation)
            time.sleep(1e6)

    with dl.Hosts({"a": main}) as hosts:
        hosts.run_for("1s").crash("a").recover("a").run_for("1s")
        assert incarnations == [1, 2] and type(locks[0]) is type(make()) and locks[0].acquire(False)
    locks[0].release()  # unwinding has not released it for us


def test_lock_rejects_what_the_real_one_rejects():
    def attempts():
        lock, rlock, results = threading.Lock(), threading.RLock(), []
        for attempt in [
            lock.release,
            rlock.release,
            lambda: lock.acquire(False, 1),
            lambda: lock.acquire(timeout=-2),
            lambda: lock.acquire(timeout=None),
            lambda: lock.acquire(timeout=1e300),
            lambda: (lock.acquire(), lock.locked(), lock.acquire(False), lock.acquire(timeout=0.001)),
            lambda: (rlock.acquire(), rlock.acquire(False), rlock.release(), rlock.release()),
            rlock.release,
            threading.Condition().wait,
            lambda: threading.Event().wait("1"),
            lambda: queue.SimpleQueue().get(timeout=-1),
            lambda: queue.SimpleQueue().get(timeout=0.001),
            lambda: contextlib.ExitStack().enter_context(threading.Lock()),
            lambda: _thread.start_new_thread(print, []),
        ]:
            try:
                results.append(attempt())
            except Exception as error:
                results.append(repr(error))
        return results

    assert on_host(attempts) == attempts()


def test_outside_gets_the_real_methods_and_signatures():
    on_host(int)
    lock = threading.Lock()
    assert inspect.isbuiltin(lock.__enter__) and inspect.isbuiltin(queue.SimpleQueue().get)
    assert str(inspect.signature(current_thread)) == "()" and current_thread().ident == get_ident()


def test_wait_for_a_lock_of_the_outside_is_refused(monkeypatch):
    monkeypatch.setattr("distlab.extras.hosts.python.locks.OUTSIDE_SECONDS", 0.01)
    lock = threading.Lock()
    with lock:
        assert on_host(lambda: (lock.locked(), lock.acquire(False))) == (True, False)
        with pytest.raises(dl.NotSimulated, match="lock that code outside of hosts holds"):
            on_host(lambda: lock.acquire())


@pytest.mark.parametrize("kind", EARLY_QUEUES)
def test_queue_from_before_the_cluster_connects_threads_hosts_and_the_outside(kind):
    items, got = EARLY_QUEUES[kind], []

    def consume():
        started(lambda: (time.sleep(1), items.put("thread")))
        while True:
            got.append((items.get(), elapsed()))

    with dl.Hosts({"a": consume, "b": lambda: (time.sleep(2), items.put("host"))}) as hosts:
        hosts.run_for("3s")
        items.put("outside")
        hosts.run_for("1s")
    assert got[0] == ("thread", 1) and [(it, round(at)) for it, at in got[1:]] == [("host", 2), ("outside", 3)]


def test_waking_a_hosts_own_event_from_elsewhere_is_reported():
    events = []
    with dl.Hosts({"a": lambda: (events.append(threading.Event()), events[-1].wait()), "b": None}) as hosts:
        with pytest.raises(dl.DistlabError, match="waking a thread of host 'a'"):
            hosts.run_for("1s") and events[0].set()
        with pytest.raises(dl.NotSimulated, match="host 'b': waking a thread of host 'a'"):
            hosts.execute("b", events[0].set)


def test_executor_runs_jobs_side_by_side_up_to_its_size():
    def main():
        with futures.ThreadPoolExecutor(2) as pool:
            jobs = [pool.submit(lambda n=n: time.sleep(n) or current_thread().name) for n in (3, 1, 1)]
            assert futures.wait(jobs, timeout=1.5).done == {jobs[1]}
            return [(it.result(), elapsed()) for it in futures.as_completed(jobs)]

    assert on_host(main) == [(f"ThreadPoolExecutor-0_{n}", at) for n, at in ((1, 1.5), (1, 2), (0, 3))]


@pytest.mark.parametrize("is_from_host", [False, True])
def test_shared_executor_serves_each_host_and_the_outside_with_their_own_threads(is_from_host):
    with dl.Hosts({"a": None, "b": None}) as hosts:
        pool = hosts.execute("a", futures.ThreadPoolExecutor, 1) if is_from_host else futures.ThreadPoolExecutor(1)
        for name in "aba":
            assert hosts.execute(name, lambda: pool.submit(lambda: dl.here().name).result()) == name
            assert pool.submit(current_thread).result(10) in threading.enumerate()
    pool.shutdown()


def test_loop_and_threads_call_each_other():
    async def main():
        loop = asyncio.get_running_loop()

        def work(number):
            time.sleep(1)
            return asyncio.run_coroutine_threadsafe(asyncio.sleep(1, number), loop).result()

        results = await asyncio.gather(asyncio.to_thread(work, 1), loop.run_in_executor(None, work, 2))
        return results, elapsed()

    assert on_host(main) == ([1, 2], 2)


def test_loop_may_wait_for_a_thread_only_if_no_time_must_pass():
    async def main(seconds):
        started(time.sleep, seconds).join()

    on_host(main, 0)
    with pytest.raises(dl.NotSimulated, match="joining a thread that blocks the event loop"):
        on_host(main, 1)


def test_each_hosts_loop_has_its_own_locals_and_thread():
    class Counter(threading.local):
        def __init__(self, start, step=1):
            self.value, self.step = start, step

    plain, counter = threading.local(), Counter(10, step=2)
    plain.name, counter.value = "outside", 0

    async def main():
        before, plain.name, own = getattr(plain, "name", None), dl.here().name, Counter(5)
        counter.value += counter.step
        own.value += 1
        in_thread = await asyncio.to_thread(lambda: (hasattr(plain, "name"), counter.value, own.value))
        assert in_thread == (False, 10, 5) and own.value == 6
        return before, plain.name, counter.value, current_thread()

    with dl.Hosts({"a": None, "b": None}) as hosts:
        seen = [hosts.execute(name, main) for name in "aba"]
    assert [it[:3] for it in seen] == [(None, "a", 12), (None, "b", 12), ("a", "a", 14)]
    assert seen[0][3] is seen[2][3] and len({seen[0][3], seen[1][3], current_thread()}) == 3
    assert (plain.name, counter.value) == ("outside", 0)


SPINS = {
    "sleep(0)": lambda: time.sleep(0),
    "clock": time.monotonic,
    "wait(0)": lambda: threading.Event().wait(0),
}


@pytest.mark.parametrize("spin", SPINS)
@pytest.mark.parametrize("place", ["thread", "thread while the loop sleeps", "loop"])
def test_spinning_lets_time_and_other_threads_advance(spin, place):
    ends = []

    def spin_until_set():
        flag = []
        threading.Timer(0.003, flag.append, [1]).start()
        while not flag:
            SPINS[spin]()
        ends.append(elapsed())

    async def main():
        spin_until_set() if place == "loop" else started(spin_until_set)
        await asyncio.sleep(0.02) if place == "thread" else time.sleep(0.02)

    on_host(main)
    assert len(ends) == 1 and 0.003 <= ends[0] < 0.01


def test_too_many_threads_are_refused(monkeypatch):
    monkeypatch.setattr(threads, "MAX_THREADS", 5)
    on_host(lambda: [in_threads(4, time.sleep) for _ in range(3)])
    with pytest.raises(dl.NotSimulated, match="more than 5 threads"):
        on_host(in_threads, 5, time.sleep)


def test_status_function_passes_a_held_lock_and_does_not_change_the_run():
    def main():
        lock = threading.Lock()

        def status():
            with lock:
                return {"thread": current_thread().name}

        dl.here().status = status
        with lock:
            time.sleep(1)
            assert lock.locked()
        return lock.locked(), [it.name for it in {Thread() for _ in range(30)}]

    def run(is_watched):
        with dl.Hosts({"a": None}) as hosts:
            if is_watched:
                hosts.at("0.5s").do(lambda it: seen.append(it.status("a")["thread"]))
            return hosts.execute("a", main)

    seen = []
    assert run(True) == run(False) and seen == ["MainThread"] and not run(True)[0]


def test_values_of_a_thread_are_finalized_on_its_host_before_a_join_returns():
    local, variable, freed = threading.local(), contextvars.ContextVar("variable"), []

    class Value:
        def __del__(self):
            freed.append(dl.here().name)

    class Worker(Thread):
        def run(self):
            self.value, local.value = Value(), Value()
            variable.set(Value())

    def main():
        Worker().start()
        time.sleep(1)
        return freed.copy()

    assert on_host(main) == ["a"] * 3


def test_loop_gets_a_lock_from_a_thread_that_reads_the_clock_while_it_holds_it():
    lock = threading.Lock()

    def log():
        for _ in range(3000):
            with lock:
                time.time()

    async def main():
        thread = started(log)
        await asyncio.sleep(0.002)
        assert lock.locked()
        with lock:
            assert thread.is_alive()
        thread.join()

    on_host(main)


def test_stack_size_of_a_host_does_not_reach_the_process():
    assert on_host(lambda: (threading.stack_size(2**20), threading.stack_size(2**20))) == (0, 2**20)
    assert threading.stack_size() == 0
