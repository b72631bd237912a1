"""The words for MapReduce, from Dean and Ghemawat (2004), and for the file system below it."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from ..._support._tables import counted
from ...cluster.vocabulary import outcome_text
from ...cluster.words import Label, Message
from ..gfs.words import WORDS as GFS

__all__ = ["WORDS"]


def _attempts_text(attempts: Sequence[Any]) -> str:
    if len(attempts) > 2:
        return counted(len(attempts), "task")
    return " and ".join(
        f"{attempt['kind']} {attempt['task']}" + (" again" if attempt["number"] > 1 else "") for attempt in attempts
    )


def _report(report: Any) -> Label | None:
    outcomes: dict[str, list[Any]] = {}
    for ended in report["ended"]:
        outcomes.setdefault("completed" if ended["failed"] is None else "failed", []).append(ended["attempt"])
    texts = [f"{outcome} {_attempts_text(attempts)}" for outcome, attempts in outcomes.items()]
    return Label("; ".join(texts), is_reply=False) if texts else None


def _tasks(tasks: Any) -> Label | None:
    texts = [f"run {_attempts_text([attempt for attempt, _ in tasks['start']])}"] if tasks["start"] else []
    texts += [f"stop {counted(len(tasks['stop']), 'task')}"] if tasks["stop"] else []
    if not texts and any(events is not None for _, _, events in tasks["told"]):
        texts = ["locations of map output"]
    return Label("; ".join(texts), is_reply=False) if texts else None


def _operation(op: Mapping[str, Any]) -> tuple[str, str] | None:
    if op["kind"] != "submit":
        return GFS.operation(op) if GFS.operation else None
    maps, reduces = op["argument"]
    return f"job(M={maps:,}, R={reduces:,})", outcome_text(op, None)


WORDS = replace(
    GFS,
    messages={
        **GFS.messages,
        "report": Message("progress report", background="heartbeats", refine=_report),
        "tasks": Message("task assignment", background="heartbeats", is_reply=True, refine=_tasks),
        "fetch": Message("remote read", "partition {partition}", is_reply=False),
        "pieces": Message("map output", "{bytes:size}", is_reply=True),
    },
    timers={**GFS.timers, "step": "", "places": "timeout"},
    notes={**GFS.notes, "given up": "declares a worker dead"},
    roles={**GFS.roles, "chunkserver": "worker", "master": "GFS master"},
    tones={**GFS.tones, "worker": "calm", "GFS master": "good"},
    operation=_operation,
)
