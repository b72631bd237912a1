"""Reads the log of a host for a report: its last lines, and the tracebacks that its program has printed."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from itertools import groupby
from typing import NamedTuple

from .... import units
from ...._usercode.tracebacks import Frame, clipped

__all__ = ["Entry", "entries_of", "last_lines"]

MAX_LINES = 10
"""The number of lines of each host in a report."""

_FRAME = re.compile(r'  File "(.*)", line (\d+), in (.*)')
_MARGIN = re.compile(r"^ +[|+] ")  # that of an exception group
_BETWEEN_TRACEBACKS = re.compile(r"\s*$| +\+-[-+]|During handling of the above|The above exception was the direct")


class Entry(NamedTuple):
    """A line of a log. If it is the message that ends a traceback, it has the frames of that traceback."""

    time_ns: int
    text: str
    frames: tuple[Frame, ...]


def entries_of(lines: Iterable[tuple[int, str]], end_ns: int) -> list[Entry]:
    """Return the lines up to a time, with a single entry for each traceback."""
    entries: list[Entry] = []
    frames: list[Frame] | None = None  # those of the traceback that is being read
    for time_ns, text in lines:
        if time_ns > end_ns:
            break
        inner = _MARGIN.sub("", text)
        if inner.endswith("Traceback (most recent call last):"):
            frames = []
        elif frames is not None and (found := _FRAME.fullmatch(inner)):
            frames.append(Frame(found[1], int(found[2]), found[3]))
        elif frames and inner.startswith("  "):
            frames[-1] = frames[-1]._replace(code=frames[-1].code or inner.strip())
        elif frames or not (entries and entries[-1].frames and _BETWEEN_TRACEBACKS.match(inner)):
            entries.append(Entry(time_ns, inner if frames else text, tuple(frames or ())))
            frames = None
    return entries


def last_lines(entries: Sequence[Entry]) -> str:
    """Format the last entries with their times. Three or more equal lines in a row count as one."""
    runs = [list(same) for _, same in groupby(entries, lambda entry: entry.text)]
    runs = [part for run in runs for part in ([run[:1], run[1:]] if len(run) == 2 else [run])]
    shown = ["..."] if len(runs) > MAX_LINES else []
    for first, *others in runs[-MAX_LINES:]:
        text = ("[traceback] " if first.frames else "") + clipped(first.text)
        text += f"  ({len(others) + 1:,} times, until {units.seconds(others[-1].time_ns):.4f} s)" if others else ""
        shown.append(f"{units.seconds(first.time_ns):.4f} s  {text}")
    return "\n".join(shown)
