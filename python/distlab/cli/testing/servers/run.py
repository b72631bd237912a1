"""The phases of one test of servers: warm-up, requests under faults, recovery, and final reads."""

from __future__ import annotations

import math
import re
import time
import warnings
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, nullcontext, suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

import distlab as dl

from .... import units
from ...._compat._saved import write_whole, written
from ...._core import Router, nanoseconds
from ...._usercode.tracebacks import wording
from ....cluster.faults.crash_points import CrashSearch
from ....cluster.faults.plan import Plan, from_core
from ....extras.processes.log_index import LogIndex
from .clients import Clients
from .options import CRASHES, ServerOptions
from .results import check
from .shrinking import DEFAULT_SECONDS, Shrunk, TimeIsUpError, shrink

if TYPE_CHECKING:
    from ..settings import Settings


class ServerTest:
    """A test of ``--server``, with the interface of ``ProgramTest``.

    Attributes
    ----------
    plan : Plan or None
        The faults, with the requests as a schedule. A run generates what is missing, and leaves what it has executed.
    failure : str or None
        The violated model, or the error without its numbers. Shrinking keeps it the same.
    """

    def __init__(self, settings: Settings, options: ServerOptions, seed: int, folder: Path) -> None:
        self._settings, self._options, self._seed, self._folder = settings, options, seed, folder
        self.logs = {name: folder / "node-logs" / f"{name}.log" for name in [*settings.nodes, *options.clients]}
        self.cluster: dl.Hosts | None = None
        self.plan = options.plan
        self.verdict: dl.Verdict | None = None
        self.failure: str | None = None
        self._phase, self._seconds, self._deadline = "starting the servers", 0.0, math.inf

    def position(self) -> str:
        """Describe how far the test is. Another thread calls this."""
        return f"at {self._seconds:.3f} s of virtual time, {self._phase}"

    def run(self) -> dict[str, Any]:
        """Run and check the test, and return its results."""
        options, given = self._options, self._settings.given
        with warnings.catch_warnings(record=True, action="always", category=UserWarning) as caught, self._failing():
            warnings.simplefilter("always", RuntimeWarning)  # or a worker would pass them on to its caller
            self.cluster = dl.Hosts(
                {**options.programs, **dict.fromkeys(options.clients)},
                client=options.client,
                files=options.files,
                addresses=options.addresses,
                timeout=given.get("timeout", 5),
                trace="full",
                seed=self._seed,
                network=self._settings.network(),
                disk=dl.Disk(sync=given.get("disk_sync", 1) / 1000),
            )
            with self.cluster as hosts:
                unread = self._run_phases(hosts)
                self._phase = "checking the history"
                results, self.verdict = check(hosts, options, unread)
        self.failure = None if self.verdict is None else self.verdict.model
        results["warnings"] += dict.fromkeys(str(warning.message) for warning in caught)
        return results

    def _run_phases(self, hosts: dl.Hosts) -> list[str]:
        """Run the hosts to the end of the test. Returns the clients whose final reads did not succeed."""

        def run_until(time_ns: int) -> None:
            while (now_ns := hosts._world.now) < time_ns:
                if time.monotonic() > self._deadline:
                    raise TimeIsUpError
                self._seconds = hosts.run(until=f"{min(time_ns, now_ns + units.SECOND)}ns")._now

        options, clients = self._options, Clients(hosts, self._options, run_until)
        start_ns, end_ns = options.common.span(nanoseconds(options.warm_up, "warm_up"))
        run_until(start_ns)
        self._phase = "sending requests"
        plan = fault_plan(options, self._seed, start_ns) if self.plan is None else self.plan
        (faults := plan.copy()._with(None)).apply(hosts)
        end_ns = max(nanoseconds(plan._end, "plan"), end_ns if plan.schedule is None else 0)
        hazards = ["process_crash" if kind == "kill" else kind for kind in options.crashes]
        search = CrashSearch(dict.fromkeys(options.programs, hazards), end_ns)
        try:
            with hosts._logged.searching(search, faults) if hazards and self.plan is None else nullcontext():
                if plan.schedule is None:
                    clients.generate(end_ns)
                else:
                    clients.replay(plan.schedule.steps)
                clients.finish(end_ns)
        finally:
            self.plan = Plan(faults, dl.EventSchedule(clients.sent, units.seconds(end_ns)))
        self._phase = "recovering and reading all keys"
        run_until(hosts._world.now + options.common.recovery_ns)
        return clients.read_finally(len(self._settings.nodes))

    @contextmanager
    def _failing(self) -> Iterator[None]:
        """Report the errors that the user's programs can cause as the failure of a node, with their notes."""
        try:
            yield
        except dl.DistlabError as error:
            self.failure = wording(error)
            raise dl.LiveError("\n".join([str(error), *getattr(error, "__notes__", ())])) from error

    def shrink(self) -> Shrunk | None:
        """Shrink the failure, and store its plan. Returns None if there is nothing to shrink, or no time."""
        seconds = self._settings.given.get("shrink_limit", DEFAULT_SECONDS if self._options.plan is None else 0)
        if self.failure is None or self.plan is None or not seconds:
            return None
        self._phase, deadline = f"shrinking the failure for up to {seconds:g} s", time.monotonic() + seconds

        def run_plan(plan: Plan) -> ServerTest:
            candidate = ServerTest(self._settings, self._options.with_fresh_client(), self._seed, self._folder)
            candidate.plan, candidate._deadline = plan, deadline
            with suppress(dl.LiveError):
                candidate.run()
            return candidate

        path = self._folder / "shrunk-plan.json"
        return shrink(self, run_plan, path, self._settings.repeat_command(self._seed, path))

    def store(self) -> dict[str, Any]:
        """Write the history and the logs. Returns further arguments for the report."""
        assert self.cluster is not None
        written(self.cluster.history.to_edn() or "", self._folder / "history.edn")
        (self._folder / "node-logs").mkdir(exist_ok=True)
        return {"log_index": _write_logs(self.cluster, self.logs), "verdict": self.verdict}


def fault_plan(options: ServerOptions, seed: int, start_ns: int) -> Plan:
    """Return the faults that ``--bin`` would get. The chosen kinds of crash take turns in place of its kills."""
    common, nodes = options.common, list(options.programs)
    planned = Router.plan_faults(common.nemesis, nodes, common.nemesis_interval_ns, *common.span(start_ns), seed)
    turns: dict[int, int] = {}
    entries = []
    for time_ns, data in planned:
        fault = from_core(data)
        if isinstance(fault, dict) and "crash" in fault:
            kind = options.crashes[turns.setdefault(time_ns, seed + len(turns)) % len(options.crashes)]
            fault = {"crash": fault["crash"] | CRASHES[kind]}
        entries.append((units.seconds(time_ns), fault))
    return Plan(entries)


def _write_logs(hosts: dl.Hosts, paths: Mapping[str, Path]) -> LogIndex:
    """Write the log of each host, and return the times of their lines."""
    index = LogIndex(paths, is_exact=True)
    for name, path in paths.items():
        content = hosts.log(name, times=True).encode(errors="backslashreplace")
        write_whole(path, content)
        for line in re.finditer(rb"(?m)^\[(\d+)\.(\d{6})\] .*\n", content):
            index.add(name, int(line[1] + line[2]) * 1000, line.end())
    return index
