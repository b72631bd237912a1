"""The parameters that the ``workload`` method of every cluster has: declared once, and shown in each signature."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Collection, Mapping, Sequence
from functools import wraps
from numbers import Integral
from typing import TYPE_CHECKING, Any, TypedDict, TypeVar, cast

from .. import units
from ..errors import ParameterError
from ..units import Duration, Rate
from .journal import journaled
from .options import documented, entries
from .workload import Keys, Load, Workload

if TYPE_CHECKING:
    from .base import Cluster

__all__ = ["KEY_OPTIONS", "Clients", "WorkloadOptions", "calling_nodes", "workload_method", "workload_of"]

_Method = TypeVar("_Method", bound=Callable[..., Load])

Clients = int | Sequence[str] | None
"""The clients of a workload: their number or their names. None selects the system's default."""

KEY_OPTIONS = ("keys", "reads", "mix", "width")
"""The options that apply only to systems whose requests name keys."""


class WorkloadOptions(TypedDict, total=False):
    """The options of every ``workload`` method, in order. :class:`distlab.Workload` has their defaults and meaning."""

    rate: Rate | None
    arrivals: str
    think: Any
    keys: Keys | int | None
    reads: float
    mix: str | Mapping[str, float] | None
    width: int | tuple[int, int]
    start: Duration | None
    until: Duration | None
    limit: int | None


def workload_method(*, unused: Collection[str] = (), **defaults: Any) -> Callable[[_Method], _Method]:
    """Decorate ``workload(self, clients, ..., **options: Unpack[WorkloadOptions])`` of a cluster.

    The method is called with every option, its calls are recorded, and its signature and docstring list the options.

    Parameters
    ----------
    unused : collection of str
        The options that do not apply to this system. A value other than the default is rejected.
    **defaults
        The defaults that differ from those of :class:`distlab.Workload`.
    """
    shared = _parameters(defaults)
    default_values = {it.name: it.default for it in shared}

    def decorate(method: _Method) -> _Method:
        signature = inspect.signature(method)
        own = [it for it in signature.parameters.values() if it.kind is not it.VAR_KEYWORD]
        after = 1 + [it.name for it in own].index("clients")
        known = {*signature.parameters, *default_values} - {"options"}

        @wraps(method)
        def call(self: Cluster, *arguments: Any, **options: Any) -> Load:
            system = type(self).__name__
            if unknown := sorted(options.keys() - known):
                raise TypeError(f"{system}.workload() got an unexpected keyword argument {unknown[0]!r}")
            options = default_values | options
            # Invalid values are refused before the method adds any client.
            Workload(["client"], **{name: options[name] for name in ("rate", "arrivals", "reads", "until", "limit")})
            for name in unused:
                if type(options[name]) is not type(default_values[name]) or options[name] != default_values[name]:
                    raise ParameterError(
                        name, options[name], f"{default_values[name]}: a workload of {system} does not use it"
                    )
            return method(self, *arguments, **options)

        vars(call)["__signature__"] = signature.replace(parameters=[*own[:after], *shared, *own[after:]])
        if method.__doc__ and Workload.__doc__:
            texts = entries(inspect.cleandoc(Workload.__doc__))
            texts |= dict.fromkeys(unused, f"{', '.join(unused)}\n    Not used by this system.")
            call.__doc__ = documented(inspect.cleandoc(method.__doc__), texts, default_values)
        return cast("_Method", journaled(call))

    return decorate


def _parameters(defaults: Mapping[str, Any]) -> list[inspect.Parameter]:
    """Return the shared options as keyword-only parameters."""
    found = dict(inspect.signature(Workload).parameters)
    found["start"] = found["start"].replace(default=None, annotation="Duration | None")
    listed = [found[name] for name in WorkloadOptions.__annotations__]
    return [it.replace(kind=it.KEYWORD_ONLY, default=defaults.get(it.name, it.default)) for it in listed]


def workload_of(cluster: Cluster, clients: Sequence[str], options: WorkloadOptions, **changes: Any) -> Workload:
    """Return the workload that the options describe, with a system's changes. Without ``start`` it begins now."""
    start = cluster.now if options["start"] is None else options["start"]
    return Workload(clients, **{**options, "start": start, **changes})


def calling_nodes(cluster: Cluster, clients: Clients, nodes: Sequence[str], options: WorkloadOptions) -> list[str]:
    """Return the nodes that receive the requests in a system without client nodes: the named ones, or the first n."""
    if clients is None:
        return list(nodes)
    if not isinstance(clients, Integral):
        return [cluster._known(it) for it in units.members(clients, "clients", "a number, or a list of names of nodes")]
    if units.count(clients, "clients") > len(nodes) and options["rate"] is None:
        allowed = f"at most {len(nodes)}, one for each node that takes calls; set rate= for more requests in flight"
        raise ParameterError("clients", clients, allowed)
    return list(nodes[: int(clients)])
