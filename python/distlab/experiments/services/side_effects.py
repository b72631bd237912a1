"""Decides whether the users' code of a cluster can also run on forks without any check noticing."""

from __future__ import annotations

import logging
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from ..._parallel._reachable import Snapshot
from ..._parallel._workers import Declined
from ..._support._process import ProcessLock
from ..._usercode.hidden_runs import without_output
from ...cluster import Cluster

__all__ = ["SideEffects", "silently"]

_SILENCE = ProcessLock()
"""Keeps the blocks of two threads apart. The later would restore the silence of the earlier for good."""


class SideEffects:
    """Watches the objects outside a cluster that its nodes and some other code can reach, from now on."""

    def __init__(self, cluster: Cluster, *others: Any) -> None:
        record, view, self._reason = cluster._run_record(), cluster._view, ""
        calls = [(call.arguments, call.options) for call in record.deeds]
        shared = [  # a fork does not copy the functions that were put into a node
            value
            for node in map(view.present().node, filter(view.is_up, view.python_nodes()))
            for value in getattr(node, "__dict__", {}).values()
            if callable(value) and getattr(value, "__self__", None) is not node
        ]
        roots = [record.made, calls, vars(cluster.tolerance), cluster._scheduled[:], shared, others]
        try:
            if not record.is_complete:
                raise Declined("the cluster cannot be created again")
            # The files, sockets and threads of hosts are simulated, and so belong to their cluster.
            self._snapshot = Snapshot(roots, trusts_libraries=cluster._forks_by_replay, packs_tables=True)
        except Declined as declined:
            self._reason = str(declined)

    def found(self) -> str:
        """Return the reason why a fork may affect those objects, or "" if the runs so far have changed none."""
        try:
            if not self._reason:
                self._snapshot.require_unchanged()
        except Declined as declined:
            self._reason = str(declined)
        return self._reason


@contextmanager
def silently() -> Iterator[None]:
    """Discard the output and the log records of the block, since a test may read those of its own run."""
    with _SILENCE:
        level = logging.root.manager.disable
        logging.disable()
        try:
            with without_output():
                yield
        finally:
            logging.disable(level)
