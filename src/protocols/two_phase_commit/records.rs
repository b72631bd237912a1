//! The steps that two- and three-phase commit share: the changes of a node's ledger and locks. Messages and timers
//! are left to the protocols.
use std::sync::Arc;

use distlab_components::commitment::{
    Answers, Collecting, Decision, Ledger, Locks, Op, Open, Participants, Record, RecordedOutcome, Staged,
    Txn, Values, Write, stage,
};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, Protocol, StateRecorder};

/// A participant's state of a transaction before the vote. At least one of the two fields is set.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Working {
    /// The operations, once they have arrived from the client.
    pub ops: Option<Arc<[Op]>>,
    /// The coordinator and all participants, once the vote request has arrived.
    pub asked: Option<(NodeId, Participants)>,
}

/// A transaction that a participant can vote on.
pub struct Ballot {
    ops: Arc<[Op]>,
    /// The node that requested the vote.
    pub coordinator: NodeId,
    participants: Participants,
}

impl Working {
    /// Returns the transaction if both its operations and the vote request have arrived.
    pub fn ballot(&self) -> Option<Ballot> {
        let (ops, (coordinator, participants)) = (self.ops.clone()?, self.asked.clone()?);
        Some(Ballot { ops, coordinator, participants })
    }
}

/// Returns `true` if the node has an open or settled record of `txn`.
pub fn has_record(ledger: &Ledger, txn: Txn) -> bool {
    ledger.open.contains_key(&txn) || ledger.settled.contains_key(&txn)
}

/// Replaces the record of `txn`.
pub fn write<P: Protocol<Disk = Ledger>>(
    cx: &mut Cx<'_, P>,
    txn: Txn,
    open: Option<Open>,
    settled: Option<RecordedOutcome>,
) {
    cx.write(Write::Record(Box::new(Record { txn, open, settled, values: Values::new() })));
}

/// Records a participant's irrevocable vote: YES if the operations succeed, no random NO is drawn, and all locks
/// are acquired. Returns the staged transaction for YES.
pub fn vote<P: Protocol<Disk = Ledger>>(
    cx: &mut Cx<'_, P>,
    locks: &mut Locks,
    txn: Txn,
    Ballot { ops, coordinator, participants }: Ballot,
    no_per_million: u32,
) -> Option<Arc<Staged>> {
    let able = stage(&cx.disk().values, &ops).filter(|_| !cx.chance(no_per_million));
    let Some(staged) = able.filter(|staged| locks.take(txn, &staged.keys)).map(Arc::new) else {
        cx.note("voted no", txn.number());
        write(cx, txn, None, Some(RecordedOutcome::Aborted));
        return None;
    };
    let prepared = Open::Prepared { coordinator, participants, staged: staged.clone(), precommitted: false };
    write(cx, txn, Some(prepared), None);
    Some(staged)
}

/// Records that a participant has committed, together with the transaction's writes.
pub fn commit<P: Protocol<Disk = Ledger>>(
    cx: &mut Cx<'_, P>,
    txn: Txn,
    participants: Participants,
    staged: &Staged,
) {
    let settled = Some(RecordedOutcome::Committed { participants, answers: Answers::default() });
    cx.write(Write::Record(Box::new(Record { txn, open: None, settled, values: staged.writes.clone() })));
}

/// Records a coordinator's decision, and the participants whose acknowledgments are `awaited`.
pub fn decide<P: Protocol<Disk = Ledger>>(
    cx: &mut Cx<'_, P>,
    txn: Txn,
    collecting: Collecting,
    decision: Decision,
    awaited: Option<Participants>,
) {
    let settled = match decision {
        Decision::Commit => RecordedOutcome::Committed {
            answers: collecting.answers(),
            participants: collecting.participants,
        },
        Decision::Abort => RecordedOutcome::Aborted,
    };
    write(cx, txn, awaited.map(|participants| Open::Announcing { decision, participants }), Some(settled));
}

/// Returns the decision and the values read that a coordinator reports. A transaction without a record is aborted.
pub fn result(ledger: &Ledger, txn: Txn) -> (Decision, Answers) {
    match ledger.settled.get(&txn) {
        Some(RecordedOutcome::Committed { answers, .. }) => (Decision::Commit, answers.clone()),
        Some(RecordedOutcome::Aborted) | None => (Decision::Abort, Answers::default()),
    }
}

/// Records whether a participant, whose ledger is given, is in doubt, and the node's last decision (0: none,
/// 1: commit, 2: abort).
pub(crate) fn trace_state(participant: Option<&Ledger>, recorder: &mut StateRecorder<'_>) {
    if !recorder.has_written() && !recorder.has_noted() {
        return;
    }
    let is_in_doubt = participant.is_some_and(|ledger| !ledger.open.is_empty());
    let decision = match participant {
        None => recorder.last_note(&["commit", "abort"]).map(|index| index as i64 + 1),
        Some(_) => match recorder.last_note(&["committed", "in doubt", "precommitted"]) {
            Some(0) => Some(1),
            // Every other write of a participant's handler is an abort, also before it has voted.
            None if recorder.is_after_handler() && recorder.has_written() => Some(2),
            _ => None,
        },
    };
    recorder.record(&[is_in_doubt.into(), decision.unwrap_or(recorder.previous(1))], None);
}
