"""Plot of a space-time diagram: a line for each node, an arrow for each message, and time to the right."""

from __future__ import annotations

import math
import textwrap
from collections import Counter
from collections.abc import Collection, Iterable
from dataclasses import replace
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import NDArray

from ... import units
from ..._support._expect import FLAG, INTEGER, LIST, NONE, TEXT, expect
from ..._support._tables import counted
from ...checkers import records
from ...cluster import Cluster
from ...cluster.timeline import timed_faults, timeline_of
from ...cluster.words import Label
from ...errors import DistlabError, ParameterError, ParameterTypeError
from ..common import _arguments as given
from ..common import _style as style
from ..common._empty import nothing_to_draw, outside_window
from ..common._kind_colours import colours_of
from ..common._records import NO_NODE, UP, FaultInterval, Trace
from ..common._sources import TRACE_OFF, trace_of
from ..common._text import literal_text
from ..runs._changes import traced_faults
from ._arrows import ADVICE, DENSE, FAINT, Lines, Messages, draw_messages, lines_of, messages_of
from ._causality import chain_of, cuts_of, event_of, order_of
from ._contents import TraceWords
from ._guests import at_hosts
from ._overlays import cone_of, draw_chain, draw_cone, draw_cuts

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.text import Text

    from ...checkers.causality import Causality
    from ._arrow_labels import ArrowLabel

_Note = tuple[str, tuple[float, float]]
"""The text of a note, and its time and lane."""

#: The marker, colour and legend entry of each kind of local event.
MARKS = {
    "timer": ("v", style.BLACK, "timer"),
    "call": ("o", style.GREEN, "operation starts"),
    "reply": ("s", style.GREEN, "operation ends"),
    "write": ("|", style.PURPLE, "disk write"),
    "sync": ("D", style.PURPLE, "disk sync"),
    "note": ("*", style.ORANGE, "note"),
}

_OTHER_ENTRIES = frozenset({"crash", "duplicate", "in flight", "lost", *(name for _, _, name in MARKS.values())})
"""The entries of a legend that are not kinds of messages."""

#: Above this number of notes, they are marked but not labelled.
MAX_LABELLED_NOTES = 60
MAX_LANE_LABELS = 100

MAX_CONTENTS = 60
"""Above this number of messages in the window, arrows are not labelled."""

MAX_LINE = 28
"""The number of characters above which a label or a name is broken into lines."""

LEGEND_PITCH = 12.5
"""The height of a line of the legend, in points."""


class TooManyArrows(DistlabError, ValueError):
    """The time window contains more messages than the limit for drawing.

    Attributes
    ----------
    messages : int
        The number of messages in the window.
    limit : int
        The maximum number of messages to draw.

    Examples
    --------
    >>> import distlab as dl
    >>> str(dl.plot.TooManyArrows(12_345, 2_000))
    '12,345 messages in the window, at most 2,000 are drawn: narrow window, nodes or labels, or raise limit'
    """

    __module__ = "distlab.plot"

    def __init__(self, messages: int, limit: int) -> None:
        super().__init__(messages, limit)
        self.messages = messages
        self.limit = limit

    def __str__(self) -> str:
        counts = f"{self.messages:,} messages in the window, at most {self.limit:,} are drawn"
        return f"{counts}: narrow window, nodes or labels, or raise limit"


