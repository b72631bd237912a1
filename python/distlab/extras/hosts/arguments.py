"""Validates the arguments of ``Hosts`` and its methods, before any program runs."""

from __future__ import annotations

import inspect
import os
import sys
from collections.abc import Iterable, Mapping, Sequence
from importlib import invalidate_caches
from importlib.util import find_spec
from ipaddress import IPv4Address
from typing import Any, cast

from ... import units
from ..._core import Kernel
from ..._usercode.walker import names_in
from ...errors import ParameterError, ParameterTypeError, UnknownNode
from .commands.running import checked_command, is_command
from .files.initial_files import InitialFiles
from .launching import Program, describe
from .python.command_line import parse_command_line
from .scheduler.resolver import LOCALHOST
from .serving import class_of, lacks_method

__all__ = [
    "check_count",
    "check_distinct",
    "check_function",
    "check_methods",
    "check_name",
    "checked_addresses",
    "checked_client",
    "checked_names",
    "checked_packages",
    "checked_program",
]


def checked_names(programs: Any) -> list[str]:
    """Return the names of the hosts."""
    if not isinstance(programs, Mapping):
        raise ParameterTypeError(
            "programs", programs, "a mapping of the names of hosts to functions, command lines or None"
        )
    if not programs:
        raise ParameterError("programs", programs, "at least one host")
    check_count(len(programs), "programs")
    for name in programs:
        check_name(name, "programs")
    check_distinct(programs, "programs")
    return list(programs)


def checked_program(program: Any, name: str, files: InitialFiles, folder: str) -> Program | None:
    """Return the program of a host. A script that is not among its ``files`` is looked up in ``folder``."""
    parameter = f"programs[{name!r}]"
    if isinstance(program, str | os.PathLike):
        return parse_command_line(program, parameter, files, folder)
    if is_command(program):
        return checked_command(program, parameter, files, folder)
    if program is not None:
        allowed = (
            "a function without arguments, a Python command line in one string such as 'server.py 0', "
            "a command as a list such as ['redis-server'], or None"
        )
        check_function(program, (), parameter, allowed)
    return cast(Program | None, program)


def checked_client(client: Any, files: InitialFiles, folder: str) -> Any:
    """Return the class, function or command that serves requests, or None."""
    if is_command(client):
        return checked_command(client, "client", files, folder)
    if client is not None:
        allowed = "a class or function without arguments, a command as a list of strings, or None"
        check_function(client, (), "client", allowed)
    return client


def checked_addresses(addresses: Any, hosts: Sequence[str]) -> int | list[tuple[int, int]]:
    """Return the address that all hosts share, or the chosen addresses with the indices of their hosts."""
    allowed = "a mapping of hosts to IPv4 addresses, or one address that all hosts share, such as 'localhost'"
    if isinstance(addresses, str):
        return _checked_address(addresses, "addresses", allowed)
    if not isinstance(addresses, Mapping | None):
        raise ParameterTypeError("addresses", addresses, allowed)
    indices, chosen = {name: index for index, name in enumerate(hosts)}, {}
    for name, text in (addresses or {}).items():
        if name not in indices:
            raise UnknownNode(name, tuple(hosts))
        ip = _checked_address(text, f"addresses[{name!r}]", "an IPv4 address without a port, such as '10.0.0.1'")
        if ip >> 24 == 127 or ip in chosen:
            shared = "localhost" if ip >> 24 == 127 else text
            allowed = f"an address of its own, outside of 127.0.0.0/8 (with addresses={shared!r}, all hosts share it)"
            raise ParameterError(f"addresses[{name!r}]", text, allowed)
        chosen[ip] = indices[name]
    return [(index, ip) for ip, index in chosen.items()]


def _checked_address(text: Any, parameter: str, allowed: str) -> int:
    if not isinstance(text, str):
        raise ParameterTypeError(parameter, text, allowed)
    try:
        ip = LOCALHOST if text == "localhost" else int(IPv4Address(text))
    except ValueError:
        raise ParameterError(parameter, text, allowed) from None
    if not 0 < ip >> 24 < 224:
        raise ParameterError(parameter, text, "a unicast address, from 1.0.0.0 to 223.255.255.255")
    return ip


