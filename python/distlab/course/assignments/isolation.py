"""Fails a test if the nodes of a solution keep state outside of ``self`` and their simulated disks.

The solution's modules are compared with their earlier state when the test ends. They are also compared after some of
the first handlers, which finds state that is removed again, such as a mailbox. An audit hook reports the use of files.
This finds mistakes and shortcuts, and is no defense against code that is written to evade it.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Callable
from functools import cache
from pathlib import Path
from types import FrameType, ModuleType
from weakref import WeakKeyDictionary

from ..._support._process import has_profiler
from ..._usercode.modules import is_installed
from .module_state import ModuleState

CHECKED_HANDLERS = frozenset([*range(1, 9), 11, 16, 23, 32, 45, 64])
"""The numbers of the handler calls after which the state is compared. Comparing after all would be too slow."""

_HANDLERS = {"on_call", "on_message", "on_timer", "on_down"}
_AUDITED = {"open", "mmap.__new__", "socket.__new__", "sqlite3.connect", "subprocess.Popen"} | {
    f"os.{it}" for it in ("link", "mkdir", "remove", "rename", "symlink", "system")
}
_MAY_USE_FILES = {"_pytest", "bdb", "distlab", "importlib", "linecache", "logging", "pdb"}
"""Packages that open files for their own purposes when a solution calls them."""

_active: list[_Guard] = []
_tainted: WeakKeyDictionary[ModuleType, str] = WeakKeyDictionary()
"""The finding for each module that has shared state. A later test might store equal values, and show no change."""


class SharedStateError(AssertionError):
    """The nodes of a solution use state that other nodes can reach, or that survives a crash."""

    def __str__(self) -> str:
        return f"shared state: {self.args[0]}. Keep a node's state in self or cx.disk, and communicate with cx.send"


class _Guard:
    """Watches the modules in the folder of a test file."""

    def __init__(self, test_file: Path) -> None:
        self._folder = f"{test_file.parent}{os.sep}"
        self._known = {test_file.stem, "conftest", "__main__"}
        self._state, self._handlers, self._module_count = ModuleState(), 0, 0
        self.modules: dict[str, ModuleType] = {}
        self.finding: str | None = None
        self._add_new_modules()

    def _add_new_modules(self) -> None:
        if len(sys.modules) != self._module_count:
            new = {name: it for name, it in list(sys.modules.items()) if name not in self._known and self._owns(it)}
            self._known |= sys.modules.keys()
            self._module_count = len(sys.modules)
            self.modules |= new
            self._state.add(new)

    def _owns(self, module: object) -> bool:
        file = vars(module).get("__file__") if type(module) is ModuleType else None
        return isinstance(file, str) and file.startswith(self._folder) and not is_installed(file)

    def compare(self) -> None:
        """Record a finding if the modules have changed."""
        if self.finding is None and (name := self._state.changed()):
            self.finding = f"{name} was changed"
        self._add_new_modules()

    def profile(self, frame: FrameType, event: str, _argument: object) -> None:
        """Count the handlers that return, as a function for ``sys.setprofile``."""
        if event == "return" and frame.f_code.co_name in _HANDLERS:
            self._handlers += 1
            if self._handlers in CHECKED_HANDLERS:
                self.compare()
            if self._handlers >= max(CHECKED_HANDLERS):
                sys.setprofile(None)

    def audit(self, event: str, frame: FrameType | None) -> None:
        """Record a finding if the solution has caused this audit event."""
        while frame is not None and self.finding is None:
            module = str(frame.f_globals.get("__name__"))
            # Once hosts have been used, their patches stand between every caller and the standard library.
            if module.partition(".")[0] in _MAY_USE_FILES and not module.startswith("distlab.extras.hosts.patches."):
                return
            if module in self.modules:
                self.finding = f"line {frame.f_lineno} of {module} uses a real file, socket or process ({event})"
            frame = frame.f_back


@cache
def _install_audit_hook() -> None:
    """Install the hook once, because it cannot be removed."""

    def hook(event: str, _arguments: object) -> None:
        if _active and event in _AUDITED:
            _active[-1].audit(event, sys._getframe().f_back)

    sys.addaudithook(hook)


def isolated(test: Callable[[], None], test_file: Path) -> None:
    """Run a test, and raise :class:`SharedStateError` if the modules beside its file share state."""
    guard = _Guard(test_file)
    for module in guard.modules.values():
        if module in _tainted:
            raise SharedStateError(f"in an earlier test, {_tainted[module]}")
    _install_audit_hook()
    _active.append(guard)
    may_profile = not has_profiler()
    if may_profile:
        sys.setprofile(guard.profile)
    try:
        test()
    finally:
        if may_profile:
            sys.setprofile(None)
        _active.pop()
        guard.compare()
        if guard.finding is not None and not isinstance(sys.exception(), KeyboardInterrupt):
            _tainted.update(dict.fromkeys(guard.modules.values(), guard.finding))
            raise SharedStateError(guard.finding)
