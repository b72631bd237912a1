"""``distlab assignment`` keeps work, and ``distlab grade`` scores broken submissions without harm to the others."""

import csv
import errno
import re
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from distlab.cli.commands import main
from distlab.course.assignments import catalog, grading
from support.assignments import source, submit
from support.platforms import needs
from support.process_table import eventually, has_ended

NO_RETRY = ('cx.arm(op, "100ms")', "pass")
SPAWN = """
import os, pathlib, subprocess, sys, time
child = subprocess.Popen(["sleep", "120"], start_new_session=sys.platform == "linux")  # only Linux can follow it
pathlib.Path("draft").write_text(f"{os.getpid()} {child.pid}")
os.rename("draft", "pids")
"""


@pytest.fixture(autouse=True)
def in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def three_tests(monkeypatch):
    first = catalog.criteria("rpc")[:3]
    monkeypatch.setattr(catalog, "criteria", lambda _: first)


def grade(*arguments):
    assert main(["grade", "rpc", *map(str, arguments)]) == 0
    with open("grades/scores.csv", encoding="utf-8", newline="") as file:
        return list(csv.DictReader(file))


def report(row):
    return Path("grades", row["report"]).read_text(encoding="utf-8")


def in_first_test(statement):
    """Return the reference, with a statement that only the first test executes."""
    line = "self.pending[op] = call"
    edit = (line, f"{line}\n        if call[1] == 'y':\n            {statement}")
    return "import os, sys, time, pytest\n" + source("rpc", "reference", edit)


def test_a_handout_restores_missing_files_and_overwrites_none(capsys):
    folder = submit("rpc", "my work", Path("ann"))
    (folder / "README.md").unlink()
    assert main(["assignment", "rpc", "ann"]) == 0
    assert {it.name: it.read_text() for it in folder.iterdir()} == catalog.files("rpc") | {"solution.py": "my work"}
    assert f"kept {folder / 'solution.py'}" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("command", "named"),
    [
        ("assignment nope new", "rpc"),
        ("assignment rpc ann/solution.py", "cannot write"),
        ("grade nope ann", "rpc"),
        ("grade rpc ann missing", "missing"),
        ("grade rpc ann --out .", "would replace ann"),
        ("grade rpc ann --out ann/solution.py", "--out"),
        ("grade rpc ann --time-limit 0", "--time-limit"),
        ("grade rpc ann --time-limit nan", "--time-limit"),
        ("grade rpc ann --memory 1MB", "--memory"),
        ("grade rpc ann --jobs 0", "--jobs"),
        ("grade rpc ann --seed -1", "--seed"),
    ],
)
@needs("grading")
def test_a_bad_argument_is_refused_before_anything_is_written(command, named, capsys):
    folder = submit("rpc", "", Path("ann"))
    assert main(command.split()) == 254
    assert named in capsys.readouterr().err
    assert list(Path().iterdir()) == [folder]


@needs("grading")
def test_names_stay_text_and_have_separate_reports():
    converted, plain = ["=1+1", "+1+1", "@a", "007", "TRUE", "mar-1", "<img>"], ['a,"b"', "a/hw", "b/hw", "Zoë", "zoë"]
    for name in converted + plain:
        Path(name).mkdir(parents=True)
    rows = grade(*converted, *plain)
    assert [it["name"] for it in rows] == [f"'{it}" for it in converted] + plain
    assert len({it["report"].lower() for it in rows}) == len(rows)
    assert all(it["score"] == "0" and "no file solution.py" in report(it) and "<img>" not in report(it) for it in rows)
    assert grade(*converted, *plain) == rows


@needs("grading")
def test_an_oversized_submission_is_not_run(monkeypatch):
    monkeypatch.setattr(grading, "MAX_BYTES", 10)
    assert "at most" in grade(submit("rpc", source("rpc"), Path("ann")))[0]["remark"]


