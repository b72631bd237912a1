"""Executes the ``go`` commands of a Makefile, script or test outside virtual time, so that their programs get yields.

The traced process executes a shell script instead. That prints the command's output, or starts the programs that
``go test`` or ``go run`` has built. So a run depends neither on Go's cache nor on which seed has built first.
"""

from __future__ import annotations

import hashlib
import json
import os
import re
import shlex
import subprocess
from contextlib import suppress
from functools import lru_cache
from pathlib import Path

from ....errors import ParameterError
from ..environment import _padded
from ..program_files import _read, is_go_binary
from .arguments import parse_build, verb_index
from .targets import BUILD_FAILED, build, build_command

__all__ = ["GoCommand", "lacks_yields", "nested"]

_OTHER_VERBS = {"clean", "env", "fmt", "get", "list", "mod", "version", "vet", "work"}
"""The subcommands that run none of the user's code."""

_BUILD_VARIABLE = re.compile(r"C?GO.*|CC|CXX|PKG_CONFIG.*|PATH|HOME")


class GoCommand:
    """A ``go`` command of a run, whose environment was ``initial`` at its start and is ``seen`` now."""

    def __init__(
        self, words: list[str], cwd: Path, seen: dict[str, str], initial: dict[str, str], yields: bool
    ) -> None:
        self._words, self._cwd, self._yields, self._path = words, cwd, yields, seen.get("PATH", os.defpath)
        self._variables = {
            name: value
            for name, value in sorted(seen.items())
            if _BUILD_VARIABLE.fullmatch(name) and not (name == "HOME" and value == initial.get(name))
        }
        self._environment = os.environ | self._variables | {"PWD": str(cwd)}
        self.verb = "".join(words[verb_index(words) :][:1])
        self.outputs: dict[str, str] = {}  # the version of each program that it has written

    def script(self, folder: Path, *, reuses: bool, keeps: bool) -> Path | None:
        """Return the script, or None if the command must be traced.

        With ``reuses``, a search builds only once. With ``keeps``, it also restores programs that a run has removed.
        """
        if self.verb not in {"build", "install", "test", "run", *_OTHER_VERBS} or not _is_toolchain(self._words[0]):
            return None
        out = folder / _hash((self._words, self._cwd, self._variables))
        out.mkdir(exist_ok=True)
        with suppress(FileNotFoundError):
            name, outputs = json.loads((out / "built.json").read_bytes())
            if reuses and all(_version(Path(file)) == version for file, version in outputs.items()):
                self.outputs = outputs
                return out / str(name)
            if reuses and all(not os.path.lexists(file) and _copy(out / _hash(file), Path(file)) for file in outputs):
                return self._record(out / str(name), {file: _version(Path(file)) for file in outputs})
        try:
            text, outputs = self._execute(out)
        except ParameterError as error:
            if not (messages := str(error).partition(BUILD_FAILED)[2]):
                return None  # a flag such as -json
            text, outputs = _printing(b"", f"{messages}\n".encode(), 1), None
        script = out / _hash(text)
        if not script.exists():
            # Another thread's new process could inherit a descriptor for writing, and then exec would fail.
            install = ["/bin/sh", "-c", 'cat > "$0" && chmod 700 "$0"', str(script)]
            subprocess.run(install, input=os.fsencode(f"#!/bin/sh\n{text}\n"), env={"PATH": os.defpath}, check=True)
        for file in outputs or ():
            copy = out / _hash(file)
            copy.unlink(missing_ok=True)
            if reuses and keeps:
                _copy(Path(file), copy)
        return script if outputs is None else self._record(script, outputs)

    def _record(self, script: Path, outputs: dict[str, str]) -> Path:
        self.outputs = outputs
        script.with_name("built.json").write_text(json.dumps([script.name, outputs]), encoding="utf-8")
        return script

    def _execute(self, out: Path) -> tuple[str, dict[str, str] | None]:
        """Return the text of the script, and the versions of the files with which it stays valid, if it does."""
        words, environment, place = self._words, self._environment, None
        if self.verb == "run" or (self.verb == "test" and "-c" not in words):
            return self._starting(out), {}
        if self.verb not in _OTHER_VERBS:
            index = verb_index(words)
            arguments = parse_build([*words[1:index], *words[index + 1 :]])
            place = self._cwd.joinpath(*(arguments.build.get(name, [""])[-1] for name in ("C", "o"))).resolve()
            words, environment = build_command(words, arguments, self._cwd, out, environment, yields=self._yields)
        before = _programs(place)
        done = subprocess.run(
            words, cwd=self._cwd, env=environment, stdin=subprocess.DEVNULL, capture_output=True, check=False
        )
        outputs = dict(_programs(place).items() - before.items())  # Go touches a program that is up to date
        errors = re.sub(rb"(?m)^go: downloading .*\n", b"", done.stderr)
        is_reusable = done.returncode == 0 and (outputs or words[1:] == ["version"])
        return _printing(done.stdout, errors, done.returncode), outputs if is_reusable else None

    def _starting(self, out: Path) -> str:
        """Build ``go test`` or ``go run``, and return a script that does the rest of its work."""
        lines = [f"PATH={shlex.quote(_padded(self._path))} status=0"]
        for target in build(self._words, self._cwd, out, yields=self._yields, environment=self._environment) or ():
            start = f"cd {shlex.quote(str(target.cwd))} && unset PWD OLDPWD _ && exec {shlex.join(target.command)}"
            passed, failed = (shlex.quote(f"{word}\t{target.name}") for word in ("ok  ", "FAIL"))
            test = f"if ({start}) 2>&1; then echo {passed}; else echo {failed}; status=1; fi"
            lines.append(test if self.verb == "test" else f'({start}) || {{ echo "exit status $?" >&2; status=1; }}')
        return "\n".join([*lines, "exit $status"])


