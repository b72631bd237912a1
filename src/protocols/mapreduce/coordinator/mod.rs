//! The coordinator: tracks which tasks are idle, running or done, and where their output is.
//!
//! Machines report in heartbeats, and each response repeats all instructions for that machine. So a lost
//! message delays work by one heartbeat. A machine that misses too many heartbeats is declared failed. If it
//! comes back it gets a new era (a fencing token), which invalidates its earlier attempts and map outputs.
mod assign;
mod files;
mod job_state;
mod replies;

use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, OpId, Reading, SortedMap, Span, Status};
use files::FileOp;
pub use job_state::{JobState, LiveAttempt, Phase, Task, WinningAttempt};

use super::config::{Config, Mutant};
use super::hashed::Submitted;
use super::job::Job;
use super::message::{
    AttemptId, AttemptStatus, Ended, Failure, Kind, Msg, Open, Reply, Report, Tasks, Timer, Write,
};
use super::{Node, submission, with_client};
use crate::gfs::{self, Reason};

/// The bits of an attempt or file operation ID from this position up hold the coordinator's incarnation.
const INCARNATION_SHIFT: u32 = 40;
/// A machine is declared failed once it has missed more than this many heartbeats.
const MAX_MISSED_BEATS: u32 = 5;

/// The coordinator. All fields except the configurations are volatile; jobs and checkpoints are on disk.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Coordinator {
    /// The static configuration.
    pub config: Arc<Config>,
    /// The rack of each machine.
    pub racks: Vec<u32>,
    /// The embedded GFS client.
    pub client: gfs::Node,
    /// The state of jobs and machines, which a checkpoint saves.
    #[serde(default)]
    pub state: Saved,
    /// The pending file operations, by operation ID.
    #[serde(default)]
    asked: SortedMap<u64, FileOp>,
    /// Index of the GFS master to which lookups are sent, modulo the number of masters.
    #[serde(default)]
    master: usize,
    /// The last ID given to an attempt or a file operation.
    #[serde(default)]
    last: u64,
}

/// The state that the coordinator saves in a checkpoint.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Saved {
    /// The active jobs, by number. On disk, also the ended jobs whose replies may not have left.
    pub jobs: SortedMap<u32, JobState>,
    /// The ended jobs, by number. The value is `None` for a failed job.
    pub over: SortedMap<u32, Option<Submitted>>,
    /// The state of each machine, by index.
    pub machines: Vec<MachineInfo>,
}

/// The coordinator's record of one machine.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct MachineInfo {
    /// Whether the machine is considered to be up.
    pub up: bool,
    /// The machine's era, a fencing token: the number of times that it has joined or rejoined.
    pub era: u32,
    /// Sequence number of the machine's last report.
    number: u64,
    /// Number of heartbeat intervals since the machine's last report.
    silent: u32,
    /// The attempts assigned to the machine, each with its job.
    tasks: SortedMap<AttemptId, u32>,
}

impl Coordinator {
    /// Creates a coordinator that has not started yet.
    pub fn new(config: Arc<Config>, racks: Vec<u32>, client: gfs::Node) -> Self {
        let (state, asked) = Default::default();
        Self { config, racks, client, state, asked, master: 0, last: 0 }
    }

    pub(super) fn on_start(&mut self, cx: &mut Cx<'_, Node>) {
        self.last = u64::from(cx.boots()) << INCARNATION_SHIFT; // above all IDs of earlier incarnations
        cx.arm(Timer::Beat, Span::exactly(self.config.beat));
        if let Some(every) = self.config.checkpoint {
            self.state = cx.disk().saved.as_ref().map(|it| (**it).clone()).unwrap_or_default();
            for (number, mut job_state) in std::mem::take(&mut self.state.jobs) {
                if let Some(open) = cx.disk().open.get(&number) {
                    if open.failed.is_some() {
                        continue;
                    }
                    job_state.resumed = true;
                    job_state.restore_winners(&open.won);
                    self.state.jobs.insert(number, job_state);
                } else {
                    self.state.over.insert(number, Some(job_state.job)); // the job ended after the checkpoint
                }
            }
            cx.arm(Timer::Checkpoint, Span::exactly(every));
        }
        self.state.machines.resize_with(self.config.count as usize, MachineInfo::default);
        self.serve_submitters(cx);
        let open = cx.disk().open.clone();
        let known: Vec<u32> = self.state.jobs.keys().copied().collect();
        let is_resumable = |it: &Open| it.failed.is_none() && self.config.checkpoint.is_some();
        let (open, lost): (Vec<_>, Vec<_>) = open.into_values().partition(is_resumable);
        lost.into_iter().for_each(|it| self.clean_up_after_crash(cx, it));
        known.into_iter().for_each(|it| self.resume(cx, it));
        for open in open {
            let number = open.op.0 as u32;
            if !self.state.jobs.contains_key(&number) && !self.state.over.contains_key(&number) {
                self.begin(cx, open, true);
            }
        }
    }

