//! Skeen's termination protocol, by which in-doubt participants decide without the coordinator.
//!
//! ```text
//!             timeout [on_decision_timeout]   none has the pre-commit [resolve]
//!  waiting -----------------------> polling --------------------------------------> aborted
//!     ^                             |     |
//!     '--a lower id is up ----------'     '--at least one has it [resolve]
//!        [on_round_over]                      |
//!                                             v
//!                                        precommitting --all live ones have it--> committed
//!                                                        [on_pre_ack, on_round_over]
//! ```
//! An in-doubt participant polls all nodes of the transaction. Among those that reply, the participant with
//! the lowest id that has not crashed since its vote acts as backup coordinator. It commits only after all
//! live participants have the pre-commit, so that the survivors of further crashes reach the same decision.
//!
//! A recovered participant may have missed a decision. It neither coordinates nor counts, unless all
//! participants are up and all of them have crashed since their votes. It ignores the coordinator's pre-commit:
//! it may have reported that it has none, and the others may abort on that report while the coordinator commits
//! on its acknowledgment.

use distlab_components::commitment::{Decision, Open, Participants, Txn};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, SortedMap, SortedSet};

use super::Node;
use super::config::Mutant;
use super::coordinator::decision_message;
use super::message::{InDoubtState, Msg, Timer};
use super::participant::Participant;
use crate::two_phase_commit::records::write;

/// An in-doubt transaction: the participant has voted YES and does not know the decision.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) struct Doubt {
    /// Whether the participant has crashed since it voted.
    pub(super) recovered: bool,
    /// The participant's stage in the termination protocol.
    pub(super) stage: Stage,
}

/// The stage of an in-doubt participant in the termination protocol.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) enum Stage {
    /// Waits for a pre-commit or a decision.
    Waiting,
    /// Has polled all nodes; holds the replies so far.
    Polling(SortedMap<NodeId, InDoubtState>),
    /// Has sent the pre-commit as backup coordinator; holds the participants that have not acknowledged it.
    Precommitting(SortedSet<NodeId>),
}

impl Participant {
    /// Handles a pre-commit from the coordinator or the backup coordinator.
    pub(super) fn on_pre_commit(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, txn: Txn) {
        if let Some(decision) = cx.disk().decision(txn) {
            return cx.send(from, decision_message(txn, decision));
        }
        let Some(doubt) = self.doubts.get_mut(&txn) else {
            return cx.note("pre-commit from unknown node", txn.number());
        };
        let is_first_from_coordinator = matches!(
            cx.disk().open.get(&txn),
            Some(Open::Prepared { coordinator, precommitted: false, .. }) if *coordinator == from
        );
        if doubt.recovered && is_first_from_coordinator {
            return cx.note("pre-commit after restart", txn.number());
        }
        doubt.stage = Stage::Waiting; // another node is coordinating
        cx.disarm(Timer::Round(txn));
        persist_precommit(cx, txn);
        cx.send(from, Msg::PreAck { txn });
        cx.arm(Timer::Decision(txn), self.config.decision_timeout);
    }

    /// Starts the termination protocol after the decision timeout.
    pub(super) fn on_decision_timeout(&mut self, cx: &mut Cx<'_, Node>, txn: Txn) {
        if !self.doubts.contains_key(&txn) {
            return; // fired manually for a transaction that is not in doubt
        }
        if self.breaks(Mutant::ResolveAlone) {
            return self.decide_alone(cx, txn);
        }
        self.poll(cx, txn);
    }

    /// Polls the coordinator and all other participants.
    pub(super) fn poll(&mut self, cx: &mut Cx<'_, Node>, txn: Txn) {
        let Some(doubt) = self.doubts.get_mut(&txn) else { return };
        doubt.stage = Stage::Polling(SortedMap::new());
        cx.note("poll", txn.number());
        self.broadcast(cx, txn, &Msg::Poll { txn });
        cx.disarm(Timer::Decision(txn));
        cx.arm(Timer::Round(txn), self.config.poll_timeout);
    }

    /// Replies to a poll with this participant's state or decision. If it has not voted yet, it aborts, which
    /// ends the sender's doubt.
    pub(super) fn on_poll(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, txn: Txn) {
        if let Some(standing) = self.standing(cx, txn) {
            return cx.send(from, Msg::State { txn, standing });
        }
        if cx.disk().decision(txn).is_none() {
            self.settle(cx, txn, Decision::Abort);
        }
        if let Some(decision) = cx.disk().decision(txn) {
            cx.send(from, decision_message(txn, decision));
        }
    }

    pub(super) fn on_state(&mut self, from: NodeId, txn: Txn, standing: InDoubtState) {
        if let Some(Doubt { stage: Stage::Polling(replies), .. }) = self.doubts.get_mut(&txn) {
            replies.insert(from, standing);
        }
    }

    /// Ends a round of polls or pre-commits. Nodes that have not replied are assumed to have crashed.
    pub(super) fn on_round_over(&mut self, cx: &mut Cx<'_, Node>, txn: Txn) {
        let Some(own) = self.standing(cx, txn) else { return };
        match self.doubts.get(&txn).map(|it| &it.stage) {
            Some(Stage::Polling(replies)) => {
                let mut standings = replies.clone();
                standings.insert(cx.id, own);
                self.on_standings(cx, txn, standings);
            }
            Some(Stage::Precommitting(_)) => self.decide(cx, txn, Decision::Commit),
            Some(Stage::Waiting) | None => {} // fired manually outside a round
        }
    }

