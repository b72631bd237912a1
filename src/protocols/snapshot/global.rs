//! A global snapshot, which the initiator assembles from the reports of all processes.
use std::collections::BTreeMap;
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Error, NodeId, Protocol, World};

use super::message::{Algorithm, Id, Recorded};

/// A global snapshot: the reports that the initiator has received so far.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Global<P: Protocol> {
    /// The snapshot's ID.
    pub id: Id,
    /// All processes that take part.
    pub peers: Arc<[NodeId]>,
    /// The recording of each process that has reported.
    pub parts: BTreeMap<NodeId, Recorded<P>>,
    /// With Lai-Yang, the in-flight messages that were reported before their receiver's state, as (sender,
    /// receiver, message).
    early: Vec<(NodeId, NodeId, P::Msg)>,
    /// Whether the snapshot is complete. A complete snapshot never changes.
    complete: bool,
}

/// An inconsistency in a snapshot: a channel on which the messages sent do not equal those received plus
/// those recorded as in flight.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Flaw {
    /// The channel's sender.
    pub from: NodeId,
    /// The channel's receiver.
    pub to: NodeId,
    /// The number of messages that the sender had sent when it recorded its state.
    pub sent: u64,
    /// The number that the receiver had handled when it recorded its state. If it exceeds `sent`, the cut is
    /// inconsistent.
    pub received: u64,
    /// The number of messages recorded as in flight. If it is below `sent - received`, the snapshot has lost
    /// messages.
    pub recorded: u64,
}

impl<P: Protocol> Global<P> {
    pub(super) fn new(id: Id, peers: Arc<[NodeId]>) -> Self {
        Self { id, peers, parts: BTreeMap::new(), early: Vec::new(), complete: false }
    }

    /// Adds the report of a process. Returns `true` if that completes the snapshot.
    pub(super) fn report(&mut self, from: NodeId, recorded: Recorded<P>) -> bool {
        if self.complete || !self.peers.contains(&from) {
            return false;
        }
        self.parts.entry(from).or_insert(recorded);
        for (sender, receiver, msg) in std::mem::take(&mut self.early) {
            self.put(sender, receiver, msg);
        }
        self.finish()
    }

    /// Adds a message that was in flight. Returns `true` if that completes the snapshot.
    pub(super) fn late(&mut self, from: NodeId, to: NodeId, msg: P::Msg) -> bool {
        if self.complete || !self.peers.contains(&from) || !self.peers.contains(&to) {
            return false;
        }
        self.put(from, to, msg);
        self.finish()
    }

    fn put(&mut self, from: NodeId, to: NodeId, msg: P::Msg) {
        match self.parts.get_mut(&to) {
            Some(part) => part.channels.entry(from).or_default().push(msg),
            None => self.early.push((from, to, msg)),
        }
    }

    fn finish(&mut self) -> bool {
        self.complete = self.parts.len() == self.peers.len()
            && (self.id.algorithm != Algorithm::LaiYang || self.flaws().is_empty());
        self.complete
    }

    /// Returns `true` if all states and all channels have been recorded.
    pub fn is_complete(&self) -> bool {
        self.complete
    }

    /// Returns the channels on which the number of sent messages differs from the number received or in
    /// flight, among the processes that have reported. A snapshot without such channels is a consistent cut.
    pub fn flaws(&self) -> Vec<Flaw> {
        let mut flaws = Vec::new();
        for (from, sender) in &self.parts {
            for (to, receiver) in &self.parts {
                let [sent, received] =
                    [(&sender.sent, to), (&receiver.received, from)].map(|(of, it)| of.get(it).copied());
                let (sent, received) = (sent.unwrap_or(0), received.unwrap_or(0));
                let recorded = receiver.channels.get(from).map_or(0, Vec::len) as u64;
                if sent != received + recorded {
                    flaws.push(Flaw { from: *from, to: *to, sent, received, recorded });
                }
            }
        }
        flaws
    }

    /// Returns the in-flight messages as (sender, receiver, message), channel by channel and in order.
    pub fn messages(&self) -> Vec<(NodeId, NodeId, P::Msg)> {
        let of = |(to, part): (&NodeId, &Recorded<P>)| {
            let to = *to;
            let channels = part.channels.iter();
            channels
                .flat_map(move |(from, msgs)| msgs.iter().map(move |msg| (*from, to, msg.clone())))
                .collect()
        };
        self.parts.iter().flat_map(|part| -> Vec<_> { of(part) }).collect()
    }

    /// Restores a world of the application to this snapshot. See [`World::restore`].
    ///
    /// # Errors
    /// The same as for [`World::restore`]. An incomplete snapshot can lack the state of a node.
    pub fn restore(&self, world: &mut World<P>) -> Result<(), Error> {
        world.restore(self.parts.values().map(Recorded::restored).collect(), self.messages())
    }
}
