"""Replaces the name lookups of the module ``socket``, and ``gethostname``. ``getfqdn`` is built on them."""

from __future__ import annotations

import _socket
import contextlib
import operator
import socket
import types
from typing import Any

from ...interpreter import WINDOWS
from ...scheduler.incarnation import Incarnation
from ...scheduler.resolver import (
    LOCALHOST,
    dotted,
    host_text,
    lookup_error,
    name_of,
    numeric_address,
    resolve,
    unknown_name,
)
from ...scheduler.threads import sleep
from ..tools.redirect import redirect_builtin

_PROTOCOLS = (
    (socket.SOCK_STREAM, socket.IPPROTO_TCP),
    (socket.SOCK_DGRAM, socket.IPPROTO_UDP),
    (socket.SOCK_RAW, 0),
)

_SERVICES = {
    "echo": 7,
    "discard": 9,
    "ftp": 21,
    "ssh": 22,
    "telnet": 23,
    "smtp": 25,
    "domain": 53,
    "http": 80,
    "pop3": 110,
    "ntp": 123,
    "imap": 143,
    "ldap": 389,
    "https": 443,
    "submission": 587,
    "imaps": 993,
    "mysql": 3306,
    "postgresql": 5432,
    "amqp": 5672,
    "redis": 6379,
}
"""The known services. The machine's own list is not used, so that a run does not depend on it."""

_NO_ADDRESS = getattr(socket, "EAI_ADDRFAMILY", socket.EAI_NONAME)


def install() -> None:
    """Install the patch."""
    redirect_builtin(_socket.getaddrinfo, _getaddrinfo)
    redirect_builtin(_socket.getnameinfo, _getnameinfo)
    redirect_builtin(_socket.gethostbyname, lambda incarnation, name, /: dotted(resolve(incarnation, host_text(name))))
    redirect_builtin(_socket.gethostbyname_ex, _gethostbyname_ex)
    redirect_builtin(_socket.gethostbyaddr, _gethostbyaddr)
    redirect_builtin(_socket.gethostname, lambda incarnation: incarnation.host.name)


def _getaddrinfo(
    incarnation: Incarnation,
    host: Any,
    port: Any,
    family: int = 0,
    type: int = 0,  # noqa: A002
    proto: int = 0,
    flags: int = 0,
) -> Any:
    family, kind, proto, flags = map(operator.index, (family, type, proto, flags))
    if not isinstance(host, (str, bytes, types.NoneType)):
        raise TypeError("getaddrinfo() argument 1 must be string or None")
    if not isinstance(port, (int, str, bytes, types.NoneType)):
        raise OSError("Int or String expected")
    if host is None and port is None:
        raise unknown_name()
    if family not in (socket.AF_UNSPEC, socket.AF_INET, socket.AF_INET6):
        raise lookup_error(socket.EAI_FAMILY, "ai_family not supported")
    kinds = [(it, number) for it, number in _PROTOCOLS if kind in (0, it) and proto in (0, number)]
    if not kinds:
        raise lookup_error(socket.EAI_SOCKTYPE, "ai_socktype not supported")
    number, name = _port_number(port, flags), None if host is None else host_text(host)
    family, address = _address(incarnation, name, family, flags)
    canonical = (name or "") if flags & socket.AI_CANONNAME else ""
    target = (address, number) if family == socket.AF_INET else (address, number, 0, 0)
    return [(family, *it, "" if index else canonical, target) for index, it in enumerate(kinds)]


def _port_number(port: int | str | bytes | None, flags: int) -> int:
    text = str(int(port)) if isinstance(port, int) else host_text(port or "0")
    if text.isascii() and text.isdigit():
        return int(text) % 65536  # as glibc does
    if flags & socket.AI_NUMERICSERV:
        raise unknown_name()
    if text not in _SERVICES:
        raise lookup_error(socket.EAI_SERVICE, "Servname not supported for ai_socktype")
    return _SERVICES[text]


def _address(incarnation: Incarnation, name: str | None, family: int, flags: int) -> tuple[int, str]:
    """Return the family and the address for a name. Only an IPv6 address in text gives IPv6, unless that is asked."""
    if name is None:
        if family == socket.AF_INET6:
            return family, "::" if flags & socket.AI_PASSIVE else "::1"
        return socket.AF_INET, dotted(0 if flags & socket.AI_PASSIVE else LOCALHOST)
    if (text := _ipv6_text(name)) is not None:
        found = socket.AF_INET6, text
    elif name in ("", "<broadcast>") or (flags & socket.AI_NUMERICHOST and numeric_address(name) is None):
        raise unknown_name()
    else:
        found = socket.AF_INET, dotted(resolve(incarnation, name))
    if family not in (socket.AF_UNSPEC, found[0]):
        raise lookup_error(_NO_ADDRESS, "Address family for hostname not supported")
    return found


def _ipv6_text(name: str) -> str | None:
    with contextlib.suppress(OSError, ValueError):
        return _socket.inet_ntop(socket.AF_INET6, _socket.inet_pton(socket.AF_INET6, name.partition("%")[0]))
    return None


def _getnameinfo(incarnation: Incarnation, address: Any, flags: int, /) -> tuple[str, str]:
    if not isinstance(address, tuple) or not 2 <= len(address) <= 4 or not isinstance(address[0], str):
        raise TypeError("getnameinfo(): illegal sockaddr argument")
    flags, port = operator.index(flags), operator.index(address[1]) % 65536
    family, text = _address(incarnation, address[0], socket.AF_UNSPEC, socket.AI_NUMERICHOST)
    if family == socket.AF_INET and len(address) != 2:
        raise OSError("IPv4 sockaddr must be 2 tuple")
    name = (
        None
        if flags & socket.NI_NUMERICHOST or family != socket.AF_INET
        else name_of(incarnation, resolve(incarnation, text))
    )
    if name is not None and (lookups := incarnation.variations.failed_lookups) is not None:
        lookups.check(name)
    if name is None and flags & socket.NI_NAMEREQD:
        raise unknown_name()
    services = () if flags & socket.NI_NUMERICSERV else (it for it, number in _SERVICES.items() if number == port)
    return name or text, next(iter(services), str(port))


def _gethostbyname_ex(incarnation: Incarnation, name: Any, /) -> tuple[str, list[str], list[str]]:
    ip = resolve(incarnation, text := host_text(name))
    return (numeric_address(text) is None and name_of(incarnation, ip)) or text, [], [dotted(ip)]


def _gethostbyaddr(incarnation: Incarnation, address: Any, /) -> tuple[str, list[str], list[str]]:
    if (
        _ipv6_text(text := host_text(address))
        or (name := name_of(incarnation, ip := resolve(incarnation, text))) is None
    ):
        raise _host_error(1, "Unknown host")
    if (lookups := incarnation.variations.failed_lookups) is not None and lookups.fails(name):
        sleep(lookups.failure_seconds())
        raise _host_error(2, "Host name lookup failure")
    return name, [], [dotted(ip)]


def _host_error(number: int, text: str) -> socket.herror:
    return socket.herror(11_000 + number, "host not found") if WINDOWS else socket.herror(number, text)
