"""The picture that ``plot()`` draws for each system whose roles alone do not show what it does."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any

import numpy as np

from ... import units
from ..._support._tables import counted
from ...cluster import Cluster
from ...errors import ParameterTypeError
from ...measure.statuses import STATUS
from ...systems._past import MAX_CHANGES, SAMPLES, State, is_recorded, is_short, sample_count, thinned_period
from ...systems._readable import ballot_text, short
from ..common import _style as style
from ..common._records import Floats
from ..common._text import literal_text
from ..runs._phases import BLUE, CYAN, GREEN, LIGHT, ORANGE, PINK, RED, VIOLET, YELLOW, Change, Past, Phase, Picture

if TYPE_CHECKING:
    from matplotlib.axes import Axes

OPTIONS = ("window", "until", "nodes", "faults", "label", "seed")

MAX_CLIENT_ROWS = 8
"""The maximum number of clients that get a row without being named in ``nodes``."""

MAX_MARKS = 3
"""The maximum number of chosen values that are marked."""

OUTCOMES = {"pending": "#A08A30", "ok": "#005A41", "info": PINK, "fail": RED}
"""The colours in a client's row. The usual two are darker than all bars, since slivers cannot show hatching."""
"""The colours of a wait and of the responses, in the order of drawing."""

CLOCK_INTEGERS = 7
"""The number of integers in the recorded state of every clock. Those of a clock with an error bound follow them."""

Period = tuple[str, float, float, Any]
"""A node, a start and an end in seconds (nan if it has not ended), and a value."""


@literal_text
def draw(function: Callable[[Picture, Any], Axes], cluster: Cluster, ax: Axes | None, **options: Any) -> Axes:
    """Draw a system's picture with ``function``, or the timeline with its explanation if there is nothing to draw."""
    for name in options.keys() - OPTIONS:
        problem = f"is not an option of {type(cluster).__name__}.plot(); the options are {', '.join(OPTIONS)}"
        raise ParameterTypeError(name, options[name], problem=problem)
    picture = Picture(cluster, ax, **{"seed": cluster.seed, **options})
    return picture.timeline() if picture.is_empty else function(picture, cluster)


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


def _with_requests(
    picture: Picture, past: Past, colours: Mapping[str, str], words: Mapping[str, str] | None = None
) -> Axes:
    """Draw bars, and a row for each client with a bar while it waits, and a tick for each response."""
    cluster, names = picture.cluster, picture.cluster._view.names
    found: Mapping[str, Any] = cluster._view.outcomes()
    kinds = {it: f"request {it}" for it in OUTCOMES} | dict(words or {})
    callers = {names[index]: index for index in np.flatnonzero(np.bincount(found["node"])).tolist()}
    clients = [name for name in callers if name not in picture.servers]
    if picture.options["nodes"] is None:
        picture.rows = list(dict.fromkeys([*picture.rows, *clients[:MAX_CLIENT_ROWS]]))
    shown = [it for it in clients if it in picture.rows]
    periods = [period for name in shown for period in _waits(picture, found, name, callers[name])]
    waits = _of_periods(shown, periods, lambda active: Phase(kinds["pending"] if active else ""))
    ticks = {
        (kinds[status], name): found["replied_ns"][is_own & (found["outcome"] == code)] / units.SECOND
        for name in shown
        for is_own in [(found["node"] == callers[name]) & (found["replied_ns"] >= 0)]
        for code, status in enumerate(STATUS)
    }
    hidden = len(clients) - len(shown) if picture.options["nodes"] is None else 0
    remark = f"{counted(hidden, 'more client')} not shown" if hidden else None
    colours = {**colours, **{kinds[name]: colour for name, colour in OUTCOMES.items()}}
    return picture.bars(_merged(past, waits), colours, ticks=ticks, remark=remark)


