"""Schedule tasks on cores."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Literal, NamedTuple

from .._core import nanoseconds, schedule_tasks
from .._expect import INTEGER, LIST, MAPPING, NONE, TEXT, expect
from .._saved import Savable, savable
from ..errors import ParameterError, ParameterTypeError
from ..units import Duration, choice, count, listed, seconds, whole

__all__ = ["TaskRun", "Threads"]

_BURSTS = 'bursts such as ("cpu", 1) or ("io", "20ms")'


@savable
class TaskRun(NamedTuple):
    """An interval in which a task ran on a core without interruption; ``start`` and ``end`` are in seconds."""

    task: str
    core: int
    start: float
    end: float


class Threads(Savable):
    """A schedule of tasks on shared cores, with each task's completion time and the makespan.

    Parameters
    ----------
    tasks : mapping of str to list of (str, duration)
        The bursts of each task, in order: ``("cpu", 2)`` computes for two seconds, ``("io", 0.5)`` waits for a device
        for half a second.
    cores : int
        The number of cores.
    after : mapping of str to list of str, optional
        For a task, the tasks that must finish before it can start.
    on : mapping of str to int, optional
        For a task, the core to which it is pinned, counted from 0.
    policy : {"fair", "list"}
        The ready task that a free core runs next. ``"fair"``: the one that has been ready longest; after each burst a
        task goes to the back of the queue. ``"list"``: the first in the order of ``tasks`` (list scheduling).
    order : str or list of str, optional
        A fixed order of bursts by their tasks, such as ``"ABBAAAB"``. It replaces the policy.
    switch : duration
        The cost of a context switch: the time that a core takes to switch to another task.

    Attributes
    ----------
    makespan : float
        The completion time of the last task, in seconds.
    finish : dict of str to float
        The completion time of each task, in seconds.
    runs : list of TaskRun
        The CPU bursts, each with its task, core and times.
    utilization : float
        The fraction of the cores' time that tasks spent computing, until the last one finished.

    Raises
    ------
    ParameterError
        If tasks wait for each other in a cycle, or ``order`` leaves out some bursts or has too many.

    Notes
    -----
    Lecture notes 1.1.2 and 1.2.2. With ``policy="list"``, more cores can take longer (Graham 1969).

    Examples
    --------
    >>> import distlab as dl
    >>> plan = dl.Threads({"A": [("cpu", 1), ("io", 0.5)], "B": [("cpu", 2)]}, cores=1)
    >>> plan.makespan, plan.finish
    (3.0, {'A': 1.5, 'B': 3.0})
    >>> dl.Threads({"A": [("cpu", 1), ("io", 0.5)], "B": [("cpu", 2)]}, cores=2).makespan
    2.0
    """

    def __init__(
        self,
        tasks: Mapping[str, Sequence[tuple[str, Duration]]],
        cores: int = 1,
        *,
        after: Mapping[str, Sequence[str]] | None = None,
        on: Mapping[str, int] | None = None,
        policy: Literal["fair", "list"] = "fair",
        order: str | Sequence[str] | None = None,
        switch: Duration = 0,
    ) -> None:
        expect(MAPPING, tasks=tasks)
        expect(INTEGER, cores=cores)
        expect(MAPPING, NONE, after=after, on=on)
        expect(TEXT, LIST, NONE, order=order)
        if not tasks:
            raise ParameterError("tasks", tasks, "at least one task")
        cores = count(cores, "cores", most=10_000)
        names = list(tasks)
        indices = {name: index for index, name in enumerate(names)}

        def index_of(name: Any, parameter: str) -> int:
            if name not in indices:
                raise ParameterError(parameter, name, f"a task: {', '.join(map(str, names[:20]))}")
            return indices[name]

        predecessors = {
            index_of(task, "after"): listed(predecessors, f"after[{task!r}]", "a list of tasks")
            for task, predecessors in (after or {}).items()
        }
        cores_of = {index_of(task, "on"): _core_of(core, cores, f"on[{task!r}]") for task, core in (on or {}).items()}
        work = {
            "tasks": [
                {
                    "bursts": _bursts(bursts, f"tasks[{task!r}]"),
                    "after": [index_of(it, f"after[{task!r}]") for it in predecessors.get(at, ())],
                    "on": cores_of.get(at),
                }
                for at, (task, bursts) in enumerate(tasks.items())
            ],
            "cores": cores,
            "policy": {"fair": "fifo", "list": "list"}[choice(policy, "policy", ("fair", "list"))],
            "order": [index_of(it, "order") for it in order or ()],
            "switch": nanoseconds(switch, "switch"),
        }
        try:
            plan = schedule_tasks(work)
        except ParameterError as error:
            raise ParameterError(error.parameter, names[int(error.value)], error.allowed) from None
        self.cores = cores
        self.runs = [
            TaskRun(names[it["task"]], it["core"], seconds(it["begin"]), seconds(it["end"])) for it in plan["runs"]
        ]
        self.finish = {name: seconds(end) for name, end in zip(names, plan["finish"], strict=True)}

    @property
    def makespan(self) -> float:
        """The completion time of the last task, in seconds."""
        return max(self.finish.values())

    @property
    def utilization(self) -> float:
        """The fraction of the cores' time that tasks spent computing; nan if nothing takes any time."""
        total = self.makespan * self.cores
        return sum(it.end - it.start for it in self.runs) / total if total else float("nan")

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot the schedule as a Gantt chart: :func:`distlab.plot.tasks`."""
        from .. import plot

        return plot.tasks(self, ax, **options)

    def __repr__(self) -> str:
        cores = f"{self.cores} core{'s' if self.cores > 1 else ''}"
        return f"<Threads: {len(self.finish)} tasks on {cores} in {self.makespan:g} s, {self.utilization:.0%} busy>"


def _bursts(bursts: Any, parameter: str) -> list[dict[str, int]]:
    found = []
    for at, burst in enumerate(listed(bursts, parameter, _BURSTS)):
        name = f"{parameter}[{at}]"
        kind, *durations = listed(burst, name, _BURSTS) or [None]
        if len(durations) != 1:
            raise ParameterTypeError(name, burst, _BURSTS)
        found.append({choice(kind, name, ("cpu", "io")): nanoseconds(durations[0], name)})
    return found


def _core_of(core: Any, cores: int, parameter: str) -> int:
    return whole(core, parameter, f"a core, from 0 to {cores - 1}", most=cores - 1)
