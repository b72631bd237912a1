"""The ``Goroutines`` API: time, forks, saves, model checking, goroutines written in Python, and invalid input."""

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


def worker_pool(go):
    """A worker pool that uses most operations of ``go``."""
    jobs, replies = go.channel(2, "jobs"), go.channel(name="replies")
    lock, shared = go.rwmutex("lock"), go.var("shared", ())

    def worker(name):
        while True:
            job, ok = yield jobs.recv_ok()
            if not ok:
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


@pytest.mark.parametrize("program", [TICKS, worker_pool], ids=["text", "function"])
def test_forks_and_saves_continue_identically(program, tmp_path):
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


def test_a_save_keeps_every_kind_of_value_that_a_function_has_received():
    values = [None, -1, 2**62 - 1, -(2**62), "x" * 300, (1, 2)]

    def program(go):
        channel, received = go.channel(1), []
        for value in values:
            yield channel.send(value)
            received.append((yield channel.recv()))
        yield go.sleep("2s")
        yield go.print(repr(received))

    saved = dl.Goroutines(program).run("1s").save()
    assert dl.Goroutines.load_from(saved, program).run().output == f"{values}\n"


def test_a_loaded_program_still_has_its_warnings():
    program = "func main() { x := 1 }"
    run = dl.Goroutines(program).run()
    assert any("declared and not used: x" in it for it in run.warnings)
    for again in (pickle.loads(pickle.dumps(run)), dl.Goroutines.load_from(run.save(), program)):
        assert again.warnings == run.warnings
    assert dl.Goroutines.load_from(run.save()).ended == "exit"
    with pytest.raises(dl.ParameterTypeError, match="program"):
        dl.Goroutines.load_from(run.save(), 5)


def test_single_stepping_does_not_change_the_run():
    whole, stepped = dl.Goroutines(LOCKS), dl.Goroutines(LOCKS)
    while stepped.step():
        pass
    assert (whole.run().output, whole.fingerprint) == (stepped.output, stepped.fingerprint)


def test_timeline_records_goroutines_and_stop_reasons():
    timeline = dl.Goroutines("func main() { go fmt.Println(1); time.Sleep(time.Second) }").run().timeline
    assert timeline.goroutine.tolist() == [1, 2, 1]
    assert timeline.why.tolist() == ["sleeps", "ended", "exited"]
    assert timeline.end.tolist() == [0.0, 0.0, 1.0]
    assert timeline.functions == {1: "main", 2: "fmt.Println"}


# -- finding bugs ---------------------------------------------------------------------------------------------


def test_lock_order_inversion_is_found_in_a_run_without_deadlock():
    run = dl.Goroutines(LOCKS).run()
    assert run.output == "done\n" and not run.deadlocks
    (order,) = run.lock_order
    assert sorted(order.locks) == ["lockA", "lockB"]


def test_deadlock_has_an_interleaving_that_can_be_replayed_stepwise():
    found = dl.Goroutines(LOCKS).explore()
    assert set(found.outcomes) == {("done\n", "exit"), ("", "deadlock")}
    order = found.outcomes["", "deadlock"]
    actions = [step.what for step in order.steps]
    assert actions.count("locks lockA") == actions.count("locks lockB") == 1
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


def test_must_not_hang_fails_only_for_the_program_that_can_deadlock():
    with pytest.raises(dl.ConcurrencyError, match="deadlock"):
        dl.concurrency.must_not_hang(LOCKS)
    kept = LOCKS.replace("lockB.Lock()\n        lockA.Lock()", "lockA.Lock()\n        lockB.Lock()")
    assert dl.concurrency.must_not_hang(kept).complete


def test_preemption_bounding_and_sampling_find_all_outcomes():
    program = dl.Goroutines(LOCKS)
    everything = program.explore()
    assert set(program.explore(preemptions=0).outcomes) < set(everything.outcomes)
    assert set(program.explore(preemptions=1).outcomes) == set(everything.outcomes)
    for depth in (None, 2):
        sampled = program.sample(300, depth=depth)
        assert set(sampled.outcomes) == set(everything.outcomes)
        assert sum(sampled.counts.values()) == sampled.orders == 300


def test_limits_mark_the_exploration_as_incomplete():
    found = dl.Goroutines(LOCKS).explore(max_states=10)
    assert found.stopped == "states" and not found.complete
    with pytest.raises(dl.BudgetExceeded, match="max_states"):
        dl.Goroutines("func main() { go fmt.Println(1); go fmt.Println(2) }").explore(max_states=2).raise_if_bad()


# -- functions written in Python ------------------------------------------------------------------------------


def test_python_and_go_versions_have_the_same_outcomes():
    text = """
    func main() {
        total := 0
        var group sync.WaitGroup
        add := func() { total = total + 1; group.Done() }
        for range 3 { group.Add(1); go add() }
        group.Wait()
        fmt.Println(total)
    }"""
    from_python, from_source = (dl.Goroutines(it).explore() for it in (lost_update, text))
    assert set(from_python.outcomes) == set(from_source.outcomes) == {(f"{n}\n", "exit") for n in (1, 2, 3)}
    assert {it.variable for it in from_python.races} == {it.variable for it in from_source.races} == {"total"}
    assert from_python.outcomes["1\n", "exit"].replay().output == "1\n"


