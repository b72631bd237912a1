//! The rules that need nobody but who applies them: how a commit is stamped, and what is said of one that is over.
//!
//! The protocol goes by them, and whoever wants to try them can ask a server what they say ([`Question`]).
use std::collections::BTreeMap;
use std::sync::Arc;

use distlab_components::commitment::Txn;
use distlab_components::locks::{LockTable, Mode, Prevention};
use distlab_components::store::Tablet;
use distlab_components::store::tablet::{End, Record, Stamp};
use distlab_data::{Deserialize, Serialize};

/// The stamp of a commit: not before now, nor before anybody is prepared for, and above all that was stamped here.
pub fn commit_stamp(latest: Stamp, prepared: impl IntoIterator<Item = Stamp>, last: Stamp) -> Stamp {
    prepared.into_iter().fold(latest.max(last.saturating_add(1)), Stamp::max)
}

/// What a coordinator's group does when it is asked about a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Asked {
    /// It says how it ended, once its stamp has passed.
    Ended(End),
    /// It is still deciding.
    Wait,
    /// Nobody decides it: it writes that it is aborted, so that it cannot be committed later, and then says so.
    WriteAbort,
}

/// What becomes of a question about a transaction.
pub fn asked(outcome: Option<End>, deciding: bool) -> Asked {
    match outcome {
        Some(end) => Asked::Ended(end),
        None if deciding => Asked::Wait,
        None => Asked::WriteAbort,
    }
}

/// What the rules say of a made-up situation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Question {
    /// Which stamp does a commit get?
    Stamp {
        /// The latest that it can be when the commit message comes.
        latest: Stamp,
        /// The stamps of those who are prepared.
        prepared: Vec<Stamp>,
        /// The last stamp that was given.
        last: Stamp,
    },
    /// Does a replica that has applied this answer a read?
    Safe {
        /// What it has applied.
        applied: Vec<Record>,
        /// When the read is.
        at: Stamp,
        /// Of which key.
        key: Arc<str>,
    },
    /// Who has which lock in the end?
    Locks {
        /// What happens. Owners are numbered by age, the oldest first.
        steps: Vec<LockStep>,
    },
    /// What does a coordinator's group say of a transaction?
    Outcome {
        /// Its log.
        log: Vec<Record>,
        /// About which.
        txn: Txn,
        /// Whether its leader is deciding it.
        deciding: bool,
    },
}

/// Something that happens at a lock table.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum LockStep {
    /// Somebody wants a lock.
    Lock {
        /// Who.
        owner: i64,
        /// Which.
        key: Arc<str>,
        /// How.
        mode: Mode,
    },
    /// Somebody is prepared.
    Prepared {
        /// Who.
        owner: i64,
    },
    /// Somebody is over.
    Outcome {
        /// Who.
        owner: i64,
    },
}

/// The answer to a [`Question`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Said {
    /// This stamp.
    Stamp(Stamp),
    /// Whether it answers.
    Safe {
        /// Up to when nothing more can come.
        safe: Stamp,
        /// Whether the read is not after that.
        answers: bool,
        /// Whether it is not after the safe time of its key.
        by_key: bool,
    },
    /// These.
    Locks {
        /// Who has what.
        held: Vec<(i64, Arc<str>, Mode)>,
        /// Who waits.
        waiting: Vec<i64>,
        /// Who lost all.
        wounded: Vec<i64>,
    },
    /// This.
    Outcome(Asked),
}

impl Question {
    /// What the rules say.
    pub fn answer(&self) -> Said {
        let tablet = |records: &[Record]| {
            let mut tablet = Tablet::default();
            records.iter().for_each(|it| tablet.write(it));
            tablet
        };
        match self {
            Self::Stamp { latest, prepared, last } => {
                Said::Stamp(commit_stamp(*latest, prepared.iter().copied(), *last))
            }
            Self::Safe { applied, at, key } => {
                let it = tablet(applied);
                let (answers, by_key) = (*at <= it.safe_time(), *at <= it.safe_time_of(key));
                Said::Safe { safe: it.safe_time(), answers, by_key }
            }
            Self::Locks { steps } => locks(steps),
            Self::Outcome { log, txn, deciding } => {
                Said::Outcome(asked(tablet(log).outcome(*txn), *deciding))
            }
        }
    }
}

/// Plays some steps at a lock table.
fn locks(steps: &[LockStep]) -> Said {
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
    let each = |(key, holders): (&Arc<str>, &BTreeMap<i64, Mode>)| {
        holders.iter().map(|(owner, mode)| (*owner, key.clone(), *mode)).collect::<Vec<_>>()
    };
    let held = table.holders().flat_map(each).collect();
    let mut waiting: Vec<i64> = table.waits().into_iter().map(|(waiter, _)| waiter).collect();
    waiting.dedup();
    Said::Locks { held, waiting, wounded }
}
