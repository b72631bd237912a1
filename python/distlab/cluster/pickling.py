"""Pickling of clusters, which also makes the workloads, operations and clients that refer to one picklable."""

from __future__ import annotations

import pickle
from collections.abc import Iterator
from contextlib import suppress
from typing import TYPE_CHECKING, Any, cast

from .._compat._saved import is_pickled_by_value
from .._core import known_classes, saved_body
from ..mapreduce.registry import functions_by_name
from .nodes import programs

if TYPE_CHECKING:
    from .base import Cluster

__all__ = ["Picklable"]


class Picklable:
    """Pickles a cluster as :meth:`Cluster.save` saves it, with references to the classes and functions it names."""

    def __reduce_ex__(self, protocol: Any) -> tuple[Any, ...]:
        saved, attributes = cast("Cluster", self).save(), self._unsaved_attributes()
        if is_pickled_by_value():
            return _with_code, (type(self), saved, _named_code(saved)), attributes or None
        return _unpickled, (type(self), saved, list(_references(saved))), attributes or None

    def _unsaved_attributes(self) -> dict[str, Any]:
        """Return the public attributes that ``save()`` leaves out."""
        is_saved = {"tolerance", *cast("Cluster", self)._saved_attributes()}
        return {name: it for name, it in vars(self).items() if not name.startswith("_") and name not in is_saved}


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
            yield pickle.dumps(code)


def _unpickled(cls: type[Cluster], saved: bytes, references: list[bytes]) -> Cluster:
    code = []
    for reference in references:
        with suppress(ImportError, AttributeError):  # the cluster reports missing code if it needs it
            code.append(pickle.loads(reference))
    return cls.load_from(saved, code)


def _with_code(cls: type[Cluster], saved: bytes, code: list[Any]) -> Cluster:
    return cls.load_from(saved, code)
