"""TCP between two hosts, segment by segment (RFC 9293; lecture notes 1.2.1)."""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping, Sequence
from itertools import pairwise
from typing import Any, ClassVar, Literal, NamedTuple, Self, SupportsIndex, Unpack, overload

import numpy as np

from .. import units
from .._compat._saved import Savable, savable
from .._core import nanoseconds
from .._support._rules import Rules, not_with, refused
from ..checkers._trace_gaps import Gap
from ..checkers.records import Trace
from ..clocks.round_trips import given_estimate
from ..cluster import Cluster, Op, Traits
from ..cluster.faults.scenarios import Limit, MutantScenario
from ..cluster.faults.tolerance import ALL, CLOCKS, DELAYS, LOSSES, Tolerance
from ..cluster.hardware import default_to, set_by_network, state
from ..cluster.network import Network
from ..cluster.options import ClusterOptions
from ..errors import ParameterError, ParameterTypeError
from ..exploring.exploration import Exploration
from ..traffic.rates import changing
from ..traffic.trace import trace_of
from ..units import Duration, Size
from ._limits import allow_recovery, narrow
from ._tcp_probes import next_useful_event, run_while_useful
from ._words.tcp import WORDS
from .tcp_congestion import CongestionWindow, window_columns

__all__ = ["Segment", "Segments", "Tcp", "captured"]

Program = Sequence[Any]
"""A list of steps such as ``("send", 67)``. A step without an argument may be given by its name alone."""

STEPS: Mapping[str, str] = {
    "connect": "",
    "listen": "",
    "send": "bytes",
    "recv": "bytes",
    "eof": "",
    "shutdown": "",
    "close": "",
    "wait": "time",
}
"""The name of each step's argument; empty for a step without one."""

_CLIENT: Program = [("connect",), ("send", 1), ("recv", 1), ("send", 1), ("eof",), ("close",)]
_SERVER: Program = [("listen",), ("recv", 1), ("send", 1), ("recv", 1), ("close",)]

#: The programs of figure 1.9 of the lecture notes, in which every acknowledgment is piggybacked on data.
_FIGURE_PROGRAMS: tuple[Program, Program] = (
    [("connect",), ("recv", 1), ("send", 1), ("recv", 1), ("send", 1), ("eof",), ("close",)],
    [("listen",), ("send", 1), ("recv", 1), ("send", 1), ("recv", 1), ("close",)],
)

_LOSSY_NETWORK = Network(latency=("20ms", "60ms"), loss=0.05, duplicate=0.05)

_LOSSY_TRANSFER: Mapping[str, Any] = {
    "a": [("connect",), ("send", 60_000), ("close",)],
    "b": [("listen",), ("recv", 60_000), ("eof",), ("close",)],
    "network": _LOSSY_NETWORK,
}
"""A transfer of many segments over a network that loses, duplicates and reorders some of them."""

_TRANSFER: Mapping[str, Any] = {
    "a": [("connect",), ("send", 300_000), ("eof",), ("close",)],
    "b": [("listen",), ("recv", 300_000), ("close",)],
}
"""A long transfer whose sender waits until the receiver has closed."""

_UNREAD: Mapping[str, Any] = {
    "a": [("connect",), ("send", 60_000)],
    "b": [("listen",), ("wait", "1s"), ("recv", 60_000)],
}
"""A transfer that exceeds the receive window until the receiver starts to read."""

_MAX_ROUNDS = 1_000
"""The maximum number of request-response rounds that ``endure`` appends to the default programs."""

_OUTLASTS = 60 * units.SECOND
"""A host that keeps retransmitting for this many nanoseconds is assumed to outlast any random fault."""

_MAX_WINDOW = 2**30
"""The largest receive window or threshold, in bytes."""

_CONGESTION = ("none", "tahoe", "reno", "newreno")

_ERRORS = {"refused": "refused", "timed_out": "timed out", "reset": "reset", "ended": "ended early"}

