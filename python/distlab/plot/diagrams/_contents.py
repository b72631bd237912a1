"""Finds the contents of a trace's messages, and describes its messages and notes in the words of their systems."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import numpy as np

from ..._core import Payloads
from ...cluster.timeline import timeline_of
from ...cluster.vocabulary import Vocabulary
from ...cluster.words import Label
from ...errors import DistlabError, ParameterTypeError
from ..common._records import Trace

ROLE_NOTES = (
    *("follower", "pre_candidate", "candidate", "leader"),
    *("head", "middle", "tail", "primary", "backup", "master"),
)
"""The notes in which built-in nodes announce a role. Their number is the term or the epoch."""


class TraceWords:
    """The texts for the rows of one trace.

    Parameters
    ----------
    source : Trace or mapping
        The trace as it was recorded: a guest of a system has the words of its own part, and not those of its host.
    rows : Trace
        Its rows.
    """

    def __init__(self, source: Any, rows: Trace) -> None:
        self._source, self._rows = source, rows
        timeline = timeline_of(source)
        self._vocabulary = Vocabulary(timeline.get("protocols", {}), rows.names, timeline.get("given_names"))

    def kind_names(self) -> dict[str, str]:
        """Return a distinct name for each kind of message. Kinds that share a name have themselves in parentheses."""
        rows, names = self._rows, defaultdict[str, set[str]](set)
        sent, labels = np.flatnonzero(rows.kind.among("send", "duplicate")), rows.label.words
        pairs = rows.node[sent] * len(labels) + rows.label.codes[sent].astype(np.int64)
        is_dense = 0 <= pairs.min(initial=0) <= pairs.max(initial=0) < len(pairs)  # then counting spares a sort
        for pair in (np.flatnonzero(np.bincount(pairs)) if is_dense else np.unique(pairs)).tolist():
            node, kind = pair // len(labels), str(labels[pair % len(labels)])
            names[kind].add(self._vocabulary.message(rows.name(node), kind, None).name)
        joined = {kind: " or ".join(sorted(names[kind])) for kind in names}
        uses = Counter(joined.values())
        return {kind: name if uses[name] == 1 or name == kind else f"{name} ({kind})" for kind, name in joined.items()}

    def messages(self, sends: Sequence[int]) -> tuple[list[Label], str | None]:
        """Return the label of the message that each of these rows sends, and the reason if contents are missing."""
        rows = self._rows
        sent = [(int(rows.id[row]), rows.name(int(rows.node[row])), str(rows.label[row])) for row in sends]
        payloads, problem = self._payloads({id: sender for id, sender, _ in sent})
        return [self._vocabulary.message(sender, kind, payloads.get(id)) for id, sender, kind in sent], problem

    def _payloads(self, senders: Mapping[int, str]) -> tuple[Mapping[int, Any], str | None]:
        if not isinstance(self._source, Mapping):
            return ({}, None) if getattr(self._source, "level", None) is None else payloads_of(self._source, senders)
        if not isinstance(payloads := self._source.get("payloads", {}), Mapping):
            raise ParameterTypeError("trace['payloads']", payloads, "a mapping of ids of messages to their payloads")
        return payloads, None

    def note(self, row: int) -> str:
        """Return the text of the note in a row, or "" if its system does not show it."""
        rows = self._rows
        return note_text(self._vocabulary, rows.name(int(rows.node[row])), str(rows.label[row]), int(rows.id[row]))


def note_text(vocabulary: Vocabulary, node: str, label: str, number: int) -> str:
    """Return the text of a note, which may announce a role, or "" if its system does not show it."""
    text = vocabulary.note(node, label, number)
    return vocabulary.role(node, label, number) if not text and label in ROLE_NOTES else text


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
    reason = "too large, a state machine, or not recorded"
    if min(missing) <= (recorded.last_evicted or -1):
        reason = "only the latest are kept"
    return found, f"no contents for {len(missing):,} of {len(senders):,} messages: {reason}"


def _by_part(trace: Any, senders: Mapping[int, str]) -> Iterator[tuple[list[int], list[str]]]:
    """Yield messages with the names for the node ids in them. Each part of a system numbers its own nodes."""
    names = list(trace.columns["names"])
    if "hosts" not in timeline_of(trace):
        yield list(senders), names
        return
    for part in {sender.partition(".")[0] for sender in senders.values()}:
        local = [name.partition(".")[2] for name in names if name.startswith(f"{part}.")]
        yield [id for id, sender in senders.items() if sender.startswith(f"{part}.")], local
