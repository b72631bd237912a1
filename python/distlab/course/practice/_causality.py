"""Problems on space-time diagrams: Lamport clocks, vector clocks, concurrent events and consistent cuts."""

from __future__ import annotations

import string
from collections.abc import Callable
from random import Random
from typing import TYPE_CHECKING, Any

from ..._support._tables import Block
from ...checkers.diagram import Diagram
from ..questions.answers import Items, Selection
from ._problem import Problem

if TYPE_CHECKING:
    from matplotlib.axes import Axes

PROCESSES = ("P1", "P2", "P3")


def _draw_diagram(rng: Random) -> tuple[Diagram, list[Block], dict[str, Any]]:
    """Return a diagram of twelve events and four messages, its description, and its data."""
    lanes = [0, 1, 2] * 3 + rng.choices(range(3), k=3)
    while True:
        rng.shuffle(lanes)  # the process of each event, in the order of time
        ends = rng.sample(range(len(lanes)), 8)
        pairs = [sorted(ends[start : start + 2]) for start in range(0, len(ends), 2)]
        if all(lanes[send] != lanes[receive] for send, receive in pairs):
            break
    names = dict(zip(sorted(range(len(lanes)), key=lanes.__getitem__), string.ascii_lowercase, strict=False))
    events = [" ".join(name for time, name in names.items() if lanes[time] == lane) for lane in range(3)]
    rows = list(zip(PROCESSES, events, strict=True))
    arrows = sorted(f"{names[send]} -> {names[receive]}" for send, receive in pairs)
    text = "; ".join([*map(": ".join, rows), *arrows])
    description: list[Block] = [
        "Three processes have these events:",
        [("process", "events, in order"), *rows],
        f"The messages are (send -> receive): {', '.join(arrows)}.",
    ]
    return Diagram(text), description, {"diagram": text}


def figure(data: dict[str, Any], answer: Any, ax: Axes | None) -> Axes:
    """Plot the diagram, and if there is an answer, that answer and all timestamps."""
    diagram = Diagram(data["diagram"])
    if answer is not None and "process" in data:  # Lamport timestamps, without the vectors
        from ...plot.diagrams import _questions

        ax = _questions.diagram(diagram, ax, None, answers=True, vectors=False)
    else:
        ax = diagram.plot(ax, answers=answer is not None)
    if answer is not None:
        subject = data.get("event") or data.get("process") or "the cuts"
        shown = [f"{cut} ({', '.join(data['cuts'][cut])})" for cut in answer] if "cuts" in data else map(str, answer)
        ax.set_title(f"answer for {subject}: {', '.join(shown) or 'none'}", loc="left", fontsize="medium", wrap=True)
    return ax


def _columns(diagram: Diagram, *names: str) -> Block:
    """Return the diagram's table of steps, with the events and these further columns."""
    rows = next(diagram._blocks())
    kept = [rows[0].index(name) for name in ("process", "event", *names)]
    return [[row[column] for column in kept] for row in rows]


def lamport(rng: Random) -> Problem:
    """Ask for the Lamport timestamps of one process."""
    diagram, description, data = _draw_diagram(rng)
    process = rng.choice(PROCESSES)
    asked, senders = diagram.processes[process], {receive: send for send, receive in diagram.messages}

    def timestamps(on_receive: Callable[[int, int], int]) -> tuple[int, ...]:
        clocks = [0] * len(PROCESSES)
        stamps: dict[str, int] = {}
        for event in diagram.total_order:
            lane = diagram._lanes[event]
            clocks[lane] = on_receive(clocks[lane], stamps[senders[event]]) if event in senders else clocks[lane] + 1
            stamps[event] = clocks[lane]
        return tuple(stamps[event] for event in asked)

    return Problem(
        question=[
            *description,
            "Each process has a Lamport clock that starts at 0, and ticks by 1 before each event gets its timestamp.",
            "Sends and receives are events, and a message carries the timestamp of its send.",
            f"What are the timestamps of {', '.join(asked)}? Give only the clock values, without the process.",
        ],
        form=Items(asked, ignored=[process.lower()]),
        answer=tuple(diagram.lamport[event] for event in asked),
        mistakes={
            "leaving out the maximum: a receiver that is ahead of the message must count on from its own clock": (
                timestamps(lambda own, sent: sent + 1)
            ),
            "not adding 1 after the maximum: a receive is an event too": timestamps(max),
            "ignoring the timestamps that the messages carry": timestamps(lambda own, sent: own + 1),
        },
        steps=[
            "A receive gets max(own clock, timestamp of the send) + 1. Any other event gets own clock + 1.",
            _columns(diagram, "Lamport"),
        ],
        data=data | {"process": process},
    )


def _vectors(diagram: Diagram, merge: Callable[[int, int, bool], int], receive_ticks: int = 1) -> dict[str, list[int]]:
    """Run vector clocks that set each entry to ``merge(own, received, is_senders_entry)``."""
    senders = {receive: send for send, receive in diagram.messages}
    clocks = [[0] * len(PROCESSES) for _ in PROCESSES]
    stamps: dict[str, list[int]] = {}
    for event in diagram.total_order:
        lane = diagram._lanes[event]
        clock = clocks[lane]
        if send := senders.get(event):
            for entry, received in enumerate(stamps[send]):
                clock[entry] = merge(clock[entry], received, entry == diagram._lanes[send])
        clock[lane] += receive_ticks if send else 1
        stamps[event] = clock.copy()
    return stamps


