//! What servers and clients say, and what they can be asked.
use std::borrow::Cow;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use distlab_components::answered::Session;
use distlab_components::versions::{Actor, Context, Dot, Seen, Siblings, Stamp, Version};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Aside, Hashed, Label, NodeId, Value};
use smallvec::SmallVec;

use super::config::Quorum;
use super::members::{Change, Fact, Facts, Topic};
use super::ring::Place;
use crate::gossip;

/// What a client wants.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Ask {
    /// The client's name for it.
    pub session: Session,
    /// The key.
    pub place: Place,
    /// What it is about.
    pub what: What,
    /// How many nodes must answer.
    pub quorum: Quorum,
    /// Whom the client could not reach.
    pub skip: Vec<NodeId>,
    /// How many changes of members the client knows of.
    pub made: u32,
}

/// In few words: every input is hashed.
impl Hash for Ask {
    #[inline]
    fn hash<H: Hasher>(&self, state: &mut H) {
        let Self { session, place, what, quorum: Quorum { r, w, pr, pw, n }, skip, made } = self;
        let pair = |high: u32, low: u32| u64::from(high) << 32 | u64::from(low);
        (pair(session.client.0, session.lane), session.seq, place, pair(*r, *w), pair(*made, what.number()))
            .hash(state);
        if pr | pw | n > 0 || !skip.is_empty() {
            (pr, pw, n, skip).hash(state);
        }
        match what {
            What::Get => {}
            What::Put { value, context, .. } => (value, context).hash(state),
            What::Replace { value, last, .. } => (value, last).hash(state),
        }
    }
}

impl Ask {
    /// The name of a write, by which everybody knows it again who is asked for it.
    #[inline]
    pub fn request(&self) -> Option<Dot> {
        let number = self.what.number();
        let actor = Actor::client(self.session.client, (self.session.seq >> 32) as u32);
        (number > 0).then_some(Dot { actor, count: number })
    }

    /// What is written, under the name and with the stamp that it was given. Where `made` is just that, it is shared.
    #[inline]
    pub(super) fn version(&self, dot: Dot, stamp: Stamp, made: Option<Arc<Version>>) -> Arc<Version> {
        let (what, request) = (&self.what, self.request());
        let is_it = |it: &Arc<Version>| {
            (it.dot, it.request, &it.stamp, it.value.as_ref()) == (dot, request, &stamp, what.value())
                && what.is_seen(&it.seen)
        };
        made.filter(is_it).unwrap_or_else(|| {
            Arc::new(Version { dot, value: what.value().cloned(), seen: what.seen(), stamp, request })
        })
    }
}

/// What a request is about.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum What {
    /// All versions.
    Get,
    /// A new version.
    Put {
        /// The value; none: what is there is deleted.
        value: Option<Value>,
        /// What the client has read, and replaces.
        context: Arc<Context>,
        /// Which of the writes of this key that the client has asked for in this life, counted from 1.
        #[serde(default)]
        number: u32,
    },
    /// The same where the client has read or written one version: that says all that a context would.
    Replace {
        /// The value; none: what is there is deleted.
        value: Option<Value>,
        /// What it replaces.
        #[serde(with = "distlab_data::shared")]
        last: Arc<Version>,
        /// Which of the client's writes of this key.
        number: u32,
    },
}

impl What {
    /// Whether something is to be written.
    #[inline]
    pub fn writes(&self) -> bool {
        !matches!(self, Self::Get)
    }

    /// What is to be written; none also for a deletion.
    #[inline]
    pub fn value(&self) -> Option<&Value> {
        match self {
            Self::Get => None,
            Self::Put { value, .. } | Self::Replace { value, .. } => value.as_ref(),
        }
    }

    #[inline]
    fn number(&self) -> u32 {
        match self {
            Self::Get => 0,
            Self::Put { number, .. } | Self::Replace { number, .. } => *number,
        }
    }

