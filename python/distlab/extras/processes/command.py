"""Resolves a node's command line, so that it works in the node's own working directory."""

from __future__ import annotations

import os
import shutil
import sys
from collections.abc import Sequence
from pathlib import Path

from ... import units
from ...errors import ParameterError, ParameterTypeError

__all__ = ["Command", "resolve_command"]

Command = str | os.PathLike[str] | Sequence[str | os.PathLike[str]]
"""The path of a program, or a list of a program and its arguments."""

_ALLOWED = "the path of a program, or a list of a program and its arguments"


def resolve_command(command: Command) -> list[str]:
    """Return a command line with absolute paths, and with an interpreter if the program needs one."""
    program, *arguments = _words(command)
    if _is_file(program):
        start = [*_interpreter(program), _absolute(program)]
    elif (installed := shutil.which(program)) is not None:
        start = [_absolute(installed)]
        if arguments and _is_file(arguments[0]):  # the script of an interpreter needs no suffix
            start.append(_absolute(arguments.pop(0)))
    else:
        advice = ", with its arguments as separate words" if " " in program else ""
        raise ParameterError("command", program, f"a file that exists or a program on the PATH{advice}")
    return [*start, *map(_resolve_argument, arguments)]


def _words(command: Command) -> list[str]:
    given = [command] if isinstance(command, str | os.PathLike) else units.listed(command, "command", _ALLOWED)
    if not all(isinstance(it, str | os.PathLike) for it in given):
        raise ParameterTypeError("command", command, f"{_ALLOWED}, all as text")
    words = [units.text(os.fspath(it), "command", _ALLOWED) for it in given]
    if not words or any("\0" in it for it in words):
        raise ParameterError("command", command, _ALLOWED)
    return words


def _interpreter(program: str) -> list[str]:
    """Return the interpreter of a file, or nothing if the operating system can execute it."""
    path, is_executable = Path(program), os.access(program, os.X_OK)
    if path.suffix not in (".py", ".js"):
        if not is_executable:
            raise ParameterError("command", program, "an executable file (see chmod +x), or a .py or .js file")
        return []
    if not os.access(path, os.R_OK):
        raise ParameterError("command", program, "a script that can be read")
    with path.open("rb") as script:
        if is_executable and script.read(2) == b"#!":
            return []
    if path.suffix == ".py":
        return [sys.executable]
    if (node := shutil.which("node")) is None:
        raise ParameterError("command", program, _ALLOWED, f"{program!r} needs Node.js, but node is not on the PATH")
    return [_absolute(node)]


def _resolve_argument(word: str) -> str:
    """Make an existing path absolute, also in ``--option=path``. A plain word may match a file by accident."""
    option, equals, path = word.partition("=") if word.startswith("-") else ("", "", word)
    is_path = os.access(path, os.F_OK) if "/" in path else "." in path and _is_file(path)
    return f"{option}{equals}{_absolute(path)}" if is_path else word


def _is_file(word: str) -> bool:
    return os.access(word, os.F_OK) and Path(word).is_file()  # is_file alone raises an error for a long word


def _absolute(path: str) -> str:
    """Return an absolute path without following links, since a virtual environment's Python is one."""
    return path if Path(path).is_absolute() else str(Path(path).absolute())
