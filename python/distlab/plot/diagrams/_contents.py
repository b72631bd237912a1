"""Finds the contents of a trace's messages."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

import numpy as np

from ..._core import Payloads
from ...errors import DistlabError, ParameterTypeError
from ._message_text import Field, fields_of


class Contents(NamedTuple):
    """The fields of messages by id, and the reason if some are missing."""

    fields: Mapping[int, list[Field]]
    problem: str | None = None


def contents_of(trace: Any, kinds: Mapping[int, str]) -> Contents:
    """Return the contents of the messages with the ids in ``kinds``."""
    if isinstance(trace, Mapping):
        payloads = trace.get("payloads", {})
        if not isinstance(payloads, Mapping):
            raise ParameterTypeError("trace['payloads']", payloads, "a mapping of ids of messages to their payloads")
        return Contents({id: fields_of(payloads[id], kind) for id, kind in kinds.items() if id in payloads})
    if not kinds or getattr(trace, "level", None) is None:
        return Contents({})
    columns = trace.columns
    codes = [list(columns["kinds"]).index(kind) for kind in ("send", "duplicate", "deliver")]
    rows = np.isin(columns["kind"], codes) & np.isin(columns["id"], np.array(list(kinds), np.uint64))
    senders = {
        id: columns["names"][node] for id, node in zip(columns["id"][rows].tolist(), columns["node"][rows], strict=True)
    }
    found, problem = payloads_of(trace, senders)
    return Contents({id: fields_of(payload, kinds[id]) for id, payload in found.items()}, problem)


def payloads_of(trace: Any, senders: Mapping[int, str]) -> tuple[dict[int, Any], str | None]:
    """Return the payloads of the messages with the ids in ``senders``, and the reason if some are missing."""
    if not senders or trace._payloads is None:
        return {}, None
    if not trace._payloads:
        return {}, "no contents: they were not saved with this trace"
    recorded = Payloads(trace._payloads) if isinstance(trace._payloads, bytes) else trace._payloads
    try:
        found = {id: data for ids, names in _by_part(trace, senders) for id, data in recorded.read(ids, names).items()}
    except DistlabError:
        return {}, "no contents: the classes of the messages are not defined here"
    if not (missing := senders.keys() - found.keys()):
        return found, None
    reason = "too large, a state machine, or from an older save"
    if min(missing) <= (recorded.last_evicted or -1):
        reason = "only the latest are kept"
    return found, f"no contents for {len(missing):,} of {len(senders):,} messages: {reason}"


def _by_part(trace: Any, senders: Mapping[int, str]) -> Iterator[tuple[list[int], list[str]]]:
    """Yield messages with the names for the node ids in them. Each part of a system numbers its own nodes."""
    names = list(trace.columns["names"])
    if "hosts" not in (trace._timeline or ()):
        yield list(senders), names
        return
    for part in {sender.partition(".")[0] for sender in senders.values()}:
        local = [name.partition(".")[2] for name in names if name.startswith(f"{part}.")]
        yield [id for id, sender in senders.items() if sender.startswith(f"{part}.")], local
