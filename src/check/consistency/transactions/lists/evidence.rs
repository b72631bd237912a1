//! Collects the operations and accesses that prove a violation.
use indexmap::IndexSet;
use rustc_hash::FxBuildHasher;

use crate::consistency::Flaw;
use crate::consistency::history::{Access, History};

/// Sets of rows and accesses, in order of first mention.
#[derive(Clone, Debug, Default)]
pub(super) struct Evidence {
    rows: IndexSet<u32, FxBuildHasher>,
    accesses: IndexSet<u32, FxBuildHasher>,
}

impl Evidence {
    /// Adds an operation without any of its accesses.
    pub(super) fn row(&mut self, row: u32) {
        self.rows.insert(row);
    }

    /// Adds an access and its operation.
    pub(super) fn access(&mut self, row: u32, access: u32) {
        self.rows.insert(row);
        self.accesses.insert(access);
    }

    /// Adds all writes of an operation to a key.
    pub(super) fn writes(&mut self, history: &History, row: u32, key: u32) {
        for access in history.accesses.range(row as usize) {
            let written = matches!(history.accesses.access[access], Access::Append(_) | Access::Write(_));
            if written && history.accesses.key[access] == key {
                self.access(row, access as u32);
            }
        }
    }

    /// Builds a violation with the collected rows and accesses.
    pub(super) fn into_flaw(self, anomaly: &str, reason: String) -> Flaw {
        let mut accesses: Vec<u32> = self.accesses.into_iter().collect();
        accesses.sort_unstable();
        Flaw {
            anomaly: anomaly.to_owned(),
            reason,
            culprits: self.rows.into_iter().collect(),
            accesses,
            ..Flaw::default()
        }
    }
}

/// Formats a list, showing only the last few elements of a long one.
pub(super) fn show_list(history: &History, list: &[u32]) -> String {
    const SHOWN: usize = 4;
    let skipped = list.len().saturating_sub(SHOWN);
    let shown: Vec<String> = list[skipped..].iter().map(|it| history.show(*it)).collect();
    format!("[{}{}]", if skipped > 0 { "..., " } else { "" }, shown.join(", "))
}
