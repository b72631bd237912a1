"""Commands start as programs and jobs of hosts, and their output and exits are reported."""

import random
import re
import shutil
import sys
from pathlib import Path

import pytest

import distlab as dl
from distlab.extras.hosts.commands import command_lookup
from distlab.extras.hosts.scheduler import output
from support.host_commands import compiled, printed, python, sh
from support.processes import needs_virtual_clock

pytestmark = needs_virtual_clock

SCRIPT = "#!/bin/sh\necho found $1\n"


def test_execute_returns_both_streams_and_the_status_and_has_no_input():
    with dl.Hosts({"a": None}) as hosts:
        command = sh("cat; echo out; sleep 5; echo err >&2; exit 3")
        done = hosts.execute("a", tuple(command))
        assert (done.args, done.returncode, done.stdout, done.stderr) == (command, 3, "out\n", "err\n")
        assert re.fullmatch(r"\[0\.\d+\] out\n\[5\.\d+\] err\n", hosts.log("a"))
        assert 5 <= hosts.now < 5.1 and hosts.up("a")
        assert hosts.execute("a", sh("kill -9 $$")).returncode == -9


def test_a_program_starts_within_20_ms_of_each_incarnation():
    with dl.Hosts({name: ["echo", "up"] for name in "abcdef"}) as hosts:
        hosts.run_for("1s")
        starts = {float(hosts.log(name, times=True)[1:9]) for name in hosts.nodes}
        assert len(starts) == 6 and 0.005 < max(starts) < 0.021
        assert hosts.crash("a").recover("a").run_for("1s").log("a") == "up\nup\n"


@pytest.mark.parametrize(("ending", "message"), [("exit 3", "status 3"), ("kill -TERM $$", "signal 15 .SIGTERM.")])
def test_a_failing_program_crashes_its_host(ending, message):
    with dl.Hosts({"a": sh(f"sleep 5; seq 50; echo no $((1 + 1)) >&2; {ending}")}) as hosts:
        with pytest.raises(dl.LiveError, match=f"(?s)host 'a'.*{message}.*log:\n  42\n.*no 2"):
            hosts.run_for("9s")
        assert not hosts.up("a") and 5 < hosts.now < 5.1
        assert hosts.recover("a").run_for("1s").up("a")


def test_daemons_outlive_a_program_and_other_commands_can_signal_them():
    with dl.Hosts({"a": sh("while sleep 1; do echo tick; done & echo $! > pid")}) as hosts:
        printed(hosts.run_for("2.5s"), "kill $(cat pid)")
        assert hosts.run_for("5s").log("a") == "tick\ntick\n"


def test_a_command_runs_beside_a_python_program_and_shares_its_log():
    with dl.Hosts({"a": "python -c 'import time; time.sleep(1); print(2); time.sleep(9)'"}) as hosts:
        assert printed(hosts, "printf 1; sleep 2; echo 3") == "13\n"
        assert hosts.log("a", times=False) == "1\n2\n3\n"


def test_a_command_goes_on_after_a_timeout_but_not_after_a_crash():
    with dl.Hosts({"a": None}) as hosts:
        with pytest.raises(TimeoutError, match="'sh'.* on host 'a'"):
            hosts.execute("a", sh("sleep 2; echo late; sleep 2; echo never"), timeout="1s")
        hosts.at("3s").crash("a", duration="0.1s")
        with pytest.raises(TimeoutError, match="has crashed"):
            hosts.execute("a", ["sleep", "9"])
        assert hosts.log("a", times=False) == "late\n"


def test_input_reaches_a_program_also_before_its_start():
    with dl.Hosts({"a": ["head", "-n3"]}) as hosts:
        hosts.send_input("a", "é").run_for("1s").send_input("a", "x" * 200_000).send_input("a", "end").run_for("1s")
        assert hosts.log("a") == hosts.again().log("a") == f"é\n{'x' * 200_000}\nend\n"
        with pytest.raises(dl.ParameterError, match="running a command"):
            hosts.send_input("a", "more")


def test_characters_may_be_split_between_writes():
    with dl.Hosts({"a": None}) as hosts:
        assert printed(hosts, r"printf '\303'; sleep 1; printf '\251\377\303'") == "é\ufffd\ufffd"


