//! Randomized fault injection: runs transactions under random faults, and checks the history afterwards.
use distlab_check::consistency::Model;
use distlab_protocols::transactions::{Control, Mutant, Op};
use distlab_sim::{self as sim, DiskModel, Distribution, Fault, NodeId, Protocol, Rng, Weather};

use super::{CONTROLS, Cluster, MS, append, get, graph, locking, put};
use crate::shared::{each_seed, test_rng};

/// The parameters of a run with random faults.
#[derive(Clone, Copy)]
pub struct FaultRun {
    pub control: Control,
    pub servers: u32,
    pub clients: u32,
    pub keys: u64,
    pub rounds: u32,
    pub mutant: Option<Mutant>,
    /// Whether faults are injected. Messages are reordered in any case.
    pub faults: bool,
}

impl FaultRun {
    pub const fn of(control: Control) -> Self {
        Self { control, servers: 2, clients: 3, keys: 4, rounds: 25, mutant: None, faults: true }
    }

    /// Runs transactions under faults, then repairs the faults. Checks that no transaction is left in
    /// progress and that the history is strictly serializable, and returns the first violation otherwise.
    pub fn execute(self, seed: u64) -> Result<Cluster, String> {
        let mut rng = test_rng(seed);
        let mut cluster = self.cluster(seed, &mut rng);
        let lists = rng.below(2) == 0;
        let mut value = 0;
        for _ in 0..self.rounds {
            if self.faults {
                let fault = random_fault(&cluster, &mut rng);
                cluster.world.apply(&fault).map_err(|error| error.to_string())?;
            }
            for _ in 0..rng.below(4) {
                let client = rng.below(u64::from(self.clients)) as usize;
                let ops = self.transaction(&mut rng, lists, &mut value);
                cluster.submit(client, ops);
            }
            let pause = if rng.below(4) == 0 { rng.below(400) } else { rng.below(20) } * MS;
            let until = cluster.world.now() + pause;
            cluster.world.run_until(until).map_err(|error| error.to_string())?;
        }
        cluster.repair_all();
        self.settle(&mut cluster)?;
        let everything = (0..self.keys).map(|it| get(&key(it))).collect();
        cluster.run_one(0, everything);
        let verdict = cluster.check_history(Model::StrictSerializable);
        match verdict.flaw {
            Some(flaw) => Err(format!("{}: {}", flaw.anomaly, flaw.reason)),
            None => Ok(cluster),
        }
    }

    fn cluster(&self, seed: u64, rng: &mut Rng) -> Cluster {
        let sync = [Distribution::Constant(0), Distribution::Uniform { min: 0, max: 4 * MS }];
        let disk =
            DiskModel { sync: sync[rng.below(2) as usize].clone(), fsync: true, ..DiskModel::default() };
        let world = sim::Config { seed, disk, ..sim::Config::default() };
        let attempts = [Some(1), Some(3)][rng.below(2) as usize];
        Cluster::with(self.servers, self.clients, self.control, world, |config| {
            (config.mutant, config.attempts) = (self.mutant, attempts);
        })
    }

    fn transaction(&self, rng: &mut Rng, lists: bool, value: &mut i64) -> Vec<Op> {
        let count = 2 + rng.below(2);
        let one = |_| {
            let key = key(rng.below(self.keys));
            if rng.below(2) == 0 {
                return get(&key);
            }
            *value += 1;
            if lists { append(&key, *value) } else { put(&key, *value) }
        };
        (0..count).map(one).collect()
    }

    fn settle(&self, cluster: &mut Cluster) -> Result<(), String> {
        for _ in 0..300 {
            let until = cluster.world.now() + 100 * MS;
            cluster.world.run_until(until).map_err(|error| error.to_string())?;
            if cluster.is_idle() {
                return Ok(());
            }
        }
        let facts = cluster.servers.iter().chain([&cluster.coordinator]).chain(&cluster.clients);
        let facts: Vec<_> =
            facts.map(|id| cluster.world.node(*id).state().map(|it| it.status(cluster.disk(*id)))).collect();
        Err(format!("30 s after the repair, work is still in progress: {facts:?}"))
    }
}

