//! A standalone failure detector: nodes that only exchange heartbeats.
//!
//! Follows the lecture notes, section 2.4, figure 2.16 (which kinds of failure can be distinguished). The
//! detectors are those of [`detector`], which any protocol can embed.
//!
//! # Invariants
//! 1. *StrongAccuracy*: the perfect detector never reports a running incarnation as crashed.
//! 2. *PausesDoNotCount*: the interval that ends a suspicion is not recorded as a heartbeat interval, unless
//!    the previous interval also ended a suspicion.
//!
//! These rules maintain them:
//! - A crash notification applies to one incarnation, and a heartbeat names the incarnation that sent it (1:
//!   `on_down`, `on_message`).
//! - A heartbeat that ends a suspicion only restarts the timeout (2: `detector::BeatHistory::record_beat`).
//!
//! Completeness (every crash is eventually suspected by all nodes) is a liveness property. It is checked at
//! the end of a fault injection run.
//!
//! # Status of a peer
//! ```text
//!  up        --heartbeat timeout, or crash notification [review]--> suspected
//!  suspected --a new heartbeat arrives [review]--> up
//! ```
//! A cluster of n nodes sends n(n - 1) messages per interval.
mod invariants;

use std::sync::Arc;

use distlab_components::configuration::Member;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, Part, Protocol, SortedMap, SortedSet, Span, Status, Time};
pub use invariants::{INVARIANTS, Monitor};

use crate::detector::{self, Detector, PeerStatus};

/// The configuration of a node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// All nodes, including this one.
    pub peers: Vec<NodeId>,
    /// The kind of failure detector.
    pub detector: Detector,
    /// Heartbeat interval.
    pub every: Time,
    /// A deliberate bug, for mutation testing.
    #[serde(default)]
    pub mutant: Option<Mutant>,
}

/// A deliberate bug. Each variant disables one rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mutant {
    /// A crash notification is applied to the peer's current incarnation, even if it concerns an earlier one.
    IgnoreLives,
    /// The interval that ends a suspicion is recorded as a heartbeat interval.
    CountPauses,
}

/// A node that watches all its peers. All fields except `config` are volatile.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Node {
    /// The static configuration.
    pub config: Arc<Config>,
    /// The failure detector.
    #[serde(default)]
    detector: detector::Node,
    /// The highest known incarnation of each peer.
    #[serde(default)]
    lives: SortedMap<NodeId, u32>,
    /// The peers that this node currently suspects.
    #[serde(default)]
    suspected: SortedSet<NodeId>,
}

/// A heartbeat from one node to a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Msg {
    /// A heartbeat of the timeout or phi detector.
    Heartbeat(detector::Msg),
    /// A heartbeat for the perfect detector, which needs it only to notice a restart.
    Up {
        /// The sender's incarnation: the number of times that it has started.
        life: u32,
    },
}

/// A node's timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timer {
    /// A timer of the failure detector.
    Detector(detector::Timer),
    /// The next `Up` message is due.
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
        self.announce_up(cx);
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
            Timer::Up => self.announce_up(cx),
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
        self.config.detector.distinguishes_incarnations()
    }

    fn status(&self, (): &()) -> Status {
        vec![("suspected", (self.suspected.len() as i64).into())]
    }
}

impl Node {
    fn breaks(&self, rule: Mutant) -> bool {
        self.config.mutant == Some(rule)
    }

    /// Returns `true` if this node has recorded the crash of an incarnation of `node`.
    fn has_crashed(&self, node: NodeId, incarnation: u32) -> bool {
        self.detector.standing(Member { node, incarnation }) == PeerStatus::Over
    }

    /// With the perfect detector, announces this node's incarnation. The announcement is periodic because
    /// messages can be lost.
    fn announce_up(&self, cx: &mut Cx<'_, Self>) {
        if self.detector.is_perfect() {
            let life = cx.boots();
            self.detector.watchers.iter().for_each(|it| cx.send(*it, Msg::Up { life }));
            cx.arm(Timer::Up, Span::exactly(self.config.every));
        }
    }

    /// Updates the set of suspects for one peer, and records any change in the trace.
    fn review(&mut self, cx: &mut Cx<'_, Self>, node: NodeId) {
        let incarnation = self.lives.get(&node).copied().unwrap_or(1);
        let suspects = self.detector.standing(Member { node, incarnation }) != PeerStatus::Up;
        if suspects && self.suspected.insert(node) {
            cx.note("suspects", node.0.into());
        } else if !suspects && self.suspected.remove(&node) {
            cx.note("trusts", node.0.into());
        }
    }
}
