//! The state of one socket, its readiness, and the errors of system calls.
use std::collections::VecDeque;

use distlab_sim::Bytes;

use super::packet::Address;
use super::stream::Stream;
use crate::tcp::KeepAlive;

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

/// The part of a socket's state that depends on its use.
pub(super) enum State {
    /// A TCP socket that neither listens nor connects.
    Idle,
    /// A listening TCP socket, with the established connections that the program has not accepted.
    Listening { backlog: usize, queue: VecDeque<Handle> },
    /// One end of a TCP connection.
    Stream(Box<Stream>),
    /// A UDP socket, with its unread datagrams and the buffer space that they take.
    Datagrams { queue: VecDeque<(Address, Bytes)>, used: usize },
}

pub(super) struct Socket {
    pub state: State,
    /// The local address. Its port is 0 while the socket is not bound.
    pub local: Address,
    /// The remote address of a connected socket.
    pub peer: Option<Address>,
    /// The pending error (`SO_ERROR`).
    pub error: Option<Errno>,
    /// The keep-alive settings, which a connection inherits from the socket that creates it.
    pub keep_alive: Option<KeepAlive>,
    /// The socket that will accept this one, until the handshake completes.
    pub listener: Option<Handle>,
    /// Whether the program has closed the socket. Its connection may still have work to do.
    pub closed: bool,
}

impl Socket {
    pub fn new(transport: Transport) -> Self {
        let state = match transport {
            Transport::Tcp => State::Idle,
            Transport::Udp => State::Datagrams { queue: VecDeque::new(), used: 0 },
        };
        let local = Address::default();
        Self { state, local, peer: None, error: None, keep_alive: None, listener: None, closed: false }
    }

    pub fn transport(&self) -> Transport {
        if matches!(self.state, State::Datagrams { .. }) { Transport::Udp } else { Transport::Tcp }
    }

    /// Returns the pending error and clears it, as most system calls do.
    pub fn check(&mut self) -> Result<(), Errno> {
        self.error.take().map_or(Ok(()), Err)
    }

    /// Returns the readiness, as bits of [`events`].
    pub fn readiness(&self) -> u16 {
        let readable = |is_empty: bool| if is_empty { 0 } else { events::READABLE };
        let ready = match &self.state {
            State::Idle => events::WRITABLE | events::HANG_UP,
            State::Listening { queue, .. } => readable(queue.is_empty()),
            State::Stream(stream) => stream.readiness(),
            State::Datagrams { queue, .. } => events::WRITABLE | readable(queue.is_empty()),
        };
        ready | if self.error.is_some() { events::ERROR } else { 0 }
    }
}
