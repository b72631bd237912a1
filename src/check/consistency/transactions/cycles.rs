//! Finds short, informative cycles in a dependency graph.
use super::graph::{Components, Dependencies, Dependency, Graph, Layout, Link, Links, Part};
use super::{Exhausted, Meter};

/// The class of cycles that an isolation level forbids.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Forbidden {
    /// Cycles without an anti-dependency (`rw`), for the levels from read committed to causal.
    WithoutOverwriting,
    /// Cycles in which each `rw` edge follows a `wr` or session edge, for prefix consistency.
    Prefix,
    /// Cycles without two adjacent `rw` edges, for snapshot isolation.
    Snapshot,
    /// All cycles, for serializability.
    All,
}

const WRITES: Dependencies = Dependencies::of(&[Dependency::WriteWrite]);
const READS: Dependencies = Dependencies::of(&[Dependency::WriteWrite, Dependency::WriteRead]);
const ANTI_DEPENDENCIES: Dependencies = Dependencies::of(&[Dependency::ReadWrite]);
const SESSION: Dependencies = Dependencies::of(&[Dependency::Session]);
const REAL_TIME: Dependencies = Dependencies::of(&[Dependency::RealTime]);

/// Maximum number of edges to visit while searching for a shorter cycle than the best one found.
const MAX_EFFORT: u64 = 1 << 20;

/// Returns the most severe forbidden cycle in a subgraph, or `None` if there is none. The cycle uses the
/// transaction numbers of the whole graph, and its helper nodes (see `graph.rs`) are contracted.
///
/// In order of severity, the classes are write cycles (G0), circular information flow (G1c), cycles with one
/// `rw` edge, and cycles with several. Cycles without real-time edges take precedence over all others, and
/// within a class those without session edges come first. Among these, a short cycle is chosen. Takes
/// O(nodes + edges) plus a bounded search.
///
/// # Errors
/// Returns [`Exhausted`] if the budget runs out.
pub fn worst(
    part: &Part,
    forbidden: Forbidden,
    meter: &mut Meter<'_>,
) -> Result<Option<Vec<Link>>, Exhausted> {
    let links = &part.links;
    let has = |kind| links.links.iter().any(|link| link.kind == kind);
    let times: &[Dependencies] =
        if has(Dependency::RealTime) { &[Dependencies::NONE, REAL_TIME] } else { &[Dependencies::NONE] };
    let orders: &[Dependencies] =
        if has(Dependency::Session) { &[Dependencies::NONE, SESSION] } else { &[Dependencies::NONE] };
    for time in times {
        for class in classes(forbidden) {
            for order in orders {
                let kinds = class.kinds().and(*time).and(*order);
                if let Some(cycle) = class.find(links, kinds, meter)? {
                    return Ok(Some(to_global(part, &cycle)));
                }
            }
        }
    }
    Ok(None)
}

#[derive(Clone, Copy)]
enum CycleClass {
    Plain(Dependencies),
    SingleAntiDependency,
    WithLayout(Layout),
}

fn classes(forbidden: Forbidden) -> &'static [CycleClass] {
    use CycleClass::*;
    match forbidden {
        Forbidden::WithoutOverwriting => &[Plain(WRITES), Plain(READS)],
        Forbidden::Prefix => &[Plain(WRITES), Plain(READS), WithLayout(Layout::Prefix)],
        Forbidden::Snapshot => {
            &[Plain(WRITES), Plain(READS), SingleAntiDependency, WithLayout(Layout::Snapshot)]
        }
        Forbidden::All => &[
            Plain(WRITES),
            Plain(READS),
            SingleAntiDependency,
            WithLayout(Layout::Snapshot),
            WithLayout(Layout::Single),
        ],
    }
}

impl CycleClass {
    fn kinds(self) -> Dependencies {
        match self {
            Self::Plain(kinds) => kinds,
            Self::SingleAntiDependency | Self::WithLayout(_) => READS.and(ANTI_DEPENDENCIES),
        }
    }

