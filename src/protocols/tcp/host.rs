//! A host's TCP stack: its connections, by socket. This is the interface for programs and for other
//! protocols.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, SortedMap};

use super::Node;
use super::config::Config;
use super::connection::{Connection, Endpoint, Failure, State, transmit};
use super::message::{Socket, Timer};
use super::segment::{Kind, Msg, Payload, Segment};

/// The distance between the initial sequence numbers of consecutive connections.
const ISN_SPACING: u32 = 64_000;

/// The connections of a host. Everything except `config` is volatile.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(from = "crate::migrations::tcp::SavedHost")]
pub struct Host {
    /// The configuration.
    pub config: Arc<Config>,
    /// Whether incoming connections are accepted.
    pub(crate) listens: ListenMode,
    pub(crate) connections: SortedMap<Socket, Connection>,
    /// Number of connections since the host started.
    pub(crate) count: u32,
    /// The most recently accepted connection.
    pub(crate) accepted: Option<Socket>,
}

/// The listening mode of a host.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ListenMode {
    /// No connection is accepted.
    #[default]
    No,
    /// Only the next connection is accepted.
    Once,
    /// Every connection is accepted.
    Always,
}

impl Host {
    /// Returns a host without connections.
    pub fn new(config: Arc<Config>) -> Self {
        Self { config, ..Self::default() }
    }

    /// Sets the listening mode.
    pub fn listen(&mut self, listens: ListenMode) {
        (self.listens, self.accepted) = (listens, None);
    }

    /// Returns a connection. A broken connection stays until it is [forgotten](Self::forget).
    pub fn connection(&self, socket: Socket) -> Option<&Connection> {
        self.connections.get(&socket)
    }

    /// Returns all connections.
    pub fn connections(&self) -> &SortedMap<Socket, Connection> {
        &self.connections
    }

    /// Returns the most recently accepted connection.
    pub fn accepted(&self) -> Option<Socket> {
        self.accepted
    }

    /// Returns `true` if the connection is in ESTABLISHED or CLOSE-WAIT, so that the program can read and
    /// write.
    pub fn is_open(&self, socket: Socket) -> bool {
        let open = |it: &Connection| matches!(it.state, State::Established | State::CloseWait);
        self.connections.get(&socket).is_some_and(open)
    }

    /// Returns the reason why a connection has broken, if it has. A connection that does not exist counts as
    /// reset.
    pub fn broken(&self, socket: Socket) -> Option<Failure> {
        self.connections.get(&socket).map_or(Some(Failure::Reset), |it| it.broken)
    }

    /// Opens a connection, replacing any earlier one with the same socket.
    pub fn connect(&mut self, cx: &mut Cx<'_, Node>, socket: Socket) {
        let isn = self.next_isn(cx);
        let connection = Connection::new(&self.config, isn, false);
        self.connections.insert(socket, connection);
        self.with(socket, |connection, at| connection.open(cx, at));
    }

    /// Queues data on a connection, and sends as much as the window allows.
    pub fn write(&mut self, cx: &mut Cx<'_, Node>, socket: Socket, payload: Payload) {
        self.with(socket, |connection, at| connection.write(cx, at, payload));
    }

    /// Reads up to `most` received bytes. The result never spans more than one segment.
    pub fn read(&mut self, cx: &mut Cx<'_, Node>, socket: Socket, most: u64) -> Payload {
        self.with(socket, |connection, at| connection.read(cx, at, most)).unwrap_or_default()
    }

    /// Closes a connection. Data that was already written is still delivered, unless received data is unread:
    /// then the connection is reset.
    pub fn close(&mut self, cx: &mut Cx<'_, Node>, socket: Socket) {
        self.with(socket, |connection, at| connection.close(cx, at));
    }

    /// Closes only the send side of a connection. The connection can be read until it is closed.
    pub fn shutdown(&mut self, cx: &mut Cx<'_, Node>, socket: Socket) {
        self.with(socket, |connection, at| connection.shutdown(cx, at));
    }

    /// Closes all connections, as the operating system does when their process is killed.
    pub(crate) fn on_kill(&self, cx: &mut Cx<'_, Node>) {
        let mut host = self.clone();
        for (socket, _) in self.connections.iter().filter(|(_, it)| it.state != State::Closed) {
            host.close(cx, *socket);
        }
    }

    /// Answers a segment for a killed process with a RST.
    pub(crate) fn on_segment_after_kill(cx: &mut Cx<'_, Node>, from: NodeId, (kind, segment): &Msg) {
        if !kind.is_reset() {
            refuse(cx, Socket { peer: from, port: segment.port }, *kind, segment);
        }
    }

