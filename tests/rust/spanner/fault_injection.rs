//! Randomized fault injection: runs transactions under random faults, with clocks within their bounds, and
//! checks the history.
use super::*;
use crate::shared::{each_seed, test_rng};
use distlab_protocols::spanner::{Msg, Mutant};
use distlab_sim::{PendingKind, Rng, Weather};

/// The parameters of a run with random faults.
#[derive(Clone, Copy)]
pub struct FaultRun {
    pub groups: u32,
    pub replicas: u32,
    pub clients: u32,
    pub keys: u64,
    pub rounds: u32,
    /// The maximum clock error.
    pub epsilon: Time,
    /// The maximum message delay.
    pub latency: Time,
    /// The exclusive upper bound on the number of requests that are submitted at once.
    pub requests: u64,
    /// Whether clocks jump within their error bound.
    pub jumps: bool,
    /// Whether key ranges move between groups.
    pub moves: bool,
    /// Whether faults are injected. Messages are reordered in any case.
    pub faults: bool,
    pub mutant: Option<Mutant>,
}

impl Default for FaultRun {
    fn default() -> Self {
        Self {
            groups: 2,
            replicas: 3,
            clients: 3,
            keys: 4,
            rounds: 30,
            epsilon: 4 * MS,
            latency: 3 * MS / 2,
            requests: 4,
            jumps: false,
            moves: false,
            faults: true,
            mutant: None,
        }
    }
}

impl FaultRun {
    /// Runs transactions under faults, then repairs the faults. Checks that no transaction is left in
    /// progress and that the history without snapshot reads is strictly serializable, and returns the first
    /// violation otherwise.
    pub fn execute(self, seed: u64) -> Result<Cluster, String> {
        let mut rng = test_rng(seed);
        let (mut cluster, mut ahead) = self.cluster(seed, &mut rng);
        let lists = rng.below(2) == 0;
        let mut value = 0;
        advance(&mut cluster, 20 * MS)?;
        for _ in 0..self.rounds {
            if self.faults {
                let fault = random_fault(&cluster, &mut rng);
                cluster.world.apply(&fault).map_err(|error| error.to_string())?;
            }
            if rng.below(6) == 0 {
                self.hand_over(&mut cluster, &mut rng);
            }
            if self.moves && rng.below(4) == 0 {
                self.move_range(&mut cluster, &mut rng);
            }
            if self.jumps && rng.below(2) == 0 {
                self.jump(&mut cluster, &mut rng, &mut ahead);
            }
            for _ in 0..rng.below(self.requests) {
                let client = rng.below(u64::from(self.clients)) as usize;
                let call = self.call(&cluster, &mut rng, lists, &mut value);
                cluster.call(client, call);
            }
            let pause = if rng.below(4) == 0 { rng.below(500) } else { rng.below(12) } * MS;
            advance(&mut cluster, pause)?;
        }
        repair_all(&mut cluster);
        self.settle(&mut cluster)?;
        let keys: Vec<String> = (0..self.keys).map(key).collect();
        cluster.ask(0, read(&keys.iter().map(|it| it.as_str()).collect::<Vec<_>>()));
        cluster.check_history(Model::StrictSerializable, false)?;
        cluster.check_history(Model::Serializable, true)?;
        Ok(cluster)
    }

