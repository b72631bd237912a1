"""The words for shared memory, from Li and Hudak (1989) and Keleher et al. (1994)."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any

from ..._support._tables import counted
from ...cluster.value_text import MAX_CHARACTERS, duration_text, size_text, value_text
from ...cluster.vocabulary import NamedWords, outcome_text
from ...cluster.words import Label, Message, NodeState
from .._machine_words import variant

__all__ = ["WORDS"]


_Names = Mapping[str, Sequence[str]]
"""The names of the pages under "page", and of the locks under "lock", in the order of their numbers."""


def _name(names: _Names, noun: str, number: int) -> str:
    """Return the name of a page or a lock, or its number if the trace lacks the name or that is too long."""
    known = names.get(noun, ())
    return value_text(known[number] if number < len(known) and len(known[number]) <= MAX_CHARACTERS else number)


def _about(names: _Names, noun: str, name: str, *fields: str, is_reply: bool = False) -> Message:
    """Return the words for a message whose first field is its page or its lock."""
    plain = Message(name, *fields, is_reply=is_reply)

    def label(message: Any) -> Label:
        subject = ("" if noun in name else f"{noun} ") + _name(names, noun, message[1][noun])
        return plain.bare._replace(fields=(subject, *plain.label(message).fields))

    return Message(name, is_reply=is_reply, refine=label)


def _pages_text(names: _Names, count: int, pages: Sequence[int]) -> str:
    """Return the names of one or two pages, or the count of more."""
    if count > 2:
        return counted(count, "page")
    return ("page " if count == 1 else "pages ") + " and ".join(_name(names, "page", page) for page in pages[:count])


def _with_notices(names: _Names, name: str, *, is_reply: bool) -> Message:
    """Return the words for a message that carries write notices."""

    def label(message: Any) -> Label:
        runs = [run for interval in message[1]["news"]["intervals"] for run in interval["pages"]]
        pages = {page for first, count in runs for page in range(first, first + count)}
        pages.update(notice["page"] for notice in message[1].get("under", ()))
        fields = [_name(names, "lock", message[1]["lock"])] if "lock" in message[1] else []
        if pages:
            fields.append(f"write notice{'s' * (len(pages) > 1)} for {_pages_text(names, len(pages), sorted(pages))}")
        return Label(name, tuple(fields), is_reply=is_reply)

    return Message(name, is_reply=is_reply, refine=label)


def _page_request(names: _Names, prefix: str, *fields: str) -> Message:
    read, write = (_about(names, "page", f"{prefix}{access} request", *fields) for access in ("read", "write"))
    return Message(f"{prefix}page request", refine=lambda message: write if message[1]["write"] else read)


def _diffs(names: _Names, message: Any) -> Label:
    found = message[1]
    size = sum(len(stamped["diff"]["bytes"]) for stamped in found["diffs"])
    diffs = counted(len(found["diffs"]), "diff")
    page = _pages_text(names, 1, [found["page"]])
    if found["whole"] is None:
        return Label(f"{diffs} of {page}", (size_text(size),), is_reply=True)
    return Label(page, (diffs if found["diffs"] else size_text(len(found["whole"])),), is_reply=True)


def _page(names: _Names, message: Any) -> Label:
    page, content = _name(names, "page", message[1]["page"]), message[1]["content"]
    if content is None:
        return Label(f"access to page {page}", is_reply=True)
    return Label(f"page {page}", (size_text(len(content)),), is_reply=True)


def _update(names: _Names, message: Any) -> Label:
    pages = sorted({page for page, _ in message[1]})
    return Label("update", (_pages_text(names, len(pages), pages),) if pages else (), is_reply=False)


def _state(names: _Names, state: NodeState) -> str:
    """Return the pages that a machine may write, or else those that it may read."""
    for access, (count, *pages) in (("writable", state.integers[:4]), ("read-only", state.integers[4:])):
        if count:
            return f"{access}: {_pages_text(names, count, pages)}"
    return ""


def _operation(op: Mapping[str, Any]) -> tuple[str, str] | None:
    if op["kind"] in ("declare", "grow"):
        return "allocate", outcome_text(op, None)
    if op["kind"] == "run" and "foreign" in (op["key"], op["argument"]):  # a function in Python
        return "run(program)", outcome_text(op, op["result"])
    if op["kind"] == "work":
        return f"work({duration_text(op['argument'])})", outcome_text(op, None)
    if op["kind"] in ("get", "put"):
        return f"{op['kind']}({value_text(op['key'])}, {size_text(op['argument'])})", outcome_text(op, "ok")
    return None


_FETCHED = {
    "elsewhere": Message("not the owner", "try {1.owner}", is_refusal=True),
    "diff": Message("diff", "{1.change.diff.bytes:size}", is_reply=True),
    "whole": Message("whole page", "{1.change.whole:size}", is_reply=True),
}


def _words(names: _Names) -> NamedWords:
    # Each message is a pair of its request's tag and its contents.
    return NamedWords(
        messages={
            "lock": _about(names, "lock", "lock request"),
            "pass": _about(names, "lock", "forward", "for {0.machine}"),
            "grant": _with_notices(names, "lock grant", is_reply=True),
            "arrive": _with_notices(names, "barrier arrival", is_reply=False),
            "depart": _with_notices(names, "barrier departure", is_reply=True),
            "want": _about(names, "page", "diff request"),
            "diffs": Message("diffs", is_reply=True, refine=partial(_diffs, names)),
            "ask": _page_request(names, ""),
            "forward": _page_request(names, "forward ", "for {0.machine}"),
            "page": Message("page", is_reply=True, refine=partial(_page, names)),
            "confirm": _about(names, "page", "confirm"),
            "settle": _about(names, "page", "confirm again"),
            "invalidate": _about(names, "page", "invalidate"),
            "invalidated": _about(names, "page", "invalidated", "{1.granted:?}ownership", is_reply=True),
            "fetch": _about(names, "page", "fetch"),
            "fetched": Message(
                "latest version", is_reply=True, refine=lambda message: _FETCHED[variant(message[1]["change"])[0]]
            ),
            "update": Message("update", refine=partial(_update, names)),
            "updated": Message("ack", is_reply=True),
        },
        states_show_holders=True,
        timers={"retry": "timeout", "received": "", "computed": ""},
        state=partial(_state, names),
        tones={"writable": "good", "read-only": "calm"},
        operation=_operation,
        names_of=lambda dsm: {"page": dsm._pages, "lock": dsm._locks},
        with_names=_words,
    )


WORDS = _words({})
