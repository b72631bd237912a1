"""Clock synchronization over a network: NTP (notes 1.3.1; RFC 5905), Cristian's and the Berkeley algorithm."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from itertools import pairwise
from numbers import Integral
from typing import Any, ClassVar, Unpack

from ... import units
from ..._aliases import aliases
from ..._core import nanoseconds
from ...cluster.provocation import Limit
from ...errors import ParameterError, ParameterTypeError, UnknownNode
from ...units import Duration
from .._limits import identical, limited_names
from .cluster import ClockCluster, ClockOptions, check_size, discipline, interval, tolerance

__all__ = ["Berkeley", "Cristian", "Ntp"]


class Ntp(ClockCluster):
    """A hierarchy of NTP servers, with reference clocks at the top.

    Parameters
    ----------
    nodes : int, sequence of int, or mapping of str to sequence of str
        The number of nodes in stratum 0, 1, 2, ... (``s0n0``, ``s1n0``, ``s1n1``, ...), each of which asks all nodes of
        the stratum before; or, by node, the nodes that it asks. A node that asks none is a reference clock (stratum 0):
        it is right, unless ``offsets`` or ``drift_ppm`` make it a falseticker. A single number counts all nodes: one
        reference clock, and the others in stratum 1.
    poll : duration or (duration, duration)
        The time from one poll to the next, for a node that is synchronized.
    burst : duration or (duration, duration)
        The same, for a node that is not synchronized yet.
    slew_ppm : float
        How fast small errors are corrected gradually, in parts per million.
    step : duration
        Errors above this are corrected at once (a step), but only after they have lasted for ``stepout``.
    stepout : duration
        How long such errors are ignored as spikes. The first synchronization of a node is always immediate. With 0, no
        error is ignored.
    tolerance_ppm : float
        The assumed limit on the drift of hardware clocks (phi), in parts per million: error bounds grow at this rate.
    precision : duration
        The resolution of clock readings.
    check_invariants : bool or list of str
        Whether to check the invariants after every step: ErrorBound, SlewRate, Stratum. ErrorBound does not hold if a
        reference clock is wrong, or hardware drifts more than ``tolerance_ppm``.
    mutant : str, optional
        A rule that every node breaks, for mutation tests: one of ``Ntp.mutants``.
    **options
        As for :class:`distlab.ClockCluster`.
    upstreams
        The old name of ``nodes``.

    Raises
    ------
    ParameterError
        If there are no nodes or more than 100,000, more than a million pairs of a node and its upstream, a duration is
        zero, a clock would run backwards, ...
    UnknownNode
        If an upstream is not a node of the cluster.

    Notes
    -----
    Each poll sends one request to each upstream and gets one answer. The error of a measured offset is half the
    difference between the two one-way delays, and so at most half the round trip.

    Examples
    --------
    >>> import distlab as dl
    >>> ntp = dl.Ntp((2, 2, 2), seed=1, offsets={"s2n0": "1s"}, drift_ppm={"s2n0": 12}, check_invariants=True)
    >>> ntp.run_for("2min").strata()
    {'s0n0': 0, 's0n1': 0, 's1n0': 1, 's1n1': 1, 's2n0': 2, 's2n1': 2}
    >>> abs(ntp.clock("s2n0").error) < 1e-3 < abs(ntp.clock("s2n0").hardware - ntp.now)
    True

    A clock that jumps is corrected after the error has lasted for ``stepout``:

    >>> ntp = dl.Ntp((1, 1), network=dl.Network(latency="5ms")).run_for("1min").skew("s1n0", offset="300ms")
    >>> [ntp.run_for(duration).status("s1n0")["steps"] for duration in ("10min", "6min")]
    [0, 1]
    """

    mutants: ClassVar[tuple[str, ...]] = ("always_step", "no_dispersion", "forget_root", "trust_stratum")
    _protocol = "ntp"
    _limit = Limit(("clock_jump",))

    @aliases(upstreams="nodes")
    def __init__(
        self,
        nodes: int | Sequence[int] | Mapping[str, Sequence[str]] = (1, 2, 4),
        *,
        poll: Duration | tuple[Duration, Duration] = "16s",
        burst: Duration | tuple[Duration, Duration] = "2s",
        slew_ppm: float = 500.0,
        step: Duration = "128ms",
        tolerance_ppm: float = 15.0,
        precision: Duration = "1us",
        mutant: str | None = None,
        stepout: Duration = "15min",
        **options: Unpack[ClockOptions],
    ) -> None:
        if mutant is not None:
            units.choice(mutant, "mutant", self.mutants)
        config = {
            "poll": interval(poll, "poll"),
            "burst": interval(burst, "burst"),
            "discipline": discipline(slew_ppm, step),
            "stepout": nanoseconds(stepout, "stepout"),
            "drift_ppb": tolerance(tolerance_ppm, "tolerance_ppm"),
            "precision": nanoseconds(precision, "precision"),
            "mutant": mutant,
        }
        states = {
            name: {"ntp": {"config": {**config, "upstreams": above, "reference": None if above else 0}}}
            for name, above in _topology(nodes).items()
        }
        super().__init__(states, **options)

    @property
    def references(self) -> list[str]:
        """The names of the nodes of stratum 0."""
        return [name for name in self.nodes if self.status(name)["stratum"] == 0]

    def stratum(self, node: str) -> int:
        """Return the stratum of a node: its distance from a reference clock. 16 means not synchronized."""
        return int(self.status(self._known(node))["stratum"])

    def strata(self) -> dict[str, int]:
        """Return the stratum of every node."""
        return {name: self.stratum(name) for name in self.nodes}

    def upstream(self, node: str) -> str | None:
        """Return the server that a node is synchronized to, or None."""
        found = self.status(self._known(node)).get("upstream")
        return None if found is None else str(found)

    def falsetickers(self, node: str) -> list[str]:
        """Return the servers that a node rejects, because most others contradict them."""
        state = self._live(node)
        return [] if state is None else list(state["falsetickers"])

    def status(self, node: str) -> dict[str, Any]:
        """Return what a node knows: its stratum and upstream, its measurements, and the time.

        Returns
        -------
        dict
            ``stratum``; ``upstream``; how often the clock was stepped (``steps``); and in seconds the ``offset``,
            ``delay`` and ``dispersion`` of the upstream at the last correction, ``root_delay``, ``root_dispersion``,
            and ``time``, the node's estimate of the time.

        Examples
        --------
        >>> import distlab as dl
        >>> ntp = dl.Ntp((1, 1), network=dl.Network(latency="5ms"), offsets={"s1n0": "-50ms"})
        >>> ntp.run_for("1s").status("s1n0")
        {'stratum': 1, 'upstream': 's0n0', 'steps': 0, 'offset': 0.05, 'delay': 0.01, 'dispersion': 1.15e-06,
         'root_delay': 0.01, 'root_dispersion': 2.15e-06, 'time': 0.950495}
        """
        status = super().status(node)
        if "upstream" in status:
            status["upstream"] = self.nodes[status["upstream"]]
        return {**_in_seconds(status), "time": self.clock(node).time}


class Cristian(ClockCluster):
    """Cristian's algorithm: clients ask a time server, and add half the round trip to its answer.

    Parameters
    ----------
    nodes : int or list of str
        How many clients (``c0, c1, ...``), or their names; at most 100,000. The server is called ``server``; its
        clock is right.
    poll : duration or (duration, duration)
        The time from one request of a client to the next.
    retry : duration or (duration, duration)
        The same after an answer that was rejected.
    most_delay : duration, optional
        Answers with a longer round trip are rejected; by default none are.
    least_way : duration
        The shortest time that a message can take in one direction.
    slew_ppm, step, tolerance_ppm
        As for :class:`distlab.Ntp`.
    check_invariants : bool or list of str
        Whether to check the invariants after every step: ErrorBound, SlewRate.
    **options
        As for :class:`distlab.ClockCluster`.
    clients
        The old name of ``nodes``.

    Notes
    -----
    Cristian, *Probabilistic Clock Synchronization* (1989). The error is at most half the round trip minus
    ``least_way``.

    Examples
    --------
    >>> import distlab as dl
    >>> cluster = dl.Cristian(1, network=dl.Network(latency="10ms"), offsets={"c0": "3s"}).run_for("1s")
    >>> cluster.clock("c0").error, round(cluster.clock("c0").bound, 3)
    (0.0, 0.01)
    """

    _protocol = "cristian"
    _limit = Limit(("clock_jump",), options={"poll": "1s"})

    @aliases(clients="nodes")
    def __init__(
        self,
        nodes: int | Sequence[str] = 2,
        *,
        poll: Duration | tuple[Duration, Duration] = "16s",
        retry: Duration | tuple[Duration, Duration] = "1s",
        most_delay: Duration | None = None,
        least_way: Duration = 0.0,
        slew_ppm: float = 500.0,
        step: Duration = "128ms",
        tolerance_ppm: float = 15.0,
        **options: Unpack[ClockOptions],
    ) -> None:
        names = limited_names(nodes, "nodes", prefix="c")
        if "server" in names:
            raise ParameterError("nodes", names, "names other than server, which is the server's")
        config = {
            "poll": interval(poll, "poll"),
            "retry": interval(retry, "retry"),
            "most_delay": None if most_delay is None else units.positive(most_delay, "most_delay"),
            "least_way": nanoseconds(least_way, "least_way"),
            "discipline": discipline(slew_ppm, step),
            "drift_ppb": tolerance(tolerance_ppm, "tolerance_ppm"),
        }
        states: dict[str, Any] = {"server": {"cristian": {"config": {**config, "server": None}}}}
        states |= identical(names, {"cristian": {"config": {**config, "server": "server"}}})
        super().__init__(states, **options)

    @property
    def clients(self) -> list[str]:
        """The names of the clients."""
        return self.nodes[1:]

    def status(self, node: str) -> dict[str, Any]:
        """Return a node's ``role``, and ``offset, delay, within`` (error bound) of its last answer, in seconds."""
        return _in_seconds(super().status(node))


