"""Runs the Go toolchain, and returns the commands that start the programs it has built."""

from __future__ import annotations

import json
import os
import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from ...errors import ParameterError
from ...errors.no_effect import warn_no_effect
from .arguments import Arguments, parse_defaults, parse_run, parse_test
from .overlay import UnsupportedGo, write_overlay

__all__ = ["Target", "build"]

# The user's flags follow these, and so override them.
_REPRODUCIBLE_BUILD = ["-trimpath", "-buildvcs=false"]
_DEFAULTS_OF_GO_TEST = ["-test.paniconexit0", "-test.timeout=10m0s"]


class Target(NamedTuple):
    """A built program."""

    name: str
    """The package."""
    command: list[str]
    cwd: Path
    environment: dict[str, str]
    """Additions to the environment."""


class _Toolchain:
    """The ``go`` command of a command line, in a folder."""

    def __init__(self, command: Sequence[str], cwd: Path, subfolder: str) -> None:
        self.command = list(command)
        self.program = str(cwd.absolute() / command[0]) if "/" in command[0] else command[0]
        self.cwd = (cwd / subfolder).resolve()
        self.environment = os.environ | {"PWD": str(self.cwd)}
        names = ("GOROOT", "GOVERSION", "GOFLAGS", "GOMODCACHE")
        self.settings: dict[str, str] = json.loads(self.run("env", "-json", *names))

    def run(self, *words: str) -> str:
        """Return the output of a subcommand, or raise an error with its messages."""
        allowed = "a go command that builds"
        try:
            done = subprocess.run(
                [self.program, *words],
                cwd=self.cwd,
                env=self.environment,
                stdin=subprocess.DEVNULL,
                capture_output=True,
                check=False,
            )
        except OSError as error:
            raise ParameterError("command", self.command, allowed, f"cannot start go: {error}") from None
        if done.returncode != 0:
            messages = (done.stderr + done.stdout).decode(errors="replace").strip()
            raise ParameterError("command", self.command, allowed, f"the build failed:\n{messages}")
        return os.fsdecode(done.stdout)

    def replaceable_root(self, out: Path) -> Path:
        """Return GOROOT. Overlays do not apply in the module cache, so a downloaded toolchain is used via a link."""
        root, cache = Path(self.settings["GOROOT"]), self.settings["GOMODCACHE"]
        if not cache or not root.is_relative_to(cache):
            return root
        link = out / "goroot"
        link.unlink(missing_ok=True)
        link.symlink_to(root)
        self.program = str(link / "bin" / "go")
        self.environment |= {"GOROOT": str(link), "GOTOOLCHAIN": "local"}
        return link


def build(command: Sequence[str], cwd: Path, out: Path, *, yields: bool = True) -> list[Target] | None:
    """Build the programs of a command in the folder ``out``. Return ``None`` unless it is ``go test`` or ``go run``.

    There is one target for each package with tests. With ``yields=False``, Go's runtime stays unchanged. It also
    does on an untested version of Go, with a ``NoEffectWarning``. A failed build raises ``ParameterError``.
    """
    if len(command) < 2 or Path(command[0]).name.partition("1.")[0] != "go":  # also wrappers such as go1.22.5
        return None
    verb_index = 3 if command[1] == "-C" else 2 if command[1].startswith("-C=") else 1
    if len(command) <= verb_index or command[verb_index] not in ("test", "run"):
        return None
    is_test = command[verb_index] == "test"
    arguments = (parse_test if is_test else parse_run)([*command[1:verb_index], *command[verb_index + 1 :]])
    go = _Toolchain(command, cwd, arguments.take("C"))
    defaults = parse_defaults(go.settings["GOFLAGS"])
    arguments.build = defaults.build | arguments.build
    out = out.absolute()
    out.mkdir(parents=True, exist_ok=True)
    if yields:
        _add_overlay(go, arguments, out)
    if is_test:
        arguments.program[:0] = [*_DEFAULTS_OF_GO_TEST, *defaults.program]
        return _build_tests(go, arguments, out)
    program = out / "main"
    go.run("build", f"-o={program}", *_REPRODUCIBLE_BUILD, *arguments.build_flags(), *arguments.packages)
    if not os.access(program, os.X_OK):
        raise ParameterError("command", list(command), "a main package after `go run`")
    return [Target(arguments.packages[0], [str(program), *arguments.program], go.cwd, {})]


def _add_overlay(go: _Toolchain, arguments: Arguments, out: Path) -> None:
    own_file = arguments.build.get("overlay", [""])[-1]
    replaced = _read_overlay(go.cwd / own_file) if own_file else {}
    version = go.settings["GOVERSION"]
    try:
        replaced = write_overlay(go.replaceable_root(out), version, out / "overlay", replaced)
    except UnsupportedGo as reason:
        warn_no_effect(
            f"{version or 'this Go'} gets no seeded yields: {reason}. "
            "Seeds still repeat, but they find fewer races and take longer."
        )
        return
    (out / "overlay.json").write_text(json.dumps({"Replace": replaced}), encoding="utf-8")
    arguments.build["overlay"] = [str(out / "overlay.json")]


def _read_overlay(file: Path) -> dict[str, str]:
    try:
        fields = {name.lower(): value for name, value in json.loads(file.read_bytes()).items()}  # as Go reads JSON
        return dict(fields.get("replace") or {})
    except (OSError, ValueError, TypeError, AttributeError) as error:
        raise ParameterError("command", str(file), 'a JSON file with the object "Replace" after -overlay') from error


def _build_tests(go: _Toolchain, arguments: Arguments, out: Path) -> list[Target]:
    vet = arguments.take("vet", "off")  # vet would analyze the whole patched library
    flags = [*_REPRODUCIBLE_BUILD, *arguments.build_flags()]
    template = "{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}\t{{.Dir}}{{end}}"
    targets = []
    for index, line in enumerate(go.run("list", f"-f={template}", *flags, *arguments.packages).splitlines()):
        name, _, folder = line.partition("\t")
        sources = arguments.packages if name == "command-line-arguments" else [name]
        if name.startswith("_/"):  # a package outside modules and GOPATH has no import path
            name = f"./{os.path.relpath(folder, go.cwd)}"
            sources = [name]
        program = out / f"{index}.test"
        go.run("test", "-c", f"-o={program}", f"-vet={vet}", *flags, *sources)
        targets.append(Target(name, [str(program), *arguments.program], Path(folder), {}))
    if not targets:
        raise ParameterError("command", go.command, "`go test` for at least one package with test files")
    return targets
