//! The client side: sends a request, and retries it as the semantics and the retry policy allow.
//!
//! ```text
//!   new call [start_call]
//!        |
//!        v              first request [submit]
//!   in the client stub ------------------------> waiting <---------------------.
//!                                                 |   |                        | [submit]
//!         reply [on_reply], deadline or cancel    |   '-- timeout [fail] --> backing off
//!                                                 v                            |
//!                                               ended <-- no retries left [end]'
//! ```
//! A server uses the same code for the nested calls of its methods.
use std::sync::Arc;

use distlab_components::json::Json;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Bytes, Cx, NodeId, OpId, Outcome, Reading, SortedMap, Span, Time};

use super::codec;
use super::config::{Config, Mutant, Retry, Semantics, Transport};
use super::message::{Head, Kind, Packet, Reply, Timer};
use super::shape::Shape;
use super::{Node, transport::Lines};

/// The outgoing calls of a node. This state is volatile.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Caller {
    /// The number of the next call.
    pub next: u64,
    /// The calls in progress, keyed by their original call number.
    pub open: SortedMap<u64, Open>,
    /// The latest known incarnation of each server that has restarted.
    lives: SortedMap<NodeId, u32>,
    /// The tokens missing from the retry budget, in thousandths.
    spent: u32,
    /// Number of requests sent, including retries.
    pub sent: u64,
    /// The calls that the last input ended, with their outcomes. Read by the invariant monitor.
    pub ended: Vec<(u64, Outcome)>,
    /// The TCP connection to each server.
    pub lines: Lines,
}

/// A call in progress.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Open {
    /// The originator of the call, which receives its result.
    pub asker: Originator,
    /// The server.
    pub to: NodeId,
    /// The encoded request.
    body: Bytes,
    /// The server's incarnation as known when the call started.
    life: u32,
    /// The call number in the latest request.
    number: u64,
    /// Number of requests sent so far.
    pub attempts: u32,
    /// The current backoff interval, in nanoseconds.
    wait: Time,
    /// The timeout of each attempt. With `None`, the backoff interval serves as the timeout.
    attempt: Option<Time>,
    /// The deadline of the call, on this node's clock.
    until: Option<Reading>,
    /// The type that the result must have.
    #[serde(default)]
    shape: Option<Shape>,
    phase: Phase,
}

/// The originator of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[serde(rename = "Asker")]
pub enum Originator {
    /// An operation submitted by the application.
    Op(OpId),
    /// A method running on this node, by its id.
    Work(u64),
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Phase {
    /// Passing down through the client's stack, which takes `Config::cost`.
    Down,
    /// Waiting for a reply.
    Waiting,
    /// Backing off: the last attempt has failed, and the next is not due yet.
    Resting,
    /// The result is passing up through the client's stack.
    Up(Answer),
}

/// The result of a call.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Answer {
    /// The method returned this value.
    Done(Json),
    /// The method returned this value and changed no state.
    Read(Json),
    /// The call had no effect. Holds the error message.
    Failed(Arc<str>),
    /// The call may or may not have taken effect. Holds the error message.
    Unknown(Arc<str>),
}

impl Answer {
    fn outcome(&self) -> Outcome {
        match self {
            Self::Done(_) | Self::Read(_) => Outcome::Ok,
            Self::Failed(_) => Outcome::Fail,
            Self::Unknown(_) => Outcome::Info,
        }
    }

    fn reply(self, attempts: u32) -> Reply {
        match self {
            Self::Done(result) | Self::Read(result) => Reply::Done { result, attempts },
            Self::Failed(error) => Reply::Failed { error, attempts },
            Self::Unknown(error) => Reply::Unknown { error, attempts },
        }
    }
}

/// The method, arguments and timeouts of a new call.
pub struct CallSpec<'a> {
    pub method: &'a Arc<str>,
    pub params: &'a Arc<[Json]>,
    pub deadline: Option<Time>,
    pub attempt: Option<Time>,
    /// The server incarnation to address; `None` for the latest known one.
    pub life: Option<u32>,
    pub shape: Option<Shape>,
}

