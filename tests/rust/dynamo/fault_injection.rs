//! Randomized fault injection: crashes, partitions, lossy links and membership changes, followed by a check
//! of all writes.
use super::*;
use crate::shared::{each_seed, random_fault, repair_all, test_rng};
use distlab_check::consistency::checker::{Objects, check_and_shrink};
use distlab_check::consistency::{Budget, History, Model};
use distlab_protocols::dynamo::Mutant;
use distlab_sim::{DiskModel, Distribution, Network, Rng};

/// The parameters of a run with random faults.
#[derive(Clone, Copy, Debug)]
pub struct FaultRun {
    pub servers: u32,
    pub rounds: u32,
    pub keys: u64,
    pub sloppy: bool,
    pub hints: Hints,
    pub repair: Repair,
    pub coordinator: Coordinator,
    pub w: u32,
    /// PW: the number of acknowledgements of a write that must come from owners.
    pub pw: u32,
    /// The hint window. It is either shorter than some crashes, or longer than the run.
    pub window: Time,
    /// Whether clients delete keys. `grace` is the minimum lifetime of the tombstones.
    pub deletes: bool,
    pub grace: Option<Time>,
    /// Whether members join and leave.
    pub changes: bool,
    pub mutant: Option<Mutant>,
}

impl Default for FaultRun {
    fn default() -> Self {
        Self {
            servers: 4,
            rounds: 30,
            keys: 4,
            sloppy: true,
            hints: Hints::Substitute,
            repair: Repair::After,
            coordinator: Coordinator::First,
            w: 2,
            pw: 0,
            window: 600_000 * MS,
            deletes: false,
            grace: None,
            changes: false,
            mutant: None,
        }
    }
}

impl FaultRun {
    /// Runs requests under faults, then repairs the faults. Returns the first violation of these properties:
    /// replicas converge, every acknowledged write is present or was overwritten by a client that had seen
    /// it, no overwritten value returns, and all clients read the same values.
    pub fn execute(self, seed: u64) -> Result<Cluster, String> {
        let mut rng = test_rng(seed);
        let mut cluster = self.cluster(seed, &mut rng);
        let say = |error: Error| error.to_string();
        cluster.run(10 * MS).map_err(say)?;
        for round in 0..self.rounds {
            let victim = cluster.servers[rng.below(cluster.servers.len() as u64) as usize];
            let fault = random_fault(&cluster.world, victim, &mut rng);
            cluster.world.apply(&fault).map_err(say)?;
            if self.changes && round % 10 == 5 {
                self.change(&mut cluster, &mut rng);
            }
            for _ in 0..rng.below(5) {
                let client = rng.below(cluster.clients.len() as u64) as usize;
                let call = self.call(&mut rng, cluster.world.history().ops().len() as i64);
                cluster.ask(client, call);
            }
            let pause = if rng.below(4) == 0 { rng.below(600) } else { rng.below(20) };
            cluster.run(pause * MS).map_err(say)?;
        }
        repair_all(&mut cluster.world).map_err(say)?;
        cluster.spread();
        self.settle(&mut cluster)?;
        self.check_writes(&cluster)?;
        let since = cluster.world.now();
        for client in 0..cluster.clients.len() {
            for number in 0..self.keys {
                cluster.ask(client, get(&key(number)));
            }
        }
        cluster.run(100 * MS).map_err(say)?;
        check_convergence(&cluster, since)?;
        Ok(cluster)
    }

    fn cluster(&self, seed: u64, rng: &mut Rng) -> Cluster {
        let sync = [Distribution::Constant(0), Distribution::Uniform { min: 0, max: 4 * MS }];
        let disk = DiskModel { sync: sync[rng.below(2) as usize].clone(), ..DiskModel::default() };
        let latency = Distribution::Uniform { min: MS / 2, max: 3 * MS };
        let network = Network { latency, ..Network::default() };
        let usual = config(self.servers);
        let config = Config {
            quorum: Quorum { w: self.w, pw: self.pw, ..usual.quorum },
            sloppy: self.sloppy,
            hints: self.hints,
            repair: self.repair,
            coordinator: self.coordinator,
            window: self.window,
            grace: self.grace,
            mutant: self.mutant,
            ..usual
        };
        Cluster::new(sim::Config { seed, disk, network, ..sim::Config::default() }, config, 3)
    }

    fn call(&self, rng: &mut Rng, value: i64) -> Call {
        let (key, manner) = (key(rng.below(self.keys)).into(), RequestOptions::default());
        match rng.below(8) {
            0..=2 => Call::Get { key, manner },
            3 => Call::Update { key, value: Some(value.into()), manner },
            4 if self.deletes => Call::Put { key, value: None, context: None, manner },
            // A write with an empty context replaces nothing.
            5 => Call::Put { key, value: Some(value.into()), context: Some(Arc::default()), manner },
            _ => Call::Put { key, value: Some(value.into()), context: None, manner },
        }
    }

    /// Adds a member, or removes one of the initial members if enough remain.
    fn change(&self, cluster: &mut Cluster, rng: &mut Rng) {
        let left = cluster.changes.iter().filter(|it| !it.joins).count() as u32;
        if rng.below(2) == 0 && left + 3 < self.servers {
            cluster.change(member(left + 1), false);
        } else {
            cluster.change(member(cluster.world.nodes().len() as u32), true);
        }
    }

