"""Local MapReduce jobs: known answers and invalid input."""

import inspect
from collections import Counter
from dataclasses import replace
from typing import Any

import pytest

import distlab as dl
from distlab.mapreduce import inputs, tasks
from distlab.mapreduce import job as jobs_module
from support.jobs import CASES, compare, local_rounds, total, words


def test_mapreduce_cases():
    for case in CASES["jobs"]:
        runs = local_rounds(case)
        assert len(runs) == len(case["expect"])
        for run, expected in zip(runs, case["expect"], strict=True):
            compare(case, run, expected)
        for name in {it["without_skip"] for it in case["rounds"] if "without_skip" in it}:
            with pytest.raises(Exception, match=".") as error:
                local_rounds(case, skip=False)
            assert type(error.value).__name__ == name
            assert any("record" in it for it in error.value.__notes__)


# -- jobs in this process ---------------------------------------------------------------------------------


def test_every_line_has_one_task():
    """This holds for every chunk size, also if a chunk ends inside a character or right after a line break."""
    text = "one\n\ntwo é\r\n日本 three\n\n\nfour 🙂\nfive".encode()
    job = dl.Job(lambda at, line: [(at, line)], reduces=3)
    begins = [0, *(at + 1 for at, byte in enumerate(text) if byte == 10)]
    for text_ in (text, text + b"\n"):
        lines = text_.decode().replace("\r\n", "\n").splitlines()
        expected = list(zip(begins, lines, strict=False))
        for size in range(1, len(text_) + 2):
            run = job.local({"t": text_}, chunk_size=size)
            assert sorted(pair for part in run.output for pair in part) == expected, size
            assert len(run.records) == -(-len(text_) // size)


@pytest.mark.parametrize(
    ("rule", "instead"),
    [
        ('data.find(b"\\n", start - 1)', 'data.find(b"\\n", start)'),  # skips a line that starts exactly at the chunk
        ("len(data) if end < 0 else end", "stop"),  # cuts off a line at the end of the chunk
    ],
)
def test_mutations_of_line_splitting_are_detected(monkeypatch, rule, instead):
    """Each mutation of the splitting code makes the previous test fail."""
    source = inspect.getsource(inputs._lines)
    assert source.count(rule) == 1
    scope = vars(inputs).copy()
    exec("from __future__ import annotations\n" + source.replace(rule, instead), scope)
    monkeypatch.setattr(inputs, "_lines", scope["_lines"])
    with pytest.raises((AssertionError, UnicodeDecodeError)):
        test_every_line_has_one_task()


def initials(word, ones):
    """A combiner that changes the keys."""
    yield word[0], sum(ones)


def test_combiner_output_is_partitioned_by_its_new_keys(monkeypatch):
    text = {"a": "apple avocado", "b": "almond beet", "c": "bean apricot"}
    job = dl.Job(words, total, combine=initials, reduces=7)
    expected = [("a", 4), ("b", 2)]
    assert sorted(pair for part in job.local(text).output for pair in part) == expected

    def combined_in_place(program, split, seed=None):
        """A wrong map task, which combines after partitioning and does not repartition."""
        made = tasks.map_task(replace(program, combine=None), split, seed)
        pieces = [tasks._folded(program, "combine", it, Counter()) for it in made.pieces]
        return tasks.Mapped(pieces, made.counters)

    monkeypatch.setattr(jobs_module, "map_task", combined_in_place)
    monkeypatch.setattr("distlab.mapreduce.checks.map_task", combined_in_place)
    found = sorted(pair for part in job.local(text).output for pair in part)
    assert len(found) > len(expected), "a key is reduced twice"


def test_keys_are_sorted_and_values_keep_the_input_order():
    keys = ["b", 2, None, [1, "a"], 1.5, b"a", "a", True, 1, 1.0, [1], "é"]
    job = dl.Job(lambda key, value: [(key, value)])
    (part,) = job.local([(key, at) for at, key in enumerate(keys)]).output
    assert repr([key for key, _ in part]) == repr([None, 1, 1.0, True, 1.5, 2, "a", "b", "é", b"a", [1], [1, "a"]])
    files = {"b": "x 3\ny 4", "a": "x 1\nx 2"}
    job = dl.Job(lambda at, line: [tuple(line.split())], lambda key, values: values)
    assert job.local(files).output == [[("x", ["1", "2", "3"]), ("y", ["4"])]]
    job = dl.Job(lambda at, line: [(0, -int(line.split()[1]))], lambda key, values: values, sort_values=True)
    assert job.local(files).output == [[(0, [-4, -3, -2, -1])]]


def test_yielded_values_are_copied():
    """Modifying a list after it was yielded does not change the output."""

    def growing(at, line):
        seen = []
        for word in line.split():
            seen.append(word)
            yield "seen", seen
            yield "deep", {"seen": seen}

    (part,) = dl.Job(growing, lambda key, values: values).local({"t": "a b"}).output
    assert part == [("deep", [{"seen": ["a"]}, {"seen": ["a", "b"]}]), ("seen", [["a"], ["a", "b"]])]


def test_partitions_are_a_function_or_a_table():
    text = {"t": "to be or not to be"}
    plain = dl.Job(words, total, reduces=3).local(text).output
    assert [len(it) for it in plain] != [4, 0, 0]
    for partition in (
        lambda key: len(key) - 2,
        {"to": 0, "be": 0, "or": 0, "not": 1},
        lambda key, reduces: key == "not",
    ):
        found = dl.Job(words, total, reduces=3, partition=partition).local(text).output
        assert found == [[("be", 2), ("or", 1), ("to", 2)], [("not", 1)], []]


def test_an_executor_gives_the_same_result():
    from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor

    files = {str(at): f"a b{at % 3} c" for at in range(20)}
    job = dl.Job(words, total, combine=total, reduces=3)
    for kind in (ProcessPoolExecutor, ThreadPoolExecutor):
        with kind(2) as executor:
            run = job.local(files, executor=executor)
        assert (run.output, run.counters) == (job.local(files).output, job.local(files).counters)


def test_a_failed_record_leaves_no_trace():
    def amounts(at, line):
        dl.mapreduce.count("lines")
        yield line[0], 1
        yield line[0], int(line[1:])

    def largest(key, values):
        dl.mapreduce.count("keys")
        assert key != "b"
        return max(values)

    run = dl.Job(amounts, largest, skip_bad_records=True).local({"t": "a3\nax\nb2\nc9"})
    assert run.output == [[("a", 3), ("c", 9)]]
    assert run.counters == {
        "keys": 2,
        "lines": 3,
        "map_input_records": 3,
        "map_output_records": 6,
        "reduce_input_groups": 2,
        "reduce_input_records": 4,
        "reduce_output_records": 2,
        "skipped_records": 3,
    }


def test_nondeterministic_functions_get_seeded_random_numbers():
    import random

    job = dl.Job(lambda at, line: [(line, random.random())], deterministic=False)
    before = random.getstate()
    assert job.local({"t": "a\nb"}).output == job.local({"t": "a\nb"}).output
    assert random.getstate() == before


def refusals() -> list[Any]:
    text, pairs = {"t": "a b"}, dl.ParameterTypeError
    state = iter(range(10**6))
    return [
        (lambda: dl.Job(words, total, reduces=0), dl.ParameterError, "reduces: .*1"),
        (lambda: dl.Job(3), pairs, "map: expected a function that yields pairs"),
        (lambda: dl.Job(words, 3), pairs, "reduce"),
        (lambda: dl.Job(words, partition=3), pairs, "partition"),
        (lambda: dl.Job(words, format="csv"), dl.ParameterError, "format"),
        (lambda: dl.Job(lambda at, line: None).local(text), pairs, "map: expected a function that yields pairs"),
        (lambda: dl.Job(lambda at, line: line.split()).local(text), pairs, "map: .*got 'a'"),
        (lambda: dl.Job(lambda at, line: [line]).local({"t": "ab"}), pairs, "map: .*got 'ab'"),
        (lambda: dl.Job(words, lambda key, values: print(end="")).local(text), pairs, "reduce.*got None"),
        (lambda: dl.Job(lambda at, line: [({}, 1)]).local(text), dl.ParameterError, "map: expected keys that can be"),
        (lambda: dl.Job(lambda at, line: [(float("nan"), 1)]).local(text), dl.ParameterError, "map: expected keys"),
        (lambda: dl.Job(lambda at, line: [(1, print)]).local(text), dl.SerializationError, "value of map: expected"),
        (lambda: dl.Job(words, partition=lambda key: 5, reduces=2).local(text), dl.ParameterError, "0 to 1.*5 for 'a'"),
        (lambda: dl.Job(words, partition=lambda key: "x").local(text), pairs, "partition.*'x' for 'a'"),
        (lambda: dl.Job(words, partition={"a": 0}).local(text), dl.ParameterError, "partition.*none for 'b'"),
        (
            lambda: dl.Job(lambda at, line: [(next(state), 1)]).local(text),
            dl.ParameterError,
            "map: .*deterministic=False",
        ),
        (lambda: dl.Job(words).local("text"), pairs, "data"),
        (lambda: dl.Job(words).local({"t": 3}), pairs, "data"),
        (lambda: dl.Job(words).local(["abc"]), pairs, r"data\[0\]: expected a pair"),
        (lambda: dl.Job(words).local({"t": "no pairs"}, format="pairs"), dl.ParameterError, "JSON list"),
        (lambda: dl.Job(words).local(text, chunk_size=0), dl.ParameterError, "chunk_size"),
        (lambda: dl.Job(words).local(text, executor=3), pairs, "executor"),
        (lambda: dl.mapreduce.count("map_input_records"), dl.ParameterError, "name"),
        (lambda: dl.mapreduce.count("x", 1.5), pairs, "by"),
    ]


@pytest.mark.parametrize("number", range(len(refusals())))
def test_invalid_jobs_are_rejected(number):
    call, kind, words_ = refusals()[number]
    with pytest.raises(kind, match=words_):
        call()


def test_exceptions_name_the_task_and_record():
    def divide(at, line):
        yield line, 1 // len(line)

    with pytest.raises(ZeroDivisionError) as error:
        dl.Job(divide).local({"f": "a\n\nb"})
    assert error.value.__notes__ == ["in map task 0 (f, chunk 0), record 2: b''"]
    with pytest.raises(ZeroDivisionError) as error:
        dl.Job(words, lambda word, ones: 1 // 0).local({"f": "a"})
    assert error.value.__notes__ == ["in key 'a'", "in reduce task 0"]
