//! A server: carries out methods, side by side, and remembers what it has answered where that is promised.
//!
//! ```text
//!                         .--> over: silence
//!   request [on_request] -+--> answered: the same reply again
//!                         +--> running: nothing
//!                         '--> new: computing --[run]--> done: effect and reply in one write, then the reply
//!                                    ^                |
//!                                    |                '--> needs another service [question]
//!                                    '------- its answer [on_told] ---------'
//! ```
//! A method that asks other services is run anew with each answer, until it ends, and only then what it does counts: so
//! whatever it raises has changed nothing. More of that stands in `asking.rs`.
use std::collections::VecDeque;
use std::sync::Arc;

use distlab_components::json::Json;
use distlab_components::store::Custom;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, Reading, SortedMap, Time};

use super::Node;
use super::codec;
use super::config::{Mutant, Semantics, Transport};
use super::disk::{Begun, Changed, Key, Run, Write};
use super::memory::{Known, Memory, Reply, Seen};
use super::message::{Head, Kind, Letter, Timer};
use super::service::{Question, Ran, Service, Told};
use crate::tcp::Socket;

/// What a server has in hand. All of it is volatile.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Desk {
    /// The methods that run.
    pub(super) works: SortedMap<u64, Work>,
    pub(super) count: u64,
    /// Its replies, where they are lost in a crash.
    replies: Memory,
    /// The unfinished methods that have asked others, likewise.
    pub(super) asked: SortedMap<Key, Box<Begun>>,
    /// Those that keep the service's state until they end.
    pub(super) keepers: Vec<u64>,
    /// Those that wait for that, in their order.
    pub(super) line: VecDeque<u64>,
    /// The service itself, if it is one from outside: as it is on disk.
    pub(super) machine: Option<Custom>,
}

/// A method that runs.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) struct Work {
    pub(super) key: Key,
    /// The numbers that came with the request.
    pub(super) head: [u64; 4],
    /// The connection on which it came last.
    pub(super) via: Option<Socket>,
    pub(super) method: Arc<str>,
    pub(super) params: Arc<[Json]>,
    /// When the client stops waiting, on this node's clock.
    pub(super) until: Option<Reading>,
    /// What it has asked and been told.
    pub(super) told: Vec<Told>,
    /// What it waits for: the number of the call, and the question.
    pub(super) asks: Option<(u64, Question)>,
    /// Whether it keeps the service's state until it ends.
    #[serde(default)]
    pub(super) keeps: bool,
    /// Whether other services may have changed by what it has asked.
    #[serde(default)]
    pub(super) touched: bool,
}

impl Desk {
    /// How many methods run.
    pub fn running(&self) -> usize {
        self.works.len()
    }

    pub(super) fn find(&self, key: Key) -> Option<u64> {
        self.works.iter().find(|(_, work)| work.key == key).map(|(id, _)| *id)
    }

    fn take(&mut self, key: Key) -> Option<(u64, Work)> {
        self.find(key).and_then(|id| Some((id, self.works.remove(&id)?)))
    }
}

impl Node {
    /// The server comes up.
    pub(super) fn open_service(&mut self, cx: &mut Cx<'_, Self>) {
        self.desk.machine = cx.disk().service.as_ref().and_then(Service::machine);
        self.caller.next = cx.disk().next;
        if self.config.breaks(Mutant::ForgetReplies) {
            let clients: Vec<NodeId> = cx.disk().replies.keys().copied().collect();
            for client in clients {
                let key = Key { client, ..Key::default() };
                let runs = cx.disk().runs;
                let gone = Changed { known: Some(None), ..Changed::default() };
                cx.write(Write::Run(Run {
                    key,
                    ran: false,
                    returned: false,
                    runs,
                    changed: Some(gone.into()),
                }));
            }
        }
        self.resume(cx);
    }

