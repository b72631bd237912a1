//! The balancer: assigns tries to servers, and passes their results back.
mod audit;
mod backlog;
mod cancel;
mod custom;
mod health;
mod held;
mod policy;
mod pool;
mod proxy;
mod redispatch;
pub(crate) mod routing;

use std::sync::Arc;

pub(super) use audit::AUDITS_TO_FAIL;
use audit::Audit;
use cancel::Copies;
use distlab_components::store::custom::Custom;
use distlab_data::{Deserialize, Serialize};
use distlab_hashing::ring::{HashRing, Scheme};
use distlab_sim::joining::Milestone;
use distlab_sim::{Ghost, NodeId, OpId, Reading, SortedMap, SortedSet, Span, Status, Time, Value, WorkName};
use held::{Delay, HeldTries};
pub(super) use policy::below;
pub(super) use pool::full_weight;
use pool::{Backend, Trial};
use proxy::Proxy;
pub(super) use proxy::ProxyConfig;
use redispatch::Redispatched;
use smallvec::SmallVec;

use super::chooser::Chooser;
use super::config::{BalancerConfig, Mutant, Policy};
use super::demand::Details;
use super::disk::record;
use super::indexed::Held;
use super::message::{Connection, Forward, OF_PROBE, Request};
use super::queue::{Codel, Queue};
use super::seen::Seen;
use super::server::ForwardId;
use super::stages::{self, Stage};
use super::{Context, Failure, Msg, Reply, Timer, count};

/// The kind of name under which a forward, or a pending try of a proxy, is parked with its id.
const CONNECTION: &str = "connection";

/// A few servers, by their indices in `Balancer::backends`.
type Servers = SmallVec<[u32; 4]>;

/// A placement, and the index among the backends of each of its servers.
type Placing = (Scheme, Vec<u32>);

/// The state of a balancer.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Balancer {
    #[serde(with = "distlab_data::shared")]
    pub(super) config: Arc<BalancerConfig>,
    /// The servers, including the drained ones.
    #[serde(default)]
    backends: Vec<Backend>,
    /// The index of each server in `backends`.
    #[serde(default)]
    indices: SortedMap<NodeId, u32>,
    /// Number of servers whose weight is not 0.
    #[serde(default)]
    members: u32,
    /// Number of those that are healthy and not ejected. Only a balancer with a `backlog` relies on it.
    #[serde(default)]
    available: u32,
    #[serde(default)]
    chooser: Chooser,
    /// The user's policy or placement, with its current state.
    #[serde(default)]
    custom: Option<Custom>,
    /// The hash ring, which is built from `backends` when it is needed.
    #[serde(skip)]
    ring: Ghost<Option<Arc<HashRing>>>,
    /// The configured placement for the available servers, and their indices. It is built when it is needed.
    #[serde(skip)]
    placement: Ghost<Option<Arc<Placing>>>,
    /// The state for each incarnation of each client.
    #[serde(default)]
    clients: SortedMap<(NodeId, u32), Peer>,
    /// The tries that wait for a server with room.
    #[serde(default)]
    waiting: Queue<Unassigned>,
    #[serde(default)]
    codel: Codel,
    /// The tries that the user's policy has delayed.
    #[serde(default)]
    held: HeldTries,
    /// The forwards of each request, if they may be cancelled.
    #[serde(default)]
    copies: SortedMap<OpId, Copies>,
    /// Number of forwards sent, and the id of the next.
    #[serde(default)]
    forwards: u64,
    /// Number of forwards that are outstanding.
    #[serde(default)]
    outstanding: usize,
    /// The number of the current round of health checks.
    #[serde(default)]
    round: u64,
    /// If health checks have a timeout: the time on the monotonic clock at which each server's next one is due, or
    /// its current one fails.
    #[serde(default)]
    probes: SortedSet<(Reading, u32)>,
    #[serde(default)]
    audit: Audit,
    #[serde(default)]
    proxy: Proxy,
    /// The request and the number of the try that was accepted in the last step. Read by the invariant monitor.
    #[serde(default)]
    pub(super) accepted: Option<(OpId, u32)>,
}

