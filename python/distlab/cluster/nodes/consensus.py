"""Ready-made safety properties for consensus protocols that are written in Python."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, ClassVar

from ... import units
from ..._compat._saved import Savable
from ..._core import World
from ..._support._expect import CALLABLE, NONE, expect
from ...errors import ParameterError, ParameterTypeError
from .remembering import Remembered

__all__ = ["PaxosSafety", "RaftSafety"]


def _own_status(node: Any) -> Any:
    method = getattr(node, "status", None)
    return method() if callable(method) else None


@dataclass(frozen=True, kw_only=True)
class _Safety(Savable):
    """A set of invariants that the native module checks from the nodes' status."""

    status: Callable[[Any], Mapping[str, Any] | None] | None = None
    checks: Sequence[str] | None = None

    _kind: ClassVar[str]
    _needs: ClassVar[Mapping[str, tuple[str, ...]]]  # the entries of a status that each check reads
    _is_distlab_invariant: ClassVar[bool] = True

    def __post_init__(self) -> None:
        expect(CALLABLE, NONE, status=self.status)
        if self.checks is not None:
            chosen = units.members(self.checks, "checks", "a list of names of checks")
            if not chosen:
                raise ParameterError("checks", self.checks, f"some of {', '.join(self._needs)}")
            object.__setattr__(self, "checks", tuple(units.choice(it, "checks", tuple(self._needs)) for it in chosen))

    def __call__(self, view: Any) -> bool:
        allowed = "a predicate of a view: give this as a class attribute of a node, or in invariants="
        raise ParameterTypeError("predicate", self, allowed)

    @property
    def _keys(self) -> tuple[str, ...]:
        return tuple(dict.fromkeys(key for check in self.checks or self._needs for key in self._needs[check]))

    def _remembered(self, name: str) -> list[Remembered]:
        shared = (self, self._kind, self.status or _own_status, self._keys, getattr(self, "quorum", None))
        return [Remembered(name, check, *shared) for check in self.checks or self._needs]

    def _reports(self, world: World) -> list[Mapping[str, Any]]:
        """Return the status of each running node that reports an entry which the checks read."""
        objects = (world.object(name) for name in world.python_nodes())
        statuses = ((self.status or _own_status)(node) for node in objects if node is not None)
        return [it for it in statuses if isinstance(it, Mapping) and it.keys() & (set(self._keys) - {"role"})]

    def _missing(self, reports: list[Mapping[str, Any]]) -> list[str]:
        return [key for key in self._keys if not reports or not all(key in report for report in reports)]

    def _require_reports(self, world: World) -> None:
        if not world.python_nodes():
            problem = "it checks nodes of dl.Node. A built-in system has its own invariants: pass True"
            raise ParameterError("invariants", type(self).__name__, "invariants of this system", problem)
        if missing := self._missing(self._reports(world)):
            possible = [check for check, keys in self._needs.items() if not set(keys) & set(missing)]
            advice = f", or choose checks={possible!r}" if possible else ""
            problem = f"the status() of the nodes lacks {', '.join(map(repr, missing))}: report that{advice}"
            raise ParameterError(f"invariants[{type(self).__name__}]", missing, "a complete status", problem)


