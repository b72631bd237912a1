"""The diagnostics of a failed run of hosts: its exceptions, the hosts' stacks and last output, and its variations."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING

from .... import units
from ...._usercode.tracebacks import (
    clipped,
    frames_of,
    node_notes,
    outside_distlab,
    related,
    signature,
    stack_lines,
    traceback_lines,
)
from ....cluster.faults.plan import Plan, _describe
from ....errors import ConsistencyViolation
from ..stacks import stacks_text
from .logs import Entry, entries_of, last_lines

if TYPE_CHECKING:
    from ..host import Site

__all__ = ["Section", "diagnostics", "host_of"]

MAX_EXCEPTIONS, MAX_HOSTS = 4, 5
"""Limits on a report: different exceptions, and hosts whose output is shown."""

Section = tuple[str, str]
"""A heading, and the text below it."""


def host_of(site: Site, error: BaseException | None) -> str | None:
    """Return the host whose exception has ended a run."""
    return next((name for name in node_notes(error).values() if name in site.hosts), None)


def diagnostics(
    site: Site,
    plan: Plan,
    error: BaseException | None,
    end_ns: int,
    times_ns: Mapping[int, int] | None = None,
) -> tuple[Section, ...]:
    """Return the sections that explain a run which failed with ``error`` at ``end_ns``.

    ``times_ns`` has the time of each unhandled exception by its ``id``, if the run was observed.
    """
    sections, failed = list[Section](), host_of(site, error)
    if error is not None and failed is not None:
        sections.append((f"Exception on {failed}, which ended the run", "\n".join(traceback_lines(error))))
    unhandled = [pair for pair in site.unhandled() if pair[1] is not error]
    sections += _exceptions(unhandled, times_ns or {}, end_ns)
    logs = {name: entries_of(host.output.until(end_ns), end_ns) for name, host in site.hosts.items()}
    sections += _printed_tracebacks(logs, [*([] if error is None else [error]), *(each for _, each in unhandled)])
    sections += _stacks(site, error)
    printing = [host for host, entries in logs.items() if any(entry.frames for entry in entries)]
    hit = [_describe(fault)[1] for at, fault in reversed(plan) if at <= units.seconds(end_ns)]
    by_relevance = dict.fromkeys([failed, *(host for host, _ in unhandled), *printing, *hit, *logs])
    hosts = [
        host for host in by_relevance if host is not None and not all(entry.frames for entry in logs.get(host, ()))
    ]
    sections += [(f"Last output of {host}", last_lines(logs[host])) for host in hosts[:MAX_HOSTS]]
    if others := hosts[MAX_HOSTS:]:
        sections.append(("More output", f"hosts.log(name) has that of {_listed(others)}."))
    if variations := plan.variations:
        sections.append(("Variations in this run", ", ".join(variations)))
    return tuple(sections)


def _stacks(site: Site, error: BaseException | None) -> Iterator[Section]:
    """Yield the places at which the hosts wait, unless the failure is a wrong result or code is merely idle."""
    if isinstance(error, ConsistencyViolation):
        return
    text = stacks_text(site.hosts.values(), is_brief=True)
    if text and not (text.startswith("idle:") and host_of(site, error)):
        yield "Where the hosts wait", text


def _exceptions(
    unhandled: Sequence[tuple[str, BaseException]], times_ns: Mapping[int, int], end_ns: int
) -> Iterator[Section]:
    """Yield a section for each group of repeated exceptions, the earliest first."""
    groups: dict[object, list[tuple[str, BaseException]]] = {}
    for host, error in sorted(unhandled, key=lambda pair: times_ns.get(id(pair[1]), end_ns)):
        groups.setdefault(signature(error), []).append((host, error))
    for group in list(groups.values())[:MAX_EXCEPTIONS]:
        first = group[0][1]
        time_ns = times_ns.get(id(first))
        heading = f"Unhandled exception on {_occurrences([host for host, _ in group], time_ns)}"
        heading += ", after the violation" if (time_ns or 0) > end_ns else ""
        yield heading, "\n".join(traceback_lines(first))
    if others := [pair for group in list(groups.values())[MAX_EXCEPTIONS:] for pair in group]:
        kinds = _listed([f"{type(error).__name__} on {host}" for host, error in others])
        yield "More unhandled exceptions", f"hosts.errors has {len(others):,} more: {kinds}."


def _printed_tracebacks(logs: Mapping[str, list[Entry]], known: list[BaseException]) -> Iterator[Section]:
    """Yield the tracebacks in the logs other than those of known exceptions. Web servers log those of handlers."""
    raised = {frame[:3] for error in known for _, each in related(error) for frame in frames_of(each)[-1:]}
    groups: dict[object, list[tuple[str, Entry]]] = {}
    printed = ((host, entry) for host, entries in logs.items() for entry in entries if entry.frames)
    for host, entry in sorted(printed, key=lambda pair: pair[1].time_ns):
        if (frames := outside_distlab(entry.frames)) and frames[-1][:3] not in raised:
            groups.setdefault((entry.text.partition(":")[0], *frames), []).append((host, entry))
    for group in list(groups.values())[-MAX_EXCEPTIONS:]:
        first = group[0][1]
        heading = f"Traceback in the output of {_occurrences([host for host, _ in group], first.time_ns)}"
        yield heading, "\n".join([*stack_lines(outside_distlab(first.frames)), clipped(first.text)])
    if len(groups) > MAX_EXCEPTIONS:
        yield "More tracebacks", f"hosts.log(name) has {len(groups) - MAX_EXCEPTIONS:,} more that differ from these."


def _occurrences(hosts: Sequence[str], first_ns: int | None) -> str:
    count, first = (f", {len(hosts):,} times", ", first") if len(hosts) > 1 else ("", "")
    return _listed(hosts) + count + ("" if first_ns is None else f"{first} at {units.seconds(first_ns):.4f} s")


def _listed(names: Sequence[str]) -> str:
    distinct = list(dict.fromkeys(names))
    rest = f" and {len(distinct) - MAX_HOSTS:,} more" if len(distinct) > MAX_HOSTS else ""
    return ", ".join(distinct[:MAX_HOSTS]) + rest
