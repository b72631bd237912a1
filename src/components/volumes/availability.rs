//! Simulates the time until a volume becomes unavailable.
use std::cmp::Reverse;
use std::collections::BinaryHeap;

use distlab_sim::parallel::in_pool;
use distlab_sim::{Distribution, Purpose, Rng, Time};
use rayon::prelude::*;

use super::{Copying, Setup, Volumes};

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Event {
    Fail(u32),
    Back(u32),
    Copied(Copying),
}

/// Returns the time at which some volume loses its last replica, if the uptime of each server is
/// exponentially distributed with mean `mean`. Returns `None` if that does not happen by `deadline`, or if
/// `keep_going` returns `false`.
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
    keep_going: &dyn Fn() -> bool,
) -> Option<Time> {
    let uptime = Distribution::Exponential { mean };
    let mut rng = Rng::stream(seed, Purpose::Fault, 0, 0);
    let mut volumes = Volumes::new(setup, seed);
    // The sequence number orders simultaneous events.
    let (mut events, mut number) = (BinaryHeap::new(), 0_u64);
    let mut schedule = |events: &mut BinaryHeap<_>, at: Time, event| {
        number += 1;
        events.push(Reverse((at, number, event)));
    };
    for server in 0..setup.servers {
        schedule(&mut events, uptime.sample(&mut rng), Event::Fail(server));
    }
    while let Some(Reverse((now, number, event))) = events.pop() {
        if now > deadline || number % 1_024 == 0 && !keep_going() {
            return None;
        }
        match event {
            Event::Fail(server) => {
                if !volumes.lose(server) {
                    return Some(now);
                }
                schedule(&mut events, now.saturating_add(setup.reboot), Event::Back(server));
            }
            Event::Back(server) => {
                volumes.regain(server);
                let at = now.saturating_add(uptime.sample(&mut rng));
                schedule(&mut events, at, Event::Fail(server));
            }
            Event::Copied(copying) => volumes.complete(copying),
        }
        for copying in volumes.begin() {
            schedule(&mut events, now.saturating_add(setup.copy), Event::Copied(copying));
        }
    }
    None
}

/// Runs [`until_unavailable`] once for each seed, in parallel.
pub fn trials(
    setup: Setup,
    mean: Time,
    deadline: Time,
    seeds: &[u64],
    keep_going: &(dyn Fn() -> bool + Sync),
) -> Vec<Option<Time>> {
    let trial =
        |&seed| keep_going().then(|| until_unavailable(setup, mean, deadline, seed, keep_going)).flatten();
    in_pool(|| seeds.par_iter().map(trial).collect())
}
