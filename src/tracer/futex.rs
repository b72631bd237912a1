//! Emulates futexes, with first-in, first-out queues and virtual timeouts.
use nix::errno::Errno;
use nix::libc;
use nix::sys::ptrace;
use nix::unistd::Pid;

use super::clock::NEVER;
use super::scheduler::{State, Tracer};
use super::tracee::{Call, RESULT_REGISTER, Result, TimeFormat::Timespec};

#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Futex {
    pub address: u64,
    /// A wake-up reaches the waiters whose bitset intersects its own.
    bitset: u32,
    /// Whether other processes may use the futex.
    is_shared: bool,
}

impl Futex {
    pub fn private(address: u64) -> Self {
        Self { address, bitset: u32::MAX, is_shared: false }
    }
}

impl Tracer {
    pub fn futex(&mut self, call: &Call) -> Result<()> {
        let [address, flags, value, timeout, target, third_value] = call.arguments();
        let flags = flags as i32;
        let operation = flags & !(libc::FUTEX_PRIVATE_FLAG | libc::FUTEX_CLOCK_REALTIME);
        let has_bitset = matches!(operation, libc::FUTEX_WAIT_BITSET | libc::FUTEX_WAKE_BITSET);
        let bitset = if has_bitset { third_value as u32 } else { u32::MAX };
        let futex = Futex { address, bitset, is_shared: flags & libc::FUTEX_PRIVATE_FLAG == 0 };
        let holds =
            |expected: u64| call.read(address).map(|word| u32::from_le_bytes(word) == expected as u32);
        let count = value as u32 as usize;
        match operation {
            libc::FUTEX_WAIT | libc::FUTEX_WAIT_BITSET if !holds(value)? => call.fail(Errno::EAGAIN),
            libc::FUTEX_WAIT | libc::FUTEX_WAIT_BITSET => {
                let is_realtime = flags & libc::FUTEX_CLOCK_REALTIME != 0;
                let clock = if is_realtime { libc::CLOCK_REALTIME } else { libc::CLOCK_MONOTONIC };
                let deadline = match timeout {
                    0 => NEVER,
                    _ if has_bitset => self.clock.when(clock, call.read_time(timeout, Timespec)?),
                    _ => self.clock.after(call.read_time(timeout, Timespec)?),
                };
                self.park_with_timeout(call, State::Futex(futex), deadline)?;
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
            _ => call.fail(Errno::ENOSYS),
        }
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
            let _ = ptrace::write_user(id, RESULT_REGISTER, 0);
            self.enqueue(id);
            self.clock.record_progress();
        }
        woken
    }
}
