"""Runs of commands repeat, differences are named, and swarms find and shrink their failures."""

import random
import re
import shutil
import socket
import subprocess
import sys
import time
from pathlib import Path

import pytest

import distlab as dl
from support.host_commands import compiled, printed, python, sh
from support.inner_pytest import runner
from support.processes import needs_virtual_clock
from support.scripts import run_script
from support.tiers import scaled

pytestmark = needs_virtual_clock

pytest_plugins = ["pytester"]


def test_a_fork_continues_as_the_original_and_another_seed_differs():
    program = sh("while sleep 1; do od -N8 /dev/urandom & date +%N & echo $!; mktemp; done")
    with dl.Hosts({"a": program}, seed=1) as hosts, dl.Hosts({"a": program}, seed=2) as other:
        program.clear()
        with hosts.run_for("1.5s").fork() as fork:
            logs = [
                each.run(until="2.5s").crash("a", duration="1s").run(until="5s").log("a")
                for each in (hosts, fork, other)
            ]
            assert logs[0] == logs[1] != logs[2] and hosts.fingerprint == fork.fingerprint


def test_reading_the_log_does_not_change_the_run():
    with dl.Hosts({"a": sh("for n in 1 2 3 4; do printf %400000s; sleep 1; echo; done; exit 1")}) as hosts:
        with pytest.raises(dl.LiveError):
            while hosts.step():
                hosts.log("a")
        assert hosts.again().fingerprint == hosts.fingerprint


def test_again_names_the_first_line_that_differs(tmp_path):
    (path := tmp_path / "input").write_text("same\nold\nold\n")
    with dl.Hosts({"a": ["cat", path]}) as hosts:
        hosts.run_for("1s").again()
        path.write_text("same\nnew\nnew\n")
        with pytest.raises(dl.ParameterError, match="line 2 .* host 'a', in the original 'old' at t = 0.0.* 'new'"):
            hosts.again()
        assert "new" in hosts.fork().log("a")


def test_again_names_an_input_that_is_not_controlled(tmp_path):
    (path := tmp_path / "input").write_text("old")
    program = python("import ctypes, sys; ctypes.CDLL(None).inotify_init(); print(open(sys.argv[1]).read())")
    with dl.Hosts({"a": [*program, path]}) as hosts:
        hosts.run_for("1s")
        path.write_text("new")
        with pytest.raises(dl.ParameterError, match="A command on host 'a' makes the system call inotify_init"):
            hosts.again()


def sink():
    with socket.create_server(("", 9)):
        time.sleep(1e6)


SENDER = python("""
    import socket, sys
    link = socket.create_connection(("sink", 9))
    for line in open(sys.argv[1], "rb"):
        link.sendall(line), __import__("time").sleep(1)
""")


@pytest.mark.parametrize(("changed", "offset"), [(b"same\nan odd\n", 9), (b"same\n", 5)])
def test_again_names_the_first_byte_that_differs(tmp_path, changed, offset):
    (path := tmp_path / "input").write_bytes(b"same\nan old\n")
    with dl.Hosts({"sink": sink, "a": [*SENDER, path]}) as hosts:
        hosts.run_for("5s")
    hosts.again()
    path.write_bytes(changed)
    with pytest.raises(dl.ParameterError, match=rf"host 'a' at offset {offset} .* to 127.77.0.1:9, .*an old.* t = 1\."):
        hosts.again()


def test_again_ignores_the_bytes_of_tls_with_python_code(tmp_path):
    (path := tmp_path / "input").write_bytes(b"\x16\x03\x01\nold")
    with dl.Hosts({"sink": sink, "a": [*SENDER, path]}) as hosts:
        hosts.run_for("5s")
        path.write_bytes(b"\x16\x03\x01\nnew")
        assert hosts.again().fingerprint == hosts.fingerprint


@pytest.mark.thorough
def test_some_seeds_find_a_race_of_threads_and_repeat_it(tmp_path):
    program = compiled("counter", tmp_path)

    def fails(seed, mode="unlocked"):
        with dl.Hosts({"a": None}, seed=seed) as hosts:
            return hosts.execute("a", [program, mode]).returncode != 0

    outcomes = [fails(seed) for seed in range(20)]
    assert set(outcomes) == {False, True} and outcomes == [fails(seed) for seed in range(20)]
    assert not any(fails(seed, "locked") for seed in range(5))


START = "test -f state -a ! -s state && echo state is 0 bytes && exit 3; echo 1 > new; $1; mv new state; sleep 999"

STORE = """
import distlab as dl

def make(seed, sync="true"):
    hosts = dl.Hosts({name: ["sh", "store.sh", sync] for name in ("n1", "n2")}, seed=seed)
    hosts.tolerance = dl.Tolerance(hazards=("crash", "pause"), most_down=1)
    return hosts
"""


