"""Parses the command line of a Python program, such as ``PORT=80 python -m shop --debug``."""

from __future__ import annotations

import os
import re
import shlex
import shutil
import sys
from importlib.machinery import PathFinder
from importlib.util import find_spec
from typing import Literal, NamedTuple

from ....errors import ParameterError
from ..files.initial_files import InitialFiles, start_of
from ..interpreter import WINDOWS

__all__ = ["CommandLine", "parse_command_line"]

MAX_LENGTH = 131_072
"""The maximum number of characters in a command line."""

_ALLOWED = "a command line such as 'server.py 0 peers.txt' or 'PORT=80 python -m shop'"
_OTHER_PROGRAMS = "Give any other program as a list, such as ['redis-server', '--port', '7000'] or ['sh', '-c', '...']"
_OTHER_LANGUAGE = re.compile(
    rb"\x7fELF|MZ.\0|#!.*\b((ba|da|z)?sh|node|perl|ruby)\b(?!.*\n('{3}|\"))"  # sh may start Python
)
_ASSIGNMENT = re.compile(r"([A-Za-z_]\w*)=(.*)", re.DOTALL)
_INTERPRETER = re.compile(r"(?i)(py|pythonw?[\d.]*)(\.exe)?" if WINDOWS else r"python[\d.]*")
_TOKEN = re.compile(r"""(?:[^\s'"\\<>|&;]|\\.|'[^']*'|"(?:[^"\\]|\\.)*+")++|[<>|&;]+|\S""", re.DOTALL | re.ASCII)
_QUOTED_OR_NOT = re.compile(r"""('[^']*')|((?:"(?:[^"\\]|\\.)*+"|\\[\\"]|[^'"])++)""", re.DOTALL)
_LITERAL_BACKSLASHES = re.compile(r'(?<!\\)\\++(?!")')
_HARMLESS_OPTIONS = ("-u", "-B")  # a host buffers no output, and writes no bytecode


class CommandLine(NamedTuple):
    """A Python program with its arguments. Relative paths are on the host's disk."""

    text: str
    kind: Literal["script", "-m", "-c"]
    target: str  # the script's path, the module's name, or the code
    arguments: tuple[str, ...]
    environment: dict[str, str]
    folders: tuple[str, ...]  # the first entries of sys.path
    stdin: str | None  # the file that is the standard input
    entry_module: str = ""  # the module that a console script calls

    def __repr__(self) -> str:
        return repr(self.text)


def parse_command_line(line: str | os.PathLike[str], parameter: str, files: InitialFiles, folder: str) -> CommandLine:
    """Parse a command line, or the path of a script. What is not among ``files`` is looked up in ``folder``."""
    text = line if isinstance(line, str) else shlex.quote(os.fsdecode(line))
    try:
        return _parse(text, files, folder)
    except ValueError as error:
        problem = f"expected {_ALLOWED}, got {text[:200]!r}: {error}. {_OTHER_PROGRAMS}"
        raise ParameterError(parameter, line, _ALLOWED, problem) from None


