//! Two-phase commit: participants prepare, the coordinator chooses the timestamp and decides, and all log the
//! outcome.
//!
//! ```text
//!  client --Commit--> participants: lock, log a prepare --Vote(stamp)--> coordinator
//!     |                                                                     |  has the votes: logs the commit,
//!     '------Commit--> coordinator: locks ----------------------------------|  waits until its stamp has passed
//!                                                                           v
//!  client <--Answer-- coordinator --Outcome--> participants: log it, wait likewise, unlock
//! ```
//! The coordinator logs no prepare record, because it may abort as long as it has not decided. Only its log
//! determines the outcome. So it answers a query for an unknown transaction by logging an abort first, and a
//! late commit request then finds that abort.
use std::sync::Arc;

use distlab_components::commitment::Txn;
use distlab_components::locks::{Mode, Prevention};
use distlab_components::program::Reason;
use distlab_components::retransmission::WINDOW;
use distlab_components::store::tablet::{End, Owner, Prepared, Record, Stamp};
use distlab_sim::{NodeId, SortedMap, Time};

use super::leader::{Proposal, Stage, TxnState};
use super::moving::Ownership;
use super::{Group, GroupCx};
use crate::spanner::config::Mutant;
use crate::spanner::message::{Msg, Share};
use crate::spanner::rules::{InquiryAction, commit_stamp, inquiry_action};
use crate::transactions::lock_waits;

impl Group {
    /// Handles a client's commit request, which may be a retransmission.
    pub(super) fn on_commit(&mut self, turn: &mut GroupCx<'_, '_>, owner: Owner, share: Arc<Share>) {
        let txn = owner.txn;
        let coordinates = share.coordinator == turn.group;
        if self.tablet().outcome(txn).is_some() {
            if coordinates && let Some(end) = self.visible_outcome(turn, txn) {
                answer(turn, txn, end, Reason::Lost, 0);
            }
            return;
        }
        let Some(now) = turn.now() else { return };
        let Some(state) = self.office.as_mut().filter(|it| it.leaving.is_none()) else { return };
        if let Some(member) = state.members.get_mut(&txn) {
            if !matches!(member.stage, Stage::Prepared { .. }) {
                member.quiet = 0; // a prepared transaction waits for its coordinator, not for its client
            }
            match &mut member.stage {
                Stage::Reading { .. } => {}
                Stage::Prepared { leader, .. } => {
                    *leader = None; // the coordinator's leader may have changed; the next sweep queries it
                    return;
                }
                _ => return,
            }
        }
        let ownership = self.share_ownership(turn, &share);
        match &ownership {
            Ownership::Ours => {}
            Ownership::Unknown => return, // the client will retry
            Ownership::Gone(to) => turn.cx.send_at_once(txn.client, Msg::Moved(to.clone())),
        }
        if matches!(ownership, Ownership::Gone(_)) || !self.has_kept_locks(turn, owner, &share) {
            let term = self.office.as_ref().map_or(0, |it| it.term);
            if share.ticket.is_some_and(|it| it.term > term) {
                return; // this leader has been deposed, so its state is outdated
            }
            let reason = share.ticket.map_or(Reason::Lost, |it| it.loss_reason(term));
            if share.groups.len() > 1 || share.ticket.is_none() {
                return self.decline(turn, txn, &share, reason);
            }
            // No other group is involved, and the ticket can never become valid again, so the abort needs no
            // log record.
            self.release(turn, txn);
            return answer(turn, txn, End::Aborted, reason, 0);
        }
        let Some(state) = &mut self.office else { return };
        let stage = Stage::Committing { share: share.clone(), came: now.latest() };
        match state.members.get_mut(&txn) {
            Some(member) => member.stage = stage,
            None => {
                let ticket = state.number();
                state.members.insert(txn, TxnState { owner, ticket, quiet: 0, stage });
            }
        }
        turn.busy = true;
        turn.park(txn);
        self.lock_all(turn, txn);
    }

