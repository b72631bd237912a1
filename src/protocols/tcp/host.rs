//! A host: its connections by who is at the other end. Programs and other protocols use it from here.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, SortedMap};

use super::Node;
use super::config::Config;
use super::connection::{At, Connection, Failure, State, transmit};
use super::message::{Socket, Timer};
use super::segment::{Kind, Msg, Payload, Segment};

/// How far apart the first numbers of a host's connections are.
const APART: u32 = 64_000;

/// The connections of a host. All but `config` is volatile.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Host {
    /// How it is set up.
    pub config: Arc<Config>,
    /// Who may connect.
    listens: Listens,
    connections: SortedMap<Socket, Connection>,
    /// How many there have been.
    count: u32,
    /// The last one that another host has opened.
    accepted: Option<Socket>,
}

/// Who may connect to a host.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Listens {
    /// Nobody.
    #[default]
    No,
    /// The first who wants to.
    Once,
    /// Everybody.
    Always,
}

impl Host {
    /// A host without connections.
    pub fn new(config: Arc<Config>) -> Self {
        Self { config, ..Self::default() }
    }

    /// Says who may connect.
    pub fn listen(&mut self, listens: Listens) {
        (self.listens, self.accepted) = (listens, None);
    }

    /// A connection, also one that has broken, until it is [forgotten](Self::forget).
    pub fn connection(&self, socket: Socket) -> Option<&Connection> {
        self.connections.get(&socket)
    }

    /// Its connections.
    pub fn connections(&self) -> &SortedMap<Socket, Connection> {
        &self.connections
    }

    /// The last connection that another host has opened.
    pub fn accepted(&self) -> Option<Socket> {
        self.accepted
    }

    /// Whether bytes can be written and read.
    pub fn is_open(&self, socket: Socket) -> bool {
        let open = |it: &Connection| matches!(it.state, State::Established | State::CloseWait);
        self.connections.get(&socket).is_some_and(open)
    }

    /// Why a connection has broken; one that is not there any more was reset.
    pub fn broken(&self, socket: Socket) -> Option<Failure> {
        self.connections.get(&socket).map_or(Some(Failure::Reset), |it| it.broken)
    }

    /// Opens a connection. An older one of that name is forgotten.
    pub fn connect(&mut self, cx: &mut Cx<'_, Node>, socket: Socket) {
        let isn = self.next_isn(cx);
        let connection = Connection::new(&self.config, isn, false);
        self.connections.insert(socket, connection);
        self.with(socket, |connection, at| connection.open(cx, at));
    }

    /// Writes.
    pub fn write(&mut self, cx: &mut Cx<'_, Node>, socket: Socket, payload: Payload) {
        self.with(socket, |connection, at| connection.write(cx, at, payload));
    }

    /// Reads up to `most` bytes of what has come, those of one write at most.
    pub fn read(&mut self, cx: &mut Cx<'_, Node>, socket: Socket, most: u64) -> Payload {
        self.with(socket, |connection, at| connection.read(cx, at, most)).unwrap_or_default()
    }

    /// Closes a connection: what was written arrives all the same.
    pub fn close(&mut self, cx: &mut Cx<'_, Node>, socket: Socket) {
        self.with(socket, |connection, at| connection.close(cx, at));
    }

    /// Says whether anybody minds if the other end vanishes: only then a silent connection is tried.
    pub fn mind(&mut self, cx: &mut Cx<'_, Node>, socket: Socket, minded: bool) {
        self.with(socket, |connection, at| connection.mind(cx, at, minded));
    }

    /// Forgets a connection that has broken.
    pub fn forget(&mut self, socket: Socket) {
        self.connections.remove(&socket);
    }

    /// A segment arrives. Whoever reads and writes then, [settles](Self::settle) it afterwards.
    pub fn on_segment(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, (kind, segment): Msg) -> Socket {
        let socket = Socket { peer: from, port: segment.port };
        let known = self.connections.get(&socket).is_some_and(|it| it.state != State::Closed);
        if known {
            self.with(socket, |connection, at| connection.on_segment(cx, at, kind, segment));
        } else if kind == Kind::Syn && self.listens != Listens::No {
            let isn = self.next_isn(cx);
            self.connections.insert(socket, Connection::new(&self.config, isn, true));
            self.accepted = Some(socket);
            if self.listens == Listens::Once {
                self.listens = Listens::No;
            }
            self.with(socket, |connection, at| connection.accept(cx, at, &segment));
        } else if !kind.is_reset() {
            refuse(cx, socket, kind, &segment);
        }
        socket
    }

    /// Acknowledges what nothing else has in the meantime.
    pub fn settle(&mut self, cx: &mut Cx<'_, Node>, socket: Socket) {
        self.with(socket, |connection, at| connection.settle(cx, at));
    }

    /// A timer goes off; whose it was.
    pub fn on_timer(&mut self, cx: &mut Cx<'_, Node>, timer: Timer) -> Option<Socket> {
        let socket = match timer {
            Timer::Late(socket) | Timer::Linger(socket) | Timer::Silence(socket) => socket,
            Timer::Wait => return None,
        };
        match timer {
            Timer::Late(_) => drop(self.with(socket, |connection, at| connection.on_late(cx, at))),
            Timer::Silence(_) => drop(self.with(socket, |connection, at| connection.on_silence(cx, at))),
            _ => self.forget(socket),
        }
        Some(socket)
    }

    /// The first number of the next connection: another one for each, also after a crash.
    fn next_isn(&mut self, cx: &Cx<'_, Node>) -> u32 {
        let before = self.count + (cx.boots().saturating_sub(1) << 10);
        self.count += 1;
        self.config.isn.wrapping_add(before.wrapping_mul(APART))
    }

    fn with<R>(&mut self, socket: Socket, body: impl FnOnce(&mut Connection, At<'_>) -> R) -> Option<R> {
        let connection = self.connections.get_mut(&socket)?;
        let done = body(connection, At { config: &self.config, own: socket });
        match connection.state {
            State::Listen => {
                self.connections.remove(&socket);
                self.accepted = None;
                if self.listens == Listens::No {
                    self.listens = Listens::Once;
                }
            }
            State::Closed if connection.broken.is_none() => drop(self.connections.remove(&socket)),
            _ => {}
        }
        Some(done)
    }
}

/// There is no such connection.
fn refuse(cx: &mut Cx<'_, Node>, socket: Socket, kind: Kind, segment: &Segment) {
    let port = segment.port;
    if kind.acknowledges() {
        return transmit(cx, socket, Kind::Rst, Segment { port, seq: segment.ack, ..Segment::default() });
    }
    let ack = segment.seq.wrapping_add(1 + segment.payload.len() as u32); // only a SYN comes without an ACK
    transmit(cx, socket, Kind::RstAck, Segment { port, ack, ..Segment::default() });
}
