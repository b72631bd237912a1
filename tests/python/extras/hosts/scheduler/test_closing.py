"""The ends of incarnations: a crash runs no code, closing frees all silently, and finalizers do not affect a run."""

import asyncio
import contextlib
import gc
import logging
import os
import random
import select
import socket
import subprocess
import sys
import textwrap
import time
import traceback
import warnings
import weakref

import pytest

import distlab as dl
from support.paths import PYTHON_TESTS
from support.platforms import about
from support.tiers import scaled


def run_script(code, tmp_path):
    """Run code in a new process with warnings as errors. Checks that it is quiet and leaves no folder."""
    header = "import asyncio, gc, os, sys, threading, time\nimport distlab as dl\n"
    command = [sys.executable, "-W", "error", "-c", header + textwrap.dedent(code)]
    environment = {**os.environ, "TMPDIR": str(tmp_path)}
    done = subprocess.run(
        command, capture_output=True, text=True, timeout=scaled(30, 300), env=environment, check=False
    )
    assert (done.returncode, done.stdout, done.stderr) == (0, "", "")
    assert list(tmp_path.iterdir()) == []


def noisy_program(ended):
    """Return a program with a thread, a task, a generator, a callback and a cycle, which all make noise at the end."""

    def last_words(who):
        ended.append(who)
        print(who)
        logging.getLogger("noise").error(who)
        warnings.warn(who, stacklevel=1)

    class Cycle:
        def __init__(self):
            self.itself = self

        def __del__(self):
            last_words("finalizer")

    def thread():
        try:
            time.sleep(1e6)
        finally:
            last_words("thread")

    async def generator():
        try:
            yield
        finally:
            last_words("generator")

    async def program():
        loop, started = asyncio.get_running_loop(), generator()
        loop.call_later(1e6, print, Cycle(), asyncio.sleep(1))
        await anext(started)
        server = await asyncio.start_server(lambda reader, writer: asyncio.sleep(1e6, writer), port=80)
        streams = await asyncio.open_connection("localhost", 80)
        try:
            await asyncio.to_thread(thread)
        finally:
            ended.append("task")
            await asyncio.sleep(1, (server, streams))

    return program


def test_a_crash_runs_no_code_and_closing_runs_it_all_silently(capfd, caplog):
    ended = []
    with dl.Hosts({"a": noisy_program(ended)}) as hosts:
        hooks = sys.stdout, sys.stderr, sys.unraisablehook, list(warnings.filters)
        hosts.run_for("1s").crash("a").run_for("1s")
        gc.collect()
        hosts.recover("a").run_for("1s")
        assert ended == []
    assert sorted(ended) == sorted(2 * ["finalizer", "generator", "task", "thread"])
    assert (*capfd.readouterr(), caplog.text) == ("", "", "")
    assert hooks == (sys.stdout, sys.stderr, sys.unraisablehook, warnings.filters)


def test_a_closed_cluster_can_be_read_but_not_run():
    class Client:
        async def read(self, key):
            raise KeyError(key)

    hosts = dl.Hosts({"a": None}, client=Client, trace="full")
    hosts.workload(reads=1, limit=3)
    hosts.run_for("1s")
    before = len(hosts.history), len(hosts.trace), hosts.errors, hosts.fingerprint, hosts.now
    hosts.close()
    hosts.close()
    assert before == (len(hosts.history), len(hosts.trace), hosts.errors, hosts.fingerprint, hosts.now)
    assert len(hosts.errors) == 3
    for use in (hosts.step, lambda: hosts.run_for("1s"), lambda: hosts.crash("a"), lambda: hosts.execute("a", int)):
        with pytest.raises(dl.ClusterHalted, match="closed"):
            use()


def test_a_recorded_error_does_not_keep_the_objects_of_its_program():
    class Session:
        def __del__(self):
            freed.append(True)

    class Client:
        def __init__(self):
            self.session = Session()

        async def read(self, key):
            await asyncio.sleep(0)
            raise KeyError(key)

    freed = []
    with dl.Hosts({"a": None}, client=Client) as hosts:
        hosts.workload(reads=1, limit=1)
        hosts.run_for("1s")
    assert (len(hosts.errors), freed) == (1, [True])
    assert "raise KeyError(key)" in "".join(traceback.format_exception(hosts.errors[0][1]))


