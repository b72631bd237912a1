//! The coordinator's state for one job: its tasks, their attempts, and the locations of map outputs.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Chunked, NodeId, OpId, Reading, SortedMap, SortedSet, Time};

use crate::mapreduce::config::{Config, Mutant};
use crate::mapreduce::hashed::{MapEventLog, StoredOutputs, Submitted};
use crate::mapreduce::job::MapOutputId;
use crate::mapreduce::machine::FetchedOutputs;
use crate::mapreduce::message::{
    Attempt, AttemptId, AttemptStatus, Decided, Ended, Failure, Kind, MapEvent, RATE_INTERVAL, Row, Summary,
};

/// Number of heartbeat intervals after which an attempt is overdue, if no task of its kind has completed.
const PATIENCE_BEATS: u64 = 10;

/// The state of an active job. Arrays of two elements are indexed by [`Kind`]: map, then reduce.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct JobState {
    /// The call that submitted the job.
    pub op: OpId,
    /// The job description.
    pub job: Submitted,
    /// The current phase.
    pub phase: Phase,
    /// Whether the job was recovered after a coordinator crash, so that it may have progressed further than
    /// recorded.
    pub resumed: bool,
    /// Whether the job has created its output directory.
    #[serde(default)]
    pub(super) has_folder: bool,
    /// Whether the job has ended. Such a state exists only on disk, so that its reply survives a crash.
    #[serde(default)]
    pub(super) has_ended: bool,
    /// The cause of failure, if the job has failed.
    #[serde(default)]
    pub failed: Option<Failure>,
    /// Start time on the coordinator's clock.
    began: Reading,
    /// The time at which each machine joins the job. Empty if all take part from the start.
    pub ready: Vec<Reading>,
    /// The map tasks.
    pub maps: Vec<Task>,
    /// The reduce tasks.
    pub reduces: Vec<Task>,
    /// The tasks of each kind that wait to be assigned.
    pub idle: [SortedSet<u32>; 2],
    /// Number of completed tasks of each kind.
    done: [u32; 2],
    /// For each map task, the machines that store its input.
    places: Vec<Vec<u32>>,
    /// For each machine, the map tasks whose input it stores. Entries may no longer be idle.
    near: Vec<Vec<u32>>,
    /// For each rack, the map tasks whose input it stores. Entries may no longer be idle.
    in_racks: SortedMap<u32, Vec<u32>>,
    /// The map tasks whose input location is unknown, and the number of lookup rounds so far.
    pub(super) unplaced: (SortedSet<u32>, u32),
    /// The running attempts.
    pub live: SortedMap<AttemptId, LiveAttempt>,
    /// For each kind, a cached flag: `true` if no unfinished task has exactly one running attempt, so that
    /// there is no candidate for a backup task.
    #[serde(default)]
    pub(super) covered: [bool; 2],
    /// For each machine, the outputs of winning (first-to-finish) map attempts that it stores.
    pub kept: Vec<Arc<StoredOutputs>>,
    /// The log of map events.
    pub news: MapEventLog,
    /// For each kind, the total duration and the number of winning attempts.
    took: [(u64, u64); 2],
    /// The time from the start of the job until its map tasks were last all complete.
    #[serde(default)]
    map_phase: Time,
    /// The total [working time](Self::working_time) and the number of winning reduce attempts.
    #[serde(default)]
    reduced: (u64, u64),
    /// For each machine and kind, the total duration and the number of attempts, including estimates for
    /// attempts that lost to a faster one.
    pace: Vec<[(u64, u64); 2]>,
    /// The record of every attempt.
    rows: Chunked<Row>,
    /// Input bytes read from the same machine, from the same rack, and from other racks.
    read: [u64; 3],
    /// Bytes read, fetched and written in each interval, and the totals that each machine reported last.
    moved: (Vec<[u64; 3]>, Vec<[u64; 3]>),
}

/// The phase of a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Phase {
    /// Waiting for the job on which it depends.
    Waits,
    /// Creating the output directory, and looking up the input locations.
    Prepares,
    /// Running tasks.
    Works,
    /// Deleting leftover temporary files, after success or failure.
    Cleans,
    /// Deleting the output of a failed job.
    Undoes,
}

