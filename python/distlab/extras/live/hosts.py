"""Validates the ``hosts`` of a live cluster: the address that each node listens on, and the command that reaches it."""

from __future__ import annotations

import ipaddress
import os
import shutil
import socket
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from ...errors import ParameterError, ParameterTypeError, UnknownNode

__all__ = ["LOCAL", "Host", "checked_hosts", "remote_address"]

_PAIR = "an address and a command, such as ('192.0.2.5', ['ssh', 'a.example', 'python3'])"
_ADDRESS = "the IP address of one interface, not a host name or a wildcard, multicast or broadcast address"
_COMMAND = "a command that starts Python, as a list of words such as ['ssh', 'a.example', 'python3']"


class Host(NamedTuple):
    """The machine of a node."""

    ip: str
    command: list[str] | None  # None for the owner's own Python


LOCAL = Host("127.0.0.1", None)


def checked_hosts(hosts: Any, nodes: Sequence[str]) -> dict[str, Host]:
    """Return the host of each of ``nodes``."""
    if hosts is not None and not isinstance(hosts, Mapping):
        raise ParameterTypeError("hosts", hosts, f"a mapping of each node to {_PAIR}")
    found = dict.fromkeys(nodes, LOCAL)
    for name, host in (hosts or {}).items():
        if name not in found:
            raise UnknownNode(name, tuple(nodes))
        parameter = f"hosts[{name!r}]"
        if not isinstance(host, tuple | list) or len(host) != 2:
            raise ParameterTypeError(parameter, host, _PAIR)
        found[name] = Host(_address(host[0], parameter), _command(host[1], parameter))
    hidden = [name for name, it in found.items() if ipaddress.ip_address(it.ip).is_loopback]
    if hidden and (remote := remote_address([it.ip for it in found.values()])):
        problem = f"{', '.join(hidden)} would listen on loopback, which {remote} cannot reach: give every node a host"
        raise ParameterError("hosts", hosts, "addresses that can reach each other", problem)
    return found


def remote_address(addresses: Sequence[str]) -> str | None:
    """Return the first address that does not belong to this machine, if there is one. No packet is sent."""
    for ip in addresses:
        try:
            with socket.socket(socket.AF_INET6 if ":" in ip else socket.AF_INET) as probe:
                probe.bind((ip, 0))
        except OSError:
            return ip
    return None


def _address(text: Any, parameter: str) -> str:
    if not isinstance(text, str):
        raise ParameterTypeError(parameter, text, _ADDRESS)
    try:
        ip = ipaddress.ip_address(text)
    except ValueError:
        raise ParameterError(parameter, text, _ADDRESS) from None
    ip = getattr(ip, "ipv4_mapped", None) or ip
    if ip.is_unspecified or ip.is_multicast or str(ip) == "255.255.255.255" or "%" in text:
        raise ParameterError(parameter, text, _ADDRESS)
    return str(ip)


def _command(command: Any, parameter: str) -> list[str]:
    if not isinstance(command, list | tuple) or not all(isinstance(it, str | os.PathLike) for it in command):
        raise ParameterTypeError(parameter, command, _COMMAND)
    words = [os.fsdecode(it) for it in command]
    if not words or any("\0" in it for it in words):
        raise ParameterError(parameter, command, _COMMAND)
    if (program := shutil.which(words[0])) is None:
        raise ParameterError(parameter, command, _COMMAND, f"the program {words[0]!r} was not found")
    return [str(Path(program).absolute()), *words[1:]]  # a restart may come after a change of directory
