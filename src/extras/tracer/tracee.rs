//! Access to the registers and the memory of a stopped thread.
use std::ffi::OsStr;
use std::io::{IoSlice, IoSliceMut};
use std::ops::Range;
use std::os::unix::ffi::OsStrExt;
use std::path::PathBuf;

use distlab_sim::Time;
use nix::errno::Errno;
use nix::libc::user_regs_struct;
use nix::sys::ptrace;
use nix::sys::uio::{RemoteIoVec, process_vm_readv, process_vm_writev};
use nix::unistd::Pid;

use super::clock::SECOND;
use crate::program::Failure;

/// The encoding of the `syscall` instruction.
pub const SYSCALL_INSTRUCTION: [u8; 2] = [0x0f, 0x05];

/// The offset of `rax`, which holds the result of a system call, in ptrace's user area.
pub const RESULT_REGISTER: ptrace::AddressType = std::mem::offset_of!(user_regs_struct, rax) as _;

/// The reason why the handling of a stop ended early.
pub enum Error {
    /// `ESRCH` means that the thread is dead. Any other code becomes the result of its system call.
    Os(Errno),
    /// The program cannot continue.
    Fatal(Failure),
}

pub type Result<T> = std::result::Result<T, Error>;

impl From<Errno> for Error {
    fn from(errno: Errno) -> Self {
        Self::Os(errno)
    }
}

/// The layout of a time in memory: seconds, then a fraction. The value is the fraction's unit in nanoseconds.
#[derive(Clone, Copy)]
pub enum TimeFormat {
    Timespec = 1,
    Timeval = 1000,
}

/// A stopped thread with a copy of its registers, usually at the entry of a system call.
#[derive(Clone, Copy)]
pub struct Call {
    pub thread: Pid,
    pub process: Pid,
    pub registers: user_regs_struct,
}

impl Call {
    pub fn of(thread: Pid, process: Pid) -> Result<Self> {
        Ok(Self { thread, process, registers: ptrace::getregs(thread)? })
    }

    pub fn number(&self) -> i64 {
        self.registers.orig_rax as i64
    }

    pub fn arguments(&self) -> [u64; 6] {
        let user_regs_struct { rdi, rsi, rdx, r10, r8, r9, .. } = self.registers;
        [rdi, rsi, rdx, r10, r8, r9]
    }

    /// Returns the link in `/proc` for the descriptor in argument `index`.
    pub fn descriptor_path(&self, index: usize) -> PathBuf {
        format!("/proc/{}/fd/{}", self.thread, self.arguments()[index] as i32).into()
    }

    /// Returns a copy with one argument changed.
    pub fn with_argument(mut self, index: usize, value: u64) -> Self {
        let user_regs_struct { rdi, rsi, rdx, r10, r8, r9, .. } = &mut self.registers;
        *[rdi, rsi, rdx, r10, r8, r9][index] = value;
        self
    }

    /// Returns a copy that describes another system call.
    pub fn replaced(mut self, number: i64, arguments: &[u64]) -> Self {
        self.registers.orig_rax = number as u64;
        arguments.iter().enumerate().fold(self, |call, (index, &value)| call.with_argument(index, value))
    }

    /// Writes the registers to the thread.
    pub fn store(&self) -> Result<()> {
        Ok(ptrace::setregs(self.thread, self.registers)?)
    }

    /// Makes the call return `result`. At the entry of the call, the kernel then skips it.
    pub fn finish(mut self, result: i64) -> Result<()> {
        (self.registers.orig_rax, self.registers.rax) = (u64::MAX, result as u64);
        self.store()
    }

    /// Makes the call fail with `errno`.
    pub fn fail(self, errno: Errno) -> Result<()> {
        self.finish(-(errno as i64))
    }

    /// Makes the thread enter the call again when it is resumed.
    pub fn rewind(mut self) -> Result<()> {
        self.registers.rip -= SYSCALL_INSTRUCTION.len() as u64;
        self.finish(self.number())
    }

    /// Returns the address of `length` unused bytes of stack, below the ABI's red zone.
    pub fn scratch(&self, length: usize) -> u64 {
        self.registers.rsp.wrapping_sub(128 + length as u64) & !7
    }

    /// Reads up to the end of `buffer` or of the mapped memory, and returns the number of bytes.
    pub fn read_some(&self, address: u64, buffer: &mut [u8]) -> Result<usize> {
        let remote = RemoteIoVec { base: address as usize, len: buffer.len() };
        Ok(process_vm_readv(self.thread, &mut [IoSliceMut::new(buffer)], &[remote])?)
    }