/// The state for one incarnation of a client.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Peer {
    seen: Seen,
    /// The servers that each request has been forwarded to, while the client may send another try.
    tried: SortedMap<OpId, Servers>,
}

/// Identifies a try.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct TryId {
    client: NodeId,
    op: OpId,
    attempt: u32,
}

/// A try that still needs servers.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Unassigned {
    id: TryId,
    /// The incarnation of the client.
    incarnation: u32,
    key: Option<Arc<str>>,
    details: Option<Arc<Details>>,
    /// Number of servers that it still needs.
    missing: u32,
    /// The servers that have answered the request, or have been assigned this try.
    taken: Servers,
    /// The end of the client's timeout on the balancer's clock, if that is needed.
    #[serde(default)]
    deadline: Option<Reading>,
    #[serde(default)]
    priority: i32,
    /// The reading of the balancer's monotonic clock at the arrival, if CoDel needs it.
    #[serde(default)]
    queued: Option<Reading>,
    arrived: Ghost<Time>,
    #[serde(default)]
    redispatched: Option<Box<Redispatched>>,
    /// The delay that the user's policy has just given it.
    #[serde(default)]
    delay: Option<Box<Delay>>,
    /// Number of times that it has been delayed.
    #[serde(default)]
    delays: u32,
}

impl TryId {
    /// Returns its name in the trace while it is in the queue.
    fn name(self) -> impl WorkName {
        ("try", self)
    }

    /// Returns the id by which the queue finds a try. It has the form of a forward's, which servers use.
    fn in_queue(op: OpId, attempt: u32) -> ForwardId {
        ForwardId { balancer: NodeId(0), incarnation: attempt, id: op.0 }
    }
}

impl Held for Unassigned {
    fn priority(&self) -> i32 {
        self.priority
    }

    fn forward(&self) -> Option<ForwardId> {
        Some(TryId::in_queue(self.id.op, self.id.attempt))
    }
}

/// A forward whose result has not arrived.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Outstanding {
    id: TryId,
    /// The reading of the balancer's clock when it was sent, if the policy uses latencies.
    sent: Option<Reading>,
    /// Whether its client has given up. If the balancer has a queue, it then still occupies a worker.
    timed_out: bool,
    /// Whether it was cancelled, so that its result says nothing about its server.
    #[serde(default)]
    is_cancelled: bool,
    /// Whether its timer is the client's deadline, at which the balancer abandons it.
    #[serde(default)]
    ends_with_client: bool,
    /// The try, if the balancer redispatches.
    #[serde(default)]
    original: Option<Box<Unassigned>>,
}

impl Outstanding {
    /// Returns the kind of the time that its try has waited, if no result comes.
    fn reason_if_unanswered(&self) -> &'static str {
        if self.original.is_some() { "retry" } else { "timeout" }
    }
}

impl Balancer {
    pub(super) fn on_start(&mut self, cx: &mut Context<'_>) {
        if let Policy::Custom(custom) = &self.config.policy {
            self.custom = Some(custom.clone());
        }
        self.load_pool(cx);
        if self.config.random_start {
            for _ in 0..cx.choose(self.members.max(1)) {
                self.chooser.next(&mut |_| 0);
            }
        }
        self.record_size(cx);
        cx.report_queue(0, 0, 0);
        self.start_health_checks(cx);
        self.start_proxy_clock(cx);
    }

    pub(super) fn on_call(&mut self, cx: &mut Context<'_>, op: OpId) {
        self.accepted = None;
        cx.reply(op, Reply::Unsupported);
    }

    pub(super) fn on_message(&mut self, cx: &mut Context<'_>, from: NodeId, msg: Msg) {
        self.accepted = None;
        match msg {
            Msg::Request(request) => self.on_request(cx, from, request),
            Msg::Configure { op, member } => self.on_configure(cx, from, op, member),
            Msg::Audit { incarnation, oldest, below } => {
                self.on_client_audit(cx, from, incarnation, oldest, below)
            }
            msg => self.on_server_message(cx, from, msg),
        }
        self.assign_waiting(cx);
    }