/// The state of one task.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Task {
    /// The attempt that finished first, or `None` if the task is not done.
    pub winner: Option<WinningAttempt>,
    /// Number of attempts started.
    attempts: u32,
    /// Number of times that the task's counters were added to the job's.
    pub counted: u32,
    /// Number of the attempt whose counters were added to the job's.
    counter: u32,
    /// The running attempts.
    live: Vec<AttemptId>,
    /// Whether the output of a reduce task has been renamed to its final path.
    pub published: bool,
}

/// The attempt of a task that finished first, and whose output is used.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct WinningAttempt {
    /// The ID of the attempt.
    pub id: AttemptId,
    /// Number of the attempt among those of its task, from 1.
    pub number: u32,
    /// Index of its record in `JobState::rows`.
    row: u32,
    /// Index of its machine.
    pub machine: u32,
    /// The map outputs from which a reduce task fetched.
    #[serde(default)]
    from: FetchedOutputs,
}

/// The coordinator's record of a running attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct LiveAttempt {
    /// The identity of the attempt.
    pub attempt: Attempt,
    /// Index of its record in `JobState::rows`.
    row: u32,
    /// Index of its machine.
    pub machine: u32,
    /// Start time on the coordinator's clock.
    pub since: Reading,
    /// The last reported progress, in thousandths.
    progress: u32,
    /// Whether it is a backup of a running attempt.
    pub backup: bool,
}

impl Task {
    /// Returns `true` if the task is not done, and has exactly one running attempt.
    pub fn is_alone(&self) -> bool {
        self.winner.is_none() && self.live.len() == 1
    }
}

impl LiveAttempt {
    /// Returns the time for which the attempt has been running.
    pub fn age(&self, now: Reading) -> Time {
        now.abs_diff(self.since)
    }

    /// Estimates the total duration of the attempt from its progress, which is taken to be at least 10 %.
    pub fn estimated_duration(&self, now: Reading) -> Time {
        self.extrapolate(100, now)
    }

    /// Estimates the total duration of an attempt that lost to a faster one. Its progress is taken to be at
    /// least a third, because it may have been near the end of its first stage.
    fn would_have_taken(&self, now: Reading) -> Time {
        self.extrapolate(333, now)
    }

    fn extrapolate(&self, progress: u32, now: Reading) -> Time {
        self.age(now).saturating_mul(1_000) / u64::from(self.progress.max(progress))
    }
}

impl JobState {
    pub(super) fn new(config: &Config, op: OpId, job: Submitted, resumed: bool, now: Reading) -> Self {
        let (maps, reduces, machines) = (job.maps(), job.reduces, config.count as usize);
        Self {
            op,
            phase: Phase::Waits,
            resumed,
            has_ended: false,
            has_folder: false,
            failed: None,
            began: now,
            ready: Vec::new(),
            maps: vec![Task::default(); maps as usize],
            reduces: vec![Task::default(); reduces as usize],
            idle: [(0..maps).collect(), (0..reduces).collect()],
            done: [0; 2],
            places: vec![Vec::new(); maps as usize],
            near: vec![Vec::new(); machines],
            in_racks: SortedMap::new(),
            unplaced: (SortedSet::new(), 0),
            live: SortedMap::new(),
            covered: [false; 2],
            kept: vec![Arc::default(); machines],
            news: MapEventLog::default(),
            took: [(0, 0); 2],
            map_phase: 0,
            reduced: (0, 0),
            pace: vec![[(0, 0); 2]; machines],
            rows: Chunked::default(),
            read: [0; 3],
            moved: (Vec::new(), vec![[0; 3]; machines]),
            job,
        }
    }

    /// Returns the state of a task.
    pub fn task(&self, kind: Kind, task: u32) -> &Task {
        match kind {
            Kind::Map => &self.maps[task as usize],
            Kind::Reduce => &self.reduces[task as usize],
        }
    }

    pub(super) fn task_mut(&mut self, kind: Kind, task: u32) -> &mut Task {
        match kind {
            Kind::Map => &mut self.maps[task as usize],
            Kind::Reduce => &mut self.reduces[task as usize],
        }
    }

