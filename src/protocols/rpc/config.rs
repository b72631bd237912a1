//! What nodes are told when they are set up, and the ways to set them up wrong on purpose.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, SortedMap, Span, Time};

use super::service::split;
use crate::tcp;

/// What is promised about a call.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Semantics {
    /// Nothing: it is sent once, and carried out as often as it arrives.
    Maybe,
    /// It is sent until it is answered, and carried out as often as it arrives.
    AtLeastOnce,
    /// It is sent a few times; the server remembers what it has answered, and after a restart refuses what is older.
    AtMostOnce,
    /// It is sent until it is answered; the server remembers what it has answered, also after a restart.
    #[default]
    ExactlyOnce,
}

impl Semantics {
    /// Whether the server keeps its replies.
    pub const fn remembers(self) -> bool {
        matches!(self, Self::AtMostOnce | Self::ExactlyOnce)
    }

    /// Whether a call is sent until it is answered.
    pub const fn insists(self) -> bool {
        matches!(self, Self::AtLeastOnce | Self::ExactlyOnce)
    }
}

/// How messages are written.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Codec {
    /// As Go's `net/rpc/jsonrpc` does.
    #[default]
    Json,
    /// In fewer bytes.
    Compact,
}

/// What carries them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Transport {
    /// Each travels alone, and may be lost.
    #[default]
    Datagrams,
    /// Connections.
    Tcp,
}

/// When a request is sent again. Fractions are in thousandths.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Retry {
    /// How long the first request waits for an answer; over connections, how long the second one waits after a failure.
    pub first: Time,
    /// How many times as long each further one waits.
    pub factor: u32,
    /// The longest wait.
    pub most: Option<Time>,
    /// How many requests there are at most; none: no limit.
    pub tries: Option<u32>,
    /// By how much of itself a wait is shorter or longer at random.
    pub jitter: u32,
    /// After this long without an answer a second request goes out beside the first.
    pub hedge: Option<Time>,
    /// What keeps many repetitions from making things worse.
    pub budget: Option<Budget>,
}

/// Every request that fails takes 1000 out of it, and every answer gives a little back; while it is half empty, nothing
/// is sent again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Budget {
    /// What is in it when it is full.
    pub full: u32,
    /// What an answer gives back.
    pub gain: u32,
}

impl Default for Retry {
    /// 100 ms, doubled each time.
    fn default() -> Self {
        let (most, tries, hedge, budget) = (None, None, None, None);
        Self { first: 100_000_000, factor: 2_000, most, tries, jitter: 0, hedge, budget }
    }
}

impl Retry {
    /// How long the next request waits, after one that waited `wait`.
    pub fn after(&self, wait: Time) -> Time {
        let next = u128::from(wait) * u128::from(self.factor) / 1_000;
        Time::try_from(next).unwrap_or(Time::MAX).min(self.most.unwrap_or(Time::MAX))
    }

    /// A wait, as long as chance has it.
    pub fn spread(&self, wait: Time) -> Span {
        let part = (u128::from(wait) * u128::from(self.jitter) / 1_000) as Time;
        Span { min: wait - part.min(wait), max: wait.saturating_add(part) }
    }
}

/// How a node is set up; the same for all.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Config {
    /// What is promised.
    pub semantics: Semantics,
    /// When requests are sent again.
    pub retry: Retry,
    /// How messages are written.
    pub codec: Codec,
    /// What carries them.
    pub transport: Transport,
    /// Who offers which service.
    pub services: SortedMap<Arc<str>, NodeId>,
    /// Who is asked for a service that nobody offers.
    pub server: NodeId,
    /// How long methods take, by their names; that of `""` holds for all others.
    pub compute: SortedMap<Arc<str>, Span>,
    /// What the layers below a program take, on each side and each way.
    pub cost: Time,
    /// How connections are set up.
    pub tcp: Arc<tcp::Config>,
    /// The rule that nodes break: for testing the tests.
    pub mutant: Option<Mutant>,
}

impl Config {
    /// Who is asked for a method, `Service.Method`.
    pub fn server_of(&self, method: &str) -> NodeId {
        let service = split(method).map_or("", |(service, _)| service);
        self.services.get(service).copied().unwrap_or(self.server)
    }

    /// How long a method takes.
    pub fn time_of(&self, method: &str) -> Span {
        let found = self.compute.get(method).or_else(|| self.compute.get(""));
        found.copied().unwrap_or(Span::exactly(0))
    }

    pub(super) fn breaks(&self, rule: Mutant) -> bool {
        self.mutant == Some(rule)
    }
}

/// A rule to break. Each names the one line that guards it, by `breaks(..)` next to the rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mutant {
    /// A server that comes up again has forgotten its replies.
    ForgetReplies,
    /// What a method does is written down first, and its reply after it.
    TwoWrites,
    /// A request that is sent again has a new number.
    NewNumber,
    /// A server forgets the replies to all calls but the last.
    ForgetEarly,
    /// A server takes requests of its earlier lives.
    IgnoreLives,
    /// A client takes a call for carried out when nobody has answered.
    AssumeDone,
    /// A client takes a call for failed when nobody has answered.
    AssumeFailed,
}
