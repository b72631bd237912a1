"""Fits a scene into a figure. It makes room first, and draws a part only of a large run or on small axes."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Callable, Iterator
from itertools import chain, pairwise, product
from typing import TYPE_CHECKING, Any, NamedTuple

from ..._support._tables import counted
from ...errors._warn import warn
from ...errors.assumption import AssumptionWarning
from ..common import _style as style
from ..common._text import literal_text
from ._drawing import Diagram
from ._layout import MIN_GAP, untangled
from ._scene import PARTLY_CUT, Scene
from ._sheet import Sheet, font_scale
from ._subject import arranged, first_part, keep_end, without_lanes

if TYPE_CHECKING:
    from matplotlib.axes import Axes

MAX_ARROWS, FIRST_ARROWS, MIN_ARROWS = 150, 60, 2
"""The most messages of a diagram; the number in the first part of a larger run; and the least that is then drawn."""

MAX_WIDTH = 960.0
"""The width in points up to which the smallest text keeps 7 points when a notebook shrinks the figure to 12 inches."""

MIN_SCALE = 7 / 8
"""The factor by which a diagram may shrink to fit into the caller's axes."""

FEW_ARROWS, MAX_EVENTS = 40, 1_000
"""The number of messages up to which a run is drawn whole, unless it has more other events than an image can hold."""

ROOMS = (
    (1.0, 1.0),
    (1.3, 1.2),
    (1.6, 1.3),
    (1.3, 1.8),
    (2.0, 1.8),
    (2.8, 2.6),
    (1.0, 1.8),
    (0.85, 1.3),
    (0.7, 1.3),
    (0.55, 1.3),
)
"""The factors for the height and for the width that are tried in turn. The last ones are for low axes."""

MAX_LANES = 10
"""The number of lifelines beyond which a shorter part is drawn, so that none of the last steps lacks its node."""

Advice = Callable[[Scene], str] | None
"""Returns the remark on a part, whose counts are known only when its lifelines are chosen."""


class Layout(NamedTuple):
    """A finished sheet and the scene that it shows."""

    sheet: Sheet
    scene: Scene
    needed: tuple[float, float] | None = None
    """The width and height in points that the diagram needs, if the given size was too small."""


def laid_out(
    scene: Scene,
    lanes: list[str] | None = None,
    title: str = "",
    size: tuple[float, float] | None = None,
    *,
    keeps_end: bool = False,
) -> Layout:
    """Lay out a scene, within ``size`` points if that is given. It changes the scene, and creates no artists."""
    parts, remarks = _last_parts(scene) if keeps_end else _first_parts(scene, has_axes=bool(size)), scene.remarks
    part, advice = next(parts)

    def attempt(width: float, height: float) -> Sheet | None:
        part.remarks = [*remarks]
        _set_lanes(part, lanes, width, keeps_end=keeps_end)
        shaded = [*part.cut_off, *(group for step in part.steps for group in step.cut_off or ())]
        if PARTLY_CUT in remarks and set(part.lanes).isdisjoint(chain(*shaded)):
            part.remarks.remove(PARTLY_CUT)
        part.remarks += [advice(part)] if advice else []
        return _best_sheet(part, title, width, height)

    whole, scale = attempt(MAX_WIDTH, math.inf), font_scale()
    assert whole is not None
    needed, lane_count = (whole.width * scale, whole.height * scale), len(part.lanes)
    if size is None or (needed[0] <= size[0] and needed[1] <= size[1]):
        return Layout(whole, part)
    least = min(scale, MIN_SCALE)
    for unit in sorted({scale, max(scale * MIN_SCALE, least), (scale + least) / 2, least}, reverse=True):
        width, height = size[0] / unit, size[1] / unit
        sheet = attempt(width, height) if unit == least or _most_lanes(width) >= lane_count else None
        if (
            sheet
            and not sheet.clashes
            and (unit == least or _flaws(sheet) <= _flaws(whole) + 0.5 + (unit > 1) * len(part.arrows) / 4)
        ):
            is_cramped = (
                len(sheet.footnotes) > len(whole.footnotes) or sheet.crossed > whole.crossed + 3 + len(part.arrows) / 2
            )
            return Layout(sheet, part, needed if is_cramped or len(part.lanes) < lane_count else None)
    for part, advice in parts:  # noqa: B007
        if (sheet := attempt(width, height)) and not sheet.clashes:
            return Layout(sheet, part, needed)
    sheet = sheet or attempt(width, math.inf)
    assert sheet is not None
    return Layout(sheet, part, needed)


