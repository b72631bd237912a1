"""What a program can learn about its host, and tell the cluster."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any

from .. import units
from ..errors import HandlerError, ParameterTypeError
from .current import running

if TYPE_CHECKING:
    from .life import Life

__all__ = ["Here", "here"]


class Here:
    """The host on which a program is running. :func:`distlab.here` returns it."""

    __slots__ = ("_life",)

    def __init__(self, life: Life) -> None:
        self._life = life

    @property
    def name(self) -> str:
        """The name of the host."""
        return self._life.host.name

    @property
    def life(self) -> int:
        """The incarnation: 1 after the first start, and one more after each restart."""
        return self._life.number

    @property
    def directory(self) -> str:
        """The path of the host's own temporary folder. A crash loses what was written there but not synced."""
        return self._life.host.disk.path

    @property
    def status(self) -> Callable[[], Mapping[str, Any]] | None:
        """A function that returns the dict for ``hosts.status``, roles and ``Tolerance.alike``. Programs set it."""
        return self._life.status

    @status.setter
    def status(self, function: Callable[[], Mapping[str, Any]] | None) -> None:
        if function is not None and not callable(function):
            raise ParameterTypeError("status", function, "a function without arguments that returns a dict, or None")
        self._life.status = function
        self._life.kernel.set_has_status(function is not None)

    def note(self, label: str, number: int = 0) -> None:
        """Record a notable event, which appears in traces and plots and is counted in the metrics."""
        label, number = units.instance(label, "label", str), units.count(number, "number", least=0)
        self._life.emit(lambda cx: cx.note(label, number))

    def __repr__(self) -> str:
        return f"<Host {self.name!r}, life {self.life}>"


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
    if running.life is None:
        raise HandlerError("dl.here() works only in code that runs on a host of dl.Hosts")
    return Here(running.life)