@literal_text
def spacetime(
    trace: Any,
    window: tuple[units.Duration, units.Duration] | None = None,
    ax: Axes | None = None,
    *,
    nodes: Collection[str] | None = None,
    kinds: Collection[str] = ("timer", "call", "reply", "note"),
    labels: Collection[str] | None = None,
    notes: Collection[str] | None = None,
    axis: str = "time",
    cut: Any = None,
    cone: int | None = None,
    chain: Any = None,
    limit: int = 50_000,
    contents: bool = True,
    seed: int | None = None,
) -> Axes:
    """Plot the space-time diagram of a trace: a horizontal line for each node, and an arrow for each message.

    Arrows lead from sender to receiver. Their colour and a hollow symbol tell the kind of message. A lost message ends
    in a cross, one still in flight at the end of the trace is dashed, and a duplicate made by the network is dotted.
    More than 400 messages are drawn as thin lines, only some with a symbol. A node's line is interrupted while the node
    is down, and dotted while it is paused. Network faults are labelled, and shaded unless they fill the window. With
    more than 100 nodes, only some lanes are labelled.

    Messages and notes have the words of their system's paper, such as ``RequestVote(term 2)``. If the window has at
    most 60 messages, each arrow has its label, or only its name where room is scarce. Equal messages that a node sends
    at once share one label, and arrows that coincide have one that names them all. Up to 60 notes are labelled too.
    The caption counts the labels that are left out.

    Parameters
    ----------
    trace : Cluster, Trace or mapping
        The run; messages need ``trace="full"``. A mapping has the columns ``time`` (seconds), ``kind, node, peer, id,
        label``; the lists ``kinds`` and ``labels``, if those columns hold indices into them; and the list ``names``.
        Its optional ``payloads`` maps the ids of messages to their contents.
    window : (duration, duration), optional
        The start and end of the part to draw (Lamport timestamps with ``axis="order"``); by default the whole trace.
    ax : matplotlib.axes.Axes, optional
        The axes to draw on; by default those of a new figure.
    nodes : collection of str, optional
        The nodes to draw, from top to bottom; all by default. Messages from or to other nodes are left out. The
        name of a system's part stands for its nodes.
    kinds : collection of str
        The kinds of local events to mark: any of ``timer, call, reply, write, sync, note``.
    labels : collection of str, optional
        The kinds of messages to draw, as the trace names them, such as ``"request_vote"``; all by default.
    notes : collection of str, optional
        The labels of the notes to mark; by default all except the bookkeeping of built-in systems.
    axis : {"time", "order"}
        "time" places events at their true time, "order" at their Lamport timestamp: the length of the longest chain of
        events that leads to them. Network faults are not drawn then.
    cut : mapping of str to int, sequence of int, array of bool, set of int, or mapping of str to any of these, optional
        A cut to draw, as :meth:`Causality.cut` takes it, or a set of rows; or several cuts by name. Messages that make
        a cut inconsistent are red.
    cone : int, optional
        The row of an event whose causal past and future to shade. Messages outside of both are faint.
    chain : True, int or sequence of int, optional
        A causal chain to highlight: True for the one that ends in the last event, a row for the one that ends there, or
        the rows of the chain itself. See :meth:`Causality.critical_path`.
    limit : int
        The maximum number of messages to draw.
    contents : bool
        Whether to label the arrows of a small diagram. A full trace keeps the contents of its latest messages.
    seed : int, optional
        The seed of the run, for the caption.

    Returns
    -------
    matplotlib.axes.Axes
        ``ax``, or the new one.

    Raises
    ------
    TooManyArrows
        If the window contains more than ``limit`` messages. None are silently left out.
    ParameterError
        If the window is empty, or a node, kind of event, kind of message or row is not known.
    ParameterTypeError
        If an argument has the wrong type.

    See Also
    --------
    sequence : a diagram with a row for each step, in which every label has room.
    distlab.spacetime : the interactive version, with zoom and filters.

    Examples
    --------
    >>> import distlab as dl
    >>> rows = {"time": [0.001, 0.004], "kind": ["send", "deliver"], "node": [0, 1], "peer": [1, 0],
    ...         "id": [1, 1], "label": ["ping", "ping"], "names": ["a", "b"]}
    >>> ax = dl.plot.spacetime(rows, window=(0, 0.01), cone=1)
    >>> [label.get_text() for label in ax.get_yticklabels()]
    ['a', 'b']
    """
    expect(LIST, NONE, window=window, nodes=nodes, labels=labels, notes=notes)
    expect(LIST, kinds=kinds)
    expect(TEXT, axis=axis)
    expect(INTEGER, NONE, cone=cone)
    expect(INTEGER, limit=limit)
    expect(FLAG, contents=contents)
    given.check_common(ax, seed)
    axis = units.choice(axis, "axis", ("time", "order"))
    needs_order = axis == "order" or any(it is not None for it in (cut, cone, chain))
    recorded, sent = _recorded(trace, None if needs_order else window)
    trace, nodes = at_hosts(recorded, nodes)
    rows, order = Trace.of(trace), None
    words = TraceWords(recorded, rows if trace is recorded else Trace.of(recorded))
    if (limit := int(limit)) < 0:
        raise ParameterError("limit", limit, "a number of messages, 0 or more")
    if needs_order:
        order = order_of(trace)
    if axis == "order" and order is not None:
        rows = replace(rows, time=lamport_timestamps(rows, order))
    begin, end = _window(rows, window, axis)
    lanes = _lanes(rows, nodes)
    kinds = _checked_filters(rows, kinds, labels, notes)
    messages = messages_of(rows, begin, end, lanes, labels)
    if len(messages.sent) > limit:
        raise TooManyArrows(len(messages.sent), limit)
    around = None if cone is None or order is None else cone_of(order, event_of(order, cone, "cone"), rows.time)
    is_dense = contents and len(messages.row) > MAX_CONTENTS
    said, problem = words.messages(messages.row.tolist() if contents and not is_dense else [])
    noted = _notes(rows, words, lanes, (begin, end), notes) if "note" in kinds else {}
    is_own_figure, ax = ax is None, style.axes(ax, _figure_size(len(lanes), has_contents=bool(said)))
    ax.set(xlim=(begin, end), ylim=(max(len(lanes), 1) - 0.5, -1.0 if noted else -0.5))
    _draw_lanes(ax, trace, rows, lanes, begin, end)
    colours = _colours(sent or rows.label.counts(rows.kind.among("send", "duplicate")), messages.label)
    lines = lines_of(messages, lanes, (end - begin) / 20)
    faint = np.zeros(len(messages.sent), np.bool_) if around is None else ~around.touches(messages.row, messages.fate)
    draw_messages(ax, messages, lines, faint, colours, _legend_names(words))
    has_marks = _draw_marks(ax, rows, lanes, (begin, end), kinds, noted, 1.0 if len(messages.sent) <= DENSE else 0.6)
    if around is not None:
        draw_cone(ax, around, rows, lanes)
    if order is not None:
        draw_chain(ax, chain_of(order, chain), rows, order, lanes)
        draw_cuts(ax, cuts_of(order, cut), rows, order, lanes)
    _name_axes(ax, [rows.name(it) for it in lanes], "time (s)" if axis == "time" else "Lamport timestamp")
    faults = _shade_faults(ax, network_faults(trace, end)) if axis == "time" else []
    _add_legend(ax, may_grow=is_own_figure)
    remarks = [problem, _crowd_text(len(messages.row) if is_dense else 0, len(noted))]
    style.caption(ax, _dropped_text(recorded, rows, begin), style.seed_text(seed), remarks=[*filter(None, remarks)])
    _explain(ax, trace, rows, (begin, end), has_events=has_marks or bool(len(messages.sent)))
    _write_labels(ax, _arrow_labels(ax, messages, lines, said, faint, colours), lines, [*noted.values()], faults)
    return ax


