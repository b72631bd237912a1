"""Tests what else a program is refused: processes, standard input, nested clusters, and packages with sockets in C."""

import asyncio
import copy
import importlib
import multiprocessing
import os
import pickle
import signal
import socket
import subprocess
import sys
from concurrent.futures import ProcessPoolExecutor

import pytest

import distlab as dl
from support.platforms import about
from support.refusals import refusal
from support.scripts import run_script
from support.tripwire import tripwire  # noqa: F401

NOTHING = [sys.executable, "-c", "pass"]


def in_a_process_pool():
    with ProcessPoolExecutor(1) as pool:
        pool.submit(int)


PROCESSES = {
    "subprocess.run": lambda: subprocess.run(NOTHING, capture_output=True),
    "os.popen": lambda: os.popen("true"),
    "os.system": lambda: os.system("true"),
    "os.posix_spawn": lambda: os.posix_spawn(NOTHING[0], NOTHING, {}),
    "os.spawnv": lambda: os.spawnv(os.P_WAIT, NOTHING[0], NOTHING),
    "asyncio": lambda: asyncio.create_subprocess_exec(*NOTHING),
    "asyncio with a shell": lambda: asyncio.create_subprocess_shell("true"),
    "multiprocessing": lambda: multiprocessing.Process(target=int).start(),
    "ProcessPoolExecutor": in_a_process_pool,
}


@pytest.mark.parametrize("form", [pytest.param(form, marks=about(form) if "." in form else ()) for form in PROCESSES])
def test_a_subprocess_is_refused(form):
    assert "thread" in refusal(PROCESSES[form]).advice.lower()


def test_signalling_a_process_is_refused():
    assert refusal(lambda: os.kill(os.getpid(), 0)).what == "os.kill"
    assert refusal(lambda: signal.raise_signal(0)).what == "signal.raise_signal"


@pytest.mark.thorough
def test_a_host_cannot_end_replace_or_block_the_real_process(tmp_path):
    script = """
        import getpass, os, sys
        from os import _exit
        from support.refusals import refusal

        for call in lambda: _exit(0), os.abort, lambda: os.execl(sys.executable, "python", "-c", "pass"):
            print(refusal(call).what)
        assert not hasattr(os, "fork") or refusal(os.fork).what == "os.fork"
        reads = input, getpass.getpass, sys.stdin.readline, sys.stdin.buffer.read, lambda: list(sys.stdin)
        print(*{refusal(it, in_thread=True).what for it in (*reads, lambda: os.read(0, 1))}, repr(sys.stdin.read()))
    """
    printed = run_script(tmp_path, script, seconds=60).splitlines()
    assert printed == ["os._exit", "os.abort", "os.execv", "reading standard input ''"]


@pytest.mark.slow
def test_the_debugger_reads_commands_on_a_host(tmp_path):
    script = """
        import io, sys
        import distlab as dl

        async def main():
            sys.breakpointhook()
            return "continued"

        sys.stdin = io.StringIO("p dl.here().name\\ncontinue\\n")
        print(dl.Hosts({"patient": None}).execute("patient", main))
    """
    printed = run_script(tmp_path, script, seconds=60)
    assert "'patient'" in printed and printed.endswith("continued\n")


@pytest.fixture
def write_module(tmp_path, monkeypatch):
    """Return a function that writes a module, which replaces any other of its name until the test ends."""
    monkeypatch.syspath_prepend(tmp_path)

    def write(name, text):
        (tmp_path / f"{name}.py").write_text(text)
        importlib.invalidate_caches()
        monkeypatch.setitem(sys.modules, name, None)
        del sys.modules[name]

    return write