def _waits(picture: Picture, found: Mapping[str, Any], name: str, node: int) -> list[Period]:
    """Return a client's requests in the window. Of many, those without a visible gap are merged."""
    (begin_ns, end_ns), never = picture.window_ns, np.iinfo(np.int64).max
    replied = np.where(found["replied_ns"] < 0, never, found["replied_ns"])
    is_shown = (found["called_ns"] <= end_ns) & (replied >= begin_ns)
    own = np.flatnonzero(is_shown & (found["node"] == node))
    own = own[np.argsort(found["called_ns"][own], kind="stable")]
    starts, ends = found["called_ns"][own], replied[own]
    if np.count_nonzero(is_shown) > MAX_CHANGES and len(own):
        ends = np.maximum.accumulate(ends)
        is_first = np.r_[True, starts[1:] - ends[:-1] > (end_ns - begin_ns) / SAMPLES]
        starts, ends = starts[is_first], ends[np.roll(is_first, -1)]
    return [
        (name, units.seconds(start), math.nan if end == never else units.seconds(end), "pending")
        for start, end in zip(starts.tolist(), ends.tolist(), strict=True)
    ]


def _first_of(kinds: Iterable[str], state: State, text: str) -> Phase:
    """Return the phase for the first of a state's leading integers, one for each kind, that is not zero."""
    return Phase(next((kind for kind, count in zip(kinds, state.integers, strict=False) if count), ""), text)


# -- agreement ----------------------------------------------------------------------------------------


def draw_synod(picture: Picture, synod: Any) -> Axes:
    quorum, acceptors, names = synod._quorums[1], set(synod.acceptors), dict(enumerate(synod._view.names))

    def ballot_of(number: int, proposer: int) -> str:
        return ballot_text(synod._ballots.read({"round": number, "proposer": names.get(proposer, proposer)}))

    def read(state: State) -> tuple[Phase, Any]:
        value = short(state.values[0]) if state.values else ""
        if state.node in acceptors:
            promised, ballot = ballot_of(*state.integers[:2]), ballot_of(*state.integers[2:])
            if not value:
                return Phase("promise only", f"promised\n{promised}") if state.integers[0] else Phase(), None
            if promised != ballot:
                return Phase(value, f"promised {promised}\nhas {value} of {ballot}"), (ballot, value)
            return Phase(value, f"accepted {value}\nin {ballot}"), (ballot, value)
        phase, number = state.integers
        ballot = ballot_text((number, state.node))
        return (
            Phase(value, value and f"learned\n{value}"),
            Phase("phase 1", f"prepare\n{ballot}"),
            Phase(value, f"accept {value}\nin {ballot}"),
            Phase("", "backs off"),
        )[phase], None

    rows, picture.rows = picture.rows, synod.nodes  # the votes of all acceptors count
    found, picture.rows = picture.past(read), rows
    past, voters, marks = Past(remark=found.remark), dict[Any, set[str]](), dict[str, int]()
    for time, node, (phase, vote) in found.changes:
        past.add(time, node, phase)
        if vote is not None:
            voters.setdefault(vote, set()).add(node)
            if len(voters[vote]) >= quorum:
                marks.setdefault(vote[1], len(past.changes) - 1)
    is_exact = found.remark is None and is_short(synod)
    labelled = [(index, f"{value} chosen") for value, index in marks.items()][: MAX_MARKS * is_exact]
    chosen = " and ".join(dict.fromkeys(map(short, synod._chosen_values())))
    remark = None if labelled else f"{chosen or 'no value'} chosen"
    return picture.bars(past, {"phase 1": YELLOW, "promise only": "#F7F3C6"}, marks=labelled, remark=remark)


def draw_generals(picture: Picture, generals: Any) -> Axes:
    traitors, commander = set(generals.traitors), generals.nodes[0]

    def read(state: State) -> Phase:
        decided, heard = state.integers
        if state.node in traitors:
            return Phase("traitor", "traitor")
        if order := ("", "retreat", "attack")[decided]:
            return Phase(order, f"{'orders' if state.node == commander else 'decides'}\n{order}")
        return Phase("", f"heard\n{heard}" if heard else "")

    return picture.bars(picture.past(read), {"attack": BLUE, "retreat": ORANGE, "traitor": RED})


