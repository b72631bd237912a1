"""The quality of failure detection: suspicions compared with the actual crashes."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from typing import Any, ClassVar

import numpy as np

from ..checkers._trace_gaps import Gap
from ..cluster import Cluster, Traits
from ..frames import Columns
from ..measure.caveats import Caveat, reported
from ..measure.steady_state import MIN_CHANGE
from ..units import number_text
from ._past import columns_of

__all__ = ["DetectingCluster", "Quality"]


class Quality(Columns):
    """The quality of failure detection: a dict of columns, with a row for each ordered pair of nodes.

    ``pandas.DataFrame(quality)`` converts it to a table.

    Attributes
    ----------
    suspicions : dict of str to numpy array
        Every suspicion: ``observer`` and ``subject`` (names), ``start`` and ``end`` (seconds; nan if it has not ended),
        and ``wrong``. A suspicion is wrong, a false positive, if the subject was up when it began and the perfect
        detector had no crash of it left to report. If the subject then crashes, it ends, and a correct one begins.
    crashes : dict of str to numpy array
        The actual downtimes: ``node``, and ``start`` and ``end`` in seconds; nan if the node is still down.
    until : float
        The time of the comparison, in seconds.
    messages : float
        The number of messages sent per node and second.

    Examples
    --------
    >>> import distlab as dl
    >>> beats = dl.Heartbeats(3, detector=dl.Timeout("3.5s", heartbeat="1s"), network=dl.Network(latency="10ms"))
    >>> quality = beats.at("10.25s").crash("n0").at("20s").pause("n1").at("25s").resume("n1").run(until="60s").quality()
    >>> quality
    <Quality: detection after 3.26 s, 1 mistake of 2.5 s on average, right 97.5 % of the time, ...>
    >>> [float(it) for it in quality["detection"]]
    [nan, nan, 3.26, nan, 3.26, nan]
    """

    _detection_name = "detection"  # the event that ends the detection time

    def __init__(
        self,
        columns: Mapping[str, Any],
        suspicions: Mapping[str, Any],
        crashes: Mapping[str, Any],
        until: float,
        messages: float,
    ) -> None:
        super().__init__(columns)
        self.suspicions, self.crashes = Columns(suspicions), Columns(crashes)
        self.until, self.messages = until, messages

    @staticmethod
    def _mean(values: Any) -> float:
        known = np.asarray(values)[~np.isnan(values)]
        return float(known.mean()) if len(known) else float("nan")

    @property
    def detection(self) -> float:
        """The mean time from a crash to a suspicion, in seconds; nan if no crash was detected.

        In SWIM, a suspicion here is the declaration that a member is dead, which follows the suspicion timeout.
        """
        detected, caveats = np.count_nonzero(~np.isnan(self["detection"])), []
        if detected and self.missed > MIN_CHANGE * detected:
            text = (
                f"the detection time leaves out {self.missed:,} cases in which an observer has not detected a crash; "
                "run longer, keep the node down for longer, or report it with missed"
            )
            caveats.append(Caveat("missed crashes", ("detection",), text))
        return reported(self._mean(self["detection"]), caveats, figure="detection")

    @property
    def missed(self) -> int:
        """The number of crashes that an observer did not detect before the node restarted, or has not detected yet."""
        return int(np.asarray(self["missed"]).sum())

    @property
    def mistakes(self) -> int:
        """The number of false suspicions."""
        return int(np.asarray(self["mistakes"]).sum())

    @property
    def mistake_duration(self) -> float:
        """The mean duration of the false suspicions that have ended, in seconds; nan if there were none."""
        return self._mean((self.suspicions["end"] - self.suspicions["start"])[self.suspicions["wrong"]])

    @property
    def accuracy(self) -> float:
        """The fraction of time in which an observer's view of a subject was correct, averaged over all pairs."""
        return self._mean(self["right"])

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot a timeline of correct and false suspicions: :func:`distlab.plot.suspicions`."""
        from .. import plot

        return plot.suspicions(self, ax, **options)

    def __repr__(self) -> str:
        seconds = self._mean(self["detection"])
        found = (
            "no crash detected" if np.isnan(seconds) else f"{self._detection_name} after {number_text(seconds, 3)} s"
        )
        found += f", {self.missed} missed" if self.missed else ""
        count = f"{self.mistakes} mistake{'s' if self.mistakes != 1 else ''}"
        length = "" if np.isnan(self.mistake_duration) else f" of {number_text(self.mistake_duration, 3)} s on average"
        right = f"right {100 * self.accuracy:.3g} % of the time"
        return f"<Quality: {found}, {count}{length}, {right}, {number_text(self.messages, 3)} messages/s per node>"


class DetectingCluster(Cluster):
    """The base class of clusters whose nodes record their suspicions in the trace."""

    _traits = Traits(
        check_advice="A failure detector stores no data: use the cluster's quality()",
    )
    _suspects: ClassVar[str] = "suspects"  # the label of the trace note with which a suspicion starts
    _detection_name: ClassVar[str] = ""  # the name of that event in results, if the protocol has an earlier stage
    _is_told = False  # whether the detector is perfect, and so reports a crash even after the restart

    def quality(self) -> Quality:
        """Compare the suspicions of all nodes with the actual crashes.

        A suspicion is a mistake (a false positive) if the node was up when it began, even if it was paused or
        partitioned away. The mistake ends if the node crashes. A report of :class:`distlab.PerfectDetector` is never a
        mistake, but may arrive after the node has restarted. The comparison uses the trace, so the cluster needs at
        least ``trace="summary"``, which is the default. A SWIM member counts as suspected only once it is declared
        dead, and one that has left counts neither as an observer nor as a subject.

        Returns
        -------
        Quality
            For each pair: ``observer`` and ``subject``; ``detection``, the mean time from a crash of the subject to its
            detection in seconds (nan if none was detected); ``missed``, the number of undetected crashes; ``mistakes``,
            the number of false suspicions; ``mistaken``, their total duration in seconds; and ``right``, the fraction
            of time in which the observer's view was correct.

        Examples
        --------
        >>> import distlab as dl
        >>> beats = dl.Heartbeats(5, heartbeat="1s", detector=dl.Phi(8), seed=1)
        >>> beats.at("10.25s").crash("n0").run(until="60s").quality()
        <Quality: detection after 1.32 s, 0 mistakes, right 99.6 % of the time, 3.4 messages/s per node>
        """
        trace = self._recorded("suspicions", refuse=Gap.LEVEL | Gap.DROPPED, accept=Gap.NONE)
        replay = _Replay(list(map(str, trace.columns["names"])), self.nodes, self._is_told)
        labels = (self._suspects, "trusts", "leaves", "rejoins")
        for time, kind, label, node, number in _relevant_events(trace.columns, labels):
            replay.move_to(time)
            replay.note(kind if kind != "note" else label, node, number, self._suspects)
        replay.move_to(self._now)
        quality = replay.quality(self.metrics["sent"])
        if self._detection_name:
            quality._detection_name = self._detection_name
        return quality

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot when each node was down, and by how many others it was suspected, rightly or falsely.

        The options are those of :func:`distlab.plot.timeline`, which draws only roles and faults.
        """
        from ..plot.systems._systems import draw, draw_detection

        return draw(draw_detection, self, ax, **options)


