"""Random options for swarm tests (many runs with random faults), so that non-default settings are tested too."""

import os
import random

import distlab as dl
from support.tiers import scaled

SCALE = float(os.environ.get("DISTLAB_SWARM_SCALE", scaled(0.3, 1)))
"""Multiplies the number of runs of each swarm, for a longer search."""


class Draw:
    """Random choices that depend only on the seed, in every version of Python."""

    def __init__(self, seed):
        self._random = random.Random(f"options {seed}")

    def of(self, *values):
        return values[int(self._random.random() * len(values))]

    def network(self, *, loss=True, duplicate=True, **fixed):
        """Draw a random network. `loss` and `duplicate` specify which faults the protocol tolerates."""
        latency = self.of(
            ("0.5ms", "1.5ms"), "1ms", ("0.1ms", "20ms"), dl.LogNormal("2ms", sigma=0.8), dl.LogNormal("2ms", sigma=1.2)
        )
        drawn = {
            "latency": latency,
            "loss": self.of(0, 0, 0.01, 0.05) * loss,
            "duplicate": self.of(0, 0, 0.05, 0.3) * duplicate,
            "fifo": self.of(False, False, True),
        }
        return dl.Network(**drawn | fixed)

    def environment(self, *, disk=True, **network):
        """Draw the options that all clusters have: network, service times, and disks if the system has any."""
        drawn = {
            "network": self.network(**network),
            "disk": dl.Disk(sync=self.of(0, "0.2ms", "5ms", ("0.1ms", "10ms"))),
            "service": self.of(None, None, "20us", ("10us", "200us")),
        }
        return drawn if disk else drawn | {"disk": None}


def survives(make, runs, **options):
    """Run a swarm and assert that it passes. The assertion message has the replay code of the first failure."""
    found = dl.swarm(make, runs=max(1, round(runs * SCALE)), **options)
    assert found.ok, f"{found!r}: {sorted({it.broken for it in found.failures})}\n{found.failures[:1]}"
    return found