    /// Requests all locks that a committing transaction does not hold yet.
    pub(super) fn lock_all(&mut self, turn: &mut GroupCx<'_, '_>, txn: Txn) {
        let member = self.office.as_ref().and_then(|it| it.members.get(&txn));
        let Some(TxnState { owner, stage: Stage::Committing { share, .. }, .. }) = member else { return };
        let (owner, share) = (*owner, share.clone());
        let reads = share.reads.iter().map(|key| (key, Mode::Shared));
        for (key, mode) in reads.chain(share.writes.iter().map(|(key, _)| (key, Mode::Exclusive))) {
            let Some(state) = &mut self.office else { return };
            if state.table.held(owner, key) >= Some(mode) {
                continue;
            }
            if !matches!(state.members.get(&txn), Some(TxnState { stage: Stage::Committing { .. }, .. })) {
                return; // wounded in the meantime
            }
            let mut changes = state.table.request(owner, key, mode, Prevention::WoundWait);
            if changes.granted.iter().all(|(granted, _)| *granted != owner) {
                let holders = lock_waits::holders(&state.table, key).map(|holder| holder.txn);
                lock_waits::begin(turn.cx, txn, turn.group, holders);
            }
            changes.granted.retain(|(it, _)| *it != owner); // this loop handles its own grants
            self.on_lock_changes(turn, changes);
        }
        self.advance(turn, txn);
    }

    /// Prepares a committing transaction once it holds all its locks. On the coordinator, decides it once all
    /// votes are in too.
    pub(super) fn advance(&mut self, turn: &mut GroupCx<'_, '_>, txn: Txn) {
        let Some(now) = turn.now() else { return };
        let Some(state) = self.office.as_mut().filter(|it| it.leaving.is_none()) else { return };
        let Some(member) = state.members.get_mut(&txn) else { return };
        let Stage::Committing { share, came } = &member.stage else { return };
        let (owner, share, came) = (member.owner, share.clone(), *came);
        let has = |key: &Arc<str>, mode| state.table.held(owner, key) >= Some(mode);
        if !share.reads.iter().all(|key| has(key, Mode::Shared))
            || !share.writes.iter().all(|(key, _)| has(key, Mode::Exclusive))
        {
            return;
        }
        if share.coordinator != turn.group {
            let stamp = commit_stamp(now.latest(), [], state.last);
            state.last = stamp;
            let (coordinator, leader) = (share.coordinator, share.leader);
            member.stage = Stage::Prepared { stamp, coordinator, leader, logged: false, over: false };
            if !turn.breaks(Mutant::WoundPrepared) {
                state.table.pin(owner);
            }
            let (reads, writes) = (share.reads.clone(), share.writes.clone());
            let prepared = Prepared { owner, stamp, coordinator, reads, writes };
            return self.propose(turn, Record::Prepare(prepared.into()), Proposal::Prepare(txn));
        }
        let votes = state.votes.get(&txn);
        if let Some(reason) = votes.and_then(|it| it.refused) {
            return self.abort(turn, txn, reason);
        }
        let stamp_of = |group: &u32| votes.and_then(|it| it.ready.get(group)).map(|(_, stamp)| *stamp);
        let others = share.groups.iter().filter(|it| **it != turn.group);
        let Some(prepared) = others.map(stamp_of).collect::<Option<Vec<Stamp>>>() else { return };
        let prepared = if turn.breaks(Mutant::IgnoreVotes) { Vec::new() } else { prepared };
        let stamp = commit_stamp(came, prepared, state.last);
        state.last = state.last.max(stamp);
        state.table.pin(owner);
        member.stage = Stage::Deciding { stamp: Some(stamp) };
        let record = Record::Commit { txn, stamp, writes: share.writes.clone() };
        self.propose(turn, record, Proposal::Decision(txn, Some(stamp), Reason::Lost));
    }

