//! What members say, and what they know of each other.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::NodeId;

/// Which claim about a member is newer: how often it has come up, and how often it has contradicted since. So who comes up
/// again outranks all that was said before.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Incarnation(pub u32, pub u32);

impl Incarnation {
    /// That of a member which has come up once, and was never suspected.
    pub const FIRST: Self = Self(1, 0);
}

/// What a member is taken for; of one incarnation the worse outranks the better.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Standing {
    /// It is up.
    #[default]
    Alive,
    /// Somebody has not been answered.
    Suspect,
    /// It did not contradict in time.
    Dead,
}

/// A piece of news.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Rumour {
    /// Whom it is about.
    pub about: NodeId,
    /// In which of its incarnations.
    pub incarnation: Incarnation,
    /// What it is taken for.
    pub standing: Standing,
    /// Who says so, of those who do the last.
    pub by: NodeId,
}

/// A message. News travel on the back of all.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Msg {
    /// Are you there?
    Ping {
        /// Which of the sender's questions.
        number: u32,
        /// What the sender has to tell.
        news: Vec<Rumour>,
    },
    /// Yes; or: somebody whom you asked about is.
    Ack {
        /// Which of the receiver's questions.
        number: u32,
        /// What the sender has to tell.
        news: Vec<Rumour>,
    },
    /// Is somebody else there? I get no answer.
    PingReq {
        /// Which of the sender's questions.
        number: u32,
        /// Who.
        target: NodeId,
        /// What the sender has to tell.
        news: Vec<Rumour>,
    },
    /// Are you there, asks somebody else?
    PingFor {
        /// Who asks.
        asker: NodeId,
        /// Which of its questions.
        number: u32,
        /// What the sender has to tell.
        news: Vec<Rumour>,
    },
    /// Yes, tell it.
    AckFor {
        /// Who had asked.
        asker: NodeId,
        /// Which of its questions.
        number: u32,
        /// What the sender has to tell.
        news: Vec<Rumour>,
    },
}

impl Msg {
    /// What the sender has to tell.
    pub(super) fn news(&self) -> &[Rumour] {
        match self {
            Self::Ping { news, .. }
            | Self::Ack { news, .. }
            | Self::PingReq { news, .. }
            | Self::PingFor { news, .. }
            | Self::AckFor { news, .. } => news,
        }
    }
}

/// A timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timer {
    /// It is time to ask the next one.
    Period,
    /// No answer yet: others are to help.
    Help,
    /// A member has been suspected for some time.
    Suspicion(NodeId),
}
