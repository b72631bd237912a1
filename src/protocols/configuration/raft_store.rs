//! Replicates the configuration service with Raft. Only the node that is the Raft leader makes and announces
//! decisions.
//!
//! ```text
//!  follower --elected--> reads the last decision [read] --> active --loses leadership--> follower
//!                                                            |   ^
//!                                             proposes [store]   committed [on_reply]
//! ```
//! Members and clients send their messages to all nodes, and each node runs its own failure detector. A new
//! leader therefore has little state to recover.
use distlab_components::configuration::Register;
use distlab_components::store::{Answer, Op};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, Effect, NodeId, OpId, Protocol, Time, Value};

use super::Service;
use super::disk::{Disk, Write};
use super::message::{Msg, Timer};
use crate::raft;

/// The key under which the service's state (its `Register`) is stored in Raft's key-value store.
const KEY: &str = "configuration";
/// The operation ids of the two requests to Raft: reading and storing the register.
const READ: OpId = OpId(0);
const STORE: OpId = OpId(1);

/// The Raft server that is embedded in a node of a replicated configuration service.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RaftStore {
    raft: Box<raft::Node>,
    /// Whether this node is the Raft leader.
    leads: bool,
    /// The new service state that was proposed to Raft and is not yet committed.
    proposed: Option<Register>,
    /// Whether this node has read the last decision since it became leader.
    knows: bool,
}

/// A completed request to Raft.
#[derive(Debug)]
pub(super) enum Completion {
    /// The last decision, made by any leader, has been read. `None` if nothing was stored yet.
    Known(Option<Register>),
    /// The proposed register has been committed.
    Stored(Register),
}

impl RaftStore {
    /// Maximum time for which a deposed leader may stay active, in nanoseconds: until its quorum check fails.
    pub(super) const OVERLAP: Time = 300_000_000;

    /// Creates the Raft server of one of `peers`.
    pub fn new(peers: Vec<NodeId>) -> Self {
        let config = raft::Config { check_quorum: true, ..raft::Config::new(peers) };
        debug_assert!(Self::OVERLAP >= 2 * config.election_timeout.min);
        let server = raft::Server::new(config);
        Self { raft: Box::new(raft::Node::Server(server)), leads: false, proposed: None, knows: false }
    }

    /// Returns `true` if this node is the leader, has read the last decision, and has no proposal in flight.
    pub fn speaks(&self) -> bool {
        self.knows && self.proposed.is_none()
    }

    /// Returns `true` if this node is the Raft leader, even if it is not yet ready to decide.
    pub fn leads(&self) -> bool {
        self.leads
    }

    /// Runs a handler of the Raft server, and returns the request that completed, if any.
    pub(super) fn step(
        &mut self,
        cx: &mut Cx<'_, Service>,
        body: impl FnOnce(&mut raft::Node, &mut Cx<'_, raft::Node>),
    ) -> Option<Completion> {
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
        let completion = replies.into_iter().filter_map(|(op, reply)| self.on_reply(op, reply)).last();
        if leads != self.leads {
            (self.leads, self.knows, self.proposed) = (leads, false, None);
            if leads {
                return self.read(cx).or(completion);
            }
        }
        completion
    }

    /// Reads the last decision through Raft's log.
    fn read(&mut self, cx: &mut Cx<'_, Service>) -> Option<Completion> {
        let call = raft::Call::Propose { op: Op::Get { key: KEY.into() } };
        self.step(cx, |node, cx| node.on_call(cx, READ, call))
    }

    /// Proposes `register` to Raft.
    pub(super) fn store(&mut self, cx: &mut Cx<'_, Service>, register: Register) -> Option<Completion> {
        let op = Op::Put { key: KEY.into(), value: Value::from(&register) };
        self.proposed = Some(register);
        self.step(cx, |node, cx| node.on_call(cx, STORE, raft::Call::Propose { op }))
    }

    fn on_reply(&mut self, op: OpId, reply: raft::Reply) -> Option<Completion> {
        match reply {
            raft::Reply::Done { answer: Answer::Value(value), .. } if op == READ => {
                self.knows = true;
                Some(Completion::Known(Register::from_value(&value)))
            }
            raft::Reply::Done { .. } => self.proposed.take().map(Completion::Stored),
            _ => None, // this node is no longer the leader
        }
    }
}
