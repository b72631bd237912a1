"""The words for Spanner, from Corbett et al. (2012), where s is the commit timestamp."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ..._support._tables import counted
from ...cluster.value_text import value_text
from ...cluster.vocabulary import outcome_text
from ...cluster.words import Label, Message, Words, filled
from .._machine_words import variant
from .._transaction_words import ABORT_NOTES, abort_label, listed, ops_text, transaction_texts, writes_fields
from ..raft.words import WORDS as RAFT

__all__ = ["WORDS"]

_RECORDS = {
    "prepare": "log prepare",
    "commit": "log commit",
    "abort": "log abort",
    "promise": "log safe time {stamp:time}",
    "give": "log move to g{to}",
    "take": "log new key range",
    "given": "log end of move",
}


def _replication(message: Any) -> Label | None:
    """Return the label of a group's Raft message. One that carries records is named after them."""
    kind, fields = variant(message["msg"])
    commands = [variant(entry["command"]) for entry in fields["entries"]] if kind == "append_entries" else []
    records = [variant(command["op"]["tablet"]) for name, command in commands if name == "apply"]
    if not records:
        label = RAFT.label(kind, message["msg"])
        return Label("ok", is_reply=True) if label and label.name == "ok" else label
    name, record = records[0]
    text = filled(_RECORDS[name], record) if len(records) == 1 else f"log {counted(len(records), 'record')}"
    if all(name == "promise" for name, _ in records):
        return Label(text, background="safe-time records", is_reply=False)
    stamp = (filled("s={stamp:time}", record),) if text == _RECORDS["commit"] else ()
    return Label(text, stamp, is_reply=False)


def _commit(request: Any) -> Label:
    return Label("commit", writes_fields(request["share"]["writes"]), is_reply=False)


def _vote(message: Any) -> Label:
    vote = message["vote"]
    if "Err" in vote:
        return abort_label("vote no", vote["Err"])
    return Label("prepared", (filled("at {Ok:time}", vote),), is_reply=False)


def _answer(reply: Any) -> Label | Message:
    if "Err" in reply["end"]:
        return abort_label("aborted", reply["end"]["Err"])
    return Message("committed", "s={end.Ok:time}", is_reply=True)


def _outcome(message: Any) -> Label:
    stamp = filled("s={end.committed:time}", message)
    return Label("commit", (stamp,), is_reply=False) if stamp else Label("abort", is_reply=False)


def _values_text(values: Any, noun: str) -> str:
    return listed([value_text(value) for value in values], noun)


def _read(request: Any) -> Label:
    fields = _values_text(request["query"]["keys"], "key"), filled("at {query.at:time}", request)
    return Label("read", tuple(filter(None, fields)), is_reply=False)


def _values(values: Any) -> Label:
    text = _values_text(values, "value")
    noun = "" if text == counted(len(values), "value") else "value " if len(values) == 1 else "values "
    return Label(noun + text, is_reply=True)


def _leads(reply: Any) -> Label:
    groups = listed([f"g{group}" for group, _ in reply["groups"]], "group")
    return Label(f"leads {groups or 'no group'}", background="leader lookups", is_reply=True)


def _operation(op: Mapping[str, Any]) -> tuple[str, str] | None:
    name, call = variant(variant(op["call"])[1])
    reply = variant(variant(op["reply"])[1])[1] if op["outcome"] == "ok" else None
    if name in ("read", "snapshot"):
        result = _values_text(reply["values"], "value") if reply else outcome_text(op, None)
        return f"read({_values_text(call['keys'], 'key')})", result
    if name == "commit":
        return f"commit({ops_text(call['ops'])})", "committed" if reply else outcome_text(op, None)
    return transaction_texts(op)


WORDS = Words(
    messages={
        "raft": Message("replication", refine=_replication),
        "ask": Message("time?", background="time polls", is_reply=False),
        "tell": Message("time", "{time:time}", "+/- {epsilon:duration}", background="time polls", is_reply=True),
        "who": Message("leader?", background="leader lookups", is_reply=False),
        "leads": Message("groups led", background="leader lookups", is_reply=True, refine=_leads),
        "lock": Message("read lock", "{key}", is_reply=False),
        "held": Message("value", is_reply=True, refine=lambda reply: _values([reply["value"]])),
        "refused": Message("aborted", is_refusal=True, refine=lambda reply: abort_label("aborted", reply["reason"])),
        "alive": Message("keepalive", background="keepalives", is_reply=False),
        "release": Message("release locks", is_reply=False),
        "commit": Message("commit", refine=_commit),
        "vote": Message("vote", refine=_vote),
        "inquire": Message("decision?", is_reply=False),
        "outcome": Message("decision", refine=_outcome),
        "answer": Message("outcome", is_reply=True, refine=_answer),
        "query": Message("read", refine=_read),
        "seen": Message("values", is_reply=True, refine=lambda reply: _values(reply["values"])),
        "gone": Message("version too old", is_refusal=True),
        "moved": Message("keys have moved", "try g{to}", is_refusal=True),
        "adopt": Message("move keys", "from {what.first}", "to g{what.to}", is_reply=False),
        "adopted": Message("keys received", is_reply=True),
        "behind": Message("advance safe time", "to {stamp:time}", is_reply=False),
    },
    holds={"commit": "held"},
    exchanges=dict.fromkeys(("query", "seen", "gone"), ("number",)),
    timers={
        **dict.fromkeys(("time", "promise", "first"), ""),
        **dict.fromkeys(("retry", "sweep"), "timeout"),
        "raft": "Raft timer",
        "passed": "wait for TrueTime ends",
        "backoff": "backoff ends",
    },
    waits={"passed": "wait for TrueTime", "passed.answer": "commit wait"},  # reads and handovers use the same timer
    notes=ABORT_NOTES,
    operation=_operation,
)
