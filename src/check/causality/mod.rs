//! The happens-before order of a recorded execution (Lamport 1978; lecture notes, Definition 3.4).
//!
//! An event is a row of a trace that belongs to a node. The order is the transitive closure of two rules: the
//! events of one node are ordered, and a send precedes its delivery. Every event has a vector timestamp
//! ([`Causality::entry`]), but for `n` nodes the module stores far fewer than `n` integers per event:
//!
//! - Between two deliveries only the node's own entry changes, and that entry is the event's index on its
//!   node. So events share the vector of the preceding delivery ([`Layout`]).
//! - Deliveries are divided into windows. Each window has a checkpoint of the vectors that are live at its
//!   start: one for each node and one for each message in flight. The other vectors are recomputed on demand
//!   and cached within a memory budget (`vectors.rs`).

mod cut;
mod layout;
mod path;
mod vectors;

pub use cut::{Cut, Gap};
use distlab_components::clocks::Relation;
pub use layout::{Columns, Delivery, Layout, NONE};
use vectors::Vectors;

/// The default memory budget for vector timestamps: 512 MiB.
pub const BUDGET_BYTES: usize = 512 << 20;

/// An error in a trace, or in a query about its order.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The input columns have different lengths.
    #[error("columns of different lengths: {0}")]
    Ragged(&'static str),
    /// The trace has more rows than a `u32` can index.
    #[error("more than 2^32 - 2 rows")]
    TooLong,
    /// A message is delivered before it is sent.
    #[error("row {row}: message {id} is delivered before it is sent, in row {send}")]
    Reversed {
        /// The row of the delivery.
        row: usize,
        /// The ID of the message.
        id: u64,
        /// The row of the send.
        send: usize,
    },
    /// A row index is out of range.
    #[error("row {row}: there are {rows} rows")]
    UnknownRow {
        /// The requested row.
        row: usize,
        /// The number of rows in the trace.
        rows: usize,
    },
    /// A row does not belong to any node, such as a message drop.
    #[error("row {row} is not an event of a node, so it is not part of the happens-before order")]
    NoEvent {
        /// The requested row.
        row: usize,
    },
}

/// The happens-before order of an execution.
///
/// ```
/// use distlab_check::causality::{Causality, Columns};
/// use distlab_components::clocks::Relation;
/// use distlab_sim::RowKind;
/// // Node 0 sends message 7 and then does something else; node 1 receives it.
/// let kinds = [RowKind::Send as u8, RowKind::Timer as u8, RowKind::Deliver as u8];
/// let columns = Columns { node: &[0, 0, 1], kind: &kinds, id: &[7, 1, 7], cause: &[0; 3] };
/// let mut order = Causality::new(&columns, 2, usize::MAX).unwrap();
/// assert_eq!(order.relation(0, 2), Ok(Relation::Before));
/// assert_eq!(order.relation(1, 2), Ok(Relation::Concurrent));
/// ```
#[derive(Clone, Debug)]
pub struct Causality {
    layout: Layout,
    vectors: Vectors,
}

impl Causality {
    /// Computes the order of an execution with `nodes` nodes, in O(rows + deliveries x nodes) time.
    /// `budget_bytes` bounds the cache of vector timestamps, which always holds at least one window.
    pub fn new(columns: &Columns, nodes: usize, budget_bytes: usize) -> Result<Self, Error> {
        let layout = Layout::new(columns, nodes)?;
        let vectors = Vectors::new(&layout, budget_bytes);
        Ok(Self { layout, vectors })
    }

    /// Returns the events of each node, and the send that matches each delivery.
    pub fn layout(&self) -> &Layout {
        &self.layout
    }

    /// Returns the number of bytes that the vectors currently use.
    pub fn vector_bytes(&self) -> usize {
        self.vectors.bytes()
    }

