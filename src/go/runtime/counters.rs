//! Abstraction of counters that decide nothing, such as the number of beats of a heartbeat.
//!
//! A loop that counts forever has infinitely many states. To prove that it never ends, a search replaces the
//! result of every addition by a marker for "unknown", which names the instruction. Markers may be copied,
//! stored, sent, computed with and printed. If one reaches a branch or any other instruction that depends on
//! its value, that addition is made exact and the search starts again (counterexample-guided abstraction
//! refinement). A search in which this never happens has the same control flow as the real program.
//!
//! If that fails, a search may instead take both ways at the branches on one counter, as in
//! `if attempts%10 == 0`. It then covers all behavior of the real program, and more.

use distlab_sim::SortedSet;

use super::channel_ops::put;
use super::heap::Object;
use super::instr::{Atomic, Binary, Instr, Reg};
use super::machine::{Context, Machine, Registers};
use super::program::{Function, Kind, Program};
use super::word::{Word, object, place};

/// The upper half of a marker. The lower half is the program-wide index of the addition.
const MARKER: Word = 0x7EED_C0DE << 32;
/// Maximum number of additions that are made exact before the abstraction is given up.
const MAX_REFINEMENTS: usize = 32;
/// Maximum number of branches in one step that are taken both ways.
const MAX_GUESSES: u32 = 3;
/// The library functions whose arguments only become output.
const PRINTS: [&str; 3] = ["fmt.Print", "log.Print", "builtin.print"];

/// The state of the abstraction during a search.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Counters {
    /// The markers of the additions that are executed exactly.
    exact: SortedSet<Word>,
    /// The marker whose value an instruction needed.
    needed: Option<Word>,
    /// The marker at whose branches both ways are taken.
    guessed: Option<Word>,
    /// The ways that the current step takes at those branches, one bit each, and the number of bits used.
    guesses: u32,
    used: u32,
}

/// The treatment of one instruction.
pub(super) enum Abstracted {
    /// The instruction must be executed as usual.
    No,
    /// The instruction has been executed on markers.
    Done,
    /// The instruction is a branch that is taken, to this instruction.
    Jumps(usize),
    /// The instruction needs the value of a marker, so the goroutine must stop.
    Refuted,
}

impl Counters {
    /// Calls `search` with ever more exact abstractions, starting with this one. Returns `true` if it succeeds
    /// with one of them.
    pub(super) fn refine(&mut self, mut search: impl FnMut(&mut Option<Box<Self>>) -> bool) -> bool {
        for _ in 0..MAX_REFINEMENTS {
            let mut lent = Some(Box::new(std::mem::take(self)));
            let succeeded = search(&mut lent);
            *self = *lent.expect("the search returns the abstraction");
            (self.guesses, self.used) = (0, 0);
            match self.needed.take() {
                None => return succeeded,
                needed if needed == self.guessed => return false,
                needed => self.exact.extend(needed),
            }
        }
        false
    }

    /// Returns the abstractions in which one of the exact additions is guessed instead.
    pub(super) fn with_guesses(&self) -> impl Iterator<Item = Self> {
        self.exact.iter().map(|guessed| {
            let exact = self.exact.iter().copied().filter(|it| it != guessed).collect();
            Self { exact, guessed: Some(*guessed), ..Self::default() }
        })
    }

    /// Selects the next combination of guesses for the step that was just taken. Returns `false` if there is
    /// none, and is then ready for another step.
    pub(super) fn next_guess(&mut self) -> bool {
        // The last guess that was "no" becomes "yes", and later ones are forgotten.
        let last = (0..std::mem::take(&mut self.used)).rev().find(|bit| self.guesses >> bit & 1 == 0);
        self.guesses = last.map_or(0, |bit| self.guesses & ((1 << bit) - 1) | 1 << bit);
        last.is_some()
    }

    /// Decides a branch on `marker` by a guess, or records that the marker is needed.
    fn meet(&mut self, marker: Word, instr: Instr) -> Abstracted {
        let to = match instr {
            Instr::JumpIf { to, .. } | Instr::JumpUnless { to, .. } => Some(to as usize),
            Instr::JumpIfLess { to, .. } | Instr::JumpUnlessLess { to, .. } => Some(to.into()),
            _ => None,
        };
        let Some(to) = to.filter(|_| self.guessed == Some(marker) && self.used < MAX_GUESSES) else {
            self.needed = Some(marker);
            return Abstracted::Refuted;
        };
        self.used += 1;
        if self.guesses >> (self.used - 1) & 1 == 1 { Abstracted::Jumps(to) } else { Abstracted::Done }
    }

    pub(super) fn guesses(&self) -> bool {
        self.guessed.is_some()
    }

    pub(super) fn is_refuted(&self) -> bool {
        self.needed.is_some()
    }
}

pub(super) fn is_marker(word: &Word) -> bool {
    word >> 32 == MARKER >> 32
}

fn function_at(program: &Program, location: u32) -> &Function {
    &program.functions[program.functions.partition_point(|it| it.location(0) <= location) - 1]
}

