"""Tests ``distlab run`` and ``dl.run_command`` on real programs."""

import contextlib
import os
import resource
import shlex
import shutil
import signal
import subprocess
import sys
from concurrent.futures import Executor, Future, ThreadPoolExecutor
from pathlib import Path

import pytest

import distlab as dl
from distlab._parallel import _batches, _progress
from distlab.cli.commands import main
from distlab.extras.processes._commands import search, tracing
from support.executors import EXECUTORS
from support.paths import ROOT
from support.process_table import eventually
from support.processes import needs_virtual_clock
from support.real_go import find_go

pytestmark = needs_virtual_clock
thorough, slow = pytest.mark.thorough, pytest.mark.slow


@pytest.fixture(autouse=True)
def in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))


@pytest.fixture(scope="module")
def counter(tmp_path_factory):
    program = tmp_path_factory.mktemp("counter") / "counter"
    subprocess.run(["cc", "-pthread", ROOT / "tests/cases/commands/counter.c", "-o", program], check=True)
    return program


def shell(script, seeds=1, **options):
    return dl.run_command(["sh", "-c", script], seeds, **options)


def processes_in(folder):
    found = []
    for link in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if (link / "cwd").readlink() == folder and int(link.name) != os.getpid():
                found.append(link)
    return found


class InOrder(Executor):
    """Counts as parallel, but runs each task at once, so that a test decides which seeds collide."""

    def submit(self, function, *arguments):
        future = Future()
        future.set_result(function(*arguments))
        return future


def test_a_correct_program_passes(counter, capsys):
    assert main(["run", "--seeds", "20", "--", str(counter), "locked"]) == 0
    assert capsys.readouterr().out.endswith("weak memory ordering\n\n20 seeds: 20 passed, 0 failed\n")


def test_a_race_fails_some_seeds_which_repeat_in_another_folder(counter, capsys):
    result = dl.run_command(["./counter", "unlocked"], 20, cwd=counter.parent)
    ((first, *_),) = result.groups
    assert not result and result.passed and first.repeats and "counter == 6" in first.message
    shutil.copy(counter, ".")
    assert main(shlex.split(result.command(first.seed))[1:]) == 1
    assert capsys.readouterr().out.startswith(first.output)


def test_a_deadlock_shows_the_threads_and_the_first_failures_do_not_depend_on_jobs(counter):
    one, many = (dl.run_command([counter, "inverted"], max_failures=2, jobs=jobs) for jobs in (1, 5))
    assert str(one) == str(many) and len(one.failures) == 2 and one.stopped == "max_failures"
    assert "FAILED: deadlock" in str(one) and str(one).count("waits for a lock") == 3


def test_the_time_limit_is_a_failure_and_part_of_the_repeating_command():
    assert dl.run_command(["sleep", "9"], 1, time_limit=10)
    report = str(dl.run_command(["sleep", "11"], 1, time_limit=10))
    assert "FAILED: time limit" in report and "sleeps until 11" in report and "--time-limit 10 " in report


def test_the_repeating_command_restores_the_environment(monkeypatch, capsys):
    for name, value in {"MODE": "it's $a b", "JAVA_TOOL_OPTIONS": "-Xss1m", "MY_TOKEN": "hunter2"}.items():
        monkeypatch.setenv(name, value)
    monkeypatch.delenv("TZ", raising=False)
    result = shell(": $MODE $MY_TOKEN $TZ; env | sed 's/distlab-[0-9a-f]*//'; false", env={"EXTRA": "1"})
    output = result.failures[0].output
    assert "MODE=it's $a b" in output and "EXTRA=1" in output and "hunter2" not in result.command(0)
    monkeypatch.delenv("JAVA_TOOL_OPTIONS")
    for name in ("MODE", "GOGC", "TZ", "LSAN_OPTIONS"):
        monkeypatch.setenv(name, "other")
    assert main(shlex.split(result.command(0))[1:]) == 1
    assert capsys.readouterr().out.startswith(output)


def test_each_seed_has_an_empty_temporary_folder_that_is_removed():
    result = shell("mkdir $TMPDIR/mine && printf $TMPDIR; false", 3, seed=987654)
    folders = {run.output for run in result.failures}
    assert len(folders) == 3 and len(set(map(len, folders))) == 1 and len(result.groups) == 1
    assert not any(map(os.path.exists, folders))


def test_a_failure_that_passes_alone_has_no_verdict():
    result = shell("! mkdir once", 3, executor=InOrder())
    assert not result and not result.failures and [run.outcome for run in result.undecided] == ["unconfirmed"]


def test_a_failure_without_other_seeds_counts_although_it_does_not_repeat():
    result = shell("! mkdir once", 3, jobs=1)
    assert [run.repeats for run in result.failures] == [False] and "ended differently" in str(result)


def test_the_message_of_the_run_alone_replaces_that_of_a_collision():
    result = shell("mkdir once && echo collision || echo bug; false", 3, executor=InOrder())
    assert [(run.message, run.repeats) for run in result.failures] == [("exit status 1: bug", True)] * 3


@pytest.mark.parametrize(
    ("script", "expected"),
    [
        ("echo testing: warning: no tests to run; echo PASS", "no tests ran"),
        ("echo bind: Address already in use; false", "port 0"),
        pytest.param("while :; do n=$((n+1)); done", "raise --cpu-limit", marks=thorough),
    ],
)
def test_a_run_without_a_verdict_has_its_own_status(script, expected, capsys):
    assert main(["run", "--seeds", "4", "--cpu-limit", "0.3", "sh", "-c", script]) == 2
    report = capsys.readouterr().out
    assert expected in report and "0 passed, 0 failed" in report and "--clock" not in report


