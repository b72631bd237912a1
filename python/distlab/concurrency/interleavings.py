"""Results of model checking a concurrent program: its outcomes, each with an interleaving that leads to it."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING, Any, NamedTuple, Self

from .._compat._saved import Savable, savable
from ..errors import BudgetExceeded, ConcurrencyError, NoVerdict, ParameterError
from ..errors.no_verdict import ok_if_vacuous
from ..units import count
from . import findings
from .findings import Deadlock, Leak, Race

if TYPE_CHECKING:
    from matplotlib.axes import Axes

    from .goroutines import Goroutines

__all__ = ["Interleaving", "Interleavings", "Samples", "Step"]

_MAX_SHOWN_STEPS = 40
"""The maximum number of steps that the text of an interleaving shows."""

# The start of the omission that concerns only the output: every interleaving has been explored.
_OTHER_TIMES = "run() prints other times"
_WITHOUT_STEPS = {
    0: "the program has already ended. Check a program that has not been run",
    1: "the only step is the return of the main function. Let it start a goroutine, or print",
}
"""Maps a program's number of steps to the reason why exploring it is vacuous."""


@savable
class Step(NamedTuple):
    """A step: a shared memory access, a synchronizing operation or a print. Goroutine 0 stands for a timer."""

    goroutine: int
    function: str
    line: int
    what: str

    def __str__(self) -> str:
        if not self.goroutine:
            return self.what
        return f"goroutine {self.goroutine} ({self.function}, line {self.line}) {self.what}"


class Interleaving(Savable):
    r"""A sequence of steps (a schedule), simplified so that it switches goroutines only where necessary.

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
    def _described(self) -> tuple[Any, dict[int, str], str]:
        """The native descriptions of the steps, the function of each goroutine, and the output."""
        run, descriptions = self._base._run.after(self._cut, self._synchronous)
        return descriptions, {number: name for number, (_, name) in enumerate(run.births(), 1)}, run.output

    @cached_property
    def steps(self) -> list[Step]:
        """The steps, in order."""
        descriptions = self._described[0]
        return [Step(it["goroutine"], it["function"], it["line"], it["what"]) for it in descriptions]

    def replay(self, steps: int | None = None) -> Goroutines:
        """Return the program after these steps, or after the first ``steps`` of them. It can continue from there.

        Its timeline shows the steps. After the replay of a deadlock, the goroutines are blocked, and ``ended`` is None
        until the next ``run()``.
        """
        if steps is not None and count(steps, "steps", least=0) > len(self):
            raise ParameterError("steps", steps, f"at most the number of steps, which is {len(self):,}")
        return self._base._replayed(self._cut, self._synchronous, steps)

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot which goroutine takes each step: :func:`distlab.plot.interleaving`."""
        from .. import plot

        return plot.interleaving(self, ax, **options)

    def __len__(self) -> int:
        return len(self.steps)

    def __iter__(self) -> Iterator[Step]:
        return iter(self.steps)

    def __str__(self) -> str:
        lines = self._base._source()
        shown = []
        for step in self.steps[:_MAX_SHOWN_STEPS]:
            code = lines.get(step.line, "") if step.goroutine else ""
            shown.append(f"  {step}{f':  {code}' if code else ''}")
        if len(self) > _MAX_SHOWN_STEPS:
            shown.append(f"  ... and {len(self) - _MAX_SHOWN_STEPS:,} more")
        return "\n".join(shown)

    def _explanation(self, problem: str) -> str:
        """Return the steps as text. For a livelock, add the goroutines after them."""
        if not problem.startswith("livelock"):
            return str(self)
        goroutines = [f"  {it}" for it in self.replay().goroutines[:_MAX_SHOWN_STEPS]]
        return "\n".join([*str(self).splitlines(), "from here the program runs forever:", *goroutines])

    def __repr__(self) -> str:
        return f"<Interleaving of {len(self):,} steps>"


