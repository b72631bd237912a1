"""Replaces the creation of asyncio's event loops, so that ``asyncio.run`` in a host's thread gets a simulated one."""

from __future__ import annotations

from asyncio.selector_events import BaseSelectorEventLoop
from typing import Any

from ..current import running
from ..loop import Loop


def install() -> None:
    """Install the patch."""
    BaseSelectorEventLoop.__new__ = staticmethod(_new_loop)  # type: ignore[assignment,method-assign]


def _new_loop(cls: type, *arguments: Any, **options: Any) -> Any:
    return object.__new__(cls) if running.life is None or cls is Loop else Loop(running.life)
