//! Finds the instructions before which threads may switch, and the code around them that can move to a trampoline.
//!
//! The jump to a trampoline may overwrite several instructions, so no branch may lead to any but the first. The set of
//! branch targets errs on the large side: it has every address that an instruction, a jump table or a pointer names.
use std::collections::BTreeSet;
use std::ops::Range;

use iced_x86::{Decoder, DecoderOptions, Instruction, Mnemonic, OpKind, Register};

use super::binary::Section;
use super::trampolines::{JUMP_BYTES, Patch};

/// The part of a binary that gets switch points.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    LockFunctions,
    Everything,
}

/// The kind of instruction at a switch point.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Site {
    /// The entry of a lock function.
    Lock,
    Atomic,
    /// A read of memory outside the function's stack frame.
    Read,
    Write,
    /// A read and a write in one instruction without a lock prefix.
    Update,
    /// The start of a loop that has no other site.
    Loop,
}

impl Site {
    pub fn synchronizes(self) -> bool {
        matches!(self, Self::Lock | Self::Atomic)
    }

    pub fn description(self) -> &'static str {
        match self {
            Self::Lock => "a lock",
            Self::Atomic => "an atomic operation",
            Self::Read | Self::Write | Self::Update => "a memory access",
            Self::Loop => "a loop",
        }
    }
}

pub type Line = (Instruction, Option<Site>);

pub struct Code<'a> {
    pub scope: Scope,
    pub text: Section,
    /// The sections that may hold jump tables.
    pub data: Vec<Section>,
    /// The addresses of global variables.
    pub variables: Range<u64>,
    pub functions: Vec<Range<u64>>,
    pub lock_functions: &'a [(Range<u64>, &'static str)],
    /// The addresses of the functions that make one atomic load or store.
    pub atomic_functions: BTreeSet<u64>,
    pub has_fixed_address: bool,
}

/// The use of an address in the code.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Reference {
    None,
    Target,
    /// An operand. Inside a function, it means data or computed jumps, so that function stays as it is.
    Operand,
}

