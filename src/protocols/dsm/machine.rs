//! A machine of the shared memory: executes one job at a time, and obtains the pages and locks that the job
//! needs from other machines.
//!
//! ```text
//!  idle    --a call [advance]--> running
//!  running --the job needs a page or lock that is not here [provide]--> waiting
//!  waiting --the response arrives [advance]--> running
//! ```
//! Requests of other machines are served immediately, except those for a page that is still in transit or
//! that the current access needs.
use std::collections::VecDeque;
use std::sync::Arc;

use distlab_components::content::Content;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, Ghost, NodeId, OpId, Serving, SortedMap, SortedSet, Span, Status, Time, Value};

use super::HEADER;
use super::barrier::BarrierArrivals;
use super::config::{Config, Kind};
use super::history::ProgramOp;
use super::intervals::IntervalLog;
use super::locks::Lock;
use super::memory::Memory;
use super::message::{Call, Msg, Reason, Reply, Timer, TimestampedDiff};
use super::owned::Managed;
use super::programs::{MachineInfo, Next, Program};
use super::requests::{Pending, Served};

/// Delay until the other machines detect a crash, in nanoseconds.
const CRASH_DETECTION_DELAY: Time = 100_000_000;

/// The name of the current job in a trace. It is parked whenever the job sends a request or arms its timer.
pub(super) const JOB: (&str, ()) = ("job", ());

/// A machine. All state is volatile, so its pages and locks are lost in a crash.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Machine {
    /// The configuration that all machines share.
    pub config: Arc<Config>,
    /// The initial contents of the memory.
    #[serde(default)]
    pub initial: Content,
    /// The ID of this machine.
    #[serde(default)]
    pub(super) me: NodeId,
    /// The local page table and page contents.
    #[serde(default)]
    pub memory: Memory,
    /// The locks that this machine has used or managed, by number.
    #[serde(default)]
    pub locks: SortedMap<u32, Lock>,
    /// The intervals that this machine has seen, and its vector timestamp.
    #[serde(default)]
    pub knows: IntervalLog,
    /// The stored diffs of all machines, by page and then by writer and interval.
    #[serde(default)]
    pub(super) diffs: SortedMap<u32, SortedMap<(NodeId, u32), TimestampedDiff>>,
    /// Total size of the stored diffs, in bytes.
    #[serde(default)]
    pub(super) kept: u64,
    /// During garbage collection, the stale pages that this machine must update as their new home.
    #[serde(default)]
    pub(super) keeps: Vec<u32>,
    /// With the eager protocol, the known copy set of each page.
    #[serde(default)]
    pub(super) copied: SortedMap<u32, SortedSet<NodeId>>,
    /// The directory entries of the pages that this machine manages.
    #[serde(default)]
    pub(super) managed: SortedMap<u32, Managed>,
    /// On the barrier manager, the machines that have arrived.
    #[serde(default)]
    pub(super) gathered: BarrierArrivals,
    /// The progress of a barrier or an unlock that takes several requests.
    #[serde(default)]
    pub(super) phase: Phase,
    /// The current job. Later calls wait in `queue`.
    #[serde(default)]
    pub(super) job: Option<Job>,
    #[serde(default)]
    queue: VecDeque<(OpId, Call)>,
    /// The programs that were stopped before they started, each with the reason.
    #[serde(default)]
    stopped: Vec<(OpId, Arc<str>)>,
    /// Number of requests sent so far. `pending` is the outstanding one, and `served` has the last request of
    /// each other machine.
    #[serde(default)]
    pub(super) requests: u64,
    #[serde(default)]
    pub(super) pending: Option<Pending>,
    #[serde(default)]
    pub(super) served: SortedMap<NodeId, Served>,
    /// The messages that wait until their page has arrived and is not in use.
    #[serde(default)]
    deferred: VecDeque<(NodeId, Msg)>,
    /// The received messages that wait for their processing time to pass.
    #[serde(default)]
    arriving: VecDeque<(NodeId, Msg)>,
    /// The first machine known to have crashed.
    #[serde(default)]
    lost: Option<NodeId>,
    /// Counters of messages, bytes, diffs and page faults.
    #[serde(default)]
    pub counts: Counts,
    /// A lookup table of variables and locks by name. It is rebuilt from `config` when it is first needed.
    #[serde(skip)]
    index: Ghost<Arc<Index>>,
}