    /// Returns the index of a server. The initial ones have consecutive ids, and need no search.
    fn index_of(&self, node: NodeId) -> Option<u32> {
        let likely = node.0.wrapping_sub(self.backends.first()?.member.node.0);
        let is_there = self.backends.get(likely as usize).is_some_and(|backend| backend.member.node == node);
        if is_there { Some(likely) } else { self.indices.get(&node).copied() }
    }

    fn on_server_message(&mut self, cx: &mut Context<'_>, from: NodeId, msg: Msg) {
        let Some(server) = self.index_of(from) else { return self.on_broken_connection(cx, from, &msg) };
        match msg {
            Msg::Finished { incarnation: OF_PROBE, id, .. } => self.on_probe_response(cx, server, id, false),
            Msg::Finished { incarnation, id, failure, body } if incarnation == cx.boots() => {
                self.finish(cx, server, id, failure, body);
            }
            Msg::Feedback(feedback) if feedback.incarnation == cx.boots() => {
                self.on_feedback(cx, server, *feedback)
            }
            Msg::Started(Connection { incarnation, id, op }) if incarnation == cx.boots() => {
                self.on_started(cx, op, server, id);
            }
            Msg::Holding { incarnation, below, ids } if incarnation == cx.boots() => {
                self.on_holding(server, below, &ids);
            }
            Msg::Report(length) => {
                self.backends[server as usize].reported = Some(length);
                self.rate(server);
            }
            Msg::ProbeConnected(round) => self.on_probe_connected(cx, server, round),
            Msg::Connected(Connection { incarnation, id, .. }) if incarnation == cx.boots() => {
                self.on_connected(cx, server, id);
            }
            Msg::Alive(round) => self.on_probe_response(cx, server, round, true),
            _ => {}
        }
    }

    pub(super) fn on_timer(&mut self, cx: &mut Context<'_>, timer: Timer) {
        self.accepted = None;
        let is_known = |server: u32| (server as usize) < self.backends.len();
        match timer {
            Timer::Expire(id, server) if is_known(server) => self.on_expire(cx, server, id),
            Timer::Readmit(server) if is_known(server) => self.on_readmit(cx, server),
            Timer::Warm(server) if is_known(server) => self.on_warm(cx, server),
            Timer::Again(OpId(id)) => self.on_pending_timer(cx, id),
            Timer::Probe => self.check_health(cx),
            Timer::Audit => self.on_audit(cx),
            Timer::Resume(queue) => self.on_resume(cx, queue),
            Timer::Timeout(op, attempt) => self.on_queue_timeout(cx, op, attempt),
            _ => {}
        }
        self.assign_waiting(cx);
    }

    pub(super) fn status(&self) -> Status {
        vec![
            ("role", "balancer".into()),
            ("outstanding", count(self.outstanding + self.proxy.connecting())),
            ("waiting", count(self.waiting.len() + self.held.count + self.proxy.waiting())),
            ("available", count(self.available())),
        ]
    }

    pub(super) fn calls_out(&self) -> bool {
        matches!(self.config.policy, Policy::Custom(_)) || self.config.custom_placement.is_some()
    }

    /// Returns the request of the forward or the connection with this id, to this server.
    pub(super) fn request_of(&self, server: NodeId, id: u64) -> Option<OpId> {
        let forward = self.backends[self.index_of(server)? as usize].forwards.get(&id);
        forward.map(|forward| forward.id.op).or_else(|| self.proxy.request_of(id))
    }

    /// Logs a milestone of a try.
    #[inline(always)]
    fn log(&self, cx: &mut Context<'_>, stage: Stage, id: TryId) {
        stages::log(cx, self.config.is_joined, |_| stage.of_try(id.op, id.attempt));
    }

