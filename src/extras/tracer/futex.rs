//! Emulates futexes, with first-in, first-out queues and virtual timeouts.
use std::iter::successors;

use nix::errno::Errno;
use nix::libc::{self, FUTEX_OWNER_DIED, FUTEX_TID_MASK, FUTEX_WAITERS};
use nix::sys::ptrace;
use nix::unistd::Pid;

use super::clock::NEVER;
use super::scheduler::{State, Thread, Tracer};
use super::tracee::{Call, RESULT_REGISTER, Result, SYSCALL_INSTRUCTION, TimeFormat::Timespec};

/// Linux's limit for the list of a thread's robust mutexes.
const MAX_ROBUST_LOCKS: usize = 2048;

#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Futex {
    pub address: u64,
    /// A wake-up reaches the waiters whose bitset intersects its own.
    bitset: u32,
    /// Whether other processes may use the futex.
    is_shared: bool,
    /// Whether it is a lock with priority inheritance, whose waiter makes its call again when it is woken.
    pub is_lock: bool,
}

impl Futex {
    pub fn private(address: u64) -> Self {
        Self { address, bitset: u32::MAX, is_shared: false, is_lock: false }
    }
}

/// Applies the encoded operation of `FUTEX_WAKE_OP` to a word, and returns the result of its comparison.
fn modify_and_compare(call: &Call, address: u64, code: i32) -> Result<bool> {
    let (old, operand, bound) = (i32::from_le_bytes(call.read(address)?), code << 8 >> 20, code << 20 >> 20);
    let operand = if code < 0 { 1 << (operand & 31) } else { operand };
    let values = [operand, old.wrapping_add(operand), old | operand, old & !operand, old ^ operand];
    call.write(address, &values.get((code >> 28 & 7) as usize).ok_or(Errno::ENOSYS)?.to_le_bytes())?;
    let results = [old == bound, old != bound, old < bound, old <= bound, old > bound, old >= bound];
    Ok(*results.get((code >> 24 & 15) as usize).ok_or(Errno::ENOSYS)?)
}

impl Tracer {
    pub fn futex(&mut self, call: &Call) -> Result<()> {
        let [address, flags, value, timeout, target, third_value] = call.arguments();
        let flags = flags as i32;
        let operation = flags & !(libc::FUTEX_PRIVATE_FLAG | libc::FUTEX_CLOCK_REALTIME);
        let has_bitset = matches!(operation, libc::FUTEX_WAIT_BITSET | libc::FUTEX_WAKE_BITSET);
        let bitset = if has_bitset { third_value as u32 } else { u32::MAX };
        let futex =
            Futex { address, bitset, is_shared: flags & libc::FUTEX_PRIVATE_FLAG == 0, is_lock: false };
        let holds =
            |expected: u64| call.read(address).map(|word| u32::from_le_bytes(word) == expected as u32);
        let count = value as u32 as usize;
        match operation {
            _ if !address.is_multiple_of(4) || bitset == 0 => call.fail(Errno::EINVAL),
            libc::FUTEX_WAIT | libc::FUTEX_WAIT_BITSET if !holds(value)? => call.fail(Errno::EAGAIN),
            libc::FUTEX_WAIT | libc::FUTEX_WAIT_BITSET => {
                let is_realtime = has_bitset && flags & libc::FUTEX_CLOCK_REALTIME != 0;
                let clock = if is_realtime { libc::CLOCK_REALTIME } else { libc::CLOCK_MONOTONIC };
                let deadline = match timeout {
                    0 => NEVER,
                    _ if has_bitset => self.clock.when(clock, call.read_time(timeout, Timespec)?),
                    _ => self.clock.after(call.read_time(timeout, Timespec)?),
                };
                self.park_until(call, State::Futex(futex), clock, deadline)?;
                call.fail(Errno::ETIMEDOUT) // a wake-up replaces this result
            }
            libc::FUTEX_WAKE | libc::FUTEX_WAKE_BITSET => {
                call.finish(self.wake_futex(call.process, futex, count))
            }
            libc::FUTEX_CMP_REQUEUE if !holds(third_value)? => call.fail(Errno::EAGAIN),
            libc::FUTEX_REQUEUE | libc::FUTEX_CMP_REQUEUE => {
                let woken = self.wake_futex(call.process, futex, count);
                let moved = self.waiters(call.process, futex, timeout as u32 as usize); // a count in this call
                for &id in &moved {
                    self.thread(id)?.state = State::Futex(Futex { address: target, ..futex });
                }
                call.finish(woken + moved.len() as i64)
            }
            libc::FUTEX_WAKE_OP => {
                let more =
                    if modify_and_compare(call, target, third_value as i32)? { timeout as u32 } else { 0 };
                let woken = self.wake_futex(call.process, futex, count);
                call.finish(
                    woken + self.wake_futex(call.process, Futex { address: target, ..futex }, more as usize),
                )
            }
            libc::FUTEX_LOCK_PI | libc::FUTEX_LOCK_PI2 | libc::FUTEX_TRYLOCK_PI => {
                self.lock(call, futex, operation)
            }
            libc::FUTEX_UNLOCK_PI => self.unlock(call, futex),
            _ => call.fail(Errno::ENOSYS),
        }
    }

    /// Returns the thread whose id is in the word of a lock.
    fn owner(&self, word: u32) -> Pid {
        Pid::from_raw(self.ids.real_id((word & FUTEX_TID_MASK) as i32))
    }

