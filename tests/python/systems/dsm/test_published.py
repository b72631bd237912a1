"""Distributed shared memory: comparisons with the published measurements of TreadMarks."""

from __future__ import annotations

from typing import Any

import numpy as np
import pytest

import distlab as dl
from support.tiers import slow


def test_lock_barrier_and_page_latencies_match_the_paper() -> None:
    def latencies(dsm: dl.Dsm, steps: list[list[str]]) -> list[float]:
        found = []
        for step in steps:
            machine, verb, name = step
            op = getattr(dsm.machine(machine), verb)(name)
            assert dsm.run_until(op)
            found.append(round(op.latency * 1e6))
        return found

    costs = dl.dsm.TREADMARKS
    dsm = dl.Dsm(8, locks=["A"], costs=costs)
    assert latencies(dsm, [["m1", "lock", "A"], ["m1", "unlock", "A"], ["m2", "lock", "A"]]) == [827, 0, 1_149]
    ops = [dsm.machine(name).barrier() for name in dsm.nodes]
    assert all(dsm.run_until(op) for op in ops)
    assert round(ops[-1].latency * 1e6) == 2_186
    dsm = dl.Dsm(2, variables={"x": ("P", 0)}, costs=costs, protocol="swap")
    assert latencies(dsm, [["m1", "read", "x"]]) == [2_792]


PUBLISHED: dict[str, Any] = {
    "jacobi": ({"sizes": {"rounds": 20, "alone": 237 / 5}}, 7.4, 5.5),
    "tsp": ({}, 7.2, 6.5),
    "quicksort": ({"start": "first"}, 6.3, 4.2),  # one machine starts with all the data
}
"""The options of each program, and its published speedups on eight machines: on a switch, and on an Ethernet."""


@pytest.mark.parametrize("name", [it if it == "tsp" else slow(it) for it in PUBLISHED])
def test_speedups_on_eight_machines_match_the_paper(name: str) -> None:
    options, atm, ethernet = PUBLISHED[name]
    for published, backbone in (atm, None), (ethernet, 1.25e6):
        found = dl.dsm.speed_up(name, nodes=[8], backbone=backbone, **options)
        assert found[8] == pytest.approx(published, rel=0.15), backbone


@pytest.mark.slow
def test_the_costs_of_jacobi_add_up() -> None:
    found = dl.dsm.speed_up("jacobi", nodes=[8], sizes={"rounds": 20, "alone": 237 / 5})
    assert found[8] == pytest.approx(7.5, rel=0.03)


@pytest.mark.slow
@pytest.mark.parametrize("start", ["divided", "everywhere", "first"])
def test_lazy_makes_fewer_diffs_than_eager(start: Any) -> None:
    """On the Jacobi grid of the TreadMarks paper, lazy release consistency makes a quarter fewer diffs.

    With ``"divided"``, each machine has its own block, and its neighbors have copies of the edges. Both protocols make
    the same diffs in each round, but the lazy one never makes those of the last round. With three rounds that saves a
    quarter, and less with more rounds. If there are copies that are never read again, the eager protocol makes far more
    diffs.
    """
    diffs = {}
    for protocol in ("treadmarks", "eager"):
        dsm = dl.Dsm(8, protocol=protocol, start=start, costs=dl.dsm.TREADMARKS, trace="off")
        run = dsm.start("jacobi", rounds=3, alone=3 * 2.37)
        assert dsm.run_until(run, timeout="1h")
        diffs[protocol] = run.diffs
    least, most = (0.7, 0.8) if start == "divided" else (0.01, 0.05)
    assert least < diffs["treadmarks"] / diffs["eager"] < most


MOLECULES = 343


