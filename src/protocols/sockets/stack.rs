//! A host's table of sockets, and its handling of packets and timers.
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap, VecDeque};

use distlab_sim::{Bytes, NodeId, Time};

use super::addresses::{Addresses, PortUse};
use super::packet::{ANY, Address, Packet, Route, is_loopback};
use super::socket::{Datagrams, Errno, Handle, Socket, State, Transport};
use super::stream::{RECEIVE_BUFFER, Stream};
use crate::tcp::{Kind, Segment};

/// The distance between the initial sequence numbers of consecutive connections. It is odd, so no number
/// repeats, and close to 2^32 divided by the golden ratio, so consecutive numbers are far apart.
const ISN_SPACING: u32 = 0x9e37_79b9;
/// The buffer space that a datagram takes in addition to its payload, in bytes.
pub(super) const DATAGRAM_OVERHEAD: usize = 64;

/// The sockets of one incarnation of a host. Times are nanoseconds on its monotonic clock.
pub struct Stack {
    pub(super) node: NodeId,
    pub(super) ip: u32,
    pub(super) addresses: Addresses,
    /// The number of hosts in the cluster.
    pub(super) hosts: u32,
    now: Time,
    /// The time of the program, which is ahead of `now` after it has slept or spun within one event.
    program_time: Time,
    /// Packets of a later time are held back, because they were sent after a sync that is still in progress.
    horizon: Time,
    pub(super) sockets: BTreeMap<Handle, Socket>,
    next_handle: Handle,
    /// The bound sockets, by protocol, port and address.
    pub(super) ports: BTreeSet<(Transport, u16, u32, Handle)>,
    /// The sockets with a connection, by the route of the segments that they send.
    pub(super) connections: BTreeMap<Route, Handle>,
    /// A counter from which ephemeral ports are derived.
    pub(super) port_counter: u32,
    next_isn: u32,
    /// The times at which streams may have a timer due. Entries that have become too early are skipped.
    timers: BinaryHeap<Reverse<(Time, Handle)>>,
    /// The packets for other hosts with their times of departure, ordered by those times.
    outbox: VecDeque<(Time, Packet)>,
    /// The packets for this host, with the times at which they were sent.
    loopback: VecDeque<(Time, Packet)>,
    pub(super) changed: Changed,
}

/// The bit in the handles of the sockets of [`Stack::open_marked`].
pub(super) const MARK: Handle = 1 << 31;

/// The sockets that have become ready.
#[derive(Default)]
pub(super) struct Changed {
    plain: Vec<Handle>,
    marked: Vec<Handle>,
}

impl Changed {
    pub(super) fn push(&mut self, handle: Handle) {
        if handle & MARK == 0 { &mut self.plain } else { &mut self.marked }.push(handle);
    }
}

impl Stack {
    /// Creates a stack without sockets. `seed` selects the first ephemeral port and sequence number.
    pub fn new(node: NodeId, seed: u32) -> Self {
        Self::with_addresses(node, seed, Addresses::default())
    }

    /// Creates a stack without sockets, in a cluster with these addresses.
    pub fn with_addresses(node: NodeId, seed: u32, addresses: Addresses) -> Self {
        Self {
            node,
            ip: addresses.of(node),
            addresses,
            hosts: 0,
            now: 0,
            program_time: 0,
            horizon: Time::MAX,
            sockets: BTreeMap::new(),
            next_handle: 0,
            ports: BTreeSet::new(),
            connections: BTreeMap::new(),
            port_counter: seed,
            next_isn: seed,
            timers: BinaryHeap::new(),
            outbox: VecDeque::new(),
            loopback: VecDeque::new(),
            changed: Changed::default(),
        }
    }