def _relevant_events(columns: Mapping[str, Any], labels: tuple[str, ...]) -> Any:
    """Yield the crashes, starts and changes of suspicion in a trace, as (time, kind, label, node, id of the note)."""
    kinds, words = list(map(str, columns["kinds"])), list(map(str, columns["labels"]))
    kind, label = np.asarray(columns["kind"]), np.asarray(columns["label"])
    codes = {name: kinds.index(name) for name in ("crash", "start", "note")}
    noted = np.isin(label, [code for code, word in enumerate(words) if word in labels])
    chosen = np.isin(kind, [codes["crash"], codes["start"]]) | ((kind == codes["note"]) & noted)
    rows = [np.asarray(columns[name])[chosen].tolist() for name in ("time", "kind", "label", "node", "id")]
    for time, what, word, node, number in zip(*rows, strict=True):
        yield time, kinds[what], words[word], node, number


class _Replay:
    """Replays the crashes and suspicions of a run. In its matrices, rows are observers and columns are subjects."""

    def __init__(self, names: list[str], nodes: list[str], is_perfect: bool) -> None:
        count = len(names)
        self.numbers = {name: at for at, name in enumerate(names)}
        self.names, self.nodes, self.is_perfect = names, [self.numbers[it] for it in nodes], is_perfect
        self.now = 0.0
        self.up = np.ones(count, bool)
        self.in_group = np.ones(count, bool)
        self.crashed = np.full(count, np.nan)
        self.suspects = np.zeros((count, count), bool)
        self.watched, self.wrong = np.zeros((count, count)), np.zeros((count, count))
        self.since = np.zeros((count, count))
        self.detections: dict[tuple[int, int], list[float]] = {}
        self.open: dict[tuple[int, int], int] = {}
        self.undetected: set[tuple[int, int]] = set()  # (observer, subject) for each crash that is still undetected
        self.missed = Counter[tuple[int, int]]()
        self.found: list[list[Any]] = []
        self.downs: list[list[Any]] = []
        self.open_downs: dict[int, list[Any]] = {}

    def move_to(self, time: float) -> None:
        self.now = max(self.now, time)

    def accumulate(self, observers: int | slice, subjects: int | slice) -> None:
        """Add the time since their last change to the totals of some pairs: one pair, one row or one column."""
        pairs = observers, subjects
        counts = self.up[observers] & self.in_group[observers] & self.in_group[subjects]
        passed = (self.now - self.since[pairs]) * counts
        self.watched[pairs] += passed
        self.wrong[pairs] += passed * (self.suspects[pairs] == self.up[subjects])
        self.since[pairs] = self.now

    def note(self, what: str, node: int, subject: int, suspects: str) -> None:
        if what in ("crash", "start", "leaves", "rejoins"):
            self.accumulate(node, slice(None))
            self.accumulate(slice(None), node)
        if what == "crash":
            self.up[node], self.crashed[node] = False, self.now
            self.open_downs[node] = [self.names[node], self.now, np.nan]
            self.downs.append(self.open_downs[node])
            self.undetected -= {(node, subject) for subject in range(len(self.names))}
            self.miss(self.undetected_of(node))  # an earlier crash was never detected
            for observer in np.flatnonzero(self.up & self.in_group & self.in_group[node]).tolist():
                if self.suspects[observer, node]:
                    self.detections.setdefault((observer, node), []).append(0.0)  # it was already suspected
                    self.make_correct(observer, node)
                else:
                    self.undetected.add((observer, node))
            for other in np.flatnonzero(self.suspects[node]).tolist():
                self.end(node, other)
        elif what == "start":
            self.up[node] = self.in_group[node] = True
            if not self.is_perfect:
                self.miss(self.undetected_of(node))
            if down := self.open_downs.pop(node, None):
                down[2] = self.now
        elif what == "leaves":
            self.leave(node)
        elif what == "rejoins":
            self.in_group[node] = True
        elif what == suspects:
            self.begin(node, subject)
        else:
            self.end(node, subject)

    def leave(self, node: int) -> None:
        """End the suspicions by and of a node that leaves the group."""
        self.in_group[node] = False
        self.undetected -= {(node, subject) for subject in range(len(self.names))}
        for pair in [it for it in self.open if node in it]:
            self.end(*pair)

    def undetected_of(self, subject: int) -> set[tuple[int, int]]:
        return self.undetected.intersection((observer, subject) for observer in range(len(self.names)))

    def miss(self, pairs: set[tuple[int, int]]) -> None:
        """Count the undetected crashes of these pairs as missed."""
        self.undetected -= pairs
        self.missed.update(pairs)

    def begin(self, observer: int, subject: int) -> None:
        if self.suspects[observer, subject] or not (self.in_group[observer] and self.in_group[subject]):
            return
        self.accumulate(observer, subject)
        self.suspects[observer, subject] = True
        self.open[observer, subject] = len(self.found)
        wrong = bool(self.up[subject]) and (observer, subject) not in self.undetected
        self.found.append([self.names[observer], self.names[subject], self.now, np.nan, wrong])
        if not wrong:
            self.undetected.discard((observer, subject))
            after = float(self.now - self.crashed[subject])
            self.detections.setdefault((observer, subject), []).append(after)

    def make_correct(self, observer: int, subject: int) -> None:
        """End the false suspicion of a subject that has just crashed, and continue it as a correct one."""
        if (row := self.found[self.open[observer, subject]])[4]:
            row[3], self.open[observer, subject] = self.now, len(self.found)
            self.found.append([self.names[observer], self.names[subject], self.now, np.nan, False])

    def end(self, observer: int, subject: int) -> None:
        self.accumulate(observer, subject)
        self.suspects[observer, subject] = False
        if (place := self.open.pop((observer, subject), None)) is not None:
            self.found[place][3] = self.now

    def quality(self, sent: int) -> Quality:
        suspicions = columns_of(
            {"observer": np.str_, "subject": np.str_, "start": float, "end": float, "wrong": bool}, self.found
        )
        crashes = columns_of({"node": np.str_, "start": float, "end": float}, self.downs)
        self.miss(self.undetected.copy())
        for observer in range(len(self.names)):
            self.accumulate(observer, slice(None))
        pairs = [(a, b) for a in self.nodes for b in self.nodes if a != b]
        mistakes = dict.fromkeys(pairs, 0)
        lasted = dict.fromkeys(pairs, 0.0)
        for observer, subject, start, end, wrong in self.found:
            pair = (self.numbers[observer], self.numbers[subject])
            if wrong and pair in mistakes:
                mistakes[pair] += 1
                lasted[pair] += (self.now if np.isnan(end) else end) - start
        with np.errstate(invalid="ignore"):
            right = 1 - self.wrong / self.watched
        table = {
            "observer": np.array([self.names[a] for a, _ in pairs], np.str_),
            "subject": np.array([self.names[b] for _, b in pairs], np.str_),
            "detection": np.array([np.mean(self.detections.get(it, [np.nan])) for it in pairs], float),
            "missed": np.array([self.missed[it] for it in pairs], np.int64),
            "mistakes": np.array([mistakes[it] for it in pairs], np.int64),
            "mistaken": np.array([lasted[it] for it in pairs], float),
            "right": np.array([right[it] for it in pairs], float),
        }
        messages = sent / len(self.nodes) / self.now if self.now else 0.0
        return Quality(table, suspicions, crashes, self.now, messages)
