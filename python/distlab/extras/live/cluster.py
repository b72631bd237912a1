"""Starts a live cluster from a simulated one, adds nodes to it, and stops it."""

from __future__ import annotations

import os
import sys
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from copy import deepcopy
from functools import cache
from pathlib import Path
from typing import Any, ClassVar, NoReturn, Self, cast

from ... import _core
from ...checkers.history import History
from ...cluster import Cluster
from ...cluster.faults.injection import Call
from ...cluster.network import Network
from ...cluster.options import as_data
from ...cluster.real_time import finalize, refused, unavailable
from ...cluster.replay.journal import RunRecord
from ...errors import LiveError, UnknownNode, warn
from ...systems.store import ClientCluster
from .earlier_runs import EarlierRuns
from .folder import Folder, Manifest, is_in_memory
from .hosts import LOCAL, Host, checked_hosts, remote_address
from .refusals import FAULT_CALLS, Refusals, require_startable, wiped_nodes
from .user_code import payload_of

__all__ = ["LiveCluster", "start"]

MAX_PROCESSES = 100
"""The maximum number of nodes. Each takes two processes, and a connection to every other node."""

_LOCAL_PROGRAM = """
import importlib.machinery, importlib.util, runpy, sys
spec = importlib.machinery.PathFinder.find_spec("distlab", [sys.argv.pop()])
sys.modules["distlab"] = package = importlib.util.module_from_spec(spec)
spec.loader.exec_module(package)
runpy.run_module("distlab.extras.live.node", run_name="__main__", alter_sys=True)
"""
"""Runs a node from the owner's copy of distlab, which need not be installed. Its argument is that copy's folder."""