    /// Returns the number of tasks of a kind.
    pub fn count(&self, kind: Kind) -> u32 {
        let all = if kind == Kind::Map { self.maps.len() } else { self.reduces.len() };
        all as u32
    }

    /// Returns the number of tasks of a kind that are not done.
    pub fn left(&self, kind: Kind) -> u32 {
        self.count(kind).saturating_sub(self.done[kind as usize])
    }

    /// Returns `true` if reduce tasks may start, because a map task has completed or there are none.
    pub(super) fn has_pieces(&self) -> bool {
        self.done[0] > 0 || self.maps.is_empty()
    }

    /// Records the machines that store the input of a map task.
    pub(super) fn set_input_locations(&mut self, task: u32, machines: Vec<u32>, racks: &[u32]) {
        for machine in &machines {
            self.near[*machine as usize].push(task);
            self.in_racks.entry(racks[*machine as usize]).or_default().push(task);
        }
        self.places[task as usize] = machines;
    }

    /// Takes an idle map task for a machine, preferring local input and then input in the same rack.
    pub(super) fn next_map(&mut self, machine: usize, rack: u32) -> Option<u32> {
        let Self { idle: [idle, _], near, in_racks, .. } = self;
        let mut pop = |list: Option<&mut Vec<u32>>| {
            let list = list?;
            while let Some(task) = list.pop() {
                if idle.remove(&task) {
                    return Some(task);
                }
            }
            None
        };
        let found = pop(near.get_mut(machine)).or_else(|| pop(in_racks.get_mut(&rack)));
        found.or_else(|| idle.pop_first())
    }

    /// Returns a task to the idle set.
    fn set_idle(&mut self, kind: Kind, task: u32, racks: &[u32]) {
        self.idle[kind as usize].insert(task);
        if kind == Kind::Map {
            let machines = std::mem::take(&mut self.places[task as usize]);
            self.set_input_locations(task, machines, racks);
        }
    }

    /// Records the start of a new attempt.
    pub(super) fn begin(
        &mut self,
        id: AttemptId,
        (number, kind, task): (u32, Kind, u32),
        (machine, node): (usize, NodeId),
        now: Reading,
    ) -> Attempt {
        let row = self.rows.len() as u32;
        self.covered[kind as usize] = false;
        let known = self.task_mut(kind, task);
        known.attempts += 1;
        known.live.push(id);
        let backup = known.live.len() > 1;
        let attempt = Attempt { id, job: number, kind, task, number: known.attempts };
        let machine = machine as u32;
        self.live.insert(id, LiveAttempt { attempt, row, machine, since: now, progress: 0, backup });
        let how = AttemptStatus::Running;
        self.rows.push(Row {
            kind,
            task,
            number: attempt.number,
            node,
            started: now,
            ended: None,
            how,
            backup,
        });
        attempt
    }

    /// Restores an invalidated attempt. Used only by [`Mutant::TrustTheDead`].
    pub(super) fn restore_attempt(&mut self, attempt: Attempt, machine: usize, now: Reading) {
        let (row, machine) = (self.rows.len() as u32, machine as u32);
        let live = LiveAttempt { attempt, row, machine, since: now, progress: 0, backup: false };
        self.live.insert(attempt.id, live);
    }

    /// Returns the instruction that starts an attempt on its machine.
    pub(super) fn start(&self, id: AttemptId) -> Option<(Attempt, Submitted)> {
        Some((self.live.get(&id)?.attempt, self.job.clone()))
    }

    /// Records the reported progress of an attempt. Returns whether the attempt is still needed, or `None` if
    /// it is unknown.
    pub(super) fn update_progress(&mut self, id: AttemptId, progress: Option<u32>) -> Option<bool> {
        let live = self.live.get_mut(&id)?;
        live.progress = progress.unwrap_or(live.progress);
        let Attempt { kind, task, .. } = live.attempt;
        let needed = self.task(kind, task).winner.is_none();
        if !needed && progress.is_none() {
            self.remove_attempt(id);
        }
        Some(needed)
    }

