"""Generated exercises, whose check names typical mistakes."""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from random import Random
from typing import TYPE_CHECKING, Any, NamedTuple, Self, TypeAlias

from ... import units
from ..._compat._saved import Savable
from ..._support._rules import Rules, needs, refused
from ..._support._tables import Block, explanation, html_of
from ...clocks import Vector
from ...errors import ParameterError
from ...memory.exercises import DEFAULT_POLICIES
from ..questions.answers import Form
from . import _causality, _clocks, _consistency, _memory, _queues, _raft, _replicas, _transactions
from ._problem import Problem

if TYPE_CHECKING:
    from matplotlib.axes import Axes

__all__ = ["Exercise", "Feedback", "exercise"]

_Draw: TypeAlias = Callable[[Random], Problem | None]


class _Kind(NamedTuple):
    title: str
    draws: Sequence[_Draw] = ()
    """The functions of which the seed picks one. The kinds without any are those of ``distlab.memory``."""
    figure: Callable[[dict[str, Any], Any, Axes | None], Axes] | None = None
    """Plots the data of a problem, and its answer unless that is None."""
    variants: Mapping[str, _Draw] = {}
    """The function that draws each task, for a kind that has several."""
    variant_of: Callable[[dict[str, Any]], str] | None = None
    """Returns the variant that has the task of a problem, given its data."""


KINDS = {
    "cristian": _Kind("Cristian's algorithm", [_clocks.cristian]),
    "berkeley": _Kind("The Berkeley algorithm", [_clocks.berkeley]),
    "ntp": _Kind("NTP", [_clocks.ntp]),
    "lamport": _Kind("Lamport clocks", [_causality.lamport], _causality.figure),
    "vector": _Kind("Vector clocks", [_causality.vector], _causality.figure),
    "concurrent": _Kind("Concurrent events", [_causality.concurrent], _causality.figure),
    "cuts": _Kind("Consistent cuts", [_causality.cuts], _causality.figure),
    "raft-vote": _Kind("Votes in Raft", [_raft.votes], _raft.figure),
    "raft-log": _Kind("Log repair in Raft", [_raft.repair], _raft.figure),
    "consistency": _Kind(
        "Consistency of a history",
        [partial(_consistency.read_values, model) for model in _consistency.MODELS],
        _consistency.figure,
        variants={
            model.removesuffix("-memory"): partial(_consistency.read_values, model, is_named=True)
            for model in _consistency.MODELS
        },
        variant_of=lambda data: data["model"].removesuffix("-memory"),
    ),
    "serializability": _Kind(
        "Serializability",
        [_transactions.serializable, _transactions.serial_order],
        variants={"schedules": _transactions.serializable, "order": _transactions.serial_order},
        variant_of=lambda data: "schedules" if "schedules" in data else "order",
    ),
    "two-phase-commit": _Kind("Two-phase commit after a crash", [_transactions.two_phase_commit]),
    "quorum": _Kind(
        "Quorums",
        [_replicas.availability, _replicas.weighted_votes],
        variants={"availability": _replicas.read_availability, "votes": _replicas.weighted_votes},
        variant_of=lambda data: "votes" if "votes" in data else "availability",
    ),
    "ring": _Kind("A hash ring", [_replicas.ring]),
    "queue": _Kind(
        "The latency of a queue",
        [_queues.latency],
        variants={"mm1": partial(_queues.latency, required="M/M/1"), "md1": partial(_queues.latency, required="M/D/1")},
        variant_of=lambda data: data["model"].replace("/", "").lower(),
    ),
    "translation": _Kind(
        "Address translation",
        variants={name: partial(_memory.translation, levels) for levels, name in enumerate(_memory.LEVELS, 1)},
        variant_of=lambda data: _memory.LEVELS[data["levels"] - 1],
    ),
    "replacement": _Kind(
        "Page replacement",
        variants={policy: partial(_memory.replacement, policy) for policy in DEFAULT_POLICIES},
        variant_of=lambda data: data["policy"],
    ),
    "emat": _Kind(
        "Effective memory access time",
        variants={task: partial(_memory.emat, task) for task in _memory.EMAT_TASKS},
        variant_of=_memory.emat_task,
    ),
}