def _senders_entry_only(own: int, received: int, is_senders_entry: bool) -> int:
    return max(own, received) if is_senders_entry else own


def vector(rng: Random) -> Problem:
    """Ask for the vector timestamp of one event."""
    diagram, description, data = _draw_diagram(rng)
    event = rng.choice(diagram.total_order[-3:])
    wrong_clocks = {
        "not counting a receive as an event": _vectors(diagram, lambda own, received, _: max(own, received), 0),
        "taking only the sender's own entry from a message, which carries its whole vector": (
            _vectors(diagram, _senders_entry_only)
        ),
        "adding the two vectors, instead of taking the maximum of each entry": (
            _vectors(diagram, lambda own, received, _: own + received)
        ),
    }
    return Problem(
        question=[
            *description,
            "Each process has a vector clock (P1, P2, P3) that starts at (0, 0, 0), and counts all of its events.",
            "Sends and receives are events too, so each of them increments the clock.",
            f"What is the timestamp of {event}?",
        ],
        form=Items(PROCESSES, ignored=[event, "v", "vc", "vector"]),
        answer=tuple(diagram.vector_clock(event)[entry] for entry in range(len(PROCESSES))),
        mistakes={mistake: tuple(stamps[event]) for mistake, stamps in wrong_clocks.items()},
        steps=[
            "A receive first takes the maximum of each entry. Every event then adds 1 to the entry of its process.",
            _columns(diagram, "receives from", "vector"),
        ],
        data=data | {"event": event},
    )


def concurrent(rng: Random) -> Problem:
    """Ask for the events that are concurrent with one event."""
    diagram, description, data = _draw_diagram(rng)
    stamps, lanes, direct = diagram.lamport, diagram._lanes, _vectors(diagram, _senders_entry_only)
    event = rng.choice(list(stamps))
    others, past = [other for other in stamps if lanes[other] != lanes[event]], diagram.past(event)
    form = Selection([other for other in stamps if other != event], ignored=[event, "concurrent", "with"])

    def directly_precedes(first: str, second: str) -> bool:
        return direct[first][lanes[first]] <= direct[second][lanes[first]]

    return Problem(
        question=[*description, f"Which other events are concurrent with {event}?"],
        form=form,
        answer=tuple(diagram.concurrent(event)),
        mistakes={
            "comparing Lamport timestamps: a smaller one does not prove that an event happened before": tuple(
                other for other in others if stamps[other] == stamps[event]
            ),
            "following single messages only: happens-before is transitive": tuple(
                other for other in others if not directly_precedes(other, event) and not directly_precedes(event, other)
            ),
            "ruling out only the event's past and its own process, and not its future at the others": tuple(
                other for other in others if other not in past
            ),
        },
        steps=[
            "An event happened before another if a path of process steps and messages leads from it to the other.",
            f"Before {event}: {form.show(past)}. After {event}: {form.show(diagram.future(event))}.",
            "All other events are concurrent with it.",
        ],
        data=data | {"event": event},
    )


def cuts(rng: Random) -> Problem | None:
    """Ask which of five cuts are consistent."""
    diagram, description, data = _draw_diagram(rng)
    frontiers = {f"C{n}": tuple(map(rng.choice, diagram.processes.values())) for n in range(1, 6)}
    if len(set(frontiers.values())) < len(frontiers):
        return None
    checked = {name: diagram.cut(frontier) for name, frontier in frontiers.items()}

    def arrows(messages: list[Any]) -> str:
        return ", ".join(map(" -> ".join, messages)) or "-"

    return Problem(
        question=[
            *description,
            "A cut contains the events of each process up to and including the one in this table:",
            [("cut", *PROCESSES), *((name, *frontier) for name, frontier in frontiers.items())],
            "Which of the cuts are consistent?",
        ],
        form=Selection(list(frontiers), ignored=["consistent", "cut", "cuts"]),
        answer=tuple(name for name, cut in checked.items() if cut),
        mistakes={
            "rejecting every cut that a message crosses: a message may be in transit": tuple(
                name for name, cut in checked.items() if cut and not cut.in_transit
            ),
            "reversing the rule: a receive inside needs its send inside, and not the other way round": tuple(
                name for name, cut in checked.items() if not cut.in_transit
            ),
            "checking only the last event of each process: earlier receives need their sends too": tuple(
                name for name, cut in checked.items() if all(end not in frontiers[name] for _, end in cut.messages)
            ),
        },
        steps=[
            "A cut is consistent unless a message is received inside it, but sent outside.",
            [
                ("cut", "received inside, sent outside", "in transit"),
                *((name, arrows(cut.messages), arrows(cut.in_transit)) for name, cut in checked.items()),
            ],
        ],
        data=data | {"cuts": frontiers},
    )
