"""Resolves the names of hosts, and converts between Python's socket addresses and the kernel's."""

from __future__ import annotations

import socket
from typing import Any

from .current import current_life

__all__ = ["dotted", "parse_address", "resolve", "show_address"]


def dotted(ip: int) -> str:
    """Return an IPv4 address as text."""
    return socket.inet_ntoa(ip.to_bytes(4))


def resolve(name: str) -> int:
    """Return the IPv4 address of a host's name, of ``localhost``, or of an address in text."""
    if (host := current_life().host.site.hosts.get(name)) is not None:
        return host.ip
    try:
        return int.from_bytes(socket.inet_aton({"": "0.0.0.0", "localhost": "127.0.0.1"}.get(name, name)))
    except OSError:
        raise socket.gaierror(socket.EAI_NONAME, "Name or service not known") from None


def parse_address(address: Any) -> tuple[int, int]:
    """Return the kernel's form of a pair ``(host, port)``."""
    return resolve(address[0]), address[1]


def show_address(address: tuple[int, int]) -> tuple[str, int]:
    """Return Python's form of an address of the kernel."""
    return dotted(address[0]), address[1]
