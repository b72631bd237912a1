//! The fast path for writes, taken while there is one ring and all owners are reachable.
//!
//! Every owner that is no longer awaited has the write, so little state is needed. If an owner times out or has no room, the
//! request continues as a general [write](super::writes). Without this path, the default workload of `dl.Dynamo()` executes
//! 7 % more instructions, and 16 clients that only write 15 % more.
use distlab_sim::Hashed;

use super::writes::{Homes, Writing};
use super::*;
use crate::dynamo::message::{Answer, Ask};

/// A write that its coordinator has, and has sent to all other owners.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Copying {
    /// What is written.
    pub packet: Arc<Hashed<Packet>>,
    /// Where it belongs.
    pub home: Home,
    /// The answer, until it is given.
    pub answer: Option<Answer>,
}

/// How many owners must have a write where nobody stands in for one.
fn needed(ask: &Ask) -> usize {
    ask.quorum.w.max(ask.quorum.pw) as usize
}

impl Request {
    /// Makes a write that was [`Copying`] one of which all is noted.
    pub(super) fn note_all(&mut self) {
        let Work::Copy(Copying { packet, home, answer }) = &mut self.work else { return };
        let copies = Nodes::from_slice(home.owners());
        let stored = copies.iter().copied().filter(|it| !self.waits.contains(it)).collect();
        let (packet, homes, answer) = (packet.clone(), Homes::from_buf([home.clone()]), answer.take());
        self.work =
            Work::Write(Box::new(Writing { packet, homes, copies, stands: Vec::new(), stored, answer }));
    }
}

impl Server {
    /// Where a write belongs, if all is well and this node is an owner.
    #[inline]
    pub(super) fn calm_home(&self, own: NodeId, ask: &Ask) -> Option<Home> {
        let view = self.view();
        if view.next.is_some() || !self.down.0.is_empty() {
            return None;
        }
        let home = Home::of(&view.ring, &ask.place, ask.quorum.n);
        (home.owners().contains(&own) && needed(ask) <= home.n as usize).then_some(home)
    }

    /// Stores a write, and sends it to the other owners.
    #[inline]
    pub(super) fn copy(&mut self, cx: &mut Cx<'_, Node>, asker: Asker, ask: Arc<Ask>, home: Home) {
        let (packet, answer) = self.name(cx, &ask);
        self.count += 1;
        self.store(cx, &packet);
        let (own, mut waits, mut answer) = (cx.id, Nodes::new(), Some(answer));
        for &node in home.owners().iter().filter(|it| **it != own) {
            let packet = packet.clone();
            cx.send(node, Msg::Store { request: self.count, packet, copy: true, hints: None });
            waits.push(node);
        }
        if let Some(answer) = answer.take_if(|_| needed(&ask) <= 1) {
            self.told = told(&ask, &packet);
            self.answer(cx, asker, &ask, answer);
        }
        if !waits.is_empty() {
            let work = Work::Copy(Copying { packet, home, answer });
            self.keep(cx, self.count, Request { asker, ask, work, waits });
        }
    }

    /// Another node has a write, or had no room for it.
    #[inline]
    pub(super) fn on_stored(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, number: u64, took: bool) {
        let Some(mut entry) = self.requests.entry(&number) else { return };
        let (_, request) = entry.get_mut();
        let (Request { work: Work::Copy(copying), waits, ask, asker }, true) = (&mut *request, took) else {
            request.note_all();
            return self.count_in(cx, from, number, took);
        };
        waits.retain(|it| *it != from);
        let is_enough = waits.len() + needed(ask) <= copying.home.n as usize;
        if let Some(answer) = copying.answer.take_if(|_| is_enough) {
            self.told = told(ask, &copying.packet);
            asker.tell(cx, ask, answer);
        }
        if waits.is_empty() {
            entry.remove();
            self.one_less(cx);
        }
    }
}

/// What the invariants are told of a write that is answered.
#[inline]
pub(super) fn told(ask: &Ask, packet: &Packet) -> Option<(Place, Dot, u32)> {
    let name = ask.request().or_else(|| packet.siblings.by_dot().first().map(|it| it.name()))?;
    Some((packet.place.clone(), name, ask.quorum.w))
}
