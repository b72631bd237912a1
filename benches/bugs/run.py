"""Measure the CPU time that each of distlab's searches needs to find each bug.

    run.py [--seconds N] [--methods swarm,plain,grader] [--seed N] [BUG...]

A cell is the CPU time to the first violation, "-" if there was none within the limit, "passes" if the search ended by
itself without one, and "n/a" if the method does not apply. BUG is a name, "given", "held", or "correct" for the
protocols without bugs, in which nothing may be found. Needs Linux or macOS, and pytest for the grader.
"""

import argparse
import importlib
import json
import os
import shutil
import signal
import sys
import tempfile
import time
import warnings
from pathlib import Path

import harness
import protocols
from harness import Bug

import distlab as dl

HERE = Path(__file__).resolve().parent
VIOLATIONS = (dl.InvariantViolation, dl.ConsistencyViolation)


def script(bug, seed, report):
    """The directed script must fail with the bug, and pass without it."""
    if bug.script is None:
        return report("n/a")
    try:
        bug.script(bug.correct)
    except VIOLATIONS as error:
        return report("error", f"the correct protocol fails: {error}")
    try:
        bug.script(bug.node)
    except VIOLATIONS as error:
        return report("found", str(error).partition("\n")[0])
    report("passes")


def swarm(bug, seed, report, ready_made=True):
    def make(it):
        report.progress = f"{it - first + 1} runs"
        return harness.for_swarm(bug.node, it)

    first = seed * 1_000_000
    options = {"check": harness.check_of(bug.node), "invariants": harness.safety_of(bug.node) if ready_made else True}
    found = dl.swarm(make, runs=1_000_000, seed=first, max_failures=1, **options)
    broken, detail = found.failures[0].broken, found.failures[0].detail
    report("error" if broken.endswith("Error") else "found", f"{broken}: {detail}")


def plain(bug, seed, report):
    """A swarm without the ready-made properties."""
    swarm(bug, seed, report, ready_made=False)


def explore(bug, seed, report, /, **strategy):
    if issubclass(bug.node, protocols.Lease):  # it reads the clock
        return report("n/a")
    cluster, options = harness.for_explore(bug)
    try:
        found = cluster.explore(**options, **strategy)
    except AssertionError as error:  # an invariant that fails an assertion may end the search this way
        return report("found", f"AssertionError: {error}")
    report("passes" if found.violation is None else "found", found.violation and found.violation.property)


def walks(bug, seed, report):
    explore(bug, seed, report, strategy="walks", walks=10_000_000, seed=seed)


def write_submission(bug, folder):
    for module in {"protocols", "harness", bug.node.__module__}:
        shutil.copy(HERE / f"{module}.py", folder)
    lines = f"from protocols import Acceptor, Proposer\nfrom {bug.node.__module__} import {bug.node.__name__} as Node\n"
    if bug.is_paxos:
        lines += f"{'Acceptor' if issubclass(bug.node, protocols.Acceptor) else 'Proposer'} = Node\n"
    else:
        lines += "class Server(Node):\n    def status(self):\n        return super().status() | {'log': self.log}\n"
    Path(folder, "solution.py").write_text(lines)


def grader(bug, seed, report):
    """The tests that `distlab grade` runs, in their order, up to the first failure and without shrinking."""
    if bug.assignment is None:
        return report("n/a")
    import pytest

    class FirstFailure:
        @pytest.hookimpl(tryfirst=True)
        def pytest_runtest_makereport(self, item, call):
            report.progress = item.name
            if call.excinfo is not None:
                report("found", str(call.excinfo.value).partition("\n")[0])

    shutil.copytree(Path(dl.__file__).parent / "assignments" / "handouts" / bug.assignment, report.folder / "work")
    shutil.copy(Path(dl.__file__).parent / "assignments" / "handouts" / "pytest.ini", report.folder / "work")
    os.chdir(report.folder / "work")
    write_submission(bug, ".")
    os.dup2(os.open(os.devnull, os.O_WRONLY), 1)
    status = pytest.main(["-q", f"--dl-base={seed}", "-p", "no:cacheprovider"], plugins=[FirstFailure()])
    report("passes" if status == 0 else "error", f"pytest: {status!r}")


