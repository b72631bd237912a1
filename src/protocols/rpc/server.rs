//! The server side: executes methods concurrently, and caches replies if the semantics require it.
//!
//! ```text
//!                         .--> call has ended: drop the request
//!   request [on_request] -+--> cached: resend the reply
//!                         +--> running: wait for that execution
//!                         '--> new: computing --[run]--> done: write effect and reply atomically, then reply
//!                                    ^                |
//!                                    |                '--> nested call [start_nested_call]
//!                                    '---- its result [on_nested_result] ----'
//! ```
//! A method that makes nested calls is re-executed from its start with each result, and its state changes
//! take effect only when it returns. So a method that raises an error has not changed the service's state.
//! See `nested.rs`.
use std::collections::VecDeque;
use std::sync::Arc;

use distlab_components::json::Json;
use distlab_components::store::Custom;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, Reading, SortedMap, Time};

use super::config::{Mutant, Semantics, Transport};
use super::disk::{Changed, Key, Run, UnfinishedMethod, Write};
use super::message::{Head, Kind, Packet, Timer};
use super::reply_cache::{ClientRecord, Lookup, Reply, ReplyCache};
use super::service::{MethodResult, NestedCall, NestedResult, Service};
use super::works::Works;
use super::{METHOD, Node, codec};
use crate::tcp::Socket;

/// The volatile state of a server.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ServerState {
    /// The running methods, by id. `count` is the next id.
    pub(super) works: Works,
    pub(super) count: u64,
    /// The reply cache, under semantics that do not persist it.
    replies: ReplyCache,
    /// The unfinished methods that have made nested calls, under semantics that do not persist them.
    pub(super) asked: SortedMap<Key, Box<UnfinishedMethod>>,
    /// The ids of the methods that hold the lock on the service's state.
    pub(super) keepers: Vec<u64>,
    /// The ids of the methods that wait for the lock, in FIFO order.
    pub(super) line: VecDeque<u64>,
    /// The state machine of a custom service, kept in the same state as the copy on disk.
    pub(super) machine: Option<Custom>,
}

/// A running method.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) struct Work {
    pub(super) key: Key,
    /// The packed header of its request.
    pub(super) head: [u64; 4],
    /// The TCP connection on which the request last arrived.
    pub(super) via: Option<Socket>,
    pub(super) method: Arc<str>,
    pub(super) params: Arc<[Json]>,
    /// The client's deadline, on this node's clock.
    pub(super) until: Option<Reading>,
    /// Its completed nested calls, with their results.
    pub(super) told: Vec<NestedResult>,
    /// The nested call that it is waiting for, with its call number.
    pub(super) asks: Option<(u64, NestedCall)>,
    /// Whether it holds the lock on the service's state.
    #[serde(default)]
    pub(super) keeps: bool,
    /// Whether one of its nested calls may have changed another service.
    #[serde(default)]
    pub(super) touched: bool,
}

impl ServerState {
    /// Returns the number of running methods.
    pub fn running(&self) -> usize {
        self.works.len()
    }

    fn remove(&mut self, key: Key) -> Option<(u64, Work)> {
        self.works.find(key).and_then(|id| Some((id, self.works.remove(&id)?)))
    }
}

