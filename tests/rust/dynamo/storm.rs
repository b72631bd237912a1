//! Crashes, returns, cuts and weather at random, members that come and go, and then the question what came of the writes.
use super::*;
use crate::shared::{calm_down, dice, each_seed, strike};
use distlab::check::consistency::judge::{Objects, judge_and_shrink};
use distlab::check::consistency::{Budget, History, Model};
use distlab::protocols::dynamo::Mutant;
use distlab::sim::{DiskModel, Distribution, Network, Rng};

/// What a storm is like.
#[derive(Clone, Copy, Debug)]
pub struct Storm {
    pub servers: u32,
    pub rounds: u32,
    pub keys: u64,
    pub sloppy: bool,
    pub hints: Hints,
    pub repair: Repair,
    pub coordinator: Coordinator,
    pub w: u32,
    /// How many of those who acknowledge a write must own the key.
    pub pw: u32,
    /// How long hints are kept: shorter than some crashes last, or for ever.
    pub window: Time,
    /// Whether keys are deleted, and how long that is remembered at least.
    pub deletes: bool,
    pub grace: Option<Time>,
    /// Whether members come and go.
    pub changes: bool,
    pub mutant: Option<Mutant>,
}

impl Default for Storm {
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

impl Storm {
    /// Lets it rage, then calm down. Afterwards all copies are alike, every answered write is there or was replaced by somebody
    /// who had seen it, nothing is back that was replaced, and all clients read the same; or the first thing that is not so.
    pub fn play(self, seed: u64) -> Result<Cluster, String> {
        let mut dice = dice(seed);
        let mut cluster = self.cluster(seed, &mut dice);
        let say = |error: Error| error.to_string();
        cluster.run(10 * MS).map_err(say)?;
        for round in 0..self.rounds {
            let victim = cluster.servers[dice.below(cluster.servers.len() as u64) as usize];
            let fault = strike(&cluster.world, victim, &mut dice);
            cluster.world.apply(&fault).map_err(say)?;
            if self.changes && round % 10 == 5 {
                self.change(&mut cluster, &mut dice);
            }
            for _ in 0..dice.below(5) {
                let client = dice.below(cluster.clients.len() as u64) as usize;
                let call = self.call(&mut dice, cluster.world.history().ops().len() as i64);
                cluster.ask(client, call);
            }
            let pause = if dice.below(4) == 0 { dice.below(600) } else { dice.below(20) };
            cluster.run(pause * MS).map_err(say)?;
        }
        calm_down(&mut cluster.world).map_err(say)?;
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
        judge(&cluster, since)?;
        Ok(cluster)
    }

