"""Tests of the parsing of numbers, sizes and rates from Python and numpy."""

import random
from fractions import Fraction

import numpy as np
import pytest

import distlab as dl
from distlab import units


@pytest.mark.parametrize("kind", [int, np.int8, np.int64, np.uint32])
def test_numpy_integers_are_accepted(kind):
    assert dl.Raft(kind(3), seed=1).nodes == dl.Raft(3, seed=1).nodes
    found = units.count(kind(3), "n")
    assert found == 3 and type(found) is int
    assert dl.Bank(kind(2), balance=kind(7)).total == 14


@pytest.mark.parametrize("kind", [float, np.float32, np.float64])
def test_numpy_numbers_are_accepted(kind):
    assert units.probability(kind(0.5), "p") == 0.5
    assert units.number(kind(2), "x", "above 0") == 2
    assert units.size(kind(100), "size") == 100


def test_sizes_with_units():
    found = [units.size(text, "size") for text in ("1kB", "64KiB", "1.5 MiB", "2GB", "1GiB")]
    assert found == [1000, 65536, 3 * 2**19, 2 * 10**9, 2**30]
    for text in ("64kiB", "KiB", "12", "1PB", "1/2MiB", "1e999999999MB", "0GB"):
        with pytest.raises(dl.ParameterError, match="^size: "):
            units.size(text, "size")


def test_non_numbers_are_rejected():
    for value in (True, np.True_, "3", 3.0, None, 3j, np.array([3])):
        with pytest.raises(dl.ParameterTypeError, match="^n: "):
            units.count(value, "n")
    for value in (True, np.True_, "0.5", None, 1j):
        with pytest.raises(dl.ParameterTypeError, match="^p: "):
            units.probability(value, "p")
    with pytest.raises(dl.ParameterError, match="n: expected an integer, 1 or more"):
        units.count(np.int64(0), "n")
    with pytest.raises(dl.ParameterError, match="^p: "):
        units.probability(np.nan, "p")


@pytest.mark.parametrize(
    ("read", "expected", "spellings"),
    [
        (units.size, 64_000, [64_000, 64e3, "64kB", "64 KB", "62.5KiB", ".064MB"]),
        (units.bandwidth, 12.5e6, [12_500_000, "12.5MB/s", "12.5MB", "100Mbit/s", "100 Mb/s", "100Mbps", "0.1Gbps"]),
        (units.bandwidth, 2**20, ["1MiB/s", "8Mibit/s", "8388608bps"]),
        (units.rate, 200, [200, "200/s", " 200 /s ", "0.2/ms", "0.0002/us", "12000/min", "720000/h"]),
    ],
)
def test_spellings_of_a_quantity_are_equal(read, expected, spellings):
    assert [read(it, "x") for it in spellings] == [expected] * len(spellings)


@pytest.mark.parametrize(
    ("read", "example", "texts"),
    [
        (units.size, "2MiB", ["1MB/s", "1Mbit", "-1MB"]),
        (
            units.bandwidth,
            "100Mbit/s",
            ["12", "200/s", "1mbps", "1Mbit", "1MB/min", "0MB/s", "1bit/s", "9" * 30 + "B/s"],
        ),
        (units.rate, "200/s", ["200", "/s", "0/s", "-1/s", "1MB/s", "1/2/s", "1e3/s", "9" * 5_000 + "/s"]),
    ],
)
def test_bad_text_names_the_parameter_the_value_and_the_allowed_forms(read, example, texts):
    for text in texts:
        with pytest.raises(dl.ParameterError, match=f"^x: expected .*{example}.*, got '{text[:9]}"):
            read(text, "x")


FACTORS = {
    units.size: {"B": 1, "kB": 1_000, "MiB": 2**20, "TB": 10**12},
    units.bandwidth: {"B/s": 1, "GiB": 2**30, "kbit/s": 125, "Gbps": 125 * 10**6},
    units.rate: {"/s": 1, "/ms": 1_000, "/min": Fraction(1, 60)},
}


@pytest.mark.parametrize("read", FACTORS)
def test_fuzzed_quantities_are_read_exactly_or_refused(read):
    for seed in range(1_000):
        rng = random.Random(seed)
        thousandths, (unit, factor) = rng.randrange(1_000, 10**9), rng.choice([*FACTORS[read].items()])
        text = f"{thousandths // 1_000}.{thousandths % 1_000:03}{rng.choice(['', ' '])}{unit}"
        exact = Fraction(thousandths, 1_000) * factor
        assert read(text, "x") == (int(exact) if read is units.size else float(exact)), seed
        for _ in range(rng.randint(1, 3)):
            at = rng.randrange(len(text) + 1)
            inserted = rng.choice(["", "9" * 50, *"0.-+e_/ \n\0\ud800\u0663\u00b2BbikMps"])
            text = text[:at] + inserted + text[at + rng.randint(0, 2) :]
        try:
            found = read(text, "x")
        except dl.ParameterError as error:
            found = error
        if isinstance(found, dl.ParameterError):
            assert (found.parameter, found.value) == ("x", text), seed
        else:
            assert 0 < found < float("inf") and text.strip()[0] not in "-+", seed
