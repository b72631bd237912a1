//! The state of one socket, its readiness, and the errors of system calls.
use std::collections::VecDeque;

use distlab_sim::{Bytes, Time};

use super::packet::Address;
use super::stream::Stream;
use crate::tcp::{self, KeepAlive};

/// Identifies a socket of a stack. Handles are never reused.
pub type Handle = u32;

/// The bits of a socket's readiness, with the values that `poll` has on Linux.
pub mod events {
    /// A read or an accept would not block.
    pub const READABLE: u16 = 0x1;
    /// A write would not block.
    pub const WRITABLE: u16 = 0x4;
    /// An error is pending.
    pub const ERROR: u16 = 0x8;
    /// Both directions have ended.
    pub const HANG_UP: u16 = 0x10;
    /// The receiving direction has ended.
    pub const READ_HANG_UP: u16 = 0x2000;
}

/// The transport protocol of a socket.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Transport {
    /// TCP.
    Tcp,
    /// UDP.
    Udp,
}

macro_rules! errors {
    ($($Variant:ident = $name:literal,)*) => {
        /// The error of a system call.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Errno {
            $(#[doc = concat!("`", $name, "`.")] $Variant,)*
        }

        impl Errno {
            /// Returns the name in `errno.h`. The numbers depend on the platform.
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$Variant => $name,)*
                }
            }
        }
    };
}

errors! {
    AddressInUse = "EADDRINUSE",
    AddressNotAvailable = "EADDRNOTAVAIL",
    AlreadyConnected = "EISCONN",
    AlreadyInProgress = "EALREADY",
    BadDescriptor = "EBADF",
    BrokenPipe = "EPIPE",
    ConnectionAborted = "ECONNABORTED",
    ConnectionRefused = "ECONNREFUSED",
    ConnectionReset = "ECONNRESET",
    DestinationRequired = "EDESTADDRREQ",
    InProgress = "EINPROGRESS",
    InvalidArgument = "EINVAL",
    MessageTooLong = "EMSGSIZE",
    NetworkUnreachable = "ENETUNREACH",
    NotConnected = "ENOTCONN",
    NotSupported = "EOPNOTSUPP",
    TimedOut = "ETIMEDOUT",
    WouldBlock = "EAGAIN",
}

/// The options of a socket that the stack implements. An accepted socket inherits those of its listener.
#[derive(Clone, Copy, Debug, Default)]
pub struct Settings {
    /// `SO_REUSEADDR`: sockets that all have it may be bound to one address, but only one of them may listen.
    pub reuse_address: bool,
    /// `SO_REUSEPORT`: sockets that all have it may be bound to one address, and share its traffic.
    pub reuse_port: bool,
    /// `SO_KEEPALIVE`, with its times.
    pub keep_alive: Option<KeepAlive>,
    /// `TCP_USER_TIMEOUT`: the time without an acknowledgment after which the connection breaks.
    pub user_timeout: Option<Time>,
    /// `SO_RCVBUF` of future connections, in bytes. The window holds at least two segments, since it stands for the
    /// peer's send buffer too.
    pub receive_buffer: Option<u32>,
    /// `TCP_DEFER_ACCEPT`: the time for which a connection without data is hidden from `accept`.
    pub defer_accept: Option<Time>,
}

/// The state and the queues of a TCP socket, for `TCP_INFO` and `SIOCOUTQ`.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Status {
    /// The state of its connection.
    pub state: tcp::State,
    /// The number of written bytes that the peer has not acknowledged. A FIN counts as one.
    pub unacknowledged: u64,
    /// The number of those that have not been sent.
    pub unsent: u64,
    /// The number of connections that wait for `accept`.
    pub queued: usize,
    /// The argument of `listen`.
    pub backlog: usize,
}

impl Status {
    pub(super) const CLOSED: Self =
        Self { state: tcp::State::Closed, unacknowledged: 0, unsent: 0, queued: 0, backlog: 0 };
}

/// The part of a socket's state that depends on its use.
pub(super) enum State {
    /// A TCP socket that neither listens nor connects.
    Idle,
    /// A listening TCP socket, with the established connections that the program has not accepted.
    Listening { backlog: usize, queue: VecDeque<Handle> },
    /// One end of a TCP connection.
    Stream(Box<Stream>),
    /// A UDP socket.
    Datagrams(Datagrams),
}

/// The state of a UDP socket.
#[derive(Default)]
pub(super) struct Datagrams {
    /// The unread datagrams with their senders.
    pub queue: VecDeque<(Address, Bytes)>,
    /// The buffer space that they take, in bytes.
    pub used: usize,
    /// Whether the program has shut down the receiving direction. As on Linux, datagrams still arrive.
    pub read_shut: bool,
    /// Whether the program has shut down the sending direction.
    pub write_shut: bool,
}

pub(super) struct Socket {
    pub state: State,
    /// The local address. Its port is 0 while the socket is not bound.
    pub local: Address,
    /// The remote address of a connected socket.
    pub peer: Option<Address>,
    /// The pending error (`SO_ERROR`).
    pub error: Option<Errno>,
    /// The address in the table of ports. It stays the wildcard when `connect` selects the local address.
    pub bound: Option<Address>,
    pub settings: Settings,
    /// The socket that will accept this one, until the handshake completes.
    pub listener: Option<Handle>,
    /// Whether the program has closed the socket. Its connection may still have work to do.
    pub closed: bool,
}

impl Socket {
    pub fn new(transport: Transport) -> Self {
        let state = match transport {
            Transport::Tcp => State::Idle,
            Transport::Udp => State::Datagrams(Datagrams::default()),
        };
        let (local, settings) = Default::default();
        Self { state, local, peer: None, error: None, bound: None, settings, listener: None, closed: false }
    }

    pub fn transport(&self) -> Transport {
        if matches!(self.state, State::Datagrams(_)) { Transport::Udp } else { Transport::Tcp }
    }

    pub fn is_listening(&self) -> bool {
        matches!(self.state, State::Listening { .. })
    }

    /// Returns `true` if this socket may be bound to the same address as `other`.
    pub fn may_share_address(&self, other: &Self) -> bool {
        let (own, theirs) = (self.settings, other.settings);
        (own.reuse_port && theirs.reuse_port)
            || (own.reuse_address && theirs.reuse_address && !other.is_listening())
    }

    /// Returns the number of unread bytes of a stream, or the size of the next datagram.
    pub fn unread(&self) -> usize {
        match &self.state {
            State::Stream(stream) => stream.unread(),
            State::Datagrams(it) => it.queue.front().map_or(0, |(_, bytes)| bytes.len()),
            State::Idle | State::Listening { .. } => 0,
        }
    }

    /// Returns the pending error and clears it, as most system calls do.
    pub fn check(&mut self) -> Result<(), Errno> {
        self.error.take().map_or(Ok(()), Err)
    }

    /// Returns the readiness, as bits of [`events`].
    pub fn readiness(&self) -> u16 {
        let bit = |bit: u16, is_set: bool| if is_set { bit } else { 0 };
        let ready = match &self.state {
            State::Idle => events::WRITABLE | events::HANG_UP,
            State::Listening { queue, .. } => bit(events::READABLE, !queue.is_empty()),
            State::Stream(stream) => stream.readiness(),
            State::Datagrams(it) => {
                events::WRITABLE
                    | bit(events::READABLE, it.read_shut || !it.queue.is_empty())
                    | bit(events::READ_HANG_UP, it.read_shut)
                    | bit(events::HANG_UP, it.read_shut && it.write_shut)
            }
        };
        ready | bit(events::ERROR, self.error.is_some())
    }
}
