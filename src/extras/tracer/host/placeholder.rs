//! The real descriptor that stands for a simulated socket: a Unix socket whose far end the tracer holds.
//!
//! It carries no data of the program. It is only made as ready as the simulated socket, so that `epoll`, `poll`,
//! `dup`, `fork` and `close` stay the kernel's. An unread token makes it readable, and an unread plug in the other
//! direction makes it unwritable. A broken connection shows as `POLLHUP`, and `polls.rs` adds `POLLERR`.
use std::io::{self, Read, Write};
use std::net::Shutdown;
use std::os::fd::AsFd;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixListener, UnixStream};

use distlab_protocols::sockets::events::{HANG_UP, READ_HANG_UP, READABLE, WRITABLE};
use nix::libc;
use nix::poll::PollFlags;
use nix::sys::socket::{getsockopt, sockopt};

use super::super::descriptors::{Identity, identity_at, poll_now};
use super::super::scheduler::Tracer;
use super::super::tracee::{Call, Result};
use super::{Host, fatal};

/// More than a quarter of the least send buffer, from which on a Unix socket is not writable.
const PLUG_BYTES: usize = 2048;

/// The tracer's socket, to which new placeholders connect. Containers often forbid `pidfd_getfd`.
pub struct Rendezvous {
    listener: UnixListener,
    /// Its abstract name, which is unique on this machine.
    pub name: String,
}

impl Rendezvous {
    fn new() -> io::Result<Self> {
        let name = format!(
            "distlab-{:016x}",
            getrandom::u64().map_err(|error| io::Error::other(error.to_string()))?
        );
        Ok(Self { listener: UnixListener::bind_addr(&SocketAddr::from_abstract_name(&name)?)?, name })
    }

    /// Returns the connection that the process of `call` has just made.
    fn accept(&self, call: &Call) -> io::Result<UnixStream> {
        loop {
            let (stream, _) = self.listener.accept()?;
            if getsockopt(&stream, sockopt::PeerCredentials)?.pid() == call.process.as_raw() {
                return stream.set_nonblocking(true).map(|()| stream);
            }
        }
    }
}

pub struct Placeholder {
    pub identity: Identity,
    far_end: UnixStream,
    /// The readiness that the program's end has. A hang-up is final.
    shown: u16,
}

impl Host {
    pub(super) fn rendezvous(&mut self) -> Result<&Rendezvous> {
        let rendezvous = self.running.rendezvous.take().map_or_else(Rendezvous::new, Ok);
        Ok(self.running.rendezvous.insert(rendezvous.map_err(fatal("creating a Unix socket"))?))
    }
}

impl Placeholder {
    /// Gives the process of `call` a new placeholder with the flags of `socket`, and returns its descriptor too.
    pub fn open(
        tracer: &mut Tracer,
        call: &Call,
        rendezvous: &Rendezvous,
        flags: i32,
    ) -> Result<(u64, Self)> {
        let kind = (libc::SOCK_STREAM | flags) as u64;
        let descriptor = tracer.make_call(call, libc::SYS_socket, &[libc::AF_UNIX as u64, kind, 0])?;
        let address = [&[libc::AF_UNIX as u8, 0, 0], rendezvous.name.as_bytes()].concat();
        let buffer = tracer.write_argument(call, &address)?;
        tracer.make_call(call, libc::SYS_connect, &[descriptor, buffer, address.len() as u64])?;
        let far_end = rendezvous.accept(call).map_err(fatal("creating a Unix socket"))?;
        let identity = identity_at(&call.with_argument(0, descriptor).descriptor_path(0));
        Ok((
            descriptor,
            Self { identity: identity.map_err(fatal("reading /proc"))?, far_end, shown: WRITABLE },
        ))
    }

    /// Adds the bits of `readiness`. Each call with `READABLE` is a new edge for `epoll`. Returns `true` if a
    /// blocked poll may now complete.
    pub fn raise(&mut self, readiness: u16) -> bool {
        let is_news = readiness & (READABLE | !self.shown) != 0;
        // An error means that the program has closed its end, or has hundreds of unread tokens.
        if readiness & READABLE != 0 && !self.has_hung_up() {
            let _ = self.far_end.write(&[0]);
        }
        if readiness & !self.shown & WRITABLE != 0 {
            let _ = self.far_end.read(&mut [0; PLUG_BYTES]);
        }
        self.shown |= readiness & (READABLE | WRITABLE);
        if readiness & READ_HANG_UP != 0 {
            let _ = self.far_end.shutdown(if readiness & HANG_UP == 0 {
                Shutdown::Write
            } else {
                Shutdown::Both
            });
            self.shown |= readiness & (READ_HANG_UP | HANG_UP);
        }
        is_news
    }

    /// Removes the bits that `readiness` lacks. The first argument of `call` is a descriptor of this placeholder.
    pub fn lower(&mut self, tracer: &mut Tracer, call: &Call, readiness: u16) -> Result<()> {
        let (descriptor, buffer) = (call.arguments()[0], tracer.argument_buffer(call)?);
        let transfer = [descriptor, buffer, PLUG_BYTES as u64, libc::MSG_DONTWAIT as u64, 0, 0];
        if self.shown & !readiness & READABLE != 0 && !self.has_hung_up() {
            while tracer
                .make_call(call, libc::SYS_recvfrom, &transfer)
                .is_ok_and(|count| count == transfer[2])
            {}
            self.shown &= !READABLE;
        }
        if self.shown & !readiness & WRITABLE != 0 && self.shown & HANG_UP == 0 {
            call.write(buffer, &0u32.to_le_bytes())?;
            let option = [descriptor, libc::SOL_SOCKET as u64, libc::SO_SNDBUF as u64, buffer, 4];
            tracer.make_call(call, libc::SYS_setsockopt, &option)?;
            tracer.make_call(call, libc::SYS_sendto, &transfer)?;
            self.shown &= !WRITABLE;
        }
        Ok(())
    }

    pub fn has_hung_up(&self) -> bool {
        self.shown & READ_HANG_UP != 0
    }

    /// Returns `true` if the program has closed all its descriptors of this placeholder.
    pub fn is_closed(&self) -> bool {
        // After a hang-up, a token is always unread. Closing the socket then gives its far end an error.
        let sign = if self.shown & HANG_UP == 0 { PollFlags::POLLHUP } else { PollFlags::POLLERR };
        poll_now(self.far_end.as_fd()).contains(sign)
    }
}