@pytest.mark.parametrize("buffering", [0, -1])
def test_a_file_that_outlives_its_cluster_does_not_warn(buffering):
    with dl.Hosts({"a": None}) as hosts:
        file = hosts.execute("a", lambda: open(os.path.join(dl.here().directory, "f"), "wb", buffering))  # noqa: SIM115
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        reference = weakref.ref(file)
        del file, hosts
        gc.collect()
    assert (reference(), caught) == (None, [])


def test_a_program_cannot_close_its_own_cluster():
    with dl.Hosts({"a": None}) as hosts:
        with pytest.raises(dl.ClusterBusy):
            hosts.execute("a", hosts.close)
        assert hosts.execute("a", int) == 0


def test_dropping_a_cluster_frees_its_threads_and_its_folder(capfd):
    ended = []
    hosts = dl.Hosts({"a": noisy_program(ended)}).run_for("1s")
    folder = hosts.execute("a", lambda: dl.here().directory)
    del hosts
    assert sorted(ended) == ["finalizer", "generator", "task", "thread"]
    assert not os.path.exists(folder)
    assert capfd.readouterr() == ("", "")


@pytest.mark.parametrize("collects_in_a_host", [False, True])
def test_the_collector_frees_a_cluster_that_its_program_refers_to(collects_in_a_host, capfd):
    clocks = []

    def make():
        async def program():
            try:
                await asyncio.sleep(1e6)
            finally:
                clocks.append(time.time())
                print(hosts)
                await asyncio.sleep(1)

        hosts = dl.Hosts({"a": program})
        return weakref.ref(hosts), hosts.execute("a", lambda: dl.here().directory)

    with dl.Hosts({"other": None}) as other:
        reference, folder = make()
        other.execute("other", gc.collect) if collects_in_a_host else gc.collect()
        assert other.execute("other", lambda: time.sleep(1) or time.monotonic()) == 1001
    assert (reference(), os.path.exists(folder)) == (None, False)
    assert clocks == [1_767_225_600]  # not the real clock
    assert capfd.readouterr() == ("", "")


def test_closing_finalizes_the_garbage_of_a_program_that_has_returned():
    class Garbage:
        def __init__(self):
            self.itself = self

        def __del__(self):
            finalized.append(True)
            with contextlib.suppress(BaseException), socket.socket() as sock:
                sock.connect(address)

    def program():
        Garbage()

    finalized = []
    with socket.create_server(("127.0.0.1", 0)) as listener:
        address = listener.getsockname()
        gc.disable()  # so that close() finds the garbage
        try:
            dl.Hosts({"a": program}).run_for("1s").close()
        finally:
            gc.enable()
        gc.collect()
        assert finalized == [True]
        assert select.select([listener], [], [], 0)[0] == []


@pytest.mark.parametrize("call", ["connect", "create_connection", "sendto"])
def test_garbage_of_an_open_cluster_cannot_reach_the_network_from_outside(call):
    errors = []

    class Garbage:
        def __del__(self):
            try:
                if call == "create_connection":
                    socket.create_connection(address).close()
                with socket.socket(type=kind) as sock:
                    sock.sendto(b"x", address) if call == "sendto" else sock.connect(address)
            except dl.NotSimulated as error:
                errors.append(error)

    def litter():
        garbage = Garbage()
        garbage.itself = garbage

    kind = socket.SOCK_DGRAM if call == "sendto" else socket.SOCK_STREAM
    with socket.socket(type=kind) as listener:
        listener.bind(("127.0.0.1", 0))
        address = listener.getsockname()
        if call != "sendto":
            listener.listen()
        gc.disable()
        try:
            with dl.Hosts({"a": None}) as hosts:
                hosts.execute("a", litter)
                gc.collect()
                assert len(errors) == 1
                assert select.select([listener], [], [], 0)[0] == []
                litter()  # no garbage of hosts is left, so that of the outside is not restricted
                gc.collect()
        finally:
            gc.enable()
        assert len(errors) == 1
        assert select.select([listener], [], [], 5)[0] == [listener]


