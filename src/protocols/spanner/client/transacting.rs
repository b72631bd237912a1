//! Transactions, as their client runs them.
//!
//! ```text
//!             .--more to read [proceed]--.
//!             v                          |
//!  begun --> reading -------------------'          .--committed [on_answer]--> over
//!             |  '--through [proceed]--> committing
//!             |                                    '--aborted [on_answer]--.
//!             '--refused [on_refused]--> waiting <-------------------------'
//!             ^                            |  '--no attempts left--> over
//!             '-------[try_again]----------'
//! ```
//! What is read is locked, and what is written stays here until the end. Every attempt has a name of its own, and all have
//! the age of the first: so the oldest is never in anybody's way for long.
use std::sync::Arc;

use distlab_components::commitment::Txn;
use distlab_components::program::{Next, Op, Reason, Run, Style};
use distlab_components::store::tablet::{Owner, Stamp, Writes};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, OpId, SortedMap, Span, Time};

use super::{Client, SILENT, group_of, is_due};
use crate::spanner::Node;
use crate::spanner::message::{Held, Msg, Reply, Share, Ticket, Timer};

/// A transaction under way.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Work {
    /// Who waits for it: for its end, or for a step.
    op: Option<OpId>,
    owner: Owner,
    attempt: u32,
    program: Arc<[Op]>,
    run: Run,
    /// Whether it goes step by step, as its user says.
    begun: bool,
    /// Whether all steps are known.
    whole: bool,
    /// How many reads it has asked for.
    step: u32,
    /// What shows its locks, by group.
    tickets: SortedMap<u32, Ticket>,
    /// For how many rounds there was no answer.
    quiet: u32,
    phase: Phase,
}

/// What a transaction waits for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
enum Phase {
    /// Its user.
    Idle,
    /// A key, and the lock on it.
    Reading(u32, Arc<str>),
    /// The coordinator.
    Committing(Arc<[(u32, Arc<Share>)]>),
    /// Time.
    Waiting,
    /// Nothing: it was aborted, and its user does not know yet.
    Over(Reason),
}

impl Work {
    /// Its name.
    pub fn txn(&self) -> Txn {
        self.owner.txn
    }
    pub(super) fn is_committing(&self) -> bool {
        matches!(self.phase, Phase::Committing(_))
    }
}

impl Client {
    /// Asked for a whole transaction.
    pub(super) fn run(&mut self, cx: &mut Cx<'_, Node>, op: OpId, program: Arc<[Op]>) {
        if let Some(reason) = self.problem(&program) {
            return cx.reply_at_once(op, Reply::Refused { reason: reason.into() });
        }
        let seq = self.add(cx, Some(op), program, false);
        self.proceed(cx, seq);
    }

    /// Asked for one that goes step by step.
    pub(super) fn begin(&mut self, cx: &mut Cx<'_, Node>, op: OpId) {
        let txn = self.add(cx, None, Arc::new([]), true);
        cx.reply(op, Reply::Begun { txn });
    }

    /// The next step reads a key.
    pub(super) fn get(&mut self, cx: &mut Cx<'_, Node>, op: OpId, txn: u64, key: Arc<str>) {
        let program: Arc<[Op]> = Arc::new([Op::Get { key }]);
        if let Some(reason) = self.problem(&program) {
            return cx.reply_at_once(op, Reply::Refused { reason: reason.into() });
        }
        if let Some(work) = self.next_step(cx, op, txn, program) {
            work.run.done = 0;
            self.proceed(cx, txn);
        }
    }

    /// It is to commit.
    pub(super) fn commit_begun(&mut self, cx: &mut Cx<'_, Node>, op: OpId, txn: u64, program: Arc<[Op]>) {
        if let Some(reason) = self.problem(&program) {
            return cx.reply_at_once(op, Reply::Refused { reason: reason.into() });
        }
        if let Some(work) = self.next_step(cx, op, txn, program) {
            work.run.again();
            work.whole = true;
            self.proceed(cx, txn);
        }
    }

