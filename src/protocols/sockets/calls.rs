//! The system calls of sockets. None of them blocks.
use std::collections::VecDeque;

use super::addresses::{PortUse, overlaps};
use super::packet::{ANY, Address, LOCALHOST, Packet, Route, is_loopback};
use super::socket::{Datagrams, Errno, Handle, Settings, Socket, State, Status, Transport};
use super::stack::{DATAGRAM_OVERHEAD, MARK, Stack};
use super::stream::Stream;
use crate::tcp;

/// The first ephemeral port and the number of such ports, as on Linux.
const EPHEMERAL_PORTS: (u16, u32) = (32_768, 28_232);
/// The maximum payload of a datagram, in bytes.
const MAX_DATAGRAM: usize = 65_507;

impl Stack {
    /// Creates a socket.
    pub fn open(&mut self, transport: Transport) -> Handle {
        self.insert(0, Socket::new(transport))
    }

    /// Creates a TCP socket for a second user of the stack. Its changes, and those of the sockets that it accepts,
    /// are returned by [`take_changed_marked`](Self::take_changed_marked).
    pub fn open_marked(&mut self) -> Handle {
        self.insert(MARK, Socket::new(Transport::Tcp))
    }

    /// Binds a socket to a local address. Port 0 selects a free port.
    pub fn bind(&mut self, handle: Handle, mut address: Address) -> Result<(), Errno> {
        let socket = self.socket(handle)?;
        let transport = socket.transport();
        if socket.bound.is_some() || matches!(socket.state, State::Stream(_)) {
            return Err(Errno::InvalidArgument);
        }
        if address.ip != ANY && !self.has_address(address.ip) {
            return Err(Errno::AddressNotAvailable);
        }
        let usage = if address.port == 0 { PortUse::Ephemeral } else { PortUse::Named };
        if address.port == 0 {
            let is_free =
                |stack: &Self, port| stack.connected_at(handle, Address { port, ..address }).next().is_none();
            address.port = self.ephemeral_port(transport, is_free).ok_or(Errno::AddressInUse)?;
        } else if self.is_taken(handle, address)
            || self.connected_at(handle, address).any(|other| !self.sockets[&handle].may_share_address(other))
        {
            return Err(Errno::AddressInUse);
        }
        self.claim(transport, address, usage);
        self.ports.insert((transport, address.port, address.ip, handle));
        let socket = self.socket(handle)?;
        (socket.local, socket.bound) = (address, Some(address));
        Ok(())
    }

    /// Makes a socket accept connections. Up to `backlog + 1` of them wait for [`accept`](Self::accept).
    pub fn listen(&mut self, handle: Handle, backlog: usize) -> Result<(), Errno> {
        if let Socket { state: State::Idle, bound: Some(address), .. } = *self.socket(handle)?
            && self.is_taken(handle, address)
        {
            return Err(Errno::AddressInUse);
        }
        let socket = self.socket(handle)?;
        match &mut socket.state {
            State::Idle => socket.state = State::Listening { backlog, queue: VecDeque::new() },
            State::Listening { backlog: own, .. } => *own = backlog,
            State::Stream(_) => return Err(Errno::InvalidArgument),
            State::Datagrams(_) => return Err(Errno::NotSupported),
        }
        self.bind_if_unbound(handle)
    }

    /// Returns the oldest established connection of a listening socket, and the address of its peer.
    pub fn accept(&mut self, handle: Handle) -> Result<(Handle, Address), Errno> {
        let accepted = match &mut self.socket(handle)?.state {
            State::Listening { queue, .. } => queue.pop_front().ok_or(Errno::WouldBlock)?,
            State::Datagrams(_) => return Err(Errno::NotSupported),
            _ => return Err(Errno::InvalidArgument),
        };
        Ok((accepted, self.socket(accepted)?.peer.unwrap_or_default()))
    }

