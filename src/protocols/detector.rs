//! Failure detectors and leases, as a component that other protocols embed.
//!
//! Follows the lecture notes, sections 2.2 ("failures are complete and detectable") and 2.4. The terms are
//! those of Chandra and Toueg, *Unreliable Failure Detectors for Reliable Distributed Systems* (1996). The
//! adaptive detector is from Hayashibara et al., *The phi Accrual Failure Detector* (2004).
//!
//! | | completeness | accuracy |
//! |---|---|---|
//! | [`Detector::Told`] | the simulator reports every crash | perfect: there are no false suspicions |
//! | [`Detector::Timeout`] | a node is suspected when its heartbeats stop | slow, paused and partitioned nodes are also suspected |
//! | [`Detector::Phi`] | the same | the same, but the timeout adapts to past heartbeat intervals |
//!
//! # Phi
//! Phi is the negative logarithm of the probability that a heartbeat is still to come, given the past
//! intervals. It reaches its threshold a fixed number of standard deviations after the mean interval, so that
//! time is known as soon as a heartbeat arrives. The detector is therefore implemented as a timeout that is
//! recomputed at each heartbeat. It needs no polling and no floating-point state.
//!
//! As in Akka, the window starts with two estimated intervals, a quarter below and above the heartbeat
//! interval. Without them, the first few intervals would often underestimate the deviation.
//!
//! Duplicated and reordered heartbeats are ignored. So is the interval that ends a suspicion, because one
//! outage would otherwise inflate the timeout. Two such intervals in a row mean that the heartbeat rate has
//! dropped. The detector then records the shorter one, and discards the older half of its window.
//!
//! # Leases
//! A watcher can acknowledge a heartbeat, and thereby guarantee not to act on a suspicion for the duration of
//! a lease. The watched node then knows, without further messages, that it has not been replaced. The holder
//! counts the lease from when it sent the heartbeat and the watcher from when it arrived, so the lease
//! expires first at the holder. The holder uses only 90 % of the duration, to allow for clock drift.
//!
//! ```text
//! watched node --Beat, periodically [beat]--> watcher [on_beat]: the node is up
//! watched node [on_heard]: holds a lease <--Heard, if leases are enabled-- watcher
//! watcher: Timer::Silence makes the node suspected; on_down marks its incarnation as crashed
//! ```
use std::collections::VecDeque;

use distlab_components::arrivals::Arrivals;
use distlab_components::configuration::Member;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, Protocol, Reading, SortedMap, SortedSet, Span, Time};

/// Maximum number of unacknowledged heartbeats that are remembered. Older ones would no longer grant a lease.
const MAX_UNACKED_BEATS: usize = 16;

/// With the phi detector, the bits of a heartbeat number from this position up hold the sender's incarnation,
/// so that numbers do not repeat after a restart.
const INCARNATION_SHIFT: u32 = 32;

/// The kind of failure detector.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Detector {
    /// A perfect detector: the simulator reports each crash after a delay.
    Told {
        /// Delay from the crash to its detection.
        after: Time,
    },
    /// Heartbeats with a fixed timeout.
    Timeout {
        /// Heartbeat interval.
        every: Time,
        /// Time without a heartbeat after which a node is suspected.
        timeout: Time,
    },
    /// Heartbeats with an adaptive timeout (phi accrual).
    Phi(Phi),
}

/// Parameters of the phi accrual detector. The timeout is
/// `means * mean + deviations * max(deviation, least) + pause`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Phi {
    /// Heartbeat interval.
    pub every: Time,
    /// Factor of the mean interval in the timeout, in billionths.
    pub means: u64,
    /// Factor of the standard deviation in the timeout, in billionths.
    pub deviations: i64,
    /// Lower bound on the standard deviation.
    pub least: Time,
    /// Acceptable pause: a constant that is added to the timeout.
    pub pause: Time,
    /// Number of recent intervals from which the statistics are computed.
    pub window: u32,
}

impl Phi {
    /// Returns the timeout for a node with these past heartbeat intervals.
    pub fn timeout(&self, arrivals: &Arrivals) -> Time {
        let (mean, deviation) = match arrivals.is_empty() {
            true => (self.every, self.every / 4),
            false => (arrivals.mean(), arrivals.deviation()),
        };
        let share = |time: Time, billionths: i128| i128::from(time) * billionths / 1_000_000_000;
        let expected = share(mean, self.means.into());
        let late = share(deviation.max(self.least), self.deviations.into());
        Time::try_from((i128::from(self.pause) + expected + late).max(1)).unwrap_or(Time::MAX)
    }
}

