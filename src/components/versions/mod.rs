//! Versions of a value that is written in several places: who had seen what, and which versions that leaves.
//!
//! Whoever writes says what it has read: a [`Context`]. What is written is a [`Version`] with a name of its own, its *dot*: which
//! node took it, and which of that node's writes to this key it is. Versions that were written without knowledge of each other
//! are [`Siblings`]: all of them stay, until somebody who has read them writes what replaces them.
//!
//! | rule | a version goes when another one's | |
//! |---|---|---|
//! | [`Rule::Dotted`] | writer had seen exactly it | Preguiça et al., *Dotted Version Vectors* (2010) |
//! | [`Rule::Vector`] | clock is nowhere behind its own | DeCandia et al., *Dynamo* (2007), section 4.4 |
//! | [`Rule::Timestamp`] | time is later | last write wins |
//!
//! Only the first loses nothing. A vector clock says "all writes that this node took, up to that one", also those that the
//! writer had not seen: two clients that write through one node replace each other's values.
//!
//! A client that gets no answer asks another node, and then both may take its write, each under a dot of its own. So a write
//! has a second name, its *request*, which the client gives. By that all know it again: of two versions of one request one
//! stays, and who has seen either has seen both.
//!
//! ```
//! use distlab_components::versions::{Actor, Context, Rule, Siblings};
//! use distlab_sim::NodeId;
//!
//! let (node, rule) = (Actor::new(NodeId(0)), Rule::Dotted);
//! let first = Siblings::default().with(rule.version(&Siblings::default(), &Context::default(), node, Some(1.into()), 0));
//! let seen = first.context(); // both of two clients have read it
//! let one = first.with(rule.version(&first, &seen, node, Some(2.into()), 0));
//! let both = one.with(rule.version(&one, &seen, node, Some(3.into()), 0));
//! assert_eq!(both.values(), [2.into(), 3.into()]);
//! ```
mod clock;
mod dots;
mod list;
mod seen;
mod siblings;
#[cfg(test)]
mod tests;
mod trie;

use std::sync::Arc;

pub use clock::{Clock, Entry};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, Reading, Value};
pub use dots::{Actor, Dot};
pub use seen::{Run, Seen};
pub use siblings::{Change, Siblings, distinct};
use smallvec::SmallVec;

/// What a write says of its place among others.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Stamp {
    /// Nothing but what its writer had seen.
    Seen,
    /// A vector clock.
    Clock(Arc<Clock>),
    /// When it was taken, by the clock of the node that took it.
    Time(Reading),
}

/// A value as somebody wrote it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Version {
    /// Its name.
    pub dot: Dot,
    /// What was written; `None`: a tombstone, which says that what was there is deleted.
    pub value: Option<Value>,
    /// Exactly what its writer had seen of this key.
    pub seen: Seen,
    /// What decides, where that does not.
    pub stamp: Stamp,
    /// The name that its client has given it, whoever takes it; `None`: nobody repeats it.
    #[serde(default)]
    pub request: Option<Dot>,
}

impl Version {
    /// Whether it takes the place of another one.
    pub fn replaces(&self, other: &Self) -> bool {
        match (&self.stamp, &other.stamp) {
            (Stamp::Time(own), Stamp::Time(time)) => (own, self.dot) > (time, other.dot),
            _ if self.is_again(other) => self.dot < other.dot,
            (Stamp::Clock(own), Stamp::Clock(clock)) => self.dot != other.dot && own.covers(clock),
            _ => self.has_seen(other),
        }
    }

    /// Whether it takes the place of another write, whose name is not lost with that.
    fn succeeds(&self, other: &Self) -> bool {
        self.dot != other.dot && !self.is_again(other) && self.replaces(other) && self.may_drop(other)
    }

