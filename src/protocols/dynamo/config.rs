//! The configuration of servers and clients, and the mutants (deliberate bugs).
use std::sync::Arc;

use distlab_components::versions::Rule;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::Time;

use super::ring::Ring;

/// The configuration that all nodes of a cluster share. Times are in nanoseconds.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// The initial ring: the members and the placement of keys on them.
    #[serde(with = "distlab_data::shared")]
    pub ring: Arc<Ring>,
    /// The default quorum sizes. A request can override them.
    pub quorum: Quorum,
    /// Whether quorums are sloppy: substitutes for unreachable owners count toward R and W.
    #[serde(default = "distlab_data::yes")]
    pub sloppy: bool,
    /// The policy that chooses the nodes that store hints.
    #[serde(default)]
    pub hints: Hints,
    /// The hint window: how long hints are kept for an unreachable owner.
    pub window: Time,
    /// The maximum number of keys for which a node stores hints.
    pub most_hints: u32,
    /// The maximum number of hints that a node hands off per second.
    pub hint_rate: u32,
    /// The rule that decides whether one version supersedes another.
    #[serde(default)]
    pub versions: Rule,
    /// The read repair mode.
    #[serde(default)]
    pub repair: Repair,
    /// The interval between anti-entropy rounds, or `None` to disable them.
    #[serde(default)]
    pub compare: Option<Time>,
    /// The number of leaves in each partition's Merkle tree. Must be a power of two.
    pub leaves: u32,
    /// The interval between gossip rounds, or `None` to disable them.
    #[serde(default)]
    pub gossip: Option<Time>,
    /// The time that a server waits for a response before it marks the other node unreachable.
    pub timeout: Time,
    /// The interval between pings to unreachable nodes, or `None` to disable them.
    #[serde(default)]
    pub probe: Option<Time>,
    /// The minimum time for which tombstones are kept, or `None` to keep them forever.
    #[serde(default)]
    pub grace: Option<Time>,
    /// The policy by which clients choose a coordinator.
    #[serde(default)]
    pub coordinator: Coordinator,
    /// The deliberate bug that servers have, if any. Mutants test the checkers.
    #[serde(default)]
    pub mutant: Option<Mutant>,
}

/// The quorum sizes of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Quorum {
    /// R: the number of nodes that must respond to a read.
    pub r: u32,
    /// W: the number of nodes that must acknowledge a write.
    pub w: u32,
    /// PR: the number of responses to a read that must come from owners (primaries).
    #[serde(default)]
    pub pr: u32,
    /// PW: the number of acknowledgements of a write that must come from owners (primaries).
    #[serde(default)]
    pub pw: u32,
    /// The number of owners that take part, or 0 for all.
    #[serde(default)]
    pub n: u32,
}

/// The policy that chooses which node stores the writes for an unreachable owner until it can hand them off.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Hints {
    /// The next reachable node after the owners, a different one for each owner. The coordinator if none is
    /// left.
    #[default]
    Substitute,
    /// The next reachable node on the ring, even if it is an owner itself.
    Next,
    /// All reachable owners.
    All,
    /// The coordinator.
    Coordinator,
    /// No node: hinted handoff is disabled.
    Off,
}

/// The read repair mode, which determines when a read updates stale replicas.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Repair {
    /// Asynchronous: repairs after responding to the client.
    #[default]
    After,
    /// Blocking: responds only when the result is on a write quorum, and repairs the remaining owners
    /// afterwards.
    Before,
    /// No read repair.
    Off,
}

/// The policy by which a client chooses the coordinator of a request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Coordinator {
    /// The first reachable owner.
    #[default]
    First,
    /// The owner that responded fastest to the client's last read of the key.
    Fastest,
    /// A random reachable owner.
    Any,
    /// A random member, as behind a load balancer. A member that cannot coordinate the request forwards it.
    Member,
}

/// A deliberate bug. Each variant disables one rule, at the `self.breaks(..)` call next to that rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mutant {
    /// Removes a tombstone after the grace period, even if other nodes do not have it yet.
    ReapEarly,
    /// Keeps its actor ID after forgetting which dots (write IDs) it has issued, and so reuses them.
    SameActor,
    /// Counts a node twice toward W if it stores both a replica and a hint.
    CountTwice,
    /// Uses the coordinator's versions as the context of a write, instead of the client's context.
    OneClock,
    /// Switches to the new ring as soon as it learns of a membership change.
    HastyRing,
    /// Drops a hint when sending it, without waiting for the acknowledgement.
    DropHint,
    /// Does not mark changed keys dirty in its Merkle trees.
    Unmarked,
    /// Acknowledges a write before it is durable.
    AckBeforeSync,
}
