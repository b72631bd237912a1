//! Checks linearizability of stacks with unique elements by the nesting of their lifetimes.
//!
//! If the push of an element completed before its pop was invoked, the element must be on the stack
//! throughout the interval between the two, which is called its *core*. An element without a core can be
//! pushed and popped at the same point, and constrains nothing.
//!
//! Lifetimes on a stack are either nested or disjoint. So in each connected group of overlapping cores, one
//! element must be below all others: it must be possible to linearize its push before their pushes, and its
//! pop after their pops. If several elements qualify, the choice does not matter, because each still
//! qualifies after another is placed below it. Removing the lowest element splits the group into smaller
//! groups, which are handled recursively.
//!
//! If a group has no lowest element, there is no linearization. Otherwise every element can be pushed as late
//! and popped as early as the elements above it allow, so the stack can be observed empty at any point
//! outside all cores. Lee and Mathur (2024) use a similar reduction.
//!
//! Takes O(n log n + n d), where the recursion depth d is at most the depth of the stack.
use super::elements::{Analysis, Element, NONE, Operations, cuts, elements};
use crate::consistency::history::{History, Kind};
use crate::consistency::verdict::Flaw;

const OPERATIONS: Operations = Operations { put: Kind::PUSH, take: Kind::POP };

/// The linearization points of an element's push and pop, and its depth on the stack.
#[derive(Clone, Copy, Default)]
struct Placement {
    pushed: u32,
    popped: u32,
    depth: u32,
}

/// Checks one stack. `rows` must be in order of invocation.
pub fn check(history: &History, rows: &[u32]) -> Analysis {
    let elements = match elements(history, rows, OPERATIONS) {
        Ok(elements) => elements,
        Err(other) => return other,
    };
    let empty: Vec<u32> = rows.iter().copied().filter(|row| OPERATIONS.sees_empty(history, *row)).collect();
    let cuts = match cuts(history, &elements, &empty) {
        Ok(cuts) => cuts,
        Err(flaw) => return Analysis::Flaw(flaw),
    };
    match nest(&elements) {
        Ok(placements) => Analysis::Order(order(&elements, &placements, &cuts)),
        Err(group) => Analysis::Flaw(Box::new(not_nested(history, &elements, &group))),
    }
}

/// Returns the placement of each element, or as the error a group that has no lowest element.
fn nest(elements: &[Element]) -> Result<Vec<Placement>, Vec<u32>> {
    let mut placements: Vec<Placement> = elements
        .iter()
        .map(|it| Placement { pushed: it.removal.0, popped: it.removal.0, depth: 0 })
        .collect();
    let core = |index: &u32| {
        let it = &elements[*index as usize];
        it.insertion.1 < it.removal.0
    };
    let mut all: Vec<u32> = (0..elements.len() as u32).filter(core).collect();
    all.sort_unstable_by_key(|index| elements[*index as usize].insertion.1);
    let mut work = vec![(all, 0)];
    while let Some((group, depth)) = work.pop() {
        for part in connected_groups(elements, &group) {
            let bounds = Bounds::of(elements, part);
            let (lowest, rest): (Vec<u32>, Vec<u32>) =
                part.iter().partition(|index| bounds.can_be_lowest(elements, **index));
            if lowest.is_empty() {
                return Err(part.to_vec());
            }
            let above = depth + lowest.len() as u32;
            for (index, depth) in lowest.into_iter().zip(depth..) {
                placements[index as usize] =
                    Placement { pushed: bounds.begins[0], popped: bounds.ends[0], depth };
            }
            if !rest.is_empty() {
                work.push((rest, above));
            }
        }
    }
    Ok(placements)
}

/// Splits `group`, which is sorted by the start of the cores, into connected groups of overlapping cores.
fn connected_groups<'a>(elements: &[Element], group: &'a [u32]) -> impl Iterator<Item = &'a [u32]> {
    let mut until = 0;
    let mut starts: Vec<usize> = vec![];
    for (at, index) in group.iter().enumerate() {
        let it = &elements[*index as usize];
        if at == 0 || it.insertion.1 > until {
            starts.push(at);
        }
        until = until.max(it.removal.0);
    }
    let ends: Vec<usize> = starts.iter().skip(1).copied().chain([group.len()]).collect();
    starts.into_iter().zip(ends).map(|(start, end)| &group[start..end])
}

/// The two earliest starts (ascending) and the two latest ends (descending) of the cores of a group.
struct Bounds {
    begins: [u32; 2],
    ends: [u32; 2],
}

impl Bounds {
    fn of(elements: &[Element], group: &[u32]) -> Self {
        let mut bounds = Self { begins: [u32::MAX; 2], ends: [0; 2] };
        for index in group {
            let it = &elements[*index as usize];
            let (begin, end) = (it.insertion.1, it.removal.0);
            match bounds.begins {
                [first, _] if begin < first => bounds.begins = [begin, first],
                [first, second] => bounds.begins = [first, second.min(begin)],
            }
            match bounds.ends {
                [last, _] if end > last => bounds.ends = [end, last],
                [last, second] => bounds.ends = [last, second.max(end)],
            }
        }
        bounds
    }

    /// Returns `true` if the element can be pushed before, and popped after, all other elements of the group.
    fn can_be_lowest(&self, elements: &[Element], index: u32) -> bool {
        let it = &elements[index as usize];
        let first = self.begins[usize::from(it.insertion.1 == self.begins[0])];
        let last = self.ends[usize::from(it.removal.0 == self.ends[0])];
        it.insertion.0 < first && it.removal.1 > last
    }
}

/// Returns the linearization. Pushes at the same point are ordered from bottom to top, and pops from top to
/// bottom.
fn order(elements: &[Element], placements: &[Placement], cuts: &[(u32, u32)]) -> Vec<(u32, u32)> {
    let mut order: Vec<(u32, u64, u32)> = Vec::with_capacity(2 * elements.len() + cuts.len());
    for (element, placement) in elements.iter().zip(placements) {
        order.push((placement.pushed, u64::from(placement.depth), element.put));
        if element.take != NONE {
            order.push((
                placement.popped,
                u64::from(u32::MAX) * 2 - u64::from(placement.depth),
                element.take,
            ));
        }
    }
    order.extend(cuts.iter().map(|(moment, row)| (*moment, u64::MAX, *row)));
    order.sort_unstable();
    order.into_iter().map(|(moment, _, row)| (moment, row)).collect()
}

fn not_nested(history: &History, elements: &[Element], group: &[u32]) -> Flaw {
    let mut culprits = vec![];
    let mut names = vec![];
    for element in group.iter().map(|index| &elements[*index as usize]) {
        culprits.extend([element.take, element.put].into_iter().filter(|row| *row != NONE));
        names.push(history.show(history.argument[element.put as usize]));
    }
    // The violation is complete when the last of the pops returns.
    let is_pop = |row: u32| history.kind[row as usize] == Kind::POP;
    let offender = (0..culprits.len())
        .max_by_key(|at| (is_pop(culprits[*at]), history.completed[culprits[*at] as usize]));
    culprits[..=offender.unwrap_or(0)].rotate_right(1);
    let some = names.iter().take(6).cloned().collect::<Vec<_>>().join(", ");
    let more = if names.len() > 6 { ", ..." } else { "" };
    Flaw {
        anomaly: String::from("not last in, first out"),
        reason: format!(
            "The times of {some}{more} on the stack overlap, but none of them can have been below all \
             others: each was pushed after another one, or popped before another one."
        ),
        culprits,
        ..Flaw::default()
    }
}
