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

#[doc(hidden)]
pub use self::CpuBurst as Turn;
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
#[serde(rename = "Turn")]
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

/// The state of a core: the end time and task of its current burst (`None` if it is idle), and the task that
/// it ran last.
type Core = (Option<(Time, u32)>, Option<u32>);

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
    preempted: Vec<(u32, usize)>,
    /// The tasks that have not arrived yet, by arrival time.
    arrivals: SortedMap<Time, Vec<u32>>,
    ready: VecDeque<u32>,
    /// The state of each core.
    cores: Vec<Core>,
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
        let mut scheduling = Scheduling {
            work: self,
            quantum,
            now: 0,
            done: vec![0; self.tasks.len()],
            remaining: vec![0; self.tasks.len()],
            preempted: Vec::new(),
            arrivals,
            ready: VecDeque::new(),
            cores: vec![(None, None); usable.min(self.cores as usize)],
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
    /// Starts the task's next burst, or finishes the task. A task whose CPU burst directly follows another is
    /// pushed to `back`, which the caller queues behind all other ready tasks.
    fn begin(&mut self, task: u32, back: &mut Vec<u32>) {
        let it = task as usize;
        match self.work.tasks[it].bursts.get(self.done[it]) {
            Some(Burst::Cpu(time)) => {
                self.remaining[it] = *time;
                if self.done[it] > 0 && !self.came_from_device(it) {
                    back.push(task);
                } else {
                    self.ready.push_back(task);
                }
            }
            Some(Burst::Io(time)) => self.devices.entry(self.now + time).or_default().push(task),
            None => {
                self.plan.finish[it] = self.now;
                for next in 0..self.work.tasks.len() {
                    let needs = self.work.tasks[next].after.iter().filter(|it| **it == task).count();
                    self.waits[next] -= needs;
                    if needs > 0 && self.waits[next] == 0 {
                        self.begin(next as u32, back);
                    }
                }
            }
        }
    }

    fn came_from_device(&self, task: usize) -> bool {
        matches!(self.work.tasks[task].bursts[self.done[task] - 1], Burst::Io(_))
    }

    /// Assigns ready tasks to free cores, and advances time to the next arrival or end of a burst or time
    /// slice. Returns `false` if there is none.
    fn advance(&mut self) -> bool {
        self.resume_uncontended();
        for core in 0..self.cores.len() {
            if self.cores[core].0.is_none()
                && let Some(task) = self.choose(core as u32)
            {
                self.dispatch(task, core);
            }
        }
        let computed = self.cores.iter().filter_map(|it| it.0).map(|it| it.0).min();
        let firsts = [computed, self.devices.keys().next().copied(), self.arrivals.keys().next().copied()];
        let Some(next) = firsts.into_iter().flatten().min() else { return false };
        self.now = next;
        let mut ended: Vec<u32> = self.devices.remove(&next).unwrap_or_default();
        for (core, state) in self.cores.iter_mut().enumerate() {
            match state.0.take_if(|it| it.0 == next) {
                Some((_, task)) if self.remaining[task as usize] > 0 => self.preempted.push((task, core)),
                Some((_, task)) => ended.push(task),
                None => {}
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
        self.ready.extend(back);
        self.ready.extend(self.preempted.iter().map(|it| it.0));
        true
    }

    /// Lets each preempted task continue on its core if no other task needs that core. Otherwise the task
    /// would move to the first free core, and pay for a context switch.
    fn resume_uncontended(&mut self) {
        let preempted = std::mem::take(&mut self.preempted);
        if preempted.is_empty() || self.ready.len() > self.cores.iter().filter(|it| it.0.is_none()).count() {
            return;
        }
        let others = self.ready.len() - preempted.len();
        self.ready.truncate(others);
        let wanted: SortedSet<u32> =
            self.ready.iter().filter_map(|it| self.work.tasks[*it as usize].on).collect();
        for (task, core) in preempted {
            if wanted.contains(&(core as u32)) {
                self.ready.push_back(task);
            } else {
                self.dispatch(task, core);
            }
        }
    }

    /// Runs a task on a core until its CPU burst or its time slice ends.
    fn dispatch(&mut self, task: u32, core: usize) {
        let time = self.remaining[task as usize].min(self.quantum);
        self.remaining[task as usize] -= time;
        let others = self.cores[core].1.is_some_and(|it| it != task);
        let begin = self.now + if others { self.work.switch } else { 0 };
        self.cores[core] = (Some((begin + time, task)), Some(task));
        self.plan.runs.push(CpuBurst { task, core: core as u32, begin, end: begin + time });
    }

    fn choose(&mut self, core: u32) -> Option<u32> {
        let fits = |task: &u32| self.work.tasks[*task as usize].on.is_none_or(|it| it == core);
        let at = if !self.work.order.is_empty() {
            let next = *self.order.front()?;
            let at = self.ready.iter().position(|it| *it == next && fits(it))?;
            self.order.pop_front();
            at
        } else if self.work.policy == Policy::List {
            let first = self.ready.iter().copied().filter(fits).min()?;
            self.ready.iter().position(|it| *it == first)?
        } else {
            self.ready.iter().position(fits)?
        };
        self.ready.remove(at)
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
