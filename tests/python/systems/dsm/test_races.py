"""Data races of programs that start while an earlier barrier is incomplete."""

from __future__ import annotations

from typing import Any

import distlab as dl

VARIABLES: dict[str, Any] = {"x": ("P", 0), "y": ("Q", 0)}


def racing_for_y(m: Any) -> Any:
    if m.index == 0:
        yield m.write("x", 1)
    yield m.barrier()
    yield m.read("x")
    yield m.write("y", 1)


def test_a_program_may_start_while_a_machine_waits_at_a_barrier() -> None:
    dsm = dl.Dsm(2, variables=VARIABLES)
    dsm.machine("m0").barrier()
    dsm.run_for("1s").machine("m1").barrier()
    run = dsm.start(racing_for_y)
    assert dsm.run_until(run) and run.races == [("y", ("m0", "m1"), ("write", "write"))]


def test_a_program_that_was_stopped_at_a_barrier_hides_no_later_race() -> None:
    def unbalanced(m: Any) -> Any:
        if m.index == 0:
            yield m.barrier()

    dsm = dl.Dsm(2, variables=VARIABLES)
    dsm.run_until(stopped := dsm.start(unbalanced))
    run = dsm.start(racing_for_y)
    assert dsm.run_until(run) and (stopped.status, run.status) == ("fail", "ok")
    assert run.races == [("y", ("m0", "m1"), ("write", "write"))]
