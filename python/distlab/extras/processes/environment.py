"""Chooses the environment of a program in virtual time, so that a seed repeats in another terminal or account.

Even a variable that a program never reads can change its run: Go copies the environment to its heap, and the size
of the heap decides when the garbage collector starts.
"""

from __future__ import annotations

import os
import re
import shutil
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path

from .padding import padded
from .program_files import is_go_binary, mentions, named_files, source_files, text_mentions

__all__ = ["NO_HOME", "base_environment", "fixed_environment", "node_environment", "wants_real_paths"]

NO_HOME = "/nonexistent"

_SESSION = re.compile(
    r"_|(OLD)?PWD|SHLVL|SHELL|USER(NAME)?|LOGNAME|MAIL|HOSTNAME|LANG(UAGE)?|TZ|(COLOR)?TERM|COLUMNS|LINES|LS_COLORS"
    r"|(WAYLAND_)?DISPLAY|XAUTHORITY|WINDOWID|STY|TMUX(_PANE)?|PS[1-4]|EDITOR|VISUAL|PAGER|LESS(OPEN|CLOSE)?|GPG_TTY"
    r"|TERM_(PROGRAM.*|SESSION_ID)|SESSION_MANAGER|DESKTOP_SESSION|INVOCATION_ID|JOURNAL_STREAM|PYTEST_CURRENT_TEST"
    r"|(LC|SSH|SUDO|DBUS|GNOME|KDE|KONSOLE|KITTY|VTE|VSCODE|WSL|WT|XDG_SESSION|PYTEST_XDIST)_.*|XDG_RUNTIME_DIR"
)
"""The variables of terminals and logins."""

_RUNTIME = re.compile(
    r"(PYTHON|RUBY|PERL5).*|(_?JAVA|JDK|DOTNET|COMPlus|RUST|TOKIO|RAYON|GEM|OMP|OPENBLAS|MKL|MALLOC|LD)_.*"
    r"|NODE_(OPTIONS|PATH|ENV|DEBUG)|UV_THREADPOOL_SIZE|CLASSPATH|PYTEST_(ADDOPTS|PLUGINS)|PYENV_VERSION"
    r"|DISTLAB_REAL_PATHS|GLIBC_TUNABLES|(A|L|M|T|UB)SAN_OPTIONS"
)
"""The settings of interpreters and common libraries, which a program's own files do not mention."""

_GO_RUNTIME = re.compile(r"GO(DEBUG|GC|MAXPROCS|MEMLIMIT|TRACEBACK|RACE|COVERDIR)|LD_(LIBRARY_PATH|PRELOAD)")

_GO_LIBRARY = re.compile(r"(?i:(HTTPS?|NO)_PROXY)|GOROOT|GOPATH|PWD|TZ|TMPDIR|SSL_CERT_.*")
"""The variables that Go's standard library mentions, and that a test in virtual time does not need."""

_DEFAULTS = {
    "LANG": "C.UTF-8",
    "TZ": "UTC",
    "DOTNET_EnableDiagnostics": "0",  # the debugger's thread blocks while it opens a named pipe
    "DOTNET_ThreadPool_UnfairSemaphoreSpinLimit": "0",  # idle workers would spin for most of the CPU time
    "DOTNET_TieredCompilation": "0",  # halves the CPU time of a test
    "LSAN_OPTIONS": "detect_leaks=0",  # LeakSanitizer needs ptrace itself
    "HOME": NO_HOME,
}

_NODE_DEFAULTS = {"GOMAXPROCS": "4"}
"""With two processors, of which one waits for input, Go would rarely run two handlers at once."""

_PATH_BYTES = 4000
"""The length of every Go command's ``PATH``, unless the caller's is longer."""


def fixed_environment(command: Sequence[str], cwd: str | os.PathLike[str]) -> tuple[dict[str, str], dict[str, str]]:
    """Return the environment of a command, and the caller's variables in it that are needed to repeat a run.

    These are the settings of runtimes, and the variables that the program's files mention. ``PATH`` and ``HOME`` are
    not among them, since they have to differ in another account.
    """
    names, files = _inherited_names(), named_files(command, Path(cwd))
    session, is_go = _matching(_SESSION, names), _is_go_program(files)
    ignored = {"text": set(), "binary": session, "go": _matching(_GO_LIBRARY, names)}
    found = [mentions(path, names) for path in files]
    kept = _matching(_GO_RUNTIME, names).union(*(file.names - ignored[file.kind] for file in found))
    kept |= _in_words(command, names)
    if not is_go:
        kept |= _matching(_RUNTIME, names) | (names & {"HOME"})
        kept |= _in_sources(files, Path(cwd), names) - session
        if _is_javascript_without_home(files):
            kept.discard("HOME")
    if not os.access("/tmp", os.W_OK):
        kept |= names & {"TMPDIR"}
    whole = _completed(kept)
    if is_go:
        whole["PATH"] = _padded(whole["PATH"])
    return whole, {name: os.environ[name] for name in sorted(kept - {"PATH", "HOME"})}


