"""The test harness of hosts."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext
from fnmatch import fnmatchcase
from posixpath import basename
from typing import TYPE_CHECKING, Any

from .... import units
from ...._usercode.tracebacks import node_notes
from ....checkers.story import Story
from ....cluster.faults.injection import Hazard
from ....cluster.faults.plan import Plan
from ....experiments.excerpt import Excerpt
from ....experiments.services.blind_spots import unaffected_by_power_loss
from ....experiments.swarms._tried import Tried, add_largest
from ....experiments.swarms.failure import Failure
from ....experiments.swarms.harness import Harness
from ....experiments.swarms.random_plans import random_plan
from ....experiments.swarms.run_lengths import Length, TimeScales, has_own_events
from ....experiments.swarms.strategies import MIN_LENGTH, Attempt, Draft, general_obstacles, is_prescribed
from .diagnostics import Section, diagnostics, host_of
from .outages import outage_plan, outages_of
from .reports import explaining, report_lines, story_of_hosts
from .strategies import CYCLE_OF_HOSTS, crash_search, host_obstacles, with_few_stops

if TYPE_CHECKING:
    from ..cluster import Hosts

__all__ = ["HostHarness"]

OUTAGE_SECONDS = (22, 36, 36, 68)
"""The lengths of the runs of ``"late"`` on hosts. Their outages outlast timeouts of 10, 15 and 30 s."""


class HostHarness(Harness):
    """Aims the runs of hosts at storage and failover, and tells their stories by packets, exceptions and output."""

    cluster: Hosts

    has_adversary = False
    shares_objects = True

    # -- choosing a run -------------------------------------------------------------------------------

    def cycle(self) -> Sequence[str]:
        return CYCLE_OF_HOSTS

    def obstacles(
        self, until_ns: int, names: Sequence[str], beyond: Sequence[str], own: Sequence[Hazard]
    ) -> dict[str, str]:
        hosts = self.cluster
        general = general_obstacles(hosts, until_ns, names, beyond, own)
        if is_prescribed(hosts, names, beyond) and until_ns - hosts._view.now_ns >= MIN_LENGTH:
            del general["triggered"]  # it only moves the crashes of a random plan
        elif general:
            return general
        return host_obstacles(hosts, names, beyond) | general

    def suits(self, strategy: str) -> bool:
        """Return whether the hosts have what a strategy aims at: files, or a host that can take over."""
        hosts = [self.cluster._site.hosts[name] for name in self.cluster.nodes]
        if strategy == "triggered":
            return any(host.disk.exists for host in hosts)
        return strategy != "late" or sum(host.program is not None for host in hosts) > 1

    def length(self, strategy: str, until_ns: int, scales: TimeScales) -> Length:
        hosts = self.cluster
        if strategy != "late" or scales.is_fixed or has_own_events(hosts):
            return Length(until_ns)
        return Length(hosts._view.now_ns + OUTAGE_SECONDS[(hosts.seed // 2) % len(OUTAGE_SECONDS)] * units.SECOND)

    def attempt(self, draft: Draft) -> Attempt:
        hosts, until_ns = self.cluster, draft.length.until_ns
        if draft.strategy == "late":
            outages = outage_plan(hosts, until_ns, draft.names)
            return draft.planned(outages or random_plan(hosts, until_ns, draft.within))
        if not (draft.may_aim or draft.strategy == "triggered"):
            return draft.at_random()
        faults, search = draft.faults(), crash_search(hosts, until_ns, draft.names, draft.beyond)
        if draft.strategy == "triggered":
            faults = with_few_stops(hosts, faults, search, draft.beyond)
        return draft.planned(faults)._replace(adversary={"crash_points": search})

    def searching(self, adversary: Mapping[str, Any], plan: Plan) -> AbstractContextManager[None]:
        search = adversary.get("crash_points")
        return nullcontext() if search is None else self.cluster._searching(search, plan)

    # -- judging a run that has passed ----------------------------------------------------------------

    def has_assertions(self) -> bool:
        return self.cluster._site.has_assertions()

    def coverage(self) -> dict[str, int]:
        reached = self.cluster._site.crash_points.reached
        return {"host crashed at a file operation": len(reached)} if reached else {}

    def unreached_points(self) -> list[Mapping[str, Any]]:
        return [point.fields for point in self.cluster._site.crash_points.waiting]

    def blind_spots(self) -> Iterator[str]:
        if files := {file for name in self.cluster.nodes for file in self._foreign_files(name)}:
            faults = self.cluster._view.known_faults() or ()
            if any(fault.get("crash", {}).get("lose_unsynced") for _, fault in faults):
                yield unaffected_by_power_loss(files)

    def add_to(self, tried: Tried, plan: Plan | None, metrics: Mapping[str, Any]) -> None:
        hosts, tried.of_hosts = self.cluster, True
        tried.file_systems = {hosts._site.file_system}
        tried.unswitched_packages = set(hosts._site.unswitched_packages)
        for name in tried.failed.intersection(hosts.nodes):
            disk = hosts._site.hosts[name].disk
            tried.foreign_files |= self._foreign_files(name)
            if disk.native.first_operation() == 0:
                tried.early_writers.add(name)
            tried.has_files |= disk.exists
            tried.has_written |= disk.has_operations
            tried.has_writing_commands |= disk.has_operations and name in hosts._site.machines()
            tried.has_lost |= any(lost for _, lost in disk.losses)
            add_largest(tried.file_operations, disk.native.watched_operations())
        if len(servers := [name for name in hosts.nodes if hosts._site.hosts[name].program is not None]) > 1:
            tried.outage_seconds = {(name, False): 0.0 for name in servers}
            for name, seconds, is_stalled in outages_of(hosts, plan or Plan()):
                if name in servers or name in tried.hit_roles:
                    add_largest(tried.outage_seconds, {(name, False): seconds, (name, is_stalled): seconds})

    def _foreign_files(self, name: str) -> set[str]:
        """Return the files that C code has written before a crash of a host, without those in ``spared_files``."""
        patterns = vars(self.cluster.tolerance).get("spared_files", ())
        return {
            file
            for file in self.cluster._site.hosts[name].disk.foreign_files
            if not any(fnmatchcase(file, pattern) or fnmatchcase(basename(file), pattern) for pattern in patterns)
        }

    # -- telling of a failure -------------------------------------------------------------------------

    def story(self, failure: Failure, max_steps: int | None, remark: str) -> tuple[Story, Excerpt | None]:
        remark += "" if failure.is_shrunk else " shrink() finds the faults and variations that matter."
        return story_of_hosts(failure, self.cluster, max_steps, remark)

    def diagnostics(self, plan: Plan, error: BaseException, end_ns: int) -> tuple[Section, ...]:
        return diagnostics(self.cluster._site, plan, error, end_ns)

    def notes(self, error: BaseException, message: str) -> Sequence[str]:
        notes = super().notes(error, message)
        if (host := host_of(self.cluster._site, error)) is None:
            return notes
        # The headline has the time, and the diagnostics have the output.
        others, place = [note for note in notes if note not in node_notes(error)], f"on host {host!r}"
        return others if place in message else [*others, place]

    def explaining(self) -> AbstractContextManager[None]:
        return explaining(self.cluster)

    def report_lines(self, error: BaseException | None, *, may_repeat: bool) -> list[str]:
        return report_lines(self.cluster, error, may_repeat=may_repeat)
