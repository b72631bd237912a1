"""Plots of histories and verdicts: operations as bars, cycles of transactions, and consistency models."""

from __future__ import annotations

import math
import re
import textwrap
from collections.abc import Collection, Mapping, Sequence
from typing import TYPE_CHECKING, Any, cast

import numpy as np

from ..._support._expect import LIST, MAPPING, NONE, expect, instance_of
from ...checkers.history import History, Operation
from ...checkers.verdict import Classification, Verdict
from ...errors import ParameterError
from ...measure.statuses import STATUS
from ...units import Duration
from ..common import _arguments as given
from ..common import _style as style
from ..common._empty import nothing_to_draw, outside_window
from ..common._sources import history_of, why_no_operations
from ..common._text import literal_text

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.text import Text

    from ...cluster import Cluster
    from ...cluster.workloads.workload import Load

LIMIT = 400
"""The maximum number of operations in a plot. A longer history needs a ``window``."""

_NEAR = 40
"""Number of operations drawn around a violation if there are more than ``LIMIT``."""

_FEW, _SLIVER = 5, 0.01
"""Up to this many operations of a violation are drawn in order if each takes less than this share of the time axis."""

_PER_LINE = 3
"""Number of transactions side by side below a cycle."""

_ELEMENTS = 4
"""Number of elements shown at the end of a long list that a transaction read, as in the reason of a verdict."""

_COLOUR = {"read": style.SKY, "txn": style.PURPLE, "acquire": style.ORANGE, "release": style.ORANGE}
_WRITE = "#9CD3BE"
_LETTER = {"read": "R", "r": "R", "write": "W", "w": "W", "acquire": "L", "release": "U"}
_RETURNING = ("read", "r", "dequeue", "pop")
"""Operation kinds that are labelled with their result instead of their argument."""

_EDGE = {
    "wr": style.GREEN,
    "ww": style.BLUE,
    "rw": style.VERMILLION,
    "session": style.GREY,
    "real-time": style.BLACK,
}


