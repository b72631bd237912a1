//! What carries letters: datagrams, or connections, one from each asker to each server.

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, Part, SortedMap};

use super::caller::Answer;
use super::config::{Semantics, Transport};
use super::message::{Head, Kind, Letter, Msg, Timer};
use super::{Node, disk::Disk, disk::Write};
use crate::tcp::{self, Failure, Payload, Socket};

/// Connections of an asker, by server.
pub type Lines = SortedMap<NodeId, Line>;

/// The connection with a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Line {
    /// How many there have been, this one included.
    count: u16,
    /// Whether it has broken. Where nothing is promised there is no other one, as in Go.
    shut: bool,
}

impl Line {
    /// Both ends may open connections, and no two have one port.
    fn socket(self, own: NodeId, peer: NodeId) -> Socket {
        Socket { peer, port: self.count << 1 | u16::from(own > peer) }
    }
}

/// How TCP sits inside of a node. It writes nothing to disk, and answers nobody outside.
const TCP: Part<Node, tcp::Node> = Part {
    msg: Msg::Segment,
    timer: Timer::Tcp,
    reply: |_| unreachable!("a host without a program answers nobody"),
    disk: |disk: &mut Disk| &mut disk.none,
    write: |()| Write::Life(0),
};

impl Node {
    /// Sends a letter about one of its calls. False: it could not, and the call is over.
    pub(super) fn post(&mut self, cx: &mut Cx<'_, Self>, to: NodeId, letter: Letter, first: u64) -> bool {
        if self.config.transport == Transport::Datagrams {
            let cancel = Head::of(&letter).kind == Kind::Cancel;
            cx.send(to, if cancel { Msg::Cancel(letter) } else { Msg::Request(letter) });
            return true;
        }
        let known = self.caller.lines.get(&to).copied();
        if known.is_some_and(|it| it.shut && self.config.semantics == Semantics::Maybe) {
            self.end(cx, first, Answer::Failed("connection is shut down".into()));
            return false;
        }
        let host = &mut self.host;
        let line = match known {
            Some(line) if !line.shut => line,
            _ => {
                let line = Line { count: known.map_or(0, |it| it.count.wrapping_add(1)), shut: false };
                self.caller.lines.insert(to, line);
                cx.lift(&TCP, |cx| host.connect(cx, line.socket(cx.id, to)));
                line
            }
        };
        let socket = line.socket(cx.id, to);
        cx.lift(&TCP, |cx| {
            host.mind(cx, socket, true);
            host.write(cx, socket, Payload::whole(letter));
        });
        true
    }

    /// Sends a letter back the way on which a request came; over a connection that has broken, it is lost.
    pub(super) fn send_back(
        &mut self,
        cx: &mut Cx<'_, Self>,
        to: NodeId,
        via: Option<Socket>,
        letter: Letter,
    ) {
        if via.is_none() && self.config.transport == Transport::Tcp {
            return; // the server has restarted since: the client will ask again over a new connection
        }
        let host = &mut self.host;
        cx.remark("reply leaves", Head::of(&letter).name(to));
        cx.remark("bytes", letter.bytes.len() as u64);
        match via {
            None => cx.send(to, Msg::Reply(letter)),
            Some(socket) => cx.lift(&TCP, |cx| host.write(cx, socket, Payload::whole(letter))),
        }
    }

    /// Something has come over a connection.
    pub(super) fn on_segment(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, segment: tcp::Msg) {
        let (host, mut socket) = (&mut self.host, None);
        cx.lift(&TCP, |cx| socket = Some(host.on_segment(cx, from, segment)));
        let Some(socket) = socket else { return };
        while let Some(letter) = self.next_letter(cx, socket) {
            match Head::of(&letter).kind {
                Kind::Request => self.on_request(cx, from, Some(socket), &letter),
                Kind::Cancel => self.on_cancel(cx, from, &letter),
                _ if self.has_hung_up(cx.id, socket) => {}
                _ => self.on_reply(cx, from, &letter),
            }
        }
        let host = &mut self.host;
        let accepted = host.connection(socket).is_some_and(|it| it.accepted);
        cx.lift(&TCP, |cx| {
            host.settle(cx, socket);
            if accepted {
                host.mind(cx, socket, false); // a server waits for nobody
            }
        });
        self.look_after(cx, socket);
    }

    /// Whether this end reads no more on a connection that has not broken.
    fn has_hung_up(&self, own: NodeId, socket: Socket) -> bool {
        let line = self.caller.lines.get(&socket.peer);
        line.is_some_and(|it| it.shut && it.socket(own, socket.peer) == socket)
    }

    /// The next letter of which all has come.
    fn next_letter(&mut self, cx: &mut Cx<'_, Self>, socket: Socket) -> Option<Letter> {
        loop {
            let (host, mut read) = (&mut self.host, Payload::Nothing);
            cx.lift(&TCP, |cx| read = host.read(cx, socket, u64::MAX));
            match read {
                Payload::Part { of, to, .. } if to as usize == of.bytes.len() => return Some(of),
                Payload::Nothing => return None,
                _ => {}
            }
        }
    }

    /// A timer of a connection goes off.
    pub(super) fn on_tcp_timer(&mut self, cx: &mut Cx<'_, Self>, timer: tcp::Timer) {
        let (host, mut socket) = (&mut self.host, None);
        cx.lift(&TCP, |cx| socket = host.on_timer(cx, timer));
        if let Some(socket) = socket {
            self.look_after(cx, socket);
        }
    }

    /// If a connection has broken, its calls fail.
    fn look_after(&mut self, cx: &mut Cx<'_, Self>, socket: Socket) {
        let Some(why) = self.host.connection(socket).and_then(|it| it.broken) else { return };
        self.host.forget(socket);
        let own = |line: &&mut Line| line.socket(cx.id, socket.peer) == socket;
        let Some(line) = self.caller.lines.get_mut(&socket.peer).filter(own) else { return };
        line.shut = true;
        let refused = why == Failure::Refused;
        for first in self.waiting_for(socket.peer) {
            match self.config.semantics {
                Semantics::Maybe if refused => {
                    self.end(cx, first, Answer::Failed("connection refused".into()))
                }
                _ => self.fail(cx, first, if refused { "connection refused" } else { "unexpected EOF" }),
            }
        }
    }

    /// The calls that wait for an answer of a server.
    fn waiting_for(&self, server: NodeId) -> Vec<u64> {
        let open = self.caller.open.iter().filter(|(_, open)| open.to == server && open.is_waiting());
        open.map(|(first, _)| *first).collect()
    }

    /// Reads no further on the connection with a server, whatever comes; its calls fail.
    pub(super) fn hang_up(&mut self, cx: &mut Cx<'_, Self>, server: NodeId, why: &str) {
        let Some(line) = self.caller.lines.get_mut(&server) else { return };
        line.shut = true;
        let (host, socket) = (&mut self.host, line.socket(cx.id, server));
        cx.lift(&TCP, |cx| host.mind(cx, socket, false));
        for first in self.waiting_for(server) {
            self.fail(cx, first, why);
        }
    }

    /// If nobody waits for a server any more, nobody needs to notice that it has vanished.
    pub(super) fn calm(&mut self, cx: &mut Cx<'_, Self>, server: NodeId) {
        if self.config.transport == Transport::Datagrams
            || self.caller.open.iter().any(|(_, it)| it.to == server)
        {
            return;
        }
        if let Some(line) = self.caller.lines.get(&server) {
            let (host, socket) = (&mut self.host, line.socket(cx.id, server));
            cx.lift(&TCP, |cx| host.mind(cx, socket, false));
        }
    }
}