def _flaws(sheet: Sheet) -> float:
    closeness = sum(max(2 - (right - left) / MIN_GAP, 0) for left, right in pairwise(sheet.x.values()))
    return sheet.crossed + 1.5 * closeness + 5 * len(sheet.footnotes) + 50 * sheet.clashes


def _best_sheet(scene: Scene, title: str, width: float, height: float) -> Sheet | None:
    """Return the sheet with the best balance of flaws and size, or None if all are too high."""
    best, least = None, math.inf
    # A long diagram takes long to lay out, so it gets the first roomy sheet on which all texts have a place.
    is_long = len(scene.arrows) > 1.5 * FIRST_ARROWS and height == math.inf
    is_narrow = width < min(MAX_WIDTH, 150 * len(scene.lanes)) and len(scene.lanes) > 1
    for (zoom, spread), is_inward in product(ROOMS[3:] if is_long else ROOMS, (False, True)[: 1 + is_narrow]):
        if is_long and best and not best.clashes:
            break
        # Twice the height is worth it if that frees one label in nine. Given axes have their height anyway.
        price = (
            abs(zoom - 1) * max(sum(step.size for step in scene.steps) / 9, 1.2) * (1 if height == math.inf else 0.3)
        )
        price += 0.3 * is_inward
        if price >= least or (best and zoom <= 1 and height == math.inf):
            continue
        diagram = Diagram(scene, title, width, spread, is_inward=is_inward)
        sheet = diagram.sheet(zoom, height)
        if is_inward and sheet and sheet.footnotes:
            sheet = min(sheet, diagram.sheet(zoom, height, labels_first=True) or sheet, key=_flaws)
        if sheet and price + _flaws(sheet) < least:
            best, least = sheet, price + _flaws(sheet)
    return best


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
    if ax is not None:
        ax.set_axis_off()
        figure = style.figure_of(ax)
        if figure.axes == [ax] and (engine := figure.get_layout_engine()):
            engine.execute(figure)  # gives the axes the room of their ticks
        elif figure.axes == [ax] and _has_default_margins(ax):
            top = max(ax.get_position().y1, 1 - 0.3 * font_scale() / figure.get_figheight())  # leaves room for a title
            ax.set_position((0.01, 0.01, 0.98, (ax.get_position().y1 if ax.get_title() else top) - 0.01))
    size = None if ax is None else (style.width(ax), style.height(ax))
    sheet, _, needed = laid_out(scene, lanes, title, size, keeps_end=keeps_end)
    if needed:
        inches = " by ".join(f"{math.ceil(points / 7.2) / 10:g}" for points in needed)
        advice = "Pass larger axes or none, or choose a part with follow=, window= or nodes=."
        warn(
            AssumptionWarning,
            "small axes",
            f"ax is too small for the whole diagram, which needs axes of {inches} inches. {advice}",
        )
    if ax is None:
        unit = font_scale() / 72
        ax = new_figure(figsize=(sheet.width * unit, sheet.height * unit), layout="none").add_axes((0, 0, 1, 1))
    return _drawn(sheet, ax)


def _has_default_margins(ax: Axes) -> bool:
    """Return whether axes stand where ``subplots()`` puts them, with nothing in the figure's margins."""
    figure, settings = style.figure_of(ax), style.pyplot().rcParams
    usual = [settings[f"figure.subplot.{side}"] for side in ("left", "bottom", "right", "top")]
    return not (figure.texts or figure.legends) and all(map(math.isclose, ax.get_position().extents, usual))


@literal_text
def _drawn(sheet: Sheet, ax: Axes) -> Axes:
    width, height = style.width(ax), style.height(ax)
    scale = min(width / sheet.width, height / sheet.height, font_scale())
    left = (sheet.width - width / scale) / 2
    ax.set(xlim=(left, left + width / scale), ylim=(height / scale, 0), xticks=[], yticks=[], gid="sequence")
    ax.set_axis_off()
    sheet.draw(ax, scale)
    return ax


