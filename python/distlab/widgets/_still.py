"""Draws the still image of a player from its recordings: a space-time diagram of each branch, or a pool's queues."""

from __future__ import annotations

import json
import math
import textwrap
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np

from .. import units
from ..errors.vacuous import quietly
from ..plot.common import _style as style
from ..plot.common._records import NO_NODE
from ..plot.common._text import literal_text
from ..plot.diagrams._causality import KINDS as TRACE_KINDS
from ..plot.diagrams._spacetime import spacetime
from ._manual import BEAT, KINDS
from ._recording import LOST, Message, Recording
from ._systems import pool

if TYPE_CHECKING:
    from matplotlib.axes import Axes

MAX_BRANCHES, MAX_MESSAGES, MAX_LABELLED, MAX_CAPTIONS = 3, 130, 24, 6
"""The limits of an image: its branches, the messages of each, those with contents, and the captions of a script."""

WIDTH = 10.0


class Course(NamedTuple):
    """A branch from the start of the player: its recordings, each with the last position that belongs to the branch."""

    title: str
    parts: list[tuple[Recording, int]]

    @property
    def own(self) -> Recording:
        """The recording of the branch itself."""
        return self.parts[-1][0]


class Row(NamedTuple):
    """A row of a trace."""

    time_ns: int
    kind: str
    node: int
    peer: int
    id: int
    label: str
    message: Message | None = None


@literal_text
def draw(courses: Sequence[Course], remark: str) -> Axes:
    """Draw the first branches on a new figure, and return one of its axes."""
    shown, first = courses[:MAX_BRANCHES], courses[0].own
    figure = style.pyplot().figure(layout="constrained")
    if pool.is_pool(first.cluster):
        figure.set_size_inches(WIDTH, 4.4)
        grid = figure.subplots(2, len(shown), sharex=True, sharey="row", squeeze=False)
        for course, (queues, latencies) in zip(shown, grid.T, strict=True):
            _draw_pool(style.axes(queues), style.axes(latencies), course)
    else:
        rings = first.rings()
        heights = [min(max(1.4 + 0.42 * len(set(course.own._hosts())), 2.6), 7) for course in shown]
        heights[0] += 0.17 * min(len(first.captions), MAX_CAPTIONS)
        figure.set_size_inches(WIDTH + 2 * bool(rings), sum(heights))
        widths = [4, 1] if rings else [1]
        grid = figure.add_gridspec(len(shown), len(widths), height_ratios=heights, width_ratios=widths)
        for index, course in enumerate(shown):
            _draw_messages(figure.add_subplot(grid[index, 0]), course)
        if rings:
            _draw_ring(figure.add_subplot(grid[0, 1]), rings[-1])
    more = f"The first {len(shown)} of {len(courses)} branches. " if len(courses) > len(shown) else ""
    if more or remark:
        figure.supxlabel(more + remark, fontsize=style.SMALL + 1)
    ax: Axes = figure.axes[0]
    return ax


def _rows(course: Course) -> Iterator[Row]:
    labels, kinds = list(course.own.tables.labels), (*TRACE_KINDS, *KINDS)
    first = course.parts[0][0]
    for node, state in _states(first, 0):
        if not state["up"] or state["paused"]:
            yield Row(first.start_ns, "pause" if state["up"] else "crash", node, NO_NODE, 0, "")
    if json.loads(list(first.tables.cuts)[first._cuts[0][1]]):
        yield Row(first.start_ns, "fault", NO_NODE, NO_NODE, 0, "cut links")
    for recording, last in course.parts:
        for position, kind, node, label, *_ in recording._rows:
            if position <= last and kinds[kind] != "remark":
                actor = NO_NODE if node < 0 else node
                yield Row(recording.time_ns(position), kinds[kind], actor, NO_NODE, 0, labels[label])
        for message in recording._messages:
            source, target, about = message.source, message.target, (message.id, labels[message.label])
            if source == target:
                continue
            if message.begin <= last and (message.begin or recording is first):
                yield Row(message.sent_ns, "send", source, target, *about, message)
            if 0 <= message.fate <= last:
                fate = "drop" if message.state == LOST else "deliver"
                yield Row(recording.time_ns(message.fate), fate, target, source, *about)


