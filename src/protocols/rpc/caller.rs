//! Whoever asks: sends a request until it is answered, or for as long as that is wanted.
//!
//! ```text
//!           ask [ask]          first request [submit]
//!   nothing ------> coming down -------------------> waiting <---------------.
//!                                                     |   | no answer [fail]  |
//!          reply [on_reply], deadline, cancel [end]   |   '-----> resting ----'  [submit]
//!                        over <-----------------------'------------' no more tries [end]
//! ```
//! Servers whose methods ask other services are such askers, too.
use std::sync::Arc;

use distlab_components::json::Json;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Bytes, Cx, NodeId, OpId, Outcome, Reading, SortedMap, Span, Time};

use super::codec;
use super::config::{Config, Mutant, Retry, Semantics, Transport};
use super::message::{Head, Kind, Letter, Reply, Timer};
use super::shape::Shape;
use super::{Node, lines::Lines};

/// The calls of a node. All of it is volatile.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Caller {
    /// The number of the next call.
    pub next: u64,
    /// Calls that are not over, by the number that they had first.
    pub open: SortedMap<u64, Open>,
    /// The latest known life of each server, where that is not the first.
    lives: SortedMap<NodeId, u32>,
    /// What has been taken out of the budget.
    spent: u32,
    /// How many requests were sent.
    pub sent: u64,
    /// How the calls ended that the last input has ended, for those who watch.
    pub ended: Vec<(u64, Outcome)>,
    /// Its connections.
    pub lines: Lines,
}

/// A call that is not over.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Open {
    /// Who wants to know.
    pub asker: Asker,
    /// Whom it is for.
    pub to: NodeId,
    /// What is sent.
    body: Bytes,
    /// The life of the server that was known when it was asked.
    life: u32,
    /// The number of the last request.
    number: u64,
    /// How many requests were sent.
    pub attempts: u32,
    /// How long the next wait is.
    wait: Time,
    /// How long each request may take, if not as long as the next wait.
    attempt: Option<Time>,
    /// When the call is over in any case, on this node's clock.
    until: Option<Reading>,
    /// What its result is taken for.
    #[serde(default)]
    shape: Option<Shape>,
    phase: Phase,
}

/// Who wants to know what comes of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Asker {
    /// Somebody outside.
    Op(OpId),
    /// A method that runs here.
    Work(u64),
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Phase {
    /// On its way down through the layers.
    Down,
    /// Somebody may answer.
    Waiting,
    /// The last request has failed, and the next is not due yet.
    Resting,
    /// On its way up again, with what came of it.
    Up(Answer),
}

/// What comes of a call.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Answer {
    /// It returned this.
    Done(Json),
    /// It returned this, and has changed nothing.
    Read(Json),
    /// It had no effect, and why.
    Failed(Arc<str>),
    /// Nobody knows, and why.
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

/// What is asked, and how long that may take.
pub struct Wanted<'a> {
    pub method: &'a Arc<str>,
    pub params: &'a Arc<[Json]>,
    pub deadline: Option<Time>,
    pub attempt: Option<Time>,
    /// For which life of the server, if not the latest that is known.
    pub life: Option<u32>,
    pub shape: Option<Shape>,
}

impl Open {
    /// Whether a request of it is on its way, or its answer.
    pub fn is_waiting(&self) -> bool {
        self.phase == Phase::Waiting
    }

    /// How long a request waits for its answer.
    fn patience(&self, config: &Config) -> Option<Span> {
        match (self.attempt, config.transport) {
            (Some(attempt), _) => Some(Span::exactly(attempt)),
            (None, Transport::Datagrams) => Some(config.retry.spread(self.wait)),
            (None, Transport::Tcp) => None, // a connection delivers, or breaks
        }
    }
}

impl Caller {
    /// All calls below this one are over.
    fn below(&self) -> u64 {
        self.open.first_key_value().map_or(self.next, |(first, _)| *first)
    }

    pub(super) fn life_of(&self, server: NodeId) -> u32 {
        self.lives.get(&server).copied().unwrap_or(1)
    }

    /// Whether a call that has failed may be sent again.
    fn may_repeat(&self, config: &Config, open: &Open) -> bool {
        let Retry { tries, budget, .. } = config.retry;
        let affordable = budget.is_none_or(|it| it.full.saturating_sub(self.spent) > it.full / 2);
        config.semantics != Semantics::Maybe && tries.is_none_or(|most| open.attempts < most) && affordable
    }
}