impl Detector {
    /// Returns `true` if the detector distinguishes the incarnations of a node.
    pub fn distinguishes_incarnations(&self) -> bool {
        matches!(self, Self::Told { .. } | Self::Phi(_))
    }
}

impl Default for Detector {
    fn default() -> Self {
        Self::Told { after: 10_000_000 }
    }
}

/// The status of another node according to the failure detector.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PeerStatus {
    /// The node is not suspected.
    Up,
    /// The node is suspected to be down.
    Suspected {
        /// Whether a lease granted to the node is still valid, so that the suspicion must not be acted on
        /// yet.
        bound: bool,
    },
    /// This incarnation of the node has certainly crashed.
    Over,
}

/// The failure detector state of one node, which may watch other nodes, be watched by them, or both.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Node {
    /// The kind of failure detector.
    pub detector: Detector,
    /// Lease duration, or `None` to disable leases.
    #[serde(default)]
    pub lease: Option<Time>,
    /// Time added to the lease that is assumed to exist when this node starts to watch a node, because a
    /// previous watcher may still grant leases for this long.
    #[serde(default)]
    pub overlap: Time,
    /// The nodes that this node watches.
    #[serde(default)]
    pub watched: SortedSet<NodeId>,
    /// Whether this node has stopped granting leases. It still processes heartbeats.
    #[serde(default)]
    pub mute: bool,
    /// The nodes to which this node sends heartbeats.
    #[serde(default)]
    pub watchers: Vec<NodeId>,
    /// For each node, the highest incarnation that is known to have crashed.
    #[serde(default)]
    over: SortedMap<NodeId, u32>,
    /// The nodes whose heartbeat timeout has expired.
    #[serde(default)]
    silent: SortedSet<NodeId>,
    /// The nodes that the embedding protocol has marked as suspected with `accuse`. A heartbeat does not
    /// clear this suspicion.
    #[serde(default)]
    accused: SortedSet<NodeId>,
    /// The nodes that may hold an unexpired lease.
    #[serde(default)]
    bound: SortedSet<NodeId>,
    /// Unacknowledged heartbeats with their local send times. Used only with leases.
    #[serde(default)]
    beats: VecDeque<(u64, Reading)>,
    /// Number of the last heartbeat sent.
    #[serde(default)]
    count: u64,
    /// Local time at which this node's own lease expires.
    #[serde(default)]
    until: Option<Reading>,
    /// Heartbeat history of each watched node. Used only by the phi detector.
    #[serde(default)]
    rhythms: SortedMap<NodeId, BeatHistory>,
    /// A deliberate bug, for mutation testing: the interval that ends a suspicion is recorded like any other.
    #[serde(default)]
    pub counts_pauses: bool,
}

/// The heartbeat history of one watched node.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct BeatHistory {
    /// Local time at which the last heartbeat arrived.
    last: Option<Reading>,
    arrivals: Arrivals,
    /// Number of intervals recorded so far.
    #[serde(default)]
    counted: u64,
    /// Highest heartbeat number received.
    #[serde(default)]
    latest: u64,
    /// The interval before the last heartbeat, if that heartbeat ended a suspicion.
    #[serde(default)]
    outage: Option<u64>,
}

impl BeatHistory {
    /// Records the arrival of a heartbeat. Returns the interval to add to the window, if any.
    fn record_beat(&mut self, number: u64, now: Reading, suspected: bool) -> Option<u64> {
        let is_same_incarnation = number >> INCARNATION_SHIFT == self.latest >> INCARNATION_SHIFT;
        self.latest = self.latest.max(number);
        let interval =
            self.last.replace(now).filter(|_| is_same_incarnation).map(|last| now.saturating_sub(last));
        // Discard a negative interval, which means that the clock was set back.
        let interval = interval.and_then(|it| u64::try_from(it).ok());
        let outage = interval.filter(|_| suspected);
        let before = std::mem::replace(&mut self.outage, outage);
        if suspected { outage.zip(before).map(|(one, other)| one.min(other)) } else { interval }
    }
}

