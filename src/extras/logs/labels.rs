//! Dictionary encoding of a column of text.

use std::hash::BuildHasher;

use hashbrown::HashTable;
use rustc_hash::FxBuildHasher;

use crate::{Cells, Kind};

/// A column of fewer than 2^32 rows that keeps each distinct text once, and four bytes for each row.
#[derive(Default)]
pub struct Labels {
    distinct: Cells,
    /// The hash of each distinct text, and its index.
    table: HashTable<(u32, u32)>,
    rows: Vec<u32>,
}

impl Labels {
    /// Appends cells, without the spaces around them if `trim` is set. An empty cell becomes `default`.
    ///
    /// # Errors
    /// Returns the row of the first empty cell, if there is no default.
    pub fn extend(&mut self, cells: &Cells, trim: bool, default: Option<&str>) -> Result<(), usize> {
        let mut texts = Vec::with_capacity(cells.len());
        for (row, text) in cells.texts().enumerate() {
            let text = if trim { text.trim() } else { text };
            let text = if text.is_empty() { default.ok_or(row)? } else { text };
            texts.push((text, FxBuildHasher.hash_one(text) as u32));
        }
        // A lookup has three dependent cache misses. With one short loop for each, those of many rows overlap,
        // which saves about a quarter of the time with 100,000 distinct URLs.
        let by_hash = |hash| self.table.find(widened(hash), |entry| entry.0 == hash).map(|entry| entry.1);
        let guesses: Vec<_> = texts.iter().map(|&(_, hash)| by_hash(hash).unwrap_or(u32::MAX)).collect();
        let guessed: Vec<_> = guesses.iter().map(|&index| self.distinct.text(index as usize)).collect();
        let misses: Vec<_> = (0..texts.len())
            .filter(|&row| guesses[row] == u32::MAX || guessed[row] != texts[row].0)
            .collect();
        let first = self.rows.len();
        self.rows.extend(guesses);
        for row in misses {
            self.rows[first + row] = self.index_of(texts[row]);
        }
        Ok(())
    }

    fn index_of(&mut self, (text, hash): (&str, u32)) -> u32 {
        let is_same = |entry: &(u32, u32)| entry.0 == hash && self.distinct.text(entry.1 as usize) == text;
        if let Some(&(_, index)) = self.table.find(widened(hash), is_same) {
            return index;
        }
        let index = self.distinct.len() as u32;
        self.distinct.push(text, Kind::Text);
        self.table.insert_unique(widened(hash), (hash, index), |entry| widened(entry.0));
        index
    }

    /// Puts the rows in the given order. Returns the distinct texts in the order of their first use, and a
    /// little-endian 32-bit index for each row; or `None` if a row does not exist.
    pub fn reordered(&self, order: &[i64]) -> Option<(Vec<&str>, Vec<u8>)> {
        let mut renumbered = vec![u32::MAX; self.distinct.len()];
        let (mut texts, mut indices) =
            (Vec::with_capacity(renumbered.len()), Vec::with_capacity(4 * order.len()));
        for &row in order {
            let index = *self.rows.get(row as usize)? as usize;
            if renumbered[index] == u32::MAX {
                renumbered[index] = texts.len() as u32;
                texts.push(self.distinct.text(index));
            }
            indices.extend_from_slice(&renumbered[index].to_le_bytes());
        }
        Some((texts, indices))
    }
}

/// Repeats a hash, since the table uses both the lowest and the highest bits of 64.
fn widened(hash: u32) -> u64 {
    u64::from(hash) << 32 | u64::from(hash)
}