    /// Builds the cluster. Also returns the offset of each node's clock.
    fn cluster(&self, seed: u64, rng: &mut Rng) -> (Cluster, Vec<i64>) {
        let sync = [Distribution::Constant(0), Distribution::Uniform { min: 0, max: 2 * MS }];
        let latency = Distribution::Uniform { min: self.latency / 4, max: self.latency };
        let world = sim::Config {
            disk: DiskModel { sync: sync[rng.below(2) as usize].clone(), ..DiskModel::default() },
            network: Network { latency, ..Network::default() },
            ..calm(seed, 0, 0)
        };
        let placed = [together, apart][rng.below(2) as usize];
        let config = Config {
            lease: 150 * MS,
            heartbeat: 30 * MS,
            promise: Some(100 * MS),
            attempts: [None, Some(2)][rng.below(2) as usize],
            mutant: self.mutant,
            ranges: (0..2 * u64::from(self.moves))
                .map(|it| (key(2 * it).as_str().into(), it as u32))
                .collect(),
            ..Config::new(placed(self.groups, self.replicas))
        };
        let ahead: Vec<i64> = (0..64).map(|_| self.within(rng)).collect();
        (Cluster::new(world, config, self.epsilon, self.clients, |id| ahead[id.index()]), ahead)
    }

    /// Returns a random clock offset within the error bound.
    fn within(&self, rng: &mut Rng) -> i64 {
        rng.below(2 * self.epsilon + 1) as i64 - self.epsilon as i64
    }

    /// Sets the clock of a random node, which may be down.
    fn jump(&self, cluster: &mut Cluster, rng: &mut Rng, ahead: &mut [i64]) {
        let count = cluster.servers.len() + cluster.clients.len();
        let node = NodeId(rng.below(count as u64) as u32);
        let new = self.within(rng);
        let by = new - std::mem::replace(&mut ahead[node.index()], new);
        cluster.world.apply(&Fault::ClockJump { node, by }).unwrap();
    }

    fn call(&self, cluster: &Cluster, rng: &mut Rng, lists: bool, value: &mut i64) -> Call {
        let keys: Vec<String> = (0..1 + rng.below(2)).map(|_| key(rng.below(self.keys))).collect();
        let keys: Vec<&str> = keys.iter().map(|it| it.as_str()).collect();
        let ago = rng.below(100 * MS) as i64;
        let mut write = |key: &&str| {
            *value += 1;
            match lists {
                true => Op::Append { key: (*key).into(), value: (*value).into() },
                false => put(key, *value),
            }
        };
        match rng.below(6) {
            0 => read(&keys),
            1 => read_at(&keys, cluster.world.now() as i64 - ago),
            2 | 3 => {
                run(&keys.iter().map(|key| get(key)).chain(keys.iter().map(&mut write)).collect::<Vec<_>>())
            }
            4 => run(&[get(keys[0]), write(&keys[keys.len() - 1])]),
            _ => run(&keys.iter().map(&mut write).collect::<Vec<_>>()),
        }
    }

    /// Requests a leadership transfer in a random group.
    fn hand_over(&self, cluster: &mut Cluster, rng: &mut Rng) {
        let group = rng.below(u64::from(self.groups)) as u32;
        let to = cluster.config.groups[group as usize][rng.below(u64::from(self.replicas)) as usize];
        if let Some(leader) = cluster.leader(group) {
            cluster.world.call(leader, Call::HandOver { group, to }).unwrap();
        }
    }

    /// Requests a random move or split of a range from all groups. Only the leader of the owning group
    /// accepts it.
    fn move_range(&self, cluster: &mut Cluster, rng: &mut Rng) {
        let (key, to) = (key(rng.below(self.keys)), rng.below(u64::from(self.groups)) as u32);
        for group in 0..self.groups {
            if let Some(leader) = cluster.leader(group) {
                let call = Call::Move { group, key: key.as_str().into(), to };
                cluster.world.call(leader, call).unwrap();
            }
        }
    }

    fn settle(&self, cluster: &mut Cluster) -> Result<(), String> {
        for _ in 0..400 {
            advance(cluster, 100 * MS)?;
            let idle = |id: &NodeId| match cluster.world.node(*id).state() {
                Some(Node::Client(client)) => client.is_idle(),
                _ => false,
            };
            let rests = |group: u32| {
                let leader = cluster.leader(group).map(|id| &cluster.server(id).unwrap().groups[&group]);
                leader.is_some_and(|it| {
                    it.transactions().next().is_none()
                        && it.tablet().prepared().is_empty()
                        && it.tablet().leaving().next().is_none()
                })
            };
            if cluster.clients.iter().all(idle) && (0..self.groups).all(rests) {
                return Ok(());
            }
        }
        Err(format!("40 s after the repair, work is still in progress:\n{}", cluster.describe()))
    }
}

