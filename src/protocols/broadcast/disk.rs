//! The persistent state of a member.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, SortedMap, Storage};

use super::holdback::Id;
use super::links::Key;
use super::message::{Message, Msg};
use crate::raft;

/// The kind of packet that carries a vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Phase {
    /// [`Msg::Data`].
    Data,
    /// [`Msg::Echo`].
    Echo,
    /// [`Msg::Ready`].
    Ready,
}

/// Identifies a vote. Each node has one for each broadcast and phase.
pub type Vote = (Id, Phase, NodeId);

/// The state that survives a crash.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Disk {
    /// This node's broadcasts in order, each with the number of deliveries before it.
    pub sent: Vec<(Arc<Message>, usize)>,
    /// The votes for messages that are not yet accepted.
    pub votes: SortedMap<Vote, Arc<Message>>,
    /// The messages that are delivered, or wait only for their turn.
    pub accepted: SortedMap<Id, Arc<Message>>,
    /// The delivered messages, in order.
    pub delivered: Vec<Arc<Message>>,
    /// The unacknowledged packets.
    pub outbox: SortedMap<Key, Msg>,
    /// The disk of the Raft server.
    pub raft: raft::Disk,
}

/// A write to the [`Disk`]. `None` removes the entry, or the last item of a list.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Write {
    /// Appends a broadcast.
    Sent(Option<(Arc<Message>, usize)>),
    /// Stores a vote.
    Vote(Vote, Option<Arc<Message>>),
    /// Stores an accepted message.
    Accepted(Id, Option<Arc<Message>>),
    /// Appends a delivery.
    Delivered(Option<Arc<Message>>),
    /// Stores an unacknowledged packet.
    Outbox(Key, Option<Msg>),
    /// A write of the Raft server.
    Raft(raft::Write),
}

impl Disk {
    /// Iterates over the votes on broadcast `id`.
    pub(super) fn votes_on(&self, id: Id) -> impl Iterator<Item = (&Vote, &Arc<Message>)> {
        self.votes.range((id, Phase::Data, NodeId(0))..=(id, Phase::Ready, NodeId(u32::MAX)))
    }

    /// Returns the number of nodes that have voted for `message` in `phase`.
    pub(super) fn count(&self, phase: Phase, message: &Arc<Message>) -> usize {
        self.votes_on(message.id).filter(|(vote, it)| vote.1 == phase && *it == message).count()
    }
}

impl Storage for Disk {
    type Write = Write;

    fn apply(&mut self, write: Write) -> Write {
        match write {
            Write::Sent(item) => Write::Sent(push_or_pop(&mut self.sent, item)),
            Write::Vote(vote, message) => Write::Vote(vote, self.votes.set(vote, message)),
            Write::Accepted(id, message) => Write::Accepted(id, self.accepted.set(id, message)),
            Write::Delivered(item) => Write::Delivered(push_or_pop(&mut self.delivered, item)),
            Write::Outbox(key, packet) => Write::Outbox(key, self.outbox.set(key, packet)),
            Write::Raft(write) => Write::Raft(self.raft.apply(write)),
        }
    }
}

fn push_or_pop<T>(list: &mut Vec<T>, item: Option<T>) -> Option<T> {
    let Some(item) = item else { return list.pop() };
    list.push(item);
    None
}
