"""The inputs and results of a run whose switches and pauses are recorded."""

from __future__ import annotations

from collections.abc import Hashable
from typing import NamedTuple

MAX_DESCRIBED = 8
"""The number of last switches that are described. Pauses always are."""


class Switch(NamedTuple):
    """A seeded deviation from the default order of threads or goroutines. A pause is one too."""

    id: int | tuple[int, int, int]
    """An integer in Go's runtime, and a tuple in the tracer. It stays the same when other switches are removed."""
    site: Hashable
    """The value that switches of one kind at one place in the code share."""
    is_pause: bool


class Trial(NamedTuple):
    """The request for a recorded run."""

    only: list[Switch] | None = None
    """The switches to make, or None for those that the seed chooses."""
    describes: bool = False


class Recording(NamedTuple):
    """The switches that a run has made."""

    switches: list[Switch] | None
    """The tracer's and then Go's, each in the order of time. None if there were too many."""
    steps: list[str]
    """The descriptions, if the trial has asked for them."""
    work: float
    """An estimate of the CPU time in seconds. It follows from counts, so it is the same on each machine."""
