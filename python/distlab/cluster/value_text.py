"""Short texts for values, and for the messages of users' nodes. A value that is too long is summarized, never cut."""

from __future__ import annotations

import numbers
from collections.abc import Collection, Iterable, Mapping, Sequence, Set
from dataclasses import fields, is_dataclass
from enum import Enum
from typing import Any

from .. import units
from .._core import Content
from .._support._tables import counted

__all__ = [
    "clock_text",
    "differences",
    "duration_text",
    "names_text",
    "plain_message",
    "size_text",
    "value_text",
]

MAX_CHARACTERS = 24
"""The length above which a text is summarized."""

MAX_COLLECTION_CHARACTERS = 36
"""The length above which a collection is summarized. A vector clock from ``n0`` to ``n4`` fits, as a dict."""

MAX_ITEMS = 3
"""The maximum number of arguments of a call between parts."""

MAX_FIELD_CHARACTERS = 40
"""The total length from which a user's message shows no further field."""

_TAGS = ("", "type", "kind", "op", "tag", "cmd", "command", "msg_type")
"""The names of the field that holds the kind of a user's message. An item of a tuple has no name."""


def duration_text(nanoseconds: float) -> str:
    """Return a duration with three digits, in the unit that suits it."""
    for unit, size in (("s", 1e9), ("ms", 1e6), ("us", 1e3)):
        if abs(nanoseconds) >= size * 0.9995:
            amount = nanoseconds / size
            return f"{amount:,.0f} {unit}" if abs(amount) >= 999.5 else f"{amount:.3g} {unit}"
    return f"{nanoseconds:.0f} ns" if nanoseconds else "0 ms"


def size_text(size: int) -> str:
    """Return a number of bytes, from 10,000 on in a binary unit."""
    for unit, power in (("TiB", 40), ("GiB", 30), ("MiB", 20), ("KiB", 10)):
        if size >= max(1 << power, 10_000):
            return f"{size / (1 << power):.4g} {unit}"
    return counted(size, "byte")


def names_text(names: Sequence[str], noun: str = "server") -> str:
    """Return the names of a group's members, or their number if that is too long."""
    text = " ".join(names)
    return text if 0 < len(text) <= MAX_COLLECTION_CHARACTERS else counted(len(names), noun)


def clock_text(entries: Iterable[tuple[str, int | str]]) -> str:
    """Return the pairs of a node and its counter as ``{a:2 b:1}``, or their number if that is too long."""
    texts = [f"{node}:{value_text(count)}" for node, count in entries]
    return "{" + names_text(texts, "counter") + "}" if texts else "{}"


def value_text(value: Any) -> str:
    """Return a value as short text on one line, without quotes.

    Examples
    --------
    >>> value_text((1, "p0")), value_text({"x": [1, 2]}), value_text([0] * 99), value_text(18_000_001)
    ('(1, p0)', '{x: [1, 2]}', '99 items', '18,000,001')
    """
    if text := _scalar_text(value) or _written_out(value, MAX_COLLECTION_CHARACTERS):
        return text
    return type(value).__name__ if _is_record(value) else counted(len(value), "item")


def _scalar_text(value: Any) -> str:
    """Return the text of a value without parts, and "" for a collection or a record."""
    if isinstance(value, Enum):
        return value_text(value.name)
    if isinstance(value, str):
        return _printable(value) or '""' if len(value) <= MAX_CHARACTERS else counted(len(value), "character")
    if isinstance(value, bytes | bytearray | Content):
        size = value.size if isinstance(value, Content) else len(value)
        text = bytes(value).decode("ascii", "replace").strip() if size <= MAX_CHARACTERS else ""
        return text if text and text.isascii() and text.isprintable() else size_text(size)
    if value is None or isinstance(value, bool | numbers.Number):
        return _number_text(value)
    return "" if isinstance(value, list | tuple | Set | Mapping) or _is_record(value) else type(value).__name__


