//! Random fault runs with crashes, partitions, message loss and disk corruption, followed by a check that no
//! data was lost.
use super::*;
use crate::shared::{each_seed, test_rng};
use distlab_sim::{DiskModel, Rng, Weather};

/// The parameters of a random fault run.
#[derive(Clone, Copy, Debug)]
pub struct FaultRun {
    pub rounds: u32,
    pub shadows: u32,
    pub log: LogKind,
    pub ack: Ack,
    /// Whether disk syncs take time.
    pub slow: bool,
    /// Whether the workload includes writes at an offset, snapshots and deletions.
    pub writes: bool,
    /// Whether disks suffer silent corruption.
    pub damage: bool,
    pub mutant: Option<Mutant>,
}

impl Default for FaultRun {
    fn default() -> Self {
        Self {
            rounds: 40,
            shadows: 0,
            log: LogKind::Shipped,
            ack: Ack::All,
            slow: false,
            writes: false,
            damage: false,
            mutant: None,
        }
    }
}

const LOGS: [&str; 2] = ["/a", "/b"];

impl FaultRun {
    /// Injects faults, repairs them, and checks that every chunk is fully replicated and every acknowledged
    /// record is at its offset. The error describes the first violation.
    pub fn play(self, seed: u64) -> Result<Cluster, String> {
        let mut rng = test_rng(seed);
        let sync =
            if self.slow { Distribution::Uniform { min: 0, max: 4 * MS } } else { Distribution::Constant(0) };
        let disk = DiskModel { sync, ..DiskModel::default() };
        let latency = Distribution::Uniform { min: MS / 2, max: 3 * MS };
        let network = Network { latency, ..Network::default() };
        let config = Config { ack: self.ack, mutant: self.mutant, log: self.log, ..config(self.shadows) };
        let mut cluster =
            Cluster::new(sim::Config { seed, disk, network, ..sim::Config::default() }, config, 5, 3);
        cluster.run(10 * MS)?;
        for path in LOGS.iter().chain(&["/file"]) {
            cluster.execute(0, create(path))?;
        }
        let first = cluster.world.history().ops().len();
        self.inject_faults(&mut cluster, &mut rng)?;
        repair(&mut cluster)?;
        check_data(&mut cluster, first)?;
        Ok(cluster)
    }

    fn inject_faults(self, cluster: &mut Cluster, rng: &mut Rng) -> Result<(), String> {
        for round in 0..self.rounds {
            let fault = self.random_fault(cluster, rng);
            cluster.apply(&fault)?;
            for number in 0..rng.below(5) {
                let client = rng.below(cluster.clients.len() as u64) as usize;
                let call = self.random_call(round * 10 + number as u32, rng);
                cluster.invoke(client, call);
            }
            if self.damage && rng.below(3) == 0 {
                damage(cluster, rng);
            }
            let pause = if rng.below(4) == 0 { rng.below(2_000) } else { rng.below(60) };
            cluster.run(pause * MS)?;
        }
        Ok(())
    }

    /// Chooses a random fault or repair.
    fn random_fault(self, cluster: &Cluster, rng: &mut Rng) -> Fault {
        let one_in = if self.log == LogKind::Raft { 3 } else { 8 };
        let victim = match rng.below(one_in) {
            0 => cluster.masters[rng.below(cluster.masters.len() as u64) as usize], // never a client, which would lose its operations
            _ => cluster.servers[rng.below(cluster.servers.len() as u64) as usize],
        };
        crate::shared::random_fault(&cluster.world, victim, rng)
    }

    fn random_call(self, number: u32, rng: &mut Rng) -> Call {
        let path = LOGS[rng.below(2) as usize];
        match rng.below(12) {
            0..=2 => read(path),
            3 | 4 if self.writes => {
                let text = format!("{number:03}").repeat(1 + rng.below(12) as usize);
                write("/file", rng.below(40), &text)
            }
            5 if self.writes => {
                names(Verb::Snapshot { path: path.into(), to: format!("/copy{number}").into() })
            }
            6 if self.writes => names(Verb::Delete { path: format!("/copy{}", rng.below(400)).into() }),
            _ => append(path, &format!("<{number:03}{}>", ".".repeat(rng.below(8) as usize))),
        }
    }
}

