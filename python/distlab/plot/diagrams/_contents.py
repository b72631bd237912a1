"""Finds the contents of a trace's messages."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

from ... import units
from ...cluster import Cluster
from ...cluster.real_time import RealTime
from ...cluster.replay.payloads import Origin
from ...errors import ParameterTypeError
from ._isolated import isolated
from ._message_text import Field, fields_of

MAX_EVENTS = 300_000
"""The maximum number of events in a run that is repeated for the contents of its messages."""


class Contents(NamedTuple):
    """The fields of messages by id, and the reason if they could not be read."""

    fields: Mapping[int, list[Field]]
    problem: str | None = None


def contents_of(trace: Any, kinds: Mapping[int, str], since: float) -> Contents:
    """Return the contents of the messages with the ids in ``kinds``. None was sent before the time ``since``."""
    if isinstance(trace, Mapping):
        payloads = trace.get("payloads", {})
        if not isinstance(payloads, Mapping):
            raise ParameterTypeError("trace['payloads']", payloads, "a mapping of ids of messages to their payloads")
        return Contents({id: fields_of(payloads[id], kind) for id, kind in kinds.items() if id in payloads})
    origin: Origin | None = getattr(trace, "_origin", None)
    if origin is None or not kinds or _runs_real_programs(origin):
        return Contents({})
    if origin.events > MAX_EVENTS:
        return Contents({}, f"no contents: the run has over {MAX_EVENTS:,} events")
    since_ns = int(since * units.SECOND) - 1
    found = isolated(lambda: origin.read(kinds, since_ns, lambda row: fields_of(row["payload"], row["label"])))
    return Contents({}, "no contents: the run cannot be repeated") if found is None else Contents(found)


def _runs_real_programs(origin: Origin) -> bool:
    """Return whether repeating the run would start processes or threads."""
    kind = origin.record.kind
    return origin.record.is_live or issubclass(kind, RealTime) or kind.again is not Cluster.again
