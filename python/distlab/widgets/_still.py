"""Draws the still image of a player from its recordings: a sequence diagram of each branch, or a pool's queues."""

from __future__ import annotations

import json
import math
from collections import Counter
from collections.abc import Sequence
from itertools import pairwise
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np

from ..plot.common import _style as style
from ..plot.common._text import literal_text
from ..plot.runs._run import Run
from ..plot.sequences._drawing import LINE, NOTE, PADDING
from ..plot.sequences._fitting import MAX_WIDTH, _drawn, laid_out
from ..plot.sequences._scene import Step
from ..plot.sequences._sheet import Sheet
from ._recording import Recording
from ._stills.scene import scene_of
from ._systems import pool

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure

MAX_BRANCHES = 3

CAPTION_WIDTH = 130.0
"""The width in points of the margin for the captions of a script."""

POOL_SIZE = (10.0, 4.4)
"""The width and height of a pool's image, in inches."""

MAX_QUEUES = 8

STATUSES = (("ok", ".", style.GREY), ("failed", "x", style.VERMILLION), ("outcome unknown", "+", style.BLUE))
"""The label, marker and colour of a response, by the code of its status."""

RING_SIZE, NOTICE_SIZE, REMARK_HEIGHT = (190.0, 340.0), (330.0, 70.0), 30.0
"""The room in points for a hash ring, for a branch without events, and for the text below the image."""


class Course(NamedTuple):
    """A branch from the start of the player: its recordings, each with the last position that belongs to the branch."""

    title: str
    parts: list[tuple[Recording, int]]

    @property
    def own(self) -> Recording:
        """The recording of the branch itself."""
        return self.parts[-1][0]


@literal_text
def draw(courses: Sequence[Course], remark: str) -> Axes:
    """Draw the first branches on a new figure, and return one of its axes."""
    shown, first = courses[:MAX_BRANCHES], courses[0].own
    if len(courses) > len(shown):
        remark = f"The first {len(shown)} of {len(courses)} branches. {remark}"
    if pool.is_pool(first.cluster):
        figure = style.figure(POOL_SIZE)
        panels = figure.subplots(2, len(shown), sharex=True, sharey="row", squeeze=False)
        _draw_queues(panels[0], [_requests_held(course) for course in shown])
        for course, (queues, latencies) in zip(shown, panels.T, strict=True):
            _draw_pool(style.axes(queues), style.axes(latencies), course)
    else:
        figure = _draw_sequences(shown, REMARK_HEIGHT if remark else 0)
    if remark:
        figure.supxlabel(remark, fontsize=style.scaled(9), wrap=True)
    ax: Axes = figure.axes[0]
    return ax


def _draw_sequences(courses: Sequence[Course], footer: float) -> Figure:
    """Return a figure with the diagrams side by side or, if they are too wide for that, one below the other."""
    sheets, rings = _sheets(courses), courses[0].own.rings()
    sizes = np.array([(sheet.width, sheet.height) if sheet else NOTICE_SIZE for sheet in sheets])
    ring_size = RING_SIZE if rings else (0, 0)
    direction = (1, 0) if sizes[:, 0].sum() + ring_size[0] <= MAX_WIDTH else (0, 1)
    corners = (sizes.cumsum(axis=0) - sizes) * direction
    right, bottom = (corners + sizes).max(axis=0)
    total = np.array([right + ring_size[0], max(bottom, ring_size[1]) + footer])
    figure = style.figure(tuple(total / 72))
    figure.set_layout_engine("none")

    def add_axes(corner: Any, size: Any) -> Axes:
        (left, top), (width, height) = corner / total, size / total
        return figure.add_axes((left, 1 - top - height, width, height))

    for course, sheet, ax in zip(courses, sheets, map(add_axes, corners, sizes), strict=True):
        if sheet:
            _drawn(sheet, ax)
        else:
            ax.set_axis_off()
            style.notice(ax, f"{course.title}: no event".removeprefix(": "))
    if rings:
        _draw_ring(add_axes((right + 15, 20), np.subtract(RING_SIZE, (30, 20))), rings[-1])
    return figure


def _sheets(courses: Sequence[Course]) -> list[Sheet | None]:
    """Lay out each branch that has an event. Its nodes keep the order of the previous one, unless it adds some."""
    sheets, order = list[Sheet | None](), list[str]()
    for course in courses:
        scene, captions = scene_of(course.own, course.parts[0][0])
        active = {*(step.lane for step in scene.steps if step.lane), *(arrow.to for arrow in scene.arrows)}
        if not active:
            sheets.append(None)
            continue
        sheet = laid_out(scene, order if active.issubset(order) else None, course.title).sheet
        _write_captions(sheet, {step: text for step, text in captions.items() if step in sheet.y})
        sheets.append(sheet)
        order = list(sheet.x)
    return sheets