_TCPDUMP = {"S": "S", "SA": "S.", "A": ".", "F": "F", "FA": "F.", "R": "R", "RA": "R."}


class _SegmentFields(NamedTuple):
    time: float
    src: str
    flags: str
    seq: int
    ack: int | None
    bytes: int


@savable
class Segment(_SegmentFields):
    """A TCP segment, as it was sent; a tuple of ``time, src, flags, seq, ack, bytes``.

    Attributes
    ----------
    time : float
        The time at which it was sent, in seconds.
    src, dst : str
        The names of the sending and the receiving host.
    flags : str
        Its flags: ``S`` (SYN), ``F`` (FIN), ``R`` (RST), ``A`` (ACK).
    seq : int
        The sequence number of its first byte, or of the SYN or FIN.
    ack : int or None
        The sequence number that its sender expects next; None if the segment acknowledges nothing.
    bytes : int
        The number of data bytes.
    window : int
        The receive window of its sender, in bytes; in segments with ``counts="segments"``.
    arrived : float
        The time at which it arrived, in seconds; nan if it never arrived.
    """

    dst: str = ""
    window: int = 0
    arrived: float = float("nan")

    def __str__(self) -> str:
        flags = "P." if self.bytes else _TCPDUMP[self.flags]
        seq = f"{self.seq}:{(self.seq + self.bytes) % 2**32}" if self.bytes else f"{self.seq}"
        ack = "" if self.ack is None else f", ack {self.ack}"
        return (
            f"{self.time:.6f} {self.src} > {self.dst}: Flags [{flags}], seq {seq}{ack}, win {self.window}, "
            f"length {self.bytes}"
        )


