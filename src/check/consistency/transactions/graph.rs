//! Dependency graphs of transactions (Adya's serialization graph), and their strongly connected components.
//!
//! [`Links`] is the list of all inferred dependencies. A [`Graph`] is built from those of selected kinds, in
//! the layout that the isolation level needs:
//!
//! | level | relation that must be acyclic | layout |
//! |---|---|---|
//! | read committed to causal, serializable | the links themselves | [`Layout::Single`]: one node per transaction |
//! | snapshot isolation | `(so ∪ wr ∪ ww) ; rw?` | [`Layout::Snapshot`]: a begin and a commit node per transaction |
//! | prefix | `((so ∪ wr) ; rw?) ∪ ww` | [`Layout::Prefix`]: the same nodes, but `ww` orders only the commits |
//!
//! A link may also start or end at a *helper* node, which stands for many links of one kind, such as from all
//! transactions before an instant to all after it. Helpers keep the number of links linear.
use super::{Committed, Exhausted, Meter};
use crate::consistency::history::{History, NULL};
use crate::scc;
pub use crate::scc::Components;

/// The kind of a dependency from a first transaction to a second one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum Dependency {
    /// `wr`: the second read a value that the first wrote.
    WriteRead,
    /// `ww`: the second overwrote a value that the first wrote.
    WriteWrite,
    /// `rw`, an anti-dependency: the second overwrote a value that the first read.
    ReadWrite,
    /// Session order: the first precedes the second in the same process.
    Session,
    /// Real-time order: the first completed before the second was invoked.
    RealTime,
}

impl Dependency {
    /// Returns the short name, such as `wr`.
    pub fn name(self) -> &'static str {
        match self {
            Self::WriteRead => "wr",
            Self::WriteWrite => "ww",
            Self::ReadWrite => "rw",
            Self::Session => "session",
            Self::RealTime => "real-time",
        }
    }
}

/// A set of dependency kinds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Dependencies(u8);

impl Dependencies {
    /// The empty set.
    pub const NONE: Self = Self(0);
    /// The set of all kinds.
    pub const ALL: Self = Self(u8::MAX);

    /// Returns the set of the given kinds.
    pub const fn of(kinds: &[Dependency]) -> Self {
        let (mut set, mut i) = (0, 0);
        while i < kinds.len() {
            set |= 1 << kinds[i] as u8;
            i += 1;
        }
        Self(set)
    }

    /// Returns the union of two sets.
    #[must_use]
    pub const fn and(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    /// Returns `true` if the set contains `kind`.
    pub const fn contains(self, kind: Dependency) -> bool {
        self.0 & 1 << kind as u8 != 0
    }
}

/// A dependency edge between two transactions or helper nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Link {
    /// The node that must come first.
    pub from: u32,
    /// The node that must come later.
    pub to: u32,
    /// The kind of the dependency.
    pub kind: Dependency,
    /// The key that causes the dependency, or null for session and real-time order.
    pub key: u32,
}

/// The dependency edges among a set of transactions.
#[derive(Clone, Debug, Default)]
pub struct Links {
    /// The number of transactions. They are the nodes `0..transactions`.
    pub transactions: u32,
    /// The number of helper nodes, which are numbered after the transactions.
    pub helpers: u32,
    /// The edges.
    pub links: Vec<Link>,
}

impl Links {
    /// Creates an empty list of links for the given number of transactions.
    pub fn new(transactions: usize) -> Self {
        Self { transactions: transactions as u32, helpers: 0, links: vec![] }
    }

    /// Adds a helper node and returns its number. All links of one helper must have the same kind.
    pub fn helper(&mut self) -> u32 {
        self.helpers += 1;
        self.transactions + self.helpers - 1
    }

    /// Adds a link, unless it is a self-loop.
    pub fn add(&mut self, from: u32, to: u32, kind: Dependency, key: u32) {
        if from != to {
            self.links.push(Link { from, to, kind, key });
        }
    }

    /// Adds session order: a link from each transaction to the next one of its process.
    pub fn add_sessions(&mut self, history: &History, committed: &Committed) {
        let mut latest = vec![Committed::NONE; history.names.processes.len()];
        for (number, row) in committed.rows.iter().enumerate() {
            let latest = &mut latest[history.process[*row as usize] as usize];
            if *latest != Committed::NONE {
                self.add(*latest, number as u32, Dependency::Session, NULL);
            }
            *latest = number as u32;
        }
    }

    /// Returns `true` if the node `slot` is a helper.
    pub fn is_helper(&self, slot: u32) -> bool {
        slot >= self.transactions
    }
}

/// A subgraph, whose transactions and helpers are renumbered from 0.
#[derive(Clone, Debug, Default)]
pub struct Part {
    /// The links, with local node numbers.
    pub links: Links,
    /// For each local node, its number in the whole graph, in ascending order.
    pub slots: Vec<u32>,
}

