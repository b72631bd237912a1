"""Measure a live three-node Raft beside a three-node etcd on loopback, and beside its calibrated simulation.

    python benches/live.py                         # about a minute
    python benches/live.py --runs 1 --seconds 0.5  # a quick look

All clients are closed loops of synced 64-byte puts on 100 keys.

Each row gives the median and the range of its runs, and the median ratio to etcd in the same run. It needs Linux, an
idle machine, and ``etcd`` on the PATH. ``TMPDIR`` selects the disk.
"""

import argparse
import itertools
import os
import shutil
import subprocess
import sys
import tempfile
import time
from functools import partial
from pathlib import Path
from statistics import median

import etcd_peer

import distlab as dl

KEYS = [f"k{i}" for i in range(100)]
VALUE = "v" * 64
CLIENTS = 64
ROWS = {  # the number format and the description
    "rate": ("{:,.0f}", "puts per second, 64 clients"),
    "server_cpu": ("{:,.1f}", "servers' CPU time per put in microseconds, 64 clients"),
    "client_cpu": ("{:,.1f}", "clients' CPU time per put in microseconds, 64 clients"),
    "client_share": ("{:.0%}", "clients' share of one core, 64 clients"),
    "latency": ("{:,.0f}", "median latency in microseconds, 1 client"),
    "simulated": ("{:.2f}x", "calibrated simulation against measured median latency, 1 client"),
}


def cpu_seconds(pids):
    """Return the user and system time of all threads of the processes."""
    rows = [Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split() for pid in pids]
    return sum(int(row[11]) + int(row[12]) for row in rows) / os.sysconf("SC_CLK_TCK")


def one_client(puts, seconds):
    """Return the row of one client, after a warm-up. ``puts(clients, seconds)`` returns latencies."""
    puts(1, seconds / 10)
    return {"latency": 1e6 * median(puts(1, seconds / 2))}


def many_clients(puts, seconds, pids):
    """Return the rows of 64 clients, after a warm-up."""
    puts(CLIENTS, seconds / 5)
    clocks = (time.perf_counter, time.process_time, partial(cpu_seconds, pids))
    began = [clock() for clock in clocks]
    count = len(puts(CLIENTS, seconds))
    wall, clients, servers = (clock() - start for clock, start in zip(clocks, began, strict=True))
    return {
        "rate": count / wall,
        "server_cpu": 1e6 * servers / count,
        "client_cpu": 1e6 * clients / count,
        "client_share": clients / wall,
    }


def workload_puts(raft, clients, seconds):
    """Run a workload of puts, and return the latencies of those that have succeeded at its end."""
    names = [raft.client(f"w{i}").name for i in range(clients)]
    load = raft.load(dl.Workload(names, reads=0, keys=len(KEYS), value_size=len(VALUE), until=raft.now + seconds))
    raft.run_for(seconds)
    return load.latency.only("ok").values


def measure_etcd(program, folder, seconds):
    with etcd_peer.cluster(program, folder) as (pids, port):
        puts = partial(etcd_peer.puts, port, KEYS, VALUE)
        return one_client(puts, seconds) | many_clients(puts, seconds, pids)


def ready(raft):
    """Wait for a leader, and return the process ids of the servers."""
    if not raft.run_until(raft.has_leader, timeout="30s"):
        sys.exit("Raft elected no leader")
    return [raft.process(node)["pid"] for node in raft.nodes]


def measure_raft(folder, seconds):
    with dl.Raft(3).live(folder / "workload") as raft:
        pids, puts = ready(raft), partial(workload_puts, raft)
        rows = one_client(puts, seconds)
        fitted = raft.calibrate()  # now, because batching under load lowers the CPU time of an input
        rows |= many_clients(puts, seconds, pids)
    simulated = one_client(partial(workload_puts, dl.Raft(3, **fitted).run_for("2s")), seconds)
    return rows | {"simulated": simulated["latency"] / rows["latency"]}


def report(results):
    for row, (form, description) in ROWS.items():
        print(description)
        found = {system: [run[row] for run in runs] for system, runs in results.items() if row in runs[0]}
        for system, values in found.items():
            middle, low, high = (form.format(it(values)) for it in (median, min, max))
            line = f"  {system:<28}{middle:>9}  ({low} to {high} in {len(values)} runs)"
            if system != "etcd" and "etcd" in found:
                line += f"  {median(a / b for a, b in zip(values, found['etcd'], strict=True)):.3g}x etcd"
            print(line)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--runs", type=int, default=5, help="the number of runs, each with new clusters")
    parser.add_argument("--seconds", type=float, default=2.0, help="the duration of a measurement with 64 clients")
    options = parser.parse_args()
    if options.runs < 1 or not options.seconds >= 0.5:
        parser.error(f"expected at least 1 run and 0.5 seconds, got {options.runs} and {options.seconds}")
    if sys.platform != "linux":
        print("not measured: the CPU times of servers need Linux")
        return
    systems = {"Raft": measure_raft}
    if etcd := shutil.which("etcd"):
        print(subprocess.check_output([etcd, "--version"], text=True).splitlines()[0], flush=True)
        systems = {"etcd": partial(measure_etcd, etcd)} | systems
    else:
        print("etcd is not measured: it is not installed", flush=True)
    results = {system: [] for system in systems}
    for _, (system, measure) in itertools.product(range(options.runs), systems.items()):
        with tempfile.TemporaryDirectory() as folder:
            results[system].append(measure(Path(folder), options.seconds))
    report(results)


if __name__ == "__main__":
    main()
