"""Validates a command, and finds its program and the files that it names."""

from __future__ import annotations

import os
import platform
import re
import shutil
import site
import sys
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from functools import cache
from typing import Any

from .... import _core
from ....errors import NotSimulated, ParameterError, ParameterTypeError
from ..files.initial_files import EXECUTABLE_STARTS, InitialFiles, start_of
from .mounts import HOME

__all__ = ["Command", "Words", "checked_command", "is_command"]

Words = Sequence[str | os.PathLike[str]]
_OwnPath = Callable[[str], str | None]

MAX_WORD_BYTES, MAX_BYTES = 131_071, 1_000_000
"""The limits for one word, which is that of Linux, and for a whole command."""

_ALLOWED = "a list of a program and its arguments, such as ['redis-server', '--port', '7000']"
_SEARCH_PATHS = ("PATH", "CLASSPATH", "JAVA_HOME", "LD_LIBRARY_PATH", "NODE_PATH", "PYTHONPATH")
_ABSOLUTE_PATH = re.compile(r"""(?<![\w.>/])(?<!> )/[^\s'"`:;,|&<>()]+""")  # but not the target of a redirection


@dataclass(frozen=True, repr=False)
class Command:
    """A program with its arguments. It holds all that it takes from the caller, so that a fork starts the same one."""

    words: tuple[str, ...]  # as they were given
    resolved: tuple[str, ...]  # with the program's interpreter, and absolute paths for the caller's files
    environment: tuple[tuple[str, str], ...]
    real_paths: tuple[str, ...]  # the caller's files and folders that must stay visible

    def __repr__(self) -> str:
        text = repr([word if len(word) <= 60 else f"{word[:57]}..." for word in self.words[:4]])
        return text if len(self.words) <= 4 else f"{text[:-1]}, ...]"

    def resolved_arguments(self) -> Iterator[tuple[str, str]]:
        """Yield each argument that was taken as a relative path of the caller, with the absolute path."""
        for word, resolved in zip(reversed(self.words[1:]), reversed(self.resolved), strict=False):
            if word != resolved:
                yield word, resolved if os.path.isabs(resolved) else resolved.partition("=")[2]


def is_command(value: Any) -> bool:
    """Return whether a program is given as a command, valid or not."""
    return isinstance(value, list | tuple) and not callable(value)


def checked_command(
    value: Any, parameter: str, files: InitialFiles, folder: str, own_path: _OwnPath = lambda _: None
) -> Command:
    """Return a command. Its files are among ``files``, on the disk where ``own_path`` says, or in ``folder``."""
    from ...processes.environment import base_environment  # hosts without commands need not load that package

    words = _checked_words(value, parameter)
    if (obstacle := _obstacle()) is not None:
        advice = f"Commands need Linux on x86-64, and ptrace: {obstacle}. Python functions and scripts need neither"
        raise NotSimulated(f"running the command {words[0]!r} on this system", advice=advice)
    search_paths = _search_paths(words, folder)
    lookup = _Lookup(files, folder, own_path, search_paths["PATH"])
    try:
        resolved = lookup.program(words[0])
    except ValueError as error:
        raise ParameterError(parameter, value, _ALLOWED, f"cannot run {words[0][:200]!r}: {error}") from None
    resolved += map(lookup.argument, value[1:])
    named = [path for word in resolved for path in _absolute_paths(word) if lookup.is_callers_file(path)]
    searched = [path for paths in search_paths.values() for path in paths.split(os.pathsep)]
    needed = [*named, *lookup.folders, *searched, folder, sys.prefix, sys.base_prefix]
    environment = search_paths | base_environment(search_paths["PATH"]) | {"HOME": HOME, "PYTHONUNBUFFERED": "1"}
    real_paths = sorted({*map(os.path.normpath, needed), *map(os.path.realpath, needed)})
    return Command(words, tuple(resolved), tuple(sorted(environment.items())), tuple(real_paths))


@cache
def _obstacle() -> str | None:
    if hasattr(_core, "Machine"):
        return _core.Machine.obstacle()
    name = {"win32": "Windows", "darwin": "macOS"}.get(sys.platform) or f"{platform.system()} on {platform.machine()}"
    return f"this is {name}"


def _checked_words(value: Any, parameter: str) -> tuple[str, ...]:
    if not is_command(value):
        raise ParameterTypeError(parameter, value, _ALLOWED)
    if not value:
        raise ParameterError(parameter, value, _ALLOWED)
    for index, word in enumerate(value):
        if not isinstance(word, str | os.PathLike):
            raise ParameterTypeError(f"{parameter}[{index}]", word, "a string or a path")
        text = os.fsdecode(word)
        if re.search("[\0\ud800-\udfff]", text) or len(text.encode()) > MAX_WORD_BYTES:
            allowed = f"at most {MAX_WORD_BYTES:,} bytes of UTF-8, without a null character"
            raise ParameterError(f"{parameter}[{index}]", word, allowed)
    words = tuple(map(os.fsdecode, value))
    if sum(len(word.encode()) + 9 for word in words) > MAX_BYTES:  # each has a pointer and a terminator
        raise ParameterError(parameter, value, f"a command of at most {MAX_BYTES:,} bytes")
    return words