    /// Rejects a transaction that cannot commit here. The coordinator logs an abort; a participant votes no.
    pub(super) fn decline(&mut self, turn: &mut GroupCx<'_, '_>, txn: Txn, share: &Share, reason: Reason) {
        if share.coordinator == turn.group {
            return self.abort(turn, txn, reason);
        }
        self.release(turn, txn);
        let (group, of, vote) = (share.coordinator, turn.group, Err(reason));
        to_leader(turn, group, None, || Msg::Vote { group, of, txn, vote }); // sent only once
    }

    /// Proposes the coordinator's abort record.
    fn abort(&mut self, turn: &mut GroupCx<'_, '_>, txn: Txn, reason: Reason) {
        let Some(state) = &mut self.office else { return };
        if let Some(member) = state.members.get_mut(&txn) {
            member.stage = Stage::Deciding { stamp: None };
        }
        self.propose(turn, Record::Abort { txn }, Proposal::Decision(txn, None, reason));
    }

    /// Sends the participant's vote once its prepare record is committed.
    pub(super) fn on_prepared(&mut self, turn: &mut GroupCx<'_, '_>, txn: Txn) {
        let stage = self.office.as_mut().and_then(|it| it.members.get_mut(&txn)).map(|it| &mut it.stage);
        if let Some(Stage::Prepared { logged, .. }) = stage {
            *logged = true;
            self.vote(turn, txn);
        }
    }

    /// Sends a yes vote with the prepare timestamp to the coordinator.
    fn vote(&self, turn: &mut GroupCx<'_, '_>, txn: Txn) {
        let stage = self.office.as_ref().and_then(|it| it.members.get(&txn)).map(|it| &it.stage);
        if let Some(Stage::Prepared { stamp, coordinator: group, leader, .. }) = stage {
            let (group, of, vote) = (*group, turn.group, Ok(*stamp));
            to_leader(turn, group, *leader, || Msg::Vote { group, of, txn, vote });
        }
    }

    /// Records a participant's vote, or sends it the outcome if the transaction is already decided.
    pub(super) fn on_vote(
        &mut self,
        turn: &mut GroupCx<'_, '_>,
        from: (u32, NodeId),
        txn: Txn,
        vote: Result<Stamp, Reason>,
    ) {
        if self.tablet().outcome(txn).is_some() {
            return self.send_outcome(turn, from, txn);
        }
        let Some(state) = &mut self.office else { return };
        let votes = state.votes.entry(txn).or_default();
        match vote {
            Ok(stamp) => drop(votes.ready.insert(from.0, (from.1, stamp))),
            Err(reason) => votes.refused = Some(reason),
        }
        turn.busy = true;
        let is_open = matches!(state.members.get(&txn).map(|it| &it.stage), Some(Stage::Committing { .. }));
        match vote {
            Err(reason) if is_open => self.abort(turn, txn, reason),
            _ => self.advance(turn, txn),
        }
    }

    /// Sends a transaction's outcome to a participant, if the outcome may be exposed.
    fn send_outcome(&self, turn: &mut GroupCx<'_, '_>, (group, node): (u32, NodeId), txn: Txn) {
        if let Some(end) = self.visible_outcome(turn, txn) {
            turn.cx.send_at_once(node, Msg::Outcome { group, txn, end });
        }
    }

    /// Queries the coordinator's group for the outcome of a prepared transaction.
    pub(super) fn inquire(&mut self, turn: &mut GroupCx<'_, '_>, txn: Txn, wanted: bool) {
        let stage = self.office.as_ref().and_then(|it| it.members.get(&txn)).map(|it| &it.stage);
        if let Some(Stage::Prepared { stamp, coordinator: group, .. }) = stage {
            let (group, of, stamp) = (*group, turn.group, *stamp);
            to_leader(turn, group, None, || Msg::Inquire { group, of, txn, stamp, wanted });
        }
    }

