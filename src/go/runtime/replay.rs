//! Replay of a schedule found by the model checker, with a readable description of each step.
use distlab_data::{Deserialize, Serialize};

use super::foreign::Host;
use super::instr::{Instr, Reg};
use super::native::Native;
use super::program::Program;
use super::run::{Error, Run};
use super::state::{State, Step};
use super::timeline::{RunInterval, StopReason};
use super::timer::Timer;
use super::word::{NIL, object, reference};

/// A readable description of a step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepDescription {
    /// The number of the goroutine; 0 if the step fires a timer.
    pub goroutine: u32,
    /// The function that takes the step.
    pub function: String,
    /// The source line of the step.
    pub line: u32,
    /// The action, such as `locks mu`.
    pub what: String,
}

/// The reason why a schedule cannot be replayed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReplayError {
    /// The step at this index of the schedule is not enabled. The vector lists the steps that are enabled at
    /// that point.
    Impossible(usize, Vec<Step>),
    /// The simulation stopped with an error.
    Fails(Error),
}

impl From<Error> for ReplayError {
    fn from(error: Error) -> Self {
        Self::Fails(error)
    }
}

impl State {
    /// Describes `step`, which has not been taken yet.
    pub fn describe(&self, program: &Program, step: Step) -> StepDescription {
        match step {
            Step::Go(goroutine, _) => {
                let (function, line) = self.source_location(program, goroutine);
                StepDescription { goroutine, function, line, what: self.describe_action(program, goroutine) }
            }
            Step::Timer(number) => {
                let timer = self.machine.timers.set.iter().find(|it| it.0.1 == number).map(|it| it.1);
                let what = match timer {
                    Some(Timer::Wake(it)) => {
                        format!("goroutine {} wakes up", self.machine.goroutines[*it as usize].number)
                    }
                    Some(Timer::Send { channel, .. }) => {
                        format!("a timer sends on {}", self.machine.name_of(program, *channel))
                    }
                    _ => "a timer calls its function".to_owned(),
                };
                StepDescription { goroutine: 0, function: String::new(), line: 0, what }
            }
        }
    }

    fn describe_action(&self, program: &Program, number: u32) -> String {
        let goroutine = self.machine.live_goroutines().find(|(_, it)| it.number == number).map(|it| it.1);
        let Some((instr, regs)) = goroutine.and_then(|it| self.machine.next_instr(program, it)) else {
            // Its stack is unwound, or it is a foreign goroutine that has not made a request yet.
            let panics = goroutine.and_then(|it| it.panic.as_ref()).map(|it| it.value != NIL);
            return panics.map_or("", |it| if it { "panics" } else { "exits" }).to_owned();
        };
        if let Some(split) = goroutine.and_then(|it| self.machine.awaited_split(program, it)) {
            return if split.is_random { "draws a random number" } else { "checks the time" }.to_owned();
        }
        let at = |register: Reg, place: u16| {
            let word = regs[usize::from(register)];
            if word <= 0 { "nil".to_owned() } else { self.name_at(program, word, place) }
        };
        match instr {
            Instr::Load { from, place, .. } => format!("reads {}", at(from, place)),
            Instr::LoadAt { from, .. } | Instr::LoadItem { from, .. } | Instr::Clone { from, .. } => {
                format!("reads {}", at(from, 0))
            }
            Instr::MapGet { map, .. } | Instr::MapKeys { map, .. } | Instr::MapLength { map, .. } => {
                format!("reads {}", at(map, 0))
            }
            Instr::Store { into, place, .. } => format!("writes {}", at(into, place)),
            Instr::StoreAt { into, .. } | Instr::StoreItem { into, .. } | Instr::Assign { into, .. } => {
                format!("writes {}", at(into, 0))
            }
            Instr::MapSet { map, .. } | Instr::MapDelete { map, .. } | Instr::MapClear { map } => {
                format!("writes {}", at(map, 0))
            }
            Instr::Atomic { at: it, .. } => format!("accesses {} atomically", at(it, 0)),
            Instr::Lock { mutex: it } | Instr::WriteLock { lock: it } => format!("locks {}", at(it, 0)),
            Instr::Unlock { mutex: it } | Instr::WriteUnlock { lock: it } => format!("unlocks {}", at(it, 0)),
            Instr::TryLock { mutex: it, .. }
            | Instr::TryReadLock { lock: it, .. }
            | Instr::TryWriteLock { lock: it, .. } => format!("tries to lock {}", at(it, 0)),
            Instr::ReadLock { lock } => format!("read-locks {}", at(lock, 0)),
            Instr::ReadUnlock { lock } => format!("read-unlocks {}", at(lock, 0)),
            Instr::OnceBegin { once, .. } => format!("enters {}", at(once, 0)),
            Instr::OnceEnd { once } => format!("completes {}", at(once, 0)),
            Instr::GroupAdd { group, by } => format!("adds {} to {}", regs[usize::from(by)], at(group, 0)),
            Instr::GroupWait { group } => format!("waits for {}", at(group, 0)),
            Instr::Send { channel, .. } => format!("sends to {}", at(channel, 0)),
            Instr::Receive { channel, .. } => format!("receives from {}", at(channel, 0)),
            Instr::Close { channel } => format!("closes {}", at(channel, 0)),
            Instr::ChannelLength { channel, .. } => format!("reads the length of {}", at(channel, 0)),
            Instr::Native { op: Native::Atomic(_), .. } => format!("accesses {} atomically", at(0, 0)),
            Instr::Native { op: Native::Print(_), .. } => "prints".to_owned(),
            Instr::Native { op: Native::Fmt(_), .. } => "reads what it formats".to_owned(),
            Instr::Native { op: Native::Errors(_), .. } => "writes the target of errors.As".to_owned(),
            Instr::Native { op: Native::Sync(_), .. } => {
                let frames = goroutine.iter().flat_map(|it| it.frames.iter().rev());
                let functions = frames.map(|it| &program.functions[it.function as usize]);
                format!("calls {}", functions.take_while(|it| it.library).last().map_or("", |it| &it.name))
            }
            Instr::Select { .. } => "selects".to_owned(),
            Instr::Print { .. } => "prints".to_owned(),
            Instr::Random { .. } => "draws a random number".to_owned(),
            Instr::Native { op: Native::Net(op), .. } => self.machine.describe_net(program, regs, op),
            Instr::Now { .. } => "reads the clock".to_owned(),
            Instr::NextKey { .. } => "takes the next key of a map".to_owned(),
            Instr::Return => "returns".to_owned(),
            Instr::Exit { .. } => "exits".to_owned(),
            Instr::Panic { .. } => "panics".to_owned(),
            _ => "continues".to_owned(),
        }
    }

