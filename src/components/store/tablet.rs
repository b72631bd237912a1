//! The replicated state of a Spanner group: a multi-version key-value store with its prepared and finished
//! transactions.
//!
//! Lecture notes, section 2.13, definition 13.2; Corbett et al. (2012), sections 2.1 and 4.1.3.
//!
//! ```text
//!   nothing --Prepare--> prepared --Commit--> committed: its writes are versions of their keys
//!      |                     '------Abort---> aborted
//!      '--Commit (single group, or at the coordinator), Abort--> committed, aborted
//! ```
//! If the log has two outcomes for a transaction, the first counts. The leader assigns timestamps in
//! increasing order, so a replica knows the time up to which no further write can appear: its *safe time*.
use std::fmt;
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Ghost, Reading, SortedMap, SortedSet, Value};

use super::key::{Key, position};
use super::{Answer, Op, Refusal};
use crate::commitment::Txn;

/// The timestamp of a version, in nanoseconds.
pub type Stamp = Reading;

/// A transaction with its priority for wound-wait: the lesser value is older and wins. Each retry has a new
/// identifier but keeps the start time of the first attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Owner {
    /// The start time of the first attempt, on the client's clock.
    pub age: Reading,
    /// The identifier of this attempt.
    pub txn: Txn,
}

/// A write set: keys with their new values.
pub type Writes = Vec<(Arc<str>, Value)>;

/// A record of a tablet's log.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Record {
    /// A transaction is prepared in this group. Its commit timestamp will be at least the prepare timestamp.
    Prepare(Arc<Prepared>),
    /// A transaction committed.
    Commit {
        /// The transaction.
        txn: Txn,
        /// The commit timestamp.
        stamp: Stamp,
        /// The writes in this group. Ignored if the transaction was prepared, since its prepare record has
        /// them.
        #[serde(default)]
        writes: Arc<Writes>,
    },
    /// A transaction aborted.
    Abort {
        /// The transaction.
        txn: Txn,
    },
    /// Advances the safe time: no later record has a timestamp up to `stamp`, except for outcomes of prepared
    /// transactions.
    Promise {
        /// The promised timestamp.
        stamp: Stamp,
        /// The garbage collection horizon: reads before this time are no longer supported.
        #[serde(default = "no_horizon")]
        horizon: Stamp,
    },
    /// A key range moves to another group, or is split off as a separate range if source and destination are
    /// the same.
    Give(Arc<Move>),
    /// A key range from another group now belongs to this group.
    Take {
        /// The timestamp of this record.
        stamp: Stamp,
        /// The range with all its versions.
        taken: Arc<Taken>,
    },
    /// The destination group has acknowledged a range that this group gave away.
    Given {
        /// The timestamp of the move.
        at: Stamp,
    },
}

/// The move of a key range from one group to another.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Move {
    /// The time of the move. The source's timestamps for the range are at most this, and the destination's
    /// are greater.
    pub stamp: Stamp,
    /// The inclusive start of the range.
    pub first: Arc<str>,
    /// The exclusive end of the range, or `None` if it is unbounded.
    pub end: Option<Arc<str>>,
    /// The source group.
    pub from: u32,
    /// The destination group.
    pub to: u32,
}

impl Move {
    /// Returns `true` if the range contains `key`.
    pub fn has(&self, key: &str) -> bool {
        *self.first <= *key && self.end.as_deref().is_none_or(|end| key < end)
    }
}

/// The data of a key range that moves between groups.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Taken {
    /// The range, with its source and destination.
    pub what: Arc<Move>,
    /// The versions of each key in the range, oldest first.
    pub versions: Vec<(Arc<str>, Vec<Version>)>,
    /// The source's garbage collection horizon: the range cannot be read before this time.
    pub horizon: Stamp,
}

/// A prepared transaction, which waits for its coordinator's decision.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Prepared {
    /// The transaction.
    pub owner: Owner,
    /// The prepare timestamp, a lower bound for the commit timestamp.
    pub stamp: Stamp,
    /// The coordinator group.
    pub coordinator: u32,
    /// The keys that the transaction has read and holds read locks on.
    #[serde(default)]
    pub reads: Arc<[Arc<str>]>,
    /// The transaction's writes, on whose keys it holds write locks.
    #[serde(default)]
    pub writes: Arc<Writes>,
}

