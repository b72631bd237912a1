"""Formats exceptions for reports: with the user's own frames, and at a bounded length."""

from __future__ import annotations

import linecache
import os
import re
import traceback
from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby
from pathlib import Path
from typing import NamedTuple

from .._support._printable import printable
from .modules import is_installed

__all__ = [
    "Frame",
    "add_node_note",
    "clipped",
    "frames_of",
    "headline",
    "node_notes",
    "outside_distlab",
    "related",
    "signature",
    "stack_lines",
    "traceback_lines",
    "wording",
]

MAX_FRAMES, MAX_RELATED, MAX_MESSAGE_LINES, MAX_WIDTH = 10, 3, 6, 300
"""Limits on a traceback: frames, chained or grouped exceptions, lines of each message, and characters in a line."""

_PACKAGE = str(Path(__file__).parent.parent) + os.sep


class Frame(NamedTuple):
    """A line of code in a traceback."""

    file: str
    line: int
    function: str
    code: str = ""


def clipped(line: str) -> str:
    """Cut a line of the user's text to the width of a report, and escape its control characters."""
    rest = f"... ({len(line) - MAX_WIDTH:,} more characters)" if len(line) > MAX_WIDTH else ""
    return printable(line[:MAX_WIDTH]) + rest


def frames_of(error: BaseException) -> list[Frame]:
    """Return the frames of an exception other than those of distlab, the innermost last."""
    places = (
        (frame.f_code.co_filename, line or 0, frame.f_code.co_name)
        for frame, line in traceback.walk_tb(error.__traceback__)
    )
    return outside_distlab(
        Frame(file, line, name, linecache.getline(file, line).strip()) for file, line, name in places
    )


def outside_distlab(frames: Iterable[Frame]) -> list[Frame]:
    """Return the frames that are not distlab's."""
    return [frame for frame in frames if not frame.file.startswith(_PACKAGE)]


def node_notes(error: BaseException | None) -> dict[str, str]:
    """Return the notes of an exception that are about the node which raised it, each with the name of that node."""
    return dict(getattr(error, "__dict__", {}).get("_distlab_node_notes", ()))


def add_node_note(error: BaseException, node: str, note: str) -> None:
    """Add a note about the node that raised an exception, as the simulator does for that of a handler."""
    error.add_note(note)
    vars(error)["_distlab_node_notes"] = node_notes(error) | {note: node}


def signature(error: BaseException) -> tuple[object, ...]:
    """Return a key that is equal for repetitions of an exception: its type and frames, or else its message."""
    members = error.exceptions if isinstance(error, BaseExceptionGroup) else ()
    origin = tuple(frames_of(error)) or wording(error)
    return type(error).__name__, origin, frozenset(map(signature, members))


def wording(error: BaseException) -> str:
    """Return the first line without its numbers, to compare users' exceptions, whose attributes are not known."""
    return re.sub(r"\d+", "", _text(error).partition("\n")[0])


def headline(error: BaseException) -> str:
    """Return the type of an exception and the first line of its message."""
    return _message(error)[0]


def traceback_lines(error: BaseException) -> list[str]:
    """Return the frames and the message of an exception, and then those of its causes and members."""
    lines: list[str] = []
    for index, (relation, each) in enumerate(related(error)):
        if index > MAX_RELATED:
            return [*lines, "... more related exceptions"]
        lines += [*([relation] if relation else []), *stack_lines(frames_of(each)), *_message(each)]
    return lines


def related(error: BaseException) -> Iterator[tuple[str, BaseException]]:
    """Yield an exception, and then its causes and different members, each with a phrase that introduces it."""
    seen, waiting = set[int](), [("", error)]
    while waiting:
        relation, current = waiting.pop()
        if id(current) not in seen:
            seen.add(id(current))
            yield relation, current
            waiting += reversed(_directly_related(current))


def _directly_related(error: BaseException) -> list[tuple[str, BaseException]]:
    if isinstance(error, BaseExceptionGroup):
        distinct = {signature(member): member for member in error.exceptions}
        return [("The group contains:", member) for member in distinct.values()]
    if error.__cause__ is not None:
        return [("It was caused by:", error.__cause__)]
    if error.__context__ is not None and not error.__suppress_context__:
        return [("It was raised while handling:", error.__context__)]
    return []


def _text(error: BaseException) -> str:
    try:
        return re.sub(r" at 0x[0-9a-fA-F]+>", ">", str(error))  # addresses differ between runs
    except Exception:
        return "<str() failed>"


def _message(error: BaseException) -> list[str]:
    text = _text(error)
    lines = f"{type(error).__name__}{': ' if text else ''}{text}".split("\n")
    rest = [f"... {len(lines) - MAX_MESSAGE_LINES:,} more lines"] if len(lines) > MAX_MESSAGE_LINES else []
    return [*map(clipped, lines[:MAX_MESSAGE_LINES]), *rest]


def stack_lines(frames: Sequence[Frame]) -> list[str]:
    """Format the user's frames and the one that raised. If all frames are a library's, none is left out for that."""
    own = [frame for frame in frames if not frame.file.startswith("<frozen") and not is_installed(frame.file)]
    kept = frames if not own else own if own[-1] is frames[-1] else [*own, frames[-1]]
    runs = [(frame, len(list(same))) for frame, same in groupby(kept)]
    lines = [f"... {len(runs) - MAX_FRAMES:,} outer frames"] if len(runs) > MAX_FRAMES else []
    for frame, count in runs[-MAX_FRAMES:]:
        repeats = f" ({count:,} times)" if count > 1 else ""
        lines.append(clipped(f'File "{frame.file}", line {frame.line}, in {frame.function}{repeats}'))
        if frame.code:
            lines.append(f"  {clipped(frame.code)}")
    return lines