    /// Finds a cycle of this class, as indices of links.
    fn find(
        self,
        links: &Links,
        kinds: Dependencies,
        meter: &mut Meter<'_>,
    ) -> Result<Option<Vec<u32>>, Exhausted> {
        let layout = if let Self::WithLayout(layout) = self { layout } else { Layout::Single };
        let graph = Graph::new(links, layout, kinds);
        let components = graph.components(meter)?;
        if components.is_acyclic() {
            return Ok(None);
        }
        let mut bfs = Bfs::new(&graph);
        match self {
            Self::SingleAntiDependency => bfs.single_anti_dependency(links, &components, meter),
            _ => bfs.shortest(&components, meter),
        }
    }
}

/// Translates a cycle to the transaction numbers of the whole graph, and contracts its helper nodes.
fn to_global(part: &Part, cycle: &[u32]) -> Vec<Link> {
    let reasons = cycle.iter().filter(|reason| **reason != Graph::INNER);
    let mut links: Vec<Link> = reasons.map(|reason| part.links.links[*reason as usize]).collect();
    let first = links.iter().position(|link| !part.links.is_helper(link.from)).unwrap_or(0);
    links.rotate_left(first);
    let mut steps: Vec<Link> = vec![];
    for link in links {
        match steps.last_mut() {
            Some(step) if part.links.is_helper(step.to) => step.to = link.to,
            _ => steps.push(link),
        }
    }
    for step in &mut steps {
        step.from = part.slots[step.from as usize];
        step.to = part.slots[step.to as usize];
    }
    steps
}

/// Reusable state for breadth-first searches in a graph.
struct Bfs<'a> {
    graph: &'a Graph,
    /// For each node, the number of the last search that reached it.
    reached: Vec<u32>,
    search: u32,
    queue: Vec<Step>,
    effort: u64,
}

#[derive(Clone, Copy)]
struct Step {
    node: u32,
    reason: u32,
    previous: u32,
    depth: u32,
}

impl<'a> Bfs<'a> {
    fn new(graph: &'a Graph) -> Self {
        Self { graph, reached: vec![0; graph.nodes()], search: 0, queue: vec![], effort: 0 }
    }

    /// Returns the shortest cycle of the smallest cyclic component that can be found with bounded effort.
    /// Always finds some cycle if there is one.
    fn shortest(
        &mut self,
        components: &Components,
        meter: &mut Meter<'_>,
    ) -> Result<Option<Vec<u32>>, Exhausted> {
        let Some(range) = components.cyclic.iter().min_by_key(|range| range.len()) else { return Ok(None) };
        let mut nodes = components.order[range.clone()].to_vec();
        nodes.sort_unstable();
        let mut best: Option<Vec<u32>> = None;
        for node in nodes {
            let bound = best.as_ref().map_or(u32::MAX, |it| it.len() as u32);
            if let Some(cycle) = self.cycle_through(node, bound, &|_, _| true, meter)? {
                best = Some(cycle);
            }
            if self.effort > MAX_EFFORT || best.as_ref().is_some_and(|it| it.len() == 2) {
                break;
            }
        }
        Ok(best)
    }

    /// Returns a short cycle with exactly one `rw` edge, if one can be found with bounded effort.
    fn single_anti_dependency(
        &mut self,
        links: &Links,
        components: &Components,
        meter: &mut Meter<'_>,
    ) -> Result<Option<Vec<u32>>, Exhausted> {
        let is_rw = |reason: u32| links.links[reason as usize].kind == Dependency::ReadWrite;
        let mut best: Option<Vec<u32>> = None;
        let mut ranges: Vec<_> = components.cyclic.iter().collect();
        ranges.sort_by_key(|range| range.len());
        for node in ranges.into_iter().flat_map(|range| &components.order[range.clone()]) {
            if links.is_helper(*node) {
                continue;
            }
            let bound = best.as_ref().map_or(u32::MAX, |it| it.len() as u32);
            // The first edge must be `rw`, possibly through helper nodes, and no later edge may be.
            let allowed = |from: u32, reason: u32| {
                if from == *node { is_rw(reason) } else { links.is_helper(from) || !is_rw(reason) }
            };
            if let Some(cycle) = self.cycle_through(*node, bound, &allowed, meter)? {
                best = Some(cycle);
            }
            if self.effort > MAX_EFFORT || best.as_ref().is_some_and(|it| it.len() == 2) {
                break;
            }
        }
        Ok(best)
    }

