//! What one node knows of the crashes of others: a part of whoever must know it.
//!
//! Notes, sections 2.2 ("failures are complete and detectable") and 2.4; Chandra and Toueg, *Unreliable Failure Detectors for
//! Reliable Distributed Systems* (1996), for the words; Hayashibara et al., *The phi Accrual Failure Detector* (2004).
//!
//! | | completeness | accuracy |
//! |---|---|---|
//! | [`Detector::Told`] | every crash is told of | nobody is ever suspected wrongly: what only a simulator has |
//! | [`Detector::Timeout`] | who is silent for long is suspected | who is slow, paused or cut off is, too |
//! | [`Detector::Phi`] | likewise | likewise, but how long is too long hangs on how regular it was before |
//!
//! # Phi
//! Phi is how unlikely it is, after the intervals so far, that a beat is still to come: minus the logarithm of the
//! probability. So it reaches a given value after a time that is known when the last beat arrives, as many standard
//! deviations after the mean as the value says; and the detector is a timeout that is set anew with every beat. Nobody asks
//! it again and again, and no state holds floating point.
//!
//! Only the next beat says something new: copies, and beats that a later one has overtaken, do not count. Nor does the silence
//! that ends a suspicion, or an outage would make the detector blind. But two in a row are no outages: the node is heard less
//! often than before. Then the shorter one counts, and the older half of what is known is forgotten.
//!
//! # A lease
//! Whoever hears a beat may promise not to act on a suspicion for some time, and answers: then the other knows, without
//! asking anybody, that nobody has taken its place. It counts from when it sent the beat, and the one who promised from when
//! that arrived; so it ends earlier there. Of the time only nine parts in ten are used, for clocks that run unlike.
//!
//! ```text
//! watched:  Beat --every so often [beat]--> watchers            Heard [on_heard]: it has a lease
//! watcher:  Beat [on_beat]: up; Heard, if there are leases      Silence: suspected      on_down: over
//! ```
use std::collections::VecDeque;

use distlab_components::arrivals::Arrivals;
use distlab_components::configuration::Member;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, Protocol, Reading, SortedMap, SortedSet, Span, Time};

/// How many beats may wait for an answer: older ones would give no lease any more.
const MOST_BEATS: usize = 16;

/// Where intervals between beats matter, their numbers have the node's life above this bit: no life repeats those of another.
const LIFE: u32 = 32;

/// How a crash is noticed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Detector {
    /// By being told, so long after it; never wrongly.
    Told {
        /// How long after the crash.
        after: Time,
    },
    /// By not hearing anything for so long.
    Timeout {
        /// How often a node makes itself heard.
        every: Time,
        /// How long it may be silent.
        timeout: Time,
    },
    /// By a silence that is unlikely after the intervals so far.
    Phi(Phi),
}

/// How long a silence is unlikely.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Phi {
    /// How often a node makes itself heard.
    pub every: Time,
    /// How many mean intervals it may be silent, in billionths.
    pub means: u64,
    /// And how many standard deviations more, in billionths.
    pub deviations: i64,
    /// What the standard deviation counts as at least.
    pub least: Time,
    /// And how much more in any case.
    pub pause: Time,
    /// How many intervals count.
    pub window: u32,
}

impl Phi {
    /// How long a node may be silent after these intervals.
    pub fn patience(&self, arrivals: &Arrivals) -> Time {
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
    /// Whether it matters in which of its lives a node is.
    pub fn tells_lives_apart(&self) -> bool {
        matches!(self, Self::Told { .. } | Self::Phi(_))
    }
}

impl Default for Detector {
    fn default() -> Self {
        Self::Told { after: 10_000_000 }
    }
}

/// What a node takes another one for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// As far as it knows, it is up.
    Up,
    /// Perhaps it is down. `bound`: a lease that was given to it has not yet run out.
    Suspected {
        /// Whether nothing may be done about it yet.
        bound: bool,
    },
    /// That life of it is over, for certain.
    Over,
}

