"""Printing, logging and tests in Go programs, where real Go's output cannot serve as the expectation."""

import pytest

import distlab as dl


def program(imports: str, body: str, rest: str = "") -> dl.Goroutines:
    names = "".join(f'import "{it}"\n' for it in imports.split())
    return dl.Goroutines(f"package main\n{names}func main() {{\n{body}\n}}\n{rest}")


def with_tests(source: str) -> dl.Goroutines:
    return dl.Goroutines(f'package server\nimport "testing"\n{source}')


@pytest.mark.parametrize(
    ("body", "limit"),
    [
        ("s := []any{nil}; s[0] = s; fmt.Print(s)", "nesting"),
        ("m := map[int]any{}; m[0] = m; fmt.Print(m)", "nesting"),
        ('var v any = 1; for range 80 { v = []any{v, v} }; fmt.Printf("%999999v", v)', "bytes of output"),
    ],
)
def test_endless_value_reaches_a_limit(body, limit):
    with pytest.raises(dl.DistlabError, match=limit):
        program("fmt", body).run()


def test_panic_value_whose_string_method_panics_with_itself_is_fatal():
    run = program("", "panic(loop{})", "type loop struct{}\nfunc (l loop) String() string { panic(l) }").run()
    assert run.ended == "fatal"
    assert "panic while printing panic value" in run.message


def test_addresses_do_not_depend_on_the_order_of_allocations():
    body = """
        results := make(chan *int, 2)
        for range 2 { go func() { results <- new(int) }() }
        a, b := <-results, <-results
        fmt.Println(a, b, a)"""
    [(output, _)] = program("fmt", body).explore().outcomes
    first, second, again = output.split()
    assert first == again != second


@pytest.mark.parametrize("package", ["fmt", "log"])
def test_messages_interleave_as_wholes(package):
    body = f"""
        log.SetFlags(0)
        done := make(chan bool)
        go func() {{ {package}.Println("a", 1); done <- true }}()
        {package}.Println("b", 2)
        <-done
        fmt.Print()"""
    assert set(program("fmt log", body).explore().outcomes) == {("a 1\nb 2\n", "exit"), ("b 2\na 1\n", "exit")}


def test_fatal_message_has_the_simulated_time_and_the_line():
    body = 'log.SetFlags(log.LstdFlags | log.Lshortfile)\ntime.Sleep(time.Second)\nlog.Fatal("stop")'
    run = program("log time", body).run()
    assert run.output == "2009/11/10 23:00:01 main.go:7: stop\n"
    assert run.message == "exit status 1"


def test_passing_test_hides_its_log():
    run = with_tests('func TestA(t *testing.T) { t.Log("quiet"); t.SkipNow(); t.Fail() }').run()
    assert (run.output, run.ended, run.message) == ("PASS\n", "exit", "")


def test_failing_tests_print_what_go_test_prints():
    run = with_tests("""func check(t testing.TB) { t.Helper(); t.Errorf("bad\\nvalue") }
        func TestA(t *testing.T) {
            t.Cleanup(func() { t.Log(t.Context().Err()) })
            t.Run("a b", func(t *testing.T) { t.Parallel(); check(t) })
            t.Run("a b", func(t *testing.T) { defer t.Log("deferred"); t.Fatal("stop"); t.Log("never") })
        }
        func TestB(t *testing.T) {}""").run()
    assert run.output.splitlines() == [
        "--- FAIL: TestA",
        "    --- FAIL: TestA/a_b#01",
        "        main_test.go:7: stop",
        "        main_test.go:7: deferred",
        "    --- FAIL: TestA/a_b",
        "        main_test.go:6: bad",
        "            value",
        "    main_test.go:5: context canceled",
        "FAIL",
    ]
    assert run.message == "exit status 1"


def test_failure_in_one_interleaving_is_bad():
    found = with_tests("""func TestOrder(t *testing.T) {
            c := make(chan int, 2)
            go func() { c <- 1 }()
            c <- 2
            if <-c == 1 { t.Fatal("overtaken") }
        }""").explore()
    with pytest.raises(dl.DistlabError, match="exit status 1"):
        found.raise_if_bad()


def test_goexit_in_a_subtest_panics():
    source = 'import "runtime"\nfunc TestA(t *testing.T) { t.Run("b", func(*testing.T) { runtime.Goexit() }) }'
    run = with_tests(source).run()
    assert run.ended == "panic"
    assert "runtime.Goexit" in run.message
