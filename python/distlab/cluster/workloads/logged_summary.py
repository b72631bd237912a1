"""The summary of a request trace, alone or beside that of a model."""

from __future__ import annotations

import math

import numpy as np

from ... import units
from ..._core import nanoseconds
from ...errors import ParameterError, ParameterTypeError
from ...frames import Table
from ...measure.availability import MIN_DEADLINE_NS, Window
from ...measure.caveats import collected
from ...measure.load_summary import LoadSummary, Source, summarize
from ...traffic.trace import RequestTrace
from ...units import Duration
from .workload import Load

_COMPARED = ("throughput", "mean", "p50", "p99")
"""The figures whose difference is relative. That of the availability is in percentage points."""

_COARSE = 0.02
"""The error of a throughput from rounded times that is worth a remark."""

_NO_STATUSES = (
    "The trace has no statuses, so every request counts as a success. Name their column with status= in "
    "RequestTrace.read or from_columns."
)


@collected()  # the table prints the caveats of the model
def summary_of(
    trace: RequestTrace, start: Duration | None, end: Duration | None, against: object, deadline: Duration | None
) -> LoadSummary | Table:
    """Implement :meth:`distlab.RequestTrace.summary`."""
    responses = trace._responses()
    begin, last = 0 if start is None else nanoseconds(start, "start"), int(responses["replied_ns"].max())
    end_ns = None if end is None else nanoseconds(end, "end")
    if end_ns is not None and end_ns <= begin:
        raise ParameterError("end", end, f"a time after the start, {units.seconds(begin):g} s")
    stop_ns = int(responses["called_ns"].max())
    other = _summary_against(against, start, end, deadline, min(end_ns or last, stop_ns))
    deadline_ns = MIN_DEADLINE_NS if deadline is None else nanoseconds(deadline, "deadline")
    if other is not None and other.deadline is not None:  # one comparison has one deadline
        if deadline is not None and units.seconds(deadline_ns) != other.deadline:
            raise ParameterError("deadline", deadline, f"that of the other summary, {other.deadline:g} s, or None")
        deadline_ns = round(other.deadline * units.SECOND)
    source = Source(with_kinds=lambda _: None if trace.kinds is None else {**responses, "kind": np.array(trace.kinds)})
    own = summarize(responses, Window(begin, end_ns, stop_ns, last, deadline_ns), source)
    remarks = [_NO_STATUSES] * (trace._outcomes is None)
    # The log may cover only a part of its first and of its last interval.
    partial = trace._spread * ((begin < trace._spread) + (min(end_ns or last, last) > last - trace._spread))
    if (share := partial / max(min(end_ns or last, last) - begin, 1)) > _COARSE:
        remarks.append(
            f"Its times are rounded to {units.seconds(trace._spread):g} s, so the throughput may be up to "
            f"{min(share, 1):.0%} too low. Give a start and an end within the log."
        )
    own._source_remark = " ".join(remarks)
    if other is None:
        return own
    costs = None if "costs" in trace._doubts else trace.costs
    if costs is not None and not isinstance(against, RequestTrace) and other.mean < 0.9 * own.mean:
        share = costs.mean() * units.SECOND / (responses["replied_ns"] - responses["called_ns"]).mean()
        if share < 0.9:
            remarks.append(
                f"Its latencies are the durations of whole requests, and its costs are only {share:.0%} of them. The "
                "rest, such as waiting in a proxy or the transfer to slow clients, may be missing from the model."
            )
            own._source_remark = " ".join(remarks)
    return _beside(own, other)


def _summary_against(
    against: object, start: Duration | None, end: Duration | None, deadline: Duration | None, last_request_ns: int
) -> LoadSummary | None:
    """Return the summary that a log is compared with. A model must have run up to the last request of the log."""
    if against is None or isinstance(against, LoadSummary):
        return against
    if not isinstance(against, Load | RequestTrace):
        raise ParameterTypeError("against", against, "a Load, its summary, or another RequestTrace")
    if isinstance(against, Load) and (now := against._cluster._now) < (needed := units.seconds(last_request_ns)):
        problem = (
            f"the model has run for {now:g} s, but the log has requests until {needed:g} s, so their figures are of "
            f"different periods. Run it further, or compare a part with summary(end={now:g}, against=...)"
        )
        raise ParameterError("against", against, f"a workload that has run until {needed:g} s", problem)
    summary: LoadSummary = against.summary(start, end, deadline=deadline)
    return summary


def _beside(log: LoadSummary, model: LoadSummary) -> Table:
    differences, texts = [], []
    for name in log:
        if name in _COMPARED and log[name]:
            differences.append(model[name] / log[name] - 1)
            texts.append(f"{differences[-1]:+z.1%}")
        elif name == "availability":
            differences.append(model[name] - log[name])
            texts.append(f"{100 * differences[-1]:+z.1f} points")
        else:
            differences.append(math.nan)
            texts.append("")
    rows = [
        [name, logged, modelled, "" if math.isnan(difference) else text]
        for (name, logged), (_, modelled), difference, text in zip(
            log._rows(), model._rows(), differences, texts, strict=True
        )
    ]
    columns = {
        "figure": list(log),
        "log": list(map(float, log.values())),
        "model": [float(model[name]) for name in log],
    }
    own = {"log": log._remarks(), "model": model._remarks()}
    remarks = [remark for remark in own["log"] if remark in own["model"]]
    remarks += [f"{name}: {remark}" for name in own for remark in own[name] if remark not in remarks]
    return Table.of(columns | {"difference": differences}, [["", "log", "model", "difference"], *rows], remarks)
