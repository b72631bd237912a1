"""The function that draws a sequence diagram."""

from __future__ import annotations

import math
from collections.abc import Collection, Sequence
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import NDArray

from ... import units
from ..._support._expect import FLAG, NONE, TEXT, expect
from ...checkers._trace_gaps import Gap
from ...errors import ParameterError
from ...experiments.swarms.failure import Failure
from ...exploring.counterexample import Counterexample
from ..common import _arguments as given
from ..common import _style as style
from ..common._empty import nothing_to_draw
from ..common._text import literal_text
from ._attribution import attribute
from ._choosing import choose
from ._concurrent import name_concurrent
from ._describing import described
from ._fitting import MAX_ARROWS, draw_scene
from ._following import Followed, followed_calls, operations_of
from ._in_force import faults_in_force
from ._reading import read_steps
from ._run import Run
from ._scene import Scene
from ._subject import absorb_starts, fold, skip
from ._window import open_window

if TYPE_CHECKING:
    from matplotlib.axes import Axes

ROWS_READ = (4_000, 16_000, 64_000)
"""The numbers of rows that are read in turn, until they have enough messages besides the background."""


@literal_text
def sequence(
    cluster: Any,
    follow: Any = None,
    window: tuple[units.Duration, units.Duration] | None = None,
    nodes: Sequence[str] | None = None,
    ax: Axes | None = None,
    *,
    title: str | None = None,
    background: bool = False,
) -> Axes:
    """Plot the messages of a run as a sequence diagram, as in a textbook: a lifeline for each node, and time down.

    Time is in order, but not to scale: each step goes as far down as its labels need, and the true times stand on the
    left. Messages have the names of the system's paper, and equal ones that travel together share a label. Replies are
    dashed, refusals are red and dotted, and a lost message ends in a cross. An operation is a black bar, and a node's
    role or state is a coloured band. Nodes with a cut link to the unshaded ones are shaded. A snapshot has its cut, and
    the states and messages that it has recorded. Equal episodes in a row are drawn once. The caption counts everything
    that is left out, such as heartbeats and idle nodes.

    A followed operation has the messages, notes and lost writes that the run has recorded as its own, including the
    batches that carry it. Its waits are bars with their reasons and lengths, as in :meth:`Op.path`, but before each of
    its messages. Grey is service. Hollow means that the node holds the request, such as in a queue or for a lock, whose
    holder is named. A timeout has the mark of its timer instead. Waits below 2 % of the latency are left out, as are
    states that other operations may have set. The caption states the crashes and pauses of nodes that are not drawn.

    The effects of your own handlers serve the operations of their input. Where a handler batches or resumes other work,
    it must say so with ``cx.serving``, or that work's wait is "unattributed". Live runs and a trace alone have no such
    record, and a loaded file may lack it. They show the chain of causes from the request to the response, and the
    request's effects while no other operation is open.

    Arrows on one thin stem are sent in one step. A text without room becomes a footnote. The diagram scales with
    matplotlib's ``font.size``, and is dark in a dark style.

    The messages of your own nodes are labelled with their kind and first fields, their bands show the ``role`` and
    ``term`` of their ``status()``, and their notes appear beside the lifeline.

    Parameters
    ----------
    cluster : Cluster, Trace, Failure or Counterexample
        The run, which needs ``trace="full"``. A trace alone lacks the requests, results and states. A failure is
        repeated, as for its story. By default, its diagram has the offending operations or the steps of the story, the
        violation as its title, and the last part if it is too large.
    follow : Op, Operation, list of these, History, Load or Verdict, optional
        The operations whose messages to draw; for a failed verdict, those of its counterexample. By default all.
    window : (duration, duration), optional
        The start and the end of the part to draw; by default the whole run, or the time of the followed operations.
    nodes : list of str, optional
        The nodes to draw, from left to right. The name of a system's part stands for its nodes. By default all that
        take part, with the clients outside.
    ax : matplotlib.axes.Axes, optional
        The axes to draw on. By default a new figure gets the size that the diagram needs. Axes that are too small
        cause an :class:`distlab.AssumptionWarning` with that size. A figure's only subplot extends into the
        default margins, since it has no ticks.
    title : str, optional
        The title; by default none.
    background : bool
        Whether to draw heartbeats, gossip and the like. Otherwise they appear only if they change something, or if
        there are no other messages.

    Returns
    -------
    matplotlib.axes.Axes
        ``ax``, or the new one. If there are more than 150 messages, about a dozen nodes, or more than fits into ``ax``,
        it shows the first part, and the caption says how to choose another.

    Raises
    ------
    ParameterError
        If the trace is not full, a node or an operation is not of this run, or the verdict has no counterexample.

    See Also
    --------
    spacetime : the diagram with a true time axis, for dense runs and for clocks.

    Examples
    --------
    >>> import distlab as dl
    >>> raft = dl.Raft(3, seed=1, trace="full").run_for("1s")
    >>> write = raft.client("ann").put("x", 1)
    >>> ax = dl.plot.sequence(raft.run_for("1s"), follow=write)
    >>> "AppendEntries(x=1)" in [text.get_text() for text in ax.texts]
    True
    """
    given.check_common(ax)
    expect(TEXT, NONE, title=title)
    expect(FLAG, background=background)
    style.pyplot()
    if isinstance(cluster, Failure | Counterexample):
        from .._failure_sequence import sequence_of

        return sequence_of(cluster, follow, window, nodes, ax, title, background=background)
    run, bounds = Run(cluster), None if window is None else given.window(window)
    operations = None if follow is None else operations_of(follow)
    lanes = chosen_lanes(run, nodes)
    scene = scene_of(run, operations, bounds, lanes, background=background)
    if not scene.steps:
        nothing_to_draw(ax := given.axes(ax), _why_empty(run, bounds, has_nodes=nodes is not None))
        ax.set_axis_off()
        return ax
    return draw_scene(scene, None if nodes is None else lanes, title or "", ax, style.pyplot().figure)


