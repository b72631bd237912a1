"""Sheets reveal neither their seed nor the other columns of a roster, and accept no other task's method."""

import csv
import re

import pytest

import distlab as dl
from distlab.cli.commands import main
from distlab.cli.sheets import read_students
from distlab.memory.exercises import DEFAULT_POLICIES

NAMES = ["Doe, Jane", "Roe, Richard"]
GRADES = 'Student,SIS User ID,Midterm\n"Doe, Jane",U7000100,41.5\n"Roe, Richard",U7000101,88.5\n'


def write(folder, *flags):
    """Return the text of each file that the command writes, by its path."""
    assert main(["sheets", str(folder), "--no-figures", *flags]) == 0
    files = [path for path in folder.rglob("*") if path.is_file()]
    return {path.relative_to(folder).as_posix(): path.read_text(encoding="utf-8") for path in files}


def roster(folder, text, name="roster.csv", encoding="utf-8"):
    (folder / name).write_bytes(text.encode(encoding))
    return str(folder / name)


@pytest.mark.parametrize("flags", [[], ["--format", "notebook", "--check"]])
def test_the_default_seed_is_only_in_the_key_and_gives_the_same_sheets_again(flags, tmp_path, capsys):
    flags = ["--students", "2", "--kinds", "ntp", "queue:md1", *flags]
    files = write(tmp_path / "a", *flags)
    (seed,) = re.findall(r"--seed (\d+)", files["key.html"])
    assert int(seed) > 2**64 and seed not in "".join([*capsys.readouterr(), *files])
    assert [name for name, text in files.items() if seed in text] == ["key.html"]
    assert "Key for" not in files["key.html"].partition("</article>")[0]
    assert write(tmp_path / "b", "--seed", seed, *flags) == files
    assert write(tmp_path / "c", *flags)["seeds.csv"] != files["seeds.csv"]
    assert write(tmp_path / "d", "--seed", "random", *flags)["seeds.csv"] != files["seeds.csv"]


def test_the_flags_in_the_key_extend_a_set_of_sheets(tmp_path):
    files = write(tmp_path / "a", "--students", "2", "--kinds", "ntp", "queue")
    (flags,) = re.findall("<code>(--seed .*?)</code>", files["key.html"])
    more = write(tmp_path / "b", "--students", "3", *flags.split())
    assert more["seeds.csv"].startswith(files["seeds.csv"]) and "students/003-student-3.html" in more


def problems_of(kind, students, folder):
    table = write(folder, "--students", str(students), "--kinds", kind, "--seed", "5")["seeds.csv"]
    return [dl.exercise(row["kind"], int(row["seed"])) for row in csv.DictReader(table.splitlines())]


@pytest.mark.thorough
def test_a_problem_on_consistency_accepts_the_answer_of_no_other_model(tmp_path):
    def allows(problem, model, value):
        operations = [
            {"process": process, "kind": kind, "key": "x", "invoked": start, "completed": end}
            | {"value": value if given == "?" else given}
            for process, kind, given, start, end in problem.data["operations"]
        ]
        return dl.History.from_ops(operations, initial=0).check(model).ok

    problems, models = problems_of("consistency", 12, tmp_path), {"linearizable", "sequential", "causal-memory"}
    assert {problem.data["model"] for problem in problems} == models
    for problem in problems:
        answers = {model: [value for value in range(5) if allows(problem, model, value)] for model in models}
        assert [model for model in models if problem.check(answers[model])] == [problem.data["model"]]


def test_a_problem_on_page_replacement_accepts_the_answer_of_no_other_policy(tmp_path):
    for problem in problems_of("replacement", 12, tmp_path):
        refs, frames = problem.data["refs"], problem.data["frames"]
        faults = {policy: dl.memory.paging.simulate(refs, frames, policy).faults for policy in DEFAULT_POLICIES}
        assert [policy for policy in faults if problem.check(faults[policy])] == [problem.data["policy"]]


