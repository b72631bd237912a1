"""The registry of the steps that upgrade stored data. ``import distlab`` loads this module, so it imports little."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable
from functools import cache
from importlib import import_module
from typing import Any, NamedTuple

__all__ = ["Parts", "is_old", "is_up_to", "set_plain_state", "step", "upgrade", "upgrade_cluster", "version_of"]

Parts = dict[str, Any]
"""The fields of a stored value, by name."""

_Change = Callable[[Parts], None]


class _Step(NamedTuple):
    last_version: tuple[int, ...]
    change: _Change


_STEPS: defaultdict[str, list[_Step]] = defaultdict(list)


def step(kind: str, last_version: str) -> Callable[[_Change], _Change]:
    """Register a function that changes, in place, the parts of a kind of data up to ``last_version``.

    A step also gets the data of all earlier versions, after their own steps. Two releases have stored the version
    0.2.0, so a step tests for the parts that it replaces.
    """

    def register(change: _Change) -> _Change:
        _STEPS[kind].append(_Step(_numbers(last_version), change))
        return change

    return register


def upgrade(kind: str, version: str, parts: Parts) -> Parts:
    """Return the parts that ``version`` has stored, as this version would store them.

    An empty version is an unknown one, for which all steps run.
    """
    if not is_old(version):
        return parts
    _import_steps()
    upgraded = dict(parts)
    for last_version, change in sorted(_STEPS[kind], key=lambda known: known.last_version):
        if _numbers(version) <= last_version:
            change(upgraded)
    return upgraded


def upgrade_cluster(saved: bytes, world: object, notes: Parts | None) -> Parts:
    """Return the attributes that a file has besides its world, as this version would store them."""
    version = version_of(saved)
    context = {"world": world, "version": version}
    parts = upgrade("cluster", version, {**(notes or {}), **context})
    parts = upgrade("fault models", version, parts)  # last, since today's code derives them from the attributes
    return {name: part for name, part in parts.items() if name not in context}


def set_plain_state(value: object, state: Parts) -> None:
    """Serve as ``__setstate__`` of a class that 0.1.0 pickled without a header. Later pickles never call it."""
    vars(value).update(upgrade(type(value).__name__, "0.1.0", state))


def version_of(saved: bytes) -> str:
    """Return the version that has written a saved cluster or value."""
    if saved.startswith(b"distlab world\n"):
        return "0.1.0"
    return saved[: saved.find(b"\n")].decode(errors="replace").rpartition(" ")[2]


def is_up_to(version: str, last_version: str) -> bool:
    """Return whether a version is ``last_version`` or an earlier one."""
    return _numbers(version) <= _numbers(last_version)


def is_old(version: str) -> bool:
    """Return whether a version is earlier than this one."""
    return _numbers(version) < _this_version()


@cache
def _this_version() -> tuple[int, ...]:
    from ..._core import __version__

    return _numbers(__version__)


@cache
def _numbers(version: str) -> tuple[int, ...]:
    return tuple(int(number) for number in version.split(".") if number.isdecimal())


@cache
def _import_steps() -> None:
    from pkgutil import iter_modules

    package = import_module(__name__.rpartition(".")[0])
    for module in iter_modules(package.__path__):
        import_module(f"{package.__name__}.{module.name}")
