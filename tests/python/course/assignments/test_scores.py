"""``distlab grade`` replaces only the rows and the reports of the submissions that it has graded."""

import csv
from itertools import permutations
from pathlib import Path
from threading import Event

import pytest

from distlab.cli.commands import main
from distlab.course.assignments import catalog, grading
from support.platforms import needs

pytestmark = needs("grading")

TABLE = Path("grades/scores.csv")


@pytest.fixture(autouse=True)
def in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def rows():
    with TABLE.open(encoding="utf-8-sig", newline="") as file:
        return list(csv.DictReader(file))


def write(table, encoding="utf-8"):
    with TABLE.open("w", encoding=encoding, newline="") as file:
        csv.writer(file).writerows([table[0], *(row.values() for row in table)])


def grade(*folders, flags=()):
    """Grade empty submissions, which starts no process, and return the names in the table."""
    for folder in folders:
        Path(folder).mkdir(parents=True, exist_ok=True)
    assert main(["grade", "rpc", *folders, *flags]) == 0
    return [row["name"] for row in rows()]


def all_files():
    return {path: path.read_bytes() for path in Path("grades").rglob("*") if path.is_file()}


def test_a_late_submission_is_added_and_a_regraded_one_replaced():
    grade("in/ann", "in/bob")
    write([row | {"score": "77", "bonus": "0.5"} for row in rows()], "utf-8-sig")
    assert grade("in/late") == grade("in/ann") == ["ann", "bob", "late"]
    assert [(row["score"], row["bonus"]) for row in rows()] == [("0", "0.5"), ("77", "0.5"), ("0", "")]


@pytest.mark.parametrize(
    ("calls", "names"),
    [
        (["in/ann/hw in/bob/hw", "in/cy/hw", "in/di/hw", "in/ann/hw"], ["ann/hw", "bob/hw", "cy/hw", "di/hw"]),
        (["monday/ann", "friday/ann", "monday/ann friday/ann"], ["ann", "friday/ann"]),
        (["a+b", "a-b", "a-b"], ["a+b", "a-b"]),
        (["007", "007"], ["'007"]),
    ],
)
def test_each_submission_keeps_one_row_and_one_report(calls, names):
    assert [grade(*call.split()) for call in calls][-1] == names
    for row in rows():
        title = "rpc: " + row["name"].removeprefix("'")
        assert f"{title}<" in Path("grades", row["report"]).read_text(encoding="utf-8")


def test_the_folder_of_a_course_may_move(monkeypatch):
    grade("in/ann")
    moved = Path.cwd().with_name(f"{Path.cwd().name}-moved")
    Path.cwd().rename(moved)
    monkeypatch.chdir(moved)
    assert grade("in/ann") == ["ann"]


@pytest.mark.parametrize(("words", "reason"), [("abd ann", "not a table of abd"), ("rpc ann --seed 4", "--seed 0,")])
def test_a_table_of_another_assignment_or_seed_is_refused_and_kept(words, reason, capsys):
    grade("ann", "bob")
    before = all_files()
    assert main(["grade", *words.split()]) == 254
    assert reason in capsys.readouterr().err and all_files() == before


def test_the_columns_tell_the_assignments_apart():
    tests = [{test.name for test in catalog.criteria(name)} for name in catalog.names()]
    assert not any(first <= second for first, second in permutations(tests, 2))


@pytest.mark.parametrize("content", [b"Student,Points\nAnn,7\n", b"name;score\n", b"Zo\xeb", b'"name'])
def test_another_file_of_that_name_is_kept(content):
    Path("ann").mkdir()
    TABLE.parent.mkdir()
    TABLE.write_bytes(content)
    assert main(["grade", "rpc", "ann"]) == 254 and all_files() == {TABLE: content}


def test_a_table_without_paths_and_seeds_is_continued_with_the_seed_of_its_reports():
    grade("in/ann", "in/bob", flags=["--seed=4"])
    write([{name: cell for name, cell in row.items() if name not in ("submission", "seed")} for row in rows()])
    assert main(["grade", "rpc", "in/ann"]) == 254
    assert grade("in/bob", "in/late", flags=["--seed=4"]) == ["ann", "bob", "late"]
    assert [row["report"] for row in rows()] == ["ann/report.html", "bob/report.html", "late/report.html"]
    assert [(row["submission"], row["seed"]) for row in rows()] == [("", "4"), ("in/bob", "4"), ("in/late", "4")]


def test_an_interruption_keeps_the_finished_scores(monkeypatch):
    has_begun_last = Event()

    def interrupted(submission, *settings):
        if submission.name == "bob":
            has_begun_last.wait(60)
            raise KeyboardInterrupt
        if submission.name == "cy":
            has_begun_last.set()
        return grading.grade(submission, *settings)

    monkeypatch.setattr("distlab.cli.grade.grade", interrupted)
    for name in ("ann", "bob", "cy"):
        Path(name).mkdir()
    assert main(["grade", "rpc", "ann", "bob", "cy", "--jobs=2"]) == 130
    assert [row["name"] for row in rows()] == ["ann", "cy"]
