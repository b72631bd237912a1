"""Explains why a repeated run differs from the original, by naming the first event that differs."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import zip_longest
from typing import Any

from ... import units
from .command_differences import causes, first_difference
from .replaying import LoggedWorld, WorldLog

__all__ = ["complete_trace", "explain", "explain_commands"]

CAUSES = (
    "The usual cause is a set of objects that hash by their address: use a list or a dict, or define __hash__. Others "
    "are state that outlives a cluster (globals, closures, arguments of execute), and time or randomness of C code"
)


def explain(log: WorldLog, original: Any) -> str:
    """Describe the first difference between a run and its repetition.

    Parameters
    ----------
    log : WorldLog
        The log of a run that did not repeat.
    original : dict or None
        The columns of the original's trace, if that is complete. Otherwise two repetitions are compared.
    """
    log = log.at_trace_level("full")
    repeated, index = _traced(log)
    if original is not None:
        found = _first_difference(original, repeated, ("the original", "the repetition"))
    else:
        found = _first_difference(repeated, _traced(log)[0], ("one repetition", "another"))
    if found is None and index is not None:
        begin_ns = log.entries[index - 1].end.now_ns if index else 0
        found = (
            f"the first event that differs is between t = {units.seconds(begin_ns):.9g} s and "
            f't = {units.seconds(log.entries[index].end.now_ns):.9g} s; create the cluster with trace="full" to see it'
        )
    return f"the same calls gave a different run{'' if found is None else f': {found}'}. {CAUSES}"


def explain_commands(original: LoggedWorld, repeated: LoggedWorld) -> str | None:
    """Describe the first byte or log line of a command that differs in a repetition, if there is one."""
    until_ns, is_whole = min(original.now, repeated.now), original.position == repeated.position
    found = first_difference(original.site, repeated.site, until_ns, is_whole=is_whole)
    return found and f"the same calls gave a different run: {found}. {causes(original.site, repeated.site)}"


def complete_trace(world: LoggedWorld, log: WorldLog) -> Any:
    """Return the columns of a world's trace if it has every event of the run, and otherwise None."""
    if log.settings["trace"] != "full" or log.at_trace_level("full").entries != log.entries:
        return None
    return world.trace()


def _traced(log: WorldLog) -> tuple[Any, int | None]:
    """Repeat a run. Return its trace, and the index of the first entry that ended elsewhere."""
    world, index = log.replay()
    try:
        return world.trace(), index
    finally:
        world.site.close()


def _first_difference(one: Any, other: Any, names: tuple[str, str]) -> str | None:
    """Describe the first row in which two traces differ."""
    if one["dropped"] or other["dropped"]:
        return None
    for number, rows in enumerate(zip_longest(_rows(one), _rows(other), fillvalue="nothing")):
        if rows[0] != rows[1]:
            return f"the first event that differs is row {number} of the trace, " + " and ".join(
                f"in {name} {row}" for name, row in zip(names, rows, strict=True)
            )
    return None


def _rows(trace: Any) -> Iterator[str]:
    """Yield a description of each row of a trace."""
    names = trace["nodes"]
    for time_ns, kind, node, peer, label in zip(
        *(trace[it].tolist() for it in ("time_ns", "kind", "node", "peer", "label")), strict=True
    ):
        at = f" at {names[node]!r}" if 0 <= node < len(names) else ""
        other = f" with peer {names[peer]!r}" if 0 <= peer < len(names) else ""
        yield f"{trace['kinds'][kind]} {trace['labels'][label]!r}{at}{other} at t = {units.seconds(time_ns):.9f} s"
