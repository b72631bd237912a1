"""Tests the switches and pauses of ``distlab run`` outside Go."""

import functools
import random
import shutil
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest

import distlab as dl
from distlab import _core
from distlab.cli.commands import main
from distlab.extras.processes._commands.causes.source_lines import short_name
from support.paths import ROOT
from support.processes import needs_virtual_clock
from support.tiers import scaled

pytestmark = needs_virtual_clock
thorough, slow = pytest.mark.thorough, pytest.mark.slow

LOCKS = ["with_mutex", "with_rwlock", "with_spinlock", "with_semaphore", "lost_wakeup", "inversion"]
NO_TABLES = "-fno-asynchronous-unwind-tables"

PYTHON = """
import sys, threading
lock, barrier, total = threading.Lock(), threading.Barrier(2), 0
def add():
    global total
    barrier.wait()
    for _ in range(3):
        with lock:
            seen = total
        with lock:
            total = (total if sys.argv[1:] else seen) + 1
threads = [threading.Thread(target=add) for _ in range(2)]
[thread.start() for thread in threads]
[thread.join() for thread in threads]
assert total == 6
"""

# CPython releases its lock at the call of `work`. Up to 3.13, it cannot between two `with` statements.
PYTHON_LOCK_ORDER = """
import sys, threading
a, b = threading.Lock(), threading.Lock()
def work():
    pass
def transfer(first, second):
    with first:
        work()
        with second:
            pass
threads = [threading.Thread(target=transfer, args=locks) for locks in ((a, b), (a, b) if sys.argv[1:] else (b, a))]
[thread.start() for thread in threads]
[thread.join() for thread in threads]
"""


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)  # each call searches the source files in its folder for names of variables


@pytest.fixture(scope="module")
def build(tmp_path_factory):
    @functools.cache
    def compiled(*flags, suffix="c", name="races"):
        compiler = {"c": "cc -g -pthread", "cpp": "c++ -pthread", "rs": "rustc --test --edition 2021"}[suffix].split()
        if not shutil.which(compiler[0]):
            pytest.skip(f"needs {compiler[0]}")
        program = tmp_path_factory.mktemp("races") / "races"
        subprocess.run([*compiler, *flags, ROOT / f"tests/cases/commands/{name}.{suffix}", "-o", program], check=True)
        return str(program)

    return compiled


@pytest.fixture
def patched(build):
    return functools.partial(build, "-O2", "-fnon-call-exceptions", suffix="cpp", name="patched")


def first_failure(command, max_pause=0):
    (failure,) = dl.run_command(command, 300, max_failures=1, max_pause=max_pause, jobs=1, shrink=False).failures
    assert failure.repeats
    return failure


def trace(words, seed, **options):
    """Return the state, its detail and the time at the end, the switches, and the places in a deadlock."""
    with closing(_core.TracedCommand(words, "/", [], seed, 10**10, **{"record": True} | options)) as command:
        while (end := command.advance(10**12, lambda: None)[:3])[0] == "running":
            pass
        return end, command.switches(), command.places() if end[0] == "deadlock" else []


@pytest.mark.parametrize("name", [*LOCKS, "atomic", "one_instruction", "after_sleep"])
def test_a_race_is_found_and_its_fix_passes(build, name):
    first_failure([build("-O2"), name])
    assert dl.run_command([build("-O2"), name, "fixed"], scaled(15, 300))


@pytest.mark.parametrize("name", LOCKS)
def test_code_that_cannot_be_patched_switches_at_locks_and_is_named(build, name):
    first_failure([build(NO_TABLES), name])
    assert "races, which lacks unwind tables" in str(dl.run_command([build(NO_TABLES), name, "fixed"], 1))


@thorough
@pytest.mark.parametrize("flags", ["-O0", "-O2 -static -s", "-Os -fno-pie -no-pie"])
def test_a_race_late_in_a_run_is_found_however_the_program_is_built(build, flags):
    first_failure([build(*flags.split()), "after_work"])
    assert dl.run_command([build(*flags.split()), "after_work", "fixed"], scaled(3, 50))


