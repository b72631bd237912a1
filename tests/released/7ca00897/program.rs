//! A program written against the crate `distlab` at 7ca00897. The expected values are those of that version.
use distlab::check::consistency::judge::{Objects, judge};
use distlab::check::consistency::{Budget, History, Model, Spec};
use distlab::machines::hashing::ring::hashring::Settings;
use distlab::machines::hashing::ring::tokens::Rule;
use distlab::machines::hashing::ring::{Hash, HashRing, Server};
use distlab::machines::json::Json;
use distlab::machines::memory::emat::{Emat, Form};
use distlab::machines::store::{Answer, Machine, MachineKind, Op};
use distlab::protocols::raft;
use distlab::sim::{Config, Fault, NodeId, World};

const SECOND: u64 = 1_000_000_000;

pub fn main() {
    raft_survives_a_crash();

    let mut store = Machine::new(&MachineKind::Kv);
    store.apply(&Op::Put { key: "x".into(), value: 1.into() });
    assert_eq!(store.apply(&Op::Get { key: "x".into() }), Answer::Value(1.into()));

    let settings =
        Settings { bits: 64, hash: Hash::Md5, vnodes: 4, rule: Rule::Hashed, seed: 0, decimal: false };
    let ring = HashRing::new(settings, ["a", "b"].map(Server::new).into()).unwrap();
    assert_eq!(ring.owners(), [1, 1, 0, 0, 1, 1, 0, 0]);

    assert_eq!(Emat::new(0.8, 5.0, 100.0, 3.0).time(Form::Example), 165.0);
    assert_eq!(Json::from_text(br#"{"a": [0.50]}"#).unwrap().to_string(), r#"{"a":[0.5]}"#);
}

fn raft_survives_a_crash() {
    let mut world = World::new(Config { seed: 7, ..Config::default() });
    let voters: Vec<NodeId> = (0..3).map(NodeId).collect();
    for name in ["a", "b", "c"] {
        world.spawn(name, raft::Node::Server(raft::Server::new(raft::Config::new(voters.clone())))).unwrap();
    }
    let client = raft::Client::new(raft::ClientConfig::new(voters.clone()));
    let client = world.spawn("client", raft::Node::Client(client)).unwrap();

    world.call(client, raft::Call::Propose { op: Op::Put { key: "x".into(), value: 1.into() } }).unwrap();
    world.run_until(2 * SECOND).unwrap();
    world.apply(&Fault::crash(voters[0])).unwrap();
    let read = world.call(client, raft::Call::Propose { op: Op::Get { key: "x".into() } }).unwrap();
    world.run_until(4 * SECOND).unwrap();

    assert!(world.op(read).unwrap().answer.is_some());
    let history = History::of(world.history()).unwrap();
    let verdict = judge(&history, Model::Linearizable, &mut Objects::Spec(Spec::Kv), &Budget::default());
    assert_eq!(verdict.unwrap().ok, Some(true));
}