    /// Moves the clock to `now` and fires the timers that are due. `hosts` is the current number of hosts.
    pub fn advance(&mut self, now: Time, hosts: u32) {
        (self.now, self.hosts) = (now, hosts);
        while let Some(&Reverse((time, handle))) = self.timers.peek().filter(|it| it.0.0 <= now) {
            self.timers.pop();
            self.with_stream(handle, now, |stream| {
                if stream.scheduled.take_if(|it| *it == time).is_some() {
                    stream.on_time(now);
                }
            });
        }
        self.deliver_loopback();
    }

    /// Sets the time of the program's next system calls. Packets that they send leave no earlier.
    pub fn set_program_time(&mut self, time: Time) {
        self.program_time = time;
    }

    /// Holds back the packets whose time is after `horizon`, until it is raised.
    pub fn set_horizon(&mut self, horizon: Time) {
        self.horizon = horizon;
    }

    /// Returns the time of the program's next system calls.
    pub fn program_time(&self) -> Time {
        self.program_time.max(self.now)
    }

    /// Returns the earliest time at which [`advance`](Self::advance) may have work to do.
    pub fn deadline(&self) -> Option<Time> {
        let (timer, packet) = (self.timers.peek().map(|it| it.0.0), self.outbox.front().map(|it| it.0));
        timer.into_iter().chain(packet.filter(|it| *it <= self.horizon)).min()
    }

    /// Removes and returns the packets that are due to leave, each with its destination.
    pub fn take_packets(&mut self) -> impl Iterator<Item = (NodeId, Packet)> {
        let due = self.outbox.partition_point(|(time, _)| *time <= self.now.min(self.horizon));
        self.outbox.drain(..due).filter_map(|(_, packet)| {
            Some((
                self.addresses.receiver(self.node, packet.transport(), packet.route().destination)?,
                packet,
            ))
        })
    }

    /// Returns `true` if [`take_changed`](Self::take_changed) would return a socket.
    pub fn has_changed(&self) -> bool {
        !self.changed.plain.is_empty()
    }

    /// Returns the sockets that have received data or gained a bit of readiness since the last call.
    pub fn take_changed(&mut self) -> impl ExactSizeIterator<Item = Handle> {
        self.changed.plain.drain(..)
    }

    /// Like [`has_changed`](Self::has_changed), for the sockets of [`open_marked`](Self::open_marked).
    pub fn has_changed_marked(&self) -> bool {
        !self.changed.marked.is_empty()
    }

    /// Like [`take_changed`](Self::take_changed), for the sockets of [`open_marked`](Self::open_marked).
    pub fn take_changed_marked(&mut self) -> Vec<Handle> {
        std::mem::take(&mut self.changed.marked)
    }

    /// Processes a packet from another host.
    pub fn on_packet(&mut self, packet: Packet) {
        self.receive_packet(self.now, packet);
    }

    /// Resets all connections, as the operating system does when their process is killed.
    pub fn reset_all(&mut self) {
        let horizon = std::mem::replace(&mut self.horizon, Time::MAX);
        self.outbox.retain(|(time, _)| *time <= self.now.min(horizon));
        for handle in self.connections.values().copied().collect::<Vec<_>>() {
            self.with_stream(handle, self.now, |stream| stream.close(true));
        }
        self.outbox.iter_mut().for_each(|(time, _)| *time = self.now);
    }

    /// Lets the other hosts of a shared address use the ports of this stack, whose host has crashed.
    pub fn release_ports(&self) {
        if let Some(mut ports) = self.addresses.shared_ports() {
            ports.close_all(self.node);
        }
    }

    pub(super) fn insert(&mut self, mark: Handle, socket: Socket) -> Handle {
        self.next_handle += 1;
        self.sockets.insert(self.next_handle | mark, socket);
        self.next_handle | mark
    }

    pub(super) fn next_isn(&mut self) -> u32 {
        self.next_isn = self.next_isn.wrapping_add(ISN_SPACING);
        self.next_isn
    }

    pub(super) fn has_address(&self, ip: u32) -> bool {
        ip == self.ip || is_loopback(ip)
    }