@pytest.mark.parametrize("flags", ["--seed secret", "--seed 1.5", "--column Name", "--kinds ntp:fast"])
def test_a_bad_flag_is_named(flags, tmp_path, capsys):
    assert main(["sheets", str(tmp_path / "out"), *flags.split()]) == 254
    assert flags.split()[0] in capsys.readouterr().err and not (tmp_path / "out").exists()


def test_a_variant_gives_all_students_one_task_and_headings_name_mixed_tasks(tmp_path):
    files = write(tmp_path, "--students", "8", "--kinds", "replacement:lru", "quorum", "--seed", "0")
    headings = set(re.findall("<h2>(.*?)</h2>", files["all.html"]))
    assert headings == {"1. Page replacement (lru)", "2. Quorums (votes)", "2. Quorums (availability)"}
    for row in csv.DictReader(files["seeds.csv"].splitlines()):
        assert dl.exercise(row["kind"], int(row["seed"]))._repr_html_() in files["all.html"]


def test_the_help_lists_every_variant(capsys):
    with pytest.raises(SystemExit):
        main(["sheets", "--help"])
    words = re.sub(r"-\n +", "-", capsys.readouterr().out).split()
    assert set(words) >= set(dl.Exercise.variants)


def test_a_list_keeps_its_released_problems_and_a_name_its_joiner(tmp_path):
    names = ["Doe, Jane", "\u0639\u0644\u06cc\u200c\u0631\u0636\u0627", "King, Martin Luther, Jr."]
    flags = "--students", roster(tmp_path, "\n".join(names)), "--kinds", "ntp", "replacement", "--seed", "731904"
    files = write(tmp_path / "out", *flags)
    seeds = [int(row["seed"]) for row in csv.DictReader(files["seeds.csv"].splitlines())]
    assert seeds == [4066818566, 4155842232, 618548660, 688883362, 86788995, 3341403417]
    assert all(f"Exercises for {name}<" in files["all.html"] for name in names)
    assert "u200c" not in "".join([*files, *files.values()])


@pytest.mark.parametrize(
    "names",
    [
        NAMES,
        ["Doe,Jane", "Roe,Richard"],
        ["student 1", "student 2"],
        ["U7000100", "jane@example.org"],
        ["Bo, 2", "Bo", "Al"],
        ["Doe, Jane (U7000100)", "Roe, Richard (U7000101)"],
        ["Doe, Jane <jane@example.org>", 'Roe, Richard "Rick"'],
        ["Jane Doe, group 1", "Richard Roe, group 2"],
    ],
)
def test_a_list_needs_no_column(names, tmp_path):
    assert read_students(roster(tmp_path, "\n".join(names), "names.txt")) == names


TABLES = [
    (GRADES, ["student"]),
    ("Nr;Schueler;Note\r\n1;Doe, Jane;1,3\r\n;;\r\n2;Roe, Richard;2,0\r\n", ["Schueler"]),
    ("Week 3\n\nID\tName\nU1\tDoe, Jane\nU2\tRoe, Richard\n", ["Name"]),
    ('Name\n"Doe, Jane"\nRoe, Richard\n', ["Name"]),
    ('Name, Grade\n"Doe, Jane", A\n"Roe, Richard", B\n', ["Name"]),
    ('Given,Family,Mark\nJane,"Doe,",A\nRichard,"Roe,",B\n', ["Family", "Given"]),
    ("Doe, Jane;41,5\nRoe, Richard;88,5\n", ["1"]),
    ('U1,"Doe, Jane"\nU2,"Roe, Richard"\n', ["2"]),
    ('"Doe, Jane",A\n"Roe, Richard",B\n', ["1"]),
]


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_a_table_asks_for_the_column_and_then_gives_only_its_names(encoding, tmp_path):
    for text, columns in TABLES:
        for name in ("roster.csv", "roster.txt"):
            path = roster(tmp_path, text, name, encoding)
            with pytest.raises(dl.ParameterError, match=r"^--students: .*--column"):
                read_students(path)
            assert read_students(path, columns) == NAMES


