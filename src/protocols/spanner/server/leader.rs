//! What a leader keeps beside its log: who has which lock, what it coordinates, the last stamp that it gave.
//!
//! ```text
//!                   .------------- lost: another term, or none [mind_office] ----------.
//!                   v                                                                  |
//!  Raft's follower --is elected, and has applied its no-op [take]--> in office ---------'
//!
//!  A transaction here:
//!                            the client commits                 has all its locks
//!  nothing --Lock--> Reading ------------------> Committing ---.-- participant --> Prepared --outcome--.
//!     [on_lock]                  [on_commit]        |          '-- coordinator, with all votes --.     |
//!                                                   |              [advance]                     v     v
//!                    wounded, silent, lost: declined|                                        Deciding  |
//!                                          [decline]v                                            |     |
//!  over <--its stamp has passed [end]-- Passing <--committed [decided, settled]------------------'<----'
//! ```
use std::sync::Arc;

use distlab_components::commitment::Txn;
use distlab_components::locks::{LockTable, Mode};
use distlab_components::program::Reason;
use distlab_components::store::Op;
use distlab_components::store::tablet::{End, Move, Owner, Prepared, Record, Stamp};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, OpId, Reading, SortedMap, SortedSet, Span, Time};

use super::{Group, Turn, on_call};
use crate::raft;
use crate::spanner::config::Mutant;
use crate::spanner::message::{Msg, Reply, Share, Timer};

/// What only a leader that serves knows; new with every term.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Office {
    /// Its term.
    pub term: u64,
    /// Nothing gets this stamp or a lower one any more.
    pub last: Stamp,
    /// Who has which lock, and who waits.
    pub table: LockTable<Owner>,
    /// The transactions that it has to do with.
    pub members: SortedMap<Txn, Member>,
    /// What participants say of transactions that this group coordinates.
    pub votes: SortedMap<Txn, Votes>,
    /// What waits for its stamp to pass.
    pub(super) passing: SortedSet<(Stamp, Txn)>,
    /// What becomes of what it has proposed.
    pub(super) proposals: SortedMap<u64, Proposal>,
    /// How many numbers it has given.
    pub(super) count: u64,
    /// Whether a round is under way that confirms its office.
    pub(super) confirming: bool,
    /// A promise on its way into the log, because somebody needs it.
    pub(super) promising: Option<Stamp>,
    /// To whom it hands its office over, and who wants it so.
    pub(super) leaving: Option<(NodeId, OpId)>,
    /// A range of keys that goes to another group, or is cut.
    #[serde(default)]
    pub(super) giving: Option<Giving>,
}

/// A range of keys on its way.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) struct Giving {
    /// Which, and when; 0: as soon as nobody has a lock there.
    pub(super) what: Arc<Move>,
    /// Who wants it so.
    pub(super) op: OpId,
}

impl Giving {
    /// Whether it stays, and only becomes a range of its own.
    pub(super) fn is_cut(&self) -> bool {
        self.what.from == self.what.to
    }
}

/// A transaction at a leader.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Member {
    /// Which, and how old.
    pub owner: Owner,
    /// The number that shows its locks.
    pub ticket: u64,
    /// For how many sweeps nothing was heard of it.
    pub quiet: u32,
    /// How far it has come.
    pub stage: Stage,
}

/// How far a transaction has come.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Stage {
    /// It reads.
    Reading {
        /// The read that is not answered yet: its number, and the key.
        wants: Option<(u32, Arc<str>)>,
    },
    /// Its client wants to commit: it collects locks, and votes where it is coordinated.
    Committing {
        /// Its part here.
        share: Arc<Share>,
        /// The latest that it could be when the commit message came.
        came: Stamp,
    },
    /// A participant waits for the coordinator.
    Prepared {
        /// Its stamp will be no less.
        stamp: Stamp,
        /// The group that decides.
        coordinator: u32,
        /// Who leads it, as far as is known.
        leader: Option<NodeId>,
        /// Whether that is in the log.
        logged: bool,
        /// Whether the outcome is on its way into the log.
        over: bool,
    },
    /// The coordinator's decision is on its way into the log: with this stamp, or to abort.
    Deciding {
        /// The stamp.
        stamp: Option<Stamp>,
    },
    /// It is committed, and its stamp has not passed.
    Passing {
        /// When it was committed, by the leader's own clock.
        since: Reading,
        /// Whether it is coordinated here.
        decided: bool,
    },
}

