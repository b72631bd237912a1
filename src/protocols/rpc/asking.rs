//! Methods that ask other services: by which numbers, and whose turn it is to change the service's state.
//!
//! Such a method is run anew with each answer, so what it has asked must not depend on what others do meanwhile. If it has
//! used the state before it asks, it *keeps* it until it ends: only one method does so at a time, and who would change
//! what it has asked waits, too.
//!
//! Nobody waits for ever. Who waits for a service while a method up the chain of calls keeps another one, only does so in
//! the order of their nodes, and goes ahead otherwise; if that changes what a keeper has asked, its call ends as one of
//! which nobody knows.
use std::hash::{Hash, Hasher};

use distlab_sim::{Cx, Fingerprint, NodeId, Time};

use super::Node;
use super::caller::{Answer, Asker, Wanted};
use super::config::Semantics;
use super::disk::{Asked, Begun, Key, Write};
use super::message::{Head, Kind};
use super::server::{Desk, Work};
use super::service::{Question, Ran, Service};

impl Desk {
    /// What a request says of the methods that it comes from: see [`Head::chain`].
    pub(super) fn chain(&self, asker: Asker, own: NodeId) -> u16 {
        let Asker::Work(id) = asker else { return 0 };
        let Some(work) = self.works.get(&id) else { return 1 };
        let above = Head::of_packed(work.head).chain.max(1);
        let here = u16::try_from(own.0).unwrap_or(u16::MAX).saturating_add(2);
        if work.keeps { above.max(here) } else { above }
    }
}