    /// Takes a lock with priority inheritance. Its word gets the real id, which is the one that the C library keeps.
    fn lock(&mut self, call: &Call, futex: Futex, operation: i32) -> Result<()> {
        let [address, flags, _, timeout, ..] = call.arguments();
        let word = u32::from_le_bytes(call.read(address)?);
        if word & FUTEX_TID_MASK == 0 {
            call.write(address, &(word | call.thread.as_raw() as u32).to_le_bytes())?;
            return call.finish(0);
        }
        let is_realtime = operation == libc::FUTEX_LOCK_PI || flags as i32 & libc::FUTEX_CLOCK_REALTIME != 0;
        let clock = if is_realtime { libc::CLOCK_REALTIME } else { libc::CLOCK_MONOTONIC };
        let deadline = match self.owner(word) {
            owner if owner == call.thread => return call.fail(Errno::EDEADLK),
            _ if operation == libc::FUTEX_TRYLOCK_PI => return call.fail(Errno::EAGAIN),
            _ if timeout == 0 => NEVER,
            _ => self.clock.when(clock, call.read_time(timeout, Timespec)?),
        };
        let has_expired = deadline <= self.clock.now;
        call.write(address, &(word | FUTEX_WAITERS).to_le_bytes())?;
        self.park_until(call, State::Futex(Futex { is_lock: true, ..futex }), clock, deadline)?;
        if has_expired { call.fail(Errno::ETIMEDOUT) } else { call.rewind() }
    }

    /// Hands a lock with priority inheritance to its first waiter in this process, or else frees it.
    fn unlock(&mut self, call: &Call, futex: Futex) -> Result<()> {
        if self.owner(u32::from_le_bytes(call.read(futex.address)?)) != call.thread {
            return call.fail(Errno::EPERM);
        }
        let mut word = 0;
        if let [next] = self.waiters(call.process, futex, 1)[..] {
            if !matches!(self.thread(next)?.state, State::Futex(Futex { is_lock: true, .. })) {
                return call.fail(Errno::EINVAL);
            }
            let mut wait = Call::of(next, call.process)?;
            wait.registers.rip += SYSCALL_INSTRUCTION.len() as u64;
            wait.finish(0)?;
            word = next.as_raw() as u32 | FUTEX_WAITERS;
        }
        self.wake_futex(call.process, futex, 1);
        call.write(futex.address, &word.to_le_bytes()).and_then(|()| call.finish(0))
    }

    /// Wakes the waiters of the robust mutexes whose owners have died. The kernel has marked those, which are shared.
    pub fn wake_abandoned_locks(&mut self) {
        for index in 0..self.threads.len() {
            if let Thread { id, process, state: State::Futex(futex @ Futex { is_shared: true, .. }), .. } =
                self.threads[index]
                && let Ok(word) = ptrace::read(id, (futex.address & !7) as ptrace::AddressType)
                && (word >> (8 * (futex.address & 4))) as u32 & !FUTEX_WAITERS == FUTEX_OWNER_DIED
            {
                self.wake_futex(process, futex, usize::MAX);
            }
        }
    }

    /// Marks the robust mutexes of a main thread, whose exit the kernel does not see.
    pub fn abandon_robust_locks(&mut self, call: &Call) -> Result<()> {
        self.make_call(call, libc::SYS_get_robust_list, &[0, call.scratch(16), call.scratch(8)])?;
        let head = call.read_word(call.scratch(16))?;
        let (first, offset) = call.read_pair(head)?;
        let entries = successors(Some(first & !1), |&entry| Some(call.read_word(entry).ok()? & !1));
        for entry in entries.take_while(|&entry| entry != head).take(MAX_ROBUST_LOCKS) {
            call.write(entry.wrapping_add(offset), &(FUTEX_WAITERS | FUTEX_OWNER_DIED).to_le_bytes())?;
        }
        self.wake_abandoned_locks();
        Ok(())
    }

    /// Returns the first `count` threads of `process` that wait for `futex`.
    fn waiters(&self, process: Pid, futex: Futex, count: usize) -> Vec<Pid> {
        let mut queue = Vec::new();
        for thread in self.threads.iter().filter(|thread| thread.process == process) {
            if let State::Futex(awaited) = thread.state
                && awaited.address == futex.address
                && awaited.bitset & futex.bitset != 0
            {
                queue.push((thread.ticket, thread.id));
            }
        }
        queue.sort_unstable();
        queue.into_iter().take(count).map(|(_, id)| id).collect()
    }

    /// Wakes up to `count` waiters of `process`, and returns their number.
    pub fn wake_futex(&mut self, process: Pid, futex: Futex, count: usize) -> i64 {
        let mut waiters = self.waiters(process, futex, count);
        let woken = waiters.len() as i64;
        if futex.is_shared {
            // Another process may map the futex at any address. Spurious wake-ups are allowed, so all are woken.
            let others = self.threads.iter().filter(|thread| {
                thread.process != process
                    && matches!(thread.state, State::Futex(awaited) if awaited.is_shared)
            });
            waiters.extend(others.map(|thread| thread.id));
        }
        for id in waiters {
            // A waiter that was killed from outside is reaped when its turn comes.
            if self
                .thread(id)
                .is_ok_and(|thread| matches!(thread.state, State::Futex(Futex { is_lock: false, .. })))
            {
                let _ = ptrace::write_user(id, RESULT_REGISTER, 0);
            }
            self.enqueue(id);
            self.clock.record_progress();
        }
        woken
    }
}