    /// Persists a submitted job, and starts it.
    pub(super) fn submit(&mut self, cx: &mut Cx<'_, Node>, op: OpId, job: Arc<Job>) {
        let open = Open { op, job: job.into(), won: SortedMap::new(), failed: None };
        cx.park(op);
        cx.write(Write::Open(op.0 as u32, Some(open.clone())));
        self.begin(cx, open, false);
    }

    pub(super) fn on_message(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, msg: Msg) {
        match msg {
            Msg::Report(report) => self.on_report(cx, from, &report),
            Msg::Files(gfs::Msg::Located(located)) if located.tag.lane == files::LOOKUP_LANE => {
                self.on_located(cx, &located);
            }
            Msg::Files(msg) => {
                use distlab_sim::Protocol as _;
                let replies = with_client(&mut self.client, cx, |it, cx| it.on_message(cx, from, msg));
                replies.into_iter().for_each(|(op, reply)| self.on_files_reply(cx, op, &reply));
            }
            _ => cx.note("message for another role", 0),
        }
    }

    pub(super) fn on_timer(&mut self, cx: &mut Cx<'_, Node>, timer: Timer) {
        match timer {
            Timer::Beat => {
                cx.arm(Timer::Beat, Span::exactly(self.config.beat));
                for machine in 0..self.state.machines.len() {
                    let seen = &mut self.state.machines[machine];
                    seen.silent = seen.silent.saturating_add(1);
                    if seen.up && seen.silent > MAX_MISSED_BEATS {
                        cx.note("given up", u64::from(self.config.node(machine).0));
                        self.fail_machine(cx, machine);
                    }
                }
            }
            Timer::Places(job) => self.locate_input(&mut cx.serving([submission(job)], "retry"), job),
            Timer::Checkpoint => {
                if let Some(every) = self.config.checkpoint {
                    cx.arm(Timer::Checkpoint, Span::exactly(every));
                }
                if !self.state.jobs.is_empty() {
                    let saved = self.checkpoint(cx);
                    cx.write(Write::Save(Some(Arc::new(saved))));
                }
            }
            Timer::Files(timer) => {
                use distlab_sim::Protocol as _;
                let replies = with_client(&mut self.client, cx, |client, cx| client.on_timer(cx, timer));
                replies.into_iter().for_each(|(op, reply)| self.on_files_reply(cx, op, &reply));
            }
            Timer::Step(_) | Timer::Disk(_) => {}
        }
    }

    pub(super) fn status(&self) -> Status {
        let jobs = self.state.jobs.values();
        let left = |kind: Kind| jobs.clone().map(|it| i64::from(it.left(kind))).sum::<i64>();
        vec![
            ("role", "coordinator".into()),
            ("jobs", (self.state.jobs.len() as i64).into()),
            ("maps left", left(Kind::Map).into()),
            ("reduces left", left(Kind::Reduce).into()),
        ]
    }

