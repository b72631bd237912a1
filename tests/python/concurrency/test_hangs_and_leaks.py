"""Hangs, leaks and lock cycles in runs, samples and bounded explorations. tests/go/verdicts has the full searches."""

import pickle
from pathlib import Path

import pytest

import distlab as dl

PROGRAMS = Path(__file__).parents[2] / "go" / "verdicts"


def source(name):
    return (PROGRAMS / f"{name}.go").read_text(encoding="utf-8")


def ends(found):
    return {ended for _, ended in found.outcomes}


def test_a_hang_shows_the_steps_into_it_and_the_goroutines_in_it():
    found = dl.Goroutines(source("deadlock_behind_heartbeat")).explore(threads=1)
    assert found.complete and ends(found) == {"exit", "livelock"} and "(1 in a livelock)" in repr(found)
    assert [sorted(it.locks) for it in found.deadlocks] == [["a", "b"]]
    stuck = pickle.loads(pickle.dumps(found)).outcomes["", "livelock"].replay().run_for("5s")
    assert stuck.ended is None and stuck.deadlocks and sorted(it.goroutine for it in stuck.leaks) == [1, 3, 4]
    with pytest.raises(dl.ConcurrencyError, match=r"(?s)livelock.*runs forever:.*goroutine 1 .*main, line"):
        dl.concurrency.must_not_hang(source("poll_and_print"))


@pytest.mark.parametrize("name", ["poll_and_print", "poll_and_count", "poll_alone", "heartbeat_counts"])
def test_samples_find_hangs(name):
    found = dl.Goroutines(source(name)).sample(2)
    assert ends(found) == {"livelock"} and not found.unfinished


@pytest.mark.parametrize("name", ["poll_gives_up", "heartbeat_replies_late"])
def test_a_search_that_is_cut_short_invents_no_hang_and_does_not_pass(name):
    with pytest.raises(dl.BudgetExceeded, match=r"no interleaving has ended.*max_states"):
        dl.concurrency.must_not_hang(source(name), max_states=300)
    assert not dl.Goroutines(source(name)).run(until="10ms").leaks


def test_a_bound_on_preemptions_neither_invents_nor_hides_a_hang():
    spins = "var done atomic.Int32\nfunc main() { go func() { done.Store(VALUE) }(); for done.Load() != 1 {} }"
    assert ends(dl.concurrency.must_not_hang(spins.replace("VALUE", "1"), preemptions=0)) == {"exit"}
    with pytest.raises(dl.ConcurrencyError, match="livelock"):
        dl.concurrency.must_not_hang(spins.replace("VALUE", "2"), preemptions=0)


def test_must_not_hang_needs_an_interleaving_that_ends():
    text = """
    var a, b atomic.Int32
    func main() { go func() { a.Store(1); for b.Load() == 0 {}; a.Store(2) }(); for a.Load() == 0 {}; b.Store(1); for a.Load() != 2 {} }"""
    with pytest.raises(dl.BudgetExceeded, match="no interleaving ends.*preemptions="):
        dl.concurrency.must_not_hang(text, preemptions=0)
    assert dl.concurrency.must_not_hang(text).complete


def test_a_loop_that_prints_until_it_ends_leaves_the_search_incomplete():
    text = source("poll_and_print").replace("finished = 2", "finished = 1")
    found = dl.Goroutines(text).explore(threads=1)
    assert ends(found) == {"exit"} and found.stopped == "omission" and not found.complete
    with pytest.raises(dl.BudgetExceeded, match=r"line \d+: a loop can print"):
        found.raise_if_bad()


@pytest.mark.parametrize(
    "name", ["mutexes_take_turns", "timer_unlocks", "timer_function_sends", "heartbeat_is_no_leak"]
)
def test_correct_programs_are_clean_at_every_step_of_a_run_and_in_samples(name):
    run = dl.Goroutines(source(name))
    while run.step():
        assert not run.deadlocks and not run.leaks
    run.raise_if_bad()
    for timing in ("asynchronous", "synchronous"):
        dl.Goroutines(source(name)).sample(3, timing=timing).raise_if_bad()


def test_a_double_lock_is_a_deadlock_only_where_the_unlock_is_missing():
    text = (
        "var mu sync.Mutex\nfunc main() { mu.Lock(); go func() { if rand.Intn(2) == 0 { mu.Unlock() } }(); mu.Lock() }"
    )
    found = dl.Goroutines(text).explore(threads=1)
    ((cycle, order),) = found.deadlocks.items()
    assert ends(found) == {"exit", "deadlock"} and cycle.locks == ("mu",)
    assert order.replay().run().ended == "deadlock"
    assert not found.outcomes["", "exit"].replay().deadlocks


def test_python_goroutines_may_unlock_for_each_other():
    def main(go):
        gate = go.mutex("gate")

        def opens():
            yield gate.unlock()

        yield gate.lock()
        yield go(opens)
        yield gate.lock()

    dl.concurrency.must_not_hang(main)
    dl.Goroutines(main).sample(10).raise_if_bad()
    dl.Goroutines(main).run().raise_if_bad()


@pytest.mark.parametrize("name", ["leak_on_global", "heartbeat_hides_leak"])
def test_a_goroutine_that_blocks_only_after_the_exit_has_leaked(name):
    program = dl.Goroutines(source(name))
    searches = [program.sample(1), program.explore(timing="synchronous"), program.explore(preemptions=0)]
    for found in (*searches, program.fork().run()):
        assert [it.waits for it in found.leaks] == ["chan send"]
    assert all(order.replay().leaks for found in searches for order in found.leaks.values())


def test_a_sleeper_that_blocks_after_the_exit_has_leaked_with_synchronous_timing():
    program = dl.Goroutines("func main() { c := make(chan int); go func() { time.Sleep(time.Hour); c <- 1 }() }")
    assert program.explore(timing="synchronous").leaks and program.run().leaks


def test_samples_find_leaks_of_a_program_that_calls_exit():
    text = "func main() { c := make(chan int); go func() { for range 30 { fmt.Print() }; c <- 1 }(); os.Exit(0) }"
    assert dl.Goroutines(text).sample(1).leaks
