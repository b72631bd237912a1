//! The persistent state of atomic commit: transaction records and committed data.
use std::collections::BTreeMap;
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, Storage, Value};

use super::{Answers, Decision, Participants, Staged, Txn, Values};

/// The stable storage of a coordinator, participant or client.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default)]
pub struct Ledger {
    /// Number of times the node has started. Maintained only by clients and by a coordinator with presumed
    /// abort.
    pub incarnation: u32,
    /// Transactions for which this node still has work to do.
    pub open: BTreeMap<Txn, Open>,
    /// Transactions whose outcome this node knows.
    pub settled: BTreeMap<Txn, RecordedOutcome>,
    /// A participant's data.
    pub values: Values,
}

/// The record of a transaction for which a node still has work to do.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Open {
    /// The coordinator is collecting votes.
    Collecting(Collecting),
    /// The coordinator has decided, and some participants have not acknowledged the decision.
    Announcing {
        /// The decision.
        decision: Decision,
        /// The participants that must receive the decision.
        participants: Participants,
    },
    /// The participant has voted YES. It is able to commit, and must not decide unilaterally.
    Prepared {
        /// The coordinator that requested the vote.
        coordinator: NodeId,
        /// All participants of the transaction.
        participants: Participants,
        /// The pending writes, and the keys that stay locked until the decision.
        staged: Arc<Staged>,
        /// Whether the participant has received the pre-commit (three-phase commit only).
        precommitted: bool,
    },
}

/// The coordinator's record of an undecided transaction.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Collecting {
    /// The participants whose votes were requested.
    pub participants: Participants,
    /// The participants that voted YES, with the values that each read.
    pub votes: BTreeMap<NodeId, Answers>,
}

impl Collecting {
    /// Creates a record without votes.
    pub fn new(participants: Participants) -> Self {
        Self { participants, votes: BTreeMap::new() }
    }
    /// Returns `true` if all participants have voted YES.
    pub fn is_unanimous(&self) -> bool {
        self.participants.iter().all(|it| self.votes.contains_key(it))
    }
    /// Returns the values that the participants read, concatenated in the order of `participants`.
    pub fn answers(&self) -> Answers {
        let votes = self.participants.iter().filter_map(|it| self.votes.get(it));
        votes.flat_map(|answers| answers.iter().cloned()).collect()
    }
}

/// A node's record of the outcome of a transaction.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RecordedOutcome {
    /// The transaction committed.
    Committed {
        /// All participants of the transaction.
        participants: Participants,
        /// The values to return to the client. Empty except at the coordinator.
        answers: Answers,
    },
    /// The transaction aborted.
    Aborted,
}

impl RecordedOutcome {
    /// Returns the decision.
    pub fn decision(&self) -> Decision {
        match self {
            Self::Committed { .. } => Decision::Commit,
            Self::Aborted => Decision::Abort,
        }
    }
}

/// A write to a [`Ledger`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Write {
    /// Stores the node's incarnation when it starts.
    Incarnation(u32),
    /// Atomically replaces the records of one transaction. Boxed, because the largest write type of any
    /// protocol determines the size of every effect.
    Record(Box<Record>),
}

/// An atomic update of the records and data of one transaction.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Record {
    /// The transaction whose records are replaced.
    pub txn: Txn,
    /// The new entry in `Ledger::open`; `None` removes the entry.
    pub open: Option<Open>,
    /// The outcome, or `None` if the transaction is undecided.
    pub settled: Option<RecordedOutcome>,
    /// New values of keys. Null deletes the key.
    pub values: Values,
}

impl Storage for Ledger {
    type Write = Write;

    fn apply(&mut self, write: Write) -> Write {
        match write {
            Write::Incarnation(new) => Write::Incarnation(std::mem::replace(&mut self.incarnation, new)),
            Write::Record(record) => {
                let Record { txn, open, settled, values } = *record;
                let mut replace_value = |(key, value): (Arc<str>, Value)| {
                    let new = Some(value).filter(|it| *it != Value::Null);
                    let old = replace(&mut self.values, key.clone(), new).unwrap_or_default();
                    (key, old)
                };
                let values = values.into_iter().map(&mut replace_value).collect();
                let open = replace(&mut self.open, txn, open);
                let settled = replace(&mut self.settled, txn, settled);
                Write::Record(Box::new(Record { txn, open, settled, values }))
            }
        }
    }
}

fn replace<K: Ord, V>(map: &mut BTreeMap<K, V>, key: K, new: Option<V>) -> Option<V> {
    match new {
        Some(new) => map.insert(key, new),
        None => map.remove(&key),
    }
}

impl Ledger {
    /// Returns the decision for `txn`, if this node knows it.
    pub fn decision(&self, txn: Txn) -> Option<Decision> {
        self.settled.get(&txn).map(RecordedOutcome::decision)
    }

    /// Returns the pending writes of `txn`, if this participant is in doubt about it.
    pub fn staged(&self, txn: Txn) -> Option<&Arc<Staged>> {
        match self.open.get(&txn) {
            Some(Open::Prepared { staged, .. }) => Some(staged),
            _ => None,
        }
    }

    /// Returns the in-doubt transactions (voted YES, decision unknown) with their pending writes.
    pub fn in_doubt(&self) -> impl Iterator<Item = (Txn, &Arc<Staged>)> {
        self.open.iter().filter_map(|(txn, open)| match open {
            Open::Prepared { staged, .. } => Some((*txn, staged)),
            _ => None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_write_is_undone_by_its_inverse() {
        let txn = Txn::new(NodeId(9), 1, 1);
        let participants: Participants = [NodeId(1)].into();
        let values: Values = [("x".into(), 1.into()), ("y".into(), Value::Null)].into();
        let mut ledger = Ledger { values: [("y".into(), 2.into())].into(), ..Ledger::default() };
        let (before, staged) = (ledger.clone(), Staged::default().into());
        let open = Open::Prepared {
            coordinator: NodeId(0),
            participants: participants.clone(),
            staged,
            precommitted: false,
        };
        let prepared =
            Write::Record(Box::new(Record { txn, open: Some(open), settled: None, values: Values::new() }));
        let settled = RecordedOutcome::Committed { participants, answers: [].into() };
        let committed = Write::Record(Box::new(Record { txn, open: None, settled: Some(settled), values }));
        let undo = [prepared, committed].map(|write| ledger.apply(write));
        assert_eq!(ledger.values.keys().map(|it| &**it).collect::<Vec<_>>(), ["x"]);
        assert_eq!(ledger.decision(txn), Some(Decision::Commit));
        for inverse in undo.into_iter().rev() {
            ledger.apply(inverse);
        }
        assert_eq!(ledger, before);
    }
}
