//! Explains why no sequential order exists.
use distlab_sim::Outcome;

use super::saturate::Reason;
use super::sessions::{NONE, Sessions};
use crate::consistency::history::{History, Kind};
use crate::consistency::linearizable::explain::{unwritten, with_process};
use crate::consistency::model::Model;
use crate::consistency::verdict::{Edge, Flaw};

/// Maximum number of operations that an explanation lists.
const MAX_LISTED: usize = 8;

/// Builds the violation for a cycle of forced orderings.
pub fn cycle(history: &History, sessions: &Sessions, cycle: &[(u32, u32, Reason)]) -> Flaw {
    let row = |op: u32| sessions.ops[op as usize].row;
    let short = |op: u32| history.describe_short(row(op) as usize);
    let mut culprits = vec![];
    let mut edges = vec![];
    for (from, to, why) in cycle {
        let (kind, why, third) = match *why {
            Reason::Session => ("session", String::from("comes earlier in the same process"), NONE),
            Reason::RealTime => ("real-time", format!("completed before {} was invoked", short(*to)), NONE),
            Reason::Reads => ("wr", format!("is read by {}", short(*to)), NONE),
            Reason::BeforeReadOf(read) => ("ww", format!("comes before {}", short(read)), read),
            Reason::AfterWrite(NONE) => ("rw", String::from("reads the initial value"), NONE),
            Reason::AfterWrite(write) => ("rw", format!("reads {}, which is older", short(write)), write),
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
    let gap = if edges.len() > MAX_LISTED { " … before " } else { " before " };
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

/// Builds the violation for a read of a value that was never written.
pub fn unwritten_read(history: &History, row: u32) -> Flaw {
    let (key, value) = (history.key[row as usize], history.result[row as usize]);
    let failed = |other: &usize| {
        history.status[*other] == Outcome::Fail
            && (history.kind[*other], history.key[*other], history.argument[*other])
                == (Kind::WRITE, key, value)
    };
    unwritten(history, row, (0..history.len()).find(failed).map(|row| row as u32))
}

/// Builds the violation for a search that found no order.
pub fn stuck(history: &History, model: Model, longest: &[u32], blocked: &[u32]) -> Flaw {
    let next: Vec<_> = blocked.iter().take(4).map(|row| with_process(history, *row)).collect();
    let after = match longest.last() {
        None => String::from("No operation can come first"),
        Some(last) => format!(
            "The longest legal order found has {} operations and ends with {}. No operation can follow",
            longest.len(),
            with_process(history, *last)
        ),
    };
    let rest = if next.is_empty() { String::from(".") } else { format!(": not {}.", next.join(", nor ")) };
    let mut culprits = blocked.to_vec();
    culprits.extend(longest.iter().rev().take(MAX_LISTED));
    if culprits.is_empty() {
        culprits.extend((0..history.len() as u32).find(|row| history.status[*row as usize] == Outcome::Ok));
    }
    Flaw {
        anomaly: String::from(if model == Model::Sequential {
            "no sequential order"
        } else {
            "not linearizable"
        }),
        reason: format!("{after}{rest}"),
        culprits,
        ..Flaw::default()
    }
}