@literal_text
def history_intervals(
    history: History | Cluster | Load,
    ax: Axes | None = None,
    *,
    points: Mapping[int, Duration] | None = None,
    numbers: Mapping[int, int] | None = None,
    stuck: Collection[int] = (),
    window: tuple[Duration, Duration] | None = None,
    names: Mapping[int, str] | None = None,
) -> Axes:
    """Plot the operations of a history as bars, a lane for each process.

    Reads are blue, writes and other updates green, transactions purple. An operation that never completed fades out to
    the right. One that failed has a dashed outline.

    Parameters
    ----------
    history : History, Cluster or Load
        The operations.
    ax : matplotlib.axes.Axes, optional
        The axes to draw on; by default those of a new figure.
    points : mapping of int to duration, optional
        The linearization point of each operation, by row; drawn as a dot on its bar.
    numbers : mapping of int to int, optional
        The position of each operation in an order, by row; written before its name.
    stuck : collection of rows
        Rows of the operations to draw in red. If there are only a few operations, all too short to see, the axis then
        shows their order.
    window : (duration, duration), optional
        Draw only operations that overlap this time; all by default.
    names : mapping of int to str, optional
        A name for each operation, by row; written before it.

    Returns
    -------
    matplotlib.axes.Axes
        ``ax``, or the new one.

    Raises
    ------
    ParameterError
        If there are more than 400 operations to draw.

    Examples
    --------
    >>> import distlab as dl
    >>> ax = dl.plot.history_intervals(dl.History.parse("C1: W(x,1) | C2: R(x,0)"))
    >>> [label.get_text() for label in ax.get_yticklabels()]
    ['C1', 'C2']
    """
    source, history = history, cast(History, history_of(history))
    expect(instance_of(History), history=history)
    expect(MAPPING, NONE, points=points, numbers=numbers, names=names)
    expect(LIST, stuck=stuck)
    expect(LIST, NONE, window=window)
    given.check_common(ax)
    column = history.columns
    begin = np.asarray(column["invoked"], dtype=np.float64)
    end = np.asarray(column["completed"], dtype=np.float64)
    last = float(np.nanmax(np.concatenate([begin, end, [0.0]]))) if len(begin) else 1.0
    low, high = (float(begin.min(initial=last)), last) if window is None else given.window(window)
    dots = {row: style.seconds(it, "points") for row, it in (points or {}).items()}
    if dots:  # an unknown outcome may take effect after its client has given up
        is_info = np.asarray(column["status"]) == STATUS.index("info")
        end = np.where(is_info & (end < [dots.get(row, -np.inf) for row in range(len(end))]), np.nan, end)
    margin = 0.06 * (high - low or 1.0)
    rows = np.flatnonzero((begin <= high) & ~(end < low)).tolist()
    if len(rows) > LIMIT:
        raise ParameterError("window", window, f"a window with at most {LIMIT} operations (this one has {len(rows)})")
    lanes = list(dict.fromkeys(str(column["process"][i]) for i in rows))
    lanes.sort(key=_natural_key)
    ax = style.axes(ax, (7.2, 0.9 + 0.52 * (len(lanes) or 3)))
    ax.set(xlabel="time (s)", ylabel="process" if any(map(str.isdigit, lanes)) else ax.get_ylabel())
    if (
        len(stuck)
        and window is None
        and not dots
        and len(rows) <= _FEW
        and (end - begin < _SLIVER * (high - low)).all()
    ):
        begin, end = _in_order(ax, begin, end)
        low, high, margin = 0, end.max(initial=1), 0.2
    ax.set_xlim(low - margin, high + 2 * margin)
    for row in rows:
        lane = lanes.index(str(column["process"][row]))
        stop = end[row] if math.isfinite(end[row]) else high + 2 * margin
        _bar(ax, history[row], lane, (float(begin[row]), float(stop)), row in stuck)
        number = f"{numbers[row]} " if numbers and row in numbers else ""
        name = f"{names[row]}: " if names and row in names else ""
        text = number + name + short(history[row])
        _label(ax, text, lane, (float(begin[row]), float(stop)), row in stuck, row in dots)
        if row in dots:
            ax.plot([dots[row]] * 2, [lane - 0.25, lane + 0.25], color=style.BLACK, linewidth=1.2)
            ax.plot([dots[row]], [lane], "o", color=style.BLACK, markersize=4)
    style.name_rows(ax, lanes, has_spine=False)
    if not len(history):
        nothing_to_draw(ax, why_no_operations(source))
    elif not rows:
        nothing_to_draw(ax, outside_window((low, high), float(begin.min()), last, "operation"))
    return ax


def _in_order(ax: Axes, begin: Any, end: Any) -> tuple[Any, Any]:
    """Space the invocations and responses evenly on the x axis, and return their positions."""
    times = np.unique([begin, end])
    ax.set_xticks(range(len(times)), [f"{time:,.7g}" for time in times], fontsize=style.scaled(8))
    ax.set_xlabel("time (s), in order and not to scale")
    return np.searchsorted(times, begin), np.searchsorted(times, end)


def _natural_key(name: str) -> tuple[Any, ...]:
    """Return a sort key that compares embedded numbers by value, so that c2 sorts before c10."""
    return tuple((0, int(it), "") if it.isdigit() else (1, 0, it) for it in re.split(r"(\d+)", name) if it)


