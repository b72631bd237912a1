"""Splits the command line of ``go test`` or ``go run`` into the parts for the build and for the program."""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass, field

from ....errors import ParameterError

__all__ = ["Arguments", "parse_build", "parse_defaults", "parse_run", "parse_test", "verb_index"]

# A switch needs no value, and an option does.
_BUILD_SWITCHES = {
    "a",
    "asan",
    "buildvcs",
    "cover",
    "linkshared",
    "modcacherw",
    "msan",
    "race",
    "trimpath",
    "work",
    "x",
}
_BUILD_OPTIONS = {
    *("C", "asmflags", "buildmode", "compiler", "covermode", "coverpkg", "gccgoflags", "gcflags", "installsuffix"),
    *("ldflags", "mod", "modfile", "o", "overlay", "p", "pgo", "pkgdir", "tags", "toolexec", "vet"),
}
_TEST_SWITCHES = {"benchmem", "failfast", "fullpath", "short", "v"}
_TEST_OPTIONS = {
    *("bench", "benchtime", "blockprofilerate", "count", "cpu", "fuzzminimizetime", "fuzztime", "list"),
    *("memprofilerate", "mutexprofilefraction", "outputdir", "parallel", "run", "shuffle", "skip", "timeout"),
}
_REFUSED = {
    **dict.fromkeys(("c", "n", "h", "help"), "it runs nothing"),
    **dict.fromkeys(("o", "exec"), "distlab stores and starts the program"),
    **dict.fromkeys(
        ("artifacts", "blockprofile", "coverprofile", "cpuprofile", "memprofile", "mutexprofile", "trace"),
        "all seeds would write to the same file",
    ),
    "fuzz": "fuzzing changes its corpus, so a seed would not repeat",
    "json": "failures are read from the plain output",
}


@dataclass
class Arguments:
    """The parts of a command line."""

    build: dict[str, list[str]] = field(default_factory=dict)
    """The values of each build flag, in order. Some flags, such as ``-gcflags``, add up."""
    packages: list[str] = field(default_factory=list)
    """Package patterns, or the files of one package."""
    program: list[str] = field(default_factory=list)
    """The arguments of the built program."""

    def take(self, name: str, default: str = "") -> str:
        """Remove a build flag, and return its last value."""
        return self.build.pop(name, [default])[-1]

    def build_flags(self) -> list[str]:
        """Return the build flags as words."""
        return [f"-{name}={value}" for name, values in self.build.items() for value in values]


def verb_index(command: Sequence[str]) -> int:
    """Return the position of the subcommand, which only ``-C`` may precede."""
    first = "".join(command[1:2])
    return 3 if first == "-C" else 2 if first.startswith("-C=") else 1


def parse_build(words: Sequence[str]) -> Arguments:
    """Parse the words after ``go build``, ``go install`` or ``go test -c``."""
    parsed, rest = Arguments(), deque(words)
    while rest:
        if not (word := rest.popleft()).startswith("-"):
            parsed.packages.append(word)
        elif word != "--":
            parsed.build.setdefault(_name(word), []).append(_value(word, rest))
    return parsed


def parse_test(words: Sequence[str]) -> Arguments:
    """Parse the words after ``go test``. As in Go, the first flag after a package or any unknown flag ends the list."""
    parsed, rest = Arguments(), deque(words)
    accepts_packages = True
    while rest and rest[0] != "--":
        if not rest[0].startswith("-"):
            if not accepts_packages:
                break
            parsed.packages.append(rest.popleft())
            continue
        word = rest.popleft()
        name = _allowed_name(word)
        accepts_packages &= not parsed.packages
        if name == "args":
            break
        if name in _BUILD_SWITCHES | _BUILD_OPTIONS:
            parsed.build.setdefault(name, []).append(_value(word, rest))
        elif name in _TEST_SWITCHES | _TEST_OPTIONS:
            parsed.program.append(f"-test.{name}={_value(word, rest)}")
        else:
            accepts_packages = False
            parsed.program.append(word)
            if "=" not in word and rest and not rest[0].startswith("-"):
                parsed.program.append(rest.popleft())
    parsed.program += rest
    return parsed


def parse_run(words: Sequence[str]) -> Arguments:
    """Parse the words after ``go run``."""
    parsed, rest = Arguments(), deque(words)
    while rest and rest[0].startswith("-") and (word := rest.popleft()) != "--":
        parsed.build.setdefault(_allowed_name(word), []).append(_value(word, rest))
    if not rest:
        raise ParameterError("command", ["go", "run", *words], "a package or .go files after `go run`")
    parsed.packages.append(rest.popleft())
    while rest and rest[0].endswith(".go") and parsed.packages[0].endswith(".go"):
        parsed.packages.append(rest.popleft())
    parsed.program += rest
    return parsed


def parse_defaults(goflags: str) -> Arguments:
    """Parse the flags in ``GOFLAGS`` that the build would lose: test flags, and those that distlab sets."""
    names = {"overlay", "gcflags", "trimpath", *_TEST_SWITCHES, *_TEST_OPTIONS}
    words = ("".join(parts) for parts in re.findall(r"""'(.*?)'|"(.*?)"|(\S+)""", goflags))
    return parse_test([word for word in words if _name(word) in names])


def _name(flag: str) -> str:
    return flag.lstrip("-").partition("=")[0].removeprefix("test.")


def _allowed_name(flag: str) -> str:
    if (name := _name(flag)) in _REFUSED:
        raise ParameterError("command", flag, f"a go command without -{name} ({_REFUSED[name]})")
    return name


def _value(flag: str, rest: deque[str]) -> str:
    """Return the value of a flag, and remove it from ``rest`` if it is a word of its own."""
    if "=" in flag:
        return flag.partition("=")[2]
    if _name(flag) not in _BUILD_OPTIONS | _TEST_OPTIONS:
        return "true"
    if not rest:
        raise ParameterError("command", flag, f"a value after {flag}")
    return rest.popleft()
