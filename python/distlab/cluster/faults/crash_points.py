"""Crash points: crashes in a plan whose further fields name a file operation of a host, or a write of a handler."""

from __future__ import annotations

from bisect import bisect
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from ... import units
from ...errors import ParameterError

__all__ = ["CrashSearch", "is_crash_point", "without_point"]

OPERATIONS = ("create", "mkdir", "link", "rename", "remove", "write", "truncate", "sync")

FIELDS = ("before", "after", "skip", "seed")
"""The fields of a crash that the simulator does not know."""

HANDLERS = ("on_start", "on_message", "on_timer", "on_call", "on_down", "on_result")

FIRST_START = "on_start first"
"""The handler of a crash within the very first start of a node."""

HANDLER_FIELDS = {"handler": None, "after_write": None, "of": None, "sent": None, "overtaking": 0, "skip": 0}
"""The fields of a crash within a handler, with their defaults. The first two are required."""

MAX_EFFECTS = 2**22
"""The most effects that any limit allows a handler."""

CRASH_DELAY_NS = 1_000_000
"""The time for which the operation hangs before the crash. A command runs up to half of that ahead of the simulator,
and what it has sent before the operation must leave the host."""

CRASH_FIELDS = {"crash": {}, "torn_crash": {"torn": True}, "process_crash": {"lose_unsynced": False}}
"""The fields of the fault of each hazard."""


class CrashSearch(NamedTuple):
    """The settings of a run that chooses its crash points as it goes."""

    hazards: Mapping[str, Sequence[str]]
    """The kinds of crashes that may hit each host."""
    until_ns: int
    downtimes_ns: Sequence[int] = ()
    """The times from a crash to its restart, from which one is drawn. By default they are short."""


def is_crash_point(fault: Any) -> bool:
    """Return whether a fault is a crash that waits for a file operation."""
    return (
        type(fault) is dict and "crash" in fault and isinstance(fault["crash"], Mapping) and "before" in fault["crash"]
    )


def is_outage(fault: Any) -> bool:
    """Return whether a fault stops a node."""
    return any(kind in fault for kind in ("crash", "wipe", "pause"))


def is_in_handler(fault: Any) -> bool:
    """Return whether a fault is a crash that waits for a handler."""
    fields = fault.get("crash") if type(fault) is dict else None
    return isinstance(fields, Mapping) and ("handler" in fields or "after_write" in fields)


def is_in_first_start(fault: Any) -> bool:
    """Return whether a fault is a crash within the very first start of a node."""
    return is_in_handler(fault) and fault["crash"].get("handler") == FIRST_START


def chosen_restarts(entries: Sequence[tuple[float, Any]]) -> dict[int, int]:
    """Map the index of each crash with the field ``restart`` to the index of that restart."""
    crashes = [(index, fault["crash"]) for index, (_, fault) in enumerate(entries) if is_in_handler(fault)]
    restarts: dict[str, list[int]] = {crash["node"]: [] for _, crash in crashes if "restart" in crash}
    for index, (_, fault) in enumerate(entries if restarts else ()):
        if "recover" in fault and (node := fault["recover"]["node"]) in restarts:
            restarts[node].append(index)
    return {
        index: own[min(bisect(own, index) + crash["restart"], len(own)) - 1]
        for index, crash in crashes
        if "restart" in crash and (own := restarts[crash["node"]]) and own[-1] > index
    }


def _without_handler(fields: Mapping[str, Any]) -> dict[str, Any]:
    if not isinstance(handler := fields.get("handler"), str) or handler.partition(" ")[0] not in HANDLERS:
        allowed = f"one of {', '.join(HANDLERS)}, and optionally the kind of its input, as in 'on_message vote'"
        raise ParameterError("crash.handler", handler, allowed)
    writes = units.count(fields.get("of", MAX_EFFECTS), "crash.of", least=0, most=MAX_EFFECTS)
    units.count(fields.get("after_write"), "crash.after_write", least=-MAX_EFFECTS, most=writes)
    for name, least in ("sent", -MAX_EFFECTS), ("overtaking", 0), ("skip", 0):
        units.count(fields.get(name, 0), f"crash.{name}", least=least, most=MAX_EFFECTS)
    units.count(fields.get("restart", 1), "crash.restart", least=1, most=MAX_EFFECTS)
    return {name: value for name, value in fields.items() if name not in HANDLER_FIELDS and name != "restart"}


def without_point(fault: Any) -> Any:
    """Return a fault in the simulator's form. The fields of a crash point are validated and left out."""
    if is_in_handler(fault):
        return {**fault, "crash": _without_handler(fault["crash"])}
    if not is_crash_point(fault):
        return fault
    fields = fault["crash"]
    for name in "before", "after":
        text = units.text(fields.get(name, "start"), f"crash.{name}")
        if text.partition(" ")[0] not in OPERATIONS and (name, text) != ("after", "start"):
            allowed = f"one of {', '.join(OPERATIONS)}, and optionally a path, as in 'sync data/log'"
            raise ParameterError(f"crash.{name}", text, allowed)
    units.count(fields.get("skip", 0), "crash.skip", least=0, most=2**32 - 1)
    units.count(fields.get("seed", 0), "crash.seed", least=0, most=2**32 - 1)
    return {**fault, "crash": {name: value for name, value in fields.items() if name not in FIELDS}}
