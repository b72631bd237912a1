//! A machine: keeps chunks of files, reads and writes them, and does tasks.
//!
//! ```text
//!  map:     begins --> reads its part of the input --> computes --> writes its pieces to the disk --> tells
//!  reduce:  begins --> fetches its pieces [shuffle] --> sorts --> writes a draft of its output --> tells
//! ```
//! A step ends with a timer, or with an answer of the file system [go_on]. What it has made is lost with its process.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, OpId, Reading, SortedMap, SortedSet, Span, Status, Time, Work};

use super::config::{Config, Mutant};
use super::job::{Job, Made};
use super::known::{Chronicle, Kept, Submitted};
use super::message::{Attempt, AttemptId, Ended, Failure, Kind, Msg, Report, Tasks, Timer};
use super::shuffle::Shuffle;
use super::{Node, with_client};
use crate::gfs::{self, Reason, Verb};

/// Bytes that a reduce task has fetched go to its disk when there are so many.
const SPILL: u64 = 16 << 20;
/// The name of operations on files that no attempt waits for.
const NOBODY: OpId = OpId(u64::MAX);

/// A machine. All but `config`, and what `server` and `client` keep, is volatile.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Machine {
    /// How it is set up.
    pub config: Arc<Config>,
    /// What keeps chunks.
    pub server: gfs::Node,
    /// What reads and writes files.
    pub client: gfs::Node,
    /// Since when the coordinator counts on it; see [`Tasks::era`].
    #[serde(default)]
    pub era: u32,
    /// Which life of the coordinator it has last heard of.
    #[serde(default)]
    edition: u32,
    /// The number of its last report.
    #[serde(default)]
    reports: u64,
    /// The number of the last one that was answered.
    #[serde(default)]
    heard: u64,
    /// What it has of jobs.
    #[serde(default)]
    pub jobs: SortedMap<u32, Held>,
    /// What it is doing.
    #[serde(default)]
    pub running: SortedMap<AttemptId, Running>,
    /// What has ended, and the report that first said so.
    #[serde(default)]
    ended: Vec<(u64, Ended)>,
}

/// What a machine has of a job.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Held {
    job: Submitted,
    /// Attempts to map whose pieces are on its disk.
    pub made: SortedSet<AttemptId>,
    /// Those that count.
    kept: Arc<Kept>,
    /// What has become of map tasks.
    news: Chronicle,
    /// How many bytes it has read, fetched and written, but for attempts that still fetch or write.
    moved: [u64; 3],
}

/// An attempt under way.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Running {
    /// Which.
    pub attempt: Attempt,
    job: Submitted,
    /// What it is doing.
    pub stage: Stage,
    /// From which machines it has read how many bytes.
    read: Vec<(NodeId, u64)>,
    /// Whether it has asked the master about input that was reported missing.
    #[serde(default)]
    has_confirmed: bool,
}

/// What an attempt is doing.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Stage {
    /// It begins.
    Launch,
    /// It reads its input.
    Read,
    /// It computes.
    Compute,
    /// It writes its pieces to the disk.
    Keep,
    /// It fetches its pieces.
    Fetch(Box<Shuffle>),
    /// The disk writes the last of them.
    Spill(Had),
    /// It sorts them, and computes.
    Sort(Had),
    /// It writes its output.
    Write {
        /// What it has had.
        #[serde(default)]
        had: Had,
        /// Since when, and how long that takes at least.
        since: (Reading, Time),
        /// For how much it waits: time, and the disk.
        waits: u32,
    },
    /// It makes the file for it.
    Create(Had),
    /// It writes the file.
    Store(Had),
}

/// The pieces that a reduce task has had; none: one of every map task, and it does not matter which.
pub type Had = Option<Arc<Vec<Made>>>;

