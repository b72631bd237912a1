"""Lays out a scene on a sheet: headings, lifelines with their bands, operations, faults, times and the caption."""

from __future__ import annotations

import math
import re
from collections import Counter
from collections.abc import Iterator
from functools import partial
from itertools import groupby, pairwise
from typing import NamedTuple

from ..._support._tables import counted
from ...cluster.value_text import duration_text
from ..runs._connectivity import listed
from ._arrows import LABEL, Arrows, inks_of, text_of, waves_of
from ._in_force import MAX_FAULTS
from ._layout import MIN_GAP, Rows, columns, usual_delay
from ._scene import DELIVERS, DOWN, PARTLY_CUT, PAUSED, Arrow, Band, Call, Scene, Span, Step
from ._sheet import GREY, INK, RED, Font, Place, Sheet
from ._subject import outage_after

TITLE, NAME, SMALL = Font(11.5, is_bold=True), Font(10.5, is_bold=True), Font(8.0, GREY)
OPERATION, FAULT, NOTE = Font(9.0, is_bold=True), Font(9.0, RED, is_bold=True), Font(8.5, is_italic=True)
TIMER, STATE = Font(8.0, GREY, is_italic=True), Font(8.5)

TONES = {"calm": "#E4E4E4", "good": "#A9DDC6", "waiting": "#FBD98E", "bad": "#F6BBA6"}
TINTS = ("#B9D7F2", "#E6C3E0", "#C9E7A8", "#D9CDB8", "#BFE8EA")
"""The colours of the states without a tone, in the order of their appearance."""

LINE, CUT_OFF, FOLD = "#9A9A9A", "#FBE2DF", "#F4F4F4"
SHADING_LAYER = 0.5

MAX_SIDE_WIDTH, MAX_OPERATION_WIDTH = 150.0, 185.0
"""The widths from which a text beside a lifeline is wrapped."""

FAULT_MARGIN = 115.0
"""The width of the right margin, if the label of a network fault would cover arrows elsewhere."""

NARROW_WIDTH = 520.0
"""The width of a sheet below which those texts are wrapped earlier."""

MAX_OPERATIONS = 8
"""The maximum number of lines for the operations that begin or end in one step."""

MAX_TICKS = 40

MIN_WIDTH, PADDING = 330.0, 8.0

BAR_PITCH, MAX_BARS = 6.0, 8
"""The distance between overlapping bars of one lifeline, and the most that stand side by side."""

WORK, CUT = "#8A8A8A", "#E6B84F"

# A text takes the place of least cost: its penalty below, plus the weights of the lines that it covers. All of these
# are tuned, and matter only in proportion: raising one makes its flaw rarer, and the other flaws more common.

RULE_WEIGHT, SNAPSHOT_WEIGHT, LIFELINE_WEIGHT, OPERATION_WEIGHT = 1, 2, 3, 10
"""The costs of covering a piece of a rule across the sheet, a snapshot's cut, a lifeline, and an operation's bar."""

MOVE_COST, INNER_SIDE_COST = 3, 12
"""The penalties for each point by which a text leaves its height, and for the side that faces the arrows."""

TICK_COST, PAST_END_COST = 60, 100
"""The penalties for taking the place of a time, and for standing below the end of the text's own band or bar."""

OTHER_LIFELINE_COST, OTHER_BAR_COST = 250, 600
"""The penalties for reaching over the next lifeline, and for standing behind another wait's bar. They are the highest,
since the text then seems to belong to that lifeline or bar."""

OWN_BAND_BONUS = 140
"""The negative penalty of a label on its own band. It offsets the weight of the band, which the label may cover."""

ACROSS_STEP, SECOND_HEIGHT_COST = 20, 20
"""For a text across all lifelines: the distance between its places, each of which costs 1 more than the one to its
right, and the penalty for its second choice of height."""

UNTINTED_CROSSING = 0.4
"""The part of a flaw that a plain text on another lifeline counts as. A tinted one looks like that node's state."""

MOVE_STEP, MAX_RISE, MAX_BAR_RISE, MAX_DROP, MAX_BAND_DROP, MAX_DROP_ON_BAND = 3, 18, 6, 22, 46, 40
"""The distance between the heights that a text tries, and how far it may move up or down, in points. With more room
it finds a free place more often, but strays from its step. The label of a bar or a band stays near its top."""

LABEL_INSET = 7
"""The distance from the top of a band or a bar to the middle of its label's first line."""

WIDTH_PER_ARROW, MAX_TRAFFIC_WIDTH = 5, 150
"""The width that a gap between lifelines gets for each arrow across it, and the most that the busiest gap gets."""

LABEL_PADDING, MIN_LABEL_SPAN, UNDELIVERED_SPAN = 30, 70, 20
"""The width that an arrow gets beyond its label, the least in all, and more if it ends before its receiver."""

WAVE_SHARE, MAX_WAVE_SPAN = 0.7, 140
"""A shared label needs room on only one of its arrows. Each of them gets this share of its width, up to a limit."""

Tick = tuple[Step, str]

_CRASHES = {"wipe": "crashes, loses its disk", "exception": "raises an exception"}


class Stretch(NamedTuple):
    """A part of a lifeline in one condition, between two steps or the ends of the diagram."""

    begin: Step | None
    end: Step | None
    band: Band
    outage: str