    /// Returns `true` if `id` is a running attempt of a reduce task.
    pub(super) fn is_reduce(&self, id: AttemptId) -> bool {
        self.live.get(&id).is_some_and(|it| it.attempt.kind == Kind::Reduce)
    }

    fn remove_attempt(&mut self, id: AttemptId) -> Option<LiveAttempt> {
        let live = self.live.remove(&id)?;
        let Attempt { kind, task, .. } = live.attempt;
        self.covered[kind as usize] = false;
        self.task_mut(kind, task).live.retain(|it| *it != id);
        Some(live)
    }

    fn record_end(&mut self, row: u32, how: AttemptStatus, now: Reading) {
        if let Some(row) = self.rows.get_mut(row as usize).filter(|it| it.how == AttemptStatus::Running) {
            (row.how, row.ended) = (how, Some(now));
        }
    }

    /// Ends an attempt that has not won. Its task becomes idle if it has no winner and no other attempt.
    pub(super) fn end(&mut self, id: AttemptId, how: AttemptStatus, racks: &[u32], now: Reading) {
        let Some(live) = self.remove_attempt(id) else { return };
        self.record_end(live.row, how, now);
        let Attempt { kind, task, .. } = live.attempt;
        let known = self.task(kind, task);
        if known.winner.is_none() && known.live.is_empty() {
            self.set_idle(kind, task, racks);
        }
    }

    /// Records the first attempt of a task to finish as its winner.
    pub(super) fn win(&mut self, ended: &Ended, era: u32, config: &Config, racks: &[u32], now: Reading) {
        let Some(live) = self.remove_attempt(ended.attempt.id) else { return };
        let LiveAttempt { attempt: Attempt { id, kind, task, number, .. }, row, machine, .. } = live;
        self.record_end(row, AttemptStatus::Done, now);
        let known = self.task_mut(kind, task);
        known.winner = Some(WinningAttempt { id, number, row, machine, from: ended.from.clone() });
        known.counter = number;
        if known.counted == 0 || config.breaks(Mutant::CountAgain) {
            known.counted += 1; // counters are added once, even if the task is re-executed
        }
        let beaten: Vec<AttemptId> = known.live.clone();
        let slower: Vec<LiveAttempt> = beaten.iter().filter_map(|it| self.live.get(it)).copied().collect();
        let add =
            |(sum, count): &mut (u64, u64), time| (*sum, *count) = (sum.saturating_add(time), *count + 1);
        for it in slower {
            self.record_end(it.row, AttemptStatus::Beaten, now);
            // A slow machine may never finish first, so its overtaken attempts must count toward its speed.
            add(&mut self.pace[it.machine as usize][kind as usize], it.would_have_taken(now));
        }
        add(&mut self.pace[machine as usize][kind as usize], live.age(now));
        add(&mut self.took[kind as usize], live.age(now));
        if kind == Kind::Reduce {
            let time = self.working_time(&live, now);
            return add(&mut self.reduced, time);
        }
        self.done[0] += 1;
        let own = racks[machine as usize];
        for (node, bytes) in &ended.read {
            let from = config.machine(*node);
            let distance = match from {
                Some(it) if it == machine as usize => 0,
                Some(it) if racks[it] == own => 1,
                _ => 2,
            };
            self.read[distance] += bytes;
        }
        let kept = Arc::make_mut(&mut self.kept[machine as usize]);
        kept.push(era, MapOutputId { task, attempt: number });
        self.news.push(MapEvent::Made { machine, era });
        if self.left(Kind::Map) == 0 {
            self.news.push(MapEvent::All);
            self.map_phase = now.abs_diff(self.began);
        }
    }

    /// Returns the record of a reduce task's winner that is persisted for crash recovery.
    pub(super) fn decided(&self, reduce: u32) -> Option<Arc<Decided>> {
        let won = self.reduces[reduce as usize].winner.clone()?;
        let row = *self.rows.get(won.row as usize)?;
        Some(Arc::new(Decided { won, row }))
    }

