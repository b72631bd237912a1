//! Scheduling of tasks on cores, to illustrate concurrency and parallelism (lecture notes, figures 1.1, 1.2
//! and 1.16 to 1.19).
//!
//! A task is a sequence of CPU bursts and I/O bursts. By default, a free core takes the task that has been
//! ready longest, and a task goes to the back of the queue after each CPU burst. With [`Policy::List`], a
//! core takes the first ready task of the list (list scheduling, Graham 1969). An explicit order overrides
//! the policy.
//!
//! With a quantum ([`Timing`]), a task is also preempted when its time slice ends, which makes the default
//! policy round robin. A preempted task queues behind the tasks that become ready at the same instant, as in
//! Silberschatz, Galvin and Gagne, *Operating System Concepts*, and Stallings, *Operating Systems*.
use std::collections::VecDeque;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Invalid, SortedMap, SortedSet, Time};

/// Maximum number of preemptions in a schedule.
const MAX_PREEMPTIONS: u128 = 1_000_000;

/// A scheduling problem: tasks, cores and a policy.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Work {
    /// The tasks.
    pub tasks: Vec<Task>,
    /// Number of cores.
    pub cores: u32,
    /// The policy by which a free core chooses a task.
    pub policy: Policy,
    /// The task index of each CPU burst, in the order in which the bursts must start. If empty, `policy`
    /// decides.
    pub order: Vec<u32>,
    /// The cost of switching a core to another task, in nanoseconds.
    pub switch: Time,
}

/// The arrival times and the time slices of a scheduling problem.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Timing {
    /// The arrival time of each task, in nanoseconds. Tasks beyond the end of this list arrive at time 0.
    pub arrivals: Vec<Time>,
    /// The length of a time slice, in nanoseconds; `None` disables preemption.
    pub quantum: Option<Time>,
}

/// A task to schedule: its CPU and I/O bursts, its dependencies and its core affinity.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Task {
    /// The bursts, in order.
    pub bursts: Vec<Burst>,
    /// The indices of the tasks that must finish before this one starts.
    pub after: Vec<u32>,
    /// The core to which the task is pinned; `None` allows any core.
    pub on: Option<u32>,
}

/// A phase of a task, with its duration in nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Burst {
    /// The task computes on a core.
    Cpu(Time),
    /// The task waits for a device, and needs no core.
    Io(Time),
}

/// The policy by which a free core chooses a task.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Policy {
    /// The task that has been ready longest.
    #[default]
    Fifo,
    /// The ready task with the lowest index.
    List,
}

/// The computed schedule.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    /// The CPU bursts, in the order in which they were dispatched.
    pub runs: Vec<CpuBurst>,
    /// The completion time of each task, in nanoseconds.
    pub finish: Vec<Time>,
}

/// A CPU burst, or one time slice of it, that ran on a core.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CpuBurst {
    /// The index of the task.
    pub task: u32,
    /// The index of the core.
    pub core: u32,
    /// The start time, in nanoseconds.
    pub begin: Time,
    /// The end time, in nanoseconds.
    pub end: Time,
}

/// The tasks that wait for a core.
struct ReadyQueue<'a> {
    work: &'a Work,
    /// The waiting tasks, as the core to which each is pinned, its rank and its index. The lowest rank runs
    /// first.
    tasks: SortedSet<(Option<u32>, u64, u32)>,
    /// The rank of each task, while it waits.
    ranks: Vec<Option<u64>>,
    /// Number of calls of `push` so far.
    pushed: u64,
}

impl ReadyQueue<'_> {
    fn push(&mut self, task: u32) {
        self.pushed += 1;
        let rank = if self.work.policy == Policy::List { task.into() } else { self.pushed };
        self.ranks[task as usize] = Some(rank);
        self.tasks.insert((self.work.tasks[task as usize].on, rank, task));
    }

    /// Removes a task, if it waits.
    fn remove(&mut self, task: u32) {
        if let Some(rank) = self.ranks[task as usize].take() {
            self.tasks.remove(&(self.work.tasks[task as usize].on, rank, task));
        }
    }

    /// Returns the rank and index of the first task that is pinned to `core`, or to none.
    fn first(&self, core: Option<u32>) -> Option<(u64, u32)> {
        let &(pinned, rank, task) = self.tasks.range((core, 0, 0)..).next()?;
        (pinned == core).then_some((rank, task))
    }
}

