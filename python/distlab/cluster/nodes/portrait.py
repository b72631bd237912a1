"""The summary of a node that plots and interactive views show, and the actions that the player offers for it."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from types import MappingProxyType
from typing import TYPE_CHECKING, Any, Literal

from ... import units
from ..._compat._saved import Savable
from ..._usercode.walker import attributes_of
from ...errors import ParameterError, ParameterTypeError
from .node import Node

if TYPE_CHECKING:
    from ..base import Cluster

__all__ = ["LogSummary", "NodeSummary", "Verb", "plain_portrait"]

Tone = Literal["", "calm", "running", "leading", "good", "bad"]

LOG_TAIL = 400
"""The number of entries at the end of a log that views show. ``ring.js`` has the same limit."""

TAIL = slice(-LOG_TAIL, None)


@dataclass(frozen=True)
class LogSummary(Savable):
    """The summary of a node's replicated log, which views draw as a row of boxes.

    Parameters
    ----------
    entries : sequence of (int, object)
        A pair for each entry: its group (such as its Raft term), which sets its colour, and its content.
    first : int
        The index of the first entry; earlier ones are in a snapshot.
    committed, applied : int
        The index of the last committed, and of the last applied entry.
    unit : str
        The name of a group, such as ``"term"``.
    words : callable
        Returns a short text for the content of an entry.
    kept : int
        The number of entries before ``entries`` that are omitted, because a view has them or does not show them.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.LogSummary([(1, "x = 5"), (2, "x = 6")], committed=1).last
    2
    """

    entries: Sequence[tuple[int, Any]] = ()
    first: int = 1
    committed: int = 0
    applied: int = 0
    unit: str = "group"
    words: Callable[[Any], str] = str
    kept: int = 0

    @property
    def start(self) -> int:
        """The index of the first of ``entries``."""
        return self.first + self.kept

    @property
    def last(self) -> int:
        """The index of the last entry."""
        return self.start + len(self.entries) - 1


@dataclass(frozen=True)
class NodeSummary(Savable):
    """The summary of a node that plots and interactive views show; returned by :meth:`distlab.Cluster.node_summary`.

    A node written in Python can define its own with a method ``node_summary()`` that returns one.

    Parameters
    ----------
    role : str
        The present role of the node, in a word or two.
    tone : {"", "calm", "running", "leading", "good", "bad"}
        The colour in which the role is drawn: neutral, orange, blue, green or pink. By default each role has its own.
    badge : str
        Text in the middle of the node: at most five characters.
    below : str
        Smaller text below the badge: at most eight characters.
    facts : mapping of str to object
        Other facts about the node, each of them short.
    timer : str, optional
        The timer that is drawn around the node; by default the one that expires first.
    votes : mapping of str to bool or None
        The vote of each node for this one; None while there is no response.
    log : LogSummary, optional
        The log of the node.
    reached : mapping of str to int
        For each other node, the last index up to which its log is known to match this node's (Raft's match index).
    column : int, optional
        The column of the node, counted from 0 on the left, such as 0 for clients and 1 for their servers. If any node
        has one, all are drawn in columns instead of a ring, and those without one are in column 0.
    waiting, in_service : int
        The number of requests in the node's queue, and the number that it is working on. In columns, each request is
        drawn as a box.

    Examples
    --------
    >>> import distlab as dl
    >>> raft = dl.Raft(3, seed=7)
    >>> raft.run_until(raft.has_leader)
    >>> face = raft.node_summary(raft.leader)
    >>> face.role, face.badge, face.log.entries
    ('leader', 'T1', [(1, 'noop')])
    """

    role: str = ""
    tone: Tone = ""
    badge: str = ""
    below: str = ""
    facts: Mapping[str, Any] = field(default_factory=dict)
    timer: str | None = None
    votes: Mapping[str, bool | None] = field(default_factory=dict)
    log: LogSummary | None = None
    reached: Mapping[str, int] = field(default_factory=dict)
    column: int | None = None
    waiting: int = 0
    in_service: int = 0

    def __post_init__(self) -> None:
        units.count(self.waiting, "waiting", least=0)
        units.count(self.in_service, "in_service", least=0)
        if self.column is not None:
            units.count(self.column, "column", least=0)
        elif self.waiting or self.in_service:
            raise ParameterError("column", None, "the number of a column, since only columns show queues")


@dataclass(frozen=True)
class Verb:
    """An action on a node that the player offers as a button.

    Parameters
    ----------
    when : {"up", "down", "paused", "cut", "manual"}
        When the button is shown: while the node runs and is not paused, is down, or is paused; while some link is cut;
        or while the node runs and the cluster is in manual mode.
    act : callable
        Performs the action, given the cluster and the name of the node.

    Examples
    --------
    >>> from distlab.cluster.nodes.portrait import Verb
    >>> wipe = Verb("up", lambda cluster, node: cluster.wipe(node))
    >>> wipe.when
    'up'
    """

    when: Literal["up", "down", "paused", "cut", "manual"]
    act: Callable[[Any, str], object]


FAULT_VERBS: Mapping[str, Verb] = MappingProxyType(
    {
        "crash": Verb("up", lambda cluster, node: cluster.crash(node)),
        "restart": Verb("down", lambda cluster, node: cluster.recover(node)),
        "pause": Verb("up", lambda cluster, node: cluster.pause(node)),
        "resume": Verb("paused", lambda cluster, node: cluster.resume(node)),
        "cut off": Verb("up", lambda cluster, node: cluster.isolate(node)),
        "heal the network": Verb("cut", lambda cluster, node: cluster.heal()),
    }
)
"""The actions that the player offers for the nodes of every cluster."""


def plain_portrait(cluster: Cluster, node: str, *, copies: bool = True) -> NodeSummary:
    """Return the result of a node's own method ``node_summary``, or else a summary made from its status.

    A node without a status shows its attributes. Without ``copies``, those of a Python node are its own objects, which
    are valid only until the cluster runs.
    """
    python_node = _running_object(cluster, node)
    if callable(getattr(python_node, "node_summary", None)):
        found = python_node.node_summary()
        if not isinstance(found, NodeSummary):
            raise ParameterTypeError(f"{node}.node_summary()", found, "a distlab.NodeSummary")
        return found
    facts = dict(cluster.status(node))
    if facts.keys() <= {"role"} and (not facts or node in cluster._world.python_nodes()):
        is_shared = not copies and isinstance(python_node, Node)
        state = attributes_of(python_node) if is_shared else cluster._world.state(node, {"state": True})[0]
        facts = (dict(state) if isinstance(state, Mapping) else {} if state is None else {"state": state}) | facts
    words = [key for key in ("role", "phase", "state") if isinstance(facts.get(key), str)]
    role = facts.pop(words[0]) if words else ""
    numbers = [str(it) for it in facts.values() if isinstance(it, int) and not isinstance(it, bool)]
    badge = numbers[0] if numbers and not role and len(numbers[0]) <= 5 else ""
    if log := cluster._world.node_log(node):
        facts |= {"records in its log": len(log), "last record": log[-1]}
    return NodeSummary(role=role, badge=badge, facts=facts)


def _running_object(cluster: Cluster, node: str) -> Any:
    """Return the object of a node written in Python; None if it is built in or is not running."""
    if not cluster._world.has_started(node):  # the process of a live node is up while it boots
        return None
    try:
        return cluster.node(node)
    except ParameterError:  # a built-in node
        return None
