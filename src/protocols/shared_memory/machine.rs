//! A machine: does one thing after another, and gets what it needs for that from the others.
//!
//! ```text
//!  rests --a call, or the next one [go_on]--> needs something [provide] --here--> does it, and needs the next thing
//!                                               '--elsewhere--> waits --it comes--> [go_on]
//! ```
//! What others ask of it meanwhile is done at once, but for pages that it is just using.
use std::collections::VecDeque;
use std::sync::Arc;

use distlab_components::content::Content;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Aside, Cx, NodeId, OpId, SortedMap, SortedSet, Span, Status, Time, Value};

use super::HEADER;
use super::barrier::Gathered;
use super::config::{Config, Kind};
use super::deeds::Deed;
use super::intervals::Knowledge;
use super::locks::Lock;
use super::memory::Memory;
use super::message::{Call, Dated, Msg, Reason, Reply, Timer};
use super::owned::Managed;
use super::programs::{Here, Next, Program};
use super::requests::{Pending, Served};

/// How long after a crash the others notice.
const NOTICED: Time = 100_000_000;

/// A machine. All is volatile: who crashes is lost with its pages.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Machine {
    /// How it is set up.
    pub config: Arc<Config>,
    /// What is in the memory at first.
    #[serde(default)]
    pub initial: Content,
    /// Which machine it is.
    #[serde(default)]
    pub(super) me: NodeId,
    /// What it has of the memory.
    #[serde(default)]
    pub memory: Memory,
    /// The locks that it has had to do with.
    #[serde(default)]
    pub locks: SortedMap<u32, Lock>,
    /// What it knows of everybody's writes.
    #[serde(default)]
    pub knows: Knowledge,
    /// Diffs, its own and those of others, by page.
    #[serde(default)]
    pub(super) diffs: SortedMap<u32, SortedMap<(NodeId, u32), Dated>>,
    /// How many bytes of changes are in them.
    #[serde(default)]
    pub(super) kept: u64,
    /// Pages that it keeps while diffs are collected, and lacks some of.
    #[serde(default)]
    pub(super) keeps: Vec<u32>,
    /// Who has copies of pages, if all are told of changes.
    #[serde(default)]
    pub(super) copied: SortedMap<u32, SortedSet<NodeId>>,
    /// Pages that it manages.
    #[serde(default)]
    pub(super) managed: SortedMap<u32, Managed>,
    /// Who has come to the barrier, if it manages that.
    #[serde(default)]
    pub(super) gathered: Gathered,
    /// Whether it sends what has changed, or collects diffs, in the course of a barrier or an unlock.
    #[serde(default)]
    pub(super) phase: Phase,
    /// What it does, and what it will do after that.
    #[serde(default)]
    pub(super) job: Option<Job>,
    #[serde(default)]
    queue: VecDeque<(OpId, Call)>,
    /// Programs that it must not begin any more, and why.
    #[serde(default)]
    stopped: Vec<(OpId, Arc<str>)>,
    /// How many requests it has had, the last one while it is not answered, and the last ones of others.
    #[serde(default)]
    pub(super) requests: u64,
    #[serde(default)]
    pub(super) pending: Option<Pending>,
    #[serde(default)]
    pub(super) served: SortedMap<NodeId, Served>,
    /// What waits until a page is here and not in use.
    #[serde(default)]
    deferred: VecDeque<(NodeId, Msg)>,
    /// What has come and takes time to receive.
    #[serde(default)]
    arriving: VecDeque<(NodeId, Msg)>,
    /// Who has crashed.
    #[serde(default)]
    lost: Option<NodeId>,
    /// What all this has cost.
    #[serde(default)]
    pub counts: Counts,
    /// Rebuilt from `config` when it is first needed.
    #[serde(skip)]
    index: Aside<Arc<Index>>,
}

/// The addresses of variables and the numbers of locks, by name.
#[derive(Debug, Default)]
struct Index {
    /// The configuration that it was built from.
    of: Option<Arc<Config>>,
    variables: SortedMap<Arc<str>, u64>,
    locks: SortedMap<Arc<str>, u32>,
}

impl Index {
    fn of(config: &Arc<Config>) -> Self {
        let variables = config.variables.iter().cloned().collect();
        Self { of: Some(config.clone()), variables, locks: config.locks.iter().cloned().zip(0..).collect() }
    }

