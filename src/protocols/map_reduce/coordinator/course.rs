//! How far a job is: its tasks, attempts, and what machines have of it.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Chunked, NodeId, OpId, Reading, SortedMap, SortedSet, Time};

use crate::map_reduce::config::{Config, Mutant};
use crate::map_reduce::job::Made;
use crate::map_reduce::known::{Chronicle, Kept, Submitted};
use crate::map_reduce::machine::Had;
use crate::map_reduce::message::{
    Attempt, AttemptId, Decided, Ended, Failure, How, Kind, News, RATES, Row, Summary,
};

/// A job that is not over.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Course {
    /// Who wants to know how it ends.
    pub op: OpId,
    /// What there is to do.
    pub job: Submitted,
    /// What it is at.
    pub phase: Phase,
    /// Whether an earlier coordinator may have done more than is known.
    pub resumed: bool,
    /// Whether it has a folder of its own for its output.
    #[serde(default)]
    pub(super) has_folder: bool,
    /// Why it comes to nothing, if it does.
    #[serde(default)]
    pub failed: Option<Failure>,
    /// Since when.
    began: Reading,
    /// From when on each machine takes part; empty: from the beginning.
    pub ready: Vec<Reading>,
    /// Its map tasks.
    pub maps: Vec<Task>,
    /// Its reduce tasks.
    pub reduces: Vec<Task>,
    /// Tasks that nobody does: map tasks, and reduce tasks.
    pub idle: [SortedSet<u32>; 2],
    /// How many are done.
    done: [u32; 2],
    /// Machines that have the input of each map task.
    places: Vec<Vec<u32>>,
    /// Map tasks whose input each machine has; some may not be idle any more.
    near: Vec<Vec<u32>>,
    /// Map tasks by the racks in which their input is, likewise.
    in_racks: SortedMap<u32, Vec<u32>>,
    /// Map tasks of which nobody has said yet where their input is, and how often that was asked.
    pub(super) unplaced: (SortedSet<u32>, u32),
    /// Attempts under way.
    pub live: SortedMap<AttemptId, Live>,
    /// Whether no task has just one attempt under way, as far as anybody has looked: of map tasks, and of reduce tasks.
    #[serde(default)]
    pub(super) covered: [bool; 2],
    /// What each machine keeps.
    pub kept: Vec<Arc<Kept>>,
    /// What has become of map tasks.
    pub news: Chronicle,
    /// How long map tasks took that are done, and how many; and reduce tasks.
    took: [(u64, u64); 2],
    /// The same for each machine.
    pace: Vec<[(u64, u64); 2]>,
    /// Every attempt.
    rows: Chunked<Row>,
    /// How many bytes of input were read on the same machine, in the same rack, and elsewhere.
    read: [u64; 3],
    /// How many bytes were read, fetched and written in each interval; and what each machine has last said.
    moved: (Vec<[u64; 3]>, Vec<[u64; 3]>),
}

/// What a job is at.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Phase {
    /// Another job must end first.
    Waits,
    /// It has a folder made, and finds out where its input is.
    Prepares,
    /// Machines do its tasks.
    Works,
    /// All is done, or comes to nothing; drafts that nobody needs are deleted.
    Cleans,
    /// It comes to nothing; its output is deleted.
    Undoes,
}

/// A task.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Task {
    /// The attempt that counts; none: it is not done.
    pub winner: Option<Won>,
    /// How many attempts there have been.
    attempts: u32,
    /// How often what it has counted was added.
    pub counted: u32,
    /// The how-manyth attempt has counted that.
    counter: u32,
    /// Attempts under way.
    live: Vec<AttemptId>,
    /// Whether its output has its name.
    pub published: bool,
}

/// The attempt that counts.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Won {
    /// Which.
    pub id: AttemptId,
    /// The how-manyth.
    pub number: u32,
    /// Its place among all attempts.
    row: u32,
    /// On which machine.
    pub machine: u32,
    /// What a reduce task has had.
    #[serde(default)]
    from: Had,
}

/// An attempt under way.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Live {
    /// Which.
    pub attempt: Attempt,
    /// Its place among all attempts.
    row: u32,
    /// On which machine.
    pub machine: u32,
    /// Since when.
    pub since: Reading,
    /// How much of a thousand is done.
    progress: u32,
    /// Whether it is one more of a task that was running.
    pub backup: bool,
}

