"""Fault injection: methods that inject a fault now or at a scheduled time."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Self

import numpy as np

from .. import units
from .._aliases import RenamedMethods, aliases
from .._core import nanoseconds
from .._setting import Setting
from ..distributions import distribution
from ..errors import ParameterError, ParameterTypeError
from ..units import Duration
from ._durations import in_nanoseconds
from .lying import with_values

if TYPE_CHECKING:
    from .base import Cluster

__all__ = ["Call", "FaultVerbs", "Hazard", "Schedule"]

HAZARD_KINDS: Mapping[str, Any] = {
    "crash": {"crash": {}},
    "torn_crash": {"crash": {"torn": 1.0}},
    "process_crash": "process_crash",
    "wipe": "wipe",
    "pause": "pause",
    "slow": {"slow": {"factor": 1.0, "extra": 10_000_000}},
    "omit": {"omit": {"send": 0.3, "receive": 0.3}},
    "lie": {"lie": {"how": "slight", "rate": 0.3}},
    "isolate": "isolate",
    "partition": "partition",
    "cut": {"cut": {}},
    "oneway_cut": {"cut": {"oneway": True}},
    "lossy": {"storm": {"loss": 0.2}},
    "duplicates": {"storm": {"duplicate": 0.2}},
    "corrupt": {"storm": {"corrupt": 0.2}},
    "delay": {"storm": {"delay": {"mixture": [[0.8, {"constant": 0}], [0.2, {"exponential": {"mean": 500_000_000}}]]}}},
    "clock_jump": {"clock_jump": {"most": 1_000_000_000}},
    "clock_drift": {"clock_drift": {"most_ppb": 500_000_000}},
    "clock_freeze": "clock_freeze",
    "disk_lies": {"disk_lie": {"probability": 1.0}},
    "disk_slow": {"disk_slow": {"factor": 10.0}},
    "disk_full": "disk_full",
    "ring": "ring",
    "bridge": "bridge",
}
"""The fault that each named hazard injects, with its default parameters."""


def _is_json(value: Any) -> bool:
    try:
        json.dumps(value, allow_nan=False)
    except (TypeError, ValueError):
        return False
    return True


@dataclass(frozen=True)
class Hazard(Setting):
    """A kind of random fault for :meth:`Cluster.nemesis`, with its frequency and duration.

    Parameters
    ----------
    strike : str or mapping
        The fault to inject: ``"crash"``, ``"process_crash"``, ``"torn_crash"``, ``"wipe"``, ``"pause"``, ``"slow"``,
        ``"omit"``, ``"lie"``, ``"isolate"``, ``"partition"``, ``"cut"``, ``"oneway_cut"``, ``"lossy"``,
        ``"duplicates"``, ``"corrupt"``, ``"delay"`` (some messages arrive very late), ``"clock_jump"``,
        ``"clock_drift"``, ``"clock_freeze"``, ``"disk_lies"``,
        ``"disk_slow"``, ``"disk_full"``, ``"ring"`` (each node reaches only its neighbours in a ring), or ``"bridge"``
        (two halves that only one node connects). A mapping sets other parameters, such as ``{"storm": {"loss": 0.5}}``
        or ``{"slow": {"factor": 1.0, "extra": "50ms"}}``.
    every : Distribution, duration, or pair of durations
        The time from one fault to the next; with ``scope="each"`` or ``"each_zone"``, from a repair to the next fault.
    lasts : Distribution, duration, or pair of durations
        The time from a fault to its repair.
    scope : {"any", "each", "zone", "each_zone", "third"}
        The targets, in the order of the choices: one random node or link at a time; every node or link independently;
        all nodes of a random zone; every zone as a whole, independently; up to a third of the nodes at once.
    role : str, optional
        Hit the node that has this role at the time, such as ``"leader"``, instead of a random one.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.Hazard("crash", every=dl.Exponential("10s"), lasts="1s").strike
    'crash'
    """

    strike: str | Mapping[str, Any]
    every: Any = ("0.5s", "2s")
    lasts: Any = ("0.1s", "1s")
    scope: str = "any"
    role: str | None = None

    @classmethod
    def of(cls, value: str | Hazard) -> Hazard:
        """Return the hazard with this name; a hazard is returned unchanged."""
        if isinstance(value, str):
            return cls(value)
        if not isinstance(value, cls):
            raise ParameterTypeError("hazards", value, "names of hazards, or a distlab.Hazard")
        return value

    def to_data(self) -> dict[str, Any]:
        """Return the hazard as data for the simulator."""
        strike = self.strike
        if not isinstance(strike, str | Mapping):
            raise ParameterTypeError("strike", strike, "the name of a hazard, or a mapping with its parameters")
        if isinstance(strike, str):
            strike = HAZARD_KINDS[units.choice(strike, "strike", tuple(HAZARD_KINDS))]
        target = {} if self.role is None else {"role": units.name(self.role, "role", "a role such as 'leader'")}
        return {
            "strike": in_nanoseconds(strike, "strike"),
            "scope": units.choice(self.scope, "scope", ("any", "each", "zone", "each_zone", "third")),
            "every": distribution(self.every, "every"),
            "lasts": distribution(self.lasts, "lasts"),
            **target,
        }


class FaultVerbs(RenamedMethods):
    """Methods that inject faults: immediately on a cluster, or at a scheduled time after :meth:`Cluster.at`.

    Every method returns the object it was called on, so that calls can be chained.
    """

    def _fault(self, fault: str | Mapping[str, Any]) -> None:
        raise TypeError("faults need a Cluster, a Schedule or a Plan")  # pragma: no cover

    def _do(self, fault: str, /, **fields: Any) -> Self:
        with units.called("", f"fault.{fault}"):
            self._fault({fault: fields} if fields else fault)
        return self

    def apply_fault(self, fault: str | Mapping[str, Any]) -> Self:
        """Apply a fault that is given as data, as in a :class:`Plan`.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.Raft(3, seed=1).apply_fault({"crash": {"node": "n0"}}).up("n0")
        False
        """
        return self.strike(fault)

    def strike(self, fault: str | Mapping[str, Any]) -> Self:
        """Apply a fault that is given as data. This is the old name of :meth:`apply_fault`.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.Raft(3, seed=1).strike({"crash": {"node": "n0"}}).up("n0")
        False
        """
        self._fault(fault)
        return self

    def crash(self, node: str, *, lose_unsynced: bool = True, torn: bool = False, corrupt: bool = False) -> Self:
        """Crash a node. It loses its memory, all writes not yet durable, and the messages that wait for those writes.

        Parameters
        ----------
        node : str
            The node to crash.
        lose_unsynced : bool
            Whether the machine loses power. If False, only the process is killed (``kill -9``), and the operating
            system still completes its writes, unless the machine loses power before that. It also closes the
            process's TCP connections, and refuses new ones.
        torn : bool
            Whether the first lost write may remain in part (a torn write).
        corrupt : bool
            Whether the last record on the disk becomes unreadable, durable or not. Its checksum reveals this.

        Raises
        ------
        ParameterError
            If ``torn`` is True and ``lose_unsynced`` is False.

        Examples
        --------
        >>> import distlab as dl
        >>> raft = dl.Raft(3, seed=1)
        >>> raft.crash("n0").up("n0")
        False
        """
        return self._do("crash", node=node, lose_unsynced=lose_unsynced, torn=torn, corrupt=corrupt)

    def recover(self, node: str) -> Self:
        """Restart a crashed node from the contents of its disk."""
        return self._do("recover", node=node)

    def wipe(self, node: str) -> Self:
        """Crash a node and erase its disk. ``recover`` restarts it."""
        return self._do("wipe", node=node)

    def pause(self, node: str) -> Self:
        """Pause a node, as a long garbage collection does. Messages, calls and timers wait until it resumes.

        A waiting timer does not fire if the node cancels or sets it again first. If a node is paused while it is down
        and then recovers, it starts, and counts as up, only when it resumes.
        """
        return self._do("pause", node=node)

    def resume(self, node: str) -> Self:
        """Resume a paused node. It first processes the input that was queued during the pause."""
        return self._do("resume", node=node)

    def slow(self, node: str, *, factor: float = 1.0, extra: Duration = 0.0) -> Self:
        """Multiply a node's service time by ``factor`` and add ``extra``. The defaults end the fault."""
        allowed = "a finite number above 0"
        factor = units.number(factor, "factor", allowed)
        return self._do("slow", node=node, factor=factor, extra=nanoseconds(extra, "extra"))

    def partition(self, *groups: Iterable[str]) -> Self:
        """Partition the network: messages between groups are lost. Nodes in no group, such as clients, reach all nodes.

        Examples
        --------
        >>> import distlab as dl
        >>> raft = dl.Raft(5, seed=1)
        >>> raft.partition(["n0", "n1"], ["n2", "n3", "n4"]).heal().now
        0.0
        >>> raft.partition(["n0", "n1"], ["n1", "n2"])
        Traceback (most recent call last):
        ...
        distlab.ParameterError: groups: expected disjoint groups, got 'n1 is listed twice'
        """
        return self._do("partition", groups=[units.members(it, "groups", "lists of names of nodes") for it in groups])

    def cut(self, a: str, b: str, *, oneway: bool = False) -> Self:
        """Cut the link between two nodes; with ``oneway`` only the direction from ``a`` to ``b``."""
        with units.called("a", "from"), units.called("b", "to"):
            return self._do("cut", **{"from": a, "to": b, "oneway": oneway})

    def restore_link(self, a: str, b: str, *, oneway: bool = False) -> Self:
        """Repair a link that was cut; with ``oneway`` only the direction from ``a`` to ``b``."""
        with units.called("a", "from"), units.called("b", "to"):
            return self._do("mend", **{"from": a, "to": b, "oneway": oneway})

    def isolate(self, node: str) -> Self:
        """Cut a node off from all others, clients included."""
        return self._do("isolate", node=node)

    def heal(self) -> Self:
        """End all cuts, partitions and isolations."""
        return self._do("heal")

    def degrade_link(
        self,
        src: str | None = None,
        dst: str | None = None,
        *,
        loss: float = 0.0,
        duplicate: float = 0.0,
        corrupt: float = 0.0,
        delay: Any = None,
    ) -> Self:
        """Add loss, duplication, corruption or delay to the links from ``src`` to ``dst``; None means all nodes.

        This replaces the effect of an earlier call for the same links. The defaults end the fault.

        Parameters
        ----------
        src, dst : str, optional
            The ends of the links.
        loss, duplicate : float
            The probability that a message is lost, or arrives twice.
        corrupt : float
            The probability that a message is corrupted. The receiver detects this by its checksum and drops it.
        delay : Distribution, duration, or pair of durations, optional
            A time added to every delivery.
        """
        effects: dict[str, Any] = {
            "loss": units.probability(loss, "loss"),
            "duplicate": units.probability(duplicate, "duplicate"),
            "corrupt": units.probability(corrupt, "corrupt"),
        }
        if delay is not None:
            effects["delay"] = distribution(delay, "delay")
        with units.called("src", "from"), units.called("dst", "to"):
            return self._do("weather", **{"from": src, "to": dst, "weather": effects})

    def corrupt(self, probability: float, src: str | None = None, dst: str | None = None) -> Self:
        """Corrupt messages with this probability, so that they are dropped. Short for ``degrade_link(corrupt=...)``."""
        return self.degrade_link(src, dst, corrupt=units.probability(probability, "probability"))

    def omit(
        self,
        node: str,
        *,
        send: float = 0.0,
        receive: float = 0.0,
        peer: str | None = None,
        kind: str | None = None,
    ) -> Self:
        """Make a node drop some of the messages that it sends or receives (an omission fault). The defaults end it.

        Parameters
        ----------
        node : str
            The faulty node.
        send, receive : float
            The probability that a message it sends, or should receive, is lost.
        peer : str, optional
            Only messages to or from this node.
        kind : str, optional
            Only messages of this kind, such as ``"append_entries"``.
        """
        rates = {"send": units.probability(send, "send"), "receive": units.probability(receive, "receive")}
        return self._do("omit", node=node, peer=peer, kind=kind, **rates)

    def lie(
        self,
        node: str,
        function: Callable[[str, Any], object] | None = None,
        *,
        set: Mapping[str, Any] | None = None,  # noqa: A002 - as in an assignment, which it is
        replay: bool = False,
        slight: bool = False,
        sender: str | None = None,
        peer: str | None = None,
        kind: str | None = None,
        rate: float = 1.0,
    ) -> Self:
        """Make a node send false messages (a Byzantine fault).

        Give one of ``function``, ``set``, ``replay``, ``slight`` and ``sender``. Each call replaces an earlier one with
        the same ``peer`` and ``kind``, or ends it if none of these is given. So a node can equivocate, by sending
        conflicting messages to different peers.

        Parameters
        ----------
        node : str
            The node that sends false messages.
        function : callable, optional
            Called with ``(to, message)``; returns the message to send instead, or changes ``message`` and returns None.
            A cluster with such a function cannot be saved.
        set : mapping of str to object, optional
            New values of fields, by path: ``{"vote_granted": True}, {"entries.0.term": 7}``. Messages without such a
            field are sent unchanged. A cluster with a value that JSON does not have, such as bytes, cannot be saved.
        replay : bool
            Whether to resend an earlier message to the same peer instead.
        slight : bool
            Whether to change one random detail: invert a boolean, change a number by one, or drop a list's last item.
        sender : str, optional
            A forged sender: the node that the messages appear to come from.
        peer : str, optional
            Only messages to this node; to all by default.
        kind : str, optional
            Only messages of this kind, such as ``"request_vote_reply"``; all kinds by default.
        rate : float
            The probability that a message is false.

        Raises
        ------
        ParameterError
            If more than one kind of lie is given, or ``set`` names a field that no message has.

        Examples
        --------
        A server that grants every vote causes two leaders in one term:

        >>> import distlab as dl
        >>> raft = dl.Raft(["a", "b", "c"], manual=True, check_invariants=["ElectionSafety"])
        >>> _ = raft.lie("c", set={"vote_granted": True}).campaign("a").campaign("b")
        >>> raft.deliver(src="a", dst="c") + raft.deliver(src="b", dst="c")
        2
        >>> raft.deliver(src="c")
        Traceback (most recent call last):
        ...
        distlab.InvariantViolation: ElectionSafety: ...
        """
        kinds = {
            "function": function is not None,
            "set": set is not None,
            "replay": units.flag(replay, "replay"),
            "slight": units.flag(slight, "slight"),
            "sender": sender is not None,
        }
        if len(chosen := [name for name, is_given in kinds.items() if is_given]) > 1:
            raise ParameterError(
                chosen[1], locals()[chosen[1]], f"no value together with {chosen[0]}: give one kind of lie per call"
            )
        how: Any = {"replay": "replay", "slight": "slight"}.get(chosen[0]) if chosen else "truth"
        if function is not None:
            if not callable(function):
                raise ParameterTypeError("function", function, "a function of (to, message)")
            how = {"own": self._register_lie(function)}
        elif set is not None:
            if not isinstance(set, Mapping) or not all(isinstance(path, str) for path in set):
                raise ParameterTypeError("set", set, "a mapping of paths to values")
            values = {path: it.item() if isinstance(it, np.generic) else it for path, it in set.items()}
            how = (
                {"set": values}
                if _is_json(values)
                else {"own": self._register_lie(lambda _, it: with_values(it, values))}
            )
        elif sender is not None:
            how = {"as": units.name(sender, "sender", "the name of a node")}
        return self._do("lie", node=node, how=how, peer=peer, kind=kind, rate=units.probability(rate, "rate"))

    def _register_lie(self, function: Callable[[str, Any], object]) -> int:
        raise ParameterTypeError("function", function, "a lie given as data, since a plan cannot hold a function")

    def skew(self, node: str, *, offset: Duration | None = None, drift_ppm: float | None = None) -> Self:
        """Step a node's clock by ``offset``, or make it run ``drift_ppm`` parts per million fast. Both may be negative.

        Timers measure elapsed time: a drift changes when they expire, a jump does not.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.Raft(3).skew("n0", drift_ppm=-2_000_000)
        Traceback (most recent call last):
        ...
        distlab.ParameterError: drift_ppm: expected a finite number above -1e6, got -2000000
        """
        if offset is None and drift_ppm is None:
            raise ParameterError("offset", None, "an offset, a drift_ppm, or both")
        if offset is not None:
            self._do("clock_jump", node=node, by=units.offset(offset, "offset"))
        if drift_ppm is not None:
            drift = units.number(drift_ppm, "drift_ppm", "a finite number above -1e6", above=-1e6)
            self._do("clock_drift", node=node, ppb=round(drift * 1_000))
        return self

    def wander(self, node: str, *, step_ppm: float = 0.1, most_ppm: float = 50.0, every: Duration = "1s") -> Self:
        """Vary the rate of a node's clock in a random walk, as temperature varies the rate of real clocks.

        Replaces an earlier random walk. The changes never stop, so ``run()`` without a time does not return.

        Parameters
        ----------
        node : str
            The node whose clock wanders.
        step_ppm : float
            The largest change in one step, in parts per million; 0 ends the changes and keeps the present rate.
        most_ppm : float
            The maximum drift in either direction, in parts per million. A larger drift that was set with ``skew`` is
            brought back into this range.
        every : duration
            The time from one step to the next.

        Raises
        ------
        ParameterError
            If ``most_ppm`` is 1e6 or more (a clock does not run backwards), or ``step_ppm`` is greater than it.

        Examples
        --------
        >>> import distlab as dl
        >>> cluster = dl.Ntp((1, 1), seed=3).wander("s1n0", step_ppm=5).run_for("1h")
        >>> 0 < abs(cluster.clock("s1n0").hardware - cluster.now) < 3_600 * 50e-6
        True
        """
        allowed = "parts per million, from 0 to below 1e6"
        most = round(units.number(most_ppm, "most_ppm", allowed, least=0) * 1_000)
        step = round(units.number(step_ppm, "step_ppm", allowed, least=0) * 1_000)
        if most >= units.SECOND:
            raise ParameterError("most_ppm", most_ppm, allowed)
        if step > most:
            raise ParameterError("step_ppm", step_ppm, "no more than most_ppm")
        interval = units.positive(every, "every")
        return self._do("clock_wander", node=node, every=interval, step_ppb=step, most_ppb=most)

    def freeze(self, node: str) -> Self:
        """Stop a node's clock, and with it the node's timers."""
        return self._do("clock_freeze", node=node)

    def thaw(self, node: str) -> Self:
        """Restart a clock that :meth:`freeze` stopped."""
        return self._do("clock_thaw", node=node)

    def disk_lies(self, node: str, probability: float = 1.0) -> Self:
        """Make a node's disk acknowledge writes that are not durable, with this probability. 0 ends the fault."""
        return self._do("disk_lie", node=node, probability=units.probability(probability, "probability"))

    def disk_slow(self, node: str, *, factor: float = 1.0, extra: Duration = 0.0) -> Self:
        """Multiply the sync time of a node's disk by ``factor`` and add ``extra``. The defaults end the fault."""
        factor = units.number(factor, "factor", "a finite number above 0")
        return self._do("disk_slow", node=node, factor=factor, extra=nanoseconds(extra, "extra"))

    def disk_full(self, node: str, full: bool = True) -> Self:
        """Fill a node's disk, so that no write becomes durable. ``full=False`` ends the fault."""
        return self._do("disk_full", node=node, full=full)

    # The old names.
    mend = restore_link
    weather = degrade_link


