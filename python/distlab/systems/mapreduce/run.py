"""Jobs that were submitted to a cluster."""

from __future__ import annotations

import math
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

import numpy as np

from ... import units
from ...cluster import Op
from ...errors import LivelockError, ParameterError
from ...frames import Columns
from ...mapreduce import Job, LocalRun
from ...mapreduce.keys import Pair
from ...units import Duration

if TYPE_CHECKING:
    from .cluster import MapReduce

__all__ = ["JobOp", "Rates", "Tasks"]


class Tasks(Columns):
    """The attempts of a job's tasks, as a dict of columns for pandas and polars.

    The columns are ``kind`` (``"map"`` or ``"reduce"``), ``task``, ``attempt`` (from 1), ``node``, ``start`` and
    ``end`` in seconds (nan while it runs), ``how`` and ``backup``. ``how`` is the outcome: ``"done"``; ``"beaten"``
    (another attempt finished first); ``"lost"`` (its machine failed while it ran); ``"undone"`` (its output was lost
    after it had finished); ``"failed"``; or ``"running"``.
    """

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot a timeline of the tasks on each machine: :func:`distlab.plot.job_tasks`."""
        from ... import plot

        return plot.job_tasks(self, ax, **options)


class Rates(Columns):
    """The transfer rates of a job in bytes per second: a dict of the columns ``time, input, shuffle, output``."""

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot the rates over time, as in figure 3 of the MapReduce paper: :func:`distlab.plot.job_rates`."""
        from ... import plot

        return plot.job_rates(self, ax, **options)


MIN_STALL = 600
"""The seconds without progress after which a job is given up, unless it has progressed for longer before."""

LOCAL_WORK = frozenset(range(333, 1_001)) - {999}
"""The progress of an attempt, in thousandths, at which it computes, sorts or writes, and so waits for no other node."""


