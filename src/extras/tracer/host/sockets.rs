//! Executes the calls that create, connect and close TCP sockets on the host's simulated stack.
#![allow(non_upper_case_globals)] // libc's names of system calls, used as patterns

use distlab_protocols::sockets::events::{ERROR, READ_HANG_UP, READABLE};
use distlab_protocols::sockets::{self as network, Address, Handle};
use nix::errno::Errno;
use nix::libc::*;

use super::super::blocking::Interrupted;
use super::super::scheduler::Tracer;
use super::super::tracee::{Call, Error, Result};
use super::Host;
use super::placeholder::Placeholder;
use super::socket_options::Options;

pub const SOCKET_FLAGS: i32 = SOCK_NONBLOCK | SOCK_CLOEXEC;

pub const SIOCOUTQNSD: u64 = 0x894b;

/// Linux's default of `net.core.somaxconn`.
const MAX_BACKLOG: u32 = 4096;

/// The state of a socket that its stack does not keep.
pub struct Socket {
    pub placeholder: Placeholder,
    pub is_blocking: bool,
    pub options: Options,
}

pub fn linux_errno(errno: network::Errno) -> Errno {
    use network::Errno::*;
    match errno {
        AddressInUse => Errno::EADDRINUSE,
        AddressNotAvailable => Errno::EADDRNOTAVAIL,
        AlreadyConnected => Errno::EISCONN,
        AlreadyInProgress => Errno::EALREADY,
        BadDescriptor => Errno::EBADF,
        BrokenPipe => Errno::EPIPE,
        ConnectionAborted => Errno::ECONNABORTED,
        ConnectionRefused => Errno::ECONNREFUSED,
        ConnectionReset => Errno::ECONNRESET,
        DestinationRequired => Errno::EDESTADDRREQ,
        InProgress => Errno::EINPROGRESS,
        InvalidArgument => Errno::EINVAL,
        MessageTooLong => Errno::EMSGSIZE,
        NetworkUnreachable => Errno::ENETUNREACH,
        NotConnected => Errno::ENOTCONN,
        NotSupported => Errno::EOPNOTSUPP,
        TimedOut => Errno::ETIMEDOUT,
        WouldBlock => Errno::EAGAIN,
    }
}

impl From<network::Errno> for Error {
    fn from(errno: network::Errno) -> Self {
        Self::Os(linux_errno(errno))
    }
}

/// Reads the address of `bind` or `connect`.
pub fn read_address(call: &Call) -> Result<Address> {
    let [_, address, length, ..] = call.arguments();
    if (length as u32 as usize) < size_of::<sockaddr_in>() {
        return Err(Errno::EINVAL.into());
    }
    let [low, high, port_high, port_low, ip @ ..] = call.read::<8>(address)?;
    let address = Address { ip: u32::from_be_bytes(ip), port: u16::from_be_bytes([port_high, port_low]) };
    match i32::from(u16::from_le_bytes([low, high])) {
        AF_INET => Ok(address),
        AF_UNSPEC if call.number() == SYS_bind && address.ip == 0 => Ok(address),
        _ => Err(Errno::EAFNOSUPPORT.into()),
    }
}

/// Returns a `sockaddr_in`.
pub fn address_bytes(Address { ip, port }: Address) -> Vec<u8> {
    [&[AF_INET as u8, 0][..], &port.to_be_bytes(), &ip.to_be_bytes(), &[0; 8]].concat()
}

/// Writes the address that `accept`, `getsockname` or `getpeername` returns.
pub fn write_address(call: &Call, address: Address) -> Result<()> {
    call.write_sized(1, &address_bytes(address))
}

impl Host {
    /// Handles `socket`, for any family but Unix sockets.
    pub(super) fn open_socket(&mut self, tracer: &mut Tracer, call: &Call) -> Result<()> {
        let [family, kind, protocol, ..] = call.arguments().map(|argument| argument as i32);
        match (family, kind & !SOCKET_FLAGS, protocol) {
            (AF_INET, SOCK_STREAM, 0 | IPPROTO_TCP) => {}
            (AF_INET, SOCK_STREAM, IPPROTO_MPTCP) => return call.fail(Errno::EPROTONOSUPPORT), // Go tries it first
            (AF_INET, SOCK_DGRAM, 0 | IPPROTO_UDP) | (AF_NETLINK, _, NETLINK_ROUTE) => {
                return self.open_query_socket(tracer, call);
            }
            (AF_INET, SOCK_RAW, _) | (AF_PACKET, ..) => {
                return self.refuse(tracer, "raw sockets", Errno::EPERM);
            }
            (AF_INET, ..) => {
                return self.refuse(tracer, &format!("IP protocol {protocol}"), Errno::EPROTONOSUPPORT);
            }
            (AF_INET6, ..) => return self.lack(tracer, "IPv6", Errno::EAFNOSUPPORT),
            (AF_NETLINK, ..) => {
                return self.lack(tracer, &format!("netlink protocol {protocol}"), Errno::EPROTONOSUPPORT);
            }
            _ => return self.refuse(tracer, &format!("sockets of family {family}"), Errno::EAFNOSUPPORT),
        }
        let (descriptor, placeholder) = Placeholder::open(tracer, call, self.rendezvous()?, kind)?;
        let (handle, is_blocking) = (self.stack.open_marked(), kind & SOCK_NONBLOCK == 0);
        self.add_socket(handle, Socket { placeholder, is_blocking, options: Options::default() });
        call.finish(descriptor as i64)
    }