impl Open {
    /// Returns `true` if the call is waiting for the reply to a request.
    pub fn is_waiting(&self) -> bool {
        self.phase == Phase::Waiting
    }

    /// Returns the timeout of the current attempt, or `None` if it has none.
    fn timeout(&self, config: &Config) -> Option<Span> {
        match (self.attempt, config.transport) {
            (Some(attempt), _) => Some(Span::exactly(attempt)),
            (None, Transport::Datagrams) => Some(config.retry.spread(self.wait)),
            (None, Transport::Tcp) => None, // TCP delivers, or reports a broken connection
        }
    }
}

impl Caller {
    /// Returns the lowest call number that has not ended.
    fn below(&self) -> u64 {
        self.open.first_key_value().map_or(self.next, |(first, _)| *first)
    }

    pub(super) fn incarnation_of(&self, server: NodeId) -> u32 {
        self.lives.get(&server).copied().unwrap_or(1)
    }

    /// Returns `true` if the semantics, the attempt limit and the retry budget allow another request.
    fn may_retry(&self, config: &Config, open: &Open) -> bool {
        let Retry { tries, budget, .. } = config.retry;
        let affordable = budget.is_none_or(|it| it.full.saturating_sub(self.spent) > it.full / 2);
        config.semantics != Semantics::Maybe && tries.is_none_or(|max| open.attempts < max) && affordable
    }
}

impl Node {
    fn session(&self, cx: &Cx<'_, Self>) -> u32 {
        self.session_of(cx.disk())
    }

    /// Starts a call with the number `first`.
    pub(super) fn start_call(
        &mut self,
        cx: &mut Cx<'_, Self>,
        asker: Originator,
        first: u64,
        spec: &CallSpec<'_>,
    ) {
        let to = self.config.server_of(spec.method);
        let body = codec::request(self.config.codec, first, spec.method, spec.params);
        let until = spec.deadline.map(|it| {
            cx.arm(Timer::Deadline(first), Span::exactly(it));
            cx.now().saturating_add_unsigned(it)
        });
        let life = spec.life.unwrap_or_else(|| self.caller.incarnation_of(to));
        let (wait, attempt) = (self.config.retry.first, spec.attempt);
        let open = Open {
            asker,
            to,
            body,
            life,
            number: first,
            attempts: 0,
            wait,
            attempt,
            until,
            shape: spec.shape,
            phase: Phase::Down,
        };
        self.caller.open.insert(first, open);
        match self.config.cost {
            0 => self.submit(cx, first),
            cost => cx.arm(Timer::Layers(first), Span::exactly(cost)),
        }
    }

    /// Continues a call after its request or result has passed through the client's stack.
    pub(super) fn on_layers(&mut self, cx: &mut Cx<'_, Self>, first: u64) {
        match self.caller.open.get(&first).map(|it| it.phase.clone()) {
            Some(Phase::Down) => self.submit(cx, first),
            Some(Phase::Up(answer)) => self.end(cx, first, answer),
            _ => {}
        }
    }

    /// Sends a request, and arms the timers for its timeout and for hedging.
    fn submit(&mut self, cx: &mut Cx<'_, Self>, first: u64) {
        if !self.send_request(cx, first) {
            return;
        }
        let config = &self.config;
        let Some(open) = self.caller.open.get_mut(&first) else { return };
        open.phase = Phase::Waiting;
        if let Some(span) = open.timeout(config) {
            cx.arm(Timer::Again(first), span);
        }
        if let (Some(hedge), 1) = (config.retry.hedge, open.attempts) {
            cx.arm(Timer::Hedge(first), Span::exactly(hedge));
        }
    }

    /// Sends one request of a call. Returns `false` if it could not be sent and the call has ended.
    fn send_request(&mut self, cx: &mut Cx<'_, Self>, first: u64) -> bool {
        let (session, below) = (self.session(cx), self.below(cx));
        let renumbered = self.config.breaks(Mutant::NewNumber).then_some(self.caller.next);
        let Some(open) = self.caller.open.get_mut(&first) else { return false };
        open.attempts += 1;
        self.caller.sent += 1;
        if let (Some(number), 2..) = (renumbered, open.attempts) {
            (open.number, self.caller.next) = (number, number + 1);
        }
        let left = open.until.map(|it| Time::try_from(it.saturating_sub(cx.now())).unwrap_or(0));
        let (number, life, to) = (open.number, open.life, open.to);
        let chain = self.desk.chain(open.asker, cx.id);
        let head = Head { kind: Kind::Request, number, below, first, chain, session, life, left };
        cx.remark("request leaves", head.name(cx.id));
        cx.remark("bytes", open.body.len() as u64);
        let packet = head.with_body(open.body.clone());
        self.transmit(cx, to, packet, first)
    }

