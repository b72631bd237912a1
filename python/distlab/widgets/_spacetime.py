"""The interactive space-time diagram."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from types import MappingProxyType
from typing import Any

import numpy as np

from .. import units
from .._core import nanoseconds
from .._support._tables import counted
from ..errors import ParameterError, ParameterTypeError, UnknownNode
from ..errors.guesses import suggests_options
from ..errors.vacuous import quietly
from ..plot.common._style import scaled
from ..plot.diagrams._causality import chain_of, cuts_of, event_of, order_of, ordered_trace
from ..plot.diagrams._guests import at_hosts
from ..plot.diagrams._spacetime import active_nodes, title_pad
from . import _encode
from ._picture import Picture, height_of

STILL_LIMIT = 1_000
"""The maximum number of messages in the static image."""

#: The event kinds that are marked by default. The view has a checkbox for each of the others.
MARKED = ("timer", "call", "reply", "sync", "note", "crash", "pause", "resume", "fault")


@suggests_options
def spacetime(
    source: Any,
    window: tuple[units.Duration, units.Duration] | None = None,
    *,
    nodes: Collection[str] | None = None,
    labels: Collection[str] | None = None,
    kinds: Collection[str] = MARKED,
    cut: Any = None,
    cone: int | None = None,
    chain: Any = None,
    details: Mapping[str, Any] | None = None,
    contents: bool = True,
    title: str = "",
    height: int = 480,
) -> SpaceTime:
    """Show the messages of a run as an interactive space-time diagram, with zoom and filters.

    In a notebook the result is displayed; :meth:`SpaceTime.to_html` writes a page that opens without a server or a
    network. Drag to pan. To zoom, scroll while holding Ctrl or after clicking the diagram. Hover over an event or a
    message for details, and click it to shade its causal past and future. Keys: + and - zoom, arrows pan, Home shows
    everything, Escape clears the selection, n and p select the next and previous event. With more than 5,000 messages
    in view, their density is drawn instead.

    Parameters
    ----------
    source : Cluster, Trace or mapping
        A run recorded at level ``"full"``. A mapping has the columns of :class:`Trace`.
    window : (duration, duration), optional
        The start and end of the time to show at first; by default the whole trace. You can scroll 20,000 rows beyond
        each end, or with ``cut``, ``cone``, ``chain`` or ``details`` through the whole trace.
    nodes : collection of str, optional
        The nodes to show at first, from top to bottom; all by default.
    labels : collection of str, optional
        The kinds of messages to show at first, as the trace names them; all by default.
    kinds : collection of str
        The kinds of events to mark at first: any of ``start, timer, call, reply, write, sync, note, crash, pause,
        resume, fault``.
    cut : optional
        A cut to draw, or several by name, as in :func:`distlab.plot.spacetime`.
    cone : int, optional
        The row of the event whose causal past and future are shaded at first.
    chain : True, int or sequence of int, optional
        The critical path to highlight, as in :func:`distlab.plot.spacetime`.
    details : mapping of str to texts by row, optional
        More details about events: for each heading, such as ``"message"`` or ``"state after"``, a mapping of rows to
        texts, or a list with a text (or None) for every row. Other values are converted by ``str``. Texts are cut off
        after 2,000 characters. See :func:`distlab.widgets.watched`.
    contents : bool
        Whether to show the labels of 1,000 messages from the start of ``window`` on: on their arrows where there is
        room, and in their tooltips. They are read as in :func:`distlab.plot.spacetime`.
    title : str
        The title above the view.
    height : int
        The height in CSS pixels.

    Returns
    -------
    SpaceTime

    Raises
    ------
    ParameterError
        If a name is unknown, times decrease or are not finite, or there are more than 4,000,000 rows.
    ParameterTypeError
        If an argument has the wrong type.

    See Also
    --------
    Cluster.again : repeats a run with a full trace, if the cluster was created without one.

    Notes
    -----
    Takes O(rows log rows). A page is 70 kB and about 5 bytes a row: 1.5 MB for 110,000 messages (290,000 rows).

    Examples
    --------
    >>> import distlab as dl
    >>> raft = dl.Raft(3, seed=7, trace="full")
    >>> raft.run_until(raft.has_leader)
    >>> picture = dl.spacetime(raft, chain=True)
    >>> picture
    <SpaceTime of 6 messages between 3 nodes, 28 rows>
    >>> picture.to_html().count("<script")
    2
    """
    recorded = _trace_of(source)
    original = _encode.checked(ordered_trace(recorded))
    trace, nodes = at_hosts(original, nodes)
    order = order_of(trace)
    names = [str(it) for it in trace.columns["names"]]
    wanted = list(dict.fromkeys(_names("nodes", nodes, names)))
    if unknown := [it for it in wanted if it not in names]:
        raise UnknownNode(unknown[0], tuple(names))
    allowed = [str(it) for it in trace.columns["labels"]]
    chosen = _known("labels", _names("labels", labels, allowed), allowed)
    marked = _known("kinds", [kind.lower() for kind in _names("kinds", kinds, MARKED)], (*MARKED, "start", "write"))
    bounds = _window(window)
    needs_all = any(option is not None for option in (cut, cone, chain, details))  # they can name any row
    loaded = range(len(trace)) if bounds is None or needs_all else _encode.rows_around(trace, bounds)
    payload: dict[str, Any] = _encode.encode(trace, order, loaded) | {
        "cuts": [_encode.encode_cut(it) for it in cuts_of(order, cut)],
        "chain": chain_of(order, chain).tolist(),
        "details": _encode.encode_details(details, len(trace)),
        "window": bounds,
        "lanes": [names.index(it) for it in wanted] + [i for i, it in enumerate(names) if it not in wanted],
        "hidden_nodes": [i for i, it in enumerate(names) if it not in wanted],
        "hidden_labels": [i for i, it in enumerate(allowed) if it not in chosen],
        "marked": marked,
        "title": units.text(title, "title"),
    }
    since = (bounds or [0.0])[0] if units.flag(contents, "contents") else None
    payload |= _encode.encode_words(recorded, original, since, loaded)
    selected = -1 if cone is None else event_of(order, cone, "cone")
    shown = {"window": payload["window"], "nodes": nodes, "labels": labels, "cut": cut, "cone": cone, "chain": chain}
    return SpaceTime(original, payload, selected, height_of(height), shown | {"contents": contents})


class SpaceTime(Picture):
    """An interactive space-time diagram: the result of :func:`spacetime`.

    The trait ``selected`` of its :meth:`widget` is the row of the selected event (-1: none), and can be set.

    Attributes
    ----------
    trace : Trace
        The trace that is drawn.
    payload : dict
        The data for the browser, as JSON with compressed columns in base64.
    selected : int
        The row of the event that is selected at first; -1: none.
    height : int
        The height in CSS pixels.
    """

    _module = "spacetime.js"
    _kind = "space-time diagram"
    _traits = MappingProxyType({"selected": ("Int", -1)})

    def __init__(
        self, trace: Any, payload: dict[str, Any], selected: int, height: int, shown: Mapping[str, Any]
    ) -> None:
        super().__init__()
        self.trace = trace
        self.payload = payload
        self.selected = selected
        self.height = height
        self._shown = dict(shown)

    def _values(self) -> dict[str, Any]:
        return {"selected": self.selected}

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot the diagram as a static figure, with the options of :func:`distlab.plot.spacetime`."""
        from ..plot import spacetime as still

        return still(self.trace, ax=ax, **(self._shown | options))

    def _sketch(self) -> Any:
        """Plot the initial window, limited to its first ``STILL_LIMIT`` messages and to the nodes that take part."""
        time, kind = (np.asarray(self.trace.columns[it]) for it in ("time", "kind"))
        begin, end = self.payload["window"] or (-np.inf, np.inf)
        sent = time[(kind == list(self.trace.columns["kinds"]).index("send")) & (time >= begin) & (time <= end)]
        options: dict[str, Any] = {}
        if len(sent) > STILL_LIMIT:
            begin, end = float(sent[0]), max(float(sent[STILL_LIMIT]), np.nextafter(sent[0], np.inf))
            options = {"window": (begin, end), "limit": len(self.trace)}
        names = self.payload["names"]
        if all(self._shown[option] is None for option in ("nodes", "cut", "cone", "chain")):
            options["nodes"] = active_nodes(self.trace, (begin, end), names, self._shown["labels"])
        with quietly():  # the view and its still image already say what is missing
            ax = self.plot(**options)
        parts = [f"the first {STILL_LIMIT:,} of {len(sent):,} messages"] if len(sent) > STILL_LIMIT else []
        if idle := len(names) - len(options.get("nodes", names)):
            parts.append(f"{counted(idle, 'idle node')} left out")
        ax.set_title("; ".join(parts), fontsize=scaled(8), loc="left", pad=title_pad(ax))
        return ax

    def __repr__(self) -> str:
        columns = self.trace.columns
        sends = int((columns["kind"] == list(columns["kinds"]).index("send")).sum())
        return f"<SpaceTime of {sends:,} messages between {len(columns['names'])} nodes, {len(self.trace):,} rows>"