def short(op: Operation) -> str:
    """Return the short label of an operation, such as ``Wx1`` or ``Rx0``, with parentheses if it would be ambiguous.

    Examples
    --------
    >>> import distlab as dl
    >>> [short(it) for it in dl.History.parse("W(x,1) W(k3,27)")]
    ['Wx1', 'W(k3,27)']
    """
    if op.kind == "txn":
        return " ".join(_access(*access) for access in op.argument or ())
    word = _LETTER.get(op.kind, op.kind)
    value = op.result if op.kind in _RETURNING else op.argument
    if op.kind in ("read", "r") and value is None:
        value = "nil" if op.status == "ok" else "?"
    has_result = op.result is not None and op.status != "info" and op.kind not in _RETURNING
    is_echo = word == "W" and op.result == op.argument  # logs repeat the written value
    result = f"\N{RIGHTWARDS ARROW}{op.result}" if has_result and not is_echo else ""
    return _notation(word, op.key, value) + result


def _access(function: str, key: Any, value: Any) -> str:
    if isinstance(value, list | tuple) and len(value) > _ELEMENTS:
        value = "[\N{HORIZONTAL ELLIPSIS}, " + str(list(value[-_ELEMENTS:]))[1:]
    return _notation(function if function == "append" else function.upper(), key, value)


def _is_numeral(value: Any) -> bool:
    """Return whether a value is text that would look like a number without quotes."""
    return isinstance(value, str) and value.removeprefix("-").replace(".", "", 1).isdigit()


def _notation(word: str, *given: Any) -> str:
    parts = [f'"{it}"' if _is_numeral(it) else str(it) for it in given if it is not None]
    is_clear = len(word) == 1 and all(len(it) <= 2 and it != "[]" for it in parts)
    is_clear &= not any(it[-1:].isdigit() for it in parts[:-1])
    return word + ("".join(parts) if is_clear else f"({','.join(parts)})")


def _bar(ax: Axes, op: Operation, lane: int, span: tuple[float, float], stuck: bool) -> None:
    begin, end = span
    colour = style.VERMILLION if stuck else _COLOUR.get(op.kind, _WRITE)
    width = max(end - begin, 0.004 * (ax.get_xlim()[1] - ax.get_xlim()[0]))
    if op.status == "info":
        steps = 12
        for i in range(steps):
            ax.barh(lane, width / steps, 0.5, begin + i * width / steps, color=colour, alpha=0.85 * (1 - i / steps))
        return
    failed = op.status == "fail"
    ax.barh(
        lane,
        width,
        0.5,
        begin,
        facecolor="none" if failed else colour,
        edgecolor=style.GREY if failed else colour,
        alpha=1.0 if stuck or failed else 0.85,
        linestyle="--" if failed else "-",
        linewidth=1.0,
    )


def _label(ax: Axes, text: str, lane: int, span: tuple[float, float], stuck: bool, has_point: bool) -> None:
    """Write the label inside the bar if it fits and the bar has no linearization point, and above the bar otherwise."""
    left, right = ax.get_xlim()
    begin, end = span
    room = (end - begin) / (right - left) * style.characters(ax)
    inside = len(text) + 1 <= room and not has_point
    at = (begin + (end - begin) / 2, lane) if inside else (begin, lane - 0.27)
    colour = "white" if stuck and inside else style.VERMILLION if stuck else style.BLACK
    place = {"ha": "center", "va": "center"} if inside else {"ha": "left", "va": "bottom"}
    if (
        not inside
        and len(text) > (right - begin) / (right - left) * style.characters(ax)
        and begin > (left + right) / 2
    ):
        at, place = (right, lane - 0.27), {"ha": "right", "va": "bottom"}  # it would be clipped at the right edge
    style.write(ax, text, at, (0, 0), color=colour, clip_on=True, **place)


