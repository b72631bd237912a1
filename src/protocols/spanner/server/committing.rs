//! Commits: participants are prepared, the coordinator stamps and decides, and everybody writes down how it ended.
//!
//! ```text
//!  client --Commit--> participants: lock, log a prepare --Vote(stamp)--> coordinator
//!     |                                                                     |  has the votes: logs the commit,
//!     '------Commit--> coordinator: locks ----------------------------------|  waits until its stamp has passed
//!                                                                           v
//!  client <--Answer-- coordinator --Outcome--> participants: log it, wait likewise, unlock
//! ```
//! The coordinator logs no prepare: as long as it has not decided, it may abort. Once it was asked, only its log says how a
//! transaction ends; so whoever asks in vain has the abort written first, and a commit message that comes late finds it.
use std::sync::Arc;

use distlab_components::commitment::Txn;
use distlab_components::locks::{Mode, Prevention};
use distlab_components::program::Reason;
use distlab_components::store::tablet::{End, Owner, Prepared, Record, Stamp};
use distlab_sim::{NodeId, Time};

use super::moving::Whose;
use super::office::{Member, Proposal, Stage};
use super::{Group, Turn};
use crate::spanner::config::Mutant;
use crate::spanner::message::{Msg, Share};
use crate::spanner::rules::{Asked, asked, commit_stamp};

impl Group {
    /// A client wants to commit; or has waited long, and asks again.
    pub(super) fn on_commit(&mut self, turn: &mut Turn<'_, '_>, owner: Owner, share: Arc<Share>) {
        let txn = owner.txn;
        let coordinates = share.coordinator == turn.group;
        if self.tablet().outcome(txn).is_some() {
            if coordinates && let Some(end) = self.told(turn, txn) {
                answer(turn, txn, end, Reason::Lost, 0);
            }
            return;
        }
        let Some(now) = turn.now() else { return };
        let Some(office) = self.office.as_mut().filter(|it| it.leaving.is_none()) else { return };
        if let Some(member) = office.members.get_mut(&txn) {
            if !matches!(member.stage, Stage::Prepared { .. }) {
                member.quiet = 0; // what is prepared waits for its coordinator, not for its client
            }
            match &mut member.stage {
                Stage::Reading { .. } => {}
                Stage::Prepared { leader, .. } => {
                    *leader = None; // whom it has told may lead no longer: it will ask
                    return;
                }
                _ => return,
            }
        }
        let whose = self.whose_share(turn, &share);
        match &whose {
            Whose::Ours => {}
            Whose::Unknown => return, // it is asked again
            Whose::Gone(to) => turn.cx.send_at_once(txn.client, Msg::Moved(to.clone())),
        }
        if matches!(whose, Whose::Gone(_)) || !self.has_kept_locks(turn, owner, &share) {
            let term = self.office.as_ref().map_or(0, |it| it.term);
            if share.ticket.is_some_and(|it| it.term > term) {
                return; // this leader is deposed: it cannot know
            }
            let reason = share.ticket.map_or(Reason::Lost, |it| it.gone(term));
            if share.groups.len() > 1 || share.ticket.is_none() {
                return self.decline(turn, txn, &share, reason);
            }
            // Nobody else has to do with it, and its ticket is never good again: that needs no record.
            self.release(turn, txn);
            return answer(turn, txn, End::Aborted, reason, 0);
        }
        let Some(office) = &mut self.office else { return };
        let stage = Stage::Committing { share: share.clone(), came: now.latest() };
        match office.members.get_mut(&txn) {
            Some(member) => member.stage = stage,
            None => {
                let ticket = office.number();
                office.members.insert(txn, Member { owner, ticket, quiet: 0, stage });
            }
        }
        turn.busy = true;
        self.lock_all(turn, txn);
    }