    /// Restores the persisted winners of reduce tasks, whose output may already be published. A winner has
    /// fetched from every map task, so all map counters count as added too.
    pub(super) fn restore_winners(&mut self, all: &SortedMap<u32, Arc<Decided>>) {
        for (reduce, decided) in all {
            let Decided { won, row } = &**decided;
            let known = &mut self.reduces[*reduce as usize];
            if known.winner.as_ref().is_some_and(|it| it.id == won.id) {
                continue;
            }
            known.attempts = known.attempts.max(won.number);
            (known.counted, known.counter, known.published) = (1, won.number, false);
            self.idle[1].remove(reduce);
            let place = match self.remove_attempt(won.id) {
                Some(live) => live.row,
                None => {
                    self.rows.push(*row);
                    self.rows.len() as u32 - 1
                }
            };
            if let Some(own) = self.rows.get_mut(place as usize) {
                *own = *row;
            }
            self.reduces[*reduce as usize].winner = Some(WinningAttempt { row: place, ..won.clone() });
            for (map, task) in (0..).zip(&mut self.maps).filter(|it| it.1.counted == 0) {
                let made = won.from.iter().flat_map(|it| it.iter()).find(|it| it.task == map);
                (task.counted, task.counter) = (1, made.map_or(1, |it| it.attempt));
            }
        }
    }

    /// Marks a reduce task as complete, with its output published. Returns `true` if all reduce tasks are
    /// complete.
    pub(super) fn mark_published(&mut self, reduce: u32) -> bool {
        let task = &mut self.reduces[reduce as usize];
        if !std::mem::replace(&mut task.published, true) {
            self.done[1] += 1;
        }
        self.left(Kind::Reduce) == 0
    }

    /// Marks the job as failed, and drops its running attempts.
    pub(super) fn mark_failed(&mut self, reason: Failure) {
        (self.failed, self.phase) = (Some(reason), Phase::Cleans);
        self.live.clear();
    }

    /// Returns `true` if the job may have published the output of a reduce task.
    pub(super) fn may_have_written(&self, reduce: u32) -> bool {
        self.failed == Some(Failure::Forgotten) || self.reduces[reduce as usize].winner.is_some()
    }

    /// Makes a reduce task idle again, because its temporary file is missing.
    pub(super) fn reset_reduce(&mut self, reduce: u32) {
        let won = self.reduces[reduce as usize].winner.take();
        if let Some(row) = won.and_then(|it| self.rows.get_mut(it.row as usize)) {
            row.how = AttemptStatus::Undone;
        }
        self.covered[1] = false;
        self.idle[1].insert(reduce);
    }

    /// Handles the failure of a machine, whose map outputs are lost.
    pub(super) fn on_machine_failed(&mut self, machine: usize, config: &Config, racks: &[u32]) {
        self.moved.1[machine] = [0; 3];
        self.discard_map_outputs(machine, config, racks);
    }

    /// Reschedules all map tasks whose output was on a machine, unless every reduce task already has a
    /// winner.
    pub(super) fn discard_map_outputs(&mut self, machine: usize, config: &Config, racks: &[u32]) {
        let needed = self.reduces.iter().any(|it| it.winner.is_none());
        if !needed || self.kept[machine].maps().is_empty() || config.breaks(Mutant::KeepFinished) {
            return;
        }
        self.covered[0] = false;
        let lost = std::mem::take(&mut self.kept[machine]);
        for made in lost.maps() {
            let task = &mut self.maps[made.task as usize];
            let Some(won) = task.winner.take() else { continue };
            self.done[0] -= 1;
            if let Some(row) = self.rows.get_mut(won.row as usize) {
                row.how = AttemptStatus::Undone;
            }
            if self.maps[made.task as usize].live.is_empty() {
                self.set_idle(Kind::Map, made.task, racks);
            }
        }
        self.news.push(MapEvent::Lost { machine: machine as u32 });
    }

    /// Returns the update for a machine that has received `seen` map events: its winning outputs, and the
    /// event log if it has changed.
    pub(super) fn update_for(
        &self,
        number: u32,
        machine: usize,
        seen: u32,
    ) -> (u32, Arc<StoredOutputs>, Option<MapEventLog>) {
        let news = (self.news.len() != seen as usize).then(|| self.news.clone());
        (number, self.kept[machine].clone(), news)
    }

