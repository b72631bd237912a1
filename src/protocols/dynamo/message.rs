//! Dynamo's messages, timers, calls and replies.
use std::borrow::Cow;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use distlab_components::answered::Session;
use distlab_components::versions::{Actor, Context, Dot, DotSet, Siblings, Stamp, Version};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Ghost, Hashed, Label, NodeId, Value};
use smallvec::SmallVec;

use super::config::Quorum;
use super::members::{Change, Fact, Facts, Topic};
use super::ring::RingKey;
use crate::gossip;

/// A client's request to a coordinator.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ClientRequest {
    /// The client, its lane (a slot for one concurrent operation) and the sequence number that identify the
    /// request.
    pub session: Session,
    /// The key, with its position on the ring.
    pub place: RingKey,
    /// The operation to execute.
    pub what: RequestKind,
    /// The quorum sizes for this request.
    pub quorum: Quorum,
    /// The nodes at which the request has already timed out.
    pub skip: Vec<NodeId>,
    /// The number of completed membership changes in the client's view.
    pub made: u32,
}

/// Packs the fields into few words, because the simulator hashes every input.
impl Hash for ClientRequest {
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
            RequestKind::Get => {}
            RequestKind::Put { value, context, .. } => (value, context).hash(state),
            RequestKind::Replace { value, last, .. } => (value, last).hash(state),
        }
    }
}

impl ClientRequest {
    /// Returns the request ID of a write, by which nodes recognize retries, or `None` for a read.
    #[inline]
    pub fn request(&self) -> Option<Dot> {
        let number = self.what.number();
        let actor = Actor::client(self.session.client, (self.session.seq >> 32) as u32);
        (number > 0).then_some(Dot { actor, count: number })
    }

    /// Builds the version that this write creates with `dot` and `stamp`. Reuses `made` if it is that
    /// version.
    #[inline]
    pub(super) fn version(&self, dot: Dot, stamp: Stamp, made: Option<Arc<Version>>) -> Arc<Version> {
        let (what, request) = (&self.what, self.request());
        let matches = |it: &Arc<Version>| {
            (it.dot, it.request, &it.stamp, it.value.as_ref()) == (dot, request, &stamp, what.value())
                && what.is_seen(&it.seen)
        };
        made.filter(matches).unwrap_or_else(|| {
            Arc::new(Version::new(dot, what.value().cloned(), what.seen(), stamp, request))
        })
    }
}

/// The operation that a client requests.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RequestKind {
    /// Reads all versions.
    Get,
    /// Writes a new version.
    Put {
        /// The value to write, or `None` to delete the key.
        value: Option<Value>,
        /// The context: the versions that the client has read and overwrites.
        context: Arc<Context>,
        /// The client's write counter for this key in its current incarnation, from 1.
        #[serde(default)]
        number: u32,
    },
    /// A compact form of `Put` for a context that consists of a single version.
    Replace {
        /// The value to write, or `None` to delete the key.
        value: Option<Value>,
        /// The version to overwrite.
        #[serde(with = "distlab_data::shared")]
        last: Arc<Version>,
        /// The client's write counter for this key in its current incarnation, from 1.
        number: u32,
    },
}

impl RequestKind {
    /// Returns `true` if the operation is a write or a deletion.
    #[inline]
    pub fn writes(&self) -> bool {
        !matches!(self, Self::Get)
    }

    /// Returns the value to write, or `None` for a read or a deletion.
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

    /// Returns the context of a write. It is empty for a read.
    pub fn context(&self) -> Cow<'_, Context> {
        match self {
            Self::Get => Cow::Owned(Context::default()),
            Self::Put { context, .. } => Cow::Borrowed(context),
            Self::Replace { last, .. } => Cow::Owned(last.context()),
        }
    }

    /// Returns the set of writes in the context.
    #[inline]
    pub fn seen(&self) -> DotSet {
        match self {
            Self::Get => DotSet::default(),
            Self::Put { context, .. } => context.seen.clone(),
            Self::Replace { last, .. } => last.causal_history(),
        }
    }

    /// Returns `true` if `seen` is known to equal [`Self::seen`], without building that set.
    #[inline]
    fn is_seen(&self, seen: &DotSet) -> bool {
        match self {
            Self::Get => false,
            Self::Put { context, .. } => *seen == context.seen,
            Self::Replace { last, .. } => {
                last.request.is_some_and(|it| seen.is_one_more(&last.seen, it, last.dot))
            }
        }
    }

    /// Returns the values in the context, which the write overwrites.
    #[inline]
    pub fn replaced(&self) -> SmallVec<[Value; 1]> {
        match self {
            Self::Get => SmallVec::new(),
            Self::Put { context, .. } => context.values.clone(),
            Self::Replace { last, .. } => SmallVec::from_buf([last.value.clone().unwrap_or_default()]),
        }
    }
}

