//! The client: runs transactions in a private workspace, submits them to the coordinator, and retries aborted
//! ones.
//!
//! A client runs concurrent transactions in lanes. A lane is a session that runs one transaction at a time:
//! ```text
//!            .--more to fetch [proceed]--.
//!            v                           |
//!  idle --> running --------------------'
//!   ^ [begin] |  ^ '--all done [proceed]-> committing --committed [on_outcome]--> idle
//!   |         |  |                             |
//!   |   refused [on_refused], doomed [on_refused], timed out [on_timer],
//!   |   aborted by the coordinator [on_outcome]
//!   |         v  '--[on_timer]--.              |
//!   '-------[abort] --> waiting -'  <----------'
//!    no attempts left
//! ```
use std::collections::VecDeque;
use std::sync::Arc;

use distlab_components::program::{KeyAccess, Next, Op, Reason, Run, Style};
use distlab_components::retransmission::Retries;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, OpId, SortedMap, Span, Status};

use super::config::{Config, Control, Deadlock, Mutant};
use super::disk::Write;
use super::message::{Body, Call, End, Item, Msg, Reply, Timer, TxnId};
use super::{Node, lock_waits};
use crate::lanes;

/// A client. All fields except `config` are volatile and have defaults.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Client {
    /// The cluster's configuration.
    pub config: Arc<Config>,
    /// A Lamport clock: the highest transaction age that the client has seen.
    #[serde(default)]
    clock: u32,
    #[serde(default)]
    lanes: Vec<Lane>,
    /// A stack of the indices of the lanes that have no transaction in flight.
    #[serde(default)]
    idle: Vec<u32>,
    /// The transactions that are waiting because the limit on concurrent transactions is reached.
    #[serde(default)]
    queue: VecDeque<(OpId, Arc<[Op]>)>,
    /// The transactions whose requests are overdue, each with its lane.
    #[serde(default)]
    retries: Retries<(OpId, u32)>,
}

/// A client session, which runs one transaction at a time.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Lane {
    work: Option<Transaction>,
}

/// A transaction in flight.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Transaction {
    op: OpId,
    txn: TxnId,
    program: Arc<[Op]>,
    run: Run,
    /// The number of accesses that the current attempt has requested.
    step: u32,
    /// The servers that have responded to the current attempt, each with its incarnation.
    epochs: SortedMap<NodeId, u32>,
    phase: Phase,
}

/// The phase of a transaction at its client.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
enum Phase {
    /// Waiting for a server to respond to this access.
    Running(NodeId, Msg),
    /// Waiting for the coordinator's decision.
    Committing(Arc<Body>),
    /// Backing off before the next attempt.
    Waiting,
}

impl Client {
    /// Creates a client that has not started yet.
    pub fn new(config: Arc<Config>) -> Self {
        Self {
            config,
            clock: 0,
            lanes: Vec::new(),
            idle: Vec::new(),
            queue: VecDeque::new(),
            retries: Retries::default(),
        }
    }

    pub(super) fn on_start(&mut self, cx: &mut Cx<'_, Node>) {
        cx.write(Write::Incarnation(cx.boots().max(cx.disk().incarnation + 1)));
    }

    pub(super) fn on_call(&mut self, cx: &mut Cx<'_, Node>, op: OpId, call: Call) {
        let refuse = |reason: &'static str| Reply::Refused { reason: reason.into() };
        match call {
            Call::Run { .. } if self.config.servers.is_empty() => {
                cx.reply_at_once(op, refuse("no servers to ask"));
            }
            Call::Run { ops } => self.begin(cx, op, ops.into()),
            Call::Validate { .. } => cx.reply_at_once(op, refuse("not a coordinator")),
        }
    }