impl Machine {
    /// A machine before its first start.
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
        // Numbers go on above those of earlier lives.
        self.reports = u64::from(cx.boots()) << 32;
        self.heard = self.reports;
        self.report(cx);
        cx.arm(Timer::Beat, Span { min: 0, max: self.config.beat }); // not all at once
    }

    pub(super) fn on_message(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, msg: Msg) {
        match msg {
            Msg::Tasks(tasks) => self.on_tasks(cx, &tasks),
            Msg::Fetch { reduce, job, partition, from: first } => {
                let held = self.jobs.get(&job);
                let kept = held.map_or_else(Arc::default, |it| it.kept.clone());
                let bytes = held.map_or(0, |it| it.job.made_for(partition, kept.after(first)));
                let edition = self.edition;
                cx.send_at_once(from, Msg::Pieces { reduce, from: first, kept, bytes, edition });
            }
            Msg::Pieces { reduce, from: first, kept, bytes, edition } => {
                let machine = self.config.machine(from).map(|it| (it, edition == self.edition));
                let (Some(running), Some(machine)) = (self.running.get_mut(&reduce), machine) else { return };
                let Stage::Fetch(shuffle) = &mut running.stage else { return };
                let before = shuffle.bytes;
                shuffle.take(&self.config, machine, first, &kept, bytes);
                if before / SPILL < shuffle.bytes / SPILL && !shuffle.is_complete() {
                    cx.work(Timer::Step(reduce), Work::disk(SPILL));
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
                        shuffle.wait_no_more(now, beat);
                    }
                }
                self.fetch_all(cx);
                self.report(cx);
                cx.arm(Timer::Beat, Span::exactly(beat));
            }
            Timer::Step(id) | Timer::Disk(id) => self.go_on(cx, id),
            _ => {}
        }
    }

    pub(super) fn status(&self) -> Status {
        let count = |kind| self.running.values().filter(|it| it.attempt.kind == kind).count() as i64;
        vec![("maps", count(Kind::Map).into()), ("reduces", count(Kind::Reduce).into())]
    }

    /// Tells how far it is.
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
        cx.send_at_once(self.config.coordinator, Msg::Report(Arc::new(report)));
    }

    /// The coordinator says what is to be done.
    fn on_tasks(&mut self, cx: &mut Cx<'_, Node>, tasks: &Tasks) {
        if tasks.number <= self.heard || tasks.edition < self.edition {
            return; // it was overtaken, or comes twice
        }
        self.heard = tasks.number;
        if tasks.era != self.era {
            // It was given up: others do what it was doing.
            self.running.keys().copied().collect::<Vec<_>>().into_iter().for_each(|it| self.stop(cx, it));
            (self.era, self.jobs, self.ended) = (tasks.era, SortedMap::new(), Vec::new());
        }
        self.ended.retain(|(since, _)| *since > tasks.number);
        tasks.stop.iter().for_each(|it| self.stop(cx, *it));
        for job in &tasks.over {
            self.jobs.remove(job);
        }
        if std::mem::replace(&mut self.edition, tasks.edition) != tasks.edition {
            // Another coordinator may tell another story.
            for held in self.jobs.values_mut() {
                (held.kept, held.news) = Default::default();
            }
            for running in self.running.values_mut() {
                if let Stage::Fetch(shuffle) = &mut running.stage {
                    shuffle.begin_anew();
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
        let held = self.jobs.entry(attempt.job).or_insert_with(|| Held {
            job: job.clone(),
            made: SortedSet::new(),
            kept: Arc::default(),
            news: Chronicle::default(),
            moved: [0; 3],
        });
        if held.made.contains(&id) {
            return self.end(cx, attempt, None, None); // a coordinator has forgotten it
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
        cx.arm(Timer::Step(id), Span::exactly(self.config.costs.launch));
    }

    /// Nobody needs an attempt any more.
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
            self.ask(cx, NOBODY, gfs::Call::Names(Verb::Delete { path }));
        }
    }

    /// An attempt has ended: it tells at once, since it has time for another one.
    fn end(&mut self, cx: &mut Cx<'_, Node>, attempt: Attempt, failed: Option<Failure>, from: Had) {
        let read = self.running.remove(&attempt.id).map(|it| it.read).unwrap_or_default();
        self.ended.push((self.reports + 1, Ended { attempt, failed, read, from }));
        self.report(cx);
    }

    /// Has files read or written for an attempt.
    fn ask(&mut self, cx: &mut Cx<'_, Node>, op: OpId, call: gfs::Call) {
        use distlab_sim::Protocol as _;
        let answers = with_client(&mut self.client, cx, |client, cx| client.on_call(cx, op, call));
        answers.into_iter().for_each(|(op, reply)| self.on_answer(cx, op, reply));
    }

    /// An attempt has done what it was doing.
    fn go_on(&mut self, cx: &mut Cx<'_, Node>, id: AttemptId) {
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
                        self.ask(cx, OpId(id), gfs::Call::Read { path, offset, length, replica: None });
                    }
                    _ => self.compute(cx, id),
                }
            }
            Stage::Launch => {
                running.stage = Stage::Fetch(Box::new(Shuffle::new(&self.config, job.maps())));
                self.hear_and_fetch(cx, id);
            }
            Stage::Compute | Stage::Sort(_) if job.does_fail(&attempt) => {
                self.end(cx, attempt, Some(Failure::Function), None);
            }
            Stage::Compute => {
                running.stage = Stage::Keep;
                cx.work(Timer::Step(id), Work::disk(job.made(attempt.task)));
            }
            Stage::Keep => {
                if let Some(held) = self.jobs.get_mut(&attempt.job) {
                    held.made.insert(id);
                }
                self.end(cx, attempt, None, None);
            }
            Stage::Spill(had) => {
                let (bytes, records) = job.fetched(attempt.task);
                let delay = job.delay(attempt.task, job.reduces, attempt.number);
                let takes = costs.record.saturating_mul(records).saturating_add(time_for(bytes, costs.sort));
                running.stage = Stage::Sort(had);
                cx.arm(Timer::Step(id), Span::exactly(takes.saturating_add(delay)));
            }
            Stage::Sort(had) => {
                let bytes = job.result(attempt.task);
                let takes = time_for(bytes, costs.write);
                let on_disk = job.path(attempt.task).is_none(); // else the file system writes it to disks
                running.stage = Stage::Write { had, since: (now, takes), waits: 1 + u32::from(on_disk) };
                cx.arm(Timer::Step(id), Span::exactly(takes));
                if on_disk {
                    cx.work(Timer::Disk(id), Work::disk(bytes));
                }
            }
            Stage::Write { had, since, waits } if waits > 1 => {
                running.stage = Stage::Write { had, since, waits: waits - 1 };
            }
            Stage::Write { had, .. } => {
                if let Some(held) = self.jobs.get_mut(&attempt.job) {
                    held.moved[2] += job.result(attempt.task);
                }
                self.create(cx, id, had);
            }
            // The disk has written some of what was fetched; or an answer is still to come.
            stage => running.stage = stage,
        }
    }

    /// Makes the file for an output, if anybody wants one.
    fn create(&mut self, cx: &mut Cx<'_, Node>, id: AttemptId, had: Had) {
        let Some(attempt) = self.running.get(&id).map(|it| it.attempt) else { return };
        let path = self.running.get(&id).and_then(|it| self.draft(&it.attempt, &it.job));
        let Some((path, running)) = path.zip(self.running.get_mut(&id)) else {
            return self.end(cx, attempt, None, had);
        };
        running.stage = Stage::Create(had);
        self.ask(cx, OpId(id), gfs::Call::Names(Verb::Create { path }));
    }

    /// Where an attempt writes its output.
    fn draft(&self, attempt: &Attempt, job: &Job) -> Option<Arc<str>> {
        match self.config.breaks(Mutant::FinalName) {
            true => job.path(attempt.task),
            false => job.draft(attempt.task, attempt.id),
        }
    }

    /// The functions run.
    fn compute(&mut self, cx: &mut Cx<'_, Node>, id: AttemptId) {
        let Some(running) = self.running.get_mut(&id) else { return };
        let (attempt, job) = (running.attempt, &running.job);
        let records = job.split(attempt.task).records;
        let delay = job.delay(attempt.task, job.maps(), attempt.number);
        running.stage = Stage::Compute;
        let takes = self.config.costs.record.saturating_mul(records).saturating_add(delay);
        cx.arm(Timer::Step(id), Span::exactly(takes));
    }

    /// The file system has answered.
    pub(super) fn on_answer(&mut self, cx: &mut Cx<'_, Node>, op: OpId, reply: gfs::Reply) {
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
            // A shadow that lags may not know the file yet. Only the master lists names, and after its response the
            // client accepts no older state.
            (Stage::Read, _) if refused == Some(Reason::Missing) && has_shadows && !running.has_confirmed => {
                running.has_confirmed = true;
                let Some(path) = job.split(attempt.task).path else { return };
                self.ask(cx, OpId(id), gfs::Call::Names(Verb::List { path }));
            }
            (Stage::Launch, _) if running.has_confirmed => self.go_on(cx, id), // reads again
            (Stage::Create(had), _) if refused.is_none_or(|it| it == Reason::Exists) => {
                let data = job.content(attempt.task, had.as_ref().map(|it| &***it));
                running.stage = Stage::Store(had);
                let Some(path) = self.draft(&attempt, &job) else { return };
                self.ask(cx, OpId(id), gfs::Call::Write { path, offset: 0, data });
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
        all.into_iter().for_each(|it| self.hear_and_fetch(cx, it));
    }

    /// Tells a reduce task what has become of map tasks, and then fetches.
    fn hear_and_fetch(&mut self, cx: &mut Cx<'_, Node>, id: AttemptId) {
        if let Some(Running { attempt, stage: Stage::Fetch(shuffle), .. }) = self.running.get_mut(&id)
            && let Some(held) = self.jobs.get(&attempt.job)
        {
            shuffle.hear(&held.news);
        }
        self.fetch(cx, id);
    }

    /// Asks for pieces that a reduce task lacks; if there are none, it goes on.
    fn fetch(&mut self, cx: &mut Cx<'_, Node>, id: AttemptId) {
        let now = cx.now();
        let Some(Running { attempt, stage, job, .. }) = self.running.get_mut(&id) else { return };
        let Stage::Fetch(shuffle) = stage else { return };
        while let Some((machine, from)) = shuffle.next(now) {
            let (job, partition) = (attempt.job, attempt.task);
            cx.send_at_once(self.config.node(machine), Msg::Fetch { reduce: id, job, partition, from });
        }
        if shuffle.is_complete() {
            let had = (job.exact || !shuffle.has_each_once()).then(|| Arc::new(shuffle.pieces()));
            let bytes = shuffle.bytes;
            *stage = Stage::Spill(had);
            if let Some(held) = self.jobs.get_mut(&attempt.job) {
                held.moved[1] += bytes;
            }
            cx.work(Timer::Step(id), Work::disk(bytes % SPILL));
        }
    }
}

