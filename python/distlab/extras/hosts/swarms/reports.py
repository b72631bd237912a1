"""Explains a failure of hosts: in the story of a swarm, the exception of ``endure``, and the report of a test."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from dataclasses import replace
from typing import TYPE_CHECKING, cast

from .... import units
from ...._usercode.hidden_runs import without_output
from ....checkers.story import Story, with_none
from ....cluster.faults.plan import _ns
from ....errors import ConsistencyViolation, DistlabError
from ....experiments.excerpt import Excerpt, excerpt_of
from ....experiments.swarms.failure import Failure
from ....experiments.swarms.fault_run import violated
from .steps import HostObserver
from .story import host_story

if TYPE_CHECKING:
    from ..cluster import Hosts

__all__ = ["explaining", "report_lines", "story_of_hosts"]

MAX_EVENTS = 200_000
"""The length of the longest run of a test that is repeated for its story."""


@contextmanager
def explaining(hosts: Hosts) -> Iterator[None]:
    """Add the story of hosts to the exception of a run, as a note.

    It has no packets: they need a second run, which would repeat the programs' effects on the caller's objects.
    """
    events = hosts._view.event_count
    try:
        yield
    except Exception as error:
        with suppress(DistlabError):  # the simulator has halted
            has_run = hosts._view.event_count > events
            if has_run and (lines := _recorded_story(hosts, error)._lines()):
                error.add_note("\n".join(lines))
        raise


def report_lines(hosts: Hosts, error: BaseException | None, *, may_repeat: bool) -> list[str]:
    """Return the story of the hosts of a failed test."""
    try:
        story = _observed_story(hosts, error) if may_repeat and hosts._view.event_count <= MAX_EVENTS else None
        text = (_recorded_story(hosts, error) if story is None else story)._lines(steps_first=True)
    except Exception as problem:  # it must not hide the test's failure
        return [f"no story of the hosts: {type(problem).__name__}: {problem}"]
    return [f"story of the hosts with seed {hosts.seed}:", *text, ""] if text else []


def story_of_hosts(failure: Failure, hosts: Hosts, max_steps: int | None, remark: str) -> tuple[Story, Excerpt | None]:
    """Repeat a failed run on new hosts, and observe all of it. Return its story and its excerpt."""
    title, end_ns = failure._headline, _ns(failure.time)
    hosts._swarm.after_step = observer = HostObserver(hosts._driver, hosts._site, end_ns)
    outcome = failure.run(failure.seed, hosts, failure.plan)
    if outcome.error is None or violated(outcome.error) != failure.broken:
        return Story(title, (), (), remark=failure._not_repeated()), None
    if _ns(outcome.time) != end_ns:
        return Story(title, (), (), remark=failure._not_repeated("failed again at another time")), None
    with suppress(DistlabError):
        observer()  # a step that raises an exception has not been observed
    story = host_story(
        hosts,
        failure.plan,
        outcome.error,
        end_ns,
        observer=observer,
        has_culprit=outcome.is_single_step,
        max_steps=max_steps,
    )
    story = replace(story, title=title if story.verdict is None else with_none(title), remark=remark)
    return story, excerpt_of(hosts, outcome.error, story.title).of_story(story, units.seconds(end_ns))


def _end_ns(hosts: Hosts, error: BaseException | None) -> int:
    is_own = isinstance(error, ConsistencyViolation) and error.seed == hosts.seed
    return _ns(cast("ConsistencyViolation", error).verdict._time(hosts._now)) if is_own else hosts._view.now_ns


def _recorded_story(hosts: Hosts, error: BaseException | None) -> Story:
    return host_story(hosts, hosts._run_record().plan, error, _end_ns(hosts, error))


def _observed_story(hosts: Hosts, error: BaseException | None) -> Story | None:
    """Repeat a run from its log, and return its story. Return None if it does not repeat."""
    end_ns = _end_ns(hosts, error)
    if (repetition := hosts._traced_repetition()) is None:
        return None
    driver, site, repeat = repetition
    with without_output(), closing(site):
        if not repeat(observer := HostObserver(driver, site, end_ns)):
            return None
        story = host_story(hosts, hosts._run_record().plan, error, end_ns, observer=observer)
        # Programs that share objects with the test may send the same packets, and yet print or raise otherwise.
        original = _recorded_story(hosts, error).diagnostics
        is_same = sorted(text for _, text in original) == sorted(text for _, text in story.diagnostics)
        return story if is_same else replace(story, diagnostics=original)
