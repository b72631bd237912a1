"""Sweeps: one row per run, the same rows on every executor, and resuming from a checkpoint file."""

import importlib.util
import inspect
import json
import os
import pickle
import subprocess
import sys
import textwrap
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from hashlib import sha256

import numpy as np
import pytest

import distlab as dl
from support import executors, sweeps
from support.paths import PYTHON_TESTS
from support.tiers import scaled


@pytest.fixture(autouse=True)
def _importable(monkeypatch):
    """Make the experiments importable in other processes."""
    monkeypatch.setenv("PYTHONPATH", os.pathsep.join([str(PYTHON_TESTS), os.environ.get("PYTHONPATH", "")]))


@pytest.mark.filterwarnings("ignore")  # the executors' own warnings
@pytest.mark.parametrize("name", [it for it in executors.EXECUTORS if "dask" not in it])
def test_every_executor_gives_the_same_rows(name):
    executors.assert_same_rows(name)


@pytest.mark.slow
@pytest.mark.parametrize("name", [it for it in executors.EXECUTORS if "dask" in it])
def test_dask_gives_the_same_rows(name):
    """Runs in a child process, since importing dask changes how exceptions are pickled in later tests."""
    if importlib.util.find_spec("distributed") is None:
        pytest.skip("dask is not installed")
    code = f"from support import executors; executors.assert_same_rows({name!r})"
    ran = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, timeout=300, check=False)
    assert ran.returncode == 0, ran.stderr


@pytest.mark.thorough
def test_a_sweep_uses_processes_by_default():
    found = dl.sweep(sweeps.several, {"x": [1, 2, 3]}, seeds=range(5))
    assert os.getpid() not in found["process"][found["error"] == ""]


def test_rows_are_ordered_by_point_and_seed_and_include_errors():
    found = dl.sweep(sweeps.several, {"x": [1, 2]}, seeds=[1, 0], executor=ThreadPoolExecutor(2))
    assert found["x"].tolist() == [1, 1, 2, 2] and found["seed"].tolist() == [1, 0, 1, 0]
    assert found["error"].tolist() == ["", "", "ValueError: two and one", ""] and len(found.errors) == 1
    assert found["word"].tolist() == ["odd", "odd", "", "even"]
    assert np.isnan(found["half"][2]) and found["half"][3] == 1.0
    assert found.results == ["half", "word", "process"] and "1 failed" in repr(found)
    assert "<table" in found._repr_html_()


@pytest.mark.thorough
def test_a_script_needs_no_guard(tmp_path):
    """With ``multiprocessing``, every worker would run the script again, without end."""
    script = tmp_path / "script.py"
    script.write_text(
        "import os, distlab as dl\n"
        "def mine(x, seed):\n    print('said')\n    return {'x2': 2 * x, 'process': os.getpid()}\n"
        "found = dl.sweep(mine, {'x': [1, 2]}, seeds=3)\n"
        "print('found', found['x2'].tolist(), found.errors)\n"
    )
    ran = subprocess.run([sys.executable, script], capture_output=True, text=True, timeout=100, check=True)
    assert "found [2, 2, 2, 4, 4, 4] []" in ran.stdout


@pytest.mark.thorough
def test_a_run_that_ends_its_process_is_a_row():
    found = dl.sweep(sweeps.deadly, {"x": [0, 1]}, seeds=30)
    assert found["error"][37] == "WorkerDied: the process ended with exit code 7"
    assert len(found.errors) == 1 and found["value"][59] == 30


@pytest.mark.parametrize("executor", [None, ThreadPoolExecutor(2)])
@pytest.mark.thorough
def test_a_run_that_exits_is_a_row(executor):
    found = dl.sweep(sweeps.leaving, {"x": [0, 1]}, seeds=3, executor=executor)
    assert found["error"].tolist() == ["", "SystemExit: 3", ""] * 2 and found["value"][5] == 3


def test_true_and_false_are_numbers_where_runs_have_failed():
    whole, found = (dl.sweep(sweeps.even, {"x": [1]}, seeds=seeds, executor=ThreadPoolExecutor(1)) for seeds in (3, 5))
    assert whole["value"].dtype == bool and found["value"].tolist() == pytest.approx([1, 0, 1, np.nan, 1], nan_ok=True)


