"""Finds the files of a program, and the names of environment variables that they mention."""

from __future__ import annotations

import os
import re
import shutil
import zipfile
import zlib
from collections.abc import Iterable, Iterator, Sequence
from functools import lru_cache
from itertools import islice
from pathlib import Path
from typing import Literal, NamedTuple

import numpy as np

_LAUNCHER = re.compile(r"(ba|da|z)?sh|env|timeout|nice|stdbuf")
_INTERPRETER = re.compile(rf"(python|pypy|node(js)?|java|dotnet|ruby|perl|{_LAUNCHER.pattern})[\d.]*")
_NODE_OR_JAVA = re.compile(rb"(bin/|(?<![\w./$-]))(node(js)?|npm|npx|java)(?![\w./=-])")
_SOURCE_SUFFIXES = (".py", ".js", ".mjs", ".cjs", ".ts", ".sh", ".rb", ".pl", ".java", ".class")
_SHELL_SCRIPT = re.compile(rb"#!.*sh\b")
_GO_BASE_ADDRESS = 0x400000

_MAX_FILES = 2_000
"""The maximum number of subfolders, and of source files, that are searched in a folder."""

_MAX_BYTES = 1 << 28
"""The number of bytes that are searched in a file."""

_DISTINCT_LENGTH = 7
"""The length from which a name is unlikely to occur in a binary by accident, as DEBUG does in GODEBUG."""


class Mentions(NamedTuple):
    """The names that occur in one file. ``kind`` is ``"go"`` for a binary that Go has built."""

    kind: Literal["go", "binary", "text"]
    names: frozenset[str]


def named_files(command: Sequence[str], cwd: Path) -> list[Path]:
    """Return the files that a command or its shell scripts name, except interpreters."""
    program = [] if "/" in command[0] else [shutil.which(command[0]) or ""]
    files = _existing([*program, *command, *_path_words(" ".join(command))], cwd)
    for script in list(files):
        if _is_shell_script(script):
            words = _path_words(os.fsdecode(_read(script)))
            files += _existing(words, cwd) + _existing((word.lstrip("/") for word in words), script.parent)
    return list(dict.fromkeys(files))


def _path_words(text: str) -> list[str]:
    return re.findall(r"[\w./+-]+", re.sub(r"\$\w+", " ", text))


def _existing(words: Iterable[str], folder: Path) -> list[Path]:
    paths = (folder / word for word in dict.fromkeys(words))
    return [
        path
        for path in paths
        if os.access(path, os.R_OK) and path.is_file() and not path.is_relative_to("/proc") and not is_interpreter(path)
    ]


def is_interpreter(path: Path) -> bool:
    """Return True if a path is an installed interpreter, or a launcher such as ``env``."""
    return bool(_INTERPRETER.fullmatch(path.name)) and path.parent.name == "bin" and not is_go_binary(path)


def runs_node_or_java(command: Sequence[str], cwd: Path) -> bool:
    """Return True if a command starts Node.js or Java: directly, through a launcher, or in a script."""
    words = command if _LAUNCHER.fullmatch(Path(command[0]).name) else command[:1]
    texts = [os.fsencode(" ".join(words))]
    for path in named_files(words, cwd):
        if is_go_binary(path):
            return False
        if _is_shell_script(path):
            texts.append(re.sub(rb"(?m)(^|\s)#.*", b"", _read(path)))
        elif shebang := re.match(rb"#!.*", _read(path, 256)):
            texts.append(shebang[0])
    return any(map(_NODE_OR_JAVA.search, texts))


def _is_shell_script(path: Path) -> bool:
    return path.suffix == ".sh" or bool(_SHELL_SCRIPT.match(_read(path, 80)))


def source_files(folder: Path) -> list[Path]:
    """Return the files of interpreted languages in a folder and below, without installed packages."""

    def walk() -> Iterator[Path]:
        for parent, folders, files in islice(os.walk(folder), _MAX_FILES):
            folders[:] = sorted(
                name for name in folders if name[0] != "." and name not in ("node_modules", "site-packages")
            )
            yield from (Path(parent, name) for name in sorted(files) if name.endswith(_SOURCE_SUFFIXES))

    return [path for path in islice(walk(), _MAX_FILES) if os.access(path, os.R_OK) and path.is_file()]


