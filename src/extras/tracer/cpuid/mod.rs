//! Hides the processor's random number generator, which `std::random_device` and BoringSSL would use.
//!
//! `rdrand` cannot be trapped, but `cpuid` can on most processors. Its stops do not count as steps of the schedule,
//! so a program that uses no such generator runs the same on the others. There, `random_device.rs` covers its
//! most common user.
mod random_device;

use nix::libc;
use nix::sys::signal::Signal;
use nix::sys::wait::WaitStatus;
use nix::unistd::Pid;
use raw_cpuid::CpuIdResult;
use raw_cpuid::native_cpuid::cpuid_count;

use super::scheduler::Tracer;
use super::tracee::{Call, Result};

const CPUID: [u8; 2] = [0x0f, 0xa2];
const ARCH_SET_CPUID: u64 = 0x1012;

const RDRAND: u32 = 1 << 30;
const RDSEED: u32 = 1 << 18;
const CORE_NUMBER: u32 = 0xff << 24;

impl Tracer {
    /// Makes `cpuid` fault in the thread of `call` and in its descendants, until they execute another program.
    pub fn trap_cpuid(&mut self, call: &Call) -> Result<()> {
        if self.execute(&call.replaced(libc::SYS_arch_prctl, &[ARCH_SET_CPUID, 0]))? < 0 {
            random_device::replace(call)?;
        }
        self.enter_again(call)
    }
}

/// Emulates `cpuid`, if that has caused this stop. Returns `true` if it has.
pub fn emulate_cpuid(status: WaitStatus, process: Pid) -> Result<bool> {
    let WaitStatus::Stopped(thread, Signal::SIGSEGV) = status else { return Ok(false) };
    let mut call = Call::of(thread, process)?;
    if !matches!(call.read(call.registers.rip), Ok(CPUID)) {
        return Ok(false);
    }
    let registers = &mut call.registers;
    let (leaf, subleaf) = (registers.rax as u32, registers.rcx as u32);
    let CpuIdResult { eax, mut ebx, mut ecx, mut edx } = cpuid_count(leaf, subleaf);
    match (leaf, subleaf) {
        (1, _) => (ebx, ecx) = (ebx & !CORE_NUMBER, ecx & !RDRAND),
        (7, 0) => ebx &= !RDSEED,
        (0xb | 0x1f, _) => edx = 0, // the number of the core
        _ => {}
    }
    [registers.rax, registers.rbx, registers.rcx, registers.rdx] = [eax, ebx, ecx, edx].map(u64::from);
    registers.rip += CPUID.len() as u64;
    call.store().map(|()| true)
}