def test_numpy_results_become_plain_values_also_on_disk(tmp_path):
    options = {"keep": tmp_path / "runs.jsonl", "executor": ThreadPoolExecutor(1)}
    first, again = (dl.sweep(sweeps.of_numpy, seeds=2, **options) for _ in range(2))
    assert list(first) == ["seed", "whole", "real", "flag", "many", "seed_", "error"]
    for name, column in first.items():
        assert column.tolist() == again[name].tolist() and column.dtype == again[name].dtype
    assert [first[name].dtype.kind for name in ("whole", "real", "flag", "many")] == ["i", "f", "b", "U"]


def test_a_sweep_is_a_dict_of_columns():
    found = dl.sweep(sweeps.square, {"x": [1, 2]}, seeds=3, executor=ThreadPoolExecutor(1))
    assert list(found) == ["x", "seed", "value", "error"] and found.columns is found
    again = pickle.loads(pickle.dumps(found))
    assert repr(again) == repr(found) and again.grid == {"x": [1, 2]}


@pytest.mark.thorough
def test_functions_of_a_notebook_run_too():
    factor = 3
    found = dl.sweep(lambda x, seed: factor * x, {"x": [1, 2]}, seeds=2)
    assert found["value"].tolist() == [3, 3, 6, 6]


def test_a_sweep_converts_to_a_data_frame():
    found = dl.sweep(sweeps.square, {"x": [1, 2]}, seeds=3, executor=ThreadPoolExecutor(1))
    for library in ("pandas", "polars"):
        pytest.importorskip(library)
        assert found.frame(library).shape == (6, 4)
    assert np.isnan(
        dl.sweep(sweeps.gap, {"x": [1.5]}, seeds=2, executor=ThreadPoolExecutor(1))["value"].astype(float)
    ).all()


def test_rows_of_a_built_in_experiment_are_reproducible():
    grid = {"timeout": [("50ms", "100ms"), ("150ms", "300ms")], "nodes": [3, 5]}
    found = dl.sweep(dl.election_times, grid, seeds=range(50))
    assert found.runs == 200 and not found.errors
    one = dl.sweep(dl.election_times, {"timeout": [("150ms", "300ms")], "nodes": [3]}, seeds=[17])
    assert one["value"][0] == found["value"][100 + 17]
    bad = dl.sweep(dl.election_times, {"nodes": [1, 3]}, seeds=2)
    assert [bool(it) for it in bad["error"]] == [True, True, False, False]


def test_completed_runs_are_not_repeated(tmp_path):
    path = tmp_path / "runs.jsonl"
    options = {"keep": path, "executor": ThreadPoolExecutor(1)}
    first = dl.sweep(sweeps.several, {"x": [1, 2]}, seeds=2, **options)
    lines = path.read_text().splitlines()
    assert len(lines) == 5 and json.loads(lines[1])["at"] == {"x": 1}
    path.write_text("\n".join(lines[:4]) + '\n{"at": {"x"')  # as if the power failed in the middle of a row
    again = dl.sweep(sweeps.several, {"x": [1, 2, 3]}, seeds=3, **options)
    assert again.runs == 9 and len(path.read_text().splitlines()) == 10
    assert [it for it in again["error"].tolist() if it] == first.errors
    for row in range(2):
        assert again["word"][row] == first["word"][row]
    whole = dl.sweep(sweeps.several, {"x": [1, 2, 3]}, seeds=3, keep=path, executor=None)
    assert whole["half"].tolist() == pytest.approx(again["half"].tolist(), nan_ok=True)


def test_failed_runs_are_repeated(tmp_path):
    path, full, made = tmp_path / "runs.jsonl", tmp_path / "full", []

    def write(x, seed):
        made.append((x, seed))
        if seed == 1 and full.exists():
            raise OSError("no space left")
        return x * seed

    options = {"keep": path, "executor": ThreadPoolExecutor(1)}
    full.touch()
    assert len(dl.sweep(write, {"x": [1, 2]}, seeds=2, **options).errors) == 2
    full.unlink()
    for _ in range(2):
        found = dl.sweep(write, {"x": [1, 2]}, seeds=2, **options)
        assert found["value"].tolist() == [0, 1, 0, 2] and not found.errors
    assert made == [(1, 0), (1, 1), (2, 0), (2, 1), (1, 1), (2, 1)]


