//! The inputs on their way through a node's interface and processor. They are not in the event queue, which has only an
//! alarm for each inbox. [`arrivals`](crate::world::event_loop::arrivals) moves them.
use std::cmp::Reverse;
use std::collections::{BinaryHeap, VecDeque};

use distlab_data::{Deserialize, Serialize};

use super::backlog::Job;
use crate::collections::slab::Slab;
use crate::network::transfer::{Stage, Transit};
use crate::world::event_loop::queue::Moment;
use crate::{Input, NodeId, Protocol, Time};

/// An input in an inbox, with the way by which it comes.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(crate) struct Letter<P: Protocol> {
    pub(crate) input: Input<P>,
    pub(crate) transit: Transit,
    /// The time that the node's interface needs for it.
    pub(crate) transfer: Time,
}

/// A letter that has not arrived. It is due when its first byte reaches the interface, and then with its last byte.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Travelling {
    pub(crate) due: Time,
    pub(crate) number: u64,
    pub(crate) slot: u32,
}

impl Travelling {
    #[inline(always)]
    pub(crate) fn moment(&self) -> Moment {
        (self.due, self.number)
    }
}

/// The letters of one node, by their slots in [`Inboxes::letters`].
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Inbox {
    #[serde(with = "in_order")]
    pub(crate) travelling: BinaryHeap<Reverse<Travelling>>,
    /// The number of travelling letters that can arrive before the interface is done with the first one: those that
    /// have entered it, and those that take no time.
    pub(crate) overtaking: u32,
    /// The letters that wait for the processor or occupy it, oldest first.
    pub(crate) jobs: VecDeque<(Job, u32)>,
    /// The earliest alarm of this inbox in the event queue. The others have no effect.
    #[serde(skip)]
    pub(crate) alarm: Option<Moment>,
    /// While arrivals need no alarm, the shortest service time of the node.
    #[serde(skip)]
    pub(crate) lookahead: Option<Time>,
}

/// Saves a heap in order, since its layout depends on when letters were admitted.
mod in_order {
    use serde::{Serialize, Serializer};

    use super::{BinaryHeap, Reverse, Travelling};
    pub(super) use crate::values::Unchanged as Read;

    pub(super) struct Write<'a>(pub &'a BinaryHeap<Reverse<Travelling>>);

    impl Serialize for Write<'_> {
        fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
            serializer.collect_seq(self.0.clone().into_sorted_vec())
        }
    }
}

/// The inboxes of all nodes.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(crate) struct Inboxes<P: Protocol> {
    /// By node. It ends early if the last nodes have needed no inbox.
    pub(crate) of_nodes: Vec<Inbox>,
    pub(crate) letters: Slab<Letter<P>>,
    /// Whether each arrival has an alarm. That is not so after a calm stretch, and after loading.
    #[serde(skip)]
    pub(crate) has_all_alarms: bool,
    /// The start of the present calm stretch, if its inboxes look ahead.
    #[serde(skip)]
    pub(crate) looks_ahead_since: Option<Time>,
}

impl<P: Protocol> Default for Inboxes<P> {
    fn default() -> Self {
        Self { of_nodes: Vec::new(), letters: Slab::default(), has_all_alarms: true, looks_ahead_since: None }
    }
}

/// A letter as readers see it.
pub(crate) struct Listed<'a, P: Protocol> {
    /// The time of its next stage, and its number.
    pub(crate) due: Moment,
    pub(crate) node: NodeId,
    pub(crate) input: &'a Input<P>,
    pub(crate) has_arrived: bool,
}

impl<P: Protocol> Inboxes<P> {
    /// Gives at least `nodes` nodes an inbox.
    #[inline]
    pub(crate) fn cover(&mut self, nodes: usize) {
        if self.of_nodes.len() < nodes {
            self.grow(nodes);
        }
    }

    #[cold]
    fn grow(&mut self, nodes: usize) {
        self.of_nodes.resize_with(nodes, Inbox::default);
    }

    pub(crate) fn nodes(&self) -> impl Iterator<Item = NodeId> + use<P> {
        (0..self.of_nodes.len() as u32).map(NodeId)
    }

    /// Returns the inputs that wait for a node's processor or occupy it, oldest first.
    pub(crate) fn arrived_at(&self, node: NodeId) -> impl Iterator<Item = &Input<P>> {
        let jobs = self.of_nodes.get(node.index()).into_iter().flat_map(|inbox| &inbox.jobs);
        jobs.map(|(_, slot)| &self.letters.get(*slot).input)
    }

    /// Returns all letters: for each node, in the order in which it will handle those of one link.
    pub(crate) fn list(&self) -> Vec<Listed<'_, P>> {
        let mut found = Vec::new();
        for (node, inbox) in self.nodes().zip(&self.of_nodes) {
            let listed = |due, slot, has_arrived| Listed {
                due,
                node,
                input: &self.letters.get(slot).input,
                has_arrived,
            };
            found.extend(inbox.jobs.iter().map(|(job, slot)| listed((job.end, job.number), *slot, true)));
            let travelling = inbox.travelling.clone().into_sorted_vec().into_iter().rev();
            found.extend(travelling.map(|Reverse(next)| listed(next.moment(), next.slot, false)));
        }
        found
    }

    /// Removes and returns the travelling letters of a node that match by their number and their way.
    pub(crate) fn take_travelling(
        &mut self,
        node: NodeId,
        matches: &dyn Fn(u64, &Transit) -> bool,
    ) -> Vec<(Moment, Letter<P>)> {
        let (inbox, mut taken) = (&mut self.of_nodes[node.index()], Vec::new());
        inbox.travelling.retain(|Reverse(next)| {
            let is_taken = matches(next.number, &self.letters.get(next.slot).transit);
            taken.extend(is_taken.then_some(*next));
            !is_taken
        });
        taken.sort_unstable();
        let take = |next: Travelling| {
            let letter = self.letters.take(next.slot);
            inbox.overtaking -= u32::from(letter.transit.stage == Stage::Whole || letter.transfer == 0);
            (next.moment(), letter)
        };
        taken.into_iter().map(take).collect()
    }
}