def draw_commitment(picture: Picture, cluster: Any) -> Axes:
    def read(state: State) -> Phase:
        is_in_doubt, decision = state.integers
        kind = "in doubt" if is_in_doubt else ("", "committed", "aborted")[decision]
        return Phase(kind, kind)

    past = picture.past(read) if is_recorded(cluster) else _noted_decisions(picture, cluster)
    return picture.bars(past, {"in doubt": ORANGE, "committed": GREEN, "aborted": PINK})


def _noted_decisions(picture: Picture, cluster: Any) -> Past:
    """Derive the phases from all notes of the trace, for a run whose states were not recorded."""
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
    return past


def draw_mutual_exclusion(picture: Picture, _: Any) -> Axes:
    def read(state: State) -> Phase:
        phase, stamp = state.integers
        kind = ("", "forgotten", "waiting", "inside")[phase]
        return Phase(kind, f"{kind}\nt = {stamp}" if kind in ("waiting", "inside") else kind)

    return picture.bars(picture.past(read), {"waiting": YELLOW, "inside": BLUE, "forgotten": RED})


# -- replicated values --------------------------------------------------------------------------------


def draw_crdt(picture: Picture, crdt: Any) -> Axes:
    if crdt.kind.endswith("counter"):
        return picture.curves(picture.past(lambda state: state.integers[0]), "value of the counter")

    def read(state: State) -> tuple[str | None, Any]:
        size, *updates = state.integers
        if not state.values:
            return f"size {size:,}, {counted(updates[0], 'update')}" if updates else None, size
        (value,) = state.values
        return short(value) if value not in (None, "", set()) else "", value if crdt.kind == "lww-register" else size

    past = picture.past(read)
    begin, end = picture.window
    values = {it.value[0] for it in past.changes if begin <= it.time <= end}
    is_many = len(values) > len(LIGHT) or None in values  # None: only the size was recorded
    if is_many and all(type(it.value[1]) in (int, float, type(None)) for it in past.changes):
        sizes = {"lww-register": "value", "mv-register": "concurrent values", "rga": "characters"}
        numbers = _mapped(past, lambda it: math.nan if it[1] is None else it[1])
        return picture.curves(numbers, sizes.get(crdt.kind, "elements"))
    texts = _mapped(past, lambda it: f"size {it[1]:,}" if it[0] is None else it[0])
    return picture.bars(_mapped(texts, lambda text: Phase(text, text or "empty")), {})


def draw_broadcast(picture: Picture, group: Any) -> Axes:
    counts = picture.past(lambda state: state.integers)
    delivered_counts = [change.value[0] for change in counts.changes] or [0]
    is_many = max(delivered_counts) >= len(LIGHT)
    shown = slice(max(min(delivered_counts) - len(LIGHT), 0), max(delivered_counts)) if is_many else slice(len(LIGHT))
    logs = {node: group._stored(node, "delivered", shown) for node in {change.node for change in counts.changes}}
    remark = _order_remark({it: [tuple(one["id"].values()) for one in logs[it]] for it in picture.rows if it in logs})
    if is_many:
        return picture.curves(_mapped(counts, lambda it: it[0]), "messages delivered", remark=remark)
    past, before = Past(remark=counts.remark), dict[str, tuple[int, int]]()
    for time, node, (delivered, held) in counts.changes:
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
    named = ", ".join(others) if len(others) <= 4 else counted(len(others), "node")
    return f"the order at {named} differs from {longest}'s"


def draw_bank(picture: Picture, _: Any) -> Axes:
    past = picture.past(lambda state: state.integers[0] if state.is_up else math.nan)
    return picture.curves(past, "balance")


def draw_dsm(picture: Picture, dsm: Any) -> Axes:
    names = list(dsm._pages)

    def read(state: State) -> Phase:
        lines = {}
        for access, (count, *first) in (("write", state.integers[:4]), ("read", state.integers[4:])):
            if count and state.is_up:
                listed = " ".join(names[page] for page in first[:count])
                lines[f"may {access}"] = f"{access} {listed if count <= len(first) else counted(count, 'page')}"
        return Phase(next(iter(lines), ""), "\n".join(lines.values()))

    return picture.bars(picture.past(read), {"may write": ORANGE, "may read": BLUE})


# -- storage and services -----------------------------------------------------------------------------


