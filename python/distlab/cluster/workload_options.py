"""The parameters that the ``workload`` method of every cluster has: declared once, and shown in each signature."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Collection, Mapping, Sequence
from functools import wraps
from numbers import Integral
from typing import TYPE_CHECKING, Any, TypedDict, TypeVar, cast

from .. import units
from .._core import nanoseconds
from .._support._rules import Arguments, entries
from ..errors import ParameterError
from ..errors.guesses import reject_unknown
from ..errors.vacuous import quietly
from ..traffic.rates import ChangingRate
from ..traffic.trace import KINDS, RequestTrace, TraceSource
from ..units import Duration, Rate
from .options import documented
from .replay.journal import journaled
from .workloads.workload import (
    MACHINES,
    WORKLOAD_RULES,
    Keys,
    Load,
    Workload,
    canonical_words,
    check_trace_options,
    frozen_arrivals,
    is_closed_loop,
)

if TYPE_CHECKING:
    from .base import Cluster

__all__ = [
    *("KEY_OPTIONS", "Clients", "WorkloadOptions", "calling_nodes", "usable_by_machine", "workload_method"),
    *("with_half_reads", "workload_of"),
]

_Method = TypeVar("_Method", bound=Callable[..., Load])
_Usable = Callable[[Any, Mapping[str, Any]], Mapping[str, Collection[str]]]

Clients = int | Sequence[str] | None
"""The clients of a workload: their number or their names. None selects the system's default."""

KEY_OPTIONS = ("keys", "reads", "mix", "width")
"""The options that apply only to systems whose requests name keys."""

_ADVICE = {
    "region": "name the clients, and give their regions in dl.Network(places=...)",
    **dict.fromkeys(("duration", "end", "stop"), "give the simulated time at which it ends, as in until={value}"),
    **dict.fromkeys(("requests", "count", "n", "operations"), "use limit={value}"),
    **dict.fromkeys(("rps", "qps", "throughput"), "use rate={value}"),
    "concurrency": "use clients={value}",
    "writes": "give the fraction of reads, as in reads=0.9",
    "at": "use start={value}",
}
"""The right option for each name that users guess."""

VALUE_GAP = 10_000_000
"""The gap between the first values that two workloads write, which keeps written values unique."""


class WorkloadOptions(TypedDict, total=False):
    """The options of every ``workload`` method, in order. :class:`distlab.Workload` has their defaults and meaning."""

    rate: Rate | ChangingRate | None
    arrivals: str
    think: Any
    keys: Keys | int | RequestTrace | None
    reads: float
    mix: str | Mapping[str, float] | None
    width: int | tuple[int, int]
    start: Duration | None
    until: Duration | None
    limit: int | None
    trace: TraceSource | None
    value_size: int | str | None


def workload_method(
    *,
    unused: Collection[str] = (),
    recorded: Collection[str] = (),
    usable: _Usable | None = None,
    writes_text: bool = False,
    own_defaults: Callable[[Any], Mapping[str, Any]] = lambda _cluster: {},
    **defaults: Any,
) -> Callable[[_Method], _Method]:
    """Decorate ``workload(self, clients, ..., **options: Unpack[WorkloadOptions])`` of a cluster.

    The method is called with every option, its calls are recorded, and its signature and docstring list the options.

    Parameters
    ----------
    unused : collection of str
        The options that do not apply to this system. A value other than the default is rejected, and so is a
        trace with keys if ``keys`` is unused, or with kinds if ``mix`` is.
    recorded : collection of str
        The columns of a trace that the method accepts even so.
    usable : callable, optional
        Returns, for a cluster and its options, the only keys or kinds that it can replay, by column.
    writes_text : bool
        Whether the written values may be text. If not, ``value_size`` is unused.
    own_defaults : callable, optional
        Returns, for a cluster, the defaults that depend on its settings.
    **defaults
        The defaults that differ from those of :class:`distlab.Workload`.
    """
    shared, unused = _parameters(defaults), unused if writes_text else (*unused, "value_size")
    default_values = {it.name: it.default for it in shared}
    not_recorded = [it for name, it in (("keys", "keys"), ("mix", "kinds")) if name in unused and it not in recorded]

    def decorate(method: _Method) -> _Method:
        signature = inspect.signature(method)
        own = [it for it in signature.parameters.values() if it.kind is not it.VAR_KEYWORD]
        after = 1 + [it.name for it in own].index("clients")
        known = [*(it.name for it in own[1:] if it.kind is not it.VAR_POSITIONAL), *default_values]

        @wraps(method)
        def call(self: Cluster, *arguments: Any, **options: Any) -> Load:
            system = type(self).__name__
            reject_unknown(f"{system}.workload", options, known, _ADVICE)
            options |= canonical_words(options)
            if (trace := options.get("trace")) is not None and trace._distinct("kinds"):
                options.setdefault("reads", Workload.reads)  # a system's own default must not conflict with the trace
            usual = default_values | dict(own_defaults(self))
            options = usual | options
            # Invalid values are refused before the method adds any client.
            checked = {name: options[name] for name in ("rate", "arrivals", "reads", "until", "limit", "value_size")}
            with quietly():
                Workload(["client"], **checked, start=_start(self, options)).to_data()
            for name in unused:
                if type(options[name]) is not type(default_values[name]) or options[name] != default_values[name]:
                    problem = f"a workload of {system} does not use it: leave out {name}={options[name]!r}"
                    raise ParameterError(name, options[name], str(default_values[name]), problem)
            if trace is not None:
                trace._refuse(not_recorded, f"a workload of {system} does not use them")
                check_trace_options(options)
                is_given = options.get("clients") is not None or (
                    after == 2 and any(it is not None for it in arguments)
                )
                can_add_clients = hasattr(self, "client") or self._traits.adds_clients or self._uses_client_nodes
                if trace._distinct("clients") and not is_given and can_add_clients:
                    arguments = () if after == 2 else arguments
                    options["clients"] = list(trace._distinct("clients"))
            given = Arguments(options, usual | {"rate": None})  # a default rate makes an open loop too
            WORKLOAD_RULES.check(given, *filter(given.has, WORKLOAD_RULES.rules))
            return method(self, *arguments, **options)

        vars(call)["__signature__"] = signature.replace(parameters=[*own[:after], *shared, *own[after:]])
        vars(call)["_has_usual_reads"] = "reads" not in {*unused, *defaults}
        if method.__doc__ and Workload.__doc__:
            texts = entries(inspect.cleandoc(Workload.__doc__))
            texts |= dict.fromkeys(unused, f"{', '.join(unused)}\n    Not used by this system.")
            call.__doc__ = documented(inspect.cleandoc(method.__doc__), texts, default_values)
        return cast("_Method", _with_frozen_arrivals(journaled(call), not_recorded, recorded, usable))

    return decorate


