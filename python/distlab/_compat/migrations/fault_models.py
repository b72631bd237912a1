"""Removes the fault models that constructors derived, which were saved like those that users had set.

A file does not say which of the two it has. A fault model counts as derived if the constructor of the saving version
would have given it. Any other one is kept.
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from dataclasses import replace
from typing import Any

from ...cluster.base import _class_of_protocol, tolerance_on_loading
from ...cluster.faults.tolerance import Tolerance
from . import Parts, is_up_to, step
from .clusters import Member, members

_FIXED_RECOVERY_TIMES = {"pbft": "10min", "concurrency_control": "5min"}
"""The value of ``heals`` that up to 0.4.0 did not grow with the timeouts, by protocol."""


@step("fault models", "0.8.0")
def _remove_derived_models(notes: Parts) -> None:
    for member in members(notes):
        if member.protocol in ("", "system"):  # their constructors derive none
            continue
        stored = member.notes.pop("tolerance", None)
        try:
            derived = tolerance_on_loading(member.protocol, member.notes)
        except (KeyError, TypeError):  # only the nodes had a setting that it needs, and all of them were down
            member.notes["tolerance"] = stored or _class_of_protocol(member.protocol).tolerance
            continue
        if stored and not any(_are_alike(stored, model) for model in _earlier(derived, member, notes["version"])):
            member.notes["tolerance"] = stored


def _earlier(derived: Tolerance, member: Member, version: str) -> Iterator[Tolerance]:
    """Yield the fault models that a version may have derived in place of today's."""
    settings = member.notes["_settings"] if member.protocol == "load_balancer" else None
    if settings and settings.proxy:
        derived = _with_audits(derived, settings)
    if member.protocol == "paxos":  # the number of crashes did not follow the quorums
        derived = replace(derived, most_down=None)
    if is_up_to(version, "0.2.0"):
        derived = replace(derived, hazards=tuple(hazard for hazard in derived.hazards if hazard != "delay"))
        yield replace(derived, heals=_class_of_protocol(member.protocol).tolerance.heals)
    yield derived
    if not isinstance(derived.heals, float):  # it is not computed
        return
    if is_up_to(version, "0.4.0") and member.protocol in _FIXED_RECOVERY_TIMES:
        yield replace(derived, heals=_FIXED_RECOVERY_TIMES[member.protocol])
    if is_up_to(version, "0.7.0") and settings and settings.proxy:  # it left out TCP's longest timeout
        yield replace(derived, heals=derived.heals - 120 if derived.heals > 180 else "60s")


def _with_audits(derived: Tolerance, settings: Any) -> Tolerance:
    """Return the fault model of a preset that found lost requests by audits, and gave up a handshake after 127 s."""
    usual = _class_of_protocol("load_balancer").tolerance.hazards
    hazards = tuple(hazard for hazard in usual if hazard != "duplicates" or hazard in derived.hazards)
    if settings.proxy.to_data()["connect_timeout"] or not isinstance(derived.heals, float):
        return replace(derived, hazards=hazards)
    tries = (settings.retry and settings.retry.tries) or 1
    forwards = 1 + (settings.redispatch.to_data()["retries"] if settings.redispatch else 0)
    return replace(derived, hazards=hazards, heals=derived.heals - 4 * tries * forwards)


def _are_alike(stored: Tolerance, derived: Tolerance) -> bool:
    """Return whether two fault models are equal, apart from the rounding of a computed recovery time."""
    if isinstance(stored.heals, float) and isinstance(derived.heals, float):
        return math.isclose(stored.heals, derived.heals) and stored == replace(derived, heals=stored.heals)
    return stored == derived