/// A coordinator's response to a client.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Answer {
    /// The result of a read.
    Got {
        /// The versions that were found.
        siblings: Siblings,
        /// The node that responded to the coordinator first.
        fastest: NodeId,
    },
    /// The acknowledgement of a write. It omits the value and the context, which the client already has.
    Put {
        /// The dot that the coordinator assigned.
        dot: Dot,
        /// The vector clock or timestamp that the coordinator assigned.
        stamp: Stamp,
        /// The new version, cached so that the client need not rebuild it. Behavior must not depend on it,
        /// because the model checker merges messages that differ only in this field.
        #[serde(skip)]
        made: Ghost<Option<Arc<Version>>>,
    },
    /// The quorum was not reached.
    Unavailable {
        /// The number of nodes that responded.
        reached: u32,
        /// Whether some node may have stored the write anyway.
        spread: bool,
    },
}

/// A key and some of its versions, as sent between servers.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Packet {
    /// The key.
    pub place: RingKey,
    /// The versions.
    pub siblings: Siblings,
}

impl Packet {
    /// Creates a packet that several [`Msg::Store`] messages can share.
    pub fn to_store(place: RingKey, siblings: Siblings) -> Arc<Hashed<Self>> {
        Arc::new(Self { place, siblings }.into())
    }
}

/// A node of a Merkle tree: its position and its hash.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct MerkleNode {
    /// The partition that the tree covers.
    pub part: u32,
    /// The depth of the node. The root has depth 0.
    pub level: u32,
    /// The index of the node within its level, from the left.
    pub index: u32,
    /// The first 128 bits of the node's hash.
    pub hash: u128,
}

/// A message between Dynamo nodes. The simulator supplies the sender's ID.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Msg {
    /// A client's request.
    Ask(Arc<ClientRequest>),
    /// The response to a client's request.
    Told {
        /// The client's lane (its slot for one concurrent operation) that sent the request.
        lane: u32,
        /// The sequence number of the request on that lane.
        seq: u64,
        /// The result of the request.
        answer: Answer,
    },
    /// A request that a member forwards to a coordinator.
    Pass {
        /// The forwarding member's number for the request.
        request: u64,
        /// The client's request.
        ask: Arc<ClientRequest>,
    },
    /// The response to [`Msg::Pass`].
    Passed {
        /// The forwarding member's number for the request.
        request: u64,
        /// The result of the request.
        answer: Answer,
    },
    /// A request to store versions.
    Store {
        /// The sender's request number, or 0 if no acknowledgement is wanted.
        request: u64,
        /// The key and the versions to store.
        packet: Arc<Hashed<Packet>>,
        /// Whether the receiver should store the versions in its own replica.
        copy: bool,
        /// The owners for which the receiver should store the versions as a hint.
        hints: Option<Arc<[NodeId]>>,
    },
    /// The response to [`Msg::Store`].
    Stored {
        /// The coordinator's request number.
        request: u64,
        /// Whether the versions were stored. `false` if a hint was refused.
        took: bool,
    },
    /// A request for all versions of a key.
    Read {
        /// The sender's request number.
        request: u64,
        /// The key to read.
        place: RingKey,
    },
    /// The response to [`Msg::Read`].
    Holds {
        /// The coordinator's request number.
        request: u64,
        /// The versions in the sender's replica and hint.
        siblings: Siblings,
    },
    /// A probe of a node that is considered unreachable.
    Ping,
    /// The response to [`Msg::Ping`].
    Pong,
    /// Hinted handoff: writes that the receiver has missed.
    HandOff(Arc<Packet>),
    /// The acknowledgement of [`Msg::HandOff`].
    Took(Arc<Packet>),
    /// Anti-entropy: Merkle tree nodes that the receiver should compare with its own.
    Compare {
        /// The number of completed membership changes, which identifies the sender's ring.
        made: u32,
        /// The tree nodes to compare.
        spots: Arc<[MerkleNode]>,
    },
    /// Anti-entropy: the keys in a Merkle tree leaf that differs.
    Leaf {
        /// The number of completed membership changes, which identifies the sender's ring.
        made: u32,
        /// The partition and the index of the leaf.
        leaf: (u32, u32),
        /// The keys, each with a hash of its versions.
        keys: Arc<[(RingKey, u128)]>,
    },
    /// Anti-entropy: the sender's versions of a key on which the two replicas differ.
    Differs(Arc<Packet>),
    /// A proposal to remove a tombstone. The receiver agrees if it has no hint for the key and, if it is an
    /// owner, has exactly this tombstone.
    Bury(Arc<Packet>),
    /// The sender's agreement to [`Msg::Bury`].
    Buried(Arc<Packet>),
    /// An instruction to remove a tombstone, sent to the owners when all members have agreed.
    Forget(Arc<Packet>),
    /// A request for the data that the sender will own after a membership change.
    Fetch {
        /// The number of the membership change.
        number: u32,
    },
    /// The response to [`Msg::Fetch`].
    Contents {
        /// The number of the membership change.
        number: u32,
        /// The replicas that the receiver will own.
        packets: Arc<Vec<Packet>>,
    },
    /// Membership information for a client whose view is outdated.
    Members(Facts),
    /// Membership gossip between servers.
    Gossip(gossip::Msg<Topic, Fact>),
}

