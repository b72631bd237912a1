//! Random fault runs with all kinds of faults, followed by a check of atomicity.
use super::*;
use crate::shared::{each_seed, test_rng};
use distlab_protocols::two_phase_commit::Mutant;
use distlab_sim::{DiskModel, History, Protocol, Rng, Value, Weather};

/// The parameters of a random fault run.
#[derive(Clone, Copy)]
pub struct FaultRun {
    pub participants: u32,
    pub rounds: u32,
    pub presumed_abort: bool,
    pub acks: bool,
    pub cooperative: bool,
    pub mutant: Option<Mutant>,
}

impl Default for FaultRun {
    fn default() -> Self {
        Self {
            participants: 3,
            rounds: 40,
            presumed_abort: false,
            acks: false,
            cooperative: false,
            mutant: None,
        }
    }
}

impl FaultRun {
    /// Injects faults and then repairs them. Returns an error unless no participant is in doubt, every client
    /// has its results, and the data matches the committed transactions.
    pub fn run_seed(self, seed: u64) -> Result<Cluster, String> {
        let mut rng = test_rng(seed);
        let mut cluster = self.cluster(seed, &mut rng);
        for _ in 0..self.rounds {
            if rng.below(3) == 0 {
                repair_all(&mut cluster)?;
            } else {
                let fault = random_fault(&cluster, &mut rng);
                cluster.world.apply(&fault).map_err(|error| error.to_string())?;
            }
            for _ in 0..rng.below(3) {
                transfer(&mut cluster, &mut rng);
            }
            let pause = if rng.below(4) == 0 { rng.below(500) } else { rng.below(40) } * MS;
            let until = cluster.world.now() + pause;
            cluster.world.run_until(until).map_err(|error| error.to_string())?;
        }
        repair_all(&mut cluster)?;
        let until = cluster.world.now() + 10 * SECOND;
        cluster.world.run_until(until).map_err(|error| error.to_string())?;
        let ledgers: Vec<_> = cluster.world.nodes().iter().map(|it| it.disk()).collect();
        check_atomicity(&ledgers, cluster.world.history())?;
        Ok(cluster)
    }

    fn cluster(&self, seed: u64, rng: &mut Rng) -> Cluster {
        let sync = [Distribution::Constant(0), Distribution::Uniform { min: 0, max: 8 * MS }];
        let disk =
            DiskModel { sync: sync[rng.below(2) as usize].clone(), fsync: true, ..DiskModel::default() };
        let Self { presumed_abort, acks, cooperative, mutant, .. } = *self;
        let no_per_million = if rng.below(3) == 0 { 100_000 } else { 0 };
        let config =
            Config { presumed_abort, acks, cooperative, mutant, no_per_million, ..Config::default() };
        let network =
            Network { latency: Distribution::Uniform { min: MS, max: 20 * MS }, ..Network::default() };
        let world = sim::Config { seed, disk, network, ..sim::Config::default() };
        Cluster::within(world, self.participants, config, |_| {})
    }
}

/// Repairs all faults.
fn repair_all(cluster: &mut Cluster) -> Result<(), String> {
    cluster.apply(Fault::Heal);
    cluster.apply(Fault::Weather { from: None, to: None, weather: Weather::default() });
    for node in (0..cluster.world.nodes().len() as u32).map(NodeId) {
        cluster.world.apply(&Fault::Resume { node }).map_err(|error| error.to_string())?;
        cluster.world.apply(&Fault::Recover { node }).map_err(|error| error.to_string())?;
        cluster.apply(Fault::DiskSlow { node, factor: 1.0, extra: 0 });
    }
    Ok(())
}

/// Picks a random fault or repair.
fn random_fault(cluster: &Cluster, rng: &mut Rng) -> Fault {
    let nodes: Vec<NodeId> = (0..cluster.world.nodes().len() as u32).map(NodeId).collect();
    let victim = if rng.below(3) == 0 { TC } else { nodes[rng.below(nodes.len() as u64) as usize] };
    let other = nodes[(victim.index() + 1 + rng.below(nodes.len() as u64 - 1) as usize) % nodes.len()];
    let up = cluster.world.node(victim).is_up();
    let per_cent = |it: u64| (it as f64 / 100.0).try_into().unwrap();
    match rng.below(14) {
        0..=2 if up => Fault::crash(victim),
        0..=4 if !up => Fault::Recover { node: victim },
        3 => Fault::Pause { node: victim },
        4 | 5 => Fault::Resume { node: victim },
        6 => Fault::Isolate { node: victim },
        7 => Fault::Cut { from: victim, to: other, oneway: rng.below(2) == 0 },
        8 => {
            let (one, two): (Vec<_>, Vec<_>) = nodes.iter().partition(|_| rng.below(2) == 0);
            if one.is_empty() || two.is_empty() {
                Fault::Heal
            } else {
                Fault::Partition { groups: vec![one, two] }
            }
        }
        9 | 10 => Fault::Heal,
        11 => {
            let delay = Some(Distribution::Uniform { min: 0, max: rng.below(200) * MS });
            let (loss, duplicate) = (per_cent(rng.below(30)), per_cent(rng.below(40)));
            Fault::Weather {
                from: None,
                to: None,
                weather: Weather { loss, duplicate, delay, ..Weather::default() },
            }
        }
        12 => Fault::Weather { from: None, to: None, weather: Weather::default() },
        _ => Fault::DiskSlow { node: victim, factor: 1.0, extra: rng.below(100) * MS },
    }
}

