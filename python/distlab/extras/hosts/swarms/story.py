"""Selects the story of a failed run of hosts.

Shrinking cannot remove the requests and packets of hosts, so the cause is often far from the last steps. The story
therefore has the faults, the exceptions and the offending requests of the whole run, and marks the gaps between them.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from itertools import islice, pairwise
from typing import TYPE_CHECKING

from ...._usercode.tracebacks import headline, signature
from ....checkers.story import Story
from ....cluster.faults.plan import Plan, _describe, _ns
from ....errors import ConsistencyViolation
from ....experiments.stories.story_steps import Step, numbered
from ....experiments.stories.suspects import suspect_ops
from .crashes import crash_steps
from .diagnostics import diagnostics, host_of
from .steps import HostObserver, recorded_steps

if TYPE_CHECKING:
    from ..cluster import Hosts

__all__ = ["host_story"]

MAX_STEPS, LAST_STEPS = 30, 8
"""The default length of a story, and the number of steps that it has only for being the last ones."""

MAX_FAULTS, MAX_EXCEPTIONS, MAX_ROLES = 10, 4, 4
"""The numbers of faults, exceptions and changes of role that take precedence over the last steps."""

MAX_DEPTH, MAX_EFFECTS = 5, 3
"""The length of the chains of causes and effects that are followed, and the number of effects of each step."""


def host_story(
    hosts: Hosts,
    plan: Plan,
    error: BaseException | None,
    end_ns: int,
    *,
    observer: HostObserver | None = None,
    has_culprit: bool = False,
    max_steps: int | None = None,
) -> Story:
    """Return the story of a run that failed at ``end_ns``, without a title. Only an observed run has packets."""
    view, site = (hosts._view, hosts._site) if observer is None else (observer.driver, observer.site)
    plan = site.crash_points.as_executed(plan)
    faults = list(crash_steps(site, plan, view.names, end_ns))
    if observer is None:
        inputs, times_ns = [*_restarts(plan, view.names, end_ns), *recorded_steps(view, end_ns)], None
    else:
        inputs = _with_exceptions(observer, end_ns)
        times_ns = {key: time_ns for key, (time_ns, _) in observer.origins.items()}
    steps = sorted([*faults, *inputs], key=lambda step: step.time_ns)
    if error is not None and (failed := host_of(site, error)) is not None:
        cause = next((step for step in reversed(inputs) if (step.node, step.time_ns) == (failed, end_ns)), None)
        steps.append(_exception(failed, error, end_ns, cause))
    verdict = error.verdict if isinstance(error, ConsistencyViolation) and error.seed == hosts.seed else None
    candidates = (step for step in reversed(steps) if verdict is None or step.replies)
    culprit = next(candidates, None) if has_culprit else None
    steps = _without_noise(steps, culprit)
    last = steps[::-1][: max_steps or (LAST_STEPS if verdict is None else 1)]
    ranked = dict.fromkeys([*_by_importance(steps, culprit, suspect_ops(view, verdict, end_ns)), *last])
    story = _with_gaps(view.names, steps, set(islice(ranked, max_steps or MAX_STEPS)), culprit)
    return replace(story, verdict=verdict, diagnostics=diagnostics(site, plan, error, end_ns, times_ns))


def _restarts(plan: Plan, names: list[str], end_ns: int) -> Iterator[Step]:
    for at, fault in plan:
        kind, target = _describe(fault)
        if kind == "recover" and target in names and _ns(at) <= end_ns:
            yield Step(_ns(at), target, "start", "start", "")


def _exception(host: str, error: BaseException, time_ns: int, cause: Step | None) -> Step:
    return Step(
        time_ns, host, "exception", type(error).__name__, headline(error), sent_in=cause, group=signature(error)
    )


def _with_exceptions(observer: HostObserver, end_ns: int) -> list[Step]:
    """Return the observed steps, each followed by the exceptions that it raised and that no code has handled since."""
    raised: dict[Step | None, list[Step]] = {}
    for host, error in observer.site.unhandled():
        time_ns, cause = observer.origins.get(id(error), (end_ns + 1, None))
        if time_ns <= end_ns:
            raised.setdefault(cause, []).append(_exception(host, error, time_ns, cause))
    return raised.get(None, []) + [each for step in observer.steps for each in (step, *raised.get(step, ()))]


def _without_noise(steps: list[Step], culprit: Step | None) -> list[Step]:
    """Drop the timers, first starts and segments without new data that have no visible effect."""
    needed = {culprit}
    for step in reversed(steps):
        is_event = step.kind in ("fault", "request", "exception") or (step.kind == "start" and step.time_ns > 0)
        if step.kind == "timer" and step.replies:
            step.kind = "response"
        if step.label in ("acknowledgement", "handshake", "reset", "refusal"):  # the network stack sends these itself
            step.sent_in = step.sent_in if step.sent_in and step.sent_in.label == "data" else None
        if is_event or step in needed or step.changes or step.replies or step.label in ("data", "datagram", "refusal"):
            needed |= {step, step.sent_in}
    return [step for step in steps if step in needed]


def _by_importance(steps: list[Step], culprit: Step | None, ops: list[int]) -> Iterator[Step]:
    """Yield the steps that may explain the failure, the most important first, and some more than once."""
    firsts: dict[object, Step] = {}
    effects: dict[Step | None, list[Step]] = {}
    for step in steps:
        effects.setdefault(step.sent_in, []).append(step)
        if step.kind == "exception":
            firsts.setdefault(step.group, step)
    anchors = [*([] if culprit is None else [culprit]), *islice(firsts.values(), MAX_EXCEPTIONS)]
    anchors += [step for step in reversed(steps) if any(op in ops for op in step.ops)]
    yield from anchors
    faults = [step for step in steps if step.kind in ("fault", "start")]
    times_ns = [step.time_ns for step in anchors or steps[-1:]]
    faults.sort(key=lambda fault: min((fault.time_ns > at, abs(at - fault.time_ns)) for at in times_ns))
    yield from faults[:MAX_FAULTS]
    causes, results = anchors, [step for step in anchors if step.kind == "request"]
    for _ in range(MAX_DEPTH):
        causes = [step.sent_in for step in causes if step.sent_in is not None]
        results = [effect for step in results for effect in effects.get(step, [])[:MAX_EFFECTS]]
        yield from (*causes, *results)
    new_roles = (step for step in reversed(steps) if any(name == "role" for name, _, _ in step.changes))
    yield from islice(new_roles, MAX_ROLES)


def _with_gaps(names: list[str], steps: list[Step], chosen: set[Step], culprit: Step | None) -> Story:
    """Return a story of the chosen steps, with the number of those that are left out before each."""
    indices = [index for index, step in enumerate(steps) if step in chosen]
    story = numbered(names, [steps[index] for index in indices], culprit)
    gaps = (index - before - 1 for before, index in pairwise(indices))
    later = (replace(step, skipped=gap) for step, gap in zip(story.steps[1:], gaps, strict=True))
    return replace(story, steps=(*story.steps[:1], *later), earlier=indices[0] if indices else 0)
