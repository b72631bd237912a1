"""The CPU time of ``capacity()`` on new clusters, as a multiple of that for ``Raft(5)``.

Each figure is the median over three seeds. Arguments select the cases whose names contain them.
"""

import statistics
import sys
import time
from functools import partial

import distlab as dl

SEEDS = range(3)
CASES = {
    "Dynamo(16)": (partial(dl.Dynamo, 16), {}),
    "Dynamo(16), 10,000 keys": (partial(dl.Dynamo, 16), {"keys": 10_000}),
    "Dynamo(16), Zipf(100)": (partial(dl.Dynamo, 16), {"keys": dl.Zipf(100)}),
    "Spanner()": (dl.Spanner, {}),
}
"""A function from a seed to a cluster, and the options of ``capacity()``."""


def cpu_seconds(make, options):
    times = []
    for seed in SEEDS:
        began = time.process_time()
        make(seed=seed).capacity(**options)
        times.append(time.process_time() - began)
    return statistics.median(times)


if __name__ == "__main__":
    raft = cpu_seconds(partial(dl.Raft, 5), {})  # the median leaves out the imports of the first call
    print(f"| system | CPU-seconds | multiple |\n|---|---|---|\n| Raft(5) | {raft:.2f} | 1 |")
    for name, (make, options) in CASES.items():
        if not sys.argv[1:] or any(word in name for word in sys.argv[1:]):
            seconds = cpu_seconds(make, options)
            print(f"| {name} | {seconds:.2f} | {seconds / raft:.0f} |", flush=True)
