//! How servers and clients are set up, and the ways to set them up wrong on purpose.
use distlab_components::store::MachineKind;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, Span, Time};

use crate::configuration::{Arbiter, Scheme};
use crate::detector::Detector;

/// How a node is set up; all nodes of a cluster alike.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// How the servers hang together.
    pub scheme: Scheme,
    /// The servers of the first configuration, in its order.
    pub servers: Vec<NodeId>,
    /// The configuration service; nobody where servers do without.
    #[serde(default)]
    pub service: Vec<NodeId>,
    /// Who says which server goes on when the primary is lost.
    #[serde(default)]
    pub arbiter: Arbiter,
    /// What is replicated.
    #[serde(default)]
    pub machine: MachineKind,
    /// What a forward carries.
    #[serde(default)]
    pub replicate: Replicate,
    /// When a client is answered.
    #[serde(default)]
    pub acks: Acks,
    /// Whether active replicas carry out everything in one order.
    #[serde(default = "yes")]
    pub ordered: bool,
    /// Why a server may answer a read.
    #[serde(default)]
    pub authority: Authority,
    /// Which server of a chain answers reads.
    #[serde(default)]
    pub readers: Readers,
    /// How a crash is noticed.
    #[serde(default)]
    pub detector: Detector,
    /// How long a lease is, where reads need one.
    #[serde(default)]
    pub lease: Option<Time>,
    /// How long anybody waits for an answer before asking again.
    pub retry: Span,
    /// The rule that servers break: for testing the tests.
    #[serde(default)]
    pub mutant: Option<Mutant>,
}

fn yes() -> bool {
    true
}

/// What a forward carries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Replicate {
    /// The request: every server carries it out.
    #[default]
    Request,
    /// The whole state that it led to, as the first server found it.
    State,
}

/// When a client is answered.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Acks {
    /// When all servers have what it asked for.
    #[default]
    All,
    /// When the first has it.
    Early,
}

/// Why a server may answer a read from what it has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Authority {
    /// Because nobody has told it that another has taken its place: right only if crashes are told and never suspected.
    #[default]
    Trust,
    /// Because nobody can take its place before its lease has run out.
    Lease,
    /// Because it has asked all others whether somebody has.
    Confirm,
}

/// Which servers of a chain answer reads.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Readers {
    /// The tail.
    #[default]
    Tail,
    /// Any; one that has unacknowledged writes asks the tail how far it is (Terrace and Freedman, *Object Storage on CRAQ*, 2009).
    Any,
    /// Any, without asking: possibly stale.
    Weak,
}

/// A rule to break. Each names the one line that guards it, by `self.breaks(..)` next to the rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mutant {
    /// Carries out a repeated request again.
    NoDedup,
    /// Obeys whoever sends, of whatever epoch, and pays no attention to being left out.
    NoFencing,
    /// Says that one who joins has everything as soon as its state is sent, before its acknowledgements count.
    JoinAtOnce,
    /// As a tail goes on while the one that takes its place begins.
    TailStays,
    /// As a new primary answers before all others have what it has.
    AnswerUnlevelled,
    /// As a new predecessor sends only what is new.
    ForgetSent,
    /// Acknowledges before its disk has what it acknowledges.
    AckBeforeSync,
    /// Keeps the latest epoch in memory alone.
    ForgetPromise,
}