    /// Handles a machine's report, and responds with instructions.
    fn on_report(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, report: &Report) {
        let Some(machine) = self.config.machine(from) else { return };
        let now = cx.now();
        let seen = &mut self.state.machines[machine];
        if report.number <= seen.number {
            return; // outdated or duplicated
        }
        let restarted = report.number >> 32 != seen.number >> 32;
        (seen.number, seen.silent) = (report.number, 0);
        if !seen.up && !restarted && self.config.breaks(Mutant::TrustTheDead) {
            for ended in &report.ended {
                let Saved { jobs, machines, .. } = &mut self.state;
                let attempt = ended.attempt;
                if let Some(job_state) = jobs.get_mut(&attempt.job) {
                    job_state.restore_attempt(attempt, machine, now);
                    machines[machine].tasks.insert(attempt.id, attempt.job);
                }
                self.on_ended(cx, machine, ended);
            }
            return;
        }
        // An earlier coordinator may have advanced the era (fencing token) after its last checkpoint.
        let has_newer_era = report.era > seen.era;
        if restarted || has_newer_era || !seen.up {
            if seen.up {
                self.fail_machine(cx, machine);
            }
            let seen = &mut self.state.machines[machine];
            (seen.up, seen.era) = (true, seen.era.max(report.era) + 1);
        }
        let mut tasks = Tasks {
            number: report.number,
            era: self.state.machines[machine].era,
            edition: cx.boots(),
            start: Vec::new(),
            stop: Vec::new(),
            over: Vec::new(),
            told: Vec::new(),
        };
        if report.era == tasks.era {
            report.ended.iter().for_each(|it| self.on_ended(cx, machine, it));
            self.reconcile(machine, report, &mut tasks, now);
        } else {
            // The machine has not adopted its new era (fencing token) yet, so resend all its assignments.
            let seen = &self.state.machines[machine];
            let again = seen.tasks.iter().filter_map(|(id, job)| self.state.jobs.get(job)?.start(*id));
            tasks.start.extend(again);
        }
        self.assign(machine, now, &mut tasks.start);
        self.add_job_updates(machine, report, &mut tasks);
        let reason = if tasks.start.is_empty() { "heartbeat" } else { "queue" };
        let cx = &mut cx.serving(jobs_served(report, &tasks).map(submission), reason);
        match tasks.over.is_empty() {
            true => cx.send_at_once(from, Msg::Tasks(Arc::new(tasks))),
            false => cx.send(from, Msg::Tasks(Arc::new(tasks))), // the end of a job must be durable before the machine discards its output
        }
    }

    /// Reconciles the attempts that a machine reports with those assigned to it: resends missing ones, and
    /// stops unneeded ones.
    fn reconcile(&mut self, machine: usize, report: &Report, tasks: &mut Tasks, now: Reading) {
        let Self { state: Saved { jobs, machines, .. }, racks, .. } = self;
        let (seen, first) = (&mut machines[machine], u64::from(tasks.edition) << INCARNATION_SHIFT);
        for (job, _, moved) in &report.jobs {
            if let Some(job_state) = jobs.get_mut(job) {
                job_state.count_moved(machine, *moved, now);
            }
        }
        let mut running: SortedMap<AttemptId, u32> = report.running.iter().copied().collect();
        seen.tasks.retain(|id, job| {
            let Some(job_state) = jobs.get_mut(job) else { return false };
            let progress = running.get(id).copied();
            match job_state.update_progress(*id, progress) {
                // The attempt may have finished, and been acknowledged by an earlier incarnation of the
                // coordinator.
                Some(true) if progress.is_none() && *id < first && job_state.is_reduce(*id) => {
                    job_state.end(*id, AttemptStatus::Lost, racks, now);
                    false
                }
                Some(true) => {
                    if progress.is_none() {
                        tasks.start.extend(job_state.start(*id)); // the assignment was lost
                    }
                    running.remove(id);
                    true
                }
                // Another attempt has won.
                Some(false) => progress.is_some(),
                None => false,
            }
        });
        tasks.stop.extend(running.keys());
    }

    /// Adds the state of the machine's jobs to a response: winning outputs, map events and ended jobs.
    fn add_job_updates(&self, machine: usize, report: &Report, tasks: &mut Tasks) {
        let valid = report.era == tasks.era;
        for (number, heard, _) in report.jobs.iter().filter(|_| valid) {
            match self.state.jobs.get(number) {
                Some(job_state) => tasks.told.push(job_state.update_for(*number, machine, *heard)),
                None => tasks.over.push(*number),
            }
        }
        for (attempt, _) in &tasks.start {
            let known = tasks.told.iter().any(|it| it.0 == attempt.job);
            if let Some(job_state) = self.state.jobs.get(&attempt.job).filter(|_| !known) {
                tasks.told.push(job_state.update_for(attempt.job, machine, 0));
            }
        }
    }