@dataclass(frozen=True)
class Call:
    """A scheduled call of a cluster's method. Unlike other scheduled Python code, it is data and can be saved."""

    verb: str
    arguments: tuple[Any, ...]

    def __call__(self, cluster: Cluster) -> None:
        getattr(cluster, self.verb)(*self.arguments)


class Schedule(FaultVerbs):
    """Schedules faults for one point in time. Returned by :meth:`Cluster.at`."""

    def __init__(self, cluster: Cluster, time_ns: int) -> None:
        self._cluster = cluster
        self._time_ns = time_ns

    def _fault(self, fault: str | Mapping[str, Any]) -> None:
        self._cluster._plan_fault(self._time_ns, fault)

    def _register_lie(self, function: Callable[[str, Any], object]) -> int:
        return self._cluster._register_lie(function)

    def at(self, time: Duration) -> Schedule:
        """Schedule the next faults for another time."""
        return self._cluster.at(time)

    @aliases(fates="outcomes")
    def script_messages(self, src: str, dst: str, outcomes: Iterable[str | Duration]) -> Schedule:
        """Schedule a call of :meth:`Cluster.script_messages`, which sets the outcomes of the next messages on a link.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.Raft(3, seed=1).at("1s").script_messages("n0", "n1", ["lost", "lost"]).run(until="2s").metrics["lost"]
        2
        """
        listed = list(outcomes) if isinstance(outcomes, Iterator) else outcomes
        self._cluster._checked_outcomes(src, dst, listed)
        return self._later("fates", src, dst, listed)  # saves store the old name

    fates = script_messages  # the old name

    def service(self, takes: Any, node: str | None = None, kind: str | None = None) -> Schedule:
        """Schedule a call of :meth:`Cluster.service`, which sets the service time of nodes.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.Raft(3, seed=1).at("1s").service("5ms", node="n0").run(until="2s")
        <Raft of 3 nodes at 2 s, seed 1>
        """
        self._cluster._check_service(takes, node, kind)
        return self._later("service", takes, node, kind)

    def _later(self, verb: str, *arguments: Any) -> Schedule:
        """Schedule a call of a cluster's method, whose arguments have already been validated."""
        self._cluster._plan(self._time_ns, Call(verb, arguments))
        return self

    def do(self, action: Callable[[Cluster], object]) -> Schedule:
        """Schedule Python code: ``action(cluster)`` is called at that time.

        Use it where the action depends on the state at that time: ``cluster.at("5s").do(lambda c: c.crash(c.leader))``.
        """
        if not callable(action):
            raise ParameterTypeError("action", action, "a callable that is given the cluster")
        self._cluster._plan(self._time_ns, action)
        return self

    def run(self, until: Duration) -> Cluster:
        """Run the cluster until a simulated time, as :meth:`Cluster.run` does, and return it.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.Raft(3, seed=1).at("1s").crash("n0").run(until="2s").up("n0")
        False
        """
        return self._cluster.run(until)

    def __repr__(self) -> str:
        return f"<faults at {units.seconds(self._time_ns):g} s of {self._cluster!r}>"


STRIKES = HAZARD_KINDS  # the former name