    /// Returns `true` if packets for `address` stay within this host.
    pub(super) fn is_local(&self, transport: Transport, address: Address) -> bool {
        self.addresses.receiver(self.node, transport, address) == Some(self.node)
    }

    pub(super) fn transmit(&mut self, time: Time, packet: Packet) {
        let is_local = self.is_local(packet.transport(), packet.route().destination);
        enqueue(if is_local { &mut self.loopback } else { &mut self.outbox }, time, packet);
    }

    /// Delivers the packets that this host has sent to itself, and the responses to them.
    pub(super) fn deliver_loopback(&mut self) {
        while let Some((time, packet)) = self.loopback.pop_front() {
            self.receive_packet(time, packet);
        }
    }

    /// Applies `change` to a socket's stream at `time`, and passes on its segments, timers and readiness.
    /// Returns `None` if the socket has no stream.
    pub(super) fn with_stream<R>(
        &mut self,
        handle: Handle,
        time: Time,
        change: impl FnOnce(&mut Stream) -> R,
    ) -> Option<R> {
        let socket = self.sockets.get_mut(&handle)?;
        let (before, route) = (socket.readiness(), Route { source: socket.local, destination: socket.peer? });
        let State::Stream(stream) = &mut socket.state else { return None };
        let (time, unread) = (stream.advance(time), stream.unread());
        let result = change(stream);
        let queue = if stream.is_local { &mut self.loopback } else { &mut self.outbox };
        for (kind, segment) in stream.take_segments() {
            enqueue(queue, time, Packet::Tcp((kind, route, segment)));
        }
        if let Some(due) = stream.deadline().filter(|due| stream.scheduled.is_none_or(|it| *due < it)) {
            stream.scheduled = Some(due);
            self.timers.push(Reverse((due, handle)));
        }
        let is_closed = stream.is_closed();
        socket.error = stream.take_failure().or(socket.error);
        let listener = socket.listener.take_if(|_| !stream.is_connecting() && !stream.is_deferred());
        if listener.is_none()
            && !socket.closed
            && (socket.unread() > unread || socket.readiness() & !before != 0)
        {
            self.changed.push(handle);
        }
        if is_closed {
            if socket.closed || listener.is_some() {
                self.sockets.remove(&handle);
            }
            if self.connections.get(&route) == Some(&handle) {
                self.connections.remove(&route);
                if let Some(mut ports) = self.addresses.shared_ports() {
                    ports.close(self.node, Transport::Tcp, route.source, &[PortUse::Connection]);
                }
            }
        } else if let Some(listener) = listener {
            self.on_established(listener, handle);
        }
        Some(result)
    }

    /// Adds a new connection to its listener's queue, or resets it if the listener was closed meanwhile.
    fn on_established(&mut self, listener: Handle, handle: Handle) {
        match self.sockets.get_mut(&listener).map(|it| &mut it.state) {
            Some(State::Listening { queue, .. }) => {
                queue.push_back(handle);
                self.changed.push(listener);
            }
            _ => self.release(handle, true),
        }
    }

    /// Returns the address and the handle of each socket that is bound to a port.
    pub(super) fn bound_on(
        &self,
        transport: Transport,
        port: u16,
    ) -> impl Iterator<Item = (u32, Handle)> + Clone {
        let all = (transport, port, 0, 0)..=(transport, port, u32::MAX, Handle::MAX);
        self.ports.range(all).map(|&(_, _, ip, handle)| (ip, handle))
    }

    /// Returns the listening or UDP socket that takes packets on `route`. As on Linux, the most specific one
    /// wins. Among equals it is the newest, or with `SO_REUSEPORT` one that the sender's address selects.
    fn receiver(&self, transport: Transport, Route { source, destination }: Route) -> Option<Handle> {
        let scored = self.bound_on(transport, destination.port).filter_map(|(_, handle)| {
            let socket = &self.sockets[&handle];
            let matches = (transport == Transport::Udp || socket.is_listening())
                && [destination.ip, ANY].contains(&socket.local.ip)
                && socket.peer.is_none_or(|it| it == source);
            matches.then_some(((socket.peer.is_some(), socket.local.ip != ANY), handle))
        });
        let (best, newest) = scored.clone().max()?;
        if !self.sockets[&newest].settings.reuse_port {
            return Some(newest);
        }
        let mut equals = scored.filter(|it| it.0 == best).map(|it| it.1);
        let index = (source.ip as usize ^ usize::from(source.port)) % equals.clone().count();
        equals.nth(index)
    }

