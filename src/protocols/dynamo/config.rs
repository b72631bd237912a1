//! How servers and clients are set up, and the ways to set them up wrong on purpose.
use std::sync::Arc;

use distlab_components::versions::Rule;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::Time;

use super::ring::Ring;

/// How a node is set up; all nodes of a cluster alike.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// The first members, and how keys are placed on them.
    #[serde(with = "distlab_data::shared")]
    pub ring: Arc<Ring>,
    /// How many nodes must answer, unless a request says otherwise.
    pub quorum: Quorum,
    /// Whether others stand in for owners that cannot be reached.
    #[serde(default = "yes")]
    pub sloppy: bool,
    /// Who keeps what an owner has missed.
    #[serde(default)]
    pub hints: Hints,
    /// How long hints are kept.
    pub window: Time,
    /// How many hints a node keeps at most.
    pub most_hints: u32,
    /// How many hints a node hands off a second.
    pub hint_rate: u32,
    /// By which rule a version takes the place of another.
    #[serde(default)]
    pub versions: Rule,
    /// When a read repairs copies that lack something.
    #[serde(default)]
    pub repair: Repair,
    /// How often a node compares what it has with another one; never, if that is not given.
    #[serde(default)]
    pub compare: Option<Time>,
    /// How many leaves the tree of a partition has: a power of two.
    pub leaves: u32,
    /// How often a node gossips; never, if that is not given.
    #[serde(default)]
    pub gossip: Option<Time>,
    /// How long a node waits for another one before it passes it over.
    pub timeout: Time,
    /// How often it tries those again that it passes over; never, if that is not given.
    #[serde(default)]
    pub probe: Option<Time>,
    /// How long tombstones are kept at least; for ever, if that is not given.
    #[serde(default)]
    pub grace: Option<Time>,
    /// Whom a client asks.
    #[serde(default)]
    pub coordinator: Coordinator,
    /// The rule that servers break: for testing the tests.
    #[serde(default)]
    pub mutant: Option<Mutant>,
}

fn yes() -> bool {
    true
}

/// How many nodes must answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Quorum {
    /// A read.
    pub r: u32,
    /// A write.
    pub w: u32,
    /// How many of those who answer a read must be owners.
    #[serde(default)]
    pub pr: u32,
    /// How many of those who acknowledge a write must be owners.
    #[serde(default)]
    pub pw: u32,
    /// How many of the owners take part; 0: all.
    #[serde(default)]
    pub n: u32,
}

/// Who keeps what an owner has missed, to hand it off when that can be reached again.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Hints {
    /// The next node beyond the owners, another one for each; if there are none left, the coordinator.
    #[default]
    Substitute,
    /// The next node that can be reached, be it an owner itself.
    Next,
    /// All owners that can be reached.
    All,
    /// The coordinator.
    Coordinator,
    /// Nobody.
    Off,
}

/// When a read repairs copies that lack something.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Repair {
    /// When it is answered.
    #[default]
    After,
    /// Before, so that the result is on as many nodes as a write; the remaining owners afterwards.
    Before,
    /// Never.
    Off,
}

/// Whom a client asks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Coordinator {
    /// The first owner that it can reach.
    #[default]
    First,
    /// The one that answered its last read of the key fastest.
    Fastest,
    /// Any owner that it can reach.
    Any,
    /// Any member: one that does not know better than the client hands the request on.
    Member,
}

/// A rule to break. Each names the one line that guards it, by `self.breaks(..)` next to the rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mutant {
    /// Forgets a tombstone when its time is over, whoever else has not got it yet.
    ReapEarly,
    /// Counts from 1 again under its old name when it has forgotten what it had given.
    SameActor,
    /// Counts a node twice for a write that has a copy of its own and a hint.
    CountTwice,
    /// Takes for seen by a client what the coordinator has seen.
    OneClock,
    /// Goes by the new ring as soon as it hears of a change.
    HastyRing,
    /// Drops a hint when it is sent, not when the owner has it.
    DropHint,
    /// Does not mark in its trees what others bring.
    Unmarked,
    /// Acknowledges before its disk has what it acknowledges.
    AckBeforeSync,
}