/// Flips a bit in a random replica.
fn damage(cluster: &mut Cluster, rng: &mut Rng) {
    let server = cluster.servers[rng.below(cluster.servers.len() as u64) as usize];
    let replicas = &cluster.world.node(server).disk().replicas;
    let found: Vec<_> =
        replicas.iter().filter(|(_, it)| it.size() > 0).map(|(handle, it)| (*handle, it.size())).collect();
    // Corrupt only chunks that have three current, intact replicas. Otherwise the data could be lost
    // legitimately.
    let version =
        |it: &NodeId, handle| cluster.world.node(*it).disk().replicas.get(&handle).map(|it| it.version);
    let count = |handle| {
        let versions: Vec<_> = cluster.servers.iter().filter_map(|it| version(it, handle)).collect();
        versions.iter().filter(|it| Some(*it) == versions.iter().max()).count()
    };
    let node = cluster.world.node(server);
    if let Some((handle, size)) = found.get(rng.below(found.len().max(1) as u64) as usize).copied()
        && (node.is_up() && !node.is_paused() && count(handle) >= 3)
        && !cluster.servers.iter().any(|it| is_damaged(cluster, *it, handle))
    {
        cluster.world.call(server, Call::Damage { handle, at: rng.below(size) }).unwrap();
    }
}

fn is_damaged(cluster: &Cluster, server: NodeId, handle: u64) -> bool {
    let replica = cluster.world.node(server).disk().replicas.get(&handle);
    replica.is_some_and(|it| !it.is_sound(0, it.size(), 16))
}

/// Repairs all faults, and runs until all operations have completed and no chunk is under-replicated.
fn repair(cluster: &mut Cluster) -> Result<(), String> {
    let mut faults = vec![Fault::Heal, Fault::Weather { from: None, to: None, weather: Weather::default() }];
    for node in (0..cluster.world.nodes().len() as u32).map(NodeId) {
        faults.extend([Fault::Resume { node }, Fault::Recover { node }]);
        faults.push(Fault::DiskSlow { node, factor: 1.0, extra: 0 });
    }
    faults.iter().try_for_each(|it| cluster.apply(it))?;
    for _ in 0..600 {
        cluster.run(100 * MS)?;
        let ops = cluster.world.history().ops();
        let answered = |op: &sim::Op<Node>| op.answer.is_some() || matches!(op.call, Call::Damage { .. });
        let whole =
            cluster.leader().is_some_and(|it| cluster.status_of(it, "lacking") == Some(Value::Int(0)));
        if whole && ops.iter().all(answered) {
            return Ok(());
        }
    }
    let open: Vec<_> =
        cluster.world.history().ops().iter().filter(|op| op.answer.is_none()).map(|op| &op.call).collect();
    Err(format!("still pending 60 s after the repair: {open:?}\n{}", cluster.describe()))
}

/// Checks that all chunks are fully replicated, and that each acknowledged record is at its offset.
fn check_data(cluster: &mut Cluster, first: usize) -> Result<(), String> {
    cluster.run(6 * S)?; // let the clients' location caches expire
    let replicas = cluster.replicas();
    if replicas.iter().any(|it| *it < 3) {
        return Err(format!(
            "the master reports full replication, but the counts are {replicas:?}\n{}",
            cluster.describe()
        ));
    }
    for path in LOGS {
        let found = bytes(&cluster.execute(0, read(path))?);
        for op in cluster.world.history().ops().iter_from(first) {
            let (Call::Append { path: of, data, .. }, Some((_, Reply::Offset(at)))) = (&op.call, &op.answer)
            else {
                continue;
            };
            if &**of == path && found.slice(*at..at + data.len()) != *data {
                return Err(format!("{data:?} is not at {at} of {path}: {found:?}"));
            }
        }
    }
    Ok(())
}

/// Returns the variants of the fault run, none of which may lose data.
pub fn variants() -> [FaultRun; 7] {
    let usual = FaultRun::default();
    [
        usual,
        FaultRun { slow: true, ..usual },
        FaultRun { writes: true, ..usual },
        FaultRun { shadows: 1, slow: true, ..usual },
        FaultRun { damage: true, ..usual },
        FaultRun { shadows: 2, log: LogKind::Raft, ..usual },
        FaultRun { shadows: 2, log: LogKind::Raft, slow: true, writes: true, ..usual },
    ]
}

#[test]
fn no_record_is_lost_under_random_faults() {
    each_seed(20, |seed| {
        let fault_run = variants()[seed as usize % 7];
        fault_run.play(seed).unwrap_or_else(|error| panic!("{fault_run:?}: {error}"));
    });
}

/// Checks that the fault runs exercise failures, cloning, deletion and corruption.
#[test]
fn fault_runs_cover_the_recovery_paths() {
    let mut noted = std::collections::BTreeMap::<String, u64>::new();
    for seed in 0..14 {
        let Ok(cluster) = variants()[seed as usize % 7].play(seed) else { continue };
        for (note, count) in &cluster.world.metrics().notes {
            *noted.entry(note.to_string()).or_default() += count;
        }
    }
    for note in ["master", "lost", "cloned", "deleted", "damaged"] {
        assert!(noted.get(note).is_some_and(|it| *it > 2), "{note}: {noted:?}");
    }
}