    /// Returns the lowest call number that may still be retried, including the nested calls of unfinished
    /// methods.
    fn below(&self, cx: &Cx<'_, Self>) -> u64 {
        let asked = cx.disk().asked.values().chain(self.desk.asked.values()).flat_map(|it| &it.asked);
        asked.map(|it| it.number).fold(self.caller.below(), u64::min)
    }

    /// Handles the timeout of an attempt, or the end of a backoff.
    pub(super) fn on_again(&mut self, cx: &mut Cx<'_, Self>, first: u64) {
        match self.caller.open.get(&first).map(|it| &it.phase) {
            Some(Phase::Resting) => self.submit(cx, first),
            Some(Phase::Waiting) => self.fail(cx, first, "timeout"),
            _ => {}
        }
    }

    /// Handles a failed attempt: schedules a retry, or ends the call if none is allowed.
    pub(super) fn fail(&mut self, cx: &mut Cx<'_, Self>, first: u64, why: &str) {
        let config = self.config.clone();
        if let Some(budget) = config.retry.budget {
            self.caller.spent = (self.caller.spent + 1_000).min(budget.full);
        }
        let Some(open) = self.caller.open.get(&first) else { return };
        if !self.caller.may_retry(&config, open) {
            let answer = match config.mutant {
                Some(Mutant::AssumeDone) => Answer::Done(Json::Null),
                Some(Mutant::AssumeFailed) => Answer::Failed(why.into()),
                _ => Answer::Unknown(why.into()),
            };
            return self.end(cx, first, answer);
        }
        let backs_off = open.attempt.is_some() || config.transport == Transport::Tcp;
        let Some(open) = self.caller.open.get_mut(&first) else { return };
        let wait = open.wait;
        open.wait = config.retry.after(wait);
        if backs_off {
            open.phase = Phase::Resting;
            cx.arm(Timer::Again(first), config.retry.spread(wait));
        } else {
            self.submit(cx, first);
        }
    }

    /// Sends a hedged request while the first is still outstanding.
    pub(super) fn on_hedge(&mut self, cx: &mut Cx<'_, Self>, first: u64) {
        let Some(open) = self.caller.open.get(&first) else { return };
        if open.phase != Phase::Waiting || !self.caller.may_retry(&self.config, open) {
            return;
        }
        if !self.send_request(cx, first) {
            return;
        }
        let Some(open) = self.caller.open.get(&first) else { return };
        let is_last = !self.caller.may_retry(&self.config, open);
        if let Some(span) = open.timeout(&self.config).filter(|_| is_last) {
            cx.arm(Timer::Again(first), span); // give the last attempt a full timeout
        }
    }

    /// Ends a call whose deadline has passed.
    pub(super) fn on_deadline(&mut self, cx: &mut Cx<'_, Self>, first: u64) {
        self.end(cx, first, Answer::Unknown("deadline".into()));
    }

    /// Cancels the call of an operation that the application has abandoned.
    pub(super) fn on_abandon(&mut self, cx: &mut Cx<'_, Self>, op: OpId) {
        let of = |(first, open): (&u64, &Open)| (open.asker == Originator::Op(op)).then_some(*first);
        let found = self.caller.open.iter().find_map(of);
        if let Some(first) = found {
            self.cancel(cx, first, "cancelled");
        }
    }

