"""Tests that each run of a seeded test is independent of the others, and that its failure is reported with its seed."""

import os
import re
import tempfile
import xml.etree.ElementTree as ET

import pytest

import distlab as dl
from distlab.experiments.plugin import seed_of
from distlab.experiments.pytest import _plugin_session
from support.inner_pytest import printed, replay_of, runner
from support.platforms import needs_threads

pytest_plugins = ["pytester"]


@pytest.fixture
def run(pytester, monkeypatch):
    return runner(pytester, monkeypatch)


FAULTS = """
    import distlab as dl, pytest

    def faulty(seed):
        raft, plan = dl.Raft(3, seed=seed), dl.Plan()
        plan.at("1ms").crash("n0").at("2ms").crash("n1").at("3ms").crash("n2")
        plan.apply(raft)
        return raft.run(until="4ms")

    def crashed(raft):
        return {name for name in raft.nodes if not raft.up(name)}
"""


def shrunk_plan(pytester):
    (folder,) = (pytester.path / "kept").iterdir()
    return dl.Plan.load(folder / "plan.json")


# -- independent runs ---------------------------------------------------------------------------------


def test_each_seed_has_its_own_instance_of_the_test_class(pytester, run):
    pytester.makepyfile(
        """
        import unittest, pytest
        instances, classes = [], []

        def check(self):
            assert not hasattr(self, "cluster") and not any(it is self for it in instances)
            self.cluster = 1
            instances.append(self)

        @pytest.mark.distlab(runs=3)
        class TestIt:
            @pytest.fixture(autouse=True)
            def prepare(self, dl_seed):
                self.seed = dl_seed

            @pytest.fixture(params=[1, 2])
            def doubled(self, request, x):
                return 2 * x

            def test_plain(self, dl_seed):
                assert self.seed == dl_seed
                check(self)

            @pytest.mark.parametrize("x", [1, 2])
            def test_parametrized(self, x, doubled):
                assert doubled == 2 * x
                check(self)

        @pytest.mark.distlab(runs=3)
        class Case(unittest.TestCase):
            @classmethod
            def setUpClass(cls):
                classes.append(cls)

            def test_it(self):
                check(self)

        def test_all():
            assert (len(instances), len(classes)) == (18, 1)
        """
    )
    run().assert_outcomes(passed=7)


def test_a_test_that_cannot_be_collected_again_still_starts_afresh(pytester, run):
    pytester.makepyfile(
        """
        import pytest
        seeds = []

        class TestIt:
            @pytest.mark.distlab(runs=3)
            @pytest.mark.parametrize("x", iter([1]))
            def test_it(self, dl_seed, x):
                assert not vars(self)
                self.cluster = 1
                seeds.append(dl_seed)
                print("run", len(set(seeds)))
        """
    )
    result = run("-rP", "-W", "ignore")
    result.assert_outcomes(passed=1)
    assert printed(result, "run") == ["3"]


def test_runs_keep_what_collection_added_to_the_item_and_not_what_another_run_added(pytester, run):
    pytester.makeconftest(
        """
        import pytest
        pytest.KEY = pytest.StashKey()

        def pytest_collection_modifyitems(items):
            for item in items:
                item.add_marker(pytest.mark.distlab(runs=3))
                item.user_properties.append(("owner", "me"))
                item.fixturenames.append("tmp_path")
                item.stash[pytest.KEY] = item.label = "collected"
        """
    )
    pytester.makepyfile(
        """
        import pytest

        def test_it(request):
            item = request.node
            assert item.stash[pytest.KEY] == item.label == "collected" and "tmp_path" in item.funcargs
            assert [it.name for it in item.own_markers] == ["distlab"] and item.user_properties == [("owner", "me")]
            item.stash[pytest.KEY] = item.label = "changed"
            item.add_marker("filterwarnings")
            print("ran", 1)
        """
    )
    result = run("-qs")
    result.assert_outcomes(passed=1)
    assert len(printed(result, "ran")) == 3


