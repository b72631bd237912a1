//! Numbers the committed transactions consecutively.
use crate::consistency::history::{History, NEVER};

/// The committed transactions, numbered from 0 in order of invocation, so that transactions close in time
/// have close numbers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Committed {
    /// The row of each transaction.
    pub rows: Vec<u32>,
    /// The transaction number of each row, or [`Committed::NONE`] if it is not committed.
    pub numbers: Vec<u32>,
}

impl Committed {
    /// Sentinel in `numbers` for a row that is not committed.
    pub const NONE: u32 = u32::MAX;

    /// Numbers the rows for which `wanted` returns `true`, in O(n).
    pub fn new(history: &History, wanted: impl Fn(usize) -> bool) -> Self {
        // Event positions are below 2n in a whole history, but may have gaps in a sub-history.
        let end = history.invoked.iter().chain(&history.completed).filter(|it| **it != NEVER).max();
        let mut at_position = vec![Self::NONE; end.map_or(0, |end| *end as usize + 1)];
        for row in (0..history.len()).filter(|row| wanted(*row)) {
            at_position[history.invoked[row] as usize] = row as u32;
        }
        let rows: Vec<u32> = at_position.into_iter().filter(|row| *row != Self::NONE).collect();
        let mut numbers = vec![Self::NONE; history.len()];
        for (number, row) in rows.iter().enumerate() {
            numbers[*row as usize] = number as u32;
        }
        Self { rows, numbers }
    }

    /// Returns the number of transactions.
    pub fn len(&self) -> usize {
        self.rows.len()
    }

    /// Returns `true` if there are no transactions.
    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// Returns the row of a transaction.
    pub fn row(&self, transaction: u32) -> usize {
        self.rows[transaction as usize] as usize
    }

    /// Returns the transaction number of a row, if it is committed.
    pub fn number(&self, row: u32) -> Option<u32> {
        Some(self.numbers[row as usize]).filter(|it| *it != Self::NONE)
    }
}
