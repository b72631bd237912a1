"""Weighted voting (Gifford 1979): the votes of replicas, their minimal quorums, and their availability."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

import numpy as np

from ... import _core, units
from ..._compat._saved import Savable
from ..._support._tables import Block, Explained
from ...course.questions import quantities as _quantities
from ...course.questions.accepted_forms import NAMED_NUMBERS, showing_form
from ...course.questions.scanner import ARROW, Scanner
from ...errors import ParameterError

__all__ = ["Availability"]

MAX_VOTES = 100_000
MAX_LISTED_REPLICAS = 16  # the limit of the core, for messages and tables
_SHOWN_TOTALS = 40


@dataclass(frozen=True)
class Availability(Explained, Savable):
    """The result of :meth:`distlab.Quorum.availability`.

    Attributes
    ----------
    read, write : float
        The probability that the replicas which are up have enough votes for a read, and for a write.
    steps : list of (int, float, bool, bool)
        Each possible number of votes up, its probability, and whether it is enough to read and to write.
    """

    read: float
    write: float
    steps: list[tuple[int, float, bool, bool]] = field(repr=False)

    def _blocks(self) -> Iterator[Block]:
        words = ("no", "yes")
        if len(self.steps) <= _SHOWN_TOTALS:
            rows = [(votes, f"{share:.8g}", words[read], words[write]) for votes, share, read, write in self.steps]
            yield [("votes up", "probability", "read", "write"), *rows]
        for name, available, column in (("read", self.read, 2), ("write", self.write, 3)):
            blocked = sum(step[1] for step in self.steps if not step[column])
            yield f"{name}: available {available:.8g}, blocked {blocked:.8g}"


def availability(votes: Mapping[str, int], up: Any, r: int, w: int) -> Availability:
    """Add up the distribution of the votes that are up. Takes O(replicas x votes)."""
    if isinstance(up, str) and len(items := _quantities.items(up)) > 1:
        up = list(map(_quantities.number, items))
    is_each = isinstance(up, Sequence) and not isinstance(up, str)
    if isinstance(up, Mapping):
        given = [up[name] for name in votes] if up.keys() == votes.keys() else []
    else:
        given = list(up) if is_each or np.ndim(up) > 0 else [up] * len(votes)
    if len(given) != len(votes):
        raise ParameterError("up", up, f"a probability, or one for each of {', '.join(votes)}")
    probabilities = [units.probability(_quantities.probability(value), "up") for value in given]
    shares = np.array(_core.votes_distribution(list(zip(votes.values(), probabilities, strict=True))))
    steps = [(total, share, total >= r, total >= w) for total, share in enumerate(shares.tolist()) if share]
    return Availability(min(float(shares[r:].sum()), 1.0), min(float(shares[w:].sum()), 1.0), steps[::-1])


def minimal_quorums(votes: Mapping[str, int], needed: int) -> list[tuple[str, ...]]:
    """Return the sets of replicas that have enough votes and need each of their members, the smallest first."""
    if (quorums := _core.votes_minimal_quorums(list(votes.values()), needed)) is None:
        raise ParameterError("n", len(votes), f"at most {MAX_LISTED_REPLICAS} replicas, to list their quorums")
    names = list(votes)
    return [tuple(names[member] for member in quorum) for quorum in quorums]


def tolerated_failures(votes: Mapping[str, int], needed: int) -> int:
    """Return how many replicas may fail, whichever they are."""
    return _core.votes_tolerated_failures(list(votes.values()), needed)


def checked_votes(given: Any) -> tuple[tuple[str, int], ...]:
    """Return the name and the votes of each replica."""
    allowed = f"the votes of each replica, such as 'A=2, B=1, C=1' or [2, 1, 1], from 1 to {MAX_VOTES:,} in all"
    source = given
    if isinstance(given, str):
        with showing_form(NAMED_NUMBERS, given, _read_votes):
            source = _read_votes(given)
    pairs = list(source.items()) if isinstance(source, Mapping) else units.listed(source, "votes", allowed)
    if not all(isinstance(pair, tuple) and len(pair) == 2 for pair in pairs):
        pairs = [(f"n{index}", count) for index, count in enumerate(pairs)]
    votes = {str(name): units.whole(count, "votes", allowed) for name, count in pairs}
    if len(votes) < len(pairs) or not 1 <= sum(votes.values()) <= MAX_VOTES:
        raise ParameterError("votes", given, allowed)
    return tuple(votes.items())


def _read_votes(text: str) -> dict[str, int]:
    scanner, separator = Scanner(text, "votes"), r"[\s,;<>()\[\]{}\u27e8\u27e9]|and\b"
    scanner.has_more(separator)
    has_names = not scanner.peek(r"[0-9]++(?! *[:=])")
    votes: dict[str, int] = {}
    names = []
    while scanner.has_more(separator) or not votes:
        name, at = f"n{len(votes)}", scanner.at
        if has_names:
            pattern = rf"(?:(?:server|replica|site|node) +(?=\w+ *(?:[:=]|has)))?(\w++) *(?:{ARROW}|[:=(]|has)? *"
            names.append(scanner.expect(pattern, "a replica and its votes, such as A=2"))
            name = names[-1][1]
        if name in votes or (name.lower() == "w" and "r" in map(str.lower, votes)):
            raise scanner.error("each replica once, with r and w as separate arguments", at)
        votes[name] = int(scanner.expect(r"([0-9]{1,9})(?: votes?)?(?!\w|\.[0-9])", "an integer number of votes")[1])
    if not 1 <= sum(votes.values()) <= MAX_VOTES:
        raise scanner.error(f"from 1 to {MAX_VOTES:,} votes in all", 0)
    scanner.check_names(names, "replica")
    if not has_names and (
        pair := re.search(r"\d *\(\d|\A\W*\d+(?: +\d+ *[,;\n]|, *\d+\))\W*\d|\d,0\d\d", scanner.text)
    ):
        scanner.doubt("these numbers may all be votes, or some may be names; write '1=2, 2=1' or '2, 1'", pair.start())
    return votes
