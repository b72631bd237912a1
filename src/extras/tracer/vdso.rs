//! A replacement for the kernel's vDSO, through which a program reads the virtual clock without stopping.
//!
//! About half of the system calls of Go, Node.js and Java are clock readings. Before a thread runs, the tracer grants
//! its process a number of readings, at the present cost each, and afterwards it charges those that were used. When none
//! is left, the function makes the system call. The other functions of the kernel's vDSO are absent, so runtimes use
//! system calls for them.
use distlab_sim::Time;
use nix::libc;
use nix::sys::ptrace::{self, AddressType};
use nix::unistd::Pid;

use super::scheduler::Tracer;
use super::tracee::{Call, Error, Result, write_memory};
use super::watchdog::needs_real_clock;

const PAGE: u64 = 4096;
const READINGS_PER_GRANT: u64 = 32;

/// The offset of a page after the image, into which the tracer writes the arguments that it replaces.
pub const ARGUMENT_BUFFER: u64 = 2 * PAGE;

/// The machine code of `clock_gettime(clock: edi, result: rsi)`. The page after it starts with four words: the
/// number of readings left, the values of the last one on the wall clock and on the monotonic clock, and the
/// negated cost of one.
#[rustfmt::skip]
const CLOCK_GETTIME: &[u8] = &[
    0x83, 0xff, 0x01,                         // cmp   edi, CLOCK_MONOTONIC
    0x77, 0x35,                               // ja    slow
    0x4c, 0x8d, 0x05, 0xf4, 0x0b, 0x00, 0x00, // lea   r8, [the next page]
    0x49, 0x8b, 0x08,                         // mov   rcx, [r8]
    0xe3, 0x29,                               // jrcxz slow
    0x48, 0xff, 0xc9,                         // dec   rcx
    0x49, 0x89, 0x08,                         // mov   [r8], rcx
    0x49, 0x8b, 0x40, 0x18,                   // mov   rax, [r8 + 24]
    0x48, 0x0f, 0xaf, 0xc1,                   // imul  rax, rcx
    0x89, 0xff,                               // mov   edi, edi
    0x49, 0x03, 0x44, 0xf8, 0x08,             // add   rax, [r8 + 8 * rdi + 8]
    0x31, 0xd2,                               // xor   edx, edx
    0xb9, 0x00, 0xca, 0x9a, 0x3b,             // mov   ecx, 1000000000
    0x48, 0xf7, 0xf1,                         // div   rcx
    0x48, 0x89, 0x06,                         // mov   [rsi], rax
    0x48, 0x89, 0x56, 0x08,                   // mov   [rsi + 8], rdx
    0x31, 0xc0,                               // xor   eax, eax
    0xc3,                                     // ret
    0xb8, 0xe4, 0x00, 0x00, 0x00,             // slow: mov eax, SYS_clock_gettime
    0x0f, 0x05,                               // syscall
    0xc3,                                     // ret
];

// The offsets of the parts of the ELF image.
const SEGMENTS: u64 = 0x40;
const DYNAMIC: u64 = 0xc0;
const HASH: u64 = 0x180;
const SYMBOLS: u64 = 0x200;
const SYMBOL_VERSIONS: u64 = 0x240;
const VERSIONS: u64 = 0x280;
const STRINGS: u64 = 0x300;
const CODE: u64 = 0x400;

