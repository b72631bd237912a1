"""Refuses a host a Twisted reactor that is not its own, and keeps a reactor quiet while its host is unwound."""

from __future__ import annotations

from typing import Any

from ...scheduler.current import refuse
from ...scheduler.incarnation import Incarnation
from ..object_order import hash_by_number
from ..tools.after_import import after_import
from ..tools.python_functions import redirect_function

_ADVICE = "Pass private=['twisted'] to Hosts, and import Twisted inside the program, so that each host has a reactor"


def install() -> None:
    """Install the patch."""
    after_import("twisted.internet.base", _guard_reactors)
    after_import("twisted.internet.abstract", _guard_transports)
    after_import("twisted.logger._observer", _mute_ended_hosts)


def _require_own(incarnation: Incarnation, reactor: object) -> None:
    identity = incarnation.threading.identity
    if getattr(reactor, "_host_identity", identity) is not identity and not incarnation.ended:
        refuse("a Twisted reactor that hosts share", _ADVICE)


def _guard_reactors(module: Any) -> None:
    def initialize(incarnation: Incarnation, reactor: Any, /, *arguments: Any, **options: Any) -> None:
        reactor._host_identity = incarnation.threading.identity
        real(reactor, *arguments, **options)

    module.ReactorBase._host_identity = None
    real = redirect_function(module.ReactorBase.__init__, initialize)
    for name in ("addSystemEventTrigger", "callFromThread", "callLater", "getThreadPool", "startRunning"):
        _guard_method(getattr(module.ReactorBase, name))


def _guard_method(method: object) -> None:
    def guard(incarnation: Incarnation, reactor: object, /, *arguments: Any, **options: Any) -> Any:
        _require_own(incarnation, reactor)
        return real(reactor, *arguments, **options)

    real = redirect_function(method, guard)


def _guard_transports(module: Any) -> None:
    def initialize(incarnation: Incarnation, transport: Any, /, *arguments: Any, **options: Any) -> None:
        real(transport, *arguments, **options)
        _require_own(incarnation, transport.reactor)

    real = redirect_function(module.FileDescriptor.__init__, initialize)
    hash_by_number(module.FileDescriptor)  # reactors keep them in sets


def _mute_ended_hosts(module: Any) -> None:
    """Drop the log events of an ended incarnation. Its reactor catches ``Killed``, logs it and waits again."""

    def publish(incarnation: Incarnation, publisher: object, event: object) -> None:
        if not incarnation.ended:
            real(publisher, event)

    real = redirect_function(module.LogPublisher.__call__, publish)
