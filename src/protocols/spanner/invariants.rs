//! The monitor that checks Spanner's invariants after every step.
//!
//! | invariant | meaning, and section in Corbett et al. (2012) |
//! |---|---|
//! | StampsRise | timestamps increase within a leader's term and across terms (4.1.2, *monotonicity*) |
//! | ExternalConsistency | a commit that starts after another one has finished has the larger timestamp (4.1.2) |
//! | ReadsStand | a key that was read at a timestamp never gets a version at or before it (4.1.3, *t_safe*) |
//! | PreparedLocked | a prepared transaction holds all its locks, also after a leader change (4.2.1) |
//! | DecidedOnce | a transaction has the same outcome in every group that logs one (4.2.1) |
//!
//! Raft's invariants are checked for each group too. Each log record is checked once for its group, when the
//! first replica applies it, and once for each replica, against the reads that the replica has served.
use std::sync::Arc;

use distlab_components::commitment::Txn;
use distlab_components::locks::Mode;
use distlab_components::store::Op;
use distlab_components::store::tablet::{End, Record, Stamp, Writes};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Broken, NodeId, NodeView, SortedMap, SortedSet, Step, StepKind, View, broken};

use super::{Disk, Node, Write};
use crate::raft;
use crate::spanner::server::Group;

/// Checks Spanner's invariants. Its fields hold the history that the checks need.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Monitor {
    groups: SortedMap<u32, Log>,
    /// The reads and the apply progress of each replica, by server and group.
    replicas: SortedMap<(NodeId, u32), Replica>,
    /// The first logged outcome of each transaction.
    ends: SortedMap<Txn, End>,
    /// The commits in flight, each with the value of `answered` when it started.
    open: SortedMap<Txn, Stamp>,
    /// The highest timestamp of an acknowledged commit.
    answered: Stamp,
}

/// The monitor's summary of a group's log, up to the highest index that any replica has applied.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Log {
    applied: u64,
    /// The highest timestamp that a leader of the group has assigned.
    last: Stamp,
    prepared: SortedMap<Txn, Arc<Writes>>,
    /// The transactions with an outcome in this log. A second outcome is ignored.
    over: SortedSet<Txn>,
    /// The timestamp and the writes of each commit, by log index.
    gained: SortedMap<u64, (Stamp, Arc<Writes>)>,
    raft: raft::Monitor,
}

/// The monitor's record of one replica.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Replica {
    /// The highest log index that the replica has ever applied.
    applied: u64,
    /// The highest timestamp at which the replica has served each key.
    reads: SortedMap<Arc<str>, Stamp>,
}

impl distlab_sim::Monitor<Node> for Monitor {
    const INVARIANTS: &'static [&'static str] = &[
        "StampsRise",
        "ExternalConsistency",
        "ReadsStand",
        "PreparedLocked",
        "DecidedOnce",
        "ElectionSafety",
        "LeaderAppendOnly",
        "LogMatching",
        "LeaderCompleteness",
        "StateMachineSafety",
        "CommittedOnQuorum",
        "Monotonic",
        "VoteOnce",
        "StateOrdering",
        "MaxOneReconfigurationAtATime",
        "ConfigurationInLog",
        "SnapshotSafety",
    ];

    fn check(&mut self, view: &View<'_, Node>, step: &Step<'_, Node>, report: &mut Vec<Broken>) {
        let Some(node) = (view.get)(step.node) else { return };
        match node.state {
            Some(Node::Client(client)) => self.check_client(step.node, client.committing().collect()),
            Some(Node::Server(server)) => {
                for (group, it) in &server.groups {
                    self.check_raft(*group, view, step, report);
                    let applied = self.replicas.get(&(step.node, *group)).map_or(0, |it| it.applied);
                    self.check_log(step.node, *group, it, node.disk, report);
                    // The model checker merges equal states, whose records of recent lock changes may differ,
                    // so check all locks under it.
                    let tracked = step.kind == StepKind::Handler && view.now.is_some();
                    match tracked
                        .then(|| changed_transactions(it, node.disk.groups.get(group)?, applied))
                        .flatten()
                    {
                        Some(txns) => check_locks(step.node, *group, it, txns, report),
                        None => {
                            check_locks(step.node, *group, it, it.tablet().prepared().keys().copied(), report)
                        }
                    }
                }
            }
            Some(Node::Master(_)) => {}
            None => {
                self.open.retain(|txn, _| txn.client != step.node); // a crashed client receives no acknowledgements
                let groups: Vec<u32> = node.disk.groups.keys().copied().collect();
                groups.into_iter().for_each(|group| self.check_raft(group, view, step, report));
            }
        }
    }
}