    /// What the client has read, and replaces.
    pub fn context(&self) -> Cow<'_, Context> {
        match self {
            Self::Get => Cow::Owned(Context::default()),
            Self::Put { context, .. } => Cow::Borrowed(context),
            Self::Replace { last, .. } => Cow::Owned(last.context()),
        }
    }

    /// The writes in that context.
    #[inline]
    pub fn seen(&self) -> Seen {
        match self {
            Self::Get => Seen::default(),
            Self::Put { context, .. } => context.seen.clone(),
            Self::Replace { last, .. } => last.seen_with_it(),
        }
    }

    /// Whether a set is known to be that one, without making it.
    #[inline]
    fn is_seen(&self, seen: &Seen) -> bool {
        match self {
            Self::Get => false,
            Self::Put { context, .. } => *seen == context.seen,
            Self::Replace { last, .. } => {
                last.request.is_some_and(|it| seen.is_one_more(&last.seen, it, last.dot))
            }
        }
    }

    /// The values in that context.
    #[inline]
    pub fn replaced(&self) -> SmallVec<[Value; 1]> {
        match self {
            Self::Get => SmallVec::new(),
            Self::Put { context, .. } => context.values.clone(),
            Self::Replace { last, .. } => SmallVec::from_buf([last.value.clone().unwrap_or_default()]),
        }
    }
}

/// What a client is told.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Answer {
    /// What there is.
    Got {
        /// The versions.
        siblings: Siblings,
        /// Who answered the coordinator first.
        fastest: NodeId,
    },
    /// It is written. The client knows what, and what that replaces.
    Put {
        /// Under which name.
        dot: Dot,
        /// And with which stamp.
        stamp: Stamp,
        /// The version, so that the client need not make it again. Nothing may hang on it: an exploration keeps one of all
        /// messages that are equal otherwise.
        #[serde(skip)]
        made: Aside<Option<Arc<Version>>>,
    },
    /// Too few nodes can be reached.
    Unavailable {
        /// How many have answered.
        reached: u32,
        /// Whether somebody may have what was to be written.
        spread: bool,
    },
}

/// A key and versions of it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Packet {
    /// The key.
    pub place: Place,
    /// The versions.
    pub siblings: Siblings,
}

impl Packet {
    /// One to be stored by several.
    pub fn to_store(place: Place, siblings: Siblings) -> Arc<Hashed<Self>> {
        Arc::new(Self { place, siblings }.into())
    }
}

/// A node of a tree.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Spot {
    /// The tree: which part of the ring it is about.
    pub part: u32,
    /// How far below the root.
    pub level: u32,
    /// Which one there, from the left.
    pub index: u32,
    /// Its hash.
    pub hash: u128,
}

/// A message. Who sent it stands on the envelope.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Msg {
    /// A client asks.
    Ask(Arc<Ask>),
    /// The answer to a client.
    Told {
        /// On which of its lanes.
        lane: u32,
        /// Which of the lane's operations.
        seq: u64,
        /// The answer.
        answer: Answer,
    },
    /// A member hands a request on to one who coordinates it.
    Pass {
        /// Its number for it.
        request: u64,
        /// The request.
        ask: Arc<Ask>,
    },
    /// The answer to that.
    Passed {
        /// For which of its requests.
        request: u64,
        /// The answer.
        answer: Answer,
    },
    /// Versions to store.
    Store {
        /// For which of the sender's requests; 0: none, and no answer.
        request: u64,
        /// The versions.
        packet: Arc<Hashed<Packet>>,
        /// Whether they are for a copy of its own.
        copy: bool,
        /// For whom they are to be kept.
        hints: Option<Arc<[NodeId]>>,
    },
    /// They are stored.
    Stored {
        /// For which request.
        request: u64,
        /// Whether there was room.
        took: bool,
    },
    /// A question for all versions.
    Read {
        /// For which of the sender's requests.
        request: u64,
        /// Of which key.
        place: Place,
    },
    /// The answer to it.
    Holds {
        /// For which request.
        request: u64,
        /// The versions.
        siblings: Siblings,
    },
    /// Whether the other can be reached.
    Ping,
    /// It can.
    Pong,
    /// What the other has missed.
    HandOff(Arc<Packet>),
    /// It has that now.
    Took(Arc<Packet>),
    /// Nodes of trees, to be compared.
    Compare {
        /// By the ring after how many changes.
        made: u32,
        /// The nodes.
        spots: Arc<[Spot]>,
    },
    /// The keys below a leaf that differs, each with a hash of its versions.
    Leaf {
        /// By the ring after how many changes.
        made: u32,
        /// The tree and the leaf.
        leaf: (u32, u32),
        /// The keys.
        keys: Arc<[(Place, u128)]>,
    },
    /// What the sender has of a key on which the two differ.
    Differs(Arc<Packet>),
    /// Whether the other has exactly this tombstone, if it is an owner, and nothing for owners of the key.
    Bury(Arc<Packet>),
    /// It has.
    Buried(Arc<Packet>),
    /// All have it: it may be forgotten.
    Forget(Arc<Packet>),
    /// What the sender will own after a change.
    Fetch {
        /// Which change.
        number: u32,
    },
    /// That.
    Contents {
        /// For which change.
        number: u32,
        /// The copies.
        packets: Arc<Vec<Packet>>,
    },
    /// What is known of members, for a client.
    Members(Facts),
    /// Members talk about members.
    Gossip(gossip::Msg<Topic, Fact>),
}

