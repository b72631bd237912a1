"""Describes the events of a run in the words of the system of each node. Users' nodes need no words."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from .base import _class_of_protocol
from .value_text import MAX_ITEMS, plain_message, value_text
from .words import Label, Message, Tone, Words, filled

__all__ = ["Vocabulary"]

_ACCESSES = {"r": "r({key})", "w": "{key}={value}", "append": "{key}+={value}"}

_TONES: Mapping[str, Tone] = {
    **dict.fromkeys(("follower", "backup", "idle"), "calm"),
    **dict.fromkeys(("leader", "primary", "committed"), "good"),
    **dict.fromkeys(("candidate", "in doubt", "waiting"), "waiting"),
    "aborted": "bad",
}
"""The tones of states that mean the same in every system."""

_SHARED = Words(
    messages={
        "call": Message("call", "{request}"),
        "result": Message("result", "{value}", is_reply=True),
    }
)
"""The words for the messages that the nodes of any system may send: calls between parts, and those of snapshots."""


class Vocabulary:
    """The words for the nodes of one run.

    Parameters
    ----------
    protocols : mapping of str to str
        The protocol of each part of a system, or that of all nodes under the name "".
    """

    def __init__(self, protocols: Mapping[str, str]) -> None:
        self._words = {part: _class_of_protocol(name)._traits.words for part, name in protocols.items() if name}

    def words_of(self, node: str) -> Words | None:
        """Return the words of a node's system, or None for a user's node."""
        return self._words.get("") or self._words.get(node.partition(".")[0])

    def message(self, sender: str, kind: str, payload: Any) -> Label:
        """Return the label of a message. Its payload is None if it was not recorded."""
        words = self.words_of(sender)
        label = words and (words.label(kind, payload) or _SHARED.label(kind, payload))
        return label or Label(*plain_message(kind, payload))

    def timer(self, node: str, kind: str) -> str:
        """Return the name of a timer, or "" if it is not worth showing."""
        words, name = self.words_of(node), value_text(kind)
        usual = name if name.endswith(("timer", "timeout")) else f"{name} timer"
        return usual if words is None else words.timers.get(kind, usual.replace("_", " "))

    def note(self, node: str, label: str, number: int) -> str:
        """Return the text of a note, or "" if it is not worth showing."""
        if (words := self.words_of(node)) is not None:
            return filled(words.notes.get(label, ""), {"number": number})
        return plain_message(label, None)[0] + (f" {value_text(number)}" if number else "")

    def role(self, node: str, role: str, term: int) -> str:
        """Return the text of a role, or "" if it is not worth showing."""
        if (words := self.words_of(node)) is None:
            return value_text(role) + (f", term {value_text(term)}" if term else "") if role else ""
        return filled(words.roles[role], {"term": term}) if role in words.roles else role.replace("_", " ")

    def tone(self, node: str, band: str) -> Tone | None:
        """Return the tone of a role or a state, if it has one."""
        words = self.words_of(node)
        tones = [*(words.tones.items() if words else ()), *_TONES.items()]
        return next((tone for start, tone in tones if band.lower().startswith(start.lower())), None)

    def operation(self, op: Mapping[str, Any]) -> tuple[str, str]:
        """Return the request and the result of an operation, as ``World.op`` returns it."""
        words = self.words_of(op["node"])
        if words and words.operation and (texts := words.operation(op)):
            return texts
        kind, argument, result = op["kind"], op["argument"], op["result"]
        if kind == "txn" and _are_accesses(argument):
            texts = [
                filled(_ACCESSES[verb], {"key": key, "value": value}) or f"w({key})" for verb, key, value in argument
            ]
            request = f"txn({', '.join(texts)})" if len(texts) <= MAX_ITEMS else f"txn({len(texts):,} accesses)"
            reads = {key: value for verb, key, value in result if verb == "r"} if _are_accesses(result) else None
            return request, outcome_text(op, reads or None)
        given = [value_text(part) for part in (op["key"], argument) if part is not None]
        return f"{plain_message(kind, None)[0]}({', '.join(given)})", outcome_text(op, result)


def outcome_text(op: Mapping[str, Any], result: Any) -> str:
    """Return the text of an operation's outcome, or of its result if it has succeeded with one."""
    if op["outcome"] != "ok":
        return {"fail": "failed", "info": "outcome unknown", None: "no response"}[op["outcome"]]
    return "ok" if result is None and op["kind"] not in ("read", "get") else value_text(result)


def _are_accesses(value: Any) -> bool:
    if not isinstance(value, list | tuple):
        return False
    return all(isinstance(item, list | tuple) and len(item) == 3 and item[0] in ("r", "w", "append") for item in value)
