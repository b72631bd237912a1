//! Versioning for values that are written on several replicas: causal contexts, siblings and conflict
//! resolution.
//!
//! A client passes a [`Context`] with each write, which lists the versions that it has read. The write
//! creates a [`Version`] with a unique ID, its *dot*: the node that accepted the write, and that node's write
//! counter for the key. Concurrent versions are [`Siblings`]. All of them are kept until a client that has
//! read them overwrites them.
//!
//! | rule | version A replaces version B if | source |
//! |---|---|---|
//! | [`Rule::Dotted`] | the writer of A had seen B | Preguiça et al., *Dotted Version Vectors* (2010) |
//! | [`Rule::Vector`] | the vector clock of A dominates that of B | DeCandia et al., *Dynamo* (2007), section 4.4 |
//! | [`Rule::Timestamp`] | A has the later timestamp | last write wins |
//!
//! Only the first rule never loses an update. A vector clock entry covers all writes that a node has accepted
//! up to a count, including writes that the writer has not seen. So two clients that write through the same
//! node overwrite each other's values.
//!
//! A client that gets no response retries at another node, and both nodes may then accept the write under
//! different dots. To deduplicate it, the client gives the write a second ID, its *request* ID. Of two
//! versions with the same request ID only one is kept, and a client that has seen either counts as having
//! seen both.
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
mod merge;
pub mod replaced;
mod seen;
mod siblings;
#[cfg(test)]
mod tests;
mod trie;

use std::fmt;
use std::sync::{Arc, OnceLock};

pub use clock::{Clock, Entry};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Fingerprint, Ghost, NodeId, Reading, Value};
pub use dots::{Actor, Dot};
pub use merge::union;
pub use seen::{DotSet, Run};
pub use siblings::{Change, Siblings, distinct};
use smallvec::SmallVec;

/// The metadata that orders a version relative to others. The variant depends on the [`Rule`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Stamp {
    /// No extra metadata: [`Version::seen`] alone determines the order.
    Seen,
    /// A vector clock.
    Clock(Arc<Clock>),
    /// The time of the write, on the clock of the node that accepted it.
    Time(Reading),
}

/// One written value of a key, with its causal metadata. It does not change once it is in [`Siblings`].
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Version {
    /// The unique ID of the write, assigned by the node that accepted it.
    pub dot: Dot,
    /// The written value, or `None` for a tombstone, which marks a deletion.
    pub value: Option<Value>,
    /// The causal history: exactly the writes to this key that the writer had seen.
    pub seen: DotSet,
    /// The vector clock or timestamp, if the rule uses one instead of `seen`.
    pub stamp: Stamp,
    /// The ID that the client gave the write, which is the same for all retries. `None` if the write is never
    /// retried.
    #[serde(default)]
    pub request: Option<Dot>,
    #[serde(skip)]
    summary: Ghost<OnceLock<Summary>>,
}

/// Cached facts about a version, for each message that carries it. Every read of a key sends all its siblings
/// three times, and the causal history of each can name every client.
#[derive(Clone, Copy)]
struct Summary {
    hash: u64,
    serialized_size: u64,
}

impl fmt::Debug for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Version")
            .field("dot", &self.dot)
            .field("value", &self.value)
            .field("seen", &self.seen)
            .field("stamp", &self.stamp)
            .field("request", &self.request)
            .finish()
    }
}

impl Version {
    /// Creates a version.
    #[inline]
    pub fn new(dot: Dot, value: Option<Value>, seen: DotSet, stamp: Stamp, request: Option<Dot>) -> Self {
        Self { dot, value, seen, stamp, request, summary: Ghost::default() }
    }

    /// Returns this version with another request ID.
    #[must_use]
    pub fn with_request(self, request: Option<Dot>) -> Self {
        Self::new(self.dot, self.value, self.seen, self.stamp, request)
    }

    #[inline]
    fn summary(&self) -> &Summary {
        self.summary.get_or_init(|| Summary {
            hash: Fingerprint::of(self),
            serialized_size: postcard::serialized_size(self).unwrap_or(0) as u64,
        })
    }

    /// Returns `true` if this version supersedes `other`.
    pub fn replaces(&self, other: &Self) -> bool {
        match (&self.stamp, &other.stamp) {
            (Stamp::Time(own), Stamp::Time(time)) => (own, self.dot) > (time, other.dot),
            _ if self.is_duplicate_of(other) => self.dot < other.dot,
            (Stamp::Clock(own), Stamp::Clock(clock)) => self.dot != other.dot && own.covers(clock),
            _ => self.has_seen(other),
        }
    }

