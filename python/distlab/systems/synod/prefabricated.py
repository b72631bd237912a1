"""Ballots as users give them, and the construction of acceptor states for ``Synod.set_state``."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from ... import units
from ..._core import stored_value
from ...errors import ParameterError, ParameterTypeError

__all__ = ["Ballot", "Ballots"]

Ballot = tuple[int, str | None]
"""A round and its proposer. The proposer is None in a ballot that was given as a number."""

MAX_ROUND = 2**62


class Ballots:
    """Converts ballots between users and the simulator.

    A ballot without a proposer is stored under the first acceptor's name. No proposer can then use it again, and it
    is lower than every proposer's ballot of the same round.
    """

    def __init__(self, acceptors: Sequence[str], proposers: Sequence[str]) -> None:
        self._unowned, self._proposers = acceptors[0], proposers

    def read(self, data: Mapping[str, Any]) -> Ballot | None:
        """Return a ballot of the simulator; None for that before the first promise."""
        return (
            (data["round"], None if data["proposer"] == self._unowned else data["proposer"]) if data["round"] else None
        )

    def data(self, ballot: Ballot | None) -> dict[str, Any]:
        """Return a ballot as the simulator stores it."""
        number, proposer = ballot or (0, None)
        return {"round": number, "proposer": proposer or self._unowned}

    def rank(self, ballot: Ballot | None) -> tuple[int, int]:
        """Return a key that orders ballots as the protocol does."""
        number, proposer = ballot or (0, None)
        return number, -1 if proposer is None else self._proposers.index(proposer)

    def checked(self, given: Any, parameter: str) -> Ballot:
        """Validate a round, or a pair of a round and a proposer."""
        allowed = f"a ballot: a round from 1, or a pair such as (3, {self._proposers[0]!r})"
        number, proposer = given if isinstance(given, tuple | list) and len(given) == 2 else (given, None)
        if proposer is not None and proposer not in self._proposers:
            raise ParameterError(parameter, given, f"{allowed}, with the name of a proposer")
        return units.whole(number, parameter, allowed, least=1, most=MAX_ROUND), proposer

    def vote(self, given: Any) -> tuple[Ballot, Any]:
        """Validate a pair of a ballot and a value."""
        if not isinstance(given, tuple | list) or len(given) != 2:
            raise ParameterTypeError("accepted", given, "a pair (ballot, value) such as (3, 'tea'), or None")
        if given[1] is None:
            raise ParameterError("accepted", given, "a value other than None; accepted=None means no vote")
        with units.called("accepted", "value"):
            return self.checked(given[0], "accepted"), stored_value(given[1])
