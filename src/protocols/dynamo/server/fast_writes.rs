//! The fast path for writes, taken while there is one ring and all owners are reachable.
//!
//! An owner that is not in `Request::waits` has stored the write, so little state is needed. If an owner
//! times out or refuses the write, the request continues as a general [write](super::writes). Without this
//! path, the default workload of `dl.Dynamo()` executes 7 % more instructions, and 16 clients that only write
//! 15 % more.
use distlab_sim::Hashed;

use super::writes::{PendingWrite, Placements};
use super::*;
use crate::dynamo::message::{Answer, ClientRequest};

/// A write on the fast path, which the coordinator has stored and sent to all other owners.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct FastWrite {
    /// The key and the version to store.
    pub packet: Arc<Hashed<Packet>>,
    /// The placement of the key.
    pub home: Placement,
    /// The response for the client, or `None` once it has been sent.
    pub answer: Option<Answer>,
}

/// Returns the number of owners that must store a write when there are no substitutes.
fn required_acks(ask: &ClientRequest) -> usize {
    ask.quorum.w.max(ask.quorum.pw) as usize
}

impl Request {
    /// Converts a [`FastWrite`] into a general write. Does nothing for other requests.
    pub(super) fn leave_fast_path(&mut self) {
        let Work::Copy(FastWrite { packet, home, answer }) = &mut self.work else { return };
        let copies = Nodes::from_slice(home.owners());
        let stored = copies.iter().copied().filter(|it| !self.waits.contains(it)).collect();
        let (packet, homes, answer) = (packet.clone(), Placements::from_buf([home.clone()]), answer.take());
        self.work =
            Work::Write(Box::new(PendingWrite { packet, homes, copies, stands: Vec::new(), stored, answer }));
    }
}

impl Server {
    /// Returns the placement of the key if the fast path applies: no membership change is in progress, all
    /// nodes are reachable, this node is an owner, and the owners suffice for the quorum.
    #[inline]
    pub(super) fn fast_path_placement(&self, own: NodeId, ask: &ClientRequest) -> Option<Placement> {
        let view = self.view();
        if view.next.is_some() || !self.down.0.is_empty() {
            return None;
        }
        let home = Placement::of(&view.ring, &ask.place, ask.quorum.n);
        (home.owners().contains(&own) && required_acks(ask) <= home.n as usize).then_some(home)
    }

    /// Stores a write locally, and sends it to the other owners.
    #[inline]
    pub(super) fn write_fast(
        &mut self,
        cx: &mut Cx<'_, Node>,
        asker: Requester,
        ask: Arc<ClientRequest>,
        home: Placement,
    ) {
        let (packet, answer) = self.prepare_write(cx, &ask);
        self.count += 1;
        self.store(cx, &packet);
        let (own, mut waits, mut answer) = (cx.id, Nodes::new(), Some(answer));
        for &node in home.owners().iter().filter(|it| **it != own) {
            let packet = packet.clone();
            cx.send(node, Msg::Store { request: self.count, packet, copy: true, hints: None });
            waits.push(node);
        }
        if let Some(answer) = answer.take_if(|_| required_acks(&ask) <= 1) {
            self.told = acknowledged(&ask, &packet);
            self.answer(cx, asker, &ask, answer);
        }
        if !waits.is_empty() {
            let work = Work::Copy(FastWrite { packet, home, answer });
            self.await_responses(cx, self.count, Request { asker, ask, work, waits });
        }
    }

    /// Handles a node's acknowledgement or refusal of a write.
    #[inline]
    pub(super) fn on_stored(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, number: u64, took: bool) {
        let Some(mut entry) = self.requests.entry(&number) else { return };
        let (_, request) = entry.get_mut();
        let (Request { work: Work::Copy(write), waits, ask, asker }, true) = (&mut *request, took) else {
            request.leave_fast_path();
            return self.record_ack(cx, from, number, took);
        };
        waits.retain(|it| *it != from);
        let is_enough = waits.len() + required_acks(ask) <= write.home.n as usize;
        if let Some(answer) = write.answer.take_if(|_| is_enough) {
            self.told = acknowledged(ask, &write.packet);
            asker.respond(cx, ask, answer);
        }
        if waits.is_empty() {
            entry.remove();
            self.on_request_finished(cx);
        }
    }
}

/// Returns the value of [`Server::told`] for an acknowledged write.
#[inline]
pub(super) fn acknowledged(ask: &ClientRequest, packet: &Packet) -> Option<(RingKey, Dot, u32)> {
    let name = ask.request().or_else(|| packet.siblings.by_dot().first().map(|it| it.name()))?;
    Some((packet.place.clone(), name, ask.quorum.w))
}