class Berkeley(ClockCluster):
    """The Berkeley algorithm: a master sets all clocks to the average of them.

    Parameters
    ----------
    nodes : int or list of str
        How many nodes there are besides the master (``m0, m1, ...``), or their names; at most 100,000. The master is
        called ``master``.
    poll : duration or (duration, duration)
        The time from one round to the next.
    timeout : duration or (duration, duration)
        How long the master waits for answers in a round.
    gamma : duration
        The largest difference between clocks that are averaged. Clocks further off are corrected, but not counted.
    slew_ppm, step
        As for :class:`distlab.Ntp`.
    check_invariants : bool or list of str
        Whether to check the invariant after every step: SlewRate.
    **options
        As for :class:`distlab.ClockCluster`.
    members
        The old name of ``nodes``.
    patience
        The old name of ``timeout``.

    Notes
    -----
    Gusella and Zatti, *The Accuracy of the Clock Synchronization Achieved by TEMPO in Berkeley UNIX 4.3BSD* (1989).

    Examples
    --------
    The average of 3:00, 3:25 and 2:50 is 3:05:

    >>> import distlab as dl
    >>> network = dl.Network(latency="1ms")
    >>> cluster = dl.Berkeley(2, gamma="1h", network=network, offsets={"m0": "25min", "m1": "-10min"}).run_for("1s")
    >>> [cluster.clock(name).error / 60 for name in cluster.nodes]
    [5.0, 5.0, 5.0]
    """

    _protocol = "berkeley"
    _limit = Limit()  # it promises no bound, and the next round mends whatever has happened

    @aliases(members="nodes", patience="timeout")
    def __init__(
        self,
        nodes: int | Sequence[str] = 3,
        *,
        poll: Duration | tuple[Duration, Duration] = "16s",
        timeout: Duration | tuple[Duration, Duration] = "1s",
        gamma: Duration = "1s",
        slew_ppm: float = 500.0,
        step: Duration = "128ms",
        **options: Unpack[ClockOptions],
    ) -> None:
        names = limited_names(nodes, "nodes", prefix="m")
        if "master" in names:
            raise ParameterError("nodes", names, "names other than master, which is the master's")
        config = {
            "poll": interval(poll, "poll"),
            "patience": interval(timeout, "timeout"),
            "gamma": nanoseconds(gamma, "gamma"),
            "discipline": discipline(slew_ppm, step),
        }
        states: dict[str, Any] = {"master": {"berkeley": {"config": {**config, "members": names}}}}
        states |= identical(names, {"berkeley": {"config": config}})
        super().__init__(states, **options)

    @property
    def members(self) -> list[str]:
        """The names of all nodes except the master."""
        return self.nodes[1:]

    def status(self, node: str) -> dict[str, Any]:
        """Return a node's ``role``, and by how many seconds its clock was last ``adjusted``."""
        return _in_seconds(super().status(node))


