"""Validates the parts of a system, and finds the parts that each of them may call."""

from __future__ import annotations

import graphlib
import re
from collections.abc import Callable, Mapping
from dataclasses import replace
from types import SimpleNamespace
from typing import Any, NamedTuple

import numpy as np

from ... import units
from ..._support._rules import Arguments, Rule, Rules
from ...cluster import Cluster
from ...cluster.faults.tolerance import Tolerance
from ...cluster.faults.watching import watching
from ...cluster.hardware import Machine, hardware_of, machine_of, name_of, service_over, stated
from ...cluster.network import Disk, Network
from ...cluster.wiring import WILDCARD
from ...errors import ParameterError, ParameterTypeError
from ...errors.vacuous import quietly
from ..load_balancer import LoadBalancer
from ..load_balancer.rules import DEADLINE_RULES
from ..load_balancer.settings import listing

MAX_PARTS = 1_000

MAX_GUESTS = 20_000
"""The most clients through which parts call each other: each calling node has one for each part that it may call."""

_PARTS = "a LoadBalancer, a store that takes reads and writes of keys, or a Cluster.of nodes in Python"
_CONTEXT = ("deadline", "priority")
_OF_THE_SYSTEM = ("seed", "network", "trace", "manual", "limits")


class Description(NamedTuple):
    """The class and the arguments of a part, and what it calls."""

    kind: type[Cluster]
    arguments: tuple[Any, ...]
    options: dict[str, Any]
    tolerance: Tolerance | None
    """The fault model of the object, if the user has set one."""
    backends: tuple[str, ...]
    """The parts that ``backend=`` names."""
    has_logic: bool
    """Whether users' code chooses the parts that it calls."""
    takes_requests: bool

    def _as_code(self, arguments: Callable[..., str]) -> str:
        return f"{arguments((self.kind,), {})}({arguments(self.arguments, self.options)})"


def describe_all(parts: Any) -> dict[str, Description]:
    """Return the description of each part."""
    if not isinstance(parts, Mapping):
        raise ParameterTypeError("parts", parts, "a mapping of names to clusters, such as {'db': dl.Raft(3)}")
    if not 1 <= len(parts) <= MAX_PARTS:
        raise ParameterError("parts", len(parts), f"from 1 to {MAX_PARTS:,} parts")
    for name in parts:
        if not isinstance(name, str) or not re.fullmatch(r"[^.*]+", name):
            error = ParameterError if isinstance(name, str) else ParameterTypeError
            raise error("parts", name, "names that are not empty, without '.' and '*'")
    described = {str(name): _describe(f"parts[{name!r}]", part, name) for name, part in parts.items()}
    _check_logged_work(described)
    return described


def system_machine(options: Mapping[str, Any], described: Mapping[str, Description]) -> Machine:
    """Return the machine of a system itself, which has only a network: its own settings over those of its parts."""
    own = {name: part.options.get("hardware") for name, part in described.items()}
    network = stated(options, "network", Network())
    if hardware_of(options.get("hardware")).network is None:
        networks = {name: network._over(supplied) for name in own if (supplied := hardware_of(own[name]).network)}
        network = next(iter(networks.values()), network)
        if other := next((name for name in networks if networks[name].to_data() != network.to_data()), None):
            problem = "the parts' hardware has different networks: choose one, as dl.System(..., network=...)"
            raise ParameterError(f"parts[{other!r}].hardware", own[other], "one network for all parts", problem)
    # Nodes in Python are tested best on links that reorder.
    traits = [part.kind._traits for part in described.values()]
    is_service = all(each.protocol for each in traits) and any(each.hardware == "lan" for each in traits)
    has_default_costs = any(own[name] is None and described[name].kind._traits.hardware == "lan" for name in own)
    hardware = options.get("hardware")
    if hardware is None and not has_default_costs:
        hardware = next((each for each in own.values() if each is not None and name_of(each) != "ideal"), None)
    given = {"hardware": hardware, "network": network, "manual": options.get("manual")}
    machine = machine_of(given, "lan" if has_default_costs else "ideal", is_service=is_service)
    costs = {cost: value for cost, value in machine.default_costs.items() if cost in ("fifo", "interface")}
    return machine._replace(disk=Disk(), service=None, default_costs=costs)


