"""The function ``here()``, through which a program reads facts about its host and reports its status."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, NoReturn

from ... import units
from ...errors import HandlerError, ParameterTypeError, SerializationError
from .arguments import check_function
from .scheduler.current import running

if TYPE_CHECKING:
    from .scheduler.incarnation import Incarnation

__all__ = ["Here", "here"]


class Here:
    """The host on which a program is running. :func:`distlab.here` returns it.

    Examples
    --------
    >>> import distlab as dl
    >>> def program():
    ...     me = dl.here()
    ...     me.status = lambda: {"role": "leader", "incarnation": me.incarnation}
    ...     me.note("started")
    >>> hosts = dl.Hosts({"a": program}).crash("a").recover("a").run_for("1s")
    >>> hosts.status("a"), hosts.metrics["notes"]
    ({'role': 'leader', 'incarnation': 2}, {'started': 2})
    """

    __slots__ = ("_incarnation",)

    def __init__(self, incarnation: Incarnation) -> None:
        self._incarnation = incarnation

    @property
    def name(self) -> str:
        """The name of the host."""
        return self._incarnation.host.name

    @property
    def incarnation(self) -> int:
        """The number of the incarnation: 1 after the first start, and one more after each restart."""
        return self._incarnation.number

    @property
    def directory(self) -> str:
        """The path of the host's own temporary folder. A crash loses what was written there but not synced."""
        return self._incarnation.host.disk.path

    @property
    def status(self) -> Callable[[], Mapping[str, Any]] | None:
        """A function that returns the dict for ``hosts.status``, roles and ``Tolerance.alike``. Programs set it.

        It is called after each event of the host, so it should be cheap. It must not wait or change anything.
        """
        return self._incarnation.status

    @status.setter
    def status(self, function: Callable[[], Mapping[str, Any]] | None) -> None:
        allowed = "a plain function without arguments that returns a dict, or None"
        if function is not None:
            check_function(function, (), "status", allowed)
        if inspect.iscoroutinefunction(function):
            raise ParameterTypeError("status", function, allowed)
        self._incarnation.status = function
        self._incarnation.kernel.set_has_status(function is not None)

    def note(self, label: str, number: int = 0) -> None:
        """Record a notable event, which appears in traces and plots and is counted in the metrics.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.Hosts({"a": lambda: dl.here().note("ready")}).metrics["notes"]
        {'ready': 1}
        """
        label, number = units.text(label, "label", "a text"), units.count(number, "number", least=0)
        self._incarnation.emit(lambda cx: cx.note(label, number))

    def __reduce_ex__(self, protocol: Any) -> NoReturn:
        raise SerializationError("here", repr(self), "data", "a running host cannot be pickled or copied: use its name")

    def __repr__(self) -> str:
        return f"<Host {self.name!r}, incarnation {self.incarnation}>"


def here() -> Here:
    """Return the host on which the calling program is running.

    Raises
    ------
    HandlerError
        If the caller is not running on a host.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.Hosts({"a": None}).execute("a", lambda: dl.here().name)
    'a'
    """
    if running.incarnation is None:
        raise HandlerError("dl.here() works only in code that runs on a host of dl.Hosts")
    return Here(running.incarnation)