    fn is_of(&self, config: &Arc<Config>) -> bool {
        self.of.as_ref().is_some_and(|it| Arc::ptr_eq(it, config))
    }
}

/// What a machine has done so far.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default)]
pub struct Counts {
    /// Messages that it has sent, but for repeated ones.
    pub messages: u64,
    /// Messages that it has sent again.
    pub repeated: u64,
    /// Bytes of the memory that were in them.
    pub payload: u64,
    /// Diffs that it has made.
    pub diffs: u64,
    /// How often it has lacked a page.
    pub faults: u64,
    /// How often diffs were collected.
    pub collections: u64,
}

/// How far something is that takes several requests.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Phase {
    /// It has not begun.
    #[default]
    Begins,
    /// What was written is everywhere.
    Told,
    /// All have met, and whoever keeps a page gets all diffs of it.
    Collects,
    /// It waits until all have them.
    Collected,
}

/// What a machine does.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Job {
    /// For which operation.
    op: OpId,
    task: Task,
    /// What is needed before it can go on.
    pub(super) need: Option<Next>,
    /// Whether it waits for time to pass.
    rests: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Task {
    /// Something that is done when what it needs is there.
    Plain,
    /// Read bytes; whether as a number.
    Read(u64, u64, bool),
    /// Write bytes.
    Write(u64, Content),
    /// Carry out a program.
    Run(Box<Program>),
}

impl Job {
    /// Whether it waits for others to change something.
    fn looks(&self) -> bool {
        self.rests && matches!(self.need, Some(Next::Pause(_)))
    }

    /// Whether somebody has asked for just this, and it is no part of a program.
    pub(super) fn is_by_hand(&self) -> bool {
        !matches!(self.task, Task::Run(_))
    }
}

/// Whether a machine has what it needs.
pub(super) enum Provided {
    Here,
    /// It was asked for.
    Awaited,
    /// It cannot be had.
    Refused(Reason, Arc<str>),
}

impl Machine {
    /// A machine before its first start, with what is in the memory.
    pub fn new(config: Arc<Config>, initial: Content) -> Self {
        let (queue, arriving, deferred) = Default::default();
        Self {
            config,
            initial,
            me: NodeId(0),
            memory: Memory::default(),
            locks: SortedMap::new(),
            knows: Knowledge::default(),
            diffs: SortedMap::new(),
            kept: 0,
            keeps: Vec::new(),
            copied: SortedMap::new(),
            managed: SortedMap::new(),
            gathered: Gathered::default(),
            phase: Phase::Begins,
            job: None,
            queue,
            stopped: Vec::new(),
            requests: 0,
            pending: None,
            served: SortedMap::new(),
            deferred,
            arriving,
            lost: None,
            counts: Counts::default(),
            index: Aside::default(),
        }
    }

    pub(super) fn started(&mut self, cx: &mut Cx<'_, Self>) {
        self.me = cx.id;
        self.memory = Memory::new(&self.config);
        self.memory.grow(&self.config, self.me, &std::mem::take(&mut self.initial), 0);
        let variables = self.memory.len();
        self.memory.deeds.end_of_variables(variables);
        self.knows = Knowledge::new(self.config.machines);
        self.reopen();
        if cx.boots() > 1 {
            self.lost = Some(cx.id);
            cx.note("lost", cx.id.0.into());
        }
        self.config.others(cx.id).for_each(|it| cx.watch(it, NOTICED));
    }

    /// Another machine has crashed: its pages and locks are gone, and what needs them cannot go on.
    pub(super) fn crashed(&mut self, cx: &mut Cx<'_, Self>, node: NodeId) {
        if self.lost.is_none() {
            self.lost = Some(node);
            cx.note("lost", node.0.into());
        }
        if self.pending.is_some() {
            let _ = self.end(cx);
            self.fail(cx, Reason::Lost, self.who_is_lost());
            self.go_on(cx);
            self.settle(cx);
        }
    }

    fn who_is_lost(&self) -> Arc<str> {
        format!("m{} has crashed", self.lost.map_or(0, |it| it.0)).into()
    }

    // -- messages -------------------------------------------------------------------------------------------