METHODS = {it.__name__: it for it in (script, swarm, plain, explore, walks, grader)}


def measure(method, bug, seed, seconds):
    """Run a method in a child process, which ends at its first report or at the limit of CPU time."""
    with tempfile.TemporaryDirectory() as folder:
        sys.stdout.flush()
        if (child := os.fork()) == 0:

            def report(outcome, detail=None):
                result = {"outcome": outcome, "cpu": time.process_time(), "progress": report.progress, "detail": detail}
                os.write(output, json.dumps(result).encode())
                os._exit(0)

            report.progress, report.folder = None, Path(folder)
            output = os.open(Path(folder, "result"), os.O_WRONLY | os.O_CREAT)
            signal.signal(signal.SIGPROF, lambda *_: time.process_time() >= seconds and report("missed"))
            signal.setitimer(signal.ITIMER_PROF, 0.1, 0.1)
            try:
                method(bug, seed, report)
            except BaseException as error:
                report("error", repr(error))
            report("passes")
        os.waitpid(child, 0)
        return json.loads(Path(folder, "result").read_text() or '{"outcome": "error", "detail": "the process died"}')


def catalog():
    groups = {}
    for half in ("given", "held"):
        if (HERE / f"bugs_{half}.py").exists():
            groups[half] = importlib.import_module(f"bugs_{half}").BUGS
    every = [bug for bugs in groups.values() for bug in bugs]
    names = ("Raft", "Snapshots", "ReadIndex", "Lease", "Membership", "Proposer")
    groups["correct"] = [
        Bug(f"correct {it}", getattr(protocols, it), None, 5 if it == "Membership" else 3, it == "ReadIndex")
        for it in names
    ]
    return every, groups | {bug.name: [bug] for bug in [*every, *groups["correct"]]}


def main():
    warnings.simplefilter("ignore", dl.VacuousWarning)
    every, groups = catalog()
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("bugs", nargs="*", metavar="BUG")
    parser.add_argument("--seconds", type=float, default=15, help="the limit of CPU time for each cell")
    parser.add_argument("--methods", default="swarm,plain,grader", help=f"some of {','.join(METHODS)}")
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--json", help="a file to which a line is appended for each cell")
    options = parser.parse_args()
    methods = options.methods.split(",")
    if unknown := [it for it in options.bugs if it not in groups] + [it for it in methods if it not in METHODS]:
        parser.error(f"unknown: {', '.join(unknown)}")
    bugs = [bug for name in options.bugs for bug in groups[name]] or every
    counts, wrong = {it: [0, 0] for it in methods}, False
    print(f"{'bug':34}" + "".join(f"{it:>11}" for it in methods))
    for bug in bugs:
        print(f"{bug.name:34}", end="")
        for name in methods:
            it = measure(METHODS[name], bug, options.seed, options.seconds)
            counts[name][0] += it["outcome"] == "found"
            counts[name][1] += it["outcome"] != "n/a"
            wrong |= it["outcome"] == "error" or (it["outcome"] == "found" and bug.script is None)
            cell = f"{it['cpu']:.2f}" if it["outcome"] == "found" else it["outcome"].replace("missed", "-")
            print(f"{cell:>11}", end="")
            if it["outcome"] == "error":
                print(f"\n{bug.name}, {name}: {it['detail']}", file=sys.stderr)
            if options.json:
                with open(options.json, "a") as file:
                    row = {"bug": bug.name, "method": name, "seed": options.seed, "limit": options.seconds}
                    print(json.dumps(row | it), file=file)
        print()
    print(f"{'found':34}" + "".join(f"{f'{found} of {tried}':>11}" for found, tried in counts.values()))
    return int(wrong)


if __name__ == "__main__":
    sys.exit(main())
