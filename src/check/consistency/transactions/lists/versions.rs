//! The version order of each key, and the versions that each transaction read and wrote.
use std::ops::Range;

use distlab_sim::Outcome;

use super::super::Committed;
use crate::consistency::history::History;

/// Sentinel version of an access that has none. Only external reads (those that observe other transactions or
/// the initial value) and one write per transaction and key have a version.
pub(super) const NOWHERE: u32 = u32::MAX;
/// Sentinel version of a write that no read observed. It follows all known versions of its key, and its order
/// among other unread writes is unknown.
pub(super) const UNREAD: u32 = u32::MAX - 1;

/// The inference results for a range of keys, as concatenated columns.
#[derive(Clone, Debug, Default)]
pub(super) struct Found {
    /// The rows of the writers of each key's versions, in version order.
    pub chain: Vec<u32>,
    /// For each key, the end of its range in `chain`.
    pub chain_ends: Vec<u32>,
    /// The rows of the transactions with unread writes, grouped by key.
    pub unread: Vec<u32>,
    /// For each key, the end of its range in `unread`.
    pub unread_ends: Vec<u32>,
    /// The versions of accesses, as (access, version).
    pub access_versions: Vec<(u32, u32)>,
}

/// The versions of all keys.
///
/// Version 0 of a key is its initial value, and version `i` is the value that its `i`-th writer left. The
/// *chain* of a key lists these writers in order. A *cell* is the index of a key in `keys`.
#[derive(Clone, Debug, Default)]
pub(super) struct Versions {
    /// The committed transactions.
    pub committed: Committed,
    /// The value ID of each key.
    pub keys: Vec<u32>,
    /// For each access, the version that it read or wrote, or [`NOWHERE`] or [`UNREAD`].
    pub access_versions: Vec<u32>,
    /// Maps the value ID of a key to its index in `keys`.
    cells: Vec<u32>,
    chain: Vec<u32>,
    chain_starts: Vec<u32>,
    unread: Vec<u32>,
    unread_starts: Vec<u32>,
}

impl Versions {
    /// Concatenates the results for consecutive ranges of keys, in O(accesses + values). Converts rows to
    /// transaction numbers, and drops indeterminate transactions whose writes were not read.
    pub(super) fn new(history: &History, keys: Vec<u32>, found: &[Found]) -> Self {
        let mut observed = vec![false; history.len()];
        found.iter().flat_map(|it| &it.chain).for_each(|row| observed[*row as usize] = true);
        let committed = Committed::new(history, |row| match history.status[row] {
            Outcome::Ok => true,
            Outcome::Info => observed[row],
            Outcome::Fail => false,
        });
        let mut cells = vec![u32::MAX; history.names.values.len()];
        keys.iter().enumerate().for_each(|(cell, key)| cells[*key as usize] = cell as u32);
        let mut versions = Self {
            committed,
            keys,
            cells,
            access_versions: vec![NOWHERE; history.accesses.key.len()],
            chain_starts: vec![0],
            unread_starts: vec![0],
            ..Self::default()
        };
        found.iter().for_each(|it| versions.append(it));
        versions
    }

    fn append(&mut self, found: &Found) {
        found
            .access_versions
            .iter()
            .for_each(|(access, version)| self.access_versions[*access as usize] = *version);
        let base = self.chain.len() as u32;
        self.chain.extend(found.chain.iter().map(|row| self.committed.numbers[*row as usize]));
        self.chain_starts.extend(found.chain_ends.iter().map(|end| base + end));
        let mut begin = 0;
        for end in &found.unread_ends {
            let writers = &found.unread[begin..*end as usize];
            let first = self.unread.len();
            self.unread.extend(writers.iter().filter_map(|row| self.committed.number(*row)));
            self.unread[first..].sort_unstable();
            self.unread_starts.push(self.unread.len() as u32);
            begin = *end as usize;
        }
    }

    /// Returns the number of keys.
    pub(super) fn cells(&self) -> usize {
        self.keys.len()
    }

    /// Returns the index in `keys` of the key with this value ID.
    pub(super) fn cell(&self, key: u32) -> usize {
        self.cells[key as usize] as usize
    }

    /// Returns the writers of a key's versions, in version order.
    pub(super) fn chain(&self, cell: usize) -> &[u32] {
        &self.chain[range(&self.chain_starts, cell)]
    }

    /// Returns the transactions with unread writes to a key, in ascending order. They follow the writers of
    /// all its known versions.
    pub(super) fn unread(&self, cell: usize) -> &[u32] {
        &self.unread[range(&self.unread_starts, cell)]
    }

    /// Returns the external reads of a transaction in program order, as (access, key index, version).
    pub(super) fn reads<'a>(
        &'a self,
        history: &'a History,
        transaction: u32,
    ) -> impl Iterator<Item = (usize, usize, u32)> + 'a {
        self.versioned_accesses(history, transaction).filter(|(access, ..)| !is_write(history, *access))
    }

    /// Returns the writes of a transaction, as (access, key index, version). The version of an unread write
    /// is greater than all others.
    pub(super) fn writes<'a>(
        &'a self,
        history: &'a History,
        transaction: u32,
    ) -> impl Iterator<Item = (usize, usize, u32)> + 'a {
        self.versioned_accesses(history, transaction).filter(|(access, ..)| is_write(history, *access))
    }

    fn versioned_accesses<'a>(
        &'a self,
        history: &'a History,
        transaction: u32,
    ) -> impl Iterator<Item = (usize, usize, u32)> + 'a {
        history
            .accesses
            .range(self.committed.row(transaction))
            .map(|access| (access, self.access_versions[access]))
            .filter(|(_, version)| *version != NOWHERE)
            .map(|(access, version)| (access, self.cell(history.accesses.key[access]), version))
    }

    /// Returns the writer of a version, or `None` for version 0 and for [`UNREAD`].
    pub(super) fn writer(&self, cell: usize, version: u32) -> Option<u32> {
        self.chain(cell).get((version as usize).checked_sub(1)?).copied()
    }
}

fn range(starts: &[u32], cell: usize) -> Range<usize> {
    starts[cell] as usize..starts[cell + 1] as usize
}

fn is_write(history: &History, access: usize) -> bool {
    use crate::consistency::history::Access;
    matches!(history.accesses.access[access], Access::Append(_) | Access::Write(_))
}
