//! A slow, simple model checker that serves as the reference in tests of the specifications.
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;

use crate::explore::{Claim, Model};

/// The state counts and the violations that a search found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Explored {
    pub distinct: u64,
    pub generated: u64,
    /// Number of actions that were listed as enabled but had no successor.
    pub refused: u64,
    pub depth: u32,
    /// Number of states whose fingerprint (with hash seed 0) collides with that of an earlier state.
    pub collisions: u64,
    pub found: Found,
}

/// The names of the violated properties, and whether there is a deadlock.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Found {
    pub deadlock: bool,
    /// The `always` properties that some state violates.
    pub violated: Vec<String>,
    /// The `sometimes` properties that no state satisfies.
    pub unseen: Vec<String>,
    /// The `eventually` properties that some fair behavior never satisfies.
    pub avoided: Vec<String>,
}

/// The states in the order of discovery, and for each its successors with their fairness classes.
struct Graph<S> {
    states: Vec<S>,
    initial: usize,
    edges: Vec<Vec<(usize, Option<u64>)>>,
}

pub fn explore<M>(model: &M) -> Explored
where
    M: Model<Error = Infallible>,
    M::State: Ord,
{
    let (mut generated, mut refused) = (0, 0);
    let mut depth = 0;
    let mut deadlock = false;
    let mut numbers = distlab_sim::SortedMap::new();
    let mut graph = Graph { states: vec![], initial: 0, edges: vec![] };
    let mut level: Vec<M::State> = vec![];
    for state in model.initial().unwrap_or_else(|it| match it {}) {
        generated += 1;
        if !numbers.contains_key(&state) {
            numbers.insert(state.clone(), numbers.len());
            level.push(state);
        }
    }
    graph.initial = level.len();
    while !level.is_empty() {
        depth += 1;
        let mut next_level = vec![];
        for state in level {
            let mut actions = vec![];
            let Ok(()) = model.actions(&state, &mut actions);
            let mut edges = vec![];
            for action in &actions {
                let Ok(next) = model.next(&state, action);
                let Some(next) = next else {
                    refused += 1;
                    continue;
                };
                generated += 1;
                let fresh = numbers.len();
                let number = *numbers.entry(next.clone()).or_insert(fresh);
                edges.push((number, model.fairness(&state, action)));
                if number == fresh {
                    next_level.push(next);
                }
            }
            deadlock |= edges.is_empty();
            graph.states.push(state);
            graph.edges.push(edges);
        }
        level = next_level;
    }
    let fingerprints: BTreeSet<u64> = graph.states.iter().map(|it| model.fingerprint(it, 0)).collect();
    let distinct = graph.states.len() as u64;
    let collisions = distinct - fingerprints.len() as u64;
    Explored {
        distinct,
        generated,
        refused,
        depth,
        collisions,
        found: check_properties(model, &graph, deadlock),
    }
}

fn check_properties<M: Model<Error = Infallible>>(
    model: &M,
    graph: &Graph<M::State>,
    deadlock: bool,
) -> Found {
    let mut found = Found { deadlock, ..Found::default() };
    for (index, property) in model.properties().iter().enumerate() {
        let holds: Vec<bool> = graph
            .states
            .iter()
            .map(|it| {
                let Ok(holds) = model.holds(index, it);
                holds
            })
            .collect();
        let (fails, list) = match property.claim {
            Claim::Always => (holds.contains(&false), &mut found.violated),
            Claim::Sometimes => (!holds.contains(&true), &mut found.unseen),
            Claim::Eventually => (can_avoid(graph, &holds), &mut found.avoided),
        };
        if fails {
            list.push(property.name.clone());
        }
    }
    found
}

/// Returns `true` if some fair behavior never reaches a state in which the property holds. A behavior can
/// cycle forever through all edges of a strongly connected component. That is fair if each class has an edge
/// in the component or is disabled in one of its states. Self-loops are ignored.
fn can_avoid<S>(graph: &Graph<S>, holds: &[bool]) -> bool {
    let from = |start: usize| reached(graph, holds, [start]);
    let all = reached(graph, holds, 0..graph.initial);
    let reach: BTreeMap<usize, BTreeSet<usize>> = all.iter().map(|it| (*it, from(*it))).collect();
    reach.iter().any(|(state, there)| {
        let around: BTreeSet<usize> =
            there.iter().copied().filter(|other| reach[other].contains(state)).collect();
        let classes = |state: usize| {
            let real = graph.edges[state].iter().filter(move |(to, _)| *to != state);
            real.filter_map(|(to, class)| class.map(|class| (class, *to)))
        };
        classes(*state).all(|(class, _)| {
            let taken = |at: usize| classes(at).any(|(it, to)| it == class && around.contains(&to));
            let possible = |at: usize| classes(at).any(|(it, _)| it == class);
            around.iter().any(|at| taken(*at) || !possible(*at))
        })
    })
}

/// Returns the states that are reachable from `start` without passing through a state in which the property
/// holds.
fn reached<S>(graph: &Graph<S>, holds: &[bool], start: impl IntoIterator<Item = usize>) -> BTreeSet<usize> {
    let mut stack: Vec<usize> = start.into_iter().filter(|it| !holds[*it]).collect();
    let mut seen: BTreeSet<usize> = stack.iter().copied().collect();
    while let Some(state) = stack.pop() {
        for (to, _) in &graph.edges[state] {
            if !holds[*to] && seen.insert(*to) {
                stack.push(*to);
            }
        }
    }
    seen
}