    /// Handles a participant's query for the outcome of a transaction.
    pub(super) fn on_inquire(
        &mut self,
        turn: &mut GroupCx<'_, '_>,
        from: (u32, NodeId),
        txn: Txn,
        stamp: Stamp,
        wanted: bool,
    ) {
        let outcome = self.tablet().outcome(txn);
        let Some(state) = self.office.as_mut().filter(|it| it.leaving.is_none()) else { return };
        let deciding = match state.members.get(&txn).map(|it| &it.stage) {
            Some(Stage::Reading { .. }) => false, // no commit request has arrived
            stage => stage.is_some(),
        };
        match inquiry_action(outcome, deciding) {
            InquiryAction::Ended(_) => self.send_outcome(turn, from, txn),
            InquiryAction::WriteAbort if turn.breaks(Mutant::AbortUnwritten) => {
                let (group, end) = (from.0, End::Aborted);
                turn.cx.send_at_once(from.1, Msg::Outcome { group, txn, end });
            }
            action => {
                state.votes.entry(txn).or_default().ready.insert(from.0, (from.1, stamp));
                if action == InquiryAction::WriteAbort && !self.has_pending_decision(txn) {
                    return self.abort(turn, txn, Reason::Lost);
                }
                self.advance(turn, txn);
                let stage = self.office.as_ref().and_then(|it| it.members.get(&txn)).map(|it| &it.stage);
                if wanted && matches!(stage, Some(Stage::Committing { .. })) {
                    self.abort(turn, txn, Reason::Deadlock);
                }
            }
        }
    }

    /// Returns `true` if a decision on `txn` has been proposed but is not committed yet.
    fn has_pending_decision(&self, txn: Txn) -> bool {
        let is_decision = |it: &Proposal| matches!(it, Proposal::Decision(it, ..) if *it == txn);
        self.office.as_ref().is_some_and(|it| it.proposals.values().any(is_decision))
    }

    /// Acts on the coordinator's committed decision record. If the log has several for the transaction, the
    /// first one is binding.
    pub(super) fn on_decision_logged(
        &mut self,
        turn: &mut GroupCx<'_, '_>,
        txn: Txn,
        stamp: Option<Stamp>,
        reason: Reason,
    ) {
        if turn.breaks(Mutant::LastOutcomeCounts) && self.has_pending_decision(txn) {
            return; // the mutant waits for the later record
        }
        let own = stamp.map_or(End::Aborted, End::Committed);
        let end = match self.tablet().outcome(txn) {
            Some(first) if !turn.breaks(Mutant::LastOutcomeCounts) => first,
            _ => own,
        };
        match end {
            End::Committed(stamp) => self.start_commit_wait(turn, txn, stamp, true),
            End::Aborted => {
                answer(turn, txn, end, reason, 0);
                self.announce(turn, txn, end);
                self.release(turn, txn);
            }
        }
    }

    /// Acts on a participant's committed outcome record.
    pub(super) fn on_outcome_logged(&mut self, turn: &mut GroupCx<'_, '_>, txn: Txn) {
        match self.tablet().outcome(txn) {
            Some(End::Committed(stamp)) => self.start_commit_wait(turn, txn, stamp, false),
            _ => self.release(turn, txn),
        }
    }

    /// Starts the commit wait. The transaction keeps its locks until its timestamp has passed.
    fn start_commit_wait(&mut self, turn: &mut GroupCx<'_, '_>, txn: Txn, stamp: Stamp, decided: bool) {
        let since = turn.cx.now();
        let member = self.office.as_mut().and_then(|it| it.members.get_mut(&txn));
        if let Some(member) = member {
            member.stage = Stage::Passing { since, decided };
        }
        if turn.has_passed(stamp) || turn.breaks(Mutant::AnswerEarly) {
            self.end_commit_wait(turn, txn, stamp);
        } else {
            self.await_passed(turn, stamp, txn);
        }
    }

