"""Speed of running and model checking goroutines, compared with Go and SimPy.

The peers are skipped unless the program ``go`` and the package SimPy are installed.
"""

import shutil
import statistics
import subprocess

import pytest

import distlab as dl

COUNT = 1_000_000

GO = {
    # Two goroutines yield to each other.
    "switches": "go turns(n); turns(n)",
    # One goroutine sends to another over an unbuffered channel.
    "rendezvous": "c := make(chan int); go func() { for i := 0; i < n; i++ { c <- i }; close(c) }(); for range c {}",
}
CPU_TIME = """package main
import ("fmt"; "runtime"; "syscall")
func used() float64 {
    var it syscall.Rusage
    syscall.Getrusage(syscall.RUSAGE_SELF, &it)
    return float64(it.Utime.Nano()+it.Stime.Nano()) / 1e9
}"""
TURNS = "func turns(n int) { for i := 0; i < n; i++ { runtime.Gosched() } }"
LOST_UPDATE = """
var x int
func main() {
    var wg sync.WaitGroup
    for range 3 { wg.Add(1); go func() { x = x + 1; wg.Done() }() }
    wg.Wait()
    fmt.Println(x)
}"""


@pytest.mark.parametrize("races", [False, True], ids=["plain", "races"])
@pytest.mark.parametrize("what", GO)
def test_goroutines(measured, what, races):
    text = f"{TURNS}\nfunc main() {{ n := {COUNT}; {GO[what]} }}"
    measured((2 if what == "switches" else 1) * COUNT, lambda: dl.Goroutines(text, races=races))


@pytest.mark.parametrize("what", GO)
def test_real_go(benchmark, what, tmp_path):
    """Run the same loops with Go on one processor. The program reports its own CPU time."""
    if shutil.which("go") is None:
        pytest.skip("needs the program go")
    main = f"runtime.GOMAXPROCS(1); began, n := used(), {COUNT}; {GO[what]}; fmt.Println(used() - began)"
    text = f"{CPU_TIME}\n{TURNS}\nfunc main() {{ {main} }}"
    (tmp_path / "main.go").write_text(text)
    subprocess.run(["go", "build", "-o", "main", "main.go"], cwd=tmp_path, check=True)
    took = [float(subprocess.check_output([tmp_path / "main"])) for _ in range(5)]
    benchmark.pedantic(lambda: None)
    benchmark.extra_info["per second"] = round((2 if what == "switches" else 1) * COUNT / statistics.median(took))


def test_accesses_with_race_detection(measured):
    loop = f"for i := 0; i < {COUNT}; i++ {{ x = x + 1 }}"
    text = f"var x int\nfunc main() {{ done := make(chan bool); go func() {{ {loop}; done <- true }}(); <-done }}"
    measured(2 * COUNT, lambda: dl.Goroutines(text))


def test_model_checking_a_lost_update(benchmark):
    found = benchmark.pedantic(lambda: dl.Goroutines(LOST_UPDATE).explore(), rounds=20)
    assert len(found.outcomes) == 3


def test_functions_in_python(measured):
    def main(go):
        channel = go.channel()

        def sender():
            for number in range(COUNT // 10):
                yield channel.send(number)
            yield channel.close()

        yield go(sender)
        while (yield channel.recv_ok())[1]:
            pass

    measured(COUNT // 5, lambda: dl.Goroutines(main))


def test_simpy_processes(measured):
    """Pass the same values through a store between two SimPy processes."""
    simpy = pytest.importorskip("simpy")

    def setup():
        environment = simpy.Environment()
        store = simpy.Store(environment, capacity=1)

        def sender():
            for number in range(COUNT // 10):
                yield store.put(number)

        def receiver():
            for _ in range(COUNT // 10):
                yield store.get()

        environment.process(sender())
        environment.process(receiver())
        return environment

    measured(COUNT // 5, setup, lambda environment: environment.run())
