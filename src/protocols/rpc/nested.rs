//! Nested calls: methods that call other services. This file numbers those calls and locks the service's
//! state.
//!
//! Such a method is re-executed from its start whenever a nested call returns, so its earlier nested calls
//! must not depend on what other methods do in the meantime. A method that uses the state before a nested
//! call therefore locks the state until it ends (`Work::keeps`). Only one method holds the lock at a time,
//! and a method whose change would alter the holder's nested calls waits too.
//!
//! Lock ordering prevents distributed deadlock. If a method further up the call chain holds another service's
//! lock, a method waits only if that service is on a node with a lower id, and otherwise proceeds without
//! waiting. If this changes the nested calls of a lock holder, that holder's call ends with an unknown
//! outcome.
use std::hash::{Hash, Hasher};

use distlab_sim::{Cx, Fingerprint, NodeId, Time};

use super::caller::{Answer, CallSpec, Originator};
use super::config::Semantics;
use super::disk::{Key, NestedCallId, UnfinishedMethod, Write};
use super::message::{Head, Kind};
use super::server::{ServerState, Work};
use super::service::{MethodResult, NestedCall, Service};
use super::{METHOD, Node};

impl ServerState {
    /// Returns the value of [`Head::chain`] for a request that `asker` sends from node `own`.
    pub(super) fn chain(&self, asker: Originator, own: NodeId) -> u16 {
        let Originator::Work(id) = asker else { return 0 };
        let Some(work) = self.works.get(&id) else { return 1 };
        let above = Head::of_packed(work.head).chain.max(1);
        let here = u16::try_from(own.0).unwrap_or(u16::MAX).saturating_add(2);
        if work.keeps { above.max(here) } else { above }
    }
}

impl Node {
    /// After a restart, resumes the methods that had made nested calls. Their clients may be gone and never
    /// retry.
    pub(super) fn resume(&mut self, cx: &mut Cx<'_, Self>) {
        let unfinished: Vec<Work> = cx.disk().asked.iter().map(|(key, it)| Work::resumed(*key, it)).collect();
        for work in unfinished {
            if work.keeps {
                self.desk.keepers.push(self.desk.count);
            }
            self.desk.works.insert(self.desk.count, work);
            self.desk.count += 1;
        }
        for id in 0..self.desk.count {
            let name = self.desk.works.get(&id).map(|work| ("unfinished", work.key));
            self.run(&mut cx.serving(name, "retry"), id);
        }
    }

    /// Returns `true` if another method holds the state's lock, and lock ordering allows `work` to wait for
    /// it.
    pub(super) fn must_wait_for_lock(&self, own: NodeId, work: &Work) -> bool {
        let in_order = || u32::from(Head::of_packed(work.head).chain) < own.0.saturating_add(2);
        !self.desk.keepers.is_empty() && !work.keeps && in_order()
    }

    /// Returns `true` if a method that holds the lock would make a different nested call in the state `new`.
    /// The service's state machine must already be in that state.
    pub(super) fn changes_nested_calls(&self, new: &Service) -> bool {
        self.desk.keepers.iter().filter_map(|id| self.desk.works.get(id)).any(|work| {
            let (mut service, mut machine) = (new.clone(), self.desk.machine.clone());
            let ran = service.run(machine.as_mut(), &work.method, &work.params, &work.told);
            match (ran, &work.asks) {
                (MethodResult::Asks(now, _), Some((_, then))) => !now.is_same(then),
                _ => true,
            }
        })
    }

    /// Queues a method until the state's lock is released.
    pub(super) fn wait(&mut self, cx: &mut Cx<'_, Self>, id: u64, work: Work) {
        cx.remark("method waits", id);
        cx.park((METHOD, id));
        self.desk.line.push_back(id);
        self.desk.works.insert(id, work);
    }

    /// Handles the end of a method. If it held the lock, releases it and resumes the waiting methods.
    pub(super) fn release_lock(&mut self, cx: &mut Cx<'_, Self>, id: u64, keeps: bool) {
        if !keeps {
            return;
        }
        self.desk.keepers.retain(|it| *it != id);
        while self.desk.keepers.is_empty() {
            let Some(next) = self.desk.line.pop_front() else { return };
            self.run(&mut cx.serving([(METHOD, next)], "lock"), next);
        }
    }

    /// Starts a nested call for a method. `uses` tells whether the method has used the state, and so must
    /// lock it.
    pub(super) fn start_nested_call(
        &mut self,
        cx: &mut Cx<'_, Self>,
        id: u64,
        mut work: Work,
        nested_call: NestedCall,
        uses: bool,
    ) {
        if uses && !work.keeps {
            work.keeps = true;
            self.desk.keepers.push(id);
        }
        let Some(NestedCallId { number, life, .. }) = self.number_of(cx, &work, &nested_call) else {
            let error = format!("{} made a different nested call when it was run again", work.method);
            return self.finish(cx, id, work, None, Kind::Unknown, Err(error.into()));
        };
        work.told.truncate(nested_call.place as usize);
        let left = work.until.map(|it| Time::try_from(it.saturating_sub(cx.now())).unwrap_or(0));
        let deadline = nested_call.deadline.into_iter().chain(left).min();
        let (method, params, attempt) =
            (nested_call.method.clone(), nested_call.params.clone(), nested_call.attempt);
        cx.park(("unfinished", work.key)); // its id does not survive a restart
        work.asks = Some((number, nested_call));
        self.desk.works.insert(id, work);
        let life = Some(life);
        let spec = CallSpec { method: &method, params: &params, deadline, attempt, life, shape: None };
        self.start_call(cx, Originator::Work(id), number, &spec);
    }

