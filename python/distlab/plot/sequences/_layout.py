"""Places lifelines and steps. Time runs down in order, and each step goes only as far as legibility needs."""

from __future__ import annotations

import statistics
from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from itertools import accumulate, groupby
from typing import NamedTuple

import numpy as np

from ._scene import Arrow, Scene, Step

ROW = 14.0
"""The height that a text beside a lifeline needs, in points."""

MIN_GAP, USUAL_GAP = 54.0, 110.0
"""The least distance between lifelines, and that of a few lifelines with short labels."""

PAUSE = 4
"""The multiple of a usual message's delay from which a time without events is marked as a break."""

_WAITS = {"wait": 26.0, "handle": 10.0, "release": 10.0}
"""The least height of the bar for each kind of wait."""


class Rows(NamedTuple):
    """The height of the steps, and the positions of the breaks in time."""

    height: float
    breaks: list[float]


def usual_delay(scene: Scene) -> float:
    """Return the median time that a message takes, or 0 if none takes any."""
    delays = [arrow.target.time - arrow.source.time for arrow in scene.arrows if arrow.target is not None]
    return statistics.median([delay for delay in delays if delay] or [0])


def columns(lanes: Sequence[str], widths: Iterable[tuple[list[tuple[int, int]], float]], most: float) -> list[float]:
    """Return the distance of each lifeline from the first, which is at most ``most`` if the gaps allow that.

    Each entry of ``widths`` has some pairs of lifelines, and a width that should fit between one of these pairs.
    """
    gaps = np.full(len(lanes) - 1, min(max(440 / len(lanes), MIN_GAP), USUAL_GAP))
    for spans, width in sorted(widths, key=lambda entry: max(right - left for left, right in entry[0])):
        left, right = max(spans, key=lambda span: gaps[span[0] : span[1]].sum())
        gaps[left:right] += max(width - gaps[left:right].sum(), 0) / max(right - left, 1)
    if (spare := (gaps - MIN_GAP).sum()) and gaps.sum() > most:
        gaps = MIN_GAP + (gaps - MIN_GAP) * max(1 - (gaps.sum() - most) / spare, 0)
    return [0.0, *accumulate(gaps.tolist())]


def stub_drop(arrow: Arrow, places: dict[str, int], zoom: float) -> float:
    """Return how far down a message without a target reaches. Those of one step fan out."""
    rank = [other for other in arrow.source.sent if other.target is None and other.to == arrow.to].index(arrow)
    start = places[arrow.source.lane]
    reach = places[arrow.to] - start
    # It would lie on an arrow that goes further in the same direction.
    rank += any(other.target and (places[other.to] - start) * reach > reach**2 for other in arrow.source.sent)
    return zoom * (12 + 3 * abs(reach) + ROW * rank)


def rows(scene: Scene, texts_beside: Callable[[Step], int], zoom: float) -> Rows:
    """Set the ``y`` of every step. ``texts_beside`` counts the lines of text that a step has beside its lifeline."""
    places, room = {lane: place for place, lane in enumerate(scene.lanes)}, ROW * zoom
    arrival, delay = _arrivals(scene, places, zoom), usual_delay(scene)
    pause = PAUSE * delay
    first_steps, fold_ends = {fold.first for fold in scene.folds}, {fold.last: fold.end for fold in scene.folds}
    bottom, time, breaks = 20.0 * zoom, scene.steps[0].time, []
    free = defaultdict[str, float](float)  # the next position on each lifeline
    tails = 0.0  # the lowest end of the messages without a target
    for _, same_time in groupby(scene.steps, lambda step: step.time):
        group = list(same_time)
        is_break = scene.is_timed and group[0].time - time > pause and (pause > 0 or len(scene.arrows) > 0)
        if is_break or group[0] in first_steps:
            bottom = max(bottom, tails)
            breaks += [bottom + room] if is_break else []
            bottom += 2.2 * room
        sent_earlier = [step for step in group if step.cause and step.cause.time < step.time]
        # A clearly later event must not seem to share the row of an earlier one, and so its time.
        gap = 13 if scene.is_timed and group[0].time - time > delay / 4 and not group[0].received else 3
        floor = max([bottom + gap * zoom, *(free[step.lane] for step in group[:1]), *map(arrival, sent_earlier)])
        previous: dict[str, Step] = {}
        for step in group:
            if step.kind == "fault" or (step.begins and any(other.completes for other in previous.values())):
                floor = max(floor, bottom + room * (1 + (step.kind == "fault") * texts_beside(step) / 2))
            twin = previous.get(step.lane)
            is_twin = twin is not None and _shares_place(twin, step)
            step.y = max(twin.y if twin and is_twin else max(floor, free[step.lane]), arrival(step))
            lines = max(texts_beside(step) - 0.7, 1.0 if step.sent or texts_beside(step) else 0.35)
            free[step.lane] = max(free[step.lane], step.y + room * lines)
            drops = [stub_drop(arrow, places, zoom) for arrow in step.sent if arrow.target is None]
            tails, bottom = max([tails, *(step.y + drop for drop in drops)]), max(bottom, step.y)
            free[step.lane] = max([free[step.lane], *(step.y + drop - room for drop in drops)])
            for arrow in step.sent:  # a later timeout at the receiver stands below the loss
                if arrow.loss and arrow.target is None:
                    free[arrow.to] = max(free[arrow.to], step.y + stub_drop(arrow, places, zoom) + 4)
            previous[step.lane], time = step, max(step.time, fold_ends.get(step, time))
            if step.kind in ("fault", "crash") or step in fold_ends:
                floor = bottom = max(bottom, tails if step in fold_ends else 0) + 0.6 * room
    return Rows(max(bottom + 1.8 * room, tails + room), breaks)


def _shares_place(earlier: Step, step: Step) -> bool:
    """Return whether two equal messages arrive together, so that their arrows meet."""
    if earlier.received is None or step.received is None or earlier.sent or earlier.role or earlier.state:
        return False
    is_other_route = earlier.received.source.lane != step.received.source.lane
    return is_other_route and earlier.received.label.text == step.received.label.text and not earlier.completes


def _arrivals(scene: Scene, places: dict[str, int], zoom: float) -> Callable[[Step], float]:
    """Return the function for the highest position of a step: far enough below the sending of its message."""
    order = {step: index for index, step in enumerate(scene.steps)}
    flights = [arrow for arrow in scene.arrows if arrow.target is not None]
    sends = sorted(order[arrow.source] for arrow in flights)
    ends = sorted(order[arrow.target] for arrow in flights if arrow.target is not None)

    def arrival(step: Step) -> float:
        if (arrow := step.received) is None:
            if step.cause is None:
                return 0.0
            return step.cause.y + zoom * _WAITS.get(step.kind, 0) * (step.cause.time < step.time)
        # A crowd of messages needs steeper arrows, or their labels have no room between them.
        crowd = bisect_right(sends, order[arrow.source]) - bisect_left(ends, order[arrow.source] + 1)
        distance = abs(places[arrow.to] - places[arrow.source.lane])
        return arrow.source.y + zoom * (16 + 3 * distance + 3.5 * min(crowd, 12))

    return arrival
