//! Everything that may go wrong but clocks, at random, and then the question whether anything did.
use super::*;
use crate::shared::{dice, each_seed};
use distlab::protocols::spanner::{Msg, Mutant};
use distlab::sim::{PendingKind, Rng, Weather};

/// What a storm is like.
#[derive(Clone, Copy)]
pub struct Storm {
    pub groups: u32,
    pub replicas: u32,
    pub clients: u32,
    pub keys: u64,
    pub rounds: u32,
    /// How far clocks are off at most.
    pub epsilon: Time,
    /// How long a message takes at most.
    pub latency: Time,
    /// How many requests there are at once: fewer than this.
    pub requests: u64,
    /// Whether clocks are set to other times within their bound.
    pub jumps: bool,
    /// Whether ranges of keys go from group to group.
    pub moves: bool,
    /// Whether anything goes wrong but the order of messages.
    pub faults: bool,
    pub mutant: Option<Mutant>,
}

impl Default for Storm {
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

impl Storm {
    /// Lets it rage, then calm down. Afterwards nothing is under way anywhere, and what clients saw is strictly serializable,
    /// reads of the past aside; or the first thing that is not so.
    pub fn play(self, seed: u64) -> Result<Cluster, String> {
        let mut dice = dice(seed);
        let (mut cluster, mut ahead) = self.cluster(seed, &mut dice);
        let lists = dice.below(2) == 0;
        let mut value = 0;
        advance(&mut cluster, 20 * MS)?;
        for _ in 0..self.rounds {
            if self.faults {
                let fault = strike(&cluster, &mut dice);
                cluster.world.apply(&fault).map_err(|error| error.to_string())?;
            }
            if dice.below(6) == 0 {
                self.hand_over(&mut cluster, &mut dice);
            }
            if self.moves && dice.below(4) == 0 {
                self.move_range(&mut cluster, &mut dice);
            }
            if self.jumps && dice.below(2) == 0 {
                self.jump(&mut cluster, &mut dice, &mut ahead);
            }
            for _ in 0..dice.below(self.requests) {
                let client = dice.below(u64::from(self.clients)) as usize;
                let call = self.call(&cluster, &mut dice, lists, &mut value);
                cluster.call(client, call);
            }
            let pause = if dice.below(4) == 0 { dice.below(500) } else { dice.below(12) } * MS;
            advance(&mut cluster, pause)?;
        }
        calm_down(&mut cluster);
        self.settle(&mut cluster)?;
        let keys: Vec<String> = (0..self.keys).map(key).collect();
        cluster.ask(0, read(&keys.iter().map(|it| it.as_str()).collect::<Vec<_>>()));
        cluster.judge(Model::StrictSerializable, false)?;
        cluster.judge(Model::Serializable, true)?;
        Ok(cluster)
    }

    /// And how far each clock is ahead.
    fn cluster(&self, seed: u64, dice: &mut Rng) -> (Cluster, Vec<i64>) {
        let sync = [Distribution::Constant(0), Distribution::Uniform { min: 0, max: 2 * MS }];
        let latency = Distribution::Uniform { min: self.latency / 4, max: self.latency };
        let world = sim::Config {
            disk: DiskModel { sync: sync[dice.below(2) as usize].clone(), ..DiskModel::default() },
            network: Network { latency, ..Network::default() },
            ..calm(seed, 0, 0)
        };
        let placed = [together, apart][dice.below(2) as usize];
        let config = Config {
            lease: 150 * MS,
            heartbeat: 30 * MS,
            promise: Some(100 * MS),
            attempts: [None, Some(2)][dice.below(2) as usize],
            mutant: self.mutant,
            ranges: (0..2 * u64::from(self.moves))
                .map(|it| (key(2 * it).as_str().into(), it as u32))
                .collect(),
            ..Config::new(placed(self.groups, self.replicas))
        };
        let ahead: Vec<i64> = (0..64).map(|_| self.within(dice)).collect();
        (Cluster::new(world, config, self.epsilon, self.clients, |id| ahead[id.index()]), ahead)
    }

