"""Sheets and figures show the questions, and only the key shows the answers."""

import csv
import json
from random import Random

import pytest
from matplotlib.figure import Figure
from matplotlib.text import Text

import distlab as dl
from distlab.cli.commands import main
from distlab.cli.sheets import read_students


def write(folder, *flags, names=None):
    if names:
        (roster := folder.with_suffix(".txt")).write_text("\n".join(names), encoding="utf-8")
        flags += ("--students", str(roster))
    assert main(["sheets", str(folder), *flags]) == 0
    return [path.read_text(encoding="utf-8") for path in sorted((folder / "students").iterdir())]


def problems_in(folder):
    rows = csv.DictReader((folder / "seeds.csv").read_text(encoding="utf-8").splitlines())
    return [dl.exercise(row["kind"], int(row["seed"])) for row in rows]


def test_each_student_has_own_problems_whose_solutions_are_only_in_the_key(tmp_path):
    pages = write(tmp_path, "--students", "3", "--kinds", "ntp,ntp", "queue", "--seed", "0")
    problems = problems_in(tmp_path)
    key, together = ((tmp_path / name).read_text(encoding="utf-8") for name in ("key.html", "all.html"))
    assert len({problem.question for problem in problems}) == 9
    for index, problem in enumerate(problems):
        assert [problem._repr_html_() in page for page in pages] == [index // 3 == student for student in range(3)]
        assert problem._repr_html_() in together and problem.solution._repr_html_() in key
        for secret in (str(problem.seed), problem.solution.splitlines()[-1]):
            assert secret in key and secret not in "".join([*pages, together])


def test_a_sheet_depends_on_the_seed_and_the_name_alone(tmp_path):
    (alone,) = write(tmp_path / "a", "--kinds", "ntp", "--seed", "0", names=["Ada"])
    assert write(tmp_path / "b", "--kinds", "ntp", "--seed", "0", names=["Bo", "Ada"])[1] == alone
    assert write(tmp_path / "c", "--kinds", "ntp", "--seed", "1", names=["Ada"]) != [alone]


def test_names_stay_text(tmp_path):
    names = ["<b>Ada</b>", "../Bo", "=1+1", "\u092a\u094d\u0930", "\u674e" * 200]
    pages = write(tmp_path / "out", "--kinds", "ntp", names=names)
    assert len(pages) == 5 and "&lt;b&gt;Ada" in pages[0] and names[4] in pages[4]
    assert not any("<b>" in path.read_text(encoding="utf-8") for path in tmp_path.rglob("*.html"))
    assert (tmp_path / "out" / "students" / f"004-{names[3]}.html").exists()
    assert "'=1+1" in (tmp_path / "out" / "seeds.csv").read_text(encoding="utf-8")


@pytest.mark.thorough
def test_a_notebook_has_a_figure_and_checks_answers_only_on_request(tmp_path):
    nbformat = pytest.importorskip("nbformat")
    flags = "--kinds", "vector", "--format", "notebook", "--seed", "0"
    (plain,), (checking,) = write(tmp_path / "a", *flags), write(tmp_path / "b", *flags, "--check", "--no-figures")
    (problem,) = problems_in(tmp_path / "a")
    nbformat.validate(json.loads(plain))
    assert str(problem.seed) not in plain and "image/png" in plain and "image/png" not in checking
    code = "\n".join(cell["source"] for cell in json.loads(checking)["cells"] if cell["cell_type"] == "code")
    setup, _, check = code.replace('""', f'"{problem.answer}"').rpartition("\n")
    exec(setup, scope := {})
    assert eval(check, scope)


@pytest.mark.parametrize(
    "flags", ["--students 0", "--students 2001", "--students no.txt", "--kinds x", "--kinds ,", "--check"]
)
def test_bad_flags_are_named_and_nothing_is_written(flags, tmp_path, capsys):
    assert main(["sheets", str(tmp_path / "out"), *flags.split()]) == 254
    assert flags.split()[0] in capsys.readouterr().err and not (tmp_path / "out").exists()


def test_an_earlier_key_is_kept(tmp_path):
    (tmp_path / "key.html").write_bytes(b"earlier")
    assert main(["sheets", str(tmp_path)]) == 254
    assert (tmp_path / "key.html").read_bytes() == b"earlier"


def test_a_roster_is_read_in_the_encodings_of_editors_and_any_other_file_is_read_or_refused(tmp_path):
    roster, rng = tmp_path / "names.txt", Random(0)
    for encoding in ("utf-8", "utf-8-sig", "utf-16"):
        roster.write_bytes(" Zo\u00eb  Li\r\n\r\nBo\r\n".encode(encoding))
        assert read_students(str(roster)) == ["Zo\u00eb Li", "Bo"]
    for content in (b"", b"Bo\nBo", b"Zo\xeb", "Bo".encode("utf-16-le")):
        roster.write_bytes(content)
        with pytest.raises(dl.ParameterError, match="--students"):
            read_students(str(roster))
    for _ in range(100):
        roster.write_bytes(bytes(rng.choices(b"ab \n\r\x1b\xff\xfe\xc3\xab", k=rng.randrange(6))))
        try:
            assert all(name and name.isprintable() for name in read_students(str(roster)))
        except dl.ParameterError:
            pass


def texts(ax):
    return {text.get_text() for text in ax.findobj(Text)} - {""}


def test_a_diagram_can_hide_its_timestamps_and_the_verdict_on_a_cut():
    diagram = dl.causality("P: a b; Q: c d e; b -> d; a -> e")
    ax = diagram.plot(Figure().subplots(), cut="a, d", answers=False)
    assert texts(ax) == {*"abcdePQ", "time"}
    assert len({text.arrow_patch.get_edgecolor() for text in ax.texts if text.arrow_patch}) == 1
    columns = {text.get_text(): text.xy[0] for text in ax.texts if text.get_text()}
    assert len(set(columns.values())) == 5
    assert all(columns[earlier] < columns[event] for event in columns for earlier in diagram.past(event))


@pytest.mark.thorough
@pytest.mark.parametrize("kind", ["lamport", "vector", "cuts", "raft-vote", "raft-log", "consistency"])
def test_a_figure_shows_answers_only_on_request(kind):
    problem = dl.exercise(kind, 3)
    added = texts(problem.plot(Figure().subplots(), answers=True)) - texts(problem.plot(Figure().subplots()))
    parts = ["keeps"] if kind == "raft-log" else problem.answer
    assert all(str(part) in " ".join(added) for part in parts)