@pytest.mark.parametrize("name", ["locking", "counting", "formatting", "spinning", "forking"])
def test_busy_threads_end(build, name):
    assert dl.run_command([build("-O2"), name], scaled(2, 30))


@thorough
def test_an_endless_loop_reaches_the_cpu_limit(build):
    assert "--cpu-limit" in dl.run_command([build("-O2"), "endless"], 1, cpu_limit=0.5).undecided[0].message


def test_pauses_break_only_margins_below_the_longest_pause(build):
    command = [build("-O2"), "late"]
    assert dl.run_command(command, 50, max_failures=1).failures
    assert dl.run_command([*command, "fixed"], scaled(40, 1000))
    assert dl.run_command(command, 30, max_pause=0)
    result = dl.run_command([*command, "fixed"], max_pause="2s", max_failures=1)
    assert "--max-pause 2s" in result.command(result.failures[0].seed)


def test_a_single_seed_reports_its_pauses(build):
    late, atomic = ([build("-O2"), name] for name in ("late", "atomic"))
    assert "paused threads for" in str(dl.run_command(late, 1, seed=first_failure(late, "200ms").seed))
    assert "paused" not in str(dl.run_command(atomic, 1, seed=first_failure(atomic).seed, max_pause=0))


@pytest.mark.parametrize("flags", ["-fno-pie -no-pie", *(pytest.param(f, marks=slow) for f in ("-O0", "-static"))])
@pytest.mark.parametrize("name", ["computed_goto", "skipped_prefix", "cancellation", "profiler", "faults", "own_trap"])
def test_patched_code_behaves_as_the_original(patched, name, flags):
    assert dl.run_command([patched(*flags.split()), name], scaled(2, 10), max_pause=0, shrink=False)


def test_a_pass_names_functions_that_were_not_patched(build, patched):
    assert "computed gotos" in str(dl.run_command([patched("-fno-pie", "-no-pie"), "computed_goto"], 1))
    assert "computed gotos" not in str(dl.run_command([build("-O2"), "atomic", "fixed"], 1))


@thorough
def test_trampolines_reach_the_end_of_a_large_array(patched):
    assert dl.run_command([patched("-DLARGE"), "computed_goto"], 1)


@thorough
def test_work_meets_a_timeout_that_it_meets_on_a_real_core(patched):
    assert dl.run_command([patched(), "timeout"], 1)
    assert dl.run_command([patched(), "polling"], 1)


@thorough
def test_slowed_work_alone_fails_no_seed(patched):
    def run(name, max_pause="1ms"):
        return dl.run_command([patched(), name], 1, max_pause=max_pause)

    assert (finite := run("tight_polling")) and "fails on a much slower processor" in str(finite)
    assert run("throughput").undecided and run("throughput", max_pause=0)
    assert run("impossible_throughput").failures


@thorough
def test_a_long_computation_loses_its_switch_points_instead_of_its_verdict(patched):
    result = dl.run_command([patched(), "computation"], 1, cpu_limit=2)
    assert result and "hot loops" in str(result)


@thorough
def test_a_library_is_patched_again_or_named(patched):
    library = patched("-shared", "-fPIC")
    first_failure([patched(), "reloaded_library", library])
    assert "loaded after threads" in str(dl.run_command([patched(), "late_library", library], 1))


def test_a_bad_pause_is_refused(capsys):
    assert main(["run", "--max-pause=-1", "--", "true"]) == 254
    assert "--max-pause" in capsys.readouterr().err


def test_only_a_pass_with_threads_says_what_was_not_explored(build):
    assert "Not explored: switches inside system libraries" in str(dl.run_command([build("-O2"), "atomic", "fixed"], 1))
    assert "(--no-yields)" in str(dl.run_command([build("-O2"), "atomic"], 30, yields=False))
    assert str(dl.run_command([build("-O2"), "no threads"], 1)) == "1 seed: 1 passed, 0 failed"