fn key(number: u64) -> String {
    format!("k{number}")
}

/// Returns a random fault or repair.
fn random_fault(cluster: &Cluster, rng: &mut Rng) -> Fault {
    let all = || cluster.servers.iter().chain([&cluster.coordinator]).chain(&cluster.clients).copied();
    let nodes: Vec<NodeId> = all().collect();
    let node = nodes[rng.below(nodes.len() as u64) as usize];
    let other = nodes[rng.below(nodes.len() as u64) as usize];
    let per_cent = |it: u64| (it as f64 / 100.0).try_into().unwrap();
    let up = cluster.world.node(node).is_up();
    match rng.below(16) {
        0..=2 if up => Fault::crash(node),
        0..=4 if !up => Fault::Recover { node },
        3 => Fault::Pause { node },
        4 | 5 => Fault::Resume { node },
        6 => Fault::Isolate { node },
        7 | 8 if node != other => Fault::Cut { from: node, to: other, oneway: rng.below(2) == 0 },
        11 => {
            let delay = Some(Distribution::Uniform { min: 0, max: rng.below(80) * MS });
            let (loss, duplicate) = (per_cent(rng.below(40)), per_cent(rng.below(40)));
            Fault::Weather {
                from: None,
                to: None,
                weather: Weather { loss, duplicate, delay, ..Weather::default() },
            }
        }
        12 => Fault::Weather { from: None, to: None, weather: Weather::default() },
        14 => Fault::DiskSlow { node, factor: 1.0, extra: rng.below(50) * MS },
        15 => Fault::DiskSlow { node, factor: 1.0, extra: 0 },
        _ => Fault::Heal,
    }
}

/// Checks that a concurrency control scheme keeps its guarantees under network faults and crashes.
fn check(control: Control, seeds: u64) {
    each_seed(seeds, |seed| {
        let scenario =
            FaultRun { servers: 1 + (seed % 3) as u32, keys: 2 + seed % 4, ..FaultRun::of(control) };
        scenario.execute(seed).unwrap_or_else(|error| panic!("{control:?}: {error}"));
    });
}

macro_rules! scenarios {
    ($($name:ident: $control:expr,)*) => {
        $(#[test] fn $name() { check($control, 200); })*
    };
}

scenarios! {
    a_batch_whose_cycles_go_whole_is_strictly_serializable: CONTROLS[0],
    validation_one_by_one_is_strictly_serializable: CONTROLS[1],
    a_batch_whose_cycles_lose_the_last_is_strictly_serializable: CONTROLS[2],
    a_batch_whose_cycles_lose_the_fewest_is_strictly_serializable: CONTROLS[3],
    validation_by_timestamps_is_strictly_serializable: CONTROLS[4],
    locking_with_detection_is_strictly_serializable: CONTROLS[5],
    locking_with_wounds_is_strictly_serializable: CONTROLS[6],
    locking_with_deaths_is_strictly_serializable: CONTROLS[7],
    locking_with_timeouts_is_strictly_serializable: CONTROLS[8],
}

/// Guards against vacuous runs: transactions must commit, and abort for many different reasons.
#[test]
fn faults_cause_aborts_for_every_reason() {
    use distlab_components::serial::Policy;
    use distlab_protocols::transactions::Deadlock;
    let cases = [
        (graph(Policy::All, 2 * MS), vec!["abort: stale", "abort: cycle"]),
        (Control::Timestamp, vec!["abort: timestamp", "abort: silent"]),
        (locking(super::DETECT), vec!["abort: deadlock", "abort: lost", "deadlock"]),
        (locking(Deadlock::WoundWait), vec!["abort: wounded", "abort: lost"]),
        (locking(Deadlock::WaitDie), vec!["abort: died", "abort: silent"]),
        (locking(super::TIMEOUT), vec!["abort: timeout", "abort: lost"]),
    ];
    for (control, labels) in cases {
        let all: Vec<Cluster> = (0..30).map(|seed| FaultRun::of(control).execute(seed).unwrap()).collect();
        for label in labels {
            assert!(all.iter().map(|it| it.noted(label)).sum::<u64>() > 0, "{control:?}: no {label}");
        }
    }
}