    /// Sets the peer of a UDP socket, or starts a TCP handshake and returns [`Errno::InProgress`]. A later call
    /// returns the result of the handshake.
    pub fn connect(&mut self, handle: Handle, address: Address) -> Result<(), Errno> {
        let socket = self.socket(handle)?;
        match &mut socket.state {
            State::Idle => self.start_handshake(handle, address),
            State::Listening { .. } => Err(Errno::AlreadyConnected),
            State::Stream(stream) if stream.is_connecting() => Err(Errno::AlreadyInProgress),
            State::Stream(stream) if stream.connect_reported => Err(Errno::AlreadyConnected),
            State::Stream(stream) if stream.is_closed() => {
                (socket.state, socket.peer) = (State::Idle, None);
                socket.local = socket.bound.unwrap_or_default();
                Err(socket.error.take().unwrap_or(Errno::ConnectionAborted))
            }
            State::Stream(stream) => {
                stream.connect_reported = true;
                Ok(())
            }
            State::Datagrams(_) => {
                self.bind_if_unbound(handle)?;
                let route = self.route(handle, address)?;
                let socket = self.socket(handle)?;
                (socket.local, socket.peer) = (route.source, Some(route.destination));
                Ok(())
            }
        }
    }

    fn start_handshake(&mut self, handle: Handle, address: Address) -> Result<(), Errno> {
        let mut route = self.route(handle, address)?;
        let is_free = |stack: &Self, port| {
            let source = Address { port, ..route.source };
            source != route.destination && !stack.connections.contains_key(&Route { source, ..route })
        };
        let is_bound = route.source.port != 0;
        route.source.port = match route.source.port {
            0 => self.ephemeral_port(Transport::Tcp, is_free),
            port => Some(port).filter(|it| is_free(self, *it)),
        }
        .ok_or(Errno::AddressNotAvailable)?;
        if !is_bound {
            self.claim(Transport::Tcp, route.source, PortUse::Connection);
        }
        let (time, isn) = (self.program_time(), self.next_isn());
        let is_local = self.is_local(Transport::Tcp, route.destination);
        self.connections.insert(route, handle);
        let socket = self.socket(handle)?;
        socket.state = State::Stream(Box::new(Stream::open(time, isn, socket.settings, is_local, None)));
        (socket.local, socket.peer) = (route.source, Some(route.destination));
        self.call_stream(handle, |_| ());
        Err(Errno::InProgress)
    }

    /// Writes to a stream, or sends a datagram to `to` or else to the peer. Returns the number of bytes taken.
    pub fn send(&mut self, handle: Handle, bytes: &[u8], to: Option<Address>) -> Result<usize, Errno> {
        let socket = self.socket(handle)?;
        let State::Datagrams(Datagrams { write_shut, .. }) = socket.state else {
            socket.check()?;
            return self.call_stream(handle, |stream| stream.write(bytes)).unwrap_or(Err(Errno::BrokenPipe));
        };
        let peer = socket.peer;
        self.bind_if_unbound(handle)?;
        if to.is_some_and(|it| it.port == 0) {
            return Err(Errno::InvalidArgument);
        }
        let to = to.or(peer).ok_or(Errno::DestinationRequired)?;
        let route = self.route(handle, to)?;
        if bytes.len() > MAX_DATAGRAM {
            return Err(Errno::MessageTooLong);
        }
        self.socket(handle)?.check()?;
        if write_shut {
            return Err(Errno::BrokenPipe);
        }
        let packet = Packet::Datagram { route, bytes: bytes.into(), connected: peer.is_some() };
        self.transmit(self.program_time(), packet);
        self.deliver_loopback();
        Ok(bytes.len())
    }

    /// Returns up to `max` bytes of a stream, which are empty at its end, or of the next datagram with its
    /// sender. They stay unread if `peek` is set.
    pub fn receive(
        &mut self,
        handle: Handle,
        max: usize,
        peek: bool,
    ) -> Result<(Vec<u8>, Option<Address>), Errno> {
        let socket = self.socket(handle)?;
        match &mut socket.state {
            State::Stream(stream) if stream.unread() > 0 => {
                Ok((self.call_stream(handle, |stream| stream.read(max, peek)).unwrap_or_default(), None))
            }
            State::Stream(stream) if stream.has_fin() => Ok((Vec::new(), None)),
            State::Stream(stream) if stream.reading_has_ended() => {
                socket.check().map(|()| (Vec::new(), None))
            }
            State::Stream(_) => Err(Errno::WouldBlock),
            State::Datagrams(Datagrams { queue, used, .. }) => {
                socket.error.take().map_or(Ok(()), Err)?;
                let (sender, bytes) = queue.front().cloned().ok_or(Errno::WouldBlock)?;
                if !peek {
                    queue.pop_front();
                    *used -= bytes.len() + DATAGRAM_OVERHEAD;
                }
                Ok((bytes[..max.min(bytes.len())].to_vec(), Some(sender)))
            }
            State::Idle | State::Listening { .. } => Err(Errno::NotConnected),
        }
    }

