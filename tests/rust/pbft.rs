//! PBFT: storms that replicas must survive, and that end with the question whether they serve again.

use std::sync::Arc;

use distlab::components::store::{Answer, MachineKind, Op};
use distlab::protocols::pbft::{Call, Client, Config, Node, Replica, Reply};
use distlab::sim::{
    self, Distribution, Fault, Invariants, Network, NodeId, Probability, Rng, Span, Time, Value, World,
};

use crate::shared::lists::{Seen, judge_list};
use crate::shared::{calm_down, dice, each_seed};

const MS: Time = 1_000_000;
const REPLICAS: u32 = 4;
const CLIENTS: u32 = 3;

/// After how many requests replicas compare their states: a storm has several times as many.
const CHECKPOINT: u64 = 5;

/// What replicas say to each other, by the names of the kinds.
const KINDS: [&str; 8] =
    ["pre_prepare", "prepare", "commit", "checkpoint", "view_change", "new_view", "fetch", "missed"];

struct Cluster {
    world: World<Node>,
    clients: Vec<NodeId>,
    asked: i64,
}

impl Cluster {
    fn new(seed: u64, latency: Distribution) -> Self {
        let network = Network { latency, ..Network::default() };
        let mut world = World::new(sim::Config { seed, network, ..sim::Config::default() });
        let config = Arc::new(Config {
            replicas: (0..REPLICAS).map(NodeId).collect(),
            faulty: 1,
            quorum: 3,
            machine: MachineKind::Kv,
            timeout: 500 * MS,
            retry: Span::exactly(250 * MS),
            checkpoint: CHECKPOINT,
            two_faced: None,
            mutant: None,
        });
        for id in &config.replicas {
            world.spawn(&format!("n{}", id.0), Node::Server(Replica::new(config.clone()))).unwrap();
        }
        let client = |it| world.spawn(&format!("c{it}"), Node::Client(Client::new(config.clone()))).unwrap();
        let clients = (0..CLIENTS).map(client).collect();
        world.watch(Invariants::All).unwrap();
        Self { world, clients, asked: 0 }
    }

    /// A client adds something to the list that all ask about, or reads it.
    fn ask(&mut self, client: usize, reads: bool) {
        let key = "log".into();
        let op = if reads { Op::Get { key } } else { Op::Append { key, value: self.asked.into() } };
        self.asked += 1;
        self.world.call(self.clients[client], Call::Execute { op }).unwrap();
    }

    fn run(&mut self, time: Time) -> Result<(), String> {
        let until = self.world.now() + time;
        self.world.run_until(until).map(drop).map_err(|error| error.to_string())
    }

    fn replicas(&self) -> impl Iterator<Item = Option<&Replica>> {
        (0..REPLICAS).map(|id| match self.world.node(NodeId(id)).state() {
            Some(Node::Server(replica)) => Some(replica),
            _ => None,
        })
    }

    fn open(&self) -> usize {
        self.world.history().ops().iter().filter(|op| op.answer.is_none()).count()
    }

    /// Waits until nothing is open and all replicas are alike.
    fn settle(&mut self) -> Result<(), String> {
        for _ in 0..600 {
            self.run(100 * MS)?;
            let mut states = self.replicas().map(|it| it.map(|it| (it.executed, &it.state)));
            let first = states.next().flatten();
            if self.open() == 0 && first.is_some() && states.all(|it| it == first) {
                return Ok(());
            }
        }
        let executed: Vec<_> = self.replicas().map(|it| it.map(|it| (it.view, it.executed))).collect();
        Err(format!("a minute after the storm {} questions are open: {executed:?}", self.open()))
    }

    /// Whatever clients have seen is one list, which all replicas share.
    fn judge(&self) -> Result<(), String> {
        let get = Op::Get { key: "log".into() };
        let list = match self.replicas().next().flatten().map(|it| it.state.machine.query(&get)) {
            Some(Answer::Value(Value::List(items))) => items.to_vec(),
            Some(Answer::Value(Value::Null)) => Vec::new(),
            other => return Err(format!("{other:?}")),
        };
        let mut seen = Vec::new();
        for op in self.world.history().ops().iter() {
            let (Call::Execute { op: asked }, Some((at, reply))) = (&op.call, &op.answer) else { continue };
            match reply {
                Reply::Executed { answer: Answer::Value(value) } => {
                    seen.push(Seen::new(op.called_at, *at, asked, value));
                }
                other => return Err(format!("{asked:?} gave {other:?}")),
            }
        }
        judge_list(seen, &list)
    }
}