    /// Returns `true` if this version supersedes the different write `other`, and `other` can be dropped
    /// without forgetting that its dot was issued.
    fn can_swap_with(&self, other: &Self) -> bool {
        self.dot != other.dot && !self.is_duplicate_of(other) && self.replaces(other) && self.may_drop(other)
    }

    /// Returns `true` if the writer of this version had seen `other`, by its request ID or, if it has none,
    /// by its dot.
    #[inline]
    pub fn has_seen(&self, other: &Self) -> bool {
        // A version cannot have seen a later dot of its own actor, so skip the lookup then.
        match other.request {
            Some(request) => !other.dot.is_after(self.dot) && self.seen.has(request),
            None => {
                let is_later = self.dot.actor != other.dot.actor || self.dot.count > other.dot.count;
                is_later && self.seen.has(other.dot)
            }
        }
    }

    /// Returns `true` if `other` stems from the same client request but has another dot.
    #[inline]
    fn is_duplicate_of(&self, other: &Self) -> bool {
        self.request.is_some() && self.request == other.request && self.dot != other.dot
    }

    /// Returns `true` if dropping the superseded version `other` does not forget that its dot was issued.
    #[inline]
    fn may_drop(&self, other: &Self) -> bool {
        !matches!(self.stamp, Stamp::Seen) || self.seen.has(other.dot)
    }

    /// Returns the greatest count of `actor` in the dot and the causal history, or 0 if there is none.
    fn last(&self, actor: Actor) -> u32 {
        // The dot of a version exceeds all counts of the same actor that its writer had seen.
        if self.dot.actor == actor { self.dot.count } else { self.seen.last(actor) }
    }

    /// Returns the ID that identifies the write on all nodes: its request ID if it has one, otherwise its
    /// dot.
    pub fn name(&self) -> Dot {
        self.request.unwrap_or(self.dot)
    }

    /// Returns `true` if `name` is the dot or the request ID of this version.
    pub fn is_named(&self, name: Dot) -> bool {
        self.dot == name || self.request == Some(name)
    }

    /// Returns the context of a client that has read only this version.
    #[inline]
    pub fn context(&self) -> Context {
        let clock = match &self.stamp {
            Stamp::Clock(clock) => (**clock).clone(),
            _ => Clock::default(),
        };
        let values = SmallVec::from_buf([self.value.clone().unwrap_or_default()]);
        Context { seen: self.causal_history(), clock, values }
    }

    /// Returns the writes that the writer had seen, plus this write.
    #[inline]
    pub fn causal_history(&self) -> DotSet {
        self.seen.with(self.request, self.dot)
    }

    /// Returns the client that wrote this version, if it had seen no other client's writes (a *blind
    /// writer*). Such a version cannot supersede another client's version.
    #[inline]
    fn blind_writer(&self) -> Option<NodeId> {
        let client =
            self.request.filter(|it| it.actor.is_client() && matches!(self.stamp, Stamp::Seen))?.actor.node;
        self.seen.has_only_requests_of(client).then_some(client)
    }

    #[inline]
    fn is(&self, other: &Self) -> bool {
        self.dot == other.dot && self.stamp == other.stamp
    }
}

/// The causal context of a read. A write with this context replaces the versions that were read, and no
/// others.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Context {
    /// The writes that were read, and the writes that their writers had seen.
    #[serde(default)]
    pub seen: DotSet,
    /// The merged vector clocks of the versions that were read. Empty unless the rule is [`Rule::Vector`].
    #[serde(default)]
    pub clock: Clock,
    /// The values that were read, with null for a tombstone.
    #[serde(default)]
    pub values: SmallVec<[Value; 1]>,
}

/// The rule that decides whether one version supersedes another.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Rule {
    /// Dotted version vectors: a version supersedes the versions that its writer had seen.
    #[default]
    Dotted,
    /// Vector clocks: a version supersedes the versions whose clocks its own clock dominates.
    Vector {
        /// The maximum number of entries in a clock, or `None` for no limit.
        limit: Option<u32>,
    },
    /// Last write wins: the version with the later timestamp supersedes the other.
    Timestamp,
}

impl Rule {
    /// Creates the version for a write of `value` with `context`. `actor` is the node that accepts the write,
    /// and `held` the versions that it stores. Only [`Rule::Timestamp`] uses `now`.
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

    /// Creates the version for a write of `value` with `context`, under a `dot` that must be unused.
    pub fn named(self, dot: Dot, context: &Context, value: Option<Value>, now: Reading) -> Version {
        let stamp = match self {
            Self::Dotted => Stamp::Seen,
            Self::Vector { limit } => Stamp::Clock(Arc::new(context.clock.after(dot, limit))),
            Self::Timestamp => Stamp::Time(now),
        };
        Version::new(dot, value, context.seen.clone(), stamp, None)
    }
}
