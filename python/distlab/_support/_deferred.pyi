from .. import cluster  # a saved counterexample contains its cluster
from .. import plot  # results have plot() methods
from .. import systems  # load() finds the class of a saved cluster
from .. import widgets  # a failed test writes a player; stories and failed verdicts are shown as HTML
from .._parallel import _calls as calls  # a job runs its map tasks on an executor
from ..checkers import exports, staleness, verdict  # methods of Trace and History delegate to them
from ..cluster.workloads import logged_summary  # a trace has the summary of a workload
from ..live import cluster as live_cluster  # live() starts the processes
from ..plot import _failure_sequence as failure_plots  # failures and counterexamples show their diagrams
from ..plot.diagrams import _questions as question_plots  # plot() of typed diagrams and schedules
from ..plot.systems import _hashing as hashing_plots  # RingAssignment.plot()
from ..plot.systems import _systems as system_plots  # each system's plot() draws its own picture
from ..plot.systems import _tiers as tier_plots  # System.plot()
from ..plot.systems import _waterfall as request_plots  # System.plot_request()
from ..systems.dsm import programs as dsm_programs  # the only system whose nodes run programs
from ..traffic import reading as log_reading  # few runs read a log, and its readers take long to import

__all__ = [
    "calls", "cluster", "dsm_programs", "exports", "failure_plots", "hashing_plots", "live_cluster", "log_reading",
    "logged_summary", "plot", "question_plots", "request_plots", "staleness", "system_plots", "systems", "tier_plots",
    "verdict", "widgets",
]
