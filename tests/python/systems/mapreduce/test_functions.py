"""Users' MapReduce functions are called once per task, and their exceptions reach the caller."""

import functools
import random
import subprocess
import sys
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

import distlab as dl
from support.jobs import total, words
from support.paths import PYTHON_TESTS


def run(job: dl.Job, files: Any = None, seed: int = 1, **options: Any) -> dl.JobOp:
    mr = dl.MapReduce(nodes=4, seed=seed).install({"/a": "a bb ccc"} if files is None else files)
    op = mr.submit(job, "/*", "/out", **options)
    assert mr.run_until(op, timeout="1h")
    return op


# -- exceptions -------------------------------------------------------------------------------------------


def first_capital(at: int, line: str) -> Any:
    """Raise StopIteration from a plain function. In a generator, Python would turn it into a RuntimeError."""
    return [(next(it for it in line.split() if it[0].isupper()), 1)]


def raising(*_: Any) -> Any:
    raise StopIteration("nothing")


TEXTS = {"/a": "The dog", "/b": "no capital", "/c": "A cat"}


def test_stop_iteration_does_not_truncate_the_results() -> None:
    jobs = [
        dl.Job(first_capital),
        dl.Job(words, raising),
        dl.Job(words, total, combine=raising),
        dl.Job(words, total, partition=raising),
    ]
    for job in jobs:
        for call in (job.local, functools.partial(run, job)):
            with pytest.raises(StopIteration) as error:
                call(TEXTS)
            assert error.value.__notes__
    for kind in (ThreadPoolExecutor, ProcessPoolExecutor):
        with kind(1) as executor, pytest.raises(StopIteration):
            jobs[0].local(TEXTS, executor=executor)
    skipping = dl.Job(first_capital, skip_bad_records=True)
    assert skipping.local(TEXTS).output == run(skipping, TEXTS).output == [[("A", 1), ("The", 1)]]


def test_a_partition_function_that_raises_names_the_key_and_is_skipped() -> None:
    def place(word: str) -> int:
        return {"x": 0, "y": 1}[word]

    with pytest.raises(KeyError) as error:
        dl.Job(words, total, partition=place, reduces=2).local({"t": "x y z z"})
    assert error.value.__notes__ == ["in the partition of key 'z'", "in map task 0 (t, chunk 0)"]
    found = dl.Job(words, total, partition=place, reduces=2, skip_bad_records=True).local({"t": "x y z z"})
    assert found.output == [[("x", 1)], [("y", 1)]]
    assert found.counters["skipped_records"] == 2


def test_a_table_has_partitions_of_nested_lists() -> None:
    job = dl.Job(lambda at, line: [([1, [2]], line)], partition={(1, (2,)): 1}, reduces=2)
    assert job.local({"t": "x"}).output == [[], [([1, [2]], "x")]]
    with pytest.raises(dl.ParameterError, match=r"partition: .*none for \[3, \[4\]\]"):
        dl.Job(lambda at, line: [([3, [4]], line)], partition={(1, (2,)): 1}, reduces=2).local({"t": "x"})


