"""Plots of schedules: goroutines on processors, threads and tasks on cores."""

from __future__ import annotations

import textwrap
from typing import TYPE_CHECKING, Any

import numpy as np

from ...errors import ParameterError
from ...units import choice, number_text
from ..common import _arguments as given
from ..common import _style as style
from ..common._bars import entitle
from ..common._empty import nothing_to_draw
from ..common._text import literal_text

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from numpy.typing import NDArray

    from ...concurrency import Interleaving, TaskRun, Threads, Timeline

_ENDS = {
    "waits": (style.VERMILLION, "s", "blocks"),
    "sleeps": (style.SKY, "o", "sleeps"),
    "calls": (style.PURPLE, "^", "system call"),
    "yielded": (style.GREEN, ">", "yields"),
    "preempted": (style.ORANGE, "<", "preempted"),
    "ended": (style.BLACK, "|", "returns"),
    "exited": (style.BLACK, "X", "program exits"),
}
"""The color, marker and legend label for each reason why a goroutine stops running."""

_MAX_LABELS = 60
"""The maximum number of rows, and of labels inside bars; more would be unreadable."""

_MAX_STEPS = 30
"""The maximum number of steps in the plot of an interleaving."""


@literal_text
def goroutines(found: Timeline, ax: Axes | None = None, *, by: str | None = None, title: str | None = None) -> Axes:
    """Plot the scheduling timeline, with a row for each goroutine, processor, thread or core.

    With a row for each goroutine, a thin line shows when it is blocked or waiting for a processor.

    Parameters
    ----------
    found : Timeline
        From :attr:`distlab.Goroutines.timeline`.
    ax : matplotlib.axes.Axes, optional
        The axes to draw on; by default a new figure.
    by : {"goroutine", "processor", "thread", "core"}, optional
        The meaning of the rows; by default processors if there are several, and goroutines otherwise.
    title : str, optional
        The title of the axes.

    Returns
    -------
    matplotlib.axes.Axes
        The axes that were drawn on. If no simulated time passed, the horizontal axis counts scheduling turns instead of
        seconds.

    Examples
    --------
    >>> import distlab as dl
    >>> text = "func main() { go fmt.Println(1); time.Sleep(time.Second) }"
    >>> ax = dl.Goroutines(text).run().timeline.plot()
    >>> [label.get_text() for label in ax.get_yticklabels()]
    ['1 main', '2 fmt.Println']
    """
    from ...concurrency import Timeline

    given.instance(Timeline, found, "found")
    if by is None:
        by = "processor" if len(np.unique(found.processor)) > 1 else "goroutine"
    by = choice(by, "by", ("goroutine", "processor", "thread", "core"))
    title = given.optional_text(title, "title")
    if by == "core":
        return _cores(found, ax, title)
    rows = getattr(found, by)
    kinds = np.unique(rows)[:_MAX_LABELS]
    ax = given.axes(ax, (6.8, 1.1 + 0.3 * max(len(kinds), 1)))
    timeless = not len(found) or float(found.end.max()) == 0.0 or bool((found.why == "stepped").any())
    start, end = (found.first, found.last) if timeless else (found.start, found.end)
    span = float(end.max()) if len(found) else 1.0
    for row, kind in enumerate(kinds):
        in_row = rows == kind
        widths = np.maximum((end[in_row] - start[in_row]).astype(float), span / 400)
        colours = [style.PALETTE[int(it) % len(style.PALETTE)] for it in found.goroutine[in_row]]
        ax.broken_barh(
            list(zip(start[in_row].tolist(), widths.tolist(), strict=True)), (row - 0.32, 0.64), facecolors=colours
        )
        if by != "goroutine" and in_row.sum() <= _MAX_LABELS:
            for at, width, goroutine in zip(
                start[in_row].tolist(), widths.tolist(), found.goroutine[in_row], strict=True
            ):
                if width > span / 40:
                    middle = (at + width / 2, row)
                    style.write(ax, str(goroutine), middle, (0, 0), ha="center", va="center", color="white")
        if len(found) <= 2_000:
            level = row if by == "goroutine" else row - 0.43  # above the bar of the next goroutine
            _mark_ends(ax, level, end[in_row], found.why[in_row])
            if by == "goroutine":
                _pauses(ax, row, start[in_row], end[in_row], found.why[in_row], span)
    names = [_name(found, by, int(it)) for it in kinds]
    style.name_rows(ax, names)
    label = "steps" if (found.why == "stepped").any() else "turns (logical time)" if timeless else "time (s)"
    ax.set(xlabel=label, xlim=(0 if timeless else -span / 100, span * 1.02 or 1))
    style.legend(ax, loc="center left", bbox_to_anchor=(1.0, 0.5))
    if not len(found):
        nothing_to_draw(ax, "The timeline is empty: no goroutine has had a turn. Run the program first.")
    entitle(ax, title)
    return ax


