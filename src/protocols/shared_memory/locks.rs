//! Locks: each has a manager who knows who wanted it last, and whoever wants it waits for that one.
//!
//! ```text
//!  asker --Lock--> manager --Pass--> who wanted it last --Grant--> asker      3 messages, 2 if roles coincide
//! ```
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, SortedMap, SortedSet};

use super::config::{Kind, Mutant};
use super::deeds::Deed;
use super::log::Event;
use super::machine::{Job, Machine, Phase, Provided};
use super::message::{Grant, Msg, Notice, Reason, Tag, Wish};
use super::requests::What;

/// A lock, as one machine knows it.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Lock {
    /// Whether it is here.
    pub here: bool,
    /// Whether this machine holds it.
    pub held: bool,
    /// Whether it was no program that took it.
    #[serde(default)]
    pub by_hand: bool,
    /// Who gets it next.
    next: Option<(Tag, Arc<Wish>)>,
    /// As its manager: who wanted it last.
    last: Option<NodeId>,
    /// Who has given it back last, and at the end of which epoch.
    released: Option<(NodeId, u32)>,
    /// If a lock brings nothing else: the last interval in which each machine has written to each page under it.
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

    /// The job wants a lock.
    pub(super) fn take_lock(&mut self, cx: &mut Cx<'_, Self>, number: u32) -> Provided {
        if number as usize >= self.config.locks.len() {
            return Provided::Refused(Reason::Unknown, "a lock that does not exist".into());
        }
        if self.lock(number).held {
            let detail = format!("locks {}, which it holds already", self.name_of(number));
            return Provided::Refused(Reason::Held, detail.into());
        }
        if !self.config.causal {
            self.close(); // what was written before belongs to no lock
        }
        if self.lock(number).here {
            let by_hand = self.job.as_ref().is_some_and(Job::is_by_hand);
            let lock = self.lock(number);
            (lock.held, lock.by_hand) = (true, by_hand);
            self.note(cx, Deed::Lock, number);
            return Provided::Here;
        }
        if let Some(lost) = self.refuse_if_lost() {
            return lost;
        }
        if !self.config.breaks(Mutant::OpenAcquire) {
            self.close();
        }
        let manager = self.config.manager(number);
        let tag = self.begin(cx, What::Lock(number), SortedSet::new());
        let wish = Wish { lock: number, vector: self.knows.vector.clone() };
        self.say(cx, manager, Msg::Lock(tag, Arc::new(wish)));
        Provided::Awaited
    }

    /// As the manager: somebody wants a lock.
    pub(super) fn on_lock(&mut self, cx: &mut Cx<'_, Self>, tag: Tag, wish: Arc<Wish>) {
        if let Some(last) = self.lock(wish.lock).last.replace(tag.machine) {
            self.say(cx, last, Msg::Pass(tag, wish));
        }
    }

    /// Who wanted it last is to give it to somebody.
    pub(super) fn on_pass(&mut self, cx: &mut Cx<'_, Self>, tag: Tag, wish: Arc<Wish>) {
        let lock = wish.lock;
        self.lock(lock).next = Some((tag, wish));
        self.pass_on(cx, lock);
    }

    /// Gives a lock to who is next, if it is free.
    fn pass_on(&mut self, cx: &mut Cx<'_, Self>, number: u32) {
        let lock = self.lock(number);
        if !lock.here || lock.held {
            return;
        }
        let Some((tag, wish)) = lock.next.take() else { return };
        lock.here = false;
        let released = lock.released;
        let under = lock.under.iter().map(|((page, machine), interval)| Notice {
            page: *page,
            machine: *machine,
            interval: *interval,
        });
        let under = under.collect();
        let news = self.news_for(&wish.vector);
        self.say(cx, tag.machine, Msg::Grant(tag, Arc::new(Grant { lock: number, released, news, under })));
    }

    /// The lock is here.
    pub(super) fn on_grant(&mut self, cx: &mut Cx<'_, Self>, tag: Tag, grant: &Grant) {
        if !self.awaits(tag) {
            return;
        }
        let _ = self.end(cx);
        if let Some((machine, epoch)) = grant.released {
            self.memory.log.push(Event::Acquire(machine, epoch));
        }
        self.learn(&grant.news);
        for notice in &grant.under {
            self.heed(notice.machine, notice.interval, notice.page);
        }
        let under = grant.under.iter().map(|it| ((it.page, it.machine), it.interval)).collect();
        let by_hand = self.job.as_ref().is_some_and(Job::is_by_hand);
        let lock = self.lock(grant.lock);
        (lock.here, lock.held, lock.by_hand) = (true, true, by_hand);
        (lock.released, lock.under) = (grant.released, under);
        self.note(cx, Deed::Lock, grant.lock);
        self.have(cx);
    }

    /// The job gives a lock back.
    pub(super) fn give_back(&mut self, cx: &mut Cx<'_, Self>, number: u32) -> Provided {
        let known = (number as usize) < self.config.locks.len();
        if !known || !self.lock(number).held {
            let detail = format!("unlocks {}, which it does not hold", self.name_of(number));
            return Provided::Refused(Reason::NotHeld, detail.into());
        }
        if self.config.protocol == Kind::Eager && self.phase == Phase::Begins && self.tell_all(cx) {
            let Some(lost) = self.refuse_if_lost() else { return Provided::Awaited };
            let _ = self.end(cx); // a machine that has crashed would never acknowledge the update
            return lost;
        }
        self.phase = Phase::Begins;
        self.close();
        let released = Some((self.me, self.memory.log.epoch()));
        self.memory.log.push(Event::Release);
        self.note(cx, Deed::Unlock, number);
        let lock = self.lock(number);
        (lock.held, lock.by_hand, lock.released) = (false, false, released);
        self.pass_on(cx, number);
        Provided::Here
    }
}
