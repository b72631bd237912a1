//! The vector timestamps of deliveries, computed on demand and cached in windows (blocks of consecutive
//! deliveries).
use std::collections::VecDeque;

use super::layout::{Delivery, Layout, NONE};

/// The vectors that are live at the start of a window: the latest one of each node, and those of messages in
/// flight.
#[derive(Clone, Debug)]
struct Checkpoint {
    /// The indexes of the deliveries to which the vectors belong, in ascending order.
    alive: Box<[u32]>,
    /// The vectors, concatenated.
    vectors: Box<[u32]>,
}

/// The vector timestamps of all deliveries. Each counts, for every node, the events that happened before the
/// delivery. The entry for the delivery's own node is not maintained, because it equals the event's local
/// index.
#[derive(Clone, Debug)]
pub(super) struct Vectors {
    nodes: usize,
    /// The number of deliveries in a window.
    window: usize,
    checkpoints: Vec<Checkpoint>,
    /// The concatenated vectors of each window, if the window is cached.
    cached: Vec<Option<Box<[u32]>>>,
    /// The cached windows, in FIFO eviction order.
    order: VecDeque<usize>,
    /// The maximum number of cached windows.
    capacity: usize,
}

/// The minimum number of deliveries in a window.
const MIN_WINDOW: usize = 4096;
/// The number of deliveries in a window per node. Windows grow with the cluster because a checkpoint has a
/// vector for each node.
const WINDOW_PER_NODE: usize = 16;

impl Vectors {
    pub(super) fn new(layout: &Layout, budget_bytes: usize) -> Self {
        let window = MIN_WINDOW.max(WINDOW_PER_NODE * layout.nodes());
        Self::with_window(layout, budget_bytes, window)
    }

    pub(super) fn with_window(layout: &Layout, budget_bytes: usize, window: usize) -> Self {
        let nodes = layout.nodes();
        let checkpoints = Pass::new(layout).run(layout, window);
        let kept: usize =
            checkpoints.iter().map(|it| size_of_val(&*it.vectors) + size_of_val(&*it.alive)).sum();
        let each = window * nodes.max(1) * size_of::<u32>();
        let capacity = (budget_bytes.saturating_sub(kept) / each).max(1);
        let cached = vec![None; checkpoints.len()];
        Self { nodes, window, checkpoints, cached, order: VecDeque::new(), capacity }
    }

    /// Returns the number of bytes that the checkpoints and the cached windows use.
    pub(super) fn bytes(&self) -> usize {
        let checkpoints =
            self.checkpoints.iter().map(|it| size_of_val(&*it.vectors) + size_of_val(&*it.alive));
        checkpoints.sum::<usize>() + self.cached.iter().flatten().map(|it| size_of_val(&**it)).sum::<usize>()
    }

    /// Returns the vector of a delivery, and computes its window if that is not cached.
    #[inline]
    pub(super) fn row(&mut self, layout: &Layout, delivery: usize) -> &[u32] {
        let window = delivery / self.window;
        if self.cached[window].is_none() {
            self.compute(layout, window);
        }
        let vectors = self.cached[window].as_deref().expect("the window was just computed");
        let at = (delivery - window * self.window) * self.nodes;
        &vectors[at..at + self.nodes]
    }

    #[cold]
    fn compute(&mut self, layout: &Layout, window: usize) {
        if self.order.len() == self.capacity
            && let Some(oldest) = self.order.pop_front()
        {
            self.cached[oldest] = None;
        }
        let (first, nodes) = (window * self.window, self.nodes);
        let all = layout.delivery_column();
        let deliveries = &all[first..all.len().min(first + self.window)];
        let mut vectors = vec![0_u32; deliveries.len() * nodes].into_boxed_slice();
        let checkpoint = &self.checkpoints[window];
        for (at, delivery) in deliveries.iter().enumerate() {
            let (done, rest) = vectors.split_at_mut(at * nodes);
            let vector = &mut rest[..nodes];
            let cached = |it: u32| -> &[u32] {
                if it as usize >= first {
                    let at = (it as usize - first) * nodes;
                    return &done[at..at + nodes];
                }
                let at =
                    checkpoint.alive.binary_search(&it).expect("the vector is in the checkpoint") * nodes;
                &checkpoint.vectors[at..at + nodes]
            };
            if delivery.previous != NONE {
                vector.copy_from_slice(cached(delivery.previous));
            }
            if let Some(carried) = layout.delivery_before(delivery.send as usize) {
                merge(vector, cached(carried as u32));
            }
            count_send(layout, delivery, vector);
        }
        self.cached[window] = Some(vectors);
        self.order.push_back(window);
    }
}

#[inline]
fn merge(vector: &mut [u32], other: &[u32]) {
    vector.iter_mut().zip(other).for_each(|(mine, theirs)| *mine = (*mine).max(*theirs));
}

/// Adds the send, and with it all earlier events of the sender, to the receiver's vector.
#[inline]
fn count_send(layout: &Layout, delivery: &Delivery, vector: &mut [u32]) {
    let send = delivery.send as usize;
    let entry = &mut vector[layout.node(send)];
    *entry = (*entry).max(layout.local_index(send));
}

