//! Distributed mutual exclusion without a coordinator: nodes enter the critical section one at a time, in
//! timestamp order.
//!
//! Sources: Lamport, *Time, Clocks, and the Ordering of Events in a Distributed System* (1978); Ricart and
//! Agrawala, *An Optimal Algorithm for Mutual Exclusion in Computer Networks* (1981); the lecture notes,
//! section 1.3.2.
//!
//! # Invariants
//! 1. *MutualExclusion*: at most one node is in the critical section.
//! 2. *GrantOrder*: requests are granted in the order of their timestamps.
//!
//! They hold because:
//! - Timestamps are totally ordered, and a node that has received a request gives its later requests higher
//!   ones (2: `on_message`).
//! - Lamport: channels are FIFO, so a node that has a later message from every other node has received all
//!   earlier requests (1, 2: `may_enter`).
//! - Ricart and Agrawala: a node that is in the critical section, or has an earlier request, defers its reply
//!   until it leaves (1, 2: `on_request`).
//!
//! # A node
//! ```text
//!         Acquire, Enter [request_next]    all have replied, and its request is first [try_enter]
//!   outside -------------------> waiting ------------------------------------------------> inside
//!      ^                                                                                      |
//!      '----------------------------- Release, Timer::Leave [leave] -------------------------'
//! ```
//! With n nodes, each entry costs n - 1 requests, n - 1 acknowledgements and n - 1 releases in Lamport's
//! algorithm, and n - 1 requests and n - 1 replies in Ricart and Agrawala's.
//!
//! # Deviations
//! - Both algorithms assume reliable channels (Lamport's also FIFO) and no crashes: while a node is down, no
//!   node can enter. A restarted node has lost the replies that it gave, so it no longer takes part.
//! - Calls that arrive while a node is waiting or in the critical section are queued at that node.
mod config;
mod invariants;
mod message;

use std::collections::VecDeque;
use std::sync::Arc;

pub use config::{Algorithm, Config, Mutant};
use distlab_components::clocks::{Lamport, Rule};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{
    Cx, NodeId, OpId, Outcome, Protocol, Request, SortedMap, SortedSet, Span, StateRecorder, Status, Time,
    Whole,
};
pub use invariants::{INVARIANTS, Monitor};
pub use message::{Call, Msg, Reply, Stamp, Timer};

/// A participant. All fields except `config` are volatile. The disk records only whether the node has started
/// before.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Node {
    /// The node's configuration.
    pub config: Arc<Config>,
    /// The node's state with respect to the critical section.
    pub phase: Phase,
    clock: Stamp,
    /// All other participants.
    others: Vec<NodeId>,
    /// The queued calls, each with its hold time. `None` holds the lock until [`Call::Release`].
    next: VecDeque<(OpId, Option<Time>)>,
    /// In Lamport's algorithm, all requests that have not been released, in timestamp order.
    queue: SortedSet<Stamp>,
    /// In Lamport's algorithm, the highest clock counter received from each other node.
    heard: SortedMap<NodeId, u64>,
    /// In Ricart-Agrawala, the nodes that have replied to this node's current request.
    answered: SortedSet<NodeId>,
    /// In Ricart-Agrawala, the requests whose replies are deferred until this node leaves the critical
    /// section.
    deferred: Vec<Stamp>,
    forgotten: bool,
}

/// A node's state with respect to the critical section.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Phase {
    /// The node is outside and has no request.
    #[default]
    Outside,
    /// The node has sent a request and is waiting to enter.
    Waiting {
        /// The timestamp of the request.
        stamp: Stamp,
        /// The call that made the request.
        op: OpId,
        /// The time to stay in the critical section, or `None` to stay until [`Call::Release`].
        hold: Option<Time>,
    },
    /// The node is in the critical section.
    Inside {
        /// The timestamp of the granted request.
        stamp: Stamp,
        /// The call that made the request. With a hold time, it completes when the node leaves.
        op: OpId,
        /// The time to stay in the critical section, or `None` to stay until [`Call::Release`].
        hold: Option<Time>,
    },
}

impl Protocol for Node {
    type Msg = Msg;
    type Timer = Timer;
    type Call = Call;
    type Reply = Reply;
    type Disk = Whole<bool>;
    type Monitor = Monitor;

