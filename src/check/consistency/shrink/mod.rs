//! Shrinks a failing history to a minimal counterexample.
//!
//! A read is kept only while some write of its value is kept. Otherwise every failure would shrink to a
//! single read of an unwritten value. A read that matches no write in the whole history may remain on its
//! own. When an append is removed, its element is also removed from the lists that were read.
//!
//! Shrinking only chooses operations: the explanation remains that of the whole history. `faithful.rs` and
//! `sources.rs` keep a sub-history from failing for another reason.
//!
//! The method is delta debugging (Zeller and Hildebrandt, "Simplifying and isolating failure-inducing input",
//! 2002): remove ever smaller chunks as long as the rest still fails. The result is 1-minimal: no single
//! operation, or access of a transaction, can be removed together with the reads of its values.
use cut::Cut;

use super::history::History;
use super::verdict::Flaw;

mod cut;
pub(super) mod faithful;
mod sources;

/// A sub-history that fails on its own.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Counterexample {
    /// The rows of its operations in the whole history.
    pub rows: Vec<u32>,
    /// The sub-history.
    pub history: History,
}

/// Maximum total number of rows to check. After that, shrinking returns the smallest counterexample found so
/// far.
pub(super) const EFFORT: u64 = 30_000_000;

/// A predicate that returns `true` if a sub-history fails. It receives the rows in the whole history and the
/// sub-history. An inconclusive check must return `false`.
pub(super) type Fails<'a> = dyn FnMut(&[u32], &History) -> bool + 'a;

/// Restrictions on shrinking.
pub(super) struct Limits<'a> {
    /// Maximum number of rows to check without finding a smaller sub-history.
    pub effort_without_progress: u64,
    /// The rows that must remain.
    pub required: &'a [u32],
    /// Whether a read is kept only with all its possible sources in real time: see [`sources`].
    pub keeps_sources: bool,
}

#[cfg(test)]
impl Limits<'_> {
    pub const NONE: Self = Self { effort_without_progress: EFFORT, required: &[], keeps_sources: false };
}

/// Returns a minimal sub-history that still fails. The search starts from the operations that the violation
/// `flaw` names.
pub(super) fn smallest(
    history: &History,
    flaw: &Flaw,
    limits: &Limits<'_>,
    fails: &mut Fails<'_>,
) -> Counterexample {
    let (mut spent, mut spent_at_progress) = (0, 0);
    let writes = limits.keeps_sources.then(|| sources::writes(history));
    // Each candidate is compared with all writes, however small it is.
    let overhead = 10 + writes.as_ref().map_or(0, |writes| writes.len() as u64 / 64);
    let mut try_part = |cut: &Cut<'_>| {
        let rows = cut.rows();
        spent += rows.len() as u64 + overhead;
        if spent >= EFFORT || spent - spent_at_progress >= limits.effort_without_progress {
            return None;
        }
        let has_required = limits.required.iter().all(|row| rows.binary_search(row).is_ok());
        let still_fails = has_required && fails(&rows, &cut.part());
        spent_at_progress = if still_fails { spent } else { spent_at_progress };
        Some(still_fails)
    };
    let of_rows = |rows| Cut::of(history, rows).with_sources(writes.as_deref());
    let start = starts(history, flaw, limits).map(&of_rows).find(|cut| try_part(cut) == Some(true));
    let mut cut = start.unwrap_or_else(|| of_rows((0..history.len() as u32).collect()));
    // Reads can be removed in large chunks even where the updates between them must stay.
    let reads = cut.reads();
    minimise(&mut cut, reads, &mut try_part);
    // An acquire or a release cannot be removed on its own: the other one would be the violation.
    if let Some(groups) = cut.with_locks_paired() {
        minimise(&mut cut, groups, &mut try_part);
    }
    let mut operations = cut.operations();
    operations.retain(|atoms| atoms.iter().any(|atom| cut.keeps(*atom)));
    minimise(&mut cut, operations, &mut try_part);
    if history.is_transactional() {
        let accesses = cut.kept().map(|atom| vec![atom]).collect();
        minimise(&mut cut, accesses, &mut try_part);
    }
    Counterexample { rows: cut.rows(), history: cut.part() }
}

/// Returns, for each operation, the rows and the history without it and without the reads that only it
/// explains.
#[cfg(test)]
pub(super) fn without_each(history: &History) -> Vec<(Vec<u32>, History)> {
    let whole = Cut::of(history, (0..history.len() as u32).collect());
    let rest = |operation: &Vec<u32>| whole.without(operation.iter().copied());
    whole.operations().iter().map(rest).map(|cut| (cut.rows(), cut.part())).collect()
}