@literal_text
def verdict(verdict: Verdict, ax: Axes | None = None) -> Axes:
    """Plot the evidence for a verdict.

    For a linearizable history, the plot shows a linearization point for each operation. For other models that hold, it
    shows the position of each operation in the order that was found. For a violation, it shows the counterexample with
    the offending operation in red, or a cycle of transactions. If the counterexample has more than 400 operations, only
    those near the violation are drawn.

    Parameters
    ----------
    verdict : Verdict
        The result of checking a history.
    ax : matplotlib.axes.Axes, optional
        The axes to draw on; by default those of a new figure.

    Returns
    -------
    matplotlib.axes.Axes
        ``ax``, or the new one.

    Examples
    --------
    >>> import distlab as dl
    >>> ax = dl.History.parse("C1: W(x,1) | C2: R(x,1)").check("linearizable").plot()
    >>> ax.get_title(loc="left")
    'linearizable holds'
    """
    expect(instance_of(Verdict), verdict=verdict)
    given.check_common(ax)
    if verdict.edges and any(verdict.history[a].kind == "txn" for a, *_ in verdict.edges):
        return transaction_cycle(verdict, ax)
    if verdict.ok is False:
        rows = _shown_rows(verdict)
        names = {index: name for index, row in enumerate(rows) if "#" in (name := verdict._name(row))}
        stuck = [rows.index(row) for row in verdict.culprits[:1] if row in rows]
        ax = history_intervals(verdict.history.select(rows), ax, stuck=stuck, names=names)
    elif verdict.order is not None and verdict.model in ("linearizable", "strict-serializable"):
        ax = history_intervals(verdict.history, ax, points=_linearization_points(verdict.history, verdict.order))
    elif verdict.order is not None:
        places = {row: place + 1 for place, row in enumerate(verdict.order)}
        ax = history_intervals(verdict.history, ax, numbers=places)
    else:
        ax = history_intervals(verdict.history, ax)
    ax.set_title(verdict._headline, fontsize=style.scaled(10), loc="left")
    if verdict.reason:
        style.caption(ax, textwrap.fill(verdict.reason, 95))
    return ax


def _shown_rows(verdict: Verdict) -> list[int]:
    """Return the rows of the counterexample or the history; if they are many, the culprits and their neighbours."""
    rows = np.asarray(verdict.rows or range(len(verdict.history)), dtype=np.int64)
    if len(rows) <= LIMIT:
        return list(rows.tolist())
    begin = np.asarray(verdict.history.columns["invoked"], dtype=np.float64)
    distance = np.abs(begin[rows] - begin[verdict.culprits[0] if verdict.culprits else -1])
    near = rows[np.argsort(distance, kind="stable")[:_NEAR]]
    return sorted(list(dict.fromkeys([*verdict.culprits[:LIMIT], *near.tolist()]))[:LIMIT])


def _linearization_points(history: History, order: Sequence[int]) -> dict[int, float]:
    """Return a linearization point for each row, consistent with ``order`` and spaced apart where possible."""
    begin = np.asarray(history.columns["invoked"], dtype=np.float64)
    end = np.asarray(history.columns["completed"], dtype=np.float64)
    latest: dict[int, float] = {}
    bound = math.inf
    for row in reversed(order):
        bound = min(bound, end[row] if math.isfinite(end[row]) else math.inf)
        latest[row] = bound
    points: dict[int, float] = {}
    now = -math.inf
    for place, row in enumerate(order):
        now = max(now, begin[row])
        rest = order[place:]
        top = latest[row] if math.isfinite(latest[row]) else max(now, float(np.nanmax(np.append(end, begin))))
        crowd = sum(1 for other in rest if begin[other] <= top and latest[other] <= top) or 1
        now += (top - now) / (crowd + 1)
        points[row] = now
    return points


