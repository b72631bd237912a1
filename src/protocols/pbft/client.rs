//! The PBFT client: accepts a result once f + 1 replicas have sent it.
//!
//! ```text
//!  idle    --[begin]: send the request to the primary--> waiting
//!  waiting --timeout [on_timer]: send it to all replicas--> waiting
//!  waiting --f + 1 matching replies [on_message]--> idle
//! ```
use std::collections::VecDeque;
use std::sync::Arc;

use distlab_components::answered::Session;
use distlab_components::retransmission;
use distlab_components::store::{Answer, Op};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, OpId, Status};

use super::Node;
use super::config::{Config, Mutant};
use super::disk::Write;
use super::message::{Msg, Reply, Request, Timer};

/// Maximum number of concurrent operations of a client. Further ones are queued.
const MAX_LANES: usize = 1_024;

/// A PBFT client. All fields except `config` are volatile.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Client {
    /// The static configuration.
    pub config: Arc<Config>,
    /// The latest view that the client has learned from replies.
    #[serde(default)]
    view: u32,
    /// The lanes, each of which runs one operation at a time.
    #[serde(default)]
    lanes: Vec<Lane>,
    /// The operations that wait for a free lane.
    #[serde(default)]
    queue: VecDeque<(OpId, Op)>,
}

/// A slot for one operation at a time.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Lane {
    /// Sequence number of the lane's latest operation.
    seq: u64,
    /// That operation, until it completes.
    asking: Option<PendingOp>,
}

/// An operation that waits for replies.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename = "Asking")]
struct PendingOp {
    op: OpId,
    request: Arc<Request>,
    /// The latest reply of each replica, with its view.
    answers: Vec<(NodeId, u32, Answer)>,
}

impl Client {
    /// Creates a client that has not started yet.
    pub fn new(config: Arc<Config>) -> Self {
        Self { config, view: 0, lanes: Vec::new(), queue: VecDeque::new() }
    }

    pub(super) fn on_start(&mut self, cx: &mut Cx<'_, Node>) {
        // Use the boot count as a lower bound, because a wiped disk has lost its counter.
        let lives = cx.boots().max(cx.disk().lives + 1);
        cx.write(Write::Lives(lives));
    }

    /// Starts an operation on a free lane, or queues it.
    pub(super) fn begin(&mut self, cx: &mut Cx<'_, Node>, op: OpId, operation: Op) {
        let lane = match self.lanes.iter().position(|it| it.asking.is_none()) {
            Some(lane) => lane,
            None if self.lanes.len() < MAX_LANES => {
                // Lanes are lost in a crash. Starting from the incarnation keeps sequence numbers increasing
                // across restarts.
                self.lanes.push(Lane { seq: u64::from(cx.disk().lives) << 32, asking: None });
                self.lanes.len() - 1
            }
            None => return self.queue.push_back((op, operation)),
        };
        let slot = &mut self.lanes[lane];
        slot.seq += 1;
        let session = Session { client: cx.id, lane: lane as u32, seq: slot.seq };
        let request = Arc::new(Request::signed(session, operation));
        slot.asking = Some(PendingOp { op, request: request.clone(), answers: Vec::new() });
        if let Some(primary) = self.config.primary(self.view) {
            cx.send(primary, Msg::Request { request });
        }
        cx.arm(Timer::Retry(lane as u32), self.config.retry);
    }

    pub(super) fn on_timer(&mut self, cx: &mut Cx<'_, Node>, timer: Timer) {
        let Timer::Retry(lane) = timer else { return };
        let Some(asking) = self.lanes.get(lane as usize).and_then(|it| it.asking.as_ref()) else { return };
        for replica in &self.config.replicas {
            cx.send(*replica, Msg::Request { request: asking.request.clone() });
        }
        let open = self.lanes.iter().filter(|it| it.asking.is_some()).count();
        cx.arm(timer, retransmission::interval(self.config.retry, open));
    }

    pub(super) fn on_message(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, msg: Msg) {
        let Msg::Reply { view, lane, seq, answer } = msg else { return cx.note("request to a client", 0) };
        let needed =
            if self.config.breaks(Mutant::FirstAnswer) { 1 } else { self.config.faulty as usize + 1 };
        let Some(slot) = self.lanes.get_mut(lane as usize).filter(|it| it.seq == seq) else { return };
        let Some(asking) = slot.asking.as_mut().filter(|_| self.config.replicas.contains(&from)) else {
            return;
        };
        asking.answers.retain(|it| it.0 != from);
        asking.answers.push((from, view, answer.clone()));
        let matching = asking.answers.iter().filter(|it| it.2 == answer);
        if matching.clone().count() < needed {
            return;
        }
        // At least one of these replicas is correct, so the lowest view is not exaggerated.
        self.view = matching.map(|it| it.1).min().unwrap_or(0).max(self.view);
        let op = asking.op;
        slot.asking = None;
        cx.disarm(Timer::Retry(lane));
        cx.reply(op, Reply::Executed { answer });
        if let Some((op, operation)) = self.queue.pop_front() {
            self.begin(cx, op, operation);
        }
    }

    pub(super) fn status(&self) -> Status {
        let open = self.lanes.iter().filter(|it| it.asking.is_some()).count() + self.queue.len();
        vec![("role", "client".into()), ("outstanding", (open as i64).into())]
    }
}