    fn on_start(&mut self, cx: &mut Cx<'_, Self>) {
        self.clock = Lamport::new(cx.id);
        self.others = self.config.peers.iter().copied().filter(|it| *it != cx.id).collect();
        self.forgotten = cx.disk().0 && !self.config.breaks(Mutant::ForgetRestart);
        match cx.disk().0 {
            true => cx.note("has forgotten", 0),
            false => cx.write(true),
        }
    }

    fn on_message(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, msg: Msg) {
        if self.forgotten || !self.others.contains(&from) {
            return cx.note("nothing to say", 0);
        }
        let Ok(clock) = self.clock.receive(&msg.stamp(), Rule::Standard) else {
            return cx.note("clock at its end", 0);
        };
        self.clock = clock;
        let heard = self.heard.entry(from).or_default();
        *heard = msg.stamp().counter.max(*heard);
        // Any other message can only show that its sender has no earlier request.
        let reason = if matches!(msg, Msg::Release { .. }) { "lock" } else { "order" };
        match msg {
            Msg::Request { stamp } => self.on_request(cx, from, stamp),
            Msg::Ack { request, .. } => {
                if matches!(self.phase, Phase::Waiting { stamp, .. } if stamp.counter == request) {
                    self.answered.insert(from);
                }
            }
            Msg::Release { request, .. } => {
                self.queue.remove(&Lamport { counter: request, process: from });
            }
        }
        self.try_enter(cx, reason);
    }

    fn on_timer(&mut self, cx: &mut Cx<'_, Self>, Timer::Leave: Timer) {
        if let Phase::Inside { stamp, op, hold: Some(_) } = self.phase {
            let cx = &mut cx.serving([("inside", stamp)], "critical section");
            cx.reply(op, Reply::Released { stamp });
            self.leave(cx);
        }
    }

    fn on_call(&mut self, cx: &mut Cx<'_, Self>, op: OpId, call: Call) {
        let refuse = |reason: &'static str| Reply::Refused { reason: reason.into() };
        if self.forgotten {
            return cx.reply_at_once(op, refuse("it restarted and lost its permissions"));
        }
        match (call, self.phase) {
            (Call::Release, Phase::Inside { stamp, hold: None, .. }) => {
                cx.reply(op, Reply::Released { stamp });
                self.leave(cx);
            }
            (Call::Release, _) => {
                cx.reply_at_once(op, refuse("it does not hold what it was asked to acquire"))
            }
            (Call::Acquire, _) => self.enqueue(cx, op, None),
            (Call::Enter { hold }, _) => self.enqueue(cx, op, Some(hold)),
        }
    }

    fn status(&self, disk: &Whole<bool>) -> Status {
        let (phase, stamp) = match self.phase {
            Phase::Outside if self.forgotten => ("forgotten", None),
            Phase::Outside => ("outside", None),
            Phase::Waiting { stamp, .. } => ("waiting", Some(stamp)),
            Phase::Inside { stamp, .. } => ("inside", Some(stamp)),
        };
        let count = |it: usize| (it as i64).into();
        let mut facts: Status = vec![("phase", phase.into())];
        facts.extend(stamp.map(|it| ("stamp", i64::try_from(it.counter).unwrap_or(i64::MAX).into())));
        facts.extend([("lined_up", count(self.next.len())), ("been_up", disk.0.into())]);
        facts
    }

    /// Records the phase (0: outside, 1: forgotten, 2: waiting, 3: inside), and the timestamp of the request.
    fn trace_state(&self, _: &Whole<bool>, recorder: &mut StateRecorder<'_>) {
        let state = match self.phase {
            Phase::Outside => [self.forgotten.into(), 0],
            Phase::Waiting { stamp, .. } => [2, stamp.counter as i64],
            Phase::Inside { stamp, .. } => [3, stamp.counter as i64],
        };
        recorder.record(&state, None);
    }

    fn compose(&self, request: &Request) -> Option<Call> {
        (!request.kind.needs_store()).then_some(Call::Enter { hold: self.config.hold })
    }

    fn outcome(reply: &Reply) -> Outcome {
        match reply {
            Reply::Refused { .. } => Outcome::Fail,
            Reply::Granted { .. } | Reply::Released { .. } => Outcome::Ok,
        }
    }
}

impl Node {
    /// Creates a node that has not started yet.
    pub fn new(config: Config) -> Self {
        Self { config: config.into(), ..Self::default() }
    }

    /// Returns `true` if the node has restarted, and therefore no longer takes part.
    pub fn has_forgotten(&self) -> bool {
        self.forgotten
    }