def test_a_replay_omits_submissions_that_raised() -> None:
    def interrupted(at: int, line: str) -> Any:
        raise KeyboardInterrupt

    mr = dl.MapReduce(3, seed=1).install({"/a": "x y"})
    for function, kind in ((interrupted, KeyboardInterrupt), (lambda at, line: 1 // 0, ZeroDivisionError)):
        with pytest.raises(kind):
            mr.submit(dl.Job(function), "/a", "/out")
    with pytest.raises(ZeroDivisionError):
        mr.run_until(lambda: 1 // 0)
    assert mr.run_until(mr.submit(dl.Job("word_count"), "/a", "/out"))
    assert mr.again().fingerprint == mr.fingerprint


# -- calls ------------------------------------------------------------------------------------------------


def test_maps_and_reduces_are_called_once_for_all_forks() -> None:
    calls = {"map": 0, "reduce": 0}

    def noted(at: int, line: str) -> Any:
        calls["map"] += 1
        return words(at, line)

    def added(word: str, ones: list[int]) -> int:
        calls["reduce"] += 1
        return sum(ones)

    books = {f"/{number}": f"w{number % 5} w{number % 3}" for number in range(12)}
    origin = dl.MapReduce(nodes=4).install(books)
    origin.submit(dl.Job(noted, added, reduces=3), "/*", "/out")
    for seed in range(30):
        mr = origin.fork(seed=seed)
        mr.at("1.5s").crash(mr.machines[seed % 4])
        assert mr.run_until(mr.jobs[0], timeout="1h") and any(mr.jobs[0].output)
    keys = 5
    assert calls == {"map": len(books) + 1, "reduce": keys + 1}, "each once, and one again"


LEAST = 1


@functools.cache
def least() -> int:
    return LEAST


def by_cache(at: int, line: str) -> Any:
    return [(word, 1) for word in line.split() if len(word) >= least()]


def by_globals(at: int, line: str) -> Any:
    return [(word, 1) for word in line.split() if len(word) >= globals()["LEAST"]]


def by_import(at: int, line: str) -> Any:
    import least_of_all

    return [(word, 1) for word in line.split() if least_of_all.keeps(word)]


def wrapped(limit: int) -> Callable[..., Any]:
    """Return a function that carries the name of a standard library function."""

    @functools.wraps(functools.reduce)
    def by_wrapper(at: int, line: str) -> Any:
        return [(word, 1) for word in line.split() if len(word) >= limit]

    return by_wrapper


def test_a_submission_sees_changed_dependencies(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    (tmp_path / "least_of_all.py").write_text("LEAST = 1\ndef keeps(word):\n    return len(word) >= LEAST\n")
    monkeypatch.syspath_prepend(tmp_path)
    (limit := tmp_path / "limit").write_text("1")

    def by_file(at: int, line: str) -> Any:
        return [(word, 1) for word in line.split() if len(word) >= int(limit.read_text())]

    functions = (by_cache, by_globals, by_import, by_file)
    assert [len(run(dl.Job(it)).output[0]) for it in functions] == [3] * 4
    monkeypatch.setattr(sys.modules[__name__], "LEAST", 3)
    monkeypatch.setattr(sys.modules["least_of_all"], "LEAST", 3)
    least.cache_clear()
    limit.write_text("3")
    assert [len(run(dl.Job(it)).output[0]) for it in functions] == [1] * 4
    least.cache_clear()
    assert [len(run(dl.Job(wrapped(it))).output[0]) for it in (1, 3)] == [3, 1]


def test_a_function_may_fill_a_cache_of_its_own() -> None:
    @functools.cache
    def upper(word: str) -> str:
        return word.upper()

    def shouted(at: int, line: str) -> Any:
        return [(upper(word), 1) for word in line.split()]

    assert run(dl.Job(shouted)).output == run(dl.Job(shouted), seed=2).output == [[("A", 1), ("BB", 1), ("CCC", 1)]]
    assert upper.cache_info().misses == 3


# -- executors and threads --------------------------------------------------------------------------------


def test_submit_accepts_an_executor() -> None:
    files = {f"/{number}": f"a b{number % 3} c" for number in range(8)}
    here = run(dl.Job(words, total, combine=total, reduces=3), files)
    for kind in (ProcessPoolExecutor, ThreadPoolExecutor):
        with kind(2) as executor:
            there = run(dl.Job(words, total, combine=total, reduces=3), files, executor=executor)
        assert (there.output, there.counters) == (here.output, here.counters)


def test_threads_draw_the_same_random_numbers() -> None:
    def drawn(at: int, line: str) -> Any:
        first = random.random()
        sum(range(2_000))
        yield "k", [first, random.random()]

    job = dl.Job(drawn, lambda key, values: values, deterministic=False)
    files = {f"f{number}": "line\n" * 60 for number in range(8)}
    expected, before = job.local(files).output, random.getstate()
    with ThreadPoolExecutor(4) as executor:
        assert [job.local(files, executor=executor).output for _ in range(3)] == [expected] * 3
    assert random.getstate() == before


def test_four_attempts_may_fail() -> None:
    """By default a task gets four attempts, and the exception of the fourth reaches the caller."""
    job = dl.Job(words, deterministic=False)
    for failures, works in ((3, True), (4, False)):
        left = [failures]

        def unlucky(at: int, line: str, left: list[int] = left) -> Any:
            if left[0]:
                left[0] -= 1
                raise OSError("unlucky")
            return [(line, 1)]

        job = dl.Job(unlucky, deterministic=False)
        if works:
            assert job.local({"t": "x"}).output == [[("x", 1)]]
        else:
            with pytest.raises(OSError, match="unlucky"):
                job.local({"t": "x"})


# -- in other processes -----------------------------------------------------------------------------------


@pytest.mark.thorough
def test_functions_are_given_to_a_saved_cluster_in_another_process(tmp_path: Path) -> None:
    mr = dl.MapReduce(4, seed=1).install({"/a": "x y x"})
    op = mr.submit(dl.Job(words, total), "/a", "/out")
    (tmp_path / "saved").write_bytes(mr.run_for("0.5s").save())
    code = f"""
import sys, distlab as dl
sys.path.insert(0, {str(PYTHON_TESTS)!r})
{{names}}
mr = dl.load({str(tmp_path / "saved")!r}, nodes=[words, total])
print(mr.run_until(mr.jobs[0]), mr.jobs[0].output)
"""
    assert mr.run_until(op)
    here = "def words(at, line):\n    return [(it, 1) for it in line.split()]\ntotal = lambda word, ones: sum(ones)"
    for names in (
        "from support.jobs import words, total",
        f"from support.jobs import total\n{here.partition('total')[0]}",
    ):
        told = subprocess.run(
            [sys.executable, "-c", code.format(names=names)], capture_output=True, text=True, check=False
        )
        assert (told.stdout, told.stderr) == (f"True {op.output}\n", "")


class Longer:
    """A callable object with state."""

    def __init__(self, least: int) -> None:
        self.least = least

    def __call__(self, at: int, line: str) -> Any:
        return [(word, 1) for word in line.split() if len(word) >= self.least]

    def method(self, at: int, line: str) -> Any:
        return self(at, line)


def test_saved_jobs_have_objects_of_their_own() -> None:
    mr = dl.MapReduce(4, seed=1).install({"/a": "a bb ccc"})
    functions = (Longer(1), Longer(3), Longer(1).method, Longer(3).method)
    ops = [mr.submit(dl.Job(it), "/a", f"/out{number}") for number, it in enumerate(functions)]
    assert all(map(mr.run_until, ops))
    assert [len(it.output[0]) for it in ops] == [3, 1, 3, 1]
    assert [it.output for it in dl.load(mr.save()).jobs] == [it.output for it in ops]
