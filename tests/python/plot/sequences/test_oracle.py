"""The trace is the oracle: all that a laid-out diagram shows of a busy run with faults is true."""

import math
import random
import re
from collections import Counter
from itertools import pairwise

import pytest

import distlab as dl
from distlab.measure.causes import causes_among
from distlab.plot.sequences import _attribution, _describing, _drawing, _reading
from distlab.plot.sequences._fitting import laid_out
from distlab.plot.sequences._run import Run
from distlab.plot.sequences._scene import Call
from distlab.plot.sequences._sequence import scene_of
from support.busy_runs import END, SYSTEMS, BusyRun
from support.catalogue import IGNORE_WARNINGS

pytestmark = IGNORE_WARNINGS

UNITS = {"s": 1, "ms": 1e-3, "us": 1e-6, "ns": 1e-9}

CHECKS = {"arrow", "cross", "tick", "bar", "wait", "shading", "count", "foreign", "own"}

MAINTENANCE = {
    "waits",
    "probe",
    "alive",
    "promise",
    "chosen",
    "state",
    "view_change",
    "new_view",
    "missed",
    "hand_off",
    "took",
}
"""The kinds of messages that may quote an operation without being a part of it."""


def number(text):
    return float(text.replace(",", ""))


def end_of(op):
    return math.inf if op["replied_ns"] is None else op["replied_ns"] / 1e9


