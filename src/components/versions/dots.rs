//! The names of writes.
use std::cmp::Ordering;
use std::hash::{Hash, Hasher};

use distlab_data::{Deserialize, Serialize};
use distlab_sim::NodeId;

/// Who gives names to writes: a node, as long as it remembers which it has given. After that it goes on as another.
///
/// Clients come first in every order: of them there are few where a version's own line goes on, and those are looked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Actor {
    /// Which node.
    pub node: NodeId,
    /// On which of its disks: in which of its lives that was blank. Of a client: in which of its lives.
    pub disk: u32,
    /// How often it has forgotten something there, counted from 1; 0: it is a client.
    pub turn: u32,
}

impl Actor {
    /// A node that has not forgotten anything.
    pub const fn new(node: NodeId) -> Self {
        Self { node, disk: 1, turn: 1 }
    }

    /// A client in one of its lives.
    pub const fn client(node: NodeId, life: u32) -> Self {
        Self { node, disk: life, turn: 0 }
    }

    /// Node and disk as one word.
    #[inline]
    fn life(self) -> u64 {
        u64::from(self.node.0) | u64::from(self.disk) << 32
    }

    /// Whether it names requests.
    #[inline]
    pub const fn is_client(self) -> bool {
        self.turn == 0
    }
}

impl Hash for Actor {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.life(), self.turn).hash(state);
    }
}
impl Ord for Actor {
    fn cmp(&self, other: &Self) -> Ordering {
        let key = |it: &Self| (!it.is_client(), it.node, it.disk, it.turn);
        key(self).cmp(&key(other))
    }
}
impl PartialOrd for Actor {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// The name of a write to a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Dot {
    /// Who took it.
    pub actor: Actor,
    /// Which of the actor's writes to this key, counted from 1.
    pub count: u32,
}

impl Dot {
    /// Whether the same actor has given it later than another one.
    #[inline]
    pub(super) fn is_after(self, other: Self) -> bool {
        self.actor == other.actor && self.count > other.count
    }

    /// One number that orders dots as they are ordered.
    #[inline]
    pub(super) fn rank(self) -> u128 {
        let Actor { node, disk, turn } = self.actor;
        let serves = u64::from(turn > 0) << 63; // no world has so many nodes that this were part of a number
        let [high, low] = [
            serves | u64::from(node.0) << 32 | u64::from(disk),
            u64::from(turn) << 32 | u64::from(self.count),
        ];
        u128::from(high) << 64 | u128::from(low)
    }
}

/// Hashes two words rather than four. Fingerprints depend on this layout.
impl Hash for Dot {
    #[inline]
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.actor.life());
        state.write_u64(u64::from(self.actor.turn) | u64::from(self.count) << 32);
    }
}
