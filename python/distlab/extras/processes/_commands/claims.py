"""Keeps the files and ports of runs apart, without namespaces and without changing a path.

1. A run claims each path that it changes, and each port that it binds, until it ends. Another run that touches one
   has a collision: its new files are removed, and it starts again later. So each run is as if it were alone.
   A run that has changed an existing file cannot be undone, so it waits where it is.
2. New files stay after a run, since its caller may read them. Only sockets are removed.
3. Such a *leftover* is moved aside when a run that must not see it first touches it. Afterwards the two runs' files are
   merged, as if the second had written over the first. Outside temporary folders, both versions of a file are kept.
4. A file that no run has made, or that has changed since, is never moved or removed.
"""

from __future__ import annotations

import filecmp
import hashlib
import os
import re
import shutil
import stat
import time
import uuid
from collections.abc import Callable
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

from .folders import remove
from .ledger import Entry, Ledger

_TEMPORARY_FOLDERS = [Path(name).resolve() for name in ("/tmp", "/var/tmp", "/dev/shm")]

# The kinds of access, as in the tracer's `Access`.
_READING = {"look", "read", "execute"}
_EXCLUSIVE = {"create", "bind"}
_CREATING = {"write", "append", *_EXCLUSIVE}

_WORD = re.compile(
    r"(?!.*(?i:[b-df-hj-np-tv-xz]{5}))([a-z]*|[A-Z]+|([a-z]{2,})?([A-Z][a-z]{2,})+)(\d\d?[A-D]?)?|\d{,4}"
)


class Scope(NamedTuple):
    """The properties of a command that decide which leftovers it sees."""

    command: str = ""
    """A hash of the command and its folder."""
    cwd: Path = Path("/")
    named: frozenset[str] = frozenset()
    """The arguments and the values of variables. A path among them is the caller's, such as a folder of results."""

    @classmethod
    def of(cls, words: list[str], cwd: Path, variables: dict[str, str], packages: list[str]) -> Scope:
        """Return the scope of a command. The same tests of Go ``packages`` are one command, with any other flags."""
        tests = packages, re.findall(r"[-.]run[= ](\S+)", " ".join(words))
        command = tests if any(packages) and "test" in words[:4] else (words, sorted(variables.items()))
        named = {os.path.realpath(cwd / word.rpartition("=")[2]) for word in (*words, *variables.values())}
        return cls(
            hashlib.sha256(ascii((command, cwd.resolve())).encode()).hexdigest(), cwd.resolve(), frozenset(named)
        )


class Collision(Exception):
    """A run has touched a path that another one uses."""

    def __init__(self, path: Path, owner: str) -> None:
        self.path, self.owner = path, owner


@dataclass
class _Claim:
    entry: Entry
    earlier: Entry | None
    """The entry of the leftover that was moved aside."""
    was_created: bool = False
    appends: dict[Path, bool] = field(default_factory=dict)
    """For each written file, whether the run has only appended to it."""
    removed: dict[Path, bool] = field(default_factory=dict)
    """For each removed path, whether that also applies to contents which the run has not seen."""


