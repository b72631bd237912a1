"""Chooses the environment of a program in virtual time, so that a seed repeats in another terminal or account.

Even a variable that a program never reads can change its run: Go copies the environment to its heap, and the size
of the heap decides when the garbage collector starts.
"""

from __future__ import annotations

import os
import re
import shutil
from collections.abc import Sequence
from pathlib import Path

from .program_files import mentions, named_files, source_files, text_mentions

__all__ = ["fixed_environment", "node_environment"]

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
    r"|GLIBC_TUNABLES|(A|L|M|T|UB)SAN_OPTIONS"
)
"""The settings of interpreters and common libraries, which a program's own files do not mention."""

_GO_RUNTIME = re.compile(r"GO(DEBUG|GC|MAXPROCS|MEMLIMIT|TRACEBACK|RACE|COVERDIR)|LD_(LIBRARY_PATH|PRELOAD)")

_GO_LIBRARY = re.compile(r"(?i:(HTTPS?|NO)_PROXY)|GOROOT|GOPATH|PWD|TZ|TMPDIR|SSL_CERT_.*")
"""The variables that Go's standard library mentions, and that a program in virtual time does not need."""

_DEFAULTS = {
    "LANG": "C.UTF-8",
    "TZ": "UTC",
    "DOTNET_EnableDiagnostics": "0",  # the debugger's thread blocks while it opens a named pipe
    "DOTNET_ThreadPool_UnfairSemaphoreSpinLimit": "0",  # idle workers would spin for most of the CPU time
    "DOTNET_TieredCompilation": "0",  # halves the CPU time of a test
    "LSAN_OPTIONS": "detect_leaks=0",  # LeakSanitizer needs ptrace itself
    "HOME": "/nonexistent",
}

_NODE_DEFAULTS = {"GOMAXPROCS": "4"}
"""With two processors, of which one waits for input, Go would rarely run two handlers at once."""

_PATH_BYTES = 4000
"""The length of every Go program's ``PATH``, unless the caller's is longer."""


def fixed_environment(command: Sequence[str], cwd: str | os.PathLike[str]) -> tuple[dict[str, str], dict[str, str]]:
    """Return the environment of a command, and the caller's variables in it that are needed to repeat a run.

    These are the settings of runtimes, and the variables that the program's files mention. ``PATH`` and ``HOME`` are
    not among them, since they have to differ in another account.
    """
    return _environment(command, Path(cwd), inherits=False)


def node_environment(command: Sequence[str]) -> dict[str, str]:
    """Return the environment of a node. Unless it is a Go binary, it lacks only the variables of the session."""
    whole, _ = _environment(command, Path("/"), inherits=True)  # the paths in a node's command are absolute
    return dict(sorted((_NODE_DEFAULTS | whole).items()))


def _environment(command: Sequence[str], cwd: Path, *, inherits: bool) -> tuple[dict[str, str], dict[str, str]]:
    names = frozenset(os.environ) - {"_", "PWD", "OLDPWD"}
    files = named_files(command, cwd)
    found = [mentions(path, names) for path in files]
    session = _matching(_SESSION, names)
    ignored = {"text": set(), "binary": session, "go": _matching(_GO_LIBRARY, names)}
    kept = _matching(_GO_RUNTIME, names).union(*(file.names - ignored[file.kind] for file in found))
    kept |= text_mentions(os.fsencode(" ".join(word for word in command if " " in word or "/" not in word)), names)
    is_go = any(file.kind == "go" for file in found) and not any(map(_starts_other_runtime, files))
    if not is_go:
        kept |= _matching(_RUNTIME, names) | (names & {"HOME"})
        kept |= (names if inherits else _in_sources(files, cwd, names)) - session
        if _is_javascript_without_home(files):
            kept.discard("HOME")
    if not os.access("/tmp", os.W_OK):
        kept |= names & {"TMPDIR"}
    taken = {name: os.environ[name] for name in sorted(kept)}
    path = os.environ.get("PATH", os.defpath)
    whole = {
        **_DEFAULTS,
        **taken,
        "PATH": _padded(path) if is_go else path,
        # A cache that one run writes would change the addresses in the next.
        "PYTHONDONTWRITEBYTECODE": "1",
        # A JVM would scan the statistics files that other JVMs leave in /tmp.
        "JAVA_TOOL_OPTIONS": f"-XX:-UsePerfData {taken.get('JAVA_TOOL_OPTIONS', '')}".rstrip(),
    }
    return dict(sorted(whole.items())), {name: value for name, value in taken.items() if name not in ("PATH", "HOME")}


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


def _in_sources(files: Sequence[Path], cwd: Path, names: frozenset[str]) -> frozenset[str]:
    """Return the names in the modules that a command may import: those in its folder, and next to its scripts."""
    folders = {cwd, *(path.parent for path in files if path.suffix in (".py", ".js", ".mjs", ".rb"))}
    sources = [path for folder in folders for path in source_files(folder)]
    sources += [path for path in files if path.suffix in (".js", ".mjs", ".cjs")]  # a large folder is cut short
    return frozenset().union(*(mentions(path, names).names for path in sources))


def _padded(path: str) -> str:
    """Return a search path that finds the same programs, and takes the same memory as any other."""
    return os.fsdecode(os.fsencode(f"{path}:/nonexistent").ljust(_PATH_BYTES, b"/"))
