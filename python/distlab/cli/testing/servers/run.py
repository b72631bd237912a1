"""The phases of one test of servers: warm-up, requests under faults, recovery, and final reads."""

from __future__ import annotations

import re
import warnings
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Any

import distlab as dl

from .... import units
from ...._core import Router
from ...._saved import write_whole, written
from ....cluster.faults.plan import Plan, from_core
from ....processes.log_index import LogIndex
from .options import CRASHES, ServerOptions
from .requests import Clients
from .results import check

if TYPE_CHECKING:
    from ..settings import Settings


class ServerTest:
    """A test of ``--server``, with the interface of ``ProgramTest``."""

    def __init__(self, settings: Settings, options: ServerOptions, seed: int, folder: Path) -> None:
        self._settings, self._options, self._seed, self._folder = settings, options, seed, folder
        self.logs = {name: folder / "node-logs" / f"{name}.log" for name in [*settings.nodes, *options.clients]}
        self.cluster: dl.Hosts | None = None
        self._verdict: dl.Verdict | None = None
        self._phase, self._seconds = "starting the servers", 0.0

    def position(self) -> str:
        """Describe how far the test is. Another thread calls this."""
        return f"at {self._seconds:.3f} s of virtual time, {self._phase}"

    def run(self) -> dict[str, Any]:
        """Run and check the test, and return its results."""
        options, given = self._options, self._settings.given
        with warnings.catch_warnings(record=True, action="always", category=UserWarning) as caught, _as_live_error():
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
                results, self._verdict = check(hosts, options, unread)
        results["warnings"] += dict.fromkeys(str(warning.message) for warning in caught)
        return results

    def _run_phases(self, hosts: dl.Hosts) -> list[str]:
        """Run the hosts to the end of the test. Returns the clients whose final reads did not succeed."""

        def run_for(seconds: float) -> None:
            self._seconds = hosts.run_for(seconds).now

        common, clients = self._options.common, Clients(hosts, self._options, run_for)
        run_for(self._settings.given.get("warm_up", 5))
        self._phase = "sending requests"
        fault_plan(self._options, self._seed, hosts._world.now).apply(hosts)
        clients.send(common.options["rate"], self._settings.options["time_limit"])
        self._phase = "recovering and reading all keys"
        run_for(units.seconds(common.recovery_ns))
        return clients.read_finally(len(self._settings.nodes))

    def store(self) -> dict[str, Any]:
        """Write the history and the logs. Returns further arguments for the report."""
        assert self.cluster is not None
        written(self.cluster.history.to_edn() or "", self._folder / "history.edn")
        (self._folder / "node-logs").mkdir(exist_ok=True)
        return {"log_index": _write_logs(self.cluster, self.logs), "verdict": self._verdict}


@contextmanager
def _as_live_error() -> Iterator[None]:
    """Report the errors that the user's programs can cause as the failure of a node, with their notes."""
    try:
        yield
    except dl.DistlabError as error:
        notes = [note for note in getattr(error, "__notes__", ()) if "import distlab" not in note]
        raise dl.LiveError("\n".join([str(error), *notes])) from error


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
