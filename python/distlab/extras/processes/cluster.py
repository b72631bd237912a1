"""The class ``Processes``: a cluster whose nodes are programs that speak Maelstrom's protocol."""

from __future__ import annotations

import json
import math
import os
import shutil
import sys
import tempfile
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any, Literal, Self, Unpack

from ... import units
from ..._core import Router
from ...cluster import Traits
from ...cluster.base import Cluster
from ...cluster.faults.plan import Plan, from_core, named
from ...cluster.hardware import stated
from ...cluster.network import Network
from ...cluster.nodes.portrait import NodeSummary
from ...cluster.options import ClusterOptions
from ...cluster.real_time import RealTime, finalize, refuse_options, refused
from ...cluster.replay.journal import journaled
from ...cluster.vocabulary import MAELSTROM
from ...cluster.workloads.operation import Op
from ...cluster.workloads.workload import Load
from ...distributions import distribution, moments
from ...errors import LiveError, UnknownNode
from ...units import Duration
from .checking import checked_clock, checked_nodes, prepared_folder, request_json
from .command import Command, resolve_command
from .environment import node_environment
from .fixed_paths import FixedPaths
from .log_index import LogIndex
from .results import Results
from .workload import Flags, Settings

__all__ = ["Processes"]

_POLL_NS = 2_000_000
"""The interval at which the end of a phase is tested. A test after every event would slow the router down."""

_OPAQUE = "a program's memory cannot be read. Use call() or log()"