class LiveCluster(Refusals):
    """A mixin that precedes a system's class, and runs its servers as processes."""

    _simulated_class: ClassVar[type[Cluster]]
    _live: _core.Live
    _hosts: dict[str, str]  # the IP address of each node that is a process
    _folder: Folder
    _manifest: Manifest
    _earlier_runs: EarlierRuns

    def __new__(cls, *_arguments: Any, **_options: Any) -> NoReturn:
        raise LiveError(f"create a live cluster with {cls.__name__}(...).live()")

    def _adopt(self, source: Cluster, folder: Folder) -> None:
        """Take over the attributes of a simulation's fork, and create an empty world."""
        finalize(self, folder.close)  # runs after the nodes have ended, since it is registered first
        # A fork shares lists with its original. One deep copy of all keeps the references between them.
        attributes = {*self._saved_attributes(), *self._traits.membership_attributes}
        vars(source).update(deepcopy({name: getattr(source, name) for name in attributes}))
        vars(self).update(vars(source), _lineage=object(), _folder=folder)
        self._world = self._new_world(_world_settings(source))
        self._forget_default_costs()

    def _launch(self, source: Cluster, hosts: Mapping[str, Host], payload: bytes) -> None:
        """Start the nodes of a simulation, and repeat the faults that were applied to it or scheduled."""
        calls = source._journal.calls
        self._check_faults(fault for call in calls for _, fault in call.faults)
        for _, action in self._scheduled:
            if isinstance(action, Call) and action.verb in ("script_messages", "service"):
                raise unavailable(f"at(...).{action.verb}()", "it describes a simulation")
        self._hosts = {name: it.ip for name, it in hosts.items()}
        self._folder.write(self._manifest)
        wiped = wiped_nodes(source)
        settings = {
            "python": sys.executable,
            "processes": {
                name: self._process_settings(name, host) | {"wiped": name in wiped} for name, host in hosts.items()
            },
            "fsync": self._world_settings["disk"]["fsync"],
            "payload": payload,
            "boots_file": str(self._folder.boots_file),
            "history_file": None if self._folder.is_temporary else self._folder.history_file,
        }
        self._live = _core.Live(self._world, source._world, settings)
        self._earlier_runs = EarlierRuns(**self._live.earlier_runs())
        self._value_offset = self._earlier_runs.value_offset
        self._journal.calls = [it for it in calls if it.name in ("client", "add_server", "join")]
        for call in calls:
            if call.name in FAULT_CALLS:
                call.do(self)

    def _process_settings(self, node: str, host: Host) -> dict[str, Any]:
        folder = {"folder": str(self._folder.of(node)), "temporary": self._folder.is_temporary}
        local = ["-c", _LOCAL_PROGRAM, str(Path(__file__).parents[3])]
        program = local if host.command is None else ["-m", "distlab.extras.live.node"]
        # -P keeps the files of the working directory from replacing modules.
        return {**folder, "ip": host.ip, "host_command": host.command, "arguments": ["-P", "-u", *program]}

    def _join(self, nodes: Mapping[str, Any]) -> None:
        self._require_open()
        servers = [name for name, it in nodes.items() if "client" not in it[self._traits.protocol]]
        _check_count(len(self._hosts) + len(servers))
        if servers and (remote := remote_address(list(self._hosts.values()))):
            raise LiveError(f"a new server would listen on loopback, which {remote} cannot reach: add it before live()")
        # The manifest comes first, so that no log has an index without a name.
        self._update_manifest(names=[*self._world.names, *nodes], processes=[*self._hosts, *servers])
        for name in servers:
            self._live.declare(name, self._process_settings(name, LOCAL))
        super()._join(nodes)
        self._hosts |= dict.fromkeys(servers, LOCAL.ip)

    def _update_manifest(self, **changes: Any) -> None:
        manifest = self._manifest._replace(**changes)
        self._folder.write(manifest)
        self._manifest = manifest

    @contextmanager
    def _written(self, name: str, *call: Any, **options: Any) -> Iterator[None]:
        """Record a call, and store the membership if the call has changed it."""
        if name != "client":  # looking up an existing client changes nothing
            self._require_open()
        self._journal.is_between = False  # counts of events do not repeat, so a replay goes by time
        with super()._written(name, *call, **options):
            yield
        if any(getattr(self, attribute) != it for attribute, it in self._manifest.membership.items()):
            self._update_manifest(membership=_membership(self))

    def _raw_history(self, start: int = 0) -> Mapping[str, Any]:
        return self._earlier_runs.dated(super()._raw_history(start), start)

    def _records(self, load: int | None = None) -> Mapping[str, Any]:
        return super()._records()  # all of them, since the earlier operations are dated by their rows

    def _with_run(self, history: History, load: int | None = None) -> History:
        if not self._earlier_runs.is_complete:
            lacking = f"{self._folder.history_file} lacks operations of the folder's earlier runs"
            history._with_facts(unknown_start=lacking)
        elif self._earlier_runs.called_ns and load is not None:
            history._with_facts(unknown_start="only cluster.history has the operations of the folder's earlier runs")
        return super()._with_run(history, load)

    def _run_record(self) -> RunRecord:
        return super()._run_record()._replace(kind=self._simulated_class, is_live=True)

    def _responder(self, nodes: list[str]) -> tuple[Self, str]:
        self._require_open()
        for node in nodes:
            if self.up(node) and not self._world.is_paused(node):
                return self, node
        raise LiveError("this needs a response from a node, but all are down or paused")

    def process(self, node: str) -> dict[str, Any]:
        if not isinstance(node, str) or node not in self._hosts:
            raise UnknownNode(node, tuple(self._hosts))
        pid, address = (None, None) if self._is_closed else self._live.process(node)
        return {"pid": pid, "address": address, "folder": self._folder.of(node)}

    def calibrate(self) -> dict[str, Any]:
        from .calibration import calibrate

        self._require_open()
        return calibrate(self)

    def close(self) -> None:
        super().close()
        if os.getpid() == self._owner_pid:
            self._folder.close()

    def __repr__(self) -> str:
        return f"{super().__repr__().removesuffix('>')}, live{', closed' if self._is_closed else ''}>"