@pytest.mark.thorough
def test_a_swarm_finds_a_missing_sync_and_its_replay_fails_too(tmp_path):
    (tmp_path / "store.sh").write_text(START)
    search = """
        assert not dl.swarm(lambda seed: make(seed, "sync new"), runs=5, until="5s").failures
        failure = dl.swarm(make, runs=5, until="5s").failures[0].shrink()
        assert [next(iter(fault)) for _, _, fault in failure.plan.episodes] == ["crash"]
        assert str(failure).splitlines()[0].count("on host") == 1
        print(failure)
        open("replay.py", "w").write(failure.replay)
    """
    assert re.search(r"Last output of n\d:\s+\S+ s  state is 0 bytes", run_script(tmp_path, STORE, search))
    replay = subprocess.run([sys.executable, tmp_path / "replay.py"], capture_output=True, text=True)
    assert "LiveError" in replay.stderr and "state is 0 bytes" in replay.stderr


@pytest.mark.thorough
def test_worker_processes_find_the_same_failures(tmp_path, monkeypatch):
    monkeypatch.setenv("PYTHONHASHSEED", "1")
    (tmp_path / "store.sh").write_text(START)
    search = """
        from concurrent.futures import ProcessPoolExecutor
        if __name__ == "__main__":
            with ProcessPoolExecutor(1) as pool:
                swarms = [dl.swarm(make, runs=6, until="5s", **options) for options in ({}, {"executor": pool})]
            here, there = ([(failure.seed, failure.time) for failure in swarm.failures] for swarm in swarms)
            assert here == there != []
    """
    run_script(tmp_path, STORE, search)


@pytest.mark.thorough
def test_the_report_of_a_test_has_output_that_nothing_has_read(pytester, monkeypatch):
    pytester.makepyfile("""
        import distlab as dl
        def test_server(dl_seed):
            with dl.Hosts({"a": ["sh", "-c", "echo $((6 * 7)) clients; sleep 9"]}, seed=dl_seed) as hosts:
                assert not hosts.run_for("1s").up("a")
    """)
    runner(pytester, monkeypatch)(apart=True).stdout.fnmatch_lines(["Last output of a:", "* s  42 clients"])


def test_the_random_number_generator_of_the_processor_is_hidden(tmp_path):
    if "cpuid_fault" not in Path("/proc/cpuinfo").read_text():
        pytest.skip("needs a processor that can trap cpuid")
    with dl.Hosts({"a": None}) as hosts:
        assert printed(hosts, [compiled("processor", tmp_path)]) == "sse2=1 rdrand=0 rdseed=0\n"


def random_device(folder, *options):
    if not shutil.which("c++"):
        pytest.skip("needs a C++ compiler")
    source = '#include <cstdio>\n#include <random>\nint main() { std::random_device d; printf("%u %u", d(), d()); }'
    subprocess.run(["c++", *options, "-xc++", "-", "-o", folder / "draw"], input=source, text=True, check=True)
    return folder / "draw"


@pytest.mark.thorough
@pytest.mark.parametrize("options", [["-s"], ["-static-libstdc++"], ["-static"]])
def test_random_device_follows_the_seed_on_any_processor(options, tmp_path):
    program, draws = random_device(tmp_path, *options), []
    for seed in 1, 1, 2:
        with dl.Hosts({"a": None}, seed=seed) as hosts:
            draws.append(printed(hosts, [program]).split())
    assert draws[0] == draws[1] and len({*draws[0], *draws[2]}) == 4


@pytest.mark.thorough
def test_a_program_with_damaged_section_headers_runs(tmp_path):
    program, draw = random_device(tmp_path, "-static-libstdc++"), random.Random(1)
    original = program.read_bytes()
    sections = int.from_bytes(original[40:48], "little")
    with dl.Hosts({"a": None}) as hosts:
        for _ in range(scaled(40, 2000)):
            damaged = bytearray(original)
            for offset in draw.choices([*range(40, 48), 60, 61, *range(sections, len(original))], k=60):
                damaged[offset] = draw.choice([0, 2, 255, draw.randrange(256)])
            program.write_bytes(damaged)
            assert printed(hosts, [program])


def test_the_processor_is_named_as_a_cause_if_it_can_be_one(tmp_path):
    (path := tmp_path / "input").write_text("old\n")
    with dl.Hosts({"a": ["cat", path]}).run_for("1s") as hosts:
        path.write_text("new\n")
        with pytest.raises(dl.ParameterError) as raised:
            hosts.again()
    assert ("RDRAND" in str(raised.value)) != ("cpuid_fault" in Path("/proc/cpuinfo").read_text())