def _recorded(source: Any, window: Any) -> tuple[Any, Counter[str] | None]:
    """Return the trace of a source. Of a cluster, a window reads only some rows, and counts the messages of all."""
    if window is None or not isinstance(source, Cluster):
        return trace_of(source), None
    return source._trace_window(*given.window(window))


def active_nodes(
    trace: Any, window: tuple[float, float], nodes: Collection[str], labels: Collection[str] | None = None
) -> list[str]:
    """Return those of the nodes that have a message, a request or an outage in a window; all if none has a message."""
    rows = Trace.of(trace)
    messages = messages_of(rows, *window, _lanes(rows, nodes), labels)
    requests = rows.node[rows.kind.among("call") & (rows.time >= window[0]) & (rows.time <= window[1])]
    active = {*messages.source.tolist(), *messages.target.tolist(), *requests.tolist(), *_nodes_out(rows, window)}
    return [rows.name(node) for node in _lanes(rows, nodes) if node in active or not len(messages.row)]


def title_pad(ax: Axes) -> float:
    """Return the distance in points at which a title clears the labels of faults above a diagram."""
    from matplotlib.text import Annotation

    offsets = [text.xyann[1] for text in ax.texts if isinstance(text, Annotation)]
    return float(max(offsets, default=0) + style.scaled(12) if max(offsets, default=0) > 0 else 6)


