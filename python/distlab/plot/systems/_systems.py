"""The picture that ``plot()`` draws for each system whose roles alone do not show what it does."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from ... import units
from ...checkers._history_columns import STATUS
from ...cluster import Cluster
from ...errors import ParameterTypeError
from ...systems._readable import ballot_text, short
from ...systems._replay import SAMPLES, Change, Past
from ..common._text import literal_text
from ..runs._phases import BLUE, CYAN, GREEN, LIGHT, ORANGE, PINK, RED, VIOLET, YELLOW, Phase, Picture

if TYPE_CHECKING:
    from matplotlib.axes import Axes

OPTIONS = ("window", "until", "nodes", "faults", "seed")

MAX_CLIENT_ROWS = 8
"""The maximum number of clients that get a row without being named in ``nodes``."""

MAX_ELEMENTS = 100
"""The maximum size of a set or a text that is written out."""

MAX_MARKS = 3
"""The maximum number of chosen values that are marked."""

OUTCOMES = {"ok": GREEN, "fail": RED, "info": PINK, "pending": YELLOW}

Period = tuple[str, float, float, Any]
"""A node, a start and an end in seconds (nan if it has not ended), and a value."""


@literal_text
def draw(system: str, cluster: Cluster, ax: Axes | None, **options: Any) -> Axes:
    """Draw the picture of a system, or the timeline with its explanation if there is nothing to draw."""
    for name in options.keys() - OPTIONS:
        problem = f"is not an option of {type(cluster).__name__}.plot(); the options are {', '.join(OPTIONS)}"
        raise ParameterTypeError(name, options[name], problem=problem)
    picture = Picture(cluster, ax, **{"seed": cluster.seed, **options})
    return picture.timeline() if picture.is_empty else PICTURES[system](picture, cluster)


def _mapped(past: Past, convert: Callable[[Any], Any]) -> Past:
    """Return the past with other values."""
    found = Past(remark=past.remark)
    for time, node, value in past.changes:
        found.add(time, node, convert(value))
    return found


def _of_periods(nodes: Iterable[str], periods: Iterable[Period], phase: Callable[[Counter[Any]], Phase]) -> Past:
    """Return each node's phases, which ``phase`` derives from the values of its open periods."""
    active = {node: Counter[Any]() for node in nodes}
    edges = []
    for index, (node, start, end, value) in enumerate(it for it in periods if it[0] in active):
        edges += [(start, index, 0, node, value), *([] if math.isnan(end) else [(end, index, 1, node, value)])]
    past = Past()
    for node in active:
        past.add(0.0, node, phase(Counter()))
    for time, _, has_ended, node, value in sorted(edges, key=lambda it: it[:3]):
        active[node][value] += -1 if has_ended else 1
        past.add(time, node, phase(+active[node]))
    return past


def _merged(first: Past, second: Past) -> Past:
    return replace(first, changes=sorted([*first.changes, *second.changes], key=lambda it: it.time))


def _counted(count: int, noun: str) -> str:
    return f"{count:,} {noun}{'s' * (count != 1)}"


def _with_requests(
    picture: Picture, past: Past, colours: Mapping[str, str], words: Mapping[str, str] | None = None
) -> Axes:
    """Draw bars, and a row for each client whose requests are coloured by their outcome."""
    cluster, names = picture.cluster, picture.cluster._world.names
    found: Mapping[str, Any] = cluster._world.outcomes()
    kinds = {it: f"request {it}" for it in OUTCOMES} | dict(words or {})
    periods: list[Period] = []
    for node, called, replied, outcome in zip(
        *(found[it].tolist() for it in ("node", "called_ns", "replied_ns", "outcome")),
        strict=True,
    ):
        end, status = (math.nan, "pending") if replied < 0 else (units.seconds(replied), STATUS[outcome])
        periods.append((names[node], units.seconds(called), end, status))
    callers = {it[0] for it in periods} - picture.servers
    clients = [it for it in names if it in callers]
    if picture.options["nodes"] is None:
        picture.rows = list(dict.fromkeys([*picture.rows, *clients[:MAX_CLIENT_ROWS]]))
    shown = [it for it in clients if it in picture.rows]

    def worst(active: Collection[str]) -> Phase:
        return next((Phase(kinds[it]) for it in ("fail", "info", "pending", "ok") if it in active), Phase())

    hidden = len(clients) - len(shown) if picture.options["nodes"] is None else 0
    remark = f"{_counted(hidden, 'more client')} not shown" if hidden else None
    colours = {**colours, **{kinds[name]: colour for name, colour in OUTCOMES.items()}}
    return picture.bars(_merged(past, _of_periods(shown, periods, worst)), colours, remark=remark)


