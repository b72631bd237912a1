"""Says what did not happen in a run that fails a check at its end. Each sentence is read from the whole trace."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice

import numpy as np

from ... import units
from ...cluster.run_view import RunView
from .recording import evicted_rows, rows_of
from .story_steps import TEXT, Step

__all__ = ["ending", "unserved_ops"]

MAX_SENTENCES = 3
"""The number of sentences of each kind."""


def unserved_ops(view: RunView, healed_ns: int, end_ns: int) -> list[int]:
    """Return the requests after the repair that got no response, or else all those after the last success."""
    ops = view.outcomes()
    is_sent, replied = ops["called_ns"] <= end_ns, ops["replied_ns"]
    is_open = (replied < 0) | (replied > end_ns)
    is_overdue = (ops["called_ns"] >= healed_ns) & (ops["called_ns"] <= (healed_ns + end_ns) // 2)
    if not (unserved := np.flatnonzero(is_open & is_overdue)).size:
        served = np.flatnonzero((ops["outcome"] == 0) & ~is_open)
        unserved = np.arange(served[-1] + 1 if served.size else 0, is_sent.sum())
    return sorted(unserved.tolist(), key=lambda op: bool(ops["called_ns"][op] < healed_ns))


def ending(
    view: RunView, shown: list[Step], stuck: list[Step], unserved: list[int], later: int, healed_ns: int, end_ns: int
) -> Iterator[str]:
    """Yield the sentences that follow the steps. ``later`` is the number of steps after those that are shown."""
    repaired = f"No fault begins after {units.seconds(healed_ns):.4f} s. "
    has_repair = healed_ns <= end_ns and all(step.time_ns <= healed_ns for step in shown if step.kind == "fault")
    rest = f", after {later:,} more step{'s' * (later > 1)}" if later else ""
    yield f"{repaired * has_repair}The check fails at {units.seconds(end_ns):.4f} s{rest}."
    if unserved:
        number = stuck[0].ops[0] if stuck else unserved[0]
        call = stuck[0].content if stuck else TEXT.repr(view.operation(number)["call"])
        yield _unserved(view, shown, number, call, len(unserved), end_ns)
    thread = set(stuck)
    if silent := [str(index) for index, step in enumerate(shown, 1) if step in thread and step.is_silent]:
        yield f"It leads to step{'s' * (len(silent) > 1)} {', '.join(silent)}, in which nothing is sent."
    if not evicted_rows(view):
        yield from _never_replaced(view, shown, end_ns)


def _unserved(view: RunView, shown: list[Step], number: int, call: str, count: int, end_ns: int) -> str:
    op = view.operation(number)
    request = f"{call} to {op['node']} at {units.seconds(op['called_ns']):.4f} s"
    for index, step in enumerate(shown, 1):
        request = f"{step.content} of step {index}" if number in step.ops else request
    is_open = op["replied_ns"] is None or op["replied_ns"] > end_ns
    others = f", and at least {count - 1:,} more {'is' if count == 2 else 'are'} not served" if count > 1 else ""
    return f"The request {request} {'gets no response' if is_open else 'ends with ' + repr(op['outcome'])}{others}."


def _never_replaced(view: RunView, shown: list[Step], end_ns: int) -> Iterator[str]:
    """Yield a sentence for each lost timer and message that nothing replaces, and for each node that stays down."""
    last = {row[1:5]: position for position, row in enumerate(rows_of(view)) if row.time_ns <= end_ns}
    timers: dict[object, str] = {}
    messages: dict[object, str] = {}
    down: dict[str, str] = {}
    for number, step in enumerate(shown, 1):
        is_last_crash = step.kind == "fault" and last.get(("crash", step.node, "", "crash")) == step.position
        if is_last_crash and not view.is_up(step.node):
            down[step.node] = f"{step.node} stays down after step {number}."
        for text, label in step.lost_timers.items():
            if step.node not in down and last.get(key := ("timer", step.node, "", label), -1) < step.position:
                timers.setdefault(key, f"The timer {text} of {step.node} does not fire after step {number}.")
        for receiver, _, _, label, name in step.lost_messages:
            is_traced = receiver != step.node and receiver in view.names and receiver not in down
            if is_traced and last.get(key := ("deliver", receiver, step.node, label), -1) < step.position:
                kind = repr(label) if name == label else f"{name} ({label!r})"  # several kinds may share a name
                messages.setdefault(key, f"No message {kind} from {step.node} reaches {receiver} after step {number}.")
    yield from (*islice(timers.values(), MAX_SENTENCES), *islice(messages.values(), MAX_SENTENCES), *down.values())