/// What participants say of a transaction.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Votes {
    /// Who leads a group that is prepared, and with which stamp.
    pub ready: SortedMap<u32, (NodeId, Stamp)>,
    /// Why some group cannot commit.
    pub refused: Option<Reason>,
    /// For how many sweeps nobody has decided.
    pub quiet: u32,
}

/// What a leader has proposed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) enum Proposal {
    /// To be prepared.
    Prepare(Txn),
    /// How a transaction ends that it coordinates; why, if it aborts.
    Decision(Txn, Option<Stamp>, Reason),
    /// How a transaction ended that others coordinate.
    Outcome(Txn),
    /// A promise, and whether somebody waits for it.
    Promise(bool),
    /// Nothing: it wants to know that it still leads.
    Confirm,
    /// To be relieved.
    HandOver,
    /// That a range belongs to another group.
    Give,
    /// That one comes from there; who has sent it, and when it was given.
    Take {
        /// Who.
        from: NodeId,
        /// The group that had it.
        group: u32,
        /// When.
        at: Stamp,
    },
    /// That the other group has what was given at this time.
    Given(Stamp),
}

impl Office {
    fn new(term: u64, last: Stamp) -> Self {
        Self {
            term,
            last,
            table: LockTable::default(),
            members: SortedMap::new(),
            votes: SortedMap::new(),
            passing: SortedSet::new(),
            proposals: SortedMap::new(),
            count: 0,
            confirming: false,
            promising: None,
            leaving: None,
            giving: None,
        }
    }

    /// A number that no other of its terms gives.
    pub(super) fn number(&mut self) -> u64 {
        self.count += 1;
        self.term << 32 | self.count
    }

    /// What is prepared keeps its locks, whoever leads.
    fn restore(&mut self, it: &Prepared) {
        it.reads.iter().for_each(|key| self.table.restore(it.owner, key, Mode::Shared));
        it.writes.iter().for_each(|(key, _)| self.table.restore(it.owner, key, Mode::Exclusive));
        self.table.pin(it.owner);
        let (stamp, coordinator, ticket) = (it.stamp, it.coordinator, self.number());
        let stage = Stage::Prepared { stamp, coordinator, leader: None, logged: true, over: false };
        self.members.insert(it.owner.txn, Member { owner: it.owner, ticket, quiet: 0, stage });
    }
}

impl Group {
    /// Takes its office when Raft has made it the leader and it knows all that was committed before; or loses it.
    pub(super) fn mind_office(&mut self, turn: &mut Turn<'_, '_>) {
        let server = self.server();
        let leads = matches!(server.role, raft::Role::Leader(_));
        if !leads && self.office.is_none() {
            return;
        }
        let Some(disk) = turn.cx.disk().groups.get(&turn.group) else { return };
        let term = disk.term;
        let serves = leads && disk.log.term_at(server.applied) == Some(term);
        match &self.office {
            Some(office) if serves && office.term == term => {}
            None if !serves => {}
            _ => {
                turn.progressed = true;
                let old = self.office.take();
                if let Some((_, op)) = old.as_ref().and_then(|it| it.leaving) {
                    turn.cx.reply_at_once(op, Reply::Done);
                }
                if let Some(giving) = old.and_then(|it| it.giving) {
                    let reason = "its leader has lost its office: another one may go on with it".into();
                    turn.cx.reply_at_once(giving.op, Reply::Refused { reason });
                }
                if serves {
                    self.take(turn, term);
                } else {
                    self.waiting.retain(|(_, query)| query.anywhere); // the others are for the next leader
                }
            }
        }
    }

    /// Takes its office.
    fn take(&mut self, turn: &mut Turn<'_, '_>, term: u64) {
        let mut office = Office::new(term, self.tablet().highest());
        if !turn.breaks(Mutant::ForgetPrepared) {
            self.tablet().prepared().values().for_each(|it| office.restore(it));
        }
        turn.cx.note("serves", u64::from(turn.group));
        let groups: Arc<[_]> = [(turn.group, term)].into();
        for client in turn.curious {
            turn.cx.send_at_once(*client, Msg::Leads { groups: groups.clone() });
        }
        if let Some(every) = turn.config.promise {
            turn.cx.arm(Timer::Promise(turn.group), Span::exactly(every));
        }
        let open: Vec<Txn> = office.members.keys().copied().collect();
        turn.busy |= !open.is_empty();
        self.office = Some(office.into());
        for txn in open {
            self.inquire(turn, txn, false);
        }
        self.hand_on(turn);
    }