    /// Somebody asks for a method.
    pub(super) fn on_request(
        &mut self,
        cx: &mut Cx<'_, Self>,
        from: NodeId,
        via: Option<Socket>,
        letter: &Letter,
    ) {
        let head = Head::of(letter);
        if cx.disk().service.is_none() {
            return cx.note("request to a client", 0);
        }
        cx.remark("request arrives", head.name(from));
        let semantics = self.config.semantics;
        let older = head.life != cx.disk().life && !self.config.breaks(Mutant::IgnoreLives);
        if semantics == Semantics::AtMostOnce && older {
            return self.answer(cx, from, via, &head, Kind::Unknown, &Err("restarted".into()));
        }
        let key = Key::of(from, &head);
        if semantics.remembers() {
            let seen = self.replies(cx).get(&from).map_or(Seen::Never, |it| it.look(&head));
            match seen {
                Seen::Over => return,
                Seen::Answered(reply) => return self.send_back(cx, from, via, reply),
                Seen::Never => {}
            }
            if let Some(id) = self.desk.find(key) {
                if let Some(work) = self.desk.works.get_mut(&id) {
                    work.via = via; // the connection on which it came first may have broken
                }
                return;
            }
        } else if let Some(Reply(reply)) = cx.disk().failed.get(&key) {
            return self.send_back(cx, from, via, reply.clone());
        }
        let (method, params) = match self.decoder.read(self.config.codec, &letter.bytes) {
            Ok(read) => read,
            Err(damaged) => {
                let error = format!("rpc: server cannot decode request: {damaged}");
                // Another request of the same call may be whole.
                return self.answer(cx, from, via, &head, Kind::Again, &Err(error.into()));
            }
        };
        let until = head.left.map(|left| cx.now().saturating_add_unsigned(left));
        let span = self.config.time_of(&method);
        let (head, told, asks, keeps, touched) = (head.packed(), Vec::new(), None, false, false);
        let work = Work { key, head, via, method, params, until, told, asks, keeps, touched };
        let id = self.desk.count;
        self.desk.count += 1;
        cx.remark("method", id);
        // Up through the layers, and down again with the reply: both are waited for at once.
        let both = self.config.cost.saturating_mul(2);
        match span.max.saturating_add(both) {
            0 => self.carry_out(cx, id, work),
            _ => {
                self.desk.works.insert(id, work);
                let later = |it: Time| it.saturating_add(both);
                cx.arm(Timer::Work(id), distlab_sim::Span { min: later(span.min), max: later(span.max) });
            }
        }
    }

    /// Nobody waits for a method any more: it stops, and so does what it waits for.
    pub(super) fn on_cancel(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, letter: &Letter) {
        let head = Head::of(letter);
        let key = Key::of(from, &head);
        let mut stopped = Vec::new(); // where nothing is remembered, each of its requests runs
        while let Some((id, work)) = self.desk.take(key) {
            cx.disarm(Timer::Work(id));
            cx.note("stopped", id);
            if let Some((number, _)) = &work.asks {
                self.give_up(cx, *number, "cancelled");
            }
            stopped.push((id, work.keeps));
        }
        if self.asked(cx).contains_key(&key) {
            // What it has asked may have had its effect: a late copy of the request must not ask again.
            let reply = self.letter(cx, &head, Kind::Unknown, &Err("cancelled".into()));
            let run = Run { key, ran: false, returned: false, runs: cx.disk().runs, changed: None };
            self.conclude(cx, run, &head, &reply, None);
        }
        for (id, keeps) in stopped {
            self.leave(cx, id, keeps);
        }
    }

