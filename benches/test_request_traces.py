"""Lines per second when a trace is read from a log.

``python benches/test_request_traces.py LINES [FORMAT]`` reads one file, and also shows the peak memory.
For nginx it then compares the CPU time with that of polars.
"""

import random
import statistics
import sys
import tempfile
import time
from datetime import UTC, datetime, timedelta
from pathlib import Path

import numpy as np
import pytest

import distlab as dl

LINES, RATE, URLS = 1_000_000, 200, 100_000
AGENT = "Mozilla/5.0 (X11; Linux x86_64; rv:125.0) Gecko/20100101 Firefox/125.0"
LOG_FORMAT = (
    '$remote_addr - $remote_user [$time_local] "$request" $status $body_bytes_sent "$http_referer" "$http_user_agent" '
    "$request_time"
)
FORMATS = {
    "nginx": '192.0.2.7 - - [{local}] "{method} {url} HTTP/1.1" 200 5120 "-" "{agent}" {seconds:.3f}\n',
    "envoy": '[{iso}] "{method} {url} HTTP/2" 200 - 0 5120 {ms} {ms} "192.0.2.7" "{agent}" "cc21" "shop" "-"\n',
    "json": '{{"time":"{iso}","request":{{"method":"{method}","uri":"{url}"}},"agent":"{agent}","duration_ms":{ms}}}\n',
    "csv": "{iso},{method},{url},{ms}\n",
}


def write_log(path, name, lines):
    rng, start, requests = random.Random(1), datetime(2024, 5, 1, tzinfo=UTC), []
    for url in range(URLS):  # "@" stands for the second
        ms, method = rng.randrange(1, 50), rng.choice(("GET", "GET", "POST"))
        request = {"method": method, "url": f"/items/{url}", "ms": ms, "seconds": ms / 1000, "agent": AGENT}
        requests.append(FORMATS[name].format(local="@", iso=f"@.{rng.randrange(1000):03}Z", **request))
    with path.open("w", encoding="ascii") as file:
        file.write("time,method,url,duration_ms\n" if name == "csv" else "")
        for second in range(lines // RATE):
            at = (start + timedelta(seconds=second)).strftime("%d/%b/%Y:%T %z" if name == "nginx" else "%FT%T")
            file.write("".join(rng.choices(requests, k=RATE)).replace("@", at))


@pytest.mark.parametrize("name", FORMATS)
def test_read(name, benchmark, rate, tmp_path):
    write_log(path := tmp_path / "access.log", name, LINES)
    trace = benchmark.pedantic(dl.RequestTrace.read, (path,), rounds=3)
    assert len(trace) == len(trace.costs) == LINES
    rate(LINES)


def read_with_polars(path):
    """Read time, URL and cost with the CSV reader, which skips the other fields and is faster than a regex."""
    import polars as pl  # only now, so that it does not count towards the peak memory

    names = ["address", "identity", "user", "time", "zone", "request", "status", "bytes", "referer", "agent", "cost"]
    schema = dict.fromkeys(names, pl.String) | {"cost": pl.Float64}
    return (
        pl.scan_csv(path, separator=" ", has_header=False, schema=schema)
        .select(
            (pl.col("time") + pl.col("zone")).str.to_datetime("[%d/%b/%Y:%H:%M:%S%z]"),
            pl.col("request").str.split_exact(" ", 1).struct[1].alias("url"),
            "cost",
        )
        .collect()
    )


def cpu_seconds_beside_polars(path, rounds=7):
    """Return the median CPU time of each reader, over all its threads. They take turns."""
    readers = {
        "polars": read_with_polars,
        "detected": dl.RequestTrace.read,
        "log_format": lambda path: dl.RequestTrace.read(path, log_format=LOG_FORMAT),
    }
    frame, detected, given = (read(path) for read in readers.values())
    assert detected == given
    assert set(frame["url"]) == set(given.keys)
    assert np.isclose(frame["cost"].sum(), given.costs.sum())
    seconds = {name: [] for name in readers}
    for _ in range(rounds):
        for name, read in readers.items():
            began = time.process_time()
            read(path)
            seconds[name].append(time.process_time() - began)
    return {name: statistics.median(times) for name, times in seconds.items()}


def test_nginx_beside_polars(benchmark, tmp_path):
    write_log(path := tmp_path / "access.log", "nginx", LINES)
    medians = benchmark.pedantic(cpu_seconds_beside_polars, (path,), rounds=1)
    benchmark.extra_info.update({f"{name}, CPU seconds": round(median, 3) for name, median in medians.items()})


if __name__ == "__main__":
    import resource

    with tempfile.TemporaryDirectory() as folder:
        write_log(log := Path(folder, "access.log"), sys.argv[2] if sys.argv[2:] else "nginx", int(sys.argv[1]))
        began = time.process_time()
        print(dl.RequestTrace.read(log))
        seconds, peak = time.process_time() - began, resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1e3
        print(f"{log.stat().st_size / 1e6:,.0f} MB in {seconds:.1f} s of CPU time; peak memory {peak:,.0f} MB")
        medians = cpu_seconds_beside_polars(log) if sys.argv[2:] in ([], ["nginx"]) else {}
        for name, median in medians.items():
            print(f"{name}: {median:.3f} s of CPU time, {median / medians['polars']:.2f} times polars")
