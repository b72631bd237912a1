"""Sample texts, the jobs of August 2004, and the paper's curves."""

import hashlib
import json
from collections import Counter

import numpy as np
import pytest

import distlab as dl
from support.paths import CASE_FILES


def test_sample_texts_are_the_same_everywhere() -> None:
    text = dl.mapreduce.sample_text(words=20_000, files=7, seed=3)
    digest = hashlib.sha256(json.dumps(text).encode()).hexdigest()
    assert digest[:16] == "eb6e4bbdd36eabf8", digest
    assert [len(it.split()) for it in text.values()].count(2_857) == 6
    assert text != dl.mapreduce.sample_text(words=20_000, files=7, seed=4)


def test_sample_texts_follow_zipfs_law() -> None:
    text = dl.mapreduce.sample_text(words=200_000, vocabulary=1_000)
    counts = [count for _, count in Counter(" ".join(text.values()).split()).most_common()]
    whole = sum(1 / rank for rank in range(1, 1_001))
    for rank in (1, 2, 5, 20, 100):
        assert counts[rank - 1] == pytest.approx(200_000 / rank / whole, rel=0.15)


@pytest.mark.slow
def test_jobs_are_on_average_those_of_august_2004() -> None:
    """The paper's 29,423 jobs averaged 3,351 maps and 55 reduces; they read 3,288 TB, shuffled 758 and wrote 193."""
    jobs = [it.model for it in dl.mapreduce.published_jobs(20_000)]
    maps = np.array([it.maps for it in jobs])
    assert maps.mean() == pytest.approx(3_351, rel=0.03)
    reduces = [it.reduces for it in dl.mapreduce.published_jobs(20_000)]
    assert np.mean(reduces) == pytest.approx(55, rel=0.03)
    assert sum(it.maps * it.map_input for it in jobs) / 20_000 == pytest.approx(3_288e12 / 29_423, rel=0.03)


def test_a_mix_of_jobs_runs_on_one_cluster() -> None:
    mr = dl.MapReduce(**dl.mapreduce.OSDI04.scaled(0.02), trace="off", seed=1)
    runs = [mr.submit(job) for job in dl.mapreduce.published_jobs(5, share=0.02)]
    assert all(mr.run_until(run, timeout="5h") for run in runs)
    assert {run.status for run in runs} == {"ok"}


def test_published_curves_are_those_of_the_cases() -> None:
    published = json.loads((CASE_FILES / "mapreduce.json").read_text())["published"]
    ours = {"grep": dl.mapreduce.OSDI04_GREP, "sort": dl.mapreduce.OSDI04_SORT}
    found = {
        f"{job}_{name}": [list(it) for it in rows] for job, curves in ours.items() for name, rows in curves.items()
    }
    assert found == {name: rows for name, rows in published.items() if name != "unit"}


@pytest.mark.parametrize(
    ("name", "arguments", "parameter"),
    [
        ("sample_text", {"words": -1}, "words"),
        ("sample_text", {"files": 0}, "files"),
        ("sample_text", {"vocabulary": 10**9}, "vocabulary"),
        ("published_jobs", {"count": -1}, "count"),
        ("published_jobs", {"count": 1, "share": 0}, "share"),
    ],
)
def test_invalid_arguments_are_rejected(name, arguments, parameter) -> None:
    with pytest.raises(dl.ParameterError, match=parameter):
        getattr(dl.mapreduce, name)(**arguments)
