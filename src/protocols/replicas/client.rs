//! A client: has operations carried out once, whoever leads and whatever gets lost.
//!
//! ```text
//!  idle --[begin]--> asking --Answer [on_answer]--> idle
//!                     ^  |
//!                     |  |--others are to be asked: asks them [on_config]
//!                     '--'--no answer for long: asks again, and the service who is to be asked [on_timer]
//! ```
//! Of active replicas it asks all, and waits until all that belong have answered in the same epoch, the latest in which any
//! has: what was said in an earlier one may have been given up when somebody was lost.
use std::collections::VecDeque;
use std::sync::Arc;

use distlab_components::answered::Session;
use distlab_components::store::{Answer, Op};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, OpId, Status};

use super::Node;
use super::config::{Config, Readers};
use super::disk::Write;
use super::message::{Call, Msg, Reply, Timer};
use super::state::{Command, Effect, Named};
use crate::configuration::{self, Scheme, Told};

/// How many operations a client has under way at once; the others queue.
const MOST_LANES: usize = 1_024;

/// A client. All but `config` is volatile: a new one needs nothing else.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Client {
    /// How it is set up.
    pub config: Arc<Config>,
    /// The epoch of the configuration that it knows.
    #[serde(default)]
    pub epoch: u32,
    /// Who serves in it.
    #[serde(default)]
    pub serving: Vec<NodeId>,
    /// Who joins.
    #[serde(default)]
    joining: Vec<NodeId>,
    /// Its lanes.
    #[serde(default)]
    lanes: Vec<Lane>,
    /// Lanes on which nothing is under way, the next to be used last.
    #[serde(default)]
    idle: Vec<u32>,
    /// Operations for which there is no lane yet.
    #[serde(default)]
    queue: VecDeque<(OpId, Op, Option<NodeId>)>,
    /// Whose turn it is to answer a read, where anybody may.
    #[serde(default)]
    turn: u32,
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
    command: Arc<Command>,
    /// Whether it only looks, and is no matter for all servers.
    reads: bool,
    /// What each server has answered, and in which epoch, where all are asked.
    answers: Vec<(NodeId, u32, Answer)>,
}

impl Asking {
    /// Whether a server has answered in an epoch.
    fn is_answered(&self, node: NodeId, epoch: u32) -> bool {
        self.answers.iter().any(|it| it.0 == node && it.1 == epoch)
    }
}

impl Client {
    /// A client before its first start.
    pub fn new(config: Arc<Config>) -> Self {
        let (serving, joining, lanes, idle) = (Vec::new(), Vec::new(), Vec::new(), Vec::new());
        Self { config, epoch: 0, serving, joining, lanes, idle, queue: VecDeque::new(), turn: 0 }
    }

    pub(super) fn on_start(&mut self, cx: &mut Cx<'_, Node>) {
        // A disk that was wiped has forgotten which names are taken.
        let incarnation = cx.boots().max(cx.disk().own().incarnation + 1);
        cx.write(Write::Life { incarnation, since: incarnation });
        (self.epoch, self.serving) = (1, self.config.servers.clone());
        self.turn = cx.id.0;
        self.ask_who_serves(cx);
    }

    pub(super) fn on_call(&mut self, cx: &mut Cx<'_, Node>, op: OpId, call: Call) {
        match call {
            Call::Execute { op: store, server } => self.begin(cx, op, store, server),
            _ => cx.reply_at_once(op, Reply::Refused { reason: "not a server".into() }),
        }
    }

    pub(super) fn on_message(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, msg: Msg) {
        match msg {
            Msg::Answer { lane, epoch, seq, answer } => self.on_answer(cx, from, lane, epoch, seq, answer),
            Msg::Service(configuration::Msg::Config(told)) => self.on_config(cx, &told),
            _ => cx.note("request to a client", 0),
        }
    }

    /// Nobody has answered for long.
    pub(super) fn on_timer(&mut self, cx: &mut Cx<'_, Node>, timer: Timer) {
        let Timer::Retry(lane) = timer else { return };
        if self.asking(lane).is_none() {
            return;
        }
        if self.config.service.is_empty() && !self.serving.is_empty() {
            self.serving.rotate_left(1); // nobody knows who leads: perhaps the next
        }
        self.ask_who_serves(cx);
        self.ask(cx, lane, None, true);
    }

    pub(super) fn status(&self) -> Status {
        let outstanding = (self.lanes.len() - self.idle.len() + self.queue.len()) as i64;
        vec![
            ("role", "client".into()),
            ("epoch", i64::from(self.epoch).into()),
            ("outstanding", outstanding.into()),
        ]
    }