impl Monitor {
    /// Records the commits that a client has started, and those for which it has received a response.
    fn check_client(&mut self, client: NodeId, mut committing: Vec<Txn>) {
        committing.sort_unstable();
        let ours = |txn: &Txn| txn.client == client;
        let first = Txn { client, seq: 0 };
        let last = Txn { client, seq: u64::MAX };
        if self.open.range(first..=last).map(|(txn, _)| txn).eq(&committing) {
            return;
        }
        let over: Vec<Txn> = self
            .open
            .range(first..=last)
            .map(|(txn, _)| *txn)
            .filter(|it| committing.binary_search(it).is_err())
            .collect();
        for txn in over {
            self.open.remove(&txn);
            if let Some(End::Committed(stamp)) = self.ends.get(&txn) {
                self.answered = self.answered.max(*stamp);
            }
        }
        for txn in committing.into_iter().filter(ours) {
            self.open.entry(txn).or_insert(self.answered);
        }
    }

    /// Checks Raft's invariants in one group.
    fn check_raft(
        &mut self,
        group: u32,
        view: &View<'_, Node>,
        step: &Step<'_, Node>,
        report: &mut Vec<Broken>,
    ) {
        let get = |id| {
            let NodeView { state, disk, incarnation, reading } = (view.get)(id)?;
            let disk = disk.groups.get(&group)?;
            let state = match state {
                Some(Node::Server(server)) => server.groups.get(&group).map(|it| &*it.raft),
                _ => None,
            };
            Some(NodeView { state, disk, incarnation, reading })
        };
        let writes = |visit: &mut dyn FnMut(&raft::Write)| {
            (step.writes)(&mut |write| match write {
                Write::Raft(of, write) if *of == group => visit(write),
                _ => {}
            });
        };
        let step = Step { node: step.node, kind: step.kind, writes: &writes };
        let view = View { len: view.len, now: view.now, get: &get };
        distlab_sim::Monitor::check(&mut self.groups.entry(group).or_default().raft, &view, &step, report);
    }

    /// Checks the records that a replica has newly applied, and then records the reads that it has served.
    fn check_log(&mut self, node: NodeId, group: u32, it: &Group, disk: &Disk, report: &mut Vec<Broken>) {
        let Some(disk) = disk.groups.get(&group) else { return };
        let applied = it.server().applied;
        let mut gained: Vec<(Stamp, Arc<Writes>)> = Vec::new();
        let log = self.groups.entry(group).or_default();
        for index in log.applied + 1..=applied {
            log.applied = index;
            let command = disk.log.entry(index).map(|entry| entry.command.clone());
            if let Some(raft::Command::Apply { op: Op::Tablet(record), .. }) = command.as_deref() {
                let first_of = |txn| !self.ends.contains_key(txn);
                log.check_stamp(group, record, report);
                let is_late = record.txn().is_some_and(|txn| log.over.contains(&txn));
                if is_late {
                    continue;
                }
                log.record_commit(index, record);
                if let Some((stamp, writes)) =
                    log.gained.get(&index).filter(|_| !it.tablet().moves().is_empty())
                {
                    gained.push((*stamp, writes.clone()));
                }
                if let Some((txn, end)) = log.ended(record) {
                    if !first_of(&txn) && self.ends[&txn] != end {
                        let detail = format!(
                            "{} ends as {end:?} in group {group}, but as {:?} in another",
                            txn.named(),
                            self.ends[&txn]
                        );
                        report.push(broken("DecidedOnce", detail));
                    }
                    check_order(txn, end, &self.open, report);
                    self.ends.entry(txn).or_insert(end);
                }
            }
        }
        // For keys that have moved, also check the reads that other groups have served.
        for (stamp, writes) in gained {
            for (key, _) in writes.iter().filter(|(key, _)| it.tablet().moves().iter().any(|it| it.has(key)))
            {
                let shown = self.replicas.values().filter_map(|it| it.reads.get(key)).max();
                if let Some(at) = shown.filter(|at| stamp <= **at) {
                    let detail =
                        format!("{key} was read at {at}, but gets a version at {stamp} in group {group}");
                    report.push(broken("ReadsStand", detail));
                }
            }
        }
        let replica = self.replicas.entry((node, group)).or_default();
        for (_, (stamp, writes)) in log.gained.range(replica.applied + 1..=applied.max(replica.applied + 1)) {
            for (key, _) in writes.iter() {
                if let Some(at) = replica.reads.get(key).filter(|at| *stamp <= **at) {
                    let detail =
                        format!("{node:?} has served a read of {key} at {at}, but gets a version at {stamp}");
                    report.push(broken("ReadsStand", detail));
                }
            }
        }
        replica.applied = replica.applied.max(applied);
        for shown in it.shown.iter() {
            for key in shown.keys.iter() {
                let at = replica.reads.entry(key.clone()).or_insert(shown.at);
                *at = shown.at.max(*at);
            }
        }
    }
}

