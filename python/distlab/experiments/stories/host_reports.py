"""Explains a failure of hosts outside of a swarm: in the exception of ``endure``, and in the report of a test."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import closing, contextmanager, redirect_stderr, redirect_stdout, suppress
from dataclasses import replace
from io import StringIO
from typing import TYPE_CHECKING, TypeGuard, cast

from ...checkers.story import Story
from ...cluster import Cluster
from ...cluster.faults.plan import _ns
from ...errors import ConsistencyViolation, DistlabError
from .host_steps import HostObserver
from .host_story import host_story

if TYPE_CHECKING:
    from ...hosts.cluster import Hosts

__all__ = ["FOUND_BY", "explaining", "report_lines", "without_output"]

FOUND_BY = "Found by the strategy"
"""The beginning of the story in the exception of a swarm."""

MAX_EVENTS = 200_000
"""The length of the longest run of a test that is repeated for its story."""


def is_hosts(cluster: Cluster) -> TypeGuard[Hosts]:
    """Return whether the nodes of a cluster are hosts, without the cost of importing that class."""
    return cluster._traits.forks_by_replay


@contextmanager
def without_output() -> Iterator[None]:
    """Discard the output of a repeated run, which the original has already shown."""
    with redirect_stdout(StringIO()), redirect_stderr(StringIO()):
        yield


@contextmanager
def explaining(cluster: Cluster) -> Iterator[None]:
    """Add the story of hosts to the exception of a run, as a note.

    It has no packets: they need a second run, which would repeat the programs' effects on the caller's objects.
    """
    events = cluster._view.event_count
    try:
        yield
    except Exception as error:
        with suppress(DistlabError):  # the simulator has halted
            has_run = cluster._view.event_count > events
            if has_run and is_hosts(cluster) and (lines := _recorded_story(cluster, error)._lines()):
                error.add_note("\n".join(lines))
        raise


def report_lines(clusters: Iterable[Cluster], error: BaseException | None, *, may_repeat: bool) -> list[str]:
    """Return the stories of the hosts of a failed test, unless its exception is a swarm's and has its own."""
    lines: list[str] = []
    if getattr(error, "_distlab_has_story", False):
        return lines
    for hosts in filter(is_hosts, clusters):
        try:
            story = _observed_story(hosts, error) if may_repeat and hosts._view.event_count <= MAX_EVENTS else None
            if text := (_recorded_story(hosts, error) if story is None else story)._lines(steps_first=True):
                lines += [f"story of the hosts with seed {hosts.seed}:", *text, ""]
        except Exception as problem:  # it must not hide the test's failure
            lines.append(f"no story of the hosts: {type(problem).__name__}: {problem}")
    return lines


def steps_first(story: Story) -> list[str]:
    """Return the lines of a story for the top of a report, where long stacks would push its steps off the screen."""
    return [story.title, *story._lines(steps_first=True)]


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
