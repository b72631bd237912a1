"""Runs any command in virtual time with many seeds."""

from __future__ import annotations

import os
from collections.abc import Mapping
from typing import Any

from ... import units
from ..._parallel._progress import Progress
from ...units import Duration
from ._commands.request import CPU_LIMIT, MAX_PAUSE, SEEDS, TIME_LIMIT, Request
from ._commands.result import CommandRuns
from .command import Command

__all__ = ["CommandRuns", "run_command"]


def run_command(
    command: Command,
    seeds: int = SEEDS,
    *,
    seed: int = 0,
    cwd: str | os.PathLike[str] = ".",
    env: Mapping[str, str] | None = None,
    time_limit: Duration = TIME_LIMIT,
    cpu_limit: Duration = CPU_LIMIT,
    max_failures: int | None = None,
    yields: bool = True,
    max_pause: Duration = MAX_PAUSE,
    leaks: bool = False,
    shrink: bool | None = None,
    jobs: int | None = None,
    executor: Any = None,
    progress: bool = False,
) -> CommandRuns:
    """Run a command in virtual time with many seeds to find a flaky test, as ``distlab run`` does.

    The seed chooses the schedule of the threads and all random numbers. A run fails if its exit status is not 0, in a
    deadlock, and at the time limit. After Ctrl+C, the result so far is returned. This needs Linux on x86-64.

    Parameters
    ----------
    command : path or sequence of str
        A program and its arguments. Go programs are built outside virtual time, also under ``make`` or a script.
    seeds, seed : int
        The number of runs, and the first of their consecutive seeds.
    cwd : path
        The working directory, which all runs share. Each has its own temporary files.
    env : mapping of str to str, optional
        Additions to the program's environment, which has few of the caller's variables.
    time_limit : duration
        The virtual time after which a run fails.
    cpu_limit : duration
        The CPU time that a run may use within one virtual second. A run that needs more has no verdict.
        The virtual time of work does not renew it. Switch points slow tight loops about tenfold, so hot loops lose them
        after about a tenth of this limit, unless a timeout is due within 30 s.
    max_failures : int, optional
        Stop after this many failures.
    yields : bool
        Whether ``go test`` and ``go run`` get seeded yields at locks, channel operations and ``go`` statements.
        Other programs get them at locks, and in native code also at atomics and memory accesses.
    max_pause : duration
        The longest time for which a seed holds a thread back while the clock runs, as a loaded machine does. With 0,
        no thread is paused. The pauses within ten times this duration add up to at most this duration, so a test with
        a wider margin passes.
    leaks : bool
        Whether a Go program with yields fails if a goroutine is left 10 virtual seconds after its successful end.
    shrink : bool, optional
        Whether to run one seed of each reported group again with fewer switches and pauses, to show its cause. By
        default this is done if ``seeds`` is more than 1, and ends after about 300 runs for a group or an estimated
        20 CPU seconds for all. ``True`` allows 20 times as much, and also shrinks a seed that leaves changed files.
        The estimate counts system calls, so a program that mostly computes takes longer. In a long run, some remaining
        switches may only shift the timing. A Go run with over a million switches is not shrunk.
    jobs : int, optional
        The number of runs at a time. The default is the number of cores, or of the executor's workers.
    executor : concurrent.futures.Executor, optional
        Makes the runs, as for :func:`distlab.swarm`. Its workers need the program and ``cwd`` at the same paths. Go
        programs are built in ``/tmp``, so ``go test`` and ``go run`` need workers on this machine.
    progress : bool
        Whether to report progress on standard error.

    Returns
    -------
    CommandRuns
        It is true if all seeds passed, so a test can ``assert`` it.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.run_command(["sleep", "600"], seeds=5)
    5 seeds: 5 passed, 0 failed
    >>> result = dl.run_command(["sh", "-c", "echo no leader; exit 3"], seeds=2)
    >>> result.failures[0].message
    'exit status 3: no leader'
    """
    request = Request(
        command=command,
        seeds=seeds,
        seed=seed,
        cwd=cwd,
        env={} if env is None else env,
        time_limit=time_limit,
        cpu_limit=cpu_limit,
        max_failures=max_failures,
        yields=yields,
        max_pause=max_pause,
        leaks=leaks,
        shrink=shrink,
        jobs=jobs,
        executor=executor,
    )
    with Progress(shown=units.flag(progress, "progress")) as line:
        return request.run(line)
