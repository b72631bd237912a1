//! A node that echoes every message: the smallest protocol, used to benchmark the engine.
//!
//! It is not from the lecture notes, and has no invariants.
//!
//! ```text
//! Ping(n) --n > 0--> Ping(n - 1), back to the sender     [on_message]
//! Ping(0) --at the caller--> Done                        [on_message]
//! ```
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, OpId, Protocol};

/// An echo node.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Node {
    /// Number of messages received.
    pub heard: u64,
    /// Pings in progress, oldest first: the peer and the client operation.
    pub waiting: Vec<(NodeId, OpId)>,
}

/// The only message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Msg {
    /// A ping, with the number of messages that are still to follow it.
    Ping(u32),
}

/// A request to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Call {
    /// Exchanges pings with another node.
    Ping {
        /// The other node.
        to: NodeId,
        /// Number of round trips, capped at 2^31 - 1.
        count: u32,
    },
}

/// The response to a [`Call`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reply {
    /// The last round trip is complete.
    Done,
}

impl Protocol for Node {
    type Msg = Msg;
    type Timer = ();
    type Call = Call;
    type Reply = Reply;
    type Disk = ();
    type Monitor = ();

    fn on_message(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, Msg::Ping(left): Msg) {
        self.heard += 1;
        if left > 0 {
            return cx.send(from, Msg::Ping(left - 1));
        }
        if let Some(at) = self.waiting.iter().position(|(to, _)| *to == from) {
            let (_, op) = self.waiting.remove(at);
            cx.reply(op, Reply::Done);
        }
    }

    fn on_call(&mut self, cx: &mut Cx<'_, Self>, op: OpId, Call::Ping { to, count }: Call) {
        if count == 0 {
            return cx.reply(op, Reply::Done);
        }
        self.waiting.push((to, op));
        cx.send(to, Msg::Ping(count.min(u32::MAX / 2) * 2 - 1));
    }
}