def _mark_ends(ax: Axes, level: float, end: NDArray[Any], why: NDArray[np.str_]) -> None:
    """Mark the end of each turn of a row with the reason why its goroutine stopped."""
    for reason, (colour, mark, words) in _ENDS.items():
        if (ended := why == reason).any():
            options: dict[str, Any] = {"label": words} if _is_new_label(ax, words) else {}
            ax.plot(end[ended], np.full(int(ended.sum()), level), mark, color=colour, ms=5, mew=1, **options)


def _pauses(ax: Axes, row: int, start: NDArray[Any], end: NDArray[Any], why: NDArray[np.str_], span: float) -> None:
    """Draw a thin line over each interval in which a live goroutine does not run."""
    until = np.append(start[1:], span)
    paused = np.isin(why, ["waits", "sleeps", "calls", "yielded", "preempted"]) & (until > end)
    colours = [_ENDS[it][0] for it in why[paused].tolist()]
    ax.hlines(np.full(len(colours), row), end[paused], until[paused], colors=colours, linewidth=1.2, zorder=0.5)


def _is_new_label(ax: Axes, words: str) -> bool:
    return words not in ax.get_legend_handles_labels()[1]


def _name(found: Timeline, by: str, number: int) -> str:
    return f"{number} {found.functions.get(number, '')}".strip() if by == "goroutine" else f"{by} {number}"


def _cores(found: Timeline, ax: Axes | None, title: str | None) -> Axes:
    """Plot the time slices of threads, with a row for each core."""
    if not found.cores:
        raise ParameterError("by", "core", "'goroutine', 'processor' or 'thread'; 'core' needs cores= or others=")
    columns = found.cores
    kinds = np.unique(columns["core"])
    ax = given.axes(ax, (6.8, 1.1 + 0.3 * len(kinds)))
    for row, kind in enumerate(kinds):
        in_row = columns["core"] == kind
        start, end = columns["start"][in_row], columns["end"][in_row]
        threads = columns["thread"][in_row].tolist()
        colours = [style.PALE if it < 0 else style.PALETTE[it % len(style.PALETTE)] for it in threads]
        ax.broken_barh(
            list(zip(start.tolist(), (end - start).tolist(), strict=True)), (row - 0.36, 0.72), facecolors=colours
        )
    for thread in np.unique(columns["thread"])[:12].tolist():
        colour = style.PALE if thread < 0 else style.PALETTE[thread % len(style.PALETTE)]
        ax.plot([], [], "s", color=colour, label="other programs" if thread < 0 else f"thread {thread}")
    style.name_rows(ax, [f"core {it}" for it in kinds])
    ax.set(xlabel="time (s)", xlim=(0, max(float(columns["end"].max()), 1e-9)))
    style.legend(ax, loc="center left", bbox_to_anchor=(1.0, 0.5))
    entitle(ax, title)
    return ax