    /// Adds the increase in a machine's reported byte counts to the current interval.
    pub(super) fn count_moved(&mut self, machine: usize, moved: [u64; 3], now: Reading) {
        let before = std::mem::replace(&mut self.moved.1[machine], moved);
        if before == moved {
            return;
        }
        let interval = usize::try_from((now - self.began) / RATE_INTERVAL).unwrap_or(0);
        let rates = &mut self.moved.0;
        if rates.len() <= interval {
            rates.resize(interval + 1, [0; 3]);
        }
        for (sum, (new, old)) in rates[interval].iter_mut().zip(moved.into_iter().zip(before)) {
            *sum += new.saturating_sub(old);
        }
    }

    /// Returns the mean duration of the winning attempts of a kind.
    pub(super) fn mean_duration(&self, kind: Kind) -> Option<Time> {
        let (sum, count) = self.took[kind as usize];
        sum.checked_div(count)
    }

    /// Returns the age of an attempt, without the time for which a reduce task has waited for map tasks.
    fn working_time(&self, live: &LiveAttempt, now: Reading) -> Time {
        match live.attempt.kind {
            Kind::Map => live.age(now),
            Kind::Reduce if self.left(Kind::Map) > 0 => 0,
            Kind::Reduce => live.age(now).min(now.abs_diff(self.began).saturating_sub(self.map_phase)),
        }
    }

    /// Returns `true` if a phase waits only for stragglers: each task without a backup has worked for over twice
    /// the mean time of its kind. `machine` is the one that would run a backup.
    pub(super) fn has_only_stragglers(&self, kind: Kind, machine: usize, beat: Time, now: Reading) -> bool {
        let mut running = self.live.values().rev().filter(|live| live.attempt.kind == kind);
        let (sum, count) = if kind == Kind::Map { self.took[0] } else { self.reduced };
        let patience = match sum.checked_div(count) {
            // A machine that has run no task may be slow too, so the others have the first choice.
            Some(mean) if self.pace[machine] == [(0, 0); 2] => {
                mean.saturating_mul(3).saturating_add(beat.saturating_mul(2))
            }
            Some(mean) => mean.saturating_mul(2).saturating_add(beat),
            // All tasks may be long, or all may be on slow machines. A single backup tells which.
            None if running.clone().any(|live| live.backup) => return false,
            None => beat.saturating_mul(PATIENCE_BEATS).saturating_add(self.map_phase.saturating_mul(2)),
        };
        running.all(|live| {
            !self.task(kind, live.attempt.task).is_alone() || self.working_time(live, now) > patience
        })
    }

    /// Returns `true` if a machine's mean task duration, including estimates for its running attempts, is
    /// more than twice the job's.
    pub(super) fn is_slow(&self, machine: usize, tasks: &[AttemptId], now: Reading) -> bool {
        [Kind::Map, Kind::Reduce].into_iter().any(|kind| {
            let live = tasks.iter().filter_map(|id| self.live.get(id)).filter(|it| it.attempt.kind == kind);
            let done = self.pace[machine][kind as usize];
            let (sum, count) =
                live.fold(done, |(sum, count), it| (sum + it.estimated_duration(now), count + 1));
            self.mean_duration(kind)
                .zip(sum.checked_div(count))
                .is_some_and(|(mean_duration, own)| own / 2 > mean_duration)
        })
    }

    /// Returns the results and statistics of the job.
    pub(super) fn summary(&self) -> Summary {
        let tasks = |kind, tasks: &[Task]| -> Vec<(Kind, u32, u32)> {
            let all = (0..).zip(tasks).map(|(task, it)| (kind, task, it.counted));
            all.filter(|it| it.2 != 1).collect()
        };
        let exact = self.job.exact;
        let result = |it: &Task| (it.counter, it.winner.as_ref().and_then(|it| it.from.clone()));
        Summary {
            attempts: self.rows.clone(),
            results: self.reduces.iter().map(result).collect(),
            counted: [tasks(Kind::Map, &self.maps), tasks(Kind::Reduce, &self.reduces)].concat(),
            maps: if exact { self.maps.iter().map(|it| it.counter).collect() } else { Vec::new() },
            read: self.read,
            moved: self.moved.0.clone(),
        }
    }
}
