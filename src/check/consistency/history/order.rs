//! Sorts the events of a history by time and assigns their positions.
use std::sync::Arc;

use distlab_sim::{Outcome, parallel};

use super::{History, Malformed, NEVER};

/// Sentinel completion time of an operation that never completes.
pub(super) const OPEN: i64 = i64::MAX;

const LIMIT: usize = (u32::MAX / 2) as usize;

/// Validates the times and fills in the positions of all events.
///
/// Events are ordered by time. Within one instant, invocations precede completions, except that a process
/// invokes its next operation only after its own completion. Such back-to-back pairs go between the other
/// invocations and completions, one pair after the other. If pairs of several processes share an instant, no
/// sequence of events can express that they are simultaneous, so `history.instants` is filled in as well.
pub(super) fn arrange(history: &mut History, invoked: &[i64], completed: &[i64]) -> Result<(), Malformed> {
    if invoked.len() > LIMIT {
        return Err(Malformed::TooLong { limit: LIMIT, got: invoked.len() });
    }
    if let Some(row) = (0..invoked.len()).find(|row| completed[*row] < invoked[*row]) {
        return Err(Malformed::Backwards { row, what: history.describe(row) });
    }
    let levels = Levels::of(history, invoked, completed)?;
    let mut events: Vec<(i64, u32, u32)> = Vec::with_capacity(2 * invoked.len());
    for row in 0..invoked.len() {
        events.push((invoked[row], levels.invoked[row], 2 * row as u32));
        if completed[row] != OPEN {
            events.push((completed[row], levels.completed[row], 2 * row as u32 + 1));
        }
    }
    parallel::sort(&mut events);
    history.invoked = vec![0; invoked.len()];
    history.completed = vec![NEVER; invoked.len()];
    let process = |event: u32| history.process[event as usize / 2];
    let touch = |pair: &[(i64, u32, u32)]| {
        let [(time, level, one), (next_time, next_level, other)] = *pair else { return false };
        time == next_time && level > FIRST && next_level < LAST && process(one) != process(other)
    };
    if levels.back_to_back > 1 && events.windows(2).any(touch) {
        history.instants = instants(&events);
    }
    for (position, (_, _, event)) in events.into_iter().enumerate() {
        let column = if event % 2 == 0 { &mut history.invoked } else { &mut history.completed };
        column[event as usize / 2] = position as u32;
    }
    Ok(())
}

/// Returns for each position the first position with the same time.
fn instants(events: &[(i64, u32, u32)]) -> Arc<[u32]> {
    let mut first = 0;
    let mut instant = |position: usize| {
        if events[position].0 != events[first].0 {
            first = position;
        }
        first as u32
    };
    (0..events.len()).map(&mut instant).collect()
}

/// Tie-breaking levels within one instant: invocations are `FIRST`, completions `LAST`, and back-to-back
/// pairs lie between.
const FIRST: u32 = 0;
const LAST: u32 = u32::MAX;

struct Levels {
    invoked: Vec<u32>,
    completed: Vec<u32>,
    /// Number of times that a process invoked an operation at the instant of its previous completion.
    back_to_back: u32,
}

impl Levels {
    fn of(history: &History, invoked: &[i64], completed: &[i64]) -> Result<Self, Malformed> {
        let mut order: Vec<u32> = (0..invoked.len() as u32).collect();
        order.sort_by_key(|row| {
            let row = *row as usize;
            (invoked[row], completed[row])
        });
        let mut levels = Self {
            invoked: vec![FIRST; invoked.len()],
            completed: vec![LAST; invoked.len()],
            back_to_back: 0,
        };
        let mut latest: Vec<Option<usize>> = vec![None; history.names.processes.len()];
        for row in order {
            let row = row as usize;
            let latest = &mut latest[history.process[row] as usize];
            if let Some(open) = *latest {
                if completed[open] > invoked[row] {
                    return Err(overlap(history, open, row));
                }
                if completed[open] == invoked[row] {
                    levels.back_to_back += 1;
                    levels.completed[open] = 2 * levels.back_to_back - 1;
                    levels.invoked[row] = 2 * levels.back_to_back;
                }
            }
            *latest = Some(row);
        }
        Ok(levels)
    }
}

#[cfg(test)]
impl History {
    /// Returns a copy with a coarser clock, on which each run of `positions` consecutive positions is one
    /// instant.
    pub(crate) fn coarser(&self, positions: u32) -> Self {
        let time = |position: &u32| if *position == NEVER { OPEN } else { i64::from(position / positions) };
        let [invoked, completed] =
            [&self.invoked, &self.completed].map(|column| column.iter().map(time).collect::<Vec<_>>());
        let mut history = Self { instants: Arc::default(), ..self.clone() };
        arrange(&mut history, &invoked, &completed).expect("well formed");
        history
    }
}

fn overlap(history: &History, open: usize, row: usize) -> Malformed {
    let hint = if history.status[open] == Outcome::Info {
        " (an operation of status info never completes, so its client must continue as a new process)"
    } else {
        ""
    };
    Malformed::Overlap {
        row,
        what: history.describe(row),
        open,
        open_what: history.describe(open),
        process: history.names.processes[history.process[row] as usize].clone(),
        hint,
    }
}