impl Node {
    /// Goes on with the methods that had asked others when the server went down: their clients may be gone.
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
            self.run(cx, id);
        }
    }

    /// Whether a method has to wait while another one keeps the state.
    pub(super) fn is_kept(&self, own: NodeId, work: &Work) -> bool {
        let in_order = || u32::from(Head::of_packed(work.head).chain) < own.0.saturating_add(2);
        !self.desk.keepers.is_empty() && !work.keeps && in_order()
    }

    /// Whether a method that keeps the state would have asked something else in a new one, in which the machine is.
    pub(super) fn disturbs(&self, new: &Service) -> bool {
        self.desk.keepers.iter().filter_map(|id| self.desk.works.get(id)).any(|work| {
            let (mut service, mut machine) = (new.clone(), self.desk.machine.clone());
            let ran = service.run(machine.as_mut(), &work.method, &work.params, &work.told);
            match (ran, &work.asks) {
                (Ran::Asks(now, _), Some((_, then))) => !now.is_same(then),
                _ => true,
            }
        })
    }

    /// A method waits until nobody keeps the state.
    pub(super) fn wait(&mut self, cx: &mut Cx<'_, Self>, id: u64, work: Work) {
        cx.remark("method waits", id);
        self.desk.line.push_back(id);
        self.desk.works.insert(id, work);
    }

    /// A method has ended. If it kept the state, those that wait for it go on.
    pub(super) fn leave(&mut self, cx: &mut Cx<'_, Self>, id: u64, keeps: bool) {
        if !keeps {
            return;
        }
        self.desk.keepers.retain(|it| *it != id);
        while self.desk.keepers.is_empty() {
            let Some(next) = self.desk.line.pop_front() else { return };
            self.run(cx, next);
        }
    }

    /// A method asks another service. `uses`: and has used the state before.
    pub(super) fn question(
        &mut self,
        cx: &mut Cx<'_, Self>,
        id: u64,
        mut work: Work,
        question: Question,
        uses: bool,
    ) {
        if uses && !work.keeps {
            work.keeps = true;
            self.desk.keepers.push(id);
        }
        let Some(Asked { number, life, .. }) = self.number_of(cx, &work, &question) else {
            let error = format!("{} asked something else when it was run again", work.method);
            return self.finish(cx, id, work, None, Kind::Unknown, Err(error.into()));
        };
        work.told.truncate(question.place as usize);
        let left = work.until.map(|it| Time::try_from(it.saturating_sub(cx.now())).unwrap_or(0));
        let deadline = question.deadline.into_iter().chain(left).min();
        let (method, params, attempt) = (question.method.clone(), question.params.clone(), question.attempt);
        work.asks = Some((number, question));
        self.desk.works.insert(id, work);
        let life = Some(life);
        let wanted = Wanted { method: &method, params: &params, deadline, attempt, life, shape: None };
        self.ask(cx, Asker::Work(id), number, &wanted);
    }

    /// The number of a question, and for which life of the other server: those that it had when the method was run
    /// before, if it was asked then. None if something else was: that may have had its effect.
    fn number_of(&mut self, cx: &mut Cx<'_, Self>, work: &Work, question: &Question) -> Option<Asked> {
        let number = self.caller.next;
        let life = self.caller.life_of(self.config.server_of(&question.method));
        if !self.config.semantics.remembers() {
            self.caller.next += 1;
            return Some(Asked { number, hash: 0, life });
        }
        let mut hash = Fingerprint::new(0);
        (&question.method, &question.params).hash(&mut hash);
        let new = Asked { number, hash: hash.finish(), life };
        let begun = self.asked(cx).get(&work.key);
        if let Some(earlier) = begun.and_then(|it| it.asked.get(question.place as usize)) {
            return Some(*earlier).filter(|it| it.hash == new.hash);
        }
        let mut begun = begun.cloned().unwrap_or_else(|| Box::new(work.begun()));
        begun.keeps = work.keeps;
        begun.asked.push(new);
        self.caller.next += 1;
        match self.config.semantics {
            Semantics::ExactlyOnce => {
                cx.write(Write::Asks(Box::new((work.key, number + 1, Some(begun)))));
            }
            _ => drop(self.desk.asked.insert(work.key, begun)),
        }
        Some(new)
    }

    /// Another service has answered a method, or will not.
    pub(super) fn on_told(&mut self, cx: &mut Cx<'_, Self>, id: u64, answer: Answer) {
        let Some(work) = self.desk.works.get_mut(&id) else { return };
        let Some((_, question)) = work.asks.take() else { return };
        work.touched |= matches!(answer, Answer::Done(_) | Answer::Unknown(_));
        let answer = match answer {
            Answer::Done(result) | Answer::Read(result) => Ok(result),
            Answer::Failed(error) => Err((true, error)),
            Answer::Unknown(error) => Err((false, error)),
        };
        work.told.push((question, answer));
        self.run(cx, id);
    }

    /// Forgets the questions of a client's calls that are over, unless their methods still run.
    pub(super) fn forget_over(&mut self, cx: &mut Cx<'_, Self>, client: NodeId) {
        if self.asked(cx).is_empty() {
            return;
        }
        let Some(known) = self.replies(cx).get(&client) else { return };
        let all = self.asked(cx).range(Key { client, ..Key::default() }..).map(|(key, _)| *key);
        let over = all
            .take_while(|key| key.client == client)
            .filter(|key| known.is_over(key.session, key.number) && self.desk.find(*key).is_none());
        for key in over.collect::<Vec<_>>() {
            if self.desk.asked.remove(&key).is_none() {
                cx.write(Write::Asks(Box::new((key, cx.disk().next, None))));
            }
        }
    }
}

impl Work {
    fn begun(&self) -> Begun {
        let (head, method, params) = (self.head, self.method.clone(), self.params.clone());
        Begun { head, method, params, until: self.until, keeps: self.keeps, asked: Vec::new() }
    }

    fn resumed(key: Key, it: &Begun) -> Self {
        let (head, method, params) = (it.head, it.method.clone(), it.params.clone());
        let (via, told, asks, touched) = (None, Vec::new(), None, false);
        Self { key, head, via, method, params, until: it.until, told, asks, keeps: it.keeps, touched }
    }
}
