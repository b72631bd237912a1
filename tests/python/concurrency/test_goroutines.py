"""Goroutines from Python: time, forks, files, all orders, functions written in Python, and what is refused."""

import pickle

import pytest

import distlab as dl

LOCKS = """
func main() {
    var lockA, lockB sync.Mutex
    var wg sync.WaitGroup
    wg.Add(2)
    go func() {
        defer wg.Done()
        lockA.Lock()
        lockB.Lock()
        lockB.Unlock()
        lockA.Unlock()
    }()
    go func() {
        defer wg.Done()
        lockB.Lock()
        lockA.Lock()
        lockA.Unlock()
        lockB.Unlock()
    }()
    wg.Wait()
    fmt.Println("done")
}"""
TICKS = "func main() { for i := 0; ; i++ { fmt.Println(i, rand.Intn(1000)); time.Sleep(time.Second) } }"


def lost_update(go):
    total, group = go.var("total", 0), go.wait_group("group")

    def add():
        yield total.set((yield total.get()) + 1)
        yield group.done()

    for _ in range(3):
        yield group.add(1)
        yield go(add)
    yield group.wait()
    yield go.print((yield total.get()))


def talk(go):
    """A bit of everything."""
    jobs, replies = go.channel(2, "jobs"), go.channel(name="replies")
    lock, shared = go.rwmutex("lock"), go.var("shared", ())

    def worker(name):
        while True:
            job, there = yield jobs.recv_ok()
            if not there:
                return
            reply, number = job
            yield lock.lock()
            yield shared.set(((yield shared.get()), name))
            yield lock.unlock()
            yield go.sleep("1ms")
            yield reply.send(number * number)

    yield go(worker, "one")
    yield go(worker, name="two")
    for number in range(4):
        yield jobs.send((replies, number))
        which, value = yield go.select(replies.recv(), default=True)
        yield go.print("first look:", which, value)
    yield jobs.close()
    for _ in range(4):
        yield go.print((yield replies.recv()), end=" ")


# -- time -----------------------------------------------------------------------------------------------------


def test_time_passes_as_it_does_for_clusters():
    run = dl.Goroutines(TICKS)
    assert run.run("2.5s").now == 2.5 and run.output.count("\n") == 3
    assert run.run_for("1s").now == 3.5 and run.ended is None and run.message == ""
    assert run.step() and run.now >= 3.5
    assert run.run_until(lambda: run.output.count("\n") == 7) and run.now == 6.0
    assert not run.run_until(lambda: False, timeout="2s")
    with pytest.raises(dl.ParameterError, match="not in the past"):
        run.run("1s")


@pytest.mark.parametrize("program", [TICKS, talk], ids=["text", "function"])
def test_forks_and_files_go_on_in_the_same_way(program, tmp_path):
    run = dl.Goroutines(program, seed=4).run("1ms")
    fork, other = run.fork(), run.fork(seed=9)
    run.save(tmp_path / "run")
    again = dl.Goroutines.load_from(tmp_path / "run", program)
    for it in (run, fork, other, again):
        it.run("3s")
    assert run.output == fork.output == again.output and len(run.output) > 10
    assert run.fingerprint == fork.fingerprint == again.fingerprint
    if program == TICKS:
        assert other.output != run.output
    assert pickle.loads(pickle.dumps(run)).output == run.output


def test_a_loaded_program_still_has_its_warnings():
    program = "func main() { x := 1 }"
    run = dl.Goroutines(program).run()
    assert any("declared and not used: x" in it for it in run.warnings)
    for again in (pickle.loads(pickle.dumps(run)), dl.Goroutines.load_from(run.save(), program)):
        assert again.warnings == run.warnings
    assert dl.Goroutines.load_from(run.save()).ended == "exit"
    with pytest.raises(dl.ParameterTypeError, match="program"):
        dl.Goroutines.load_from(run.save(), 5)


def test_steps_change_nothing():
    whole, stepped = dl.Goroutines(LOCKS), dl.Goroutines(LOCKS)
    while stepped.step():
        pass
    assert (whole.run().output, whole.fingerprint) == (stepped.output, stepped.fingerprint)


def test_a_timeline_says_who_ran_and_why_it_stopped():
    timeline = dl.Goroutines("func main() { go fmt.Println(1); time.Sleep(time.Second) }").run().timeline
    assert timeline.goroutine.tolist() == [1, 2, 1]
    assert timeline.why.tolist() == ["sleeps", "ended", "exited"]
    assert timeline.end.tolist() == [0.0, 0.0, 1.0]
    assert timeline.functions == {1: "main", 2: "fmt.Println"}


# -- what is wrong --------------------------------------------------------------------------------------------


def test_locks_that_could_end_in_a_deadlock_are_found_though_the_run_got_through():
    run = dl.Goroutines(LOCKS).run()
    assert run.output == "done\n" and not run.deadlocks
    (order,) = run.lock_order
    assert sorted(order.locks) == ["lockA", "lockB"]


