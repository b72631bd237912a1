"""Selects nodes by name, role, part or class, and names the targets of faults that depend on roles."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from functools import cached_property
from typing import TYPE_CHECKING, Any, NamedTuple

from ... import units
from ...errors import ParameterError, ParameterTypeError

if TYPE_CHECKING:
    from ..base import Cluster

__all__ = ["OTHERS", "Resolver", "Selection", "Target", "selectors"]

OTHERS = "*"
"""The key of a mapping that stands for all nodes that no other key selects."""

_CLASS = "class "

_SINGLE_ROLES = ("leader", "primary", "coordinator", "head", "tail", "sequencer")
"""The roles in which a node of a lower term has been deposed."""


def selectors(value: Any, parameter: str, allowed: str = "") -> tuple[str, ...]:
    """Validate one or more selectors. A class becomes its name, so that it can be saved."""
    allowed = allowed or "a node, a role, a part or a class of nodes, or several of them"
    given = [value] if isinstance(value, str | type) else units.members(value, parameter, allowed)
    if not all(isinstance(selector, str | type) for selector in given):
        raise ParameterTypeError(parameter, value, allowed)
    if not given:
        raise ParameterError(parameter, value, allowed)
    return tuple(_CLASS + selector.__name__ if isinstance(selector, type) else selector for selector in given)


class Target(NamedTuple):
    """A node or a role in a plan, with conditions that the simulator checks (``src/sim/world/faults/roles.rs``)."""

    name: str
    rank: str = ""
    """The position among the nodes in the role, such as ``"2"`` or ``"2 by term"``."""
    among: tuple[str, ...] = ()
    excluded: tuple[str, ...] = ()
    """The roles in which the node is spared."""

    @classmethod
    def parse(cls, text: str) -> Target:
        """Return the target that a text stands for. One of no known form is a plain name."""
        name, _, roles = text.partition(" except ")
        if roles:
            return cls(name, excluded=tuple(roles.split(", ")))
        head, _, nodes = text.partition(" among ")
        name, _, rank = head.partition(" #")
        target = cls(name, rank, tuple(nodes.split(", ")) if nodes else ())
        number = rank.removesuffix(" by term") if rank else "0"
        return (
            target if number.isascii() and number.isdigit() and len(number) < 10 and str(target) == text else cls(text)
        )

    def is_valid_for(self, nodes: Sequence[str]) -> bool:
        """Return whether this is more than a plain name, and names only these nodes."""
        return any(self[1:]) and all(node in nodes for node in ([self.name] if self.excluded else self.among))

    def in_part(self, part: str) -> Target:
        """Return the target with the names that a system uses."""
        among, excluded = (tuple(f"{part}.{name}" for name in names) for names in (self.among, self.excluded))
        return Target(f"{part}.{self.name}", self.rank, among, excluded)

    def __str__(self) -> str:
        clauses = (" #", self.rank), (" among ", ", ".join(self.among)), (" except ", ", ".join(self.excluded))
        return self.name + "".join(word + text for word, text in clauses if text)


class Selection(NamedTuple):
    """A set of nodes that may depend on their roles."""

    covers: Callable[[str, str | None], bool]
    """Returns whether a node is selected while it has a role."""
    roles: frozenset[str] = frozenset()
    """The roles that matter. All others are treated like None."""

    @classmethod
    def of(cls, nodes: Iterable[str], roles: Iterable[str] = ()) -> Selection:
        """Return the selection of these nodes, and of all nodes in these roles."""
        names, held = frozenset(nodes), frozenset(roles)
        return cls(lambda node, role: node in names or role in held, held)

    @classmethod
    def union(cls, some: Sequence[Selection]) -> Selection:
        """Return the selection of the nodes that any of these selects."""
        roles = frozenset(role for one in some for role in one.roles)
        return cls(lambda node, role: any(one.covers(node, role) for one in some), roles)

    def __and__(self, other: Selection) -> Selection:
        roles = self.roles | other.roles
        return Selection(lambda node, role: self.covers(node, role) and other.covers(node, role), roles)

    def __invert__(self) -> Selection:
        return Selection(lambda node, role: not self.covers(node, role), self.roles)


class Resolver:
    """Resolves selectors in a cluster. It caches the roles, so it is valid only until the cluster runs."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._found: dict[str, tuple[list[str], list[str]]] = {}

    @cached_property
    def _parts(self) -> dict[str, Resolver]:
        return {name: Resolver(part) for name, part in self._cluster._named_parts().items()}

    @cached_property
    def present(self) -> dict[str, str | None]:
        """The role that each node has now."""
        if self._parts:
            held = ((name, *entry) for name, part in self._parts.items() for entry in part.present.items())
            return {f"{name}.{node}": role and f"{name}.{role}" for name, node, role in held}
        roles = {node: self._cluster._world.status(node).get("role") for node in self._cluster.nodes}
        return {node: role if isinstance(role, str) else None for node, role in roles.items()}

    def select(self, names: Iterable[str], parameter: str) -> Selection:
        """Return the nodes that any of these selectors stands for. An unknown one is an error."""
        nodes, roles = [], []
        for name in names:
            if not any(found := self.find(name)):
                known = [*self._parts, *dict.fromkeys(filter(None, self.present.values())), *self._cluster.nodes]
                allowed = f"a node, role, part or class of this cluster, such as {', '.join(known[:12])}"
                raise ParameterError(parameter, name, f"{allowed}. A class lists the roles that come later in `roles`")
            nodes += found[0]
            roles += found[1]
        return Selection.of(nodes, roles)

    def find(self, name: str) -> tuple[list[str], list[str]]:
        """Return the nodes and the roles that a selector stands for. A node hides a role of the same name."""
        if name not in self._found:
            self._found[name] = self._find_in_parts(name) if self._parts else self._find(name)
        return self._found[name]

    def _find(self, name: str) -> tuple[list[str], list[str]]:
        cluster = self._cluster
        if name in cluster.nodes:
            return [name], []
        if name.startswith(_CLASS):
            own = cluster._world.python_nodes()
            bases = {node: type(own.get(node, cluster)).__mro__ for node in cluster.nodes}
            return [node for node in bases if any(_CLASS + base.__name__ == name for base in bases[node])], []
        is_role = name in self.present.values() or name in (*cluster._roles, *cluster._roles_taken)
        return [], [name] if is_role else []

    def _find_in_parts(self, name: str) -> tuple[list[str], list[str]]:
        if name in self._parts:
            return self._cluster._nodes_named([name]), []
        part, _, local = name.partition(".")
        asked = {part: local} if part in self._parts else dict.fromkeys(self._parts, name)
        found = {part: self._parts[part].find(local) for part, local in asked.items()}
        nodes, roles = ([f"{part}.{local}" for part in found for local in found[part][index]] for index in (0, 1))
        return nodes, roles

    def possible_roles(self, node: str, roles: Iterable[str]) -> list[str]:
        """Return those of the roles that do not belong to another part than the node, sorted."""
        return sorted(role for role in roles if not self._parts or role.partition(".")[0] == node.partition(".")[0])

    def local(self, role: str) -> str:
        """Return a role as its nodes report it."""
        return role.partition(".")[2] if self._parts else role

    def rank_format(self, role: str, *, by_term: bool) -> str:
        """Return the format of the ranks with which random faults reach all nodes that a role stands for.

        It is empty if the role stands for one node. ``by_term`` asks for the highest term, unless the role is shared.
        """
        is_shared = self.local(role) != "leader" and list(self.present.values()).count(role) > 1
        if self.local(role) in _SINGLE_ROLES:
            return "{} by term" if is_shared else ""
        return "{} by term" if by_term and not is_shared else "{}"
