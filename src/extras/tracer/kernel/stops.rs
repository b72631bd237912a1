//! Stops and continues processes, and reports that to their parents. The kernel itself stops none.
use std::os::unix::fs::MetadataExt;

use nix::libc::*;
use nix::unistd::{Pid, getpgid, getsid};

use super::super::scheduler::{State, Tracer};
use super::super::signals::{bit, signal_sets};
use super::super::tracee::{Call, Result};
use super::proc::Stat;

/// The status of `wait4` for a process that has continued, and the low byte of that for one that has stopped.
const CONTINUED: i32 = 0xffff;
const STOPPED: i32 = 0x7f;

/// Only the kernel may send a positive `si_code`, so that of a notice is lower by this until the program sees it.
const CODE_OFFSET: i32 = 200;

/// A `SIGCHLD` that is due for a child that has stopped or continued.
pub struct Notice {
    pub parent: Pid,
    information: [i32; 8],
    /// Whether the parent is known to want it.
    is_confirmed: bool,
}

/// Returns the start of the `siginfo_t` for a child that `signal` has stopped or continued.
fn information(child: Pid, signal: i32, code_offset: i32) -> [i32; 8] {
    let code = if signal == SIGCONT { CLD_CONTINUED } else { CLD_STOPPED };
    let user = std::fs::metadata(format!("/proc/{child}")).map_or(0, |folder| folder.uid());
    [SIGCHLD, 0, code - code_offset, 0, child.as_raw(), user as i32, signal, 0]
}

/// Corrects the `si_code` at `address` if it is that of a notice, and returns `true` in that case.
pub fn restore_stop_code(call: &Call, address: u64) -> Result<bool> {
    let code = i32::from_le_bytes(call.read(address)?).wrapping_add(CODE_OFFSET);
    if !matches!(code, CLD_STOPPED | CLD_CONTINUED) {
        return Ok(false);
    }
    call.write(address, &code.to_le_bytes()).map(|()| true)
}

impl Tracer {
    /// Returns `true` if `signal` stops the process of thread `id` at once.
    pub fn is_stopped_by(&self, id: Pid, signal: i32) -> bool {
        if !matches!(signal, SIGTSTP | SIGTTIN | SIGTTOU) {
            return signal == SIGSTOP;
        }
        // An orphaned group ignores these: no member has a parent in another group of its session.
        let (group, session) = (getpgid(Some(id)), getsid(Some(id)));
        let members = self.threads.iter().filter(|thread| getpgid(Some(thread.id)) == group);
        let mut parents = members.filter_map(|thread| Some(Stat::of(thread.id)?.parent()));
        signal_sets(id, ["SigBlk:", "SigIgn:", "SigCgt:"]).iter().all(|set| set & bit(signal) == 0)
            && parents.any(|parent| {
                self.ids.member_id(parent) != 0
                    && getpgid(Some(parent)) != group
                    && getsid(Some(parent)) == session
            })
    }

    /// Applies `SIGCONT`, or a signal that stops them, to processes.
    pub fn stop_or_continue(&mut self, processes: &[Pid], signal: i32) -> Result<()> {
        let (stops, mut changed) = (signal != SIGCONT, Vec::new());
        for thread in self.threads.iter_mut().filter(|thread| processes.contains(&thread.process)) {
            if std::mem::replace(&mut thread.is_stopped, stops) != stops && thread.id == thread.process {
                changed.push(thread.process);
            }
        }
        for child in changed {
            self.kernel.unreported_stops.retain(|stop| stop.0 != child);
            self.kernel.unreported_stops.push((child, signal));
            self.retry_blocked = true;
            let parent = Stat::of(child).map(|stat| stat.parent());
            let Some(thread) = parent.and_then(|parent| {
                self.threads
                    .iter_mut()
                    .find(|thread| thread.process == parent && thread.state != State::Exited)
            }) else {
                continue;
            };
            let (id, parent, information) =
                (thread.id, thread.process, information(child, signal, CODE_OFFSET));
            self.kernel.stop_notices.push(Notice { parent, information, is_confirmed: false });
            thread.awaited_socket = None; // a blocked call is entered again
            if thread.waits_at_entry() {
                self.has_executed = false;
                self.confirm_stop_notices(&Call::of(id, parent)?)?;
            }
        }
        Ok(())
    }

    /// Asks a process whether it wants its notices. That needs a thread at the entry of a call.
    pub fn confirm_stop_notices(&mut self, entry: &Call) -> Result<()> {
        if self.kernel.stop_notices.iter().all(|notice| notice.parent != entry.process) {
            return Ok(());
        }
        let action = entry.scratch(32);
        self.make_call(entry, SYS_rt_sigaction, &[SIGCHLD as u64, 0, action, 8])?;
        self.enter_again(&entry.replaced(SYS_pause, &[]))?; // an emulated wait has lost its number
        let (handler, flags) = entry.read_pair(action)?;
        let is_wanted = handler != SIG_IGN as u64 && flags as i32 & SA_NOCLDSTOP == 0;
        self.kernel.stop_notices.retain_mut(|notice| {
            notice.is_confirmed |= notice.parent == entry.process;
            notice.parent != entry.process || is_wanted
        });
        entry.store()
    }

    pub fn send_stop_notices(&mut self) {
        while let Some(index) = self.kernel.stop_notices.iter().position(|notice| notice.is_confirmed) {
            let Notice { parent, information, .. } = self.kernel.stop_notices.remove(index);
            self.check_signals |= self.queue_signal(parent, None, information).is_ok();
        }
    }

    /// Completes `wait4` or `waitid` with a child that has stopped or continued. Returns `false` if there is none.
    pub fn report_stop(&mut self, call: &Call) -> Result<bool> {
        let [first, second, third, fourth, ..] = self.with_real_ids(call).arguments();
        let (wanted, options) = match (call.number(), first as idtype_t) {
            (SYS_wait4, _) => (first as i32, third as i32),
            (_, P_ALL) => (-1, fourth as i32),
            (_, P_PID) => (second as i32, fourth as i32),
            (_, P_PGID) => ((second as i32).wrapping_neg(), fourth as i32),
            _ => return Ok(false),
        };
        let is_wanted = |child: Pid| match wanted {
            -1 => true,
            0 => getpgid(Some(child)) == getpgid(Some(call.process)),
            1.. => child.as_raw() == wanted,
            _ => getpgid(Some(child)) == Ok(Pid::from_raw(wanted.wrapping_neg())),
        };
        let found = self.kernel.unreported_stops.iter().find(|&&(child, signal)| {
            options & if signal == SIGCONT { WCONTINUED } else { WSTOPPED } != 0
                && is_wanted(child)
                && Stat::of(child).is_some_and(|stat| stat.parent() == call.process)
        });
        let Some(&(child, signal)) = found else { return Ok(false) };
        self.kernel.unreported_stops.retain(|stop| stop.0 != child || options & WNOWAIT != 0);
        let status = if signal == SIGCONT { CONTINUED } else { signal << 8 | STOPPED };
        if call.number() == SYS_wait4 {
            call.write(second, &status.to_le_bytes())?;
            return self.finish_with_ids(call, child.as_raw().into()).map(|()| true);
        }
        call.write(third, information(child, signal, 0).map(i32::to_le_bytes).as_flattened())?;
        self.finish_with_ids(call, 0).map(|()| true)
    }
}
