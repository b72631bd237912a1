//! Checks the levels between read committed and snapshot isolation whose visibility depends on the version
//! order: cursor stability, monotonic view, update atomic, and consistent view.
//!
//! Given a commit order, a read *skips* the writers of its key that commit between its source and its own
//! transaction. Each level forbids skipping a writer that is [visible](Visibility) to the read, which is a
//! cycle with exactly one `rw` edge.
//!
//! The search sweeps through a proposed commit order. A violation depends on the order of a few pairs of
//! writers, so the search reverses one of them, repairs the order (Marchetti-Spaccamela, Nanni and Rohnert
//! 1996), and resumes at the first position that changed. If no pair can be reversed, it returns to the latest
//! choice to blame (conflict-directed backjumping). This can take
//! exponential time. Without conflicts, a transaction costs its accesses plus those of the
//! transactions since the first writer that it skips.
use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap, VecDeque};

use indexmap::IndexMap;
use rustc_hash::FxBuildHasher;

use super::graph::{Dependency, Link};
use super::{Exhausted, Meter};
use crate::consistency::history::{Access, History, NEVER};

/// The writers that a read must not skip.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Visibility {
    /// All writers, if the reader writes the key too (cursor stability).
    SameKey,
    /// The transactions that the reader reads from, or with which it writes a common key (update atomic).
    Direct,
    /// The transactions with a path of `wr` and `ww` edges to this read or to an earlier access of the reader
    /// (monotonic view).
    Monotonic,
    /// The transactions with a path of `wr` and `ww` edges to the reader (consistent view).
    Transitive,
}

/// A read of another transaction's write, or of the initial value.
#[derive(Clone, Copy)]
pub(super) struct Read {
    /// The index of the access in the history.
    pub access: u32,
    /// The value ID of the key.
    pub key: u32,
    /// The transaction that wrote the version, or `None` for the initial value.
    pub source: Option<u32>,
}

/// A committed transaction.
pub(super) struct Transaction {
    pub row: u32,
    /// The reads in program order.
    pub reads: Vec<Read>,
    /// For each key that it writes, the index of the first such access.
    pub writes: IndexMap<u32, u32, FxBuildHasher>,
    /// The estimated position of its commit among all events.
    time: u32,
}

impl Transaction {
    pub(super) fn new(history: &History, row: u32, reads: Vec<Read>) -> Self {
        let (at, mut writes) = (row as usize, IndexMap::default());
        for access in history.accesses.range(at) {
            if matches!(history.accesses.access[access], Access::Write(_) | Access::Append(_)) {
                writes.entry(history.accesses.key[access]).or_insert(access as u32);
            }
        }
        let time = match history.completed[at] {
            _ if writes.is_empty() => 0, // The earlier it commits, the fewer writers it skips.
            NEVER => history.invoked[at],
            completed => completed,
        };
        Self { row, reads, writes, time }
    }
}

/// The proof that every commit order has a violation.
pub(super) struct Refutation {
    /// The violation of one commit order. It starts with its `rw` edge.
    pub cycle: Vec<Link>,
    /// The read of that edge.
    pub read: Read,
    /// The transactions that the proof involves.
    pub transactions: Vec<u32>,
    /// Whether the known edges force all orders that `cycle` depends on.
    pub is_forced: bool,
}

/// Searches for a commit order in which no read skips a visible writer. `known` has the `ww` edges that are
/// known, which must form no cycle together with the `wr` edges.
pub(super) fn commit_order(
    transactions: &[Transaction],
    known: impl Iterator<Item = (u32, u32)>,
    visibility: Visibility,
    meter: &mut Meter<'_>,
) -> Result<Result<Vec<u32>, Refutation>, Exhausted> {
    let mut search = Search::new(transactions, known);
    while let Some(reader) = search.order.get(search.placed).copied() {
        let transaction = &transactions[reader as usize];
        meter.spend(1 + (transaction.reads.len() + transaction.writes.len()) as u64)?;
        let violation = match visibility {
            Visibility::SameKey | Visibility::Direct => search.skips_directly(reader, visibility, meter)?,
            Visibility::Monotonic | Visibility::Transitive => {
                search.skips_a_cause(reader, visibility, meter)?
            }
        };
        let Some(choice) = violation else {
            transaction.writes.keys().for_each(|key| search.writers.entry(*key).or_default().push(reader));
            search.placed += 1;
            continue;
        };
        if let Some(refutation) = search.resolve(choice, meter)? {
            return Ok(Err(refutation));
        }
    }
    Ok(Ok(search.order))
}