def check_name(name: Any, parameter: str) -> None:
    """Reject the name of a host if a lookup of it would give another address."""
    allowed = "names of hosts, other than 'localhost' and IP addresses (addresses= sets those)"
    text = units.name(name, parameter, "the name of a host")
    if text.lower().rstrip(".") == "localhost" or not text.strip("0123456789.") or "\0" in text:
        raise ParameterError(parameter, name, allowed)


def check_distinct(names: Iterable[str], parameter: str) -> None:
    """Reject names that a lookup cannot tell apart."""
    known: dict[str, str] = {}
    for name in names:
        if (other := known.setdefault(name.lower(), name)) != name:
            raise ParameterError(parameter, [other, name], "names of hosts that differ in more than their case")


def check_count(count: int, parameter: str) -> None:
    """Reject more hosts than there are addresses."""
    if count > Kernel.MAX_HOSTS:
        raise ParameterError(parameter, count, f"at most {Kernel.MAX_HOSTS:,} hosts, including clients")


def check_function(function: Any, arguments: Sequence[Any], parameter: str, allowed: str) -> None:
    """Reject anything that cannot be called with these arguments, or whose code a call would not run."""
    if inspect.iscoroutine(function):
        function.close()  # avoids a second message, the warning that it was never awaited
        problem = f"expected a function, got a coroutine: pass {describe(function)} itself, without calling it"
        raise ParameterTypeError(parameter, function, allowed, problem)
    if not callable(function):
        raise ParameterTypeError(parameter, function, allowed)
    if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
        problem = f"{describe(function)} contains yield, so a call would not run it: use a def or async def without it"
        raise ParameterTypeError(parameter, function, allowed, problem)
    try:
        signature = inspect.signature(function, follow_wrapped=False)  # a decorator may supply arguments
    except (TypeError, ValueError):  # some built-in functions have none
        return
    try:
        signature.bind(*arguments)
    except TypeError as error:
        count = f"{len(arguments)} argument{'' if len(arguments) == 1 else 's'}"
        problem = f"{describe(function)} cannot be called with {count}: {error}. Bind them with functools.partial"
        raise ParameterTypeError(parameter, function, allowed, problem) from None


def checked_packages(private: Any, parameter: str = "private") -> tuple[str, ...]:
    """Return the names of top-level packages."""
    allowed = "a list of names of packages, such as ['myapp']"
    names = units.members(private, parameter, allowed)
    for name in names:
        if not units.name(name, parameter, allowed).isidentifier():
            raise ParameterError(parameter, name, "names of top-level packages or modules, without dots")
        if name in sys.stdlib_module_names or name in ("distlab", "__main__"):
            raise ParameterError(parameter, name, "packages other than distlab, __main__ and the standard library")
        if name not in sys.modules and find_spec(name) is None:
            invalidate_caches()
            if find_spec(name) is None:
                raise ParameterError(parameter, name, "names of packages that can be imported")
    return tuple(names)


def check_methods(client: Any, methods: Iterable[str]) -> None:
    """Reject requests for which there is no client, or whose method its class certainly lacks."""
    if client is None:
        problem = "these hosts take no requests: pass client=, a class whose methods serve them, to dl.Hosts"
        raise ParameterError("client", None, "a class whose methods serve the requests", problem)
    if (kind := class_of(client)) is None or hasattr(kind, "__getattr__"):
        return
    # A method may also be an attribute that the constructor sets.
    functions = [it for base in kind.__mro__ for it in vars(base).values() if inspect.isfunction(it)]
    assigned = {name for it in functions if it.__name__ == "__init__" for name in names_in(it.__code__)}
    for method in methods:
        if not hasattr(kind, method) and not assigned & {method, "setattr", "__dict__"}:
            raise lacks_method(kind, method)
