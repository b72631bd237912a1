//! Emulates System V semaphores, without permissions. Real ones would outlive the host, and share their keys.
#![allow(non_upper_case_globals)] // libc's names of system calls, used as patterns

use std::collections::BTreeMap;

use nix::errno::Errno;
use nix::libc::*;
use nix::unistd::Pid;

use super::super::clock::{NEVER, SECOND};
use super::super::scheduler::Tracer;
use super::super::tracee::{Call, Result, TimeFormat::Timespec};

// Linux's limits: SEMVMX, SEMMSL and SEMOPM.
const MAX_VALUE: i32 = 32_767;
const MAX_SEMAPHORES: usize = 32_000;
const MAX_OPERATIONS: u32 = 500;

#[derive(Clone, Default)]
struct Set {
    key: i32,
    mode: u32,
    values: Vec<i32>,
    /// The amounts that the end of a process adds, by the index of the semaphore.
    undo: BTreeMap<(Pid, usize), i32>,
    /// The time of the last operation in seconds, by which programs tell that a set is initialized.
    operation_time: u64,
}

/// The sets of an incarnation, whose ids are their positions. A removed one is `None`.
#[derive(Default)]
pub struct Semaphores(Vec<Option<Set>>);

impl Semaphores {
    /// Handles `semget`, `semctl`, `semop` and `semtimedop`.
    pub fn on_call(&mut self, tracer: &mut Tracer, call: &Call) -> Result<()> {
        let [id, _, command, timeout, ..] = call.arguments();
        if call.number() == SYS_semget {
            return call.finish(self.find_or_create(call)? as i64);
        }
        let earlier = tracer.earlier_attempt(call)?;
        let slot = self.0.get_mut(id as u32 as usize).ok_or(Errno::EINVAL)?;
        let set = slot.as_mut().ok_or(if earlier.is_some() { Errno::EIDRM } else { Errno::EINVAL })?;
        if call.number() == SYS_semctl {
            tracer.retry_blocked = true;
            let result = set.control(call)?;
            slot.take_if(|_| command as i32 == IPC_RMID);
            return call.finish(result.into());
        }
        let deadline = match earlier {
            Some(earlier) => earlier.deadline,
            None if call.number() == SYS_semop || timeout == 0 => NEVER,
            None => tracer.clock.after(call.read_time(timeout, Timespec)?),
        };
        match set.clone().apply(call)? {
            Ok(changed) => {
                *set = Set { operation_time: tracer.clock.read(CLOCK_REALTIME) / SECOND, ..changed };
                tracer.retry_blocked = true;
                call.finish(0)
            }
            Err(flags) if flags & IPC_NOWAIT != 0 || deadline <= tracer.clock.now => {
                tracer.yield_after_poll(call.thread);
                call.fail(Errno::EAGAIN)
            }
            Err(_) => {
                tracer.prepare_restart(call).and_then(|_| tracer.block(*call, -i64::from(EINTR), deadline, 0))
            }
        }
    }

    /// Applies `SEM_UNDO` for the processes that have ended.
    pub fn undo_ended(&mut self, tracer: &mut Tracer) {
        for Set { values, undo, .. } in self.0.iter_mut().flatten() {
            undo.retain(|&(process, index), amount| {
                let is_alive = tracer.thread(process).is_ok();
                values[index] += if is_alive { 0 } else { *amount };
                is_alive
            });
            values.iter_mut().for_each(|value| *value = (*value).clamp(0, MAX_VALUE));
        }
    }

    fn find_or_create(&mut self, call: &Call) -> Result<usize> {
        let [key, count, flags, ..] = call.arguments().map(|argument| argument as i32);
        let mut sets = self.0.iter().enumerate().filter_map(|(id, set)| Some((id, set.as_ref()?)));
        match sets.find(|(_, set)| key != IPC_PRIVATE && set.key == key) {
            Some(_) if flags & IPC_CREAT != 0 && flags & IPC_EXCL != 0 => Err(Errno::EEXIST.into()),
            Some((id, set)) if count as usize <= set.values.len() => Ok(id),
            None if key != IPC_PRIVATE && flags & IPC_CREAT == 0 => Err(Errno::ENOENT.into()),
            None if (1..=MAX_SEMAPHORES).contains(&(count as usize)) => {
                let (mode, values) = (flags as u32 & 0o777, vec![0; count as usize]);
                self.0.push(Some(Set { key, mode, values, ..Set::default() }));
                Ok(self.0.len() - 1)
            }
            _ => Err(Errno::EINVAL.into()),
        }
    }
}

fn in_range(value: i32) -> Result<i32> {
    if (0..=MAX_VALUE).contains(&value) { Ok(value) } else { Err(Errno::ERANGE.into()) }
}

impl Set {
    /// Returns the set after the operations of `call`, or the flags of the first one that must wait.
    fn apply(mut self, call: &Call) -> Result<std::result::Result<Self, i32>> {
        let (operations, count) = (call.arguments()[1], call.arguments()[2] as u32);
        if !(1..=MAX_OPERATIONS).contains(&count) {
            return Err(if count == 0 { Errno::EINVAL } else { Errno::E2BIG }.into());
        }
        for position in 0..u64::from(count) {
            let bytes: [u8; 6] = call.read(operations.wrapping_add(6 * position))?;
            let [index, change, flags] =
                [0, 2, 4].map(|at| i32::from(i16::from_le_bytes([bytes[at], bytes[at + 1]])));
            let value = self.values.get_mut(index as usize).ok_or(Errno::EFBIG)?;
            if *value + change < 0 || (change == 0 && *value != 0) {
                return Ok(Err(flags));
            }
            *value = in_range(*value + change)?;
            if flags & SEM_UNDO != 0 {
                let amount = self.undo.entry((call.process, index as usize)).or_default();
                *amount -= change;
                in_range(amount.abs())?;
            }
        }
        Ok(Ok(self))
    }

    fn control(&mut self, call: &Call) -> Result<i32> {
        let [_, index, command, argument, ..] = call.arguments();
        let (index, count) = (index as u32 as usize, self.values.len() as u64);
        match command as i32 {
            GETVAL => return Ok(*self.values.get(index).ok_or(Errno::EINVAL)?),
            SETVAL => {
                *self.values.get_mut(index).ok_or(Errno::EINVAL)? = in_range(argument as i32)?;
                self.undo.retain(|key, _| key.1 != index);
            }
            GETALL => {
                let bytes: Vec<_> =
                    self.values.iter().flat_map(|&value| (value as u16).to_le_bytes()).collect();
                call.write(argument, &bytes)?;
            }
            SETALL => {
                let value =
                    |index: u64| in_range(u16::from_le_bytes(call.read(argument + 2 * index)?).into());
                self.values = (0..count).map(value).collect::<Result<_>>()?;
                self.undo.clear();
            }
            IPC_STAT => {
                let (key, mode) = (u64::from(self.key as u32), u64::from(self.mode) << 32);
                let semid_ds = [key, 0, mode, 0, 0, 0, self.operation_time, 0, 0, 0, count, 0, 0];
                call.write(argument, semid_ds.map(u64::to_le_bytes).as_flattened())?;
            }
            IPC_SET | IPC_RMID => {}
            _ => return Err(Errno::EINVAL.into()),
        }
        Ok(0)
    }
}
