//! Tests of the distributed shared memory: worked examples, random race-free programs under every protocol,
//! crashes, and mutation tests.
mod cases;
mod programs;
mod random;

use std::sync::Arc;

use distlab_components::content::Content;
use distlab_protocols::dsm::{Call, Config, Costs, Kind, Mutant, Node, Reply, Start};
use distlab_sim::{self as sim, Distribution, Invariants, Network, NodeId, OpId, Time, World};

pub const MS: Time = 1_000_000;
pub const S: Time = 1_000 * MS;

/// Returns the configuration of a small shared memory, with `each` variables of 8 bytes on each page.
pub fn config(protocol: Kind, machines: u32, variables: u32, locks: u32, each: u32) -> Config {
    let address = |it: u32| u64::from(it / each) * 64 + u64::from(it % each) * 8;
    Config {
        machines,
        protocol,
        start: if protocol == Kind::Swap { Start::Divided } else { Start::Everywhere },
        page_size: 64,
        variables: (0..variables).map(|it| (format!("v{it}").into(), address(it))).collect(),
        locks: (0..locks).map(|it| format!("L{it}").into()).collect(),
        causal: true,
        costs: Costs::default(),
        retry: 20 * MS,
        collect_above: 1 << 20,
        replay_limit: 1 << 20,
        mutant: None,
    }
}

/// Returns a world configuration in which every message takes 1 ms.
pub fn calm(seed: u64) -> sim::Config {
    let network = Network { latency: Distribution::Constant(MS), ..Network::default() };
    sim::Config { seed, network, ..sim::Config::default() }
}

/// A test cluster of machines with a distributed shared memory.
#[derive(Clone)]
pub struct Dsm {
    pub world: World<Node>,
    pub machines: u32,
}

impl Dsm {
    pub fn new(world: sim::Config, config: Config, initial: Content) -> Self {
        let (mut world, machines, config) = (World::new(world), config.machines, Arc::new(config));
        for id in 0..machines {
            world.spawn(&format!("m{id}"), Node::new(config.clone(), initial.clone())).unwrap();
        }
        world.watch(Invariants::All).unwrap();
        world.start_nodes().unwrap();
        Self { world, machines }
    }

    pub fn invoke(&mut self, machine: u32, call: Call) -> OpId {
        self.world.call(NodeId(machine), call).unwrap()
    }

    pub fn reply(&self, op: OpId) -> Option<Reply> {
        self.world.op(op).unwrap().reply().cloned()
    }

    /// Runs until an operation has a reply, for at most `limit`.
    pub fn wait(&mut self, op: OpId, limit: Time) -> Result<Option<Reply>, String> {
        let until = self.world.now() + limit;
        let open = |world: &World<Node>| world.op(op).unwrap().answer.is_none();
        while open(&self.world) {
            let more = self.world.run_while(until, u64::MAX, &mut 0, open);
            if !more.map_err(|error| error.to_string())? {
                break;
            }
        }
        Ok(self.reply(op))
    }

    pub fn node(&self, machine: u32) -> &Node {
        self.world.node(NodeId(machine)).state().unwrap()
    }

    /// Returns the total numbers of messages, payload bytes and diffs so far.
    pub fn counts(&self) -> [u64; 3] {
        let all = (0..self.machines).map(|it| self.node(it).counts);
        all.fold([0; 3], |sum, it| [sum[0] + it.messages, sum[1] + it.payload, sum[2] + it.diffs])
    }
}

pub fn read(key: &str) -> Call {
    Call::Read { key: key.into() }
}

pub fn write(key: &str, value: i64) -> Call {
    Call::Write { key: key.into(), value }
}

pub fn lock(key: &str) -> Call {
    Call::Lock { key: key.into() }
}

pub fn unlock(key: &str) -> Call {
    Call::Unlock { key: key.into() }
}

pub const MUTANTS: [(Mutant, &str, &str); 6] = [
    (Mutant::OpenAcquire, "order_open_acquire", "VectorsGrow"),
    (Mutant::OnlyLastHolder, "order_only_last_holder", "NoStaleAfterAcquire"),
    (Mutant::NoOwnDiff, "order_no_own_diff", "NoStaleAfterAcquire"),
    (Mutant::LateTag, "order_late_tag", "NoStaleAfterAcquire"),
    (Mutant::Unasked, "order_unasked", "NoStaleAfterAcquire"),
    (Mutant::ArrivalOrder, "order_arrival_order", "NoStaleAfterAcquire"),
];
