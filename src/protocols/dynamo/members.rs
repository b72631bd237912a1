//! Who belongs, as far as a node knows, and how all come to go by another ring without two of them going by rings that have
//! nothing to do with each other.
//!
//! An administrator numbers the changes, and they are made in this order. That there is one, and how far each member is with it,
//! are facts that [gossip](crate::gossip) spreads. A member goes one step further when all others have done the last one:
//!
//! | step | when all are there, a member | so |
//! |---|---|---|
//! | 1 | fetches what it will own | every write goes to the owners of both rings |
//! | 2 | reads from the new ring | every new owner has what was written before |
//! | 3 | writes to the new ring alone: the change is made | nobody reads from the old one |
//!
//! A member takes step 1 when its writes to the old ring alone are over, and step 3 when its reads from that are. So any two
//! members are one step apart at most, and the quorums of two such rings meet. A member that is down holds all changes up, not the
//! clients. If it is lost for good, the administrator says so: from then on no change waits for it, and nobody listens to it.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, SortedMap, SortedSet};

use super::ring::{Member, Ring, Step};
use crate::gossip::Facts as Gossiped;

/// What is known, by topic.
pub type Facts = Gossiped<Topic, Fact>;

/// What a fact is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Topic {
    /// The change of this number, counted from 1.
    Change(u32),
    /// How far a member is.
    Progress(NodeId),
}

/// A fact.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Fact {
    /// What an administrator wants.
    Change(Change),
    /// The change that a member has come to, and its last step in that.
    Progress(u32, u32),
}

/// What an administrator wants.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Change {
    /// Who comes, or leaves.
    pub member: Member,
    /// Whether it comes.
    pub joins: bool,
    /// Whether it is lost: no change waits for it, not even an earlier one.
    #[serde(default)]
    pub lost: bool,
}

/// The steps of a change.
pub const STEPS: u32 = 3;

/// What the facts that a node knows mean for it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct View {
    /// How many changes are made.
    pub made: u32,
    /// The ring after them.
    #[serde(with = "distlab_data::shared")]
    pub ring: Arc<Ring>,
    /// The next change, with the ring after that, and the step that all members have taken.
    pub next: Option<Next>,
    /// Who is lost for good.
    #[serde(default)]
    pub lost: SortedSet<NodeId>,
}

/// A change that is under way.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Next {
    /// What changes.
    pub change: Change,
    /// The ring after it.
    #[serde(with = "distlab_data::shared")]
    pub ring: Arc<Ring>,
    /// The step that all members have taken.
    pub step: u32,
}

/// Who is lost for good, as far as the facts say.
fn lost(facts: &Facts) -> SortedSet<NodeId> {
    let changes = facts.values().map_while(|it| match it {
        Fact::Change(change) => Some(change),
        Fact::Progress(..) => None, // changes come first
    });
    changes.filter(|it| it.lost).map(|it| it.member.node).collect()
}

/// The change and the step that a member has come to.
pub fn progress(facts: &Facts, node: NodeId) -> (u32, u32) {
    match facts.get(&Topic::Progress(node)) {
        Some(Fact::Progress(number, step)) => (*number, *step),
        _ => (0, 0),
    }
}

/// The ring after one more change; none if it makes no sense.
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
    /// Before any change.
    pub fn new(ring: Arc<Ring>) -> Self {
        Self { made: 0, ring, next: None, lost: SortedSet::new() }
    }

    /// Makes of it what the facts say.
    pub fn follow(&mut self, facts: &Facts) {
        self.lost = lost(facts);
        loop {
            let number = self.made + 1;
            if self.next.is_none() {
                let Some(Fact::Change(change)) = facts.get(&Topic::Change(number)) else { return };
                // One that makes no sense changes nothing.
                let ring = shared_after(&self.ring, change).unwrap_or_else(|| self.ring.clone());
                self.next = Some(Next { change: change.clone(), ring, step: 0 });
            }
            let steps = self.concerned().map(|node| match progress(facts, node) {
                (there, step) if there == number => step,
                (there, _) => {
                    if there > number {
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

    /// Who must take part in the next change: all members and whoever joins, but nobody who is lost.
    pub fn concerned(&self) -> impl Iterator<Item = NodeId> + '_ {
        let joins = self.next.iter().filter(|it| it.change.joins).map(|it| it.change.member.node);
        let members = self.ring.members().iter().map(|it| it.node);
        members.chain(joins).filter(move |it| !self.lost.contains(it))
    }

    /// The ring from which it reads.
    pub fn reads(&self) -> &Arc<Ring> {
        self.next.as_ref().filter(|it| it.step >= 2).map_or(&self.ring, |it| &it.ring)
    }

    /// The rings whose owners get every write.
    pub fn writes(&self) -> impl Iterator<Item = &Arc<Ring>> {
        std::iter::once(&self.ring).chain(self.next.as_ref().map(|it| &it.ring))
    }

    /// Everybody who belongs, or will.
    pub fn members(&self) -> SortedMap<NodeId, &Member> {
        self.writes().flat_map(|it| it.members()).map(|it| (it.node, it)).collect()
    }
}
