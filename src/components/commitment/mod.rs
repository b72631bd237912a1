//! Types shared by the atomic commit protocols: transaction identifiers, the operations of a transaction at
//! one participant, its write set and locks, and the records that survive a crash.
mod describe;
mod ledger;
mod locks;
mod work;

use std::fmt;
use std::sync::Arc;

pub use describe::{compose, describe};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::NodeId;
pub use ledger::{Collecting, Ledger, Open, Record, RecordedOutcome, Write};
pub use locks::Locks;
pub use work::{Key, Op, Part, Staged, Values, stage};

/// Unique identifier of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Txn {
    /// The client that began the transaction.
    pub client: NodeId,
    /// The client's sequence number for the transaction. It is never reused, even after a crash.
    pub seq: u64,
}

impl Txn {
    /// Returns the identifier of the `count`-th transaction (from 1) in the given incarnation of `client`.
    pub fn new(client: NodeId, incarnation: u32, count: u32) -> Self {
        Self { client, seq: (u64::from(incarnation.max(1) - 1) << 32) | u64::from(count) }
    }

    /// Packs the identifier into an integer for trace notes: client (16 bits), incarnation (16) and count
    /// (32). Identifiers that exceed these widths can collide.
    pub fn number(self) -> u64 {
        (u64::from(self.client.0) << 48) | (self.seq & 0xffff_ffff_ffff)
    }

    /// Formats the identifier for the message of an invariant violation. The client is written in its `Debug`
    /// form, which the simulator replaces with the node's name.
    pub fn named(self) -> String {
        let text = self.to_string();
        format!("{:?}.{}", self.client, text.split_once('.').map_or("", |(_, rest)| rest))
    }
}

/// Formats as `client.count`, or as `client.incarnation.count` after the client's first crash.
impl fmt::Display for Txn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (incarnation, count) = ((self.seq >> 32) + 1, self.seq & 0xffff_ffff);
        match incarnation {
            1 => write!(f, "{}.{count}", self.client.0),
            _ => write!(f, "{}.{incarnation}.{count}", self.client.0),
        }
    }
}

/// The participants of a transaction, without the coordinator, in the order in which the client listed them.
pub type Participants = Arc<[NodeId]>;

/// The values that a transaction read, in the order of its operations. Operations without a result are
/// omitted.
pub type Answers = Arc<[distlab_sim::Value]>;

/// The outcome of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Decision {
    /// The transaction takes effect at all participants.
    Commit,
    /// The transaction takes effect at no participant.
    Abort,
}
