//! The safety invariants of atomic commit, checked after every step. The checks keep no state: they read the
//! disks of all nodes, including crashed ones, and the locks of the node that took the step.
//!
//! | invariant | lecture notes; Bernstein, Hadzilacos, Goodman (1987), 7.3 | TLA+ (TCommit, TwoPhase; Lamport) |
//! |---|---|---|
//! | Agreement | definition 6.5, atomicity; AC1: all nodes that decide reach the same decision | `TCConsistent` |
//! | DecisionStable | definition 6.7; AC2: a decision is not reversed | `[]` of `rmState` final |
//! | CommitValid | definition 6.5, all voted YES; AC3 | `TMCommit` needs `tmPrepared = RM` |
//! | AppliedOnce | a commit installs exactly what was prepared, and only a commit installs anything | |
//! | LocksHeld | definition 6.6: exactly the in-doubt transactions hold locks | |
//!
//! A decision counts even before it is durable. If a crash loses it, no other node has seen it.

use distlab_components::commitment::{
    Decision, Key, Ledger, Locks, Open, Participants, Record, RecordedOutcome, Txn, Write,
};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Broken, NodeId, Protocol, SortedSet, Step, StepKind, View, broken};

use super::Node;
use super::config::ClientConfig;

/// The names of the invariants.
pub const INVARIANTS: &[&str] = &["Agreement", "DecisionStable", "CommitValid", "AppliedOnce", "LocksHeld"];

/// A participant with at most this many locks has all of them checked after each step. With more, only the
/// locks of the transactions that the step wrote a record for are checked.
const MAX_FULLY_CHECKED_LOCKS: usize = 16;

/// A function that returns the configuration of a client, or `None` if the node is down or is not a client.
pub(crate) type Clients<'f, 'a> = &'f dyn Fn(NodeId) -> Option<&'a ClientConfig>;

/// The monitor that checks the invariants of two-phase commit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Monitor;

impl distlab_sim::Monitor<Node> for Monitor {
    const INVARIANTS: &'static [&'static str] = INVARIANTS;

    fn check(&mut self, view: &View<'_, Node>, step: &Step<'_, Node>, report: &mut Vec<Broken>) {
        let client = |id: NodeId| match (view.get)(id)?.state? {
            Node::Client(client) => Some(&*client.config),
            _ => None,
        };
        let locks = (view.get)(step.node).and_then(|node| match node.state {
            Some(Node::Participant(participant)) => Some(&participant.locks),
            _ => None,
        });
        check_with_clients(view, step, locks, &client, report);
    }
}

/// Checks one step of any protocol that keeps its records in a [`Ledger`]. `locks` are those of the node that
/// took the step, if it is a live participant.
pub fn check<P: Protocol<Disk = Ledger>>(
    view: &View<'_, P>,
    step: &Step<'_, P>,
    locks: Option<&Locks>,
    report: &mut Vec<Broken>,
) {
    check_with_clients(view, step, locks, &|_| None, report);
}

/// Like [`check`], but uses the clients' configurations to read only the disks of the nodes that can take
/// part in a transaction.
pub(crate) fn check_with_clients<P: Protocol<Disk = Ledger>>(
    view: &View<'_, P>,
    step: &Step<'_, P>,
    locks: Option<&Locks>,
    clients: Clients<'_, '_>,
    report: &mut Vec<Broken>,
) {
    let Some(node) = (view.get)(step.node) else { return };
    match locks {
        Some(locks) if locks.iter().len() > MAX_FULLY_CHECKED_LOCKS && step.kind == StepKind::Handler => {
            check_written_locks(step, node.disk, locks, report);
        }
        Some(locks) => check_locks(step, node.disk, locks, report),
        None => {}
    }
    if step.kind == StepKind::Edited {
        // A manual edit has no undo records, so check every transaction on the disk.
        let ledger = node.disk;
        let txns: SortedSet<Txn> = ledger.open.keys().chain(ledger.settled.keys()).copied().collect();
        for txn in txns {
            let lists = [listed(ledger.open.get(&txn), ledger.settled.get(&txn)), None];
            check_decisions(view, txn, &involved(view.len, step.node, clients(txn.client), lists), report);
        }
        return;
    }
    (step.writes)(&mut |inverse| {
        let Write::Record(record) = inverse else { return };
        let Record { txn, open, settled, values } = &**record;
        if step.kind == StepKind::Handler {
            check_stable(step, node.disk, *txn, settled.as_ref(), report);
            check_applied(step, node.disk, *txn, open.as_ref(), values.is_empty(), report);
        }
        let now = listed(node.disk.open.get(txn), node.disk.settled.get(txn));
        let lists = [now, listed(open.as_ref(), settled.as_ref())];
        check_decisions(view, *txn, &involved(view.len, step.node, clients(txn.client), lists), report);
    });
}