class Claims:
    """The paths that one run uses. ``wait`` returns when the other run of a collision has ended."""

    def __init__(self, ledger: Ledger, scope: Scope, seed: int, wait: Callable[[Collision], None]) -> None:
        self._ledger, self._scope, self._seed, self._wait = ledger, scope, seed, wait
        self._began_ns = time.time_ns()
        self._held: dict[Path, _Claim] = {}
        self._sockets: set[Path] = set()
        self._moved: list[Path] = []  # the run's files in the folder that the next access gives its new name
        self._owner, self._cleanup = "", ExitStack()
        self._has_moved_old_files = False  # then a new name may hold the user's data
        self._has_changed_old_files = False
        self.has_effects = False  # whether a change outlasts the run
        self.unshared: set[Path] = set()  # hidden leftovers that this run has replaced, or may have needed
        self.obstacles: set[Path] = set()  # visible leftovers of failed runs that this one tried to create

    def access(self, kind: str, path: Path) -> None:
        """Prepare an access to a path, or raise :class:`Collision`."""
        moved, self._moved = self._moved, []
        while not self._claim_of(path):
            try:
                with self._ledger.lock():
                    self._touch(kind, path)
                break
            except Collision as collision:
                if not (self._has_changed_old_files and self._ledger.may_wait(self._owner, collision.owner)):
                    raise
                self._wait(collision)
        if kind in _READING or not (claim := self._claim_of(path)):
            return
        self._has_changed_old_files |= not claim.entry.is_new
        if kind == "bind" and not _mode(path):
            self._sockets.add(path)
        if kind in _CREATING:
            claim.was_created |= path in self._held
            claim.appends[path] = claim.appends.get(path, True) and kind == "append"
            claim.appends |= {path / name: False for name in moved}
        elif kind in ("remove", "rmdir"):
            claim.removed[path] = claim.removed.get(path) or (kind == "remove" and not stat.S_ISDIR(_mode(path)))
        elif kind == "move":
            if stat.S_ISDIR(_mode(path)):
                self._moved = [name.relative_to(path) for name in claim.appends if name.is_relative_to(path)]
            self._has_moved_old_files |= not claim.entry.is_new

    def release(self, *, failed: bool, undo: bool) -> None:
        """End the claims, after all processes of the run have ended. ``undo`` removes its new files."""
        if not self._owner:
            return
        undo &= not self._has_changed_old_files  # a new file may be the only copy of an old one
        self.has_effects = self._has_changed_old_files
        with self._ledger.lock(), self._cleanup:
            for path in self._sockets:
                if stat.S_ISSOCK(_mode(path)):
                    remove(path)
            for path, claim in self._held.items():
                with suppress(OSError):  # the entry stays, as after a killed run
                    self._release(path, claim, failed=failed, undo=undo)
            self._ledger.prune()

    def _claim_of(self, path: Path) -> _Claim | None:
        return self._held.get(path) or next((self._held[top] for top in path.parents if top in self._held), None)

    def _touch(self, kind: str, path: Path) -> None:
        ledger = self._ledger
        for top, entry in ledger.covering(path):
            inner = (name for name in (path, *path.parents) if top in name.parents and _may_be_random(name.name))
            if entry.seed == self._seed and any(map(_mode, inner)):
                self._split(top, entry)
        for top, entry in ledger.covering(path):
            self._meet(top, entry, creates=kind in _EXCLUSIVE and top == path)
        if self._claim_of(path):
            return
        if kind == "remove" and stat.S_ISDIR(_mode(path)):
            self._refuse_if_overtaken(path)  # `rm -rf` unlinks a path that it has not found
        if kind == "read":  # a listing
            for child, entry in ledger.below(path, "*"):
                if entry.command == self._scope.command and child not in self._held:
                    self._meet(child, entry, creates=False)
        elif _may_change(kind, path):
            for top, entry in ledger.covering(path):
                for shared in (top, *filter(path.is_relative_to, self._split(top, entry))):
                    ledger.forget(shared)  # runs share it from now on
            for child, entry in ledger.below(path, "**/*"):
                if claim := self._held.pop(child, None):
                    self._release(child, claim, failed=False, undo=False)
                elif ledger.is_running(entry.owner):
                    raise Collision(child, entry.owner)
            self._hold(path)

    def _split(self, folder: Path, entry: Entry) -> list[Path]:
        """Replace the entry of a shared folder by entries for the random names in it, and return their paths.

        Their seed draws those names again, so it must not meet them, as if the folder had existed before its run.
        """
        if entry.owner or self._is_temporary(folder) or _may_be_random(folder.name):
            return []
        self._ledger.forget(folder)
        found: list[Path] = []
        is_intact = stat.S_ISDIR(_mode(folder)) and entry.state == _state(folder)
        for parent, folders, files in os.walk(folder) if is_intact else ():
            found += [Path(parent, name) for name in folders + files if _may_be_random(name)]
            folders[:] = [name for name in folders if not _may_be_random(name)]
        for path in found:
            self._ledger.write(path, entry._replace(state=_state(path)))
        return found

    def _meet(self, path: Path, entry: Entry, *, creates: bool) -> None:
        """Handle the entry of another run."""
        if self._ledger.is_running(entry.owner):
            raise Collision(path, entry.owner)
        if entry.owner:
            if not _is_bound(path):
                _recover(path, entry)
                self._ledger.forget(path)
        elif not self._must_hide(path, entry, creates=creates):
            if creates:
                self._refuse_if_overtaken(path)
            if creates and entry.failed and _mode(path):
                self.obstacles.add(path)
        elif entry.state == _state(path) and (aside := _move_aside(path, self._ledger.folder)):
            self._hold(path, entry, str(aside))
        else:
            self._ledger.forget(path)

    def _refuse_if_overtaken(self, path: Path) -> None:
        """Raise if another run has made a path since this one began, which may have seen that it was free."""
        if not self._has_changed_old_files and self._ledger.was_written_since(path, self._began_ns):
            raise Collision(path, "")

    def _must_hide(self, path: Path, entry: Entry, *, creates: bool) -> bool:
        """Return whether a leftover is private. Those of other commands may be this one's input."""
        if self._scope.cwd.is_relative_to(path):
            return False
        is_same_command, is_folder = entry.command == self._scope.command, stat.S_ISDIR(_mode(path))
        if not self._is_temporary(path):
            if entry.seed != self._seed or not _may_be_random(path.name):
                return False
            return creates or (is_same_command and is_folder) if entry.failed else is_same_command and creates
        return is_same_command or (creates and (entry.failed or not is_folder))

    def _is_temporary(self, path: Path) -> bool:
        """Return whether a path is in a temporary folder, apart from the project and the caller's paths."""
        if (root := next(filter(path.is_relative_to, _TEMPORARY_FOLDERS), self._scope.cwd)) == self._scope.cwd:
            return False
        top = Path(*path.parts[: len(root.parts) + 1])
        return not any(f"{own}/".startswith(f"{top}/") for own in (self._scope.cwd, *self._scope.named))

    def _hold(self, path: Path, earlier: Entry | None = None, aside: str = "") -> None:
        self._owner = self._owner or self._cleanup.enter_context(self._ledger.new_owner())
        entry = Entry(self._owner, self._scope.command, self._seed, aside=aside, is_new=not _mode(path))
        self._held[path] = _Claim(entry, earlier)
        self._ledger.write(path, entry)

    def _release(self, path: Path, claim: _Claim, *, failed: bool, undo: bool) -> None:
        is_made = claim.entry.is_new and claim.was_created and not self._has_moved_old_files
        if undo and is_made:
            _remove_all(dict.fromkeys(claim.appends, False))  # the user may have put a file among them
        entry = claim.earlier
        if _mode(path):
            self.has_effects = True
            entry = Entry("", self._scope.command, self._seed, failed) if is_made else None
        if claim.earlier:
            aside = Path(claim.entry.aside)
            if not undo:
                _remove_all({aside / name.relative_to(path): whole for name, whole in claim.removed.items()})
            has_replaced = _merge(path, aside, claim.appends, keeps=not self._is_temporary(path))
            if _mode(aside):
                aside.rename(path)
                if (has_replaced or (failed and not claim.was_created)) and not _may_be_random(path.name):
                    self.unshared.add(path)
        if entry and _mode(path):
            self._ledger.write(path, entry._replace(state=_state(path)))
        else:
            self._ledger.forget(path)


