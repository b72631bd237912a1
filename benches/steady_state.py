"""Measure how often 95 % confidence intervals contain the true value, and how often they are flagged.

    steady_state.py [--seeds 200] [--first-seed 1000] [WORD ...]

Words choose the cases whose names contain them. An interval is "flagged" if it is nan or comes with a warning, and
"right" if it is flagged or contains the true value. "width" is the median width of the others, relative to the true
value. "remarks" counts the summaries that mention the steady state. The thresholds were tuned on Lindley's recursion
and an LRU cache in numpy, not on these runs.
"""

import argparse
import math
import warnings
from functools import partial

import numpy as np

import distlab as dl

MEAN = 0.01
INSTANT = dl.Network(latency=0)
QUANTILES = {"mean": None, "p50": 0.5, "p99": 0.99}


def queue_run(work, utilization, seed):
    pool = dl.LoadBalancer(1, work=work, network=INSTANT, seed=seed, trace="off")
    load = pool.workload(rate=utilization / MEAN, limit=10_000)
    pool.run()
    return load


def exponential(utilization):
    """Return the true values of an M/M/1 queue, and a function that runs it."""
    mean = MEAN / (1 - utilization)
    truths = {None: mean, 0.5: mean * math.log(2), 0.99: mean * math.log(100)}
    return truths, partial(queue_run, dl.Exponential(MEAN), utilization)


def general(work, draw, second_moment, utilization):
    """Return the same for M/G/1: the mean by Pollaczek and Khinchine, and quantiles by Lindley's recursion."""
    rng, samples, size = np.random.default_rng(0), [], 1_000_000
    for _ in range(10):
        times = draw(rng, size)
        walk = np.concatenate([[0], np.cumsum(times[:-1] - rng.exponential(MEAN / utilization, size - 1))])
        samples.append((walk - np.minimum.accumulate(walk) + times)[::10].copy())
    truths = {None: MEAN + utilization / MEAN * second_moment / (2 * (1 - utilization))}
    truths |= {q: np.quantile(np.concatenate(samples), q) for q in (0.5, 0.99)}
    return truths, partial(queue_run, work, utilization)


def log_normal(sigma, utilization):
    median = MEAN / math.exp(sigma**2 / 2)
    work, second_moment = dl.LogNormal(median, sigma=sigma), MEAN**2 * math.exp(sigma**2)
    return general(work, lambda rng, size: rng.lognormal(math.log(median), sigma, size), second_moment, utilization)


def pareto(shape, utilization):
    least = MEAN * (shape - 1) / shape
    work, second_moment = dl.Pareto(least, shape), least**2 * shape / (shape - 2)
    return general(work, lambda rng, size: least * (1 + rng.pareto(shape, size)), second_moment, utilization)


def stalls(share, factor, utilization):
    usual = MEAN / (1 + share * (factor - 1))
    work = dl.Mixture((1 - share, usual), (share, factor * usual))
    second_moment = usual**2 * (1 + share * (factor**2 - 1))
    return general(
        work, lambda rng, size: np.where(rng.random(size) < share, factor * usual, usual), second_moment, utilization
    )


def cold_cache(keys, skew, size, requests):
    """Return the mean latency of a cache before a database, by Che's approximation, and a function that runs them."""
    popularity = np.arange(1.0, keys + 1) ** -skew
    popularity /= popularity.sum()
    low, high = 1.0, 1e12
    for _ in range(100):
        age = math.sqrt(low * high)
        held = 1 - np.exp(-popularity * age)
        low, high = (age, high) if held.sum() < size else (low, age)

    def run(seed):
        cache = dl.LoadBalancer(1, work="1ms", hit_work="1ms", workers=50, cache=size, backend="db")
        database = dl.LoadBalancer(1, work=dl.Exponential(MEAN), workers=50)
        site = dl.System({"cache": cache, "db": database}, network=INSTANT, seed=seed, trace="off")
        load = site.workload(rate=200, reads=1, keys=dl.Zipf(keys, skew), limit=requests)
        site.run()
        return load

    return {None: 0.001 + MEAN * (1 - popularity @ held)}, run


CASES = {
    **{f"M/M/1 at {load}": partial(exponential, load) for load in (0.5, 0.8, 0.9)},
    "log-normal 1.5 at 0.7": partial(log_normal, 1.5, 0.7),
    "log-normal 1.8 at 0.4": partial(log_normal, 1.8, 0.4),
    "Pareto 2.4 at 0.6": partial(pareto, 2.4, 0.6),
    "stalls at 0.6": partial(stalls, 0.001, 200, 0.6),
    "cache, full early": partial(cold_cache, 5_000, 0.9, 300, 4_000),
    "cache, full halfway": partial(cold_cache, 5_000, 0.9, 1_000, 4_000),
    "cache, never full": partial(cold_cache, 50_000, 0.6, 20_000, 4_000),
}


def measure(load, truths):
    """Return for each statistic whether its interval is right, whether it is flagged, and its relative width."""
    steady, rows = load.latency.steady, []
    for q, truth in truths.items():
        with warnings.catch_warnings(record=True, action="always") as told:
            low, high = steady.interval(q)
        rows.append((bool(told) or low <= truth <= high, bool(told), math.nan if told else (high - low) / truth))
    return rows


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seeds", type=int, default=200)
    parser.add_argument("--first-seed", type=int, default=1_000)
    parser.add_argument("words", nargs="*")
    options = parser.parse_args()
    print(f"{'':22}{'remarks':>8}" + "".join(f"{name + ': right':>14}{'flagged':>8}{'width':>7}" for name in QUANTILES))
    for name, case in CASES.items():
        if options.words and not any(word in name for word in options.words):
            continue
        (truths, run), rows, remarks = case(), [], []
        for seed in range(options.first_seed, options.first_seed + options.seeds):
            load = run(seed)
            rows.append(measure(load, truths))
            remarks.append("steady" in str(load.summary()).lower())
        line = f"{name:22}{np.mean(remarks):>8.1%}"
        for right, flagged, widths in np.transpose(rows, (1, 2, 0)):
            width = math.nan if flagged.all() else np.nanmedian(widths)
            line += f"{right.mean():>14.1%}{flagged.mean():>8.1%}{width:>7.2f}"
        print(line, flush=True)


if __name__ == "__main__":
    main()
