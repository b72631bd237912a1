"""Repeating a run, and helpers for conditions, progress bars and saved clusters."""

from __future__ import annotations

import inspect
import os
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any, Self, cast

from .. import units
from .._core import World, later_version
from .._extras import optional
from .._saved import make_known
from ..errors import ParameterError, ParameterTypeError
from ..mapreduce.job import remember
from .journal import Journal
from .options import TraceLevel
from .programs import give

if TYPE_CHECKING:
    from .base import Cluster

__all__ = ["Repeatable", "opened", "progress_bar", "without_arguments"]


class Repeatable(Journal):
    """A run that can be repeated, because it depends only on its seed and on the calls made."""

    def again(self, *, trace: TraceLevel = "full") -> Self:
        """Repeat the run from the beginning up to now on a new cluster, which is returned, with another trace level.

        Parameters
        ----------
        trace : {"full", "summary", "off"}
            What to record this time.

        Raises
        ------
        ParameterError
            If the run cannot be repeated: the cluster was loaded from a file, or your own code behaved differently.

        Examples
        --------
        >>> import distlab as dl
        >>> raft = dl.Raft(3, seed=7).run_for("1s")
        >>> len(raft.trace.rows("send")), len(raft.again().trace.rows("send"))
        (0, 72)
        """
        diary, allowed = self._diary(), "one that was made here, with seeds alone for chance"
        if diary.made is None or diary.left_out:
            raise ParameterError("cluster", self, allowed, "it was read from a file, or too much was done to it")
        arguments, options = diary.made
        level = units.choice(trace, "trace", ("off", "summary", "full"))
        world = cast("Cluster", self)._world
        found = diary._replace(made=(arguments, {**options, "trace": level})).again(world.events)
        if not world.manual:
            found._world.run_until(world.now)
        if found._world.fingerprint != world.fingerprint:
            problem = (
                "the same calls make another run: some code takes random numbers or the time from outside the simulator"
            )
            raise ParameterError("cluster", self, allowed, problem)
        return cast("Self", found)


def without_arguments(condition: Callable[..., object], cluster: Cluster) -> Callable[[], object]:
    """Return the condition as a callable without arguments: one that needs an argument is given the cluster."""
    try:
        parameters = inspect.signature(condition).parameters.values()
    except (TypeError, ValueError):
        return condition
    needed = [
        it for it in parameters if it.default is it.empty and it.kind in (it.POSITIONAL_ONLY, it.POSITIONAL_OR_KEYWORD)
    ]
    return (lambda: condition(cluster)) if needed else condition


@contextmanager
def progress_bar(shown: bool, start_ns: int, end_ns: int) -> Iterator[Callable[[int, int], object] | None]:
    """Show a progress bar over simulated time, if ``shown``."""
    if not units.flag(shown, "progress"):
        yield None
        return
    tqdm = optional("tqdm.auto", "progress").tqdm
    total = units.seconds(end_ns - start_ns)
    with tqdm(total=total, unit="s", bar_format="{l_bar}{bar}| {n:.2f}/{total:.2f} simulated s") as bar:

        def report(now_ns: int, _events: int) -> None:
            bar.update(units.seconds(now_ns - start_ns) - bar.n)

        yield report
        bar.update(total - bar.n)


LATER = "later"
"""Among what was saved beside a world: the version that did, if it is a later one than this."""

PROGRAMS = "programs"
"""Beside that, though never saved: the functions that were given to open it, by their names."""


def opened(source: bytes | str | os.PathLike[str], nodes: Sequence[type]) -> tuple[World, dict[str, Any]]:
    """Return a saved cluster's simulation, and the attributes saved with it: none, in a file of version 0.1.0."""
    listed = units.listed(nodes, "nodes", "a list of classes")
    functions = [it for it in listed if callable(it) and not isinstance(it, type)]
    programs = {it.__qualname__: it for it in functions if inspect.isfunction(it)}
    give(programs.values())
    remember(functions, given=True)
    if isinstance(source, bytearray | memoryview):
        source = bytes(source)
    elif not isinstance(source, bytes | str | os.PathLike):
        raise ParameterTypeError("source", source, "what save() returned, or the path of a file")
    saved = source if isinstance(source, bytes) else units.path(source, "source").read_bytes()
    make_known()
    world, notes = World.open(saved, [it for it in listed if isinstance(it, type) or not callable(it)])
    later = {} if (version := later_version(saved)) is None else {LATER: version}
    return world, {**(notes or {}), **later, PROGRAMS: programs}
