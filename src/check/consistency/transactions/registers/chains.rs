//! Partitions transactions into totally ordered chains. A vector clock has one entry for each chain.
//!
//! If the model requires session order, the chains are the sessions. Otherwise the order within a chain must
//! follow from the reads-from relation.
use super::reads_from::{FINAL, ReadsFrom};
use crate::consistency::history::History;

const NONE: u32 = u32::MAX;

/// A way of partitioning transactions into chains.
#[derive(Clone, Copy)]
pub(super) enum Chains<'a> {
    /// One chain per session.
    Sessions,
    /// The sessions, but split: a new chain starts at each row whose flag is `true`.
    Loosened(&'a [bool]),
    /// Chains in which each transaction reads from its predecessor.
    Readers,
    /// One chain per transaction.
    Alone,
}

impl Chains<'_> {
    /// Returns the chains for `sessions`, each of which lists its rows in order of invocation.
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

/// Greedily covers all rows with few chains, in O(accesses + n log n).
///
/// Each transaction follows one that it read from and that has no successor yet. Writers choose first,
/// because they can extend a chain further.
fn readers(history: &History, from: &ReadsFrom, mut rows: Vec<u32>) -> Vec<Vec<u32>> {
    rows.sort_unstable_by_key(|row| history.invoked[*row as usize]);
    let (mut next, mut follows) = (vec![NONE; history.len()], vec![false; history.len()]);
    let writes = |row: u32| history.accesses.range(row as usize).any(|index| from.source[index] == FINAL);
    for wanted in [true, false] {
        for row in rows.iter().copied().filter(|row| writes(*row) == wanted) {
            // Use only sources that were invoked earlier, so that no chain forms a cycle.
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
