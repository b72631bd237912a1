//! A worker machine: executes map and reduce tasks, and embeds a GFS chunkserver and client.
//!
//! ```text
//!  map:     launch --> read the split --> compute --> write the pieces to the local disk --> report
//!  reduce:  launch --> fetch the pieces [shuffle] --> sort --> write a temporary output file --> report
//! ```
//! Each stage ends with a timer (`advance`) or with a response of the file system (`on_files_reply`). Map
//! output is lost when the machine crashes.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, OpId, Reading, SortedMap, SortedSet, Span, Status, Time, Work};

use super::config::{Config, Mutant};
use super::hashed::{MapEventLog, StoredOutputs, Submitted};
use super::job::{Job, MapOutputId};
use super::message::{Attempt, AttemptId, Ended, Failure, Kind, Msg, Report, Tasks, Timer};
use super::shuffle::{Shuffle, batch};
use super::{Node, submission, with_client};
use crate::gfs::{self, Reason, Verb};

/// A reduce task spills fetched data to disk in units of this many bytes.
const SPILL_BYTES: u64 = 16 << 20;
/// The operation ID of file operations whose response is ignored.
const IGNORED_OP: OpId = OpId(u64::MAX);

/// A worker machine. All fields except the configurations are volatile.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Machine {
    /// The static configuration.
    pub config: Arc<Config>,
    /// The embedded GFS chunkserver.
    pub server: gfs::Node,
    /// The embedded GFS client.
    pub client: gfs::Node,
    /// The fencing token that the coordinator has assigned to this machine; see [`Tasks::era`].
    #[serde(default)]
    pub era: u32,
    /// The latest known incarnation of the coordinator.
    #[serde(default)]
    edition: u32,
    /// Sequence number of the last report sent.
    #[serde(default)]
    reports: u64,
    /// Sequence number of the last report to which the coordinator has responded.
    #[serde(default)]
    heard: u64,
    /// The local state of each job.
    #[serde(default)]
    pub jobs: SortedMap<u32, LocalJob>,
    /// The running attempts.
    #[serde(default)]
    pub running: SortedMap<AttemptId, Running>,
    /// The ended attempts that the coordinator has not acknowledged, each with the number of the first report
    /// that listed it.
    #[serde(default)]
    ended: Vec<(u64, Ended)>,
}

/// A machine's local state for one job.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct LocalJob {
    job: Submitted,
    /// The map attempts whose output is on the local disk.
    pub made: SortedSet<AttemptId>,
    /// The map outputs that the coordinator has confirmed as those of winning attempts. Only these are served
    /// to reduce tasks.
    kept: Arc<StoredOutputs>,
    /// The map events received from the coordinator.
    news: MapEventLog,
    /// Bytes read, fetched and written, excluding attempts that are still fetching or writing.
    moved: [u64; 3],
}

/// An attempt that is running on this machine.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Running {
    /// The identity of the attempt.
    pub attempt: Attempt,
    job: Submitted,
    /// The current stage.
    pub stage: Stage,
    /// Number of input bytes read from each chunkserver.
    read: Vec<(NodeId, u64)>,
    /// Whether the attempt has checked with the master that input reported as missing really is missing.
    #[serde(default)]
    has_confirmed: bool,
}

/// The stage of a running attempt.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Stage {
    /// The task is being launched, which takes `Costs::launch`.
    Launch,
    /// Map: reading the input.
    Read,
    /// Map: running the user's function.
    Compute,
    /// Map: writing the partitioned output to the local disk.
    Keep,
    /// Reduce: fetching its partition of each map output (the shuffle).
    Fetch(Box<Shuffle>),
    /// Reduce: writing the last fetched data to disk.
    Spill(FetchedOutputs),
    /// Reduce: sorting, and running the user's function.
    Sort(FetchedOutputs),
    /// Reduce: producing the output.
    Write {
        /// The map outputs that were fetched.
        #[serde(default)]
        had: FetchedOutputs,
        /// The local start time of this stage, and its minimum duration.
        since: (Reading, Time),
        /// Number of events that this stage still waits for: its timer and, without output files, the disk
        /// write.
        waits: u32,
    },
    /// Reduce: creating the temporary output file.
    Create(FetchedOutputs),
    /// Reduce: writing the temporary output file.
    Store(FetchedOutputs),
}

