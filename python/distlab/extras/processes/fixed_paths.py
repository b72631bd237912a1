"""Shows Node.js and Java programs their folders at fixed paths, so that a seed repeats in another folder.

These runtimes process paths in their own language, so the length of a path moves compilations and garbage
collections. Node.js also searches each parent folder for modules.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Mapping, Sequence
from itertools import pairwise
from pathlib import Path

from .environment import NO_HOME, wants_real_paths
from .program_files import is_interpreter, runs_node_or_java

__all__ = ["FixedPaths", "package_root"]

_PARENTS = 8
"""The number of parents of a fixed path below ``/``. Runtimes resolve ``..`` as text, so each shows a real one."""

_WORK, _CODE = (
    Path(f"/distlab-{name}", *(f"_{name[0]}{level}" for level in range(_PARENTS))) for name in ("work", "code")
)
_HOME = "/distlab-home"


class FixedPaths:
    """The paths that a command sees. They are the real ones unless it runs Node.js or Java.

    ``root`` is the folder that gets a fixed path for the working directory: ``cwd`` or one of its parents.
    """

    def __init__(self, command: Sequence[str], environment: Mapping[str, str], *, cwd: Path, root: Path) -> None:
        self._command = list(command)
        self._folders: dict[Path, Path] = {}  # by their fixed paths
        if not wants_real_paths(environment) and runs_node_or_java(command, cwd):
            self._folders = _folders(command, root)
        self._real: dict[str, str] = {}
        self.environment = dict(environment)
        for name in environment.keys() & {"NODE_PATH", "CLASSPATH"}:
            self.environment[name] = self._fixed_word(environment[name])
        if self._folders and environment.get("HOME") == NO_HOME and os.environ.get("HOME"):
            self.environment["HOME"], self._real[_HOME] = _HOME, os.environ["HOME"]  # a package may need it
        for fixed, folder in self._folders.items():
            self._real |= {str(shown): str(real) for shown, real in _with_parents(fixed, folder.resolve())}

    def __bool__(self) -> bool:
        return bool(self._folders)

    def command(self) -> list[str]:
        """Return the command with fixed paths."""
        words = [self._fixed_word(word) for word in self._command]
        # The tracer does not translate the path of the first program.
        return words if words[0] == self._command[0] else ["/bin/sh", "-c", 'exec "$@"', "distlab", *words]

    def _fixed_word(self, word: str) -> str:
        fixed_paths = {str(folder): str(fixed) for fixed, folder in self._folders.items()}
        return _replaced(word, fixed_paths, r"(?<![^=:])", r"(?![^/:])")

    def mounts(self, scratch: Path) -> list[tuple[str, str]]:
        """Return the tracer's pairs of a virtual and a real path. They need the empty folder ``scratch`` for links.

        A folder's real name appears as a link to its fixed path, so that Node.js does not load a module twice.
        """
        mounts = dict(self._real)
        targets = {fixed: folder.resolve() for fixed, folder in self._folders.items()}
        for fixed, target in targets.items():
            link = scratch / fixed.name
            link.symlink_to(target)
            for alias in _aliases(target, self._real.items()):
                mounts.setdefault(str(alias), str(link))
            # mkdir -p enters one folder after the other, so each real parent must lead on by the fixed name.
            for (child, real_child), (_, real_parent) in pairwise(_with_parents(fixed, target)):
                for alias in _aliases(real_parent, targets.items()):
                    mounts.setdefault(str(alias / child.name), str(real_child))
        # No result of getcwd or readlink starts with "/..", so only the folders themselves are translated back.
        return [(shown, real if Path(shown) in targets else f"/..{real}") for shown, real in mounts.items()]

    def real_text(self, text: str) -> str:
        """Return a program's output with real paths."""
        below_root = {f"{shown}/": "/" for shown, real in self._real.items() if real == "/"}
        return _replaced(text, self._real | below_root, "", r"(?:(?<=/)|(?![\w.-]))")

    def split_unfinished(self, text: str) -> tuple[str, str]:
        """Split output before a fixed path that may continue in the next output."""
        starts = {shown[:end] for shown in self._real for end in range(1, len(shown) + 1)}
        unfinished = max(filter(text.endswith, starts), key=len, default="")
        return text.removesuffix(unfinished), unfinished


def _folders(command: Sequence[str], root: Path) -> dict[Path, Path]:
    """Return the root of the working directory, and the folder of the command's absolute paths outside it."""
    parts = (part.removesuffix("*") for word in command for part in re.split("[=:]", word))
    paths = [Path(part) for part in parts if part.startswith("/") and os.access(part, os.F_OK)]
    named = [
        path if path.is_dir() else path.parent
        for path in paths
        if not (is_interpreter(path) or path.resolve().is_relative_to(root.resolve()) or _is_of_system(path))
    ]
    folders = {_WORK: root}
    if named:
        common = Path(os.path.commonpath(named))
        folders[_CODE] = package_root(common if len(common.parents) > 1 else named[0])  # /tmp is no project
    return {fixed: folder for fixed, folder in folders.items() if not _is_of_system(folder.resolve())}


def _is_of_system(path: Path) -> bool:
    return path.parts[1:2] in [(), ("dev",), ("proc",), ("sys",)]


def package_root(folder: Path) -> Path:
    """Return the outermost Node.js package around a folder, or the folder. Tools rely on the names in a package."""
    home = Path(os.environ.get("HOME", "/"))
    parents = (parent for parent in reversed(folder.parents) if not home.is_relative_to(parent))
    return next((parent for parent in parents if os.access(parent / "package.json", os.F_OK)), folder)


def _with_parents(fixed: Path, real: Path) -> list[tuple[Path, Path]]:
    """Pair two paths, and their parents. The parent of the real ``/`` is ``/``."""
    pairs = []
    for shown in [fixed, *fixed.parents[:-1]]:
        pairs.append((shown, real))
        real = real.parent
    return pairs


def _aliases(path: Path, mounts: Iterable[tuple[str | Path, str | Path]]) -> list[Path]:
    """Return a real path, and the virtual paths that lead to it."""
    return [path, *(shown / path.relative_to(real) for shown, real in mounts if path.is_relative_to(real))]


def _replaced(text: str, paths: Mapping[str, str], before: str, after: str) -> str:
    """Replace the longest of the paths wherever it stands between two patterns."""
    if not paths:
        return text
    choices = "|".join(map(re.escape, sorted(paths, key=len, reverse=True)))
    return re.sub(f"{before}(?:{choices}){after}", lambda match: paths[match[0]], text)
