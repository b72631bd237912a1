//! Explains why no sequential order exists.
use distlab_sim::Outcome;

use super::saturate::Reason;
use super::sessions::{NONE, Sessions};
use crate::consistency::history::History;
use crate::consistency::linearizable::explain::{
    Decide, NO_LEGAL_ORDER, SEARCH_ENDED, flaw, is_read, with_process,
};
use crate::consistency::model::Model;
use crate::consistency::verdict::{Edge, Flaw};

/// Maximum number of operations that an explanation lists.
const MAX_LISTED: usize = 8;

/// Builds the violation for a cycle of forced orderings.
pub fn cycle(history: &History, sessions: &Sessions, cycle: &[(u32, u32, Reason)]) -> Flaw {
    let row = |op: u32| sessions.ops[op as usize].row;
    let cite = |op: u32| with_process(history, row(op));
    let mut culprits = vec![];
    let mut edges = vec![];
    for (from, to, why) in cycle {
        let (kind, why, third) = match *why {
            Reason::Session => ("session", String::from("comes earlier in the same process"), NONE),
            Reason::RealTime => ("real-time", format!("completed before {} was invoked", cite(*to)), NONE),
            Reason::Reads => ("wr", format!("is read by {}", cite(*to)), NONE),
            Reason::BeforeReadOf(read) => ("ww", format!("comes before {}", cite(read)), read),
            Reason::AfterWrite(NONE) => ("rw", String::from("reads the initial value"), NONE),
            Reason::AfterWrite(write) => ("rw", format!("reads {}, which is older", cite(write)), write),
        };
        edges.push(Edge { from: row(*from), to: row(*to), kind: kind.to_owned(), why });
        let ops = [*from, *to, third].into_iter().filter(|op| *op != NONE);
        culprits.extend(ops.map(row));
    }
    let mut seen = vec![];
    culprits.retain(|row| {
        !seen.contains(row) && {
            seen.push(*row);
            true
        }
    });
    let order: Vec<_> = edges.iter().take(MAX_LISTED).map(|edge| with_process(history, edge.from)).collect();
    let back = edges.first().map(|edge| with_process(history, edge.from)).unwrap_or_default();
    let gap = if edges.len() > MAX_LISTED { " ... before " } else { " before " };
    Flaw {
        anomaly: String::from("cycle"),
        reason: format!(
            "Each of these operations must come before the next: {}{gap}{back}.",
            order.join(" before ")
        ),
        culprits,
        cycle: edges,
        ..Flaw::default()
    }
}

/// Builds the violation for the first read, in order of completion, with which a history that is not
/// sequentially consistent fails. All updates remain, because a read may see one that is invoked later.
/// Returns `None` if the updates fail on their own, or if `decide` is inconclusive. Checks O(log n)
/// sub-histories.
pub fn first_wrong_read(history: &History, decide: Decide<'_>) -> Option<Flaw> {
    let all = || 0..history.len() as u32;
    let completed = |row: u32| history.completed[row as usize];
    let mut reads: Vec<u32> =
        all().filter(|row| is_read(history, *row) && history.status[*row as usize] == Outcome::Ok).collect();
    reads.sort_unstable_by_key(|row| completed(*row));
    let (mut low, mut high) = (0, reads.len());
    while low < high {
        let count = (low + high) / 2;
        let is_kept = |row: &u32| !is_read(history, *row) || completed(*row) < completed(reads[count]);
        match decide(&history.select(&all().filter(is_kept).collect::<Vec<_>>()))? {
            true => low = count + 1,
            false => high = count,
        }
    }
    let read = reads[low.checked_sub(1)?];
    let reason = format!(
        "{} cannot be explained: the updates and the reads up to its return {NO_LEGAL_ORDER} that \
         respects the order of each process.",
        with_process(history, read)
    );
    Some(flaw("no sequential order", reason, vec![read]))
}

/// Builds the violation for a search that found no order. `blocked` has the operations that could not follow
/// `longest`, the longest order that it found.
pub fn stuck(history: &History, model: Model, longest: &[u32], blocked: &[u32]) -> Flaw {
    let (anomaly, order) = match model {
        Model::Sequential => ("no sequential order", "the order of each process"),
        _ => ("not linearizable", "real time"),
    };
    let mut reason = format!("The operations {NO_LEGAL_ORDER} that respects {order}.");
    let mut culprits = blocked.to_vec();
    // An update is usually blocked by a read that still needs the old state.
    culprits.sort_by_key(|row| (!history.observes(*row as usize), history.completed[*row as usize]));
    if let Some(first) = culprits.first() {
        reason += &format!(" {SEARCH_ENDED} {}.", with_process(history, *first));
    }
    culprits.extend(longest.iter().rev().take(MAX_LISTED));
    if culprits.is_empty() {
        culprits.extend((0..history.len() as u32).find(|row| history.status[*row as usize] == Outcome::Ok));
    }
    flaw(anomaly, reason, culprits)
}
