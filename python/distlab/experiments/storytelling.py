"""Repeats a failed run, and collects the steps that lead to its violation."""

from __future__ import annotations

import reprlib
from collections import defaultdict
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

from .. import units
from ..checkers.story import Story, StoryStep
from ..cluster import Cluster
from ..cluster.plan import Plan, _describe, _ns, brief
from ..errors import ConsistencyViolation, DistlabError
from .fault_run import violated
from .recording import Row, rows_of
from .run import Run

__all__ = ["story_of"]

INPUTS_PER_STEP = 80
"""The number of inputs before a violation that are examined for each step that the story may have."""

_TEXT = reprlib.Repr()
_TEXT.maxlevel, _TEXT.maxtuple, _TEXT.maxstring, _TEXT.maxother = 8, 12, 60, 120
_TEXT.maxlist = _TEXT.maxdict = _TEXT.maxset = 8

_MISSING: Any = type("Missing", (), {"__repr__": lambda _: "(none)"})()

_FAULTS = {"crash": "{} crashes", "wipe": "{} crashes and loses its disk", "pause": "{} is paused"}
_FAULTS |= {"resume": "{} resumes", "isolate": "{} is cut off from all others", "heal": "all links work again"}
_FAULTS |= {"partition": "the network splits into {}"}


@dataclass(eq=False)
class _Step:
    """A step of the run, before it is known whether the story needs it."""

    time_ns: int
    node: str
    kind: str
    label: str
    content: str
    sender: str | None = None
    sent_in: _Step | None = None
    changes: tuple[tuple[str, str, str], ...] = ()
    replies: list[str] = field(default_factory=list)


class _Observer:
    """Collects the steps of a cluster between two times."""

    def __init__(self, cluster: Cluster, begin_ns: int, end_ns: int) -> None:
        self._world, self._begin_ns, self._end_ns = cluster._world, begin_ns, end_ns
        self._own = {} if cluster._forks_by_replay else self._world.python_nodes()
        self._status, self._protocol = cluster.status, cluster._protocol
        self.steps: list[_Step] = []
        self._states: dict[str, Mapping[str, Any]] | None = None
        self._latest: dict[str, _Step] = {}
        self._senders: dict[int, _Step | None] = {}  # by the id of a message
        self._arrived: dict[tuple[str, str, str], list[int]] = defaultdict(list)  # messages that await their handler
        self._rows = 0
        self()

    def __call__(self) -> None:
        """Add the step that has just happened, if any."""
        world = self._world
        if not self._begin_ns <= world.now <= self._end_ns:
            return
        if self._states is None:
            self._states = {name: self._state(name) or {} for name in world.names}
            self._rows = len(world.trace()["kind"])
            world.take_inputs()
        rows = list(rows_of(world, self._rows))
        self._rows += len(rows)
        for row in rows:
            if row.kind == "deliver":
                self._arrived[row.node, row.peer, row.label].append(row.id)
            elif (
                row.kind == "duplicate"
                and row.cause in self._senders
                and not any(it.kind == "send" for it in rows[: rows.index(row)])
            ):
                self._senders[row.id] = self._senders[row.cause]
        for handled in world.take_inputs():
            self._add(handled)
        for row in rows:
            self._attribute(row)

    def _state(self, node: str) -> Mapping[str, Any] | None:
        if not self._world.is_up(node):
            return None
        return self._world.state(node, {"state": True})[0] if node in self._own else self._status(node)

    def _text(self, content: Any) -> str:
        """Format an input, without the name of the built-in protocol around it."""
        is_wrapped = self._protocol and isinstance(content, dict) and list(content) == [self._protocol]
        return _TEXT.repr(content[self._protocol] if is_wrapped else content)

    def _add(self, handled: Mapping[str, Any]) -> None:
        node, kind, sender = handled["node"], handled["kind"], handled["sender"]
        content = {"start": "", "notice": f"{sender} has crashed"}.get(kind, self._text(handled["content"]))
        step = _Step(self._world.now, node, kind, handled["label"], content, sender if kind == "message" else None)
        if waiting := self._arrived[node, sender, step.label]:
            number = handled["id"] if handled["id"] in waiting else waiting[0]
            waiting.remove(number)
            step.sent_in = self._senders.get(number)
        assert self._states is not None
        if (state := self._state(node)) is not None:
            step.changes = tuple(_differences("", self._states.get(node, {}), state))
            self._states[node] = state
        self.steps.append(step)
        self._latest[node] = step

    def _attribute(self, row: Row) -> None:
        """Attribute a message or response to the latest step of its node."""
        step = self._latest.get(row.node)
        if row.kind in ("send", "duplicate"):
            self._senders.setdefault(row.id, step)
        elif row.kind == "reply" and step is not None:
            op = self._world.op(row.id)
            result = "" if op["result"] is None and op["kind"] != "read" else f" {_TEXT.repr(op['result'])}"
            step.replies.append(f"{op['outcome']}{result} to {self._text(op['call'])}")


