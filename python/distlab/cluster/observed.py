"""Read access to a cluster: its nodes, trace, history and metrics."""

from __future__ import annotations

import math
import sys
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any, ClassVar, Self, cast

import numpy as np

from .. import units
from ..checkers._history_sources import accessed_keys
from ..checkers._trace_gaps import CLEARED, LEVELS, SUMMARY_KINDS, Gap
from ..checkers.history import History
from ..checkers.records import Trace
from ..errors import ParameterError, ParameterTypeError
from ..errors.guesses import suggests_options
from ..measure.breakdown import Explain
from ..measure.caveats import Caveat, scope_of
from ..measure.node_load import NodeLoad
from ..measure.path import breakdown_of
from ..measure.run_caveats import of_all_workloads
from ..units import Duration
from .interface import ClusterInterface
from .nodes.portrait import LogSummary, NodeSummary, plain_portrait
from .options import TraceLevel
from .workloads._changes import change_times
from .workloads.workload import Load

if TYPE_CHECKING:
    from .base import Cluster

__all__ = ["Observed"]

_TRACED_COUNTERS = ("sent", "delivered", "timers", "calls", "replies", "writes", "syncs")
"""The metrics that count events which only a full trace records."""


@suggests_options
class Observed(ClusterInterface):
    """Reads a cluster without changing its run, and sets its trace level."""

    _kept: ClassVar[tuple[str, ...]] = ("_asked_before", "_trace_lapses", "_trace_mark")
    _asked_before: int = 0  # number of operations before the snapshot that this cluster was restored from
    _trace_lapses: Mapping[str, float] = {}  # as Trace._lapses; forks share it, so it is replaced and never changed
    _trace_mark: tuple[int, int] | None = None  # the result of _trace_progress() at the last set_trace

    @property
    def seed(self) -> int:
        """The seed of all random numbers."""
        return self._world.seed

    @property
    def nodes(self) -> list[str]:
        """The names of the nodes, without the clients."""
        return self._world.names[: -self._world.client_count or None]

    @property
    def clients(self) -> list[str]:
        """The names of the client nodes that workloads have added."""
        return self._world.names[-count:] if (count := self._world.client_count) else []

    def up(self, node: str) -> bool:
        """Return whether a node is up. A paused node counts as up, unless it has yet to start."""
        return self._world.is_up(node)

    def status(self, node: str) -> dict[str, Any]:
        """Return a few facts about a node, such as its role. Cheaper than :meth:`state`.

        A node written in Python reports the result of its method ``status()``, and nothing while it is down.
        """
        facts = self._world.status(node)
        if not facts and not self.up(node) and node in self._world.python_nodes() and self._roles:
            return {"role": "down"}
        return {**facts, "role": "down"} if "role" in facts and not self.up(node) else facts

    def state(self, node: str) -> dict[str, Any]:
        """Return a node's ``"state"`` (None while it is down) and the contents of its ``"disk"``, as data.

        A node written in Python also has a ``"log"``: the list of the records in its ``cx.log``.
        """
        state, disk = self._world.state(node)
        log = self._world.node_log(node)
        return {"state": state, "disk": disk} | ({} if log is None else {"log": self._world.node_log(node, True)})

    def excerpt(self, node: str, parts: Mapping[str, Any]) -> dict[str, Any]:
        """Return parts of a node's state and disk as data. Cheaper than :meth:`state` where those are large.

        Parameters
        ----------
        node : str
            The name of the node.
        parts : mapping
            The parts of ``"state"`` and ``"disk"`` to return: True for all, a mapping for some fields, a slice for some
            items of a list. A mapping for a list selects fields of each item. A value without parts, such as a number,
            is returned whole. Fields of a variant that the value does not have are left out. A node written in Python
            also has a ``"log"``.

        Raises
        ------
        ParameterError
            If a value has no such field, or is not a list.
        ParameterTypeError
            If a part is not True, a mapping or a slice.

        Examples
        --------
        >>> import distlab as dl
        >>> raft = dl.Raft(["a"], seed=1).run_for("1s")
        >>> raft.excerpt("a", {"disk": {"raft": {"term": True, "log": {"entries": slice(-1, None)}}}})
        {'disk': {'raft': {'term': 1, 'log': {'entries': [{'term': 1, 'command': 'noop'}]}}}}
        """
        if isinstance(parts, Mapping) and parts.get("log") is not None:
            others = {name: part for name, part in parts.items() if name != "log"}
            return self.excerpt(node, others) | {"log": self._world.node_log(node, parts["log"])}
        state, disk = self._world.state(node, parts)
        return {name: it for name, it in (("state", state), ("disk", disk)) if name in parts}

    def node_summary(self, node: str) -> NodeSummary:
        """Return the summary of a node that plots and interactive views such as :func:`distlab.player` show.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.Bank(3, seed=1).node_summary("n0").badge
        '100'
        """
        return plain_portrait(cast("Cluster", self), node)

    def _shown_summary(self, node: str, entries: slice, known: LogSummary | None = None) -> NodeSummary:
        # A class that replaces node_summary() has a cheaper form of it only if it defines that too.
        owner = next(kind for kind in type(self).__mro__ if "node_summary" in vars(kind))
        is_cheaper = "_partial_summary" in vars(owner)
        return self._partial_summary(node, entries, known) if is_cheaper else self.node_summary(node)

    def _partial_summary(self, node: str, entries: slice, known: LogSummary | None) -> NodeSummary:
        """Implement :meth:`_shown_summary` for the ``node_summary`` of the same class."""
        return plain_portrait(cast("Cluster", self), node, copies=False)

    def _warm_time(self, load: int | None = None) -> float:
        """Return the time in seconds until which caches were filling that affect a workload, or any request."""
        return -math.inf

    def _explainer(self, load: int) -> Explain | None:
        """Return the function that divides a workload's latency, if the run records enough for that."""
        is_full = self._world.trace(sys.maxsize)["level"] == "full"
        return partial(breakdown_of, cast("Cluster", self), load) if is_full else None

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot a row for each node: its roles, downtime and other faults, and its side of each partition.

        Parameters
        ----------
        ax : matplotlib.axes.Axes, optional
            The axes to draw on; a new figure by default.
        **options
            As for :func:`distlab.plot.timeline`, such as ``window`` and ``nodes``.

        Examples
        --------
        >>> import distlab as dl
        >>> ax = dl.Chain(3, seed=1).at("1s").crash("head").run(until="3s").plot()
        >>> [label.get_text() for label in ax.get_yticklabels()]
        ['n0', 'n1', 'n2']
        """
        from .. import plot

        return plot.timeline(self, ax, **{"seed": self.seed, **options})

    def plot_ring(self, at: Duration | None = None, ax: Any = None, **options: Any) -> Any:
        """Plot the nodes in a ring, with their roles and the messages in flight: :func:`distlab.plot.cluster_ring`.

        Parameters
        ----------
        at : duration, optional
            The time to show, not in the past: a copy of the cluster is run until then. Now by default.
        ax : matplotlib.axes.Axes, optional
            The axes to draw on; a new figure by default.
        **options
            As for :func:`distlab.plot.cluster_ring`.

        Examples
        --------
        >>> import distlab as dl
        >>> raft = dl.Raft(3, seed=7)
        >>> ax = raft.plot_ring("0.4s")
        >>> raft.now
        0.0
        """
        from .. import plot

        cluster = cast("Cluster", self)
        return plot.cluster_ring(cluster if at is None else cluster.fork().run(at), ax, **options)

    def node(self, name: str) -> Any:
        """Return the object of a node written in Python, or None while it is down. Do not change it."""
        return self._world.object(name)

    @property
    def fingerprint(self) -> int:
        """A hash of all events so far. Runs with the same fingerprint are the same."""
        return self._world.fingerprint

    def fingerprint_of(self, nodes: Iterable[str]) -> int:
        """Return a hash of all inputs of these nodes. It is equal in runs that are indistinguishable to them.

        Parameters
        ----------
        nodes : iterable of str
            The names of the nodes, in any order.

        Examples
        --------
        Other nodes cannot tell a crashed node from one that drops all its messages:

        >>> import distlab as dl
        >>> def others(fault):
        ...     raft = dl.Raft(3, seed=1)
        ...     fault(raft.at("1s"))
        ...     return raft.run(until="3s").fingerprint_of(["n1", "n2"])
        >>> others(lambda at: at.crash("n0")) == others(lambda at: at.omit("n0", send=1, receive=1))
        True
        """
        if isinstance(nodes, str) or not isinstance(nodes, Iterable):
            raise ParameterTypeError("nodes", nodes, "a list of names of nodes")
        return self._world.fingerprint_of(list(nodes))

    @property
    def metrics(self) -> dict[str, Any]:
        """The counters of the run, by name.

        - ``events``, ``timers``: inputs that nodes have handled, and timers that fired.
        - ``sent``, ``delivered``, ``duplicated``: messages that were sent, reached a running node, or were duplicated.
        - ``lost``, ``cut``, ``corrupt``, ``omitted``: messages dropped by random loss, a cut link or partition, a wrong
          checksum, or an omission fault.
        - ``unheard``: messages and requests addressed to a node that was down.
        - ``lied``: messages that Byzantine nodes falsified.
        - ``bytes``: bytes sent, if the network has a bandwidth or ``count_bytes=True``.
        - ``calls``, ``replies``: client operations invoked, and those that got a response.
        - ``writes``, ``syncs``: disk writes, and completed syncs.
        - ``notes``, ``kinds``: the number of notes (events recorded with ``cx.note``) by label, and of messages by
          kind.
        """
        metrics = self._world.metrics()
        return metrics | {"kinds": dict(sorted(metrics["kinds"].items()))}  # sorted, as after loading a cluster

    def message_counts(self, *, all_kinds: bool = False) -> dict[str, int]:
        """Count the messages that nodes have sent to each other, by kind.

        Parameters
        ----------
        all_kinds : bool
            Whether to also count background messages, such as heartbeats and view changes. ``PrimaryBackup``,
            ``Chain``, ``ActiveReplication``, ``Pbft``, ``Dynamo``, ``Gfs`` and ``MapReduce`` otherwise count only the
            messages of client requests, and ``Broadcast`` only those that spread a broadcast. All other clusters always
            count every kind.

        Raises
        ------
        ParameterError
            If the messages were not counted. Built-in systems count them as they run. A cluster of your own nodes needs
            ``Network(count_kinds=True)`` or ``trace="full"``; ``cluster.again().message_counts()`` repeats its run.

        Examples
        --------
        >>> import distlab as dl
        >>> pair = dl.PrimaryBackup(3)
        >>> pair.run_until(pair.client("ann").put("x", 1))
        >>> pair.message_counts()
        {'request': 1, 'forward': 2, 'ack': 2, 'answer': 1}
        """
        shown = None if units.flag(all_kinds, "all_kinds") else self._traits.request_kinds
        counts = self._sent_by_kind()
        order = shown if isinstance(shown, tuple) else counts
        return {kind: counts[kind] for kind in order if kind in counts and (shown is None or kind in shown)}

    def node_load(
        self,
        every: Duration | None = None,
        *,
        nodes: Iterable[str] | None = None,
        clients: bool = False,
        start: Duration | None = None,
        until: Duration | None = None,
    ) -> NodeLoad:
        """Return the requests, messages, queue length and utilization of each node over time.

        Every cluster records them, at every trace level. :class:`NodeLoad` defines the quantities.

        Parameters
        ----------
        every : duration, optional
            The length of an interval; by default a round one that gives at most 100 intervals.
        nodes : list of str, optional
            The nodes to include; by default the cluster's ``nodes``, which excludes the clients of built-in systems.
        clients : bool
            Whether to add all nodes that are not among the cluster's ``nodes``, such as clients.
        start, until : duration, optional
            The time window; the whole run by default.

        Raises
        ------
        ParameterError
            If ``every``, ``start`` or ``until`` is not a multiple of the resolution, or the window is outside the run.

        Notes
        -----
        To bound memory, the resolution is the first of 1, 5, 10, 50, 100 ms and so on that divides the run into at most
        1,000 intervals. With more than 250 nodes, the limit is 250,000 divided by their number, but at least 40.

        Examples
        --------
        >>> import distlab as dl
        >>> raft = dl.Raft(3, seed=1)
        >>> raft.workload(clients=2, rate=100, until="2s")
        >>> raft.run(until="2s").node_load().busiest("requests") == raft.leader
        True
        """
        chosen = self.nodes if nodes is None else units.members(nodes, "nodes", "a list of names of nodes")
        chosen = cast("Cluster", self)._nodes_named(chosen)
        if units.flag(clients, "clients"):
            listed = {*self.nodes, *(it for it in chosen if isinstance(it, str))}
            chosen = [*chosen, *(it for it in self._world.names if it not in listed)]
        load = NodeLoad._of(self._world, chosen, every, start, until)
        load._relays = self._relay_nodes()
        return load

    def _relay_nodes(self) -> Sequence[str]:
        """Return the nodes that only forward requests. Where their load is 0, it is no sign of an imbalance."""
        return ()

    def _sent_by_kind(self) -> Mapping[str, int]:
        """Count all messages: from the counters or the trace, if one of them is complete."""
        if self._traits.counts_from_trace and not (trace := self.trace)._lacks("full"):
            return self._traced_kinds(trace)
        metrics = self._world.metrics()
        if sum(metrics["kinds"].values()) == metrics["sent"]:
            return dict(metrics["kinds"])
        if sum((traced := self._traced_kinds(self.trace)).values()) == metrics["sent"]:
            return traced
        problem = (
            "messages were not counted by kind: create the cluster with network=Network(count_kinds=True), or repeat "
            "its run with cluster.again().message_counts()"
        )
        raise ParameterError("network.count_kinds", False, "True", problem)

    @staticmethod
    def _traced_kinds(trace: Trace) -> Mapping[str, int]:
        """Count the messages in a trace."""
        return Counter(row["label"] for row in trace._rows_of("send"))

    @property
    def trace(self) -> Trace:
        """The trace: the events recorded so far."""
        return self._trace_of(self._world.trace())

    def _trace_window(self, begin: float, end: float) -> tuple[Trace, Counter[str] | None]:
        if self._whole is not self:  # a part selects its rows from those of the system
            return self.trace, None
        columns = self._world.trace_window(begin, end)
        return self._trace_of(columns), +Counter(dict(zip(columns["labels"], columns["sent"], strict=True)))

    def _trace_of(self, columns: Mapping[str, Any]) -> Trace:
        trace = Trace._of(columns)
        trace._timeline = self._timeline()
        trace._payloads = self._world.payloads()
        if trace.level == "summary":
            with suppress(ParameterError):  # a part may lack its counters
                trace._message_kinds = sorted(self._world.metrics()["kinds"])
        return self._with_lapses(trace)

    def _with_lapses(self, trace: Trace) -> Trace:
        """Tell a trace of this cluster when its level was lower, and when it was cleared."""
        if self._trace_mark is not None:
            trace._lapses, trace._was_just_set = self._trace_lapses, not self._has_left_out_rows()
        return trace

    def _require_full_trace(self, what: str, since_ns: int, dropped: int, oldest_ns: int) -> None:
        """Refuse a reader unless all rows after a time are recorded. The oldest row is enough to tell, and is cheap."""
        oldest = Trace({"time": np.array([oldest_ns / units.SECOND])}, dropped, self._trace_level)
        since = math.nextafter(units.seconds(since_ns), math.inf)
        self._with_lapses(oldest)._checked(what, "full", refuse=Gap.ANY, since=since)

    def _trace_progress(self) -> tuple[int, int]:
        """Return the number of events that only a full trace records, and the fingerprint, which faults change too."""
        metrics = self._world.metrics()
        return sum(metrics[name] for name in _TRACED_COUNTERS), self._world.fingerprint

    def _has_left_out_rows(self) -> bool:
        """Return whether the trace has left out an event since it got its present level."""
        level, before, now = self._trace_level, self._trace_mark or (0, 0), self._trace_progress()
        return now != tuple(before) if level == "off" else level == "summary" and now[0] != before[0]

    def _timeline(self) -> dict[str, Any]:
        timeline: dict[str, Any] = dict(self._world.timeline())
        timeline["roles"] = [self._role_names.get(it, it) for it in timeline["roles"]]
        timeline["noted_roles"] = list(self._roles_taken)
        timeline["protocols"] = {"": self._traits.protocol}
        timeline["declared_roles"] = list(self._declared_roles)
        timeline["now"] = self._world.now / units.SECOND
        with suppress(AttributeError):  # an invariant may be violated while the constructor runs
            timeline["nodes"] = self.nodes
        return timeline

    @property
    def history(self) -> History:
        """The history: all operations so far."""
        return self._with_run(History._of(self._raw_history(self._asked_before), spec=self._spec))

    def _records(self, load: int | None = None) -> Mapping[str, Any]:
        """Return the raw history. For a workload, it may lack other operations, but not the keys that those use.

        A system overrides this if an operation's entry depends on other operations.
        """
        return self._raw_history() if load is None else self._world.history(load=load)

    def _raw_history(self, start: int = 0) -> Mapping[str, Any]:
        """Return the operations from number ``start`` on, as columns. A live cluster dates those of earlier runs."""
        raw: Mapping[str, Any] = self._world.history(start)
        return raw

    def _data_rows(self, raw: Mapping[str, Any]) -> Any:
        """Select the operations that are no administration, and do not precede a restored snapshot."""
        is_data = np.array([kind not in self._traits.administration for kind in raw["kinds"]], np.bool_)
        return np.logical_and(is_data[raw["kind"]], np.arange(len(raw["kind"])) >= self._asked_before)

    def _load_history(self, load: int) -> History:
        """Return the operations of one workload. A system overrides this if its own history has more facts."""
        raw = self._records(load)
        return self._alone(History._of(raw, raw["load"] == load, self._spec), raw, load)

    def _alone(self, history: History, raw: Mapping[str, Any], load: int) -> History:
        """Mark the history of a workload if it may have seen the writes of other clients, which it cannot explain."""
        own, others = np.flatnonzero(raw["load"] == load), np.flatnonzero(raw["load"] != load)
        if written := accessed_keys(raw, others.tolist(), self._traits.administration, only_writes=True):
            used = accessed_keys(raw, own.tolist(), self._traits.administration, only_writes=False)
            if "scan" in history.columns["kind"] or not written.isdisjoint(used):
                history._with_facts(unknown_start="only cluster.history has the writes of other workloads and clients")
        return history

    def _with_run(self, history: History, load: int | None = None) -> History:
        """Give the history of the cluster, or of a workload, the facts of the run and the record that repeats it."""
        code = f"{self._replay_name}.history" if load is None else f"dl.Load({self._replay_name}, {load}).history"
        history._run_record = self._run_record()._replace(history="" if self._journal.is_recording else code)
        if self._asked_before and load is None:
            history._with_facts(unknown_start="the history lacks the operations before the restored snapshot")
        now, changes, warm = history._run_record.time, self._change_times(load), self._warm_time(load)
        promise, advice = self._promise()
        history._scope = scope_of(self)
        if not self._swarm.is_in_fault_run:  # a search reads no latencies
            cluster = cast("Cluster", self)
            caveats = of_all_workloads(cluster) if load is None else Load(cluster, load)._run_caveats()
            history._with_facts(caveats=tuple(caveats))
        return history._with_facts(
            now=now,
            changes=changes,
            warm=warm,
            begin=cast("Cluster", self)._known_beginning(),
            promise=promise,
            advice=advice,
        )

    def _workloads(self) -> list[Load]:
        return [Load(cast("Cluster", self), number) for number in range(self._world.workload_count())]

    @property
    def caveats(self) -> list[Caveat]:
        """The reasons to doubt the figures of the run so far, with those of all its workloads."""
        loads, cluster = self._workloads(), cast("Cluster", self)
        found = [own for load in loads for own in load.caveats]
        return list(dict.fromkeys([*found, *cluster._deadline_caveats()]))

    def _promise(self) -> tuple[str | None, str]:
        """Return the consistency model that the system promises, and what to check if that is not linearizability."""
        model = getattr(cast("Cluster", self).tolerance, "consistent", None)
        is_weaker = model not in (None, "linearizable", "strict-serializable")
        return model, self._traits.check_advice or (f'The fault model promises check("{model}")' if is_weaker else "")

    @property
    def _replay_name(self) -> str:
        """The Python expression for this cluster in the code that repeats a run."""
        return "cluster"

    def _change_times(self, load: int | None = None) -> tuple[float, ...] | None:
        """Return the times in seconds of the changes that affect a workload, or all requests; None if unknown."""
        return change_times(cast("Cluster", self), load, self._view.known_faults())

    @property
    def cuts(self) -> list[tuple[str, str]]:
        """The links that are cut, as pairs (from, to)."""
        return self._world.cuts()

    def set_trace(self, level: TraceLevel, *, clear: bool = False) -> Self:
        """Change the trace level from now on.

        Parameters
        ----------
        level : {"off", "summary", "full"}
            The new level.
        clear : bool
            Whether to delete the events recorded so far, so that results which are read from the trace begin now.
            Otherwise they issue an :class:`AssumptionWarning` if an earlier level has left out events that they need.
        """
        chosen, before = units.choice(level, "level", LEVELS), self._trace_level
        now = units.seconds(self._world.now)
        if units.flag(clear, "clear"):
            lapses = dict.fromkeys(CLEARED.values() if self._has_had_notes() else [CLEARED["full"]], now)
        else:
            lapses = {**self._trace_lapses, **({before: now} if self._has_left_out_rows() else {})}
        self._world.set_trace(chosen)
        if clear:
            self._world.clear_trace()
        if clear or before == "off":
            self._world.restate_timeline()
        self._trace_lapses, self._trace_mark = lapses, self._trace_progress()
        return self

    def _clear_trace(self, *, is_gap: bool) -> None:
        self._world.clear_trace()
        self._trace_lapses = dict.fromkeys(CLEARED.values(), units.seconds(self._world.now)) if is_gap else {}

    def _has_had_notes(self) -> bool:
        """Return whether the run may have had a note or a fault."""
        with suppress(ParameterError):  # a part may lack its counters
            if self._world.metrics()["notes"]:  # so that a long trace is not read
                return True
        trace = self.trace
        kinds = (kind for kind in SUMMARY_KINDS if kind != "start")
        return bool(trace._lacks(among=Gap.ANY)) or any(len(trace._matching(kind, None)) for kind in kinds)
