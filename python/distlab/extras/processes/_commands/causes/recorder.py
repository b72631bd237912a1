"""Applies a trial to the tracer and to Go's runtime, and joins the switches that both have made."""

from __future__ import annotations

from typing import Any

from ..... import _core
from .go_switches import SwitchFile
from .source_lines import located, native_frames
from .switches import MAX_DESCRIBED, Recording, Switch, Trial

SECONDS_PER_RUN = 0.01
SECONDS_PER_STOP = 30e-6


def tracer_options(trial: Trial | None) -> dict[str, Any]:
    """Return the keyword arguments of ``TracedCommand`` for a trial."""
    if trial is None or trial.only is None:
        return {"record": trial is not None}
    return {"record": True, "only": [switch.id for switch in trial.only if isinstance(switch.id, tuple)]}


def recording_of(command: _core.TracedCommand, file: SwitchFile, trial: Trial) -> Recording:
    """Return the switches of a run that has ended."""
    go, made = file.recording(), command.switches()
    calls, computed_ns = command.work()
    work = SECONDS_PER_RUN + SECONDS_PER_STOP * (calls + len(made)) + computed_ns / 1e9 + go.work
    if go.switches is None:
        return Recording(None, [], work)
    switches = [
        Switch(fields["id"], (fields["kind"], fields["place"], *fields["frames"]), fields["kind"] == "pause")
        for fields in made
    ]
    first = max(0, len(made) + len(go.switches) - MAX_DESCRIBED)
    shown = [fields for fields in made[:first] if fields["kind"] == "pause"][-MAX_DESCRIBED:] + made[first:]
    return Recording(switches + go.switches, [*map(_step, shown), *go.steps] if trial.describes else [], work)


def paused_ns(command: _core.TracedCommand) -> int:
    """Return the total length of the tracer's pauses."""
    return sum(fields["pause_ns"] for fields in command.switches())


def located_threads(command: _core.TracedCommand) -> tuple[str, ...]:
    """Return a line for each thread, with what it waits for and where."""
    pairs = zip(command.threads(), command.places(), strict=True)
    return tuple(line + located(native_frames(frames)) for line, (_, frames) in pairs)


def _step(fields: dict[str, Any]) -> str:
    thread, place = f"thread {fields['thread']}", fields["place"] + located(native_frames(fields["frames"]))
    if fields["kind"] == "pause":
        return f"{thread} is paused for {fields['pause_ns'] / 1e6:.1f} ms in {place}"
    if fields["kind"] == "preempt":
        return f"{thread} is preempted by thread {fields['to']} in {place}"
    return f"thread {fields['to']} runs early, when {thread} is in {place}"
