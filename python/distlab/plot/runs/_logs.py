"""Plot of replicated logs as rows of boxes."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from ... import units
from ..._support._expect import FLAG, INTEGER, NONE, expect
from ...cluster import Cluster
from ...cluster.nodes.portrait import LOG_TAIL, TAIL, LogSummary
from ...errors import ParameterError, ParameterTypeError
from ..common import _arguments as given
from ..common import _style as style
from ..common._empty import nothing_to_draw
from ..common._text import literal_text

if TYPE_CHECKING:
    from matplotlib.axes import Axes

#: Colours for groups of entries, such as terms. Adjacent colours are distinct, also for colour-blind readers.
GROUPS = ("#8C8C8C", "#2BB389", "#CC79A7", "#56B4E9", "#D9C22E", "#5B4DB2", "#E08A5B")


@literal_text
def logs(
    source: Any,
    ax: Axes | None = None,
    *,
    first: int | None = None,
    last: int | None = None,
    words: bool = False,
    seed: int | None = None,
) -> Axes:
    """Plot the log of every node as a row of boxes with the terms of entries: figures 6 to 8 of the Raft paper.

    Filled boxes are entries that the node knows to be committed, and the others are dashed. A hatched box stands
    for the entries in a snapshot, and a triangle marks the last applied entry.

    Parameters
    ----------
    source : Cluster, or mapping of str to LogSummary or to sequence of int
        A cluster whose nodes have logs; or logs by the name of their row. A log may also be given as just the terms of
        its entries, which are then drawn as committed.
    ax : matplotlib.axes.Axes, optional
        The axes to draw on; by default those of a new figure.
    first, last : int, optional
        The first and the last index to draw. By default the end of the longest log, at most 400 entries.
    words : bool
        Whether to write the content of each entry below its term.
    seed : int, optional
        The seed of the run, for the caption.

    Returns
    -------
    matplotlib.axes.Axes
        ``ax``, or the new one.

    Raises
    ------
    ParameterError
        If there is no log, or ``first`` is after ``last``.
    ParameterTypeError
        If ``source`` has the wrong type.

    Examples
    --------
    >>> import distlab as dl
    >>> ax = dl.plot.logs({"leader": [1, 1, 1, 4, 4, 5, 5, 6, 6, 6], "(a)": [1, 1, 1, 4, 4, 5, 5, 6, 6]})
    >>> [it.get_text() for it in ax.get_yticklabels()]
    ['leader', '(a)']
    """
    expect(INTEGER, NONE, first=first, last=last)
    expect(FLAG, words=words)
    given.check_common(ax, seed)
    found = _logs_of(source)
    end = max(it.last for it in found.values()) if last is None else units.count(last, "last")
    begin = max(1, end - LOG_TAIL + 1) if first is None else units.count(first, "first")
    if begin > max(end, 1):
        raise ParameterError("first", first, f"an index up to {end}")
    if isinstance(source, Cluster):
        found = {name: _covering(source, name, log, begin, end) for name, log in found.items()}
    columns = max(end - begin + 1, 1)
    is_empty = all(it.last < begin for it in found.values())
    width = 6.4 if is_empty else min(max(1.2 + (0.8 if words else 0.36) * columns, 3.4), 16.0)
    ax = given.axes(ax, (width, 1.1 + 0.42 * len(found)))
    fontsize = (
        style.scaled(7) if words else min(max(0.5 * style.width(ax) / columns, style.scaled(7)), style.scaled(11))
    )
    for row, log in enumerate(found.values()):
        draw_boxes(ax, log, -row - 0.4, 0.8, (begin, end), lambda index: index - 0.5, words, fontsize)
        if begin <= log.applied <= end:
            ax.plot([log.applied], [-row - 0.49], "^", color=style.GREY, markersize=4, clip_on=False)
    ax.set(xlim=(begin - 0.6, max(end, begin) + 0.6), ylim=(0.5 - len(found), 0.5), xlabel="log index")
    ax.set_yticks([-row for row in range(len(found))], list(found))
    ax.set_xticks(range(begin, end + 1, max(1, columns // 20)))
    ax.tick_params(length=0)
    ax.spines[:].set_visible(False)
    has_dashes = any(max(log.committed + 1, log.first, begin) <= min(log.last, end) for log in found.values())
    keys = ["dashed: not known to that node as committed"] if has_dashes else []
    keys += ["triangle: last applied"] if any(begin <= log.applied <= end for log in found.values()) else []
    style.caption(ax, style.seed_text(seed), remarks=keys)
    if is_empty:
        nothing_to_draw(ax, f"No log has an entry at index {begin} or later. Run the cluster, and send it requests.")
    return ax


def _logs_of(source: Any) -> dict[str, LogSummary]:
    """Return each log by its name. Those of a cluster may have only their last entries."""
    if isinstance(source, Cluster):
        summaries = {name: source._shown_summary(name, TAIL).log for name in source.nodes}
        found = {name: log for name, log in summaries.items() if log is not None}
    elif isinstance(source, Mapping):
        found = {str(name): _log_of(it) for name, it in source.items()}
    else:
        raise ParameterTypeError("source", source, "a cluster, or a mapping of names to logs")
    if not found:
        allowed = "a cluster whose nodes have logs with terms, or the terms of your own logs, as in {'n0': [1, 1, 2]}"
        raise ParameterError("source", source, allowed)
    return found


def _covering(cluster: Cluster, node: str, tail: LogSummary, begin: int, end: int) -> LogSummary:
    """Return a node's log with its entries from ``begin`` to ``end``. They are read if they are not in its ``tail``."""
    if tail.start <= max(begin, tail.first):
        return tail
    wanted = slice(max(begin - tail.first, 0), max(end + 1 - tail.first, 0))
    return cluster._shown_summary(node, wanted).log or tail


