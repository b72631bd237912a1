"""Repeating a run, and helpers for conditions, progress bars and saved clusters."""

from __future__ import annotations

import inspect
import os
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any, Self, cast

from .. import units
from .._compat._saved import make_known
from .._core import World, later_version
from .._support._extras import optional
from ..errors import ParameterError, ParameterTypeError
from ..errors._tla import advises_on_tla
from ..mapreduce.functions import is_task_object
from ..mapreduce.registry import remember, with_given_functions
from .nodes.programs import give
from .options import TraceLevel
from .replay.journal import Journal

if TYPE_CHECKING:
    from .base import Cluster

__all__ = ["Repeatable", "opened", "progress_bar", "without_arguments"]


class Repeatable(Journal):
    """Repeats a run, which is possible because it depends only on its seed and on the calls made."""

    def again(self, *, trace: TraceLevel = "full") -> Self:
        """Repeat the run so far on a new cluster with another trace level, and return that cluster.

        Parameters
        ----------
        trace : {"full", "summary", "off"}
            The trace level of the repeated run.

        Raises
        ------
        ParameterError
            If the run cannot be repeated: the cluster was loaded from a file, or your own code behaved differently.

        Examples
        --------
        >>> import distlab as dl
        >>> raft = dl.Raft(3, seed=7).run_for("1s")
        >>> raft.trace.level, len(raft.again().trace.rows("send"))
        ('summary', 72)
        """
        diary, allowed = self._run_record(), "a deterministic cluster that was created in this process"
        if diary.made is None or diary.left_out:
            raise ParameterError(
                "cluster", self, allowed, "it was loaded from a file, or too many calls were made on it"
            )
        level = units.choice(trace, "trace", ("off", "summary", "full"))
        world = cast("Cluster", self)._world
        found = diary.again(world.events, trace=level)
        if not world.manual:
            found._world.run_until(world.now)
        if found._world.fingerprint != world.fingerprint:
            problem = (
                "the same calls gave a different run: some code uses random numbers or time from outside the simulator"
            )
            raise ParameterError("cluster", self, allowed, problem)
        found._warned = cast("Cluster", self)._warned
        return cast("Self", found)


def without_arguments(condition: Callable[..., object], cluster: Cluster) -> Callable[[], object]:
    """Return the condition as a callable without arguments, by passing the cluster if it needs an argument."""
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
"""Key in a loaded cluster's attributes: the distlab version that saved it, present only if newer than this one."""

JOBS = "_saved_jobs"
"""Key in a saved cluster's attributes: the jobs of a MapReduce cluster."""

PROGRAMS = "programs"
"""Key in a loaded cluster's attributes: the functions that were passed to ``load``, by name. It is never saved."""


@advises_on_tla
def opened(source: bytes | str | os.PathLike[str], nodes: Sequence[type]) -> tuple[World, dict[str, Any]]:
    """Return a saved cluster's world and the attributes saved with it. Files of version 0.1.0 have no attributes."""
    listed = units.listed(nodes, "nodes", "a list of classes")
    functions = [it for it in listed if (callable(it) and not isinstance(it, type)) or is_task_object(it)]
    programs = {it.__qualname__: it for it in functions if inspect.isfunction(it)}
    give(programs.values())
    for it in functions:
        remember(it, given=True)
    if isinstance(source, bytearray | memoryview):
        source = bytes(source)
    elif not isinstance(source, bytes | str | os.PathLike):
        raise ParameterTypeError("source", source, "the bytes that save() returned, or the path of a file")
    saved = source if isinstance(source, bytes) else units.path(source, "source").read_bytes()
    make_known()
    classes = [it for it in listed if isinstance(it, type) or not (callable(it) or is_task_object(it))]
    world, notes = World.open(saved, classes)
    if notes and functions and JOBS in notes:
        notes[JOBS] = with_given_functions(notes[JOBS], functions)
    later = {} if (version := later_version(saved)) is None else {LATER: version}
    return world, {**(notes or {}), **later, PROGRAMS: programs}