    /// Enables or disables keep-alive probes for a connection.
    pub fn set_keep_alive(&mut self, cx: &mut Cx<'_, Node>, socket: Socket, enabled: bool) {
        self.with(socket, |connection, at| connection.set_keep_alive(cx, at, enabled));
    }

    /// Removes a connection that has broken.
    pub fn forget(&mut self, socket: Socket) {
        self.connections.remove(&socket);
    }

    /// Processes a segment, and returns its socket. After reading and writing, the caller must call
    /// [`Self::flush_ack`].
    pub fn on_segment(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, (kind, segment): Msg) -> Socket {
        let socket = Socket { peer: from, port: segment.port };
        let known = self.connections.get(&socket).is_some_and(|it| it.state != State::Closed);
        if known {
            self.with(socket, |connection, at| connection.on_segment(cx, at, kind, segment));
        } else if kind == Kind::Syn && self.listens != ListenMode::No {
            let isn = self.next_isn(cx);
            self.connections.insert(socket, Connection::new(&self.config, isn, true));
            self.accepted = Some(socket);
            if self.listens == ListenMode::Once {
                self.listens = ListenMode::No;
            }
            self.with(socket, |connection, at| connection.accept(cx, at, &segment));
        } else if kind == Kind::Syn && self.is_accepting() {
            // The handshake in progress may stem from an old duplicate, so let the peer retransmit.
            cx.note("backlog full", 0);
        } else if !kind.is_reset() {
            refuse(cx, socket, kind, &segment);
        }
        socket
    }

    /// Returns `true` if the handshake of the most recently accepted connection is incomplete.
    fn is_accepting(&self) -> bool {
        let connection = self.accepted.and_then(|socket| self.connection(socket));
        connection.is_some_and(|connection| connection.state == State::SynReceived)
    }

    /// Sends the connection's pending ACK, if no segment has carried it.
    pub fn flush_ack(&mut self, cx: &mut Cx<'_, Node>, socket: Socket) {
        self.with(socket, |connection, at| connection.flush_ack(cx, at));
    }

    /// Handles a timer, and returns the socket of its connection. Ignores `Timer::Wait`, and returns `None`
    /// for it.
    pub fn on_timer(&mut self, cx: &mut Cx<'_, Node>, timer: Timer) -> Option<Socket> {
        let socket = match timer {
            Timer::Late(socket) | Timer::Linger(socket) | Timer::Silence(socket) => socket,
            Timer::Wait => return None,
        };
        match timer {
            Timer::Late(_) => drop(self.with(socket, |connection, at| connection.on_rto(cx, at))),
            Timer::Silence(_) => drop(self.with(socket, |connection, at| connection.on_idle(cx, at))),
            _ => drop(self.with(socket, |connection, _| connection.state = State::Closed)),
        }
        Some(socket)
    }

    /// Returns the next initial sequence number. It differs for each connection, even after a crash.
    fn next_isn(&mut self, cx: &Cx<'_, Node>) -> u32 {
        let before = self.count + (cx.boots().saturating_sub(1) << 10);
        self.count += 1;
        self.config.isn.wrapping_add(before.wrapping_mul(ISN_SPACING))
    }

    fn with<R>(
        &mut self,
        socket: Socket,
        body: impl FnOnce(&mut Connection, Endpoint<'_>) -> R,
    ) -> Option<R> {
        let connection = self.connections.get_mut(&socket)?;
        let done = body(connection, Endpoint { config: &self.config, own: socket });
        match connection.state {
            State::Listen => {
                self.connections.remove(&socket);
                self.accepted = None;
                if self.listens == ListenMode::No {
                    self.listens = ListenMode::Once;
                }
            }
            // Keep it until the program has seen the failure, or read the rest of a half-closed connection.
            State::Closed if connection.broken.is_some() || connection.half_closed => {}
            State::Closed => drop(self.connections.remove(&socket)),
            _ => {}
        }
        Some(done)
    }
}

/// Answers a segment for a connection that does not exist with a RST.
fn refuse(cx: &mut Cx<'_, Node>, socket: Socket, kind: Kind, segment: &Segment) {
    let (kind, segment) = refusal(kind, segment);
    transmit(cx, socket, kind, segment);
}

/// Returns the RST that answers a segment for a connection that does not exist.
pub(crate) fn refusal(kind: Kind, segment: &Segment) -> Msg {
    let port = segment.port;
    if kind.acknowledges() {
        return (Kind::Rst, Segment { port, seq: segment.ack, ..Segment::default() });
    }
    let ack = segment.seq.wrapping_add(1 + segment.payload.len() as u32); // only a SYN has no ACK flag
    (Kind::RstAck, Segment { port, ack, ..Segment::default() })
}
