"""Detection of calls that would be retried forever because their server is unreachable."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from ..._core import World
from ...units import SECOND

__all__ = ["Waiting"]

_CHECK_DIVISOR = 8

_ENDS = ("work", "layers", "deadline", "abandon", "cancel")
"""The labels of timers and messages that can end a call."""

_PARTS = {"state": {"rpc": {"caller": {"open": True}, "desk": {"works": True}}}}


class Waiting:
    """Detects, while a cluster runs, that all remaining calls are retrying an unreachable server.

    The check is expensive, so it runs only a few times for each doubling of the elapsed time.
    """

    def __init__(self, world: World) -> None:
        self._world = world
        self._begun = self._next = world.now
        self.found: tuple[str, str] | None = None
        """The blocked caller, and a description of the unreachable server."""

    def can_happen(self, servers: Iterable[str]) -> bool:
        """Return whether any server may be unreachable."""
        world = self._world
        return bool(world.cuts()) or any(not world.is_up(it) or world.is_paused(it) for it in servers)

    def goes_on(self) -> bool:
        """Return whether the run should continue. Called after every event."""
        now = self._world.now
        if now >= self._next:
            self._next = now + max(SECOND, (now - self._begun) // _CHECK_DIVISOR)
            self.found = self._find_blocked()
        return self.found is None

    def _find_blocked(self) -> tuple[str, str] | None:
        world = self._world
        pending = world.pending(False)
        if any(it["kind"] not in ("timer", "message") or it["label"] in _ENDS for it in pending):
            return None
        states = {name: world.state(name, _PARTS)[0]["rpc"] for name in world.names if world.is_up(name)}
        calls = {(name, number): it["to"] for name, it in states.items() for number, it in it["caller"]["open"].items()}
        served = {name: {_call_of(it) for it in state["desk"]["works"].values()} for name, state in states.items()}
        cuts = set(world.cuts())
        links = {(name, to) for (name, _), to in calls.items()}
        reasons = {(name, to): why for name, to in links if (why := self._why_unreachable(name, to, cuts))}
        waiting = {call for call, to in calls.items() if (call[0], to) in reasons}
        behind: set[str] = set()
        while (names := {name for name, _ in waiting}) != behind:  # add calls whose methods are themselves blocked
            behind = names
            waiting |= {call for call, to in calls.items() if to in behind and call in served[to]}
        if not reasons or len(waiting) < len(calls):
            return None
        return min((name, f"{to}, which {why}") for (name, to), why in reasons.items())

    def _why_unreachable(self, name: str, to: str, cuts: set[tuple[str, str]]) -> str | None:
        """Return the reason why node ``name`` cannot reach node ``to``, or None if it can."""
        if not self._world.is_up(to):
            return "is down"
        if self._world.is_paused(to):
            return "is paused"
        return "cannot be reached" if {(name, to), (to, name)} & cuts else None


def _call_of(work: Mapping[str, Any]) -> tuple[str, int]:
    """Return the client and the number of the call that a running method serves."""
    return work["key"]["client"], work["key"]["number"]