/// Returns the rows from which shrinking may start, fewest first: the culprits of the violation, and the
/// prefix of the history up to the completion of the offending operation and the required ones.
///
/// Linearizability is local, so for it the operations on the offender's key come before that prefix. The updates of
/// another key may be removable only all at once, which chunks of rows never achieve.
fn starts<'a>(
    history: &'a History,
    flaw: &'a Flaw,
    limits: &Limits<'_>,
) -> impl Iterator<Item = Vec<u32>> + use<'a> {
    let end = flaw.culprits.first().map(|row| history.completed[*row as usize]);
    let end =
        end.map(|end| limits.required.iter().map(|row| history.invoked[*row as usize]).fold(end, u32::max));
    let culprits = end.into_iter().map(move |_| cut::with_dependencies(history, &flaw.culprits));
    let prefix = end.into_iter().map(move |end| {
        let before = (0..history.len() as u32).filter(|row| history.invoked[*row as usize] <= end).collect();
        cut::without_dangling_reads(history, before)
    });
    let key = flaw.culprits.first().filter(|_| limits.keeps_sources).map(|row| history.key[*row as usize]);
    let of_key = key.into_iter().flat_map({
        let prefix = prefix.clone();
        move |key| {
            let candidates = prefix.clone().chain([(0..history.len() as u32).collect()]);
            candidates
                .map(move |rows| rows.into_iter().filter(|row| history.key[*row as usize] == key).collect())
        }
    });
    culprits.chain(of_key).chain(prefix)
}

/// Removes units (operations or accesses) as long as the rest still fails. Stops early when `fails` returns
/// `None` because its effort is spent.
fn minimise(cut: &mut Cut<'_>, mut units: Vec<Vec<u32>>, fails: &mut dyn FnMut(&Cut<'_>) -> Option<bool>) {
    let mut size = units.len().div_ceil(2).max(1);
    loop {
        let mut smaller = false;
        let mut at = 0;
        while at < units.len() {
            let end = (at + size).min(units.len());
            let rest = cut.without(units[at..end].iter().flatten().copied());
            let Some(still_fails) = (if rest.is_empty() { Some(false) } else { fails(&rest) }) else {
                return;
            };
            if still_fails {
                *cut = rest;
                units.retain(|unit| unit.iter().any(|atom| cut.keeps(*atom)));
                smaller = true;
            } else {
                at = end;
            }
        }
        match size {
            1 if !smaller => return,
            1 => {}
            _ => size = size.div_ceil(2),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::history::formats::notation;
    use super::*;

    fn shrunk(text: &str, culprits: &[u32], fails: impl Fn(&History) -> bool) -> Vec<String> {
        let history = notation::read(text, None).unwrap().history;
        let flaw = Flaw { culprits: culprits.to_vec(), ..Flaw::default() };
        let found = smallest(&history, &flaw, &Limits::NONE, &mut |_, part| fails(part));
        assert_eq!(found.history.len(), found.rows.len());
        (0..found.history.len()).map(|row| found.history.describe_short(row)).collect()
    }

    fn contains_all(part: &History, wanted: &[&str]) -> bool {
        wanted.iter().all(|it| (0..part.len()).any(|row| part.describe_short(row).contains(it)))
    }

    #[test]
    fn read_is_kept_with_the_write_of_its_value() {
        let text = "W(x,1) W(x,2) W(y,3) | R(x,1) R(y,3) | R(x,7)";
        let found = shrunk(text, &[3], |part| contains_all(part, &["read(x) -> 1"]));
        assert_eq!(found, ["write(x, 1)", "read(x) -> 1"]);
        let found = shrunk(text, &[], |part| contains_all(part, &["read(x) -> 7"]));
        assert_eq!(found, ["read(x) -> 7"], "the value was never written");
    }

    #[test]
    fn culprits_that_do_not_fail_alone_are_only_a_hint() {
        let text = "W(x,1) W(x,2) W(y,3) W(z,4)";
        let found = shrunk(text, &[1], |part| contains_all(part, &["(x, 1)", "(z, 4)"]));
        assert_eq!(found, ["write(x, 1)", "write(z, 4)"]);
    }

    #[test]
    fn transactions_lose_accesses_and_lists_lose_elements() {
        let text = "[append(x,1) append(y,5)] | [append(x,2) R(z,nil)] | [R(x,[1 2]) R(y,[5])]";
        let found = shrunk(text, &[2], |part| contains_all(part, &["r(x, [", "append(x, 2)"]));
        assert_eq!(found, ["txn[append(x, 2)]", "txn[r(x, [2])]"]);
    }
}
