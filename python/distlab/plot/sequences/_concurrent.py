"""Adds the transaction or the request to the labels that concurrency makes ambiguous."""

from __future__ import annotations

from itertools import groupby

from ...measure.causes import Owner
from ._run import Run
from ._scene import Arrow, Scene


def name_concurrent(run: Run, scene: Scene) -> None:
    """Number the transactions if they interleave, and name a reply's request if another overlaps it on its route."""
    arrows = scene.arrows
    added: dict[Arrow, str] = {}
    latest: dict[tuple[str, str], tuple[Arrow, str]] = {}  # the last reply on each route, with its subject
    for reply in arrows:
        # Without an exchange, the request of a reply is only the likely one.
        if (request := reply.request) is None or reply.exchange is None or not request.label.fields:
            continue
        route, subject = (reply.source.lane, reply.to), request.label.fields[0]
        earlier, other = latest.get(route, (reply, subject))
        if other != subject and request.source.time < (earlier.target or earlier.source).time:
            added |= {
                arrow: f"for {text}" for arrow, text in ((earlier, other), (reply, subject)) if not arrow.label.fields
            }
        latest[route] = reply, subject
    transactions = {arrow: identity for arrow in arrows if (identity := _transaction(run, arrow))}
    numbers = {identity: number for number, identity in enumerate(dict.fromkeys(transactions.values()), 1)}
    if len(list(groupby(transactions.values()))) > len(numbers):
        added |= {arrow: f"T{numbers[identity]}" for arrow, identity in transactions.items()}
        if any(step.state for step in scene.steps) or any(line.state.text for line in scene.lifelines.values()):
            scene.remarks.append("A band is the state of a node, not of each transaction.")
    for arrow, text in added.items():
        arrow.label = arrow.label._replace(fields=(*arrow.label.fields, text))


def _transaction(run: Run, arrow: Arrow) -> Owner | None:
    """Return the only transaction that a message of a built-in system serves; None if there is none."""
    if run.vocabulary.words_of(arrow.sender) is None or len({call.owner for call in arrow.owners}) != 1:
        return None
    return next((call.owner for call in arrow.owners if call.request.startswith(("txn(", "commit("))), None)