    /// Where its replies are.
    pub(super) fn replies<'a>(&'a self, cx: &'a Cx<'_, Self>) -> &'a Memory {
        if self.config.semantics == Semantics::ExactlyOnce { &cx.disk().replies } else { &self.desk.replies }
    }

    /// Where the questions of unfinished methods are.
    pub(super) fn asked<'a>(&'a self, cx: &'a Cx<'_, Self>) -> &'a SortedMap<Key, Box<Begun>> {
        if self.config.semantics == Semantics::ExactlyOnce { &cx.disk().asked } else { &self.desk.asked }
    }

    /// Goes on with a method that has waited.
    pub(super) fn run(&mut self, cx: &mut Cx<'_, Self>, id: u64) {
        if let Some(work) = self.desk.works.remove(&id) {
            self.carry_out(cx, id, work);
        }
    }

    /// Runs a method, as far as it comes with what it has been told.
    fn carry_out(&mut self, cx: &mut Cx<'_, Self>, id: u64, work: Work) {
        let Some(mut service) = cx.disk().service.clone() else { return };
        let ran = service.run(self.desk.machine.as_mut(), &work.method, &work.params, &work.told);
        if let (Some(machine), Service::Custom { state, .. }) = (&self.desk.machine, &mut service) {
            *state = machine.state();
        }
        let changed = Some(service).filter(|it| cx.disk().service.as_ref() != Some(it));
        let waits = match &ran {
            Ran::Asks(_, uses) => (*uses || changed.is_some()) && self.is_kept(cx.id, &work),
            Ran::Done(_) => {
                changed.as_ref().is_some_and(|it| self.is_kept(cx.id, &work) && self.disturbs(it))
            }
            _ => false,
        };
        if changed.is_some() && (waits || !matches!(ran, Ran::Done(_))) {
            // What it has changed on the way does not count.
            self.desk.machine = cx.disk().service.as_ref().and_then(Service::machine);
        }
        if waits {
            return self.wait(cx, id, work);
        }
        match ran {
            Ran::Asks(question, uses) => self.question(cx, id, work, question, uses || changed.is_some()),
            Ran::Done(result) => self.finish(cx, id, work, changed, Kind::Done, Ok(result)),
            Ran::Raised(error) => self.finish(cx, id, work, None, Kind::Raised, Err(error)),
            Ran::Refused(error) => self.finish(cx, id, work, None, Kind::Failed, Err(error)),
            // Who asks until there is an answer would go on for ever.
            Ran::Stuck(error) if self.config.semantics.insists() => {
                self.finish(cx, id, work, None, Kind::Unknown, Err(error));
            }
            Ran::Stuck(error) => self.finish(cx, id, work, None, Kind::Again, Err(error)),
        }
    }

    /// A method has ended: what it did and what it answers is written at once, and then the answer leaves.
    pub(super) fn finish(
        &mut self,
        cx: &mut Cx<'_, Self>,
        id: u64,
        work: Work,
        service: Option<Service>,
        end: Kind,
        result: Result<Json, Arc<str>>,
    ) {
        let (from, head) = (work.key.client, Head::of_packed(work.head));
        let kind = self.certain(cx, &work, &head, end, service.is_some());
        let reply = self.letter(cx, &head, kind, &result);
        // Otherwise it may be run anew, and then asks by the same numbers.
        if kind != Kind::Again {
            let (ran, returned) = (end != Kind::Again, end == Kind::Done);
            if ran {
                cx.remark("method ends", head.name(from));
                cx.remark("method", id);
            }
            let runs = cx.disk().runs + u64::from(ran);
            let run = Run { key: work.key, ran, returned, runs, changed: None };
            self.conclude(cx, run, &head, &reply, service);
        }
        if (end, kind) == (Kind::Raised, Kind::Failed) && self.forgets() {
            cx.write(Write::Fails(work.key, Some(Reply(reply.clone()))));
        }
        self.send_back(cx, from, work.via, reply);
        self.leave(cx, id, work.keeps);
    }

    /// What may be said of a method that has ended so: that it had no effect only where that is certain.
    fn certain(&self, cx: &Cx<'_, Self>, work: &Work, head: &Head, end: Kind, changes: bool) -> Kind {
        let remembers = self.config.semantics.remembers();
        match end {
            Kind::Done if head.chain > 0 && remembers && !changes && !work.touched => Kind::Read,
            Kind::Again if work.until.is_some_and(|it| it <= cx.now()) => Kind::Unknown,
            Kind::Raised if work.touched || self.may_have_run(cx, work, head) => Kind::Unknown,
            Kind::Raised => Kind::Failed,
            _ => end,
        }
    }

    /// Whether another request of the same call may have had an effect, here or on what the method asks.
    fn may_have_run(&self, cx: &Cx<'_, Self>, work: &Work, head: &Head) -> bool {
        if self.config.semantics.remembers() {
            // There may be questions that it has not come to again.
            return self.asked(cx).get(&work.key).is_some_and(|it| it.asked.len() > work.told.len());
        }
        if !self.forgets() {
            return false;
        }
        let known = self.desk.replies.get(&work.key.client);
        let earlier_life = head.life != cx.disk().life;
        earlier_life
            || known.is_some_and(|it| it.look(head) != Seen::Never)
            || self.desk.find(work.key).is_some()
    }

    /// Whether a call may have further requests that would be carried out, too.
    fn forgets(&self) -> bool {
        // Of one request over a connection there are no copies.
        let only_one = (self.config.semantics, self.config.transport) == (Semantics::Maybe, Transport::Tcp);
        !self.config.semantics.remembers() && !only_one
    }

    /// Writes at once what a method did and what is remembered of its call, and forgets what is over.
    fn conclude(
        &mut self,
        cx: &mut Cx<'_, Self>,
        run: Run,
        head: &Head,
        reply: &Letter,
        service: Option<Service>,
    ) {
        let from = run.key.client;
        let early = self.config.breaks(Mutant::ForgetEarly);
        let semantics = self.config.semantics;
        let durable = semantics == Semantics::ExactlyOnce;
        let before = cx.disk().replies.get(&from).filter(|_| durable);
        let amended = before.map(|it| it.amendment(head, reply.clone(), early));
        let known = (durable && before.is_none()).then(|| {
            let mut known = Known::default();
            known.remember(head, reply.clone(), early);
            Some(known)
        });
        // Where nothing is promised, nobody is answered from memory: it only tells whether a call has run before.
        if !durable && (semantics.remembers() || run.returned && self.desk.machine.is_some()) {
            self.desk.replies.entry(from).or_default().remember(head, reply.clone(), early);
        }
        self.desk.asked.remove(&run.key);
        let changed = Changed { service, known, amended, asked: None };
        if run.ran && self.config.breaks(Mutant::TwoWrites) {
            let effect = Changed { known: None, amended: None, ..changed.clone() };
            let answer = Changed { service: None, ..changed };
            cx.write(Write::Run(Run { changed: Some(effect.into()), ..run.clone() }));
            cx.write(Write::Run(Run { ran: false, changed: Some(answer.into()), ..run }));
        } else if run.ran || durable {
            let nothing = changed.service.is_none() && !durable;
            cx.write(Write::Run(Run { changed: (!nothing).then(|| changed.into()), ..run }));
        }
        self.forget_over(cx, from);
    }

    fn letter(&self, cx: &Cx<'_, Self>, head: &Head, kind: Kind, result: &Result<Json, Arc<str>>) -> Letter {
        let bytes = codec::reply(self.config.codec, head.number, result);
        Head { kind, life: cx.disk().life, left: None, ..*head }.over(bytes)
    }

    /// Answers a request that no method was run for.
    fn answer(
        &mut self,
        cx: &mut Cx<'_, Self>,
        to: NodeId,
        via: Option<Socket>,
        head: &Head,
        kind: Kind,
        result: &Result<Json, Arc<str>>,
    ) {
        let reply = self.letter(cx, head, kind, result);
        self.send_back(cx, to, via, reply);
    }
}
