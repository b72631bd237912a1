//! Random fault runs with crashes only: message delays and disk writes stay within their bounds.
use super::*;
use crate::commitment::two_phase_commit::fault_runs::check_atomicity;
use crate::shared::{each_seed, test_rng};
use distlab_protocols::three_phase_commit::Mutant;
use distlab_sim::{DiskModel, Distribution, Network, Rng};

/// The parameters of a random fault run.
#[derive(Clone, Copy)]
pub struct FaultRun {
    pub participants: u32,
    pub rounds: u32,
    pub acks: bool,
    pub partitions: bool,
    pub mutant: Option<Mutant>,
}

impl Default for FaultRun {
    fn default() -> Self {
        Self { participants: 4, rounds: 60, acks: false, partitions: false, mutant: None }
    }
}

impl FaultRun {
    /// Injects faults and then repairs them. Returns an error unless no participant is in doubt, every client
    /// has its results, and the data matches the committed transactions.
    pub fn run_seed(self, seed: u64) -> Result<Cluster, String> {
        let mut rng = test_rng(seed);
        let mut cluster = self.cluster(seed, &mut rng);
        for _ in 0..self.rounds {
            for _ in 0..1 + rng.below(2) {
                self.inject_fault(&mut cluster, &mut rng)?;
            }
            for _ in 0..rng.below(3) {
                transfer(&mut cluster, &mut rng);
            }
            let pause = if rng.below(4) == 0 { rng.below(900) } else { rng.below(20) } * MS;
            cluster.try_run(pause)?;
        }
        cluster.apply(Fault::Heal);
        for node in (0..cluster.world.nodes().len() as u32).map(NodeId) {
            cluster.world.apply(&Fault::Recover { node }).map_err(|error| error.to_string())?;
        }
        cluster.try_run(10 * SECOND)?;
        let ledgers: Vec<_> = cluster.world.nodes().iter().map(|it| it.disk()).collect();
        check_atomicity(&ledgers, cluster.world.history())?;
        Ok(cluster)
    }

    fn cluster(&self, seed: u64, rng: &mut Rng) -> Cluster {
        let sync = [Distribution::Constant(0), Distribution::Uniform { min: 0, max: 5 * MS }];
        let disk =
            DiskModel { sync: sync[rng.below(2) as usize].clone(), fsync: true, ..DiskModel::default() };
        let no_per_million = if rng.below(3) == 0 { 100_000 } else { 0 };
        let config = Config { acks: self.acks, mutant: self.mutant, no_per_million, ..Config::default() };
        let network =
            Network { latency: Distribution::Uniform { min: MS, max: 15 * MS }, ..Network::default() };
        let world = sim::Config { seed, disk, network, ..sim::Config::default() };
        Cluster::within(world, self.participants, config)
    }

    /// Crashes a node, dropping some of its last messages, or restarts it.
    fn inject_fault(&self, cluster: &mut Cluster, rng: &mut Rng) -> Result<(), String> {
        let count = cluster.world.nodes().len() as u64;
        let victim = if rng.below(3) == 0 { TC } else { NodeId(rng.below(count) as u32) };
        if self.partitions && rng.below(4) == 0 {
            cluster.apply(Fault::Isolate { node: victim });
        } else if self.partitions && rng.below(3) == 0 {
            cluster.apply(Fault::Heal);
        } else if !cluster.world.node(victim).is_up() {
            cluster.world.apply(&Fault::Recover { node: victim }).map_err(|error| error.to_string())?;
        } else if rng.below(2) == 0 {
            let reached: Vec<_> = (0..count as u32).map(NodeId).filter(|_| rng.below(2) == 0).collect();
            cluster.crash_sending(victim, &reached);
        }
        Ok(())
    }
}

/// Starts a transfer of 2 from one account to accounts at two other participants. Each participant also
/// counts its executions.
fn transfer(cluster: &mut Cluster, rng: &mut Rng) {
    let n = cluster.participants.len() as u64;
    let stamp = cluster.world.history().ops().len();
    let from = rng.below(n);
    let account: std::sync::Arc<str> = format!("account {}", rng.below(8)).into();
    let part = |at: u64, by: i64| {
        let ops = [
            Op::Add { key: account.clone(), by, least: None },
            Op::Add { key: format!("done {stamp}").into(), by: 1, least: None },
        ];
        Part { node: cluster.participants[at as usize], ops: ops.into() }
    };
    let parts = [part(from, -2), part((from + 1) % n, 1), part((from + 2) % n, 1)].into();
    cluster.world.call(cluster.client, Call::Transact { parts }).unwrap();
}

#[test]
fn transactions_are_atomic_under_random_crashes() {
    each_seed(60, |seed| {
        for acks in [false, true] {
            FaultRun { acks, ..FaultRun::default() }.run_seed(seed).unwrap_or_else(|error| panic!("{error}"));
        }
    });
}

#[test]
fn fault_runs_cover_the_interesting_events() {
    let mut noted = std::collections::BTreeMap::<String, u64>::new();
    for seed in 0..30 {
        let cluster = FaultRun::default().run_seed(seed).unwrap();
        for (note, count) in &cluster.world.metrics().notes {
            *noted.entry(note.to_string()).or_default() += count;
        }
    }
    for note in ["vote timeout", "missing ack", "gave up", "voted no", "resolve", "poll", "commit", "abort"] {
        assert!(noted.get(note).is_some_and(|it| *it > 2), "too rare: {note}; {noted:?}");
    }
}