impl Log {
    /// Checks that the timestamps assigned by this group's own leaders increase along its log.
    fn check_stamp(&mut self, group: u32, record: &Record, report: &mut Vec<Broken>) {
        let is_own = !record.txn().is_some_and(|txn| self.prepared.contains_key(&txn));
        let Some(stamp) = record.stamp().filter(|_| is_own) else { return };
        if stamp <= self.last {
            let detail = format!("group {group} logs timestamp {stamp} after timestamp {}", self.last);
            report.push(broken("StampsRise", detail));
        }
        self.last = stamp.max(self.last);
    }

    /// Remembers the timestamp and the writes of a commit record.
    fn record_commit(&mut self, index: u64, record: &Record) {
        if let Record::Commit { txn, stamp, writes } = record {
            let writes = self.prepared.get(txn).unwrap_or(writes).clone();
            self.gained.insert(index, (*stamp, writes));
        }
    }

    /// Updates the set of prepared transactions. Returns the transaction and its outcome if `record` ends
    /// one.
    fn ended(&mut self, record: &Record) -> Option<(Txn, End)> {
        let (txn, end) = match record {
            Record::Prepare(it) => {
                self.prepared.insert(it.owner.txn, it.writes.clone());
                return None;
            }
            Record::Commit { txn, stamp, .. } => (*txn, End::Committed(*stamp)),
            Record::Abort { txn } => (*txn, End::Aborted),
            _ => return None,
        };
        self.prepared.remove(&txn);
        self.over.insert(txn);
        Some((txn, end))
    }
}

/// Checks that a commit's timestamp exceeds those of all commits that were acknowledged before it started.
fn check_order(txn: Txn, end: End, open: &SortedMap<Txn, Stamp>, report: &mut Vec<Broken>) {
    if let (End::Committed(stamp), Some(answered)) = (end, open.get(&txn))
        && stamp <= *answered
    {
        let detail = format!(
            "{} has timestamp {stamp}, but began after one with {answered} had been answered",
            txn.named()
        );
        report.push(broken("ExternalConsistency", detail));
    }
}

/// Returns the transactions that lost locks in the leader's last step, or that have a record after index
/// `applied`. Returns `None` if they cannot be determined.
fn changed_transactions(it: &Group, disk: &raft::Disk, applied: u64) -> Option<Vec<Txn>> {
    let Some(state) = &it.office else { return Some(Vec::new()) };
    let mut txns: Vec<Txn> = state.table.recent()?.released.iter().map(|it| it.txn).collect();
    for index in applied + 1..=it.server().applied {
        if let raft::Command::Apply { op: Op::Tablet(record), .. } = &*disk.log.entry(index)?.command {
            txns.extend(record.txn());
        }
    }
    Some(txns)
}

/// Checks that those of `txns` that are prepared have all their locks at the leader.
fn check_locks(
    node: NodeId,
    group: u32,
    it: &Group,
    txns: impl IntoIterator<Item = Txn>,
    report: &mut Vec<Broken>,
) {
    let Some(state) = &it.office else { return };
    for txn in txns {
        let Some(prepared) = it.tablet().prepared().get(&txn) else { continue };
        let lacks = |key: &str, mode| state.table.held(prepared.owner, key) < Some(mode);
        let read = prepared.reads.iter().find(|key| lacks(key, Mode::Shared));
        let written = prepared.writes.iter().map(|(key, _)| key).find(|key| lacks(key, Mode::Exclusive));
        if let Some(key) = read.or(written) {
            let detail =
                format!("{} is prepared in group {group} and has no lock on {key} at {node:?}", txn.named());
            report.push(broken("PreparedLocked", detail));
        }
    }
}