    /// Returns the number of unread bytes of a stream, or the size of the next datagram (`FIONREAD`).
    pub fn unread(&mut self, handle: Handle) -> Result<usize, Errno> {
        let socket = self.socket(handle)?;
        if socket.is_listening() { Err(Errno::InvalidArgument) } else { Ok(socket.unread()) }
    }

    /// Ends one or both directions. This also stops a listening socket, and aborts a handshake.
    pub fn shutdown(&mut self, handle: Handle, read: bool, write: bool) -> Result<(), Errno> {
        let socket = self.socket(handle)?;
        let mut result = Ok(());
        match &mut socket.state {
            State::Idle => return Err(Errno::NotConnected),
            State::Listening { .. } if !read => {}
            State::Listening { queue, .. } => {
                let queue = std::mem::take(queue);
                socket.state = State::Idle;
                queue.into_iter().for_each(|it| self.close(it, true));
            }
            State::Stream(stream) => {
                result = if stream.has_ended() { Err(Errno::NotConnected) } else { Ok(()) };
                self.call_stream(handle, |stream| stream.shutdown(read, write));
            }
            State::Datagrams(it) => {
                (it.read_shut, it.write_shut) = (it.read_shut || read, it.write_shut || write);
                result = socket.peer.map(|_| ()).ok_or(Errno::NotConnected); // Linux applies it all the same
            }
        }
        self.changed.push(handle);
        result
    }

    /// Closes a socket. With `abort`, its connection is reset (`SO_LINGER` with a time of 0).
    pub fn close(&mut self, handle: Handle, abort: bool) {
        self.release(handle, abort);
        self.deliver_loopback();
    }

    /// Frees a socket's port, and the socket itself unless its connection is still active.
    pub(super) fn release(&mut self, handle: Handle, abort: bool) {
        let Ok(socket) = self.socket(handle) else { return };
        socket.closed = true;
        if let (transport, Some(Address { ip, port })) = (socket.transport(), socket.bound) {
            self.ports.remove(&(transport, port, ip, handle));
            if let Some(mut ports) = self.addresses.shared_ports()
                && self.bound_on(transport, port).all(|(other, _)| other != ip)
            {
                ports.close(
                    self.node,
                    transport,
                    Address { ip, port },
                    &[PortUse::Named, PortUse::Ephemeral],
                );
            }
        }
        if self.with_stream(handle, self.program_time(), |stream| stream.close(abort)).is_none()
            && let Some(Socket { state: State::Listening { queue, .. }, .. }) = self.sockets.remove(&handle)
        {
            queue.into_iter().for_each(|it| self.release(it, true));
        }
    }

    /// Returns the readiness of a socket, as bits of [`events`](super::events).
    pub fn readiness(&mut self, handle: Handle) -> Result<u16, Errno> {
        Ok(self.socket(handle)?.readiness())
    }

    /// Returns the pending error of a socket, and clears it.
    pub fn take_error(&mut self, handle: Handle) -> Result<Option<Errno>, Errno> {
        Ok(self.socket(handle)?.error.take())
    }

    /// Returns the local address of a socket.
    pub fn local(&mut self, handle: Handle) -> Result<Address, Errno> {
        Ok(self.socket(handle)?.local)
    }

    /// Returns the remote address of a connected socket.
    pub fn peer(&mut self, handle: Handle) -> Result<Address, Errno> {
        let socket = self.socket(handle)?;
        let is_down = matches!(&socket.state, State::Stream(it) if it.is_connecting() || it.has_ended());
        socket.peer.filter(|_| !is_down).ok_or(Errno::NotConnected)
    }

