"""Probabilistically bounded staleness of quorums, compared with the tables of Bailis et al. 2012."""

import json
from typing import Any

import pytest

import distlab as dl
from support.paths import CASE_FILES

CASES = json.loads((CASE_FILES / "dynamo.json").read_text())["cases"]

# Bailis et al. 2012, table 4: the 99.9th percentiles in ms of reads with R = 1, 2, 3, and of writes with W = 1, 2, 3.
TABLE_4 = {
    "LNKD-SSD": ([0.66, 1.63, 4.14], [0.66, 1.64, 4.14]),
    "LNKD-DISK": ([0.66, 1.63, 4.14], [10.99, 20.97, 112.65]),
    "YMMR": ([5.58, 32.6, 219.27], [10.83, 427.12, 1870.86]),
    "WAN": ([3.4, 151.3, 153.86], [55.12, 167.64, 241.55]),
}
FRESH_IMMEDIATELY = {"LNKD-SSD": 0.974, "LNKD-DISK": 0.439, "YMMR": 0.893, "WAN": 0.33}


@pytest.mark.slow
@pytest.mark.parametrize("name", TABLE_4)
def test_latencies_are_as_published(name: str) -> None:
    reads, writes = TABLE_4[name]
    for number, (read, write) in enumerate(zip(reads, writes, strict=True), start=1):
        # Few trials fall beyond the percentile, and some distributions are heavy-tailed, so many trials are needed.
        trials = 3_000_000 if (name, number) == ("LNKD-DISK", 3) else 1_000_000
        found = dl.Quorum(3, r=number, w=number).simulate(**dl.Quorum.published[name], trials=trials)
        slack = 0.03 if name == "YMMR" or number == 3 else 0.02
        assert found.read.quantile(0.999) * 1e3 == pytest.approx(read, rel=slack), f"r={number}"
        assert found.write.quantile(0.999) * 1e3 == pytest.approx(write, rel=slack), f"w={number}"


@pytest.mark.slow
def test_freshness_is_as_published() -> None:
    quorum, disk = dl.Quorum(3, r=1, w=1), dl.Quorum.published["LNKD-DISK"]
    for name, expected in FRESH_IMMEDIATELY.items():
        assert quorum.fresh(**dl.Quorum.published[name]) == pytest.approx(expected, abs=0.005), name
    assert dl.Quorum(2, r=1, w=1).fresh(**disk) == pytest.approx(0.575, abs=0.005)
    assert dl.Quorum(10, r=1, w=1).fresh(**disk) == pytest.approx(0.211, abs=0.005)
    assert quorum.fresh("10ms", **disk) == pytest.approx(0.925, abs=0.005)


def test_exponential_delays_are_as_published() -> None:
    """Section 5.3 of the paper, in which the other messages take 1 ms on average."""
    for mean, fresh, late in (("0.25ms", 0.94, 1.007), ("10ms", 0.41, 63.8)):
        found = dl.Quorum(3, r=1, w=1).simulate(dl.Exponential(mean), dl.Exponential("1ms"))
        assert found.fresh() == pytest.approx(fresh, abs=0.012)  # the paper prints whole percent: 41 for our 0.419
        assert found.until(0.999) * 1e3 == pytest.approx(late, rel=0.03)


def test_k_staleness_follows_the_formula() -> None:
    assert [dl.Quorum(3, r=1, w=1).fresh(k=k) for k in (1, 2, 3, 5, 10)] == pytest.approx(
        [1 / 3, 5 / 9, 0.704, 0.868, 0.983], abs=5e-4
    )
    assert 1 - dl.Quorum(100, r=30, w=30).fresh() == pytest.approx(1.884e-6, rel=1e-3)
    assert dl.Quorum(3, r=1, w=1).monotonic(writes=2, reads=1) == pytest.approx(1 - (2 / 3) ** 3)


@pytest.mark.thorough
def test_quorum_cases() -> None:
    for case in CASES:
        given = dict(case["given"]) if case["kind"] in ("quorum", "delays") else {}
        if case["kind"] == "quorum":
            k = given.pop("k")
            top, bottom = case["expect"]["fresh"]
            assert dl.Quorum(**given).fresh(k=k) == pytest.approx(top / bottom), case["id"]
        if case["kind"] == "delays":
            write, other = (dl.Exponential(given.pop(it) / 1e3) for it in ("write_mean_ms", "other_means_ms"))
            found = dl.Quorum(given["n"], r=given["r"], w=given["w"]).fresh(
                given["after_ms"] / 1e3, write=write, other=other
            )
            assert found == pytest.approx(case["expect"]["fresh"], abs=case["expect"]["within"]), case["id"]


@pytest.mark.parametrize(
    ("call", "parameter"),
    [
        (lambda: dl.Quorum(0), "n"),
        (lambda: dl.Quorum(1_001), "n"),
        (lambda: dl.Quorum(3, r=0), "r"),
        (lambda: dl.Quorum(3, w=4), "w"),
        (lambda: dl.Quorum(3).fresh("1ms"), "after"),
        (lambda: dl.Quorum(3).fresh(other="1ms"), "other"),
        (lambda: dl.Quorum(3).fresh(k=0), "k"),
        (lambda: dl.Quorum(3).fresh(k=2, write="1ms"), "k"),
        (lambda: dl.Quorum(3).fresh(write="1ms", trials=0), "trials"),
        (lambda: dl.Quorum(3).simulate("1ms", local="1ms"), "local"),
        (lambda: dl.Quorum(3).simulate("1ms", trials=10).until(2), "probability"),
        (lambda: dl.Quorum(3).monotonic(writes=0), "writes"),
    ],
)
def test_invalid_arguments_name_their_parameter(call: Any, parameter: str) -> None:
    with pytest.raises(dl.ParameterError) as refused:
        call()
    assert refused.value.parameter == parameter