def _log_of(given: Any) -> LogSummary:
    if isinstance(given, LogSummary):
        return given
    if isinstance(given, str | bytes) or not isinstance(given, Sequence):
        raise ParameterTypeError("source", given, "a LogSummary, or the terms of its entries")
    terms = [units.count(it, "term", least=0) for it in given]
    return LogSummary([(term, "") for term in terms], committed=len(terms))


def draw_boxes(
    ax: Axes,
    log: LogSummary,
    y: float,
    size: float,
    window: tuple[int, int],
    x: Callable[[int], float],
    words: bool = False,
    fontsize: float | None = None,
) -> None:
    """Draw one log as a row of boxes with its lower edge at ``y``. ``x`` maps an index to its box's left edge."""
    from matplotlib.patches import Rectangle

    first, last = window
    pitch = x(2) - x(1)
    if log.first > first:
        width = x(min(log.first, last + 1)) - x(first)
        ax.add_patch(Rectangle((x(first), y), width, size, facecolor="white", edgecolor=style.GREY, hatch="////"))
    for index in range(max(log.start, first), min(log.last, last) + 1):
        group, content = log.entries[index - log.start]
        colour, committed = GROUPS[group % len(GROUPS)], index <= log.committed
        appearance: dict[str, Any] = {
            "facecolor": colour if committed else "white",
            "edgecolor": colour,
            "linewidth": 1.3,
        }
        dashes: dict[str, Any] = {} if committed else {"linestyle": (0, (2, 1.5))}
        ax.add_patch(Rectangle((x(index) + 0.06 * pitch, y), 0.88 * pitch, size, zorder=3, **appearance, **dashes))
        middle, text = (x(index) + pitch / 2, y + size / 2), str(group)
        if words:
            text = f"{text}\n{log.words(content)}"
        ink = style.ink_on(appearance["facecolor"])
        style.centred(ax, *middle, text, color=ink, fontsize=fontsize or style.scaled(8), zorder=4)
