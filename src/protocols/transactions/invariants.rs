//! The monitor that checks the invariants of concurrency control after every step.
//!
//! | invariant | source |
//! |---|---|
//! | DecidedOnce, CommitDecided, NothingDropped | Gray and Lamport, *Consensus on Transaction Commit*, `TCConsistent` |
//! | LocksCompatible, PreparedLocked | the definition of strict two-phase locking |
//! | NoDeadlock | Rosenkrantz, Stearns and Lewis (1978): wound-wait and wait-die are free of deadlocks |
//! | VersionsBehind | lecture notes, Definition 6.4: servers commit only after the coordinator's OK |

use std::collections::BTreeSet;
use std::sync::Arc;

use distlab_components::locks::{Mode, Recent, WaitGraph};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Broken, NodeId, SortedMap, Step, StepKind, View, broken};

use super::Node;
use super::config::{Config, Control, Deadlock};
use super::disk::{Disk, Prepared, Write};
use super::message::TxnId;
use super::server::Server;

/// The history that the invariant checks need.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Monitor {
    /// The coordinator's decisions: `true` for a commit, `false` for an abort.
    outcomes: SortedMap<TxnId, bool>,
}

impl distlab_sim::Monitor<Node> for Monitor {
    const INVARIANTS: &'static [&'static str] = &[
        "DecidedOnce",
        "CommitDecided",
        "NothingDropped",
        "LocksCompatible",
        "PreparedLocked",
        "NoDeadlock",
        "VersionsBehind",
    ];

    fn check(&mut self, view: &View<'_, Node>, step: &Step<'_, Node>, report: &mut Vec<Broken>) {
        let Some(node) = (view.get)(step.node) else { return };
        let mut writes = Vec::new();
        (step.writes)(&mut |write| flatten(write, &mut writes));
        self.check_outcomes(&writes, node.disk, step.kind, report);
        if step.kind == StepKind::Handler {
            self.check_commits(&writes, node.disk, report);
        }
        match node.state {
            Some(Node::Server(server)) => check_server(view, step, server, node.disk, &writes, report),
            Some(Node::Client(_) | Node::Coordinator(_)) | None => {}
        }
    }
}

/// Appends the individual writes of an undo record to `into`, in the order in which the original writes were
/// applied.
fn flatten(write: &Write, into: &mut Vec<Write>) {
    match write {
        Write::All(writes) => writes.iter().rev().for_each(|write| flatten(write, into)),
        write => into.push(write.clone()),
    }
}

impl Monitor {
    /// Records the outcomes that the coordinator has written, and checks that none changes. Forgets those
    /// that a crash has undone.
    fn check_outcomes(&mut self, inverses: &[Write], disk: &Disk, kind: StepKind, report: &mut Vec<Broken>) {
        for inverse in inverses {
            let Write::Ended(lane, before) = inverse else { continue };
            if kind != StepKind::Handler {
                // A decision that was never durable was never sent, so it may be made again differently.
                if let Some(lost) = before {
                    self.outcomes.remove(&lost.txn);
                }
                continue;
            }
            let Some(ended) = disk.ended.get(lane) else { continue };
            let commit = ended.end.is_ok();
            if self.outcomes.insert(ended.txn, commit).is_some_and(|it| it != commit) {
                report.push(broken("DecidedOnce", format!("{} has two outcomes", format_txn(ended.txn))));
            }
        }
    }

    /// Checks that a server applies a prepared transaction if and only if it was committed.
    fn check_commits(&self, inverses: &[Write], disk: &Disk, report: &mut Vec<Broken>) {
        let wrote = inverses.iter().any(|it| matches!(it, Write::Item(..)));
        for inverse in inverses {
            let Write::Prepared(txn, Some(prepared)) = inverse else { continue };
            if disk.prepared.contains_key(txn) {
                continue; // prepared again in a later round
            }
            let committed = self.outcomes.get(txn) == Some(&true);
            if wrote && !committed {
                report.push(broken(
                    "CommitDecided",
                    format!("{} is applied, but was not committed", format_txn(*txn)),
                ));
            }
            // With timestamp ordering, a write is skipped if the key already has a newer version.
            let is_applied = |key: &str| wrote || disk.item(key).version >= prepared.serial;
            if committed && !prepared.share.writes.iter().all(|(key, _)| is_applied(key)) {
                report.push(broken(
                    "NothingDropped",
                    format!("{} is dropped, but was committed", format_txn(*txn)),
                ));
            }
        }
    }
}

fn check_server(
    view: &View<'_, Node>,
    step: &Step<'_, Node>,
    server: &Server,
    disk: &Disk,
    inverses: &[Write],
    report: &mut Vec<Broken>,
) {
    match server.config.control {
        Control::Locking { deadlock } => {
            // The model checker merges equal states, whose lists of recently changed locks may differ, so
            // check all locks when model checking.
            let recent =
                server.table.recent().filter(|_| step.kind == StepKind::Handler && view.now.is_some());
            match recent {
                Some(recent) => check_changed_locks(step.node, server, disk, (recent, inverses), report),
                None => check_all_locks(step.node, server, disk, report),
            }
            if matches!(deadlock, Deadlock::WoundWait | Deadlock::WaitDie) {
                check_waits(view, step.node, server, recent, report);
            }
        }
        Control::Graph { .. } => check_versions(view, &server.config, step, disk, report),
        Control::Timestamp | Control::Nothing => {}
    }
}

