//! Reliable links: each packet is retransmitted until it is acknowledged, also after a restart.
//!
//! The receiver answers every packet with its [`digest`], after the writes that the packet causes. Packets may
//! arrive more than once and in any order, so their handlers must be idempotent.
//!
//! A timeout retransmits a few packets to a silent peer, and one window to a responsive one. Their acknowledgements
//! release the rest of a backlog.
use distlab_components::retransmission::{PROBES, WINDOW};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, Fingerprint, NodeId, SortedSet, Span, Time};

use super::{Disk, Msg, Node, Timer, Write};

/// Identifies a packet by its receiver and its digest.
pub type Key = (NodeId, u64);

/// Returns the number by which an acknowledgement identifies `packet`.
pub fn digest(packet: &Msg) -> u64 {
    Fingerprint::of(packet)
}

/// The volatile state of a node's outgoing links.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Links {
    /// The retransmission timeout, in nanoseconds.
    retry: Time,
    /// The packets sent since their link's timer was armed, which are not yet overdue when it fires.
    recent: SortedSet<Key>,
    /// The peers that have acknowledged a packet since their link's timer was armed.
    responsive: SortedSet<NodeId>,
    /// The packets retransmitted since their link's timer was armed, if more were overdue than could be sent.
    #[serde(default)]
    resent: SortedSet<Key>,
}

impl Links {
    /// Creates the links of a starting node, and resumes the retransmission of its outbox.
    pub fn start(cx: &mut Cx<'_, Node>, retry: Time) -> Self {
        let peers: SortedSet<NodeId> = cx.disk().outbox.keys().map(|key| key.0).collect();
        for peer in peers {
            cx.arm(Timer::Retransmit(peer), Span::exactly(retry));
        }
        Self { retry, ..Self::default() }
    }

    /// Sends `packet`, and keeps it until `peer` acknowledges it.
    pub fn send(&mut self, cx: &mut Cx<'_, Node>, peer: NodeId, packet: Msg) {
        let key = (peer, digest(&packet));
        if backlog(cx.disk(), peer).next().is_none() {
            cx.serving_nothing().arm(Timer::Retransmit(peer), Span::exactly(self.retry));
        } else {
            self.recent.insert(key);
        }
        cx.park(("packet", key));
        cx.write(Write::Outbox(key, Some(packet.clone())));
        cx.send(peer, packet);
    }

    /// Removes an acknowledged packet from the outbox.
    pub fn on_ack(&mut self, cx: &mut Cx<'_, Node>, peer: NodeId, digest: u64) {
        if !cx.disk().outbox.contains_key(&(peer, digest)) {
            return;
        }
        cx.write(Write::Outbox((peer, digest), None));
        self.recent.remove(&(peer, digest));
        if backlog(cx.disk(), peer).next().is_none() {
            cx.disarm(Timer::Retransmit(peer));
            self.responsive.remove(&peer);
        } else {
            self.responsive.insert(peer);
        }
        if self.resent.remove(&(peer, digest)) {
            let room = WINDOW.saturating_sub(self.resent.range((peer, 0)..=(peer, u64::MAX)).count());
            let keys = self.retransmit(cx, peer, room.min(2));
            self.resent.extend(keys);
        }
    }

    /// Retransmits overdue packets to `peer`, as far as the window allows.
    pub fn on_timer(&mut self, cx: &mut Cx<'_, Node>, peer: NodeId) {
        let limit = if self.responsive.remove(&peer) { WINDOW } else { PROBES };
        self.resent.retain(|key| key.0 != peer);
        let keys = self.retransmit(cx, peer, limit);
        if keys.len() == limit {
            self.resent.extend(keys);
        }
        self.recent.retain(|key| key.0 != peer);
        cx.arm(Timer::Retransmit(peer), Span::exactly(self.retry));
    }

    /// Retransmits up to `limit` overdue packets to `peer`, and returns their keys.
    fn retransmit(&self, cx: &mut Cx<'_, Node>, peer: NodeId, limit: usize) -> Vec<Key> {
        let is_overdue = |key: &Key| !self.recent.contains(key) && !self.resent.contains(key);
        let overdue = backlog(cx.disk(), peer).filter(|(key, _)| is_overdue(key)).take(limit);
        let (keys, packets): (Vec<Key>, Vec<Msg>) =
            overdue.map(|(key, packet)| (*key, packet.clone())).unzip();
        for (key, packet) in keys.iter().zip(packets) {
            cx.serving([("packet", key)], "retry").send(peer, packet);
        }
        keys
    }
}

/// Iterates over the unacknowledged packets to `peer`.
fn backlog(disk: &Disk, peer: NodeId) -> impl Iterator<Item = (&Key, &Msg)> {
    disk.outbox.range((peer, 0)..).take_while(move |(key, _)| key.0 == peer)
}
