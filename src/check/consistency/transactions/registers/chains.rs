//! Chains of transactions, each of which comes before the next: what clocks count along.
//!
//! Where sessions count, they are the chains. Where they do not, every chain must follow from who read from whom.
use super::reads_from::{FINAL, ReadsFrom};
use crate::consistency::history::History;

const NONE: u32 = u32::MAX;

/// Which chains to take.
#[derive(Clone, Copy)]
pub(super) enum Chains<'a> {
    /// The sessions.
    Sessions,
    /// The sessions, but these rows need not come after what their process did before.
    Loosened(&'a [bool]),
    /// Transactions that have read from each other.
    Readers,
    /// None: each transaction for itself.
    Alone,
}

impl Chains<'_> {
    /// The chains of some rows, which come in the order of their invocation within each process.
    pub(super) fn of(self, history: &History, from: &ReadsFrom, sessions: Vec<Vec<u32>>) -> Vec<Vec<u32>> {
        match self {
            Self::Sessions => sessions,
            Self::Alone => sessions.into_iter().flatten().map(|row| vec![row]).collect(),
            Self::Readers => readers(history, from, sessions.concat()),
            Self::Loosened(loose) => {
                let mut chains: Vec<Vec<u32>> = vec![];
                for session in sessions {
                    let mut begins = true;
                    for row in session {
                        if std::mem::take(&mut begins) || loose[row as usize] {
                            chains.push(vec![]);
                        }
                        chains.last_mut().into_iter().for_each(|chain| chain.push(row));
                    }
                }
                chains
            }
        }
    }
}

/// Few chains that cover all rows: each transaction follows one that it has read from and that nobody else follows.
/// Those that write choose first, for others can follow them. O(accesses + n log n).
fn readers(history: &History, from: &ReadsFrom, mut rows: Vec<u32>) -> Vec<Vec<u32>> {
    rows.sort_unstable_by_key(|row| history.invoked[*row as usize]);
    let (mut next, mut follows) = (vec![NONE; history.len()], vec![false; history.len()]);
    let writes = |row: u32| history.accesses.range(row as usize).any(|index| from.source[index] == FINAL);
    for wanted in [true, false] {
        for row in rows.iter().copied().filter(|row| writes(*row) == wanted) {
            // Only sources that began earlier, so that no chain closes.
            let began = |source: &u32| history.invoked[*source as usize] < history.invoked[row as usize];
            let sources = history.accesses.range(row as usize).map(|index| from.source[index]);
            let mut sources = sources.filter(|it| *it < FINAL).map(|it| from.row[it as usize]).filter(began);
            if let Some(source) = sources.find(|it| next[*it as usize] == NONE) {
                next[source as usize] = row;
                follows[row as usize] = true;
            }
        }
    }
    let first = rows.into_iter().filter(|row| !follows[*row as usize]);
    let chain =
        |row| std::iter::successors(Some(row), |row| Some(next[*row as usize]).filter(|it| *it != NONE));
    first.map(|row| chain(row).collect()).collect()
}
