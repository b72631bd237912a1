"""Draws the messages of a sequence diagram, and labels each, or each group of equal ones that travel together."""

from __future__ import annotations

import math
from collections.abc import Hashable, Mapping

import numpy as np

from ._layout import PAUSE, stub_drop, usual_delay
from ._scene import Arrow, Scene
from ._sheet import RED, Font, Place, Point, Sheet

INKS = ("#0B5FA5", "#0A7A55", "#8A3F9B", "#B4500A", "#00788C", "#7A6400")
"""Dark enough for text. Red is kept for faults and refusals."""

CLIENT = "#444444"
LABEL, SMALL = Font(9.0), Font(8.0, RED)

MAX_LABEL_WIDTH = 190.0
STEEP = math.radians(40)
"""The slope from which a label stays level."""

REPLY, REFUSAL, DUPLICATE = (0, (4, 1.6)), (0, (1.2, 1.4)), (0, (5, 1.5, 1, 1.5))

_LOSSES = {"cut": "cut off", "corrupt": "corrupted", "omitted": "dropped", "down": ""}


def text_of(arrow: Arrow) -> str:
    """Return the label of an arrow. A long one has two lines."""
    return LABEL.wrapped(arrow.label.text + (" (duplicate)" if arrow.original else ""), MAX_LABEL_WIDTH)


def inks_of(scene: Scene) -> dict[Arrow, str]:
    """Return the colour of each message: that of its caller if there are several, and otherwise of its exchange."""
    callers = [*dict.fromkeys(step.lane for step in scene.steps if step.begins and step.sent)]
    is_by_caller = 1 < len(callers) <= len(INKS)
    colours: dict[Hashable, str] = dict(zip(callers, INKS, strict=False)) if is_by_caller else {}
    inks = {}
    for arrow in scene.arrows:
        if arrow.label.is_refusal:
            inks[arrow] = RED
        elif is_by_caller:
            owners = {call.begin.lane for call in arrow.owners}
            inks[arrow] = colours.get(owners.pop(), CLIENT) if len(owners) == 1 else CLIENT
        elif len(scene.lanes) > 2 and len(scene.servers.intersection((arrow.source.lane, arrow.to))) == 1 == len(
            callers
        ):
            inks[arrow] = CLIENT if callers[0] in (arrow.source.lane, arrow.to) else _ink(arrow, colours)
        else:
            inks[arrow] = _ink(arrow, colours)
    return inks


def _ink(arrow: Arrow, colours: dict[Hashable, str]) -> str:
    return colours.setdefault((arrow.request or arrow).label.name, INKS[len(colours) % len(INKS)])


def _dashes(arrow: Arrow) -> object:
    if arrow.original is not None:
        return DUPLICATE
    return REFUSAL if arrow.label.is_refusal else REPLY if arrow.request or arrow.label.is_reply else "-"


def waves_of(scene: Scene, inks: Mapping[Arrow, str]) -> list[list[Arrow]]:
    """Return the groups of messages that share a label: equal ones in flight together that look like no other."""
    order = {step: index for index, step in enumerate(scene.steps)}
    spans = {arrow: (order[arrow.source], order[arrow.target or arrow.source]) for arrow in scene.arrows}
    looks = {arrow: (inks[arrow], _dashes(arrow)) for arrow in spans}
    texts, pause = {arrow: text_of(arrow) for arrow in spans}, PAUSE * usual_delay(scene)

    def is_together(wave: list[Arrow], arrow: Arrow) -> bool:
        first, is_loop = wave[0], arrow.to == arrow.source.lane
        if (texts[first], looks[first]) != (texts[arrow], looks[arrow]) or is_loop or first.to == first.source.lane:
            return False
        if first.content != arrow.content or first.source is arrow.source:
            return first.content == arrow.content
        answers_same = first.request and arrow.request and first.request.source is arrow.request.source
        overlaps = spans[arrow][0] <= max(spans[other][1] for other in wave)
        is_near = arrow.source.time - first.source.time <= pause
        return bool(answers_same or overlaps) and is_near and arrow.source.trigger not in wave  # no relay

    waves: list[list[Arrow]] = []
    for arrow in spans:
        if (wave := next((wave for wave in waves[-12:] if is_together(wave, arrow)), None)) is None:
            waves.append([arrow])
        else:
            wave.append(arrow)

    def is_ambiguous(wave: list[Arrow]) -> bool:
        begin, end = spans[wave[0]][0], max(spans[arrow][1] for arrow in wave)
        rivals = (other for other in spans if looks[other] == looks[wave[0]] and texts[other] != texts[wave[0]])
        return len(wave) > 1 and any(spans[other][0] < end and spans[other][1] > begin for other in rivals)

    return [part for wave in waves for part in (_by_source(wave) if is_ambiguous(wave) else [wave])]


def _by_source(wave: list[Arrow]) -> list[list[Arrow]]:
    sources = dict.fromkeys(arrow.source for arrow in wave)
    return [[arrow for arrow in wave if arrow.source is source] for source in sources]


