"""Round-robin scheduling of ``Threads``, against textbook schedules and a tick-by-tick reference."""

import math
import pickle
import random
import time
from collections import deque
from statistics import fmean

import pytest

import distlab as dl
from support.system import cpu_since
from support.tiers import scaled, slow


def computing(**times):
    return {name: [("cpu", time)] for name, time in times.items()}


def chart(plan):
    return " ".join(f"{it.task}:{it.start:g}-{it.end:g}" for it in plan.runs)


def test_schedule_of_silberschatz():
    """Operating System Concepts, "Round-Robin Scheduling": the average waiting time is 17 / 3."""
    plan = dl.Threads(computing(P1=24, P2=3, P3=3), policy="round robin", quantum=4)
    assert chart(plan) == "P1:0-4 P2:4-7 P3:7-10 P1:10-14 P1:14-18 P1:18-22 P1:22-26 P1:26-30"
    assert plan.waiting == {"P1": 6, "P2": 4, "P3": 7}


@pytest.mark.parametrize(("quantum", "mean"), list(enumerate([11, 11.5, 10.75, 11.5, 12.25, 10.5, 10.5], start=1)))
def test_turnaround_time_varies_with_the_quantum_as_in_silberschatz(quantum, mean):
    assert fmean(dl.Threads(computing(P1=6, P2=3, P3=1, P4=7), quantum=quantum).turnaround.values()) == mean


@pytest.mark.parametrize(
    ("quantum", "finish", "turnaround"),
    [
        (None, [3, 9, 13, 18, 20], [3, 7, 9, 12, 12]),
        (1, [4, 18, 17, 20, 15], [4, 16, 13, 14, 7]),
        (4, [3, 17, 11, 20, 19], [3, 15, 7, 14, 11]),
    ],
)
def test_schedules_of_stallings(quantum, finish, turnaround):
    """Operating Systems, "A Comparison of Scheduling Policies"."""
    arrival = {"A": 0, "B": 2, "C": 4, "D": 6, "E": 8}
    plan = dl.Threads(computing(A=3, B=6, C=4, D=5, E=2), arrival=arrival, quantum=quantum)
    assert (list(plan.finish.values()), list(plan.turnaround.values())) == (finish, turnaround)


@pytest.mark.parametrize(("quantum", "response", "turnaround"), [(None, 5, 10), (1, 1, 14)])
def test_round_robin_trades_turnaround_for_response_time(quantum, response, turnaround):
    """Operating Systems: Three Easy Pieces, chapter 7."""
    plan = dl.Threads(computing(A=5, B=5, C=5), quantum=quantum)
    assert (fmean(plan.response.values()), fmean(plan.turnaround.values())) == (response, turnaround)


def tick_by_tick(tasks, arrival, quantum):
    """Return the completion times on one core, computed one second at a time."""
    ticks = {name: deque(kind for kind, time in bursts for _ in range(time)) for name, bursts in tasks.items()}
    ready, blocked, running, used, finish, now = deque(), [], None, 0, {}, 0
    while len(finish) < len(tasks):
        woken = [name for name in tasks if arrival[name] == now] + sorted(blocked)
        blocked = [name for name in blocked if ticks[name] and ticks[name][0] == "io"]
        ready += [name for name in woken if ticks[name] and name not in blocked]
        if running and ticks[running] and ticks[running][0] == "io":
            blocked.append(running)
            running = None
        elif running and ticks[running] and used == quantum:
            ready.append(running)
            running = None
        if not (running and ticks[running]):
            running, used = ready.popleft() if ready else None, 0
        now, used = now + 1, used + 1
        for name in filter(None, [running, *blocked]):
            ticks[name].popleft()
            if not ticks[name]:
                finish[name] = now
    return finish


def test_schedule_equals_that_of_a_slow_reference():
    for seed in range(scaled(200, 5_000)):
        rng = random.Random(seed)
        kinds = ["cpu", "io", "cpu", "io"]
        tasks = {name: [(it, rng.randint(1, 6)) for it in kinds[: rng.randint(1, 4)]] for name in "ABCD"}
        arrival, quantum = {name: rng.randint(0, 8) for name in tasks}, rng.randint(1, 4)
        assert dl.Threads(tasks, arrival=arrival, quantum=quantum).finish == tick_by_tick(tasks, arrival, quantum), seed


