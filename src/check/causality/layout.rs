//! The structure of an execution: the sequence of events on each node, and the send that matches each
//! delivery.
use distlab_sim::RowKind;
use rustc_hash::FxBuildHasher;

use super::Error;

/// The sentinel for a missing row, delivery or node.
pub const NONE: u32 = u32::MAX;

/// An execution in columnar form, with its rows in chronological order.
#[derive(Clone, Copy, Debug)]
pub struct Columns<'a> {
    /// The node of each row. A row with an ID outside the execution's nodes is not an event.
    pub node: &'a [u32],
    /// The kind of each row, as a [`RowKind`] code.
    pub kind: &'a [u8],
    /// The message ID of each row. A send and its delivery have the same ID.
    pub id: &'a [u64],
    /// For a duplicated message, the ID of the original.
    pub cause: &'a [u64],
}

/// A message delivery, linked to its send.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Delivery {
    /// The row of the delivery.
    pub row: u32,
    /// The row of the send.
    pub send: u32,
    /// The index of the previous delivery at the same node, or [`NONE`] for the first.
    pub previous: u32,
}

/// The sequence of events on each node, and the send that matches each delivery.
#[derive(Clone, Debug)]
pub struct Layout {
    nodes: usize,
    /// The node of each row, or [`NONE`] if the row is not an event.
    node: Vec<u32>,
    /// The index of each event among the events of its node, from 1.
    local_index: Vec<u32>,
    /// For each row, the index in `deliveries` of the latest delivery at its node, up to and including that
    /// row, or `NONE` if there is none.
    delivery: Vec<u32>,
    deliveries: Vec<Delivery>,
    /// The number of deliveries whose send is not in the trace.
    unmatched: usize,
}

impl Layout {
    pub(super) fn new(columns: &Columns, nodes: usize) -> Result<Self, Error> {
        let rows = columns.node.len();
        if [columns.kind.len(), columns.id.len(), columns.cause.len()].iter().any(|len| *len != rows) {
            return Err(Error::Ragged("node, kind, id and cause must have a value for each row"));
        }
        if rows >= NONE as usize {
            return Err(Error::TooLong);
        }
        let sends = Sends::new(columns);
        let mut layout = Self {
            nodes,
            node: Vec::with_capacity(rows),
            local_index: Vec::with_capacity(rows),
            delivery: Vec::with_capacity(rows),
            deliveries: Vec::new(),
            unmatched: 0,
        };
        let mut last = vec![(0_u32, NONE); nodes];
        for row in 0..rows {
            let kind = columns.kind[row];
            // Drops and duplications happen in the network, not at a node.
            let in_network = kind == RowKind::Drop as u8 || kind == RowKind::Duplicate as u8;
            let node = columns.node[row];
            if in_network || node as usize >= nodes {
                layout.push(NONE, 0, NONE);
                continue;
            }
            let (local_index, delivery) = &mut last[node as usize];
            *local_index += 1;
            if kind == RowKind::Deliver as u8 {
                match sends.row_of(columns.id[row]) {
                    Some(send) if send as usize >= row => {
                        return Err(Error::Reversed { row, id: columns.id[row], send: send as usize });
                    }
                    Some(send) if layout.is_event(send as usize) => {
                        let previous = *delivery;
                        *delivery = layout.deliveries.len() as u32;
                        layout.deliveries.push(Delivery { row: row as u32, send, previous });
                    }
                    _ => layout.unmatched += 1,
                }
            }
            let (local_index, delivery) = (*local_index, *delivery);
            layout.push(node, local_index, delivery);
        }
        Ok(layout)
    }

    fn push(&mut self, node: u32, local_index: u32, delivery: u32) {
        self.node.push(node);
        self.local_index.push(local_index);
        self.delivery.push(delivery);
    }

    /// Returns the number of nodes.
    pub fn nodes(&self) -> usize {
        self.nodes
    }

    /// Returns the number of rows.
    pub fn rows(&self) -> usize {
        self.node.len()
    }

    /// Returns the number of deliveries whose send was evicted from the trace's ring buffer. Their causal
    /// past is incomplete.
    pub fn unmatched(&self) -> usize {
        self.unmatched
    }