def _write_captions(sheet: Sheet, captions: dict[Step, str]) -> None:
    """Write each caption in a new margin, below a plain line that replaces the red one of its step."""
    left, tops = sheet.width, [sheet.y[step] for step in captions]
    sheet.width += (CAPTION_WIDTH + PADDING) * bool(captions)
    for lines in sheet.lines.values():
        for index, ((start, *_, end), *_) in enumerate(lines):
            if start[1] == end[1] and start[1] in tops and end[0] > max(sheet.x.values()):
                lines[index] = [start, (sheet.width - PADDING, end[1])], LINE, 0.6, ":"
    for caption, (top, bottom) in zip(captions.values(), pairwise([*tops, sheet.height]), strict=True):
        text = NOTE.wrapped(caption, CAPTION_WIDTH)
        while NOTE.height(text) + 3 > bottom - top and "\n" in text:
            text = text.rpartition("\n")[0] + "\N{HORIZONTAL ELLIPSIS}"
        sheet.write(text, (left + NOTE.width(text) / 2, top + 3 + NOTE.height(text) / 2, 0, 0), NOTE, toward=0)


def _requests_held(course: Course) -> dict[str, Any]:
    """Return for each node a row of times in seconds, and a row with the number of its requests from each time on."""
    states, names = [json.loads(state) for state in course.own.tables.states], course.own.cluster._view.names
    held: dict[str, list[tuple[float, int]]] = {}
    for recording, last in course.parts:
        for position, node, state in recording._states:
            if position <= last:
                count = states[state]["waiting"] + states[state]["serving"]
                held.setdefault(names[node], []).append((recording.time_ns(position) / 1e9, count))
    return {name: np.transpose([*points, (course.own.end_ns / 1e9, points[-1][1])]) for name, points in held.items()}


def _draw_queues(panels: Sequence[Axes], branches: Sequence[dict[str, Any]]) -> None:
    """Draw the requests of the fullest nodes in a row each. All rows and branches have the same scale."""
    peaks = Counter[str]()
    for held in branches:
        peaks |= Counter({name: int(counts.max()) for name, (_, counts) in held.items()})
    fullest, highest = dict(peaks.most_common(MAX_QUEUES)), max(peaks.values(), default=1)
    bases = {name: -1.25 * highest * row for row, name in enumerate(name for name in peaks if name in fullest)}
    for ax, held in zip(panels, branches, strict=True):
        for name in (name for name in bases if name in held):
            (time, counts), base = held[name], bases[name]
            ax.fill_between(time, base, base + counts, step="post", color=style.SKY, linewidth=0)
            ax.step(time, base + counts, where="post", color=style.BLUE, linewidth=0.6, label=name)
    panels[0].set_yticks(list(bases.values()), list(bases))
    choice = f"\n(fullest {len(bases)} of {len(peaks):,})" if len(peaks) > len(bases) else ""
    panels[0].set_ylabel(f"requests held,\n0 to {highest:,} in each row{choice}")


def _draw_pool(queues: Axes, latencies: Axes, course: Course) -> None:
    """Draw the latency of each response, and the faults of the branch above them."""
    found = pool.responses(course.own.cluster, course.parts[0][0].start_ns)
    for status, (label, marker, colour) in enumerate(STATUSES):
        if (chosen := found.status == status).any():
            latencies.plot(found.time[chosen], 1e3 * found.latency[chosen], marker, color=colour, ms=4, label=label)
    if len(sent := found.unanswered):
        end = course.own.cluster._now
        latencies.plot([end] * len(sent), 1e3 * (end - sent), "^", color=style.BLACK, ms=3, label="no response yet")
    style.shade_faults(queues, Run.of_faults(course.own.cluster).faults(course.own.cluster._now))
    pad = style.scaled(6 + 9 * min(len(queues.texts), 3))  # clears the labels of faults
    queues.set_title(course.title, loc="left", fontsize=style.scaled(10), pad=pad)
    style.legend(latencies, loc="lower left", bbox_to_anchor=(0, 1), ncols=2, borderaxespad=0)
    latencies.set(xlabel="time (s)", ylabel="latency (ms)")
    for ax in (queues, latencies):
        if len(course.parts) > 1:
            ax.axvline(course.own.start_ns / 1e9, color=style.GREY, linestyle=":")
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
        ax.text(0.85 * x, 0.8 * y, key[:12], ha="right" if x > 0 else "left", va="center", fontsize=style.scaled(8))
    replicas = [f"{key[:12]} is on {', '.join(nodes)}" for key, _, nodes in ring["keys"]]
    ax.set_title("\n".join(["hash ring", *replicas]), fontsize=style.scaled(9))
    ax.set(aspect="equal", xlim=(-1.15, 1.15), ylim=(-1.15, 1.15))
    ax.set_axis_off()
    style.legend(ax, loc="upper center", bbox_to_anchor=(0.5, 0), ncols=3, handlelength=1)
