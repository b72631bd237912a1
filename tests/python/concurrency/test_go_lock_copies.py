"""Copying or overwriting a value of a ``sync`` type races with its operations where Go's race detector says so."""

import pytest

import distlab as dl
from support import real_go

NOTHING, WRITES, BOTH = (), ("overwrite",), ("copy", "overwrite")
ACCESSES = {"copy": "y := new({of}); *y = *x; sink = y", "overwrite": "*x = {of}{{}}"}
LOCKED = "x.L = new(sync.Mutex); x.L.Lock()"
# The type, what happens before the goroutine starts, its operation, and the accesses that race with it in Go.
CASES = [
    ("sync.Mutex", "", "x.Lock()", BOTH),
    ("sync.Mutex", "x.Lock()", "x.Unlock()", BOTH),
    ("sync.Mutex", "", "x.TryLock()", BOTH),
    ("sync.RWMutex", "", "x.Lock()", WRITES),
    ("sync.RWMutex", "x.Lock()", "x.Unlock()", WRITES),
    ("sync.RWMutex", "", "x.RLock()", WRITES),
    ("sync.RWMutex", "x.RLock()", "x.RUnlock()", WRITES),
    ("sync.RWMutex", "x.RLock()", "x.TryLock()", WRITES),
    ("sync.RWMutex", "", "x.TryRLock()", WRITES),
    ("sync.WaitGroup", "", "x.Add(1)", WRITES),
    ("sync.WaitGroup", "", "x.Add(0)", NOTHING),
    ("sync.WaitGroup", "", "x.Wait()", NOTHING),
    ("sync.WaitGroup", "x.Add(1)", "x.Wait()", BOTH),
    ("sync.Once", "", "x.Do(func() {})", BOTH),
    ("sync.Once", "x.Do(func() {})", "x.Do(func() {})", WRITES),
    ("sync.Cond", "", "x.Signal()", BOTH),
    ("sync.Cond", "", "x.Broadcast()", BOTH),
    ("sync.Cond", LOCKED, "x.Wait()", BOTH),
    ("sync.Map", "", "x.Load(1)", BOTH),
    ("sync.Map", "x.Store(1, 1)", "x.Load(1)", WRITES),
    ("sync.Map", "x.Store(1, 1)", "x.Store(2, 2)", WRITES),
    ("sync.Map", "x.Store(1, 1)", "x.Clear()", BOTH),
    ("sync.Pool", "", "x.Put(1)", NOTHING),
    ("atomic.Int64", "", "x.Load()", WRITES),
    ("atomic.Int64", "", "x.Add(1)", BOTH),
    ("atomic.Int64", "", "x.CompareAndSwap(5, 1)", BOTH),
    ("atomic.Bool", "", "x.Swap(true)", BOTH),
    ("atomic.Value", "", "x.Load()", WRITES),
    ("atomic.Value", "", "x.Store(1)", BOTH),
    ("atomic.Pointer[int]", "", "x.Store(new(int))", BOTH),
    ("atomic.Pointer[int]", "", "x.CompareAndSwap(new(int), nil)", BOTH),
    # An overwrite that comes first changes what these do, so only the order of `body` has this result.
    ("sync.Mutex", "x.Lock()", "x.TryLock()", NOTHING),
    ("sync.WaitGroup", "x.Add(1)", "x.Add(1)", NOTHING),
    ("sync.Cond", "x.Signal()", "x.Signal()", NOTHING),
]
DEPENDS_ON_ORDER = CASES[-3:]
HEAD = """package main
import ("os"; "sync"; "sync/atomic"; "time")
var sink = []any{os.Args, new(sync.Mutex), new(atomic.Bool)}[0]
"""


def body(case, access: str, ordered: bool = False) -> str:
    """Return statements in which the access follows the operation: only in time, unless ``ordered``."""
    of, setup, operation, _ = case
    wait = "<-done" if ordered else "time.Sleep(50 * time.Millisecond)"
    return f"""
        x, done := new({of}), make(chan bool)
        {setup}
        go func() {{ {operation}; close(done) }}()
        {wait}
        {ACCESSES[access].format(of=of)}"""


def program(statements: str) -> dl.Goroutines:
    return dl.Goroutines(f"{HEAD}func main() {{{statements}\n}}")


def name_of(case) -> str:
    return " ".join(part for part in case[:3] if part)


@pytest.mark.parametrize("case", CASES, ids=name_of)
def test_access_races_with_the_operations_that_go_reports(case):
    for access in ACCESSES:
        racy = program(body(case, access))
        expected = access in case[3]
        assert bool(racy.fork().run().races) == expected, access
        expected |= case in DEPENDS_ON_ORDER and access == "overwrite"
        assert bool(racy.explore(threads=1).races) == expected, access
        assert not program(body(case, access, ordered=True)).explore(threads=1).races, access


def test_race_names_the_mutex_and_both_lines():
    (race,) = (
        dl.Goroutines("""type Server struct { mu sync.Mutex }
            func main() {
                s := new(Server)
                go func() { s.mu.Lock() }()
                s.mu = sync.Mutex{}
            }""")
        .explore()
        .races
    )
    assert (race.variable, {race.first.line, race.second.line}) == ("s.mu", {4, 5})


def test_race_with_an_operation_before_a_save_is_found_after_loading():
    run = program(body(CASES[0], "copy")).run(until="10ms")
    assert not run.races
    assert dl.Goroutines.load_from(run.save()).run().races


@pytest.mark.slow
def test_recorded_races_are_what_real_go_reports(tmp_path):
    expected = {f"{name_of(case)} {access}": (case, access) for case in CASES for access in ACCESSES}
    branches = "".join(f"\ncase `{name}`:{body(*pair)}" for name, pair in expected.items())
    source = f"{HEAD}func main() {{ switch os.Args[1] {{{branches}\n}} }}"
    executable = real_go.build(real_go.find_go(), {"copies": source}, tmp_path, race=True)["copies"]
    reported = {name: "DATA RACE" in real_go.output_of(executable, name) for name in expected}
    assert reported == {name: access in case[3] for name, (case, access) in expected.items()}
