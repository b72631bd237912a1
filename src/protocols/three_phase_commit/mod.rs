//! Three-phase commit (3PC). A pre-commit phase tells all participants that the vote was unanimous, so that
//! they can finish without a crashed coordinator.
//!
//! Sources: the lecture notes, section 2.6.3; Skeen, *Nonblocking Commit Protocols* (1981); Bernstein,
//! Hadzilacos and Goodman, *Concurrency Control and Recovery in Database Systems* (1987), section 7.5.
//!
//! # Invariants
//! Those of two-phase commit, on the same records: agreement, stability, validity, applied once, and locks.
//! They hold if crashes are the only faults and messages arrive within the timeouts (see `Config`). If the
//! network is partitioned or slow, *agreement can be violated*, because each side runs the termination
//! protocol on its own (lecture notes, theorem 6.4).
//!
//! They hold because:
//! - no node commits until every live participant has the pre-commit (`coordinator.rs`, `termination.rs`)
//! - so if no live participant has it, no node has committed, and it is safe to abort (`termination.rs`)
//! - a node that has recovered from a crash polls the others and does not decide alone (`termination.rs`)
//!
//! The protocol is non-blocking: a participant that stays up learns the outcome a few timeouts after the last
//! crash.
//!
//! # States of a participant
//! ```text
//!          Work, CanCommit [proceed]          PreCommit [on_pre_commit]   DoCommit [on_decision]
//!  start ----------> working --[vote] YES--> in doubt --------> precommitted ----------> committed
//!                     |    |                  |  |                 |  |
//!        timeout      |    '--[vote] NO--.    |  '-----timeout-----'  |
//!        [give_up]    '------------------+----+--Abort----------------'
//!                                        v           '--> termination protocol: `termination.rs`
//!                                     aborted
//! ```
//! # States of the coordinator
//! ```text
//!         Start           all YES [precommit]          all acks [on_pre_ack], or timeout [on_timer]
//!  start ------> voting ----------------------> precommitting ----------> committed
//!   [on_transaction]  |                              |
//!                     '--NO, timeout---> aborted <---'--timeout, with `abort_on_missing_ack`
//!  after a crash [on_start], or without any ack [on_missing_ack]: polling, until a participant reports the outcome
//! ```
//!
//! # Deviations from the lecture notes
//! - The notes abort if a pre-commit is not acknowledged. But all participants have voted YES, and those that
//!   have the pre-commit may already have committed among themselves. So the coordinator commits, as in
//!   Skeen's protocol, if at least one participant has it. The option `abort_on_missing_ack` follows the notes.
//! - The notes draw five messages per participant but speak of three round trips. The option `acks` enables
//!   the sixth message, `HaveCommitted`.
//! - The protocol is non-blocking because of the participants, while the notes' theorem 6.4 credits the
//!   coordinator's recovery. A recovered coordinator polls the participants and does not decide by itself.
//! - If all participants have crashed, they terminate only once all are up again, because a subset cannot
//!   tell which one failed last.
//! - Operations, votes, locks, results and clients are the same as in two-phase commit.
mod config;
mod coordinator;
mod message;
mod participant;
mod termination;

pub use config::{Config, Mutant};
pub use coordinator::Coordinator;
use distlab_components::commitment::Ledger;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::joining::values_read;
use distlab_sim::{
    Broken, Cx, NodeId, OpId, Operation, Outcome, Part, Protocol, Request, StateRecorder, Status, Step,
    Value, View,
};
pub use message::{InDoubtState, Msg, Timer};
pub use participant::Participant;

use super::two_phase_commit as two_phase;
pub use super::two_phase_commit::{Call, Client, ClientConfig, Reply};

/// A node of three-phase commit: a coordinator, a participant or a client.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Node {
    /// The transaction coordinator (TC in the lecture notes).
    Coordinator(Coordinator),
    /// A participant, which stores part of the data (DB in the lecture notes).
    Participant(Participant),
    /// A client, which submits transactions. It is the same as in two-phase commit.
    Client(Client),
}

/// Embeds the client of two-phase commit.
const CLIENT: Part<Node, two_phase::Node> = Part {
    msg: Msg::Client,
    timer: Timer::Client,
    reply: |reply| reply,
    disk: |disk| disk,
    write: |write| write,
};

