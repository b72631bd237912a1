//! What a host's program does: one step after the other, each when the one before it is done.
use std::collections::VecDeque;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, OpId, Span};

use super::Node;
use super::connection::Failure;
use super::host::{Host, Listens};
use super::message::{Call, Reply, Socket, Timer};
use super::segment::Payload;

/// A program, as far as it is known.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Program {
    steps: VecDeque<(OpId, Call)>,
    /// Whether the first of them has begun.
    begun: bool,
    /// How many bytes it has read.
    read: u64,
    /// The connection it works with.
    socket: Option<Socket>,
    /// How many it has opened.
    opened: u16,
    /// Why that has broken.
    broken: Option<Failure>,
}

impl Program {
    /// A further step.
    pub fn add(&mut self, op: OpId, step: Call) {
        self.steps.push_back((op, step));
    }

    /// How many steps are left.
    pub fn len(&self) -> usize {
        self.steps.len()
    }

    /// Whether none are.
    pub fn is_empty(&self) -> bool {
        self.steps.is_empty()
    }

    /// The step that it is at, and how many bytes that has read.
    pub fn at(&self) -> Option<(Call, u64)> {
        self.steps.front().map(|(_, step)| (*step, self.read))
    }

    /// It has waited.
    pub fn waited(&mut self, host: &mut Host, cx: &mut Cx<'_, Node>) {
        if let Some((op, Call::Wait { .. })) = self.steps.front().copied() {
            self.end(cx, op, Reply::Done);
        }
        self.go_on(host, cx);
    }

    /// Does as many steps as can be done.
    pub fn go_on(&mut self, host: &mut Host, cx: &mut Cx<'_, Node>) {
        while let Some((op, step)) = self.steps.front().copied() {
            match self.step(host, cx, step) {
                Some(reply) => self.end(cx, op, reply),
                None => {
                    self.begun = true;
                    return;
                }
            }
        }
    }

    fn end(&mut self, cx: &mut Cx<'_, Node>, op: OpId, reply: Reply) {
        self.steps.pop_front();
        (self.begun, self.read) = (false, 0);
        cx.reply_at_once(op, reply);
    }

    /// What comes of a step; `None`: it is not done yet.
    fn step(&mut self, host: &mut Host, cx: &mut Cx<'_, Node>, step: Call) -> Option<Reply> {
        match step {
            Call::Wait { time } => {
                if !self.begun {
                    cx.arm(Timer::Wait, Span::exactly(time));
                }
                return None;
            }
            Call::Listen => {
                host.listen(Listens::Once);
                (self.socket, self.broken) = (None, None);
                cx.note("LISTEN", 0);
                return Some(Reply::Done);
            }
            Call::Connect { to } if !self.begun => {
                let socket = Socket { peer: to, port: self.opened };
                self.opened += 1;
                (self.socket, self.broken) = (Some(socket), None);
                host.connect(cx, socket);
                return None;
            }
            _ => {}
        }
        if let Some(why) = self.broken {
            return Some(Reply::Broken { why });
        }
        let socket = self.socket.or(host.accepted())?;
        if let Some(why) = host.broken(socket) {
            host.forget(socket);
            return Some(self.fail(why));
        }
        if !host.is_open(socket) {
            return None;
        }
        self.socket = Some(socket);
        self.use_open(host, cx, socket, step)
    }

    fn use_open(
        &mut self,
        host: &mut Host,
        cx: &mut Cx<'_, Node>,
        socket: Socket,
        step: Call,
    ) -> Option<Reply> {
        let ended = |host: &Host| host.connection(socket).is_some_and(|it| it.inc.ended && it.inc.ahead == 0);
        match step {
            Call::Send { bytes } => {
                let mut left = bytes;
                while left > 0 {
                    let first = host.connection(socket).map_or(0, |it| it.out.written);
                    let len = u32::try_from(left).unwrap_or(u32::MAX);
                    host.write(cx, socket, Payload::Counted { first, len });
                    left -= u64::from(len);
                }
            }
            Call::Recv { bytes } => {
                while self.read < bytes {
                    let read = host.read(cx, socket, bytes - self.read);
                    if read.is_empty() {
                        return ended(host).then(|| self.fail(Failure::Ended));
                    }
                    self.read += read.len();
                }
            }
            Call::Eof => {
                while !host.read(cx, socket, u64::MAX).is_empty() {}
                if !ended(host) {
                    return None;
                }
            }
            Call::Close => {
                host.close(cx, socket);
                self.socket = None;
            }
            Call::Connect { .. } | Call::Listen | Call::Wait { .. } => {}
        }
        Some(Reply::Done)
    }

    fn fail(&mut self, why: Failure) -> Reply {
        self.broken = Some(why);
        Reply::Broken { why }
    }
}