    /// Asks for all locks that a transaction still lacks to commit.
    pub(super) fn lock_all(&mut self, turn: &mut Turn<'_, '_>, txn: Txn) {
        let member = self.office.as_ref().and_then(|it| it.members.get(&txn));
        let Some(Member { owner, stage: Stage::Committing { share, .. }, .. }) = member else { return };
        let (owner, share) = (*owner, share.clone());
        let reads = share.reads.iter().map(|key| (key, Mode::Shared));
        for (key, mode) in reads.chain(share.writes.iter().map(|(key, _)| (key, Mode::Exclusive))) {
            let Some(office) = &mut self.office else { return };
            if office.table.held(owner, key) >= Some(mode) {
                continue;
            }
            if !matches!(office.members.get(&txn), Some(Member { stage: Stage::Committing { .. }, .. })) {
                return; // it was wounded meanwhile
            }
            let mut changes = office.table.request(owner, key, mode, Prevention::WoundWait);
            changes.granted.retain(|(it, _)| *it != owner); // it is being dealt with
            self.changed(turn, changes);
        }
        self.advance(turn, txn);
    }

    /// Goes on with a transaction that commits, if it has all its locks and, where it is coordinated, all votes.
    pub(super) fn advance(&mut self, turn: &mut Turn<'_, '_>, txn: Txn) {
        let Some(now) = turn.now() else { return };
        let Some(office) = self.office.as_mut().filter(|it| it.leaving.is_none()) else { return };
        let Some(member) = office.members.get_mut(&txn) else { return };
        let Stage::Committing { share, came } = &member.stage else { return };
        let (owner, share, came) = (member.owner, share.clone(), *came);
        let has = |key: &Arc<str>, mode| office.table.held(owner, key) >= Some(mode);
        if !share.reads.iter().all(|key| has(key, Mode::Shared))
            || !share.writes.iter().all(|(key, _)| has(key, Mode::Exclusive))
        {
            return;
        }
        if share.coordinator != turn.group {
            let stamp = commit_stamp(now.latest(), [], office.last);
            office.last = stamp;
            let (coordinator, leader) = (share.coordinator, share.leader);
            member.stage = Stage::Prepared { stamp, coordinator, leader, logged: false, over: false };
            if !turn.breaks(Mutant::WoundPrepared) {
                office.table.pin(owner);
            }
            let (reads, writes) = (share.reads.clone(), share.writes.clone());
            let prepared = Prepared { owner, stamp, coordinator, reads, writes };
            return self.propose(turn, Record::Prepare(prepared.into()), Proposal::Prepare(txn));
        }
        let votes = office.votes.get(&txn);
        if let Some(reason) = votes.and_then(|it| it.refused) {
            return self.abort(turn, txn, reason);
        }
        let stamp_of = |group: &u32| votes.and_then(|it| it.ready.get(group)).map(|(_, stamp)| *stamp);
        let others = share.groups.iter().filter(|it| **it != turn.group);
        let Some(prepared) = others.map(stamp_of).collect::<Option<Vec<Stamp>>>() else { return };
        let prepared = if turn.breaks(Mutant::IgnoreVotes) { Vec::new() } else { prepared };
        let stamp = commit_stamp(came, prepared, office.last);
        office.last = office.last.max(stamp);
        office.table.pin(owner);
        member.stage = Stage::Deciding { stamp: Some(stamp) };
        let record = Record::Commit { txn, stamp, writes: share.writes.clone() };
        self.propose(turn, record, Proposal::Decision(txn, Some(stamp), Reason::Lost));
    }

    /// A transaction cannot commit here. Whoever coordinates it has to say so, by its log.
    pub(super) fn decline(&mut self, turn: &mut Turn<'_, '_>, txn: Txn, share: &Share, reason: Reason) {
        if share.coordinator == turn.group {
            return self.abort(turn, txn, reason);
        }
        self.release(turn, txn);
        let (group, of, vote) = (share.coordinator, turn.group, Err(reason));
        to_leader(turn, group, None, || Msg::Vote { group, of, txn, vote }); // nobody will ask
    }

    /// The coordinator has it written that a transaction is aborted.
    fn abort(&mut self, turn: &mut Turn<'_, '_>, txn: Txn, reason: Reason) {
        let Some(office) = &mut self.office else { return };
        if let Some(member) = office.members.get_mut(&txn) {
            member.stage = Stage::Deciding { stamp: None };
        }
        self.propose(turn, Record::Abort { txn }, Proposal::Decision(txn, None, reason));
    }

