//! TCP: bytes arrive once and in order, whatever the network does to what carries them, or the connection breaks and
//! says so.
//!
//! Notes, section 1.2.1, definition 2.7 and figure 1.9; RFC 9293 (the protocol), RFC 6298 (when to send again), RFC 5681
//! (how much to send). The states and the functions that lead from one to the next stand in `connection.rs`.
//!
//! # Invariants
//! 1. *BytesInOrder*: a program is given the bytes that the other one wrote, each once, in their order.
//! 2. *AcknowledgedArrived*: what is acknowledged has arrived, and so has all before it.
//! 3. *EndIsLast*: the end of the stream is believed when all its bytes are there.
//! 4. *WithinWindow*: nothing is sent that the other end has no room for.
//!
//! They hold because:
//! - what comes again is dropped, and what comes early waits for what is missing   (1, 3: `Incoming::take`)
//! - the number that is acknowledged is the first that is missing                  (2: `Incoming::expected`)
//! - nothing leaves beyond the edge that the other end has told                    (4: `Outgoing::pull`)
//!
//! # So that every segment can be predicted
//! - Every segment with bytes is acknowledged at once, by one of its own. The end is acknowledged by whatever leaves in
//!   the same instant, or else alone. The last segment of the handshake goes alone.
//! - A segment carries bytes or an end, not both.
//! - One timer watches what was sent first. Every new acknowledgement sets it anew; it is doubled when it goes off, until
//!   something is measured again; what was sent again is not measured. The third duplicate acknowledgement sends the first
//!   segment again that is missing.
//! - Without congestion control the timer sends one segment again, and no more: where several are lost, each waits for
//!   its own.
//!
//! # Deviations
//! - Hosts are nodes and know each other; both ends of a connection have one port. There are no urgent data, no options,
//!   and windows of any size.
//! - First numbers are as configured, not by a clock.
//! - A program that closes reads no more: bytes that it has not read, or that come later, reset the connection, as the RFC
//!   recommends (3.6.1), so that the other program knows.
mod config;
mod connection;
mod host;
mod incoming;
mod invariants;
mod message;
mod outgoing;
mod program;
mod segment;
#[cfg(test)]
mod tests;

use std::sync::Arc;

pub use config::{Config, Congestion, Counts, KeepAlive, Mutant};
pub use connection::{Connection, Failure, State};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, OpId, Operation, Outcome, Protocol, Status, Value, label};
pub use host::{Host, Listens};
pub use incoming::Incoming;
pub use invariants::{INVARIANTS, Monitor, check};
pub use message::{Call, Reply, Socket, Timer};
pub use outgoing::Outgoing;
pub use program::Program;
pub use segment::{Kind, Msg, Payload, Segment, Written};

/// A host that runs a program. Nothing survives a crash.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Node {
    /// Its connections.
    pub host: Host,
    /// What uses them.
    pub program: Program,
}

impl Node {
    /// A host before its first start.
    pub fn new(config: Config) -> Self {
        Self { host: Host::new(Arc::new(config)), program: Program::default() }
    }
}

impl Protocol for Node {
    type Msg = Msg;
    type Timer = Timer;
    type Call = Call;
    type Reply = Reply;
    type Disk = ();
    type Monitor = Monitor;

    fn on_message(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, msg: Msg) {
        let socket = self.host.on_segment(cx, from, msg);
        self.program.go_on(&mut self.host, cx);
        self.host.settle(cx, socket);
    }

    fn on_timer(&mut self, cx: &mut Cx<'_, Self>, timer: Timer) {
        match timer {
            Timer::Wait => self.program.waited(&mut self.host, cx),
            timer => {
                self.host.on_timer(cx, timer);
                self.program.go_on(&mut self.host, cx);
            }
        }
    }

    fn on_call(&mut self, cx: &mut Cx<'_, Self>, op: OpId, call: Call) {
        self.program.add(op, call);
        self.program.go_on(&mut self.host, cx);
    }

    fn status(&self, (): &()) -> Status {
        let count = |it: u64| Value::Int(i64::try_from(it).unwrap_or(i64::MAX));
        let connection = self.host.connections().values().next_back();
        let mut facts = vec![("state", connection.map_or("CLOSED", |it| it.state.name()).into())];
        if let Some(it) = connection {
            facts.extend([
                ("written", count(it.out.written)),
                ("received", count(it.inc.received)),
                ("window", count(it.out.window())),
                ("smoothed", count(it.out.trips().smoothed())),
                ("variation", count(it.out.trips().variation())),
                ("timeout", count(it.out.timeout(&self.host.config))),
            ]);
        }
        if let Some(why) = self.host.connections().values().find_map(|it| it.broken) {
            facts.push(("broken", label(&why).into())); // no step was left to say so
        }
        facts.push(("steps", count(self.program.len() as u64)));
        if let Some((step, read)) = self.program.at() {
            facts.extend([("step", label(&step).into()), ("read", count(read)), ("wants", wants(&step))]);
        }
        facts
    }

    fn describe(call: &Call, _: Option<&Reply>) -> Operation {
        Operation { kind: label(call).into(), argument: wants(call), ..Operation::default() }
    }

    /// The headers of IP and TCP, and the bytes.
    fn weight((_, segment): &Msg) -> Option<u64> {
        Some(40 + segment.payload.len())
    }
    fn outcome(reply: &Reply) -> Outcome {
        match reply {
            Reply::Done => Outcome::Ok,
            Reply::Broken { why: Failure::Refused } => Outcome::Fail,
            Reply::Broken { .. } => Outcome::Info,
        }
    }
}

/// How many bytes a step is about.
fn wants(step: &Call) -> Value {
    match step {
        Call::Send { bytes } | Call::Recv { bytes } => i64::try_from(*bytes).unwrap_or(i64::MAX).into(),
        _ => Value::Null,
    }
}