def test_the_log_has_nothing_of_the_future_and_outlasts_the_cluster():
    with dl.Hosts({"a": sh("for n in 1 2 3; do sleep 1; echo $n; done")}) as hosts:
        assert hosts.run_for("1.5s").log("a") == "1\n"
        hosts.run_for("1s")
    assert hosts.log("a") == "1\n2\n"


def test_long_lines_cannot_fill_the_memory(monkeypatch):
    monkeypatch.setattr(output, "MAX_CHARACTERS", 25_000)
    with dl.Hosts({"a": ["seq", "-f%010000g", "5"]}) as hosts:
        assert hosts.run_for("1s").log("a") == f"[3 earlier lines were dropped]\n{4:010000}\n{5:010000}\n"


@pytest.mark.thorough
def test_a_command_that_never_waits_is_stopped():
    with dl.Hosts({"a": sh("while :; do n=$((n + 1)); done")}, handler_time_limit="50ms") as hosts:
        with pytest.raises(dl.LiveError, match="CPU.*handler_time_limit"):
            hosts.run_for("1s")
        assert not hosts.up("a")


def test_programs_and_their_files_are_found_in_the_callers_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("raft").write_text(SCRIPT)
    Path("raft").chmod(0o755)
    Path("client.py").write_text("import helper")
    Path("helper.py").write_text("print('found')")
    Path("data").mkdir()
    with dl.Hosts({"a": None}) as hosts:
        for command in (
            ["./raft"],
            [Path("raft")],
            ["env", "A=1", "./raft"],
            ["client.py"],
            [sys.executable, "-S", "-m", "client"],
        ):
            assert printed(hosts, command) == "found\n"
        words = printed(hosts, ["echo", "raft", "./data", "--file=client.py", Path("data")]).split()
        assert words == ["raft", "./data", f"--file={tmp_path}/client.py", f"{tmp_path}/data"]


