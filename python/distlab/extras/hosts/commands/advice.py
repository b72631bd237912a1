"""Names the option or the form of a program that avoids a problem which a command has met."""

from __future__ import annotations

import re
from collections.abc import Mapping

__all__ = ["loopback_warning", "with_advice"]

_DEFAULT_NETWORK = "127.77."
_SAME_NODE = re.compile(r'[^"]{,200}all map to this \w+')
_LOOPBACK = re.compile(r".{,100}(\ba loopback|\bis loopback|[Ll]oopback (address|range|IP)).{,100}")


def with_advice(refusal: str) -> str:
    """Return the tracer's refusal, with the form that works if there is one."""
    if refusal.startswith("uses UDP,"):
        return f"{refusal}. A Python program has UDP if you give it as one string, such as 'server.py --port 7000'"
    return refusal


def loopback_warning(line: str, host: str, addresses: Mapping[str, str]) -> str | None:
    """Return a warning if a message on ``host`` takes another host for itself, or a host's address for loopback."""
    defaults = {name: address for name, address in addresses.items() if address.startswith(_DEFAULT_NETWORK)}
    if found := _SAME_NODE.search(line):
        words = [word for name, address in defaults.items() if name != host for word in (name, address)]
    elif len(addresses) > 1 and (found := _LOOPBACK.search(line)):
        words = list(defaults.values())
    else:
        return None
    if not any(re.search(rf"(?<![\w.-]){re.escape(word)}(?!\.?[\w-])", found[0]) for word in words):
        return None
    example = ", ".join(f"{name!a}: '10.0.0.{number}'" for number, name in enumerate(list(addresses)[:3], start=1))
    return (
        f"a command on host {host!r} reports {found[0]!a}. The default addresses of hosts, {_DEFAULT_NETWORK}x.y, are "
        f"in the loopback network. Pass others to dl.Hosts: addresses={{{example}{', ...' * (len(addresses) > 3)}}}"
    )
