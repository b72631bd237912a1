//! Randomized fault injection tests of PBFT: replicas must stay consistent, and serve requests again after
//! all faults are repaired.

use std::sync::Arc;

use distlab_components::store::{Answer, MachineKind, Op};
use distlab_protocols::pbft::{Call, Client, Config, Node, Replica, Reply};
use distlab_sim::{
    self as sim, Distribution, Fault, Invariants, Network, NodeId, Probability, Rng, Span, Time, Value, World,
};

use crate::shared::lists::{Observation, check_list};
use crate::shared::{each_seed, repair_all, test_rng};

const MS: Time = 1_000_000;
const REPLICAS: u32 = 4;
const CLIENTS: u32 = 3;

/// The checkpoint interval in requests. A fault run has several times as many requests.
const CHECKPOINT: u64 = 5;

/// The kinds of message that replicas exchange.
const KINDS: [&str; 8] =
    ["pre_prepare", "prepare", "commit", "checkpoint", "view_change", "new_view", "fetch", "missed"];

struct Cluster {
    world: World<Node>,
    clients: Vec<NodeId>,
    submitted: i64,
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
        Self { world, clients, submitted: 0 }
    }

    /// Submits a read of, or an append to, the list that all clients share.
    fn submit(&mut self, client: usize, reads: bool) {
        let key = "log".into();
        let op = if reads { Op::Get { key } } else { Op::Append { key, value: self.submitted.into() } };
        self.submitted += 1;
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

    fn pending(&self) -> usize {
        self.world.history().ops().iter().filter(|op| op.answer.is_none()).count()
    }

    /// Runs until no request is pending and all replicas have the same state.
    fn settle(&mut self) -> Result<(), String> {
        for _ in 0..600 {
            self.run(100 * MS)?;
            let mut states = self.replicas().map(|it| it.map(|it| (it.executed, &it.state)));
            let first = states.next().flatten();
            if self.pending() == 0 && first.is_some() && states.all(|it| it == first) {
                return Ok(());
            }
        }
        let executed: Vec<_> = self.replicas().map(|it| it.map(|it| (it.view, it.executed))).collect();
        Err(format!("a minute after the repair, {} requests are pending: {executed:?}", self.pending()))
    }

    /// Checks that the responses are linearizable with respect to the replicas' final list.
    fn check_history(&self) -> Result<(), String> {
        let get = Op::Get { key: "log".into() };
        let list = match self.replicas().next().flatten().map(|it| it.state.machine.query(&get)) {
            Some(Answer::Value(Value::List(items))) => items.to_vec(),
            Some(Answer::Value(Value::Null)) => Vec::new(),
            other => return Err(format!("{other:?}")),
        };
        let mut seen = Vec::new();
        for op in self.world.history().ops().iter() {
            let (Call::Execute { op: request }, Some((at, reply))) = (&op.call, &op.answer) else { continue };
            match reply {
                Reply::Executed { answer: Answer::Value(value) } => {
                    seen.push(Observation::new(op.called_at, *at, request, value));
                }
                other => return Err(format!("{request:?} gave {other:?}")),
            }
        }
        check_list(seen, &list)
    }
}

/// Returns a random omission fault of a replica, possibly limited to one kind of message, or the repair of
/// such a fault.
fn omit(rng: &mut Rng) -> Fault {
    let node = NodeId(rng.below(REPLICAS.into()) as u32);
    let kind = (rng.below(4) > 0).then(|| KINDS[rng.below(KINDS.len() as u64) as usize].to_owned());
    let mut rate = || [Probability::NEVER, Probability::ALWAYS][rng.below(2) as usize];
    Fault::Omit { node, send: rate(), receive: rate(), peer: None, kind }
}

/// Injects random crashes, cuts, link faults and omissions, and then repairs them all. The replicas must then
/// serve requests and converge.
fn fault_run(seed: u64) -> Result<Cluster, String> {
    let mut rng = test_rng(seed);
    let mut cluster = Cluster::new(seed, Distribution::Uniform { min: MS / 2, max: 3 * MS });
    for _ in 0..40 {
        let fault = match rng.below(3) {
            0 => omit(&mut rng),
            _ => {
                let victim = NodeId(rng.below(REPLICAS.into()) as u32);
                crate::shared::random_fault(&cluster.world, victim, &mut rng)
            }
        };
        cluster.world.apply(&fault).map_err(|error| error.to_string())?;
        for _ in 0..rng.below(6) {
            cluster.submit(rng.below(CLIENTS.into()) as usize, rng.below(3) == 0);
        }
        let pause = if rng.below(4) == 0 { rng.below(900) } else { rng.below(60) };
        cluster.run(pause * MS)?;
    }
    repair_all(&mut cluster.world).map_err(|error| error.to_string())?;
    for node in (0..REPLICAS).map(NodeId) {
        for kind in KINDS.iter().map(|it| Some((*it).to_owned())).chain([None]) {
            let (send, receive) = (Probability::NEVER, Probability::NEVER);
            let fault = Fault::Omit { node, send, receive, peer: None, kind };
            cluster.world.apply(&fault).map_err(|error| error.to_string())?;
        }
    }
    // Old requests may be answered from the reply cache, so only new ones show that the system is live.
    for number in 0..4 * CHECKPOINT as usize {
        cluster.submit(number % CLIENTS as usize, false);
    }
    cluster.settle()?;
    cluster.check_history()?;
    Ok(cluster)
}

#[test]
fn replicas_recover_after_random_faults() {
    each_seed(40, |seed| drop(fault_run(seed).unwrap_or_else(|error| panic!("{error}"))));
}

/// Checks that the fault runs exercise view changes and state transfers. Without them they would test little.
#[test]
fn fault_runs_cover_view_changes_and_state_transfer() {
    let mut kinds = std::collections::BTreeMap::<String, u64>::new();
    for seed in 0..10 {
        for (kind, count) in fault_run(seed).unwrap().world.metrics().notes.clone() {
            *kinds.entry(kind.to_string()).or_default() += count;
        }
    }
    for note in ["view", "wants another view", "takes over a checkpoint"] {
        assert!(kinds.get(note).is_some_and(|it| *it > 5), "{note}: {kinds:?}");
    }
}

/// Half of the replicas miss all checkpoint messages. Nothing else is lost, but without a stable checkpoint
/// their window of sequence numbers would fill up.
#[test]
fn an_up_to_date_replica_still_receives_missed_checkpoints() {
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
        cluster.submit(0, false);
        cluster.run(20 * MS).unwrap();
    }
    assert_eq!(cluster.pending(), 0);
    [0, 2].map(omit(Probability::NEVER)).iter().for_each(|it| cluster.world.apply(it).unwrap());
    cluster.submit(0, false);
    cluster.run(1_000 * MS).unwrap();
    assert_eq!(cluster.pending(), 0);
    assert!(cluster.replicas().flatten().all(|it| it.view.number == 0), "the primary must not be replaced");
}
