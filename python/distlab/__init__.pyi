# Which module each public name is from: read by type checkers, and by Python when a name is first asked for.
from . import clocks as clocks, concurrency as concurrency, hashing as hashing, mapreduce as mapreduce, memory as memory, plot as plot, widgets as widgets
from ._core import Context as Context, View as View, __version__ as __version__
from .cluster import Cluster as Cluster, Op as Op, load as load
from .cluster.contents import Content as Content, Generated as Generated, Zeros as Zeros
from .cluster.faults import FaultVerbs as FaultVerbs, Hazard as Hazard, Schedule as Schedule
from .cluster.invariants import invariant as invariant
from .cluster.network import Disk as Disk, Network as Network
from .cluster.node import Node as Node
from .cluster.plan import Plan as Plan
from .cluster.portrait import LogPortrait as LogPortrait, Portrait as Portrait
from .cluster.snapshot import Snapshot as Snapshot
from .cluster.tolerance import Amid as Amid, Tolerance as Tolerance
from .cluster.workload import (
    Hotspot as Hotspot, Keys as Keys, Latest as Latest, Load as Load, Sequential as Sequential,
    UniformKeys as UniformKeys, Workload as Workload, Zipf as Zipf,
)
from .concurrency.goroutines import Goroutines as Goroutines
from .concurrency.laws import amdahl as amdahl, gustafson as gustafson
from .concurrency.threads import Threads as Threads
from .distributions import (
    Constant as Constant, Distribution as Distribution, Empirical as Empirical, Exponential as Exponential,
    LogNormal as LogNormal, Mixture as Mixture, Normal as Normal, Pareto as Pareto, Shifted as Shifted,
    Uniform as Uniform, Weibull as Weibull,
)
from .errors import (
    AllocationError as AllocationError, BudgetExceeded as BudgetExceeded, CallFailed as CallFailed,
    ClockError as ClockError, ClusterBusy as ClusterBusy, ClusterHalted as ClusterHalted,
    ConcurrencyError as ConcurrencyError, ConsistencyViolation as ConsistencyViolation,
    DistlabError as DistlabError, HandlerError as HandlerError, HistoryError as HistoryError,
    InternalError as InternalError, InvariantViolation as InvariantViolation, LivelockError as LivelockError,
    MachineError as MachineError, ManualModeError as ManualModeError, MemoryFault as MemoryFault,
    MissingKey as MissingKey, OutOfMemory as OutOfMemory, PageFault as PageFault, ParameterError as ParameterError,
    ProgramError as ProgramError, VacuousWarning as VacuousWarning,
    ParameterTypeError as ParameterTypeError, PropertyViolation as PropertyViolation,
    ProtectionFault as ProtectionFault, SaveFileError as SaveFileError, SerializationError as SerializationError,
    SpecError as SpecError, StepImpossible as StepImpossible, TraceError as TraceError, TreeMismatch as TreeMismatch,
    UnexplorableError as UnexplorableError, UnknownNode as UnknownNode,
    TransactionAborted as TransactionAborted, TransactionPending as TransactionPending,
)
from .experiments.elections import election_times as election_times
from .experiments.failure import Failure as Failure
from .experiments.ordeal import endure as endure
from .experiments.promises import Promises as Promises, promises as promises
from .experiments.scorecard import Scorecard as Scorecard, scorecard as scorecard
from .experiments.swarm import Swarm as Swarm, swarm as swarm
from .experiments.sweep import Sweep as Sweep, sweep as sweep
from .experiments.volumes import (
    Throughput as Throughput, chain_throughput as chain_throughput, unavailability_times as unavailability_times,
)
from .exploring import specs as specs
from .exploring.counterexample import Counterexample as Counterexample
from .exploring.exploration import (
    Budget as Budget, Exploration as Exploration, PropertyResult as PropertyResult, StateGraph as StateGraph,
    explore as explore,
)
from .exploring.specification import Spec as Spec
from .checkers.causality import Causality as Causality, Cut as Cut, causality as causality
from .checkers.history import History as History, Operation as Operation
from .checkers.records import Latency as Latency, Trace as Trace
from .checkers.staleness import StaleRead as StaleRead
from .checkers.verdict import (
    MODELS as MODELS, Classification as Classification, Edge as Edge, Verdict as Verdict, check as check,
    classify as classify,
)
from .mapreduce.job import Job as Job, LocalRun as LocalRun
from .systems import dsm as dsm, raft as raft, spanner as spanner
from .systems.bank import Bank as Bank
from .systems.commitment import AtomicCommit as AtomicCommit, CommitClient as CommitClient, CommitOp as CommitOp
from .systems.commitment.three_phase_commit import ThreePhaseCommit as ThreePhaseCommit
from .systems.commitment.two_phase_commit import TwoPhaseCommit as TwoPhaseCommit
from .systems.detection import Quality as Quality
from .systems.detectors import Phi as Phi, Timeout as Timeout, Told as Told
from .systems.dsm import Dsm as Dsm, DsmMachine as DsmMachine, DsmOp as DsmOp
from .systems.dynamo import Dynamo as Dynamo, DynamoClient as DynamoClient, DynamoOp as DynamoOp
from .systems.dynamo.quorum import Quorum as Quorum, Staleness as Staleness
from .systems.dynamo.versions import Version as Version, VersionContext as VersionContext
from .systems.generals import Generals as Generals
from .systems.gfs import Gfs as Gfs, GfsClient as GfsClient, GfsOp as GfsOp
from .systems.heartbeats import Heartbeats as Heartbeats
from .systems.mapreduce import JobOp as JobOp, MapReduce as MapReduce
from .systems.mutual_exclusion import EntryOp as EntryOp, MutualExclusion as MutualExclusion
from .systems.pbft import Pbft as Pbft
from .systems.raft import Client as Client, Entry as Entry, Raft as Raft, Session as Session
from .systems.raft.compaction import Compaction as Compaction, LogSnapshot as LogSnapshot
from .systems.raft.membership import Membership as Membership
from .systems.replication import ReplicaClient as ReplicaClient
from .systems.replication.active_replication import ActiveReplication as ActiveReplication
from .systems.replication.chain import Chain as Chain
from .systems.replication.primary_backup import PrimaryBackup as PrimaryBackup
from .systems.rpc import (
    CallStack as CallStack, Retry as Retry, Rpc as Rpc, RpcCall as RpcCall, RpcClient as RpcClient, Service as Service,
)
from .systems.spanner import (
    Spanner as Spanner, SpannerClient as SpannerClient, SpannerRead as SpannerRead,
    SpannerTransaction as SpannerTransaction, SpannerSteps as SpannerSteps,
)
from .systems.swim import Swim as Swim
from .systems.tcp import Segment as Segment, Tcp as Tcp
from .systems.timekeeping import (
    ClockCluster as ClockCluster, ClockErrors as ClockErrors, ClockOffset as ClockOffset,
    ClockReading as ClockReading, DriftingClock as DriftingClock, clock_errors as clock_errors,
    clock_offset as clock_offset, delta_synchronized as delta_synchronized, resync_period as resync_period,
)
from .systems.timekeeping.ntp import Berkeley as Berkeley, Cristian as Cristian, Ntp as Ntp
from .systems.timekeeping.truetime import TrueTime as TrueTime, WaitOp as WaitOp
from .systems.transactions import (
    Transaction as Transaction, TransactionClient as TransactionClient, Transactions as Transactions,
    Validation as Validation, contention as contention, validate as validate,
)
from .widgets import player as player, spacetime as spacetime
