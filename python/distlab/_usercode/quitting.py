"""Tells the exception with which a debugger quits from a failure of the code under test."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

__all__ = ["ending_on_quit", "escalated", "is_quit", "raise_if_quit"]

_is_escalating = ContextVar("is_escalating", default=False)


class _Quit(BaseException):
    """Carries a debugger's exception past the probes and control runs that catch every ``Exception``."""


def is_quit(error: BaseException | None) -> bool:
    """Return whether an exception is that of ``q`` in pdb, or in pytest's variant of it. Neither is imported."""
    return (type(error).__module__, type(error).__name__) in (("bdb", "BdbQuit"), ("_pytest.outcomes", "Exit"))


def raise_if_quit(error: BaseException) -> None:
    """Raise an exception again if a debugger has quit with it."""
    if is_quit(error):
        raise error


def escalated(error: BaseException) -> BaseException:
    """Return the exception to raise in place of a handler's."""
    return _Quit(error) if is_quit(error) and _is_escalating.get() else error


@contextmanager
def ending_on_quit() -> Iterator[None]:
    """End the block with the debugger's exception as soon as it quits in a handler."""
    token = _is_escalating.set(True)
    try:
        yield
    except _Quit as carrier:
        raise carrier.args[0] from None
    finally:
        _is_escalating.reset(token)
