"""Measure the CPU time, summed over all workers, that distlab's searches need to find each bug.

NAME is a case, a group (given, systems, storage_tuned, storage_held, tuned, untuned, unseen, correct, harmless), "bugs"
for all groups but the last two, or a protocol such as locks for its mutants.
An outcome is "found", "doubted" if a swarm has no verdict, and has one
without the bug, "missed" within the limit, "passes" if the search ended by itself, "n/a" or "error". The exit status is
1 after a false alarm or an error. Needs Linux or macOS, psutil, and pytest for the grader.
"""

import argparse
import json
import os
import shutil
import statistics
import sys
import tempfile
from collections import Counter, defaultdict
from functools import partial
from pathlib import Path

import catalogue
import compare
import harness
import protocols
from compare import BUG_FREE
from measuring import measure

import distlab as dl

VIOLATIONS = (dl.InvariantViolation, dl.ConsistencyViolation, AssertionError)
RUNS = 1_000_000
SECONDS = {"tuned": 5, "untuned": 5, "unseen": 5, "systems": 10, "given": 15, "held": 15}
SECONDS |= {"storage_tuned": 15, "storage_held": 15, "correct": 15, "harmless": 5}
HIDDEN = ("untuned", "unseen", "storage_held")
"""The groups of which only totals are printed."""
SHOWN = ("cpu", "runs", "strategy", "broken", "steps", "shrink_cpu")


def script(case, seed, meter):
    """The directed script must fail with the bug, and pass without it."""
    if (bug := case.bug) is None or bug.script is None:
        return meter.finish("n/a")
    try:
        bug.script(bug.correct)
    except VIOLATIONS as error:
        return meter.finish("error", f"the correct protocol fails: {error}")
    try:
        bug.script(bug.node)
    except VIOLATIONS as error:
        return meter.finish("found", str(error).partition("\n")[0])
    meter.finish("passes")


def swarm(case, seed, meter, ready_made=True, shrink=None, stem=None):
    """A default swarm. It shrinks its failure for `shrink` CPU-seconds, and writes the story to files named `stem`."""
    invariants = harness.safety_of(case.node) if ready_made and case.is_consensus else True
    found = dl.swarm(case.make, RUNS, seed=seed * RUNS, check=case.check, invariants=invariants, max_failures=1)
    meter.record(outcome="found" if found.failures else "missed", cpu=meter.stop(), runs=found.runs)
    if not found.failures:
        return meter.record(doubts=found.doubts)
    failure = found.failures[0]
    meter.record(strategy=failure.strategy, broken=failure.broken, detail=failure.detail, run_seed=failure.seed)
    if shrink:
        meter.record(steps=None)  # stays if shrinking never returns
        meter.start(shrink)
        shrunk = failure.shrink()  # after Ctrl+C, it returns its best run
        meter.record(shrink_cpu=meter.stop(), is_shrunk=shrunk.is_shrunk)
        story = shrunk.story()
        meter.record(steps=len(story) + story.earlier)
        if stem:
            stem.parent.mkdir(parents=True, exist_ok=True)
            Path(f"{stem}.txt").write_text(str(shrunk), encoding="utf-8")
            shrunk.to_html(f"{stem}.html")


def plain(case, seed, meter, **shrinking):
    """A swarm without the ready-made properties."""
    swarm(case, seed, meter, ready_made=False, **shrinking)


def explore(case, seed, meter, /, **strategy):
    if not (case.bug and case.is_consensus) or issubclass(case.node, protocols.Lease):  # a lease reads the clock
        return meter.finish("n/a")
    cluster, options = harness.for_explore(case.bug)
    try:
        found = cluster.explore(**options, **strategy)
    except AssertionError as error:  # an invariant that fails an assertion may end the search this way
        return meter.finish("found", f"AssertionError: {error}")
    meter.finish("passes" if found.violation is None else "found", found.violation and found.violation.property)


def walks(case, seed, meter):
    explore(case, seed, meter, strategy="walks", walks=10_000_000, seed=seed)


def write_submission(bug, folder):
    for module in {"protocols", "harness", bug.node.__module__}:
        shutil.copy(catalogue.HERE / f"{module}.py", folder)
    lines = f"from protocols import Acceptor, Proposer\nfrom {bug.node.__module__} import {bug.node.__name__} as Node\n"
    if bug.is_paxos:
        lines += f"{'Acceptor' if issubclass(bug.node, protocols.Acceptor) else 'Proposer'} = Node\n"
    else:
        lines += "class Server(Node):\n    def status(self):\n        return super().status() | {'log': self.log}\n"
    Path(folder, "solution.py").write_text(lines)


def grader(case, seed, meter):
    """The tests that `distlab grade` runs, in their order, up to the first failure and without shrinking."""
    if (bug := case.bug) is None or bug.assignment is None:
        return meter.finish("n/a")
    import pytest

    class FirstFailure:
        @pytest.hookimpl(tryfirst=True)
        def pytest_runtest_makereport(self, item, call):
            meter.record(test=item.name)
            if call.excinfo is not None:
                meter.finish("found", str(call.excinfo.value).partition("\n")[0])

    work = Path(tempfile.gettempdir(), "work")
    shutil.copytree(Path(dl.__file__).parent / "course" / "assignments" / "handouts" / bug.assignment, work)
    shutil.copy(Path(dl.__file__).parent / "course" / "assignments" / "handouts" / "pytest.ini", work)
    os.chdir(work)
    write_submission(bug, ".")
    os.dup2(os.open(os.devnull, os.O_WRONLY), 1)
    status = pytest.main(["-q", f"--dl-base={seed}", "-p", "no:cacheprovider"], plugins=[FirstFailure()])
    meter.finish("passes" if status == 0 else "error", f"pytest: {status!r}")


