"""Tests that the pytest plugin runs the seeds that failed before first, and that no grade depends on them."""

import errno
import os
import shutil
from functools import partial
from pathlib import Path
from threading import Event

import pytest

from distlab.course.assignments import catalog, grading
from distlab.experiments.plugin import seed_of
from distlab.experiments.pytest import _plugin_cache, _plugin_seeds
from support.assignments import submit
from support.inner_pytest import printed, replay_of, runner
from support.platforms import needs

pytest_plugins = ["pytester"]

NOTE = "this seed is remembered from an earlier failure"

SCRIPTED = """
    import os, pytest

    @pytest.mark.distlab(runs=3)
    def test_it(dl_seed):
        print("seed", dl_seed)
        for outcome in ("fail", "skip", "xfail"):
            if str(dl_seed) in os.environ[f"SEEDS_{outcome.upper()}"].split():
                getattr(pytest, outcome)("as scripted")
"""

DERIVED = [seed_of("test_it.py::test_it", number) for number in range(5)]
DEFAULT = DERIVED[:3]


@pytest.fixture
def run(pytester, monkeypatch):
    # That plugin runs the garbage collector several times at the end of each session.
    return partial(runner(pytester, monkeypatch), "-pno:unraisableexception")


@pytest.fixture
def scripted(pytester, run, monkeypatch):
    """Return a function that runs one test, which passes except with the seeds in ``fail``, ``skip`` and ``xfail``."""
    pytester.makepyfile(test_it=SCRIPTED)

    def run_scripted(*arguments, fail=(), skip=(), xfail=()):
        for outcome, seeds in {"FAIL": fail, "SKIP": skip, "XFAIL": xfail}.items():
            monkeypatch.setenv(f"SEEDS_{outcome}", " ".join(map(str, seeds)))
        return run("-qs", "--tb=short", *arguments)

    return run_scripted


def seeds_of(result):
    return [int(seed) for seed in printed(result, "seed")]


def remember(scripted, *seeds):
    for seed in seeds:
        scripted(f"--dl-seed={seed}", fail=[seed]).assert_outcomes(failed=1)


def entries(folder):
    return list(folder.glob(".pytest_cache/d/distlab-seeds/*/*"))


# -- remembering and forgetting -----------------------------------------------------------------------


def test_a_failed_seed_runs_first_and_once_until_it_passes(scripted):
    first, second = (scripted(fail=[DERIVED[1]]) for _ in range(2))
    assert seeds_of(first) == DERIVED[:2] and NOTE not in str(first.stdout)
    assert seeds_of(second) == [DERIVED[1]] and NOTE in str(second.stdout)
    assert replay_of(first) == replay_of(second)
    assert seeds_of(scripted()) == [DERIVED[1], DERIVED[0], DERIVED[2]]
    assert seeds_of(scripted()) == DEFAULT


@pytest.mark.parametrize(
    ("option", "seed"),
    [
        ("--dl-base=1", seed_of("test_it.py::test_it", 1, base=1)),
        ("--dl-runs=5", DERIVED[4]),
        ("--dl-seed=0", 0),
        (f"--dl-seed={2**64 - 1}", 2**64 - 1),
    ],
)
def test_a_seed_from_other_options_runs_in_addition_to_the_derived_ones(scripted, option, seed):
    scripted(option, fail=[seed]).assert_outcomes(failed=1)
    assert seeds_of(scripted()) == [seed, *DEFAULT]


def test_a_seed_that_is_derived_twice_runs_once(scripted, monkeypatch):
    monkeypatch.setattr(_plugin_seeds, "seed_of", lambda name, number, base: number % 2)
    assert seeds_of(scripted()) == [0, 1]


def test_a_given_seed_runs_alone_and_only_it_is_forgotten(scripted):
    remember(scripted, 7, 8)
    assert seeds_of(scripted("--dl-seed=8")) == [8]
    result = scripted(fail=[DERIVED[0]])
    assert seeds_of(result) == [7, DERIVED[0]] and NOTE not in str(result.stdout)