    /// Returns the call number and target incarnation of a nested call, reusing those of an earlier execution
    /// of the method. Returns `None` if that execution made a different call at this position, which may have
    /// taken effect.
    fn number_of(
        &mut self,
        cx: &mut Cx<'_, Self>,
        work: &Work,
        nested_call: &NestedCall,
    ) -> Option<NestedCallId> {
        let number = self.caller.next;
        let life = self.caller.incarnation_of(self.config.server_of(&nested_call.method));
        if !self.config.semantics.caches_replies() {
            self.caller.next += 1;
            return Some(NestedCallId { number, hash: 0, life });
        }
        let mut hash = Fingerprint::new(0);
        (&nested_call.method, &nested_call.params).hash(&mut hash);
        let new = NestedCallId { number, hash: hash.finish(), life };
        let begun = self.asked(cx).get(&work.key);
        if let Some(earlier) = begun.and_then(|it| it.asked.get(nested_call.place as usize)) {
            return Some(*earlier).filter(|it| it.hash == new.hash);
        }
        let mut begun = begun.cloned().unwrap_or_else(|| Box::new(work.begun()));
        begun.keeps = work.keeps;
        begun.asked.push(new);
        self.caller.next += 1;
        self.record_nested_calls(cx, work.key, begun);
        Some(new)
    }

    fn record_nested_calls(&mut self, cx: &mut Cx<'_, Self>, key: Key, record: Box<UnfinishedMethod>) {
        match self.config.semantics {
            Semantics::ExactlyOnce => cx.write(Write::Asks(Box::new((key, self.caller.next, Some(record))))),
            _ => drop(self.desk.asked.insert(key, record)),
        }
    }

    /// Gives the failed nested call of the method `id` a new call number, for a retry. Returns `false` if an earlier
    /// execution of the method has already continued after that failure, which must then stand.
    pub(super) fn renumber_nested_call(
        &mut self,
        cx: &mut Cx<'_, Self>,
        id: u64,
        number: u64,
        life: u32,
    ) -> bool {
        let Some(Work { key, asks: Some((old, _)), .. }) = self.desk.works.get(&id) else { return false };
        let (key, old) = (*key, *old);
        if let Some(mut record) = self.asked(cx).get(&key).cloned() {
            let Some(last) = record.asked.last_mut().filter(|it| it.number == old) else { return false };
            (last.number, last.life) = (number, life);
            self.record_nested_calls(cx, key, record);
        }
        if let Some(Work { asks: Some((current, _)), .. }) = self.desk.works.get_mut(&id) {
            *current = number;
        }
        true
    }

    /// Records the result of a nested call, and re-executes the method that made it.
    pub(super) fn on_nested_result(&mut self, cx: &mut Cx<'_, Self>, id: u64, answer: Answer) {
        let Some(work) = self.desk.works.get_mut(&id) else { return };
        let Some((_, nested_call)) = work.asks.take() else { return };
        work.touched |= matches!(answer, Answer::Done(_) | Answer::Unknown(_));
        let answer = match answer {
            Answer::Done(result) | Answer::Read(result) => Ok(result),
            Answer::Failed(error) => Err((true, error)),
            Answer::Unknown(error) => Err((false, error)),
        };
        work.told.push((nested_call, answer));
        self.run(cx, id);
    }

    /// Drops the nested-call records of a client's ended calls, unless their methods are still running.
    pub(super) fn evict_ended(&mut self, cx: &mut Cx<'_, Self>, client: NodeId) {
        if self.asked(cx).is_empty() {
            return;
        }
        let Some(known) = self.replies(cx).get(&client) else { return };
        let all = self.asked(cx).range(Key { client, ..Key::default() }..).map(|(key, _)| *key);
        let over = all
            .take_while(|key| key.client == client)
            .filter(|key| known.has_ended(key.session, key.number) && self.desk.works.find(*key).is_none());
        for key in over.collect::<Vec<_>>() {
            if self.desk.asked.remove(&key).is_none() {
                cx.write(Write::Asks(Box::new((key, cx.disk().next, None))));
            }
        }
    }
}

impl Work {
    fn begun(&self) -> UnfinishedMethod {
        let (head, method, params) = (self.head, self.method.clone(), self.params.clone());
        UnfinishedMethod { head, method, params, until: self.until, keeps: self.keeps, asked: Vec::new() }
    }

    fn resumed(key: Key, it: &UnfinishedMethod) -> Self {
        let (head, method, params) = (it.head, it.method.clone(), it.params.clone());
        let (via, told, asks, touched) = (None, Vec::new(), None, false);
        Self { key, head, via, method, params, until: it.until, told, asks, keeps: it.keeps, touched }
    }
}