/// Returns all participants of a transaction, if these records of one node name them.
fn listed<'a>(open: Option<&'a Open>, settled: Option<&'a RecordedOutcome>) -> Option<&'a Participants> {
    match (open, settled) {
        (Some(Open::Prepared { participants, .. }), _)
        | (_, Some(RecordedOutcome::Committed { participants, .. })) => Some(participants),
        (Some(Open::Collecting(collecting)), _) => Some(&collecting.participants),
        _ => None,
    }
}

/// Returns the nodes that may have a record of a transaction, sorted by ID. Falls back to all `len` nodes if
/// the client's configuration or the participants are unknown.
fn involved(
    len: u32,
    writer: NodeId,
    client: Option<&ClientConfig>,
    lists: [Option<&Participants>; 2],
) -> Vec<NodeId> {
    let mut nodes: Vec<NodeId> = lists.into_iter().flatten().flat_map(|it| it.iter().copied()).collect();
    match client {
        Some(client) if !nodes.is_empty() => nodes.push(client.coordinator),
        Some(client) if !client.participants.is_empty() => {
            nodes.extend(client.participants.iter().chain([&client.coordinator]));
        }
        _ => nodes.extend((0..len).map(NodeId)),
    }
    nodes.push(writer);
    nodes.sort_unstable();
    nodes.dedup();
    nodes
}

/// Checks that all decisions on `txn` agree, and that it committed only if every participant voted YES.
fn check_decisions<P: Protocol<Disk = Ledger>>(
    view: &View<'_, P>,
    txn: Txn,
    involved: &[NodeId],
    report: &mut Vec<Broken>,
) {
    let nodes = || involved.iter().filter_map(|id| Some((*id, (view.get)(*id)?)));
    let (mut committed, mut aborted) = (None, None);
    for (id, node) in nodes() {
        match node.disk.settled.get(&txn) {
            Some(RecordedOutcome::Committed { participants, .. }) => committed = Some((id, participants)),
            Some(RecordedOutcome::Aborted) => aborted = Some(id),
            None => {}
        }
    }
    let Some((decider, participants)) = committed else { return };
    if let Some(aborted) = aborted {
        let detail = format!("{decider:?} has committed {}, {aborted:?} has aborted it", show(txn));
        report.push(broken("Agreement", detail));
    }
    // A commit record may not list all participants, so also use the lists in the other nodes' records.
    let mut lists: Vec<&Participants> = vec![participants];
    for (_, node) in nodes() {
        match node.disk.open.get(&txn) {
            Some(Open::Prepared { participants, .. }) => lists.push(participants),
            Some(Open::Collecting(collecting)) => lists.push(&collecting.participants),
            Some(Open::Announcing { .. }) | None => {}
        }
    }
    let ready = |ledger: &Ledger| {
        ledger.staged(txn).is_some() || ledger.decision(txn).is_some() // Agreement reports aborts
    };
    lists.dedup();
    let unready = lists
        .into_iter()
        .flat_map(|it| it.iter())
        .find(|id| (view.get)(**id).is_none_or(|node| !ready(node.disk)));
    if let Some(unready) = unready {
        let detail = format!("{decider:?} has committed {}, {unready:?} has no vote", show(txn));
        report.push(broken("CommitValid", detail));
    }
}