/// A replica drops what it should send or receive, perhaps only of one kind; or it does so no longer.
fn omit(dice: &mut Rng) -> Fault {
    let node = NodeId(dice.below(REPLICAS.into()) as u32);
    let kind = (dice.below(4) > 0).then(|| KINDS[dice.below(KINDS.len() as u64) as usize].to_owned());
    let mut rate = || [Probability::NEVER, Probability::ALWAYS][dice.below(2) as usize];
    Fault::Omit { node, send: rate(), receive: rate(), peer: None, kind }
}

/// Crashes, cuts, weather and omissions at random. Then all of it ends, and the replicas must serve and be alike.
fn play(seed: u64) -> Result<Cluster, String> {
    let mut dice = dice(seed);
    let mut cluster = Cluster::new(seed, Distribution::Uniform { min: MS / 2, max: 3 * MS });
    for _ in 0..40 {
        let fault = match dice.below(3) {
            0 => omit(&mut dice),
            _ => {
                let victim = NodeId(dice.below(REPLICAS.into()) as u32);
                crate::shared::strike(&cluster.world, victim, &mut dice)
            }
        };
        cluster.world.apply(&fault).map_err(|error| error.to_string())?;
        for _ in 0..dice.below(6) {
            cluster.ask(dice.below(CLIENTS.into()) as usize, dice.below(3) == 0);
        }
        let pause = if dice.below(4) == 0 { dice.below(900) } else { dice.below(60) };
        cluster.run(pause * MS)?;
    }
    calm_down(&mut cluster.world).map_err(|error| error.to_string())?;
    for node in (0..REPLICAS).map(NodeId) {
        for kind in KINDS.iter().map(|it| Some((*it).to_owned())).chain([None]) {
            let (send, receive) = (Probability::NEVER, Probability::NEVER);
            let fault = Fault::Omit { node, send, receive, peer: None, kind };
            cluster.world.apply(&fault).map_err(|error| error.to_string())?;
        }
    }
    // What was asked before may be answered from memory: whether it serves, only new requests show.
    for number in 0..4 * CHECKPOINT as usize {
        cluster.ask(number % CLIENTS as usize, false);
    }
    cluster.settle()?;
    cluster.judge()?;
    Ok(cluster)
}

#[test]
fn replicas_serve_again_after_any_storm() {
    each_seed(40, |seed| drop(play(seed).unwrap_or_else(|error| panic!("{error}"))));
}

/// A storm in which no primary is replaced and nobody needs the state of others would show nothing.
#[test]
fn storms_reach_what_they_should() {
    let mut kinds = std::collections::BTreeMap::<String, u64>::new();
    for seed in 0..10 {
        for (kind, count) in play(seed).unwrap().world.metrics().notes.clone() {
            *kinds.entry(kind.to_string()).or_default() += count;
        }
    }
    for note in ["view", "wants another view", "takes over a checkpoint"] {
        assert!(kinds.get(note).is_some_and(|it| *it > 5), "{note}: {kinds:?}");
    }
}

/// Half of the replicas hear of no checkpoint: nothing else is lost, and yet there would soon be no numbers left.
#[test]
fn who_missed_checkpoints_gets_them_though_it_has_executed_all() {
    let mut cluster = Cluster::new(1, Distribution::Constant(MS));
    let omit = |receive| {
        move |node: u32| Fault::Omit {
            node: NodeId(node),
            send: Probability::NEVER,
            receive,
            peer: None,
            kind: Some("checkpoint".into()),
        }
    };
    [0, 2].map(omit(Probability::ALWAYS)).iter().for_each(|it| cluster.world.apply(it).unwrap());
    for _ in 0..2 * CHECKPOINT {
        cluster.ask(0, false);
        cluster.run(20 * MS).unwrap();
    }
    assert_eq!(cluster.open(), 0);
    [0, 2].map(omit(Probability::NEVER)).iter().for_each(|it| cluster.world.apply(it).unwrap());
    cluster.ask(0, false);
    cluster.run(1_000 * MS).unwrap();
    assert_eq!(cluster.open(), 0);
    assert!(cluster.replicas().flatten().all(|it| it.view.number == 0), "the primary does its work");
}
