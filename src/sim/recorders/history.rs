//! The history of a run: the invocations and responses of client operations, which consistency checkers take
//! as input.
mod blocks;
mod saved;

use std::ops::Range;
use std::sync::OnceLock;

use blocks::{BLOCK, Block};
use distlab_data::{Deserialize, Serialize};

use crate::collections::chunked::Chunked;
use crate::interface::operation::{Operation, Outcome};
use crate::{NodeId, OpId, Protocol, Time};

/// A client operation: its invocation at a node, and its response if there is one.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Op<P: Protocol> {
    /// The node at which the operation was invoked.
    pub node: NodeId,
    /// The index of the workload that issued the operation, or [`NO_LOAD`].
    pub load: u32,
    /// The invocation time. In manual mode, this is the time at which the request was delivered.
    pub called_at: Time,
    /// The request.
    pub call: P::Call,
    /// The time and value of the response, or `None` while the operation is pending.
    pub answer: Option<(Time, P::Reply)>,
    /// The sequence numbers of the invocation and the response among the history's events, starting at 1.
    /// They order events at the same instant. 0 means unknown.
    #[serde(default)]
    pub events: (u64, u64),
}

impl<P: Protocol> Op<P> {
    /// Creates an operation that has been invoked and has no response yet.
    pub fn new(node: NodeId, load: u32, called_at: Time, call: P::Call) -> Self {
        Self { node, load, called_at, call, answer: None, events: (0, 0) }
    }

    /// Returns the response, or `None` while the operation is pending.
    pub fn reply(&self) -> Option<&P::Reply> {
        self.answer.as_ref().map(|(_, reply)| reply)
    }

    /// Returns whether the operation took effect. Without a response, the outcome is unknown.
    pub fn outcome(&self) -> Outcome {
        self.reply().map_or(Outcome::Info, P::outcome)
    }

    /// Returns the operation in protocol-independent form.
    pub fn describe(&self) -> Operation {
        P::describe(&self.call, self.reply())
    }
}

/// A borrowed [`Op`], which a history can also return from its compact part.
#[doc(hidden)]
#[non_exhaustive]
pub struct OpRef<'a, P: Protocol> {
    pub node: NodeId,
    pub load: u32,
    pub called_at: Time,
    pub call: &'a P::Call,
    pub answer: Option<(Time, &'a P::Reply)>,
    pub events: (u64, u64),
}

impl<'a, P: Protocol> From<&'a Op<P>> for OpRef<'a, P> {
    #[inline(always)]
    fn from(op: &'a Op<P>) -> Self {
        let Op { node, load, called_at, ref call, ref answer, events } = *op;
        Self { node, load, called_at, call, answer: answer.as_ref().map(|(at, reply)| (*at, reply)), events }
    }
}

impl<'a, P: Protocol> OpRef<'a, P> {
    pub fn reply(&self) -> Option<&'a P::Reply> {
        self.answer.map(|(_, reply)| reply)
    }

    pub fn outcome(&self) -> Outcome {
        self.reply().map_or(Outcome::Info, P::outcome)
    }

    pub fn describe(&self) -> Operation {
        P::describe(self.call, self.reply())
    }

    pub fn to_op(&self) -> Op<P> {
        let Self { node, load, called_at, call, answer, events } = *self;
        let answer = answer.map(|(at, reply)| (at, reply.clone()));
        Op { node, load, called_at, call: call.clone(), answer, events }
    }
}

/// The value of [`Op::load`] for operations that belong to no workload.
pub const NO_LOAD: u32 = u32::MAX;

/// All client operations of a run, in the order in which they were submitted.
#[derive(Clone, Debug, Deserialize)]
#[serde(bound = "", try_from = "saved::History<P>")]
pub struct History<P: Protocol> {
    /// The older operations, if the protocol has [`Protocol::PACKS_HISTORY`].
    blocks: Vec<Block<P>>,
    /// The operations after those.
    recent: Chunked<Op<P>>,
    /// If there are blocks: all operations, from the first call of [`ops`](Self::ops) until the next change.
    unpacked: OnceLock<Chunked<Op<P>>>,
    answered: u64,
    /// The number of invocation and response events so far.
    events: u64,
}

/// The positions of an operation's invocation and response in the order of all events of a history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EventPositions {
    /// The position of the invocation.
    pub called: u32,
    /// The position of the response, if there is one.
    pub answered: Option<u32>,
}

impl<P: Protocol> Default for History<P> {
    fn default() -> Self {
        Self { blocks: Vec::new(), recent: Chunked::new(), unpacked: OnceLock::new(), answered: 0, events: 0 }
    }
}

/// Collects operations, which must be in the order in which they were submitted.
impl<P: Protocol> FromIterator<Op<P>> for History<P> {
    fn from_iter<I: IntoIterator<Item = Op<P>>>(ops: I) -> Self {
        let mut history = Self::default();
        for op in ops {
            history.answered += u64::from(op.answer.is_some());
            history.events = history.events.max(op.events.0).max(op.events.1);
            history.push(op);
        }
        history
    }
}