    /// A message has come. Some take time to receive, one after another.
    pub(super) fn comes(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, msg: Msg) {
        if self.lost == Some(self.me) {
            return; // it has restarted without its pages and locks; the sender is notified of the crash
        }
        let takes = if from == self.me { 0 } else { self.takes(&msg) };
        if takes == 0 && (self.arriving.is_empty() || from == self.me) {
            return self.take_in(cx, from, msg);
        }
        self.arriving.push_back((from, msg));
        if self.arriving.len() == 1 {
            cx.arm(Timer::Received, Span::exactly(takes));
        }
    }

    fn takes(&self, msg: &Msg) -> Time {
        let costs = &self.config.costs;
        let own = match msg {
            Msg::Grant(..) => costs.lock,
            Msg::Arrive(..) => costs.client,
            _ => 0,
        };
        own.saturating_add(msg.payload().saturating_mul(costs.byte_ps) / 1_000)
    }

    fn received(&mut self, cx: &mut Cx<'_, Self>) {
        let Some((from, msg)) = self.arriving.pop_front() else { return };
        self.take_in(cx, from, msg);
        if let Some((_, next)) = self.arriving.front() {
            cx.arm(Timer::Received, Span::exactly(self.takes(next)));
        }
    }

    fn take_in(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, msg: Msg) {
        if let Some(order) = msg.order()
            && !self.is_new(cx, msg.tag(), order)
        {
            if let Msg::Ask(_, place) = msg {
                self.ask_who_is_late(cx, place);
            }
            return;
        }
        let changes = matches!(msg, Msg::Pass(..) | Msg::Forward(..) | Msg::Invalidate(..) | Msg::Update(..));
        if self.is_free(&msg) {
            self.hear(cx, from, msg)
        } else {
            self.deferred.push_back((from, msg))
        }
        self.settle(cx);
        if changes && self.job.as_ref().is_some_and(Job::looks) {
            cx.disarm(Timer::Computed);
            self.have(cx);
            self.settle(cx);
        }
    }

    /// Whether a message can be heeded now: it may want a page that is not here yet, or in use.
    fn is_free(&self, msg: &Msg) -> bool {
        let page = match msg {
            Msg::Forward(_, place) if self.config.protocol == Kind::Swap => {
                if !self.memory.allows(place.page, true) {
                    return false;
                }
                place.page
            }
            Msg::Forward(_, place) | Msg::Invalidate(_, place) => place.page,
            Msg::Fetch(_, sent) if self.claims(sent.page) || self.awaits_claim(sent) => return false,
            Msg::Fetch(_, sent) => sent.page,
            _ => return true,
        };
        !self.uses(page)
    }

    /// Whether a page is one of several that the machine needs together, and has got already.
    fn uses(&self, page: u32) -> bool {
        let Some(Next::Fault { at, len, write }) = self.job.as_ref().and_then(|it| it.need.as_ref()) else {
            return false;
        };
        let (first, end) = self.memory.pages_of(*at, *len);
        (first..end).contains(&page) && (first..=page).all(|it| self.memory.allows(it, *write))
    }

    /// Heeds what had to wait, as far as it can be.
    fn settle(&mut self, cx: &mut Cx<'_, Self>) {
        while let Some(at) = self.deferred.iter().position(|(_, msg)| self.is_free(msg)) {
            let (from, msg) = self.deferred.remove(at).expect("it is there");
            self.hear(cx, from, msg);
        }
    }

