//! The learner: it applies the chosen commands in order, catches up after an absence, and compacts the log.
use std::sync::Arc;

use distlab_components::store::Answer;
use distlab_sim::{Cx, NodeId, SortedMap};

use super::proposer::Role;
use super::server::{respond, slot_name};
use super::{Command, Msg, Mutant, Node, Reply, Server, Slot, Snapshot, Write};
use crate::raft::{Memory, Response, size};
use crate::synod::Ballot;

/// The serialized size at which a batch of chosen commands is full, in bytes. A longer message would hold up the
/// heartbeats behind it.
const FULL_BATCH_BYTES: u64 = 4_000_000;

impl Server {
    pub(super) fn next_to_apply(&self) -> Slot {
        self.applied.saturating_add(1)
    }

    /// Learns the slots up to `commit`, as far as this server has accepted them in the leader's `ballot`. A
    /// proposal of another ballot may differ from the chosen command.
    pub(super) fn learn_prefix(&mut self, cx: &mut Cx<'_, Node>, ballot: Ballot, commit: Slot) {
        for slot in self.next_to_apply()..=commit {
            let Some(proposal) = cx.disk().accepted.get(&slot) else { break };
            if proposal.ballot != ballot && !self.config.breaks(Mutant::LearnAnyBallot) {
                break;
            }
            self.chosen.insert(slot, proposal.command.clone());
        }
        self.apply_chosen(cx);
    }

    /// Applies the chosen commands up to the first gap, and takes a snapshot if one is due.
    pub(super) fn apply_chosen(&mut self, cx: &mut Cx<'_, Node>) {
        // A retry at another leader can put a command into a second slot. Sessions detect the duplicate.
        let memory = if self.config.breaks(Mutant::NoDedup) { Memory::Off } else { Memory::All };
        while self.chosen.last_key_value().is_some_and(|(last, _)| *last > self.applied)
            && let Some((&slot, command)) = self.chosen.range(self.next_to_apply()..).next()
            && slot < Slot::MAX
        {
            if slot != self.next_to_apply() && !self.config.breaks(Mutant::ApplyOutOfOrder) {
                break;
            }
            self.applied = slot;
            let answer = self.replica.apply(slot, command, memory);
            send_result(cx, &mut self.role, slot, command, answer);
        }
        let compacted = cx.disk().compacted();
        if self.config.compaction.is_some_and(|interval| self.applied.saturating_sub(compacted) >= interval) {
            // One more interval stays in memory, so that a slightly lagging server needs no snapshot.
            self.chosen.retain(|slot, _| *slot > compacted);
            compact(
                &mut cx.serving_nothing(),
                Arc::new(Snapshot { slot: self.applied, replica: self.replica.clone() }),
            );
        }
    }

    /// Sends a batch of chosen commands from slot `first` on, after the snapshot if that slot is discarded.
    pub(super) fn on_catch_up(&self, cx: &mut Cx<'_, Node>, from: NodeId, first: Slot) {
        let discarded = first <= cx.disk().compacted() && !self.chosen.contains_key(&first);
        let snapshot = cx.disk().snapshot.clone().filter(|_| discarded);
        let first = snapshot.as_ref().map_or(first, |it| it.slot.saturating_add(1));
        let mut bytes = 0;
        let batch = self.chosen.range(first..).take(self.config.max_entries).take_while(|(_, command)| {
            let has_room = bytes < FULL_BATCH_BYTES;
            bytes += size(*command);
            has_room
        });
        let commands = Box::new(batch.map(|(slot, command)| (*slot, command.clone())).collect());
        cx.send_at_once(from, Msg::Chosen { snapshot, commands });
    }

    /// Applies a batch of chosen commands, and requests the next one if this one was full.
    pub(super) fn on_chosen(
        &mut self,
        cx: &mut Cx<'_, Node>,
        from: NodeId,
        snapshot: Option<Arc<Snapshot>>,
        mut commands: SortedMap<Slot, Arc<Command>>,
    ) {
        // A leader must not learn the decisions of a higher ballot: its `commit` would tell followers that its
        // own proposals for those slots were chosen.
        if self.is_leader() {
            return;
        }
        let bytes: u64 = commands.iter().map(|(_, command)| size(command)).sum();
        let full = commands.len() >= self.config.max_entries || bytes >= FULL_BATCH_BYTES;
        let before = self.applied;
        self.install(cx, snapshot);
        self.chosen.extend(commands.split_off(&self.next_to_apply()));
        self.apply_chosen(cx);
        if full && self.applied > before {
            cx.send(from, Msg::CatchUp { first: self.next_to_apply() });
        }
    }

    /// Replaces the replicated state with another server's snapshot, if that is newer.
    pub(super) fn install(&mut self, cx: &mut Cx<'_, Node>, snapshot: Option<Arc<Snapshot>>) {
        let Some(snapshot) = snapshot.filter(|it| it.slot > self.applied) else { return };
        cx.note("snapshot installed", snapshot.slot);
        (self.applied, self.replica) = (snapshot.slot, snapshot.replica.clone());
        self.chosen = self.chosen.split_off(&self.next_to_apply());
        compact(cx, snapshot);
    }
}

/// Sends the result of an applied slot, if a request waits for it at this server.
fn send_result(cx: &mut Cx<'_, Node>, role: &mut Role, slot: Slot, command: &Command, answer: Answer) {
    let Role::Leader(leader) = role else { return };
    let term = cx.disk().promised.round;
    let cx = &mut cx.serving([slot_name(slot, command)], "order");
    if let Some(id) = leader.calls.remove(&slot) {
        cx.reply_at_once(id, Reply::Done { index: slot, term, answer });
    } else if let Some(session) = command.session()
        && leader.requests.remove(session)
    {
        respond(cx, *session, Response::Answer(answer));
    }
}

/// Stores a snapshot, and only then discards the proposals that it covers, so that a crash cannot lose both.
fn compact(cx: &mut Cx<'_, Node>, snapshot: Arc<Snapshot>) {
    cx.write(Write::Snapshot(Some(snapshot)));
    while let Some((&slot, _)) = cx.disk().accepted.first_key_value()
        && slot <= cx.disk().compacted()
    {
        cx.write(Write::Accepted(slot, None));
    }
}