impl<P: Protocol> History<P> {
    /// Returns the operations in the order in which they were submitted. Forks of a world share them.
    pub fn ops(&self) -> &Chunked<Op<P>> {
        if self.blocks.is_empty() {
            return &self.recent;
        }
        self.unpacked.get_or_init(|| self.iter_from(0).map(|op| op.to_op()).collect::<Vec<_>>().into())
    }

    /// Returns the operation with the given id.
    pub fn op(&self, id: OpId) -> Option<&Op<P>> {
        let index = usize::try_from(id.0).ok()?;
        index.checked_sub(self.packed()).map_or_else(|| self.ops().get(index), |index| self.recent.get(index))
    }

    /// Returns the number of operations in blocks.
    #[inline(always)]
    fn packed(&self) -> usize {
        if P::PACKS_HISTORY { self.blocks.len() * BLOCK } else { 0 }
    }

    #[inline(always)]
    fn push(&mut self, op: Op<P>) {
        self.recent.push(op);
        if P::PACKS_HISTORY && self.recent.len() >= 2 * BLOCK {
            self.close_block();
        }
    }

    /// Moves the older half of the recent operations into a block, and packs the blocks that have been completed.
    #[cold]
    fn close_block(&mut self) {
        self.blocks.iter_mut().for_each(Block::pack_if_complete);
        let newer = self.recent.tail(BLOCK);
        let mut older = std::mem::replace(&mut self.recent, newer);
        older.truncate(BLOCK);
        self.blocks.push(Block::new(older));
    }

    /// Returns an operation for a change at the time `at`.
    fn get_mut(&mut self, id: OpId, at: Time) -> Option<&mut Op<P>> {
        let index = usize::try_from(id.0).ok()?;
        match index.checked_sub(self.packed()) {
            Some(index) => self.recent.get_mut(index),
            None => self.blocks[index / BLOCK].get_mut(index % BLOCK, at),
        }
    }

    /// Returns the number of operations that have a response.
    pub fn answered(&self) -> u64 {
        self.answered
    }

    /// Returns the number of invocation and response events so far.
    pub fn events(&self) -> u64 {
        self.events
    }

    #[inline(always)]
    fn next_event(&mut self) -> u64 {
        if P::PACKS_HISTORY && self.unpacked.get().is_some() {
            self.unpacked.take();
        }
        self.events += 1;
        self.events
    }

    #[inline(always)]
    pub(crate) fn invoke(&mut self, mut op: Op<P>) -> OpId {
        op.events.0 = self.next_event();
        self.push(op);
        OpId(self.len() as u64 - 1)
    }

    /// Moves the invocation of a queued operation to `at`, the time of its delivery.
    pub(crate) fn set_invoked(&mut self, id: OpId, at: Time) {
        let event = self.next_event();
        if let Some(op) = self.get_mut(id, at) {
            op.called_at = at;
            op.events.0 = event;
        }
    }

    /// Records a response and returns the operation. Returns `None` if the operation is unknown or already
    /// has a response.
    #[inline(always)]
    pub(crate) fn answer(&mut self, id: OpId, at: Time, reply: P::Reply) -> Option<OpRef<'_, P>> {
        let event = self.next_event();
        let (index, packed) = (usize::try_from(id.0).ok()?, self.packed());
        let op = match index.checked_sub(packed) {
            Some(index) => self.recent.get_mut(index).filter(|op| op.answer.is_none())?,
            None => self.blocks[index / BLOCK].complete(index % BLOCK, at)?,
        };
        op.answer = Some((at, reply));
        op.events.1 = event;
        self.answered += 1;
        Some((&*op).into())
    }

    /// Returns, for each operation, the positions of its invocation and response in real-time order. Events
    /// share a position only if they have the same time and no recorded sequence numbers. Takes O(n log n)
    /// time.
    pub fn positions(&self) -> Vec<EventPositions> {
        let mut events = Vec::with_capacity(2 * self.len());
        for (index, op) in self.iter_from(0).enumerate() {
            events.push((op.called_at, op.events.0, 2 * index));
            if let Some((at, _)) = &op.answer {
                events.push((*at, op.events.1, 2 * index + 1));
            }
        }
        events.sort_unstable();
        let mut positions = vec![EventPositions { called: 0, answered: None }; self.len()];
        let (mut position, mut before) = (0, None);
        for (time, number, event) in events {
            position += u32::from(before.is_some_and(|it| it != (time, number)));
            before = Some((time, number));
            let it = &mut positions[event / 2];
            if event % 2 == 0 { it.called = position } else { it.answered = Some(position) }
        }
        positions
    }

    /// Assigns each operation to a logical process, given as a node and a process number within that node (a
    /// *lane*), so that the operations of one process do not overlap.
    ///
    /// A node may have several operations in flight, but checkers assume sequential processes. Each operation
    /// gets the lowest free lane of its node. An operation with no response or an unknown outcome never frees
    /// its lane. `positions` is the result of [`positions`](Self::positions). Takes O(n log n) time.
    pub fn processes(&self, positions: &[EventPositions]) -> Vec<(NodeId, u32)> {
        let mut lanes: Vec<Lanes> = Vec::new();
        let mut lane_of = |op: OpRef<'_, P>, position: EventPositions| {
            if lanes.len() <= op.node.index() {
                lanes.resize_with(op.node.index() + 1, Lanes::default);
            }
            let known = op.outcome() != Outcome::Info;
            let end = position.answered.filter(|_| known).unwrap_or(u32::MAX);
            (op.node, lanes[op.node.index()].allocate(position.called, end))
        };
        // In manual mode, operations may be delivered out of id order.
        let mut order: Vec<usize> = (0..self.len()).collect();
        order.sort_by_key(|index| positions[*index].called);
        let mut processes = vec![(NodeId(0), 0); order.len()];
        for index in order {
            processes[index] = lane_of(self.at(index), positions[index]);
        }
        processes
    }
}