    /// Whether its writer had seen another version, under whatever name.
    #[inline]
    pub fn has_seen(&self, other: &Self) -> bool {
        match other.request {
            Some(request) => self.seen.has(request),
            // An actor counts on from all that the writer has seen.
            None => {
                let is_later = self.dot.actor != other.dot.actor || self.dot.count > other.dot.count;
                is_later && self.seen.has(other.dot)
            }
        }
    }

    /// Whether it is of the same request as another version, taken by somebody else.
    #[inline]
    fn is_again(&self, other: &Self) -> bool {
        self.request.is_some() && self.request == other.request && self.dot != other.dot
    }

    /// Whether the name of a version that it replaces is not lost with that.
    #[inline]
    fn may_drop(&self, other: &Self) -> bool {
        !matches!(self.stamp, Stamp::Seen) || self.seen.has(other.dot)
    }

    /// Does nothing. Kept so that existing callers compile.
    #[doc(hidden)]
    pub fn prefetch(self: &Arc<Self>) {}

    /// The name by which all know it, whoever has taken it: its request, if it has one.
    pub fn name(&self) -> Dot {
        self.request.unwrap_or(self.dot)
    }

    /// Whether it has a name.
    pub fn is_named(&self, name: Dot) -> bool {
        self.dot == name || self.request == Some(name)
    }

    /// What one knows who has read this version alone.
    #[inline]
    pub fn context(&self) -> Context {
        let clock = match &self.stamp {
            Stamp::Clock(clock) => (**clock).clone(),
            _ => Clock::default(),
        };
        let values = SmallVec::from_buf([self.value.clone().unwrap_or_default()]);
        Context { seen: self.seen_with_it(), clock, values }
    }

    /// What one has seen who has read this version alone.
    #[inline]
    pub fn seen_with_it(&self) -> Seen {
        self.seen.with(self.request, self.dot)
    }

    /// Its client, if that had seen no requests but its own: then it takes the place of nobody else's.
    #[inline]
    fn alone(&self) -> Option<NodeId> {
        let client =
            self.request.filter(|it| it.actor.is_client() && matches!(self.stamp, Stamp::Seen))?.actor.node;
        self.seen.has_only_requests_of(client).then_some(client)
    }

    #[inline]
    fn is(&self, other: &Self) -> bool {
        self.dot == other.dot && self.stamp == other.stamp
    }
}

/// What somebody has read of a key. Whoever writes with it replaces that, and nothing else.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Context {
    /// The writes, and what their writers had seen.
    #[serde(default)]
    pub seen: Seen,
    /// Their clocks together, where there are any.
    #[serde(default)]
    pub clock: Clock,
    /// The values; null for what is deleted.
    #[serde(default)]
    pub values: SmallVec<[Value; 1]>,
}

/// By which rule a version takes the place of another.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Rule {
    /// Its writer had seen it.
    #[default]
    Dotted,
    /// Its vector clock covers the other's.
    Vector {
        /// How many entries a clock has at most.
        limit: Option<u32>,
    },
    /// It is later.
    Timestamp,
}

impl Rule {
    /// What `actor` makes of a value that somebody writes who has read `context`, where it has `held`. `now` only matters where
    /// the latest write wins.
    pub fn version(
        self,
        held: &Siblings,
        context: &Context,
        actor: Actor,
        value: Option<Value>,
        now: Reading,
    ) -> Version {
        let count = held.last(actor).max(context.seen.last(actor)).saturating_add(1);
        self.named(Dot { actor, count }, context, value, now)
    }

    /// What somebody writes who has read `context`, under a name that nobody has given yet.
    pub fn named(self, dot: Dot, context: &Context, value: Option<Value>, now: Reading) -> Version {
        let stamp = match self {
            Self::Dotted => Stamp::Seen,
            Self::Vector { limit } => Stamp::Clock(Arc::new(context.clock.after(dot, limit))),
            Self::Timestamp => Stamp::Time(now),
        };
        Version { dot, value, seen: context.seen.clone(), stamp, request: None }
    }
}
