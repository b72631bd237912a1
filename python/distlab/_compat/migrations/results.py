"""Upgrades pickled results and settings."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping
from dataclasses import replace

from ...cluster.network import Disk, Network
from ...cluster.workloads.workload import Workload
from ...frames import Columns
from ...measure.caveats import Caveat
from ...measure.latency_caveats import bound_caveat
from ...measure.warm_up import unsteady_caveat
from .._saved import _ITEMS
from . import Parts, step
from .clusters import renamed


@step("Trace", "0.1.0")
def _wrap_columns(parts: Parts) -> None:
    parts["columns"] = Columns(parts["columns"])


@step("History", "0.8.0")
def _add_sources_of_a_history(parts: Parts) -> None:
    for name in ("questions", "requested", "schedule", "untimed", "headings"):
        parts.setdefault(name, None)


@step("Verdict", "0.8.0")
def _take_back_a_doubtful_verdict(parts: Parts) -> None:
    parts.pop("_needs_initial_state", None)
    if parts.get("vacuous"):
        parts["ok"] = None


@step("Cut", "0.8.0")
def _take_back_a_vacuous_cut(parts: Parts) -> None:
    if parts.get("vacuous"):
        parts["consistent"] = None


@step("Exploration", "0.8.0")
def _take_back_a_vacuous_exploration(parts: Parts) -> None:
    if vacuous := parts.get("vacuous"):
        parts["reasons"] = (vacuous,)
        parts["properties"] = tuple(
            result._replace(outcome="unknown") if result.outcome == "holds" else result
            for result in parts["properties"]
        )


@step("Swarm", "0.8.0")
def _doubt_a_vacuous_swarm(parts: Parts) -> None:
    parts["doubts"] = [parts["vacuous"]] if parts.get("vacuous") else []


@step("LoadSummary", "0.7.0")
def _replace_flags_by_caveats(parts: Parts) -> None:
    if caveats := tuple(_caveats_of_flags(parts, parts[_ITEMS])):
        parts.update(_caveats=caveats, _scope=True)


def _caveats_of_flags(flags: Parts, entries: Mapping[str, float]) -> Iterator[Caveat]:
    """Remove the flags of a summary, and yield the caveats that they stand for."""
    for name in ("_late_end", "_hidden_outage", "_mean_of_successes"):
        flags.pop(name, None)
    if figures := flags.pop("_lower_bounds", ()):
        yield bound_caveat(figures, entries["unanswered"], entries["requests"])
    if flags.get("_steady_remark", "").startswith(prefix := "No steady state: "):
        yield unsteady_caveat(("latency",), flags.pop("_steady_remark").removeprefix(prefix).removesuffix("."))


@step("PolicyComparison", "0.8.0")
def _mark_uncertainty_as_unknown(parts: Parts) -> None:
    for name in ("intervals", "is_steady", "rates"):
        parts[name] = parts.get(name) or None


@step("PolicyComparison", "0.8.0")
def _gather_quantities(parts: Parts) -> None:
    parts["_values"] = {name: parts.pop(name) for name in ("mean", "p50", "p99", "failed")}


@step("Interleaving", "0.8.0")
def _describe_again_with_output(parts: Parts) -> None:
    if len(parts.get("_described", ())) == 2:
        del parts["_described"]


@step("Threads", "0.8.0")
def _derive_times_of_tasks(parts: Parts) -> None:
    if "turnaround" not in parts:  # all tasks arrived at 0; their waits for devices were not kept
        starts = {run.task: run.start for run in reversed(parts["runs"])}
        response = {task: starts.get(task, math.nan) for task in parts["finish"]}
        parts.update(turnaround=dict(parts["finish"]), response=response, waiting=None)


@step("RoundTrips", "0.8.0")
def _remove_the_derived_timeout(parts: Parts) -> None:
    parts.pop("_timeout", None)


@step("Hardware", "0.8.0")
def _rename_options_of_map_reduce(parts: Parts) -> None:
    if "_options" in parts:  # the hardware of other systems has a class of the same name
        parts["_options"] = renamed(renamed(parts["_options"], "machines", "nodes"), "retry", "timeout")


@step("Hardware", "0.8.0")
def _keep_the_reordering_of_links(parts: Parts) -> None:
    if (network := parts.get("network")) is not None and network.fifo is None:
        parts["network"] = replace(network, fifo=False)


@step("Job", "0.8.0")
def _rename_tries_in_the_code_of_a_job(parts: Parts) -> None:
    name, arguments, options = parts["_given"]
    parts["_given"] = name, arguments, renamed(options, "attempts", "tries")


@step("Workload", "0.8.0")
def _leave_unused_reads_unstated(parts: Parts) -> None:
    has_kinds = (trace := parts.get("trace")) is not None and trace._distinct("kinds")
    if parts["reads"] == 0.5 and (parts["mix"] is not None or has_kinds):
        parts["reads"] = Workload.reads


@step("Plan", "0.8.0")
def _name_the_hardware_of_a_plan(parts: Parts) -> None:
    parts["_hardware"] = "ideal"


@step("Network", "0.8.0")
def _leave_defaults_of_a_network_unstated(parts: Parts) -> None:
    parts.update(unstated(parts, Network._IDEAL))


@step("Disk", "0.8.0")
def _leave_defaults_of_a_disk_unstated(parts: Parts) -> None:
    parts.update(unstated(parts, Disk._IDEAL))


def unstated(fields: Mapping[str, object], defaults: Mapping[str, object]) -> dict[str, None]:
    """Return None for each field that has its default. A stated sync time of 0 was an integer."""
    same_types = (name for name, default in defaults.items() if type(fields.get(name)) is type(default))
    return {name: None for name in same_types if fields[name] == defaults[name]}
