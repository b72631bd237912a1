"""The options that are silent with good reason, and the comparison of verdicts with them."""

from fnmatch import fnmatchcase

from support.options.verdicts import PASSING

SILENT = {
    # ---- by design
    "is documented as harmless, so that a loop may pass it to every variant": """explore:seed compare_policies:keys
        Cluster.explore:eventual_repair memory.emat:form=no_walk_on_fault memory.paging.simulate:seed
        explore:symmetry&* explore:reduction&* Dynamo:sloppy&hints=off hashing.sample_keys:seed*
        Gfs:lookups=master MapReduce:lookups=master""",
    "stands beside an argument that asks for nothing at all, which the result shows": """FaultVerbs.lie:*&rate=0
        FaultVerbs.disk_full:duration&full=False FaultVerbs.disk_lies:duration&probability=0
        FaultVerbs.wander:*&step_ppm=0 election_times:*&deadline=0 mapreduce.sample_text:*&words=0
        Job.modelled:reduce_output&map_output=0""",
    "asks for what happens anyway": """Dsm:start&protocol=swap Dsm.workload:arrivals=fixed Network:count_kinds
        plot.latency_series:draw=points RequestTrace.from_columns:logged_at&cost=None""",
    "changes only time, memory or a file": "causality:memory_bytes hashing.compare:repeats sweep:keep",
    "is a seed or a shuffle beside an argument that leaves it nothing to vary": """
        memory.generators.mixed_loop:seed&random_fraction=0 memory.generators.zipf:permute&alpha=0""",
    "is kept as given, for a later workload": "RequestTrace:keys RequestTrace:clients",
    "is the label of a value in a sweep": "QuorumSystem:name",
    "is used, but all participants wait equally long": "AtomicCommit.blocking_windows:nodes",
    # ---- for want of a scenario
    "lifts a refusal of a network that reorders": "MutualExclusion:unsafe Cluster.snapshot:unsafe",
    "acts only on hosts": "Tolerance:spared_files",
    "needs several nodes, or a lost request": "Register:hardware&network Register.workload:servers Register.workload:tries",
    "needs lost messages, or a crash at the right moment": """Tcp:syn_retries FaultVerbs.crash:torn
        Transactions:tries&control=none""",
    "needs several failed elections in a row": "Raft:election_backoff Paxos:election_backoff",
    "needs a fault that slows a disk": "Raft:leader_waits*&hardware=ideal Paxos:leader_waits*&hardware=ideal",
    "needs other errors, or more outages": """Retry(Rpc):on OutlierEjection:keep_last LoadBalancer:redispatch
        OutlierEjection:max_duration&count_errors=False HAProxy:retries&option_abortonclose=True""",
    "needs a slow server, so that a request takes time": "LoadBalancer:codel&work=0",
    "needs a later call: compare(), fork(), a read of the past, or a new weight": """Dynamo:leaves Dsm:replay_limit
        Spanner:keep PoolSchedule.add_server:work&weight=0""",
    "needs a run of hours, or a clock that jumps": "Dynamo:grace Ntp:stepout",
    "needs zones that differ in their distance to the leaders": "Spanner:client_zones",
    "needs a network that is faster than the clocks' error": "Spanner:commit_wait&network",
    "needs pages that were mapped, or an access that they forbid": """memory.Mmu:*&demand=None
        memory.Mmu:minor_fault&demand=disk memory.Mmu:transfer_rate&demand=cached memory.Mmu:transfer_rate&demand=zero
        memory.Mmu.replay:supervisor memory.Mmu.replay:on_fault=count""",
    "needs a larger search, or one with timers, clocks or equal messages": """Goroutines.explore:time_limit
        Goroutines.sample:timing=synchronous Cluster.explore:messages Cluster.explore:clock=frozen
        explore:all_violations check:time_limit check:states check:memory Budget:timeouts""",
    "needs other data": """History.from_edn:nil History.from_edn:keyed History.from_jsonl:nil History.from_jsonl:keyed
        NodeLoad.busiest:quantity Raft.membership:node Spanner.safe_time:node check_merge:nodes check_merge:seed
        classify:spec hashing.movement_plan:order=largest plot.cluster_ring:sent plot.sequence:background
        plot.latency_series:bins memory.compare_tlbs:kinds&split=False
        Generals:traitors&order=retreat Generals:lie&rounds=0""",
    "needs several chunks or volumes that wait for a copy": """MapReduce:clones
        chain_throughput:placement=random_sequential unavailability_times:placement=random_sequential""",
    "needs a change of members, whose hints have no limit": "Dynamo:hint_*&hint_limit=0",
    "needs times that are rounded more coarsely": "RequestTrace:spread&unit=?s",
}
"""The cases that change nothing and give no warning, by reason. Each is "subject:case", and may contain a star."""

INVISIBLE = {
    "changes how servers schedule their work, but no request": "LoadBalancer:cores*",
    "makes free faults, which these forms do not charge for a walk": "memory.emat:p&form=* memory.emat:fault*&form=*",
}
"""The cases whose warning is true, although they change the fingerprint or the result in another way."""


def entries():
    """Yield the subject, the pattern of cases and the excused kind of verdict of each exception."""
    for kind, table in ("silent", SILENT), ("false warning", INVISIBLE):
        for entry in " ".join(table.values()).split():
            yield *entry.split(":"), kind


def problems(label, verdicts):
    """Describe the failing cases of a subject that have no exception, and its exceptions that excuse no case."""
    found = {case: f"{each.kind}: {each.detail}" for case, each in verdicts.items() if each.kind not in PASSING}
    for subject, pattern, kind in entries():
        if subject == label:
            excused = [case for case, each in verdicts.items() if each.kind == kind and fnmatchcase(case, pattern)]
            found = {case: text for case, text in found.items() if case not in excused}
            if not excused:
                found.setdefault(pattern, "stale exception")
    return found
