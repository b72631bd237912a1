//! Splits a history into independent partitions. A history is linearizable if the sub-history of each object
//! is (locality, Herlihy and Wing 1990; P-compositionality, Horn and Kroening 2015).
use std::ops::Range;

use distlab_sim::Outcome;
use indexmap::IndexMap;
use rustc_hash::FxBuildHasher;

use super::subject::{Subject, is_refusal};
use super::{Any, Spec, bank, cells, collections, counter, locks, map};
use crate::consistency::error::Error;
use crate::consistency::history::{History, Kind};

/// The rows of a history, grouped into partitions. Operations that cannot affect a verdict are omitted: reads
/// without a response, and failures other than refusals such as a failed compare-and-set.
#[derive(Clone, Debug, Default)]
pub struct Parts {
    rows: Vec<u32>,
    starts: Vec<u32>,
    groups: Vec<u32>,
}

impl Parts {
    /// Returns the number of partitions.
    pub fn len(&self) -> usize {
        self.groups.len()
    }

    /// Returns the rows of a partition in order of invocation.
    pub fn rows(&self, part: usize) -> &[u32] {
        &self.rows[self.range(part)]
    }

    /// Returns the rows of all partitions, concatenated.
    pub fn all_rows(&self) -> &[u32] {
        &self.rows
    }

    /// Returns the range of a partition within [`all_rows`](Self::all_rows).
    pub fn range(&self, part: usize) -> Range<usize> {
        self.starts[part] as usize..self.starts[part + 1] as usize
    }

    /// Returns the group ID from which a partition was built.
    pub fn group(&self, part: usize) -> u32 {
        self.groups[part]
    }

    /// Builds the partitions from pairs of (group ID, row). They are sorted by group ID.
    ///
    /// Takes O(n + groups) if the rows are in order of invocation and the group IDs are dense.
    pub fn of_groups(history: &History, grouped: Vec<(u32, u32)>) -> Self {
        let top = grouped.iter().map(|(group, _)| *group as usize + 1).max().unwrap_or(0);
        if top > 4 * grouped.len() + (1 << 16) {
            return Self::of_sparse_groups(history, grouped);
        }
        let mut ends = vec![0u32; top + 1];
        for (group, _) in &grouped {
            ends[*group as usize + 1] += 1;
        }
        let mut parts = Self { starts: vec![0], ..Self::default() };
        for group in 0..top {
            if ends[group + 1] > 0 {
                parts.groups.push(group as u32);
                parts.starts.push(ends[group] + ends[group + 1]);
            }
            ends[group + 1] += ends[group];
        }
        parts.rows = vec![0; grouped.len()];
        for (group, row) in &grouped {
            let index = &mut ends[*group as usize];
            parts.rows[*index as usize] = *row;
            *index += 1;
        }
        parts.sorted(history)
    }

    fn of_sparse_groups(history: &History, mut grouped: Vec<(u32, u32)>) -> Self {
        grouped.sort_by_key(|(group, _)| *group);
        let mut parts = Self::default();
        for (index, (group, row)) in grouped.iter().enumerate() {
            if parts.groups.last() != Some(group) {
                parts.groups.push(*group);
                parts.starts.push(index as u32);
            }
            parts.rows.push(*row);
        }
        parts.starts.push(grouped.len() as u32);
        parts.sorted(history)
    }

    fn sorted(mut self, history: &History) -> Self {
        for part in 0..self.len() {
            let rows = &mut self.rows[self.starts[part] as usize..self.starts[part + 1] as usize];
            if !rows.is_sorted_by_key(|row| history.invoked[*row as usize]) {
                rows.sort_unstable_by_key(|row| history.invoked[*row as usize]);
            }
        }
        self
    }
}

