//! Crashes, returns, cuts, weather and wrong suspicions at random, and then the question whether anything came of it.
use super::*;
use crate::shared::lists::{Seen, judge_list};
use crate::shared::{calm_down, dice, each_seed};
use distlab::protocols::replicas::Mutant;
use distlab::sim::{DiskModel, Rng};

/// What a storm is like.
#[derive(Clone, Copy, Debug)]
pub struct Storm {
    pub scheme: Scheme,
    pub servers: u32,
    pub rounds: u32,
    pub authority: Authority,
    pub readers: Readers,
    pub replicate: Replicate,
    pub acks: Acks,
    /// Whether crashes are told, or guessed from silence.
    pub told: bool,
    /// Whether servers are suspected that are up: then reads need more than trust.
    pub suspicions: bool,
    pub mutant: Option<Mutant>,
    pub service_mutant: Option<configuration::Mutant>,
}

impl Default for Storm {
    fn default() -> Self {
        Self {
            scheme: Scheme::PrimaryBackup,
            servers: 3,
            rounds: 40,
            authority: Authority::Trust,
            readers: Readers::Tail,
            replicate: Replicate::Request,
            acks: Acks::All,
            told: true,
            suspicions: false,
            mutant: None,
            service_mutant: None,
        }
    }
}

impl Storm {
    /// Lets it rage, then calm down. Afterwards all servers serve and are alike, every client has its answers, and they are
    /// those of one list that all share; or the first thing that is not so.
    pub fn play(self, seed: u64) -> Result<Cluster, String> {
        let mut dice = dice(seed);
        let mut cluster = self.cluster(seed, &mut dice);
        self.rage(&mut cluster, &mut dice)?;
        Ok(cluster)
    }

    pub fn rage(self, cluster: &mut Cluster, dice: &mut Rng) -> Result<(), String> {
        let mut value = 0;
        run(cluster, 30 * MS)?; // everybody has come up, and its disk knows
        for _ in 0..self.rounds {
            if self.suspicions && dice.below(5) == 0 {
                cluster.suspect(dice.below(self.servers.into()) as u32);
            } else {
                let fault = strike(cluster, dice);
                cluster.world.apply(&fault).map_err(|error| error.to_string())?;
            }
            for _ in 0..dice.below(5) {
                let client = dice.below(cluster.clients.len() as u64) as usize;
                let op = if dice.below(3) == 0 { get() } else { push(value) };
                value += 1;
                cluster.ask(client, op);
            }
            let pause = if dice.below(4) == 0 { dice.below(400) } else { dice.below(30) };
            run(cluster, pause * MS)?;
        }
        calm_down(&mut cluster.world).map_err(|error| error.to_string())?;
        settle(cluster)?;
        let final_list = list(cluster, cluster.servers[0]);
        let mut seen = Vec::new();
        for op in cluster.world.history().ops().iter() {
            let (Call::Execute { op: asked, .. }, Some((at, reply))) = (&op.call, &op.answer) else {
                continue;
            };
            match reply {
                Reply::Executed { answer: Answer::Value(value), .. } => {
                    seen.push(Seen::new(op.called_at, *at, asked, value));
                }
                other => return Err(format!("{asked:?} gave {other:?}")), // nobody asks twice at once
            }
        }
        judge_list(seen, &final_list)
    }

    pub fn cluster(&self, seed: u64, dice: &mut Rng) -> Cluster {
        let sync = [Distribution::Constant(0), Distribution::Uniform { min: 0, max: 4 * MS }];
        let disk =
            DiskModel { sync: sync[dice.below(2) as usize].clone(), fsync: true, ..DiskModel::default() };
        let latency = Distribution::Uniform { min: MS / 2, max: 3 * MS };
        let network = Network { latency, ..Network::default() };
        let detector = match self.told {
            true => Detector::Told { after: 10 * MS },
            false => Detector::Timeout { every: 10 * MS, timeout: 50 * MS },
        };
        let config = Config {
            authority: self.authority,
            readers: self.readers,
            replicate: self.replicate,
            acks: self.acks,
            detector,
            lease: (self.authority == Authority::Lease).then_some(40 * MS),
            mutant: self.mutant,
            retry: Span { min: 30 * MS, max: 60 * MS },
            ..config(self.scheme, self.servers)
        };
        let world = sim::Config { seed, disk, network, ..sim::Config::default() };
        Cluster::new(world, config, self.service_mutant, 3)
    }
}