impl Task {
    /// Whether just one attempt is under way.
    pub fn is_alone(&self) -> bool {
        self.winner.is_none() && self.live.len() == 1
    }
}

impl Live {
    /// How long it has been running.
    pub fn age(&self, now: Reading) -> Time {
        now.abs_diff(self.since)
    }

    /// How long it will take in all, going by how far it is.
    pub fn takes(&self, now: Reading) -> Time {
        self.at_least(100, now)
    }

    /// How long it would have taken, now that another one was faster. It may have been near the end of the first of three steps.
    fn would_have_taken(&self, now: Reading) -> Time {
        self.at_least(333, now)
    }

    fn at_least(&self, progress: u32, now: Reading) -> Time {
        self.age(now).saturating_mul(1_000) / u64::from(self.progress.max(progress))
    }
}

impl Course {
    pub(super) fn new(config: &Config, op: OpId, job: Submitted, resumed: bool, now: Reading) -> Self {
        let (maps, reduces, machines) = (job.maps(), job.reduces, config.count as usize);
        Self {
            op,
            phase: Phase::Waits,
            resumed,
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
            news: Chronicle::default(),
            took: [(0, 0); 2],
            pace: vec![[(0, 0); 2]; machines],
            rows: Chunked::default(),
            read: [0; 3],
            moved: (Vec::new(), vec![[0; 3]; machines]),
            job,
        }
    }

    /// A task.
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

    /// How many tasks of a kind there are.
    pub fn count(&self, kind: Kind) -> u32 {
        let all = if kind == Kind::Map { self.maps.len() } else { self.reduces.len() };
        all as u32
    }

    /// How many tasks of a kind are not done.
    pub fn left(&self, kind: Kind) -> u32 {
        self.count(kind).saturating_sub(self.done[kind as usize])
    }

    /// Whether reduce tasks may begin: there is something for them.
    pub(super) fn has_pieces(&self) -> bool {
        self.done[0] > 0 || self.maps.is_empty()
    }

    /// Machines have the input of a map task.
    pub(super) fn place(&mut self, task: u32, machines: Vec<u32>, racks: &[u32]) {
        for machine in &machines {
            self.near[*machine as usize].push(task);
            self.in_racks.entry(racks[*machine as usize]).or_default().push(task);
        }
        self.places[task as usize] = machines;
    }

    /// An idle map task for a machine: with input that it has, or its rack, or any.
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

    /// A task is idle again.
    fn set_idle(&mut self, kind: Kind, task: u32, racks: &[u32]) {
        self.idle[kind as usize].insert(task);
        if kind == Kind::Map {
            let machines = std::mem::take(&mut self.places[task as usize]);
            self.place(task, machines, racks);
        }
    }

    /// One more attempt begins.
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
        self.live.insert(id, Live { attempt, row, machine, since: now, progress: 0, backup });
        let how = How::Running;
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

    /// An attempt that was void is under way again: what only whoever breaks a rule believes.
    pub(super) fn begin_again(&mut self, attempt: Attempt, machine: usize, now: Reading) {
        let (row, machine) = (self.rows.len() as u32, machine as u32);
        let live = Live { attempt, row, machine, since: now, progress: 0, backup: false };
        self.live.insert(attempt.id, live);
    }

    /// What a machine needs to begin an attempt.
    pub(super) fn start(&self, id: AttemptId) -> Option<(Attempt, Submitted)> {
        Some((self.live.get(&id)?.attempt, self.job.clone()))
    }

    /// A machine says how far an attempt is. Whether anybody needs it; none: nobody knows of it.
    pub(super) fn hear_of(&mut self, id: AttemptId, progress: Option<u32>) -> Option<bool> {
        let live = self.live.get_mut(&id)?;
        live.progress = progress.unwrap_or(live.progress);
        let Attempt { kind, task, .. } = live.attempt;
        let needed = self.task(kind, task).winner.is_none();
        if !needed && progress.is_none() {
            self.forget(id);
        }
        Some(needed)
    }