/// Splits a history into independent partitions. Returns an error for an unsupported or invalid operation.
pub fn parts(subject: &Subject<'_>) -> Result<Parts, Error> {
    let Subject { history, spec, .. } = *subject;
    let is_single_object = match spec {
        Spec::Bank(_) => true,
        Spec::Mutex => locks::have_tokens(history),
        _ => false,
    };
    let mut grouped = Vec::with_capacity(history.len());
    let mut lock_rows = Vec::new();
    for row in 0..history.len() as u32 {
        let failed = history.status[row as usize] == Outcome::Fail;
        if (!failed || is_refusal(history, spec, row)) && constrains(subject, row)? {
            let key = history.key[row as usize];
            match spec {
                Spec::Kv if locks::is_lock_op(history, row) => lock_rows.push((key, row)),
                _ => grouped.push((if is_single_object { 0 } else { key }, row)),
            }
        }
    }
    let kind = |(_, row): &(u32, u32)| history.kind[*row as usize];
    if matches!(spec, Spec::Set) && !grouped.iter().any(|it| kind(it) == Kind::READ) {
        split_by_element(history, &mut grouped);
    }
    if matches!(spec, Spec::Kv) && grouped.iter().any(|it| kind(it) == Kind::SCAN) {
        map::join(history, &mut grouped)?;
    }
    if !lock_rows.is_empty() {
        // Offset the groups of locks, because a lock may have the same name as a key.
        let (first, is_single_object) = (history.names.values.len() as u32, locks::have_tokens(history));
        grouped.extend(
            lock_rows.into_iter().map(|(key, row)| (first + if is_single_object { 0 } else { key }, row)),
        );
    }
    Ok(Parts::of_groups(history, grouped))
}

/// Gives each element its own group. This is valid for a set that is never read as a whole.
fn split_by_element(history: &History, grouped: &mut [(u32, u32)]) {
    let mut numbers = IndexMap::with_hasher(FxBuildHasher);
    for (group, row) in grouped {
        let next = numbers.len() as u32;
        *group = *numbers.entry((*group, history.argument[*row as usize])).or_insert(next);
    }
}

/// Returns whether an operation constrains or changes the state, or an error if it is invalid.
fn constrains(subject: &Subject<'_>, row: u32) -> Result<bool, Error> {
    let Subject { history, spec, .. } = *subject;
    match spec {
        Spec::Kv if history.kind[row as usize] == Kind::SCAN => map::constrains(history, row),
        Spec::Kv if locks::is_lock_op(history, row) => locks::constrains(history, row),
        Spec::Register | Spec::CasRegister | Spec::Kv => cells::constrains(subject, row),
        Spec::Set | Spec::Queue | Spec::Stack | Spec::List => collections::constrains(history, spec, row),
        Spec::Counter => counter::constrains(history, row),
        Spec::Mutex => locks::constrains(history, row),
        Spec::Bank(_) => bank::constrains(history, spec, row),
    }
}

impl Subject<'_> {
    /// Builds the object for the rows of one partition, which [`parts`] has already validated.
    pub fn object(&self, rows: &[u32]) -> Result<Any, Error> {
        let history = self.history;
        let scanned = || rows.iter().any(|row| history.kind[*row as usize] == Kind::SCAN);
        Ok(match self.spec {
            Spec::Kv if rows.first().is_some_and(|row| locks::is_lock_op(history, *row)) => {
                Any::Other(Box::new(locks::Locks::new(history, rows)?))
            }
            Spec::Kv if scanned() => Any::Other(Box::new(map::Map::new(self, rows)?)),
            Spec::Register | Spec::CasRegister | Spec::Kv => cells::object(self, rows)?,
            Spec::Set => Any::Other(Box::new(collections::Sets::new(self, rows)?)),
            Spec::Queue => Any::Other(Box::new(collections::Queue::new(self, rows)?)),
            Spec::Stack => Any::Other(Box::new(collections::Stack::new(self, rows)?)),
            Spec::List => Any::Other(Box::new(collections::List::new(self, rows)?)),
            Spec::Counter => Any::Other(Box::new(counter::Counter::new(history, rows)?)),
            Spec::Mutex => Any::Other(Box::new(locks::Locks::new(history, rows)?)),
            Spec::Bank(bank) => Any::Other(Box::new(bank::Accounts::new(self, bank, rows)?)),
        })
    }
}
