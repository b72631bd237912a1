"""Gives each kind of message a colour that it keeps from plot to plot, and that differs from the others in its plot."""

from __future__ import annotations

from collections import Counter
from functools import cache

from . import _style as style

#: Colours of the message kinds, each with a hue of its own. Vermillion is reserved for losses and errors.
COLOURS = (
    *(style.BLUE, style.GREEN, style.PURPLE, style.ORANGE, "#7B3FE4"),
    *("#8C510A", "#A50F4B", style.BLACK, "#C9C400", "#00D0D0"),
)

_RAFT = "append_entries append_entries_reply request_vote request_vote_reply"

#: The common kinds of the built-in systems. Those in one line occur together, and get different colours.
TOGETHER = (
    f"{_RAFT} request response query pre_vote pre_vote_reply install_snapshot",
    "prepare promise accept accepted reject heartbeat heartbeat_reply chosen request response",
    "work start prepare vote commit abort ack ask result",
    "work start can_commit vote pre_commit pre_ack do_commit abort have_committed result",
    "request pre_prepare prepare commit reply checkpoint view_change new_view",
    "request query answer forward ack beat config seal sealed ready",
    "request forward finished response report probe alive audit holding",
    "access answer refused release commit outcome prepare vote decide done",
    "ask told store stored read holds ping pong hand_off took",
    "lookup located push pushed commit apply applied done beat orders",
    "lock pass grant want diffs ask forward page invalidate invalidated",
    "ping ack ping_req ping_for ack_for push_pull push_pull_reply",
    "data echo ready ack",
    "state delta operation probe ack",
    "request reply cancel segment",
    "request ack release",
    "money marker report",
    "ask tell adjust",
)

MAX_REMEMBERED = 1_000

_remembered: dict[str, str] = {}
"""The colours of the other kinds that this process has drawn, the most recently drawn last."""


@cache
def _built_in() -> dict[str, str]:
    """Return a colour for each kind in ``TOGETHER``. The kinds with the most neighbours choose first."""
    neighbours: dict[str, set[str]] = {}
    for kinds in map(str.split, TOGETHER):
        for kind in kinds:
            neighbours.setdefault(kind, set()).update(kinds)
    colours: dict[str, str] = {}
    for kind in [*_RAFT.split(), *sorted(neighbours, key=lambda it: -len(neighbours[it]))]:
        used = Counter(colours.get(it) for it in neighbours[kind])
        colours.setdefault(kind, min(COLOURS, key=used.__getitem__))
    return colours


def colours_of(counts: Counter[str]) -> dict[str | None, str]:
    """Return the colours of the most frequent labels. The key ``None`` holds the colour of all remaining labels.

    A kind has the colour that it had before, unless a more frequent kind of this plot has the same one.
    """
    frequent = sorted(counts, key=lambda kind: (-counts[kind], kind))[: len(COLOURS)]
    usual = _remembered | _built_in()
    found: dict[str, str] = {}
    for kind in frequent:
        if kind in usual and usual[kind] not in found.values():
            found[kind] = usual[kind]
    last_use = {colour: when for when, colour in enumerate(_remembered.values())}
    for kind in sorted(set(frequent) - found.keys()):
        found[kind] = min((it for it in COLOURS if it not in found.values()), key=lambda it: last_use.get(it, -1))
    for kind in sorted(found.keys() - _built_in().keys()):
        _remembered[kind] = _remembered.pop(kind, found[kind])
    for kind in list(_remembered)[:-MAX_REMEMBERED]:
        del _remembered[kind]
    colours: dict[str | None, str] = dict(sorted(found.items()))
    return colours | ({None: style.GREY} if len(counts) > len(COLOURS) else {})
