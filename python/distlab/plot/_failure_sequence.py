"""The sequence diagram of a failure or a counterexample. Of one that is too large, it shows the last part."""

from __future__ import annotations

import base64
import html
import io
import math
import warnings
from typing import TYPE_CHECKING, Any

import numpy as np

from .._support._extras import MissingExtra, optional
from .._support._printable import printable
from ..errors import ParameterError
from ..experiments.excerpt import Excerpt
from ..experiments.swarms.failure import Failure
from ..exploring.counterexample import Counterexample
from .common import _style as style
from .sequences._fitting import draw_scene
from .sequences._following import operations_of
from .sequences._run import Run
from .sequences._scene import Scene
from .sequences._sequence import ROWS_READ, chosen_lanes, scene_of, sequence

if TYPE_CHECKING:
    from matplotlib.axes import Axes

FEW_ARROWS = 30
"""The number of messages up to which a failure is drawn with its heartbeats and other background."""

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
        run = Run(excerpt.source, excerpt.timers, excerpt.title)
        lanes = None if nodes is None else chosen_lanes(run, nodes)
        if (scene := _scene(run, excerpt, lanes, background=background)).steps:
            return draw_scene(scene, lanes, title, ax, style.pyplot().figure, keeps_end=True)
    return sequence(excerpt.source, follow, window, nodes, ax, title=title, background=background)


def counterexample_excerpt(counterexample: Counterexample) -> Excerpt:
    """Return all steps of a cluster's counterexample."""
    if not counterexample._is_cluster:
        allowed = "a cluster's counterexample: a specification has no messages, and plot() draws its states"
        raise ParameterError("cluster", counterexample, allowed)
    trace, system = counterexample._recorded_trace(), counterexample.system
    timeline = dict((trace._details or {}).get("timeline", {}))
    if timeline:
        timeline["roles"] = [system._role_names.get(role, role) for role in timeline["roles"]]
    of_system = system._timeline()
    facts = ("protocols", "given_names", "nodes", "hosts", "lanes")
    layout = {name: of_system[name] for name in facts if name in of_system}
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
        scene = _scene(Run(excerpt.source, excerpt.timers, excerpt.title), excerpt, None, background=False)
        if not scene.arrows:
            return None
        ax, file = draw_scene(scene, None, _title(excerpt), None, Figure, keeps_end=True), io.BytesIO()
        style.figure_of(ax).savefig(file, format="png", dpi=DPI, facecolor="white")
    return file.getvalue()


def image_html(excerpt: Excerpt) -> str:
    """Return the diagram as an inline image, or "" if there is none."""
    if (png := png_of(excerpt)) is None:
        return ""
    text = html.escape(f"Sequence diagram of the steps that lead to the violation. {_title(excerpt)}")
    return f'<img alt="{text}" style="max-width:100%" src="data:image/png;base64,{base64.b64encode(png).decode()}">'


def _title(excerpt: Excerpt) -> str:
    line = printable(excerpt.title.partition("\n")[0])
    return line if len(line) <= MAX_TITLE else line[:MAX_TITLE].partition(":")[0]  # the name of the violation


def _scene(run: Run, excerpt: Excerpt, lanes: list[str] | None, *, background: bool) -> Scene:
    """Return the scene of a verdict's operations if the trace has them, and otherwise that of the window."""
    lanes = lanes or chosen_lanes(run, None)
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