impl Part {
    /// Returns one subgraph for each cyclic component, in the order of `components`.
    ///
    /// `components` must be those of the graph of all `links` in [`Layout::Single`]. Takes O(transactions +
    /// links + m log m), where m is the total size of the subgraphs.
    pub fn cyclic(links: &Links, components: &Components) -> Vec<Self> {
        const NONE: u32 = u32::MAX;
        let slots = (links.transactions + links.helpers) as usize;
        let (mut part_of, mut number) = (vec![NONE; slots], vec![0; slots]);
        let mut parts = Vec::with_capacity(components.cyclic.len());
        for range in &components.cyclic {
            let mut slots = components.order[range.clone()].to_vec();
            slots.sort_unstable();
            for (i, slot) in slots.iter().enumerate() {
                part_of[*slot as usize] = parts.len() as u32;
                number[*slot as usize] = i as u32;
            }
            let transactions = slots.partition_point(|slot| !links.is_helper(*slot));
            let mut part = Self { links: Links::new(transactions), slots };
            part.links.helpers = (part.slots.len() - transactions) as u32;
            parts.push(part);
        }
        for link in &links.links {
            let (from, to) = (link.from as usize, link.to as usize);
            if part_of[from] != NONE && part_of[from] == part_of[to] {
                let part = &mut parts[part_of[from] as usize];
                part.links.links.push(Link { from: number[from], to: number[to], ..*link });
            }
        }
        parts
    }

    /// Returns the transactions of the subgraph by their numbers in the whole graph, in ascending order.
    pub fn transactions(&self) -> &[u32] {
        &self.slots[..self.links.transactions as usize]
    }
}

/// The mapping from transactions to graph nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Layout {
    /// One node per transaction.
    Single,
    /// A begin and a commit node per transaction. An `rw` edge leads from the reader's begin to the writer's
    /// commit, and all other edges from a commit to a begin.
    Snapshot,
    /// Like [`Snapshot`](Self::Snapshot), except that a `ww` edge leads from commit to commit.
    Prefix,
}

impl Layout {
    fn nodes(self, links: &Links) -> usize {
        let width = if self == Self::Single { 1 } else { 2 };
        links.transactions as usize * width + links.helpers as usize
    }

    fn begin(self, links: &Links, slot: u32) -> u32 {
        match self {
            Self::Single => slot,
            _ if links.is_helper(slot) => slot + links.transactions,
            _ => 2 * slot,
        }
    }

    fn commit(self, links: &Links, slot: u32) -> u32 {
        match self {
            Self::Single => slot,
            _ if links.is_helper(slot) => slot + links.transactions,
            _ => 2 * slot + 1,
        }
    }

    fn ends(self, links: &Links, link: &Link) -> (u32, u32) {
        let from = match link.kind {
            Dependency::ReadWrite => self.begin(links, link.from),
            _ => self.commit(links, link.from),
        };
        let to = match link.kind {
            Dependency::ReadWrite => self.commit(links, link.to),
            Dependency::WriteWrite if self == Self::Prefix => self.commit(links, link.to),
            _ => self.begin(links, link.to),
        };
        (from, to)
    }
}

/// A directed graph in compressed sparse row form.
#[derive(Clone, Debug)]
pub struct Graph {
    layout: Layout,
    transactions: u32,
    starts: Vec<u32>,
    targets: Vec<u32>,
    reasons: Vec<u32>,
}

impl Graph {
    /// Sentinel link index for the edge from the begin of a transaction to its commit, which corresponds to
    /// no link.
    pub const INNER: u32 = u32::MAX;

    /// Builds the graph of the links of the given kinds, in O(nodes + links).
    pub fn new(links: &Links, layout: Layout, kinds: Dependencies) -> Self {
        let nodes = layout.nodes(links);
        let inner = if layout == Layout::Single { 0 } else { links.transactions };
        let mut starts = vec![0u32; nodes + 2];
        let wanted = || links.links.iter().enumerate().filter(|(_, link)| kinds.contains(link.kind));
        for (_, link) in wanted() {
            starts[layout.ends(links, link).0 as usize + 2] += 1;
        }
        for transaction in 0..inner {
            starts[2 * transaction as usize + 2] += 1;
        }
        for node in 2..starts.len() {
            starts[node] += starts[node - 1];
        }
        let edges = starts[nodes + 1] as usize;
        let (mut targets, mut reasons) = (vec![0; edges], vec![Self::INNER; edges]);
        let mut put = |from: u32, to: u32, reason: u32| {
            let at = &mut starts[from as usize + 1];
            targets[*at as usize] = to;
            reasons[*at as usize] = reason;
            *at += 1;
        };
        (0..inner).for_each(|transaction| put(2 * transaction, 2 * transaction + 1, Self::INNER));
        for (reason, link) in wanted() {
            let (from, to) = layout.ends(links, link);
            put(from, to, reason as u32);
        }
        starts.pop();
        Self { layout, transactions: links.transactions, starts, targets, reasons }
    }

    /// Returns the number of nodes.
    pub fn nodes(&self) -> usize {
        self.starts.len() - 1
    }