struct Scheduling<'a> {
    work: &'a Work,
    quantum: Time,
    now: Time,
    /// Number of completed bursts of each task.
    done: Vec<usize>,
    /// Number of unfinished predecessors of each task, plus 1 until it has arrived.
    waits: Vec<usize>,
    /// The part of each task's current CPU burst that has not been dispatched yet, in nanoseconds.
    remaining: Vec<Time>,
    /// The tasks that were preempted at `now`, each with its core.
    preempted: Vec<(u32, u32)>,
    /// The tasks that have not arrived yet, by arrival time.
    arrivals: SortedMap<Time, Vec<u32>>,
    /// For each task, the tasks that list it as a predecessor, in ascending order.
    successors: Vec<Vec<u32>>,
    ready: ReadyQueue<'a>,
    /// The bursts and time slices in progress, as end time, core and task.
    running: SortedSet<(Time, u32, u32)>,
    idle: SortedSet<u32>,
    /// The idle cores to which a ready task is pinned.
    wanted: SortedSet<u32>,
    /// The task that each core ran last.
    last_tasks: Vec<Option<u32>>,
    devices: SortedMap<Time, Vec<u32>>,
    order: VecDeque<u32>,
    plan: Plan,
}

impl Work {
    /// Simulates the tasks, and returns the schedule.
    ///
    /// # Errors
    /// If some task can never finish, because the dependencies form a cycle or `order` omits it, or if
    /// `order` has too many entries.
    pub fn schedule(&self) -> Result<Plan, Invalid> {
        self.schedule_with(&Timing::default())
    }

    /// Simulates the tasks with arrival times and time slices, and returns the schedule.
    ///
    /// # Errors
    /// As [`schedule`](Self::schedule), and if the quantum is so short that the schedule would be too large.
    pub fn schedule_with(&self, timing: &Timing) -> Result<Plan, Invalid> {
        let quantum = timing.quantum.unwrap_or(Time::MAX);
        self.check_size(&timing.arrivals, quantum)?;
        let mut waits: Vec<usize> = self.tasks.iter().map(|it| it.after.len()).collect();
        let mut arrivals: SortedMap<Time, Vec<u32>> = SortedMap::new();
        for (task, time) in timing.arrivals.iter().enumerate().take(waits.len()).filter(|it| *it.1 > 0) {
            waits[task] += 1;
            arrivals.entry(*time).or_default().push(task as u32);
        }
        // Lower-numbered cores are used first, so only one core per task and the pinned cores are needed.
        let usable =
            self.tasks.iter().filter_map(|it| it.on).fold(waits.len(), |n, it| n.max(it as usize + 1));
        let cores = usable.min(self.cores as usize);
        let ranks = vec![None; self.tasks.len()];
        let mut scheduling = Scheduling {
            work: self,
            quantum,
            now: 0,
            done: vec![0; self.tasks.len()],
            remaining: vec![0; self.tasks.len()],
            preempted: Vec::new(),
            arrivals,
            successors: self.successors(),
            ready: ReadyQueue { work: self, tasks: SortedSet::default(), ranks, pushed: 0 },
            running: SortedSet::default(),
            idle: (0..cores as u32).collect(),
            wanted: SortedSet::default(),
            last_tasks: vec![None; cores],
            devices: SortedMap::new(),
            order: self.order.iter().copied().collect(),
            plan: Plan { runs: Vec::new(), finish: vec![0; self.tasks.len()] },
            waits,
        };
        let free: Vec<u32> =
            (0..self.tasks.len() as u32).filter(|it| scheduling.waits[*it as usize] == 0).collect();
        free.into_iter().for_each(|it| scheduling.begin(it, &mut Vec::new()));
        while scheduling.advance() {}
        let left =
            |it: &usize| scheduling.done[*it] < self.tasks[*it].bursts.len() || scheduling.waits[*it] > 0;
        if let Some(task) = (0..self.tasks.len()).find(left) {
            let what = if self.order.is_empty() { "after" } else { "order" };
            return Err(Invalid::new(what, task, "an order in which every task can finish"));
        }
        if let Some(task) = scheduling.order.front() {
            return Err(Invalid::new(
                "order",
                task,
                "an order that lists each task at most once for each of its CPU bursts",
            ));
        }
        Ok(scheduling.plan)
    }

