//! The timeouts of sockets, in virtual time. The sockets themselves are real.
use distlab_sim::Time;
use nix::libc;

use super::clock::NEVER;
use super::descriptors::Kind;
use super::scheduler::Tracer;
use super::tracee::TimeFormat::Timeval;
use super::tracee::{Call, Result};

/// The values of `SO_RCVTIMEO` and `SO_SNDTIMEO`. 0 stands for no timeout.
#[derive(Clone, Copy, Default)]
pub struct Timeouts {
    receive: Time,
    send: Time,
}

impl Tracer {
    /// Handles `setsockopt`.
    pub fn set_socket_option(&mut self, call: &Call) -> Result<()> {
        let [_, level, option, value, ..] = call.arguments();
        if let (libc::SOL_SOCKET, option @ (libc::SO_RCVTIMEO | libc::SO_SNDTIMEO)) =
            (level as i32, option as i32)
            && let Kind::Channel(socket) = self.kind(call, 0)
        {
            let Timeouts { receive, send } = self.socket_timeouts.entry(socket).or_default();
            *(if option == libc::SO_RCVTIMEO { receive } else { send }) = call.read_time(value, Timeval)?;
        }
        self.pass_to_kernel(call)
    }

    /// Handles `bind` and `connect`.
    pub fn use_address(&mut self, call: &Call) -> Result<()> {
        if let Ok(family) = call.read(call.arguments()[1])
            && matches!(u16::from_le_bytes(family).into(), libc::AF_INET | libc::AF_INET6)
        {
            self.notices.add("uses real Internet sockets, whose ports it shares with other programs");
        }
        self.pass_to_kernel(call)
    }

    fn timeouts(&mut self, call: &Call) -> Option<Timeouts> {
        if self.socket_timeouts.is_empty() {
            return None;
        }
        let Kind::Channel(socket) = self.kind(call, 0) else { return None };
        self.socket_timeouts.get(&socket).copied()
    }

    /// Returns the time at which a call that blocks now fails because of its socket's timeout, or `NEVER`.
    pub fn socket_deadline(&mut self, call: &Call) -> Time {
        let Timeouts { receive, send } = self.timeouts(call).unwrap_or_default();
        let timeout = match call.number() {
            libc::SYS_write
            | libc::SYS_writev
            | libc::SYS_sendto
            | libc::SYS_sendmsg
            | libc::SYS_sendmmsg => send,
            libc::SYS_read | libc::SYS_readv | libc::SYS_accept | libc::SYS_accept4 => receive,
            libc::SYS_recvfrom | libc::SYS_recvmsg | libc::SYS_recvmmsg => receive,
            _ => 0,
        };
        if timeout == 0 { NEVER } else { self.clock.after(timeout) }
    }

    /// Gives an accepted socket the timeouts of its listener, as TCP does.
    pub fn inherit_timeouts(&mut self, call: &Call, accepted: i64) {
        if let Some(timeouts) = self.timeouts(call)
            && let Kind::Channel(socket) = self.kind(&call.with_argument(0, accepted as u64), 0)
        {
            self.socket_timeouts.insert(socket, timeouts);
        }
    }
}
