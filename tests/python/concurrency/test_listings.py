"""Every concurrency listing of the lecture notes either runs as printed or gets Go's error message."""

import pytest

import distlab as dl

COUNT_UP = """func countUp(n int) {
    for i := 1; i <= n; i++ {
        go func() {
            fmt.Println("Goroutine:", i)
        }()
    }
}
"""
COUNTER = """var counter int // declaring global counter variable

func incCounter() {
    counter = counter + 1
}
"""
GUARDED = """// imported the "sync" package for the mutex
var counter int
var mu sync.Mutex // declaring a mutex

func incCounter() {
    mu.Lock() // Lock the mutex
    counter = counter + 1
    mu.Unlock() // Unlock the mutex
}
"""
COUNTING = """func main() {
    for i := 0; i < 1000; i++ {
        go func() {
            incCounter()
        }()
    }
    time.Sleep(5 * time.Second)
    fmt.Println("Counter:", counter)
}
"""
SLICES = "arr := [5]int{1, 2, 3, 4, 5}\n"
RUNS = {
    "1.1": (
        'package main // Required\n\nimport (\n    "fmt"\n    "time"\n) // Import required packages\n\n'
        + COUNT_UP
        + "func main() {\n    countUp(5)\n}\n",
        "",
    ),
    "1.2 and 1.3": (
        COUNT_UP
        + """func main() {
    countUp(5) // Runs countUp concurrently
    time.Sleep(2 * time.Second) // Wait for goroutine to finish
    fmt.Println("Main function exits")
}
""",
        "".join(f"Goroutine: {i}\n" for i in (5, 1, 2, 3, 4)) + "Main function exits\n",
    ),
    "1.5": (COUNTER + COUNTING, "Counter: 1000\n"),
    "1.6": (GUARDED + COUNTING, "Counter: 1000\n"),
    "definition 2.20": (
        "var x int = 5\nvar y *int = &x // y stores the memory address of x\nfmt.Println(*y)\n",
        "5\n",
    ),
    "example 2.6": (
        COUNTER
        + """func main() {
    var wg sync.WaitGroup // declaring a wait group
    var mu sync.Mutex
    for i := 0; i < 1000; i++ {
        wg.Add(1) // Increment the wait group counter
        go func() {
            mu.Lock()
            incCounter()
            mu.Unlock()
            wg.Done() // Decrement the wait group counter
        }()
    }
    wg.Wait() // Wait for wg counter to reach 0
    fmt.Println(counter)
}
""",
        "1000\n",
    ),
    "definition 2.27": (
        "var numbers [5]int\nnumbers[0] = 10 // Assign value\nfmt.Println(numbers[0]) // Access value\n",
        "10\n",
    ),
    "definition 2.28, a part of an array": (
        SLICES + "slice := arr[1:3]\nslice[0] = 99 // Modifies arr[1] as well\nfmt.Println(arr)\n",
        "[1 99 3 4 5]\n",
    ),
    "definition 2.28, append": (
        SLICES
        + """slice := arr[:1]
slice = append(slice, 7, 8) // Adds elements to the slice
fmt.Println(slice)
fmt.Println(arr)
fmt.Println(cap(slice)) // Output: 5 (capacity of the slice)
slice = append(slice, 7, 8, 9, 10, 11) // Exceeds capacity
fmt.Println(slice)
fmt.Println(arr)
""",
        "[1 7 8]\n[1 7 8 4 5]\n5\n[1 7 8 7 8 9 10 11]\n[1 7 8 4 5]\n",
    ),
    "definition 4.1": (
        """type Person struct {
    Name string
    Age  int
}

func main() {
    p := Person{Name: "Alice", Age: 25}
    fmt.Println(p.Name) // Outputs: Alice
}
""",
        "Alice\n",
    ),
    "definition 4.2": (
        """// Takes two ints and returns an int
func Add(x int, y int) int {
    return x + y
}

// We can shorthand parameters of the same type:
func Divide(x, y int) (int, error) { // Returns an int and an error
    if y == 0 {
        return 0, fmt.Errorf("division by zero")
    }
    return x / y, nil
}

func main() {
    fmt.Println(Add(1, 2))
    fmt.Println(Divide(7, 2))
    fmt.Println(Divide(7, 0))
}
""",
        "3\n3 <nil>\n0 division by zero\n",
    ),
}
ERRORS = {
    "1.2 alone": ("func main() {\n    countUp(5)\n}\n", 2, "undefined: countUp"),
    "1.4": ('import "runtime"\n\nruntime.GOMAXPROCS(n) // n = number of cores to use\n', 3, "undefined: n"),
    "1.7": (
        "// dots represent some passage of code\n\ntask1() {\n    lockA.lock() ... lockB.lock()\n}\n",
        3,
        "outside function body",
    ),
    "definition 2.28, copy": (SLICES + "slice := make([]int, len(arr))\ncopy(slice, arr)\n", 3, r"arr\[:\]"),
}


@pytest.mark.parametrize("name", RUNS)
def test_listings_run_as_printed(name):
    text, prints = RUNS[name]
    run = dl.Goroutines(text).run()
    assert (run.output, run.ended) == (prints, "exit")


@pytest.mark.parametrize("name", ERRORS)
def test_invalid_listings_get_the_error_message_of_go(name):
    text, line, problem = ERRORS[name]
    with pytest.raises(dl.ProgramError, match=problem) as raised:
        dl.Goroutines(text)
    assert raised.value.line == line


def test_unused_import_is_only_a_warning():
    run = dl.Goroutines(RUNS["1.1"][0])
    assert run.warnings == ['line 5, column 5: "time" imported and not used']


def test_racy_counter_loses_updates_only_on_several_processors():
    counts = {dl.Goroutines(COUNTER + COUNTING, processors=4, seed=seed).run().output for seed in range(5)}
    assert all(100 < int(it.split()[1]) < 1000 for it in counts) and len(counts) > 1
    assert {it.variable for it in dl.Goroutines(COUNTER + COUNTING).run().races} == {"counter"}
    assert dl.Goroutines(GUARDED + COUNTING, processors=4).run().output == "Counter: 1000\n"


@pytest.mark.thorough
def test_goroutines_on_several_processors_print_in_any_order():
    small = RUNS["1.2 and 1.3"][0].replace("countUp(5)", "countUp(3)")
    orders = {dl.Goroutines(small, processors=4, seed=seed).run().output for seed in range(500)}
    assert len(orders) == 6
