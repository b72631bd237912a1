"""Problems on Raft: the votes that a candidate gets, and the repair of a follower's log.

The rules are those of figure 2 of the paper. The tests run each problem on :class:`distlab.Raft`.
"""

from __future__ import annotations

from collections.abc import Callable
from random import Random
from typing import TYPE_CHECKING, Any, TypeAlias

from ..._support._tables import Block
from ...cluster.nodes.portrait import LogSummary
from ..questions.answers import Items, Selection
from ._problem import Problem

if TYPE_CHECKING:
    from matplotlib.axes import Axes

Log: TypeAlias = list[int]
"""The terms of a log's entries."""

REPAIR_SYNONYMS = {
    **dict.fromkeys(("rejection", "rejections", "rejects"), "rejected"),
    **dict.fromkeys(("index", "prev"), "prevlogindex"),
    **dict.fromkeys(("overwritten", "removed", "deletions"), "deleted"),
}


def _last(log: Log) -> tuple[int, int]:
    """Return the term and index of the last entry. The log with the greater pair is more up to date."""
    return log[-1], len(log)


def _can_win(log: Log, logs: dict[str, Log]) -> bool:
    return 2 * sum(_last(log) >= _last(other) for other in logs.values()) > len(logs)


def _draw_logs(rng: Random, servers: int) -> tuple[dict[str, Log], int]:
    """Return logs that a real run can leave, and the next term. Each leader replicates only some of its entries."""
    logs = {f"S{n}": [1] for n in range(1, servers + 1)}
    next_term = rng.randrange(4, 7)
    for term in range(1, next_term):
        leader = logs[rng.choice([name for name, log in logs.items() if _can_win(log, logs)])]
        leader += [term] * rng.randrange(1, 4)
        for name in rng.sample(list(logs), rng.randrange(servers // 2 + 1)):
            sent = leader[: len(leader) - rng.randrange(2)]
            if logs[name][: len(sent)] != sent:
                logs[name] = sent
    return logs, next_term


def _table(logs: dict[str, Log]) -> Block:
    length = max(map(len, logs.values()))
    rows = [(name, *log, *[""] * (length - len(log))) for name, log in logs.items()]
    return [("index", *range(1, length + 1)), *rows]


def _comparison(log: Log, candidate: Log) -> str:
    if log[-1] != candidate[-1]:
        return f"its last term is {'higher' if log[-1] > candidate[-1] else 'lower'}"
    return f"the same last term, and its log is {'longer' if len(log) > len(candidate) else 'not longer'}"


def votes(rng: Random) -> Problem:
    """Ask which servers vote for a candidate that has a rival in its term."""
    logs, term = _draw_logs(rng, 7)
    candidate, rival = rng.sample(list(logs), 2)
    own, others = logs[candidate], [name for name in logs if name != candidate]

    def voters(accepts: Callable[[Log], bool], has_voted: str | None = rival) -> tuple[str, ...]:
        return tuple(name for name in others if name != has_voted and accepts(logs[name]))

    answer = voters(lambda log: _last(own) >= _last(log))
    reasons = {name: _comparison(logs[name], own) for name in others} | {rival: "it has voted for itself in this term"}
    rows = [(name, *_last(logs[name]), "yes" if name in answer else "no", reasons[name]) for name in others]
    return Problem(
        question=[
            f"Seven Raft servers are in term {term - 1}, without a leader. Each cell is the term of a log entry:",
            _table(logs),
            f"{candidate} and {rival} time out together, and become candidates for term {term}. "
            f"All of {candidate}'s RequestVote messages arrive before any of {rival}'s.",
            f"Which other servers vote for {candidate}?",
        ],
        form=Selection(others, ignored=[candidate.lower(), candidate[1:], "vote", "votes", "voters", "for"]),
        answer=answer,
        mistakes={
            "comparing only the lengths of the logs: the last term counts first": (
                voters(lambda log: len(own) >= len(log))
            ),
            "comparing only the last terms: if they are equal, the length decides": (
                voters(lambda log: own[-1] >= log[-1])
            ),
            "refusing a candidate whose log is exactly as up to date": voters(lambda log: _last(own) > _last(log)),
            "letting a server vote twice in a term: a candidate votes for itself": (
                voters(lambda log: _last(own) >= _last(log), has_voted=None)
            ),
        },
        steps=[
            "A server has one vote in a term, and refuses a candidate whose log is less up to date than its own.",
            f"The last entry of {candidate} has term {own[-1]} and index {len(own)}.",
            [("server", "last term", "last index", "vote", "reason"), *rows],
            f"With its own vote, {candidate} has {len(answer) + 1} of 7, and {'wins' if len(answer) > 2 else 'loses'}.",
        ],
        data={"logs": logs, "term": term, "candidate": candidate, "rival": rival},
    )


def repair(rng: Random) -> Problem | None:
    """Ask how a new leader repairs a follower's log that conflicts with its own."""
    all_logs, term = _draw_logs(rng, 5)
    leader, follower = rng.sample(list(all_logs.values()), 2)
    shorter = min(len(leader), len(follower))
    common = sum(ours == theirs for ours, theirs in zip(leader, follower, strict=False))  # a prefix, by Log Matching
    if common in (1, shorter) or not _can_win(leader, all_logs):
        return None
    rejected, deleted = len(leader) - common, len(follower) - common
    logs, found = {"leader": leader, "follower": follower}, dict(enumerate(follower, 1))
    rows = [
        (index + 1, index, leader[index - 1], found.get(index, "no entry"), "rejects" if index > common else "accepts")
        for index in range(len(leader), common - 1, -1)
    ]
    return Problem(
        question=[
            f"One of five Raft servers has just become leader of term {term}. Each cell is the term of a log entry:",
            _table(logs),
            "The leader adds no new entry. It starts with nextIndex just after its last entry, and lowers it by 1 "
            "after each rejection. Each AppendEntries carries all entries from nextIndex on.",
            "Give three numbers: how many AppendEntries are rejected, the prevLogIndex of the accepted one, and how "
            "many of the follower's old entries are deleted or overwritten.",
        ],
        form=Items(("rejected", "prevLogIndex", "deleted"), synonyms=REPAIR_SYNONYMS, ignored=["entry", "entries"]),
        answer=(rejected, common, deleted),
        mistakes={
            "checking only that the follower has an entry at prevLogIndex: its term must match too": (
                (len(leader) - shorter, shorter, 0)
            ),
            "confusing prevLogIndex with nextIndex, which is 1 higher": (rejected, common + 1, deleted),
            "counting the accepted AppendEntries too": (rejected + 1, common, deleted),
            "deleting only the first conflicting entry: all later ones go too": (rejected, common, 1),
        },
        steps=[
            "The follower accepts if its entry at prevLogIndex has the term prevLogTerm.",
            [("nextIndex", "prevLogIndex", "prevLogTerm", "follower's term there", "follower"), *rows],
            f"Entry {common + 1} conflicts, so the follower deletes its entries {common + 1} to {len(follower)}, and "
            "appends the leader's.",
        ],
        data={"logs": logs, "term": term},
    )


def figure(data: dict[str, Any], answer: Any, ax: Axes | None) -> Axes:
    """Plot the logs. If there is an answer, mark the voters, or add the entries that the follower keeps."""
    from ... import plot

    logs = data["logs"]
    if answer is not None and "candidate" in data:
        logs = {f"{name} (for {data['candidate']})" if name in answer else name: log for name, log in logs.items()}
    elif answer is not None:
        _, common, _ = answer
        logs = logs | {"follower keeps": logs["follower"][:common]}
    uncommitted = {name: LogSummary([(term, "") for term in log], unit="term") for name, log in logs.items()}
    return plot.logs(uncommitted, ax)