/// A single pass over all deliveries that builds the checkpoints. A vector is live while it is its node's
/// latest, or while a message that carries it is in flight.
struct Pass {
    nodes: usize,
    /// For each delivery, the number of messages in flight that carry its vector.
    in_flight: Vec<u32>,
    /// The slot that holds each delivery's vector, or [`NONE`] if the vector is not live.
    slot: Vec<u32>,
    /// The delivery whose vector is in each slot, or [`NONE`] for a free slot.
    owner: Vec<u32>,
    vectors: Vec<u32>,
    free: Vec<u32>,
    /// The latest delivery at each node, or [`NONE`] if there is none yet.
    last: Vec<u32>,
}

impl Pass {
    fn new(layout: &Layout) -> Self {
        let deliveries = layout.delivery_column();
        let mut in_flight = vec![0_u32; deliveries.len()];
        for delivery in deliveries {
            if let Some(carried) = layout.delivery_before(delivery.send as usize) {
                in_flight[carried] += 1;
            }
        }
        let slot = vec![NONE; deliveries.len()];
        let (owner, vectors, free, nodes) = (Vec::new(), Vec::new(), Vec::new(), layout.nodes());
        Self { nodes, in_flight, slot, owner, vectors, free, last: vec![NONE; nodes] }
    }

    fn run(mut self, layout: &Layout, window: usize) -> Vec<Checkpoint> {
        let mut checkpoints = Vec::new();
        for (at, delivery) in layout.delivery_column().iter().enumerate() {
            if at % window == 0 {
                checkpoints.push(self.alive());
            }
            let own = self.begin(at as u32, delivery.previous);
            self.last[layout.node(delivery.row as usize)] = at as u32;
            if let Some(carried) = layout.delivery_before(delivery.send as usize) {
                self.merge_from(own, carried);
                self.in_flight[carried] -= 1;
                self.free_if_dead(carried as u32, layout);
            }
            let from = own as usize * self.nodes;
            count_send(layout, delivery, &mut self.vectors[from..from + self.nodes]);
        }
        checkpoints
    }

    /// Allocates a slot for the vector of delivery `at`, initialized from the previous delivery at the same
    /// node.
    fn begin(&mut self, at: u32, previous: u32) -> u32 {
        let inherited = (previous != NONE).then(|| self.slot[previous as usize]);
        let own = match inherited {
            Some(slot) if self.in_flight[previous as usize] == 0 => {
                self.slot[previous as usize] = NONE;
                slot
            }
            Some(slot) => {
                let own = self.allocate();
                let from = slot as usize * self.nodes;
                self.vectors.copy_within(from..from + self.nodes, own as usize * self.nodes);
                own
            }
            None => {
                let own = self.allocate();
                let from = own as usize * self.nodes;
                self.vectors[from..from + self.nodes].fill(0);
                own
            }
        };
        self.owner[own as usize] = at;
        self.slot[at as usize] = own;
        own
    }

    fn allocate(&mut self) -> u32 {
        self.free.pop().unwrap_or_else(|| {
            self.vectors.resize(self.vectors.len() + self.nodes, 0);
            self.owner.push(NONE);
            self.owner.len() as u32 - 1
        })
    }

    fn merge_from(&mut self, own: u32, carried: usize) {
        let (own, other) = (own as usize * self.nodes, self.slot[carried] as usize * self.nodes);
        let (low, high) = (own.min(other), own.max(other));
        let (head, tail) = self.vectors.split_at_mut(high);
        let (head, tail) = (&mut head[low..low + self.nodes], &mut tail[..self.nodes]);
        if own < other { merge(head, tail) } else { merge(tail, head) }
    }

    /// Frees the slot of a vector if no message in flight carries it and its node has a later one.
    fn free_if_dead(&mut self, delivery: u32, layout: &Layout) {
        let slot = self.slot[delivery as usize];
        if self.in_flight[delivery as usize] > 0 || slot == NONE || self.is_last(delivery, layout) {
            return;
        }
        self.slot[delivery as usize] = NONE;
        self.owner[slot as usize] = NONE;
        self.free.push(slot);
    }

    fn is_last(&self, delivery: u32, layout: &Layout) -> bool {
        self.last[layout.node(layout.delivery_column()[delivery as usize].row as usize)] == delivery
    }

    fn alive(&self) -> Checkpoint {
        let mut alive: Vec<(u32, usize)> = self
            .owner
            .iter()
            .enumerate()
            .filter(|(_, it)| **it != NONE)
            .map(|(slot, it)| (*it, slot))
            .collect();
        alive.sort_unstable();
        let vector = |slot: usize| &self.vectors[slot * self.nodes..(slot + 1) * self.nodes];
        Checkpoint {
            alive: alive.iter().map(|(delivery, _)| *delivery).collect(),
            vectors: alive.iter().flat_map(|(_, slot)| vector(*slot)).copied().collect(),
        }
    }
}