def _differences(name: str, old: Any, new: Any, depth: int = 0) -> Iterator[tuple[str, str, str]]:
    """Yield the name, the old value and the new value of the parts that differ."""
    with suppress(Exception):  # arrays and objects without __eq__ are compared by their text below
        if type(old) is type(new) and old == new:
            return
    if isinstance(old, Mapping) and isinstance(new, Mapping) and (depth == 0 or (depth < 3 and old and new)):
        found: list[tuple[str, str, str]] = []
        for key in {**old, **new}:
            part = f"{name}[{key!r}]" if depth else str(key)
            found += _differences(part, old.get(key, _MISSING), new.get(key, _MISSING), depth + 1)
        if depth == 0 or len(found) <= 4:
            yield from found
            return
    if isinstance(old, list) and isinstance(new, list) and max(len(old), len(new)) > 3:
        common = next(
            (at for at, pair in enumerate(zip(old, new, strict=False)) if repr(pair[0]) != repr(pair[1])), None
        )
        common = min(len(old), len(new)) if common is None else common
        name, old, new = f"{name}[{common}:]" if common else name, old[common:], new[common:]
    if repr(old) != repr(new):
        yield name, _TEXT.repr(old), _TEXT.repr(new)


def _fault_steps(plan: Plan, names: list[str], begin_ns: int, end_ns: int) -> Iterator[_Step]:
    for at, fault in plan:
        kind, targets = _describe(fault)
        if begin_ns <= _ns(at) <= end_ns and kind != "recover":  # the node's start is a step
            text = _FAULTS[kind].format(targets) if kind in _FAULTS else f"fault {brief(fault)}"
            if kind == "cut":
                link = "from {from} to {to}" if fault["cut"].get("oneway") else "between {from} and {to}"
                text = f"the link {link.format_map(fault['cut'])} is cut"
            yield _Step(_ns(at), targets if targets in names else "", "fault", kind, text)


def _needed(steps: list[_Step], culprit: _Step | None) -> list[_Step]:
    """Return the steps that change something, and those that sent the messages of such steps."""
    needed: set[_Step | None] = {culprit}
    faulty = {step.node for step in steps if step.kind == "fault"}
    local: set[tuple[str, int]] = set()  # the trace lacks a node's messages to itself, which arrive at once
    for step in reversed(steps):
        is_event = step.kind in ("fault", "request") or (step.kind == "start" and step.node in faulty)
        if is_event or step in needed or step.changes or step.replies or (step.node, step.time_ns) in local:
            needed |= {step, step.sent_in}
            if step.sender == step.node:
                local.add((step.node, step.time_ns))
    others = [step for step in steps if step in needed and (step.kind != "start" or step is culprit)]
    involved = {name for step in others for name in (step.node, step.sender)}
    return [step for step in steps if step in needed and step.node in involved]


def story_of(run: Run, seed: int, plan: Plan, title: str, broken: str, max_steps: int, remark: str) -> Story:
    """Repeat a failed run twice: first to find the time of its last inputs, and then to observe them."""
    cluster = run.make(seed).set_trace("full")
    first = run(seed, cluster, plan)
    cluster._release()
    if first.error is None or violated(first.error) != broken:
        return Story(title, (), (), remark="The run did not fail again: the code under test is not deterministic.")
    end_ns = _ns(first.time)
    times = [
        row.time_ns
        for row in rows_of(cluster._world)
        if row.kind in ("deliver", "timer", "call") and row.time_ns <= end_ns
    ]
    examined = INPUTS_PER_STEP * max_steps
    begin_ns = times[-examined] if len(times) > examined else 0
    cluster = run.make(seed).set_trace("full")
    cluster._after_step = observer = _Observer(cluster, begin_ns, end_ns)
    run(seed, cluster, plan)
    with suppress(DistlabError):
        observer()  # the step that violates an invariant raises before it is observed
    cluster._release()
    names = cluster._world.names
    steps = sorted([*_fault_steps(plan, names, begin_ns, end_ns), *observer.steps], key=lambda step: step.time_ns)
    verdict = first.error.verdict if isinstance(first.error, ConsistencyViolation) else None
    culprit = steps[-1] if steps and first.is_single_step else None
    if verdict is not None and culprit is not None:
        culprit = next((step for step in reversed(steps) if step.replies), culprit)
    needed = _needed(steps, culprit)
    shown = needed[-max_steps:]
    numbers: dict[_Step | None, int] = {step: number for number, step in enumerate(shown, 1)}
    told = tuple(
        StoryStep(
            numbers[it],
            units.seconds(it.time_ns),
            it.node,
            it.kind,
            it.label,
            it.content,
            it.sender,
            numbers.get(it.sent_in),
            it.changes,
            tuple(it.replies),
        )
        for it in shown
    )
    nodes = tuple(name for name in names if any(name in (step.node, step.sender) for step in shown))
    earlier = len(needed) - len(shown) + max(len(times) - examined, 0)
    return Story(title, nodes, told, numbers.get(culprit), earlier, verdict, remark)
