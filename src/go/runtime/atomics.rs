//! Atomic operations and their happens-before edges.
//!
//! As in Go's memory model and race detector, an operation happens after the write that it observes: a load
//! acquires, a store releases, and a read-modify-write does both. Atomic accesses never race with each other,
//! but they do race with plain ones.
use super::channel_ops::put;
use super::heap::Object;
use super::instr::{Atomic, Instr};
use super::machine::{Context, ExecResult, Machine, Registers};
use super::program::{Kind, Shape};
use super::races::AccessKind;
use super::word::{NIL, Word, is_reference, place};

impl Machine {
    /// Executes an `Instr::Atomic`.
    pub(super) fn atomic(&mut self, cx: Context, regs: &mut Registers, instr: Instr) -> ExecResult {
        let Instr::Atomic { op, to, at, with } = instr else {
            unreachable!("expected an atomic instruction")
        };
        let at = regs[at];
        let old = self.inner(at, 0)?;
        let result = match op {
            Atomic::Load => self.atomic_load(cx, at)?,
            Atomic::Store => self.atomic_store(cx, at, regs[with]).map(|()| NIL)?,
            Atomic::Add => {
                let sum = self.sum(cx, at, old, regs[with])?;
                self.atomic_update(cx, at, sum).map(|()| sum)?
            }
            Atomic::Swap => self.atomic_update(cx, at, regs[with]).map(|()| old)?,
            Atomic::CompareAndSwap if old == regs[with] => {
                self.atomic_update(cx, at, regs[with + 1]).map(|()| 1)?
            }
            Atomic::CompareAndSwap => self.failed_swap(cx, at).map(|()| 0)?,
        };
        put(regs, to, result);
        Ok(())
    }

    /// Returns `old + delta` in the type of the variable at `at`.
    fn sum(&mut self, cx: Context, at: Word, old: Word, delta: Word) -> ExecResult<Word> {
        let Object::Cells(cells) = self.heap.get(at) else { return Err(self.nil_pointer()) };
        let sum = old.wrapping_add(delta);
        match cx.program.shape(cells.type_at(cx.program, place(at))) {
            Shape::Int { bytes: 4, unsigned: true } => Ok((sum as u32).into()),
            Shape::Int { bytes: 4, unsigned: false } => Ok((sum as i32).into()),
            shape if shape.kind() != Kind::Tagged => Ok(sum),
            _ if is_reference(old) || old == NIL => {
                Err(self.panic("add requires a variable that holds an integer"))
            }
            _ => old.checked_add(delta).ok_or_else(|| self.panic("the sum does not fit in 63 bits")),
        }
    }

    pub(super) fn atomic_load(&mut self, cx: Context, at: Word) -> ExecResult<Word> {
        let word = self.inner(at, 0)?;
        self.acquire_at(cx, at);
        self.record_atomic_access(cx, at, AccessKind::Read)?;
        Ok(word)
    }

    pub(super) fn atomic_store(&mut self, cx: Context, at: Word, word: Word) -> ExecResult {
        // Hide the store from the race detector, which would take it for a plain one.
        let slot = self.goroutines[cx.me as usize].place.take();
        let stored = self.store(cx, at, 0, word);
        self.goroutines[cx.me as usize].place = slot;
        stored?;
        if self.races.on {
            self.record_atomic_access(cx, at, AccessKind::Write)?;
            self.atomics.entry(at).or_default().clone_from(&self.goroutines[cx.me as usize].clock);
            self.tick(cx.me);
        }
        Ok(())
    }

    /// Stores `word` as the result of a read-modify-write operation.
    pub(super) fn atomic_update(&mut self, cx: Context, at: Word, word: Word) -> ExecResult {
        self.acquire_at(cx, at);
        self.atomic_store(cx, at, word)
    }

    /// Records a compare-and-swap that has failed. Go's race detector counts it as a write.
    pub(super) fn failed_swap(&mut self, cx: Context, at: Word) -> ExecResult {
        self.acquire_at(cx, at);
        self.record_atomic_access(cx, at, AccessKind::Write)
    }

    fn acquire_at(&mut self, cx: Context, at: Word) {
        if let Some(clock) = self.atomics.get(&at) {
            self.goroutines[cx.me as usize].clock.join(clock);
        }
    }

    fn record_atomic_access(&mut self, cx: Context, at: Word, manner: AccessKind) -> ExecResult {
        if self.tracks_accesses() { self.record_access_as::<true>(cx, at, place(at), manner) } else { Ok(()) }
    }
}