    /// It is given up.
    pub(super) fn roll_back(&mut self, cx: &mut Cx<'_, Node>, op: OpId, txn: u64) {
        let refuse = |reason: &'static str| Reply::Refused { reason: reason.into() };
        if self.works.get(&txn).is_some_and(Work::is_committing) {
            return cx.reply_at_once(op, refuse("it is to commit already"));
        }
        if let Some(work) = self.works.remove(&txn) {
            self.let_go(cx, &work);
            if let Some(step) = work.op {
                cx.reply(step, refuse("its transaction is given up"));
            }
        }
        cx.reply(op, Reply::Done);
    }

    /// What a transaction that goes step by step does next, if it is there and waits for its user.
    fn next_step(
        &mut self,
        cx: &mut Cx<'_, Node>,
        op: OpId,
        txn: u64,
        program: Arc<[Op]>,
    ) -> Option<&mut Work> {
        let work = self.works.get(&txn).filter(|it| !it.whole);
        let refusal = match work.map(|it| &it.phase) {
            Some(Phase::Idle) => None,
            Some(Phase::Over(reason)) => {
                let (reason, attempts) = (*reason, 1);
                self.works.remove(&txn);
                Some(Reply::Aborted { reason, accesses: [].into_iter().collect(), attempts })
            }
            Some(_) => Some(Reply::Refused { reason: "its last step is not answered yet".into() }),
            None => Some(Reply::Refused { reason: "no such transaction".into() }),
        };
        if let Some(refusal) = refusal {
            cx.reply_at_once(op, refusal);
            return None;
        }
        let work = self.works.get_mut(&txn)?;
        (work.op, work.program) = (Some(op), program);
        Some(work)
    }

