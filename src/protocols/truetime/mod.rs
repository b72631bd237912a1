//! TrueTime: a clock that reports the time as an interval with a guaranteed error bound.
//!
//! Sources: Corbett et al., *Spanner: Google's Globally-Distributed Database* (2012), section 3, and the
//! lecture notes, section 2.13.
//!
//! # Invariants
//! 1. *ErrorBound*: the interval that a node reports contains the true time.
//! 2. *ExternalConsistency*: a commit that starts after another one has finished has the larger timestamp.
//!
//! They hold because:
//! - A master's response is at most one round trip old (1: `on_response`).
//! - The interval widens with the maximum drift of the hardware (1: `OffsetBounds::age`).
//! - A minority of faulty masters is outvoted (1: `finish_round`).
//! - A node whose own interval contradicts the masters is evicted, and reports no time (1: `finish_round`).
//! - A commit takes `latest` as its timestamp, and waits until that has definitely passed (2: `on_wait`).
//!
//! # A node
//! ```text
//!                 most masters agree [finish_round]
//!   not synchronized ----------------------> synchronized --.  the interval widens until the next
//!    (a daemon's start)                        |   ^        |  poll narrows it again
//!                                              |   '--------'  [finish_round]
//!    its clock contradicts them [finish_round] v
//!                                            evicted, until it restarts
//! ```
//!
//! # Typical error bounds
//! With a poll every 30 s and a drift bound of 200 us/s, the error bound is a sawtooth that rises by 6 ms
//! between polls. If the delay to the masters adds 1 ms, it ranges from 1 ms to 7 ms and averages 4 ms.
//!
//! # Deviations
//! - A node keeps the hull of all points on which a majority of masters agrees (Marzullo's original rule),
//!   not the narrowest overlap. A faulty minority can widen that interval, but cannot make it wrong.
//! - Elapsed time for the drift bound is measured on the machine's own clock.
//! - A poll replaces the previous interval instead of intersecting with it, which gives the paper's sawtooth.
//! - Commit wait lasts until `earliest` has passed the timestamp, which takes 2 epsilon. The lecture notes
//!   wait only for the *midpoint*, and read the bound in their example as milliseconds where it is given in
//!   seconds.
mod config;
mod invariants;
mod message;

use std::collections::BTreeMap;
use std::sync::Arc;

pub use config::{Config, Kind, Mutant};
use distlab_components::clocks::{Interval, marzullo};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{
    Cx, Ghost, NodeId, OpId, Outcome, Protocol, Reading, Request, Span, StateRecorder, Status, Time,
    TimeEstimate,
};
pub use invariants::{INVARIANTS, Monitor};
pub use message::{Call, Msg, Reply, Timer};

/// A time master or a daemon. All fields except `config` are volatile and have defaults.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Node {
    /// The node's configuration.
    pub config: Arc<Config>,
    /// The result of the last synchronization, or `None` before the first.
    pub known: Option<OffsetBounds>,
    /// Whether the node has found its own clock to be faulty.
    evicted: bool,
    /// The hardware reading at the start of the current poll, or `None` between polls.
    asked: Option<Reading>,
    /// The responses to the current poll, by master.
    answers: BTreeMap<NodeId, OffsetBounds>,
    /// The masters that contradicted the majority in the last poll (the paper's "liars").
    liars: Vec<NodeId>,
    /// The commit waits in progress, by call.
    pub waits: BTreeMap<OpId, Wait>,
    /// Ghost state for the invariants: the only entry of `waits` that the last handler may have changed, or
    /// `None` if any may have.
    #[serde(skip)]
    changed: Ghost<Option<OpId>>,
}

/// Bounds on the offset of the true time from the hardware clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct OffsetBounds {
    /// The interval that contained the true time minus the hardware reading at `at`.
    pub ahead: Interval,
    /// The hardware reading when the bounds were measured.
    pub at: Reading,
}

impl OffsetBounds {
    /// Returns the bounds at the later reading `now`, widened by the maximum drift.
    fn age(&self, now: Reading, config: &Config) -> Interval {
        let drift = config.drift(self.at, now);
        let (earliest, latest) = (self.ahead.earliest(), self.ahead.latest());
        let wider = (earliest.saturating_sub_unsigned(drift), latest.saturating_add_unsigned(drift));
        Interval::try_from(wider).unwrap_or(self.ahead)
    }
}

/// A call that waits until a timestamp has definitely passed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Wait {
    /// The timestamp to wait for.
    pub stamp: Reading,
    /// Whether this node assigned the timestamp to a commit.
    pub commit: bool,
}

impl Protocol for Node {
    type Msg = Msg;
    type Timer = Timer;
    type Call = Call;
    type Reply = Reply;
    type Disk = ();
    type Monitor = Monitor;

    fn on_start(&mut self, cx: &mut Cx<'_, Self>) {
        if self.config.kind != Kind::Daemon {
            let epsilon = i64::try_from(self.config.epsilon).unwrap_or(i64::MAX);
            self.known =
                Interval::new(-epsilon, epsilon).ok().map(|ahead| OffsetBounds { ahead, at: cx.now() });
        }
        self.poll(cx);
    }