def _parse(text: str, files: InitialFiles, folder: str) -> CommandLine:
    def locate(path: str) -> str:
        return path if path in files else os.path.normpath(os.path.join(folder, path))

    def is_file(path: str) -> bool:
        return files.is_file(path) or os.path.isfile(os.path.join(folder, path))

    def existing(path: str, advice: str = "") -> str:
        if not is_file(path):
            raise ValueError(f"there is no file {path!r} in files= or in {folder}{advice}")
        return locate(path)

    words, stdin = _split(text)
    stdin, environment = None if stdin is None else existing(stdin), {}
    while words and (assignment := _ASSIGNMENT.fullmatch(words[0])):
        environment[assignment[1]] = assignment[2]
        del words[0]
    folders = [locate(path) for path in environment.get("PYTHONPATH", "").split(os.pathsep) if path]
    if words and not is_file(words[0]) and (entry := _console_script(words[0])):
        (code, module), folders = entry, [os.curdir, *folders, folder]
        return CommandLine(text, "-c", code, tuple(words[1:]), environment, tuple(folders), stdin, module)
    if words and _INTERPRETER.fullmatch(os.path.basename(words[0])):
        del words[0]
    while words and words[0] in _HARMLESS_OPTIONS:
        del words[0]
    match words:
        case ["-m" | "-c" as option, target, *arguments]:
            folders = [os.curdir, *folders, folder]
            if option == "-m" and not _has_module(target.partition(".")[0], files, folders):
                raise ValueError(f"there is no module {target!r} in files=, in {folder}, or among the installed ones")
            kind: Literal["-m", "-c"] = "-m" if option == "-m" else "-c"
            return CommandLine(text, kind, target, tuple(arguments), environment, tuple(folders), stdin)
        case [path, *arguments] if not path.startswith("-"):
            script = existing(path, "" if is_file(path) else _advice_for_missing(words))
            if not script.endswith(".py") and _OTHER_LANGUAGE.match(
                files.start_of(files.name_of(script)) or start_of(script)
            ):
                raise ValueError(f"{path!r} is no Python script")
            folders = [os.path.dirname(script), *folders]
            return CommandLine(text, "script", script, tuple(arguments), environment, tuple(folders), stdin)
        case [] | ["-m" | "-c"]:
            raise ValueError("it names no script or module")
        case _:
            raise ValueError(f"hosts share this interpreter, so its option {words[0]} is not available")


def _console_script(name: str) -> tuple[str, str] | None:
    """Return the code and the module of a console script that is installed for this interpreter."""
    if name.startswith("-") or _INTERPRETER.fullmatch(os.path.basename(name)):
        return None
    from importlib.metadata import entry_points  # slow to import, and rarely needed

    for entry in entry_points(group="console_scripts", name=name):
        call = f"importlib.import_module({entry.module!r}).{entry.attr}()"
        return f"import importlib, sys; sys.argv[0] = {name!r}; sys.exit({call})", entry.module
    return None


def _advice_for_missing(words: list[str]) -> str:
    """Return the form that would run a program which is neither a file nor a console script."""
    if (path := shutil.which(words[0])) is None:
        return f". For an installed module, write 'python -m {words[0]}'" if words[0].isidentifier() else ""
    if re.match(rb"#!.*python", start_of(path)):
        return f". For the Python script on the PATH, give its path {path!r}"
    return f". For the program on the PATH, write {words!r:.200}"


def _split(text: str) -> tuple[list[str], str | None]:
    """Split a line as a POSIX shell does, without expansions. Returns the words, and the file after ``<``."""
    if len(text) > MAX_LENGTH or "\0" in text:
        raise ValueError(f"it must have at most {MAX_LENGTH:,} characters, and no null character")
    if WINDOWS:  # backslashes separate folders, and escape only before a double quote
        text = _QUOTED_OR_NOT.sub(lambda part: part[1] or _LITERAL_BACKSLASHES.sub(r"\g<0>\g<0>", part[2]), text)
    words, stdin = [], None
    tokens = (match[0] for match in _TOKEN.finditer(text))
    for token in tokens:
        if token == "<" and stdin is None and (path := next(tokens, None)) is not None:
            (stdin,) = shlex.split(path)
        elif token[0] in "<>|&;":
            raise ValueError(f"no shell runs it, so {token!r} is not available; hosts.log() has the output")
        else:
            words += shlex.split(token)
    return words, stdin


def _has_module(name: str, files: InitialFiles, folders: list[str]) -> bool:
    on_disk = (os.path.join(folder, name + suffix) for folder in folders for suffix in ("", ".py"))
    if not name or os.sep in name:
        return False
    if name in sys.modules or any(path in files for path in on_disk):
        return True
    PathFinder.invalidate_caches()
    return bool(PathFinder.find_spec(name, list(filter(os.path.isabs, folders))) or find_spec(name))