class Times:
    """An experiment that is an object, or a method of one."""

    def __init__(self, factor):
        self.factor = factor

    def __call__(self, x, seed):
        return self.factor * x

    def again(self, x, seed):
        return self(x, seed)


def times(factor, x, seed):
    return factor * x


def minus(factor, x, seed):
    return -factor * x


def around(factor):
    def inner(x, seed):
        return factor * x

    return inner


def without_source(factor):
    space = {}
    exec(f"def inner(x, seed): return {factor} * x", space)
    return space["inner"]


@pytest.mark.parametrize(
    "make",
    [lambda it: partial(times, it), around, Times, lambda it: Times(it).again, without_source],
    ids=["partial", "closure", "object", "method", "without source"],
)
def test_the_identity_of_an_experiment_includes_captured_values(make, tmp_path):
    path, options = tmp_path / "runs.jsonl", {"executor": ThreadPoolExecutor(1)}
    first = dl.sweep(make(10), {"x": [1, 2]}, keep=path, **options)
    again = dl.sweep(make(10), {"x": [1, 2, 3]}, keep=path, **options)
    assert first["value"].tolist() == [10, 20] and again["value"].tolist() == [10, 20, 30]
    for other in (make(11), partial(minus, 10)):
        with pytest.raises(dl.ParameterError, match="keep: .*same experiment"):
            dl.sweep(other, {"x": [1, 2]}, keep=path, **options)


@pytest.mark.slow
def test_an_experiment_is_the_same_in_every_process(tmp_path):
    """The identity depends neither on the order of sets of strings nor on the seeds beside a lambda."""
    script = """
import sys, distlab as dl
def quorums(groups):
    return lambda x, seed: len(groups) * x
found = quorums({frozenset(it) for it in (("a", "b"), ("b", "c"), ("c", "d"))})
print(dl.sweep(found, {"x": [1]}, keep=sys.argv[1], seeds=%s)["value"].tolist())
"""
    for seeds in scaled((1, 2), (1, 2, 3)):
        command = [sys.executable, "-c", script % seeds, tmp_path / "runs.jsonl"]
        ran = subprocess.run(command, capture_output=True, text=True, timeout=100, check=True)
        assert ran.stdout == f"{[3] * seeds}\n"


@pytest.mark.thorough
def test_files_that_know_only_the_text_of_an_experiment_are_continued(tmp_path):
    path, code = tmp_path / "runs.jsonl", sha256(inspect.getsource(sweeps.square).encode()).hexdigest()[:16]
    head = {"format": "distlab sweep 1", "distlab": "0.2.0", "experiment": "support.sweeps.square", "code": code}
    path.write_text(json.dumps(head) + '\n{"at": {"x": 1}, "seed": 0, "result": 77}\n')
    with pytest.warns(RuntimeWarning, match="started by distlab 0.2.0"):
        assert dl.sweep(sweeps.square, {"x": [1, 2]}, keep=path)["value"].tolist() == [77, 4]
    path.write_text(json.dumps(head | {"code": "0"}) + "\n")
    with pytest.raises(dl.ParameterError, match="code or a captured value has changed"):
        dl.sweep(sweeps.square, {"x": [1]}, keep=path)


def test_the_file_of_another_experiment_is_rejected(tmp_path):
    path = tmp_path / "runs.jsonl"
    dl.sweep(sweeps.square, {"x": [1]}, keep=path, executor=ThreadPoolExecutor(1))
    with pytest.raises(dl.ParameterError, match="keep: .*another|keep: .*same experiment"):
        dl.sweep(sweeps.several, {"x": [1]}, keep=path)
    path.write_text("something else\n")
    with pytest.raises(dl.SaveFileError):
        dl.sweep(sweeps.square, {"x": [1]}, keep=path)