/// The outcome of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum End {
    /// The transaction committed with this timestamp.
    Committed(Stamp),
    /// The transaction aborted.
    Aborted,
}

/// One version of a key.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Version {
    /// The commit timestamp of the write.
    pub stamp: Stamp,
    /// The value that was written.
    pub value: Value,
}

/// The replicated state of a group. Clones share the versions copy-on-write.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Tablet {
    /// The versions of every key, oldest first.
    versions: Arc<SortedMap<Key, Vec<Version>>>,
    prepared: SortedMap<Txn, Arc<Prepared>>,
    /// The prepared transactions, ordered by prepare timestamp.
    in_order: SortedSet<(Stamp, Txn)>,
    /// For each key that a prepared transaction writes, the writer with the lowest prepare timestamp.
    writing: SortedMap<Arc<str>, (Stamp, Txn)>,
    outcomes: Arc<SortedMap<Txn, End>>,
    highest: Stamp,
    committed: Stamp,
    safe: Stamp,
    horizon: Stamp,
    /// All moves and splits of ranges that involve this group, in log order.
    #[serde(default)]
    moves: Vec<Arc<Move>>,
    /// Outgoing moves that the destination has not acknowledged, by timestamp.
    #[serde(default)]
    leaving: SortedMap<Stamp, Arc<Move>>,
    /// Optimization hint: `true` only if no two prepared transactions write the same key.
    #[serde(skip)]
    disjoint: Ghost<bool>,
}

impl Default for Tablet {
    fn default() -> Self {
        Self {
            versions: Arc::default(),
            prepared: SortedMap::new(),
            in_order: SortedSet::new(),
            writing: SortedMap::new(),
            outcomes: Arc::default(),
            highest: 0,
            committed: 0,
            safe: 0,
            horizon: no_horizon(),
            moves: Vec::new(),
            leaving: SortedMap::new(),
            disjoint: Ghost(false),
        }
    }
}

impl fmt::Display for Owner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.txn.fmt(f)
    }
}

impl Record {
    /// Returns the transaction that the record belongs to, if any.
    pub fn txn(&self) -> Option<Txn> {
        match self {
            Self::Prepare(it) => Some(it.owner.txn),
            Self::Commit { txn, .. } | Self::Abort { txn } => Some(*txn),
            Self::Promise { .. } | Self::Give(_) | Self::Take { .. } | Self::Given { .. } => None,
        }
    }

    /// Returns the record's timestamp, if it has one.
    pub fn stamp(&self) -> Option<Stamp> {
        match self {
            Self::Prepare(it) => Some(it.stamp),
            Self::Commit { stamp, .. } | Self::Promise { stamp, .. } | Self::Take { stamp, .. } => {
                Some(*stamp)
            }
            Self::Give(it) => Some(it.stamp),
            Self::Abort { .. } | Self::Given { .. } => None,
        }
    }
}

impl Tablet {
    /// Executes `op` and returns its result.
    pub fn apply(&mut self, op: &Op) -> Answer {
        let Op::Tablet(record) = op else { return self.query(op) };
        self.write(record);
        Answer::Done
    }

    /// Executes a read-only operation. Refuses all other operations.
    pub fn query(&self, op: &Op) -> Answer {
        match op {
            Op::Get { key } => Answer::Value(self.get(key, Stamp::MAX).value),
            _ => Answer::Refused(Refusal::Unsupported),
        }
    }

