//! Checks linearizability of queues with unique elements in O(n log n).
//!
//! Every violation involves one element, two elements or a chain of them (Henzinger, Sezgin and Vafeiadis
//! 2013; Bouajjani et al. 2015). An element is dequeued that was never enqueued, or twice, or before its
//! enqueue; two elements are dequeued in the wrong order; or the queue is observed empty while some element
//! must be in it.
//!
//! If there is no violation, a linearization is constructed. The elements are put in an order that both their
//! enqueues and their dequeues allow, and each operation takes effect as soon as it and all its predecessors
//! have been invoked. Each point at which the queue is observed empty splits the history in two.
use super::elements::{Analysis, Element, NONE, Operations, cuts, elements};
use super::explain::with_process;
use crate::consistency::history::{History, Kind};
use crate::consistency::verdict::Flaw;

const OPERATIONS: Operations = Operations { put: Kind::ENQUEUE, take: Kind::DEQUEUE };

/// Checks one queue. `rows` must be in order of invocation.
pub fn check(history: &History, rows: &[u32]) -> Analysis {
    let mut elements = match elements(history, rows, OPERATIONS) {
        Ok(elements) => elements,
        Err(other) => return other,
    };
    let empty: Vec<u32> = rows.iter().copied().filter(|row| OPERATIONS.sees_empty(history, *row)).collect();
    let cuts = match cuts(history, &elements, &empty) {
        Ok(cuts) => cuts,
        Err(flaw) => return Analysis::Flaw(flaw),
    };
    assign_epochs(&mut elements, &cuts);
    let Some(order) = arrange(&elements) else {
        return out_of_order(history, &elements)
            .map_or(Analysis::Undecided, |it| Analysis::Flaw(Box::new(it)));
    };
    assign_points(&elements, &order, &cuts).map_or(Analysis::Undecided, Analysis::Order)
}

/// Assigns each element to the earliest possible epoch, and narrows its bounds to that epoch. An epoch is the
/// period between two consecutive `cuts`, the points at which the queue is observed empty.
fn assign_epochs(elements: &mut [Element], cuts: &[(u32, u32)]) {
    if cuts.is_empty() {
        return;
    }
    for element in elements {
        let epoch = cuts.partition_point(|(moment, _)| *moment < element.removal.0);
        element.epoch = epoch as u32;
        if let Some((from, _)) = epoch.checked_sub(1).map(|it| cuts[it]) {
            element.insertion.0 = element.insertion.0.max(from);
            element.removal.0 = element.removal.0.max(from);
        }
        if let Some((to, _)) = cuts.get(epoch) {
            element.insertion.1 = element.insertion.1.min(*to);
            element.removal.1 = element.removal.1.min(*to);
        }
    }
}

/// Returns an order of the elements in which no enqueue or dequeue lies entirely after that of a later
/// element, or `None` if there is none.
fn arrange(elements: &[Element]) -> Option<Vec<u32>> {
    let sorted = |key: &dyn Fn(&Element) -> u32| {
        let mut keyed: Vec<u64> =
            elements.iter().enumerate().map(|(index, it)| u64::from(key(it)) << 32 | index as u64).collect();
        keyed.sort_unstable();
        keyed
    };
    let begin = [sorted(&|it| it.insertion.0), sorted(&|it| it.removal.0)];
    let end = [sorted(&|it| it.insertion.1), sorted(&|it| it.removal.1)];
    let mut passed = vec![0u8; elements.len()];
    let (mut next_begin, mut next_end) = ([0, 0], [0, 0]);
    let mut order: Vec<u32> = Vec::with_capacity(elements.len());
    let mut ready: Vec<u32> = vec![];
    while order.len() < elements.len() {
        for side in 0..2 {
            // The earliest upper bound among the remaining elements limits which elements can come next.
            while end[side].get(next_end[side]).is_some_and(|it| passed[*it as u32 as usize] == 3) {
                next_end[side] += 1;
            }
            let bound = end[side].get(next_end[side]).map_or(u32::MAX, |it| (it >> 32) as u32);
            while let Some(it) = begin[side].get(next_begin[side]) {
                if (it >> 32) as u32 > bound {
                    break;
                }
                let index = *it as u32;
                passed[index as usize] += 1;
                if passed[index as usize] == 2 {
                    ready.push(index);
                }
                next_begin[side] += 1;
            }
        }
        if ready.is_empty() {
            return None;
        }
        for index in ready.drain(..) {
            passed[index as usize] = 3;
            order.push(index);
        }
    }
    Some(order)
}

