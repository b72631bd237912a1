"""Pickling of clusters, which also makes the workloads, operations and clients that refer to one picklable."""

from __future__ import annotations

import pickle
from collections.abc import Iterator
from contextlib import suppress
from typing import TYPE_CHECKING, Any

from .._compat._saved import is_pickled_by_value
from .._core import known_classes, saved_body
from .._keys import by_key, referred
from ..errors.base import dumps
from ..mapreduce.registry import functions_by_name
from .nodes import programs

if TYPE_CHECKING:
    from .base import Cluster

__all__ = ["reduced"]


def reduced(cls: type[Cluster], saved: bytes) -> tuple[Any, ...]:
    """Return the call that loads a saved cluster, with references to the classes and functions that it names."""
    if is_pickled_by_value():
        return by_key(_with_code, (cls, saved, list(map(referred, _named_code(saved)))))
    return by_key(_unpickled, (cls, saved, list(_references(saved))))


def _named_code(saved: bytes) -> list[Any]:
    """Return the classes and functions that a saved cluster names."""
    body = saved_body("cluster", saved)
    named = known_classes() | programs.known() | functions_by_name.known()
    return list({id(it): it for name, it in named.items() if ":" in name and name.encode() in body}.values())


def _references(saved: bytes) -> Iterator[bytes]:
    """Yield a pickle of each class and function that a saved cluster names.

    Lambdas and local classes cannot be pickled. They are left out, as in a saved file: this process finds them by name.
    """
    for code in _named_code(saved):
        with suppress(pickle.PicklingError, AttributeError, TypeError):
            yield dumps(code)


def _unpickled(cls: type[Cluster], saved: bytes, references: list[bytes]) -> Cluster:
    code = []
    for reference in references:
        with suppress(ImportError, AttributeError):  # the cluster reports missing code if it needs it
            code.append(pickle.loads(reference))
    return cls.load_from(saved, code)


def _with_code(cls: type[Cluster], saved: bytes, code: list[Any]) -> Cluster:
    return cls.load_from(saved, code)
