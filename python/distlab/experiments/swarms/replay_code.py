"""Writes the replay of a swarm's failure. That of hosts calls the user's ``make``, since programs are not data."""

from __future__ import annotations

import ast
import linecache
import sys
import traceback
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import numpy as np

from ... import units
from ..._usercode.syntax import parse
from ...cluster.replay.journal import RunRecord
from ...cluster.replay.source import Source, is_complete
from .fault_run import repair_time
from .run import Outcome

__all__ = ["replay_of", "with_check_in_finally"]


def replay_of(outcome: Outcome) -> str:
    """Return the first complete form of the code that repeats a failed run, or else the first incomplete one."""
    incomplete = []
    for code in _candidates(outcome):
        if is_complete(code):
            return code if outcome.unchecked is None else with_check_in_finally(code)
        incomplete.append(code)
    return incomplete[0]


def with_check_in_finally(code: str) -> str:
    """Let the check in a program's last line run even if ``endure`` has no verdict, which a failure overrules."""
    before, found, rest = code.rpartition("\ndl.endure(cluster")
    *run, check = (found + rest).strip().splitlines()
    if not (found and run):
        return code
    return "\n".join([before, "try:", *(f"    {line}" for line in run), "finally:", f"    {check}", ""])


def _candidates(outcome: Outcome) -> Iterator[str]:
    record = outcome.unchecked or outcome.cluster._run_record()
    if needs_make := outcome.cluster._harness.shares_objects:
        with suppress(RecursionError):  # make refers to a value that contains itself
            yield _calling_make(outcome, record, Source())
    yield record.replay_then(_check_statement(outcome), outcome.run.check)
    if needs_make and (script := _importable_script()) is not None:
        with suppress(RecursionError):
            yield _calling_make(outcome, record, Source(script))


def _check_statement(outcome: Outcome) -> str:
    """Return the statement that repeats the caller's check if that has failed, with ``{}`` for the check."""
    if outcome.unchecked is None:
        return ""
    if isinstance(outcome.result, bool | np.bool_):
        return "assert {}(cluster)"
    return "{}(cluster)" + ("" if outcome.result is None else ".raise_if_bad()")


def _calling_make(outcome: Outcome, record: RunRecord, source: Source) -> str:
    run = outcome.run
    options: dict[str, object] = {"until": units.seconds(repair_time(outcome.plan, run.healed))}
    options |= {"eventually": run.eventually} if run.eventually else {}
    arguments = source.arguments(
        [outcome.plan], options | ({} if run.invariants is True else {"invariants": run.invariants})
    )
    check = [statement.format(source.code(run.check))] if (statement := _check_statement(outcome)) else []
    creation = record.creation(source, f"{source.named(run.make, 'make')}({outcome.seed})")
    source.include_patches_of(record.made)
    return source.program([*record.kind._replay_remarks(), creation, f"dl.endure(cluster, {arguments})", *check])


def _importable_script() -> Path | None:
    """Return the main script if it is running below ``if __name__ == "__main__":``, which an import would skip."""
    main = sys.modules["__main__"]
    path = Path(getattr(main, "__file__", None) or "")
    if path.suffix != ".py" or not path.stem.isidentifier() or path.stem in sys.modules or main.__package__:
        return None
    lines = [line for frame, line in traceback.walk_stack(sys._getframe()) if frame.f_globals is vars(main)]
    with suppress(SyntaxError):  # the file has been edited since it was started
        for statement in parse("".join(linecache.getlines(str(path)))).body:
            is_guard = isinstance(statement, ast.If) and ast.unparse(statement.test) == "__name__ == '__main__'"
            if is_guard and lines and statement.lineno <= lines[-1] <= statement.end_lineno:
                return path.resolve()
    return None
