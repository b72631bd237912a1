"""The words for accounts that send each other money."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ...cluster.vocabulary import outcome_text
from ...cluster.words import Message, Words, filled

__all__ = ["WORDS"]


def _operation(op: Mapping[str, Any]) -> tuple[str, str]:
    refusal = filled("only {bank.insufficient.balance} left", op["reply"])
    return filled("transfer({amount} to {to})", op["call"]["bank"]["transfer"]), refusal or outcome_text(op, None)


WORDS = Words(
    messages={"money": Message("transfer", "{}", is_reply=False)},
    timers={"send": ""},
    state=lambda state: filled("balance {0}", state.integers),
    tones={"balance": "calm"},
    operation=_operation,
)