    /// Returns `true` if the row is an event of a node.
    #[inline]
    pub fn is_event(&self, row: usize) -> bool {
        self.node[row] != NONE
    }

    /// Returns the node of an event.
    #[inline]
    pub fn node(&self, row: usize) -> usize {
        self.node[row] as usize
    }

    /// Returns the node of every row, with [`NONE`] for rows that are not events.
    pub fn node_column(&self) -> &[u32] {
        &self.node
    }

    /// Returns the index of an event on its node, from 1. It is the node's own entry in the event's vector
    /// timestamp.
    #[inline]
    pub fn local_index(&self, row: usize) -> u32 {
        self.local_index[row]
    }

    /// Returns the [local index](Self::local_index) of every row, with 0 for rows that are not events.
    pub fn local_index_column(&self) -> &[u32] {
        &self.local_index
    }

    /// Returns the index of the latest delivery at the event's node, up to and including the event.
    #[inline]
    pub fn delivery_before(&self, row: usize) -> Option<usize> {
        (self.delivery[row] != NONE).then_some(self.delivery[row] as usize)
    }

    /// Returns all deliveries whose send is known, in row order.
    pub fn delivery_column(&self) -> &[Delivery] {
        &self.deliveries
    }

    /// Returns the row of the matching send if `row` is a delivery.
    #[inline]
    pub fn send_of(&self, row: usize) -> Option<usize> {
        let last = self.deliveries[self.delivery_before(row)?];
        (last.row as usize == row).then_some(last.send as usize)
    }
}

/// A map from message IDs to the rows of their sends.
enum Sends {
    /// A dense table, for IDs in a narrow range. This is the usual case, because IDs come from a counter.
    Dense {
        first: u64,
        rows: Vec<u32>,
    },
    Sparse(indexmap::IndexMap<u64, u32, FxBuildHasher>),
}

impl Sends {
    fn new(columns: &Columns) -> Self {
        let sends = |kind: u8| kind == RowKind::Send as u8 || kind == RowKind::Duplicate as u8;
        let ids =
            || columns.kind.iter().zip(columns.id).filter(move |(kind, _)| sends(**kind)).map(|(_, id)| *id);
        let (first, last) = ids().fold((u64::MAX, 0), |(low, high), id| (low.min(id), high.max(id)));
        let mut found = match last.checked_sub(first) {
            // IDs have gaps, because the counter also numbers other events.
            Some(width) if width <= 16 * (columns.node.len() as u64 + 64) => {
                Self::Dense { first, rows: vec![NONE; width as usize + 1] }
            }
            _ => Self::Sparse(indexmap::IndexMap::with_hasher(FxBuildHasher)),
        };
        for row in 0..columns.node.len() {
            let kind = columns.kind[row];
            if kind == RowKind::Send as u8 {
                found.insert(columns.id[row], row as u32);
            } else if kind == RowKind::Duplicate as u8
                && let Some(send) = found.original(columns, row)
            {
                found.insert(columns.id[row], send);
            }
        }
        found
    }

    /// Returns the send row of the message that `row` duplicates: the send of the ID in its `cause` column,
    /// or else the preceding row. Either must be a send by the same node.
    fn original(&self, columns: &Columns, row: usize) -> Option<u32> {
        let own = |send: &u32| columns.node[*send as usize] == columns.node[row];
        let before = row.checked_sub(1).filter(|before| columns.kind[*before] == RowKind::Send as u8);
        let before = before.map(|row| row as u32);
        self.row_of(columns.cause[row]).filter(own).or(before.filter(own))
    }

    fn insert(&mut self, id: u64, row: u32) {
        match self {
            Self::Dense { first, rows } => rows[(id - *first) as usize] = row,
            Self::Sparse(rows) => {
                rows.insert(id, row);
            }
        }
    }

    #[inline]
    fn row_of(&self, id: u64) -> Option<u32> {
        match self {
            Self::Dense { first, rows } => {
                let at = usize::try_from(id.checked_sub(*first)?).ok()?;
                rows.get(at).copied().filter(|row| *row != NONE)
            }
            Self::Sparse(rows) => rows.get(&id).copied(),
        }
    }
}
