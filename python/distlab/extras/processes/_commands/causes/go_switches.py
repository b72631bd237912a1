"""The file through which the Go processes of a run get their settings and record their switches.

``go_build/recording.go`` is the other side.
"""

from __future__ import annotations

import re
import struct
from pathlib import Path, PurePosixPath

from .source_lines import Frame, located
from .switches import MAX_DESCRIBED, Recording, Switch, Trial

MAX_SWITCHES = 1 << 20

_INPUTS, _OUTPUTS = struct.Struct("7Q"), struct.Struct("5Q")
_KEPT = _INPUTS.size + _OUTPUTS.size
_MADE = _KEPT + 8 * MAX_SWITCHES
_TEXT = _MADE + 16 * MAX_SWITCHES
_SIZE = _TEXT + (1 << 20)

_KIND_MASK, _PAUSE = 7, 4
_LINE = re.compile(r"(?ma)^([1-6]\t\d+\t\d+\t[^\t\n]*(?:\t[^\t\n]*\t[^\t\n]*\t\d+)+)\t\n")
_ACTIONS = {
    1: "is preempted",
    2: "is preempted",
    3: "is preempted after a stall of {ms:.1f} ms",
    _PAUSE: "is paused for {ms:.1f} ms",
    5: "{verb} late",
    6: "{verb} early",
}
_OPERATIONS = {
    "runtime.chansend": "a send",
    "runtime.selectnb": "a select",
    "runtime.selectgo": "a select",
    "runtime.chanrecv": "a receive",
    "runtime.closechan": "close",
    "runtime.newproc": "a go statement",
}
# With -trimpath, only the path of a package shows that it belongs to the standard library.
_STANDARD = re.compile(
    r"(archive|bufio|bytes|compress|container|context|crypto|database|encoding|errors|expvar|flag|fmt|hash|html"
    r"|internal|io|iter|log|maps|math|mime|net|os|path|reflect|regexp|runtime|slices|sort|strconv|strings|sync|syscall"
    r"|testing|text|time|unique|vendor|weak)(/|\.[^/]*$|\.[^/]*\[)"
)


class SwitchFile:
    """A sparse file in a run's private folder. ``mount`` shows it to all processes, whatever their environment."""

    def __init__(self, folder: Path, seed: int, max_pause_ns: int, trial: Trial | None, *, leaks: bool) -> None:
        self._path = folder / "switches"
        self.mount = "/distlab-switches", str(self._path)
        only, self._describes = trial or Trial()
        kept = sorted(switch.id for switch in only or () if isinstance(switch.id, int))
        first_described = max(0, len(kept) - MAX_DESCRIBED) if self._describes else MAX_SWITCHES
        inputs = seed, max_pause_ns, leaks, trial is not None, only is not None, len(kept), first_described
        with self._path.open("xb") as file:
            file.write(_INPUTS.pack(*inputs) + bytes(_OUTPUTS.size) + struct.pack(f"{len(kept)}Q", *kept))
            file.truncate(_SIZE)

    def remove(self) -> None:
        """Remove the file."""
        self._path.unlink(missing_ok=True)

    def was_used(self) -> bool:
        """Return whether a Go program with yields has started."""
        return any(self._read(_INPUTS.size, _OUTPUTS.size))

    def recording(self) -> Recording:
        """Return the switches so far."""
        processes, _, work_ns, count, length = _OUTPUTS.unpack(self._read(_INPUTS.size, _OUTPUTS.size))
        if count > MAX_SWITCHES:
            return Recording(None, [], work_ns / 1e9)
        switches = [
            Switch(identity, (site, identity & _KIND_MASK), identity & _KIND_MASK == _PAUSE)
            for identity, site in struct.iter_unpack("2Q", self._read(_MADE, 16 * count))
        ]
        text = self._read(_TEXT, length).decode(errors="replace") if self._describes else ""
        return Recording(switches, steps(text, processes), work_ns / 1e9)

    def _read(self, offset: int, length: int) -> bytes:
        with self._path.open("rb") as file:
            file.seek(offset)
            return file.read(length)


def steps(text: str, processes: int) -> list[str]:
    """Return a sentence for each described switch, except one whose line a tab in a path has damaged."""
    return [_step(line, names_program=processes > 1) for line in _LINE.findall(text)]


def _step(line: str, *, names_program: bool) -> str:
    kind, ns, goroutine, program, *fields = line.split("\t")
    *stack, origin = map(Frame, fields[::3], fields[1::3], map(int, fields[2::3]))
    subject = f"goroutine {goroutine}" + f" of {PurePosixPath(program).name}" * names_program
    action = _ACTIONS[int(kind)].format(ms=int(ns) / 1e6, verb="continues" if stack else "starts")
    own = [frame for frame in stack if not _STANDARD.match(frame.function)]
    if not own:
        inside = [frame for frame in stack if not frame.function.startswith("runtime.")]
        subject += f", from the go statement at {origin.position}," * (goroutine != "1")
        return f"{subject} {action}{located(map(_short, inside[-1:]))}"
    called = stack[stack.index(own[0]) - 1]
    operation = next((text for name, text in _OPERATIONS.items() if called.function.startswith(name)), None)
    return f"{subject} {action} in {operation or _short(called).function}{located(map(_short, own))}"


def _short(frame: Frame) -> Frame:
    """Remove type arguments, and the package unless it is a standard one."""
    name = re.sub(r"\[.*\]|[(*)]", "", frame.function).rpartition("/")[2]
    return frame._replace(function=name if _STANDARD.match(frame.function) else name.partition(".")[2])