fn run(cluster: &mut Cluster, time: Time) -> Result<(), String> {
    let until = cluster.world.now() + time;
    cluster.world.run_until(until).map(drop).map_err(|error| error.to_string())
}

/// Waits until everybody serves and nothing is open.
fn settle(cluster: &mut Cluster) -> Result<(), String> {
    for _ in 0..100 {
        run(cluster, 100 * MS)?;
        let mut ops = cluster.world.history().ops().iter();
        if ops.all(|op| op.answer.is_some() || matches!(op.call, Call::Service(_))) && cluster.agreed() {
            return Ok(());
        }
    }
    let open = cluster.world.history().ops().iter().filter(|op| op.answer.is_none()).count();
    Err(format!("10 s after the storm {open} questions are open\n{}", cluster.describe()))
}

/// Something goes wrong, or right again.
fn strike(cluster: &Cluster, dice: &mut Rng) -> Fault {
    let victim = match dice.below(8) {
        0 => cluster.service.unwrap(), // not a client: what it was asked would be lost with it
        1 | 2 => cluster.configuration().serving[0].node,
        _ => cluster.servers[dice.below(cluster.servers.len() as u64) as usize],
    };
    crate::shared::strike(&cluster.world, victim, dice)
}

/// All ways in which a cluster may be set up and must hold.
pub fn ways() -> Vec<Storm> {
    let usual = Storm::default();
    let chain = Storm { scheme: Scheme::Chain, servers: 4, ..usual };
    let active = Storm { scheme: Scheme::Active, ..usual };
    let confirm = |it: Storm| Storm { authority: Authority::Confirm, suspicions: true, ..it };
    let lease = |it: Storm| Storm { authority: Authority::Lease, suspicions: true, ..it };
    let silence = |it: Storm| Storm { told: false, ..it };
    let any = |it: Storm| Storm { readers: Readers::Any, ..it };
    vec![
        usual,
        chain,
        active,
        any(chain),
        confirm(usual),
        silence(confirm(usual)),
        lease(Storm { servers: 2, ..usual }),
        silence(lease(usual)),
        confirm(chain),
        silence(confirm(any(chain))),
        lease(any(chain)),
        silence(lease(chain)),
        silence(Storm { suspicions: true, ..active }),
        Storm { replicate: Replicate::State, ..usual },
        confirm(Storm { replicate: Replicate::State, ..chain }),
    ]
}

#[test]
fn no_write_is_lost_or_doubled_in_any_storm() {
    // Each seed in a third of them.
    each_seed(24, |seed| {
        for storm in ways().iter().skip(seed as usize % 3).step_by(3) {
            storm.play(seed).unwrap_or_else(|error| panic!("{storm:?}: {error}"));
        }
    });
}

/// A storm in which nobody is ever lost, joins or leads anew would show nothing.
#[test]
fn storms_reach_what_they_should() {
    let mut noted = std::collections::BTreeMap::<String, u64>::new();
    for seed in 0..4 {
        for storm in ways() {
            for (note, count) in &storm.play(seed).unwrap().world.metrics().notes {
                *noted.entry(note.to_string()).or_default() += count;
            }
        }
    }
    for note in [
        "epoch",
        "configuration",
        "joining",
        "primary",
        "steps down",
        "left out",
        "suspected",
        "told of a crash",
    ] {
        assert!(noted.get(note).is_some_and(|it| *it > 5), "{note}: {noted:?}");
    }
}