fn advance(cluster: &mut Cluster, time: Time) -> Result<(), String> {
    let until = cluster.world.now() + time;
    cluster.world.run_until(until).map(drop).map_err(|error| error.to_string())
}

fn key(number: u64) -> String {
    format!("k{number}")
}

/// Returns a random fault or repair.
fn random_fault(cluster: &Cluster, rng: &mut Rng) -> Fault {
    let nodes: Vec<NodeId> = cluster.servers.iter().chain(&cluster.clients).copied().collect();
    let any = |rng: &mut Rng| nodes[rng.below(nodes.len() as u64) as usize];
    let leader = cluster.leader(rng.below(cluster.config.groups.len() as u64) as u32);
    let node = leader.filter(|_| rng.below(2) == 0).unwrap_or_else(|| any(rng));
    let (other, up) = (any(rng), cluster.world.node(node).is_up());
    let per_cent = |it: u64| (it as f64 / 100.0).try_into().unwrap();
    match rng.below(16) {
        0..=2 if up => Fault::crash(node),
        0..=5 if !up => Fault::Recover { node },
        3 => Fault::Pause { node },
        4 | 5 => Fault::Resume { node },
        6 | 7 => Fault::Isolate { node },
        8 | 9 if node != other => Fault::Cut { from: node, to: other, oneway: rng.below(2) == 0 },
        10 | 11 => {
            let delay = Some(Distribution::Uniform { min: 0, max: rng.below(80) * MS });
            let (loss, duplicate) = (per_cent(rng.below(40)), per_cent(rng.below(40)));
            let weather = Weather { loss, duplicate, delay, ..Weather::default() };
            Fault::Weather { from: None, to: None, weather }
        }
        12 => Fault::Weather { from: None, to: None, weather: Weather::default() },
        13 => Fault::DiskSlow { node, factor: 1.0, extra: rng.below(30) * MS },
        _ => Fault::Heal,
    }
}

/// Repairs all faults.
fn repair_all(cluster: &mut Cluster) {
    let nodes: Vec<NodeId> = cluster.servers.iter().chain(&cluster.clients).copied().collect();
    let mut apply = |fault| cluster.world.apply(&fault).unwrap();
    apply(Fault::Heal);
    apply(Fault::Weather { from: None, to: None, weather: Weather::default() });
    for node in nodes {
        apply(Fault::Resume { node });
        apply(Fault::Recover { node });
        apply(Fault::DiskSlow { node, factor: 1.0, extra: 0 });
    }
}

#[test]
fn transactions_are_strictly_serializable_under_faults() {
    each_seed(200, |seed| {
        let usual = FaultRun { groups: 1 + (seed % 3) as u32, keys: 2 + seed % 5, ..FaultRun::default() };
        let scenario = match seed % 4 {
            0 => FaultRun { latency: MS / 5, epsilon: 20 * MS, ..usual },
            _ => usual,
        };
        scenario.execute(seed).unwrap_or_else(|error| panic!("{error}"));
    });
}

/// Clients have many requests in flight, and clocks jump forward and backward within their bound.
#[test]
fn strict_serializability_survives_clock_jumps_and_busy_clients() {
    each_seed(40, |seed| {
        let scenario = FaultRun { requests: 12, jumps: true, keys: 3 + seed % 4, ..FaultRun::default() };
        scenario.execute(seed).unwrap_or_else(|error| panic!("{error}"));
    });
}

