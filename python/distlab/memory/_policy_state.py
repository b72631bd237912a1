"""The state that a replacement policy keeps, for the solutions of exercises.

That of each frame is derived from the victims of a simulation. Queues are read from the policy itself.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from .._core import paging_queues
from .paging import Step

_HAND = "The hand points to the frame that is examined next, and clears the reference bits (R) that it passes"
_SHOWN = {
    "fifo": (("loaded",), "The page that was loaded at the earliest step is evicted."),
    "lru": (("last_use",), "The page with the earliest last use is evicted."),
    "mru": (("last_use",), "The page with the latest last use is evicted."),
    "opt": (("next_use",), "The page with the latest next use is evicted; - means never."),
    "lfu": (("count", "last_use"), "The page with the lowest count is evicted; of several, the least recently used."),
    "clock": (("R",), f"{_HAND}. The first page with R = 0 is evicted."),
    "enhanced-second-chance": (("R", "M"), f"{_HAND}, unless a page has R = 0 and the dirty bit M = 0."),
    "nru": (("M", "loaded"), "All reference bits stay set, so the dirty bit M decides, and then the earliest load."),
    "aging": (("counter", "loaded"), "Each step halves the counters, and adds 128 to that of the referenced page."),
}
"""The fields of :class:`_Frame` by which each policy decides, and its rule."""

QUEUES = {
    "arc": "T1 has the pages that were used once, T2 the others, and B1 and B2 their ghosts. p is T1's target size.",
    "2q": "A1in has the new pages, A1out their ghosts, and the LRU list Am the pages that returned from A1out.",
    "s3-fifo": "A page's count is in brackets. With 2 it moves on to main, where each reinsertion subtracts 1.",
    "sieve": "The hand points to the page that is examined next, and clears the reference bits (*) that it passes.",
}
"""The policies that keep queues instead, and the meaning of those."""


@dataclass
class _Frame:
    """All that any policy knows of a page in memory. Times are steps, which count from 1."""

    loaded: int
    last_use: int = 0
    next_use: int | str = "-"
    count: int = 0
    counter: int = 0
    R: int = 0
    M: int = 0


def _replay(steps: Sequence[Step], writes: Sequence[bool], policy: str) -> Iterator[tuple[list[_Frame], int]]:
    """Yield the occupied frames and the clock hand after each step."""
    frames: list[_Frame] = []
    hand, size = 0, len(steps[0].frames)
    for time, (step, is_write) in enumerate(zip(steps, writes, strict=True), 1):
        at = step.frames.index(step.page)
        if step.victim is not None and (policy == "clock" or all(frame.R or frame.M for frame in frames)):
            while frames[hand].R:
                frames[hand].R, hand = 0, (hand + 1) % size
        if step.outcome != "hit":
            frames[at : at + 1], hand = [_Frame(loaded=time)], (at + 1) % size
        for frame in frames:
            frame.counter //= 2
        used = frames[at]
        used.count += 1
        used.counter += 128
        used.last_use, used.R, used.M = time, 1, used.M | is_write
        used.next_use = next((n for n, later in enumerate(steps[time:], time + 1) if later.page == step.page), "-")
        yield [replace(frame) for frame in frames], hand


def policy_state(
    steps: Sequence[Step], writes: Sequence[bool] | None, policy: str
) -> tuple[str, dict[str, list[list[int | str]]]]:
    """Return a policy's rule, and each part of its state: after each step, a value for each occupied frame.

    The hand has one value for each step, and a queue its pages.
    """
    parts: dict[str, list[list[int | str]]] = {}
    if policy in QUEUES:
        for state in paging_queues([int(step.page) for step in steps], len(steps[0].frames), policy):
            for name, pages in state:
                parts.setdefault(name, []).append([*pages] or ["-"])
        return f"The state is shown after each step, with the oldest page first. {QUEUES[policy]}", parts
    fields, rule = _SHOWN[policy]
    states = list(_replay(steps, writes or [False] * len(steps), policy))
    parts = {
        field.replace("_", " "): [[getattr(frame, field) for frame in frames] for frames, _ in states]
        for field in fields
    }
    if "R" in fields:
        parts["hand"] = [[hand] for _, hand in states]
    return f"The state is shown after each step. {rule}", parts