    pub(super) fn on_message(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, msg: Msg) {
        match msg {
            Msg::Answer { txn, step, epoch, clock, item } => {
                self.clock = self.clock.max(clock);
                self.on_answer(cx, from, (txn, step), epoch, &item);
            }
            Msg::Refused { txn, reason } => self.on_refused(cx, txn, reason),
            Msg::Doomed { txn } => self.on_refused(cx, txn, Reason::Deadlock),
            Msg::Outcome { txn, end } => self.on_outcome(cx, txn, end),
            Msg::Probe { txn } => match self.current(txn) {
                Some(_) => cx.send(from, Msg::Alive { txn }),
                None => cx.serving([("txn", txn)], "retry").send(from, Msg::Release { txn }),
            },
            _ => cx.note("request to a client", 0),
        }
    }

    pub(super) fn on_timer(&mut self, cx: &mut Cx<'_, Node>, timer: Timer) {
        let (Timer::Retry(lane) | Timer::Patience(lane) | Timer::Backoff(lane)) = timer else { return };
        let Some(work) = self.lanes.get_mut(lane as usize).and_then(|lane| lane.work.as_mut()) else {
            return;
        };
        let txn = work.txn;
        if matches!((timer, &work.phase), (Timer::Patience(_), Phase::Running(..)))
            && !self.config.breaks(Mutant::TimeoutWithoutAbort)
        {
            let config = self.config.clone();
            let abort = |cx: &mut Cx<'_, Node>| self.abort(cx, lane, Reason::Timeout);
            return lock_waits::interrupt(cx, txn, config.lock_tables(), "timeout", abort);
        }
        let cx = &mut cx.serving([("txn", txn)], "retry");
        match (timer, &mut work.phase) {
            (Timer::Retry(_), Phase::Running(..) | Phase::Committing(_)) => {
                if let Some(overdue) = self.retries.on_timeout((work.op, lane)) {
                    self.retransmit(cx, overdue);
                }
            }
            (Timer::Patience(_), Phase::Running(server, Msg::Access { need, .. })) => {
                // Only with `Mutant::TimeoutWithoutAbort`.
                *need = KeyAccess::Look;
                let server = *server;
                let Phase::Running(_, msg) = &work.phase else { return };
                cx.send(server, msg.clone());
            }
            (Timer::Backoff(_), Phase::Waiting) => self.proceed(cx, lane),
            _ => {} // fired manually in the wrong phase
        }
    }

    pub(super) fn status(&self) -> Status {
        let running = self.lanes.iter().filter(|lane| lane.work.is_some()).count();
        vec![("part", "client".into()), ("outstanding", ((running + self.queue.len()) as i64).into())]
    }

