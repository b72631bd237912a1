//! Task scheduling: data locality for map tasks, and backup tasks for stragglers near the end of a phase.
use super::*;
use crate::mapreduce::message::Attempt;

impl Coordinator {
    /// Fills the free slots of a machine with idle tasks or backups.
    pub(super) fn assign(&mut self, machine: usize, now: Reading, start: &mut Vec<(Attempt, Submitted)>) {
        let (maps, reduces) = self.config.slots;
        for (kind, slots) in [(Kind::Map, maps), (Kind::Reduce, reduces)] {
            let used_slots = self.used_slots(machine, kind);
            for _ in used_slots..slots {
                let found = self.next_task(machine, kind, now).or_else(|| self.backup(machine, kind, now));
                let Some((job, task)) = found else { break };
                self.last += 1;
                let id = self.last;
                let node = self.config.node(machine);
                let Saved { jobs, machines, .. } = &mut self.state;
                let Some(job_state) = jobs.get_mut(&job) else { break };
                let attempt = job_state.begin(id, (job, kind, task), (machine, node), now);
                machines[machine].tasks.insert(id, job);
                start.push((attempt, job_state.job.clone()));
            }
        }
    }

    /// Returns the number of map or reduce slots that are in use on a machine. Attempts whose task another
    /// attempt has already completed are not counted.
    fn used_slots(&self, machine: usize, kind: Kind) -> u32 {
        let tasks = self.state.machines[machine].tasks.iter();
        let needed = |(id, job): (&AttemptId, &u32)| {
            let job_state = self.state.jobs.get(job)?;
            let attempt = job_state.live.get(id)?.attempt;
            (attempt.kind == kind && job_state.task(kind, attempt.task).winner.is_none()).then_some(())
        };
        tasks.filter_map(needed).count() as u32
    }

    /// Takes an idle task for a machine from the first job that has one.
    fn next_task(&mut self, machine: usize, kind: Kind, now: Reading) -> Option<(u32, u32)> {
        let rack = self.racks[machine];
        let working = |it: &&mut JobState| {
            it.phase == Phase::Works && it.ready.get(machine).is_none_or(|ready| *ready <= now)
        };
        self.state.jobs.iter_mut().find_map(|(number, job_state)| {
            let job_state = Some(job_state).filter(working)?;
            let task = match kind {
                Kind::Map => job_state.next_map(machine, rack)?,
                Kind::Reduce if job_state.has_pieces() => job_state.idle[1].pop_first()?,
                Kind::Reduce => return None,
            };
            Some((*number, task))
        })
    }

    /// Chooses a straggler to back up, if a phase is almost complete or waits only for stragglers: the task
    /// with the longest estimated remaining time. A machine that is itself slow gets no backups.
    fn backup(&mut self, machine: usize, kind: Kind, now: Reading) -> Option<(u32, u32)> {
        let own: Vec<AttemptId> = self.state.machines[machine].tasks.keys().copied().collect();
        self.state.jobs.iter_mut().find_map(|(number, job_state)| {
            let (all, left) = (job_state.count(kind), job_state.left(kind));
            let share = u64::from(all) * u64::from(job_state.job.backups) / 1_000;
            let all_assigned = job_state.phase == Phase::Works && job_state.idle[kind as usize].is_empty();
            if job_state.job.backups == 0 || left == 0 || !all_assigned || job_state.covered[kind as usize] {
                return None;
            }
            let is_almost_done = u64::from(left) <= share.max(1);
            if !is_almost_done && !job_state.has_only_stragglers(kind, machine, self.config.beat, now) {
                return None;
            }
            if job_state.is_slow(machine, &own, now) && !self.config.breaks(Mutant::BackupAnywhere) {
                return None;
            }
            let is_alone = |it: &&LiveAttempt| {
                let Attempt { kind: attempt_kind, task, .. } = it.attempt;
                attempt_kind == kind && job_state.task(kind, task).is_alone()
            };
            let mut alone = job_state.live.values().filter(is_alone).peekable();
            if alone.peek().is_none() {
                job_state.covered[kind as usize] = true; // skip this scan on later heartbeats
                return None;
            }
            let remaining = |it: &LiveAttempt| match self.config.breaks(Mutant::JudgeByAge) {
                true => it.age(now),
                false => it.estimated_duration(now) - it.age(now),
            };
            let others = alone.filter(|it| it.machine as usize != machine);
            let slowest = others.max_by_key(|it| (remaining(it), std::cmp::Reverse(it.attempt.id)))?;
            Some((*number, slowest.attempt.task))
        })
    }
}
