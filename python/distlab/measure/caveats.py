"""The reasons to doubt a figure of a run, and the one way in which they reach its reader."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any, NamedTuple, Self, TypeVar
from weakref import WeakKeyDictionary

from .. import units
from .._compat._saved import Savable
from ..errors import AssumptionWarning, WarningScope, warn
from ..errors._warn import QUIET, OneCall

_Value = TypeVar("_Value")

LOWER_BOUND = "lower bound"
DEADLINE = "deadline reached"
NO_STEADY_STATE = "no steady state"

BOUND_KINDS = (LOWER_BOUND, DEADLINE)
"""The kinds of caveat whose figures are only lower bounds."""

SERVICE_FIGURES = ("latency", "throughput", "availability")
"""The figures that a fault can change."""


def is_latency(figure: str) -> bool:
    """Return whether a figure is a statistic of latency, such as "p99"."""
    return figure == "mean" or (figure[:1] == "p" and figure[1:2].isdigit())


@dataclass(frozen=True)
class Caveat(Savable):
    """A reason to doubt some figures of a run. :attr:`Cluster.caveats` and :attr:`Load.caveats` list them.

    Reading such a figure issues an :class:`AssumptionWarning` with ``str(caveat)``, once for each cluster and kind.
    Summaries and plots print the same text, and :func:`sweep` marks the run.

    Attributes
    ----------
    kind : str
        A short name, such as ``"lower bound"``. The warning starts with it, so a filter can select it.
    figures : tuple of str
        The affected figures: ``"throughput"``, ``"availability"``, ``"now"``, a statistic such as ``"mean"`` or
        ``"p99"``, ``"latency"`` for all statistics, or the method that gives a figure. For a sweep, they are columns.
    text : str
        One sentence with the cause and the advice.

    Examples
    --------
    >>> import distlab as dl
    >>> raft = dl.Raft(3, seed=1)
    >>> load = raft.workload(rate=50, start="1s", until="4s")
    >>> raft.at("3s").crash("n0", "n1").run(until="5s")
    >>> [(caveat.kind, caveat.figures) for caveat in load.caveats]
    [('lower bound', ('mean', 'p50', 'p99'))]
    """

    kind: str
    figures: tuple[str, ...]
    text: str

    @property
    def is_bound(self) -> bool:
        """Whether the figures are only lower bounds."""
        return self.kind in BOUND_KINDS

    def affects(self, figure: str) -> bool:
        """Return whether it applies to a figure, such as ``"p99"``."""
        units.text(figure, "figure", 'the name of a figure, such as "p99"')
        return figure in self.figures or (is_latency(figure) and "latency" in self.figures)

    def __str__(self) -> str:
        return f"{self.kind.capitalize()}: {self.text}."


class Reading(NamedTuple):
    """A figure that was read, with its caveats, if any. The value is None for caveats of the whole run."""

    value: Any
    caveats: tuple[Caveat, ...]
    figure: str = ""  # its name, such as "p99"
    omits_refusals: bool = False  # of a latency: whether it leaves out enough of them for a remark
    deadline: tuple[float, float] | None = None  # of an availability with a default one: see `Availability.deadlines`


_READINGS: ContextVar[list[Reading] | None] = ContextVar("readings", default=None)
_SCOPES: WeakKeyDictionary[object, WarningScope] = WeakKeyDictionary()


def scope_of(cluster: Any) -> WarningScope:
    """Return the scope that the results of a cluster and its parts share. A fork has its own."""
    return _SCOPES.setdefault(cluster._whole, WarningScope())


class RunResult(Savable):
    """A result that warns about its caveats if it has a scope. A copy gets a new scope."""

    _scope: WarningScope | None = None

    def _parts(self) -> dict[str, Any]:
        return super()._parts() | ({"_scope": True} if self._scope else {})

    @classmethod
    def _made_of(cls, parts: Mapping[str, Any]) -> Self:
        return super()._made_of({**parts, "_scope": WarningScope()} if parts.get("_scope") else parts)


def reported(
    value: _Value, caveats: Iterable[Caveat], scope: WarningScope | None = None, figure: str = "", *, part: str = ""
) -> _Value:
    """Return a figure to its reader, and warn about each kind of caveat that is new in the scope, or for its part."""
    if QUIET.get() or collect(value, caveats, figure) or not caveats:
        return value
    with OneCall():
        for caveat in caveats:
            once = None if scope is None else (scope, f"{caveat.kind} of {part}" if part else caveat.kind)
            warn(AssumptionWarning, caveat.kind.capitalize(), f"{caveat.text}.", once=once)
    return value


def collect(value: Any, caveats: Iterable[Caveat], figure: str) -> bool:
    """Add a figure to the enclosing :func:`collected` block, and return whether there is one."""
    if (readings := _READINGS.get()) is not None:
        readings.append(Reading(value, tuple(caveats), figure))
    return readings is not None


def note(**facts: Any) -> None:
    """Tell the enclosing :func:`collected` block, if any, what a figure rests on. The facts are fields of a reading."""
    if (readings := _READINGS.get()) is not None and not QUIET.get():
        readings.append(Reading(None, (), **facts))


@contextmanager
def collected() -> Iterator[list[Reading]]:
    """Collect the figures that the block reads, in place of their warnings. The caller shows their caveats."""
    readings: list[Reading] = []
    token = _READINGS.set(readings)
    try:
        yield readings
    finally:
        _READINGS.reset(token)