def node_environment(command: Sequence[str]) -> dict[str, str]:
    """Return the environment of a node.

    A Go binary gets all variables, with padding. Other programs lack those of the session that they do not mention.
    """
    names, files = _inherited_names(), named_files(command, Path("/"))  # the paths in a node's command are absolute
    if _is_go_program(files):
        return padded(_NODE_DEFAULTS | _completed(names))
    unused = _matching(_SESSION, names) - {"TZ"} - _in_words(command, names)
    unused.difference_update(*(mentions(path, names).names for path in files))
    if unused:
        unused -= _in_sources(files, None, frozenset(unused))
    if _is_javascript_without_home(files) and not wants_real_paths(os.environ):
        unused.add("HOME")
    return _NODE_DEFAULTS | _completed(names - unused)


def base_environment(search_path: str) -> dict[str, str]:
    """Return an environment for a program in any language, with none of the caller's variables."""
    return {**_DEFAULTS, "PATH": _padded(search_path), **_without_caches("")}


def _without_caches(java_options: str) -> dict[str, str]:
    return {
        # A cache that one run writes would change the addresses in the next.
        "PYTHONDONTWRITEBYTECODE": "1",
        # A JVM would scan the statistics files that other JVMs leave in /tmp.
        "JAVA_TOOL_OPTIONS": f"-XX:-UsePerfData {java_options}".rstrip(),
    }


def wants_real_paths(environment: Mapping[str, str]) -> bool:
    """Return True if the user has switched off the fixed paths of Node.js and Java."""
    return environment.get("DISTLAB_REAL_PATHS", "") not in ("", "0")


def _inherited_names() -> frozenset[str]:
    """Return the names of the caller's variables, except those that the shell in front of a program sets or drops."""
    names = frozenset(os.environ) - {"_", "PWD", "OLDPWD"}
    is_dash = Path("/bin/sh").resolve().name == "dash"
    return frozenset(name for name in names if not is_dash or (name.isascii() and name.isidentifier()))


def _completed(kept: Iterable[str]) -> dict[str, str]:
    """Return some of the caller's variables, with those that every program gets."""
    taken = {name: os.environ[name] for name in kept}
    whole = {
        **_DEFAULTS,
        **taken,
        "PATH": os.environ.get("PATH", os.defpath),
        **_without_caches(taken.get("JAVA_TOOL_OPTIONS", "")),
    }
    return dict(sorted(whole.items()))


def _in_words(command: Sequence[str], names: frozenset[str]) -> frozenset[str]:
    return text_mentions(os.fsencode(" ".join(word for word in command if " " in word or "/" not in word)), names)


def _is_go_program(files: Sequence[Path]) -> bool:
    return any(map(is_go_binary, files)) and not any(map(_starts_other_runtime, files))


def _matching(pattern: re.Pattern[str], names: frozenset[str]) -> set[str]:
    return set(filter(pattern.fullmatch, names))


def _starts_other_runtime(path: Path) -> bool:
    """Return True if a file of a command shows that a Go binary in it is only a launcher."""
    return path.name == "go" or path.suffix in (".py", ".js", ".rb", ".jar", ".dll")


def _is_javascript_without_home(files: Sequence[Path]) -> bool:
    """Return True for a Node.js program that does not need ``HOME``, which Node.js would copy to its heap.

    The shim of a version manager needs it.
    """
    if not files or any(path.suffix not in (".js", ".mjs", ".cjs") for path in files):
        return False
    node = Path(shutil.which("node") or "").resolve()
    return node.match("bin/node") and not _in_sources(files, files[0].parent, frozenset(["HOME", "homedir"]))


def _in_sources(files: Sequence[Path], cwd: Path | None, names: frozenset[str]) -> frozenset[str]:
    """Return the names in the modules that a command may import: those in its folder, and next to its scripts."""
    folders = {cwd, *(path.parent for path in files if path.suffix in (".py", ".js", ".mjs", ".rb"))}
    sources = [path for folder in folders if folder for path in source_files(folder)]
    sources += [path for path in files if path.suffix in (".js", ".mjs", ".cjs")]  # a large folder is cut short
    return frozenset().union(*(mentions(path, names).names for path in sources))


def _padded(path: str) -> str:
    """Return a search path that finds the same programs, and takes the same memory as any other."""
    return os.fsdecode(os.fsencode(f"{path}:/nonexistent").ljust(_PATH_BYTES, b"/"))