class Arrows:
    """Draws the arrows of a scene whose steps have been placed."""

    def __init__(self, sheet: Sheet, scene: Scene, x: Mapping[str, float], top: float, zoom: float) -> None:
        self._sheet, self._x, self._top, self._zoom = sheet, x, top, zoom
        self._places = {lane: place for place, lane in enumerate(scene.lanes)}
        self._ends = {arrow: self._ends_of(arrow) for arrow in scene.arrows}

    def _ends_of(self, arrow: Arrow) -> tuple[Point, Point]:
        x0, y0, x1 = self._x[arrow.source.lane], self._top + arrow.source.y, self._x[arrow.to]
        if arrow.target is None:
            y1, short = y0 + stub_drop(arrow, self._places, self._zoom), min(abs(x1 - x0) * 0.3, 26)
        else:
            y1, short = self._top + arrow.target.y, 11 if arrow.loss else 3
        if x0 == x1:
            return (x0, y0), (x1, y1)
        share = 1 - short / abs(x1 - x0)
        return (x0, y0), (x0 + (x1 - x0) * share, y0 + (y1 - y0) * share)

    def _side(self, lane: str) -> int:
        """Return the direction in which a node's messages to itself bulge: away from the middle."""
        return -1 if self._places[lane] < (len(self._places) - 1) / 2 else 1

    def draw(self, inks: Mapping[Arrow, str]) -> None:
        """Draw all arrows. A loss ends in a cross, and a message that has not arrived in a circle."""
        for arrow, (start, end) in self._ends.items():
            points = [start, end]
            if arrow.to == arrow.source.lane:
                side, angles = self._side(arrow.to), np.linspace(0, math.pi, 13)
                bulge = start[0] + side * (3 + 17 * np.sin(angles))
                points = list(zip(bulge, start[1] + (end[1] - start[1]) * (1 - np.cos(angles)) / 2, strict=True))
            has_head = arrow.target is not None and not arrow.loss
            (x0, y0), (x1, y1) = points[-2:] if len(points) == 2 else (points[-4], points[-1])
            dx, dy = np.array([x1 - x0, y1 - y0]) / (math.hypot(x1 - x0, y1 - y0) or 1)
            if has_head:
                base = x1 - 7 * dx, y1 - 7 * dy
                corners = [(base[0] - sign * 2.4 * dy, base[1] + sign * 2.4 * dx) for sign in (1, -1)]
                self._sheet.area([(x1, y1), *corners], inks[arrow], layer=6)
                self._sheet.avoid((x1 - 3 * dx, y1 - 3 * dy), 2)
                points[-1] = x1 - 4 * dx, y1 - 4 * dy
            elif arrow.loss:
                self._sheet.mark(end, "x", RED, 6)
            else:
                self._sheet.mark(end, "o", inks[arrow], 3.5, "white")
            self._sheet.line(points, inks[arrow], 1.15 if has_head else 0.85, _dashes(arrow), layer=6, weight=3)

    def label(self, waves: list[list[Arrow]], inks: Mapping[Arrow, str]) -> None:
        """Write the labels. Those with the fewest arrows to choose from come first."""
        for wave in sorted(waves, key=len):
            text, font = text_of(wave[0]), LABEL._replace(colour=inks[wave[0]])
            places = [place for arrow in wave[:6] for place in self._places_along(arrow, text)]
            self._sheet.write(text, places, font)
        for wave in waves:
            lost = [arrow for arrow in wave if arrow.loss]
            if lost and (reason := _LOSSES.get(lost[0].loss, "lost")):
                half, ends = SMALL.width(reason) / 2, [self._ends[arrow][1] for arrow in lost[:4]]
                offsets = [
                    (0, 10, 0),
                    (half + 8, 2, 2),
                    (-half - 8, 6, 2),
                    (half + 4, 10, 3),
                    (-half, 12, 3),
                    (0, -10, 9),
                ]
                self._sheet.write(
                    reason, [(x + dx, y + dy, 0, cost) for x, y in ends for dx, dy, cost in offsets], SMALL
                )

    def _places_along(self, arrow: Arrow, text: str) -> list[Place]:
        (x0, y0), (x1, y1) = self._ends[arrow]
        width, height, length = LABEL.width(text), LABEL.height(text), math.hypot(x1 - x0, y1 - y0)
        penalty = 6.0 * (arrow.target is None or bool(arrow.loss))
        if arrow.to == arrow.source.lane:
            side, offset = self._side(arrow.to), width / 2 + 25
            beside = [(x0 + side * offset, (y0 + y1) / 2 + dy, 0.0, abs(dy)) for dy in (0, -4, 4, -8, 8)]
            return [*beside, (x0 - side * (offset - 18), (y0 + y1) / 2, 0.0, 30.0)]
        angle = math.atan((y1 - y0) / (x1 - x0))
        margin = min((8 if abs(angle) > STEEP else width / 2) + 9, length / 2)
        places: list[Place] = []
        for along in np.linspace(margin, length - margin, 9 if length > 2 * margin + 4 else 1).tolist():
            x, y = x0 + (x1 - x0) * along / length, y0 + (y1 - y0) * along / length
            for side in (1, -1):
                cost = penalty + along / 25 + 5 * (side < 0)
                distance = side * (height / 2 + 2.6)
                places.append((x + distance * math.sin(angle), y - distance * math.cos(angle), angle, cost))
                if abs(angle) > STEEP:
                    places[-1] = (*places[-1][:3], cost + 25)
                    places.append((x + side * (width / 2 + 4 + height / 2 / abs(math.tan(angle))), y, 0.0, cost))
        return places
