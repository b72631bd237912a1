//! Generates trampolines: copies of a few instructions, with a countdown before each site that traps at zero.
//!
//! A site that does not trap costs about a nanosecond, where a breakpoint would cost some 40 microseconds.
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::sync::Arc;

use iced_x86::{Decoder, DecoderOptions, Instruction, Mnemonic};
use nix::libc::{SYS_futex, user_regs_struct};
use nix::unistd::Pid;

use super::super::tracee::{Call, Result, write_memory};
use super::binary::Section;
use super::sites::{Line, Site};

pub const JUMP_BYTES: usize = 5;

/// The address of two counters: of the sites that do not synchronize, and of those that do. It is below any executable.
pub const COUNTERS: u64 = 0x1f_0000;
/// The words after the counters: the address of the copy before which a countdown has trapped (or 0), and saved
/// registers. They serve all threads, since none is switched in a countdown.
const TRAPPED_AT: u64 = COUNTERS + 16;
const SAVED_RCX: u64 = COUNTERS + 24;
const SAVED_RAX: u64 = COUNTERS + 32;
const SAVED_R11: u64 = COUNTERS + 40;

pub const COUNTDOWN_INSTRUCTIONS: u64 = 5;

const JUMP: u8 = 0xe9;
const LOAD_RCX: [u8; 4] = [0x48, 0x8b, 0x0c, 0x25];
const STORE_RCX: [u8; 4] = [0x48, 0x89, 0x0c, 0x25];
const STORE_RAX: [u8; 4] = [0x48, 0x89, 0x04, 0x25];
const STORE_R11: [u8; 4] = [0x4c, 0x89, 0x1c, 0x25];

/// An instruction that has a copy.
#[derive(Clone, Copy)]
pub struct Moved {
    /// The position of its copy in the trampolines.
    pub offset: usize,
    pub address: u64,
    pub site: Option<Site>,
}

struct Jump {
    address: u64,
    /// The instructions that have moved.
    original: Vec<u8>,
    offset: usize,
    synchronizes: bool,
}

/// The changes to one binary.
#[derive(Default)]
pub struct Patch {
    /// The trampolines, as if they were at address 0 of the binary.
    pub code: Vec<u8>,
    /// The positions in `code` of the 32-bit distances to addresses in the binary.
    relocations: Vec<usize>,
    jumps: Vec<Jump>,
    moved: Vec<Moved>,
    /// Whether most of the code is in no known function.
    pub is_partial: bool,
    /// Whether a function has no sites because its instructions or branch targets are unknown.
    pub skips_functions: bool,
    /// Whether atomic loads and stores are functions, as in a debug build of Rust.
    pub has_known_atomics: bool,
}

impl Patch {
    /// Adds the trampoline for consecutive instructions, which follow all earlier ones.
    pub fn add(&mut self, lines: &[Line], text: &Section) {
        let (start, end) = (lines[0].0.ip(), lines[lines.len() - 1].0.next_ip());
        let original = text.starting_at(start)[..(end - start) as usize].to_vec();
        if self.code.is_empty() {
            self.trap();
        }
        let synchronizes = lines.iter().any(|(_, site)| site.is_some_and(Site::synchronizes));
        self.jumps.push(Jump { address: start, original, offset: self.code.len(), synchronizes });
        for (instruction, site) in lines {
            let address = instruction.ip();
            if let Some(site) = site {
                self.countdown(COUNTERS + 8 * u64::from(site.synchronizes()));
            }
            self.moved.push(Moved { offset: self.code.len(), address, site: *site });
            self.copy(instruction, &text.starting_at(address)[..instruction.len()]);
        }
        self.relative(&[JUMP], end, &[]);
    }

    /// Appends the trap that all countdowns share. It is a system call, which the tracer skips: a breakpoint would
    /// unblock `SIGTRAP` and reset its handler.
    fn trap(&mut self) {
        self.absolute(&[(STORE_RCX, TRAPPED_AT), (STORE_RAX, SAVED_RAX), (STORE_R11, SAVED_R11)]);
        self.code.extend([0xb8, SYS_futex as u8, 0, 0, 0, 0x0f, 0x05]); // mov eax, number; syscall
    }