/// Starts a transfer of 1 between accounts at two participants. Each participant also counts its executions.
fn transfer(cluster: &mut Cluster, rng: &mut Rng) {
    let n = cluster.participants.len() as u64;
    let from = rng.below(n);
    let to = (from + 1 + rng.below(n - 1)) % n;
    let stamp = cluster.world.history().ops().len() as i64;
    let account: std::sync::Arc<str> = format!("account {}", rng.below(8)).into();
    let part = |at: u64, by: i64| {
        let ops = [
            Op::Add { key: account.clone(), by, least: None },
            Op::Add { key: format!("done {stamp}").into(), by: 1, least: None },
        ];
        Part { node: cluster.participants[at as usize], ops: ops.into() }
    };
    let parts = [part(from, -1), part(to, 1)].into();
    cluster.world.call(cluster.client, Call::Transact { parts }).unwrap();
}

/// Checks that no node is in doubt, that the clients' results are correct, and that each participant has
/// applied each committed transaction exactly once.
pub fn check_atomicity(
    ledgers: &[&Ledger],
    history: &History<impl Protocol<Call = Call, Reply = Reply>>,
) -> Result<(), String> {
    let number = |ledger: &Ledger, key: &str| match ledger.values.get(key) {
        Some(Value::Int(number)) => *number,
        _ => 0,
    };
    if let Some((txn, open)) = ledgers.iter().find_map(|it| it.open.first_key_value()) {
        return Err(format!("{txn:?} is still open: {open:?}"));
    }
    let accounts = (0..8).map(|i| format!("account {i}"));
    let sum: i64 = accounts.map(|key| ledgers.iter().map(|it| number(it, &key)).sum::<i64>()).sum();
    if sum != 0 {
        return Err(format!("the sum of all accounts is {sum}"));
    }
    for (stamp, op) in history.ops().iter().enumerate() {
        let Call::Transact { parts } = &op.call;
        let key = format!("done {stamp}");
        let times: Vec<i64> = parts.iter().map(|part| number(ledgers[part.node.index()], &key)).collect();
        let all = |count| times.iter().all(|it| *it == count);
        let fits = match op.reply() {
            Some(Reply::Committed { .. }) => all(1),
            Some(_) => all(0),
            None => all(0) || all(1),
        };
        if !fits {
            return Err(format!("{:?} was applied {times:?} times", op.call));
        }
    }
    Ok(())
}

#[test]
fn transactions_are_atomic_under_random_faults() {
    each_seed(40, |seed| {
        for (presumed_abort, acks, cooperative) in
            [(false, false, false), (false, true, false), (true, false, true), (true, true, false)]
        {
            let fault_run = FaultRun { presumed_abort, acks, cooperative, ..FaultRun::default() };
            fault_run.run_seed(seed).unwrap_or_else(|error| panic!("{error}"));
        }
    });
}

/// The fault runs would test nothing if no transaction ever committed, aborted or was in doubt.
#[test]
fn fault_runs_cover_the_interesting_events() {
    let mut noted = std::collections::BTreeMap::<String, u64>::new();
    let (mut committed, mut aborted) = (0, 0);
    for seed in 0..20 {
        let cluster =
            FaultRun { presumed_abort: seed % 2 == 0, ..FaultRun::default() }.run_seed(seed).unwrap();
        for (note, count) in &cluster.world.metrics().notes {
            *noted.entry(note.to_string()).or_default() += count;
        }
        for op in cluster.world.history().ops().iter() {
            match op.reply() {
                Some(Reply::Committed { .. }) => committed += 1,
                Some(_) => aborted += 1,
                None => {}
            }
        }
    }
    assert!(committed > 100 && aborted > 100, "{committed} committed, {aborted} aborted");
    for note in ["blocked", "vote timeout", "gave up", "voted no", "no record"] {
        assert!(noted.contains_key(note), "never: {note}; {noted:?}");
    }
}
