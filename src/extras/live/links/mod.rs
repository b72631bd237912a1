//! Authenticated, encrypted TCP links that carry byte messages between the processes of a live cluster.
//!
//! Each pair of peers shares one connection, which the peer with the higher number dials. A message arrives at
//! most once and in order; none is kept for a later connection. No method blocks. In each turn, an event loop
//! waits for at most [`Links::timeout`], then calls [`Links::on_ready`], [`Links::poll`] and [`Links::flush`].

mod backlog;
mod connection;
mod frames;
mod handshake;
mod pending;
#[cfg(test)]
mod tests;

use std::io::{self, ErrorKind};
use std::mem;
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use mio::net::{TcpListener, TcpStream};
use mio::{Interest, Registry, Token};

pub(crate) use backlog::Backlog;
use connection::Connection;
use handshake::{Credentials, Identity, identity};
pub use handshake::{Key, random_key};
use pending::{Pending, Progress, Step};

/// A node's index, or [`OWNER`].
pub type PeerId = u32;
/// The user's process. It has the highest number, so it dials every node and need not listen.
pub const OWNER: PeerId = PeerId::MAX;
/// The backlog for one peer beyond which further messages are dropped, in bytes. The largest message does not count.
pub const MAX_QUEUED_BYTES: usize = 64_000_000;
/// The size of the largest message that a link carries, in bytes.
pub const MAX_MESSAGE_BYTES: usize = 1 << 29;

const MAX_STRANGERS: usize = 64;
/// Well below `MAX_STRANGERS`, so that a burst cannot evict a peer before its hello has been read.
const ACCEPTS_PER_TURN: usize = 8;
const MIN_BACKOFF: Duration = Duration::from_millis(10);
const MAX_BACKOFF: Duration = Duration::from_millis(200);

/// The reason why a message was not queued.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dropped {
    /// There is no authenticated connection to the peer.
    Disconnected,
    /// The peer's backlog exceeds [`MAX_QUEUED_BYTES`], or the message exceeds [`MAX_MESSAGE_BYTES`].
    Overflow,
}

/// An input from a link. For each peer, `Connected` and `Disconnected` alternate.
#[derive(Debug)]
pub enum Event<'a> {
    /// The peer has been authenticated.
    Connected(PeerId),
    /// The connection has ended. This does not imply that the peer has crashed.
    Disconnected(PeerId),
    /// A whole message has arrived.
    Message(PeerId, &'a [u8]),
}

struct Peer {
    id: PeerId,
    identity: Identity,
    /// The address to dial; `None` if the peer is down or is the one that dials.
    address: Option<SocketAddr>,
    dialing: Option<Pending>,
    connection: Option<Connection>,
    /// The token of the latest accepted connection. An older one that completes late would reorder messages.
    latest_accepted: Token,
    dial_at: Option<Instant>,
    backoff: Duration,
}

impl Peer {
    fn back_off(&mut self, now: Instant) {
        self.dial_at = self.address.map(|_| now + self.backoff);
        self.backoff = (2 * self.backoff).min(MAX_BACKOFF);
    }
}

/// Registers sockets under increasing tokens, so that a stale event never reaches a new socket.
struct Sockets {
    registry: Registry,
    last_token: Token,
}

impl Sockets {
    fn start_handshake(&mut self, mut stream: TcpStream, step: Step, now: Instant) -> io::Result<Pending> {
        self.last_token.0 += 1;
        stream.set_nodelay(true)?;
        self.registry.register(&mut stream, self.last_token, Interest::READABLE | Interest::WRITABLE)?;
        Ok(Pending::new(self.last_token, stream, step, now))
    }
}

/// All links of one process.
pub struct Links {
    me: PeerId,
    credentials: Credentials,
    sockets: Sockets,
    listener: Option<TcpListener>,
    listener_token: Token,
    accept_at: Option<Instant>,
    /// Accepted connections that are not authenticated yet, the oldest first.
    strangers: Vec<Pending>,
    peers: Vec<Peer>,
    /// Peers that `set_address` has disconnected since the last `poll`.
    disconnected: Vec<PeerId>,
    scratch: Vec<u8>,
}