    pub fn read<const N: usize>(&self, address: u64) -> Result<[u8; N]> {
        let mut bytes = [0; N];
        if self.read_some(address, &mut bytes)? == N { Ok(bytes) } else { Err(Errno::EFAULT.into()) }
    }

    /// Returns the string at `address`, which is empty if it cannot be read. The kernel reports that error.
    pub fn read_path(&self, address: u64) -> Vec<u8> {
        let mut bytes = [0; nix::libc::PATH_MAX as usize - 1];
        let _ = self.read_some(address, &mut bytes);
        bytes.iter().copied().take_while(|&byte| byte != 0).collect()
    }

    pub fn read_word(&self, address: u64) -> Result<u64> {
        self.read(address).map(u64::from_le_bytes)
    }

    pub fn read_pair(&self, address: u64) -> Result<(u64, u64)> {
        let both = u128::from_le_bytes(self.read(address)?);
        Ok((both as u64, (both >> 64) as u64))
    }

    pub fn read_time(&self, address: u64, format: TimeFormat) -> Result<Time> {
        let (seconds, fraction) = self.read_pair(address)?;
        let is_excessive = fraction >= SECOND / format as u64 && self.number() != nix::libc::SYS_select;
        if (seconds as i64) < 0 || (fraction as i64) < 0 || is_excessive {
            return Err(Errno::EINVAL.into());
        }
        Ok(seconds.saturating_mul(SECOND).saturating_add(fraction.saturating_mul(format as u64)))
    }

    /// Writes `bytes`, unless `address` is null, which marks an optional result as unwanted.
    pub fn write(&self, address: u64, bytes: &[u8]) -> Result<()> {
        if address == 0 { Ok(()) } else { write_memory(self.thread, address, bytes) }
    }

    /// Writes a result to the optional buffer in argument `index`. The next argument points to its size, and gets
    /// the length of the result.
    pub fn write_sized(&self, index: usize, bytes: &[u8]) -> Result<()> {
        let (address @ 1.., size) = (self.arguments()[index], self.arguments()[index + 1]) else {
            return Ok(());
        };
        self.write(address, &bytes[..bytes.len().min(u32::from_le_bytes(self.read(size)?) as usize)])?;
        self.write(size, &(bytes.len() as u32).to_le_bytes())
    }

    pub fn write_time(&self, address: u64, time: Time, format: TimeFormat) -> Result<()> {
        let fields = [(time / SECOND).to_le_bytes(), (time % SECOND / format as u64).to_le_bytes()];
        self.write(address, fields.as_flattened())
    }
}

/// Returns an address that is not optional, or `EFAULT` if it is null.
pub fn required(address: u64) -> Result<u64> {
    if address == 0 { Err(Errno::EFAULT.into()) } else { Ok(address) }
}

/// A part of a file in the memory of a process.
pub struct Mapping {
    pub addresses: Range<u64>,
    /// The position in the file of the first address.
    pub offset: u64,
    pub inode: u64,
    pub path: PathBuf,
}

/// Returns the mappings of files in the process of `thread`.
pub fn file_mappings(thread: Pid) -> Vec<Mapping> {
    let mapping = |line: &[u8]| {
        let (fields, path) = line.split_at(line.iter().position(|&byte| byte == b'/')?);
        let fields = str::from_utf8(fields).ok()?;
        let mut bounds = fields.split(['-', ' ']).map(|bound| u64::from_str_radix(bound, 16).ok());
        let offset = u64::from_str_radix(fields.split(' ').nth(2)?, 16).ok()?;
        let inode = fields.split(' ').nth(4)?.parse().ok()?;
        Some(Mapping {
            addresses: bounds.next()??..bounds.next()??,
            offset,
            inode,
            path: OsStr::from_bytes(path).into(),
        })
    };
    let maps = std::fs::read(format!("/proc/{thread}/maps")).unwrap_or_default();
    maps.split(|&byte| byte == b'\n').filter_map(mapping).collect()
}

pub fn write_memory(thread: Pid, address: u64, bytes: &[u8]) -> Result<()> {
    let remote = RemoteIoVec { base: address as usize, len: bytes.len() };
    let written = process_vm_writev(thread, &[IoSlice::new(bytes)], &[remote])?;
    if written == bytes.len() { Ok(()) } else { Err(Errno::EFAULT.into()) }
}