class Segments(Savable, list[Segment]):
    """Segments in the order in which they were sent; printed in the format of ``tcpdump``."""

    @overload
    def __getitem__(self, at: SupportsIndex) -> Segment: ...

    @overload
    def __getitem__(self, at: slice) -> Segments: ...

    def __getitem__(self, at: SupportsIndex | slice) -> Segment | Segments:
        return Segments(super().__getitem__(at)) if isinstance(at, slice) else super().__getitem__(at)

    def __str__(self) -> str:
        return "\n".join(map(str, self))

    __repr__ = __str__

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot the segments as arrows between the hosts, with time running down: :func:`distlab.plot.segments`."""
        from .. import plot

        return plot.segments(self, ax, **options)


def captured(trace: Trace) -> Segments:
    """Return the TCP segments in a full trace, of any protocol that uses TCP, ordered by time and then by sender.

    Examples
    --------
    >>> import distlab as dl
    >>> from distlab.systems.tcp import captured
    >>> len(captured(dl.Tcp().run().trace))
    12
    """
    column = trace.columns
    kinds, labels, names = (list(column[it]) for it in ("kinds", "labels", "names"))
    wanted = [kinds.index(it) for it in ("remark", "send", "deliver", "crash")]
    rows = np.flatnonzero(np.isin(column["kind"], wanted))
    remark, send, deliver, crash = wanted
    taken = [column[name][rows].tolist() for name in ("kind", "label", "node", "peer", "id", "time")]
    found: list[tuple[float, str, int, Segment]] = []
    heads: dict[int, tuple[str, int]] = {}
    waiting: dict[int, list[tuple[str, int, int]]] = {}
    in_flight: dict[int, Segment] = {}
    for kind, label, node, peer, number, time in zip(*taken, strict=True):
        word = labels[label]
        if kind == remark and word in _TCPDUMP:
            heads[node] = (word, number)
        elif kind == remark and word == "carries" and node in heads:
            waiting.setdefault(node, []).append((*heads.pop(node), number))
        elif kind == send and waiting.get(node):
            flags, numbers, rest = waiting[node].pop(0)
            ack = None if flags in ("S", "R") else numbers & 0xFFFF_FFFF
            segment = Segment(time, names[node], flags, numbers >> 32, ack, rest & 0xFFFF_FFFF)
            segment.dst, segment.window = names[peer], rest >> 32
            in_flight[number] = segment
            found.append((time, segment.src, len(found), segment))
        elif kind == deliver and number in in_flight:
            in_flight.pop(number).arrived = time
        elif kind == crash:
            waiting.pop(node, None)  # segments held back for a disk write are never sent
    return Segments(it for *_, it in sorted(found, key=lambda it: it[:3]))


MUTANT_SCENARIOS = {
    **dict.fromkeys(
        ("keep_old", "skip_gaps", "ack_beyond_gaps", "end_early"), MutantScenario(_LOSSY_TRANSFER, within=())
    ),
    "ignore_window": MutantScenario(_UNREAD, within=()),
}


@Rules(latency=refused(set_by_network("latency")), ssthresh=refused(not_with(congestion="none")))
class Tcp(Cluster):
    """Two hosts, ``a`` and ``b``, whose programs communicate over TCP. Each segment can be predicted by hand.

    The default programs exchange single bytes, as in figure 1.9 of the lecture notes.

    Parameters
    ----------
    a, b : sequence of steps
        The steps of each program, in order: ``("connect",)``, ``("listen",)``, ``("send", bytes)``,
        ``("recv", bytes)``, ``("eof",)`` (read until the other end has closed), ``("close",)``,
        ``("shutdown",)`` (half-close: stop sending, but go on reading), ``("wait", duration)``.
    latency : duration
        The one-way delay of every segment, 50 ms by default. Use ``network`` for other settings.
    window : int
        The window in full segments: a fixed window, or the initial congestion window with congestion control.
    congestion : {"none", "tahoe", "reno", "newreno"}
        The congestion control. Tahoe has slow start, congestion avoidance and fast retransmit. Reno adds fast recovery
        (RFC 5681), and NewReno stays in it until all losses of a window are repaired (RFC 6582).
    seed, network
        As for :class:`distlab.Cluster`.

    Other Parameters
    ----------------
    nodes : int
        The number of hosts, which is always 2.
    isn : pair of int, or mapping
        The initial sequence numbers of ``a`` and of ``b``.
    mss : int or str
        The maximum segment size, in bytes of data.
    ssthresh : int or str, optional
        The initial slow start threshold in bytes, at least ``mss``. By default slow start lasts until the first loss.
    receive_window : int or str, optional
        The size of each host's receive buffer in bytes, at least ``mss``. By default it holds ``window`` segments, or
        1 GiB with congestion control.
    counts : {"bytes", "segments"}
        The unit of sequence numbers: bytes, as in TCP, or segments, as in the figures of the lecture notes. With
        segments, a pure ACK uses a number but is never retransmitted, so ``tolerance`` excludes message loss.
    min_rto, max_rto : duration
        The minimum and maximum retransmission timeout (RTO). Until the first round trip is measured, the RTO is 1 s, or
        3 s after a handshake in which the SYN timed out.
    srtt, rttvar : duration, optional
        An initial estimate of the round-trip time and its variation, as for :class:`distlab.clocks.RoundTrips`. It sets
        the first RTO, and the handshake is the first sample that updates it.
    granularity : duration
        The clock granularity (G in RFC 6298), by which the RTO at least exceeds the smoothed round-trip time.
    syn_retries, data_retries : int
        The maximum number of retransmissions of a SYN, and of any other segment. A host that gives up does not notify
        its peer, which may wait forever. If that can happen within a minute, ``tolerance`` allows only duplicates.
    keep_alive : duration, optional
        The idle time after which a host sends up to 9 keep-alive probes, at the same interval. By default it sends
        none.
    time_wait : duration
        The time for which the host that closes first stays in TIME-WAIT.
    mutant : str, optional
        A deliberate bug in both hosts, for mutation testing: one of ``Tcp.mutants``.
    trace : {"full", "summary", "off"}
        The trace level. ``segments`` needs a full trace.
    **options
        As for :class:`distlab.Cluster`.

    Raises
    ------
    ParameterError
        If a program is invalid, such as one with ``recv`` after ``close`` or ``send`` before ``connect``. :meth:`run`
        raises it if a program waits for more bytes than its peer sends.

    Notes
    -----
    Data is acknowledged at once by a pure ACK. The ACK of a FIN is piggybacked on any segment that is sent at the same
    time. One retransmission timer covers the oldest unacknowledged segment (RFC 6298), and each new acknowledgment
    restarts it. Its timeout doubles on each expiry, until the round trip of a segment that was sent only once is
    measured. The third duplicate ACK triggers a fast retransmit. A sender that has sent no data for more than one RTO
    reduces its congestion window to ``window`` segments.

    Data and the FIN wait for room in the peer's receive window. While it is closed, the sender probes it at doubling
    intervals, for as long as the peer answers. The congestion window keeps growing while the receive window limits the
    sender.

    :func:`distlab.endure` appends a second connection to the default programs, with four requests per second while the
    faults last. Custom programs run unchanged.

    Examples
    --------
    >>> import distlab as dl
    >>> tcp = dl.Tcp(a=[("connect",), ("send", 67), ("recv", 34), ("close",)],
    ...              b=[("listen",), ("recv", 67), ("send", 34), ("eof",), ("close",)], latency="50ms")
    >>> tcp.script_messages("a", "b", ["lost"])
    >>> for segment in tcp.run().segments[:4]: print(segment)
    0.000000 a > b: Flags [S], seq 100, win 10000, length 0
    1.000000 a > b: Flags [S], seq 100, win 10000, length 0
    1.050000 b > a: Flags [S.], seq 300, ack 101, win 10000, length 0
    1.100000 a > b: Flags [.], seq 101, ack 301, win 10000, length 0
    >>> tcp.states["b"]
    ['LISTEN', 'SYN-RECEIVED', 'ESTABLISHED', 'CLOSE-WAIT', 'LAST-ACK', 'CLOSED']
    """

    _traits = Traits(
        protocol="tcp",
        default_trace="full",
        machine_parts=("clock",),
        min_load_after_repair_ns=units.SECOND,
        breaking_point=Limit(("crash",), within=("lossy",), options=_TRANSFER),
        mutant_scenarios=MUTANT_SCENARIOS,
        words=WORDS,
        check_advice="TCP promises to deliver its bytes in order, which check_invariants=True checks during a run",
    )

    tolerance = Tolerance(
        hazards=(*DELAYS, *LOSSES, "duplicates", *CLOCKS),  # a crashed host loses its connection
        most_down=ALL,
        heals="2h",  # without congestion control, each lost segment waits for its own, doubled timeout
        idle=("steps",),
        load={"rate": 4.0},  # request rate appended to the default programs; custom programs get none
    )
    _kept = ("_has_default_programs", "_settings")
    _settings: Any  # the hosts' configuration, which a crashed host lacks; None if it was not recorded
    mutants: ClassVar[tuple[str, ...]] = ("keep_old", "skip_gaps", "ack_beyond_gaps", "end_early", "ignore_window")

    def __init__(
        self,
        a: Program | None = None,
        b: Program | None = None,
        *,
        nodes: int = 2,
        latency: Duration | None = None,
        isn: Sequence[int] | Mapping[str, int] = (100, 300),
        mss: Size = 1000,
        window: int = 10,
        congestion: Literal["none", "tahoe", "reno", "newreno"] = "none",
        ssthresh: Size | None = None,
        receive_window: Size | None = None,
        counts: Literal["bytes", "segments"] = "bytes",
        min_rto: Duration = "1s",
        max_rto: Duration = "120s",
        srtt: Duration | None = None,
        rttvar: Duration | None = None,
        granularity: Duration = "1us",
        syn_retries: int = 6,
        data_retries: int = 15,
        keep_alive: Duration | None = None,
        time_wait: Duration = "60s",
        mutant: str | None = None,
        **options: Unpack[ClusterOptions],
    ) -> None:
        units.whole(nodes, "nodes", "2: a connection has two hosts", least=2, most=2)
        state(options, Network(latency=latency))
        default_to(options, Network(latency="50ms"))
        mutant = None if mutant is None else units.choice(mutant, "mutant", self.mutants)
        config: dict[str, Any] = {
            "mss": units.size(mss, "mss", most=10**6),
            "window": units.whole(window, "window", "an integer from 1 to 1,000", least=1, most=1000),
            "congestion": units.choice(congestion, "congestion", _CONGESTION),
            "counts": units.choice(counts, "counts", ("bytes", "segments")),
            "least": units.positive(min_rto, "min_rto"),
            "most": units.positive(max_rto, "max_rto"),
            "tries": units.whole(syn_retries, "syn_retries", "an integer from 0 to 1,000", most=1000),
            "repeats": units.whole(data_retries, "data_retries", "an integer from 0 to 1,000", most=1000),
            "keep_alive": None if keep_alive is None else _keep_alive(keep_alive),
            "linger": nanoseconds(time_wait, "time_wait"),
            "mutant": mutant,
        }
        if config["most"] < config["least"]:
            raise ParameterError("max_rto", max_rto, f"at least min_rto ({min_rto})")
        config |= {
            **_window_options(config, ssthresh, receive_window),
            "estimate": given_estimate(srtt=srtt, rttvar=rttvar),
            "granularity": units.positive(granularity, "granularity"),
        }
        defaults = _FIGURE_PROGRAMS if config["counts"] == "segments" else (_CLIENT, _SERVER)
        steps = _programs(a, b, defaults)
        options.setdefault("trace", self._traits.default_trace)
        first = _initial_sequence_numbers(isn)
        hosts = {name: {"tcp": {"host": {"config": {**config, "isn": first[name]}}}} for name in steps}
        self._has_default_programs, self._settings = a is None, config
        super().__init__(hosts, **options)
        for name, program in steps.items():
            for step in program:
                self.call(name, {"tcp": step})
        self._journal.calls.clear()  # the programs belong to the constructor, not to the journal

    def _fit_tolerance(self) -> None:
        _fit_tolerance(self, self._settings)

    def _start_fault_workload(self, start: float, until: float) -> None:
        """Append a second connection to the default programs, which end before most faults begin."""
        if not self._has_default_programs or self.tolerance.load is None:
            return
        first, *waits = (("wait", it) for it in _pauses(self.tolerance.load, until - start))
        rounds, request, response = len(waits), 2_500, 100
        exchanges = [step for wait in waits for step in (("send", request), ("recv", response), wait)]
        programs = {
            "a": [("connect",), *([first] if first[1] else []), *exchanges, ("eof",), ("close",)],
            "b": [("listen",), *[("recv", request), ("send", response)] * rounds, ("close",)],
        }
        for name in "ba":  # b listens before a connects
            for step in _steps(programs[name], name):
                self.call(name, {"tcp": step})

    def run(self, until: Duration | None = None, *, progress: bool = False) -> Self:
        """Run until a simulated time; with None, until only keep-alive or window probes to a live peer are left.

        Raises
        ------
        ParameterError
            With None, if a program is still blocked at the end, waiting for something that its peer never does.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.Tcp(a=[("connect",), ("recv", 35)], b=[("listen",), ("send", 34)]).run()
        Traceback (most recent call last):
        ...
        distlab.ParameterError: a: is blocked forever: a is at ('recv', 35) with 34 bytes, b is done
        """
        units.flag(progress, "progress")
        if until is not None:
            return super().run(until, progress=progress)
        self._run_scheduled_code()
        if (self._host_config() or {}).get("keep_alive"):
            while (time_ns := next_useful_event(self._world)) is not None:
                self._run(time_ns, False)
        else:
            with self._annotating_violations():
                run_while_useful(self._world)
            self._journal.is_between = False
        self._raise_if_blocked()
        return self

    def _host_config(self) -> dict[str, Any] | None:
        """Return the configuration that the hosts share, or None if both are down."""
        states = [self._world.state(name, {"state": {"tcp": {"host": {"config": True}}}})[0] for name in "ab"]
        return next((it["tcp"]["host"]["config"] for it in states if it is not None), None)

    def _raise_if_blocked(self) -> None:
        """Raise an error if a program is blocked forever, and no crash or broken connection explains it."""
        history = self._world.outcomes()
        left = {name: int(np.sum((history["node"] == i) & (history["replied_ns"] < 0))) for i, name in enumerate("ab")}
        status = {name: self.status(name) if self.up(name) else {} for name in left}
        crashed = any(status[name].get("steps") != count for name, count in left.items())
        if crashed or self.errors or not any(left.values()):
            return
        at = {name: _describe_position(status[name]) for name in left}
        blocked = next(name for name in left if left[name])
        raise ParameterError(blocked, left[blocked], "", f"is blocked forever: a is {at['a']}, b is {at['b']}")

    @property
    def segments(self) -> Segments:
        """The segments sent so far, ordered by time and then by sender."""
        return captured(self._recorded("segments", "full", refuse=Gap.LEVEL | Gap.DROPPED))

    def congestion_window(self, host: str = "a", *, per: Literal["change", "round"] = "change") -> CongestionWindow:
        """Return the congestion window and the slow start threshold of a host so far, as columns that can be plotted.

        Parameters
        ----------
        host : {"a", "b"}
            The sender.
        per : {"change", "round"}
            One row for each change, or for each transmission round, with the values at its end. A segment that is sent
            after an ACK for round n has arrived belongs to round n + 1, and a timeout starts a round too. For a
            round in fast recovery, the window is given without its inflation by duplicate ACKs.

        Raises
        ------
        ParameterError
            If there is no congestion control, or no full trace.

        Examples
        --------
        >>> import distlab as dl
        >>> tcp = dl.Tcp([("connect",), ("send", 34_000)], [("listen",), ("eof",)], congestion="reno", window=1,
        ...              ssthresh=8_000).run(until="1s")
        >>> tcp.congestion_window(per="round")["cwnd"].tolist()
        [1000, 2000, 4000, 8000, 9000, 10000]
        """
        host, by_round = (
            units.exact_choice(host, "host", ("a", "b")),
            units.choice(per, "per", ("change", "round")) == "round",
        )
        config = self._settings
        if config is None or config["congestion"] == "none":
            raise ParameterError("congestion", "none", "'tahoe', 'reno' or 'newreno', to have a congestion window")
        trace = self._recorded("congestion windows", "full", refuse=Gap.LEVEL | Gap.DROPPED)
        return window_columns(trace, host, config, by_round=by_round)

    @property
    def steps(self) -> dict[str, list[Op]]:
        """The steps of each program as operations, with their start and completion times.

        Examples
        --------
        >>> import distlab as dl
        >>> [step.completed for step in dl.Tcp().run().steps["a"]]
        [0.1, 0.1, 0.2, 0.2, 0.3, 0.3]
        """
        hosts_of_steps = self._world.outcomes()["node"].tolist()
        return {
            name: [Op(self, number) for number, node in enumerate(hosts_of_steps) if "ab"[node] == name]
            for name in "ab"
        }

    @property
    def states(self) -> dict[str, list[str]]:
        """The connection states that each host has entered, in order, by their names in RFC 9293."""
        rows = self._recorded("connection states", refuse=Gap.LEVEL | Gap.DROPPED)._rows_of("note")
        return {name: [row["label"] for row in rows if row["node"] == name and row["label"].isupper()] for name in "ab"}

    @property
    def errors(self) -> dict[str, str]:
        """The connection error of each host: ``"refused"``, ``"timed out"``, ``"reset"`` or ``"ended early"``.

        This includes a connection that broke after the last step, if data may have been lost.
        """
        found: dict[str, str] = {}
        for number in range(self._world.op_count()):
            row = self._world.op(number)
            if isinstance(row["reply"], Mapping) and isinstance(row["reply"]["tcp"], Mapping):
                found.setdefault(row["node"], _ERRORS[row["reply"]["tcp"]["broken"]["why"]])
        for name in "ab":
            if self.up(name) and (why := self.status(name).get("broken")):
                found.setdefault(name, _ERRORS[why])
        return found

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot the segments as arrows between the hosts, with time running down: :func:`distlab.plot.segments`.

        Examples
        --------
        >>> import distlab as dl
        >>> ax = dl.Tcp(counts="segments").run().plot()
        """
        return self.segments.plot(ax, **options)

    def explore(self, depth: int | None = None, **options: Any) -> Exploration:
        """Model check as :meth:`distlab.Cluster.explore` does, with frozen clocks, so that round trips take no time.

        By default no timer fires while segments are in flight (``timing="synchronous"``), because unlimited
        retransmissions make the state space infinite. To explore premature timeouts, bound their number:
        ``timing="asynchronous", faults=dl.Budget(timeouts=1)``.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.Tcp([("connect",)], [("listen",)]).explore(faults=dl.Budget(drops=1)).ok
        True
        """
        options = {"clock": "frozen", "timing": "synchronous", **options}
        return super().explore(None if depth is None else units.count(depth, "depth"), **options)