def plain_message(kind: str, payload: Any) -> tuple[str, tuple[str, ...]]:
    """Return the name and the fields of a message that has no words, such as one of a user's node.

    Examples
    --------
    >>> plain_message("put", ("put", "x", 1)), plain_message("vote", {"type": "vote", "term": 2})
    (('put', ('x', '1')), ('vote', ('term=2',)))
    """
    while isinstance(payload, dict) and len(payload) == 1 and not _is_tag(*next(iter(payload.items())), kind):
        ((name, inner),) = payload.items()
        if name != kind and not (isinstance(inner, dict) and inner.keys() == {kind}):
            break
        payload = inner
    if kind in ("tuple", "list") and isinstance(payload, tuple | list) and payload and isinstance(payload[0], str):
        kind = payload[0] if 0 < len(payload[0]) <= MAX_CHARACTERS else kind  # only an identifier becomes a kind
    name, parts = _printable(kind[: 2 * MAX_CHARACTERS]), _named(payload)
    if parts is None:
        items = payload if isinstance(payload, list | tuple) else [] if payload is None else [payload]
        parts = [("", item) for item in items]
    tag = next((index for index, part in enumerate(parts) if _is_tag(*part, kind)), None)
    parts = [part for index, part in enumerate(parts) if index != tag]
    texts: list[str] = []
    for field, value in parts:
        text = f"{field}={value_text(value)}" if field else value_text(value)
        if texts and len(", ".join((*texts, text))) > MAX_FIELD_CHARACTERS:
            break
        texts.append(text)
    more = (f"+{len(parts) - len(texts):,} more",) if len(parts) > len(texts) else ()
    if texts and kind == type(payload).__name__ and type(payload).__module__ == "builtins":  # it has no kind of its own
        return ", ".join((*texts, *more)), ()
    return name, (*texts, *more)


def differences(payloads: Sequence[Any]) -> list[str]:
    """Return a text for each of some unequal messages: the first field that tells all apart, or else a number.

    Examples
    --------
    >>> differences([("order", 1, "attack"), ("order", 1, "retreat")]), differences([0.123456, 0.123457])
    (['with attack', 'with retreat'], ['variant 1', 'variant 2'])
    """
    tables = [
        _named(data) or [("", item) for item in (data if isinstance(data, list | tuple) else ())] for data in payloads
    ]
    for column in zip(*tables, strict=False):
        texts = [f"with {name}{'=' * bool(name)}{value_text(value)}" for name, value in column]
        if len(set(texts)) == len(texts):
            return texts
    return [f"variant {number:,}" for number in range(1, len(payloads) + 1)]


def _is_tag(field: Any, value: Any, kind: str) -> bool:
    text = value.name if isinstance(value, Enum) else value
    return field in _TAGS and isinstance(text, str) and text == kind


def _printable(text: str) -> str:
    return text if text.isprintable() else "".join(char if char.isprintable() else repr(char)[1:-1] for char in text)


def _number_text(number: Any) -> str:
    if isinstance(number, int) and not isinstance(number, bool):
        if number.bit_length() > 64:
            return f"{number.bit_length():,} bits"
        return f"{number:,}" if abs(number) >= 100_000 else str(number)
    if isinstance(number, float):
        return f"{number:,.0f}" if 1e5 <= abs(number) < 1e15 else units.number_text(number, 4)
    return str(number)


def _named(value: Any) -> list[tuple[str, Any]] | None:
    """Return the named parts of a mapping or an object, or None if it has no such parts."""
    if isinstance(value, Mapping):
        return [(value_text(name), part) for name, part in value.items()]
    if is_dataclass(value) and not isinstance(value, type):
        return [(field.name, getattr(value, field.name, None)) for field in fields(value) if field.repr]
    if isinstance(value, tuple) and hasattr(value, "_fields"):
        return list(zip(value._fields, value, strict=True))
    is_record = hasattr(value, "__dict__") and not isinstance(value, Enum | Collection | type)
    return list(vars(value).items()) if is_record else None


def _is_record(value: Any) -> bool:
    return not isinstance(value, Mapping) and _named(value) is not None


def _written_out(value: Any, room: int) -> str:
    """Return a value with all its parts, or "" if that takes more than ``room`` characters.

    An inner collection is never a count, which would read as the length of the outer one.
    """
    if (text := _scalar_text(value)) or room <= 0:
        return text if len(text) <= room else ""
    is_record = _is_record(value)
    opening, closing = (f"{type(value).__name__}(", ")") if is_record else _brackets(value)
    room -= len(opening + closing)
    texts: list[str] = []
    for item in [part for _, part in _named(value) or ()] if is_record else value:
        room -= len(", ") if texts else 0
        parts = [_written_out(part, room) for part in ((item, value[item]) if isinstance(value, Mapping) else (item,))]
        if not all(parts):
            return ""
        texts.append(": ".join(parts))
        room -= len(texts[-1])
    return opening + ", ".join(sorted(texts) if isinstance(value, Set) else texts) + closing if room >= 0 else ""


def _brackets(value: Collection[Any]) -> tuple[str, str]:
    return ("(", ")") if isinstance(value, tuple) else ("[", "]") if isinstance(value, list) else ("{", "}")
