"""Crashes of hosts between file operations: in plans, and as swarms find, shrink and report them."""

import asyncio
import os
import pickle
import socket
import threading
import time
from functools import partial
from itertools import accumulate

import pytest

import distlab as dl
from support.host_commands import python
from support.platforms import needs

APPENDER = """
import os, time
log = os.open("log", os.O_WRONLY | os.O_APPEND)
assert os.fstat(log).st_size % 9000 == 0, "half a record"
while True:
    os.write(log, b"x" * 9000)
    os.fsync(log)
    time.sleep(0.05)
"""
KINDS = ["script", pytest.param("command", marks=[needs("the tracer"), pytest.mark.thorough])]


def appender(seed, kind="script", hazards=("torn_crash",), names=("db",), disk=None, **tolerance):
    programs = dict.fromkeys(names, "main.py" if kind == "script" else python(APPENDER))
    hosts = dl.Hosts(programs, files={"log": "", "main.py": APPENDER}, seed=seed, disk=disk or dl.Disk())
    hosts.tolerance = dl.Tolerance(hazards, **{"most_down": 1} | tolerance)
    return hosts


def swarm(make, runs=15, **options):
    return dl.swarm(make, runs, until="2s", **{"check": lambda hosts: not hosts.errors} | options)


def point(at, until, **fields):
    return dl.Plan([(at, {"crash": {"node": "db", **fields}}), (until, {"recover": {"node": "db"}})])


@pytest.mark.thorough
@pytest.mark.parametrize("kind", KINDS)
def test_a_default_swarm_crashes_in_a_sync_and_the_failure_shrinks_saves_and_replays(kind, tmp_path):
    failure = swarm(partial(appender, kind=kind), max_failures=1).failures[0].shrink()
    [(_, _, fault)] = failure.plan.episodes
    assert fault["crash"]["before"] == "sync log"
    assert "during 'sync log', and loses" in str(failure) and "bytes of log" in str(failure)
    assert dl.Plan.load(failure.plan.save(tmp_path / "plan.json")) == pickle.loads(pickle.dumps(failure)).plan
    with pytest.raises((AssertionError, dl.LiveError), match="half a record"):
        exec(failure.replay, {})


@pytest.mark.thorough
@pytest.mark.parametrize("sync", [0, "7ms"])
@pytest.mark.parametrize("kind", KINDS)
def test_the_plan_of_a_search_repeats_its_run_and_keeps_to_the_fault_model(kind, sync):
    hazards = {"spared": (), "*": ("crash", "process_crash", "pause", "clock_drift")}
    make = partial(appender, kind=kind, hazards=hazards, names=("a", "b", "spared"), disk=dl.Disk(sync=sync))
    prints = []
    failures = swarm(make, 4, seed=1, check=lambda hosts: bool(prints.append(hosts.fingerprint))).failures
    assert any("before" in failure.replay for failure in failures)
    for failure, fingerprint in zip(failures, list(prints), strict=True):
        with failure.cluster() as hosts:
            assert hosts.fingerprint == fingerprint and "spared" not in failure.plan.nodes
            if failure.seed == 1:
                hosts.again().close()
        changes = {"crash": 1, "pause": 1, "recover": -1, "resume": -1}
        assert max(accumulate(changes.get(next(iter(fault)), 0) for _, fault in failure.plan), default=0) <= 1


@pytest.mark.thorough
def test_crash_points_last_as_long_as_the_fault_model_says():
    failures = swarm(partial(appender, hazards=("crash",), lasts="30ms"), 5, check=lambda _: False).failures
    episodes = [episode for failure in failures for episode in failure.plan.episodes]
    assert max(end - begin for begin, end, fault in episodes if "before" in fault["crash"]) == pytest.approx(0.03)


