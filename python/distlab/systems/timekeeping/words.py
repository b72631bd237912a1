"""The words for NTP (RFC 5905), the algorithms of Cristian and Berkeley, and TrueTime (Corbett et al. 2012)."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ...cluster.vocabulary import outcome_text
from ...cluster.words import Message, Words, filled
from .._machine_words import variant

__all__ = ["BERKELEY_WORDS", "CRISTIAN_WORDS", "NTP_WORDS", "TRUETIME_WORDS"]

_REQUEST = Message("time request", is_reply=False)
_TIME = Message("time", "{time:time}", is_reply=True)
_FORWARD = Message("adjust", "+{by:duration}", is_reply=False)
_STEP = {"step": "steps its clock by {number:duration}"}

NTP_WORDS = Words(
    messages={
        "request": _REQUEST,
        "response": Message("time", "{at:time}", "stratum {stratum}", is_reply=True),
    },
    timers={"poll": "poll"},
    notes={
        **_STEP,
        "follows": "synchronizes to {node}",
        "falseticker": "{node} is a falseticker",
        "spike": "ignores a spike of {number:duration}",
        "unsynchronized": "unsynchronized",
    },
)

CRISTIAN_WORDS = Words(
    messages={"ask": _REQUEST, "tell": _TIME},
    timers={"poll": "poll"},
    notes={**_STEP, "too slow": "discarded: round trip of {number:duration}"},
)

BERKELEY_WORDS = Words(
    messages={
        "ask": _REQUEST,
        "tell": _TIME,
        "adjust": Message(
            "adjust", "{by:duration}", is_reply=False, refine=lambda message: _FORWARD if message["by"] > 0 else None
        ),
    },
    timers={"round": "next round", "collect": "timeout"},
    notes={**_STEP, "outliers": "outliers ignored: {number}"},
    roles={"member": ""},
    tones={"master": "good"},
)

_CALLS = {
    "now": "TT.now()",
    "after": "TT.after({time:time})",
    "before": "TT.before({time:time})",
    "commit_wait": "commit wait({stamp:time})",
    "commit": "commit()",
}
_RESULTS = {
    "now": "[{earliest:time}, {latest:time}]",
    "certain": "{holds}",
    "waited": "timestamp {stamp:time}",
    "refused": "refused",
}


def _operation(op: Mapping[str, Any]) -> tuple[str, str]:
    name, fields = variant(op["call"]["truetime"])
    if op["reply"] is None:
        return filled(_CALLS[name], fields), outcome_text(op, None)
    result, contents = variant(op["reply"]["truetime"])
    return filled(_CALLS[name], fields), filled(_RESULTS[result], contents)


TRUETIME_WORDS = Words(
    messages={"ask": _REQUEST, "tell": Message("time", "{time:time} +/- {epsilon:duration}", is_reply=True)},
    timers={"poll": "poll", "collect": "timeout"},
    waits={"wait": "commit wait"},
    notes={"liar": "rejects {node}", "no majority": "no majority agrees", "wrong clock": "evicted: faulty clock"},
    operation=_operation,
)