def test_a_deadlock_comes_with_its_order_and_can_be_looked_at_step_by_step():
    found = dl.Goroutines(LOCKS).explore()
    assert set(found.outcomes) == {("done\n", "exit"), ("", "deadlock")}
    order = found.outcomes["", "deadlock"]
    told = [step.what for step in order.steps]
    assert told.count("locks lockA") == told.count("locks lockB") == 1
    end = order.replay()
    assert end.run().ended == "deadlock"
    assert sorted(it.at for it in end.goroutines) == [("lockA",), ("lockB",), ("wg",)]
    halfway = order.replay(steps=len(order) // 2)
    assert halfway.run().ended in ("exit", "deadlock")
    with pytest.raises(dl.ParameterError, match="at most the number of steps"):
        order.replay(steps=len(order) + 1)
    with pytest.raises(dl.ConcurrencyError, match="locks lockA") as raised:
        found.raise_if_bad()
    assert pickle.loads(pickle.dumps(raised.value)).problem == raised.value.problem
    assert pickle.loads(pickle.dumps(found)).outcomes["", "deadlock"].steps == order.steps


def test_a_pool_that_can_hang_is_shown_with_the_order_in_which_it_does():
    with pytest.raises(dl.ConcurrencyError, match="deadlock"):
        dl.concurrency.must_not_hang(LOCKS)
    kept = LOCKS.replace("lockB.Lock()\n        lockA.Lock()", "lockA.Lock()\n        lockB.Lock()")
    assert dl.concurrency.must_not_hang(kept).complete


def test_few_preemptions_and_lots_find_what_all_orders_have():
    program = dl.Goroutines(LOCKS)
    everything = program.explore()
    assert set(program.explore(preemptions=0).outcomes) < set(everything.outcomes)
    assert set(program.explore(preemptions=1).outcomes) == set(everything.outcomes)
    for depth in (None, 2):
        sampled = program.sample(300, depth=depth)
        assert set(sampled.outcomes) == set(everything.outcomes)
        assert sum(sampled.counts.values()) == sampled.orders == 300


def test_limits_say_that_not_every_order_was_tried():
    found = dl.Goroutines(LOCKS).explore(max_states=10)
    assert found.stopped == "states" and not found.complete
    with pytest.raises(dl.BudgetExceeded, match="max_states"):
        dl.Goroutines("func main() { go fmt.Println(1); go fmt.Println(2) }").explore(max_states=2).raise_if_bad()


# -- functions written in Python ------------------------------------------------------------------------------


def test_functions_written_in_python_do_what_the_same_text_does():
    text = """
    func main() {
        total := 0
        var group sync.WaitGroup
        add := func() { total = total + 1; group.Done() }
        for range 3 { group.Add(1); go add() }
        group.Wait()
        fmt.Println(total)
    }"""
    ours, theirs = (dl.Goroutines(it).explore() for it in (lost_update, text))
    assert set(ours.outcomes) == set(theirs.outcomes) == {(f"{n}\n", "exit") for n in (1, 2, 3)}
    assert {it.variable for it in ours.races} == {it.variable for it in theirs.races} == {"total"}
    assert ours.outcomes["1\n", "exit"].replay().output == "1\n"


def test_channels_locks_and_values_cross_goroutines():
    run = dl.Goroutines(talk).run()
    assert run.ended == "exit"
    assert sorted(run.output.splitlines()[-1].split()) == ["0", "1", "4", "9"]


def test_exceptions_surface_as_they_are():
    def main(go):
        yield go.sleep("1s")
        raise ValueError("no such job")

    with pytest.raises(ValueError, match="no such job") as raised:
        dl.Goroutines(main).run()
    assert "t = 1 s" in raised.value.__notes__[0]
    assert set(dl.Goroutines(main).explore().outcomes) == {("", "panic: ValueError: no such job")}


def test_what_is_asked_for_must_be_yielded():
    def forgets(go):
        lock = go.mutex()
        lock.lock()
        yield go.print("locked")

    def yields(go):
        yield 5

    def nested(go):
        yield forgets(go)

    def plain(go):
        return 5

    for main, problem in ((forgets, "not yielded"), (yields, "int"), (nested, "yield from"), (plain, "no generator")):
        with pytest.raises(dl.HandlerError, match=problem):
            dl.Goroutines(main).run()


def test_goroutines_that_share_more_than_go_made_are_not_explored():
    def main(go):
        seen, group = [], go.wait_group()

        def worker(number):
            seen.append((yield go.random(2)))
            yield go.print(number, len(seen))
            yield group.done()

        for number in range(2):
            yield group.add(1)
            yield go(worker, number)
        yield group.wait()

    assert dl.Goroutines(main).run().output == "1 1\n0 2\n"
    with pytest.raises(dl.ProgramError, match="seen"):
        dl.Goroutines(main).explore()


def test_a_program_that_hangs_on_something_else_cannot_be_forked():
    import random

    def main(go):
        for _ in range(50):
            yield go.print(random.random())
        yield go.sleep("1s")

    with pytest.raises(dl.ProgramError, match="told the same"):
        dl.Goroutines(main).run("0.5s").fork()


# -- bad input ------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("options", "error"),
    [
        ({"processors": 0}, dl.ParameterError),
        ({"processors": 1.5}, dl.ParameterTypeError),
        ({"cores": 300}, dl.ParameterError),
        ({"others": -1}, dl.ParameterError),
        ({"seed": -1}, dl.ParameterError),
        ({"phase": "x"}, dl.ParameterTypeError),
        ({"order": "lifo"}, dl.ParameterError),
        ({"costs": {"sleep": 1}}, dl.ParameterError),
        ({"costs": 3}, dl.ParameterTypeError),
        ({"go_version": "2"}, dl.ParameterError),
    ],
    ids=str,
)
def test_settings_are_refused_by_name(options, error):
    with pytest.raises(error) as raised:
        dl.Goroutines("func main() {}", **options)
    assert raised.value.parameter.startswith(next(iter(options)))