def draw_dynamo(picture: Picture, _: Any) -> Axes:
    colours = {"holds hints": BLUE, "cannot reach a peer": ORANGE}

    def read(state: State) -> Phase:
        hints, _, keys = state.integers
        lines = [counted(count, noun) for count, noun in ((keys, "key"), (hints, "hint")) if count]
        return _first_of(colours, state, "\n".join(lines))

    return _with_requests(picture, picture.past(read), colours)


def draw_gfs(picture: Picture, _: Any) -> Axes:
    colours = {"chunks lack replicas": ORANGE, "copies a chunk": VIOLET, "holds a lease": BLUE}

    def read(state: State) -> Phase:
        replicas = state.integers[3]
        role = {-1: "master", -2: "shadow", -3: "coordinator"}.get(replicas)
        return _first_of(colours, state, counted(replicas, "chunk") if role is None else role if state.is_up else "")

    past = picture.past(read)
    if picture.now_ns:  # the files that are installed at time 0 belong to the initial state
        initial = {change.node: change for change in past.changes if not change.time}
        past.changes = [*initial.values(), *(change for change in past.changes if change.time)]
    return _with_requests(picture, past, colours)


def draw_map_reduce(picture: Picture, cluster: Any) -> Axes:
    if not cluster.jobs:
        return draw_gfs(picture, cluster)
    periods: list[Period] = []
    known = [job for job in cluster.jobs if job._known_statistics() is not None]
    for tasks in (job.tasks for job in known):
        periods += zip(*(tasks[it] for it in ("node", "start", "end", "kind")), strict=True)

    def phase(active: Counter[str]) -> Phase:
        return Phase(" and ".join(sorted(active)), "\n".join(counted(active[it], it) for it in sorted(active)))

    lost = len(cluster.jobs) - len(known)
    remark = f"not drawn: {counted(lost, 'job')} whose tasks were lost in a coordinator crash" if lost else None
    colours = {"map": BLUE, "reduce": ORANGE}
    return picture.bars(_of_periods(picture.rows, periods, phase), colours, remark=remark, to_scale=True)


def draw_transactions(picture: Picture, _: Any) -> Axes:
    colours = {"a lock is awaited": ORANGE, "prepared": VIOLET, "locks are held": BLUE, "validates": CYAN}
    past = picture.past(lambda state: Phase(("", *colours)[state.integers[0]]))
    return _with_requests(
        picture, past, colours, {"ok": "commits", "fail": "aborts", "info": "outcome unknown", "pending": "running"}
    )


def draw_rpc(picture: Picture, rpc: Any) -> Axes:
    picture.servers = set(rpc.servers)

    def read(state: State) -> Phase:
        _, count = state.integers
        return _first_of(["executes"], state, f"{count:,}\nexecuted" if count else "")

    words = {"ok": "call returns", "fail": "call fails", "info": "outcome unknown", "pending": "call pending"}
    return _with_requests(picture, picture.past(read), {"executes": BLUE}, words)


# -- failure detectors and clocks ---------------------------------------------------------------------


def draw_detection(picture: Picture, cluster: Any) -> Axes:
    if cluster.trace.dropped or cluster.trace.level == "off":
        ax = picture.timeline()
        style.notice(ax, "Suspicions are not drawn: they are read from the trace, which was off or has lost rows.")
        return ax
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


