"""Experiments: runs under random faults, sweeps over parameters, and a pytest plugin."""

from .elections import election_times
from .fault_run import endure
from .promises import Promises, promises
from .scorecard import Scorecard, scorecard
from .swarm import Failure, Swarm, swarm
from .sweep import Sweep, sweep
from .volumes import Throughput, chain_throughput, unavailability_times

__all__ = [
    "Failure",
    "Promises",
    "Scorecard",
    "Swarm",
    "Sweep",
    "Throughput",
    "chain_throughput",
    "election_times",
    "endure",
    "promises",
    "scorecard",
    "swarm",
    "sweep",
    "unavailability_times",
]