    fn add_socket(&mut self, handle: Handle, socket: Socket) {
        self.running.handles.insert(socket.placeholder.identity, handle);
        self.running.sockets.insert(handle, socket);
    }

    pub(super) fn socket(&mut self, handle: Handle) -> Result<&mut Socket> {
        self.running.sockets.get_mut(&handle).ok_or(Errno::EBADF.into())
    }

    /// Handles a call on a simulated socket.
    pub(super) fn on_socket_call(&mut self, tracer: &mut Tracer, call: &Call, handle: Handle) -> Result<()> {
        let earlier = tracer.earlier_attempt(call)?;
        let [_, second, third, ..] = call.arguments();
        match call.number() {
            SYS_read | SYS_readv | SYS_recvfrom | SYS_recvmsg => {
                return self.receive(tracer, call, handle, earlier);
            }
            SYS_write | SYS_writev | SYS_sendto | SYS_sendmsg => {
                return self.send(tracer, call, handle, earlier);
            }
            SYS_sendfile => return self.send_file(tracer, call, handle, earlier),
            SYS_sendmmsg | SYS_recvmmsg => return self.lack(tracer, "sendmmsg or recvmmsg", Errno::ENOSYS),
            SYS_accept | SYS_accept4 => return self.accept(tracer, call, handle, earlier),
            SYS_connect => return self.connect(tracer, call, handle, earlier),
            SYS_close | SYS_dup2 | SYS_dup3 => {
                tracer.on_syscall(call)?;
                tracer.thread(call.thread)?.may_unblock = false;
                return tracer.execute(call).map(|_| self.close_if_unused(tracer, handle));
            }
            SYS_bind => self.stack.bind(handle, read_address(call)?)?,
            SYS_listen => {
                self.stack.listen(handle, (second as u32).min(MAX_BACKLOG) as usize)?;
                self.socket(handle)?.options.is_listening = true;
                if self.socket(handle)?.placeholder.has_hung_up() {
                    self.renew_placeholder(tracer, call, handle)?;
                }
                self.lower_readiness(tracer, call, handle)?;
            }
            SYS_shutdown if second as u32 > SHUT_RDWR as u32 => return call.fail(Errno::EINVAL),
            SYS_shutdown => {
                self.stack.shutdown(handle, second as i32 != SHUT_WR, second as i32 != SHUT_RD)?;
                let socket = self.socket(handle)?;
                if second as i32 != SHUT_WR && std::mem::take(&mut socket.options.is_listening) {
                    socket.placeholder.raise(READABLE); // a thread that polls it must call `accept`, and fail
                }
            }
            SYS_getsockname => write_address(call, self.stack.local(handle)?)?,
            SYS_getpeername => write_address(call, self.stack.peer(handle)?)?,
            SYS_setsockopt => self.set_option(tracer, call, handle)?,
            SYS_getsockopt => self.get_option(call, handle)?,
            SYS_ioctl if matches!(second as Ioctl, FIONREAD | TIOCOUTQ) || second == SIOCOUTQNSD => {
                let unread = self.stack.unread(handle)?; // all three fail on a listening socket
                let bytes = match second as Ioctl {
                    FIONREAD => unread as u64,
                    TIOCOUTQ => self.stack.status(handle)?.unacknowledged,
                    _ => self.stack.status(handle)?.unsent,
                };
                call.write(third, &(bytes as u32).to_le_bytes())?;
            }
            SYS_ioctl if second as Ioctl == FIONBIO => {
                self.socket(handle)?.is_blocking = call.read(third)? == [0; 4];
                return Ok(());
            }
            SYS_fcntl if second as i32 == F_SETFL => {
                self.socket(handle)?.is_blocking = third as i32 & O_NONBLOCK == 0;
                return Ok(());
            }
            _ => return Ok(()),
        }
        call.finish(0)
    }

