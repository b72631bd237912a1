"""Consistency checking of the histories of direct operations, programs and workloads on a shared memory."""

from __future__ import annotations

from typing import Any

import numpy as np
import pytest

import distlab as dl

PROTOCOLS: tuple[Any, ...] = ("swap", "ivy", "single_writer", "treadmarks", "eager")
OPTIONS: dict[str, Any] = {"variables": {"x": ("P", 0), "y": ("P", 1), "z": ("Q", 0)}, "locks": ["A", "B"]}


def guarded(m: Any, seed: int) -> Any:
    """A race-free program: lock A guards x and y, lock B guards z, and there are occasional barriers."""
    dice = np.random.default_rng([seed, m.index])
    for turn in range(12):
        if turn % 4 == 3:
            yield m.barrier()
        lock = str(dice.choice(["A", "B"]))
        yield m.lock(lock)
        for _ in range(int(dice.integers(1, 4))):
            name = "z" if lock == "B" else str(dice.choice(["x", "y"]))
            if dice.integers(2):
                yield m.write(name, int(dice.integers(1, 2**40)))
            else:
                yield m.read(name)
        yield m.unlock(lock)
        yield m.work(f"{int(dice.integers(0, 5))}ms")


def unguarded(m: Any, seed: int) -> Any:
    dice = np.random.default_rng([seed, m.index])
    for _ in range(30):
        name = str(dice.choice(["x", "y", "z"]))
        if dice.integers(2):
            yield m.write(name, int(dice.integers(1, 2**40)))
        else:
            yield m.read(name)
        yield m.work(f"{int(dice.integers(0, 900))}us")


@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_programs_without_races_are_sequential(protocol: Any) -> None:
    for seed in range(4):
        dsm = dl.Dsm(3, protocol=protocol, seed=seed, initial={"x": seed}, **OPTIONS)
        assert dsm.run_until(dsm.machine("m2").write("z", 7))
        run = dsm.start(guarded, seed)
        assert dsm.run_until(run)
        assert run.races == []
        op = dsm.machine("m1").lock("A")
        assert dsm.run_until(op)
        assert dsm.run_until(dsm.machine("m1").read("x"))
        history = dsm.history
        assert {it.process for it in history} >= {*dsm.nodes}
        for model in ("sequential", *(("release", "lazy-release") if protocol in PROTOCOLS[3:] else ("linearizable",))):
            verdict = history.check(model)
            assert verdict.ok, (model, verdict.reason)


@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_programs_with_races_satisfy_the_model_of_their_protocol(protocol: Any) -> None:
    model = "lazy-release" if protocol in PROTOCOLS[3:] else "linearizable"
    kept = []
    for seed in range(6):
        dsm = dl.Dsm(3, protocol=protocol, seed=seed, **OPTIONS)
        run = dsm.start(unguarded, seed)
        assert dsm.run_until(run)
        assert run.races != []
        verdict = dsm.history.check(model)
        assert verdict.ok, verdict.reason
        kept.append(dsm.history.check("linearizable").ok)
    assert all(kept) is (model == "linearizable")


def test_a_mutant_is_visible_in_the_history_of_a_program() -> None:
    def passes_on(m: Any) -> Any:
        yield m.work(f"{m.index + 1}s")
        yield m.lock("A")
        if m.index == 0:
            yield m.write("x", 5)
        if m.index == 2:
            yield m.read("x")
        yield m.unlock("A")

    verdicts = []
    for mutant in (None, "only_last_holder"):
        dsm = dl.Dsm(3, mutant=mutant, **OPTIONS)
        assert dsm.run_until(dsm.start(passes_on))
        verdicts += [dsm.history.check(model).ok for model in ("lazy-release", "sequential", "linearizable")]
    assert verdicts == [True, True, True, False, True, False]  # sequential consistency may order the last read first


def test_the_history_reports_the_missing_operations_of_a_crashed_machine() -> None:
    dsm = dl.Dsm(2, **OPTIONS)
    assert dsm.run_until(dsm.start(unguarded, 1))
    for _ in range(2):
        dsm.crash("m1")
        with pytest.raises(dl.ParameterError, match="m1, which has crashed"):
            dsm.history.check("lazy-release")
        dsm.recover("m1").run_for("1s")


def test_a_copy_has_the_same_history() -> None:
    dsm = dl.Dsm(3, **OPTIONS)
    run = dsm.start(guarded, 3)
    dsm.run_for("20ms")
    copies = [dsm.fork(), dl.load(dsm.save(), nodes=[guarded])]
    assert dsm.run_until(run)
    for copy in copies:
        assert copy.run_until(copy.runs[0])
        assert copy.history == dsm.history


def test_histories_with_both_locks_and_variables() -> None:
    right = dl.History.parse(
        "a: L(m)@[0,1] W(x,1)@[2,3] U(m)@[4,5] | b: L(m)@[6,7] R(x,1)@[8,9] U(m)@[10,11]", initial=0
    )
    both = dl.History.parse(
        "a: L(m)@[0,1] W(x,1)@[2,3] U(m)@[8,9] | b: L(m)@[4,5] R(x,1)@[6,7] U(m)@[10,11]", initial=0
    )
    old = dl.History.parse("a: L(x)@[0,1] W(x,1)@[2,3] U(x)@[4,5] | b: L(x)@[6,7] R(x,0)@[8,9] U(x)@[10,11]", initial=0)
    found = [[history.check(model).ok for model in ("linearizable", "sequential")] for history in (right, both, old)]
    assert found == [[True, True], [False, True], [False, True]]