    /// The requests that it waits for; what it only reads is none.
    pub(super) fn open(&self) -> impl Iterator<Item = Session> + '_ {
        self.lanes
            .iter()
            .filter_map(|it| it.asking.as_ref())
            .filter(|it| !it.reads)
            .map(|it| it.command.session)
    }

    fn ask_who_serves(&self, cx: &mut Cx<'_, Node>) {
        for node in &self.config.service {
            cx.send(*node, Msg::Service(configuration::Msg::Who));
        }
    }

    /// Puts an operation on a free lane, or in the queue.
    fn begin(&mut self, cx: &mut Cx<'_, Node>, op: OpId, store: Op, server: Option<NodeId>) {
        let lane = match self.idle.pop() {
            Some(lane) => lane,
            None if self.lanes.len() < MOST_LANES => {
                // A client that comes up again has forgotten its lanes: its names go on above the old ones.
                self.lanes.push(Lane { seq: u64::from(cx.disk().own().incarnation) << 32, asking: None });
                (self.lanes.len() - 1) as u32
            }
            None => return self.queue.push_back((op, store, server)),
        };
        let slot = &mut self.lanes[lane as usize];
        slot.seq += 1;
        let session = Session { client: cx.id, lane, seq: slot.seq };
        let reads = store.is_read() && self.config.scheme != Scheme::Active;
        let command = Arc::new(Named { session, effect: Effect::Op(store) }.into());
        slot.asking = Some(Asking { op, command, reads, answers: Vec::new() });
        self.ask(cx, lane, server, false);
    }

    /// Sends a lane's operation to whom it concerns, and waits for the answer.
    fn ask(&mut self, cx: &mut Cx<'_, Node>, lane: u32, server: Option<NodeId>, retry: bool) {
        let Some(asking) = self.lanes.get(lane as usize).and_then(|it| it.asking.as_ref()) else { return };
        let (command, reads) = (asking.command.clone(), asking.reads);
        if self.config.scheme == Scheme::Active && server.is_none() {
            let silent = |node: &&NodeId| !asking.is_answered(**node, self.epoch);
            for node in self.serving.iter().chain(&self.joining).filter(silent) {
                cx.send(*node, Msg::Request { command: command.clone(), retry });
            }
        } else if let Some(server) = server.or_else(|| self.whom(reads)) {
            let msg = if reads { Msg::Query { command } } else { Msg::Request { command, retry } };
            cx.send(server, msg);
            self.turn = self.turn.wrapping_add(reads.into());
        }
        cx.arm(Timer::Retry(lane), self.config.retry);
    }

    /// Whom it asks to write, or to read.
    fn whom(&self, reads: bool) -> Option<NodeId> {
        match (self.config.scheme, self.config.readers) {
            (Scheme::Chain, Readers::Tail) if reads => self.serving.last().copied(),
            (Scheme::Chain, _) if reads => {
                self.serving.get(self.turn as usize % self.serving.len().max(1)).copied()
            }
            _ => self.serving.first().copied(),
        }
    }

    /// Others serve now, or join.
    fn on_config(&mut self, cx: &mut Cx<'_, Node>, told: &Told) {
        if told.config.epoch <= self.epoch {
            return;
        }
        cx.note("configuration known", told.config.epoch.into());
        let ends = |it: &Self| (it.serving.first().copied(), it.serving.last().copied());
        let before = ends(self);
        self.epoch = told.config.epoch;
        self.serving = told.config.serving.iter().map(|it| it.node).collect();
        self.joining = told.config.joining.iter().map(|it| it.node).collect();
        let (first, last) = (before.0 != ends(self).0, before.1 != ends(self).1);
        for lane in 0..self.lanes.len() as u32 {
            let Some(asking) = self.asking(lane) else { continue };
            let concerned = match self.config.scheme {
                Scheme::PrimaryBackup => first,
                Scheme::Chain if asking.reads => last,
                Scheme::Chain => first,
                Scheme::Active => !self.complete(cx, lane),
            };
            if concerned {
                self.ask(cx, lane, None, true);
            }
        }
    }

    fn on_answer(
        &mut self,
        cx: &mut Cx<'_, Node>,
        from: NodeId,
        lane: u32,
        epoch: u32,
        seq: u64,
        answer: Answer,
    ) {
        let Some(slot) = self.lanes.get_mut(lane as usize) else { return };
        let Some(asking) = slot.asking.as_mut().filter(|_| slot.seq == seq) else { return }; // answered before
        if self.config.scheme != Scheme::Active {
            return self.finish(cx, lane, from, answer);
        }
        if asking.answers.iter().any(|it| it.0 == from && it.1 >= epoch) {
            return; // it was told again, or late
        }
        asking.answers.retain(|it| it.0 != from);
        asking.answers.push((from, epoch, answer));
        if epoch > self.epoch {
            self.ask_who_serves(cx);
        }
        self.complete(cx, lane);
    }

    /// Whether all that belong have answered; then the operation is done.
    fn complete(&mut self, cx: &mut Cx<'_, Node>, lane: u32) -> bool {
        let Some(asking) = self.asking(lane) else { return true };
        let mut members = self.serving.iter().chain(&self.joining);
        let all = !self.serving.is_empty() && members.all(|it| asking.is_answered(*it, self.epoch));
        if all && let Some((server, _, answer)) = asking.answers.iter().find(|it| it.1 == self.epoch).cloned()
        {
            self.finish(cx, lane, server, answer);
        }
        all
    }

    fn finish(&mut self, cx: &mut Cx<'_, Node>, lane: u32, server: NodeId, answer: Answer) {
        let slot = self.lanes.get_mut(lane as usize).and_then(|it| it.asking.take());
        let Some(Asking { op, .. }) = slot else { return };
        cx.disarm(Timer::Retry(lane));
        cx.reply(op, Reply::Executed { answer, server });
        self.idle.push(lane);
        if let Some((op, store, server)) = self.queue.pop_front() {
            self.begin(cx, op, store, server);
        }
    }

    fn asking(&self, lane: u32) -> Option<&Asking> {
        self.lanes.get(lane as usize)?.asking.as_ref()
    }
}