def services_of(options: Mapping[str, Any]) -> tuple[Any, dict[str, Any]]:
    """Return the service time that a system gives to the parts without one, and its times by part and node."""
    supplied, own = hardware_of(options.get("hardware")).service, options.get("service")
    if own is not None and not isinstance(own, Mapping):
        return own, {}
    rules = dict(supplied) if isinstance(supplied, Mapping) else {WILDCARD: supplied}
    # As a rule of the system, the time for all nodes would replace those that the parts state.
    general = None if isinstance(rules.get(WILDCARD), Mapping) else rules.pop(WILDCARD, None)
    return general, service_over(own, rules)


def machine_options(own: Mapping[str, Any], system: Mapping[str, Any]) -> dict[str, Any]:
    """Return the options of a part's machine. What the part states comes before what its system does."""
    hardware = own.get("hardware")
    if hardware is not None and name_of(hardware) == "ideal":
        return {}
    found = {
        "disk": stated(own, "disk", stated(system, "disk")),
        "service": stated(own, "service", services_of(system)[0]),
    }
    if hardware is None and (hardware := system.get("hardware")) is not None:
        parts = hardware_of(hardware)
        found["hardware"] = replace(parts, service=None) if isinstance(parts.service, Mapping) else hardware
    elif hardware is None and system.get("manual"):
        found["hardware"] = "ideal"
    return {name: value for name, value in found.items() if value is not None}


def delays_of(name: str, own: Mapping[str, Any], system: Mapping[str, Any], network: Network) -> dict[str, Any]:
    """Return the options with a part's delays that only its system has: the regions, and service times by node."""
    rules = {node: takes for node, takes in services_of(system)[1].items() if node.split(".")[0] in (name, WILDCARD)}
    return {"network": network} | ({"service": service_over(rules, stated(own, "service"))} if rules else {})


def _check_logged_work(described: Mapping[str, Description]) -> None:
    """Refuse a service time from a log that may include the time of a backend, which the system would add again."""
    has_ttl = any(part.options.get("ttl") is not None for part in described.values())
    for name, part in described.items():
        work = part.options.get("work")
        if (part.backends or part.has_logic) and getattr(work, "_is_whole_duration", False):
            problem = (
                "logged durations include the backend, which would count twice. Give own_work() the cache= or the "
                "backend=, or confirm with backend=0"
            )
        elif has_ttl and getattr(work, "_assumes_no_ttl", False):
            problem = (
                "it is from logged reads that were hits only if no entry expired, but a cache has a ttl. Give "
                "own_work() the ttl= of the logged cache, or ttl=math.inf if that had none"
            )
        else:
            continue
        raise ParameterError(f"parts[{name!r}].work", work, "a service time without the backend", problem)


def _describe(parameter: str, part: Any, name: str) -> Description:
    if isinstance(part, Description):
        return part
    if not isinstance(part, Cluster):
        raise ParameterTypeError(parameter, part, _PARTS)
    is_python = not part._traits.protocol and not part._forks_by_replay and part._is_all_python
    if not part._traits.can_be_part and not is_python:
        raise ParameterError(parameter, part, _PARTS, f"{type(part).__name__} cannot be a part: expected {_PARTS}")
    if part._journal.made is None or part._part_name or part._world.now:
        raise ParameterError(parameter, part, "a new cluster: one that has not run, and was not loaded or joined")
    if part._journal.calls or part._scheduled:
        raise ParameterError(parameter, part, f"a new cluster: add clients, workloads and faults to system[{name!r}]")
    arguments, options = part._journal.made
    for option in _OF_THE_SYSTEM:
        if options.get(option) is not None:
            problem = f"a system has one {option} for all parts: give it to the system, as dl.System(..., {option}=...)"
            raise ParameterError(f"{parameter}.{option}", options[option], "no value", problem)
    for option in filter(options.get, ("between", "backbone")):
        raise ParameterError(
            f"{parameter}.{option}", options[option], f"no value: give {option}= to the system's network"
        )
    backends, has_logic = (), bool(callers_of(part))
    if isinstance(part, LoadBalancer):
        backends, has_logic = part._settings.backends, part._settings.logic is not None  # type: ignore[assignment]
    tolerance, is_built_in = vars(part).get("tolerance"), bool(part._traits.protocol)
    if tolerance is not None and is_built_in:  # one that the constructor derives must follow the system's network
        with quietly(), watching():
            tolerance = None if type(part)(*arguments, **options).tolerance == tolerance else tolerance
    takes_requests = not is_python or bool(part._callable_nodes())
    return Description(type(part), arguments, options, tolerance, backends, has_logic, takes_requests)


