"""The result of shrinking a failure, and its lines in the report."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Literal

from ....._support._tables import counted

Stop = Literal["limit", "interrupted", "not repeatable", "too many switches", "changes files"]


@dataclass(frozen=True)
class Cause:
    """The switches and pauses with which a seed still fails. :class:`CommandRuns` describes the fields."""

    switches: int | None = None
    pauses: int = 0
    steps: tuple[str, ...] = ()
    stopped: Stop | None = None
    runs: int = 0
    output: str = field(default="", repr=False)
    original: int = 0
    """The number of switches and pauses before shrinking."""
    without_pauses: str = ""
    """The outcome of the seed without pauses, if it does not fail in the same way then."""
    is_thorough: bool = False

    def lines(self) -> list[str]:
        """Return the lines of the report."""
        if self.stopped == "changes files":
            return ["cause: add --shrink to search for it, which repeats this seed's changes to files many times"]
        lines = [] if self.switches is None else self._remaining(self.switches)
        if self.without_pauses:
            ending = "passes" if self.without_pauses == "passed" else "ends differently"
            # In a run that is not fully shrunk, the pause may only have shifted a race.
            needed = "" if self.stopped and self.switches != 0 else "It needed a pause, as on a loaded machine. "
            lines.append(f"{needed}Without pauses (--max-pause 0), this seed {ending}.")
        if self.stopped:
            reason = {
                "limit": "it reached its limit" + ("" if self.is_thorough else ", which --shrink raises"),
                "interrupted": "it was interrupted",
                "not repeatable": "the same schedule gave another result",
                "too many switches": "the run has too many switches; select fewer tests",
            }[self.stopped]
            lines.append(f"Shrinking stopped after {counted(self.runs, 'run', 'runs')}: {reason}.")
        return lines

    def _remaining(self, switches: int) -> list[str]:
        if not switches + self.pauses:
            return ["cause: it needs no seeded switch or pause, and fails in the same way without them"]
        counts = (switches, "switch", "switches"), (self.pauses, "pause", "pauses")
        remaining = " and ".join(counted(*count) for count in counts if count[0])
        if not self.steps:
            return [f"cause: not found among the remaining {remaining}"]
        title = f"cause: it fails in the same way with {remaining}"
        if switches + self.pauses < self.original:
            title += f" (shrunk from {self.original:,})"
        omitted = switches + self.pauses - len(self.steps)
        earlier = [f"({counted(omitted, 'switch is', 'switches are')} not shown)"] if omitted else []
        return [title, *(f"  {step}" for step in (*earlier, *self.steps))]