/// A message between a watched node and its watcher.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Msg {
    /// A heartbeat.
    Beat {
        /// Sequence number, or 0 if neither leases nor the phi detector need one.
        number: u64,
    },
    /// The acknowledgment of a heartbeat, which grants a lease.
    Heard {
        /// Sequence number of the acknowledged heartbeat.
        number: u64,
    },
}

/// A timer of the failure detector.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timer {
    /// The next heartbeat is due.
    Beat,
    /// The heartbeat timeout for the given node has expired, so that node becomes suspected.
    Silence(NodeId),
    /// The lease granted to the given node has expired.
    Released(NodeId),
}

impl Node {
    /// Creates a detector that has no watched nodes and no watchers yet.
    pub fn new(detector: Detector, lease: Option<Time>) -> Self {
        Self { detector, lease, ..Self::default() }
    }

    /// Returns the heartbeat interval, or `None` if no heartbeats are needed.
    fn every(&self) -> Option<Time> {
        match self.detector {
            Detector::Timeout { every, .. } | Detector::Phi(Phi { every, .. }) => Some(every),
            Detector::Told { .. } => self.lease.map(|lease| (lease / 4).max(1)),
        }
    }

    /// Returns `true` for the perfect detector, to which the simulator reports crashes.
    pub fn is_perfect(&self) -> bool {
        matches!(self.detector, Detector::Told { .. })
    }

    /// Returns `true` if the timeout adapts to the heartbeat intervals.
    fn is_adaptive(&self) -> bool {
        matches!(self.detector, Detector::Phi(_))
    }

    /// Returns the nodes of which some incarnation is known to have ended.
    pub fn crashed(&self) -> impl Iterator<Item = &NodeId> {
        self.over.keys()
    }

    /// Returns the status of one incarnation of a node.
    pub fn standing(&self, member: Member) -> PeerStatus {
        let Member { node, incarnation } = member;
        match () {
            () if self.over.get(&node).is_some_and(|over| *over >= incarnation) => PeerStatus::Over,
            () if self.silent.contains(&node) || self.accused.contains(&node) => {
                PeerStatus::Suspected { bound: self.bound.contains(&node) }
            }
            () => PeerStatus::Up,
        }
    }

    /// Starts watching `node`.
    pub fn watch(&mut self, cx: &mut Cx<'_, Self>, node: NodeId) {
        if node == cx.id {
            return;
        }
        let cx = &mut cx.serving_nothing();
        self.watched.insert(node);
        self.silent.remove(&node);
        match self.detector {
            Detector::Told { after } => cx.watch(node, after),
            Detector::Timeout { timeout, .. } => cx.arm(Timer::Silence(node), Span::exactly(timeout)),
            Detector::Phi(phi) => {
                // Discard the history, which may belong to an earlier incarnation.
                self.rhythms.remove(&node);
                cx.arm(Timer::Silence(node), Span::exactly(phi.timeout(&Arrivals::default())));
            }
        }
        // A previous watcher, or an earlier incarnation of this one, may have granted a lease.
        self.start_lease(cx, node, self.overlap);
    }

    /// Records that all incarnations of `node` up to `incarnation` have crashed.
    pub fn end(&mut self, node: NodeId, incarnation: u32) {
        let over = self.over.entry(node).or_default();
        *over = (*over).max(incarnation);
    }

    /// Marks `node` as suspected for an external reason, which may be wrong.
    pub fn accuse(&mut self, node: NodeId) {
        self.accused.insert(node);
    }

    /// Clears a suspicion that was set by [`accuse`](Self::accuse).
    pub fn acquit(&mut self, node: NodeId) {
        self.accused.remove(&node);
    }

    /// Returns `true` if this node holds a lease at local time `now`. The node cannot be replaced before its
    /// lease expires.
    pub fn has_lease(&self, now: Reading) -> bool {
        self.until.is_some_and(|until| now < until)
    }

    fn start_lease(&mut self, cx: &mut Cx<'_, Self>, node: NodeId, extra: Time) {
        if let Some(lease) = self.lease {
            self.bound.insert(node);
            cx.arm(Timer::Released(node), Span::exactly(lease.saturating_add(extra)));
        }
    }