impl Protocol for Node {
    type Msg = Msg;
    type Timer = Timer;
    type Call = Call;
    type Reply = Reply;
    type Disk = Ledger;
    type Monitor = Monitor;

    fn on_start(&mut self, cx: &mut Cx<'_, Self>) {
        match self {
            Self::Coordinator(coordinator) => coordinator.on_start(cx),
            Self::Participant(participant) => participant.on_start(cx),
            Self::Client(client) => cx.lift(&CLIENT, |cx| client.on_start(cx)),
        }
    }
    fn on_message(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, msg: Msg) {
        match (self, msg) {
            (Self::Coordinator(coordinator), msg) => coordinator.on_message(cx, from, msg),
            (Self::Participant(participant), msg) => participant.on_message(cx, from, msg),
            (Self::Client(client), Msg::Client(msg)) => cx.lift(&CLIENT, |cx| client.on_message(cx, msg)),
            (Self::Client(_), _) => cx.note("not for a client", 0),
        }
    }
    fn on_timer(&mut self, cx: &mut Cx<'_, Self>, timer: Timer) {
        let (txn, reason) = match timer {
            Timer::Client(timer) => timer.wait(),
            Timer::Acks(txn) => (txn, "retry"),
            Timer::Votes(txn)
            | Timer::PreAcks(txn)
            | Timer::Prepare(txn)
            | Timer::Decision(txn)
            | Timer::Round(txn) => (txn, "timeout"),
        };
        let cx = &mut cx.serving([("txn", txn)], reason);
        match (self, timer) {
            (Self::Coordinator(coordinator), timer) => coordinator.on_timer(cx, timer),
            (Self::Participant(participant), timer) => participant.on_timer(cx, timer),
            (Self::Client(client), Timer::Client(timer)) => cx.lift(&CLIENT, |cx| client.on_timer(cx, timer)),
            (Self::Client(_), _) => {} // fired manually at the wrong kind of node
        }
    }
    fn on_call(&mut self, cx: &mut Cx<'_, Self>, op: OpId, call: Call) {
        match self {
            Self::Client(client) => cx.lift(&CLIENT, |cx| client.on_call(cx, op, call)),
            _ => cx.reply_at_once(op, Reply::Refused { reason: "not a client".into() }),
        }
    }

    fn status(&self, _disk: &Ledger) -> Status {
        match self {
            Self::Coordinator(coordinator) => coordinator.status(),
            Self::Participant(participant) => participant.status(),
            Self::Client(client) => client.status(),
        }
    }
    fn trace_state(&self, disk: &Ledger, recorder: &mut StateRecorder<'_>) {
        if !matches!(self, Self::Client(_)) {
            two_phase::records::trace_state(matches!(self, Self::Participant(_)).then_some(disk), recorder);
        }
    }
    fn compose(&self, request: &Request) -> Option<Call> {
        match self {
            Self::Client(client) => client.compose(request),
            _ => None,
        }
    }
    fn compose_list(&self, request: &Value) -> Option<Call> {
        crate::two_phase_commit::compose_access(request, |request| self.compose(request))
    }
    fn result(call: &Call, reply: &Reply) -> Value {
        values_read(&Self::describe(call, Some(reply)).result).next().cloned().unwrap_or_default()
    }
    fn describe(call: &Call, reply: Option<&Reply>) -> Operation {
        two_phase::Node::describe(call, reply)
    }
    fn outcome(reply: &Reply) -> Outcome {
        two_phase::Node::outcome(reply)
    }
}

/// Checks the invariants of two-phase commit on this protocol's nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Monitor;

impl distlab_sim::Monitor<Node> for Monitor {
    const INVARIANTS: &'static [&'static str] = two_phase::INVARIANTS;

    fn check(&mut self, view: &View<'_, Node>, step: &Step<'_, Node>, report: &mut Vec<Broken>) {
        let client = |id: NodeId| match (view.get)(id)?.state? {
            Node::Client(client) => Some(&*client.config),
            _ => None,
        };
        let locks = (view.get)(step.node).and_then(|node| match node.state {
            Some(Node::Participant(participant)) => Some(&participant.locks),
            _ => None,
        });
        two_phase::check_with_clients(view, step, locks, &client, report);
    }
}
