//! The invariants that are checked between the two ends of a connection after every step.
//!
//! | invariant | section of RFC 9293, and meaning |
//! |---|---|
//! | BytesInOrder | 3.4: a program receives the bytes that its peer wrote, exactly once and in order |
//! | AcknowledgedArrived | 3.4: an acknowledged byte has arrived, and so have all bytes before it |
//! | EndIsLast | 3.6: the end of the stream is reported only after all its bytes |
//! | WithinWindow | 3.8.6: no data is sent beyond the peer's receive window |
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Broken, NodeId, Step, View};

use super::connection::{Connection, State};
use super::host::Host;
use super::message::Socket;
use super::{Node, segment::Numbers};

/// The names of the invariants.
pub const INVARIANTS: &[&str] = &["BytesInOrder", "AcknowledgedArrived", "EndIsLast", "WithinWindow"];

/// Checks the TCP invariants.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Monitor;

impl distlab_sim::Monitor<Node> for Monitor {
    const INVARIANTS: &'static [&'static str] = INVARIANTS;

    fn check(&mut self, view: &View<'_, Node>, step: &Step<'_, Node>, report: &mut Vec<Broken>) {
        let host = |id: NodeId| (view.get)(id).and_then(|it| it.state).map(|node| &node.host);
        check(step.node, &host, report);
    }
}

/// Checks the connections of host `id` against their other ends, and appends violations to `report`.
pub fn check<'a>(id: NodeId, host: &dyn Fn(NodeId) -> Option<&'a Host>, report: &mut Vec<Broken>) {
    let Some(own) = host(id) else { return };
    let by_segment = own.config.by_segment();
    for (socket, one) in own.connections() {
        if one.out.exceeds() && !by_segment {
            let detail = format!("{id:?} has sent more than the receive window of {:?} allows", socket.peer);
            report.push(Broken { invariant: "WithinWindow".into(), detail });
        }
        let back = Socket { peer: id, port: socket.port };
        let Some(other) = host(socket.peer).and_then(|it| it.connection(back)) else { continue };
        if belong_together(one, other) {
            check_stream(id, one, other, report);
            check_stream(socket.peer, other, one, report);
        }
    }
}

/// Returns `true` if each end has the other's initial sequence number. After a crash, one end may belong to
/// an older connection.
fn belong_together(one: &Connection, other: &Connection) -> bool {
    let knows = |one: &Connection, other: &Connection| {
        one.inc.next > 0 && one.state != State::Closed && one.inc.numbers == other.out.numbers
    };
    knows(one, other) && knows(other, one) && one.inc.numbers != Numbers::default()
}

/// Checks the stream from `writer` to `reader`, which is at node `id`.
fn check_stream(id: NodeId, reader: &Connection, writer: &Connection, report: &mut Vec<Broken>) {
    let (inc, out) = (&reader.inc, &writer.out);
    let mut broken = |invariant: &'static str, detail: String| {
        report.push(Broken { invariant: invariant.into(), detail });
    };
    if inc.garbled || inc.received > out.written {
        let detail = format!(
            "{id:?} received {} bytes, which are not a prefix of the {} bytes written",
            inc.received, out.written
        );
        broken("BytesInOrder", detail);
    }
    if out.oldest > inc.next {
        let detail = format!(
            "{id:?} expects stream offset {}, but the peer saw an ACK for offset {}",
            inc.next, out.oldest
        );
        broken("AcknowledgedArrived", detail);
    }
    if inc.ended && !(out.closed && inc.received == out.written) {
        let detail =
            format!("{id:?} reported the end of the stream after {} of {} bytes", inc.received, out.written);
        broken("EndIsLast", detail);
    }
}
