//! Checks snapshot isolation by searching for an order of the unread writes.
//!
//! Under snapshot isolation, two transactions that write the same key must not overlap. For writes that were
//! read, the version order says which came first. For the others, the search proposes a schedule of begins
//! and commits, and branches on both orders wherever two such writers overlap in it. On a cycle it returns to
//! the latest choice that the cycle uses. This is conflict-directed backjumping (Prosser, *Hybrid Algorithms
//! for the Constraint Satisfaction Problem*, 1993).
use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap};

use super::super::cycles;
use super::super::graph::{Components, Dependencies, Dependency, Graph, Layout, Link, Part};
use super::super::{Exhausted, Meter};
use super::versions::Versions;

/// The result of the search.
#[derive(Clone, Debug)]
pub(super) enum Found {
    /// A commit order, in the local numbers of the subgraph.
    Order(Vec<u32>),
    /// No commit order exists.
    Conflict {
        /// A set of choices, possibly empty, that leads to a cycle.
        choices: Vec<Link>,
        /// The last pair of writers for which both orders failed.
        pair: Option<Link>,
    },
}

/// A chosen order of two writers.
struct Choice {
    link: Link,
    /// If the opposite order has already failed, the indices of the earlier choices that caused that failure.
    blamed: Option<BTreeSet<usize>>,
}

/// Searches for a commit order of a subgraph. Each proposed schedule takes linear time. Often the first one
/// succeeds, but their number can be exponential in the number of overlapping writers.
///
/// # Errors
/// Returns [`Exhausted`] if the budget runs out.
pub(super) fn commit_order(
    part: &Part,
    versions: &Versions,
    meter: &mut Meter<'_>,
) -> Result<Found, Exhausted> {
    let groups = groups(part, versions);
    let mut choices: Vec<Choice> = vec![];
    let mut links = part.links.clone();
    loop {
        links.links.truncate(part.links.links.len());
        links.links.extend(choices.iter().map(|it| it.link));
        let graph = Graph::new(&links, Layout::Snapshot, Dependencies::ALL);
        let components = graph.components(meter)?;
        if !components.is_acyclic() {
            let cycle = cycles::shortest(&graph, &components, meter)?;
            let chosen = |link: u32| (link as usize).checked_sub(part.links.links.len());
            let blamed = cycle.into_iter().filter(|it| *it != Graph::INNER).filter_map(chosen).collect();
            let links = choices.iter().map(|it| it.link).collect();
            if let Err(pair) = jump_back(&mut choices, blamed) {
                return Ok(Found::Conflict { choices: links, pair });
            }
        } else if groups.is_empty() {
            return Ok(Found::Order(graph.commit_order(&components)));
        } else {
            let schedule = Schedule::of(&graph, &components, &groups, links.transactions, meter)?;
            match schedule.overlap(&groups) {
                Some(link) => choices.push(Choice { link, blamed: None }),
                None => return Ok(Found::Order(schedule.commits)),
            }
        }
    }
}

/// Backjumps to the latest of the `blamed` choices that has an untried alternative, and reverses it.
///
/// # Errors
/// If there is no such choice, returns the last pair for which both orders failed.
fn jump_back(choices: &mut Vec<Choice>, mut blamed: BTreeSet<usize>) -> Result<(), Option<Link>> {
    let mut pair = None;
    while let Some(last) = blamed.pop_last() {
        choices.truncate(last + 1);
        let Some(Choice { link, blamed: before }) = choices.pop() else { break };
        match before {
            None => {
                let link = Link { from: link.to, to: link.from, ..link };
                choices.push(Choice { link, blamed: Some(blamed) });
                return Ok(());
            }
            Some(before) => {
                pair = Some(link);
                blamed.extend(before);
            }
        }
    }
    Err(pair)
}

/// Two or more transactions of a subgraph with unread writes to the same key.
struct Group {
    key: u32,
    writers: Vec<u32>,
}

