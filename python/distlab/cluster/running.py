"""Helpers for conditions, progress bars and saved clusters."""

from __future__ import annotations

import inspect
import io
import math
import os
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from tempfile import SpooledTemporaryFile
from time import monotonic
from typing import IO, TYPE_CHECKING, Any

from .. import units
from .._compat._saved import opening, replacing
from .._compat.migrations import upgrade_cluster
from .._core import World, later_version
from .._support._extras import tqdm_class
from .._support._free_memory import release_freed_memory
from .._support._platform import spool_folder
from .._support._room import has_room, require
from ..errors import ParameterTypeError, warn
from ..errors._tla import advises_on_tla
from ..errors.assumption import AssumptionWarning
from ..mapreduce.functions import is_task_object, required_arguments
from ..mapreduce.registry import remember, with_given_functions
from .nodes.programs import give
from .workloads._changes import expected_ends_ns

if TYPE_CHECKING:
    from .base import Cluster

__all__ = ["opened", "progress_bar", "save_to", "saved_bytes", "without_arguments"]


def without_arguments(condition: Callable[..., object], cluster: Cluster) -> Callable[[], object]:
    """Return the condition as a callable without arguments, by passing the cluster if it needs an argument."""
    return (lambda: condition(cluster)) if required_arguments(condition) else condition


@contextmanager
def progress_bar(shown: bool, start_ns: int, end_ns: int) -> Iterator[Callable[[int, int], object] | None]:
    """Show a progress bar over simulated time, if ``shown``."""
    if not units.flag(shown, "progress"):
        yield None
        return
    tqdm = tqdm_class()
    total = units.seconds(end_ns - start_ns)
    with tqdm(total=total, unit="s", bar_format="{l_bar}{bar}| {n:.2f}/{total:.2f} simulated s") as bar:

        def report(now_ns: int, _events: int) -> None:
            bar.update(units.seconds(now_ns - start_ns) - bar.n)

        yield report
        bar.update(total - bar.n)


class EndlessRunWatch:
    """Follows the progress of a run without a deadline, and warns once if it shows no sign of ending."""

    DELAY_SECONDS = 2.0
    """The real time before which it stays silent."""

    def __init__(self, world: World) -> None:
        self._due = monotonic() + self.DELAY_SECONDS
        # A running world cannot be read, so the end of its workloads is estimated now, with a wide margin.
        loads = world.workloads()
        ends = expected_ends_ns(world.workload_columns()).tolist() if loads else []
        self._has_endless_load = any(load["limit"] is None and not load["until"] for load in loads)
        self._end_ns = 2 * max([world.now, *filter(math.isfinite, ends)]) + 10 * units.SECOND
        self._end_events = world.events + 100 * sum(map(self._request_count, loads, ends))

    @staticmethod
    def _request_count(load: Mapping[str, Any], end_ns: float) -> float:
        """Estimate the requests that may be served after a workload's expected end: under overload, nearly all."""
        (arrivals,) = load["arrivals"].values()
        if math.isinf(end_ns):
            return float(load["limit"] or 0)
        return float(arrivals.get("rate", 0) * (end_ns - load["from"]) / units.SECOND)

    def __call__(self, now_ns: int, events: int) -> None:
        if monotonic() < self._due:
            return
        if self._has_endless_load:
            reason = "A workload has neither until= nor limit="
        elif now_ns > self._end_ns and events > self._end_events:
            reason = "It waits for the last event, but periodic timers, such as heartbeats, never stop"
        else:
            return
        self._due = math.inf
        warn(
            AssumptionWarning,
            "endless run",
            f"run() has reached {units.seconds(now_ns):,.0f} s of simulated time, and may never end. {reason}. "
            'Interrupt it, and give a time, as in run(until="10s")',
            may_raise=False,  # a filter must not make a run fail because the machine is slow
        )


LATER = "later"
"""Key in a loaded cluster's attributes: the distlab version that saved it, present only if newer than this one."""

JOBS = "_saved_jobs"
"""Key in a saved cluster's attributes: the jobs of a MapReduce cluster."""

PROGRAMS = "programs"
"""Key in a loaded cluster's attributes: the functions that were passed to ``load``, by name. It is never saved."""


def save_to(path: Path, world: World, notes: Mapping[str, Any], return_bytes: bool) -> bytes | Path:
    """Write a world to a file with little memory. Return the bytes if they are wanted and fit well, or the path."""

    def copy(target: IO[bytes]) -> None:
        spool.seek(0)
        target.writelines(part if isinstance(part, bytes) else spool.read(part) for part in parts)

    # The spool is beside the file if it can be, since the folder of temporary files may be in memory.
    with (
        replacing(path) as draft,
        SpooledTemporaryFile(1 << 18, dir=spool_folder(None if draft == path else str(draft.parent))) as spool,
    ):
        parts = world.save(notes, spool)
        with draft.open("wb") as file:
            copy(file)
        if not return_bytes or not has_room(3 * spool.tell()):
            return path
        copy(saved := io.BytesIO())
        return saved.getvalue()


def saved_bytes(source: str | os.PathLike[str]) -> bytes:
    """Read a file, unless it is too large for the free memory."""
    path = units.path(source, "source")
    if (size := path.stat().st_size) > 1 << 23:
        require(size, "loading this file")
    return path.read_bytes()


@advises_on_tla
def opened(source: bytes | str | os.PathLike[str], nodes: Sequence[type]) -> tuple[World, dict[str, Any]]:
    """Return a saved cluster's world and the attributes saved with it."""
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
    saved = source if isinstance(source, bytes) else saved_bytes(source)
    classes = [it for it in listed if isinstance(it, type) or not (callable(it) or is_task_object(it))]
    with opening(saved):
        world, notes = World.open(saved, classes)
    if len(saved) > 1 << 20:
        release_freed_memory()
    notes = upgrade_cluster(saved, world, notes)
    if functions and JOBS in notes:
        notes[JOBS] = with_given_functions(notes[JOBS], functions)
    later = {} if (version := later_version(saved)) is None else {LATER: version}
    return world, {**notes, **later, PROGRAMS: programs}
