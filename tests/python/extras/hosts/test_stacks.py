"""A hang of hosts shows where the code waits: on request, and in the report of a swarm, of endure and of a test."""

import asyncio
import queue
import socket
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest

import distlab as dl
from support.inner_pytest import runner
from support.processes import needs_virtual_clock

pytest_plugins = ["pytester"]

RESTART = [(0.5, {"crash": {"node": "server"}}), (0.9, {"recover": {"node": "server"}})]


def server():
    pool = ThreadPoolExecutor(20)
    list(pool.map(time.sleep, [0.01] * 20))
    with socket.create_server(("", 80)) as listener:
        while True:
            listener.accept()[0].close()


class Client:
    """Takes its lock twice when it reconnects."""

    def __init__(self):
        self.lock = threading.Lock()

    def subscribe_again(self):
        with self.lock:
            pass

    def read(self, key):
        with self.lock:
            try:
                socket.create_connection(("server", 80), timeout=0.1).close()
            except OSError:
                self.subscribe_again()


def make(seed):
    hosts = dl.Hosts({"server": server}, client=Client, timeout="0.3s", seed=seed)
    load = {"clients": 1, "think": "100ms", "reads": 1}
    hosts.tolerance = dl.Tolerance(("crash",), most_down=1, heals="1s", load=load, variations=False)
    return hosts


def first_stack(text):
    return text.partition("Where the hosts wait:\n")[2].partition("\n  c0: ")[0]


def test_the_report_of_a_swarm_starts_with_the_first_blocked_thread_and_ends_with_idle_ones():
    text = str(dl.swarm(make, 10, until="2s", max_failures=1).failures[0]).partition("\nreplay:")[0]
    assert first_stack(text).endswith("in subscribe_again\n      with self.lock:") and "timed out" in first_stack(text)
    assert "idle: server: 20 threads" in text and text.count(", in read\n") <= 3 and "distlab/extras/hosts" not in text
    assert text.index("subscribe_again") < text.index("idle: server: 1 thread (MainThread)")


def test_the_exception_of_endure_has_the_stacks():
    with make(1) as hosts, pytest.raises(dl.InvariantViolation) as raised:
        dl.endure(hosts, RESTART)
    assert "in subscribe_again" in first_stack(raised.value.__notes__[-1])


@pytest.mark.thorough
def test_the_report_of_a_test_has_the_stacks_of_a_closed_cluster(pytester, monkeypatch, request):
    programs = request.path.read_text().partition("def first_stack")[0].replace("from support", "# ")
    run = "dl.Plan(RESTART).apply(hosts); hosts.workload(think=0.1, reads=1); hosts.run_for(2)"
    check = "assert hosts.history[-2].status == 'ok'"
    pytester.makepyfile(
        f"{programs}\ndef test_hang(dl_seed):\n    with make(dl_seed) as hosts:\n        {run}\n    {check}"
    )
    runner(pytester, monkeypatch)(apart=True).stdout.fnmatch_lines(["Where the hosts wait:", "*in subscribe_again"])


def test_a_program_that_fails_shows_its_deadlocked_threads_and_not_merely_idle_ones():
    def transfer(first, second):
        with first:
            time.sleep(0.1)
            with second:
                pass

    def program(order):
        locks = [threading.Lock(), threading.Lock()]
        for pair in locks, locks[::order]:
            threading.Thread(target=transfer, args=pair).start()
        time.sleep(0.5)
        raise AssertionError

    def report(order):
        with (
            dl.Hosts({"a": partial(program, order), "server": server}) as hosts,
            pytest.raises(AssertionError) as raised,
        ):
            dl.endure(hosts, [], until="1s")
        return raised.value.__notes__[-1]

    assert "a: 2 threads (Thread-1 (transfer), Thread-2 (transfer)), the first since 0.1000 s" in report(-1)
    assert "Where the hosts wait" not in report(1)


async def stuck():
    await asyncio.Event().wait()


async def in_group():
    async with asyncio.TaskGroup() as group:
        group.create_task(stuck())


async def in_generator():
    async def items():
        yield await stuck()

    return [item async for item in items()]


async def with_timeout():
    async with asyncio.timeout(0.1):
        await stuck()


@pytest.mark.parametrize(
    "start",
    [
        *(stuck, in_group, in_generator, with_timeout),
        lambda: asyncio.gather(asyncio.sleep(0), stuck()),
        lambda: asyncio.wait([asyncio.create_task(stuck())]),
        lambda: asyncio.wait_for(stuck(), 60),
        lambda: asyncio.wait_for(stuck(), 0.1),
    ],
)
def test_a_cancelled_request_keeps_the_stack_of_what_it_awaited(start):
    class Waiting:
        async def read(self, key):
            await start()

    with dl.Hosts({"a": None}, client=Waiting, timeout="1s") as hosts:
        for _ in range(2):
            hosts.run_until(hosts.call("a", ("read", 1)))
        first = hosts.stacks("a").partition("\na: ")[0]
    assert first.startswith("a: 2 requests timed out, the last at ") and first.count(", in read\n") == 1
    assert first.index(", in read\n") < first.index(", in stuck\n") < first.index("locks.py")


def test_stacks_are_grouped_across_hosts_change_nothing_and_outlast_the_cluster():
    async def program():
        async with (lock := asyncio.Lock()):
            threading.Thread(target=lambda: queue.Queue().get()).start()
            await lock.acquire()

    with dl.Hosts({"a": program, "b": program, "c": None}) as hosts, hosts.fork() as twin:
        text = hosts.run_for("1s").stacks()
        assert text.startswith("a, b: 2 tasks (Task-1):") and text.index("acquire") < text.index("a, b: 2 threads")
        assert "threading.py" not in text and hosts.stacks("c") == ""
        assert hosts.run_for("1s").fingerprint == twin.run_for("2s").fingerprint
        with pytest.raises(dl.UnknownNode):
            hosts.stacks("d")
    assert hosts.stacks() == text


def test_the_frames_of_a_library_follow_those_of_the_user():
    library = {"threading": threading}
    source = "def connect():\n    with (lock := threading.Lock()):\n        lock.acquire()"
    exec(compile(source, "/lib/site-packages/driver.py", "exec"), library)
    with dl.Hosts({"a": "app.py", "b": lambda: library["connect"]()}, files={"app.py": "input()"}) as hosts:
        text = hosts.run_for("1s").stacks()
    assert text.index("in <lambda>") < text.index('driver.py", line 3, in connect') < text.index("    input()")


@needs_virtual_clock
def test_a_command_has_a_stack_if_it_is_native_code_with_debug_information(tmp_path):
    source = "#include <pthread.h>\npthread_mutex_t lock;\nint main() {\n    for (;;) pthread_mutex_lock(&lock);\n}"
    (tmp_path / "twice.c").write_text(source)
    subprocess.run(["cc", "-g", "-pthread", "twice.c", "-o", "twice"], cwd=tmp_path, check=True)
    with dl.Hosts({"a": [str(tmp_path / "twice")], "b": ["sleep", "99"]}) as hosts:
        native, other = hosts.run_for("1s").stacks("a"), hosts.stacks("b")
    assert "waits in pthread_mutex_lock" in native and 'twice.c", line 4, in main' in native
    assert "(sleep), sleeps" in other and "available only" in other and "available only" not in native
