//! Decides which servers are available, and with what weight: changes of the pool, outlier ejection and slow start.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, OpId, Reading, SortedMap, Span, Time};

use super::super::chooser::{Chooser, Rating};
use super::super::config::{Ejection, Member};
use super::policy::PeakLatency;
use super::proxy::Upstream;
use super::{Balancer, Context, Msg, Outstanding, Timer, record};

/// The number of steps of slow start, and the warmth of a server that has its full weight.
const WARM: u32 = 10;

/// The largest weight. Larger ones count as this.
const MAX_WEIGHT: u32 = 1_000_000;

/// The default of the longest ejection, in multiples of the first.
const MAX_EJECTIONS: u64 = 10;

/// The state of a server whose ejection ends with a trial.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) enum Trial {
    #[default]
    None,
    /// Its next forward is the trial.
    Due,
    /// The forward with this id is the trial.
    Sent(u64),
}

/// A balancer's knowledge of one server.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) struct Backend {
    pub member: Member,
    /// The outstanding forwards, by id.
    pub forwards: SortedMap<u64, Outstanding>,
    /// Number of forwards sent.
    pub sent: u32,
    /// The outstanding forwards that the server did not hold at the last audit.
    pub missing: Vec<u64>,
    /// The last reported queue length.
    pub reported: Option<u32>,
    pub latency: PeakLatency,
    pub healthy: bool,
    /// Whether the latest probe is unanswered.
    pub probing: bool,
    /// If health checks have a timeout: the round of the latest probe, and the time in [`Balancer::probes`].
    #[serde(default)]
    pub probe: Option<(u64, Reading)>,
    /// Number of consecutive probes whose result contradicts `healthy`.
    pub streak: u32,
    pub ejected: bool,
    #[serde(default)]
    pub trial: Trial,
    /// Number of consecutive failed forwards.
    failures: u32,
    /// Number of recent ejections. It falls by one for each base duration without an ejection.
    ejections: u32,
    /// The server's share of its weight, in tenths.
    warmth: u32,
    #[serde(default)]
    pub upstream: Upstream,
}

impl Backend {
    fn new(member: Member) -> Self {
        Self {
            member,
            forwards: SortedMap::new(),
            sent: 0,
            missing: Vec::new(),
            reported: None,
            latency: PeakLatency::default(),
            healthy: true,
            probing: false,
            probe: None,
            streak: 0,
            ejected: false,
            trial: Trial::None,
            failures: 0,
            ejections: 0,
            warmth: WARM,
            upstream: Upstream::default(),
        }
    }

    pub fn is_available(&self) -> bool {
        self.member.weight > 0 && self.healthy && !self.ejected
    }

    /// Returns `true` if its health check of this round, which has a timeout, is unanswered.
    pub fn awaits_probe(&self, round: u64) -> bool {
        self.probing && self.probe.is_some_and(|(latest, _)| latest == round)
    }
}

impl Balancer {
    /// Returns the number of servers that are healthy, and neither ejected nor drained.
    pub(super) fn available(&self) -> usize {
        self.backends.iter().filter(|it| it.is_available()).count()
    }

    /// Updates `available` and a proxy's queues, and logs the size of the pool.
    pub(super) fn record_size(&mut self, cx: &mut Context<'_>) {
        self.available = self.available() as u32;
        let (time, unhealthy) = (*cx.instant().time(), self.unhealthy());
        let row =
            [time, self.members.into(), unhealthy.into(), (self.members - unhealthy - self.available).into()];
        record(cx, |stats| stats.sizes.push(row));
        self.redistribute(cx);
    }

    /// Returns the number of servers that are unhealthy and not drained.
    pub(super) fn unhealthy(&self) -> u32 {
        self.backends.iter().filter(|backend| backend.member.weight > 0 && !backend.healthy).count() as u32
    }