@pytest.mark.thorough
def test_only_the_latest_failures_are_kept_and_the_latest_runs_first(pytester, scripted, monkeypatch):
    monkeypatch.setattr(_plugin_cache, "MAX_SEEDS", 2)
    for seed in (7, 8, 7, 6):
        for entry in entries(pytester.path):  # the file system's clock may be coarse
            os.utime(entry, (0, entry.stat().st_mtime - 10))
        remember(scripted, seed)
    assert len(entries(pytester.path)) == 2
    assert seeds_of(scripted()) == [6, 7, *DEFAULT]


def test_a_seed_is_kept_if_its_test_skips_or_is_only_set_up(scripted):
    remember(scripted, DERIVED[0], 7)
    scripted(skip=[7, DERIVED[0]]).assert_outcomes(passed=1)
    scripted("--setup-only")
    assert set(seeds_of(scripted())[:2]) == {7, DERIVED[0]}


def test_an_expected_failure_is_not_remembered(scripted):
    scripted(xfail=[DERIVED[1]]).assert_outcomes(xfailed=1)
    assert seeds_of(scripted()) == DEFAULT


def test_an_expected_failure_of_a_remembered_seed_counts_and_hides_no_failure(scripted):
    remember(scripted, 7)
    scripted(xfail=[7]).assert_outcomes(xfailed=1)
    result = scripted(xfail=[7], fail=[DERIVED[0]])
    result.assert_outcomes(failed=1)
    assert seeds_of(result) == [7, DERIVED[0]]


@pytest.mark.thorough
def test_a_seed_is_remembered_before_shrinking_which_may_be_interrupted(pytester, run):
    pytester.makepyfile(
        """
        import distlab as dl, pytest
        runs = []

        def test_it(dl_seed):
            if runs:
                pytest.exit("while shrinking")
            runs.append(dl.Raft(3).nemesis("crash", until="3s"))
            assert False
        """
    )
    assert run().ret == pytest.ExitCode.INTERRUPTED and len(entries(pytester.path)) == 1


CASES = """
    import os, pytest

    @pytest.mark.parametrize("case", ["a/b", "A/B", "../a", "a" * 300])
    def test_it(dl_seed, case):
        assert dl_seed != 7 or case not in os.environ["BROKEN_CASES"].split()
"""


def test_each_case_of_a_parametrized_test_has_its_own_seeds(pytester, run, monkeypatch):
    pytester.makepyfile(CASES)
    monkeypatch.setenv("BROKEN_CASES", "a/b " + "a" * 300)
    run("--dl-seed=7").assert_outcomes(failed=2, passed=2)
    monkeypatch.setenv("BROKEN_CASES", "a/b A/B ../a " + "a" * 300)
    run().assert_outcomes(failed=2, passed=2)


# -- several processes --------------------------------------------------------------------------------


@pytest.mark.thorough
def test_a_session_keeps_the_seeds_that_another_adds_meanwhile(pytester):
    item = pytester.getitem("def test_func(): pass")
    first, second = (_plugin_cache.FailedSeeds(item.config) for _ in range(2))
    first.remember(item, 1)
    assert first.load(item) == second.load(item) == [1]
    first.remember(item, 2)
    second.remember(item, 3)
    first.forget(item, 1)
    second.forget(item, 1)
    assert sorted(first.load(item)) == [2, 3]


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["load", "loadgroup", "each"])
def test_the_seeds_of_all_xdist_workers_are_remembered(pytester, run, mode):
    pytester.makepyfile(
        """
        import pytest

        @pytest.mark.parametrize("case", [pytest.param(n, marks=pytest.mark.xdist_group(f"g{n}")) for n in range(12)])
        def test_it(dl_seed, case):
            assert dl_seed != 7
        """
    )
    assert run("-n2", f"--dist={mode}", "--cache-clear", "--dl-seed=7", plugins=["xdist"]).ret == 1
    run("-W", "ignore", "--tb=no").assert_outcomes(failed=12)


