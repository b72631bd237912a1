"""Problems on transactions: conflict serializability, and two-phase commit after a crash."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Collection, Iterable
from random import Random
from typing import TypeAlias

from ...systems.transactions import validate
from ..questions.answers import Items, Selection
from ._problem import Problem

NOTATION = "r1(X) is a read of X by the transaction T1, and w1(X) a write. All transactions commit at the end."
CONFLICT_RULE = (
    "Operations of two transactions conflict if they use the same item, and at least one writes it. Each conflict is "
    "an edge from the earlier transaction to the later one."
)


def _draw_schedule(rng: Random, transactions: int) -> list[str]:
    """Return two operations of each transaction, such as ``r1(X)``, in a random order."""
    accesses = list(itertools.product("rw", "XYZ"))
    operations = [f"{kind}{n}({item})" for n in range(1, transactions + 1) for kind, item in rng.sample(accesses, 2)]
    return rng.sample(operations, len(operations))


def _edges(schedule: list[str], conflicting: Collection[str]) -> set[tuple[str, str]]:
    """Return the precedence graph, if these pairs of kinds conflict: ``"rw"`` is a read before a write."""
    parts = [(operation[0], operation[1], operation[3]) for operation in schedule]
    return {
        (earlier, later)
        for (kind, earlier, item), (later_kind, later, later_item) in itertools.combinations(parts, 2)
        if earlier != later and item == later_item and kind + later_kind in conflicting
    }


def _has_cycle(edges: set[tuple[str, str]], lengths: Iterable[int] = (2, 3)) -> bool:
    paths = (path for length in lengths for path in itertools.permutations("123", length))
    return any(edges.issuperset(itertools.pairwise((*path, path[0]))) for path in paths)


def serializable(rng: Random) -> Problem | None:
    """Ask which of four schedules are conflict serializable."""
    schedules = {f"S{n}": _draw_schedule(rng, 3) for n in range(1, 5)}
    conflicts = ("rw", "wr", "ww")

    def acyclic(conflicting: Collection[str], lengths: Collection[int] = (2, 3)) -> tuple[str, ...]:
        return tuple(name for name, steps in schedules.items() if not _has_cycle(_edges(steps, conflicting), lengths))

    if acyclic(conflicts, [2]) == acyclic(conflicts):  # most draws end here, before the slower solver
        return None
    texts = {name: " ".join(steps) for name, steps in schedules.items()}
    solved = {name: validate(text) for name, text in texts.items()}
    rows = [
        (name, ", ".join(map(" -> ".join, result.edges)) or "-", *next(result._serializability())[1:])
        for name, result in solved.items()
    ]
    return Problem(
        question=[NOTATION, [("schedule", "operations"), *texts.items()], "Which schedules are conflict serializable?"],
        form=Selection(list(schedules), ignored=["serializable"]),
        answer=tuple(name for name, result in solved.items() if result.conflict_serializable),
        mistakes={
            "counting two reads as a conflict": acyclic([*conflicts, "rr"]),
            "overlooking that a read conflicts with a later write": acyclic(["wr", "ww"]),
            "overlooking a cycle through three transactions": acyclic(conflicts, [2]),
        },
        steps=[CONFLICT_RULE, [("schedule", "edges", "serializable", "serial orders, or a cycle"), *rows]],
        data={"schedules": texts},
    )


def serial_order(rng: Random) -> Problem | None:
    """Ask for the only serial order that is conflict equivalent to a schedule."""
    schedule = _draw_schedule(rng, 4)
    text, owners = " ".join(schedule), [f"T{operation[1]}" for operation in schedule]
    solved = validate(text)
    if len(solved.orders) != 1:
        return None
    answer = tuple(solved.orders[0])
    return Problem(
        question=[NOTATION, text, "To which serial order of T1 to T4 is this schedule conflict equivalent?"],
        form=Items(
            ("first", "second", "third", "fourth"), sorted(answer), ignored=["order", "before", "then", "<", "-"]
        ),
        answer=answer,
        mistakes={
            "drawing the edges backwards: the transaction with the earlier operation comes first": answer[::-1],
            "ordering the transactions by their starts, instead of their conflicts": tuple(dict.fromkeys(owners)),
            "ordering the transactions by their ends, instead of their conflicts": (
                tuple(dict.fromkeys(owners[::-1]))[::-1]
            ),
        },
        steps=[CONFLICT_RULE, next(solved._blocks()), "In only one order do all edges point forwards."],
        data={"schedule": text},
    )


Case: TypeAlias = dict[str, tuple[str, bool]]
"""The last step of each other participant, and whether that participant is up."""

IN_DOUBT, NOT_VOTED = "voted YES", "has not voted"
DECISIVE = {
    "received COMMIT": ("commit", "knows the decision"),
    "received ABORT": ("abort", "knows the decision"),
    "voted NO": ("abort", "voted NO, so the coordinator cannot have decided to commit"),
    NOT_VOTED: ("abort", "has not voted, so it aborts, and the coordinator cannot have decided to commit"),
}
"""The outcome that a participant's state implies, and the reason."""


