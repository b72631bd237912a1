//! Distributed locks. The manager of a lock stores its last requester, and forwards each new request to that
//! machine.
//!
//! ```text
//!  requester --Lock--> manager --Pass--> last requester --Grant--> requester      3 messages, fewer if roles coincide
//! ```
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, SortedMap, SortedSet};

use super::config::{Kind, Mutant};
use super::history::ProgramOp;
use super::log::Event;
use super::machine::{Job, Machine, Phase, Provided};
use super::message::{Grant, LockRequest, Msg, Notice, Reason, Tag};
use super::requests::RequestKind;

/// One machine's state of a lock.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Lock {
    /// Whether this machine has the lock token, so that it can acquire the lock without messages.
    pub here: bool,
    /// Whether this machine currently holds the lock.
    pub held: bool,
    /// Whether the lock was acquired by a direct call rather than by a program.
    #[serde(default)]
    pub by_hand: bool,
    /// The request that gets the lock next.
    next: Option<(Tag, Arc<LockRequest>)>,
    /// On the manager, the last requester.
    last: Option<NodeId>,
    /// The machine that released the lock last, and its access-log epoch at that release, for race detection.
    released: Option<(NodeId, u32)>,
    /// Without `Config::causal`: for each page and machine, the last interval with a write under this lock.
    pub(super) under: SortedMap<(u32, NodeId), u32>,
}

impl Machine {
    fn lock(&mut self, lock: u32) -> &mut Lock {
        let manages = self.config.manager(lock) == self.me;
        let first = || Lock { here: manages, last: manages.then_some(self.me), ..Lock::default() };
        self.locks.entry(lock).or_insert_with(first)
    }

    fn name_of(&self, lock: u32) -> Arc<str> {
        self.config.locks.get(lock as usize).cloned().unwrap_or_else(|| "".into())
    }

    /// Acquires a lock for the current job, or sends a request for it.
    pub(super) fn acquire_lock(&mut self, cx: &mut Cx<'_, Self>, number: u32) -> Provided {
        if number as usize >= self.config.locks.len() {
            return Provided::Refused(Reason::Unknown, "a lock that does not exist".into());
        }
        if self.lock(number).held {
            let detail = format!("locks {}, which it holds already", self.name_of(number));
            return Provided::Refused(Reason::Held, detail.into());
        }
        if !self.config.causal {
            self.close_interval(); // earlier writes must not count as made under this lock
        }
        if self.lock(number).here {
            let by_hand = self.job.as_ref().is_some_and(Job::is_by_hand);
            let lock = self.lock(number);
            (lock.held, lock.by_hand) = (true, by_hand);
            self.note(cx, ProgramOp::Lock, number);
            return Provided::Here;
        }
        if let Some(lost) = self.refuse_if_lost() {
            return lost;
        }
        if !self.config.breaks(Mutant::OpenAcquire) {
            self.close_interval();
        }
        let manager = self.config.manager(number);
        let tag = self.begin_request(cx, RequestKind::Lock(number), SortedSet::new());
        let request = LockRequest { lock: number, vector: self.knows.vector.clone() };
        self.send_for_request(cx, manager, Msg::Lock(tag, Arc::new(request)));
        Provided::Awaited
    }

    /// On the manager: forwards a lock request to the previous requester.
    pub(super) fn on_lock(&mut self, cx: &mut Cx<'_, Self>, tag: Tag, request: Arc<LockRequest>) {
        if let Some(last) = self.lock(request.lock).last.replace(tag.machine) {
            self.send_for_request(cx, last, Msg::Pass(tag, request));
        }
    }

    /// On the previous requester: queues the forwarded request.
    pub(super) fn on_pass(&mut self, cx: &mut Cx<'_, Self>, tag: Tag, request: Arc<LockRequest>) {
        let lock = request.lock;
        self.lock(lock).next = Some((tag, request));
        self.grant_if_free(cx, lock);
    }

    /// Grants a lock to the queued request, if the token is here and the lock is free.
    fn grant_if_free(&mut self, cx: &mut Cx<'_, Self>, number: u32) {
        let lock = self.lock(number);
        if !lock.here || lock.held {
            return;
        }
        let Some((tag, request)) = lock.next.take() else { return };
        lock.here = false;
        let released = lock.released;
        let under = lock.under.iter().map(|((page, machine), interval)| Notice {
            page: *page,
            machine: *machine,
            interval: *interval,
        });
        let under = under.collect();
        let news = self.news_for(&request.vector);
        self.send_for_request(
            &mut cx.serving([tag.name()], "lock"),
            tag.machine,
            Msg::Grant(tag, Arc::new(Grant { lock: number, released, news, under })),
        );
    }

    /// Handles a lock grant: applies its write notices, and resumes the job.
    pub(super) fn on_grant(&mut self, cx: &mut Cx<'_, Self>, tag: Tag, grant: &Grant) {
        if !self.awaits(tag) {
            return;
        }
        let _ = self.end_request(cx);
        if let Some((machine, epoch)) = grant.released {
            self.memory.log.push(Event::Acquire(machine, epoch));
        }
        self.merge_intervals(&grant.news);
        for notice in &grant.under {
            self.apply_notice(notice.machine, notice.interval, notice.page);
        }
        let under = grant.under.iter().map(|it| ((it.page, it.machine), it.interval)).collect();
        let by_hand = self.job.as_ref().is_some_and(Job::is_by_hand);
        let lock = self.lock(grant.lock);
        (lock.here, lock.held, lock.by_hand) = (true, true, by_hand);
        (lock.released, lock.under) = (grant.released, under);
        self.note(cx, ProgramOp::Lock, grant.lock);
        self.resume(cx);
    }

    /// Releases a lock for the current job.
    pub(super) fn release_lock(&mut self, cx: &mut Cx<'_, Self>, number: u32) -> Provided {
        let known = (number as usize) < self.config.locks.len();
        if !known || !self.lock(number).held {
            let detail = format!("unlocks {}, which it does not hold", self.name_of(number));
            return Provided::Refused(Reason::NotHeld, detail.into());
        }
        if self.config.protocol == Kind::Eager && self.phase == Phase::Begins && self.flush_updates(cx) {
            let Some(lost) = self.refuse_if_lost() else { return Provided::Awaited };
            let _ = self.end_request(cx); // a crashed machine would never acknowledge the update
            return lost;
        }
        self.phase = Phase::Begins;
        self.close_interval();
        let released = Some((self.me, self.memory.log.epoch()));
        self.memory.log.push(Event::Release);
        self.note(cx, ProgramOp::Unlock, number);
        let lock = self.lock(number);
        (lock.held, lock.by_hand, lock.released) = (false, false, released);
        self.grant_if_free(cx, number);
        Provided::Here
    }
}