fn groups(part: &Part, versions: &Versions) -> Vec<Group> {
    let mut pairs: Vec<(u32, u32)> = vec![];
    for cell in 0..versions.cells() {
        for writer in versions.unread(cell) {
            if let Ok(local) = part.transactions().binary_search(writer) {
                pairs.push((cell as u32, local as u32));
            }
        }
    }
    let groups = pairs.chunk_by(|one, other| one.0 == other.0).filter(|group| group.len() > 1);
    let group = |group: &[(u32, u32)]| Group {
        key: versions.keys[group[0].0 as usize],
        writers: group.iter().map(|(_, writer)| *writer).collect(),
    };
    groups.map(group).collect()
}

/// A total order of begins and commits.
struct Schedule {
    /// The position of each node in the order.
    times: Vec<u32>,
    commits: Vec<u32>,
}

impl Schedule {
    /// Builds a schedule greedily. Transactions begin in order of invocation as far as the graph allows, and
    /// commit as early as possible. A begin that would overlap another writer of its group is deferred while
    /// any other node is ready.
    fn of(
        graph: &Graph,
        components: &Components,
        groups: &[Group],
        transactions: u32,
        meter: &mut Meter<'_>,
    ) -> Result<Self, Exhausted> {
        let mut memberships: Vec<Vec<u32>> = vec![vec![]; transactions as usize];
        for (group, members) in groups.iter().enumerate() {
            members.writers.iter().for_each(|it| memberships[*it as usize].push(group as u32));
        }
        let mut waits_for = vec![0u32; graph.nodes()];
        for node in &components.order {
            graph.successors(*node).for_each(|(next, _)| waits_for[next as usize] += 1);
        }
        let is_begin = |node: u32| node < 2 * transactions && node.is_multiple_of(2);
        let mut begins: BinaryHeap<Reverse<u32>> = BinaryHeap::new();
        let mut others: Vec<u32> = vec![];
        for node in (0..graph.nodes() as u32).filter(|node| waits_for[*node as usize] == 0) {
            if is_begin(node) { begins.push(Reverse(node)) } else { others.push(node) }
        }
        let mut open = vec![0u32; groups.len()];
        let mut deferred: Vec<u32> = vec![];
        let mut schedule = Self { times: vec![0; graph.nodes()], commits: vec![] };
        let mut time = 0;
        loop {
            let mut next = others.pop();
            while next.is_none() {
                let Some(Reverse(node)) = begins.pop() else { break };
                let busy = memberships[node as usize / 2].iter().any(|group| open[*group as usize] > 0);
                if busy { deferred.push(node) } else { next = Some(node) }
            }
            let next = next.or_else(|| (!deferred.is_empty()).then(|| deferred.remove(0)));
            let Some(node) = next else { return Ok(schedule) };
            meter.spend(1)?;
            schedule.times[node as usize] = time;
            time += 1;
            if is_begin(node) {
                memberships[node as usize / 2].iter().for_each(|group| open[*group as usize] += 1);
            } else if node < 2 * transactions {
                schedule.commits.push(node / 2);
                let left = &memberships[node as usize / 2];
                left.iter().for_each(|group| open[*group as usize] -= 1);
                if !left.is_empty() {
                    meter.spend(deferred.len() as u64)?;
                    begins.extend(deferred.drain(..).map(Reverse));
                }
            }
            for (next, _) in graph.successors(node) {
                let left = &mut waits_for[next as usize];
                *left -= 1;
                if *left == 0 {
                    if is_begin(next) { begins.push(Reverse(next)) } else { others.push(next) }
                }
            }
        }
    }

    /// Finds two overlapping writers of a group, and returns the `ww` link that would separate them.
    fn overlap(&self, groups: &[Group]) -> Option<Link> {
        groups.iter().find_map(|group| {
            let mut writers = group.writers.clone();
            writers.sort_by_key(|it| self.times[2 * *it as usize + 1]);
            let overlap =
                |pair: &&[u32]| self.times[2 * pair[1] as usize] < self.times[2 * pair[0] as usize + 1];
            let pair = writers.windows(2).find(overlap)?;
            Some(Link { from: pair[0], to: pair[1], kind: Dependency::WriteWrite, key: group.key })
        })
    }
}
