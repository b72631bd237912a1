"""The data that plots and widgets show for a Raft server or client."""

from __future__ import annotations

from collections.abc import Mapping
from types import MappingProxyType
from typing import TYPE_CHECKING, Any

from ...cluster.nodes.portrait import FAULT_VERBS, LogSummary, NodeSummary, Tone, Verb, plain_portrait
from ...units import number_text
from .membership import Membership

if TYPE_CHECKING:
    from .cluster import Raft

TONES: Mapping[str, Tone] = {
    "follower": "calm",
    "candidate": "running",
    "pre_candidate": "running",
    "leader": "leading",
}


_SERVER = {"role": {"leader": {"peers": {"id": True, "match_index": True, "next_index": True}}}} | dict.fromkeys(
    ("leader", "commit", "applied", "votes"), True
)
_DISK = {"term": True, "voted_for": True, "log": {"first": True}, "snapshot": {"last_included_index": True}}
PARTS: Mapping[str, Any] = {"state": {"raft": {"server": _SERVER}}, "disk": {"raft": _DISK}}
"""The parts of a server's state that its ``NodeSummary`` needs besides log entries. They do not grow with the log."""


def portrait(raft: Raft, node: str, wanted: slice, known: LogSummary | None = None) -> NodeSummary:
    """Return the summary of a client, or of a server with the ``wanted`` log entries that ``known`` lacks."""
    if node not in raft.nodes:
        return plain_portrait(raft, node)
    live, disk = raft._world.state(node, PARTS)
    disk = disk["raft"]
    server: Any = {"role": "down", "leader": None, "commit": 0, "applied": 0}
    if live is not None:
        server = live["raft"]["server"]
    role, first = server["role"], disk["log"]["first"]
    peers = role["leader"]["peers"] if isinstance(role, Mapping) else []
    role = "leader" if isinstance(role, Mapping) else role
    last = raft._world.status(node)["last_index"]
    indices = range(first, last + 1)[wanted]
    is_known = _is_unchanged(known, indices, disk["term"])
    start, entries = (indices.stop, []) if is_known else _entries(raft, node, first, indices, known)
    log = LogSummary(
        entries=entries,
        first=first,
        committed=max(server["commit"], first - 1),
        applied=max(server["applied"], first - 1),
        unit="term",
        words=words,
        kept=start - first,
    )
    facts = {"term": disk["term"], "voted for": disk["voted_for"], "leader": server["leader"], "last index": last}
    if live is not None:
        facts |= {"committed": log.committed, "applied": log.applied}
    if peers:
        facts["sends next"] = {peer["id"]: peer["next_index"] for peer in peers if peer["id"] != node}
    if disk["snapshot"] is not None:
        facts["snapshot up to"] = disk["snapshot"]["last_included_index"]
    return NodeSummary(
        role="" if live is None else role.replace("_", "-"),
        tone=TONES.get(role, ""),
        badge=f"T{disk['term']}",
        below="" if disk["voted_for"] is None else f"→ {disk['voted_for']}",
        facts=facts,
        timer="heartbeat" if role == "leader" else "election",
        votes=_votes(raft, node, server) if "candidate" in role else {},
        log=log,
        reached={peer["id"]: peer["match_index"] for peer in peers if peer["id"] != node},
    )


def _is_unchanged(known: LogSummary | None, wanted: range, term: int) -> bool:
    """Return whether ``known`` has all ``wanted`` entries. Only a leader of a later term replaces one of this term."""
    if known is None or not known.entries or known.start > wanted.start:
        return False
    return known.last == wanted.stop - 1 and known.entries[-1][0] == term


def _entries(
    raft: Raft, node: str, first: int, wanted: range, known: LogSummary | None
) -> tuple[int, list[tuple[int, Any]]]:
    """Return an index, and the ``wanted`` entries from there on. The earlier ones are unchanged since ``known``.

    A log changes only by truncation and appending, and a truncated entry never returns. So if one entry is unchanged,
    all earlier ones are too. The search for such an entry starts at the end and doubles its step.
    """

    def read(start: int) -> list[tuple[int, Any]]:
        parts = {"disk": {"raft": {"log": {"entries": slice(start - first, wanted.stop - first)}}}}
        found = raft._world.state(node, parts)[1]["raft"]["log"]["entries"]
        return [(entry["term"], entry["command"]) for entry in found]

    if known is not None and known.start <= wanted.start:
        index, step = min(known.last, wanted.stop - 1), 1
        while index > wanted.start:
            entries = read(index)
            if entries and entries[0] == known.entries[index - known.start]:
                return index, entries
            index, step = index - step, 2 * step
    return wanted.start, read(wanted.start)


def _votes(raft: Raft, node: str, server: Mapping[str, Any]) -> dict[str, bool | None]:
    """Return each voter's reply to a candidate: True, False, or None if it has not replied."""
    members = raft.membership(node)
    voters = list(dict.fromkeys([*members.voters, *members.outgoing]))
    return dict(zip(voters, server["votes"], strict=False))


def words(command: Any) -> str:
    """Return a short text for the command of a log entry.

    Examples
    --------
    >>> from distlab.systems.raft.portrait import words
    >>> words("noop"), words({"apply": {"session": None, "op": {"put": {"key": "x", "value": 5}}}})
    ('no-op', 'put x 5')
    """
    if isinstance(command, str):
        return "no-op" if command == "noop" else command
    ((what, content),) = command.items()
    if what == "configure":
        return str(Membership(**content["membership"]))
    op = content["op"] if what == "apply" else what
    if isinstance(op, str):
        return op
    ((kind, fields),) = op.items()
    if kind == "shard":
        return f"reshard: {next(iter(fields))}"
    return " ".join([kind, *map(str, fields.values())])


def _propose(raft: Any, node: str) -> None:
    at = f"at {number_text(raft._now)} s"
    commands = {
        "kv": ("put", "x", at),
        "counter": ("add", 1),
        "lock": ("acquire", "x", at),
        "queue": ("enqueue", "x", at),
        "list": ("append", "x", at),
    }
    machine = raft._server_config["machine"]
    raft.propose(node, commands[machine] if isinstance(machine, str) else ("apply", at))


VERBS: Mapping[str, Verb] = MappingProxyType(
    {
        **FAULT_VERBS,
        "campaign": Verb("up", lambda raft, node: raft.campaign(node)),
        "propose": Verb("up", _propose),
        "tick": Verb("manual", lambda raft, node: raft.tick(node)),
    }
)
"""The actions that the player offers on a server: the faults for any node, and those specific to Raft."""
