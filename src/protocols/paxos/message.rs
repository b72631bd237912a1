//! The messages of Multi-Paxos.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::SortedMap;

use super::disk::{Proposal, Slot, Snapshot};
use crate::raft::{self, Command};
use crate::synod::Ballot;

const _: () = assert!(size_of::<Msg>() <= 56);

/// A Multi-Paxos message.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Msg {
    /// Phase 1a: a candidate requests a promise for all open slots at once.
    Prepare {
        /// The candidate's ballot.
        ballot: Ballot,
        /// The first slot that the candidate has not applied.
        first: Slot,
    },
    /// Phase 1b: the acceptor will accept nothing below the ballot.
    Promise {
        /// The candidate's ballot.
        ballot: Ballot,
        /// The acceptor's snapshot, if it covers requested slots.
        snapshot: Option<Arc<Snapshot>>,
        /// The proposals that the acceptor has accepted in the requested slots.
        accepted: Box<SortedMap<Slot, Proposal>>,
    },
    /// Phase 2a: the leader proposes a command.
    Accept {
        /// The slot to decide.
        slot: Slot,
        /// The command and the leader's ballot.
        proposal: Proposal,
        /// All slots up to this one are chosen.
        commit: Slot,
    },
    /// Phase 2b: the acceptor has accepted a proposal.
    Accepted {
        /// The proposal's ballot.
        ballot: Ballot,
        /// The proposal's slot.
        slot: Slot,
    },
    /// The acceptor has promised a higher ballot than that of the request.
    Reject {
        /// The higher ballot.
        promised: Ballot,
    },
    /// The leader's periodic message, which prevents elections.
    Heartbeat {
        /// The leader's ballot.
        ballot: Ballot,
        /// All slots up to this one are chosen.
        commit: Slot,
        /// The last slot that the leader has proposed.
        last: Slot,
    },
    /// Reply to `Heartbeat`.
    HeartbeatReply {
        /// The heartbeat's `last`. A proposal up to this slot that is still unacknowledged was probably lost.
        last: Slot,
    },
    /// A learner requests chosen commands that it has missed.
    CatchUp {
        /// The first slot that the learner has not applied.
        first: Slot,
    },
    /// Reply to `CatchUp`.
    Chosen {
        /// The sender's snapshot, if it has discarded the first requested slot.
        snapshot: Option<Arc<Snapshot>>,
        /// The chosen commands from the first requested slot on, or after the snapshot.
        commands: Box<SortedMap<Slot, Arc<Command>>>,
    },
    /// A client's request, or the response to it.
    Client(raft::Msg),
}