    fn is_lamport(&self) -> bool {
        self.config.algorithm == Algorithm::Lamport
    }

    fn enqueue(&mut self, cx: &mut Cx<'_, Self>, op: OpId, hold: Option<Time>) {
        self.next.push_back((op, hold));
        self.request_next(cx);
    }

    /// Broadcasts a request for the next queued call, unless this node is already waiting or inside.
    fn request_next(&mut self, cx: &mut Cx<'_, Self>) {
        if self.phase != Phase::Outside {
            return;
        }
        let Some((op, hold)) = self.next.pop_front() else { return };
        let cx = &mut cx.serving([op], "queue");
        let Some(stamp) = self.tick(cx) else {
            let reason = "the clock is at its end".into();
            return cx.reply_at_once(op, Reply::Refused { reason });
        };
        self.phase = Phase::Waiting { stamp, op, hold };
        self.answered.clear();
        if self.is_lamport() {
            self.queue.insert(stamp);
        }
        self.broadcast(cx, Msg::Request { stamp });
        self.try_enter(cx, "queue");
    }

    fn on_request(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, stamp: Stamp) {
        if self.is_lamport() {
            self.queue.insert(stamp);
            return self.send_ack(cx, from, stamp);
        }
        let earlier = |own: Stamp| match self.config.breaks(Mutant::IgnoreTies) {
            true => own.counter < stamp.counter,
            false => own < stamp,
        };
        let has_priority = match self.phase {
            Phase::Outside => false,
            Phase::Waiting { stamp: own, .. } => earlier(own),
            Phase::Inside { .. } => !self.config.breaks(Mutant::AnswerInside),
        };
        if has_priority {
            cx.park(("deferred", stamp));
            self.deferred.push(stamp);
        } else {
            self.send_ack(cx, from, stamp);
        }
    }

    fn send_ack(&mut self, cx: &mut Cx<'_, Self>, to: NodeId, request: Stamp) {
        if let Some(stamp) = self.tick(cx) {
            cx.send(to, Msg::Ack { stamp, request: request.counter });
        }
    }

    fn may_enter(&self, own: Stamp) -> bool {
        if !self.is_lamport() {
            return self.others.iter().all(|it| self.answered.contains(it));
        }
        let first = self.queue.first() == Some(&own) || self.config.breaks(Mutant::IgnoreQueue);
        let later = |from: &NodeId| {
            let counter = self.heard.get(from).copied().unwrap_or(0);
            Lamport { counter, process: *from } > own
        };
        first && (self.others.iter().all(later) || self.config.breaks(Mutant::EnterWithoutAcks))
    }

    /// Enters the critical section if the request may, which has then waited for `reason`.
    fn try_enter(&mut self, cx: &mut Cx<'_, Self>, reason: &str) {
        let Phase::Waiting { stamp, op, hold } = self.phase else { return };
        if !self.may_enter(stamp) {
            return;
        }
        let cx = &mut cx.serving([op], reason);
        cx.park(("inside", stamp));
        self.phase = Phase::Inside { stamp, op, hold };
        cx.note("enters", stamp.counter);
        match hold {
            None => cx.reply(op, Reply::Granted { stamp }),
            Some(hold) => cx.arm(Timer::Leave, Span::exactly(hold)),
        }
    }

    fn leave(&mut self, cx: &mut Cx<'_, Self>) {
        let Phase::Inside { stamp: own, .. } = self.phase else { return };
        self.phase = Phase::Outside;
        cx.note("leaves", own.counter);
        if self.is_lamport() {
            self.queue.remove(&own);
            if let Some(stamp) = self.tick(cx) {
                self.broadcast(cx, Msg::Release { stamp, request: own.counter });
            }
        }
        for request in std::mem::take(&mut self.deferred) {
            self.send_ack(&mut cx.serving([("deferred", request)], "lock"), request.process, request);
        }
        self.request_next(cx);
    }

    fn broadcast(&self, cx: &mut Cx<'_, Self>, msg: Msg) {
        for other in &self.others {
            cx.send(*other, msg);
        }
    }

    fn tick(&mut self, cx: &mut Cx<'_, Self>) -> Option<Stamp> {
        match self.clock.tick() {
            Ok(clock) => {
                self.clock = clock;
                Some(clock)
            }
            Err(_) => {
                cx.note("clock at its end", 0);
                None
            }
        }
    }
}
