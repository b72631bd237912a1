"""Recovers the payloads of a run's messages, which its trace does not store, by repeating the run."""

from __future__ import annotations

from collections.abc import Callable, Collection
from typing import TYPE_CHECKING, Any, NamedTuple, cast

from .journal import RunRecord

if TYPE_CHECKING:
    from ..base import Cluster

__all__ = ["Origin"]


class Origin(NamedTuple):
    """The run that a trace comes from, with its number of events and its fingerprint when the trace was taken."""

    record: RunRecord
    events: int
    fingerprint: int

    def read(self, ids: Collection[int], since_ns: int, show: Callable[[Any], Any]) -> dict[int, Any] | None:
        """Repeat the run, and return ``show`` of the pending event of each message in ``ids``, by id.

        None of the messages was sent before ``since_ns``. A message that the network dropped at once was never pending,
        and is missing. The result is None if the repeated run differs from the original.
        """
        missing, found = set(ids), {}

        def create(*arguments: Any, **options: Any) -> Cluster:
            cluster = self.record.kind(*arguments, **options)

            def read_pending() -> None:
                if missing and cluster._world.now >= since_ns:
                    for row in cluster._world.pending(True):
                        if row["id"] in missing and row["kind"] == "message":
                            missing.remove(row["id"])
                            found[row["id"]] = show(row)

            cluster._after_step = read_pending
            cluster._connect()
            read_pending()
            created.append(cluster)
            return cluster

        created: list[Cluster] = []
        try:
            world = self.record._replace(kind=cast("Any", create)).again(self.events)._world
            if not world.manual and world.fingerprint != self.fingerprint:
                world.run_until(self.record.now_ns)
        except Exception:  # the original run may have ended in the same exception: the fingerprint tells
            if not created:
                return None
        return found if created[0]._world.fingerprint == self.fingerprint else None
