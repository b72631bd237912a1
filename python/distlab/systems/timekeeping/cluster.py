"""The base class of the clock synchronization protocols, and the checks of their options."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Unpack

from ... import units
from ..._core import nanoseconds
from ...cluster import Cluster, Traits
from ...cluster.faults.tolerance import ALL, CRASHES, DELAYS, LOSSES, Tolerance
from ...cluster.options import ClusterOptions
from ...errors import ParameterError, ParameterTypeError, UnknownNode
from ...units import Duration
from .._limits import MAX_NODES
from .accuracy import ClockReading

__all__ = ["ClockCluster"]

MAX_LINKS = 1_000_000
"""The maximum number of pairs of a node and a time source that it polls."""


class ClockOptions(ClusterOptions, total=False):
    """The options of every cluster that synchronizes clocks."""

    offsets: Mapping[str, Duration] | None
    drift_ppm: Mapping[str, float] | None


class ClockCluster(Cluster):
    """The base class of clusters that synchronize clocks, such as :class:`distlab.Ntp`.

    Parameters
    ----------
    nodes : mapping of str to node
        As for :class:`distlab.Cluster`.
    offsets : mapping of str to duration, optional
        The initial offset of each node's hardware clock from true time. It may be negative, and is 0 by default.
    drift_ppm : mapping of str to float, optional
        The drift rate of each node's hardware clock, in parts per million. Negative means slow, and the default is 0.
    **options
        As for :class:`distlab.Cluster`.
    """

    _traits = Traits(
        everyday_names="skew wander",
        check_advice="Clock synchronization stores no data: measure it with dl.clock_errors()",
    )
    tolerance = Tolerance(hazards=(*CRASHES, *DELAYS, *LOSSES, "duplicates"), most_down=ALL)

    def __init__(
        self,
        nodes: Mapping[str, Any],
        *,
        offsets: Mapping[str, Duration] | None = None,
        drift_ppm: Mapping[str, float] | None = None,
        **options: Unpack[ClusterOptions],
    ) -> None:
        # `_join` applies these skews before the nodes start and first read their clocks.
        self._skews: list[tuple[str, dict[str, Any]]] = []
        for name, parameter, given in (("offsets", "offset", offsets), ("drift_ppm", "drift_ppm", drift_ppm)):
            if given is None:
                continue
            if not isinstance(given, Mapping):
                raise ParameterTypeError(name, given, "a mapping of nodes")
            for node, value in given.items():
                if node not in nodes:
                    raise UnknownNode(node, tuple(nodes))
                self._skews.append((node, {parameter: value}))
        super().__init__(nodes, **options)

    def _join(self, nodes: Mapping[str, Any]) -> None:
        self._world.spawn(dict(nodes))
        self._admit(nodes)
        for node, skew in self._skews:
            self.skew(node, **skew)
        self._skews = []
        with self._annotating_violations():
            self._world.start_nodes()

    def _restore(self) -> None:
        self._skews = []
        super()._restore()

    def _names_in_state(self, node: str, field: str) -> list[str]:
        """Return the names in a field of a node's state; none if the node is down."""
        state, _ = self._world.state(self._known(node))
        return [] if state is None else list(state[self._protocol][field])

    def clock(self, node: str) -> ClockReading:
        """Return the reading of a node's clock, with its error from true time.

        Examples
        --------
        >>> import distlab as dl
        >>> cluster = dl.Ntp((1, 1), network=dl.Network(latency="5ms"), offsets={"s1n0": "2s"})
        >>> cluster.run_for("1s").clock("s1n0")
        ClockReading(hardware=3.0, time=1.0, bound=0.005517252, error=0.0)
        """
        at = self._world.names.index(self._known(node))
        seen = self._world.clocks()
        hardware, time, within = (int(seen[name][at]) for name in ("hardware_ns", "time_ns", "within_ns"))
        bound = float("nan") if within < 0 else units.seconds(within)
        return ClockReading(units.seconds(hardware), units.seconds(time), bound, units.seconds(time - self._world.now))

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot the error of each node's clock over time, and for TrueTime its bound epsilon as a band.

        The options are those of :func:`distlab.plot.timeline`, which draws only roles and faults.
        """
        from ...plot.systems._systems import draw, draw_clocks

        return draw(draw_clocks, self, ax, **options)


def check_size(parameter: str, value: Any, nodes: int, links: int) -> None:
    """Refuse a topology that would not fit into memory. A link is a pair of a node and a time source that it polls."""
    if nodes > MAX_NODES or links > MAX_LINKS:
        allowed = f"at most {MAX_NODES:,} nodes that poll {MAX_LINKS:,} sources in total, not {nodes:,} and {links:,}"
        raise ParameterError(parameter, value, allowed)


def discipline(slew_ppm: float, step: Duration) -> dict[str, int]:
    """Validate the slew rate and the step threshold, and convert them for the simulator."""
    allowed = "parts per million, above 0 and below 1e6"
    slew = round(units.number(slew_ppm, "slew_ppm", allowed) * 1_000)
    if not 0 < slew < units.SECOND:
        raise ParameterError("slew_ppm", slew_ppm, allowed)
    return {"slew_ppb": slew, "step": nanoseconds(step, "step")}


def tolerance(drift: float, parameter: str) -> int:
    """Convert an assumed limit on drift from parts per million to parts per billion."""
    allowed = "parts per million, from 0 to below 1e6"
    found = round(units.number(drift, parameter, allowed, least=0) * 1_000)
    if found >= units.SECOND:
        raise ParameterError(parameter, drift, allowed)
    return found
