"""Measure how often each way to run a Go test finds the bug in ``examples/replicated_log``, and its CPU time.

    python benches/go_lab.py --runs 500

It needs Go 1.25 or newer, and a C compiler for ``-race``. Each run is a process of its own. Builds are not counted.
"""

import argparse
import os
import statistics
import subprocess
import tempfile
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import distlab as dl
from distlab.extras.processes import go_build

LAB = Path(__file__).resolve().parent.parent / "examples" / "replicated_log"
SYNCTEST = ["-tags=synctest", "-run=Synctest"]


def failures_on_real_clock(command: list[str], runs: int) -> int:
    def fails(_run: int) -> bool:
        return subprocess.run(command, capture_output=True, check=False).returncode != 0

    with ThreadPoolExecutor(20) as pool:  # the test mostly sleeps
        return sum(pool.map(fails, range(runs)))


def measure(name: str, flags: list[str], runs: int, *, traced: bool = False, yields: bool = False) -> None:
    with tempfile.TemporaryDirectory() as out:
        [target] = go_build.build(["go", "test", *flags], LAB, Path(out), yields=yields)
        start = sum(os.times()[:4])
        if traced:
            failures = len(dl.run_command(target.command, runs, jobs=1, shrink=False).failures)
        else:
            failures = failures_on_real_clock(target.command, runs)
        cpu_ms = 1000 * (sum(os.times()[:4]) - start) / runs
    print(f"{name:26} {failures:5} of {runs} failed {cpu_ms:7.1f} ms of CPU time per run", flush=True)


def measure_shrinking(runs: int) -> None:
    with tempfile.TemporaryDirectory() as out:
        [target] = go_build.build(["go", "test"], LAB, Path(out))
        seeds = [run.seed for run in dl.run_command(target.command, runs, shrink=False).failures]
        causes = [dl.run_command(target.command, 1, seed=seed, shrink=True).failures[0].cause for seed in seeds]
    for left, count in sorted(Counter(cause.switches + cause.pauses for cause in causes).items()):
        print(f"{count} of {len(causes)} failures shrink to {left} switches and pauses")
    if causes:
        print(f"shrinking takes a median of {statistics.median(cause.runs for cause in causes)} runs")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--runs", type=int, default=500)
    runs = parser.parse_args().runs
    measure("real clock", [], runs)
    measure("real clock, -race", ["-race"], runs)
    measure("synctest", SYNCTEST, runs)
    measure("synctest, -race", [*SYNCTEST, "-race"], runs)
    measure("distlab run --no-yields", [], runs, traced=True)
    measure("distlab run", [], runs, traced=True, yields=True)
    measure_shrinking(runs)


if __name__ == "__main__":
    main()