def nested(command: list[str]) -> list[str]:
    """Put a shell before a command such as ``go build``, since the tracer does not replace its first program."""
    return ["/bin/sh", "-c", 'exec "$@"', "distlab", *command] if Path(command[0]).name == "go" else command


def lacks_yields(path: Path) -> bool:
    """Return True for a Go program that was built without the overlay, unless it is a part of Go itself."""
    return not (path.name == "go" or path.match("pkg/tool/*/*")) and _lacks_yields(path, _version(path))


@lru_cache(maxsize=256)
def _lacks_yields(path: Path, _version: str) -> bool:
    return path.is_file() and is_go_binary(path) and b"runtime.distlabYield" not in _read(path)


def _is_toolchain(path: str) -> bool:
    """Return False for a user's own program named go, and for a version manager's wrapper."""
    return _is_go_tool(Path(path), _version(Path(path)))


@lru_cache(maxsize=8)
def _is_go_tool(path: Path, _version: str) -> bool:
    return is_go_binary(path) and b"cmd/go/internal/" in _read(path)


def _copy(program: Path, new: Path) -> bool:
    """Copy a program if that is possible. As for a script, only another process may open it for writing."""
    command = ["/bin/sh", "-c", 'cp "$0" "$1" || { rm -f "$1"; false; }', str(program), str(new)]
    return not subprocess.call(command, env={"PATH": os.defpath}, stderr=subprocess.DEVNULL)


def _printing(output: bytes, errors: bytes, status: int) -> str:
    quoted = [shlex.quote(os.fsdecode(text)) for text in (output, errors)]
    return f"printf %s {quoted[0]}; printf %s {quoted[1]} >&2; exit {status % 256}"


def _hash(value: object) -> str:
    return hashlib.sha256(ascii(value).encode()).hexdigest()[:16]


def _version(file: Path) -> str:
    with suppress(OSError):
        status = file.stat()
        return f"{status.st_ino} {status.st_size} {status.st_ctime_ns}"
    return ""


def _programs(place: Path | None) -> dict[str, str]:
    """Return the version of a program or plugin, or of those in a folder."""
    files = [] if place is None else place.iterdir() if place.is_dir() else [place]
    return {str(file): _version(file) for file in files if file.is_file() and _read(file, 4) == b"\x7fELF"}
