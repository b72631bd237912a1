"""Converts the flags of ``distlab test --server`` to the options of hosts, and checks them before anything starts."""

from __future__ import annotations

import copy
import inspect
import os
import re
import sys
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any

import distlab as dl

from .... import units
from ...._core import Addresses, History, Router
from ....errors import HistoryError, ParameterError
from ....errors.vacuous import quietly
from ....extras.hosts import arguments as checks
from ....extras.hosts.commands.running import checked_command
from ....extras.hosts.files.initial_files import checked_files
from ....extras.hosts.files.prepared_disks import PreparedDisk
from ....extras.hosts.scheduler.resolver import LOCALHOST, dotted
from ....extras.hosts.serving import ManagedClient
from ....extras.processes.workload import Settings as WorkloadSettings
from ...definitions import load_definition
from .templates import command_of

WORKLOADS = ("lin-kv", "txn-list-append", "txn-rw-register")

CRASHES = {
    "kill": {"lose_unsynced": False},
    "crash": {"lose_unsynced": True},
    "torn_crash": {"lose_unsynced": True, "torn": True},
}
"""The kinds of ``--nemesis`` that stop a server, with the fields of their faults."""

MAX_REQUESTS = 10_000_000


class ServerOptions:
    """The options of a test of servers.

    Attributes
    ----------
    programs, client, files, addresses
        As for :class:`distlab.Hosts`.
    common : distlab.extras.processes.workload.Settings
        The options that tests of ``--bin`` have too. Its nemesis has ``kill`` for each of the ``crashes``.
    operations, models, clients : list of str
        The kinds of request, the consistency models, and the names of the client hosts.
    warm_up : float
        The time before the first request and fault, in seconds.
    plan : Plan or None
        The content of ``--plan``.
    """

    def __init__(
        self, given: Mapping[str, Any], workload: str, options: Mapping[str, Any], nodes: Sequence[str], store: Path
    ) -> None:
        units.exact_choice(workload, "workload", WORKLOADS)
        if "client" not in given:
            raise ParameterError("client", problem="--server needs a client: a command line, or FILE.py:CLASS")
        if problem := Router.virtual_clock_problem():
            raise ParameterError("server", problem=f"servers run in virtual time, which is not available: {problem}")
        allowed = list(dict.fromkeys([*Router.fault_kinds(), *CRASHES]))
        kinds = [units.choice(kind, "nemesis", allowed) for kind in options.get("nemesis", ())]
        self.crashes = [kind for kind in CRASHES if kind in kinds]
        shared = {name: value for name, value in options.items() if name != "consistency_models"}
        shared["nemesis"] = ["kill" if kind in CRASHES else kind for kind in kinds]
        self.common = WorkloadSettings.of(workload, shared, len(nodes))
        if (rate := self.common.options["rate"]) * options["time_limit"] > MAX_REQUESTS:
            raise ParameterError("rate", rate, f"at most {MAX_REQUESTS:,} requests within the time limit")
        self.operations, self.models = _operations(given, workload), _models(given, workload)
        checks.check_count(len(nodes) + self.common.options["concurrency"], "concurrency")
        self.clients = [f"c{index}" for index in range(self.common.options["concurrency"])]
        for node in nodes:
            checks.check_name(node, "nodes")
        checks.check_distinct([*nodes, *self.clients], "nodes")
        self.files: dict[str, Any] | None = _files(given.get("files", ()), store)
        if "prepared_disk" in given:
            self.files = (self.files or {}) | _prepared_disks(given["prepared_disk"], nodes, self.files or {}, store)
        self.addresses = "localhost" if "localhost" in given else None
        self._read_commands(given, nodes)
        self.warm_up: float = given.get("warm_up", 5)
        self.plan = self._read_plan(given["plan"], given.get("encoding")) if "plan" in given else None

    def with_fresh_client(self) -> ServerOptions:
        """Return a copy whose Python client is loaded again, so that its globals keep nothing of an earlier run."""
        fresh = copy.copy(self)
        if callable(self.client):
            fresh.client = _python_client(self._client_text, self.operations)
        return fresh

    def _read_plan(self, path: str, encoding: str | None) -> dl.Plan:
        try:
            plan = dl.Plan.load(path, encoding=encoding)
        except (OSError, dl.DistlabError) as error:
            raise ParameterError("plan", problem=f"cannot read {path}: {error}") from None
        steps = () if plan.schedule is None else plan.schedule.steps
        if unknown := sorted(set(plan.nodes) - self.programs.keys()):
            raise ParameterError("plan", unknown[0], f"faults of the servers {', '.join(self.programs)}")
        if any(round(at - self.warm_up, 9) < 0 for at, _ in (*plan, *steps)):
            raise ParameterError("plan", path, f"a plan that begins after the warm-up of {self.warm_up:g} s")
        for _, step in steps:
            fields = step.get("call", {})
            if fields.get("node") not in self.clients or _kind_of(fields["call"]) not in self.operations:
                allowed = f"the requests {', '.join(self.operations)} of the clients c0 to {self.clients[-1]}"
                raise ParameterError("plan", step, allowed)
        return plan

    def _read_commands(self, given: Mapping[str, Any], nodes: Sequence[str]) -> None:
        folder, table = os.getcwd(), Addresses.shared(LOCALHOST) if self.addresses else Addresses.chosen([])
        addresses = {node: dotted(table.of(index)) for index, node in enumerate(nodes)}
        files = checked_files(self.files, (), nodes, folder)
        self.programs = {node: command_of(given["server"], "--server", addresses, node) for node in nodes}
        for node, command in self.programs.items():
            checked_command(command, "server", files.get(node, files[None]), folder)
        self._client_text: str = given["client"]
        self.client: Callable[[], Any] | list[str]
        if re.fullmatch(r".+\.py:\w*", given["client"]):
            self.client = _python_client(given["client"], self.operations)
        else:
            self.client = command_of(given["client"], "--client", addresses, None)
            checked_command(self.client, "client", files[None], folder)