@literal_text
def transaction_cycle(verdict: Verdict, ax: Axes | None = None) -> Axes:
    """Plot the dependency cycle of a verdict: the transactions, and the kind of each dependency between them.

    Parameters
    ----------
    verdict : Verdict
        A verdict with a cycle.
    ax : matplotlib.axes.Axes, optional
        The axes to draw on; by default those of a new figure.

    Returns
    -------
    matplotlib.axes.Axes
        ``ax``, or the new one.

    Raises
    ------
    ParameterError
        If there is no cycle.

    Examples
    --------
    >>> import distlab as dl
    >>> verdict = dl.History.parse("[R(x,0) R(y,0) W(x,1)] | [R(x,0) R(y,0) W(y,1)]").check("serializable")
    >>> ax = dl.plot.transaction_cycle(verdict)
    >>> len(verdict.cycle)
    2
    """
    expect(instance_of(Verdict), verdict=verdict)
    given.check_common(ax)
    if not verdict.edges:
        raise ParameterError("verdict", verdict, "a verdict with a cycle")
    cycle = list(dict.fromkeys(row for a, b, *_ in verdict.edges for row in (a, b)))
    cited = verdict.rows or verdict.culprits
    others = [row for row in cited if row not in cycle]
    lines = math.ceil(len(others) / _PER_LINE)
    ax = style.axes(ax, (6.4, 3.4 + 0.9 * lines))
    angle = {row: math.pi / 2 - 2 * math.pi * i / len(cycle) for i, row in enumerate(cycle)}
    place = {row: (1.5 * math.cos(angle[row]), math.sin(angle[row])) for row in cycle}
    for i, row in enumerate(others):  # transactions that the cycle depends on go below it
        line, column = divmod(i, _PER_LINE)
        place[row] = (1.5 * (column - (min(len(others) - line * _PER_LINE, _PER_LINE) - 1) / 2), -1.8 - 0.8 * line)
    boxes = {row: _box(ax, verdict.history, row, at, row in cycle) for row, at in place.items()}
    for a, b, kind, _ in verdict.edges:
        _edge(ax, boxes[a], boxes[b], kind, bend=0.28 if len(cycle) == 2 else 0.12)
    ax.set(xlim=(-2.3, 2.3), ylim=(-1.35 - 0.8 * lines, 1.35))
    ax.set_axis_off()
    name = f": {verdict.anomaly}" if verdict.anomaly else ""
    ax.set_title(f"{verdict.model} fails{name}", fontsize=style.scaled(10), loc="left")
    key = ["Names are process#row."] if any("#" in str(verdict.history.native.name(row)) for row in place) else []
    key += ["The transactions below the cycle are evidence for its edges."] if others else []
    style.caption(ax, textwrap.fill(" ".join([verdict.reason, *key]), 95))
    return ax


def _box(ax: Axes, history: History, row: int, at: tuple[float, float], on_cycle: bool) -> Text:
    op = history[row]
    status = {"ok": "", "fail": " (aborted)", "info": " (unknown)"}[op.status]
    text = f"{history.native.name(row)}{status}\n" + textwrap.fill(short(op), 26)
    box = {"boxstyle": "round,pad=0.4", "facecolor": "white", "edgecolor": style.BLACK if on_cycle else style.GREY}
    return style.centred(ax, *at, text, bbox=box, zorder=3)


def _edge(ax: Axes, source: Text, target: Text, kind: str, bend: float) -> None:
    """Draw an arrow between the borders of two boxes. It is drawn after them, when their sizes are known."""
    colour = _EDGE.get(kind, style.BLACK)
    start, stop = source.get_position(), target.get_position()
    ends = {"patchA": source.get_bbox_patch(), "patchB": target.get_bbox_patch()}
    style.arrow(ax, start, stop, colour, gap=2, bend=bend, linewidth=1.4, **ends).set_zorder(3.5)
    (x0, y0), (x1, y1) = start, stop
    middle = ((x0 + x1) / 2 + bend * (y1 - y0) / 2, (y0 + y1) / 2 - bend * (x1 - x0) / 2)
    box = {"facecolor": "white", "edgecolor": "none", "pad": 1.5}
    style.centred(ax, *middle, kind, color=colour, bbox=box, zorder=4)