    /// Logs a milestone of a try's forward or connection `id`, to a server.
    #[inline(always)]
    fn log_forward(&self, cx: &mut Context<'_>, stage: Stage, of: TryId, server: u32, id: u64) {
        stages::log(cx, self.config.is_joined, |cx| Milestone {
            node: Some(self.backends[server as usize].member.node),
            name: ForwardId { balancer: cx.id, incarnation: cx.boots(), id }.number(),
            ..stage.of_try(of.op, of.attempt)
        });
    }

    fn on_request(&mut self, cx: &mut Context<'_>, client: NodeId, request: Request) {
        let Request { op, attempt, key, details, window, incarnation, sequence } = request;
        let peer = self.clients.entry((client, incarnation)).or_default();
        if !peer.seen.insert(sequence) && self.config.mutant != Some(Mutant::ForwardDuplicates) {
            return;
        }
        self.accepted = Some((op, attempt));
        if window > 0 && self.config.proxy.is_none() {
            while peer.tried.pop_first_if(|it| it.0.saturating_add(window.into()) <= op.0).is_some() {}
            peer.tried.entry(op).or_default();
        }
        if attempt <= self.config.tied_tries && self.has_started(op) {
            return respond(cx, TryId { client, op, attempt }, None, Some(Failure::Cancelled), Value::Null);
        }
        let &Details { priority, time_left, ref answered, .. } = Details::of(&details);
        let new = Unassigned {
            id: TryId { client, op, attempt },
            incarnation,
            missing: self.config.fanout.saturating_sub(answered.len() as u32).max(1),
            taken: answered.iter().filter_map(|it| self.indices.get(it).copied()).collect(),
            deadline: self.deadline(cx, time_left),
            priority,
            queued: self.config.shedding.stamp(cx),
            arrived: cx.instant().time(),
            redispatched: None,
            delay: None,
            delays: 0,
            key,
            details,
        };
        if self.config.proxy.is_some() { self.route(cx, new) } else { self.dispatch(cx, new) }
    }

    /// Returns the end of a try's timeout on the balancer's clock, if it may wait here or be redispatched.
    fn deadline(&self, cx: &Context<'_>, time_left: Option<Time>) -> Option<Reading> {
        let config = &*self.config;
        let timeout = match (time_left, config.timeout) {
            (Some(left), timeout) => left.min(timeout.unwrap_or(left)),
            (None, timeout) => timeout.filter(|_| {
                config.redispatch.is_some()
                    || matches!(config.policy, Policy::Custom(_))
                    || config.queue().is_some_and(|queue| queue.drop_expired.is_some())
            })?,
        };
        Some(cx.now().saturating_add_unsigned(timeout))
    }

    /// Forwards a try to distinct servers, and avoids those that the request has tried if there are enough others.
    /// Returns `false` if it still needs servers, and is not held. Only a try that can wait is assigned in part.
    fn assign(&mut self, cx: &mut Context<'_>, it: &mut Unassigned) -> bool {
        let (peer, op, before) = ((it.id.client, it.incarnation), it.id.op, it.taken.len());
        self.exclude(&it.taken, true);
        let tried = self.clients.get(&peer).and_then(|peer| peer.tried.get(&op)).cloned();
        if let Some(earlier) = &it.redispatched {
            earlier.servers.iter().rev().for_each(|server| self.avoid(*server, it.missing));
        }
        if let Some(tried) = &tried {
            tried.iter().for_each(|server| self.avoid(*server, it.missing));
        }
        let is_queue = self.config.has_queue();
        while it.missing > 0 && (is_queue || self.chooser.len() >= it.missing as usize) {
            let Some(server) = self.choose(cx, it) else { break };
            self.forward(cx, server, it);
            it.missing -= 1;
            it.taken.push(server);
            self.exclude(&[server], it.missing + self.config.spares > 0);
        }
        if it.missing == 0 && self.config.spares > 0 {
            self.assign_spares(cx, it);
        }
        self.exclude(&it.taken, false);
        if let Some(earlier) = &it.redispatched {
            self.exclude(&earlier.servers, false);
        }
        if let Some(tried) = tried {
            self.exclude(&tried, false);
            if let Some(known) = self.clients.get_mut(&peer).and_then(|peer| peer.tried.get_mut(&op)) {
                known.extend(it.taken[before..].iter().copied().filter(|it| !tried.contains(it)));
            }
        }
        it.missing == 0 || self.hold_if_delayed(cx, it)
    }

