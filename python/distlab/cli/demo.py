"""``distlab demo`` runs a Raft cluster under faults, checks it at every step, and writes a report and plots."""

from __future__ import annotations

import argparse
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import numpy as np

import distlab as dl

from .._compat._saved import replacing
from ..plot.common._style import duration

CRASH, PARTITION, POWER_FAILURE, END = 4.0, 9.0, 15.0, 20.0
"""The times of the three faults and of the end of the workload, in seconds of simulated time."""

FAULT_SECONDS = 3.0
"""The duration of the leader's crash and of the partition, in seconds."""


def experiment(seed: int, *, loss: float = 0.01, start: float = 0.0) -> tuple[dl.Raft, dl.Load]:
    """Run five Raft servers under load with three kinds of faults, and check all invariants after every step.

    The network loses the share ``loss`` of all messages, and the workload starts at ``start`` seconds.

    Examples
    --------
    >>> from distlab.cli.demo import experiment
    >>> raft, load = experiment(seed=1)
    >>> raft.now, load.counts()["fail"], hex(raft.fingerprint)
    (21.0, 0, '0xdf23b72356235d69')
    """
    raft = dl.Raft(
        nodes=5,
        seed=seed,
        network=dl.Network(latency=dl.LogNormal("1ms", sigma=0.5), loss=loss),
        disk=dl.Disk(sync=("1ms", "3ms")),
        check_invariants=True,
        trace="full",
    )
    load = raft.workload(clients=8, rate=400, keys=dl.Zipf(100), reads=0.5, start=start, until=END)
    raft.run(until=CRASH)
    leader = _leader(raft)
    raft.crash(leader).at(CRASH + FAULT_SECONDS).recover(leader)
    raft.run(until=PARTITION)
    minority = [_leader(raft)]
    minority += [name for name in raft.nodes if name not in minority][:1]
    raft.partition(minority, [name for name in raft.nodes if name not in minority])
    raft.at(PARTITION + FAULT_SECONDS).heal()
    raft.run(until=POWER_FAILURE)
    for name in raft.nodes:
        raft.crash(name).at(POWER_FAILURE + 1).recover(name)
    raft.run(until=END + 1)
    return raft, load


def _leader(raft: dl.Raft) -> str:
    """Run until there is a leader, and return its name."""
    raft.run_until(raft.has_leader)
    assert raft.leader is not None
    return raft.leader


def report(raft: dl.Raft, load: dl.Load) -> str:
    """Return a short report of the faults, the failover times, the outages and the latencies."""
    lines = [
        f"Raft: 5 servers, 8 clients, 400 operations per second, {raft.now:g} s simulated, seed {raft.seed}",
        "",
    ]
    faults = (
        (CRASH, f"the leader crashes and is down for {FAULT_SECONDS:g} s"),
        (PARTITION, f"the leader and one follower are partitioned from the majority for {FAULT_SECONDS:g} s"),
        (POWER_FAILURE, "all servers lose power for 1 s, and unsynced writes are lost"),
    )
    for at, description in faults:
        when, leader, term = _next_leader(raft, at)
        outage = _longest_outage(load, at, at + FAULT_SECONDS)
        lines.append(f"{at:5.1f} s  {description}")
        lines.append(f"         {leader} is elected in term {term} after {duration(when - at)};")
        lines[-1] += f" longest outage {duration(outage)}"
    counts, metrics = load.counts(), raft.metrics
    if metrics["lost"]:
        lines.append(f" always  the network loses messages at random: {metrics['lost'] / metrics['sent']:.1%} of them")
    p50, p99, p999 = map(duration, load.latency.quantile([0.5, 0.99, 0.999]).tolist())
    lines += [
        "",
        f"operations   {counts['ok']:,} succeeded, {counts['fail']:,} failed, {counts['info']:,} with unknown outcome",
        f"latency      p50 {p50}, p99 {p99}, p99.9 {p999}",
        f"messages     {metrics['sent']:,} sent, {metrics['lost']:,} lost, {metrics['cut']:,} dropped by the partition",
        f"invariants   checked after each of {metrics['events']:,} steps: no violation",
        f"consistency  {_consistency(raft)}",
        f"fingerprint  {raft.fingerprint:#018x}",
    ]
    return "\n".join(lines)