/// Key ranges move between groups during the run.
#[test]
fn strict_serializability_survives_range_moves() {
    let moved = std::cell::Cell::new(0);
    each_seed(60, |seed| {
        let groups = 2 + (seed % 2) as u32;
        let scenario =
            FaultRun { moves: true, groups, keys: 4 + seed % 3, jumps: seed % 2 == 0, ..FaultRun::default() };
        let cluster = scenario.execute(seed).unwrap_or_else(|error| panic!("{error}"));
        let count = |it: &NodeId| {
            let groups = cluster.server(*it).map(|it| &it.groups);
            groups.into_iter().flatten().map(|(_, it)| it.tablet().moves().len()).sum::<usize>()
        };
        moved.set(moved.get() + cluster.servers.iter().map(count).sum::<usize>());
    });
    assert!(moved.get() > 0 || std::env::var("DISTLAB_SEED").is_ok());
}

/// Guards against vacuous runs: leaders must change, and transactions must be wounded and lose their locks.
#[test]
fn faults_cause_aborts() {
    let all: Vec<Cluster> = (0..60).filter_map(|seed| FaultRun::default().execute(seed).ok()).collect();
    let noted = |what: &str| all.iter().filter_map(|it| it.world.metrics().notes.get(what)).sum::<u64>();
    for what in ["abort: wounded", "abort: lost", "serves"] {
        assert!(noted(what) > 0, "no {what}");
    }
}

/// A deposed leader that has not noticed it must not abort a transaction whose locks its successor granted.
#[test]
fn a_deposed_leader_aborts_nothing() {
    let mut cluster = Cluster::new(calm(1, MS, 0), Config::new(apart(1, 3)), MS, 1, |_| 0);
    let old = cluster.run(100.0).leader(0).unwrap();
    for other in cluster.servers.clone().into_iter().filter(|it| *it != old) {
        cluster.world.apply(&Fault::Cut { from: old, to: other, oneway: false }).unwrap();
    }
    while cluster.leader(0) == Some(old) {
        cluster.run(10.0);
    }
    let client = cluster.clients[0];
    let op = cluster.call(0, run(&[get("x"), Op::Append { key: "x".into(), value: 1.into() }]));
    let commit = loop {
        let sent = cluster.world.pending().into_iter().find_map(|it| match it.kind {
            PendingKind::Message(_, msg @ Msg::Commit { .. }) => Some(msg.clone()),
            _ => None,
        });
        match sent {
            Some(msg) => break msg,
            None => cluster.run(0.5),
        };
    };
    cluster.world.post(client, old, commit).unwrap();
    cluster.run(200.0);
    assert!(
        matches!(cluster.reply(op), Some(Reply::Committed { attempts: 1, .. })),
        "{:?}",
        cluster.reply(op)
    );
}

/// An older transaction needs a key that is about to move, and blocks a transaction that is prepared on that
/// key. This must not deadlock.
#[test]
fn a_range_moves_although_its_key_is_prepared_and_contended() {
    let mut cluster = Cluster::new(calm(1, MS, 0), two_groups(3), MS, 2, |_| 0);
    let Reply::Begun { txn } = cluster.run(100.0).ask(0, Call::Begin) else {
        panic!("the transaction did not begin")
    };
    cluster.ask(0, Call::Get { txn, key: "B".into() });
    let younger = cluster.call(1, run(&[put("A", 1), put("B", 1)]));
    let leader = cluster.run(50.0).leader(0).unwrap();
    assert_eq!(cluster.tablet(leader, 0).prepared().len(), 1);
    let moved = cluster.world.call(leader, Call::Move { group: 0, key: "A".into(), to: 1 }).unwrap();
    let older = cluster.run(50.0).call(0, Call::Get { txn, key: "A".into() });
    cluster.run(10_000.0);
    assert!(cluster.reply(moved).is_some(), "{}", cluster.describe());
    assert!(cluster.reply(older).is_some(), "the transaction must abort, because its key has moved");
    assert!(matches!(cluster.reply(younger), Some(Reply::Committed { .. })), "{:?}", cluster.reply(younger));
}