def _outcome(states: Iterable[str], otherwise: str = "wait") -> str:
    return next((DECISIVE[state][0] for state in states if state in DECISIVE), otherwise)


def _reachable(case: Case) -> list[str]:
    return [state for state, is_up in case.values() if is_up]


def _reason(case: Case) -> str:
    reasons = (f"{name} {DECISIVE[state][1]}" for name, (state, is_up) in case.items() if is_up and state in DECISIVE)
    return next(reasons, "all that respond are in doubt too; for all A knows, the decision may be either")


def two_phase_commit(rng: Random) -> Problem | None:
    """Ask what a participant in doubt does under cooperative termination, in five cases."""
    cases: list[Case] = []
    for state in rng.choices([IN_DOUBT, "received COMMIT", *DECISIVE], k=5):
        states = rng.sample([state, rng.choice((state, IN_DOUBT)), IN_DOUBT], 3)
        down = rng.choice(("B", "C", "D", None, None))
        cases.append({name: (last, name != down) for name, last in zip("BCD", states, strict=True)})
    if any(cases.count(case) > 1 for case in cases):
        return None

    def outcomes(decide: Callable[[Case], str]) -> tuple[str, ...]:
        return tuple(map(decide, cases))

    numbers, answer = "12345", outcomes(lambda case: _outcome(_reachable(case)))
    rows = [[state if is_up else f"{state}, then crashed" for state, is_up in case.values()] for case in cases]
    synonyms = {"commits": "commit", "aborts": "abort", "c": "commit", "a": "abort"}
    synonyms |= dict.fromkeys(("w", "waits", "block", "blocks", "blocked"), "wait")
    return Problem(
        question=[
            "The coordinator of two-phase commit has crashed. Participant A has voted YES, and has heard no decision.",
            "A times out. Instead of only waiting for the coordinator, it asks the other participants (cooperative "
            "termination). Crashed nodes stay down, and no earlier message is still in flight. The table shows how far "
            "each has come, in five separate cases:",
            [("case", *"BCD"), *((number, *row) for number, row in zip(numbers, rows, strict=True))],
            "What does A do in each case: commit, abort or wait?",
        ],
        form=Items(list(numbers), ("commit", "abort", "wait"), synonyms, ignored=["case", "-"]),
        answer=answer,
        mistakes={
            "aborting when no node that responds knows the decision: it may have been COMMIT": outcomes(
                lambda case: _outcome(_reachable(case), "abort")
            ),
            "committing because A hears that all have voted YES: the coordinator may still have aborted": outcomes(
                lambda case: "commit" if _reachable(case) == [IN_DOUBT] * 3 else _outcome(_reachable(case))
            ),
            "waiting although a participant has not voted, and so can still abort the transaction": outcomes(
                lambda case: _outcome(state for state in _reachable(case) if state != NOT_VOTED)
            ),
            "using the state of a crashed participant, which A cannot learn": outcomes(
                lambda case: _outcome(state for state, _ in case.values())
            ),
        },
        steps=[[("case", "A must", "reason"), *zip(numbers, answer, map(_reason, cases), strict=True)]],
        data={"cases": cases},
    )
