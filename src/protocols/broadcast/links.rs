//! Reliable links, as a component: each packet is retransmitted until it is acknowledged, also after a restart.
//!
//! The receiver answers every packet with its [`digest`], after the writes that the packet causes. Packets may
//! arrive more than once and in any order, so their handlers must be idempotent.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, Data, Fingerprint, NodeId, Protocol, SortedMap, SortedSet, Span, Storage, Time};

/// Number of packets retransmitted at a time to a silent peer, so that a crashed one costs little.
const PROBES: usize = 8;

/// Identifies a packet by its receiver and its digest.
pub type Key = (NodeId, u64);

/// The unacknowledged packets, which are part of the node's disk.
pub type Outbox<M> = SortedMap<Key, M>;

/// Returns the number by which an acknowledgement identifies `packet`.
pub fn digest(packet: &impl Data) -> u64 {
    Fingerprint::of(packet)
}

/// A protocol that sends packets over [`Links`].
pub trait Linked: Protocol {
    /// Selects the outbox on the disk.
    fn outbox(disk: &Self::Disk) -> &Outbox<Self::Msg>;
    /// Returns the write that stores a packet in the outbox, or removes one.
    fn store(key: Key, packet: Option<Self::Msg>) -> <Self::Disk as Storage>::Write;
    /// Returns the retransmission timer of the link to `peer`.
    fn timer(peer: NodeId) -> Self::Timer;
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
}

impl Links {
    /// Creates the links of a starting node, and resumes the retransmission of its outbox.
    pub fn start<P: Linked>(cx: &mut Cx<'_, P>, retry: Time) -> Self {
        let peers: SortedSet<NodeId> = P::outbox(cx.disk()).keys().map(|key| key.0).collect();
        for peer in peers {
            cx.arm(P::timer(peer), Span::exactly(retry));
        }
        Self { retry, ..Self::default() }
    }

    /// Sends `packet`, and keeps it until `peer` acknowledges it.
    pub fn send<P: Linked>(&mut self, cx: &mut Cx<'_, P>, peer: NodeId, packet: P::Msg) {
        let key = (peer, digest(&packet));
        if backlog::<P>(cx.disk(), peer).next().is_none() {
            cx.arm(P::timer(peer), Span::exactly(self.retry));
        } else {
            self.recent.insert(key);
        }
        cx.write(P::store(key, Some(packet.clone())));
        cx.send(peer, packet);
    }

    /// Removes an acknowledged packet from the outbox.
    pub fn on_ack<P: Linked>(&mut self, cx: &mut Cx<'_, P>, peer: NodeId, digest: u64) {
        if !P::outbox(cx.disk()).contains_key(&(peer, digest)) {
            return;
        }
        cx.write(P::store((peer, digest), None));
        self.recent.remove(&(peer, digest));
        if backlog::<P>(cx.disk(), peer).next().is_none() {
            cx.disarm(P::timer(peer));
            self.responsive.remove(&peer);
        } else {
            self.responsive.insert(peer);
        }
    }

    /// Retransmits the overdue packets to `peer`.
    pub fn on_timer<P: Linked>(&mut self, cx: &mut Cx<'_, P>, peer: NodeId) {
        let limit = if self.responsive.remove(&peer) { usize::MAX } else { PROBES };
        let overdue = backlog::<P>(cx.disk(), peer).filter(|(key, _)| !self.recent.contains(*key));
        let packets: Vec<_> = overdue.take(limit).map(|(_, packet)| packet.clone()).collect();
        for packet in packets {
            cx.send(peer, packet);
        }
        self.recent.retain(|key| key.0 != peer);
        cx.arm(P::timer(peer), Span::exactly(self.retry));
    }
}

/// Iterates over the unacknowledged packets to `peer`.
fn backlog<P: Linked>(disk: &P::Disk, peer: NodeId) -> impl Iterator<Item = (&Key, &P::Msg)> {
    P::outbox(disk).range((peer, 0)..=(peer, u64::MAX))
}