    fn countdown(&mut self, counter: u64) {
        self.absolute(&[(STORE_RCX, SAVED_RCX), (LOAD_RCX, counter)]);
        self.code.extend([0xe2, 12]); // loop over the next two; unlike dec, it keeps the flags
        self.code.extend([0x48, 0x8d, 0x0d, 21, 0, 0, 0, JUMP]); // lea rcx, [the copy]; jmp trap
        self.code.extend((-(self.code.len() as i32 + 4)).to_le_bytes());
        self.absolute(&[(STORE_RCX, counter), (LOAD_RCX, SAVED_RCX)]);
    }

    /// Appends instructions that each end with an address.
    fn absolute(&mut self, instructions: &[([u8; 4], u64)]) {
        for &(head, address) in instructions {
            self.code.extend_from_slice([head, (address as u32).to_le_bytes()].as_flattened());
        }
    }

    fn copy(&mut self, instruction: &Instruction, bytes: &[u8]) {
        let (target, operand) = (instruction.near_branch_target(), instruction.memory_displacement64());
        let is_call = instruction.mnemonic() == Mnemonic::Call;
        if is_call {
            // Exceptions and backtraces need the original return address.
            self.code.extend([0x50, 0x50]); // push rax, twice
            self.relative(&[0x48, 0x8d, 0x05], instruction.next_ip(), &[]); // lea rax, [return address]
            self.code.extend([0x48, 0x89, 0x44, 0x24, 0x08, 0x58]); // mov [rsp + 8], rax; pop rax
        }
        if target != 0 && (is_call || instruction.mnemonic() == Mnemonic::Jmp) {
            self.relative(&[JUMP], target, &[]);
        } else if is_call {
            self.relative(&[0xff, 0x25], operand, &[]); // jmp [operand]
        } else if target != 0 || instruction.is_ip_rel_memory_operand() {
            let mut decoder = Decoder::new(64, bytes, DecoderOptions::NONE);
            let decoded = decoder.decode();
            let offsets = decoder.get_constant_offsets(&decoded);
            if target != 0 {
                let condition = bytes[offsets.immediate_offset() - 1] & 0x0f;
                self.relative(&[0x0f, 0x80 | condition], target, &[]);
            } else {
                let (head, rest) = bytes.split_at(offsets.displacement_offset());
                self.relative(head, operand, &rest[4..]);
            }
        } else {
            self.code.extend_from_slice(bytes);
        }
    }

    /// Appends an instruction that has the distance from its end to `target` between `head` and `tail`.
    fn relative(&mut self, head: &[u8], target: u64, tail: &[u8]) {
        self.code.extend_from_slice(head);
        self.relocations.push(self.code.len());
        let end = self.code.len() + 4 + tail.len();
        self.code.extend((target.wrapping_sub(end as u64) as u32).to_le_bytes());
        self.code.extend_from_slice(tail);
    }
}

/// A patch in the memory of a process.
#[derive(Clone)]
pub struct Placed {
    pub patch: Arc<Patch>,
    /// The bias of its module.
    pub bias: u64,
    /// The address of its trampolines.
    pub area: u64,
}

impl Placed {
    /// Returns the instruction whose copy is at `address`, with its original address in memory.
    pub fn moved(&self, address: u64) -> Option<Moved> {
        let all = &self.patch.moved;
        let moved = all
            [all.binary_search_by_key(&address.checked_sub(self.area)?, |moved| moved.offset as u64).ok()?];
        Some(Moved { address: moved.address.wrapping_add(self.bias), ..moved })
    }

    /// Returns the address of the copy of the instruction at `address`, if that is now in the middle of a jump.
    pub fn copy_of_overwritten(&self, stop: &Call, address: u64) -> Option<u64> {
        let (all, address) = (&self.patch.moved, address.wrapping_sub(self.bias));
        let moved = all[all.binary_search_by_key(&address, |moved| moved.address).ok()?];
        let jump = self.jump_to(moved);
        ((1..JUMP_BYTES as u64).contains(&(address - jump.address)) && self.has_jump(stop, jump))
            .then_some(self.area + moved.offset as u64)
    }

