"""All-to-all heartbeats with a failure detector on every node (lecture notes 2.4)."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Any, ClassVar, Unpack

from .. import units
from ..cluster.faults.machine_use import Uses
from ..cluster.faults.plan import Plan
from ..cluster.faults.scenarios import Limit, MutantScenario
from ..cluster.faults.tolerance import ALL, CLOCKS, CRASHES, DELAYS, LOSSES, Tolerance
from ..cluster.options import ClusterOptions
from ..units import Duration
from ._limits import allow_recovery, identical, limited_names, narrow
from ._words.heartbeats import WORDS
from .detection import DetectingCluster
from .detectors import Detector, PerfectDetector, Phi, Timeout, detection_ns, detector_and_heartbeat

__all__ = ["Heartbeats"]

MAX_NODES = 1_400
"""The maximum number of nodes. Each pair of nodes has a timer and a heartbeat in flight in each direction."""


MUTANT_SCENARIOS = {
    # A node restarts before its crash is reported.
    "ignore_lives": MutantScenario(
        {"detector": PerfectDetector("10ms"), "heartbeat": "1ms"},
        Plan([(1, {"crash": {"node": "n1"}}), (1.004, {"recover": {"node": "n1"}})]),
        within=(),
    ),
    "count_pauses": MutantScenario(
        {"detector": Phi(8), "heartbeat": "100ms"},
        Plan([(2, {"pause": {"node": "n1"}}), (5, {"resume": {"node": "n1"}})]),
        within=(),
    ),
}


class Heartbeats(DetectingCluster):
    """Nodes that only run a failure detector, for measuring detection time and false suspicions.

    Every node periodically sends a heartbeat to every other node, and monitors the heartbeats that it receives.

    Parameters
    ----------
    nodes : int or list of str
        The number of nodes (``n0, n1, ...``), or their names; at most 1,400.
    heartbeat : duration, optional
        The time between heartbeats; by default that of the detector, or 1 s (more on a slow network or machine).
    detector : PerfectDetector, Timeout or Phi
        The failure detector of each node; by default ``Phi(8)``.
    check_invariants : bool or list of str
        Whether to check the invariants after every step: StrongAccuracy (with ``PerfectDetector``), PausesDoNotCount.
    mutant : str, optional
        A deliberate bug, for mutation testing: one of ``Heartbeats.mutants``.
    **options
        As for :class:`distlab.Cluster`.

    Raises
    ------
    ParameterError
        If ``heartbeat`` is 0, or longer than the detector's timeout, ...

    Notes
    -----
    Among n nodes this takes n(n - 1) messages per interval; :class:`distlab.Swim` takes 2n.

    If the network loses so many messages that some node is usually suspected, ``tolerance`` does not require all
    suspicions to end.

    Examples
    --------
    A crash is detected after the timeout plus one message delay, minus the time since the last heartbeat:

    >>> import distlab as dl
    >>> delay = dl.Network(latency="10ms")
    >>> beats = dl.Heartbeats(2, heartbeat="1s", detector=dl.Timeout("3.5s"), network=delay)
    >>> round(beats.at("10.25s").crash("n0").run(until="60s").quality().detection, 6)
    3.26
    >>> beats.suspected("n1")
    ['n0']
    """

    _traits = replace(
        DetectingCluster._traits,
        protocol="heartbeats",
        machine_parts=("clock",),
        # Only the perfect detector guarantees accuracy.
        breaking_point=Limit(
            ("partition",),
            options={"detector": PerfectDetector("10ms")},
            weaker={"detector": Timeout("2s", heartbeat="1s")},
            check=lambda beats: _check_accuracy(beats),
        ),
        mutant_scenarios=MUTANT_SCENARIOS,
        words=WORDS,
    )
    _kept = ("_config", "_is_told")
    tolerance = Tolerance(
        hazards=(*CRASHES, *DELAYS, *LOSSES, "duplicates", *CLOCKS),
        most_down=ALL,
        heals="60s",
        idle=("suspected",),
    )
    mutants: ClassVar[tuple[str, ...]] = ("ignore_lives", "count_pauses")

    def __init__(
        self,
        nodes: int | Sequence[str] = 5,
        *,
        heartbeat: Duration | None = None,
        detector: Detector | None = None,
        mutant: str | None = None,
        **options: Unpack[ClusterOptions],
    ) -> None:
        names = limited_names(nodes, "nodes", MAX_NODES)
        mutant = None if mutant is None else units.choice(mutant, "mutant", self.mutants)
        detector = Phi() if detector is None else detector
        data, interval = detector_and_heartbeat(detector, heartbeat, self._pace(options, len(names)))
        self._is_told = isinstance(detector, PerfectDetector)
        self._config: dict[str, Any] = {"peers": names, "detector": data, "every": interval, "mutant": mutant}
        super().__init__(identical(names, {"heartbeats": {"config": self._config}}), **options)

    def _fit_tolerance(self) -> None:
        interval, silence = self._config["every"], detection_ns(self._config["detector"])
        allow_recovery(self, 20 * interval + 2 * silence)
        # Estimate how many pairs falsely suspect each other at a time: all heartbeats within the timeout are lost.
        mistaken = len(self._config["peers"]) ** 2 * (self._network_loss or 0.0) ** max((silence - 1) // interval, 1)
        if not self._is_told and mistaken > 0.5:
            narrow(self, idle=())

    def _configured_use(self, uses: Uses, node: str | None) -> Uses:
        is_timed = "phi" in self._node_setting(node, ("config", "detector"), "phi")
        return uses if is_timed else uses._replace(no_clock="it reads its clock only with detector=dl.Phi()")

    def suspected(self, node: str) -> list[str]:
        """Return the nodes that ``node`` suspects; an empty list if it is down."""
        state, _ = self._world.state(self._known(node), {"state": {"heartbeats": {"suspected": True}}})
        return [] if state is None else list(state["heartbeats"]["suspected"])


def _check_accuracy(beats: Heartbeats) -> None:
    """Raise an error if a node that has never been down was suspected."""
    quality = beats.quality()
    suspicions, crashed = quality.suspicions, {*quality.crashes["node"]}
    starts = zip(suspicions["start"].tolist(), suspicions["subject"], strict=True)
    if wrong := [(start, subject) for start, subject in starts if subject not in crashed]:
        start, subject = min(wrong)
        raise beats._violation("accuracy", f"{subject} was suspected, and has never been down", start)
