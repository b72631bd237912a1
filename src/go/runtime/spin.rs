//! Detection of endless spinning: goroutines that busy-wait for a change that can no longer happen.
//!
//! No schedule ends such a program, but it is not deadlocked either, because the remaining goroutines can
//! always take another step.

use distlab_sim::SortedSet;

use super::foreign::NoHost;
use super::goroutine::Goroutine;
use super::heap::Object;
use super::instr::{Atomic, Instr, Reg};
use super::machine::{Machine, Registers};
use super::program::Program;
use super::run::Error;
use super::state::{State, Step};
use super::word::{Word, place};

/// Maximum number of states searched to decide whether anything can still change.
const MAX_STATES: usize = 1_000;

impl State {
    /// Returns `true` if `steps`, which must be all enabled steps, and all steps that can follow them are
    /// read-only. The program then spins forever. Returns `false` for foreign goroutines, whose code cannot
    /// be inspected.
    ///
    /// # Errors
    /// If one of the searched steps stops the simulation with an error.
    pub fn spins(&self, program: &Program, steps: &[Step]) -> Result<bool, Error> {
        if steps.is_empty() || !self.are_read_only(program, steps) {
            return Ok(false);
        }
        let mut known = SortedSet::from([self.fingerprint(program, 0)]);
        let mut worklist = vec![(self.clone(), steps.to_vec())];
        while let Some((state, steps)) = worklist.pop() {
            for step in steps {
                let mut next = state.clone();
                next.apply(program, &mut NoHost, step)?;
                if !known.insert(next.fingerprint(program, 0)) {
                    continue;
                }
                let steps = next.steps(program)?;
                if steps.is_empty() || !next.are_read_only(program, &steps) || known.len() > MAX_STATES {
                    return Ok(false);
                }
                worklist.push((next, steps));
            }
        }
        Ok(true)
    }

    fn are_read_only(&self, program: &Program, steps: &[Step]) -> bool {
        steps.iter().all(|step| match step {
            Step::Go(number, _) => {
                let mut living = self.machine.live_goroutines();
                living.any(|(_, it)| it.number == *number && self.machine.is_read_only(program, it))
            }
            Step::Timer(_) => false,
        })
    }
}

impl Machine {
    /// Returns `true` if the goroutine's next step changes no shared state.
    fn is_read_only(&self, program: &Program, goroutine: &Goroutine) -> bool {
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