def _fit_tolerance(tcp: Tcp, config: Mapping[str, Any]) -> None:
    """Narrow the fault model to the subset under which both programs finish with this configuration."""
    if config["congestion"] == "none":
        allow_recovery(tcp, 2 * config["window"] * config["most"])  # a timeout for each lost segment

    def persists(first: int, retransmissions: int) -> bool:
        return bool(sum(min(first << it, config["most"]) for it in range(retransmissions + 1)) >= _OUTLASTS)

    estimate = config["estimate"]
    first_ns = units.SECOND if estimate is None else max(estimate[0] + 4 * estimate[1], config["least"])
    if not persists(min(first_ns, units.SECOND), config["tries"]) or not persists(config["least"], config["repeats"]):
        narrow(tcp, hazards=("duplicates",))  # a host that gives up does not notify its peer
    elif config["counts"] == "segments":
        narrow(tcp, hazards=tuple(it for it in tcp.tolerance.hazards if it not in LOSSES))


def _window_options(config: Mapping[str, Any], ssthresh: Size | None, receive_window: Size | None) -> dict[str, int]:
    """Return ``ssthresh`` and ``receive_window`` in bytes. Requiring one MSS catches most counts of segments."""
    found: dict[str, int] = {}
    for name, given in ("ssthresh", ssthresh), ("receive_window", receive_window):
        if given is not None:
            found[name] = units.size(given, name, least=config["mss"], most=_MAX_WINDOW)
    return found


