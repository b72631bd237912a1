//! TCP: a reliable, ordered byte stream over a network that may lose, duplicate and reorder segments. If
//! delivery fails, the connection breaks and reports an error.
//!
//! Sources: RFC 9293 (the protocol), RFC 6298 (the retransmission timer), RFC 5681 and RFC 6582 (congestion
//! control); the lecture notes, section 1.2.1, definition 2.7 and figure 1.9. `connection.rs` shows the state
//! machine, and `congestion.rs` compares Tahoe, Reno and NewReno.
//!
//! # Invariants
//! 1. *BytesInOrder*: a program receives the bytes that its peer wrote, exactly once and in order.
//! 2. *AcknowledgedArrived*: an acknowledged byte has arrived, and so have all bytes before it.
//! 3. *EndIsLast*: the end of the stream is reported only after all its bytes have arrived.
//! 4. *WithinWindow*: no data is sent beyond the peer's receive window.
//!
//! They hold because of these rules. Each names the invariants that it protects, and the code that enforces
//! it:
//! - Duplicate segments are dropped, and out-of-order segments are buffered (1, 3: `Incoming::receive`).
//! - Acknowledgments are cumulative: they carry the first missing sequence number (2: `Incoming::expected`).
//! - The sender stops at the right edge of the advertised window (4: `Outgoing::next_segment`).
//!
//! # Choices that make every segment predictable
//! - There are no delayed ACKs: each data segment is acknowledged at once by a pure ACK. The ACK of a FIN is
//!   piggybacked on a segment that leaves at the same instant, or else sent alone. The last segment of the
//!   handshake carries no data.
//! - A segment carries data or a FIN, but not both. A FIN waits for room in the receive window, but not in
//!   the congestion window.
//! - `Close` ends both directions: unread or later data resets the connection, so that the peer learns of the
//!   loss (RFC 9293, 3.6.1). `Shutdown` is the half-close.
//! - One retransmission timer covers the oldest unacknowledged segment, and each new acknowledgment restarts
//!   it. The timeout doubles on expiry, until the next RTT sample. Retransmitted segments are not sampled
//!   (Karn's algorithm). The third duplicate ACK triggers a fast retransmit.
//! - Without congestion control, a timeout retransmits only one segment, so each lost segment waits for its
//!   own timeout.
//!
//! # Deviations
//! - Hosts are nodes, addressed by their ids, and both ends of a connection use the same port. There are no
//!   urgent data, no push flag, no ECN and no options, so no SACK and no timestamps. Windows of up to 1 GiB
//!   need no scaling.
//! - Initial sequence numbers come from the configuration, not from a clock. A RST is accepted anywhere in
//!   the window (no RFC 5961). TIME-WAIT lasts 60 s by default, as in Linux, and not 4 minutes.
//! - There is no Nagle algorithm (RFC 9293, 3.7.4). Of the silly window avoidance (3.8.6.2), the sender waits
//!   one RTO for room for its next segment, and the receiver sends no small window updates while data is
//!   unread; its other segments advertise all free space.
//! - As in Linux, a window probe is an ACK with an old sequence number, not a byte of data (3.8.6.1), and an
//!   empty segment is acceptable at the right edge of the window (3.10.7.4).
//! - A host gives up after a number of retransmissions, not after a time (3.8.3).
//! - The initial window is 10 segments by default (RFC 6928), where RFC 5681 allows 2 to 4. There is no
//!   limited transmit (RFC 5681, 3.2, step 1). Without congestion control, which the RFCs require, the window
//!   is fixed.
//! - NewReno may fast retransmit the first segment of a connection, which the initial value of `recover` in
//!   RFC 6582 rules out.
mod config;
mod congestion;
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
pub(crate) use connection::Endpoint;
pub use connection::{Connection, Failure, State};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, OpId, Operation, Outcome, Protocol, Status, Value, label};
pub(crate) use host::refusal;
pub use host::{Host, ListenMode};
pub use incoming::Incoming;
pub use invariants::{INVARIANTS, Monitor, check};
pub use message::{Call, Reply, Socket, Timer};
pub use outgoing::Outgoing;
pub use program::Program;
pub use segment::{Kind, Msg, Payload, Segment, Written};

/// A host that runs a program. A crash loses all its state.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Node {
    /// The TCP stack and its connections.
    pub host: Host,
    /// The program that uses the connections.
    pub program: Program,
}

impl Node {
    /// Returns a node that has not started yet.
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
        self.program.advance(&mut self.host, cx);
        self.host.flush_ack(cx, socket);
    }

    fn on_timer(&mut self, cx: &mut Cx<'_, Self>, timer: Timer) {
        match timer {
            Timer::Wait => self.program.waited(&mut self.host, cx),
            timer => {
                self.host.on_timer(cx, timer);
                self.program.advance(&mut self.host, cx);
            }
        }
    }

    fn on_call(&mut self, cx: &mut Cx<'_, Self>, op: OpId, call: Call) {
        self.program.add(op, call);
        self.program.advance(&mut self.host, cx);
    }

    fn on_kill(&self, cx: &mut Cx<'_, Self>) {
        self.host.on_kill(cx);
    }

    fn on_message_after_kill(&self, cx: &mut Cx<'_, Self>, from: NodeId, msg: &Msg) {
        Host::on_segment_after_kill(cx, from, msg);
    }

    fn status(&self, (): &()) -> Status {
        let count = |it: u64| Value::Int(i64::try_from(it).unwrap_or(i64::MAX));
        let connection = self.host.connections().values().next_back();
        let mut facts = vec![("state", connection.map_or("CLOSED", |it| it.state.name()).into())];
        if let Some(it) = connection {
            let threshold = Some(it.out.control.threshold).filter(|it| *it != congestion::NO_THRESHOLD);
            facts.extend([
                ("written", count(it.out.written)),
                ("received", count(it.inc.received)),
                ("window", count(it.out.window())),
                ("threshold", threshold.map(count).into()),
                ("smoothed", count(it.out.trips().smoothed())),
                ("variation", count(it.out.trips().variation())),
                ("timeout", count(it.out.timeout(&self.host.config))),
            ]);
        }
        if let Some(why) = self.host.connections().values().find_map(|it| it.broken) {
            facts.push(("broken", label(&why).into())); // no remaining step has reported the failure
        }
        facts.push(("steps", count(self.program.len() as u64)));
        if let Some((step, read)) = self.program.at() {
            facts.extend([
                ("step", label(&step).into()),
                ("read", count(read)),
                ("wants", byte_count(&step)),
            ]);
        }
        facts
    }

    fn describe(call: &Call, _: Option<&Reply>) -> Operation {
        Operation { kind: label(call).into(), argument: byte_count(call), ..Operation::default() }
    }

    /// Returns the size on the wire: 40 bytes of IP and TCP headers, plus the payload.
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

/// Returns the number of bytes that a step sends or receives, or null for any other step.
fn byte_count(step: &Call) -> Value {
    match step {
        Call::Send { bytes } | Call::Recv { bytes } => i64::try_from(*bytes).unwrap_or(i64::MAX).into(),
        _ => Value::Null,
    }
}