    /// Excludes a server from a try that needs `missing` servers, if there are enough others.
    fn avoid(&mut self, server: u32, missing: u32) {
        if self.chooser.len() > (missing + self.config.spares) as usize {
            self.exclude(&[server], true);
        }
    }

    /// Forwards a try to its spare servers. The client awaits a response for each, so those that are missing fail.
    fn assign_spares(&mut self, cx: &mut Context<'_>, it: &mut Unassigned) {
        let mut missing = self.config.spares as usize;
        while missing > 0
            && self.chooser.len() > 0
            && let Some(server) = self.choose(cx, it)
        {
            self.forward(cx, server, it);
            it.taken.push(server);
            self.exclude(&[server], true);
            missing -= 1;
        }
        it.delay = None; // the request does not wait for a spare
        let others = (0..).zip(&self.backends).filter(|(server, _)| !it.taken.contains(server));
        for (_, backend) in others.take(missing) {
            respond(cx, it.id, Some(backend.member.node), Some(Failure::NoServer), Value::Null);
        }
    }

    fn forward(&mut self, cx: &mut Context<'_>, server: u32, it: &Unassigned) {
        let (id, op, own_timeout) = (self.forwards, it.id.op, self.config.own_timeout());
        let sent = self.decay().map(|_| cx.now());
        let rest = it.deadline.map(|at| Time::try_from(at.saturating_sub(cx.now())).unwrap_or(0));
        let left = rest.or(self.config.timeout).unwrap_or(Time::MAX).min(own_timeout.unwrap_or(Time::MAX));
        let original = self.config.redispatch.as_ref().map(|_| Box::new(it.clone()));
        let abort = rest.filter(|rest| self.config.aborts_on_close() && *rest == left);
        let backend = &mut self.backends[server as usize];
        let (node, sequence, ends_with_client) = (backend.member.node, backend.sent, abort.is_some());
        backend.sent = sequence.wrapping_add(1);
        let outstanding = Outstanding {
            id: it.id,
            sent,
            timed_out: false,
            is_cancelled: false,
            ends_with_client,
            original,
        };
        backend.forwards.insert(id, outstanding);
        if backend.trial == Trial::Due {
            self.start_trial(cx, server, id);
        }
        if self.config.cancels {
            self.copies.entry(op).or_default().outstanding.push((server, id));
        }
        self.forwards += 1;
        self.outstanding += 1;
        self.rate(server);

        let details = match (&it.details, self.config.sends_time_left && left < Time::MAX) {
            (None, false) => None,
            (details, is_sent) => Details::for_message(details.clone(), is_sent.then_some(left), Vec::new()),
        };
        let forward = Forward { id, op, key: it.key.clone(), details, incarnation: cx.boots(), sequence };
        cx.park((CONNECTION, id));
        self.log_forward(cx, Stage::Forwarded, it.id, server, id);
        cx.send_at_once(node, Msg::Forward(forward));
        // A proxy keeps the connection of a client that has left, unless it aborts.
        let client_timeout = if self.config.proxy.is_some() { None } else { self.config.timeout };
        if let Some(timeout) = abort.or(own_timeout).or(client_timeout) {
            cx.arm(Timer::Expire(id, server), Span::exactly(timeout));
        }
        self.start_audits(cx);
        let now = cx.instant();
        let row = [*now.input(), op.0, now.time().saturating_sub(*it.arrived), node.0.into()];
        let timed = [*now.time(), it.id.attempt.into(), op.0, node.0.into()];
        record(cx, |stats| {
            stats.assigned.push(row);
            stats.forwarded.push(timed);
        });
    }

