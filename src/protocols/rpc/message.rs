//! What nodes say, and what they can be asked.
use std::sync::Arc;

use distlab_components::json::Json;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Bytes, NodeId, OpId, Time};

use super::shape::Shape;
use crate::tcp::{self, Written};

/// A message as it travels: bytes that the codec has written, and beside them a `Head`.
pub type Letter = Arc<Written>;

/// A message.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Msg {
    /// To carry out a method.
    Request(#[serde(with = "distlab_data::shared")] Letter),
    /// What came of it.
    Reply(#[serde(with = "distlab_data::shared")] Letter),
    /// Nobody waits for it any more.
    Cancel(#[serde(with = "distlab_data::shared")] Letter),
    /// From outside, to the client itself: to wait no more for an operation.
    Abandon(OpId),
    /// What carries any of these over a connection.
    Segment(tcp::Msg),
}

/// What a letter is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// To carry out a method.
    #[default]
    Request,
    /// Nobody waits for it any more.
    Cancel,
    /// It was carried out, and this is the result.
    Done,
    /// It had no effect, and will have none.
    Failed,
    /// The server cannot tell whether it had an effect.
    Unknown,
    /// Neither can this one yet, since somebody else has not answered: it may be asked again.
    Again,
    /// It was carried out and has changed nothing, and this is the result: only methods are told so.
    Read,
    /// It has raised an error; whether that is certain, the server finds out before it answers.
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

/// Where the kind stands among the bits of the last number.
const KIND: u32 = 60;

/// What goes along with a message, and is no part of what is counted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Head {
    /// What it is.
    pub kind: Kind,
    /// The number of the call.
    pub number: u64,
    /// All calls below this one are over.
    pub below: u64,
    /// The number that the call had first. Another one only where a rule is broken.
    pub first: u64,
    /// 0: a client asks; 1: a method does; 2 and more: so does a method, and of the services whose state is kept up the
    /// chain of calls, the last one is on the node with this number less 2.
    pub chain: u16,
    /// The life of the client whose numbers these are.
    pub session: u32,
    /// The life of the server: the latest that the client knew when it first asked, or the server's own.
    pub life: u32,
    /// How much longer the client waits, in nanoseconds; none: as long as it takes.
    pub left: Option<Time>,
}

impl Head {
    /// As numbers.
    pub fn packed(&self) -> [u64; 4] {
        let behind = |it: u64, most: u32| (self.number - it.min(self.number)).min(most.into());
        let left = self.left.map_or(0, |it| it.clamp(1, (1 << KIND) - 1));
        [
            self.number,
            behind(self.below, u32::MAX) << 32
                | u64::from(self.chain) << 16
                | behind(self.first, u16::MAX.into()),
            u64::from(self.session) << 32 | u64::from(self.life),
            (self.kind as u64) << KIND | left,
        ]
    }

    /// The head of a letter.
    pub fn of(letter: &Letter) -> Self {
        Self::of_packed(letter.aside)
    }

    /// Out of what [`packed`](Self::packed) gave.
    pub fn of_packed([number, behind, lives, rest]: [u64; 4]) -> Self {
        let left = rest & ((1 << KIND) - 1);
        Self {
            kind: KINDS.get((rest >> KIND) as usize).copied().unwrap_or_default(),
            number,
            below: number.saturating_sub(behind >> 32),
            first: number.saturating_sub(behind & 0xFFFF),
            chain: (behind >> 16) as u16,
            session: (lives >> 32) as u32,
            life: lives as u32,
            left: (left > 0).then_some(left),
        }
    }

    /// A name for the call, for traces: of whom, in which of its lives, and which.
    pub fn name(&self, client: NodeId) -> u64 {
        u64::from(client.0) << 48 | u64::from(self.session & 0xFF) << 40 | (self.first & 0xFF_FFFF_FFFF)
    }

    /// A letter with this head.
    pub fn over(&self, bytes: Bytes) -> Letter {
        Arc::new(Written { bytes, aside: self.packed() })
    }
}

/// A timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timer {
    /// A call has not been answered in time, or may be sent again now.
    Again(u64),
    /// A call has waited as long as it may.
    Deadline(u64),
    /// A call gets a second request.
    Hedge(u64),
    /// A call has come down through the layers, or its answer up.
    Layers(u64),
    /// A method has computed.
    Work(u64),
    /// Of a connection.
    Tcp(tcp::Timer),
}

/// What a client can be asked.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Call {
    /// To have a method carried out.
    Call {
        /// `Service.Method`.
        method: Arc<str>,
        /// What it is given.
        #[serde(default = "nothing")]
        params: Arc<[Json]>,
        /// How long all of it may take.
        #[serde(default)]
        deadline: Option<Time>,
        /// How long each request waits for its answer, if not as long as the next one waits.
        #[serde(default)]
        attempt: Option<Time>,
        /// What the client takes the result for, if it minds.
        #[serde(default)]
        wants: Option<Shape>,
    },
}

fn nothing() -> Arc<[Json]> {
    Arc::new([])
}

/// What the asker is told.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reply {
    /// It was carried out.
    Done {
        /// What it returned.
        result: Json,
        /// How many requests were sent.
        attempts: u32,
    },
    /// It had no effect, and will have none.
    Failed {
        /// Why.
        error: Arc<str>,
        /// How many requests were sent.
        attempts: u32,
    },
    /// Nobody knows whether it was carried out, or will be.
    Unknown {
        /// Why.
        error: Arc<str>,
        /// How many requests were sent.
        attempts: u32,
    },
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn heads_travel_as_numbers() {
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
        assert_eq!(Head::of(&head.over(Bytes::default())), head);
        assert_eq!(Head::of(&Head::default().over(Bytes::default())), Head::default());
    }
}
