"""Requests to built-in nodes in the form ``(method, *arguments)``, and errors for data that a node does not accept."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import cache, partial
from typing import TYPE_CHECKING, Any, NoReturn

from ...errors import ParameterError, ParameterTypeError, UnknownNode
from .operation import Op

if TYPE_CHECKING:
    from ..base import Cluster

__all__ = ["accepting_nodes", "bound_request", "is_named", "own_protocol_errors", "request_data"]

NODE_PARAMETERS = ("node", "proposer", "src")
"""The parameters by which a method of a cluster names the node that gets its request."""


class _Captured(Exception):
    """Carries the data of a request out of the method that was about to send it."""


def is_named(cluster: Cluster, node: str, request: Any) -> bool:
    """Return whether a request must name a method: it is for a built-in node, and is not its protocol's data."""
    if isinstance(request, dict) or not cluster._protocol:
        return False
    return cluster._known(node) not in cluster._world.python_nodes()


@cache
def _request_methods(owner: type) -> dict[str, list[str]]:
    """Return the public methods of a class that return an operation, each with its parameters after ``self``."""
    found = {}
    for name, method in inspect.getmembers(owner, inspect.isfunction):
        result = inspect.unwrap(method).__globals__.get(str(method.__annotations__.get("return")))
        if not name.startswith("_") and isinstance(result, type) and issubclass(result, Op):
            found[name] = list(inspect.signature(method).parameters)[1:]
    return found


def _senders(cluster: Cluster, node: str) -> dict[str, Callable[..., Op]]:
    """Return the methods that send a request to a node, bound to that node."""
    client = cluster._client_at(node)
    owner: type = type(cluster if client is None else client)
    found: dict[str, Callable[..., Op]] = {}
    for name, parameters in _request_methods(owner).items():
        if client is not None:
            found[name] = getattr(client, name)
        elif name != "call" and parameters and parameters[0] in NODE_PARAMETERS:
            found[name] = partial(getattr(cluster, name), node)
        elif "node" in parameters[1:]:
            found[name] = partial(getattr(cluster, name), node=node)
    return found


def bound_request(cluster: Cluster, node: str, request: Any, parameter: str) -> Callable[[], Op]:
    """Return a function that sends a request such as ``("propose", "a")`` or ``"acquire"`` to a node."""
    name, *arguments = request if isinstance(request, tuple | list) and request else (request,)
    senders = _senders(cluster, node)
    if not isinstance(name, str) or name not in senders:
        allowed = f"a tuple of a method and its arguments; {node} has {', '.join(senders) or 'no such method'}"
        if hasattr(cluster, "client") and cluster._client_at(node) is None:
            allowed += " (requests of clients go to a node that client(name) has added)"
        raise (ParameterError if isinstance(name, str) else ParameterTypeError)(parameter, request, allowed)
    try:
        inspect.signature(senders[name]).bind(*arguments)
    except TypeError as error:
        raise ParameterTypeError(parameter, request, f"{name!r} with its arguments ({error})") from None
    return partial(senders[name], *arguments)


def request_data(cluster: Cluster, node: str, request: Any, parameter: str) -> Any:
    """Return a request in the simulator's form, without sending it."""
    if not is_named(cluster, node, request):
        if cluster._protocol and isinstance(request, dict) and cluster._protocol not in request:
            cluster.fork().call(node, request)  # raises an error unless the node runs another protocol
        return request

    if isinstance(request, tuple | list) and any(map(callable, request)):
        raise ParameterTypeError(parameter, request, "a request whose arguments are data, not functions")

    def capture(node: str, data: Any) -> NoReturn:
        scratch._world.call(node, data)  # validates the data
        raise _Captured(data)

    scratch = cluster.fork()
    vars(scratch)["call"] = capture
    try:
        bound_request(scratch, node, request, parameter)()
    except _Captured as captured:
        return captured.args[0]
    finally:
        del vars(scratch)["call"]
    raise ParameterError(parameter, request, "a method that sends one request")


def accepting_nodes(cluster: Cluster, requests: Sequence[Any], parameter: str) -> list[tuple[str, Any]]:
    """Pair the data of each request with every built-in node that accepts it. Raise an error if none does."""
    found = []
    for request in requests:
        if isinstance(request, dict):
            raise ParameterError(parameter, requests, "a mapping of nodes to their requests, if a request is a dict")
        errors: list[Exception] = []
        for node in cluster._world.names:
            try:
                found.append((node, request_data(cluster, node, request, parameter)))
            except (ParameterError, ParameterTypeError, UnknownNode) as error:
                errors.append(error)
        if len(errors) == cluster._world.node_count:
            raise errors[-1]  # clients and proposers come last
    return found


@contextmanager
def own_protocol_errors(protocol: str) -> Iterator[None]:
    """Replace the list of all built-in protocols, in an error of the block, by the form of one protocol's data."""
    try:
        yield
    except (ParameterError, ParameterTypeError) as error:
        if not error._at_outer_variant:
            raise
        allowed = f"a dict of the form {{{protocol!r}: ...}}" if protocol else "data of its node"
        raise type(error)(error.parameter, error.value, allowed) from None