impl Node {
    /// Starts the service from its durable state, and resumes unfinished methods.
    pub(super) fn start_service(&mut self, cx: &mut Cx<'_, Self>) {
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

    /// Handles a request: answers a duplicate from the cache, or starts executing the method.
    pub(super) fn on_request(
        &mut self,
        cx: &mut Cx<'_, Self>,
        from: NodeId,
        via: Option<Socket>,
        packet: &Packet,
    ) {
        let head = Head::of(packet);
        if cx.disk().service.is_none() {
            return cx.note("request to a client", 0);
        }
        cx.count_request();
        cx.remark("request arrives", head.name(from));
        let semantics = self.config.semantics;
        let older = head.life != cx.disk().life && !self.config.breaks(Mutant::IgnoreLives);
        if semantics == Semantics::AtMostOnce && older {
            return self.reject(cx, from, via, &head, Kind::Unknown, &Err("restarted".into()));
        }
        let key = Key::of(from, &head);
        if semantics.caches_replies() {
            let seen = self.replies(cx).get(&from).map_or(Lookup::Never, |it| it.lookup(&head));
            match seen {
                Lookup::Ended => return,
                Lookup::Answered(reply) => return self.send_reply(cx, from, via, reply),
                Lookup::Never => {}
            }
            if let Some(id) = self.desk.works.find(key) {
                if let Some(work) = self.desk.works.get_mut(&id) {
                    work.via = via; // the first connection may have broken
                }
                return;
            }
        } else if let Some(Reply(reply)) = cx.disk().failed.get(&key) {
            return self.send_reply(cx, from, via, reply.clone());
        }
        let (method, params) = match self.decoder.read(self.config.codec, &packet.bytes) {
            Ok(read) => read,
            Err(damaged) => {
                let error = format!("rpc: server cannot decode request: {damaged}");
                // A retry of the same call may arrive intact.
                return self.reject(cx, from, via, &head, Kind::Again, &Err(error.into()));
            }
        };
        let until = head.left.map(|left| cx.now().saturating_add_unsigned(left));
        let random = self.config.random_time_of(&method);
        let span = random.map_or_else(|| self.config.time_of(&method), |it| cx.draw(it));
        let (head, told, asks, keeps, touched) = (head.packed(), Vec::new(), None, false, false);
        let work = Work { key, head, via, method, params, until, told, asks, keeps, touched };
        let id = self.desk.count;
        self.desk.count += 1;
        cx.remark("method", id);
        // One timer covers the stack's cost for both the request and the reply.
        let stack_cost = self.config.cost.saturating_mul(2);
        match span.max.saturating_add(stack_cost) {
            // The model checker arms a timer for every random duration, so its replays must too.
            0 if random.is_none() => self.execute(cx, id, work),
            _ => {
                self.desk.works.insert(id, work);
                cx.park((METHOD, id));
                let later = |it: Time| it.saturating_add(stack_cost);
                cx.arm(Timer::Work(id), distlab_sim::Span { min: later(span.min), max: later(span.max) });
            }
        }
    }

    /// Handles a cancellation: stops the call's methods and cancels their nested calls.
    pub(super) fn on_cancel(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, packet: &Packet) {
        let head = Head::of(packet);
        let key = Key::of(from, &head);
        let mut stopped = Vec::new(); // without a reply cache, each request has its own execution
        while let Some((id, work)) = self.desk.remove(key) {
            cx.disarm(Timer::Work(id));
            cx.note("stopped", id);
            if let Some((number, _)) = &work.asks {
                self.cancel(cx, *number, "cancelled");
            }
            stopped.push((id, work.keeps));
        }
        if self.asked(cx).contains_key(&key) {
            // Its nested calls may have taken effect, so a late duplicate of the request must not repeat
            // them.
            let reply = self.reply_packet(cx, &head, Kind::Unknown, &Err("cancelled".into()));
            let run = Run { key, ran: false, returned: false, runs: cx.disk().runs, changed: None };
            self.persist(cx, run, &head, &reply, None);
        }
        for (id, keeps) in stopped {
            self.release_lock(cx, id, keeps);
        }
    }

    /// Returns the reply cache: the durable one under exactly-once semantics, and otherwise the volatile one.
    pub(super) fn replies<'a>(&'a self, cx: &'a Cx<'_, Self>) -> &'a ReplyCache {
        if self.config.semantics == Semantics::ExactlyOnce { &cx.disk().replies } else { &self.desk.replies }
    }

    /// Returns the records of unfinished methods: durable under exactly-once semantics, and otherwise
    /// volatile.
    pub(super) fn asked<'a>(&'a self, cx: &'a Cx<'_, Self>) -> &'a SortedMap<Key, Box<UnfinishedMethod>> {
        if self.config.semantics == Semantics::ExactlyOnce { &cx.disk().asked } else { &self.desk.asked }
    }

    /// Resumes the method with this id, if it is still running.
    pub(super) fn run(&mut self, cx: &mut Cx<'_, Self>, id: u64) {
        if let Some(work) = self.desk.works.remove(&id) {
            self.execute(cx, id, work);
        }
    }

    /// Executes a method until it ends or needs the result of a new nested call.
    fn execute(&mut self, cx: &mut Cx<'_, Self>, id: u64, work: Work) {
        let Some(mut service) = cx.disk().service.clone() else { return };
        let ran = service.run(self.desk.machine.as_mut(), &work.method, &work.params, &work.told);
        if let (Some(machine), Service::Custom { state, .. }) = (&self.desk.machine, &mut service) {
            *state = machine.state_with_aliases();
        }
        let changed = Some(service).filter(|it| cx.disk().service.as_ref() != Some(it));
        let waits = match &ran {
            MethodResult::Asks(_, uses) => {
                (*uses || changed.is_some()) && self.must_wait_for_lock(cx.id, &work)
            }
            MethodResult::Done(_) => changed
                .as_ref()
                .is_some_and(|it| self.must_wait_for_lock(cx.id, &work) && self.changes_nested_calls(it)),
            _ => false,
        };
        if changed.is_some() && (waits || !matches!(ran, MethodResult::Done(_))) {
            // Discard the changes of this incomplete execution.
            self.desk.machine = cx.disk().service.as_ref().and_then(Service::machine);
        }
        if waits {
            return self.wait(cx, id, work);
        }
        match ran {
            MethodResult::Asks(nested_call, uses) => {
                self.start_nested_call(cx, id, work, nested_call, uses || changed.is_some())
            }
            MethodResult::Done(result) => self.finish(cx, id, work, changed, Kind::Done, Ok(result)),
            MethodResult::Raised(error) => self.finish(cx, id, work, None, Kind::Raised, Err(error)),
            MethodResult::Refused(error) => self.finish(cx, id, work, None, Kind::Failed, Err(error)),
            // A client that retries until it gets a reply would retry forever, so give it a final one.
            MethodResult::Stuck(error) if self.config.semantics.retries_forever() => {
                self.finish(cx, id, work, None, Kind::Unknown, Err(error));
            }
            MethodResult::Stuck(error) => self.finish(cx, id, work, None, Kind::Again, Err(error)),
        }
    }

    /// Completes a method: writes its effect and its reply atomically, and then sends the reply.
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
        let kind = self.reply_kind(cx, &work, &head, end, service.is_some());
        let reply = self.reply_packet(cx, &head, kind, &result);
        // After `Again` the method may be re-executed, and must then reuse the numbers of its nested calls.
        if kind != Kind::Again {
            let (ran, returned) = (end != Kind::Again, end == Kind::Done);
            if ran {
                cx.remark("method ends", head.name(from));
                cx.remark("method", id);
            }
            let runs = cx.disk().runs + u64::from(ran);
            let run = Run { key: work.key, ran, returned, runs, changed: None };
            self.persist(cx, run, &head, &reply, service);
        }
        if (end, kind) == (Kind::Raised, Kind::Failed) && self.executes_duplicates() {
            cx.write(Write::Fails(work.key, Some(Reply(reply.clone()))));
        }
        self.send_reply(cx, from, work.via, reply);
        self.release_lock(cx, id, work.keeps);
    }

    /// Returns the kind of reply for a method that ended with `end`. It is `Failed` only if the call
    /// certainly had no effect.
    fn reply_kind(&self, cx: &Cx<'_, Self>, work: &Work, head: &Head, end: Kind, changes: bool) -> Kind {
        let caches_replies = self.config.semantics.caches_replies();
        match end {
            Kind::Done if head.chain > 0 && caches_replies && !changes && !work.touched => Kind::Read,
            Kind::Again if work.until.is_some_and(|it| it <= cx.now()) => Kind::Unknown,
            Kind::Raised if work.touched || self.may_have_run(cx, work, head) => Kind::Unknown,
            Kind::Raised => Kind::Failed,
            _ => end,
        }
    }

    /// Returns `true` if another request of the same call may have had an effect, here or through nested
    /// calls.
    fn may_have_run(&self, cx: &Cx<'_, Self>, work: &Work, head: &Head) -> bool {
        if self.config.semantics.caches_replies() {
            // An earlier execution may have made nested calls that this one has not reached.
            return self.asked(cx).get(&work.key).is_some_and(|it| it.asked.len() > work.told.len());
        }
        if !self.executes_duplicates() {
            return false;
        }
        let known = self.desk.replies.get(&work.key.client);
        let earlier_incarnation = head.life != cx.disk().life;
        earlier_incarnation
            || known.is_some_and(|it| it.lookup(head) != Lookup::Never)
            || self.desk.works.find(work.key).is_some()
    }

    /// Returns `true` if a duplicate request of a call could arrive and be executed.
    fn executes_duplicates(&self) -> bool {
        // A single request over TCP cannot be duplicated.
        let only_one = (self.config.semantics, self.config.transport) == (Semantics::Maybe, Transport::Tcp);
        !self.config.semantics.caches_replies() && !only_one
    }

    /// Writes a method's effect and its cached reply in one write, and evicts the records of ended calls.
    fn persist(
        &mut self,
        cx: &mut Cx<'_, Self>,
        run: Run,
        head: &Head,
        reply: &Packet,
        service: Option<Service>,
    ) {
        let from = run.key.client;
        let early = self.config.breaks(Mutant::ForgetEarly);
        let semantics = self.config.semantics;
        let durable = semantics == Semantics::ExactlyOnce;
        let before = cx.disk().replies.get(&from).filter(|_| durable);
        let amended = before.map(|it| it.amendment(head, reply.clone(), early));
        let known = (durable && before.is_none()).then(|| {
            let mut known = ClientRecord::default();
            known.remember(head, reply.clone(), early);
            Some(known)
        });
        // Under maybe and at-least-once semantics the cache answers no request. It only tells whether a call
        // has run before.
        if !durable && (semantics.caches_replies() || run.returned && self.desk.machine.is_some()) {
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
        self.evict_ended(cx, from);
    }

    fn reply_packet(
        &self,
        cx: &Cx<'_, Self>,
        head: &Head,
        kind: Kind,
        result: &Result<Json, Arc<str>>,
    ) -> Packet {
        let bytes = codec::reply(self.config.codec, head.number, result);
        Head { kind, life: cx.disk().life, left: None, ..*head }.with_body(bytes)
    }

    /// Replies to a request without executing a method.
    fn reject(
        &mut self,
        cx: &mut Cx<'_, Self>,
        to: NodeId,
        via: Option<Socket>,
        head: &Head,
        kind: Kind,
        result: &Result<Json, Arc<str>>,
    ) {
        let reply = self.reply_packet(cx, head, kind, result);
        self.send_reply(cx, to, via, reply);
    }
}