/// The addresses of variables and the numbers of locks, by name.
#[derive(Debug, Default)]
struct Index {
    /// The configuration from which the index was built.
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

/// The cost counters of one machine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default)]
pub struct Counts {
    /// Messages sent, excluding retransmissions.
    pub messages: u64,
    /// Messages retransmitted.
    pub repeated: u64,
    /// Bytes of page data and diffs sent, excluding retransmissions.
    pub payload: u64,
    /// Diffs made.
    pub diffs: u64,
    /// Page faults.
    pub faults: u64,
    /// Garbage collections.
    pub collections: u64,
}

/// The progress of a barrier or an unlock that takes several requests.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Phase {
    /// No step has completed yet.
    #[default]
    Begins,
    /// The eager updates, if any, have been acknowledged.
    Told,
    /// Garbage collection: all machines have arrived, and each page's new home is fetching its diffs.
    Collects,
    /// Garbage collection: waiting in the second barrier round until all homes are up to date.
    Collected,
}

/// The call that a machine is executing.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Job {
    /// The ID of the call.
    op: OpId,
    task: Task,
    /// The action that must complete before the job continues.
    pub(super) need: Option<Next>,
    /// Whether the job is waiting for its timer.
    rests: bool,
    /// The lock to release when the task is complete.
    #[serde(default)]
    guard: Option<u32>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Task {
    /// A call that is complete as soon as the job's `need` is satisfied.
    Plain,
    /// A read, as address, length, and whether to return the bytes as an integer.
    Read(u64, u64, bool),
    /// A write, as address and data.
    Write(u64, Content),
    /// A program.
    Run(Box<Program>),
    /// An access that has this reply, and is releasing its lock.
    Unlocking(Box<Reply>),
}

impl Job {
    /// Returns `true` if the job is paused until its timer fires or a message from another machine changes a
    /// page or lock.
    fn is_paused(&self) -> bool {
        self.rests && matches!(self.need, Some(Next::Pause(_)))
    }

    /// Returns the kind of the job's wait, if a timer or a failure ends it.
    fn reason(&self) -> &'static str {
        match self.need {
            Some(Next::Lock(_)) => "lock",
            Some(Next::Barrier) => "barrier",
            Some(Next::Work(_)) => "processor",
            Some(Next::Pause(_)) => "polling",
            _ => "timeout",
        }
    }

    /// Returns `true` if the job is a single direct call rather than a program.
    pub(super) fn is_by_hand(&self) -> bool {
        !matches!(self.task, Task::Run(_))
    }
}

/// The result of trying to obtain the page, lock or barrier that a job is waiting for.
pub(super) enum Provided {
    Here,
    /// A request has been sent or a timer started, and the job must wait.
    Awaited,
    /// The need cannot be satisfied, and the job fails.
    Refused(Reason, Arc<str>),
}

impl Machine {
    /// Creates a machine that has not started yet, with the initial contents of the memory.
    pub fn new(config: Arc<Config>, initial: Content) -> Self {
        let (queue, arriving, deferred) = Default::default();
        Self {
            config,
            initial,
            me: NodeId(0),
            memory: Memory::default(),
            locks: SortedMap::new(),
            knows: IntervalLog::default(),
            diffs: SortedMap::new(),
            kept: 0,
            keeps: Vec::new(),
            copied: SortedMap::new(),
            managed: SortedMap::new(),
            gathered: BarrierArrivals::default(),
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
            index: Ghost::default(),
        }
    }

    pub(super) fn start(&mut self, cx: &mut Cx<'_, Self>) {
        self.me = cx.id;
        self.memory = Memory::new(&self.config);
        self.memory.grow(&self.config, self.me, &std::mem::take(&mut self.initial), 0);
        let variables = self.memory.len();
        self.memory.deeds.end_of_variables(variables);
        self.knows = IntervalLog::new(self.config.machines);
        self.open_interval();
        if cx.boots() > 1 {
            self.lost = Some(cx.id);
            cx.note("lost", cx.id.0.into());
        }
        self.config.others(cx.id).for_each(|it| cx.watch(it, CRASH_DETECTION_DELAY));
    }