def _keep_alive(every: Duration) -> dict[str, Any]:
    span = units.positive(every, "keep_alive")
    return {"idle": {"min": span, "max": span}, "every": {"min": span, "max": span}, "probes": 9}


def _initial_sequence_numbers(isn: Any) -> dict[str, int]:
    allowed = "the initial sequence numbers of a and b, from 0 to 2**32 - 1"
    if isinstance(isn, Mapping):
        if set(isn) != {"a", "b"}:
            raise ParameterError("isn", dict(isn), allowed)
        isn = (isn["a"], isn["b"])
    if isinstance(isn, str | bytes) or not isinstance(isn, Sequence | np.ndarray):
        raise ParameterTypeError("isn", isn, allowed)
    if len(isn) != 2:
        raise ParameterError("isn", isn, allowed)
    return {name: units.whole(it, "isn", allowed, most=2**32 - 1) for name, it in zip("ab", isn, strict=True)}


def _programs(a: Program | None, b: Program | None, defaults: tuple[Any, Any]) -> dict[str, list[Any]]:
    """Return the steps of both hosts by name: those of the given programs, or of ``defaults`` if none is given."""
    if (a is None) != (b is None):
        raise ParameterError("b" if b is None else "a", None, "a program for both hosts, or for neither")
    return {"a": _steps(defaults[0] if a is None else a, "a"), "b": _steps(defaults[1] if b is None else b, "b")}