def water(m: Any, places: Any, forces: Any, work: float) -> Any:
    """One step of Water: each machine moves its molecules, and updates the forces on them and on half of the others."""
    own = m.share(MOLECULES)
    yield m.write(places[own], np.full((own.stop - own.start, *places.shape[1:]), m.index + 1.0))
    yield m.barrier()
    yield m.read(places)
    yield m.work(work / m.machines)
    for molecule in range(own.start, own.stop + MOLECULES // 2):
        one = molecule % MOLECULES
        yield m.lock(f"M{one}")
        yield m.write(forces[one], 1 + (yield m.read(forces[one])))
        yield m.unlock(f"M{one}")
    yield m.barrier()


def test_water_needs_far_fewer_messages_lazily() -> None:
    """The paper reports 582.4 locks and 2,238 messages per second, for 15.0 s and 5 steps on 8 machines."""
    messages = {}
    for protocol in ("treadmarks", "eager"):
        locks = [f"M{it}" for it in range(MOLECULES)]
        dsm = dl.Dsm(8, protocol=protocol, locks=locks, costs=dl.dsm.TREADMARKS, trace="off")
        arrays = (dsm.array("places", (MOLECULES, 63)), dsm.array("forces", (MOLECULES, 9)))
        run = dsm.start(water, *arrays, 12.0)
        assert dsm.run_until(run, timeout="1h")
        assert run.races == []
        messages[protocol] = run.messages
    taken = MOLECULES + 8 * (MOLECULES // 2)
    assert taken == pytest.approx(582.4 * 15.0 / 5, rel=0.05)
    assert messages["treadmarks"] == pytest.approx(2_238 * 15.0 / 5, rel=0.2)
    assert messages["treadmarks"] < messages["eager"] / 3


def at_rate(m: Any, rounds: int, work: float, *parts: Any) -> Any:
    """Each machine writes its part, passes a barrier, and reads the part of its neighbor."""
    for number in range(rounds):
        yield m.write(parts[m.index], np.full(parts[0].shape, number + 1))
        yield m.barrier()
        yield m.work(work)
        yield m.read(parts[(m.index + 1) % m.machines])
        yield m.barrier()


@pytest.mark.parametrize(
    ("rate", "atm", "expected", "published"),
    [(415, 7.4, 5.6, 5.5), (121, 7.2, 6.6, 6.5), (788, 6.3, 3.9, 4.2), (164, 5.7, 5.0, 5.1), (798, 4.0, 2.4, 2.1)],
    ids=["Jacobi", "TSP", "Quicksort", "ILINK", "Water"],
)
def test_a_shared_ethernet_slows_programs_as_published(
    rate: int, atm: float, expected: float, published: float
) -> None:
    """Use programs with the same data rate as those of the paper on eight machines."""

    def seconds(work: float, backbone: float | None) -> float:
        dsm = dl.Dsm(8, costs=dl.dsm.TREADMARKS, backbone=backbone, page_size=16_384)
        run = dsm.start(at_rate, 4, work, *(dsm.array(name, rate * 1_000 // 32, "i4") for name in dsm.nodes))
        assert dsm.run_until(run, timeout="1h")
        assert run.payload == pytest.approx(4 * rate * 1_000, rel=0.01)
        return run.time / 4

    work = 2 - seconds(1, None)  # so that a round takes a second without the Ethernet
    assert seconds(work, None) == pytest.approx(1, rel=0.01)
    found = atm / seconds(work, 1.25e6)
    assert found == pytest.approx(expected, rel=0.05)
    assert found == pytest.approx(published, rel=0.2)


def test_jacobi_sends_as_much_as_published() -> None:
    dsm = dl.Dsm(8, costs=dl.dsm.TREADMARKS)
    run = dsm.start("jacobi", rounds=10, alone=23.7)
    assert dsm.run_until(run, timeout="1h")
    rounds = 9 / 10  # nothing needs to be fetched in the first one
    assert run.messages / run.time == pytest.approx(334, rel=0.2)
    assert run.payload / run.time / 1e3 == pytest.approx(415 * rounds, rel=0.2)