@dataclass(frozen=True, kw_only=True)
class RaftSafety(_Safety):
    """The safety properties of Raft, for servers written in Python. They remember what a crashed server knew.

    Make this a class attribute of your server, or pass it as ``invariants=``. After each step it reads these entries of
    the server's ``status()``, and checks what has changed. It skips nodes that report none of them, such as clients.

    - ``role`` (``"leader"`` or another string), ``term``, and ``voted_for``, which is a node's name or None.
    - ``log``: a list of entries, each ``(term, ...)`` or with a field ``term``. Return the list itself, not a copy.
    - ``commit_index``, and ``first_index``, the index of ``log[0]``, if that is not always 1.
    - Optionally ``voters``: the servers of which this one needs a majority to be elected, or ``"all"`` for all nodes.
      Then a leader must have such a majority of votes, and a server that lacks a committed entry is reported as soon as
      it could be elected.

    Parameters
    ----------
    status : callable, optional
        Returns these entries for a node's object, in place of its ``status()``; or None to skip the node.
    checks : list of str, optional
        Some of ``VoteOnce`` (one vote per term), ``ElectionSafety`` (one leader per term), ``LogMatching``,
        ``LeaderCompleteness`` and ``StateMachineSafety`` (one committed entry per index); by default all.

    Notes
    -----
    Each step compares the last 128 entries of a log, or of a dict of :class:`PaxosSafety`. A longer one, of n entries,
    is compared in full every n/8 steps of its node, after a restart, and whenever a call such as ``run`` or ``settle``
    ends. So a change of an old entry is reported later than it happened, and is missed if it is undone before.
    ``explore`` compares all entries at each step.

    Examples
    --------
    >>> import distlab as dl
    >>> class Usurper(dl.Node):
    ...     safety = dl.RaftSafety(checks=["ElectionSafety"])
    ...     role = "follower"
    ...     def on_call(self, cx, op, call):
    ...         self.role = "leader"
    ...     def status(self):
    ...         return {"role": self.role, "term": 1}
    >>> cluster = dl.Cluster.of([Usurper(), Usurper()], manual=True, check_invariants=True)
    >>> cluster.call("n0", "lead")
    >>> cluster.crash("n0").call("n1", "lead")
    Traceback (most recent call last):
    ...
    distlab.InvariantViolation: ElectionSafety: n0 and n1 were both elected in term 1 ...
    """

    _kind = "raft"
    _needs: ClassVar[Mapping[str, tuple[str, ...]]] = {
        "VoteOnce": ("term", "voted_for"),
        "ElectionSafety": ("role", "term"),
        "LogMatching": ("term", "log"),
        "LeaderCompleteness": ("role", "term", "log", "commit_index"),
        "StateMachineSafety": ("term", "log", "commit_index"),
    }


@dataclass(frozen=True, kw_only=True)
class PaxosSafety(_Safety):
    """The safety properties of Paxos, for nodes written in Python. They remember what a crashed node knew.

    Use it like :class:`RaftSafety`. It reads these entries of a node's ``status()``. With several instances of Paxos,
    each entry is a dict by instance.

    - ``accepted``, from acceptors: None, or the pair ``(ballot, value)``. A ballot is an integer, or a tuple of
      integers and strings.
    - Optionally ``chosen``, from learners: None, or the value that the node has learned.

    Parameters
    ----------
    status : callable, optional
        Returns these entries for a node's object, in place of its ``status()``; or None to skip the node.
    checks : list of str, optional
        Some of ``OneChosenValue``, ``OneValuePerBallot`` and ``BallotsIncrease`` (an acceptor accepts no ballot after a
        higher one); by default all.
    quorum : int, optional
        The number of acceptors that must accept a ballot for its value to be chosen; by default a majority.

    Examples
    --------
    >>> import distlab as dl
    >>> class Gullible(dl.Node):
    ...     accepted = None
    ...     def on_call(self, cx, op, proposal):
    ...         self.accepted = proposal
    >>> safety = dl.PaxosSafety(status=lambda node: {"accepted": node.accepted})
    >>> cluster = dl.Cluster.of([Gullible()], manual=True, check_invariants=safety)
    >>> cluster.call("n0", (1, "a")), cluster.call("n0", (2, "b"))
    Traceback (most recent call last):
    ...
    distlab.InvariantViolation: OneChosenValue: "a" was chosen in ballot 1, but {n0} accepted "b" in ballot 2 ...
    """

    quorum: int | None = None

    _kind = "paxos"
    _needs: ClassVar[Mapping[str, tuple[str, ...]]] = {
        "OneChosenValue": ("accepted", "chosen"),
        "OneValuePerBallot": ("accepted",),
        "BallotsIncrease": ("accepted",),
    }

    def __post_init__(self) -> None:
        super().__post_init__()
        if self.quorum is not None:
            units.count(self.quorum, "quorum")

    def _require_reports(self, world: World) -> None:
        super()._require_reports(world)
        down = sum(world.object(name) is None for name in world.python_nodes())
        acceptors = down + sum("accepted" in report for report in self._reports(world))
        if self.quorum is not None and self.quorum > acceptors:
            raise ParameterError("quorum", self.quorum, f"at most the number of acceptors, {acceptors}")

    def _missing(self, reports: list[Mapping[str, Any]]) -> list[str]:
        return [] if any("accepted" in report for report in reports) else ["accepted"]