class Picture:
    """A diagram with drawn options. ``checked`` counts the facts that were compared with the run."""

    def __init__(self, run, seed, checked):
        rng, cluster = random.Random(f"{run.name} {seed}"), run.cluster
        self.run, self.checked = run, checked
        self.op = rng.choice(run.operations) if run.operations and rng.random() < 0.7 else None
        times = [row["time"] for row in run.sends.values() if row["time"] >= run.begin][:150] or [run.begin]
        begin = max(rng.choice(times) - 1e-4, 0)
        self.window = (
            None
            if self.op and rng.random() < 0.8
            else (begin, begin + rng.uniform(0.001, 0.006) * (10 if self.op else 1))
        )
        lanes = list(dict.fromkeys(map(run.lane, cluster.trace.columns["names"])))
        self.nodes = rng.sample(lanes, min(len(lanes), 4)) if rng.random() < 0.2 else None
        size = (rng.uniform(240, 500), rng.uniform(220, 400)) if rng.random() < 0.15 else None
        followed = self.op and [dl.Op(cluster, self.op["id"])]
        self.scene = scene_of(Run(cluster), followed, self.window, self.nodes, background=rng.random() < 0.3)
        self.sheet = None
        self.chosen = [arrow.id for arrow in self.scene.arrows if arrow.to != arrow.source.lane]
        if self.scene.steps:
            self.sheet, self.scene, _ = laid_out(self.scene, self.nodes, size=size)
            self.caption = self.sheet.texts[-1][0].replace("\n", " ")
            self.arrows = {arrow: ends for arrow, ends in self.sheet.arrows.items() if arrow.to != arrow.source.lane}
            self.hides_nodes = self.nodes or "other nodes" in self.caption
            self.moments = []  # heights, each with its time by the trace

    def expect(self, check, holds, *details):
        self.checked[check] += 1
        assert holds, f"{check}: {details}"

    def check(self):
        self.checked["scene"] += 1
        self.check_arrows()
        self.check_bars()
        self.check_times()
        self.check_shading()
        self.check_cut_texts()
        self.check_counts()
        self.check_held()
        if self.op:
            self.check_owners()
            self.check_waits()
            self.check_bands()
            if not (self.window or self.hides_nodes or self.scene.folds or "first part" in self.caption):
                self.check_causes()

    def check_causes(self):
        """No node acts for an operation that has not reached it, and work after the response is not lost."""
        run, drawn = self.run, {arrow.id for arrow in self.arrows}
        for arrow in (arrow for arrow in self.arrows if arrow.owners and not arrow.label.background):
            sent, lane = run.sends[arrow.id], arrow.source.lane
            arrivals = (run.fates[id] for id in drawn if id in run.fates)
            is_reached = any(run.lane(row["node"]) == lane and row["time"] <= sent["time"] for row in arrivals)
            is_unknown = run.name.startswith("own") and "unattributed" in self.caption
            self.expect("cause", is_reached or lane == self.op["node"] or is_unknown, sent)
        for id in run.sends if run.name == "own race" else ():
            is_counted = re.search("unattributed|sent later", self.caption)
            self.expect("own", id in drawn or self.op["id"] not in run.owners[id] or is_counted, run.sends[id])

    def check_held(self):
        """A pool's server that has got a request, and has sent nothing since, has a bar."""
        for arrow in (arrow for arrow in self.arrows if arrow.kind == "forward" and "pool" in self.run.name):
            if arrow.target and not arrow.loss:
                since = self.run.fates[arrow.id]["time"]
                sends = (row for row in self.run.sends.values() if row["node"] == arrow.to)
                if not any(since <= row["time"] <= (self.window or (0, END))[1] for row in sends):
                    self.expect("held", any(bar.begin.lane == arrow.to for bar in self.sheet.bars), arrow.id)

    def check_waits(self):
        for wait in (wait for wait in self.scene.waits if re.match(r"held, \d.* until", wait.text)):
            begin, end = wait.begin.time / 1e9, wait.end.time / 1e9
            rows = [row for row in self.run.rows if begin < row["time"] <= end]
            rows = [row for row in rows if self.run.lane(row["node"]) == wait.begin.lane]
            senders = {self.run.lane(row["peer"]) for row in rows if row["kind"] == "deliver"} | {wait.begin.lane}
            self.expect("wait", wait.text.split()[-1] in senders, wait.text)
            self.expect("wait", end <= end_of(self.op) and not wait.begin.sent, wait.text)
            is_drawn = wait.end.trigger in self.sheet.arrows or wait.end not in self.sheet.y
            self.expect("wait", is_drawn or self.hides_nodes, wait.text)

    def check_bands(self):
        """A lifeline has the recorded state of its node from its first band on, and none of another operation."""
        run = Run(self.run.cluster)
        for lane in self.sheet.x:
            band, drawn = self.scene.lifelines[lane].state, {}
            for step in (step for step in self.scene.steps if step.lane == lane and step.kind != "earlier call"):
                band = step.state or band
                if band.text or drawn:
                    drawn[step.time] = re.sub(r"(holds back .*) \(.*", r"\1", band.text)
                if step.state and step.state.text and not run.vocabulary.words_of(lane).states_show_holders:
                    self.expect("band", all(call.number == self.op["id"] for call in step.owners), lane, band)
            for time, text in list(drawn.items())[:-1] if any(drawn.values()) else ():
                role = [("", 0), *(role for _, role in _describing._role_changes(run, 0, time)[lane])][-1]
                state = [None, *(state[3:] for state in run.states(time, time) if state[1] == lane)][-1]
                self.expect("band", text == _describing._lifeline(run, lane, role, state).state.text, lane, time, text)

    def marks(self, marker):
        return [point for look, points in self.sheet.marks.items() if look[0] == marker for point in points]

    def check_arrows(self):
        run, x = self.run, self.sheet.x
        heads = [corners[0] for areas in self.sheet.areas.values() for corners, *_ in areas if len(corners) == 3]
        for arrow, (start, end) in self.arrows.items():
            sent, fate = run.sends[arrow.id], run.fates.get(arrow.id, {"kind": None, "time": math.inf})
            source, goal = x[run.lane(sent["node"])], x[run.lane(sent["peer"])]
            self.expect("arrow", abs(start[0] - source) < 1 and 0 < (end[0] - source) / (goal - source) <= 1, sent)
            self.moments.append((start[1], sent["time"]))
            if end in self.marks("x"):
                self.expect("cross", fate["kind"] == "drop" and end not in heads, fate)
            elif end in heads:
                self.expect("arrow", fate["kind"] == "deliver" and abs(end[0] - goal) < 4, fate)
                height = start[1] + (end[1] - start[1]) * (goal - source) / (end[0] - source)
                self.moments.append((height, fate["time"]))
            else:
                self.expect("arrow", end in self.marks("o") and fate["time"] >= self.scene.steps[-1].time / 1e9, fate)

    def check_bars(self):
        last = max(self.sheet.y.values())
        for bar, ((x, top), (_, bottom)) in self.sheet.bars.items():
            if isinstance(bar, Call):
                op = self.run.cluster._view.operation(bar.number)
                called, replied = op["called_ns"] / 1e9, end_of(op)
                rows = [row for row in self.run.rows if row["kind"] == "crash" and row["node"] == op["node"]]
                ended = min([replied, *(row["time"] for row in rows if row["time"] >= called)])
                self.expect("bar", min(self.sheet.x, key=lambda lane: abs(self.sheet.x[lane] - x)) == op["node"], op)
                self.expect("bar", bottom <= last or ended >= self.scene.steps[-1].time / 1e9, op)
                self.moments += [(top, called), (bottom, ended)][: 1 + (bottom <= last)]
            elif bar.text and bottom <= last:
                # A bar through a pause states its parts.
                length = sum(float(part) * UNITS[unit] for part, unit in re.findall(r"([\d.]+) ([mun]?s)\b", bar.text))
                begin, end = bar.begin.time / 1e9, bar.end.time / 1e9
                self.expect("wait", math.isclose(length, end - begin, rel_tol=0.006), bar.text)
                self.moments += [(top, begin), (bottom, end)]

    def check_times(self):
        moments = sorted((round(y, 3), time) for y, time in self.moments)
        for upper, lower in pairwise(moments):
            self.expect("order", upper[1] <= lower[1] + 1e-9, upper, lower)
        for text, (_, height, *_), *_ in self.sheet.texts:
            if match := re.fullmatch(r"([\d,]+\.?(\d*)) (m?s)", text):
                tick, error = number(match[1]) * UNITS[match[3]], 0.501 * UNITS[match[3]] / 10 ** len(match[2])
                early = [time for y, time in moments if y > height - 1 and time < tick - error]
                late = [time for y, time in moments if y < height + 1 and time > tick + error]
                self.expect("tick", not early and not late, text, early, late)

    def check_shading(self):
        areas = [
            corners for areas in self.sheet.areas.values() for corners, colour, _ in areas if colour == _drawing.CUT_OFF
        ]
        for arrow, ((_, y), _) in self.arrows.items():
            time = self.run.sends[arrow.id]["time"]
            if any(since == time for since, _ in self.run.cuts):
                continue
            cuts = [links for since, links in self.run.cuts if since < time][-1]
            shaded = {
                lane
                for lane, x in self.sheet.x.items()
                for a, _, b, _ in areas
                if a[0] < x < b[0] and a[1] <= y <= b[1]
            }
            for link in (link for link in cuts if set(link) <= self.sheet.x.keys()):
                self.expect("shading", shaded.intersection(link), link, time)
            ends, fate = {arrow.source.lane, arrow.to}, self.run.fates.get(arrow.id)
            is_crossing = len(ends & shaded) == 1 and arrow.target and fate["kind"] == "deliver"
            if is_crossing and not any(time <= since <= fate["time"] for since, _ in self.run.cuts):
                self.expect("crossing", re.search("messages of .* cross|only some of its links", self.caption), fate)
            for lane in shaded:
                self.expect("shading", any(lane in link and not shaded.issuperset(link) for link in cuts), lane, time)

    def check_cut_texts(self):
        """Each link that a text calls cut is cut in the simulator."""
        texts = " | ".join(text for text, *_ in self.sheet.texts).replace("\n", " ")
        for step in (step for step in self.scene.steps if step.label == "isolate"):
            cuts = [links for since, links in self.run.cuts if since <= step.time / 1e9][-1]
            spared = [lane for lane in self.sheet.x if lane != step.lane and (step.lane, lane) not in cuts]
            if step.lane in self.sheet.x:
                claim = f"{step.lane} is cut off from all {'but' if spared else 'others'}"
                self.expect("cut", claim in texts, claim, spared)
        start = next((step.time for step in self.scene.steps if step.kind != "earlier call"), 0) / 1e9
        cuts = set().union(*(links for since, links in self.run.cuts if since <= start))
        side = r"(\{.*?\}|[\w.]*\w)"
        for sides in re.findall(f"links are cut (?:between|from) {side} (?:and|to) {side}", self.caption):
            sources, targets = (side.strip("{}").split(", ") for side in sides)
            for source in (source for source in sources if " " not in source):
                cut = {to for origin, to in cuts if origin == source}
                holds = int(targets[0].split()[0]) <= len(cut) if " " in targets[0] else cut.issuperset(targets)
                self.expect("cut", holds, sides, cut)

    def check_counts(self):
        run, steps = self.run, self.scene.steps
        counts = {
            what.strip(): number(count) for what, count in re.findall(r"([\w -]+) \(([\d,]+) messages?\)", self.caption)
        }
        counts.pop("sent earlier", None)
        counts.pop("sent later by timers", None)
        total = sum(counts.values()) + len(self.arrows)
        for fold in self.scene.folds:
            folded = steps[steps.index(fold.first) : steps.index(fold.last) + 1]
            total += (fold.count_ - 1) * sum(arrow.source in folded for arrow in self.arrows)
        if part := re.search(r"first part: ([\d,]+) of ([\d,]+)", self.caption):
            self.expect("count", number(part[1]) == total - sum(counts.values()), self.caption)
            total = sum(counts.values()) + number(part[2])
        begin, end = self.window or (0, END)
        begin = max(begin, self.op["called_ns"] / 1e9) if self.op else begin
        total -= sum(run.sends[id]["time"] < begin for id in self.chosen)  # these lead into the window
        times = [
            row["time"]
            for row in run.sends.values()
            if begin <= row["time"] <= end and run.lane(row["node"]) != run.lane(row["peer"])
        ]
        # The count of a followed operation ends with its last message, which may be at a hidden node.
        least = sum(time <= steps[-1].time / 1e9 for time in times) if self.op else len(times)
        is_exact = (
            self.op and self.op["replied_ns"] and not (self.window or part or self.hides_nodes or self.scene.folds)
        )
        self.expect(
            "count", least <= total <= (least if is_exact else len(times)), least, total, len(times), self.caption
        )

    def check_owners(self):
        run, op, drawn = self.run, self.op, {arrow.id for arrow in self.arrows}
        for id in (id for id in drawn if run.owners[id] and run.sends[id]["label"] not in MAINTENANCE):
            self.expect("foreign", op["id"] in run.owners[id], op["id"], run.owners[id], run.sends[id])
        begin, end = self.window or (0, END)
        replied = end_of(op)
        if "first part" in self.caption or self.scene.folds:
            return
        for id, row in run.sends.items():
            ends = {run.lane(row["node"]), run.lane(row["peer"])}
            is_in_view = ends <= self.sheet.x.keys() or not self.hides_nodes
            if (
                op["id"] in run.owners[id]
                and is_in_view
                and len(ends) == 2
                and begin <= row["time"] <= min(end, replied)
            ):
                # Of users' messages, the record proves only those that lead to the response.
                is_unproven = run.name.startswith("own") and (replied > end or run.has_duplicates)
                is_unproven |= run.name == "own race" and row["label"] == "done"  # that of the loser does not
                # That proof ends at the last of two queues.
                is_unproven |= run.name == "own proxy" and "worker" in ends and len(run.operations) > 8
                # Only its receiver records the operation of a call to users' nodes.
                is_unproven |= row["label"] == "call" and not any(
                    other["label"] == "called" and other["cause"] == id and other["time"] <= end for other in run.rows
                )
                is_unknown = is_unproven and "unattributed" in self.caption
                self.expect("own", id in drawn or is_unknown or row["label"] in MAINTENANCE, op["id"], row)