/// The map outputs from which a reduce task has fetched. `None` encodes the common case: exactly one output
/// of every map task, in a job with deterministic functions.
pub type FetchedOutputs = Option<Arc<Vec<MapOutputId>>>;

impl Machine {
    /// Creates a machine that has not started yet.
    pub fn new(config: Arc<Config>, server: gfs::Node, client: gfs::Node) -> Self {
        Self {
            config,
            server,
            client,
            era: 0,
            edition: 0,
            reports: 0,
            heard: 0,
            jobs: SortedMap::new(),
            running: SortedMap::new(),
            ended: Vec::new(),
        }
    }

    pub(super) fn on_start(&mut self, cx: &mut Cx<'_, Node>) {
        // Starting from the boot count keeps report numbers increasing across restarts.
        self.reports = u64::from(cx.boots()) << 32;
        self.heard = self.reports;
        self.report(cx);
        cx.arm(Timer::Beat, Span { min: 0, max: self.config.beat }); // spread the machines' heartbeats
    }

    pub(super) fn on_message(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, msg: Msg) {
        match msg {
            Msg::Tasks(tasks) => self.on_tasks(cx, &tasks),
            Msg::Fetch { reduce, job, partition, from: first, offset } => {
                let (kept, bytes) = self.jobs.get(&job).map_or_else(Default::default, |held| {
                    batch(&self.config, &held.job, &held.kept, partition, (first, offset))
                });
                let edition = self.edition;
                cx.send_at_once(from, Msg::Pieces { reduce, from: first, offset, kept, bytes, edition });
            }
            Msg::Pieces { reduce, from: first, offset, kept, bytes, edition } => {
                let machine = self.config.machine(from).map(|it| (it, edition == self.edition));
                let (Some(running), Some(machine)) = (self.running.get_mut(&reduce), machine) else { return };
                let Stage::Fetch(shuffle) = &mut running.stage else { return };
                let before = shuffle.bytes;
                shuffle.on_pieces(&self.config, machine, (first, offset), &kept, bytes);
                if before / SPILL_BYTES < shuffle.bytes / SPILL_BYTES && !shuffle.is_complete() {
                    cx.work(Timer::Step(reduce), Work::disk(SPILL_BYTES));
                }
                self.fetch(cx, reduce);
            }
            Msg::Files(_) | Msg::Report(_) => cx.note("message for another role", 0),
        }
    }

    pub(super) fn on_timer(&mut self, cx: &mut Cx<'_, Node>, timer: Timer) {
        match timer {
            Timer::Beat => {
                let (now, beat) = (cx.now(), self.config.beat);
                for running in self.running.values_mut() {
                    if let Stage::Fetch(shuffle) = &mut running.stage {
                        shuffle.expire_requests(now, beat);
                    }
                }
                self.fetch_all(cx);
                self.report(cx);
                cx.arm(Timer::Beat, Span::exactly(beat));
            }
            Timer::Step(id) | Timer::Disk(id) => {
                let reason = match (timer, self.running.get(&id).map(|running| &running.stage)) {
                    (Timer::Step(_), Some(Stage::Launch)) => "launch",
                    (Timer::Step(_), Some(Stage::Compute | Stage::Sort(_) | Stage::Write { .. })) => {
                        "processor"
                    }
                    _ => "disk",
                };
                self.advance(&mut cx.serving([("attempt", id)], reason), id);
            }
            _ => {}
        }
    }

    pub(super) fn status(&self) -> Status {
        let count = |kind| self.running.values().filter(|it| it.attempt.kind == kind).count() as i64;
        vec![("maps", count(Kind::Map).into()), ("reduces", count(Kind::Reduce).into())]
    }

