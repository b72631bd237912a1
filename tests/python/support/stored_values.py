"""Code that the files in ``tests/cases/saves/renamed`` name. Version 0.8.0 has written them by running this module, so do not edit it.

It ran in that folder, as ``python -c "from support.stored_values import write; write()"``.
"""

import dataclasses
import pickle
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import distlab as dl


class Patient(dl.Timeout):
    """A user's subclass."""


@dataclasses.dataclass
class Timeout:
    """A user's class with the name of one of distlab's, and a field that distlab's has lost."""

    every: int


def detectors():
    return [
        dl.PerfectDetector("7ms"),
        dl.Timeout("80ms", heartbeat="11ms"),
        dl.Phi(5.0, heartbeat="2s", min_deviation="30ms"),
    ]


class Keeper(dl.Node):
    """Holds detectors in its state, and in a message that is in flight for a second."""

    def on_start(self, cx):
        self.kept, self.received, self.own = detectors(), None, Timeout(3)
        cx.send("n0", detectors())

    def on_message(self, cx, src, message):
        self.received = message


def values():
    return [*detectors(), dl.PerfectDetector, [dl.Phi()], dl.Quorum(3, r=1, w=1), dl.plot.role_changes, dl.Raft]


def describe(value, seed):
    return seed


def with_values(seed, values):
    return seed


def sweeps(old=None):
    """Return the experiment and the grid of each file. ``old`` has other names for parameters."""

    def named(**options):
        return {(old or {}).get(name, name): value for name, value in options.items()}

    volumes = partial(dl.chain_throughput, **named(timeout="2s"), volumes=20, until="2min")
    return {
        "grid": (describe, {"value": values()}),
        "captured": (partial(with_values, values=values()), {}),
        "built-in": (dl.election_times, named(nodes=[3, 5])),
        "built-in-with-options": (
            partial(dl.election_times, count=2, **named(nodes=3)),
            {"timeout": [("50ms", "90ms")]},
        ),
        "two-old-names": (volumes, named(nodes=[6])),
    }


def write():
    cluster = dl.Cluster.of([Keeper(), Keeper()], network=dl.Network("1s")).run_for("0.5s")
    cluster.save("keepers.distlab")
    coverage = dl.swarm(lambda seed: dl.Raft(3, seed=seed), 1, executor=ThreadPoolExecutor(1)).coverage
    nested = dl.NodeSummary(facts={"detectors": detectors()})
    pickled = [*detectors(), Patient("80ms", heartbeat="11ms"), nested, dl.PerfectDetector, coverage, cluster]
    Path("values.pickle").write_bytes(pickle.dumps(pickled))
    for name, (experiment, grid) in sweeps({"nodes": "servers", "timeout": "patience"}).items():
        executor = None if hasattr(experiment, "of_seeds") else ThreadPoolExecutor(1)
        assert not dl.sweep(experiment, grid, seeds=2, keep=f"{name}.jsonl", executor=executor).errors