    /// Has a record put into the log.
    pub(super) fn propose(&mut self, turn: &mut Turn<'_, '_>, record: Record, what: Proposal) {
        self.ask(turn, what, raft::Call::Propose { op: Op::Tablet(record.into()) });
    }

    /// Asks Raft for something, and remembers what for.
    pub(super) fn ask(&mut self, turn: &mut Turn<'_, '_>, what: Proposal, call: raft::Call) {
        let Some(office) = &mut self.office else { return };
        let number = office.number();
        office.proposals.insert(number, what);
        self.lift(turn, |node, cx| on_call(node, cx, OpId(number), call));
    }

    /// Raft has answered. That something is lost says nothing of what becomes of it: others may have it in their logs.
    pub(super) fn on_reply(&mut self, turn: &mut Turn<'_, '_>, op: OpId, reply: raft::Reply) {
        let Some(office) = &mut self.office else { return };
        let Some(what) = office.proposals.remove(&op.0) else { return };
        let done = matches!(reply, raft::Reply::Done { .. });
        match what {
            Proposal::Confirm => office.confirming = false,
            Proposal::Promise(wanted) => {
                office.promising = None;
                if wanted && done {
                    self.confirm(turn); // by which its followers hear of the commit
                }
            }
            Proposal::HandOver => self.on_handed_over(turn, done),
            Proposal::Prepare(txn) if done => self.on_prepared(turn, txn),
            Proposal::Decision(txn, stamp, reason) if done => self.decided(turn, txn, stamp, reason),
            Proposal::Outcome(txn) if done => self.settled(turn, txn),
            Proposal::Give if done => self.gave(turn),
            Proposal::Take { from, group, at } if done => {
                turn.cx.send_at_once(from, Msg::Adopted { group, at });
            }
            Proposal::Given(at) if done => self.has_given(turn, at),
            Proposal::Give | Proposal::Take { .. } | Proposal::Given(_) => {} // it is lost with its office, or sent again
            Proposal::Prepare(txn) | Proposal::Decision(txn, ..) => self.release(turn, txn),
            Proposal::Outcome(txn) => {
                let stage = office.members.get_mut(&txn).map(|it| &mut it.stage);
                if let Some(Stage::Prepared { over, .. }) = stage {
                    *over = false; // it is told again, or asks
                }
            }
        }
    }

    /// Some stamps may have passed.
    pub(super) fn on_passed(&mut self, turn: &mut Turn<'_, '_>) {
        (self.alarm, turn.progressed) = (None, true);
        while let Some((stamp, txn)) = self.office.as_ref().and_then(|it| it.passing.first().copied()) {
            if !turn.has_passed(stamp) {
                return self.wake_at(turn, stamp);
            }
            // An entry may be left from a read of the transaction. That must not end its commit wait.
            let is_stale = matches!(self.tablet().outcome(txn), Some(End::Committed(it)) if stamp < it);
            let Some(office) = &mut self.office else { return };
            office.passing.pop_first();
            match office.members.get(&txn).map(|it| &it.stage) {
                Some(Stage::Reading { .. }) => self.answer_lock(turn, txn),
                Some(Stage::Passing { .. }) if !is_stale => self.end(turn, txn, stamp),
                _ => {}
            }
        }
        self.leave_if_passed(turn);
    }

    /// Goes on with a transaction when a time has passed.
    pub(super) fn await_passed(&mut self, turn: &mut Turn<'_, '_>, stamp: Stamp, txn: Txn) {
        if let Some(office) = &mut self.office {
            office.passing.insert((stamp, txn));
            self.wake_at(turn, stamp);
        }
    }

