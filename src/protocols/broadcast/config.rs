//! The configuration of a group, and the mutants (deliberate bugs).
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, Time};

/// The guarantee on the set of nodes that deliver a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reliability {
    /// All correct nodes deliver it if its origin is correct.
    BestEffort,
    /// If a correct node delivers it, all correct nodes do.
    Reliable,
    /// If any node delivers it, all correct nodes do. Needs a correct majority.
    Uniform,
    /// Like `Reliable`, while fewer than a third of the nodes are Byzantine.
    Byzantine,
    /// Each node delivers it with a probability that grows with the fanout.
    Gossip,
}

/// The guarantee on the order of deliveries. Each includes the earlier ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Order {
    /// Any order.
    None,
    /// A message follows the earlier messages of its origin.
    Fifo,
    /// A message also follows those that its origin had delivered.
    Causal,
    /// All nodes deliver in the same order.
    Total,
}

/// The configuration, which is the same on all nodes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// All nodes of the group.
    pub members: Vec<NodeId>,
    /// The algorithm that spreads messages.
    pub reliability: Reliability,
    /// The order of deliveries.
    pub order: Order,
    /// The number of random peers to which gossip forwards a new message.
    pub fanout: u32,
    /// The retransmission timeout, in nanoseconds. It is also Raft's shortest election timeout.
    pub retry: Time,
    /// The deliberate bug that the nodes have, if any.
    pub mutant: Option<Mutant>,
}

impl Config {
    pub(super) fn breaks(&self, rule: Mutant) -> bool {
        self.mutant == Some(rule)
    }
}

/// A deliberate bug. Each variant disables one rule, at the `breaks(..)` call next to that rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mutant {
    /// Never retransmits a packet.
    NoRetransmission,
    /// Delivers every copy of a message.
    NoDedup,
    /// Reliable: delivers a message without relaying it.
    NoRelay,
    /// Uniform: delivers a message before a majority has it.
    NoMajority,
    /// Byzantine: delivers the origin's message without waiting for votes.
    TrustSender,
    /// FIFO: delivers messages as they arrive.
    NoHoldback,
    /// Causal: sends no dependencies.
    NoDependencies,
    /// Total: delivers log entries before they are committed.
    DeliverUncommitted,
}
