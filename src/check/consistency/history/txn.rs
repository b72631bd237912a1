//! The accesses (micro-operations) of transactions, stored as columns.
use std::ops::Range;

use super::{NULL, Table};

/// One access of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Access {
    /// A read that returned the value with this ID. Null (0) means that the key had not been written.
    Read(u32),
    /// A read that returned a list. The ID refers to [`Accesses::list`].
    ReadList(u32),
    /// A read whose result is unknown.
    ReadUnknown,
    /// A write of the value with this ID.
    Write(u32),
    /// An append of the element with this ID to the key's list.
    Append(u32),
}

/// The accesses of all transactions of a history, concatenated in row order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Accesses {
    /// The key of each access.
    pub key: Vec<u32>,
    /// The type and value of each access.
    pub access: Vec<Access>,
    starts: Vec<u32>,
    list_starts: Vec<u32>,
    elements: Vec<u32>,
}

impl Default for Accesses {
    fn default() -> Self {
        Self { key: vec![], access: vec![], starts: vec![0], list_starts: vec![0], elements: vec![] }
    }
}

impl Accesses {
    /// Adds an access to the transaction being built.
    pub fn push(&mut self, key: u32, access: Access) {
        self.key.push(key);
        self.access.push(access);
    }

    /// Finishes the current row. Must be called for every operation, including those that are not
    /// transactions.
    pub fn end(&mut self) {
        self.starts.push(self.key.len() as u32);
    }

    /// Stores a list and returns its ID for [`Access::ReadList`].
    pub fn add_list(&mut self, elements: impl IntoIterator<Item = u32>) -> u32 {
        self.elements.extend(elements);
        self.list_starts.push(self.elements.len() as u32);
        self.list_starts.len() as u32 - 2
    }

    /// Returns the elements of a list.
    pub fn list(&self, list: u32) -> &[u32] {
        let list = list as usize;
        &self.elements[self.list_starts[list] as usize..self.list_starts[list + 1] as usize]
    }

    /// Returns the index range of the accesses of an operation. It is empty unless the operation is a
    /// transaction.
    pub fn range(&self, row: usize) -> Range<usize> {
        self.starts.get(row + 1).map_or(0..0, |end| self.starts[row] as usize..*end as usize)
    }

    /// Returns the accesses of an operation, as (key, access).
    pub fn of(&self, row: usize) -> impl ExactSizeIterator<Item = (u32, Access)> + Clone + '_ {
        self.range(row).map(|i| (self.key[i], self.access[i]))
    }

    /// Replaces reads of lists by reads of values, for every key that has writes and no appends. Such a key
    /// is a register whose values are lists.
    pub(super) fn read_written_lists_as_values(&mut self, values: &mut Table) {
        let is_write = |access: &Access| matches!(access, Access::Write(_));
        if !self.access.iter().any(is_write)
            || !self.access.iter().any(|it| matches!(it, Access::ReadList(_)))
        {
            return;
        }
        let largest = self.key.iter().copied().max().map_or(0, |it| it as usize + 1);
        let (mut written, mut appended) = (vec![false; largest], vec![false; largest]);
        for (key, access) in self.key.iter().zip(&self.access) {
            written[*key as usize] |= is_write(access);
            appended[*key as usize] |= matches!(access, Access::Append(_));
        }
        for at in 0..self.access.len() {
            let (key, Access::ReadList(list)) = (self.key[at] as usize, self.access[at]) else { continue };
            if written[key] && !appended[key] {
                let whole = self.list(list).iter().map(|it| values.value(*it).clone()).collect();
                self.access[at] = Access::Read(values.intern(whole));
            }
        }
    }

    /// Replaces reads of null by reads of the empty list, for every key that holds a list.
    pub(super) fn read_null_as_empty_list(&mut self) {
        let is_list = |access: &Access| matches!(access, Access::Append(_) | Access::ReadList(_));
        let null = |access: &Access| *access == Access::Read(NULL);
        if !self.access.iter().any(is_list) || !self.access.iter().any(null) {
            return;
        }
        let largest = self.key.iter().copied().max().map_or(0, |it| it as usize + 1);
        let mut lists = vec![false; largest];
        for (key, _) in self.key.iter().zip(&self.access).filter(|(_, access)| is_list(access)) {
            lists[*key as usize] = true;
        }
        let empty = self.add_list([]);
        for (key, access) in self.key.iter().zip(&mut self.access) {
            if lists[*key as usize] && null(access) {
                *access = Access::ReadList(empty);
            }
        }
    }
}