    fn settle(&self, cluster: &mut Cluster) -> Result<(), String> {
        for _ in 0..400 {
            cluster.run(50 * MS).map_err(|error| error.to_string())?;
            if cluster.has_converged() {
                return Ok(());
            }
        }
        Err(format!("20 s after the repair, work is still in progress:\n{}", cluster.describe()))
    }

    fn check_writes(&self, cluster: &Cluster) -> Result<(), String> {
        let ops = cluster.world.history().ops();
        // A tombstone may be garbage collected, together with the record of the versions that it replaced.
        let deleted: BTreeSet<&str> = ops
            .iter()
            .filter_map(|op| match &op.call {
                Call::Put { key, value: None, .. } if self.grace.is_some() => Some(&**key),
                _ => None,
            })
            .collect();
        // A write or deletion that was stored only in hints is lost when they expire. One that W owners
        // stored is not, unless the owners change.
        let notes = &cluster.world.metrics().notes;
        let expired = notes.iter().any(|(note, _)| *note == "hints dropped");
        let may_lose = expired && (self.pw < self.w || self.changes);
        for op in ops.iter() {
            let (Call::Put { key, .. } | Call::Update { key, .. }) = &op.call else { continue };
            let held = cluster.held(&RingKey::of(key.clone()));
            check_no_duplicates(key, &held)?;
            let Some((name, seen)) = op.reply().and_then(written).filter(|_| !may_lose) else { continue };
            let is_old = |it: &Version| seen.has(it.dot) || it.request.is_some_and(|it| seen.has(it));
            if let Some(back) = held.iter().find(|it| !it.is_named(name) && is_old(it)) {
                return Err(format!("resurrected: {:?} of {key}, which {name:?} had replaced", back.dot));
            }
            let Some(Reply::Put { replaced, .. }) = op.reply() else { continue };
            if let Some(back) =
                held.iter().find(|it| it.value.as_ref().is_some_and(|it| replaced.contains(it)))
            {
                return Err(format!("resurrected: {:?} of {key}, which {name:?} had replaced", back.value));
            }
            if !deleted.contains(&**key) && !held.iter().any(|it| it.is_named(name) || it.seen.has(name)) {
                return Err(format!("lost: {name:?} of {key}"));
            }
        }
        Ok(())
    }
}

/// Checks that a retried write created only one version. All writes have distinct values.
fn check_no_duplicates(key: &str, held: &[Arc<Version>]) -> Result<(), String> {
    let mut named = BTreeMap::new();
    for version in held.iter().filter(|it| it.value.is_some()) {
        let dot = *named.entry(&version.value).or_insert(version.dot);
        if dot != version.dot {
            return Err(format!("twice: {:?} of {key} is {dot:?} and {:?}", version.value, version.dot));
        }
    }
    Ok(())
}

fn key(number: u64) -> String {
    format!("k{number}")
}

/// Checks that all clients read the same values in the end. Reads before `since` may precede convergence and
/// are ignored.
fn check_convergence(cluster: &Cluster, since: Time) -> Result<(), String> {
    let asked = cluster.world.history().ops().iter().filter(|op| match op.call {
        Call::Get { .. } => op.called_at >= since,
        Call::Put { .. } | Call::Update { .. } => true,
        _ => false,
    });
    let history = History::of(&asked.cloned().collect::<sim::History<Node>>()).unwrap();
    let verdict =
        check_and_shrink(&history, Model::Eventual, &mut Objects::Siblings, &Budget::default()).unwrap();
    verdict.flaw.map_or(Ok(()), |flaw| Err(format!("eventual: {}", flaw.reason)))
}

/// Returns all configurations that must pass.
pub fn configurations() -> Vec<FaultRun> {
    let usual = FaultRun::default();
    let deletes = FaultRun { deletes: true, window: 300 * MS, grace: Some(500 * MS), ..usual };
    vec![
        usual,
        FaultRun { servers: 3, keys: 2, ..usual },
        FaultRun { servers: 6, hints: Hints::Next, coordinator: Coordinator::Any, ..usual },
        FaultRun { hints: Hints::All, repair: Repair::Before, ..usual },
        FaultRun { sloppy: false, hints: Hints::Coordinator, coordinator: Coordinator::Member, ..usual },
        FaultRun { sloppy: false, hints: Hints::Off, repair: Repair::Off, w: 3, ..usual },
        FaultRun { pw: 2, ..deletes },
        FaultRun { deletes: true, coordinator: Coordinator::Fastest, ..usual },
        FaultRun { changes: true, ..usual },
        FaultRun { changes: true, servers: 5, coordinator: Coordinator::Member, ..deletes },
    ]
}

#[test]
fn no_write_is_lost_under_faults() {
    // Each seed uses one of the configurations.
    let configurations = configurations();
    each_seed(200, |seed| {
        let scenario = configurations[seed as usize % configurations.len()];
        scenario.execute(seed).unwrap_or_else(|error| panic!("{scenario:?}: {error}"));
    });
}

/// Guards against vacuous runs: nodes must become unreachable, and members must join.
#[test]
fn fault_runs_exercise_the_recovery_paths() {
    let mut noted = std::collections::BTreeMap::<String, u64>::new();
    for seed in 0..3 {
        for scenario in configurations() {
            for (note, count) in &scenario.execute(seed).unwrap().world.metrics().notes {
                *noted.entry(note.to_string()).or_default() += count;
            }
        }
    }
    for note in ["unreachable", "reachable", "ring", "hints dropped"] {
        assert!(noted.get(note).is_some_and(|it| *it > 2), "{note}: {noted:?}");
    }
}