    fn on_message(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, msg: Msg) {
        *self.changed = None;
        match msg {
            Msg::Ask { sent } => {
                cx.count_request();
                if let Some(now) = self.now(cx.now()) {
                    let time = middle(now);
                    cx.send(from, Msg::Tell { sent, time, epsilon: now.epsilon() });
                }
            }
            Msg::Tell { sent, time, epsilon } if self.asked == Some(sent) => {
                self.on_response(cx, from, sent, time, epsilon);
            }
            Msg::Tell { .. } => cx.note("unexpected response", 0),
        }
    }

    fn on_timer(&mut self, cx: &mut Cx<'_, Self>, timer: Timer) {
        *self.changed = if let Timer::Wait(op) = timer { Some(op) } else { None };
        match timer {
            Timer::Poll => self.poll(cx),
            Timer::Collect => self.finish_round(cx),
            Timer::Wait(op) => self.on_wait(&mut cx.serving([op], "commit wait"), op),
        }
    }

    fn on_call(&mut self, cx: &mut Cx<'_, Self>, op: OpId, call: Call) {
        *self.changed = Some(op);
        let Some(now) = self.now(cx.now()) else {
            return cx.reply_at_once(op, self.refusal());
        };
        let (stamp, commit) = match call {
            Call::Now => {
                let (earliest, latest) = now.into();
                return cx.reply_at_once(op, Reply::Now { earliest, latest });
            }
            Call::After { time } => return cx.reply_at_once(op, Reply::Certain { holds: now.after(time) }),
            Call::Before { time } => return cx.reply_at_once(op, Reply::Certain { holds: now.before(time) }),
            Call::CommitWait { stamp } => (stamp, false),
            Call::Commit => (now.latest(), true),
        };
        self.waits.insert(op, Wait { stamp, commit });
        self.wait(cx, op, stamp, now);
    }

    fn status(&self, (): &()) -> Status {
        let kind = match self.config.kind {
            Kind::Gps => "gps",
            Kind::Atomic => "atomic",
            Kind::Daemon => "daemon",
        };
        let mut facts: Status = vec![("kind", kind.into()), ("evicted", self.evicted.into())];
        if let Some(known) = self.known {
            let base = i64::try_from(known.ahead.epsilon()).unwrap_or(i64::MAX);
            facts.extend([("base_ns", base.into()), ("synchronized_at_ns", known.at.into())]);
        }
        let count = |it: usize| (it as i64).into();
        facts.extend([("liars", count(self.liars.len())), ("waits", count(self.waits.len()))]);
        facts
    }

    fn trace_state(&self, _: &Self::Disk, recorder: &mut StateRecorder<'_>) {
        let Some(known) = self.known.filter(|_| !self.evicted) else {
            return recorder.record_bounded_clock(0, [0, -1, 0]);
        };
        let signed = |time: Time| i64::try_from(time).unwrap_or(i64::MAX);
        let growth = self.config.drift(0, 1_000_000_000);
        let bound = [known.at, signed(known.ahead.epsilon()), signed(growth)];
        recorder.record_bounded_clock(middle(known.ahead), bound);
    }

    fn time(&self, reading: Reading) -> TimeEstimate {
        match self.now(reading) {
            Some(now) => TimeEstimate { time: middle(now), within: Some(now.epsilon()) },
            None => TimeEstimate { time: reading, within: None },
        }
    }

    /// Turns a workload request into a commit. Only daemons take part in workloads; masters return `None`.
    fn compose(&self, request: &Request) -> Option<Call> {
        (self.config.kind == Kind::Daemon && !request.kind.needs_store()).then_some(Call::Commit)
    }

    fn outcome(reply: &Reply) -> Outcome {
        match reply {
            Reply::Refused { .. } => Outcome::Fail,
            Reply::Now { .. } | Reply::Certain { .. } | Reply::Waited { .. } => Outcome::Ok,
        }
    }
}

impl Node {
    /// Creates a node that has not started yet.
    pub fn new(config: Config) -> Self {
        Self { config: config.into(), ..Self::default() }
    }

    /// Returns `TT.now()` for a hardware reading, or `None` if the node is not synchronized yet or has been
    /// evicted.
    pub fn now(&self, reading: Reading) -> Option<Interval> {
        let ahead = self.known.filter(|_| !self.evicted)?.age(reading, &self.config);
        let (earliest, latest) = (ahead.earliest(), ahead.latest());
        Interval::new(reading.saturating_add(earliest), reading.saturating_add(latest)).ok()
    }

    /// Returns `true` if the node has found its own clock to be faulty.
    pub fn is_evicted(&self) -> bool {
        self.evicted
    }

    /// Returns the masters that contradicted the majority in the last poll.
    pub fn liars(&self) -> &[NodeId] {
        &self.liars
    }

    fn refusal(&self) -> Reply {
        let reason = if self.evicted { "its clock is wrong" } else { "not synchronized yet" };
        Reply::Refused { reason: reason.into() }
    }