    fn beat(&mut self, cx: &mut Cx<'_, Self>) {
        let Some(every) = self.every().filter(|_| !self.watchers.is_empty()) else { return };
        if self.is_adaptive() && self.count == 0 {
            self.count = u64::from(cx.boots()) << INCARNATION_SHIFT;
        }
        if self.lease.is_some() || self.is_adaptive() {
            self.count += 1; // otherwise all heartbeats are equal, which keeps the state space small
        }
        if self.lease.is_some() {
            self.beats.push_back((self.count, cx.now()));
            if self.beats.len() > MAX_UNACKED_BEATS {
                self.beats.pop_front();
            }
        }
        for watcher in &self.watchers {
            cx.send_at_once(*watcher, Msg::Beat { number: self.count });
        }
        cx.arm(Timer::Beat, Span::exactly(every));
    }

    fn on_beat(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, number: u64) {
        if !self.watched.contains(&from) || self.is_stale_beat(from, number) {
            return;
        }
        let suspected = self.silent.remove(&from);
        match self.detector {
            Detector::Told { .. } => {}
            Detector::Timeout { timeout, .. } => cx.arm(Timer::Silence(from), Span::exactly(timeout)),
            Detector::Phi(phi) => {
                let timeout = phi.timeout(self.record_beat(from, number, cx.now(), suspected, &phi));
                cx.arm(Timer::Silence(from), Span::exactly(timeout));
            }
        }
        if self.lease.is_some() && !self.mute && !self.accused.contains(&from) {
            self.start_lease(cx, from, 0);
            cx.send_at_once(from, Msg::Heard { number });
        }
    }

    /// Returns `true` if a heartbeat is a duplicate, or older than one already received.
    fn is_stale_beat(&self, from: NodeId, number: u64) -> bool {
        number > 0 && self.rhythms.get(&from).is_some_and(|it| it.latest >= number)
    }

    /// Records a heartbeat from `from`, and returns that node's updated window of intervals.
    fn record_beat(
        &mut self,
        from: NodeId,
        number: u64,
        now: Reading,
        suspected: bool,
        phi: &Phi,
    ) -> &Arrivals {
        let Phi { every, window, .. } = *phi;
        let is_outage = suspected && !self.counts_pauses;
        let rhythm = self.rhythms.entry(from).or_default();
        if let Some(interval) = rhythm.record_beat(number, now, is_outage) {
            if rhythm.arrivals.is_empty() {
                rhythm.arrivals.add(every - every / 4, window);
                rhythm.arrivals.add(every.saturating_add(every / 4), window);
            }
            let older = rhythm.arrivals.len() as u32 / 2;
            rhythm.arrivals.add(interval, if is_outage { window.min(older + 1) } else { window });
            rhythm.counted += 1;
        }
        &rhythm.arrivals
    }

    /// Returns the number of heartbeat intervals recorded for a node so far.
    pub fn intervals(&self, of: NodeId) -> u64 {
        self.rhythms.get(&of).map_or(0, |it| it.counted)
    }

    fn on_heard(&mut self, number: u64) {
        let Some(lease) = self.lease else { return };
        while let Some((beat, sent)) = self.beats.front().copied().filter(|(beat, _)| *beat <= number) {
            self.beats.pop_front();
            if beat == number {
                let safe = Reading::try_from(lease / 10 * 9).unwrap_or(Reading::MAX);
                self.until = self.until.max(Some(sent.saturating_add(safe)));
            }
        }
    }
}

impl Protocol for Node {
    type Msg = Msg;
    type Timer = Timer;
    type Call = ();
    type Reply = ();
    type Disk = ();
    type Monitor = ();

    fn on_start(&mut self, cx: &mut Cx<'_, Self>) {
        for node in self.watched.clone() {
            self.watch(cx, node);
        }
        self.beat(cx);
    }
    fn on_message(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, msg: Msg) {
        match msg {
            Msg::Beat { number } => self.on_beat(cx, from, number),
            Msg::Heard { number } => self.on_heard(number),
        }
    }
    fn on_timer(&mut self, cx: &mut Cx<'_, Self>, timer: Timer) {
        match timer {
            Timer::Beat => self.beat(cx),
            Timer::Silence(node) => drop(self.silent.insert(node)),
            Timer::Released(node) => drop(self.bound.remove(&node)),
        }
    }
    fn on_down(&mut self, _: &mut Cx<'_, Self>, node: NodeId, incarnation: u32) {
        self.end(node, incarnation);
    }
    fn watches(&self) -> bool {
        self.detector.distinguishes_incarnations()
    }
}