def _search_paths(words: tuple[str, ...], folder: str) -> dict[str, str]:
    """Return the caller's variables that locate programs and libraries, with absolute paths."""
    found = {"PATH": os.defpath} | {name: os.environ[name] for name in _SEARCH_PATHS if os.environ.get(name)}
    paths = {name: value.split(os.pathsep) for name, value in found.items()}
    if "-m" in words[:-1]:
        module = os.path.join(folder, words[words.index("-m") + 1].partition(".")[0])
        if os.path.isdir(module) or os.path.isfile(f"{module}.py"):
            paths.setdefault("PYTHONPATH", []).insert(0, folder)
    if site.USER_SITE in sys.path:  # Python would look for it in the host's HOME
        paths["PYTHONUSERBASE"] = [site.getuserbase()]
    return {name: os.pathsep.join(os.path.join(folder, path) for path in value) for name, value in paths.items()}


def _absolute_paths(word: str) -> Iterator[str]:
    """Yield the parts of a word that may be absolute paths, also in an option or a shell script."""
    yield from filter(os.path.isabs, (word, word.partition("=")[2]))
    yield from _ABSOLUTE_PATH.findall(word)


class _Lookup:
    """Finds the files of a command, first on the host and then in the caller's folder."""

    def __init__(self, files: InitialFiles, folder: str, own_path: _OwnPath, search_path: str) -> None:
        self._files, self._folder, self._own_path, self._search_path = files, folder, own_path, search_path
        self.folders: list[str] = []  # those of the caller that arguments name

    def program(self, word: str) -> list[str]:
        """Return the path of a program, after its interpreter if it needs one."""
        own = self._start_on_host(word)
        is_own_executable = own is not None and own.startswith(EXECUTABLE_STARTS)
        if not is_own_executable and os.sep not in word and (path := shutil.which(word, path=self._search_path)):
            return [path]
        if own is not None:
            path = word if os.sep in word else os.path.join(os.curdir, word)
            if not is_own_executable:
                return [self._interpreter(word, "start it with a line such as #!/bin/sh"), path]
            # The first program of a command is found without mounts.
            return ["/bin/sh", "-c", 'exec "$0" "$@"', path] if os.path.isabs(path) else [path]
        if not os.path.isfile(path := self._absolute(word)):
            advice = ". Give each argument as a string of its own" if " " in word else ""
            advice += ". To set a variable, start the command with 'env'" if re.match(r"\w+=", word) else ""
            raise ValueError(f"there is no such program on the PATH, in files= or in {self._folder}{advice}")
        if os.access(path, os.X_OK) and (not path.endswith((".py", ".js")) or start_of(path).startswith(b"#!")):
            return [path]
        return [self._interpreter(word, "see chmod +x"), path]

    def argument(self, given: str | os.PathLike[str]) -> str:
        """Make the path of a file of the caller absolute, also in ``--option=path``.

        A plain word may match a file by accident, and a folder may be left from a real run of a server. Those are
        taken as the caller's only if they are given as path objects.
        """
        word = os.fsdecode(given)
        if not isinstance(given, str) and not self._is_on_host(word) and os.path.exists(path := self._absolute(word)):
            self.folders.append(path)
            return path
        option, equals, path = word.partition("=") if word.startswith("-") else ("", "", word)
        is_path = (os.sep in path or "." in path) and self.is_callers_file(path)
        return f"{option}{equals}{self._absolute(path)}" if is_path else word

    def is_callers_file(self, path: str) -> bool:
        """Return whether the caller has a file, and the host has none of that name."""
        return os.path.isfile(self._absolute(path)) and not self._is_on_host(path)

    def _absolute(self, path: str) -> str:
        return os.path.join(self._folder, path.removeprefix("./"))

    def _initial_name(self, path: str) -> str:
        return self._files.name_of(path.removeprefix(HOME + os.sep))

    def _is_on_host(self, path: str) -> bool:
        return self._initial_name(path) in self._files or self._start_on_host(path) is not None

    def _start_on_host(self, path: str) -> bytes | None:
        """Return the first bytes of a file of the host, or None if there is none."""
        if (real := self._own_path(path)) is not None and os.path.isfile(real):
            return start_of(real)
        return self._files.start_of(self._initial_name(path))

    def _interpreter(self, script: str, advice: str) -> str:
        if script.endswith(".py"):
            return sys.executable
        if not script.endswith(".js"):
            raise ValueError(f"it is not executable ({advice}), and is no .py or .js file")
        if (node := shutil.which("node", path=self._search_path)) is None:
            raise ValueError("it needs Node.js, but node is not on the PATH")
        return node