    /// A participant has it in its log that it is prepared.
    pub(super) fn on_prepared(&mut self, turn: &mut Turn<'_, '_>, txn: Txn) {
        let stage = self.office.as_mut().and_then(|it| it.members.get_mut(&txn)).map(|it| &mut it.stage);
        if let Some(Stage::Prepared { logged, .. }) = stage {
            *logged = true;
            self.vote(turn, txn);
        }
    }

    /// Tells the coordinator that it is prepared.
    fn vote(&self, turn: &mut Turn<'_, '_>, txn: Txn) {
        let stage = self.office.as_ref().and_then(|it| it.members.get(&txn)).map(|it| &it.stage);
        if let Some(Stage::Prepared { stamp, coordinator: group, leader, .. }) = stage {
            let (group, of, vote) = (*group, turn.group, Ok(*stamp));
            to_leader(turn, group, *leader, || Msg::Vote { group, of, txn, vote });
        }
    }

    /// A participant is prepared, or cannot commit.
    pub(super) fn on_vote(
        &mut self,
        turn: &mut Turn<'_, '_>,
        from: (u32, NodeId),
        txn: Txn,
        vote: Result<Stamp, Reason>,
    ) {
        if self.tablet().outcome(txn).is_some() {
            return self.tell(turn, from, txn);
        }
        let Some(office) = &mut self.office else { return };
        let votes = office.votes.entry(txn).or_default();
        match vote {
            Ok(stamp) => drop(votes.ready.insert(from.0, (from.1, stamp))),
            Err(reason) => votes.refused = Some(reason),
        }
        turn.busy = true;
        let is_open = matches!(office.members.get(&txn).map(|it| &it.stage), Some(Stage::Committing { .. }));
        match vote {
            Err(reason) if is_open => self.abort(turn, txn, reason),
            _ => self.advance(turn, txn),
        }
    }

    /// Tells a participant how a transaction ended, if that can be told.
    fn tell(&self, turn: &mut Turn<'_, '_>, (group, node): (u32, NodeId), txn: Txn) {
        if let Some(end) = self.told(turn, txn) {
            turn.cx.send_at_once(node, Msg::Outcome { group, txn, end });
        }
    }

    /// Asks the coordinator's group what has become of a transaction that is prepared here.
    pub(super) fn inquire(&mut self, turn: &mut Turn<'_, '_>, txn: Txn, wanted: bool) {
        let stage = self.office.as_ref().and_then(|it| it.members.get(&txn)).map(|it| &it.stage);
        if let Some(Stage::Prepared { stamp, coordinator: group, .. }) = stage {
            let (group, of, stamp) = (*group, turn.group, *stamp);
            to_leader(turn, group, None, || Msg::Inquire { group, of, txn, stamp, wanted });
        }
    }

