"""Words for the operations and answers of the replicated state machines, which several protocols carry."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from .._support._tables import counted
from ..cluster.value_text import value_text
from ..cluster.words import Label, filled

__all__ = ["answer_label", "batch_text", "op_label", "op_text", "variant"]


def variant(data: Any) -> tuple[str, Any]:
    """Return the name and the contents of a variant of an enumeration. One without contents is only its name."""
    return next(iter(data.items())) if isinstance(data, Mapping) else (data, None)


def op_label(op: Any) -> Label:
    """Return the label of a client's request for an operation, such as ``put(x=1)``."""
    name, fields = variant(op)
    if name == "put":
        return Label(name, (op_text(op),), is_reply=False)
    if name == "shard":
        return Label("reshard", (variant(fields)[0],), is_reply=False)
    values = list(fields.values()) if isinstance(fields, Mapping) else [] if fields is None else [fields]
    return Label(name.replace("_", " "), tuple(map(value_text, values[:3])), is_reply=False)


def op_text(op: Any) -> str:
    """Return an operation as a field of a label, such as ``x=1`` or ``get x``."""
    name, fields = variant(op)
    if name == "put":
        return filled("{key}={value}", fields) or filled("{key}=None", fields)
    label = op_label(op)
    return " ".join((label.name, *label.fields[:2]))


def batch_text(texts: Sequence[str], noun: str = "entry", plural: str = "entries") -> str:
    """Return the texts of one or two items of a batch, or their number."""
    joined = "; ".join(texts)
    return joined if len(texts) == 1 or (len(texts) == 2 and len(joined) <= 24) else counted(len(texts), noun, plural)


def answer_label(answer: Any) -> Label:
    """Return the label of a response that carries a state machine's answer."""
    name, contents = variant(answer)
    if name == "refused":
        return Label("refused", (contents.replace("_", " "),), is_reply=True, is_refusal=True)
    if name == "moved":
        return Label("refused", ("not its key",), is_reply=True, is_refusal=True)
    if name == "cas":
        fields = () if contents["success"] else (f"is {value_text(contents['current'])}",)
        return Label("swapped" if contents["success"] else "not swapped", fields, is_reply=True)
    return Label("ok" if name == "done" else f"value {value_text(contents)}", is_reply=True)
