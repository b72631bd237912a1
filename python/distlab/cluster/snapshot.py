"""Global snapshots of a running cluster (Chandy and Lamport 1985; Lai and Yang 1987; lecture notes 2.1)."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Literal, cast

import numpy as np

from .._core import World
from .._keys import PickledByKey
from .._support._room import fits
from ..checkers.causality import Causality
from ..errors import NoVerdict, ParameterError, ParameterTypeError, PropertyViolation
from ..errors.no_verdict import ok_if_vacuous
from ..units import canonical

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from numpy.typing import NDArray

    from ..units import Duration
    from .base import Cluster

__all__ = ["Snapshot", "SnapshotAlgorithm"]

SnapshotAlgorithm = Literal["chandy_lamport", "lai_yang", "naive"]

ALGORITHMS = ("chandy_lamport", "lai_yang", "naive")

_CHANNEL_BYTES = {"chandy_lamport": 1_200, "lai_yang": 400, "naive": 400}
"""Estimated memory per channel in bytes, with a margin: its entry in the result and, for Chandy-Lamport, its marker."""

_UNSAFE_CHANNELS = {
    "disorder": (
        "network.fifo",
        False,
        "fifo=True, or algorithm='lai_yang', since a message that overtakes a marker breaks the snapshot",
    ),
    "lose": (
        "network",
        "loses messages",
        "lossless links and nodes that are up, since every marker must arrive",
    ),
    "double": (
        "network",
        "duplicates messages",
        "links without duplication, since a duplicate would be counted as another message",
    ),
}


def check_channels(channels: dict[str, bool], algorithm: str) -> None:
    """Raise an error if the network does not meet the assumptions of a snapshot algorithm."""
    tolerated = {"chandy_lamport": (), "lai_yang": ("disorder",), "naive": tuple(_UNSAFE_CHANNELS)}[algorithm]
    for flaw, (parameter, value, allowed) in _UNSAFE_CHANNELS.items():
        if channels[flaw] and flaw not in tolerated:
            raise ParameterError(parameter, value, f"{allowed} (pass unsafe=True to try anyway)")


def check_size(nodes: int, algorithm: str) -> None:
    """Raise ``OutOfMemory`` if a snapshot of this many nodes cannot fit into memory."""
    fits(_CHANNEL_BYTES[algorithm] * nodes * (nodes - 1), "the number of nodes in a snapshot", nodes)


class Snapshot(PickledByKey):
    """A global snapshot, started by :meth:`Cluster.snapshot`. It may not be complete yet.

    Attributes
    ----------
    cluster : Cluster
        The cluster that it is a snapshot of.
    initiator : str
        The node that started it, and to which all others report.
    number : int
        The id of the snapshot; later snapshots have higher numbers. It appears in the trace in the notes ``snapshot``
        (a node records its state) and ``snapshot complete``.
    algorithm : str
        The name of the algorithm.
    complete : bool
        Whether all nodes have reported and all channels are recorded. It stays False if a node crashes before it has
        reported.
    consistent, ok : bool or None
        Whether, on every channel, each message sent was either received or recorded as in flight. None means no
        verdict: the snapshot is not complete, or vacuous. The snapshot is true only if this is True.
    problem : str or None
        A description of the first inconsistent channel; None if there is none.
    vacuous : str or None
        The reason, if there were no messages that could make the snapshot inconsistent.

    Examples
    --------
    >>> import distlab as dl
    >>> bank = dl.Bank(3, seed=1).run_for("50ms")
    >>> snapshot = bank.snapshot("n0").wait()
    >>> sum(state["balance"] for state in snapshot.states.values()) + sum(
    ...     message["money"] for _, _, message in snapshot.messages
    ... )
    300
    >>> snapshot.consistent
    True
    """

    def __init__(self, cluster: Cluster, initiator: str, number: int, algorithm: str) -> None:
        self.cluster, self.initiator, self.number, self.algorithm = cluster, initiator, number, algorithm
        self._found: dict[str, Any] | None = None
        self._world: World | None = None
        self._began_idle = not cluster._world.metrics()["sent"]

    _began_idle = False
    """Whether no message had been sent when the snapshot began."""

    def __getstate__(self) -> dict[str, Any]:
        if self._world is None:
            return vars(self)
        holder = self.cluster.fork()  # a world is pickled only as part of a cluster
        holder._world, holder._scheduled = self._world, []
        return {**vars(self), "_world": holder}

    def __setstate__(self, state: dict[str, Any]) -> None:
        holder = state["_world"]
        vars(self).update(state, _world=None if holder is None else holder._world)

    @property
    def complete(self) -> bool:
        if self._found is None and self.cluster._world.is_complete(self.initiator, self.number):
            # Keep a fork, because the initiator loses the collected reports if it crashes.
            self._world = self.cluster._world.fork()
            self._found = self._world.snapshot(self.initiator, self.number)
        return self._found is not None

    def wait(self, timeout: Duration = "60s") -> Snapshot:
        """Run the cluster until the snapshot is complete, and return the snapshot.

        Raises
        ------
        ParameterError
            If it is not complete after ``timeout`` of simulated time.
        """
        if not self.cluster.run_until(lambda: self.complete, timeout):
            missing = [name for name in self.cluster.nodes if name not in self._parts()["nodes"]]
            allowed = f"more time, or lossless channels: no report of {missing or 'some messages in flight'}"
            raise ParameterError("timeout", timeout, allowed)
        return self

    def _parts(self) -> dict[str, Any]:
        if self.complete and self._found is not None:
            return self._found
        return self.cluster._world.snapshot(self.initiator, self.number)

    @property
    def states(self) -> dict[str, Any]:
        """The recorded state of each node, by name."""
        return {name: part["state"] for name, part in self._parts()["nodes"].items()}

    @property
    def disks(self) -> dict[str, Any]:
        """The recorded contents of each node's disk, by name."""
        return {name: part["disk"] for name, part in self._parts()["nodes"].items()}

    @property
    def logs(self) -> dict[str, list[Any]]:
        """The recorded ``cx.log`` of each node, by name. It is empty for a built-in node."""
        return {name: part.get("log", []) for name, part in self._parts()["nodes"].items()}

    @property
    def timers(self) -> dict[str, list[str]]:
        """The timers that were set, by node."""
        return {name: list(part["timers"]) for name, part in self._parts()["nodes"].items()}

    @property
    def channels(self) -> dict[tuple[str, str], list[Any]]:
        """The recorded messages of each channel that had any, by sender and receiver."""
        nodes = self._parts()["nodes"].items()
        return {
            (src, dst): list(messages) for dst, part in nodes for src, messages in part["channels"].items() if messages
        }

    @property
    def messages(self) -> list[tuple[str, str, Any]]:
        """All recorded messages as (sender, receiver, message)."""
        return [(src, dst, message) for (src, dst), found in self.channels.items() for message in found]

    @property
    def ok(self) -> bool | None:
        if not self.complete:
            return None
        return ok_if_vacuous(self._doubt) if self.vacuous else self.problem is None

    consistent = ok

    @property
    def _doubt(self) -> str:
        """The reason why there is no verdict, and what settles it."""
        if self.complete:
            return f"{self.vacuous}. Take it while the nodes exchange messages"
        return "the snapshot is not complete. Call snapshot.wait()"

    def __bool__(self) -> bool:
        return self.ok is True

    def raise_if_bad(self) -> Snapshot:
        """Return the snapshot if it is consistent. Otherwise raise :class:`PropertyViolation` or :class:`NoVerdict`."""
        if self.ok is None:
            raise NoVerdict(self._doubt)
        if self.problem:
            raise PropertyViolation("consistent snapshot", self.problem)
        return self

    @property
    def vacuous(self) -> str | None:
        if self._began_idle and self.problem is None and not self.messages:
            return "no message was sent before it began, and none is in flight"
        return None

    @property
    def problem(self) -> str | None:
        if not self.complete:
            return "it is not complete"
        for src, dst, sent, received, recorded in self._parts()["flaws"]:
            counts_text = (
                f"{src} had sent {sent} to {dst}, which had received {received}; {recorded} recorded as in flight"
            )
            return f"received but not sent: {counts_text}" if received + recorded > sent else f"lost: {counts_text}"
        return None

    def cut(self, order: Causality | None = None) -> dict[str, int]:
        """Count each node's events before the snapshot, for :meth:`Causality.cut`, :func:`distlab.plot.spacetime`.

        The last event of a node is the one before the arrival of the input that made it record its state. A message
        that was then waiting for the processor or the disk counts as sent for the node, but not yet in the trace. The
        cut also ends before the arrival of such a message, so it can have more messages in flight than the snapshot.

        Parameters
        ----------
        order : Causality, optional
            The causal order of the cluster's trace, if you have computed it already.

        Raises
        ------
        ParameterError
            If the snapshot is not complete, or if the trace was not full when nodes recorded their states.
        """
        if order is None:
            order = Causality._unchecked(self.cluster.trace)
        elif not isinstance(order, Causality):
            raise ParameterTypeError("order", order, "a Causality: dl.causality(cluster.trace)")
        columns = order.trace.columns
        labels, kinds = list(columns["labels"]), list(columns["kinds"])
        label = labels.index("snapshot") if "snapshot" in labels else -1
        is_note = (columns["kind"] == kinds.index("note")) & (columns["label"] == label)
        counts: dict[str, int] = {}
        precedes = np.zeros(len(order), bool)  # the rows of the handlers that ran before their node's record
        is_input = np.isin(columns["kind"], [kinds.index(kind) for kind in ("deliver", "call", "timer", "start")])
        for row in np.flatnonzero(is_note & (columns["id"] == self.number)):
            node = int(columns["node"][row])
            is_own = order.node == node
            inputs = np.flatnonzero((is_own & is_input)[:row])
            if len(causes := inputs[columns["id"][inputs] == columns["cause"][row]]):
                counts[order.nodes[node]] = int(order.position[causes[-1]]) - 1
                precedes |= is_own & np.isin(columns["cause"], columns["id"][inputs[inputs < causes[-1]]])
                precedes[:row] |= is_own[:row]
        if not self.complete:
            raise ParameterError("snapshot", self, "a complete snapshot: call snapshot.wait() first")
        if missing := [name for name in self.states if name not in counts]:
            allowed = f'a trace that shows which input made {missing[0]!r} record its state: trace="full"'
            raise ParameterError("trace", order.trace, allowed)
        return _before_late_messages(order, counts, precedes)

    def restore(self) -> Cluster:
        """Create a cluster that continues from the snapshot.

        Every node has its recorded state, disk and timers, and the recorded messages arrive in the order of their
        channels. Links, clocks and operations are as they were when the snapshot was first seen to be complete.
        Workloads, scheduled faults and pending calls are left out. The original cluster is not changed.

        The trace and the history of the new cluster begin here. Do not check that history as if the initial state had
        been empty.

        Raises
        ------
        ParameterError
            If the snapshot is not complete.
        """
        if not self.complete or self._world is None:
            raise ParameterError("snapshot", self, "a complete snapshot: call snapshot.wait() first")
        copy = self.cluster.fork()
        copy._world = self._world.restore(self.initiator, self.number)
        copy.set_trace(copy._trace_level, clear=True)
        copy._scheduled = []
        copy._asked_before = len(copy._world.outcomes()["node"])
        return copy

    def total(self, amount: Callable[[Any], float]) -> float:
        """Return the sum of an amount over all recorded states and messages.

        Parameters
        ----------
        amount : callable
            Called with each state and each message; returns the amount in it.
        """
        if not callable(amount):
            raise ParameterTypeError("amount", amount, "a callable")
        if not self.complete:
            raise ParameterError("snapshot", self, "a complete snapshot: call snapshot.wait() first")
        messages = [message for _, _, message in self.messages]
        return cast(float, sum(amount(it) for it in [*self.states.values(), *messages]))

    def plot(self, ax: Axes | None = None, **options: Any) -> Axes:
        """Plot the cut of the snapshot in a space-time diagram: see :func:`distlab.plot.spacetime`.

        The snapshot must be complete, and the cluster must have ``trace="full"``, as for :meth:`cut`. The default
        window contains the events on both sides of the cut.

        Examples
        --------
        >>> import distlab as dl
        >>> raft = dl.Raft(3, seed=1, trace="full").run_for("0.3s")
        >>> raft.snapshot("n0", algorithm="lai_yang").wait().plot().has_data()
        True
        """
        from .. import plot

        order = Causality._unchecked(self.cluster.trace)
        cut = self.cut(order)
        if canonical(options.get("axis", "time"), ("time",)) == "time":
            last = np.array([cut.get(name, -2) for name in order.nodes])[order.node]
            is_beside_cut = (order.node >= 0) & ((order.position == last) | (order.position == last + 1))
            times = order.trace.columns["time"][is_beside_cut]
            margin = 0.25 * float(np.ptp(times)) or 1e-3
            options.setdefault("window", (max(float(times.min()) - margin, 0), float(times.max()) + margin))
        return plot.spacetime(order.trace, ax=ax, cut=cut, **options)

    def __repr__(self) -> str:
        algorithm = self.algorithm.replace("_", "-")
        if not self.complete:
            found = f"{len(self._parts()['nodes'])} of {len(self.cluster.nodes)} nodes so far, no verdict"
            return f"<Snapshot {self.number} of {self.initiator} by {algorithm}: {found}>"
        verdict = f", no verdict: {self._doubt}" if self.vacuous else ", not consistent" if self.problem else ""
        found = f"{len(self.messages)} messages in flight{verdict}"
        return f"<Snapshot {self.number} of {self.initiator} by {algorithm}: {found}>"


def _before_late_messages(order: Causality, counts: dict[str, int], precedes: NDArray[np.bool_]) -> dict[str, int]:
    """Shorten a cut until it has no delivery whose send ``precedes`` the snapshot but lies outside the cut."""
    ends = np.array([counts.get(name, len(order)) for name in order.nodes])
    deliveries = np.flatnonzero((order.send >= 0) & precedes[order.send])
    while True:
        is_inside = order.position <= ends[order.node]
        if not len(early := deliveries[is_inside[deliveries] & ~is_inside[order.send[deliveries]]]):
            return {name: int(ends[order.nodes.index(name)]) for name in counts}
        np.minimum.at(ends, order.node[early], order.position[early] - 1)
