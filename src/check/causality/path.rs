//! Causal chains: Lamport timestamps, the longest chain, and the critical path of an event.
use super::layout::NONE;
use super::{Causality, Error};

impl Causality {
    /// Returns the Lamport timestamp of every row, which is the length of the longest causal chain that ends
    /// there. Rows that are not events get 0. Takes O(rows) time.
    pub fn lamport(&self) -> Vec<u32> {
        self.chains().0
    }

    /// Returns the rows of a longest causal chain. Among equally long chains, returns the one that ends
    /// first.
    pub fn longest_chain(&self) -> Vec<usize> {
        let (lengths, causes) = self.chains();
        let Some(longest) = lengths.iter().max().filter(|length| **length > 0) else { return vec![] };
        let end = lengths.iter().position(|length| length == longest);
        let mut chain = vec![];
        let mut at = end.map_or(NONE, |row| row as u32);
        while at != NONE {
            chain.push(at as usize);
            at = causes[at as usize];
        }
        chain.reverse();
        chain
    }

    /// Returns, for each row, the length of the longest chain that ends there and its predecessor in that
    /// chain. Ties prefer the message.
    fn chains(&self) -> (Vec<u32>, Vec<u32>) {
        let layout = self.layout();
        let (mut lengths, mut causes) = (vec![0; layout.rows()], vec![NONE; layout.rows()]);
        let mut last = vec![NONE; layout.nodes()];
        for row in (0..layout.rows()).filter(|row| layout.is_event(*row)) {
            let local = &mut last[layout.node(row)];
            let length = |row: u32| if row == NONE { 0 } else { lengths[row as usize] };
            let send = layout.send_of(row).map_or(NONE, |send| send as u32);
            let cause = if length(send) >= length(*local) && send != NONE { send } else { *local };
            let longest = length(cause) + 1;
            (lengths[row], causes[row]) = (longest, cause);
            *local = row as u32;
        }
        (lengths, causes)
    }

    /// Returns the critical path of the event in `row`, oldest row first. It follows the latest direct cause
    /// of each event back to an event without a cause. Each step between nodes is a message.
    pub fn critical_path(&self, row: usize) -> Result<Vec<usize>, Error> {
        self.event(row)?;
        let layout = self.layout();
        let mut before = vec![NONE; layout.rows()];
        let mut last = vec![NONE; layout.nodes()];
        for row in (0..=row).filter(|row| layout.is_event(*row)) {
            let local = &mut last[layout.node(row)];
            // Rows are in chronological order, so the later cause has the larger row.
            before[row] = match (layout.send_of(row), *local) {
                (Some(send), NONE) => send as u32,
                (Some(send), local) => local.max(send as u32),
                (None, local) => local,
            };
            *local = row as u32;
        }
        let mut path = vec![row];
        let mut at = before[row];
        while at != NONE {
            path.push(at as usize);
            at = before[at as usize];
        }
        path.reverse();
        Ok(path)
    }
}
