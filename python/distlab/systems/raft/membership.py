"""Cluster membership, and how it can change (lecture notes 2.3; Ongaro's thesis, chapter 4)."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any, TypeAlias

from ... import _core, units
from ..._compat._saved import Savable
from ..._support._expect import FLAG, LIST, MAPPING, expect
from ...errors import ParameterError, ParameterTypeError

__all__ = ["Member", "Membership", "committed_index", "vote_result"]

Member: TypeAlias = str | int
"""A member of a group: a name, or a number."""

CHANGES = ("voter", "learner", "remove")
_MEMBERS = "distinct members, either all names or all numbers"


def _members(value: Any, parameter: str) -> tuple[Any, ...]:
    """Validate members, and return them as a sorted tuple."""
    if isinstance(value, (str, bytes, Mapping)) or not isinstance(value, Iterable):
        raise ParameterTypeError(parameter, value, _MEMBERS)
    items = list(value)
    for item in items:
        if isinstance(item, bool) or not (isinstance(item, str) or hasattr(item, "__index__")):
            raise ParameterTypeError(parameter, item, _MEMBERS)
    items = [item if isinstance(item, str) else int(item) for item in items]
    if len({type(item) for item in items}) > 1 or len(set(items)) < len(items):
        raise ParameterError(parameter, value, _MEMBERS)
    return tuple(sorted(items))


def _numbered(*sets: Iterable[Any]) -> dict[Any, int]:
    """Assign consecutive numbers to the members of all sets, in sorted order."""
    all_members = {member for members in sets for member in members}
    if len({isinstance(member, str) for member in all_members}) > 1:
        raise ParameterError("members", sorted(map(str, all_members)), "all names, or all numbers")
    return {member: number for number, member in enumerate(sorted(all_members))}


def committed_index(voters: Iterable[Member], acked: Mapping[Any, int], outgoing: Iterable[Member] = ()) -> int | None:
    """Return the highest log index that a majority has acknowledged; in a joint configuration, both majorities.

    Parameters
    ----------
    voters : iterable of str or int
        The voters; in a joint configuration, the new ones.
    acked : mapping
        The last index that each member has acknowledged; 0 for members that are missing.
    outgoing : iterable of str or int
        In a joint configuration, the old voters.

    Returns
    -------
    int or None
        0 if nothing is committed; None if there are no voters.

    Raises
    ------
    ParameterTypeError, ParameterError
        If a member is neither a name nor a number, or is listed twice; if an index is below 0.

    Notes
    -----
    O(n log n) for n voters. Source: Ongaro's thesis, sections 3.5.3 and 4.3.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.raft.committed_index("a b c".split(), {"a": 9, "b": 8})
    8
    >>> dl.raft.committed_index([3, 4, 5], {1: 9, 2: 8, 3: 5, 4: 4}, outgoing=[1, 2, 3])
    4
    """
    incoming, before = _members(voters, "voters"), _members(outgoing, "outgoing")
    if not isinstance(acked, Mapping):
        raise ParameterTypeError("acked", acked, "a mapping of members to indices")
    numbers = _numbered(incoming, before)
    allowed = "an index from 0 to 2**64 - 1"
    indices = {member: units.whole(index, f"acked[{member!r}]", allowed) for member, index in acked.items()}
    reached = [indices.get(member, 0) for member in numbers]
    return _core.quorum_index([numbers[it] for it in incoming], [numbers[it] for it in before], reached)


def vote_result(voters: Iterable[Member], votes: Mapping[Any, bool | None], outgoing: Iterable[Member] = ()) -> str:
    """Return the result of an election: "won", "lost", or "open" if missing votes can still decide it.

    Parameters
    ----------
    voters : iterable of str or int
        The voters; in a joint configuration, the new ones.
    votes : mapping
        The vote of each member: True, False, or None for no reply yet. A missing member counts as None.
    outgoing : iterable of str or int
        In a joint configuration, the old voters. Then both majorities are needed.

    Returns
    -------
    str
        "won", "lost" or "open". With no voters at all, it is "won".

    Raises
    ------
    ParameterTypeError, ParameterError
        If a member is neither a name nor a number, or is listed twice; if a vote is neither a bool nor None.

    Notes
    -----
    O(n) for n voters. Source: Ongaro's thesis, sections 3.4 and 4.3.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.raft.vote_result(["a", "b", "c"], {"a": True, "b": True})
    'won'
    >>> dl.raft.vote_result([1, 2], {1: True, 2: True, 3: False, 4: False}, outgoing=[3, 4])
    'lost'
    """
    incoming, before = _members(voters, "voters"), _members(outgoing, "outgoing")
    if not isinstance(votes, Mapping):
        raise ParameterTypeError("votes", votes, "a mapping of members to votes")
    numbers = _numbered(incoming, before)
    given = {member: units.flag(vote, f"votes[{member!r}]") for member, vote in votes.items() if vote is not None}
    replies = [given.get(member) for member in numbers]
    return _core.quorum_vote([numbers[it] for it in incoming], [numbers[it] for it in before], replies)


@dataclass(frozen=True)
class Membership(Savable):
    """The members of a cluster: voters, and learners that receive the log but do not vote.

    Parameters
    ----------
    voters : iterable of str or int
        The voters; in a joint configuration, the new ones.
    outgoing : iterable of str or int
        The old voters of a joint configuration, in which majorities of both sets decide. Empty otherwise.
    learners : iterable of str or int
        Members that receive the log but do not vote.
    learners_next : iterable of str or int
        Outgoing voters that become learners when the joint configuration is left.
    auto_leave : bool
        Whether a joint configuration is left as soon as it is committed.

    Raises
    ------
    ParameterTypeError, ParameterError
        If a member is neither a name nor a number, is listed twice in a set, or is both voter and learner.

    Notes
    -----
    Source: Ongaro's thesis, chapter 4. It is printed in the format of etcd: ``voters=(2 3)&&(1) learners=(4)``.

    Examples
    --------
    >>> import distlab as dl
    >>> old = dl.Membership([1])
    >>> joint = old.enter_joint({2: "voter", 3: "voter", 4: "learner", 1: "remove"})
    >>> print(joint)
    voters=(2 3)&&(1) learners=(4)
    >>> print(joint.leave_joint())
    voters=(2 3) learners=(4)
    >>> joint.enter_joint({5: "voter"})
    Traceback (most recent call last):
    distlab.ParameterError: membership: config is already joint
    """

    voters: tuple[Any, ...] = ()
    outgoing: tuple[Any, ...] = ()
    learners: tuple[Any, ...] = ()
    learners_next: tuple[Any, ...] = ()
    auto_leave: bool = False

    def __init__(
        self,
        voters: Iterable[Member] = (),
        outgoing: Iterable[Member] = (),
        learners: Iterable[Member] = (),
        learners_next: Iterable[Member] = (),
        auto_leave: bool = False,
    ) -> None:
        sets = {"voters": voters, "outgoing": outgoing, "learners": learners, "learners_next": learners_next}
        for name, value in sets.items():
            object.__setattr__(self, name, _members(value, name))
        object.__setattr__(self, "auto_leave", units.flag(auto_leave, "auto_leave"))
        _numbered(self.voters, self.outgoing, self.learners, self.learners_next)
        if set(self.learners) & {*self.voters, *self.outgoing}:
            raise ParameterError("learners", self.learners, "members that do not vote")
        if not set(self.learners_next) <= set(self.outgoing) - set(self.voters):
            raise ParameterError("learners_next", self.learners_next, "outgoing voters that are no longer voters")

    @property
    def is_joint(self) -> bool:
        """Whether the configuration is joint: majorities of the old and of the new voters decide together."""
        return bool(self.outgoing)

    def committed_index(self, acked: Mapping[Any, int]) -> int | None:
        """Return the highest committed index, as :func:`committed_index` does."""
        return committed_index(self.voters, acked, self.outgoing)

    def vote_result(self, votes: Mapping[Any, bool | None]) -> str:
        """Return the result of an election, as :func:`vote_result` does."""
        return vote_result(self.voters, votes, self.outgoing)

    def simple(self, changes: Mapping[Any, str] | Iterable[tuple[Any, str]]) -> Membership:
        """Return the configuration after changes that add or remove at most one voter.

        Parameters
        ----------
        changes : mapping or iterable of pairs
            For each member to change "voter", "learner" or "remove"; applied in order.

        Raises
        ------
        ParameterError
            If this configuration is joint, more than one voter would change, or none would be left.

        Examples
        --------
        >>> import distlab as dl
        >>> print(dl.Membership(["a", "b"]).simple({"c": "voter"}))
        voters=(a b c)
        """
        expect(MAPPING, LIST, changes=changes)
        return self._changed("simple", changes)

    def enter_joint(
        self, changes: Mapping[Any, str] | Iterable[tuple[Any, str]], *, auto_leave: bool = False
    ) -> Membership:
        """Return the joint configuration with which a change of any number of voters begins.

        Parameters
        ----------
        changes : mapping or iterable of pairs
            For each member to change "voter", "learner" or "remove"; applied in order.
        auto_leave : bool
            Whether the joint configuration is left as soon as it is committed.

        Raises
        ------
        ParameterError
            If this configuration is already joint or has no voters, or no voter would be left.

        Examples
        --------
        >>> import distlab as dl
        >>> print(dl.Membership([1, 2]).enter_joint({3: "voter", 1: "learner"}, auto_leave=True))
        voters=(2 3)&&(1 2) learners_next=(1) autoleave
        """
        expect(MAPPING, LIST, changes=changes)
        expect(FLAG, auto_leave=auto_leave)
        auto = units.flag(auto_leave, "auto_leave")
        return self._changed("enter_joint_auto" if auto else "enter_joint", changes)

    def leave_joint(self) -> Membership:
        """Return the configuration that ends the change, without the outgoing voters.

        Raises
        ------
        ParameterError
            If this configuration is not joint.

        Examples
        --------
        >>> import distlab as dl
        >>> print(dl.Membership([2], outgoing=[1], learners_next=[1]).leave_joint())
        voters=(2) learners=(1)
        """
        return self._changed("leave_joint", ())

    def _changed(self, operation: str, changes: Mapping[Any, str] | Iterable[tuple[Any, str]]) -> Membership:
        steps = list(changes.items() if isinstance(changes, Mapping) else changes)
        for step in steps:
            if not isinstance(step, tuple) or len(step) != 2:
                raise ParameterTypeError("changes", step, "pairs of a member and 'voter', 'learner' or 'remove'")
            _members([step[0]], "changes")
        sets = (self.voters, self.outgoing, self.learners, self.learners_next)
        numbers = _numbered(*sets, [member for member, _ in steps])
        coded = [(units.choice(change, "changes", CHANGES), numbers[member]) for member, change in steps]
        lists = [[numbers[it] for it in members] for members in sets]
        try:
            after = _core.membership_change((*lists, self.auto_leave), operation, coded)  # type: ignore[arg-type]
        except ParameterError as error:
            raise ParameterError("membership", str(self), "another change", error.problem) from None
        by_number = list(numbers)
        voters, outgoing, learners, learners_next = ([by_number[it] for it in members] for members in after[:4])
        return Membership(voters, outgoing, learners, learners_next, after[4])

    def __str__(self) -> str:
        def show(members: tuple[Any, ...]) -> str:
            return f"({' '.join(map(str, members))})"

        text = f"voters={show(self.voters)}"
        if self.outgoing:
            text += f"&&{show(self.outgoing)}"
        if self.learners:
            text += f" learners={show(self.learners)}"
        if self.learners_next:
            text += f" learners_next={show(self.learners_next)}"
        return text + (" autoleave" if self.auto_leave else "")