def chosen_lanes(run: Run, nodes: Any) -> list[str] | None:
    """Return the lifelines that ``nodes`` names. Those of a part are its nodes and their callers."""
    lanes = run.timeline.get("lanes", run.names)
    if nodes is None:
        own = [run.lane_of(node) for node in run.names if node.startswith(f"{run.part}.")]
        return [lane for lane in lanes if lane in own] if run.part else None
    chosen = []
    for name in units.members(nodes, "nodes", "a list of names of nodes"):
        found = [lane for lane in lanes if lane in (name, f"{run.part}.{name}")]
        found = found or [lane for lane in lanes if "hosts" in run.timeline and lane.partition(".")[0] == name]
        if not found:
            raise ParameterError("nodes", name, f"some of {', '.join(lanes[:30])}{', and others' * (len(lanes) > 30)}")
        chosen += found
    if not chosen:
        raise ParameterError("nodes", nodes, "at least one node")
    return list(dict.fromkeys(chosen))


def scene_of(
    run: Run,
    operations: list[Followed] | None,
    window: tuple[float, float] | None,
    lanes: Collection[str] | None,
    *,
    background: bool,
) -> Scene:
    """Read the rows that a diagram needs, and choose its subject from them."""
    indices = _indices(run, operations, window)
    start = round(window[0] * units.SECOND) if window and run.is_timed else 0
    for count in ROWS_READ if operations is None else (3 * ROWS_READ[-1],):
        read = _with_earlier_rows(run, indices[:count], start, is_followed=operations is not None)
        numbers = range(int(read[0]) + run.trace.dropped, int(read[-1]) + run.trace.dropped + 1) if len(read) else None
        if numbers is None:
            return Scene([], {})
        scene = described(run, *read_steps(run, read, start), numbers)
        for step in scene.steps if operations is None else ():
            if (words := run.vocabulary.words_of(step.node)) and words.queues_operations:
                step.begins, step.completes = [], []
        is_whole = count >= len(indices)
        followed = None if operations is None else followed_calls(operations, scene, must_exist=is_whole and not window)
        causes = attribute(run, scene)
        if start and (followed is None or any(call.begin.time < start for call in followed)):
            open_window(run, scene, causes, start, followed, lanes, background=background)
        elif followed:
            begin = run.time_of(int(indices[0]) + run.trace.dropped)
            skip(scene, sum(step.time < begin for step in scene.steps), followed)
        followed = followed and [call for call in followed if call.begin in scene.steps]
        if followed == []:
            return Scene([], {})
        choose(run, scene, causes, followed, lanes, background=background)
        absorb_starts(scene)
        name_concurrent(run, scene)
        fold(scene)
        if is_whole or len(scene.arrows) > MAX_ARROWS:
            break
    scene.is_cut = not is_whole
    _describe_start(run, scene, start)
    if _lacks_earlier_rows(run, int(indices[0]), is_whole_run=not window and not operations):
        scene.remarks.append("The trace lacks the earlier messages.")
    return scene


