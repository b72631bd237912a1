"""The steps, replies and states of a cluster's counterexample as text."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Any

_TEMPLATES = {
    "deliver": "{to} receives {msg} from {from}",
    "fire": "timer {timer} of {node} fires",
    "start": "{node} starts",
    "call": "{node} receives the request {call}",
    "sync": "the disk of {node} has synced",
    "notice": "{node} is notified that {of} has crashed",
    "crash": "{node} crashes",
    "recover": "{node} recovers",
    "drop": "{msg} from {from} to {to} is lost",
    "duplicate": "{to} receives {msg} from {from}, and a duplicate stays in flight",
    "lie": "{from} lies to {to}: it sends {instead} instead of {msg}",
    "cut": "the network is partitioned: {groups}",
    "heal": "the network heals",
}

_PAYLOADS = ("msg", "instead", "timer", "call")
"""The fields of a step that hold protocol data, which is formatted as the receiving node sees it."""

_MAX_CHARS = 200
"""Maximum number of characters shown for one attribute of a node."""


class StepText:
    """Formats the data of a node written in Python with ``repr``, and that of a built-in protocol briefly."""

    def __init__(self, in_python: Collection[str]) -> None:
        self._in_python = in_python

    def rows(
        self, steps: Sequence[Any], replies: Sequence[tuple[int, str, Any, Any]], lost_writes: Mapping[int, int]
    ) -> list[list[Any]]:
        """Return each step with its number, followed by the replies that it caused, which have no number."""
        rows: list[list[Any]] = []
        for number in range(len(steps) + 1):
            if number:
                rows.append([number, self._step(steps[number - 1])])
                before = steps[number - 2] if number > 1 else ""
                is_within = isinstance(before, Mapping) and any("crash_point" in facts for facts in before.values())
                if lost := lost_writes.get(number):
                    rows[-1][1] += f", and loses its last {f'{lost} writes' if lost > 1 else 'write'}"
                    rows[-1][1] += "" if is_within else " (not synced)"
            rows += [
                ["", f"{node} replies {self._data(node, reply)} to {self._data(node, call)}"]
                for step, node, call, reply in replies
                if step == number
            ]
        return rows

    def state(self, state: Mapping[str, Any]) -> list[list[str]]:
        """Return a row for each node that is down or has any state to show, and one for the messages in flight."""
        rows = []
        for name, facts in state.items():
            if not isinstance(facts, Mapping):
                rows.append(["in flight", ", ".join(facts)])
                continue
            parts = [] if facts.get("up", True) else ["down"]
            parts += [f"{key}={_truncate(repr(it))}" for key, it in facts.items() if key != "up"]
            rows.append([name, ", ".join(parts)])
        return [row for row in rows if row[1]]

    def _step(self, step: Any) -> str:
        if isinstance(step, str):
            return step
        ((kind, facts),) = step.items()
        node = facts.get("to", facts.get("node"))
        shown = {name: self._data(node, it) if name in _PAYLOADS else _brief(it) for name, it in facts.items()}
        text: str = _TEMPLATES.get(kind, kind).format(**shown)
        if facts.get("lost"):
            lost = ", ".join(f"{self._data(row[-2], row[-1])} to {row[-2]}" for row in facts["lost"])
            text += f", which loses {lost}"
        if point := facts.get("crash_point"):
            writes, outputs = max(point["after_write"], 0), max(point["sent"], 0) + point["overtaking"]
            text += f", until a crash within the handler (writes kept: {writes}, outputs sent: {outputs})"
        return text + (f" (choices {facts['choices']})" if facts.get("choices") else "")

    def _data(self, node: str, value: Any) -> str:
        return repr(value) if node in self._in_python else _brief(value)


def _truncate(text: str) -> str:
    return text if len(text) <= _MAX_CHARS else text[:_MAX_CHARS] + "..."


def _brief(value: Any) -> str:
    """Format data without its enclosing names: ``{"raft": {"vote": {"term": 2}}}`` becomes ``vote(term=2)``."""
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
    """Format a field of a message. A dict is shown without its keys."""
    if isinstance(value, Mapping):
        return "(" + ", ".join(_inside(it) for it in value.values()) + ")"
    if isinstance(value, list | tuple):
        return "[" + ", ".join(_inside(it) for it in value) + "]"
    return str(value)