/// A violation, and the state of the attempts to avoid it.
struct Choice {
    cycle: Vec<Link>,
    read: Read,
    /// The pairs (earlier, later) whose order the violation depends on, and which have not been reversed yet.
    untried: Vec<(u32, u32)>,
    /// The source of the edge that is currently chosen, or `None` if there has been none.
    chosen_from: Option<u32>,
    /// The earlier choices that ruled out the other pairs.
    blamed: BTreeSet<usize>,
    /// The transactions that were involved in ruling them out.
    involved: BTreeSet<u32>,
}

struct Search<'a> {
    transactions: &'a [Transaction],
    /// For each transaction, those that must commit after it, each with the choice that demands it, if any.
    successors: Vec<Vec<(u32, Option<usize>)>>,
    /// The proposed commit order, which respects `successors`.
    order: Vec<u32>,
    /// The index of each transaction in `order`.
    position: Vec<usize>,
    /// The length of the prefix of `order` that has no violation.
    placed: usize,
    /// The writers of each key in that prefix, in order.
    writers: IndexMap<u32, Vec<u32>, FxBuildHasher>,
    choices: Vec<Choice>,
}

impl<'a> Search<'a> {
    /// Proposes the order of the estimated commit times, as far as the known edges allow.
    fn new(transactions: &'a [Transaction], known: impl Iterator<Item = (u32, u32)>) -> Self {
        let count = transactions.len();
        let reads = transactions.iter().zip(0..).flat_map(|(transaction, reader)| {
            transaction.reads.iter().filter_map(move |read| Some((read.source?, reader)))
        });
        let (mut successors, mut waits_for) = (vec![vec![]; count], vec![0; count]);
        for (from, to) in reads.chain(known) {
            successors[from as usize].push((to, None));
            waits_for[to as usize] += 1;
        }
        let entry = |number: u32| Reverse((transactions[number as usize].time, number));
        let mut ready: BinaryHeap<_> =
            (0..count as u32).filter(|number| waits_for[*number as usize] == 0).map(entry).collect();
        let (mut order, mut position) = (Vec::with_capacity(count), vec![0; count]);
        while let Some(Reverse((_, number))) = ready.pop() {
            position[number as usize] = order.len();
            order.push(number);
            for (next, _) in &successors[number as usize] {
                waits_for[*next as usize] -= 1;
                ready.extend((waits_for[*next as usize] == 0).then(|| entry(*next)));
            }
        }
        assert_eq!(order.len(), count, "the known edges form no cycle");
        let (writers, choices) = (IndexMap::default(), vec![]);
        Self { transactions, successors, order, position, placed: 0, writers, choices }
    }

    /// Splits the placed writers of a key at a position.
    fn split_writers(&self, key: u32, position: usize) -> (&[u32], &[u32]) {
        let writers = self.writers.get(&key).map_or(&[][..], Vec::as_slice);
        writers.split_at(writers.partition_point(|writer| self.position[*writer as usize] < position))
    }

    /// Returns the writers that a read of the next transaction skips, in order.
    fn skipped(&self, read: &Read) -> &[u32] {
        self.split_writers(read.key, read.source.map_or(0, |source| self.position[source as usize] + 1)).1
    }

    /// Returns the `wr` and `ww` edges into a transaction, each with the index of its access.
    fn incoming(&self, to: u32) -> impl Iterator<Item = (u32, Link)> {
        let transaction = &self.transactions[to as usize];
        let reads = transaction.reads.iter().filter_map(move |read| {
            Some((read.access, Link { from: read.source?, to, kind: Dependency::WriteRead, key: read.key }))
        });
        reads.chain(transaction.writes.iter().filter_map(move |(key, access)| {
            let from = *self.split_writers(*key, self.position[to as usize]).0.last()?;
            Some((*access, Link { from, to, kind: Dependency::WriteWrite, key: *key }))
        }))
    }