    /// Returns a shortest cycle through `start` with fewer than `bound` edges, using only the edges that
    /// `allowed` accepts.
    fn cycle_through(
        &mut self,
        start: u32,
        bound: u32,
        allowed: &dyn Fn(u32, u32) -> bool,
        meter: &mut Meter<'_>,
    ) -> Result<Option<Vec<u32>>, Exhausted> {
        self.search += 1;
        self.queue.clear();
        self.queue.push(Step { node: start, reason: Graph::INNER, previous: 0, depth: 0 });
        let mut next = 0;
        while let Some(step) = self.queue.get(next).copied() {
            if step.depth + 1 >= bound {
                break;
            }
            let mut edges = 0;
            for (node, reason) in self.graph.successors(step.node) {
                edges += 1;
                if reason != Graph::INNER && !allowed(step.node, reason) {
                    continue;
                }
                let found = Step { node, reason, previous: next as u32, depth: step.depth + 1 };
                if node == start {
                    self.queue.push(found);
                    return Ok(Some(self.path()));
                }
                if self.reached[node as usize] != self.search {
                    self.reached[node as usize] = self.search;
                    self.queue.push(found);
                }
            }
            next += 1;
            self.effort += 1 + edges;
            meter.spend(1 + edges)?;
        }
        Ok(None)
    }

    /// Returns the link indices on the path from the start to the last queued step. They may include the
    /// sentinel [`Graph::INNER`].
    fn path(&self) -> Vec<u32> {
        let mut reasons = vec![];
        let mut at = self.queue.len() - 1;
        while at > 0 {
            reasons.push(self.queue[at].reason);
            at = self.queue[at].previous as usize;
        }
        reasons.reverse();
        reasons
    }
}

/// Returns a short cycle of a cyclic graph, as indices of links. They may include the sentinel
/// [`Graph::INNER`] for an edge from a transaction's begin to its commit.
///
/// # Errors
/// Returns [`Exhausted`] if the budget runs out.
pub fn shortest(
    graph: &Graph,
    components: &Components,
    meter: &mut Meter<'_>,
) -> Result<Vec<u32>, Exhausted> {
    Ok(Bfs::new(graph).shortest(components, meter)?.unwrap_or_default())
}

/// Returns a shortest path from `from` to `to` along links of the given kinds, or `None` if there is none.
///
/// # Errors
/// Returns [`Exhausted`] if the budget runs out.
pub fn path(
    part: &Part,
    kinds: Dependencies,
    from: u32,
    to: u32,
    meter: &mut Meter<'_>,
) -> Result<Option<Vec<Link>>, Exhausted> {
    let mut links = part.links.clone();
    // Add a back edge and search for a cycle through it. The rest of that cycle is the path.
    links.links.retain(|link| kinds.contains(link.kind));
    let closing = links.links.len() as u32;
    links.add(to, from, Dependency::ReadWrite, 0);
    let graph = Graph::new(&links, Layout::Single, Dependencies::ALL);
    let only = |node: u32, reason: u32| (node == to) == (reason == closing);
    let found = Bfs::new(&graph).cycle_through(to, u32::MAX, &only, meter)?;
    let part = Part { links, slots: part.slots.clone() };
    Ok(found.map(|cycle| to_global(&part, &cycle[1..])))
}
