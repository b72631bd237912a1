//! How long all volumes can be had.
use std::cmp::Reverse;
use std::collections::BinaryHeap;

use distlab_sim::{Distribution, Purpose, Rng, Time};
use rayon::prelude::*;

use super::{Copying, Setup, Volumes};

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Event {
    Fail(u32),
    Back(u32),
    Copied(Copying),
}

/// When the last copy of some volume is lost, if every server fails on average `mean` after it came up; none: not by
/// `deadline`, or `go_on` says no.
///
/// ```
/// use distlab_components::volumes::{Placement, Setup, until_unavailable};
/// let (copy, reboot) = (1, 1);
/// let setup = Setup { servers: 1, volumes: 1, replicas: 1, placement: Placement::Ring, copy, reboot };
/// let at = |seed| until_unavailable(setup, 1_000_000, u64::MAX, seed, &|| true).unwrap();
/// let mean = (0..1_000).map(at).sum::<u64>() / 1_000;
/// assert!((900_000..1_100_000).contains(&mean), "{mean}");
/// ```
pub fn until_unavailable(
    setup: Setup,
    mean: Time,
    deadline: Time,
    seed: u64,
    go_on: &dyn Fn() -> bool,
) -> Option<Time> {
    let lasts = Distribution::Exponential { mean };
    let mut dice = Rng::stream(seed, Purpose::Fault, 0, 0);
    let mut volumes = Volumes::new(setup, seed);
    // The number keeps what happens at once in order.
    let (mut events, mut number) = (BinaryHeap::new(), 0_u64);
    let mut plan = |events: &mut BinaryHeap<_>, at: Time, event| {
        number += 1;
        events.push(Reverse((at, number, event)));
    };
    for server in 0..setup.servers {
        plan(&mut events, lasts.sample(&mut dice), Event::Fail(server));
    }
    while let Some(Reverse((now, number, event))) = events.pop() {
        if now > deadline || number % 1_024 == 0 && !go_on() {
            return None;
        }
        match event {
            Event::Fail(server) => {
                if !volumes.lose(server) {
                    return Some(now);
                }
                plan(&mut events, now.saturating_add(setup.reboot), Event::Back(server));
            }
            Event::Back(server) => {
                volumes.regain(server);
                let at = now.saturating_add(lasts.sample(&mut dice));
                plan(&mut events, at, Event::Fail(server));
            }
            Event::Copied(copying) => volumes.complete(copying),
        }
        for copying in volumes.begin() {
            plan(&mut events, now.saturating_add(setup.copy), Event::Copied(copying));
        }
    }
    None
}

/// The same for many seeds, on all cores.
pub fn trials(
    setup: Setup,
    mean: Time,
    deadline: Time,
    seeds: &[u64],
    go_on: &(dyn Fn() -> bool + Sync),
) -> Vec<Option<Time>> {
    let trial = |&seed| go_on().then(|| until_unavailable(setup, mean, deadline, seed, go_on)).flatten();
    seeds.par_iter().map(trial).collect()
}
