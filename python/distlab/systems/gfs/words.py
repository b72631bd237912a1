"""The words for GFS, from Ghemawat, Gobioff and Leung (2003), and especially their figures 1 and 2."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ..._support._tables import counted
from ...cluster.value_text import MAX_CHARACTERS, names_text, size_text, value_text
from ...cluster.vocabulary import outcome_text
from ...cluster.words import Label, Message, NodeState, Words, filled
from .._machine_words import batch_text, variant
from .._words.embedded_raft import RAFT_TIMERS, raft_messages

__all__ = ["WORDS"]

_RECORDS = {
    "chunk": "new chunk",
    "copy": "copy on write",
    "tried": "try version {version}",
    "led": "version {version}",
    "purge": "purge a file",
    "install": "preloaded files",
}


def _path_text(path: str) -> str:
    """Return a path, or the last name of a long one."""
    folder, _, name = path.rpartition("/")
    if folder.endswith("/.drafts"):  # MapReduce names these files by serial numbers
        return "temporary file"
    return value_text(path if len(path) <= MAX_CHARACTERS else name)


def _record_text(record: Any) -> str:
    """Return the text of a record of the operation log."""
    name, fields = variant(record)
    if name == "change":
        verb, paths = variant(fields["verb"])
        return f"{verb} {_path_text(paths['path'])}"
    return filled("lease to {holder}", fields) or filled(_RECORDS[name], fields)


def _log(message: Any) -> Label:
    if message["journal"] is not None:
        return Label("whole log", is_reply=False)
    if not message["records"]:
        return Label("heartbeat", background="heartbeats", is_reply=False)
    texts = [_record_text(record) for record in message["records"]]
    return Label("log", (batch_text(texts, "record", "records"),), is_reply=False)


def _refusal(reason: str) -> Label:
    return Label("refused", (reason.replace("_", " "),), is_reply=True, is_refusal=True)


def _lookup(request: Any) -> Label:
    chunk = filled("chunk {index}", request) or "last chunk"
    name = "find replicas" if request["purpose"] == "read" else "find primary"
    return Label(name, (_path_text(request["path"]), chunk), is_reply=False)


def _located(reply: Any) -> Label:
    name, found = variant(reply["found"])
    if name != "chunk":
        return (
            _refusal(found)
            if name == "refused"
            else Label("end of file" if name == "end" else "directory", is_reply=True)
        )
    others = [member["node"] for member in found["members"] if member["node"] != found["primary"]]
    names = names_text(others)
    if found["primary"] is None:
        return Label(f"replicas {names}", is_reply=True)
    return Label(f"primary {found['primary']}", (f"secondaries {names}",) if others else (), is_reply=True)


def _namespace_request(request: Any) -> Label:
    verb, paths = variant(request["verb"])
    return Label(verb, tuple(map(_path_text, paths.values())), is_reply=False)


def _namespace_response(reply: Any) -> Label:
    name, answer = variant(reply["answer"])
    if name == "refused":
        return _refusal(answer)
    return Label("ok" if name == "done" else counted(len(answer), "name"), is_reply=True)


def _orders(orders: Any) -> Label | None:
    texts = [f"clone chunk {handle} from {source}" for handle, _, source in orders["copy"]]
    texts += [f"delete chunk {handle}" for handle, _ in orders["delete"]]
    return Label(batch_text(texts, "instruction", "instructions"), is_reply=False) if texts else None


def _reply(name: str, *fields: str, needs: str, otherwise: str) -> Message:
    """Return the words for a reply that is a refusal if its field ``needs`` is None or False."""
    refusal = Message(otherwise, is_refusal=True)
    return Message(
        name,
        *fields,
        is_reply=True,
        refine=lambda reply: refusal if reply[needs] is None or reply[needs] is False else None,
    )


def _state(state: NodeState) -> str:
    _, is_cloning, has_lease, _ = state.integers
    return "primary" if has_lease else "cloning" if is_cloning else ""


def _operation(op: Mapping[str, Any]) -> tuple[str, str] | None:
    kind, argument, result = op["kind"], op["argument"], op["result"]
    if kind in ("install", "store", "replicate", "receive"):  # the calls by which ``install`` sets up files
        return "preload", outcome_text(op, None)
    if kind not in ("read", "write", "append"):
        return None
    path = _path_text(op["key"])
    if kind == "append":
        return f"append({path}, {size_text(argument)})", outcome_text(op, filled("file offset {}", result))
    request = f"{kind}({path}, {size_text(argument[1])} at {argument[0]:,})"
    return request, outcome_text(op, filled("{:size}", result) if kind == "read" else None)


_APPEND, _PAD = Message("append", is_reply=False), Message("pad the chunk", is_reply=False)
_CORRUPT = Message("heartbeat", "corrupt replica", is_reply=False)
_FAILURES = {"failed": Message("error at a replica", is_refusal=True), "refused": Message("refused", is_refusal=True)}

WORDS = Words(
    messages={
        **raft_messages(lambda op: _record_text(op["files"])),
        "lookup": Message("lookup", refine=_lookup),
        "located": Message("chunk locations", is_reply=True, refine=_located),
        "ask": Message("namespace request", refine=_namespace_request),
        "told": Message("namespace response", is_reply=True, refine=_namespace_response),
        "push": Message("push data", "{content}", is_reply=False),
        "pushed": Message("data received", is_reply=True),
        "commit": Message(
            "write", "chunk offset {at}", is_reply=False, refine=lambda write: _APPEND if write["at"] is None else None
        ),
        "apply": Message(
            "apply", "serial {serial}", is_reply=False, refine=lambda write: _PAD if write["data"] is None else None
        ),
        "applied": _reply("applied", needs="ok", otherwise="not applied"),
        "done": Message(
            "done",
            "chunk offset {ended.at}",
            is_reply=True,
            refine=lambda reply: _FAILURES.get(variant(reply["ended"])[0]),
        ),
        "full": Message("chunk is full", is_refusal=True),
        "read": Message("read", "chunk {handle}", "{len:size}", is_reply=False),
        "data": _reply("data", "{content}", needs="content", otherwise="no valid replica"),
        "beat": Message("heartbeat", background="heartbeats", refine=lambda beat: _CORRUPT if beat["bad"] else None),
        "orders": Message("heartbeat reply", background="heartbeats", is_reply=True, refine=_orders),
        "grant": Message("new version", "chunk {handle}", "v{version}", is_reply=False),
        "granted": _reply("version stored", needs="ok", otherwise="version refused"),
        "revoke": Message("revoke lease", "chunk {handle}", is_reply=False),
        "revoked": Message("lease returned", is_reply=True),
        "copy": Message("clone", "chunk {handle}", is_reply=False),
        "copied": _reply("replica data", "{content:size}", needs="content", otherwise="no valid replica"),
        "stock": Message("preloaded replicas", is_reply=False),
        "log": Message("log", refine=_log),
        "logged": Message("logged", refine=lambda notice: Label(f"logged up to {notice['last']:,}")),
        "moved": Message("active master", refine=lambda notice: Label(f"active master: {notice['master']}")),
    },
    exchanges={
        **dict.fromkeys(
            ("lookup", "located", "ask", "told", "push", "pushed", "commit", "done", "read", "data"), ("lane", "seq")
        ),
        **dict.fromkeys(("apply", "applied"), ("handle", "version", "serial")),
    },
    timers={
        **RAFT_TIMERS,
        **dict.fromkeys(("retry", "change", "grant"), "timeout"),
        **dict.fromkeys(("term", "lease"), "lease expires"),
        **dict.fromkeys(("beat", "disk", "copy"), ""),
        "upkeep": "periodic scan",
        "inherited": "old leases have expired",
        "reported": "stops waiting for reports",
    },
    notes={
        "lost": "declares a chunkserver dead",
        "deleted": "deletes chunk {number}",
        "cloned": "has cloned chunk {number}",
        "damaged": "checksum error in chunk {number}",
    },
    roles={"client": "", "shadow": "shadow master"},
    state=_state,
    tones={"master": "good", "shadow": "calm", "chunkserver": "calm", "cloning": "waiting"},
    operation=_operation,
)