impl Code<'_> {
    pub fn patch(&self) -> Patch {
        let (references, mut patch, mut decoded) = (self.references(), Patch::default(), 0);
        let index = |address: u64| (address - self.text.address) as usize;
        for function in &self.functions {
            let instructions = self.decode(function);
            if instructions.is_empty() {
                continue;
            }
            decoded += (function.end - function.start) as usize;
            if instructions.iter().any(Instruction::is_invalid)
                || instructions.iter().any(|instruction| self.hides_targets(instruction, &instructions))
                || references[index(function.start) + 1..index(function.end)].contains(&Reference::Operand)
            {
                patch.skips_functions = true;
                continue;
            }
            // The landing pads of exceptions are not among the targets, but follow one of these instructions.
            let falls_through = |(first, _): &Line, (second, _): &Line| {
                !matches!(first.mnemonic(), Mnemonic::Jmp | Mnemonic::Ret | Mnemonic::Call | Mnemonic::Nop)
                    && references[index(second.ip())] == Reference::None
            };
            for movable in self.lines(&instructions).split(|(instruction, _)| !is_movable(instruction)) {
                for lines in movable.chunk_by(falls_through).filter_map(window) {
                    patch.add(lines, &self.text);
                }
            }
        }
        patch.is_partial = self.scope == Scope::Everything && 4 * decoded < self.text.bytes.len();
        patch.has_known_atomics = !self.atomic_functions.is_empty();
        patch
    }

    /// Returns `true` if an instruction branches into the middle of another, as to skip a lock prefix, or has the
    /// absolute address of a label, from which others may be computed.
    fn hides_targets(&self, instruction: &Instruction, function: &[Instruction]) -> bool {
        let inside = function[0].ip() + 1..function[function.len() - 1].next_ip();
        let target = instruction.near_branch_target();
        let constants = [instruction.try_immediate(1).unwrap_or(0), instruction.memory_displacement64()];
        if target == 0 {
            self.has_fixed_address && constants.iter().any(|constant| inside.contains(constant))
        } else {
            inside.contains(&target) && function.binary_search_by_key(&target, Instruction::ip).is_err()
        }
    }

    fn decode(&self, function: &Range<u64>) -> Vec<Instruction> {
        let bytes =
            self.text.starting_at(function.start).get(..function.end.wrapping_sub(function.start) as usize);
        Decoder::with_ip(64, bytes.unwrap_or_default(), function.start, DecoderOptions::NONE)
            .into_iter()
            .collect()
    }

    /// Returns the use of each byte of the code.
    fn references(&self) -> Vec<Reference> {
        let mut references = vec![Reference::None; self.text.bytes.len()];
        let mut mark = |address: u64, reference: Reference| {
            let known = references.get_mut(address.wrapping_sub(self.text.address) as usize);
            known.map(|known| *known = reference.max(*known))
        };
        for section in &self.data {
            for word in section.starting_at(section.address.wrapping_add(7) & !7).as_chunks().0 {
                mark(u64::from_le_bytes(*word), Reference::Target);
            }
        }
        let mut tables = Vec::new();
        for instruction in self.functions.iter().flat_map(|function| self.decode(function)) {
            mark(instruction.near_branch_target(), Reference::Target);
            if instruction.mnemonic() == Mnemonic::Mov {
                mark(instruction.try_immediate(1).unwrap_or(0), Reference::Target);
            }
            if instruction.is_ip_rel_memory_operand() {
                mark(instruction.memory_displacement64(), Reference::Operand);
                tables.push(instruction.memory_displacement64());
            }
        }
        // A position-independent jump table holds offsets from its start, and ends before the next object.
        tables.sort_unstable();
        tables.dedup();
        for (&table, end) in tables.iter().zip(tables.iter().skip(1).chain([&u64::MAX])) {
            let entries = self.data.iter().flat_map(|section| section.starting_at(table).as_chunks().0);
            entries.take(((end - table) / 4) as usize).try_for_each(|entry| {
                mark(table.wrapping_add_signed(i32::from_le_bytes(*entry).into()), Reference::Target)
            });
        }
        references
    }

    /// Returns the instructions of a function with their sites.
    fn lines(&self, function: &[Instruction]) -> Vec<Line> {
        let has_frame_pointer = function.iter().take(4).any(|instruction| {
            (instruction.op0_register(), instruction.op1_register()) == (Register::RBP, Register::RSP)
        });
        let mut lines: Vec<_> = function
            .iter()
            .map(|instruction| (*instruction, self.access(instruction, has_frame_pointer)))
            .collect();
        if self.atomic_functions.contains(&function[0].ip()) {
            lines[0].1 = Some(Site::Atomic);
        }
        if let Some((_, name)) = self.lock_functions.iter().find(|(code, _)| code.start == function[0].ip()) {
            // A loop may begin within the bytes of the jump, as in glibc's `sem_trywait`. Its start is then the site.
            let is_covered =
                |target: &u64| (1..JUMP_BYTES as u64).contains(&target.wrapping_sub(function[0].ip()));
            let start = function.iter().map(Instruction::near_branch_target).find(is_covered);
            let site = function.iter().position(|instruction| Some(instruction.ip()) == start).unwrap_or(0);
            lines[site].1 = Some(Site::Lock);
            if *name != "pthread_spin_lock" {
                return lines;
            }
        }
        for (end, branch) in
            function.iter().enumerate().filter(|(_, branch)| branch.near_branch_target() != 0)
        {
            if let Ok(start) =
                function[..end].binary_search_by_key(&branch.near_branch_target(), Instruction::ip)
                && lines[start..end].iter().all(|(_, site)| site.is_none())
            {
                lines[start].1 = Some(Site::Loop);
            }
        }
        lines
    }

    fn access(&self, instruction: &Instruction, has_frame_pointer: bool) -> Option<Site> {
        use Mnemonic::{Add, And, Call, Cmp, Dec, Inc, Jmp, Lea, Nop, Or, Sub, Test, Xchg, Xor};
        if self.scope == Scope::LockFunctions || instruction.op_kinds().all(|kind| kind != OpKind::Memory) {
            return None;
        }
        let may_be_shared = match instruction.memory_base() {
            Register::RSP => false,
            Register::RBP => !has_frame_pointer,
            Register::RIP => self.variables.contains(&instruction.memory_displacement64()),
            _ => instruction.segment_prefix() != Register::FS,
        };
        match instruction.mnemonic() {
            Lea | Nop | Call | Jmp => None,
            mnemonic if mnemonic == Xchg || instruction.has_lock_prefix() => Some(Site::Atomic),
            _ if !may_be_shared => None,
            Add | Sub | Inc | Dec | And | Or | Xor if instruction.op0_kind() == OpKind::Memory => {
                Some(Site::Update)
            }
            Cmp | Test => Some(Site::Read),
            _ if instruction.op0_kind() == OpKind::Memory => Some(Site::Write),
            _ => Some(Site::Read),
        }
    }
}

fn is_movable(instruction: &Instruction) -> bool {
    use Mnemonic::{Call, Hlt, Int, Int3, Jecxz, Jrcxz, Loop, Loope, Loopne, Syscall, Ud2, Xbegin};
    match instruction.mnemonic() {
        Call => instruction.near_branch_target() != 0 || instruction.is_ip_rel_memory_operand(),
        Hlt | Int | Int3 | Jecxz | Jrcxz | Loop | Loope | Loopne | Syscall | Ud2 | Xbegin => false,
        _ => true,
    }
}

/// Returns the part of a block that has all its sites and room for a jump, if there is one.
fn window(block: &[Line]) -> Option<&[Line]> {
    let has_site = |(_, site): &Line| site.is_some();
    let (mut first, mut last) = (block.iter().position(has_site)?, block.iter().rposition(has_site)?);
    while block[last].0.next_ip() - block[first].0.ip() < JUMP_BYTES as u64 {
        match block.get(last + 1) {
            // A moved call is the last resort, since the processor mispredicts its return.
            Some((next, _)) if first == 0 || next.mnemonic() != Mnemonic::Call => last += 1,
            _ => first = first.checked_sub(1)?,
        }
    }
    Some(&block[first..=last])
}