    fn hear(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, msg: Msg) {
        match msg {
            Msg::Lock(tag, wish) => self.on_lock(cx, tag, wish),
            Msg::Pass(tag, wish) => self.on_pass(cx, tag, wish),
            Msg::Grant(tag, grant) => self.on_grant(cx, tag, &grant),
            Msg::Arrive(tag, arrival) => self.on_arrive(cx, tag, arrival),
            Msg::Depart(tag, departure) => self.on_depart(cx, tag, &departure),
            Msg::Want(tag, want) => self.on_want(cx, tag, &want),
            Msg::Diffs(tag, found) => self.on_diffs(cx, from, tag, &found),
            Msg::Ask(tag, place) => self.on_ask(cx, tag, place),
            Msg::Forward(tag, place) => self.on_forward(cx, tag, place),
            Msg::Page(tag, sent) => self.on_page(cx, tag, &sent),
            Msg::Confirm(tag, place) => self.on_confirm(cx, tag, place),
            Msg::Settle(tag, place) => self.on_settle(cx, from, tag, place),
            Msg::Invalidate(tag, place) => self.on_invalidate(cx, from, tag, place),
            Msg::Invalidated(tag, answer) => self.on_invalidated(cx, from, tag, answer),
            Msg::Fetch(tag, sent) => self.on_fetch(cx, tag, &sent),
            Msg::Fetched(tag, fetched) => self.on_fetched(cx, tag, &fetched),
            Msg::Update(tag, diffs) => self.on_update(cx, tag, &diffs),
            Msg::Updated(tag, copies) => self.on_updated(cx, from, tag, &copies),
        }
    }

    pub(super) fn goes_off(&mut self, cx: &mut Cx<'_, Self>, timer: Timer) {
        match timer {
            Timer::Retry => self.ask_again(cx),
            Timer::Received => self.received(cx),
            Timer::Computed => self.have(cx),
        }
        self.settle(cx);
    }

    // -- what it does ---------------------------------------------------------------------------------------

    pub(super) fn asked(&mut self, cx: &mut Cx<'_, Self>, op: OpId, call: Call) {
        match call {
            Call::Grow { content, item } => {
                self.memory.grow(&self.config, self.me, &content, item);
                cx.reply_at_once(op, Reply::Done);
            }
            Call::Declare { variables, locks } => {
                let config = Arc::make_mut(&mut self.config);
                config.variables.extend(variables);
                config.locks.extend(locks);
                cx.reply_at_once(op, Reply::Done);
            }
            Call::Stop { op: program, why } => {
                cx.reply_at_once(op, Reply::Done);
                if self.job.as_ref().is_some_and(|it| it.op == program) {
                    if self.pending.is_some() {
                        let _ = self.end(cx);
                    }
                    self.fail(cx, Reason::Stuck, why);
                    self.go_on(cx);
                } else {
                    self.stopped.push((program, why));
                }
            }
            call => {
                self.queue.push_back((op, call));
                self.go_on(cx);
            }
        }
        self.settle(cx);
    }

    /// What the job needs is there.
    pub(super) fn have(&mut self, cx: &mut Cx<'_, Self>) {
        if let Some(job) = &mut self.job {
            (job.need, job.rests) = (None, false);
        }
        self.phase = Phase::Begins;
        self.go_on(cx);
    }

    /// Carries on until something is needed that is not here.
    pub(super) fn go_on(&mut self, cx: &mut Cx<'_, Self>) {
        while self.pending.is_none() {
            let Some(job) = &mut self.job else {
                let Some((op, call)) = self.queue.pop_front() else { return };
                self.take_up(cx, op, call);
                continue;
            };
            if job.rests {
                return;
            }
            if let Some(need) = job.need.clone() {
                match self.provide(cx, &need) {
                    Provided::Here => {
                        if let Some(job) = &mut self.job {
                            job.need = None;
                        }
                    }
                    Provided::Awaited => return,
                    Provided::Refused(reason, detail) => self.fail(cx, reason, detail),
                }
                continue;
            }
            self.work(cx);
        }
    }

    /// The job does what it can.
    fn work(&mut self, cx: &mut Cx<'_, Self>) {
        let Some(mut job) = self.job.take() else { return };
        let is_blind = self.config.protocol == Kind::Treadmarks;
        let here = Here { machine: self.me, machines: self.config.machines, is_blind };
        let fault = |at, len, write| Next::Fault { at, len, write };
        let done = match &mut job.task {
            Task::Plain => Ok(Reply::Done),
            Task::Read(at, len, number) => {
                let mut bytes = vec![0; *len as usize];
                self.memory.read(*at, &mut bytes).map_err(|_| fault(*at, *len, false)).map(|()| {
                    match (*number, bytes.first_chunk::<8>()) {
                        (true, Some(word)) => Reply::Value(i64::from_le_bytes(*word)),
                        _ => Reply::Bytes(bytes.into()),
                    }
                })
            }
            Task::Write(at, data) => self
                .memory
                .write(*at, &data.to_vec())
                .map_err(|_| fault(*at, data.len(), true))
                .map(|()| Reply::Done),
            Task::Run(program) => {
                self.memory.deeds.begin(cx.instant());
                let next = program.run(&mut self.memory, here);
                self.memory.deeds.end();
                if let Next::Done(value) = next { Ok(Reply::Ended(value)) } else { Err(next) }
            }
        };
        match done {
            Ok(reply) => {
                if matches!(reply, Reply::Ended(_)) {
                    self.memory.log.cut();
                }
                cx.reply_at_once(job.op, reply);
            }
            Err(need) => self.job = Some(Job { need: Some(need), ..job }),
        }
    }

