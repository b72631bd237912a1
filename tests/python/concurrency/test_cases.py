"""Known answers: the output of real Go, complete sets of outcomes, schedules worked out on paper, and formulas."""

import json
from collections import defaultdict

import pytest

import distlab as dl
from support.paths import CASE_FILES

CASES = json.loads((CASE_FILES / "concurrency.json").read_text(encoding="utf-8"))


def of(kind):
    return pytest.mark.parametrize("case", CASES[kind], ids=lambda it: it["name"])


def test_there_is_a_test_for_every_kind_of_concurrency_cases():
    assert set(CASES) == {"about", "runs", "ends", "times", "explore", "threads", "cores", "laws"}


@of("runs")
def test_runs_of_concurrency_cases(case):
    phase = case.get("phase", 1)
    run = dl.Goroutines(case["go"], phase=phase).run()
    assert (run.output, run.ended) == (case["prints"], case.get("ended", "exit"))
    if "prints_before_go_1_22" in case:
        assert dl.Goroutines(case["go"], phase=phase, go_version="1.21").run().output == case["prints_before_go_1_22"]


@of("ends")
def test_ends_of_concurrency_cases(case):
    run = dl.Goroutines(case["go"]).run()
    assert run.message.splitlines()[0] == case["message"]
    if "waits" in case:
        assert [it.waits for it in run.goroutines] == case["waits"]
    with pytest.raises(dl.ConcurrencyError, match=case["message"].split(":")[0]):
        run.raise_if_bad()


@of("times")
def test_times_of_concurrency_cases(case):
    run = dl.Goroutines(case["go"]).run(case.get("until"))
    lines = defaultdict(list)
    for time, _, text in run.printed:
        lines[time] += text.splitlines()
    assert [[time, sorted(text)] for time, text in lines.items()] == case["lines"]
    assert len(run.leaks) == case.get("leaks", 0)


@of("explore")
def test_explorations_of_concurrency_cases(case):
    program = dl.Goroutines(case["go"])
    found = program.explore()
    assert found.complete
    assert sorted(map(list, found.outcomes)) == sorted(case["outcomes"])
    if "races" in case:
        assert sorted({it.variable for it in found.races}) == sorted(case["races"])
    if "cycle" in case:
        assert case["cycle"] in [sorted(it.locks) for it in found.deadlocks]
    else:
        assert not found.deadlocks
    if "outcomes_if_sleeps_are_longer_than_work" in case:
        longer = program.explore(timing="synchronous")
        assert sorted(map(list, longer.outcomes)) == sorted(case["outcomes_if_sleeps_are_longer_than_work"])
    for (printed, ended), order in list(found.outcomes.items())[:20]:
        run = order.replay()
        assert (run.output, run.ended or "deadlock") == (printed, ended.split(":")[0])


@of("threads")
def test_threads_of_concurrency_cases(case):
    options = {name: case[name] for name in ("after", "on", "policy", "order") if name in case}
    plan = dl.Threads(case["tasks"], cores=case["cores"], **options)
    assert plan.makespan == case["makespan"]
    assert plan.finish == case.get("finish", plan.finish)
    if "runs" in case:
        assert [list(it) for it in plan.runs] == case["runs"]


@of("cores")
def test_cores_of_concurrency_cases(case):
    def main(go):
        group = go.wait_group()

        def worker():
            yield go.work(case["work"])
            yield group.done()

        for _ in range(case["goroutines"]):
            yield group.add(1)
            yield go(worker)
        yield group.wait()

    where = {name: case[name] for name in ("processors", "cores")}
    assert dl.Goroutines(main, **where).run().now == pytest.approx(case["makespan"], abs=1e-9)
    text = f"""
    func main() {{
        var group sync.WaitGroup
        for i := 0; i < {case["goroutines"]}; i++ {{
            group.Add(1)
            go func() {{ defer group.Done(); lab.Work({case["work"] * 1000:g} * time.Millisecond) }}()
        }}
        group.Wait()
    }}"""
    assert dl.Goroutines(text, **where).run().now == pytest.approx(case["makespan"], abs=1e-9)


@of("laws")
def test_laws_of_concurrency_cases(case):
    law = {"amdahl": dl.amdahl, "gustafson": dl.gustafson}[case["law"]]
    assert law(parallel=case["parallel"], workers=case["workers"]) == pytest.approx(case["speedup"], abs=1e-8)