class Feedback(Savable, int):
    """The result of :meth:`Exercise.check`. It equals True for a right answer, so ``sum`` counts the right ones.

    Attributes
    ----------
    message : str
        The verdict in words, which does not give away the answer.
    mistake : str or None
        The typical mistake that leads to the given answer: a key of ``Exercise.mistakes``. If a slip gives the same
        answer, the message calls it only a possible cause.
    """

    message: str
    mistake: str | None

    def __new__(cls, is_right: bool, message: str, mistake: str | None) -> Self:
        """Create the result of a check."""
        feedback = super().__new__(cls, bool(is_right))
        feedback.message, feedback.mistake = message, mistake
        return feedback

    def _parts(self) -> dict[str, Any]:
        return {"is_right": bool(self), **vars(self)}

    @classmethod
    def _made_of(cls, parts: Mapping[str, Any]) -> Self:
        return cls(**parts)

    def __repr__(self) -> str:
        return self.message


@dataclass(frozen=True, repr=False)
class Exercise(Savable):
    """A problem of :func:`distlab.exercise`. It shows only its question, when printed and in a notebook.

    Attributes
    ----------
    kinds : tuple of str
        All kinds of exercises.
    variants : tuple of str
        The variants of the kinds that have several tasks, such as ``"consistency:causal"``.
    kind, seed
        The arguments that give this problem.
    answer : int, float or tuple
        The right answer, in the unit of the question.
    mistakes : dict
        The typical mistakes, each with the wrong answer to which it leads.
    data : dict
        The numbers of the question, by name.
    """

    kinds = tuple(KINDS)
    variants = tuple(f"{name}:{variant}" for name, kind in KINDS.items() for variant in kind.variants)

    kind: str
    seed: int
    answer: Any
    mistakes: dict[str, Any]
    data: dict[str, Any]
    _form: Form
    _question: Sequence[Block]
    _steps: Sequence[Block]

    @property
    def _topic(self) -> _Kind:
        return KINDS[self.kind.partition(":")[0]]

    @property
    def question(self) -> str:
        """The question, as text that a notebook shows with tables."""
        return explanation(*self._question)

    @property
    def solution(self) -> str:
        """The steps of the solution and the answer, as text that a notebook shows with tables."""
        return explanation(*self._steps, f"Answer: {self._form.show(self.answer)}")

    def check(self, answer: Any) -> Feedback:
        """Check an answer, and name the typical mistake that leads to it, if there is one.

        The cause is only called possible if a slip gives the same answer: counts that are off by 1, or one wrong item.

        Parameters
        ----------
        answer : number, str, sequence, set or mapping
            A number may have a unit, as in ``"1.2 us"`` or ``"95%"``; a plain one is in the unit of the question.
            Means and probabilities may be rounded to three significant digits, or to two if from 1 to 100.
            Several values are a list or text, such as ``"(2, 0, 1)"``,
            ``"a=1, b=4"``, ``"S2 and S5"`` or ``"none"``. Text has at most 1,000 characters.

        Returns
        -------
        Feedback
            Counts as true if the answer is right. Blank text, None, and too few or too many values are wrong.

        Raises
        ------
        ParameterError, ParameterTypeError
            If the answer cannot be read in the form for which the question asks.

        Examples
        --------
        >>> import distlab as dl
        >>> problem = dl.exercise("ntp", seed=1)
        >>> problem.check(2 * problem.answer)
        Wrong. That is the result of not dividing by 2.
        """
        if answer is None or (isinstance(answer, str) and not answer.strip()):
            return Feedback(False, "No answer yet.", None)
        if isinstance(answer, Vector):
            answer = list(answer)
        matches = self._form.matches(answer, [self.answer, *self.mistakes.values()])
        named = [mistake for position, mistake in enumerate(self.mistakes, 1) if position in matches]
        if matches == [0]:
            return Feedback(True, "Right.", None)
        if not named:
            return Feedback(False, f"Wrong. {self._form.hint(answer, self.answer)}".strip(), None)
        is_slip = self._form.is_slip(self.mistakes[named[0]], self.answer)
        cause = f"That {'may be a slip, or' if is_slip else 'is'} the result of {named[0]}."
        return Feedback(False, f"Wrong. {cause}", named[0])

    def plot(self, ax: Axes | None = None, *, answers: bool = False) -> Axes:
        """Plot the space-time diagram, the logs or the history of the question.

        Parameters
        ----------
        ax : matplotlib.axes.Axes, optional
            The axes to draw on; by default those of a new figure.
        answers : bool
            Whether to add the timestamps, the votes, the kept entries or the possible values.

        Raises
        ------
        ParameterError
            If this kind has no figure.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.exercise("vector", seed=1).plot().get_xlabel()
        'time'
        """
        if not (figure := self._topic.figure):
            drawn = ", ".join(name for name, kind in KINDS.items() if kind.figure)
            raise ParameterError("kind", self.kind, f"a kind with a figure ({drawn})")
        return figure(self.data, self.answer if units.flag(answers, "answers") else None, ax)

    def __hash__(self) -> int:
        return hash((self.kind, self.seed))

    def __str__(self) -> str:
        return str(self.question)

    def __repr__(self) -> str:
        return f"<Exercise {self.kind}, seed {self.seed}: print it for the question>"

    def _repr_html_(self) -> str:
        return html_of(self.question)