impl Node {
    fn session(&self, cx: &Cx<'_, Self>) -> u32 {
        self.session_of(cx.disk())
    }

    /// Asks something, as the call with this number.
    pub(super) fn ask(&mut self, cx: &mut Cx<'_, Self>, asker: Asker, first: u64, wanted: &Wanted<'_>) {
        let to = self.config.server_of(wanted.method);
        let body = codec::request(self.config.codec, first, wanted.method, wanted.params);
        let until = wanted.deadline.map(|it| {
            cx.arm(Timer::Deadline(first), Span::exactly(it));
            cx.now().saturating_add_unsigned(it)
        });
        let life = wanted.life.unwrap_or_else(|| self.caller.life_of(to));
        let (wait, attempt) = (self.config.retry.first, wanted.attempt);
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
            shape: wanted.shape,
            phase: Phase::Down,
        };
        self.caller.open.insert(first, open);
        match self.config.cost {
            0 => self.submit(cx, first),
            cost => cx.arm(Timer::Layers(first), Span::exactly(cost)),
        }
    }

    /// A call has come down through the layers, or an answer up.
    pub(super) fn on_layers(&mut self, cx: &mut Cx<'_, Self>, first: u64) {
        match self.caller.open.get(&first).map(|it| it.phase.clone()) {
            Some(Phase::Down) => self.submit(cx, first),
            Some(Phase::Up(answer)) => self.end(cx, first, answer),
            _ => {}
        }
    }

    /// Sends a request, and waits for its answer.
    fn submit(&mut self, cx: &mut Cx<'_, Self>, first: u64) {
        if !self.send_request(cx, first) {
            return;
        }
        let config = &self.config;
        let Some(open) = self.caller.open.get_mut(&first) else { return };
        open.phase = Phase::Waiting;
        if let Some(span) = open.patience(config) {
            cx.arm(Timer::Again(first), span);
        }
        if let (Some(hedge), 1) = (config.retry.hedge, open.attempts) {
            cx.arm(Timer::Hedge(first), Span::exactly(hedge));
        }
    }

    /// False: it could not be sent, and the call is over.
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
        let letter = head.over(open.body.clone());
        self.post(cx, to, letter, first)
    }

    /// All calls below this one are over, and all questions of methods that may be run anew.
    fn below(&self, cx: &Cx<'_, Self>) -> u64 {
        let asked = cx.disk().asked.values().chain(self.desk.asked.values()).flat_map(|it| &it.asked);
        asked.map(|it| it.number).fold(self.caller.below(), u64::min)
    }

    /// A request has not been answered in time, or has rested long enough.
    pub(super) fn on_again(&mut self, cx: &mut Cx<'_, Self>, first: u64) {
        match self.caller.open.get(&first).map(|it| &it.phase) {
            Some(Phase::Resting) => self.submit(cx, first),
            Some(Phase::Waiting) => self.fail(cx, first, "timeout"),
            _ => {}
        }
    }

    /// A request has failed: the next one follows, or the call is over.
    pub(super) fn fail(&mut self, cx: &mut Cx<'_, Self>, first: u64, why: &str) {
        let config = self.config.clone();
        if let Some(budget) = config.retry.budget {
            self.caller.spent = (self.caller.spent + 1_000).min(budget.full);
        }
        let Some(open) = self.caller.open.get(&first) else { return };
        if !self.caller.may_repeat(&config, open) {
            let answer = match config.mutant {
                Some(Mutant::AssumeDone) => Answer::Done(Json::Null),
                Some(Mutant::AssumeFailed) => Answer::Failed(why.into()),
                _ => Answer::Unknown(why.into()),
            };
            return self.end(cx, first, answer);
        }
        let rests = open.attempt.is_some() || config.transport == Transport::Tcp;
        let Some(open) = self.caller.open.get_mut(&first) else { return };
        let wait = open.wait;
        open.wait = config.retry.after(wait);
        if rests {
            open.phase = Phase::Resting;
            cx.arm(Timer::Again(first), config.retry.spread(wait));
        } else {
            self.submit(cx, first);
        }
    }

    /// A second request goes out beside the first.
    pub(super) fn on_hedge(&mut self, cx: &mut Cx<'_, Self>, first: u64) {
        let Some(open) = self.caller.open.get(&first) else { return };
        if open.phase != Phase::Waiting || !self.caller.may_repeat(&self.config, open) {
            return;
        }
        if !self.send_request(cx, first) {
            return;
        }
        let Some(open) = self.caller.open.get(&first) else { return };
        let is_last = !self.caller.may_repeat(&self.config, open);
        if let Some(span) = open.patience(&self.config).filter(|_| is_last) {
            cx.arm(Timer::Again(first), span); // the last one is waited for as long as any other
        }
    }

    /// A call has waited as long as it may.
    pub(super) fn on_deadline(&mut self, cx: &mut Cx<'_, Self>, first: u64) {
        self.end(cx, first, Answer::Unknown("deadline".into()));
    }

    /// Somebody outside waits no more.
    pub(super) fn on_abandon(&mut self, cx: &mut Cx<'_, Self>, op: OpId) {
        let of = |(first, open): (&u64, &Open)| (open.asker == Asker::Op(op)).then_some(*first);
        let found = self.caller.open.iter().find_map(of);
        if let Some(first) = found {
            self.give_up(cx, first, "cancelled");
        }
    }

    /// Nobody waits for a call any more, and the server hears of it.
    pub(super) fn give_up(&mut self, cx: &mut Cx<'_, Self>, first: u64, why: &str) {
        let (session, below) = (self.session(cx), self.below(cx));
        let Some(open) = self.caller.open.get(&first) else { return };
        if open.attempts > 0 && !matches!(open.phase, Phase::Up(_)) {
            let (number, life, to) = (open.number, open.life, open.to);
            let kind = Kind::Cancel;
            let head = Head { kind, number, below, first, chain: 0, session, life, left: None };
            let body = codec::request(self.config.codec, number, "rpc.Cancel", &[]);
            self.post(cx, to, head.over(body), first);
        }
        self.end(cx, first, Answer::Unknown(why.into()));
    }

    /// An answer has come, perhaps to a call that is over, or to any of several requests.
    pub(super) fn on_reply(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, letter: &Letter) {
        let head = Head::of(letter);
        if head.session != self.session(cx) {
            return;
        }
        if head.life > self.caller.life_of(from) {
            self.caller.lives.insert(from, head.life);
        }
        cx.remark("reply arrives", head.name(cx.id));
        let Some(open) = self.caller.open.get(&head.first) else { return };
        if matches!(open.phase, Phase::Up(_)) {
            return;
        }
        let (failed, shape) = (!matches!(head.kind, Kind::Done | Kind::Read), open.shape);
        let answer = match codec::read_reply(self.config.codec, &letter.bytes, failed) {
            Ok(Ok(result)) => match shape.map_or(Ok(()), |it| it.take(&result)) {
                Ok(()) if head.kind == Kind::Read => Answer::Read(result),
                Ok(()) => Answer::Done(result),
                Err(error) => return self.misunderstood(cx, from, head.first, &error),
            },
            Ok(Err(error)) if head.kind == Kind::Failed => Answer::Failed(error),
            Ok(Err(error)) => Answer::Unknown(error),
            Err(damaged) => Answer::Unknown(format!("reading body: {damaged}").into()),
        };
        if head.kind == Kind::Again && self.caller.may_repeat(&self.config, open) {
            let answers_the_wait = open.attempt.is_some() || self.config.transport == Transport::Tcp;
            if answers_the_wait && open.phase == Phase::Waiting {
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

    /// A result does not fit where the caller wants it. As in Go, a client reads no further on a connection then, and who
    /// else waits on it waits in vain.
    fn misunderstood(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, first: u64, error: &Arc<str>) {
        self.end_after_layers(cx, first, Answer::Unknown(format!("reading body {error}").into()));
        self.hang_up(cx, from, error);
    }

    /// An answer goes up through the layers.
    pub(super) fn end_after_layers(&mut self, cx: &mut Cx<'_, Self>, first: u64, answer: Answer) {
        let cost = self.config.cost;
        let Some(open) = self.caller.open.get_mut(&first).filter(|_| cost > 0) else {
            return self.end(cx, first, answer);
        };
        open.phase = Phase::Up(answer);
        cx.disarm(Timer::Again(first));
        cx.arm(Timer::Layers(first), Span::exactly(cost));
    }

    /// A call is over.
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
        self.calm(cx, open.to);
        self.caller.ended.push((first, answer.outcome()));
        match open.asker {
            Asker::Op(op) => cx.reply(op, answer.reply(open.attempts)),
            Asker::Work(work) => self.on_told(cx, work, answer),
        }
    }
}
