"""The variations that are active in one incarnation."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, cast

from ....._core import Kernel
from .delays import Delays
from .kernel import VariedKernel
from .lag import LoopLag
from .lookups import FailedLookups
from .streams import ShortWrites, SplitStreams
from .switches import ThreadSwitches

if TYPE_CHECKING:
    from ..incarnation import Incarnation

__all__ = ["ActiveVariations"]

_CLASSES = {
    "split_streams": SplitStreams,
    "short_writes": ShortWrites,
    "loop_lag": LoopLag,
    "thread_switches": ThreadSwitches,
    "failed_lookups": FailedLookups,
}


class ActiveVariations:
    """Has an attribute for each variation, which is None until that variation begins."""

    def __init__(self) -> None:
        self.split_streams: SplitStreams | None = None
        self.short_writes: ShortWrites | None = None
        self.loop_lag: LoopLag | None = None
        self.thread_switches: ThreadSwitches | None = None
        self.failed_lookups: FailedLookups | None = None
        self.delays: Delays | None = None

    def begin(self, incarnation: Incarnation, seeds: Mapping[str, str]) -> None:
        """Begin those variations that are not active yet, also for the sockets and threads that exist."""
        if not seeds or incarnation.ended:
            return
        if self.delays is None:
            self.delays = Delays(incarnation)
            incarnation.kernel = cast(Kernel, VariedKernel(incarnation))
            for socket in incarnation.sockets.values():
                for watch in socket.watches.values():
                    watch.readiness = socket.readiness  # it was bound to the plain kernel
        for name, seed in seeds.items():
            if getattr(self, name) is None:
                stream = f"{name} {seed} {incarnation.host.name} {incarnation.number}"
                setattr(self, name, _CLASSES[name](incarnation, self.delays, stream))
