"""Distributed mutual exclusion without a coordinator (Lamport 1978; Ricart and Agrawala 1981; lecture notes, 1.3.2)."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, ClassVar, Literal, Unpack

import numpy as np

from .. import units
from .._core import nanoseconds
from .._support._rules import Rules, harmless
from ..checkers._trace_gaps import Gap
from ..clocks import Lamport
from ..cluster import Cluster, Op, Traits
from ..cluster.faults.plan import Plan
from ..cluster.faults.scenarios import Limit, MutantScenario
from ..cluster.faults.tolerance import CLOCKS, DELAYS, Tolerance
from ..cluster.hardware import default_to, stated
from ..cluster.network import Network
from ..cluster.options import ClusterOptions
from ..cluster.workload_options import (
    KEY_OPTIONS,
    Clients,
    WorkloadOptions,
    calling_nodes,
    workload_method,
    workload_of,
)
from ..cluster.workloads.workload import Load
from ..errors import ParameterError
from ..measure.availability import allowance_ns
from ..units import Duration
from ._past import columns_of
from ._words.mutual_exclusion import WORDS
from .sizes import limited_names

__all__ = ["EntryOp", "MutualExclusion"]


class EntryOp(Op):
    """A request for the critical section. It may still be waiting.

    Attributes
    ----------
    stamp : Lamport or None
        The Lamport timestamp of the request; None until it is granted or refused.
    """

    @property
    def stamp(self) -> Lamport | None:
        reply = self.reply
        if reply is None:
            return None
        ((_, fields),) = reply["mutual_exclusion"].items()
        return Lamport(fields["stamp"]["counter"], fields["stamp"]["process"]) if "stamp" in fields else None


MUTANT_SCENARIOS = {
    **dict.fromkeys(("answer_inside", "ignore_ties"), MutantScenario({"algorithm": "ricart_agrawala"})),
    # A node restarts while another node, whose request it has acknowledged, is in the critical section.
    "forget_restart": MutantScenario(
        {"hold": "50ms"}, Plan([(1, {"crash": {"node": "n1"}}), (1.001, {"recover": {"node": "n1"}})]), within=()
    ),
}


@Rules(unsafe=harmless('without algorithm="lamport"')).document
class MutualExclusion(Cluster):
    """Distributed mutual exclusion: nodes enter a critical section one at a time, in the order of their requests.

    Parameters
    ----------
    nodes : int or list of str
        The number of nodes (``n0, n1, ...``; at most 10,000), or their names.
    algorithm : {"lamport", "ricart_agrawala"}
        Lamport's algorithm sends 3(n - 1) messages for each entry and needs FIFO channels; that of Ricart and Agrawala
        sends 2(n - 1), on any channels.
    hold : duration
        How long a node stays in the critical section each time, when a workload makes it enter.
    unsafe : bool
        Whether to allow Lamport's algorithm on channels that are not FIFO, where it is incorrect.
    network : Network, optional
        Latency, loss and bandwidth. Links are FIFO unless it states ``fifo=False``.
    check_invariants : bool or list of str
        Whether to check the invariants after every step: MutualExclusion, GrantOrder.
    mutant : str, optional
        A deliberate bug in every node, for mutation tests: one of ``MutualExclusion.mutants``.
    **options
        As for :class:`distlab.Cluster`.

    Raises
    ------
    ParameterError
        If an argument is invalid, or the algorithm needs FIFO channels and the network has none.

    Notes
    -----
    The algorithms tolerate neither crashes nor message loss. While a node is down, no other node can enter. A restarted
    node takes no further part, because it has lost its record of the requests that it granted.

    Examples
    --------
    >>> import distlab as dl
    >>> cluster = dl.MutualExclusion(3, seed=1, check_invariants=True)
    >>> first, second = cluster.acquire("n0"), cluster.acquire("n1")
    >>> cluster.run_for("1s")
    >>> cluster.inside, first.status, second.status
    (['n0'], 'ok', 'pending')
    >>> cluster.release("n0")
    >>> cluster.run_for("1s")
    >>> cluster.inside, second.stamp
    (['n1'], Lamport(counter=1, process='n1'))
    """

    _traits = Traits(
        protocol="mutual_exclusion",
        machine_parts=("disk at start",),
        breaking_point=Limit(("crash",)),
        mutant_scenarios=MUTANT_SCENARIOS,
        words=WORDS,
        check_advice="Mutual exclusion promises one holder at a time, which check_invariants=True checks during a run",
    )
    _kept = ("_hold_ns",)
    _hold_ns = 0
    tolerance = Tolerance(hazards=(*DELAYS, *CLOCKS), load={"rate": 40.0})

    mutants: ClassVar[tuple[str, ...]] = (
        "enter_without_acks",
        "ignore_queue",
        "answer_inside",
        "ignore_ties",
        "forget_restart",
    )

    def __init__(
        self,
        nodes: int | Sequence[str] = 3,
        *,
        algorithm: Literal["lamport", "ricart_agrawala"] = "lamport",
        hold: Duration = "1ms",
        unsafe: bool = False,
        mutant: str | None = None,
        **options: Unpack[ClusterOptions],
    ) -> None:
        names = limited_names(nodes, "nodes")
        mutant = None if mutant is None else units.choice(mutant, "mutant", self.mutants)
        algorithm = units.choice(algorithm, "algorithm", ("lamport", "ricart_agrawala"))
        default_to(options, Network(fifo=True))
        network = stated(options, "network")
        units.flag(unsafe, "unsafe")
        if algorithm == "lamport" and not network.fifo and not unsafe:
            allowed = "fifo=True, because Lamport's algorithm needs FIFO channels (pass unsafe=True to run it anyway)"
            raise ParameterError("network.fifo", network.fifo, allowed)
        config = {"peers": names, "algorithm": algorithm, "hold": nanoseconds(hold, "hold"), "mutant": mutant}
        super().__init__({name: {"mutual_exclusion": {"config": dict(config)}} for name in names}, **options)
        self._hold_ns = nanoseconds(hold, "hold")

    def _allowance_ns(self, clients: int) -> float:
        return allowance_ns(self._hold_ns, self._hold_ns, len(self.nodes))

    def _submit(self, node: str, call: Any) -> EntryOp:
        return EntryOp(self, self.call(self._known(node), {"mutual_exclusion": call}).number)

    def acquire(self, node: str) -> EntryOp:
        """Request the critical section for a node. Once it has entered, it stays inside until :meth:`release`."""
        return self._submit(node, "acquire")

    def release(self, node: str) -> EntryOp:
        """Leave the critical section. Fails (status ``"fail"``) unless the node entered by :meth:`acquire`."""
        return self._submit(node, "release")

    def enter(self, node: str, hold: Duration = "1ms") -> EntryOp:
        """Make a node enter the critical section, stay for ``hold``, and leave."""
        return self._submit(node, {"enter": {"hold": nanoseconds(hold, "hold")}})

    def phases(self) -> dict[str, str]:
        """Return the phase of each node that is up: ``"outside"``, ``"waiting"``, ``"inside"``, or ``"forgotten"``.

        ``"forgotten"`` means that the node was down, and takes no further part.
        """
        return {name: str(self.status(name)["phase"]) for name in self.nodes if self.up(name)}

    @property
    def inside(self) -> list[str]:
        """The nodes inside the critical section: at most one, if the algorithm is correct."""
        return [name for name, phase in self.phases().items() if phase == "inside"]

    @workload_method(unused=KEY_OPTIONS)
    def workload(self, clients: Clients = None, **options: Unpack[WorkloadOptions]) -> Load:  # type: ignore[override]
        """Start a workload in which nodes repeatedly enter the critical section, for ``hold`` each time.

        Parameters
        ----------
        clients : int or list of str, optional
            The names of the nodes that enter, or a number n for the first n nodes. All by default.
        **options
            As for :class:`distlab.Workload`.

        Examples
        --------
        >>> import distlab as dl
        >>> cluster = dl.MutualExclusion(4, algorithm="ricart_agrawala", seed=3, check_invariants=True)
        >>> load = cluster.workload(limit=100)
        >>> cluster.run_for("10s").metrics["sent"], load.counts()["ok"]
        (600, 100)
        """
        return self.load(workload_of(self, calling_nodes(self, clients, self.nodes, options), options))

    def entries(self) -> dict[str, Any]:
        """Return the intervals in which nodes were in the critical section, according to the trace.

        Returns
        -------
        dict of str to numpy array
            ``node`` (names), ``counter`` (of the request's Lamport timestamp), ``start, end`` (seconds; ``end`` is nan
            while the node is inside). A crash ends a stay.

        Examples
        --------
        >>> import distlab as dl
        >>> cluster = dl.MutualExclusion(["a", "b"], network=dl.Network(latency="5ms", fifo=True))
        >>> cluster.enter("a", "20ms")
        >>> cluster.enter("b", "20ms")
        >>> cluster.run_for("1s")
        >>> {name: column.tolist() for name, column in cluster.entries().items()}
        {'node': ['a', 'b'], 'counter': [1, 1], 'start': [0.005, 0.03], 'end': [0.025, 0.05]}
        """
        inside: dict[str, list[Any]] = {}
        found: list[list[Any]] = []
        for row in self._recorded("entries", refuse=Gap.LEVEL)._rows_of("note", "crash"):
            node = str(row["node"])
            if row["label"] == "enters":
                inside[node] = [node, int(row["id"]), row["time"], np.nan]
                found.append(inside[node])
            elif (row["label"] == "leaves" or row["kind"] == "crash") and node in inside:
                inside.pop(node)[3] = row["time"]
        return columns_of({"node": np.str_, "counter": np.uint64, "start": float, "end": float}, found)

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot when each node waits for the critical section and is inside, with the timestamp of its request.

        The options are those of :func:`distlab.plot.timeline`, which draws only roles and faults.
        """
        from ..plot.systems._systems import draw, draw_mutual_exclusion

        return draw(draw_mutual_exclusion, self, ax, **options)