impl Machine {
    /// Executes the instruction at `cx.location` if it produces a marker, and checks its operands otherwise.
    #[cold]
    pub(super) fn abstract_counters(
        &mut self,
        cx: Context,
        regs: &mut Registers,
        instr: Instr,
    ) -> Abstracted {
        if let Some((to, marker)) = self.marker_result(cx, regs, instr) {
            if let Instr::Atomic { at, .. } = instr
                && let Object::Cells(cells) = self.heap.get_mut(regs[at])
            {
                cells.words[place(regs[at])] = marker;
            }
            put(regs, to, marker);
            return Abstracted::Done;
        }
        if let Instr::Call { function } = instr {
            self.print_zeros(cx, regs, &cx.program.functions[function as usize]);
        }
        match (self.needed_marker(cx, regs, instr), &mut self.counters) {
            (Some(marker), Some(counters)) => counters.meet(marker, instr),
            _ => Abstracted::No,
        }
    }

    /// Returns the result register and the marker, if the result of the instruction is unknown.
    fn marker_result(&self, cx: Context, regs: &Registers, instr: Instr) -> Option<(Reg, Word)> {
        use Binary::*;
        let own = Some(MARKER | Word::from(cx.location));
        let own =
            own.filter(|it| self.counters.as_ref().is_some_and(|counters| !counters.exact.contains(it)));
        let own_in_program = own.filter(|_| !function_at(cx.program, cx.location).library);
        let (to, operands, own) = match instr {
            Instr::Add { to, a, b } => (to, [regs[a], regs[b]], own_in_program),
            Instr::AddInt { to, a, .. } => (to, [regs[a], 0], own_in_program),
            Instr::Unary { to, from, .. } => (to, [regs[from], 0], None),
            // These operations can panic, depending on the second operand.
            Instr::Binary { op: Divide | Remainder | DivideUnsigned | RemainderUnsigned, b, .. }
            | Instr::Binary { op: ShiftLeft | ShiftRight | ShiftRightUnsigned, b, .. }
                if is_marker(&regs[b]) || regs[b] <= 0 =>
            {
                return None;
            }
            Instr::Binary { to, a, b, .. } => (to, [regs[a], regs[b]], None),
            Instr::Atomic { op: Atomic::Add, to, at, with } => (to, [self.peek(regs[at])?, regs[with]], own),
            _ => return None,
        };
        Some((to, operands.into_iter().find(is_marker).or(own)?))
    }

    /// Returns a marker on whose value the effect of the instruction depends.
    fn needed_marker(&self, cx: Context, regs: &Registers, instr: Instr) -> Option<Word> {
        use Instr::*;
        let mut operands = Vec::new();
        cx.program
            .registers(instr, &mut |it, sets| operands.extend(regs.0.get(usize::from(it)).filter(|_| !sets)));
        match instr {
            Copy { .. } | Store { .. } | StoreLast { .. } | Any { .. } | Send { .. } | Select { .. } => None,
            Print { .. } | Atomic { op: self::Atomic::Load | self::Atomic::Store, .. } => None,
            StoreAt { index, .. } | StoreItem { index, .. } => Some(regs[index]).filter(is_marker),
            MapSet { key, .. } | MapGet { key, .. } | MapDelete { key, .. } => {
                self.reachable_marker(cx.program, vec![regs[key]])
            }
            MakeSlice { .. } | SliceOf { .. } | Reslice { .. } | TextPart { .. } => {
                regs.0.iter().skip(cx.own).take(3).copied().find(is_marker)
            }
            Atomic { at, .. } => self.peek(regs[at]).into_iter().chain(operands).find(is_marker),
            Same { .. } | SameAny { .. } | Native { .. } | Format { .. } => {
                self.reachable_marker(cx.program, operands)
            }
            _ => operands.into_iter().find(is_marker),
        }
    }

    /// Returns a marker that is among `words`, or in an object that they may lead to.
    fn reachable_marker(&self, program: &Program, mut words: Vec<Word>) -> Option<Word> {
        let mut seen = SortedSet::new();
        while let Some(word) = words.pop() {
            if is_marker(&word) {
                return Some(word);
            }
            match self.heap.get(word) {
                _ if !seen.insert(object(word)) => {}
                Object::Cells(it) => words.extend(&it.words),
                Object::Any(_, it) => words.push(*it),
                Object::Map(it) => words.extend(it.entries.values()),
                other => other.references(program, &mut |it| words.push(it)),
            }
        }
        None
    }

    /// If `callee` only prints its arguments, replaces the markers among them by zeros.
    fn print_zeros(&mut self, cx: Context, regs: &Registers, callee: &Function) {
        if !callee.library || callee.parameters == 0 || !PRINTS.iter().any(|it| callee.name.starts_with(it)) {
            return;
        }
        let arguments = self.slice(regs.0[cx.own + usize::from(callee.parameters) - 1]);
        for at in (0..arguments.length).map(|it| arguments.array + Word::from(it)) {
            if let Some(Object::Any(of, word)) = self.peek(at).map(|it| self.heap.get(it))
                && is_marker(word)
                && cx.program.kind(*of) == Kind::Plain
            {
                let zero = self.heap.add(Object::Any(*of, 0));
                if let Object::Cells(cells) = self.heap.get_mut(at) {
                    cells.words[place(at)] = zero;
                }
            }
        }
    }

    fn peek(&self, address: Word) -> Option<Word> {
        match self.heap.get(address) {
            Object::Cells(cells) => cells.words.get(place(address)).copied(),
            _ => None,
        }
    }
}