def test_the_files_of_the_host_come_before_the_callers(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("a.conf").touch()
    files = {"start": SCRIPT, "/opt/own/start": SCRIPT, "a.conf": "", "echo": Path(shutil.which("echo"))}
    with dl.Hosts({"a": None}, files=files, volumes=["/opt/own"]) as hosts:
        printed(hosts, "cp start copy; cp echo /tmp/echo")
        for program in "start", "./start", "./copy", "/host/start", "/opt/own/start":
            assert printed(hosts, [program, "a.conf"]) == "found a.conf\n"
        assert printed(hosts, ["./echo", "1"]) == printed(hosts, ["/tmp/echo", "1"]) == "1\n"


def test_a_script_sees_the_path_by_which_it_was_started():
    with dl.Hosts({"a": None}, files={"start": "#!/bin/sh -e\necho $0 $1"}) as hosts:
        assert printed(hosts, ["/host/start", "x"]) == "/host/start x\n"


def test_commands_wait_for_locks_and_signals_in_simulated_time():
    with dl.Hosts({"a": None}) as hosts:
        assert printed(hosts, "flock file timeout 2 sleep 9 & sleep 1; flock file date +%S") == "02\n"


def test_a_program_that_cannot_start_is_reported():
    with pytest.raises(dl.LiveError, match="(?s)status 127.*start"):
        dl.Hosts({"a": ["./start"]}, files={"start": "#!/no/such/shell\n"}).run_for("1s")


@pytest.mark.parametrize(
    ("command", "error", "message"),
    [
        ([], dl.ParameterError, "a list of a program"),
        (["sleep", 1], dl.ParameterTypeError, r"\[1\].*a string or a path"),
        ([b"true"], dl.ParameterTypeError, "a string or a path"),
        (["echo", "a\0"], dl.ParameterError, "null character"),
        (["echo", "\ud800"], dl.ParameterError, "UTF-8"),
        (["echo", "x" * 131_072], dl.ParameterError, "131,071 bytes"),
        (["echo", *["x" * 100_000] * 11], dl.ParameterError, "1,000,000 bytes"),
        ([""], dl.ParameterError, "no such program"),
        (["/"], dl.ParameterError, "no such program"),
        (["sleep 1"], dl.ParameterError, "a string of its own"),
        (["/etc/passwd"], dl.ParameterError, "chmod"),
        ("sleep 1", dl.ParameterError, "as a list"),
        ("/bin/sh -c true", dl.ParameterError, "no Python script.*as a list"),
    ],
)
def test_bad_commands_are_rejected(command, error, message):
    with pytest.raises(error, match=rf"programs\['a'\].*{message}"):
        dl.Hosts({"a": command})
    with dl.Hosts({"a": None}) as hosts, pytest.raises(error, match=f"function.*{message}"):
        hosts.execute("a", command)


def test_random_arguments_arrive_unchanged(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    rng, parts = random.Random(1), [*"-=/.'\"\\$*;> \n\ré\ufeff", "-m", "..", "x" * 300]
    words = ["".join(rng.choices(parts, k=rng.randrange(6))) for _ in range(500)]
    with dl.Hosts({"a": None}) as hosts:
        assert printed(hosts, ["printf", r"%s\0", *words]).split("\0")[:-1] == words
        with pytest.raises(dl.ParameterError, match="contains its arguments"):
            hosts.execute("a", ["echo"], "more")


def test_a_system_without_tracing_is_named(monkeypatch):
    monkeypatch.setattr(command_lookup, "_obstacle", command_lookup._obstacle.__wrapped__)
    monkeypatch.delattr("distlab._core.Machine")
    with pytest.raises(dl.NotSimulated, match="Linux on x86-64, and ptrace"):
        dl.Hosts({"a": ["true"]})


def test_a_stopped_process_waits_until_it_is_continued():
    script = "(for n in 1 2 3; do sleep 1; date +%S; done) & sleep 1.5; kill -STOP $!; sleep 5; kill -CONT $!; wait"
    with dl.Hosts({"a": None}) as hosts:
        assert printed(hosts, script).split() == ["01", "06", "07"]


def test_owners_and_peers_of_sockets_have_virtual_ids():
    script = """
        import fcntl, os, socket
        first, second = socket.socketpair()
        fcntl.fcntl(first, fcntl.F_SETOWN, os.getpid())
        print(os.getpid(), fcntl.fcntl(first, fcntl.F_GETOWN), first.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED))
    """
    with dl.Hosts({"a": None}) as hosts:
        own, owner, peer = printed(hosts, python(script)).split()
        assert own == owner == peer


def test_a_thread_that_yields_does_not_delay_one_that_works():
    script = """
        import os, time
        if (child := os.fork()) == 0:
            while True:
                os.sched_yield()
        start = time.monotonic()
        for _ in range(10_000):
            os.getpid()
        print(time.monotonic() - start)
        os.kill(child, 9)
    """
    with dl.Hosts({"a": None}) as hosts:
        assert float(printed(hosts, python(script))) < 1e-4


@pytest.mark.parametrize("clock", ["vdso", "call"])
def test_threads_that_spin_on_the_clock_hand_over_quickly(clock, tmp_path):
    program = compiled("handover", tmp_path)
    for seed in range(6):
        with dl.Hosts({"a": None}, seed=seed) as hosts:
            assert int(printed(hosts, [program, clock])) < {"vdso": 100, "call": 45}[clock]


def test_a_thread_can_be_cancelled_with_a_real_time_signal():
    script = """
        import ctypes, time
        libc, thread, result = ctypes.CDLL(None), ctypes.c_ulong(), ctypes.c_long()
        libc.pthread_create(ctypes.byref(thread), None, libc.pause, None)
        time.sleep(1)
        print(libc.pthread_cancel(thread), libc.pthread_join(thread, ctypes.byref(result)), result.value)
    """
    with dl.Hosts({"a": None}) as hosts:
        assert printed(hosts, python(script)) == "0 0 -1\n"


def test_limits_and_devices_are_those_of_a_usual_machine():
    with dl.Hosts({"a": None}) as hosts:
        assert printed(hosts, "ulimit -n") == "1024\n"
        assert len(set(printed(hosts, "stat -c %d . /dev/shm").split())) == 2


@pytest.mark.thorough
def test_endless_output_is_stopped_and_named():
    with pytest.raises(dl.LiveError, match="host 'a' printed more than 1000000 lines"):
        dl.Hosts({"a": ["yes"]}, handler_time_limit="60s").run_for("1s")