    fn cluster(&self, seed: u64, dice: &mut Rng) -> Cluster {
        let sync = [Distribution::Constant(0), Distribution::Uniform { min: 0, max: 4 * MS }];
        let disk = DiskModel { sync: sync[dice.below(2) as usize].clone(), ..DiskModel::default() };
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

    fn call(&self, dice: &mut Rng, value: i64) -> Call {
        let (key, manner) = (key(dice.below(self.keys)).into(), Manner::default());
        match dice.below(8) {
            0..=2 => Call::Get { key, manner },
            3 => Call::Update { key, value: Some(value.into()), manner },
            4 if self.deletes => Call::Put { key, value: None, context: None, manner },
            // Who has read nothing replaces nothing.
            5 => Call::Put { key, value: Some(value.into()), context: Some(Arc::default()), manner },
            _ => Call::Put { key, value: Some(value.into()), context: None, manner },
        }
    }

    /// Somebody comes, or one of the first members leaves, as long as there are enough.
    fn change(&self, cluster: &mut Cluster, dice: &mut Rng) {
        let left = cluster.changes.iter().filter(|it| !it.joins).count() as u32;
        if dice.below(2) == 0 && left + 3 < self.servers {
            cluster.change(member(left + 1), false);
        } else {
            cluster.change(member(cluster.world.nodes().len() as u32), true);
        }
    }

    fn settle(&self, cluster: &mut Cluster) -> Result<(), String> {
        for _ in 0..400 {
            cluster.run(50 * MS).map_err(|error| error.to_string())?;
            if cluster.rests() {
                return Ok(());
            }
        }
        Err(format!("20 s after the storm something is under way:\n{}", cluster.describe()))
    }

    fn check_writes(&self, cluster: &Cluster) -> Result<(), String> {
        let ops = cluster.world.history().ops();
        // What is deleted may be forgotten, and with it what the deletion had replaced.
        let deleted: BTreeSet<&str> = ops
            .iter()
            .filter_map(|op| match &op.call {
                Call::Put { key, value: None, .. } if self.grace.is_some() => Some(&**key),
                _ => None,
            })
            .collect();
        // What only hints had is gone when these are kept no longer, be it a value or a deletion; what W owners had is not,
        // unless these change.
        let notes = &cluster.world.metrics().notes;
        let expired = notes.iter().any(|(note, _)| *note == "hints dropped");
        let may_lose = expired && (self.pw < self.w || self.changes);
        for op in ops.iter() {
            let (Call::Put { key, .. } | Call::Update { key, .. }) = &op.call else { continue };
            let held = cluster.held(&Place::of(key.clone()));
            once(key, &held)?;
            let Some((name, seen)) = op.reply().and_then(written).filter(|_| !may_lose) else { continue };
            let is_old = |it: &Version| seen.has(it.dot) || it.request.is_some_and(|it| seen.has(it));
            if let Some(back) = held.iter().find(|it| !it.is_named(name) && is_old(it)) {
                return Err(format!("back: {:?} of {key}, which {name:?} had replaced", back.dot));
            }
            let Some(Reply::Put { replaced, .. }) = op.reply() else { continue };
            if let Some(back) =
                held.iter().find(|it| it.value.as_ref().is_some_and(|it| replaced.contains(it)))
            {
                return Err(format!("back: {:?} of {key}, which {name:?} had replaced", back.value));
            }
            if !deleted.contains(&**key) && !held.iter().any(|it| it.is_named(name) || it.seen.has(name)) {
                return Err(format!("lost: {name:?} of {key}"));
            }
        }
        Ok(())
    }
}

/// However often a client has sent a write, it is one. No two writes are of one value.
fn once(key: &str, held: &[Arc<Version>]) -> Result<(), String> {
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

/// Whether all clients read the same in the end. What was read earlier may have been read before copies were alike.
fn judge(cluster: &Cluster, since: Time) -> Result<(), String> {
    let asked = cluster.world.history().ops().iter().filter(|op| match op.call {
        Call::Get { .. } => op.called_at >= since,
        Call::Put { .. } | Call::Update { .. } => true,
        _ => false,
    });
    let history = History::of(&asked.cloned().collect::<sim::History<Node>>()).unwrap();
    let judged =
        judge_and_shrink(&history, Model::Eventual, &mut Objects::Siblings, &Budget::default()).unwrap();
    judged.verdict.flaw.map_or(Ok(()), |flaw| Err(format!("eventual: {}", flaw.reason)))
}

/// All ways in which a cluster may be set up and must hold.
pub fn ways() -> Vec<Storm> {
    let usual = Storm::default();
    let deletes = Storm { deletes: true, window: 300 * MS, grace: Some(500 * MS), ..usual };
    vec![
        usual,
        Storm { servers: 3, keys: 2, ..usual },
        Storm { servers: 6, hints: Hints::Next, coordinator: Coordinator::Any, ..usual },
        Storm { hints: Hints::All, repair: Repair::Before, ..usual },
        Storm { sloppy: false, hints: Hints::Coordinator, coordinator: Coordinator::Member, ..usual },
        Storm { sloppy: false, hints: Hints::Off, repair: Repair::Off, w: 3, ..usual },
        Storm { pw: 2, ..deletes },
        Storm { deletes: true, coordinator: Coordinator::Fastest, ..usual },
        Storm { changes: true, ..usual },
        Storm { changes: true, servers: 5, coordinator: Coordinator::Member, ..deletes },
    ]
}

#[test]
fn no_write_is_lost_in_any_storm() {
    // Each seed in one of them.
    let ways = ways();
    each_seed(200, |seed| {
        let storm = ways[seed as usize % ways.len()];
        storm.play(seed).unwrap_or_else(|error| panic!("{storm:?}: {error}"));
    });
}

/// A storm in which nobody is ever passed over, or comes, would show nothing.
#[test]
fn storms_reach_what_they_should() {
    let mut noted = std::collections::BTreeMap::<String, u64>::new();
    for seed in 0..3 {
        for storm in ways() {
            for (note, count) in &storm.play(seed).unwrap().world.metrics().notes {
                *noted.entry(note.to_string()).or_default() += count;
            }
        }
    }
    for note in ["unreachable", "reachable", "ring", "hints dropped"] {
        assert!(noted.get(note).is_some_and(|it| *it > 2), "{note}: {noted:?}");
    }
}