/// The bytes that name the kind of a message: one for its variant, and two that select this protocol among all.
const TAG_BYTES: u64 = 3;

impl Msg {
    /// Returns the serialized size of a message that carries siblings, from their cached sizes.
    pub(super) fn size_with_siblings(&self) -> Option<u64> {
        // The nested variant of an answer takes one more byte.
        let (header, siblings) = match self {
            Self::Told { lane, seq, answer: Answer::Got { siblings, fastest } } => {
                (size(&(lane, seq, fastest)) + 1, siblings)
            }
            Self::Passed { request, answer: Answer::Got { siblings, fastest } } => {
                (size(&(request, fastest)) + 1, siblings)
            }
            Self::Store { request, packet, copy, hints } => {
                (size(&(request, &packet.place, copy, hints)), &packet.siblings)
            }
            Self::Holds { request, siblings } => (size(request), siblings),
            _ => return None,
        };
        Some(TAG_BYTES + header + siblings.serialized_size())
    }
}

fn size(value: &impl Serialize) -> u64 {
    postcard::serialized_size(value).unwrap_or(0) as u64
}

/// A timer of a client or a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timer {
    /// The client's request on this lane has timed out.
    Retry(u32),
    /// The server checks for requests that have timed out.
    Wait,
    /// The server has been up for longer than a client's timeout, so a request can no longer be a duplicate
    /// of one from before its restart.
    Sure,
    /// The node pings the nodes that it considers unreachable.
    Probe,
    /// The server hands off the next batch of hints.
    HandOff,
    /// The hint window for this owner has expired.
    Window(NodeId),
    /// The server starts an anti-entropy round.
    Compare,
    /// A tombstone grace period has ended.
    Grace,
    /// The server retransmits its [`Msg::Fetch`] requests.
    Fetch,
    /// The server starts a gossip round.
    Gossip(gossip::Round),
}

/// Per-operation options.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RequestOptions {
    /// Quorum sizes that override the configured ones.
    #[serde(default)]
    pub quorum: Option<Quorum>,
    /// The coordinator to try first.
    #[serde(default)]
    pub node: Option<NodeId>,
    /// Whether the reply omits the context.
    #[serde(default)]
    pub brief: bool,
}