    /// Handles the crash of another machine. Its pages and locks are lost, so the pending request fails.
    pub(super) fn on_machine_crashed(&mut self, cx: &mut Cx<'_, Self>, node: NodeId) {
        if self.lost.is_none() {
            self.lost = Some(node);
            cx.note("lost", node.0.into());
        }
        if self.pending.is_some() {
            let _ = self.end_request(cx);
            self.fail(&mut self.serving_job(cx), Reason::Lost, self.crash_message());
            self.advance(cx);
            self.handle_deferred(cx);
        }
    }

    fn crash_message(&self) -> Arc<str> {
        format!("m{} has crashed", self.lost.map_or(0, |it| it.0)).into()
    }

    // -- messages -------------------------------------------------------------------------------------------

    /// Receives a message. Messages that have a processing cost are queued and processed one at a time.
    pub(super) fn receive(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, msg: Msg) {
        if self.lost == Some(self.me) {
            return; // it has restarted without its pages and locks; the sender is notified of the crash
        }
        let delay = if from == self.me { 0 } else { self.processing_time(&msg) };
        if delay == 0 && (self.arriving.is_empty() || from == self.me) {
            return self.process(cx, from, msg);
        }
        cx.park(("arriving", (from, msg.tag())));
        self.arriving.push_back((from, msg));
        if self.arriving.len() == 1 {
            cx.arm(Timer::Received, Span::exactly(delay));
        }
    }

    fn processing_time(&self, msg: &Msg) -> Time {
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
        self.process(&mut cx.serving([("arriving", (from, msg.tag()))], "processor"), from, msg);
        if let Some((from, next)) = self.arriving.front() {
            let cx = &mut cx.serving([("arriving", (from, next.tag()))], "queue");
            cx.arm(Timer::Received, Span::exactly(self.processing_time(next)));
        }
    }

    fn process(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, msg: Msg) {
        if !self.is_well_formed(&msg) {
            return;
        }
        if let Some(order) = msg.order()
            && !self.is_new(cx, msg.tag(), order)
        {
            if let Msg::Ask(_, place) = msg {
                self.request_confirmation(cx, place);
            }
            return;
        }
        if msg.order().is_some() {
            cx.park(msg.tag().name());
        }
        let changes = matches!(msg, Msg::Pass(..) | Msg::Forward(..) | Msg::Invalidate(..) | Msg::Update(..));
        if self.can_handle(&msg) {
            self.dispatch(cx, from, msg)
        } else {
            self.deferred.push_back((from, msg))
        }
        self.handle_deferred(cx);
        if changes && self.job.as_ref().is_some_and(Job::is_paused) {
            cx.disarm(Timer::Computed);
            self.resume(&mut self.serving_job(cx));
            self.handle_deferred(cx);
        }
    }