@pytest.mark.parametrize(
    ("statement", "what"),
    [
        ("os.system('true')", "os.system"),
        ("multiprocessing.Process(target=int).start()", "multiprocessing"),
        ("input()", "standard input"),
        ("pycares.Channel()", "pycares"),
        ("near, far = socket.socketpair()\nwith near, far: near.send(b'x')", "real socket"),
        pytest.param(
            "near, far = socket.socketpair()\nwith near, far: os.write(near.fileno(), b'x')",
            "real socket",
            marks=about("posix"),
        ),
    ],
)
def test_a_module_that_is_first_imported_on_a_host_is_refused_too(statement, what, write_module):
    write_module("pycares", "class Channel: pass")
    write_module("eager", f"import multiprocessing, os, pycares, socket\n{statement}")
    error = refusal(lambda: importlib.import_module("eager"))
    assert what in error.what and "import it before" in error.advice


def test_a_package_with_sockets_in_c_can_be_imported_on_a_host_but_used_only_outside(write_module):
    write_module(
        "pycares", "class Channel:\n  def __init__(self, tries): self.tries = tries\n  def query(self): return 5"
    )
    with dl.Hosts({"a": None}) as hosts:
        package = hosts.execute("a", importlib.import_module, "pycares")
    channel = package.Channel(tries=3)
    assert (channel.tries, channel.query()) == (3, 5)
    assert type(package.__loader__) is type(package.__spec__.loader) is importlib.machinery.SourceFileLoader
    for use in channel.query, lambda: package.Channel(3):
        assert "pycares" in refusal(use).what and "ThreadedResolver" in refusal(use).advice


def test_a_wait_that_blocks_the_loop_is_refused():
    def accept():
        with socket.create_server(("0.0.0.0", 80)) as server:
            server.accept()

    assert "blocks the event loop" in refusal(accept).what


@pytest.mark.parametrize("in_thread", [False, True])
def test_a_host_cannot_create_or_run_a_cluster_of_hosts(in_thread):
    assert "inside a host" in refusal(lambda: dl.Hosts({"inner": None}), in_thread=in_thread).what
    with dl.Hosts({"inner": None}) as other:
        assert "inside a host" in refusal(lambda: other.execute("inner", int), in_thread=in_thread).what


def test_a_host_can_run_a_cluster_of_another_kind():
    def fingerprint():
        return dl.Raft(3, seed=1).run_for("1s").fingerprint

    with dl.Hosts({"a": None}) as hosts:
        assert hosts.execute("a", fingerprint) == fingerprint()


def test_a_refusal_is_raised_although_the_program_catches_everything_and_goes_on():
    async def stubborn():
        while True:
            try:
                os.system("true")
            except BaseException:
                pass
            await asyncio.sleep(1)

    with pytest.raises(dl.NotSimulated, match="host 'a': os.system"), dl.Hosts({"a": stubborn}) as hosts:
        hosts.run_for("1h")


def test_a_refusal_can_be_pickled_and_copied():
    error = refusal(lambda: os.system("true"))
    for twin in pickle.loads(pickle.dumps(error)), copy.copy(error):
        assert isinstance(twin, dl.DistlabError) and type(twin) is dl.NotSimulated
        assert (twin.what, twin.host, twin.advice, str(twin)) == (error.what, "culprit", error.advice, str(error))


@pytest.mark.parametrize(
    ("wrong", "error"),
    [
        (lambda it: it.save(), dl.SerializationError),
        (lambda it: it.explore(), dl.UnexplorableError),
        (lambda it: dl.here(), dl.HandlerError),
        (lambda it: dl.Hosts({"a": 5}), dl.ParameterTypeError),
        (lambda it: it.address("b"), dl.UnknownNode),
        (lambda it: it.execute("a", asyncio.sleep, 100, timeout="1s"), TimeoutError),
        (lambda it: it.crash("a").execute("a", asyncio.sleep, 1), dl.ParameterError),
    ],
)
def test_a_wrong_call_on_the_cluster_gets_its_typed_error(wrong, error):
    with dl.Hosts({"a": None}) as hosts, pytest.raises(error):
        wrong(hosts)