    /// Sends a progress report to the coordinator.
    fn report(&mut self, cx: &mut Cx<'_, Node>) {
        self.reports += 1;
        let now = cx.now();
        let mut jobs: SortedMap<u32, (u32, [u64; 3])> =
            self.jobs.iter().map(|(job, it)| (*job, (it.news.len() as u32, it.moved))).collect();
        for it in self.running.values() {
            if let Some((_, moved)) = jobs.get_mut(&it.attempt.job) {
                moved[1] += it.fetched();
                moved[2] += it.written(now);
            }
        }
        let report = Report {
            number: self.reports,
            era: self.era,
            running: self.running.iter().map(|(id, it)| (*id, it.progress(now))).collect(),
            ended: self.ended.iter().map(|it| it.1.clone()).collect(),
            jobs: jobs.into_iter().map(|(job, (heard, moved))| (job, heard, moved)).collect(),
        };
        // A report of mere progress is a heartbeat, and serves no job.
        let cx = &mut cx.serving(self.ended.iter().map(|(_, ended)| ("attempt", ended.attempt.id)), "retry");
        cx.send_at_once(self.config.coordinator, Msg::Report(Arc::new(report)));
    }

    /// Executes the coordinator's response to a report.
    fn on_tasks(&mut self, cx: &mut Cx<'_, Node>, tasks: &Tasks) {
        if tasks.number <= self.heard || tasks.edition < self.edition {
            return; // outdated or duplicated
        }
        self.heard = tasks.number;
        if tasks.era != self.era {
            // The coordinator has declared this machine failed and reassigned its work.
            self.running.keys().copied().collect::<Vec<_>>().into_iter().for_each(|it| self.stop(cx, it));
            (self.era, self.jobs, self.ended) = (tasks.era, SortedMap::new(), Vec::new());
        }
        self.ended.retain(|(since, _)| *since > tasks.number);
        tasks.stop.iter().for_each(|it| self.stop(cx, *it));
        for job in &tasks.over {
            self.jobs.remove(job);
        }
        if std::mem::replace(&mut self.edition, tasks.edition) != tasks.edition {
            // A restarted coordinator may have a different event log.
            for held in self.jobs.values_mut() {
                (held.kept, held.news) = Default::default();
            }
            for running in self.running.values_mut() {
                if let Stage::Fetch(shuffle) = &mut running.stage {
                    shuffle.reset();
                }
            }
        }
        for (attempt, job) in &tasks.start {
            self.start(cx, *attempt, job);
        }
        for (job, kept, news) in &tasks.told {
            if let Some(held) = self.jobs.get_mut(job) {
                held.kept = kept.clone();
                if let Some(news) = news {
                    held.news = news.clone();
                }
            }
        }
        self.fetch_all(cx);
    }

    fn start(&mut self, cx: &mut Cx<'_, Node>, attempt: Attempt, job: &Submitted) {
        let id = attempt.id;
        let held = self.jobs.entry(attempt.job).or_insert_with(|| LocalJob {
            job: job.clone(),
            made: SortedSet::new(),
            kept: Arc::default(),
            news: MapEventLog::default(),
            moved: [0; 3],
        });
        if held.made.contains(&id) {
            return self.end(cx, attempt, None, None); // the coordinator lost the completion in a crash
        }
        if self.running.contains_key(&id) || self.ended.iter().any(|it| it.1.attempt.id == id) {
            return;
        }
        let running = Running {
            attempt,
            job: job.clone(),
            stage: Stage::Launch,
            read: Vec::new(),
            has_confirmed: false,
        };
        self.running.insert(id, running);
        let cx = &mut cx.serving([submission(attempt.job)], "queue");
        cx.park(("attempt", id));
        cx.arm(Timer::Step(id), Span::exactly(self.config.costs.launch));
    }

    /// Aborts an attempt that is no longer needed, and deletes its temporary file.
    fn stop(&mut self, cx: &mut Cx<'_, Node>, id: AttemptId) {
        let Some(running) = self.running.remove(&id) else { return };
        if let Some(held) = self.jobs.get_mut(&running.attempt.job) {
            held.moved[1] += running.fetched();
        }
        cx.disarm(Timer::Step(id));
        cx.disarm(Timer::Disk(id));
        if let Stage::Create(_) | Stage::Store(_) = running.stage
            && let Some(path) = running.job.draft(running.attempt.task, id)
        {
            let cx = &mut cx.serving([("attempt", id)], "cleanup");
            self.call_files(cx, IGNORED_OP, gfs::Call::Names(Verb::Delete { path }));
        }
    }

