//! What must hold after every step.
//!
//! | invariant | where from |
//! |---|---|
//! | DecidedOnce, CommitDecided, NothingDropped | Gray and Lamport, *Consensus on Transaction Commit*, `TCConsistent` |
//! | LocksCompatible, PreparedLocked | strict two-phase locking, by definition |
//! | NoDeadlock | Rosenkrantz, Stearns and Lewis (1978), theorem of wound-wait and wait-die |
//! | VersionsBehind | notes, Definition 6.4: the servers commit on OK, and not before |

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use distlab_components::locks::{Mode, Recent, WaitGraph};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Broken, NodeId, SortedMap, Step, StepKind, View};

use super::Node;
use super::config::{Config, Control, Deadlock};
use super::disk::{Disk, Prepared, Write};
use super::message::TxnId;
use super::server::Server;

/// What the invariants remember.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Monitor {
    /// What the coordinator has said: whether a transaction committed.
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

/// The single writes in it, in order.
fn flatten(write: &Write, into: &mut Vec<Write>) {
    match write {
        Write::All(writes) => writes.iter().rev().for_each(|write| flatten(write, into)),
        write => into.push(write.clone()),
    }
}

impl Monitor {
    /// The coordinator has written down how a transaction ended, or lost that in a crash.
    fn check_outcomes(&mut self, inverses: &[Write], disk: &Disk, kind: StepKind, report: &mut Vec<Broken>) {
        for inverse in inverses {
            let Write::Ended(lane, before) = inverse else { continue };
            if kind != StepKind::Handler {
                // What nobody has heard of may be decided otherwise.
                if let Some(lost) = before {
                    self.outcomes.remove(&lost.txn);
                }
                continue;
            }
            let Some(ended) = disk.ended.get(lane) else { continue };
            let commit = ended.end.is_ok();
            if self.outcomes.insert(ended.txn, commit).is_some_and(|it| it != commit) {
                report.push(broken("DecidedOnce", format!("{} has two outcomes", show(ended.txn))));
            }
        }
    }

    /// A server has carried out what it was prepared for, or dropped it.
    fn check_commits(&self, inverses: &[Write], disk: &Disk, report: &mut Vec<Broken>) {
        let wrote = inverses.iter().any(|it| matches!(it, Write::Item(..)));
        for inverse in inverses {
            let Write::Prepared(txn, Some(prepared)) = inverse else { continue };
            if disk.prepared.contains_key(txn) {
                continue; // in another round
            }
            let committed = self.outcomes.get(txn) == Some(&true);
            if wrote && !committed {
                report.push(broken(
                    "CommitDecided",
                    format!("{} is applied, but was not committed", show(*txn)),
                ));
            }
            // In timestamp order something newer may be there already.
            let there = |key: &str| wrote || disk.item(key).version >= prepared.serial;
            if committed && !prepared.share.writes.iter().all(|(key, _)| there(key)) {
                report
                    .push(broken("NothingDropped", format!("{} is dropped, but was committed", show(*txn))));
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
            // An exploration merges equal states, whose records of changes may differ.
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

/// Checks the locks that a step has changed, and the transactions that it has prepared or taken locks from.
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

fn check_compatible(id: NodeId, key: &str, holders: &BTreeMap<TxnId, Mode>, report: &mut Vec<Broken>) {
    if holders.len() > 1 && holders.values().any(|mode| *mode == Mode::Exclusive) {
        let names: Vec<_> = holders.iter().map(|(txn, mode)| format!("{} ({mode:?})", show(*txn))).collect();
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
        let detail = format!("{} is prepared at {id:?}, but has no lock on {key}", show(txn));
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
    let (mut graph, mut locks, mut blockers) = (WaitGraph::default(), BTreeSet::new(), BTreeSet::new());
    while let Some((at, key)) = open.pop() {
        let Some(here) = table(at).filter(|_| locks.insert((at, key))) else { continue };
        for (waiter, blocker) in here.edges_of(key) {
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
        let names: Vec<_> = cycle.into_iter().map(show).collect();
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

fn show(txn: TxnId) -> String {
    format!("transaction {} of {:?} (attempt {})", txn.age, txn.client, txn.attempt)
}

fn broken(invariant: &'static str, detail: String) -> Broken {
    Broken { invariant: invariant.into(), detail }
}