def _with_earlier_rows(run: Run, read: NDArray[np.int64], start: int, *, is_followed: bool) -> NDArray[np.int64]:
    """Add to some rows the preceding ones that are needed to understand them."""
    if not len(read):
        return read
    if is_followed:  # the other open operations must be known, to tell them apart
        times = run.trace.columns["time"]
        first = max(int(np.searchsorted(times, run.busy_since(times[read[0]]))), read[0] - ROWS_READ[0])
        return np.concatenate([np.arange(first, read[0]), read])
    if start:  # what is under way at the start has begun in earlier rows
        return np.concatenate([np.arange(max(read[0] - ROWS_READ[0], 0), read[0]), read])
    return read


def _describe_start(run: Run, scene: Scene, start: int) -> None:
    """Mark the start of the window if steps precede it, and state the faults that are in force at the first step."""
    if scene.steps and scene.is_timed:
        if scene.steps[0].time < start:
            scene.window_start = start
            scene.remarks.append("Before the window, only what leads into it is drawn.")
        scene.remarks += faults_in_force(run, scene)


def _lacks_earlier_rows(run: Run, first: int, *, is_whole_run: bool) -> bool:
    """Return whether the trace has dropped, or not recorded, rows that would be drawn before the row ``first``."""
    if run.trace.dropped and first == 0:
        return True
    lapse = max(run.trace._lapses.values(), default=0.0)
    return bool(is_whole_run and lapse > 0 and lapse >= run.trace.columns["time"][first])


def _indices(run: Run, operations: list[Followed] | None, window: tuple[float, float] | None) -> NDArray[np.int64]:
    """Return the rows of a window, or of the lives of some operations with the outages between them."""
    trace, times = run.trace, np.asarray(run.trace.columns["time"])
    begin, end = window or (0.0, math.inf)
    if operations is not None:
        begin = max(begin, min(op.invoked for op in operations))
    if not run.has_kind("send").any() or trace.level is None:
        trace._checked("the messages of a sequence diagram", "full", refuse=Gap.LEVEL, accept=Gap.ANY)
    elif operations is not None or window is not None:
        since = float(np.nextafter(begin, math.inf))
        trace._checked("the messages of a sequence diagram", "full", accept=Gap.CLEARED, since=since)
    is_chosen = np.zeros(len(times), np.bool_)
    first, last = int(np.searchsorted(times, begin)), int(np.searchsorted(times, end, "right"))
    if operations is None or last - first <= ROWS_READ[1]:
        return np.arange(first, min(last, first + ROWS_READ[-1] + 1))
    for op in operations:
        # Some messages of an operation follow its response, such as those to the slowest replica.
        until = math.inf if math.isnan(op.completed) else op.completed + max(op.completed - op.invoked, 0.02)
        is_chosen[np.searchsorted(times, max(op.invoked, begin)) : np.searchsorted(times, min(until, end), "right")] = (
            True
        )
    after = len(times) - int(np.argmax(is_chosen[::-1]))
    last = min(last, after + ROWS_READ[0])
    is_chosen[after:last] = True  # an abandoned attempt may still wait in a queue
    is_chosen[first:last] |= run.has_kind("crash", "start", "pause", "resume")[first:last]
    return np.flatnonzero(is_chosen)


def _why_empty(run: Run, window: tuple[float, float] | None, *, has_nodes: bool) -> str:
    sent = np.asarray(run.trace.columns["time"])[run.has_kind("send")]
    if not len(sent):
        return "The run has no message yet. Run the cluster first, and send it a request if it is idle."
    chosen = " and ".join(name for name, is_given in (("window", window), ("nodes", has_nodes)) if is_given) or "follow"
    return f"No message matches {chosen}. The messages were sent between {sent[0]:g} s and {sent[-1]:g} s."