class Processes(RealTime):
    """A cluster whose nodes are real processes that speak Maelstrom's protocol, written in any language.

    Each node reads messages from standard input and writes them to standard output, one JSON object per line. The
    network between the nodes is simulated, so network faults, histories, traces and plots work as for any cluster.
    The constructor returns when all nodes have responded to ``init``.

    ``crash`` kills a process and keeps its files, synced or not. ``wipe`` also empties its working directory, and
    ``pause`` stops it. Disk, clock and Byzantine faults, forking, saving and model checking raise :class:`LiveError`.
    Clients and services such as ``lin-kv`` never fail, and reach every node, even an isolated one.

    Parameters
    ----------
    command : path, or list of str
        The program and its arguments. The program is looked up in the current directory, then on the ``PATH``. A
        ``.py`` or ``.js`` file that is not executable runs with this Python or with ``node``. Each node has its own
        working directory, so arguments that are existing paths, such as ``node.py`` or ``./data``, are made absolute.
    nodes : int or list of str
        The number of nodes, which are named ``n0, n1, ...``, or their names. At most 1,000.
    clock : {"real", "virtual"}
        Real time goes on between calls, and a time in the past means now. Virtual time passes only while the cluster
        runs, skips all waiting, and makes a run repeatable. It needs Linux on x86-64.
    seed : int
        Seed of the requests, the faults and the network. On the virtual clock it determines the whole run.
    network : Network, optional
        Latency, loss and bandwidth; by default messages arrive at once.
    folder : path, optional
        The folder for the working directories (``nodes/n0/``) and the logs (``node-logs/n0.log``). By default a
        temporary one, which is removed when the cluster is dropped.
    log_net_send, log_net_recv : bool
        Whether to write each message to ``net.log`` in the folder when it is sent, or received.
    trace : {"full", "summary", "off"}
        The trace level, as for :class:`Cluster`.
    disk, service, check_invariants, manual
        These need simulated nodes. Any value other than the default raises :class:`LiveError`.
    **options
        As for :class:`Cluster`.

    Raises
    ------
    LiveError
        If a node exits, does not respond to ``init`` within 10 s, or prints a line that is not a message. If that
        happens later, the methods that run the cluster raise it.

    Examples
    --------
    >>> import sys
    >>> import distlab as dl
    >>> program = '''
    ... import json, sys
    ... for message in map(json.loads, sys.stdin):
    ...     body = message["body"]
    ...     body.update(type=body["type"] + "_ok", in_reply_to=body.pop("msg_id"))
    ...     print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}), flush=True)
    ... '''
    >>> with dl.Processes([sys.executable, "-c", program], nodes=2) as echo:
    ...     op = echo.call("n1", {"type": "echo", "echo": "hello"})
    ...     echo.run_until(op), op.reply["echo"]
    (True, 'hello')
    """

    _traits = Traits(
        default_trace="full",
        adds_clients=True,
        everyday_names="call close up process",
    )
    _log_index: LogIndex | None = None
    _paths: FixedPaths | None = None

    def __init__(
        self,
        command: Command,
        nodes: int | Sequence[str] = 5,
        *,
        clock: Literal["real", "virtual"] = "real",
        folder: str | os.PathLike[str] | None = None,
        log_net_send: bool = False,
        log_net_recv: bool = False,
        **options: Unpack[ClusterOptions],
    ) -> None:
        refuse_options(options)
        self._servers = checked_nodes(nodes)
        self._has_real_clock = checked_clock(clock) == "real"
        self._network = stated(options, "network", Network(latency=0))
        self._settings: Settings | None = None
        self._span_ns = 0, 0  # the start and the end of the workload's requests
        self._first_fault_ns: float = math.inf  # of the workload's nemesis
        self._results: str | None = None
        words = resolve_command(command)
        config = {
            "nodes": self._servers,
            "command": words,
            "python": sys.executable,
            "virtual_clock": not self._has_real_clock,
            "log_send": units.flag(log_net_send, "log_net_send"),
            "log_receive": units.flag(log_net_recv, "log_net_recv"),
        }
        self._folder = self._temporary_folder() if folder is None else prepared_folder(folder)
        options["network"] = replace(self._network, count_kinds=True)
        options.setdefault("trace", self._traits.default_trace)
        super().__init__(dict.fromkeys(self._servers), **options)
        environment = {} if self._has_real_clock else node_environment(words)
        try:
            if not self._has_real_clock:
                self._paths = FixedPaths(words, environment, cwd=self._folder, root=self._folder / "nodes")
            if self._paths:
                environment = self._paths.environment
                config |= {"command": self._paths.command(), "mounts": self._paths.mounts(self._temporary_folder())}
            self._router = Router(self._world, {**config, "folder": str(self._folder)}, list(environment.items()))
            self._wait_for(self._router.is_ready)
        except BaseException:
            self.close()
            raise
        self._setup_end_ns = self._world.now

    def _timeline(self) -> dict[str, Any]:
        return super()._timeline() | {"protocols": {"": MAELSTROM}}

    def _join(self, nodes: Mapping[str, Any]) -> None:
        """Leave the world empty, since the router adds the nodes."""

    def _temporary_folder(self) -> Path:
        folder = Path(tempfile.mkdtemp(prefix="distlab-"))
        finalize(self, partial(shutil.rmtree, folder, ignore_errors=True))  # runs last, since it is registered first
        return folder

    def _wait_for(self, condition: Callable[[], bool]) -> None:
        """Run until a condition of the router holds. The router's own timeouts bound the wait."""
        while not condition():
            self._run(self._world.now + _POLL_NS, progress=False)

    def _index_logs(self, logs: Mapping[str, Path]) -> None:
        """Record from now on when the logs grow: after each instant of virtual time, or every 2 ms of real time."""
        self._log_index = LogIndex(logs, is_exact=not self._has_real_clock)
        self._log_index.sample(self._world.now)

    def _run(self, time_ns: int, progress: bool) -> Self:
        if (index := self._log_index) is None:
            return super()._run(time_ns, progress)

        def sample() -> bool:
            index.sample(self._world.now)
            return True

        self._run_with_callbacks(time_ns, lambda until: self._world.run_while(sample, until))
        return self

    def _run_with_callbacks(self, time_ns: int, run: Callable[[int], bool]) -> bool:
        try:
            return super()._run_with_callbacks(time_ns, run)
        except LiveError as error:
            if self._paths:  # the message quotes a node's log
                error.args = (self._paths.real_text(str(error)),)
            raise

    def _is_too_late(self, time_ns: int) -> bool:
        # Starting the nodes takes time, but at(0) must work on a new cluster as it does on every other.
        return self._world.now > self._setup_end_ns and super()._is_too_late(time_ns)

    def _check_faults(self, faults: Iterable[Any]) -> None:
        faults = list(faults)
        super()._check_faults(faults)
        self._require_servers(name for fault in faults if isinstance(fault, Mapping) for name in named(fault))

    def _checked_outcomes(self, src: str, dst: str, outcomes: Iterable[str | Duration]) -> tuple[str, str, list[Any]]:
        self._require_servers([src, dst])
        return super()._checked_outcomes(src, dst, outcomes)

    def _require_servers(self, names: Iterable[str]) -> None:
        """Refuse a fault of a client or a service. The simulator rejects unknown names later."""
        for name in names:
            if self._world.has_node(name) and name not in self._servers:
                raise LiveError(f"a fault of {name!r} is not available: clients, services and their links never fail")

    # -- reading --------------------------------------------------------------------------------------

    @property
    def nodes(self) -> list[str]:
        """The names of the nodes, without clients and services."""
        return list(self._servers)

    @property
    def folder(self) -> Path:
        """The folder with the nodes' working directories and logs."""
        return self._folder

    def log(self, node: str) -> str:
        """Return the standard error of all incarnations of a node. Bytes that are not UTF-8 are replaced."""
        text = (self._folder / "node-logs" / f"{self._server(node)}.log").read_bytes().decode(errors="replace")
        return self._paths.real_text(text) if self._paths else text

    def process(self, node: str) -> dict[str, Any]:
        """Return a node's ``pid``, which is None while it is down or starting, and its working directory ``folder``."""
        folder = self._folder / "nodes" / self._server(node)
        return {"pid": None if self._is_closed else self._router.pid(node), "folder": folder}

    def node_summary(self, node: str) -> NodeSummary:
        """Return an empty summary for plots, since a program reports no state."""
        self._known(node)
        return NodeSummary()

    def _server(self, node: str) -> str:
        if not isinstance(node, str) or node not in self._servers:
            raise UnknownNode(node, tuple(self._servers))
        return node

    state = refused(Cluster.state, _OPAQUE)
    excerpt = refused(Cluster.excerpt, _OPAQUE)
    node = refused(Cluster.node, _OPAQUE)
    invariants = staticmethod(refused(Cluster.invariants, _OPAQUE))
    inject = refused(Cluster.inject, "send a request with call()")
    load = refused(Cluster.load, "start one of Maelstrom's workloads with workload()")

    @classmethod
    def _replay_remarks(cls) -> list[str]:
        return ['# A run of real processes repeats exactly only with clock="virtual".']

    # -- requests -------------------------------------------------------------------------------------

    @journaled
    def call(self, node: str, body: Mapping[str, Any], *, timeout: Duration = "5s") -> Op:
        """Send a request to a node, and return the operation. Its ``reply`` is the body of the response.

        The operation is part of :attr:`history`, but not of the workload that :meth:`results` checks.

        Parameters
        ----------
        node : str
            The node that receives the request.
        body : mapping
            The body of the message, such as ``{"type": "read", "key": 1}``. The client adds ``msg_id``.
        timeout : duration
            The time after which the operation ends without a response.
        """
        self._require_open()
        return Op(self, self._router.call(self._server(node), request_json(body), units.positive(timeout, "timeout")))

    def workload(self, name: str = "lin-kv", **flags: Unpack[Flags]) -> Load:  # type: ignore[override]
        """Start one of Maelstrom's workloads, which :meth:`results` checks. A cluster runs one workload.

        Parameters
        ----------
        name : str
            ``"echo"``, ``"unique-ids"``, ``"broadcast"``, ``"g-set"``, ``"g-counter"``, ``"pn-counter"``, ``"lin-kv"``,
            ``"txn-list-append"``, ``"txn-rw-register"`` or ``"kafka"``.
        **flags
            The flags of ``distlab test``, with these defaults:

            - ``rate=5``: requests per second of all clients together; 0 sends none.
            - ``concurrency="1n"``: the number of clients, or with ``n`` the number per node; for lin-kv ``"2n"``.
            - ``start``: the time at which the requests begin; now by default.
            - ``until`` or ``time_limit``: the time at which they end, or their duration. Without either they end after
              60 s, or when :meth:`results` is called.
            - ``timeout="5s"``: the timeout of a request; for lin-kv the larger of 1 s and 10 mean latencies.
            - ``nemesis=()``: the kinds of random faults, such as ``"partition"``, ``"kill"``, ``"pause"``, ``"lossy"``.
            - ``nemesis_interval="10s"``: the mean time from a fault to its repair, and from there to the next fault.
            - ``recovery="10s"``: the time from the last repair to the final reads.
            - ``latency``, ``latency_dist="constant"``: replace the network's latency by one with this mean, which may
              also be ``"uniform"`` or ``"exponential"``. As for the flag, a plain number is in *milliseconds*.
            - ``topology="grid"``: the neighbors for broadcast; also ``"line"``, ``"total"``, ``"tree2"`` to
              ``"tree4"``.
            - ``availability=None``: the fraction of requests that must succeed, or ``"total"``.
            - ``consistency_models="strict-serializable"``: the isolation levels that transactions must satisfy.
            - ``key_count=10, max_txn_length=4, max_writes_per_key=16``: the keys in use at a time, the accesses in a
              transaction, and the writes after which a key is retired.
            - ``allow_idle_nodes=False``: whether there is a verdict if some nodes respond to no final read.
            - ``lenient=False``: whether the anomalies that Maelstrom accepts are only warnings. ``strict`` is its
              opposite.

        Raises
        ------
        LiveError
            If the cluster already has a workload.
        """
        self._require_open()
        latency, _ = moments(self._network.latency, "network.latency")
        latency_ns = round(latency * units.SECOND) if math.isfinite(latency) else 0
        settings = Settings.of(name, flags, len(self._servers), latency_ns)
        if self._settings is not None:
            raise LiveError("this cluster already has a workload, and a checker needs nodes that start without data")
        with self._journal.recording_run(self._world, "workload", (name,), flags, lambda copy: copy._start(settings)):
            plan = self._start(settings)
        with self._written("", (plan,), {}, lambda _: None):  # makes the faults part of a violation's plan
            pass
        return Load(self, 0)

    def _start(self, settings: Settings) -> Plan:
        """Send the topology, start the requests, and schedule the workload's faults, which are returned."""
        is_new = self._world.now == self._setup_end_ns
        if settings.latency is not None:
            self._router.set_latency(distribution(settings.latency, "latency"))
        self._router.prepare(settings.to_data(self._world.now))
        self._wait_for(self._router.is_ready)
        if is_new:
            self._setup_end_ns = self._world.now
        self._span_ns = settings.span(self._world.now)
        faults = self._router.fault_plan(settings.nemesis, settings.nemesis_interval_ns, *self._span_ns)
        plan = Plan((units.seconds(at_ns), from_core(fault)) for at_ns, fault in faults)
        self._plan_faults(plan)
        self._first_fault_ns = min((at_ns for at_ns, _ in faults), default=math.inf)
        self._router.start(*self._span_ns)
        self._settings, self._loaded = settings, 1
        return plan

    def _arrivals_of(self, load: int) -> tuple[dict[str, Any], dict[str, Any]]:
        start_ns, until_ns = self._span_ns
        arrivals = {"fixed": {"rate": self._started().options["rate"]}}
        return {"arrivals": arrivals, "from": start_ns, "until": until_ns, "limit": None}, {}

    def _started(self) -> Settings:
        if self._settings is None:
            raise LiveError("this cluster has no workload: call workload() first")
        return self._settings

    # -- results --------------------------------------------------------------------------------------

    def results(self) -> Results:
        """Finish the workload, check its history, and return what ``distlab test`` writes to ``results.json``.

        The cluster runs to the workload's ``until`` or ``time_limit``, and until no request is pending. For sets,
        counters and Kafka it then repairs all faults, cancels everything that is still scheduled, waits for the
        ``recovery`` time, and lets every client read once more. Later calls return the same results.

        Returns
        -------
        mapping
            ``valid`` (True, False, or ``"unknown"``, which is false), ``reason``, ``warnings``, ``seed``,
            ``fingerprint``, ``stats``, ``availability``, ``net``, ``workload``, and ``blamed``: the numbers of the
            operations that show a violation. Like other results, it has ``ok`` and ``raise_if_bad()``, and is true
            only for a pass. ``dict(results)`` converts it for ``json``.

            ``net.servers.msgs-per-op`` is the number of messages that involve no client, lost ones included, divided by
            the number of requests. A ``commit_offsets`` counts as part of its poll. ``workload.stable-latencies`` has
            quantiles of the milliseconds from the time a value is first acknowledged or read to the start of the last
            read that lacks it. ``fingerprint`` is a hash of all messages with their times.

        Raises
        ------
        LiveError
            If there is no workload, a node has failed, or the cluster was closed before the first call.
        """
        if self._results is None:
            self._started()
            if self._is_closed:
                raise LiveError("the cluster is closed, so its workload cannot finish: call results() before closing")
            with self._journal.recording_run(self._world, "results", (), {}, Processes._finish):
                self._finish()
            self._results = self._router.results()
        results = Results(json.loads(self._results))
        has_faults = self._first_fault_ns <= self._span_ns[1]
        if results and (reason := self._started().missing_faults(len(self._servers), has_faults=has_faults)):
            results.update(valid="unknown", reason=reason)
        return results

    def _finish(self) -> None:
        settings, (start_ns, until_ns) = self._started(), self._span_ns
        self._run(max(self._world.now, until_ns if settings.has_end else 0), progress=False)
        self._router.stop()
        self._span_ns = start_ns, min(until_ns, self._world.now)
        if settings.has_final_reads:
            self._scheduled.clear()
            self._router.cancel_faults()
            self._wait_for(lambda: self._router.is_idle() and self._router.is_ready())
            self._run(self._world.now + settings.recovery_ns, progress=False)
            self._router.begin_final_reads()
        self._wait_for(self._router.is_idle)

    def history_edn(self) -> str:
        """Return the history of the workload so far in Jepsen's format, as in ``history.edn``."""
        self._started()
        return self._router.history_edn()
