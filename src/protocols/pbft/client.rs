//! A client: believes what more replicas say than can lie.
//!
//! ```text
//!  idle --[begin]: to the primary--> asking --more than can lie answer alike [on_reply]--> idle
//!                                     ^  |
//!                                     '--'--no answer for long: to all replicas [on_timer]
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

/// How many operations a client has under way at once; the others queue.
const MOST_LANES: usize = 1_024;

/// A client. All but `config` is volatile.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Client {
    /// How it is set up.
    pub config: Arc<Config>,
    /// The view that it takes for the present one.
    #[serde(default)]
    view: u32,
    /// Its lanes: on each there is one operation after the other.
    #[serde(default)]
    lanes: Vec<Lane>,
    /// Operations for which there is no lane.
    #[serde(default)]
    queue: VecDeque<(OpId, Op)>,
}

/// One operation after the other.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Lane {
    /// The name of its latest operation.
    seq: u64,
    /// That operation, until it is answered.
    asking: Option<Asking>,
}

/// An operation under way.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Asking {
    op: OpId,
    request: Arc<Request>,
    /// What every replica has answered last, and in which view.
    answers: Vec<(NodeId, u32, Answer)>,
}

impl Client {
    /// A client before its first start.
    pub fn new(config: Arc<Config>) -> Self {
        Self { config, view: 0, lanes: Vec::new(), queue: VecDeque::new() }
    }

    pub(super) fn on_start(&mut self, cx: &mut Cx<'_, Node>) {
        // A disk that was wiped has forgotten which names are taken.
        let lives = cx.boots().max(cx.disk().lives + 1);
        cx.write(Write::Lives(lives));
    }

    /// Puts an operation on a free lane, or in the queue.
    pub(super) fn begin(&mut self, cx: &mut Cx<'_, Node>, op: OpId, what: Op) {
        let lane = match self.lanes.iter().position(|it| it.asking.is_none()) {
            Some(lane) => lane,
            None if self.lanes.len() < MOST_LANES => {
                // A client that comes up again has forgotten its lanes: its names go on above the old ones.
                self.lanes.push(Lane { seq: u64::from(cx.disk().lives) << 32, asking: None });
                self.lanes.len() - 1
            }
            None => return self.queue.push_back((op, what)),
        };
        let slot = &mut self.lanes[lane];
        slot.seq += 1;
        let session = Session { client: cx.id, lane: lane as u32, seq: slot.seq };
        let request = Arc::new(Request::signed(session, what));
        slot.asking = Some(Asking { op, request: request.clone(), answers: Vec::new() });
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
        let alike = asking.answers.iter().filter(|it| it.2 == answer);
        if alike.clone().count() < needed {
            return;
        }
        // At least one of them does not lie.
        self.view = alike.map(|it| it.1).min().unwrap_or(0).max(self.view);
        let op = asking.op;
        slot.asking = None;
        cx.disarm(Timer::Retry(lane));
        cx.reply(op, Reply::Executed { answer });
        if let Some((op, what)) = self.queue.pop_front() {
            self.begin(cx, op, what);
        }
    }

    pub(super) fn status(&self) -> Status {
        let open = self.lanes.iter().filter(|it| it.asking.is_some()).count() + self.queue.len();
        vec![("role", "client".into()), ("outstanding", (open as i64).into())]
    }
}
