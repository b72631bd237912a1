"""Tests that the pytest plugin does no harm where it is not used, and works with other plugins and versions."""

import ast
from importlib.metadata import entry_points
from pathlib import Path

import pytest

import distlab as dl
from distlab.experiments.plugin import seed_of
from support.inner_pytest import PLUGIN, printed, replay_of, runner

pytest_plugins = ["pytester"]


@pytest.fixture
def run(pytester, monkeypatch):
    return runner(pytester, monkeypatch)


@pytest.mark.thorough
def test_a_project_without_distlab_loads_neither_numpy_nor_the_core(pytester, run):
    pytester.makepyfile(
        """
        import sys

        def test_it():
            assert "distlab.experiments.plugin" in sys.modules
            assert not {"numpy", "distlab._core"} & set(sys.modules)
        """
    )
    run(apart=True).assert_outcomes(passed=1)


def test_the_plugin_uses_no_private_name_of_pytest():
    folder = Path(dl.__file__).parent / "experiments"
    files = list(folder.rglob("*plugin*.py"))
    nodes = [it for file in files for it in ast.walk(ast.parse(file.read_text(encoding="utf-8")))]
    modules = [it.module or "" for it in nodes if isinstance(it, ast.ImportFrom)]
    modules += [name.name for it in nodes if isinstance(it, ast.Import) for name in it.names]
    attributes = [it for it in nodes if isinstance(it, ast.Attribute) and ast.unparse(it.value) != "self"]
    assert len(files) > 1 and not [it for it in modules if it.startswith("_pytest")]
    assert not [ast.unparse(it) for it in attributes if it.attr.startswith("_") and not it.attr.endswith("__")]


def imitate(pytester, monkeypatch, code):
    """Run ``code`` in the next pytest process before the plugin is loaded."""
    pytester.makepyfile(older=f"import pytest\n{code}")
    monkeypatch.setenv("PYTEST_ADDOPTS", "-p older")


@pytest.mark.slow
def test_the_plugin_works_with_the_hook_options_of_pluggy_1_0(pytester, run, monkeypatch):
    hookimpl = "lambda hookwrapper=False, tryfirst=False, trylast=False, new=pytest.hookimpl: new"
    options = "(hookwrapper=hookwrapper, tryfirst=tryfirst, trylast=trylast)"
    imitate(pytester, monkeypatch, f"pytest.hookimpl = {hookimpl}{options}")
    pytester.makepyfile("def test_plain(): pass\ndef test_seeded(dl_seed): assert False")
    result = run(apart=True)
    result.assert_outcomes(passed=1, failed=1)
    assert replay_of(result)


@pytest.mark.slow
def test_under_pytest_6_only_the_tests_that_use_the_plugin_fail(pytester, run, monkeypatch):
    imitate(pytester, monkeypatch, "del pytest.StashKey, pytest.Stash, pytest.Config, pytest.TestReport")
    pytester.makepyfile(
        "import pytest\ndef test_plain(): pass\ndef test_seeded(dl_seed): pass\n"
        "@pytest.mark.distlab(runs=2)\ndef test_marked(): pass"
    )
    result = run(apart=True)
    result.assert_outcomes(passed=1, errors=2)
    result.stdout.fnmatch_lines(["distlab's plugin needs pytest 7 or newer*"])


@pytest.mark.slow
@pytest.mark.skipif(not entry_points(group="pytest11", name="distlab"), reason="distlab is not installed")
def test_the_plugin_can_be_named_although_it_is_installed(pytester, run, monkeypatch):
    monkeypatch.delenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD")
    pytester.makepyfile("def test_it(dl_seed): pass")
    run(apart=True).assert_outcomes(passed=1)
    pytester.makeconftest(f"pytest_plugins = [{PLUGIN!r}]")
    pytester.runpytest_subprocess().assert_outcomes(passed=1)