def _nodes_out(rows: Trace, window: tuple[float, float]) -> set[int]:
    """Return the nodes that are down or paused at some time in a window."""
    return {
        node
        for node, first, last, _ in lane_breaks(rows)
        if rows.time[first] <= window[1] and rows.time[last] >= window[0]  # row -1 is the end of the trace
    }


def _crowd_text(messages: int, notes: int) -> str | None:
    """Return a caption that counts these unlabelled messages, and the notes if they are too many to label."""
    counts = {"message": messages, "note": notes if notes > MAX_LABELLED_NOTES else 0}
    text = " and ".join(counted(count, noun) for noun, count in counts.items() if count)
    return f"{text} are too many to label: {ADVICE}" if text else None


def _dropped_text(trace: Any, rows: Trace, begin: float) -> str | None:
    """Return a caption if the diagram begins where the trace has dropped rows."""
    count = getattr(trace, "dropped", 0)
    return f"the trace has dropped {count:,} earlier rows" if count and not (rows.time < begin).any() else None


def _colours(sent: Counter[str], shown: NDArray[np.str_]) -> dict[str | None, str]:
    """Return the colours of the whole trace, so that its windows agree, unless a label in ``shown`` would have none."""
    colours, visible = colours_of(sent), set(shown.tolist())
    return colours if visible <= colours.keys() else colours_of(Counter({kind: sent[kind] for kind in visible}))


def _figure_size(lanes: int, *, has_contents: bool) -> tuple[float, float]:
    pitch = 0.9 if has_contents else 0.65
    return 10.0 if has_contents else 8.0, 0.9 + pitch * min(max(lanes, 2), 8) + 0.3 * min(max(lanes - 8, 0), 40)