def _clock_error(state: State, time_ns: int) -> float:
    """Return a node's clock minus true time in milliseconds, at a time at which the state holds."""
    corrected_at, correction, left, slew_ppb, since_ns, error, drift_ppb = state.integers[:CLOCK_INTEGERS]
    error += (time_ns - since_ns) * drift_ppb // 10**9
    slewed = min(max(time_ns + error - corrected_at, 0) * slew_ppb // 10**9, abs(left))
    if len(state.integers) == CLOCK_INTEGERS + 1:  # the learned frequency
        correction += (time_ns + error - corrected_at) * state.integers[-1] // 10**9
    return (error + correction + math.copysign(slewed, left)) / 1e6 if state.is_up else math.nan


def draw_clocks(picture: Picture, cluster: Any) -> Axes:
    states, remarks, _ = picture.recording()
    times = np.linspace(picture.window_ns[0], picture.window_ns[1], sample_count(cluster) + 1).round().tolist()
    errors = Past(remark=", ".join(dict.fromkeys([f"sampled at {len(times)} times", *remarks])))
    gaps = [(start * units.SECOND, end * units.SECOND) for start, end in picture.run.gaps]
    gaps += filter(None, [thinned_period(cluster)])
    latest, waiting = dict[str, State](), states[::-1]
    samples: dict[str, list[tuple[int, State | None]]] = {}
    for time_ns in map(int, times):
        while waiting and waiting[-1].time_ns <= time_ns:
            state = waiting.pop()
            latest[state.node] = state
        is_unknown = any(start < time_ns < end for start, end in gaps)  # the clocks may have been corrected since
        for node, state in latest.items():
            error = _clock_error(state, state.time_ns if is_unknown else time_ns)
            errors.changes.append(Change(units.seconds(time_ns), node, error))
            samples.setdefault(node, []).append((time_ns, None if is_unknown else state))
    bounds = {node: _epsilons_ms(cluster, node, own) for node, own in samples.items()}
    bounds = {node: epsilon for node, epsilon in bounds.items() if (epsilon > 0).any()}
    is_partial = bounds and len(states[0].integers) == CLOCK_INTEGERS
    remark = "epsilon is drawn since the latest synchronization" if is_partial else None
    shade = partial(_shade_epsilon, all_times=np.divide(times, units.SECOND), bounds=bounds)
    return picture.curves(errors, "clock minus true time (ms)", remark=remark, steps=False, shade=shade)


def _shade_epsilon(ax: Axes, all_times: Floats, bounds: Mapping[str, Floats]) -> None:
    """Shade each clock's error bound on both sides of zero. The bounds of a clock that starts late are fewer."""
    for index, (node, epsilon) in enumerate(bounds.items()):
        times = all_times[-len(epsilon) :]
        look: dict[str, Any] = {"facecolor": (0.34, 0.71, 0.91, max(0.3 / len(bounds), 0.01)), "edgecolor": style.GREY}
        label = None if index else "± epsilon"
        ax.fill_between(times, -epsilon, epsilon, linewidth=0.7, label=label, gid=f"epsilon of {node}", **look)


def _epsilons_ms(cluster: Any, node: str, samples: list[tuple[int, State | None]]) -> Floats:
    """Return a clock's error bound at each sample, and nan where it has none or it is not known.

    The bound grows linearly with the hardware clock from the latest synchronization on. If the states do not record
    that line, only the present one is known, which holds since the latest synchronization.
    """
    present = _present_bound(cluster, node)
    epsilons = np.full(len(samples), math.nan)
    for index, (time_ns, state) in reversed(list(enumerate(samples))):
        if state is None or not state.is_up:
            present = None
            continue
        since_ns, error, drift_ppb = state.integers[CLOCK_INTEGERS - 3 : CLOCK_INTEGERS]
        reading_ns = time_ns + error + (time_ns - since_ns) * drift_ppb // 10**9
        if present is not None and reading_ns < present[0]:
            present = None
        if bound := state.integers[CLOCK_INTEGERS:] if len(state.integers) == CLOCK_INTEGERS + 3 else present:
            synchronized_ns, base_ns, growth_ppb = bound
            if base_ns >= 0:
                epsilons[index] = (base_ns + max(reading_ns - synchronized_ns, 0) * growth_ppb / 1e9) / 1e6
    return epsilons


def _present_bound(cluster: Any, node: str) -> tuple[int, int, float] | None:
    """Return the hardware reading and the error bound of a clock's latest synchronization, and its growth in ppb."""
    status = cluster.status(node)
    if "base_ns" not in status or math.isnan((clock := cluster.clock(node)).bound):
        return None
    synchronized_ns, base_ns = status["synchronized_at_ns"], status["base_ns"]
    age_ns = max(clock.hardware * units.SECOND - synchronized_ns, 1)
    return synchronized_ns, base_ns, (clock.bound * units.SECOND - base_ns) / age_ns * 1e9