@pytest.mark.parametrize(
    ("ask", "error", "parameter"),
    [
        (lambda go: go.channel(-1), dl.ParameterError, "capacity"),
        (lambda go: go.channel("a"), dl.ParameterTypeError, "capacity"),
        (lambda go: go.wait_group().add("a"), dl.ParameterTypeError, "by"),
        (lambda go: go.var("x", 0).add(2**40), dl.ParameterError, "by"),
    ],
)
def test_numbers_that_goroutines_give_are_refused_by_name(ask, error, parameter):
    def main(go):
        with pytest.raises(error, match=f"{parameter}: .*a whole number from"):
            ask(go)
        yield go.print("refused")

    assert dl.Goroutines(main).run().output == "refused\n"


def test_programs_are_refused_with_their_place():
    with pytest.raises(dl.ProgramError, match=r"line 2, column 5: undefined: x"):
        dl.Goroutines("func main() {\n    x = 1\n}")
    with pytest.raises(dl.ParameterTypeError):
        dl.Goroutines(5)
    for text, known in (
        ("println(1)", "append, "),
        ("_ = strconv.Itoa(1)", "fmt, "),
        ("var b strings.Builder", "fmt, "),
    ):
        with pytest.raises(dl.ProgramError, match=f"is not known here; known are {known}"):
            dl.Goroutines(f"func main() {{ {text} }}")
    with pytest.raises(dl.ProgramError, match="262144"):
        dl.Goroutines(" " * 300_000)
    with pytest.raises(dl.ProgramError):
        dl.Goroutines("func main() { " + "(" * 10_000 + "1" + ")" * 10_000 + " }")


def test_a_loop_in_no_time_is_named():
    with pytest.raises(dl.LivelockError, match="line 3") as raised:
        dl.Goroutines("func main() {\n    ready := false\n    for !ready {}\n}").run()
    assert raised.value.line == 3


@pytest.mark.slow
def test_a_program_without_end_is_named():
    with pytest.raises(dl.BudgetExceeded, match="until when"):
        dl.Goroutines("func main() { for { time.Sleep(time.Second) } }").run()


def test_saved_runs_need_what_is_no_data():
    saved = dl.Goroutines(lost_update).save()
    with pytest.raises(dl.ProgramError, match="given again"):
        dl.Goroutines.load_from(saved)
    with pytest.raises(dl.SaveFileError):
        dl.Goroutines.load_from(saved[:-3], lost_update)


def test_tasks_that_cannot_be_done_are_refused():
    one = [("cpu", 1)]
    with pytest.raises(dl.ParameterError, match="after"):
        dl.Threads({"A": one, "B": one}, after={"A": ["B"], "B": ["A"]})
    with pytest.raises(dl.ParameterError, match="order"):
        dl.Threads({"A": one, "B": one}, order="A")
    with pytest.raises(dl.ParameterError, match=r"order: .*no more often.*'B'"):
        dl.Threads({"A": one, "B": one}, order="ABB")
    for wrong in ({"A": 1}, {"A": ["cpu"]}, {"A": [("gpu", 1)]}, {"A": [("cpu", -1)]}, {}, 5):
        with pytest.raises((dl.ParameterError, dl.ParameterTypeError)):
            dl.Threads(wrong)
    with pytest.raises(dl.ParameterError, match="on"):
        dl.Threads({"A": one}, cores=2, on={"A": 2})
    for law in (dl.amdahl, dl.gustafson):
        with pytest.raises(dl.ParameterError):
            law(parallel=1.5, workers=8)
        with pytest.raises(dl.ParameterError):
            law(parallel=0.5, workers=0)
