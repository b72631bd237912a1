"""Errors for names that users often guess, which say what to write instead.

The decorators wrap most public functions, so they also make each call a :class:`OneCall` for its warnings.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Mapping
from difflib import get_close_matches
from functools import wraps
from inspect import isfunction, signature
from typing import Any, ParamSpec, TypeVar, cast

from ._warn import OneCall
from .arguments import ParameterTypeError

__all__ = ["explains_options", "missing_attribute", "reject_unknown", "suggests_options"]

_P = ParamSpec("_P")
_R = TypeVar("_R")
_F = TypeVar("_F", bound=Callable[..., Any])

_MEANINGS = (
    "replicas n replication replication_factor copies rf",
    "nodes servers acceptors n size count replicas members machines peers processes participants backends hosts",
    "groups shards partitions",
    "read_mode reads read_from consistency",
    "reads read_ratio read_fraction writes write_ratio",
    "r read_quorum",
    "w write_quorum",
    "acks ack acknowledgements",
    "work compute service service_time processing_time",
    "workers threads concurrency",
    "clients concurrency users",
    "capacity queue_size queue_length max_queue",
    "policy algorithm protocol control strategy method",
    "rate qps rps throughput arrival_rate",
    "latency delay rtt",
    "loss drop drop_rate packet_loss",
    "tries retry retries attempts max_retries max_attempts",
    "timeout time_limit deadline",
    "heartbeat poll every interval period",
    "until end duration stop",
    "limit requests operations ops",
    "vnodes tokens virtual_nodes",
    "traitors faulty byzantine",
    "seed random_state rng",
    "seeds runs trials repeats",
    "page_bits page_size offset_bits",
)
"""Names that mean the same. A wrong one suggests the first of its row that the function takes."""

_ADVICE = {
    **dict.fromkeys(("places", "region", "regions"), "pass network=dl.Network(places=..., between=...)"),
    **dict.fromkeys(("latency", "loss", "bandwidth"), "that is an option of network=dl.Network(...)"),
    **dict.fromkeys(("priority", "priorities"), "the workload() of a LoadBalancer takes priority="),
    **dict.fromkeys(("log", "logs"), "workload() and compare_policies() take a log of requests as trace="),
    **dict.fromkeys(("rate", "clients", "keys"), "that is an option of workload()"),
    "speed": "to replay requests faster, pass trace=dl.RequestTrace.read(path, speed=2)",
}
"""The hint for an unknown option of a cluster, by the name of that option."""

_CAUTIONS = {"page_bits": " It is the logarithm of the size: 12 for 4 KiB", "tries": " It counts the first try too"}
"""Follows a suggested name whose value differs from that of the names with its meaning."""


def missing_attribute(owner: object, name: str, advice: Mapping[str, str]) -> AttributeError:
    """Return the error for an attribute that an object lacks, with the advice for that name if there is any."""
    text = f"{type(owner).__name__!r} object has no attribute {name!r}"
    if name in advice:  # without name=, so that Python adds no suggestion of its own
        return AttributeError(f"{text}: {advice[name]}")
    return AttributeError(text, name=name, obj=owner)


def _intended(name: str, known: Collection[str]) -> str | None:
    """Return the parameter that a wrong name stands for, by its spelling or its meaning."""
    plain = re.sub(r"^(n|num|number_of)_", "", name.lower())
    same = [other for other in known if other.replace("_", "").lower() == plain.replace("_", "")]
    meant = [other for row in map(str.split, _MEANINGS) if plain in row for other in row if other in known]
    similar = get_close_matches(plain, known, n=1, cutoff=0.7)
    within = [other for other in known if other in plain.split("_") or plain in other.split("_")]
    return next(iter(same + meant + similar + within), None)


def reject_unknown(call: str, options: Mapping[str, Any], known: Collection[str], advice: Mapping[str, str]) -> None:
    """Raise an error for an unknown keyword argument. ``{call}`` and ``{value}`` in its advice are filled in."""
    for name in sorted(options.keys() - set(known)):
        hint = f"it takes {', '.join(known) or 'none'}"
        if intended := _intended(name, known):
            hint = f"did you mean {intended}=?{_CAUTIONS.get(intended, '')}"
        if name in advice:
            hint = advice[name].format(call=call.rpartition(".")[2], value=repr(options[name]))
        problem = f"{call}() got an unexpected keyword argument {name!r}: {hint}"
        raise ParameterTypeError("", options[name], ", ".join(known), problem) from None


def explains_options(advice: Mapping[str, str]) -> Callable[[Callable[_P, _R]], Callable[_P, _R]]:
    """Decorate a method so that an unknown keyword argument is rejected with advice, by the argument's name."""

    def decorate(method: Callable[_P, _R]) -> Callable[_P, _R]:
        parameters = list(signature(method).parameters.values())[1:]
        known = [it.name for it in parameters if it.kind is not it.VAR_POSITIONAL]

        @wraps(method)
        def call(*arguments: _P.args, **options: _P.kwargs) -> _R:
            if options:
                reject_unknown(method.__name__, options, known, advice)
            with OneCall():
                return method(*arguments, **options)

        return call

    return decorate


def suggests_options(target: _F) -> _F:
    """Decorate a function, or the constructor and public methods of a class, to suggest a name for an unknown option.

    Only a call that has failed reads the signature.
    """
    if not isinstance(target, type):
        return cast("_F", _suggesting(target))
    for name, method in list(vars(target).items()):
        if (name == "__init__" or not name.startswith("_")) and isfunction(method) and _has_options(method):
            setattr(target, name, _suggesting(method))
    return target


def _has_options(method: Any) -> bool:
    return bool(method.__defaults__ or method.__kwdefaults__ or hasattr(method, "__wrapped__"))


def _suggesting(function: Callable[_P, _R]) -> Callable[_P, _R]:
    @wraps(function)
    def call(*arguments: _P.args, **options: _P.kwargs) -> _R:
        try:
            with OneCall():
                return function(*arguments, **options)
        except TypeError as error:
            _explain(error, call, arguments, options)
            raise

    return call


def _explain(error: TypeError, function: Any, arguments: tuple[Any, ...], options: Mapping[str, Any]) -> None:
    """Raise a better error if this one is about an option that the function does not take."""
    if (
        not (found := re.search(r"\(\) got an unexpected keyword argument '(\w+)'", str(error)))
        or found[1] not in options
    ):
        return
    name, call, is_explained = found[1], function.__name__, isinstance(error, ParameterTypeError)
    if call == "__init__":  # a subclass passes its other options on, and lists them in its own signature
        bases = type(arguments[0]).__mro__
        call, function = bases[0].__name__, next(base for base in bases if base.__module__.startswith("distlab"))
    parameters = signature(function).parameters.values()
    known = [own.name for own in parameters if own.kind in (own.POSITIONAL_OR_KEYWORD, own.KEYWORD_ONLY)]
    known = [own for own in known if own != "self" and not own.startswith("_")]
    if not any(own.kind is own.VAR_KEYWORD for own in parameters):
        if not is_explained:
            reject_unknown(call, {name: options[name]}, known, _ADVICE if "check_invariants" in known else {})
    elif isinstance(error, ParameterTypeError) and re.search("did you mean|it takes", str(error)):
        reject_unknown(call, {name: options[name]}, dict.fromkeys(known + re.findall(r"\w+", error.allowed)), {})