    /// How far a clock may be ahead.
    fn within(&self, dice: &mut Rng) -> i64 {
        dice.below(2 * self.epsilon + 1) as i64 - self.epsilon as i64
    }

    /// Somebody sets a clock, perhaps that of a node that is down.
    fn jump(&self, cluster: &mut Cluster, dice: &mut Rng, ahead: &mut [i64]) {
        let count = cluster.servers.len() + cluster.clients.len();
        let node = NodeId(dice.below(count as u64) as u32);
        let new = self.within(dice);
        let by = new - std::mem::replace(&mut ahead[node.index()], new);
        cluster.world.apply(&Fault::ClockJump { node, by }).unwrap();
    }

    fn call(&self, cluster: &Cluster, dice: &mut Rng, lists: bool, value: &mut i64) -> Call {
        let keys: Vec<String> = (0..1 + dice.below(2)).map(|_| key(dice.below(self.keys))).collect();
        let keys: Vec<&str> = keys.iter().map(|it| it.as_str()).collect();
        let ago = dice.below(100 * MS) as i64;
        let mut write = |key: &&str| {
            *value += 1;
            match lists {
                true => Op::Append { key: (*key).into(), value: (*value).into() },
                false => put(key, *value),
            }
        };
        match dice.below(6) {
            0 => read(&keys),
            1 => read_at(&keys, cluster.world.now() as i64 - ago),
            2 | 3 => {
                run(&keys.iter().map(|key| get(key)).chain(keys.iter().map(&mut write)).collect::<Vec<_>>())
            }
            4 => run(&[get(keys[0]), write(&keys[keys.len() - 1])]),
            _ => run(&keys.iter().map(&mut write).collect::<Vec<_>>()),
        }
    }

    /// A leader is asked to leave to somebody else.
    fn hand_over(&self, cluster: &mut Cluster, dice: &mut Rng) {
        let group = dice.below(u64::from(self.groups)) as u32;
        let to = cluster.config.groups[group as usize][dice.below(u64::from(self.replicas)) as usize];
        if let Some(leader) = cluster.leader(group) {
            cluster.world.call(leader, Call::HandOver { group, to }).unwrap();
        }
    }

