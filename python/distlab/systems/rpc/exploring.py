"""Defaults that make model checking of an RPC cluster meaningful and finite."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import replace
from typing import Any, cast

from ..._core import World, decode, machine_class
from ...exploring.exploration import Budget
from ...mapreduce.functions import required_arguments
from ...units import canonical
from .service import Service, methods

__all__ = ["ends", "example", "has_calls"]

_LIMITS = ("max_depth", "max_states", "time_limit")


def has_calls(world: World) -> bool:
    """Return whether any call is open or about to be submitted, or any message is in flight."""
    if any(it["kind"] in ("call", "message") for it in world.pending(False)):
        return True
    states = [world.state(name, {"state": {"rpc": {"caller": {"open": True}}}})[0] for name in world.names]
    return any(state["rpc"]["caller"]["open"] for state in states if state)


def example(service: Mapping[str, Any]) -> list[Any] | None:
    """Return a sample call of a custom service with integer arguments, preferably one with an effect; or None."""
    kind = cast("type[Service] | None", machine_class(service["kind"]))
    if kind is None:
        return None
    found = None
    for name in methods(kind):
        instance = object.__new__(kind)
        vars(instance).update(decode(service["state"]))
        before, arguments = dict(vars(instance)), [1] * required_arguments(getattr(instance, name))
        end, _ = instance.__apply__([name, json.dumps(arguments), "[]"])
        call = [f"{service['name']}.{name}", *arguments]
        if end == "asks" or (end == "done" and vars(instance) != before):
            return call
        found = found or (call if end == "done" else None)
    return found


def ends(options: Mapping[str, Any]) -> dict[str, Any]:
    """Return the exploration's options, limited to one timer expiry unless something else bounds the search."""
    faults = options.get("faults") or Budget()
    strategy = canonical(options.get("strategy"), ("walks",))
    is_limited = any(options.get(it) is not None for it in _LIMITS) or strategy == "walks"
    if is_limited or not isinstance(faults, Budget) or faults.timeouts is not None:
        return dict(options)
    return {**options, "faults": replace(faults, timeouts=1)}