    /// Applies a record of the log.
    pub fn write(&mut self, record: &Record) {
        self.highest = self.highest.max(record.stamp().unwrap_or(self.highest));
        match record {
            Record::Prepare(it) if !self.outcomes.contains_key(&it.owner.txn) => {
                self.in_order.insert((it.stamp, it.owner.txn));
                let own = (it.stamp, it.owner.txn);
                *self.disjoint |= self.prepared.is_empty();
                for (key, _) in it.writes.iter() {
                    let first = self.writing.entry(key.clone()).or_insert(own);
                    *self.disjoint &= *first == own;
                    *first = own.min(*first);
                }
                self.prepared.insert(it.owner.txn, it.clone());
            }
            Record::Prepare(_) => {}
            Record::Commit { txn, stamp, writes } => self.end(*txn, End::Committed(*stamp), writes),
            Record::Abort { txn } => self.end(*txn, End::Aborted, &Arc::default()),
            Record::Promise { horizon, .. } => self.collect_garbage(*horizon),
            Record::Give(it) => {
                self.moves.push(it.clone());
                if it.from != it.to {
                    self.leaving.insert(it.stamp, it.clone());
                }
            }
            Record::Take { taken, .. } => self.import(taken),
            Record::Given { at } => drop(self.leaving.remove(at)),
        }
        let lowest = self.in_order.first().map_or(Stamp::MAX, |(stamp, _)| stamp.saturating_sub(1));
        self.safe = self.highest.min(lowest);
    }

    /// Imports a key range from another group with all its versions, unless it was imported before.
    fn import(&mut self, taken: &Taken) {
        if self.has_taken(&taken.what) {
            return;
        }
        self.moves.push(taken.what.clone());
        self.horizon = self.horizon.max(taken.horizon);
        let last = taken.versions.iter().filter_map(|(_, versions)| versions.last());
        self.committed = last.map(|it| it.stamp).fold(self.committed, Stamp::max);
        Arc::make_mut(&mut self.versions)
            .extend(taken.versions.iter().map(|(key, known)| (key.clone().into(), known.clone())));
    }

    /// Returns `true` if this move has already been applied.
    pub fn has_taken(&self, what: &Move) -> bool {
        self.moves.iter().any(|it| **it == *what)
    }

    /// Returns all moves and splits of ranges that involve this group, in log order.
    pub fn moves(&self) -> &[Arc<Move>] {
        &self.moves
    }

    /// Returns the outgoing moves that the destination has not acknowledged.
    pub fn leaving(&self) -> impl Iterator<Item = &Arc<Move>> {
        self.leaving.values()
    }

    /// Exports the versions of all keys in a range, for transfer to another group.
    pub fn taken(&self, what: &Arc<Move>) -> Taken {
        let versions = self.versions.iter().filter(|(key, _)| what.has(&key.text));
        let versions = versions.map(|(key, versions)| (key.text.clone(), versions.clone())).collect();
        Taken { what: what.clone(), versions, horizon: self.horizon }
    }

    /// Records the outcome of a transaction and applies its writes, unless it already has an outcome.
    fn end(&mut self, txn: Txn, end: End, writes: &Arc<Writes>) {
        let outcomes = Arc::make_mut(&mut self.outcomes);
        let earlier = outcomes.len();
        outcomes.entry(txn).or_insert(end);
        if outcomes.len() == earlier {
            return;
        }
        let prepared = self.prepared.remove(&txn);
        if let Some(it) = &prepared {
            self.in_order.remove(&(it.stamp, txn));
            for (key, _) in it.writes.iter() {
                if self.writing.get(key).is_some_and(|(_, writer)| *writer == txn) {
                    self.writing.remove(key);
                    if *self.disjoint {
                        continue;
                    }
                    // Locks prevent a second prepared writer of the key, but an arbitrary log may have one.
                    let others = self.prepared.values().filter(|it| it.writes.iter().any(|it| it.0 == *key));
                    if let Some(next) = others.map(|it| (it.stamp, it.owner.txn)).min() {
                        self.writing.insert(key.clone(), next);
                    }
                }
            }
        }
        let End::Committed(stamp) = end else { return };
        self.committed = self.committed.max(stamp);
        let writes = prepared.as_ref().map_or(writes, |it| &it.writes);
        if writes.is_empty() {
            return;
        }
        let versions = Arc::make_mut(&mut self.versions);
        for (key, value) in writes.iter() {
            let new = Version { stamp, value: value.clone() };
            match position(versions, key) {
                Some(position) => {
                    let known = versions.value_at_mut(position);
                    known.insert(count_until(known, stamp), new);
                }
                None => drop(versions.insert(key.clone().into(), vec![new])),
            }
        }
    }

