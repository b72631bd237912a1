"""Makes a subject of every public call with options, or gives the reason why it is none."""

import copy
import inspect
from fnmatch import fnmatchcase
from functools import cache, partial

import distlab as dl
from support.options import results, runs
from support.options.values import parameters_of
from support.options.verdicts import Subject
from support.public_calls import calls, example

NOT_SUBJECTS = {
    "runs programs, or acts only on hosts": "Hosts Hosts.* Here.* Processes Processes.* run_command FaultVerbs.disk_error",
    "reads or writes files": """load *.load_from *.save Counterexample.load Cluster.unpack Plan.load
        RequestTrace.read memory.iter_* memory.read_*""",
    "is an interactive view, whose picture only a browser draws": "player spacetime widgets.*",
    "is a record, whose options are its fields": """CongestionWindow Content Counterexample Cut Entry Exploration Failure
        History Latency LogSummary LogSnapshot Membership MergeLaws NodeSummary Operation PolicyComparison PoolSettings
        Promises RequestView Scorecard Story StoryStep Swarm Trace TraceComparison Verdict Workload DriftingClock clocks.Hybrid
        clocks.Lamport clocks.RoundTrips concurrency.Deadlock concurrency.Interleavings dsm.Array memory.Exercise
        memory.MemoryTrace memory.Replay memory.RequestTrace memory.WalkStep queueing.Prediction hashing.RingAssignment
        memory.Timetable PathPart Capacity""",
    "is a base class, whose options are tried on the systems": "AtomicCommit ClockCluster Cluster",
    "passes its options on to a subject": """Generals.explore Gfs.explore History.check History.classify Broadcast.check Causality
        Capacity.plot LoadSummary.get System.service System.workload""",
    "runs swarms for seconds": "Failure.* promises scorecard",
    "acts only on a search, a failure or a replay that no scenario has yet": """Amid Cluster.replay Counterexample.*
        EventSchedule PaxosSafety RaftSafety Plan Plan.sort Spec.follow concurrency.Interleaving.replay
        Goroutines.raise_if_bad""",
    "is a request or a wait, whose options need a story that no scenario has yet": """*Client.* Service.call Session.*
        Snapshot.* *.run_until Dynamo.reap Raft.leave_joint MapReduce.submit mapreduce.count RequestView.wait""",
    "changes an object, whose later use no scenario has yet": """hashing.*.add hashing.Merkle*.update memory.PageTable.*
        memory.Mmu.*map memory.Mmu.protect memory.Mmu.share memory.Mmu.invalidate memory.Mmu.fork memory.Mmu.translate""",
    "has neither an example nor a scenario yet": """Causality.* ClockErrors.spread JobOp.rates Rpc.service_state
        Staleness.fresh Sweep.frame System.plot_request clocks.Hybrid.receive clocks.RoundTrips.timeout
        hashing.AlphabeticalRanges.* hashing.MerkleTree.like hashing.MerkleTree.keys memory.Geometry.of
        memory.MemoryTrace.split memory.Mmu.entry""",
}
"""Patterns of the public calls with options that the law leaves out, by reason."""


def patterns_for(call):
    """Return the patterns of ``NOT_SUBJECTS`` that match a call."""
    return [pattern for pattern in " ".join(NOT_SUBJECTS.values()).split() if fnmatchcase(str(call), pattern)]


def as_in_example(call, /, **options):
    """Make a call as its docstring does, but with these options. Return its result, and the object it may change."""
    assert example(call), f"{call} needs an example, a scenario in results.py, or a reason in NOT_SUBJECTS"
    receiver, arguments, keywords = example(call)
    is_bound = call.method and receiver is not None and not isinstance(receiver, type)
    receiver = fresh(receiver) if is_bound else None
    function = getattr(receiver, call.method) if is_bound else call.it
    bound = inspect.signature(function).bind(*map(fresh_cluster, arguments), **keywords)
    bound.apply_defaults()
    if bound.arguments.get("seed", 0) is None and call.module != "plot":
        bound.arguments["seed"] = 1
    bound.arguments.update(results.SMALLER.get(str(call), {}) | options)
    result = function(*bound.args, **bound.kwargs)
    if isinstance(receiver, dl.Cluster):
        return [result, receiver if receiver.manual else receiver.run_for(1)]
    return result


def fresh(value):
    return value.fork() if isinstance(value, dl.Cluster | dl.Goroutines) else copy.deepcopy(value)


def fresh_cluster(value):
    return value.fork() if isinstance(value, dl.Cluster) else value


@cache
def subjects():
    """Return all subjects by label. This only reads signatures: nothing runs until a scenario is called."""
    found = runs.subjects() | dict(results.subjects())
    written = results.scenarios()
    covered = [subject.function for subject in found.values() if not subject.only]
    for call in calls():
        label = str(call)
        if label not in found and call.it not in covered and parameters_of(call.it) and not patterns_for(call):
            scenarios = written.get(label) or [partial(as_in_example, call)]
            found[label] = Subject(call.it, scenarios, has_pairs="plot" not in label and label not in results.UNPAIRED)
    return {label: subject for label, subject in found.items() if parameters_of(subject.function)}