    /// Finds a skipped writer that has an edge to `reader`.
    fn skips_directly(
        &self,
        reader: u32,
        visibility: Visibility,
        meter: &mut Meter<'_>,
    ) -> Result<Option<Choice>, Exhausted> {
        let Transaction { reads, writes, .. } = &self.transactions[reader as usize];
        let sources: IndexMap<u32, u32, FxBuildHasher> =
            reads.iter().filter_map(|read| Some((read.source?, read.key))).collect();
        for read in reads {
            let overwrites = writes.contains_key(&read.key);
            if visibility == Visibility::SameKey && !overwrites {
                continue;
            }
            for from in self.skipped(read).iter().copied() {
                let written = &self.transactions[from as usize].writes;
                meter.spend(written.len() as u64)?;
                let common = || written.keys().copied().find(|key| writes.contains_key(key));
                let (kind, key) = match sources.get(&from) {
                    _ if overwrites => (Dependency::WriteWrite, Some(read.key)),
                    Some(key) => (Dependency::WriteRead, Some(*key)),
                    None => (Dependency::WriteWrite, common()),
                };
                if let Some(key) = key {
                    return Ok(Some(self.violation(
                        reader,
                        read,
                        vec![Link { from, to: reader, kind, key }],
                    )));
                }
            }
        }
        Ok(None)
    }

    /// Finds a skipped writer that has a path to `reader`, by a backward breadth-first search.
    fn skips_a_cause(
        &self,
        reader: u32,
        visibility: Visibility,
        meter: &mut Meter<'_>,
    ) -> Result<Option<Choice>, Exhausted> {
        let reads = &self.transactions[reader as usize].reads;
        let first_skipped = reads.iter().filter_map(|read| self.skipped(read).first());
        let Some(floor) = first_skipped.map(|writer| self.position[*writer as usize]).min() else {
            return Ok(None);
        };
        let mut direct: Vec<(u32, Link)> = self.incoming(reader).collect();
        direct.sort_unstable();
        let mut direct = direct.into_iter().peekable();
        // For each visible transaction, the first edge of its path to the reader.
        let mut visible: IndexMap<u32, Link, FxBuildHasher> = IndexMap::default();
        let mut expanded = 0;
        for read in reads {
            let last_access = if visibility == Visibility::Monotonic { read.access } else { u32::MAX };
            let mut links: Vec<(u32, Link)> =
                std::iter::from_fn(|| direct.next_if(|(access, _)| *access <= last_access)).collect();
            loop {
                meter.spend(links.len() as u64)?;
                for (_, link) in
                    links.drain(..).filter(|(_, link)| self.position[link.from as usize] >= floor)
                {
                    visible.entry(link.from).or_insert(link);
                }
                let Some((next, _)) = visible.get_index(expanded) else { break };
                links.extend(self.incoming(*next));
                expanded += 1;
            }
            // The visible writers of a key are a prefix of its version order.
            let nearest = self.skipped(read).iter().map_while(|writer| visible.get_index_of(writer)).min();
            if let Some(index) = nearest {
                let mut path: Vec<Link> =
                    std::iter::successors(Some(visible[index]), |link| visible.get(&link.to).copied())
                        .collect();
                path.dedup_by(|next, kept| {
                    let is_run = (next.kind, kept.kind, next.key)
                        == (Dependency::WriteWrite, Dependency::WriteWrite, kept.key);
                    kept.to = if is_run { next.to } else { kept.to };
                    is_run
                });
                return Ok(Some(self.violation(reader, read, path)));
            }
        }
        Ok(None)
    }

