"""Measures the events per CPU-second in swarms of the correct Raft, beside another installed version of distlab.

    python event_rate.py OTHER_PYTHON [--rounds N]

The other version checks the invariants that are written in Python, and this one RaftSafety in their place. The two take
turns every few runs, so that a change in the machine's speed affects both.
"""

import argparse
import statistics
import subprocess
import sys
import time

import harness
import protocols

import distlab as dl

RUNS, TURNS = 4, 11


def serve(has_properties: bool) -> None:
    """Run a swarm for each first seed on standard input, and print its events and its CPU seconds."""
    node = type("Raft", (protocols.Raft,), {"raft_safety": None}) if has_properties else protocols.Raft
    options = {"invariants": harness.safety_of(node)} if has_properties else {}
    for line in sys.stdin:
        began = time.process_time()
        found = dl.swarm(lambda seed: harness.for_swarm(node, seed), runs=RUNS, seed=int(line), **options)
        print(found.evidence.events, time.process_time() - began, flush=True)


def turn(worker: subprocess.Popen[str], seed: int) -> tuple[float, ...]:
    """Return the events and the CPU seconds of one swarm."""
    print(seed, file=worker.stdin, flush=True)
    return tuple(map(float, worker.stdout.readline().split()))


def main() -> None:
    """Print both rates of each round, and the median of their ratios."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("other", metavar="OTHER_PYTHON", help="the interpreter that has the other version")
    parser.add_argument("--rounds", type=int, default=5, help="the number of rounds (default: 5)")
    options = parser.parse_args()
    commands = [options.other, __file__, "--serve", "python"], [sys.executable, __file__, "--serve", "native"]
    workers = [subprocess.Popen(it, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) for it in commands]
    for worker in workers:
        turn(worker, 0)  # warms up
    ratios = []
    for first in range(0, options.rounds * TURNS * RUNS, TURNS * RUNS):
        turns = [[turn(it, seed) for it in workers] for seed in range(first, first + TURNS * RUNS, RUNS)]
        other, own = (sum(it[side][0] for it in turns) / sum(it[side][1] for it in turns) for side in (0, 1))
        ratios.append(own / other)
        print(f"{own:,.0f} events per CPU-second, beside {other:,.0f}", flush=True)
    for worker in workers:
        worker.communicate()
    print(f"median ratio {statistics.median(ratios):.2f}")


if __name__ == "__main__":
    if sys.argv[1:2] == ["--serve"]:
        serve(has_properties=sys.argv[2] == "native")
    else:
        main()
