"""Measure the real time of swarms of Python nodes on one core and on all cores.

    swarm_cores.py [--runs 5,50,500] [--rounds 3]

"all cores" is the default swarm. "side effect" has a check that appends to a list, so it stays on one core and shows
the cost of finding that out. Each time is the median of the rounds. Needs Linux and a quiet machine.
"""

import argparse
import os
import sys
import time
from functools import partial
from pathlib import Path

import distlab as dl

sys.path.insert(0, str(Path(__file__).resolve().parent / "bugs"))
import harness
import protocols


def measure(node, runs, cores, check):
    """Return the real time of a swarm, the CPU time of its workers, and its result."""
    os.sched_setaffinity(0, cores)
    began, children = time.perf_counter(), sum(os.times()[2:4])
    found = dl.swarm(
        partial(harness.for_swarm, node), runs, until="3s", invariants=harness.safety_of(node), check=check
    )
    return time.perf_counter() - began, sum(os.times()[2:4]) - children, found


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--runs", default="5,50,500")
    parser.add_argument("--rounds", type=int, default=3)
    options, cores, seen = parser.parse_args(), os.sched_getaffinity(0), []
    cases = [({min(cores)}, None), (cores, None), (cores, lambda cluster: seen.append(cluster.seed))]
    print(f"{len(cores)} cores    runs   one core  all cores  speed-up  workers' CPU  side effect")
    for node in (protocols.Raft, protocols.Acceptor):
        measure(node, 2, cores, None)  # imports
        for runs in map(int, options.runs.split(",")):
            rounds = [[measure(node, runs, *case) for case in cases] for _ in range(options.rounds)]
            columns = (sorted(column, key=lambda cell: cell[0]) for column in zip(*rounds, strict=True))
            one, many, effect = (column[len(column) // 2] for column in columns)
            assert one[2] == many[2] == effect[2], "the result depends on the workers"
            times = f"{one[0]:9.2f} s{many[0]:9.2f} s{one[0] / many[0]:10.2f}{many[1]:12.2f} s{effect[0]:11.2f} s"
            print(f"{node.__name__:9}{runs:6}{times}", flush=True)


if __name__ == "__main__":
    main()
