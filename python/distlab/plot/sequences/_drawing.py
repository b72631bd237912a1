"""Lays out a scene on a sheet: headings, lifelines with their bands, operations, faults, times and the caption."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterator
from itertools import pairwise
from typing import NamedTuple

from ...cluster.value_text import counted, duration_text
from ._arrows import LABEL, Arrows, inks_of, text_of, waves_of
from ._layout import columns, rows, usual_delay
from ._scene import DOWN, PAUSED, Band, Call, Scene, Step
from ._sheet import GREY, INK, RED, Font, Place, Sheet
from ._subject import outage_after

TITLE, NAME, SMALL = Font(11.5, is_bold=True), Font(10.5, is_bold=True), Font(8.0, GREY)
OPERATION, FAULT, NOTE = Font(9.0, is_bold=True), Font(9.0, RED, is_bold=True), Font(8.5, is_italic=True)
TIMER, STATE = Font(8.0, GREY, is_italic=True), Font(8.5)

TONES = {"calm": "#E4E4E4", "good": "#A9DDC6", "waiting": "#FBD98E", "bad": "#F6BBA6"}
TINTS = ("#B9D7F2", "#E6C3E0", "#C9E7A8", "#D9CDB8", "#BFE8EA")
"""The colours of the states without a tone, in the order of their appearance."""

LINE, CUT_OFF, FOLD = "#9A9A9A", "#FDECEA", "#F4F4F4"

MAX_SIDE_WIDTH, MAX_OPERATION_WIDTH = 150.0, 185.0
"""The widths from which a text beside a lifeline is wrapped."""

NARROW_WIDTH = 520.0
"""The width of a sheet below which those texts are wrapped earlier."""

MAX_OPERATIONS = 8
"""The maximum number of lines for the operations that begin or end in one step."""

MAX_TICKS = 50

MIN_WIDTH, PADDING = 330.0, 8.0

_WAITS = {"handle": "handled after {}", "release": "waits {} for the disk"}
_CRASHES = {"wipe": "crashes, loses its disk"}


class Stretch(NamedTuple):
    """A part of a lifeline in one condition, between two steps or the ends of the diagram."""

    begin: Step | None
    end: Step | None
    band: Band
    outage: str


class SideText(NamedTuple):
    """A text beside a lifeline. It may move down by ``reach``."""

    lane: str
    y: float
    text: str
    font: Font
    reach: float = 0.0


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


class Diagram:
    """The sheets of one scene. Its width does not depend on the zoom, which stretches time."""

    def __init__(self, scene: Scene, title: str, max_width: float) -> None:
        self.scene, self._inks = scene, inks_of(scene)
        self._waves = waves_of(scene, self._inks)
        self._lifelines = {lane: heading_and_stretches(scene, lane) for lane in scene.lanes}
        self._calls = [call for step in scene.steps for call in step.begins]
        self._present, self._tints = set(scene.steps), dict[str, str]()
        self._height, self._narrowing = 0.0, min(max_width / NARROW_WIDTH, 1.0) ** 2
        self._left = PADDING + (max(SMALL.width(text) for _, text in self._tick_texts()) + 4 if scene.is_timed else 0)
        self._x, self._width = self._columns(max_width)
        self._title = TITLE.wrapped(title, self._width - 2 * PADDING)
        self._names = {lane: self._heading(lane) for lane in scene.lanes}
        heights = [sum(font.height(text) + 4 for text, font in lines) for lines in self._names.values()]
        self._top = PADDING + (TITLE.height(self._title) + 14 if title else 0) + max(heights) + 2

    # -- geometry -------------------------------------------------------------------------------------

    def _columns(self, max_width: float) -> tuple[dict[str, float], float]:
        """Return the position of each lifeline, and the width of the sheet."""
        lanes = self.scene.lanes
        places = {lane: place for place, lane in enumerate(lanes)}
        needs = dict.fromkeys(lanes, 0.0)  # the room that each lifeline needs on one of its sides
        for side in self._side_texts():
            needs[side.lane] = max(needs[side.lane], side.font.width(side.text) + 18)
        widths: list[tuple[list[tuple[int, int]], float]] = []
        for wave in self._waves:
            spans = [
                (min(ends), max(ends)) for arrow in wave for ends in [(places[arrow.source.lane], places[arrow.to])]
            ]
            width = LABEL.width(text_of(wave[0])) + 30
            if wave[0].to == wave[0].source.lane:
                needs[wave[0].to] = max(needs[wave[0].to], width + 6)
            else:
                widths.append((spans, width + 16 * all(arrow.target is None for arrow in wave)))
        widths += [([(place - 1, place), (place, place + 1)], needs[lane]) for lane, place in places.items()][1:-1]
        names = [max(NAME.width(lane), SMALL.width(self._lifelines[lane][0])) for lane in lanes]
        widths += [
            ([(place, place + 1)], (left + right) / 2 + 10) for place, (left, right) in enumerate(pairwise(names))
        ]
        folds = max((OPERATION.width(text) + 24 for _, text in self._fold_texts()), default=0)
        before, after = max(needs[lanes[0]], names[0] / 2, 24), max(needs[lanes[-1]], names[-1] / 2, folds, 24)
        offsets = columns(lanes, widths, max_width - self._left - before - after - PADDING)
        spare = max(min(MIN_WIDTH, max_width) - (self._left + before + offsets[-1] + after + PADDING), 0)
        x = {lane: self._left + before + spare / 2 + offset for lane, offset in zip(lanes, offsets, strict=True)}
        return x, x[lanes[-1]] + after + spare / 2 + PADDING

    def _heading(self, lane: str) -> list[tuple[str, Font]]:
        """Return the lines above a lifeline. A name that is too wide for its column is broken after its dots."""
        others = [abs(x - self._x[lane]) for other, x in self._x.items() if other != lane]
        room, role = min(others, default=self._width) - 4, self._lifelines[lane][0]
        name = lane
        if NAME.width(lane) > room and sum(NAME.width(other) > room for other in self._x) > 1:
            name = NAME.wrapped(lane.replace(".", ". ").replace("-", "- ").replace("_", "_ "), room)
            name = name.replace(". ", ".").replace("- ", "-").replace("_ ", "_")
        return [(name, NAME), *([(SMALL.wrapped(role, room), SMALL)] if role else [])]

    def sheet(self, zoom: float) -> Sheet:
        """Return the sheet on which time is stretched by ``zoom``."""
        scene, lines = self.scene, dict[Step, int]()
        for step in scene.steps:
            lines[step] = sum(side.text.count("\n") + 1 for side in self._texts_of(step))
            lines[step] += bool(step.role or step.state) + (step.kind == "fault" and not step.lane)
        self._height, breaks = rows(scene, lines.__getitem__, zoom)
        caption = SMALL.wrapped(self._caption(), self._width - 2 * PADDING - 4)
        sheet = Sheet(self._width, self._top + self._height + SMALL.height(caption) + 2 * PADDING + 4)
        self._draw_headings(sheet)
        self._draw_sides(sheet)
        self._draw_folds(sheet)
        for lane in scene.lanes:
            self._draw_lifeline(sheet, lane, breaks)
        self._draw_steps(sheet)
        arrows = Arrows(sheet, scene, self._x, self._top, zoom)
        arrows.draw(self._inks)
        self._draw_ticks(sheet)
        self._write_left(sheet, caption, sheet.height - PADDING - SMALL.height(caption) / 2, SMALL)
        sides = list(self._side_texts())  # those that cannot move far go first
        for side in (side for side in sides if side.font is OPERATION):
            sheet.write(side.text, self._places_beside(side), side.font, self._x[side.lane])
        arrows.label(self._waves, self._inks)
        for side in sorted((side for side in sides if side.font is not OPERATION), key=lambda side: bool(side.reach)):
            sheet.write(side.text, self._places_beside(side), side.font, self._x[side.lane])
        return sheet

    def _y(self, step: Step | None, default: float) -> float:
        return default if step is None or step not in self._present else step.y

    # -- texts ----------------------------------------------------------------------------------------

    def _texts_of(self, step: Step) -> Iterator[SideText]:
        """Yield the texts of a step's operations, timer, notes and faults."""
        lines = [self._result_text(call) for call in step.completes if call.begin is not step]
        lines += [call.request + (f" → {call.result}" if call.end is step else "") for call in step.begins]
        if len(lines) > MAX_OPERATIONS:
            lines[MAX_OPERATIONS - 1 :] = [f"and {len(lines) - MAX_OPERATIONS + 1:,} more"]
        if lines and step.lane in self._lifelines:
            text = "\n".join(OPERATION.wrapped(line, MAX_OPERATION_WIDTH * self._narrowing) for line in lines)
            yield SideText(step.lane, step.y + (OPERATION.height(text) - OPERATION.size) / 2, text, OPERATION)
        texts: list[tuple[str, Font, float]] = []
        if step.kind == "timer" and step.text:
            texts.append((step.text, TIMER, -6))
        elif step.kind == "fault" and step.lane:
            texts.append((step.text, FAULT, 0))
        notes = [
            note + f" \N{MULTIPLICATION SIGN} {count:,}" * (count > 1) for note, count in Counter(step.notes).items()
        ]
        texts += [(", ".join(notes), NOTE, 11 * len(lines))] if notes else []
        for text, font, offset in texts if step.lane in self._lifelines else ():
            yield SideText(step.lane, step.y + offset, font.wrapped(text, MAX_SIDE_WIDTH * self._narrowing), font)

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
        labelled = set()
        for step in self.scene.steps:
            if (text := self._wait_text(step)) and step.cause and (step.kind == "wait" or step.kind not in labelled):
                labelled.add(step.kind)
                font = STATE._replace(tint=TONES["waiting"]) if step.kind == "wait" else TIMER
                yield SideText(step.lane, step.cause.y + 8, text, font, step.y - step.cause.y)
        waiting = (call for call in self._calls if call.result == "no response" and not self._end_of(call))
        text = f"no response by {duration_text(self.scene.now)}" if self.scene.is_timed else "no response yet"
        for lane in dict.fromkeys(call.begin.lane for call in waiting):
            yield SideText(lane, self._height - 8, text, OPERATION._replace(colour=GREY))

    def _end_of(self, call: Call) -> Step | None:
        """Return the step at which an operation's bar ends: its response, or else the crash of its node."""
        later = self.scene.steps[self.scene.steps.index(call.begin) :] if call.end is None else ()
        return call.end or next((step for step in later if (step.kind, step.lane) == ("crash", call.begin.lane)), None)

    def _wait_text(self, step: Step) -> str:
        """Return the text for the time that a step has waited for the processor, the disk or a timer."""
        if step.cause is None or step.cause.lane != step.lane or step.cause.time == step.time:
            return ""
        stretches = self._lifelines[step.lane][1]
        if step.kind == "handle" and any(
            part.outage == PAUSED and part.end and step.cause.time < part.end.time <= step.time for part in stretches
        ):
            return ""  # the pause explains it
        waited = duration_text(step.time - step.cause.time)
        if step.kind == "wait":
            return f"{step.text}, {waited}" if self.scene.is_timed else step.text
        return _WAITS.get(step.kind, "").format(waited) if self.scene.is_timed else ""

    def _band_texts(self, lane: str, before: Stretch | None, stretch: Stretch) -> Iterator[SideText]:
        top, bottom = self._y(stretch.begin, 0), self._y(stretch.end, self._height)
        lasted = stretch.end.time - stretch.begin.time if stretch.begin and stretch.end and self.scene.is_timed else 0
        if before is not None and before.outage == DOWN:
            yield SideText(lane, top, "restarts", FAULT)
        if stretch.outage == DOWN:
            text = _CRASHES.get(stretch.begin.label, "crashes") if stretch.begin else "down"
            yield SideText(lane, top + 8 * (stretch.begin is None), text, FAULT)
        elif stretch.outage == PAUSED:
            yield SideText(
                lane, top + 8, "paused" + f" for {duration_text(lasted)}" * bool(lasted), FAULT, bottom - top
            )
        elif stretch.band.text and not (before and before.outage == PAUSED and before.band == stretch.band):
            is_state = stretch.begin and stretch.begin.state == stretch.band
            is_timed = lasted and is_state and stretch.band.tone == "waiting" and stretch.end and stretch.end.state
            text = stretch.band.text + (f", {duration_text(lasted)}" if is_timed else "")
            font = STATE._replace(tint=self._tint(stretch.band))
            yield SideText(
                lane, top + 9, font.wrapped(text, MAX_SIDE_WIDTH * self._narrowing), font, max(bottom - top, 1)
            )

    def _tint(self, band: Band) -> str:
        if band.tone is not None:
            return TONES[band.tone]
        return self._tints.setdefault(band.text.partition(",")[0], TINTS[len(self._tints) % len(TINTS)])

    def _places_beside(self, side: SideText) -> list[Place]:
        """Return the places of a text beside its lifeline. It prefers the outer side, and its own height."""
        distance, y = side.font.width(side.text) / 2 + 10, self._top + side.y
        y += (side.font.height(side.text) - side.font.size) / 2 * bool(side.reach)
        outer = -1 if self.scene.lanes.index(side.lane) < (len(self.scene.lanes) - 1) / 2 else 1
        moves = range(-2, int(min(max(side.reach - 14, 16), 80)), 3) if side.reach else range(-15, 16, 3)
        cost, x = 1 if side.reach else 4, self._x[side.lane]
        # A text that reaches over the next lifeline seems to belong to that one.
        crossed = {
            sign: any(0 < sign * (other - x) < 2 * distance - 6 for other in self._x.values()) for sign in (-1, 1)
        }
        return [
            (x + sign * distance, y + move, 0.0, cost * abs(move) + 8 * (sign != outer) + 150 * crossed[sign])
            for sign in (-1, 1)
            for move in moves
        ]

    def _write_left(self, sheet: Sheet, text: str, y: float, font: Font, x: float = PADDING) -> None:
        sheet.write(text, [(x + font.width(text) / 2, y, 0, 0)], font, toward=0)

    def _caption(self) -> str:
        scene = self.scene
        hidden = [f"{what} ({counted(count, 'message')})" for what, count in scene.left_out.items() if count]
        missing = scene.servers.intersection(scene.lifelines).difference(scene.lanes)
        noun = "idle node" if missing.isdisjoint(scene.active) else "more node"
        hidden += [counted(len(missing), noun)] if missing else []
        sentences = [
            "Time is in order, not to scale." if scene.is_timed else "The steps are in order, and have no times."
        ]
        if any(arrow.target is None and not arrow.loss for arrow in scene.arrows):
            sentences.append("A message that ends in a circle is not delivered in the steps shown.")
        sentences += [f"Not drawn: {', '.join(hidden)}."] if hidden else []
        return " ".join([*sentences, *scene.remarks])

    def _fold_texts(self) -> Iterator[tuple[tuple[Step, Step], str]]:
        for fold in self.scene.folds:
            shortest, longest = duration_text(min(fold.periods)), duration_text(max(fold.periods))
            pace = f"every {shortest}" if shortest == longest else f"{shortest} to {longest} apart"
            yield (fold.first, fold.last), f"\N{MULTIPLICATION SIGN} {fold.count_:,}, {pace}"

    def _tick_texts(self) -> list[tuple[Step, str]]:
        """Return the times of steps, the most important first, with the digits that tell messages apart."""
        steps, delay = self.scene.steps, usual_delay(self.scene)
        unit, size = ("s", 1e9) if steps[-1].time >= 1e10 or delay >= 1e9 else ("ms", 1e6)
        resolution = delay or (steps[-1].time - steps[0].time) / len(steps) or size
        digits = min(max(1 - math.floor(math.log10(3 * resolution / size)), 0), 7)

        def rank(step: Step) -> tuple[bool, ...]:
            is_event = step.begins or step.completes or step.kind in ("crash", "fault", "pause", "resume", "start")
            return not is_event, not (step.role or step.state), not step.sent

        return [(step, f"{step.time / size:,.{digits}f} {unit}") for step in sorted(steps, key=rank)]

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
            y = self._top - role_height - 2
            sheet.write(name, [(self._x[lane], y - NAME.height(name) / 2 - 2, 0, 0)], NAME)
            for text, font in role:
                sheet.write(text, [(self._x[lane], y + font.height(text) / 2 + 2, 0, 0)], font)

    def _draw_sides(self, sheet: Sheet) -> None:
        """Shade the lifelines that a partition cuts off from the largest group."""
        changes = [(0.0, self.scene.cut_off), *((step.y, step.cut_off) for step in self.scene.steps)]
        known = [(y, groups) for y, groups in changes if groups is not None]
        lanes, edges = self.scene.lanes, [self._x[lane] for lane in self.scene.lanes]
        edges = [edges[0] - 20, *((left + right) / 2 for left, right in pairwise(edges)), edges[-1] + 20]
        for (top, groups), (bottom, _) in pairwise([*known, (self._height, [])]):
            sides = [next((index for index, group in enumerate(groups) if lane in group), None) for lane in lanes]
            top, bottom = self._top + top, self._top + bottom
            for place, side in enumerate(sides):
                left, right = edges[place : place + 2]
                if side is not None:
                    sheet.area([(left, top), (right, top), (right, bottom), (left, bottom)], CUT_OFF, layer=0.5)
                if place and side != sides[place - 1]:
                    sheet.line([(left, top), (left, bottom)], RED, 0.9, (0, (3, 2)), layer=2, weight=1)

    def _draw_folds(self, sheet: Sheet) -> None:
        font = SMALL._replace(colour=INK, is_bold=True, tint=FOLD)
        for (first, last), text in self._fold_texts():
            folded = self.scene.steps[self.scene.steps.index(first) : self.scene.steps.index(last) + 1]
            has_stubs = any(arrow.target is None for step in folded[-2:] for arrow in step.sent)
            top, bottom = self._top + first.y - 16, self._top + last.y + (30 if has_stubs else 10)
            left, right = self._left + 2, self._width - 3
            sheet.area([(left, top), (right, top), (right, bottom), (left, bottom)], FOLD, "#C8C8C8", layer=0.4)
            sheet.write(text, [(right - 6 - font.width(text) / 2, y, 0, 0) for y in (bottom - 9, top + 9)], font)

    def _draw_lifeline(self, sheet: Sheet, lane: str, breaks: list[float]) -> None:
        x = self._x[lane]
        stretches = self._lifelines[lane][1]
        for before, stretch in zip([None, *stretches], stretches, strict=False):
            top, bottom = self._top + self._y(stretch.begin, 0), self._top + self._y(stretch.end, self._height)
            ends = [(x, top), (x, bottom)]
            sheet.line(ends, LINE, 1.0, (0, (1, 2)) if stretch.outage == DOWN else "-", layer=2, weight=3)
            if stretch.outage == PAUSED:
                sheet.line(ends, "#E8A9A3", 8.0, (0, (0.3, 0.3)), layer=3, weight=3)
            elif stretch.band.text and not stretch.outage:
                sheet.line(ends, self._tint(stretch.band), 8.0, layer=3, weight=3)
            if stretch.outage == DOWN and stretch.begin is not None:
                sheet.mark(ends[0], "X", "white", 11, RED)
            elif before is not None and before.outage == DOWN:
                sheet.mark(ends[0], "o", RED, 4.5)
        for y in (self._top + y for y in breaks):
            sheet.line([(x - 6, y + 1.5), (x + 6, y - 1.5)], "white", 2.8, layer=5)
            for shift in (-1.7, 1.7):
                sheet.line([(x - 6, y + shift + 1.5), (x + 6, y + shift - 1.5)], LINE, 0.6, layer=5.5)

    def _draw_steps(self, sheet: Sheet) -> None:
        """Draw the bars of operations and waits, the marks of timers, and the faults other than outages."""
        for step in self.scene.steps:
            x, y = self._x.get(step.lane, 0.0), self._top + step.y
            for call in step.begins:
                end = self._top + self._y(self._end_of(call), self._height - 2) + 2
                sheet.line([(x, y - 2), (x, end)], INK, 2.6, layer=4, weight=10)
            if self._wait_text(step) and step.cause is not None:
                colour, width = (TONES["waiting"], 8.0) if step.kind == "wait" else ("#8A8A8A", 4.0)
                sheet.line([(x, self._top + step.cause.y), (x, y)], colour, width, layer=3.5, weight=3)
            if step.kind == "timer" and any(side.font is TIMER for side in self._texts_of(step)):
                sheet.mark((x, y), "o", INK, 5.5, "white")
            if step.kind == "fault" and step.lane in self._x:
                sheet.mark((x, y), "D", RED, 4.5)
            elif step.kind == "fault":
                sheet.line([(self._left + 2, y), (self._width - 3, y)], RED, 0.8, "-.", layer=2, weight=1)
                text = FAULT.wrapped(step.text, self._width - self._left - 2 * PADDING)
                half, above = FAULT.width(text) / 2, y - FAULT.height(text) / 2 - 3
                lefts = [
                    self._left + 4 + half + shift for shift in range(0, int(self._width - self._left - 2 * half), 20)
                ]
                sheet.write(text, [(left, above, 0, left / 50) for left in lefts or [self._left + 4 + half]], FAULT)

    def _draw_ticks(self, sheet: Sheet) -> None:
        """Write the true times of as many steps as fit."""
        taken: list[tuple[float, str]] = []
        distance = max(13, self._height / MAX_TICKS)
        for step, text in self._tick_texts() if self.scene.is_timed else ():
            is_marked = step.sent or step.begins or step.completes or step.role or step.state or not step.received
            if is_marked and all(abs(step.y - y) >= distance and text != other for y, other in taken):
                taken.append((step.y, text))
                y = self._top + step.y
                sheet.write(text, [(self._left - 4 - SMALL.width(text) / 2, y, 0, 0)], SMALL)
                sheet.line([(self._left, y), (self._width - 3, y)], "#ECECEC", 0.5, layer=0.2)
