"""Replaces asyncio's event loop policy and the creation of its event loops.

Each incarnation has a policy of its own, so ``asyncio.run`` in a host's thread gets a simulated loop whatever policy
the outside has set, and a policy or loop that a program sets stays on its host.
"""

from __future__ import annotations

import asyncio
import sys
from asyncio.selector_events import BaseSelectorEventLoop
from functools import cache
from typing import Any, NoReturn

from ...scheduler.current import refuse, running
from ...scheduler.incarnation import Incarnation
from ...scheduler.loop import Loop
from ..tools.python_functions import redirect_function

_events: Any = asyncio.events
_PRIVATE = "_" if sys.version_info >= (3, 14) else ""  # the public names of policies are deprecated there
_AbstractPolicy: Any = getattr(_events, f"{_PRIVATE}AbstractEventLoopPolicy")
_DefaultPolicy: Any = getattr(
    sys.modules["asyncio.windows_events" if sys.platform == "win32" else "asyncio.unix_events"],
    f"{_PRIVATE}DefaultEventLoopPolicy",
)


def install() -> None:
    """Install the patch."""
    BaseSelectorEventLoop.__new__ = staticmethod(_new_loop)  # type: ignore[method-assign]
    if sys.platform == "win32":
        asyncio.ProactorEventLoop.__new__ = staticmethod(_new_loop)
    redirect_function(getattr(_events, f"{_PRIVATE}get_event_loop_policy"), _get_policy)
    redirect_function(getattr(_events, f"{_PRIVATE}set_event_loop_policy"), _set_policy)


class _HostPolicy(_DefaultPolicy):  # type: ignore[misc]
    """The default policy, with the same kind of loop on every platform."""

    _loop_factory = Loop


if sys.platform == "win32":

    class _ProactorLoop(Loop, asyncio.ProactorEventLoop):
        """A host's loop in place of the default loop of Windows. It uses no completion port."""

        def __init__(self, proactor: Any = None) -> None:
            if proactor is not None:
                proactor.close()
            super().__init__()

        if sys.version_info >= (3, 13):
            _run_forever_setup = asyncio.BaseEventLoop._run_forever_setup
            _run_forever_cleanup = asyncio.BaseEventLoop._run_forever_cleanup

        async def create_pipe_connection(self, *arguments: Any, **options: Any) -> NoReturn:
            refuse("a named pipe", "Use TCP on localhost")

        start_serving_pipe = create_pipe_connection


def _get_policy(incarnation: Incarnation) -> Any:
    if incarnation.loop.policy is None:
        incarnation.loop.policy = _HostPolicy()
    return incarnation.loop.policy


def _set_policy(incarnation: Incarnation, policy: Any) -> None:
    if policy is not None and not isinstance(policy, _AbstractPolicy):
        raise TypeError(f"policy must be an instance of AbstractEventLoopPolicy or None, not '{type(policy).__name__}'")
    incarnation.loop.policy = policy


def _new_loop(cls: Any, *arguments: Any, **options: Any) -> Any:
    is_unchanged = running.incarnation is None or issubclass(cls, Loop)
    return object.__new__(cls if is_unchanged else _simulated_class(cls))


@cache
def _simulated_class(cls: type) -> type:
    """Return the class of a host's loop that keeps the methods of a program's own subclass."""
    base = Loop
    if sys.platform == "win32" and issubclass(cls, asyncio.ProactorEventLoop):
        base = _ProactorLoop
    return base if issubclass(base, cls) else type(cls.__name__, (cls, base), {"__module__": cls.__module__})
