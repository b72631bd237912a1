"""The result of one draw of a problem."""

from __future__ import annotations

import itertools
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from ..._support._tables import Block
from ..questions.answers import Form


@dataclass(frozen=True, kw_only=True)
class Problem:
    """A drawn question with its answer. A drawing function returns one, or None if its numbers are of no use."""

    question: Sequence[Block]
    form: Form
    answer: Any
    mistakes: dict[str, Any]
    """The answer to which each typical mistake leads. A key completes the sentence "That is the result of ..."."""
    steps: Sequence[Block]
    data: dict[str, Any]
    """The given numbers, by name."""
    siblings: Sequence[Any] = ()
    """The answers that the methods of the kind's other variants give for these numbers."""

    def tells_mistakes_apart(self) -> bool:
        """Return whether each mistake leads to an answer of its own, which is not the right one."""
        pairs = itertools.combinations([self.answer, *self.mistakes.values()], 2)
        return all(self.form.are_distinct(first, second) for first, second in pairs)

    def tells_siblings_apart(self) -> bool:
        """Return whether the method of no other variant leads to the right answer."""
        return all(self.form.are_distinct(self.answer, sibling) for sibling in self.siblings)