    /// Returns the outgoing edges of a node, as (target node, index of the link).
    pub fn successors(&self, node: u32) -> impl Iterator<Item = (u32, u32)> + '_ {
        let range = self.starts[node as usize] as usize..self.starts[node as usize + 1] as usize;
        self.targets[range.clone()].iter().copied().zip(self.reasons[range].iter().copied())
    }

    /// Returns the transaction whose commit is `node`, if any.
    fn commits(&self, node: u32) -> Option<u32> {
        match self.layout {
            Layout::Single => (node < self.transactions).then_some(node),
            _ => (node / 2 < self.transactions && node % 2 == 1).then_some(node / 2),
        }
    }

    /// Returns the strongly connected components in O(nodes + edges).
    ///
    /// # Errors
    /// Returns [`Exhausted`] if the budget runs out.
    pub fn components(&self, meter: &mut Meter<'_>) -> Result<Components, Exhausted> {
        let edges = |node: u32| self.starts[node as usize] as usize..self.starts[node as usize + 1] as usize;
        let successors = |node| self.targets[edges(node)].iter().copied();
        scc::try_components(self.nodes(), successors, |node| meter.spend(1 + edges(node).len() as u64))
    }

    /// Returns the transactions in a topological order of their commits. The graph must be acyclic.
    pub fn commit_order(&self, components: &Components) -> Vec<u32> {
        components.order.iter().rev().filter_map(|node| self.commits(*node)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::consistency::Budget;
    use crate::consistency::arbitrary::Rng;

    fn random(rng: &mut Rng) -> Links {
        let mut links = Links::new(1 + rng.below(8) as usize);
        let kinds =
            [Dependency::WriteRead, Dependency::WriteWrite, Dependency::ReadWrite, Dependency::Session];
        let n = u64::from(links.transactions);
        for _ in 0..rng.below(2 * n) {
            let (from, to) = (rng.below(n) as u32, rng.below(n) as u32);
            links.add(from, to, kinds[rng.below(4) as usize], 1);
        }
        links
    }

    /// Returns the reachability matrix for paths of at least one edge.
    fn reach(graph: &Graph) -> Vec<Vec<bool>> {
        let n = graph.nodes();
        let mut reach = vec![vec![false; n]; n];
        for (node, reach) in reach.iter_mut().enumerate() {
            graph.successors(node as u32).for_each(|(next, _)| reach[next as usize] = true);
        }
        for via in 0..n {
            for from in 0..n {
                for to in 0..n {
                    reach[from][to] |= reach[from][via] && reach[via][to];
                }
            }
        }
        reach
    }

    #[test]
    fn components_match_reachability_and_are_in_reverse_topological_order() {
        let budget = Budget::default();
        let mut cyclic = 0;
        for seed in 0..3_000 {
            let links = random(&mut Rng::new(seed));
            for layout in [Layout::Single, Layout::Snapshot, Layout::Prefix] {
                let graph = Graph::new(&links, layout, Dependencies::ALL);
                let found = graph.components(&mut Meter::new(&budget)).expect("the budget is unlimited");
                let reach = reach(&graph);
                assert_eq!(found.is_acyclic(), (0..graph.nodes()).all(|node| !reach[node][node]));
                cyclic += u32::from(!found.is_acyclic());
                let together = |one: usize, other: usize| {
                    found.cyclic.iter().any(|range| range.contains(&one) && range.contains(&other))
                };
                for (i, one) in found.order.iter().enumerate() {
                    for (j, other) in found.order.iter().enumerate().skip(i + 1) {
                        let (one, other) = (*one as usize, *other as usize);
                        assert_eq!(together(i, j), reach[one][other] && reach[other][one]);
                        assert!(together(i, j) || !reach[one][other], "the order is reverse topological");
                    }
                }
            }
        }
        assert!((1_000..8_000).contains(&cyclic), "{cyclic}");
    }

    #[test]
    fn layouts_forbid_the_cycles_of_their_levels() {
        use Dependency::{ReadWrite, WriteRead, WriteWrite};
        let forbidden = |kinds: &[Dependency]| {
            let mut links = Links::new(kinds.len());
            for (i, kind) in kinds.iter().enumerate() {
                links.add(i as u32, (i as u32 + 1) % links.transactions, *kind, 1);
            }
            [Layout::Prefix, Layout::Snapshot, Layout::Single].map(|layout| {
                let budget = Budget::default();
                let graph = Graph::new(&links, layout, Dependencies::ALL);
                !graph.components(&mut Meter::new(&budget)).expect("the budget is unlimited").is_acyclic()
            })
        };
        assert_eq!(forbidden(&[WriteWrite, WriteWrite]), [true, true, true]);
        assert_eq!(forbidden(&[WriteRead, ReadWrite]), [true, true, true]);
        assert_eq!(forbidden(&[WriteWrite, ReadWrite]), [false, true, true]);
        assert_eq!(forbidden(&[ReadWrite, ReadWrite]), [false, false, true]);
        assert_eq!(forbidden(&[WriteRead, ReadWrite, ReadWrite]), [false, false, true]);
        assert_eq!(forbidden(&[WriteRead, ReadWrite, WriteRead, ReadWrite]), [true, true, true]);
    }
}