def _states(recording: Recording, at: int) -> list[tuple[int, Any]]:
    states = list(recording.tables.states)
    return [(node, json.loads(states[state])) for position, node, state in recording._states if position == at]


def _excerpt(rows: list[Row], course: Course) -> tuple[int, int]:
    """Return the times of the part to draw: all, or the messages around the start of the branch or the first fault."""
    sent = [row.time_ns for row in rows if row.message]
    if len(sent) <= MAX_MESSAGES:
        return rows[0].time_ns, rows[-1].time_ns
    faults = (row.time_ns for row in rows if row.kind in ("crash", "pause", "fault") and row.time_ns > sent[0])
    focus = course.own.start_ns if len(course.parts) > 1 else next(faults, 0)
    first = int(np.clip(np.searchsorted(sent, focus) - MAX_MESSAGES // 4, 0, len(sent) - MAX_MESSAGES))
    return sent[first] if first else rows[0].time_ns, sent[first + MAX_MESSAGES - 1]


def _longest_gap(rows: list[Row], span_ns: int) -> float:
    """Return the time to which idle periods are shortened, so that arrows keep a visible slope."""
    sent = {row.id: row.time_ns for row in rows if row.message}
    delays = [row.time_ns - sent[row.id] for row in rows if row.kind == "deliver" and row.id in sent]
    usual = float(np.median(delays)) if delays else 0.0
    return 2 * usual if 0 < 30 * usual < span_ns else math.inf


def _draw_messages(ax: Axes, course: Course) -> None:
    rows, cluster = sorted(_rows(course), key=lambda row: row.time_ns), course.own.cluster
    if not rows:
        style.notice(ax, f"{course.title}: no event")
        return
    begin, end = _excerpt(rows, course)
    times = np.unique([row.time_ns for row in rows])
    gaps, longest = np.diff(times, prepend=times[0]), math.inf if cluster.manual else _longest_gap(rows, end - begin)
    places = np.cumsum(np.minimum(gaps, longest)) / 1e9
    left, right = np.interp([begin, end], times, places)
    margin = 0.03 * (right - left) or 1e-3
    sends = [(row, row.message) for row in rows if row.message and begin <= row.time_ns <= end]
    names, total = cluster._world.names, sum(row.kind == "send" for row in rows)
    trace: dict[str, Any] = {name: [getattr(row, name) for row in rows] for name in Row._fields[1:-1]}
    trace |= {"time": np.interp([row.time_ns for row in rows], times, places) + margin, "names": names}
    if not cluster._traits.forks_by_replay:  # the packets of hosts would show only sequence numbers
        trace["payloads"] = {row.id: message.payload for row, message in sends if message.payload is not None}
    lanes = [name for name in names if cluster._host_of(name) == name]
    with quietly():
        window = (left, right + 2 * margin)
        spacetime(trace, window, ax, nodes=lanes, contents=len(sends) <= MAX_LABELLED, limit=len(rows))
    ticks = [int(np.searchsorted(times, begin))]
    while (tick := int(np.searchsorted(places, places[ticks[-1]] + 3.5 * margin))) < len(times) and times[tick] <= end:
        ticks.append(tick)
    ax.set_xticks(places[ticks] + margin, _tick_labels(times[ticks], is_manual=cluster.manual))
    label = "step" if cluster.manual else "time (s), idle periods shortened" if gaps.max() > longest else "time (s)"
    ax.set_xlabel(label + (f"; {len(sends):,} of {total:,} messages" if len(sends) < total else ""))
    steps = [row for row in rows if row.kind == "step" and begin <= row.time_ns <= end]
    captions = [f"step {math.ceil(row.time_ns / BEAT)}: {row.label[:100]}" for row in steps[:MAX_CAPTIONS]]
    script = "\n".join(captions) + " ..." * (len(steps) > MAX_CAPTIONS)
    ax.set_title(f"{course.title}\n{script}".strip(), loc="left", fontsize=style.SMALL + 2, pad=14)
    texts, legend = list(course.own.tables.texts), ax.get_legend()
    meanings = {row.label: texts[message.meaning] for row, message in sends if message.meaning}
    for text in legend.get_texts() if legend else ():
        if (kind := text.get_text()) in meanings:
            text.set_text(textwrap.fill(f"{kind}: {meanings[kind]}", 36))


def _tick_labels(times_ns: Any, *, is_manual: bool) -> list[str]:
    if is_manual:
        return [str(math.ceil(time / BEAT)) for time in times_ns]
    digits = min(10 - int(math.log10(np.diff(times_ns).min(initial=units.SECOND))), 9)
    return [np.format_float_positional(time / 1e9, digits, trim="-") for time in times_ns]


def _draw_pool(queues: Axes, latencies: Axes, course: Course) -> None:
    """Draw the requests in each server over time, and the latency of each response."""
    states, names = [json.loads(state) for state in course.own.tables.states], course.own.cluster._world.names
    held: dict[int, list[tuple[float, int]]] = {}
    for recording, last in course.parts:
        for position, node, state in recording._states:
            if position <= last:
                count = states[state]["waiting"] + states[state]["serving"]
                held.setdefault(node, []).append((recording.time_ns(position) / 1e9, count))
    peaks = {node: peak for node, points in held.items() if (peak := max(count for _, count in points))}
    fullest = sorted(sorted(peaks, key=lambda node: -peaks[node])[:6])
    for node in peaks:
        look: dict[str, Any] = {"color": style.PALE, "zorder": 1}
        if node in fullest:
            look = {"color": style.PALETTE[fullest.index(node)], "label": names[node]}
        time, counts = zip(*held[node], (course.own.end_ns / 1e9, held[node][-1][1]), strict=True)
        queues.step(time, counts, where="post", linewidth=1.1, **look)
    found = pool.responses(course.own.cluster, course.parts[0][0].start_ns)
    latencies.plot(found.time[~found.failed], 1e3 * found.latency[~found.failed], ".", color=style.GREY, markersize=4)
    if found.failed.any():
        failures = found.time[found.failed], 1e3 * found.latency[found.failed]
        latencies.plot(*failures, "x", color=style.VERMILLION, markersize=4, label="failed")
    if len(sent := found.unanswered):
        end = course.own.cluster.now
        latencies.plot([end] * len(sent), 1e3 * (end - sent), "^", color=style.BLACK, ms=3, label="no response yet")
    queues.set_title(course.title, loc="left", fontsize=style.SMALL + 2)
    queues.set(ylabel="requests held")
    latencies.set(xlabel="time (s)", ylabel="latency (ms)")
    for ax in (queues, latencies):
        if len(course.parts) > 1:
            ax.axvline(course.own.start_ns / 1e9, color=style.GREY, linestyle=":")
        style.legend(ax, loc="upper left", bbox_to_anchor=(0, 1), ncols=2)
        ax.label_outer()


def _draw_ring(ax: Axes, ring: dict[str, Any]) -> None:
    """Draw the ranges of a hash ring in the colours of their first owners, and mark the keys."""
    ends, owners = zip(*ring["ranges"], strict=True)
    turns = np.linspace(0, 1, 2_000)
    owner_at = np.asarray(owners)[np.searchsorted(ends, turns)]
    xs, ys = np.sin(math.tau * turns), np.cos(math.tau * turns)
    for index, name in enumerate(sorted(set(owners))):
        colour = style.PALETTE[index % len(style.PALETTE)]
        look: dict[str, Any] = {"linewidth": 8, "solid_capstyle": "butt", "label": name if index < 12 else None}
        ax.plot(np.where(owner_at == name, xs, np.nan), ys, color=colour, **look)
    for key, position, _ in ring["keys"]:
        x, y = math.sin(math.tau * position), math.cos(math.tau * position)
        ax.plot(x, y, "o", color=style.BLACK, markeredgecolor="white")
        ax.text(0.85 * x, 0.8 * y, key[:12], ha="right" if x > 0 else "left", va="center", fontsize=style.SMALL)
    replicas = [f"{key[:12]} is on {', '.join(nodes)}" for key, _, nodes in ring["keys"]]
    ax.set_title("\n".join(["hash ring", *replicas]), fontsize=style.SMALL + 1)
    ax.set(aspect="equal", xlim=(-1.15, 1.15), ylim=(-1.15, 1.15))
    ax.set_axis_off()
    style.legend(ax, loc="upper center", bbox_to_anchor=(0.5, 0), ncols=3, handlelength=1)
