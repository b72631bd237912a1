//! Cuts through an execution, and the check whether a cut is consistent (closed under happens-before).
use super::{Causality, Error};

/// A reason why a cut is inconsistent: an event inside the cut has a cause outside it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Gap {
    /// A message is delivered inside the cut but sent outside it.
    Message {
        /// The row of the send.
        send: usize,
        /// The row of the delivery.
        delivery: usize,
    },
    /// An event is inside the cut, but an earlier event of the same node is outside it.
    Earlier {
        /// The row of the earlier event, outside the cut.
        missing: usize,
        /// The row of the later event, inside the cut.
        present: usize,
    },
}

/// The result of checking a cut.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cut {
    /// The violations of consistency. Empty if the cut is consistent.
    pub gaps: Vec<Gap>,
    /// The messages that are sent inside the cut and delivered outside it, as pairs of the send row and the
    /// delivery row.
    pub in_transit: Vec<(usize, usize)>,
}

impl Causality {
    /// Checks the cut that contains the first `frontier[node]` events of each node, in O(deliveries) time.
    pub fn cut_at(&self, frontier: &[u32]) -> Cut {
        let layout = self.layout();
        self.cut(|row| layout.local_index(row) <= frontier[layout.node(row)])
    }

    /// Checks the cut given by a mask of rows, in O(rows) time. Ignores rows that are not events.
    pub fn cut_of(&self, inside: &[bool]) -> Result<Cut, Error> {
        let layout = self.layout();
        if inside.len() != layout.rows() {
            return Err(Error::Ragged("a mask must have a value for each row"));
        }
        let mut cut = self.cut(|row| inside[row]);
        let mut missing = vec![None; layout.nodes()];
        for row in (0..layout.rows()).filter(|row| layout.is_event(*row)) {
            let missing: &mut Option<usize> = &mut missing[layout.node(row)];
            match (inside[row], *missing) {
                (false, None) => *missing = Some(row),
                (true, Some(missing)) => cut.gaps.push(Gap::Earlier { missing, present: row }),
                _ => {}
            }
        }
        cut.gaps.sort_unstable();
        Ok(cut)
    }

    fn cut(&self, inside: impl Fn(usize) -> bool) -> Cut {
        let mut cut = Cut::default();
        for it in self.layout().delivery_column() {
            let (send, delivery) = (it.send as usize, it.row as usize);
            match (inside(send), inside(delivery)) {
                (false, true) => cut.gaps.push(Gap::Message { send, delivery }),
                (true, false) => cut.in_transit.push((send, delivery)),
                _ => {}
            }
        }
        cut
    }
}
