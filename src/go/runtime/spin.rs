//! Goroutines that go round and round: they look at something that nobody will change any more.
//!
//! No order of steps ends such a program, and none is a deadlock either: everybody who is left could go on for ever.

use distlab_sim::SortedSet;

use super::foreign::Nobody;
use super::goroutine::Goroutine;
use super::heap::Object;
use super::instr::{Atomic, Instr, Reg};
use super::machine::{Machine, Registers};
use super::program::Program;
use super::run::Error;
use super::state::{State, Step};
use super::word::{Word, place};

/// The most states that are looked at to find out whether anything can still change.
const MOST_STATES: usize = 1_000;

impl State {
    /// Whether these `steps`, all that are possible, and all that can follow them, only look: nothing changes any more, and
    /// nothing ends. Of goroutines that are written outside, nobody knows.
    ///
    /// # Errors
    /// If the program cannot go on somewhere.
    pub fn spins(&self, program: &Program, steps: &[Step]) -> Result<bool, Error> {
        if steps.is_empty() || !self.only_looks(program, steps) {
            return Ok(false);
        }
        let mut known = SortedSet::from([self.fingerprint(program, 0)]);
        let mut waiting = vec![(self.clone(), steps.to_vec())];
        while let Some((state, steps)) = waiting.pop() {
            for step in steps {
                let mut next = state.clone();
                next.go(program, &mut Nobody, step)?;
                if !known.insert(next.fingerprint(program, 0)) {
                    continue;
                }
                let steps = next.steps(program)?;
                if steps.is_empty() || !next.only_looks(program, &steps) || known.len() > MOST_STATES {
                    return Ok(false);
                }
                waiting.push((next, steps));
            }
        }
        Ok(true)
    }

    fn only_looks(&self, program: &Program, steps: &[Step]) -> bool {
        steps.iter().all(|step| match step {
            Step::Go(number, _) => {
                let mut living = self.machine.living();
                living.any(|(_, it)| it.number == *number && self.machine.looks(program, it))
            }
            Step::Timer(_) => false,
        })
    }
}

impl Machine {
    /// Whether a goroutine's next step changes nothing but where the goroutine is.
    fn looks(&self, program: &Program, goroutine: &Goroutine) -> bool {
        let Some((instr, regs)) = self.next_instr(program, goroutine) else { return false };
        if goroutine.foreign.is_some() {
            return false;
        }
        let at = |it: Reg| regs[usize::from(it)];
        match instr {
            Instr::Load { .. }
            | Instr::LoadAt { .. }
            | Instr::LoadItem { .. }
            | Instr::MapGet { .. }
            | Instr::MapLength { .. }
            | Instr::ChannelLength { .. }
            | Instr::Goroutines { .. }
            | Instr::Random { .. }
            | Instr::Atomic { op: Atomic::Load, .. } => true,
            Instr::Atomic { op: Atomic::CompareAndSwap, at: it, with, .. } => {
                self.peek(at(it)).is_some_and(|old| old != at(with))
            }
            Instr::TryLock { mutex: it, .. }
            | Instr::TryReadLock { lock: it, .. }
            | Instr::TryWriteLock { lock: it, .. } => match self.heap.get(at(it)) {
                Object::Mutex(it) => it.1.owner != 0,
                Object::RwMutex(it) if matches!(instr, Instr::TryReadLock { .. }) => it.1.announced,
                Object::RwMutex(it) => it.1.announced || !it.1.inside.is_empty(),
                _ => false,
            },
            Instr::Select { index, .. } => {
                let select = &program.selects[index as usize];
                let mut regs = regs.to_vec();
                select.default && self.ready_cases(&Registers(&mut regs), select).next().is_none()
            }
            _ => false,
        }
    }

    fn peek(&self, word: Word) -> Option<Word> {
        match self.heap.get(word) {
            Object::Cells(cells) => cells.words.get(place(word)).copied(),
            _ => None,
        }
    }
}
