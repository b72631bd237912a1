"""Keeps the worker threads of anyio, which run FastAPI's ``def`` endpoints, on their own host."""

from __future__ import annotations

import os
from typing import Any

from ..tools.after_import import after_import
from .host_globals import HostGlobal


def install() -> None:
    """Install the patch."""
    after_import("anyio._backends._asyncio", _separate_worker_threads)


def _separate_worker_threads(module: Any) -> None:
    def replace_pool() -> None:
        module._threadpool = HostGlobal(module._threadpool, module.WorkerThreadPool)

    if hasattr(module, "WorkerThreadPool"):  # older versions have threads for each event loop
        replace_pool()
        if hasattr(os, "register_at_fork"):  # anyio creates a new pool in the child
            os.register_at_fork(after_in_child=replace_pool)