    /// Returns `true` if a further server may be removed, beside `removed` others and within `share` thousandths.
    pub(super) fn may_remove(&self, removed: u32, share: u32, even_last: bool) -> bool {
        let limit = (u64::from(self.members) * u64::from(share) / 1_000).max(1);
        u64::from(removed) < limit && (even_last || self.available() > self.config.fanout as usize)
    }

    /// Tells the chooser a server's current weight and load.
    pub(super) fn rate(&mut self, server: u32) {
        let it = &self.backends[server as usize];
        let outstanding = it.forwards.len() as u32;
        let is_busy = self
            .config
            .queue()
            .is_some_and(|queue| outstanding >= queue.connections.unwrap_or(it.member.workers));
        let weight =
            if it.is_available() && !is_busy { it.member.weight.min(MAX_WEIGHT) * it.warmth } else { 0 };
        let load = if self.config.reports { it.reported.unwrap_or(0) } else { outstanding };
        if self.placement.is_some() && (weight > 0) != (self.chooser.rating(server).weight > 0) {
            *self.placement = None;
        }
        self.chooser.set(server, Rating { weight, load, ..self.chooser.rating(server) });
    }

    /// Excludes servers from the try that is being assigned, or ends their exclusion.
    pub(super) fn exclude(&mut self, servers: &[u32], excluded: bool) {
        for &server in servers {
            let rating = self.chooser.rating(server);
            if rating.excluded != excluded {
                self.chooser.set(server, Rating { excluded, ..rating });
            }
        }
    }

    /// Builds the pool from the configuration and the changes on the disk.
    pub(super) fn load_pool(&mut self, cx: &Context<'_>) {
        let config = self.config.clone();
        for member in config.servers.iter().chain(cx.disk().changes.values().map(|(_, member)| member)) {
            self.set_member(member.clone());
        }
        self.rebuild();
    }

    /// Adds a server or replaces its description. Returns its index and its former weight.
    pub(super) fn set_member(&mut self, member: Member) -> (u32, u32) {
        let server = *self.indices.entry(member.node).or_insert(self.backends.len() as u32);
        let Some(backend) = self.backends.get_mut(server as usize) else {
            self.backends.push(Backend::new(member));
            return (server, 0);
        };
        (server, std::mem::replace(&mut backend.member, member).weight)
    }

    /// Recomputes everything that depends on the list of servers.
    pub(super) fn rebuild(&mut self) {
        self.members = self.backends.iter().filter(|it| it.member.weight > 0).count() as u32;
        self.chooser = Chooser::new(&self.config.policy, self.backends.len());
        (*self.ring, *self.placement) = (None, None);
        (0..self.backends.len() as u32).for_each(|server| self.rate(server));
    }

    pub(super) fn on_configure(&mut self, cx: &mut Context<'_>, from: NodeId, op: OpId, member: Member) {
        let (node, weight) = (member.node, member.weight);
        if cx.disk().changes.get(&node).is_none_or(|(latest, _)| *latest < op) {
            cx.write((node, Some((op, member.clone()))));
            let (server, before) = self.set_member(member);
            self.rebuild();
            if before == 0 && weight > 0 {
                self.admit(cx, server, "server added");
            } else if before > 0 && weight == 0 {
                cx.note("server drained", node.0.into());
                self.record_size(cx);
            }
            self.start_probing(cx, server);
        }
        cx.send(from, Msg::Configured(op));
    }

    /// Notes that a server has joined or returned, and begins its slow start.
    pub(super) fn admit(&mut self, cx: &mut Context<'_>, server: u32, note: &'static str) {
        let backend = &mut self.backends[server as usize];
        cx.note(note, backend.member.node.0.into());
        backend.warmth = if self.config.slow_start.is_some() { 0 } else { WARM };
        self.on_warm(cx, server);
        self.record_size(cx);
    }