    fn name_at(&self, program: &Program, word: i64, place: u16) -> String {
        let word = if place == 0 { word } else { reference(object(word) as u32, place.into()) };
        self.machine.name_of(program, word)
    }
}

impl Run {
    /// Replays `steps` from the current state. Returns the resulting run and a description of each step. The
    /// run's timeline holds only these steps, and each of them advances its logical clock (`moments`) by one.
    /// If `synchronous`, time advances only when no goroutine can run.
    ///
    /// # Errors
    /// If a step is not enabled, or the simulation stops with an error.
    pub fn replay(
        &self,
        host: &mut dyn Host,
        synchronous: bool,
        steps: &[Step],
    ) -> Result<(Self, Vec<StepDescription>), ReplayError> {
        let mut state = State::of(self, host, synchronous)?;
        let (mut descriptions, mut turns) = (Vec::new(), Vec::<RunInterval>::new());
        let (mut races, mut deadlocks) = (self.machine.races.found.clone(), self.machine.deadlocks.clone());
        for (index, step) in steps.iter().enumerate() {
            let possible = state.steps(&self.program)?;
            if !state.allows(&self.program, &possible, *step) {
                return Err(ReplayError::Impossible(index, possible));
            }
            let before = state.describe(&self.program, *step);
            let begin = state.machine.now;
            let found = state.apply(&self.program, host, *step)?;
            races.extend(found.races);
            deadlocks.extend(found.deadlocks);
            deadlocks = state.machine.lasting(&self.program, deadlocks);
            let (at, end, line) = (index as u64, state.machine.now, before.line);
            match turns.last_mut() {
                Some(last) if last.goroutine == before.goroutine => {
                    (last.end, last.last, last.line) = (end, at + 1, line);
                }
                _ if before.goroutine > 0 => {
                    let goroutine = before.goroutine;
                    let (first, last, why) = (at, at + 1, StopReason::Stepped);
                    turns.push(RunInterval {
                        processor: 0,
                        thread: 0,
                        goroutine,
                        begin,
                        end,
                        first,
                        last,
                        why,
                        line,
                    });
                }
                _ => {}
            }
            descriptions.push(before);
        }
        let mut run = state.into_run(self);
        run.machine.races.found = races;
        run.machine.deadlocks = deadlocks;
        run.moments = steps.len() as u64;
        run.timeline.turns = turns;
        run.processors.iter_mut().for_each(|it| it.began = (run.machine.now, run.moments));
        Ok((run, descriptions))
    }
}
