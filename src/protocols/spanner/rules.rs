//! The protocol's pure rules: the choice of a commit timestamp, and the response to a query for an outcome.
//!
//! Servers use these functions. A [`RuleInput`] evaluates them, and the rules for safe time and locks, on
//! hypothetical input.
use std::sync::Arc;

use distlab_components::commitment::Txn;
use distlab_components::locks::{LockTable, Mode, Prevention};
use distlab_components::store::Tablet;
use distlab_components::store::tablet::{End, Record, Stamp};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::SortedMap;

/// Returns a commit timestamp that is at least `latest`, at least every prepare timestamp, and greater than
/// `last`.
pub fn commit_stamp(latest: Stamp, prepared: impl IntoIterator<Item = Stamp>, last: Stamp) -> Stamp {
    prepared.into_iter().fold(latest.max(last.saturating_add(1)), Stamp::max)
}

/// The coordinator's reaction to a query for the outcome of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum InquiryAction {
    /// Reports the logged outcome, for a commit once its timestamp has passed.
    Ended(End),
    /// Waits, because the transaction is still being decided.
    Wait,
    /// Logs an abort and then reports it, so that the unknown transaction cannot commit later.
    WriteAbort,
}

/// Returns the coordinator's reaction to a query, given the logged `outcome` and whether it is still
/// `deciding`.
pub fn inquiry_action(outcome: Option<End>, deciding: bool) -> InquiryAction {
    match outcome {
        Some(end) => InquiryAction::Ended(end),
        None if deciding => InquiryAction::Wait,
        None => InquiryAction::WriteAbort,
    }
}

/// A hypothetical situation on which a rule is evaluated.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum RuleInput {
    /// Computes a commit timestamp.
    Stamp {
        /// `TT.now().latest` when the commit request arrives.
        latest: Stamp,
        /// The participants' prepare timestamps.
        prepared: Vec<Stamp>,
        /// The last timestamp that the coordinator has assigned.
        last: Stamp,
    },
    /// Determines whether a replica can serve a read.
    Safe {
        /// The log records that the replica has applied.
        applied: Vec<Record>,
        /// The timestamp of the read.
        at: Stamp,
        /// The key to read.
        key: Arc<str>,
    },
    /// Computes the state of a wound-wait lock table after some events.
    Locks {
        /// The events, in order. A smaller owner number means an older transaction.
        steps: Vec<LockStep>,
    },
    /// Determines the coordinator's reaction to a query for an outcome.
    Outcome {
        /// The log of the coordinator's group.
        log: Vec<Record>,
        /// The queried transaction.
        txn: Txn,
        /// Whether the coordinator is still deciding the transaction.
        deciding: bool,
    },
}

/// An event at a lock table.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum LockStep {
    /// A transaction requests a lock.
    Lock {
        /// The requesting transaction.
        owner: i64,
        /// The key to lock.
        key: Arc<str>,
        /// The lock mode.
        mode: Mode,
    },
    /// A transaction is prepared, and can no longer be wounded.
    Prepared {
        /// The prepared transaction.
        owner: i64,
    },
    /// A transaction ends, and releases its locks.
    Outcome {
        /// The transaction that ends.
        owner: i64,
    },
}

/// The answer to a [`RuleInput`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RuleOutput {
    /// The commit timestamp.
    Stamp(Stamp),
    /// Whether the replica can serve the read.
    Safe {
        /// The replica's safe time.
        safe: Stamp,
        /// Whether the read's timestamp is at or before the safe time.
        answers: bool,
        /// Whether the read's timestamp is at or before the safe time of its key.
        by_key: bool,
    },
    /// The final state of the lock table.
    Locks {
        /// The granted locks, as owner, key and mode.
        held: Vec<(i64, Arc<str>, Mode)>,
        /// The transactions that are waiting for a lock.
        waiting: Vec<i64>,
        /// The transactions that were wounded and lost all their locks.
        wounded: Vec<i64>,
    },
    /// The coordinator's reaction.
    Outcome(InquiryAction),
}

impl RuleInput {
    /// Evaluates the rule.
    pub fn answer(&self) -> RuleOutput {
        let tablet = |records: &[Record]| {
            let mut tablet = Tablet::default();
            records.iter().for_each(|it| tablet.write(it));
            tablet
        };
        match self {
            Self::Stamp { latest, prepared, last } => {
                RuleOutput::Stamp(commit_stamp(*latest, prepared.iter().copied(), *last))
            }
            Self::Safe { applied, at, key } => {
                let it = tablet(applied);
                let (answers, by_key) = (*at <= it.safe_time(), *at <= it.safe_time_of(key));
                RuleOutput::Safe { safe: it.safe_time(), answers, by_key }
            }
            Self::Locks { steps } => locks(steps),
            Self::Outcome { log, txn, deciding } => {
                RuleOutput::Outcome(inquiry_action(tablet(log).outcome(*txn), *deciding))
            }
        }
    }
}

/// Applies `steps` to an empty lock table, and returns its final state.
fn locks(steps: &[LockStep]) -> RuleOutput {
    let mut table: LockTable<i64> = LockTable::default();
    let mut wounded = Vec::new();
    for step in steps {
        let changes = match step {
            LockStep::Lock { owner, key, mode } => table.request(*owner, key, *mode, Prevention::WoundWait),
            LockStep::Prepared { owner } => {
                table.pin(*owner);
                continue;
            }
            LockStep::Outcome { owner } => table.release(*owner, Prevention::WoundWait),
        };
        wounded.extend(changes.killed);
    }
    let each = |(key, holders): (&Arc<str>, &SortedMap<i64, Mode>)| {
        holders.iter().map(|(owner, mode)| (*owner, key.clone(), *mode)).collect::<Vec<_>>()
    };
    let held = table.holders().flat_map(each).collect();
    let mut waiting: Vec<i64> = table.waits().into_iter().map(|(waiter, _)| waiter).collect();
    waiting.dedup();
    RuleOutput::Locks { held, waiting, wounded }
}