def _steps(program: Any, name: str) -> list[Any]:
    """Validate a program and convert it to data: ``("send", 67)`` becomes ``{"send": {"bytes": 67}}``."""
    if isinstance(program, str | bytes | Mapping) or not isinstance(program, Iterable):
        raise ParameterTypeError(name, program, "a list of steps, such as ('send', 67)")
    connected = writable = False
    steps: list[Any] = []
    for index, given in enumerate(units.listed(program, name, "a list of steps")):
        parameter = f"{name}[{index}]"
        step = (given,) if isinstance(given, str) else given
        if not isinstance(step, list | tuple) or not step or not isinstance(step[0], str):
            raise ParameterTypeError(parameter, given, "a step, such as ('send', 67)")
        kind, *rest = step
        kind = units.choice(kind, parameter, tuple(STEPS))
        field = STEPS[kind]
        if len(rest) != bool(field):
            raise ParameterError(parameter, given, f"('{kind}', {field})" if field else f"('{kind}',)")
        if kind in ("connect", "listen"):
            connected = writable = True
        elif kind != "wait" and not connected:
            allowed = f"'connect' or 'listen' before '{kind}'" + (", because the connection is closed" if steps else "")
            raise ParameterError(parameter, given, allowed)
        elif kind == "close":
            connected = False
        elif kind == "shutdown":
            writable = False
        elif kind == "send" and not writable:
            raise ParameterError(parameter, given, "no 'send' after 'shutdown', which has ended the stream")
        steps.append(_step(kind, field, rest, parameter, "b" if name == "a" else "a"))
    return steps


