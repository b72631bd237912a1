"""The file of a sweep: a row is used only for the value that it was made with, and no finished row is lost."""

import dataclasses
import enum
import json
import math
import os
import random
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import numpy as np
import pytest

import distlab as dl
from support.platforms import exists
from support.scripts import run_script
from support.system import disk_full_at

CALLS = []


def counted(x, seed):
    """Return a number that no other run returns."""
    CALLS.append(seed)
    return len(CALLS)


def echo(x, seed):
    CALLS.append(seed)
    return x


@pytest.fixture
def kept(tmp_path):
    """A function that sweeps over values with the file ``kept.path``, and returns the results."""

    def sweep(*values, experiment=counted, seeds=1, **options):
        with ThreadPoolExecutor(1) as pool:
            found = dl.sweep(experiment, {"x": values}, seeds, keep=sweep.path, executor=pool, **options)
        return found["value"].tolist()

    sweep.path = tmp_path / "runs.jsonl"
    CALLS.clear()
    return sweep


def spike(height):
    return np.where(np.arange(2_000) == 1_000, height, 0.0)


def kind(number):
    class Kind:
        delay = number

    return Kind


@dataclasses.dataclass
class Hidden:
    secret: int = dataclasses.field(repr=False)


@dataclasses.dataclass(frozen=True)
class Shown:
    size: int


class Named:
    def __init__(self, size):
        self.size = size

    def __repr__(self):
        return "Named()"


class Level(enum.IntEnum):
    LOW = 1


def words(at, line):
    yield line, 1


LOOK_ALIKE = {
    "long array": spike,
    "rounded array": lambda it: np.array([1 + it * 1e-12]),
    "job": lambda it: dl.Job(words, lambda word, ones: it),
    "job option": lambda it: dl.Job(words, tries=it, deterministic=False),
    "class": kind,
    "instance": lambda it: kind(it)(),
    "hidden field": Hidden,
    "short repr": Named,
    "closure": lambda it: lambda: it,
    "partial": lambda it: partial(max, spike(it)),
    "enum": lambda it: enum.Enum("Mode", {"A": Named(it)}).A,
    "tuple or list": lambda it: (tuple, list)[it - 1]("ab"),
    "type of key": lambda it: {(1, "1")[it - 1]: 0},
    "order of keys": lambda it: dict.fromkeys(("ab", "ba")[it - 1]),
    "integer or member": lambda it: (1, Level.LOW)[it - 1],
    "value or its text": lambda it: (Shown(1), "Shown(size=1)")[it - 1],
    "nan or infinity": lambda it: (math.nan, math.inf)[it - 1],
    "cluster": lambda it: dl.Raft(3).run(until=it / 1e9),
    "random generator": np.random.default_rng,
}


@pytest.mark.parametrize("make", LOOK_ALIKE.values(), ids=LOOK_ALIKE)
def test_a_row_is_used_for_an_equal_value_and_for_no_other(make, kept):
    assert kept(make(1)) == [1]
    assert kept(make(2)) == [2]
    assert kept(make(2), make(1), make(1)) == [2, 1, 1]


def test_a_value_without_readable_content_is_run_again(kept):
    assert [kept(it for it in "a"), kept(it for it in "b")] == [[1], [2]]


@pytest.mark.slow
def test_functions_classes_and_sets_are_recognized_by_another_process(tmp_path):
    script = """
        import dataclasses, enum, functools, typing
        from concurrent.futures import ThreadPoolExecutor
        import distlab as dl

        class Mode(enum.Enum):
            A = "a"

        @dataclasses.dataclass
        class Config:
            names: frozenset = frozenset("abcdef")

        class Pair(typing.NamedTuple):
            one: int

        class Plain:
            __slots__ = ("size",)
            delay = {delay}

        class Quiet(dl.Node):
            def on_start(self, cx):
                pass

        def words(at, line):
            yield line, 1

        def experiment(x, seed):
            print("ran")
            dl.Cluster.of([Quiet()]).run(until=1), job.local(dict(a="b"))

        job = dl.Job(words)
        values = [words, lambda: 1, functools.cache(words), len, Mode.A, Config(), Pair(1), Plain, Plain(), Quiet, job]
        values += [dl.Raft, dl.Network(loss=0.1), dl.election_times]
        for executor in (ThreadPoolExecutor(1), None):
            assert not dl.sweep(experiment, dict(x=values), keep="runs.jsonl", executor=executor).errors
    """
    assert [run_script(tmp_path, script.format(delay=it)).count("ran") for it in (1, 1, 2)] == [14, 0, 2]