def test_a_parametrized_function_is_not_collected_again_for_each_case(pytester, run):
    pytester.makepyfile(
        """
        import pytest
        collections, runs = [], set()

        def pytest_generate_tests(metafunc):
            if "x" in metafunc.fixturenames:
                collections.append(1)
                metafunc.parametrize("x", range(10))

        @pytest.mark.distlab(runs=4)
        def test_it(dl_seed, x):
            runs.add((x, dl_seed))

        def test_all():
            assert (len(runs), len(collections)) == (40, 4)
        """
    )
    run().assert_outcomes(passed=11)


@pytest.mark.parametrize("failing", [2, 5])
def test_a_report_has_the_output_and_properties_of_the_failed_run_only(pytester, run, failing):
    pytester.makepyfile(
        f"""
        import logging, pytest
        seen = []

        @pytest.mark.distlab(runs=5)
        def test_it(dl_seed, record_property):
            seen.append(dl_seed)
            print("run", len(seen))
            logging.error("logged %d", len(seen))
            record_property("run", len(seen))
            assert len(seen) < {failing}
        """
    )
    result = run("--junitxml=report.xml", "-ojunit_family=xunit1")
    (case,) = ET.parse(pytester.path / "report.xml").iter("testcase")
    assert printed(result, "run") == [it.get("value") for it in case.iter("property")] == [str(failing)]
    assert re.findall(r"logged (\d)", str(result.stdout)) == [str(failing)]


def test_a_doctest_runs_with_a_seed(pytester, run):
    pytester.makeconftest("import pytest\n@pytest.fixture(autouse=True)\ndef seeded(dl_seed): pass")
    pytester.maketxtfile(test_it=">>> getfixture('dl_seed')\n7")
    result = run("--dl-runs=2")
    result.assert_outcomes(failed=1)
    run(*replay_of(result)).assert_outcomes(failed=1)
    run("--dl-seed=7").assert_outcomes(passed=1)


# -- seeds --------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("project_file", "name"), [("other", "test_it.py"), ("tox.ini", "tests/test_it.py")])
def test_seeds_depend_neither_on_the_working_folder_nor_on_the_rootdir(pytester, run, monkeypatch, project_file, name):
    (pytester.path / project_file).touch()
    tests = pytester.mkdir("tests")
    (tests / "test_it.py").write_text("def test_it(dl_seed):\n    print('seed', dl_seed)")
    seeds = printed(run("-qs"), "seed") + printed(run("-qs", f"--rootdir={pytester.path.parent}"), "seed")
    monkeypatch.chdir(tests)
    assert seeds + printed(run("-qs"), "seed") == [str(seed_of(f"{name}::test_it", 0))] * 3


def test_the_seed_can_be_requested_while_the_test_runs(pytester, run):
    pytester.makepyfile(
        test_it="""
        def test_it(request):
            assert request.getfixturevalue("dl_seed") == 7
        """
    )
    result = run()
    result.assert_outcomes(failed=1)
    assert replay_of(result) == ["test_it.py::test_it", f"--dl-seed={seed_of('test_it.py::test_it', 0):#x}"]
    run("--dl-seed=7").assert_outcomes(passed=1)
    run("--dl-runs=2", "-W", "default").stdout.fnmatch_lines(["*test_it runs with only one seed*"])
    for ignored in ("ignore::pytest.PytestWarning", "ignore:single seed"):
        run("--dl-runs=2", "-W", "default", "-W", ignored).stdout.no_fnmatch_line("*runs with only one seed*")


# -- reports ------------------------------------------------------------------------------------------


@pytest.mark.parametrize("start", ["tests", "elsewhere"])
def test_the_command_works_in_the_folder_where_pytest_was_started(pytester, run, monkeypatch, start):
    pytester.makeini("[pytest]")
    tests, _ = pytester.mkdir("tests"), pytester.mkdir("elsewhere")
    (tests / "test_it.py").write_text(
        "import pytest\nclass TestIt:\n"
        "    @pytest.mark.parametrize('x', ['a b', 'R+W>N', 'c'])\n"
        "    def test_it(self, dl_seed, x):\n        assert x != 'R+W>N'"
    )
    monkeypatch.chdir(pytester.path / start)
    command = replay_of(run(tests))
    assert command[0] == ("" if start == "tests" else "../tests/") + "test_it.py::TestIt::test_it[R+W>N]"
    run(*command).assert_outcomes(failed=1)