    /// Elects the backup coordinator among the live in-doubt participants in `standings`, which include this
    /// one.
    fn on_standings(&mut self, cx: &mut Cx<'_, Node>, txn: Txn, standings: SortedMap<NodeId, InDoubtState>) {
        let all_replied = standings.len() == participants(cx, txn).len();
        let mut counted = standings.clone();
        if !self.breaks(Mutant::CountRecovered) {
            counted.retain(|_, standing| !standing.recovered);
        }
        if counted.is_empty() && all_replied {
            counted = standings;
        }
        if counted.first_key_value().map(|(id, _)| *id) == Some(cx.id) {
            return self.resolve(cx, txn, &counted);
        }
        if let Some(doubt) = self.doubts.get_mut(&txn) {
            doubt.stage = Stage::Waiting;
            cx.arm(Timer::Decision(txn), self.config.decision_timeout);
        }
    }

    /// Decides as backup coordinator. Aborts if no counted participant has the pre-commit. Otherwise sends it
    /// to those that lack it, and then commits.
    fn resolve(&mut self, cx: &mut Cx<'_, Node>, txn: Txn, counted: &SortedMap<NodeId, InDoubtState>) {
        cx.note("resolve", txn.number());
        if counted.values().all(|it| !it.precommitted) {
            return self.decide(cx, txn, Decision::Abort);
        }
        let this = cx.id;
        let lacking = |(id, it): (&NodeId, &InDoubtState)| (!it.precommitted && *id != this).then_some(*id);
        let waiting: SortedSet<NodeId> = counted.iter().filter_map(lacking).collect();
        if waiting.is_empty() || self.breaks(Mutant::SkipPrecommit) {
            return self.decide(cx, txn, Decision::Commit);
        }
        persist_precommit(cx, txn);
        for node in &waiting {
            cx.send(*node, Msg::PreCommit { txn });
        }
        if let Some(doubt) = self.doubts.get_mut(&txn) {
            doubt.stage = Stage::Precommitting(waiting);
        }
        cx.arm(Timer::Round(txn), self.config.poll_timeout);
    }

    pub(super) fn on_pre_ack(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, txn: Txn) {
        let Some(Doubt { stage: Stage::Precommitting(waiting), .. }) = self.doubts.get_mut(&txn) else {
            return;
        };
        waiting.remove(&from);
        if waiting.is_empty() {
            self.decide(cx, txn, Decision::Commit);
        }
    }

    /// Applies the decision, and sends it to the coordinator and all other participants.
    fn decide(&mut self, cx: &mut Cx<'_, Node>, txn: Txn, decision: Decision) {
        let recipients = others(cx, txn);
        self.settle(cx, txn, decision);
        for node in recipients {
            cx.send(node, decision_message(txn, decision));
        }
    }

    /// Decides unilaterally. Used only by mutants.
    pub(super) fn decide_alone(&mut self, cx: &mut Cx<'_, Node>, txn: Txn) {
        let precommitted = self.standing(cx, txn).is_some_and(|it| it.precommitted);
        self.settle(cx, txn, if precommitted { Decision::Commit } else { Decision::Abort });
    }

    fn standing(&self, cx: &Cx<'_, Node>, txn: Txn) -> Option<InDoubtState> {
        let recovered = self.doubts.get(&txn)?.recovered;
        match cx.disk().open.get(&txn) {
            Some(Open::Prepared { precommitted, .. }) => {
                Some(InDoubtState { precommitted: *precommitted, recovered })
            }
            _ => None,
        }
    }

    fn broadcast(&self, cx: &mut Cx<'_, Node>, txn: Txn, msg: &Msg) {
        for node in others(cx, txn) {
            cx.send(node, msg.clone());
        }
    }
}

/// Persists the pre-commit.
fn persist_precommit(cx: &mut Cx<'_, Node>, txn: Txn) {
    let Some(Open::Prepared { coordinator, participants, staged, precommitted: false }) =
        cx.disk().open.get(&txn).cloned()
    else {
        return;
    };
    let open = Open::Prepared { coordinator, participants, staged, precommitted: true };
    write(cx, txn, Some(open), None);
    cx.note("precommitted", txn.number());
}

/// Returns the participants of an in-doubt transaction.
fn participants(cx: &Cx<'_, Node>, txn: Txn) -> Participants {
    match cx.disk().open.get(&txn) {
        Some(Open::Prepared { participants, .. }) => participants.clone(),
        _ => Participants::default(),
    }
}

/// Returns the coordinator and the other participants of an in-doubt transaction.
fn others(cx: &Cx<'_, Node>, txn: Txn) -> Vec<NodeId> {
    match cx.disk().open.get(&txn) {
        Some(Open::Prepared { coordinator, participants, .. }) => {
            [*coordinator].into_iter().chain(participants.iter().copied()).filter(|it| *it != cx.id).collect()
        }
        _ => Vec::new(),
    }
}