def _topology(nodes: Any) -> dict[str, list[str]]:
    """Whom each node asks."""
    allowed = "a number of nodes; their numbers from stratum 0 on; or a mapping of nodes to lists of those they ask"
    if isinstance(nodes, Integral):
        others = units.count(nodes, "nodes") - 1
        nodes = (1, others) if others else (1,)
    if isinstance(nodes, Mapping):
        asked: dict[str, list[str]] = {}
        for name, above in nodes.items():
            if isinstance(above, str | Mapping) or not isinstance(above, Sequence):
                raise ParameterTypeError(f"nodes[{name!r}]", above, "a list of nodes")
            asked[name] = list(above)
        check_size("nodes", f"{len(asked):,} nodes", len(asked), sum(map(len, asked.values())))
        for name, above in asked.items():
            for it in above:
                if it not in asked:
                    raise UnknownNode(it, tuple(asked))
            if name in above or len(set(above)) != len(above):
                raise ParameterError(f"nodes[{name!r}]", above, "other nodes, each of them once")
    elif isinstance(nodes, str) or not isinstance(nodes, Sequence):
        raise ParameterTypeError("nodes", nodes, allowed)
    else:
        widths = [units.count(width, f"nodes[{level}]") for level, width in enumerate(nodes)]
        check_size("nodes", nodes, sum(widths), sum(above * below for above, below in pairwise(widths)))
        levels = [[f"s{level}n{i}" for i in range(width)] for level, width in enumerate(widths)]
        asked = {name: list(above) for above, level in zip([[], *levels], levels, strict=False) for name in level}
    if not asked:
        raise ParameterError("nodes", nodes, allowed)
    return asked


def _in_seconds(status: Mapping[str, Any]) -> dict[str, Any]:
    """A status with everything that is in nanoseconds in seconds, last."""
    plain = {name: value for name, value in status.items() if not name.endswith("_ns")}
    times = {name[:-3]: units.seconds(value) for name, value in status.items() if name.endswith("_ns")}
    return plain | times