def _first_parts(scene: Scene, *, has_axes: bool) -> Iterator[tuple[Scene, Advice]]:
    """Yield a scene if it is small enough, and then ever shorter first parts, each with the advice for its caption."""
    total, count = len(scene.arrows), sum(step.size for step in scene.steps)
    delivered = {arrow for arrow in scene.arrows if arrow.target and not arrow.loss}

    def advice(part: Scene) -> str:
        share = "" if scene.is_cut else f" of {part.message_count + part.later_count:,}"
        until = f", up to {part.steps[-1].time / 1e6:,.1f} ms" if scene.is_timed else ""
        # Small axes have no room for advice, and get a warning.
        choice = " Choose another with follow=, window= or nodes=." * (not has_axes or count >= FIRST_ARROWS)
        late = sum(arrow.target is None and arrow in delivered for arrow in part.arrows)
        later = f" The rest of the run delivers {counted(late, 'message')} still in flight." if late else ""
        return f"This is only the first part: {part.message_count:,}{share} messages{until}.{later}{choice}"

    part = scene
    if total <= MAX_ARROWS and count <= (MAX_EVENTS if total <= FEW_ARROWS else 2 * MAX_ARROWS):
        yield part, advice if scene.is_cut else None
        count = count * 2 // 3
    count = min(count, FIRST_ARROWS)
    while count >= MIN_ARROWS:
        part = first_part(part, count)
        yield part, advice
        count = count * 3 // 4


def _last_parts(scene: Scene) -> Iterator[tuple[Scene, Advice]]:
    """Remove ever more of a scene's first steps, and yield it with its advice whenever it is small enough to try."""
    advice = "This is only the last part." + " Choose another with window= or follow=." * scene.is_timed
    most = MAX_EVENTS if len(scene.arrows) <= FEW_ARROWS else 2 * FIRST_ARROWS
    count, is_least = min(sum(step.size for step in scene.steps), most), False
    while not is_least:
        keep_end(scene, count)
        lanes = {step.lane for step in scene.steps} | {arrow.to for arrow in scene.arrows}
        count = count * 2 // 3
        is_least = count < MIN_ARROWS
        if is_least or (len(lanes - {""}) <= MAX_LANES and len(scene.arrows) <= FIRST_ARROWS):
            yield scene, (lambda _: advice) if scene.is_cut else None


def _most_lanes(width: float) -> int:
    """Return the number of lifelines that fit. A wide sheet leaves each more room."""
    return max(int(min((width - 85) / MIN_GAP + 1, width / 85 + 1.7)), 3)


def _set_lanes(scene: Scene, chosen: list[str] | None, width: float, *, keeps_end: bool) -> None:
    """Set the lifelines of a scene. Of too many, the busiest are kept, and those with which it begins or ends."""
    active = [*dict.fromkeys(lane for step in scene.steps for lane in (step.lane, *(arrow.to for arrow in step.sent)))]
    active += [lane for lane in scene.faulty if lane not in active]
    traffic = Counter(arrow.source.lane for arrow in scene.arrows)
    traffic.update(arrow.to for arrow in scene.arrows if not arrow.loss)
    outermost = scene.arrows[-1:] if keeps_end else scene.arrows[:1]
    needed = {lane for arrow in outermost for lane in (arrow.source.lane, arrow.to)}
    needed.update([scene.steps[-1].lane] if keeps_end else [])
    ranked = sorted(active, key=lambda lane: (lane not in needed, -traffic[lane]))
    lanes, most = chosen or [lane for lane in ranked if lane in scene.lifelines], _most_lanes(width)
    if len(lanes) > most:
        scene.remarks.append(f"Only {counted(most, 'node')} fit: choose others with nodes=.")
        kept = sorted(lanes, key=[*ranked, *lanes].index)[:most]
        lanes = [lane for lane in lanes if lane in kept]
    without_lanes(scene, {lane for lane in active if lane and lane not in lanes})
    scene.lanes = lanes if chosen else arranged(scene, (lane for lane in scene.lifelines if lane in lanes))
    scene.lanes = (scene.lanes if chosen else untangled(scene)) or list(scene.lifelines)[:most]