def _consistency(raft: dl.Raft) -> str:
    verdict = raft.history.check("linearizable")
    if verdict.ok is None:
        return f"no verdict: {verdict._doubt}"
    return "the history is linearizable" if verdict.ok else f"the history is not linearizable: {verdict.reason}"


def _next_leader(raft: dl.Raft, at: float) -> tuple[float, str, int]:
    """Return the time, the node and the term of the first election that is won after ``at``."""
    roles = dl.plot.role_changes(raft.trace)
    i = int(np.flatnonzero((roles["time"] > at) & (roles["role"] == "leader"))[0])
    return float(roles["time"][i]), str(roles["names"][roles["node"][i]]), int(roles["term"][i])


def _longest_outage(load: dl.Load, begin: float, end: float) -> float:
    """Return the longest interval between ``begin`` and ``end`` in which no request succeeded, in seconds."""
    responses = load.columns["completed"][load.status == 0]
    inside = responses[(responses > begin) & (responses < end)]
    return float(np.diff(np.concatenate([[begin], np.sort(inside), [end]])).max())


def _emat_plot(seed: int) -> Any:
    """Plot the effective memory access time against the TLB hit rate, by formula and for simulated MMUs."""
    addresses = dl.memory.generators.zipf(20_000, pages=1_000, seed=seed) << 12
    replays = [
        dl.memory.Mmu(geometry, tlb=dl.memory.Tlb(entries, 4), t=5, m=100).replay(addresses)
        for geometry in ("32-bit-two-level", "sv39", "x86-64")
        for entries in (8, 32, 128, 512, 2048)
    ]
    title = "Virtual memory: TLBs with 8 to 2,048 entries"
    return dl.memory.emat.plot(against="h", t=5, m=100, n=[2, 3, 4], simulated=replays, title=title)


def _load_balancing_plot(seed: int) -> Any:
    """Plot the mean latency of five balancing policies against the load, with the formulas of queueing theory."""
    ax = dl.compare_policies(utilization=[0.2, 0.45, 0.65, 0.8], requests=10_000, seed=seed).plot()
    ax.set_title("Load balancing: 10 servers, 10 ms of work per request")
    return ax


def draw(raft: dl.Raft, load: dl.Load, out: Path) -> list[Path]:
    """Write the plots into a folder, and return their paths."""
    faults = dl.plot.fault_intervals(raft.trace, until=raft.now)
    elected = _next_leader(raft, CRASH)[0]
    plots: dict[str, Any] = {
        "timeline": dl.plot.timeline(dl.plot.role_changes(raft.trace), faults=faults, until=raft.now, seed=raft.seed),
        "latency": dl.plot.latency_series(load, faults=faults, seed=raft.seed),
        "latency_cdf": dl.plot.latency_cdf(load, by="kind", scale="logit", seed=raft.seed),
        "throughput": dl.plot.throughput(load, faults=faults, seed=raft.seed),
        "election": dl.plot.spacetime(raft.trace, (elected - 0.012, elected + 0.006), nodes=raft.nodes, seed=raft.seed),
        "emat": _emat_plot(raft.seed),
        "load_balancing": _load_balancing_plot(raft.seed),
    }
    out.mkdir(parents=True, exist_ok=True)
    paths = [out / f"{name}.png" for name in plots]
    for path, ax in zip(paths, plots.values(), strict=True):
        with replacing(path) as draft:
            ax.figure.figure.savefig(draft, format="png", dpi=150)
    return paths


def main(arguments: Sequence[str]) -> int:
    """Run the experiment, print the report and write the plots. Return the exit status."""
    parser = argparse.ArgumentParser(
        prog="distlab demo",
        description="Run a Raft cluster under faults, check it at every step, and write a report and plots.",
    )
    parser.add_argument("--seed", type=int, default=7, help="seed of the random number generators (default: 7)")
    parser.add_argument("--out", type=Path, default=Path("out"), help="folder for the plots (default: out)")
    options = parser.parse_args(arguments)
    began = time.perf_counter()
    # Retries after lost messages, and the first election, would look like further faults in the plots.
    raft, load = experiment(options.seed, loss=0.0, start=1.0)
    took = time.perf_counter() - began
    print(report(raft, load))
    print(f"\nsimulated in {took:.2f} s of real time; plots:")
    try:
        print(*(f"  {path}" for path in draw(raft, load, options.out)), sep="\n")
    except dl.plot.MissingExtra as missing:
        print(f"  {missing}")
    return 0
