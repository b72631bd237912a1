//! Compares partial-order reduction with a full search: it must find the same local states and terminal
//! states, with fewer global states.
use std::collections::BTreeSet;
use std::sync::Mutex;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, Invariants, Span, Whole};

use super::pings::Pinger;
use super::*;
use distlab_check::explore::{Limits, Options, Strategy, explore};

/// A node whose sends, writes and timers are a pseudo-random function of its `seed`. It reacts to a limited
/// number of inputs, so the state space is finite.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Worker {
    seed: u64,
    peers: Vec<NodeId>,
    left: u8,
    mood: u8,
    open: Option<OpId>,
}

impl Worker {
    fn react(&mut self, cx: &mut Cx<'_, Self>, input: impl std::hash::Hash) {
        if self.left == 0 {
            return;
        }
        self.left -= 1;
        let mut bits = Fingerprint::of(&(self.seed, self.mood, &input, cx.disk().0));
        let mut draw = |n: u64| {
            bits = Fingerprint::of(&(bits, 5_u8));
            bits % n
        };
        self.mood = draw(3) as u8;
        for _ in 0..1 + draw(2) {
            match draw(7) {
                0..3 if !self.peers.is_empty() => {
                    let to = self.peers[draw(self.peers.len() as u64) as usize];
                    cx.send(to, draw(2) as u8);
                }
                3 => cx.write(draw(3) as u8),
                4 => cx.arm(draw(2) as u8, Span { min: 1, max: 2 }),
                5 => self.mood += cx.choose(2) as u8,
                _ => {
                    if let Some(op) = self.open.take() {
                        cx.reply(op, self.mood);
                    }
                }
            }
        }
    }
}

impl Protocol for Worker {
    type Msg = u8;
    type Timer = u8;
    type Call = u8;
    type Reply = u8;
    type Disk = Whole<u8>;
    type Monitor = ();

    fn on_start(&mut self, cx: &mut Cx<'_, Self>) {
        self.react(cx, 100_u8);
    }
    fn on_message(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, msg: u8) {
        self.react(cx, (from, msg));
    }
    fn on_timer(&mut self, cx: &mut Cx<'_, Self>, timer: u8) {
        self.react(cx, (7_u8, timer));
    }
    fn on_call(&mut self, cx: &mut Cx<'_, Self>, op: OpId, call: u8) {
        self.open = Some(op);
        self.react(cx, (9_u8, call));
    }
}

fn workers(rng: &mut Rng) -> World<Worker> {
    let disk = if rng.below(3) == 0 { slow_disk() } else { DiskModel::default() };
    let fifo = rng.below(3) == 0;
    let mut world = World::new(Config { disk, network: Network { fifo, ..config().network }, ..config() });
    let count = 2 + rng.below(3) as u32;
    for node in 0..count {
        // Nodes mostly send to higher ids, so that closed sets exist and the reduction can omit actions.
        let other = |rng: &mut Rng| match rng.below(4) {
            0 => NodeId(rng.below(count as usize) as u32),
            _ => NodeId((node + 1 + rng.below(2) as u32).min(count - 1)),
        };
        let peers = (0..rng.below(3)).map(|_| other(rng)).collect();
        let seed = rng.below(1_000_000) as u64;
        let left = 1 + rng.below(3) as u8;
        world.spawn(&format!("n{node}"), Worker { seed, peers, left, mood: 0, open: None }).unwrap();
    }
    world
}

/// A checker that collects the local states of each node.
#[derive(Default)]
struct Witness {
    claims: Vec<Property>,
    alone: Vec<[NodeId; 1]>,
    seen: Mutex<BTreeSet<(NodeId, String)>>,
}

impl Checker<Worker> for Witness {
    type Error = std::convert::Infallible;
    fn properties(&self) -> &[Property] {
        &self.claims
    }
    fn holds(&self, property: usize, view: &View<'_, Worker>) -> Result<bool, Self::Error> {
        let node = self.alone[property][0];
        let shown = format!("{:?} {:?}", view.state(node), view.disk(node));
        self.seen.lock().unwrap().insert((node, shown));
        Ok(true)
    }
    fn looks_at(&self, property: usize) -> Option<&[NodeId]> {
        Some(&self.alone[property])
    }
}