def test_a_run_does_not_depend_on_when_the_collector_runs():
    class Garbage:
        def __init__(self, sock):
            self.itself, self.sock, self.loop = self, sock, asyncio.get_running_loop()
            self.file = open(os.path.join(dl.here().directory, "f"), "ab")  # noqa: SIM115
            self.file.write(b"only in a buffer")

        def __del__(self):
            random.random()
            os.urandom(1)
            self.file.close()
            os.remove(self.file.name)
            self.loop.call_soon(random.random)
            self.sock.sendto(b"", ("b", 5))

    def run(collect):
        async def program():
            with socket.socket(type=socket.SOCK_DGRAM) as sock:
                Garbage(sock)
                collect()
                await asyncio.sleep(1)
                return random.random(), os.urandom(4), os.path.getsize(os.path.join(dl.here().directory, "f"))

        with dl.Hosts({"a": None, "b": None}) as hosts:
            return hosts.execute("a", program), hosts.fingerprint, hosts.metrics["sent"]

    with warnings.catch_warnings():
        warnings.simplefilter("ignore", ResourceWarning)
        assert run(lambda: gc.collect(1)) == run(lambda: None)


@pytest.mark.thorough
def test_closing_ends_code_that_catches_everything_and_the_exit_is_quiet(tmp_path):
    code = """
        async def waits_again():
            while True:
                try:
                    await asyncio.sleep(1)
                except BaseException:
                    pass

        async def never_suspends():
            try:
                await asyncio.sleep(1e6)
            finally:
                while True:
                    try:
                        while True:
                            try:
                                time.sleep(1)
                            except BaseException:
                                pass
                    except BaseException:
                        pass

        def sleeps_again():
            while True:
                try:
                    time.sleep(1)
                except BaseException:
                    pass

        dl.Hosts({"a": waits_again, "b": never_suspends, "c": sleeps_again}).run_for("3s").close()
        assert sys.gettrace() is None
        assert not any(it.f_code.co_name == "park" for it in sys._current_frames().values())

        def writer():
            with open(dl.here().directory + "/f", "w") as file:
                try:
                    time.sleep(1e6)
                finally:
                    print("at exit")

        left_open = dl.Hosts({"a": waits_again, "b": writer}).run_for("3s")
    """
    run_script(code, tmp_path)


@pytest.mark.slow
@about("os.fork")
def test_a_forked_child_leaves_the_folders_of_its_parent(tmp_path):
    code = """
        import warnings
        warnings.simplefilter("ignore", DeprecationWarning)
        hosts = dl.Hosts({"a": lambda: time.sleep(1e6)})
        folder = hosts.execute("a", lambda: dl.here().directory)
        if os.fork() == 0:
            sys.exit()
        assert os.wait()[1] == 0 and os.path.isdir(folder)
    """
    run_script(code, tmp_path)


@pytest.mark.thorough
def test_many_clusters_in_a_row_leak_nothing(tmp_path):
    code = f"""
        import psutil
        sys.path.append({str(PYTHON_TESTS)!r})
        from support.descriptors import open_descriptors

        async def program():
            file = open(dl.here().directory + "/f", "w")
            await asyncio.start_server(lambda reader, writer: asyncio.sleep(1e6, writer), port=80)
            streams = await asyncio.open_connection("localhost", 80)
            await asyncio.to_thread(time.sleep, 1e6)

        def usage(count):
            for _ in range(count):
                dl.Hosts({{"a": program}}).run_for("1s").crash("a").recover("a").run_for("1s")
            gc.collect()
            return psutil.Process().num_threads(), open_descriptors(), len(gc.get_objects())

        before, after = usage(3), usage({scaled(15, 1000)})
        assert all(new - old <= most for old, new, most in zip(before, after, (3, 0, 500))), (before, after)
    """
    run_script(code, tmp_path)


@pytest.mark.parametrize("ending", ["close()", "run_for('1s')"])
@pytest.mark.thorough
def test_a_cluster_that_outlives_the_modules_of_hosts_is_freed_quietly(tmp_path, ending):
    code = f"""
        os.hosts = dl.Hosts({{"a": None}})
        os.hosts.{ending}
        sys.modules_in_use = list(sys.modules.values())  # the exit clears the globals of these, the latest first
    """
    run_script(code, tmp_path)
