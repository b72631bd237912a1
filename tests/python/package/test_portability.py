"""Runs and saved files depend neither on the bytecode of a Python version nor on numpy's default integer."""

import ast
import builtins
import json
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from decimal import Decimal
from fractions import Fraction
from functools import partial
from pathlib import Path
from statistics import mean

import numpy as np
import pytest

import distlab as dl
from distlab._support import _platform
from distlab._usercode import digests
from distlab.mapreduce import registry
from distlab.mapreduce.stable_hash import stable_hash

# -- bytecode ---------------------------------------------------------------------------------------------


def scaled_by(factor):
    return lambda at, line: [(f"{word!r:>{factor}}", 1) for word in line.split()]


@dataclass
class Longer:
    least: int = 2

    def __call__(self, at, line):
        return [(word, 1) for word in line.split() if len(word) >= self.least]

    @classmethod
    def reduce(cls, word, ones):
        return len(ones)


FUNCTIONS = (scaled_by(1), scaled_by(2), scaled_by, Longer(), Longer.reduce, partial(max, 0), partial(Longer(), 1))


def test_digests_are_the_same_on_every_python():
    """``.ci/versions`` runs this on the newest Python too."""
    assert [digests.saved_name(it).partition(":")[2] for it in FUNCTIONS] == [
        "scaled_by.<locals>.<lambda>#source-4a073701",
        "scaled_by.<locals>.<lambda>#source-391d4e8b",
        "scaled_by#source-232d740a",
        "Longer#source-acc0d0c4",
        "Longer.reduce#source-8d9966f2",
        "max of 732bf99",
        "Longer#source-acc0d0c4 of afb40e08",
    ]
    experiments = (scaled_by(1), partial(scaled_by(1), mean), partial(Longer.__call__, 1))
    assert [digests.identity_of(it) for it in experiments] == [
        "88df108ee4df14f1",
        "0c1921ab8073e29d",
        "c33489728e63a7d6",
    ]


def test_the_name_of_a_builtin_does_not_depend_on_the_process(monkeypatch):
    before = digests.saved_name(partial(max, 0))
    monkeypatch.setattr(builtins, "_", "the last result of an interactive session", raising=False)
    assert digests.saved_name(partial(max, 0)) == before
    assert digests.saved_name(max) == "builtins:max"


def lambdas():
    return [lambda at, line: [(word, 1) for word in line.split()], lambda word, ones: sum(ones)]


def saved_with(monkeypatch, name_of):
    """Return a cluster that another process has saved, in which ``name_of`` named the functions."""
    with monkeypatch.context() as patch:
        patch.setattr(registry, "functions_by_name", registry.Registry())
        patch.setattr(registry, "saved_name", name_of)
        mr = dl.MapReduce(3, seed=1).install({"/in": "x y x"})
        assert mr.run_until(mr.submit(dl.Job(*lambdas()), "/in", "/out"))
    monkeypatch.setattr(registry, "functions_by_name", registry.Registry())
    return mr.save()


def test_lambdas_that_were_saved_by_their_bytecode_are_found_in_any_order(monkeypatch):
    saved = saved_with(monkeypatch, digests.bytecode_name)
    assert dl.load(saved, nodes=lambdas()[::-1]).jobs[0].output == [[("x", 2), ("y", 1)]]


def test_lambdas_with_the_bytecode_of_another_python_are_matched_in_order(monkeypatch):
    saved = saved_with(monkeypatch, lambda it: f"{digests.bytecode_name(it)}0")
    assert dl.load(saved, nodes=lambdas()).jobs[0].output == [[("x", 2), ("y", 1)]]
    with pytest.raises(dl.ParameterError, match="nodes: .*in this order"):
        dl.load(saved, nodes=lambdas()[:1]).jobs[0].output  # noqa: B018


def test_a_lambda_with_other_source_code_is_refused(monkeypatch):
    def other():
        return lambda word, ones: len(ones)

    saved, wrong = saved_with(monkeypatch, digests.saved_name), other()
    wrong.__qualname__ = lambdas()[1].__qualname__
    with pytest.raises(dl.ParameterError, match="nodes: expected the functions of saved jobs"):
        dl.load(saved, nodes=[lambdas()[0], wrong]).jobs[0].output  # noqa: B018


def test_a_sweep_resumes_from_a_file_that_identifies_its_lambda_by_bytecode(tmp_path):
    experiment, path = (lambda seed: seed), tmp_path / "rows.jsonl"
    with ThreadPoolExecutor(1) as executor:
        dl.sweep(experiment, {}, seeds=1, keep=path, executor=executor)
        head, row = map(json.loads, path.read_text().splitlines())
        assert head["identity"] != digests.digest_of(experiment, digests.all_parts)
        head |= {"distlab": "0.2.0", "identity": digests.digest_of(experiment, digests.all_parts)}
        row["result"] = 7
        path.write_text(f"{json.dumps(head)}\n{json.dumps(row)}\n")
        with pytest.warns(RuntimeWarning, match="started by distlab 0.2.0"):
            assert dl.sweep(experiment, {}, seeds=2, keep=path, executor=executor)["value"].tolist() == [7, 1]