def mentions(path: Path, names: frozenset[str]) -> Mentions:
    """Return those of the names that a file mentions. In doubt a name counts as mentioned."""
    status = path.stat()
    return _search(path, (status.st_ino, status.st_size, status.st_ctime_ns), names)


def text_mentions(text: bytes, names: Iterable[str]) -> frozenset[str]:
    """Return the names that are words of a text, or whose start is one, as in ``"RAFT_" + option``."""
    words = set(re.findall(rb"\w+", text))
    return frozenset(name for name in names if words.intersection(_spellings(name)))


def _spellings(name: str) -> list[bytes]:
    """Return a name, and its starts that end with an underscore."""
    whole = os.fsencode(name)
    return [whole, *(whole[: match.end()] for match in re.finditer(rb"(?<=..)_", whole))]


@lru_cache(maxsize=2 * _MAX_FILES)
def _search(path: Path, _version: tuple[int, ...], names: frozenset[str]) -> Mentions:
    data = _unpacked(path) if path.suffix in (".jar", ".pyz") else _read(path)
    if b"\0" not in data:
        return Mentions("text", text_mentions(data, names))
    if is_go_binary(path):
        return Mentions("go", _go_mentions(data, names))
    encoding = "utf-16-le" if path.suffix == ".dll" else "utf-8"
    return Mentions("binary", frozenset(name for name in names if name.encode(encoding, "replace") in data))


def _go_mentions(data: bytes, names: frozenset[str]) -> frozenset[str]:
    """Return the names in a Go binary, whose strings follow each other without a separator."""
    constants = _go_strings(data)
    constants.update(re.findall(rb':"(\w+)[",]', data), re.findall(rb"\$\{(\w+)\}", data))  # tags and templates
    capitals = b" ".join(re.findall(rb"[A-Z$][A-Z\d_]{3,}", data))  # 100 times shorter than the file

    def occurs(name: str) -> bool:
        whole = os.fsencode(name if len(name) >= _DISTINCT_LENGTH else f"${name}")
        return len(whole) > 4 and whole in (capitals if name.isupper() else data)

    return frozenset(name for name in names if constants.intersection(_spellings(name)) or occurs(name))


def _go_strings(data: bytes) -> set[bytes]:
    """Return the short string constants of a Go binary for x86-64. Each is an address that is followed by a length."""
    strings: set[bytes] = set()
    # In code: LEA of a relative address, and soon afterwards a MOV of the length to a register or to memory.
    for match in re.finditer(rb"(?s)\x8d[\x05\x0d\x15\x1d\x35\x3d](....)(?=(.{24}))", data):
        start = match.end() + int.from_bytes(match[1], "little", signed=True)
        if data[start : start + 1].isalpha():
            nearby = data[match.start() - 16 : match.start()] + match[2]  # a store of the length may come first
            strings.update(data[start : start + size[0]] for size in re.findall(rb"[\x01-\x20]\0\0\0", nearby))
    words = np.frombuffer(data, "<i8", len(data) // 8)
    starts, sizes = words[:-1] - _GO_BASE_ADDRESS, words[1:]
    found = (starts > 0) & (starts < len(data)) & (sizes > 0) & (sizes <= 32)
    pairs = zip(starts[found].tolist(), sizes[found].tolist(), strict=True)
    return strings | {data[start : start + size] for start, size in pairs}


def is_go_binary(path: Path) -> bool:
    """Return True if a file is a binary with the note of Go's linker."""
    start = _read(path, 1 << 16)
    return start.startswith(b"\x7fELF") and b"\x04\0\0\0Go\0\0" in start


def _read(path: Path, limit: int = _MAX_BYTES) -> bytes:
    try:
        with path.open("rb") as file:
            return file.read(min(limit, path.stat().st_size))
    except OSError:
        return b""


def _unpacked(path: Path) -> bytes:
    try:
        with zipfile.ZipFile(path) as archive:
            return b"\0".join(archive.read(name) for name in archive.namelist() if name.endswith(_SOURCE_SUFFIXES))
    except (OSError, RuntimeError, zipfile.BadZipFile, zlib.error):
        return b""