def with_half_reads(cluster: Cluster, load: Mapping[str, Any]) -> dict[str, Any]:
    """Return the options of a search's workload. A violation takes a write and a read, so both are equally likely."""
    is_stated = any(load.get(name) is not None for name in ("reads", "mix", "trace", "locked", "commands"))
    if is_stated or not getattr(cluster.workload, "_has_usual_reads", False):
        return dict(load)
    return {**load, "reads": 0.5}


def usable_by_machine(cluster: Any, _options: Mapping[str, Any]) -> Mapping[str, Collection[str]]:
    """Return the only keys and kinds that the state machine of a cluster can replay."""
    if isinstance(spec := cluster._spec, type):
        return {"keys": (), "kinds": ()}
    return ({"keys": ()} if spec == "counter" else {}) | {"kinds": MACHINES.get(spec, KINDS)}


def _with_frozen_arrivals(
    method: Callable[..., Load], unused: Collection[str], recorded: Collection[str], usable: _Usable | None
) -> Callable[..., Load]:
    """Decorate a recorded method, so that a replay does not depend on a file or an array that may have changed.

    Columns that a reader only guessed, such as a log's URLs, are dropped if they are unusable or replaced by an option.
    """

    @wraps(method)
    def call(self: Cluster, /, *arguments: Any, **options: Any) -> Load:
        options = frozen_arrivals(options)
        if (trace := options.get("trace")) is not None:
            trace = trace._without_guessed(unused)._yielding_to(options)
            known: dict[str, Collection[str]] = {} if "kinds" in recorded else {"kinds": KINDS}
            trace = trace._without_unusable({**known, **(usable(self, options) if usable else {})})
            is_drawn = options.get("keys") is not None and options.get("cost") is None
            if "costs" in recorded and "costs" in trace._guessed and is_drawn:  # a pool sends costs with the keys
                problem = 'its costs cannot be sent with keys=. Leave out keys=, or pass trace=trace.without("costs")'
                raise ParameterError("trace", trace, "a trace without costs, together with keys=", problem)
            options["trace"] = trace
        return method(self, *arguments, **options)

    return call


def _start(cluster: Cluster, options: Mapping[str, Any]) -> Any:
    """Return the start of a workload: now, unless a later time is given."""
    is_later = options["start"] is not None and nanoseconds(options["start"], "start") >= cluster._world.now
    return options["start"] if is_later else cluster._now


def _parameters(defaults: Mapping[str, Any]) -> list[inspect.Parameter]:
    """Return the shared options as keyword-only parameters."""
    found = dict(inspect.signature(Workload).parameters)
    found["start"] = found["start"].replace(default=None, annotation="Duration | None")
    listed = [found[name] for name in WorkloadOptions.__annotations__]
    return [it.replace(kind=it.KEYWORD_ONLY, default=defaults.get(it.name, it.default)) for it in listed]


def workload_of(cluster: Cluster, clients: Sequence[str], options: WorkloadOptions, **changes: Any) -> Workload:
    """Return the workload that the options describe, with a system's changes. Without ``start`` it begins now."""
    chosen: dict[str, Any] = {**options, "start": _start(cluster, options), **changes}
    if "first_value" in chosen:
        unused = unused_value(cluster._whole._world.workload_columns())
        chosen["first_value"] = max(chosen["first_value"] + cluster._value_offset, unused)
    if (trace := chosen["trace"]) is not None:  # recorded columns replace the system's defaults
        chosen |= {name: None for name, column in (("keys", "keys"), ("mix", "kinds")) if trace._distinct(column)}
    with quietly():  # the method has checked the rules, against the defaults of its system
        return Workload(clients, **chosen)


def calling_nodes(cluster: Cluster, clients: Clients, nodes: Sequence[str], options: WorkloadOptions) -> list[str]:
    """Return the nodes that receive the requests in a system without client nodes: the named ones, or the first n."""
    if clients is None:
        return list(nodes)
    if not isinstance(clients, Integral):
        return [cluster._known(it) for it in units.members(clients, "clients", "a number, or a list of names of nodes")]
    if units.count(clients, "clients") > len(nodes) and is_closed_loop(options):
        allowed = f"at most {len(nodes)}, one for each node that takes calls; set rate= for more requests in flight"
        raise ParameterError("clients", clients, allowed)
    return list(nodes[: int(clients)])


def unused_value(loads: Mapping[str, Any]) -> int:
    """Return a first value for a new workload that earlier workloads will not reach, so that writes are unique.

    ``loads`` is the result of ``World.workload_columns``.
    """
    earlier = loads["first_value"]
    return int(earlier.max()) + VALUE_GAP if len(earlier) else 1
