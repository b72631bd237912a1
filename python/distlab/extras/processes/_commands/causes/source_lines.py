"""Finds and formats the lines of the user's code in a stack."""

from __future__ import annotations

import re
import shutil
import subprocess
from collections.abc import Iterable, Iterator
from contextlib import suppress
from functools import lru_cache
from itertools import groupby, islice
from pathlib import Path, PurePosixPath
from typing import NamedTuple

MAX_FRAMES = 2
TOOL_SECONDS = 60

_LIBRARY = re.compile(
    r"^/rustc/|^/rust/deps/|^library/|/rustlib/|/\.cargo/registry/|^/usr/(include|lib)/|/include/c\+\+/"
)


class Frame(NamedTuple):
    """A call in a stack."""

    function: str
    file: str
    line: int

    @property
    def position(self) -> str:
        return f"{PurePosixPath(self.file).name}:{self.line}"


def located(frames: Iterable[Frame]) -> str:
    """Return the end of a sentence that names the innermost frames, or an empty string if there is none."""
    text = ", from ".join(f"{frame.position} ({frame.function})" for frame in islice(frames, MAX_FRAMES))
    return text and f" at {text}"


def short_name(function: str) -> str:
    """Return a demangled name without the parameters of C++ and the hash of Rust."""
    shorter = re.sub(r"\(anonymous namespace\)::|(?<!operator)\([^()]*\)( const)?|::h[0-9a-f]{16}$", "", function)
    return function if shorter == function else short_name(shorter)


def native_frames(addresses: Iterable[tuple[str, int]]) -> Iterator[Frame]:
    """Yield the user's frames for addresses in programs. There are none without debug information or addr2line."""
    if tool := shutil.which("addr2line") or shutil.which("llvm-addr2line"):
        for program, pairs in groupby(addresses, key=lambda pair: pair[0]):
            with suppress(OSError):
                yield from _looked_up(tool, program, Path(program).stat().st_ctime_ns, *(pair[1] for pair in pairs))


@lru_cache(maxsize=1024)
def _looked_up(tool: str, program: str, _changed_ns: int, *addresses: int) -> list[Frame]:
    command = [tool, "-f", "-i", "-C", "-e", program, *map(hex, addresses)]
    try:
        output = subprocess.run(command, capture_output=True, check=True, timeout=TOOL_SECONDS).stdout
    except subprocess.SubprocessError:
        return []
    return [
        Frame(short_name(function), file, int(line))
        for function, file, line in re.findall(r"(?m)^(.*)\n(.*):([1-9]\d*)\b", output.decode(errors="replace"))
        if not _LIBRARY.search(file)
    ]
