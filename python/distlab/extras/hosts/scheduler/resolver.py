"""Resolves the names of hosts, and converts between Python's socket addresses and the kernel's."""

from __future__ import annotations

import operator
import socket
from typing import TYPE_CHECKING, Any

from ..interpreter import WINDOWS

if TYPE_CHECKING:
    from .descriptors import Address
    from .incarnation import Incarnation

__all__ = [
    "LOCALHOST",
    "dotted",
    "host_text",
    "lookup_error",
    "name_of",
    "numeric_address",
    "parse_address",
    "resolve",
    "show_address",
    "unknown_name",
]

LOCALHOST = 0x7F00_0001

_SPECIAL_NAMES = {"": 0, "<broadcast>": 0xFFFF_FFFF}


def dotted(ip: int) -> str:
    """Return an IPv4 address as text."""
    return socket.inet_ntoa(ip.to_bytes(4))


def lookup_error(number: int, text: str) -> socket.gaierror:
    """Return an error of ``getaddrinfo``. Python on Windows has one text for all of them."""
    return socket.gaierror(number, "getaddrinfo failed" if WINDOWS else text)


def unknown_name() -> socket.gaierror:
    """Return the error for a name that does not resolve."""
    return lookup_error(socket.EAI_NONAME, "Name or service not known")


def host_text(name: Any) -> str:
    """Return a host's name or address, given as a string or as bytes, as a string."""
    if isinstance(name, (bytes, bytearray)):
        name = name.decode(errors="replace")
    if not isinstance(name, str):
        raise TypeError(f"str, bytes or bytearray expected, not {type(name).__name__}")
    if "\0" in name:
        raise TypeError("host name must not contain null character")
    return name


def numeric_address(text: str) -> int | None:
    """Return the IPv4 address that is written in ``text``, or None if it is a name."""
    try:
        return int.from_bytes(socket.inet_aton(text)) if text.isascii() and len(text.split()) == 1 else None
    except OSError:
        return None


def resolve(incarnation: Incarnation, name: str) -> int:
    """Return the IPv4 address of a host's name, of ``localhost``, or of an address in text. Case is ignored."""
    if (lookups := incarnation.variations.failed_lookups) is not None:
        lookups.check(name)
    hosts, folded = incarnation.host.site.hosts, name.removesuffix(".").lower()
    if folded == "localhost":
        return LOCALHOST
    if name in hosts:
        return hosts[name].ip
    if (ip := _SPECIAL_NAMES.get(name, numeric_address(name))) is not None:
        return ip
    for host in hosts.values():
        if host.name.lower() == folded:
            return host.ip
    raise unknown_name()


def name_of(incarnation: Incarnation, ip: int) -> str | None:
    """Return the name of an IPv4 address, or None if it has none."""
    if ip == LOCALHOST:
        return "localhost"
    if ip == incarnation.host.ip:  # other hosts may share it
        return incarnation.host.name
    return next((it.name for it in incarnation.host.site.hosts.values() if it.ip == ip), None)


def parse_address(incarnation: Incarnation, address: Any, caller: str) -> Address:
    """Return the kernel's form of a pair ``(host, port)``. ``caller`` names the method in an error."""
    if not isinstance(address, tuple):
        raise TypeError(f"{caller}(): AF_INET address must be tuple, not {type(address).__name__}")
    if len(address) != 2:
        raise TypeError("AF_INET address must be a pair (host, port)")
    name, port = host_text(address[0]), operator.index(address[1])
    if not 0 <= port <= 65535:
        raise OverflowError(f"{caller}(): port must be 0-65535.")
    return resolve(incarnation, name), port


def show_address(address: Address) -> tuple[str, int]:
    """Return Python's form of an address of the kernel."""
    return dotted(address[0]), address[1]
