"""Assembles the report of ``distlab check``."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np

from . import page
from .charts import interval_chart, latency_chart
from .operations import MAX_BLAMED, Entry, Operations, history_table, operation_table
from .page import Html, Outcome, join, note, row, table, tag

if TYPE_CHECKING:
    from ...checkers.history import History
    from ...checkers.verdict import Verdict


def outcome_of(*verdicts: Verdict) -> Outcome:
    """Combine verdicts: invalid if one fails, and valid only if all hold and had something to check."""
    if any(it.ok is False for it in verdicts):
        return "invalid"
    return "valid" if verdicts and all(it.ok and not it.vacuous for it in verdicts) else "unknown"


def explain(verdict: Verdict) -> tuple[str, str]:
    """Return the headline of a verdict, and its reason."""
    headline = f"{verdict.model}: {outcome_of(verdict)}"
    if verdict.vacuous:
        return headline, f"nothing to check: {verdict.vacuous}"
    if verdict.ok is None:
        return headline, verdict.reason or "the checker gave up (see --time-limit, --states and --memory)"
    return headline + (f" ({verdict.anomaly})" if verdict.anomaly else ""), verdict.reason


def write_check_report(
    history: History,
    verdicts: Sequence[Verdict],
    path: str | Path,
    *,
    source: str,
    command: str,
    warnings: Sequence[str] = (),
) -> None:
    """Write the verdicts on a history as one HTML file.

    Parameters
    ----------
    history : History
        The history that was checked.
    verdicts : sequence of Verdict
        A verdict for each model.
    path : str or Path
        The file to write.
    source, command : str
        The name of the history's file, and the command line that repeats the check.
    warnings : sequence of str
        Warnings from reading and checking.
    """
    operations = _operations(history)
    failed = [it for it in verdicts if it.ok is False]
    blamed = list(dict.fromkeys(number for it in failed for number in it.culprits or it.rows))
    counts = history.counts()
    checks = (row((it.model, outcome_of(it), it.algorithm, f"{it.states:,}")) for it in verdicts)
    sections = {
        "Warnings": page.bullets(warnings),
        "Counterexample": join(*(_counterexample(operations, it) for it in failed)),
        "Statistics": join(
            table(("operations", *counts), [row(f"{it:,}" for it in (len(history), *counts.values()))]),
            table(("model", "verdict", "algorithm", "states"), checks),
        ),
        "Latency": latency_chart(operations, blamed=blamed) if operations.has_times else Html(),
        "History": history_table(operations, operations.around(blamed[0] if blamed else None), blamed, source),
    }
    summary = join(*(page.banner(outcome_of(it), *explain(it)) for it in verdicts), page.repeat_command(command))
    page.write_page(path, f"distlab check {source}: {outcome_of(*verdicts)}", summary, sections)


def _operations(history: History) -> Operations:
    """Return the operations of a history. Times that are negative or dates are counted from the first invocation."""

    def describe(number: int) -> Entry:
        op = history[number]
        given = ", ".join(repr(it) for it in (op.key, op.argument) if it is not None)
        has_result = op.result is not None or (op.kind == "read" and op.status == "ok")
        name, response = str(history.native.name(number)), repr(op.result) if has_result else ""
        return Entry(name, op.process, f"{op.kind}({given})", response, history.describe(number))

    columns = history.columns
    invoked, completed = (np.asarray(columns[it], np.float64) for it in ("invoked", "completed"))
    first = float(invoked.min()) if len(history) else 0.0
    origin = 0.0 if 0 <= first < 1e6 else first
    times = np.concatenate([invoked, completed[np.isfinite(completed)]])
    # Without times in the file, the readers number the events. Integer times have no known unit either.
    has_times = bool((times != np.rint(times)).any())
    order = (columns["invoked_index"], columns["completed_index"]) if "invoked_index" in columns else None
    return Operations(invoked - origin, completed - origin, columns["status"], describe, has_times, order)


def _counterexample(operations: Operations, verdict: Verdict) -> Html:
    numbers = list(dict.fromkeys((*verdict.culprits, *verdict.rows)))
    if not numbers:
        return Html()
    entries, culprits = operations.entries(numbers[:MAX_BLAMED]), set(verdict.culprits)
    text = "The operations involved in the violation are marked in red."
    if len(entries) < len(numbers):
        text += f" Only {len(entries)} of the {len(numbers):,} operations of the counterexample are shown."
    edges = [f"{verdict._name(a)} → {verdict._name(b)} ({kind}): {why}" for a, b, kind, why in verdict.edges]
    return join(
        tag("h3", verdict.model),
        note(text),
        interval_chart(operations, entries, culprits),
        operation_table(operations, entries, culprits),
        join(tag("p", "The dependency cycle:"), page.bullets(edges)) if edges else Html(),
    )
