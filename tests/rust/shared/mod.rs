//! Helpers shared by the tests of several protocols. Not every test binary uses all of them.
#![allow(dead_code)]
pub mod golden;
pub mod lists;
pub mod script_runner;

use distlab_sim::{Distribution, Error, Fault, NodeId, Protocol, Purpose, Rng, Time, Weather, World};

/// Runs `test` for `default` seeds. `DISTLAB_SEED_FACTOR` multiplies their number, `DISTLAB_SEEDS` replaces it, and
/// `DISTLAB_SEED` selects a single one. A failing seed is printed.
pub fn each_seed(default: u64, test: impl Fn(u64)) {
    some_seeds(default..=u64::MAX, test);
}

/// Like [`each_seed`], for slow tests: runs `count.start()` seeds by default, and at most `count.end()`
/// whatever those settings say.
pub fn some_seeds(count: std::ops::RangeInclusive<u64>, test: impl Fn(u64)) {
    struct Running(u64);
    impl Drop for Running {
        fn drop(&mut self) {
            if std::thread::panicking() {
                eprintln!("failed with seed {0}; to replay it: DISTLAB_SEED={0} cargo test", self.0);
            }
        }
    }
    let number = |name: &str| std::env::var(name).ok().and_then(|it| it.parse::<u64>().ok());
    let scaled = count.start().saturating_mul(number("DISTLAB_SEED_FACTOR").unwrap_or(1));
    let seeds = match number("DISTLAB_SEED") {
        Some(seed) => seed..seed + 1,
        None => 0..number("DISTLAB_SEEDS").unwrap_or(scaled).min(*count.end()),
    };
    for seed in seeds {
        let running = Running(seed);
        test(seed);
        drop(running);
    }
}

/// Returns a random number generator for the test's own decisions, independent of the simulation's.
pub fn test_rng(seed: u64) -> Rng {
    Rng::stream(seed, Purpose::Nemesis, u32::MAX, 0)
}

/// Returns a random fault or repair, most of which affect `victim` or its links.
pub fn random_fault<P: Protocol>(world: &World<P>, victim: NodeId, rng: &mut Rng) -> Fault {
    const MS: Time = 1_000_000;
    let nodes = world.nodes().len() as u64;
    let other = NodeId((victim.0 + 1 + rng.below(nodes - 1) as u32) % nodes as u32);
    let up = world.node(victim).is_up();
    let per_cent = |it: u64| (it as f64 / 100.0).try_into().unwrap();
    match rng.below(14) {
        0..=3 if up => {
            let lose_unsynced = rng.below(8) > 0;
            Fault::Crash { node: victim, lose_unsynced, torn: false, corrupt: false }
        }
        0..=5 if !up => Fault::Recover { node: victim },
        4 => Fault::Pause { node: victim },
        5 | 6 => Fault::Resume { node: victim },
        7 => Fault::Cut { from: victim, to: other, oneway: rng.below(2) == 0 },
        8 => Fault::Isolate { node: victim },
        9 | 10 => Fault::Heal,
        11 => {
            let delay = Some(Distribution::Uniform { min: 0, max: rng.below(40) * MS });
            let (loss, duplicate) = (per_cent(rng.below(30)), per_cent(rng.below(40)));
            let weather = Weather { loss, duplicate, delay, ..Weather::default() };
            Fault::Weather { from: None, to: None, weather }
        }
        12 => Fault::Weather { from: None, to: None, weather: Weather::default() },
        _ => Fault::DiskSlow { node: victim, factor: 1.0, extra: rng.below(30) * MS },
    }
}

/// Repairs every fault that [`random_fault`] can return.
pub fn repair_all<P: Protocol>(world: &mut World<P>) -> Result<(), Error> {
    let mut faults = vec![Fault::Heal, Fault::Weather { from: None, to: None, weather: Weather::default() }];
    for node in (0..world.nodes().len() as u32).map(NodeId) {
        faults.extend([Fault::Resume { node }, Fault::Recover { node }]);
        faults.push(Fault::DiskSlow { node, factor: 1.0, extra: 0 });
    }
    faults.iter().try_for_each(|it| world.apply(it))
}