    /// Returns the successors of each task, in ascending order.
    fn successors(&self) -> Vec<Vec<u32>> {
        let mut successors = vec![Vec::new(); self.tasks.len()];
        for (index, task) in self.tasks.iter().enumerate() {
            for predecessor in task.after.iter().filter(|earlier| (**earlier as usize) < self.tasks.len()) {
                successors[*predecessor as usize].push(index as u32);
            }
        }
        successors
    }

    /// Refuses a problem whose schedule would have too many time slices, or whose times could overflow.
    fn check_size(&self, arrivals: &[Time], quantum: Time) -> Result<(), Invalid> {
        if quantum == 0 {
            return Err(Invalid::new("quantum", quantum, "a duration above 0"));
        }
        let (mut preemptions, mut total) = (0, u128::from(arrivals.iter().copied().max().unwrap_or(0)));
        for (index, task) in self.tasks.iter().enumerate() {
            for burst in &task.bursts {
                let (time, slices) = match *burst {
                    Burst::Cpu(time) => (time, u128::from(time.div_ceil(quantum).max(1))),
                    Burst::Io(time) => (time, 0),
                };
                preemptions += slices.saturating_sub(1);
                if preemptions > MAX_PREEMPTIONS {
                    let allowed = "a longer duration, which causes at most 1,000,000 preemptions";
                    return Err(Invalid::new("quantum", quantum, allowed));
                }
                total += u128::from(time) + slices * u128::from(self.switch);
                if total > u128::from(Time::MAX) {
                    return Err(Invalid::new("tasks", index, "tasks that take less than 584 years in total"));
                }
            }
        }
        Ok(())
    }
}