def test_channels_locks_and_values_cross_goroutines():
    run = dl.Goroutines(worker_pool).run()
    assert run.ended == "exit"
    assert sorted(run.output.splitlines()[-1].split()) == ["0", "1", "4", "9"]


def test_exceptions_propagate_unchanged():
    def main(go):
        yield go.sleep("1s")
        raise ValueError("no such job")

    with pytest.raises(ValueError, match="no such job") as raised:
        dl.Goroutines(main).run()
    assert "t = 1 s" in raised.value.__notes__[0]
    assert set(dl.Goroutines(main).explore().outcomes) == {("", "panic: ValueError: no such job")}


def test_requests_must_be_yielded():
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

    for main, problem in (
        (forgets, "not yielded"),
        (yields, "int"),
        (nested, "yield from"),
        (plain, "not a generator"),
    ):
        with pytest.raises(dl.HandlerError, match=problem):
            dl.Goroutines(main).run()


def test_exploration_rejects_untracked_shared_state():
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


def test_nondeterministic_program_cannot_be_forked():
    import random

    def main(go):
        for _ in range(50):
            yield go.print(random.random())
        yield go.sleep("1s")

    with pytest.raises(dl.ProgramError, match="not deterministic"):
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
def test_invalid_setting_is_named_in_the_error(options, error):
    with pytest.raises(error) as raised:
        dl.Goroutines("func main() {}", **options)
    assert raised.value.parameter.startswith(next(iter(options)))


@pytest.mark.parametrize(
    ("make_request", "error", "parameter"),
    [
        (lambda go: go.channel(-1), dl.ParameterError, "capacity"),
        (lambda go: go.channel("a"), dl.ParameterTypeError, "capacity"),
        (lambda go: go.wait_group().add("a"), dl.ParameterTypeError, "by"),
        (lambda go: go.var("x", 0).add(2**40), dl.ParameterError, "by"),
    ],
)
def test_invalid_integer_argument_is_named_in_the_error(make_request, error, parameter):
    def main(go):
        with pytest.raises(error, match=f"{parameter}: .*an integer from"):
            make_request(go)
        yield go.print("refused")

    assert dl.Goroutines(main).run().output == "refused\n"


def test_compile_errors_have_line_and_column():
    with pytest.raises(dl.ProgramError, match=r"line 2, column 5: undefined: x"):
        dl.Goroutines("func main() {\n    x = 1\n}")
    with pytest.raises(dl.ParameterTypeError):
        dl.Goroutines(5)
    for text, known in (
        ("_ = json.Valid(nil)", "bufio, "),
        ("var b regexp.Regexp", "bufio, "),
        ("fmt.Display(1)", "Append, "),
    ):
        with pytest.raises(dl.ProgramError, match=f"is not supported; supported [a-z -]+: {known}"):
            dl.Goroutines(f"func main() {{ {text} }}")
    with pytest.raises(dl.ProgramError, match="262144"):
        dl.Goroutines(" " * 300_000)
    with pytest.raises(dl.ProgramError):
        dl.Goroutines("func main() { " + "(" * 10_000 + "1" + ")" * 10_000 + " }")


@pytest.mark.thorough
def test_busy_loop_is_a_livelock_error_with_its_line():
    with pytest.raises(dl.LivelockError, match="line 3") as raised:
        dl.Goroutines("func main() {\n    ready := false\n    for !ready {}\n}").run()
    assert raised.value.line == 3


@pytest.mark.slow
def test_endless_program_exceeds_the_budget():
    with pytest.raises(dl.BudgetExceeded, match="pass `until`"):
        dl.Goroutines("func main() { for { time.Sleep(time.Second) } }").run()


def test_loading_needs_the_python_function_and_intact_bytes():
    saved = dl.Goroutines(lost_update).save()
    with pytest.raises(dl.ProgramError, match="passed again"):
        dl.Goroutines.load_from(saved)
    with pytest.raises(dl.SaveFileError):
        dl.Goroutines.load_from(saved[:-3], lost_update)


def test_invalid_task_sets_are_rejected():
    one = [("cpu", 1)]
    with pytest.raises(dl.ParameterError, match="after"):
        dl.Threads({"A": one, "B": one}, after={"A": ["B"], "B": ["A"]})
    with pytest.raises(dl.ParameterError, match="order"):
        dl.Threads({"A": one, "B": one}, order="A")
    with pytest.raises(dl.ParameterError, match=r"order: .*at most once for each.*'B'"):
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


@pytest.mark.parametrize("processors", [1, 3])
def test_each_runnable_goroutine_is_in_exactly_one_run_queue(processors):
    program = """func main() {
        for range 3 {
            for range 5 { go func() { lab.Work(15 * time.Millisecond) }() }
            time.Sleep(60 * time.Millisecond)
        }
    }"""
    run, has_used_global = dl.Goroutines(program, processors=processors), False
    while not run.run_for("3ms").ended:
        queues, states = run.run_queues, run.goroutines
        local = [number for own in queues["processors"] for number in (own["next"], *own["local"]) if number]
        running = [own["running"] for own in queues["processors"] if own["running"]]
        assert sorted(local + queues["global"]) == [state.number for state in states if state.waits == "runnable"]
        assert sorted(running) == [state.number for state in states if state.waits == "running"]
        has_used_global |= bool(queues["global"])
    assert has_used_global
