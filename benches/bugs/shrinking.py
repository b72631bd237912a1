"""Print the number of steps in the story of each bug's first failure, after shrinking."""

import statistics
import time

import harness
from bugs_given import BUGS

import distlab as dl


def first_failure(node):
    options = {"check": harness.check_of(node), "invariants": harness.safety_of(node)}
    found = dl.swarm(lambda seed: harness.for_swarm(node, seed), None, time_limit="15s", max_failures=1, **options)
    return found.failures[0] if found.failures else None


def main():
    counts = []
    for bug in BUGS:
        if (failure := first_failure(bug.node)) is None:
            print(f"{bug.name:24} not found")
            continue
        began = time.process_time()
        story = failure.shrink(time_limit="60s").story()
        counts.append(len(story) + story.earlier)
        print(f"{bug.name:24} {counts[-1]:4} steps {time.process_time() - began:6.1f} CPU-s", flush=True)
    print(f"{'median':24} {statistics.median(counts):4} steps")


if __name__ == "__main__":
    main()