@pytest.mark.parametrize("option", ["--show-capture=no", "--tb=native", "--tb=line", "--tb=no"])
def test_the_seed_is_in_the_terminal_and_in_junit_xml(pytester, run, option):
    pytester.makepyfile("def test_it(dl_seed):\n    assert False")
    _, seed = replay_of(run(option, "--junitxml=report.xml"))
    (failure,) = ET.parse(pytester.path / "report.xml").iter("failure")
    assert seed in failure.text


@pytest.mark.parametrize("phase", ["setup", "teardown"])
def test_a_failure_in_a_fixture_has_its_seed_and_a_shrunk_plan(pytester, run, phase):
    pytester.makepyfile(
        FAULTS
        + f"""
    @pytest.fixture
    def raft(dl_seed):
        cluster = faulty(dl_seed)
        if {phase == "teardown"}:
            yield cluster
        assert dl_seed % 5 or "n1" not in crashed(cluster)
        if {phase == "setup"}:
            yield cluster

    @pytest.mark.distlab(runs=50)
    def test_it(raft):
        pass
    """
    )
    result = run("--dl-artifacts=kept")
    result.assert_outcomes(errors=1, passed=phase == "teardown")
    assert int(replay_of(result)[1].removeprefix("--dl-seed="), 0) % 5 == 0
    assert shrunk_plan(pytester).nodes == ["n1"]


@pytest.mark.skipif(not hasattr(pytest, "Subtests"), reason="needs pytest 9")
def test_a_failed_subtest_ends_the_seeds_and_is_shrunk(pytester, run):
    pytester.makepyfile(
        FAULTS
        + """
    @pytest.mark.distlab(runs=50)
    def test_it(dl_seed, subtests):
        with subtests.test("skipped"):
            pytest.skip()
        with subtests.test("even"):
            assert dl_seed % 5 or "n1" not in crashed(faulty(dl_seed))
    """
    )
    result = run("-q", "--dl-artifacts=kept")
    assert result.ret == 1 and str(result.stdout).count("SUBFAILED") == 1
    result.stdout.fnmatch_lines(["contains 1 failed subtest"])
    assert int(replay_of(result)[1].removeprefix("--dl-seed="), 0) % 5 == 0
    assert shrunk_plan(pytester).nodes == ["n1"]


def test_exitfirst_reports_the_teardown_of_the_session(pytester, run):
    pytester.makepyfile(
        """
        import pytest

        @pytest.fixture(scope="session")
        def shared():
            yield
            print("ended", "session")
            raise ValueError("the end")

        @pytest.mark.distlab(runs=3)
        def test_fails(shared, dl_seed):
            assert False

        def test_later(shared):
            pass
        """
    )
    result = run("-x")
    result.assert_outcomes(failed=1, errors=1)
    assert "session" in printed(result, "ended")


@pytest.mark.thorough
def test_an_interrupted_run_names_its_seed(pytester, run):
    pytester.makepyfile(test_it="def test_it(dl_seed):\n    raise KeyboardInterrupt")
    result = run("--dl-runs=3", apart=True)
    assert result.ret == pytest.ExitCode.INTERRUPTED
    assert replay_of(result) == ["test_it.py::test_it", f"--dl-seed={seed_of('test_it.py::test_it', 0):#x}"]


def test_an_unexpected_success_of_unittest_does_not_end_the_seeds(pytester, run):
    pytester.makepyfile(
        """
        import unittest, pytest
        runs = []

        class Case(unittest.TestCase):
            @pytest.mark.distlab(runs=5)
            @unittest.expectedFailure
            def test_it(self):
                runs.append(1)
                assert len(runs) < 3
        """
    )
    run().assert_outcomes(xfailed=1)


# -- shrinking ----------------------------------------------------------------------------------------


