"""The sequence diagram of a failure or a counterexample. Of one that is too large, it shows the last part."""

from __future__ import annotations

import base64
import html
import io
import math
import warnings
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

import numpy as np

from .._support._extras import MissingExtra, optional
from .._support._printable import printable
from ..errors import ParameterError
from ..experiments.excerpt import Excerpt
from ..experiments.swarms.failure import Failure
from ..exploring.counterexample import Counterexample
from .common import _style as style
from .common._text import literal_text
from .sequences._drawing import Diagram
from .sequences._following import operations_of
from .sequences._run import Run
from .sequences._scene import Scene, Step
from .sequences._sequence import (
    FIRST_ARROWS,
    MAX_WIDTH,
    MIN_ARROWS,
    MIN_SCALE,
    ROWS_READ,
    ZOOMS,
    _chosen_lanes,
    _set_lanes,
    scene_of,
    sequence,
)
from .sequences._sheet import Sheet
from .sequences._subject import _keep_only, outage_after

if TYPE_CHECKING:
    from matplotlib.axes import Axes

FEW_ARROWS = 30
"""The number of messages up to which a failure is drawn with its heartbeats and other background."""

MAX_LANES = 10
"""The number of lifelines beyond which a shorter part is drawn, so that none of the last steps lacks its node."""

MAX_TITLE = 300
"""The length of a title, in characters."""

DPI = 100


def sequence_of(
    failed: Failure | Counterexample,
    follow: Any,
    window: Any,
    nodes: Any,
    ax: Axes | None,
    title: str | None,
    *,
    background: bool,
) -> Axes:
    """Draw a failure for :func:`sequence`. ``follow`` and ``window`` choose from its whole run, as for any cluster."""
    if isinstance(failed, Counterexample):
        if window is not None:
            raise ParameterError("window", window, "None for a counterexample, whose steps have no times")
        excerpt = counterexample_excerpt(failed)
    else:
        story, told = failed._told()
        if told is None:
            raise ParameterError("cluster", failed.broken, "a failure whose run can be repeated", story.remark)
        excerpt = told
    title = _title(excerpt) if title is None else title
    if follow is None and window is None:
        room = (MAX_WIDTH, math.inf) if ax is None else (style.width(ax) / MIN_SCALE, style.height(ax) / MIN_SCALE)
        run = Run(excerpt.source)
        lanes = None if nodes is None else _chosen_lanes(run, nodes)
        if (scene := _scene(run, excerpt, lanes, background=background)).steps:
            sheet = _fitted_end(scene, lanes, title, room)
            return _drawn(sheet, ax or _axes_for(sheet, style.pyplot().figure))
    return sequence(excerpt.source, follow, window, nodes, ax, title=title, background=background)


def counterexample_excerpt(counterexample: Counterexample) -> Excerpt:
    """Return all steps of a cluster's counterexample."""
    if not counterexample._is_cluster:
        allowed = "a cluster's counterexample: a specification has no messages, and plot() draws its states"
        raise ParameterError("cluster", counterexample, allowed)
    trace, system = counterexample._recorded_trace(), counterexample.system
    timeline = dict((trace._details or {}).get("timeline", {}))
    if timeline:
        timeline["roles"] = [system._traits.role_names.get(role, role) for role in timeline["roles"]]
    of_system = system._timeline()
    layout = {name: of_system[name] for name in ("protocols", "nodes", "hosts", "lanes") if name in of_system}
    trace._timeline = timeline | layout
    assert counterexample._recording is not None
    begin = _first_cause(Run(trace), counterexample._recording[1][0] - trace.dropped)
    return Excerpt(trace, counterexample._headline(), (begin, math.inf))


def _first_cause(run: Run, row: int) -> float:
    """Return the time of a row, or of the first earlier message that arrives after it. It is 0 without such rows."""
    times, ids = run.trace.columns["time"], run.trace.columns["id"]
    is_later = np.arange(len(times)) >= row
    is_needed = is_later | (run.has_kind("send") & np.isin(ids, ids[is_later & run.has_kind("deliver", "drop")]))
    return float(times[is_needed].min()) if is_needed.any() else 0.0


def can_draw() -> bool:
    """Return whether matplotlib is installed."""
    try:
        optional("matplotlib.figure", "plot")
    except MissingExtra:
        return False
    return True


def png_of(excerpt: Excerpt) -> bytes | None:
    """Return the diagram as a PNG file; None without matplotlib or messages. It uses neither pyplot nor a backend."""
    if not can_draw():
        return None
    from matplotlib.figure import Figure

    with warnings.catch_warnings(action="ignore"):  # the caption says what the trace lacks
        scene = _scene(Run(excerpt.source), excerpt, None, background=False)
        if not scene.arrows:
            return None
        sheet, file = _fitted_end(scene, None, _title(excerpt), (MAX_WIDTH, math.inf)), io.BytesIO()
        style.figure_of(_drawn(sheet, _axes_for(sheet, Figure))).savefig(file, format="png", dpi=DPI, facecolor="white")
    return file.getvalue()


def image_html(excerpt: Excerpt) -> str:
    """Return the diagram as an inline image, or "" if there is none."""
    if (png := png_of(excerpt)) is None:
        return ""
    text = html.escape(f"Sequence diagram of the steps that lead to the violation. {_title(excerpt)}")
    return f'<img alt="{text}" style="max-width:100%" src="data:image/png;base64,{base64.b64encode(png).decode()}">'


def _title(excerpt: Excerpt) -> str:
    line = printable(excerpt.title.partition("\n")[0])
    return line if len(line) <= MAX_TITLE else f"{line[: MAX_TITLE - 3]}..."


