"""Detects that only keep-alive and window probes are left of a TCP run, which go on as long as they are answered."""

from __future__ import annotations

from typing import Any

from .._core import World

__all__ = ["next_useful_event", "run_while_useful"]

_MIN_BATCH = 8
"""The smallest number of events between two checks for progress."""


def run_while_useful(world: World) -> None:
    """Run until no event is left, or only window probes that change nothing.

    Listing the pending events is slow in a long transfer, so that is done only after time has passed without progress.
    """
    progress: list[tuple[Any, ...]] | None = None
    while True:
        count = max(world.events // 8, _MIN_BATCH)
        end, start_ns, before = world.events + count, world.now, progress
        world.run_events(count)
        if world.events < end:
            return
        hosts = [world.status(name) for name in "ab" if world.is_up(name)]
        progress = [(it["state"], it.get("received"), it["steps"]) for it in hosts]
        # A batch may end between a probe and its answer; single events finish that exchange.
        for _ in range(4 if progress == before and world.now > start_ns else 0):
            if next_useful_event(world) is None:
                return
            world.run_events(1)


def next_useful_event(world: World) -> int | None:
    """Return the time of the next event in nanoseconds, or None if at most probes are left that change nothing."""
    others, probes = _pending(world)
    if others:
        return others[0]
    return min(probes) if probes and _probes_matter(world, probes[-1]) else None


def _pending(world: World) -> tuple[list[int], list[int]]:
    """Return the times of all events except probes, and of the first keep-alive probe followed by window probes."""
    events = world.pending(False)
    others = [it for it in events if it["label"] != "silence"]
    if any(it["label"] != "late" for it in others):
        return [it["at_ns"] for it in others], []
    # The retransmission timer also triggers window probes, when nothing is in flight.
    times = [it["at_ns"] for it in others]
    if others and any(it["out"]["flight"] for it in _endpoints(world)):
        return times, []
    return [], [it["at_ns"] for it in events if it["label"] == "silence"][:1] + times


def _probes_matter(world: World, until_ns: int) -> bool:
    """Return whether a probe up to ``until_ns`` would go unanswered, or would let a transfer continue."""
    trial, before = world.fork(None), _progress(world)
    trial.run_until(until_ns)
    while _progress(trial) == before:
        if not (others := _pending(trial)[0]):
            return any(it["probes"] or it["out"]["repeats"] for it in _endpoints(trial))
        trial.run_until(others[0])
    return True


def _progress(world: World) -> list[tuple[str, int]]:
    return [(it["state"], it["inc"]["received"]) for it in _endpoints(world)]


def _endpoints(world: World) -> list[dict[str, Any]]:
    """Return the state of each endpoint that is not closed."""
    states = [world.state(name, {"state": {"tcp": {"host": {"connections": True}}}})[0] for name in "ab"]
    ends = [it for state in states if state for it in state["tcp"]["host"]["connections"].values()]
    return [it for it in ends if it["state"] != "closed"]
