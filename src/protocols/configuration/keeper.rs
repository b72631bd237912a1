//! The service on several nodes: what it has decided is kept by Raft, and whoever leads there speaks.
//!
//! ```text
//!  follows --is elected--> reads what was decided last [read] --> speaks --loses its office--> follows
//!                                                                 |   ^
//!                                                   proposes [keep]   committed [on_reply]
//! ```
//! Everybody hears everything that members and clients say, and knows of crashes itself; so a new speaker has little to ask.
use distlab_components::configuration::Register;
use distlab_components::store::{Answer, Op};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, Effect, NodeId, OpId, Protocol, Time, Value};

use super::Service;
use super::disk::{Disk, Write};
use super::message::{Msg, Timer};
use crate::raft;

/// Under which key it is kept.
const KEY: &str = "configuration";
/// What Raft is asked, by the numbers under which it answers.
const READ: OpId = OpId(0);
const KEEP: OpId = OpId(1);

/// A node's part in keeping it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Keeper {
    raft: Box<raft::Node>,
    /// Whether it leads there.
    leads: bool,
    /// What is being kept.
    proposed: Option<Register>,
    /// Whether it knows what was decided last, and may speak.
    knows: bool,
}

/// What comes of an input.
#[derive(Debug)]
pub(super) enum Kept {
    /// This was decided last, by whomever.
    Known(Option<Register>),
    /// It is kept now.
    Stored(Register),
}

impl Keeper {
    /// How long one may still speak after another has been elected: until it sees that no majority answers it.
    pub(super) const OVERLAP: Time = 300_000_000;

    /// One of some peers.
    pub fn new(peers: Vec<NodeId>) -> Self {
        let config = raft::Config { check_quorum: true, ..raft::Config::new(peers) };
        debug_assert!(Self::OVERLAP >= 2 * config.election_timeout.min);
        let server = raft::Server::new(config);
        Self { raft: Box::new(raft::Node::Server(server)), leads: false, proposed: None, knows: false }
    }

    /// Whether it may speak, and nothing is being decided.
    pub fn speaks(&self) -> bool {
        self.knows && self.proposed.is_none()
    }

    /// Whether it speaks, or is about to.
    pub fn leads(&self) -> bool {
        self.leads
    }

    /// Hands something to Raft; what comes of it.
    pub(super) fn step(
        &mut self,
        cx: &mut Cx<'_, Service>,
        body: impl FnOnce(&mut raft::Node, &mut Cx<'_, raft::Node>),
    ) -> Option<Kept> {
        let mut replies = Vec::new();
        let node = &mut *self.raft;
        let wrap = |effect| match effect {
            Effect::Reply(op, reply, _) => {
                replies.push((op, reply));
                None
            }
            other => Some(other.map(
                |msg| Msg::Raft(Box::new(msg)),
                Timer::Raft,
                |_| super::Reply::Noted,
                Write::Raft,
            )),
        };
        cx.lift_through(
            |disk: &mut Disk| disk.raft.get_or_insert_default().as_mut(),
            wrap,
            |cx| body(node, cx),
        );
        let leads = matches!(node, raft::Node::Server(it) if matches!(it.role, raft::Role::Leader(_)));
        let kept = replies.into_iter().filter_map(|(op, reply)| self.on_reply(op, reply)).last();
        if leads != self.leads {
            (self.leads, self.knows, self.proposed) = (leads, false, None);
            if leads {
                return self.read(cx).or(kept);
            }
        }
        kept
    }

    /// Asks Raft what was decided last.
    fn read(&mut self, cx: &mut Cx<'_, Service>) -> Option<Kept> {
        let call = raft::Call::Propose { op: Op::Get { key: KEY.into() } };
        self.step(cx, |node, cx| node.on_call(cx, READ, call))
    }

    /// Has Raft keep what was decided.
    pub(super) fn keep(&mut self, cx: &mut Cx<'_, Service>, register: Register) -> Option<Kept> {
        let op = Op::Put { key: KEY.into(), value: Value::from(&register) };
        self.proposed = Some(register);
        self.step(cx, |node, cx| node.on_call(cx, KEEP, raft::Call::Propose { op }))
    }

    fn on_reply(&mut self, op: OpId, reply: raft::Reply) -> Option<Kept> {
        match reply {
            raft::Reply::Done { answer: Answer::Value(value), .. } if op == READ => {
                self.knows = true;
                Some(Kept::Known(Register::from_value(&value)))
            }
            raft::Reply::Done { .. } => self.proposed.take().map(Kept::Stored),
            _ => None, // it leads no longer
        }
    }
}