class SideText(NamedTuple):
    """A text beside a lifeline. It may move down by ``reach``, and belongs to the bar at the offset ``shift``."""

    lane: str
    y: float
    text: str
    font: Font
    reach: float = 0.0
    shift: float = 0.0
    neighbours: tuple[float, ...] = ()
    """The offsets of the other waits' bars at its height."""
    is_effect: bool = False
    """Whether it results from a request at its height, and so must not stand above that."""


def heading_and_stretches(scene: Scene, lane: str) -> tuple[str, list[Stretch]]:
    """Return a lifeline's role if that never changes, and its parts with their bands."""
    role, state, outage = scene.lifelines[lane]
    steps = [step for step in scene.steps if step.lane == lane]
    roles = {band.text for band in (role, *(step.role for step in steps)) if band and band.text}
    is_fixed = len(roles) == 1 and (bool(role.text) or outage == DOWN) and all(step.role != Band() for step in steps)
    if is_fixed and any(step.kind == "crash" for step in steps):  # another node may have had the role meanwhile
        is_fixed = not any(step.role and step.role.text in roles for step in scene.steps if step.lane != lane)
    stretches = [Stretch(None, None, state if state.text or is_fixed else role, outage)]
    for step in steps:
        role, state, outage = step.role or role, step.state or state, outage_after(step, outage)
        band = state if state.text or is_fixed else role
        if (band, outage) != stretches[-1][2:] and not outage == stretches[-1].outage == DOWN:
            stretches[-1] = stretches[-1]._replace(end=step)
            stretches.append(Stretch(step, None, band, outage))
    return roles.pop() if is_fixed and roles != {lane} else "", stretches


def _placing_order(side: SideText) -> tuple[bool, ...]:
    """Rank first the texts that cannot move far. A delivery precedes the band that it leaves behind."""
    return side.font is not OPERATION, not side.text.startswith(DELIVERS), not side.font.tint


def _moves(side: SideText, extra: float) -> range:
    """Return the distances by which a text may move down. ``extra`` is half the height of its further lines."""
    rise = 0 if side.is_effect else MAX_BAR_RISE if side.reach else MAX_RISE + MOVE_STEP * int(2 * extra / MOVE_STEP)
    drop = max(min(int(side.reach) - 10, MAX_BAND_DROP), MAX_DROP) if side.font.tint else MAX_DROP
    return range(-rise, drop, MOVE_STEP)


def _uncounted(band: Band) -> str:
    """Return the text of a band up to its first count of things."""
    return re.split(r" [\d,]+ \w", band.text)[0]


