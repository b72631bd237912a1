//! Crashes, returns, cuts, weather and damaged disks at random, and then the question whether anything was lost.
use super::*;
use crate::shared::{dice, each_seed};
use distlab::sim::{DiskModel, Rng, Weather};

/// What a storm is like.
#[derive(Clone, Copy, Debug)]
pub struct Storm {
    pub rounds: u32,
    pub shadows: u32,
    pub log: LogKind,
    pub ack: Ack,
    /// Whether disks take their time.
    pub slow: bool,
    /// Whether files are written at given places, too, and copied.
    pub writes: bool,
    /// Whether bytes on disks change by themselves.
    pub damage: bool,
    pub mutant: Option<Mutant>,
}

impl Default for Storm {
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

impl Storm {
    /// Lets it rage, then calm down. Afterwards every chunk has its replicas, and every record that somebody was told of is where
    /// that was; or the first thing that is not so.
    pub fn play(self, seed: u64) -> Result<Cluster, String> {
        let mut dice = dice(seed);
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
            cluster.done(0, create(path))?;
        }
        let first = cluster.world.history().ops().len();
        self.rage(&mut cluster, &mut dice)?;
        settle(&mut cluster)?;
        judge(&mut cluster, first)?;
        Ok(cluster)
    }

    fn rage(self, cluster: &mut Cluster, dice: &mut Rng) -> Result<(), String> {
        for round in 0..self.rounds {
            let fault = self.strike(cluster, dice);
            cluster.apply(&fault)?;
            for number in 0..dice.below(5) {
                let client = dice.below(cluster.clients.len() as u64) as usize;
                let call = self.wish(round * 10 + number as u32, dice);
                cluster.ask(client, call);
            }
            if self.damage && dice.below(3) == 0 {
                damage(cluster, dice);
            }
            let pause = if dice.below(4) == 0 { dice.below(2_000) } else { dice.below(60) };
            cluster.run(pause * MS)?;
        }
        Ok(())
    }

    /// Something goes wrong, or right again.
    fn strike(self, cluster: &Cluster, dice: &mut Rng) -> Fault {
        let one_in = if self.log == LogKind::Raft { 3 } else { 8 };
        let victim = match dice.below(one_in) {
            0 => cluster.masters[dice.below(cluster.masters.len() as u64) as usize], // not a client: what it was asked would be lost
            _ => cluster.servers[dice.below(cluster.servers.len() as u64) as usize],
        };
        crate::shared::strike(&cluster.world, victim, dice)
    }

    fn wish(self, number: u32, dice: &mut Rng) -> Call {
        let path = LOGS[dice.below(2) as usize];
        match dice.below(12) {
            0..=2 => read(path),
            3 | 4 if self.writes => {
                let text = format!("{number:03}").repeat(1 + dice.below(12) as usize);
                write("/file", dice.below(40), &text)
            }
            5 if self.writes => {
                names(Verb::Snapshot { path: path.into(), to: format!("/copy{number}").into() })
            }
            6 if self.writes => names(Verb::Delete { path: format!("/copy{}", dice.below(400)).into() }),
            _ => append(path, &format!("<{number:03}{}>", ".".repeat(dice.below(8) as usize))),
        }
    }
}

/// A bit on a disk flips.
fn damage(cluster: &mut Cluster, dice: &mut Rng) {
    let server = cluster.servers[dice.below(cluster.servers.len() as u64) as usize];
    let replicas = &cluster.world.node(server).disk().replicas;
    let found: Vec<_> =
        replicas.iter().filter(|(_, it)| it.size() > 0).map(|(handle, it)| (*handle, it.size())).collect();
    // Only where others have the same, and at once: what is damaged everywhere is lost.
    let version =
        |it: &NodeId, handle| cluster.world.node(*it).disk().replicas.get(&handle).map(|it| it.version);
    let count = |handle| {
        let versions: Vec<_> = cluster.servers.iter().filter_map(|it| version(it, handle)).collect();
        versions.iter().filter(|it| Some(*it) == versions.iter().max()).count()
    };
    let node = cluster.world.node(server);
    if let Some((handle, size)) = found.get(dice.below(found.len().max(1) as u64) as usize).copied()
        && (node.is_up() && !node.is_paused() && count(handle) >= 3)
        && !cluster.servers.iter().any(|it| is_damaged(cluster, *it, handle))
    {
        cluster.world.call(server, Call::Damage { handle, at: dice.below(size) }).unwrap();
    }
}

fn is_damaged(cluster: &Cluster, server: NodeId, handle: u64) -> bool {
    let replica = cluster.world.node(server).disk().replicas.get(&handle);
    replica.is_some_and(|it| !it.is_sound(0, it.size(), 16))
}

/// Every fault ends, and everything is answered and whole again.
fn settle(cluster: &mut Cluster) -> Result<(), String> {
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
        let whole = cluster.leader().is_some_and(|it| cluster.fact(it, "lacking") == Some(Value::Int(0)));
        if whole && ops.iter().all(answered) {
            return Ok(());
        }
    }
    let open: Vec<_> =
        cluster.world.history().ops().iter().filter(|op| op.answer.is_none()).map(|op| &op.call).collect();
    Err(format!("60 s after the storm: {open:?}\n{}", cluster.describe()))
}

/// What was appended is where it was said to be, and what was read was there.
fn judge(cluster: &mut Cluster, first: usize) -> Result<(), String> {
    cluster.run(6 * S)?; // clients believe no more what they knew before
    let replicas = cluster.replicas();
    if replicas.iter().any(|it| *it < 3) {
        return Err(format!("the master misses nothing, but there are {replicas:?}\n{}", cluster.describe()));
    }
    for path in LOGS {
        let found = bytes(&cluster.done(0, read(path))?);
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

/// All ways in which nothing may be lost.
pub fn ways() -> [Storm; 7] {
    let usual = Storm::default();
    [
        usual,
        Storm { slow: true, ..usual },
        Storm { writes: true, ..usual },
        Storm { shadows: 1, slow: true, ..usual },
        Storm { damage: true, ..usual },
        Storm { shadows: 2, log: LogKind::Raft, ..usual },
        Storm { shadows: 2, log: LogKind::Raft, slow: true, writes: true, ..usual },
    ]
}

#[test]
fn no_record_is_lost_in_any_storm() {
    each_seed(20, |seed| {
        let storm = ways()[seed as usize % 7];
        storm.play(seed).unwrap_or_else(|error| panic!("{storm:?}: {error}"));
    });
}

/// A storm in which nobody is ever lost or cloned would show nothing.
#[test]
fn storms_reach_what_they_should() {
    let mut noted = std::collections::BTreeMap::<String, u64>::new();
    for seed in 0..14 {
        let Ok(cluster) = ways()[seed as usize % 7].play(seed) else { continue };
        for (note, count) in &cluster.world.metrics().notes {
            *noted.entry(note.to_string()).or_default() += count;
        }
    }
    for note in ["master", "lost", "cloned", "deleted", "damaged"] {
        assert!(noted.get(note).is_some_and(|it| *it > 2), "{note}: {noted:?}");
    }
}