type Seen = (u64, u64, BTreeSet<(NodeId, String)>);

/// Returns the numbers of distinct and terminal states, and the local states seen; `None` if the search hit
/// its limit.
fn search(world: &World<Worker>, setup: &Setup<Worker>, reduction: bool, strategy: Strategy) -> Option<Seen> {
    let nodes: Vec<NodeId> = (0..world.nodes().len() as u32).map(NodeId).collect();
    let witness = Witness {
        claims: nodes.iter().map(|it| Property::always(format!("{}", it.0))).collect(),
        alone: nodes.iter().map(|it| [*it]).collect(),
        ..Witness::default()
    };
    let model = WorldModel::new(world, setup.clone(), witness).unwrap();
    let limits = Limits { states: Some(30_000), ..Limits::default() };
    let options = Options { reduction, strategy, limits, ..Options::default() };
    let report = explore(&model, &options, &mut |_| true).ok().unwrap();
    let seen = model.checker().seen.lock().unwrap().clone();
    report.stopped.is_none().then_some((report.distinct, report.terminal, seen))
}

#[test]
fn reduction_keeps_all_local_and_terminal_states() {
    let (mut smaller, mut compared, mut saved) = (0, 0, (0, 0));
    for seed in 0..400 {
        let rng = &mut Rng(seed);
        let world = workers(rng);
        let budget = Budget {
            timeouts: [None, Some(2)][rng.below(2)],
            crashes: Some(u32::from(rng.below(5) == 0)),
            recoveries: [None, Some(1)][rng.below(2)],
            ..Budget::default()
        };
        let timing = rng.one_of(&[Timing::Asynchronous, Timing::Synchronous]);
        let calls = (0..rng.below(3)).map(|_| (NodeId(rng.below(2) as u32), vec![0; 1 + rng.below(2)]));
        let setup = Setup { calls: calls.collect(), budget, timing, ..Setup::default() };
        let Some(full) = search(&world, &setup, false, Strategy::BreadthFirst) else { continue };
        compared += 1;
        for strategy in [Strategy::BreadthFirst, Strategy::DepthFirst] {
            let reduced = search(&world, &setup, true, strategy).unwrap();
            assert_eq!(reduced.1, full.1, "seed {seed} {strategy:?}: terminal states");
            assert_eq!(reduced.2, full.2, "seed {seed} {strategy:?}: local states");
            assert!(reduced.0 <= full.0, "seed {seed}");
            smaller += u32::from(reduced.0 < full.0);
            saved = (saved.0 + reduced.0, saved.1 + full.0);
        }
    }
    assert!(compared > 300 && smaller > 150, "{compared} compared, {smaller} smaller");
    assert!(saved.0 * 10 < saved.1 * 9, "{saved:?}");
}

#[test]
fn independent_clients_are_reduced() {
    let mut world = World::new(config());
    let server = world.spawn("server", Pinger::Server).unwrap();
    for client in 0..3 {
        world.spawn(&format!("c{client}"), Pinger::Client { server, left: 3 }).unwrap();
    }
    let model = WorldModel::new(&world, Setup::default(), ()).unwrap();
    assert_eq!(model.not_reduced_because(), None);
    let distinct = |reduction| {
        explore(&model, &Options { reduction, ..Options::default() }, &mut |_| true).ok().unwrap().distinct
    };
    assert_eq!(distinct(false), 343);
    assert!(distinct(true) < 343);
}

#[test]
fn reduction_is_disabled_by_invariants_message_sets_and_histories() {
    let mut world: World<super::chaos::Chaos> = World::new(config());
    for it in 0..2 {
        world.spawn(&format!("n{it}"), super::chaos::Chaos::new(2, it)).unwrap();
    }
    let why = |setup| WorldModel::new(&world, setup, ()).unwrap().not_reduced_because();
    assert!(why(Setup::default()).unwrap().contains("invariants"));
    let none = || Setup { invariants: Invariants::Named(BTreeSet::new()), ..Setup::default() };
    assert!(why(Setup { messages: Some(Messages::Set), ..none() }).unwrap().contains("equal messages"));
    assert!(why(Setup { history: true, ..none() }).unwrap().contains("histories"));
}
