//! Membership: each node's view of the ring, and the protocol that changes the ring while quorums keep
//! intersecting.
//!
//! An administrator numbers the membership changes, and they are executed in that order.
//! [Gossip](crate::gossip) spreads the changes and each member's progress. A member takes the next step when
//! all members have taken the previous one:
//!
//! | step | when all members have taken it, a member | this is safe because |
//! |---|---|---|
//! | 1 | fetches the data that it will own | every write goes to the owners in both rings |
//! | 2 | reads from the new ring | every new owner has the earlier writes |
//! | 3 | writes only to the new ring: the change is complete | no member reads from the old ring |
//!
//! A member takes step 1 when its writes to only the old ring have finished, and step 3 when its reads from
//! that ring have finished. So any two members are at most one step apart, and their quorums intersect. A
//! member that is down blocks membership changes, but not client requests. If it has failed permanently, the
//! administrator removes it as *lost*: changes no longer wait for it, and servers ignore its messages.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, SortedSet};

use super::ring::{Member, Ring, Step};
use crate::gossip::Facts as Gossiped;

/// The gossiped membership information, by topic.
pub type Facts = Gossiped<Topic, Fact>;

/// The key under which a [`Fact`] is gossiped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Topic {
    /// The membership change with this number, from 1.
    Change(u32),
    /// The progress of this member.
    Progress(NodeId),
}

/// An item of gossiped membership information.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Fact {
    /// A membership change that the administrator has requested.
    Change(Change),
    /// The number of the change that a member has reached, and the last step that it has taken in that
    /// change.
    Progress(u32, u32),
}

/// A membership change: one node joins or leaves.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Change {
    /// The node that joins or leaves.
    pub member: Member,
    /// `true` for a join, `false` for a removal.
    pub joins: bool,
    /// Whether the node has failed permanently. No change waits for such a node, not even an earlier change.
    #[serde(default)]
    pub lost: bool,
}

/// The number of steps in a membership change.
pub const STEPS: u32 = 3;

/// A node's view of the membership, derived from its [`Facts`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct View {
    /// The number of completed membership changes.
    pub made: u32,
    /// The ring after the completed changes.
    #[serde(with = "distlab_data::shared")]
    pub ring: Arc<Ring>,
    /// The change in progress, if any.
    pub next: Option<Next>,
    /// The nodes that were removed as permanently failed.
    #[serde(default)]
    pub lost: SortedSet<NodeId>,
}

/// A membership change in progress.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Next {
    /// The change that the administrator has requested.
    pub change: Change,
    /// The ring after the change.
    #[serde(with = "distlab_data::shared")]
    pub ring: Arc<Ring>,
    /// The last step that all members have taken, or 0.
    pub step: u32,
}

/// Returns the nodes that were removed as permanently failed.
fn lost(facts: &Facts) -> SortedSet<NodeId> {
    let changes = facts.values().map_while(|it| match it {
        Fact::Change(change) => Some(change),
        Fact::Progress(..) => None, // changes sort before progress entries
    });
    changes.filter(|it| it.lost).map(|it| it.member.node).collect()
}

/// Returns the number of the change that `node` has reached, and its last step in that change; `(0, 0)` if
/// none is known.
pub fn progress(facts: &Facts, node: NodeId) -> (u32, u32) {
    match facts.get(&Topic::Progress(node)) {
        Some(Fact::Progress(number, step)) => (*number, *step),
        _ => (0, 0),
    }
}

/// Returns the ring after `change`, or `None` if the change is invalid, such as the join of an existing
/// member.
pub fn after(ring: &Ring, change: &Change) -> Option<Ring> {
    shared_after(ring, change).map(Arc::unwrap_or_clone)
}

/// Like [`after`], but builds the ring only once for all nodes.
fn shared_after(ring: &Ring, change: &Change) -> Option<Arc<Ring>> {
    if ring.has(change.member.node) == change.joins {
        return None;
    }
    ring.after(match change.joins {
        true => Step::Join(change.member.clone()),
        false => Step::Leave(change.member.node),
    })
}

impl View {
    /// Creates the view before any membership change.
    pub fn new(ring: Arc<Ring>) -> Self {
        Self { made: 0, ring, next: None, lost: SortedSet::new() }
    }

    /// Advances the view as far as `facts` allow.
    pub fn update(&mut self, facts: &Facts) {
        self.lost = lost(facts);
        loop {
            let number = self.made + 1;
            if self.next.is_none() {
                let Some(Fact::Change(change)) = facts.get(&Topic::Change(number)) else { return };
                // An invalid change leaves the ring as it is.
                let ring = shared_after(&self.ring, change).unwrap_or_else(|| self.ring.clone());
                self.next = Some(Next { change: change.clone(), ring, step: 0 });
            }
            let steps = self.participants().map(|node| match progress(facts, node) {
                (reached, step) if reached == number => step,
                (reached, _) => {
                    if reached > number {
                        STEPS
                    } else {
                        0
                    }
                }
            });
            let step = steps.min().unwrap_or(STEPS);
            let Some(next) = &mut self.next else { return };
            next.step = step;
            if next.step < STEPS {
                return;
            }
            self.ring = next.ring.clone();
            (self.made, self.next) = (number, None);
        }
    }

    /// Iterates over the nodes that must take part in the next change: all members and the joining node,
    /// except lost nodes.
    pub fn participants(&self) -> impl Iterator<Item = NodeId> + '_ {
        let joins = self.next.iter().filter(|it| it.change.joins).map(|it| it.change.member.node);
        let members = self.ring.members().iter().map(|it| it.node);
        members.chain(joins).filter(move |it| !self.lost.contains(it))
    }

    /// Returns the ring that reads use.
    pub fn reads(&self) -> &Arc<Ring> {
        self.next.as_ref().filter(|it| it.step >= 2).map_or(&self.ring, |it| &it.ring)
    }

    /// Iterates over the rings whose owners receive every write: two during a membership change, otherwise
    /// one.
    pub fn writes(&self) -> impl Iterator<Item = &Arc<Ring>> {
        std::iter::once(&self.ring).chain(self.next.as_ref().map(|it| &it.ring))
    }
}