    /// Writes down what a program does with a lock or at the barrier.
    pub(super) fn note(&mut self, cx: &Cx<'_, Self>, deed: Deed, lock: u32) {
        if self.job.as_ref().is_some_and(|it| !it.is_by_hand()) {
            self.memory.deeds.note(cx.instant(), deed, lock);
        }
    }

    /// The job ends without success.
    pub(super) fn fail(&mut self, cx: &mut Cx<'_, Self>, reason: Reason, detail: Arc<str>) {
        self.phase = Phase::Begins;
        self.memory.end_record();
        if let Some(job) = self.job.take() {
            if job.rests {
                cx.disarm(Timer::Computed);
            }
            cx.reply_at_once(job.op, Reply::Refused { reason, detail });
        }
    }

    /// Begins with what it was asked for.
    fn take_up(&mut self, cx: &mut Cx<'_, Self>, op: OpId, call: Call) {
        if let Some(at) = self.stopped.iter().position(|it| it.0 == op) {
            let detail = self.stopped.remove(at).1;
            return cx.reply_at_once(op, Reply::Refused { reason: Reason::Stuck, detail });
        }
        if matches!(call, Call::Run { .. }) {
            self.memory.log.cut();
        }
        if !self.index.is_of(&self.config) {
            *self.index = Arc::new(Index::of(&self.config));
        }
        let place = |key: &Arc<str>| self.index.variables.get(key).copied();
        let lock = |key: &Arc<str>| self.index.locks.get(key).copied();
        let (task, need) = match &call {
            Call::Read { key } => (place(key).map(|at| Task::Read(at, 8, true)), None),
            Call::Write { key, value } => {
                let data = Content::from(value.to_le_bytes().to_vec());
                (place(key).map(|at| Task::Write(at, data)), None)
            }
            Call::Get { at, len, .. } => (Some(Task::Read(*at, *len, false)), None),
            Call::Put { at, data, .. } => (Some(Task::Write(*at, data.clone())), None),
            Call::Lock { key } => (lock(key).map(|_| Task::Plain), lock(key).map(Next::Lock)),
            Call::Unlock { key } => (lock(key).map(|_| Task::Plain), lock(key).map(Next::Unlock)),
            Call::Barrier => (Some(Task::Plain), Some(Next::Barrier)),
            Call::Work { time } => (Some(Task::Plain), Some(Next::Work(*time))),
            Call::Run { program } => (Some(Task::Run(program.clone())), None),
            Call::Stop { .. } | Call::Grow { .. } | Call::Declare { .. } => (None, None),
        };
        let is_there = |task: &Task| match task {
            Task::Read(at, len, _) => at.checked_add(*len).is_some_and(|end| end <= self.memory.len()),
            Task::Write(at, data) => at.checked_add(data.len()).is_some_and(|end| end <= self.memory.len()),
            _ => true,
        };
        if self.lost == Some(self.me) {
            let (reason, detail) = (Reason::Lost, self.who_is_lost());
            return cx.reply_at_once(op, Reply::Refused { reason, detail });
        }
        match task.filter(is_there) {
            Some(task) => self.job = Some(Job { op, task, need, rests: false }),
            None => cx.reply_at_once(op, Reply::Refused { reason: Reason::Unknown, detail: "".into() }),
        }
    }

