"""The congestion window of a TCP sender as columns, read from a full trace."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np

from ..checkers.records import Trace
from ..frames import Columns

__all__ = ["CongestionWindow"]

_EVENT_PREFIX = "cwnd: "
"""The start of the label of a remark that records a change. The next remark has the phase and the threshold."""

_WINDOW_BITS = 48
"""The number of such a remark has the window in this many low bits, and the port above them."""

_NO_THRESHOLD = 2**64 - 1

_RESTARTS = ("established", "timeout", "idle")
"""The events that start a round without an ACK."""


class CongestionWindow(Columns):
    """The congestion window of a TCP sender, as columns: the result of :meth:`distlab.Tcp.congestion_window`.

    ====================================== =============================================================================
    column                                 meaning
    ====================================== =============================================================================
    ``time``                               the time of the change, or of the round's first segment, in seconds
    ``round``                              the transmission round, from 1 on
    ``cwnd``, ``ssthresh``                 the congestion window and the slow start threshold, in bytes; the threshold
                                           is infinite until it is set
    ``cwnd_segments``                      the window in full segments
    ``ssthresh_segments``                  the threshold in full segments
    ``phase``                              ``"slow start"``, ``"congestion avoidance"`` or ``"fast recovery"``
    ``port``                               the connection, if the programs open more than one
    ``event`` (only for changes)           the cause: ``"established"``, ``"new ACK"``, ``"duplicate ACK"``,
                                           ``"timeout"`` or ``"idle"``
    ``sent`` (only for rounds)             the number of data segments sent, including retransmissions
    ====================================== =============================================================================

    Examples
    --------
    >>> import distlab as dl
    >>> tcp = dl.Tcp([("connect",), ("send", 2_000)], [("listen",), ("recv", 2_000)], congestion="reno").run()
    >>> changes = tcp.congestion_window()
    >>> changes["cwnd"].tolist(), changes["event"]
    ([10000, 11000, 12000], ['established', 'new ACK', 'new ACK'])
    """

    def __init__(self, columns: Any = (), /, **named: Any) -> None:
        super().__init__(columns, **named)

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot the window and the threshold over time, or by round: :func:`distlab.plot.congestion_window`.

        Examples
        --------
        >>> import distlab as dl
        >>> ax = dl.Tcp(congestion="reno").run().congestion_window().plot()
        """
        from .. import plot

        return plot.congestion_window(self, ax, **options)


class _Change(NamedTuple):
    """The state of congestion control after an event. The window and the threshold are in sequence numbers."""

    time: float
    round: int
    port: int
    window: int
    threshold: float
    phase: str
    event: str


class _History:
    """The changes of one host's window, and its transmission rounds.

    A segment that is sent after the ACK of a segment of round n has arrived belongs to round n + 1.
    """

    def __init__(self, trace: Trace, host: str) -> None:
        self.changes: list[_Change] = []
        self.starts: list[float] = []  # the time of each round's first segment
        self.sent: list[int] = []  # the number of segments in each round
        self._due = 1  # the round of the next segment
        self._received = 0  # the latest round of which the peer has received a segment
        self._rounds: dict[int, int] = {}  # by message: the round to which it belongs, or which it acknowledges
        rows = _rows(trace, host)
        for kind, label, own, number, time in rows:
            if kind == "send":
                self._rounds[number] = self._on_send(label, time) if own else self._received
            elif kind == "deliver" and own:
                self._due = max(self._due, self._rounds.pop(number, 0) + 1)
            elif kind == "deliver":
                self._received = max(self._received, self._rounds.pop(number, 0))
            elif own and label.startswith(_EVENT_PREFIX):
                _, phase, _, threshold, _ = next(rows)
                self._on_change(time, label.removeprefix(_EVENT_PREFIX), number, phase, threshold)

    def _on_send(self, label: str, time: float) -> int:
        """Count a segment of the host, and return its round, or 0 if it has no data."""
        if label != "data":
            return 0
        if self._due > len(self.sent):
            self.starts.append(time)
            self.sent.append(0)
        self.sent[-1] += 1
        return self._due

    def _on_change(self, time: float, event: str, number: int, phase: str, threshold: int) -> None:
        if event in _RESTARTS:
            self._due = len(self.sent) + 1
        port, window = divmod(number, 1 << _WINDOW_BITS)
        limit = math.inf if threshold == _NO_THRESHOLD else threshold
        self.changes.append(_Change(time, self._due, port, window, limit, phase, event))

    def rounds(self) -> list[_Change]:
        """Return the start time of each round and the state at its end, without the inflation of fast recovery."""
        latest = {it.round: it for it in self.changes}
        found: list[_Change] = []
        for number, start in enumerate(self.starts, 1):
            if known := latest.get(number, found[-1] if found else None):  # None if no window was recorded
                window = int(known.threshold) if known.phase == "fast recovery" else known.window
                found.append(known._replace(time=start, round=number, window=window))
        return found


def _rows(trace: Trace, host: str) -> Iterator[tuple[str, str, bool, int, float]]:
    """Yield the kind and label of each message row and remark, whether it is of ``host``, its number and its time."""
    column = trace.columns
    kinds, labels, own = list(column["kinds"]), list(column["labels"]), list(column["names"]).index(host)
    rows = np.flatnonzero(np.isin(column["kind"], [kinds.index(it) for it in ("remark", "send", "deliver")]))
    taken = [column[name][rows].tolist() for name in ("kind", "label", "node", "id", "time")]
    for kind, label, node, number, time in zip(*taken, strict=True):
        yield kinds[kind], labels[label], node == own, number, time


def window_columns(trace: Trace, host: str, config: Mapping[str, Any], *, by_round: bool) -> CongestionWindow:
    """Return the congestion window of ``host``, whose configuration is ``config``, by change or by round."""
    history = _History(trace, host)
    rows: Sequence[_Change] = history.rounds() if by_round else history.changes
    unit = config["mss"] if config["counts"] == "segments" else 1
    window = unit * np.array([it.window for it in rows], dtype=np.int64)
    threshold = unit * np.array([it.threshold for it in rows], dtype=np.float64)
    last: dict[str, Any] = {"event": [it.event for it in rows]}
    if by_round:
        last = {"sent": np.array([history.sent[it.round - 1] for it in rows], dtype=np.int64)}
    return CongestionWindow(
        time=np.array([it.time for it in rows], dtype=np.float64),
        round=np.array([it.round for it in rows], dtype=np.int64),
        cwnd=window,
        ssthresh=threshold,
        cwnd_segments=window / config["mss"],
        ssthresh_segments=threshold / config["mss"],
        phase=[it.phase for it in rows],
        port=np.array([it.port for it in rows], dtype=np.int64),
        **last,
    )