    fn jump_to(&self, moved: Moved) -> &Jump {
        &self.patch.jumps[self.patch.jumps.partition_point(|jump| jump.offset <= moved.offset) - 1]
    }

    fn encode(&self, jump: &Jump) -> [u8; JUMP_BYTES] {
        let (mut bytes, end) = ([JUMP; JUMP_BYTES], self.bias.wrapping_add(jump.address + JUMP_BYTES as u64));
        bytes[1..]
            .copy_from_slice(&((self.area + jump.offset as u64).wrapping_sub(end) as u32).to_le_bytes());
        bytes
    }

    fn has_jump(&self, stop: &Call, jump: &Jump) -> bool {
        stop.read(jump.address.wrapping_add(self.bias)).is_ok_and(|bytes| bytes == self.encode(jump))
    }

    /// Returns `false` before [`write`](Self::write), and after the library has been loaded again.
    pub fn is_written(&self, stop: &Call) -> bool {
        self.patch.jumps.iter().take(16).any(|jump| self.has_jump(stop, jump))
    }

    /// Writes the trampolines, and the jumps into the binary. Skips modified code.
    pub fn write(&self, stop: &Call) -> io::Result<()> {
        let Patch { code, relocations, jumps, .. } = &*self.patch;
        let (Some(first), Some(last)) = (jumps.first(), jumps.last()) else { return Ok(()) };
        let (mut code, shift) = (code.clone(), self.area.wrapping_sub(self.bias) as u32);
        for &position in relocations {
            if let Some(distance) = code[position..].first_chunk_mut() {
                *distance = u32::from_le_bytes(*distance).wrapping_sub(shift).to_le_bytes();
            }
        }
        let memory = memory(stop)?;
        memory.write_all_at(&code, self.area)?;
        let mut text = vec![0; (last.address - first.address) as usize + last.original.len()];
        memory.read_exact_at(&mut text, first.address.wrapping_add(self.bias))?;
        for jump in jumps {
            let bytes = &mut text[(jump.address - first.address) as usize..];
            if bytes.starts_with(&jump.original) {
                bytes[..JUMP_BYTES].copy_from_slice(&self.encode(jump));
            }
        }
        memory.write_all_at(&text, first.address.wrapping_add(self.bias))
    }

    /// Removes the jump to the trampoline in which a thread has stopped, unless one of its sites synchronizes.
    pub fn remove_jump(&self, stop: &Call) -> Option<()> {
        let jump = self.jump_to(self.moved(stop.registers.rip)?);
        if jump.synchronizes || !self.has_jump(stop, jump) {
            return None;
        }
        memory(stop)
            .ok()?
            .write_all_at(&jump.original[..JUMP_BYTES], jump.address.wrapping_add(self.bias))
            .ok()
    }
}

fn memory(stop: &Call) -> io::Result<File> {
    File::options().read(true).write(true).open(format!("/proc/{}/mem", stop.thread))
}

/// Sets the counters for a thread that is about to run.
pub fn write_counters(thread: Pid, [first, second]: [u64; 2]) -> Result<()> {
    write_memory(thread, COUNTERS, [first, second, 0].map(u64::to_le_bytes).as_flattened())
}

/// Returns the counters, and if the thread is in a trap, the registers with which it continues at its site.
pub fn read_counters(stop: &Call) -> Result<([u64; 2], Option<Call>)> {
    let mut words = [[0; 8]; 6];
    stop.read_some(COUNTERS, words.as_flattened_mut())?;
    let [first, second, rip, rcx, rax, r11] = words.map(u64::from_le_bytes);
    let registers = user_regs_struct { rip, rcx, rax, r11, orig_rax: u64::MAX, ..stop.registers };
    Ok(([first, second], (rip != 0).then_some(Call { registers, ..*stop })))
}
