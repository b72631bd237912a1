//! The main test of the model: random walks are replayed step by step in the simulator, and both sides must
//! agree on their common state after every step.
use distlab_sim::{Invariants, WorldSnapshot};

use super::chaos::{Chaos, Watcher};
use super::*;

/// Returns a random world of a few `Chaos` nodes, which may already have run for a while.
fn world(rng: &mut Rng) -> World<Chaos> {
    let disk = match rng.below(3) {
        0 => DiskModel::default(),
        1 => slow_disk(),
        _ => DiskModel { fsync: false, ..slow_disk() },
    };
    let network = Network { fifo: rng.below(3) == 0, ..Network::default() };
    let service = (rng.below(4) == 0).then_some(Distribution::Constant(1_000));
    let config = Config { seed: rng.0, disk, network, service, ..Config::default() };
    let mut world = World::new(config);
    let count = 1 + rng.below(3) as u32;
    let watchful = rng.below(3) == 0;
    for node in 0..count {
        let node_of = Chaos { watchful, ..Chaos::new(count, rng.below(4) as u8) };
        world.spawn(&format!("n{node}"), node_of).unwrap();
    }
    if rng.below(3) == 0 {
        let _ = world.watch(Invariants::All);
    }
    if rng.below(2) == 0 {
        world.run_until(0).ok();
        for _ in 0..rng.below(3) {
            world.call(NodeId(rng.below(count as usize) as u32), rng.below(5) as u8).unwrap();
        }
        for _ in 0..rng.below(30) {
            if world.violation().is_some() {
                world.unwatch();
            }
            let _ = world.step();
        }
        if rng.below(4) == 0 {
            world.apply(&distlab_sim::Fault::crash(NodeId(0))).ok();
        }
    }
    world
}

fn setup(rng: &mut Rng, count: usize) -> Setup<Chaos> {
    let some = |rng: &mut Rng| [Some(0), Some(1), Some(3), None][rng.below(4)];
    let budget = Budget {
        crashes: some(rng),
        recoveries: some(rng),
        drops: some(rng),
        duplicates: some(rng),
        partitions: if count > 1 { some(rng) } else { Some(0) },
        timeouts: [Some(4), None][rng.below(2)],
        lies: some(rng),
    };
    let messages = [None, Some(Messages::Bag), Some(Messages::Fifo)];
    let calls = (0..rng.below(3)).map(|_| {
        let node = NodeId(rng.below(count) as u32);
        (node, (0..rng.below(3)).map(|_| rng.below(5) as u8).collect())
    });
    Setup {
        calls: calls.collect(),
        budget,
        timing: rng.one_of(&[Timing::Asynchronous, Timing::Synchronous]),
        partial_sends: rng.one_of(&[None, Some(true), Some(false)]),
        messages: rng.one_of(&messages),
        starts: rng.one_of(&[Starts::Together, Starts::AnyTime]),
        history: rng.below(2) == 0,
        mending: rng.below(2) == 0,
        ..Setup::default()
    }
}

/// The part of a node's state that both the model and the simulator have.
#[derive(Debug, PartialEq)]
struct NodeSnapshot {
    state: Option<Chaos>,
    disk: u8,
    unsynced: Vec<u8>,
    syncing: u32,
    held: String,
    timers: Vec<u8>,
    restarts: u32,
    watches: Vec<u32>,
    notices: Vec<(u32, u32)>,
}

/// The nodes, the in-flight messages and the responses.
type Snapshot = (Vec<NodeSnapshot>, Vec<(u32, u32, u8)>, Vec<Option<u8>>);

fn explored(model: &WorldModel<Chaos, ()>, state: &State) -> Snapshot {
    let nodes = model.layout.locals(&state.0).iter().map(|id| {
        let local = &model.tables.node(*id).local;
        NodeSnapshot {
            state: local.state.clone(),
            disk: local.disk.0,
            unsynced: local.unsynced.clone(),
            syncing: local.syncing,
            held: format!("{:?}", local.held),
            timers: local.timers.iter().map(|it| it.name).collect(),
            restarts: model.incarnation(local) % if model.incarnations.are_counted() { u32::MAX } else { 2 },
            watches: local.watches.iter().map(|it| it.0).collect(),
            notices: local.notices.iter().map(|(of, incarnation)| (of.0, *incarnation)).collect(),
        }
    });
    let view = model.view(state);
    let mut messages: Vec<_> = view.messages().map(|(from, to, msg)| (from.0, to.0, *msg)).collect();
    messages.sort_unstable();
    (nodes.collect(), messages, view.operations().map(|it| it.reply.copied()).collect())
}