/// Assigns a linearization point to each operation. Returns `None` if an operation would have to take effect
/// after its response.
fn assign_points(elements: &[Element], order: &[u32], cuts: &[(u32, u32)]) -> Option<Vec<(u32, u32)>> {
    // Each entry is (point, 2 * epoch, rank, row). A dequeue that ends an epoch has 2 * epoch + 1.
    let mut placed: Vec<(u32, u32, u32, u32)> = Vec::with_capacity(2 * order.len() + cuts.len());
    let mut keyed: Vec<(u64, u64)> = Vec::with_capacity(2 * order.len() + cuts.len());
    let (mut last_in, mut last_out) = (0, 0);
    for (rank, index) in order.iter().enumerate() {
        let element = &elements[*index as usize];
        last_in = element.insertion.0.max(last_in);
        if last_in > element.insertion.1 {
            return None;
        }
        placed.push((last_in, 2 * element.epoch, 2 * rank as u32, element.put));
        if element.take != NONE {
            last_out = element.removal.0.max(last_out).max(last_in);
            if last_out > element.removal.1 {
                return None;
            }
            placed.push((last_out, 2 * element.epoch, 2 * rank as u32 + 1, element.take));
        }
    }
    for (epoch, (moment, row)) in cuts.iter().enumerate() {
        placed.push((*moment, 2 * epoch as u32 + 1, 0, *row));
    }
    for (index, (point, epoch, rank, _)) in placed.iter().enumerate() {
        keyed.push((u64::from(*point) << 32 | u64::from(*epoch), u64::from(*rank) << 32 | index as u64));
    }
    keyed.sort_unstable();
    let row = |key: &(u64, u64)| ((key.0 >> 32) as u32, placed[key.1 as u32 as usize].3);
    Some(keyed.iter().map(row).collect())
}

/// Builds the violation for two elements that were dequeued in the opposite order of their enqueues.
fn out_of_order(history: &History, elements: &[Element]) -> Option<Flaw> {
    let mut by_end: Vec<&Element> = elements.iter().collect();
    by_end.sort_unstable_by_key(|it| it.insertion.1);
    let mut by_begin: Vec<&Element> = elements.iter().collect();
    by_begin.sort_unstable_by_key(|it| it.insertion.0);
    let mut ended = by_end.into_iter().peekable();
    let mut latest: Option<&Element> = None;
    for second in by_begin {
        while let Some(first) = ended.next_if(|it| it.insertion.1 < second.insertion.0) {
            if latest.is_none_or(|it| it.removal.0 < first.removal.0) {
                latest = Some(first);
            }
        }
        let Some(first) = latest.filter(|it| it.removal.0 > second.removal.1) else { continue };
        let rows = [second.take, first.take, first.put, second.put];
        let culprits: Vec<u32> = rows.into_iter().filter(|row| *row != NONE).collect();
        let then = match first.take {
            NONE => String::from("although the first element was never dequeued"),
            row => format!("before {} began", with_process(history, row)),
        };
        let reason = format!(
            "{} returned before {} began, but {} returned {then}.",
            with_process(history, first.put),
            with_process(history, second.put),
            with_process(history, second.take)
        );
        return Some(Flaw { anomaly: String::from("out of order"), reason, culprits, ..Flaw::default() });
    }
    None
}
