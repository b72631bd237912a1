"""Tests that code outside of hosts sees no change: before the first cluster, beside a host, and after an error."""

import asyncio
import os
import random
import threading
import time

import pytest

import distlab as dl
from support.outside import assert_real
from support.scripts import run_script


@pytest.mark.thorough
def test_nothing_is_patched_before_the_first_cluster_of_hosts(tmp_path):
    script = """
        import asyncio, atexit, concurrent.futures.thread, datetime, gc, logging, os, queue, random, select, selectors
        import signal, socket, ssl, subprocess, sys, threading, time, uuid
        import numpy

        def describe(value):
            return id(value), id(type(value)), id(getattr(value, "__code__", None))

        def snapshot():
            finders = [it for it in sys.meta_path if it.__module__ != "distlab._compat.migrations.names"]  # for old pickles
            found = {"process": (*finders, *gc.callbacks, *map(signal.getsignal, signal.valid_signals()))}
            found["threads and audit hooks"] = len(sys._current_frames()), len(hooks)
            for owner in owners:
                for name, value in vars(owner).items():
                    if callable(value) or isinstance(owner, type) and not name.startswith("__"):
                        found[owner, name] = describe(value)
            return found

        def changed():
            after = snapshot()
            return [it for it in before if before[it] != after.get(it)]

        hooks = []
        sys.addaudithook(lambda event, _: event == "sys.addaudithook" and hooks.append(event))
        owners = [it for name, it in sys.modules.items() if name.partition(".")[0] in sys.stdlib_module_names]
        owners += {it for module in owners for it in vars(module).values() if isinstance(it, type)}
        before = snapshot()

        import distlab as dl

        dl.Hosts, dl.here, dl.NotSimulated, dl.Raft(3).run_for("1ms")
        assert not changed(), changed()
        dl.Hosts({"a": None})
        assert (time, "time") in changed() and "process" in changed()
    """
    run_script(tmp_path, script, seconds=60)


@pytest.mark.parametrize("in_thread", [False, True])
def test_another_thread_sees_no_change_while_a_host_is_running(in_thread):
    entered, outcome = [], []

    def check():
        while not entered:
            time.sleep(0.001)
        try:
            outcome.append(assert_real())
        except BaseException as error:
            outcome.append(error)

    def spin():
        entered.append(True)
        while not outcome:
            os.stat(os.curdir)  # releases the GIL
        return time.monotonic()

    async def spin_on_the_loop():
        return spin()

    (thread := threading.Thread(target=check, daemon=True)).start()
    with dl.Hosts({"a": None}, handler_time_limit="100s") as hosts:
        assert hosts.execute("a", spin if in_thread else spin_on_the_loop) == 1000
    thread.join()
    if outcome[0] is not None:
        raise outcome[0]


@pytest.mark.parametrize("in_thread", [False, True])
@pytest.mark.parametrize("error", [ZeroDivisionError, KeyboardInterrupt, dl.NotSimulated])
def test_nothing_has_changed_after_an_error_of_a_program(error, in_thread):
    def fail():
        random.seed(random.random())
        if error is dl.NotSimulated:
            os.system("true")
        raise error

    async def fail_on_the_loop():
        await asyncio.sleep(1)
        fail()

    state = random.getstate()
    with dl.Hosts({"a": None}) as hosts:
        with pytest.raises(error):
            hosts.execute("a", fail if in_thread else fail_on_the_loop)
        assert random.getstate() == state
        assert_real()
    assert_real()


@pytest.mark.slow
def test_nothing_has_changed_after_ctrl_c_at_any_moment(tmp_path):
    script = """
        import asyncio, os, signal, threading, time
        import distlab as dl
        from support.outside import assert_real

        def sleeper():
            while True:
                time.sleep(0.001)

        async def busy():
            async def echo(reader, writer):
                while line := await reader.readline():
                    writer.write(line)

            threading.Thread(target=sleeper).start()
            await asyncio.start_server(echo, "127.0.0.1", 7)
            reader, writer = await asyncio.open_connection("127.0.0.1", 7)
            while True:
                writer.write(b"line\\n")
                await reader.readline()
                await asyncio.sleep(0.001)

        for attempt in range(100):
            with dl.Hosts(dict.fromkeys("ab", busy)).run_for("1ms") as hosts:
                timer = threading.Timer(0.002 + attempt / 10_000, signal.raise_signal, [signal.SIGINT])
                try:
                    timer.start()
                    hosts.run_for("1000h")
                except KeyboardInterrupt:
                    timer.join()
                assert_real()
            assert_real()
    """
    run_script(tmp_path, script, seconds=200)