    /// Gets what the job needs, or asks for it.
    fn provide(&mut self, cx: &mut Cx<'_, Self>, need: &Next) -> Provided {
        match need {
            Next::Fault { at, len, write } => self.reach(cx, *at, *len, *write),
            Next::Lock(lock) => self.take_lock(cx, *lock),
            Next::Unlock(lock) => self.give_back(cx, *lock),
            Next::Barrier => self.meet(cx),
            Next::Work(0) | Next::Done(_) => Provided::Here,
            Next::Fail(why) => Provided::Refused(Reason::Raised, why.clone()),
            Next::Work(time) | Next::Pause(time) => {
                if let Some(job) = &mut self.job {
                    job.rests = true;
                }
                cx.arm(Timer::Computed, Span::exactly(*time));
                Provided::Awaited
            }
        }
    }

    /// Makes pages accessible, one after another as a processor comes to them.
    fn reach(&mut self, cx: &mut Cx<'_, Self>, at: u64, len: u64, write: bool) -> Provided {
        let (first, end) = self.memory.pages_of(at, len);
        if end as usize > self.memory.pages.len() {
            return Provided::Refused(Reason::Unknown, "a place outside of the memory".into());
        }
        let Some(page) = (first..end).find(|it| !self.memory.allows(*it, write)) else {
            return Provided::Here;
        };
        if let Some(lost) = self.refuse_if_lost() {
            return lost;
        }
        self.counts.faults += 1;
        match self.config.protocol {
            Kind::Swap | Kind::Ivy => self.ask_for(cx, page, write),
            Kind::SingleWriter => self.catch_up(cx, page, write),
            Kind::Treadmarks | Kind::Eager => self.ask_for_diffs(cx, page),
        }
    }

    /// What needs others cannot be done once one of them is lost.
    pub(super) fn refuse_if_lost(&self) -> Option<Provided> {
        self.lost.map(|_| Provided::Refused(Reason::Lost, self.who_is_lost()))
    }

    /// What it does, in a word, and of which lock that is.
    fn doing(&self) -> (&'static str, Value) {
        let Some(job) = &self.job else { return ("idle", Value::Null) };
        let name = |lock: &u32| self.config.locks.get(*lock as usize).cloned().into();
        match &job.need {
            None => ("runs", Value::Null),
            Some(Next::Fault { .. }) => ("waits for a page", Value::Null),
            Some(Next::Lock(lock)) => ("waits for a lock", name(lock)),
            Some(Next::Unlock(lock)) => ("gives back a lock", name(lock)),
            Some(Next::Barrier) => ("waits at the barrier", Value::Null),
            Some(Next::Work(_)) => ("computes", Value::Null),
            Some(Next::Pause(_)) => ("looks for a change", Value::Null),
            Some(Next::Done(_) | Next::Fail(_)) => ("ends", Value::Null),
        }
    }

    pub(super) fn facts(&self) -> Status {
        let whole = |it: u64| Value::from(i64::try_from(it).unwrap_or(i64::MAX));
        let (doing, lock) = self.doing();
        let held = |by_hand: bool| {
            let held = self.locks.iter().filter(move |(_, it)| it.held && (it.by_hand || !by_hand));
            held.filter_map(|(lock, _)| self.config.locks.get(*lock as usize).cloned()).map(Value::from)
        };
        vec![
            ("doing", doing.into()),
            ("lock", lock),
            ("lost", self.lost.map(|it| i64::from(it.0)).into()),
            ("holds", held(false).collect()),
            ("by_hand", held(true).collect()),
            ("gathered", self.gathered.machines().map(|it| Value::from(i64::from(it.0))).collect()),
            ("vector", self.knows.vector.iter().map(|it| Value::from(i64::from(*it))).collect()),
            ("messages", whole(self.counts.messages)),
            ("payload", whole(self.counts.payload)),
            ("diffs", whole(self.counts.diffs)),
        ]
    }

    /// Whether it runs, or will run, a program that was written elsewhere.
    pub(super) fn has_foreign_program(&self) -> bool {
        let runs = |job: &Job| matches!(&job.task, Task::Run(program) if program.is_foreign());
        let will = |call: &Call| matches!(call, Call::Run { program } if program.is_foreign());
        self.job.as_ref().is_some_and(runs) || self.queue.iter().any(|(_, call)| will(call))
    }

    /// What a message weighs, in bytes.
    pub(super) fn weighs(msg: &Msg) -> u64 {
        HEADER + msg.payload() + msg.notices()
    }
}