    /// Ends an attempt and reports it immediately, so that the free slot gets a new task.
    fn end(
        &mut self,
        cx: &mut Cx<'_, Node>,
        attempt: Attempt,
        failed: Option<Failure>,
        from: FetchedOutputs,
    ) {
        let read = self.running.remove(&attempt.id).map(|it| it.read).unwrap_or_default();
        self.ended.push((self.reports + 1, Ended { attempt, failed, read, from }));
        self.report(cx);
    }

    /// Starts an operation on the embedded GFS client.
    fn call_files(&mut self, cx: &mut Cx<'_, Node>, op: OpId, call: gfs::Call) {
        use distlab_sim::Protocol as _;
        let replies = with_client(&mut self.client, cx, |client, cx| client.on_call(cx, op, call));
        replies.into_iter().for_each(|(op, reply)| self.on_files_reply(cx, op, reply));
    }

    /// Moves an attempt to its next stage.
    fn advance(&mut self, cx: &mut Cx<'_, Node>, id: AttemptId) {
        let now = cx.now();
        let Some(running) = self.running.get_mut(&id) else { return };
        let (attempt, job, costs) = (running.attempt, running.job.clone(), self.config.costs);
        match std::mem::replace(&mut running.stage, Stage::Launch) {
            Stage::Launch if attempt.kind == Kind::Map => {
                let split = job.split(attempt.task);
                running.stage = Stage::Read;
                match split.path {
                    Some(path) if split.bytes > 0 => {
                        let (offset, length) = (split.offset, split.bytes);
                        self.call_files(
                            cx,
                            OpId(id),
                            gfs::Call::Read { path, offset, length, replica: None },
                        );
                    }
                    _ => self.compute(cx, id),
                }
            }
            Stage::Launch => {
                running.stage = Stage::Fetch(Box::new(Shuffle::new(&self.config, job.maps())));
                self.update_and_fetch(cx, id);
            }
            Stage::Compute | Stage::Sort(_) if job.does_fail(&attempt) => {
                self.end(cx, attempt, Some(Failure::Function), None);
            }
            Stage::Compute => {
                running.stage = Stage::Keep;
                cx.work(Timer::Step(id), Work::disk(job.map_output_bytes(attempt.task)));
            }
            Stage::Keep => {
                if let Some(held) = self.jobs.get_mut(&attempt.job) {
                    held.made.insert(id);
                }
                self.end(cx, attempt, None, None);
            }
            Stage::Spill(had) => {
                let (bytes, records) = job.reduce_input(attempt.task);
                let delay = job.delay(attempt.task, job.reduces, attempt.number);
                let duration =
                    costs.record.saturating_mul(records).saturating_add(time_for(bytes, costs.sort));
                running.stage = Stage::Sort(had);
                cx.arm(Timer::Step(id), Span::exactly(duration.saturating_add(delay)));
            }
            Stage::Sort(had) => {
                let bytes = job.reduce_output_bytes(attempt.task);
                let duration = time_for(bytes, costs.write);
                let on_disk = job.path(attempt.task).is_none(); // otherwise GFS accounts for the disk time
                running.stage = Stage::Write { had, since: (now, duration), waits: 1 + u32::from(on_disk) };
                cx.arm(Timer::Step(id), Span::exactly(duration));
                if on_disk {
                    cx.work(Timer::Disk(id), Work::disk(bytes));
                }
            }
            Stage::Write { had, since, waits } if waits > 1 => {
                running.stage = Stage::Write { had, since, waits: waits - 1 };
            }
            Stage::Write { had, .. } => {
                if let Some(held) = self.jobs.get_mut(&attempt.job) {
                    held.moved[2] += job.reduce_output_bytes(attempt.task);
                }
                self.create(cx, id, had);
            }
            // An intermediate spill has completed, or a response is still outstanding.
            stage => running.stage = stage,
        }
    }