def _first_of(facts: Mapping[str, Any], kinds: Mapping[str, str], text: str = "") -> Phase:
    """Return the phase for the first entry of a status, among the keys of ``kinds``, that is not zero."""
    return Phase(next((kind for name, kind in kinds.items() if facts.get(name)), ""), text)


# -- agreement ----------------------------------------------------------------------------------------


def _synod(picture: Picture, synod: Any) -> Axes:
    quorum, acceptors = synod._quorums[1], set(synod.acceptors)

    def read(cluster: Any, node: str) -> tuple[Phase, Any]:
        state = cluster.state(node)
        if node in acceptors:
            lines = [f"promised {ballot_text(state['promised'])}"] if state["promised"] else []
            if state["accepted"] is None:
                return Phase("promise only" * bool(lines), "".join(lines).replace(" ", "\n", 1)), None
            ballot, value = state["accepted"]
            lines = [f"accepted {short(value)}", f"in {ballot_text(ballot)}"]
            if state["promised"] != ballot:
                lines = [f"promised {ballot_text(state['promised'])}", f"has {short(value)} of {ballot_text(ballot)}"]
            return Phase(short(value), "\n".join(lines)), (ballot, short(value))
        ballot = ballot_text(state["ballot"])
        if state["role"] == "preparing":
            return Phase("phase 1", f"prepare\n{ballot}"), None
        if state["role"] == "accepting":
            return Phase(short(state["value"]), f"accept {short(state['value'])}\nin {ballot}"), None
        if state["role"] == "idle" and state["learned"] is not None:
            return Phase(short(state["learned"]), f"learned\n{short(state['learned'])}"), None
        return Phase("", "backs off" * (state["role"] == "backing_off")), None

    rows, picture.rows = picture.rows, synod.nodes  # the votes of all acceptors count
    found, picture.rows = picture.past(read), rows
    past, voters, marks = Past(remark=found.remark), dict[Any, set[str]](), dict[str, int]()
    for time, node, (phase, vote) in found.changes:
        past.add(time, node, phase)
        if vote is not None:
            voters.setdefault(vote, set()).add(node)
            if len(voters[vote]) >= quorum:
                marks.setdefault(vote[1], len(past.changes) - 1)
    is_exact = found.remark is None
    labelled = [(index, f"{value} chosen") for value, index in marks.items()][: MAX_MARKS * is_exact]
    chosen = " and ".join(dict.fromkeys(map(short, synod._chosen_values())))
    remark = None if labelled else f"{chosen or 'no value'} chosen"
    return picture.bars(past, {"phase 1": YELLOW, "promise only": "#F7F3C6"}, marks=labelled, remark=remark)


def _generals(picture: Picture, generals: Any) -> Axes:
    traitors, commander = set(generals.traitors), generals.nodes[0]

    def read(cluster: Cluster, node: str) -> Phase:
        facts = cluster.status(node)
        if node in traitors:
            return Phase("traitor", "traitor")
        if facts["decided"] is not None:
            return Phase(facts["decided"], f"{'orders' if node == commander else 'decides'}\n{facts['decided']}")
        return Phase("", f"heard\n{facts['heard']}" if facts["heard"] else "")

    return picture.bars(picture.past(read), {"attack": BLUE, "retreat": ORANGE, "traitor": RED})


def _commitment(picture: Picture, cluster: Any) -> Axes:
    doubts = cluster.in_doubt_intervals()
    columns = (doubts[it].tolist() for it in ("node", "start", "end"))
    waits = _of_periods(
        cluster.nodes,
        ((node, start, end, 1) for node, start, end in zip(*columns, strict=True)),
        lambda it: Phase("in doubt" * bool(it)),
    )
    words = {"commit": "committed", "abort": "aborted", "committed": "committed", "aborted": "aborted"}
    notes = [it for it in cluster.trace.rows("note") if it["label"] in words and it["node"] in picture.rows]
    decisions = [Change(it["time"], it["node"], words[it["label"]]) for it in notes]
    past, last, is_waiting = Past(), dict[str, str](), dict[str, bool]()
    for time, node, value in sorted([*decisions, *waits.changes], key=lambda it: it.time):
        if isinstance(value, Phase):
            is_waiting[node] = bool(value.kind)
        else:
            last[node] = value
        kind = "in doubt" if is_waiting.get(node) else last.get(node, "")
        past.add(time, node, Phase(kind, kind))
    return picture.bars(past, {"in doubt": ORANGE, "committed": GREEN, "aborted": PINK})