@pytest.mark.slow
def test_the_replacement_of_a_crashed_xdist_worker_does_not_clear_the_cache_again(pytester, run):
    pytester.makepyfile(
        """
        import os
        def test_fails(dl_seed): assert False
        def test_crashes(): os._exit(1)
        def test_later(): pass
        """
    )
    run("-n1", "--cache-clear", plugins=["xdist"]).assert_outcomes(failed=2, passed=1)
    assert len(entries(pytester.path)) == 1


# -- a missing or unusable cache ----------------------------------------------------------------------


def test_without_the_cache_plugin_no_seed_is_read_or_written(scripted):
    remember(scripted, 7)
    assert seeds_of(scripted("-pno:cacheprovider", fail=[DERIVED[1]])) == DERIVED[:2]
    assert seeds_of(scripted()) == [7, *DEFAULT]


def test_clearing_the_cache_forgets_the_seeds_of_earlier_sessions_only(scripted):
    remember(scripted, 7)
    assert seeds_of(scripted("--cache-clear", fail=[DERIVED[1]])) == DERIVED[:2]
    assert seeds_of(scripted()) == [DERIVED[1], DERIVED[0], DERIVED[2]]


def test_a_read_only_cache_is_still_read(scripted, monkeypatch):
    def refuse(*_, **__):
        raise OSError(errno.EROFS, "Read-only file system")

    remember(scripted, 7)
    with monkeypatch.context() as patch:  # permissions do not restrict root
        for method in ("touch", "unlink"):
            patch.setattr(Path, method, refuse)
        result = scripted("-Werror", fail=[DERIVED[1]])
    result.assert_outcomes(failed=1, warnings=0)
    assert seeds_of(result) == [7, *DERIVED[:2]]


@pytest.mark.parametrize("depth", range(4))
def test_a_file_in_place_of_a_folder_of_the_cache_changes_no_outcome(pytester, scripted, depth):
    remember(scripted, 7)
    folder = entries(pytester.path)[0].parents[depth]
    shutil.rmtree(folder)
    folder.write_bytes(b"\xff")
    result = scripted("-Wignore", fail=[DERIVED[1]])
    result.assert_outcomes(failed=1)
    assert seeds_of(result) == DERIVED[:2]


def test_invalid_entries_are_ignored(pytester, scripted):
    remember(scripted, 7)
    (entry,) = entries(pytester.path)
    entry.write_bytes(b"\xff")
    for name in (".DS_Store", "-000000000000001", "1" * 17, "7"):
        entry.with_name(name).touch()
    entry.with_name("0" * 16).mkdir()
    assert seeds_of(scripted()) == [7, *DEFAULT]


# -- grading ------------------------------------------------------------------------------------------


PLANTS_CACHE = """
import os, shutil
assert not os.path.exists(".pytest_cache")
shutil.copytree("../ann/.pytest_cache", ".pytest_cache")
"""
"""The grader copies only Python files, so this solution puts its cache beside the tests when it is imported."""


@needs("grading")
@pytest.mark.thorough
def test_the_grader_runs_no_seed_from_a_submitted_cache(pytester, run, monkeypatch):
    test = catalog.criteria("rpc")[0]
    monkeypatch.setattr(catalog, "criteria", lambda _: [test])
    name, broken = f"{catalog.TESTS}::{test.name}", catalog.files("rpc")[catalog.SOLUTION]
    folder = submit("rpc", broken, pytester.path / "ann")
    run(f"ann/{name}", "--dl-seed=7").assert_outcomes(failed=1)
    (folder / catalog.SOLUTION).write_text(broken + PLANTS_CACHE, encoding="utf-8")
    graded, settings = pytester.path / "graded", grading.Settings("rpc", seconds=60, memory_bytes=2**31, base=0)
    (result,) = grading.grade(folder, graded, settings, Event())
    assert result.outcome == "failed" and f"--dl-seed={seed_of(name, 0):#x}" in result.detail
    assert [entry.name for entry in entries(graded)] == [f"{7:016x}"]
