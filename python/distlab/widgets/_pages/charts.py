"""Draws SVG charts of operations: latency over time with the faults, and intervals by process."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np

from ...measure.statuses import STATUS
from ...plot.common._latency import quantile_text
from ...plot.common._records import FaultInterval, Load
from ...plot.common._style import duration
from .operations import MAX_BLAMED, Entry, Operations
from .page import Html, folded, join, note, row, table, tag

MAX_FAULTS = 300
"""The maximum number of faults that are drawn and listed."""

MAX_POINTS = 8_000
"""The maximum number of points of each status. Beyond it, neighbouring points are merged; outliers remain."""

# Lengths are in pixels.
_WIDTH, _LEFT, _RIGHT = 1_100, 70, 1_080
_LANE, _CHARACTER = 34, 7
_FAULT_ROWS, _FAULT_ROW, _LATENCY_HEIGHT = 4, 17, 260

#: The marker of each status, as a relative SVG path and as a character.
_MARKERS = (("h0", "●"), ("m-3 -3l6 6m0 -6l-6 6", "✕"), ("m0 -4l4 7h-8z", "△"))
_WAITING = ("m-3 -3h6v6h-6z", "□")


class _Scale(NamedTuple):
    """A linear map from the values ``low`` to ``high`` onto the pixels ``first`` to ``last``."""

    low: float
    high: float
    first: float
    last: float

    def __call__(self, value: Any) -> Any:
        return self.first + (value - self.low) / (self.high - self.low) * (self.last - self.first)


def latency_chart(operations: Operations, faults: Sequence[FaultInterval] = (), blamed: Sequence[int] = ()) -> Html:
    """Draw the latency of each operation against the time of its invocation. Faults must have finite ends."""
    columns = {name: getattr(operations, name) for name in ("invoked", "completed", "status")}
    load = Load.of(columns | {"latency": operations.completed - operations.invoked})
    done, latencies = load.answered, load.latencies()
    if not done.any():
        return join(note("No operation completed."), _fault_table(faults))
    latency = np.where(done, load.latency, load.end - load.invoked)
    positive = latency[latency > 0]
    least, most = (positive.min(), positive.max()) if len(positive) else (1e-6, 1e-6)
    low, high = math.floor(math.log10(least)), math.floor(math.log10(most)) + 1
    end = max([float(operations.invoked.max()), *(it.end for it in faults)])
    x = _Scale(0.0, end or 1.0, _LEFT, _RIGHT)
    rows = _fault_rows(faults[:MAX_FAULTS])
    top = 10 + _FAULT_ROW * (max(rows, default=-1) + 1)
    y = _Scale(low, high, top + _LATENCY_HEIGHT, top)
    across, down = x(operations.invoked), y(np.log10(np.maximum(latency, 10.0**low)))
    parts = [*(_fault_band(*it, x, y) for it in zip(faults, rows, strict=False)), *_axes(x, y)]
    legend = []
    for code, (status, (marker, symbol)) in enumerate(zip(STATUS, _MARKERS, strict=True)):
        chosen = done & (operations.status == code)
        parts.append(tag("path", d=_points(across[chosen], down[chosen], marker), class_=status))
        legend.append(tag("span", f"{symbol} {status} ({chosen.sum():,})", class_=status))
    if not done.all():
        parts.append(tag("path", d=_points(across[~done], down[~done], _WAITING[0]), class_="info"))
        legend.append(tag("span", f"{_WAITING[1]} no response ({latencies.unanswered:,})", class_="info"))
    if ringed := [it for it in blamed[:MAX_BLAMED] if done[it]]:
        parts += [tag("circle", tag("title", f"operation {it}"), cx=across[it], cy=down[it], r=7) for it in ringed]
        legend.append(tag("span", "◯ blamed", class_="invalid"))
    counted = "Without failures" if latencies._counted().refusals else "All operations"
    text = f"{counted}: {', '.join(quantile_text(latencies, q) for q in (0.5, 0.95, 0.99, 1))}."
    text = text.replace("p100", "maximum")
    if len(positive) < len(latency):
        text += " Latencies of zero are drawn on the lower edge."
    if not done.all():
        text += " An operation without a response counts with its wait until the last event."
    return join(_figure("Latency over time", y.first + 42, parts, legend), note(text), _fault_table(faults))


def _figure(title: str, height: float, parts: Sequence[Html], legend: Sequence[Html]) -> Html:
    image = tag("svg", *parts, viewBox=f"0 0 {_WIDTH} {height}", role="img", aria_label=title)
    return tag("figure", image, tag("figcaption", *legend))


def _points(across: Any, down: Any, marker: str) -> str:
    """Return a path with a marker in each occupied cell of the finest grid that gives at most ``MAX_POINTS``."""
    pixels = np.flatnonzero(np.bincount(np.rint(down).astype(np.intp) * _WIDTH + np.rint(across).astype(np.intp)))
    cell = 1
    while len(pixels) > MAX_POINTS:
        cell += 1
        pixels = pixels[np.unique(pixels // _WIDTH // cell * _WIDTH + pixels % _WIDTH // cell, return_index=True)[1]]
    return "".join(f"M{it % _WIDTH} {it // _WIDTH}{marker}" for it in pixels.tolist())


def _axes(x: _Scale, y: _Scale) -> Iterator[Html]:
    """Yield the grid and the labels of a time axis and a logarithmic latency axis."""
    for power in range(int(y.low), int(y.high) + 1):
        yield tag("line", x1=_LEFT, x2=_RIGHT, y1=y(power), y2=y(power))
        yield tag("text", duration(10.0**power), x=_LEFT - 8, y=y(power) + 4, text_anchor="end")
    unit = 10.0 ** math.floor(math.log10(x.high / 10))
    step = next(it * unit for it in (1, 2, 5, 10) if x.high / (it * unit) <= 12)
    for tick in (it * step for it in range(int(x.high / step) + 1)):
        yield tag("line", x1=x(tick), x2=x(tick), y1=y.last, y2=y.first + 4)
        yield tag("text", f"{tick:g}", x=x(tick), y=y.first + 18, text_anchor="middle")
    yield tag("text", "time of invocation (s)", x=x(x.high / 2), y=y.first + 36, text_anchor="middle")


def _fault_rows(faults: Sequence[FaultInterval]) -> list[int]:
    """Assign each fault to the first row of labels that is free at its start, or else to the one that is free next."""
    ends, rows = [-math.inf] * _FAULT_ROWS, []
    for fault in faults:
        free = [max(it, fault.start) for it in ends]
        rows.append(free.index(min(free)))
        ends[rows[-1]] = max(min(free), fault.end)
    return rows


def _fault_band(fault: FaultInterval, level: int, x: _Scale, y: _Scale) -> Html:
    left, width, top = x(fault.start), max(x(fault.end) - x(fault.start), 1.5), level * _FAULT_ROW
    return tag(
        "g",
        tag("title", f"{fault.label}: {fault.start:.3f} s to {fault.end:.3f} s"),
        tag("rect", x=left, y=top, width=width, height=_FAULT_ROW - 2, class_="fault"),
        tag("rect", x=left, y=y.last, width=width, height=_LATENCY_HEIGHT, class_="fault", opacity=0.6),
        tag("text", _fit(fault.label, width), x=left + 2, y=top + 12),
    )


def _fit(text: str, width: float) -> str:
    """Cut a label to about ``width`` pixels."""
    room = int(width / _CHARACTER)
    return text if len(text) <= room else f"{text[: room - 1]}…" if room > 2 else ""


def _fault_table(faults: Sequence[FaultInterval]) -> Html:
    if not faults:
        return Html()
    rows = (row((f"{it.start:.3f}", f"{it.end:.3f}", it.label)) for it in faults[:MAX_FAULTS])
    count = len(faults) if len(faults) <= MAX_FAULTS else f"only the first {MAX_FAULTS} of {len(faults):,} are shown"
    return folded(f"Faults ({count})", table(("from (s)", "until (s)", "fault"), rows))


def interval_chart(operations: Operations, entries: Mapping[int, Entry], blamed: Collection[int] = ()) -> Html:
    """Draw a few operations as bars, with a row for each process.

    Events are evenly spaced, because only their order matters, and a stale read may follow its write by minutes.
    """
    numbers = list(entries)
    invoked, completed = operations.order or (operations.invoked, operations.completed)
    starts = invoked[numbers]
    is_open = np.isnan(operations.completed[numbers]) | (operations.status[numbers] == STATUS.index("info"))
    ends = np.where(is_open, np.inf, completed[numbers])
    times = np.unique([starts, ends])
    x = _Scale(0, max(len(times) - 1, 1), _LEFT, _RIGHT)
    lefts, rights = (x(np.searchsorted(times, it)).tolist() for it in (starts, ends))
    lanes: dict[tuple[str, int], list[int]] = {}
    unknown: Counter[str] = Counter()  # such a bar fills its row, so the process continues in another
    for index, entry in enumerate(entries.values()):
        lanes.setdefault((entry.process, unknown[entry.process]), []).append(index)
        unknown[entry.process] += int(is_open[index])
    parts = []
    for lane, ((process, _), indices) in enumerate(lanes.items()):
        y = lane * _LANE + 26
        parts.append(tag("line", x1=_LEFT, x2=_RIGHT, y1=y, y2=y))
        parts.append(tag("text", _fit(process, _LEFT - 6), x=_LEFT - 8, y=y + 4, text_anchor="end"))
        free = float(_LEFT)  # the right end of the previous label
        for index, limit in zip(indices, [*(lefts[it] for it in indices[1:]), _WIDTH], strict=True):
            number, left = numbers[index], lefts[index]
            text = f"{entries[number].name}: {entries[number].label}"
            start = max(min(left, limit - (len(text) + 1) * _CHARACTER), free)  # a long label begins before its bar
            shown = _fit(text, limit - start)
            free = min(start + (len(shown) + 1) * _CHARACTER, limit)
            style = STATUS[operations.status[number]] + (" blamed" if number in blamed else "")
            bar = tag("rect", x=left, y=y - 6, width=max(rights[index] - left, 3), height=12, rx=3, class_=style)
            parts.append(tag("g", tag("title", text), bar, tag("text", shown, x=start, y=y - 11)))
    height = len(lanes) * _LANE
    if operations.has_times:
        seconds = [*operations.invoked[numbers], *np.where(is_open, np.nan, operations.completed[numbers])]
        parts += _event_times(dict(zip([*lefts, *rights], seconds, strict=True)), height)
        height += 24
    caption = "Each bar lasts from invocation to response, or to the end if the outcome is unknown. Not to scale."
    return _figure("Operations by process", height, parts, [note(caption)])


def _event_times(seconds: Mapping[float, float], top: int) -> Iterator[Html]:
    """Yield an axis with the times of as many events as fit. ``seconds`` has the time at each horizontal position."""
    free = -math.inf
    for x, time in sorted(seconds.items()):
        if x >= free and math.isfinite(time):
            free = x + 130
            anchor = "end" if x > _RIGHT - 30 else "middle"
            yield tag("line", x1=x, x2=x, y1=top - 4, y2=top + 6)
            yield tag(
                "text", f"{time:.6f}".rstrip("0").rstrip(".") + " s", x=x, y=top + 18, text_anchor=anchor, class_="soft"
            )
