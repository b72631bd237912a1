"""The sort order, copying and partitioning of a job's keys and values."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from copy import deepcopy
from dataclasses import is_dataclass
from itertools import chain, groupby
from math import copysign
from operator import index, itemgetter
from typing import Any

from .. import units
from .._core import decode, encode
from ..errors import ParameterError, ParameterTypeError, SerializationError

__all__ = [
    "Pair",
    "copied",
    "default_partition",
    "fresh",
    "grouped",
    "order",
    "partitioner",
    "plain_copy",
    "sort_by_key",
    "with_plain_containers",
]

Pair = tuple[Any, Any]
"""A key and a value."""

KEYS = "keys that can be ordered: None, numbers, text, bytes, or lists of these"
ATOMS = frozenset((str, int, float, bool, type(None), bytes))
MAX_DEPTH = 100
"""The nesting depth up to which containers are converted."""
_KEY = itemgetter(0)


def order(key: Any) -> tuple[Any, ...]:
    """Return the sort key of a key: None sorts first, then numbers, strings, bytes and lists.

    Two keys are equal if their JSON is. So 1, 1.0 and True are three keys, 0.0 and -0.0 are two, and a tuple equals a
    list.

    Examples
    --------
    >>> sorted(["b", 2, None, [1, "a"], 1.5, b"a", "a"], key=order)
    [None, 1.5, 2, 'a', 'b', b'a', [1, 'a']]
    """
    if isinstance(key, str):
        return (2, key)
    if key is None:
        return (0,)
    if isinstance(key, int | float) and key == key:
        kind = (int, float, bool).index(type(key)) if type(key) in ATOMS else 3
        return (1, key, kind - 0.5 if key == 0 and copysign(1, key) < 0 else kind)
    if isinstance(key, bytes):
        return (3, key)
    if isinstance(key, list | tuple):
        return (4, tuple(map(order, key)))
    raise ParameterError("key", key, KEYS)


def _same_kind(pairs: Iterable[Pair]) -> bool:
    """Return True if the keys are all strings or all integers, for which plain comparison matches :func:`order`."""
    kinds = {type(key) for key, _ in pairs}
    return kinds <= {str} or kinds <= {int}


def sort_by_key(pairs: list[Pair]) -> list[Pair]:
    """Sort pairs by key, in place. The sort is stable."""
    pairs.sort(key=_KEY if _same_kind(pairs) else lambda pair: order(pair[0]))
    return pairs


def grouped(pairs: list[Pair]) -> Iterator[tuple[Any, list[Any]]]:
    """Yield each key of sorted pairs, with the list of its values."""
    same: Any = _KEY if _same_kind(pairs) else lambda pair: order(pair[0])
    for _, group in groupby(pairs, same):
        members = list(group)
        yield members[0][0], [value for _, value in members]


def plain_copy(value: Any, what: str) -> Any:
    """Return a copy of a value as it would arrive over the network. Raise an error unless it is plain data."""
    kind = type(value)
    if kind in ATOMS:
        return value
    if (kind is list or kind is tuple) and all(type(it) in ATOMS for it in value):
        return kind(value)
    with suppress(SerializationError):
        return decode(encode(value))
    try:
        return decode(encode(with_plain_containers(value)))
    except SerializationError as error:
        where = error.parameter.removeprefix("value")
        raise SerializationError(f"{what}{where}", error.value, error.allowed, error.problem) from None


def with_plain_containers(value: Any, outer: tuple[int, ...] = ()) -> Any:
    """Return a value in which subclasses of dict, list and set, such as Counter, are replaced by their base types.

    ``outer`` has the ids of the enclosing containers. A cyclic or very deep value is left for the encoder to reject.
    """
    if type(value) in ATOMS or id(value) in outer or len(outer) > MAX_DEPTH or is_dataclass(value):
        return value
    outer = (*outer, id(value))
    if isinstance(value, dict):
        return {key: with_plain_containers(it, outer) for key, it in value.items()}
    if isinstance(value, list | tuple):
        items = [with_plain_containers(it, outer) for it in value]
        if isinstance(value, list):
            return items
        return value._make(items) if hasattr(value, "_make") else tuple(items)
    return set(value) if isinstance(value, set) else value


def fresh(value: Any) -> Any:
    """Return a copy of a plain value that the receiver may modify."""
    kind = type(value)
    if kind in ATOMS:
        return value
    if (kind is list or kind is tuple) and ATOMS.issuperset(map(type, value)):
        return kind(value)
    return deepcopy(value)


def is_plain(pairs: list[Pair]) -> bool:
    """Return True if all keys and values are immutable."""
    return ATOMS.issuperset(map(type, chain.from_iterable(pairs)))


def copied(pairs: list[Pair]) -> list[Pair]:
    """Return a copy of pairs that shares no mutable object with them."""
    if is_plain(pairs):
        return list(pairs)
    return [(fresh(key), fresh(value)) for key, value in pairs]


def default_partition(key: Any, reduces: int) -> int:
    """Return the default partition of a key: the low 31 bits of its text's or JSON's FNV-1a hash, mod ``reduces``.

    Examples
    --------
    >>> [default_partition(key, 3) for key in ("lion", "sit", "dog")]
    [0, 1, 2]
    """
    if isinstance(key, str):
        data = units.text(key, "key").encode()
    elif isinstance(key, bytes):
        data = key
    else:
        data = json.dumps(key, separators=(",", ":"), ensure_ascii=False, default=bytes.hex).encode()
    found = 2_166_136_261
    for byte in data:
        found = (found ^ byte) * 16_777_619 & 0xFFFFFFFF
    return (found & 0x7FFFFFFF) % reduces


def _hashable(key: Any) -> Any:
    """Return a key in hashable form, with lists converted to tuples."""
    return tuple(map(_hashable, key)) if isinstance(key, list | tuple) else key


def partitioner(partition: Any, reduces: int, skip: bool = False) -> Any:
    """Return a function that maps a key to its partition, and caches the results for strings.

    With ``skip``, it returns the out-of-range sentinel ``reduces`` for a key on which the user's function raises.
    """
    cached: dict[str, int] = {}
    table = partition if isinstance(partition, Mapping) else None

    def find(key: Any) -> int:
        if partition is None:
            return default_partition(key, reduces)
        if table is None:
            try:
                found = partition(key)
            except Exception as error:
                if skip:
                    return reduces
                error.add_note(f"in the partition of key {key!r}")
                raise
        else:
            found = table.get(_hashable(key))
        allowed = f"a partition from 0 to {reduces - 1} for each key"
        if table is not None and found is None:
            raise ParameterError("partition", key, allowed, f"expected {allowed}, got none for {key!r}")
        try:
            number = index(found)
        except TypeError:
            problem = f"expected {allowed}, got {found!r} for {key!r}"
            raise ParameterTypeError("partition", found, allowed, problem) from None
        if not 0 <= number < reduces:
            raise ParameterError("partition", found, allowed, f"expected {allowed}, got {number} for {key!r}")
        return number

    def partition_of(key: Any) -> int:
        if type(key) is not str:
            return find(key)
        number = cached.get(key)
        if number is None:
            number = cached[key] = find(key)
        return number

    return partition_of
