//! Seeded ids of processes and threads. Programs use their ids in random seeds, unique names and logs.
#![allow(non_upper_case_globals)] // libc's names of system calls, used as patterns

use std::collections::BTreeMap;

use distlab_sim::{Purpose, Rng};
use nix::libc::*;
use nix::unistd::Pid;

use super::kernel::restore_stop_code;
use super::scheduler::Tracer;
use super::tracee::{Call, Result};

/// The lowest virtual id. It is above the kernel's limit, so it never names a real process.
const FIRST_VIRTUAL_ID: u64 = (1 << 22) + 1;

/// The offset of `si_pid` in `siginfo_t`.
const SENDER_OFFSET: u64 = 16;

/// The virtual ids, which are consecutive. They outlast their processes, which may still be waited for.
pub struct Ids {
    first: i32,
    real: Vec<Pid>,
    by_real: BTreeMap<Pid, i32>,
}

impl Ids {
    pub fn new(seed: u64) -> Self {
        let first = FIRST_VIRTUAL_ID + Rng::stream(seed, Purpose::Node, 0, 1).below(FIRST_VIRTUAL_ID);
        Self { first: first as i32, real: Vec::new(), by_real: BTreeMap::new() }
    }

    /// Gives a new thread or process its id.
    pub fn assign(&mut self, real: Pid) -> i32 {
        let id = self.first + self.real.len() as i32;
        self.real.push(real);
        self.by_real.insert(real, id);
        id
    }

    pub fn virtual_id(&mut self, real: Pid) -> i32 {
        self.by_real.get(&real).copied().unwrap_or_else(|| self.assign(real))
    }

    /// Returns the id of a process of the program. Any other has the id 0, as outside of a namespace.
    pub fn member_id(&self, real: Pid) -> i32 {
        self.by_real.get(&real).filter(|_| real != Pid::this()).map_or(0, |&id| id)
    }

    /// Returns the id of a parent, which is 1 for an orphan.
    pub fn parent_id(&mut self, real: Pid) -> i32 {
        if real == Pid::this() { self.virtual_id(real) } else { self.member_id(real).max(1) }
    }

    /// Returns `true` for an id that may be that of another program.
    pub fn is_foreign(&self, real: Pid) -> bool {
        (real.as_raw() as u64) < FIRST_VIRTUAL_ID && !self.by_real.contains_key(&real)
    }

    /// Returns the virtual ids in order, each with its real one, unless a later thread has reused that.
    pub fn all(&self) -> impl Iterator<Item = (i32, Pid)> {
        (self.first..).zip(self.real.iter().copied()).filter(|(id, real)| self.by_real[real] == *id)
    }

    /// Translates the id of a thread, a process or, if it is negative, a group. Other numbers stay as they are.
    pub fn real_id(&self, id: i32) -> i32 {
        let index = id.unsigned_abs().wrapping_sub(self.first as u32) as usize;
        self.real.get(index).map_or(id, |real| real.as_raw() * id.signum())
    }

    /// Translates the ids in a path below `/proc`. Returns `None` if it has none.
    pub fn real_path(&self, path: &[u8]) -> Option<String> {
        let path = str::from_utf8(path).ok().filter(|path| path.starts_with("/proc/"))?;
        let part = |part: &str| part.parse().map_or_else(|_| part.into(), |id| self.real_id(id).to_string());
        Some(path.split('/').map(part).collect::<Vec<_>>().join("/")).filter(|real| real != path)
    }
}

impl Tracer {
    /// Returns a copy of `call` with real ids in its arguments.
    pub fn with_real_ids(&self, call: &Call) -> Call {
        let indices = match call.number() {
            SYS_tgkill | SYS_rt_tgsigqueueinfo | SYS_setpgid => 0..2,
            SYS_waitid | SYS_getpriority | SYS_setpriority | SYS_ioprio_get | SYS_ioprio_set => 1..2,
            SYS_fcntl => 2..3,
            _ => 0..1,
        };
        let real = |index: usize| self.ids.real_id(call.arguments()[index] as i32) as u64;
        indices.fold(*call, |changed, index| changed.with_argument(index, real(index)))
    }

    /// Executes a call whose arguments or result are ids.
    pub fn execute_with_ids(&mut self, call: &Call) -> Result<()> {
        let result = self.execute(&self.with_real_ids(call))?;
        self.finish_with_ids(call, result)
    }

    /// Completes a call that the kernel has executed, and replaces the real ids and CPU times in its results.
    pub fn finish_with_ids(&mut self, call: &Call, mut result: i64) -> Result<()> {
        let [_, _, information, usage, waitid_usage, _] = call.arguments();
        match call.number() {
            SYS_getppid => result = self.ids.parent_id(Pid::from_raw(result as i32)).into(),
            SYS_getsid if result > 0 => result = self.ids.member_id(Pid::from_raw(result as i32)).into(),
            SYS_getpgid | SYS_getpgrp | SYS_setsid | SYS_wait4 | SYS_fcntl if result > 0 => {
                result = self.ids.virtual_id(Pid::from_raw(result as i32)).into();
                if call.number() == SYS_wait4 {
                    call.write(usage, &[0; size_of::<rusage>()])?;
                }
            }
            SYS_waitid if result == 0 && information != 0 => {
                self.translate_sender(call, information)?;
                call.write(waitid_usage, &[0; size_of::<rusage>()])?;
            }
            _ => {}
        }
        call.finish(result)
    }

    /// Executes a call that reads or writes an id at `address`.
    pub fn execute_with_id_at(&mut self, call: &Call, address: u64) -> Result<()> {
        let id = i32::from_le_bytes(call.read(address)?);
        if self.ids.real_id(id) != id {
            call.write(address, &self.ids.real_id(id).to_le_bytes())?;
        }
        self.execute(call)?;
        self.translate_id_at(call, address)
    }

    /// Replaces the id in the `siginfo_t` at `address`, or adds the overruns if the sender is a timer.
    pub fn translate_sender(&mut self, call: &Call, address: u64) -> Result<()> {
        let code = address.wrapping_add(std::mem::offset_of!(siginfo_t, si_code) as u64);
        restore_stop_code(call, code)?;
        if call.read(code)? == SI_TIMER.to_le_bytes() {
            return self.on_timer_signal(call, address + SENDER_OFFSET, address + SENDER_OFFSET + 4);
        }
        self.translate_id_at(call, address.wrapping_add(SENDER_OFFSET))
    }

    /// Replaces the real id at `address`, if it is that of a process of the program.
    pub fn translate_id_at(&self, call: &Call, address: u64) -> Result<()> {
        let real = Pid::from_raw(i32::from_le_bytes(call.read(address)?));
        self.ids.by_real.get(&real).map_or(Ok(()), |id| call.write(address, &id.to_le_bytes()))
    }
}