def _scene(run: Run, excerpt: Excerpt, lanes: list[str] | None, *, background: bool) -> Scene:
    """Return the scene of a verdict's operations if the trace has them, and otherwise that of the window."""
    lanes = lanes or _chosen_lanes(run, None)
    if excerpt.verdict is not None and excerpt.verdict.counterexample:
        operations = operations_of(excerpt.verdict)
        end = float(np.nanmax([(op.invoked, op.completed) for op in operations]))
        if (scene := scene_of(run, operations, (0.0, end), lanes, background=background)).arrows:
            return scene
    if lanes is None and len(own := {run.lane_of(node) for node in excerpt.nodes if node in run.names}) > 1:
        lanes = list(own)
    if not run.is_timed:  # each step of a counterexample is needed
        return _end_of_window(run, excerpt.window, lanes, background=True)
    scene = _end_of_window(run, excerpt.window, lanes, background=True, rows=ROWS_READ[:1])
    last = scene.steps[-1].trigger if scene.steps and excerpt.ends_in_culprit else None
    is_short = len(scene.arrows) <= FEW_ARROWS and not scene.is_cut
    if background or is_short or (last is not None and last.label.background):
        return scene
    return _end_of_window(run, excerpt.window, lanes, background=False)


def _end_of_window(
    run: Run,
    window: tuple[float, float],
    lanes: list[str] | None,
    *,
    background: bool,
    rows: tuple[int, ...] = ROWS_READ[1::-1],
) -> Scene:
    """Return the scene of as many of a window's last rows as are read in full. ``is_cut`` means that it has others."""
    times = np.asarray(run.trace.columns["time"])
    first, last = int(np.searchsorted(times, window[0])), int(np.searchsorted(times, window[1], "right"))
    for count in rows:
        is_cut = last - first > count
        begin = min(float(np.nextafter(times[last - count], math.inf)), times[last - 1]) if is_cut else window[0]
        scene = scene_of(run, None, (begin, window[1]), lanes, background=background)
        if not scene.is_cut:
            break
    else:
        scene.remarks.append("The last instant has too many steps to read, and its later ones are missing.")
    scene.is_cut = is_cut
    return scene


def _fitted_end(scene: Scene, lanes: list[str] | None, title: str, room: tuple[float, float]) -> Sheet:
    """Return the sheet of the largest last part of a scene that fits into ``room`` with no text over another."""
    remarks = scene.remarks
    for _ in _shorter_ends(scene):
        advice = " Choose another with window= or follow=." if scene.is_timed else ""
        scene.remarks = [*remarks, *([f"This is only the last part.{advice}"] if scene.is_cut else [])]
        _set_lanes(scene, lanes, room[0])
        diagram = Diagram(scene, title, room[0])
        for zoom in ZOOMS:
            sheet = diagram.sheet(zoom)
            if not sheet.clashes or sheet.height > room[1]:
                break
        if not sheet.clashes and sheet.height <= room[1]:
            break
    return sheet


def _shorter_ends(scene: Scene) -> Iterator[None]:
    """Remove ever more of a scene's first steps, and yield whenever it is small enough to try."""
    count = min(sum(map(_size, scene.steps)), 2 * FIRST_ARROWS)
    while True:
        _keep_end(scene, count)
        lanes = {step.lane for step in scene.steps} | {arrow.to for arrow in scene.arrows}
        is_least = count * 2 // 3 < MIN_ARROWS
        if is_least or (len(lanes - {""}) <= MAX_LANES and len(scene.arrows) <= FIRST_ARROWS):
            yield
        if is_least:
            return
        count = count * 2 // 3


def _size(step: Step) -> int:
    return max(len(step.sent), step.received is None)


def _keep_end(scene: Scene, count: int) -> None:
    """Keep the last steps, with about this many messages or other events. The others become the initial conditions."""
    first = len(scene.steps)
    while first and count > 0:
        first -= 1
        count -= _size(scene.steps[first])
    for fold in scene.folds:  # a fold stands for its repetitions only as a whole
        if scene.steps.index(fold.first) < first <= scene.steps.index(fold.last):
            first = scene.steps.index(fold.first)
    if not first:
        return
    for step in scene.steps[:first]:
        scene.cut_off = scene.cut_off if step.cut_off is None else step.cut_off
        if (before := scene.lifelines.get(step.lane)) is not None:
            role, state = step.role or before.role, step.state or before.state
            outage = outage_after(step, before.outage)
            scene.lifelines[step.lane] = before._replace(role=role, state=state, outage=outage)
    scene.steps, scene.is_cut = scene.steps[first:], True
    scene.folds = [fold for fold in scene.folds if fold.first in scene.steps]
    _keep_only(scene.steps, set(scene.arrows), None)


def _axes_for(sheet: Sheet, new_figure: Any) -> Axes:
    ax: Axes = new_figure(figsize=(sheet.width / 72, sheet.height / 72)).add_axes((0, 0, 1, 1))
    return ax


@literal_text
def _drawn(sheet: Sheet, ax: Axes) -> Axes:
    width, height = style.width(ax), style.height(ax)
    scale = max(min(width / sheet.width, height / sheet.height, 1.0), MIN_SCALE)
    left = min((sheet.width - width / scale) / 2, 0.0)
    ax.set(xlim=(left, left + width / scale), ylim=(height / scale, 0), xticks=[], yticks=[])
    ax.set_axis_off()
    sheet.draw(ax, scale)
    return ax
