# Lists the module of each public name. Type checkers read this file, and so does _lazy.py when a name is first used.
from ..extras.processes.run_command import CommandRuns as CommandRuns
from ..extras.processes.run_command import run_command as run_command
from .sweeps.elections import election_times as election_times
from .swarms.failure import Failure as Failure
from .swarms.fault_run import endure as endure
from .swarms.promises import Promises as Promises
from .swarms.promises import promises as promises
from .swarms.scorecard import Scorecard as Scorecard
from .swarms.scorecard import scorecard as scorecard
from .swarms.swarm import Swarm as Swarm
from .swarms.swarm import swarm as swarm
from .sweeps.sweep import Sweep as Sweep
from .sweeps.sweep import sweep as sweep
from .sweeps.volumes import Throughput as Throughput
from .sweeps.volumes import chain_throughput as chain_throughput
from .sweeps.volumes import unavailability_times as unavailability_times