def _trace_of(source: Any) -> Any:
    """Return the trace of a cluster, or ``source`` itself if it is a trace or a mapping of columns."""
    found = getattr(source, "trace", source)
    if not isinstance(found, Mapping) and not isinstance(getattr(found, "columns", None), Mapping):
        raise ParameterTypeError("source", source, "a cluster, a trace, or a mapping of columns")
    return found


def _names(parameter: str, given: Any, everything: Collection[str]) -> list[str]:
    if given is None:
        return list(everything)
    if isinstance(given, str) or not isinstance(given, Collection):
        raise ParameterTypeError(parameter, given, "a collection of names")
    return [str(it) for it in given]


def _known(parameter: str, given: list[str], allowed: Collection[str]) -> list[str]:
    if unknown := [it for it in given if it not in allowed]:
        raise ParameterError(parameter, unknown, f"some of {', '.join(allowed)}")
    return given


def _window(window: Any) -> list[float] | None:
    if window is None:
        return None
    if not isinstance(window, tuple | list) or len(window) != 2:
        raise ParameterTypeError("window", window, "a pair of durations")
    begin, end = (units.seconds(nanoseconds(it, "window")) for it in window)
    if not begin < end:
        raise ParameterError("window", window, "(from, until), from < until")
    return [begin, end]


__all__ = ["SpaceTime", "spacetime"]
