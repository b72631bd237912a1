//! The messages, membership updates and timers of SWIM.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::NodeId;

/// The incarnation number of a member: its number of starts, and its number of refutations since the last
/// start. The order is lexicographic, so a restart overrides all earlier updates.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Incarnation(pub u32, pub u32);

impl Incarnation {
    /// The incarnation of a member that has started once, and has never refuted a suspicion.
    pub const FIRST: Self = Self(1, 0);
}

/// The status of a member. Within one incarnation, each status overrides those declared before it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MemberStatus {
    /// The member is considered to be up.
    #[default]
    Alive,
    /// A probe of the member was not acknowledged.
    Suspect,
    /// The member did not refute a suspicion in time.
    Dead,
    /// The member has announced that it leaves the group.
    Left,
}

impl MemberStatus {
    /// Returns `true` for `Dead` and `Left`. Such members are excluded from the regular probes.
    pub(super) fn is_gone(self) -> bool {
        self >= Self::Dead
    }
}

/// A membership update.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct MemberUpdate {
    /// The member that the update describes.
    pub about: NodeId,
    /// The incarnation of that member.
    pub incarnation: Incarnation,
    /// The member's status in that incarnation.
    pub standing: MemberStatus,
    /// For a suspicion, the member that confirmed it last. Otherwise the sender.
    pub by: NodeId,
}

/// A message between members. Every probe and acknowledgment carries piggybacked updates.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Msg {
    /// A direct probe.
    Ping {
        /// The sender's probe number.
        number: u32,
        /// Piggybacked updates.
        news: Vec<MemberUpdate>,
    },
    /// The acknowledgment of a probe, from its target or relayed by a helper.
    Ack {
        /// The receiver's probe number.
        number: u32,
        /// Piggybacked updates.
        news: Vec<MemberUpdate>,
    },
    /// Prober to helper: a request for an indirect probe.
    PingReq {
        /// The sender's probe number.
        number: u32,
        /// The member to probe.
        target: NodeId,
        /// Piggybacked updates.
        news: Vec<MemberUpdate>,
    },
    /// Helper to target: an indirect probe.
    PingFor {
        /// The original prober.
        asker: NodeId,
        /// The original prober's probe number.
        number: u32,
        /// Piggybacked updates.
        news: Vec<MemberUpdate>,
    },
    /// Target to helper: the acknowledgment of an indirect probe.
    AckFor {
        /// The original prober.
        asker: NodeId,
        /// The original prober's probe number.
        number: u32,
        /// Piggybacked updates.
        news: Vec<MemberUpdate>,
    },
    /// The sender's member list, and a request for the receiver's.
    PushPull {
        /// An update for each member, including the sender.
        members: Vec<MemberUpdate>,
    },
    /// The response to `PushPull`.
    PushPullReply {
        /// An update for each member, including the sender.
        members: Vec<MemberUpdate>,
    },
    /// The sender has left the group.
    Leave {
        /// The update that marks the sender as having left.
        news: Vec<MemberUpdate>,
    },
}

impl Msg {
    /// Returns the piggybacked updates.
    pub(super) fn news(&self) -> &[MemberUpdate] {
        match self {
            Self::Ping { news, .. }
            | Self::Ack { news, .. }
            | Self::PingReq { news, .. }
            | Self::PingFor { news, .. }
            | Self::AckFor { news, .. }
            | Self::Leave { news } => news,
            Self::PushPull { .. } | Self::PushPullReply { .. } => &[],
        }
    }
}

/// A request to a member from outside the system.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Call {
    /// Leaves the group. It has no effect on a member that has already left.
    Leave,
    /// Joins the group again. It has no effect on a member that has not left.
    Rejoin,
}

/// A member's timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timer {
    /// The protocol period has ended.
    Period,
    /// The direct probe has timed out, and indirect probes are due.
    Help,
    /// The suspicion timeout for the given member has expired.
    Suspicion(NodeId),
}