impl Links {
    /// Creates the links of `me`, which use all tokens from `first_token` upwards.
    ///
    /// Both ends of a link must agree on both names. The owner is known from the start, under an empty name.
    pub fn new(
        registry: Registry,
        first_token: usize,
        me: PeerId,
        names: Vec<(PeerId, String)>,
        key: Key,
    ) -> Self {
        let mut links = Self {
            me,
            credentials: Credentials { key, version: env!("CARGO_PKG_VERSION"), identity: identity(me, "") },
            sockets: Sockets { registry, last_token: Token(first_token) },
            listener: None,
            listener_token: Token(first_token),
            accept_at: None,
            strangers: Vec::new(),
            peers: Vec::new(),
            disconnected: Vec::new(),
            scratch: vec![0; frames::MAX_FRAME_BYTES],
        };
        links.add_name(OWNER, "");
        for (peer, name) in names {
            links.add_name(peer, &name);
        }
        links
    }

    /// Makes a peer known. Only known peers are dialed or admitted.
    pub fn add_name(&mut self, id: PeerId, name: &str) {
        let identity = identity(id, name);
        if id == self.me {
            self.credentials.identity = identity;
        } else if let Some(peer) = self.peer_mut(id) {
            peer.identity = identity;
        } else {
            self.peers.push(Peer {
                id,
                identity,
                address: None,
                dialing: None,
                connection: None,
                latest_accepted: self.listener_token,
                dial_at: None,
                backoff: MIN_BACKOFF,
            });
        }
    }

    /// Listens on a port that the system picks, and returns the address. Refuses a wildcard address.
    pub fn listen(&mut self, ip: IpAddr) -> io::Result<SocketAddr> {
        if ip.to_canonical().is_unspecified() {
            let message = format!("expected the address of one interface, got the wildcard address {ip}");
            return Err(io::Error::new(ErrorKind::InvalidInput, message));
        }
        let mut listener = TcpListener::bind(SocketAddr::new(ip, 0))?;
        self.sockets.registry.register(&mut listener, self.listener_token, Interest::READABLE)?;
        self.listener.insert(listener).local_addr()
    }

    /// Sets the address of a known peer. `None` means that it is down, and drops its connection and queue.
    pub fn set_address(&mut self, id: PeerId, address: Option<SocketAddr>) {
        let is_dialed = id < self.me;
        let Some(peer) = self.peer_mut(id) else { return };
        // A restarted peer that dials may have connected before its address is announced.
        if address.is_some() && (!is_dialed || address == peer.address) {
            return;
        }
        peer.address = address;
        peer.dialing = None;
        peer.dial_at = address.map(|_| Instant::now());
        peer.backoff = MIN_BACKOFF;
        if peer.connection.take().is_some() {
            self.disconnected.push(id);
        }
    }

    /// Returns `true` if there is an authenticated connection to the peer.
    pub fn is_connected(&self, id: PeerId) -> bool {
        self.connection(id).is_some()
    }

    /// Returns the number of bytes for the peer that have not been written to its socket yet.
    pub fn queued_bytes(&self, id: PeerId) -> usize {
        self.connection(id).map_or(0, |connection| connection.writer.queued_bytes())
    }

    /// Queues a message for [`Self::flush`].
    pub fn send(&mut self, id: PeerId, message: &[u8]) -> Result<(), Dropped> {
        let connection = self.peer_mut(id).and_then(|peer| peer.connection.as_mut());
        connection.ok_or(Dropped::Disconnected)?.writer.push(message)
    }

    /// Like [`Self::send`], but ignores the backlog. It is for messages that are never retransmitted.
    pub fn send_unbounded(&mut self, id: PeerId, message: &[u8]) -> Result<(), Dropped> {
        let connection = self.peer_mut(id).and_then(|peer| peer.connection.as_mut());
        connection.ok_or(Dropped::Disconnected)?.writer.push_unbounded(message)
    }

    /// Records a readiness event. Ignores a token that belongs to none of its sockets.
    pub fn on_ready(&mut self, token: Token) {
        let mut connections = self.peers.iter_mut().filter_map(|peer| peer.connection.as_mut());
        if let Some(connection) = connections.find(|connection| connection.token == token) {
            connection.on_ready();
        } else if token == self.listener_token {
            self.accept_at = Some(Instant::now());
        } else {
            let dialing = self.peers.iter_mut().filter_map(|peer| peer.dialing.as_mut());
            for pending in dialing.chain(&mut self.strangers) {
                pending.is_ready |= pending.token == token;
            }
        }
    }

