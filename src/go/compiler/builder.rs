//! The function under construction: register allocation, instruction emission and patching of forward jumps.
use std::sync::Arc;

use distlab_sim::SortedMap;

use super::diagnostic::{CompileResult, error};
use super::labels::Labels;
use super::types::Ty;
use crate::runtime::{Binary, Function, Instr, Kind, Reg};

/// First provisional register number of the argument area: the stack words after a function's registers,
/// which hold the arguments and results of its calls. The number of registers is not known until the function
/// is complete, so [`Builder::finish`] renumbers these words at the end.
pub(crate) const ARGUMENT_AREA: Reg = 50_000;
/// Maximum number of registers in one function. `MAX_INSTRUCTIONS` likewise limits its instructions.
const MAX_REGISTERS: usize = 40_000;
const MAX_INSTRUCTIONS: usize = 60_000;
/// Maximum size of the argument area, in words.
const MAX_ARGUMENTS: usize = 5_000;

/// A local variable.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Local {
    pub(crate) reg: Reg,
    pub(crate) of: Ty,
    /// Whether the variable lives on the heap, so that the register holds a reference to it.
    pub(crate) boxed: bool,
}

/// The index of a jump instruction whose target is not known yet.
pub(crate) type Jump = usize;

/// An enclosing loop, `switch` or `select`, with its unpatched `break` and `continue` jumps.
#[derive(Clone, Debug, Default)]
pub(crate) struct BreakTarget {
    pub(crate) label: Option<Arc<str>>,
    pub(crate) is_loop: bool,
    pub(crate) breaks: Vec<Jump>,
    pub(crate) continues: Vec<Jump>,
}

/// A function under construction.
#[derive(Debug, Default)]
pub(crate) struct Builder {
    pub(crate) function: Function,
    /// Unused registers, keyed by whether they hold references.
    free: SortedMap<bool, Vec<Reg>>,
    /// Registers to free at the end of the current statement.
    pub(crate) temporary: Vec<Reg>,
    /// Registers to free at the end of the current block.
    pub(crate) scoped: Vec<Reg>,
    /// The local variables, keyed by the source offset of their declaration.
    pub(crate) locals: SortedMap<u32, Local>,
    pub(crate) results: Vec<Ty>,
    /// The variables that hold the results until the function returns. Used if the results are named or the
    /// function defers calls.
    pub(crate) result_variables: Vec<Local>,
    pub(crate) named_results: bool,
    pub(crate) break_targets: Vec<BreakTarget>,
    /// Unpatched jumps to the function's epilogue.
    pub(crate) returns: Vec<Jump>,
    pub(crate) defers: bool,
    /// The source offset of the current statement. `line` is its line.
    pub(crate) at: u32,
    pub(crate) line: u32,
    /// The index of the latest jump target. Peephole optimizations must not touch the instructions before it.
    barrier: usize,
    /// Number of function literals so far, used to name them.
    pub(crate) inner: u32,
    pub(crate) labels: Labels,
}

impl Builder {
    pub(crate) fn new(name: impl Into<Arc<str>>, line: u32) -> Self {
        Self { function: Function::new(name, line), line, ..Self::default() }
    }

    // --- registers ------------------------------------------------------------------------------------

    /// Allocates a register, reusing a free one if possible. It is not freed automatically.
    pub(crate) fn register(&mut self, kind: Kind) -> CompileResult<Reg> {
        if let Some(free) = self.free.get_mut(&(kind == Kind::Reference)).and_then(Vec::pop) {
            return Ok(free);
        }
        self.fresh(kind)
    }

    /// Allocates a register that has never been used.
    pub(crate) fn fresh(&mut self, kind: Kind) -> CompileResult<Reg> {
        let count = self.function.registers.len();
        if count >= MAX_REGISTERS {
            return error(self.at, format!("the function needs more than {MAX_REGISTERS} registers"));
        }
        self.function.registers.push(kind);
        Ok(count as Reg)
    }

    /// Allocates a register until the end of the statement.
    pub(crate) fn temporary(&mut self, kind: Kind) -> CompileResult<Reg> {
        let it = self.register(kind)?;
        self.temporary.push(it);
        Ok(it)
    }

    /// Allocates a register until the end of the block.
    pub(crate) fn scoped(&mut self, kind: Kind) -> CompileResult<Reg> {
        let it = self.register(kind)?;
        self.scoped.push(it);
        Ok(it)
    }

    fn release(&mut self, items: Vec<Reg>) {
        for it in items {
            let kind = self.function.registers[usize::from(it)];
            self.free.entry(kind == Kind::Reference).or_default().push(it);
        }
    }

    /// Frees the temporary registers of the statement that has ended. `from` is the length that
    /// `self.temporary` had when the statement began.
    pub(crate) fn end_statement(&mut self, from: usize) {
        let items = self.temporary.split_off(from);
        self.release(items);
    }

    pub(crate) fn end_scope(&mut self, from: usize) {
        let items = self.scoped.split_off(from);
        self.release(items);
    }

    /// Reserves the word at offset `place` of the argument area, and returns its provisional register number.
    pub(crate) fn argument_slot(&mut self, place: usize) -> Reg {
        let (room, place) = (&mut self.function.room, place.min(MAX_ARGUMENTS));
        *room = (*room).max(place as u16 + 1);
        ARGUMENT_AREA + place as Reg
    }

    // --- instructions ---------------------------------------------------------------------------------

    pub(crate) fn emit(&mut self, instr: Instr) {
        self.function.code.push(instr);
        self.function.lines.push(self.line);
    }