@pytest.mark.parametrize("name", ["inversion", "after_sleep", "late", "forking", pytest.param("locking", marks=slow)])
def test_a_run_is_the_same_when_recorded_and_when_given_its_switches(build, name):
    for seed in range(scaled(8, 40)):
        run = functools.partial(trace, [build("-O2"), name], seed, max_pause_ns=10**7)
        end, switches, _ = whole = run()
        assert run(record=False)[:2] == (end, [switch for switch in switches if switch["kind"] == "pause"])
        assert run(only=[switch["id"] for switch in switches]) == whole


def test_a_deadlock_needs_few_of_its_switches_and_has_source_lines(build):
    command = [build("-O2"), "inversion"]
    run = functools.partial(trace, command, first_failure(command).seed)
    ids = [switch["id"] for switch in run()[1]]
    for removed in ids[::-1] + ids:
        if run(only=(fewer := [other for other in ids if other != removed]))[0][0] == "deadlock":
            ids = fewer
    assert 1 <= len(ids) <= 3
    operation, ((file, address), *_) = run(only=ids)[2][1]
    source, line = subprocess.check_output(["addr2line", "-e", file, hex(address)], text=True).split()[0].split(":")
    assert operation == "pthread_mutex_lock"
    assert "// the deadlock" in Path(source).read_text(encoding="ascii").splitlines()[int(line) - 1]


def test_a_switch_at_the_start_of_a_thread_has_a_stack(build):
    switches = [switch for seed in range(20) for switch in trace([build("-O2"), "atomic"], seed)[1]]
    assert {bool(switch["frames"]) for switch in switches if "start of a thread" in switch["place"]} == {True}


def test_damaged_section_headers_do_not_break_the_tracer(build, tmp_path):
    original, rng = Path(build("-O2")).read_bytes(), random.Random(0)
    for number in range(scaled(20, 300)):
        damaged, program = bytearray(original), tmp_path / str(number)
        for _ in range(20):
            damaged[rng.randrange(int.from_bytes(original[40:48], "little"), len(original))] = rng.randrange(256)
        program.write_bytes(damaged)
        program.chmod(0o755)
        assert trace([str(program), "with_mutex", "fixed"], 0)[0][:2] == ("exited", "0"), number


@pytest.mark.parametrize(
    ("symbol", "name"),
    [
        ("Queue::push(std::function<void (int)>) const", "Queue::push"),
        ("main::{lambda(int)#2}::operator()(int) const", "main::{lambda#2}::operator()"),
        ("(anonymous namespace)::run(int)::Task::stop()", "run::Task::stop"),
        ("bank::pay::{{closure}}::h0123456789abcdef", "bank::pay::{{closure}}"),
    ],
)
def test_a_function_is_named_without_its_parameters(symbol, name):
    assert short_name(symbol) == name


@thorough
def test_python_threads_switch_at_locks():
    first_failure([sys.executable, "-S", "-c", PYTHON])
    result = dl.run_command([sys.executable, "-S", "-c", PYTHON, "fixed"], scaled(5, 100))
    assert result and "Python bytecode" in str(result)


@thorough
@pytest.mark.skipif(sys.version_info >= (3, 13), reason="its locks are no semaphores")
def test_python_threads_that_take_locks_in_opposite_orders_deadlock():
    assert "deadlock" in first_failure([sys.executable, "-S", "-c", PYTHON_LOCK_ORDER]).message
    assert dl.run_command([sys.executable, "-S", "-c", PYTHON_LOCK_ORDER, "fixed"], scaled(5, 100))


@thorough
def test_cpp_threads_switch_at_locks(build):
    first_failure([build(suffix="cpp")])
    assert dl.run_command([build(suffix="cpp"), "fixed"], 20)


@thorough
@pytest.mark.parametrize("level", [3, pytest.param(0, marks=slow)])
def test_rust_threads_switch_at_locks_and_atomics(build, level):
    program = build(f"-Copt-level={level}", suffix="rs")
    for name in ("racy_mutex", "racy_atomic") if level else ("racy_rwlock", "racy_flag"):
        first_failure([program, name])
    assert dl.run_command([program, "correct"], scaled(2, 20))
