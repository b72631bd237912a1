"""End-to-end tests of the pytest plugin, which run pytest within pytest."""

import re
import tomllib

import pytest

import distlab as dl
from support.inner_pytest import PLUGIN, replay_of, runner
from support.paths import ROOT

pytest_plugins = ["pytester"]


@pytest.fixture
def run(pytester, monkeypatch):
    return runner(pytester, monkeypatch)


def test_the_plugin_is_found_without_configuration():
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    assert project["entry-points"]["pytest11"] == {"distlab": PLUGIN}


def test_seeds_come_from_the_name_of_the_test(pytester, run):
    pytester.makepyfile(
        """
        import pytest
        seeds = {}

        def test_one(dl_seed):
            seeds["one"] = dl_seed

        @pytest.mark.parametrize("x", [1, 2])
        def test_two(dl_seed, x):
            seeds[x] = dl_seed

        @pytest.fixture
        def doubled(dl_seed):
            return 2 * dl_seed

        several = set()

        @pytest.mark.distlab(runs=20)
        def test_many(doubled, dl_seed):
            assert doubled == 2 * dl_seed
            several.add(dl_seed)

        @pytest.mark.distlab(runs=3)
        def test_without_a_seed():
            several.add(len(several))

        def test_all():
            assert len(set(seeds.values())) == 3 and len(several) == 23
            print("seeds", sorted(seeds.values()))
        """
    )
    first, second = (run("-q", "-s", "--strict-markers") for _ in range(2))
    first.assert_outcomes(passed=6)
    seeds = [re.search(r"seeds .*", str(it.stdout)).group() for it in (first, second, run("-q", "-s", "--dl-base=1"))]
    assert seeds[0] == seeds[1] != seeds[2]


BROKEN = """
    import distlab as dl, pytest

    @pytest.mark.distlab(runs=200)
    def test_raft(dl_seed):
        raft = dl.Raft(5, seed=dl_seed, mutant="minority_quorum", check_invariants=True)
        raft.workload(clients=2, rate=50, until="3s")
        raft.nemesis("crash", "partition", "pause", "lossy", until="3s")
        raft.run(until="4s")
"""


@pytest.mark.thorough
def test_a_failure_prints_its_command_and_saves_artifacts(pytester, run):
    pytester.makepyfile(BROKEN)
    result = run("--dl-artifacts=kept")
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["*InvariantViolation*", "reproduce: pytest test_a_failure*::test_raft --dl-seed=0x*"])
    result.stdout.fnmatch_lines(["minimal failing fault plan, found in * runs:", "* fault*, in plan.json"])
    (folder,) = (pytester.path / "kept").iterdir()
    names = {"failure.txt", "history.jsonl", "plan.json", "player.html", "replay.py", "sequence.png", "trace.jsonl"}
    assert {it.name for it in folder.iterdir()} == names
    assert len((folder / "plan.json").read_text()) < 1_000 and len((folder / "player.html").read_text()) > 50_000
    again = run(*replay_of(result))
    again.assert_outcomes(failed=1)
    again.stdout.fnmatch_lines(["*InvariantViolation*"])
    script = pytester.runpython(folder / "replay.py")
    assert script.ret == 1 and "InvariantViolation" in str(script.stderr)


@pytest.mark.thorough
def test_the_artifacts_of_a_system_leave_out_the_originals_of_its_parts(pytester, run):
    pytester.makepyfile("""
    import distlab as dl

    def test_site(dl_seed):
        site = dl.System({"web": dl.LoadBalancer(1, backend="db"), "db": dl.Raft(3)}, seed=dl_seed)
        load = site.workload(rate=10, until="3s")
        site.nemesis("crash", until="3s")
        assert site.run(until="9s") and load.counts()["ok"] == len(load)
    """)
    result = run("--dl-artifacts=kept")
    result.stdout.fnmatch_lines(["minimal failing fault plan, found in * runs:", "* s  web.* crashes"])
    names = {"failure.txt", "history.jsonl", "plan.json", "player.html", "replay.py", "sequence.png", "trace.jsonl"}
    assert {path.name for path in pytester.path.glob("kept/*/*")} == names  # not numbered
    assert "db.n0" in next(pytester.path.glob("kept/*/player.html")).read_text(encoding="utf-8")


@pytest.mark.slow
def test_the_plugin_works_under_xdist(pytester, run):
    pytester.makepyfile(BROKEN + "\n    def test_fine(dl_seed):\n        assert dl_seed\n")
    alone, beside = run("--dl-artifacts=kept"), run("-n2", "--dl-artifacts=kept", plugins=["xdist"])
    for result in (alone, beside):
        result.assert_outcomes(failed=1, passed=1)
    assert replay_of(alone) == replay_of(beside)


@pytest.mark.slow
def test_the_plugin_works_with_hypothesis(pytester, run):
    pytester.makepyfile(
        """
        from hypothesis import given, strategies as st
        import pytest

        seen = set()

        @given(x=st.integers(0, 9))
        def test_fine(dl_seed, x):
            seen.add(dl_seed)

        @given(x=st.integers(0, 1000))
        def test_found(dl_seed, x):
            assert x < 500

        @pytest.fixture
        def other():
            return 1

        @given(x=st.integers())
        def test_still_warned(other, x):
            pass

        class TestClass:
            @pytest.mark.distlab(runs=3)
            @given(x=st.integers(0, 3))
            def test_method(self, dl_seed, x):
                pass

        def test_one_seed():
            assert len(seen) == 1
        """
    )
    result = run("-p", "no:cacheprovider", plugins=["_hypothesis_pytestplugin"])
    result.assert_outcomes(passed=3, failed=2)
    result.stdout.fnmatch_lines(["*x=500*", "reproduce: pytest *::test_found --dl-seed=0x*"])
    result.stdout.fnmatch_lines(["*[Ff]unction-scoped fixture 'other'*"])