    /// A participant does not know what has become of a transaction.
    pub(super) fn on_inquire(
        &mut self,
        turn: &mut Turn<'_, '_>,
        from: (u32, NodeId),
        txn: Txn,
        stamp: Stamp,
        wanted: bool,
    ) {
        let outcome = self.tablet().outcome(txn);
        let Some(office) = self.office.as_mut().filter(|it| it.leaving.is_none()) else { return };
        let deciding = match office.members.get(&txn).map(|it| &it.stage) {
            Some(Stage::Reading { .. }) => false, // nobody has asked it to
            stage => stage.is_some(),
        };
        match asked(outcome, deciding) {
            Asked::Ended(_) => self.tell(turn, from, txn),
            Asked::WriteAbort if turn.breaks(Mutant::AbortUnwritten) => {
                let (group, end) = (from.0, End::Aborted);
                turn.cx.send_at_once(from.1, Msg::Outcome { group, txn, end });
            }
            asked => {
                office.votes.entry(txn).or_default().ready.insert(from.0, (from.1, stamp));
                if asked == Asked::WriteAbort && !self.decides(txn) {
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

    /// Whether a decision about a transaction is on its way into the log.
    fn decides(&self, txn: Txn) -> bool {
        let is_it = |it: &Proposal| matches!(it, Proposal::Decision(it, ..) if *it == txn);
        self.office.as_ref().is_some_and(|it| it.proposals.values().any(is_it))
    }

    /// The coordinator's decision is in the log: what counts is the first that is there.
    pub(super) fn decided(
        &mut self,
        turn: &mut Turn<'_, '_>,
        txn: Txn,
        stamp: Option<Stamp>,
        reason: Reason,
    ) {
        if turn.breaks(Mutant::LastOutcomeCounts) && self.decides(txn) {
            return; // it goes by what comes after this
        }
        let own = stamp.map_or(End::Aborted, End::Committed);
        let end = match self.tablet().outcome(txn) {
            Some(first) if !turn.breaks(Mutant::LastOutcomeCounts) => first,
            _ => own,
        };
        match end {
            End::Committed(stamp) => self.committed(turn, txn, stamp, true),
            End::Aborted => {
                answer(turn, txn, end, reason, 0);
                self.announce(turn, txn, end);
                self.release(turn, txn);
            }
        }
    }

    /// The outcome of a transaction that others coordinate is in the log.
    pub(super) fn settled(&mut self, turn: &mut Turn<'_, '_>, txn: Txn) {
        match self.tablet().outcome(txn) {
            Some(End::Committed(stamp)) => self.committed(turn, txn, stamp, false),
            _ => self.release(turn, txn),
        }
    }

    /// A transaction is committed: it keeps its locks until its stamp has passed.
    fn committed(&mut self, turn: &mut Turn<'_, '_>, txn: Txn, stamp: Stamp, decided: bool) {
        let since = turn.cx.now();
        let member = self.office.as_mut().and_then(|it| it.members.get_mut(&txn));
        if let Some(member) = member {
            member.stage = Stage::Passing { since, decided };
        }
        if turn.has_passed(stamp) || turn.breaks(Mutant::AnswerEarly) {
            self.end(turn, txn, stamp);
        } else {
            self.await_passed(turn, stamp, txn);
        }
    }

    /// The stamp of a commit has passed: everybody may know.
    pub(super) fn end(&mut self, turn: &mut Turn<'_, '_>, txn: Txn, stamp: Stamp) {
        let stage = self.office.as_ref().and_then(|it| it.members.get(&txn)).map(|it| &it.stage);
        if let Some(Stage::Passing { since, decided: true }) = stage {
            let (end, waited) = (End::Committed(stamp), Self::waited(turn, *since));
            answer(turn, txn, end, Reason::Lost, waited);
            self.announce(turn, txn, end);
        }
        self.release(turn, txn);
    }

    /// Tells all participants that are known to be prepared how a transaction ended.
    fn announce(&mut self, turn: &mut Turn<'_, '_>, txn: Txn, end: End) {
        let Some(votes) = self.office.as_mut().and_then(|it| it.votes.remove(&txn)) else { return };
        for (group, (node, _)) in votes.ready {
            turn.cx.send_at_once(node, Msg::Outcome { group, txn, end });
        }
    }

    /// The coordinator says how a transaction ended.
    pub(super) fn on_outcome(&mut self, turn: &mut Turn<'_, '_>, txn: Txn, end: End) {
        let is_prepared = self.tablet().prepared().contains_key(&txn);
        let Some(office) = self.office.as_mut().filter(|it| it.leaving.is_none()) else { return };
        match office.members.get_mut(&txn).map(|it| &mut it.stage) {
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
                    office.last = office.last.max(stamp);
                }
                Record::Commit { txn, stamp, writes: Arc::default() }
            }
        };
        self.propose(turn, record, Proposal::Outcome(txn));
    }
}

/// Tells a client how its transaction ended.
fn answer(turn: &mut Turn<'_, '_>, txn: Txn, end: End, reason: Reason, waited: Time) {
    let end = match end {
        End::Committed(stamp) => Ok(stamp),
        End::Aborted => Err(reason),
    };
    turn.cx.send_at_once(txn.client, Msg::Answer { txn, end, waited });
}

/// Sends a message to who leads a group; where nobody knows him, to all who may.
pub(super) fn to_leader(turn: &mut Turn<'_, '_>, group: u32, leader: Option<NodeId>, msg: impl Fn() -> Msg) {
    match leader {
        Some(leader) => turn.cx.send_at_once(leader, msg()),
        None => turn.config.replicas(group).iter().for_each(|it| turn.cx.send_at_once(*it, msg())),
    }
}
