"""The possible outcomes of a concurrent program, each with an order of steps (interleaving) that leads to it."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING, Any, NamedTuple, Self

from .._saved import Savable, savable
from ..errors import BudgetExceeded, ConcurrencyError, ParameterError
from ..errors.vacuous import warn_vacuous
from ..units import count
from . import findings
from .findings import Deadlock, Leak, Race

if TYPE_CHECKING:
    from .goroutines import Goroutines

__all__ = ["Interleaving", "Interleavings", "Samples", "Step"]

_SHOWN = 40
"""How many steps of an interleaving are written out."""

_WITHOUT_STEPS = {0: "the program has already ended", 1: "the only step is the return of the main function"}
"""The reason why a program has nothing to check, by its number of steps."""


@savable
class Step(NamedTuple):
    """A step: an access to a shared variable, an operation, or a print. For goroutine 0, a timer that fires."""

    goroutine: int
    function: str
    line: int
    what: str

    def __str__(self) -> str:
        if not self.goroutine:
            return self.what
        return f"goroutine {self.goroutine} ({self.function}, line {self.line}) {self.what}"


class Interleaving(Savable):
    r"""An order of the steps of goroutines, simplified so that it switches between them only where necessary.

    Examples
    --------
    >>> import distlab as dl
    >>> text = "func main() { n := 0; go func() { n = 1 }(); fmt.Println(n) }"
    >>> order = dl.Goroutines(text).explore().outcomes["1\n", "exit"]
    >>> for step in order.steps:
    ...     print(step.goroutine, step.what)
    2 writes n
    1 reads n
    1 returns
    >>> order.replay().output
    '1\n'
    """

    def __init__(self, base: Goroutines, found: bytes, synchronous: bool) -> None:
        self._base = base
        self._found = found
        self._synchronous = synchronous

    @cached_property
    def _cut(self) -> bytes:
        return self._base._run.simplify(self._found, self._synchronous)

    @cached_property
    def steps(self) -> list[Step]:
        """The steps, in order."""
        _, told = self._base._run.after(self._cut, self._synchronous)
        return [Step(it["goroutine"], it["function"], it["line"], it["what"]) for it in told]

    def replay(self, steps: int | None = None) -> Goroutines:
        """Return the program after these steps, or after the first ``steps`` of them. You can run it on from there.

        Its timeline shows the steps.
        """
        if steps is not None and count(steps, "steps", least=0) > len(self):
            raise ParameterError("steps", steps, f"at most the number of steps, which is {len(self):,}")
        return self._base._after(self._cut, self._synchronous, steps)

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot which goroutine makes which step: :func:`distlab.plot.interleaving`."""
        from .. import plot

        return plot.interleaving(self, ax, **options)

    def __len__(self) -> int:
        return len(self.steps)

    def __iter__(self) -> Iterator[Step]:
        return iter(self.steps)

    def __str__(self) -> str:
        lines = self._base._source()
        shown = []
        for step in self.steps[:_SHOWN]:
            code = lines.get(step.line, "") if step.goroutine else ""
            shown.append(f"  {step}{f':  {code}' if code else ''}")
        if len(self) > _SHOWN:
            shown.append(f"  ... and {len(self) - _SHOWN:,} more")
        return "\n".join(shown)

    def __repr__(self) -> str:
        return f"<Interleaving of {len(self):,} steps>"