@pytest.mark.parametrize("sync", [0, "5ms"])
@pytest.mark.parametrize("style", ["threads", "own loop", "asyncio.run"])
def test_nothing_that_follows_the_operation_has_an_effect(style, sync):
    done = []

    def save(file):
        os.mkdir("guard")
        try:
            file.write("x")
            file.flush()
            os.fsync(file.fileno())
            done.append("saved")
        finally:
            os.rmdir("guard")

    def threads():
        time.sleep(1)
        with open("log", "a") as file:
            save(file)
            threading.Thread(target=save, args=[file]).start()
            save(file)

    async def tasks():
        await asyncio.sleep(1)
        with open("log", "a") as file:
            asyncio.get_running_loop().call_soon(done.append, "later")
            save(file)
            save(file)

    program = {"threads": threads, "own loop": tasks, "asyncio.run": lambda: asyncio.run(tasks())}[style]
    with dl.Hosts({"db": program}, files={}, disk=dl.Disk(sync=sync)) as hosts:
        point(0.5, 0.7, before="write", skip=1, lose_unsynced=False).apply(hosts)
        assert [hosts.run(until=at).up("db") for at in (0.99, 1.19, 1.21)] == [True, False, True]
        assert hosts.execute("db", lambda: (os.path.isdir("guard"), os.path.getsize("log"))) == (True, 1)
        assert done == ["saved"] and not hosts.errors


@pytest.mark.parametrize("kind", KINDS)
def test_a_response_before_the_sync_arrives_and_a_kill_resets_the_connection(kind):
    code = "import os, socket; peer = socket.create_server(('', 80)).accept()[0]; peer.recv(1); peer.send(b'ok')\n"
    code += "os.fsync(os.open('log', os.O_CREAT | os.O_WRONLY)); peer.send(b'late')"

    def request():
        with socket.create_connection(("db", 80), timeout=1) as connection:
            connection.send(b"?")
            assert connection.recv(9) == b"ok"
            connection.recv(9)

    with dl.Hosts({"db": "a.py" if kind == "script" else python(code), "ann": None}, files={"a.py": code}) as hosts:
        point(1, 9, before="sync", lose_unsynced=False).apply(hosts).run(until=1)
        with pytest.raises(ConnectionResetError):
            hosts.execute("ann", request)


def test_a_late_crash_point_waits_for_the_repair_of_another_host():
    plan = point(0.11, 0.12, before="sync log")
    plan.at(0.13).pause("other").at(0.42).resume("other")
    with plan.apply(appender(0, names=("db", "other"))) as hosts:
        assert hosts.run_until(lambda: not hosts.up("db")) and hosts.now == pytest.approx(0.451)


@pytest.mark.thorough
def test_a_pass_says_whether_its_crashes_met_unsynced_data():
    make = partial(appender, hazards=("crash",))
    assert "met unsynced data: none" in str(swarm(make, 3, strategies=["random"]))
    found = swarm(make, 8)
    assert found.ok and found.untried.has_lost_data and found.untried.file_operations == []
    assert found.coverage["host crashed at a file operation"] > 1
    with pytest.raises(dl.NoVerdict, match="never reached the crash point.*typo"):
        dl.endure(make(0), point(0.1, 0.2, before="sync typo"), until="1s")


@pytest.mark.parametrize(
    "fields",
    [{"before": "fsync"}, {"before": 3}, {"after": ""}, {"skip": -1}, {"seed": "x"}, {"node": "leader"}, {"torn": "x"}],
)
def test_a_bad_crash_point_is_refused(fields):
    with pytest.raises(dl.DistlabError, match=next(iter(fields))):
        point(1, 2, **{"before": "sync"} | fields).apply(dl.Hosts({"db": None}))


def test_only_hosts_have_crash_points():
    with pytest.raises(dl.ParameterError, match="before"):
        point(1, 2, before="sync").apply(dl.Raft(["db"]))


@pytest.mark.parametrize(
    ("hazard", "file_system", "remedies"),
    [("crash", "posix", ["'torn_crash'"]), ("torn_crash", "linux", ["'posix'"]), ("torn_crash", "posix", [])],
)
def test_a_pass_names_the_losses_that_it_could_not_test(hazard, file_system, remedies):
    def make(seed):
        files = {"main.py": "import time, pathlib; time.sleep(0.01); pathlib.Path('new').write_text('x')"}
        hosts = dl.Hosts({"db": "main.py"}, files=files, file_system=file_system, seed=seed)
        hosts.tolerance = dl.Tolerance((hazard,), most_down=1)
        return hosts

    for remedy, text in zip(remedies, swarm(make, 3).untried.storage or [], strict=True):
        assert remedy in text


def test_a_job_that_ends_in_the_constructor_is_told_to_wait():
    def make(seed):
        hosts = dl.Hosts({"db": lambda: os.makedirs("data", exist_ok=True)}, files={}, seed=seed)
        hosts.tolerance = dl.Tolerance(("crash",), most_down=1)
        return hosts

    assert "operations at time 0 of db (let the program sleep before it first writes" in str(swarm(make, 3))
