//! What a group of Spanner replicates: keys with all their versions, and transactions that are prepared or over.
//!
//! Notes, section 2.13, definition 13.2; Corbett et al. (2012), sections 2.1 and 4.1.3.
//!
//! ```text
//!   nothing --Prepare--> prepared --Commit--> committed: its writes are versions of their keys
//!      |                     '------Abort---> aborted
//!      '--Commit (by whoever decides alone, or for others), Abort--> committed, aborted
//! ```
//! Of two outcomes of a transaction the first counts. Whoever writes stamps records in rising order, so a replica knows up
//! to which time nothing more can come: its *safe time*.
use std::fmt;
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Aside, Reading, SortedMap, SortedSet, Value};

use super::{Answer, Op, Refusal};
use crate::commitment::Txn;

/// The time of a version, in nanoseconds.
pub type Stamp = Reading;

/// A transaction with its age: the lesser is the older, and goes first. Every attempt has a name of its own and keeps the
/// age of the first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Owner {
    /// When the first attempt began, by its client's clock.
    pub age: Reading,
    /// The name of this attempt.
    pub txn: Txn,
}

/// Keys and what they are to hold.
pub type Writes = Vec<(Arc<str>, Value)>;

/// What the log says about transactions.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Record {
    /// A transaction can commit here, with a stamp that is no less than this one.
    Prepare(Arc<Prepared>),
    /// It is committed.
    Commit {
        /// Which.
        txn: Txn,
        /// When.
        stamp: Stamp,
        /// What it writes here, unless it is prepared.
        #[serde(default)]
        writes: Arc<Writes>,
    },
    /// It is aborted.
    Abort {
        /// Which.
        txn: Txn,
    },
    /// Nothing comes at this time or before, but the outcomes of what is prepared.
    Promise {
        /// Which time.
        stamp: Stamp,
        /// Nobody reads before this time any more.
        #[serde(default = "never")]
        horizon: Stamp,
    },
    /// Keys belong to another group from now on; or, if they stay, are a range of their own.
    Give(Arc<Move>),
    /// Keys that another group had belong here from now on.
    Take {
        /// When.
        stamp: Stamp,
        /// Which, with all there is to know of them.
        taken: Arc<Taken>,
    },
    /// The other group has the keys that were given to it at this time.
    Given {
        /// Which time.
        at: Stamp,
    },
}

/// Keys from one on, up to another one, that go from a group to another one.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Move {
    /// When: what the old group has said of them is no later, and what the new one says comes after.
    pub stamp: Stamp,
    /// The first key.
    pub first: Arc<str>,
    /// The first key behind them, if there is one.
    pub end: Option<Arc<str>>,
    /// Whose they were.
    pub from: u32,
    /// Whose they are.
    pub to: u32,
}

impl Move {
    /// Whether it is about a key.
    pub fn has(&self, key: &str) -> bool {
        *self.first <= *key && self.end.as_deref().is_none_or(|end| key < end)
    }
}

/// Keys that have come from another group.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Taken {
    /// Which, and from whom.
    pub what: Arc<Move>,
    /// What they held, and when.
    pub versions: Vec<(Arc<str>, Vec<Version>)>,
    /// Nobody can read them before this time.
    pub horizon: Stamp,
}

/// A transaction whose outcome others decide.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Prepared {
    /// Which.
    pub owner: Owner,
    /// Its stamp will be no less.
    pub stamp: Stamp,
    /// The group that decides.
    pub coordinator: u32,
    /// Keys that it has read, and nobody may write.
    #[serde(default)]
    pub reads: Arc<[Arc<str>]>,
    /// What it writes, and nobody else may read or write.
    #[serde(default)]
    pub writes: Arc<Writes>,
}

/// How a transaction ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum End {
    /// With this stamp.
    Committed(Stamp),
    /// Without any effect.
    Aborted,
}

/// What a key held from some time on.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Version {
    /// From when on.
    pub stamp: Stamp,
    /// What.
    pub value: Value,
}

/// The state of a group. Copies share the versions until one of them writes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Tablet {
    /// Of every key, oldest first.
    versions: Arc<SortedMap<Arc<str>, Vec<Version>>>,
    prepared: SortedMap<Txn, Arc<Prepared>>,
    /// The same by stamp.
    in_order: SortedSet<(Stamp, Txn)>,
    /// Keys that what is prepared writes, with its stamp: the lowest, if there are several.
    writing: SortedMap<Arc<str>, (Stamp, Txn)>,
    outcomes: Arc<SortedMap<Txn, End>>,
    highest: Stamp,
    committed: Stamp,
    safe: Stamp,
    horizon: Stamp,
    /// The ranges that have left, come, or been cut, in order.
    #[serde(default)]
    moves: Vec<Arc<Move>>,
    /// Those that have left, and of which it is not known whether the other group has them.
    #[serde(default)]
    leaving: SortedMap<Stamp, Arc<Move>>,
    /// Whether it is known that no two prepared transactions write the same key.
    #[serde(skip)]
    disjoint: Aside<bool>,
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
            horizon: never(),
            moves: Vec::new(),
            leaving: SortedMap::new(),
            disjoint: Aside(false),
        }
    }
}