fn simulated(
    model: &WorldModel<Chaos, ()>,
    world: &World<Chaos>,
    moment: &WorldSnapshot<Chaos>,
    no_recoveries: bool,
) -> Snapshot {
    let watches = |node: usize| {
        let own = moment.watching.iter().filter(|it| it.0.index() == node);
        own.map(|it| it.1.0).collect::<Vec<_>>()
    };
    let notices = |node: usize| {
        let own = moment.notices.iter().filter(|it| it.0.index() == node);
        let mut own: Vec<_> = own.map(|it| (it.1.0, it.2)).collect();
        own.sort_unstable();
        own
    };
    let nodes = moment.nodes.iter().enumerate().map(|(node, it)| NodeSnapshot {
        state: it.state.clone(),
        disk: it.disk.0,
        unsynced: it.unsynced.clone(),
        syncing: it.syncing,
        held: format!("{:?}", it.held),
        timers: it.timers.iter().map(|it| it.name).collect(),
        restarts: it.incarnation % if model.incarnations.are_counted() { u32::MAX } else { 2 },
        watches: watches(node),
        notices: notices(node),
    });
    let gone = |to: NodeId| no_recoveries && !world.node(to).is_up() && !moment.nodes[to.index()].unstarted;
    let in_flight = moment.messages.iter().filter(|(_, to, _)| !gone(*to));
    let mut messages: Vec<_> = in_flight.map(|(from, to, msg)| (from.0, to.0, *msg)).collect();
    messages.sort_unstable();
    let replies = model.ops.iter().map(|ask| world.op(ask.id).and_then(|op| op.reply().copied()));
    (nodes.collect(), messages, replies.collect())
}

fn monitor_hash(monitor: &Watcher) -> u8 {
    monitor.seen
}

/// Runs one walk and returns its number of steps.
fn walk(seed: u64) -> usize {
    let rng = &mut Rng(seed);
    let world = world(rng);
    if world.snapshot().unwrap().messages.len() > 1_000 {
        return 0; // skip worlds whose nodes flood themselves with messages
    }
    let setup = setup(rng, world.nodes().len());
    let model = WorldModel::new(&world, setup, ()).unwrap();
    let mut beginnings = model.initial_states().unwrap();
    let begun = beginnings.swap_remove(rng.below(beginnings.len()));
    let mut state = begun.state;
    let starts = begun.starts.into_iter().map(|(node, choices)| Step::Start { node, choices });
    let mut fork = world.clone();
    if !model.was_watched {
        let _ = fork.watch(Invariants::All);
    }
    let mut replay = Replay::new(&fork, &model.setup.calls).unwrap();
    starts.for_each(|step| replay.step(&step).unwrap());
    let (mut actions, mut steps, mut last) = (Vec::new(), 0, None);
    loop {
        let world = replay.world();
        let moment = world.snapshot().unwrap();
        let no_recoveries = state::left(&state.0, state::Spent::Recovery) == 0;
        let both = (explored(&model, &state), simulated(&model, world, &moment, no_recoveries));
        assert_eq!(both.0, both.1, "seed {seed}, after {steps} steps, the last one {last:?}");
        let monitor = &model.tables.monitors.get(state.0[state::MONITOR]).value;
        let (own, _) = moment.watch.expect("invariants are monitored");
        assert_eq!(monitor_hash(monitor), monitor_hash(&own), "seed {seed}, after {steps} steps");
        actions.clear();
        match model.actions(&state, &mut actions) {
            Ok(()) => {}
            Err(Failure::Subsets { .. }) => return steps,
            Err(failure) => panic!("seed {seed}: {failure}"),
        }
        if actions.is_empty() || steps == 60 {
            return steps;
        }
        let action = rng.one_of(&actions);
        let step = model.describe(&state, &action);
        state = model.next(&state, &action).unwrap().unwrap();
        let before = replay.world().violation().cloned();
        replay.step(&step).unwrap_or_else(|error| panic!("seed {seed}: {error}"));
        let after = replay.world().violation();
        let (broken, is_new) = (model.has_broken(&state.0, 1), after != before.as_ref());
        // A repeated violation can equal the previous one, including its time, so it need not be new.
        assert!(if broken { after.is_some() } else { !is_new }, "seed {seed}, after {steps} steps: {step:?}");
        (steps, last) = (steps + 1, Some(step));
    }
}

#[test]
fn random_walks_agree_with_the_simulator() {
    let steps: usize = (0..4_000).map(walk).sum();
    assert!(steps > 60_000, "too few steps to mean anything: {steps}");
}

#[test]
fn a_saved_path_replays_in_the_simulator() {
    let rng = &mut Rng(5);
    let world = world(rng);
    let model = WorldModel::new(&world, Setup::default(), ()).unwrap();
    let mut states = vec![model.initial().unwrap().swap_remove(0)];
    let mut taken = Vec::new();
    let mut actions = Vec::new();
    for _ in 0..10 {
        let state = states.last().unwrap();
        actions.clear();
        model.actions(state, &mut actions).unwrap();
        let Some(action) = actions.first().copied() else { break };
        states.push(model.next(state, &action).unwrap().unwrap());
        taken.push(action);
    }
    let steps = model.steps(&states, &taken).unwrap();
    let saved = serde_json::to_string(&steps).unwrap();
    let steps: Vec<Step<Chaos>> = serde_json::from_str(&saved).unwrap();
    let replayed = model.replay(&world, &steps).unwrap();
    assert_eq!(explored(&model, states.last().unwrap()).0.len(), replayed.nodes().len());
    assert!(replayed.trace().rows().count() > 0);
}
