//! What was asked of a world and what it answered: the record that consistency checkers judge.
mod saved;

use distlab_data::{Deserialize, Serialize};

use super::chunked::Chunked;
use super::operation::{Operation, Outcome};
use super::protocol::{NodeId, OpId, Protocol, Time};

/// One operation: asked of a node, perhaps answered.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Op<P: Protocol> {
    /// The node that was asked.
    pub node: NodeId,
    /// The workload it belongs to; `u32::MAX`: none.
    pub load: u32,
    /// When it was asked: where a world is moved by hand, when the question was delivered.
    pub called_at: Time,
    /// What was asked.
    pub call: P::Call,
    /// The answer and its time, once there is one.
    pub answer: Option<(Time, P::Reply)>,
    /// Which event of the history the question was, and which the answer, counted from 1: what came first at one
    /// instant. 0: not known.
    #[serde(default)]
    pub events: (u64, u64),
}

impl<P: Protocol> Op<P> {
    /// Something is asked, and not answered yet.
    pub fn new(node: NodeId, load: u32, called_at: Time, call: P::Call) -> Self {
        Self { node, load, called_at, call, answer: None, events: (0, 0) }
    }

    /// The answer, once there is one.
    pub fn reply(&self) -> Option<&P::Reply> {
        self.answer.as_ref().map(|(_, reply)| reply)
    }

    /// Whether it took effect; what is not answered may have.
    pub fn outcome(&self) -> Outcome {
        self.reply().map_or(Outcome::Info, P::outcome)
    }

    /// How it appears in a history.
    pub fn describe(&self) -> Operation {
        P::describe(&self.call, self.reply())
    }
}

/// No workload.
pub const NO_LOAD: u32 = u32::MAX;

/// Every operation of a run, in the order in which they were asked.
#[derive(Clone, Debug, Deserialize)]
#[serde(bound = "", try_from = "saved::History<P>")]
pub struct History<P: Protocol> {
    ops: Chunked<Op<P>>,
    answered: u64,
    /// How many questions and answers there were.
    events: u64,
}

/// Where an operation begins and ends among all events of a history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Moments {
    /// The place of the question.
    pub called: u32,
    /// The place of the answer, if there is one.
    pub answered: Option<u32>,
}

impl<P: Protocol> Default for History<P> {
    fn default() -> Self {
        Self { ops: Chunked::default(), answered: 0, events: 0 }
    }
}

/// Operations in the order in which they were asked.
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
    /// The operations, in the order in which they were asked. Forks of a world share them.
    pub fn ops(&self) -> &Chunked<Op<P>> {
        &self.ops
    }

    /// One of them.
    pub fn op(&self, id: OpId) -> Option<&Op<P>> {
        self.ops.get(usize::try_from(id.0).ok()?)
    }

    /// How many have been answered.
    pub fn answered(&self) -> u64 {
        self.answered
    }

    /// How many questions and answers there were.
    pub fn events(&self) -> u64 {
        self.events
    }

    fn next_event(&mut self) -> u64 {
        self.events += 1;
        self.events
    }

    pub(super) fn ask(&mut self, mut op: Op<P>) -> OpId {
        op.events.0 = self.next_event();
        self.ops.push(op);
        OpId(self.ops.len() as u64 - 1)
    }

    /// An operation that waited is asked now.
    pub(super) fn asked(&mut self, id: OpId, at: Time) {
        let event = self.next_event();
        if let Some(op) = usize::try_from(id.0).ok().and_then(|index| self.ops.get_mut(index)) {
            op.called_at = at;
            op.events.0 = event;
        }
    }

    /// Notes an answer; the first one counts. Returns the operation it was the first answer of.
    pub(super) fn answer(&mut self, id: OpId, at: Time, reply: P::Reply) -> Option<&Op<P>> {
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

    /// The places of all questions and answers in the order in which they happened. Only events of one instant of which
    /// nobody noted the order share a place. O(n log n).
    pub fn places(&self) -> Vec<Moments> {
        let mut events = Vec::with_capacity(2 * self.ops.len());
        for (index, op) in self.ops.iter().enumerate() {
            events.push((op.called_at, op.events.0, 2 * index));
            if let Some((at, _)) = &op.answer {
                events.push((*at, op.events.1, 2 * index + 1));
            }
        }
        events.sort_unstable();
        let mut places = vec![Moments { called: 0, answered: None }; self.ops.len()];
        let (mut place, mut before) = (0, None);
        for (time, number, event) in events {
            place += u32::from(before.is_some_and(|it| it != (time, number)));
            before = Some((time, number));
            let it = &mut places[event / 2];
            if event % 2 == 0 { it.called = place } else { it.answered = Some(place) }
        }
        places
    }

    /// Which process each operation belongs to, as (node, lane): no two operations of one lane overlap.
    ///
    /// A node may have several operations open; checkers know only processes with one at a time. Each goes to
    /// the lowest lane of its node that is free; an operation without an answer, or with one that does not tell
    /// whether it took effect, keeps its lane for ever. `places` are those of [`places`](Self::places).
    /// Costs O(n log n).
    pub fn processes(&self, places: &[Moments]) -> Vec<(NodeId, u32)> {
        let mut lanes: Vec<Lanes> = Vec::new();
        let mut lane_of = |op: &Op<P>, place: Moments| {
            if lanes.len() <= op.node.index() {
                lanes.resize_with(op.node.index() + 1, Lanes::default);
            }
            let known = op.outcome() != Outcome::Info;
            let end = place.answered.filter(|_| known).unwrap_or(u32::MAX);
            (op.node, lanes[op.node.index()].take(place.called, end))
        };
        // By hand, operations can be delivered in another order than they were numbered in.
        let mut order: Vec<(usize, &Op<P>)> = self.ops.iter().enumerate().collect();
        order.sort_by_key(|(index, _)| places[*index].called);
        let mut processes = vec![(NodeId(0), 0); order.len()];
        for (index, op) in order {
            processes[index] = lane_of(op, places[index]);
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
    /// The lane for an operation from `start` to `end`; calls come in order of `start`.
    fn take(&mut self, start: u32, end: u32) -> u32 {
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