def _mutual_exclusion(picture: Picture, _: Any) -> Axes:
    def read(cluster: Cluster, node: str) -> Phase:
        facts = cluster.status(node)
        if facts["phase"] == "outside":
            return Phase()
        return Phase(facts["phase"], facts["phase"] + (f"\nt = {facts['stamp']}" if "stamp" in facts else ""))

    return picture.bars(picture.past(read), {"waiting": YELLOW, "inside": BLUE, "forgotten": RED})


# -- replicated values --------------------------------------------------------------------------------


def _crdt(picture: Picture, crdt: Any) -> Axes:
    if crdt.kind.endswith("counter"):
        return picture.curves(picture.past(lambda it, node: it.value(node)), "value of the counter")

    def read(cluster: Any, node: str) -> tuple[str, Any]:
        value = cluster.value(node)
        size = value if crdt.kind == "lww-register" else len(value)
        if crdt.kind != "lww-register" and size > MAX_ELEMENTS:
            return f"size {size:,}, {_counted(cluster.status(node)['updates'], 'update')}", size
        return short(value) if value not in (None, "", set()) else "", size

    # Reading a large value after each event would take quadratic time.
    past = picture.past(read, sampled=crdt.metrics["calls"] > SAMPLES)
    begin, end = picture.window
    values = {it.value[0] for it in past.changes if begin <= it.time <= end}
    if len(values) > len(LIGHT) and all(type(it.value[1]) in (int, float, type(None)) for it in past.changes):
        sizes = {"lww-register": "value", "mv-register": "concurrent values", "rga": "characters"}
        numbers = _mapped(past, lambda it: math.nan if it[1] is None else it[1])
        return picture.curves(numbers, sizes.get(crdt.kind, "elements"))
    return picture.bars(_mapped(past, lambda it: Phase(it[0], it[0] or "empty")), {})


def _broadcast(picture: Picture, group: Any) -> Axes:
    def read(cluster: Cluster, node: str) -> tuple[int, int, int]:
        facts = cluster.status(node)
        return facts["broadcast"], facts["delivered"], facts["held_back"]

    counts = picture.past(read)
    logs = {
        it: group._stored(it, "delivered", {"id": True, "payload": True}) for it in {it.node for it in counts.changes}
    }
    remark = _order_remark({it: [tuple(one["id"].values()) for one in logs[it]] for it in picture.rows if it in logs})
    if max(map(len, logs.values()), default=0) >= len(LIGHT):
        return picture.curves(_mapped(counts, lambda it: it[1]), "messages delivered", remark=remark)
    past, before = Past(remark=counts.remark), dict[str, tuple[int, int]]()
    for time, node, (_, delivered, held) in counts.changes:
        known, was_held = before.get(node, (0, 0))
        if node not in before or delivered < known:
            past.add(time, node, Phase())
        for position, message in list(enumerate(logs[node], 1))[known:delivered]:
            payload = short(message["payload"])
            past.add(time, node, Phase(f"{payload} from {message['id']['origin']}", f"{position}.\n{payload}"))
        if held and (not was_held or delivered != known):
            past.add(time, node, Phase("holds a message back", "holds\nback"))
        before[node] = delivered, held
    return picture.bars(past, {"holds a message back": YELLOW}, remark=remark)


def _order_remark(logs: Mapping[str, list[Any]]) -> str | None:
    """Say whether the nodes deliver in the order of the node with the most deliveries."""
    longest = max(logs, key=lambda it: len(logs[it]), default=None)
    if longest is None or not logs[longest]:
        return "no message is delivered"
    if len(logs) == 1 or len(logs[longest]) == 1:
        return None
    positions = {message: position for position, message in enumerate(logs[longest])}
    orders = {node: [positions[it] for it in log if it in positions] for node, log in logs.items()}
    others = [node for node, order in orders.items() if order != sorted(order)]
    if not others:
        return f"no node's order differs from {longest}'s"
    named = ", ".join(others) if len(others) <= 4 else _counted(len(others), "node")
    return f"the order at {named} differs from {longest}'s"


def _bank(picture: Picture, _: Any) -> Axes:
    past = picture.past(lambda it, node: it.status(node)["balance"] if it.up(node) else math.nan)
    return picture.curves(past, "balance")


def _dsm(picture: Picture, _: Any) -> Axes:
    def read(cluster: Any, node: str) -> Phase:
        pages = cluster.pages(node) if cluster.up(node) else {}
        lines = {}
        for access in ("write", "read"):
            if names := [name for name, it in pages.items() if it == access]:
                lines[f"may {access}"] = (
                    f"{access} {' '.join(names) if len(names) <= 3 else _counted(len(names), 'page')}"
                )
        return Phase(next(iter(lines), ""), "\n".join(lines.values()))

    return picture.bars(picture.past(read), {"may write": ORANGE, "may read": BLUE})


