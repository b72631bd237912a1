//! Dots, the unique IDs of writes, and the actors that issue them.
use std::hash::{Hash, Hasher};

use distlab_data::{Deserialize, Serialize};
use distlab_sim::NodeId;

/// An issuer of dots: a node, qualified by its disk and epoch. A node that forgets which dots it has issued
/// continues as a new actor, so that it never reuses one.
///
/// Clients sort before servers, so that the few request IDs in a set of dots are found at its start.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Actor {
    /// The node that issues the dots.
    pub node: NodeId,
    /// For a server, the incarnation in which it last started with an empty disk. For a client, its
    /// incarnation.
    pub disk: u32,
    /// The epoch on that disk, from 1. It is incremented when the server forgets issued dots. The sentinel 0
    /// marks a client.
    pub turn: u32,
}

impl Actor {
    /// Creates the actor of a server in its first incarnation and epoch.
    pub const fn new(node: NodeId) -> Self {
        Self { node, disk: 1, turn: 1 }
    }

    /// Creates the actor of a client in the given incarnation.
    pub const fn client(node: NodeId, incarnation: u32) -> Self {
        Self { node, disk: incarnation, turn: 0 }
    }

    /// Packs `node` and `disk` into one word.
    #[inline]
    fn packed(self) -> u64 {
        u64::from(self.node.0) | u64::from(self.disk) << 32
    }

    /// Returns `true` if this actor is a client, whose dots are request IDs.
    #[inline]
    pub const fn is_client(self) -> bool {
        self.turn == 0
    }
}

distlab_sim::impl_by_key!([Hash], Actor, |actor| (actor.packed(), actor.turn));
distlab_sim::impl_by_key!([Ord], Actor, |actor| (!actor.is_client(), actor.node, actor.disk, actor.turn));

/// The ID of a write, unique among the writes to one key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Dot {
    /// The actor that issued the ID.
    pub actor: Actor,
    /// The actor's write counter for this key, from 1.
    pub count: u32,
}

impl Dot {
    /// Returns `true` if the same actor issued this dot after `other`.
    #[inline]
    pub(super) fn is_after(self, other: Self) -> bool {
        self.actor == other.actor && self.count > other.count
    }

    /// Returns an integer that sorts in the same order as the dot.
    #[inline]
    pub(super) fn rank(self) -> u128 {
        let Actor { node, disk, turn } = self.actor;
        let server_bit = u64::from(turn > 0) << 63; // node IDs never reach this bit
        let [high, low] = [
            server_bit | u64::from(node.0) << 32 | u64::from(disk),
            u64::from(turn) << 32 | u64::from(self.count),
        ];
        u128::from(high) << 64 | u128::from(low)
    }
}

/// Hashes two words rather than four. Fingerprints depend on this layout.
impl Hash for Dot {
    #[inline]
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.actor.packed());
        state.write_u64(u64::from(self.actor.turn) | u64::from(self.count) << 32);
    }
}