    /// Changes the options of a socket.
    pub fn configure(&mut self, handle: Handle, change: impl FnOnce(&mut Settings)) -> Result<(), Errno> {
        let socket = self.socket(handle)?;
        change(&mut socket.settings);
        let settings = socket.settings;
        self.call_stream(handle, |stream| stream.configure(settings));
        Ok(())
    }

    /// Returns the state and the queues of a TCP socket.
    pub fn status(&mut self, handle: Handle) -> Result<Status, Errno> {
        match &self.socket(handle)?.state {
            State::Idle => Ok(Status::CLOSED),
            State::Listening { backlog, queue } => Ok(Status {
                state: tcp::State::Listen,
                queued: queue.len(),
                backlog: *backlog,
                ..Status::CLOSED
            }),
            State::Stream(stream) => Ok(stream.status()),
            State::Datagrams(_) => Err(Errno::NotSupported),
        }
    }

    fn socket(&mut self, handle: Handle) -> Result<&mut Socket, Errno> {
        self.sockets.get_mut(&handle).filter(|it| !it.closed).ok_or(Errno::BadDescriptor)
    }

    /// Applies a system call to a socket's stream. Returns `None` if the socket has no stream.
    fn call_stream<R>(&mut self, handle: Handle, call: impl FnOnce(&mut Stream) -> R) -> Option<R> {
        let result = self.with_stream(handle, self.program_time(), call);
        self.deliver_loopback();
        result
    }

    /// Returns the route of a packet from a socket to `destination`.
    fn route(&mut self, handle: Handle, mut destination: Address) -> Result<Route, Errno> {
        let socket = self.socket(handle)?;
        let (mut source, transport) = (socket.local, socket.transport());
        if destination.ip == ANY {
            destination.ip = LOCALHOST;
        }
        if source.ip == ANY {
            source.ip = if is_loopback(destination.ip) { LOCALHOST } else { self.ip };
        }
        match self.addresses.receiver(self.node, transport, destination) {
            _ if self.has_address(destination.ip) => Ok(Route { source, destination }),
            Some(_) if is_loopback(source.ip) => Err(Errno::InvalidArgument),
            Some(node) if node.0 < self.hosts => Ok(Route { source, destination }),
            _ => Err(Errno::NetworkUnreachable),
        }
    }

    fn claim(&self, transport: Transport, address: Address, usage: PortUse) {
        if let Some(mut ports) = self.addresses.shared_ports() {
            ports.claim(self.node, transport, address, usage);
        }
    }

    fn bind_if_unbound(&mut self, handle: Handle) -> Result<(), Errno> {
        if self.socket(handle)?.bound.is_none() { self.bind(handle, Address::default()) } else { Ok(()) }
    }

    /// Returns `true` if another socket keeps this one from using `address`.
    fn is_taken(&self, handle: Handle, address: Address) -> bool {
        let socket = &self.sockets[&handle];
        let transport = socket.transport();
        self.addresses.shared_ports().is_some_and(|ports| ports.is_taken(self.node, transport, address))
            || self.bound_on(transport, address.port).any(|(ip, other)| {
                other != handle
                    && overlaps(ip, address.ip)
                    && !socket.may_share_address(&self.sockets[&other])
            })
    }

    /// Returns the connections, also those in TIME-WAIT, with which a marked socket competes for `address`.
    fn connected_at(&self, handle: Handle, address: Address) -> impl Iterator<Item = &Socket> {
        let all = (handle & MARK != 0).then_some(&self.connections).into_iter().flatten();
        all.filter(move |(route, _)| {
            route.source.port == address.port && overlaps(route.source.ip, address.ip)
        })
        .filter_map(|(_, other)| self.sockets.get(other))
    }

    /// Returns the next ephemeral port that is not bound and that `accepts`.
    fn ephemeral_port(&mut self, transport: Transport, accepts: impl Fn(&Self, u16) -> bool) -> Option<u16> {
        let (first, count) = EPHEMERAL_PORTS;
        (0..count).find_map(|_| {
            self.port_counter = (self.port_counter % count + 1) % count;
            let port = first + self.port_counter as u16;
            let is_spare = self.addresses.shared_ports().is_none_or(|ports| ports.is_spare(transport, port));
            (is_spare && self.bound_on(transport, port).next().is_none() && accepts(self, port))
                .then_some(port)
        })
    }
}