    /// Returns the violation in which `read` skips the writer at the start of `path`.
    fn violation(&self, reader: u32, read: &Read, path: Vec<Link>) -> Choice {
        let skipped = path[0].from;
        let overwrites = path.iter().filter(|link| link.kind == Dependency::WriteWrite);
        let mut untried: Vec<(u32, u32)> = overwrites.map(|link| (link.from, link.to)).collect();
        untried.extend(read.source.map(|source| (source, skipped)));
        // The estimate of the order is least reliable for the closest pair, which is tried first.
        untried.sort_unstable_by_key(|(earlier, later)| {
            Reverse((self.position[*later as usize] - self.position[*earlier as usize], *later))
        });
        let mut cycle = vec![Link { from: reader, to: skipped, kind: Dependency::ReadWrite, key: read.key }];
        cycle.extend(path);
        let involved = cycle.iter().map(|link| link.from).chain(read.source).collect();
        Choice { cycle, read: *read, untried, chosen_from: None, blamed: BTreeSet::new(), involved }
    }

    /// Reverses a pair of `choice`, or else of the latest earlier choice to blame. Returns the refutation if
    /// there is no such pair.
    fn resolve(
        &mut self,
        mut choice: Choice,
        meter: &mut Meter<'_>,
    ) -> Result<Option<Refutation>, Exhausted> {
        loop {
            while let Some((earlier, later)) = choice.untried.pop() {
                if self.move_after(earlier, later, &mut choice, meter)? {
                    self.successors[later as usize].push((earlier, Some(self.choices.len())));
                    self.choices.push(Choice { chosen_from: Some(later), ..choice });
                    return Ok(None);
                }
            }
            let Some(mut blamed) = choice.blamed.pop_last().and_then(|index| self.undo(index)) else {
                let (transactions, is_forced) =
                    (choice.involved.into_iter().collect(), choice.chosen_from.is_none());
                return Ok(Some(Refutation {
                    cycle: choice.cycle,
                    read: choice.read,
                    transactions,
                    is_forced,
                }));
            };
            blamed.blamed.append(&mut choice.blamed);
            blamed.involved.append(&mut choice.involved);
            choice = blamed;
        }
    }

    /// Removes the choices from `index` on, with their edges, and returns the first of them.
    fn undo(&mut self, index: usize) -> Option<Choice> {
        let mut undone = self.choices.drain(index..);
        for from in undone.as_slice().iter().filter_map(|choice| choice.chosen_from) {
            self.successors[from as usize].pop();
        }
        undone.next()
    }

    /// Moves `moved` and its descendants after `target`. If `target` is one of them, returns `false` instead,
    /// and blames the path for it in `choice`.
    fn move_after(
        &mut self,
        moved: u32,
        target: u32,
        choice: &mut Choice,
        meter: &mut Meter<'_>,
    ) -> Result<bool, Exhausted> {
        let (start, end) = (self.position[moved as usize], self.position[target as usize]);
        if end < start {
            return Ok(true);
        }
        // For each descendant, the last edge of a path with the fewest chosen edges.
        let mut reached: IndexMap<u32, (u32, Option<usize>), FxBuildHasher> = IndexMap::default();
        let mut queue = VecDeque::from([(moved, (moved, None))]);
        while let Some((node, edge)) = queue.pop_front() {
            if reached.contains_key(&node) {
                continue;
            }
            reached.insert(node, edge);
            if node == target {
                let mut on_path = target;
                while on_path != moved {
                    let (previous, cause) = reached[&on_path];
                    choice.blamed.extend(cause);
                    choice.involved.insert(previous);
                    on_path = previous;
                }
                return Ok(false);
            }
            let successors = &self.successors[node as usize];
            meter.spend(1 + successors.len() as u64)?;
            for (next, cause) in successors.iter().filter(|(next, _)| self.position[*next as usize] <= end) {
                match cause {
                    None => queue.push_front((*next, (node, None))),
                    Some(_) => queue.push_back((*next, (node, *cause))),
                }
            }
        }
        meter.spend((end - start) as u64)?;
        while self.placed > start {
            self.placed -= 1;
            for key in self.transactions[self.order[self.placed] as usize].writes.keys() {
                self.writers[key].pop();
            }
        }
        self.order[start..=end].sort_by_key(|node| reached.contains_key(node));
        for index in start..=end {
            self.position[self.order[index] as usize] = index;
        }
        Ok(true)
    }
}