    /// Ends a forward, and passes its result to the client.
    fn finish(&mut self, cx: &mut Context<'_>, server: u32, id: u64, failure: Option<Failure>, body: Value) {
        if self.config.proxy.is_some() {
            return self.finish_as_proxy(cx, server, id, failure, body);
        }
        let Some(mut forward) = self.release(server, id) else { return };
        forward.is_cancelled |= failure == Some(Failure::Cancelled);
        self.log_forward(cx, Stage::Finished, forward.id, server, id);
        if !forward.timed_out {
            if self.config.timeout.or(self.config.own_timeout()).is_some() || forward.ends_with_client {
                cx.disarm(Timer::Expire(id, server));
            }
            let counted = failure.filter(|failure| self.is_held_against_server(*failure));
            if self.backends[server as usize].trial == Trial::Sent(id) {
                self.end_trial(cx, server, counted.is_none() || forward.is_cancelled);
            }
            if !forward.is_cancelled {
                self.observe(cx, server, forward.sent, counted);
                if let Some(failure) = failure {
                    self.report_failure(cx, server, forward.sent, failure);
                }
            }
        }
        if let (Some(failure), Some(original)) = (failure, forward.original) {
            return self.on_failure(cx, *original, server, failure, forward.is_cancelled);
        }
        let node = self.backends[server as usize].member.node;
        respond(cx, forward.id, Some(node), failure.map(Failure::passed_on), body);
        if failure.is_none() {
            self.cancel_others(cx, forward.id.op, server);
        }
    }

    fn is_held_against_server(&self, failure: Failure) -> bool {
        match failure {
            Failure::Rejected => false,
            Failure::Error | Failure::Expired | Failure::UnknownOutcome => {
                !self.config.ejection.is_some_and(|rule| rule.ignores_errors)
            }
            _ => true,
        }
    }

    /// Counts the timeout of a forward against its server. If it is the client's, that has a timer of its own.
    fn on_expire(&mut self, cx: &mut Context<'_>, server: u32, id: u64) {
        let Some(forward) = self.backends[server as usize].forwards.get_mut(&id) else { return };
        let cx = &mut cx.serving([(CONNECTION, id)], forward.reason_if_unanswered());
        forward.is_cancelled |= forward.ends_with_client;
        if forward.ends_with_client || self.config.own_timeout().is_some() {
            let of = forward.id;
            self.log_forward(cx, Stage::Expired, of, server, id);
            return self.finish(cx, server, id, Some(Failure::Timeout), Value::Null);
        }
        forward.timed_out = true;
        let sent = forward.sent;
        if !self.config.has_queue() {
            self.release(server, id);
        }
        self.observe(cx, server, sent, Some(Failure::Timeout));
        self.report_failure(cx, server, sent, Failure::Timeout);
    }

    /// Stops counting a forward as outstanding.
    fn release(&mut self, server: u32, id: u64) -> Option<Outstanding> {
        let forward = self.backends[server as usize].forwards.remove(&id)?;
        self.outstanding -= 1;
        self.forget_copy(forward.id.op, id);
        self.rate(server);
        Some(forward)
    }

    /// Updates a server's latency and its count of failures with the result of a forward.
    fn observe(
        &mut self,
        cx: &mut Context<'_>,
        server: u32,
        sent: Option<Reading>,
        failure: Option<Failure>,
    ) {
        if let (Some(sent), Some(decay)) = (sent, self.decay()) {
            let latency = Time::try_from(cx.now().saturating_sub(sent)).unwrap_or(0);
            self.backends[server as usize].latency.observe(cx.now(), latency, decay);
        }
        self.count_for_ejection(cx, server, failure.is_some());
    }
}

fn respond(cx: &mut Context<'_>, id: TryId, server: Option<NodeId>, failure: Option<Failure>, body: Value) {
    // Failures are rare, so a pool on its own may find out from its context that it has no log.
    stages::log(cx, failure.is_some(), |_| Stage::Refused.of_response(id.op, id.attempt, server));
    cx.send_at_once(id.client, Msg::Response { op: id.op, attempt: id.attempt, server, failure, body });
}