impl Running {
    /// How many map tasks its job has.
    pub fn maps(&self) -> u32 {
        self.job.maps()
    }

    /// How much of a thousand is done, as far as anybody can tell.
    fn progress(&self, now: Reading) -> u32 {
        match &self.stage {
            Stage::Launch | Stage::Read => 0,
            Stage::Compute => 333,
            Stage::Keep => 667,
            Stage::Fetch(shuffle) => shuffle.progress() / 3,
            Stage::Spill(_) | Stage::Sort(_) => 333,
            Stage::Write { since: (since, takes), .. } => {
                667 + (now.abs_diff(*since).min(*takes) * 333).checked_div(*takes).unwrap_or(333) as u32
            }
            Stage::Create(_) | Stage::Store(_) => 999,
        }
    }

    /// How many bytes it has fetched, while it does.
    fn fetched(&self) -> u64 {
        if let Stage::Fetch(shuffle) = &self.stage { shuffle.bytes } else { 0 }
    }

    /// How many bytes of its output it has written, while it does.
    fn written(&self, now: Reading) -> u64 {
        let Stage::Write { since: (since, takes), .. } = self.stage else { return 0 };
        let (bytes, past) = (u128::from(self.job.result(self.attempt.task)), now.abs_diff(since).min(takes));
        (bytes * u128::from(past)).checked_div(u128::from(takes)).unwrap_or(0) as u64
    }
}

/// How long so many bytes take.
fn time_for(bytes: u64, speed: Option<u64>) -> Time {
    let nanos = |speed| u128::from(bytes) * 1_000_000_000 / u128::from(speed);
    speed.filter(|it| *it > 0).map_or(0, |it: u64| Time::try_from(nanos(it)).unwrap_or(Time::MAX))
}

/// How many bytes came from whom: each chunk from the one who is named for it.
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