SCRIPT = """
import concurrent.futures, dataclasses, sys, distlab as dl

@dataclasses.dataclass
class Longer:
    least: int
    def __call__(self, seed):
        print("run", seed)
        return seed + self.least

def more(by):
    return lambda at, line: [(word, by) for word in line.split()]

functions = [more(1), more(5), lambda word, ones: sum(ones), lambda word, ones: max(ones)]
with concurrent.futures.ThreadPoolExecutor(1) as executor:
    for name, experiment in (("a", Longer(1)), ("b", lambda seed: print("run", seed) or seed)):
        dl.sweep(experiment, {}, seeds=1, keep=name, executor=executor)
if sys.argv[1] == "save":
    mr = dl.MapReduce(4, seed=1).install({"/in": "x y x"})
    for at in (0, 1):
        mr.submit(dl.Job(functions[at], functions[at + 2]), "/in", f"/out{at}")
    mr.run_for("100ms").save("cluster")
else:
    print([it.output for it in dl.load("cluster", nodes=functions[::-1]).run_for("30s").jobs])
"""


@pytest.mark.skipif("DISTLAB_OTHER_PYTHON" not in os.environ, reason="needs a second Python, which .ci/versions names")
@pytest.mark.parametrize("order", [1, -1])
def test_clusters_and_sweeps_open_on_another_python(order, tmp_path):
    (tmp_path / "script.py").write_text(SCRIPT)
    pythons = [sys.executable, os.environ["DISTLAB_OTHER_PYTHON"]][::order]
    printed = [
        subprocess.check_output([python, "script.py", step], cwd=tmp_path, text=True)
        for python, step in zip(pythons, ("save", "load"), strict=True)
    ]
    assert printed == ["run 0\nrun 0\n", "[[[('x', 2), ('y', 1)]], [[('x', 5), ('y', 5)]]]\n"]


# -- numpy's default integer ------------------------------------------------------------------------------


@pytest.fixture
def int32_by_default(monkeypatch):
    """Imitate ``arange`` of numpy 1.26 on Windows."""
    arange = np.arange

    def narrow(*arguments, **options):
        found = arange(*arguments, **options)
        return found.astype(np.int32) if found.dtype == np.int64 and "dtype" not in options else found

    monkeypatch.setattr(np, "arange", narrow)


def test_clock_errors_do_not_overflow(int32_by_default):
    found = dl.clock_errors(dl.Raft(3, seed=1).skew("n0", drift_ppm=50), "5s", every="1s")
    assert found.time.tolist() == [0, 1, 2, 3, 4, 5]
    assert found.error[-1, 0] == pytest.approx(250e-6)


def test_sample_words_do_not_overflow(int32_by_default):
    words = dl.hashing.sample_keys("words").tolist()
    assert len(set(words)) == len(words) > 2**16


def test_no_range_of_default_integers_is_multiplied():
    def is_default_range(node):
        is_range = isinstance(node, ast.Call) and getattr(node.func, "attr", "") == "arange"
        return is_range and "dtype" not in [it.arg for it in node.keywords]

    sources = {path: path.read_text(encoding="utf-8") for path in Path(dl.__file__).parent.rglob("*.py")}
    assert not [
        f"{path}:{node.lineno}"
        for path, text in sources.items()
        if "arange(" in text
        for node in ast.walk(ast.parse(text))
        if isinstance(node, ast.BinOp) and isinstance(node.op, ast.Mult | ast.LShift | ast.Pow)
        if is_default_range(node.left) or is_default_range(node.right)
    ]


def test_floats_are_sorted_as_numpy_sorts_them_also_in_the_way_of_browsers(monkeypatch):
    monkeypatch.setattr(_platform, "_IN_BROWSER", True)
    values = np.append(np.random.default_rng(1).standard_cauchy(1000) ** 9, [0.0, -0.0, 5e-324, -1.7e308])
    assert np.array_equal(_platform.sort_floats(values.copy()), np.sort(values))


def test_partition_functions_see_the_hashes_of_64_bit_python():
    keys = [2**40, -(2**70), 0.1, ("a", (1, -1))]
    assert list(map(stable_hash, keys)) == [1099511627776, -512, 230584300921369408, 7738639656206431829]
    others = [np.int64(2**40), np.float32(0.5), Decimal("0.1"), Fraction(-1, 3), float("inf")]
    assert list(map(stable_hash, others)) == [2**40, 2**60, 2075258708292324556, -1537228672809129301, 314159]


def test_a_shared_array_of_int_has_64_bits(monkeypatch):
    dtype, dsm = np.dtype, dl.Dsm(2)
    monkeypatch.setattr(np, "dtype", lambda kind: dtype(np.int32 if kind is int else kind))
    assert dsm.array("a", 4, int).nbytes == 32