    pub(crate) fn here(&mut self) -> usize {
        self.barrier = self.function.code.len();
        self.barrier
    }

    /// Returns the number of instructions so far.
    pub(crate) fn len(&self) -> usize {
        self.function.code.len()
    }

    /// Discards the instructions from index `from` on, for an operand that Go does not evaluate.
    pub(crate) fn truncate(&mut self, from: usize) {
        self.function.code.truncate(from);
        self.function.lines.truncate(from);
        self.barrier = from;
    }

    /// Emits a jump whose target will be patched later.
    pub(crate) fn jump(&mut self, instr: Instr) -> Jump {
        self.emit(instr);
        self.function.code.len() - 1
    }

    pub(crate) fn jump_to(&mut self, to: usize) {
        self.emit(Instr::Jump { to: to as u32 });
    }

    /// Patches `jumps` to lead to the next instruction.
    pub(crate) fn patch_here(&mut self, jumps: impl IntoIterator<Item = Jump>) {
        let to = self.here();
        self.patch_to(jumps, to);
    }

    pub(crate) fn patch_to(&mut self, jumps: impl IntoIterator<Item = Jump>, destination: usize) {
        for jump in jumps {
            match &mut self.function.code[jump] {
                Instr::Jump { to } | Instr::JumpIf { to, .. } | Instr::JumpUnless { to, .. } => {
                    *to = destination as u32
                }
                Instr::JumpIfLess { to, .. } | Instr::JumpUnlessLess { to, .. } => *to = destination as u16,
                other => unreachable!("{other:?} is not a jump"),
            }
        }
    }

    /// Emits a copy. If the previous instruction has just written the temporary `from`, redirects it to write
    /// `to` instead.
    pub(crate) fn copy(&mut self, to: Reg, from: Reg) {
        if to == from {
            return;
        }
        let just = self.function.code.len() > self.barrier && self.temporary.contains(&from);
        if just
            && let Some(last) = self.function.code.last_mut()
            && (to < ARGUMENT_AREA || is_movable(*last))
            && let Some(written) = target(last)
            && *written == from
        {
            *written = to;
            return;
        }
        self.emit(Instr::Copy { to, from });
    }

    /// Returns an unpatched jump that is taken if the boolean in register `is` equals `when`. If the previous
    /// instruction is the `<` or `<=` comparison that computed `is`, it is removed and fused into the jump.
    pub(crate) fn jump_on(&mut self, is: Reg, when: bool) -> Instr {
        let code = &mut self.function.code;
        if code.len() > self.barrier
            && let Some(Instr::Binary { op: op @ (Binary::Less | Binary::LessOrEqual), to, a, b }) =
                code.last().copied()
            && to == is
            && self.temporary.contains(&is)
        {
            code.pop();
            self.function.lines.pop();
            // `a <= b` means that `b < a` is false.
            let (a, b, when) = if op == Binary::Less { (a, b, when) } else { (b, a, !when) };
            return if when {
                Instr::JumpIfLess { a, b, to: 0 }
            } else {
                Instr::JumpUnlessLess { a, b, to: 0 }
            };
        }
        if when { Instr::JumpIf { is, to: 0 } } else { Instr::JumpUnless { is, to: 0 } }
    }

    /// Relocates the argument area, and returns the finished function.
    pub(crate) fn finish(mut self) -> CompileResult<Function> {
        self.labels.finish()?;
        if usize::from(self.function.room) > MAX_ARGUMENTS {
            return error(self.at, format!("a call has more than {MAX_ARGUMENTS} arguments or results"));
        }
        if self.function.code.len() > MAX_INSTRUCTIONS {
            return error(self.at, format!("the function has more than {MAX_INSTRUCTIONS} instructions"));
        }
        // Results are returned in the first registers, so there must be enough of them.
        while self.function.registers.len() < self.results.len() {
            self.function.registers.push(Kind::Plain);
        }
        let own = self.function.registers.len() as Reg;
        let place = |it: &mut Reg| {
            if *it >= ARGUMENT_AREA && *it != crate::runtime::NO_REG {
                *it = *it - ARGUMENT_AREA + own;
            }
        };
        for instr in &mut self.function.code {
            match instr {
                Instr::Copy { to, from } => {
                    place(to);
                    place(from);
                }
                Instr::Int { to, .. } | Instr::Constant { to, .. } | Instr::Text { to, .. } => place(to),
                _ => {}
            }
        }
        Ok(self.function)
    }
}

/// Returns `true` if the instruction's destination may be redirected to the argument area. Only copies and
/// loads of constants qualify, because `Builder::finish` renumbers the operands of no other instruction.
fn is_movable(instr: Instr) -> bool {
    matches!(instr, Instr::Int { .. } | Instr::Constant { .. } | Instr::Text { .. } | Instr::Copy { .. })
}

/// Returns the destination register of an instruction, if it can be redirected.
fn target(instr: &mut Instr) -> Option<&mut Reg> {
    match instr {
        Instr::Int { to, .. }
        | Instr::Constant { to, .. }
        | Instr::Text { to, .. }
        | Instr::Copy { to, .. }
        | Instr::Add { to, .. }
        | Instr::AddInt { to, .. }
        | Instr::Binary { to, .. }
        | Instr::Unary { to, .. }
        | Instr::Load { to, .. }
        | Instr::LoadAt { to, .. }
        | Instr::LoadItem { to, .. }
        | Instr::Join { to, .. }
        | Instr::New { to, .. }
        | Instr::Global { to, .. }
        | Instr::Closure { to, .. } => Some(to),
        _ => None,
    }
}