    /// A range is to go to another group, or to be cut: whoever leads its group does so, and the others refuse.
    fn move_range(&self, cluster: &mut Cluster, dice: &mut Rng) {
        let (key, to) = (key(dice.below(self.keys)), dice.below(u64::from(self.groups)) as u32);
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
        Err(format!("40 s after the storm something is under way:\n{}", cluster.describe()))
    }
}

fn advance(cluster: &mut Cluster, time: Time) -> Result<(), String> {
    let until = cluster.world.now() + time;
    cluster.world.run_until(until).map(drop).map_err(|error| error.to_string())
}

fn key(number: u64) -> String {
    format!("k{number}")
}

/// Something goes wrong, or right again.
fn strike(cluster: &Cluster, dice: &mut Rng) -> Fault {
    let everybody: Vec<NodeId> = cluster.servers.iter().chain(&cluster.clients).copied().collect();
    let any = |dice: &mut Rng| everybody[dice.below(everybody.len() as u64) as usize];
    let leader = cluster.leader(dice.below(cluster.config.groups.len() as u64) as u32);
    let node = leader.filter(|_| dice.below(2) == 0).unwrap_or_else(|| any(dice));
    let (other, up) = (any(dice), cluster.world.node(node).is_up());
    let per_cent = |it: u64| (it as f64 / 100.0).try_into().unwrap();
    match dice.below(16) {
        0..=2 if up => Fault::crash(node),
        0..=5 if !up => Fault::Recover { node },
        3 => Fault::Pause { node },
        4 | 5 => Fault::Resume { node },
        6 | 7 => Fault::Isolate { node },
        8 | 9 if node != other => Fault::Cut { from: node, to: other, oneway: dice.below(2) == 0 },
        10 | 11 => {
            let delay = Some(Distribution::Uniform { min: 0, max: dice.below(80) * MS });
            let (loss, duplicate) = (per_cent(dice.below(40)), per_cent(dice.below(40)));
            let weather = Weather { loss, duplicate, delay, ..Weather::default() };
            Fault::Weather { from: None, to: None, weather }
        }
        12 => Fault::Weather { from: None, to: None, weather: Weather::default() },
        13 => Fault::DiskSlow { node, factor: 1.0, extra: dice.below(30) * MS },
        _ => Fault::Heal,
    }
}

/// Every fault ends.
fn calm_down(cluster: &mut Cluster) {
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
fn no_storm_shakes_the_order_of_real_time() {
    each_seed(200, |seed| {
        let usual = Storm { groups: 1 + (seed % 3) as u32, keys: 2 + seed % 5, ..Storm::default() };
        let storm = match seed % 4 {
            0 => Storm { latency: MS / 5, epsilon: 20 * MS, ..usual },
            _ => usual,
        };
        storm.play(seed).unwrap_or_else(|error| panic!("{error}"));
    });
}

/// Clients with many requests at once, and clocks that are set, forth and back, but stay within their bound.
#[test]
fn clocks_may_be_set_and_clients_busy() {
    each_seed(40, |seed| {
        let storm = Storm { requests: 12, jumps: true, keys: 3 + seed % 4, ..Storm::default() };
        storm.play(seed).unwrap_or_else(|error| panic!("{error}"));
    });
}

/// Ranges of keys go from group to group meanwhile.
#[test]
fn ranges_may_move() {
    let moved = std::cell::Cell::new(0);
    each_seed(60, |seed| {
        let groups = 2 + (seed % 2) as u32;
        let storm =
            Storm { moves: true, groups, keys: 4 + seed % 3, jumps: seed % 2 == 0, ..Storm::default() };
        let cluster = storm.play(seed).unwrap_or_else(|error| panic!("{error}"));
        let count = |it: &NodeId| {
            let groups = cluster.server(*it).map(|it| &it.groups);
            groups.into_iter().flatten().map(|(_, it)| it.tablet().moves().len()).sum::<usize>()
        };
        moved.set(moved.get() + cluster.servers.iter().map(count).sum::<usize>());
    });
    assert!(moved.get() > 0 || std::env::var("DISTLAB_SEED").is_ok());
}

/// They are no idle wind: leaders go, transactions are wounded, lost and asked about.
#[test]
fn storms_make_transactions_abort() {
    let all: Vec<Cluster> = (0..60).filter_map(|seed| Storm::default().play(seed).ok()).collect();
    let noted = |what: &str| all.iter().filter_map(|it| it.world.metrics().notes.get(what)).sum::<u64>();
    for what in ["abort: wounded", "abort: lost", "serves"] {
        assert!(noted(what) > 0, "no {what}");
    }
}

/// Who has been deposed and does not know it has no say in how a transaction ends that reads at its successor.
#[test]
fn a_leader_of_the_past_aborts_nothing() {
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

/// An older transaction wants a key that is to go, and holds up who is prepared there: nobody may wait for ever.
#[test]
fn a_range_goes_though_its_key_is_prepared_and_wanted() {
    let mut cluster = Cluster::new(calm(1, MS, 0), two_groups(3), MS, 2, |_| 0);
    let Reply::Begun { txn } = cluster.run(100.0).ask(0, Call::Begin) else { panic!("it has not begun") };
    cluster.ask(0, Call::Get { txn, key: "B".into() });
    let younger = cluster.call(1, run(&[put("A", 1), put("B", 1)]));
    let leader = cluster.run(50.0).leader(0).unwrap();
    assert_eq!(cluster.tablet(leader, 0).prepared().len(), 1);
    let moved = cluster.world.call(leader, Call::Move { group: 0, key: "A".into(), to: 1 }).unwrap();
    let older = cluster.run(50.0).call(0, Call::Get { txn, key: "A".into() });
    cluster.run(10_000.0);
    assert!(cluster.reply(moved).is_some(), "{}", cluster.describe());
    assert!(cluster.reply(older).is_some(), "it has to begin anew, since its key has gone");
    assert!(matches!(cluster.reply(younger), Some(Reply::Committed { .. })), "{:?}", cluster.reply(younger));
}