    /// Whether an attempt under way is one of a reduce task.
    pub(super) fn is_reduce(&self, id: AttemptId) -> bool {
        self.live.get(&id).is_some_and(|it| it.attempt.kind == Kind::Reduce)
    }

    fn forget(&mut self, id: AttemptId) -> Option<Live> {
        let live = self.live.remove(&id)?;
        let Attempt { kind, task, .. } = live.attempt;
        self.covered[kind as usize] = false;
        self.task_mut(kind, task).live.retain(|it| *it != id);
        Some(live)
    }

    fn note_end(&mut self, row: u32, how: How, now: Reading) {
        if let Some(row) = self.rows.get_mut(row as usize).filter(|it| it.how == How::Running) {
            (row.how, row.ended) = (how, Some(now));
        }
    }

    /// An attempt is over, and has not won. If it was the only one, its task is idle again.
    pub(super) fn end(&mut self, id: AttemptId, how: How, racks: &[u32], now: Reading) {
        let Some(live) = self.forget(id) else { return };
        self.note_end(live.row, how, now);
        let Attempt { kind, task, .. } = live.attempt;
        let known = self.task(kind, task);
        if known.winner.is_none() && known.live.is_empty() {
            self.set_idle(kind, task, racks);
        }
    }

    /// An attempt is the first of its task that has ended: it counts.
    pub(super) fn win(&mut self, ended: &Ended, era: u32, config: &Config, racks: &[u32], now: Reading) {
        let Some(live) = self.forget(ended.attempt.id) else { return };
        let Live { attempt: Attempt { id, kind, task, number, .. }, row, machine, .. } = live;
        self.note_end(row, How::Done, now);
        let known = self.task_mut(kind, task);
        known.winner = Some(Won { id, number, row, machine, from: ended.from.clone() });
        known.counter = number;
        if known.counted == 0 || config.breaks(Mutant::CountAgain) {
            known.counted += 1; // however often it runs
        }
        let beaten: Vec<AttemptId> = known.live.clone();
        let slower: Vec<Live> = beaten.iter().filter_map(|it| self.live.get(it)).copied().collect();
        let add =
            |(sum, count): &mut (u64, u64), time| (*sum, *count) = (sum.saturating_add(time), *count + 1);
        for it in slower {
            self.note_end(it.row, How::Beaten, now);
            // Whoever is slow may never win: it is known by this.
            add(&mut self.pace[it.machine as usize][kind as usize], it.would_have_taken(now));
        }
        add(&mut self.pace[machine as usize][kind as usize], live.age(now));
        add(&mut self.took[kind as usize], live.age(now));
        if kind == Kind::Reduce {
            return;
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
        kept.push(era, Made { task, attempt: number });
        self.news.push(News::Made { machine, era });
        if self.left(Kind::Map) == 0 {
            self.news.push(News::All);
        }
    }

    /// Which attempt of a reduce task counts, as a coordinator must know after a crash.
    pub(super) fn decided(&self, reduce: u32) -> Option<Arc<Decided>> {
        let won = self.reduces[reduce as usize].winner.clone()?;
        let row = *self.rows.get(won.row as usize)?;
        Some(Arc::new(Decided { won, row }))
    }

    /// Knows again which attempts of reduce tasks count: their outputs may have their names. Each has had a piece of every
    /// map task, so what these have counted was added, too.
    pub(super) fn recall(&mut self, all: &SortedMap<u32, Arc<Decided>>) {
        for (reduce, decided) in all {
            let Decided { won, row } = &**decided;
            let known = &mut self.reduces[*reduce as usize];
            if known.winner.as_ref().is_some_and(|it| it.id == won.id) {
                continue;
            }
            known.attempts = known.attempts.max(won.number);
            (known.counted, known.counter, known.published) = (1, won.number, false);
            self.idle[1].remove(reduce);
            let place = match self.forget(won.id) {
                Some(live) => live.row,
                None => {
                    self.rows.push(*row);
                    self.rows.len() as u32 - 1
                }
            };
            if let Some(own) = self.rows.get_mut(place as usize) {
                *own = *row;
            }
            self.reduces[*reduce as usize].winner = Some(Won { row: place, ..won.clone() });
            for (map, task) in (0..).zip(&mut self.maps).filter(|it| it.1.counted == 0) {
                let made = won.from.iter().flat_map(|it| it.iter()).find(|it| it.task == map);
                (task.counted, task.counter) = (1, made.map_or(1, |it| it.attempt));
            }
        }
    }

    /// The output of a reduce task has its name, or needs none. Whether all have.
    pub(super) fn is_published(&mut self, reduce: u32) -> bool {
        let task = &mut self.reduces[reduce as usize];
        if !std::mem::replace(&mut task.published, true) {
            self.done[1] += 1;
        }
        self.left(Kind::Reduce) == 0
    }

    /// It comes to nothing: nobody needs what is under way.
    pub(super) fn give_up(&mut self, reason: Failure) {
        (self.failed, self.phase) = (Some(reason), Phase::Cleans);
        self.live.clear();
    }

    /// Whether it may have written the output of a reduce task.
    pub(super) fn may_have_written(&self, reduce: u32) -> bool {
        self.failed == Some(Failure::Forgotten) || self.reduces[reduce as usize].winner.is_some()
    }

    /// The draft of a reduce task is gone: it is to be done again.
    pub(super) fn is_gone(&mut self, reduce: u32) {
        let won = self.reduces[reduce as usize].winner.take();
        if let Some(row) = won.and_then(|it| self.rows.get_mut(it.row as usize)) {
            row.how = How::Undone;
        }
        self.covered[1] = false;
        self.idle[1].insert(reduce);
    }

    /// A machine is lost, with all that it had made. While reduce tasks need that, it is made again, all of it: whoever
    /// lacks one piece lacks the others as well.
    pub(super) fn lose(&mut self, machine: usize, config: &Config, racks: &[u32]) {
        self.moved.1[machine] = [0; 3];
        self.undo(machine, config, racks);
    }

    /// What a machine has made is not there any more.
    pub(super) fn undo(&mut self, machine: usize, config: &Config, racks: &[u32]) {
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
                row.how = How::Undone;
            }
            if self.maps[made.task as usize].live.is_empty() {
                self.set_idle(Kind::Map, made.task, racks);
            }
        }
        self.news.push(News::Lost { machine: machine as u32 });
    }

    /// What a machine must know that has heard so much of the news.
    pub(super) fn told(
        &self,
        number: u32,
        machine: usize,
        heard: u32,
    ) -> (u32, Arc<Kept>, Option<Chronicle>) {
        let news = (self.news.len() != heard as usize).then(|| self.news.clone());
        (number, self.kept[machine].clone(), news)
    }

    /// A machine has read, fetched and written so many bytes until now.
    pub(super) fn count_moved(&mut self, machine: usize, moved: [u64; 3], now: Reading) {
        let before = std::mem::replace(&mut self.moved.1[machine], moved);
        if before == moved {
            return;
        }
        let interval = usize::try_from((now - self.began) / RATES).unwrap_or(0);
        let rates = &mut self.moved.0;
        if rates.len() <= interval {
            rates.resize(interval + 1, [0; 3]);
        }
        for (sum, (new, old)) in rates[interval].iter_mut().zip(moved.into_iter().zip(before)) {
            *sum += new.saturating_sub(old);
        }
    }

    /// How long a task of a kind takes, on the average of those that are done.
    pub(super) fn usual(&self, kind: Kind) -> Option<Time> {
        let (sum, count) = self.took[kind as usize];
        sum.checked_div(count)
    }

    /// Whether a machine takes more than twice as long as others, on the average of what it has done and of what it is doing,
    /// going by how far that is.
    pub(super) fn is_slow(&self, machine: usize, tasks: &[AttemptId], now: Reading) -> bool {
        [Kind::Map, Kind::Reduce].into_iter().any(|kind| {
            let live = tasks.iter().filter_map(|id| self.live.get(id)).filter(|it| it.attempt.kind == kind);
            let done = self.pace[machine][kind as usize];
            let (sum, count) = live.fold(done, |(sum, count), it| (sum + it.takes(now), count + 1));
            self.usual(kind).zip(sum.checked_div(count)).is_some_and(|(usual, own)| own / 2 > usual)
        })
    }

    /// What has become of it.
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
