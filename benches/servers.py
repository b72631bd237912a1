"""Measure real servers on hosts: whether their runs repeat, the speed of etcd, and the search for its issue 14370.

    python benches/servers.py --repeats 100
    python benches/servers.py --only repeats --servers nats

It needs `make servers`. CPU time includes the servers, the tracers, the simulator and the clients.
"""

import argparse
import importlib
import os
import shutil
import statistics
import sys
import tempfile
import time
from pathlib import Path

import etcd_peer

import distlab as dl

sys.path += [str(Path(__file__).resolve().parent.parent / folder) for folder in ("tests/python", "examples/servers")]

import etcd_cluster
from support.server_runs import single_etcd_member, three_etcd_members, under_faults
from support.servers import add_to_path

SERVERS = ["etcd", "redis", "nats", "postgres"]
MEASURES = ["repeats", "speed", "search"]
LOAD_START_S, LOAD_END_S, REQUESTS_PER_S = 5, 60, 10


def cpu_seconds() -> float:
    """Return the CPU time of this process and of its terminated children."""
    return sum(os.times()[:4])


def measure_repeats(server: str, repeats: int, seed: int) -> bool:
    """Repeat a run with ``again()``, which compares packets, bytes and logs. Return whether all were equal."""
    hosts, load = under_faults(importlib.import_module(f"{server}_cluster"), seed)
    equal, began = 0, time.perf_counter()
    with hosts:
        for _ in range(repeats):
            try:
                hosts.again(trace="summary").close()
                equal += 1
            except dl.ParameterError as difference:
                print(difference)
    each = (time.perf_counter() - began) / repeats
    print(f"{server}: {equal} of {repeats} repeats are equal; {each:.1f} real s for {hosts.now:g} s; {load.counts()}")
    return equal == repeats


def simulated_speed(seed: int) -> float:
    """Return the simulated seconds per CPU-second of three etcd members, with their start."""
    began = cpu_seconds()
    with three_etcd_members(seed) as hosts:
        load = hosts.run(until=LOAD_START_S).workload(clients=3, keys=1, reads=0.5, rate=REQUESTS_PER_S)
        hosts.run(until=LOAD_END_S)
    assert load.counts()["ok"] > 0.8 * REQUESTS_PER_S * (LOAD_END_S - LOAD_START_S), load.counts()
    return LOAD_END_S / (cpu_seconds() - began)


def real_speed() -> float:
    """Return the real seconds per CPU-second of untraced members on loopback. All requests go to the leader."""
    began, start = cpu_seconds(), time.monotonic()
    with tempfile.TemporaryDirectory() as folder, etcd_peer.cluster(shutil.which("etcd"), Path(folder)) as (_, port):
        client = etcd_cluster.Client(etcd_peer.HOST, port)
        for tick in range(LOAD_START_S * REQUESTS_PER_S, LOAD_END_S * REQUESTS_PER_S):
            time.sleep(max(0, start + tick / REQUESTS_PER_S - time.monotonic()))
            if tick % 2:
                client.read("key")
            else:
                client.write("key", tick)
    return (time.monotonic() - start) / (cpu_seconds() - began)


def measure_speed(samples: int) -> None:
    speeds = sorted(simulated_speed(seed) for seed in range(1, samples + 1))
    spread = f"median of {samples}, from {speeds[0]:.1f} to {speeds[-1]:.1f}"
    print(f"etcd on hosts: {statistics.median(speeds):.1f} simulated seconds per CPU-second ({spread})")
    print(f"etcd on loopback: {real_speed():.1f} real seconds per CPU-second (one run)")


def measure_search(samples: int) -> None:
    """Search from several first seeds, since a single count is mostly chance."""
    for first_seed in range(0, 100 * samples, 100):
        began = cpu_seconds()
        found = dl.swarm(single_etcd_member, runs=50, seed=first_seed, until="5s", max_failures=1)
        results = [f"run {failure.seed - first_seed + 1} violates {failure.broken!r}" for failure in found.failures]
        result = results[0] if results else f"NOT FOUND in {found.runs} runs"
        print(f"etcd issue 14370 from seed {first_seed}: {result}, after {cpu_seconds() - began:.0f} CPU-s")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", nargs="+", choices=MEASURES, default=MEASURES)
    parser.add_argument("--servers", nargs="+", choices=SERVERS, default=SERVERS, help="the servers to repeat")
    parser.add_argument("--repeats", type=int, default=10, help="the repeats of each server's run")
    parser.add_argument("--seed", type=int, default=1, help="the seed of the repeated runs")
    parser.add_argument("--samples", type=int, default=5, help="the runs for the speed, and the searches")
    options = parser.parse_args()
    if min(options.repeats, options.samples) < 1:
        parser.error(f"--repeats {options.repeats} --samples {options.samples}: expected at least 1 for both")
    add_to_path()
    sys.stdout.reconfigure(line_buffering=True)
    servers = options.servers if "repeats" in options.only else []
    repeated = [measure_repeats(server, options.repeats, options.seed) for server in servers]
    if "speed" in options.only:
        measure_speed(options.samples)
    if "search" in options.only:
        measure_search(options.samples)
    return int(not all(repeated))


if __name__ == "__main__":
    sys.exit(main())
