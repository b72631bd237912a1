"""Fits a scene into a figure: whole if no text then covers another, and otherwise its first or its last part."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Any

from ...cluster.value_text import counted
from ..common import _style as style
from ..common._text import literal_text
from ._drawing import Diagram
from ._layout import MIN_GAP
from ._scene import Scene
from ._sheet import Sheet
from ._subject import arranged, first_part, keep_end, without_lanes

if TYPE_CHECKING:
    from matplotlib.axes import Axes

MAX_ARROWS, FIRST_ARROWS, MIN_ARROWS = 150, 60, 4
"""The most messages of a diagram; the number in the first part of a larger run; and the least that is then drawn."""

MAX_WIDTH = 960.0
"""The width in points up to which the smallest text keeps 7 points when a notebook shrinks the figure to 12 inches."""

MIN_SCALE = 7 / 8
"""The factor by which a diagram may shrink to fit into the caller's axes."""

ZOOMS = (1.0, 1.25, 1.55, 1.9, 2.4)

MAX_LANES = 10
"""The number of lifelines beyond which a shorter part is drawn, so that none of the last steps lacks its node."""


def draw_scene(
    scene: Scene,
    lanes: list[str] | None,
    title: str,
    ax: Axes | None,
    new_figure: Callable[..., Any],
    *,
    keeps_end: bool = False,
) -> Axes:
    """Draw as much of a scene as is legible, on ``ax`` or on a new figure of the size that it needs."""
    width, height = (MAX_WIDTH, math.inf) if ax is None else (style.width(ax) / MIN_SCALE, style.height(ax) / MIN_SCALE)
    remarks = scene.remarks
    for part, advice in _last_parts(scene) if keeps_end else _first_parts(scene, has_axes=ax is not None):
        part.remarks = [*remarks]
        _set_lanes(part, lanes, width)
        part.remarks += [advice] if advice else []
        diagram = Diagram(part, title, width)
        for zoom in ZOOMS:
            sheet = diagram.sheet(zoom)
            if not sheet.clashes or sheet.height > height:
                break
        if not sheet.clashes and sheet.height <= height:
            break
    if ax is None:
        ax = new_figure(figsize=(sheet.width / 72, sheet.height / 72)).add_axes((0, 0, 1, 1))
    return _drawn(sheet, ax)


@literal_text
def _drawn(sheet: Sheet, ax: Axes) -> Axes:
    width, height = style.width(ax), style.height(ax)
    scale = max(min(width / sheet.width, height / sheet.height, 1.0), MIN_SCALE)
    left = (sheet.width - width / scale) / 2
    ax.set(xlim=(left, left + width / scale), ylim=(height / scale, 0), xticks=[], yticks=[])
    ax.set_axis_off()
    sheet.draw(ax, scale)
    return ax


def _first_parts(scene: Scene, *, has_axes: bool) -> Iterator[tuple[Scene, str]]:
    """Yield a scene if it is small enough, and then ever shorter first parts, each with the advice for its caption."""
    total, count = len(scene.arrows), sum(step.size for step in scene.steps)

    def advice(part: Scene) -> str:
        share = "" if scene.is_cut else f" of {total:,}"
        until = f", up to {part.steps[-1].time / 1e9:,.6g} s" if scene.is_timed else ""
        choice = f"Choose another with follow=, window= or nodes={', or pass larger axes' * has_axes}."
        return f"This is only the first part: {len(part.arrows):,}{share} messages{until}. {choice}"

    part = scene
    if total <= MAX_ARROWS and count <= 2 * MAX_ARROWS:
        yield part, advice(part) if scene.is_cut else ""
        count = count * 2 // 3
    count = min(count, FIRST_ARROWS)
    while count >= MIN_ARROWS:
        part = first_part(part, count)
        yield part, advice(part)
        count = count * 2 // 3


def _last_parts(scene: Scene) -> Iterator[tuple[Scene, str]]:
    """Remove ever more of a scene's first steps, and yield it with its advice whenever it is small enough to try."""
    advice = "This is only the last part." + " Choose another with window= or follow=." * scene.is_timed
    count, is_least = min(sum(step.size for step in scene.steps), 2 * FIRST_ARROWS), False
    while not is_least:
        keep_end(scene, count)
        lanes = {step.lane for step in scene.steps} | {arrow.to for arrow in scene.arrows}
        count = count * 2 // 3
        is_least = count < MIN_ARROWS
        if is_least or (len(lanes - {""}) <= MAX_LANES and len(scene.arrows) <= FIRST_ARROWS):
            yield scene, advice if scene.is_cut else ""


def _set_lanes(scene: Scene, chosen: list[str] | None, width: float) -> None:
    """Set the lifelines of a scene. Of too many, the first that take part are kept."""
    active = [*dict.fromkeys(lane for step in scene.steps for lane in (step.lane, *(arrow.to for arrow in step.sent)))]
    active += [lane for lane in scene.faulty if lane not in active]
    busy = {
        lane for step in scene.steps if step.sent or step.begins for lane in (step.lane, *(a.to for a in step.sent))
    }
    lanes = chosen or sorted((lane for lane in active if lane in scene.lifelines), key=lambda lane: lane not in busy)
    most = max(int((width - 260) / (MIN_GAP + 6)) + 1, 3)
    if len(lanes) > most:
        scene.remarks.append(f"Only {counted(most, 'node')} fit: choose others with nodes=.")
        lanes = lanes[:most]
    without_lanes(scene, {lane for lane in active if lane and lane not in lanes})
    scene.lanes = lanes if chosen else arranged(scene, (lane for lane in scene.lifelines if lane in lanes))
    scene.lanes = scene.lanes or list(scene.lifelines)[:most]
