"""Describes a failure of ``Tolerance(alike=)`` by the keys, indices and members in which the nodes differ."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator, Mapping, Set
from dataclasses import fields, is_dataclass
from itertools import takewhile
from operator import eq
from typing import Any

import numpy as np

from ...cluster import Cluster
from ...cluster.nodes.inspection import canonical, entries_of

__all__ = ["describe_divergence"]

MAX_SHOWN, MAX_TEXT = 3, 60
"""The number of differences that are listed for two nodes, and the length to which their values are cut."""


def describe_divergence(cluster: Cluster, detail: str) -> str:
    """Return the simulator's report of a divergence, with the differences in place of values that are collections."""
    parts, scopes = cluster._named_parts(), dict[str, list[str]]()
    for name in cluster.tolerance.alike:
        part, _, entry = name.partition(".")
        prefix, entry = (f"{part}.", entry) if entry and part in parts else ("", name)
        scopes.setdefault(prefix, []).append(entry)
    view = cluster._view
    own, present = view.python_nodes(), view.present()
    for prefix, entries in scopes.items():
        nodes = [node for node in view.names if node.startswith(prefix) and view.is_up(node)]
        statuses = {node: entries_of(present.node(node)) if node in own else present.status(node) for node in nodes}
        nodes = [node for node in nodes if statuses[node].keys() >= set(entries)]
        for entry in entries:
            head = f"nodes do not agree on {entry}: "
            if nodes and detail.startswith(f"{head}{nodes[0]} "):
                text = _comparison(entry, {node: statuses[node][entry] for node in nodes})
                return head + text if text else detail
    return detail


def _comparison(name: str, values: Mapping[str, Any]) -> str:
    """Compare the first node with one node for each other value. Return an empty text for short, plain values."""
    groups: dict[str, list[str]] = {}
    for node, value in values.items():
        groups.setdefault(canonical(value), []).append(node)
    if max(map(len, groups)) <= MAX_TEXT and all(_parts(value) is None for value in values.values()):
        return ""
    first, *others = (nodes[0] for nodes in groups.values())
    clauses = []
    for other in others:
        found = list(_differences(name, values[first], values[other]))
        more = f" and {len(found) - MAX_SHOWN:,} more" * (len(found) > MAX_SHOWN)
        clauses.append(f"{first} and {other} differ in {', '.join(found[:MAX_SHOWN])}{more}")
    clauses += [f"{nodes[0]} agrees with {', '.join(nodes[1:])}" for nodes in groups.values() if nodes[1:]]
    return "; ".join(clauses) if others else ""


def _differences(path: str, left: Any, right: Any) -> Iterator[str]:
    """Yield the innermost parts in which two values differ, each with both sides."""
    if (texts := (canonical(left), canonical(right)))[0] == texts[1]:
        return
    sides, found = (_parts(left), _parts(right)), list[str]()
    if sides[0] is not None and sides[1] is not None:
        for key in sides[0] | sides[1]:
            if key in sides[0] and key in sides[1]:
                found += _differences(path + key, sides[0][key], sides[1][key])
            else:
                shown = (_cut(canonical(side[key]), 0) if side and key in side else "missing" for side in sides)
                found.append(f"{path}{key if key[0] in '[.' else ''} ({' vs. '.join(shown)})")
    common_length = sum(takewhile(bool, map(eq, *texts)))
    start = max(common_length - MAX_TEXT // 2, 0)
    yield from found or [f"{path} ({_cut(texts[0], start)} vs. {_cut(texts[1], start)})"]


def _parts(value: Any) -> dict[str, Any] | None:
    """Return the parts of a collection by the suffixes that select them, or None for another value."""
    if isinstance(value, Mapping):
        return {f"[{canonical(key)}]": part for key, part in value.items()}
    if isinstance(value, Set):
        return {f" {canonical(member)}": member for member in sorted(value, key=canonical)}
    if isinstance(value, list | tuple | deque) or (isinstance(value, np.ndarray) and value.ndim):
        return {f"[{index}]": part for index, part in enumerate(value)}
    if is_dataclass(value):
        return {f".{field.name}": getattr(value, field.name, None) for field in fields(value) if field.compare}
    return None


def _cut(text: str, start: int) -> str:
    return "..." * (start > 0) + text[start : start + MAX_TEXT] + "..." * (len(text) > start + MAX_TEXT)
