"""Random numbers, the clock and map order under exploration, and busy-waiting in runs."""

import pytest

import distlab as dl


def program(body: str) -> dl.Goroutines:
    return dl.Goroutines(f"func main() {{\n{body}\n}}")


def outputs(body: str) -> set[str]:
    found = program(body).explore()
    assert found.complete
    return {printed for printed, _ in found.outcomes}


def test_remainder_of_a_large_random_number_takes_each_value():
    assert outputs("fmt.Print(rand.Int() % 3)") == {"0", "1", "2"}


def test_range_visits_a_map_in_every_order():
    assert len(outputs("for key := range map[int]int{1: 0, 2: 0, 3: 0} { fmt.Print(key) }")) == 6


@pytest.mark.parametrize(
    "body",
    [
        "fmt.Print(rand.Intn(1000))",
        "if time.Now().UnixNano()%2 == 1 { select {} }",
        "m := map[int]int{}; for i := range 20 { m[i] = i }; for key := range m { fmt.Print(key) }",
    ],
)
def test_search_that_tries_only_some_values_is_incomplete(body):
    assert not program(body).explore().complete


def test_sampled_numbers_come_from_the_whole_range_and_replay():
    found = program("fmt.Print(rand.Intn(1000000))").sample(20)
    assert len(found.outcomes) > 15
    for (printed, _), schedule in found.outcomes.items():
        assert schedule.replay().output == printed


def test_spinning_on_a_variable_lets_a_long_sleep_end():
    body = """
    begin, done := time.Now(), false
    go func() { time.Sleep(10 * time.Minute); done = true }()
    for !done {}
    fmt.Print(time.Since(begin).Round(time.Second))"""
    assert program(body).run().output == "10m0s"


def test_computing_beside_a_timer_takes_no_time():
    body = """
    begin, sum := time.Now(), 0
    time.AfterFunc(time.Nanosecond, func() { fmt.Print("fired ") })
    for i := 0; i < 300000; i++ { sum += i % 3 }
    fmt.Print(time.Since(begin))"""
    assert program(body).run().output == "0s"


def test_ticker_that_no_goroutine_reads_does_not_hide_a_deadlock():
    body = "ticker := time.NewTicker(time.Millisecond); defer ticker.Stop(); <-make(chan int)"
    assert program(body).run(until="1s").ended == "deadlock"


@pytest.mark.parametrize(("statement", "complete"), [("m[k+1] = 1", False), ("add(m, k)", False), ("m[k] = 2", True)])
def test_a_map_that_grows_during_a_range_makes_the_search_incomplete(statement: str, complete: bool) -> None:
    program = """
func add(m map[int]int, k int) { m[k+1] = 1 }

func main() {
    m := map[int]int{1: 1}
    for k := range m {
        fmt.Println(k)
        STATEMENT
    }
}"""
    found = dl.Goroutines(program.replace("STATEMENT", statement)).explore()
    assert found.complete == complete
    assert ["new entries" in reason for reason in found.omitted] == ([] if complete else [True])


@pytest.mark.parametrize(
    ("statement", "complete"),
    [
        ("delete(m, k); m[k+10] = 1", False),
        ("m[k+10] = 1; delete(m, k)", False),
        ("delete(m, k); m[k] = 1", False),
        ("clear(m); m[9] = 1", False),
        ("delete(m, k); m[k+10] = 1; for range m {}", False),
        ("for range m { delete(m, k); m[k+10] = 1; break }", False),
        ("done := make(chan int); go func() { delete(m, k); m[k+10] = 1; done <- 1 }(); <-done", False),
        # Both branches reach the same entries before the iteration ends.
        ("if rand.Intn(2) == 0 { delete(m, k); m[k] = 1 }; if rand.Intn(2) == 0 { m[k] = 2 }", False),
        ("if rand.Intn(2) == 1 { delete(m, k); m[k] = 1 }; if rand.Intn(2) == 0 { m[k] = 2 }", False),
        ("m[k]++; m[3-k]++", True),
        ("delete(m, k)", True),
        ("delete(m, 3-k); m[k] = 2", True),
        ("m[k+10] = 1; delete(m, k+10)", True),
        ("delete(m, k); m[k+10] = 1; break", True),
        ("other := maps.Clone(m); other[k+10] = 1", True),
    ],
)
@pytest.mark.parametrize("key", ["int", "float64"])
def test_range_is_incomplete_only_if_it_could_visit_a_new_entry(key, statement, complete):
    loop = f"for k := range m {{ {statement} }}"
    found = program(f"m := map[{key}]int{{1: 1, 2: 1}}; for range 2 {{ {loop} }}; m[99] = 1; println()").explore()
    assert found.complete == complete
    assert all("new entries" in reason for reason in found.omitted)


def test_range_of_a_sync_map_may_visit_a_key_that_is_stored_meanwhile():
    body = "var m sync.Map; m.Store(1, 0); m.Store(2, 0); m.Range(func(k, _ any) bool { fmt.Print(k); STORE; return true })"
    assert outputs(body.replace("STORE", "m.Store(k, 1)")) == {"12", "21"}
    growing = body.replace("STORE", "m.Store(3, 0)")
    assert outputs(growing) == {"12", "21", "123", "213", "132", "231"}
    assert program(growing).run().output in ("12", "21")


def test_range_of_a_sync_map_is_no_snapshot():
    body = """var m sync.Map
        go func() { m.Store(1, 0); m.Store(2, 0) }()
        m.Range(func(k, _ any) bool { fmt.Print(k); return true })"""
    assert outputs(body) == {"", "1", "2", "12", "21"}
    assert program(body).explore().outcomes["2", "exit"].replay().output == "2"


@pytest.mark.thorough
def test_range_of_a_sync_map_is_complete_with_six_concurrent_stores():
    body = """var m sync.Map; visits := 0
        go func() { for key := range 6 { m.Store(key, 0) } }()
        m.Range(func(_, _ any) bool { visits++; return true }); fmt.Print(visits)"""
    assert outputs(body) == set("0123456")


def test_range_of_a_sync_map_that_always_grows_ends_an_incomplete_search():
    body = "var m sync.Map; m.Store(1, 0); m.Range(func(k, _ any) bool { m.Store(k.(int)+1, 0); return true })"
    found = program(body).explore()
    assert not found.complete
    assert ["too many new keys" in reason for reason in found.omitted] == [True]
