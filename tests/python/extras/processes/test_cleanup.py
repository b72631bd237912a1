"""No node, and no process that a node starts, outlives its cluster or the process that owns the cluster."""

import contextlib
import fcntl
import gc
import os
import signal
import subprocess
import sys
import textwrap
from concurrent.futures import ThreadPoolExecutor

import pytest

import distlab as dl
from support.node_programs import both_clocks, call, program, source
from support.process_table import eventually, status
from support.tiers import slow

PER_NODE = 3 if sys.platform == "linux" else 2

# A node with a child and, on Linux, an orphan in a new session. They ignore signals and the end of their input. Each
# locks a file while it lives, which unlike a process id is not confused by zombies or by reuse.
STUBBORN = """
import fcntl, signal

def lock():
    fcntl.lockf(os.open(f"{os.getpid()}.lock", os.O_CREAT | os.O_WRONLY), fcntl.LOCK_EX)

def at_end_of_input():
    time.sleep(1e6)

def spawn(daemon):
    reader, writer = os.pipe()
    if os.fork() == 0:
        if daemon:
            os.setsid()
            if os.fork():
                os._exit(0)
        lock()
        os.write(writer, b".")
        time.sleep(1e6)
    os.read(reader, 1)

def on_exit(request):
    os._exit(3)

for number in (signal.SIGHUP, signal.SIGINT, signal.SIGTERM):
    signal.signal(number, signal.SIG_IGN)
lock()
spawn(daemon=False)
if sys.platform == "linux":
    spawn(daemon=True)
"""


def alive(folder):
    """Return the ids of the processes that hold a lock below a folder."""
    pids = set()
    for path in folder.rglob("*.lock"):
        with path.open("w") as file:
            try:
                fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except OSError:
                pids.add(int(path.stem))
    return pids


@pytest.fixture
def folder(tmp_path):
    """The folder of a run. Processes that a failed test leaves behind are killed."""
    yield tmp_path
    for pid in alive(tmp_path):
        os.kill(pid, signal.SIGKILL)


@contextlib.contextmanager
def python(*arguments):
    """Run Python in its own session, with the default action for Ctrl+C even if the tests run in the background."""
    previous = signal.signal(signal.SIGINT, signal.default_int_handler)
    streams = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen([sys.executable, *arguments], start_new_session=True, **streams) as process:
        signal.signal(signal.SIGINT, previous)
        try:
            yield process
        finally:
            process.kill()


def owner(folder, clock, script):
    """Run a script that has a ``cluster`` with a running and a paused node."""
    setup = f"""
        import os, sys, distlab as dl
        cluster = dl.Processes({program(STUBBORN)!r}, 2, clock={clock!r}, folder={str(folder)!r})
        cluster.pause("n1").run_for("20ms")
    """
    return python("-uWignore", "-c", textwrap.dedent(setup) + textwrap.dedent(script))


@both_clocks
def test_a_crash_kills_the_processes_of_one_node_and_closing_kills_all(folder, clock):
    with dl.Processes(program(STUBBORN), 2, clock=clock, folder=folder) as cluster:
        others = alive(folder / "nodes" / "n1")
        assert len(alive(folder)) == 2 * PER_NODE
        cluster.pause("n0").run_for("5ms").crash("n0").run_for("1ms")
        eventually(lambda: alive(folder) == others)
        assert call(cluster.recover("n0"), "echo")
        assert len(alive(folder)) == 2 * PER_NODE
        cluster.pause("n1").run_for("5ms")
    eventually(lambda: not alive(folder))


@both_clocks
def test_a_cluster_survives_its_thread_but_not_its_last_reference(folder, clock):
    with ThreadPoolExecutor(1) as pool:
        cluster = pool.submit(dl.Processes, program(STUBBORN), 1, clock=clock, folder=folder).result()
    assert call(cluster, "echo")
    assert len(alive(folder)) == PER_NODE
    del cluster
    gc.collect()
    eventually(lambda: not alive(folder))


@both_clocks
def test_an_exit_during_init_is_noticed_although_children_hold_the_pipes(folder, clock):
    with pytest.raises(dl.LiveError, match="exited with status 3"):
        dl.Processes(program(STUBBORN + "on_init = on_exit"), 2, clock=clock, folder=folder)
    assert len(list(folder.rglob("*.lock"))) >= PER_NODE
    eventually(lambda: not alive(folder))