def start(original: Cluster, path: str | os.PathLike[str] | None, hosts: Any) -> Cluster:
    """Return a live cluster with the nodes and settings of a simulated one, which is left unchanged."""
    require_startable(original)
    _check_count(len(_processes(original)))
    payload, source = payload_of(original), original.fork()
    cluster = object.__new__(_live_class(cast("type", type(original))))
    cluster._adopt(source, folder := Folder(path))
    try:
        identity, options = _identity(original), original._stored_options()
        if (stored := folder.read(identity, options)) is not None and isinstance(source, ClientCluster):
            _rejoin(source, stored, folder)
        placed = checked_hosts(hosts, _processes(source))
        if stored is not None:
            _check_data(original, stored, folder, placed)
        recorded = options if stored is None else stored.options
        cluster._manifest = Manifest(identity, source._world.names, list(placed), _membership(source), recorded)
        if is_in_memory(folder.path):
            text = f"{folder.path} is in memory (tmpfs), where syncs cost nothing: give live() a folder on a disk"
            warn(RuntimeWarning, "free syncs", text)
        cluster._launch(source, placed, payload)
        if recorded is None:  # only a start that succeeds fixes the options of an old folder
            cluster._update_manifest(options=options)
    except BaseException:
        cluster.close()
        raise
    return cluster


@cache
def _live_class(system: type[Cluster]) -> type[LiveCluster]:
    """Return the subclass of a system's class whose instances are live."""
    reasons = system._traits.simulated_only
    members: dict[str, Any] = {name: refused(getattr(system, name), reason) for name, reason in reasons.items()}
    members |= {"_simulated_class": system, "__doc__": system.__doc__, "__module__": __name__}
    return cast("type[LiveCluster]", type(system.__name__, (LiveCluster, system), members))


def _world_settings(original: Cluster) -> dict[str, Any]:
    """Return the settings of the owner's world, which adds no simulated delay to the real ones."""
    given, level = original._world_settings, original._trace_level
    network = Network(latency=0, fifo=True, count_kinds=True, count_bytes=given["network"]["count_bytes"])
    return as_data(original.seed, network, trace=level, limits=given.get("limits"))


def _processes(cluster: Cluster) -> list[str]:
    """Return the nodes that run as processes: all but the built-in clients."""
    clients = set(cluster.clients if isinstance(cluster, ClientCluster) else ())
    return [name for name in cluster._world.names if name not in clients]


def _check_count(count: int) -> None:
    if count > MAX_PROCESSES:
        raise LiveError(f"a live cluster has at most {MAX_PROCESSES} nodes besides its clients, not {count:,}")


def _identity(cluster: Cluster) -> dict[str, Any]:
    """Return the properties that decide whether a cluster can read the files of another."""
    own, nodes = cluster._world.python_nodes(), _processes(cluster)

    def protocol_of(node: str) -> str:
        return type(own[node]).__name__ if node in own else "".join(cluster._world.state(node)[1] or ())

    return {
        "version": _core.__version__,
        "protocol": cluster._traits.protocol or ", ".join(map(protocol_of, nodes)),
        "nodes": nodes,
        "state machine": getattr(cluster._spec, "__name__", cluster._spec),
    }


def _check_data(original: Cluster, stored: Manifest, folder: Folder, hosts: Mapping[str, Host]) -> None:
    """Raise :class:`LiveError` if files are missing, or if the data of an old folder contradicts the options."""
    wiped = wiped_nodes(original)
    readable = [node for node, host in hosts.items() if host.command is None and node not in wiped]
    folder.require_files(stored, readable)
    if stored.options is None:
        folders = {node: folder.of(node) for node in readable if node in original.nodes}
        folder.refuse(original._contradicted_options(folders, has_initial_ring=not stored.membership.get("_changes")))


def _membership(cluster: Cluster) -> dict[str, list[Any]]:
    return {name: deepcopy(getattr(cluster, name)) for name in cluster._traits.membership_attributes}


def _rejoin(source: ClientCluster, stored: Manifest, folder: Folder) -> None:
    """Add the clients and servers that joined in earlier runs, so that each has the index that the logs know."""
    names = source._world.names
    for own, earlier in zip(names, stored.names, strict=False):
        if own != earlier:
            problem = f"has {earlier!r} where this cluster has {own!r}: create the clients after live()"
            raise LiveError(f"the list of nodes in the folder {folder.path} {problem}")
    client = {source._traits.protocol: {"client": source._new_client()}}
    for name in stored.membership.keys() & set(source._traits.membership_attributes):
        getattr(source, name)[:] = stored.membership[name]  # in place: the live cluster and `client` share the lists
    # An owner that was killed while it added a server has stored its name, but not yet the membership.
    source._servers += [it for it in stored.processes if it not in source._non_clients()]
    if later := stored.names[len(names) :]:
        source._join({name: source._server_data() if name in stored.processes else client for name in later})