def test_outputs_are_saved_within_a_budget_and_notices_are_printed_once(monkeypatch, capsys):
    monkeypatch.setattr(search, "OUTPUT_BUDGET", 20_000)
    script = "cat /proc/uptime >/dev/null; seq 3000; false"
    assert main(["run", "--seeds", "2", "-j1", "--out", "logs", "sh", "-c", script]) == 1
    first, second = (Path(f"logs/seed-{seed}.log").read_text() for seed in range(2))
    assert first.startswith("1\n2\n") and "only the end" in second and "2999\n3000" in second
    assert capsys.readouterr().out.count("reads /proc/uptime") == 1


def test_endless_output_ends_without_a_verdict(monkeypatch):
    monkeypatch.setattr(tracing, "MAX_OUTPUT", 1000)
    assert "printed over 1,000" in dl.run_command("yes", 1).undecided[0].message


def test_progress_is_reported(monkeypatch):
    monkeypatch.setattr(_progress, "LOG_SECONDS", 0.01)
    monkeypatch.setattr(
        _progress, "_write", lambda line: "1 of 2 seeds done, 1 failed" in line and Path("shown").touch()
    )
    assert shell("mkdir once && exit 1; until [ -e shown ]; do sleep 1; done", 2, jobs=1, progress=True).passed == 1


@thorough
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_an_interrupt_leaves_a_report_and_no_process(number, tmp_path):
    script = "mkdir once && exit 3; sleep 99 & touch started; while :; do n=$((n+1)); done"
    command = [sys.executable, "-m", "distlab", "run", "-j1", "--out", "logs", "sh", "-c", script]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        eventually(Path("started").exists)
        process.send_signal(number)
        assert "1 failed (interrupted)" in process.communicate()[0]
    assert process.returncode == 128 + number and Path("logs/seed-0.log").exists() and not processes_in(tmp_path)


def test_an_interrupt_ends_the_runs_on_an_executor(monkeypatch, tmp_path):
    def interrupt(*_):
        if Path("started").exists():
            raise KeyboardInterrupt

    monkeypatch.setattr(_batches.Batches, "_fail_forgotten", interrupt)
    with ThreadPoolExecutor(2) as pool:
        result = shell("touch started; while sleep 0.1; do :; done", 5, executor=pool, progress=True)
        eventually(lambda: not processes_in(tmp_path))
    assert not result and result.stopped == "interrupted"


@pytest.mark.parametrize("name", [pytest.param("processes", marks=thorough), pytest.param("dask", marks=slow)])
def test_an_executor_gives_the_same_result(name, counter):
    with EXECUTORS[name]() as executor:
        result = dl.run_command([counter, "unlocked"], 12, executor=executor)
    assert result.failures and result == dl.run_command([counter, "unlocked"], 12)


def test_bad_arguments_are_named(capsys):
    for line, expected in {
        "": "expected a command",
        "--seeds 0 true": "--seeds: ",
        "--seed -1 true": "--seed: ",
        f"--seed {2**64 - 1} --seeds 2 true": "--seeds: ",
        "--jobs 0 true": "--jobs: ",
        "--max-failures 0 true": "--max-failures: ",
        "--time-limit soon true": "--time-limit: ",
        "--cpu-limit nan true": "--cpu-limit: ",
        "--env =1 true": "--env: ",
        "--env NOT_SET_ANYWHERE true": "--env: ",
        "--out /dev/null/x true": "--out: ",
        "'go test'": "separate words",
    }.items():
        assert main(["run", *shlex.split(line)]) == 254, line
        assert expected in capsys.readouterr().err


@thorough
@pytest.mark.skipif(resource.getrlimit(resource.RLIMIT_CORE)[0] != 0, reason="core files are on")
def test_python_prints_its_stacks_in_a_deadlock():
    Path("stuck.py").write_text("import threading\nthreading.Event().wait()")
    assert 'stuck.py", line 2' in dl.run_command("stuck.py", 1).failures[0].output


@thorough
def test_pytest_leaves_no_cache_that_would_change_the_next_run():
    Path("test_a.py").write_text("def test_a(): assert 1 == 2")
    result = dl.run_command([sys.executable, "-m", "pytest"], 1, env={"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"})
    assert result.failures[0].message == "test_a.py::test_a: assert 1 == 2" and os.listdir() == ["test_a.py"]


@slow
def test_a_program_with_address_sanitizer_passes():
    subprocess.run(["cc", "-fsanitize=address", ROOT / "tests/cases/commands/counter.c"], check=True)
    assert dl.run_command(["./a.out", "locked"], 2, time_limit=5)


@slow
def test_go_packages_need_one_test_among_them_and_print_stacks_at_the_time_limit():
    Path("go.mod").write_text("module lab\ngo 1.22\n")
    for name, unit in (("Quick", "Second"), ("Stuck", "Hour")):
        Path(name).mkdir()
        source = f'package p\nimport ("testing"; "time")\nfunc Test{name}(t *testing.T) {{ time.Sleep(time.{unit}) }}'
        Path(name, "a_test.go").write_text(source)
    quick, none, both = (
        dl.run_command([find_go(), "test", "-run", pattern, "./..."], 1, time_limit=5)
        for pattern in ("Quick", "X", ".")
    )
    assert quick and none.undecided[0].outcome == "no tests"
    assert both.failures[0].message.startswith("lab/Stuck: time limit") and "TestStuck" in both.failures[0].output
