//! The timeouts and the addresses of real sockets.
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use distlab_sim::Time;
use nix::errno::Errno;
use nix::libc;

use super::blocking::Interrupted;
use super::clock::NEVER;
use super::descriptors::{Kind, is_socket};
use super::scheduler::Tracer;
use super::tracee::TimeFormat::Timeval;
use super::tracee::{Call, Result};
use super::vdso::ARGUMENT_BUFFER;

/// The values of `SO_RCVTIMEO` and `SO_SNDTIMEO`. 0 stands for no timeout.
#[derive(Clone, Copy, Default)]
pub struct Timeouts {
    receive: Time,
    send: Time,
    /// The value of `SO_RCVLOWAT`, which also decides when a read ends.
    low_water_bytes: u32,
}

/// The start and the size of the address of a Unix socket.
pub const FAMILY: [u8; 2] = (libc::AF_UNIX as u16).to_le_bytes();
pub const ADDRESS_BYTES: usize = size_of::<libc::sockaddr_un>();

/// Returns the name in the address of a Unix socket, if it is one and has a name.
pub fn read_name(call: &Call, address: u64, length: u32) -> Option<Vec<u8>> {
    let mut bytes = vec![0; (length as usize).min(ADDRESS_BYTES)];
    call.read_some(address, &mut bytes).ok()?;
    bytes.strip_prefix(&FAMILY).filter(|name| !name.is_empty()).map(Vec::from)
}

pub fn as_path(name: &[u8]) -> &Path {
    OsStr::from_bytes(name.split(|&byte| byte == 0).next().unwrap_or_default()).as_ref()
}

impl Tracer {
    /// Handles `setsockopt`.
    pub fn set_socket_option(&mut self, call: &Call) -> Result<()> {
        let [_, level, option, value, ..] = call.arguments();
        if (level as i32, option as i32) == (libc::IPPROTO_TCP, libc::TCP_NODELAY)
            && call.read(value)? == [0; 4]
        {
            return call.finish(0);
        }
        if (level as i32, option as i32) == (libc::SOL_SOCKET, libc::SO_RCVLOWAT)
            && let (Kind::Channel(socket), true) = (self.kind(call, 0), is_socket(call, 0))
        {
            self.socket_timeouts.entry(socket).or_default().low_water_bytes =
                u32::from_le_bytes(call.read(value)?);
        }
        self.record_timeout(call).and_then(|()| self.pass_to_kernel(call))
    }

    /// Records the timeout that a call of `setsockopt` sets, if it sets one.
    pub fn record_timeout(&mut self, call: &Call) -> Result<()> {
        let [_, level, option, value, ..] = call.arguments();
        if let (libc::SOL_SOCKET, option @ (libc::SO_RCVTIMEO | libc::SO_SNDTIMEO)) =
            (level as i32, option as i32)
            && let Kind::Channel(socket) = self.kind(call, 0)
        {
            if call.read_pair(value)?.1 >= 1_000_000 {
                return Err(Errno::EDOM.into());
            }
            let Timeouts { receive, send, .. } = self.socket_timeouts.entry(socket).or_default();
            *(if option == libc::SO_RCVTIMEO { receive } else { send }) = call.read_time(value, Timeval)?;
        }
        Ok(())
    }

    /// Handles `bind` and `connect`.
    pub fn use_address(&mut self, call: &Call, earlier: Option<Interrupted>) -> Result<()> {
        self.thread(call.thread)?.interrupted = earlier; // for `try_in_place`
        let [_, address, length, ..] = call.arguments();
        if let Some(real) =
            read_name(call, address, length as u32).and_then(|name| self.mounts.real(as_path(&name)))
        {
            let real = [&FAMILY, real.as_os_str().as_bytes()].concat();
            let changed =
                call.with_argument(1, self.write_argument(call, &real)?).with_argument(2, real.len() as u64);
            return self.try_in_place(call, &changed).map(drop);
        }
        if let Ok([low, high, port @ ..]) = call.read::<4>(address)
            && matches!(u16::from_le_bytes([low, high]).into(), libc::AF_INET | libc::AF_INET6)
        {
            if port != [0; 2] {
                self.notices.add("uses real Internet sockets, whose ports it shares with other programs");
            }
            // Nagle's algorithm would hold data back for a real time. Accepted sockets inherit the option.
            if let (Kind::Channel(socket), Some(vdso)) = (self.kind(call, 0), self.thread(call.thread)?.vdso)
                && self.internet_sockets.insert(socket)
            {
                call.write(vdso + ARGUMENT_BUFFER, &1u32.to_le_bytes())?;
                let (level, option) = (libc::IPPROTO_TCP as u64, libc::TCP_NODELAY as u64);
                let arguments = [call.arguments()[0], level, option, vdso + ARGUMENT_BUFFER, 4];
                self.execute(&call.replaced(libc::SYS_setsockopt, &arguments))?;
                return call.rewind();
            }
        }
        if call.number() == libc::SYS_connect && call.read(address).is_ok_and(|family| family == FAMILY) {
            return self.try_in_place(call, call).map(drop); // it blocks while the backlog is full
        }
        self.pass_to_kernel(call)
    }

    /// Returns the number of bytes for which a blocking read waits, or 0 for the default.
    pub fn low_water_mark(&mut self, call: &Call) -> u64 {
        self.timeouts(call).unwrap_or_default().low_water_bytes.into()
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
        let Timeouts { receive, send, .. } = self.timeouts(call).unwrap_or_default();
        let timeout = match call.number() {
            libc::SYS_write
            | libc::SYS_writev
            | libc::SYS_sendto
            | libc::SYS_sendmsg
            | libc::SYS_sendmmsg
            | libc::SYS_sendfile
            | libc::SYS_connect => send,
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