impl fmt::Display for Owner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.txn.fmt(f)
    }
}

impl Record {
    /// The transaction that it is about.
    pub fn txn(&self) -> Option<Txn> {
        match self {
            Self::Prepare(it) => Some(it.owner.txn),
            Self::Commit { txn, .. } | Self::Abort { txn } => Some(*txn),
            Self::Promise { .. } | Self::Give(_) | Self::Take { .. } | Self::Given { .. } => None,
        }
    }

    /// When it says that something is, or will be.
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
    /// Carries out one operation.
    pub fn apply(&mut self, op: &Op) -> Answer {
        let Op::Tablet(record) = op else { return self.query(op) };
        self.write(record);
        Answer::Done
    }

    /// Answers an operation that only reads; any other is refused.
    pub fn query(&self, op: &Op) -> Answer {
        match op {
            Op::Get { key } => Answer::Value(self.get(key, Stamp::MAX).value),
            _ => Answer::Refused(Refusal::Unsupported),
        }
    }

    /// Takes a record of the log.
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
            Record::Promise { horizon, .. } => self.collect(*horizon),
            Record::Give(it) => {
                self.moves.push(it.clone());
                if it.from != it.to {
                    self.leaving.insert(it.stamp, it.clone());
                }
            }
            Record::Take { taken, .. } => self.take(taken),
            Record::Given { at } => drop(self.leaving.remove(at)),
        }
        let lowest = self.in_order.first().map_or(Stamp::MAX, |(stamp, _)| stamp.saturating_sub(1));
        self.safe = self.highest.min(lowest);
    }

    /// Keys come from another group, with all their versions.
    fn take(&mut self, taken: &Taken) {
        if self.has_taken(&taken.what) {
            return;
        }
        self.moves.push(taken.what.clone());
        self.horizon = self.horizon.max(taken.horizon);
        let last = taken.versions.iter().filter_map(|(_, versions)| versions.last());
        self.committed = last.map(|it| it.stamp).fold(self.committed, Stamp::max);
        Arc::make_mut(&mut self.versions).extend(taken.versions.iter().cloned());
    }

    /// Whether keys have come that another group has given.
    pub fn has_taken(&self, what: &Move) -> bool {
        self.moves.iter().any(|it| **it == *what)
    }

    /// The ranges that have left, come, or been cut, in order.
    pub fn moves(&self) -> &[Arc<Move>] {
        &self.moves
    }

    /// Those that have left, and of which it is not known whether the other group has them.
    pub fn leaving(&self) -> impl Iterator<Item = &Arc<Move>> {
        self.leaving.values()
    }

    /// All that there is to know of the keys of a range.
    pub fn taken(&self, what: &Arc<Move>) -> Taken {
        let versions = self.versions.iter().filter(|(key, _)| what.has(key));
        let versions = versions.map(|(key, versions)| (key.clone(), versions.clone())).collect();
        Taken { what: what.clone(), versions, horizon: self.horizon }
    }

    /// A transaction is over, unless it was before.
    fn end(&mut self, txn: Txn, end: End, writes: &Arc<Writes>) {
        if self.outcomes.contains_key(&txn) {
            return;
        }
        Arc::make_mut(&mut self.outcomes).insert(txn, end);
        let prepared = self.prepared.remove(&txn);
        if let Some(it) = &prepared {
            self.in_order.remove(&(it.stamp, txn));
            for (key, _) in it.writes.iter() {
                if self.writing.get(key).is_some_and(|(_, writer)| *writer == txn) {
                    self.writing.remove(key);
                    if *self.disjoint {
                        continue;
                    }
                    // Locks leave nobody else, but a log may.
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
            match versions.get_mut(key) {
                Some(known) => {
                    let at = known.partition_point(|it| it.stamp <= stamp);
                    known.insert(at, new);
                }
                None => drop(versions.insert(key.clone(), vec![new])),
            }
        }
    }

    /// Forgets the versions that nobody reads any more: those that others have replaced by that time.
    fn collect(&mut self, horizon: Stamp) {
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

    /// What a key held at some time.
    pub fn get(&self, key: &str, at: Stamp) -> Version {
        let Some(known) = self.versions.get(key) else { return Version::default() };
        let newer = known.partition_point(|it| it.stamp <= at);
        newer.checked_sub(1).map(|at| known[at].clone()).unwrap_or_default()
    }

    /// All versions of a key that there are, oldest first.
    pub fn versions(&self, key: &str) -> &[Version] {
        self.versions.get(key).map_or(&[], |known| known)
    }

    /// Up to when nothing more can come.
    pub fn safe_time(&self) -> Stamp {
        self.safe
    }

    /// Up to when nothing more can come to a key.
    pub fn safe_time_of(&self, key: &str) -> Stamp {
        self.writing.get(key).map_or(self.highest, |(stamp, _)| self.highest.min(stamp.saturating_sub(1)))
    }

    /// The highest stamp of any record.
    pub fn highest(&self) -> Stamp {
        self.highest
    }

    /// The highest stamp of anything committed.
    pub fn committed(&self) -> Stamp {
        self.committed
    }

    /// Nobody can read before this time.
    pub fn horizon(&self) -> Stamp {
        self.horizon
    }

    /// What waits for the decision of others.
    pub fn prepared(&self) -> &SortedMap<Txn, Arc<Prepared>> {
        &self.prepared
    }

    /// How a transaction ended, if that is known here.
    pub fn outcome(&self, txn: Txn) -> Option<End> {
        self.outcomes.get(&txn).copied()
    }
}

/// Everything can be read.
const fn never() -> Stamp {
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
    fn every_time_has_its_values() {
        let it = tablet(&[commit(1, 10, "x y"), commit(2, 20, "x")]);
        let values = [5, 10, 19, 20, 99].map(|at| it.get("x", at).value);
        assert_eq!(values, [Value::Null, 1.into(), 1.into(), 2.into(), 2.into()]);
        assert_eq!((it.get("y", 99).stamp, it.get("z", 99)), (10, Version::default()));
    }

    #[test]
    fn what_is_prepared_holds_up_its_keys_until_it_is_over() {
        let promise = Record::Promise { stamp: 30, horizon: never() };
        let mut it = tablet(&[commit(1, 10, "x y"), prepare(2, 18, "y"), promise]);
        assert_eq!((it.safe_time(), it.safe_time_of("y"), it.safe_time_of("x")), (17, 17, 30));
        it.write(&Record::Commit { txn: txn(2), stamp: 25, writes: Arc::default() });
        assert_eq!((it.safe_time(), it.get("y", 24).value, it.get("y", 25).value), (30, 1.into(), 2.into()));
        assert!(it.prepared().is_empty() && it.writing.is_empty() && it.in_order.is_empty());
    }

    #[test]
    fn of_several_that_write_a_key_the_first_holds_it_up() {
        let mut it = tablet(&[prepare(1, 10, "x y"), prepare(2, 20, "y"), prepare(3, 15, "x y")]);
        assert_eq!((it.safe_time_of("x"), it.safe_time_of("y")), (9, 9));
        for (over, x, y) in [(1, 14, 14), (3, 20, 19), (2, 20, 20)] {
            it.write(&Record::Abort { txn: txn(over) });
            assert_eq!((it.safe_time_of("x"), it.safe_time_of("y")), (x, y));
        }
    }

    #[test]
    fn the_first_outcome_counts_and_what_comes_after_it_prepares_nothing() {
        let it = tablet(&[Record::Abort { txn: txn(1) }, commit(1, 10, "x"), prepare(1, 12, "x")]);
        assert_eq!((it.outcome(txn(1)), it.versions("x").len()), (Some(End::Aborted), 0));
        assert!(it.prepared().is_empty());
    }

    #[test]
    fn a_range_takes_its_past_along() {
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
    fn old_versions_go_but_the_one_that_held_at_the_horizon() {
        let all = [commit(1, 10, "x"), commit(2, 20, "x"), commit(3, 30, "x"), commit(4, 5, "y")];
        let mut it = tablet(&all);
        it.write(&Record::Promise { stamp: 40, horizon: 25 });
        assert_eq!(it.versions("x").iter().map(|it| it.stamp).collect::<Vec<_>>(), [20, 30]);
        assert_eq!((it.get("x", 25).value, it.get("y", 25).value, it.horizon()), (2.into(), 4.into(), 25));
        it.write(&Record::Promise { stamp: 50, horizon: 3 });
        assert_eq!(it.horizon(), 25, "it never goes back");
    }
}