def without_keys(path):
    """Turn a file into one that a released version would have written."""
    rows = [json.loads(it) for it in path.read_text().replace(dl.__version__, "0.2.0", 1).splitlines()]
    path.write_text("".join(json.dumps({k: v for k, v in it.items() if k != "key"}) + "\n" for it in rows))


@pytest.mark.filterwarnings("ignore:.*started by distlab")
def test_rows_of_released_versions_are_used_if_their_text_shows_the_whole_value(kept):
    whole = [0.5, ("1s", "2s"), {"a": [1]}, Shown(1), Shown, Level.LOW, np.arange(3), dl.Network("5ms", loss=0.1)]
    short = [spike(1), Hidden(1), Named(77), dl.Job(words), kind(1)]
    first = kept(*whole, *short)
    without_keys(kept.path)
    assert [old == new for old, new in zip(first, kept(*whole, *short), strict=True)] == [True] * 8 + [False] * 5


def test_every_line_is_standard_json_and_restores_nan_and_infinities(kept):
    values = [math.nan, -math.inf, None, [1.0, {"a": math.inf}, None], "nan"]
    first = kept(*values, experiment=echo)
    for line in kept.path.read_text().splitlines():
        json.loads(line, parse_constant=pytest.fail)
    assert kept(*values, experiment=echo) == first and len(CALLS) == len(values)
    assert first == ["NaN", "-Infinity", "", '[1.0, {"a": Infinity}, null]', '"nan"']


@pytest.mark.filterwarnings("ignore:.*started by distlab")
def test_nan_in_a_file_of_a_released_version_is_read(kept):
    kept(0, experiment=echo)
    without_keys(kept.path)
    with kept.path.open("a") as file:
        file.write('{"at": {"x": Infinity}, "seed": 0, "result": -Infinity}\n')
    assert kept(math.inf, experiment=echo) == [-math.inf]


def test_all_rows_are_synced_to_disk(kept, monkeypatch):
    sizes = []
    monkeypatch.setattr(os, "fsync", lambda file: sizes.append(os.fstat(file).st_size))
    kept(1, 2, seeds=50)
    assert sizes[-1] == kept.path.stat().st_size and len(sizes) < 100


def test_a_disk_that_is_still_full_costs_no_finished_row(kept):
    kept(1, seeds=200)
    kept.path.write_bytes(kept.path.read_bytes()[:-5])
    with pytest.raises(OSError, match="runs.jsonl"), disk_full_at(1_024):
        kept(1, seeds=200)
    CALLS.clear()
    kept(1, seeds=200)
    assert len(CALLS) == (1 if exists("resource") else 0)  # without limits the row is written, and its sync fails


@pytest.mark.parametrize(
    "edit",
    [
        lambda it: it.rstrip(),
        lambda it: b"\xef\xbb\xbf" + it.replace(b"\n", b"\r\n"),
        lambda it: it.replace(b"\n", b"\r"),
        lambda it: it.replace(b"\n", b"\n\n"),
        lambda it: it + b"\0" * 5_000,
        lambda it: it.replace(b"\n", b'\n{"at"\0\0\0\n', 1),
    ],
    ids=["no last newline", "saved on Windows", "CR", "empty lines", "zeros at the end", "zeros in the middle"],
)
def test_rows_survive_editors_and_power_failures(edit, kept):
    kept(1, 2)
    kept.path.write_bytes(edit(kept.path.read_bytes()))
    assert kept(1, 2, 3) == kept(1, 2, 3) == [1, 2, 3]