/// A timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timer {
    /// A client has waited long for an answer on this lane.
    Retry(u32),
    /// A server has waited long for answers.
    Wait,
    /// Nobody waits any more for what a server was asked in an earlier life.
    Sure,
    /// The time to try those again who could not be reached.
    Probe,
    /// The time to hand off more.
    HandOff,
    /// An owner has been away for longer than hints are kept for it.
    Window(NodeId),
    /// The time to compare trees with somebody.
    Compare,
    /// Tombstones have become older.
    Grace,
    /// The time to ask again for what it will own.
    Fetch,
    /// The time to gossip.
    Gossip(gossip::Round),
}

/// How an operation is to be done, if not as usual.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Manner {
    /// How many nodes must answer.
    #[serde(default)]
    pub quorum: Option<Quorum>,
    /// Whom to ask first.
    #[serde(default)]
    pub node: Option<NodeId>,
    /// Whether nobody wants to know what was read but the values.
    #[serde(default)]
    pub brief: bool,
}

/// What a node can be asked.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Call {
    /// Of a client: to read a key.
    Get {
        /// Which.
        key: Arc<str>,
        /// How.
        #[serde(default)]
        manner: Manner,
    },
    /// Of a client: to write a key.
    Put {
        /// Which.
        key: Arc<str>,
        /// What; none: to delete what is there.
        value: Option<Value>,
        /// What it replaces; none: what this client has read last.
        #[serde(default)]
        context: Option<Arc<Context>>,
        /// How.
        #[serde(default)]
        manner: Manner,
    },
    /// Of a client: to read a key, and to write it when it has.
    Update {
        /// Which.
        key: Arc<str>,
        /// What; none: all siblings, as one list without repetitions, if there are any.
        #[serde(default)]
        value: Option<Value>,
        /// How.
        #[serde(default)]
        manner: Manner,
    },
    /// Of a member: to spread that others belong.
    Change {
        /// Which change this is.
        number: u32,
        /// What changes.
        change: Change,
    },
    /// Of a server: to send another one what it has of a key.
    Send {
        /// Which key.
        key: Arc<str>,
        /// To whom.
        to: NodeId,
    },
    /// Of a server: to forget a tombstone, whoever else has it.
    Reap {
        /// Of which key.
        key: Arc<str>,
    },
    /// Of a server: to say who owns a key, and who stands in for owners, in this order.
    Owners {
        /// Which key.
        key: Arc<str>,
    },
    /// Of a server: to compare all that both own with another one, now.
    Compare {
        /// With whom.
        with: NodeId,
    },
}

/// What the asker is told.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reply {
    /// The values of a key.
    Got {
        /// All of them; null for a deletion that somebody did not know of who wrote.
        values: Vec<Value>,
        /// What one writes with who has read this.
        context: Option<Arc<Context>>,
        /// Who coordinated it.
        node: NodeId,
    },
    /// A key is written.
    Put {
        /// The name of the write.
        dot: Dot,
        /// The one that the client has given it.
        #[serde(default)]
        request: Option<Dot>,
        /// The value, where the client had to make it.
        value: Option<Value>,
        /// The values that it replaces; null where there was none.
        replaced: SmallVec<[Value; 1]>,
        /// What one writes with who has seen this, and no more.
        context: Option<Arc<Context>>,
        /// Who coordinated it.
        node: NodeId,
    },
    /// Too few nodes could be reached.
    Unavailable {
        /// How many have answered.
        reached: u32,
        /// Whether somebody may have what was to be written.
        spread: bool,
        /// The values that it replaces.
        replaced: SmallVec<[Value; 1]>,
    },
    /// The owners of a key, and after them all others.
    Owners {
        /// All of them.
        nodes: Vec<NodeId>,
    },
    /// It is done, or under way.
    Done,
    /// The question makes no sense here.
    Refused {
        /// Why.
        reason: Label,
    },
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_is_small() {
        assert!(size_of::<Msg>() <= 56, "{}", size_of::<Msg>());
    }
}