/// Unlike [`ops`](History::ops) and [`op`](History::op), these read a packed history without unpacking it.
#[doc(hidden)]
impl<P: Protocol> History<P> {
    #[inline]
    pub fn len(&self) -> usize {
        self.packed() + self.recent.len()
    }

    pub fn is_empty(&self) -> bool {
        self.recent.is_empty()
    }

    #[inline]
    pub fn get(&self, id: OpId) -> Option<OpRef<'_, P>> {
        (id.0 < self.len() as u64).then(|| self.at(id.0 as usize))
    }

    pub fn iter_from(&self, start: usize) -> impl Iterator<Item = OpRef<'_, P>> {
        (start..self.len()).map(|index| self.at(index))
    }

    /// Returns the indices of the operations that were in progress during a time window, at one of these nodes if any are
    /// given. Blocks without such an operation are skipped.
    pub fn select(&self, window: Range<Time>, nodes: Option<&[NodeId]>) -> Vec<usize> {
        self.selected(&window, nodes).collect()
    }

    /// Iterates over the indices that [`select`](Self::select) returns.
    pub fn selected(&self, window: &Range<Time>, nodes: Option<&[NodeId]>) -> impl Iterator<Item = usize> {
        let blocks = self.blocks.iter().enumerate().filter(move |(_, block)| block.may_hold(window, nodes));
        let candidates = blocks.flat_map(|(number, _)| number * BLOCK..(number + 1) * BLOCK);
        let is_selected = move |index: &usize| {
            let op = self.at(*index);
            (op.called_at < window.end && op.answer.is_none_or(|(at, _)| at >= window.start))
                && nodes.is_none_or(|nodes| nodes.contains(&op.node))
        };
        candidates.chain(self.packed()..self.len()).filter(is_selected)
    }

    /// Iterates over the indices, from `first` on, of a node's operations that have no response. Each new node may ask,
    /// so blocks without such an operation are skipped.
    pub(crate) fn unanswered_at(&self, node: NodeId, first: usize) -> impl Iterator<Item = usize> {
        let first = if self.answered == self.len() as u64 { self.len() } else { first };
        let blocks = self.blocks.iter().enumerate().skip(first / BLOCK);
        let waiting = blocks.filter(move |(_, block)| block.may_wait_at(node));
        let candidates = waiting.flat_map(move |(number, _)| first.max(number * BLOCK)..(number + 1) * BLOCK);
        candidates.chain(first.max(self.packed())..self.len()).filter(move |&index| {
            let op = self.at(index);
            op.node == node && op.answer.is_none()
        })
    }

    #[inline]
    pub fn at(&self, index: usize) -> OpRef<'_, P> {
        match index.checked_sub(self.packed()) {
            Some(index) => self.recent.get(index).expect("the index is within the history").into(),
            None => self.blocks[index / BLOCK].get(index % BLOCK),
        }
    }
}

#[derive(Default)]
struct Lanes {
    free: std::collections::BTreeSet<u32>,
    busy: std::collections::BTreeSet<(u32, u32)>,
    count: u32,
}

impl Lanes {
    /// Returns the lowest process number (lane) that is free at position `start`, and occupies it until
    /// `end`. Calls must be in order of `start`.
    fn allocate(&mut self, start: u32, end: u32) -> u32 {
        while let Some(&(until, lane)) = self.busy.first()
            && until <= start
        {
            self.busy.pop_first();
            self.free.insert(lane);
        }
        let lane = self.free.pop_first().unwrap_or_else(|| {
            self.count += 1;
            self.count - 1
        });
        self.busy.insert((end, lane));
        lane
    }
}
