"""Schedule tasks on cores."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Literal, NamedTuple

from .._compat._saved import Savable, savable
from .._core import nanoseconds, schedule_tasks
from .._support._expect import INTEGER, LIST, MAPPING, NONE, TEXT, expect
from ..errors import ParameterError, ParameterTypeError
from ..errors.guesses import suggests_options
from ..units import Duration, canonical, choice, count, listed, number_text, positive, seconds, whole

__all__ = ["TaskRun", "Threads"]

_BURSTS = 'bursts such as ("cpu", 1) or ("io", "20ms")'

_POLICIES = {"fair": "fifo", "round robin": "fifo", "list": "list"}


@savable
class TaskRun(NamedTuple):
    """An interval in which a task ran on a core without interruption; ``start`` and ``end`` are in seconds."""

    task: str
    core: int
    start: float
    end: float


@suggests_options
class Threads(Savable):
    """A schedule of tasks on shared cores, with each task's completion time and the makespan.

    Parameters
    ----------
    tasks : mapping of str to list of (str, duration)
        The bursts of each task, in order: ``("cpu", 2)`` computes for two seconds, ``("io", 0.5)`` waits for a device
        for half a second.
    cores : int
        The number of cores.
    arrival : mapping of str to duration, optional
        For a task, the time at which it arrives; by default 0.
    after : mapping of str to list of str, optional
        For a task, the tasks that must finish before it can start.
    on : mapping of str to int, optional
        For a task, the core to which it is pinned, counted from 0.
    policy : {"fair", "round robin", "list"}
        The ready task that a free core runs next. ``"fair"``: the one that has been ready longest; after each burst a
        task goes to the back of the queue (first come, first served). ``"round robin"``: the same, with a ``quantum``.
        ``"list"``: the first in the order of ``tasks`` (list scheduling).
    quantum : duration, optional
        The length of a time slice, after which a task is preempted. It then queues behind the tasks that become ready
        at the same instant. With a quantum, ``"fair"`` is round robin. A context switch is not part of the slice.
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
        The CPU bursts or their time slices, each with its task, core and times.
    turnaround : mapping of str to float
        The time from each task's arrival to its completion, in seconds.
    waiting : mapping of str to float
        The time for which each task was ready but not computing, including context switches, in seconds.
    response : mapping of str to float
        The time from each task's arrival until it first computed, in seconds; nan if it never did.
    utilization : float
        The fraction of the cores' time that tasks spent computing, until the last one finished.

    Raises
    ------
    ParameterError
        If tasks wait for each other in a cycle, or ``order`` leaves out some bursts or has too many. If
        ``quantum`` is combined with ``order``, or causes more than 1,000,000 preemptions.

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

    Round robin:

    >>> plan = dl.Threads({"A": [("cpu", 5)], "B": [("cpu", 3)]}, arrival={"B": 1}, policy="round robin", quantum=2)
    >>> "".join(it.task for it in plan.runs), plan.waiting
    ('ABABA', {'A': 3.0, 'B': 3.0})
    """

    turnaround: Mapping[str, float]
    waiting: Mapping[str, float] | None  # None if it was not recorded
    response: Mapping[str, float]

    def __init__(
        self,
        tasks: Mapping[str, Sequence[tuple[str, Duration]]],
        cores: int = 1,
        *,
        arrival: Mapping[str, Duration] | None = None,
        after: Mapping[str, Sequence[str]] | None = None,
        on: Mapping[str, int] | None = None,
        policy: Literal["fair", "round robin", "list"] = "fair",
        quantum: Duration | None = None,
        order: str | Sequence[str] | None = None,
        switch: Duration = 0,
    ) -> None:
        expect(MAPPING, tasks=tasks)
        expect(INTEGER, cores=cores)
        expect(MAPPING, NONE, arrival=arrival, after=after, on=on)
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
        arrivals = [0] * len(names)
        for task, time in (arrival or {}).items():
            arrivals[index_of(task, "arrival")] = nanoseconds(time, f"arrival[{task!r}]")
        work: dict[str, Any] = {
            "tasks": [
                {
                    "bursts": _bursts(bursts, f"tasks[{task!r}]"),
                    "after": [index_of(it, f"after[{task!r}]") for it in predecessors.get(at, ())],
                    "on": cores_of.get(at),
                }
                for at, (task, bursts) in enumerate(tasks.items())
            ],
            "cores": cores,
            "policy": _POLICIES[choice(policy, "policy", tuple(_POLICIES))],
            "order": [index_of(it, "order") for it in order or ()],
            "switch": nanoseconds(switch, "switch"),
        }
        timing = {"arrivals": arrivals, "quantum": _quantum(quantum, canonical(policy, _POLICIES), order)}
        try:
            plan = schedule_tasks(work, timing)
        except ParameterError as error:
            value = quantum if error.parameter == "quantum" else names[int(error.value)]
            raise ParameterError(error.parameter, value, error.allowed) from None
        self.cores = cores
        self.runs = [
            TaskRun(names[it["task"]], it["core"], seconds(it["begin"]), seconds(it["end"])) for it in plan["runs"]
        ]
        self.finish = {name: seconds(end) for name, end in zip(names, plan["finish"], strict=True)}
        self._measure(work["tasks"], arrivals, plan)

    def _measure(self, tasks: list[dict[str, Any]], arrivals: list[int], plan: dict[str, Any]) -> None:
        """Compute the turnaround, waiting and response time of each task."""
        starts = {it["task"]: it["begin"] for it in reversed(plan["runs"])}
        turnaround, waiting, response = {}, {}, {}
        for at, (name, task, arrival, end) in enumerate(zip(self.finish, tasks, arrivals, plan["finish"], strict=True)):
            ready = max([arrival, *(plan["finish"][it] for it in task["after"])])
            turnaround[name] = seconds(end - arrival)
            waiting[name] = seconds(end - ready - sum(time for burst in task["bursts"] for time in burst.values()))
            response[name] = seconds(starts[at] - arrival) if at in starts else float("nan")
        self.turnaround, self.waiting, self.response = turnaround, waiting, response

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
        time = number_text(self.makespan)
        return f"<Threads: {len(self.finish)} tasks on {cores} in {time} s, {self.utilization:.0%} busy>"


def _bursts(bursts: Any, parameter: str) -> list[dict[str, int]]:
    found = []
    for at, burst in enumerate(listed(bursts, parameter, _BURSTS)):
        name = f"{parameter}[{at}]"
        kind, *durations = listed(burst, name, _BURSTS) or [None]
        if len(durations) != 1:
            raise ParameterTypeError(name, burst, _BURSTS)
        found.append({choice(kind, name, ("cpu", "io")): nanoseconds(durations[0], name)})
    return found


def _quantum(quantum: Duration | None, policy: str, order: Any) -> int | None:
    """Return the quantum in nanoseconds, or None without preemption."""
    if quantum is None:
        if policy == "round robin":
            raise ParameterError("quantum", quantum, 'a duration above 0, which policy="round robin" needs')
        return None
    if order:
        raise ParameterError("quantum", quantum, "None if order is given, which fixes the order of whole bursts")
    return positive(quantum, "quantum")


def _core_of(core: Any, cores: int, parameter: str) -> int:
    return whole(core, parameter, f"a core, from 0 to {cores - 1}", most=cores - 1)
