//! The coordinator: knows which tasks are idle, running or done, and who has what of them.
//!
//! It hears from machines with their heartbeats, and answers each with all that is to be done there: so a lost message costs
//! one heartbeat. Whoever is silent for long is given up, and is in another era when it comes back: whatever it was doing, and
//! what it had made, is void.
mod assign;
mod course;
mod files;

use std::sync::Arc;

pub use course::{Course, Live, Phase, Task, Won};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, OpId, Reading, SortedMap, Span, Status};
use files::Asked;

use super::config::{Config, Mutant};
use super::job::Job;
use super::known::Submitted;
use super::message::{AttemptId, Ended, Failure, How, Kind, Msg, Open, Reply, Report, Tasks, Timer, Write};
use super::{Node, with_client};
use crate::gfs::{self, Reason};

/// The bits of a name that count within a life of the coordinator.
const LIFE: u32 = 40;
/// After so many missing heartbeats a machine is given up.
const SILENT: u32 = 5;

/// The coordinator. All but `config`, `racks` and `client` is volatile; what must last is on its disk.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Coordinator {
    /// How it is set up.
    pub config: Arc<Config>,
    /// The rack of each machine.
    pub racks: Vec<u32>,
    /// What reads and writes files.
    pub client: gfs::Node,
    /// How far it is.
    #[serde(default)]
    pub state: Saved,
    /// What it has asked the file system for.
    #[serde(default)]
    asked: SortedMap<u64, Asked>,
    /// Who answers where files are: its place among the masters.
    #[serde(default)]
    master: usize,
    /// The last name that it has given to anything.
    #[serde(default)]
    last: u64,
}

/// How far the jobs are.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Saved {
    /// Those that are not over.
    pub jobs: SortedMap<u32, Course>,
    /// Those that are; none: they have failed.
    pub over: SortedMap<u32, Option<Submitted>>,
    /// What is known of the machines.
    pub machines: Vec<Seen>,
}

/// What is known of a machine.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Seen {
    /// Whether anybody counts on it.
    pub up: bool,
    /// How often it was given up, and came back.
    pub era: u32,
    /// Its last report.
    number: u64,
    /// How many heartbeats are missing.
    silent: u32,
    /// Attempts that it was given, with their jobs.
    tasks: SortedMap<AttemptId, u32>,
}

impl Coordinator {
    /// A coordinator before its first start.
    pub fn new(config: Arc<Config>, racks: Vec<u32>, client: gfs::Node) -> Self {
        let (state, asked) = Default::default();
        Self { config, racks, client, state, asked, master: 0, last: 0 }
    }

    pub(super) fn on_start(&mut self, cx: &mut Cx<'_, Node>) {
        self.last = u64::from(cx.boots()) << LIFE; // above all names of earlier lives
        cx.arm(Timer::Beat, Span::exactly(self.config.beat));
        let open = cx.disk().open.clone();
        if let Some(every) = self.config.checkpoint {
            self.state = cx.disk().saved.as_ref().map(|it| (**it).clone()).unwrap_or_default();
            for (number, mut course) in std::mem::take(&mut self.state.jobs) {
                if let Some(open) = open.get(&number) {
                    if open.failed.is_some() {
                        continue;
                    }
                    course.resumed = true;
                    course.recall(&open.won);
                    self.state.jobs.insert(number, course);
                } else {
                    self.state.over.insert(number, Some(course.job)); // it has ended since then
                }
            }
            cx.arm(Timer::Checkpoint, Span::exactly(every));
        }
        self.state.machines.resize_with(self.config.count as usize, Seen::default);
        let known: Vec<u32> = self.state.jobs.keys().copied().collect();
        let goes_on = |it: &Open| it.failed.is_none() && self.config.checkpoint.is_some();
        let (open, lost): (Vec<_>, Vec<_>) = open.into_values().partition(goes_on);
        lost.into_iter().for_each(|it| self.undo_again(cx, it));
        known.into_iter().for_each(|it| self.resume(cx, it));
        for open in open {
            let number = open.op.0 as u32;
            if !self.state.jobs.contains_key(&number) && !self.state.over.contains_key(&number) {
                self.begin(cx, open, true);
            }
        }
    }

