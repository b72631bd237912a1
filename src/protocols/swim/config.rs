//! Configuration of a SWIM member, and the deliberate bugs for mutation testing.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, Time};

/// The method of choosing the next member to probe.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Targets {
    /// Round robin, in a new random order each round. This bounds the time until each member is probed.
    #[default]
    RoundRobin,
    /// A uniformly random member.
    Random,
}

/// The configuration of a member.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// The members that this node knows when it starts. A node that is not in this list announces itself and joins.
    pub members: Vec<NodeId>,
    /// The protocol period: the interval between probes, in nanoseconds.
    pub period: Time,
    /// Timeout of a direct probe, after which indirect probes are sent.
    pub timeout: Time,
    /// Number of members that are asked to probe indirectly (k in the paper).
    pub helpers: u32,
    /// The method of choosing probe targets.
    #[serde(default)]
    pub targets: Targets,
    /// The suspicion timeout, indexed by the number of confirmations from other members. The first entry is
    /// the longest.
    pub suspicion: Vec<Time>,
    /// Number of times that a member piggybacks each update.
    pub repeats: u32,
    /// Maximum of Lifeguard's local health multiplier. 0 disables it.
    pub patience: u32,
    /// Number of periods between two probes of a dead member.
    pub revive: u32,
    /// A deliberate bug, for mutation testing.
    #[serde(default)]
    pub mutant: Option<Mutant>,
}

impl Config {
    pub(super) fn breaks(&self, rule: Mutant) -> bool {
        self.mutant == Some(rule)
    }

    /// Returns the number of confirmations at which the suspicion timeout is shortest.
    pub(super) fn max_confirmations(&self) -> usize {
        self.suspicion.len().saturating_sub(1)
    }
}

/// A deliberate bug. Each variant disables one rule, at the call of `breaks(..)` next to that rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mutant {
    /// A restarted member reuses its first incarnation.
    ForgetLives,
    /// The last update received always wins, whatever its precedence.
    BelieveTheLast,
    /// A member never refutes a suspicion about itself.
    NeverRefute,
    /// Dead members are never probed.
    LeaveTheDead,
}