    /// Handles the end of an attempt.
    fn on_ended(&mut self, cx: &mut Cx<'_, Node>, machine: usize, ended: &Ended) {
        let now = cx.now();
        let Saved { jobs, machines, .. } = &mut self.state;
        let Some(number) = machines[machine].tasks.remove(&ended.attempt.id) else { return };
        let Some(job_state) = jobs.get_mut(&number) else { return };
        let attempt = ended.attempt;
        if !job_state.live.contains_key(&attempt.id) {
            return;
        }
        let cx = &mut cx.serving([submission(number)], "retry");
        match ended.failed {
            // Another attempt has already won.
            _ if job_state.task(attempt.kind, attempt.task).winner.is_some()
                && !self.config.breaks(Mutant::CountAgain) =>
            {
                job_state.end(attempt.id, AttemptStatus::Beaten, &self.racks, now);
            }
            Some(failure) => {
                job_state.end(attempt.id, AttemptStatus::Failed, &self.racks, now);
                // A transient failure only causes a retry, which writes its own temporary file.
                match (failure, attempt.kind) {
                    (Failure::Files(Reason::Unavailable) | Failure::Function, _)
                    | (Failure::Files(Reason::Missing), Kind::Reduce) => {}
                    // An earlier incarnation deleted the directory for temporary files, and crashed before it
                    // recorded the end of the job.
                    (Failure::Files(Reason::NoParent), Kind::Reduce) => self.make_drafts(cx, number),
                    _ => self.fail(cx, number, failure),
                }
            }
            None => {
                let era = machines[machine].era;
                job_state.win(ended, era, &self.config, &self.racks, now);
                if attempt.kind == Kind::Reduce && self.config.checkpoint.is_some() {
                    cx.write(Write::Won(number, attempt.task, job_state.decided(attempt.task)));
                }
                match attempt.kind {
                    Kind::Map if self.config.breaks(Mutant::TellAll) => self.notify_all(cx),
                    Kind::Map => {}
                    Kind::Reduce => self.publish(cx, number, attempt.task),
                }
            }
        }
    }

    /// Sends an empty notification to every machine. Used only by [`Mutant::TellAll`].
    fn notify_all(&self, cx: &mut Cx<'_, Node>) {
        for (machine, seen) in self.state.machines.iter().enumerate() {
            let (number, era, edition) = (seen.number, seen.era, cx.boots());
            let tasks =
                Tasks { number, era, edition, start: vec![], stop: vec![], over: vec![], told: vec![] };
            cx.send_at_once(self.config.node(machine), Msg::Tasks(Arc::new(tasks)));
        }
    }

    /// Marks a machine as failed, and reschedules its running attempts and completed map tasks.
    fn fail_machine(&mut self, cx: &mut Cx<'_, Node>, machine: usize) {
        let (now, Saved { jobs, machines, .. }) = (cx.now(), &mut self.state);
        let seen = &mut machines[machine];
        // The jobs that lose work have waited for this detection, and from now on wait for a slot.
        let with_outputs = jobs.iter().filter(|(_, job_state)| !job_state.kept[machine].maps().is_empty());
        let affected = with_outputs.map(|(job, _)| job).chain(seen.tasks.values());
        drop(cx.serving(affected.map(|job| submission(*job)), "retry"));
        seen.up = false;
        for (id, job) in std::mem::take(&mut seen.tasks) {
            if let Some(job_state) = jobs.get_mut(&job) {
                job_state.end(id, AttemptStatus::Lost, &self.racks, now);
            }
        }
        for job_state in jobs.values_mut() {
            job_state.on_machine_failed(machine, &self.config, &self.racks);
        }
    }
}

/// Iterates over the jobs for which the response to a report is more than a heartbeat. A job may occur repeatedly.
fn jobs_served(report: &Report, tasks: &Tasks) -> impl Iterator<Item = u32> {
    let acknowledged = report.ended.iter().map(|ended| ended.attempt.job);
    let started = tasks.start.iter().map(|(attempt, _)| attempt.job);
    let with_news = tasks.told.iter().filter(|(.., news)| news.is_some()).map(|(job, ..)| *job);
    acknowledged.chain(started).chain(with_news).chain(tasks.over.iter().copied())
}
