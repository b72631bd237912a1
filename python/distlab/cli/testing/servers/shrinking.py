"""Shrinks the requests and faults of a failed test of servers, with the delta debugging of plans."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

import distlab as dl

from ....cluster.faults.delta_debugging import minimize
from ....cluster.faults.plan import Plan, PlanPart, _describe
from ....extras.hosts.swarms.crashes import crash_details
from ....widgets._pages.page import shorten
from .clients import accesses_of

if TYPE_CHECKING:
    from .run import ServerTest

DEFAULT_SECONDS = 30
"""The default of ``--shrink-limit``."""

_MAX_STEPS, _MAX_STEP_LENGTH = 20, 200


class TimeIsUpError(Exception):
    """The time limit of shrinking has passed."""


class Shrunk(NamedTuple):
    """The result of shrinking: the lines that describe the smallest failing test, and the command that replays it."""

    summary: str
    steps: tuple[str, ...] = ()
    command: str = ""


def shrink(test: ServerTest, run_plan: Callable[[Plan], ServerTest], path: Path, command: str) -> Shrunk:
    """Shrink until nothing can be removed, the time is up, or Ctrl+C is pressed. Saves the plan at ``path``."""
    assert test.plan is not None
    assert test.cluster is not None
    hosts, plan, is_minimal = test.cluster, test.plan, False
    whole = plan

    def still_fails(candidate: Plan) -> list[PlanPart] | None:
        nonlocal hosts, plan
        run = run_plan(candidate)
        if run.failure != test.failure or run.cluster is None or run.plan is None:
            return None
        hosts, plan = run.cluster, run.plan
        return plan._as_parts()

    with suppress(TimeIsUpError, KeyboardInterrupt):
        if still_fails(whole) is None or hosts.history.to_edn() != test.cluster.history.to_edn():
            return Shrunk("no, because the test does not repeat. Does a client or server keep state outside its host?")
        for guess in _guesses(test, whole._as_parts()):
            if still_fails(_ending_early(whole._only(guess))) is not None:
                break
        minimize(plan._as_parts(), lambda some: still_fails(plan._only(some)))
        still_fails(_ending_early(plan))
        is_minimal = True
    plan.save(path)
    summary = f"{len(plan.schedule or ()):,} of {len(whole.schedule or ()):,} requests"
    summary += f" and {len(plan.episodes):,} of {len(whole.episodes):,} faults" if whole else ""
    summary += "" if is_minimal else "; stopped early, so a higher --shrink-limit may remove more"
    return Shrunk(summary, _steps(hosts, plan), command)


def _guesses(test: ServerTest, parts: list[PlanPart]) -> Iterator[list[PlanPart]]:
    """Yield the parts that a violation probably needs, the fewest first. This saves many slow runs of servers."""
    if test.verdict is None or test.cluster is None:
        return
    rows = {*map(int, test.verdict.rows), *map(int, test.verdict.culprits)}
    blamed = [dl.Op(test.cluster, row) for row in rows]
    keys = {key for op in blamed for _, key in accesses_of(op._row["call"])}
    times, end = {op.invoked for op in blamed}, test.verdict._time(test.cluster._now)
    earlier = [part for part in parts if part.time <= end]

    def has_blamed_key(part: PlanPart) -> bool:
        return not part.step or any(key in keys for _, key in accesses_of(part.step[1]["call"]["call"]))

    yield [part for part in earlier if not part.step or part.time in times]
    yield list(filter(has_blamed_key, earlier))
    yield earlier


def _ending_early(plan: Plan) -> Plan:
    """Return a plan that ends with its last request or repair."""
    steps = () if plan.schedule is None else plan.schedule.steps
    return Plan(plan, dl.EventSchedule(steps, max((at for at, _ in (*plan, *steps)), default=0.0)))


def _steps(hosts: dl.Hosts, plan: Plan) -> tuple[str, ...]:
    """Describe the faults and the operations of a run in the order of time, or nothing if they are too many."""
    requests, operations = len(plan.schedule or ()), hosts.metrics["calls"]
    if len(plan.episodes) + requests > _MAX_STEPS:
        return ()
    steps = []
    for begin, end, fault in hosts._site.crash_points.as_executed(plan).episodes:
        details = crash_details(hosts._site, begin, fault).removeprefix(", and")
        steps.append((begin, f"{' '.join(_describe(fault))}, until {end:.3f} s{details and ':'}{details}"))
    for number in range(min(operations, requests + _MAX_STEPS)):
        op = dl.Op(hosts, number)
        kind, *arguments = op._row["call"]
        outcome = ascii(op.result) if op.status == "ok" and kind != "write" else op.status
        text = f"{op._row['node']}: {kind}({', '.join(map(ascii, arguments))}) -> {outcome}"
        steps.append((op.invoked, text + (" (final read)" if number >= requests else "")))
    return tuple(f"{seconds:7.3f} s  {shorten(text, _MAX_STEP_LENGTH)}" for seconds, text in sorted(steps))