/// An operation that the user invokes on a node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Call {
    /// Reads a key. Only clients accept this call.
    Get {
        /// The key to read.
        key: Arc<str>,
        /// The options for this operation.
        #[serde(default)]
        manner: RequestOptions,
    },
    /// Writes a key. Only clients accept this call.
    Put {
        /// The key to write.
        key: Arc<str>,
        /// The value to write, or `None` to delete the key.
        value: Option<Value>,
        /// The versions to overwrite. `None` stands for the versions that the client has read or written so
        /// far.
        #[serde(default)]
        context: Option<Arc<Context>>,
        /// The options for this operation.
        #[serde(default)]
        manner: RequestOptions,
    },
    /// Reads a key and then overwrites the versions that were read. Only clients accept this call.
    Update {
        /// The key to update.
        key: Arc<str>,
        /// The value to write. `None` writes the union of all siblings, if there are any.
        #[serde(default)]
        value: Option<Value>,
        /// The options for this operation.
        #[serde(default)]
        manner: RequestOptions,
    },
    /// Announces a membership change to a server, which spreads it by gossip.
    Change {
        /// The number of the change, from 1.
        number: u32,
        /// The join or removal.
        change: Change,
    },
    /// Makes a server send its versions of a key to another server.
    Send {
        /// The key to send.
        key: Arc<str>,
        /// The receiving server.
        to: NodeId,
    },
    /// Makes a server remove a tombstone, even if other nodes do not have it yet.
    Reap {
        /// The deleted key.
        key: Arc<str>,
    },
    /// Returns a server's preference list for a key: the owners, followed by their substitutes.
    Owners {
        /// The key to look up.
        key: Arc<str>,
    },
    /// Makes a server start anti-entropy for all partitions that it shares with another server.
    Compare {
        /// The other server.
        with: NodeId,
    },
}

/// The result of a [`Call`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reply {
    /// The result of a read.
    Got {
        /// The values of all siblings. Null stands for a deletion that is concurrent with a write.
        values: Vec<Value>,
        /// The context with which a write overwrites these values; `None` if the `brief` option was set.
        context: Option<Arc<Context>>,
        /// The node that responded: the coordinator, or the member that forwarded the request to it.
        node: NodeId,
        /// The versions that were read, without `seen`, if they have vector clocks or timestamps.
        #[serde(default)]
        versions: Ghost<Option<Arc<Vec<Version>>>>,
    },
    /// The acknowledgement of a write.
    Put {
        /// The dot that the coordinator assigned to the write.
        dot: Dot,
        /// The request ID that the client assigned to the write.
        #[serde(default)]
        request: Option<Dot>,
        /// The written value, which for a merge was computed by the client.
        value: Option<Value>,
        /// The overwritten values, with null if the key had no value.
        replaced: SmallVec<[Value; 1]>,
        /// The context with which a later write overwrites this write; `None` if the `brief` option was set.
        context: Option<Arc<Context>>,
        /// The node that responded: the coordinator, or the member that forwarded the request to it.
        node: NodeId,
        /// The new version, without `seen`, if it has a vector clock or a timestamp. It then also replaces
        /// versions that are not in `replaced`.
        #[serde(default)]
        versions: Ghost<Option<Arc<Vec<Version>>>>,
    },
    /// The quorum was not reached.
    Unavailable {
        /// The number of nodes that responded.
        reached: u32,
        /// Whether some node may have stored the write anyway.
        spread: bool,
        /// The values that the write would have overwritten.
        replaced: SmallVec<[Value; 1]>,
    },
    /// The preference list of a key.
    Owners {
        /// The owners, followed by all other members.
        nodes: Vec<NodeId>,
    },
    /// The call was executed or started.
    Done,
    /// The call is not valid for this node or key.
    Refused {
        /// The reason for the refusal.
        reason: Label,
    },
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cached_sizes_equal_the_serialized_ones() {
        for count in [0, 1, 2, 200] {
            let mut siblings = Siblings::default();
            for node in 0..count {
                let dot = Dot { actor: Actor::new(NodeId(node)), count: 300 };
                let seen = DotSet::default().with(None, Dot { count: 7, ..dot });
                siblings.add(Arc::new(Version::new(dot, Some(1_000.into()), seen, Stamp::Seen, None)));
            }
            let answer = Answer::Got { siblings: siblings.clone(), fastest: NodeId(200) };
            let packet = Packet::to_store(RingKey::of("key".into()), siblings.clone());
            for msg in [
                Msg::Told { lane: 1, seq: 1 << 40, answer: answer.clone() },
                Msg::Passed { request: 1 << 33, answer },
                Msg::Store { request: 5, packet, copy: true, hints: Some([NodeId(3)].into()) },
                Msg::Holds { request: 500, siblings },
            ] {
                assert_eq!(msg.size_with_siblings(), Some(size(&msg) + TAG_BYTES - 1), "{msg:?}");
            }
        }
    }

    #[test]
    fn a_message_is_small() {
        assert!(size_of::<Msg>() <= 56, "{}", size_of::<Msg>());
    }
}