    /// Looks after transactions of which nothing was heard for long.
    pub(super) fn sweep(&mut self, turn: &mut Turn<'_, '_>) {
        let Some(office) = &mut self.office else { return };
        let patience = turn.config.patience;
        turn.progressed = true;
        let is_prepared = |it: &Member| matches!(it.stage, Stage::Prepared { logged: true, over: false, .. });
        let mut wanted = SortedSet::new();
        if office.members.values().any(is_prepared) {
            wanted.extend(office.table.blocking_older());
            // Nobody can queue for keys that are to go, so an older one may wait for whoever holds them up.
            let going = office.giving.as_ref().filter(|it| !it.is_cut());
            let held_up = office.table.holders().filter(|(key, _)| going.is_some_and(|it| it.what.has(key)));
            wanted.extend(held_up.flat_map(|(_, it)| it.keys().copied()));
        }
        office.votes.retain(|txn, it| {
            it.quiet += 1;
            it.quiet <= patience || office.members.contains_key(txn)
        });
        let mut silent = Vec::new();
        for (txn, it) in &mut office.members {
            it.quiet += 1;
            match &it.stage {
                // Who is in the way of an older one may be waiting for it elsewhere: that is asked about first.
                _ if is_prepared(it) && wanted.contains(&it.owner) => silent.push((*txn, true)),
                _ if is_prepared(it) && it.quiet > 1 => silent.push((*txn, false)),
                Stage::Reading { .. } | Stage::Committing { .. } if it.quiet > patience => {
                    silent.push((*txn, false))
                }
                _ => {}
            }
        }
        turn.busy |= !office.members.is_empty() || !office.votes.is_empty();
        self.hand_on(turn);
        for (txn, wanted) in silent {
            let stage = self.office.as_ref().and_then(|it| Some(it.members.get(&txn)?.stage.clone()));
            match stage {
                Some(Stage::Prepared { .. }) => self.inquire(turn, txn, wanted),
                Some(Stage::Committing { share, .. }) => self.decline(turn, txn, &share, Reason::Silent),
                Some(Stage::Reading { .. }) => self.release(turn, txn),
                _ => {}
            }
        }
    }

    /// Asked to hand its office over. Whoever takes it may have a clock that is behind, and must not give a stamp that is
    /// lower than one of this leader's: so that goes first.
    pub(super) fn hand_over(&mut self, turn: &mut Turn<'_, '_>, op: OpId, to: NodeId) {
        let refuse = |reason: &'static str| Reply::Refused { reason: reason.into() };
        match &mut self.office {
            None => turn.cx.reply_at_once(op, refuse("it does not lead the group")),
            Some(office) if office.leaving.is_some() => {
                turn.cx.reply_at_once(op, refuse("it is handing it over already"));
            }
            Some(office) => {
                office.leaving = Some((to, op));
                self.leave_if_passed(turn);
            }
        }
    }

    fn leave_if_passed(&mut self, turn: &mut Turn<'_, '_>) {
        let Some(office) = &self.office else { return };
        let (Some((to, _)), last) = (office.leaving, office.last) else { return };
        if office.proposals.values().any(|it| *it == Proposal::HandOver) {
            return;
        }
        if turn.has_passed(last) || turn.breaks(Mutant::LeaveEarly) {
            self.ask(turn, Proposal::HandOver, raft::Call::Transfer { to });
        } else {
            self.wake_at(turn, last);
        }
    }

    /// Nothing has come of it, or there is a new leader.
    fn on_handed_over(&mut self, turn: &mut Turn<'_, '_>, done: bool) {
        let Some(office) = &mut self.office else { return };
        let Some((_, op)) = office.leaving.take() else { return };
        let open: Vec<Txn> = office.members.keys().copied().collect();
        turn.cx.reply_at_once(
            op,
            match done {
                true => Reply::Done,
                false => Reply::Refused { reason: "the successor was not elected in time".into() },
            },
        );
        for txn in open {
            self.advance(turn, txn);
        }
    }

    /// How long a transaction has waited for its stamp to pass.
    pub(super) fn waited(turn: &Turn<'_, '_>, since: Reading) -> Time {
        Time::try_from(turn.cx.now().saturating_sub(since)).unwrap_or(0)
    }

    /// How a transaction ended, if that can be told: a commit only when its stamp has passed.
    pub(super) fn told(&self, turn: &Turn<'_, '_>, txn: Txn) -> Option<End> {
        self.tablet().outcome(txn).filter(|end| match end {
            End::Committed(stamp) => turn.has_passed(*stamp) || turn.breaks(Mutant::AnswerEarly),
            End::Aborted => true,
        })
    }
}