@both_clocks
@pytest.mark.parametrize(
    ("kill", "number"),
    [
        (os.killpg, signal.SIGKILL),
        slow(os.kill, signal.SIGKILL),
        slow(os.kill, signal.SIGTERM),
        slow(os.killpg, signal.SIGINT),
    ],
)
def test_nothing_outlives_a_signal_to_the_owner(folder, clock, kill, number):
    with owner(folder, clock, "print('ready'); input()") as process:
        assert process.stdout.readline() == b"ready\n"
        assert len(alive(folder)) == 2 * PER_NODE
        kill(process.pid, number)
        eventually(lambda: not alive(folder))


@both_clocks
@pytest.mark.slow
@pytest.mark.parametrize("ending", ["pass", "1 / 0", "os._exit(0)", "os.execlp('cat', 'cat')"])
def test_nothing_outlives_a_script_that_does_not_close_its_cluster(folder, clock, ending):
    with owner(folder, clock, f"print('ready'); {ending}") as process:
        assert process.stdout.readline() == b"ready\n"
        eventually(lambda: not alive(folder))


@pytest.mark.thorough
@both_clocks
def test_forks_of_the_owner_neither_kill_the_nodes_nor_keep_them_alive(folder, clock):
    script = """
        if (fork := os.fork()) == 0:
            with cluster:
                try:
                    cluster.crash("n0")
                except dl.LiveError:
                    sys.exit(7)
            sys.exit()
        assert os.WEXITSTATUS(os.waitpid(fork, 0)[1]) == 7
        if os.fork():
            op = cluster.call("n0", {"type": "echo"}, timeout="60s")
            cluster.run_until(op)
            print(op.reply["type"])
        sys.stdin.read()
    """
    with owner(folder, clock, script) as process:
        assert process.stdout.readline() == b"echo_ok\n"
        assert len(alive(folder)) == 2 * PER_NODE
        process.kill()
        eventually(lambda: not alive(folder))


@both_clocks
@pytest.mark.slow
@pytest.mark.parametrize("count", [1, 2])
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL])
@pytest.mark.parametrize("behavior", ["", "while True: pass"], ids=["serving", "spinning"])
def test_nothing_outlives_the_command(folder, clock, count, number, behavior):
    node = folder / "node.py"
    node.write_text(source(STUBBORN + behavior))
    flags = f"-w echo --node-count 1 --time-limit 20000 --rate 20 --clock {clock} --test-count {count}"
    with python("-m", "distlab", "test", *flags.split(), "--bin", node, "--store", folder / "store") as process:
        eventually(lambda: len(alive(folder)) >= PER_NODE)
        (os.killpg if number == signal.SIGINT else os.kill)(process.pid, number)
        assert process.wait(60) != 0
        eventually(lambda: not alive(folder))


def test_a_pause_stops_all_processes_of_a_node(folder):
    with dl.Processes(program(STUBBORN), 1, folder=folder) as cluster:
        cluster.pause("n0")
        eventually(lambda: [status(pid)[0] for pid in alive(folder)] == ["stopped"] * PER_NODE)
        cluster.resume("n0")
        eventually(lambda: [status(pid)[0] != "stopped" for pid in alive(folder)] == [True] * PER_NODE)


def test_the_process_group_of_a_node_ends_with_its_keeper(folder):
    with dl.Processes(program(STUBBORN), 1, folder=folder) as cluster:
        node = cluster.process("n0")["pid"]
        group = {pid for pid in alive(folder) if os.getpgid(pid) == node}
        assert len(group) == 2
        keeper = status(node)[1]
        assert status(keeper)[1] == os.getpid()
        os.kill(keeper, signal.SIGKILL)
        with pytest.raises(dl.LiveError, match="n0 lost its supervising process"):
            cluster.run_for("60s")
    eventually(lambda: not alive(folder) & group)


@both_clocks
@pytest.mark.slow
def test_restarts_leave_no_descriptors_and_no_zombies(folder, clock):
    script = """
        for _ in range(3):
            cluster.crash("n0").recover("n0").run_for("1ms")
            print(len(os.listdir("/dev/fd")))
        cluster.close()
        try:
            print(os.waitpid(-1, os.WNOHANG))
        except ChildProcessError:
            print("no children")
    """
    with owner(folder, clock, script) as process:
        *counts, children = process.communicate(timeout=60)[0].splitlines()
    assert (len(set(counts)), children) == (1, b"no children")