METHODS = {it.__name__: it for it in (script, swarm, plain, explore, walks, grader)}


def integers(text):
    return sorted({int(part) for part in text.split(",")})


def parse(groups):
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("names", nargs="*", metavar="NAME", default=["given", "systems"])
    parser.add_argument("--seconds", type=float, help=f"the limit of CPU time for each search (default: {SECONDS})")
    parser.add_argument("--methods", default="swarm", help=f"some of {','.join(METHODS)} (default: swarm)")
    parser.add_argument("--seeds", type=integers, default=[0], help="such as 0,1,2 (default: 0)")
    parser.add_argument("--one-core", action="store_true", help="pin each search to one core (Linux)")
    parser.add_argument("--shrink", type=float, metavar="SECONDS", help="shrink each failure for at most this CPU time")
    parser.add_argument("--out", type=Path, metavar="FOLDER", help="write the story and page of each shrunk failure")
    parser.add_argument("--json", type=Path, help="append a line for each search, and skip those that the file has")
    options = parser.parse_args()
    options.methods = options.methods.split(",")
    options.names = {case for name in options.names for case in groups.get(name, [name])}
    if unknown := options.names.difference(*groups.values()) | set(options.methods).difference(METHODS):
        parser.error(f"unknown: {', '.join(sorted(unknown))}")
    if options.out and not options.shrink:
        parser.error("--out needs --shrink")
    if any(seconds is not None and not seconds > 0 for seconds in (options.seconds, options.shrink)):
        parser.error("--seconds and --shrink must be positive")
    options.controls = {}
    options.saved = compare.read(options.json) if options.json and options.json.exists() else []
    if any(row.get("build") != dl.__path__[0] for row in options.saved):
        parser.error(f"{options.json} has results of another build than {dl.__path__[0]}")
    return options


def control_of(row, controls):
    """Return the result of a row's search on the same system without the bug. `controls` caches the results."""
    name, method, seed, limit = row["bug"], row["method"], row["seed"], row["limit"]
    key = catalogue.correct_class(name), "." in name, method, seed, limit  # a mutant may have another fault model
    if key not in controls:
        controls[key] = measure(METHODS[method], name, seed, limit, row["one_core"], without_bug=True)
    return controls[key]


def row_of(group, name, method, seed, options):
    """Return the saved row of a search, or else measure and save it. An error is measured again."""
    key = {"bug": name, "group": group, "method": method, "seed": seed, "limit": options.seconds or SECONDS[group]}
    key |= {"one_core": options.one_core, "build": dl.__path__[0]} | (
        {"shrink": options.shrink} if options.shrink else {}
    )
    for row in reversed(options.saved):
        if key.items() <= row.items() and row["outcome"] != "error":
            return row
    if (search := METHODS[method]) in (swarm, plain):
        search = partial(search, shrink=options.shrink, stem=options.out and options.out / f"{name}-{method}-{seed}")
    row = key | measure(search, name, seed, key["limit"], options.one_core)
    if row.get("doubts"):
        if group not in BUG_FREE:
            row["control"] = control_of(row, options.controls)
        # A control that has failed has no "doubts", and does not show that the bug is the cause.
        if group in BUG_FREE or row["control"].get("doubts") == []:
            row["outcome"] = "doubted"
    if options.json:
        with options.json.open("a", encoding="utf-8") as file:
            print(json.dumps(row), file=file)
    return row


def rows_of(group, name, method, options):
    """Return and print a case's rows. The results of single untuned and unseen mutants are not printed."""
    rows = []
    for seed in options.seeds:
        if group not in BUG_FREE and compare.median_misses(rows, options.seeds):
            break
        rows.append(row := row_of(group, name, method, seed, options))
        if row["outcome"] == "error":
            print(f"{name}, {method}, seed {seed}: {row['detail']}", file=sys.stderr)
        elif group not in HIDDEN:
            details = " ".join(f"{field}={row[field]}" for field in SHOWN if field in row)
            print(f"{name:56} {method} seed={seed} {row['outcome']:8}{details}")
        if "control" in row and row["outcome"] != "doubted":
            print(f"{name}, seed {seed}: not counted, since without the bug: {row['control']}", file=sys.stderr)
    return rows


def counts_of(rows, seeds):
    """Return the numbers of the cases of one group by their outcome over all seeds."""
    return Counter(compare.outcomes([row for row in rows if row["outcome"] != "n/a"], seeds).values())


def summary(group, rows, seeds):
    if group in BUG_FREE:
        return compare.false_text(rows)
    text = compare.counts_text(counts_of(rows, seeds))
    if steps := [float("inf") if row["steps"] is None else row["steps"] for row in rows if "steps" in row]:
        text += f"; steps: median {statistics.median(steps):g}, longest {max(steps)}"
    return text


def main():
    groups = catalogue.groups()
    groups["bugs"] = [name for group in SECONDS if group not in BUG_FREE for name in groups.get(group, ())]
    options, wrong, totals = parse(groups), False, defaultdict(Counter)
    for group in SECONDS:
        if names := [name for name in groups.get(group, ()) if name in options.names]:
            for method in options.methods:
                rows = [row for name in names for row in rows_of(group, name, method, options)]
                print(f"{group}, {method}: {summary(group, rows, options.seeds)}")
                outcomes = {row["outcome"] for row in rows}
                wrong |= "error" in outcomes or (group in BUG_FREE and any(map(compare.is_false_alarm, rows)))
                if group not in BUG_FREE:
                    totals[method] += counts_of(rows, options.seeds)
    for method, counts in totals.items():
        print(f"total, {method}: {compare.counts_text(counts)}")
    return int(wrong)


if __name__ == "__main__":
    sys.exit(main())