@pytest.mark.parametrize("cells", [("grade 41", "grade 88"), ("A", "B+"), ("C-", "F")])
def test_grades_after_a_comma_and_a_space_make_a_csv_file_a_table(cells, tmp_path):
    path = roster(tmp_path, "Jane Doe, {}\nRichard Roe, {}\n".format(*cells), "roster.csv")
    with pytest.raises(dl.ParameterError, match=r"^--students: .*--column"):
        read_students(path)
    assert read_students(path, ["1"]) == ["Jane Doe", "Richard Roe"]


@pytest.mark.parametrize("names", [NAMES, ["Doe, A", "Roe, B"], ["Doe, Jane (U7000100)", "Roe, Richard (U7000101)"]])
def test_a_csv_file_may_be_a_list(names, tmp_path):
    assert read_students(roster(tmp_path, "\n".join(names), "roster.csv")) == names


def test_no_file_has_the_ids_or_grades_of_a_table(tmp_path):
    files = write(tmp_path / "out", "--students", roster(tmp_path, GRADES), "--column", "Student", "--kinds", "ntp")
    assert sorted(files)[-2:] == ["students/001-Doe-Jane.html", "students/002-Roe-Richard.html"]
    assert not re.search(r"U7000|41\.5|Midterm", "".join(files.values()))


def test_column_0_takes_whole_lines(tmp_path):
    assert read_students(roster(tmp_path, "Ann\tLee\nBo, 2\n"), ["0"]) == ["Ann Lee", "Bo, 2"]


@pytest.mark.parametrize(
    ("text", "column", "message"),
    [
        (GRADES, "Name", "begins with 'Student,SIS"),
        (GRADES, "1", "the table has some"),
        ("Name,Name\nAnn,Lee\n", "Name", "occur once"),
        ("Ann,1\nBo,2\n", "3", "from 1 to 2"),
        ("Ann,1\nBo,2,3\n", "1", "the same 2 or more cells"),
        ("Name,Grade\nAnn,1\nDoe, Jane,2\n", "Name", "line 3"),
        ("Name,Grade\nAnn,1\n,2\n", "Name", "line 3"),
        ('Name,Grade\n"Ann,1\nBo,2\n', "Name", "line 2"),
        ('Name,Grade\n"Ann,1\n"Bo",2\n', "Name", "line 2"),
        ("Name,Grade\n", "Name", "from 1 to 2,000"),
    ],
)
def test_a_column_that_does_not_give_names_is_refused(text, column, message, tmp_path):
    with pytest.raises(dl.ParameterError, match=message):
        read_students(roster(tmp_path, text), [column])


def test_the_points_of_a_gradebook_from_canvas_are_no_student(tmp_path):
    text = 'Student,ID,Lab 1\n    Points Possible,,10\n"Doe, Ann",101,7\n'
    assert read_students(roster(tmp_path, text), ["Student"]) == ["Doe, Ann"]


@pytest.mark.parametrize(
    ("text", "columns"),
    [
        ("Student,ID,Points\nAnn,101,7\nBob,102,9\nTotal,,16\n", ["Student"]),
        ("Student,SIS User ID,Points\nAnn,101,7\nBob,102,9\nWhole class,,16\n", ["Student"]),
        ("Ann,7\nBob,9\nAverage:,8\n", ["1"]),
        ("Ann\nBob\nGRAND TOTAL\n", []),
    ],
)
def test_a_last_row_that_sums_up_the_class_is_refused(text, columns, tmp_path):
    with pytest.raises(dl.ParameterError, match="last row"):
        read_students(roster(tmp_path, text), columns)


@pytest.mark.parametrize(
    "rows", ["Ann,101,7\nBob,102,9\nMay Sum,103,", "Sum,,7\nAnn,101,8\nBob,102,9", "A,,\nB,1,\nC,,"]
)
def test_a_student_may_lack_points_or_an_id(rows, tmp_path):
    assert len(read_students(roster(tmp_path, f"Student,ID,Points\n{rows}\n"), ["Student"])) == 3