/// One node's part in it: it watches others, is watched by others, or both.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Node {
    /// How crashes are noticed.
    pub detector: Detector,
    /// How long a lease is, if there are any.
    #[serde(default)]
    pub lease: Option<Time>,
    /// How long somebody else may still give leases when it begins to watch.
    #[serde(default)]
    pub overlap: Time,
    /// Whom it watches.
    #[serde(default)]
    pub watched: SortedSet<NodeId>,
    /// Whether it gives no leases, though it hears.
    #[serde(default)]
    pub mute: bool,
    /// Who watches it, and must hear of it.
    #[serde(default)]
    pub watchers: Vec<NodeId>,
    /// Up to which life the lives of others are over.
    #[serde(default)]
    over: SortedMap<NodeId, u32>,
    /// Who has been silent for long.
    #[serde(default)]
    silent: SortedSet<NodeId>,
    /// Whom somebody else suspects: to hear of them changes nothing.
    #[serde(default)]
    accused: SortedSet<NodeId>,
    /// To whom a promise was given that still binds.
    #[serde(default)]
    bound: SortedSet<NodeId>,
    /// Its own beats that were not answered yet, and when they were sent; kept where there are leases.
    #[serde(default)]
    beats: VecDeque<(u64, Reading)>,
    /// The number of its last beat.
    #[serde(default)]
    count: u64,
    /// Until when it has a lease.
    #[serde(default)]
    until: Option<Reading>,
    /// How regularly others made themselves heard, where that matters.
    #[serde(default)]
    rhythms: SortedMap<NodeId, Rhythm>,
    /// Whether the interval that ends a suspicion counts like any other: a mistake, to be found.
    #[serde(default)]
    pub counts_pauses: bool,
}

/// How regularly a node was heard.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Rhythm {
    /// When it was heard last.
    last: Option<Reading>,
    arrivals: Arrivals,
    /// How many intervals have counted so far.
    #[serde(default)]
    counted: u64,
    /// The number of the last beat.
    #[serde(default)]
    latest: u64,
    /// How long it was silent before that one, if that was long enough for a suspicion.
    #[serde(default)]
    outage: Option<u64>,
}

impl Rhythm {
    /// A beat arrives, which ends a suspicion or does not. Returns the interval that counts, if one does.
    fn hear(&mut self, number: u64, now: Reading, suspected: bool) -> Option<u64> {
        let is_same_life = number >> LIFE == self.latest >> LIFE;
        self.latest = self.latest.max(number);
        let interval = self.last.replace(now).filter(|_| is_same_life).map(|last| now.saturating_sub(last));
        // A clock that was set back says nothing.
        let interval = interval.and_then(|it| u64::try_from(it).ok());
        let outage = interval.filter(|_| suspected);
        let before = std::mem::replace(&mut self.outage, outage);
        if suspected { outage.zip(before).map(|(one, other)| one.min(other)) } else { interval }
    }
}

/// A message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Msg {
    /// A node is up.
    Beat {
        /// Which of its beats; 0 where they are not told apart.
        number: u64,
    },
    /// Its beat was heard, and binds whoever heard it.
    Heard {
        /// Which beat.
        number: u64,
    },
}

/// A timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timer {
    /// It must make itself heard.
    Beat,
    /// A node has been silent for long.
    Silence(NodeId),
    /// A promise to a node binds no longer.
    Released(NodeId),
}

impl Node {
    /// A part that neither watches nor is watched yet.
    pub fn new(detector: Detector, lease: Option<Time>) -> Self {
        Self { detector, lease, ..Self::default() }
    }

    /// How often it makes itself heard; `None`: nobody listens.
    fn every(&self) -> Option<Time> {
        match self.detector {
            Detector::Timeout { every, .. } | Detector::Phi(Phi { every, .. }) => Some(every),
            Detector::Told { .. } => self.lease.map(|lease| (lease / 4).max(1)),
        }
    }

    /// Whether it may have to be told of crashes.
    pub fn is_told(&self) -> bool {
        matches!(self.detector, Detector::Told { .. })
    }

    /// Whether intervals between beats matter.
    fn is_adaptive(&self) -> bool {
        matches!(self.detector, Detector::Phi(_))
    }

    /// Returns the nodes of which some incarnation is known to have ended.
    pub fn crashed(&self) -> impl Iterator<Item = &NodeId> {
        self.over.keys()
    }

    /// What it takes somebody for.
    pub fn standing(&self, member: Member) -> Standing {
        let Member { node, incarnation } = member;
        match () {
            () if self.over.get(&node).is_some_and(|over| *over >= incarnation) => Standing::Over,
            () if self.silent.contains(&node) || self.accused.contains(&node) => {
                Standing::Suspected { bound: self.bound.contains(&node) }
            }
            () => Standing::Up,
        }
    }

