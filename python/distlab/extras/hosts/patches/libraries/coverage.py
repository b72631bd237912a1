"""Runs the callbacks of coverage.py as outside code, so that their locks and file accesses do not change a run."""

from __future__ import annotations

from functools import partial
from types import ModuleType
from typing import Any

from ...scheduler.current import outside_hosts
from ..tools.after_import import after_import
from ..tools.outside_calls import run_outside

_CALLBACKS = (
    ("coverage.collector", "Collector", "lock_data unlock_data switch_context"),
    ("coverage.control", "Coverage", "_should_trace _check_include_omit_etc"),
)


def install() -> None:
    """Install the patch."""
    for module, class_name, methods in _CALLBACKS:
        after_import(module, partial(_adapt, class_name, methods))
    after_import("coverage.sysmon", _adapt_monitor)


def _adapt(class_name: str, methods: str, module: ModuleType) -> None:
    run_outside(getattr(module, class_name, None), methods)


def _adapt_monitor(module: Any) -> None:
    """Adapt the tracer for ``sys.monitoring``. Its callbacks inspect their caller, so they cannot be wrapped."""
    run_outside(module, "compute_multiline_map")
    module.SysMonitor.lock = property(
        lambda monitor: _real_lock(vars(monitor)["lock"]), lambda monitor, lock: vars(monitor).update(lock=lock)
    )


def _real_lock(lock: Any) -> Any:
    """Return a context manager for a lock that is real on hosts too."""
    with outside_hosts():
        return type("RealLock", (), {"__enter__": lock.__enter__, "__exit__": lock.__exit__})()
