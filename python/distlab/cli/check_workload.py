"""Checks a recorded history with the checker of one of the workloads of ``distlab test``."""

from __future__ import annotations

import json
import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np

from .. import units
from .._core import Router
from ..checkers import _history_text as texts
from ..checkers.history import History
from ..errors import HistoryError
from ..extras.processes.workload import WORKLOADS
from ..widgets._pages import page
from ..widgets._pages.charts import latency_chart
from ..widgets._pages.counterexample import counterexample
from ..widgets._pages.operations import MAX_BLAMED, Entry, Operations, history_table
from .history_files import Source
from .report.workload_verdict import workload_verdict
from .status import Status

WITHOUT_MODEL = ("echo", "unique-ids", "kafka")
"""The workloads that no consistency model describes."""

_FUNCTION = re.compile(r'(?::f\s+:|"f"\s*:\s*"|\t:(?:invoke|ok)\t:)([\w-]+)')
_KAFKA_ACCESS = re.compile(r'\[\s*\[\s*[:"](send|poll)\b')
_REGISTER_ERROR = re.compile(r'"error 2[02]:|[:"](key-does-not-exist|precondition-failed)\b')
_FINAL_MARK = re.compile(r'final\?"?:?\s*true')
_JSON_TOKEN = re.compile(r'"(?:[^"\\]|\\.)*+"|:|null')


@dataclass(frozen=True)
class StoredTest:
    """The folder of a test. ``results`` is its ``results.json``, which only distlab writes."""

    workload: str | None
    results: dict[str, Any]

    @classmethod
    def of(cls, history: Path | None) -> StoredTest:
        """Describe the test that a file is the history of. Any other file has no workload and no results."""
        if history is None or history.name not in ("history.edn", "history.txt"):
            return cls(None, {})
        folder, results = history.resolve().parent, {}
        with suppress(OSError, ValueError, RecursionError):
            results = json.loads((folder / "results.json").read_bytes())
        if not isinstance(results, dict) or not isinstance(results.get("workload", {}), dict):
            results = {}
        if (test := cls(None, results)).has_servers:
            return test
        names = [results.get("workload", {}).get("name")]
        if results or (folder / "results.edn").exists():
            names.append(folder.parent.name)
        return cls(next((name for name in names if name in WORKLOADS), None), results)

    @property
    def has_servers(self) -> bool:
        """Whether this is a test of ``--server``, which is checked against models and not as a workload."""
        return "server" in self.results

    @property
    def models(self) -> list[str]:
        """The isolation levels that the test checked, if they are known."""
        models = self.results.get("workload", {}).get("models")
        return [str(model) for model in models] if isinstance(models, list) else []


def evident_workloads(source: Source) -> tuple[str, ...]:
    """Return the workload of a log if its operations leave no doubt, or two of which its values fit at most one.

    Examples
    --------
    >>> [evident_workloads(Source("h", "{:type :ok, :f :%s}" % it, "edn")) for it in ("generate", "read")]
    [('unique-ids',), ()]
    """
    text = source.text
    if source.format in ("text", "csv") or ":distlab" in text:  # the export of a simulated cluster
        return ()
    functions = set(_FUNCTION.findall(text))
    if functions & {"send", "poll", "txn"} and _KAFKA_ACCESS.search(text):
        return ("kafka",)
    for function, workload in (("echo", "echo"), ("generate", "unique-ids"), ("broadcast", "broadcast")):
        if function in functions:
            return (workload,)
    if "add" in functions and _FINAL_MARK.search(text):
        return "pn-counter", "g-set"
    return ("lin-kv",) if functions & {"write", "cas"} and _REGISTER_ERROR.search(text) else ()


def check_workload(
    source: Source, workload: str, test: StoredTest, models: Sequence[str], *, lenient: bool, partial: bool
) -> dict[str, Any]:
    """Return the results of a workload's checker, as in ``results.json``, with the operations of the history."""
    options: dict[str, Any] = {"workload": workload, "strict": not lenient, "partial": partial}
    if workload.startswith("txn-") and (models := models or test.models):
        options["consistency_models"] = list(models)
    with source.naming_errors():
        is_whole_test = test.workload is not None and (not test.results or "stats" in test.results)
        results: dict[str, Any] = json.loads(Router.check_log(options, _edn(source), is_whole_test, bool(test.results)))
    return results


def _edn(source: Source) -> str:
    """Return a log as EDN. JSON is converted in place, so that errors keep their lines and columns."""
    if source.format == "edn":
        return texts.without_colors(source.text)
    if source.format == "json" and all("kind" not in event for _, event in texts.objects(source.text)):
        return _JSON_TOKEN.sub(lambda token: {":": " ", "null": "nil "}.get(token[0], token[0]), source.text)
    raise HistoryError("history", problem="a workload needs a log of events, with a process, type, f and value each")


def _history(log: Source, processes: list[str]) -> History:
    """Parse a log as a history whose processes have the names that the workload's checker gave them."""
    history = log.history(initial=None, nil=None, keyed=None)
    if len(history) != len(processes):
        raise HistoryError("history", problem="the workload's checker has read other operations")
    return History(history._parts()["columns"] | {"process": processes})


def write_workload_report(results: dict[str, Any], log: Source, path: Path, *, source: str, command: str) -> None:
    """Write the results of :func:`check_workload` as one HTML file."""
    rows, blamed = results["operations"], results["blamed"]
    unit = units.SECOND if results["has-times"] else 1
    status, invoked, completed = (np.array([row[column] for row in rows], np.float64) for column in (3, 4, 5))

    def describe(number: int) -> Entry:
        process, request, response = rows[number][:3]
        return Entry(f"{process.partition('/')[0]}#{number}", process, request, response, request)

    operations = Operations(invoked / unit, completed / unit, status.astype(np.uint8), describe, results["has-times"])
    evidence = operations.entries(blamed[:MAX_BLAMED])
    verdict = workload_verdict(results, lambda: _history(log, [row[0] for row in rows]))
    sections = {
        "Warnings": page.bullets(results["warnings"]),
        "Counterexample": counterexample(operations, verdict, blamed),
    }
    if operations.has_times:
        sections["Latency"] = latency_chart(operations, blamed=blamed)
    sections["History"] = history_table(operations, operations.around(max(evidence, default=None)), blamed, source)
    outcome = Status.of(results["valid"]).outcome
    text = page.outcome_text(outcome)
    banner = page.banner(outcome, f"{results['workload']['name']}: {text}", results["reason"])
    page.write_page(path, f"distlab check {source}: {text}", page.join(banner, page.repeat_command(command)), sections)
