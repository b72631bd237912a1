"""Two dueling proposers as a finite specification, whose steps are executed by the real protocol."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, NamedTuple

from ...exploring.specification import Spec

if TYPE_CHECKING:
    from .cluster import Synod

__all__ = ["Duel"]


class State(NamedTuple):
    """The phase and round of each proposer, and the acceptors' promise. The lower proposer's round counts as 0."""

    p0: tuple[str, int]
    p1: tuple[str, int]
    promised: tuple[int, str | None] | None
    chosen: str | None


class Duel(Spec):
    """In each step, all acceptors handle one proposer's request, and it handles their responses."""

    def __init__(self, synod: Synod) -> None:
        synod.propose("p0", "tea")
        synod.propose("p1", "coffee")
        self._clusters: dict[State, Synod] = {}  # the first cluster that has reached each state
        self._initial = self._state_of(synod)

    def _state_of(self, synod: Synod) -> State:
        statuses, promised = [synod.status(it) for it in synod.proposers], synod.promised("a0")
        base = min(it["round"] for it in statuses)
        p0, p1 = ((it["role"], it["round"] - base) for it in statuses)
        state = State(p0, p1, promised and (promised[0] - base, promised[1]), synod.chosen)
        self._clusters.setdefault(state, synod)
        return state

    def init(self) -> State:
        return self._initial

    def actions(self, state: State) -> Iterator[tuple[str, State]]:
        if state.chosen is not None:
            return
        for proposer in ("p0", "p1"):
            synod = self._clusters[state].fork()
            request = synod.pending(src=proposer)[0]["label"]
            synod.deliver(src=proposer)
            response = synod.pending(kind="message", dst=proposer)[0]["label"]
            synod.deliver(dst=proposer)
            yield f"{proposer}: {request} -> {response}", self._state_of(synod)

    @Spec.eventually
    def a_value_is_chosen(self, state: State) -> bool:
        return state.chosen is not None