def test_shrinking_neither_repeats_nor_changes_a_module_fixture(pytester, run):
    pytester.makepyfile(
        FAULTS
        + """
    @pytest.fixture(scope="module")
    def shared():
        print("module", "begins")
        yield faulty(0)
        print("module", "ends")

    def test_it(shared, dl_seed):
        assert "n1" not in crashed(faulty(dl_seed))
    """
    )
    result = run("-qs", "--dl-artifacts=kept")
    result.assert_outcomes(failed=1)
    assert printed(result, "module") == ["begins", "ends"] and shrunk_plan(pytester).nodes == ["n1"]


@needs_threads
def test_shrinking_interrupts_a_run_that_never_ends(pytester, run, monkeypatch):
    monkeypatch.setattr(_plugin_session, "MIN_LIMIT_SECONDS", 0.1)
    pytester.makepyfile(
        FAULTS
        + """
    import time

    def test_it(dl_seed):
        if "n1" not in crashed(faulty(dl_seed)):
            time.sleep(600)
        assert False
    """
    )
    run("--dl-artifacts=kept").assert_outcomes(failed=1)
    assert "n1" in shrunk_plan(pytester).nodes


def test_a_failure_that_does_not_repeat_is_reported_with_its_whole_plan(pytester, run):
    pytester.makepyfile(
        FAULTS
        + """
    runs = []

    def test_it(dl_seed):
        runs.append(faulty(dl_seed))
        assert len(runs) > 1
    """
    )
    result = run("--dl-artifacts=kept")
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["fault plan, not shrunk because the failure did not repeat:"])
    assert len(shrunk_plan(pytester)) == 3


# -- artifacts ----------------------------------------------------------------------------------------

FAILS = "import distlab as dl\ndef test_fails(dl_seed):\n    assert dl.Raft(3).has_leader()\ndef test_passes(): pass"


def test_tests_with_similar_names_have_their_own_folders(pytester, run):
    pytester.makeini("[pytest]\ndisable_test_id_escaping_and_forfeit_all_rights_to_community_support = true")
    names = ["R+W>N", "R+W<=N", "r+w>n", "a" + "\u8bed" * 130, "b" + "\u8bed" * 130]
    pytester.makepyfile(
        f"""
        import distlab as dl, pytest

        @pytest.mark.parametrize("quorums", {names!a})
        def test_it(dl_seed, quorums):
            assert dl.Raft(1).has_leader()
        """
    )
    run("--dl-artifacts=kept").assert_outcomes(failed=5)
    assert len({it.parent.name.lower() for it in pytester.path.glob("kept/*/failure.txt")}) == 5


@pytest.mark.parametrize(
    ("option", "refused"),
    [("-ocache_dir=file/cache", "pytest's cache"), ("--dl-artifacts=file/it", "--dl*"), ("-pno:cacheprovider", None)],
)
def test_artifacts_go_to_a_new_temporary_folder_if_there_is_no_other(pytester, run, monkeypatch, option, refused):
    temporary = pytester.mkdir("temporary")
    monkeypatch.setattr(tempfile, "tempdir", str(temporary))
    for blocked in (pytester.path / "file", temporary / "distlab"):
        blocked.touch()
    pytester.makepyfile(FAILS)
    result = run(option, "-W", "ignore")
    result.assert_outcomes(failed=1, passed=1)
    result.stdout.fnmatch_lines([f"cannot save artifacts in {refused}: *"] if refused else ["artifacts kept in *"])
    assert len(list(temporary.glob("distlab-*/*/replay.py"))) == 1


def test_a_file_that_cannot_be_written_does_not_hide_the_failure(pytester, run):
    pytester.makepyfile(FAILS.replace("    assert", "    __import__('os').chdir('..')\n    assert"))
    start = pytester.path
    run("--dl-artifacts=kept")
    (text,) = start.glob("kept/*/failure.txt")
    text.unlink()
    text.mkdir()
    os.chdir(start)
    result = run("--dl-artifacts=kept")
    result.assert_outcomes(failed=1, passed=1)
    result.stdout.fnmatch_lines(["artifacts kept in kept*: history.jsonl, *", "no failure.txt: *"])