def check_scenes(name, seeds, count, faults=None):
    """Check some diagrams of each of some runs, and return the numbers of checked facts."""
    checked = Counter()
    for seed in seeds:
        run = BusyRun(name, seed, faults)
        for view in range(seed * count, (seed + 1) * count):
            print(f"Picture(BusyRun({name!r}, {seed}, {faults}), {view}, Counter()).check()")
            if (picture := Picture(run, view, checked)).sheet:
                picture.check()
    return checked


def test_diagrams_of_busy_runs_are_true():
    names = ("busy pool", "own lock", "busy>Raft")
    assert sum((check_scenes(name, [1], 3, faults=4) for name in names), Counter()).keys() >= CHECKS


@pytest.mark.thorough
def test_diagrams_with_clients_that_join_after_a_fault_are_true():
    assert check_scenes("Dynamo", [1, 3, 7, 9], 4, faults=4).keys() >= {"cut", "crossing"}


@pytest.mark.slow
@pytest.mark.parametrize("name", SYSTEMS)
def test_diagrams_of_every_system_are_true(name):
    assert check_scenes(name, range(3), 3).keys() >= {"tick", "count"}


def without_statements(trace, records, cluster):
    """Return the causes as if no handler had said which operations it serves."""
    marks = ([mark for mark in record.marks if mark[0] not in ("serves", "ends")] for record in records)
    silent = [record._replace(marks=own) for record, own in zip(records, marks, strict=True)]
    return causes_among(trace, silent, cluster)


def without_losses(reader, row):
    reader._arrive(row._replace(kind="deliver"))


@pytest.mark.thorough
@pytest.mark.parametrize(
    ("target", "name", "fault", "check"),
    [
        (_attribution, "causes_among", without_statements, "foreign|own"),
        (_reading._Reader, "_drop", without_losses, "arrow"),
        (_describing, "_cut_off", lambda *_: [], "shading"),
    ],
)
def test_a_planted_fault_is_found(target, name, fault, check, monkeypatch):
    monkeypatch.setattr(target, name, fault)
    with pytest.raises(AssertionError, match=f"^({check}):"):
        check_scenes("busy pool", range(6), 4, faults=4)
