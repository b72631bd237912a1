"""Times the builds of a commit from a fresh clone, and lists the crates that take longest to compile.

    python benches/build_times.py [--commit REV] [--crates N] [ROW ...]

The rows are `demo` (make demo), `test` (make demo, then make test), `pip` (pip install .) and `ci` (.ci/run). Each is
measured in one piece. Downloads come from the caches of Cargo and pip if they are there.
"""

from __future__ import annotations

import argparse
import os
import resource
import subprocess
import sys
import tempfile
import time
from collections import Counter
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent

ROWS = {
    "demo": [["make", "demo"]],
    "test": [["make", "demo"], ["make", "test"]],
    "pip": [[sys.executable, "-m", "venv", ".env"], [".env/bin/pip", "install", "."]],
    "ci": [["sh", ".ci/run"]],
}

WRAPPER = """#!/bin/bash
# Runs the compiler, and appends the crate's name and the CPU seconds to a file.
name=other kind=
for argument; do
  [ "$previous" = --crate-name ] && name=$argument
  [ "$argument" = --test ] && kind=' (tests)'
  [[ $argument = */clippy-driver ]] && name=clippy && break
  previous=$argument
done
LC_NUMERIC=C TIMEFORMAT="%U %S $name$kind"
{ time "$@" 2>&200; } 200>&2 2>>"$0.log"
"""


def cpu_seconds() -> float:
    """Return the user and system time of all child processes that have ended."""
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def crate_seconds(log: Path) -> Counter[str]:
    """Return the CPU seconds of the compiler by crate."""
    seconds: Counter[str] = Counter()
    for line in log.read_text(encoding="utf-8").splitlines():
        user, system, name = line.split(" ", 2)
        seconds.update({name: float(user) + float(system)})
    return seconds


def measure(row: str, commit: str, crates: int) -> int:
    """Run the commands of a row in a fresh clone, and print the times so far after each. Return the exit status."""
    with tempfile.TemporaryDirectory() as scratch:
        clone, wrapper, output = (Path(scratch, name) for name in ("distlab", "rustc", "output"))
        subprocess.run(["git", "clone", "--quiet", "--no-checkout", ROOT, clone], check=True)
        subprocess.run(["git", "checkout", "--quiet", commit], cwd=clone, check=True)
        wrapper.write_text(WRAPPER, encoding="utf-8")
        wrapper.chmod(0o755)
        environment = os.environ | {"RUSTC_WRAPPER": str(wrapper)}
        began, used = time.monotonic(), cpu_seconds()
        for command in ROWS[row]:
            with output.open("wb") as file:
                status = subprocess.run(command, cwd=clone, env=environment, stdout=file, stderr=file).returncode
            wall, cpu = time.monotonic() - began, cpu_seconds() - used
            print(f"{row}: {cpu:,.0f} CPU-s and {wall:,.0f} s of wall time after {' '.join(command)}", flush=True)
            if status:
                print(output.read_text(encoding="utf-8", errors="replace")[-20_000:], file=sys.stderr)
                print(f"{row}: this command failed with status {status}", flush=True)
                return status
        seconds = crate_seconds(wrapper.with_suffix(".log"))
    for name, spent in [*seconds.most_common(crates), ("all crates", seconds.total())]:
        print(f"  {spent:6.0f} CPU-s  {name}", flush=True)
    return 0


def main() -> int:
    """Measure the rows that the arguments name, or all of them."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("rows", nargs="*", metavar="ROW", help=f"some of {', '.join(ROWS)} (default: test, pip, ci)")
    parser.add_argument("--commit", default="HEAD", help="the commit to build (default: HEAD)")
    parser.add_argument("--crates", type=int, default=15, help="the number of crates to list (default: 15)")
    options = parser.parse_args()
    if unknown := [row for row in options.rows if row not in ROWS]:
        parser.error(f"ROW: expected some of {', '.join(ROWS)}, got {unknown[0]!r}")
    commit = subprocess.check_output(["git", "rev-parse", "--verify", options.commit], cwd=ROOT, text=True).strip()
    return max(measure(row, commit, options.crates) for row in options.rows or ("test", "pip", "ci"))


if __name__ == "__main__":
    sys.exit(main())