class Diagram:
    """The sheets of one scene. ``spread`` is the factor by which the labels get more width than they need.

    If ``is_inward``, there are no margins for texts. These stand between the lifelines, in rows of their own.
    """

    def __init__(self, scene: Scene, title: str, max_width: float, spread: float, *, is_inward: bool) -> None:
        self.scene, self._inks, self._is_inward = scene, inks_of(scene), is_inward
        self._waves = waves_of(scene, self._inks)
        self._lifelines = {lane: heading_and_stretches(scene, lane) for lane in scene.lanes}
        self._calls = [call for step in scene.steps for call in step.begins]
        self._order, self._tints = {step: index for index, step in enumerate(scene.steps)}, dict[str, str]()
        self._waits = [wait for wait in scene.waits if wait.begin in self._order and wait.begin.lane in scene.lanes]
        self._shifts = self._bar_shifts()
        self._thickness = dict.fromkeys(scene.lanes, 0.0)  # of the bars on the outer side of each lifeline
        for bar, shift in self._shifts.items():
            self._thickness[bar.begin.lane] = max(self._thickness[bar.begin.lane], abs(shift))
        self._height, self._narrowing = (
            0.0,
            min(max_width / max(NARROW_WIDTH, (160 if spread < 1.5 else 210) * len(scene.lanes)), 1.0) ** 2,
        )
        self._left = PADDING + (max(SMALL.width(text) for _, text in self._tick_texts()) + 4 if scene.is_timed else 0)
        self._gaps: dict[str, float] = {}  # the room for texts between lifelines, once these are placed
        self._x, self._width = self._columns(max_width, spread)
        for lane in scene.lanes if is_inward else scene.lanes[1:-1]:
            self._gaps[lane] = max(
                self._x[pair[1]] - self._x[pair[0]] for pair in pairwise(scene.lanes) if lane in pair
            )
        self._labels: dict[Arrow, str] = {}
        for wave in self._waves:
            span = max(abs(self._x[arrow.to] - self._x[arrow.source.lane]) for arrow in wave) or max_width / 4
            self._labels.update(dict.fromkeys(wave, text_of(wave[0], max(span - 16, 56))))
        self._title = TITLE.wrapped(title, self._width - 2 * PADDING)
        self._names = {lane: self._heading(lane) for lane in scene.lanes}
        heights = [sum(font.height(text) + 4 for text, font in lines) for lines in self._names.values()]
        # If neighbours would touch, every second heading stands higher.
        halves = {lane: max(font.width(text) for text, font in lines) / 2 for lane, lines in self._names.items()}
        gaps = (self._x[right] - halves[right] - self._x[left] - halves[left] for left, right in pairwise(scene.lanes))
        self._lift = max(heights) if min(gaps, default=2) < 2 else 0.0
        self._top = self._lift + PADDING + (TITLE.height(self._title) + 14 if title else 0) + max(heights) + 2

    # -- geometry -------------------------------------------------------------------------------------

    def _outer(self, lane: str) -> int:
        """Return the direction away from the middle of the sheet."""
        return -1 if self.scene.lanes.index(lane) < (len(self.scene.lanes) - 1) / 2 else 1

    def _is_amid_arrows(self, step: Step) -> bool:
        """Return whether a message is in flight at a step."""
        later = self.scene.steps[self._order[step] :]
        return any(other.received and self._order[other.received.source] < self._order[step] for other in later)

    def _bar_shifts(self) -> dict[Call | Span, float]:
        """Return the offset of each operation and wait from its lifeline. Those that overlap stand side by side."""
        bars: list[Call | Span] = [*self._calls, *self._waits]
        busy_until = {lane: [0] * MAX_BARS for lane in self.scene.lanes}
        shifts = {}
        for bar in sorted(bars, key=lambda bar: self._order[bar.begin]):
            slots, end = busy_until[bar.begin.lane], self._end_of(bar)
            free_from = [max(until, self._order[bar.begin]) for until in slots]
            slot = free_from.index(min(free_from))
            slots[slot] = max(slots[slot], self._order[end] if end and end in self._order else len(self._order))
            shifts[bar] = slot * BAR_PITCH * self._outer(bar.begin.lane)
        return shifts

    def _columns(self, max_width: float, spread: float) -> tuple[dict[str, float], float]:
        """Return the position of each lifeline, and the width of the sheet."""
        lanes = self.scene.lanes
        needs = dict.fromkeys(lanes, 0.0)  # the room that each lifeline needs on one of its sides
        for side in self._side_texts():
            needs[side.lane] = max(needs[side.lane], side.font.width(side.text) + 14 + self._thickness[side.lane])
        for wave in self._waves:
            if wave[0].to == wave[0].source.lane:
                needs[wave[0].to] = max(needs[wave[0].to], LABEL.width(text_of(wave[0])) + LABEL_PADDING + 6)
        widths = list(self._arrow_widths(spread))
        for place, lane in enumerate(lanes[1:-1], 1):  # a text is clearly nearer to its own lifeline than to the next
            left = place - (self._outer(lane) < 0)
            widths.append(([(left, left + 1)], needs[lane] + 20))
        names = [max(NAME.width(lane), SMALL.width(self._lifelines[lane][0])) for lane in lanes]
        widths += [
            ([(place, place + 1)], (left + right) / 2 + 10) for place, (left, right) in enumerate(pairwise(names))
        ]
        before, after = self._margins(needs, names, max_width, spread)
        if self._is_inward:
            before, after = (
                6 + self._thickness[lanes[0]],
                max(names[-1] / 2 - 6, 4 + self._thickness[lanes[-1]], 20 * bool(self._tints)),
            )
            widths.append(([(0, len(lanes) - 1)], max_width))
        offsets = columns(lanes, widths, max_width - self._left - before - after - PADDING)
        spare = max(min(MIN_WIDTH, max_width) - (self._left + before + offsets[-1] + after + PADDING), 0)
        x = {lane: self._left + before + spare / 2 + offset for lane, offset in zip(lanes, offsets, strict=True)}
        return x, x[lanes[-1]] + after + spare / 2 + PADDING

    def _arrow_widths(self, spread: float) -> Iterator[tuple[list[tuple[int, int]], float]]:
        """Yield the widths that the arrows and their labels need, as :func:`columns` takes them."""
        places = {lane: place for place, lane in enumerate(self.scene.lanes)}

        def span_of(arrow: Arrow) -> tuple[int, int]:
            ends = places[arrow.source.lane], places[arrow.to]
            return min(ends), max(ends)

        traffic = Counter(gap for arrow in self.scene.arrows for gap in range(*span_of(arrow)))
        for gap, count in traffic.items():  # more width goes where most arrows are
            width = min(WIDTH_PER_ARROW * count, MAX_TRAFFIC_WIDTH * count / max(traffic.values()))
            yield [(gap, gap + 1)], spread * width
        for wave in (wave for wave in self._waves if wave[0].to != wave[0].source.lane):
            spans, width = list(map(span_of, wave)), LABEL.width(text_of(wave[0])) + LABEL_PADDING
            is_undelivered = all(arrow.target is None for arrow in wave)
            yield spans, spread * max(width, MIN_LABEL_SPAN) + UNDELIVERED_SPAN * is_undelivered
            yield from (([span], spread * WAVE_SHARE * min(width, MAX_WAVE_SPAN)) for span in spans)

    def _margins(
        self, needs: dict[str, float], names: list[float], max_width: float, spread: float
    ) -> tuple[float, float]:
        """Return the room before the first lifeline and after the last. ``names`` has the widths of the headings."""
        lanes = self.scene.lanes
        folds = max((OPERATION.width(text) + 24 for _, text in self._fold_texts()), default=0)
        before, after = max(needs[lanes[0]], names[0] / 2, 24), max(needs[lanes[-1]], names[-1] / 2, folds, 24)
        if any(self._is_amid_arrows(step) for step in self.scene.steps if step.kind == "fault" and not step.lane):
            after = max(after, FAULT_MARGIN * self._narrowing)
        margins = max(max_width - self._left - PADDING - 1.4 * MIN_GAP * (len(lanes) - 1), 48)
        # On a narrow sheet, the texts of the first lifeline stand among the times.
        before = max(
            min(before, margins - after - 50 * (spread > 1.25 and max_width < MIN_WIDTH)), before - self._left, 10
        )
        after = max(min(after, margins - before), after - PADDING + 2)
        margins += 0.4 * MIN_GAP * (len(lanes) - 1)
        share = min(margins / (before + after), 1.0)
        return before * share, max(after * share, names[-1] / 2 - PADDING, 28)

    def _heading(self, lane: str) -> list[tuple[str, Font]]:
        """Return the lines above a lifeline. A name that is too wide for its column is broken after its dots."""
        others = [abs(x - self._x[lane]) for other, x in self._x.items() if other != lane]
        room, role = min(others, default=self._width) - 4, self._lifelines[lane][0]
        name = lane
        if NAME.width(lane) > room and sum(NAME.width(other) > room for other in self._x) > 1:
            name = NAME.wrapped(lane.replace(".", ". ").replace("-", "- ").replace("_", "_ "), room)
            name = name.replace(". ", ".").replace("- ", "-").replace("_ ", "_")
        return [(name, NAME), *([(SMALL.wrapped(role, room), SMALL)] if role else [])]

    def sheet(self, zoom: float, max_height: float = math.inf, *, labels_first: bool = False) -> Sheet | None:
        """Return the sheet on which time is stretched by ``zoom``, or None if that is too high.

        With ``labels_first``, the labels of messages get their places before the texts beside the lifelines.
        """
        scene = self.scene
        rows = Rows(scene, self._x, self._line_counts(), zoom, is_inward=self._is_inward)
        self._height = rows.height
        if self._top + self._height > max_height:
            return None
        sheet = Sheet(self._width, self._top + self._height + 6)
        sheet.x, sheet.y = self._x, {step: self._top + step.y for step in scene.steps}
        self._draw_headings(sheet)
        self._draw_sides(sheet)
        for lane in scene.lanes:
            self._draw_lifeline(sheet, lane, rows.breaks)
        self._draw_bars(sheet)
        arrows = Arrows(sheet, scene, rows, self._top)
        arrows.draw(self._inks)
        self._draw_folds(sheet)
        self._draw_steps(sheet)
        if scene.window_start is not None and rows.window_start is not None:
            text = f"the window starts at {scene.window_start / 1e6:,.10g} ms"
            self._draw_rule(sheet, self._top + rows.window_start, text, NOTE)
        self._draw_snapshots(sheet)
        ticks = self._tick_texts() if scene.is_timed else []
        after_breaks = {min((step.y for step in scene.steps if step.y > y), default=0) for y in rows.breaks}
        taken = self._draw_ticks(sheet, [tick for tick in ticks if tick[0].y in after_breaks], [])
        if labels_first:
            arrows.label(self._waves, self._labels, self._inks)
        for side in sorted(self._side_texts(), key=_placing_order):
            self._write_beside(sheet, side)
        if not labels_first:
            arrows.label(self._waves, self._labels, self._inks)
        self._draw_ticks(sheet, ticks, taken)
        footnotes = [(f"{number} {text}", SMALL._replace(colour=INK)) for text, number in sheet.footnotes.items()]
        for paragraph, font in [*footnotes, (self._caption(is_shaded=SHADING_LAYER in sheet.areas), SMALL)]:
            text = font.wrapped(paragraph, self._width - 2 * PADDING)
            self._write_left(sheet, text, sheet.height + font.height(text) / 2 + 2, font)
            sheet.height += font.height(text) + 4
        sheet.height += PADDING / 2
        return sheet if sheet.height <= max_height else None

    def _line_counts(self) -> dict[Step | Arrow, int]:
        """Return the number of lines of text beside each step, and of the label of each message."""
        lines = dict[Step | Arrow, int]()
        lines.update((arrow, text.count("\n") + 1) for arrow, text in self._labels.items())
        for step in self.scene.steps:
            lines[step] = sum(side.text.count("\n") + 1 for side in self._texts_of(step))
            lines[step] += bool(step.role or step.state) + (step.kind == "fault" and not step.lane)
            lines[step] += sum(wait.begin is step and bool(wait.text) for wait in self._waits)
        for _, stretches in self._lifelines.values():
            for before, stretch in pairwise(stretches):
                if stretch.begin and stretch.outage != before.outage:
                    lines[stretch.begin] += 1
        return lines

    def _wrapped(self, text: str, font: Font, lane: str) -> str:
        """Break a text beside a lifeline into lines. These are shorter between two lifelines, where arrows pass."""
        width = MAX_OPERATION_WIDTH if font is OPERATION else MAX_SIDE_WIDTH
        width *= min(self._narrowing, 0.75 if lane in self.scene.lanes[1:-1] else 1)
        room = self._gaps.get(lane, math.inf) - 20
        if self._is_inward and lane in self._gaps:
            return font.wrapped(text, max(room + 10 * bool(font.tint), 110 if font is OPERATION else 48))
        return font.wrapped(text, min(max(width, 84 if font is OPERATION else 62), max(room, 40)))

    def _y(self, step: Step | None, default: float) -> float:
        return default if step is None or step not in self._order else step.y

    # -- texts ----------------------------------------------------------------------------------------

    def _texts_of(self, step: Step) -> Iterator[SideText]:
        """Yield the texts of a step's operations, timer, notes and faults."""
        lines = [self._result_text(call) for call in step.completes if call.begin is not step]
        lines += [call.request + (f" → {call.result}" if call.end is step else "") for call in step.begins]
        if len(lines) > MAX_OPERATIONS:
            lines[MAX_OPERATIONS - 1 :] = [f"and {len(lines) - MAX_OPERATIONS + 1:,} more"]
        if lines and step.lane in self._lifelines:
            text = "\n".join(self._wrapped(line, OPERATION, step.lane) for line in lines)
            shift = self._shifts.get([*step.completes, *step.begins][0], 0.0)
            yield SideText(step.lane, step.y, text, OPERATION, shift=shift)
        texts: list[tuple[str, Font]] = []
        if step.kind == "timer" and step.text:
            texts.append((step.text, TIMER))
        elif step.kind == "fault" and step.lane:
            spared = listed([lane for lane in step.spared if lane in self.scene.lanes])
            texts.append(
                (f"{step.lane} is cut off from all but {spared} (added later)" if spared else step.text, FAULT)
            )
        notes = [
            note + f" \N{MULTIPLICATION SIGN} {count:,}" * (count > 1) for note, count in Counter(step.notes).items()
        ]
        texts += [(", ".join(notes), NOTE)] if notes else []
        for text, font in texts if step.lane in self._lifelines else ():
            is_effect = font is NOTE and bool(step.begins)
            yield SideText(step.lane, step.y, self._wrapped(text, font, step.lane), font, is_effect=is_effect)

    def _result_text(self, call: Call) -> str:
        latency = call.end.time - call.begin.time if call.end and self.scene.is_timed else 0
        # With overlapping operations at one node, a result must say which of them it ends.
        others = [other for other in self._calls if other is not call and other.begin.lane == call.begin.lane]
        ends = [(other.begin.time, other.end.time if other.end else math.inf) for other in others]
        is_shared = any(begin < call.begin.time + latency and call.begin.time < end for begin, end in ends)
        return f"{call.request * is_shared} → {call.result}".strip() + f" after {duration_text(latency)}" * bool(
            latency
        )

    def _side_texts(self) -> Iterator[SideText]:
        for step in self.scene.steps:
            yield from self._texts_of(step)
        for lane, (_, stretches) in self._lifelines.items():
            for before, stretch in zip([None, *stretches], stretches, strict=False):
                yield from self._band_texts(lane, before, stretch)
        for wait in (wait for wait in self._waits if wait.text):
            lane, font = wait.begin.lane, TIMER._replace(colour=INK)
            reach = max(self._y(wait.end, self._height) - wait.begin.y, 1)
            neighbours = tuple(
                self._shifts[other]
                for other in self._waits
                if other.begin.lane == lane
                and other.begin.y <= wait.begin.y + LABEL_INSET < self._y(other.end, self._height)
            )
            text = self._wrapped(wait.text, font, lane)
            yield SideText(lane, wait.begin.y, text, font, reach, self._shifts[wait], neighbours)
        for group in self.scene.cut_off:  # no step tells of a fault that began earlier
            for lane in [lane for lane in self.scene.lanes if lane in group][-1:]:
                yield SideText(lane, 8, "link cut" if PARTLY_CUT in self.scene.remarks else "partitioned", FAULT)
        waiting = [call for call in self._calls if call.result == "no response" and not self._end_of(call)]
        for lane in dict.fromkeys(call.begin.lane for call in waiting):
            text = f"no response by {duration_text(self.scene.now)}" if self.scene.is_timed else "no response yet"
            if sum(call.begin.lane == lane for call in self._calls) > 1:
                requests = [call.request for call in waiting if call.begin.lane == lane]
                if len(requests) > MAX_OPERATIONS:
                    requests[MAX_OPERATIONS - 1 :] = [f"and {len(requests) - MAX_OPERATIONS + 1:,} more"]
                text = f"{', '.join(requests)}: {text}"
            text = self._wrapped(text, OPERATION, lane)
            yield SideText(lane, self._height - OPERATION.height(text), text, OPERATION._replace(colour=GREY))

    def _end_of(self, bar: Call | Span) -> Step | None:
        """Return the step at which a bar ends: its own last one, or else the crash of its node."""
        later = self.scene.steps[self._order[bar.begin] :] if bar.end is None else ()
        return bar.end or next((step for step in later if (step.kind, step.lane) == ("crash", bar.begin.lane)), None)

    def _band_texts(self, lane: str, before: Stretch | None, stretch: Stretch) -> Iterator[SideText]:
        top, bottom = self._y(stretch.begin, 0), self._y(stretch.end, self._height)
        lasted = stretch.end.time - stretch.begin.time if stretch.begin and stretch.end and self.scene.is_timed else 0
        if before is not None and before.outage == DOWN:
            yield SideText(lane, top, "restarts", FAULT)
        if stretch.outage == DOWN:
            text = _CRASHES.get(stretch.begin.label, "crashes") if stretch.begin else "down"
            yield SideText(lane, top + 8 * (stretch.begin is None), text, FAULT)
        elif stretch.outage == PAUSED:
            yield SideText(lane, top, "paused" + f" for {duration_text(lasted)}" * bool(lasted), FAULT, bottom - top)
        elif stretch.band.text and not (before and before.outage == PAUSED and before.band == stretch.band):
            is_state = stretch.begin and stretch.begin.state == stretch.band
            is_timed = lasted and is_state and stretch.band.tone == "waiting" and stretch.end and stretch.end.state
            # A wait that goes on with another count, as in "holds back 2 messages", outlasts each of its bands.
            neighbours = [before.band if before else None, stretch.end.state if stretch.end else None]
            is_part = _uncounted(stretch.band) in (
                _uncounted(band) for band in neighbours if band and band != stretch.band
            )
            text = stretch.band.text + (f", {duration_text(lasted)}" if is_timed and not is_part else "")
            font = STATE._replace(tint=self._tint(stretch.band))
            yield SideText(lane, top, self._wrapped(text, font, lane), font, max(bottom - top, 1))

    def _tint(self, band: Band) -> str:
        if band.tone is not None:
            return TONES[band.tone]
        return self._tints.setdefault(band.text.partition(",")[0], TINTS[len(self._tints) % len(TINTS)])

    def _places_beside(self, side: SideText, text: str) -> list[Place]:
        """Return the places of a text beside its lifeline. It prefers the outer side, and its own height."""
        x, outer, width = self._x[side.lane], self._outer(side.lane), side.font.width(text)
        extra = (side.font.height(text) - side.font.size) / 2
        y, places = self._top + side.y + extra + LABEL_INSET * bool(side.reach), []
        for sign in (outer, -outer):
            gap = 11 + self._thickness[side.lane] * (sign == outer)
            is_crossed = any(0 < sign * (other - x) < gap + width + 6 for other in self._x.values())
            is_behind_bar = any(sign * (other - side.shift) > 0 for other in side.neighbours)
            is_among_times = sign < 0 and x - gap - width < self._left - 4
            side_cost = INNER_SIDE_COST * (sign != outer) + TICK_COST * is_among_times
            side_cost += OTHER_LIFELINE_COST * is_crossed + OTHER_BAR_COST * is_behind_bar
            for move in _moves(side, extra):
                cost = side_cost + MOVE_COST * abs(move) + PAST_END_COST * (0 < side.reach < move + LABEL_INSET)
                places.append((x + sign * (gap + width / 2), y + move, 0.0, float(cost)))
        if self._is_inward and side.font.tint and side.reach:
            centre = min(x, self._width - width / 2 - 4)
            for move in range(0, int(min(side.reach, MAX_DROP_ON_BAND)), MOVE_STEP):
                places.append((centre, y + move, 0.0, float(MOVE_COST * move - OWN_BAND_BONUS)))
        return places

    def _write_beside(self, sheet: Sheet, side: SideText) -> None:
        """Write a text beside its lifeline, with a short line to the point that it describes."""
        x, y = self._x[side.lane], self._top + side.y
        centre, middle, _, _ = sheet.label(side.text, partial(self._places_beside, side), side.font, x)
        sign = 1 if centre > x else -1
        covered = sum(
            abs(other - centre) < side.font.width(side.text) / 2 + 4 for other in self._x.values() if other != x
        )
        sheet.crossed += covered * (1.0 if side.font.tint else UNTINTED_CROSSING)
        if abs(centre - x) < side.font.width(side.text) / 2:
            return
        edge = x + sign * (10 + self._thickness[side.lane] * (sign == self._outer(side.lane)))
        extra = (side.font.height(side.text) - side.font.size) / 2
        is_beside_band = side.font.tint and y + LABEL_INSET < middle < y + side.reach - 2
        y = middle if is_beside_band else y + min(side.reach / 2, LABEL_INSET)
        ends = [(x + side.shift, y), (edge, min(max(y, middle - extra), middle + extra))]
        sheet.line(ends, side.font.tint or GREY, 4.0 if side.font.tint else 0.6, layer=2.5)

    def _write_left(self, sheet: Sheet, text: str, y: float, font: Font) -> None:
        sheet.write(text, (PADDING + font.width(text) / 2, y, 0, 0), font, toward=0)

    def _places_across(self, heights: list[float], font: Font, text: str) -> list[Place]:
        """Return the places of a text that concerns all lifelines. It prefers the right margin."""
        half = font.width(text) / 2
        shifts = range(0, max(int(self._width - self._left - 2 * half - PADDING), 1), ACROSS_STEP)
        return [
            (self._width - PADDING - half - shift, y, 0, shift / ACROSS_STEP + SECOND_HEIGHT_COST * (y != heights[0]))
            for y in heights
            for shift in shifts
        ]

    def _caption(self, *, is_shaded: bool) -> str:
        scene = self.scene
        hidden = [f"{what} ({counted(count, 'message')})" for what, count in scene.left_out.items() if count]
        missing = scene.servers.union(scene.active).intersection(scene.lifelines).difference(scene.lanes)
        noun = "idle node" if missing.isdisjoint(scene.active) else "more node"
        hidden += [counted(len(missing), noun)] if missing else []
        sentences = [
            "Time is in order, not to scale." if scene.is_timed else "The steps are in order, and have no times."
        ]
        if any(arrow.target is None and not arrow.loss for arrow in scene.arrows):
            sentences.append("A message that ends in a circle is not delivered in the steps shown.")
        if any(not wait.is_work for wait in self._waits):
            sentences.append("A hollow bar is time held at a node.")
        if any(wait.is_work and not wait.text for wait in self._waits):
            sentences.append("A grey bar is work.")
        if is_shaded and PARTLY_CUT not in scene.remarks:
            exception = f", which messages of {listed(crossing)} cross" if (crossing := scene.crossing) else ""
            sentences.append(f"Shading marks a side of a partition{exception}.")
        sentences += [f"Not drawn: {', '.join(hidden)}."] if hidden else []
        outages = [f"{lane} {text}" for lane, text in scene.outages if lane not in scene.lanes]
        if len(outages) > MAX_FAULTS:
            outages[MAX_FAULTS:] = [f"and {len(outages) - MAX_FAULTS:,} more"]
        sentences += [f"Elsewhere: {'; '.join(outages)}."] if outages else []
        return " ".join([*sentences, *scene.remarks])

    def _fold_texts(self) -> Iterator[tuple[tuple[Step, Step], str]]:
        for fold in self.scene.folds:
            shortest, longest = duration_text(min(fold.periods)), duration_text(max(fold.periods))
            pace = f"every {shortest}" if shortest == longest else f"{shortest} to {longest} apart"
            yield (fold.first, fold.last), f"\N{MULTIPLICATION SIGN} {fold.count_:,}, {pace}"

    def _tick_texts(self) -> list[Tick]:
        """Return the times of steps, the most important first, with the digits that tell messages apart."""
        steps, delay = self.scene.steps, usual_delay(self.scene)
        unit, size = ("s", 1e9) if steps[-1].time >= 1e10 or delay >= 1e9 else ("ms", 1e6)
        resolution = delay or (steps[-1].time - steps[0].time) / len(steps) or size
        digits = min(max(1 - math.floor(math.log10(3 * resolution / size)), 0), 7)

        def rank(step: Step) -> tuple[bool, ...]:
            is_event = step.begins or step.completes or step.kind in ("crash", "fault", "pause", "resume", "start")
            return not is_event, not (step.role or step.state), not step.sent

        highest = {step.time: step for step in sorted(steps, key=lambda step: -step.y)}
        return [(highest[step.time], f"{step.time / size:,.{digits}f} {unit}") for step in sorted(steps, key=rank)]

    # -- shapes ---------------------------------------------------------------------------------------

    def _draw_headings(self, sheet: Sheet) -> None:
        if self._title:
            self._write_left(sheet, self._title, PADDING + TITLE.height(self._title) / 2, TITLE)
        has_roles = any(len(lines) > 1 for lines in self._names.values())
        role_height = (
            max(font.height(text) + 4 for lines in self._names.values() for text, font in lines[-1:] if font is SMALL)
            if has_roles
            else 0
        )
        for lane, ((name, _), *role) in self._names.items():
            y = self._top - role_height - 2 - self._lift * (self.scene.lanes.index(lane) % 2)
            sheet.write(name, (self._x[lane], y - NAME.height(name) / 2 - 2, 0, 0), NAME)
            for text, font in role:
                sheet.write(text, (self._x[lane], y + font.height(text) / 2 + 2, 0, 0), font)

    def _draw_sides(self, sheet: Sheet) -> None:
        """Shade the lifelines that a partition cuts off from the largest group."""
        changes = [(0.0, self.scene.cut_off), *((step.y, step.cut_off) for step in self.scene.steps)]
        known = [(y, groups) for y, groups in changes if groups is not None]
        for (top, groups), (bottom, _) in pairwise([*known, (self._height, [])]):
            sides = {lane: group for group in groups for lane in group}
            for group, lanes in groupby(self.scene.lanes, sides.get):
                if group:
                    x = [self._x[lane] for lane in lanes]
                    corners = (x[0] - 14, self._top + top), (x[-1] + 14, self._top + bottom)
                    sheet.rectangle(*corners, CUT_OFF, layer=SHADING_LAYER)

    def _draw_folds(self, sheet: Sheet) -> None:
        font = SMALL._replace(colour=INK, is_bold=True, tint=FOLD)
        for (first, last), text in self._fold_texts():
            folded = self.scene.steps[self.scene.steps.index(first) : self.scene.steps.index(last) + 1]
            ends = [sheet.arrows[arrow][1][1] for step in folded for arrow in step.sent]
            top, bottom = sheet.y[first] - 16, max([sheet.y[last], *ends]) + 15
            left, right = self._left + 2, self._width - 3
            sheet.rectangle((left, top), (right, bottom), FOLD, "#C8C8C8", layer=0.4)
            sheet.label(text, partial(self._places_across, [bottom - 9, top + 9], font), font)

    def _draw_lifeline(self, sheet: Sheet, lane: str, breaks: list[float]) -> None:
        x = self._x[lane]
        stretches = self._lifelines[lane][1]
        for before, stretch in zip([None, *stretches], stretches, strict=False):
            top, bottom = self._top + self._y(stretch.begin, 0), self._top + self._y(stretch.end, self._height)
            ends = [(x, top), (x, bottom)]
            sheet.line(ends, LINE, 1.0, (0, (1, 2)) if stretch.outage == DOWN else "-", layer=2, weight=LIFELINE_WEIGHT)
            if stretch.outage == PAUSED:
                sheet.line(ends, "#E8A9A3", 8.0, (0, (0.3, 0.3)), layer=3.6, weight=LIFELINE_WEIGHT)
            elif stretch.band.text and not stretch.outage:
                sheet.line(ends, self._tint(stretch.band), 8.0, layer=3, weight=LIFELINE_WEIGHT)
                if before is not None:  # two states may have the same colour
                    sheet.line([(x - 4, top), (x + 4, top)], INK, 0.8, layer=3.2)
            if stretch.outage == DOWN and stretch.begin is not None:
                sheet.mark(ends[0], "X", "white", 11, RED)
            elif before is not None and before.outage == DOWN:
                sheet.mark(ends[0], "o", RED, 4.5)
        for y in (self._top + y for y in breaks):
            sheet.line([(x - 6, y + 1.5), (x + 6, y - 1.5)], "white", 2.8, layer=5)
            for shift in (-1.7, 1.7):
                sheet.line([(x - 6, y + shift + 1.5), (x + 6, y + shift - 1.5)], LINE, 0.6, layer=5.5)

    def _draw_bars(self, sheet: Sheet) -> None:
        """Draw operations in black, work in grey, and waits hollow."""
        for bar, shift in self._shifts.items():
            lifeline, end = self._x[bar.begin.lane], self._end_of(bar)
            x, top, bottom = lifeline + shift, sheet.y[bar.begin], self._top + self._y(end, self._height)
            sheet.bars[bar] = (x, top), (x, bottom)
            if isinstance(bar, Span):
                sheet.rectangle((x - 2.3, top), (x + 2.3, bottom), WORK if bar.is_work else "white", INK, layer=3.5)
            else:
                sheet.line([(x, top - 1), (x, bottom + 1)], INK, 2.6, layer=4, weight=OPERATION_WEIGHT)
            for y in [top, bottom][: 1 + (end in self._order)] if shift else ():
                sheet.line([(lifeline, y), (x, y)], INK, 0.6, layer=3.4)

    def _draw_snapshots(self, sheet: Sheet) -> None:
        """Draw each cut as a line through the steps at which the nodes record their states."""
        for number, steps in enumerate(self.scene.snapshots, 1):
            points = sorted((self._x[step.lane], sheet.y[step]) for step in steps if step in sheet.y)
            if not points:
                continue
            line = [(x + side, y) for x, y in points for side in (-16, 16)]
            sheet.line(line, CUT, 3.0, layer=2.2, weight=SNAPSHOT_WEIGHT)
            for point in points:
                sheet.mark(point, "s", INK, 4)
            text = "cut" + f" {number}" * (len(self.scene.snapshots) > 1)
            last = max((step for step in steps if step in sheet.y), key=lambda step: self._x[step.lane])
            self._write_beside(sheet, SideText(last.lane, last.y, text, STATE._replace(is_bold=True, tint=CUT)))

    def _draw_steps(self, sheet: Sheet) -> None:
        """Draw the marks of timers, the faults other than outages, and the stem of messages that leave together."""
        for step in self.scene.steps:
            x, y = self._x.get(step.lane, 0.0), self._top + step.y
            if (last := max((sheet.arrows[arrow][0][1] for arrow in step.sent), default=y)) > y:
                sheet.line([(x, y), (x, last)], INK, 1.2, layer=4)
            if step.kind == "timer" and any(side.font is TIMER for side in self._texts_of(step)):
                sheet.mark((x, y), "o", INK, 5.5, "white")
            if step.kind == "fault" and step.lane in self._x:
                sheet.mark((x, y), "D", RED, 4.5)
            elif step.kind == "fault":
                self._draw_rule(sheet, y, step.text, FAULT, prefers_margin=self._is_amid_arrows(step))

    def _draw_rule(self, sheet: Sheet, y: float, text: str, font: Font, *, prefers_margin: bool = False) -> None:
        """Draw a labelled line across all lifelines."""
        sheet.line([(self._left + 2, y), (self._width - 3, y)], font.colour, 0.8, "-.", layer=2, weight=RULE_WEIGHT)
        margin = self._width - max(self._x.values())
        text = font.wrapped(
            text, (margin if prefers_margin and margin > 70 else self._width - self._left) - 2 * PADDING
        )
        away = font.height(text) / 2 + 3
        sheet.label(text, partial(self._places_across, [y - away, y + away], font), font)

    def _draw_ticks(self, sheet: Sheet, ticks: list[Tick], earlier: list[Tick]) -> list[Tick]:
        """Write as many ticks as fit among the earlier ones, and return all that are written."""
        taken = [*earlier]
        distance = max(12.5, self._height / MAX_TICKS)
        for step, text in ticks:
            if all(abs(step.y - near.y) >= distance and text != other for near, other in taken):
                y = sheet.y[step]
                place, is_free = sheet.best_place(text, [(self._left - 4 - SMALL.width(text) / 2, y, 0, 0)], SMALL)
                if not is_free:
                    continue
                taken.append((step, text))
                sheet.write(text, place, SMALL)
                sheet.line([(self._left, y), (self._width - 3, y)], "#ECECEC", 0.5, layer=0.2)
        return taken