/// Returns a minimal ELF shared object that exports `__vdso_clock_gettime`.
fn image() -> Vec<u8> {
    let mut image = vec![0; PAGE as usize];
    let strings = b"\0__vdso_clock_gettime\0linux-vdso.so.1\0LINUX_2.6\0";
    for (offset, bytes) in [(0, &b"\x7fELF\x02\x01\x01"[..]), (STRINGS, strings), (CODE, CLOCK_GETTIME)] {
        image[offset as usize..][..bytes.len()].copy_from_slice(bytes);
    }
    let mut put = |offset: u64, width: usize, fields: &[u64]| {
        for (slot, field) in image[offset as usize..].chunks_mut(width).zip(fields) {
            slot.copy_from_slice(&field.to_le_bytes()[..width]);
        }
    };
    put(16, 2, &[libc::ET_DYN.into(), libc::EM_X86_64.into(), libc::EV_CURRENT.into()]);
    put(32, 8, &[SEGMENTS]); // e_phoff
    put(52, 2, &[64, 56, 2]); // e_ehsize, e_phentsize, e_phnum
    put(SEGMENTS, 4, &[libc::PT_LOAD.into(), (libc::PF_R | libc::PF_X).into()]);
    put(SEGMENTS + 8, 8, &[0, 0, 0, PAGE, PAGE, PAGE]); // offset, two addresses, two sizes, alignment
    put(SEGMENTS + 56, 4, &[libc::PT_DYNAMIC.into(), libc::PF_R.into()]);
    put(SEGMENTS + 64, 8, &[DYNAMIC, DYNAMIC, DYNAMIC, HASH - DYNAMIC, HASH - DYNAMIC, 8]);
    // DT_HASH, DT_STRTAB, DT_SYMTAB, DT_STRSZ, DT_SYMENT and DT_SONAME, each with its value.
    put(DYNAMIC, 8, &[4, HASH, 5, STRINGS, 6, SYMBOLS, 10, strings.len() as u64, 11, 24, 14, 22]);
    put(DYNAMIC + 96, 8, &[0x6fff_fffc, VERSIONS, 0x6fff_fff0, SYMBOL_VERSIONS]); // DT_VERDEF, DT_VERSYM
    put(VERSIONS, 2, &[1, 0, 2, 1]); // version 2 is LINUX_2.6
    put(VERSIONS + 8, 4, &[0x03ae_75f6, 20, 0, 38]); // vd_hash, vd_aux, vd_next, vda_name
    put(SYMBOL_VERSIONS, 2, &[0, 2]);
    put(HASH, 4, &[1, 2, 1]); // one bucket, two symbols, and the bucket starts at symbol 1
    put(SYMBOLS + 24, 4, &[1]); // the name of symbol 1
    put(SYMBOLS + 28, 2, &[0x12, 1]); // a global function, defined in section 1
    put(SYMBOLS + 32, 8, &[CODE, CLOCK_GETTIME.len() as u64]);
    image
}

/// The readings that a process has left. They are valid while the time is `now`.
#[derive(Clone, Copy)]
pub struct Grant {
    process: Pid,
    now: Time,
    readings: u64,
    cost: Time,
}

impl Tracer {
    /// Maps the image into a new program. Returns its address, or `None` if the system forbids the mapping.
    pub fn map_vdso(&mut self, entry: &Call) -> Result<Option<u64>> {
        let protection = (libc::PROT_READ | libc::PROT_WRITE | libc::PROT_EXEC) as u64;
        let flags = (libc::MAP_PRIVATE | libc::MAP_ANONYMOUS) as u64;
        let result = self.inject(entry, libc::SYS_mmap, &[0, 3 * PAGE, protection, flags, u64::MAX, 0])?;
        let Ok(address) = u64::try_from(result) else { return Ok(None) };
        entry.write(address, &image())?;
        self.thread(entry.thread)?.vdso = Some(address);
        Ok(Some(address))
    }

    /// Returns the address of the page for the arguments that the tracer replaces.
    pub fn argument_buffer(&mut self, call: &Call) -> Result<u64> {
        let missing = || Error::Fatal(needs_real_clock("needs executable memory, which this system forbids"));
        Ok(self.thread(call.thread)?.vdso.ok_or_else(missing)? + ARGUMENT_BUFFER)
    }

    /// Writes to the start of that page, and returns its address.
    pub fn write_argument(&mut self, call: &Call, bytes: &[u8]) -> Result<u64> {
        let address = self.argument_buffer(call)?;
        call.write(address, bytes).map(|()| address)
    }

    /// Grants readings to a thread that is about to run.
    pub fn grant_readings(&mut self, id: Pid, process: Pid) -> Result<()> {
        let Some(vdso) = self.thread(id)?.vdso else { return Ok(()) };
        let (now, cost, readings) = (self.clock.now, self.clock.reading_cost(), READINGS_PER_GRANT);
        if self.grant.is_some_and(|old| old.process == process && old.now == now) {
            return Ok(());
        }
        self.grant = Some(Grant { process, now, readings, cost });
        let last = |clock| self.clock.read(clock).saturating_add(readings * cost);
        let words = [readings, last(libc::CLOCK_REALTIME), last(libc::CLOCK_MONOTONIC), cost.wrapping_neg()];
        write_memory(id, vdso + PAGE, words.map(u64::to_le_bytes).as_flattened())
    }

    /// Charges the readings that a thread has used before its stop.
    pub fn charge_readings(&mut self, stop: &Call) -> Result<()> {
        if let (Some(vdso), Some(grant)) = (self.thread(stop.thread)?.vdso, &mut self.grant)
            && grant.readings > 0
        {
            // This happens at every stop, and is faster than `read_word`.
            let left = (ptrace::read(stop.thread, (vdso + PAGE) as AddressType)? as u64).min(grant.readings);
            self.clock.charge_readings(grant.readings - left, grant.cost);
            (grant.now, grant.readings) = (self.clock.now, left);
        }
        Ok(())
    }
}