@dataclass(frozen=True, repr=False, eq=False)
class _Findings(Savable):
    """The outcomes and bugs of a set of interleavings, each with the shortest interleaving that leads to it.

    Attributes
    ----------
    outcomes : dict of (str, str) to Interleaving
        Each outcome is a pair of the program's output and the way it ended: ``"exit"``, ``"deadlock"``, ``"livelock"``,
        or Go's error message. In a livelock, goroutines keep running but the program can no longer end.
    races : dict of Race to Interleaving
        Data races.
    deadlocks : dict of Deadlock to Interleaving
        Cycles of goroutines that wait for each other's locks, even if other goroutines keep running.
    leaks : dict of Leak to Interleaving
        Goroutines that are blocked forever, while the program exits or runs on. The main goroutine can be one.
    ok : bool or None
        False if an interleaving shows a bug, including a data race. None means no verdict: the search was vacuous, or
        reached a limit. The result is true only if ``ok`` is True.
    vacuous : str or None
        If no bug was found only because there was nothing to check, the reason: the program has ended or does nothing,
        or every sampled interleaving was abandoned.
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

    def _problems(self, races: bool) -> Iterator[tuple[str, Interleaving]]:
        """Yield each problem with its interleaving: abnormal endings, then deadlocks, leaks and races."""
        for (printed, ended), order in self.outcomes.items():
            if ended != "exit":
                yield f"{ended} (output so far: {printed!r})", order
        for problems in (self.deadlocks, self.leaks, self.races if races else {}):
            yield from ((str(problem), order) for problem, order in problems.items())

    @property
    def vacuous(self) -> str | None:
        """The reason why there was nothing to check; None if the check was meaningful or found a bug."""
        return None if any(self._problems(races=True)) else self._vacuity()

    def _vacuity(self) -> str | None:
        raise NotImplementedError

    @property
    def ok(self) -> bool | None:
        """Whether no interleaving shows a bug; None if there is no verdict."""
        if any(self._problems(races=True)):
            return False
        if self._limit():
            return None
        return ok_if_vacuous(self.vacuous) if self.vacuous else True

    def __bool__(self) -> bool:
        return self.ok is True

    def raise_if_bad(self, *, races: bool = True) -> Self:
        """Raise an error if any interleaving shows a bug; otherwise return this result. Intended for tests.

        Parameters
        ----------
        races : bool
            Whether a data race is an error.

        Raises
        ------
        ConcurrencyError
            If the program can end other than by returning from its main function, if goroutines can block forever, or
            if there is a data race. The error shows the shortest interleaving that leads to it.
        BudgetExceeded
            If no bug was found, but the exploration reached a limit before it was complete.
        NoVerdict
            If there was nothing to check.
        """
        bad = sorted(self._problems(races), key=lambda it: len(it[1]._found))
        if bad:
            problem, order = bad[0]
            raise ConcurrencyError(problem, order._explanation(problem), [it for it, _ in bad])
        self._raise_if_undecided()
        return self

    def _raise_if_undecided(self) -> None:
        """Raise an error if the search stopped early, or had nothing to check."""
        if limit := self._limit():
            name, advice = limit
            raise BudgetExceeded(name, f"{self!r}: {advice}")
        if self.vacuous and ok_if_vacuous(self.vacuous) is None:
            raise NoVerdict(self.vacuous)

    def _limit(self) -> tuple[str, str] | None:
        """Return the limit at which the search stopped early, with advice; None if it did not. Sampling never does."""
        return None


@dataclass(frozen=True, repr=False, eq=False)
class Interleavings(_Findings):
    """The result of :meth:`Goroutines.explore`.

    Attributes
    ----------
    distinct, generated : int
        The number of distinct states, and of generated ones, which counts a state every time a step leads to it.
    depth : int
        The greatest distance of a state from the initial state, in steps.
    stopped : str or None
        The reason why the exploration is incomplete: ``depth``, ``states``, ``memory``, ``time``, ``cancelled`` or
        ``omission``. None if it is complete. After ``states`` or ``memory``, random interleavings add to the findings.
    omitted : tuple of str
        The behavior that the exploration left out whatever its limits, with the source line: for example the outputs of
        a loop that can print any number of times.
    preemptions : int or None
        The preemption bound, if there was one. The result then covers only the interleavings within it.
    """

    distinct: int
    generated: int
    depth: int
    stopped: str | None
    omitted: tuple[str, ...] = ()
    preemptions: int | None = None

    @property
    def complete(self) -> bool:
        """Whether every interleaving was explored."""
        return self.stopped is None

    def _limit(self) -> tuple[str, str] | None:
        if self.stopped is None and not self.outcomes:
            advice = "raise preemptions= or omit it, or use sample()"
            return "preemptions", f"no interleaving ends, so the program may hang: {advice}"
        if self.stopped is None:
            return None
        if self.stopped == "omission" and all(reason.startswith(_OTHER_TIMES) for reason in self.omitted):
            return None
        advice = "raise the limit with max_depth=, max_states=, memory= or time_limit=, or use sample()"
        if self.stopped == "omission":
            advice = "change that part of the program, or use sample()"
        elif not self.outcomes:
            advice = f"no interleaving has ended, so look for a loop that never ends; otherwise {advice}"
        reasons = "".join(f"{it}; " for it in self.omitted)
        return self.stopped, f"the program may still hang or fail: {reasons}{advice}"

    def _vacuity(self) -> str | None:
        return _WITHOUT_STEPS.get(self.distinct - 1) if self.complete and self.outcomes else None

    def __repr__(self) -> str:
        end = "complete" if self.complete else f"incomplete: stopped by {self.stopped}"
        bound = "" if self.preemptions is None else f" with preemptions={self.preemptions}"
        return f"<Interleavings: {_summary(self)}; {self.distinct:,} states{bound}, {end}>"


@dataclass(frozen=True, repr=False, eq=False)
class Samples(_Findings):
    """The result of :meth:`Goroutines.sample`.

    Attributes
    ----------
    counts : dict of (str, str) to int
        The number of interleavings that had each outcome.
    orders : int
        The number of interleavings that were run.
    unfinished : int
        The number of interleavings that were abandoned after ``max_steps``.
    longest : int
        The length of the longest interleaving, in steps.
    """

    counts: dict[tuple[str, str], int]
    orders: int
    unfinished: int
    longest: int

    def _vacuity(self) -> str | None:
        if self.unfinished == self.orders:
            return "no interleaving reached the end of the program. Raise max_steps="
        return _WITHOUT_STEPS.get(self.longest)

    def plot(self, ax: Axes | None = None, **options: Any) -> Axes:
        """Plot the number of interleavings with each outcome, the most frequent first: see :func:`distlab.plot.bars`.

        Examples
        --------
        >>> import distlab as dl
        >>> source = 'package main; import "fmt"; func main() { fmt.Print("hi") }'
        >>> [it.get_text() for it in dl.Goroutines(source).sample(5).plot().get_yticklabels()]
        ["'hi', exit"]
        """
        from .. import plot

        ranked = sorted(self.counts.items(), key=lambda it: -it[1])
        counts = {f"{printed!r}, {ended}": count for (printed, ended), count in ranked}
        if self.unfinished:
            counts["abandoned after max_steps"] = self.unfinished
        defaults: dict[str, Any] = {"xlabel": "interleavings"}
        return plot.bars(counts, ax, **(defaults | options))

    def __repr__(self) -> str:
        return f"<Samples: {_summary(self)}; {self.orders:,} interleavings>"


def _summary(found: _Findings) -> str:
    if found.vacuous:
        return f"no verdict: {found.vacuous}"
    names = ("outcomes", "races", "deadlocks", "leaks")
    counts = ((len(getattr(found, name)), name) for name in names)
    listed = [f"{count:,} {name.removesuffix('s') if count == 1 else name}" for count, name in counts]
    if livelocks := sum(ended == "livelock" for _, ended in found.outcomes):
        listed[0] += f" ({livelocks:,} in a livelock)"
    is_undecided = found._limit() and not any(found._problems(races=True))
    return ("no verdict: " if is_undecided else "") + ", ".join(listed)