    fn accept(
        &mut self,
        tracer: &mut Tracer,
        call: &Call,
        listener: Handle,
        earlier: Option<Interrupted>,
    ) -> Result<()> {
        let flags = if call.number() == SYS_accept4 { call.arguments()[3] as i32 } else { 0 };
        let mut options = self.socket(listener)?.options.clone();
        if !std::mem::take(&mut options.is_listening) || flags & !SOCKET_FLAGS != 0 {
            return call.fail(Errno::EINVAL);
        }
        if self.stack.readiness(listener)? & READABLE == 0 {
            return self.wait(tracer, call, listener, earlier, 0);
        }
        let (descriptor, placeholder) = Placeholder::open(tracer, call, self.rendezvous()?, flags)?;
        let (handle, peer) = self.stack.accept(listener)?;
        self.add_socket(handle, Socket { placeholder, is_blocking: flags & SOCK_NONBLOCK == 0, options });
        let retry_blocked = tracer.retry_blocked; // no thread can be waiting for the new socket
        self.raise_readiness(tracer, handle)?;
        tracer.retry_blocked = retry_blocked;
        self.lower_readiness(tracer, call, listener)?;
        tracer.inherit_timeouts(call, descriptor as i64);
        tracer.clock.record_progress();
        write_address(call, peer).and_then(|()| call.finish(descriptor as i64))
    }

    fn connect(
        &mut self,
        tracer: &mut Tracer,
        call: &Call,
        handle: Handle,
        earlier: Option<Interrupted>,
    ) -> Result<()> {
        let (address, is_blocking) = (read_address(call)?, self.socket(handle)?.is_blocking);
        if self.socket(handle)?.placeholder.has_hung_up() && self.stack.readiness(handle)? & READ_HANG_UP == 0
        {
            self.renew_placeholder(tracer, call, handle)?;
        }
        let mut result = self.stack.connect(handle, address);
        if is_blocking && result == Err(network::Errno::InProgress) {
            result = self.stack.connect(handle, address); // a handshake within the host has ended already
        }
        self.lower_readiness(tracer, call, handle)?;
        match result {
            Ok(()) => call.finish(0),
            Err(network::Errno::AlreadyInProgress) if is_blocking => match earlier {
                Some(earlier) if earlier.deadline <= tracer.clock.now => call.fail(Errno::EINPROGRESS),
                _ => self.wait(tracer, call, handle, earlier, 0),
            },
            Err(errno) => {
                tracer.clock.charge_poll(); // a program may try again at once
                Err(errno.into())
            }
        }
    }

    /// Returns the readiness of a socket, which is not readable below its `SO_RCVLOWAT`.
    fn readiness(&mut self, handle: Handle) -> Result<u16> {
        let (readiness, least) =
            (self.stack.readiness(handle)?, self.socket(handle)?.options.low_water_mark());
        let is_low = least > 1
            && readiness & READ_HANG_UP == 0
            && self.stack.unread(handle).is_ok_and(|unread| (unread as u64) < least);
        Ok(if is_low { readiness & !READABLE } else { readiness })
    }

    /// Takes from the placeholder the readiness that `call` has taken from its socket.
    pub(super) fn lower_readiness(&mut self, tracer: &mut Tracer, call: &Call, handle: Handle) -> Result<()> {
        let readiness = self.readiness(handle)?;
        self.socket(handle)?.placeholder.lower(tracer, call, readiness)
    }

    /// Updates the placeholders of the sockets that have become ready, and wakes the threads that wait for them.
    pub(super) fn announce_changes(&mut self, tracer: &mut Tracer) {
        for handle in self.stack.take_changed_marked() {
            let _ = self.raise_readiness(tracer, handle); // the socket may be closed, or not yet accepted
        }
    }

    pub(super) fn raise_readiness(&mut self, tracer: &mut Tracer, handle: Handle) -> Result<()> {
        let readiness = self.readiness(handle)?;
        let placeholder = &mut self.socket(handle)?.placeholder;
        tracer.retry_blocked |= placeholder.raise(readiness);
        if readiness & ERROR != 0 {
            let identity = placeholder.identity;
            self.running.failed_sockets.insert(identity, handle);
        }
        for thread in &mut tracer.threads {
            tracer.retry_blocked |= thread.awaited_socket.take_if(|awaited| *awaited == handle).is_some();
        }
        Ok(())
    }

    /// Closes a socket if no process has a descriptor of it.
    pub(super) fn close_if_unused(&mut self, tracer: &mut Tracer, handle: Handle) {
        if self.socket(handle).is_ok_and(|socket| socket.placeholder.is_closed())
            && let Some(socket) = self.running.sockets.remove(&handle)
        {
            self.running.handles.remove(&socket.placeholder.identity);
            self.running.failed_sockets.remove(&socket.placeholder.identity);
            tracer.socket_timeouts.remove(&socket.placeholder.identity);
            self.stack.close(handle, socket.options.aborts_at_close());
        }
    }
}