    /// Garbage-collects the versions that were overwritten at or before `horizon`.
    fn collect_garbage(&mut self, horizon: Stamp) {
        if horizon <= self.horizon {
            return;
        }
        self.horizon = horizon;
        let old = |known: &[Version]| known.get(1).is_some_and(|it| it.stamp <= horizon);
        if !self.versions.values().any(|known| old(known)) {
            return;
        }
        for known in Arc::make_mut(&mut self.versions).values_mut().filter(|known| old(known)) {
            let gone = known.partition_point(|it| it.stamp <= horizon) - 1;
            known.drain(..gone);
        }
    }

    /// Returns the version of `key` that was current at time `at`, or a null value with timestamp 0 if there
    /// is none.
    pub fn get(&self, key: &str, at: Stamp) -> Version {
        let known = self.versions(key);
        count_until(known, at).checked_sub(1).map(|at| known[at].clone()).unwrap_or_default()
    }

    /// Returns the stored versions of `key`, oldest first.
    pub fn versions(&self, key: &str) -> &[Version] {
        position(&self.versions, key).map_or(&[], |position| self.versions.value_at(position))
    }

    /// Returns the safe time: no further write can commit at or before it.
    pub fn safe_time(&self) -> Stamp {
        self.safe
    }

    /// Returns the safe time for one key, which only prepared writes of that key hold back.
    pub fn safe_time_of(&self, key: &str) -> Stamp {
        self.writing.get(key).map_or(self.highest, |(stamp, _)| self.highest.min(stamp.saturating_sub(1)))
    }

    /// Returns the highest timestamp of any record.
    pub fn highest(&self) -> Stamp {
        self.highest
    }

    /// Returns the highest commit timestamp.
    pub fn committed(&self) -> Stamp {
        self.committed
    }

    /// Returns the garbage collection horizon. Reads before it are not supported.
    pub fn horizon(&self) -> Stamp {
        self.horizon
    }

    /// Returns the prepared transactions, which wait for their coordinators' decisions.
    pub fn prepared(&self) -> &SortedMap<Txn, Arc<Prepared>> {
        &self.prepared
    }

    /// Returns the outcome of a transaction, if this group has recorded one.
    pub fn outcome(&self, txn: Txn) -> Option<End> {
        self.outcomes.get(&txn).copied()
    }
}

/// Returns the number of versions at or before `stamp`.
fn count_until(versions: &[Version], stamp: Stamp) -> usize {
    // Most reads and writes are at the present, and a search of old versions would miss the CPU's cache.
    if versions.last().is_none_or(|latest| latest.stamp <= stamp) {
        return versions.len();
    }
    versions.partition_point(|version| version.stamp <= stamp)
}

/// Returns the sentinel for "no garbage collection horizon": all versions are readable.
const fn no_horizon() -> Stamp {
    Stamp::MIN
}

#[cfg(test)]
mod tests {
    use distlab_sim::NodeId;

    use super::*;

    fn txn(seq: u64) -> Txn {
        Txn { client: NodeId(0), seq }
    }
    fn writes(keys: &str, value: i64) -> Arc<Writes> {
        Arc::new(keys.split_whitespace().map(|key| (key.into(), value.into())).collect())
    }
    fn commit(seq: u64, stamp: Stamp, keys: &str) -> Record {
        Record::Commit { txn: txn(seq), stamp, writes: writes(keys, seq as i64) }
    }
    fn prepare(seq: u64, stamp: Stamp, keys: &str) -> Record {
        let owner = Owner { age: 0, txn: txn(seq) };
        let writes = writes(keys, seq as i64);
        Record::Prepare(Arc::new(Prepared { owner, stamp, coordinator: 0, reads: Arc::new([]), writes }))
    }
    fn tablet(records: &[Record]) -> Tablet {
        let mut tablet = Tablet::default();
        records.iter().for_each(|it| tablet.write(it));
        tablet
    }