    /// Somebody wants a job done.
    pub(super) fn submit(&mut self, cx: &mut Cx<'_, Node>, op: OpId, job: Arc<Job>) {
        let open = Open { op, job: job.into(), won: SortedMap::new(), failed: None };
        cx.write(Write::Open(op.0 as u32, Some(open.clone())));
        self.begin(cx, open, false);
    }

    pub(super) fn on_message(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, msg: Msg) {
        match msg {
            Msg::Report(report) => self.on_report(cx, from, &report),
            Msg::Files(gfs::Msg::Located(located)) if located.tag.lane == files::OWN => {
                self.on_located(cx, &located);
            }
            Msg::Files(msg) => {
                use distlab_sim::Protocol as _;
                let answers = with_client(&mut self.client, cx, |it, cx| it.on_message(cx, from, msg));
                answers.into_iter().for_each(|(op, reply)| self.on_answer(cx, op, &reply));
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
                    if seen.up && seen.silent > SILENT {
                        cx.note("given up", u64::from(self.config.node(machine).0));
                        self.lose(machine, cx.now());
                    }
                }
            }
            Timer::Places(job) => self.ask_places(cx, job),
            Timer::Checkpoint => {
                if let Some(every) = self.config.checkpoint {
                    cx.arm(Timer::Checkpoint, Span::exactly(every));
                }
                if !self.state.jobs.is_empty() {
                    cx.write(Write::Save(Some(Arc::new(self.state.clone()))));
                }
            }
            Timer::Files(timer) => {
                use distlab_sim::Protocol as _;
                let answers = with_client(&mut self.client, cx, |client, cx| client.on_timer(cx, timer));
                answers.into_iter().for_each(|(op, reply)| self.on_answer(cx, op, &reply));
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

    /// A machine tells how far it is.
    fn on_report(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, report: &Report) {
        let Some(machine) = self.config.machine(from) else { return };
        let now = cx.now();
        let seen = &mut self.state.machines[machine];
        if report.number <= seen.number {
            return; // it was overtaken, or comes twice
        }
        let restarted = report.number >> 32 != seen.number >> 32;
        (seen.number, seen.silent) = (report.number, 0);
        if !seen.up && !restarted && self.config.breaks(Mutant::TrustTheDead) {
            for ended in &report.ended {
                let Saved { jobs, machines, .. } = &mut self.state;
                let attempt = ended.attempt;
                if let Some(course) = jobs.get_mut(&attempt.job) {
                    course.begin_again(attempt, machine, now);
                    machines[machine].tasks.insert(attempt.id, attempt.job);
                }
                self.on_ended(cx, machine, ended);
            }
            return;
        }
        // An earlier coordinator may have given it up, and has not written that down.
        let voided = report.era > seen.era;
        if restarted || voided || !seen.up {
            if seen.up {
                self.lose(machine, now);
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
            self.compare(machine, report, &mut tasks, now);
        } else {
            // It has not heard yet that it was given up: all that it should be doing it is told again.
            let seen = &self.state.machines[machine];
            let again = seen.tasks.iter().filter_map(|(id, job)| self.state.jobs.get(job)?.start(*id));
            tasks.start.extend(again);
        }
        self.assign(machine, now, &mut tasks.start);
        self.tell(machine, report, &mut tasks);
        match tasks.over.is_empty() {
            true => cx.send_at_once(from, Msg::Tasks(Arc::new(tasks))),
            false => cx.send(from, Msg::Tasks(Arc::new(tasks))), // it forgets what a coordinator must not want again
        }
    }

    /// Compares what a machine is doing with what it should.
    fn compare(&mut self, machine: usize, report: &Report, tasks: &mut Tasks, now: Reading) {
        let Self { state: Saved { jobs, machines, .. }, racks, .. } = self;
        let (seen, first) = (&mut machines[machine], u64::from(tasks.edition) << LIFE);
        for (job, _, moved) in &report.jobs {
            if let Some(course) = jobs.get_mut(job) {
                course.count_moved(machine, *moved, now);
            }
        }
        let mut running: SortedMap<AttemptId, u32> = report.running.iter().copied().collect();
        seen.tasks.retain(|id, job| {
            let Some(course) = jobs.get_mut(job) else { return false };
            let progress = running.get(id).copied();
            match course.hear_of(*id, progress) {
                // Perhaps it was done, and an earlier coordinator has heard so.
                Some(true) if progress.is_none() && *id < first && course.is_reduce(*id) => {
                    course.end(*id, How::Lost, racks, now);
                    false
                }
                Some(true) => {
                    if progress.is_none() {
                        tasks.start.extend(course.start(*id)); // it has not heard, or has forgotten it
                    }
                    running.remove(id);
                    true
                }
                // Another one was faster.
                Some(false) => progress.is_some(),
                None => false,
            }
        });
        tasks.stop.extend(running.keys());
    }

    /// What a machine must know of jobs.
    fn tell(&self, machine: usize, report: &Report, tasks: &mut Tasks) {
        let valid = report.era == tasks.era;
        for (number, heard, _) in report.jobs.iter().filter(|_| valid) {
            match self.state.jobs.get(number) {
                Some(course) => tasks.told.push(course.told(*number, machine, *heard)),
                None => tasks.over.push(*number),
            }
        }
        for (attempt, _) in &tasks.start {
            let known = tasks.told.iter().any(|it| it.0 == attempt.job);
            if let Some(course) = self.state.jobs.get(&attempt.job).filter(|_| !known) {
                tasks.told.push(course.told(attempt.job, machine, 0));
            }
        }
    }

    /// An attempt has ended.
    fn on_ended(&mut self, cx: &mut Cx<'_, Node>, machine: usize, ended: &Ended) {
        let now = cx.now();
        let Saved { jobs, machines, .. } = &mut self.state;
        let Some(number) = machines[machine].tasks.remove(&ended.attempt.id) else { return };
        let Some(course) = jobs.get_mut(&number) else { return };
        let attempt = ended.attempt;
        if !course.live.contains_key(&attempt.id) {
            return;
        }
        match ended.failed {
            // Another one was faster, and counts.
            _ if course.task(attempt.kind, attempt.task).winner.is_some()
                && !self.config.breaks(Mutant::CountAgain) =>
            {
                course.end(attempt.id, How::Beaten, &self.racks, now);
            }
            Some(failure) => {
                course.end(attempt.id, How::Failed, &self.racks, now);
                // Another attempt may be luckier, and has a draft of its own.
                match (failure, attempt.kind) {
                    (Failure::Files(Reason::Unavailable) | Failure::Function, _)
                    | (Failure::Files(Reason::Missing), Kind::Reduce) => {}
                    // A coordinator had ended the job, and then forgot that in a crash.
                    (Failure::Files(Reason::NoParent), Kind::Reduce) => self.make_drafts(cx, number),
                    _ => self.fail(cx, number, failure),
                }
            }
            None => {
                let era = machines[machine].era;
                course.win(ended, era, &self.config, &self.racks, now);
                if attempt.kind == Kind::Reduce && self.config.checkpoint.is_some() {
                    cx.write(Write::Won(number, attempt.task, course.decided(attempt.task)));
                }
                match attempt.kind {
                    Kind::Map if self.config.breaks(Mutant::TellAll) => self.tell_all(cx),
                    Kind::Map => {}
                    Kind::Reduce => self.publish(cx, number, attempt.task),
                }
            }
        }
    }

    /// Tells every machine at once that there is something new.
    fn tell_all(&self, cx: &mut Cx<'_, Node>) {
        for (machine, seen) in self.state.machines.iter().enumerate() {
            let (number, era, edition) = (seen.number, seen.era, cx.boots());
            let tasks =
                Tasks { number, era, edition, start: vec![], stop: vec![], over: vec![], told: vec![] };
            cx.send_at_once(self.config.node(machine), Msg::Tasks(Arc::new(tasks)));
        }
    }

    /// A machine is given up, or has begun anew: what it was doing, and what it had made, others do again.
    fn lose(&mut self, machine: usize, now: Reading) {
        let Saved { jobs, machines, .. } = &mut self.state;
        let seen = &mut machines[machine];
        seen.up = false;
        for (id, job) in std::mem::take(&mut seen.tasks) {
            if let Some(course) = jobs.get_mut(&job) {
                course.end(id, How::Lost, &self.racks, now);
            }
        }
        for course in jobs.values_mut() {
            course.lose(machine, &self.config, &self.racks);
        }
    }
}
