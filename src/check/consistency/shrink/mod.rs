//! Shrinks a failing history to a minimal counterexample.
//!
//! A read is kept only while some write of its value is kept. Otherwise every failure would shrink to a
//! single read of an unwritten value. A read that matches no write in the whole history may remain on its
//! own. When an append is removed, its element is also removed from the lists that were read.
//!
//! The method is delta debugging (Zeller and Hildebrandt, "Simplifying and isolating failure-inducing input",
//! 2002): remove ever smaller chunks as long as the rest still fails. The result is 1-minimal: no single
//! operation, or access of a transaction, can be removed together with the reads of its values.
use cut::Cut;

use super::history::History;
use super::verdict::Flaw;

mod cut;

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
pub type Fails<'a> = dyn FnMut(&[u32], &History) -> bool + 'a;

/// Returns a minimal sub-history that still fails. The search starts from the operations that the violation
/// `flaw` names.
pub fn smallest(history: &History, flaw: &Flaw, fails: &mut Fails<'_>) -> Counterexample {
    smallest_within(history, flaw, EFFORT, fails)
}

/// Like [`smallest`], but stops after checking a total of `effort` rows.
pub(super) fn smallest_within(
    history: &History,
    flaw: &Flaw,
    mut effort: u64,
    fails: &mut Fails<'_>,
) -> Counterexample {
    let mut try_part = |cut: &Cut<'_>| {
        let (rows, part) = (cut.rows(), cut.part());
        effort = effort.saturating_sub(rows.len() as u64 + 10);
        (effort > 0).then(|| fails(&rows, &part))
    };
    let start = starts(history, flaw).into_iter().find(|it| try_part(it) == Some(true));
    let mut cut = start.unwrap_or_else(|| Cut::of(history, (0..history.len() as u32).collect()));
    let operations: Vec<Vec<u32>> = cut.operations();
    minimise(&mut cut, operations, &mut try_part);
    if history.is_transactional() {
        let accesses = cut.kept().map(|atom| vec![atom]).collect();
        minimise(&mut cut, accesses, &mut try_part);
    }
    Counterexample { rows: cut.rows(), history: cut.part() }
}

/// Returns, for each operation, the history without it and without the reads that only it explains.
#[cfg(test)]
pub(super) fn without_each(history: &History) -> Vec<History> {
    let whole = Cut::of(history, (0..history.len() as u32).collect());
    let rest = |operation: &Vec<u32>| whole.without(operation.iter().copied()).part();
    whole.operations().iter().map(rest).collect()
}

/// Returns the sub-histories from which shrinking may start, smallest first: the operations that the
/// violation names, and the prefix of the history up to the completion of the first of them.
fn starts<'a>(history: &'a History, flaw: &Flaw) -> Vec<Cut<'a>> {
    let mut starts = Vec::new();
    if !flaw.culprits.is_empty() {
        starts.push(Cut::of(history, cut::with_dependencies(history, &flaw.culprits)));
        let end = history.completed[flaw.culprits[0] as usize];
        let before = (0..history.len() as u32).filter(|row| history.invoked[*row as usize] <= end).collect();
        starts.push(Cut::of(history, cut::without_dangling_reads(history, before)));
    }
    starts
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
        let found = smallest(&history, &flaw, &mut |_, part| fails(part));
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