def _name_axes(ax: Axes, lanes: list[str], xlabel: str) -> None:
    room = min(MAX_LANE_LABELS, max(style.height(ax) // style.scaled(10), 1))
    named = range(0, len(lanes), math.ceil(len(lanes) / room) or 1)
    ax.set_yticks(named, [_wrapped(lanes[lane]) if len(lanes) < room / 4 else lanes[lane] for lane in named])
    ax.tick_params(axis="y", length=0)
    ax.spines["left"].set_visible(False)
    ax.locator_params(
        axis="x", nbins=int(np.clip(style.width(ax) // style.scaled(70), 2, 7))
    )  # narrow windows have long numbers
    ax.set_xlabel(xlabel)


def _wrapped(name: str) -> str:
    return name if len(name) <= MAX_LINE else textwrap.fill(name, MAX_LINE)


def _legend_names(words: TraceWords) -> dict[str, str]:
    names = words.kind_names().items()
    return {kind: _wrapped(f"{name} message" if name in _OTHER_ENTRIES else name) for kind, name in names}


def _add_legend(ax: Axes, *, may_grow: bool) -> None:
    """Add the legend beside the axes. If it is taller than they are, grow the figure or use several columns."""
    needed = style.scaled(LEGEND_PITCH) * sum(label.count("\n") + 1 for label in ax.get_legend_handles_labels()[1])
    figure = style.figure_of(ax)
    if may_grow:
        figure.set_figheight(max(figure.get_figheight(), needed / 72 + style.scaled(0.9)))
    columns = 1 if may_grow else math.ceil(needed / (style.height(ax) + style.scaled(2 * LEGEND_PITCH))) or 1
    style.legend(ax, loc="center left", bbox_to_anchor=(1.0, 0.5), ncols=columns)


def _shade_faults(ax: Axes, faults: list[FaultInterval]) -> list[Text]:
    """Shade the faults, and return their labels."""
    earlier = len(ax.texts)
    style.shade_faults(ax, faults, fills=False)
    return list(ax.texts)[earlier:]


def _notes(
    rows: Trace, words: TraceWords, lanes: list[int], window: tuple[float, float], chosen: Collection[str] | None
) -> dict[int, _Note]:
    """Return the notes to mark, by their rows. A note without words is left out, unless it is in ``chosen``."""
    shown = _events_in(rows, window, lanes)
    shown = shown[rows.kind[shown] == "note"]
    if chosen is not None:
        shown = shown[np.isin(rows.label[shown], list(chosen))]
    lane_of, notes = {node: lane for lane, node in enumerate(lanes)}, {}
    for row in shown.tolist():
        if text := words.note(row) or ("" if chosen is None else str(rows.label[row])):
            notes[row] = text, (float(rows.time[row]), float(lane_of[int(rows.node[row])]))
    return notes


def _events_in(rows: Trace, window: tuple[float, float], lanes: list[int]) -> NDArray[np.intp]:
    """Return the rows of some nodes within a window."""
    inside = np.flatnonzero((rows.time >= window[0]) & (rows.time <= window[1]))
    return inside[np.isin(rows.node[inside], lanes)]


def _arrow_labels(
    ax: Axes,
    messages: Messages,
    lines: Lines,
    said: list[Label],
    faint: NDArray[np.bool_],
    colours: dict[str | None, str],
) -> list[ArrowLabel]:
    """Return a label for each arrow in view, or one for the arrows of equal messages that a node sends at once.

    Arrows that coincide look like one, so their label names and counts all their messages.
    """
    from ._arrow_labels import ArrowLabel

    coincident: dict[tuple[float, ...], list[int]] = {}
    left, right = ax.get_xlim()
    for index in range(len(said)):
        if left <= (lines.x0[index] + lines.x1[index]) / 2 <= right:
            ends = lines.x0[index], lines.y0[index], lines.x1[index], lines.y1[index]
            coincident.setdefault(ends, []).append(index)
    alike: dict[tuple[Any, ...], list[list[int]]] = {}
    for route, indices in coincident.items():
        contents = sorted((messages.label[index], said[index].text) for index in indices)
        alike.setdefault((route[:2], *contents), []).append(indices)
    is_whole, labels = ~messages.lost & np.isfinite(messages.arrived), []
    for bundles in alike.values():
        indices = [index for bundle in bundles for index in bundle]
        arrows = [index for index in indices if is_whole[index]] or indices
        carried = [said[index] for index in bundles[0]]
        kind, *other_kinds = set(messages.label[indices].tolist())
        colour = style.GREY if other_kinds else colours.get(kind, style.GREY)
        alpha, is_background = 3 * FAINT if faint[arrows].all() else 1.0, all(label.background for label in carried)
        labels.append(ArrowLabel(_wordings(carried), arrows, colour, alpha, is_background))
    return labels


def _wordings(labels: list[Label]) -> list[str]:
    """Return the texts for the messages on one arrow, from the best to the shortest."""
    if len(labels) > 1:
        return [_tally([label.text for label in labels]), _tally([label.name for label in labels])]
    label = labels[0]
    stacked = ["\n".join((label.name, ", ".join(label.fields))), "\n".join((label.name, *label.fields))]
    wordings = [label.text, *stacked] if len(label.text) <= MAX_LINE else [*stacked, label.text]
    return [*dict.fromkeys(wordings if label.fields else ()), label.name]


def _tally(texts: list[str]) -> str:
    """Return a line for each different text, with its count if it is repeated."""
    counts = Counter(texts).items()
    return "\n+ ".join(text if count == 1 else f"{count} \N{MULTIPLICATION SIGN} {text}" for text, count in counts)


def _write_labels(ax: Axes, labels: list[ArrowLabel], lines: Lines, notes: list[_Note], faults: list[Text]) -> None:
    from ._arrow_labels import Labels, NoteLabel

    written = [NoteLabel(*note) for note in dict.fromkeys(notes)] if len(notes) <= MAX_LABELLED_NOTES else []
    if labels or written or faults:
        Labels(ax, labels, lines, written, faults)


def _explain(ax: Axes, trace: Any, rows: Trace, window: tuple[float, float], *, has_events: bool) -> None:
    """Say why the diagram has no messages, and warn if it has no other events either."""
    gap = trace.gap if isinstance(trace, records.Trace) else None
    if has_events:
        if gap is not None:
            style.notice(ax, gap)
        return
    times = rows.time[~rows.kind.among("start")]
    if getattr(trace, "level", None) == "off" and not len(rows.time):
        reason = TRACE_OFF.format("full")
    elif not len(times) or not times.any():
        reason = "The trace has no event yet. Run the cluster first, and send it a request if it is idle."
    elif not ((times >= window[0]) & (times <= window[1])).any():
        reason = outside_window(window, float(times.min()), float(times.max()), "event")
    else:
        reason = "No event in the window matches nodes, kinds, labels and notes. Select more of them."
    if gap is not None and len(rows.time):
        reason = f"{gap} {reason}" if window[0] > rows.time.max() or not rows.time.any() else gap
    nothing_to_draw(ax, reason)


def _checked_filters(
    rows: Trace, kinds: Collection[str], labels: Collection[str] | None, notes: Collection[str] | None
) -> Collection[str]:
    """Validate the arguments that choose events, messages and notes. Return ``kinds`` in their canonical spelling."""
    if isinstance(kinds, list | tuple | set):
        kinds = [units.canonical(kind, MARKS) for kind in kinds]
    _check_names("kinds", kinds, MARKS)
    for parameter, chosen in (("labels", labels), ("notes", notes)):
        if chosen is not None:
            _check_names(parameter, chosen, sorted(rows.label.counts()))
    return kinds


def _check_names(parameter: str, given: Any, known: Collection[str]) -> None:
    """Raise an error unless ``given`` is a collection of names that are all in ``known``."""
    if isinstance(given, str) or not isinstance(given, Collection):
        raise ParameterTypeError(parameter, given, "a collection of names")
    if unknown := sorted(str(it) for it in given if it not in known):
        raise ParameterError(parameter, unknown, f"some of {', '.join(known)}")


def lamport_timestamps(rows: Trace, order: Causality) -> NDArray[np.float64]:
    """Return the Lamport timestamp of each row. A duplicate takes that of its node's previous event, or 0."""
    found = order.lamport.astype(np.float64)
    is_copy = rows.kind.among("duplicate")
    is_event = ~rows.kind.among("duplicate", "drop")
    for node in set(rows.node[is_copy].tolist()):
        copies, events = (np.flatnonzero(mask & (rows.node == node)) for mask in (is_copy, is_event))
        found[copies] = np.append(0.0, found[events])[np.searchsorted(events, copies)]
    return found


def _window(rows: Trace, window: Any, axis: str) -> tuple[float, float]:
    if window is None:
        begin, end = (float(rows.time.min()), float(rows.time.max())) if len(rows.time) else (0.0, 1.0)
        margin = 0.02 * (end - begin) or 1e-3
        return begin - margin, end + margin
    if axis == "order" and any(isinstance(it, str) for it in window):
        raise ParameterTypeError("window", window, "two Lamport timestamps, since axis is 'order'")
    begin, end = given.window(window)
    if not math.isfinite(end - begin):
        raise ParameterError("window", window, "(from, until) in finite times, from < until")
    return begin, end


def _lanes(rows: Trace, nodes: Collection[str] | None) -> list[int]:
    """Return the indices of the nodes to draw, from top to bottom."""
    if nodes is None:
        return list(range(len(rows.names)))
    _check_names("nodes", nodes, rows.names)
    index = {name: i for i, name in enumerate(rows.names)}
    return [index[name] for name in dict.fromkeys(nodes)]


def lane_breaks(rows: Trace, trace: Any = None) -> list[tuple[int, int, int, str]]:
    """Return the outages as (node, first row, last row or -1 if it has not ended, "down" or "paused").

    The timeline of ``trace`` adds those that began before the first row.
    """
    found: list[tuple[int, int, int, str]] = []
    begun = {rows.names.index(node): (0, state) for node, state in _earlier_outages(trace).items() if len(rows.time)}
    for i in np.flatnonzero(rows.kind.among("crash", "pause", "resume", *UP) & (rows.node != NO_NODE)).tolist():
        node, kind = int(rows.node[i]), str(rows.kind[i])
        if node in begun:
            since, state = begun.pop(node)
            found.append((node, since, i, state))
        if kind in ("crash", "pause"):
            begun[node] = (i, "down" if kind == "crash" else "paused")
    return sorted(found + [(node, since, -1, state) for node, (since, state) in begun.items()], key=lambda it: it[1])


def _earlier_outages(trace: Any) -> dict[str, str]:
    """Return the nodes that are down or paused where a trace begins, after it has dropped rows or was cleared."""
    timeline, states = timeline_of(trace), {"crash": "down", "wipe": "down", "pause": "paused"}
    if "faults" not in timeline or not (trace.dropped or trace._lapses):
        return {}
    outages: dict[str, str] = {}
    for _, row, fault in timed_faults(timeline):
        for kind, fields in fault.items() if row <= trace.dropped and isinstance(fault, dict) else ():
            if kind in states:
                outages[fields["node"]] = states[kind]
            elif kind in ("recover", "resume"):
                outages.pop(fields["node"], None)
    return outages


def _draw_lanes(ax: Axes, trace: Any, rows: Trace, lanes: list[int], begin: float, end: float) -> None:
    """Draw each node's line: solid while it is up, dotted while it is paused, and absent while it is down."""
    breaks: dict[int, list[tuple[int, int, str]]] = {}
    for node, first, last, state in lane_breaks(rows, trace):
        breaks.setdefault(node, []).append((first, last, state))
    stretches: dict[str, list[tuple[int, float, float]]] = {"up": [], "paused": [], "down": []}
    for lane, node in enumerate(lanes):
        since = begin
        for first, last, state in breaks.get(node, ()):
            start, stop = (min(float(rows.time[it]), end) if it >= 0 else end for it in (first, last))
            start = start if rows.kind[first] in ("crash", "pause") and rows.node[first] == node else begin
            stretches["up"].append((lane, since, start))
            stretches[state].append((lane, max(start, since), stop))
            since = max(since, stop)
        stretches["up"].append((lane, since, end))
    width = min(1.2, 0.13 * style.height(ax) / style.scaled(max(len(lanes), 1)))  # thinner when the lanes are close
    for state, line in (("up", "-"), ("paused", (0, (1, 2)))):
        drawn = [it for it in stretches[state] if it[2] > it[1]]
        look: dict[str, Any] = {"color": "0.55", "linewidth": width, "linestyle": line, "zorder": 1}
        if len(drawn) > MAX_LANE_LABELS:
            ax.hlines(*zip(*drawn, strict=True), **look)
        for lane, start, stop in drawn if len(drawn) <= MAX_LANE_LABELS else ():
            ax.plot([start, stop], [lane, lane], **look)
    crashed = np.flatnonzero(rows.kind.among("crash") & (rows.time >= begin) & (rows.time <= end))
    crashed = crashed[np.isin(rows.node[crashed], lanes)]
    if len(crashed):
        y = [lanes.index(int(it)) for it in rows.node[crashed]]
        mark: dict[str, Any] = {"markersize": 8, "linestyle": "none", "zorder": 5, "label": "crash"}
        ax.plot(rows.time[crashed], y, "X", color=style.VERMILLION, **mark)


def _draw_marks(
    ax: Axes,
    rows: Trace,
    lanes: list[int],
    window: tuple[float, float],
    kinds: Iterable[str],
    notes: Collection[int],
    scale: float,
) -> bool:
    """Mark the local events of these kinds, and of the notes only the rows ``notes``.

    Return whether the window has an event of these kinds, or a fault.
    """
    inside = _events_in(rows, window, lanes)
    inside_kinds = rows.kind[inside]
    for kind in kinds:
        marker, colour, name = MARKS[kind]
        here = list(notes) if kind == "note" else inside[inside_kinds == kind].tolist()
        if here:
            y, size = [lanes.index(int(rows.node[row])) for row in here], scale * (6.0 if kind == "note" else 3.5)
            ax.plot(rows.time[here], y, marker, color=colour, markersize=size, linestyle="none", zorder=3, label=name)
    return not _nodes_out(rows, window).isdisjoint(lanes) or bool(np.isin(inside_kinds, [*kinds, "fault"]).any())


def network_faults(trace: Any, end: float) -> list[FaultInterval]:
    """Return the faults other than crashes and pauses, which the nodes' lines already show."""
    is_detailed = "faults" in timeline_of(trace)
    faults = style.readable_faults(traced_faults(trace, end, detailed=is_detailed))
    return [FaultInterval(*it) for it in faults if not it[2].endswith((" crashed", " paused"))]
