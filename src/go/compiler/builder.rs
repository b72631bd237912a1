//! A function while it is made: its registers, its instructions, and jumps to places that are not known yet.
use std::sync::Arc;

use distlab_sim::SortedMap;

use super::problem::{Sense, wrong};
use super::types::Ty;
use crate::runtime::{Binary, Function, Instr, Kind, Reg};

/// Registers from here on lie behind the function's own: arguments and results of calls.
pub(crate) const BEHIND: Reg = 50_000;
/// The most registers, and the most instructions, of one function.
const MOST_REGISTERS: usize = 40_000;
const MOST_INSTRUCTIONS: usize = 60_000;

/// A local variable.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Local {
    pub(crate) reg: Reg,
    pub(crate) of: Ty,
    /// Whether the register holds a reference to where the value is.
    pub(crate) boxed: bool,
}

/// A jump whose goal is not known yet, by its place in the code.
pub(crate) type Jump = usize;

/// Something that `break` and `continue` leave.
#[derive(Clone, Debug, Default)]
pub(crate) struct Left {
    pub(crate) label: Option<Arc<str>>,
    pub(crate) is_loop: bool,
    pub(crate) breaks: Vec<Jump>,
    pub(crate) continues: Vec<Jump>,
}

/// A function while it is made.
#[derive(Debug, Default)]
pub(crate) struct Builder {
    pub(crate) function: Function,
    /// Registers that nobody uses, by what they can hold.
    free: SortedMap<bool, Vec<Reg>>,
    /// Registers that are free again when the statement ends.
    pub(crate) temporary: Vec<Reg>,
    /// The same for blocks.
    pub(crate) scoped: Vec<Reg>,
    /// By where they are declared.
    pub(crate) locals: SortedMap<u32, Local>,
    pub(crate) results: Vec<Ty>,
    /// Where results are until the function returns, if they have names or something is deferred.
    pub(crate) result_variables: Vec<Local>,
    pub(crate) leaves: Vec<Left>,
    /// Jumps to where the function returns.
    pub(crate) returns: Vec<Jump>,
    pub(crate) defers: bool,
    /// Where the statement stands that is made now, and in which line.
    pub(crate) at: u32,
    pub(crate) line: u32,
    /// Something may jump to here: what stands before is not to be changed any more.
    barrier: usize,
    /// How many functions without a name there were in it.
    pub(crate) inner: u32,
}

impl Builder {
    pub(crate) fn new(name: impl Into<Arc<str>>, line: u32) -> Self {
        Self { function: Function::new(name, line), line, ..Self::default() }
    }

    // --- registers ------------------------------------------------------------------------------------

    /// A register that stays.
    pub(crate) fn register(&mut self, kind: Kind) -> Sense<Reg> {
        if let Some(free) = self.free.get_mut(&(kind == Kind::Reference)).and_then(Vec::pop) {
            return Ok(free);
        }
        self.fresh(kind)
    }

    /// A register that nobody has used before.
    pub(crate) fn fresh(&mut self, kind: Kind) -> Sense<Reg> {
        let count = self.function.registers.len();
        if count >= MOST_REGISTERS {
            return wrong(self.at, format!("a function that needs more than {MOST_REGISTERS} registers"));
        }
        self.function.registers.push(kind);
        Ok(count as Reg)
    }

    /// A register until the statement ends.
    pub(crate) fn temporary(&mut self, kind: Kind) -> Sense<Reg> {
        let it = self.register(kind)?;
        self.temporary.push(it);
        Ok(it)
    }

    /// A register until the block ends.
    pub(crate) fn scoped(&mut self, kind: Kind) -> Sense<Reg> {
        let it = self.register(kind)?;
        self.scoped.push(it);
        Ok(it)
    }

    fn release(&mut self, them: Vec<Reg>) {
        for it in them {
            let kind = self.function.registers[usize::from(it)];
            self.free.entry(kind == Kind::Reference).or_default().push(it);
        }
    }

    /// The temporary registers from there on are free again.
    pub(crate) fn end_statement(&mut self, from: usize) {
        let them = self.temporary.split_off(from);
        self.release(them);
    }

    pub(crate) fn end_scope(&mut self, from: usize) {
        let them = self.scoped.split_off(from);
        self.release(them);
    }

    /// A word behind the registers.
    pub(crate) fn behind(&mut self, place: usize) -> Reg {
        let room = &mut self.function.room;
        *room = (*room).max(place as u16 + 1);
        BEHIND + place as Reg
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

    /// A jump to where nobody knows yet.
    pub(crate) fn jump(&mut self, instr: Instr) -> Jump {
        self.emit(instr);
        self.function.code.len() - 1
    }

    pub(crate) fn jump_to(&mut self, to: usize) {
        self.emit(Instr::Jump { to: to as u32 });
    }

    /// The jumps lead to the next instruction.
    pub(crate) fn land(&mut self, jumps: impl IntoIterator<Item = Jump>) {
        let to = self.here();
        self.lead(jumps, to);
    }

    pub(crate) fn lead(&mut self, jumps: impl IntoIterator<Item = Jump>, goal: usize) {
        for jump in jumps {
            match &mut self.function.code[jump] {
                Instr::Jump { to } | Instr::JumpIf { to, .. } | Instr::JumpUnless { to, .. } => {
                    *to = goal as u32
                }
                Instr::JumpIfLess { to, .. } | Instr::JumpUnlessLess { to, .. } => *to = goal as u16,
                other => unreachable!("{other:?} is no jump"),
            }
        }
    }

    /// Copies a word; if it was just made and nobody else wants it, it is made there at once.
    pub(crate) fn copy(&mut self, to: Reg, from: Reg) {
        if to == from {
            return;
        }
        let just = self.function.code.len() > self.barrier && self.temporary.contains(&from);
        if just
            && let Some(last) = self.function.code.last_mut()
            && (to < BEHIND || is_movable(*last))
            && let Some(made) = target(last)
            && *made == from
        {
            *made = to;
            return;
        }
        self.emit(Instr::Copy { to, from });
    }

    /// A jump that is taken if a register is true, or false. If it was just compared, both are one instruction.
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

    /// The function is complete.
    pub(crate) fn finish(mut self) -> Sense<Function> {
        if self.function.code.len() > MOST_INSTRUCTIONS {
            return wrong(self.at, format!("a function of more than {MOST_INSTRUCTIONS} instructions"));
        }
        // Results begin where the registers do.
        while self.function.registers.len() < self.results.len() {
            self.function.registers.push(Kind::Plain);
        }
        let own = self.function.registers.len() as Reg;
        let place = |it: &mut Reg| {
            if *it >= BEHIND && *it != crate::runtime::NOWHERE {
                *it = *it - BEHIND + own;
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

/// Whether an instruction may write behind the registers: what others notice must not.
fn is_movable(instr: Instr) -> bool {
    matches!(instr, Instr::Int { .. } | Instr::Constant { .. } | Instr::Text { .. } | Instr::Copy { .. })
}

/// Where an instruction writes what it makes, if that can be changed.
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
        | Instr::Format { to, .. }
        | Instr::New { to, .. }
        | Instr::Global { to, .. }
        | Instr::Closure { to, .. } => Some(to),
        _ => None,
    }
}
