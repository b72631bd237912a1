"""Builds and runs programs with the real Go toolchain, which is the oracle for ``dl.Goroutines``."""

import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

OLDEST_MINOR_VERSION = 26
HOW_TO_INSTALL = (
    "install it with `micromamba create -n go -c conda-forge go-nocgo`, and put it on PATH or in DISTLAB_GO"
)
ENVIRONMENT = {
    "GOTOOLCHAIN": "local",
    "GOFLAGS": "",
    "GOPROXY": "off",
    "GOWORK": "off",
    "CGO_ENABLED": "0",
    "TZ": "UTC",
    "GORACE": "atexit_sleep_ms=0",
}
WITH_C = {"CGO_ENABLED": "1", "CC": os.environ.get("CC", "cc")}


def find_go() -> str:
    """Return the path of the ``go`` command, or skip the test. A wrong ``DISTLAB_GO`` fails the test instead."""
    named = os.environ.get("DISTLAB_GO")
    give_up = pytest.fail if named else pytest.skip
    go = shutil.which(named or "go")
    if go is None:
        give_up(f"not compared with real Go: there is no command {named or 'go'!r}; {HOW_TO_INSTALL}")
    version = _run([go, "version"], Path.cwd()).stdout.strip()
    minor = re.search(r"go1\.(\d+)", version)
    if minor is None or int(minor[1]) < OLDEST_MINOR_VERSION:
        give_up(f"not compared with real Go: need 1.{OLDEST_MINOR_VERSION}, found {version!r}; {HOW_TO_INSTALL}")
    return go


def build(go: str, programs: dict[str, str], folder: Path, *, race: bool = False) -> dict[str, Path]:
    """Compile source texts with one command in an empty folder, and return the executable for each key."""
    packages = {key: re.sub(r"\W", "_", key) for key in programs}
    (folder / "go.mod").write_text(f"module programs\n\ngo 1.{OLDEST_MINOR_VERSION}\n", encoding="utf-8")
    for key, package in packages.items():
        (folder / package).mkdir()
        (folder / package / "main.go").write_text(programs[key], encoding="utf-8")
    # Without optimization and inlining, large programs compile faster.
    flags = ["-gcflags=-N -l", "-ldflags=-s -w", *(["-race"] if race else [])]
    built = _run([go, "build", *flags, "-o", f"bin{os.sep}", "./..."], folder, WITH_C if race else {})
    assert built.returncode == 0, f"Go rejects a program in {folder}:\n{built.stdout}"
    return {key: folder / "bin" / package for key, package in packages.items()}


def output_of(executable: Path, *arguments: str) -> str:
    """Run a program, and return its standard output and standard error together."""
    return _run([str(executable), *arguments], executable.parent).stdout


def _run(command: list[str], folder: Path, variables: dict[str, str] | None = None) -> subprocess.CompletedProcess[str]:
    done = subprocess.run(
        command,
        cwd=folder,
        env=os.environ | ENVIRONMENT | (variables or {}),
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        timeout=1800,
        check=False,
    )
    # Text mode would translate carriage returns.
    return subprocess.CompletedProcess(command, done.returncode, done.stdout.decode(errors="replace"))
