//! Scheduling of tasks on cores, to illustrate concurrency and parallelism (lecture notes, figures 1.1, 1.2
//! and 1.16 to 1.19).
//!
//! A task is a sequence of CPU bursts and I/O bursts. By default, a free core takes the task that has been
//! ready longest, and a task goes to the back of the queue after each CPU burst. With [`Policy::List`], a
//! core takes the first ready task of the list (list scheduling, Graham 1969). An explicit order overrides
//! the policy.
use std::collections::VecDeque;

#[doc(hidden)]
pub use self::CpuBurst as Turn;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::SortedMap;
use distlab_sim::{Invalid, Time};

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

/// A task.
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

/// A CPU burst that ran on a core.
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

/// The state of a core: the end time and task of its current burst, and the task that it ran last.
type Core = (Option<(Time, u32)>, Option<u32>);

struct Scheduling<'a> {
    work: &'a Work,
    now: Time,
    /// Number of completed bursts of each task. `waits` counts each task's unfinished predecessors.
    done: Vec<usize>,
    waits: Vec<usize>,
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
        let waits: Vec<usize> = self.tasks.iter().map(|it| it.after.len()).collect();
        let mut scheduling = Scheduling {
            work: self,
            now: 0,
            done: vec![0; self.tasks.len()],
            ready: VecDeque::new(),
            cores: vec![(None, None); self.cores as usize],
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
}

impl Scheduling<'_> {
    /// Starts the task's next burst, or finishes the task. A task that must requeue behind all other ready
    /// tasks is pushed to `back`.
    fn begin(&mut self, task: u32, back: &mut Vec<u32>) {
        let it = task as usize;
        match self.work.tasks[it].bursts.get(self.done[it]) {
            Some(Burst::Cpu(_)) if self.done[it] > 0 && !self.came_from_device(it) => back.push(task),
            Some(Burst::Cpu(_)) => self.ready.push_back(task),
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

    /// Assigns ready tasks to free cores, and advances time to the end of the next burst. Returns `false` if
    /// no burst is in progress.
    fn advance(&mut self) -> bool {
        for core in 0..self.cores.len() {
            if self.cores[core].0.is_none()
                && let Some(task) = self.choose(core as u32)
            {
                let Burst::Cpu(time) = self.work.tasks[task as usize].bursts[self.done[task as usize]] else {
                    unreachable!("a ready task's next burst is a CPU burst");
                };
                let others = self.cores[core].1.is_some_and(|it| it != task);
                let begin = self.now + if others { self.work.switch } else { 0 };
                self.cores[core] = (Some((begin + time, task)), Some(task));
                self.plan.runs.push(CpuBurst { task, core: core as u32, begin, end: begin + time });
            }
        }
        let computed = self.cores.iter().filter_map(|it| it.0).map(|it| it.0).min();
        let Some(next) = computed.into_iter().chain(self.devices.keys().next().copied()).min() else {
            return false;
        };
        self.now = next;
        let mut ended: Vec<u32> = self.devices.remove(&next).unwrap_or_default();
        for core in &mut self.cores {
            ended.extend(core.0.take_if(|it| it.0 == next).map(|it| it.1));
        }
        ended.sort_unstable();
        let mut back = Vec::new();
        for task in ended {
            self.done[task as usize] += 1;
            self.begin(task, &mut back);
        }
        self.ready.extend(back);
        true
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
