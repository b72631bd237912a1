"""Recovers the verdict behind the results of a workload, which name the blamed operations but have no cycle."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

import numpy as np

from ...checkers.history import History
from ...checkers.verdict import Verdict
from ...errors import DistlabError
from ...errors.vacuous import quietly

MAX_OPERATIONS, TIME_LIMIT = 200_000, 5.0
"""The length of a history up to which it is checked again, and the wall-clock time for that, in seconds."""


def workload_verdict(results: Mapping[str, Any], load: Callable[[], History]) -> Verdict | None:
    """Check the history that ``load`` returns against the model that the workload found violated.

    Returns None if there is no such model, or if the verdict is about other operations than the results. That can
    happen because workloads also interpret error codes, and tolerate some anomalies.
    """
    figures, blamed = results.get("workload", {}), results.get("blamed", ())
    models = ["linearizable"] if figures.get("name") == "lin-kv" and figures.get("failures") else figures.get("not")
    if not models or not blamed or results.get("stats", {}).get("count", 0) > MAX_OPERATIONS:
        return None
    try:
        history = load()
        if models == ["linearizable"]:  # several keys may fail, and the results describe the first
            described = next((row for row in blamed if [history[row].key] == figures["failures"][:1]), blamed[0])
            keys = history.native.numbers()["key"]
            history = history._without_reads(np.asarray(keys != keys[described]))
        with quietly():
            verdict = history.check(models[0], time_limit=TIME_LIMIT)
    except DistlabError:
        return None
    named = {*verdict.culprits[:1], *(edge[0] for edge in verdict.edges)}
    return verdict if named and named <= set(blamed) else None