    /// Watches a node from now on.
    pub fn watch(&mut self, cx: &mut Cx<'_, Self>, node: NodeId) {
        if node == cx.id {
            return;
        }
        self.watched.insert(node);
        self.silent.remove(&node);
        match self.detector {
            Detector::Told { after } => cx.watch(node, after),
            Detector::Timeout { timeout, .. } => cx.arm(Timer::Silence(node), Span::exactly(timeout)),
            Detector::Phi(phi) => {
                // What was before says nothing of a new life.
                self.rhythms.remove(&node);
                cx.arm(Timer::Silence(node), Span::exactly(phi.patience(&Arrivals::default())));
            }
        }
        // Whoever watched before, in an earlier life of this node or in its place, may have given a lease.
        self.bind(cx, node, self.overlap);
    }

    /// It has learned otherwise that the lives of a node up to this one are over.
    pub fn end(&mut self, node: NodeId, incarnation: u32) {
        let over = self.over.entry(node).or_default();
        *over = (*over).max(incarnation);
    }

    /// Somebody suspects a node, rightly or not.
    pub fn accuse(&mut self, node: NodeId) {
        self.accused.insert(node);
    }

    /// Nobody suspects it any more.
    pub fn acquit(&mut self, node: NodeId) {
        self.accused.remove(&node);
    }

    /// Whether it has a lease when its clock shows `now`: nobody has taken its place, and nobody will before that has run out.
    pub fn has_lease(&self, now: Reading) -> bool {
        self.until.is_some_and(|until| now < until)
    }

    fn bind(&mut self, cx: &mut Cx<'_, Self>, node: NodeId, longer: Time) {
        if let Some(lease) = self.lease {
            self.bound.insert(node);
            cx.arm(Timer::Released(node), Span::exactly(lease.saturating_add(longer)));
        }
    }

    fn beat(&mut self, cx: &mut Cx<'_, Self>) {
        let Some(every) = self.every().filter(|_| !self.watchers.is_empty()) else { return };
        if self.is_adaptive() && self.count == 0 {
            self.count = u64::from(cx.boots()) << LIFE;
        }
        if self.lease.is_some() || self.is_adaptive() {
            self.count += 1; // otherwise all are alike, and there is less to explore
        }
        if self.lease.is_some() {
            self.beats.push_back((self.count, cx.now()));
            if self.beats.len() > MOST_BEATS {
                self.beats.pop_front();
            }
        }
        for watcher in &self.watchers {
            cx.send_at_once(*watcher, Msg::Beat { number: self.count });
        }
        cx.arm(Timer::Beat, Span::exactly(every));
    }

    fn on_beat(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, number: u64) {
        if !self.watched.contains(&from) || self.is_old(from, number) {
            return;
        }
        let suspected = self.silent.remove(&from);
        match self.detector {
            Detector::Told { .. } => {}
            Detector::Timeout { timeout, .. } => cx.arm(Timer::Silence(from), Span::exactly(timeout)),
            Detector::Phi(phi) => {
                let patience = phi.patience(self.hear(from, number, cx.now(), suspected, phi.window));
                cx.arm(Timer::Silence(from), Span::exactly(patience));
            }
        }
        if self.lease.is_some() && !self.mute && !self.accused.contains(&from) {
            self.bind(cx, from, 0);
            cx.send_at_once(from, Msg::Heard { number });
        }
    }

    /// Whether a beat says nothing new: it is a copy of one that was heard, or a later one has overtaken it.
    fn is_old(&self, from: NodeId, number: u64) -> bool {
        number > 0 && self.rhythms.get(&from).is_some_and(|it| it.latest >= number)
    }

    /// How regularly a node was heard, now included.
    fn hear(&mut self, from: NodeId, number: u64, now: Reading, suspected: bool, window: u32) -> &Arrivals {
        let is_outage = suspected && !self.counts_pauses;
        let rhythm = self.rhythms.entry(from).or_default();
        if let Some(interval) = rhythm.hear(number, now, is_outage) {
            let older = rhythm.arrivals.len() as u32 / 2;
            rhythm.arrivals.add(interval, if is_outage { window.min(older + 1) } else { window });
            rhythm.counted += 1;
        }
        &rhythm.arrivals
    }

    /// How many intervals between beats of a node have counted so far.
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
        self.detector.tells_lives_apart()
    }
}