    /// Accepts, dials and authenticates connections, and reports a bounded number of messages from each peer.
    pub fn poll(&mut self, report: &mut dyn FnMut(Event<'_>)) {
        self.poll_at(Instant::now(), report);
    }

    /// Writes queued messages, once for each peer. Large queues take several turns.
    pub fn flush(&mut self) {
        for connection in self.peers.iter_mut().filter_map(|peer| peer.connection.as_mut()) {
            connection.write(&mut self.scratch);
        }
    }

    /// Returns the longest time that the event loop may wait: zero if work is left, `None` for no limit.
    pub fn timeout(&self) -> Option<Duration> {
        let mut connections = self.peers.iter().filter_map(|peer| peer.connection.as_ref());
        if !self.disconnected.is_empty() || connections.any(Connection::has_work) {
            return Some(Duration::ZERO);
        }
        let handshakes = self.peers.iter().filter_map(|peer| peer.dialing.as_ref()).chain(&self.strangers);
        let deadlines = handshakes.map(|it| if it.is_ready { Instant::now() } else { it.deadline });
        let dials = self.peers.iter().filter_map(|peer| peer.dial_at);
        Some(deadlines.chain(dials).chain(self.accept_at).min()?.saturating_duration_since(Instant::now()))
    }

    fn peer_mut(&mut self, id: PeerId) -> Option<&mut Peer> {
        self.peers.iter_mut().find(|peer| peer.id == id)
    }

    fn connection(&self, id: PeerId) -> Option<&Connection> {
        self.peers.iter().find(|peer| peer.id == id)?.connection.as_ref()
    }

    fn poll_at(&mut self, now: Instant, report: &mut dyn FnMut(Event<'_>)) {
        for id in self.disconnected.drain(..) {
            report(Event::Disconnected(id));
        }
        self.authenticate_strangers(now, report);
        if self.accept_at.is_some_and(|at| at <= now) {
            self.accept_at = self.accept(now);
        }
        self.dial(now, report);
        for peer in &mut self.peers {
            let Some(connection) = &mut peer.connection else { continue };
            if connection
                .read(&mut self.scratch, &mut |bytes| report(Event::Message(peer.id, bytes)))
                .is_err()
            {
                peer.connection = None;
                peer.back_off(now);
                report(Event::Disconnected(peer.id));
            }
        }
    }

    /// Accepts one turn's share of connections, and returns when to continue if more may be waiting.
    fn accept(&mut self, now: Instant) -> Option<Instant> {
        for _ in 0..ACCEPTS_PER_TURN {
            let stream = match self.listener.as_ref()?.accept() {
                Ok((stream, _)) => stream,
                Err(error) if error.kind() == ErrorKind::WouldBlock => return None,
                Err(_) => return Some(now + MIN_BACKOFF), // such as a lack of file descriptors
            };
            if self.strangers.len() == MAX_STRANGERS {
                self.strangers.remove(0);
            }
            self.strangers.extend(self.sockets.start_handshake(stream, Step::AwaitHello, now));
        }
        Some(now)
    }

    fn authenticate_strangers(&mut self, now: Instant, report: &mut dyn FnMut(Event<'_>)) {
        for stranger in mem::take(&mut self.strangers) {
            let admits = |identity: &Identity| self.peers.iter().any(|peer| peer.identity == *identity);
            match stranger.advance(&self.credentials, &admits, now) {
                Some(Progress::Waiting(stranger)) => self.strangers.push(stranger),
                Some(Progress::Authenticated(identity, connection)) => {
                    let peer = self.peers.iter_mut().find(|peer| peer.identity == identity);
                    let Some(peer) = peer.filter(|peer| peer.latest_accepted < connection.token) else {
                        continue;
                    };
                    peer.latest_accepted = connection.token;
                    if peer.connection.replace(connection).is_some() {
                        report(Event::Disconnected(peer.id));
                    }
                    report(Event::Connected(peer.id));
                }
                None => {}
            }
        }
    }

    fn dial(&mut self, now: Instant, report: &mut dyn FnMut(Event<'_>)) {
        for peer in &mut self.peers {
            let progress = if let Some(pending) = peer.dialing.take() {
                pending.advance(&self.credentials, &|_| false, now)
            } else if let Some(address) = peer.dial_at.take_if(|at| *at <= now).and(peer.address) {
                let start = |stream| self.sockets.start_handshake(stream, Step::Connect(peer.identity), now);
                TcpStream::connect(address).and_then(start).ok().map(Progress::Waiting)
            } else {
                continue;
            };
            match progress {
                Some(Progress::Waiting(pending)) => peer.dialing = Some(pending),
                Some(Progress::Authenticated(_, connection)) => {
                    peer.connection = Some(connection);
                    peer.backoff = MIN_BACKOFF;
                    report(Event::Connected(peer.id));
                }
                None => peer.back_off(now),
            }
        }
    }
}
