"""Measure the coverage of 95 % confidence intervals, and the rate of remarks on steady runs, with M/M/1 pools.

    steady_state.py [--seeds 200] [--requests 10000]

"naive" is the interval of the mean that takes the samples as independent. A missing interval counts as a miss.
The thresholds were tuned on a Lindley recursion in numpy, not on these runs.
"""

import argparse
import math

import numpy as np

import distlab as dl

SERVICE_RATE = 100


def measure(utilization, requests, seed):
    """Return whether each interval has the true value, whether there is a remark, and the mean's relative width."""
    work, rate = dl.Exponential(1 / SERVICE_RATE), utilization * SERVICE_RATE
    pool = dl.LoadBalancer(1, work=work, network=dl.Network(latency=0), seed=seed, trace="off")
    load = pool.workload(rate=rate, limit=requests)
    pool.run(until=2 * requests / rate)
    latency, mean = load.latency, 1 / (SERVICE_RATE - rate)
    steady = latency.steady
    truths = {None: mean, 0.5: mean * math.log(2), 0.99: mean * math.log(100)}
    intervals = {q: steady.interval(q) for q in truths}
    covered = [low <= truths[q] <= high for q, (low, high) in intervals.items()]
    naive = abs(latency.mean() - mean) <= 1.96 * latency.std() / math.sqrt(requests)
    return *covered, naive, "steady" in repr(load.summary()), np.ptp(intervals[None]) / mean


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seeds", type=int, default=200)
    parser.add_argument("--requests", type=int, default=10_000)
    options = parser.parse_args()
    print("utilization" + "".join(f"{name:>9}" for name in ("mean", "p50", "p99", "naive", "remarks", "width")))
    for utilization in (0.5, 0.8, 0.9):
        runs = np.array([measure(utilization, options.requests, seed) for seed in range(options.seeds)])
        shares = [*runs[:, :-1].mean(axis=0), np.nanmedian(runs[:, -1])]
        print(f"{utilization:<11}" + "".join(f"{share:>9.1%}" for share in shares))


if __name__ == "__main__":
    main()