    /// Returns `false` if a message must be deferred, because its page has not arrived yet or is in use.
    fn can_handle(&self, msg: &Msg) -> bool {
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

    /// Returns `true` if the current access spans several pages and has already obtained this one.
    fn uses(&self, page: u32) -> bool {
        let Some(Next::Fault { at, len, write }) = self.job.as_ref().and_then(|it| it.need.as_ref()) else {
            return false;
        };
        let (first, end) = self.memory.pages_of(*at, *len);
        (first..end).contains(&page) && (first..=page).all(|it| self.memory.allows(it, *write))
    }

    /// Handles the deferred messages that are no longer blocked.
    fn handle_deferred(&mut self, cx: &mut Cx<'_, Self>) {
        while let Some(at) = self.deferred.iter().position(|(_, msg)| self.can_handle(msg)) {
            let (from, msg) = self.deferred.remove(at).expect("the position was just found");
            self.dispatch(&mut cx.serving([msg.tag().name()], "queue"), from, msg);
        }
    }

    fn dispatch(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, msg: Msg) {
        match msg {
            Msg::Lock(tag, request) => self.on_lock(cx, tag, request),
            Msg::Pass(tag, request) => self.on_pass(cx, tag, request),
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

    pub(super) fn handle_timer(&mut self, cx: &mut Cx<'_, Self>, timer: Timer) {
        match timer {
            Timer::Retry => {
                self.on_retry_timeout(&mut cx.serving(self.job.as_ref().map(|job| job.op), "retry"))
            }
            Timer::Received => self.received(cx),
            Timer::Computed => self.resume(&mut self.serving_job(cx)),
        }
        self.handle_deferred(cx);
    }

    // -- jobs -----------------------------------------------------------------------------------------------

    pub(super) fn handle_call(&mut self, cx: &mut Cx<'_, Self>, op: OpId, call: Call) {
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
                        let _ = self.end_request(cx);
                    }
                    self.fail(&mut self.serving_job(cx), Reason::Stuck, why);
                    self.advance(cx);
                } else {
                    self.stopped.push((program, why));
                }
            }
            call => {
                self.queue.push_back((op, call));
                self.advance(cx);
            }
        }
        self.handle_deferred(cx);
    }

    /// Returns a context that serves the current job, whose wait ends without a response.
    fn serving_job<'c, 'a>(&self, cx: &'c mut Cx<'a, Self>) -> Serving<'c, 'a, Self> {
        cx.serving([JOB], self.job.as_ref().map_or("", Job::reason))
    }

    /// Clears the action that the job was waiting for, which has completed, and resumes the job.
    pub(super) fn resume(&mut self, cx: &mut Cx<'_, Self>) {
        if let Some(job) = &mut self.job {
            (job.need, job.rests) = (None, false);
        }
        self.phase = Phase::Begins;
        self.advance(cx);
    }

    /// Executes jobs until one must wait, or none is left.
    pub(super) fn advance(&mut self, cx: &mut Cx<'_, Self>) {
        self.advance_job(cx);
        while self.pending.is_none()
            && self.job.is_none()
            && let Some((op, call)) = self.queue.pop_front()
        {
            let cx = &mut cx.serving([op], "queue");
            self.start_job(cx, op, call);
            self.advance_job(cx);
        }
    }

    /// Executes the current job until it ends or must wait.
    fn advance_job(&mut self, cx: &mut Cx<'_, Self>) {
        while self.pending.is_none()
            && let Some(job) = &self.job
        {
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
            self.run_job(cx);
        }
    }

    /// Runs the current job until it completes or must wait for a page, a lock, the barrier or a timer.
    fn run_job(&mut self, cx: &mut Cx<'_, Self>) {
        let Some(mut job) = self.job.take() else { return };
        let is_blind = self.config.protocol == Kind::Treadmarks;
        let here = MachineInfo { machine: self.me, machines: self.config.machines, is_blind };
        let fault = |at, len, write| Next::Fault { at, len, write };
        let done = match &mut job.task {
            Task::Plain => Ok(Reply::Done),
            Task::Unlocking(reply) => Ok(Reply::clone(reply)),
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
        match (done, job.guard) {
            (Ok(reply), Some(lock)) => {
                let (task, need) = (Task::Unlocking(Box::new(reply)), Some(Next::Unlock(lock)));
                self.job = Some(Job { task, need, guard: None, ..job });
            }
            (Ok(reply), None) => {
                if matches!(reply, Reply::Ended(_)) {
                    self.memory.log.cut();
                }
                cx.reply_at_once(job.op, reply);
            }
            (Err(need), _) => self.job = Some(Job { need: Some(need), ..job }),
        }
    }

    /// Records a lock or barrier operation in the program history, if the current job is a program.
    pub(super) fn note(&mut self, cx: &Cx<'_, Self>, op: ProgramOp, lock: u32) {
        if self.job.as_ref().is_some_and(|it| !it.is_by_hand()) {
            self.memory.deeds.note(cx.instant(), op, lock);
        }
    }

    /// Fails the current job.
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

    /// Turns a call into the current job, or refuses it.
    fn start_job(&mut self, cx: &mut Cx<'_, Self>, op: OpId, call: Call) {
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
        let access = |key: &Arc<str>, written: Option<i64>| {
            place(key).map(|at| match written {
                Some(value) => Task::Write(at, Content::from(value.to_le_bytes().to_vec())),
                None => Task::Read(at, 8, true),
            })
        };
        let guard = if let Call::Locked(locked) = &call { lock(&locked.lock) } else { None };
        let (task, need) = match &call {
            Call::Read { key } => (access(key, None), None),
            Call::Write { key, value } => (access(key, Some(*value)), None),
            Call::Locked(locked) => (guard.and(access(&locked.key, locked.value)), guard.map(Next::Lock)),
            Call::Get { at, len, .. } => (Some(Task::Read(*at, *len, false)), None),
            Call::Put { at, data, .. } => (Some(Task::Write(*at, data.clone())), None),
            Call::Lock { key } => (lock(key).map(|_| Task::Plain), lock(key).map(Next::Lock)),
            Call::Unlock { key } => (lock(key).map(|_| Task::Plain), lock(key).map(Next::Unlock)),
            Call::Barrier => (Some(Task::Plain), Some(Next::Barrier)),
            Call::Work { time } => (Some(Task::Plain), Some(Next::Work(*time))),
            Call::Run { program } => (Some(Task::Run(program.clone())), None),
            Call::Stop { .. } | Call::Grow { .. } | Call::Declare { .. } => (None, None),
        };
        let is_in_bounds = |task: &Task| match task {
            Task::Read(at, len, _) => at.checked_add(*len).is_some_and(|end| end <= self.memory.len()),
            Task::Write(at, data) => at.checked_add(data.len()).is_some_and(|end| end <= self.memory.len()),
            _ => true,
        };
        if self.lost == Some(self.me) {
            let (reason, detail) = (Reason::Lost, self.crash_message());
            return cx.reply_at_once(op, Reply::Refused { reason, detail });
        }
        match task.filter(is_in_bounds) {
            Some(task) => self.job = Some(Job { op, task, need, rests: false, guard }),
            None => cx.reply_at_once(op, Reply::Refused { reason: Reason::Unknown, detail: "".into() }),
        }
    }

    /// Performs the action that the job is waiting for, or starts it by sending a request or arming a timer.
    fn provide(&mut self, cx: &mut Cx<'_, Self>, need: &Next) -> Provided {
        match need {
            Next::Fault { at, len, write } => self.handle_fault(cx, *at, *len, *write),
            Next::Lock(lock) => self.acquire_lock(cx, *lock),
            Next::Unlock(lock) => self.release_lock(cx, *lock),
            Next::Barrier => self.enter_barrier(cx),
            Next::Work(0) | Next::Done(_) => Provided::Here,
            Next::Fail(why) => Provided::Refused(Reason::Raised, why.clone()),
            Next::Work(time) | Next::Pause(time) => {
                if let Some(job) = &mut self.job {
                    job.rests = true;
                }
                cx.park(JOB);
                cx.arm(Timer::Computed, Span::exactly(*time));
                Provided::Awaited
            }
        }
    }

    /// Handles a page fault: requests the first inaccessible page of a byte range. Pages are obtained in
    /// address order.
    fn handle_fault(&mut self, cx: &mut Cx<'_, Self>, at: u64, len: u64, write: bool) -> Provided {
        let (first, end) = self.memory.pages_of(at, len);
        if end as usize > self.memory.pages.len() {
            return Provided::Refused(Reason::Unknown, "an address outside of the memory".into());
        }
        let Some(page) = (first..end).find(|it| !self.memory.allows(*it, write)) else {
            return Provided::Here;
        };
        if let Some(lost) = self.refuse_if_lost() {
            return lost;
        }
        self.counts.faults += 1;
        match self.config.protocol {
            Kind::Swap | Kind::Ivy => self.request_page(cx, page, write),
            Kind::SingleWriter => self.fetch_or_claim(cx, page, write),
            Kind::Treadmarks | Kind::Eager => self.request_diffs(cx, page),
        }
    }

    /// Returns a refusal if some machine has crashed, because requests may then never complete.
    pub(super) fn refuse_if_lost(&self) -> Option<Provided> {
        self.lost.map(|_| Provided::Refused(Reason::Lost, self.crash_message()))
    }

    /// Returns the machine's activity for its status, and the name of the lock involved, if any.
    fn activity(&self) -> (&'static str, Value) {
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

    pub(super) fn report_status(&self) -> Status {
        let int_value = |it: u64| Value::from(i64::try_from(it).unwrap_or(i64::MAX));
        let (doing, lock) = self.activity();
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
            ("messages", int_value(self.counts.messages)),
            ("payload", int_value(self.counts.payload)),
            ("diffs", int_value(self.counts.diffs)),
        ]
    }

    /// Returns `true` if the current job or a queued call is an external program.
    pub(super) fn has_foreign_program(&self) -> bool {
        let runs = |job: &Job| matches!(&job.task, Task::Run(program) if program.is_foreign());
        let is_foreign_call = |call: &Call| matches!(call, Call::Run { program } if program.is_foreign());
        self.job.as_ref().is_some_and(runs) || self.queue.iter().any(|(_, call)| is_foreign_call(call))
    }

    /// Returns the size of a message in bytes.
    pub(super) fn message_size(msg: &Msg) -> u64 {
        HEADER + msg.payload() + msg.notices()
    }
}