@pytest.mark.thorough
def test_a_sweep_resumes_after_ctrl_c(tmp_path):
    path = tmp_path / "runs.jsonl"
    script = textwrap.dedent(f"""
        import pathlib, signal, threading, time
        import distlab as dl
        from support import sweeps

        def press_ctrl_c(path):
            while not (path.exists() and len(path.read_text().splitlines()) > 6):
                time.sleep(0.01)
            signal.raise_signal(signal.SIGINT)

        if __name__ == "__main__":
            threading.Thread(target=press_ctrl_c, args=[pathlib.Path({str(path)!r})], daemon=True).start()
            dl.sweep(sweeps.slow, {{"seconds": [0.05]}}, seeds=2_000, keep={str(path)!r})
    """)
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join([str(PYTHON_TESTS), os.environ.get("PYTHONPATH", "")])}
    process = subprocess.Popen([sys.executable, "-c", script], env=environment, stderr=subprocess.PIPE, text=True)
    _, said = process.communicate(timeout=60)
    assert "KeyboardInterrupt" in said
    done = path.read_text().count("\n") - 1
    assert 5 <= done < 2_000
    found = dl.sweep(sweeps.slow, {"seconds": [0.05]}, seeds=done, keep=path)
    assert found["value"].tolist() == list(range(done))


def test_means_and_surfaces_are_drawn():
    grid = {"timeout": [("50ms", "100ms"), ("150ms", "300ms")], "nodes": [3, 5, 7]}
    found = dl.sweep(dl.election_times, grid, seeds=30)
    ax = found.plot(x="nodes", y="value", by="timeout")
    means = found["value"].reshape(2, 3, 30).mean(axis=2)
    assert [line.get_ydata().tolist() for line in ax.lines] == [pytest.approx(it.tolist()) for it in means]
    assert [it.get_text() for it in ax.get_legend().get_texts()] == ["timeout 50ms-100ms", "timeout 150ms-300ms"]
    surface = found.plot(x="timeout", y="nodes")
    assert len(surface.texts) == 6
    for wrong in (
        {"x": "value"},
        {"x": "nodes", "y": "nothing"},
        {"x": "nodes", "by": "seed"},
        {"x": "nodes", "y": "nodes"},
    ):
        with pytest.raises(dl.ParameterError):
            found.plot(**wrong)


def test_invalid_arguments_are_rejected_by_name():
    for grid in ({"x": []}, {"seed": [1]}):
        with pytest.raises(dl.ParameterError, match="grid"):
            dl.sweep(sweeps.square, grid)
    for grid in ([1], {"x": "abc"}, {"x": 5}):
        with pytest.raises(dl.ParameterTypeError, match="grid"):
            dl.sweep(sweeps.square, grid)
    for seeds in ([], [1, 1], [-1], [True], 0):
        with pytest.raises(dl.ParameterError, match="seeds"):
            dl.sweep(sweeps.square, {"x": [1]}, seeds=seeds)
    with pytest.raises(dl.ParameterTypeError, match="experiment"):
        dl.sweep(5)
    for experiment in (sweeps.square, dl.election_times, lambda y, z: y):
        with pytest.raises(dl.ParameterTypeError, match="takes y, seed by name"):
            dl.sweep(experiment, {"y": [1]})
    with pytest.raises(dl.ParameterTypeError, match="executor"):
        dl.sweep(sweeps.square, {"x": [1]}, executor=5)
    with pytest.raises(dl.ParameterError, match="executor"):
        dl.sweep(dl.election_times, executor=ThreadPoolExecutor(1))


@pytest.mark.parametrize("library", ["pandas", "polars"])
def test_a_data_frame_has_all_columns_whatever_they_are_called(library):
    grid, result = {"kinds": ["crash", "loss"], "error": [0.5]}, {"names": 1, "labels": 2, "seed": 3, "seed_": 4}
    found = dl.sweep(lambda kinds, error, seed: result, grid, executor=ThreadPoolExecutor(1))
    for frame in (found.frame(library), pytest.importorskip(library).DataFrame(found.copy())):
        assert list(frame.columns) == ["kinds", "error_", "seed", "names", "labels", "seed__", "seed_", "error"]
    assert [found[it][0] for it in ("error_", "seed__", "seed_")] == [0.5, 3, 4]
