//! The monitor that checks each new delivery against the invariants that `mod.rs` lists.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Broken, NodeId, SortedMap, SortedSet, Step, View};

use super::links::digest;
use super::{Config, Disk, Id, Message, Msg, Node, Order, Reliability};

/// The monitor for the invariants of broadcast.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Monitor {
    /// For each node, the number of checked deliveries and their ids.
    checked: SortedMap<NodeId, (usize, SortedSet<Id>)>,
}

impl distlab_sim::Monitor<Node> for Monitor {
    const INVARIANTS: &'static [&'static str] = &[
        "NoDuplication",
        "NoCreation",
        "RelayedToAll",
        "StoredByMajority",
        "SamePayload",
        "FifoDelivery",
        "CausalDelivery",
        "TotalDelivery",
    ];

    fn check(&mut self, view: &View<'_, Node>, step: &Step<'_, Node>, report: &mut Vec<Broken>) {
        let Some(node) = (view.get)(step.node) else { return };
        let (count, earlier) = self.checked.entry(step.node).or_default();
        if *count > node.disk.delivered.len() {
            // A crash has undone deliveries that were not yet durable.
            *count = node.disk.delivered.len();
            *earlier = node.disk.delivered.iter().map(|it| it.id).collect();
        }
        let Some(Node { config, .. }) = node.state else { return };
        for message in &node.disk.delivered[*count..] {
            let disks = config.members.iter().filter_map(|id| Some((*id, (view.get)(*id)?.disk))).collect();
            let delivery = Delivery { config, disks, message };
            let mut violate = |invariant: &'static str, problem: String| {
                let detail = format!("{:?} delivers {} {problem}", step.node, name(message.id));
                report.push(Broken { invariant: invariant.into(), detail });
            };
            delivery.check_reliability(node.disk, &mut violate);
            delivery.check_order(*count, earlier, &mut violate);
            if !earlier.insert(message.id) {
                violate("NoDuplication", "again".into());
            }
            *count += 1;
        }
    }
}

/// A delivered message, with the disks of all members.
struct Delivery<'a> {
    config: &'a Config,
    disks: Vec<(NodeId, &'a Disk)>,
    message: &'a Arc<Message>,
}

impl Delivery<'_> {
    /// Returns a member that satisfies `condition`.
    fn find(&self, condition: impl Fn(NodeId, &Disk) -> bool) -> Option<NodeId> {
        self.disks.iter().find(|(id, disk)| condition(*id, disk)).map(|it| it.0)
    }

    /// Returns the origin's deliveries between its previous broadcast and this one, or `None` if it has not
    /// broadcast this message.
    fn causes(&self) -> Option<&[Arc<Message>]> {
        let (_, disk) = self.disks.iter().find(|it| it.0 == self.message.id.origin)?;
        let ((sent, end), previous) = disk.sent.get(..self.message.id.seq as usize)?.split_last()?;
        disk.delivered.get(previous.last().map_or(0, |it| it.1)..*end).filter(|_| sent == self.message)
    }

    fn check_reliability(&self, own: &Disk, violate: &mut dyn FnMut(&'static str, String)) {
        let (id, reliability) = (self.message.id, self.config.reliability);
        if let Some(other) = self.find(|_, disk| disk.accepted.get(&id).is_some_and(|it| it != self.message))
        {
            violate("SamePayload", format!("with other contents than {other:?}"));
        }
        // A Byzantine origin may send a message other than the one on its disk.
        if reliability != Reliability::Byzantine && self.causes().is_none() {
            violate("NoCreation", format!("as {}, which was not broadcast", self.message.payload));
        }
        if self.config.order == Order::Total {
            return; // Raft spreads the committed messages
        }
        let has = |disk: &Disk| disk.accepted.contains_key(&id) || disk.votes_on(id).next().is_some();
        let packet = digest(&Msg::Data(self.message.clone()));
        if matches!(reliability, Reliability::Reliable | Reliability::Uniform)
            && let Some(other) =
                self.find(|peer, disk| !has(disk) && !own.outbox.contains_key(&(peer, packet)))
        {
            violate("RelayedToAll", format!("without relaying it to {other:?}, which lacks it"));
        }
        let copies = self.disks.iter().filter(|it| has(it.1)).count();
        if reliability == Reliability::Uniform && 2 * copies <= self.disks.len() {
            violate("StoredByMajority", format!("while it is on {copies} of {} nodes", self.disks.len()));
        }
    }

    fn check_order(
        &self,
        index: usize,
        earlier: &SortedSet<Id>,
        violate: &mut dyn FnMut(&'static str, String),
    ) {
        let (id, order) = (self.message.id, self.config.order);
        let previous = Id { seq: id.seq.saturating_sub(1), ..id };
        if order >= Order::Fifo && previous.seq > 0 && !earlier.contains(&previous) {
            violate("FifoDelivery", format!("before {}", name(previous)));
        }
        if order >= Order::Causal
            && let Some(cause) = self.causes().unwrap_or_default().iter().find(|it| !earlier.contains(&it.id))
        {
            violate("CausalDelivery", format!("before its cause, {}", name(cause.id)));
        }
        if order == Order::Total
            && let Some(other) = self.find(|_, disk| disk.delivered.get(index).is_some_and(|it| it.id != id))
        {
            violate("TotalDelivery", format!("at index {index}, where {other:?} has delivered another"));
        }
    }
}

fn name(id: Id) -> String {
    format!("message {} of {:?}", id.seq, id.origin)
}
