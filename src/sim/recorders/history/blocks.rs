//! The compact form of the older operations of a history: blocks of columns.
//!
//! A number is stored as its difference from the block's minimum, in as few bytes as the column needs
//! (frame-of-reference encoding). Equal requests and responses are stored once in each block (dictionary encoding).
use std::ops::Range;
use std::sync::Arc;

use super::{Op, OpRef};
use crate::{Chunked, NodeId, Protocol, Time};

/// The number of operations in a block.
pub(super) const BLOCK: usize = 4096;

/// A new block with more pending operations than this is not packed, since their responses would unpack it.
const MAX_PENDING: usize = BLOCK / 8;

/// [`BLOCK`] consecutive operations. Forks share them.
#[derive(Clone, Debug)]
pub(super) struct Block<P: Protocol> {
    /// The time of the first invocation.
    earliest: Time,
    /// The time of the last invocation or response.
    latest: Time,
    /// The lowest and the highest id of the operations' nodes.
    nodes: (NodeId, NodeId),
    /// Number of operations without a response.
    pending: usize,
    form: Form<P>,
}

#[derive(Clone, Debug)]
enum Form<P: Protocol> {
    Rows(Chunked<Op<P>>),
    Packed(Arc<Packed<P>>),
}

impl<P: Protocol> Block<P> {
    pub fn new(ops: Chunked<Op<P>>) -> Self {
        let (mut earliest, mut latest, mut pending) = (Time::MAX, 0, 0);
        let mut nodes = (NodeId(u32::MAX), NodeId(0));
        ops.iter().for_each(|op| {
            nodes = (nodes.0.min(op.node), nodes.1.max(op.node));
            let end = op.answer.as_ref().map_or(op.called_at, |(at, _)| *at);
            (earliest, latest) = (earliest.min(op.called_at), latest.max(end));
            pending += usize::from(op.answer.is_none());
        });
        let form =
            if pending > MAX_PENDING { Form::Rows(ops) } else { Form::Packed(Packed::new(ops).into()) };
        Self { earliest, latest, nodes, pending, form }
    }

    /// Returns `false` if no operation was in progress during `window` at one of the nodes.
    pub fn may_hold(&self, window: &Range<Time>, nodes: Option<&[NodeId]>) -> bool {
        (self.earliest < window.end && (self.latest >= window.start || self.pending > 0))
            && nodes.is_none_or(|nodes| nodes.iter().any(|node| (self.nodes.0..=self.nodes.1).contains(node)))
    }

    /// Returns `false` if no operation of `node` lacks its response.
    pub fn may_wait_at(&self, node: NodeId) -> bool {
        self.pending > 0 && (self.nodes.0..=self.nodes.1).contains(&node)
    }

    pub fn pack_if_complete(&mut self) {
        if let (Form::Rows(ops), 0) = (&mut self.form, self.pending) {
            *self = Self::new(std::mem::take(ops));
        }
    }

    #[inline]
    pub fn get(&self, index: usize) -> OpRef<'_, P> {
        match &self.form {
            Form::Rows(ops) => ops.get(index).expect("a block is full").into(),
            Form::Packed(packed) => packed.get(index),
        }
    }

    /// Returns one of the [`numbers_of`] each operation, without decoding the others.
    pub fn column(&self, column: usize) -> Vec<u64> {
        let packed = match &self.form {
            Form::Rows(ops) => return ops.iter().map(|op| numbers_of(&op.into())[column]).collect(),
            Form::Packed(packed) => &**packed,
        };
        let Packed { node, load, called_at, latency, called_event, replied_event, .. } = packed;
        let column = [node, load, called_at, latency, called_event, replied_event][column];
        (0..BLOCK).map(|index| column.get(index)).collect()
    }

    /// Unpacks the block, and returns an operation for a change at the time `at`.
    #[cold]
    pub fn get_mut(&mut self, index: usize, at: Time) -> Option<&mut Op<P>> {
        self.latest = self.latest.max(at);
        if let Form::Packed(packed) = &self.form {
            self.form =
                Form::Rows((0..BLOCK).map(|index| packed.get(index).to_op()).collect::<Vec<_>>().into());
        }
        let Form::Rows(ops) = &mut self.form else { unreachable!("the block was unpacked") };
        ops.get_mut(index)
    }

    /// Returns an operation for its response at the time `at`, unless it has one.
    #[cold]
    pub fn complete(&mut self, index: usize, at: Time) -> Option<&mut Op<P>> {
        if self.get(index).answer.is_some() {
            return None;
        }
        self.pending -= 1;
        self.get_mut(index, at)
    }
}

#[derive(Debug)]
struct Packed<P: Protocol> {
    node: Column,
    load: Column,
    called_at: Column,
    /// The time from the invocation to the response, or 0 without one.
    latency: Column,
    called_event: Column,
    /// The event number of the response. If there is one, it is relative to that of the invocation.
    replied_event: Column,
    calls: Dictionary<P::Call>,
    replies: Dictionary<Option<P::Reply>>,
}

