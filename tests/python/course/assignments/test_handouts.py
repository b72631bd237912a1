"""Every assignment has 100 points, of which its skeleton earns none and its solutions earn all."""

import csv

import pytest

from distlab.cli.commands import main
from distlab.course.assignments import catalog
from distlab.course.assignments.isolation import SharedStateError
from support.assignments import failure, source, submit

pytestmark = pytest.mark.parametrize("name", catalog.names())


def test_every_test_has_points_and_a_summary(name):
    tests, files = catalog.criteria(name), catalog.files(name)
    assert sum(it.points for it in tests) == 100
    assert len(tests) == files[catalog.TESTS].count("\ndef test_")
    assert all(it.summary and it.summary in files["README.md"] for it in tests)


@pytest.mark.thorough
def test_the_first_test_accepts_the_reference_but_not_the_skeleton_or_shared_state(name, tmp_path):
    first = catalog.criteria(name)[0].name
    assert failure(name, source(name), first, tmp_path) is None
    assert failure(name, catalog.files(name)[catalog.SOLUTION], first, tmp_path) is not None
    sharing = source(name, "reference", ("cx.send(", "(SENDERS.add(cx.id) or cx.send)(")) + "\nSENDERS = set()\n"
    assert isinstance(failure(name, sharing, first, tmp_path), SharedStateError)


@pytest.mark.slow
def test_the_skeleton_scores_zero_and_the_solutions_score_all(name, tmp_path):
    assert main(["assignment", name, str(tmp_path / "skeleton")]) == 0
    folders = [
        tmp_path / "skeleton",
        *(submit(name, source(name, it), tmp_path / it) for it in ("reference", "alternative")),
    ]
    assert main(["grade", name, *map(str, folders), f"--out={tmp_path / 'out'}", "--time-limit=10min"]) == 0
    rows = csv.DictReader((tmp_path / "out" / "scores.csv").read_text().splitlines())
    count = len(catalog.criteria(name))
    # Where no call is ever answered, the model checker has nothing to check.
    lost = f"failed: {count - 1}, no verdict: 1" if name == "rpc" else f"failed: {count}"
    assert [(it["score"], it["remark"]) for it in rows] == [("0", lost), ("100", ""), ("100", "")]
    failures = list((tmp_path / "out" / "skeleton" / "failures").iterdir())
    assert len(failures) == count
    assert [it.name for it in failures if not (any(it.glob("*.html")) and any(it.glob("*replay.py")))] == []
