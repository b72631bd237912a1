"""Runs the Go toolchain, and returns the commands that start the programs it has built."""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from ....errors import NoEffectWarning, ParameterError, warn
from ..program_files import _read
from .arguments import Arguments, parse_defaults, parse_run, parse_test, verb_index
from .atomics import compiler_flags
from .overlay import UnsupportedGo, write_overlay

__all__ = ["Target", "build", "build_command"]

BUILD_FAILED = "the build failed:\n"
_PATH_OF_CALLER = re.compile(
    rb"(?s)\bruntime\.Caller\(.{0,400}?(path\.(Dir|Join|Abs|Split)|os\.(Open|ReadFile|Stat))\("
)
_DEFAULTS_OF_GO_TEST = ["-test.paniconexit0", "-test.timeout=10m0s"]


class Target(NamedTuple):
    """A built program."""

    name: str
    """The package."""
    command: list[str]
    cwd: Path
    environment: dict[str, str]
    """Additions to the environment."""

    def program(self) -> Path:
        """Return the path of the command's first word."""
        name = self.command[0]
        return self.cwd / (name if "/" in name else shutil.which(name, path=self.environment.get("PATH")) or name)


class _Toolchain:
    """The ``go`` command of a command line, in a folder."""

    def __init__(self, command: Sequence[str], cwd: Path, subfolder: str, environment: Mapping[str, str]) -> None:
        self.command = list(command)
        self.program = str(cwd.absolute() / command[0]) if "/" in command[0] else command[0]
        self.cwd = (cwd / subfolder).resolve()
        self.environment = {**environment, "PWD": str(self.cwd)}
        names = ("GOROOT", "GOVERSION", "GOFLAGS", "GOMODCACHE", "GOMOD", "GOOS", "GOARCH")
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
            raise ParameterError("command", self.command, allowed, BUILD_FAILED + messages)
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


def build(
    command: Sequence[str], cwd: Path, out: Path, *, yields: bool = True, environment: Mapping[str, str] | None = None
) -> list[Target] | None:
    """Build the programs of a command in the folder ``out``. Return ``None`` unless it is ``go test`` or ``go run``.

    There is one target for each package with tests. With ``yields=False``, Go's runtime stays unchanged. It also
    does on an untested version of Go, with a ``NoEffectWarning``. A failed build raises ``ParameterError``. The
    default ``environment`` is that of this process.
    """
    if len(command) < 2 or Path(command[0]).name.partition("1.")[0] != "go":  # also wrappers such as go1.22.5
        return None
    index = verb_index(command)
    if len(command) <= index or command[index] not in ("test", "run"):
        return None
    is_test = command[index] == "test"
    arguments = (parse_test if is_test else parse_run)([*command[1:index], *command[index + 1 :]])
    go = _Toolchain(command, cwd, arguments.take("C"), os.environ if environment is None else environment)
    out = out.absolute()
    out.mkdir(parents=True, exist_ok=True)
    defaults = _complete_flags(go, arguments, out, yields=yields)
    if is_test:
        arguments.program[:0] = [*_DEFAULTS_OF_GO_TEST, *defaults.program]
        return _build_tests(go, arguments, out)
    program = out / "main"
    go.run("build", f"-o={program}", *arguments.build_flags(), *arguments.packages)
    if not os.access(program, os.X_OK):
        raise ParameterError("command", list(command), "a main package after `go run`")
    return [Target(arguments.packages[0], [str(program), *arguments.program], go.cwd, {})]


def build_command(
    command: Sequence[str], arguments: Arguments, cwd: Path, out: Path, environment: Mapping[str, str], *, yields: bool
) -> tuple[list[str], dict[str, str]]:
    """Return a command that only builds, with the flags of :func:`build`, and its environment."""
    go, verb = _Toolchain(command, cwd, arguments.take("C"), environment), command[verb_index(command)]
    is_native = (go.settings["GOOS"], go.settings["GOARCH"]) == ("linux", "amd64")
    _complete_flags(go, arguments, out, yields=yields and is_native)
    if verb == "test":
        arguments.build.setdefault("vet", ["off"])
    folder = [] if go.cwd == cwd else [f"-C={go.cwd}"]
    return [go.program, verb, *folder, *arguments.build_flags(), *arguments.packages], go.environment


def _complete_flags(go: _Toolchain, arguments: Arguments, out: Path, *, yields: bool) -> Arguments:
    """Add the flags for yields, and for a program that is the same in every folder. Return those of ``GOFLAGS``."""
    defaults = parse_defaults(go.settings["GOFLAGS"])
    arguments.build = {"buildvcs": ["false"]} | defaults.build | arguments.build
    if "trimpath" not in arguments.build and not _finds_files_by_caller(go):
        arguments.build["trimpath"] = ["true"]
    if yields:
        _add_overlay(go, arguments, out)
    return defaults


def _finds_files_by_caller(go: _Toolchain) -> bool:
    """Return whether the module needs the real paths of its sources. A program and its plugins must agree on that."""
    module = Path(go.settings["GOMOD"])
    for parent, folders, files in os.walk(module.parent if module.is_file() else go.cwd):
        folders[:] = [
            name for name in folders if module.is_file() and name[0] != "." and name not in ("vendor", "node_modules")
        ]
        sources = (_read(Path(parent, name)) for name in files if name.endswith(".go"))
        if any(b"runtime.Caller(" in source and _PATH_OF_CALLER.search(source) for source in sources):
            return True
    return False


def _add_overlay(go: _Toolchain, arguments: Arguments, out: Path) -> None:
    own_file = arguments.build.get("overlay", [""])[-1]
    replaced = _read_overlay(go.cwd / own_file) if own_file else {}
    version = go.settings["GOVERSION"]
    try:
        replaced = write_overlay(go.replaceable_root(out), version, out / "overlay", replaced)
    except UnsupportedGo as reason:
        warn(
            NoEffectWarning,
            "no seeded yields",
            f"{version or 'this Go'} gets no seeded yields: {reason}. "
            "Seeds still repeat, but they find fewer races and take longer.",
        )
        return
    (out / "overlay.json").write_text(json.dumps({"Replace": replaced}), encoding="utf-8")
    arguments.build["overlay"] = [str(out / "overlay.json")]
    arguments.build["gcflags"] = compiler_flags(arguments.build.get("gcflags", []))


def _read_overlay(file: Path) -> dict[str, str]:
    try:
        fields = {name.lower(): value for name, value in json.loads(file.read_bytes()).items()}  # as Go reads JSON
        return dict(fields.get("replace") or {})
    except (OSError, ValueError, TypeError, AttributeError) as error:
        raise ParameterError("command", str(file), 'a JSON file with the object "Replace" after -overlay') from error


def _build_tests(go: _Toolchain, arguments: Arguments, out: Path) -> list[Target]:
    vet = arguments.take("vet", "off")  # vet would analyze the whole patched library
    flags = arguments.build_flags()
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
