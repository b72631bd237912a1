//! Helpers for the tests of the model of a world, here and in `tests/rust/model_checking/`.
use std::collections::{BTreeMap, VecDeque};

use distlab_sim::{Config, DiskModel, Distribution, Fingerprint, Network, Protocol, Time, World};

use super::{Checker, Model, Setup, State, WorldModel};

pub const MS: Time = 1_000_000;

/// Returns all states in breadth-first order, each with its depth. Panics if there are more than
/// `max_states`.
pub fn visit<P: Protocol, J: Checker<P>>(model: &WorldModel<P, J>, max_states: usize) -> Vec<(State, u32)>
where
    J::Error: std::fmt::Debug,
{
    let (mut seen, mut found, mut queue) = (BTreeMap::new(), Vec::new(), VecDeque::new());
    let mut reach = |state: State, depth: u32, queue: &mut VecDeque<(State, u32)>| {
        let key = (model.fingerprint(&state, 0), model.fingerprint(&state, 1));
        if seen.insert(key, ()).is_none() {
            queue.push_back((state, depth));
        }
    };
    model.initial().unwrap().into_iter().for_each(|it| reach(it, 1, &mut queue));
    let mut actions = Vec::new();
    while let Some((state, depth)) = queue.pop_front() {
        actions.clear();
        model.actions(&state, &mut actions).unwrap();
        for action in &actions {
            reach(model.next(&state, action).unwrap().unwrap(), depth + 1, &mut queue);
        }
        found.push((state, depth));
        assert!(found.len() <= max_states, "more than {max_states} states");
    }
    found
}

/// Returns the number of reachable states.
pub fn count<P: Protocol>(world: &World<P>, setup: Setup<P>) -> usize {
    visit(&WorldModel::new(world, setup, ()).unwrap(), 1_000_000).len()
}

/// A small random number generator, so that a failing walk is identified by its seed.
pub struct Rng(pub u64);

impl Rng {
    pub fn below(&mut self, n: usize) -> usize {
        self.0 = Fingerprint::of(&(self.0, 1_u8));
        ((u128::from(self.0) * n as u128) >> 64) as usize
    }
    pub fn one_of<T: Copy>(&mut self, items: &[T]) -> T {
        items[self.below(items.len())]
    }
}

pub fn config() -> Config {
    Config {
        network: Network { latency: Distribution::Constant(MS), ..Network::default() },
        ..Config::default()
    }
}

pub fn slow_disk() -> DiskModel {
    DiskModel { sync: Distribution::Constant(5 * MS), fsync: true, ..DiskModel::default() }
}
