//! What must hold after every step, between the two ends of a connection.
//!
//! | invariant | RFC 9293 |
//! |---|---|
//! | BytesInOrder | 3.4: the program gets the bytes that the other one wrote, each once, in their order |
//! | AcknowledgedArrived | 3.4: what is acknowledged has arrived, and all before it |
//! | EndIsLast | 3.6: the end of the stream comes after all its bytes |
//! | WithinWindow | 3.8.6: nothing is sent that the other end has no room for |
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Broken, NodeId, Step, View};

use super::connection::{Connection, State};
use super::host::Host;
use super::message::Socket;
use super::{Node, segment::Numbers};

/// The names of the invariants.
pub const INVARIANTS: &[&str] = &["BytesInOrder", "AcknowledgedArrived", "EndIsLast", "WithinWindow"];

/// The invariants of TCP.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Monitor;

impl distlab_sim::Monitor<Node> for Monitor {
    const INVARIANTS: &'static [&'static str] = INVARIANTS;

    fn check(&mut self, view: &View<'_, Node>, step: &Step<'_, Node>, report: &mut Vec<Broken>) {
        let host = |id: NodeId| (view.get)(id).and_then(|it| it.state).map(|node| &node.host);
        check(step.node, &host, report);
    }
}

/// Looks at the connections of a host, and at their other ends.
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

/// Whether both know each other's first number: after a crash one end may be of an older connection.
fn belong_together(one: &Connection, other: &Connection) -> bool {
    let knows = |one: &Connection, other: &Connection| {
        one.inc.next > 0 && one.state != State::Closed && one.inc.numbers == other.out.numbers
    };
    knows(one, other) && knows(other, one) && one.inc.numbers != Numbers::default()
}

/// What `reader`, at node `id`, has from `writer`.
fn check_stream(id: NodeId, reader: &Connection, writer: &Connection, report: &mut Vec<Broken>) {
    let (inc, out) = (&reader.inc, &writer.out);
    let mut broken = |invariant: &'static str, detail: String| {
        report.push(Broken { invariant: invariant.into(), detail });
    };
    if inc.garbled || inc.received > out.written {
        let detail = format!(
            "{id:?} was given {} bytes, not all the next ones of the {} written",
            inc.received, out.written
        );
        broken("BytesInOrder", detail);
    }
    if out.oldest > inc.next {
        let detail =
            format!("{id:?} expects number {} of the stream, and {} is acknowledged", inc.next, out.oldest);
        broken("AcknowledgedArrived", detail);
    }
    if inc.ended && !(out.closed && inc.received == out.written) {
        let detail =
            format!("{id:?} takes the stream for ended after {} of {} bytes", inc.received, out.written);
        broken("EndIsLast", detail);
    }
}
