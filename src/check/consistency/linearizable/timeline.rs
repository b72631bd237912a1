//! The operations on one object as a sequence of invocations and returns. Each pending operation occupies a
//! slot of a bit set.
use crate::consistency::history::{History, NEVER};
use crate::consistency::spec::Object;

/// The sequence of events that a search processes.
pub struct Timeline {
    /// The events in order, encoded as twice the index of the operation, plus one for a return.
    pub events: Vec<u32>,
    /// The slot of each operation. Concurrent operations have different slots.
    pub slot: Vec<u32>,
    /// For each operation, the index of its invocation in `events`.
    pub invoked: Vec<u32>,
    /// For each operation, the position of its return in the history, or `NEVER` if it is indeterminate.
    pub deadline: Vec<u32>,
    /// For each operation, whether it is read-only in every state.
    pub observes: Vec<bool>,
    /// The number of slots.
    pub width: usize,
    /// The slots of operations that never return.
    pub indeterminate: Vec<u32>,
}

impl Timeline {
    /// Builds the timeline of `rows`, which must be in order of invocation. Takes O(n log n).
    pub fn new(history: &History, rows: &[u32], object: &impl Object) -> Self {
        let deadline: Vec<u32> = rows.iter().map(|row| history.completed[*row as usize]).collect();
        let observes: Vec<bool> = (0..rows.len() as u32).map(|op| object.observes(op)).collect();
        let mut returns: Vec<(u32, u32)> = vec![];
        for (op, position) in deadline.iter().enumerate() {
            if *position != NEVER {
                returns.push((*position, op as u32));
            }
        }
        returns.sort_unstable();
        let mut line = Self {
            events: Vec::with_capacity(2 * rows.len()),
            slot: vec![0; rows.len()],
            invoked: vec![0; rows.len()],
            deadline,
            observes,
            width: 0,
            indeterminate: vec![],
        };
        let mut free = vec![];
        let mut returns = returns.into_iter().peekable();
        for (op, row) in rows.iter().enumerate() {
            let invoked = history.invoked[*row as usize];
            while let Some((_, done)) = returns.next_if(|(position, _)| *position < invoked) {
                line.events.push(2 * done + 1);
                free.push(line.slot[done as usize]);
            }
            let indeterminate = line.deadline[op] == NEVER;
            if indeterminate && (line.observes[op] || !object.is_relevant(op as u32)) {
                continue;
            }
            // An operation that never returns gets a slot that no other operation ever uses.
            let used = if indeterminate { None } else { free.pop() };
            let slot = used.unwrap_or(line.width as u32);
            line.width = line.width.max(slot as usize + 1);
            line.slot[op] = slot;
            if indeterminate {
                line.indeterminate.push(slot);
            }
            line.invoked[op] = line.events.len() as u32;
            line.events.push(2 * op as u32);
        }
        line.events.extend(returns.map(|(_, done)| 2 * done + 1));
        line
    }
}