fn check_all_locks(id: NodeId, server: &Server, disk: &Disk, report: &mut Vec<Broken>) {
    server.table.holders().for_each(|(key, holders)| check_compatible(id, key, holders, report));
    disk.prepared.iter().for_each(|(txn, it)| check_prepared(id, server, *txn, it, report));
}

/// Checks the locks that a step has changed, and the transactions that it has prepared or whose locks it has
/// released.
fn check_changed_locks(
    id: NodeId,
    server: &Server,
    disk: &Disk,
    (recent, inverses): (&Recent<TxnId>, &[Write]),
    report: &mut Vec<Broken>,
) {
    for key in &recent.keys {
        server.table.holders_of(key).into_iter().for_each(|it| check_compatible(id, key, it, report));
    }
    let voted =
        inverses.iter().filter_map(|it| if let Write::Prepared(txn, _) = it { Some(txn) } else { None });
    for txn in voted.chain(&recent.released) {
        disk.prepared.get(txn).into_iter().for_each(|it| check_prepared(id, server, *txn, it, report));
    }
}

fn check_compatible(id: NodeId, key: &str, holders: &SortedMap<TxnId, Mode>, report: &mut Vec<Broken>) {
    if holders.len() > 1 && holders.values().any(|mode| *mode == Mode::Exclusive) {
        let names: Vec<_> =
            holders.iter().map(|(txn, mode)| format!("{} ({mode:?})", format_txn(*txn))).collect();
        report.push(broken(
            "LocksCompatible",
            format!("at {id:?}, {key} is locked by {}", names.join(" and ")),
        ));
    }
}

fn check_prepared(id: NodeId, server: &Server, txn: TxnId, prepared: &Prepared, report: &mut Vec<Broken>) {
    let lacks = |key: &str, mode| server.table.held(txn, key).is_none_or(|held| held < mode);
    let reads = prepared.share.reads.iter().find(|(key, _)| lacks(key, Mode::Shared));
    let writes = prepared.share.writes.iter().find(|(key, _)| lacks(key, Mode::Exclusive));
    if let Some(key) = reads.map(|(key, _)| key).or(writes.map(|(key, _)| key)) {
        let detail = format!("{} is prepared at {id:?}, but has no lock on {key}", format_txn(txn));
        report.push(broken("PreparedLocked", detail));
    }
}

/// Checks that the wait-for graph of all servers has no cycle. A new cycle runs through a lock that has just changed.
fn check_waits(
    view: &View<'_, Node>,
    id: NodeId,
    server: &Server,
    recent: Option<&Recent<TxnId>>,
    report: &mut Vec<Broken>,
) {
    let table = |id: NodeId| match (view.get)(id)?.state? {
        Node::Server(server) => Some(&server.table),
        _ => None,
    };
    let mut open: Vec<(NodeId, &Arc<str>)> = match recent {
        Some(recent) if !recent.contended => return,
        Some(recent) => recent.keys.iter().map(|key| (id, key)).collect(),
        None => server.table.holders().map(|(key, _)| (id, key)).collect(),
    };
    // A prepared transaction has been granted all its locks, and its commit waits for none. If it is in a queue,
    // a restarted server has received a late duplicate of its request, and the decision will remove it.
    let disks = server.config.servers.iter().filter_map(|id| (view.get)(*id)).map(|node| node.disk);
    let prepared: BTreeSet<TxnId> = disks.flat_map(|disk| disk.prepared.keys().copied()).collect();
    let (mut graph, mut locks, mut blockers) = (WaitGraph::default(), BTreeSet::new(), BTreeSet::new());
    while let Some((at, key)) = open.pop() {
        let Some(here) = table(at).filter(|_| locks.insert((at, key))) else { continue };
        for (waiter, blocker) in here.edges_of(key) {
            if prepared.contains(&waiter) {
                continue;
            }
            graph.wait(waiter, blocker);
            if !blockers.insert(blocker) {
                continue;
            }
            for other in &server.config.servers {
                open.extend(
                    table(*other).into_iter().flat_map(|it| it.keys_of(blocker)).map(|key| (*other, key)),
                );
            }
        }
    }
    if let Some(cycle) = graph.cycle() {
        let names: Vec<_> = cycle.into_iter().map(format_txn).collect();
        report.push(broken("NoDeadlock", format!("{} wait for each other", names.join(" and "))));
    }
}

fn check_versions(
    view: &View<'_, Node>,
    config: &Config,
    step: &Step<'_, Node>,
    disk: &Disk,
    report: &mut Vec<Broken>,
) {
    let Some(coordinator) = (view.get)(config.coordinator) else { return };
    (step.writes)(&mut |write| {
        let mut writes = Vec::new();
        flatten(write, &mut writes);
        for write in &writes {
            let Write::Item(key, _) = write else { continue };
            let (held, known) =
                (disk.item(key).version, coordinator.disk.versions.get(key).copied().unwrap_or(0));
            if held > known {
                let detail =
                    format!("{:?} has version {held} of {key}, the coordinator only {known}", step.node);
                report.push(broken("VersionsBehind", detail));
            }
        }
    });
}

fn format_txn(txn: TxnId) -> String {
    format!("transaction {} of {:?} (attempt {})", txn.age, txn.client, txn.attempt)
}
