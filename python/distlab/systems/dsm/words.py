"""The words for shared memory, from Li and Hudak (1989) and Keleher et al. (1994). Pages and locks have numbers."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from ...cluster.value_text import counted, duration_text, size_text, value_text
from ...cluster.vocabulary import outcome_text
from ...cluster.words import Label, Message, NodeState, Words
from .._machine_words import variant

__all__ = ["WORDS"]


def _pages_text(count: int, pages: Sequence[int]) -> str:
    """Return the numbers of one or two pages, or the count of more."""
    if count > 2:
        return counted(count, "page")
    return f"page {pages[0]}" if count == 1 else f"pages {pages[0]} and {pages[1]}"


def _with_notices(name: str, *, is_reply: bool) -> Message:
    """Return the words for a message that carries write notices."""

    def label(message: Any) -> Label:
        runs = [run for interval in message[1]["news"]["intervals"] for run in interval["pages"]]
        pages = {page for first, count in runs for page in range(first, first + count)}
        pages.update(notice["page"] for notice in message[1].get("under", ()))
        notices = f"write notice{'s' * (len(pages) > 1)} for {_pages_text(len(pages), sorted(pages))}" if pages else ""
        return Label(name, (notices,) if notices else (), is_reply=is_reply)

    return Message(name, is_reply=is_reply, refine=label)


def _page_request(prefix: str, *fields: str) -> Message:
    read, write = (Message(f"{prefix}{access} request", *fields, is_reply=False) for access in ("read", "write"))
    return Message(f"{prefix}page request", refine=lambda message: write if message[1]["write"] else read)


def _diffs(message: Any) -> Label:
    found = message[1]
    size = sum(len(stamped["diff"]["bytes"]) for stamped in found["diffs"])
    diffs = counted(len(found["diffs"]), "diff")
    if found["whole"] is None:
        return Label(diffs, (size_text(size),), is_reply=True)
    return Label(f"page {found['page']}", (diffs if found["diffs"] else size_text(len(found["whole"])),), is_reply=True)


def _page(message: Any) -> Label:
    page, content = message[1]["page"], message[1]["content"]
    if content is None:
        return Label(f"access to page {page}", is_reply=True)
    return Label(f"page {page}", (size_text(len(content)),), is_reply=True)


def _update(message: Any) -> Label:
    pages = sorted({page for page, _ in message[1]})
    return Label("update", (_pages_text(len(pages), pages),) if pages else (), is_reply=False)


def _state(state: NodeState) -> str:
    """Return the pages that a machine may write, or else those that it may read."""
    for access, (count, *pages) in (("writable", state.integers[:4]), ("read-only", state.integers[4:])):
        if count:
            return f"{access}: {_pages_text(count, pages)}"
    return ""


def _operation(op: Mapping[str, Any]) -> tuple[str, str] | None:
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

# Each message is a pair of its request's tag and its contents.
WORDS = Words(
    messages={
        "lock": Message("lock request", "lock {1.lock}", is_reply=False),
        "pass": Message("forward", "lock {1.lock} for {0.machine}", is_reply=False),
        "grant": _with_notices("lock grant", is_reply=True),
        "arrive": _with_notices("barrier arrival", is_reply=False),
        "depart": _with_notices("barrier departure", is_reply=True),
        "want": Message("diff request", "page {1.page}", is_reply=False),
        "diffs": Message("diffs", is_reply=True, refine=_diffs),
        "ask": _page_request("", "page {1.page}"),
        "forward": _page_request("forward ", "for {0.machine}"),
        "page": Message("page", is_reply=True, refine=_page),
        "confirm": Message("confirm", is_reply=False),
        "settle": Message("confirm again", "page {1.page}", is_reply=False),
        "invalidate": Message("invalidate", "page {1.page}", is_reply=False),
        "invalidated": Message("invalidated", "{1.granted:?}ownership", is_reply=True),
        "fetch": Message("fetch", "page {1.page}", is_reply=False),
        "fetched": Message(
            "latest version", is_reply=True, refine=lambda message: _FETCHED[variant(message[1]["change"])[0]]
        ),
        "update": Message("update", refine=_update),
        "updated": Message("ack", is_reply=True),
    },
    timers={"retry": "timeout", "received": "", "computed": ""},
    state=_state,
    tones={"writable": "good", "read-only": "calm"},
    operation=_operation,
)
