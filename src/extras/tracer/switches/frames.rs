//! Finds functions and unwinds stacks with `.eh_frame`, which stripped binaries have too.
use std::ops::Range;
use std::path::PathBuf;

use gimli::{
    BaseAddresses, CfaRule, CieOrFde, EhFrame, EhFrameOffset, LittleEndian, RegisterRule, UnwindContext,
    UnwindSection, X86_64,
};
use nix::libc::SYS_clone;

use super::super::scheduler::Thread;
use super::super::tracee::Call;
use super::binary::{Module, Section};

const MAX_FRAMES: usize = 32;

/// The position of a thread in its program.
#[derive(Clone, Default)]
#[non_exhaustive]
pub struct Place {
    /// The function, system call or kind of instruction at which the thread is.
    pub operation: String,
    /// The stack frames in the program's own code, innermost first: a file, and an address as `addr2line` takes it.
    pub frames: Vec<(PathBuf, u64)>,
}

impl Place {
    /// Returns the position of a thread whose code is not patched. Its operation is a lock function, or empty.
    pub(crate) fn of_thread(thread: &Thread) -> Self {
        let unwind = |stop| Self::of(stop, &Module::all(thread.id), String::new());
        Call::of(thread.id, thread.process).map(unwind).unwrap_or_default()
    }

    /// Unwinds the stack of a stopped thread. A lock function on it replaces `operation`.
    pub(super) fn of(mut stop: Call, modules: &[Module], operation: String) -> Self {
        let mut place = Self { operation, frames: Vec::new() };
        if stop.number() == SYS_clone {
            // The unwind table of glibc's `clone` ends before its system call, which has two bytes.
            stop.registers.rip = stop.registers.rip.wrapping_sub(3);
        }
        for _ in 0..MAX_FRAMES {
            let Some(module) = modules.iter().find(|module| module.contains(stop.registers.rip)) else {
                break;
            };
            let (binary, address) = (&module.binary, stop.registers.rip.wrapping_sub(module.bias));
            if let Some((_, name)) = binary.lock_functions.iter().find(|(code, _)| code.contains(&address)) {
                place.operation = (*name).into();
            } else if module.is_own {
                place.frames.push((binary.path.clone(), address));
            } else if binary.language.is_some() {
                break;
            }
            let Some(caller) = binary.frame_table().and_then(|table| table.caller(stop, address)) else {
                break;
            };
            stop = caller;
        }
        place
    }
}

pub struct FrameTable {
    section: Section,
    /// The functions in order, each with the offset of its entry in the section.
    entries: Vec<(Range<u64>, usize)>,
}

impl FrameTable {
    pub fn new(section: Section) -> Self {
        let table = EhFrame::new(&section.bytes, LittleEndian);
        let bases = BaseAddresses::default().set_eh_frame(section.address);
        let (mut unread, mut entries) = (table.entries(&bases), Vec::new());
        while let Ok(Some(entry)) = unread.next() {
            if let CieOrFde::Fde(entry) = entry
                && let Ok(entry) = entry.parse(EhFrame::cie_from_offset)
                && !entry.is_signal_trampoline()
            {
                entries.push((entry.initial_address()..entry.end_address(), entry.offset()));
            }
        }
        entries.sort_by_key(|(function, _)| function.start);
        entries.dedup_by(|later, earlier| later.0.start < earlier.0.end);
        Self { section, entries }
    }

    pub fn functions(&self) -> impl Iterator<Item = Range<u64>> {
        self.entries.iter().map(|(function, _)| function.clone())
    }

    /// Returns the frame that has called the function at `address`, with `rip` inside its call instruction.
    fn caller(&self, mut frame: Call, address: u64) -> Option<Call> {
        let table = EhFrame::new(&self.section.bytes, LittleEndian);
        let bases = BaseAddresses::default().set_eh_frame(self.section.address);
        let (_, offset) = self.entries.get(self.entries.partition_point(|(code, _)| code.end <= address))?;
        let entry = table.fde_from_offset(&bases, EhFrameOffset(*offset), EhFrame::cie_from_offset).ok()?;
        let mut context = UnwindContext::new();
        let row = entry.unwind_info_for_address(&table, &bases, &mut context, address).ok()?;
        let top = match *row.cfa() {
            CfaRule::RegisterAndOffset { register: X86_64::RSP, offset } => {
                frame.registers.rsp.wrapping_add_signed(offset)
            }
            CfaRule::RegisterAndOffset { register: X86_64::RBP, offset } => {
                frame.registers.rbp.wrapping_add_signed(offset)
            }
            _ => return None,
        };
        let [return_address, base] = [X86_64::RA, X86_64::RBP].map(|register| match row.register(register) {
            Some(RegisterRule::Offset(offset)) => frame.read_word(top.wrapping_add_signed(offset)).ok(),
            _ => None,
        });
        frame.registers.rip = return_address?.checked_sub(1)?;
        (frame.registers.rsp, frame.registers.rbp) = (top, base.unwrap_or(frame.registers.rbp));
        Some(frame)
    }
}