class JobOp(Op):
    """A job that was submitted. It may still be pending.

    Attributes
    ----------
    job : Job
        The job.
    status : str
        ``"pending"``, ``"ok"`` or ``"fail"``.
    result : list of list of tuple
        The same as ``output``.

    Examples
    --------
    >>> import distlab as dl
    >>> mr = dl.MapReduce(nodes=4, seed=1).install({"/a": "x y x"})
    >>> job = mr.submit(dl.Job("word_count"), "/a", "/counts")
    >>> mr.run_until(job), job.output, job.output == job.local().output
    (True, [[('x', 2), ('y', 1)]], True)
    """

    _cluster: MapReduce
    _end: Any = None  # the cached final reply

    @property
    def _ended(self) -> Any:
        if self._end is None and (reply := self.reply) is not None:
            self._end = next(iter(reply["map_reduce"].items()))
        return self._end

    @property
    def _summary(self) -> Any:
        """The summary of a successful job; None otherwise."""
        return self._ended[1] if self._ended is not None and self._ended[0] == "finished" else None

    @property
    def job(self) -> Job:
        return self._cluster._jobs[self.number].job

    @property
    def output(self) -> list[list[Pair]] | None:
        """The (key, value) pairs of each partition, in order. None until the job succeeds, or if it has no data."""
        if self._summary is None or self.job.model is not None:
            return None
        return self._cluster._plan_of(self.number).pairs(self._summary)

    @property
    def result(self) -> Any:
        return self.output

    @property
    def counters(self) -> dict[str, int] | None:
        """The built-in and user-defined counters that are not 0; None until the job succeeds."""
        if self._summary is None:
            return None
        return {} if self.job.model is not None else self._cluster._plan_of(self.number).counters(self._summary)

    @property
    def records(self) -> list[int]:
        """The number of input records of each map task."""
        return (
            [] if self.job.model is not None else [len(it.records) for it in self._cluster._plan_of(self.number).splits]
        )

    @property
    def bytes_read(self) -> dict[str, int]:
        """The input bytes read from the ``"same machine"``, the ``"same rack"``, and ``"elsewhere"``."""
        summary = self._statistics()
        return dict(zip(("same machine", "same rack", "elsewhere"), summary["read"], strict=True))

    @property
    def reason(self) -> str | None:
        """The reason why the job has failed or is blocked, in one word.

        It is an error of the file system (``"exists"``, ``"missing"``, ...), ``"changed"`` (the input was modified),
        ``"forgotten"`` (the coordinator crashed without checkpoints) or ``"before"`` (the preceding job
        failed). For a pending job, ``"unavailable"`` means that some input chunk has no replica that is up.
        """
        if self._ended is None:
            return "unavailable" if self._cluster._lacks_input(self.number) else None
        if self._ended[0] != "failed":
            return None
        why = self._ended[1]["reason"]
        return next(iter(why.values())) if isinstance(why, dict) else str(why)

    def _waiting_periods(self, cluster: Any, usual: Duration) -> Iterator[Duration]:
        """Go on while any job progresses, since this one may wait for it."""
        most_done, before = dict[int, int](), dict[str, int]()
        begin = last_progress = cluster._now
        while cluster._now - last_progress < max(MIN_STALL, last_progress - begin) - 1:
            yield MIN_STALL
            done, attempts = cluster._work_done()
            # Tasks that are lost and repeated, and attempts that fail and begin again, are no progress.
            shares = [(before[attempt], share) for attempt, share in attempts.items() if attempt in before]
            if any(count > most_done.get(job, -bool(attempts)) for job, count in done.items()) or any(
                share in LOCAL_WORK or share > earlier for earlier, share in shares
            ):
                last_progress = cluster._now
            most_done, before = (
                most_done | {job: max(count, most_done.get(job, 0)) for job, count in done.items()},
                attempts,
            )
        problem = (
            f"{JobOp(cluster, self.number)!r} has made no progress from {last_progress:g} s to {cluster._now:g} s. "
            "Repair the faults that block it, or pass timeout= to wait for a fixed time and get False"
        )
        raise LivelockError("coordinator", detail=problem)

    def _known_statistics(self) -> Any:
        """Return the statistics of the job's tasks, also while it runs; None if a coordinator crash has lost them."""
        if self._summary is not None:
            return self._summary
        if self._ended is not None:
            return self._ended[1]["summary"]
        summary = self._cluster._progress(self.number)
        if summary is None and self._cluster.up("coordinator"):
            return {"attempts": [], "read": [0, 0, 0], "moved": []}  # the coordinator has not received the job yet
        return summary

    def _statistics(self) -> Any:
        if (summary := self._known_statistics()) is None:
            raise ParameterError("job", self, "a job that was not lost in a coordinator crash")
        return summary

    @property
    def tasks(self) -> Tasks:
        """All attempts of the job's tasks, in the order in which they started. Also available while the job runs."""
        rows = self._statistics()["attempts"]
        names = self._cluster._world.names

        def column(name: str) -> list[Any]:
            return [it[name] for it in rows]

        ends = [math.nan if it is None else units.seconds(it) for it in column("ended")]
        return Tasks(
            kind=column("kind"),
            task=np.array(column("task"), dtype=np.int64),
            attempt=np.array(column("number"), dtype=np.int64),
            node=[it if isinstance(it, str) else names[it] for it in column("node")],
            start=np.array([units.seconds(it) for it in column("started")], dtype=float),
            end=np.array(ends, dtype=float),
            how=column("how"),
            backup=np.array(column("backup"), dtype=bool),
        )

    def rates(self, every: Duration | None = None) -> Rates:
        """Return the input, shuffle and output rates over time, in bytes per second.

        Parameters
        ----------
        every : duration, optional
            The interval to average over, in whole seconds; by default a hundredth of the job's time.
        """
        moved = np.array(self._statistics()["moved"], dtype=float).reshape(-1, 3)
        seconds = max(1, -(-len(moved) // 100))
        if every is not None:
            seconds, rest = divmod(units.positive(every, "every"), units.SECOND)
            if rest:
                raise ParameterError("every", every, "whole seconds, 1 or more")
        count = -(-len(moved) // seconds)
        padded = np.zeros((count * seconds, 3))
        padded[: len(moved)] = moved
        sums = padded.reshape(count, seconds, 3).sum(axis=1) / seconds
        time = self.invoked + seconds * (np.arange(count) + 0.5)
        return Rates(time=time, input=sums[:, 0], shuffle=sums[:, 1], output=sums[:, 2])

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot a timeline of the tasks on each machine: :func:`distlab.plot.job_tasks`."""
        from ... import plot

        return plot.job_tasks(self, ax, **options)

    def local(self) -> LocalRun:
        """Run the job on the same input in this process, for debugging or as a reference result."""
        if self.job.model is not None:
            raise ParameterError("job", self.job, "a job with data, not one from Job.modelled")
        return self.job._run(self._cluster._plan_of(self.number).splits)

    def _in(self, cluster: MapReduce) -> JobOp:
        """Return the corresponding job of a cluster that replays this run."""
        return JobOp(cluster, self.number)

    def _as_code(self, _listed: Any) -> str:
        """Return Python code for the job, where its cluster is called ``cluster``."""
        return f"cluster.jobs[{list(self._cluster._saved_jobs).index(self.number)}]"

    def __repr__(self) -> str:
        return f"<JobOp {self.number}: {self.job!r}, {self.status}{'' if self.reason is None else f': {self.reason}'}>"