    fn receive_packet(&mut self, time: Time, packet: Packet) {
        let route = packet.route();
        let is_taken = match &packet {
            Packet::Tcp((kind, _, segment)) => self.on_segment(time, route, *kind, segment),
            Packet::Datagram { bytes, .. } => self.on_datagram(route, bytes),
            Packet::PortUnreachable { .. } => {
                if let Some((handle, socket)) = self.datagram_socket(route).filter(|it| it.1.peer.is_some()) {
                    socket.error = Some(Errno::ConnectionRefused);
                    self.changed.push(handle);
                }
                true
            }
        };
        if !is_taken && let Some(refusal) = packet.refusal() {
            self.transmit(time, refusal);
        }
    }

    /// Processes a segment. Returns `false` if no socket takes it.
    fn on_segment(&mut self, time: Time, route: Route, kind: Kind, segment: &Segment) -> bool {
        if let Some(&handle) = self.connections.get(&route.reversed()) {
            // A new connection may replace one in TIME-WAIT (RFC 1122, 4.2.2.13).
            let is_replaced = |it: &Stream| kind == Kind::Syn && it.has_ended();
            let deliver = |it: &mut Stream| (!is_replaced(it)).then(|| it.on_segment(kind, segment.clone()));
            if self.with_stream(handle, time, deliver).flatten().is_some() {
                return true;
            }
        }
        let Some(listener) = self.receiver(Transport::Tcp, route) else { return false };
        let Socket { state: State::Listening { backlog, queue }, settings, .. } = &self.sockets[&listener]
        else {
            return false;
        };
        if kind != Kind::Syn || queue.len() > *backlog {
            return kind == Kind::Syn; // a full queue drops the SYN, and the peer retransmits it
        }
        let (settings, is_local) = (*settings, self.is_local(Transport::Tcp, route.source));
        let stream = Stream::open(time, self.next_isn(), settings, is_local, Some(segment));
        let socket = Socket {
            state: State::Stream(Box::new(stream)),
            local: route.destination,
            peer: Some(route.source),
            settings,
            listener: Some(listener),
            ..Socket::new(Transport::Tcp)
        };
        let handle = self.insert(listener & MARK, socket);
        self.connections.insert(route.reversed(), handle);
        self.with_stream(handle, time, |_| ());
        true
    }

    /// Returns the UDP socket that takes packets on `route`.
    fn datagram_socket(&mut self, route: Route) -> Option<(Handle, &mut Socket)> {
        let handle = self.receiver(Transport::Udp, route)?;
        Some((handle, self.sockets.get_mut(&handle)?))
    }

    /// Queues a datagram, or drops it if the buffer is full. Returns `false` if no socket takes it.
    fn on_datagram(&mut self, route: Route, bytes: &Bytes) -> bool {
        let Some((handle, Socket { state: State::Datagrams(Datagrams { queue, used, .. }), .. })) =
            self.datagram_socket(route)
        else {
            return false;
        };
        if *used < RECEIVE_BUFFER as usize {
            *used += bytes.len() + DATAGRAM_OVERHEAD;
            queue.push_back((route.source, bytes.clone()));
            self.changed.push(handle);
        }
        true
    }
}

/// Inserts a packet behind all packets that leave no later.
fn enqueue(queue: &mut VecDeque<(Time, Packet)>, time: Time, packet: Packet) {
    queue.insert(queue.partition_point(|(other, _)| *other <= time), (time, packet));
}
