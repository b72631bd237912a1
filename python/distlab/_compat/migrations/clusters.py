"""Upgrades the attributes that are saved with the world of a cluster."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from . import Parts, step

_CLIENTS_OF_WORKLOADS = {"shared_memory": "machines", "mutual_exclusion": "nodes", "truetime": "nodes"}
"""The other name that the parameter ``clients`` of ``workload`` had, by protocol."""


def renamed(options: Mapping[str, Any], old: str, new: str) -> dict[str, Any]:
    """Return a copy of a mapping in which one key has another name."""
    return {new if name == old else name: value for name, value in options.items()}


@step("cluster", "0.8.0")
def _rename_scheduled_calls(notes: Parts) -> None:
    def call(verb: str, arguments: tuple[Any, ...]) -> tuple[str, tuple[Any, ...]]:
        if verb == "_call_part":
            return verb, (arguments[0], *call(*arguments[1:]))
        return "script_messages" if verb == "fates" else verb, arguments

    if "agenda" in notes:
        notes["agenda"] = [(time_ns, *call(verb, arguments)) for time_ns, verb, arguments in notes["agenda"]]


@step("cluster", "0.8.0")
def _rename_clients_of_fault_workloads(notes: Parts) -> None:
    for protocol, own in [(notes.get("system"), notes), *notes.get("_saved_parts", {}).values()]:
        old, load = _CLIENTS_OF_WORKLOADS.get(protocol), getattr(own.get("tolerance"), "load", None)
        if old and load and old in load:
            own["tolerance"] = replace(own["tolerance"], load=renamed(load, old, "clients"))


@step("Job", "0.8.0")
def _rename_tries_in_the_code_of_a_job(parts: Parts) -> None:
    name, arguments, options = parts["_given"]
    parts["_given"] = name, arguments, renamed(options, "attempts", "tries")