@Rules(policy=refused(needs(kind="replacement")))
def exercise(kind: str, seed: int = 0, *, policy: str | None = None) -> Exercise:
    """Generate a problem to solve by hand, with a check and a worked solution.

    Its numbers are drawn so that each typical mistake gives a wrong answer of its own. A problem on memory is that of
    :func:`distlab.memory.exercise` if it meets this rule, and is otherwise drawn again.

    Some kinds have several tasks, of which the seed picks one. A variant, written ``"kind:variant"``, has the same task
    for all seeds, and numbers for which the method of every other variant gives a wrong answer.

    Parameters
    ----------
    kind : str
        One of ``Exercise.kinds`` or ``Exercise.variants``:

        - clock synchronization: ``"cristian"``, ``"berkeley"``, ``"ntp"``;
        - causality: ``"lamport"``, ``"vector"``, ``"concurrent"``, ``"cuts"``;
        - Raft: ``"raft-vote"``, ``"raft-log"``;
        - ``"consistency"``, with the variants ``linearizable``, ``sequential`` and ``causal``;
        - ``"quorum"``: the ``availability`` of reads, or weighted ``votes``;
        - ``"serializability"``: which ``schedules`` are serializable, or the serial ``order`` of one;
        - ``"two-phase-commit"``, and ``"ring"`` for consistent hashing;
        - ``"queue"``: ``mm1`` or ``md1``, for exponential or constant service times;
        - ``"translation"``: ``one-level``, ``two-level``, ``three-level`` or ``four-level``, which give four entries of
          the page table to choose from;
        - ``"replacement"``: ``fifo``, ``lru``, ``opt``, ``clock`` or ``lfu``;
        - ``"emat"``: the time with only a ``tlb``, or with page ``faults``, or the ``hit-rate`` that gives a time.
    seed : int
        The same seed gives the same problem, on every platform and in every later version.
    policy : str, optional
        The page replacement policy, as in :func:`distlab.memory.exercise`.

    Examples
    --------
    >>> import distlab as dl
    >>> problem = dl.exercise("ntp", seed=1)
    >>> print(problem)  # doctest: +ELLIPSIS
    An NTP client sends a request at ...
    >>> problem.check(f"{problem.answer} ms")
    Right.
    >>> dl.exercise("replacement:clock", seed=1).data["policy"]
    'clock'
    """
    kind = units.choice(kind, "kind", Exercise.kinds + Exercise.variants)
    seed = units.whole(seed, "seed", "an integer", least=-math.inf, most=math.inf)
    return _exercise_of(kind, seed, _draw(kind, seed, policy))


def graded_exercise(kind: str, seed: int) -> Exercise:
    """Return the exercise of a seed, or that of its task's variant if another task's method would solve it too."""
    drawn = _draw(kind, seed)
    if drawn.tells_siblings_apart():
        return _exercise_of(kind, seed, drawn)
    variant_of = KINDS[kind].variant_of
    assert variant_of is not None, "only a kind with variants has siblings"
    return exercise(f"{kind}:{variant_of(drawn.data)}", seed)


def _exercise_of(kind: str, seed: int, drawn: Problem) -> Exercise:
    return Exercise(kind, seed, drawn.answer, drawn.mistakes, drawn.data, drawn.form, drawn.question, drawn.steps)


def _draw(kind: str, seed: int, policy: str | None = None) -> Problem:
    if ":" not in kind and not KINDS[kind].draws:
        return _memory.by_seed(kind, seed, policy)
    rng = Random(f"{kind} {seed}")
    name, _, variant = kind.partition(":")
    # The task is chosen once, or the one with the fewest rejections would prevail.
    draw = KINDS[name].variants[variant] if variant else rng.choice(KINDS[name].draws)
    while True:
        problem = draw(rng)
        if problem and problem.tells_mistakes_apart() and (not variant or problem.tells_siblings_apart()):
            return problem
