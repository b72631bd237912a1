//! UDP and netlink sockets, with which a command can ask for its own addresses but send nothing to others.
#![allow(non_upper_case_globals)] // libc's names of system calls, used as patterns

use distlab_protocols::sockets::Address;
use distlab_protocols::sockets::events::{READABLE, WRITABLE};
use nix::errno::Errno;
use nix::libc::*;

use super::super::buffers::Buffers;
use super::super::descriptors::Identity;
use super::super::kernel::flags;
use super::super::scheduler::Tracer;
use super::super::tracee::{Call, Result};
use super::Host;
use super::interfaces::{NETLINK_PORT, NETMASK, NetlinkRequest, netlink_answer};
use super::placeholder::Placeholder;
use super::sockets::{SOCKET_FLAGS, read_address, write_address};
use super::transfers::write_sender;

/// The port of every connected UDP socket.
const UDP_PORT: u16 = 32_768;

pub struct QuerySocket {
    placeholder: Placeholder,
    is_netlink: bool,
    /// For UDP: the address of the last `connect`.
    peer: Option<Address>,
    /// For netlink: the answer that has not been read.
    answer: Vec<u8>,
}

fn netlink_address(port: u32) -> Vec<u8> {
    [AF_NETLINK as u32, port, 0].map(u32::to_le_bytes).concat()
}

impl QuerySocket {
    fn receive_answer(&mut self, tracer: &mut Tracer, call: &Call) -> Result<()> {
        if self.answer.is_empty() {
            return tracer.on_syscall(call); // no interface ever changes, so it waits
        }
        let (buffers, length) = (Buffers::of(call)?, self.answer.len() as u64);
        buffers.write(call, 0, &self.answer)?;
        write_sender(call, &netlink_address(0))?;
        if flags(call) & MSG_PEEK == 0 {
            self.answer.clear();
            self.placeholder.lower(tracer, call, WRITABLE)?;
        }
        call.finish(if flags(call) & MSG_TRUNC == 0 { length.min(buffers.length()) } else { length } as i64)
    }
}

impl Host {
    /// Handles `socket`.
    pub(super) fn open_query_socket(&mut self, tracer: &mut Tracer, call: &Call) -> Result<()> {
        let [family, kind, ..] = call.arguments().map(|argument| argument as i32);
        let (descriptor, placeholder) =
            Placeholder::open(tracer, call, self.rendezvous()?, kind & SOCKET_FLAGS)?;
        let socket =
            QuerySocket { placeholder, is_netlink: family == AF_NETLINK, peer: None, answer: Vec::new() };
        self.running.query_sockets.retain(|_, socket| !socket.placeholder.is_closed());
        self.running.query_sockets.insert(socket.placeholder.identity, socket);
        call.finish(descriptor as i64)
    }

    /// Handles a call on the socket with this placeholder.
    pub(super) fn on_query_call(
        &mut self,
        tracer: &mut Tracer,
        call: &Call,
        placeholder: Identity,
    ) -> Result<()> {
        let socket = self.running.query_sockets.get_mut(&placeholder).ok_or(Errno::EBADF)?;
        match (socket.is_netlink, call.number()) {
            (_, SYS_close | SYS_dup2 | SYS_dup3 | SYS_fcntl | SYS_ioctl) => return tracer.on_syscall(call),
            (_, SYS_setsockopt | SYS_shutdown) | (true, SYS_bind | SYS_connect) => {}
            (_, SYS_getsockopt) => {
                let is_type =
                    (call.arguments()[1] as i32, call.arguments()[2] as i32) == (SOL_SOCKET, SO_TYPE);
                call.write_sized(3, &if is_type { SOCK_DGRAM } else { 0 }.to_le_bytes())?;
            }

            (true, SYS_getsockname) => call.write_sized(1, &netlink_address(NETLINK_PORT))?,
            (true, SYS_read | SYS_readv | SYS_recvfrom | SYS_recvmsg) => {
                return socket.receive_answer(tracer, call);
            }
            (true, SYS_write | SYS_writev | SYS_sendto | SYS_sendmsg) => {
                let buffers = Buffers::of(call)?;
                let request = buffers.read(call, 0, size_of::<NetlinkRequest>() as u64)?;
                let Some(answer) = request.first_chunk().and_then(|request| netlink_answer(request, self.ip))
                else {
                    return self.lack(
                        tracer,
                        "more from netlink than lists of interfaces",
                        Errno::EOPNOTSUPP,
                    );
                };
                socket.answer = answer;
                tracer.retry_blocked |= socket.placeholder.raise(READABLE);
                return call.finish(buffers.length() as i64);
            }
            (true, _) => return call.fail(Errno::EOPNOTSUPP),

            // Erlang binds such a socket to ask for the name of its host.
            (false, SYS_bind) if read_address(call)? == Address::default() => {}
            (false, SYS_connect) => socket.peer = read_address(call).ok(),
            (false, SYS_getpeername) => write_address(call, socket.peer.ok_or(Errno::ENOTCONN)?)?,
            (false, SYS_getsockname) => {
                let source = |peer: Address| Address {
                    ip: if peer.ip & NETMASK == INADDR_LOOPBACK & NETMASK {
                        INADDR_LOOPBACK
                    } else {
                        self.ip
                    },
                    port: UDP_PORT,
                };
                write_address(call, socket.peer.map(source).unwrap_or_default())?;
            }
            (false, _) => return self.refuse(tracer, "UDP", Errno::EPROTONOSUPPORT),
        }
        call.finish(0)
    }
}