@literal_text
def interleaving(found: Interleaving, ax: Axes | None = None, *, title: str | None = None) -> Axes:
    r"""Plot which goroutine takes each step: a row for each goroutine, and a column for each step.

    Parameters
    ----------
    found : Interleaving
        The interleaving. Only its first 30 steps are drawn.
    ax : matplotlib.axes.Axes, optional
        The axes to draw on; by default a new figure.
    title : str, optional
        The title of the axes.

    Returns
    -------
    matplotlib.axes.Axes
        The axes that were drawn on.

    Examples
    --------
    >>> import distlab as dl
    >>> text = "func main() { n := 0; go func() { n = 1 }(); fmt.Println(n) }"
    >>> ax = dl.Goroutines(text).explore().outcomes["1\n", "exit"].plot()
    >>> [label.get_text() for label in ax.get_yticklabels()]
    ['1 main', '2 main.func1']
    """
    from ...concurrency import Interleaving

    given.instance(Interleaving, found, "found")
    title = given.optional_text(title, "title")
    steps = found.steps[:_MAX_STEPS]
    _, functions, output = found._described
    rows = {number: row for row, number in enumerate(sorted({it.goroutine for it in steps}))}
    ax = given.axes(ax, (min(1.4 + 0.75 * max(len(steps), 3), 13), 1.0 + 0.5 * max(len(rows), 1)))
    for column, step in enumerate(steps):
        row, colour = rows[step.goroutine], style.PALETTE[step.goroutine % len(style.PALETTE)]
        ax.broken_barh([(column + 0.53, 0.94)], (row - 0.42, 0.84), facecolors=colour if step.goroutine else style.GREY)
        words = step.what.replace(" ", "\n", 1)
        size = style.scaled(8 if len(steps) <= 15 else 7)  # the figure stops growing there
        style.write(ax, words, (column + 1, row), (0, 0), ha="center", va="center", color="white", fontsize=size)
    names = [f"{number} {functions.get(number, '')}".strip() if number else "timers" for number in rows]
    style.name_rows(ax, names)
    ax.set(xlabel="step", xlim=(0.5, max(len(steps), 1) + 0.5))
    ax.set_xticks(range(1, len(steps) + 1))
    ax.tick_params(length=0)
    if len(found) > len(steps):
        style.caption(ax, f"the first {len(steps)} of {len(found):,} steps")
    elif printed := textwrap.shorten(output, 60):
        style.caption(ax, f"output: {printed}")
    if not steps:
        nothing_to_draw(ax, "This interleaving has no steps: the program shares nothing between goroutines.")
    entitle(ax, title)
    return ax


@literal_text
def tasks(found: Threads, ax: Axes | None = None, *, title: str | None = None) -> Axes:
    """Plot a schedule of tasks as a Gantt chart, with a row for each core.

    Parameters
    ----------
    found : Threads
        The tasks and their schedule.
    ax : matplotlib.axes.Axes, optional
        The axes to draw on; by default a new figure.
    title : str, optional
        The title of the axes.

    Returns
    -------
    matplotlib.axes.Axes
        The axes that were drawn on.

    Examples
    --------
    >>> import distlab as dl
    >>> ax = dl.Threads({"A": [("cpu", 1)], "B": [("cpu", 2)]}, cores=2).plot()
    >>> [label.get_text() for label in ax.get_yticklabels()]
    ['core 0', 'core 1']
    """
    from ...concurrency import Threads

    given.instance(Threads, found, "found")
    title = given.optional_text(title, "title")
    ax = given.axes(ax, (6.4, 1.0 + 0.36 * found.cores))
    names = list(found.finish)
    colours = {name: style.PALETTE[at % len(style.PALETTE)] for at, name in enumerate(names)}
    by_core: dict[int, list[TaskRun]] = {}
    for run in found.runs:
        by_core.setdefault(run.core, []).append(run)
    for core, runs in by_core.items():
        bars = [(run.start, run.end - run.start) for run in runs]
        faces = [colours[run.task] for run in runs]
        ax.broken_barh(bars, (core - 0.36, 0.72), facecolors=faces, edgecolor="white")
    for run in found.runs if len(found.runs) <= _MAX_LABELS else ():
        middle = ((run.start + run.end) / 2, run.core)
        style.write(ax, run.task, middle, (0, 0), ha="center", va="center", color="white")
    style.name_rows(ax, [f"core {it}" for it in range(found.cores)])
    ax.set(xlabel="time (s)", xlim=(0, found.makespan or 1))
    style.caption(ax, f"{number_text(found.makespan)} s", f"{found.utilization:.0%} busy")
    if not found.runs:
        nothing_to_draw(ax, 'No task has used a core. Give the tasks steps such as ("cpu", "1s").')
    entitle(ax, title)
    return ax