@pytest.mark.slow
def test_groups_of_xdist_change_neither_the_seeds_nor_the_command(pytester, run):
    pytester.makepyfile(
        test_it="""
        import pytest

        @pytest.mark.xdist_group("raft")
        @pytest.mark.distlab(runs=3)
        def test_it(dl_seed):
            assert False

        @pytest.mark.distlab(200)
        def test_wrong(dl_seed):
            pass
        """
    )
    result = run("-n1", "--dist=loadgroup", plugins=["xdist"])
    result.assert_outcomes(failed=1, errors=1)
    result.stdout.fnmatch_lines(["*takes only the keyword runs=, got 200"])
    assert replay_of(result) == ["test_it.py::test_it", f"--dl-seed={seed_of('test_it.py::test_it', 0):#x}"]


WAITS = """
    import time
    import distlab as dl, pytest

    def test_it(dl_seed):
        print("run", dl_seed)
        raft, plan = dl.Raft(3, seed=dl_seed), dl.Plan()
        plan.at("1ms").crash("n0").at("2ms").crash("n1")
        plan.apply(raft)
        while raft.run_for("1s").has_leader() is {waits_while}:
            time.sleep(0.05)
        assert False
"""


@pytest.mark.slow
@pytest.mark.parametrize("func_only", [False, True])
def test_a_test_that_timed_out_is_not_run_again(pytester, run, func_only):
    pytester.makepyfile(WAITS.format(waits_while=False))
    result = run("-qs", "--timeout=2", f"-otimeout_func_only={func_only}", plugins=["timeout"])
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["reproduce: *", "fault plan, not shrunk because the test timed out:"])
    assert len(printed(result, "run")) == 1


@pytest.mark.slow
def test_a_hang_while_shrinking_does_not_let_the_timeout_end_the_process(pytester, run):
    pytester.makepyfile(WAITS.format(waits_while=True))
    result = run("--timeout=1.5", "--timeout-method=thread", plugins=["timeout"])
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["minimal failing fault plan*", "*n0 crashes", "*n1 crashes"])


@pytest.mark.slow
@pytest.mark.parametrize("method", ["signal", "thread"])
def test_a_timeout_applies_to_each_seed(pytester, run, method):
    pytester.makepyfile("import time\ndef test_it(dl_seed): time.sleep(0.1)")
    run("--dl-runs=30", "--timeout=2", f"--timeout-method={method}", plugins=["timeout"]).assert_outcomes(passed=1)


@pytest.mark.slow
def test_reruns_repeat_the_seed_that_failed(pytester, run):
    pytester.makepyfile(
        """
        import distlab as dl, pytest
        seeds, modules, attempts = [], [], []

        @pytest.fixture(scope="module", autouse=True)
        def shared():
            modules.append(1)
            yield
            print("module", "ends")

        @pytest.mark.flaky(reruns=2)
        @pytest.mark.distlab(runs=3)
        def test_flaky(dl_seed):
            seeds.append(dl_seed)
            assert len(seeds) != 2

        @pytest.mark.flaky(reruns=2)
        @pytest.mark.distlab(runs=3)
        def test_broken(dl_seed):
            attempts.append(dl.Raft(3, seed=dl_seed).nemesis("crash", until="3s"))
            assert not attempts[-1]

        def test_all():
            assert [seeds.index(it) for it in seeds] == [0, 1, 1, 3] and len(modules) == 1
            print("attempts", len(attempts))
        """
    )
    result = run("-qs", "--strict-markers", plugins=["reruns"])
    assert result.parseoutcomes().items() >= {"passed": 2, "failed": 1, "rerun": 3}.items()
    (attempts,) = printed(result, "attempts")
    result.stdout.fnmatch_lines([f"minimal failing fault plan, found in {int(attempts) - 3} runs:"])
    assert str(result.stdout).count("in plan.json") == 1 and printed(result, "module") == ["ends"]


@pytest.mark.thorough
def test_a_failure_that_only_mentions_a_timeout_is_shrunk(pytester, run):
    test = WAITS.format(waits_while=None).replace("assert False", "import pytest; pytest.fail('Timeout of a client')")
    pytester.makepyfile(test)
    assert len(printed(run("-qs"), "run")) > 1
