//! Single-decree Paxos (the Synod protocol): consensus on one value.
//!
//! Sources: Lamport, *Paxos Made Simple* (2001); Howard, Malkhi and Spiegelman, *Flexible Paxos* (2016).
//!
//! # Invariants
//! A value is *chosen* once a phase 2 quorum has accepted it in one ballot.
//! 1. *OneValueChosen*: at most one value is chosen.
//! 2. *ChosenWasProposed*: a chosen value was proposed.
//! 3. *ProposalsKeepChosen*: every proposal from a chosen ballot on carries the chosen value (P2b).
//!
//! They hold because every phase 1 quorum shares an acceptor with every phase 2 quorum. That acceptor either
//! reports its vote in its promise, or has promised first and never casts the vote.
//!
//! # Proposer states
//! ```text
//! Idle --call--> Preparing --quorum of promises--> Accepting --quorum has accepted: respond--> Idle
//!                  ^   '--reject, timeout--> BackingOff <--reject, timeout--'
//!                  '------higher ballot----------'
//! ```
//!
//! # Deviations from the paper
//! - The proposer is the only learner, and every call runs both phases.
//! - An acceptor rejects a low ballot instead of ignoring it, so that the proposer need not wait for its timeout.
mod acceptor;
mod config;
mod invariants;
mod message;
mod proposer;

pub use config::{Config, Mutant};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{
    Cx, OpId, Operation, Outcome, Protocol, Request, RoleChanges, StateRecorder, Status, by_role, label,
};
pub use invariants::Monitor;
pub(crate) use message::Ballot;
use message::{Call, Disk, Msg, Reply, Timer};
use proposer::Phase;

/// A node of the Synod protocol.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Node {
    /// A node that votes.
    Acceptor(acceptor::Acceptor),
    /// A node that takes calls and runs ballots.
    Proposer(proposer::Proposer),
}

impl Protocol for Node {
    type Msg = Msg;
    type Timer = Timer;
    type Call = Call;
    type Reply = Reply;
    type Disk = Disk;
    type Monitor = Monitor;

    by_role!([on_start, on_message](Acceptor, Proposer));

    fn on_timer(&mut self, cx: &mut Cx<'_, Self>, _: Timer) {
        if let Self::Proposer(proposer) = self {
            proposer.on_timer(cx);
        }
    }
    fn on_call(&mut self, cx: &mut Cx<'_, Self>, op: OpId, Call::Propose { value }: Call) {
        match self {
            Self::Acceptor(_) => cx.reply(op, Reply::NotAProposer),
            Self::Proposer(proposer) => proposer.propose(cx, op, value),
        }
    }
    fn status(&self, disk: &Disk) -> Status {
        match self {
            Self::Acceptor(_) => acceptor::status(disk),
            Self::Proposer(proposer) => proposer.status(disk),
        }
    }
    /// Records an acceptor's promised and accepted ballots with the accepted value, or a proposer's phase and round
    /// with the value that it proposes or has learned.
    fn trace_state(&self, disk: &Disk, recorder: &mut StateRecorder<'_>) {
        if let Self::Proposer(proposer) = self {
            let (phase, value) = match &proposer.phase {
                Phase::Idle => (0, proposer.learned.as_ref()),
                Phase::Preparing { .. } => (1, None),
                Phase::Accepting(proposal) => (2, Some(&proposal.value)),
                Phase::BackingOff { .. } => (3, None),
            };
            return recorder.record(&[phase, disk.round as i64], value);
        }
        let (vote, parts) =
            (disk.votes.last(), |ballot: Ballot| [ballot.round as i64, ballot.proposer.0.into()]);
        let ballots = [parts(disk.promised), vote.map_or([0, 0], |vote| parts(vote.ballot))];
        recorder.record(ballots.as_flattened(), vote.map(|vote| &vote.value));
    }
    fn traced_role(&self, _: &Disk) -> Option<(std::sync::Arc<str>, i64)> {
        let role = if let Self::Proposer(proposer) = self { label(&proposer.phase) } else { "acceptor" };
        Some((role.into(), 0))
    }
    fn role_changes(&self) -> RoleChanges {
        RoleChanges::Anytime
    }
    fn compose(&self, request: &Request) -> Option<Call> {
        let is_accepted = matches!(self, Self::Proposer(_)) && !request.kind.needs_store();
        is_accepted.then(|| Call::Propose { value: request.value.clone() })
    }
    fn describe(Call::Propose { value }: &Call, reply: Option<&Reply>) -> Operation {
        let result = if let Some(Reply::Chosen { value }) = reply { Some(value.clone()) } else { None };
        Operation {
            kind: "propose".into(),
            argument: value.clone(),
            result: result.into(),
            ..Operation::default()
        }
    }
    fn outcome(reply: &Reply) -> Outcome {
        match reply {
            Reply::Chosen { .. } => Outcome::Ok,
            Reply::GaveUp => Outcome::Info,
            Reply::NotAProposer => Outcome::Fail,
        }
    }
}
