"""Every reader of durations gives the same meaning to the same text."""

import math
import random
import string
from contextlib import suppress
from fractions import Fraction

import pytest

import distlab as dl
from distlab.course.questions.answers import Quantity
from distlab.course.questions.quantities import NANOSECONDS
from distlab.units import nanoseconds, signed_nanoseconds
from support.tiers import scaled

UNITS = {
    10**3: ["us", "\u00b5s", "usec", "microseconds"],
    10**6: ["ms", "MS", "msec", "msec.", "milli-seconds"],
    10**9: ["s", "sec", "Seconds"],
    60 * 10**9: ["min", "mins", "minute"],
    3_600 * 10**9: ["h", "hr", "hours"],
}

READERS = {
    "the simulator": nanoseconds,
    "a distribution": lambda text: dl.queueing.mg1(1e-9, dl.Exponential(text)).utilization * 1e18,
    "a queue": lambda text: dl.queueing.mmc(1e-9, text, 1).utilization * 1e18,
    "a clock": lambda text: dl.resync_period(text, 500_000) * 1e9,
    "memory": lambda text: dl.memory.emat(m=text, n=0),
    "an answer": lambda text: Quantity("ms").read(text)[0] * 1e6,
}


def drawn_duration(rng):
    """Return a text, and its nanoseconds."""
    whole, unit_ns = rng.randint(1, 9_999), rng.choice([*UNITS])
    number, value = rng.choice(
        [
            (f"{whole}", whole),
            (f"+{whole:,}", whole),
            (f"{whole}.25", whole + Fraction(1, 4)),
            (f"{whole}e-2", Fraction(whole, 100)),
            (f"{whole} x 10^-3", Fraction(whole, 1_000)),
        ]
    )
    if rng.random() < 0.1:  # these belong to the short form only
        return rng.choice([f"{whole:_}m", f"{whole}.m"]), whole * 60 * 10**9
    return number + rng.choice(["", " ", "\u00a0"]) + rng.choice(UNITS[unit_ns]), int(value * unit_ns)


@pytest.mark.parametrize("reader", READERS)
def test_drawn_spellings_have_their_value(reader):
    for seed in range(scaled(200, 5_000)):
        text, expected = drawn_duration(random.Random(seed))
        assert READERS[reader](text) == pytest.approx(expected, rel=1e-12), (seed, text)


@pytest.mark.parametrize("unit", NANOSECONDS)
def test_every_spelling_rounds_to_the_nearest_nanosecond_and_ties_away_from_zero(unit):
    ties = 0
    for seed in range(scaled(100, 2_000)):
        rng = random.Random(seed)
        # With this many decimals, the last digit is a tenth of a nanosecond in the decimal units.
        decimals = rng.choice([len(str(NANOSECONDS[unit])), rng.randint(1, 22)])
        digits = "".join(rng.choices(string.digits, k=decimals - 1)) + rng.choice("555" + string.digits)
        number = f"{rng.randrange(100)}.{digits}"
        exact = Fraction(number) * NANOSECONDS[unit]
        ties += exact.denominator == 2
        expected = math.floor(exact + Fraction(1, 2))
        for text in (f"{number}{unit}", f"{number} {unit}", f"{number}e0 {unit}"):
            assert (nanoseconds(text), signed_nanoseconds(f"-{text}")) == (expected, -expected), text
    assert ties or NANOSECONDS[unit] > 10**9


@pytest.mark.parametrize(("seconds", "expected"), [(1.6e-9, 2), (0.5e-9, 1), (2.5e-9, 3), (-2.5e-9, -3), (0.4e-9, 0)])
def test_text_rounds_like_a_number_of_seconds(seconds, expected):
    spellings = (seconds, f"{seconds * 1e9:g} ns", f"{seconds * 1e9:g} nsec", f"{seconds:.10f}s", f"{seconds} s")
    assert {signed_nanoseconds(spelling) for spelling in spellings} == {expected}


def test_damaged_text_is_refused_or_means_the_same_for_memory():
    pieces = [*"0159.,_-+ e^x:/m\0\u2212\u00b2\u0663\ud800", "10^", "9" * 25, "e99", "sec"]
    for seed in range(scaled(2_000, 100_000)):
        rng = random.Random(seed)
        text = drawn_duration(rng)[0]
        for at in (rng.randrange(len(text) + 1) for _ in range(rng.randint(1, 3))):
            text = text[:at] + rng.choice(pieces) + text[at + rng.randrange(2) :]
        found = 0
        with suppress(dl.ParameterError):
            found = signed_nanoseconds(text)
        assert found <= 0 or abs(dl.memory.emat(m=text, n=0) - found) <= max(1, found * 1e-15), (seed, text)


def test_a_pool_runs_alike_with_either_spelling():
    pools = [dl.LoadBalancer(2, work=work) for work in ("800 msec", "800ms")]
    for pool in pools:
        pool.workload(rate=1)
        pool.run(until="10 seconds")
    assert pools[0].now == 10
    assert pools[0].fingerprint == pools[1].fingerprint


@pytest.mark.parametrize("text", ["2 M", "1_000 msec", "1,5 ms", "1 000 ns", "1m30s", "2:30", "1/2 s", "about 5 ms"])
def test_the_notations_of_answers_and_presets_stay_theirs(text):
    with pytest.raises(dl.ParameterError):
        nanoseconds(text)


def test_a_comma_in_the_cell_of_a_log_is_not_taken_for_thousands():
    assert dl.RequestTrace([0, "2 sec"], costs=["800 msec", "1 s"]).costs.tolist() == [0.8, 1]
    with pytest.raises(dl.DistlabError, match="1,500 ms"):
        dl.RequestTrace([0, 1], costs=["1,500 ms", "2,250 ms"])