    /// Creates the temporary output file, or ends the attempt if the job writes no files.
    fn create(&mut self, cx: &mut Cx<'_, Node>, id: AttemptId, had: FetchedOutputs) {
        let Some(attempt) = self.running.get(&id).map(|it| it.attempt) else { return };
        let path = self.running.get(&id).and_then(|it| self.draft(&it.attempt, &it.job));
        let Some((path, running)) = path.zip(self.running.get_mut(&id)) else {
            return self.end(cx, attempt, None, had);
        };
        running.stage = Stage::Create(had);
        self.call_files(cx, OpId(id), gfs::Call::Names(Verb::Create { path }));
    }

    /// Returns the path to which an attempt writes its output.
    fn draft(&self, attempt: &Attempt, job: &Job) -> Option<Arc<str>> {
        match self.config.breaks(Mutant::FinalName) {
            true => job.path(attempt.task),
            false => job.draft(attempt.task, attempt.id),
        }
    }

    /// Starts the compute stage of a map task.
    fn compute(&mut self, cx: &mut Cx<'_, Node>, id: AttemptId) {
        let Some(running) = self.running.get_mut(&id) else { return };
        let (attempt, job) = (running.attempt, &running.job);
        let records = job.split(attempt.task).records;
        let delay = job.delay(attempt.task, job.maps(), attempt.number);
        running.stage = Stage::Compute;
        let duration = self.config.costs.record.saturating_mul(records).saturating_add(delay);
        cx.arm(Timer::Step(id), Span::exactly(duration));
    }

    /// Handles a reply of the embedded GFS client.
    pub(super) fn on_files_reply(&mut self, cx: &mut Cx<'_, Node>, op: OpId, reply: gfs::Reply) {
        let id = op.0;
        let has_shadows = matches!(&self.client, gfs::Node::Client(it) if it.config.masters.len() > 1);
        let Some(running) = self.running.get_mut(&id) else { return };
        let (attempt, job) = (running.attempt, running.job.clone());
        let refused = match &reply {
            gfs::Reply::Refused { reason } | gfs::Reply::Unsure { reason } => Some(*reason),
            _ => None,
        };
        match (std::mem::replace(&mut running.stage, Stage::Launch), reply) {
            (Stage::Read, gfs::Reply::Bytes { content, from }) => {
                let split = job.split(attempt.task);
                if split.sum.is_some_and(|sum| sum != content.digest()) {
                    return self.end(cx, attempt, Some(Failure::Changed), None);
                }
                running.read = sources(&self.client, split.offset, content.len(), &from);
                if let Some(held) = self.jobs.get_mut(&attempt.job) {
                    held.moved[0] += content.len();
                }
                self.compute(cx, id);
            }
            // A lagging shadow may not have the file yet. Only the master serves `List`, and after its
            // response the client accepts no older state.
            (Stage::Read, _) if refused == Some(Reason::Missing) && has_shadows && !running.has_confirmed => {
                running.has_confirmed = true;
                let Some(path) = job.split(attempt.task).path else { return };
                self.call_files(cx, OpId(id), gfs::Call::Names(Verb::List { path }));
            }
            (Stage::Launch, _) if running.has_confirmed => self.advance(cx, id), // retry the read
            (Stage::Create(had), _) if refused.is_none_or(|it| it == Reason::Exists) => {
                let data = job.content(attempt.task, had.as_ref().map(|it| &***it));
                running.stage = Stage::Store(had);
                let Some(path) = self.draft(&attempt, &job) else { return };
                self.call_files(cx, OpId(id), gfs::Call::Write { path, offset: 0, data });
            }
            (Stage::Store(from), gfs::Reply::Written(_)) => {
                self.end(cx, attempt, None, from);
            }
            (stage, _) => match refused {
                Some(reason) => self.end(cx, attempt, Some(Failure::Files(reason)), None),
                None => running.stage = stage,
            },
        }
    }

    fn fetch_all(&mut self, cx: &mut Cx<'_, Node>) {
        let fetches = |it: &&Running| matches!(it.stage, Stage::Fetch(_));
        let all: Vec<AttemptId> = self.running.values().filter(fetches).map(|it| it.attempt.id).collect();
        all.into_iter().for_each(|it| self.update_and_fetch(cx, it));
    }

