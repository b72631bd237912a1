//! What a step does, for people, and a run that has made steps found elsewhere.
use distlab_data::{Deserialize, Serialize};

use super::foreign::Host;
use super::instr::{Instr, Reg};
use super::program::Program;
use super::run::{Error, Run};
use super::state::{State, Step};
use super::timeline::{Turn, Why};
use super::timer::Timer;
use super::word::{object, reference};

/// A step, in words.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Told {
    /// The number of the goroutine; 0: a timer goes off.
    pub goroutine: u32,
    /// In which function.
    pub function: String,
    /// In which line.
    pub line: u32,
    /// What it does, as `locks mu`.
    pub what: String,
}

/// An order that the program cannot follow.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Astray {
    /// This step cannot be made where it should be; what could be instead.
    Impossible(usize, Vec<Step>),
    /// The program cannot go on.
    Fails(Error),
}

impl From<Error> for Astray {
    fn from(error: Error) -> Self {
        Self::Fails(error)
    }
}

impl State {
    /// What a step will do.
    pub fn tell(&self, program: &Program, step: Step) -> Told {
        match step {
            Step::Go(goroutine, _) => {
                let (function, line) = self.place_of(program, goroutine);
                Told { goroutine, function, line, what: self.deed(program, goroutine) }
            }
            Step::Timer(number) => {
                let timer = self.machine.timers.set.iter().find(|it| it.0.1 == number).map(|it| it.1);
                let what = match timer {
                    Some(Timer::Wake(it)) => {
                        format!("goroutine {} has slept", self.machine.goroutines[*it as usize].number)
                    }
                    Some(Timer::Send { channel, .. }) => {
                        format!("the time comes to {}", self.machine.name_of(program, *channel))
                    }
                    _ => "a function is called when its time comes".to_owned(),
                };
                Told { goroutine: 0, function: String::new(), line: 0, what }
            }
        }
    }

    fn deed(&self, program: &Program, number: u32) -> String {
        let goroutine = self.machine.living().find(|(_, it)| it.number == number).map(|it| it.1);
        let Some((instr, regs)) = goroutine.and_then(|it| self.machine.next_instr(program, it)) else {
            return String::new();
        };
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
            Instr::MapSet { map, .. } | Instr::MapDelete { map, .. } => format!("writes {}", at(map, 0)),
            Instr::Atomic { at: it, .. } => format!("accesses {} indivisibly", at(it, 0)),
            Instr::Lock { mutex: it } | Instr::WriteLock { lock: it } => format!("locks {}", at(it, 0)),
            Instr::Unlock { mutex: it } | Instr::WriteUnlock { lock: it } => format!("unlocks {}", at(it, 0)),
            Instr::TryLock { mutex: it, .. }
            | Instr::TryReadLock { lock: it, .. }
            | Instr::TryWriteLock { lock: it, .. } => format!("tries to lock {}", at(it, 0)),
            Instr::ReadLock { lock } => format!("locks {} to read", at(lock, 0)),
            Instr::ReadUnlock { lock } => format!("unlocks {} to read", at(lock, 0)),
            Instr::OnceBegin { once, .. } => format!("comes to {}", at(once, 0)),
            Instr::OnceEnd { once } => format!("is done with {}", at(once, 0)),
            Instr::GroupAdd { group, by } => format!("adds {} to {}", regs[usize::from(by)], at(group, 0)),
            Instr::GroupWait { group } => format!("waits for {}", at(group, 0)),
            Instr::Send { channel, .. } => format!("sends to {}", at(channel, 0)),
            Instr::Receive { channel, .. } => format!("receives from {}", at(channel, 0)),
            Instr::Close { channel } => format!("closes {}", at(channel, 0)),
            Instr::ChannelLength { channel, .. } => format!("looks at {}", at(channel, 0)),
            Instr::Select { .. } => "selects".to_owned(),
            Instr::Print { .. } => "prints".to_owned(),
            Instr::Random { .. } => "draws a number".to_owned(),
            Instr::Return => "returns".to_owned(),
            Instr::Exit { .. } => "exits".to_owned(),
            Instr::Panic { .. } => "panics".to_owned(),
            _ => "goes on".to_owned(),
        }
    }

    fn name_at(&self, program: &Program, word: i64, place: u16) -> String {
        let word = if place == 0 { word } else { reference(object(word) as u32, place.into()) };
        self.machine.name_of(program, word)
    }
}

impl Run {
    /// A run that has made these steps from here, and what each of them was; its turns are those of the steps, which
    /// count as moments. `synchronous`: sleeps are longer than any work.
    ///
    /// # Errors
    /// If a step is not possible, or the program cannot go on.
    pub fn after(
        &self,
        host: &mut dyn Host,
        synchronous: bool,
        steps: &[Step],
    ) -> Result<(Self, Vec<Told>), Astray> {
        let mut state = State::of(self, host, synchronous)?;
        let (mut told, mut turns) = (Vec::new(), Vec::<Turn>::new());
        let (mut races, mut deadlocks) = (self.machine.races.found.clone(), self.machine.deadlocks.clone());
        for (index, step) in steps.iter().enumerate() {
            let possible = state.steps(&self.program)?;
            if !possible.contains(step) {
                return Err(Astray::Impossible(index, possible));
            }
            let before = state.tell(&self.program, *step);
            let begin = state.machine.now;
            let found = state.go(&self.program, host, *step)?;
            races.extend(found.races);
            deadlocks.extend(found.deadlocks);
            let (at, end, line) = (index as u64, state.machine.now, before.line);
            match turns.last_mut() {
                Some(last) if last.goroutine == before.goroutine => {
                    (last.end, last.last, last.line) = (end, at + 1, line);
                }
                _ if before.goroutine > 0 => {
                    let goroutine = before.goroutine;
                    let (first, last, why) = (at, at + 1, Why::Stepped);
                    turns.push(Turn {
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
            told.push(before);
        }
        let mut run = state.into_run(self);
        run.machine.races.found = races;
        run.machine.deadlocks = deadlocks;
        run.moments = steps.len() as u64;
        run.timeline.turns = turns;
        run.processors.iter_mut().for_each(|it| it.began = (run.machine.now, run.moments));
        Ok((run, told))
    }
}
