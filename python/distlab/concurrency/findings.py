"""Concurrency bugs: data races, deadlocks and goroutine leaks, with the goroutines and source lines involved."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from .._compat._saved import Savable
from ..units import seconds

__all__ = ["Access", "Deadlock", "GoroutineState", "Leak", "LockWait", "Race"]

_PARTICIPLES = {"read": "read", "write": "written"}


@dataclass(frozen=True)
class Access(Savable):
    """One of the two accesses of a data race.

    Attributes
    ----------
    how : str
        The kind of access: ``"read"`` or ``"write"``.
    goroutine : int
        The number of the goroutine; the main goroutine is 1.
    function : str
        The function that made the access.
    line : int
        The line of the access.
    """

    how: str
    goroutine: int
    function: str
    line: int

    def __str__(self) -> str:
        return f"{_PARTICIPLES[self.how]} by goroutine {self.goroutine} ({self.function}, line {self.line})"


@dataclass(frozen=True)
class Race(Savable):
    """A data race: two concurrent accesses to a variable, at least one of them a write.

    Attributes
    ----------
    variable : str
        The name of the variable in the program.
    first, second : Access
        The accesses, in the order in which they happened in this run. Neither happens before the other: no channel,
        lock, wait group or ``go`` statement orders them.
    """

    variable: str
    first: Access
    second: Access

    def __str__(self) -> str:
        return f"race: {self.variable} {self.first}, and {self.second}: the accesses are not synchronized"


@dataclass(frozen=True)
class LockWait(Savable):
    """A goroutine that holds one lock and waits for another.

    Attributes
    ----------
    goroutine : int
        The number of the goroutine.
    holds, wants : str
        The names of the lock that it holds and of the one that it waits for.
    function : str
        The function in which it waits.
    line : int
        The line in which it waits.
    """

    goroutine: int
    holds: str
    wants: str
    function: str
    line: int

    def __str__(self) -> str:
        where = f"({self.function}, line {self.line})"
        return f"goroutine {self.goroutine} holds {self.holds} and wants {self.wants} {where}"


@dataclass(frozen=True)
class Deadlock(Savable):
    """A cycle of goroutines that wait for each other's locks.

    In a ``lock_order`` result, the deadlock is only potential: another interleaving could produce it.

    Attributes
    ----------
    members : tuple of LockWait
        The goroutines; each waits for the lock that the next one holds.
    time : float or None
        The simulated time of the deadlock in seconds; None for a potential deadlock.
    """

    members: tuple[LockWait, ...]
    time: float | None = None

    @property
    def locks(self) -> tuple[str, ...]:
        """The names of the locks."""
        return tuple(it.holds for it in self.members)

    def __str__(self) -> str:
        kind = "deadlock" if self.time is not None else "possible deadlock"
        return f"{kind}: {'; '.join(map(str, self.members))}"


@dataclass(frozen=True)
class Leak(Savable):
    """A goroutine leak: a goroutine that is blocked forever.

    Attributes
    ----------
    goroutine : int
        The number of the goroutine.
    waits : str
        The wait reason as Go reports it, such as ``"chan send"``.
    at : tuple of str
        The names of the channels, locks or wait groups on which it blocks.
    function : str
        The function in which it is blocked.
    line : int
        The line in which it is blocked.
    since : float
        The simulated time at which it blocked, in seconds.
    """

    goroutine: int
    waits: str
    at: tuple[str, ...]
    function: str
    line: int
    since: float

    def __str__(self) -> str:
        at = f" at {', '.join(self.at)}" if self.at else ""
        where = f"({self.function}, line {self.line})"
        return f"leak: goroutine {self.goroutine} is blocked forever: {self.waits}{at} {where}"


@dataclass(frozen=True)
class GoroutineState(Savable):
    """The state of a goroutine.

    Attributes
    ----------
    number : int
        The number of the goroutine, in order of creation; the main goroutine is 1.
    started_as : str
        Its entry function.
    waits : str
        ``"running"``, ``"runnable"``, or the wait reason as Go reports it, such as ``"chan receive"``.
    at : tuple of str
        The names of the channels, locks or wait groups on which it blocks.
    function : str
        The function that it is executing.
    line : int
        The source line that it is executing.
    since : float
        The simulated time at which it last blocked, in seconds.
    """

    number: int
    started_as: str
    waits: str
    at: tuple[str, ...]
    function: str
    line: int
    since: float

    def __str__(self) -> str:
        at = f" at {', '.join(self.at)}" if self.at else ""
        return f"goroutine {self.number} [{self.waits}{at}]: {self.function}, line {self.line}"


def race(it: Mapping[str, Any]) -> Race:
    """Return a race from the data of the native module."""
    sides = (
        Access(side["manner"], side["goroutine"], side["function"], side["line"])
        for side in (it["first"], it["second"])
    )
    return Race(it["variable"], *sides)


def deadlock(it: Mapping[str, Any], lines: Mapping[int, int] | None = None) -> Deadlock:
    """Return a deadlock from the data of the native module. ``lines`` gives goroutines' current source lines."""
    known = lines or {}
    members = (LockWait(**{**one, "line": known.get(one["goroutine"], one["line"])}) for one in it["members"])
    return Deadlock(tuple(members), seconds(it["time"]))


def lock_order(members: Sequence[Mapping[str, Any]]) -> Deadlock:
    """Return a possible deadlock from the data of the native module."""
    return Deadlock(tuple(LockWait(**member) for member in members))


def leak(it: Mapping[str, Any]) -> Leak:
    """Return a leak from the data of the native module."""
    return Leak(it["goroutine"], it["waits"], tuple(it["at"]), it["function"], it["line"], seconds(it["since"]))


def state(it: Mapping[str, Any]) -> GoroutineState:
    """Return the state of a goroutine from the data of the native module."""
    return GoroutineState(
        it["goroutine"], it["began"], it["what"], tuple(it["at"]), it["function"], it["line"], seconds(it["since"])
    )
