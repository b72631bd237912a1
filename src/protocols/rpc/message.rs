//! Messages, timers, and the operations that an application submits.
use std::sync::Arc;

use distlab_components::json::Json;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Bytes, NodeId, OpId, Time};

use super::shape::Shape;
use crate::tcp::{self, Written};

/// An encoded request or reply, together with its packed `Head`.
pub type Packet = Arc<Written>;

/// A message between RPC nodes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Msg {
    /// A request to execute a method.
    Request(#[serde(with = "distlab_data::shared")] Packet),
    /// The reply to a request.
    Reply(#[serde(with = "distlab_data::shared")] Packet),
    /// The client has cancelled a call.
    Cancel(#[serde(with = "distlab_data::shared")] Packet),
    /// Sent by the application to its own client node, to cancel an operation.
    Abandon(OpId),
    /// A TCP segment, which carries requests, replies and cancellations.
    Segment(tcp::Msg),
}

/// The kind of a packet.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// A request to execute a method.
    #[default]
    Request,
    /// The cancellation of a call.
    Cancel,
    /// A reply: the method was executed, and the body is its result.
    Done,
    /// A reply: the call had no effect, and never will.
    Failed,
    /// A reply: the server cannot tell whether the call had an effect.
    Unknown,
    /// A reply: the outcome is not known yet, for example because a nested call got no reply. The client may
    /// retry.
    Again,
    /// A reply: the method was executed and changed no state. Sent only for nested calls.
    Read,
    /// The method raised an error. The server converts this to `Failed` or `Unknown` before it replies.
    Raised,
}

const KINDS: [Kind; 8] = [
    Kind::Request,
    Kind::Cancel,
    Kind::Done,
    Kind::Failed,
    Kind::Unknown,
    Kind::Again,
    Kind::Read,
    Kind::Raised,
];

/// The bit position of the kind in the last word of a packed header.
const KIND_SHIFT: u32 = 60;

/// The header of a packet. It does not count toward the packet's size.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Head {
    /// The kind of the packet.
    pub kind: Kind,
    /// The call number.
    pub number: u64,
    /// All of the client's calls with lower numbers have ended.
    pub below: u64,
    /// The original call number. It differs from `number` only with the mutant `NewNumber`.
    pub first: u64,
    /// Encodes the locks held along the call chain, for lock ordering (see `nested.rs`): 0 for a call from a
    /// client, 1 for a nested call whose callers hold no lock, and otherwise `n + 2`, where `n` is the
    /// highest node id among the locked services.
    pub chain: u16,
    /// The client's session, which qualifies its call numbers.
    pub session: u32,
    /// The server's incarnation: in a request, the one that the client knew when the call started; in a
    /// reply, the current one.
    pub life: u32,
    /// The time until the client's deadline, in nanoseconds; `None` if there is no deadline.
    pub left: Option<Time>,
}

impl Head {
    /// Packs the header into four words.
    pub fn packed(&self) -> [u64; 4] {
        let behind = |it: u64, max: u32| (self.number - it.min(self.number)).min(max.into());
        let left = self.left.map_or(0, |it| it.clamp(1, (1 << KIND_SHIFT) - 1));
        [
            self.number,
            behind(self.below, u32::MAX) << 32
                | u64::from(self.chain) << 16
                | behind(self.first, u16::MAX.into()),
            u64::from(self.session) << 32 | u64::from(self.life),
            (self.kind as u64) << KIND_SHIFT | left,
        ]
    }

    /// Returns the header of a packet.
    pub fn of(packet: &Packet) -> Self {
        Self::of_packed(packet.aside)
    }

    /// Unpacks the result of [`packed`](Self::packed).
    pub fn of_packed([number, behind, lives, rest]: [u64; 4]) -> Self {
        let left = rest & ((1 << KIND_SHIFT) - 1);
        Self {
            kind: KINDS.get((rest >> KIND_SHIFT) as usize).copied().unwrap_or_default(),
            number,
            below: number.saturating_sub(behind >> 32),
            first: number.saturating_sub(behind & 0xFFFF),
            chain: (behind >> 16) as u16,
            session: (lives >> 32) as u32,
            life: lives as u32,
            left: (left > 0).then_some(left),
        }
    }

    /// Returns the call's id in traces, which combines the client, its session and the call number.
    pub fn name(&self, client: NodeId) -> u64 {
        u64::from(client.0) << 48 | u64::from(self.session & 0xFF) << 40 | (self.first & 0xFF_FFFF_FFFF)
    }

    /// Returns a packet with this header and the body `bytes`.
    pub fn with_body(&self, bytes: Bytes) -> Packet {
        Arc::new(Written { bytes, aside: self.packed() })
    }
}

/// A timer of an RPC node. A call is identified by its original call number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timer {
    /// An attempt of this call has timed out, or its backoff has ended.
    Again(u64),
    /// The deadline of this call has passed.
    Deadline(u64),
    /// A hedged request of this call is due.
    Hedge(u64),
    /// The request or result of this call has passed through the client's stack.
    Layers(u64),
    /// The execution time of the method with this id has elapsed.
    Work(u64),
    /// A TCP timer.
    Tcp(tcp::Timer),
}

/// An operation that the application submits to a client.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Call {
    /// Calls a remote method.
    Call {
        /// The method's name, as `Service.Method`.
        method: Arc<str>,
        /// The arguments.
        #[serde(default = "no_params")]
        params: Arc<[Json]>,
        /// The time limit for the whole call, including retries, in nanoseconds.
        #[serde(default)]
        deadline: Option<Time>,
        /// The timeout of each attempt, in nanoseconds. By default the backoff interval serves as the
        /// timeout.
        #[serde(default)]
        attempt: Option<Time>,
        /// The type that the result must have; `None` accepts any type.
        #[serde(default)]
        wants: Option<Shape>,
    },
}

fn no_params() -> Arc<[Json]> {
    Arc::new([])
}

/// The outcome of a call, as reported to the application.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reply {
    /// The method was executed.
    Done {
        /// The method's result.
        result: Json,
        /// Number of requests sent.
        attempts: u32,
    },
    /// The call had no effect, and never will.
    Failed {
        /// The error message.
        error: Arc<str>,
        /// Number of requests sent.
        attempts: u32,
    },
    /// The call may have been executed, or may still be.
    Unknown {
        /// The error message.
        error: Arc<str>,
        /// Number of requests sent.
        attempts: u32,
    },
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn headers_round_trip() {
        let head = Head {
            kind: Kind::Again,
            number: 1 << 40,
            below: (1 << 40) - 7,
            first: (1 << 40) - 1,
            chain: 5,
            session: 3,
            life: 9,
            left: Some(5),
        };
        assert_eq!(Head::of(&head.with_body(Bytes::default())), head);
        assert_eq!(Head::of(&Head::default().with_body(Bytes::default())), Head::default());
    }
}