@pytest.mark.thorough
@needs("grading")
def test_only_the_pristine_tests_count_and_no_process_survives(three_tests, monkeypatch):
    monkeypatch.setenv("PYTEST_ADDOPTS", "--collect-only")
    folder = submit("rpc", SPAWN + "from parts.nodes import *", Path("ann"))
    (folder / "parts").mkdir()
    (folder / "parts" / "nodes.py").write_text(source("rpc", "reference", NO_RETRY))
    for name in ("conftest.py", "test_solution.py", "pytest.ini", "pytest.py", "numpy.py", "__init__.py"):
        (folder / name).write_text("raise SystemExit(0)")
    before = set(folder.rglob("*"))
    (row,) = grade(folder)
    assert (row["score"], row["test_lost_requests"], row["remark"]) == ("20", "0", "failed: 1")
    links = [Path("grades/ann", it) for it in re.findall(r'href="(failures[^"]+)', report(row))]
    assert [it.name for it in links if it.is_file()] == ["player.html", "replay.py"]
    assert all(has_ended(int(it)) for it in Path("grades/ann/pids").read_text().split())
    assert set(folder.rglob("*")) == before


@pytest.mark.slow
@pytest.mark.parametrize(
    ("statement", "shown"),
    [
        ("os._exit(0)", "exited with status 0"),
        ("sys.exit(0)", "SystemExit"),
        ("os.abort()", "killed by signal"),
        ("pytest.skip('later')", "later"),
        ("pytest.xfail('later')", "later"),
        ("pytest.exit('done', 0)", "exited"),
        ("bytes(3 * 10**9)", "MemoryError"),
        ("input()", "EOFError"),
        ("time.sleep(600)", "in on_call"),
    ],
)
@needs("grading")
def test_an_accident_costs_only_its_own_test(three_tests, statement, shown, monkeypatch):
    monkeypatch.setattr("distlab.cli.grade.REAL_TIME_FACTOR", 2)
    (row,) = grade(submit("rpc", in_first_test(statement), Path("ann")), "--time-limit=15")
    assert (row["score"], row["test_calls_without_faults"]) == ("20", "0")
    assert shown in report(row)


@pytest.mark.slow
@needs("grading")
def test_a_skip_with_only_some_seeds_earns_no_points(three_tests):
    text = in_first_test("pytest.skip()").replace("call[1] == 'y'", "op == 9 and cx.chance(0.5)")
    assert grade(submit("rpc", text, Path("ann")))[0]["test_concurrent_calls"] == "0"


@pytest.mark.slow
@needs("grading")
def test_a_failed_import_costs_only_its_own_submission(three_tests, monkeypatch):
    monkeypatch.setattr("distlab.cli.grade.REAL_TIME_FACTOR", 2)
    skip = "import pytest; pytest.skip(allow_module_level=True)"
    texts = ["def (", "exit(0)", skip, "import time; time.sleep(600)", in_first_test("print('x' * 10**7)")]
    rows = grade(*(submit("rpc", it, Path(f"s{number}")) for number, it in enumerate(texts)), "--time-limit=15")
    assert [(it["score"], it["remark"]) for it in rows] == [("0", "solution.py cannot be imported")] * 4 + [("30", "")]
    assert "SyntaxError" in report(rows[0])


@pytest.mark.slow
@pytest.mark.parametrize("name", ["SIGINT", "SIGKILL"])
@needs("grading")
def test_no_process_survives_the_grader(name):
    submit("rpc", SPAWN + "time.sleep(120)", Path("ann"))
    pids = Path("grades/ann/pids")
    with subprocess.Popen([sys.executable, "-m", "distlab", "grade", "rpc", "ann"]) as grader:
        eventually(pids.exists)
        grader.send_signal(signal.Signals[name])
    eventually(lambda: all(has_ended(int(it)) for it in pids.read_text().split()))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("edit", "error"),
    [
        (("if op not in self.results", "if True"), "AssertionError|PropertyViolation"),
        (("pop(op, None)", "pop(op)"), "KeyError"),
    ],
)
@needs("grading")
def test_each_failure_has_a_picture_and_a_replay_that_fails_in_the_same_way(edit, error):
    (row,) = grade(submit("rpc", source("rpc", "reference", edit), Path("ann")), "--seed=5")
    assert row["test_model_checking"] == row["test_random_faults"] == "0"
    for folder in Path("grades/ann/failures").iterdir():
        output = subprocess.run([sys.executable, folder / "replay.py"], capture_output=True, text=True).stderr
        assert re.search(rf"^(distlab\.)?({error})", output, re.MULTILINE), (folder, output)
        assert any(folder.glob("*.html")), folder