    pub(super) fn on_warm(&mut self, cx: &mut Context<'_>, server: u32) {
        let backend = &mut self.backends[server as usize];
        backend.warmth = WARM.min(backend.warmth + 1);
        if let Some(duration) = self.config.slow_start.filter(|_| backend.warmth < WARM) {
            cx.serving_nothing().arm(Timer::Warm(server), Span::exactly(duration / u64::from(WARM - 1)));
        }
        self.rate(server);
    }

    /// Counts the result of a forward, and ejects its server after too many consecutive failures.
    pub(super) fn count_for_ejection(&mut self, cx: &mut Context<'_>, server: u32, failed: bool) {
        let Some(ejection) = self.config.ejection else { return };
        let backend = &mut self.backends[server as usize];
        if failed && ejection.half_open && backend.ejected {
            cx.serving_nothing()
                .arm(Timer::Readmit(server), Span::exactly(length(ejection, backend.ejections)));
        }
        backend.failures = if failed && backend.is_available() { backend.failures + 1 } else { 0 };
        if backend.failures >= ejection.failures.max(1) {
            self.eject(cx, server);
        }
    }

    /// Returns `true` if the limits allow one more ejection.
    pub(super) fn may_eject(&self, ejection: Ejection) -> bool {
        let ejected = self.backends.iter().filter(|it| it.ejected && it.member.weight > 0).count() as u32;
        self.may_remove(ejected, ejection.share, ejection.ejects_last)
    }

    /// Ejects an available server, unless too many are ejected.
    fn eject(&mut self, cx: &mut Context<'_>, server: u32) {
        let Some(ejection) = self.config.ejection else { return };
        self.backends[server as usize].failures = 0;
        if !self.may_eject(ejection) {
            return;
        }
        let most =
            u32::try_from(length(ejection, u32::MAX).div_ceil(ejection.duration.max(1))).unwrap_or(u32::MAX);
        let backend = &mut self.backends[server as usize];
        (backend.ejected, backend.ejections) = (true, most.min(backend.ejections.saturating_add(1)));
        cx.serving_nothing().arm(Timer::Readmit(server), Span::exactly(length(ejection, backend.ejections)));
        cx.note("server ejected", backend.member.node.0.into());
        self.rate(server);
        self.record_size(cx);
    }

    /// Keeps a server ejected while its trial is outstanding.
    pub(super) fn start_trial(&mut self, cx: &mut Context<'_>, server: u32, id: u64) {
        self.backends[server as usize].trial = Trial::Sent(id);
        self.eject(cx, server);
    }

    /// Readmits a server at once if it has passed its trial.
    pub(super) fn end_trial(&mut self, cx: &mut Context<'_>, server: u32, has_passed: bool) {
        if has_passed && self.backends[server as usize].ejected {
            self.on_readmit(cx, server);
        }
        self.backends[server as usize].trial = Trial::None;
    }

    pub(super) fn on_readmit(&mut self, cx: &mut Context<'_>, server: u32) {
        let Some(ejection) = self.config.ejection else { return self.close_window(cx, server) };
        let backend = &mut self.backends[server as usize];
        let was_ejected = std::mem::take(&mut backend.ejected);
        backend.ejections = backend.ejections.saturating_sub(u32::from(!was_ejected));
        if backend.ejections > 0 {
            cx.serving_nothing().arm(Timer::Readmit(server), Span::exactly(ejection.duration));
        }
        if was_ejected {
            backend.trial = if ejection.half_open { Trial::Due } else { Trial::None };
            self.admit(cx, server, "server readmitted");
        }
    }
}

/// Returns the weight that the chooser knows of an available server after its slow start.
pub(in super::super) fn full_weight(member: &Member) -> u32 {
    member.weight.min(MAX_WEIGHT) * WARM
}

/// Returns the length of a server's n-th ejection in a row.
fn length(ejection: Ejection, n: u32) -> Time {
    let longest = ejection.max_duration.unwrap_or(ejection.duration.saturating_mul(MAX_EJECTIONS));
    ejection.duration.saturating_mul(n.into()).min(longest)
}
