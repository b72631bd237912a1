"""Scripted outcomes for the next messages on a link, and the service times of nodes."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import Any, ClassVar, Self

from .. import units
from .._core import World, nanoseconds
from ..distributions import distribution
from ..errors import ParameterError, ParameterTypeError
from ..units import Duration
from .faults.fault_effects import DEFAULT_TIME
from .faults.machine_use import MachineUse
from .replay.journal import journaled

__all__ = ["Wiring"]

FATES = ("ok", "lost", "twice")
"""The outcomes that can be scripted for a message, apart from a delay."""

WILDCARD = "*"
"""The wildcard in a mapping of service times, for all nodes or kinds that are not listed."""


class Wiring(MachineUse):
    """Scripts the outcomes of individual messages, and sets the service times of nodes."""

    _kept: ClassVar[tuple[str, ...]] = ("_limits_clients",)
    _limits_clients: bool = False  # whether the interfaces of clients are limited too, since network= states that
    _valid_kinds: frozenset[str] = frozenset()  # kinds of messages and calls that `_check_service` has accepted

    def script_messages(self, src: str, dst: str, outcomes: Iterable[str | Duration]) -> Self:
        """Set what happens to each of the next messages from ``src`` to ``dst``.

        Later messages are again subject to the network's random loss and latency. Another call for the same link
        appends to its list. A message that is lost to a cut link or an omission fault uses up no entry.

        Parameters
        ----------
        src, dst : str
            The ends of the link.
        outcomes : iterable of str or duration
            For each message ``"ok"`` (it arrives after the network's latency), ``"lost"``, ``"twice"`` (a copy arrives
            1 ms after it), or an extra delay such as ``"5ms"``.

        Raises
        ------
        ParameterError
            If an outcome is none of these, or both ends are the same node.

        Examples
        --------
        >>> import distlab as dl
        >>> class Ear(dl.Node):
        ...     def __init__(self): self.heard = []
        ...     def on_message(self, cx, sender, msg): self.heard.append((msg, cx.now))
        >>> cluster = dl.Cluster.of([Ear(), Ear()], hardware="ideal", network=dl.Network(latency="1ms"))
        >>> cluster.script_messages("n0", "n1", ["lost", "ok", "twice", "5ms"])
        >>> for word in "abcd":
        ...     cluster._world.post("n0", "n1", word)
        >>> cluster.run_for("1s").node("n1").heard
        [('b', 0.001), ('c', 0.001), ('c', 0.002), ('d', 0.006)]
        """
        with self._written("script_messages", (src, dst, outcomes), {}):
            self._world.script_fates(*self._checked_outcomes(src, dst, outcomes))
        return self

    def _checked_outcomes(self, src: str, dst: str, outcomes: Iterable[str | Duration]) -> tuple[str, str, list[Any]]:
        """Validate the arguments of `script_messages`, and return them as data for the simulator."""
        if isinstance(outcomes, str) or not isinstance(outcomes, Iterable):
            raise ParameterTypeError("outcomes", outcomes, "a list of outcomes, one for each message")
        checked = [_fate(it, f"outcomes[{index}]") for index, it in enumerate(outcomes)]
        source, target = units.name(src, "src", "the name of a node"), units.name(dst, "dst", "the name of a node")
        for node in source, target:
            self._world.is_up(node)  # raises UnknownNode
        if source == target:
            raise ParameterError("dst", dst, "a node other than `src`")
        return source, target, checked

    @journaled
    def service(self, takes: Any, node: str | None = None, kind: str | None = None) -> Self:
        """Set the service time: how long nodes take, from now on, to process a message or call.

        The most specific setting applies: for a kind at a node, then for a node, then for a kind, then for all.

        Parameters
        ----------
        takes : Distribution, duration, or pair of durations
            The time for each; a node processes one at a time.
        node : str, optional
            Only this node; all servers by default.
        kind : str, optional
            Only messages and calls of this kind, as named in the trace; all by default.

        Examples
        --------
        >>> import distlab as dl
        >>> raft = dl.Raft(3, seed=1).service("1ms").service("5ms", node="n0", kind="append_entries")
        >>> raft.run_until(raft.has_leader)
        True
        """
        time = distribution(takes, "takes")
        self._world.set_service({"node": node, "kind": kind, "takes": time})
        self._note_service([(node, time)])
        return self

    def _check_service(self, takes: Any, node: str | None, kind: str | None) -> None:
        """Validate the arguments of `service` without changing the cluster.

        Only the simulator can validate a kind, by setting it. That needs a fork, so it is done once for each kind.
        """
        data = {"node": node, "kind": kind, "takes": distribution(takes, "takes")}
        is_valid_kind = kind is None or (isinstance(kind, str) and kind in self._valid_kinds)
        if is_valid_kind and (node is None or self._world.has_node(node)):
            World().set_service({**data, "node": None, "kind": None})
        else:
            self._world.fork().set_service(data)
            if isinstance(kind, str):
                self._valid_kinds |= {kind}

    def _serve(self, services: Mapping[str, Any]) -> None:
        """Apply a mapping of service times by node, or by node and kind."""
        rules = list(service_rules(services))
        for rule in rules:
            self._world.set_service(rule)
        self._note_service((rule["node"], rule["takes"]) for rule in rules)

    def _is_client(self, name: str, state: Any) -> bool:
        """Return whether a new node is a client. Most protocols state that as the variant of its initial state."""
        return bool(self._traits.protocol) and "client" in state[self._traits.protocol]

    def _admit(self, nodes: Mapping[str, Any]) -> None:
        """Set up the nodes that were just added to the world, before they start."""
        for name, state in nodes.items():
            if self._is_client(name, state):
                self._world.set_free(name, self._limits_clients)

    def _exempt_from_service(self, kinds: Iterable[str]) -> None:
        """Give calls of these kinds a service time of 0, in a cluster that was created with service times."""
        if self._effects.served_nodes:
            # The service time of a node takes precedence over that of a kind.
            nodes = sorted({WILDCARD, *self._effects.served_nodes} - {DEFAULT_TIME})
            self._serve(dict.fromkeys(nodes, dict.fromkeys(kinds, 0)))


def service_rules(service: Any) -> Iterator[dict[str, Any]]:
    """Validate the option ``service``, and yield its rules as data for the simulator."""
    if not isinstance(service, Mapping):
        yield {"node": None, "kind": None, "takes": distribution(service, "service")}
        return
    for node, takes in service.items():
        if not isinstance(node, str):
            raise ParameterTypeError("service", node, "names of nodes, or '*' for all")
        kinds = takes if isinstance(takes, Mapping) else {WILDCARD: takes}
        for kind, one in kinds.items():
            if not isinstance(kind, str):
                raise ParameterTypeError(f"service[{node!r}]", kind, "kinds of messages and calls, or '*' for all")
            where = f"service[{node!r}]" + (f"[{kind!r}]" if isinstance(takes, Mapping) else "")
            data = {"node": None if node == WILDCARD else node, "kind": None if kind == WILDCARD else kind}
            yield {**data, "takes": distribution(one, where)}


def _fate(fate: Any, parameter: str) -> Any:
    if fate in FATES:
        return fate
    allowed = "'ok', 'lost', 'twice', or a delay such as '5ms'"
    if isinstance(fate, str) and not fate.strip()[:1].isdigit():
        raise ParameterError(parameter, fate, allowed)
    return {"late": nanoseconds(fate, parameter)}