@pytest.mark.parametrize(
    "failing", ["pathlib.Path.touch", "distlab.course.assignments.grading.write_whole", "shutil.rmtree"]
)
@needs("grading")
def test_grading_works_again_after_a_full_disk(failing, monkeypatch):
    def full(*_):
        raise OSError(errno.ENOSPC, "No space left on device")

    Path("ann").mkdir()
    if failing == "shutil.rmtree":
        grade("ann")
        Path("grades/ann/failures").mkdir()
    with monkeypatch.context() as patch:
        patch.setattr(failing, full)
        assert main(["grade", "rpc", "ann"]) != 0
    assert [row["score"] for row in grade("ann")] == ["0"] and not Path("grades/ann/failures").exists()


@pytest.fixture
def one_test(monkeypatch):
    first = catalog.criteria("rpc")[:1]
    monkeypatch.setattr(catalog, "criteria", lambda _: first)


@pytest.mark.thorough
@needs("grading")
def test_time_without_the_cpu_costs_no_points(one_test, monkeypatch):
    monkeypatch.setattr("distlab.cli.grade.REAL_TIME_FACTOR", 100)
    text = in_first_test("time.sleep(3)")
    assert grade(submit("rpc", text, Path("ann")), "--time-limit=2")[0]["score"] == "10"


@pytest.mark.thorough
@needs("grading")
def test_a_test_that_computes_too_long_times_out(one_test):
    (row,) = grade(submit("rpc", in_first_test("sum(range(10**12))"), Path("ann")), "--time-limit=1")
    assert row["remark"] == "timed out: 1" and "1 s of CPU time\n" in report(row) and "in on_call" in report(row)


@pytest.mark.thorough
@needs("grading")
def test_a_submission_gets_only_the_listed_variables(one_test, monkeypatch):
    monkeypatch.setenv("COURSE_NOTE", "only for the teacher")
    (row,) = grade(submit("rpc", "import os; raise ValueError(' '.join(os.environ))", Path("ann")))
    assert "PYTHONHASHSEED" in report(row) and "COURSE_NOTE" not in report(row)


OWN_TESTS = """
import distlab as dl
import solution
from distlab.assignments.testing import points

def make(seed):
    cluster = dl.Cluster.of([solution.Echo() for _ in range(3)], seed=seed)
    cluster.tolerance = dl.Tolerance(hazards=("crash",), requests=["ping"])
    return cluster

@points(10, runs=2)
def test_empty_history(dl_seed):
    assert make(dl_seed).history.check("linearizable")

@points(5)
def test_checker_gives_up(dl_seed):
    raise dl.BudgetExceeded("check", "too many states")

@points(20, runs=2)
def test_faults(dl_seed):
    dl.endure(make(dl_seed), until="1s")
"""
ECHO = """
import logging, time
import distlab as dl

class Echo(dl.Node):
    def on_call(self, cx, op, call):
        logging.getLogger(__name__).debug("%s", time.strftime)
        cx.reply(op, call)
"""


@pytest.mark.thorough
@needs("grading")
def test_no_verdict_is_no_failure_and_a_repeated_test_is_no_skipped_one(monkeypatch):
    monkeypatch.setattr(catalog, "_read", lambda _, file: OWN_TESTS if file == catalog.TESTS else "")
    (row,) = grade(submit("rpc", ECHO, Path("ann")))
    assert (row["score"], row["test_faults"], row["remark"]) == ("20", "20", "no verdict: 2")
    assert "found no mistake" in report(row) and "Failures" not in report(row) and '"blamed"' not in report(row)