    /// Passes new map events to the shuffle of a reduce task, and then fetches.
    fn update_and_fetch(&mut self, cx: &mut Cx<'_, Node>, id: AttemptId) {
        if let Some(Running { attempt, stage: Stage::Fetch(shuffle), .. }) = self.running.get_mut(&id)
            && let Some(held) = self.jobs.get(&attempt.job)
        {
            shuffle.apply_events(&held.news);
        }
        self.fetch(cx, id);
    }

    /// Requests the missing map outputs for a reduce task, or ends the shuffle if it is complete.
    fn fetch(&mut self, cx: &mut Cx<'_, Node>, id: AttemptId) {
        let now = cx.now();
        let Some(Running { attempt, stage, job, .. }) = self.running.get_mut(&id) else { return };
        let Stage::Fetch(shuffle) = stage else { return };
        while let Some((machine, (from, offset))) = shuffle.next(now) {
            let (job, partition) = (attempt.job, attempt.task);
            // Without news of the job, only a request that has timed out is due.
            let cx = &mut cx.serving([("attempt", id)], "retry");
            cx.send_at_once(
                self.config.node(machine),
                Msg::Fetch { reduce: id, job, partition, from, offset },
            );
        }
        if shuffle.is_complete() {
            let had = (job.exact || !shuffle.has_each_once()).then(|| Arc::new(shuffle.pieces()));
            let bytes = shuffle.bytes;
            *stage = Stage::Spill(had);
            if let Some(held) = self.jobs.get_mut(&attempt.job) {
                held.moved[1] += bytes;
            }
            cx.work(Timer::Step(id), Work::disk(bytes % SPILL_BYTES));
        }
    }
}

impl Running {
    /// Returns the number of map tasks in the attempt's job.
    pub fn maps(&self) -> u32 {
        self.job.maps()
    }

    /// Estimates the progress in thousandths.
    fn progress(&self, now: Reading) -> u32 {
        match &self.stage {
            Stage::Launch | Stage::Read => 0,
            Stage::Compute => 333,
            Stage::Keep => 667,
            Stage::Fetch(shuffle) => shuffle.progress() / 3,
            Stage::Spill(_) | Stage::Sort(_) => 333,
            Stage::Write { since: (since, duration), .. } => {
                667 + (now.abs_diff(*since).min(*duration) * 333).checked_div(*duration).unwrap_or(333) as u32
            }
            Stage::Create(_) | Stage::Store(_) => 999,
        }
    }

    /// Returns the bytes fetched so far, or 0 outside of the fetch stage.
    fn fetched(&self) -> u64 {
        if let Stage::Fetch(shuffle) = &self.stage { shuffle.bytes } else { 0 }
    }

    /// Returns the output bytes written so far, or 0 outside of the write stage.
    fn written(&self, now: Reading) -> u64 {
        let Stage::Write { since: (since, duration), .. } = self.stage else { return 0 };
        let (bytes, past) =
            (u128::from(self.job.reduce_output_bytes(self.attempt.task)), now.abs_diff(since).min(duration));
        (bytes * u128::from(past)).checked_div(u128::from(duration)).unwrap_or(0) as u64
    }
}

/// Returns the time to process `bytes` at `speed` bytes per second, or 0 if there is no limit.
fn time_for(bytes: u64, speed: Option<u64>) -> Time {
    let nanos = |speed| u128::from(bytes) * 1_000_000_000 / u128::from(speed);
    speed.filter(|it| *it > 0).map_or(0, |it: u64| Time::try_from(nanos(it)).unwrap_or(Time::MAX))
}

/// Returns the number of bytes that a read got from each chunkserver, given the source of each chunk.
fn sources(
    client: &gfs::Node,
    offset: u64,
    bytes: u64,
    from: &[(gfs::Handle, u32, NodeId)],
) -> Vec<(NodeId, u64)> {
    let gfs::Node::Client(client) = client else { return Vec::new() };
    let chunk_size = client.config.chunk_size;
    let (mut at, end) = (offset, offset + bytes);
    let part = |(_, _, node): &(gfs::Handle, u32, NodeId)| {
        let next = end.min((at / chunk_size + 1) * chunk_size);
        let bytes = next - std::mem::replace(&mut at, next);
        (*node, bytes)
    };
    from.iter().map(part).collect()
}