def test_sweeps_can_share_a_file(kept):
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda it: kept(it, experiment=echo, seeds=30), range(4)))
    assert kept(0, 1, 2, 3, experiment=echo, seeds=30) == sorted([0, 1, 2, 3] * 30) and len(CALLS) == 120


@pytest.mark.parametrize("method", ["exists", "is_file"])
def test_a_file_that_another_sweep_creates_meanwhile_gets_no_second_header(kept, monkeypatch, method):
    kept(1)
    content, original = kept.path.read_bytes(), getattr(type(kept.path), method)
    kept.path.unlink()

    def create_after(path):
        found = original(path)
        if path == kept.path and not os.path.exists(path):
            path.write_bytes(content)
        return found

    monkeypatch.setattr(type(kept.path), method, create_after)
    kept(2)
    assert kept.path.read_text().count('"format"') == 1


def test_a_damaged_file_is_read_or_rejected_unchanged(kept, monkeypatch):
    monkeypatch.setattr(os, "fsync", lambda file: None)
    kept(1.5, math.nan, [math.inf], experiment=echo)
    whole, rng, rejected = kept.path.read_bytes(), random.Random(0), 0
    for _ in range(200):
        at = rng.randrange(len(whole))
        damaged = whole[:at] + rng.choice([b"", b"\n", b"[]", b"9", b'"', b"\xff"]) + whole[at + rng.randrange(9) :]
        kept.path.write_bytes(damaged)
        try:
            kept(1.5, math.nan, [math.inf], experiment=echo)
        except (dl.SaveFileError, dl.ParameterError):
            rejected += 1
            assert kept.path.read_bytes() == damaged
    assert 0 < rejected < 200


def test_a_file_of_another_version_is_continued_with_a_warning(kept):
    assert kept(1, 2) == [1, 2]
    kept.path.write_text(kept.path.read_text().replace(dl.__version__, "0.2.0", 1))
    with pytest.warns(RuntimeWarning, match=f"started by distlab 0.2.0, and this is {dl.__version__}") as caught:
        assert kept(1, 2, 3) == [1, 2, 3]
    assert len(CALLS) == 3 and caught[0].filename == __file__


def edited(x, seed):
    return counted(x, seed)


@pytest.mark.parametrize("experiment", [edited, partial(counted)], ids=["renamed", "wrapped"])
def test_an_edited_experiment_adopts_its_file_once(kept, experiment):
    kept(1, 2)
    before = kept.path.read_bytes()
    with pytest.raises(dl.ParameterError, match="keep: .*same experiment.*adopt=True"):
        kept(1, 2, experiment=experiment)
    assert kept.path.read_bytes() == before
    assert kept(1, 2, 3, experiment=experiment, adopt=True) == [1, 2, 3]
    adopted = kept.path.read_bytes()
    assert kept(1, 2, 3, experiment=experiment) == kept(1, 2, 3, experiment=experiment, adopt=True) == kept(1, 2, 3)
    assert len(CALLS) == 3 and kept.path.read_bytes() == adopted and adopted.startswith(before)
    with pytest.raises(dl.ParameterError, match="adopt=True"):
        kept(1, experiment=echo)


def test_an_adoption_that_stops_at_any_byte_loses_no_row(kept, monkeypatch):
    monkeypatch.setattr(os, "fsync", lambda file: None)
    kept(1, 2)
    size = kept.path.stat().st_size
    kept(1, 2, experiment=edited, adopt=True)
    adopted = kept.path.read_bytes()
    for end in range(size, len(adopted)):
        kept.path.write_bytes(adopted[:end])
        assert kept(1, 2) == kept(1, 2, experiment=edited, adopt=True) == kept(1, 2, experiment=edited) == [1, 2]
    assert len(CALLS) == 2


def test_only_the_file_of_a_sweep_can_be_adopted(kept):
    kept.path.write_text("notes\n")
    with pytest.raises(dl.SaveFileError, match="not the rows of a sweep"):
        kept(1, adopt=True)
    assert kept.path.read_text() == "notes\n"
    with pytest.raises(dl.ParameterError, match="adopt.*keep"):
        dl.sweep(echo, {"x": [1]}, adopt=True)
