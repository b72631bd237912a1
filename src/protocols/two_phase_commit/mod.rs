//! Two-phase commit (2PC): a transaction takes effect at all of its participants or at none.
//!
//! Sources: the lecture notes, section 2.6.2; Gray, *Notes on Data Base Operating Systems* (1978); Bernstein,
//! Hadzilacos and Goodman, *Concurrency Control and Recovery in Database Systems* (1987), chapter 7; presumed
//! abort from Mohan, Lindsay and Obermarck (1986).
//!
//! # Invariants
//! 1. *Agreement*: no two nodes decide differently, including crashed nodes.
//! 2. *Stability*: a decision never changes.
//! 3. *Validity*: a transaction commits only if every participant voted YES.
//! 4. *Applied once*: a participant that commits applies exactly the writes that it prepared, once.
//! 5. *Locks*: a participant holds a transaction's locks exactly while it is in doubt about it.
//!
//! They hold because:
//! - a participant aborts unilaterally only before it votes YES (1: `participant.rs`)
//! - the coordinator commits only when it has all votes (3: `coordinator.rs`)
//! - a vote and its pending writes are durable before the vote is sent (2, 3, 4: the order of effects)
//! - a decision is durable before it is sent (1, 2: the order of effects)
//!
//! # States of a participant
//! ```text
//!          Work, Prepare [proceed]               Commit [on_commit]
//!  start ----------> working --[vote] YES--> in doubt --------------> committed
//!                     |    |                  |   ^ |
//!        timeout      |    '--[vote] NO--.    |   '-'--timeout [request_decision]
//!        [give_up]    '------------------+----'--Abort [on_abort]
//!                                        v
//!                                     aborted
//! ```
//! # States of the coordinator
//! ```text
//!         Start              all YES [on_vote]
//!  start ------> collecting -------------------> committed ---.
//!   [on_transaction]  |                                       +--all acknowledged [on_ack]--> finished
//!                     '--NO [on_vote], timeout [on_timer]---> aborted
//! ```
//!
//! # Timeouts
//! | waiting node | action in the lecture notes | implementation |
//! |---|---|---|
//! | coordinator, for a vote | abort | `Timer::Votes` |
//! | participant, for Prepare | abort | `Timer::Prepare` |
//! | participant that voted NO, for the decision | abort | aborts when it votes |
//! | participant that voted YES, for the decision | block | `Timer::Decision`: requests the decision periodically |
//!
//! # Deviations from the lecture notes
//! - A participant that votes NO aborts immediately instead of after a timeout, and is not sent the decision.
//! - If `Prepare` arrives before the operations, the participant waits for them with the same timeout.
//! - A participant acquires all locks when it votes, and votes NO on a conflict. No transaction waits for a
//!   lock, so there are no deadlocks.
//! - Votes carry the values that were read, and the result passes them on to the client, so reads need no
//!   extra messages.
//! - With presumed abort, a transaction may begin only in the coordinator incarnation that the client names.
//!   Otherwise a retried `Start` could revive a transaction that was aborted without a record. As a result,
//!   each client's first transaction after a coordinator crash is aborted.
//! - Decisions are never garbage-collected. Once all participants have acknowledged one, the coordinator only
//!   stops retransmitting it.
mod client;
mod config;
mod coordinator;
mod invariants;
mod message;
mod participant;
pub(crate) mod records;

pub use client::Client;
pub use config::{ClientConfig, Config, Mutant};
pub use coordinator::Coordinator;
use distlab_components::commitment::{self, Ledger};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::joining::{parse_request, values_read};
use distlab_sim::{
    Access, Cx, NodeId, OpId, Operation, Outcome, Protocol, Request, StateRecorder, Status, Value, by_role,
};
pub(crate) use invariants::check_with_clients;
pub use invariants::{INVARIANTS, Monitor, check};
pub use message::{Call, Msg, Reply, Timer};
pub use participant::Participant;

/// A node of two-phase commit: a coordinator, a participant or a client.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Node {
    /// The transaction coordinator (TC in the lecture notes).
    Coordinator(Coordinator),
    /// A participant, which stores part of the data (DB in the lecture notes).
    Participant(Participant),
    /// A client, which submits transactions.
    Client(Client),
}

/// Passes a request of another part to `compose` if it is a read or a write of one key. A workload's other kinds
/// stand for transfers between participants, which their callers would not expect.
pub(crate) fn compose_access(
    request: &Value,
    compose: impl FnOnce(&Request) -> Option<Call>,
) -> Option<Call> {
    let is_access = |request: &Request| {
        matches!(request.kind, Access::Read | Access::Update) && request.others.is_empty()
    };
    compose(&parse_request(request).filter(is_access)?)
}

impl Protocol for Node {
    type Msg = Msg;
    type Timer = Timer;
    type Call = Call;
    type Reply = Reply;
    type Disk = Ledger;
    type Monitor = Monitor;

    by_role!([on_start](Coordinator, Participant, Client));

    fn on_timer(&mut self, cx: &mut Cx<'_, Self>, timer: Timer) {
        let (txn, reason) = timer.wait();
        let cx = &mut cx.serving([("txn", txn)], reason);
        match self {
            Self::Coordinator(coordinator) => coordinator.on_timer(cx, timer),
            Self::Participant(participant) => participant.on_timer(cx, timer),
            Self::Client(client) => client.on_timer(cx, timer),
        }
    }
    fn on_message(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, msg: Msg) {
        match self {
            Self::Coordinator(coordinator) => coordinator.on_message(cx, from, msg),
            Self::Participant(participant) => participant.on_message(cx, from, msg),
            Self::Client(client) => client.on_message(cx, msg),
        }
    }
    fn on_call(&mut self, cx: &mut Cx<'_, Self>, op: OpId, call: Call) {
        match self {
            Self::Client(client) => client.on_call(cx, op, call),
            _ => cx.reply_at_once(op, Reply::Refused { reason: "not a client".into() }),
        }
    }

    fn status(&self, disk: &Ledger) -> Status {
        match self {
            Self::Coordinator(coordinator) => coordinator.status(),
            Self::Participant(participant) => participant.status(disk.in_doubt().count()),
            Self::Client(client) => client.status(),
        }
    }
    fn trace_state(&self, disk: &Ledger, recorder: &mut StateRecorder<'_>) {
        if !matches!(self, Self::Client(_)) {
            records::trace_state(matches!(self, Self::Participant(_)).then_some(disk), recorder);
        }
    }
    fn compose(&self, request: &Request) -> Option<Call> {
        match self {
            Self::Client(client) => client.compose(request),
            _ => None,
        }
    }
    fn compose_list(&self, request: &Value) -> Option<Call> {
        compose_access(request, |request| self.compose(request))
    }
    fn result(call: &Call, reply: &Reply) -> Value {
        values_read(&Self::describe(call, Some(reply)).result).next().cloned().unwrap_or_default()
    }
    fn describe(call: &Call, reply: Option<&Reply>) -> Operation {
        let Call::Transact { parts } = call;
        let answers = match reply {
            Some(Reply::Committed { answers, .. }) => Some(answers),
            _ => None,
        };
        commitment::describe(parts, answers)
    }
    fn outcome(reply: &Reply) -> Outcome {
        match reply {
            Reply::Committed { .. } => Outcome::Ok,
            Reply::Aborted { .. } | Reply::Refused { .. } => Outcome::Fail,
        }
    }
}