def _kind_of(call: Any) -> str | None:
    """Return the kind of a request, or None if it is malformed."""
    match call:
        case ("read" | "delete", str()) | ("write", str(), _) | ("cas", str(), _, _):
            return str(call[0])
        case ("txn", [*accesses]) if all(isinstance(access, list) and len(access) == 3 for access in accesses):
            return "txn" if all(isinstance(key, str) for _, key, _ in accesses) else None
    return None


def _operations(given: Mapping[str, Any], workload: str) -> list[str]:
    unused = "max_txn_length" if workload == "lin-kv" else "operations"
    if unused in given:
        raise ParameterError(unused, problem=f"does not apply to the workload {workload}")
    if workload != "lin-kv":
        return ["txn"]
    operations: list[str] = given.get("operations", ["read", "write"])
    if not {"read", "write"} <= set(operations) <= {"read", "write", "cas", "delete"}:
        raise ParameterError("operations", ",".join(operations), "read and write, and optionally cas and delete")
    return operations


def _models(given: Mapping[str, Any], workload: str) -> list[str]:
    """Return the standard names of the models, after trying each on a history with the workload's operations."""
    names = given.get("consistency_models", ["linearizable" if workload == "lin-kv" else "strict-serializable"])
    if not names:
        raise ParameterError("consistency_models", "", "at least one model")
    sample = "C: W(x,1) R(x,1)" if workload == "lin-kv" else "C: [W(x,1) R(x,1)]"
    sample += " cas(x, 1, 2)=true" if "cas" in given.get("operations", ()) else ""
    sample += " delete(x)" if "delete" in given.get("operations", ()) else ""
    try:
        models = list(dict.fromkeys(map(History.model_name, names)))
        with quietly():
            for model in models:
                dl.History.parse(sample).check(model)
    except (ParameterError, HistoryError) as error:
        raise ParameterError("consistency_models", problem=f"for the workload {workload}, {error}") from None
    return models


def _files(given: Sequence[str], store: Path) -> dict[str, Path] | None:
    """Return the files and folders to copy, by their last names."""
    files: dict[str, Path] = {}
    for text in given:
        path = Path(os.path.abspath(text))
        if store.resolve().is_relative_to(path.resolve()):  # each test would start with other files
            raise ParameterError("files", text, f"files and folders that do not contain the results in {store}")
        if files.setdefault(path.name, path) != path:
            raise ParameterError("files", text, "files and folders with distinct names")
    return files or None


def _prepared_disks(text: str, nodes: Sequence[str], files: Mapping[str, Any], store: Path) -> dict[str, Any]:
    """Return the files of each server: its prepared disk, and over it those of ``--files``."""
    disks = {}
    for node in nodes:
        path = text.replace("{name}", node)
        if not os.path.isdir(path) or store.resolve().is_relative_to(Path(path).resolve()):
            raise ParameterError("prepared_disk", path, f"an existing folder without the results in {store}")
        disks[node] = {os.curdir: PreparedDisk(os.path.abspath(path)), **files}
    return disks


def _python_client(given: str, operations: Sequence[str]) -> Callable[[], Any]:
    """Load ``FILE.py:CLASS``. Its constructor gets those fields of a command's first line that it names."""
    create = load_definition(given, "client")
    if (folder := str(Path(given.rpartition(":")[0]).absolute().parent)) not in sys.path:
        sys.path.append(folder)  # its methods may import its neighbours
    allowed = "a class whose constructor needs no arguments but name, node and nodes"
    try:
        signature = inspect.signature(create)
        client = ManagedClient(create, **dict.fromkeys(signature.parameters.keys() & {"name", "node", "nodes"}))
        signature.bind(**client.keywords)
    except (TypeError, ValueError):
        raise ParameterError("client", given, allowed) from None
    checks.check_methods(client, operations)
    return client