impl Scheduling<'_> {
    /// Starts the task's next burst, or finishes the task and starts its successors. A task whose CPU burst
    /// directly follows another is pushed to `back`, which the caller queues behind all other ready tasks.
    fn begin(&mut self, task: u32, back: &mut Vec<u32>) {
        // A chain of tasks without bursts finishes at once, and may be too long for recursion.
        let mut notified = Vec::new();
        self.begin_burst(task, back, &mut notified);
        while let Some(successor) = notified.pop() {
            self.waits[successor as usize] -= 1;
            if self.waits[successor as usize] == 0 {
                self.begin_burst(successor, back, &mut notified);
            }
        }
    }

    /// Starts the task's next burst. If it has none left, pushes its successors to the stack `notified`.
    fn begin_burst(&mut self, task: u32, back: &mut Vec<u32>, notified: &mut Vec<u32>) {
        let index = task as usize;
        match self.work.tasks[index].bursts.get(self.done[index]) {
            Some(Burst::Cpu(time)) => {
                self.remaining[index] = *time;
                if self.done[index] > 0 && !self.came_from_device(index) {
                    back.push(task);
                } else {
                    self.enqueue(task);
                }
            }
            Some(Burst::Io(time)) => self.devices.entry(self.now + time).or_default().push(task),
            None => {
                self.plan.finish[index] = self.now;
                notified.extend(self.successors[index].iter().rev());
            }
        }
    }

    fn came_from_device(&self, task: usize) -> bool {
        matches!(self.work.tasks[task].bursts[self.done[task] - 1], Burst::Io(_))
    }

    fn enqueue(&mut self, task: u32) {
        self.ready.push(task);
        if let Some(core) = self.work.tasks[task as usize].on.filter(|core| self.idle.contains(core)) {
            self.wanted.insert(core);
        }
    }

    /// Assigns ready tasks to idle cores, and advances time to the next arrival or end of a burst or time
    /// slice. Returns `false` if there is none.
    fn advance(&mut self) -> bool {
        self.resume_uncontended();
        while let Some((task, core)) = self.choose() {
            self.dispatch(task, core);
        }
        let computed = self.running.first().map(|(end, ..)| *end);
        let firsts = [computed, self.devices.keys().next().copied(), self.arrivals.keys().next().copied()];
        let Some(next) = firsts.into_iter().flatten().min() else { return false };
        self.now = next;
        let mut ended: Vec<u32> = self.devices.remove(&next).unwrap_or_default();
        while let Some(&(_, core, task)) = self.running.first().filter(|(end, ..)| *end == next) {
            self.running.pop_first();
            self.idle.insert(core);
            if self.ready.first(Some(core)).is_some() {
                self.wanted.insert(core);
            }
            match self.remaining[task as usize] {
                0 => ended.push(task),
                _ => self.preempted.push((task, core)),
            }
        }
        ended.sort_unstable();
        let mut back = Vec::new();
        for task in self.arrivals.remove(&next).unwrap_or_default() {
            self.waits[task as usize] -= 1;
            if self.waits[task as usize] == 0 {
                self.begin(task, &mut back);
            }
        }
        for task in ended {
            self.done[task as usize] += 1;
            self.begin(task, &mut back);
        }
        back.into_iter().for_each(|task| self.enqueue(task));
        true
    }

    /// Lets each preempted task continue on its core if no other task needs that core, and queues the others.
    /// Otherwise the task would move to the first idle core, and pay for a context switch.
    fn resume_uncontended(&mut self) {
        let is_contended = self.ready.tasks.len() + self.preempted.len() > self.idle.len();
        for (task, core) in std::mem::take(&mut self.preempted) {
            if is_contended || self.wanted.contains(&core) {
                self.enqueue(task);
            } else {
                self.dispatch(task, core);
            }
        }
    }

    /// Runs a task on a core until its CPU burst or its time slice ends.
    fn dispatch(&mut self, task: u32, core: u32) {
        self.ready.remove(task);
        self.idle.remove(&core);
        self.wanted.remove(&core);
        let time = self.remaining[task as usize].min(self.quantum);
        self.remaining[task as usize] -= time;
        let switches = self.last_tasks[core as usize].replace(task).is_some_and(|last| last != task);
        let begin = self.now + if switches { self.work.switch } else { 0 };
        self.running.insert((begin + time, core, task));
        self.plan.runs.push(CpuBurst { task, core, begin, end: begin + time });
    }

    /// Returns the next ready task that an idle core can run, and the lowest such core.
    fn choose(&mut self) -> Option<(u32, u32)> {
        let first_idle = *self.idle.first()?;
        if !self.work.order.is_empty() {
            let task = *self.order.front()?;
            let core = self.work.tasks.get(task as usize)?.on.unwrap_or(first_idle);
            if self.ready.ranks[task as usize].is_none() || !self.idle.contains(&core) {
                return None;
            }
            self.order.pop_front();
            return Some((task, core));
        }
        let unpinned = self.ready.first(None);
        let core = if unpinned.is_some() { first_idle } else { *self.wanted.first()? };
        let (_, task) = unpinned.into_iter().chain(self.ready.first(Some(core))).min()?;
        Some((task, core))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn task(bursts: &[Burst], after: &[u32]) -> Task {
        Task { bursts: bursts.to_vec(), after: after.to_vec(), on: None }
    }

    #[test]
    fn figure_1_2_keeps_the_core_busy() {
        use Burst::{Cpu, Io};
        let a = task(&[Cpu(2), Cpu(2), Io(1), Cpu(1), Cpu(2)], &[]);
        let b = task(&[Cpu(1), Io(1), Cpu(1), Io(1), Cpu(1), Io(1)], &[]);
        let plan = Work { tasks: vec![a, b], cores: 1, ..Work::default() }.schedule().unwrap();
        let runs: Vec<_> = plan.runs.iter().map(|it| (it.task, it.begin, it.end)).collect();
        assert_eq!(runs, [(0, 0, 2), (1, 2, 3), (0, 3, 5), (1, 5, 6), (0, 6, 7), (1, 7, 8), (0, 8, 10)]);
        assert_eq!(plan.finish, [10, 9]);
    }

    #[test]
    fn additional_core_can_increase_the_makespan() {
        let after = |it: usize| match it {
            8 => vec![0],
            4..=7 => vec![3],
            _ => vec![],
        };
        let times = [3, 2, 2, 2, 4, 4, 4, 4, 9];
        let tasks: Vec<Task> =
            times.iter().enumerate().map(|(it, time)| task(&[Burst::Cpu(*time)], &after(it))).collect();
        let makespan = |cores| {
            let work = Work { tasks: tasks.clone(), cores, policy: Policy::List, ..Work::default() };
            work.schedule().unwrap().finish.into_iter().max()
        };
        assert_eq!((makespan(3), makespan(4)), (Some(12), Some(15)));
    }

    #[test]
    fn cyclic_dependencies_are_rejected() {
        let tasks = vec![task(&[Burst::Cpu(1)], &[1]), task(&[Burst::Cpu(1)], &[0])];
        assert_eq!(Work { tasks, cores: 1, ..Work::default() }.schedule().unwrap_err().parameter, "after");
    }
}
