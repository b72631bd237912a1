"""The steps, replies and states of a cluster's counterexample as text."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Any

_WORDS = {
    "deliver": "{to} gets {msg} from {from}",
    "fire": "timer {timer} of {node} goes off",
    "start": "{node} comes up",
    "call": "{node} is asked {call}",
    "sync": "the disk of {node} has synced",
    "notice": "{node} is told that {of} has crashed",
    "crash": "{node} crashes",
    "recover": "{node} recovers",
    "drop": "{msg} from {from} to {to} is lost",
    "duplicate": "{to} gets {msg} from {from}, and will once more",
    "lie": "{from} lies to {to}: {instead}, not {msg}",
    "cut": "the network falls apart: {groups}",
    "heal": "the network heals",
}

_PAYLOADS = ("msg", "instead", "timer", "call")
"""The fields of a step that hold a protocol's data, in the form that the receiving node has."""

_LONGEST = 200
"""The most characters shown of one attribute of a node."""


class StepText:
    """Formats the data of a node written in Python with ``repr``, and that of a built-in protocol briefly."""

    def __init__(self, in_python: Collection[str]) -> None:
        self._in_python = in_python

    def rows(self, steps: Sequence[Any], replies: Sequence[tuple[int, str, Any, Any]]) -> list[list[Any]]:
        """Return each step with its number, followed by the replies that it caused, which have no number."""
        rows: list[list[Any]] = []
        for number in range(len(steps) + 1):
            if number:
                rows.append([number, self._step(steps[number - 1])])
            rows += [
                ["", f"{node} replies {self._data(node, reply)} to {self._data(node, call)}"]
                for step, node, call, reply in replies
                if step == number
            ]
        return rows

    def state(self, state: Mapping[str, Any]) -> list[list[str]]:
        """Return a row for each node that is down or has something to show, and one for the messages in flight."""
        rows = []
        for name, facts in state.items():
            if not isinstance(facts, Mapping):
                rows.append(["in flight", ", ".join(facts)])
                continue
            parts = [] if facts.get("up", True) else ["down"]
            parts += [f"{key}={_cut(repr(it))}" for key, it in facts.items() if key != "up"]
            rows.append([name, ", ".join(parts)])
        return [row for row in rows if row[1]]

    def _step(self, step: Any) -> str:
        if isinstance(step, str):
            return step
        ((kind, facts),) = step.items()
        node = facts.get("to", facts.get("node"))
        shown = {name: self._data(node, it) if name in _PAYLOADS else _brief(it) for name, it in facts.items()}
        text: str = _WORDS.get(kind, kind).format(**shown)
        if facts.get("lost"):
            lost = ", ".join(f"{self._data(row[-2], row[-1])} to {row[-2]}" for row in facts["lost"])
            text += f", and with it is lost {lost}"
        return text + (f" (choices {facts['choices']})" if facts.get("choices") else "")

    def _data(self, node: str, value: Any) -> str:
        return repr(value) if node in self._in_python else _brief(value)


def _cut(text: str) -> str:
    return text if len(text) <= _LONGEST else text[:_LONGEST] + "..."


def _brief(value: Any) -> str:
    """Return data without the names around it: ``{"raft": {"vote": {"term": 2}}}`` is ``vote(term=2)``."""
    if isinstance(value, Mapping) and len(value) == 1:
        ((name, inner),) = value.items()
        if isinstance(inner, str):
            return f"{inner}"
        if isinstance(inner, Mapping) and len(inner) == 1:
            ((name, inner),) = inner.items()
        if isinstance(inner, Mapping):
            parts = ", ".join(f"{key}={_inside(it)}" for key, it in inner.items())
            return f"{name}({parts})"
        return f"{name}({_inside(inner)})"
    return _inside(value)


def _inside(value: Any) -> str:
    """Return a part of a message; of a dict, only its values."""
    if isinstance(value, Mapping):
        return "(" + ", ".join(_inside(it) for it in value.values()) + ")"
    if isinstance(value, list | tuple):
        return "[" + ", ".join(_inside(it) for it in value) + "]"
    return str(value)