    fn poll(&mut self, cx: &mut Cx<'_, Self>) {
        if self.config.sources.is_empty() {
            return;
        }
        let sent = cx.now();
        (self.asked, self.answers) = (Some(sent), BTreeMap::new());
        for source in &self.config.sources {
            cx.send(*source, Msg::Ask { sent });
        }
        cx.arm(Timer::Poll, self.config.poll);
        cx.arm(Timer::Collect, self.config.patience);
    }

    /// Records a master's response. The master's clock showed `time` at some moment during the round trip.
    fn on_response(
        &mut self,
        cx: &mut Cx<'_, Self>,
        from: NodeId,
        sent: Reading,
        time: Reading,
        epsilon: Time,
    ) {
        let now = cx.now();
        let Ok(trip) = Time::try_from(i128::from(now) - i128::from(sent)) else { return }; // the clock was set back
        let max_age = match self.config.breaks(Mutant::NoDelay) {
            true => 0,
            false => trip.saturating_add(self.config.drift(sent, now)),
        };
        let ahead = time.saturating_sub(now);
        let (earliest, latest) = (
            ahead.saturating_sub_unsigned(epsilon),
            ahead.saturating_add_unsigned(max_age).saturating_add_unsigned(epsilon),
        );
        let Ok(ahead) = Interval::new(earliest, latest) else { return };
        if self.config.sources.contains(&from) {
            self.answers.insert(from, OffsetBounds { ahead, at: now });
        }
        if self.answers.len() == self.config.sources.len() {
            self.finish_round(cx);
        }
    }

    /// Ends a poll: adopts the interval on which a majority of the responses agrees, or evicts this node if
    /// its clock contradicts that interval.
    fn finish_round(&mut self, cx: &mut Cx<'_, Self>) {
        if self.asked.take().is_none() {
            return; // the poll has already ended
        }
        cx.disarm(Timer::Collect);
        let now = cx.now();
        let answers: Vec<(NodeId, Interval)> = std::mem::take(&mut self.answers)
            .into_iter()
            .map(|(id, it)| (id, it.age(now, &self.config)))
            .collect();
        let intervals: Vec<Interval> = answers.iter().map(|(_, it)| *it).collect();
        let found = match self.config.breaks(Mutant::BelieveAll) {
            true => intervals.first().copied(),
            false => marzullo(&intervals, intervals.len().saturating_sub(1) / 2),
        };
        let Some(found) = found else {
            return cx.note("no majority", intervals.len() as u64);
        };
        self.liars =
            answers.iter().filter(|(_, it)| it.intersection(&found).is_none()).map(|(id, _)| *id).collect();
        for liar in &self.liars {
            cx.note("liar", liar.0.into());
        }
        if self.known.is_some_and(|it| it.age(now, &self.config).intersection(&found).is_none()) {
            cx.note("wrong clock", 0);
            self.evicted = true;
            return self.fail_waits(cx);
        }
        if self.config.kind != Kind::Gps {
            self.known = Some(OffsetBounds { ahead: found, at: now });
        }
    }

    /// Arms the timer for when `stamp` will have definitely passed, assuming that the clock is not
    /// synchronized meanwhile.
    fn wait(&mut self, cx: &mut Cx<'_, Self>, op: OpId, stamp: Reading, now: Interval) {
        let needed = (i128::from(stamp) - i128::from(now.earliest()) + 1).max(0) as u128;
        // The uncertainty grows with the drift bound, so `earliest` advances more slowly than the hardware
        // clock.
        let drift = if self.config.kind == Kind::Gps { 0 } else { self.config.drift_ppb };
        let rate = 1_000_000_000_u128.saturating_sub(drift.into()).max(1);
        let needed = Time::try_from((needed * 1_000_000_000).div_ceil(rate)).unwrap_or(Time::MAX);
        let needed = match self.config.mutant {
            Some(Mutant::HalfWait) => needed / 2,
            Some(Mutant::NoWait) => 0,
            _ => needed,
        };
        cx.arm(Timer::Wait(op), Span::exactly(needed));
    }

    fn on_wait(&mut self, cx: &mut Cx<'_, Self>, op: OpId) {
        let Some(Wait { stamp, .. }) = self.waits.get(&op).copied() else { return }; // fired manually
        let Some(now) = self.now(cx.now()) else { return };
        let skips_wait = self.config.breaks(Mutant::HalfWait) || self.config.breaks(Mutant::NoWait);
        if now.after(stamp) || skips_wait {
            self.waits.remove(&op);
            return cx.reply(op, Reply::Waited { stamp });
        }
        self.wait(cx, op, stamp, now);
    }

    /// Fails all waiting calls, because an evicted node can never confirm that a time has passed.
    fn fail_waits(&mut self, cx: &mut Cx<'_, Self>) {
        for op in std::mem::take(&mut self.waits).into_keys() {
            cx.disarm(Timer::Wait(op));
            cx.serving([op], "commit wait").reply(op, self.refusal());
        }
    }
}

/// Returns the midpoint of an interval, rounded down.
fn middle(of: Interval) -> Reading {
    of.earliest().wrapping_add_unsigned(of.commit_wait() / 2)
}
