"""The words in which diagrams, interactive views and stories describe a system: those of its paper."""

from __future__ import annotations

import string
from collections.abc import Callable, Collection, Hashable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Literal, NamedTuple

from .value_text import duration_text, size_text, value_text

__all__ = ["Label", "Message", "NodeState", "Tone", "Words", "filled"]

Tone = Literal["calm", "good", "waiting", "bad"]
"""The meaning of a state, which fixes the colour of its band. A band of waiting also shows its duration."""


class Label(NamedTuple):
    """The description of one message. :class:`Message` explains the fields."""

    name: str
    fields: tuple[str, ...] = ()
    background: str = ""
    is_reply: bool | None = None
    is_refusal: bool = False
    exchange: tuple[Hashable, ...] = ()  # see ``Words.exchanges``

    @property
    def text(self) -> str:
        """The label on one line: ``Prepare(1.p0)`` for a request, and ``ok, index 2`` for a reply."""
        if self.is_reply or not self.fields:
            return ", ".join((self.name, *self.fields))
        return f"{self.name}({', '.join(self.fields)})"


class Message:
    """The words for one kind of message.

    Parameters
    ----------
    name : str
        The paper's name of the message, or the usual term. Legends show it.
    *fields : str
        At most two templates for :func:`filled`. A field is left out if a value that it names is missing.
    background : str
        If the message is background activity, the plural by which a caption counts it, such as ``"heartbeats"``.
    is_reply : bool, optional
        Whether it answers an earlier message. By default it does if its handler sends it back to the sender.
    is_refusal : bool
        Whether it is a reply that says no.
    refine : callable, optional
        Gets the message's data, and returns the words that suit it, or None for these.

    Examples
    --------
    >>> Message("Accept", "{ballot.round}.{ballot.node}", "{value}").label({"ballot": {"round": 1, "node": "p0"}}).text
    'Accept(1.p0)'
    """

    def __init__(
        self,
        name: str,
        *fields: str,
        background: str = "",
        is_reply: bool | None = None,
        is_refusal: bool = False,
        refine: Callable[[Any], Message | Label | None] | None = None,
    ) -> None:
        self.bare = Label(name, (), background, is_reply or is_refusal or is_reply, is_refusal)
        self.fields, self.refine = fields, refine

    def label(self, data: Any) -> Label:
        """Return the label of a message with this data."""
        refined = self.refine(data) if self.refine else None
        if refined is None:
            return self.bare._replace(fields=tuple(filter(None, (filled(text, data) for text in self.fields))))
        return refined if isinstance(refined, Label) else refined.label(data)


class NodeState(NamedTuple):
    """A state that the protocol's ``trace_state`` has recorded, with the node's role at that time."""

    node: str
    role: str
    integers: Sequence[int]
    values: Sequence[Any]


@dataclass(frozen=True, kw_only=True)
class Words:
    """The words of one system. Its keys are the labels of the trace."""

    messages: Mapping[str, Message] = field(default_factory=dict)
    """The words for every kind of message. Where embedded protocols share a kind, ``"outer.kind"`` tells them apart.

    Those under ``"self.kind"`` are for a node's message to itself.
    """
    timers: Mapping[str, str] = field(default_factory=dict)
    """The name of each timer, if that is not its label followed by "timer". An empty name hides the timer.

    The name under ``"server.timer"`` applies to nodes other than clients, and that under ``"timer.kind"`` if such a
    node then sends a message of that kind.
    """
    waits: Mapping[str, str] = field(default_factory=dict)
    """The timers that end a wait of an operation, each with the name of that wait, such as "commit wait".

    The name under ``"timer.kind"`` applies if the timer's handler sends a message of that kind.
    """
    holds: Mapping[str, str] = field(default_factory=dict)
    """The kinds of requests that a node always holds until it replies, each with the name of that time.

    A diagram shows it where the record has no reason, as when a crash cuts the wait short.
    """
    exchanges: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    """The fields of each kind whose values a reply repeats from its request. They may be nested at any depth.

    The values are unique among the requests of one node. A reply is then paired with its own request.
    """
    notes: Mapping[str, str] = field(default_factory=dict)
    """The notes and remarks that diagrams show, as templates with ``{number}``."""
    first_notes: Collection[str] = ()
    """The notes that only the first node shows, because all others repeat them, such as the commit of an entry."""
    roles: Mapping[str, str] = field(default_factory=dict)
    """The text of each role, as a template with ``{term}``, if that is not its name. An empty text hides the role."""
    state: Callable[[NodeState], str] | None = None
    """Returns the band on a node's lifeline, which replaces that of its role, or "" for none."""
    states_show_holders: bool = False
    """Whether those bands show the holder of a lock or a page, so that a followed operation keeps those of others."""
    tones: Mapping[str, Tone] = field(default_factory=dict)
    """The tone of each band, by the start of its text."""
    body: Callable[[Any], Any] | None = None
    """Gets a payload, and returns the request or the result of another part that it carries, or None."""
    operation: Callable[[Mapping[str, Any]], tuple[str, str] | None] | None = None
    """Gets an operation as ``World.op`` returns it, and returns its request and result; None for the usual texts."""
    queues_operations: bool = False
    """Whether the operations are a program's steps, all invoked at the start. Diagrams show them only if followed."""

    def label(self, kind: str, payload: Any) -> Label | None:
        """Return the label of a message, which is its data inside its variants; None if its kind has no words."""
        outer, data = "", payload
        while isinstance(data, dict) and len(data) == 1 and kind not in data:
            ((outer, data),) = data.items()
        message = self.messages.get(f"{outer}.{kind}") or self.messages.get(kind)
        if message is None or payload is None:
            return None if message is None else message.bare
        data = data[kind] if isinstance(data, dict) and kind in data else data
        exchange = tuple(_nested_field(data, name) for name in self.exchanges.get(kind, ()))
        label = message.label(data)
        return label._replace(exchange=exchange) if exchange and None not in exchange else label


def _nested_field(data: Any, name: str) -> Any:
    """Return the outermost field with a name, or None."""
    pending = list(data) if isinstance(data, tuple) else [data]
    for value in pending:
        if isinstance(value, dict):
            if name in value:
                return value[name]
            pending.extend(value.values())
    return None


_FORMATS: Mapping[str, Callable[[Any], str]] = {
    "": value_text,
    "?": lambda _: "",
    "count": lambda items: f"{len(items):,}",
    "duration": duration_text,
    "size": lambda size: size_text(size if isinstance(size, int) else len(size)),
    "time": lambda nanoseconds: f"{nanoseconds / 1e6:,.1f} ms",
}


def filled(template: str, data: Any) -> str:
    """Fill a template from data. Return "" if a value is missing or None.

    ``{a.b}`` is a field of a field, ``{a.0}`` an item of a list, and ``{}`` the whole data. The formats are ``count``,
    ``size`` in bytes, and ``duration`` and ``time`` in nanoseconds. ``{a:?}`` only requires a value that is true.

    Examples
    --------
    >>> filled("lease of {lease.ns:duration}", {"lease": {"ns": 2e9}}), filled("{stale:?}stale", {"stale": False})
    ('lease of 2 s', '')
    """
    text = ""
    for literal, path, form, _ in string.Formatter().parse(template):
        text += literal
        if path is None:
            continue
        value = data
        for name in filter(None, path.split(".")):
            if isinstance(value, list | tuple) and name.isdigit():
                value = value[int(name)] if int(name) < len(value) else None
            else:
                value = value.get(name) if isinstance(value, Mapping) else None
        if value is None or (form == "?" and not value):
            return ""
        text += _FORMATS[form or ""](value)
    return text