    /// Iterates over the transactions in flight, each with the ID of its latest attempt.
    pub fn in_flight(&self) -> impl Iterator<Item = TxnId> + '_ {
        self.lanes.iter().filter_map(|lane| lane.work.as_ref()).map(|work| work.txn)
    }

    fn style(&self) -> Style {
        match self.config.control {
            Control::Nothing => Style::Direct,
            Control::Graph { .. } | Control::Timestamp => Style::Copied,
            Control::Locking { .. } => Style::Locked,
        }
    }

    /// Starts a transaction in an idle lane (session), or queues it if all `max_lanes` lanes are busy.
    fn begin(&mut self, cx: &mut Cx<'_, Node>, op: OpId, program: Arc<[Op]>) {
        let limit = self.config.max_lanes.max(1) as usize;
        let Some(lane) = lanes::acquire(&mut self.lanes, &mut self.idle, limit, Lane::default) else {
            return self.queue.push_back((op, program));
        };
        self.clock += 1;
        let incarnation = cx.disk().incarnation;
        let txn = TxnId { age: self.clock, client: cx.id, lane, incarnation, attempt: 1 };
        self.lanes[lane as usize].work = Some(Transaction {
            op,
            txn,
            program,
            run: Run::default(),
            step: 0,
            epochs: SortedMap::new(),
            phase: Phase::Waiting,
        });
        self.proceed(cx, lane);
    }

    /// Continues a transaction: sends its next access, or requests the commit.
    fn proceed(&mut self, cx: &mut Cx<'_, Node>, lane: u32) {
        let (style, config) = (self.style(), self.config.clone());
        self.end_request(cx, lane);
        let Some(work) = self.work(lane) else { return };
        cx.park(("txn", work.txn));
        match work.run.advance(&work.program, style, config.breaks(Mutant::SkipUpgrade)) {
            Next::Fetch(key, need) => {
                work.step += 1;
                let server = config.server_of(&key);
                let msg = Msg::Access { txn: work.txn, step: work.step, key, need };
                work.phase = Phase::Running(server, msg.clone());
                cx.send(server, msg);
                arm_retry(cx, &config, lane);
                if let Some(Deadlock::Timeout { after }) = config.deadlock() {
                    cx.arm(Timer::Patience(lane), after);
                }
            }
            Next::Failed(reason) => self.abort(cx, lane, reason),
            Next::Done if style == Style::Direct || work.program.is_empty() => self.finish(cx, lane, Ok(())),
            Next::Done => {
                let epochs = work.epochs.iter().map(|(node, epoch)| (*node, *epoch)).collect();
                let body = Arc::new(Body { reads: work.run.reads(), writes: work.run.writes(), epochs });
                work.phase = Phase::Committing(body.clone());
                cx.send(config.coordinator, Msg::Commit { txn: work.txn, body });
                cx.disarm(Timer::Patience(lane));
                arm_retry(cx, &config, lane);
            }
        }
    }

    fn on_answer(
        &mut self,
        cx: &mut Cx<'_, Node>,
        from: NodeId,
        (txn, step): (TxnId, u32),
        epoch: u32,
        item: &Item,
    ) {
        let style = self.style();
        let Some(work) = self.current(txn) else { return };
        if work.step != step || !matches!(work.phase, Phase::Running(..)) {
            return; // a duplicate or late response
        }
        // A server that has restarted has lost the locks that it granted.
        if *work.epochs.entry(from).or_insert(epoch) != epoch && style == Style::Locked {
            return self.abort(cx, txn.lane, Reason::Lost);
        }
        match work.run.supply(&work.program, style, &item.value, item.version) {
            Ok(()) => self.proceed(cx, txn.lane),
            Err(reason) => self.abort(cx, txn.lane, reason),
        }
    }

    /// Aborts a running attempt. After the commit request, only the coordinator may decide the outcome.
    fn on_refused(&mut self, cx: &mut Cx<'_, Node>, txn: TxnId, reason: Reason) {
        if self.current(txn).is_some_and(|work| matches!(work.phase, Phase::Running(..))) {
            self.abort(cx, txn.lane, reason);
        }
    }

    fn on_outcome(&mut self, cx: &mut Cx<'_, Node>, txn: TxnId, end: End) {
        if !self.current(txn).is_some_and(|work| matches!(work.phase, Phase::Committing(_))) {
            return;
        }
        match end {
            Ok(()) => self.finish(cx, txn.lane, Ok(())),
            Err(reason) => self.abort(cx, txn.lane, reason),
        }
    }

    /// Aborts the current attempt, releases its locks, and schedules a retry if one is allowed.
    fn abort(&mut self, cx: &mut Cx<'_, Node>, lane: u32, reason: Reason) {
        let (style, config) = (self.style(), self.config.clone());
        self.end_request(cx, lane);
        let Some(work) = self.work(lane) else { return };
        cx.note(reason.label(), u64::from(work.txn.age));
        if style == Style::Locked {
            let pending = match &work.phase {
                Phase::Running(server, _) => Some(*server),
                _ => None,
            };
            let servers: distlab_sim::SortedSet<_> = work.epochs.keys().copied().chain(pending).collect();
            servers.into_iter().for_each(|server| cx.send(server, Msg::Release { txn: work.txn }));
        }
        if !reason.is_retryable() || config.attempts.is_some_and(|max| work.txn.attempt >= max) {
            return self.finish(cx, lane, Err(reason));
        }
        // Exponential backoff.
        let max_backoff =
            config.backoff.max.saturating_mul(1 << (work.txn.attempt - 1).min(config.max_doublings()));
        work.txn.attempt += 1;
        cx.park(("txn", work.txn));
        (work.run, work.step, work.phase) = (Run::default(), 0, Phase::Waiting);
        work.epochs.clear();
        self.disarm_timers(cx, lane);
        cx.arm(Timer::Backoff(lane), Span { min: config.backoff.min, max: max_backoff });
    }

    /// Replies to the caller, and starts the next queued transaction, if any, in the freed lane.
    fn finish(&mut self, cx: &mut Cx<'_, Node>, lane: u32, end: End) {
        self.end_request(cx, lane);
        let Some(work) = self.lanes.get_mut(lane as usize).and_then(|lane| lane.work.take()) else { return };
        let (accesses, attempts) = (work.run.accesses(), work.txn.attempt);
        let reply = match end {
            Ok(()) => Reply::Committed { accesses, attempts },
            Err(reason) => Reply::Aborted { reason, accesses, attempts },
        };
        cx.reply(work.op, reply);
        self.disarm_timers(cx, lane);
        self.idle.push(lane);
        if let Some((op, program)) = self.queue.pop_front() {
            self.begin(&mut cx.serving([op], "queue"), op, program);
        }
    }

    /// Sends an overdue request again.
    fn retransmit(&mut self, cx: &mut Cx<'_, Node>, (op, lane): (OpId, u32)) {
        let Some(work) = self.lanes.get(lane as usize).and_then(|lane| lane.work.as_ref()) else { return };
        let cx = &mut cx.serving([("txn", work.txn)], "retry");
        match &work.phase {
            Phase::Running(server, msg) => cx.send(*server, msg.clone()),
            Phase::Committing(body) => {
                cx.send(self.config.coordinator, Msg::Commit { txn: work.txn, body: body.clone() });
            }
            Phase::Waiting => return,
        }
        // A request may only be waiting for a lock. If its grant were lost, a backoff would block all other waiters.
        let may_wait = self.style() == Style::Locked && matches!(work.phase, Phase::Running(..));
        if let Some(retry) = self.config.retry {
            let backoff = self.retries.on_send((op, lane), retry);
            cx.arm(Timer::Retry(lane), if may_wait { retry } else { backoff });
        }
    }

    /// Ends the wait for a lane's request, if it has one, and sends the held requests that this releases.
    fn end_request(&mut self, cx: &mut Cx<'_, Node>, lane: u32) {
        let Some(work) = self.work(lane).filter(|work| work.phase != Phase::Waiting) else { return };
        let op = work.op;
        self.retries.on_end((op, lane)).for_each(|overdue| self.retransmit(cx, overdue));
    }

    fn disarm_timers(&self, cx: &mut Cx<'_, Node>, lane: u32) {
        cx.disarm(Timer::Retry(lane));
        if matches!(self.config.deadlock(), Some(Deadlock::Timeout { .. })) {
            cx.disarm(Timer::Patience(lane));
        }
    }

    fn work(&mut self, lane: u32) -> Option<&mut Transaction> {
        self.lanes.get_mut(lane as usize)?.work.as_mut()
    }

    /// Returns the in-flight transaction whose current attempt is `txn`, or `None` if that attempt has ended.
    fn current(&mut self, txn: TxnId) -> Option<&mut Transaction> {
        self.work(txn.lane).filter(|work| work.txn == txn)
    }
}

fn arm_retry(cx: &mut Cx<'_, Node>, config: &Config, lane: u32) {
    if let Some(retry) = config.retry {
        cx.arm(Timer::Retry(lane), retry);
    }
}
