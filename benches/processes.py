"""Measure ``distlab test``: the router's throughput, the speed of virtual time, and the overhead of a real test.

    python benches/processes.py                  # everything, in about two minutes
    python benches/processes.py router overhead  # some rows

Each row gives the median and the range of its runs. The row ``go`` needs the Go compiler.
"""

import argparse
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import distlab as dl
from distlab import _core

ROOT = Path(__file__).resolve().parent.parent
CASES = ROOT / "tests" / "cases" / "processes"
GO_NODE = ROOT / "examples" / "nodes" / "broadcast.go"

RING_NODE = """
import json, os, sys

def line(dest, **body):
    return json.dumps({"src": name, "dest": dest, "body": body}).encode() + b"\\n"

for text in sys.stdin.buffer:
    if b'"token"' not in text:
        message = json.loads(text)
        body = message["body"]
        if body["type"] == "init":
            name, names = body["node_id"], body["node_ids"]
            token = line(names[names.index(name) - 1], type="token", message=1234)
        os.write(1, line(message["src"], type=body["type"] + "_ok", in_reply_to=body["msg_id"]))
        if body["type"] == "init":
            continue
    os.write(1, token)
"""
"""A node that passes tokens around a ring. Each request adds a token."""


class Unavailable(Exception):
    """This machine cannot measure a row."""


def router(folder, seed):
    """Return the messages per CPU-second of this process, which has the router, with 25 tokens on 25 nodes."""
    program = folder / "ring.py"
    program.write_text(RING_NODE)
    with dl.Processes([str(program)], 25, seed=seed, network=dl.Network(latency=0)) as ring:
        for node in ring.nodes:
            ring.call(node, {"type": "start"})
        ring.run_for("100ms")
        sent, began = ring.metrics["sent"], time.process_time()
        ring.run_for("2s")
        return (ring.metrics["sent"] - sent) / (time.process_time() - began)


def wall_seconds(folder, seed, program, flags):
    """Return the wall time of a whole command, from the start of Python to the report. The test must be valid."""
    command = [sys.executable, "-m", "distlab", "test", "--bin", program, "--seed", str(seed), "--store", folder]
    began = time.perf_counter()
    done = subprocess.run([*command, *flags.split()], capture_output=True, text=True)
    if done.returncode:
        sys.exit(done.stdout + done.stderr)
    return time.perf_counter() - began


def speedup(folder, seed, program, seconds, flags):
    """Return the virtual duration of a broadcast test, with 10 s of recovery, divided by its wall time."""
    if problem := _core.Router.virtual_clock_problem():
        raise Unavailable(problem)
    flags += f" -w broadcast --clock virtual --time-limit {seconds} --recovery 10"
    return (seconds + 10) / wall_seconds(folder, seed, program, flags)


def python(folder, seed):
    return speedup(folder, seed, CASES / "broadcast.py", 60, "--node-count 5 --rate 10")


def go(folder, seed):
    if not shutil.which("go"):
        raise Unavailable("go is not installed")
    subprocess.run(["go", "build", "-o", folder / "node", GO_NODE], check=True)
    return speedup(folder, seed, folder / "node", 20, "--node-count 25 --rate 100 --latency 100")


def overhead(folder, seed):
    """Return the wall time beyond the 20 s of a test of three Raft nodes, in percent of those 20 s."""
    seconds = wall_seconds(folder, seed, CASES / "raft.py", "-w lin-kv --node-count 3 --rate 30 --time-limit 20")
    return 100 * (seconds - 20) / 20


ROWS = {  # the measurement, the number of runs, the number format and the description
    "router": (router, 5, "{:,.0f}", "messages per CPU-second of the router, 25 in flight"),
    "python": (python, 5, "{:.1f}x", "virtual against real time, 5 nodes in Python, rate 10"),
    "go": (go, 3, "{:.1f}x", "virtual against real time, 25 batching nodes in Go, rate 100"),
    "overhead": (overhead, 3, "{:.1f} %", "start and verdict, as a share of a real test of 20 s"),
}


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("rows", nargs="*", metavar="ROW", help=", ".join(ROWS))
    names = parser.parse_args().rows or list(ROWS)
    if unknown := [it for it in names if it not in ROWS]:
        parser.error(f"expected one of {', '.join(ROWS)}, got {unknown[0]!r}")
    for name in names:
        measure, runs, form, description = ROWS[name]
        try:
            with tempfile.TemporaryDirectory() as folder:
                values = [measure(Path(folder), seed) for seed in range(runs)]
        except Unavailable as reason:
            print(f"{description:<62}not measured: {reason}", flush=True)
        else:
            median, low, high = (form.format(it(values)) for it in (statistics.median, min, max))
            print(f"{description:<62}{median:>9}  ({low} to {high} in {runs} runs)", flush=True)


if __name__ == "__main__":
    main()