    #[test]
    fn a_read_returns_the_version_at_its_timestamp() {
        let it = tablet(&[commit(1, 10, "x y"), commit(2, 20, "x")]);
        let values = [5, 10, 19, 20, 99].map(|at| it.get("x", at).value);
        assert_eq!(values, [Value::Null, 1.into(), 1.into(), 2.into(), 2.into()]);
        assert_eq!((it.get("y", 99).stamp, it.get("z", 99)), (10, Version::default()));
    }

    #[test]
    fn a_prepared_transaction_holds_back_the_safe_time_of_its_keys() {
        let promise = Record::Promise { stamp: 30, horizon: no_horizon() };
        let mut it = tablet(&[commit(1, 10, "x y"), prepare(2, 18, "y"), promise]);
        assert_eq!((it.safe_time(), it.safe_time_of("y"), it.safe_time_of("x")), (17, 17, 30));
        it.write(&Record::Commit { txn: txn(2), stamp: 25, writes: Arc::default() });
        assert_eq!((it.safe_time(), it.get("y", 24).value, it.get("y", 25).value), (30, 1.into(), 2.into()));
        assert!(it.prepared().is_empty() && it.writing.is_empty() && it.in_order.is_empty());
    }

    #[test]
    fn the_earliest_prepared_writer_bounds_the_safe_time_of_a_key() {
        let mut it = tablet(&[prepare(1, 10, "x y"), prepare(2, 20, "y"), prepare(3, 15, "x y")]);
        assert_eq!((it.safe_time_of("x"), it.safe_time_of("y")), (9, 9));
        for (over, x, y) in [(1, 14, 14), (3, 20, 19), (2, 20, 20)] {
            it.write(&Record::Abort { txn: txn(over) });
            assert_eq!((it.safe_time_of("x"), it.safe_time_of("y")), (x, y));
        }
    }

    #[test]
    fn records_after_the_first_outcome_are_ignored() {
        let it = tablet(&[Record::Abort { txn: txn(1) }, commit(1, 10, "x"), prepare(1, 12, "x")]);
        assert_eq!((it.outcome(txn(1)), it.versions("x").len()), (Some(End::Aborted), 0));
        assert!(it.prepared().is_empty());
    }

    #[test]
    fn a_moved_range_keeps_its_versions() {
        let mut old = tablet(&[commit(1, 10, "a m x"), commit(2, 20, "m")]);
        let what = Arc::new(Move { stamp: 25, first: "m".into(), end: Some("x".into()), from: 0, to: 1 });
        old.write(&Record::Give(what.clone()));
        assert_eq!((old.safe_time(), old.leaving().count()), (25, 1));
        let (mut new, taken) = (tablet(&[commit(3, 24, "b")]), Arc::new(old.taken(&what)));
        for stamp in [30, 31] {
            new.write(&Record::Take { stamp, taken: taken.clone() });
        }
        assert_eq!((new.get("m", 15).value, new.get("m", 99).value), (1.into(), 2.into()));
        assert_eq!((new.versions("x").len(), new.moves().len(), new.safe_time()), (0, 1, 31));
        old.write(&Record::Given { at: 25 });
        assert_eq!((old.leaving().count(), old.safe_time()), (0, 25));
    }

    #[test]
    fn garbage_collection_keeps_the_version_at_the_horizon() {
        let all = [commit(1, 10, "x"), commit(2, 20, "x"), commit(3, 30, "x"), commit(4, 5, "y")];
        let mut it = tablet(&all);
        it.write(&Record::Promise { stamp: 40, horizon: 25 });
        assert_eq!(it.versions("x").iter().map(|it| it.stamp).collect::<Vec<_>>(), [20, 30]);
        assert_eq!((it.get("x", 25).value, it.get("y", 25).value, it.horizon()), (2.into(), 4.into(), 25));
        it.write(&Record::Promise { stamp: 50, horizon: 3 });
        assert_eq!(it.horizon(), 25, "the horizon never decreases");
    }
}
