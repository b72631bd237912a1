"""Discards the output, log records, warnings and unraisable exceptions of ended incarnations while they are freed.

The hooks are in place only meanwhile, and pass on all that other threads do.
"""

from __future__ import annotations

import logging
import sys
import warnings
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Any

from .current import running

__all__ = ["mute", "muted", "unmute"]


def _is_muted() -> bool:
    return (incarnation := running.incarnation) is not None and incarnation.ended


class _Hook:
    """Stands in for an attribute while it is installed. It is never freed, because ``print`` borrows its stream."""

    def __init__(self, owner: Any, name: str) -> None:
        self._owner, self._name = owner, name
        self._real: Any = None

    def install(self) -> None:
        real = vars(self._owner).get(self._name)
        if real is not None and real is not self:
            self._real = real
            setattr(self._owner, self._name, self)

    def remove(self) -> None:
        if vars(self._owner).get(self._name) is self:
            setattr(self._owner, self._name, self._real)


class _Function(_Hook):
    def __call__(self, *arguments: Any) -> Any:
        return None if _is_muted() else self._real(*arguments)

    def __get__(self, instance: object, owner: type) -> Callable[..., Any]:
        return self if instance is None else lambda *arguments: self(instance, *arguments)


class _Stream(_Hook):
    def write(self, text: str) -> Any:
        return len(text) if _is_muted() else self._real.write(text)

    def writelines(self, lines: Any) -> None:
        if not _is_muted():
            self._real.writelines(lines)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._real, name)


class _MutedMessages:
    """Takes the place of the pattern in a filter of warnings."""

    def match(self, _: str) -> bool:
        return _is_muted()


_HOOKS = (
    _Stream(sys, "stdout"),
    _Stream(sys, "stderr"),
    _Function(sys, "unraisablehook"),
    _Function(logging.Logger, "handle"),
)
_FILTER = ("ignore", _MutedMessages(), Warning, None, 0)
_users: list[list[Any]] = []  # for each call of mute: the list of filters that it has changed


def mute() -> None:
    """Install the hooks. Calls may be nested, and each needs a call of :func:`unmute`."""
    filters: Any = warnings.filters
    _users.append(filters)
    filters.insert(0, _FILTER)
    for hook in _HOOKS:
        hook.install()


def unmute() -> None:
    """Remove the hooks, unless another call of :func:`mute` still needs them."""
    with suppress(ValueError):
        _users.pop().remove(_FILTER)
    if not _users:
        for hook in _HOOKS:
            hook.remove()


@contextmanager
def muted() -> Iterator[None]:
    """Discard the output of ended incarnations during a block."""
    mute()
    try:
        yield
    finally:
        unmute()
