"""Shows the step that no linearization allows, after a legal order of the operations before it."""

from __future__ import annotations

from collections.abc import Iterator

from ...checkers._legal_prefix import LegalPrefix
from .operations import MAX_CELL, Operations
from .page import Html, join, row, shorten, table, tag, wide_row

_MAX_STATE = 120
"""The maximum length of a state, in characters."""


def order_table(operations: Operations, prefix: LegalPrefix) -> Html:
    """Return the end of the legal order with the state after each operation, and why the next one cannot follow."""
    stuck = operations.describe(prefix.stuck)
    name = shorten(stuck.name, MAX_CELL)
    scope = "The operations" if prefix.key is None else f"The operations on key {shorten(prefix.key, MAX_CELL)}"
    opening = f"{scope} are linearizable until {name} returns."
    if prefix.order:
        opening += " This is one legal order up to that moment:"
    head = ["order", "operation", "", *(["value afterwards"] if prefix.states else []), "remark"]
    last = ["✗", name, tag("code", shorten(stuck.label, MAX_CELL)), *([""] if prefix.states else [])]
    rows = [*_rows(operations, prefix, name, len(head)), row([*last, "no order allows this response"], "blamed")]
    return join(tag("p", opening), table(head, rows, "table whole"), tag("p", _why_not(operations, prefix, name)))


def _state(prefix: LegalPrefix, position: int) -> str:
    """Return the state after a position of the order. Of a long one keep the end, where updates usually go."""
    text = prefix.states[position]
    return text if len(text) <= _MAX_STATE else f"…{text[-_MAX_STATE:]}"


def _rows(operations: Operations, prefix: LegalPrefix, stuck_name: str, columns: int) -> Iterator[Html]:
    if prefix.states:
        yield row(("", "", "initially", tag("code", _state(prefix, 0)), ""))
    previous = 0
    for position in prefix.shown:
        if skipped := position - previous - 1:
            yield wide_row(columns, tag("span", f"… {skipped:,} operation{'s' * (skipped > 1)}", class_="note"))
        previous, number = position, prefix.order[position - 1]
        entry = operations.describe(number)
        remark = f"returned before {stuck_name} began" if position == prefix.earliest else ""
        if number in prefix.in_flight:
            remark = "outcome not known yet; takes effect in this order"
        state = [tag("code", _state(prefix, position))] if prefix.states else []
        label = tag("code", shorten(entry.label, MAX_CELL))
        yield row((f"{position:,}", shorten(entry.name, MAX_CELL), label, *state, remark))


def _why_not(operations: Operations, prefix: LegalPrefix, name: str) -> str:
    """Return the sentences that say where the operation would have to go, and which values it would find there."""
    text = f"{name} can take effect anywhere in this order." if prefix.order else f"Nothing has to come before {name}."
    if prefix.earliest:
        before = shorten(operations.describe(prefix.order[prefix.earliest - 1]).name, MAX_CELL)
        text = f"{name} began after {before} had returned, so here it must come after position {prefix.earliest:,}."
    positions = range(prefix.earliest, len(prefix.order) + 1)
    if prefix.stuck not in prefix.in_flight and all(position in prefix.states for position in positions):
        values = " or ".join(dict.fromkeys(_state(prefix, position) for position in positions))
        text += f" There the value is {values}."
    return f"{text} No order that respects real time allows its response."
