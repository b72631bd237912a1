# Lists the module of each public name. Type checkers read this file, and so does _lazy.py when a name is first used.
from .commands import CommandRuns as CommandRuns
from .commands import run_command as run_command
from .elections import election_times as election_times
from .failure import Failure as Failure
from .fault_run import endure as endure
from .promises import Promises as Promises
from .promises import promises as promises
from .scorecard import Scorecard as Scorecard
from .scorecard import scorecard as scorecard
from .swarm import Swarm as Swarm
from .swarm import swarm as swarm
from .sweep import Sweep as Sweep
from .sweep import sweep as sweep
from .volumes import Throughput as Throughput
from .volumes import chain_throughput as chain_throughput
from .volumes import unavailability_times as unavailability_times
