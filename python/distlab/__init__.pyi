# Lists the module of each public name. Type checkers read this file, and so does _lazy.py when a name is first used.
# Completion offers the names that are marked as common. The first page of the reference shows the same ones.
from . import clocks as clocks  # common
from . import concurrency as concurrency
from . import hashing as hashing  # common
from . import mapreduce as mapreduce  # common
from . import memory as memory  # common
from . import plot as plot  # common
from . import queueing as queueing  # common
from . import widgets as widgets
from ._core import Context as Context
from ._core import View as View
from ._core import __version__ as __version__
from .measure.caveats import Caveat as Caveat
from .checkers.broadcast import BroadcastReport as BroadcastReport
from .checkers.broadcast import BroadcastVerdict as BroadcastVerdict
from .checkers.broadcast import check_broadcast as check_broadcast
from .checkers.causality import Causality as Causality
from .checkers.causality import Cut as Cut
from .checkers.causality import causality as causality  # common
from .checkers.history import History as History  # common
from .checkers.history import Operation as Operation
from .checkers.merge_laws import MergeLaws as MergeLaws
from .checkers.merge_laws import check_merge as check_merge
from .measure.latency import Latency as Latency
from .checkers.records import Trace as Trace
from .checkers.staleness import StaleRead as StaleRead
from .checkers.verdict import MODELS as MODELS
from .checkers.verdict import Classification as Classification
from .checkers.verdict import Edge as Edge
from .checkers.verdict import Verdict as Verdict
from .checkers.verdict import check as check  # common
from .checkers.verdict import classify as classify
from .cluster import Cluster as Cluster  # common
from .cluster import Op as Op
from .cluster import load as load  # common
from .cluster.contents import Content as Content
from .cluster.contents import Generated as Generated  # common
from .cluster.contents import Zeros as Zeros
from .cluster.faults.injection import FaultVerbs as FaultVerbs
from .cluster.faults.injection import Hazard as Hazard  # common
from .cluster.faults.injection import Schedule as Schedule
from .cluster.nodes.consensus import PaxosSafety as PaxosSafety
from .cluster.nodes.consensus import RaftSafety as RaftSafety
from .cluster.faults.event_schedule import EventSchedule as EventSchedule
from .checkers.story import Story as Story
from .checkers.story import StoryStep as StoryStep
from .cluster.invariants import invariant as invariant  # common
from .cluster.hardware import Hardware as Hardware  # common
from .cluster.network import Disk as Disk  # common
from .cluster.network import Network as Network  # common
from .cluster.nodes.node import Node as Node  # common
from .measure.capacity.result import Capacity as Capacity
from .measure.node_load import NodeLoad as NodeLoad
from .cluster.faults.plan import Plan as Plan  # common
from .cluster.nodes.portrait import LogSummary as LogSummary
from .cluster.nodes.portrait import NodeSummary as NodeSummary
from .cluster.snapshot import Snapshot as Snapshot
from .cluster.faults.tolerance import Amid as Amid
from .cluster.faults.tolerance import Tolerance as Tolerance  # common
from .traffic.rates import Curve as Curve
from .traffic.rates import Ramp as Ramp
from .traffic.rates import RateProfile as RateProfile
from .traffic.rates import Sine as Sine
from .traffic.rates import Steps as Steps
from .traffic.trace import RequestTrace as RequestTrace
from .cluster.workloads.workload import Hotspot as Hotspot
from .cluster.workloads.workload import Keys as Keys
from .cluster.workloads.workload import Latest as Latest
from .cluster.workloads.workload import Load as Load
from .measure.load_summary import LoadSummary as LoadSummary
from .measure.path import PathPart as PathPart
from .measure.path import RequestPath as RequestPath
from .cluster.workloads.workload import Sequential as Sequential
from .cluster.workloads.workload import UniformKeys as UniformKeys
from .cluster.workloads.workload import Workload as Workload  # common
from .cluster.workloads.workload import Zipf as Zipf  # common
from .concurrency.goroutines import Goroutines as Goroutines  # common
from .concurrency.laws import amdahl as amdahl  # common
from .concurrency.laws import gustafson as gustafson
from .concurrency.threads import Threads as Threads  # common
from .distributions import Constant as Constant
from .distributions import Distribution as Distribution
from .distributions import Empirical as Empirical
from .distributions import Exponential as Exponential  # common
from .distributions import LogNormal as LogNormal  # common
from .distributions import Mixture as Mixture
from .distributions import Normal as Normal
from .distributions import Pareto as Pareto
from .distributions import Shifted as Shifted
from .distributions import Uniform as Uniform  # common
from .distributions import Weibull as Weibull
from .errors import AllocationError as AllocationError
from .errors import AssumptionWarning as AssumptionWarning
from .errors import BudgetExceeded as BudgetExceeded
from .errors import CallFailed as CallFailed
from .errors import ClockError as ClockError
from .errors import ClusterBusy as ClusterBusy
from .errors import ClusterHalted as ClusterHalted
from .errors import ConcurrencyError as ConcurrencyError
from .errors import ConsistencyViolation as ConsistencyViolation
from .errors import DistlabError as DistlabError
from .errors import HandlerError as HandlerError
from .errors import HistoryError as HistoryError
from .errors import InternalError as InternalError
from .errors import InvariantViolation as InvariantViolation  # common
from .errors import LiveError as LiveError
from .errors import LivelockError as LivelockError
from .errors import MachineError as MachineError
from .errors import ManualModeError as ManualModeError
from .errors import MemoryFault as MemoryFault
from .errors import MissingKey as MissingKey
from .errors import NoEffectWarning as NoEffectWarning
from .errors import NotSimulated as NotSimulated
from .errors import NoVerdict as NoVerdict
from .errors import OutOfMemory as OutOfMemory
from .errors import PageFault as PageFault
from .errors import ParameterError as ParameterError
from .errors import ParameterTypeError as ParameterTypeError
from .errors import ProgramError as ProgramError
from .errors import PropertyViolation as PropertyViolation
from .errors import ProtectionFault as ProtectionFault
from .errors import SaveFileError as SaveFileError
from .errors import SerializationError as SerializationError
from .errors import SpecError as SpecError
from .errors import StepImpossible as StepImpossible
from .errors import TraceError as TraceError
from .errors import TransactionAborted as TransactionAborted
from .errors import TransactionPending as TransactionPending
from .errors import TreeMismatch as TreeMismatch
from .errors import UnexplorableError as UnexplorableError
from .errors import UnknownNode as UnknownNode
from .errors import VacuousWarning as VacuousWarning
from .extras.processes.run_command import run_command as run_command
from .experiments.sweeps.elections import election_times as election_times
from .experiments.swarms.failure import Failure as Failure
from .experiments.swarms.fault_run import endure as endure  # common
from .experiments.swarms.promises import Promises as Promises
from .experiments.swarms.promises import promises as promises  # common
from .experiments.swarms.scorecard import Scorecard as Scorecard
from .experiments.swarms.scorecard import scorecard as scorecard  # common
from .experiments.swarms.swarm import Swarm as Swarm
from .experiments.swarms.swarm import swarm as swarm  # common
from .experiments.sweeps.sweep import Sweep as Sweep
from .experiments.sweeps.sweep import sweep as sweep  # common
from .experiments.sweeps.volumes import Throughput as Throughput
from .experiments.sweeps.volumes import chain_throughput as chain_throughput
from .experiments.sweeps.volumes import unavailability_times as unavailability_times
from .exploring import specs as specs  # common
from .exploring.counterexample import Counterexample as Counterexample
from .exploring.exploration import Budget as Budget  # common
from .exploring.exploration import Exploration as Exploration
from .exploring.exploration import PropertyResult as PropertyResult
from .exploring.exploration import StateGraph as StateGraph
from .exploring.exploration import explore as explore  # common
from .exploring.specification import Spec as Spec  # common
from .extras.hosts import Here as Here
from .extras.hosts import Hosts as Hosts  # common
from .extras.hosts import here as here  # common
from .mapreduce.job import Job as Job  # common
from .mapreduce.job import LocalRun as LocalRun
from .course.practice.exercises import Exercise as Exercise
from .course.practice.exercises import Feedback as Feedback
from .course.practice.exercises import exercise as exercise  # common
from .extras.processes import Processes as Processes  # common
from .systems import dsm as dsm  # common
from .systems import raft as raft
from .systems import spanner as spanner
from .systems.bank import Bank as Bank  # common
from .systems.broadcast import Broadcast as Broadcast  # common
from .systems.commitment import AtomicCommit as AtomicCommit
from .systems.commitment import CommitClient as CommitClient
from .systems.commitment import CommitOp as CommitOp
from .systems.commitment.three_phase_commit import ThreePhaseCommit as ThreePhaseCommit  # common
from .systems.commitment.two_phase_commit import TwoPhaseCommit as TwoPhaseCommit  # common
from .systems.crdt import Crdt as Crdt  # common
from .systems.detection import Quality as Quality
from .systems.detectors import PerfectDetector as PerfectDetector
from .systems.detectors import Phi as Phi  # common
from .systems.detectors import Timeout as Timeout  # common
from .systems.dsm import Dsm as Dsm  # common
from .systems.dsm import DsmMachine as DsmMachine
from .systems.dsm import DsmOp as DsmOp
from .systems.dynamo import Dynamo as Dynamo  # common
from .systems.dynamo import DynamoClient as DynamoClient
from .systems.dynamo import DynamoOp as DynamoOp
from .systems.dynamo.quorum import Quorum as Quorum  # common
from .systems.dynamo.quorum import Staleness as Staleness
from .systems.dynamo.versions import Version as Version
from .systems.dynamo.versions import VersionContext as VersionContext
from .systems.generals import Generals as Generals  # common
from .systems.gfs import Gfs as Gfs  # common
from .systems.gfs import GfsClient as GfsClient
from .systems.gfs import GfsOp as GfsOp
from .systems.heartbeats import Heartbeats as Heartbeats  # common
from .systems.mapreduce import JobOp as JobOp
from .systems.mapreduce import MapReduce as MapReduce  # common
from .systems.mutual_exclusion import EntryOp as EntryOp
from .systems.mutual_exclusion import MutualExclusion as MutualExclusion  # common
from .systems.paxos import Paxos as Paxos  # common
from .systems.pbft import Pbft as Pbft  # common
from .systems.quorums import QuorumSystem as QuorumSystem
from .systems.raft import Client as Client
from .systems.raft import Entry as Entry
from .systems.raft import Raft as Raft  # common
from .systems.raft import Session as Session
from .systems.raft.compaction import Compaction as Compaction
from .systems.raft.compaction import LogSnapshot as LogSnapshot
from .systems.raft.membership import Membership as Membership
from .systems.replication import ReplicaClient as ReplicaClient
from .systems.replication.active_replication import ActiveReplication as ActiveReplication  # common
from .systems.replication.chain import Chain as Chain  # common
from .systems.replication.primary_backup import PrimaryBackup as PrimaryBackup  # common
from .systems.joined import System as System  # common
from .systems.load_balancer import Backlog as Backlog
from .systems.load_balancer import CircuitBreaker as CircuitBreaker
from .systems.load_balancer import HAProxy as HAProxy
from .systems.load_balancer import HealthCheck as HealthCheck
from .systems.load_balancer import LoadBalancer as LoadBalancer  # common
from .systems.load_balancer import LoadBalancerClient as LoadBalancerClient
from .systems.load_balancer import Nginx as Nginx
from .systems.load_balancer import OutlierEjection as OutlierEjection
from .systems.load_balancer import PolicyComparison as PolicyComparison
from .systems.load_balancer import PoolRequest as PoolRequest
from .systems.load_balancer import PoolSchedule as PoolSchedule
from .systems.load_balancer import PoolSettings as PoolSettings
from .systems.load_balancer import Redispatch as Redispatch
from .systems.load_balancer import RequestView as RequestView
from .systems.load_balancer import ResponseView as ResponseView
from .systems.load_balancer import ServerView as ServerView
from .systems.load_balancer import TraceComparison as TraceComparison
from .systems.load_balancer import compare_policies as compare_policies  # common
from .systems.rpc import CallStack as CallStack
from .systems.rpc import Retry as Retry  # common
from .systems.rpc import Rpc as Rpc  # common
from .systems.rpc import RpcCall as RpcCall
from .systems.rpc import RpcClient as RpcClient
from .systems.rpc import Service as Service  # common
from .systems.spanner import Spanner as Spanner  # common
from .systems.spanner import SpannerClient as SpannerClient
from .systems.spanner import SpannerRead as SpannerRead
from .systems.spanner import SpannerSteps as SpannerSteps
from .systems.spanner import SpannerTransaction as SpannerTransaction
from .systems.swim import Swim as Swim  # common
from .systems.synod import Synod as Synod  # common
from .systems.tcp import Segment as Segment
from .systems.tcp import Tcp as Tcp  # common
from .systems.tcp_congestion import CongestionWindow as CongestionWindow
from .systems.timekeeping import ClockCluster as ClockCluster
from .systems.timekeeping import ClockErrors as ClockErrors
from .systems.timekeeping import ClockOffset as ClockOffset
from .systems.timekeeping import ClockReading as ClockReading
from .systems.timekeeping import DriftingClock as DriftingClock
from .systems.timekeeping import clock_errors as clock_errors  # common
from .systems.timekeeping import clock_offset as clock_offset  # common
from .systems.timekeeping import delta_synchronized as delta_synchronized
from .systems.timekeeping import resync_period as resync_period  # common
from .systems.timekeeping.ntp import Berkeley as Berkeley  # common
from .systems.timekeeping.ntp import Cristian as Cristian  # common
from .systems.timekeeping.ntp import Ntp as Ntp  # common
from .systems.timekeeping.truetime import TrueTime as TrueTime  # common
from .systems.timekeeping.truetime import WaitOp as WaitOp
from .systems.transactions import Transaction as Transaction
from .systems.transactions import TransactionClient as TransactionClient
from .systems.transactions import Transactions as Transactions  # common
from .systems.transactions import Validation as Validation
from .systems.transactions import contention as contention
from .systems.transactions import validate as validate  # common
from .widgets import player as player  # common
from .widgets import spacetime as spacetime  # common