    /// Ends the commit wait: releases the locks and, on the coordinator, notifies the client and the
    /// participants.
    pub(super) fn end_commit_wait(&mut self, turn: &mut GroupCx<'_, '_>, txn: Txn, stamp: Stamp) {
        let stage = self.office.as_ref().and_then(|it| it.members.get(&txn)).map(|it| &it.stage);
        if let Some(Stage::Passing { since, decided: true }) = stage {
            let (end, waited) = (End::Committed(stamp), Self::waited(turn, *since));
            answer(turn, txn, end, Reason::Lost, waited);
            self.announce(turn, txn, end);
        }
        self.release(turn, txn);
    }

    /// Sends the outcome to all participants that have voted yes.
    fn announce(&mut self, turn: &mut GroupCx<'_, '_>, txn: Txn, end: End) {
        let Some(votes) = self.office.as_mut().and_then(|it| it.votes.remove(&txn)) else { return };
        for (group, (node, _)) in votes.ready {
            turn.cx.send_at_once(node, Msg::Outcome { group, txn, end });
        }
    }

    /// Logs the coordinator's decision at a participant.
    pub(super) fn on_outcome(&mut self, turn: &mut GroupCx<'_, '_>, txn: Txn, end: End) {
        let is_prepared = self.tablet().prepared().contains_key(&txn);
        let Some(state) = self.office.as_mut().filter(|it| it.leaving.is_none()) else { return };
        match state.members.get_mut(&txn).map(|it| &mut it.stage) {
            Some(Stage::Prepared { over: true, .. }) => return,
            Some(Stage::Prepared { over, .. }) if is_prepared => *over = true,
            Some(Stage::Reading { .. } | Stage::Committing { .. }) => return self.release(turn, txn),
            _ if !is_prepared => return,
            _ => {}
        }
        let record = match end {
            End::Aborted => Record::Abort { txn },
            End::Committed(stamp) => {
                if !turn.breaks(Mutant::KeepLast) {
                    state.last = state.last.max(stamp);
                }
                Record::Commit { txn, stamp, writes: Arc::default() }
            }
        };
        self.propose(turn, record, Proposal::Outcome(txn));
    }
}

/// Keeps at most one window of prepared transactions in `stalled`: those that have waited longest for a turn.
pub(super) fn limit_inquiries(members: &mut SortedMap<Txn, TxnState>, stalled: &mut Vec<(Txn, bool)>) {
    let is_prepared = |txn: &Txn| matches!(members[txn].stage, Stage::Prepared { .. });
    if stalled.iter().filter(|(txn, _)| is_prepared(txn)).count() <= WINDOW {
        return;
    }
    let mut inquiries: Vec<_> = stalled.extract_if(.., |(txn, _)| is_prepared(txn)).collect();
    inquiries.sort_by_key(|(txn, _)| u32::MAX - members[txn].quiet);
    for (txn, wanted) in inquiries.into_iter().take(WINDOW) {
        members.get_mut(&txn).into_iter().for_each(|member| member.quiet = 0);
        stalled.push((txn, wanted));
    }
}

/// Sends a transaction's outcome to its client.
fn answer(turn: &mut GroupCx<'_, '_>, txn: Txn, end: End, reason: Reason, waited: Time) {
    let end = match end {
        End::Committed(stamp) => Ok(stamp),
        End::Aborted => Err(reason),
    };
    turn.cx.send_at_once(txn.client, Msg::Answer { txn, end, waited });
}

/// Sends a message to a group's leader, or to all its replicas if the leader is unknown.
pub(super) fn to_leader(
    turn: &mut GroupCx<'_, '_>,
    group: u32,
    leader: Option<NodeId>,
    msg: impl Fn() -> Msg,
) {
    match leader {
        Some(leader) => turn.cx.send_at_once(leader, msg()),
        None => turn.config.replicas(group).iter().for_each(|it| turn.cx.send_at_once(*it, msg())),
    }
}