/// Returns the numbers of an operation, in the order of the columns of [`Packed`].
#[inline(always)]
pub(super) fn numbers_of<P: Protocol>(op: &OpRef<'_, P>) -> [u64; 6] {
    let OpRef { node, load, called_at, answer, events, .. } = *op;
    let (latency, replied_event) = match answer {
        Some((at, _)) => (at.wrapping_sub(called_at), events.1.wrapping_sub(events.0)),
        None => (0, events.1),
    };
    [node.0.into(), load.wrapping_add(1).into(), called_at, latency, events.0, replied_event]
}

impl<P: Protocol> Packed<P> {
    fn new(ops: Chunked<Op<P>>) -> Self {
        let (mut calls, mut replies) = (Encoder::default(), Encoder::default());
        let mut rows = Vec::with_capacity(BLOCK);
        ops.consume(|op| {
            rows.push(numbers_of(&OpRef::from(&op)));
            let Op { call, answer, .. } = op;
            calls.push(call, P::sharing_hash_of_call);
            replies.push(answer.map(|(_, reply)| reply), hash_of_reply::<P>);
        });
        let [node, load, called_at, latency, called_event, replied_event] =
            std::array::from_fn(|column| Column::new(&rows, column));
        let (calls, replies) = (calls.finish(), replies.finish());
        Self { node, load, called_at, latency, called_event, replied_event, calls, replies }
    }

    #[inline]
    fn get(&self, index: usize) -> OpRef<'_, P> {
        let (called_at, called_event) = (self.called_at.get(index), self.called_event.get(index));
        let reply = self.replies.get(index).as_ref();
        let replied_event = self.replied_event.get(index).wrapping_add(reply.map_or(0, |_| called_event));
        OpRef {
            node: NodeId(self.node.get(index) as u32),
            load: (self.load.get(index) as u32).wrapping_sub(1),
            called_at,
            call: self.calls.get(index),
            answer: reply.map(|reply| (called_at.wrapping_add(self.latency.get(index)), reply)),
            events: (called_event, replied_event),
        }
    }
}

pub(super) fn hash_of_reply<P: Protocol>(reply: &Option<P::Reply>) -> Option<u64> {
    reply.as_ref().map_or(Some(0), P::sharing_hash_of_reply)
}

/// Numbers of equal width.
#[derive(Debug)]
struct Column {
    minimum: u64,
    /// The number of bytes of each difference.
    width: usize,
    /// The lowest `width` bytes of a word.
    mask: u64,
    /// The differences from the minimum, and padding so that eight bytes can be read from each.
    bytes: Box<[u8]>,
}

impl Column {
    #[inline(never)]
    fn new(rows: &[[u64; 6]], column: usize) -> Self {
        let (mut minimum, mut maximum) = (u64::MAX, 0);
        for row in rows {
            (minimum, maximum) = (minimum.min(row[column]), maximum.max(row[column]));
        }
        let width = 8 - (maximum - minimum).leading_zeros() as usize / 8;
        let mut bytes = vec![0; rows.len() * width + 8].into_boxed_slice();
        let mut at = 0;
        for row in if width > 0 { rows } else { &[] } {
            bytes[at..at + 8].copy_from_slice(&(row[column] - minimum).to_le_bytes());
            at += width;
        }
        Self { minimum, width, mask: u64::MAX.unbounded_shr(64 - 8 * width as u32), bytes }
    }

    #[inline]
    fn get(&self, index: usize) -> u64 {
        let word = self.bytes[index * self.width..].first_chunk().expect("the column is padded");
        self.minimum + (u64::from_le_bytes(*word) & self.mask)
    }
}

/// At most [`BLOCK`] values, of which most equal ones are stored once.
#[derive(Debug)]
pub(super) struct Dictionary<T> {
    values: Box<[T]>,
    /// The index in `values` of each value.
    codes: Box<[u16]>,
}

impl<T> Dictionary<T> {
    pub fn len(&self) -> usize {
        self.codes.len()
    }

    #[inline]
    pub fn get(&self, index: usize) -> &T {
        &self.values[usize::from(self.codes[index])]
    }
}

/// Builds a [`Dictionary`].
pub(super) struct Encoder<T> {
    values: Vec<T>,
    codes: Vec<u16>,
    /// The code of the latest value with each hash. A collision only stores a value again.
    latest: Vec<u16>,
}

impl<T> Default for Encoder<T> {
    fn default() -> Self {
        Self { values: Vec::new(), codes: Vec::new(), latest: vec![u16::MAX; 2 * BLOCK] }
    }
}

impl<T: Eq> Encoder<T> {
    pub fn len(&self) -> usize {
        self.codes.len()
    }

    /// Appends a value. An equal one can only replace it if it has a hash.
    #[inline]
    pub fn push(&mut self, value: T, hash: impl Fn(&T) -> Option<u64>) {
        let code = self.values.len() as u16;
        if let Some(hash) = hash(&value) {
            let latest = &mut self.latest[hash as usize % (2 * BLOCK)];
            if self.values.get(usize::from(*latest)) == Some(&value) {
                return self.codes.push(*latest);
            }
            *latest = code;
        }
        self.codes.push(code);
        self.values.push(value);
    }

    pub fn finish(self) -> Dictionary<T> {
        Dictionary { values: self.values.into(), codes: self.codes.into() }
    }
}