def _mode(path: Path) -> int:
    """Return the type and permissions of a file or link, or 0 if there is none."""
    try:
        return path.lstat().st_mode
    except OSError:
        return 0


def _may_be_random(name: str) -> bool:
    """Return False for a name of words and small numbers. A seed draws a random one again, which no real run does."""
    return name.isascii() and not all(map(_WORD.fullmatch, re.split(r"[\W_]", name)))


def _may_change(kind: str, path: Path) -> bool:
    """Return False for reads, and for calls that must fail, such as those of ``mkdir -p`` for existing parents."""
    mode = _mode(path)
    if kind in _READING or (kind in _EXCLUSIVE and mode) or len(os.fsencode(path.name)) > 255:
        return False
    if stat.S_ISDIR(mode) and kind != "move":
        return os.access(path, os.R_OK) and not any(path.iterdir())
    # Without a claim, another run could create a missing file just before it is removed.
    return bool(mode) or kind == "bind" or (kind in (*_CREATING, "remove") and stat.S_ISDIR(_mode(path.parent)))


def _state(path: Path) -> str:
    """Return a hash that changes with a file, or with anything in a folder."""
    digest = hashlib.sha256()
    tree = os.walk(path) if stat.S_ISDIR(_mode(path)) else ()
    for name in [str(path), *sorted(f"{parent}/{name}" for parent, folders, files in tree for name in folders + files)]:
        with suppress(OSError):
            status = os.lstat(name)
            digest.update(ascii((name, status.st_ino, status.st_size, status.st_ctime_ns)).encode())
    return digest.hexdigest()