    /// Cancels a call, and notifies the server if a request may be outstanding.
    pub(super) fn cancel(&mut self, cx: &mut Cx<'_, Self>, first: u64, why: &str) {
        let (session, below) = (self.session(cx), self.below(cx));
        let Some(open) = self.caller.open.get(&first) else { return };
        if open.attempts > 0 && !matches!(open.phase, Phase::Up(_)) {
            let (number, life, to) = (open.number, open.life, open.to);
            let kind = Kind::Cancel;
            let head = Head { kind, number, below, first, chain: 0, session, life, left: None };
            let body = codec::request(self.config.codec, number, "rpc.Cancel", &[]);
            self.transmit(cx, to, head.with_body(body), first);
        }
        self.end(cx, first, Answer::Unknown(why.into()));
    }

    /// Handles a reply. It may answer any of a call's requests, or a call that has already ended.
    pub(super) fn on_reply(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, packet: &Packet) {
        let head = Head::of(packet);
        if head.session != self.session(cx) {
            return;
        }
        if head.life > self.caller.incarnation_of(from) {
            self.caller.lives.insert(from, head.life);
        }
        cx.remark("reply arrives", head.name(cx.id));
        let Some(open) = self.caller.open.get(&head.first) else { return };
        if matches!(open.phase, Phase::Up(_)) {
            return;
        }
        let (failed, shape) = (!matches!(head.kind, Kind::Done | Kind::Read), open.shape);
        let answer = match codec::read_reply(self.config.codec, &packet.bytes, failed) {
            Ok(Ok(result)) => match shape.map_or(Ok(()), |it| it.check(&result)) {
                Ok(()) if head.kind == Kind::Read => Answer::Read(result),
                Ok(()) => Answer::Done(result),
                Err(error) => return self.on_type_mismatch(cx, from, head.first, &error),
            },
            Ok(Err(error)) if head.kind == Kind::Failed => Answer::Failed(error),
            Ok(Err(error)) => Answer::Unknown(error),
            Err(damaged) => Answer::Unknown(format!("reading body: {damaged}").into()),
        };
        if head.kind == Kind::Again && self.caller.may_retry(&self.config, open) {
            let ends_attempt = open.attempt.is_some() || self.config.transport == Transport::Tcp;
            if ends_attempt && open.phase == Phase::Waiting {
                self.fail(cx, head.first, "");
            }
            return;
        }
        let answered = !matches!(head.kind, Kind::Unknown | Kind::Again);
        if let Some(budget) = self.config.retry.budget.filter(|_| answered) {
            self.caller.spent = self.caller.spent.saturating_sub(budget.gain);
        }
        self.end_after_layers(cx, head.first, answer);
    }

    /// Handles a result that does not have the expected type. As in Go, the client stops reading from the
    /// connection, so the other calls on it fail too.
    fn on_type_mismatch(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, first: u64, error: &Arc<str>) {
        self.end_after_layers(cx, first, Answer::Unknown(format!("reading body {error}").into()));
        self.hang_up(cx, from, error);
    }

    /// Ends a call after its result has passed up through the client's stack.
    pub(super) fn end_after_layers(&mut self, cx: &mut Cx<'_, Self>, first: u64, answer: Answer) {
        let cost = self.config.cost;
        let Some(open) = self.caller.open.get_mut(&first).filter(|_| cost > 0) else {
            return self.end(cx, first, answer);
        };
        open.phase = Phase::Up(answer);
        cx.disarm(Timer::Again(first));
        cx.arm(Timer::Layers(first), Span::exactly(cost));
    }

    /// Ends a call, and delivers the result to its originator.
    pub(super) fn end(&mut self, cx: &mut Cx<'_, Self>, first: u64, answer: Answer) {
        let Some(open) = self.caller.open.remove(&first) else { return };
        cx.disarm(Timer::Again(first));
        if open.until.is_some() {
            cx.disarm(Timer::Deadline(first));
        }
        if self.config.retry.hedge.is_some() {
            cx.disarm(Timer::Hedge(first));
        }
        if self.config.cost > 0 {
            cx.disarm(Timer::Layers(first));
        }
        self.stop_keep_alive_if_idle(cx, open.to);
        self.caller.ended.push((first, answer.outcome()));
        match open.asker {
            Originator::Op(op) => cx.reply(op, answer.reply(open.attempts)),
            Originator::Work(work) => self.on_nested_result(cx, work, answer),
        }
    }
}