/// Checks that a decision has not changed.
fn check_stable<P: Protocol<Disk = Ledger>>(
    step: &Step<'_, P>,
    ledger: &Ledger,
    txn: Txn,
    before: Option<&RecordedOutcome>,
    report: &mut Vec<Broken>,
) {
    let (before, now) = (before.map(RecordedOutcome::decision), ledger.decision(txn));
    if before.is_some() && now != before {
        let [before, now] = [before, now].map(|it| match it {
            Some(Decision::Commit) => "committed",
            Some(Decision::Abort) => "aborted",
            None => "undecided",
        });
        let detail = format!("{:?} changes {} from {before} to {now}", step.node, show(txn));
        report.push(broken("DecisionStable", detail));
    }
}

/// Checks that data changes only when a prepared transaction commits, and only to the prepared values.
fn check_applied<P: Protocol<Disk = Ledger>>(
    step: &Step<'_, P>,
    ledger: &Ledger,
    txn: Txn,
    before: Option<&Open>,
    untouched: bool,
    report: &mut Vec<Broken>,
) {
    let commits = ledger.decision(txn) == Some(Decision::Commit) && !ledger.open.contains_key(&txn);
    let wrong = match before {
        Some(Open::Prepared { staged, .. }) if commits => {
            let held = |key| ledger.values.get(key).cloned().unwrap_or_default();
            staged.writes.iter().any(|(key, value)| held(key) != *value)
        }
        _ => !untouched,
    };
    if wrong {
        let detail =
            format!("{:?} does not apply the prepared writes of {} exactly once", step.node, show(txn));
        report.push(broken("AppliedOnce", detail));
    }
}

/// Checks that exactly the keys of in-doubt transactions are locked.
fn check_locks<P: Protocol<Disk = Ledger>>(
    step: &Step<'_, P>,
    ledger: &Ledger,
    locks: &Locks,
    report: &mut Vec<Broken>,
) {
    for (txn, staged) in ledger.in_doubt() {
        staged.keys.iter().for_each(|key| check_lock(step.node, ledger, locks, (key, txn), report));
    }
    locks.iter().for_each(|(key, txn)| check_lock(step.node, ledger, locks, (key, *txn), report));
}

/// Checks the locks of the transactions that a step has written a record about.
fn check_written_locks<P: Protocol<Disk = Ledger>>(
    step: &Step<'_, P>,
    ledger: &Ledger,
    locks: &Locks,
    report: &mut Vec<Broken>,
) {
    (step.writes)(&mut |inverse| {
        let Write::Record(record) = inverse else { return };
        for open in [record.open.as_ref(), ledger.open.get(&record.txn)] {
            let Some(Open::Prepared { staged, .. }) = open else { continue };
            staged
                .keys
                .iter()
                .for_each(|key| check_lock(step.node, ledger, locks, (key, record.txn), report));
        }
    });
}

/// Checks that a transaction holds the lock on a key exactly if it is in doubt and uses the key.
fn check_lock(id: NodeId, ledger: &Ledger, locks: &Locks, (key, txn): (&Key, Txn), report: &mut Vec<Broken>) {
    let needs = ledger.staged(txn).is_some_and(|it| it.keys.contains(key));
    let detail = match (needs, locks.holder(key) == Some(txn)) {
        (true, false) => format!("{id:?} is in doubt about {}, but has not locked {key} for it", show(txn)),
        (false, true) => format!("{id:?} has locked {key} for {}, but is not in doubt about it", show(txn)),
        _ => return,
    };
    report.push(broken("LocksHeld", detail));
}

fn show(txn: Txn) -> String {
    format!("transaction {}", txn.named())
}
