//! Decides whether a failing sub-history shows the violation of the whole history, and not another one.
use std::collections::{BTreeMap, BTreeSet};

use super::super::history::{History, Kind, NULL};
use super::super::linearizable::explain::{NO_LEGAL_ORDER, SEARCH_ENDED};
use super::super::model::Model;
use super::super::verdict::Flaw;

/// The parts of a history on which a violation can depend, although no value links them to it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Unlinked {
    /// There are none.
    Nothing,
    /// Updates such as increments and removals: without its increments, any correct read of a counter fails.
    Updates,
    /// All updates of a user-defined specification, whose effects are unknown.
    CustomUpdates,
    /// All operations: without the last read of a process, an earlier and legitimately stale one is final.
    Everything,
}

/// A violation of a whole history, with which those of sub-histories are compared.
pub(crate) struct Original<'a> {
    pub history: &'a History,
    pub model: Model,
    pub flaw: &'a Flaw,
    pub unlinked: Unlinked,
}

impl Original<'_> {
    /// Returns `true` if `found`, the violation of the sub-history of `rows`, is the same as the original
    /// one.
    pub(crate) fn is_shown_by(&self, rows: &[u32], found: &Flaw) -> bool {
        let original = self.flaw;
        // Leaving out accesses can turn one anomaly into another, such as a lost update into a write skew.
        if found.anomaly != original.anomaly
            || self.model.is_transactional() && title(found) != title(original)
        {
            return false;
        }
        let is_unspecific = original.reason.contains(NO_LEGAL_ORDER);
        let has_offender = original.cycle.is_empty() && !original.reason.contains(SEARCH_ENDED);
        if has_offender && found.culprits.first().map(|row| &rows[*row as usize]) != original.culprits.first()
        {
            return false;
        }
        let is_same_text = !is_unspecific && without_rows(&found.reason) == without_rows(&original.reason);
        is_same_text || self.unlinked != Unlinked::Everything && !self.lacks_an_update(rows)
    }

    /// Returns `true` if the sub-history of `rows` might fail only because an unlinked update was removed.
    fn lacks_an_update(&self, rows: &[u32]) -> bool {
        let history = self.history;
        let rows = || rows.iter().map(|row| *row as usize);
        let end = rows().map(|row| history.completed[row]).max().unwrap_or(0);
        let keys: BTreeSet<u32> = rows().map(|row| history.key[row]).collect();
        let spans_keys = self.unlinked == Unlinked::CustomUpdates
            || keys.contains(&NULL)
            || rows().any(|row| matches!(history.kind[row], Kind::SCAN | Kind::ACQUIRE));
        let is_linearizable = self.model == Model::Linearizable;
        // A write that precedes all observations hides the earlier updates of its key.
        let observed = rows().filter(|row| history.observes(*row)).min_by_key(|row| history.invoked[*row]);
        let can_hide = is_linearizable && self.unlinked == Unlinked::Updates;
        let hides = |row: &usize| {
            history.kind[*row] == Kind::WRITE
                && !history.had_no_effect(*row)
                && observed.is_some_and(|observed| history.precedes(*row, observed))
        };
        let last_writes: BTreeMap<u32, usize> =
            rows().filter(|row| can_hide && hides(row)).map(|row| (history.key[row], row)).collect();
        let is_hidden = |row: usize| {
            last_writes.get(&history.key[row]).is_some_and(|write| history.precedes(row, *write))
        };
        let mut kept = rows().peekable();
        (0..history.len()).filter(|row| kept.next_if_eq(row).is_none()).any(|row| {
            self.is_unlinked(row)
                && (spans_keys || history.key[row] == NULL || keys.contains(&history.key[row]))
                && (!is_linearizable || history.invoked[row] < end)
                && !is_hidden(row)
        })
    }

    /// Returns `true` for an update that the shrinker does not keep together with the reads of its effect.
    pub(crate) fn is_unlinked(&self, row: usize) -> bool {
        const OBSERVERS: [Kind; 5] = [Kind::READ, Kind::SCAN, Kind::CONTAINS, Kind::PEEK, Kind::HOLDER];
        const LINKED: [Kind; 6] =
            [Kind::WRITE, Kind::CAS, Kind::SWAP, Kind::ENQUEUE, Kind::PUSH, Kind::ACQUIRE];
        let kind = &self.history.kind[row];
        match self.unlinked {
            Unlinked::Nothing => false,
            _ if OBSERVERS.contains(kind) || self.history.had_no_effect(row) => false,
            Unlinked::CustomUpdates => true,
            _ => !LINKED.contains(kind),
        }
    }
}

/// Returns the informal name that prefixes the reason of a cycle, if any (`lost update: ...`).
fn title(flaw: &Flaw) -> Option<&str> {
    let reason =
        flaw.reason.strip_prefix(&flaw.anomaly).map_or(&*flaw.reason, |rest| rest.trim_start_matches(','));
    let is_name = |text: &&str| text.chars().all(|char| char.is_ascii_lowercase() || " -".contains(char));
    reason.split_once(':').map(|(name, _)| name).filter(|name| !flaw.cycle.is_empty() && is_name(name))
}

/// Returns a reason without the rows in the names of its operations, which differ in a sub-history.
fn without_rows(reason: &str) -> String {
    let mut pieces = reason.split('#');
    let first = pieces.next().unwrap_or_default();
    [first]
        .into_iter()
        .chain(pieces.map(|piece| piece.trim_start_matches(|char: char| char.is_ascii_digit())))
        .collect()
}