    /// Why operations are no transaction here.
    fn problem(&self, program: &[Op]) -> Option<&'static str> {
        match program {
            [] => Some("nothing to do"),
            _ if program.iter().all(|op| self.group_of(op.key()).is_some()) => None,
            _ => Some("a key that belongs to no group"),
        }
    }

    fn add(&mut self, cx: &mut Cx<'_, Node>, op: Option<OpId>, program: Arc<[Op]>, begun: bool) -> u64 {
        let owner = Owner { age: cx.now(), txn: self.name(cx) };
        let work = Work {
            op,
            owner,
            attempt: 1,
            program,
            run: Run::default(),
            begun,
            whole: !begun,
            step: 0,
            tickets: SortedMap::new(),
            quiet: 0,
            phase: Phase::Idle,
        };
        self.works.insert(owner.txn.seq, work);
        self.retry_later(cx);
        owner.txn.seq
    }

    /// A name that nothing had before.
    fn name(&mut self, cx: &Cx<'_, Node>) -> Txn {
        self.attempts += 1;
        Txn::new(cx.id, cx.disk().incarnation, self.attempts)
    }

    /// Goes on with a transaction: to the next key, or to commit.
    fn proceed(&mut self, cx: &mut Cx<'_, Node>, seq: u64) {
        let Some(work) = self.works.get_mut(&seq) else { return };
        work.quiet = 0;
        match work.run.advance(&work.program, Style::Copied, false) {
            Next::Fetch(key, _) => {
                let Some(group) = group_of(&self.config, &self.moves, &key) else { return };
                work.step += 1;
                work.phase = Phase::Reading(group, key);
                self.ask_leader(cx, seq, None);
            }
            Next::Failed(reason) => self.fail(cx, seq, reason),
            Next::Done if !work.whole => {
                work.phase = Phase::Idle;
                let value = work.run.last_read();
                if let Some(op) = work.op.take() {
                    cx.reply(op, Reply::Got { value });
                }
            }
            Next::Done => {
                let shares = self.shares(seq);
                if let Some(work) = self.works.get_mut(&seq) {
                    work.phase = Phase::Committing(shares);
                }
                self.ask_leader(cx, seq, None);
            }
        }
    }

    /// What each group has to do with a transaction. The one decides whose key comes last.
    fn shares(&self, seq: u64) -> Arc<[(u32, Arc<Share>)]> {
        let Some(work) = self.works.get(&seq) else { return Arc::new([]) };
        let of = |key: &str| self.group_of(key).unwrap_or(0);
        let mut groups: Vec<u32> = Vec::new();
        for group in work.program.iter().map(|op| of(op.key())) {
            if !groups.contains(&group) {
                groups.push(group);
            }
        }
        let mut parts: SortedMap<u32, (Vec<Arc<str>>, Writes)> = SortedMap::new();
        for (key, _) in work.run.reads() {
            parts.entry(of(&key)).or_default().0.push(key);
        }
        for (key, value) in work.run.writes() {
            parts.entry(of(&key)).or_default().1.push((key, value));
        }
        groups.extend(parts.keys().filter(|it| !groups.contains(it)).copied().collect::<Vec<_>>());
        let coordinator = work.program.last().map_or(0, |op| of(op.key()));
        let leader = self.leaders.get(coordinator as usize).and_then(|it| it.node);
        let groups: Arc<[u32]> = groups.into();
        let share = |group: &u32| {
            let (reads, writes) = parts.remove(group).unwrap_or_default();
            let (groups, ticket) = (groups.clone(), work.tickets.get(group).copied());
            let (reads, writes) = (reads.into(), writes.into());
            (*group, Arc::new(Share { coordinator, leader, groups, reads, writes, ticket }))
        };
        groups.iter().map(share).collect()
    }

    /// Sends what a transaction waits for: to one group, or to all that it concerns.
    pub(super) fn ask_leader(&self, cx: &mut Cx<'_, Node>, seq: u64, only: Option<u32>) {
        let Some(work) = self.works.get(&seq) else { return };
        let (owner, step) = (work.owner, work.step);
        let concerns = |group: u32| only.is_none_or(|only| only == group);
        match &work.phase {
            Phase::Reading(group, key) if concerns(*group) => {
                self.send(cx, *group, || Msg::Lock { group: *group, owner, step, key: key.clone() });
            }
            Phase::Committing(shares) => {
                for (group, share) in shares.iter().filter(|(group, _)| concerns(*group)) {
                    self.send(cx, *group, || Msg::Commit { group: *group, owner, share: share.clone() });
                }
            }
            _ => {}
        }
    }

    /// A transaction has a lock, and is told what the key holds.
    pub(super) fn on_held(&mut self, cx: &mut Cx<'_, Node>, held: &Held) {
        let seq = held.txn.seq;
        let work = self.works.get_mut(&seq).filter(|it| it.owner.txn == held.txn);
        let Some(work) = work.filter(|it| !matches!(it.phase, Phase::Waiting | Phase::Over(_))) else {
            let (group, txn) = (held.group, held.txn);
            return self.send(cx, group, || Msg::Release { group, txn }); // it is over
        };
        if work.step != held.step || !matches!(work.phase, Phase::Reading(..)) {
            return; // answered before
        }
        // Another ticket: the locks that came with the first are gone.
        let first = *work.tickets.entry(held.group).or_insert(held.ticket);
        if first != held.ticket {
            return self.abort(cx, seq, first.gone(held.ticket.term));
        }
        match work.run.take(&work.program, Style::Copied, &held.value, 0) {
            Ok(()) => self.proceed(cx, seq),
            Err(reason) => self.fail(cx, seq, reason),
        }
    }

    /// Once it has asked to commit, only the coordinator says how a transaction ends.
    pub(super) fn on_refused(&mut self, cx: &mut Cx<'_, Node>, seq: u64, reason: Reason) {
        let work = self.works.get(&seq);
        if work.is_some_and(|it| matches!(it.phase, Phase::Reading(..) | Phase::Idle)) {
            self.abort(cx, seq, reason);
        }
    }

    /// The coordinator says how a transaction ended.
    pub(super) fn on_answer(
        &mut self,
        cx: &mut Cx<'_, Node>,
        seq: u64,
        end: Result<Stamp, Reason>,
        waited: Time,
    ) {
        let Some(work) = self.works.get(&seq) else { return };
        let Phase::Committing(shares) = &work.phase else { return };
        let stamp = match end {
            Ok(stamp) => stamp,
            Err(reason) => return self.abort(cx, seq, reason),
        };
        let groups: Arc<[u32]> = shares.iter().map(|(group, _)| *group).collect();
        let coordinator = shares.first().map_or(0, |(_, share)| share.coordinator);
        let (accesses, attempts) = (work.run.accesses(), work.attempt);
        if let Some(op) = work.op {
            cx.reply(op, Reply::Committed { stamp, groups, coordinator, waited, accesses, attempts });
        }
        self.works.remove(&seq);
    }

    /// An attempt has failed: locks are given back, and there may be another one.
    fn abort(&mut self, cx: &mut Cx<'_, Node>, seq: u64, reason: Reason) {
        let Some(mut work) = self.works.remove(&seq) else { return };
        cx.note(reason.label(), u64::from(work.attempt));
        self.let_go(cx, &work);
        if let (Reason::Lost, Phase::Committing(shares)) = (reason, &work.phase) {
            // Its coordinator has not heard of it: perhaps somebody else leads there now.
            self.ask_who(cx, shares.iter().map(|(group, _)| *group));
        }
        if work.begun && work.op.is_none() {
            work.phase = Phase::Over(reason);
            self.works.insert(seq, work);
            return;
        }
        let is_last = self.config.attempts.is_some_and(|most| work.attempt >= most);
        // Its user has seen what it read: only he can begin anew.
        if work.begun || !reason.may_pass() || is_last {
            let (accesses, attempts) = (work.run.accesses(), work.attempt);
            if let Some(op) = work.op {
                cx.reply(op, Reply::Aborted { reason, accesses, attempts });
            }
            return;
        }
        // The more attempts have failed, the longer the next one may wait.
        let longer = self.config.backoff.max.saturating_mul(1 << (work.attempt - 1).min(6));
        work.attempt += 1;
        work.owner.txn = self.name(cx);
        (work.run, work.step, work.quiet, work.phase) = (Run::default(), 0, 0, Phase::Waiting);
        work.tickets.clear();
        let seq = work.owner.txn.seq;
        self.works.insert(seq, work);
        cx.arm(Timer::Backoff(seq), Span { min: self.config.backoff.min, max: longer });
    }

    /// What the transaction itself cannot do will not be otherwise next time.
    fn fail(&mut self, cx: &mut Cx<'_, Node>, seq: u64, reason: Reason) {
        self.abort(cx, seq, reason);
    }

    /// Gives back the locks of a transaction.
    fn let_go(&self, cx: &mut Cx<'_, Node>, work: &Work) {
        let txn = work.owner.txn;
        let asked = match &work.phase {
            Phase::Reading(group, _) => vec![*group],
            Phase::Committing(shares) => shares.iter().map(|(group, _)| *group).collect(),
            _ => Vec::new(),
        };
        let others = work.tickets.keys().filter(|it| !asked.contains(it));
        for group in others.chain(&asked).copied() {
            self.send(cx, group, || Msg::Release { group, txn });
        }
    }

    pub(super) fn try_again(&mut self, cx: &mut Cx<'_, Node>, seq: u64) {
        if self.works.get(&seq).is_some_and(|it| it.phase == Phase::Waiting) {
            self.proceed(cx, seq);
            self.retry_later(cx);
        }
    }

    /// Asks again for what was not answered, and shows that transactions are still under way. The groups whose leaders
    /// have been silent for long.
    pub(super) fn remind_transactions(&mut self, cx: &mut Cx<'_, Node>) -> Vec<u32> {
        let (mut silent, mut due) = (Vec::new(), Vec::new());
        for (seq, work) in &mut self.works {
            work.quiet += 1;
            if !is_due(work.quiet) {
                continue;
            }
            due.push(*seq);
            match &work.phase {
                Phase::Reading(group, _) if work.quiet >= SILENT => silent.push(*group),
                Phase::Committing(shares) if work.quiet >= SILENT => {
                    silent.extend(shares.iter().map(|(group, _)| *group));
                }
                _ => {}
            }
        }
        due.into_iter().for_each(|seq| self.ask_leader(cx, seq, None));
        for work in self.works.values() {
            let txn = work.owner.txn;
            if matches!(work.phase, Phase::Idle | Phase::Reading(..)) {
                for group in work.tickets.keys().copied() {
                    self.send(cx, group, || Msg::Alive { group, txn });
                }
            }
        }
        silent
    }
}