def _move_aside(path: Path, preferred: Path) -> Path | None:
    """Move a file within its file system, and return its new path."""
    for folder in (preferred, *_TEMPORARY_FOLDERS, path.parent):
        with suppress(OSError):
            return path.rename(folder / f".distlab-aside-{uuid.uuid4().hex}")
    return None


def _remove_all(paths: dict[Path, bool]) -> None:
    """Remove files and empty folders, and whole folders whose value is True. Follow no link."""
    for path in sorted(paths, reverse=True):
        with suppress(OSError):
            if os.path.realpath(path.parent) != str(path.parent):
                continue
            if paths[path] or not stat.S_ISDIR(_mode(path)):
                remove(path)
            else:
                path.rmdir()


def _merge(new: Path, old: Path, appends: dict[Path, bool], *, keeps: bool) -> bool:
    """Move a run's files into the leftover ``old``, and return whether one has replaced another.

    With ``keeps``, a replaced file with other contents gets a new name.
    """
    has_replaced = False
    if stat.S_ISDIR(_mode(new)) and stat.S_ISDIR(_mode(old)):
        for child in list(new.iterdir()):
            has_replaced |= _merge(child, old / child.name, appends, keeps=keeps)
        new.rmdir()
    elif appends.get(new) and stat.S_ISREG(_mode(new)) and stat.S_ISREG(_mode(old)):
        with new.open("rb") as source, old.open("ab") as target:
            shutil.copyfileobj(source, target)
        new.unlink()
    elif _mode(new):
        has_replaced = bool(_mode(old))
        if keeps and old.exists() and not (new.exists() and filecmp.cmp(old, new, shallow=False)):
            old.rename(_earlier(old))
        remove(old)
        new.rename(old)
    return has_replaced


def _earlier(path: Path) -> str:
    return f"{path}.earlier-{uuid.uuid4().hex[:8]}"


def _is_bound(path: Path) -> bool:
    """Return whether a process may have a socket at a path. The kernel lists the names as they were given."""
    name = rb"(?m)[ /]%b$" % re.escape(os.fsencode(path.name))
    return stat.S_ISSOCK(_mode(path)) and bool(re.search(name, Path("/proc/net/unix").read_bytes()))


def _recover(path: Path, entry: Entry) -> None:
    """Clean up after a run whose distlab was killed. Its other files stay, since the user may have changed them."""
    with suppress(OSError):
        if entry.is_new and stat.S_ISSOCK(_mode(path)):
            remove(path)
        if entry.aside and _mode(aside := Path(entry.aside)):
            aside.rename(_earlier(path) if _mode(path) else path)