def test_a_context_switch_is_paid_only_between_different_tasks():
    plan = dl.Threads(computing(A=6, B=2), quantum=2, switch=1)
    assert chart(plan) == "A:0-2 B:3-5 A:6-8 A:8-10" and plan.waiting == {"A": 4, "B": 3}


def test_three_tasks_share_two_cores_evenly():
    assert dl.Threads(computing(A=2, B=2, C=2), cores=2).makespan == 4
    assert dl.Threads(computing(A=2, B=2, C=2), cores=2, quantum=1).makespan == 3


def test_a_preempted_task_keeps_its_core_unless_another_task_needs_it():
    plan = dl.Threads(computing(A=1, B=4), cores=2, quantum=1, switch=1)
    assert {it.core for it in plan.runs if it.task == "B"} == {1} and plan.makespan == 4
    plan = dl.Threads(computing(A=4, B=1), cores=2, quantum=1, on={"B": 0}, arrival={"B": 1})
    assert plan.finish == {"A": 4, "B": 2}


def test_list_scheduling_with_a_quantum_preempts_for_an_earlier_task():
    plan = dl.Threads(computing(A=3, B=4), arrival={"A": 1}, policy="list", quantum=2)
    assert chart(plan) == "B:0-2 A:2-4 A:4-5 B:5-7"


def test_a_task_starts_after_both_its_arrival_and_its_predecessors():
    tasks = {**computing(A=3, B=1, C=1), "D": [("io", 1)]}
    plan = dl.Threads(tasks, after={"B": ["A"], "C": ["A"]}, arrival={"B": 1, "C": 9})
    plan = pickle.loads(pickle.dumps(plan))
    assert chart(plan) == "A:0-3 B:3-4 C:9-10" and set(plan.waiting.values()) == {0}
    assert plan.response["B"] == 2 and math.isnan(plan.response["D"])


@pytest.mark.parametrize(
    ("options", "parameter"),
    [
        ({"policy": "round robin"}, "quantum"),
        ({"quantum": 0}, "quantum"),
        ({"quantum": "soon"}, "quantum"),
        ({"quantum": "1ns"}, "quantum"),
        ({"quantum": 1, "order": "AB"}, "quantum"),
        ({"quantum": "1ms", "switch": 10**9}, "tasks"),
        ({"arrival": [0, 1]}, "arrival"),
        ({"arrival": {"C": 1}}, "arrival"),
        ({"arrival": {"A": -1}}, "arrival['A']"),
    ],
)
def test_invalid_timing_is_rejected_with_the_parameter_name(options, parameter):
    with pytest.raises((dl.ParameterError, dl.ParameterTypeError)) as found:
        dl.Threads(computing(A=5, B=5), **options)
    assert found.value.parameter == parameter


def test_a_fixed_order_leaves_no_pinned_core_idle():
    plan = dl.Threads(computing(A=1, B=1), cores=2, on={"A": 0, "B": 1}, order="BA")
    assert plan.finish == {"A": 1, "B": 1}


def test_a_long_chain_of_tasks_without_bursts_finishes_at_once():
    tasks = {0: [("cpu", 1)]} | {number: [] for number in range(1, scaled(20_000, 300_000))}
    plan = dl.Threads(tasks, after={number: [number - 1] for number in tasks if number})
    assert set(plan.finish.values()) == {1}


@pytest.mark.parametrize(
    "options",
    [
        lambda names: {"cores": 4},
        slow(lambda names: {"cores": 4, "policy": "list", "quantum": 0.5}),
        slow(lambda names: {"cores": 4, "on": dict.fromkeys(names, 3)}),
        slow(lambda names: {"order": names[::-1] * 2}),
        slow(lambda names: {"cores": len(names) // 4, "arrival": {name: name / 1e4 for name in names}}),
        slow(lambda names: {"after": {name: [name - 1] for name in names[1:]}}),
    ],
)
@pytest.mark.thorough
def test_the_cost_per_task_does_not_grow_with_their_number(options):
    def cost(count):
        tasks = {number: [("cpu", 1), ("io", 1), ("cpu", 1)] for number in range(count)}
        given, began = options(list(tasks)), time.process_time()
        dl.Threads(tasks, **given)
        return cpu_since(began) / count

    assert cost(40_000) < 5 * min(cost(1_000) for _ in range(3))