def _step(kind: str, field: str, rest: Sequence[Any], parameter: str, other: str) -> Any:
    if kind == "connect":
        return {"connect": {"to": other}}
    if field == "bytes":
        return {kind: {"bytes": units.size(rest[0], parameter, most=2**40)}}
    return {kind: {"time": nanoseconds(rest[0], parameter)}} if field else kind


def _describe_position(status: Mapping[str, Any]) -> str:
    """Describe the step at which a program is blocked, for an error message."""
    if not status.get("steps"):
        return "done"
    read = status["read"]
    step = f"('{status['step']}', {status['wants']})" if status["wants"] is not None else f"('{status['step']}',)"
    return f"at {step}" + (f" with {read} bytes" if status["step"] == "recv" else "")


def _pauses(load: Mapping[str, Any], span: float) -> list[float]:
    """Return the seconds before the first request of a fault model's workload, and after each request."""
    end = nanoseconds(span, "until")
    if (trace := trace_of(load.get("trace"))) is not None:
        columns = ("keys", "kinds", "clients")
        trace._without_unusable(dict.fromkeys(columns, ()))._refuse(columns, "the requests of Tcp have only times")
        if load.get("rate") is not None:
            raise ParameterError("rate", load["rate"], "None, since the trace has the times of the requests")
        times = trace.times[trace.times < span]
        times = times[:: max(math.ceil(len(times) / _MAX_ROUNDS), 1)]
    elif (line := changing(load.get("rate"), end)) is not None:
        times = line.spread(end, _MAX_ROUNDS) / units.SECOND
    else:
        rounds = min(math.ceil(span * units.rate(load.get("rate"), "rate")), _MAX_ROUNDS)
        return [0.0, *[span / max(rounds, 1)] * rounds]
    return [later - time for time, later in pairwise([0.0, *times.tolist(), span])]
