"""Describes the crashes of hosts: the file operations between which they came, and what they lost."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, Any

from ....cluster.faults.crash_points import CRASH_DELAY_NS, is_crash_point
from ....cluster.faults.plan import Plan, _ns
from ....experiments.stories.story_steps import Step, fault_step

if TYPE_CHECKING:
    from ..host import Site

__all__ = ["crash_details", "crash_steps"]

MAX_LOSSES = 4
"""The number of losses that are named for one crash."""


def crash_steps(site: Site, plan: Plan, names: list[str], end_ns: int) -> Iterator[Step]:
    """Yield the faults of an executed plan up to a time, except restarts, with the details of crashes."""
    for at, fault in plan:
        step = fault_step(_ns(at) + CRASH_DELAY_NS * is_crash_point(fault), fault, names)
        if step.time_ns <= end_ns and step.label != "recover":
            step.content += crash_details(site, at, fault)
            yield step


def crash_details(site: Site, at: float, fault: Any) -> str:
    """Return the text that follows "db crashes", which is empty for other faults."""
    if not isinstance(fault, Mapping) or (fields := fault.get("crash")) is None:
        return ""
    text, time_ns = "", _ns(at) + CRASH_DELAY_NS * is_crash_point(fault)
    if is_crash_point(fault):
        text = f" after {fields['after']!a}," if fields.get("after", "start") != "start" else ""
        text += f" {'during' if fields['before'].startswith('sync') else 'before'} {fields['before']!a}"
    hosts = [site.hosts[fields["node"]]] if fields["node"] in site.hosts else site.hosts.values()  # it may be a role
    losses = [loss for host in hosts for when_ns, lost in host.disk.losses if when_ns == time_ns for _, loss in lost]
    if len(losses) > MAX_LOSSES:
        losses[MAX_LOSSES:] = [f"and {len(losses) - MAX_LOSSES:,} more"]
    return text + (f", and loses {'; '.join(losses)}".encode("ascii", "backslashreplace").decode() if losses else "")