# -- storage and services -----------------------------------------------------------------------------


def _dynamo(picture: Picture, _: Any) -> Axes:
    kinds = {"hints": "holds hints", "unreachable": "cannot reach a peer"}

    def read(cluster: Cluster, node: str) -> Phase:
        facts = cluster.status(node)
        lines = [_counted(facts[f"{it}s"], it) for it in ("key", "hint") if facts[f"{it}s"]]
        return _first_of(facts, kinds, "\n".join(lines))

    return _with_requests(picture, picture.past(read), dict(zip(kinds.values(), (BLUE, ORANGE), strict=True)))


def _gfs(picture: Picture, _: Any) -> Axes:
    kinds = {"lacking": "chunks lack replicas", "copying": "copies a chunk", "leads": "holds a lease"}

    def read(cluster: Cluster, node: str) -> Phase:
        facts = cluster.status(node)
        return _first_of(facts, kinds, _counted(facts["replicas"], "chunk") if "replicas" in facts else facts["role"])

    return _with_requests(picture, picture.past(read), dict(zip(kinds.values(), (ORANGE, VIOLET, BLUE), strict=True)))


def _map_reduce(picture: Picture, cluster: Any) -> Axes:
    if not cluster.jobs:
        return _gfs(picture, cluster)
    periods: list[Period] = []
    for tasks in (job.tasks for job in cluster.jobs):
        periods += zip(*(tasks[it] for it in ("node", "start", "end", "kind")), strict=True)

    def phase(active: Counter[str]) -> Phase:
        return Phase(" and ".join(sorted(active)), "\n".join(_counted(active[it], it) for it in sorted(active)))

    return picture.bars(_of_periods(picture.rows, periods, phase), {"map": BLUE, "reduce": ORANGE}, to_scale=True)


def _transactions(picture: Picture, _: Any) -> Axes:
    kinds = {"waiting": "a lock is awaited", "prepared": "prepared", "owners": "locks are held", "rounds": "validates"}
    past = picture.past(lambda it, node: _first_of(it.status(node), kinds))
    colours = dict(zip(kinds.values(), (ORANGE, VIOLET, BLUE, CYAN), strict=True))
    return _with_requests(
        picture, past, colours, {"ok": "commits", "fail": "aborts", "info": "outcome unknown", "pending": "running"}
    )


def _rpc(picture: Picture, rpc: Any) -> Axes:
    picture.servers = set(rpc.servers)

    def read(cluster: Cluster, node: str) -> Phase:
        facts = cluster.status(node)
        count = facts.get("executions", 0)
        return _first_of(facts, {"running": "executes"}, f"{count:,}\nexecuted" if count else "")

    words = {"ok": "call returns", "fail": "call fails", "info": "outcome unknown", "pending": "call pending"}
    return _with_requests(picture, picture.past(read), {"executes": BLUE}, words)


# -- failure detectors and clocks ---------------------------------------------------------------------


def _detection(picture: Picture, cluster: Any) -> Axes:
    if cluster.trace.dropped or cluster.trace.level == "off":
        return picture.timeline()
    found = cluster.quality().suspicions
    periods = zip(*(found[it].tolist() for it in ("subject", "start", "end", "wrong")), strict=True)

    def phase(active: Counter[bool]) -> Phase:
        if not active:
            return Phase()
        return Phase("suspected" if active[False] else "falsely suspected", f"by {active.total()}")

    past = _of_periods(picture.rows, periods, phase)
    remark = None if len(found["start"]) else "no node was suspected"
    return picture.bars(
        past, {"suspected": BLUE, "falsely suspected": ORANGE}, remark=remark, over_outages=True, to_scale=True
    )


def _clocks(picture: Picture, _: Any) -> Axes:
    def read(cluster: Any, node: str) -> tuple[float, float]:
        # The time makes each sample a change, which a line between samples needs.
        return cluster.now, 1e3 * cluster.clock(node).error if cluster.up(node) else math.nan

    past = picture.past(read, sampled=True)
    errors = replace(past, changes=[it._replace(value=it.value[1]) for it in past.changes])
    return picture.curves(errors, "clock minus true time (ms)", steps=False)


PICTURES: Mapping[str, Callable[[Picture, Any], Axes]] = {
    "bank": _bank,
    "broadcast": _broadcast,
    "clocks": _clocks,
    "commitment": _commitment,
    "crdt": _crdt,
    "detection": _detection,
    "dsm": _dsm,
    "dynamo": _dynamo,
    "generals": _generals,
    "gfs": _gfs,
    "map_reduce": _map_reduce,
    "mutual_exclusion": _mutual_exclusion,
    "rpc": _rpc,
    "synod": _synod,
    "transactions": _transactions,
}