#: The column and row of each consistency model in the plot of the hierarchy.
_POSITIONS = {
    "linearizable": (1, 0),
    "sequential": (1, 1),
    "eventual": (3, 1),
    "causal-memory": (0, 2),
    "causal-convergence": (2, 2),
    "causal": (1.6, 3),
    "pram": (0, 3),
    "writes-follow-reads": (3, 4),
    "read-your-writes": (0, 4),
    "monotonic-reads": (1, 4),
    "monotonic-writes": (2, 4),
    "release": (4, 2),
    "lazy-release": (4, 3),
    "strict-serializable": (3, 0),
    "strong-session-serializable": (3, 1),
    "serializable": (1, 2),
    "repeatable-read": (-0.3, 4),
    "strong-session-snapshot-isolation": (3, 2),
    "snapshot-isolation": (1, 3),
    "strong-session-prefix": (3, 3),
    "prefix": (1, 4),
    "transactional-causal": (3, 4),
    "causal-cerone": (1, 5),
    "strong-session-read-atomic": (3, 5),
    "read-atomic": (1, 6),
    "strong-session-monotonic-atomic-view": (3, 6),
    "monotonic-atomic-view": (1, 7),
    "strong-session-read-committed": (3, 7),
    "read-committed": (1, 8),
    "read-uncommitted": (1, 9),
}


@literal_text
def ladder(classification: Classification, ax: Axes | None = None) -> Axes:
    """Plot the hierarchy of consistency models: green if a model holds, red if it fails, and weaker models lower down.

    A model is grey if it has no verdict. It is then marked with a question mark or, if it had nothing to check, with
    the empty set symbol.

    Parameters
    ----------
    classification : Classification
        The result of :func:`distlab.classify`.
    ax : matplotlib.axes.Axes, optional
        The axes to draw on; by default those of a new figure.

    Returns
    -------
    matplotlib.axes.Axes
        ``ax``, or the new one.

    Examples
    --------
    >>> import distlab as dl
    >>> ax = dl.History.parse("C1: W(x,1) | C2: R(x,1)").classify().plot()
    """
    expect(instance_of(Classification), classification=classification)
    given.check_common(ax)
    rows = max((_POSITIONS[model][1] for model in classification), default=1)
    ax = style.axes(ax, (7.2, 0.9 + 0.55 * rows))
    for model, weaker in classification.implies.items():
        for other in weaker:
            if other in classification and _implies_directly(classification, model, other):
                x, y = _at(other)  # the head ends above the box, which would hide it
                style.arrow(ax, _at(model), (x, y + 0.18), style.GREY, gap=2, linewidth=0.8).set_zorder(1)
    colours = {"holds": style.GREEN, "fails": style.VERMILLION}
    signs = {"holds": "\N{CHECK MARK} ", "fails": "\N{BALLOT X} ", "no verdict": "? "}
    for model, it in classification.items():
        colour = colours.get(it._outcome, style.GREY)
        box = {"boxstyle": "round,pad=0.3", "facecolor": colour, "edgecolor": "none", "alpha": 0.95}
        sign = "\N{EMPTY SET} " if it.vacuous else signs[it._outcome]
        text = sign + ("-\n".join(model.rsplit("-", 1)) if style.is_narrow(ax) else model)
        style.centred(ax, *_at(model), text, color="white", bbox=box, zorder=2)
    xs = [_POSITIONS[model][0] for model in classification] or [0]
    ax.set(xlim=(min(xs) - 0.6, max(xs) + 0.6), ylim=(-rows - 0.5, 0.5))
    ax.set_axis_off()
    if classification.vacuous:
        ax.set_title(f"no verdict: {classification.vacuous}", fontsize=style.scaled(10), loc="left")
    return ax


def _at(model: str) -> tuple[float, float]:
    column, row = _POSITIONS[model]
    return float(column), -float(row)


def _implies_directly(classification: Classification, model: str, weaker: str) -> bool:
    """Return whether ``model`` implies ``weaker`` directly, with no third model between them."""
    between = classification.implies[model]
    return not any(weaker in classification.implies.get(it, ()) for it in between if it != weaker)
