//! Groups the accesses of a history by key.
use std::ops::Range;

use distlab_sim::Outcome;

use crate::consistency::history::{Access, History, NULL};

/// The accesses of each key.
#[derive(Clone, Debug, Default)]
pub(super) struct Grouped {
    /// The keys that have a write, an append or a successful read, in order of their first such access.
    pub keys: Vec<u32>,
    /// The row of each access.
    pub rows: Vec<u32>,
    starts: Vec<u32>,
    members: Vec<u32>,
}

impl Grouped {
    /// Groups all appends and writes, and the reads of `ok` transactions, by key. Preserves their order, and
    /// takes O(accesses + values).
    pub(super) fn new(history: &History) -> Self {
        let mut rows = vec![0; history.accesses.key.len()];
        let mut cells = vec![u32::MAX; history.names.values.len()];
        let mut grouped = Self { starts: vec![0, 0], ..Self::default() };
        for row in 0..history.len() {
            for access in history.accesses.range(row) {
                rows[access] = row as u32;
                if is_relevant(history, row, access) {
                    let key = history.accesses.key[access];
                    let cell = &mut cells[key as usize];
                    if *cell == u32::MAX {
                        *cell = grouped.keys.len() as u32;
                        grouped.keys.push(key);
                        grouped.starts.push(0);
                    }
                    grouped.starts[*cell as usize + 2] += 1;
                }
            }
        }
        grouped.rows = rows;
        grouped.fill(history, &cells);
        grouped
    }

    fn fill(&mut self, history: &History, cells: &[u32]) {
        for cell in 2..self.starts.len() {
            self.starts[cell] += self.starts[cell - 1];
        }
        self.members = vec![0; self.starts[self.starts.len() - 1] as usize];
        for (access, row) in self.rows.iter().enumerate() {
            if is_relevant(history, *row as usize, access) {
                let cell = cells[history.accesses.key[access] as usize] as usize;
                let at = &mut self.starts[cell + 1];
                self.members[*at as usize] = access as u32;
                *at += 1;
            }
        }
        self.starts.pop();
    }

    /// Returns the accesses of the key `keys[cell]`, as indices in ascending order.
    pub(super) fn members(&self, cell: usize) -> &[u32] {
        &self.members[self.starts[cell] as usize..self.starts[cell + 1] as usize]
    }

    /// Splits the keys into about `pieces` ranges with similar numbers of accesses.
    pub(super) fn ranges(&self, pieces: usize) -> Vec<Range<usize>> {
        let size = self.members.len().div_ceil(pieces).max(1);
        let mut ranges = vec![];
        let mut begin = 0;
        for cell in 0..self.keys.len() {
            let so_far = (self.starts[cell + 1] - self.starts[begin]) as usize;
            if so_far >= size || cell + 1 == self.keys.len() {
                ranges.push(begin..cell + 1);
                begin = cell + 1;
            }
        }
        ranges
    }
}

fn is_relevant(history: &History, row: usize, access: usize) -> bool {
    match history.accesses.access[access] {
        Access::Append(_) | Access::Write(_) => true,
        Access::ReadList(_) | Access::Read(_) => history.status[row] == Outcome::Ok,
        Access::ReadUnknown => false,
    }
}

/// Returns the list that an access read. A read of null is a read of the empty list.
pub(super) fn list(history: &History, access: u32) -> Option<&[u32]> {
    match history.accesses.access[access as usize] {
        Access::ReadList(list) => Some(history.accesses.list(list)),
        Access::Read(NULL) => Some(&[]),
        _ => None,
    }
}
