//! The parts of `poll` and `epoll` that a placeholder cannot provide: `POLLERR`, and the end of a hang-up.
#![allow(non_upper_case_globals)] // libc's names of system calls, used as patterns

use std::fs;

use distlab_protocols::sockets::Handle;
use distlab_protocols::sockets::events::ERROR;
use nix::libc::*;

use super::super::descriptors::{Identity, Kind, identity_at};
use super::super::scheduler::Tracer;
use super::super::tracee::{Call, Result};
use super::Host;
use super::placeholder::Placeholder;

/// An entry in the interest list of an epoll instance.
struct Interest {
    descriptor: u64,
    events: u32,
    data: u64,
    target: Identity,
}

/// Returns the interest list of a descriptor, which is empty unless that is an epoll instance.
fn interests(call: &Call, epoll: u64) -> Vec<Interest> {
    let parse = |line: &str| {
        let value = |name: &str, radix| {
            u64::from_str_radix(line.split_once(name)?.1.split_whitespace().next()?, radix).ok()
        };
        let device = value("sdev:", 16)? as u32;
        Some(Interest {
            descriptor: value("tfd:", 10)?,
            events: value("events:", 16)? as u32,
            data: value("data:", 16)?,
            target: (makedev(device >> 20, device & 0xf_ffff), value("ino:", 16)?),
        })
    };
    let text = fs::read_to_string(format!("/proc/{}/fdinfo/{}", call.thread, epoll as i32));
    text.unwrap_or_default().lines().filter_map(parse).collect()
}

impl Host {
    /// Handles `poll`, `epoll_wait` or a variant, and adds `POLLERR` for each socket with a pending error.
    pub(super) fn poll_with_errors(&mut self, tracer: &mut Tracer, call: &Call) -> Result<()> {
        tracer.on_syscall(call)?;
        let failed = &mut self.running.failed_sockets;
        failed.retain(|_, handle| self.stack.readiness(*handle).is_ok_and(|events| events & ERROR != 0));
        let after = Call::of(call.thread, call.process)?.registers;
        if failed.is_empty() || after.rax as i64 <= 0 || after.rip != call.registers.rip {
            return Ok(());
        }
        let ([first, second, ..], is_poll) =
            (call.arguments(), matches!(call.number(), SYS_poll | SYS_ppoll));
        let (address, count, size, events) = match is_poll {
            true => (first, second as u32, size_of::<pollfd>(), std::mem::offset_of!(pollfd, revents)),
            false => (second, after.rax as u32, size_of::<epoll_event>(), 0),
        };
        let (mut entries, mut list) = (vec![0; count as usize * size], None);
        call.read_some(address, &mut entries)?;
        for entry in entries.chunks_exact_mut(size).filter(|entry| entry[events] & POLLHUP as u8 != 0) {
            let has_failed = if is_poll {
                let descriptor = u32::from_le_bytes([entry[0], entry[1], entry[2], entry[3]]);
                let kind = tracer.kind(&call.with_argument(0, descriptor.into()), 0);
                matches!(kind, Kind::Channel(placeholder) if failed.contains_key(&placeholder))
            } else {
                list.get_or_insert_with(|| interests(call, first)).iter().any(|interest| {
                    entry.ends_with(&interest.data.to_le_bytes()) && failed.contains_key(&interest.target)
                })
            };
            entry[events] |= if has_failed { POLLERR as u8 } else { 0 };
        }
        call.write(address, &entries)
    }

    /// Replaces the placeholder of a socket that connects or listens after a failed handshake, in all descriptors
    /// and epoll instances of the calling process.
    pub(super) fn renew_placeholder(
        &mut self,
        tracer: &mut Tracer,
        call: &Call,
        handle: Handle,
    ) -> Result<()> {
        let socket = self.socket(handle)?;
        let (old, flags) = (socket.placeholder.identity, if socket.is_blocking { 0 } else { SOCK_NONBLOCK });
        let (mut duplicates, mut watchers) = (Vec::new(), Vec::new());
        for entry in fs::read_dir(format!("/proc/{}/fd", call.thread)).into_iter().flatten().flatten() {
            let Ok(descriptor) = entry.file_name().to_string_lossy().parse::<u64>() else { continue };
            duplicates.extend(identity_at(&entry.path()).is_ok_and(|file| file == old).then_some(descriptor));
            let list = interests(call, descriptor).into_iter().filter(|interest| interest.target == old);
            watchers.extend(list.map(|interest| (descriptor, interest)));
        }
        let (spare, placeholder) = Placeholder::open(tracer, call, self.rendezvous()?, flags)?;
        for descriptor in duplicates {
            let closes_at_exec = tracer.make_call(call, SYS_fcntl, &[descriptor, F_GETFD as u64])?;
            tracer.make_call(call, SYS_dup3, &[spare, descriptor, closes_at_exec * O_CLOEXEC as u64])?;
            tracer.forget_descriptors(call.process, descriptor as i32..=descriptor as i32);
            for (epoll, interest) in watchers.iter().filter(|(_, interest)| interest.descriptor == descriptor)
            {
                let event = [&interest.events.to_le_bytes()[..], &interest.data.to_le_bytes()].concat();
                let arguments =
                    [*epoll, EPOLL_CTL_ADD as u64, descriptor, tracer.write_argument(call, &event)?];
                let _ = tracer.make_call(call, SYS_epoll_ctl, &arguments); // EEXIST for a duplicate of an instance
            }
        }
        tracer.make_call(call, SYS_close, &[spare])?;
        tracer.retry_blocked = true;
        let timeouts = tracer.socket_timeouts.remove(&old);
        tracer.socket_timeouts.extend(timeouts.map(|timeouts| (placeholder.identity, timeouts)));
        self.running.handles.remove(&old);
        self.running.handles.insert(placeholder.identity, handle);
        self.socket(handle).map(|socket| socket.placeholder = placeholder)
    }
}