def test_fixtures_of_a_module_are_made_once_and_those_of_a_test_for_each_run(pytester, run):
    pytester.makepyfile(
        """
        import pytest
        made, ended = [], []

        @pytest.fixture(scope="module")
        def shared():
            made.append("module")
            yield 1
            ended.append("module")

        @pytest.fixture
        def own():
            made.append("test")
            yield 1
            ended.append("test")

        @pytest.mark.distlab(runs=5)
        def test_many(shared, own, dl_seed):
            assert not "module" in ended

        def test_after(shared):
            assert made.count("module") == 1 and made.count("test") == ended.count("test") == 5
        """
    )
    run().assert_outcomes(passed=2)


def test_a_failing_teardown_of_a_module_fixture_is_an_error(pytester, run):
    pytester.makepyfile(
        """
        import pytest

        @pytest.fixture(scope="module")
        def shared():
            yield 1
            raise ValueError("the end")

        @pytest.mark.distlab(runs=5)
        def test_many(shared, dl_seed):
            pass
        """
    )
    result = run()
    result.assert_outcomes(passed=1, errors=1)
    result.stdout.fnmatch_lines(["*ValueError: the end*"])


@pytest.mark.slow
def test_a_failure_of_endure_is_shrunk_and_reported(pytester, run):
    """The plan that ``endure`` generates is shrunk too, and distlab's frames are hidden from the traceback."""
    pytester.makepyfile(
        """
        import distlab as dl, pytest

        @pytest.mark.distlab(runs=200)
        def test_survives(dl_seed):
            dl.endure(dl.Raft(5, seed=dl_seed, mutant="no_log_check"), until="4s")
        """
    )
    result = run("--dl-artifacts=kept")
    result.assert_outcomes(failed=1)
    text = str(result.stdout)
    assert "<-- the violation" in text and "fault_run.py" not in text
    (folder,) = (pytester.path / "kept").iterdir()
    assert len(dl.Plan.load(folder / "plan.json").episodes) <= 5
    script = pytester.runpython(folder / "replay.py")
    assert script.ret == 1 and "InvariantViolation" in str(script.stderr)


def test_skips_errors_and_expected_failures_are_reported_as_usual(pytester, run):
    pytester.makepyfile(
        """
        import pytest

        def test_skips(dl_seed):
            pytest.skip("no")

        @pytest.mark.xfail(strict=True)
        @pytest.mark.distlab(runs=5)
        def test_fails(dl_seed):
            assert False

        @pytest.fixture
        def broken():
            raise ValueError

        def test_errs(broken, dl_seed):
            pass
        """
    )
    run().assert_outcomes(skipped=1, xfailed=1, errors=1)


def test_a_seed_that_skips_or_passes_does_not_end_the_others(pytester, run):
    pytester.makepyfile(
        """
        import pytest
        seeds = {}

        def count(name):
            seeds[name] = seeds.get(name, 0) + 1
            return seeds[name]

        @pytest.mark.distlab(runs=9)
        def test_skips_and_fails(dl_seed):
            if count("fails") != 5:
                pytest.skip("no leader")
            assert False

        @pytest.mark.distlab(runs=9)
        def test_skips_and_passes(dl_seed):
            if count("passes") != 5:
                pytest.skip("no leader")

        @pytest.mark.distlab(runs=9)
        def test_skips(dl_seed):
            count("skips")
            pytest.skip("no leader")

        @pytest.mark.xfail(strict=True)
        @pytest.mark.distlab(runs=9)
        def test_known_bug(dl_seed):
            assert count("known") < 5

        @pytest.mark.xfail(strict=True)
        @pytest.mark.distlab(runs=9)
        def test_bug_that_is_gone(dl_seed):
            count("gone")

        @pytest.mark.xfail
        @pytest.mark.distlab(runs=9)
        def test_bug_that_may_be_gone(dl_seed):
            count("maybe")

        @pytest.fixture
        def broken():
            count("broken")
            raise ValueError

        @pytest.mark.distlab(runs=9)
        def test_errs(broken, dl_seed):
            pass

        def test_all():
            assert list(seeds.values()) == [5, 9, 9, 5, 9, 9, 1]
        """
    )
    result = run("-rA")
    result.assert_outcomes(failed=2, passed=2, skipped=1, xfailed=1, xpassed=1, errors=1)
    result.stdout.fnmatch_lines(["FAILED *::test_skips_and_fails*", "FAILED *::test_bug_that_is_gone*"])


@pytest.mark.parametrize("option", ["--dl-runs=0", "--dl-runs=x", "--dl-seed=-1", "--dl-seed=x", f"--dl-base={2**64}"])
def test_an_invalid_option_is_rejected(run, option):
    name, value = option.split("=")
    result = run(option)
    assert result.ret == pytest.ExitCode.USAGE_ERROR
    result.stderr.fnmatch_lines([f"*{name}: expected an integer *, got '{value}'"])


def test_an_invalid_marker_is_an_error_of_its_own_test(pytester, run):
    pytester.makepyfile(
        """
        import pytest
        from pytest import mark, param

        @mark.parametrize("_", [param(0, marks=it) for it in (
            mark.distlab(200), mark.distlab(seeds=2), mark.distlab(runs=0), mark.distlab(runs="2"), mark.distlab(runs=True)
        )])
        def test_wrong(dl_seed, _):
            pass

        def test_other(dl_seed):
            pass
        """
    )
    result = run()
    result.assert_outcomes(passed=1, errors=5)
    result.stdout.fnmatch_lines(
        ["*runs=, got 200", "*got seeds=2", "*runs=0, expected*", "*runs='2',*", "*runs=True,*"]
    )