    /// Returns the entry for `node` in the vector timestamp of the event in `row`: the number of events of
    /// that node that happened before it, plus the event itself on its own node. Every event counts,
    /// including sends and deliveries.
    pub fn entry(&mut self, row: usize, node: usize) -> Result<u32, Error> {
        self.event(row)?;
        if self.layout.node(row) == node {
            return Ok(self.layout.local_index(row));
        }
        Ok(match self.layout.delivery_before(row) {
            Some(delivery) => self.vectors.row(&self.layout, delivery)[node],
            None => 0,
        })
    }

    /// Writes the vector timestamp of the event in `row` into `stamp`.
    pub fn stamp(&mut self, row: usize, stamp: &mut [u32]) -> Result<(), Error> {
        self.event(row)?;
        match self.layout.delivery_before(row) {
            Some(delivery) => stamp.copy_from_slice(self.vectors.row(&self.layout, delivery)),
            None => stamp.fill(0),
        }
        stamp[self.layout.node(row)] = self.layout.local_index(row);
        Ok(())
    }

    /// Returns `true` if the event in row `a` happened before the event in row `b`.
    pub fn happens_before(&mut self, a: usize, b: usize) -> Result<bool, Error> {
        self.event(a)?;
        let (node, local_index) = (self.layout.node(a), self.layout.local_index(a));
        Ok(a != b && self.entry(b, node)? >= local_index)
    }

    /// Returns, for each pair of rows, whether the first event happened before the second. Processes the
    /// pairs in window order, so that each window is computed only once.
    pub fn happen_before(&mut self, pairs: &[(u32, u32)]) -> Result<Vec<bool>, Error> {
        for (a, b) in pairs {
            self.event(*a as usize)?;
            self.event(*b as usize)?;
        }
        let mut order: Vec<u32> = (0..pairs.len() as u32).collect();
        order.sort_by_key(|at| self.layout.delivery_before(pairs[*at as usize].1 as usize));
        let mut found = vec![false; pairs.len()];
        for at in order {
            let (a, b) = pairs[at as usize];
            found[at as usize] = self.happens_before(a as usize, b as usize)?;
        }
        Ok(found)
    }

    /// Returns the causal relation of the event in row `a` to the event in row `b`.
    pub fn relation(&mut self, a: usize, b: usize) -> Result<Relation, Error> {
        Ok(match (self.happens_before(a, b)?, self.happens_before(b, a)?) {
            (true, _) => Relation::Before,
            (_, true) => Relation::After,
            _ if a == b => Relation::Equal,
            _ => Relation::Concurrent,
        })
    }

    /// Returns a mask of the rows that happened before the event in `row`, excluding that event.
    pub fn past(&mut self, row: usize) -> Result<Vec<bool>, Error> {
        let mut stamp = vec![0; self.layout.nodes()];
        self.stamp(row, &mut stamp)?;
        let happened = |other: usize| {
            other != row && self.layout.is_event(other) && {
                self.layout.local_index(other) <= stamp[self.layout.node(other)]
            }
        };
        Ok((0..self.layout.rows()).map(happened).collect())
    }

    /// Returns a mask of the rows that happened after the event in `row`.
    pub fn future(&mut self, row: usize) -> Result<Vec<bool>, Error> {
        self.event(row)?;
        // Once an event of a node is in the future, so are all its later events. One pass in row order
        // suffices.
        let mut reached = vec![false; self.layout.nodes()];
        let mut future = vec![false; self.layout.rows()];
        for other in row..self.layout.rows() {
            if !self.layout.is_event(other) {
                continue;
            }
            let node = self.layout.node(other);
            let carried = self.layout.send_of(other).is_some_and(|send| send == row || future[send]);
            reached[node] |= carried;
            future[other] = reached[node];
            reached[node] |= other == row;
        }
        Ok(future)
    }

    fn event(&self, row: usize) -> Result<(), Error> {
        match () {
            () if row >= self.layout.rows() => Err(Error::UnknownRow { row, rows: self.layout.rows() }),
            () if !self.layout.is_event(row) => Err(Error::NoEvent { row }),
            () => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests;