@dataclass(frozen=True, repr=False, eq=False)
class _Found(Savable):
    """What was found in several orders of steps, each with the shortest order that leads to it.

    Attributes
    ----------
    outcomes : dict of (str, str) to Interleaving
        Outcomes as pairs of the printed text and how the program ended: ``"exit"``, ``"deadlock"``, ``"livelock"``, or
        Go's error message. In a livelock goroutines check for ever for a change that never comes.
    races : dict of Race to Interleaving
        Data races.
    deadlocks : dict of Deadlock to Interleaving
        Goroutines that wait for each other's locks, even if other goroutines continue.
    leaks : dict of Leak to Interleaving
        Goroutines that are still blocked when the program ends.
    vacuous : str or None
        If no bug was found only because there was nothing to check, the reason: the program has ended or does nothing,
        or every sampled order was given up. A :class:`distlab.VacuousWarning` is issued then.
    """

    outcomes: dict[tuple[str, str], Interleaving]
    races: dict[Race, Interleaving]
    deadlocks: dict[Deadlock, Interleaving]
    leaks: dict[Leak, Interleaving]

    @staticmethod
    def _read(base: Goroutines, found: Mapping[str, Any], synchronous: bool) -> dict[str, Any]:
        def order(steps: bytes) -> Interleaving:
            return Interleaving(base, steps, synchronous)

        kinds: dict[str, Callable[[Any], Any]] = {
            "races": findings.race,
            "deadlocks": findings.deadlock,
            "leaks": findings.leak,
        }
        return {
            "outcomes": {tuple(outcome): order(steps) for outcome, steps in found["outcomes"]},
            **{name: {kind(it): order(steps) for it, steps in found[name]} for name, kind in kinds.items()},
        }

    def _bad(self, races: bool) -> Iterator[tuple[str, Interleaving]]:
        """What is wrong, the worst first."""
        for (printed, ended), order in self.outcomes.items():
            if ended != "exit":
                yield f"{ended} (after it has printed {printed!r})", order
        for problems in (self.deadlocks, self.leaks, self.races if races else {}):
            yield from ((str(problem), order) for problem, order in problems.items())

    @property
    def vacuous(self) -> str | None:
        """If no bug was found only because there was nothing to check, the reason."""
        return None if any(self._bad(races=True)) else self._vacuity()

    def _vacuity(self) -> str | None:
        raise NotImplementedError

    def _reported(self) -> Self:
        """Return the result, after a warning if it is vacuous."""
        if reason := self.vacuous:
            warn_vacuous(f"the search for concurrency bugs is vacuous: {reason}")
        return self

    def raise_if_bad(self, *, races: bool = True) -> Self:
        """Return the result if nothing is wrong in any order, and raise an error otherwise. For tests.

        Parameters
        ----------
        races : bool
            Whether a data race is an error.

        Raises
        ------
        ConcurrencyError
            If the program can end other than by returning from its main function, if goroutines can wait for ever, or
            if there is a data race. The error shows the shortest order of steps that leads to it.
        BudgetExceeded
            If no bug was found, but an exploration reached a limit before it had tried every order.
        """
        bad = sorted(self._bad(races), key=lambda it: len(it[1]._found))
        if bad:
            problem, order = bad[0]
            raise ConcurrencyError(problem, str(order), [it for it, _ in bad])
        self._raise_if_short()
        return self

    def _raise_if_short(self) -> None:
        """Nothing to say: what was wanted was tried."""


@dataclass(frozen=True, repr=False, eq=False)
class Interleavings(_Found):
    """The result of :meth:`Goroutines.explore`.

    Attributes
    ----------
    distinct, generated : int
        The number of distinct states, and of generated ones, which counts a state every time a step leads to it.
    depth : int
        The greatest distance of a state from the start, in steps.
    stopped : str or None
        If not every order was tried, the reason: ``depth``, ``states``, ``memory``, ``time``, ``cancelled``.
    """

    distinct: int
    generated: int
    depth: int
    stopped: str | None

    @property
    def complete(self) -> bool:
        """Whether every order was tried."""
        return self.stopped is None

    def _raise_if_short(self) -> None:
        if self.stopped is not None:
            allow = "max_depth=, max_states=, memory= or time_limit=, or try sample()"
            raise BudgetExceeded(self.stopped, f"{self!r}: allow more with {allow}")

    def _vacuity(self) -> str | None:
        return _WITHOUT_STEPS.get(self.distinct - 1) if self.complete else None

    def __repr__(self) -> str:
        end = "all orders" if self.complete else f"stopped by {self.stopped}, the rest is unknown"
        return f"<Interleavings: {_counted(self)}; {self.distinct:,} states, {end}>"


@dataclass(frozen=True, repr=False, eq=False)
class Samples(_Found):
    """The result of :meth:`Goroutines.sample`.

    Attributes
    ----------
    counts : dict of (str, str) to int
        How often each outcome happened.
    orders : int
        How many orders were tried.
    unfinished : int
        How many of them were given up after ``max_steps``.
    longest : int
        The length of the longest order, in steps.
    """

    counts: dict[tuple[str, str], int]
    orders: int
    unfinished: int
    longest: int

    def _vacuity(self) -> str | None:
        if self.unfinished == self.orders:
            return "no order reached the end of the program within max_steps"
        return _WITHOUT_STEPS.get(self.longest)

    def __repr__(self) -> str:
        return f"<Samples: {_counted(self)}; {self.orders:,} orders>"


def _counted(found: _Found) -> str:
    if found.vacuous:
        return f"vacuous: {found.vacuous}"
    names = ("outcomes", "races", "deadlocks", "leaks")
    counts = ((len(getattr(found, name)), name) for name in names)
    return ", ".join(f"{count:,} {name.removesuffix('s') if count == 1 else name}" for count, name in counts)
