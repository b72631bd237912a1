"""How Go programs end after a panic, what reports show of library code, and values that must survive a pause."""

import pytest

import distlab as dl

FAILURE = """
type failure struct{ code int }
func (f failure) Error() string { return fmt.Sprint("failure ", f.code) }
type broken struct{}
func (broken) Error() string { panic("again") }
"""


@pytest.mark.parametrize(
    ("body", "message"),
    [
        ("panic(failure{7})", "panic: failure 7"),
        ('defer func() { panic("b") }(); panic("a")', "panic: a\n\tpanic: b"),
        ("defer func() { recover(); panic(2) }(); panic(failure{1})", "panic: failure 1 [recovered]\n\tpanic: 2"),
        ("defer func() { panic(recover()) }(); panic(failure{1})", "panic: failure 1 [recovered, repanicked]"),
        ('func() { defer func() { recover() }(); defer panic("b"); panic("a") }(); panic("c")', "panic: c"),
        ('defer func() { panic("late") }(); runtime.Goexit()', "panic: late"),
        ("panic(broken{})", "fatal error: panic while printing panic value"),
        ("var f func(); go f()", "fatal error: go of nil func value"),
    ],
)
def test_unrecovered_panic_has_the_message_of_go(body, message):
    program = dl.Goroutines(f"{FAILURE}func main() {{ {body} }}")
    assert set(program.explore().outcomes) == {("", message)}
    assert program.run().message == message


def test_nested_panics_and_invalid_strings_survive_saving():
    run = dl.Goroutines("""
func main() {
    type key struct{ name string }
    euro := "€"
    counts := map[any]int{key{euro[:1]}: 1}
    defer func() { fmt.Println(recover(), counts[key{"\\xe2"}]) }()
    defer func() {
        defer func() { time.Sleep(time.Minute); fmt.Println(euro[1:], recover()) }()
        panic("second")
    }()
    fmt.Print(euro[:1])
    panic("first")
}""").run(until=1)
    assert dl.Goroutines.load_from(run.save()).run().output == "€ second\nfirst 1\n"


@pytest.mark.parametrize("method", ["run", "explore", "sample"])
def test_unsupported_operation_names_the_line_of_the_program(method):
    program = dl.Goroutines("""func main() {
    var values sync.Map
    values.Store(math.NaN(), 1)
}""")
    with pytest.raises(dl.ProgramError, match="NaN as a map key is not supported") as raised:
        getattr(program, method)()
    assert raised.value.line == 3


def test_race_in_library_code_names_the_calls_and_the_variable():
    (race,) = (
        dl.Goroutines("""func main() {
    var queue list.List
    go func() { queue.Len() }()
    queue.Init()
    time.Sleep(time.Second)
}""")
        .run()
        .races
    )
    sides = {(it.function, it.line) for it in (race.first, race.second)}
    assert (race.variable, sides) == ("queue", {("main", 4), ("main.func1", 3)})


def test_goroutine_blocked_in_library_code_is_shown_at_its_call():
    run = dl.Goroutines("""func wait() {
    ready := sync.NewCond(new(sync.Mutex))
    ready.L.Lock()
    ready.Wait()
}
func main() {
    var group sync.WaitGroup
    group.Go(wait)
    go group.Wait()
    time.Sleep(time.Minute)
}""").run(until=1)
    assert [(it.function, it.line) for it in run.leaks] == [("wait", 4), ("main", 9)]
    assert run.goroutines[1].started_as == "wait"
    assert 0 not in run.timeline.line


def test_steps_in_library_code_omit_private_fields():
    found = dl.Goroutines("""var counter atomic.Int64
func main() {
    go counter.Add(1)
    counter.Add(1)
    fmt.Println(counter.Load())
}""").explore()
    steps = {(it.line, it.what) for it in found.outcomes["2\n", "exit"].steps if "counter" in it.what}
    assert {it for it in steps if it[0] != 5} == {(line, "accesses counter atomically") for line in (3, 4)}


def test_deadlock_names_the_function_that_closes_the_cycle():
    run = dl.Goroutines("""var once sync.Once
func setUp() { once.Do(setUp) }
func main() { setUp() }""").run()
    assert [(it.function, it.line) for it in run.deadlocks[0].members] == [("setUp", 2)]


def test_objects_keep_their_names_after_an_assignment_or_a_conversion():
    run = dl.Goroutines("""func main() {
    var mu, other sync.Mutex
    mu = other
    data := []byte("abc")
    go func() { data[1] = 0; mu.Lock(); mu.Lock() }()
    _ = string(data)
    time.Sleep(time.Minute)
}""").run(until=1)
    assert ([it.variable for it in run.races], run.leaks[0].at) == (["data[1]"], ("mu",))


@pytest.mark.slow
def test_result_survives_a_memory_audit_that_is_due_at_the_return():
    # The first write to the array allocates enough data of the race detector to make an audit due.
    run = dl.Goroutines("""
type box struct{ n int }
func touch(b *box, at *int) *box { *at = 1; return b }
func main() {
    go func() {}()
    large := new([1 << 21]int)
    fmt.Print(touch(&box{7}, &large[0]).n)
}""").run()
    assert (run.output, run.message) == ("7", "")


def test_a_string_of_a_terabyte_exceeds_the_memory_limit():
    with pytest.raises(dl.BudgetExceeded, match="words of memory"):
        dl.Goroutines('func main() { println(len(strings.Repeat("ab", 1<<39))) }').run()
