//! Nodes that do nothing but tell each other that they are up: a failure detector alone.
//!
//! Notes, section 2.4, figure 2.16 (which failures can be told from which); the detectors are those of
//! [`detector`], as any protocol can have them.
//!
//! # Invariants
//! 1. *StrongAccuracy*: who is told of crashes takes nobody for down who is up.
//! 2. *PausesDoNotCount*: the silence that ends a suspicion is no interval between heartbeats, unless the one before has ended
//!    one, too.
//!
//! They hold because:
//! - a notice is about one life of a node, and a heartbeat names the life that it comes from   (1: `on_down`, `on_message`)
//! - what ends a suspicion only resets the clock                                              (2: `detector::Rhythm::hear`)
//!
//! That every crash is suspected in the end, by all, is a matter of time: what is promised after a storm says it.
//!
//! # What a node takes another one for
//! ```text
//!          silent for long, or told of its crash [review]
//!   up -----------------------------------------------------> suspected
//!    ^                                                             |
//!    '----------------- heard again [review] ----------------------'
//! ```
//! Among n nodes that is n(n - 1) messages an interval.
mod invariants;

use std::sync::Arc;

use distlab_components::configuration::Member;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, Part, Protocol, SortedMap, SortedSet, Span, Status, Time};
pub use invariants::{INVARIANTS, Monitor};

use crate::detector::{self, Detector, Standing};

/// How a node is set up.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// All nodes.
    pub peers: Vec<NodeId>,
    /// How a crash is noticed.
    pub detector: Detector,
    /// How often a node makes itself heard.
    pub every: Time,
    /// The rule this node breaks: for testing the tests.
    #[serde(default)]
    pub mutant: Option<Mutant>,
}

/// A rule to break. Each names the one line that guards it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mutant {
    /// Takes a notice of a crash for one of the node's present life.
    IgnoreLives,
    /// Lets the silence that ends a suspicion count as an interval.
    CountPauses,
}

/// A node. All but `config` is volatile.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Node {
    /// How it is set up.
    pub config: Arc<Config>,
    /// What notices crashes.
    #[serde(default)]
    detector: detector::Node,
    /// The latest life of others that it has heard of.
    #[serde(default)]
    lives: SortedMap<NodeId, u32>,
    /// Whom it takes for down.
    #[serde(default)]
    suspected: SortedSet<NodeId>,
}

/// A message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Msg {
    /// A heartbeat, where crashes are noticed by silence.
    Heartbeat(detector::Msg),
    /// A node is up, in this life of it: where crashes are told, so that a return is noticed, too.
    Up {
        /// How often it has come up.
        life: u32,
    },
}

/// A timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timer {
    /// One of the detector.
    Detector(detector::Timer),
    /// It must say that it is up.
    Up,
}

const DETECTOR: Part<Node, detector::Node> =
    Part { msg: Msg::Heartbeat, timer: Timer::Detector, reply: |()| (), disk: |disk| disk, write: |()| () };

impl Protocol for Node {
    type Msg = Msg;
    type Timer = Timer;
    type Call = ();
    type Reply = ();
    type Disk = ();
    type Monitor = Monitor;

    fn on_start(&mut self, cx: &mut Cx<'_, Self>) {
        let others = self.config.peers.iter().copied().filter(|it| *it != cx.id);
        self.detector = detector::Node::new(self.config.detector, None);
        self.detector.counts_pauses = self.breaks(Mutant::CountPauses);
        self.detector.watched = others.clone().collect();
        self.detector.watchers = others.collect();
        cx.lift(&DETECTOR, |cx| self.detector.on_start(cx));
        self.say_up(cx);
    }

    fn on_message(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, msg: Msg) {
        match msg {
            Msg::Heartbeat(msg) => cx.lift(&DETECTOR, |cx| self.detector.on_message(cx, from, msg)),
            Msg::Up { life } => {
                let known = self.lives.entry(from).or_default();
                *known = life.max(*known);
            }
        }
        self.review(cx, from);
    }

    fn on_timer(&mut self, cx: &mut Cx<'_, Self>, timer: Timer) {
        match timer {
            Timer::Up => self.say_up(cx),
            Timer::Detector(timer) => {
                cx.lift(&DETECTOR, |cx| self.detector.on_timer(cx, timer));
                if let detector::Timer::Silence(node) = timer {
                    self.review(cx, node);
                }
            }
        }
    }

    fn on_down(&mut self, cx: &mut Cx<'_, Self>, node: NodeId, incarnation: u32) {
        let known = self.lives.get(&node).copied().unwrap_or(1);
        let over = if self.breaks(Mutant::IgnoreLives) { known.max(incarnation) } else { incarnation };
        cx.lift(&DETECTOR, |cx| self.detector.on_down(cx, node, over));
        self.review(cx, node);
    }

    fn watches(&self) -> bool {
        self.config.detector.tells_lives_apart()
    }

    fn status(&self, (): &()) -> Status {
        vec![("suspected", (self.suspected.len() as i64).into())]
    }
}

impl Node {
    /// A node before its first start.
    pub fn new(config: Config) -> Self {
        let (lives, suspected) = (SortedMap::new(), SortedSet::new());
        Self { config: config.into(), detector: detector::Node::default(), lives, suspected }
    }

    /// Whom it takes for down.
    pub fn suspected(&self) -> &SortedSet<NodeId> {
        &self.suspected
    }

    fn breaks(&self, rule: Mutant) -> bool {
        self.config.mutant == Some(rule)
    }

    /// Whether it knows that a life of another node is over.
    fn knows_over(&self, node: NodeId, incarnation: u32) -> bool {
        self.detector.standing(Member { node, incarnation }) == Standing::Over
    }

    /// Where nobody listens for silence, it says all the same that it is up, again and again: messages get lost.
    fn say_up(&self, cx: &mut Cx<'_, Self>) {
        if self.detector.is_told() {
            let life = cx.boots();
            self.detector.watchers.iter().for_each(|it| cx.send(*it, Msg::Up { life }));
            cx.arm(Timer::Up, Span::exactly(self.config.every));
        }
    }

    /// Notes whether what it takes a node for has changed.
    fn review(&mut self, cx: &mut Cx<'_, Self>, node: NodeId) {
        let incarnation = self.lives.get(&node).copied().unwrap_or(1);
        let suspects = self.detector.standing(Member { node, incarnation }) != Standing::Up;
        if suspects && self.suspected.insert(node) {
            cx.note("suspects", node.0.into());
        } else if !suspects && self.suspected.remove(&node) {
            cx.note("trusts", node.0.into());
        }
    }
}
