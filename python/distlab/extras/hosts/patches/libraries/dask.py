"""Gives each host its own version of the state that Dask's ``distributed`` keeps for a process, so that runs repeat."""

from __future__ import annotations

import inspect
import itertools
import sys
import weakref
from typing import Any

from ..object_order import hash_by_number
from ..tools.after_import import after_import
from ..tools.python_functions import redirect_function
from ..tools.redirect import switch
from .host_globals import HostGlobal

PROCESS_BYTES = 100 * 2**20
"""The memory use that Dask measures. The real one is that of all hosts, and would decide where data is stored."""

_DISTRIBUTED = "dask.distributed"


def install() -> None:
    """Install the patch."""
    after_import("distributed", _adapt)
    after_import("dask.config", _separate_default_scheduler)


def _adapt(distributed: Any) -> None:
    _separate_globals(distributed)
    scheduler, worker = distributed.scheduler, distributed.worker_state_machine
    for cls in (distributed.comm.Comm, scheduler.TaskGroup, scheduler.TaskPrefix, worker.TaskState):
        hash_by_number(cls)
    redirect_function(distributed.system_monitor.SystemMonitor.get_process_memory, lambda *_: PROCESS_BYTES)
    # The lock files of the scratch folder are real, so a host would wait for other processes.
    redirect_function(distributed.diskutils.is_locking_enabled, lambda _: False)


def _separate_globals(distributed: Any) -> None:
    utils, client = distributed.utils, distributed.client
    uncached = inspect.unwrap(utils._get_ip)
    utils._get_ip = switch(utils._get_ip, lambda _, *arguments, **options: uncached(*arguments, **options))
    for owner, name, create in (
        (client, "_global_clients", weakref.WeakValueDictionary),
        (client, "_global_client_index", lambda: [0]),
        (client.Future, "_counter", itertools.count),
        (distributed.scheduler.TaskState, "_run_id_iterator", itertools.count),
        (distributed.utils_comm, "_round_robin_counter", lambda: [0]),
        (distributed.Worker, "_instances", weakref.WeakSet),
        (distributed.Worker, "_initialized_clients", weakref.WeakSet),
    ):
        if hasattr(owner, name):
            setattr(owner, name, HostGlobal(getattr(owner, name), create))


def _separate_default_scheduler(config: Any) -> None:
    """Make a client the default scheduler only on its host. After a crash, it would never undo that setting."""

    def assign(_: object, setting: object, /, *arguments: Any, **options: Any) -> None:
        real_assign(setting, *arguments, **({} if options == {"scheduler": _DISTRIBUTED} else options))

    def get(_: object, /, key: str, *arguments: Any, **options: Any) -> Any:
        if key == "scheduler" and getattr(sys.modules.get("distributed.client"), "_global_clients", None):
            return real_get(key, None) or _DISTRIBUTED
        return real_get(key, *arguments, **options)

    real_assign = redirect_function(config.set.__init__, assign)
    real_get = redirect_function(config.get, get)