def _calls_backend(part: Description) -> bool:
    return issubclass(part.kind, LoadBalancer) and bool(part.backends or part.has_logic)


def _lacks_deadlines(system: Any) -> bool:
    has_timeout = any(part.has_logic or part.options.get("timeout") for part in system.parts)
    return system.context == ("deadline",) and not has_timeout


PROPAGATE_RULES = Rules(
    propagate=[
        Rule(
            lambda system: not any(map(_calls_backend, system.parts)),
            "if no pool has a backend=",
            "Python nodes pass on no context",
        ),
        Rule(_lacks_deadlines, 'as "deadline" if no pool has a timeout='),
    ]
)


def propagated(value: Any, parts: Mapping[str, Description]) -> tuple[str, ...]:
    """Validate a system's ``propagate``, and return the names of the context that its pools pass on."""
    if isinstance(value, bool | np.bool_):
        value = _CONTEXT if value else ()
    listed = [value] if isinstance(value, str) else units.listed(value, "propagate", "True, 'deadline' or 'priority'")
    names = tuple(sorted({units.choice(name, "propagate", _CONTEXT) for name in listed}))
    if names:
        PROPAGATE_RULES.check(SimpleNamespace(context=names, parts=parts.values()), "propagate")
    if "deadline" not in names and not any(part.has_logic for part in parts.values()):
        for name, part in parts.items():
            if (margin := part.options.get("drop_expired")) is not None and margin is not False:
                DEADLINE_RULES.check(Arguments(part.options, {}), "drop_expired", of=f" of {name!r}")
    return names


def callers_of(part: Cluster) -> list[str]:
    """Return the nodes of a part that can call other parts."""
    if isinstance(part, LoadBalancer):
        return part.servers
    return [name for name, node in part._world.python_nodes().items() if callable(getattr(node, "on_result", None))]


def callees_of(parts: Mapping[str, Description]) -> dict[str, tuple[str, ...]]:
    """Return the parts that each part may call. Users' code may call all but those whose ``backend=`` leads to it."""
    for name, part in parts.items():
        for backend in part.backends:
            if backend not in parts:
                raise ParameterError(f"parts[{name!r}].backend", backend, f"the name of a part ({listing([*parts])})")
            if not parts[backend].takes_requests:
                raise ParameterError(f"parts[{name!r}].backend", backend, "a part with a node that defines on_call")
    reached: dict[str, set[str]] = {}
    try:
        for name in graphlib.TopologicalSorter({name: part.backends for name, part in parts.items()}).static_order():
            reached[name] = {name}.union(*(reached[backend] for backend in parts[name].backends))
    except graphlib.CycleError as error:
        cycle = error.args[1][::-1]
        problem = f"the backends form a cycle: {' -> '.join(cycle)}"
        raise ParameterError(f"parts[{cycle[0]!r}].backend", cycle[1], "backends without a cycle", problem) from None

    def possible(name: str) -> tuple[str, ...]:
        return tuple(other for other, part in parts.items() if part.takes_requests and name not in reached[other])

    return {name: possible(name) if part.has_logic else part.backends for name, part in parts.items()}
