//! Validation by timestamp order: all servers agree on one order in advance, so each can validate its part
//! alone.
//!
//! Lecture notes, Theorem 6.1 and Example 6.3: "each transaction is assigned a unique timestamp (ID), which
//! aids order agreement between TCs. The downside: unnecessary aborts." A TC is a transaction coordinator.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::{Footprint, dependencies};

/// The result of validating one server's part of a batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InOrder {
    /// The transactions, sorted by timestamp.
    pub order: Vec<usize>,
    /// The dependencies that contradict this order, as (before, after). Validation succeeds if there are
    /// none.
    pub against: Vec<(usize, usize)>,
}

impl InOrder {
    /// Returns `true` if the part is equivalent to running the transactions in timestamp order.
    pub fn ok(&self) -> bool {
        self.against.is_empty()
    }
}

/// Checks the dependencies of a batch against the order of its timestamps, which must be unique.
pub fn in_timestamp_order(batch: &[Footprint], timestamps: &[u64]) -> InOrder {
    assert_eq!(batch.len(), timestamps.len(), "every transaction has a timestamp");
    let mut order: Vec<usize> = (0..batch.len()).collect();
    order.sort_by_key(|it| timestamps[*it]);
    assert!(order.windows(2).all(|it| timestamps[it[0]] < timestamps[it[1]]), "timestamps are unique");
    let against = dependencies(batch).edges().filter(|(a, b)| timestamps[*a] > timestamps[*b]).collect();
    InOrder { order, against }
}

/// Validates each transaction against the accepted ones before it, both by timestamps and by the dependency
/// graph. Returns for each transaction whether the timestamps allow it to commit, and whether the graph does.
/// The timestamp test decides which transactions are accepted.
pub fn one_by_one(batch: &[Footprint], timestamps: &[u64]) -> Vec<(bool, bool)> {
    let graph = dependencies(batch);
    let mut accepted = vec![false; batch.len()];
    let mut verdicts = Vec::with_capacity(batch.len());
    for i in 0..batch.len() {
        let state = |it: usize| it == i || accepted[it];
        let by_graph = graph.only(state).cycle_through(i).is_none();
        let forward = |from: usize, to: usize| !graph.has(from, to) || timestamps[from] < timestamps[to];
        let by_timestamp = (0..i).filter(|it| accepted[*it]).all(|it| forward(it, i) && forward(i, it));
        accepted[i] = by_timestamp;
        verdicts.push((by_timestamp, by_graph));
    }
    verdicts
}

/// Returns the transactions that commit, of a batch that is sorted by timestamp. Each must have read the
/// versions that the earlier committed ones leave, and must write later versions than those have read or
/// written.
///
/// Unlike [`one_by_one`], it aborts the readers of a version whose writer aborts, and the second writer of a
/// version.
pub fn commits_in_order(batch: &[Footprint]) -> Vec<usize> {
    let created: BTreeSet<&(Arc<str>, u64)> = batch.iter().flat_map(|footprint| &footprint.writes).collect();
    // For each key, the latest version that a committed transaction has written, and has read or written.
    let (mut written, mut used) = (BTreeMap::<&str, u64>::new(), BTreeMap::<&str, u64>::new());
    let mut commits = Vec::new();
    for (index, Footprint { reads, writes }) in batch.iter().enumerate() {
        let own: BTreeSet<&(Arc<str>, u64)> = writes.iter().collect();
        let are_reads_current = reads.iter().all(|read| {
            let (version, latest) = (Some(read.1), written.get(&*read.0).copied());
            // A version that no transaction of the batch creates has existed before it.
            own.contains(&read) || version == latest || (version > latest && !created.contains(&read))
        });
        let are_writes_later = writes.iter().all(|write| Some(write.1) > used.get(&*write.0).copied());
        if are_reads_current && are_writes_later {
            commits.push(index);
            raise(&mut written, writes);
            raise(&mut used, writes);
            raise(&mut used, reads);
        }
    }
    commits
}

/// Raises the `latest` version of each key to those of `accesses`.
fn raise<'a>(latest: &mut BTreeMap<&'a str, u64>, accesses: &'a [(Arc<str>, u64)]) {
    for (key, version) in accesses {
        let known = latest.entry(&**key).or_insert(*version);
        *known = u64::max(*known, *version);
    }
}
