"""Formats the places at which hosts wait: equal stacks once, the likely causes of a hang first, and idle code last."""

from __future__ import annotations

import linecache
import os
import sysconfig
from collections import Counter
from collections.abc import Iterable, Iterator
from enum import IntEnum
from typing import TYPE_CHECKING

from ... import units
from ..._usercode.modules import is_installed
from ..._usercode.tracebacks import Frame, clipped
from .scheduler.waits import Wait

if TYPE_CHECKING:
    from .host import Host

__all__ = ["stacks_text"]

MAX_STACKS, MAX_FRAMES, MAX_NAMES = 8, 6, 3
"""Limits on a report: stacks that are idle and that are not, frames of the user and of libraries, names in a list."""

_STANDARD_LIBRARY = ("<frozen ", os.path.dirname(os.__file__), sysconfig.get_path("stdlib"))
_LOCKING = ("a wait for a lock", "a wait for the import", "waits in pthread_mutex", "waits in pthread_rwlock")
_IDLE_FUNCTIONS = frozenset({"accept", "select", "serve_forever", "sleep", "get", "_worker", "run_forever"})
"""The functions of the standard library in which code waits for work."""
_IDLE_REASONS = ("sleep", "accept", "select", "poll", "event loop", "signal.", "runs", "paused")

_Group = list[tuple[str, Wait]]
"""The waits at one stack, each with its host."""


class _Rank(IntEnum):
    LOCK, TIMEOUT, OTHER, IDLE = range(4)


def stacks_text(hosts: Iterable[Host], *, is_brief: bool = False) -> str:
    """Return the stacks of some hosts, or "" if nothing waits. A brief text shows few, and one line of an idle one."""
    groups: dict[object, _Group] = {}
    for host in hosts:
        for wait in host.waits():
            key = wait.stack or (wait.addresses, wait.reason)
            groups.setdefault(key, []).append((host.name, wait))
    ranked = sorted(groups.values(), key=_order)
    idle = [group for group in ranked if is_brief and _order(group)[0] == _Rank.IDLE]
    full = ranked[: len(ranked) - len(idle)]
    shown = full[:MAX_STACKS] if is_brief else full
    lines = [line for group in shown for line in (f"{_heading(group)}:", *_stack_lines(group[0][1]))]
    lines += [f"idle: {_heading(group)}{_place(group[0][1])}" for group in idle[:MAX_STACKS]]
    if rest := len(full) - len(shown) + len(idle[MAX_STACKS:]):
        lines.append(f"... {rest:,} more stacks, which hosts.stacks() has")
    if any(not wait.stack and not _frames(wait) for group in shown + idle[:MAX_STACKS] for _, wait in group[:1]):
        lines.append("A command's stack is available only for C, C++ or Rust with debug information, and addr2line.")
    return "\n".join(map(clipped, lines))


def _rank(wait: Wait) -> _Rank:
    if wait.kind == "request":
        return _Rank.TIMEOUT
    _, _, standard = _split(wait.stack)
    functions = {frame.function for frame in standard}
    if wait.reason.startswith(_LOCKING) or "acquire" in functions:
        return _Rank.LOCK
    is_idle = functions & _IDLE_FUNCTIONS or any(word in wait.reason for word in _IDLE_REASONS)
    return _Rank.IDLE if is_idle else _Rank.OTHER


def _order(group: _Group) -> tuple[_Rank, int]:
    """Return the key for sorting. The first thread to block is the likely cause, and the last timeouts are recent."""
    rank = min(_rank(wait) for _, wait in group)
    times = [wait.time_ns for _, wait in group if wait.time_ns is not None and _rank(wait) == rank]
    return rank, -max(times) if rank == _Rank.TIMEOUT else min(times, default=0)


def _heading(group: _Group) -> str:
    """Return the hosts of a group, and the numbers of its threads, tasks and requests."""
    counts, parts = Counter[str](), []
    for _, wait in group:
        counts[wait.kind] += wait.number
    for kind, count in counts.items():
        waits = [wait for _, wait in group if wait.kind == kind]
        text = f"{count:,} {kind}{'s' * (count > 1)}"
        times = [units.seconds(wait.time_ns) for wait in waits if wait.time_ns is not None]
        if kind == "request":
            parts.append(f"{text} timed out, {'the last ' * (count > 1)}at {max(times):.4f} s")
            continue
        text += f" ({_listed(wait.name for wait in waits)})"
        text += f", {'the first ' * (count > 1)}since {min(times):.4f} s" if times else ""
        parts.append(text + f", {waits[0].reason}" * (kind == "command thread"))
    return f"{_listed(host for host, _ in group)}: {'; '.join(parts)}"


def _listed(names: Iterable[str]) -> str:
    distinct = list(dict.fromkeys(names))
    return ", ".join(distinct[:MAX_NAMES]) + ", ..." * (len(distinct) > MAX_NAMES)


def _frames(wait: Wait) -> list[Frame]:
    """Return the stack of a command's thread, the innermost frame last."""
    from ..processes._commands.causes.source_lines import native_frames  # only commands need this package

    return [Frame(file, line, function) for function, file, line in native_frames(wait.addresses)][::-1]


def _split(stack: Iterable[Frame]) -> tuple[list[Frame], list[Frame], list[Frame]]:
    """Return the user's frames, those of packages that the last one has called, and the standard library's below."""
    own, packages, standard = list[Frame](), list[Frame](), list[Frame]()
    for frame in stack:
        if not frame.file.startswith("<frozen ") and not is_installed(frame.file):
            own, packages, standard = [*own, frame], [], []
        elif frame.file.startswith(_STANDARD_LIBRARY) and "-packages" not in frame.file:
            standard.append(frame)
        else:
            packages, standard = [*packages, frame], []
    return own, packages, standard


def _stack_lines(wait: Wait) -> Iterator[str]:
    own, packages, standard = _split(wait.stack) if wait.stack else (_frames(wait), [], [])
    for frames in (own, packages, standard[:1] if own or packages else standard):
        if len(frames) > MAX_FRAMES:
            yield f"  ... {len(frames) - MAX_FRAMES:,} frames"
        for file, line, function, _ in frames[-MAX_FRAMES:]:
            yield f'  File "{file}", line {line}, in {function}'
            if frames is own or (file, line) == (packages or standard)[-1][:2]:
                yield from (f"    {code}" for code in [linecache.getline(file, line).strip()] if code)


def _place(wait: Wait) -> str:
    """Return the end of a sentence that names the innermost frame, if possible of the user."""
    frames = next(filter(None, _split(wait.stack)), None) or _frames(wait)
    return "".join(f", in {name} ({os.path.basename(file)}:{line})" for file, line, name, _ in frames[-1:])
