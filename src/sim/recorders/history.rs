//! The history of a run: the invocations and responses of client operations, which consistency checkers take
//! as input.
mod saved;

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

/// The value of [`Op::load`] for operations that belong to no workload.
pub const NO_LOAD: u32 = u32::MAX;

/// All client operations of a run, in the order in which they were submitted.
#[derive(Clone, Debug, Deserialize)]
#[serde(bound = "", try_from = "saved::History<P>")]
pub struct History<P: Protocol> {
    ops: Chunked<Op<P>>,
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
        Self { ops: Chunked::default(), answered: 0, events: 0 }
    }
}

/// Collects operations, which must be in the order in which they were submitted.
impl<P: Protocol> FromIterator<Op<P>> for History<P> {
    fn from_iter<I: IntoIterator<Item = Op<P>>>(ops: I) -> Self {
        let mut history = Self::default();
        for op in ops {
            history.answered += u64::from(op.answer.is_some());
            history.events = history.events.max(op.events.0).max(op.events.1);
            history.ops.push(op);
        }
        history
    }
}

impl<P: Protocol> History<P> {
    /// Returns the operations in the order in which they were submitted. Forks of a world share them.
    pub fn ops(&self) -> &Chunked<Op<P>> {
        &self.ops
    }

    /// Returns the operation with the given id.
    pub fn op(&self, id: OpId) -> Option<&Op<P>> {
        self.ops.get(usize::try_from(id.0).ok()?)
    }

    /// Returns the number of operations that have a response.
    pub fn answered(&self) -> u64 {
        self.answered
    }

    /// Returns the number of invocation and response events so far.
    pub fn events(&self) -> u64 {
        self.events
    }

    fn next_event(&mut self) -> u64 {
        self.events += 1;
        self.events
    }

    #[inline(always)]
    pub(crate) fn invoke(&mut self, mut op: Op<P>) -> OpId {
        op.events.0 = self.next_event();
        self.ops.push(op);
        OpId(self.ops.len() as u64 - 1)
    }

    /// Moves the invocation of a queued operation to `at`, the time of its delivery.
    pub(crate) fn set_invoked(&mut self, id: OpId, at: Time) {
        let event = self.next_event();
        if let Some(op) = usize::try_from(id.0).ok().and_then(|index| self.ops.get_mut(index)) {
            op.called_at = at;
            op.events.0 = event;
        }
    }

    /// Records a response and returns the operation. Returns `None` if the operation is unknown or already
    /// has a response.
    #[inline(always)]
    pub(crate) fn answer(&mut self, id: OpId, at: Time, reply: P::Reply) -> Option<&Op<P>> {
        let event = self.next_event();
        let op = self.ops.get_mut(usize::try_from(id.0).ok()?)?;
        if op.answer.is_some() {
            return None;
        }
        op.answer = Some((at, reply));
        op.events.1 = event;
        self.answered += 1;
        Some(op)
    }

    /// Returns, for each operation, the positions of its invocation and response in real-time order. Events
    /// share a position only if they have the same time and no recorded sequence numbers. Takes O(n log n)
    /// time.
    pub fn positions(&self) -> Vec<EventPositions> {
        let mut events = Vec::with_capacity(2 * self.ops.len());
        for (index, op) in self.ops.iter().enumerate() {
            events.push((op.called_at, op.events.0, 2 * index));
            if let Some((at, _)) = &op.answer {
                events.push((*at, op.events.1, 2 * index + 1));
            }
        }
        events.sort_unstable();
        let mut positions = vec![EventPositions { called: 0, answered: None }; self.ops.len()];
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
        let mut lane_of = |op: &Op<P>, position: EventPositions| {
            if lanes.len() <= op.node.index() {
                lanes.resize_with(op.node.index() + 1, Lanes::default);
            }
            let known = op.outcome() != Outcome::Info;
            let end = position.answered.filter(|_| known).unwrap_or(u32::MAX);
            (op.node, lanes[op.node.index()].allocate(position.called, end))
        };
        // In manual mode, operations may be delivered out of id order.
        let mut order: Vec<(usize, &Op<P>)> = self.ops.iter().enumerate().collect();
        order.sort_by_key(|(index, _)| positions[*index].called);
        let mut processes = vec![(NodeId(0), 0); order.len()];
        for (index, op) in order {
            processes[index] = lane_of(op, positions[index]);
        }
        processes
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
